"""The parts that tests/bench/machine-cost measures: the CPU time of a balancer and of a backend, their instructions, and the gain from a second CPU."""

import functools
import pathlib

from cost import bounds, cells

from .child import output_of
from .part import Part, Table, number
from .ports import PROGRAMS
from .record import Figure, Figures

SERVICES = {"requests": ("a request, 32 at a time", "us"),
            "single": ("a request, one at a time", "us"),
            "connections": ("a short connection", "us"),
            "queries": ("a UDP query of a new client", "us"),
            "download": ("a GB of download", "ms"),
            "upload": ("a GB of upload", "ms")}
LOADS = {"backend": SERVICES,
         "host": SERVICES,
         "balancer": {**SERVICES,
                      "cut-upload": ("the same if the NIC cannot segment tunnels", "ms"),
                      "packet": ("a 64-byte packet of 1,000 flows", "ns"),
                      "limit": ("the same with a limit that is never reached", "ns"),
                      "many-flows": ("a 64-byte packet of 100,000 flows", "ns"),
                      "many-vips": ("the same with 5,000 VIPs", "ns")}}
COLUMNS = {"balancer": {"tc": "tc", "xdp": "XDP"}, "backend": {"tc": "through a VIP", "tc-no-vip": "without a VIP"}, "host": {"tc-vm": "Ananta"}}
BOTH_SIDES = ("balancer", "backend")
MAIN_LOADS = ("requests", "connections", "queries")
SCALING = {"the mux's filter by tc": ("two-cpus", "balancer", "tc"),
           "by tc, with a limit": ("two-cpus-limit", "balancer", "tc"),
           "the mux's filter by XDP": ("two-cpus", "balancer", "xdp"),
           "by XDP, with a limit": ("two-cpus-limit", "balancer", "xdp"),
           "the agent's filters and the echo": ("two-cpus", "backend", "tc"),
           "the echo alone, without Ananta": ("two-cpus", "backend", "echo")}


def key(load: str, side: str, contender: str, family: int = 4) -> str:
    return f"{load} {side} {contender} IPv{family}"


def figures_of(cell: cells.Cell) -> dict[str, Figure]:
    rounds = {"value": cell.values, "ratio": cell.ratios, "workers": [cell.worker_share], "on path": [cell.path_share], "idle %": [100 * cell.idle_load]}
    return {name: Figure.of(values) for name, values in rounds.items()}


def measure(options: str, programs: pathlib.Path, rounds: int) -> Figures:
    output = output_of("env", f"ANANTA_BIN={programs}", "tests/bench/machine-cost", "--json", "--rounds", rounds, *options.split(), timeout_s=None)
    return {key(cell.load, cell.side, cell.contender, cell.family): figures_of(cell) for cell in cells.from_json(output)}


def path_remark(cell: dict[str, Figure]) -> str:
    """Says so if the figure is partly that of a slower path."""
    share = cell["on path"].median
    return f" (carried {share:.0%})" if share < bounds.LEAST_PATH_SHARE else ""


def ratio_text(cell: dict[str, Figure]) -> str:
    return number(cell["ratio"].median) + path_remark(cell)


def instructions_text(cell: dict[str, Figure]) -> str:
    return number(1000 * cell["value"].median) + path_remark(cell)


def both_families(figures: Figures, load: str, side: str, contender: str) -> list[str]:
    return [f"**{ratio_text(figures[key(load, side, contender)])}**", ratio_text(figures[key(load, side, contender, 6)])]


def side_table(side: str, figures: Figures) -> Table:
    baseline = cells.BASELINES[side]
    heads = [head for name in COLUMNS[side].values() for head in (name, "over IPv6")]
    lines = [[f"the {side}'s CPU time for", baseline.removesuffix("-vm"), *heads, "workers' share"]]
    for load, (label, unit) in LOADS[side].items():
        ratios = [text for contender in COLUMNS[side] for text in both_families(figures, load, side, contender)]
        time, workers = figures[key(load, side, baseline)]["value"], figures[key(load, side, next(iter(COLUMNS[side])))]["workers"]
        lines.append([label, f"{number(time.median)} {unit}", *ratios, f"{workers.median:.0%}"])
    return lines


def idle_table(figures: Figures) -> Table:
    return [["idle workers", *BOTH_SIDES], ["% of a core", *(number(figures[key("requests", side, "tc")]["idle %"].median) for side in BOTH_SIDES)]]


def counted_table(figures: Figures) -> Table:
    columns = {"balancer: nftables": ("balancer", "nftables"), "IPVS": ("balancer", "ipvs"), "Ananta by tc": ("balancer", "tc"),
               "backend: behind IPVS": ("backend", "ipvs"), "behind Ananta": ("backend", "tc")}
    return [["instructions for", *columns, "both: Ananta / IPVS", "added: Ananta / IPVS", "the same in tunnels"],
            *([SERVICES[load][0], *(instructions_text(figures[key(load, *who)]) for who in columns.values()), total_text(figures, load, "ipvs"),
               *(number(added(figures, load, contender) / added(figures, load, "ipvs")) for contender in ("tc", "tunnel"))]
              for load in MAIN_LOADS)]


def total(figures: Figures, load: str, contender: str) -> float:
    """The cost of the balancer and of the backend behind it, each by its median."""
    return sum(figures[key(load, side, contender)]["value"].median for side in BOTH_SIDES)


def added(figures: Figures, load: str, contender: str) -> float:
    """The same, less the cost of a server without a balancer."""
    return total(figures, load, contender) - figures[key(load, "backend", "direct")]["value"].median


def total_ratio(figures: Figures, load: str, peer: str) -> float:
    return total(figures, load, "tc") / total(figures, load, peer)


def total_remark(figures: Figures, load: str) -> str:
    return "".join(path_remark(figures[key(load, side, "tc")]) for side in BOTH_SIDES)


def total_text(figures: Figures, load: str, peer: str) -> str:
    return f"**{number(total_ratio(figures, load, peer))}{total_remark(figures, load)}**"


def total_table(figures: Figures) -> Table:
    return [["the CPU time of both for", "nftables", "Ananta", "Ananta / nftables"],
            *([label, *(f"{number(total(figures, load, who))} {unit}" for who in ("nftables", "tc")), total_text(figures, load, "nftables")]
              for load, (label, unit) in SERVICES.items())]


def scaling_table(figures: Figures) -> Table:
    return [["one VIP", "Mpps on two CPUs", "times one CPU", "over IPv6"],
            *([label, number(figures[key(*who)]["value"].median), *both_families(figures, *who)] for label, who in SCALING.items())]


TARGETS = (*PROGRAMS, "cost-server")
TOOLS = ("ip", "bird", "nft", "nginx", "conntrack", "ethtool")
PARTS = [
    Part("cost", "the CPU time of a balancer and of a backend", functools.partial(measure, "--only services packets"),
         {side: functools.partial(side_table, side) for side in COLUMNS} | {"idle": idle_table, "total": total_table},
         rounds=21, targets=TARGETS, tools=TOOLS, needs_root=True),
    Part("counted", "their instructions, beside IPVS",
         functools.partial(measure, f"--counted --family 4 --hooks tc tunnel --scale 0.25 --only {' '.join(MAIN_LOADS)}"),
         {"counted": counted_table}, rounds=3, targets=TARGETS, tools=(*TOOLS, "ipvsadm", "qemu-system-x86_64"), needs_root=True),
    Part("scaling", "the filters on two CPUs against one", functools.partial(measure, "--only scaling"),
         {"scaling": scaling_table}, rounds=21, targets=TARGETS, tools=TOOLS, needs_root=True),
]
