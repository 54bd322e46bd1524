"""Clients by UDP that keep their port, and backends that look up names."""

import time

from classes import lengthy, sharp
from data_paths import TrafficTest, on_each_path, punted
from harness import TOOLS, dip, endpoint, eventually

LOCAL_PORT = 25053
LOOK_UPS = 2000  # in 12 s: 10,000 a minute
PROBE = {"type": "tcp", "port": 8080, "interval_ms": 500, "timeout_ms": 300, "up": 2, "down": 2}
PROBE_S = 2 * 0.55 + 0.3  # the longest that two failures in a row take


@on_each_path
class OnePort(TrafficTest):
    """A resolver, syslog or NTP: the client asks from one port for ever."""

    def begin(self, port, **more):
        self.servers = {backend: self.lab.serve(backend, "udp-echo", port, backend) for backend in self.backends[1:3]}
        self.apply({**endpoint(list(self.servers), port=53, dip_port=port, protocol="udp", name="dns"), **more})
        self.resolver = self.lab.spawn("client1", "python3", f"{TOOLS}/udp_client.py", "stay", self.vip, 53, LOCAL_PORT)
        self.wait_in_kernel()
        return self.next_answer()

    def next_answer(self):
        """Who answers from now on."""
        return self.resolver.stdout.readline().strip()

    @sharp
    def test_a_client_goes_to_another_backend_when_its_own_is_unhealthy(self):
        first = self.begin(5454, probe=PROBE)
        began = time.monotonic()
        self.lab.kill(first, program="nginx")  # the web server, which the probe asks
        self.servers[first].kill()
        said = self.next_answer()
        if said == "nobody":
            said = self.next_answer()
        took_s = time.monotonic() - began
        self.assertEqual([said], [backend for backend in self.servers if backend != first])
        self.assertLess(took_s, PROBE_S + 1)
        self.wait_in_kernel()

    def test_a_client_leaves_a_drained_backend_whose_server_ends(self):
        first = self.begin(5455)
        self.lab.anantactl("dip", "drain", dip(first))
        self.servers[first].kill()
        said = self.next_answer()
        if said == "nobody":
            said = self.next_answer()
        self.assertEqual([said], [backend for backend in self.servers if backend != first])
        self.wait_in_kernel()


@lengthy
@on_each_path
class LookUps(TrafficTest):
    @punted("a look-up has one packet each way, and the worker frees its port")
    def test_ports_of_look_ups_are_free_again_after_seconds(self):
        backend = self.backends[0]
        child = self.lab.spawn("client1", "python3", f"{TOOLS}/peer_server.py", 53)
        self.assertEqual(child.stdout.readline(), "ready\n")
        self.apply_snat(backend)
        eventually(lambda: self.look_ups(backend, 1) == {"answered": 1}, f"{backend} has ports")
        self.assertEqual(self.look_ups(backend, LOOK_UPS), {"answered": LOOK_UPS})
        eventually(lambda: self.used_ports(backend) < LOOK_UPS / 20, "the ports are free again", deadline_s=30)

    def look_ups(self, backend, n):
        return self.lab.tool(backend, "udp_client", "look-ups", self.client, 53, n)

    def used_ports(self, backend):
        rows = self.lab.ask("snat", "show", self.vip)["dips"]
        return next(row["agent"]["used"] for row in rows if row["dip"] == dip(backend))
