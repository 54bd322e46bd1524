#!/usr/bin/env python3
"""Holds HTTP connections to servers that answer with their names. Each connection sends a request a second, and they take turns.

  held_requests.py ADDRESS PORT CONNECTIONS

It prints a report when all are open, and one for each line of its input. The line names the servers whose connections to give up.
A report waits until every other connection has broken, or got the answer to a new request:

  {"held": {SERVER: N}, "broken": {"SERVER: WHY": N}, "longest_wait_s": SECONDS SINCE THE LAST REPORT}
"""

import asyncio
import collections
import json
import sys
import time

EVERY_S = 1
PATIENCE_S = 30


class Connection:
    def __init__(self, address, port, phase_s):
        self.server = self.failure = None
        self.proven_s = 0  # when it sent the last request that was answered
        self.longest_wait_s = 0
        self.task = asyncio.create_task(self.hold(address, port, phase_s))

    async def hold(self, address, port, phase_s):
        stream = None
        try:
            while True:
                await asyncio.sleep((phase_s - time.monotonic()) % EVERY_S)
                sent_s = time.monotonic()
                async with asyncio.timeout(PATIENCE_S):
                    reader, writer = stream = stream or await asyncio.open_connection(address, port)
                    writer.write(b"GET / HTTP/1.1\r\nHost: test\r\n\r\n")
                    await reader.readuntil(b"\r\n\r\n")
                    self.server = (await reader.readuntil(b"\n")).decode().strip()
                self.proven_s = sent_s
                self.longest_wait_s = max(self.longest_wait_s, time.monotonic() - sent_s)
        except (OSError, EOFError) as error:
            self.failure = f"{self.server}: {type(error).__name__}"


async def report(connections):
    began_s = time.monotonic()
    while not all(one.failure or one.proven_s > began_s for one in connections):
        await asyncio.sleep(0.05)
    print(json.dumps({"held": collections.Counter(one.server for one in connections if not one.failure),
                      "broken": collections.Counter(one.failure for one in connections if one.failure),
                      "longest_wait_s": max((one.longest_wait_s for one in connections), default=0)}), flush=True)
    for one in connections:
        one.longest_wait_s = 0


async def main(address, port, n):
    connections = [Connection(address, port, EVERY_S * i / n) for i in range(n)]
    await report(connections)
    while line := await asyncio.to_thread(sys.stdin.readline):
        for lost in [one for one in connections if one.server in line.split()]:
            lost.task.cancel()
            connections.remove(lost)
        await report(connections)


asyncio.run(main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3])))
