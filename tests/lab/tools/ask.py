#!/usr/bin/env python3
"""Datagrams of these sizes to HOST:PORT, a server of the kind udp-echo, each when the one before was answered.

  ask.py HOST:PORT SIZE... [--ports N] [--without-df]

One after the other from N ports. What is lost on a busy machine is sent again, as clients do: of a datagram in many pieces all must arrive. An answer
must have every byte. {"names": who answered, a name for each datagram, "sent_again": [SIZE, ..]}
"""

import argparse
import json
import socket
import sys

IP_MTU_DISCOVER = 10
ATTEMPTS = 5


def ask(client, target, size, sent_again):
    data = bytes(i * 3 & 255 for i in range(size))
    for _ in range(ATTEMPTS):
        client.sendto(data, target)
        try:
            while True:
                name, _, said = client.recv(65536).partition(b" ")
                if said == data:  # and no late answer to what was sent before
                    return name.decode()
        except TimeoutError:
            sent_again.append(size)
    sys.exit(f"{size} bytes were not answered {ATTEMPTS} times")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("target")
    parser.add_argument("sizes", type=int, nargs="+")
    parser.add_argument("--ports", type=int, default=1)
    parser.add_argument("--without-df", action="store_true")
    args = parser.parse_args()
    host, _, port = args.target.rpartition(":")
    names, sent_again = [], []
    for _ in range(args.ports):
        with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.settimeout(2)
            if args.without_df:
                client.setsockopt(socket.IPPROTO_IP, IP_MTU_DISCOVER, 0)
            names += [ask(client, (host, int(port)), size, sent_again) for size in args.sizes]
    print(json.dumps({"names": names, "sent_again": sent_again}))


if __name__ == "__main__":
    main()
