"""Jumbo frames from a client through mux and agent to a VM and back, with each driver."""

import unittest

from classes import lengthy, long_tier
from harness import Labs, dip, dip6, document, endpoint, eventually

VIPS = {4: "203.0.113.10", 6: "2001:db8:5::10"}
CLIENT = {4: "198.51.100.11", 6: "2001:db8:c::11"}
HEADER = {4: 20, 6: 40}
UDP_PORT = 5321


class Jumbo(unittest.TestCase):
    def begin(self, driver, mtu):
        self.lab = Labs.make("j", managers=1, muxes=1, hosts=1, vms=1, mtu=mtu).up("--driver", driver)
        self.addCleanup(self.lab.down)
        self.lab.serve("client1", "udp-echo", UDP_PORT, "client1")
        self.lab.serve("vm1-1", "udp-echo", UDP_PORT, "vm1-1")
        for family, vip in VIPS.items():
            echo = endpoint(["vm1-1"], port=UDP_PORT, dip_port=UDP_PORT, protocol="udp", name="echo", family=family)
            self.lab.apply({**document(vip, endpoint(["vm1-1"], family=family), echo), "snat": {"dips": [(dip if family == 4 else dip6)("vm1-1")]}})
        self.wait_served()

    def wait_served(self):
        for vip in VIPS.values():
            self.lab.wait_announced(vip)
            eventually(lambda vip=vip: not self.lab.http(vip, timeout=2)["errors"], f"{vip} answers")

    def check_inbound(self, mtu):
        for family, vip in VIPS.items():
            most = mtu - HEADER[family]
            self.assertEqual(self.lab.tool("client1", "path_mtu", vip, UDP_PORT), {"mtu": most, "echoed": most - HEADER[family] - 8})
            self.assertEqual(self.lab.checksum_of(self.lab.start_download(vip, "/big")), self.lab.big_checksum())

    def check_fragments(self, *sizes):
        """Comes before the client has learnt the tunnel's MTU, so that the mux must cut."""
        self.assertEqual(self.lab.tool("client1", "ask", f"{VIPS[4]}:{UDP_PORT}", *sizes, "--without-df")["names"], ["vm1-1"] * len(sizes))

    def check_all(self, mtu):
        self.check_fragments(mtu - 28, 30000)
        self.check_inbound(mtu)
        for family, client in CLIENT.items():
            self.assertEqual(self.lab.tool("vm1-1", "path_mtu", client, UDP_PORT), {"mtu": mtu, "echoed": mtu - HEADER[family] - 8})
        for node in ("10.0.0.31", "10.0.0.101"):
            self.lab.exec("router1", "ping", "-c", 1, "-w", 30, "-M", "do", "-s", mtu - 28, node)
        eventually(lambda: self.lab.counters("mux", "mux1")["hosts_reached"] == 1, "probes of full size reach the host")

    def test_auto_carries_9000_bytes(self):
        self.begin("auto", 9000)
        for node in ("mux1", "host1"):
            self.assertIn('driver=af_packet text="the MTU is 9000', self.lab.log(node))
        self.check_all(9000)

    def test_af_xdp_carries_3000_bytes(self):
        self.begin("af_xdp", 3000)
        self.check_all(3000)

    @lengthy
    def test_senders_on_a_fabric_of_9000_learn_a_smaller_mtu(self):
        self.begin("auto", 9000)
        self.lab.configure("host1", "agent", mtu=1600, mss=1540)
        self.lab.configure("mux1", mtu=1600, workers=2)
        self.wait_served()
        self.check_fragments(8972)
        self.check_inbound(1600)

    @long_tier
    def test_a_mux_with_two_workers_carries_9000_bytes(self):
        self.begin("auto", 9000)
        self.lab.configure("mux1", workers=2)
        self.wait_served()
        self.check_fragments(8972)
        self.check_inbound(9000)

    @long_tier
    def test_guests_on_a_tap_and_on_vhost_user_take_9000_bytes(self):
        lab = Labs.make("j", managers=1, muxes=1, hosts=1, vms=0, guests=2, mtu=9000).up("--driver", "auto", "--timeout", 110)
        self.addCleanup(lab.down)
        for vm in ("vm1-1", "vm1-2"):
            lab.apply({**document(VIPS[4], endpoint([vm])), "snat": {"dips": [dip(vm)]}})
            lab.wait_announced(VIPS[4])
            eventually(lambda vm=vm: vm in lab.http(VIPS[4])["answers"], f"{vm} answers")
            self.assertEqual(lab.checksum_of(lab.start_download(VIPS[4], "/big")), lab.big_checksum())
            lab.exec(vm, "ping", "-c", 1, "-w", 30, "-s", 8952, CLIENT[4])
        counters = lab.counters("host", "host1")
        self.assertEqual((counters["packets_cut"], counters["mtu_told"]), (0, 0))
