"""The part that charges the balancer alone for small packets, with many flows and VIPs."""

import functools
import os
import random
from dataclasses import dataclass
from typing import Callable, Iterator

from . import frames, generator, paths, peers, rounds, threads
from .cells import Cell
from .family import Address, Family
from .generator import Result, Stream
from .options import Options
from .testbed import testbed

NANOSECONDS = rounds.Unit("ns", 1)
PACKETS_PER_TURN = 6400
WARM_UP_PER_VIP = 40
N_BACKENDS = 10
UNREACHED_LIMIT = {"limits": {"pps": 50_000_000}}


@dataclass(frozen=True)
class Load:
    first_vip: int
    n_vips: int
    n_flows: int
    has_limit: bool = False
    make_stray: Callable[[Address, Address], bytes] | None = None  # the muxes get these packets, and nftables the usual ones


LOADS = {
    "packet": Load(1, 1, 1000),
    "many-flows": Load(2, 1, 100_000),
    "limit": Load(3, 1, 1000, has_limit=True),
    "many-vips": Load(4, 5000, 100_000),
    "ping": Load(1, 1, 1000, make_stray=frames.smallest_ping),
    "closed-port": Load(1, 1, 1000, make_stray=frames.datagram_to_closed_port),
    "fragment": Load(1, 1, 1000, make_stray=frames.first_fragment_to_closed_port),
}


def backends_of(family: Family, vip_number: int) -> list[Address]:
    """Each VIP has another set."""
    return [family.backends[i] for i in random.Random(vip_number).sample(range(1, 251), N_BACKENDS)]


def send_turn(stream: Stream, n: int) -> int:
    stream.prepare()
    stream.send(n)
    return generator.wait_for_arrivals([stream])


def send_strays(stream: Stream, n: int) -> int:
    """The mux preempts the generator, so it has the packets when they are sent. Its counters confirm that later."""
    stream.prepare()
    stream.send(n)
    return stream.n_awaited


def measure(options: Options, family: Family) -> Iterator[Cell]:
    with testbed(options, family, options.variants) as bed, bed.fabric.entered():
        nat = peers.add_router(bed)
        balancers = {"nftables": paths.forwarding(nat)} | {v.name: paths.mux(bed, node, v) for v, node in zip(options.variants, bed.servers)}
        generator.install(bed, [nat, *bed.servers])
        for node in (nat, *bed.servers):  # the generator never sleeps, so all others must preempt it
            node.threads.append(node.receive_in_thread("eth0", os.SCHED_FIFO))
            bed.fabric.receive_in_thread(bed.port_name(node), os.SCHED_FIFO)
            for worker in node.workers:
                threads.pin(worker, os.SCHED_FIFO)
        bed.settle()
        for name, load in LOADS.items():
            if name not in options.loads:
                continue
            vips = {family.vips[i]: backends_of(family, i) for i in range(load.first_vip, load.first_vip + load.n_vips)}
            peers.nat_by_hash(nat, family, vips)
            bed.publish(vips, ["udp"], **(UNREACHED_LIMIT if load.has_limit else {}))
            contenders = []
            for who, path in balancers.items():
                result = Result.TRANSLATED if path.node is nat else Result.ENCAPSULATED
                stream = Stream(bed, path.node, result, family.vips[load.first_vip], load.n_flows, load.n_vips)
                send = send_turn
                if load.make_stray and path.node is not nat:
                    stream.make_packet, send, path = load.make_stray, send_strays, paths.refusing_mux(bed, path.node)
                stream.prepare()
                stream.send(max(load.n_flows, WARM_UP_PER_VIP * load.n_vips))
                contenders.append(rounds.Contender(who, {"balancer": path}, functools.partial(send, stream, options.scaled(PACKETS_PER_TURN))))
            yield from rounds.measure(name, family.version, NANOSECONDS, contenders, options)
