"""The daily work on a few servers: `anantactl server list`, `drain` and `undrain`, and check scripts."""

import json

from classes import long_tier
from guide import Reader, blocks
from harness import eventually
from test_lost_servers import Site, manager_exit_code
from test_ways_in import in_home

SCRIPTS_PAGE = "docs/guides/check-scripts.md"
SCRIPT, UNIT = "/etc/ananta-checks/8008", "ananta-check@8008"


def column(server, field):
    return [row[field] for row in server.ask("server", "list")]


@long_tier
class Drains(Site):
    def test_changes_go_on_while_either_server_of_a_pair_reboots(self):
        first, second = self.make_site(2)
        held = self.hold_connections()
        late = first.anantactl("-o", "json", "server", "drain", "server1", "--wait=10", check=False)
        self.assertEqual((late.returncode, json.loads(late.stdout)["end"]), (3, "timeout"), late.stderr)
        self.assertEqual((column(first, "drain"), [row["drain"] for row in first.ask("host", "list")]), (["draining", None],) * 2)
        self.assertIn("server1 is draining", first.anantactl("status", check=False).stdout)
        self.wait_until_served_by(second)
        held.assert_whole("the server is drained")
        held.close()
        self.assertIn("the last one", first.anantactl("server", "drain", "server2", "--yes", check=False).stderr)
        self.assertEqual(column(first, "drained"), ["all", None])
        self.reboot(first, second)
        self.assertEqual(column(first, "manager"), ["standby", "leader"])

        first.anantactl("mux", "drain", "server2", "--wait")
        self.assertEqual((column(first, "drained"), column(first, "manager")), ([None, "mux"], ["standby", "leader"]))
        self.reboot(second, first)
        self.assertEqual(column(first, "manager"), ["leader", "standby"])

    def reboot(self, server, other):
        self.assertIn("is ready for a reboot\n", server.anantactl("server", "drain", server.name, "--wait").stdout)
        server.power_off()
        other.anantactl("tenant", "set", server.name, "--max-vips", "1")
        self.wait_until_served_by(other)
        eventually(lambda: column(other, "state").count("down") == 1, "the list shows the loss")
        server.power_on()
        for result in ("undrained", "unchanged"):
            self.assertEqual(server.ask("server", "undrain", server.name)["result"], result)
        self.wait_until_well(server, len(self.segment.servers))
        self.wait_until_served_by(server, other)
        eventually(lambda: column(other, "state") == ["up", "up"], "the list shows the return")

    def test_a_forced_drain_waits_for_the_connections_of_the_last_backend(self):
        first, _ = self.make_site(2)
        first.anantactl("vip", "remove-backend", "web0", "server1")
        held = self.hold_connections()
        late = first.anantactl("server", "drain", "server2", "--yes", "--wait=5", check=False)
        self.assertEqual(late.returncode, 3, late.stdout)
        held.close()
        self.assertIn("but a VIP still depends on it", first.anantactl("server", "drain", "server2", "--yes", "--wait").stdout)

    def test_the_first_server_can_be_recovered_as_a_standby(self):
        first, second = self.make_site(2)
        first.anantactl("server", "drain", "server1", "--wait")
        second.power_off()
        self.wait_until_served_by(first)
        first.anantactl("cluster", "recover", "--yes")
        first.anantactl("server", "undrain", "server1")
        second.power_on()
        eventually(lambda: manager_exit_code(second) == "3", "the lost leader gives way")
        second.anantactl("rejoin", "--yes")
        self.wait_until_well(first, 2)

    def test_the_vote_waits_for_a_stopped_manager_and_a_third_server_gives_all_a_vote(self):
        first, second = self.make_site(2)
        second.systemctl("stop", "ananta-manager")
        self.assertIn("nothing can be changed while server1 is down", first.anantactl("server", "drain", "server1", "--wait").stderr)
        self.assertEqual((column(first, "manager"), column(first, "silent")), (["leader", "standby"], [[], ["manager"]]))
        first.systemctl("restart", "ananta-manager")
        second.systemctl("start", "ananta-manager")
        eventually(lambda: column(first, "manager") == ["standby", "leader"], "the vote moves without a further command")
        first.anantactl("server", "undrain", "server1")

        self.add_server().join(first)
        eventually(lambda: sorted(column(first, "manager")) == ["leader", "voter", "voter"], "all vote")
        leader = column(first, "manager").index("leader")
        first.anantactl("server", "drain", self.segment.servers[leader].name, "--wait")
        self.assertEqual(column(first, "manager")[leader], "voter")


@long_tier
class CheckScripts(Site):
    def expect(self, script, answer, mode="755"):
        [server] = self.segment.servers
        server.write("/tmp/script", f"#!/bin/sh\n{script}\n")
        server.run("sh", "-ec", f"install -o www-data -m {mode} /tmp/script {SCRIPT}.new; mv {SCRIPT}.new {SCRIPT}")
        self.wait_for(answer)

    def wait_for(self, answer):
        [server] = self.segment.servers

        def is_answered(host):
            self.assertEqual(server.run("curl", "-sS", "-w", "%{http_code}", f"http://{host}:8008").stdout.replace("\n", " "), answer)
            return True

        eventually(lambda: is_answered(server.address) and is_answered(f"[{server.address6}]"), "the check answers")

    def test_a_script_decides_and_a_bad_one_harms_nothing(self):
        [server] = self.make_site(1, vips=())
        server.anantactl("vip", "create", "web", "--port", "80:8080", "--to", "server1")
        with Reader(SCRIPTS_PAGE, lambda _, script: in_home(server, script), "server1") as page:
            page.run_until("vip set")
            self.wait_for("exit code 0 200")
        self.assertEqual(self.segment.client.run("curl", "-si", f"http://{server.address}:8008", check=False).stdout, "")

        self.expect("sleep 777 & sleep 777", "no result in 5000 ms 500")
        self.expect("sleep 778 & printf '\\n\\033a\\r\\nb'; exit 1", "?a 500")
        self.expect("yes long | tr -d '\\n' | head -c 1000000; exit 1", f"{('long' * 32)[:127]} 500")
        self.expect("kill -9 $$", "killed by signal 9 500")
        self.expect("true", "others may write the script 500", mode="775")
        self.expect("true", "cannot run: permission denied 500", mode="644")
        server.run("chown", "nobody", SCRIPT)
        self.wait_for("another user owns the script 500")
        server.run("rm", SCRIPT)
        self.wait_for("no such file or directory 500")
        self.expect('echo "$(id -un) $(id -Gn) $HOME" >&2; exit 110', "www-data www-data /var/www 503")
        self.assertNotIn("sleep 77", server.run("ps", "ax").stdout)
        eventually(lambda: server.journal().count("event=check-changed") == 3, "only changes are logged")

        # The application's user points its own script at one of root's programs, and the service starts anew.
        server.run("sh", "-ec", f"install -d -o www-data /srv/shop; mv {SCRIPT} /srv/shop/check; ln -s /srv/shop/check {SCRIPT}")
        server.systemctl("restart", UNIT)
        self.wait_for("www-data www-data /var/www 503")
        server.run("runuser", "--user", "www-data", "--", "ln", "-sf", "/usr/bin/id", "/srv/shop/check")
        server.systemctl("restart", UNIT)
        self.wait_for("another user owns /srv/shop 500")
        self.expect("true", "another user owns the script 500")

        server.write(f"/etc/systemd/system/{UNIT}.service.d/override.conf", blocks(SCRIPTS_PAGE, "Results", "ini")[0])
        server.power_off()
        server.power_on()
        self.expect("sleep 6; echo slow", "slow 200")
        server.systemctl("stop", UNIT)
        self.assertEqual(server.systemctl("is-active", UNIT, check=False).stdout, "inactive\n")
        for arguments in (f"{SCRIPT} --port 0", f"{SCRIPT} --port 8080", "/missing --port 8008", f"{SCRIPT} --port 8008 --interval-ms 99"):
            self.assertEqual(server.anantactl("probe", "serve", *arguments.split(), check=False).returncode, 2, arguments)
