#!/usr/bin/env python3
"""New clients by UDP: one every 10 ms, each from a port of its own, and each asks once.

  new_clients.py HOST PORT SECONDS

Prints "begun", and at the end [[when it asked by the monotonic clock, the first word of the answer or null], ...].
"""

import json
import socket
import sys
import time

EVERY_S = 0.01
ANSWER_S = 1

host, port, seconds = sys.argv[1], int(sys.argv[2]), float(sys.argv[3])
clients = []
began = time.monotonic()
print("begun", flush=True)
for i in range(int(seconds / EVERY_S)):
    time.sleep(max(0.0, began + i * EVERY_S - time.monotonic()))
    client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    client.sendto(b"who is there?", (host, port))
    clients.append((time.monotonic(), client))

outcome = []
for asked, client in clients:
    client.settimeout(max(0.001, asked + ANSWER_S - time.monotonic()))
    try:
        outcome.append((asked, client.recv(100).decode().split()[0]))
    except OSError:
        outcome.append((asked, None))
print(json.dumps(outcome))
