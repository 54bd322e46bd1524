"""A sound pair looks sound, and without a leader, anantactl and the gateway say what the clients see."""

import json

from classes import long_tier
from harness import eventually
from test_bare_site import VIP6
from test_cold_boot import cut_power, wait_until_saved
from test_lost_servers import VIP, Site

NO_LEADER = 3


@long_tier
class Appearance(Site):
    def create(self, server, name):
        return server.anantactl("vip", "create", name, "--port", "80", "--to", "server1:8080,server2:8080", "--probe", "http:8008",
                                "--serve", "holder", "--when-all-down", "refuse", "--on-failover", "close")

    def test_a_new_pair_with_a_standby_shows_no_fault_until_it_has_no_primary(self):
        first, second = servers = self.make_site(2, ())
        for server, code in ((first, 0), (second, 110)):
            server.run("install", "-D", "/dev/stdin", "/etc/ananta-checks/8008", stdin=f"#!/bin/sh\nexit {code}\n")
            server.systemctl("enable", "--now", "ananta-check@8008")
        created = self.create(first, "db")
        self.assertNotIn("warning", created.stdout + created.stderr)
        eventually(lambda: "server1 active, server2 standby\n" in first.anantactl("status").stdout, "the standby is ready")
        for server in servers:
            for command in ("status", "vip list", "vip show db", "dip list", "server list", "doctor", "doctor --local"):
                self.assertNotRegex(server.anantactl(*command.split()).stdout, r"not ready|unhealthy since|no healthy|rollback|expires|warn")
        self.assertIn("1 of 2, 1 on standby", first.anantactl("vip", "list").stdout)
        self.assertEqual([(dip["health"], dip["standby"]) for dip in first.ask("dip", "list") if "standby" in dip], [("unhealthy", True)])
        events = first.anantactl("events").stdout
        self.assertIn("it is a declared standby", events)
        self.assertNotIn("gone", events)

        first.write("/etc/ananta-checks/8008", "#!/bin/sh\nexit 110\n")
        eventually(lambda: "promote a standby" in first.anantactl("doctor", check=False).stdout, "a pair without a primary is a fault")
        created = self.create(first, "other")
        self.assertIn("promote a standby", created.stdout + created.stderr)

    def test_a_server_that_is_cut_off_blames_its_own_link(self):
        servers = self.make_site(2)
        for server in servers:  # the leader, and the standby
            for cut, mend, cause in (("down", "up", "no link"), ("nomaster", "master segment", "neither its router")):
                def blames_itself(server=server, cause=cause):
                    findings = json.loads(server.anantactl("-o", "json", "status", check=False).stdout)["findings"]
                    self.assertEqual([(f["what"], f["object"], cause in f["text"]) for f in findings if "caused_by" not in f],
                                     [("uplink-down", f"mux {server.name}", True)], findings)
                    return True

                self.segment.switch.ip(f"link set {server.name} {cut}")
                eventually(blames_itself, "status blames the link")
                for command in ("status", "doctor", "server list"):
                    self.assertNotRegex(server.anantactl(*command.split(), check=False).stdout, r"replace|recover| down ")
                self.segment.switch.ip(f"link set {server.name} {mend}")
                self.wait_until_well(servers[0], 2)


@long_tier
class WithoutLeader(Site):
    def read(self, server, *words):
        done = server.anantactl(*words, "-o", "json", check=False)
        self.assertEqual(done.returncode, NO_LEADER, done.stderr)
        return json.loads(done.stdout)

    def wait_for_findings(self, server, kind, cause):
        """Both VIPs get one finding of this kind."""
        def has_them():
            found = [f for f in self.read(server, "status")["findings"] if "vip" in f]
            self.assertEqual([(f["what"], cause in f["text"]) for f in found], [(kind, True)] * 2, found)
            return True

        eventually(has_them, f"status reports {kind}")

    def fetch_vips(self, server, token, *options):
        """Returns the status and the header that names the copy."""
        return server.run("curl", "-ks", "-o", "/dev/null", "-w", "%{http_code} %header{ananta-copy}", "-H", f"Authorization: Bearer {token}",
                          *options, f"{self.url}/v1/vips").stdout

    def check_survivor(self, n_servers):
        *others, survivor = self.make_site(n_servers, (VIP, VIP6))
        self.url = survivor.ask("console")["url"].replace(others[0].address, survivor.address)
        valid, revoked = (survivor.ask("access", "create", name, "--role", "viewer") for name in ("valid", "revoked"))
        survivor.anantactl("access", "revoke", revoked["id"])
        survivor.systemctl("stop", "nginx")
        eventually(lambda: survivor.anantactl("vip", "list").stdout.count(f"{n_servers - 1} of {n_servers}") == 2, "the leader has marked the DIPs")
        wait_until_saved(survivor)
        for server in others:
            server.power_off()
        self.wait_for_findings(survivor, "endpoint-down", "refused")

        survivor.systemctl("start", "nginx")
        for reboots in (False, True):
            if reboots:
                cut_power(survivor)
            self.wait_until_served_by(survivor)
            self.wait_for_findings(survivor, "dips-down", f"mux {survivor.name} serves it")
            seen = self.read(survivor, "vip", "show", "web0")["status"]
            self.assertEqual((seen["held_by"], seen["unhealthy"], seen["copy"]["manager"]), ([survivor.name], [], n_servers))
            self.assertEqual([vip["status"]["health"]["dips_fit"] for vip in self.read(survivor, "vip", "list")], [1, 1])
            eventually(lambda: self.fetch_vips(survivor, valid["token"], "-H", "Prefer: copy").startswith(f"200 manager={n_servers},"), "the gateway reads")
            self.assertRegex(self.fetch_vips(survivor, valid["token"]), r"^50[34] $")
            self.assertEqual(self.fetch_vips(survivor, revoked["token"], "-H", "Prefer: copy"), "503 ")

        survivor.systemctl("stop", "ananta-mux")
        self.wait_for_findings(survivor, "vip-unknown", "does not report")
        survivor.systemctl("start", "ananta-mux")
        for server in others:
            server.power_on()
        self.wait_until_well(survivor, n_servers)

    def test_the_standby_of_a_pair_sees_what_clients_see_also_after_a_reboot(self):
        self.check_survivor(2)

    def test_the_last_of_three_servers_does_too(self):
        self.check_survivor(3)

    def test_a_server_without_a_link_claims_nothing_and_a_survivor_shows_the_move(self):
        first, second = self.make_site(2, (VIP, VIP6))
        self.segment.switch.ip(f"link set {second.name} down")
        self.wait_for_findings(second, "vip-unknown", "no contact with its network")
        self.segment.switch.ip(f"link set {second.name} up")
        self.wait_until_well(first, 2)
        first.anantactl("vip", "set", "web0", "--serve", "holder", "--prefer", first.name, "--wait")
        self.wait_until_served_by(first)
        first.power_off()
        eventually(lambda: "moved from server1 to server2" in self.read(second, "vip", "show", "web0")["status"]["observed"], "vip show has the move")
        self.assertEqual([server["name"] for server in self.read(second, "server", "list")], [first.name, second.name])
