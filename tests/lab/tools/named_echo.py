#!/usr/bin/env python3
"""An echo server for TCP and UDP that says who it is. Prints "ready" once it listens, and serves until it is killed.

  named_echo.py NAME PORT ADDRESS...

A TCP connection gets NAME and a newline, and then its own bytes. A datagram comes back behind NAME and a newline.
"""

import contextlib
import socket
import sys
import threading
from collections.abc import Callable


def in_thread(work: Callable[[socket.socket], None], endpoint: socket.socket) -> None:
    threading.Thread(target=work, args=(endpoint,)).start()


def echo_stream(connection: socket.socket) -> None:
    with connection, contextlib.suppress(OSError):
        connection.sendall(GREETING)
        while data := connection.recv(1 << 16):
            connection.sendall(data)


def accept_all(listener: socket.socket) -> None:
    while True:
        in_thread(echo_stream, listener.accept()[0])


def echo_datagrams(server: socket.socket) -> None:
    while True:
        with contextlib.suppress(OSError):
            data, peer = server.recvfrom(1 << 16)
            server.sendto(GREETING + data, peer)


GREETING, PORT = f"{sys.argv[1]}\n".encode(), int(sys.argv[2])
for address in sys.argv[3:]:
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    datagrams = socket.socket(family, socket.SOCK_DGRAM)
    datagrams.bind((address, PORT))
    in_thread(echo_datagrams, datagrams)
    in_thread(accept_all, socket.create_server((address, PORT), family=family, backlog=512))
print("ready", flush=True)
