"""The part that counts the connections which Ananta and three other designs break in the simulator, with each hash of the routers."""

import itertools
import json
import pathlib

from .child import output_of, say
from .part import Part, Table
from .record import OURS, Figure, Figures

CONNECTIONS = 1_000_000
SITE = f"--muxes 8 --hosts 100 --dips 400 --connections {CONNECTIONS} --udp 0"
PERIODS_S = (10, 2)  # between two changes of the backends
DESIGNS = {OURS: "Ananta", "beamer": "Beamer", "glb": "GLB", "maglev": "Maglev"}
LASTING = "ananta lasting"
LASTING_OPTIONS = "--lifetime 30:120 --drain 10 --churn lasting"  # 3 to 12 times drain_s, while backends are added, fail and return
HASHES = ("modulo", "threshold", "resilient")


def key(design: str, period_s: int) -> str:
    return f"{design} every {period_s} s"


def count_broken(programs: pathlib.Path, scenario: str, router_hash: str, seed: int) -> int:
    options = f"--seed {seed} {SITE} {scenario} --router-hash {router_hash}"
    say(f"  ananta-sim {options}")
    return json.loads(output_of(programs / "ananta-sim", "--json", *options.split(), timeout_s=None, good_codes=(0, 1)))["broken"]


def scenarios() -> dict[str, str]:
    return {LASTING: LASTING_OPTIONS, **{key(design, period_s): f"--churn mux-kill=1@10+5,dips=10%@{period_s}+5 --mode {design}"
                                         for design, period_s in itertools.product(DESIGNS, PERIODS_S)}}


def measure(programs: pathlib.Path, rounds: int) -> Figures:
    """Each round has its own seed."""
    return {case: {name: Figure.of([count_broken(programs, scenario, name, seed + 1) for seed in range(rounds)]) for name in HASHES}
            for case, scenario in scenarios().items()}


def most_of_lasting(figures: Figures) -> str:
    return f"{max(figures[LASTING][name].median for name in HASHES):,.0f}"


def extremes(figures: Figures, design: str, period_s: int) -> tuple[float, float]:
    """Returns the least and the most broken connections over the routers' hashes."""
    counts = [figures[key(design, period_s)][name].median for name in HASHES]
    return min(counts), max(counts)


def range_text(figures: Figures, design: str, period_s: int) -> str:
    return " to ".join(dict.fromkeys(f"{count:,.0f}" for count in extremes(figures, design, period_s)))


def table(figures: Figures) -> Table:
    return [["broken connections", "backends change every", *(f"`{name}`" for name in HASHES)],
            *([label, f"{period_s} s", *(f"{figures[key(design, period_s)][name].median:,.0f}" for name in HASHES)]
              for period_s in PERIODS_S for design, label in DESIGNS.items()),
            ["Ananta, with long connections", "7 s", *(f"{figures[LASTING][name].median:,.0f}" for name in HASHES)]]


PART = Part("survival", "broken connections in the simulator, beside three other designs", measure, {"survival": table}, rounds=1, targets=("ananta-sim",))
