"""Clients of pod_server.py."""

import collections
import itertools
import random
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness import eventually
from kubernetes.programs import inside

PATIENCE_S = 20

Answer = collections.namedtuple("Answer", "pod client port")  # the client's address and port, as the pod sees them


def connect(network, address, port=80, udp=False, timeout_s=PATIENCE_S):
    """Returns the socket and the pod's Answer."""
    with inside(network):
        client = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM if udp else socket.SOCK_STREAM)
    try:
        client.settimeout(timeout_s)
        client.connect((address, port))
        if udp:
            client.send(b"\n")
        pod, seen, seen_port = client.recv(256).decode().split()
    except (OSError, ValueError) as error:
        client.close()
        raise AssertionError(f"{'UDP' if udp else 'TCP'} port {port} of {address} does not answer: {error!r}") from None
    return client, Answer(pod, seen, int(seen_port))


def ask(*arguments, **more):
    client, answer = connect(*arguments, **more)
    client.close()
    return answer


def echo(network, address, n_bytes, udp=False):
    """Sends random bytes as one stream or datagram, and checks that they return."""
    data = random.randbytes(n_bytes)
    client, _ = connect(network, address, udp=udp)
    with client, client.makefile("rb") as stream, ThreadPoolExecutor(1) as sender:
        sender.submit(client.sendall, data)
        returned = client.recv(65536).partition(b"\n")[2] if udp else stream.read(n_bytes)
    assert returned == data, f"{address} returns {len(returned)} bytes that differ from the {n_bytes} sent"


class Held:
    """TCP connections that stay open. `broken` counts them by the reason."""

    def __init__(self, network, address):
        self.network, self.address = network, address
        self.clients = []
        self.pods, self.broken = collections.Counter(), collections.Counter()
        self.numbers = itertools.count()

    def open(self, n):
        for _ in range(n):
            client, answer = connect(self.network, self.address)
            self.clients.append(client)
            self.pods[answer.pod] += 1

    def close(self):
        while self.clients:
            self.clients.pop().close()

    def _break(self, client, error):
        self.broken[type(error).__name__] += 1
        self.clients.remove(client)
        client.close()

    def send(self):
        """Sends a word of its own on each connection, and returns what receive() needs."""
        sent = {}
        for client in list(self.clients):
            word = b"%08d" % next(self.numbers)
            try:
                client.sendall(word)
                sent[client] = word
            except OSError as error:
                self._break(client, error)
        return sent

    def receive(self, sent):
        deadline = time.monotonic() + PATIENCE_S
        for client, word in sent.items():
            try:
                client.settimeout(max(deadline - time.monotonic(), 0.001))
                if client.recv(len(word)) != word:
                    raise ConnectionError
            except OSError as error:
                self._break(client, error)

    def talk(self):
        self.receive(self.send())


class Arrivals:
    """New connections. Each has its own thread, so that a slow one does not delay the next."""

    def __init__(self, network, address):
        self.network, self.address = network, address
        self.pool = ThreadPoolExecutor(500)
        self.attempts = []

    def _seconds(self):
        began = time.monotonic()
        ask(self.network, self.address)
        return time.monotonic() - began

    def add(self):
        self.attempts.append(self.pool.submit(self._seconds))

    def failures(self):
        """Waits for the last one."""
        return [str(attempt.exception()) for attempt in self.attempts if attempt.exception()]

    def slowest_s(self):
        return max(attempt.result() for attempt in self.attempts if not attempt.exception())


class Repeating:
    """Calls a function again and again, in a thread, during a `with` block."""

    def __init__(self, function, pause_s):
        self.function, self.pause_s = function, pause_s
        self.n_calls = 0
        self.is_over = threading.Event()
        self.outcome = None

    def _run(self):
        while not self.is_over.wait(self.pause_s):
            self.function()
            self.n_calls += 1

    def __enter__(self):
        self.outcome = ThreadPoolExecutor(1).submit(self._run)
        return self

    def __exit__(self, *_):
        self.is_over.set()
        self.outcome.result()

    def wait_for_call(self):
        """Waits until a call has both begun and ended."""
        wanted = self.n_calls + 2
        eventually(lambda: self.n_calls >= wanted or self.outcome.done(), "another call")
