"""A part of the report: one benchmark, with its needs and its tables."""

import pathlib
from dataclasses import dataclass
from typing import Callable

from .record import Figure, Figures

Table = list[list[str]]  # the head comes first


@dataclass(frozen=True)
class Part:
    name: str
    summary: str
    measure: Callable[[pathlib.Path, int], Figures]  # takes the directory of the programs, and the number of rounds
    tables: dict[str, Callable[[Figures], Table]]  # by their marks on the pages
    rounds: int
    targets: tuple[str, ...]  # of the build
    tools: tuple[str, ...] = ()
    needs_root: bool = False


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


def bold(ratio: float) -> str:
    return f"**{number(ratio)}**"
