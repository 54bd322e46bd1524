"""The trials of tests/bench/card, and what their counts mean."""

from collections.abc import Callable
from dataclasses import dataclass

TOLERATED_LOSS = 0.001
GAP_BYTES = 20  # preamble and gap between frames
LIMITS = {
    "generator": "the generator or its link was too slow, so the true rate is higher. Try more --generator-workers",
    "receiving": "the workers or the NIC did not take the frames in time",
    "forwarding": "the mux dropped frames that it had taken. --json has the reasons",
    "sending": "the NIC or its link did not carry all output. A mux adds 20 bytes to each frame",
    "network": "frames left the NIC, but did not reach the generator",
}


@dataclass(frozen=True)
class Counts:
    """Frames of one trial, along their way."""

    sent: int
    received: int
    dropped: dict[str, int]
    unsent: int
    missed: int  # by the generator
    returned: int

    @property
    def loss(self) -> float:
        return max(0, 1 - self.returned / self.sent) if self.sent else 1

    @property
    def limit(self) -> str:
        """The place that lost the most frames."""
        if self.loss <= TOLERATED_LOSS:
            return "generator"
        lost = {"generator": self.missed, "receiving": self.sent - self.received, "forwarding": sum(self.dropped.values()), "sending": self.unsent}
        lost["network"] = self.sent - self.returned - sum(lost.values())
        return max(lost, key=lost.__getitem__)


def search_lossless(flood: Counts, trial: Callable[[int], Counts], seconds: float, steps: int) -> int | None:
    """The highest rate that was seen with no more than the tolerated loss, by bisection below the flood's."""
    if flood.loss <= TOLERATED_LOSS:
        return round(flood.returned / seconds)
    low, high, best = 0.0, flood.returned / seconds, None
    for _ in range(steps):
        rate = max(1, round((low + high) / 2))
        counts = trial(rate)
        if counts.loss <= TOLERATED_LOSS:
            low, best = rate, max(best or 0, round(counts.returned / seconds))
        else:
            high = rate
    return best
