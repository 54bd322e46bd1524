"""Other programs take away routes, addresses and filters of muxes and agents: docs/guides/other-software.md."""

from harness import Labs, LabTest, dip, endpoint, eventually


class Repairs(LabTest):
    def restored(self, node, words):
        return any((event["what"], event["object"]) == ("network-changed", node) and words in event["cause"] for event in self.lab.ask("events"))

    def test_what_was_taken_comes_back_with_an_event_and_carries_traffic(self):
        self.lab = Labs.make("h", managers=1, muxes=1, hosts=1, vms=1).up("--host-bgp")
        self.addCleanup(self.lab.down)
        self.apply(endpoint(["vm1-1"]))
        nodes = {"mux1": "mux", "host1": "host"}
        self.assertEqual([self.lab.counters(kind, node)["kernel_repairs"] for node, kind in nodes.items()], [0, 0])
        for command, words in (("ip route flush table 100", "routes of table 100"), ("ip link set eth0 xdp off", "XDP program of eth0"),
                               ("ip address flush dev {}0", "addresses of")):
            for node, kind in nodes.items():
                self.lab.exec(node, *command.format(kind).split())
            eventually(lambda words=words: all(self.restored(node, words) for node in nodes), f"the {words}")
        eventually(lambda: self.lab.exec("client1", "curl", "-fs", "--max-time", 1, f"http://{self.vip}/", check=False).returncode == 0
                   and self.lab.exec("router1", "ip", "route", "show", dip("vm1-1")).stdout, "both announce and forward again")
        self.assertEqual(self.lab.counters("mux", "mux1")["announced_routes"], 1)
        self.assertGreaterEqual(self.lab.counters("mux", "mux1")["kernel_repairs"], 3)
