"""The kernel's own load balancers: nftables' NAT, and IPVS with direct routing."""

import os

from .family import PORT, Address, Family
from .node import Node
from .testbed import Testbed

HAS_IPVS = os.path.exists("/proc/net/ip_vs")


def add_router(bed: Testbed) -> Node:
    node = bed.add_machine()
    node.shell("sysctl net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1")
    return node


def set_nat_rule(node: Node, family: Family, rule: str, definitions: str = "") -> None:
    node.shell(f"""nft -f - <<END
        flush ruleset
        table {family.nft} balancer {{
            {definitions}
            chain to_backend {{ type nat hook prerouting priority dstnat; {rule}; }}
        }}\nEND""")


def nat_to_backend(node: Node, family: Family, vip: Address, backend: Node) -> None:
    """Replies return by a route, so the balancer translates only one address."""
    set_nat_rule(node, family, f"{family.nft} daddr {vip} dnat to {backend.address}")
    backend.shell(f"ip route replace {family.clients} via {node.address}")


def nat_by_hash(node: Node, family: Family, vips: dict[Address, list[Address]]) -> None:
    """One rule and one map serve all VIPs, which must have equally many backends."""
    n_backends = max(map(len, vips.values()))
    elements = ", ".join(f"{vip} . {PORT} . {i} : {backend}" for vip, backends in vips.items() for i, backend in enumerate(backends))
    address = f"ipv{family.version}_addr"
    set_nat_rule(node, family,
                 f"meta mark set jhash {family.nft} saddr . udp sport mod {n_backends} dnat to {family.nft} daddr . udp dport . meta mark map @backends",
                 f"map backends {{ type {address} . inet_service . mark : {address}; elements = {{ {elements} }}; }}")
    node.shell("conntrack -F")


def with_port(address: Address) -> str:
    return f"{address}:{PORT}" if address.version == 4 else f"'[{address}]:{PORT}'"


def route_directly(node: Node, vip: Address, backend: Node) -> None:
    for owner in (node, backend):
        owner.shell(f"ip address add {vip} dev lo")
    for service in (f"--{protocol}-service {with_port(vip)}" for protocol in ("tcp", "udp")):
        node.shell(f"ipvsadm --add-service {service} --scheduler rr; ipvsadm --add-server {service} --real-server {with_port(backend.address)} --gatewaying")
