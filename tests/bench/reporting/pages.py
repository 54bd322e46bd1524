"""Prints a run's tables for the terminal and the manual. On a page, each replaces the table below its line `<!--report:NAME-->`."""

import json
import pathlib
import re

from . import cost
from .part import Table, number
from .ports import ratio
from .record import REPOSITORY, ReportError, Run
from .runner import BUSY, PARTS

PAGES = (REPOSITORY / "docs/reference/performance.md", REPOSITORY / "README.md", REPOSITORY / "docs/reference/dpdk-performance.md")
# Rows of the page, and their names in tests/bench/instructions.json.
INSTRUCTIONS = {
    "mux: site": "mux site",
    "to an endpoint": "mux inbound",
    "with client affinity": "mux inbound, by client",
    "to a port range": "mux inbound, 60,000 ports",
    "with 16 outer sources": "mux inbound, 16 sources",
    "after a change of DIPs": "mux inbound-history",
    "through an access list": "mux guarded, 10,000 prefixes",
    "to a whole VIP": "mux vm",
    "SNAT reply": "mux snat-reply",
    "agent: site": "agent site",
    "known flow": "agent inbound",
    "known flow of a network's member": "agent inbound, member",
    "its reply": "agent reply",
    "new flow": "agent new connection",
    "new flow of a network's member": "agent new connection, member",
    "known SNAT flow": "agent snat",
    "new SNAT flow": "agent snat new connection",
    "Fastpath": "agent direct",
    "whole VIP": "agent vm",
}


def setup(run: Run) -> Table:
    rounds = ", ".join(f"{name} {run.parts[name].rounds}" for name in PARTS if name in run.parts)
    warning = [["**warning**", "other programs kept the machine busy, so these figures are unreliable"]] if run.was_busy else []
    later = [["a later run of " + ", ".join(name for name, result in run.parts.items() if result.own_run == own_run), own_run]
             for own_run in sorted({result.own_run for result in run.parts.values()} - {""})]
    return [["run", run.date], ["machine", run.machine], ["software", run.software], ["rounds", rounds], *warning, *later]


def instructions() -> Table:
    counts = json.loads((REPOSITORY / "tests/bench/instructions.json").read_bytes())
    lines = [["packet", "instructions", "over IPv6", "with 10 groups of 1,000 rules"]]
    for label, name in INSTRUCTIONS.items():
        lines.append([label, f"{counts[name]:,.0f}", *(f"{counts[key]:,.0f}" if key in counts else "" for key in (f"{name}, IPv6", f"{name}, groups"))])
    return lines


def headlines(run: Run) -> Table:
    def cost_of(load: str, side: str, contender: str = "tc") -> str:
        return cost.ratio_text(run.parts["cost"].figures[cost.key(load, side, contender)])

    balancer, backend = ("{}, {} and {}".format(*(cost_of(load, side) for load in cost.MAIN_LOADS)) for side in ("balancer", "backend"))
    inbound, many, of_mux = (number(ratio(run.parts["vhost"].figures[load], "ovs")) for load in ("inbound", "many-flows", "mux"))
    mux, agent = (number(run.parts[name].figures["site"]["Mpps"].median) for name in ("mux", "agent"))
    was_busy = run.was_busy or any(BUSY in run.parts[name].own_run for name in ("cost", "vhost", "mux", "agent"))
    return [["measurement", f"unreliable result: {BUSY}" if was_busy else "result", "better"],
            ["BPF: the balancer's CPU time for a request, a short connection and a UDP query", f"{balancer} times nftables' NAT", "less"],
            ["BPF: the backend's CPU time for the same", f"{backend} times a minimal server without a balancer", "less"],
            ["BPF: the balancer's CPU time for a 64-byte packet",
             f"{cost_of('packet', 'balancer')} times nftables' NAT, or {cost_of('packet', 'balancer', 'xdp')} with XDP", "less"],
            ["DPDK: a worker's CPU time for a 64-byte packet, with its vhost-user ports",
             f"{of_mux} times OVS-DPDK in a mux. In an agent, {inbound} times OVS-DPDK with NAT, or {many} with 400,000 flows", "less"],
            ["DPDK: one core with a site's mix of features, without ports", f"{mux} Mpps in a mux, and {agent} Mpps in an agent", "more"]]


def tables(run: Run) -> dict[str, Table]:
    try:
        measured = [part for name, part in PARTS.items() if name in run.parts]
        return {"setup": setup(run), **{mark: table(run.parts[part.name].figures) for part in measured for mark, table in part.tables.items()}}
    except KeyError as error:
        raise ReportError(f"the run has no figure for {error}") from None


def as_text(table: Table) -> str:
    lines = [[re.sub(r"[*`]", "", str(cell)) for cell in line] for line in table]
    widths = [max(map(len, column)) for column in zip(*lines)]
    return "".join("  ".join(cell.ljust(width) for cell, width in zip(line, widths)).rstrip() + "\n" for line in lines)


def as_markdown(table: Table) -> str:
    return "".join("|" + "".join(f" {cell} |" if cell else " |" for cell in line) + "\n" for line in (table[0], ["---"] * len(table[0]), *table[1:]))


def filled(run: Run) -> dict[pathlib.Path, str]:
    """The text of each page, with the tables of a complete run."""
    texts = {path: path.read_text(encoding="utf-8") for path in PAGES}
    for name, table in {**tables(run), "instructions": instructions(), "headlines": headlines(run)}.items():
        mark = f"<!--report:{name}-->"
        path = next((path for path, text in texts.items() if f"{mark}\n" in text), None)
        if path is None:
            raise ReportError(f"no page has the line {mark}")
        texts[path] = re.sub(rf"{mark}\n(\|.*\n)*", lambda _: f"{mark}\n{as_markdown(table)}", texts[path])
    return texts
