"""Draws the CPU time of the balancer and of the backend with gnuplot."""

import pathlib
import tempfile

from . import cost
from .child import output_of
from .part import number
from .record import REPOSITORY, Figures, Run

PUBLISHED = REPOSITORY / "docs/images/performance.png"
TITLES = {"balancer": "Balancer: CPU time / nftables (less is better)", "backend": "Backend: CPU time / no balancer (less is better)"}
BARS = (("#1f6fb2", -0.19), ("#b9bec5", 0.19))  # the colour and the place of each contender

STYLE = """
set style fill solid noborder
set border 1 lc "#888888"
set xtics nomirror textcolor "#444444"
set ytics scale 0 textcolor "black"
set key below horizontal reverse Left samplen 1.5
set arrow from 1, graph 0 to 1, graph 1 nohead dt 2 lc "#444444" back
set style textbox opaque noborder margins 0.5, 0
"""


def quoted(text: object) -> str:
    return "'" + str(text).replace("'", "''").replace("\n", " ") + "'"


def panel(side: str, figures: Figures) -> str:
    labels = [label for label, _ in cost.LOADS[side].values()]
    lines = [f"set title {quoted(TITLES[side])} font ',13'", f"set ytics ({', '.join(f'{quoted(label)} {i}' for i, label in enumerate(labels))})"]
    plots = []
    longest = 1.0
    for k, (contender, name) in enumerate(cost.COLUMNS[side].items()):
        colour, shift = BARS[k]
        ratios = [figures[cost.key(load, side, contender)]["ratio"].median for load in cost.LOADS[side]]
        longest = max(longest, *ratios)
        lines += [f"$bars{k} << END", *(f"{ratio} {i + shift} {number(ratio)}" for i, ratio in enumerate(ratios)), "END"]
        plots += [f"$bars{k} using ($1/2):2:($1/2):(0.18) with boxxyerror lc '{colour}' title {quoted(name)}",
                  f"$bars{k} using 1:2:(strcol(3)) with labels left boxed offset 0.5,0 font ',9' notitle"]
    return "\n".join([*lines, f"plot [0:{1.15 * longest}] [{len(labels) - 0.4}:-0.6] {', '.join(plots)}\n"])


def draw(run: Run, png: pathlib.Path) -> bool:
    """Returns False if the run has nothing to draw."""
    if "cost" not in run.parts:
        return False
    panels = "".join(panel(side, run.parts["cost"].figures) for side in TITLES)
    with tempfile.NamedTemporaryFile("w", suffix=".gnuplot") as script:
        script.write(f"set terminal pngcairo size 1480,560 noenhanced font 'sans,11'\nset output {quoted(png.resolve())}\n{STYLE}"
                     f"set multiplot layout 1,2\n{panels}unset multiplot\n")
        script.flush()
        output_of("gnuplot", script.name)
    return True
