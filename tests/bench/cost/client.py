"""The client's loads. Each does a fixed amount of work, fails unless all of it succeeds, and returns its pieces. The client's time does not count."""

import contextlib
import itertools
import socket
import struct

from .family import PORT, Address, Family

BATCH = 32
HEADER = struct.Struct("III")  # see server.c
REQUEST_BYTES, ANSWER_BYTES, QUERY_BYTES, BULK_BYTES = 100, 200, 32, 250_000
TIMEOUT = struct.pack("ll", 20, 0)
SO_SNDBUFFORCE, SO_RCVBUFFORCE, IP_PKTINFO, IP_FREEBIND, IP_BIND_ADDRESS_NO_PORT, TCP_CONGESTION = 32, 33, 8, 15, 24, 13


def open_socket(family: Family, kind: socket.SocketKind) -> socket.socket:
    """With fixed buffers and without pacing, so that all contenders get the same bursts."""
    made = socket.socket(family.domain, kind)
    for option in (SO_SNDBUFFORCE, SO_RCVBUFFORCE):
        made.setsockopt(socket.SOL_SOCKET, option, 1 << 20)
    for option in (socket.SO_SNDTIMEO, socket.SO_RCVTIMEO):
        made.setsockopt(socket.SOL_SOCKET, option, TIMEOUT)
    made.setsockopt(socket.SOL_IP, IP_FREEBIND, 1)
    if kind == socket.SOCK_STREAM:
        made.setsockopt(socket.SOL_TCP, socket.TCP_NODELAY, 1)
        made.setsockopt(socket.SOL_TCP, TCP_CONGESTION, b"reno")
    return made


class Client:
    """Its methods must run in the client's namespace."""

    def __init__(self, family: Family, number: int, server: Address) -> None:
        """Clients with different numbers share no address."""
        self.family = family
        self.server = (str(server), PORT)
        first = family.clients[1 + (number << 17)]
        self.address = str(first)
        self.new_addresses = (first + i % (1 << 17) for i in itertools.count())
        self.buffer = bytearray(BULK_BYTES)
        self.connections = [self._connect() for _ in range(BATCH)]

    def close(self) -> None:
        for connection in self.connections:
            connection.close()

    def _connect(self) -> socket.socket:
        """The first send waits for the handshake."""
        connection = open_socket(self.family, socket.SOCK_STREAM)
        connection.setsockopt(socket.SOL_IP, IP_BIND_ADDRESS_NO_PORT, 1)
        connection.bind((self.address, 0))
        connection.setblocking(False)
        connection.connect_ex(self.server)
        connection.setblocking(True)
        return connection

    def _exchange(self, connections: list[socket.socket], times: int, up: int, down: int, is_last: bool = False) -> int:
        request = HEADER.pack(up, down, is_last).ljust(up)
        wanted = down + 1 if is_last else down  # waits for the FIN
        for _ in range(times):
            for connection in connections:
                connection.sendall(request)
            for connection in connections:
                if connection.recv_into(self.buffer, wanted, socket.MSG_WAITALL) != down:
                    raise ConnectionError("an answer is incomplete")
        return times * len(connections)

    def request_in_batches(self, batches: int) -> int:
        return self._exchange(self.connections, batches, REQUEST_BYTES, ANSWER_BYTES)

    def request_singly(self, times: int) -> int:
        return self._exchange(self.connections[:1], times, REQUEST_BYTES, ANSWER_BYTES)

    def download(self, times: int) -> int:
        return self._exchange(self.connections[:1], times, REQUEST_BYTES, BULK_BYTES)

    def upload(self, times: int) -> int:
        return self._exchange(self.connections[:1], times, BULK_BYTES, ANSWER_BYTES)

    def connect_briefly(self, batches: int) -> int:
        for _ in range(batches):
            with contextlib.ExitStack() as stack:
                self._exchange([stack.enter_context(self._connect()) for _ in range(BATCH)], 1, REQUEST_BYTES, ANSWER_BYTES, is_last=True)
        return batches * BATCH

    def _next_source(self) -> tuple[int, int, bytes]:
        address = next(self.new_addresses).packed
        if self.family.version == 4:
            return socket.SOL_IP, IP_PKTINFO, struct.pack("4x4s4x", address)
        return socket.IPPROTO_IPV6, socket.IPV6_PKTINFO, struct.pack("16s4x", address)

    def query(self, batches: int) -> int:
        """Each datagram comes from a new client."""
        with open_socket(self.family, socket.SOCK_DGRAM) as sender:
            for _ in range(batches):
                for source in [self._next_source() for _ in range(BATCH)]:
                    sender.sendmsg([bytes(QUERY_BYTES)], [source], 0, self.server)
                for _ in range(BATCH):
                    size, source = sender.recvfrom_into(self.buffer)
                    if (size, source[:2]) != (QUERY_BYTES, self.server):
                        raise ConnectionError(f"an answer of {size} bytes comes from {source[0]}")
        return batches * BATCH
