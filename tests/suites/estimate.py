"""The time that a run has left: the work that remains, divided by the recent pace. This module reads no clock and no file.

Work has no unit, so only the ratios of the weights matter, and the pace accounts for the machine's speed and its number of cores.
"""

import collections
import math
from collections.abc import Mapping

LEAST_S, LEAST_SHARE = 20, 0.03  # a shorter time, or a smaller share of the remaining work, says little about the pace
STANDSTILL_S = 20  # without any progress, the estimate would only grow


def weigh(weights: Mapping[str, float], shares: Mapping[str, float], is_all_queued: bool) -> tuple[float, float]:
    """The work that is done, and the work that is left. `shares` says how far each part is, from 0 to 1.

    A part without a share is still to come. Once all jobs are queued, it never will."""
    done = sum(weights.get(part, 0) * share for part, share in shares.items())
    whole = sum(weight for part, weight in weights.items() if part in shares or not is_all_queued)
    return done, whole - done


class Pace:
    """Forgets the first third of the time so far, so that a download or a build from a compiler's cache does not mislead it for long."""

    def __init__(self) -> None:
        self.began_s = self.advanced_s = 0.0
        self.samples: collections.deque[tuple[float, float]] = collections.deque()

    def seconds_left(self, now_s: float, done: float, left: float) -> float | None:
        """Takes a sample. Returns None while too little is known."""
        if not self.samples:
            self.began_s = now_s
        elif done > self.samples[-1][1]:
            self.advanced_s = now_s
        self.samples.append((now_s, done))
        while len(self.samples) > 2 and self.samples[1][0] <= self.began_s + (now_s - self.began_s) / 3:
            self.samples.popleft()
        then_s, done_then = self.samples[0]
        if left <= 0 or now_s - self.advanced_s > STANDSTILL_S:
            return None
        if now_s - then_s < LEAST_S or done - done_then < LEAST_SHARE * left:
            return None
        return left * (now_s - then_s) / (done - done_then)


def in_words(seconds: float) -> str:
    return f"about {math.ceil(seconds / 60)} min left"
