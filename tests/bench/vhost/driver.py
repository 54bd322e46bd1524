"""The NICs that the benchmark plays, and the traffic between them. The structures are those of nic.h and traffic.h."""

import contextlib
import ctypes
import functools
import pathlib
import socket
from ctypes import POINTER, c_bool, c_char_p, c_uint8, c_uint32, c_void_p
from ipaddress import IPv4Address

from . import DRIVER

PACKET_BYTES = 128
CONNECT_S = 60
TIMEOUT_MS = 30000
Mac = c_uint8 * 6


class NicConfig(ctypes.Structure):
    _fields_ = [("ring_size", c_uint32), ("address", c_uint8 * 4), ("own_mac", Mac), ("peer_mac", Mac), ("wants_offloads", c_bool)]


class Inbox(ctypes.Structure):
    _fields_ = [("items", c_void_p), ("capacity", c_uint32), ("n", c_uint32)]


class Traffic(ctypes.Structure):
    _fields_ = [("source", c_void_p), ("sinks", POINTER(c_void_p)), ("n_sinks", c_uint32), ("packets", c_char_p), ("n_packets", c_uint32),
                ("next_idx", c_uint32), ("arrived", Inbox)]


@functools.cache
def library() -> ctypes.CDLL:
    loaded = ctypes.CDLL(str(DRIVER))
    loaded.nic_create.restype = c_void_p
    loaded.nic_has_offloads.restype = c_bool
    loaded.traffic_time_packet.restype = ctypes.c_uint64
    return loaded


class Nic:
    """Listens on a vhost-user socket, as QEMU does."""

    def __init__(self, stack: contextlib.ExitStack, path: pathlib.Path, address: IPv4Address, ring_size: int, wants_offloads: bool = False) -> None:
        self.stack = stack
        self.path = path
        self.address = address
        self.mac = b"\2\0" + address.packed
        self.config = NicConfig(ring_size, tuple(address.packed), tuple(self.mac), Mac(), wants_offloads)
        self.listener = stack.enter_context(socket.create_server(str(path), family=socket.AF_UNIX))
        self.listener.settimeout(CONNECT_S)
        self.handle = c_void_p()

    def accept(self) -> None:
        connection = self.stack.enter_context(self.listener.accept()[0])
        self.handle = c_void_p(library().nic_create(connection.fileno(), ctypes.byref(self.config)))
        if not self.handle:
            raise AssertionError(f"the device of {self.path} refuses the driver")
        self.stack.callback(library().nic_destroy, self.handle)

    @property
    def has_offloads(self) -> bool:
        return library().nic_has_offloads(self.handle)

    def set_peer(self, mac: str) -> None:
        library().nic_set_peer(self.handle, bytes.fromhex(mac.replace(":", "")))

    def discard_received(self) -> None:
        """It also answers ARP."""
        library().nic_receive(self.handle, ctypes.byref(Inbox()))


class Stream:
    """Packets that go from one NIC to some others, again and again."""

    def __init__(self, source: Nic, sinks: list[Nic], packets: list[bytes]) -> None:
        handles = (c_void_p * len(sinks))(*(sink.handle for sink in sinks))
        self.traffic = Traffic(source.handle, handles, len(sinks), b"".join(packet.ljust(PACKET_BYTES, b"\0") for packet in packets), len(packets))

    def check_arrived(self, n: int) -> None:
        if self.traffic.arrived.n != n:
            raise AssertionError(f"{self.traffic.arrived.n} of {n} packets have arrived")

    def saturate(self, n: int, shares_cpu: bool = True) -> None:
        self.traffic.arrived = Inbox()
        library().traffic_saturate(ctypes.byref(self.traffic), n, shares_cpu, TIMEOUT_MS)
        self.check_arrived(n)

    def send_once(self, timeout_ms: int = TIMEOUT_MS) -> ctypes.Array:
        """Returns the arrived packets for `unpack`."""
        n = self.traffic.n_packets
        arrived = ctypes.create_string_buffer(n * PACKET_BYTES)
        self.traffic.arrived = Inbox(ctypes.addressof(arrived), n)
        library().traffic_saturate(ctypes.byref(self.traffic), n, True, timeout_ms)
        self.check_arrived(n)
        return arrived

    def time_packet_ns(self, silence_ms: int) -> int:
        self.traffic.arrived = Inbox()
        ns = library().traffic_time_packet(ctypes.byref(self.traffic), silence_ms, TIMEOUT_MS)
        self.check_arrived(1)
        return ns

    def count_overflow(self, silence_ms: int, n: int, ring_size: int) -> int:
        self.traffic.arrived = Inbox()
        n_lost = library().traffic_count_overflow(ctypes.byref(self.traffic), silence_ms, n, ring_size, TIMEOUT_MS)
        self.check_arrived(n - n_lost)
        return n_lost


def unpack(arrived: ctypes.Array) -> list[bytes]:
    data = bytes(arrived)
    return [data[at:at + data[at + 3]] for at in range(0, len(data), PACKET_BYTES)]
