"""The choice of a mux's vector instructions."""

from harness import TOOLS, LabTest, endpoint, eventually

VMS = ["vm1-1", "vm2-1", "vm3-1"]


class Vectors(LabTest):
    def test_a_mux_forwards_bursts_by_vectors_unless_they_are_off(self) -> None:
        self.apply(endpoint(VMS))
        self.lab.configure("mux1", vectors="off")
        eventually(lambda: self.lab.ask("mux", "show", "mux1")["state"] == "announcing", "mux1 announces")
        self.lab.wait_announced(self.vip)
        self.assert_answers(self.lab.http(self.vip, connections=100), VMS, 100)
        flood = self.lab.spawn("client1", "python3", f"{TOOLS}/flood.py", "syn", f"{self.vip}:80", "--sources", f"{self.client}/32", "--rate", 200000,
                               "--seconds", 60)
        eventually(lambda: self.lab.counters("mux", "mux2")["burst_packets"] > 0, "mux2 forwards a burst")
        eventually(lambda: self.lab.counters("mux", "mux1")["forwarded_packets"] > 10000, "mux1 forwards the flood")
        flood.terminate()
        self.assertEqual(self.lab.counters("mux", "mux1")["burst_packets"], 0)
