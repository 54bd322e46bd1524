#!/usr/bin/env python3
"""A NAT in front of one UDP client that loses its mapping again and again: 127.0.0.1:PORT leads to HOST:PORT, from a new port after every BYTES
that came back, CHANGES times.

  rebinding_nat.py PORT HOST:PORT BYTES CHANGES

Prints "ready", and "changed" at each change. Ends after a minute of silence.
"""

import select
import socket
import sys


def open_outside(target):
    outside = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    outside.connect(target)
    return outside


def main():
    host, _, port = sys.argv[2].rpartition(":")
    target, every, changes = (host, int(port)), int(sys.argv[3]), int(sys.argv[4])
    inside = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    inside.bind(("127.0.0.1", int(sys.argv[1])))
    outside, client, received = open_outside(target), None, 0
    print("ready", flush=True)
    while readable := select.select([inside, outside], [], [], 60)[0]:
        if outside in readable:
            received += inside.sendto(outside.recv(65536), client)
        if inside in readable:
            data, client = inside.recvfrom(65536)
            if changes > 0 and received >= every:
                old, outside = outside, open_outside(target)
                old.close()
                changes, received = changes - 1, 0
                print("changed", flush=True)
            outside.send(data)


if __name__ == "__main__":
    main()
