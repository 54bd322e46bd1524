"""`status` reports VIPs that the routers refuse, withdrawals that a prefix hides, and the routers' notifications."""

import json
import unittest

from classes import lengthy
from fabric_faults import all_faults
from harness import Labs, dip, dip6, document, endpoint, eventually, lifecycle

VIP, VIP6, FLOATING = "203.0.113.10", "2001:db8:5::10", "203.0.113.11"
REFUSED, REFUSED6 = "192.0.2.9", "2001:db8:bad::9"  # outside the routers' prefix lists


class RouterFaults(unittest.TestCase):
    def up(self, *options, **sizes):
        self.lab = Labs.make("r", **{"managers": 1, "muxes": 1, "hosts": 1, "vms": 1, **sizes})
        self.addCleanup(self.lab.down)
        self.lab.up("--driver", "auto", *options)

    def status(self):
        return json.loads(self.lab.anantactl("-o", "json", "status", check=False).stdout)

    def findings(self, what):
        return [finding for finding in self.status()["findings"] if finding["what"] == what]

    def wait_undelivered(self, *vips):
        eventually(lambda: {finding["vip"] for finding in self.findings("vip-undelivered")} == set(vips), f"the undelivered VIPs are {vips}")

    def wait_counted(self, counter, n, mux="mux1"):
        before = self.lab.counters("mux", mux)[counter]
        eventually(lambda: self.lab.counters("mux", mux)[counter] >= before + n, f"{counter} has risen by {n}")

    def serve(self, *vips):
        for vip in vips:
            self.lab.apply(document(vip, endpoint(["vm1-1"], family=6 if ":" in vip else 4)))

    def type_at_leaf(self, number, *lines):
        self.lab.vtysh(f"leaf{number}", "configure", *lines)

    @lengthy
    def test_refused_vips_of_all_kinds_are_named_and_the_tenant_sees_no_ping(self):
        self.up(muxes=2, vms=2)
        at_vm = self.lab.watch("vm1-2", "icmp type echo-request")
        self.serve(REFUSED6)
        self.wait_undelivered(REFUSED6)  # without any VIP that works
        self.serve(VIP, VIP6)
        self.lab.apply({"vip": FLOATING, "tenant": "test", "vm": {"dip": dip("vm1-2")}})
        self.lab.apply({"vip": REFUSED, "tenant": "test", "snat": {"dips": [dip("vm1-1")]}})
        self.lab.apply({"vip": "2001:db8:bad::a", "tenant": "test", "vm": {"dip": dip6("vm1-2")}})
        self.wait_undelivered(REFUSED, REFUSED6, "2001:db8:bad::a")
        self.assertEqual(self.lab.ask("vip", "show", REFUSED, "--verbose")["status"]["route"]["what"], "undelivered")
        self.assertIn("do not deliver", self.lab.anantactl("vip", "show", REFUSED).stdout)
        self.assertIn(REFUSED, self.lab.anantactl("doctor", check=False).stdout)
        self.assertEqual(at_vm.packets(), 0)
        for mux in self.lab.all_muxes():
            counters = self.lab.counters("mux", mux)
            self.assertEqual([counters[name] for name in ("forwarded_packets", "icmp_echo_replies", "drop_not_a_vip")], [0, 0, 0])
        self.lab.anantactl("vip", "blackhole", REFUSED)
        self.lab.exec("router1", "ip", "route", "add", "2001:db8:bad::/64", "via", "2001:db8:f::32")
        self.wait_undelivered()

    @lengthy
    def test_shared_uplinks_tell_refused_vips_from_the_others(self):
        self.up(muxes=0, servers=2)
        self.serve(REFUSED, REFUSED6)
        self.wait_undelivered(REFUSED, REFUSED6)
        self.serve(VIP, VIP6, "192.0.2.10")
        self.wait_undelivered(REFUSED, REFUSED6, "192.0.2.10")

    @lengthy
    def test_a_router_that_drops_only_pings_raises_no_alarm(self):
        """Over IPv4 a client shows that the route works. Over IPv6 nothing shows that pings could pass."""
        self.up()
        self.lab.exec("router1", "nft", "table inet pings { chain c { type filter hook forward priority 0; "
                      "ip daddr 203.0.113.10 ip protocol icmp drop; icmpv6 type echo-request drop; }; }")
        self.serve(VIP, VIP6, "203.0.113.12")
        self.lab.wait_announced(VIP)
        self.assertEqual(self.lab.http(VIP)["errors"], [])
        self.wait_counted("route_probes_lost", 2 * 10)
        self.assertEqual(self.status()["findings"], [])

    @lengthy
    def test_a_prefix_that_hides_a_withdrawal_is_named(self):
        prefix = "203.0.113.0/24"
        self.up()
        self.lab.configure("mux1", routes={"interface": "vip0", "table": 100, "prefixes": [prefix]})
        self.serve(VIP, "203.0.113.12")
        eventually(lambda: self.lab.ask("mux", "show", "mux1")["state"] == "announcing", "mux1 is back")
        self.assertIn(prefix, self.lab.apply({**document("203.0.113.77", endpoint([])), "when_all_down": "withdraw"}).stderr)
        eventually(lambda: any(prefix in finding["text"] for finding in self.findings("vip-withdrawn")), "status names the prefix")
        self.assertIn(prefix, self.lab.anantactl("vip", "show", "203.0.113.77").stdout)
        self.lab.anantactl("vip", "blackhole", VIP)
        self.assertIn("withdrawal-covered", [note["what"] for note in self.status()["notes"]])
        self.lab.anantactl("vip", "delete", "203.0.113.12")
        eventually(lambda: prefix not in json.dumps(self.status()), "the prefix has gone with its last VIP")

    def wait_said(self, kind, node, words):
        def is_quoted():
            return any(finding["object"] == f"{kind} {node}" and words in finding["text"] for finding in self.findings("bgp-down"))

        eventually(is_quoted, f"status quotes {words} for {node}")
        eventually(lambda: any(words in session.get("notification", "") for session in self.lab.ask(kind, "show", node)["bgp"]), "so does the session")
        eventually(lambda: any(event["object"] == node and words in event["cause"] for event in self.lab.ask("events")), "so does an event")

    @lengthy
    def test_the_later_filters_and_the_notifications_of_frr_are_reported(self):
        self.up("--leaf-spine", "segment")
        self.serve(VIP, "203.0.113.12")
        eventually(lambda: self.lab.http(VIP, timeout=2)["errors"] == [], "the VIP answers")
        self.wait_counted("route_probes_sent", 4)
        for leaf in 1, 2:
            self.type_at_leaf(leaf, f"ip prefix-list late permit {VIP}/32", "route-map from_nodes4 deny 1", "match ip address prefix-list late")
        self.wait_undelivered(VIP)
        self.type_at_leaf(1, "no route-map from_nodes4 deny 1")
        self.wait_undelivered()

        self.type_at_leaf(2, "router bgp", "neighbor nodes shutdown message back at 5")
        for kind, node in ("mux", "mux1"), ("host", "host1"):
            self.wait_said(kind, node, "Administrative shutdown: 'back at 5'")
        self.type_at_leaf(2, "router bgp", "no neighbor nodes shutdown")
        eventually(lambda: not self.findings("bgp-down"), "the sessions are back")

    def causes(self):
        return [(finding["what"], finding["object"]) for finding in self.status()["findings"] if "caused_by" not in finding]

    @lengthy
    def test_a_small_mtu_on_one_of_two_ways_and_a_dead_leaf_are_one_finding_each(self):
        self.up("--leaf-spine", "segment", hosts=2)
        for spine in "spine1", "spine2":
            self.lab.exec("leaf1", "ip", "link", "set", spine, "mtu", "1500")
        eventually(lambda: {what for what, _ in self.causes()} == {"packets-too-big"}, "status quotes the leaf")
        quoted = {finding["object"]: finding["text"] for finding in self.findings("packets-too-big")}
        self.assertLessEqual(quoted.keys(), {"router 10.0.1.1", "router 2001:db8:f:1::1"})
        self.assertTrue(all("MTU 1500" in text for text in quoted.values()), quoted)
        for spine in "spine1", "spine2":
            self.lab.exec("leaf1", "ip", "link", "set", spine, "mtu", "1600")
        eventually(lambda: self.causes() == [], "the repair works")
        site = lifecycle.Lab(self.lab.prefix)
        next(fault for fault in all_faults(site.topo) if fault.name == "leaf1 loses power").begin(site)
        eventually(lambda: len(self.findings("bfd-down")) == 2 and self.causes() == [("router-down", "router 10.0.1.1")], "the leaf is the only cause")

    @lengthy
    def test_a_shared_uplink_passes_on_the_report_of_big_packets(self):
        self.up(muxes=0, servers=1)
        self.lab.exec("router1", "ip", "route", "replace", "10.1.1.0/24", "via", "10.0.0.101", "mtu", "lock", "1400")
        eventually(lambda: any("MTU 1400" in finding["text"] for finding in self.findings("packets-too-big")), "status quotes the router")

    @lengthy
    def test_status_counts_the_vms_away_from_home(self):
        self.up("--leaf-spine", "segment", hosts=2)
        for host, n in ("host2", 1), ("host1", 0):
            self.lab.lab("migrate", "vm1-1", host)
            eventually(lambda n=n: self.status()["hosts"]["vms_displaced"] == n, f"{n} VMs are displaced")
