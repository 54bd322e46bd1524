"""Programs and sockets in the network namespaces of a lab."""

import contextlib
import http.client
import os
import pathlib
import signal
import subprocess

from harness import eventually, lifecycle, namespaces
from setns import inside

PATIENCE_S = 60  # only ends what hangs


def network_of(lab, node):
    """The file of a lab node's network namespace."""
    return f"{namespaces.NETNS_DIR}/{lab.prefix}-{node}"


def search_path(lab):
    """A lab has its own programs. What only stands in for a lab names its PATH."""
    return getattr(lab, "search_path", None) or lifecycle.Lab(lab.prefix).environment()["PATH"]


def run(network, *argv, stdin="", check=True):
    with inside(network):
        return subprocess.run([str(word) for word in argv], input=stdin, capture_output=True, text=True, check=check, timeout=PATIENCE_S)


def http_get(network, endpoint, path):
    """Returns the status and the text. The status is 0 if nothing answers."""
    with inside(network), contextlib.closing(http.client.HTTPConnection(endpoint, timeout=PATIENCE_S)) as connection:
        try:
            connection.request("GET", path)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        except OSError as error:
            return 0, str(error)


class Program:
    """A process on a node of the lab. All its runs write to one log."""

    def __init__(self, lab, node, log, argv, env=None):
        self.network = network_of(lab, node)
        self.path = pathlib.Path(log)
        self.name = self.path.stem
        self.argv = namespaces.inside(f"{lab.prefix}-{node}", *map(str, argv))
        kept = {name: value for name, value in os.environ.items() if name.endswith(("SAN_OPTIONS", "OPENSSL_CONF"))}
        self.environment = {**kept, "PATH": search_path(lab), **(env or {})}
        self.process = None

    @property
    def pid(self):
        return self.process.pid

    def runs(self):
        return self.process is not None and self.process.poll() is None

    def start(self):
        assert not self.runs(), f"{self.name} runs already"
        with self.path.open("ab") as log:
            self.process = subprocess.Popen(self.argv, env=self.environment, cwd=self.path.parent, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def stop(self, number=signal.SIGTERM):
        """Returns the exit code."""
        self.process.send_signal(number)
        return self.process.wait(PATIENCE_S)

    def kill(self):
        self.stop(signal.SIGKILL)

    def wait_until(self, condition, what):
        """Fails at once if the program ends."""
        eventually(lambda: not self.runs() or condition(), f"{self.name} {what}")
        assert self.runs(), "\n".join(self.last_words(10))

    def log(self):
        return self.path.read_text(encoding="utf-8", errors="replace")

    def last_words(self, n_lines):
        state = "running" if self.runs() else f"exit code {self.process.returncode}"
        return [f"{self.name} ({state}): {line[:400]}" for line in self.log().splitlines()[-n_lines:] or ["(nothing)"]]


class Controller(Program):
    """ananta-kubernetes, with the endpoint of its metrics and health."""

    def __init__(self, lab, node, config, listen):
        super().__init__(lab, node, config.with_suffix(".log"), ["ananta-kubernetes", "--config", config])
        self.config = config
        self.listen = listen

    def http(self, path):
        return http_get(self.network, self.listen, path)

    def wait_ready(self):
        self.wait_until(lambda: self.http("/readyz")[0] == 200, "is ready")

    def metrics(self):
        """A name includes its labels."""
        status, text = self.http("/metrics")
        assert status == 200, f"{self.name} has no metrics: {text}"
        return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in text.splitlines() if line and not line.startswith("#"))}
