"""CI has 30 minutes, which is too little for all of its costliest tests. So those take turns, and the seed says whose turn it is.

The long tier runs all of them, and so does a run that names their suite.
"""

import functools
import os
import pathlib
import unittest
import zlib

from suites.processes import REPOSITORY

N_LAB_TURNS, N_ASAN_TURNS = 2, 4


def read_promises() -> dict[str, list[str]]:
    """The tests of each quotation in tests/readme-promises.txt."""
    promises: dict[str, list[str]] = {}
    for line in pathlib.Path(REPOSITORY, "tests", "readme-promises.txt").read_text(encoding="utf-8").splitlines():
        if line.startswith(" "):
            promises[next(reversed(promises))].append(line.strip())
        elif line and not line.startswith("#"):
            promises[line] = []
    return promises


@functools.cache
def promised_tests() -> tuple[str, ...]:
    return tuple(test for tests in read_promises().values() for test in tests)


def seed() -> int:
    return int(os.environ.get("ANANTA_TEST_SEED", 0))


def has_turn(name: str, n_turns: int) -> bool:
    """True for exactly one of any n_turns consecutive seeds."""
    return (zlib.crc32(name.encode()) + seed()) % n_turns == 0


def releases() -> set[str]:
    """The newest release, and one of the others. Each has to be built."""
    *earlier, newest = sorted((path.name for path in pathlib.Path(REPOSITORY, "tests", "released").glob("[0-9]*")),
                              key=lambda version: [*map(int, version.split("."))])
    return {newest, earlier[seed() % len(earlier)]}


def runs_lab_test(test: unittest.TestCase) -> bool:
    """The tests of the README's promises always run."""
    name = f"lab {type(test).__module__}.{test.id().rpartition('.')[2]}"
    if version := getattr(test, "version", ""):
        return version in releases()
    return name.startswith(promised_tests()) or has_turn(name, N_LAB_TURNS)
