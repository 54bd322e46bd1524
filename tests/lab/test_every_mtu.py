"""Clients with 9000, routers and muxes with 1600, VMs with 1500 or 9000: real kernels learn what the way takes, or get their datagrams in pieces."""

from harness import LabTest, dip, endpoint, eventually

UDP_PORT = 5321
VM_MTU = 1500
FABRIC_MTU = 1600


class EveryMtu(LabTest):
    def setUp(self):
        super().setUp()
        self.widen_internet()

    def put_mtu(self, node, interface, mtu, before):
        self.lab.exec(node, "ip", "link", "set", interface, "mtu", mtu)
        self.addCleanup(lambda: self.lab.exec(node, "ip", "link", "set", interface, "mtu", before))

    def widen_internet(self):
        """The client has an MTU of 9000, and so has all between it and the routers."""
        ports = self.lab.exec("fabric", "ls", "/sys/class/net/internet/brif").stdout.split()
        for node, interface in (*(("fabric", port) for port in ports), ("router1", "eth1"), ("client1", "eth0")):
            self.put_mtu(node, interface, 9000, 1500)

    def serve(self, vm, family=4):
        dip_port = UDP_PORT + family  # a server for each
        self.lab.serve(vm, "udp-echo", dip_port, vm)
        self.apply(endpoint([vm], port=UDP_PORT, dip_port=dip_port, protocol="udp", family=family), vip=self.vip6 if family == 6 else self.vip)

    def test_a_client_learns_what_the_vm_takes(self):
        for family in (4, 6):
            with self.subTest(family=family):
                self.serve("vm1-1", family)
                before = self.lab.counters("host", "host1")
                found = self.lab.tool("client1", "path_mtu", self.vip6 if family == 6 else self.vip, UDP_PORT)
                self.assertEqual(found, {"mtu": VM_MTU, "echoed": VM_MTU - (48 if family == 6 else 28)})
                after = self.lab.counters("host", "host1")
                self.assertGreater(after["drop_too_big_for_vm"], before["drop_too_big_for_vm"])
                self.assertGreater(after["mtu_told"], before["mtu_told"])

    def test_datagrams_that_may_be_cut_arrive_whole(self):
        self.serve("vm2-1")
        sizes = (1472, 1473, 1552, 1553, 8000, 30000)
        answers = self.lab.tool("client1", "ask", f"{self.vip}:{UDP_PORT}", *sizes, "--without-df")["names"]
        self.assertEqual(answers, ["vm2-1"] * len(sizes))
        self.assertGreater(self.lab.counters("host", "host2")["packets_cut"], 0)

    def test_a_vm_learns_what_the_uplink_takes(self):
        """The agent reads a VM's MTU when it opens the port."""
        self.put_mtu("host1", "vm2", 9000, VM_MTU)
        self.put_mtu("vm1-2", "eth0", 9000, VM_MTU)
        self.lab.kill("host1")
        self.lab.start("host1")
        self.addCleanup(lambda: self.lab.anantactl("vip", "delete", self.vip, check=False))
        self.lab.apply({"vip": self.vip, "tenant": "test", "snat": {"dips": [dip("vm1-2")]}})
        self.lab.wait_announced(self.vip)
        self.lab.serve("client1", "udp-echo", UDP_PORT, "client1")
        eventually(lambda: self.lab.tool("vm1-2", "path_mtu", self.client, UDP_PORT) == {"mtu": FABRIC_MTU, "echoed": FABRIC_MTU - 28},
                   f"the VM knows that the way takes {FABRIC_MTU} bytes")
        self.assertGreater(self.lab.counters("host", "host1")["drop_too_big"], 0)
