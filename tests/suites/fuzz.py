"""Runs of the fuzz targets, in three suites.

corpus      the inputs of tests/fuzz/corpus/TARGET, in the release build
fuzz        those, and then a number of inputs that follow from the seed, with libFuzzer and sanitizers
fuzz-long   many more. Inputs that reach new code stay in build/corpus/TARGET for the next such run.

An input that fails is kept in build/findings/TARGET, and belongs in the corpus once the mistake is mended. A run that does not come to all the places
that the target names (tests/fuzz/reached.h) has failed, too.
"""

import glob
import os
import re
import tempfile

from suites.processes import CALMLY, REPOSITORY, run
from suites.schedule import Job, sources_by_target

N_INPUTS = {"fuzz": 5000, "fuzz-long": 200000}
# Their inputs go through a real manager, are verified by signature, or fill a new flow cache or two new hosts, so they get fewer.
SLOWNESS = {"gateway": 5, "ca-renewal": 10, "mux-filters": 5, "mac-forwarding": 5, "agent-filters": 5, "agent-offers": 50}


def choose(report, preset, suite):
    """The programs to run, of a preset that is configured."""
    return [program for program in sorted(sources_by_target(preset)) if program.startswith("fuzz-") and report.needs(f"{suite}: {program}")]


def jobs(report, directory, suite, programs):
    for program in programs:
        name = f"{suite}: {program}"
        yield Job(name, lambda name=name, program=program: run_target(report, name, os.path.join(directory, program), suite))


def arguments(target, suite, scratch):
    """None for a target without a corpus, which would begin with nothing each time."""
    corpus, grown, findings = (os.path.join(folder, target) for folder in ("tests/fuzz/corpus", "build/corpus", "build/findings"))
    inputs = sorted(glob.glob(f"{corpus}/*", root_dir=REPOSITORY))
    if suite == "corpus" or not inputs:
        return inputs or None
    for folder in (grown, findings):
        os.makedirs(os.path.join(REPOSITORY, folder), exist_ok=True)
    # In a short run, the bookkeeping of the entropic schedule takes longer than the inputs themselves.
    return [f"-seed={os.environ['ANANTA_TEST_SEED']}", f"-runs={N_INPUTS[suite] // SLOWNESS.get(target, 1)}", "-reload=0", f"-artifact_prefix={findings}/",
            *([grown, findings] if suite == "fuzz-long" else ["-entropic=0", scratch]), corpus]


def run_target(report, name, program, suite):
    with tempfile.TemporaryDirectory() as scratch:
        words = arguments(os.path.basename(program).removeprefix("fuzz-"), suite, scratch)
        if words is None:
            report.add("FAIL", name, text="it has no inputs in tests/fuzz/corpus")
            return
        # libFuzzer mutates with the values that the target compares, addresses among them, so these must be the same in each run.
        done = run([*CALMLY, "setarch", "--addr-no-randomize", program, *words])
    problem = problem_of(done)
    report.add("FAIL" if problem else "ok", name, done.seconds, problem)


def problem_of(done):
    """What libFuzzer said of an input that failed, with the file that it is in now; "" when all is well."""
    if done.code != 0:
        return "\n".join(done.said.splitlines()[-60:])
    return "\n".join(re.findall(r"^never reached: .*$", done.said, re.MULTILINE))
