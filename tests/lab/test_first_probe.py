"""The first probe of a VM whose MAC address the agent has yet to learn."""

import unittest

from classes import long_tier
from harness import Labs, dip, dip6, document, endpoint, eventually

VM = "vm1-1"
VIP = "203.0.113.10"


@long_tier
class FirstProbe(unittest.TestCase):
    def test_a_vm_that_was_probed_before_its_mac_was_known_returns_without_waiting_an_interval(self):
        lab = Labs.make("k", managers=1, muxes=1, hosts=1, vms=1).up()
        self.addCleanup(lab.down)

        def events():
            return lab.anantactl("events", "--vip", VIP).stdout

        for address in dip(VM), dip6(VM):
            lab.detach(VM, address)
        lab.exec(VM, "sysctl", "net.ipv6.conf.eth0.disable_ipv6=1", "net.ipv4.conf.eth0.arp_ignore=8")  # so it sends nothing
        lab.exec(VM, "ip", "neighbour", "flush", "dev", "eth0")
        lab.anantactl("host", "attach", "host1", "--name", VM, "--dip", dip(VM), "--interface", "vm1", "--wait")
        lab.apply(document(VIP, {**endpoint([VM]), "probe": {"type": "tcp", "interval_ms": 3600000}}))
        eventually(lambda: "dip-unhealthy" in events(), "the first probe is lost")
        lab.exec(VM, "sysctl", "net.ipv4.conf.eth0.arp_ignore=0")
        eventually(lambda: "dip-healthy" in events(), "the probe is repeated")
