"""The bounds of --check. They catch a cliff on any machine, and leave small changes to the report."""

from typing import Iterator

from .cells import Cell

LEAST_PATH_SHARE = 0.95
MOST_RATIOS = {  # at least twice the measured ones. Rates on two CPUs depend on the machine's other work, so they have no bound
    "balancer": {"requests": 1.5, "connections": 1.5, "queries": 1.5, "download": 1, "packet": 2.5, "many-flows": 2.5, "limit": 2.5, "many-vips": 3,
                 "ping": 2.5, "closed-port": 2.5, "fragment": 2.5},
    "backend": {"requests": 3, "connections": 3, "queries": 3.5, "download": 3, "upload": 3},
    "host": {"requests": 2, "connections": 2, "download": 2},
}


def violations(cells: list[Cell]) -> Iterator[str]:
    for cell in cells:
        if cell.contender not in ("tc", "xdp", "own-tc", "own-xdp", "tc-no-vip", "tc-vm"):
            continue
        if cell.path_share < LEAST_PATH_SHARE:
            yield f"{cell}: only {cell.path_share:.0%} of the packets took that path"
        most = MOST_RATIOS[cell.side].get(cell.load)
        if most is not None and cell.ratio > most:
            yield f"{cell}: the ratio is {cell.ratio:.2f}, and may be at most {most}"
