"""Sends small packets to a machine, and counts those that it passes on. They arrive without an skb, as from a NIC."""

import enum
import math
import socket
import struct
import time
from dataclasses import dataclass
from typing import Callable

from . import frames, threads
from .family import PORT, Address
from .libbpf import u32
from .node import Node
from .testbed import Testbed

STREAM = struct.Struct("2Q14I132s132s128x")  # see bpf/testbed.c
OFFSETS = {4: (12, 16, 10), 6: (20, 36, 46)}  # in a packet: the last words of both addresses, and the checksum that covers them
BATCH = 64
LEAST_ARRIVING = 0.9
UDP_SEGMENT = 103
FEED_HEADER_BYTES = 42
POLL_S, TIMEOUT_S = 0.002, 20


class Result(enum.Enum):
    """The sink counts only such packets."""

    TRANSLATED = enum.auto()  # to a backend
    ENCAPSULATED = enum.auto()  # in a tunnel to a backend
    ANSWERED = enum.auto()  # from the VIP


def feed_address(number: int) -> str:
    return f"192.0.2.{number + 1}"


def install(bed: Testbed, nodes: list[Node]) -> None:
    """Each CPU gets a veth whose far end turns datagrams into the stream's packets."""
    with bed.fabric.entered():
        for i in range(len(threads.CPUS[:2])):
            bed.fabric.shell(f"""ip link add feed{i} arp off up type veth peer name generator{i}; ip link set generator{i} up
                                 ip address add 192.0.2.100 peer {feed_address(i)} dev feed{i}""")
            bed.bpf.attach_xdp("generate", socket.if_nametoindex(f"generator{i}"))
        for node in nodes:
            bed.bpf.attach_xdp("sink", node.port)


def last_word(address: Address) -> int:
    return int(address) & 0xffffffff


@dataclass
class Stream:
    """The streams of two CPUs have different clients."""

    bed: Testbed
    target: Node
    result: Result
    first_vip: Address
    n_flows: int
    n_vips: int = 1
    tunnel_source: Address | None = None
    cpu: int = threads.CPUS[0]
    make_packet: Callable[[Address, Address], bytes] = frames.smallest_datagram
    frame_bytes: int = 0
    n_sent: int = 0
    n_awaited: int = 0

    def _expected(self, packet_bytes: int) -> tuple[int, int, int, int]:
        family = self.bed.family
        source_at, destination_at, _ = (frames.ETHERNET_BYTES + at for at in OFFSETS[family.version])
        size = frames.ETHERNET_BYTES + packet_bytes
        if self.result is Result.ANSWERED:
            return size, source_at, last_word(self.first_vip), 0xffffffff
        if self.result is Result.ENCAPSULATED:
            size += family.header_bytes
        return size, destination_at, last_word(family.backends.network_address), last_word(family.backends.netmask)

    def prepare(self, count_from_ns: int = 0, repeat_until_ns: int = 0) -> None:
        """Resets the counts."""
        number = threads.CPUS.index(self.cpu)
        family = self.bed.family
        packet = self.make_packet(family.clients[1 + number * self.n_flows], self.first_vip)
        outer = frames.in_tunnel(self.tunnel_source, self.target.address, packet) if self.tunnel_source else packet
        frame = frames.ethernet(self.bed.client.mac, self.target.mac, outer)
        offsets = [len(frame) - len(packet) + at for at in OFFSETS[family.version]]
        stream = STREAM.pack(count_from_ns, repeat_until_ns, 0, 0, self.n_sent, self.target.port, self.n_flows, self.n_vips, *offsets, len(frame),
                             *self._expected(len(packet)), frame, frame)
        self.bed.bpf.write("streams", u32(self.cpu), stream)
        self.frame_bytes = len(frame)

    def send(self, n: int) -> None:
        """Sends at least n packets. Call it in the fabric's namespace."""
        payload = bytes(self.frame_bytes - FEED_HEADER_BYTES)
        n_batches = math.ceil(n / BATCH)
        with threads.pinned(self.cpu), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as feed:
            feed.setsockopt(socket.SOL_UDP, UDP_SEGMENT, len(payload))
            feed.connect((feed_address(threads.CPUS.index(self.cpu)), PORT))
            for _ in range(n_batches):
                feed.send(payload * BATCH)
        self.n_awaited = n_batches * BATCH
        self.n_sent += self.n_awaited

    def count_repeated(self) -> int:
        return self.bed.bpf.read("streams", u32(self.cpu), STREAM)[2]

    def count_arrived(self) -> int:
        return self.bed.bpf.read("streams", u32(self.cpu), STREAM)[3]


def wait_for_arrivals(streams: list[Stream]) -> int:
    """Fails unless nearly all packets of the last sends arrive. A worker can move a packet to another stream's CPU."""
    deadline = time.monotonic() + TIMEOUT_S
    n_awaited = sum(stream.n_awaited for stream in streams)
    while True:
        time.sleep(POLL_S)
        n = sum(stream.count_arrived() for stream in streams)
        if n >= LEAST_ARRIVING * n_awaited:
            return n
        if time.monotonic() > deadline:
            raise AssertionError(f"{streams[0].target.name} has {streams[0].result.name.lower()} only {n} of {n_awaited} packets")
