"""What came of the tests: a line for each, counts, the slowest, and which skips are allowed."""

import json
import os
import re
import shutil
import signal
import sys
import threading

from suites.accounts import Accounts, minutes
from suites.processes import REPOSITORY

SKIPS = os.path.join(REPOSITORY, "tests", "skips.txt")
DURATIONS = os.path.join(REPOSITORY, "build", "durations.json")
N_SLOWEST = 10
PROGRESS_S, PROGRESS_IN_LOG_S = 1, 30
RECALLED_LINES, RECALLED_COLUMNS = 30, 300  # of what a failure said


def read_skips():
    """The pattern of each line "PATTERN: reason"."""
    with open(SKIPS, encoding="utf-8") as file:
        lines = [line.strip() for line in file if line.strip() and not line.startswith("#")]
    for line in lines:
        if not re.search(r": \S", line):
            raise SystemExit(f"{SKIPS}: no reason in '{line}'")
    return [re.compile(line.rpartition(": ")[0]) for line in lines]


def read_durations():
    try:
        with open(DURATIONS, encoding="utf-8") as file:
            return json.load(file)
    except (FileNotFoundError, ValueError):
        return {}


def write(text: str) -> None:
    """Interrupts the run if the output is gone, as after `| head`. An exception would end only the calling thread."""
    try:
        print(text, end="", flush=True)
    except OSError:
        with open(os.devnull, "wb") as null:
            os.dup2(null.fileno(), sys.stdout.fileno())
        os.kill(os.getpid(), signal.SIGINT)


class Report:
    """Counts, and prints one line for each test; of a failure also what it said. Any thread may call."""

    def __init__(self, pattern="", is_strict=False):
        self.pattern = re.compile(pattern)
        self.is_filtered = bool(pattern)
        self.is_strict = is_strict
        self.allowed = read_skips()
        self.passed = self.failed = self.skipped = 0
        self.before = read_durations()
        self.durations = {}
        self.failures = []
        self.lock = threading.Lock()
        self.accounts = Accounts()
        self.status = ""  # the last line of a terminal
        self.passed_before = set()  # stages.py sets these three
        self.on_pass = self.on_program_pass = lambda name: None

    def wants(self, name):
        return self.pattern.search(name) is not None

    def needs(self, name):
        """For a test that is independent of the others: it is left out if it has passed in an earlier part of this run."""
        return self.wants(name) and name not in self.passed_before

    def seconds_before(self, name, otherwise):
        """How long a test took the last time."""
        return self.before.get(name, otherwise)

    def add(self, outcome, name, seconds=None, text="", is_wanted=False):
        """`outcome`: "ok", "FAIL" or "skip"; then the text says why. A strict report takes only those skips that tests/skips.txt lists.

        `is_wanted`: the line stands for tests that the filter has chosen."""
        if not (is_wanted or self.wants(name)) and outcome != "FAIL":
            return
        if outcome == "skip" and self.is_strict and not any(pattern.search(name) for pattern in self.allowed):
            outcome, text = "FAIL", f"skipped, and tests/skips.txt does not list it: {text}"
        with self.lock:
            self.passed += outcome == "ok"
            self.failed += outcome == "FAIL"
            self.skipped += outcome == "skip"
            if seconds is not None:
                self.durations[name] = round(seconds, 1)
            took = f" ({seconds:.1f} s)" if seconds is not None and seconds >= 0.1 else ""
            details = "\n      " + text.strip().replace("\n", "\n      ") if text.strip() else ""
            self._print(f"{outcome:4s}  {name}{took}{details}")
            if outcome == "ok":
                self.on_pass(name)
            if outcome == "FAIL":
                self.failures.append((name, text))

    def add_program(self, name):
        """All tests of this program have passed."""
        with self.lock:
            if not self.is_filtered:
                self.on_program_pass(name)

    def add_duration(self, name, seconds):
        """Of a job whose tests have lines of their own."""
        with self.lock:
            self.durations[name] = round(seconds, 1)

    def note(self, text):
        with self.lock:
            self._print(text)

    def _print(self, text):
        """Above the status line."""
        write(f"\r\033[K{text}\n{self.status}" if self.status else f"{text}\n")

    def _set_status(self, text):
        with self.lock:
            self.status = text[:shutil.get_terminal_size().columns - 1]
            write(f"\r\033[K{self.status}")

    def clock(self):
        return minutes(self.accounts.elapsed_s())

    def show_progress(self, describe, is_over):
        """Until the event is set: on a terminal as its last line, in a log as a line now and then."""
        is_terminal = sys.stdout.isatty()
        while not is_over.wait(PROGRESS_S if is_terminal else PROGRESS_IN_LOG_S):
            (self._set_status if is_terminal else self.note)(f"[{self.clock()}] {self.failed} failed so far; {describe()}")
        if is_terminal:
            self._set_status("")

    def close(self, footer=""):
        """Prints the slowest, the accounts, the failures again, and the counts. Keeps the durations for the order of the next run."""
        slowest = sorted(self.durations.items(), key=lambda item: -item[1])[:N_SLOWEST]
        if slowest:
            print("the slowest:")
        for name, seconds in slowest:
            print(f"{seconds:7.1f} s  {name}")
        for line in self.accounts.table():
            print(line)
        for name, text in self.failures:  # thousands of lines may have followed them
            print(f"failed: {name}", *(f"      {line[:RECALLED_COLUMNS]}" for line in text.strip().splitlines()[:RECALLED_LINES]), sep="\n")
        os.makedirs(os.path.dirname(DURATIONS), exist_ok=True)
        with open(DURATIONS + ".new", "w", encoding="utf-8") as file:
            json.dump({**self.before, **self.durations}, file, indent=1, sort_keys=True)
        os.replace(DURATIONS + ".new", DURATIONS)
        print(f"time: {self.clock()}{footer}")
        print(f"{self.passed} passed, {self.failed} failed, {self.skipped} skipped", flush=True)
