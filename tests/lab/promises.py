"""What clients of a VIP may rely on, as checks against servers of tools/named_echo.py. test_surroundings.py runs them."""

import concurrent.futures
import random
import socket
import time

from harness import namespaces
from setns import inside

SHORT, LONG, UDP, FRAGMENTS = "short TCP", "long TCP", "UDP", "fragments"
TRAFFIC = (SHORT, LONG, UDP, FRAGMENTS)
N_NEW, N_HELD = 24, 12  # for each VIP. If a third of the new connections fail, all succeed once in 17,000 rounds
SHORT_BYTES, LONG_BYTES, FRAGMENTED_BYTES = 200, 200000, 3000
ANSWER_S = 2  # for a new connection or a datagram. A round with a later answer is repeated


class Broken(Exception):
    """A promise is broken, and waiting cannot mend that."""


class Flow:
    """A socket, and the server that has answered it first."""

    def __init__(self, target, kind):
        self.target = target
        self.server = None
        self.socket = socket.socket(socket.AF_INET6 if ":" in target[0] else socket.AF_INET, kind)
        self.socket.settimeout(ANSWER_S)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def answered_by(self, name):
        if self.server not in (None, name):
            raise Broken(f"a flow to {self.target} has moved from {self.server} to {name}")
        self.server = name


class Stream(Flow):
    def __init__(self, target):
        super().__init__(target, socket.SOCK_STREAM)

    def read(self, n_bytes):
        data = b""
        while len(data) < n_bytes:
            part = self.socket.recv(n_bytes - len(data))
            if not part:
                raise ConnectionError("closed by the server")
            data += part
        return data

    def echo(self, n_bytes):
        if self.server is None:
            self.socket.connect(self.target)
            greeting = b""
            while not greeting.endswith(b"\n"):
                greeting += self.read(1)
            self.answered_by(greeting.decode().strip())
        for start in range(0, n_bytes, 50000):  # no more than the buffers hold
            data = random.randbytes(min(50000, n_bytes - start))
            self.socket.sendall(data)
            if self.read(len(data)) != data:
                raise Broken(f"{self.server} behind {self.target} has sent other bytes")


class Datagrams(Flow):
    def __init__(self, target):
        super().__init__(target, socket.SOCK_DGRAM)
        self.socket.connect(target)

    def echo(self, n_bytes):
        data = random.randbytes(n_bytes)
        self.socket.send(data)
        while True:  # answers to earlier datagrams may come first
            name, _, answer = self.socket.recv(1 << 16).partition(b"\n")
            if answer == data:
                self.answered_by(name.decode())
                return


class Clients:
    """The clients of these (VIP, port), in one network namespace."""

    def __init__(self, namespace, targets, udp_may_move=False):
        self.udp_may_move = udp_may_move
        self.targets = targets
        self.threads = concurrent.futures.ThreadPoolExecutor(N_NEW * len(targets))
        self.network = f"{namespaces.NETNS_DIR}/{namespace}"
        self.held = {LONG: [], UDP: []}

    def close(self):
        self.threads.shutdown()
        for flow in (*self.held[LONG], *self.held[UDP]):
            flow.socket.close()

    def give_up(self, server):
        """Closes the flows of a server that is lost."""
        for flows in self.held.values():
            for flow in [flow for flow in flows if flow.server == server]:
                flow.socket.close()
                flows.remove(flow)

    def check(self, promise, servers, timeout_s):
        """Returns how the promise is broken, or "". New flows must reach only these servers.

        New flows and datagrams get further rounds until the time is up, since a site needs a moment after a change."""
        deadline = time.monotonic() + timeout_s
        while True:
            try:
                self.try_once(promise, servers, timeout_s)
                return ""
            except Broken as error:
                return str(error)
            except OSError as error:
                if time.monotonic() > deadline:
                    return str(error)

    def try_once(self, promise, servers, timeout_s):
        kind = Stream if promise in (SHORT, LONG) else Datagrams
        if promise not in self.held:
            n_bytes = SHORT_BYTES if promise == SHORT else FRAGMENTED_BYTES
            self.for_each(lambda target: self.visit(kind, target, n_bytes, servers), self.targets * N_NEW)
            return
        if not self.held[promise]:
            self.held[promise] = self.for_each(kind, self.targets * N_HELD)
        self.for_each(lambda flow: self.stream(flow, timeout_s) if promise == LONG else self.ask_often(flow), self.held[promise])

    def for_each(self, work, items):
        """Waits for all, and then raises the worst failure."""
        def work_inside(item):
            with inside(self.network):
                return work(item)

        futures = [self.threads.submit(work_inside, item) for item in items]
        failures = [(future.exception(), getattr(item, "target", item)) for future, item in zip(futures, items) if future.exception()]
        for error, _ in failures:
            if not isinstance(error, OSError):
                raise error
        if failures:
            raise OSError(f"{len(failures)} of {len(items)} fail, to {' and '.join(sorted({target[0] for _, target in failures}))}: {failures[0][0]}")
        return [future.result() for future in futures]

    @staticmethod
    def visit(kind, target, n_bytes, servers):
        with kind(target) as flow:
            flow.echo(n_bytes)
        if flow.server not in servers:
            raise OSError(f"{flow.server} has answered, which is not a backend")

    @staticmethod
    def stream(flow, timeout_s):
        flow.socket.settimeout(timeout_s)
        try:
            flow.echo(LONG_BYTES)
        except OSError as error:
            raise Broken(f"a connection to {flow.server or 'no server'} behind {flow.target}: {error}") from error

    def ask_often(self, flow):
        for _ in range(12):  # enough for the flow cache to learn the flow
            if self.udp_may_move:
                flow.server = None
            flow.echo(SHORT_BYTES)
