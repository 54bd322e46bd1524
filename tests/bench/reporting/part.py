"""A part of the report: one benchmark, with its needs and its table."""

import pathlib
from dataclasses import dataclass
from typing import Callable

from .record import Figure, Figures

Table = list[list[str]]  # the head comes first


@dataclass(frozen=True)
class Programs:
    ours: pathlib.Path  # a directory, like the next
    before: pathlib.Path


@dataclass(frozen=True)
class Part:
    name: str
    summary: str
    measure: Callable[[Programs, int], Figures]  # takes the number of rounds
    table: Callable[[Figures, str], Table]  # takes the previous release's name
    rounds: int
    targets: tuple[str, ...]  # of the build
    tools: tuple[str, ...] = ()
    needs_root: bool = False
    needs_previous: bool = True


def number(value: float) -> str:
    """Three significant digits, without an exponent."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.{0 if rounded >= 100 else 1 if rounded >= 10 else 2}f}"


def with_spread(figure: Figure | None) -> str:
    if figure is None:
        return ""
    if figure.least == figure.most or figure.median == 0:
        return number(figure.median)
    return f"{number(figure.median)} ±{(figure.most - figure.least) / 2 / figure.median:.0%}"


def with_goal(ratio: float, at_least: float | None = None, at_most: float | None = None) -> str:
    """Names the goal only if the ratio misses it."""
    shown = round(ratio, 2)
    is_missed = (at_least is not None and shown < at_least) or (at_most is not None and shown > at_most)
    return f"**{number(ratio)}**" + (f" (goal {at_least or at_most:g})" if is_missed else "")
