"""The parts that send packets through the running programs, beside a peer."""

import functools
import json
import os
import pathlib
import statistics
from dataclasses import dataclass
from typing import Callable

from vhost import loads
from vhost.programs import OVS

from .child import output_of
from .part import Part, Table, bold, with_spread
from .record import OURS, Figure, Figures, ReportError

PROGRAMS = ("ananta-manager", "ananta-mux", "ananta-agent", "anantactl")
LAB_TOOLS = ("ip", "bird", "nft", "nginx", "iperf3")
LAB = f"r{os.getpid() % 100000}"
PEERS = {"nftables": "nftables", "haproxy": "HAProxy", "bridge": "bridge", "ovs": "OVS-DPDK"}
VARIANTS = {loads.NAPPING: "Ananta without `busy_poll`"}  # they get no ratio


@dataclass(frozen=True)
class Row:
    key: str
    label: str
    unit: str


TCP_ROWS = [Row("upload", "upload", "Gbit/s"),
            Row("download", "download", "Gbit/s"),
            Row("requests", "64 connections", "requests/s"),
            Row("single", "one connection", "requests/s"),
            Row("connections", "new connections", "requests/s")]
ROWS = {
    "site": [*TCP_ROWS,
             Row("flooded", "the same beside a SYN flood", "requests/s"),
             Row("datagrams", "UDP from new clients", "requests/s")],
    "veths": TCP_ROWS,
    "vm": [Row("in", "VIP to VM", "Gbit/s"),
           Row("out", "VM by SNAT", "Gbit/s"),
           Row("there", "VM to VM", "Gbit/s"),
           Row("back", "VM to VM, back", "Gbit/s")],
    "vhost": [Row(name, load.label, load.unit) for name, load in loads.COSTS.items()],
    "silence": [Row(name, load.label, load.unit) for name, load in loads.SILENCES.items()],
}


def ratio(figures: dict[str, Figure], peer: str) -> float:
    return figures[f"{OURS}/{peer}"].median


def compare(rounds: dict[str, list[float]]) -> dict[str, Figure]:
    """Adds the ratios to each peer. They pair the turns of one round, because a virtual machine's speed drifts."""
    if stalled := [who for who, values in rounds.items() if statistics.median(values) == 0]:
        raise ReportError(f"no traffic got through {', '.join(stalled)}")
    ratios = {f"{OURS}/{peer}": [a / b for a, b in zip(rounds[OURS], rounds[peer]) if b > 0] for peer in PEERS if peer in rounds}
    return {name: Figure.of(values) for name, values in (rounds | ratios).items()}


def means(rounds: dict[str, list[float]]) -> dict[str, Figure]:
    """For losses, most of which a median would hide."""
    return {who: Figure.of([statistics.mean(values)]) for who, values in rounds.items()}


def table(rows: list[Row], figures: Figures) -> Table:
    names = {who: name for who, name in {OURS: "Ananta", **PEERS, **VARIANTS}.items() if any(who in figures[row.key] for row in rows)}
    peers = [who for who in names if who in PEERS]
    lines = [["load", *names.values(), *(f"Ananta / {PEERS[peer]}" for peer in peers)]]
    for row in rows:
        of_row = figures[row.key]
        ratios = [bold(ratio(of_row, peer)) if f"{OURS}/{peer}" in of_row else "" for peer in peers]
        lines.append([f"{row.label}, {row.unit}", *(with_spread(of_row.get(who)) for who in names), *ratios])
    return lines


def tables(name: str) -> dict[str, Callable[[Figures], Table]]:
    return {name: functools.partial(table, ROWS[name])}


def run_script(script: str, programs: pathlib.Path, rounds: int, *options: object) -> dict:
    return json.loads(output_of("env", f"ANANTA_BIN={programs}", f"tests/bench/{script}", "--json", "--seconds", 1, "--rounds", rounds, *options,
                                timeout_s=600 + 60 * rounds))


def measure_site(programs: pathlib.Path, rounds: int) -> Figures:
    return {load: compare(contenders) for load, contenders in run_script("small-site", programs, rounds).items()}


def measure_veths(programs: pathlib.Path, rounds: int) -> Figures:
    return {load: compare(contenders) for load, contenders in run_script("veths", programs, rounds, "--name", LAB).items()}


def measure_vm(programs: pathlib.Path, rounds: int) -> Figures:
    ways: dict[str, dict[str, list[float]]] = {}
    for name, values in run_script("vm", programs, rounds, "--name", LAB, "--port", "vhost-user")["rounds"].items():
        who, way = name.split()
        ways.setdefault(way, {})[OURS if who in ("service", "neighbors") else who] = values
    return {way: compare(contenders) for way, contenders in ways.items()}


def measure_vhost(programs: pathlib.Path, rounds: int) -> Figures:
    output = output_of("env", f"ANANTA_BIN={programs}", "tests/bench/port-cost", "--json", "--rounds", rounds, timeout_s=None)
    return {load: means(contenders) if loads.LOADS[load].unit == "packets" else compare(contenders) for load, contenders in json.loads(output).items()}


PARTS = [
    Part("site", "the default installation's rates, beside nftables", measure_site, tables("site"), rounds=3,
         targets=(*PROGRAMS, "ananta-gateway", "clients-bench"), tools=(*LAB_TOOLS, "wrk", "cpack"), needs_root=True),
    Part("veths", "TCP on veth pairs, beside nftables and HAProxy", measure_veths, tables("veths"), rounds=5,
         targets=PROGRAMS, tools=(*LAB_TOOLS, "wrk", "haproxy"), needs_root=True),
    Part("vm", "emulated VMs, beside the kernel's bridge and OVS-DPDK", measure_vm, tables("vm"), rounds=7,
         targets=PROGRAMS, tools=(*LAB_TOOLS, "qemu-system-x86_64", OVS), needs_root=True),
    Part("vhost", "the workers' CPU time and delay through vhost-user, beside OVS-DPDK", measure_vhost, tables("vhost") | tables("silence"), rounds=21,
         targets=(*PROGRAMS, "port-cost-driver"), tools=(OVS,), needs_root=True),
]
