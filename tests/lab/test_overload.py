"""Floods: the node's own traffic and other tenants are served beside them, and a VIP goes away from routers when its policy says so."""

import json
import signal
import time

from classes import sharp
from harness import TOOLS, endpoint, eventually
from test_noticing import VMS, NoticingTest


@sharp
class Overload(NoticingTest):
    MAX_PPS = 1000

    def configure_mux1(self, **more):
        self.lab.configure("mux1", **more)
        self.lab.wait_announced(self.vip)

    def shed_by_mux1(self):
        counted = self.lab.counters("mux", "mux1")
        return counted["drop_over_max_pps"] + counted["drop_over_fair_share"]

    def test_a_flood_of_vip_traffic_leaves_bgp_and_bfd_alone(self):
        self.serve_udp()
        self.configure_mux1(max_pps=self.MAX_PPS)
        eventually(lambda: self.bgp_states()["mux1"] == "Established", "mux1's session")
        changes = self.bgp_changes()
        with self.stream("--rate", 20000) as outcome:
            began = time.monotonic()
            eventually(lambda: time.monotonic() > began + 6 and self.shed_by_mux1() > 4 * 6 * self.MAX_PPS, "mux1 has shed a flood for 6 s or more")
        self.assertEqual(self.bgp_changes(), changes)
        print(f"\n  flood: {outcome['sent']} packets, mux1 dropped {self.shed_by_mux1()} of its share, at {self.MAX_PPS} a second", end="")
        self.assertEqual(self.states("mux")["mux1"], "announcing")

    def test_a_flood_on_one_vip_costs_another_nothing(self):
        self.serve_udp()  # the flooded one
        other = "203.0.113.253"
        self.apply(endpoint(VMS), vip=other)
        self.configure_mux1(max_pps=2000)
        self.addCleanup(lambda: self.lab.anantactl("mux", "undrain", "mux2", check=False))
        self.lab.anantactl("mux", "drain", "mux2", "--wait", "--timeout", "20")
        after_seq = self.last_seq()
        client = self.lab.spawn("client1", "python3", f"{TOOLS}/attempts.py", f"{other}:80", "--seconds", 60, "--interval", 0.02, "--patience", 0.9)
        assert client.stdout.readline() == "ready\n"
        with self.stream("--rate", 10000) as flood:
            noticed = self.wait_event("mux-overloaded", "mux1", after_seq)
            began = time.monotonic()
            eventually(lambda: time.monotonic() > began + 4 and self.shed_by_mux1() > 4 * 2 * 2000, "mux1 has shed a flood for 4 s or more")
            top = self.lab.ask("top", "mux1", "--once")["vips"]
        client.send_signal(signal.SIGTERM)
        outcome = json.loads(client.communicate(timeout=30)[0])
        begun = min(flood["lost"])  # when the mux had more than it takes
        late = [failed for failed in outcome["failed"] if failed[0] > begun + 1]
        counted = self.lab.counters("mux", "mux1")
        print(f"\n  flood on one VIP: {flood['sent']} packets; of {outcome['n']} connections to another {len(outcome['failed'])} failed, "
              f"{len(late)} later than 1 s after its begin; {noticed['cause']}", end="")
        self.assertGreater(outcome["n"], 100)
        self.assertEqual(late, [])
        self.assertIn(self.vip, noticed["cause"])
        self.assertEqual(top[0]["vip"], self.vip)
        self.assertGreater(top[0]["over_share_pps"], 1000)
        self.assertGreater(counted[f"vip_{self.vip}_over_fair_share"], 4000)
        self.assertNotIn(f"vip_{other}_over_fair_share", counted)
        self.wait_event("mux-overload-over", "mux1", after_seq)

    def test_one_muxs_word_takes_a_vip_off_that_mux_only(self):
        self.serve_udp()
        self.lab.anantactl("vip", "policy", self.vip, "--on-overload", "blackhole")
        self.configure_mux1(max_pps=500)
        with self.stream("--rate", 5000):
            self.lab.wait_announced(self.vip, ["mux2"])
            before = self.lab.counters("mux", "mux2")["rx_packets"]
            eventually(lambda: self.lab.counters("mux", "mux2")["rx_packets"] > before + 20000, "mux2 has borne the whole flood for some seconds")
            self.assertEqual(self.lab.routes(self.vip), ["mux2"])
        self.lab.anantactl("vip", "restore", self.vip)
        self.lab.wait_announced(self.vip)

    def test_a_flooded_vip_is_withdrawn_from_routers_and_comes_back(self):
        other = "203.0.113.253"
        self.apply(endpoint(VMS))
        self.apply(endpoint(VMS), vip=other)
        self.lab.apply_settings(overload={"restore_s": 1})
        self.lab.anantactl("vip", "policy", self.vip, "--on-overload", "blackhole")
        self.lab.configure("mux2", max_pps=500)
        self.configure_mux1(max_pps=500)
        after_seq = self.last_seq()
        child = self.lab.spawn("client1", "python3", f"{TOOLS}/flood.py", "udp", f"{self.vip}:80", "--rate", 5000, "--seconds", 60)
        self.assertEqual(child.stdout.readline(), "ready\n")
        eventually(lambda: not self.lab.routes(self.vip), "no mux gets packets of the VIP")
        away = time.time()
        child.send_signal(signal.SIGTERM)
        began = json.loads(child.communicate(timeout=30)[0])["began"]
        cause = self.wait_event("vip-blackholed", self.vip, after_seq)["cause"]
        self.assertEqual(self.lab.routes(other), self.lab.all_muxes())
        self.lab.wait_announced(self.vip)
        back = time.time()
        self.wait_event("vip-restored", self.vip, after_seq)
        print(f"\n  flooded VIP: withdrawn after {away - began:.1f} s, back {back - away:.1f} s later; {cause}", end="")
        self.assertLess(away - began, 10)  # 3.3 s, of which 3 are patience with bursts
        self.assert_answers(self.lab.http(self.vip, 60), VMS, 60)
