"""The guide to moving from keepalived and back, as it is printed, with the real keepalived."""

import re
import time
import unittest

from bare_machines import NGINX, Segment
from classes import in_ci, on_shared_uplink
from guide import blocks
from harness import eventually
from test_bare_site import Held, curl, report
from test_failover import NewConnections

PAGE = "docs/guides/keepalived.md"
ADDRESS = "192.0.2.200"
SSH_PORT = 22  # nginx stands in for sshd: only the connection matters
SESSIONS = 10


@in_ci
@on_shared_uplink
class Moving(unittest.TestCase):
    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.clients = (self.segment.client, self.segment.remote)
        self.master, self.backup = self.segment.add_server(), self.segment.add_server()
        for server, priority in ((self.master, 150), (self.backup, 100)):
            server.write("/etc/nginx/nginx.conf", NGINX.replace("listen 8080 ", f"listen {SSH_PORT}; listen 443; listen 80 "))
            server.systemctl("restart", "nginx")
            configuration = blocks(PAGE, "The starting point", "keepalived")[0]
            server.write("/etc/keepalived/keepalived.conf", configuration.replace("priority 150", f"priority {priority}"))
            server.systemctl("enable", "--now", "keepalived")
        self.wait_until_served_by(self.master)

    def scripts_of(self, heading):
        """Each line `# on SERVER` begins one."""
        servers = {server.name: server for server in self.segment.servers}
        return [(servers[name], script) for name, script in re.findall(r"(?m)^# on (\w+)\n((?:[^#].*\n)+)", "".join(blocks(PAGE, heading, "sh")))]

    def follow(self, heading):
        """Returns all that the commands have printed."""
        return "".join(server.run("sh", "-ec", f"exec 2>&1\n{script}").stdout for server, script in self.scripts_of(heading))

    def wait_until_served_by(self, *servers, ports=(80, 443)):
        def names(client, port):
            return set(curl(client, ADDRESS, f":{port}/[1-60]", "--header", "Connection: close", "--fail-early", "--connect-timeout", "1").split())

        for client, port in zip(self.clients, ports):
            eventually(lambda client=client, port=port: names(client, port) == {server.name for server in servers}, f"{len(servers)} servers answer")

    def hold(self, port):
        held = self.enterContext(Held(self.clients, [ADDRESS], SESSIONS, port))
        held.read("at their start")
        self.assertEqual(held.by_server, {self.master.name: SESSIONS})
        return held

    def assert_speaks_of_no_vm(self):
        """`host list` is left out, because scripts of the releases know its column VMS."""
        for command in ("status", "doctor", "doctor --local", "check web:80", f"explain 198.51.100.11 {ADDRESS}:80", "events", "vip show web",
                        "dip list", f"dip show {self.backup.address}", "host show server2", "vip create db --port 80 --to 192.0.2.50"):
            done = self.master.anantactl(*command.split(), check=False)
            self.assertNotEqual(done.returncode, 2, done.stderr)
            self.assertNotRegex(done.stdout + done.stderr, r"\bVM[sS]?\b|\bvm ", command)

    def test_a_haproxy_that_is_bound_to_the_address_keeps_its_clients_until_the_vip_can_serve_them(self):
        heading = "A service that listens only on the shared address"
        servers = (self.master, self.backup)
        for server in servers:
            server.write("/etc/nginx/nginx.conf", NGINX.replace("listen 8080 ", "listen 127.0.0.1:80; listen 8080 "))  # for keepalived's script
            server.write("/etc/haproxy/haproxy.cfg", blocks(PAGE, heading, "haproxy")[0])
            server.run("sh", "-ec", "sysctl -qw net.ipv4.ip_nonlocal_bind=1; systemctl restart nginx; systemctl start haproxy")
        self.master.anantactl("init")
        self.backup.join(self.master)
        self.wait_until_served_by(self.master, ports=[80])
        held = self.hold(80)
        prompt, *shown = blocks(PAGE, heading, "console")[0].splitlines()
        create = prompt.split()[2:]
        warnings = [line.removeprefix(f"warning: {ADDRESS}: ") for line in shown if line.startswith("warning")]
        self.assertIn("server2 lacks this address", self.master.anantactl(*create, "--as-is", "--assign-address", "never", "--dry-run", check=False).stdout)
        for options in (["--dry-run"], []):
            done = self.master.anantactl(*create, *options, check=False)
            self.assertEqual([warning for warning in warnings if warning not in done.stdout + done.stderr], [])
        self.wait_until_served_by(self.master, ports=[80])
        eventually(lambda: "keeps tcp port 80 until its service" in self.master.anantactl("status", check=False).stdout, "status names the cause")

        self.master.anantactl("vip", "create", "web", "--replace", "--address", ADDRESS, "--port", "80:81", "--to", "server1,server2")
        eventually(lambda: "until a backend is healthy" in self.master.anantactl("status", check=False).stdout, "status names the other cause")
        self.wait_until_served_by(self.master, ports=[80])
        held.assert_whole("the VIP has a wrong port")
        held.close()  # HAProxy's reload would end them

        self.master.anantactl(*create, "--replace")
        self.follow(heading)
        self.wait_until_served_by(*servers, ports=[80])

    def test_the_address_moves_to_ananta_and_back_while_ssh_stays_up(self):
        master, backup = self.master, self.backup
        groups = {"SSH": self.hold(SSH_PORT), "HTTP": self.hold(80)}
        new = self.enterContext(NewConnections(self.clients, [f"{ADDRESS}:80"]))
        began_s = time.monotonic()

        def expect(when, *servers):
            self.wait_until_served_by(*servers)
            new.wait_until_all_are_answered(when)
            report(f"{when}: {len(new.failures(new.failed, began_s, time.monotonic()))} new connections have failed so far")
            for name, held in groups.items():
                held.assert_whole(f"{when}, {name}")

        master.anantactl("init")
        backup.join(master)
        expect("Ananta is installed", master)
        self.assertIn("server1 already has this address", self.follow("Move to Ananta"))
        expect("keepalived is stopped", master, backup)
        self.assertEqual(curl(self.segment.remote, ADDRESS, f":{SSH_PORT}/"), master.name)
        self.assertIn("vip-overlap", master.anantactl("-o", "json", "status", check=False).stdout)
        self.follow("Go back to keepalived")
        expect("keepalived is back", master)

        self.follow("Move to Ananta")
        expect("keepalived is stopped again", master, backup)
        for held in groups.values():
            held.close()
        groups = {"balanced": self.enterContext(Held(self.clients, [ADDRESS], 10 * SESSIONS))}
        groups["balanced"].read("at their start")
        self.follow("Finish the move")
        expect("the move is finished", master, backup)
        eventually(lambda: "all is well" in master.anantactl("status").stdout, "the overlap has ended")
        self.assert_speaks_of_no_vm()

        groups.pop("balanced").close()
        self.follow("Go back to keepalived")
        groups["SSH"] = self.hold(SSH_PORT)
        for server in (backup, master):
            server.anantactl("reset", "--yes")
        expect("Ananta is removed", master)
        master.power_off()
        self.wait_until_served_by(backup)
