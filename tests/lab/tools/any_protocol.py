#!/usr/bin/env python3
"""Packets of any IP protocol, by raw sockets.

  any_protocol.py serve PROTOCOL...          answers each packet that holds a question; prints "ready" once it listens
  any_protocol.py ask ADDRESS PROTOCOL...    {"answered": [PROTOCOL, ...]}: those whose answer came from ADDRESS, small and in fragments

UDP-Lite and DCCP carry a checksum over the addresses, and a packet with a wrong one is passed over.
"""

import json
import select
import socket
import struct
import sys
import time

WITH_PSEUDO_HEADER = (33, 136)
HEADER = struct.pack("!HHHH", 4000, 4000, 0, 0) + bytes(16)
PATIENCE_S = 10


def family_of(address):
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def checksum(source, destination, protocol, data):
    pseudo = b"".join(socket.inet_pton(family_of(address), address) for address in (source, destination)) + struct.pack("!II", len(data), protocol)
    return -int.from_bytes(pseudo + data, "big") % 0xffff


def source_for(address):
    with socket.socket(family_of(address), socket.SOCK_DGRAM) as probe:
        probe.connect((address, 9))
        return probe.getsockname()[0]


def send(raw, address, text):
    data = HEADER + text
    if raw.proto in WITH_PSEUDO_HEADER:
        data = data[:6] + struct.pack("!H", checksum(source_for(address), address, raw.proto, data) or 0xffff) + data[8:]
    raw.sendto(data, (address, 0))


def receive(raw):
    """The sender and the text; no text when the checksum is wrong."""
    data, (sender, *_) = raw.recvfrom(65535)
    if raw.family == socket.AF_INET:
        data = data[(data[0] & 15) * 4:]
    is_damaged = raw.proto in WITH_PSEUDO_HEADER and checksum(sender, source_for(sender), raw.proto, data) != 0
    return sender, b"" if is_damaged else data[len(HEADER):]


def serve(protocols):
    sockets = [socket.socket(family, socket.SOCK_RAW, protocol) for family in (socket.AF_INET, socket.AF_INET6) for protocol in protocols]
    print("ready", flush=True)
    while True:
        for raw in select.select(sockets, [], [])[0]:
            sender, text = receive(raw)
            if text.startswith(b"??"):
                send(raw, sender, text.replace(b"?", b"!"))


def is_answered(address, protocol, size):
    deadline = time.monotonic() + PATIENCE_S
    with socket.socket(family_of(address), socket.SOCK_RAW, protocol) as raw:
        send(raw, address, b"?" * size)
        while select.select([raw], [], [], max(0, deadline - time.monotonic()))[0]:
            if receive(raw) == (address, b"!" * size):
                return True
    return False


def main():
    if sys.argv[1] == "serve":
        serve([int(word) for word in sys.argv[2:]])
    protocols = [int(word) for word in sys.argv[3:]]
    print(json.dumps({"answered": [protocol for protocol in protocols if all(is_answered(sys.argv[2], protocol, size) for size in (40, 4000))]}))


if __name__ == "__main__":
    main()
