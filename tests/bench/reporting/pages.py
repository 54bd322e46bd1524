"""Prints a run's tables for the terminal and the manual. On a page, each replaces the paragraph below its line `<!--report:NAME-->`."""

import json
import pathlib
import re

from . import headlines
from .part import Table
from .record import REPOSITORY, ReportError, Run
from .runner import PARTS

PAGES = (REPOSITORY / "docs/reference/performance.md", REPOSITORY / "README.md", REPOSITORY / "docs/reference/dpdk-performance.md",
         REPOSITORY / "docs/reference/survival.md")
# Rows of the page, and their names in tests/bench/instructions.json.
INSTRUCTIONS = {
    "mux: site": "mux site",
    "to an endpoint": "mux inbound",
    "after a change of DIPs": "mux inbound-history",
    "agent: site": "agent site",
    "known flow": "agent inbound",
    "its reply": "agent reply",
    "new flow": "agent new connection",
    "new SNAT flow": "agent snat new connection",
    "to a floating IP": "agent vm",
    "from VM to VM": "agent plain",
    "Fastpath": "agent direct",
}


def setup(run: Run) -> Table:
    rounds = ", ".join(f"{name} {run.parts[name].rounds}" for name in PARTS if name in run.parts)
    warning = [["**warning**", "other programs kept the machine busy, so these figures are unreliable"]] if run.was_busy else []
    later = [["a later run of " + ", ".join(name for name, result in run.parts.items() if result.own_run == own_run), own_run]
             for own_run in sorted({result.own_run for result in run.parts.values()} - {""})]
    return [["run", run.date], ["machine", run.machine], ["software", run.software], ["rounds", rounds], *warning, *later]


def instructions() -> Table:
    counts = json.loads((REPOSITORY / "tests/bench/instructions.json").read_bytes())
    lines = [["packet", "instructions", "over IPv6", "closed VM", "with 10 groups of 1,000 rules"]]
    for label, name in INSTRUCTIONS.items():
        keys = (name, f"{name}, IPv6", f"{name}, closed", f"{name}, groups")
        lines.append([label, *(f"{counts[key]:,.0f}" if key in counts else "" for key in keys)])
    return lines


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
    blocks = {name: as_markdown(table) for name, table in {**tables(run), "instructions": instructions()}.items()}
    for name, block in {**blocks, "headlines": headlines.as_markdown(run)}.items():
        mark = f"<!--report:{name}-->"
        path = next((path for path, text in texts.items() if f"{mark}\n" in text), None)
        if path is None:
            raise ReportError(f"no page has the line {mark}")
        texts[path] = re.sub(rf"{mark}\n(.+\n)*", lambda _: f"{mark}\n{block}", texts[path])
    return texts
