#!/usr/bin/env python3
"""A VM with a cable to each of two hosts. For each line on standard input, the name of an interface, it announces itself there as QEMU does, and prints
the milliseconds until the first datagram to PORT arrives on that interface.

  cable.py MAC PORT
"""

import socket
import struct
import sys
import time

ETH_P_IP = 0x0800
SO_TIMESTAMPNS = 35
PATIENCE_S = 10


def arrive(interface: str, mac: bytes, port: int) -> float:
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as card:
        card.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
        card.bind((interface, ETH_P_IP))
        card.settimeout(PATIENCE_S)
        rarp = (b"\xff" * 6 + mac + bytes.fromhex("8035 0001 0800 0604 0003") + 2 * (mac + bytes(4))).ljust(60, b"\0")
        sent = time.time_ns()
        card.sendto(rarp, (interface, 0x8035))
        while True:
            frame, stamps, _, _ = card.recvmsg(100, 64)
            if frame[23] == socket.IPPROTO_UDP and frame[36:38] == port.to_bytes(2, "big"):
                seconds, nanoseconds = struct.unpack("qq", stamps[0][2])
                return float(seconds * 10**9 + nanoseconds - sent) / 1e6


print("ready", flush=True)
for line in sys.stdin:
    print(arrive(line.strip(), bytes.fromhex(sys.argv[1].replace(":", "")), int(sys.argv[2])), flush=True)
