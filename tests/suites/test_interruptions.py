"""An interrupted tests/run or deploy/demo leaves nothing behind. test_suites.py runs these tests.

The runner, its workers and the demo's script are real. A stand-in for a build or a lab test writes a pid to a FIFO when the signal is due.
"""

import contextlib
import os
import pathlib
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import unittest

from suites import cleaner
from suites.processes import REPOSITORY, SIGNALS

TIMEOUT_S = 90
BUILD = """#!/bin/sh
echo $$ > "$READY"
exec sleep 600
"""
RUNNER = """
import os, sys, runner
from suites import cleaner, lab, report, test_interruptions
runner.INSTALL = "true"
report.DURATIONS = os.environ["READY"] + ".json"
report.PROGRESS_IN_LOG_S = 0.05
cleaner.ORPHAN_S = 0
lab.lock_labs = lambda: None
def run_lab_test(plan):
    labs = lab.LabSuite(plan.report, "")
    plan.schedule.add("lab", labs.alone([test_interruptions.StandIn("make_half_a_lab")], "steady"))
    plan.schedule.finish()
runner.tiers.Plan.carry_out = lambda plan: {}
sys.exit(runner.main())
"""


class StandIn(unittest.TestCase):
    def make_half_a_lab(self) -> None:
        prefix = os.environ["ANANTA_TEST_LAB"]
        for name in (f"{prefix}0-mux1", f"{prefix}0b1-switch"):
            subprocess.run(["ip", "netns", "add", name], check=True)
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", tempfile.mkdtemp()], check=True)
        subprocess.Popen(["ninja"], start_new_session=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        threading.Event().wait(TIMEOUT_S)


class Interruptions(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.tmp = self.root / "tmp"
        self.tmp.mkdir()
        for name, text in {"ninja": BUILD, "cmake": "#!/bin/sh\n", "install-deps": "#!/bin/sh\n", "id": "#!/bin/sh\necho 0\n"}.items():
            (self.root / name).write_text(text, encoding="ascii")
            (self.root / name).chmod(0o755)
        os.mkfifo(self.root / "ready")
        self.ready = self.enterContext(open(self.root / "ready", "r+b", buffering=0))
        self.prefix = f"i{os.getpid():06x}"
        self.env = {**os.environ, "PATH": f"{self.root}:{os.environ['PATH']}", "TMPDIR": str(self.tmp), "READY": f"{self.root}/ready",
                    "ANANTA_TEST_LAB": self.prefix, "PYTHONPATH": f"{REPOSITORY}/tests"}

    def runner(self, plan: str = "plan.schedule.build('release', 'programs', [])") -> list[str]:
        return [sys.executable, "-Bc", RUNNER.format(plan)]

    def start(self, argv: list[str]) -> subprocess.Popen[bytes]:
        child = self.enterContext(subprocess.Popen(["env", "--default-signal", *argv], env=self.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(child.terminate)
        self.assertTrue(select.select([self.ready], [], [], TIMEOUT_S)[0], "the stand-in has started")
        self.stand_in = os.pidfd_open(int(self.ready.readline()))
        self.addCleanup(self.kill, self.stand_in)
        return child

    def kill(self, pidfd: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(pidfd, signal.SIGKILL)
        select.select([pidfd], [], [], TIMEOUT_S)
        os.close(pidfd)

    def assert_nothing_left(self, child: subprocess.Popen[bytes]) -> None:
        _, errors = child.communicate(timeout=TIMEOUT_S)  # the cleaner and the workers hold this pipe, too
        self.assertNotEqual(child.returncode, 0)
        self.assertEqual([*self.tmp.iterdir(), *pathlib.Path("/run/netns").glob(f"{self.prefix}*")], [], errors)
        self.assertTrue(select.select([self.stand_in], [], [], TIMEOUT_S)[0], "the stand-in has ended")

    def assert_signals_leave_nothing(self, argv: list[str], *numbers: signal.Signals) -> None:
        for number in numbers:
            with self.subTest(number.name):
                child = self.start(argv)
                child.send_signal(number)
                child.send_signal(number)
                self.assert_nothing_left(child)

    def test_a_signal_to_the_runner_ends_its_build(self) -> None:
        self.assert_signals_leave_nothing(self.runner(), *SIGNALS, signal.SIGKILL)

    def test_a_signal_to_the_demo_ends_its_build(self) -> None:
        self.assert_signals_leave_nothing([shutil.copy(f"{REPOSITORY}/deploy/demo", self.root)], *SIGNALS, signal.SIGPIPE)

    def test_the_cleaner_recognises_a_process_in_the_middle_of_an_exec(self) -> None:
        child = self.enterContext(subprocess.Popen(["sh", "-c", 'exec sh -c "$AGAIN"'], env={"AGAIN": 'exec sh -c "$AGAIN"', "MARK": "1"}))
        self.addCleanup(child.kill)
        for _ in range(30):
            self.assertIn(b"MARK=1", cleaner.environment_of(str(child.pid)))

    def test_a_closed_pipe_ends_the_run(self) -> None:
        child = self.start(self.runner())
        assert child.stdout
        child.stdout.close()
        self.assert_nothing_left(child)

    @unittest.skipIf(os.geteuid() != 0, "network namespaces need root")
    def test_the_namespaces_mounts_and_processes_of_a_lab_test_are_removed(self) -> None:
        self.assert_signals_leave_nothing(self.runner("run_lab_test(plan)"), signal.SIGINT, signal.SIGKILL)

    def test_the_next_run_cleans_up_after_a_killed_cleaner_and_spares_a_living_run(self) -> None:
        child = self.start(self.runner())
        subprocess.run(self.runner("None"), env=self.env, capture_output=True, check=False)
        self.assertFalse(select.select([self.stand_in], [], [], 0)[0], "the stand-in still runs")
        cleaner, _ = pathlib.Path(f"/proc/{child.pid}/task/{child.pid}/children").read_bytes().split()
        self.kill(os.pidfd_open(int(cleaner)))
        child.kill()
        child.wait()
        subprocess.run(self.runner("None"), env=self.env, capture_output=True, check=False)
        self.assert_nothing_left(child)
