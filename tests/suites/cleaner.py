"""Removes the processes, mounts and temporary files that a run leaves, however it ends. Labs are the task of lab_worker.py.

Each run has a scratch directory, and its commands inherit a variable that names it. The cleaner is a process in a session of its own, which waits
for the end of the runner. If the cleaner is killed too, nobody holds the directory's lock any more, and the next run of this clone cleans up.
"""

import contextlib
import fcntl
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import time
import traceback
from collections.abc import Iterator

from suites.processes import INTERRUPT_S, REPOSITORY, RUNNING, SCRATCH, SIGNALS

PREFIX = "ananta-run-"  # short, because tests make sockets below it
OWNER = "clone"  # a link in the directory, to the repository
ORPHAN_S = 3  # for processes whose command has ended already
EXEC_S = 10  # only ends the wait for a process whose environment cannot be read
POLL_S = 0.05


def environment_of(pid: str) -> list[bytes]:
    """The file is empty in the middle of an exec. The process then has memory, but the kernel has not yet noted where its code ends."""
    process = pathlib.Path("/proc", pid)
    deadline = time.monotonic() + EXEC_S
    while not (text := (process / "environ").read_bytes()) and time.monotonic() < deadline:
        fields = (process / "stat").read_bytes().rpartition(b")")[2].split()
        size, end_code, env_start, env_end = (int(fields[number - 3]) for number in (23, 27, 50, 51))  # as proc(5) counts them
        if size == 0 or (end_code != 0 and env_start == env_end):
            break
        time.sleep(POLL_S)
    return text.split(b"\0")


def groups_of(scratch: pathlib.Path) -> set[int]:
    """The process groups of a run. Each command starts a session, so they have no other members."""
    variable = os.fsencode(f"{SCRATCH}={scratch}")
    groups = set()
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):  # it has ended, or belongs to another user
            if variable in environment_of(pid):
                groups.add(os.getpgid(int(pid)))
    return groups - {0, os.getpgrp()}


def end_processes(scratch: pathlib.Path, number: int, timeout_s: float) -> None:
    """Each group gets the signal only once, since a second one would interrupt its cleanup."""
    deadline = time.monotonic() + timeout_s
    signalled: set[int] = set()
    while (groups := groups_of(scratch)) and time.monotonic() < deadline:
        for group in groups - signalled:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, number)
        signalled |= groups
        time.sleep(POLL_S)


def mounts_below(scratch: pathlib.Path) -> list[str]:
    """The newest comes first."""
    escaped = [line.split()[1] for line in pathlib.Path("/proc/mounts").read_bytes().splitlines()]
    paths = [os.fsdecode(re.sub(rb"\\([0-7]{3})", lambda match: bytes([int(match[1], 8)]), path)) for path in escaped]
    return [path for path in reversed(paths) if path.startswith(f"{scratch}/")]


def clean(scratch: pathlib.Path, timeout_s: float) -> None:
    end_processes(scratch, signal.SIGINT, timeout_s)
    end_processes(scratch, signal.SIGKILL, INTERRUPT_S)
    for path in mounts_below(scratch):
        subprocess.run(["umount", "--lazy", path], check=False)
    if not mounts_below(scratch):  # a mount may show files that are not ours
        shutil.rmtree(scratch, ignore_errors=True)


def clean_earlier_runs() -> None:
    for scratch in pathlib.Path(tempfile.gettempdir()).resolve().glob(f"{PREFIX}*"):
        with contextlib.suppress(OSError), locked(scratch):  # fails while its run goes on
            if scratch.lstat().st_uid == os.geteuid() and os.readlink(scratch / OWNER) == REPOSITORY:
                clean(scratch, INTERRUPT_S)


@contextlib.contextmanager
def locked(directory: pathlib.Path, flags: int = fcntl.LOCK_NB) -> Iterator[None]:
    fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | flags)
        yield
    finally:
        os.close(fd)


def fork_cleaner(scratch: pathlib.Path) -> tuple[int, int]:
    """Returns its pid and a pipe. It cleans when the pipe closes, or when a byte says that the runner has ended its commands."""
    reader, writer = os.pipe()
    if pid := os.fork():
        os.close(reader)
        return pid, writer
    try:
        os.setsid()
        os.close(writer)
        clean(scratch, ORPHAN_S if os.read(reader, 1) else INTERRUPT_S)
    except OSError:
        traceback.print_exc()
    finally:
        os._exit(0)


@contextlib.contextmanager
def guard_run() -> Iterator[None]:
    """It forks, so enter it before any thread starts."""
    clean_earlier_runs()
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)  # they stay blocked in the cleaner
    scratch = pathlib.Path(tempfile.mkdtemp(prefix=PREFIX)).resolve()
    with locked(scratch, flags=0):
        (scratch / OWNER).symlink_to(REPOSITORY)
        scratch.chmod(0o1777)  # like /tmp, since some tests change their user
        pid, pipe = fork_cleaner(scratch)
        RUNNING.scratch = tempfile.tempdir = str(scratch)
        try:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            yield
        finally:
            RUNNING.interrupt()
            with contextlib.suppress(BrokenPipeError):  # somebody has killed the cleaner
                os.write(pipe, b"\0")
            os.waitpid(pid, 0)
