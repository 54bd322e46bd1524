"""Takes the steps of a soak, and records its counts, its problems and the programs' memory."""

import collections
import pathlib
import re
import shutil
import subprocess
import time

from harness import REPOSITORY, describe, frr, lifecycle

MOST_NEW_DESCRIPTORS = 10  # in each half of a soak. A leak grows in both, whereas a manager that becomes the leader gains its connections once

Usage = collections.namedtuple("Usage", "began_at mb n_descriptors")


def usage_of(process):
    """`process` is a directory of /proc. The memory is private and shared, without libraries."""
    kb = sum(map(int, re.findall(r"^Rss(?:Anon|Shmem):\s+(\d+)", (process / "status").read_text(encoding="utf-8"), re.M)))
    began_at = (process / "stat").read_text(encoding="utf-8").rpartition(")")[2].split()[19]
    return Usage(began_at, kb * 1024 / 1e6, len(list(pathlib.Path(process, "fd").iterdir())))


def time_of_day(monotonic_s):
    """As in the programs' logs."""
    seconds = time.time() - time.monotonic() + monotonic_s
    return f"{time.strftime('%T', time.gmtime(seconds))}.{int(seconds % 1 * 10)}"


class Record:
    def __init__(self, name):
        self.logs = pathlib.Path(REPOSITORY, "build", "soak", name)
        shutil.rmtree(self.logs, ignore_errors=True)
        self.logs.mkdir(parents=True)
        self.outages = collections.Counter()
        self.step = "the start"
        self.began = time.monotonic()
        self.steps = collections.Counter()
        self.counts = collections.Counter()
        self.problems = []
        self.usages = []
        self.when = "at the start"

    def note(self, text):
        minutes, seconds = divmod(int(time.monotonic() - self.began), 60)
        print(f"[{minutes}:{seconds:02}, {time_of_day(time.monotonic())}] {text}", flush=True)

    def count(self, what, n):
        self.counts[what] += n

    def count_problems(self, what, n, details):
        """The report also has the count when it is 0."""
        self.count(what, n)
        if n:
            self.add_problem(f"{n} {what}: {details}")

    def add_problem(self, text):
        self.problems.append(f"{self.when}: {text}")
        self.note(f"PROBLEM {self.problems[-1]}")

    def add_outage(self, seconds, details):
        self.outages[self.step] = max(self.outages[self.step], seconds)
        self.note(f"  an outage of {seconds} s: {details}")

    def keep_log(self, name, text):
        with open(self.logs / name, "a", encoding="utf-8") as file:
            file.write(text)

    def take_steps(self, chance, seconds, steps, check, spared):
        """Each round has all steps in a new order. No step stops the processes of spared(), whose memory is measured after each round.

        A step that fails ends the soak, because the site is then in an unknown state.
        """
        end = time.monotonic() + seconds
        try:
            self.measure(spared())
            while len(self.usages) == 1 or time.monotonic() < end:
                for step in chance.sample(steps, len(steps)):
                    self.step = step.__name__.replace("_", " ")
                    self.when = f"step {self.steps.total() + 1}, {self.step}"
                    self.note(self.when)
                    step()
                    check()
                    self.steps[self.step] += 1
                self.measure(spared())
        except (AssertionError, subprocess.SubprocessError, OSError, lifecycle.LabError, frr.FrrError) as error:
            self.add_problem(describe(error))
        self.when = "at the end"

    def measure(self, processes):
        self.usages.append({name: usage_of(process) for name, process in processes.items()})

    def report_usage(self):
        """The first round makes the programs allocate what each kind of step needs, so only later growth can be a leak."""
        moments = {"start": 0, "1st round": 1, "half": len(self.usages) // 2, "end": -1}
        print(f"{'MB, and descriptors':28}", *(f"{moment:>14}" for moment in moments))
        for name in self.usages[0]:
            start, warm, half, end = (self.usages[index][name] for index in moments.values())
            print(f"{name:28}", *(f"{usage.mb:9.1f} {usage.n_descriptors:4}" for usage in (start, warm, half, end)))
            if end.began_at != start.began_at:
                self.problems.append(f"{name} has restarted, although no step stops it")
            elif min(half.n_descriptors - warm.n_descriptors, end.n_descriptors - half.n_descriptors) > MOST_NEW_DESCRIPTORS:
                self.problems.append(f"{name} leaks descriptors")

    def report(self):
        """Returns the exit code."""
        self.note(f"{self.steps.total()} steps: {', '.join(f'{n} times {name}' for name, n in sorted(self.steps.items()))}")
        for what, n in self.counts.items():
            print(f"{n:9} {what}")
        for step, seconds in self.outages.most_common():
            print(f"{seconds:9.2f} s was the longest outage for new connections in: {step}")
        if len(self.usages) > 1 and self.usages[0]:
            self.report_usage()
        print(f"the logs are in {self.logs}")
        print(f"{len(self.problems)} problems", *self.problems, sep="\n  ")
        return 1 if self.problems else 0
