#!/usr/bin/env python3
"""Packets that nobody wants answered, to HOST:PORT, --rate a second, for --seconds or until SIGTERM.

  flood.py syn|udp|mixed|ping|fragments HOST:PORT [--rate N] [--seconds S] [--sources PREFIX]

Each has another source address of the prefix, and another port. {"sent": N, "began": seconds since 1970, "seconds": S}
"""

import argparse
import ipaddress
import json
import random
import signal
import socket
import struct
import time

from raw_send import checksum, ipv4, tcp_syn, udp

N_PACKETS = 4096  # made beforehand, sent in turn
TURN_S = 0.0005


def ping(source, host):
    return ipv4(source, host, socket.IPPROTO_ICMP, struct.pack("!BxH4x", 8, checksum(b"\x08")))


def in_two_fragments(packet, identification):
    """The kernel fills in the lengths and the checksums of the headers."""
    return [packet[:4] + struct.pack("!HH", identification, field) + packet[8:20] + piece for field, piece in ((0x2000, packet[20:28]), (1, packet[28:]))]


def make_packets(kind, sources, host, port):
    network = ipaddress.ip_network(sources)
    dice = random.Random(1)
    packets = []
    for i in range(N_PACKETS):
        source = str(network[dice.randrange(network.num_addresses)])
        source_port = dice.randrange(1024, 65536)
        is_syn = kind == "syn" or (kind == "mixed" and i % 2 == 0)
        if kind == "ping":
            packets.append(ping(source, host))
        elif kind == "fragments":
            packets += in_two_fragments(udp(source, host, port, source_port=source_port), i + 1)
        else:
            packets.append(tcp_syn(source, host, port, source_port) if is_syn else udp(source, host, port, source_port=source_port))
    return packets


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("kind", choices=("syn", "udp", "mixed", "ping", "fragments"))
    parser.add_argument("target")
    parser.add_argument("--rate", type=int, default=1000)
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--sources", default="198.18.0.0/15")  # those of benchmarks (RFC 2544)
    args = parser.parse_args()
    host, port = args.target.rsplit(":", 1)
    packets = make_packets(args.kind, args.sources, host, int(port))
    ended = []
    signal.signal(signal.SIGTERM, lambda *_: ended.append(True))
    raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
    print("ready", flush=True)
    began, n, allowed = time.time(), 0, 0.0
    last = start = time.monotonic()
    while not ended and last - start < args.seconds:
        time.sleep(TURN_S)
        now = time.monotonic()
        allowed = min(allowed + (now - last) * args.rate, args.rate / 50)  # what a busy machine held up is not made up for at once
        last = now
        for _ in range(int(allowed)):
            raw.sendto(packets[n % N_PACKETS], (host, 0))
            n += 1
        allowed -= int(allowed)
    print(json.dumps({"sent": n, "began": began, "seconds": last - start}))


main()
