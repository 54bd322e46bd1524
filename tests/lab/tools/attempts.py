#!/usr/bin/env python3
"""Opens a TCP connection to HOST:PORT every --interval seconds, asks for a page on it, and closes it, for --seconds or until SIGTERM.
With --udp it sends a datagram instead, each from a port of its own, and waits for an answer.
With --first-port no TCP port is used twice: they count up from there.

{"n": 400, "failed": [[begun, took, "why"], ...]}: begun is seconds since 1970. An attempt that has not ended after --patience has failed.
"""

import argparse
import asyncio
import json
import signal
import time


async def attempt(host, port, patience, local_port):
    async def ask():
        reader, writer = await asyncio.open_connection(host, port, local_addr=("0.0.0.0", local_port) if local_port else None)
        try:
            writer.write(f"GET / HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode())
            if b" 200 " not in await reader.readline():
                raise ConnectionError("no answer")
        finally:
            writer.close()
    await asyncio.wait_for(ask(), patience)


class Question(asyncio.DatagramProtocol):
    def __init__(self):
        self.answer = asyncio.get_running_loop().create_future()

    def datagram_received(self, data, addr):
        if not self.answer.done():
            self.answer.set_result(data)


async def attempt_udp(host, port, patience):
    transport, question = await asyncio.get_running_loop().create_datagram_endpoint(Question, remote_addr=(host, port))
    try:
        transport.sendto(b"who is there?")
        await asyncio.wait_for(question.answer, patience)
    finally:
        transport.close()


async def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("target")
    parser.add_argument("--interval", type=float, default=0.005)
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--patience", type=float, default=0.5)
    parser.add_argument("--udp", action="store_true")
    parser.add_argument("--first-port", type=int)
    args = parser.parse_args()
    host, port = args.target.rsplit(":", 1)
    ended = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, ended.set)
    failed, tasks = [], []

    async def one(number):
        begun = time.time()
        try:
            if args.udp:
                await attempt_udp(host, int(port), args.patience)
            else:
                await attempt(host, int(port), args.patience, args.first_port and args.first_port + number)
        except (OSError, asyncio.TimeoutError) as error:
            failed.append([begun, time.time() - begun, type(error).__name__])

    print("ready", flush=True)
    began = time.monotonic()
    while not ended.is_set() and time.monotonic() - began < args.seconds:
        tasks.append(asyncio.ensure_future(one(len(tasks))))
        due = began + len(tasks) * args.interval
        try:
            await asyncio.wait_for(ended.wait(), max(0, due - time.monotonic()))
        except asyncio.TimeoutError:
            pass
    await asyncio.gather(*tasks)
    print(json.dumps({"n": len(tasks), "failed": failed}))


asyncio.run(main())
