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

from suites import tiers  # noqa: E402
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
  long           with a new seed: {" ".join(tiers.LONG)}
  unit           {" ".join(tiers.GROUPS["unit"])}
  lab            {" ".join(tiers.GROUPS["lab"])}
  api            {" ".join(tiers.GROUPS["api"])}
  console        {" ".join(tiers.GROUPS["console"])}
  proxies        {" ".join(tiers.PROXIED)}

kubernetes and kubernetes-long take Kubernetes and etcd from PATH, or install them with micromamba. Without either, they are skipped.
The same holds for sign-on and oauth2-proxy. opentofu always installs OpenTofu and its REST provider that way.

FILTER is a regular expression that the line of a test must match. docs/internals/testing.md says more.
"""


def parse(argv):
    parser = argparse.ArgumentParser(prog="tests/run", description=__doc__, epilog=HELP, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*", metavar="SUITE|FILTER")
    parser.add_argument("--keep", action="store_true", help="leave the lab of the lab tests standing")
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
    args.suites = {suite for word in named or ["all"] for suite in tiers.GROUPS.get(word, [word])}
    if args.seed is None:
        args.seed = random.randrange(1, 2**32) if "long" in named else seed_of_commit()
    if not 0 < args.seed < 2**32:
        parser.error(f"the seed must be 1 to {2**32 - 1}, not {args.seed}")
    return args


def seed_of_commit():
    """From the commit's files, so that a new message or parent does not change it. Sources without git have a fixed one."""
    tree = subprocess.run(["git", "-C", REPOSITORY, "rev-parse", "HEAD^{tree}"], capture_output=True, text=True, check=False)
    return int(tree.stdout[:8], 16) or 1 if tree.returncode == 0 else 1


def interrupted(*_):
    raise KeyboardInterrupt


def main():
    args = parse(sys.argv[1:])
    report = Report(args.filter, args.strict)
    needs = ["--guests" if args.suites & tiers.NEED_GUESTS else "--tests", *(["--kubelet"] if "kubernetes-long" in args.suites else [])]
    if args.suites & tiers.NEED_BROWSER:
        needs.append("--browser")
    is_installed = subprocess.run([INSTALL, *needs, "--check"], stderr=subprocess.DEVNULL, check=False).returncode == 0
    if not is_installed and subprocess.run([INSTALL], check=False).returncode != 0:
        return 1
    os.environ.update(ANANTA_TEST_SEED=str(args.seed), OPENSSL_CONF="/dev/null")  # the machine's own may choose other algorithms
    signals = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    for number in signals:  # SIGINT, too: who is started in the background ignores it
        signal.signal(number, interrupted)
    schedule = Schedule(report)
    is_over = threading.Event()
    progress = threading.Thread(target=report.show_progress, args=(schedule.describe, is_over), daemon=True)
    progress.start()
    code = 0
    try:
        plan = tiers.Plan(schedule, args.suites, args.preset, args.keep)
        if not is_installed:
            plan.install([INSTALL, *needs])
        plan.carry_out()
    except (KeyboardInterrupt, SystemExit) as error:
        for number in signals:  # a second Ctrl-C does not keep labs standing
            signal.signal(number, signal.SIG_IGN)
        report.note(str(error) or "interrupted")
        RUNNING.interrupt()
        code = 130 if isinstance(error, KeyboardInterrupt) else 2
    is_over.set()
    progress.join()
    if code == 0 and report.passed + report.failed + report.skipped == 0:
        report.add("FAIL", f"no test of {' '.join(sorted(args.suites))} matches '{args.filter}'")
    report.close(f"; the same random tests again: --seed {args.seed}")
    return code or (1 if report.failed else 0)


if __name__ == "__main__":
    sys.exit(main())
