"""The bytes of the generator's packets."""

import socket
import struct

from .family import PORT, Address

ETHERNET_BYTES = 14
CLIENT_PORT = 4000
TTL = 64
DONT_FRAGMENT, MORE_FRAGMENTS = 0x4000, 0x2000


def checksum(data: bytes) -> bytes:
    return struct.pack("!H", 0xffff - int.from_bytes(data, "big") % 0xffff)


def ip_packet(source: Address, destination: Address, protocol: int, payload: bytes, flags: int = DONT_FRAGMENT) -> bytes:
    addresses = source.packed + destination.packed
    if source.version == 6:
        return struct.pack("!B3xHBB", 0x60, len(payload), protocol, TTL) + addresses + payload
    start = struct.pack("!BxH2xHBB", 0x45, 20 + len(payload), flags, TTL, protocol)
    return start + checksum(start + addresses) + addresses + payload


def smallest_datagram(client: Address, vip: Address) -> bytes:
    """Its frame has 64 bytes on a wire, or 66 over IPv6. Only IPv6 needs UDP's checksum."""
    if client.version == 4:
        return ip_packet(client, vip, socket.IPPROTO_UDP, struct.pack("!HHH20x", CLIENT_PORT, PORT, 26))
    start = struct.pack("!HHH", CLIENT_PORT, PORT, 8)
    pseudo_header = client.packed + vip.packed + struct.pack("!HH", 8, socket.IPPROTO_UDP)
    return ip_packet(client, vip, socket.IPPROTO_UDP, start + checksum(pseudo_header + start))


# A mux reads no checksums, so these packets have none that is right. Over IPv6, the generator changes their bytes 46 and 47.

def smallest_ping(client: Address, vip: Address) -> bytes:
    if client.version == 4:
        return ip_packet(client, vip, socket.IPPROTO_ICMP, struct.pack("!B25x", 8))
    return ip_packet(client, vip, socket.IPPROTO_ICMPV6, struct.pack("!B7x", 128))


def datagram_to_closed_port(client: Address, vip: Address) -> bytes:
    return ip_packet(client, vip, socket.IPPROTO_UDP, struct.pack("!HHHH18x", CLIENT_PORT, PORT + 1, 26, 1))


def first_fragment_to_closed_port(client: Address, vip: Address) -> bytes:
    start = struct.pack("!HHHH16x", CLIENT_PORT, PORT + 1, 1000, 1)
    if client.version == 4:
        return ip_packet(client, vip, socket.IPPROTO_UDP, start, MORE_FRAGMENTS)
    return ip_packet(client, vip, socket.IPPROTO_FRAGMENT, struct.pack("!BxHI", socket.IPPROTO_UDP, 1, 0) + start)


def in_tunnel(source: Address, destination: Address, packet: bytes) -> bytes:
    return ip_packet(source, destination, socket.IPPROTO_IPIP if source.version == 4 else socket.IPPROTO_IPV6, packet)


def ethernet(source: bytes, destination: bytes, packet: bytes) -> bytes:
    return destination + source + struct.pack("!H", 0x0800 if packet[0] >> 4 == 4 else 0x86dd) + packet
