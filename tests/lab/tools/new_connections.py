#!/usr/bin/env python3
"""Opens a new HTTP connection to each target every 50 ms. One fails unless it is answered before TCP would repeat its SYN.

  new_connections.py [--every S] [--patience S] ADDRESS:PORT...

For each line of its input, it waits until 40 further connections in a row to every target were answered, or 90 s have passed. It then prints the connections
that have ended since the last report. Times are those of the monotonic clock, at which a connection began:

  {TARGET: {"answered": N, "failed": [TIME, ...], "is_steady": BOOLEAN, "by_server": {BODY: N}, "errors": [[TIME, TIME OF THE END, WHY], ...],
            "stalled_s": THE LONGEST TIME FOR WHICH THIS PROGRAM DID NOT RUN}}

With --patience, a late connection goes on for so long, as a real client's would. The errors are those failures that never got an answer.
"""

import argparse
import asyncio
import collections
import contextlib
import errno
import json
import os
import sys
import time

POLL_S = 0.05
ANSWER_S = 0.95
STREAK = 40  # if a third of them fail, 40 succeed in a row once in ten million tries
DEADLINE_S = 90


class Target:
    def __init__(self, text: str, every_s: float, patience_s: float) -> None:
        self.address, _, self.port = text.rpartition(":")
        self.every_s, self.patience_s = every_s, patience_s
        self.pending: set[float] = set()
        self.forget()
        self.task = asyncio.create_task(self.keep_connecting())

    def forget(self) -> None:
        self.answered: list[float] = []
        self.failed: list[float] = []
        self.errors: list[tuple[float, float, str]] = []
        self.by_server: collections.Counter[str] = collections.Counter()
        self.stalled_s = 0.0

    async def keep_connecting(self) -> None:
        async with asyncio.TaskGroup() as connections:
            while True:
                connections.create_task(self.connect())
                due_s = time.monotonic() + self.every_s
                await asyncio.sleep(self.every_s)
                self.stalled_s = max(self.stalled_s, time.monotonic() - due_s)

    async def ask(self) -> str:
        reader, writer = await asyncio.open_connection(self.address, int(self.port))
        try:
            writer.write(b"GET / HTTP/1.0\r\n\r\n")
            head, _, body = (await reader.read()).partition(b"\r\n\r\n")
        finally:
            writer.close()
        if not head.startswith(b"HTTP/1.1 200"):
            raise ConnectionError
        return body.decode(errors="replace").strip()

    async def connect(self) -> None:
        began_s = time.monotonic()
        self.pending.add(began_s)
        try:
            async with asyncio.timeout(self.patience_s):
                server = await self.ask()
            self.by_server[server] += 1
            is_prompt = time.monotonic() - began_s < ANSWER_S
        except OSError as error:
            self.errors.append((began_s, time.monotonic(), errno.errorcode.get(error.errno or 0, type(error).__name__)))
            is_prompt = False
        self.pending.discard(began_s)
        (self.answered if is_prompt else self.failed).append(began_s)

    def is_steady(self, since_s: float) -> bool:
        """Counts only connections that are so old that none before them can still fail."""
        first_s, last_s = max([since_s, *self.failed]), min([time.monotonic() - ANSWER_S - POLL_S, *self.pending])
        return sum(first_s < began_s < last_s for began_s in self.answered) >= STREAK


async def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("targets", nargs="+")
    parser.add_argument("--every", type=float, default=0.05)
    parser.add_argument("--patience", type=float, default=ANSWER_S)
    args = parser.parse_args()
    with contextlib.suppress(PermissionError):
        os.setsid()  # Linux shares the CPUs among sessions first, and a client that waits behind its test would report an outage
    targets = {name: Target(name, args.every, args.patience) for name in args.targets}
    while await asyncio.to_thread(sys.stdin.readline):
        since_s = time.monotonic()
        deadline_s = since_s + DEADLINE_S
        while not all(one.is_steady(since_s) for one in targets.values()) and time.monotonic() < deadline_s:
            await asyncio.sleep(POLL_S)
        print(json.dumps({name: {"answered": len(one.answered), "failed": one.failed, "is_steady": one.is_steady(since_s),
                                 "by_server": one.by_server, "errors": one.errors, "stalled_s": one.stalled_s} for name, one in targets.items()}), flush=True)
        for one in targets.values():
            one.forget()


asyncio.run(main())
