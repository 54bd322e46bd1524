"""Finds threads, places them on a CPU, and reads how long they have run."""

import contextlib
import os
import pathlib
from typing import Iterable, Iterator

CPUS = sorted(os.sched_getaffinity(0), reverse=True)  # all work of a turn runs on the first


def named(word: str, directory: str = "/proc") -> set[int]:
    found = set()
    for path in pathlib.Path(directory).glob("[0-9]*"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if word.encode() in (path / "comm").read_bytes():
                found.add(int(path.name))
    return found


def run_ns(threads: Iterable[int]) -> int:
    return sum(int(pathlib.Path(f"/proc/{thread}/schedstat").read_bytes().split()[0]) for thread in threads)


def pin(thread: int, policy: int, cpu: int = CPUS[0]) -> None:
    """Under SCHED_BATCH a thread that wakes up preempts no other. Under SCHED_FIFO it runs at once."""
    os.sched_setaffinity(thread, {cpu})
    os.sched_setscheduler(thread, policy, os.sched_param(os.sched_get_priority_min(policy)))
    os.setpriority(os.PRIO_PROCESS, thread, os.getpriority(os.PRIO_PROCESS, 0))  # the kernel's threads do not inherit `nice`


@contextlib.contextmanager
def pinned(cpu: int = CPUS[0]) -> Iterator[None]:
    cpus, policy = os.sched_getaffinity(0), os.sched_getscheduler(0)
    pin(0, os.SCHED_BATCH, cpu)
    try:
        yield
    finally:
        os.sched_setaffinity(0, cpus)
        os.sched_setscheduler(0, policy, os.sched_param(0))
