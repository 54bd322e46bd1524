"""What a lab consists of: its nodes, their addresses and cables. Pure: nothing here touches the machine.

Addresses are a function of a node's kind and number (docs/internals/lab.md has the table), so that every lab looks the same
and nothing has to be looked up.
"""

import copy
import ipaddress
import re
from dataclasses import asdict, dataclass, field, replace

import frr

FABRIC_MTU = 1600  # room for the outer IP header between muxes and hosts
INTERNET_MTU = 1500
ROUTER_AS = 65000
MUX_AS = 65001
HOST_AS = 65002
BGP_PASSWORD = "ananta-lab"
VIP_PREFIX = "203.0.113.0/24"
VIP6_PREFIX = "2001:db8:5::/64"
VM_PREFIXES6 = "2001:db8:6::/48"  # routers take parts of it, for VMs that have a whole prefix
FABRIC6 = "2001:db8:f"  # a /64, as the next ones; the last part of an address is that of its IPv4 twin
INTERNET6 = "2001:db8:c"
VMS6 = "2001:db8:1"  # and the number of the host
VM_GATEWAY6 = "fe80::1"
NETWORK_PREFIX = "198.18.0.0/15"  # with the next one, the setting networks.prefixes
NETWORK_PREFIX6 = "fd00:a::/40"
NETWORK_ROUTING = ("bgp", "proxy_arp", "locators")
NODE_LINKS = ("routed", "segment", "unnumbered")
ROUTER_PROGRAMS = {"frr": list(frr.DAEMONS), "bird": ["bird"]}

KINDS = ("router", "mgr", "mux", "host", "vm", "client", "server", "gateway", "spine", "leaf", "office")
PREFIX_PATTERN = re.compile(r"[a-z][a-z0-9]{0,7}")
NODE_PATTERN = re.compile(r"fabric|(?:router|mgr|mux|host|client|server|gateway|spine|leaf|office)[0-9]+|vm[0-9]+-[0-9]+")


class TopologyError(ValueError):
    """The sizes or the name that were asked for do not make a lab."""


@dataclass(frozen=True)
class Sizes:
    """How many nodes of each kind; `vms` is per host, `guests` are spread over all hosts. Managers, muxes and hosts are per cluster."""

    managers: int = 3
    muxes: int = 2
    hosts: int = 3
    vms: int = 2
    clients: int = 1
    routers: int = 1
    guests: int = 0
    host_bgp: bool = False  # hosts announce the addresses of their VMs
    clusters: int = 1  # they share the routers and the clients
    mtu: int = 0  # of all links; 0: FABRIC_MTU and INTERNET_MTU
    servers: int = 0  # machines of the first cluster, whose mux and agent share the uplink with their nginx
    shared_uplinks: int = 0  # so many muxes and so many hosts share the uplink with their kernel
    gateway: bool = False  # the first cluster has an HTTP gateway
    networks: str = ""  # one of NETWORK_ROUTING: how the routers find the members of private networks
    leaf_spine: str = ""  # one of NODE_LINKS: how muxes and hosts reach their two leaves
    login: bool = True  # in a leaf-spine, they have another NIC with the default routes
    router_software: str = "frr"  # of a leaf-spine

    @property
    def hosts_announce(self) -> bool:
        return self.host_bgp or self.networks in ("bgp", "locators") or bool(self.leaf_spine)

    @property
    def hosts_have_prefixes(self) -> bool:
        return self.networks == "locators" or bool(self.leaf_spine)

    def mtu_of(self, network):
        """Of a bridge, or of "vm"."""
        return self.mtu or (INTERNET_MTU if network in ("internet", "login", "vm") else FABRIC_MTU)

    def check(self):
        n = max(self.clusters, 1)
        if self.networks and n > 1:
            raise TopologyError("--networks needs a lab of one cluster")
        if self.leaf_spine and (self.routers > 1 or self.servers or self.networks == "proxy_arp"):
            raise TopologyError("--leaf-spine does not go with --routers, --servers or --networks proxy_arp")
        if self.shared_uplinks and self.leaf_spine not in ("", "segment"):
            raise TopologyError("--shared-uplinks needs a segment")
        if not self.leaf_spine and (not self.login or self.router_software != Sizes.router_software):
            raise TopologyError("--no-login and --router-software need --leaf-spine")
        for name, least, most in (
            ("clusters", 1, 4), ("managers", 1, min(9, 19 // n)), ("muxes", 0, 60 // n), ("hosts", 0, 99 // n), ("vms", 0, 100),
            ("servers", 0, 30), ("clients", 0, 100), ("routers", 1, 9), ("guests", 0, 100 if self.hosts else 0), ("mtu", INTERNET_MTU if self.mtu else 0, 9000),
        ):
            value = getattr(self, name)
            if not least <= value <= most:
                raise TopologyError(f"--{name} must be {least} to {most}, not {value}")

    def as_dict(self):
        return asdict(self)


@dataclass
class Interface:
    """One end of a cable, in the namespace of its node. The other end is `peer` in the namespace of `peer_node`."""

    name: str
    mac: str
    mtu: int
    peer_node: str
    peer: str
    bridge: str = ""  # of the fabric namespace, when that is where the cable ends
    cidr: str = ""
    cidr6: str = ""
    dpdk: bool = False  # a DPDK program owns the interface, so the kernel gets no address there

    @property
    def addresses(self) -> list[str]:
        return [cidr.partition("/")[0] for cidr in (self.cidr, self.cidr6) if cidr]

    @property
    def link_local(self) -> str:
        mac = bytes.fromhex(self.mac.replace(":", ""))
        return str(ipaddress.IPv6Address("fe80::") + int.from_bytes([mac[0] ^ 2, *mac[1:3], 0xff, 0xfe, *mac[3:]], "big"))


@dataclass(frozen=True)
class Peer:
    """A router, as a node below it sees it."""

    name: str
    own_as: int
    interface: str  # of the node
    addresses: list[str]  # IPv4 and IPv6; none on an unnumbered link


@dataclass(frozen=True)
class Membership:
    """A VM's place in a private network."""

    network: str
    tenant: str
    cidrs: list  # its private addresses with their subnets' lengths, at most one of each family


@dataclass
class Node:
    name: str
    kind: str
    namespace: str
    address: str = ""  # the node's own address, whoever puts it on an interface
    address6: str = ""
    host_number: int = 0  # of a VM or guest: the number of its host
    number: int = 0
    interfaces: list = field(default_factory=list)
    default_via: list = field(default_factory=list)
    default_via6: list = field(default_factory=list)
    routes: list = field(default_factory=list)  # (subnet, next hop), of both families
    on_link: list = field(default_factory=list)  # further prefixes of the segment of eth0
    has_bird: bool = False  # of a host
    cluster: int = 0  # 0: all clusters share it
    membership: Membership | None = None  # of a VM. Its addresses are private ones then, and one of them may be ""
    peers: list[Peer] = field(default_factory=list)  # the routers above it
    listens: list[str] = field(default_factory=list)  # of a router in a leaf-spine: the peers below it, as anantactl takes them
    software: str = "bird"  # of a router
    own_as: int = ROUTER_AS  # likewise

    @property
    def is_router(self) -> bool:
        return self.kind in ("router", "spine", "leaf")

    @property
    def shares_uplink(self) -> bool:
        return self.kind in ("mux", "host", "server") and not self.interface.dpdk

    @property
    def speaks_bgp(self) -> bool:
        return self.is_router or "bird" in self.programs

    @property
    def dips(self) -> list[str]:
        """A VM's addresses, as anantactl takes them."""
        scope = f"%{self.membership.network}@{self.membership.tenant}" if self.membership else ""
        return [address + scope for address in (self.address, self.address6) if address]

    @property
    def programs(self):
        """What runs here, the main program first."""
        if self.is_router:
            return ROUTER_PROGRAMS[self.software]
        return {
            "mgr": ["ananta-manager"], "mux": ["ananta-mux", "bird"], "host": ["ananta-agent"], "vm": ["nginx"], "guest": ["qemu"],
            "server": ["ananta-mux", "ananta-agent", "bird", "nginx"], "gateway": ["ananta-gateway"],
        }.get(self.kind, []) + ["bird"] * self.has_bird

    @property
    def identity(self):
        """Whose certificate its program shows; "" where it has none."""
        return {"mgr": f"manager/{self.number}", "mux": f"mux/{self.name}", "host": f"agent/{self.name}", "gateway": f"gateway/{self.name}"}.get(self.kind, "")

    @property
    def interface(self):
        return self.interfaces[0]


def check_prefix(prefix):
    if not PREFIX_PATTERN.fullmatch(prefix):
        raise TopologyError(f"'{prefix}' is no name for a lab: a small letter, then up to 7 small letters or digits")


def is_namespace_of(prefix, namespace):
    """Whether a namespace carries the name of a node of the lab, whatever that lab's sizes are."""
    return namespace.startswith(prefix + "-") and NODE_PATTERN.fullmatch(namespace[len(prefix) + 1:]) is not None


def prefix_of(namespace):
    """The lab that a namespace belongs to by its name, or None."""
    prefix, dash, _ = namespace.partition("-")
    if dash and PREFIX_PATTERN.fullmatch(prefix) and is_namespace_of(prefix, namespace):
        return prefix
    return None


def vm_prefixes(host: Node) -> list[str]:
    return [f"10.1.{host.number}.0/24", f"{VMS6}:{host.number}::/64"]


def _mac(kind, a, b=0, interface=0):
    """Locally administered, the same in every lab."""
    return f"02:a0:{KINDS.index(kind) + 1:02x}:{a:02x}:{b:02x}:{interface:02x}"


def fabric_side(mac):
    """The MAC address of the fabric's or the host's end of the cable whose other end has `mac`."""
    return "02:a1" + mac[5:]


class Topology:
    """All nodes of one lab, by name, in the order in which they are listed."""

    def __init__(self, prefix, sizes):
        check_prefix(prefix)
        sizes.check()
        self.prefix = prefix
        self.sizes = sizes
        self.n_hosts = sizes.clusters * sizes.hosts
        self.nodes = {}
        self._add("fabric", "fabric", 0)
        for n in range(1, sizes.routers + 1):
            self._add_router(n)
        for n in range(1, sizes.clusters * sizes.managers + 1):
            node = self._add(f"mgr{n}", "mgr", n, f"10.0.0.{10 + n}", f"{FABRIC6}::{10 + n}")
            self._plug(node, "fabric", cidr=f"{node.address}/24", cidr6=f"{node.address6}/64")
            node.routes = [("198.51.100.0/24", "10.0.0.1")]  # for `anantactl check` on a client
        for n in range(1, sizes.clusters * sizes.muxes + 1):
            node = self._add(f"mux{n}", "mux", n, f"10.0.0.{30 + n}", f"{FABRIC6}::{30 + n}")
            self._plug_uplink(node)
        for n in range(1, self.n_hosts + 1):
            node = self._add(f"host{n}", "host", n, f"10.0.0.{100 + n}", f"{FABRIC6}::{100 + n}")
            node.has_bird = sizes.hosts_announce
            self._plug_uplink(node)
        for h in range(1, self.n_hosts + 1):
            for n in range(1, sizes.vms + 1):
                self._add_vm(h, n, "vm")
        for g in range(sizes.guests):
            self._add_vm(1 + g % self.n_hosts, 1 + sizes.vms + g // self.n_hosts, "guest")
        for n in range(1, sizes.servers + 1):
            self._add_server(n)
        if sizes.gateway:
            node = self._add("gateway1", "gateway", 1, "10.0.0.10", f"{FABRIC6}::10")
            node.cluster = 1
            self._plug(node, "fabric", cidr=f"{node.address}/24", cidr6=f"{node.address6}/64")
        for n in range(1, sizes.clients + 1):
            node = self._add(f"client{n}", "client", n, f"198.51.100.{10 + n}", f"{INTERNET6}::{10 + n}")
            self._plug(node, "internet", cidr=f"{node.address}/24", cidr6=f"{node.address6}/64")
            node.default_via = [f"198.51.100.{r}" for r in range(1, sizes.routers + 1)]
            node.default_via6 = [f"{INTERNET6}::{r}" for r in range(1, sizes.routers + 1)]
        for node in self.of_kind("mux") + self.of_kind("host") + self.of_kind("server"):
            node.peers = [Peer(router.name, router.own_as, "eth0", router.interface.addresses) for router in self.routers]

    @property
    def clusters(self):
        return range(1, self.sizes.clusters + 1)

    def of_cluster(self, cluster):
        """The lab as one cluster knows it: its own nodes and the shared ones."""
        part = copy.copy(self)
        part.nodes = {name: node for name, node in self.nodes.items() if node.cluster in (0, cluster)}
        return part

    def of_kind(self, kind):
        return [node for node in self.nodes.values() if node.kind == kind]

    @property
    def vms(self):
        """Whatever a host serves: namespaces and emulated machines."""
        return self.of_kind("vm") + self.of_kind("guest")

    @property
    def routers(self) -> list[Node]:
        return [node for node in self.nodes.values() if node.is_router]

    @property
    def bridges(self) -> list[str]:
        return list(dict.fromkeys(i.bridge for node in self.nodes.values() for i in node.interfaces if i.bridge))

    def cable(self, node: Node, to: str) -> list[str]:
        """The fabric's ports of the cable from a node to a neighbour or to a segment."""
        ports = [i.peer for i in node.interfaces if i.bridge]
        if f"{node.name}-{to}" in ports and to in self.nodes:
            return sorted([f"{node.name}-{to}", f"{to}-{node.name}"])
        if to_segment := [i.peer for i in node.interfaces if to and i.bridge == to]:
            return to_segment
        raise TopologyError(f"{node.name} has no cable to '{to}'")

    @property
    def manager_endpoints(self):
        return [f"{node.address}:7400" for node in self.of_kind("mgr")]

    def placed(self, vm, h):
        """The VM as it is on host h. Away from its first host, its interface there bears its name."""
        host = self.nodes[f"host{h}"]
        peer = f"vm{vm.number}" if vm.name.startswith(f"vm{h}-") else vm.name
        return replace(vm, host_number=h, namespace=host.namespace if vm.kind == "guest" else vm.namespace,
                       interfaces=[replace(vm.interface, peer_node=host.name, peer=peer)])

    @staticmethod
    def enrolled(vm: Node, membership: Membership) -> Node:
        """The VM as a member of a private network. The first address of a subnet is its gateway."""
        cidrs = {cidr.version: cidr for cidr in map(ipaddress.ip_interface, membership.cidrs)}
        addresses = {version: str(cidr.ip) for version, cidr in cidrs.items()}
        gateways = {version: [f"{cidr.network[1]} dev eth0"] for version, cidr in cidrs.items()}
        return replace(vm, membership=membership, address=addresses.get(4, ""), address6=addresses.get(6, ""),
                       default_via=gateways.get(4, []), default_via6=gateways.get(6, []),
                       interfaces=[replace(vm.interface, cidr=str(cidrs.get(4, "")), cidr6=str(cidrs.get(6, "")))])

    def _add(self, name, kind, number, address="", address6=""):
        node = Node(name=name, kind=kind, namespace=f"{self.prefix}-{name}", address=address, address6=address6, number=number)
        if per_cluster := {"mgr": self.sizes.managers, "mux": self.sizes.muxes, "host": self.sizes.hosts}.get(kind):
            node.cluster = 1 + (number - 1) // per_cluster
        self.nodes[name] = node
        return node

    def _plug(self, node, bridge, name="eth0", port=None, **more) -> Interface:
        """A cable from the node to a bridge of the fabric namespace."""
        node.interfaces.append(Interface(
            name=name, mac=_mac(node.kind, node.number, interface=len(node.interfaces)), mtu=self.sizes.mtu_of(bridge),
            peer_node="fabric", peer=port or node.name, bridge=bridge, **more))
        return node.interfaces[-1]

    def _add_router(self, n):
        node = self._add(f"router{n}", "router", n, f"10.0.0.{n}", f"{FABRIC6}::{n}")
        self._plug(node, "fabric", cidr=f"{node.address}/24", cidr6=f"{node.address6}/64")
        self._plug(node, "internet", name="eth1", port=f"router{n}-inet", cidr=f"198.51.100.{n}/24", cidr6=f"{INTERNET6}::{n}/64")
        node.routes = [(f"10.1.{h}.0/24", f"10.0.0.{100 + h}") for h in range(1, self.n_hosts + 1)]
        node.routes += [(f"{VMS6}:{h}::/64", f"{FABRIC6}::{100 + h}") for h in range(1, self.n_hosts + 1)]
        if self.sizes.networks == "proxy_arp":
            node.on_link = [NETWORK_PREFIX, NETWORK_PREFIX6]

    def _add_server(self, n: int) -> None:
        node = self._add(f"server{n}", "server", n, f"10.0.0.{200 + n}", f"{FABRIC6}::{200 + n}")
        node.cluster = 1
        self._plug_uplink(node)

    def _plug_uplink(self, node: Node) -> None:
        if node.kind != "server" and node.number > self.sizes.shared_uplinks:
            self._plug(node, "fabric", dpdk=True)
            return
        self._plug(node, "fabric", cidr=f"{node.address}/24", cidr6=f"{node.address6}/64")
        node.default_via, node.default_via6 = ["10.0.0.1"], [f"{FABRIC6}::1"]

    def _add_vm(self, h, n, kind):
        node = self._add(f"vm{h}-{n}", kind, n, f"10.1.{h}.{10 + n}", f"{VMS6}:{h}::{10 + n}")
        node.host_number = h
        node.cluster = self.nodes[f"host{h}"].cluster
        if kind == "guest":
            node.namespace = self.nodes[f"host{h}"].namespace  # where its emulator runs
        node.interfaces.append(Interface(
            name="eth0", mac=_mac("vm", h, n), mtu=self.sizes.mtu_of("vm"), peer_node=f"host{h}", peer=f"vm{n}", cidr=f"{node.address}/24",
            cidr6=f"{node.address6}/64"))
        node.default_via = [f"10.1.{h}.1"]
        node.default_via6 = [f"{VM_GATEWAY6} dev eth0"]
