"""Unit and property tests: libcheck programs, each in a network of its own."""

import os
import re
import tempfile

from suites.processes import CALMLY, LAST_TIMEOUT_S, REPOSITORY, TIMEOUT_S, run
from suites.schedule import CALCULATES, WAITS, Job

SKIPPED_EXIT = 77  # tests/support/skip.h
TEST_TIMEOUT_S = 120
# A test that gives way to all others may wait longer than it runs. Its limit is one of processor time; that of the clock only ends one that hangs.
CALM_TIMEOUT_FACTOR = 10
# Programs that start managers. They run with sanitizers only: in the release build the lab and tests/chaos do the same with the same programs.
STARTS_MANAGERS = re.compile(r"^test-manager-(cluster|cli$|cli-transactions$|cli-fastpath$|upgrade$)")
# What has real time in it: managers, sockets, timers, threads that wait for packets. The rest only calculates.
HAS_REAL_TIME = re.compile(r"^test-(manager-(cluster|cli|replica|upgrade|permissions)|dpdk|netlink|link|conn-|tls"
                           r"|mux-(bird|control|exchange|receive batch|routes$|side-buffers|watchdog-process|workers)|agent-(control|data-plane|prober|state))")
# What is built of each preset; the one with the most waiting comes first.
PRESETS = {"asan": "test-programs", "tsan": "threaded-test-programs", "release": "test-programs"}
# Known false reports, each with its reason; a race that is found ends the program with an exit code of its own.
TSAN_OPTIONS = f"suppressions={os.path.join(REPOSITORY, 'tests', 'suites', 'tsan-suppressions.txt')} history_size=4"


def programs(preset, directory):
    return [name for name in sorted(os.listdir(os.path.join(REPOSITORY, directory)))
            if name.startswith("test-") and not (preset == "release" and STARTS_MANAGERS.search(name))]


def jobs(report, preset, directory):
    """One for each program."""
    for program in programs(preset, directory):
        name = f"unit {preset} {program}"
        has_real_time = HAS_REAL_TIME.search(program) is not None
        yield Job(name, lambda directory, program=program, name=name, calmly=not has_real_time: run_program(report, name, directory, program, calmly),
                  kind=WAITS if has_real_time else CALCULATES, expected_s=20 if STARTS_MANAGERS.search(program) else 1)


def command(path, is_calm):
    """As root in a network of its own, so that those which run side by side never want the same port."""
    calmly = [*CALMLY, "prlimit", f"--cpu={TEST_TIMEOUT_S}"] if is_calm else []  # each test is a process
    if os.geteuid() != 0:
        return [*calmly, path]
    return ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", *calmly, path]  # a network is made, and not waited for, at once


def run_program(report, name, directory, program, is_calm):
    with tempfile.TemporaryDirectory() as scratch:
        tap_file = os.path.join(scratch, "tap")
        factor = CALM_TIMEOUT_FACTOR if is_calm else 1
        limits = {"CK_DEFAULT_TIMEOUT": str(TEST_TIMEOUT_S), "CK_TIMEOUT_MULTIPLIER": str(factor)}
        done = run(command(os.path.join(REPOSITORY, directory, program), is_calm), timeout_s=LAST_TIMEOUT_S if is_calm else TIMEOUT_S,
                   env={**os.environ, **limits, "CK_TAP_LOG_FILE_NAME": tap_file, "TSAN_OPTIONS": TSAN_OPTIONS})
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
        # ok 3 - ./tests/unit/base/test_hash.c:hash:hash_is_stable: Passed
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
