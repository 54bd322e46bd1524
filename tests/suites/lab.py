"""The lab's tests: several labs beside each other, each with a process of its own; tests that measure have the machine to themselves."""

import fcntl
import json
import os
import re
import subprocess
import sys
import threading
import unittest

from suites.processes import REPOSITORY, RUNNING

LAB_TESTS = os.path.join(REPOSITORY, "tests", "lab")
WORKER = os.path.join(REPOSITORY, "tests", "suites", "lab_worker.py")
PROGRAMS = ["ananta-manager", "ananta-mux", "ananta-agent", "anantactl"]
LABS_AT_ONCE = 3
TESTS_WORTH_A_LAB = 8
CLOSE_S = 60
# Tests that measure times, or look at the whole machine. Of test_noticing some only wait for what must happen.
MEASURES = re.compile(r"test_noticing(?!: .*(over its restart|is not drained|expected status|sends to all|dips of an endpoint stay))"
                      r"|test_overload|is acknowledged by all muxes and agents|down leaves nothing behind")
# Where no earlier run has told how long a test takes: the first that fits. No lab should have a long one left when the others are done.
EXPECTED_S = [(re.compile(pattern), seconds) for pattern, seconds in (
    (r"nothing breaks in a minute of trouble|test_guests|test_libvirt|vhost user socket of root|ran as root|machines are migrated", 70),
    (r"cycles of growing|one of two routers|storm of requests|ten downloads at once|migrations to and fro", 25),
    (r"test_(survival|snat|failures)", 10), (r"", 3))]


def name_of(test):
    """The sentence that its method's name is."""
    return f"lab {type(test).__module__}: " + test.id().rpartition(".")[2].removeprefix("test_").replace("_", " ")


def flatten(suite):
    for item in suite:
        if isinstance(item, unittest.TestSuite):
            yield from flatten(item)
        else:
            yield item


class Worker:
    """A process with a shared lab."""

    def __init__(self, suffix, keep):
        outcomes, for_child = os.pipe()
        self.process = RUNNING.start([sys.executable, WORKER, str(for_child), *(["--keep"] if keep else [])], stdin=subprocess.PIPE, text=True,
                                     pass_fds=[for_child], env={**os.environ, "ANANTA_LAB_SUFFIX": suffix})
        os.close(for_child)
        self.outcomes = os.fdopen(outcomes, encoding="utf-8")

    def run(self, test):
        """(outcome, seconds, text)"""
        try:
            self.process.stdin.write(test.id() + "\n")
            self.process.stdin.flush()
            return json.loads(self.outcomes.readline())
        except (BrokenPipeError, ValueError):
            return "FAIL", None, "the process of this lab has died"

    def close(self):
        """Its lab goes with it."""
        self.process.stdin.close()
        self.process.wait()
        RUNNING.forget(self.process)


class LabSuite:
    """Begins when the programs are there, and goes on in threads of its own; measure() comes when nothing else runs any more."""

    targets = PROGRAMS

    def __init__(self, report, keep):
        self.report = report
        self.keep = keep
        self.lock = None
        self.threads = []
        self.workers = []
        self.together = []
        self.alone = []
        self.taking = threading.Lock()

    def start(self, directory):
        """Gives the schedule no jobs: the tests have their own threads."""
        os.environ["ANANTA_BIN"] = os.path.join(REPOSITORY, directory)
        sys.path.insert(0, LAB_TESTS)
        import harness  # found only now: it lies with its tests

        self.lock = os.open(LAB_TESTS, os.O_RDONLY)
        try:
            fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            self.report.add("FAIL", "lab: another tests/run of this clone is at work")
            return []
        harness.Labs.remove_leftovers()
        tests = [test for test in flatten(unittest.TestLoader().discover(LAB_TESTS)) if self.report.wants(name_of(test))]
        self.alone = [test for test in tests if MEASURES.search(name_of(test))]
        self.together = sorted((test for test in tests if test not in self.alone), key=self._seconds_before)  # the last one is taken first
        n_labs = min(LABS_AT_ONCE, 1 + len(self.together) // TESTS_WORTH_A_LAB)
        self.workers = [Worker("" if number == 0 else str(number), self.keep and number == 0) for number in range(n_labs)]
        self.threads = [threading.Thread(target=self._take_tests, args=(worker,), daemon=True) for worker in self.workers]
        for thread in self.threads:
            thread.start()
        return []

    def _seconds_before(self, test):
        name = name_of(test)
        return self.report.seconds_before(name, next(seconds for pattern, seconds in EXPECTED_S if pattern.search(name)))

    def _take_tests(self, worker):
        while True:
            with self.taking:
                if not self.together:
                    return
                test = self.together.pop()
            self._run(worker, test)

    def _run(self, worker, test):
        outcome, seconds, text = worker.run(test)
        self.report.add(outcome, name_of(test), seconds, text)

    def finish(self):
        """Waits for the tests that may run side by side, and takes away all labs but the first."""
        for thread in self.threads:
            thread.join()
        for worker in self.workers[1:]:
            worker.close()
        del self.workers[1:]

    def measure(self):
        for test in self.alone:
            self._run(self.workers[0], test)

    def close(self):
        for worker in self.workers:
            worker.close()
