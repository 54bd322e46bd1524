"""The long tier takes many hours. So it runs one suite after the other, and leaves out the suites and tests that have passed before."""

import time
from collections.abc import Callable, Sequence

from suites.accounts import minutes
from suites.ledger import Ledger
from suites.report import Report


def run_suites(suites: Sequence[str], ledger: Ledger, report: Report, run_suite: Callable[[str], None]) -> None:
    """A suite that fails does not stop the others. The table at the end is also printed after an interruption."""
    results = dict(ledger.suites)
    try:
        for number, suite in enumerate(suites, 1):
            if suite not in ledger.suites:
                report.note(f"suite {number} of {len(suites)}: {suite}")
                results[suite] = "interrupted"
                results[suite] = run_one(suite, ledger, report, run_suite)
    finally:
        for suite in suites:
            report.note(f"{suite:17}{results.get(suite, 'not run')}")
        n_passed = sum(suite in ledger.suites for suite in suites)
        advice = "" if n_passed == len(suites) else "; `tests/run long` continues with the others"
        report.note(f"{n_passed} of {len(suites)} suites have passed for {ledger.path.stem}{advice}")


def run_one(suite: str, ledger: Ledger, report: Report, run_suite: Callable[[str], None]) -> str:
    """Returns the suite's line of the table. A suite passes only as a whole, and only if it has tested something."""
    began, n_failed, n_skipped = time.monotonic(), report.failed, report.skipped
    report.passed_before = {test for of, test in ledger.tests if of in (suite, f"{suite} programs")}
    report.on_pass = lambda test: ledger.add_test(suite, test)
    report.on_program_pass = lambda program: ledger.add_test(f"{suite} programs", program)
    run_suite(suite)
    n_passed = sum(of == suite for of, _ in ledger.tests)
    n_failed, n_skipped = report.failed - n_failed, report.skipped - n_skipped
    if n_passed + n_failed + n_skipped == 0 and not report.is_filtered:
        report.add("FAIL", f"{suite}: it has run no test")
        n_failed += 1
    result = f"{n_passed} passed, {n_failed} failed, {n_skipped} skipped, in {minutes(time.monotonic() - began)}"
    if n_failed == 0 and n_passed > 0 and not report.is_filtered:
        ledger.add_suite(suite, result)
    return result
