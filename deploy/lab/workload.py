#!/usr/bin/env python3
"""A service with a limited capacity, and clients that arrive at random. The demo, the tests and a benchmark use both.

  workload.py serve NAME PORT[:MEAN_MS]...
      Each port has four workers. A request occupies one for a random time with this mean. With a mean of 0, the port answers "error" at once.
      Prints "ready" when it listens.
  workload.py ask HOST:PORT --rate N --seconds S [--skip S] [--seed N]
      Makes one request on each connection, and prints a JSON object about those that began after --skip:
      {"requests": N, "timed_out": N, "failed": N, "p50_ms": N, "p99_ms": N, "by_backend": {NAME: N}}
      A request times out after 5 s. One that times out or fails counts with 5 s in the percentiles.
"""

import argparse
import asyncio
import collections
import contextlib
import json
import random
import resource
import time
from typing import NamedTuple

WORKERS = 4
TIMEOUT_S = 5


class Outcome(NamedTuple):
    result: str  # "done", "failed" or "timed_out"
    backend: str
    seconds: float


async def listen(name: str, port: int, mean_s: float) -> asyncio.AbstractServer:
    workers = asyncio.Semaphore(WORKERS)

    async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            if not await reader.readline():
                return
            if mean_s > 0:
                async with workers:
                    if not reader.at_eof():  # its client has given up
                        await asyncio.sleep(random.expovariate(1 / mean_s))
            writer.write(f"{name} {'done' if mean_s > 0 else 'error'}\n".encode())

    return await asyncio.start_server(handle, port=port, backlog=4096)


async def serve(args: argparse.Namespace) -> None:
    ports = [text.partition(":") for text in args.ports]
    servers = [await listen(args.name, int(port), float(mean_ms or 100) / 1000) for port, _, mean_ms in ports]
    print("ready", flush=True)
    await servers[0].serve_forever()


async def exchange(host: str, port: int) -> list[str]:
    reader, writer = await asyncio.open_connection(host, port)
    with contextlib.closing(writer):
        writer.write(b"work\n")
        return (await reader.readline()).decode().split()


async def request(host: str, port: int) -> Outcome:
    began = time.monotonic()
    try:
        answer = await asyncio.wait_for(exchange(host, port), TIMEOUT_S)
    except asyncio.TimeoutError:
        return Outcome("timed_out", "", TIMEOUT_S)
    except OSError:
        answer = []
    if answer[1:] == ["done"]:
        return Outcome("done", answer[0], time.monotonic() - began)
    return Outcome("failed", answer[0] if answer else "", TIMEOUT_S)


async def ask(args: argparse.Namespace) -> None:
    host, _, port = args.target.rpartition(":")
    arrivals, began, due = random.Random(args.seed), time.monotonic(), 0.0
    skipped: list[asyncio.Task[Outcome]] = []
    counted: list[asyncio.Task[Outcome]] = []
    while (due := due + arrivals.expovariate(args.rate)) < args.seconds:
        await asyncio.sleep(began + due - time.monotonic())
        (counted if due >= args.skip else skipped).append(asyncio.create_task(request(host.strip("[]"), int(port))))
    outcomes = await asyncio.gather(*counted)
    await asyncio.gather(*skipped)
    times = sorted(outcome.seconds for outcome in outcomes)
    results = collections.Counter(outcome.result for outcome in outcomes)
    backends = collections.Counter(outcome.backend for outcome in outcomes if outcome.backend)
    print(json.dumps({"requests": len(times), "timed_out": results["timed_out"], "failed": results["failed"],
                      "p50_ms": round(1000 * times[len(times) // 2]), "p99_ms": round(1000 * times[len(times) * 99 // 100]),
                      "by_backend": dict(sorted(backends.items()))}))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(required=True)
    server = commands.add_parser("serve")
    server.add_argument("name")
    server.add_argument("ports", nargs="+")
    server.set_defaults(run=serve)
    client = commands.add_parser("ask")
    client.add_argument("target")
    client.add_argument("--rate", type=float, required=True)
    client.add_argument("--seconds", type=float, required=True)
    client.add_argument("--skip", type=float, default=0)
    client.add_argument("--seed", type=int, default=1)
    client.set_defaults(run=ask)
    args = parser.parse_args()
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    asyncio.run(args.run(args))


if __name__ == "__main__":
    main()
