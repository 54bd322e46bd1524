"""What muxes know to be wrong with themselves: each is broken on purpose, is told with its cause, attracts nothing, and is over by itself."""

import re
import select

from harness import LabTest, endpoint, eventually

import topology  # of deploy/lab, which harness has made known

GATEWAY = "10.0.0.77"


class MuxTroublesTest(LabTest):
    def setUp(self):
        super().setUp()
        self.seq = self.events()[-1]["seq"]

    def events(self):
        return self.lab.ask("events")

    def wait_event(self, what, words=""):
        """The first one since the test began, of mux1."""
        return eventually(lambda: next((e for e in self.events() if e["seq"] > self.seq and (e["what"], e["object"]) == (what, "mux1")
                                        and words in e["cause"]), None), f"event {what} {words}")

    def wait_state(self, state):
        return eventually(lambda: (shown := self.lab.ask("mux", "show", "mux1"))["state"] == state and shown, f"mux1 is {state}")

    def test_the_address_of_a_mux_can_be_bound_when_bird_begins_to_use_it(self):
        """BIRD uses an address of a link that is up, and does not try the socket of a BFD session twice."""
        self.lab.kill("mux1")
        monitor = self.lab.spawn("mux1", "timeout", 60, "ip", "-o", "monitor", "link", "address", "route")
        eventually(lambda: self.lab.exec("mux1", "sh", "-c", "ip route add blackhole 192.0.2.1 && ip route del 192.0.2.1")
                   and select.select([monitor.stdout], [], [], 0)[0], "the monitor listens")
        self.lab.start("mux1")
        is_up = has_address = is_local = False
        while not (is_up and has_address):
            line = monitor.stdout.readline()
            self.assertTrue(line, "the mux has no address")
            if flags := re.match(r"\d+: mux0: <(.*?)>", line):
                is_up = "UP" in flags[1].split(",")
            has_address |= bool(re.match(r"\d+: mux0 +inet 10.0.0.31/", line))
            is_local |= line.startswith("local 10.0.0.31 ")
        self.assertTrue(is_local)
        self.wait_state("announcing")

    def use_gateway(self):
        """The only one of mux1: a machine of its own, as far as anybody sees, behind which router1 forwards."""
        interface = self.lab.exec("router1", "sh", "-c", "ip -o route get 10.0.0.31 | sed 's/.* dev \\([^ ]*\\).*/\\1/'").stdout.strip()
        self.lab.exec("router1", "sh", "-ec", f"""
            sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0
            ip link add gateway link {interface} type macvlan mode bridge
            ip address add {GATEWAY}/32 dev gateway
            ip link set gateway up""")
        self.addCleanup(lambda: self.lab.exec("router1", "ip", "link", "delete", "gateway"))
        self.lab.configure("mux1", gateways=[GATEWAY])

    def test_a_mux_whose_gateway_is_silent_gets_no_traffic_until_it_answers(self):
        self.use_gateway()
        self.apply(endpoint(["vm1-1"]))
        self.assert_answers(self.lab.http(self.vip, connections=40), ["vm1-1"], 40)
        self.lab.exec("router1", "ip", "link", "set", "gateway", "down")
        others = [mux for mux in self.lab.all_muxes() if mux != "mux1"]
        self.lab.wait_announced(self.vip, others)
        self.assert_answers(self.lab.http(self.vip, connections=40), ["vm1-1"], 40)
        shown = self.wait_state("no-gateway")
        self.assertEqual([(t["what"], t["object"]) for t in shown["troubles"]], [("no-gateway", f"gateway {GATEWAY}")])
        self.wait_event("no-gateway", f"[gateway {GATEWAY}] does not answer ARP requests")
        self.lab.exec("router1", "ip", "link", "set", "gateway", "up")
        self.lab.wait_announced(self.vip)
        self.wait_event("no-gateway-over", f"[gateway {GATEWAY}] after ")
        self.wait_state("announcing")

    # --- BGP

    def sessions(self, mux="mux1"):
        return [(row["router"], row["up"], row["bfd"]) for row in self.lab.ask("mux", "show", mux)["bgp"]]

    def wait_well(self):
        self.lab.wait_announced(self.vip)
        self.wait_state("announcing")
        eventually(lambda: self.sessions() == [("10.0.0.1", True, "up")], "mux1 has its BGP session, and BFD")

    def change_password(self, old, new):
        """Of mux1's BIRD alone."""
        self.lab.exec("mux1", "sed", "-i", f's/password "{old}"/password "{new}"/', f"{self.lab.directory}/mux1/bird.conf")
        self.lab.birdc("mux1", "configure")

    def test_a_mux_with_another_password_than_the_router_is_isolated(self):
        self.apply(endpoint(["vm1-1"]))
        self.wait_well()
        self.addCleanup(self.change_password, "another", topology.BGP_PASSWORD)  # also when the test fails
        self.change_password(topology.BGP_PASSWORD, "another")
        self.wait_event("bgp-down", "[router 10.0.0.1] ")
        shown = self.wait_state("isolated")
        self.assertFalse(shown["bgp"][0]["up"])
        eventually(lambda: any("the passwords may differ" in t["cause"] for t in self.lab.ask("mux", "show", "mux1")["troubles"]), "the cause")
        row = next(line for line in self.lab.anantactl("mux", "list").stdout.splitlines() if line.startswith("mux1 "))
        self.assertEqual(row.split()[-1], "0/1")
        self.change_password("another", topology.BGP_PASSWORD)
        self.wait_event("bgp-down-over", "[router 10.0.0.1] after ")
        self.wait_well()

    def test_bird_that_ends_is_missed_beside_the_mux_and_on_the_router(self):
        self.apply(endpoint(["vm1-1"]))
        self.wait_well()
        self.lab.lab("kill", "mux1", "--program", "bird")
        self.wait_event("bird-down", "[BIRD] it does not answer on ")
        self.wait_state("isolated")
        self.lab.lab("start", "mux1", "--program", "bird")
        self.wait_event("bird-down-over")
        self.wait_well()
        self.lab.lab("kill", "router1", "--program", "bird")
        self.wait_event("bgp-down", "[router 10.0.0.1] ")
        self.wait_event("bfd-down", "[router 10.0.0.1] ")
        for mux in self.lab.all_muxes():
            eventually(lambda mux=mux: self.lab.ask("mux", "show", mux)["state"] == "isolated", f"{mux} is isolated")
        self.lab.lab("start", "router1", "--program", "bird")
        self.wait_event("bgp-down-over")
        self.wait_event("bfd-down-over")
        self.wait_well()


if __name__ == "__main__":
    import unittest
    unittest.main()
