"""Neither a limit nor a large site takes a mux's packets out of the kernel."""

import itertools
import json
import os
import pathlib
import random
import socket
import time

from classes import long_tier
from harness import document, eventually
from test_flow_cache import CacheTest
from test_punts import assert_all_explained
from test_sharing import ONE

N_FLOOD = 4000


@long_tier
class MuxLoad(CacheTest):
    def counters(self):
        return self.lab.counters("mux", "server1")

    def flood(self, client):
        cpus = os.sched_getaffinity(0)
        for cpu in (min(cpus), max(cpus)):
            os.sched_setaffinity(0, {cpu})
            for _ in range(N_FLOOD // 2):
                client.send(b"!")
        os.sched_setaffinity(0, cpus)

    def test_the_kernel_drops_and_counts_the_excess_of_a_limit(self):
        self.publish()
        for vip in self.vips:
            client, server = self.wait_cached(self.datagram_ends(vip))
            self.change(vip, limits={"pps": 1, "burst_ms": 10_000})
            before, begun = self.counters(), time.monotonic()
            self.flood(client)
            n_most = 11 + time.monotonic() - begun
            eventually(lambda: self.counters()["cache_limited"] - before["cache_limited"] >= N_FLOOD - n_most, "the kernel drops the excess")
            self.assertLessEqual(self.counters()["drop_over_vip_pps"] - before["drop_over_vip_pps"], N_FLOOD - 11)
            for _ in range(11):
                self.assertEqual(server.recv(9), b"!")
            server.close()
        assert_all_explained(self.lab)

    def test_a_flood_above_max_pps_meets_its_fair_share_in_the_kernel(self):
        self.signal("ananta-mux", "KILL")
        config = pathlib.Path(self.lab.directory, "server1", "mux.json")
        config.write_text(json.dumps({**json.loads(config.read_text()), "max_pps": 500}))
        self.start("ananta-mux")
        self.publish()
        client, _ = self.wait_cached(self.datagram_ends(self.vips[0]))
        eventually(lambda: self.flood(client) or self.counters()["drop_over_fair_share"] > N_FLOOD, "the VIP gets its share")
        eventually(lambda: self.flood(client) or self.counters()["overloaded"], "the mux reports the overload")
        self.assertGreater(self.counters()["cache_limited"], N_FLOOD)
        eventually(lambda: not self.counters()["overloaded"], "the overload ends")
        assert_all_explained(self.lab)

    def test_thousands_of_services_with_their_own_backends_stay_in_the_kernel(self):
        vips, ports = [f"203.0.113.{200 + i}" for i in range(10)], range(1, 251)
        self.sh("ip route add blackhole 10.128.0.0/16", "router1")
        for i, vip in enumerate(vips):
            endpoints = [{"name": f"p{port}", "protocol": "udp", "port": port, "dips": [{"dip": f"10.128.{i}.{port}", "port": 53}]} for port in ports]
            self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document(vip, *endpoints)))
            self.sh(f"ip route replace {vip} via {ONE[0]} metric 1", "router1")
        client, services = self.socket("client1", vips[0], socket.SOCK_DGRAM), list(itertools.product(vips, ports))

        def send():
            random.shuffle(services)  # the worker's ring may lose the last ones
            for service, _ in itertools.product(services, range(8)):
                client.sendto(b"?", service)

        eventually(lambda: send() or self.counters()["cache_entries"] >= len(services), "each service has an entry")
        before = self.counters()
        eventually(lambda: send() or self.counters()["cached_packets"] >= before["cached_packets"] + 10 * len(services), "the kernel carries them")
        self.assertLess(self.counters()["punt_warming_up"] - before["punt_warming_up"], len(services))
        self.assertEqual(self.counters()["cache_full"], 0)
