"""The part that compares two shards of an agent with one."""

import json

from .child import output_of
from .part import Part, Programs, Table, with_goal, with_spread
from .record import Figure, Figures

# The cases of shards-bench: their labels, and the least ratio to their baseline.
ROWS = {
    "one": ("one shard", None),
    "two": ("two, with an uplink that steers by DIP", 1.8),
    "two-rss": ("two, with an uplink that spreads by flow", 1.8),
    "two-one-queue": ("two, with one uplink queue", None),
    "quiet-alone": ("half of the VMs, on their own shard", None),
    "quiet-beside-flood": ("the same while the other shard is flooded", None),
    "quiet-same-shard": ("the same on one shard with the flood", None),
}


def measure(programs: Programs, rounds: int) -> Figures:
    cases = json.loads(output_of(programs.ours / "shards-bench", "--json", "--rounds", rounds, timeout_s=600 + 10 * rounds))["cases"]
    return {name: {"Mpps": Figure.of(case["mpps"]), "ratio": Figure.of([case["ratio"]])} for name, case in cases.items()}


def table(figures: Figures, previous: str) -> Table:
    return [["agent", "Mpps", "ratio"],
            *([label, with_spread(figures[name]["Mpps"]), with_goal(figures[name]["ratio"].median, at_least=goal)] for name, (label, goal) in ROWS.items())]


PART = Part("shards", "two shards of an agent against one", measure, table, rounds=7, targets=("shards-bench",), needs_previous=False)
