"""The part that compares two shards of an agent with one."""

import json
import pathlib

from .child import output_of
from .part import Part, Table, bold, with_spread
from .record import Figure, Figures

# The cases of shards-bench, and their labels.
ROWS = {
    "one": "one shard",
    "two": "two, with an uplink that steers by DIP",
    "two-rss": "two, with an uplink that spreads by flow",
    "two-one-queue": "two, with one uplink queue",
    "quiet-alone": "half of the VMs, on their own shard",
    "quiet-beside-flood": "the same while the other shard is flooded",
    "quiet-same-shard": "the same on one shard with the flood",
}


def measure(programs: pathlib.Path, rounds: int) -> Figures:
    cases = json.loads(output_of(programs / "shards-bench", "--json", "--rounds", rounds, timeout_s=600 + 10 * rounds))["cases"]
    return {name: {"Mpps": Figure.of(case["mpps"]), "ratio": Figure.of([case["ratio"]])} for name, case in cases.items()}


def table(figures: Figures) -> Table:
    return [["agent", "Mpps", "ratio"],
            *([label, with_spread(figures[name]["Mpps"]), bold(figures[name]["ratio"].median)] for name, label in ROWS.items())]


PART = Part("shards", "two shards of an agent against one", measure, {"shards": table}, rounds=7, targets=("shards-bench",))
