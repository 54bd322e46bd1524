"""Runs the release check and the campaigns, which take hours. One stage follows the other, and whatever has passed before is left out.

A stage of the release check has several suites, and a budget. A campaign is a stage with one suite, and a deadline.
"""

import contextlib
import signal
import time
import typing
from collections.abc import Iterator

from suites import tiers
from suites.accounts import minutes
from suites.ledger import Ledger
from suites.report import Report


class Runner(typing.Protocol):
    def run(self, suites: set[str]) -> None: ...

    def stop(self) -> str: ...


class DeadlinePassed(BaseException):
    """Like KeyboardInterrupt, it is no failure of the job that it interrupts."""


def choose(named: list[str], suites: list[str]) -> dict[str, set[str]]:
    """Returns the suites of each stage of a command line. A run that names neither a stage nor a campaign has no stages."""
    stages = {stage: set(of_stage) for stage, of_stage in tiers.RELEASE_STAGES.items() if {stage, "release-check"} & set(named)}
    if not stages and not set(suites) & set(tiers.CAMPAIGNS):
        return {}
    return stages | {suite: {suite} for suite in suites if suite not in set().union(*stages.values())}


@contextlib.contextmanager
def deadline(seconds: float) -> Iterator[None]:
    """Raises DeadlinePassed in the main thread, unless `seconds` is 0."""
    def on_alarm(*_: object) -> None:
        raise DeadlinePassed

    signal.signal(signal.SIGALRM, on_alarm)
    signal.setitimer(signal.ITIMER_REAL, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


def run_all(stages: dict[str, set[str]], ledger: Ledger, report: Report, runner: Runner, deadline_s: float) -> None:
    """A stage that fails does not stop the others. The table at the end is also printed after an interruption."""
    results = dict(ledger.suites)
    try:
        for number, (stage, suites) in enumerate(stages.items(), 1):
            if stage not in ledger.suites:
                report.note(f"stage {number} of {len(stages)}: {stage}")
                results[stage] = "interrupted"
                results[stage] = run_one(stage, suites, ledger, report, runner, deadline_s if stage in tiers.CAMPAIGNS else 0)
    finally:
        for stage in stages:
            report.note(f"{stage:17}{results.get(stage, 'not run')}")
        n_passed = sum(stage in ledger.suites for stage in stages)
        advice = "" if n_passed == len(stages) else "; the same command continues with the others"
        report.note(f"{n_passed} of {len(stages)} stages have passed for {ledger.path.stem}{advice}")


def run_one(stage: str, suites: set[str], ledger: Ledger, report: Report, runner: Runner, deadline_s: float) -> str:
    """Returns the stage's line of the table. A stage passes only as a whole, and only if it has tested something."""
    began, n_failed, n_skipped = time.monotonic(), report.failed, report.skipped
    report.passed_before = {test for of, test in ledger.tests if of in (stage, f"{stage} programs")}
    report.on_pass = lambda test: ledger.add_test(stage, test)
    report.on_program_pass = lambda program: ledger.add_test(f"{stage} programs", program)
    progress = ""
    try:
        with deadline(deadline_s):
            runner.run(suites)
    except DeadlinePassed:
        progress = runner.stop()
    n_passed = sum(of == stage for of, _ in ledger.tests)
    n_failed, n_skipped = report.failed - n_failed, report.skipped - n_skipped
    if n_passed + n_failed + n_skipped == 0 and not progress:
        report.add("FAIL", f"{stage}: it has run no test")
        n_failed += 1
    result = f"{n_passed} passed, {n_failed} failed, {n_skipped} skipped, in {minutes(time.monotonic() - began)}"
    if progress:
        return f"{result}; stopped at its deadline with {progress}"
    if stage in tiers.RELEASE_MINUTES:
        result += f" of {tiers.RELEASE_MINUTES[stage]}:00"
    if n_failed == 0 and n_passed > 0:
        ledger.add_suite(stage, result)
    return result
