"""The lab's tests, as jobs: each job has a lab and a process of its own.

A job is a large file, or some small ones, and its tests run in the order of their names. So the same tests come before a test in every run, and a
filter that names the job's files repeats that. Tests that run alone are one job. A test with `has_own_lab` is a job by itself.
The tests of one `variant`, which is a data path, share a job.
"""

import dataclasses
import fcntl
import functools
import inspect
import itertools
import json
import math
import os
import queue
import subprocess
import sys
import time
import unittest

from suites.processes import REPOSITORY, RUNNING, wait
from suites.schedule import ALONE, LAB, WIDTHS, Job

LAB_TESTS = os.path.join(REPOSITORY, "tests", "lab")
KUBERNETES_TESTS = os.path.join(REPOSITORY, "tests", "kubernetes")
WORKER = os.path.join(REPOSITORY, "tests", "suites", "lab_worker.py")
PROGRAMS = ["ananta-manager", "ananta-mux", "ananta-agent", "anantactl", "ananta-gateway", "ananta-kubernetes"]
BYTES_A_LAB = 16000  # of test files. A lab takes as long to make as some tests to run, and a long file takes long.
STEADY_TESTS_A_LAB = 50  # these are short, whatever the size of their file


def variant_of(test):
    return getattr(test, "variant", "")


def name_of(test, profile):
    """The sentence that its method's name is. The profile is named where it is not that of the test's class."""
    package, _, module = type(test).__module__.rpartition(".")
    where = package or ("lab" if profile in ("steady", "sharp") else f"lab ({profile})")
    name = f"{where} {module}: " + test.id().rpartition(".")[2].removeprefix("test_").replace("_", " ")
    return f"{name}, on {variant_of(test)}" if variant_of(test) else name


def weight_of(tests: list[unittest.TestCase]) -> int:
    """The part of BYTES_A_LAB that these tests of one file take."""
    import classes

    if all(classes.class_of(test) == "steady" for test in tests):
        return len(tests) * BYTES_A_LAB // STEADY_TESTS_A_LAB
    return os.path.getsize(inspect.getfile(type(tests[0])))


def flatten(suite):
    for item in suite:
        if isinstance(item, unittest.TestSuite):
            yield from flatten(item)
        else:
            yield item


@functools.cache
def discover(directory: str) -> list[unittest.TestCase]:
    loader = unittest.TestLoader()
    is_package = os.path.exists(f"{directory}/__init__.py")
    tests = flatten(loader.discover(directory, top_level_dir=os.path.dirname(directory) if is_package else directory))
    if loader.errors:
        raise SystemExit("\n".join(loader.errors))
    return list(tests)


@functools.cache
def lock_labs() -> None:
    """Until this process ends."""
    try:
        fcntl.flock(os.open(LAB_TESTS, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise SystemExit("another tests/run of this clone is running lab tests") from None


class LabSuite:
    """Makes jobs of the lab tests, which run the programs of a directory."""

    def __init__(self, report, directory, keep=False):
        os.environ["ANANTA_BIN"] = directory
        sys.path.insert(0, LAB_TESTS)
        import harness  # found only now: it lies with its tests

        self.report = report
        self.keep = keep
        self.slots = queue.SimpleQueue()  # each has its own name for labs
        for number in range(WIDTHS[LAB]):
            self.slots.put(str(number))
        lock_labs()
        harness.Labs.remove_leftovers()

    def choose(self, test_classes, profile, directory=LAB_TESTS):
        import classes
        import profiles

        modules = profiles.PROFILES[profile].modules
        tests = [test for test in discover(directory) if not modules or (type(test).__module__ in modules and classes.suits_shared_hosts(test))]
        return [test for test in tests if classes.class_of(test) in test_classes and self.report.wants(name_of(test, profile))]

    def side_by_side(self, tests, profile, where):
        """`where` tells these jobs from others of the same files."""
        apart = [test for test in tests if getattr(test, "has_own_lab", False)]
        groups = []  # [bytes, files, tests]
        for module, of_file in itertools.groupby((test for test in tests if test not in apart and not variant_of(test)), lambda test: type(test).__module__):
            of_file = list(of_file)
            n_bytes = weight_of(of_file)
            group = next((group for group in groups if group[0] + n_bytes <= BYTES_A_LAB), None)
            if group is None:
                groups.append(group := [0, [], []])
            group[:] = group[0] + n_bytes, [*group[1], module.removeprefix("test_")], [*group[2], *of_file]
        jobs = [self._job(f"lab {'+'.join(files)} ({where})", of_files, profile, LAB, n_bytes) for n_bytes, files, of_files in groups]
        for variant in sorted(set(map(variant_of, tests)) - {""}):
            jobs.append(self._job(f"lab on {variant} ({where})", [test for test in tests if variant_of(test) == variant], profile, LAB, math.inf))
        return jobs + [self._job(name_of(test, profile), [test], profile, LAB, BYTES_A_LAB) for test in apart]

    def alone(self, tests, profile):
        return [self._job(f"lab tests alone ({profile})", sorted(tests, key=variant_of), profile, ALONE, 0)] if tests else []

    def together(self, name, tests, kind, provide, proxy=""):
        """One job for tests that share a costly lab. It is long, so it comes first in its lane.

        The job first calls `provide`, which downloads what the tests need while the builds go on, and returns whether they can run."""
        job = self._job(name, tests, "steady", kind, math.inf, proxy)
        return [dataclasses.replace(job, run=lambda: provide() and job.run())]

    def _job(self, name, tests, profile, kind, expected_s, proxy=""):
        def carry_out():
            slot, began = self.slots.get(), time.monotonic()
            try:
                self._run(tests, profile, slot, proxy)
            finally:
                self.slots.put(slot)
            self.report.add_duration(name, time.monotonic() - began)

        return Job(name, carry_out, kind, expected_s, tests=[name_of(test, profile) for test in tests])

    def _run(self, tests, profile, slot, proxy):
        argv = [sys.executable, WORKER, profile, slot, *(["--keep"] if self.keep else []), *(test.id() for test in tests)]
        worker = RUNNING.start(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, env={**os.environ, "ANANTA_TEST_PROXY": proxy})
        with worker.stdout as lines:
            left = list(tests)
            for line in lines:
                if left and line.startswith("["):
                    outcome, seconds, text = json.loads(line)
                    self.report.add(outcome, name_of(left.pop(0), profile) + (proxy and f" (behind {proxy})"), seconds, text)
                else:
                    self.report.note(line.rstrip())
        code = wait(worker)
        RUNNING.forget(worker)
        if (left or code != 0) and not RUNNING.is_ending:
            raise RuntimeError(f"its process ended with {code}, and {len(left)} tests did not run")
