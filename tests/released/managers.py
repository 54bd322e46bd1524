"""Three real managers on one machine, in a network of the caller's own: on directories that a release has left, or on new ones."""

import datetime
import json
import os
import shutil
import signal
import subprocess
import time

ADDRESSES = {number: f"10.0.0.1{number}" for number in (1, 2, 3)}  # as in the lab where the data were written: the log names them
API_PORT, RAFT_PORT = 7400, 7401
DEADLINE_S = 120
ELECTION_MS = 2000  # a machine that is busy, or pauses for a moment, keeps its leader
POLL_S = 0.1
AUDIT_DAYS = 3660  # the most: a release's record is read for years


def make_network():
    """The managers' addresses on the loopback interface."""
    for address in ADDRESSES.values():
        subprocess.run(["ip", "address", "replace", f"{address}/32", "dev", "lo"], check=True)


class Managers:
    """As a context: they run inside of it. `log` is a directory of one replica's log, which all three begin with, or None.

    `authority` is a directory with their certificates and with an issuer, which join tokens need. By default they get a new one without an issuer."""

    def __init__(self, binaries, directory, log=None, authority=None):
        self.binaries = binaries
        self.directory = directory
        self.children = {}
        self.began = ""  # "2026-12-22T17:26:20.174Z", as answers have times
        self.authority = f"{directory}/authority"
        self.has_issuer = authority is not None
        self.clock = {}  # the variables that set a program's clock
        self.client = f"{binaries}/anantactl"
        self.environment = {**os.environ, "ANANTA_TLS": f"{self.authority}/operator-check",
                            "ANANTA_MANAGERS": ",".join(f"{address}:{API_PORT}" for address in ADDRESSES.values())}
        if authority:
            shutil.copytree(authority, self.authority)
        else:
            self._make_authority()
        for number in ADDRESSES:
            self._configure(number, log)

    def _make_authority(self):
        self.anantactl("pki", "init", self.authority)
        for identity in ("operator/check", *(f"manager/{number}" for number in ADDRESSES)):
            self.anantactl("pki", "issue", identity, "--authority", self.authority)

    def set_clock(self, time_s):
        """Sets the wall clock of the managers and of their clients back to this time (tests/chaos/faults.c).

        The managers renew their certificates for a week by that clock, so a client with the real clock would refuse them a week later. The static
        anantactl loads no library, so its dynamic twin is the client."""
        library = os.path.realpath(f"{self.binaries}/../lib/libananta-faults.so")
        self.client = f"{self.binaries}/anantactl-dynamic"
        assert os.path.exists(library) and os.path.exists(self.client), "build the targets ananta-faults and anantactl-dynamic"
        with open(f"{self.directory}/faults", "w", encoding="ascii") as file:
            file.write(f"clock={int((time_s - time.time()) * 1000)}\n")
        self.clock = {"LD_PRELOAD": library, "RUNTIME_DIRECTORY": self.directory}
        self.environment.update(self.clock)

    def _configure(self, number, log):
        authority, data = self.authority, f"{self.directory}/data{number}"
        issuer = {"issuer": {"dir": f"{authority}/issuer"}} if self.has_issuer else {}
        if log:
            shutil.copytree(log, data)
            with open(f"{data}/replica", "w", encoding="ascii") as file:
                file.write(f"{number}\n")
        with open(f"{self.directory}/manager{number}.json", "w", encoding="utf-8") as file:
            json.dump({"id": number, "data_dir": data, "tls": f"{authority}/manager-{number}", "audit": {"max_days": AUDIT_DAYS},
                       "election_ms": ELECTION_MS, **issuer,
                       "cluster": [{"id": n, "api": f"{address}:{API_PORT}", "raft": f"{address}:{RAFT_PORT}"} for n, address in ADDRESSES.items()]}, file)

    def __enter__(self):
        self.began = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        for number in ADDRESSES:
            with open(f"{self.directory}/log{number}", "wb") as log:
                argv = [f"{self.binaries}/ananta-manager", "--config", f"{self.directory}/manager{number}.json"]
                self.children[number] = subprocess.Popen(argv, env={**os.environ, **self.clock}, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            self._wait_until_one_leads()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for child in self.children.values():
            child.send_signal(signal.SIGTERM)
        for child in self.children.values():
            child.wait()

    def _wait_until_one_leads(self):
        deadline = time.monotonic() + DEADLINE_S
        while self.run("cluster", "status", timeout_s=5).returncode != 0:
            ended = [number for number, child in self.children.items() if child.poll() is not None]
            if ended or time.monotonic() > deadline:
                raise AssertionError(f"manager {ended[0]} has ended" if ended else f"none leads after {DEADLINE_S} s" + self._last_words())
            time.sleep(POLL_S)

    def _last_words(self):
        words = []
        for number in ADDRESSES:
            with open(f"{self.directory}/log{number}", encoding="utf-8", errors="replace") as log:
                words += [f"\n  manager {number}: {line.rstrip()}" for line in log.readlines()[-5:]]
        return "".join(words)

    def run(self, *arguments, timeout_s=DEADLINE_S):
        return subprocess.run([self.client, "--timeout", str(timeout_s), *arguments], env=self.environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)

    def anantactl(self, *arguments):
        """What it prints; AssertionError with its sentence when it fails."""
        done = self.run(*arguments)
        assert done.returncode == 0, f"anantactl {' '.join(arguments)}: exit code {done.returncode}: {done.stderr.strip()}"
        return done.stdout

    def ask(self, *arguments):
        return json.loads(self.anantactl("-o", "json", *arguments))
