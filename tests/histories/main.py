"""A site has one history, and every repair can be repeated. Real managers and the real anantactl show both on the virtual clock.

  tests/histories/run model [--count N] [--seed N]             random histories (model.py)
  tests/histories/run splits [NAME...]                         fixed histories that end in rare splits (splits.py)
  tests/histories/run rollbacks [--count N] [NAME...]          fixed and random histories with rollbacks (rollbacks.py)
  tests/histories/run repeats [--sample] [--seed N] [NAME...]     interrupted repairs (repeats.py)
  tests/histories/run clocks [--sample] [--seed N] [NAME...]      wrong clocks, expired CAs, and eleven years (clocks.py)

A seed decides the steps of a history. Managers choose their own timeouts for elections, so a repetition can take another course.
"""

import argparse
import collections
import os
import shutil
import signal
import sys
import traceback

import clocks
import model
import repeats
import rollbacks
import splits
from machines import World, Wrong

N_MACHINES = 5
FAILURES_MAX = 5
NAMES = {"model": (), "splits": splits.STORIES, "rollbacks": rollbacks.NAMES, "repeats": repeats.REPAIRS, "clocks": clocks.STORIES}


def keep_evidence(world, name):
    folder = os.path.join(os.path.dirname(os.environ["ANANTA_BIN"]), "..", "findings", name.replace(" ", "-").replace(",", ""))
    os.makedirs(folder, exist_ok=True)
    for machine in world.machines:
        if machine.journal():
            shutil.copy(machine.root / "var/journal", f"{folder}/{machine.name}.log")
    return os.path.realpath(folder)


def run_case(world, name, case):
    try:
        case()
        crashed = [m.name for m in world.machines if any(f"has ended with {128 + number}" in m.journal() for number in (6, 11))]
        if crashed:
            raise Wrong(f"a program has crashed on {crashed[0]}")
        return True
    except Exception as error:
        reason = str(error) if isinstance(error, Wrong) else traceback.format_exc()
        print(f"WRONG: {name}: {reason}", *world.story, f"the logs are in {keep_evidence(world, name)}", sep="\n  ", flush=True)
        return False


def main():
    parser = argparse.ArgumentParser(prog="tests/histories/run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kind", choices=NAMES)
    parser.add_argument("names", nargs="*", help=" ".join(f"Of {kind}: {', '.join(names)}." for kind, names in NAMES.items() if names))
    parser.add_argument("--seed", type=int, default=int(os.environ.get("ANANTA_TEST_SEED", "1")))
    parser.add_argument("--count", type=int, default=10, help="of histories, with the seeds from --seed on")
    parser.add_argument("--sample", action="store_true", help="run only one case of each repair, or of three stories. The seed chooses them")
    parser.add_argument("--victim", choices=repeats.VICTIMS, help="kill only this one")
    parser.add_argument("--steps", type=int, nargs=2, default=(1, 1), metavar=("FIRST", "STRIDE"), help="interrupt only at these")
    parser.add_argument("--verbose", action="store_true", help="print each step")
    args = parser.parse_intermixed_args()
    if unknown := set(args.names) - set(NAMES[args.kind]):
        parser.error(f"{args.kind} has no {min(unknown)}")
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Python's own handler waits on the real clock
    counts = collections.Counter()
    world = World(N_MACHINES)
    world.is_verbose = args.verbose
    if args.kind == "model":
        cases = model.cases(world, range(args.seed, args.seed + args.count), counts)
    elif args.kind == "splits":
        cases = splits.cases(world, args.names, counts)
    elif args.kind == "rollbacks":
        cases = rollbacks.cases(world, args.names, range(args.seed, args.seed + args.count), args.steps, counts)
    elif args.kind == "clocks":
        cases = clocks.cases(world, args.names, args.sample, args.seed)
    elif args.sample:
        cases = repeats.sample(world, args.names, args.seed, counts)
    else:
        cases = repeats.cases(world, args.names, [args.victim] if args.victim else repeats.VICTIMS, args.steps, counts)
    n_cases = n_failures = 0
    for name, case in cases:
        if args.verbose:
            print(name, flush=True)
        elif sys.stderr.isatty():
            print(f"\033[K{name}", end="\r", file=sys.stderr, flush=True)
        n_cases += 1
        n_failures += not run_case(world, name, case)
        if n_failures == FAILURES_MAX:
            break
    world.end()
    print(*(f"{n:6}  {what}" for what, n in sorted((+counts).items())), f"{n_cases} cases, {n_failures} wrong", sep="\n")
    return 1 if n_failures else 0


if __name__ == "__main__":
    sys.exit(main())
