"""The loads. Each sets its contenders up, and returns a turn for each. A turn returns one figure, of which less is better."""

import itertools
import statistics
import time
from dataclasses import dataclass
from functools import partial
from ipaddress import IPv4Address
from typing import Callable

from cost import threads
from harness import eventually

from .connections import ATTEMPT_MS, DATA_SEGMENT, Connections, make_clients, wait_until_serving
from .driver import Stream
from .programs import VIP, VIP_PORT, Agent, Mux, OvsHost, OvsMux, Program, Site

OURS, PEER, NAPPING = "ananta", "ovs", "napping"
FEW_FLOWS, MANY_FLOWS = 1000, 400_000
MUX_DIPS = [IPv4Address("10.1.0.10") + i for i in range(100)]
TURN_PACKETS, TURN_CONNECTIONS = 100_000, 8192
PAUSE_MS, PAUSES = 10, 9
SILENCE_MS, BURST_PACKETS, NIC_RING = 300, 4000, 1024
OTHERS_S = 0.06  # ordinary threads get their share of the CPUs between long turns, or the kernel would give it to them during one
OTHER_CPU = threads.CPUS[-1]

Streams = dict[str, tuple[Program, Stream]]  # by contender


@dataclass(frozen=True)
class Turn:
    program: Program
    take: Callable[[], float]


# ---- the contenders ----

def start_hosts(site: Site, n_vms: int = 1, wants_offloads: bool = True, has_napping: bool = False) -> dict[str, Program]:
    mux = Mux(site, 1, busy_poll=False)
    hosts = {OURS: Agent(mux, 2, n_vms, wants_offloads), PEER: OvsHost(site, n_vms)}
    if has_napping:
        hosts[NAPPING] = Agent(mux, 3, n_vms, busy_poll=False)
    for host in hosts.values():
        wait_until_serving(host)
    return hosts


def host_streams(site: Site, is_inbound: bool, n_flows: int = FEW_FLOWS, **options: int) -> Streams:
    clients = make_clients(0, n_flows)
    make_stream = Connections.inbound_stream if is_inbound else Connections.reply_stream
    return {name: (host, make_stream(Connections(host, clients))) for name, host in start_hosts(site, **options).items()}  # type: ignore[arg-type]


def check_balancing(mux: Program, packets: list[bytes]) -> None:
    eventually(lambda: mux.carry(mux.uplink, [mux.uplink], packets[:1], ATTEMPT_MS), f"{mux.name} forwards")
    arrived = mux.carry(mux.uplink, [mux.uplink], packets)
    if {tunnel[-len(packets[0]):] for tunnel in arrived} != set(packets):
        raise AssertionError(f"{mux.name} changes the packets")
    if {tunnel[16:20] for tunnel in arrived} != {dip.packed for dip in MUX_DIPS}:
        raise AssertionError(f"{mux.name} does not spread the flows over the DIPs")


def mux_streams(site: Site, n_flows: int = FEW_FLOWS, has_napping: bool = False) -> Streams:
    muxes = {OURS: Mux(site, 1), PEER: OvsMux(site, MUX_DIPS, n_flows == FEW_FLOWS)}
    if has_napping:
        muxes[NAPPING] = Mux(site, 2, busy_poll=False)
    site.add_vip(VIP, MUX_DIPS)
    packets = [DATA_SEGMENT.packet(client, (VIP, VIP_PORT)) for client in make_clients(0, n_flows)]
    for mux in muxes.values():
        check_balancing(mux, packets)
    return {name: (mux, Stream(mux.uplink, [mux.uplink], packets)) for name, mux in muxes.items()}


# ---- the turns ----

def cost_ns(program: Program, stream: Stream, cpu: int = threads.CPUS[0]) -> float:
    program.spent_ns = 0
    with program.turn(cpu):
        stream.saturate(TURN_PACKETS, shares_cpu=cpu == threads.CPUS[0])
    return program.spent_ns / TURN_PACKETS


def latency_us(program: Program, stream: Stream) -> float:
    with program.turn(OTHER_CPU):
        return statistics.median(stream.time_packet_ns(PAUSE_MS) for _ in range(PAUSES)) / 1000


def lost_packets(program: Program, stream: Stream) -> float:
    time.sleep(OTHERS_S)
    with program.turn(OTHER_CPU):
        stream.time_packet_ns(0)  # the silence begins with this packet
        return stream.count_overflow(SILENCE_MS, BURST_PACKETS, NIC_RING)


def replay(measure: Callable[[Program, Stream], float], make_streams: Callable[..., Streams], **options: int) -> Callable[[Site], dict[str, Turn]]:
    def set_up(site: Site) -> dict[str, Turn]:
        return {name: Turn(program, partial(measure, program, stream)) for name, (program, stream) in make_streams(site, **options).items()}
    return set_up


def whole_connections(site: Site) -> dict[str, Turn]:
    def connection_ns(host: Program) -> float:
        host.spent_ns = 0
        Connections(host, make_clients(next(firsts) % (1 << 21), TURN_CONNECTIONS)).finish()
        return host.spent_ns / TURN_CONNECTIONS

    firsts = itertools.count(0, TURN_CONNECTIONS)
    return {name: Turn(host, partial(connection_ns, host)) for name, host in start_hosts(site).items()}


@dataclass(frozen=True)
class Load:
    label: str
    unit: str
    set_up: Callable[[Site], dict[str, Turn]]
    most_ratio: float | None = None  # to OVS, for --check


inbound, replies = partial(host_streams, is_inbound=True), partial(host_streams, is_inbound=False)
far_cost_ns = partial(cost_ns, cpu=OTHER_CPU)
COSTS = {
    "inbound": Load("agent: a packet to a VM", "ns", replay(cost_ns, inbound), 0.4),
    "many-flows": Load("the same with 400,000 flows", "ns", replay(cost_ns, inbound, n_flows=MANY_FLOWS), 0.2),
    "many-vms": Load("the same with 64 busy VMs", "ns", replay(cost_ns, inbound, n_flows=4096, n_vms=64), 0.25),
    "connections": Load("a connection of eight packets", "ns", whole_connections, 0.4),
    "replies": Load("a VM's reply", "ns", replay(cost_ns, replies)),
    "far-replies": Load("the same from another CPU", "ns", replay(far_cost_ns, replies)),
    "far-plain": Load("the same without offloads", "ns", replay(far_cost_ns, replies, wants_offloads=False)),
    "mux": Load("mux: a packet", "ns", replay(cost_ns, mux_streams)),
    "mux-many-flows": Load("the same with 400,000 flows", "ns", replay(cost_ns, mux_streams, n_flows=MANY_FLOWS)),
}
SILENCES = {
    "wake-inbound": Load("a packet's way to a VM", "us", replay(latency_us, inbound, has_napping=True)),
    "wake-reply": Load("from a VM", "us", replay(latency_us, replies, has_napping=True)),
    "wake-mux": Load("through a mux", "us", replay(latency_us, mux_streams, has_napping=True)),
    "burst": Load("lost of a burst to a VM", "packets", replay(lost_packets, inbound, has_napping=True)),
    "burst-mux": Load("lost at a mux", "packets", replay(lost_packets, mux_streams, has_napping=True)),
}
LOADS = COSTS | SILENCES


def ratio_to_peer(rounds: dict[str, list[float]]) -> float | None:
    """Pairs the turns of each round, because a virtual machine's speed drifts."""
    if 0 in rounds[PEER]:
        return None
    return statistics.median(ours / peers for ours, peers in zip(rounds[OURS], rounds[PEER]))


def violations(results: dict[str, dict[str, list[float]]]) -> list[str]:
    bounded = ((name, ratio_to_peer(rounds), LOADS[name].most_ratio) for name, rounds in results.items())
    return [f"{name}: the ratio is {ratio:.2f}, and may be at most {most}" for name, ratio, most in bounded if ratio and most and ratio > most]
