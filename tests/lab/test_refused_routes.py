"""Each router of a leaf-spine refuses each kind of route in turn, and `status` and `vip create` must agree with real clients.

mux1 and host1 are in the first rack, and host2 in the second. Each host has a plain VM and a member, so one DIP answers while the other's
route is refused. ANANTA_FAULTS=REGEX selects the cases by their names, such as "member at spine1+spine2".
"""

import dataclasses
import ipaddress
import json
import os
import re
import unittest
from collections.abc import Callable, Iterator

from classes import long_tier
from harness import Lab, Labs, eventually, lifecycle, topology

NETWORK = ("--network", "prod", "--tenant", "shop")
PRIVATE = "10.0.0.200"
DECISIVE_PINGS = 6  # of mux/core/routes/vip_probes.h


def dip_of(lab: Lab, vm: str) -> str:
    return next(row["dip"] for row in lab.ask("dip", "list", "--all") if row["vm"] == vm and ":" not in row["dip"])


def in_fabric(lab: Lab, private: str) -> str:
    """The address in networks.prefixes that stands for one of the network's /24."""
    return f"{dip_of(lab, 'vm1-2').rpartition('.')[0]}.{private.rpartition('.')[2]}"


@dataclasses.dataclass(frozen=True)
class Kind:
    """A kind of route, with a VIP whose clients depend on it."""
    name: str
    prefix: Callable[[Lab], str]  # that the routers refuse, with all longer ones
    cause: str  # of the verdict
    address: str  # that clients call
    options: tuple[str, ...]  # of `vip create`
    client: str = "client1"
    unseen_at: tuple[str, ...] = ()  # kinds of routers whose refusal no probe meets (docs/reference/routers.md)
    routing: str = "bgp"  # of the lab's private networks


KINDS = [
    Kind("public_vip", lambda _: "203.0.113.10/32", "vip-undelivered", "203.0.113.10", ("--to", "vm2-1:8080"), unseen_at=("spine", "router")),
    Kind("private_vip", lambda lab: f"{in_fabric(lab, PRIVATE)}/32", "vip-undelivered", PRIVATE, (*NETWORK, "--private", "--to", "vm1-2:8080"),
         client="vm2-2", unseen_at=("spine",)),
    Kind("host_prefix", lambda _: "10.1.2.0/24", "dips-unreached", "203.0.113.11", ("--to", "vm2-1:8080")),
    Kind("member", lambda lab: f"{dip_of(lab, 'vm2-2')}/32", "dips-unreached", "203.0.113.12", (*NETWORK, "--to", "vm2-2:8080")),
    Kind("network_prefix", lambda _: topology.NETWORK_PREFIX, "vip-undelivered", PRIVATE, (*NETWORK, "--private", "--to", "vm1-2:8080"),
         client="vm2-2", unseen_at=("spine",), routing="locators"),
]


def places(topo) -> Iterator[list]:
    """Each router alone, and then each pair that stands in for each other."""
    spines, leaves = topo.of_kind("spine"), topo.of_kind("leaf")
    yield from ([router] for router in topo.routers)
    yield from (spines, leaves[:2], leaves[2:])


@long_tier
class RefusedRoutes(unittest.TestCase):
    def up(self, kind: Kind) -> None:
        self.lab = Labs.make("e", managers=1, muxes=1, hosts=2, vms=2).up("--driver", "auto", "--leaf-spine", "segment", "--networks", kind.routing)
        self.addCleanup(self.lab.down)
        self.topo = lifecycle.Lab(self.lab.prefix).topo
        self.lab.configure("mux1", probe_vips=True)  # as `join` does
        self.lab.create_network("prod", "shop")
        for vm in "vm1-2", "vm2-2":
            self.lab.join(vm, "prod", "shop")
        self.lab.anantactl("vip", "create", "other", "--address", "203.0.113.99", "--port", "80", "--to", "vm1-1:8080")
        for router in self.topo.routers:
            group = "nodes" if router.kind == "leaf" else "downstream"
            self.configure([router], "ip prefix-list refuse seq 99 permit 0.0.0.0/0 ge 1", "router bgp", "address-family ipv4 unicast",
                           f"neighbor {group} prefix-list refuse in")

    def configure(self, routers: list, *lines: str) -> None:
        for router in routers:
            self.lab.vtysh(router.name, "configure", *lines)
            self.lab.vtysh(router.name, "clear bgp ipv4 unicast * soft in")

    def wait_accepted(self, routers: list, prefix: str, is_accepted: bool) -> None:
        def has_from_below(router) -> bool:
            above = {peer.name for peer in router.peers}
            return bool(set(self.lab.next_hops(router.name, prefix)) - above)

        eventually(lambda: any(map(has_from_below, routers)) == is_accepted, f"the routers' acceptance of {prefix} is {is_accepted}")

    def create(self, kind: Kind) -> dict:
        return self.lab.ask("vip", "create", "tested", "--port", "80", "--address", kind.address, *kind.options)

    def is_served(self, kind: Kind) -> bool:
        return self.lab.http(kind.address, connections=8, client=kind.client, timeout=2)["errors"] == []

    def verdict(self) -> dict:
        """The verdict of the list, once `status`, `vip show` and the metrics agree with it."""
        listed = next(vip for vip in self.lab.ask("vip", "list") if vip["name"] == "tested")["status"]["health"]["verdict"]
        causes = [listed["cause"]] if "cause" in listed else []
        status = json.loads(self.lab.anantactl("-o", "json", "status", check=False).stdout)
        self.assertEqual([finding["what"] for finding in status["findings"] if finding.get("name") == "tested"], causes)
        self.assertEqual((status["well"], status["vips"]["healthy"]), (not causes, 2 - len(causes)))
        self.assertEqual(self.lab.ask("vip", "show", self.vip, "--verbose")["status"]["verdict"], listed)
        self.assertEqual(re.findall(r'^ananta_vip_failing\{.*cause="(.*?)"', self.lab.anantactl("metrics").stdout, re.M), causes)
        return listed

    def wait_probed(self) -> None:
        """Waits for so many pings of both VIPs that a false alarm would have been raised."""
        def sent() -> int:
            return self.lab.counters("mux", "mux1")["route_probes_sent"]

        before = sent()
        eventually(lambda: sent() >= before + DECISIVE_PINGS + 2, "the mux has pinged its VIPs")

    def follow(self, verdict: dict, routers: list) -> None:
        """Lifts the refusal of the route that the repair names."""
        named = re.findall(r"accept a route for (\S+)", verdict["repair"])[0]
        self.assertIn(ipaddress.ip_interface(named).ip, ipaddress.ip_network(self.prefix))
        self.configure(routers, f"no ip prefix-list refuse seq 5 deny {self.prefix} le 32")

    def check_case(self, kind: Kind, routers: list) -> None:
        self.configure(routers, f"ip prefix-list refuse seq 5 deny {self.prefix} le 32")
        self.wait_accepted(routers, self.prefix, False)
        self.wait_probed()
        is_served = self.is_served(kind)
        is_seen = not is_served and routers[0].kind not in kind.unseen_at
        print(f"  served: {is_served}, seen: {is_seen}", flush=True)
        if is_seen:
            eventually(lambda: self.verdict().get("cause") == kind.cause, f"the verdict is {kind.cause}")
        elif is_served:
            self.assertEqual(self.verdict(), {"state": "healthy"})

        self.lab.anantactl("vip", "delete", self.vip, "--wait")
        created = self.create(kind)
        if is_seen or is_served:
            self.assertEqual((created["served"], created["verdict"].get("cause")), (is_served, kind.cause if is_seen else None))
        else:
            self.assertIn(self.vip, json.loads(self.lab.anantactl("-o", "json", "status").stdout)["vips"]["without_packets"])

        if is_seen:
            self.follow(created["verdict"], routers)
        else:
            self.configure(routers, f"no ip prefix-list refuse seq 5 deny {self.prefix} le 32")
        eventually(lambda: self.is_served(kind), "the clients are back")
        eventually(lambda: self.verdict() == {"state": "healthy"}, "the VIP is healthy again")

    def check_kind(self, kind: Kind) -> None:
        names = {f"{kind.name} at {'+'.join(router.name for router in routers)}": routers for routers in places(self.topo)}
        created = self.create(kind)
        self.assertTrue(created["served"])
        self.vip = created["vip"]
        self.prefix = kind.prefix(self.lab)
        eventually(lambda: self.is_served(kind), "the VIP answers")
        for name, routers in names.items():
            if re.search(os.environ.get("ANANTA_FAULTS", ""), name):
                print(name, flush=True)  # a failed case leaves its refusal behind, so it ends the test
                self.check_case(kind, routers)

    def test_a_host_whose_locators_have_no_route_is_named_and_its_vip_is_down(self) -> None:
        """With locators, that prefix is the host's only route. No DIP answers there, so the leader takes them all out of service."""
        kind = Kind("locator", lambda _: "10.1.2.0/24", "route-missing", "203.0.113.13", (*NETWORK, "--to", "vm2-2:8080"), routing="locators")
        self.up(kind)
        self.vip = self.create(kind)["vip"]
        refusal = f"ip prefix-list refuse seq 5 deny {kind.prefix(self.lab)} le 32"
        self.configure(self.topo.of_kind("spine"), refusal)
        eventually(lambda: self.lab.ask("vip", "show", self.vip, "--verbose")["status"]["verdict"]["state"] == "down", "the VIP is down")
        self.assertFalse(self.is_served(kind))
        findings = json.loads(self.lab.anantactl("-o", "json", "status", check=False).stdout)["findings"]
        self.assertIn((kind.cause, "host host2"), [(finding["what"], finding["object"]) for finding in findings])
        self.configure(self.topo.of_kind("spine"), f"no {refusal}")
        eventually(lambda: self.is_served(kind) and self.verdict() == {"state": "healthy"}, "the VIP is healthy again")


def _make_test(kind: Kind):
    def test(self: RefusedRoutes) -> None:
        self.up(kind)
        self.check_kind(kind)
    return test


for _kind in KINDS:
    setattr(RefusedRoutes, f"test_the_verdict_agrees_with_the_clients_while_the_route_of_a_{_kind.name}_is_refused", _make_test(_kind))
