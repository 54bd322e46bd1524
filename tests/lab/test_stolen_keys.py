"""The recipes of the page on stolen keys, each followed by a try of everything that the machine had on its disk."""

import json
import re

from classes import long_tier
from harness import eventually
from test_lost_servers import Site, copy_files, follow, manager_exit_code, run_printed_join

PAGE = "docs/reference/stolen-keys.md"
ROLES = ("manager", "mux", "agent", "gateway")

# Collects each certificate of the disk in /root/keys, and signs further identities with each CA or issuer there.
COLLECT = """
mkdir -p /root/keys && cd /root/keys
for dir in /etc/ananta/*-tls; do [ ! -e $dir/tls.crt ] || cp -rn $dir .; done
for signer in issuer authority; do
  [ -e /etc/ananta/$signer/ca.key ] || continue
  cp -r /etc/ananta/$signer /root/signer
  for who in "$@"; do
    anantactl pki issue $who --authority /root/signer
    dir=$signer-$(echo $who | tr / -)
    rm -rf $dir && mv /root/signer/$(echo $who | tr / -) $dir
    [ $signer = authority ] || cat /root/signer/ca.crt >> $dir/tls.crt
  done
  rm -r /root/signer
done
"""

# Prints the directories with which a manager answers. Any role may ask for the cluster's status.
TRY = """
cd /root/keys
for dir in *; do
  cp /root/ca.crt $dir/ca.crt
  anantactl --managers $1 --tls $dir -o json cluster status 2> /dev/null | jq -e 'any(.replicas[]; .version)' > /dev/null && echo $dir
done
true
"""

# Starts a cluster of its own at the machine's address, as manager/1 by the machine's issuer.
POSE = """
systemctl stop ananta-manager
rm -rf /root/pose && cp -r /root/keys/issuer-manager-1 /root/pose
cat /root/ca.crt /etc/ananta/manager-tls/ca.crt | grep -v '^#' > /root/pose/ca.crt
echo '{"id": 1, "data_dir": "/root/pose/data", "tls": "/root/pose", "cluster": [{"id": 1, "api": "'$1':7400", "raft": "'$1':7401"}]}' > /root/pose.json
systemd-run --unit=pose ananta-manager --config /root/pose.json
"""


class Expelling(Site):
    def names_to_sign(self, victim):
        return ("manager/1", "manager/9", "operator/again", f"operator/root.{victim.name}", "viewer/eye", "placer/nova", "tenant/shop", "agent/new",
                *(f"{role}/{victim.name}" for role in ROLES[1:]))

    def working_keys(self, thief, victim):
        """The victim's ca.crt is no secret, so the thief has the present one."""
        thief.run("sh", "-ec", COLLECT, "sh", *self.names_to_sign(victim))
        thief.write("/root/ca.crt", re.sub(r"(?m)^#.*\n", "", victim.run("cat", "/etc/ananta/manager-tls/ca.crt").stdout))
        return set(thief.run("sh", "-c", TRY, "sh", f"{victim.address}:7400", timeout_s=300).stdout.split())

    def make_tokens(self, thief):
        """Returns a join command and an access token of an operator whom no list of the machine's identities names."""
        invitation = thief.anantactl("--tls", "/root/keys/issuer-operator-again", "token", "create")
        return re.search(r"anantactl join .*", invitation.stdout)[0].split(), self.make_access_token(thief, "issuer-operator-again")

    def make_access_token(self, thief, keys):
        done = thief.anantactl("--tls", f"/root/keys/{keys}", "access", "create", "kept", "--role", "operator")
        return re.search(r"ananta_[0-9a-f]{48}", done.stdout)[0]

    def http_status(self, server, token):
        return self.segment.client.run("curl", "-kso", "/dev/null", "-w", "%{http_code}", "-H", f"Authorization: Bearer {token}",
                                       f"https://{server.address}:8443/v1/vips").stdout

    def assert_nobody_believes(self, thief, *servers):
        thief.run("sh", "-ec", POSE, "sh", thief.address)
        address = ("--managers", f"{thief.address}:7400")
        eventually(lambda: thief.anantactl(*address, "--tls", "/root/pose", "cluster", "status"), "the false manager runs")
        for server in servers:
            for keys in server.run("sh", "-c", "dirname /etc/ananta/*-tls/tls.crt").stdout.split():
                done = server.anantactl(*address, "--tls", keys, "vip", "list", check=False)
                self.assertRegex(done.stderr, "certificate refused: signed by (a retired issuer|an unknown CA)", f"{keys} of {server.name}")

    def serve_by(self, *servers):
        targets = ",".join(f"{server.name}:8080" for server in servers)
        servers[0].anantactl("vip", "create", "web0", "--replace", "--port", "80", "--to", targets)

    def expel(self, thief, survivors, expel):
        """Runs `expel` under traffic. Afterwards nothing of the thief works, and everything of the others does."""
        held = self.hold_connections()
        before = self.working_keys(thief, survivors[0])
        self.assertEqual(before, set(thief.run("ls", "/root/keys").stdout.split()))
        join, token = self.make_tokens(thief)
        done = expel()
        held.assert_whole("the server is expelled", but=thief.name)
        self.serve_by(*survivors)
        for server in survivors:
            self.assertEqual(self.working_keys(thief, server), set())
            self.wait_until_well(server, len(survivors))
            server.anantactl("settings", "set", f"snat.log_s={1000 + len(server.name)}")
        refusal = thief.anantactl("--managers", f"{survivors[0].address}:7400", "status", check=False)
        self.assertRegex(refusal.stdout, "is revoked|unknown CA")
        self.assertEqual(self.http_status(survivors[0], token), "401")
        self.assertEqual({row["state"] for row in survivors[0].ask("token", "list") if row["id"] in join[-1]}, {"revoked"})
        self.assert_console_works(survivors[0])
        self.wait_until_served_by(*survivors)
        self.assert_nobody_believes(thief, *survivors)
        held.assert_whole("the thief has tried everything", but=thief.name)
        return done


@long_tier
class StolenKeys(Expelling):
    def test_a_running_server_is_expelled_and_nothing_on_its_disk_works(self):
        first, second = self.make_site(2)
        for server, words, code, cause in ((second, ("server2", "--yes"), 1, "is this machine"), (first, ("server3", "--yes"), 1, "no server"),
                                           (second, ("server1", "--yes"), 2, "--new-ca"), (first, ("server2",), 2, "--yes")):
            done = server.anantactl("server", "expel", *words, check=False)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertIn(cause, done.stderr)
        done = self.expel(second, [first], lambda: follow(first, "Expel a machine", page=PAGE))
        self.assertIn("revoked: manager/2 mux/server2 agent/server2 gateway/server2 operator/root.server2", done.stdout)
        self.assertIn(("earlier-issuers", "refused"), [(row["kind"], row["state"]) for row in first.ask("pki", "issuers")])
        self.assertIsNone(first.ask("server", "expel", "server2", "--yes")["issuer"])

    def test_the_first_of_two_servers_is_expelled_with_its_vote_and_the_ca(self):
        first, second = self.make_site(2)
        done = self.expel(first, [second], lambda: second.anantactl("-o", "json", "server", "expel", "server1", "--new-ca", "--yes"))
        self.assertEqual(json.loads(done.stdout)["issuer"]["new_ca"], "/etc/ananta/authority")
        run_printed_join(self.add_server(), second.anantactl("token", "create"))
        self.wait_until_well(second, 2)

    def test_two_of_three_servers_are_expelled_in_turn_and_a_name_is_used_again(self):
        first, second, third = self.make_site(3)
        self.expel(second, [first, third], lambda: follow(first, "Expel a machine", page=PAGE))
        self.expel(first, [third], lambda: third.anantactl("-o", "json", "server", "expel", "server1", "--new-ca", "--yes"))
        self.assertEqual(self.working_keys(second, third), set())
        second.systemctl("stop", "pose")
        second.anantactl("reset", "--yes")
        follow(third, "Expel a machine", 1, PAGE)
        run_printed_join(second, third.anantactl("token", "create"))
        self.wait_until_well(second, 2)

    def test_a_server_that_was_expelled_while_off_stops_and_an_absent_backend_is_not_locked_out_unasked(self):
        first, second, third = self.make_site(3)
        backend = self.add_server()
        run_printed_join(backend, first.anantactl("token", "create", "--roles", "agent"))
        second.power_off()
        eventually(lambda: first.anantactl("vip", "list"), "the managers have a leader")
        self.assertIn("manager 2 does not answer", first.anantactl("server", "expel", "server3", "--yes", check=False).stderr)
        backend.systemctl("stop", "ananta-agent")
        self.assertIn("would be locked out: agent/server4", first.anantactl("server", "expel", "server2", "--yes", check=False).stderr)
        self.assertEqual(first.ask("server", "expel", "server2", "--yes", "--force")["issuer"]["locked_out"], ["agent/server4"])
        second.power_on()
        eventually(lambda: manager_exit_code(second) == "3", "the old manager exits")
        self.wait_until_served_by(first, third)
        self.assertEqual(self.working_keys(second, first), set())
        self.assertIsNone(first.ask("server", "expel", "server4", "--yes")["issuer"])
        self.serve_by(first, third)
        self.wait_until_well(third, 2)

    def test_a_server_that_has_installed_a_ca_of_its_own_is_expelled_with_it(self):
        first, second = self.make_site(2)
        second.anantactl("pki", "rotate", "--new-ca", "--yes")
        self.assertIn("--new-ca", first.anantactl("server", "expel", "server2", "--yes", check=False).stderr)
        self.expel(second, [first], lambda: first.anantactl("server", "expel", "server2", "--new-ca", "--yes"))

    def test_a_new_ca_is_valid_for_the_gateways_and_the_given_names(self):
        first, second = self.make_site(2)
        issue = ("pki", "issue", "gateway/further", "--authority", "/etc/ananta/authority", "--address")
        self.assertIn("--ca-names", first.anantactl(*issue, "lb.example.com", check=False).stderr)
        nameless = first.ask("pki", "issue", "gateway/server2", "--authority", "/etc/ananta/authority")["dir"]  # as outside the CA's subnets
        for name in ("tls.key", "tls.crt"):
            second.write(f"/etc/ananta/gateway-tls/{name}", first.run("cat", f"{nameless}/{name}").stdout)
        second.systemctl("restart", "ananta-gateway")
        first.anantactl("gateway", "set", "server1", "--url", "https://console.example.net:8443")
        first.anantactl("pki", "rotate", "--new-ca", "--ca-names", "lb.example.com", "--yes")
        first.anantactl(*issue, "lb.example.com,console.example.net,192.0.2.99")
        self.assertIn("not valid for mail.example.org", first.anantactl(*issue, "mail.example.org", check=False).stderr)
        eventually(lambda: first.run("curl", "--cacert", "/etc/ananta/authority/ca.crt", "https://192.0.2.12:8443/"), "curl trusts the second gateway")

    def test_a_new_issuer_ends_the_keys_of_a_replaced_server_also_after_a_restore(self):
        first, second = self.make_site(2)
        thief = self.add_server()
        copy_files(second, thief, "etc/ananta")
        second.power_off()
        invitation = first.anantactl("server", "replace", "server2", "--yes")
        self.assertIn("anantactl pki rotate", invitation.stderr)
        self.reinstall(second)
        run_printed_join(second, invitation)
        self.assertIn("operator-tls", self.working_keys(thief, first))
        follow(first, "Replace the issuer", page=PAGE)
        self.assertEqual(self.working_keys(thief, first), set())
        self.wait_until_well(second, 2)

        follow(first, "Keep two things elsewhere")
        copy_files(first, thief, "root/safe")
        for server in (first, second):
            server.power_off()
        self.reinstall(first)
        copy_files(thief, first, "root/safe")
        follow(first, "Restore a site")
        self.assertEqual(self.working_keys(thief, first), set())

    def test_each_single_key_ends_with_its_revocation(self):
        first, = self.make_site(1)
        thief = self.add_server()
        run_printed_join(thief, first.anantactl("token", "create", "--roles", "mux,agent,gateway"))
        people = ("operator/alice", "viewer/grafana", "placer/nova", "tenant/shop")
        for who in people:
            context = json.loads(first.anantactl("context", "create", who).stdout)
            thief.run("mkdir", "-p", f"/root/keys/{who.replace('/', '-')}")
            for name in ("tls.crt", "tls.key"):
                thief.write(f"/root/keys/{who.replace('/', '-')}/{name}", context[name])
        left = self.working_keys(thief, first)
        self.assertEqual(len(left), 7)
        token = self.make_access_token(thief, "operator-alice")
        self.assertEqual(self.http_status(first, token), "200")
        for who, keys in [(who, who.replace("/", "-")) for who in people] + [(f"{role}/server2", f"{role}-tls") for role in ROLES[1:]]:
            first.anantactl("pki", "revoke", who)
            left.remove(keys)
            self.assertEqual(self.working_keys(thief, first), left, who)
        self.assertEqual(self.http_status(first, token), "401")
        done = thief.anantactl("--tls", "/root/keys/operator-alice", "status", check=False)
        self.assertIn("operator/alice is revoked", done.stdout + done.stderr)
