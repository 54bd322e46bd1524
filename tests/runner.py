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

from suites import catalog, cleaner, estimate, ledger, stages, tiers  # noqa: E402
from suites.processes import REPOSITORY, RUNNING, SIGNALS  # noqa: E402
from suites.report import Report  # noqa: E402
from suites.schedule import Schedule, programs_of  # noqa: E402

INSTALL = f"{REPOSITORY}/deploy/install-deps"
SEED = 1  # the same for every commit, so that only a change of the code changes a result
DEADLINE_MINUTES = 90  # of a campaign. A soak takes an hour, and its builds and its set-up come first.
HELP = f"""
--list shows each SUITE with its purpose and its time. These groups stand for several:

  all            the default: the shorter tests, of which none bounds real time
  ci             the gate, which every change must pass: all, and a fixed part of the slower suites
  release-check  what a release must also pass, in three hours on two cores. Its stages: {" ".join(tiers.RELEASE_STAGES)}
  campaigns      long soaks, planted defects, other CPUs and distributions. Each stops at a deadline, and says how far it came
  deterministic  the suites of all that have no real clock
  steady         {" ".join(tiers.STEADY)}
  sharp          {" ".join(tiers.SHARP)}
  unit           {" ".join(tiers.GROUPS["unit"])}
  lab            {" ".join(tiers.GROUPS["lab"])}
  api            {" ".join(tiers.GROUPS["api"])}
  console        {" ".join(tiers.GROUPS["console"])}
  proxies        api-lab and console-lab behind nginx and HAProxy, and sign-on

The release check, its stages and the campaigns take a new seed, and continue where they were stopped. With a FILTER, they run like other suites.

kubernetes, sign-on and workflow take their tools from PATH, or install them with micromamba. Without either, they are skipped.
opentofu always needs micromamba.

FILTER is a regular expression that the line of a test must match. docs/internals/testing.md says more.
"""


def choose_suites(parser, args, named):
    """With --long or --with, a group stands for those of its suites that have such a variant."""
    option = "--long" if args.long else None
    if args.variant is not None:
        option = f"--with {args.variant}"
    if option and not named:
        parser.error(f"{option} needs a suite; --list shows which ones take it")
    chosen = []
    for word in named or ["all"]:
        suites = catalog.suites_of(word)
        if option:
            suites = [variants[option] for variants in map(catalog.variants_of, suites) if option in variants]
        if not suites:
            parser.error(f"{word} does not take {option}; --list shows the options of each suite")
        if args.ci and not set(suites) <= set(tiers.GROUPS["ci"]):
            parser.error(f"{word} is not in ci, so it does not take --ci")
        chosen += suites
    return list(dict.fromkeys(chosen))


def parse(argv):
    parser = argparse.ArgumentParser(prog="tests/run", description=__doc__, epilog=HELP, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*", metavar="SUITE|FILTER")
    parser.add_argument("--list", action="store_true", help="show the suites, and run nothing")
    variant = parser.add_mutually_exclusive_group()
    variant.add_argument("--long", action="store_true", help="run the suite's longer form")
    variant.add_argument("--with", dest="variant", metavar="VARIANT", help="run a variant of the suite, as in: api --with nginx")
    variant.add_argument("--ci", action="store_true", help="run only the part of the suite that ci has")
    parser.add_argument("--keep", action="store_true", help="leave the lab of the lab tests standing")
    parser.add_argument("--again", action="store_true", help="of the release check or a campaign: also run what has passed before")
    parser.add_argument("--deadline", type=float, metavar="MINUTES", help=f"for each campaign (default: {DEADLINE_MINUTES})")
    parser.add_argument("--strict", action="store_true", help="a skipped test fails, unless tests/skips.txt lists it with its reason")
    parser.add_argument("--preset", choices=("debug", "release", "asan", "tsan"), default="release", help="the build of unit and lab tests")
    parser.add_argument("--seed", type=int, default=os.environ.get("ANANTA_TEST_SEED"), metavar="N", help=f"of random tests (default: {SEED})")
    args = parser.parse_intermixed_args(argv)
    named = [word for word in args.words if catalog.suites_of(word)]
    filters = [word for word in args.words if word not in named]
    if len(filters) > 1:
        parser.error(f"one FILTER at most, not {' and '.join(filters)}; --list shows the suites")
    args.filter = filters[0] if filters else ""
    try:
        re.compile(args.filter)
    except re.error as error:
        parser.error(f"the FILTER '{args.filter}' is no regular expression: {error}")
    args.suites = choose_suites(parser, args, named)
    args.named = named or ["all"]
    args.stages = {} if args.filter else stages.choose(args.named, args.suites)
    args.is_gate = args.ci or (named == ["ci"] and args.suites == tiers.GROUPS["ci"])
    if args.seed is not None and not 0 < args.seed < 2**32:
        parser.error(f"the seed must be 1 to {2**32 - 1}, not {args.seed}")
    if args.stages and args.preset != "release":
        parser.error("the release check and the campaigns choose their builds themselves, and take --preset only with a FILTER")
    if args.again and not args.stages:
        parser.error("--again belongs to the release check and the campaigns, which remember what has passed")
    if args.deadline is not None and not args.stages.keys() & set(tiers.CAMPAIGNS):
        parser.error("--deadline belongs to a campaign without a FILTER; --list shows the campaigns")
    if args.deadline is not None and not 0 < args.deadline < 10**6:
        parser.error(f"the deadline must be more than 0 minutes and less than a million, not {args.deadline:g}")
    return args


def open_ledger(args):
    """Opens the ledger of the present sources. Another seed makes it forget everything, and --again only the chosen stages."""
    book = ledger.Ledger(ledger.DIRECTORY / f"{ledger.name_sources()}.jsonl")
    if book.seed is None or args.seed not in (None, book.seed):
        book.begin(args.seed or random.randrange(1, 2**32))
    for stage in args.stages if args.again else []:
        book.forget(stage)
    return book


def ignore_signals():
    """A second Ctrl-C must not keep labs standing. A command that starts meanwhile would inherit SIG_IGN, and miss its own signal."""
    for number in SIGNALS:
        signal.signal(number, lambda *_: None)


def interrupted(*_):
    ignore_signals()
    raise KeyboardInterrupt


def install_build_packages() -> bool:
    process = RUNNING.start([INSTALL], stdin=subprocess.DEVNULL)
    code: int = process.wait()
    RUNNING.forget(process)
    return code == 0


class Runner:
    """Runs one set of suites after the other, each with a schedule of its own."""

    def __init__(self, args, report):
        self.args, self.report = args, report
        self.schedule = None

    def describe(self):
        if self.schedule is None:
            return "starting"
        left_s = self.schedule.seconds_left(self.report.accounts.elapsed_s())
        if left_s is None:
            return self.schedule.describe()
        scope = " in this stage" if self.args.stages else ""
        return f"{estimate.in_words(left_s)}{scope}; {self.schedule.describe()}"

    def stop(self) -> str:
        """Ends the suites that run, and returns how far they came."""
        return (self.schedule or Schedule(self.report)).stop()

    def weights_of(self, suites: set[str]) -> dict[str, float]:
        """The catalog's weights hold only for suites that run much as they do in the gate."""
        is_as_in_gate = self.args.is_gate or suites <= {*tiers.GROUPS["all"], *tiers.GROUPS["unit"]}
        if not is_as_in_gate or self.report.is_filtered or self.args.preset != "release":
            return {}
        return catalog.weights_of(suites, lambda preset, program: os.path.exists(f"{programs_of(preset)}/{program}"))

    def run(self, suites):
        self.schedule = None
        has_guests = suites & tiers.NEED_GUESTS and not self.args.is_gate
        needs = ["--guests" if has_guests else "--tests", *(["--kubelet"] if "kubernetes-long" in suites else [])]
        if suites <= set(tiers.GROUPS["all"]) and self.args.preset == "release":
            needs = ["--short-tests"]
        if suites & tiers.NEED_PEERS:
            needs[0] = "--bench"
        if suites & tiers.NEED_BROWSER:
            needs.append("--browser")
        is_installed = subprocess.run([INSTALL, *needs, "--check"], stderr=subprocess.DEVNULL, check=False).returncode == 0
        if not is_installed and not install_build_packages():
            raise SystemExit("the packages for the build are missing")
        self.schedule = Schedule(self.report, self.weights_of(suites))
        plan = tiers.Plan(self.schedule, suites, self.args.preset, self.args.keep, self.args.is_gate)
        if not is_installed:
            plan.install([INSTALL, *needs])
        plan.carry_out()


def main():
    args = parse(sys.argv[1:])
    if args.list:
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # as in: tests/run --list | head
        print(catalog.table())
        return 0
    report = Report(args.filter, args.strict)
    book = open_ledger(args) if args.stages else None
    args.seed = book.seed if book else args.seed or SEED
    os.environ.update(ANANTA_TEST_SEED=str(args.seed), OPENSSL_CONF="/dev/null")  # the machine's own may choose other algorithms
    runner = Runner(args, report)
    is_over = threading.Event()
    progress = threading.Thread(target=report.show_progress, args=(runner.describe, is_over), daemon=True)
    code = 0
    with cleaner.guard_run():
        progress.start()
        try:
            for number in SIGNALS:  # SIGINT, too: who is started in the background ignores it
                signal.signal(number, interrupted)
            if book:
                stages.run_all(args.stages, book, report, runner, 60 * (args.deadline or DEADLINE_MINUTES))
            else:
                runner.run(set(args.suites))
        except (KeyboardInterrupt, SystemExit) as error:
            ignore_signals()
            report.note(str(error) or "interrupted")
            code = 130 if isinstance(error, KeyboardInterrupt) else 2
        finally:
            ignore_signals()
            is_over.set()
    progress.join()
    if code == 0 and report.passed + report.failed + report.skipped == 0 and not book:
        report.add("FAIL", f"no test of {' '.join(args.named)} matches '{args.filter}'; --list shows the suites")
    report.close(f"; the same random tests again: --seed {args.seed}")
    return code or (1 if report.failed else 0)


if __name__ == "__main__":
    sys.exit(main())
