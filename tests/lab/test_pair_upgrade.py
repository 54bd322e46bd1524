"""A pair with VIPs that stay at their holder goes from the last release to this version and back, under traffic.

The programs restart one at a time, so each mixture occurs."""

import contextlib
import json
import os
import subprocess
import sys
import time
import unittest

from bare_machines import PACKAGES, POOL, POOL6, Segment
from classes import long_tier
from harness import DEADLINE_S, TOOLS, eventually
from machine import BUILD
from promises import SHORT, UDP, Clients
from scripts import LAST_RELEASE, build
from test_bare_site import VIP6, Held, report
from test_lost_servers import UNITS

VIPS = ("192.0.2.240", VIP6)
ROLE = "/var/lib/nginx/body/primary"
ECHO_PORT = 5000
STAY_S = 4  # longer than a role notice holds, and than an agent waits for its own mux
PROBE = {"type": "http", "port": 8080, "path": "/files/primary"}


@long_tier
class PairUpgrade(unittest.TestCase):
    version = LAST_RELEASE  # tests/run builds it before the labs begin

    def setUp(self):
        self.old_build = os.path.dirname(build(self.version))
        self.segment = self.enterContext(Segment())
        self.first, self.second = self.servers = [self.segment.add_server(installs=False) for _ in range(2)]
        for server in self.servers:
            server.install(*PACKAGES, build=self.old_build)
            self.start_tool(server, "named_echo.py", server.name, str(ECHO_PORT), server.address, server.address6)
        self.first.anantactl("init", "--pool", f"{POOL},{POOL6}")
        self.second.join(self.first)
        for vip in VIPS:
            self.publish(vip)
        targets = [(vip, ECHO_PORT) for vip in VIPS]
        self.clients = self.enterContext(contextlib.closing(Clients(self.segment.remote.namespace, targets, udp_may_move=True)))
        self.held = []

    def start_tool(self, node, name, *arguments):
        command = ["ip", "netns", "exec", node.namespace, sys.executable, f"{TOOLS}/{name}", *arguments]
        tool = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        self.addCleanup(tool.kill)
        self.assertEqual(tool.stdout.readline(), "ready\n")
        return tool

    def publish(self, vip):
        addresses = [server.address6 if ":" in vip else server.address for server in self.servers]
        endpoints = [{"name": f"{protocol}{port}", "protocol": protocol, "port": port, "probe": PROBE,
                      "dips": [{"dip": address, "port": port} for address in addresses]}
                     for protocol, port in (("tcp", 8080), ("tcp", ECHO_PORT), ("udp", ECHO_PORT))]
        document = {"vip": vip, "name": "db", "tenant": "default", "serve": "holder", "endpoints": endpoints}
        self.first.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document))

    def assert_active(self, active, when):
        """It alone holds the addresses and gets the clients, then loses no datagram, and no connection has broken."""
        def is_only_holder():
            held = [self.first.ask("mux", "show", server.name)["counters"]["segment_vips_held"] for server in self.servers]
            self.assertEqual(held, [len(VIPS) if server is active else 0 for server in self.servers])
            return True

        eventually(is_only_holder, f"{when}: {active.name} holds the addresses")
        for promise in (SHORT, UDP):
            self.assertEqual(self.clients.check(promise, [active.name], DEADLINE_S), "", when)
        for _ in range(STAY_S):
            time.sleep(1)
            self.clients.try_once(UDP, [active.name], DEADLINE_S)
            self.assertEqual({flow.server for flow in self.clients.held[UDP]}, {active.name}, when)
        for held in self.held:
            held.assert_whole(when)

    def wait_until_both_can_serve(self):
        def can_serve(server):
            return self.first.ask("mux", "show", server.name)["counters"]["segment_vips_unserved"] == 0

        eventually(lambda: self.first.anantactl("status") and all(map(can_serve, self.servers)), "both servers can serve")

    def fail_over_to(self, active):
        standby = self.second if active is self.first else self.first
        active.run("touch", ROLE)
        standby.run("rm", "-f", ROLE)
        self.assert_active(active, f"the probe of {standby.name} fails")
        standby.run("touch", ROLE)
        self.wait_until_both_can_serve()
        self.assert_active(active, f"{standby.name} has recovered")

    def replace_programs(self, server, new_build, active):
        server.install(*PACKAGES, build=new_build)
        for unit in UNITS:
            server.systemctl("restart", unit)
            self.wait_until_both_can_serve()
            self.assert_active(active, f"{unit} of {server.name} is {'new' if new_build == BUILD else 'old'}")
        for noun in ("mux", "host"):
            self.assertEqual(f'"{self.version}"' in json.dumps(self.first.ask(noun, "show", server.name)), new_build == self.old_build)

    @contextlib.contextmanager
    def steady_clients(self):
        """A new connection may wait while a program restarts, but none may fail."""
        tools = [self.start_tool(self.segment.remote, "attempts.py", f"{vip}:8080", "--interval", "0.05", "--seconds", "1800",
                                 "--patience", str(DEADLINE_S)) for vip in VIPS]
        try:
            yield
            for tool in tools:
                tool.terminate()
                result = json.loads(tool.stdout.readline())
                self.assertEqual(result["failed"], [])
                report(f"none of {result['n']} new connections failed")
        except AssertionError as error:
            for server in self.servers:
                error.add_note(f"--- {server.name}\n{server.journal('--lines=150')}")
            raise

    def upgrade_and_roll_back(self, active, standby):
        self.fail_over_to(active)
        self.held.append(self.enterContext(Held([self.segment.remote], VIPS, 20, port=8080)))
        self.held[0].read("at their start")
        with self.steady_clients():
            for new_build in (BUILD, self.old_build):
                self.replace_programs(self.first, new_build, active)
                self.fail_over_to(standby)
                self.fail_over_to(active)
                self.replace_programs(self.second, new_build, active)

    def test_the_active_server_goes_first(self):
        self.upgrade_and_roll_back(self.first, self.second)

    def test_the_standby_goes_first(self):
        self.upgrade_and_roll_back(self.second, self.first)
