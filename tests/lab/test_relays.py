"""The guide to backends without an agent, as it is printed."""

import unittest

from bare_machines import NGINX, POOL, Segment
from classes import in_ci, on_shared_uplink
from guide import blocks
from harness import eventually
from test_bare_site import Held, curl

PAGE = "docs/guides/relays.md"
VIP, PORT = "192.0.2.241", 5432
CONNECTIONS = 100


@in_ci
@on_shared_uplink
class Relays(unittest.TestCase):
    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.first, self.second = self.segment.add_server(), self.segment.add_server()
        self.first.anantactl("init", "--pool", POOL)
        self.second.join(self.first)
        self.start_backend()

    def start_backend(self):
        """It has no part of Ananta, and answers with the address that it sees as the client."""
        backend = self.segment.add_server(installs=False)
        backend.write("/etc/nginx/nginx.conf", NGINX.replace("8080", str(PORT)).replace("$hostname", "$remote_addr"))
        backend.ip("address add 192.0.2.50/24 dev eth0")
        backend.systemctl("restart", "nginx")

    def run_section(self, heading, *servers):
        for server in servers:
            for script in blocks(PAGE, heading, "sh"):
                server.run("sh", "-ec", script)

    def wait_until_relayed_by(self, *relays):
        def relays_of(client):
            return set(curl(client, VIP, f":{PORT}/[1-60]", "--header", "Connection: close", "--fail-early", "--connect-timeout", "1").split())

        for client in (self.segment.client, self.segment.remote):
            eventually(lambda client=client: relays_of(client) == {relay.address for relay in relays}, f"{[relay.name for relay in relays]} relay")

    def test_two_servers_relay_with_probes_and_connections_outlast_the_removal_of_one(self):
        first, second = self.first, self.second
        refused = first.anantactl("vip", "create", "db", "--port", str(PORT), "--to", "192.0.2.50", check=False)
        self.assertEqual(refused.returncode, 1)
        first.run("test", "-f", refused.stderr.split()[-1])
        self.assertIn("guides/relays.md", refused.stderr)

        for relay in (first, second):
            relay.write("/etc/relay.nft", blocks(PAGE, "Add the rules", "nft")[0])
        self.run_section("Add the rules", first, second)
        self.run_section("Create the VIP", first)
        self.wait_until_relayed_by(first, second)
        eventually(lambda: "all is well" in first.anantactl("status").stdout, "the probes reach the backend")

        second.ip("route add unreachable 192.0.2.50")
        eventually(lambda: "unhealthy" in first.anantactl("vip", "show", "db").stdout, "the probe finds that a relay has lost the backend")
        self.wait_until_relayed_by(first)
        second.ip("route delete unreachable 192.0.2.50")
        self.wait_until_relayed_by(first, second)

        with Held((self.segment.client, self.segment.remote), [VIP], CONNECTIONS, PORT) as held:
            held.read("at their start")
            self.assertEqual((held.by_server.total(), set(held.by_server)), (CONNECTIONS, {first.address, second.address}))
            self.run_section("Take a relay out", first)
            self.wait_until_relayed_by(first)
            held.assert_whole("server2 is off the list")
