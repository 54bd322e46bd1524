"""The two machines of tests/bench/card. Each is reached by a command that runs a line of shell there, as `ssh HOST` does."""

import contextlib
import hashlib
import json
import pathlib
import queue
import shlex
import subprocess
import threading
import time
from collections.abc import Iterator
from typing import Any

ANSWER_S = 120
MANAGER = "127.0.0.1:7400"


class Failure(Exception):
    """Its text tells the operator what is wrong."""


class Program:
    """Runs on a machine, takes lines and answers with lines of JSON. Its other output explains a failure."""

    def __init__(self, name: str, argv: list[str]) -> None:
        self.name = name
        self.said: list[str] = []
        self.answers: queue.Queue[str | None] = queue.Queue()
        try:  # in its own session, so that Ctrl-C does not cut the connection before the machine is restored
            self.child = subprocess.Popen(argv, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True)
        except OSError as error:
            raise Failure(f"{name}: cannot run {argv[0]}: {error.strerror}") from error
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        for raw in self.child.stdout:
            line = raw.decode(errors="replace").rstrip()
            (self.answers.put if line.startswith("{") else self.said.append)(line)
        self.answers.put(None)

    def failure(self) -> Failure:
        return Failure(f"{self.name}: " + ("\n  ".join(self.said[-6:]) or "the command ended without a message"))

    def answer(self, more_s: float = 0) -> dict[str, Any]:
        try:
            line = self.answers.get(timeout=ANSWER_S + more_s)
        except queue.Empty:
            raise Failure(f"{self.name}: no answer within {ANSWER_S} s") from None
        if line is None:
            self.answers.put(None)
            raise self.failure()
        return json.loads(line)

    def ask(self, line: str, more_s: float = 0) -> dict[str, Any]:
        with contextlib.suppress(BrokenPipeError):
            self.child.stdin.write(f"{line}\n".encode())
        return self.answer(more_s)

    def close(self, wait_s: float = ANSWER_S) -> None:
        self.child.stdin.close()
        try:
            self.child.wait(wait_s)
        except subprocess.TimeoutExpired:
            self.child.kill()


class Machine:
    """Lends its NIC until restore(), or for `limit_s` at most."""

    def __init__(self, name: str, shell: list[str], nic: str, limit_s: int) -> None:
        self.name, self.shell, self.nic = name, shell, nic
        self.is_pci = ":" in nic
        self.directory, self.namespace, self.cpus = "", "", []
        self.needs_vfio = self.is_taken = False
        script = pathlib.Path(__file__).with_name("borrow.sh").read_text(encoding="ascii")
        self.lender = Program(name, self._argv(script, "borrow.sh", nic, str(limit_s)))
        self.programs: list[Program] = []

    def _argv(self, script: str, *arguments: str) -> list[str]:
        return [*self.shell, shlex.join(["sh", "-c", f"PATH=$PATH:/usr/sbin:/sbin\n{script}", *arguments])]

    def _argv_inside(self, script: str) -> list[str]:
        script = f"cd {shlex.quote(self.directory)} || exit; export RUNTIME_DIRECTORY=\"$PWD\"; {script}"
        return self._argv(f"exec ip netns exec {self.namespace} sh -c {shlex.quote(script)}")

    def run(self, script: str, stdin: bytes = b"", inside: bool = True) -> str:
        try:
            done = subprocess.run(self._argv_inside(script) if inside else self._argv(script), input=stdin, capture_output=True, check=False,
                                  timeout=ANSWER_S, start_new_session=True)
        except subprocess.TimeoutExpired:
            raise Failure(f"{self.name}: no answer within {ANSWER_S} s to: {script}") from None
        if done.returncode != 0:
            raise Failure(f"{self.name}: {(done.stdout + done.stderr).decode(errors='replace').strip() or script + ' failed'}")
        return done.stdout.decode(errors="replace")

    def start(self, script: str) -> Program:
        self.programs.append(Program(self.name, self._argv_inside(script)))
        return self.programs[-1]

    def write(self, name: str, content: object) -> None:
        self.run(f"cat > {name}", json.dumps(content).encode())

    def wait_for_lender(self) -> None:
        facts = self.lender.answer()
        if "directory" not in facts:
            raise self.lender.failure()
        self.directory, self.namespace, self.cpus = facts["directory"], facts["namespace"], facts["cpus"]

    def install(self, program: pathlib.Path) -> None:
        """Copies the program, unless the machine has the same file."""
        content, path, name = program.read_bytes(), shlex.quote(str(program)), program.name
        if hashlib.md5(content, usedforsecurity=False).hexdigest() in self.run(f"md5sum {path} || true"):
            self.run(f"ln -s {path} {name}")
        else:
            self.run(f"cat > {name} && chmod +x {name}", content)
        self.run(f"./{name} --version; [ $? -lt 126 ] || {{ echo 'Both machines need the same distribution, and deploy/install-deps.'; exit 1; }}")

    def probe(self) -> None:
        """Fails if something is missing that take() does not provide."""
        said = self.run(f"{shlex.quote(self.directory)}/card-bench --probe {self.nic} 2>&1 || true", inside=False)
        binding = f"set-override {self.nic} vfio-pci"
        missing = [line.removeprefix("missing: ") for line in said.splitlines() if line.startswith("missing: ")]
        self.needs_vfio = any(binding in line for line in missing)
        if others := [line for line in missing if binding not in line and "nr_hugepages" not in line]:
            raise Failure(f"{self.name}: " + "\n  ".join(others))

    def take(self, workers: int, mtu: int) -> None:
        self.is_taken = True
        if ending := self.lender.ask(f"{'vfio-pci' if self.needs_vfio else 'same'} {memory_mb(workers, mtu) // 2}"):
            self.is_taken = not ending["restored"]
            raise self.lender.failure()

    def can_pin(self, workers: int) -> bool:
        return self.is_pci and workers < len(self.cpus)

    def configure(self, workers: int, mtu: int, driver: str, address: str, gateway: str) -> None:
        config = {"name": "bench", "address": f"{address}/24", "gateways": [gateway], "tap": "bench0", "mtu": mtu, "workers": workers,
                  "uplink": {"device": self.nic} if self.is_pci else {"interface": self.nic, "driver": driver},
                  "managers": [MANAGER], "tls": f"{self.directory}/pki/mux-bench", "watchdog_ms": 0, "drain_on_stop_ms": 0}
        if self.is_pci:
            config["eal"] = ["--in-memory"]
        if self.can_pin(workers):
            config["eal"] += ["--lcores", ",".join(f"{i}@{cpu}" for i, cpu in enumerate([self.cpus[0], *self.cpus[-workers:]]))]
        self.write("node.json", config)

    def restore(self) -> bool:
        """Whether the machine is known to be as it was."""
        self.lender.close(ANSWER_S if self.directory else 1)
        for program in self.programs:
            program.close(1)
        try:
            return not self.is_taken or (self.lender.answer() or self.lender.answer())["restored"]
        except Failure:
            return False


def memory_mb(workers: int, mtu: int) -> int:
    return 64 + workers * (32 if mtu <= 3000 else 80)


def attempts(seconds: float) -> Iterator[None]:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        yield
        time.sleep(0.1)
