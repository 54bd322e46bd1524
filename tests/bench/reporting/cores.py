"""The parts that time the packet paths in memory."""

import collections
import functools
import json
import pathlib
from dataclasses import dataclass

from .child import output_of, say
from .part import Part, Table, number, with_spread
from .record import Figure, Figures


@dataclass(frozen=True)
class Row:
    label: str
    options: str


ROWS = {
    "mux": [Row("site", "--path site"),
            Row("16 VIPs", "--path inbound"),
            Row("20,000 VIPs", "--vips 20000 --dips 10"),
            Row("access lists", "--path guarded"),
            Row("mixed packets", "--path mixed"),
            Row("IPv6", "--family 6"),
            Row("bursts of 4", "--burst 4")],
    "agent": [Row("site", "--path site"),
              Row("known flow", "--path inbound"),
              Row("IPv6", "--family 6"),
              Row("new flow", "--path new"),
              Row("new SNAT flow", "--path snat-new")],
}


def measure(program: str, programs: pathlib.Path, rounds: int) -> Figures:
    values: dict[str, dict[str, list[float]]] = {row.label: collections.defaultdict(list) for row in ROWS[program]}
    for i in range(rounds):
        say(f"  round {i + 1} of {rounds}")
        for row in ROWS[program]:
            result = json.loads(output_of(programs / f"{program}-bench", "--json", *row.options.split()))
            cycles = result["cycles_per_packet"]["median"]
            values[row.label]["cycles"].append(cycles)
            values[row.label]["Mpps"].append(1000 * result["tsc_ghz"] / cycles)
    return {label: {who: Figure.of(of_rounds) for who, of_rounds in columns.items()} for label, columns in values.items()}


def table(program: str, figures: Figures) -> Table:
    lines = [[program, "options", "Mpps", "cycles"]]
    for row in ROWS[program]:
        lines.append([row.label, f"`{row.options}`", number(figures[row.label]["Mpps"].median), with_spread(figures[row.label]["cycles"])])
    return lines


PARTS = [Part(program, f"the {program}'s cycles per packet", functools.partial(measure, program), {program: functools.partial(table, program)}, rounds=3,
              targets=(f"{program}-bench",)) for program in ROWS]
