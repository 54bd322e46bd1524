"""The addresses of a testbed, and all that differs between IPv4 and IPv6."""

import socket
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network

Address = IPv4Address | IPv6Address
Network = IPv4Network | IPv6Network
PORT = 5300  # of every service, also in bpf/testbed.c


@dataclass(frozen=True)
class Family:
    version: int
    domain: socket.AddressFamily
    nft: str
    header_bytes: int
    clients: Network
    vips: Network
    backends: Network  # for packets that end at the sink
    vms: Network


FAMILIES = {
    4: Family(4, socket.AF_INET, "ip", 20, IPv4Network("10.64.0.0/10"), IPv4Network("198.18.0.0/16"), IPv4Network("10.128.0.0/24"),
              IPv4Network("10.1.1.0/24")),
    6: Family(6, socket.AF_INET6, "ip6", 40, IPv6Network("2001:db8:16::/64"), IPv6Network("2001:db8:18::c612:0/112"), IPv6Network("2001:db8:80::a80:0/120"),
              IPv6Network("2001:db8:1:1::/64")),
}
