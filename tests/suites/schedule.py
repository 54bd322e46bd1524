"""The order of the work.

Builds come one after the other; after each, the jobs that run its programs begin. Jobs run in three lanes side by side: those that calculate take what
the labs and other jobs that wait leave of the processors. Jobs that must be alone come last, one at a time. Since those mostly wait, the
lane FILLS runs beside them, at a still lower priority. Its jobs only calculate.
"""

import collections
import dataclasses
import heapq
import itertools
import json
import os
import re
import threading
import typing

from suites import estimate
from suites.processes import CALMLY, REPOSITORY, RUNNING, run

CALCULATES, WAITS, LAB, ALONE, FILLS = "calculates", "waits", "lab", "alone", "fills"
N_PROCESSORS = os.cpu_count() or 1
STEP = re.compile(r"\[(\d+)/(\d+)\]")  # of ninja
# A lab also uses processor time while its test waits for a processor, so more labs at once would make the run longer.
WIDTHS = {CALCULATES: N_PROCESSORS, WAITS: N_PROCESSORS, LAB: min(2 * N_PROCESSORS, 10), ALONE: 0, FILLS: 0}
FILLS_NICENESS = 5  # on top of CALMLY
LAB_TEST_S = 5  # where no earlier run has told
RUNNING_SHARE = 0.9  # a job that still runs is at most this far


@dataclasses.dataclass
class Job:
    """One test program, script or lab, which reports its own results."""

    name: str  # as in the report
    run: typing.Callable[[], None]
    kind: str = CALCULATES
    expected_s: float = 1  # where no earlier run has told
    account: str = ""  # Schedule.add() sets it
    tests: typing.Sequence[str] = ()  # of a lab, which reports them one by one
    began_s: float | None = None
    is_done: bool = False


class Lane:
    """Threads that take the longest job first, until the lane is finished."""

    def __init__(self, n_threads, report):
        self.report = report
        self.jobs = []
        self.running = []
        self.n_put = 0
        self.numbers = itertools.count()
        self.changed = threading.Condition()
        self.is_finished = False
        self.threads = []
        self.start(n_threads)

    def start(self, n_threads, niceness=0):
        def work():
            os.nice(niceness)  # of this thread alone, and of the commands that it starts
            self._work()

        for _ in range(n_threads):
            self.threads.append(threading.Thread(target=work, daemon=True))
            self.threads[-1].start()

    def put(self, jobs):
        with self.changed:
            for job in jobs:
                heapq.heappush(self.jobs, (-self.report.seconds_before(job.name, job.expected_s), next(self.numbers), job))
                self.n_put += 1
            self.changed.notify_all()

    def finish(self):
        """Returns when all that was put in is done. A lane without threads begins only now."""
        with self.changed:
            self.is_finished = True
            self.changed.notify_all()
        for thread in self.threads:
            thread.join()
        self._work()

    def abandon(self) -> None:
        """Drops the jobs that have not begun, and waits for the others, whose commands must have been interrupted."""
        with self.changed:
            self.jobs.clear()
        self.finish()

    def _take(self):
        with self.changed:
            self.changed.wait_for(lambda: self.jobs or self.is_finished)
            if not self.jobs:
                return None
            self.running.append(heapq.heappop(self.jobs)[2])
            return self.running[-1]

    def _work(self):
        while (job := self._take()) is not None:
            job.began_s = self.report.accounts.elapsed_s()
            try:
                with self.report.accounts.charge(job.account):
                    job.run()
            except Exception as error:  # pylint: disable=broad-except  (a mistake in a suite must not end as a run without failures)
                self.report.add("FAIL", job.name, text=f"{type(error).__name__}: {error}")
            with self.changed:
                job.is_done = True
                self.running.remove(job)


class Schedule:
    def __init__(self, report, weights=None):
        """`weights`: of the accounts that the run will have. Without them, it estimates its time only once all jobs are queued."""
        self.report = report
        self.lanes = {kind: Lane(width, report) for kind, width in WIDTHS.items()}
        self.configured = {}  # preset: whether that went well
        self.building = {}  # what: how far it is
        self.weights = weights or {}
        self.jobs = collections.defaultdict(list)  # by account
        self.build_shares = {}  # by account, from 0 to 1
        self.last_lines = {}  # of the output of each job that is one command
        self.is_all_queued = False
        self.pace = estimate.Pace()

    def add(self, account, jobs):
        """They may begin at once. The report shows their time under the name `account`."""
        by_kind = collections.defaultdict(list)
        for job in jobs:
            by_kind[job.kind].append(dataclasses.replace(job, account=f"{account}, alone" if job.kind == ALONE else account))
        for kind, of_kind in by_kind.items():
            self.jobs[account] += of_kind
            self.lanes[kind].put(of_kind)

    def make(self, what, argv):
        """Runs a step of a build; False and a failure in the report when it fails. A job may call it, too."""
        def on_line(line):
            if match := STEP.match(line):
                self.building[what] = f"{what} {match[1]}/{match[2]}"
                if "Re-" not in line:  # ninja counts the steps that check and run CMake on their own
                    self.build_shares[account] = max(self.build_shares.get(account, 0), int(match[1]) / int(match[2]))

        account = f"build {what}"
        self.building[what] = what
        with self.report.accounts.charge(account):
            done = run([*CALMLY, *argv], on_line=on_line)
        self.building.pop(what, None)
        self.build_shares[account] = 1
        if done.code != 0:
            self.report.add("FAIL", f"build {what}", done.seconds, "\n".join([line for line in done.said.splitlines() if not STEP.match(line)][-60:]))
        elif done.seconds >= 5:
            self.report.note(f"built {what} ({done.seconds:.1f} s)")
        return done.code == 0

    def make_beside(self, what, argv, meanwhile):
        """As make(), while this thread calls `meanwhile`."""
        results = []
        thread = threading.Thread(target=lambda: results.append(self.make(what, argv)), daemon=True)
        thread.start()
        meanwhile()
        thread.join()
        return results == [True]

    def configure(self, preset):
        if preset not in self.configured:
            self.configured[preset] = self.make(f"{preset}: configuration", ["cmake", "--preset", preset])
        return self.configured[preset]

    def build(self, preset, what, targets):
        return self.configure(preset) and self.make(f"{preset}: {what}", ["ninja", "-C", f"build/{preset}", *targets])

    def finish(self):
        self.is_all_queued = True
        for kind in (CALCULATES, WAITS, LAB):
            self.lanes[kind].finish()
        self.lanes[FILLS].start(N_PROCESSORS, FILLS_NICENESS)
        self.lanes[ALONE].finish()
        self.lanes[FILLS].finish()

    def note_output(self, job_name: str, line: str) -> None:
        if line.strip():
            self.last_lines[job_name] = line.strip()

    def stop(self) -> str:
        """Ends all work, and returns how far it came. Another schedule can begin afterwards."""
        jobs = [job for of_account in self.jobs.values() for job in of_account]
        progress = [f"{sum(job.is_done for job in jobs)} of {len(jobs)} jobs done"]
        progress += [f"building {what}" for what in list(self.building.values())]
        for job in (job for job in jobs if job.began_s is not None and not job.is_done):
            if job.tests:
                progress.append(f"{job.name}: {sum(test in self.report.durations for test in job.tests)} of {len(job.tests)} tests done")
            elif job.name in self.last_lines:
                progress.append(f"{job.name}: {self.last_lines[job.name]}")
        RUNNING.interrupt()
        for lane in self.lanes.values():
            lane.abandon()
        RUNNING.resume()
        return "; ".join(progress)

    def progress_of(self, job: Job, weight: float, now_s: float) -> tuple[float, float]:
        """How many of its expected seconds are done, and how many it has. `weight` is 0 unless the job is a whole suite."""
        done = 0.0
        if job.tests:
            sizes = {test: self.report.seconds_before(test, LAB_TEST_S) for test in job.tests}
            size = sum(sizes.values())
            done = sum(sizes[test] for test in sizes if test in self.report.durations)
        else:
            size = self.report.seconds_before(job.name, weight or job.expected_s)
            if job.began_s is not None and (weight or job.name in self.report.before):
                done = min(now_s - job.began_s, RUNNING_SHARE * size)
        return size if job.is_done else done, size

    def seconds_left(self, now_s: float) -> float | None:
        if not self.weights and not self.is_all_queued:
            return None
        shares, sizes = dict(self.build_shares), {}
        for account, jobs in list(self.jobs.items()):
            weight = self.weights.get(account, 0) if len(jobs) == 1 else 0
            progress = [self.progress_of(job, weight, now_s) for job in jobs]
            sizes[account] = sum(size for _, size in progress)
            if sizes[account] > 0:
                shares[account] = sum(done for done, _ in progress) / sizes[account]
        return self.pace.seconds_left(now_s, *estimate.weigh(self.weights or sizes, shares, self.is_all_queued))

    def describe(self):
        """What is done and what goes on, for a line of progress."""
        lanes = self.lanes.values()
        n_jobs, n_left = sum(lane.n_put for lane in lanes), sum(len(lane.jobs) + len(lane.running) for lane in lanes)
        running = [job.name for lane in lanes for job in list(lane.running)]
        return "; ".join([f"{n_jobs - n_left} of {n_jobs} jobs done", *(f"building {what}" for what in list(self.building.values())),
                          *(["running " + ", ".join(running)] if running else [])])


def programs_of(preset):
    """The directory of a preset's programs."""
    return os.path.join(REPOSITORY, "build", preset, "bin")


def sources_by_target(preset):
    """The C files of each program and library of a preset that is configured."""
    sources = collections.defaultdict(list)
    with open(os.path.join(REPOSITORY, "build", preset, "compile_commands.json"), encoding="utf-8") as file:
        for entry in json.load(file):
            sources[re.search(r"CMakeFiles/([^/]+)\.dir/", entry["command"])[1]].append(entry["file"])
    return sources
