"""The simulator's runs, in three suites.

sim         every eighth line of tests/sim/seeds.txt, and that a seed gives the same bytes again
sim-rest    the other lines, and all with --filters, of which test-sim-servers has small versions
sim-long    the lines in which nothing may break, each with a new seed
"""

import json
import os

from suites import gate
from suites.processes import CALMLY, REPOSITORY, run
from suites.schedule import Job

SEEDS = os.path.join(REPOSITORY, "tests", "sim", "seeds.txt")
QUICK_EVERY = 8
SAME_BYTES, OTHER_BYTES = "sim: the same seed gives the same bytes", "sim: other options give other bytes"
TWICE = ["--connections", "1500", "--snat", "30", "--seed", "9", "--churn", "storm", "--loss", "0.01", "--duplicate", "0.01", "--follow", "17"]


def lines():
    """(line number, what is expected, options) of each line of tests/sim/seeds.txt."""
    with open(SEEDS, encoding="utf-8") as file:
        for number, line in enumerate(file, 1):
            words = line.partition("#")[0].split()
            if words:
                yield number, words[0], words[1:]


def lines_of(suite, seed):
    for i, (number, expected, options) in enumerate(lines()):
        if suite == "sim-long" and expected == "whole":
            at = options.index("--seed") + 1
            yield number, expected, [*options[:at], str(seed + number), *options[at + 1:]]
        elif suite == ("sim" if i % QUICK_EVERY == 0 and "--filters" not in options else "sim-rest"):
            yield number, expected, options


def expected_seconds(options):
    """A clean clone knows no earlier times. Without this estimate, the largest run would begin late, and end after all others."""
    return 2 + (int(options[options.index("--connections") + 1]) / 10000 if "--connections" in options else 0)


def jobs(report, directory, suite, is_gate):
    for number, expected, options in lines_of(suite, int(os.environ.get("ANANTA_TEST_SEED", 0))):
        name = f"sim: {expected} {' '.join(options)}"
        if report.needs(name) and (not is_gate or gate.has_simulation(suite, options)):
            yield Job(name, lambda line=(name, number, expected, options): run_line(report, directory, *line), expected_s=expected_seconds(options))
    if suite == "sim" and (report.wants(SAME_BYTES) or report.wants(OTHER_BYTES)):
        yield Job("sim: the same seed", lambda: run_twice(report, directory), expected_s=5)


def run_line(report, directory, name, number, expected, options):
    done = run([*CALMLY, os.path.join(directory, "ananta-sim"), "--json", *options])
    problem = problem_of(expected, done.code, done.said)
    report.add("FAIL" if problem else "ok", name, done.seconds, f"line {number}: {problem}" if problem else "")


def problem_of(expected, code, said):
    """What is wrong with the outcome of one run; "" when nothing is."""
    if code not in (0, 1):
        return f"exit code {code}\n{said}"
    run_of = json.loads(said.splitlines()[-1])
    name, _, bound = expected.partition("<")
    if name == "whole" and code == 1:
        return said
    if name == "breaks" and code == 0:
        return "nothing broke, and nobody would have noticed\n" + said
    if name not in ("whole", "breaks"):
        count, _, least = name.rstrip("!").partition(">")
        value = run_of[count] if count in run_of else run_of["causes"][count]
        if name.endswith("!"):
            return "" if value > 0 else f"{count} is 0: nobody would have noticed\n{said}"
        is_right = code == 0 and (value < float(bound) if bound else value > float(least or 0))
        return "" if is_right else f"{name} is {value}\n{said}"
    return ""


def run_twice(report, directory):
    program = os.path.join(directory, "ananta-sim")
    first, again, other = (run([*CALMLY, program, *more, *TWICE]) for more in ([], [], ["--skew", "2"]))
    is_same = (first.code, first.said) == (again.code, again.said) and first.code in (0, 1) and "connection 17" in first.said
    report.add("ok" if is_same else "FAIL", SAME_BYTES, first.seconds + again.seconds)
    report.add("ok" if other.said != first.said else "FAIL", OTHER_BYTES, other.seconds)
