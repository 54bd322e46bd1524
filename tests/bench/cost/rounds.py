"""Lets the contenders take turns at a load, and charges each machine for its own work."""

import contextlib
import random
import statistics
import time
from dataclasses import dataclass
from typing import Callable, ContextManager, Iterable, Iterator

from harness import eventually

from . import profile, threads
from .cells import BASELINES, Cell
from .options import Options
from .paths import Counts, Path, count_received

WARM_UP_ROUNDS = 3
LAST_PACKETS_S = 0.001  # the last ACKs of a turn are still under way when the client has its answers
REPORT_DELAY_S = 0.3  # the workers collect the filters' counts five times a second


@dataclass(frozen=True)
class Unit:
    name: str
    ns: float  # for one piece of work


@dataclass(frozen=True)
class Contender:
    name: str
    paths: dict[str, Path]  # by side
    turn: Callable[[], int]  # returns the pieces of work that it has completed


class Account:
    """The work and the time of one machine during the rounds of one load."""

    def __init__(self, name: str, path: Path) -> None:
        self.name = name
        self.path = path
        self.workers = path.node.workers if path.has_workers else []
        self.counts = path.count()
        self.n_received = count_received(path.node)
        self.n_done = 0
        self.ns_each: list[float] = []  # of the rounds
        self.worker_ns = 0.0

    @contextlib.contextmanager
    def charging_workers(self) -> Iterator[None]:
        """The workers do a turn's work later, so they are timed over all rounds."""
        began_ns, run_ns = time.monotonic_ns(), threads.run_ns(self.workers)
        yield
        idle_ns = self.path.node.idle_load * (time.monotonic_ns() - began_ns)
        self.worker_ns = max(0, threads.run_ns(self.workers) - run_ns - idle_ns)

    def costs_ns(self) -> list[float]:
        return [ns + self.worker_ns / self.n_done for ns in self.ns_each]

    def verified_path_share(self) -> float:
        """Fails unless the machine has handled at least a packet for each piece of work."""
        def counted() -> Counts | None:
            now = self.path.count()
            return now if now.handled - self.counts.handled >= self.n_done else None

        if count_received(self.path.node) - self.n_received < self.n_done:
            raise AssertionError(f"the packets of {self.name} have bypassed the thread that is timed")
        now = eventually(counted, f"{self.name} has counted {self.n_done} packets")
        return min(1, (now.on_path - self.counts.on_path) / (now.handled - self.counts.handled))


def profiling(options: Options, accounts: Iterable[Account]) -> ContextManager[None]:
    if options.profiles is None:
        return contextlib.nullcontext()
    return profile.recording({options.profiles / f"{account.name}.txt": account.path.node.threads + account.workers for account in accounts})


def take_turn(contender: Contender, accounts: list[Account]) -> None:
    before = [account.path.node.busy_ns() for account in accounts]
    n = contender.turn()
    time.sleep(LAST_PACKETS_S)
    for account, ns in zip(accounts, before):
        account.n_done += n
        account.ns_each.append((account.path.node.busy_ns() - ns) / n)


def measure(load: str, family: int, unit: Unit, contenders: list[Contender], options: Options) -> Iterator[Cell]:
    with threads.pinned():
        for contender in contenders * WARM_UP_ROUNDS:
            contender.turn()
    time.sleep(REPORT_DELAY_S)
    accounts = {(side, c.name): Account(f"{load}-ip{family}-{c.name}-{side}", c.paths[side]) for side in BASELINES for c in contenders if side in c.paths}
    with profiling(options, accounts.values()), threads.pinned(), contextlib.ExitStack() as stack:
        for account in accounts.values():
            stack.enter_context(account.charging_workers())
        for i in range(options.rounds):
            for contender in random.Random(i).sample(contenders, len(contenders)):
                take_turn(contender, [accounts[side, contender.name] for side in contender.paths])
        time.sleep(REPORT_DELAY_S)
    for (side, name), account in accounts.items():
        costs = account.costs_ns()
        ratios = [ns / baseline_ns for ns, baseline_ns in zip(costs, accounts[side, BASELINES[side]].costs_ns())]
        worker_share = account.worker_ns / account.n_done / statistics.median(costs)
        yield Cell(load, family, side, name, unit.name, [ns / unit.ns for ns in costs], ratios, worker_share, account.verified_path_share(),
                   account.path.node.idle_load)
