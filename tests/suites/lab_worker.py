"""One shared lab and the tests that run in it: a process of its own, told by suites/lab.py which test comes next.

Lines on standard input are ids of tests; for each there is a line of JSON on the descriptor that the first argument names: [outcome, seconds, text].
At the end of the input the lab goes. Tests may print: what they say stands between the lines of the report.
"""

import json
import os
import signal
import subprocess
import sys
import time
import unittest

sys.dont_write_bytecode = True
LAB_TESTS = os.path.join(os.path.dirname(os.path.dirname(os.path.realpath(__file__))), "lab")
sys.path.insert(0, LAB_TESTS)

import harness  # noqa: E402  (found through the line above)


class Result(unittest.TestResult):
    """Of one test: what was wrong, and why it was skipped."""

    def __init__(self):
        super().__init__()
        self.texts = []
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
        text = self._exc_info_to_string(err, test).strip()
        if isinstance(err[1], subprocess.CalledProcessError):
            text += f"\nstderr: {(err[1].stderr or '').strip()}"
        return text


def run(test):
    result = Result()
    harness.Labs.gone.clear()
    began = time.monotonic()
    test(result)
    seconds = time.monotonic() - began
    if result.texts:
        return "FAIL", seconds, "\n".join(result.texts) + harness.Labs.last_words()
    if result.reason is not None:
        return "skip", seconds, result.reason
    return "ok", seconds, ""


def interrupted(*_):
    raise KeyboardInterrupt  # unittest would take any other exception for a failure of the test, and go on


def main():
    signals = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    for number in signals:  # SIGINT, too: who is started in the background ignores it
        signal.signal(number, interrupted)
    harness.PREFIX += os.environ.get("ANANTA_LAB_SUFFIX", "")
    harness.Labs.keep = "--keep" in sys.argv
    outcomes = os.fdopen(int(sys.argv[1]), "w", encoding="utf-8")
    try:
        for line in sys.stdin:
            print(json.dumps(run(*unittest.TestLoader().loadTestsFromName(line.strip()))), file=outcomes, flush=True)
            sys.stdout.flush()
    except KeyboardInterrupt:
        pass  # the runner says so
    finally:
        for number in signals:  # a second Ctrl-C does not keep labs standing
            signal.signal(number, signal.SIG_IGN)
        harness.Labs.close()


if __name__ == "__main__":
    main()
