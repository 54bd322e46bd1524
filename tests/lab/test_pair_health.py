"""Passive health on two servers: a ban is no outage, a holder that fails all clients gives way, and one sender shows a dead UDP service."""

import json
import sys
import unittest

from bare_machines import POOL, POOL6, Segment
from classes import long_tier
from harness import eventually
from test_bare_site import bracketed

N = 30
COLLECTOR = """
import socket
s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
s.bind(("::", 514))
while True:
    open("/run/got-" + s.recv(99).decode(), "w").close()
"""
SENDER = """
import socket, sys, time
s = socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("", 5001))
for _ in range(int(sys.argv[3])):
    s.sendto(sys.argv[2].encode(), (sys.argv[1], 514))
    time.sleep(0.1)
"""


@long_tier
class PairHealth(unittest.TestCase):
    vip, has_cache = "192.0.2.240", True

    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.first, self.second = self.servers = self.segment.add_server(), self.segment.add_server()
        self.first.anantactl("init", "--pool", f"{POOL},{POOL6}")
        self.second.join(self.first)
        self.n_sent = 0
        if not self.has_cache:
            self.turn_cache_off()

    def turn_cache_off(self):
        for server in self.servers:
            for program in ("agent", "mux"):
                config = json.loads(server.run("cat", f"/etc/ananta/{program}.json").stdout)
                config["uplink"]["cache_entries"] = 0
                server.run("tee", f"/etc/ananta/{program}.json", stdin=json.dumps(config))
                server.systemctl("restart", f"ananta-{program}")
        self.wait_until_well()

    def wait_until_well(self):
        eventually(lambda: self.first.anantactl("status"), "all is well", 90)

    def publish(self, *options):
        self.first.anantactl("vip", "create", "it", "--address", self.vip, "--to", "server1,server2", *options)

    def other(self, server):
        return self.second if server is self.first else self.first

    def set_firewall(self, server, rule):
        server.run("nft", f"table inet own; delete table inet own; table inet own {{ chain in {{ type filter hook input priority 0; {rule}; }}; }}")

    def ban_remote(self, server, action):
        remote = self.segment.remote
        self.set_firewall(server, f"ip saddr {remote.address} {action}; ip6 saddr {remote.address6} {action}")

    def curl(self, node, n, *options):
        return node.run("curl", "-s", "--max-time", "2", "--header", "Connection: close", *options, f"http://{bracketed(self.vip)}/[1-{n}]",
                        check=False).stdout.split()

    def serving(self, node):
        """The servers that answer, or none if a connection fails."""
        names = self.curl(node, N, "--parallel", "--parallel-immediate")
        return [server for server in self.servers if server.name in names and len(names) == N]

    def start_collector(self, server):
        server.run("systemd-run", "--quiet", "--unit=collector", "python3", "-c", COLLECTOR)
        eventually(lambda: server.run("ss", "-Hlun", "sport = 514").stdout, "the collector listens")

    def receiving(self, node, n=5):
        """The servers that get the next datagrams of the node's only flow."""
        self.n_sent += 1
        node.run(sys.executable, "-c", SENDER, self.vip, str(self.n_sent), str(n))
        return [server for server in self.servers if server.run("test", "-e", f"/run/got-{self.n_sent}", check=False).returncode == 0]

    def test_a_banned_client_ejects_nothing_and_raises_no_finding(self):
        client, remote = self.segment.client, self.segment.remote
        self.publish("--port", "80:8080")
        for options, action in ((("--serve", "all"), "reject"), (("--probe", "none"), "meta l4proto tcp reject with tcp reset"),
                                (("--serve", "holder"), "drop")):
            self.first.anantactl("vip", "set", "it", *options, "--wait")
            eventually(lambda: self.serving(remote), "the client is served before its ban")
            servers = self.serving(client)
            self.ban_remote(servers[0], action)
            self.curl(remote, 8 if action == "drop" else 100, "--rate", "10/s")
            self.first.anantactl("status")
            self.assertEqual(self.serving(client), servers, action)
            self.set_firewall(servers[0], "accept")

    def test_a_holder_that_fails_all_clients_gives_way_with_a_leader_and_without(self):
        remote = self.segment.remote
        self.publish("--port", "80:8080", "--serve", "holder")
        (holder,) = eventually(lambda: self.serving(remote), "the holder serves")
        standby = self.other(holder)
        self.set_firewall(holder, "iif != lo tcp dport 8080 drop")
        eventually(lambda: self.serving(remote) == [standby], "the standby takes over", 90)
        self.assertIn("does not answer its clients", json.dumps(self.first.ask("events")))
        self.wait_until_well()
        self.assertEqual(self.curl(remote, N, "--rate", "10/s"), [standby.name] * N)

        self.set_firewall(holder, "accept")
        self.first.systemctl("stop", "ananta-manager")
        self.set_firewall(standby, "iif != lo tcp dport 8080 reject")
        eventually(lambda: self.serving(remote) == [holder], "the address moves without a leader", 90)

    def test_a_preferred_holder_gives_way_and_a_successor_that_fails_too_keeps_the_address(self):
        client = self.segment.client
        self.publish("--port", "80:8080", "--serve", "holder", "--prefer", "server1")
        eventually(lambda: self.serving(client) == [self.first], "the preferred server serves")
        for server in self.servers:
            self.set_firewall(server, "iif != lo tcp dport 8080 reject")
        eventually(lambda: not self.serving(client) and self.segment.holder_of(self.vip) is self.second, "the address moves", 90)
        for _ in range(25):  # longer than an ordinary ejection
            self.curl(client, 11, "--rate", "5/s")
            self.assertIs(self.segment.holder_of(self.vip), self.second)
        self.set_firewall(self.first, "accept")
        self.first.systemctl("restart", "ananta-agent")
        eventually(lambda: self.serving(client) == [self.first], "the repaired server takes the address back", 90)

    def test_one_flow_leaves_a_dead_udp_service_with_a_leader_and_without(self):
        for server in self.servers:
            self.start_collector(server)
        self.publish("--port", "514/udp")
        for serve in ("all", "holder"):
            self.first.anantactl("vip", "set", "it", "--serve", serve, "--wait")
            dead = self.stop_receiver()
            self.assertIn("port unreachable", self.first.anantactl("status", check=False).stdout)
            self.start_collector(dead)
            self.wait_until_well()
            self.first.systemctl("stop", "ananta-manager")
            self.start_collector(self.stop_receiver())
            self.first.systemctl("start", "ananta-manager")
            self.wait_until_well()

    def stop_receiver(self):
        dead = eventually(lambda: self.receiving(self.segment.remote), "the datagrams arrive")[0]
        dead.systemctl("stop", "collector")
        eventually(lambda: self.receiving(self.segment.remote) == [self.other(dead)], "the flow moves")
        return dead

    def test_a_banned_sender_moves_no_holder(self):
        for server in self.servers:
            self.start_collector(server)
        self.publish("--port", "514/udp", "--serve", "holder")
        (holder,) = eventually(lambda: self.receiving(self.segment.client), "the datagrams arrive")
        self.ban_remote(holder, "reject")
        self.assertEqual(self.receiving(self.segment.remote, 120), [])
        self.first.anantactl("status")


@long_tier
class Ip6WithoutCache(PairHealth):
    vip, has_cache = "2001:db8::f0", False
