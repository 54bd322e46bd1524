"""The lab's muxes and hosts in two racks of a leaf-spine. Pure; docs/internals/lab.md has the picture and the addresses.

router1 becomes the border, and keeps the managers and the clients. Each cable passes a bridge of its own, where it can fail silently.
"""

from topology import FABRIC6, Interface, Node, Peer, Sizes, Topology

SPINE_AS = 65100  # both spines share it, so no path leads from one to the other
LEAF_AS = 65010  # plus the leaf's number
NODE_PREFIXES = ["10.0.9.0/24", f"{FABRIC6}:9::/64"]
SUBNETS = ["10.0.0.0/22", f"{FABRIC6}::/62"]  # of the managers and the racks
LOGIN6 = "2001:db8:e"


class LeafSpine(Topology):
    def __init__(self, prefix: str, sizes: Sizes) -> None:
        super().__init__(prefix, sizes)
        border = self.nodes["router1"]
        border.routes, border.software = [], sizes.router_software
        for node in self.of_kind("mgr") + self.of_kind("gateway"):
            node.default_via, node.default_via6 = [border.address], [border.address6]
        spines = [self._add_switch("spine", n, f"10.0.8.{n}", SPINE_AS) for n in (1, 2)]
        leaves = [self._add_switch("leaf", n, f"10.0.8.{10 + n}", LEAF_AS + n) for n in (1, 2, 3, 4)]
        is_numbered = sizes.leaf_spine != "unnumbered" or sizes.router_software == "bird"
        for spine in spines:
            self._link(spine, border.name, border, (10, spine.number) if is_numbered else None)
            for leaf in leaves:
                self._link(leaf, spine.name, spine, (10 + spine.number, leaf.number) if is_numbered else None)
        if sizes.login:
            self._plug_login(self._add("office1", "office", 1, "192.168.0.1", f"{LOGIN6}::1"), 1)
        self._fill_rack(1, leaves[:2])
        self._fill_rack(2, leaves[2:])

    def _add_switch(self, kind: str, number: int, router_id: str, own_as: int) -> Node:
        node: Node = self._add(f"{kind}{number}", kind, number, router_id)
        node.software, node.own_as = self.sizes.router_software, own_as
        return node

    def _link(self, lower: Node, name: str, upper: Node, subnet: tuple[int, int] | None) -> None:
        """A routed link, from the interface `name` of the lower node. Without a subnet it is unnumbered."""
        bridge = f"{lower.name}_{upper.name}"
        own = self._plug(lower, bridge, name, f"{lower.name}-{upper.name}", dpdk=not lower.is_router)
        far = self._plug(upper, bridge, lower.name, f"{upper.name}-{lower.name}")
        if subnet is None:
            upper.listens.append(far.name)
        else:
            a, b = subnet
            far.cidr, far.cidr6 = f"10.{a}.{b}.0/31", f"2001:db8:{a}:{b}::1/64"
            own.cidr, own.cidr6 = f"10.{a}.{b}.1/31", f"2001:db8:{a}:{b}::2/64"
            upper.listens = [*upper.listens, own.addresses[0]] if lower.is_router else [f"10.{a}.0.0/16"]
        lower.peers.append(Peer(upper.name, upper.own_as, own.name, far.addresses))

    def _plug_segment(self, node: Node, name: str, rack: int, last: int) -> Interface:
        return self._plug(node, f"rack{rack}", name, cidr=f"10.0.{rack}.{last}/24", cidr6=f"{FABRIC6}:{rack}::{last}/64", dpdk=not node.is_router)

    def _plug_login(self, node: Node, last: int) -> None:
        self._plug(node, "login", "login", f"{node.name}-login", cidr=f"192.168.0.{last}/24", cidr6=f"{LOGIN6}::{last}/64")

    def _fill_rack(self, rack: int, leaves: list[Node]) -> None:
        gateways = []
        if self.sizes.leaf_spine == "segment":
            for last, leaf in enumerate(leaves, 1):
                leaf.listens = [f"10.0.{rack}.0/24"]
                gateways.append(Peer(leaf.name, leaf.own_as, "eth0", self._plug_segment(leaf, f"rack{rack}", rack, last).addresses))
        for node in self.of_kind("mux")[rack - 1::2] + self.of_kind("host")[rack - 1::2]:
            last = int(node.address.rpartition(".")[2])
            node.interfaces, node.peers = [], list(gateways)
            if gateways:
                node.address, node.address6 = self._plug_segment(node, "eth0", rack, last).addresses
            else:
                node.address, node.address6 = f"10.0.9.{last}", f"{FABRIC6}:9::{last}"
                for n, leaf in enumerate(leaves, 1):
                    self._link(node, f"up{n}", leaf, (20 + leaf.number, last) if self.sizes.leaf_spine == "routed" else None)
            if node.number <= self.sizes.shared_uplinks:
                node.interface.dpdk = False
                node.default_via, node.default_via6 = ([gateway.addresses[family] for gateway in gateways] for family in (0, 1))
            elif office := self.nodes.get("office1"):
                self._plug_login(node, last)
                node.default_via, node.default_via6 = [office.address], [office.address6]
