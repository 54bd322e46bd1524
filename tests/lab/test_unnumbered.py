"""Nodes peer with FRR over links that have only link-local addresses. test_leaf_spine.py fails such links one by one."""

import json
import pathlib
import unittest

from classes import long_tier
from harness import Labs, document, endpoint, eventually

VIP, VIP6 = "203.0.113.10", "2001:db8:5::10"


@long_tier
class Unnumbered(unittest.TestCase):
    def setUp(self):
        self.lab = Labs.make("u", managers=1, muxes=1, hosts=1, vms=1).up("--driver", "auto", "--leaf-spine", "unnumbered")
        self.addCleanup(self.lab.down)
        for vip, family in (VIP, 4), (VIP6, 6):
            self.lab.apply(document(vip, endpoint(["vm1-1"], family=family)))

    def assert_served_by(self, *leaves):
        for vip in VIP, VIP6:
            for spine in "spine1", "spine2":
                eventually(lambda vip=vip, spine=spine: self.lab.next_hops(spine, vip) == list(leaves), f"{spine} sends {vip} to {leaves}")
            eventually(lambda vip=vip: len(self.lab.next_hops("router1", vip)) == 2, f"the border knows {vip}")
            self.assertEqual(self.lab.http(vip, connections=20)["answers"], {"vm1-1": 20})

    def readdress(self, leaf, address):
        self.lab.exec(leaf, "ip", "-batch", "-", stdin=f"address flush dev mux1 scope link\naddress add {address}/64 dev mux1 nodad\n")

    def test_a_mux_follows_routers_that_change_their_addresses_to_the_same_one(self):
        self.assert_served_by("leaf1", "leaf2")
        for leaf in "leaf1", "leaf2":
            self.lab.cut("mux1", leaf, silent=True)
            self.readdress(leaf, "fe80::1")
        eventually(lambda: not self.lab.next_hops("router1", VIP), "the mux is cut off")
        for leaf in "leaf1", "leaf2":
            self.lab.mend("mux1", leaf)
        self.assert_served_by("leaf1", "leaf2")

    def test_the_second_link_accepts_ipv4_at_the_mac_of_the_link_local_address(self):
        mac = self.lab.exec("mux1", "cat", "/sys/class/net/up1/address").stdout.strip()
        self.assertIn(mac, self.lab.exec("mux1", "bridge", "fdb", "show", "dev", "up2").stdout)
        self.lab.exec("leaf2", "ip", "neighbour", "replace", "169.254.0.9", "lladdr", mac, "dev", "mux1")
        self.lab.exec("leaf2", "ip", "route", "add", VIP, "via", "169.254.0.9", "dev", "mux1", "onlink", "table", "7")
        self.lab.exec("leaf2", "ip", "rule", "add", "lookup", "7")
        self.assert_served_by("leaf1", "leaf2")

    def test_a_single_uplink_with_a_named_router_has_a_password(self):
        bgp = json.loads(pathlib.Path(self.lab.directory, "mux1", "mux.json").read_text(encoding="utf-8"))["bgp"]
        bgp["peers"] = [{"name": "leaf1", "address": "fe80::1", "as": 65011, "password": "secret"}]
        self.readdress("leaf1", "fe80::1")
        self.lab.vtysh("leaf1", "configure", "router bgp", "neighbor mux1 password secret")
        self.lab.configure("mux1", uplink={"interface": "up1", "driver": "auto"}, gateways=["fe80::1"], bgp=bgp)
        self.assert_served_by("leaf1")
        eventually(self.lab.is_well, "the mux has its manager")
