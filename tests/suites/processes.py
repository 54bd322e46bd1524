"""Commands that suites run: with a time limit, and ended together with everything in their process group."""

import contextlib
import dataclasses
import os
import select
import signal
import subprocess
import sys
import threading
import time

REPOSITORY = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
TIMEOUT_S = 3600  # only ends a command that hangs
OUTPUT_WAIT_S = 10
INTERRUPT_S = 60
SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
SCRATCH = "ANANTA_TEST_SCRATCH"  # the variable by which cleaner.py knows the processes of a run
# Before a command that only calculates: it gives way to what has real time in it, but does not starve. Where the kernel shares the processors among
# sessions first (autogroups), the command's session must give way, too.
CALMLY = ["nice", "-n", "5", "sh", "-c", '{ nice > /proc/self/autogroup; } 2> /dev/null; exec "$@"', "sh"]


@dataclasses.dataclass
class Outcome:
    code: int
    said: str  # on both of its outputs
    seconds: float


class Running:
    """The commands that run now."""

    def __init__(self):
        self.lock = threading.Lock()
        self.processes = set()
        self.is_ending = False
        self.scratch = ""  # the run's directory

    def start(self, argv, env=os.environ, **more):
        if self.scratch:
            env = {**env, SCRATCH: self.scratch}
        with self.lock:
            if self.is_ending:
                sys.exit()  # ends the thread that asks
            process = subprocess.Popen(argv, start_new_session=True, env=env, **more)
            self.processes.add(process)
        return process

    def forget(self, process):
        with self.lock:
            self.processes.discard(process)

    def interrupt(self):
        """Ends all of them, and lets those that have a lab take it away; nothing is started any more."""
        with self.lock:
            self.is_ending = True
            left = set(self.processes)
        for process in left:
            signal_group(process, signal.SIGINT)
        deadline = time.monotonic() + INTERRUPT_S
        while left and time.monotonic() < deadline:
            time.sleep(0.1)
            left = {process for process in left if process.poll() is None}
        for process in left:
            signal_group(process, signal.SIGKILL)

    def resume(self) -> None:
        """Allows commands again after interrupt()."""
        with self.lock:
            self.processes.clear()
            self.is_ending = False


RUNNING = Running()


class Used(threading.local):
    """The processor time of the commands that this thread has waited for."""

    cpu_s = 0


USED = Used()


def wait(process, timeout_s=None):
    """As Popen.wait. It adds the processor time of the process and of its children to USED."""
    with contextlib.suppress(ProcessLookupError, FileNotFoundError):  # Running.interrupt() has reaped it
        with open(os.pidfd_open(process.pid), "rb") as pidfd:
            poller = select.poll()
            poller.register(pidfd, select.POLLIN)
            if not poller.poll(timeout_s and timeout_s * 1000):
                raise subprocess.TimeoutExpired(process.args, timeout_s)
        with open(f"/proc/{process.pid}/stat", "rb") as stat:
            USED.cpu_s += sum(map(int, stat.read().rpartition(b")")[2].split()[11:15])) / os.sysconf("SC_CLK_TCK")
    return process.wait()


def signal_group(process, number):
    """To the process and what it started."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, number)


def run(argv, timeout_s=TIMEOUT_S, on_line=lambda line: None, **more):
    """Runs a command to its end. One that leaves processes behind which hold its output has failed."""
    began = time.monotonic()
    process = RUNNING.start(argv, cwd=REPOSITORY, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            errors="replace", **more)
    said = []

    def read():
        for line in process.stdout:
            said.append(line)
            on_line(line)

    reader = threading.Thread(target=read, daemon=True)
    reader.start()
    try:
        code = wait(process, timeout_s)
    except subprocess.TimeoutExpired:
        signal_group(process, signal.SIGKILL)
        process.wait()
        code = 124
        said.append(f"\nstill running after {timeout_s} s\n")
    RUNNING.forget(process)  # not after KeyboardInterrupt, when the command still has to be ended
    if RUNNING.is_ending:
        sys.exit()  # ends this thread: a command that was interrupted has not failed
    seconds = time.monotonic() - began
    reader.join(OUTPUT_WAIT_S)
    if not reader.is_alive():
        process.stdout.close()
    elif code == 0:
        code = 125
        said.append("\nit has ended, and left processes behind that hold its output\n")
    return Outcome(code, "".join(said), seconds)
