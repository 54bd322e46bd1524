"""Unit and property tests: libcheck programs, each in a network of its own. cmake/tests.cmake has their classes."""

import json
import os
import pathlib
import re
import tempfile

from suites.processes import CALMLY, REPOSITORY, run
from suites.schedule import ALONE, CALCULATES, WAITS, Job, programs_of, sources_by_target

SKIPPED_EXIT = 77  # tests/support/skip.h
LANES = {"PURE": CALCULATES, "VIRTUAL": CALCULATES, "REAL": WAITS, "TIMED": ALONE}
DETERMINISTIC = ("PURE", "VIRTUAL")
# A deterministic test may wait for a processor longer than it runs. Its limit is one of processor time; that of the clock only ends one that hangs.
TEST_CPU_S = 120
CALM_TIMEOUT_FACTOR = 10
# These repeat the frames of three pure tests in the kernel.
KERNEL_TWINS = {"test-cache-agent-filters-kernel", "test-cache-first-packets-kernel", "test-cache-mux-filters-kernel"}
# These take longest in the release build. `tests/run unit` runs them, and the release check does under ASan.
# A plain `tests/run` leaves them out, and the gate has only a few.
LENGTHY = {
    *KERNEL_TWINS, "test-manager-cli-names", "test-manager-many-muxes",
    "test-api-callers", "test-api-changes", "test-api-cluster-access", "test-api-private-addresses", "test-api-vips", "test-gateway-upkeep",
    "test-kubernetes-clusters", "test-manager-cli-scale", "test-manager-cluster-backup", "test-manager-cluster-disks", "test-manager-cluster-health",
    "test-manager-cluster-issuers", "test-manager-cluster-join", "test-manager-cluster-members", "test-manager-cluster-pools",
    "test-manager-cluster-snat", "test-manager-cluster-tenants", "test-manager-cluster-trust", "test-manager-generations-property",
    "test-manager-liveness", "test-manager-machine-faults", "test-manager-too-early", "test-manager-upgrade", "test-property-snat-leases",
}
# Known false reports, each with its reason; a race that is found ends the program with an exit code of its own.
TSAN_OPTIONS = f"suppressions={os.path.join(REPOSITORY, 'tests', 'suites', 'tsan-suppressions.txt')} history_size=4"


def declared(preset):
    """{program: its labels}, of a preset that is configured."""
    listed = json.loads(run(["ctest", "--test-dir", f"build/{preset}", "--show-only=json-v1"]).said)
    return {f"test-{test['name']}": next(row["value"] for row in test["properties"] if row["name"] == "LABELS") for test in listed["tests"]}


def choose(report, preset, labels):
    """{program: class}, of those with one of the labels. A filter that matches the name of a program leaves out the other programs."""
    programs = declared(preset)
    named = [program for program in programs if report.wants(f"unit {preset} {program}")] or with_wanted_tests(report, preset, programs)
    return {program: next(label for label in programs[program] if label in LANES) for program in named if set(programs[program]) & set(labels)}


def with_wanted_tests(report, preset, programs):
    """The programs that have a test whose line the filter matches. The names come from the sources, so nothing has to be built."""
    sources = sources_by_target(preset)

    def tests_of(program):
        for path in sources[program]:
            yield from re.findall(r"START_TEST\((\w+)\)", pathlib.Path(path).read_text(encoding="utf-8"))

    return [program for program in programs if any(report.wants(f"unit {preset} {program}: {test}") for test in tests_of(program))]


def jobs(report, preset, programs):
    """One for each program of choose()."""
    for program, test_class in programs.items():
        name = f"unit {preset} {program}"
        arguments = (name, os.path.join(programs_of(preset), program), test_class in DETERMINISTIC)
        if name not in report.passed_before:
            yield Job(name, lambda arguments=arguments: run_program(report, *arguments), LANES[test_class],
                      expected_s=1 if test_class == "PURE" else 5)


def command(path, is_calm):
    """As root in a network of its own, so that those which run side by side never want the same port."""
    calmly = [*CALMLY, "prlimit", f"--cpu={TEST_CPU_S}"] if is_calm else []  # each test is a process
    if os.geteuid() != 0:
        return [*calmly, path]
    return ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", *calmly, path]  # a network is made, and not waited for, at once


def run_program(report, name, path, is_calm):
    with tempfile.TemporaryDirectory() as scratch:
        tap_file = os.path.join(scratch, "tap")
        limits = {"CK_DEFAULT_TIMEOUT": str(TEST_CPU_S), "CK_TIMEOUT_MULTIPLIER": str(CALM_TIMEOUT_FACTOR if is_calm else 1)}
        paths = {"CK_TAP_LOG_FILE_NAME": tap_file, "TMPDIR": tempfile.gettempdir()}
        done = run(command(path, is_calm), env={**os.environ, **limits, **paths, "TSAN_OPTIONS": TSAN_OPTIONS})
        try:
            with open(tap_file, encoding="utf-8", errors="replace") as tap:
                lines = tap.read().splitlines()
        except FileNotFoundError:
            lines = []
    report_program(report, name, done, lines)


def report_program(report, name, done, lines):
    """A line for each test of its TAP file."""
    report.add_duration(name, done.seconds)
    if done.code == SKIPPED_EXIT:
        report.add("skip", name, text=done.said)
        return
    skipped = dict(re.findall(r"^skipped: (\w+): (.*)$", done.said, re.MULTILINE))
    n_failed = 0
    for line in lines:
        # ok 3 - ./tests/unit/common/base/test_hash.c:hash:hash_is_stable: Passed
        match = re.match(r"(ok|not ok) \d+ - (?:[^:]*):(?:[^:]*):([^:]*): ?(.*)", line)
        if not match:
            continue
        outcome, test, message = match.groups()
        if outcome != "ok":
            n_failed += 1
            report.add("FAIL", f"{name}: {test}", text=message)
        elif test in skipped:
            report.add("skip", f"{name}: {test}", text=skipped[test])
        else:
            report.add("ok", f"{name}: {test}")
    if done.code != 0 and n_failed > 0:
        report.note("      " + done.said.strip().replace("\n", "\n      "))
    elif done.code != 0 or not lines:  # a crash, a leak, or no test at all: the program as a whole has failed
        report.add("FAIL", f"{name}: exit code {done.code}", done.seconds, done.said)
    elif n_failed == 0:
        report.add_program(name)
