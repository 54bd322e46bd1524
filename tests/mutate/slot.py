"""A copy of the tree, in which defects are made, built and tested."""

import contextlib
import filecmp
import hashlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

PROGRAMS = ("ananta-manager", "ananta-mux", "ananta-agent", "anantactl", "ananta-kubernetes", "ananta-gateway")  # what the lab runs
HISTORY_KINDS = ("splits ", "rollbacks ")
HISTORIES = "tests/histories/run"  # becomes unshare
LAB_TIMEOUT_S = 900
ONE_LAB = threading.Lock()  # its tests measure times
# A unit program has its own network, processes, /tmp and /run: the same one runs in other copies at the same time, and nothing outlives it.
ALONE = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc", "sh", "-ec", """
ip link set lo up
mount -t tmpfs run /run
mount --bind "$1" /mnt
mount --bind "$2" /tmp
mkdir -p "$1"
mount --bind /mnt "$1"
cd "$1"
"$0" && exit 0 || exit $?"""]


def targets_of(lab):
    if lab.startswith("pair "):
        return ("ananta-pair",)
    return ("histories",) if lab.startswith(HISTORY_KINDS) else PROGRAMS


def stop(child):
    """unshare ignores SIGTERM, and takes its child along when it is killed. A lab must get the time to take itself away."""
    child.send_signal(signal.SIGKILL if child.args[0] in (ALONE[0], HISTORIES) else signal.SIGTERM)


class Children:
    """The processes that run, so that all end with us."""

    def __init__(self):
        self.running = set()
        self.is_over = False

    def run(self, argv, cwd, timeout_s=None, **more):
        """(exit code, everything that it said)."""
        if self.is_over:
            raise KeyboardInterrupt
        with tempfile.TemporaryFile("w+", encoding="utf-8", errors="replace") as said:
            with subprocess.Popen(argv, cwd=cwd, stdin=subprocess.DEVNULL, stdout=said, stderr=subprocess.STDOUT, **more) as child:
                self.running.add(child)
                try:
                    code = child.wait(timeout_s)
                except subprocess.TimeoutExpired:
                    stop(child)
                    child.wait()
                    code = 124
                finally:
                    self.running.discard(child)
            said.seek(0)
            return code, said.read() + (f"\nstill running after {timeout_s:.0f} s" if code == 124 else "")

    def end(self):
        self.is_over = True
        for child in list(self.running):
            with contextlib.suppress(ProcessLookupError):
                stop(child)


class Slot:
    def __init__(self, root, number, jobs, children):
        self.root = root
        self.tree = os.path.join(root, "build", "mutate", str(number))
        self.directory = os.path.join(self.tree, "build", "release")
        self.jobs = jobs
        self.children = children

    def copy_tree(self, files):
        """Makes the copy equal to the user's tree. What is equal is not touched: nothing is built because of it."""
        for path in files:
            source, copy = os.path.join(self.root, path), os.path.join(self.tree, path)
            if not os.path.exists(copy) or not filecmp.cmp(source, copy, shallow=False):
                os.makedirs(os.path.dirname(copy), exist_ok=True)
                shutil.copy(source, copy)
        wanted = set(files)
        for at, folders, names in os.walk(self.tree):
            if at == self.tree and "build" in folders:
                folders.remove("build")
            for name in names:
                path = os.path.join(at, name)
                if os.path.relpath(path, self.tree) not in wanted:
                    os.remove(path)

    def build(self, programs, labs):
        """What was wrong; "" when nothing was."""
        if not os.path.exists(os.path.join(self.directory, "build.ninja")):
            code, said = self.children.run(["nice", "-n", "19", "cmake", "--preset", "release"], self.tree)
            if code != 0:
                return said
        targets = [*programs, *{target for lab in labs for target in targets_of(lab)}]
        code, said = self.children.run(["nice", "-n", "19", "ninja", f"-j{self.jobs}", "-C", self.directory, *targets], self.tree)
        return "" if code == 0 else "\n".join(re.findall(r".*\berror\b.*", said, re.I) or said.splitlines()[-20:])

    def digest(self, test):
        """Changes when the test, or a program that it may run, does."""
        digest = hashlib.sha1(test.encode())
        names = sorted(name for name in os.listdir(f"{self.directory}/bin") if name == test or not name.startswith("test-"))
        folders = [] if test.startswith("test-") else [f"{self.tree}/{at}" for at in ("tests/lab", "tests/kubernetes", "tests/histories", "deploy/lab")]
        paths = [f"{self.directory}/bin/{name}" for name in names]
        for folder in folders:
            paths += sorted(os.path.join(at, name) for at, _, names in os.walk(folder) for name in names)
        for path in paths:
            with open(path, "rb") as file:
                digest.update(hashlib.file_digest(file, "sha1").digest())
        return digest.hexdigest()

    def run(self, test, timeout_s=None):
        """(what failed, or "", and the seconds that it took)."""
        began = time.monotonic()
        failure = self._run_program(test, timeout_s) if test.startswith("test-") else self._run_lab(test)
        return failure, time.monotonic() - began

    def _run_program(self, program, timeout_s):
        with tempfile.TemporaryDirectory(dir=os.path.join(self.tree, "build")) as scratch:
            argv = [f"{self.directory}/bin/{program}"]
            argv = [*ALONE, *argv, self.tree, scratch] if os.geteuid() == 0 else argv
            env = {**os.environ, "CK_TAP_LOG_FILE_NAME": "/tmp/tap" if os.geteuid() == 0 else f"{scratch}/tap", "CK_DEFAULT_TIMEOUT": "120"}
            env = {"ANANTA_TEST_SEED": "1", **env, "OPENSSL_CONF": "/dev/null"}  # a defect is found in every run, or in none
            code, said = self.children.run(argv, self.tree, timeout_s, env=env)
            with contextlib.suppress(FileNotFoundError), open(f"{scratch}/tap", encoding="utf-8", errors="replace") as tap:
                # not ok 3 - ./tests/unit/common/base/test_hash.c:hash:hash_is_stable: Failed: ...
                failed = re.search(r"^not ok \d+ - [^:]*:[^:]*:(.*)", tap.read(), re.M)
                if failed:
                    return failed.group(1)
        return "" if code == 0 else f"exit code {code}: {said.strip()[-300:]}"

    def _run_lab(self, pattern):
        programs = f"{self.directory}/bin"
        argv = [sys.executable, f"{self.tree}/tests/mutate/lab.py", programs, pattern]
        if pattern.startswith(HISTORY_KINDS):
            argv = [HISTORIES, *pattern.split()]
        if pattern.startswith("pair "):
            argv = ["tests/pair/run", *pattern.split()[1:]]
        with ONE_LAB:
            code, said = self.children.run(argv, self.tree, LAB_TIMEOUT_S, env={**os.environ, "ANANTA_BIN": programs})
        failed = re.search(r"^(?:FAIL|WRONG:) +(.*)", said, re.M)
        return "" if code == 0 else failed.group(1) if failed else f"exit code {code}: {said.strip()[-300:]}"
