"""A mux with more VIPs than a slice of routes or a page of counters has."""

import unittest

from harness import Labs, document, endpoint, eventually

VIPS = [f"198.18.{i // 200}.{i % 200 + 1}" for i in range(800)]


class ManyVips(unittest.TestCase):
    def routed(self):
        return {line.split()[0] for line in self.lab.exec("mux1", "ip", "route", "show", "table", "100").stdout.splitlines()}

    def counted(self):
        counters = self.lab.counters("mux", "mux1")
        return {vip for vip in VIPS if f"vip_{vip}_packets" in counters}

    def test_each_has_a_route_and_counters(self):
        self.lab = Labs.make("n", managers=1, muxes=1, hosts=1, vms=1).up()
        self.addCleanup(self.lab.down)
        self.lab.apply([document(vip, endpoint(["vm1-1"])) for vip in VIPS])
        eventually(lambda: self.routed() == set(VIPS), "routes for all VIPs")
        eventually(lambda: self.counted() == set(VIPS), "counters of all VIPs")
        self.lab.anantactl("vip", "delete", VIPS[0])
        eventually(lambda: self.routed() == set(VIPS[1:]), "one route less")
