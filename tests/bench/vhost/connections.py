"""TCP connections from clients through a program to its VMs. Each step checks the packets that come out."""

import random
import socket
import struct
from dataclasses import dataclass
from ipaddress import IPv4Address

from cost.frames import checksum, ip_packet
from harness import eventually

from .driver import TIMEOUT_MS, Stream
from .programs import DIP_PORT, VIP_PORT, Program

FIN, SYN, PUSH, ACK = 1, 2, 8, 16
MSS_OPTION = struct.pack("!BBH", 2, 4, 1460)
FIRST_CLIENT = IPv4Address("100.64.0.0")
DATA = bytes(6)  # makes a frame of 64 bytes on a wire
ATTEMPT_MS = 200

Endpoint = tuple[IPv4Address, int]


@dataclass(frozen=True)
class Segment:
    flags: int
    seq: int
    ack: int
    data: bytes = b""

    def packet(self, source: Endpoint, destination: Endpoint, is_partial: bool = False) -> bytes:
        """A partial checksum covers only the pseudo-header, and the device completes it."""
        options = MSS_OPTION if self.flags & SYN else b""
        start = struct.pack("!HHIIBBH", source[1], destination[1], self.seq, self.ack, (20 + len(options)) << 2, self.flags, 0xffff)
        rest = bytes(2) + options + self.data
        pseudo_header = source[0].packed + destination[0].packed + struct.pack("!HH", socket.IPPROTO_TCP, len(start) + 2 + len(rest))
        field = checksum(checksum(pseudo_header)) if is_partial else checksum(pseudo_header + start + rest)
        return ip_packet(source[0], destination[0], socket.IPPROTO_TCP, start + field + rest)


DATA_SEGMENT = Segment(PUSH | ACK, 1, 1, DATA)


def make_clients(first: int, n: int) -> list[Endpoint]:
    numbers = random.Random(first).sample(range(first, first + n), n)
    return [(FIRST_CLIENT + i, 1024 + i * 7919 % 64000) for i in numbers]


def shuffled(packets: list[bytes]) -> list[bytes]:
    """In the order of their opening, flows would also lie in order in a program's memory."""
    return random.Random(0).sample(packets, len(packets))


def has_valid_checksum(packet: bytes) -> bool:
    return int.from_bytes(packet[12:] + struct.pack("!HH", socket.IPPROTO_TCP, len(packet) - 20), "big") % 0xffff == 0


class Connections:
    def __init__(self, program: Program, clients: list[Endpoint], timeout_ms: int = TIMEOUT_MS) -> None:
        """Opens a connection from each client."""
        self.program = program
        self.clients = clients
        self.timeout_ms = timeout_ms
        by_address = {client[0].packed: client for client in clients}
        self.clients_of_dip: dict[bytes, list[Endpoint]] = {}
        for packet in self.to_vms(Segment(SYN, 0, 0)):
            self.clients_of_dip.setdefault(packet[16:20], []).append(by_address[packet[12:16]])
        self.to_clients(Segment(SYN | ACK, 0, 1))
        self.to_vms(Segment(ACK, 1, 1))

    def requests(self, segment: Segment) -> list[bytes]:
        return self.program.from_clients([segment.packet(client, (self.program.vip, VIP_PORT)) for client in self.clients], self.timeout_ms)

    def answers(self, segment: Segment, vm_idx: int) -> list[bytes]:
        vm = self.program.vms[vm_idx]
        is_partial = vm.has_offloads
        return [segment.packet((vm.address, DIP_PORT), client, is_partial) for client in self.clients_of_dip.get(vm.address.packed, [])]

    def to_vms(self, segment: Segment) -> list[bytes]:
        program = self.program
        arrived = program.carry(program.uplink, program.vms, self.requests(segment), self.timeout_ms)
        wanted = {vm.address.packed + struct.pack("!H", DIP_PORT) for vm in program.vms}
        if not all(packet[16:20] + packet[22:24] in wanted and has_valid_checksum(packet) for packet in arrived):
            raise AssertionError(f"{program.name} translates the clients' packets wrongly")
        return arrived

    def to_clients(self, segment: Segment) -> None:
        program = self.program
        wanted = program.vip.packed + struct.pack("!H", VIP_PORT)
        for i, vm in enumerate(program.vms):
            arrived = program.carry(vm, [program.uplink], self.answers(segment, i), self.timeout_ms)
            if not all(packet[12:16] + packet[20:22] == wanted and has_valid_checksum(packet) for packet in arrived):
                raise AssertionError(f"{program.name} translates the VMs' packets wrongly")

    def finish(self) -> None:
        """Sends a request and its answer, and closes. With the handshake, that makes eight packets."""
        end = 1 + len(DATA)
        self.to_vms(DATA_SEGMENT)
        self.to_clients(Segment(PUSH | ACK, 1, end, DATA))
        self.to_vms(Segment(FIN | ACK, end, end))
        self.to_clients(Segment(FIN | ACK, end, end + 1))
        self.to_vms(Segment(ACK, end + 1, end + 1))

    def inbound_stream(self) -> Stream:
        return Stream(self.program.uplink, self.program.vms, shuffled(self.requests(DATA_SEGMENT)))

    def reply_stream(self) -> Stream:
        return Stream(self.program.vms[0], [self.program.uplink], shuffled(self.answers(DATA_SEGMENT, 0)))


def wait_until_serving(program: Program) -> None:
    """A node first needs its gateway's MAC address, and every port must be running."""
    def serves_all_vms() -> bool:
        clients = make_clients(next(firsts), 16 * len(program.vms))
        return len(Connections(program, clients, ATTEMPT_MS).clients_of_dip) == len(program.vms)

    firsts = iter(range(1 << 21, 1 << 22, 1024))  # beyond the clients of any load
    eventually(serves_all_vms, f"{program.name} serves its VMs")
