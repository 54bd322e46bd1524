"""VIPs without BGP: muxes answer ARP and ND. mux1 and mux2 own their uplinks, and server1 shares its own."""

import json
import pathlib
import re
import signal
import unittest

from classes import long_tier
from harness import Labs, document, endpoint, eventually

VIPS = [f"10.0.0.{n}" for n in range(240, 246)] + [f"2001:db8:f::{n}" for n in range(240, 246)]
PAIR = VIPS[0], VIPS[-1]
MUXES = {"mux1", "mux2", "server1"}


def vip_document(vip, **more):
    return {**document(vip, endpoint(["vm1-1"], family=6 if ":" in vip else 4)), **more}


class SegmentCase(unittest.TestCase):
    lab = None  # the first test brings it up

    @classmethod
    def bring_up(cls):
        cls.lab = Labs.make("q", managers=1, muxes=2, hosts=1, vms=1, servers=1).up()
        for mux in MUXES:
            path = pathlib.Path(cls.lab.directory, mux, "mux.json")
            config = json.loads(path.read_text(encoding="utf-8"))
            path.write_text(json.dumps({name: config[name] for name in config if name not in ("bgp", "routes")}), encoding="utf-8")
            cls.lab.restart(mux)
        cls.macs = {cls.lab.mac(mux): mux for mux in MUXES}
        cls.lab.apply_settings(vips={"announce": "segment"})
        for vip in VIPS:
            cls.lab.apply(vip_document(vip))

    def setUp(self):
        if self.lab is None:
            SegmentCase.bring_up()
        self.addCleanup(self.lab.reap)
        eventually(lambda: self.assertEqual(self.findings(), []) is None, "all is well")
        eventually(lambda: self.assertEqual(sorted(vip for vip, _ in self.held()), sorted(VIPS)) is None, "each VIP has one holder")
        self.assert_served(*VIPS)
        self.wait_router_follows(MUXES)

    def findings(self):
        return [(found["what"], found["object"], found["text"]) for found in self.lab.ask("status", check=False)["findings"]]

    def wait_finding(self, what, words):
        eventually(lambda: [found for found in self.findings() if found[0] == what and words in " ".join(found)], f"{what}: {words}")

    def held(self):
        return sorted((vip, mux["name"]) for mux in self.lab.ask("mux", "list") for vip in mux.get("segment", {}).get("held", []))

    def cached(self):
        """The mux to which the router sends each VIP's packets."""
        entries = json.loads(self.lab.exec("router1", "ip", "-j", "neigh").stdout)
        return {entry["dst"]: self.macs.get(entry.get("lladdr")) for entry in entries if entry["dst"] in VIPS}

    def wait_router_follows(self, muxes):
        """Nobody sends to the VIPs meanwhile, so only announcements can move the router's entries."""
        eventually(lambda: self.assertEqual(set(self.cached().values()), muxes) is None, "the router has followed")

    def fetch(self, *vips, client="client1", seconds=20):
        urls = [f"http://[{vip}]/" if ":" in vip else f"http://{vip}/" for vip in vips]
        return self.lab.exec(client, "curl", "-sSfg", "--fail-early", "-m", str(seconds), *urls, check=False)

    def assert_served(self, *vips, **more):
        done = self.fetch(*vips, **more)
        self.assertEqual(done.returncode, 0, done.stderr)

    def ping_during(self, mux, action):
        """Pings a VIP of the mux until the others have taken over. Returns the number of lost pings, and the longest pause in ms."""
        vip = eventually(lambda: [vip for vip, holder in self.cached().items() if holder == mux], f"{mux} holds a VIP")[0]
        ping = self.lab.spawn("client1", "ping", "-nD", "-i", "0.005", vip)
        text = ping.stdout.readline() + ping.stdout.readline()
        action()
        self.wait_router_follows(MUXES - {mux})
        self.assert_served(*VIPS)
        ping.send_signal(signal.SIGINT)
        replies = [(float(at), int(n)) for at, n in re.findall(r"\[([0-9.]+)\] \d+ bytes .* icmp_seq=(\d+)", text + ping.stdout.read())]
        numbers = {n for _, n in replies}
        return max(numbers) - len(numbers), round(1000 * max(b[0] - a[0] for a, b in zip(replies, replies[1:])))

    def apply(self, vip, **more):
        self.addCleanup(self.lab.anantactl, "vip", "delete", vip)
        return self.lab.apply(vip_document(vip, **more))


class SegmentTest(SegmentCase):
    def test_neighbors_reach_the_vips_and_commands_name_the_holder(self):
        self.assert_served(*VIPS, client="server1")
        for vip, client in zip(PAIR, ("198.51.100.7", "2001:db8:c::7")):
            eventually(lambda: self.lab.ask("vip", "show", vip)["status"]["held_by"] == [self.cached()[vip]], "`vip show` names the holder")
            eventually(lambda: f" {self.cached()[vip]} answers " in self.lab.anantactl("explain", client, vip).stdout, "so does `explain`")
        for mux in MUXES:
            self.assertIn("ff02::1:ff00:245", self.lab.exec(mux, "ip", "-6", "maddr").stdout)
            self.assertEqual(self.lab.counters("mux", mux)["announced_vips"], 0)
        self.lab.anantactl("doctor")

    def test_muxes_take_over_and_come_back_without_a_manager(self):
        eventually(lambda: (mux := self.lab.ask("mux", "show", "mux1"))["counters"]["saved_version"] == mux["version"], "mux1 has saved")
        self.lab.kill("mgr1")
        self.addCleanup(self.lab.start, "mgr1")
        self.lab.kill("mux1")
        self.wait_router_follows(MUXES - {"mux1"})
        self.assert_served(*VIPS)
        self.lab.start("mux1")
        self.wait_router_follows(MUXES)
        self.assert_served(*VIPS)

    def test_a_drained_mux_hands_its_vips_over_without_loss(self):
        self.addCleanup(self.lab.anantactl, "mux", "undrain", "server1")
        lost, _ = self.ping_during("server1", lambda: self.lab.anantactl("mux", "drain", "server1", "--wait"))
        self.assertEqual(lost, 0)

    def test_a_vip_that_nobody_announces_is_a_warning_and_a_failure(self):
        for vip, way, words in (("203.0.113.9", "segment", "subnet of any running mux"), ("10.0.0.250", "bgp", '"announce": "segment"'),
                                ("203.0.113.10", "bgp", "static routes")):
            plan = self.lab.anantactl("vip", "plan", "-f", "-", stdin=json.dumps(vip_document(vip, announce=way)), check=False)
            self.assertIn(words, plan.stdout)
            self.assertIn(words, self.apply(vip, announce=way).stderr)
            self.wait_finding("vip-unannounced", words)
        self.lab.exec("router1", "ip", "route", "add", "203.0.113.10", "via", "10.0.0.31")
        self.assert_served("203.0.113.10")
        self.assertEqual({found[1] for found in self.findings() if found[0] == "vip-unannounced"}, {"vip 203.0.113.9", "vip 10.0.0.250"})

    def test_a_black_hole_also_stops_neighbors_that_know_the_mac(self):
        for vip in PAIR:
            self.addCleanup(self.lab.anantactl, "vip", "restore", vip)
            self.lab.anantactl("vip", "blackhole", vip, "--wait")
            self.assertEqual(self.lab.ask("vip", "show", vip)["status"]["held_by"], [])
            self.assertNotEqual(self.fetch(vip, seconds=0.3).returncode, 0)
        eventually(lambda: sum(self.lab.counters("mux", mux)["drop_access_denied"] for mux in MUXES) >= 2, "the muxes drop its packets")


@long_tier
class SegmentFaultsTest(SegmentCase):
    def test_an_address_in_use_is_claimed_only_when_it_is_given_up(self):
        taken = {"10.0.0.251": ["10.0.0.251/32"], "2001:db8:f::251": ["2001:db8:f::251/128", "nodad", "preferred_lft", "0"]}
        for vip, words in taken.items():
            self.lab.exec("mgr1", "ip", "address", "add", *words, "dev", "eth0")
            self.apply(vip)
            self.wait_finding("vip-conflict", f"mux server1 vip {vip}: the machine at {self.lab.mac('mgr1')} had")
            self.assertEqual(self.lab.ask("vip", "show", vip)["status"]["held_by"], [])
            self.lab.exec("mgr1", "ip", "address", "delete", words[0], "dev", "eth0")
        eventually(lambda: not self.findings(), "the conflicts end")
        self.assert_served(*taken)

    def test_an_owner_that_misses_the_first_probes_gets_its_neighbors_back(self):
        owner = self.lab.mac("mgr1")
        for vip, words in {"10.0.0.253": ["10.0.0.253/32"], "2001:db8:f::253": ["2001:db8:f::253/128", "nodad", "preferred_lft", "0"]}.items():
            self.apply(vip)
            self.assert_served(vip)
            self.lab.exec("mgr1", "ip", "address", "add", *words, "dev", "eth0")
            self.wait_finding("vip-conflict", f"vip {vip}: the machine at {owner} had")
            eventually(lambda: owner in self.lab.exec("router1", "ip", "neigh", "show", vip).stdout, "the router has the owner's MAC address")
            self.lab.exec("mgr1", "ip", "address", "delete", words[0], "dev", "eth0")
            eventually(lambda: not self.findings(), "the conflict ends")
            self.assert_served(vip)

    def test_a_vip_without_a_healthy_dip_is_withdrawn_if_it_asks_for_that(self):
        vip = "10.0.0.252"
        self.apply(vip, when_all_down="withdraw")
        self.assert_served(vip)
        failing = {**endpoint(["vm1-1"]), "probe": {"type": "tcp", "port": 9, "interval_ms": 100}}
        self.lab.apply(vip_document(vip, when_all_down="withdraw", endpoints=[failing]))
        eventually(lambda: vip not in dict(self.held()), "no mux holds it")

    def test_the_setting_moves_existing_vips(self):
        self.addCleanup(self.lab.apply_settings, vips={"announce": "segment"})
        for command in (("settings", "reset"), ("settings", "apply", "-f", "-"), ("apply", "-f", "-")):
            done = self.lab.anantactl(*command, stdin='{"vips": {"announce": "bgp"}}', check=False)
            self.assertIn("VIPs would stop answering", done.stderr)
            self.assertEqual(done.returncode, 1)
        self.lab.anantactl("settings", "apply", "-f", "-", stdin="{}")
        self.assertEqual(self.lab.ask("settings", "show")["vips"], {"announce": "segment"})
        self.lab.anantactl("settings", "set", "vips.announce=bgp", "--wait")
        self.assertEqual(self.held(), [])
        self.wait_finding("vip-unannounced", VIPS[0])

    def test_a_mux_that_dies_hangs_or_stops_hands_over(self):
        self.lab.configure("mux2", watchdog_ms=0)
        eventually(lambda: not self.findings(), "mux2 is back")
        self.wait_router_follows(MUXES)
        for name in "KILL", "STOP", "TERM":
            lost, pause_ms = self.ping_during("mux2", lambda: self.lab.kill("mux2", name))
            print(f"SIG{name}: {lost} pings lost, longest pause {pause_ms} ms")
            self.assertTrue(name != "TERM" or lost == 0, lost)
            if name == "STOP":
                self.lab.kill("mux2", "CONT")
            else:
                self.lab.start("mux2")
            self.wait_router_follows(MUXES)

    def test_the_firewall_of_a_shared_machine_does_not_part_the_muxes(self):
        self.addCleanup(self.lab.exec, "server1", "nft", "delete table inet deny")
        chains = "".join(f"chain {hook} {{ type filter hook {hook} priority 0; meta l4proto udp drop; }}\n" for hook in ("input", "output"))
        self.lab.exec("server1", "nft", "-f", "-", stdin=f"table inet deny {{\n{chains}}}\n")
        self.lab.restart("server1")
        eventually(lambda: self.lab.counters("mux", "server1").get("segment_peers") == 4, "it finds both muxes in both families")

    def test_muxes_that_the_switch_parts_all_serve_and_status_says_so(self):
        self.addCleanup(self.lab.exec, "fabric", "nft", "delete table bridge part")
        self.lab.exec("fabric", "nft", "-f", "-", stdin="table bridge part {\nchain c { type filter hook forward priority 0; udp dport 7405 drop; }\n}\n")
        self.wait_finding("segment-parted", "mux mux1")
        self.assertEqual(len(self.held()), len(VIPS) * len(MUXES))
        self.assert_served(*VIPS)

    def test_a_mux_with_two_workers_holds_vips_and_answers_for_them(self):
        self.lab.configure("mux1", workers=2, uplink={"interface": "eth0", "driver": "af_packet"})
        eventually(lambda: self.lab.counters("mux", "mux1").get("segment_peers") == 4, "it finds both muxes in both families")
        for mux in MUXES - {"mux1"}:
            self.addCleanup(self.lab.anantactl, "mux", "undrain", mux)
            self.lab.anantactl("mux", "drain", mux, "--wait")
        self.wait_router_follows({"mux1"})
        self.lab.exec("router1", "ip", "neigh", "flush", "all")
        self.assert_served(*VIPS)
        for vip in VIPS:
            self.assert_answers_unicast(vip)

    def test_a_shared_mux_that_cannot_receive_loses_its_vips(self):
        self.addCleanup(self.lab.exec, "fabric", "nft", "delete table bridge deaf")
        self.lab.exec("fabric", "nft", "-f", "-", stdin="table bridge deaf {\nchain c { type filter hook forward priority 0; oifname server1 drop; }\n}\n")
        self.wait_router_follows(MUXES - {"server1"})
        self.assert_served(*VIPS)

    def test_a_pool_chooses_the_muxes_that_hold_its_vips(self):
        self.addCleanup(self.lab.anantactl, "pool", "delete", "lan")
        self.lab.anantactl("pool", "create", "lan", *VIPS, "--announce", "segment", "--muxes", "server1")
        self.wait_router_follows({"server1"})
        self.assert_served(*VIPS)
        preference = [{"by": "segment", "muxes": ["mux1"]}, {"by": "segment", "muxes": ["mux2"], "weight": 1}]
        self.lab.anantactl("pool", "set", "lan", "--announce", json.dumps(preference))
        self.wait_router_follows({"mux2"})
        self.addCleanup(self.lab.anantactl, "mux", "undrain", "mux2")
        self.lab.anantactl("mux", "drain", "mux2", "--wait")
        self.wait_router_follows({"mux1"})
        self.assert_served(*VIPS)

    def test_a_unicast_solicitation_is_answered(self):
        self.assert_answers_unicast(VIPS[-1])

    def assert_answers_unicast(self, vip):
        entry, = json.loads(self.lab.exec("router1", "ip", "-j", "neigh", "show", vip).stdout)
        self.lab.exec("router1", "ip", "neigh", "change", vip, "dev", entry["dev"], "lladdr", entry["lladdr"], "nud", "probe")
        eventually(lambda: "REACHABLE" in self.lab.exec("router1", "ip", "neigh", "show", vip).stdout, "the holder answers")
