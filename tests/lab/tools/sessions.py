#!/usr/bin/env python3
"""Keeps sessions with peer_server.py going, and opens new ones beside them. Prints "open" once all are, and at SIGTERM what became of them.

  sessions.py N PORT ADDRESS...

For each address N connections of TCP and N sockets of UDP, and one more connection every 20 ms. A session is lost when it fails, is not answered for
30 s, or when its server sees it come from another address or port. {"sessions": N, "new": N, "lost": [TEXT, ...], "longest_gap_ms": ...}
"""

import asyncio
import json
import random
import resource
import signal
import socket
import sys
import time

PATIENCE_S = 30
PAUSE_S = 1.0  # at most


class Sessions:
    def __init__(self, port):
        self.port = port
        self.lost = []
        self.longest_gap = 0.0
        self.n_open = 0
        self.n_new = 0
        self.is_over = False

    async def repeat(self, ask):
        """Until the end, and once more."""
        self.n_open += 1
        while True:
            is_last = self.is_over
            began = time.monotonic()
            await asyncio.wait_for(ask(), PATIENCE_S)
            self.longest_gap = max(self.longest_gap, time.monotonic() - began)
            if is_last:
                return
            await asyncio.sleep(random.uniform(0, PAUSE_S))

    async def tcp(self, address, lasts=True):
        reader, writer = await asyncio.wait_for(asyncio.open_connection(address, self.port), PATIENCE_S)

        async def ask():
            writer.write(b"?" * 3000)
            await reader.readexactly(3000)

        await asyncio.wait_for(reader.readline(), PATIENCE_S)
        await (self.repeat(ask) if lasts else asyncio.wait_for(ask(), PATIENCE_S))
        self.n_new += not lasts
        writer.close()

    async def udp(self, address):
        seen = set()
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as own:
            own.setblocking(False)
            own.connect((address, self.port))

            async def ask():
                while True:
                    own.send(b"?")
                    try:
                        seen.add(await asyncio.wait_for(asyncio.get_running_loop().sock_recv(own, 100), 0.3))
                        break
                    except asyncio.TimeoutError:
                        continue  # datagrams are lost while the VM stands still
                if len(seen) > 1:
                    raise ValueError(f"seen as {sorted(seen)}")

            await asyncio.wait_for(ask(), PATIENCE_S)
            await self.repeat(ask)

    async def watch(self, what, session):
        try:
            await session
        except (OSError, EOFError, ValueError, asyncio.TimeoutError) as error:
            self.lost.append(f"{what}: {error!r}")


async def main():
    n, addresses = int(sys.argv[1]), sys.argv[3:]
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    all_of = Sessions(int(sys.argv[2]))
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, setattr, all_of, "is_over", True)
    tasks = [asyncio.create_task(all_of.watch(f"{kind.__name__} {address}", kind(address)))
             for address in addresses for kind in (all_of.tcp, all_of.udp) for _ in range(n)]
    while all_of.n_open + len(all_of.lost) < len(tasks):
        await asyncio.sleep(0.01)
    print("open", flush=True)
    while not all_of.is_over:
        address = random.choice(addresses)
        tasks.append(asyncio.create_task(all_of.watch(f"new {address}", all_of.tcp(address, lasts=False))))
        await asyncio.sleep(0.02)
    await asyncio.gather(*tasks)
    print(json.dumps({"sessions": all_of.n_open, "new": all_of.n_new, "lost": all_of.lost[:20], "longest_gap_ms": round(all_of.longest_gap * 1000)}))


asyncio.run(main())
