"""Muxes with `uplink.xdp` on NICs of their own, behind routers."""

import json
import pathlib

import test_overload
from classes import lengthy
from harness import TOOLS, LabTest, document, endpoint, eventually
from test_noticing import VMS, NoticingTest

SIZES = {"xdp": True}


class Floods(test_overload.Overload):
    """Fair shares and the policies for floods hold while the kernel carries the packets."""

    sizes = SIZES

    def tearDown(self):
        counted = self.lab.counters("mux", "mux1")
        self.assertGreater(counted["xdp_packets"], 0)
        self.assertGreater(counted["cache_limited"], 0.9 * self.shed_by_mux1())


@lengthy
class Strays(NoticingTest):
    sizes = SIZES

    def count(self, name):
        return sum(self.lab.counters("mux", mux).get(name, 0) for mux in self.lab.all_muxes())

    def test_the_kernel_drops_floods_of_pings_closed_ports_and_fragments(self):
        self.serve_udp()
        for kind, reason in (("ping", "rate_limited"), ("syn", "no_endpoint"), ("fragments", "fragment")):
            names = ("cache_refused", f"drop_{reason}")
            before = {name: self.count(name) for name in names}
            flood = self.lab.spawn("client1", "python3", f"{TOOLS}/flood.py", kind, f"{self.vip}:81", "--rate", 20000, "--seconds", 60)
            self.assertEqual(flood.stdout.readline(), "ready\n")
            eventually(lambda: all(self.count(name) > before[name] + 10000 for name in names), f"the filters drop the flood of {kind}")
            self.assert_answers(self.lab.http(self.vip, 60), VMS, 60)
            flood.terminate()
            flood.communicate()


@lengthy
class Paths(LabTest):
    sizes = SIZES

    def setUp(self):
        super().setUp()
        self.apply(endpoint(VMS))
        self.addCleanup(self.lab.anantactl, "vip", "delete", self.vip6, check=False)
        self.lab.apply(document(self.vip6, endpoint(VMS, family=6)))
        self.lab.wait_announced(self.vip6)

    def assert_carried(self, counter):
        for vip in (self.vip, self.vip6):
            before = self.lab.counters("mux", "mux1")[counter]
            self.assert_answers(self.lab.http(vip, 60, 5), VMS, 300)
            eventually(lambda: self.lab.counters("mux", "mux1")[counter] > before + 50, f"{counter} grows")
            self.lab.exec("client1", "ping", "-c", 1, "-W", 20, vip)

    def set_uplink(self, **fields):
        self.lab.configure("mux1", uplink={"interface": "eth0", **fields})
        for vip in (self.vip, self.vip6):
            self.lab.wait_announced(vip)

    def test_xdp_carries_both_families_and_tc_takes_over_when_it_cannot(self):
        self.assert_carried("xdp_packets")
        shown = self.lab.ask("mux", "show", "mux1")
        self.assertEqual(([row["name"] for row in shown["uplinks"]], shown["troubles"]), (["eth0"], []))
        self.assertIn("xdp      in use\n", self.lab.anantactl("mux", "show", "mux1").stdout)
        self.lab.exec("fabric", "ethtool", "-K", "mux1", "gro", "off")
        self.addCleanup(self.lab.exec, "fabric", "ethtool", "-K", "mux1", "gro", "on")
        eventually(lambda: self.lab.counters("mux", "mux1")["xdp"] == 0, "the mux falls back to tc")
        self.assert_carried("cached_packets")

    def test_a_killed_mux_changes_between_the_filters_and_a_packet_socket(self):
        self.set_uplink(driver="af_packet")
        self.assert_carried("forwarded_packets")
        self.assertNotIn("xdp", self.lab.exec("mux1", "ip", "link", "show", "eth0").stdout)
        self.set_uplink(xdp=True)
        self.assert_carried("xdp_packets")

    def test_further_workers_are_refused(self):
        config = json.loads(pathlib.Path(self.lab.directory, "mux1", "mux.json").read_bytes()) | {"workers": 2}
        path = pathlib.Path(self.lab.directory, "mux1", "workers.json")
        path.write_text(json.dumps(config), encoding="utf-8")
        self.assertIn("workers: must be 1", self.lab.exec("mux1", "ananta-mux", "--config", path, "--check", check=False).stderr)
