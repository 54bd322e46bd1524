"""Muxes and hosts whose uplink is in a VLAN of a trunk, beside others that are untagged: the switch has the tags. And VMs with trunks."""

from classes import lengthy
from harness import TOOLS, LabTest, dip, endpoint, eventually

VLAN = 100
VMS = ["vm1-1", "vm2-1"]


class Vlans(LabTest):
    def put_into_vlan(self, node, program, driver):
        """With its switch port, and out of it with the test."""
        def tag_port(tag):
            self.lab.exec("fabric", "python3", f"{TOOLS}/vlan_trunk.py", node, tag)

        self.addCleanup(tag_port, 0)
        tag_port(VLAN)
        self.lab.configure(node, program, uplink={"interface": "eth0", "driver": driver, "vlan": VLAN})

    def check(self, driver):
        self.put_into_vlan("mux1", "mux", driver)
        self.put_into_vlan("host1", "agent", driver)
        eventually(self.lab.is_well, "both have found the managers")
        self.apply(endpoint(VMS))  # and mux1 the router, by BGP
        before = self.lab.counters("mux", "mux1")["forwarded_packets"]
        self.assert_answers(self.lab.http(self.vip, connections=100), VMS, 100)
        eventually(lambda: self.lab.counters("mux", "mux1")["forwarded_packets"] > before, "mux1 has its part")

    def test_a_vm_whose_trunk_has_a_dip_in_a_vlan_is_served(self):
        """The VM's own kernel tags what it sends; its IPv6 address stays attached without a tag, on the same interface."""
        def change(tag, interface):
            self.lab.exec("vm1-1", "python3", f"{TOOLS}/vlan_trunk.py", "eth0", tag)
            self.lab.detach("vm1-1")
            self.lab.anantactl("host", "attach", "host1", "--name", "vm1-1", "--dip", dip("vm1-1"), "--interface", interface, "--mac", self.lab.mac("vm1-1"))

        self.addCleanup(change, 0, "vm1")
        change(VLAN, "vm1.100")
        eventually(self.lab.is_well, "the DIP is attached")
        self.apply(endpoint(["vm1-1"]))
        self.assert_answers(self.lab.http(self.vip, connections=20), ["vm1-1"], 20)

    def test_a_mux_and_a_host_in_a_vlan_serve_by_af_xdp(self):
        self.check("af_xdp")

    @lengthy
    def test_a_mux_and_a_host_in_a_vlan_serve_by_af_packet(self):
        self.check("af_packet")
