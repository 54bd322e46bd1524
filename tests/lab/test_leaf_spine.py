"""Each router, link and routing daemon of a leaf-spine fails and returns, under traffic and with the timers of production.

PAUSES=FILE appends the outage of each case to a file. ANANTA_FAULTS=REGEX replaces a test's cases by those whose names match.
"""

import os
import pathlib
import re
import unittest
from collections.abc import Callable, Collection

import fabric_traffic
from classes import long_tier, sharp
from fabric_faults import Fault, all_faults
from harness import Lab, Labs, eventually, frr, lifecycle
from link_faults import report

import timers

# BGP's hold timer cannot expire sooner, so a shorter outage proves that BFD, the carrier or a withdrawal has ended it.
HOLD_TIMER_S = timers.PRODUCTION.hold_s - timers.PRODUCTION.keepalive_s


def paths_of(lab: Lab, router, vip: str) -> object:
    """They tell whether a wrong route is the fault of a mux or of the router."""
    if router.software != "frr":
        return lab.birdc(router.name, "show", "route", "for", vip, check=False)
    shown = frr.show(lifecycle.Lab(lab.prefix).node_directory(router), "bgpd", f"bgp ipv{6 if ':' in vip else 4} unicast {vip}")
    return [(path["aspath"]["string"], path.get("valid"), path["nexthops"]) for path in shown.get("paths", [])]


def assert_redundant(test: unittest.TestCase, lab: Lab, vips: Collection[str]) -> bool:
    """All sessions are up and watched by BFD, and all routers and nodes use all their paths."""
    site = lifecycle.Lab(lab.prefix)
    test.assertEqual(site.missing_sessions(), "")
    for router in site.topo.routers:
        if router.software == "frr":
            directory = site.node_directory(router)
            states = [peer["status"] for peer in frr.show(directory, "bfdd", "bfd peers")]
            test.assertGreaterEqual(states.count("up"), len(frr.bgp_states(directory)), f"BFD of {router.name}")
        else:
            test.assertNotRegex(lab.birdc(router.name, "show", "bfd", "sessions"), " (Down|Init) ")
        n_muxes = sum(peer.name == router.name for mux in site.topo.of_kind("mux") for peer in mux.peers)
        wanted = {"router": 2, "spine": 4, "leaf": n_muxes}[router.kind]
        for vip in vips:
            hops = lab.next_hops(router.name, vip)
            if len(hops) != wanted:
                routes = lab.exec(router.name, "ip", "-6" if ":" in vip else "-4", "-d", "route", "show", vip).stdout
                test.fail(f"{router.name} sends {vip} to {hops}, and should have {wanted} next hops. BGP has {paths_of(lab, router, vip)}, "
                          f"and the kernel {routes}")
        for default in "0.0.0.0/0", "::/0":
            test.assertEqual(lab.next_hops(router.name, default), [peer.name for peer in router.peers], f"{default} of {router.name}")
    test.assertEqual(lab.ask("status", check=False)["findings"], [])
    return True


class FabricTest(unittest.TestCase):
    options: tuple[str, ...] = ("routed",)

    def setUp(self) -> None:
        self.lab = Labs.make("f", managers=1, muxes=2, hosts=2, vms=1).up("--driver", "auto", "--leaf-spine", *self.options)
        self.addCleanup(self.lab.down)
        self.site = lifecycle.Lab(self.lab.prefix)

    def assert_redundant(self) -> bool:
        return assert_redundant(self, self.lab, fabric_traffic.SERVED)

    def drain(self, leaf: str, is_drained: bool) -> None:
        router = self.site.topo.nodes[leaf]
        lines = "configure", f"router bgp {router.own_as}", "bgp graceful-shutdown" if is_drained else "no bgp graceful-shutdown"
        frr.vtysh(self.site.node_directory(router), *(f"--command={line}" for line in lines))

    def check_faults(self, is_chosen: Callable[[Fault], object]) -> None:
        pattern = os.environ.get("ANANTA_FAULTS")
        faults = [fault for fault in all_faults(self.site.topo) if (re.search(pattern, fault.name) if pattern else is_chosen(fault))]
        self.assertTrue(faults)
        fabric_traffic.publish(self.lab)
        lasting = fabric_traffic.OpenConnections(self.lab)
        new = fabric_traffic.NewConnections(self.lab)
        eventually(self.assert_redundant, "the new fabric is redundant")
        outages = {"the start": new.outages()}
        for fault in faults:
            fault.begin(self.site)
            failure = outages[fault.name] = new.outages()
            fault.end(self.site)
            eventually(self.assert_redundant, f"the fabric is redundant again after {fault.name}")
            repair = outages[f"the repair after {fault.name}"] = new.outages()
            report(f"{type(self).__name__}: {fault.name}, and is repaired", [round(1000 * max(paths.values(), default=0), 0) for paths in (failure, repair)])
        slow = {case: paths for case, paths in outages.items() if max(paths.values(), default=0) >= HOLD_TIMER_S}
        broken = lasting.finish()
        self.assertFalse(slow or broken, f"outages in seconds: {slow}; broken connections: {broken}")


class Sample(FabricTest):
    @sharp
    def test_traffic_outlasts_a_dead_leaf_a_leaf_without_spines_and_a_hosts_dead_bird(self) -> None:
        self.check_faults(lambda fault: fault.name in ("leaf1 falls silent", "leaf4-spines loses the carrier", "bird of host1 dies"))


@long_tier
class Routed(FabricTest):
    def check_kind(self, kind: str) -> None:
        self.check_faults(lambda fault: fault.kind == kind)

    def test_traffic_outlasts_each_router(self) -> None:
        self.check_kind("router")

    def test_traffic_outlasts_each_link_between_routers(self) -> None:
        self.check_kind("fabric link")

    def test_traffic_outlasts_each_link_into_a_rack(self) -> None:
        self.check_kind("rack link")

    def test_traffic_outlasts_each_leaf_that_loses_its_spines(self) -> None:
        self.check_kind("way to the spines")

    def test_traffic_outlasts_each_routing_daemon(self) -> None:
        self.check_kind("daemon")

    def wait_for_gateways(self, *wanted: tuple[str, bool]) -> None:
        def are_shown(node: str) -> bool:
            gateways = self.lab.ask(node[:-1], "show", node)["gateways"]
            for family in "ipv4", "ipv6":
                self.assertEqual(tuple((g["state"], g["used"]) for g in gateways if g["family"] == family), wanted, f"{node}, {family}")
            return True

        eventually(lambda: are_shown("mux1") and are_shown("host1"), "the nodes of the first rack follow their leaves")

    def test_nodes_leave_a_drained_leaf_unless_the_other_is_cut_off(self) -> None:
        eventually(lambda: assert_redundant(self, self.lab, ()), "the new fabric is redundant")
        self.drain("leaf1", True)
        self.wait_for_gateways(("drained", False), ("good", True))
        eventually(lambda: "leaf-drained" in str(self.lab.ask("status")["notes"]), "status shows the drain")
        for spine in "spine1", "spine2":
            self.lab.cut("leaf2", spine)
        self.wait_for_gateways(("drained", True), ("no-route", False))
        for spine in "spine1", "spine2":
            self.lab.mend("leaf2", spine)
        self.drain("leaf1", False)
        self.wait_for_gateways(("good", True), ("good", True))


@long_tier
class Drain(FabricTest):
    def test_a_drained_leaf_keeps_its_mux_while_the_spines_are_slow(self) -> None:
        """A leaf that preferred a spine's route would send the packets of that spine back to it."""
        fabric_traffic.publish(self.lab)
        eventually(self.assert_redundant, "the new fabric is redundant")
        vip = next(vip for vip in fabric_traffic.SERVED if ":" not in vip)
        leaves = self.site.topo.of_kind("leaf")
        for spine in "spine1", "spine2":
            self.lab.kill(spine, "STOP", "bgpd")
            self.addCleanup(self.lab.kill, spine, "CONT", "bgpd")
        for leaf in leaves:
            self.drain(leaf.name, True)

        def preferences(leaf) -> set[int]:
            paths = frr.show(self.site.node_directory(leaf), "bgpd", f"bgp ipv4 unicast {vip}")["paths"]
            return {path.get("locPrf", 100) for path in paths}

        for leaf in leaves:
            eventually(lambda: 0 in preferences(leaf), f"{leaf.name} is drained")
            self.assertEqual(preferences(leaf), {0}, leaf.name)


class Segment(Routed):
    options = ("segment",)


class Unnumbered(Routed):
    options = ("unnumbered",)


class Bird(Routed):
    options = ("routed", "--router-software", "bird")

    def drain(self, leaf: str, is_drained: bool) -> None:
        """BIRD has no command for it, so the filter marks the routes from the spines."""
        plain = pathlib.Path(self.site.node_directory(self.site.topo.nodes[leaf]), "bird.conf")
        marking = plain.with_name("drained.conf")
        text = plain.read_text(encoding="utf-8")
        marking.write_text(text.replace("filter from_upstream {", "filter from_upstream { bgp_community.add((65535, 0));"), encoding="utf-8")
        self.assertIn("Reconfigur", self.lab.birdc(leaf, "configure", f'"{marking if is_drained else plain}"'))

    def test_traffic_outlasts_each_routing_daemon(self) -> None:
        """Routers with BIRD before 2.14 do not keep the routes of a host whose BIRD has died."""
        version = re.findall(r"\d+", self.lab.birdc("leaf1", "show", "status"))[:2]
        keeps_routes = tuple(map(int, version)) >= (2, 14)
        self.check_faults(lambda fault: fault.kind == "daemon" and (keeps_routes or fault.node.kind != "host"))
