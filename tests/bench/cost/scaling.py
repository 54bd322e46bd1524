"""The part that compares one VIP's packet rate on two CPUs with that on one.

Each CPU has its own flows and its own receive queue, as behind RSS. It keeps 64 packets circling between the machine and the sink, so that it spends
much of its time in the filters. The workers share the first CPU.
The contender `echo` has no Ananta, so it shows how well the machine and the testbed scale.
"""

import dataclasses
import itertools
import os
import random
import time
from dataclasses import dataclass, field
from typing import Iterator

from . import generator, packets, paths, rounds, threads
from .cells import Cell
from .family import Address, Family
from .generator import Result, Stream
from .node import Node
from .options import Options, Variant
from .testbed import Testbed, testbed

LOADS: dict[str, dict] = {"two-cpus": {}, "two-cpus-limit": packets.UNREACHED_LIMIT}  # with further fields of the mux's VIP
FLOWS_PER_CPU = 500
WARM_UP_PER_FLOW = 40
START_NS, TURN_NS = 15_000_000, 25_000_000


@dataclass
class Contender:
    name: str
    side: str
    path: paths.Path
    stream: Stream
    mpps: dict[int, list[float]] = field(default_factory=lambda: {1: [], 2: []})  # by the number of CPUs

    def streams(self, n_cpus: int) -> list[Stream]:
        return [dataclasses.replace(self.stream, cpu=cpu) for cpu in threads.CPUS[:n_cpus]]


def circulate(streams: list[Stream], ns: int) -> int:
    """Returns the packets that have passed the machine in that time."""
    begin_ns = time.monotonic_ns() + START_NS
    for stream in streams:
        stream.prepare(begin_ns, begin_ns + ns)
    for stream in streams:
        stream.send(generator.BATCH)
    time.sleep(max(0, begin_ns + ns - time.monotonic_ns()) / 1e9)
    generator.wait_for_arrivals(streams)
    return sum(stream.count_repeated() for stream in streams)


def warm_up(contender: Contender) -> None:
    for stream in contender.streams(2):
        stream.prepare()
        stream.send(WARM_UP_PER_FLOW * FLOWS_PER_CPU)


def measure_load(load: str, family: Family, contenders: list[Contender], options: Options) -> Iterator[Cell]:
    ns = options.scaled(TURN_NS)
    for c in contenders:
        warm_up(c)
    time.sleep(rounds.REPORT_DELAY_S)
    for c in contenders:
        account = rounds.Account(f"{load}-ip{family.version}-{c.name}-{c.side}", c.path)
        busy_ns = 0
        with account.charging_workers():
            for i in range(options.rounds):
                for n_cpus in random.Random(i).sample([1, 2], 2):
                    n_arrived = circulate(c.streams(n_cpus), ns)
                    c.mpps[n_cpus].append(1000 * n_arrived / ns)
                    account.n_done += n_arrived
                    busy_ns += n_cpus * (START_NS + ns)
        ratios = [two / one for one, two in zip(c.mpps[1], c.mpps[2]) if one > 0]
        yield Cell(load, family.version, c.side, c.name, "Mpps", c.mpps[2], ratios, account.worker_ns / busy_ns, account.verified_path_share())


def add_queues(bed: Testbed, node: Node) -> None:
    """A veth chooses the queue by the CPU's number."""
    n = max(threads.CPUS) + 1
    port = bed.port_name(node)
    for direction in ("rx", "tx"):  # XDP needs as many receive queues as the other end has for sending
        node.shell(f"ethtool -L eth0 {direction} {n}")
        bed.fabric.shell(f"ethtool -L {port} {direction} {n}")
    node.shell("ethtool -K eth0 gro on")
    for cpu in threads.CPUS[:2]:
        groups = ",00000000" * (cpu // 32)
        node.shell(f"echo {1 << cpu % 32:x}{groups} > /sys/class/net/eth0/queues/tx-{cpu}/xps_cpus")
    for worker in node.workers:
        threads.pin(worker, os.SCHED_FIFO)


def start_echo(bed: Testbed, node: Node) -> None:
    node.shell("tc qdisc replace dev eth0 clsact")
    with node.entered():
        bed.bpf.attach_tc("echo", node.link)


def start_agent(bed: Testbed, variant: Variant, node: Node, vip: Address) -> Contender:
    start_echo(bed, node)
    bed.publish({vip: [node.address]}, ["udp"])
    stream = Stream(bed, node, Result.ANSWERED, vip, FLOWS_PER_CPU, tunnel_source=bed.servers[0].address)
    return Contender(variant.name, "backend", paths.agent(bed, node), stream)


def measure(options: Options, family: Family) -> Iterator[Cell]:
    if len(threads.CPUS) < 2:
        raise AssertionError("this part needs two CPUs")
    agents = [variant for variant in options.variants if not variant.has_xdp]
    vips = (family.vips[i] for i in itertools.count(1))
    with testbed(options, family, options.variants + agents) as bed, bed.fabric.entered():
        bare = bed.add_machine()
        for node in (bare, *bed.servers):
            add_queues(bed, node)
        generator.install(bed, [bare, *bed.servers])
        start_echo(bed, bare)
        backends = [start_agent(bed, variant, node, next(vips)) for variant, node in zip(agents, bed.servers[len(options.variants):])]
        backends.append(Contender("echo", "backend", paths.plain(bare), Stream(bed, bare, Result.ANSWERED, next(vips), FLOWS_PER_CPU)))
        bed.settle()
        for name, fields in LOADS.items():
            if name not in options.loads:
                continue
            vip = next(vips)
            bed.publish({vip: packets.backends_of(family, 0)}, ["udp"], **fields)
            muxes = [Contender(variant.name, "balancer", paths.mux(bed, node, variant), Stream(bed, node, Result.ENCAPSULATED, vip, FLOWS_PER_CPU))
                     for variant, node in zip(options.variants, bed.servers)]
            yield from measure_load(name, family, muxes if fields else muxes + backends, options)
