"""Runs lab tests one after the other, in one shared lab: lab_worker.py PROFILE SLOT [--keep] TEST...

For each test it prints a line of JSON: [outcome, seconds, text]. The text has what the test printed.
"""

import contextlib
import ctypes
import io
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
import unittest

sys.dont_write_bytecode = True
TESTS = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
sys.path[:0] = [os.path.join(TESTS, "lab"), TESTS]

import harness  # noqa: E402  (found through the line above)
from profiles import PROFILES  # noqa: E402
from suites.processes import SCRATCH, SIGNALS  # noqa: E402

PR_SET_CHILD_SUBREAPER = 36
REAPER_SIGNALS = (*SIGNALS, signal.SIGCHLD, signal.SIGALRM)
UNWIND_S = 5  # for an interrupted test, which may wait for its threads or commands


class Result(unittest.TestResult):
    """Of one test: what was wrong, and why it was skipped."""

    def __init__(self):
        super().__init__()
        self.texts = []
        self.last_words = []  # of the test's own programs, at its first failure
        self.reason = None

    def addFailure(self, test, err):
        super().addFailure(test, err)
        self.texts.append(self._text(test, err))

    addError = addFailure

    def addSubTest(self, test, subtest, err):
        super().addSubTest(test, subtest, err)
        if err is not None:
            self.texts.append(f"{subtest._subDescription()}: " + self._text(test, err))

    def addSkip(self, test, reason):
        super().addSkip(test, reason)
        self.reason = reason

    def _text(self, test, err):
        self.last_words = self.last_words or getattr(test, "last_words", list)()
        text = self._exc_info_to_string(err, test).strip()
        if isinstance(err[1], subprocess.CalledProcessError):
            text += f"\nstderr: {(err[1].stderr or '').strip()}"
        return text


def run(test, ids):
    """ids: of all tests of this process."""
    result = Result()
    harness.Labs.gone.clear()
    began = time.monotonic()
    with contextlib.redirect_stdout(io.StringIO()) as printed:
        test(result)
    seconds = time.monotonic() - began
    if result.texts:
        files = "|".join(dict.fromkeys(name.split(".")[-3] for name in ids))
        order = f"test {ids.index(test.id()) + 1} of its lab; the FILTER '({files}):' runs the same tests in the same order"
        return "FAIL", seconds, "\n".join([*result.texts, printed.getvalue() + order, *result.last_words]) + harness.Labs.last_words()
    if result.reason is not None:
        return "skip", seconds, result.reason
    return "ok", seconds, printed.getvalue()


def ignore_signals() -> None:
    """The commands that remove a lab inherit this, so a second Ctrl-C does not stop them."""
    for number in SIGNALS:
        signal.signal(number, signal.SIG_IGN)


def interrupted(*_):
    ignore_signals()
    raise KeyboardInterrupt  # unittest would take any other exception for a failure of the test, and go on


def wait_for_worker(worker: int) -> int:
    """Returns its exit code. Signals go to the whole process group, and the worker is killed if it does not end soon after the first."""
    is_interrupted = False
    while True:
        pid, status = os.waitpid(-1, os.WNOHANG)
        if pid == worker:
            return os.waitstatus_to_exitcode(status)
        if pid != 0:
            continue
        number = signal.sigwait(REAPER_SIGNALS)
        if number == signal.SIGALRM:
            os.kill(worker, signal.SIGKILL)
        elif number in SIGNALS and not is_interrupted:
            is_interrupted = True
            signal.alarm(UNWIND_S)


def fork_below_reaper():
    """Returns in a child. The parent removes the labs that the child leaves, however that ends.

    It also reaps the labs' programs in place of init, so that its processor time includes theirs."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1))
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, REAPER_SIGNALS)
    worker = os.fork()
    if worker == 0:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        return
    code = wait_for_worker(worker)
    ignore_signals()
    if not harness.Labs.keep:
        harness.processes.kill_children(os.getpgrp())  # one of them may still be making a lab
        harness.Labs.remove_leftovers()
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0] != 0:
            pass
    sys.exit(code)


def main():
    profile, slot, *ids = (word for word in sys.argv[1:] if word != "--keep")
    harness.PREFIX += slot
    harness.Lab.profile = PROFILES[profile]
    harness.Labs.keep = "--keep" in sys.argv
    tempfile.tempdir = os.environ.get(SCRATCH)  # TMPDIR would also reach machines that have a /tmp of their own
    fork_below_reaper()
    try:
        for number in SIGNALS:  # SIGINT, too: who is started in the background ignores it
            signal.signal(number, interrupted)
        harness.Labs.remove_leftovers()  # of the last job in this slot, with --keep
        for name in ids:
            print(json.dumps(run(*unittest.TestLoader().loadTestsFromName(name), ids)), flush=True)
    except KeyboardInterrupt:
        pass  # the runner says so
    finally:
        ignore_signals()
        harness.Labs.close()
        if harness.Labs.keep and harness.Labs.shared is None:
            harness.Labs.remove_leftovers()  # half a lab is not worth keeping


if __name__ == "__main__":
    main()
