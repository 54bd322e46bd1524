"""A link that takes less than the configured `mtu` costs only the frames that are too long, and the node names the cause."""

from harness import LabTest, endpoint, eventually


class RefusedFrames(LabTest):
    def set_mtu(self, node, mtu):
        self.lab.exec("fabric", "ip", "link", "set", node, "mtu", mtu)

    def troubles(self, kind, node):
        return [t["cause"] for t in self.lab.ask(kind, "show", node)["troubles"] if t["what"] == "mtu-too-small"]

    def narrow(self, kind, node):
        before = self.lab.exec("fabric", "ip", "link", "show", node).stdout.split(" mtu ")[1].split()[0]
        self.set_mtu(node, 1500)
        self.addCleanup(eventually, lambda: not self.troubles(kind, node), "the trouble is over")
        self.addCleanup(self.set_mtu, node, before)

    def test_a_mux_whose_longest_probes_are_refused_keeps_its_managers_and_serves(self):
        self.narrow("mux", "mux1")
        self.lab.configure("mux1", uplink={"interface": "eth0", "driver": "af_packet"})
        self.apply(endpoint(["vm1-1"]))
        causes = eventually(lambda: self.troubles("mux", "mux1"), "mux1 names the MTU")
        self.assertIn("has an MTU of 1500", causes[0])
        self.assertGreater(self.lab.counters("mux", "mux1")["uplink_refused"], 0)
        self.assert_answers(self.lab.http(self.vip, connections=40), ["vm1-1"], 40)
