"""The results of a run, and their table."""

import dataclasses
import json
import statistics
from dataclasses import dataclass

BASELINES = {"balancer": "nftables", "backend": "direct", "host": "nftables-vm"}  # by side


@dataclass(frozen=True)
class Cell:
    load: str
    family: int
    side: str
    contender: str
    unit: str
    values: list[float]  # of the rounds, like the next
    ratios: list[float]  # to the side's baseline, or of two CPUs to one
    worker_share: float  # of the time
    path_share: float  # of the packets, which took the path that the contender names
    idle_load: float = 0  # of the workers, in CPUs. The values exclude it

    @property
    def ratio(self) -> float:
        return statistics.median(self.ratios)

    def __str__(self) -> str:
        return f"{self.load} over IPv{self.family}, {self.contender} at the {self.side}"


def to_json(cells: list[Cell]) -> str:
    return json.dumps([dataclasses.asdict(cell) for cell in cells])


def from_json(text: str) -> list[Cell]:
    return [Cell(**fields) for fields in json.loads(text)]


def to_text(cells: list[Cell]) -> str:
    lines = []
    for title in dict.fromkeys((cell.load, cell.family, cell.unit) for cell in cells):
        lines.append("{}, IPv{}, {}".format(*title).ljust(46) + "median   ratio  workers  on its path")
        for cell in (cell for cell in cells if (cell.load, cell.family, cell.unit) == title):
            lines.append(f"  {cell.side:10}{cell.contender:30}{statistics.median(cell.values):10.2f}{cell.ratio:8.2f}"
                         f"{cell.worker_share:9.0%}{cell.path_share:13.1%}")
    return "\n".join(lines)
