"""Which of two servers is active for a service with several addresses, as its clients and its operator see it."""

import json
import time
import unittest

from bare_machines import POOL, POOL6, Segment
from classes import long_tier
from harness import eventually
from test_bare_site import Held, bracketed

ROLE = "/var/lib/nginx/body/primary"
VIP = "192.0.2.241"
SERVICE = {VIP: {"name": "db"}, "2001:db8::f1": {"name": "db"}, "192.0.2.242": {"sync_group": "db"}}
ABSENCE_S = 17  # longer than a mux covers for a restart
SLOW_RESTART_S = 8  # longer than an agent drops the packets of a connection that it does not know


class PairRoles(unittest.TestCase):
    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.first, self.second = self.servers = self.segment.add_server(), self.segment.add_server()
        self.first.anantactl("init", "--pool", f"{POOL},{POOL6}")
        self.second.join(self.first)
        for server in self.servers:
            server.run("touch", ROLE)
        self.publish()

    def publish(self, **fields):
        for address, naming in SERVICE.items():
            dips = [{"dip": server.address6 if ":" in address else server.address, "port": 8080} for server in self.servers]
            endpoint = {"name": "web", "protocol": "tcp", "port": 80, "dips": dips, "probe": {"type": "http", "path": "/files/primary"}}
            document = {"vip": address, "tenant": "default", "serve": "holder", "endpoints": [endpoint], **naming, **fields}
            self.first.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document))

    def wait_for(self, server, *more_clients):
        def serves_all():
            for client in (self.segment.remote, *more_clients):
                urls = (f"http://{bracketed(address)}/" for address in SERVICE)
                self.assertEqual(client.run("curl", "-s", "--max-time", "1", *urls, check=False).stdout.split(), [server.name] * len(SERVICE))
            return True

        eventually(serves_all, f"{server.name} answers at all addresses")

    def wait_for_pair(self, active):
        """Both servers are back, and clients on both reach the active one."""
        def is_whole():
            roles = [[(server["name"] == active.name, server["role"], server["blocker"]) for server in vip["servers"]]
                     for vip in self.first.ask("status")["vips"]["roles"]]
            return self.assertEqual(roles, [[(True, "active", None), (False, "standby", None)]] * len(SERVICE)) is None

        eventually(is_whole, f"{active.name} is active, and the other stands by")
        self.wait_for(active, *self.servers)

    def move_to(self, server):
        eventually(lambda: self.first.anantactl("vip", "move", "db", "--to", server.name), "the standby can take over")
        self.wait_for_pair(server)

    def count_moves(self):
        return sum(server.journal().count("vip-moved vip=") for server in self.servers)

    def wait_for_event(self, pattern):
        eventually(lambda: self.assertRegex(self.first.anantactl("events").stdout, f"vip-moved +{VIP} .*{pattern}") is None, "the move is an event")

    @long_tier
    def test_a_server_that_returns_takes_nothing(self):
        for active, standby in (self.servers, self.servers[::-1]):
            self.move_to(active)
            n_moves = self.count_moves()
            with self.segment.partition(standby):
                time.sleep(ABSENCE_S)
            self.wait_for_pair(active)
            self.segment.switch.ip(*(f"link set {server.name} down" for server in self.servers))
            time.sleep(ABSENCE_S / 3)
            self.segment.switch.ip(*(f"link set {server.name} up" for server in (standby, active)))
            self.wait_for_pair(active)
            standby.systemctl("restart", "ananta-mux")
            self.wait_for_pair(active)
            self.assertEqual(self.count_moves(), n_moves)
            active.systemctl("restart", "ananta-mux")
            self.wait_for_pair(active)
            self.assertGreater(self.count_moves(), n_moves)
            with self.segment.partition(active):
                self.wait_for(standby)
                time.sleep(ABSENCE_S / 3)
            self.wait_for_pair(standby)

    @long_tier
    def test_a_former_holder_keeps_its_connections_while_its_agent_restarts_slowly(self):
        for former, active in (self.servers, self.servers[::-1]):
            self.move_to(former)
            with Held([self.segment.remote], SERVICE, 30) as held:
                held.read("at their start")
                self.move_to(active)
                time.sleep(ABSENCE_S)
                former.systemctl("stop", "ananta-manager", "ananta-agent")
                time.sleep(SLOW_RESTART_S)
                former.systemctl("start", "ananta-manager", "ananta-agent")
                held.assert_whole(f"{former.name} is back")
                self.assertEqual(set(held.by_server), {former.name})

    @long_tier
    def test_the_operator_sees_and_chooses_the_active_server(self):
        self.move_to(self.second)
        self.assertIn("moved from server2 to server1", self.first.anantactl("vip", "move", "db").stdout)
        self.wait_for_event("from server2 to server1 .* operator")
        self.first.power_off()
        self.wait_for(self.second)
        self.first.power_on()
        self.wait_for_pair(self.second)
        self.wait_for_event("from server1 to server2 .* stopped answering")

        self.publish(on_failover="close")
        self.first.run("rm", ROLE)
        eventually(lambda: "status 404" in self.first.anantactl("vip", "show", VIP).stdout, "the leader knows of the standby")
        eventually(lambda: f"{VIP}: server2 active, server1 standby\n" in self.first.anantactl("status").stdout, "status is well")
        self.assertIn("server1 cannot take over", self.first.anantactl("vip", "move", "db", check=False).stderr)
        self.first.systemctl("stop", "nginx")
        eventually(lambda: "connection refused" in self.first.anantactl("status", check=False).stdout, "a dead standby is a fault")
        self.first.systemctl("start", "nginx")
        eventually(lambda: self.first.ask("status")["vips"]["healthy"] == len(SERVICE), "it is a declared standby again")

        self.publish(prefer="server1")
        self.first.run("touch", ROLE)
        self.wait_for_pair(self.first)
        self.wait_for_event("from server2 to server1 .* preferred")
        self.assertIn("prefers server1", self.first.anantactl("vip", "move", "db", check=False).stderr)
