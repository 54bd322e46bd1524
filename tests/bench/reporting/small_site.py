"""The part that measures the default installation, with its CPU time, beside nftables' NAT."""

import json
from dataclasses import dataclass

from .child import output_of
from .part import Part, Programs, Table, with_goal, with_spread
from .ports import PROGRAMS, compare, ratio
from .record import OURS, Figures

PEER = "nftables"


@dataclass(frozen=True)
class Row:
    key: str
    label: str
    unit: str
    goal: float  # for the ratio to the peer


RATES = [Row("upload", "upload", "Gbit/s", 0.95),
         Row("download", "download", "Gbit/s", 1.2),
         Row("requests", "64 connections", "requests/s", 1.05),
         Row("single", "one connection", "requests/s", 1),
         Row("connections", "new connections", "requests/s", 1.1),
         Row("flooded", "the same beside a SYN flood", "requests/s", 1),
         Row("datagrams", "UDP from new clients", "requests/s", 1),
         Row("cut-upload", "upload on a wire that cuts", "Gbit/s", 0.95),
         Row("cut-download", "download on a wire that cuts", "Gbit/s", 1)]
COSTS = [Row("stream-cpu", "CPU at 1 Gbit/s", "% of a core", 1.1),
         Row("requests-cpu", "CPU at 4,000 requests/s", "% of a core", 1.2),
         Row("connection-cpu", "CPU for a short connection", "us", 0.9),
         Row("syn-cpu", "CPU for a SYN", "us", 1)]


def measure(programs: Programs, rounds: int) -> Figures:
    results = json.loads(output_of("env", f"ANANTA_BIN={programs.ours}", "tests/bench/small-site", "--json", "--rounds", rounds, "--seconds", 1,
                                   timeout_s=600 + 90 * rounds))
    return {load: compare(contenders) for load, contenders in results.items()}


def table(figures: Figures, _: str) -> Table:
    lines = [["load", "Ananta", PEER, f"Ananta / {PEER}"]]
    for row in RATES + COSTS:
        of_row = figures[row.key]
        goal = {"at_most" if row in COSTS else "at_least": row.goal}
        lines.append([f"{row.label}, {row.unit}", with_spread(of_row[OURS]), with_spread(of_row[PEER]), with_goal(ratio(of_row, OURS, PEER), **goal)])
    return lines


PART = Part("site", "the default installation, beside nftables", measure, table, rounds=4, targets=(*PROGRAMS, "ananta-gateway", "clients-bench"),
            tools=("ip", "nft", "nginx", "iperf3", "wrk", "cpack", "ethtool"), needs_root=True, needs_previous=False)
