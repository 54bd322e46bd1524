"""Draws a run with gnuplot: a bar for each row, above that of the previous release where it was measured."""

import pathlib
import tempfile

from . import cores, ports, small_site
from .child import output_of
from .part import number
from .record import BEFORE, OURS, REPOSITORY, Figure, Run

PUBLISHED = REPOSITORY / "docs/images/performance.png"
SITE_PIXELS, OTHER_PIXELS = 380, 620  # the heights of the two rows of panels

Bars = dict[str, dict[str, float]]  # by label and contender

STYLE = """
set style fill solid noborder
set border 1 lc "#888888"
set xtics nomirror textcolor "#444444"
set ytics scale 0 textcolor "black"
set key below horizontal reverse Left samplen 1.5
set arrow from 1, graph 0 to 1, graph 1 nohead dt 2 lc "#444444" back
set style textbox opaque noborder margins 0.5, 0
"""


def medians(figures: dict[str, Figure]) -> dict[str, float]:
    return {who: figures[who].median for who in (OURS, BEFORE) if who in figures}


def site_bars(run: Run, rows: list[small_site.Row]) -> Bars:
    return {row.label: {OURS: ports.ratio(run.parts["site"].figures[row.key], OURS, small_site.PEER)} for row in rows if "site" in run.parts}


def port_bars(run: Run) -> Bars:
    bars = {}
    for name, rows in ports.ROWS.items():
        for row in rows if name in run.parts else []:
            figures, peer = run.parts[name].figures[row.key], next(iter(row.goals))
            bars[f"{row.label} / {ports.PEERS[peer]}"] = {who: ports.ratio(figures, who, peer) for who in (OURS, BEFORE)}
    return bars


def core_bars(run: Run) -> Bars:
    return {f"{name}: {row.label}": medians(run.parts[name].figures[row.label]) for name, rows in cores.ROWS.items() if name in run.parts for row in rows
            if row.label in run.parts[name].figures}


def quoted(text: object) -> str:
    return "'" + str(text).replace("'", "''").replace("\n", " ") + "'"


def panel(title: str, bars: Bars, previous: str) -> str:
    longest = max(1, *(value for pair in bars.values() for value in pair.values()))
    lines = [f"set title {quoted(title)} font ',13'", f"set ytics ({', '.join(f'{quoted(label)} {i}' for i, label in enumerate(bars))})"]
    plots = []
    has_pairs = any(BEFORE in pair for pair in bars.values())
    contenders = [(OURS, "this version", "#1f6fb2", -0.19), (BEFORE, previous, "#b9bec5", 0.19)] if has_pairs else [(OURS, "", "#1f6fb2", 0)]
    for who, name, colour, shift in contenders:
        lines += [f"${who} << END", *(f"{pair[who]} {i + shift} {number(pair[who])}" for i, pair in enumerate(bars.values()) if who in pair), "END"]
        plots += [f"${who} using ($1/2):2:($1/2):(0.18) with boxxyerror lc '{colour}' title {quoted(name)}",
                  f"${who} using 1:2:(strcol(3)) with labels left boxed offset 0.5,0 font ',9' notitle"]
    return "\n".join([*lines, f"plot [0:{1.15 * longest}] [{len(bars) - 0.4}:-0.6] {', '.join(plots)}\n"])


def draw(run: Run, png: pathlib.Path) -> bool:
    """Returns False if the run has nothing to draw."""
    rows = {SITE_PIXELS: {"Default installation: throughput / nftables": site_bars(run, small_site.RATES),
                          "CPU time / nftables (shorter is better)": site_bars(run, small_site.COSTS)},
            OTHER_PIXELS: {"Throughput relative to a peer (longer is better)": port_bars(run),
                           "Cycles relative to the floor (shorter is better)": core_bars(run)}}
    rows = {pixels: titles for pixels, titles in rows.items() if any(titles.values())}
    if not rows:
        return False
    height = below = sum(rows)
    panels = []
    for pixels, titles in rows.items():
        below -= pixels
        panels += [f"set size 0.5,{pixels / height}\nset origin {i / 2},{below / height}\n{panel(title, bars, run.previous)}"
                   for i, (title, bars) in enumerate(titles.items()) if bars]
    with tempfile.NamedTemporaryFile("w", suffix=".gnuplot") as script:
        script.write(f"set terminal pngcairo size 1360,{height} noenhanced font 'sans,11'\nset output {quoted(png.resolve())}\n{STYLE}"
                     f"set multiplot\n{''.join(panels)}unset multiplot\n")
        script.flush()
        output_of("gnuplot", script.name)
    return True
