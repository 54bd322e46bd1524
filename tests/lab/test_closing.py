"""Closed connections and remembered clients, on servers whose filters carry the flows."""

import json
import socket

from classes import in_ci
from harness import document, eventually
from test_sharing import CLIENT, ONE, TWO, SharingTest


@in_ci
class Closing(SharingTest):
    def setUp(self):
        super().setUp()
        self.listen()

    def list_backends(self, *servers, of_endpoint=None, **fields):
        for family, vip in enumerate(self.vips):
            dips = [{"dip": server[family], "port": self.port} for server in servers]
            endpoint = {"name": "tcp", "protocol": "tcp", "probe": "none", "port": 80, "dips": dips, **(of_endpoint or {})}
            self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document(vip, endpoint) | fields))
            self.sh(f"ip route replace {vip} via {ONE[family]} metric 1", "router1")

    def connect_many(self):
        """The filters open the later ones."""
        pairs = [self.connect(vip) for vip in self.vips for _ in range(12)]
        for ends in pairs:
            self.assert_carries(ends)
        return pairs

    def assert_reset(self, pairs):
        """Neither end has sent anything."""
        for ends in pairs:
            for end in ends:
                self.assertRaises(ConnectionResetError, end.recv, 1)

    def test_an_operator_resets_both_ends_of_the_connections_that_match(self):
        self.list_backends(ONE)
        first, *others = self.connect_many()
        one = f"{CLIENT[0]}:{first[0].getsockname()[1]}"
        self.assertEqual(self.lab.ask("connection", "close", "--client", one)["closed"], 1)
        self.assert_reset([first])
        for ends in others:
            self.assert_carries(ends)
        self.assertEqual(self.lab.ask("connection", "close", "--all")["closed"], len(others))
        self.assert_reset(others)
        self.assert_serves()

    def test_the_end_of_a_drain_resets_both_ends_at_a_drained_and_at_a_removed_backend(self):
        """The servers have stateful firewalls, which drop the agent's first queries."""
        for server in ("server1", "server2"):
            self.sh("nft 'add table inet f; add chain inet f i { type filter hook input priority 0; }; "
                    "add rule inet f i meta l4proto tcp ct state invalid drop'", server)
        self.list_backends(ONE)
        pairs = self.connect_many()
        self.list_backends(ONE, TWO, drain_s=2, after_drain="close")
        self.lab.anantactl("host", "drain", "server1")
        self.assert_reset(pairs)
        self.lab.anantactl("host", "undrain", "server1")
        self.listen("server2")
        self.list_backends(TWO)
        pairs = self.connect_many()
        self.list_backends(ONE, drain_s=2, after_drain="close")
        self.assert_reset(pairs)

    def visit(self):
        """Makes short connections, each of which must reach the listener."""
        for vip in self.vips * 12:
            client, server = self.connect(vip)
            client.shutdown(socket.SHUT_WR)
            self.assertEqual(server.recv(1), b"")
            server.close()
            self.assertEqual(client.recv(1), b"")

    def remembered_at(self):
        return sorted(c["dip"] for c in self.lab.ask("connection", "list", "--limit", 1000)["connections"] if c["state"] == "remembered")

    def has_only_placed_owners(self):
        return all(len(e["generations"]) == 1 for vip in self.vips for e in self.lab.ask("vip", "show", vip)["status"]["endpoints"])

    def test_a_drained_backend_keeps_its_clients_across_a_restart_until_they_are_closed(self):
        sticky = {"affinity": "client", "affinity_timeout_s": 600}
        self.list_backends(ONE, of_endpoint=sticky)
        self.visit()
        self.assertEqual(self.remembered_at(), sorted(ONE))
        self.signal("ananta-agent", "TERM")
        self.start("ananta-agent")
        self.list_backends(ONE, TWO, of_endpoint=sticky)
        self.lab.anantactl("host", "drain", "server1", "--wait")
        eventually(self.has_only_placed_owners, "the agent has reported its buckets")
        self.visit()
        for address in ONE:
            self.lab.anantactl("dip", "drain", address, "--wait=1", "--close")
        self.assertEqual(self.remembered_at(), [])
        self.listen("server2")
        self.visit()
