"""Installs what is needed, builds, and runs tests. The last line is "N passed, N failed, N skipped"."""

import argparse
import os
import random
import re
import signal
import subprocess
import sys
import threading

sys.dont_write_bytecode = True

from suites import ledger, long_tier, tiers  # noqa: E402
from suites.processes import REPOSITORY, RUNNING  # noqa: E402
from suites.report import Report  # noqa: E402
from suites.schedule import Schedule  # noqa: E402

INSTALL = f"{REPOSITORY}/deploy/install-deps"
HELP = f"""
A SUITE is one of these, or a group of them. Without one, all runs.

  all            deterministic and steady
  deterministic  {" ".join(tiers.DETERMINISTIC)}
  steady         {" ".join(tiers.STEADY)}
  sharp          {" ".join(tiers.SHARP)}
  ci             all, sharp, and {" ".join(tiers.CHECKS)}
  long           one after the other, with a new seed: {" ".join(tiers.LONG)}
  unit           {" ".join(tiers.GROUPS["unit"])}
  lab            {" ".join(tiers.GROUPS["lab"])}
  api            {" ".join(tiers.GROUPS["api"])}
  console        {" ".join(tiers.GROUPS["console"])}
  proxies        {" ".join(tiers.PROXIED)}

In ci, the tests of lab-lengthy, lab-ci and asan take turns by the seed. Name such a suite to run all its tests.

long remembers what has passed for the present sources, and continues there after an interruption or a failure. --again starts over.

kubernetes and kubernetes-long take Kubernetes and etcd from PATH, or install them with micromamba. Without either, they are skipped.
The same holds for sign-on and oauth2-proxy. opentofu always installs OpenTofu and its REST provider that way.

FILTER is a regular expression that the line of a test must match. docs/internals/testing.md says more.
"""


def parse(argv):
    parser = argparse.ArgumentParser(prog="tests/run", description=__doc__, epilog=HELP, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*", metavar="SUITE|FILTER")
    parser.add_argument("--keep", action="store_true", help="leave the lab of the lab tests standing")
    parser.add_argument("--again", action="store_true", help="with long: also run what has passed before")
    parser.add_argument("--strict", action="store_true", help="a skipped test fails, unless tests/skips.txt lists it with its reason")
    parser.add_argument("--preset", choices=("debug", "release", "asan", "tsan"), default="release", help="the build of unit and lab tests")
    parser.add_argument("--seed", type=int, default=os.environ.get("ANANTA_TEST_SEED"), metavar="N", help="of random tests (default: from the commit)")
    args = parser.parse_intermixed_args(argv)
    named = [word for word in args.words if word in tiers.GROUPS or word in tiers.SUITES]
    filters = [word for word in args.words if word not in named]
    if len(filters) > 1:
        parser.error(f"one FILTER at most, not {' and '.join(filters)}; --help lists the suites")
    args.filter = filters[0] if filters else ""
    try:
        re.compile(args.filter)
    except re.error as error:
        parser.error(f"the FILTER '{args.filter}' is no regular expression: {error}")
    args.suites = list(dict.fromkeys(suite for word in named or ["all"] for suite in tiers.GROUPS.get(word, [word])))
    args.is_long = "long" in named
    args.takes_turns = named == ["ci"] and not args.filter
    if args.seed is not None and not 0 < args.seed < 2**32:
        parser.error(f"the seed must be 1 to {2**32 - 1}, not {args.seed}")
    if args.is_long and args.preset != "release":
        parser.error("long chooses its builds itself, and takes no --preset")
    if args.again and not args.is_long:
        parser.error("--again belongs to long, the only tier that remembers what has passed")
    return args


def open_ledger(args):
    """Another seed starts over, too."""
    book = ledger.Ledger(ledger.DIRECTORY / f"{ledger.name_sources()}.jsonl")
    if args.again or book.seed is None or args.seed not in (None, book.seed):
        book.begin(args.seed or random.randrange(1, 2**32))
    return book


def seed_of_commit():
    """From the commit's files, so that a new message or parent does not change it. Sources without git have a fixed one."""
    tree = subprocess.run(["git", "-C", REPOSITORY, "rev-parse", "HEAD^{tree}"], capture_output=True, text=True, check=False)
    return int(tree.stdout[:8], 16) or 1 if tree.returncode == 0 else 1


def interrupted(*_):
    raise KeyboardInterrupt


class Runner:
    """Runs one set of suites after the other, each with a schedule of its own."""

    def __init__(self, args, report):
        self.args, self.report = args, report
        self.schedule = None

    def describe(self):
        return self.schedule.describe() if self.schedule else "starting"

    def run(self, suites):
        needs = ["--guests" if suites & tiers.NEED_GUESTS else "--tests", *(["--kubelet"] if "kubernetes-long" in suites else [])]
        if suites & tiers.NEED_BROWSER:
            needs.append("--browser")
        is_installed = subprocess.run([INSTALL, *needs, "--check"], stderr=subprocess.DEVNULL, check=False).returncode == 0
        if not is_installed and subprocess.run([INSTALL], check=False).returncode != 0:
            raise SystemExit("the packages for the build are missing")
        self.schedule = Schedule(self.report)
        plan = tiers.Plan(self.schedule, suites, self.args.preset, self.args.keep, self.args.takes_turns)
        if not is_installed:
            plan.install([INSTALL, *needs])
        plan.carry_out()


def main():
    args = parse(sys.argv[1:])
    report = Report(args.filter, args.strict)
    book = open_ledger(args) if args.is_long else None
    args.seed = book.seed if book else args.seed or seed_of_commit()
    os.environ.update(ANANTA_TEST_SEED=str(args.seed), OPENSSL_CONF="/dev/null")  # the machine's own may choose other algorithms
    signals = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    for number in signals:  # SIGINT, too: who is started in the background ignores it
        signal.signal(number, interrupted)
    runner = Runner(args, report)
    is_over = threading.Event()
    progress = threading.Thread(target=report.show_progress, args=(runner.describe, is_over), daemon=True)
    progress.start()
    code = 0
    try:
        if book:
            long_tier.run_suites(args.suites, book, report, lambda suite: runner.run({suite}))
        else:
            runner.run(set(args.suites))
    except (KeyboardInterrupt, SystemExit) as error:
        for number in signals:  # a second Ctrl-C does not keep labs standing
            signal.signal(number, signal.SIG_IGN)
        report.note(str(error) or "interrupted")
        RUNNING.interrupt()
        code = 130 if isinstance(error, KeyboardInterrupt) else 2
    is_over.set()
    progress.join()
    if code == 0 and report.passed + report.failed + report.skipped == 0 and not (book and book.tests):
        report.add("FAIL", f"no test of {' '.join(sorted(args.suites))} matches '{args.filter}'")
    report.close(f"; the same random tests again: --seed {args.seed}")
    return code or (1 if report.failed else 0)


if __name__ == "__main__":
    sys.exit(main())
