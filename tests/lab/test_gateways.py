"""Nodes choose between two leaves on one segment, beside a login NIC that has the default routes and leads nowhere."""

import json
import pathlib
import unittest

from classes import long_tier
from harness import Labs, dip, document, endpoint, eventually

NODES = {"mux1": ("10.0.1.31", "2001:db8:f:1::31"), "host1": ("10.0.1.101", "2001:db8:f:1::101")}
CLIENT = "198.51.100.11"
VIPS = {4: "203.0.113.10", 6: "2001:db8:5::10"}


@long_tier
class Gateways(unittest.TestCase):
    def setUp(self) -> None:
        self.lab = Labs.make("g", managers=1, muxes=1, hosts=2, vms=1).up("--driver", "auto", "--leaf-spine", "segment")
        self.addCleanup(self.lab.down)

    def ip(self, node: str, command: str) -> str:
        return str(self.lab.exec(node, "ip", *command.split()).stdout)

    def wait_for_first_leaf(self, state: str, troubles: int) -> None:
        def is_shown(node: str) -> bool:
            shown = self.lab.ask(node[:-1], "show", node)
            for family in "ipv4", "ipv6":
                self.assertEqual([(g["state"], g["used"]) for g in shown["gateways"] if g["family"] == family], [(state, state == "good"), ("good", True)])
            self.assertEqual(sum("gateway" in trouble["what"] for trouble in shown["troubles"]), troubles)
            return True

        for node in NODES:
            eventually(lambda node=node: is_shown(node), f"{node} shows leaf1 as {state}")

    def assert_nodes_answer(self) -> None:
        for addresses in NODES.values():
            for address in addresses:
                self.lab.exec("mgr1", "ping", "-c", 1, "-w", 20, address)

    def assert_served(self) -> None:
        self.assert_nodes_answer()
        for vip in VIPS.values():
            eventually(lambda vip=vip: "leaf2" in self.lab.next_hops("spine1", vip), f"{vip} is announced")
            eventually(lambda vip=vip: not self.lab.http(vip, timeout=2)["errors"], f"{vip} answers")
            self.assertEqual(self.lab.http(vip, connections=32)["errors"], [])

    def test_a_leaf_without_spines_is_avoided_also_after_a_restart_and_so_is_a_dead_one(self) -> None:
        for family, vip in VIPS.items():
            self.lab.apply(document(vip, endpoint(["vm1-1", "vm2-1"], family=family)))
        including = pathlib.Path(self.lab.directory, "mux1", "including.conf")
        including.write_text('include "bird.conf";\nprotocol kernel { scan time 5; ipv4 { export all; }; }\n', encoding="utf-8")
        self.assertIn("Reconfigur", self.lab.birdc("mux1", "configure", f'"{including}"'))
        eventually(lambda: VIPS[4] in self.ip("mux1", "route show proto bird"), "the operator's file exports BIRD's master table")
        eventually(lambda: all(self.ip(node, "route show table 1010001") for node in NODES), "the nodes learn the default route")
        self.wait_for_first_leaf("good", 0)
        for node in NODES:
            self.assertNotIn("default", self.ip(node, "route show proto bird"))
            self.assertNotIn("/0 ", self.lab.birdc(node, "show", "route", "export", "peer_leaf2"))
        self.lab.birdc("mux1", "configure")
        for spine in "spine1", "spine2":
            self.lab.cut("leaf1", spine)
        self.wait_for_first_leaf("no-route", 2)
        self.assert_served()
        self.assertRegex(self.lab.anantactl("host", "show", "host1").stdout, r"10\.0\.1\.1 +ipv4 .*no +no-route +its default route is gone")
        self.lab.restart("mux1")
        self.lab.configure("host1", "agent", workers=2)
        self.wait_for_first_leaf("no-route", 2)
        self.assert_served()
        for spine in "spine1", "spine2":
            self.lab.mend("leaf1", spine)
        self.wait_for_first_leaf("good", 0)
        self.lab.partition("leaf1")
        self.wait_for_first_leaf("silent", 2)
        self.assert_served()

    def test_vms_pass_their_probes_whenever_hardened_sysctls_are_applied(self) -> None:
        def wait_health(health: str) -> None:
            eventually(lambda: self.assertEqual({row["health"] for row in self.lab.ask("dip", "list") if row["vm"] == "vm1-1"}, {health}) is None, health)

        for family, vip in VIPS.items():
            self.lab.apply(document(vip, endpoint(["vm1-1"], family=family) | {"probe": {"type": "tcp"}}))
        for settings in "", "rp_filter=1 arp_announce=2 arp_filter=1 arp_ignore=2":
            self.lab.kill("vm1-1", "TERM")
            wait_health("unhealthy")
            for setting in settings.split():
                self.lab.exec("host1", "sysctl", "-qw", f"net.ipv4.conf.all.{setting}", f"net.ipv4.conf.host0.{setting}")
            self.ip("host1", "neigh flush all")
            self.lab.start("vm1-1")
            wait_health("healthy")

    def test_the_login_nic_gets_only_the_machines_own_traffic_and_no_rule_stays_behind(self) -> None:
        def rules() -> list[str]:
            return [rule["table"] for family in "46" for rule in json.loads(self.ip("host1", f"-j -{family} rule")) if rule["src"] != "all"]

        self.assertIn("dev login", self.ip("host1", f"route get {CLIENT}"))
        self.lab.restart("host1")
        self.wait_for_first_leaf("good", 0)
        for damage in "rule del from 10.0.1.101 table main", "-6 rule del table 999206", "route flush table 999206":
            self.ip("host1", damage)
            eventually(lambda: rules() == ["main", "999206"] * 2 and self.ip("host1", "route show table 999206"), f"the agent undoes `ip {damage}`")
        self.assert_nodes_answer()
        self.ip("host2", "tuntap add dev vnet0 mode tap")
        self.ip("host2", "link set vnet0 up")
        self.lab.anantactl("host", "attach", "host2", "--name", "vm1-1", "--dip", dip("vm1-1"), "--interface", "vnet0",
                           "--mac", self.lab.mac("vm1-1"), "--incoming", "--wait")
        self.lab.kill("host1", "TERM")
        eventually(lambda: rules() == [], "the agent removes its rules")
        self.lab.kill("mux1")
        eventually(lambda: self.lab.exec("mux1", "ananta-mux", "--config", f"{self.lab.directory}/mux1/mux.json", "--clean-up"), "the mux is cleaned up")
        self.assertNotIn("10.0.1.31", self.ip("mux1", "rule"))
