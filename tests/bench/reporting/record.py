"""The results of one run, and their JSON file."""

import json
import pathlib
import re
import statistics
from dataclasses import asdict, dataclass, field

REPOSITORY = pathlib.Path(__file__).resolve().parents[3]
PUBLISHED = REPOSITORY / "tests/bench/results.json"  # the run that the manual shows
OURS = "ananta"


class ReportError(Exception):
    """A failure whose text is meant for the user."""


@dataclass(frozen=True)
class Figure:
    median: float
    least: float
    most: float

    @classmethod
    def of(cls, rounds: list[float]) -> "Figure":
        return cls(*(round(value, 3) for value in (statistics.median(rounds), min(rounds), max(rounds))))


Figures = dict[str, dict[str, Figure]]  # by row and contender


@dataclass
class Result:
    rounds: int
    seconds: int
    figures: Figures
    own_run: str = ""  # describes the run of a part that was measured after the others


@dataclass
class Run:
    date: str
    commit: str
    programs: str  # a checksum of the measured programs
    machine: str
    software: str
    was_busy: bool = False
    parts: dict[str, Result] = field(default_factory=dict)
    failures: dict[str, str] = field(default_factory=dict)

    def to_json(self) -> str:
        """A figure takes one line."""
        return re.sub(r'\{\s+"median"[^}]*\}', lambda figure: " ".join(figure[0].split()), json.dumps(asdict(self), indent=1)) + "\n"

    def save(self, path: pathlib.Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        draft = path.with_name(f"{path.name}.new")
        draft.write_text(self.to_json(), encoding="utf-8")
        draft.replace(path)

    @classmethod
    def load(cls, path: pathlib.Path) -> "Run":
        try:
            stored = json.loads(path.read_bytes())
            stored["parts"] = {name: read_result(part) for name, part in stored["parts"].items()}
            return cls(**stored)
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise ReportError(f"{path} is not a stored run: {f'it lacks {error}' if isinstance(error, KeyError) else error}") from None


def read_figure(stored: dict) -> Figure:
    figure = Figure(*(float(stored[key]) for key in ("median", "least", "most")))
    if not figure.least <= figure.median <= figure.most:
        raise ValueError(f"the median {figure.median} is not between {figure.least} and {figure.most}")
    return figure


def read_result(stored: dict) -> Result:
    figures = {row: {who: read_figure(figure) for who, figure in contenders.items()} for row, contenders in stored["figures"].items()}
    return Result(int(stored["rounds"]), int(stored["seconds"]), figures, str(stored.get("own_run", "")))
