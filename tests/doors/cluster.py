"""A new cluster of one manager and a gateway, in a network namespace of its own."""

import contextlib
import dataclasses
import http.client
import json
import os
import pathlib
import shutil
import subprocess
import time

from setns import inside

DEADLINE_S = 300
POLL_S = 0.02
CALLERS = ("operator/check", "viewer/eve", "placer/nova", "tenant/shop", "tenant/bank", "tenant/blog", "agent/host9")
API, RAFT, GATEWAY = "10.0.0.11:27400", "10.0.0.11:27401", "127.0.0.1:27402"
# fabric0 is for the agent. The shell keeps the network until its input ends.
NETWORK = """ip link set lo up; ip address add 10.0.0.11/32 dev lo
for link in eth fabric; do ip link add ${link}0 up type veth peer name ${link}1; ip link set ${link}1 up; done
ip address add 192.0.2.21/24 dev eth0; ip route add default via 192.0.2.1; echo ready; read -r _ || true"""


@dataclasses.dataclass
class Command:
    operation: str  # "anantactl vip apply"
    caller: str
    words: list
    stdin: str = ""

    def __str__(self):
        return f"{self.caller}: anantactl {subprocess.list2cmdline(self.words)}" + (f" <<< {self.stdin!r}" if self.stdin else "")


@dataclasses.dataclass
class Request:
    operation: str  # "PUT /v1/vips/{vip}"
    caller: str
    target: str
    headers: dict
    body: str | None = None

    @property
    def method(self):
        return self.operation.split()[0]

    def __str__(self):
        return f"{self.caller}: {self.method} {self.target} {self.headers}" + (f" {self.body}" if self.body is not None else "")


@dataclasses.dataclass
class Outcome:
    code: int  # the exit code or the HTTP status
    text: str
    stderr: str = ""

    @property
    def is_success(self):
        """Exit codes 4 and 5 are results of a command that has worked."""
        return self.code in (0, 4, 5, 200, 201)

    @property
    def json(self):
        try:
            return json.loads(self.text)
        except json.JSONDecodeError:
            return None


def make_authority(binaries, directory):
    issues = [["issue", identity, "--authority", directory] for identity in (*CALLERS, "viewer/former", "manager/1", "agent/host1")]
    for words in (["init", directory], ["delegate", "--authority", directory], *issues,
                  ["issue", "gateway/gw1", "--authority", directory, "--address", "127.0.0.1"]):
        subprocess.run([f"{binaries}/anantactl", "pki", *words], check=True, capture_output=True)


def wait_until(condition, what):
    deadline = time.monotonic() + DEADLINE_S
    while not condition():
        assert time.monotonic() < deadline, f"not within {DEADLINE_S} s: {what}"
        time.sleep(POLL_S)


class Cluster(contextlib.ExitStack):
    """The programs run while the context lasts."""

    def __init__(self, binaries, authority, directory):
        super().__init__()
        self.binaries = binaries
        self.authority = authority
        self.directory = pathlib.Path(directory)
        self.network = ""  # the path of its namespace
        self.children = {}

    def __enter__(self):
        super().__enter__()
        self.directory.mkdir()
        self.make_network()
        self.start("manager", id=1, data_dir=f"{self.directory}/data", tls=f"{self.authority}/manager-1", cluster=[{"id": 1, "api": API, "raft": RAFT}],
                   issuer={"dir": f"{self.authority}/issuer", "life_s": 31622400, "share": True})
        tls = shutil.copytree(f"{self.authority}/gateway-gw1", f"{self.directory}/tls")  # the gateway saves the managers' addresses there
        self.start("gateway", managers=[API], tls=tls, plain=True, listen=GATEWAY,
                   limits={"failures_per_s": 10000, "managers_ms": 60000})
        return self

    def make_network(self):
        holder = self.enter_context(subprocess.Popen(["unshare", "--net", "sh", "-ec", NETWORK], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert holder.stdout.readline() == b"ready\n", "the network cannot be made"
        self.network = f"/proc/{holder.pid}/ns/net"

    def start_agent(self):
        """The agent of host1. Its VMs have no interfaces, and it may run members of networks."""
        self.start("agent", name="host1", address="10.0.0.101/24", address6="2001:db8:f::101/64", uplink={"interface": "fabric0", "driver": "af_packet"},
                   tap="host0", gateways=["10.0.0.1"], managers=[API], tls=shutil.copytree(f"{self.authority}/agent-host1", f"{self.directory}/host1"),
                   local_socket=f"{self.directory}/agent.sock", state_dir=f"{self.directory}/state", max_flows=65536, max_vms=8, proxy_arp=True)

        def is_ready():
            self.check_programs()
            return (self.run(Command("", CALLERS[0], ["host", "show", "host1", "-o", "json"])).json or {}).get("state") == "ready"

        wait_until(is_ready, "the agent reaches the manager")

    def start(self, name, /, **config):
        (self.directory / f"{name}.json").write_text(json.dumps(config), encoding="utf-8")
        with open(self.directory / f"{name}.log", "wb") as log, inside(self.network):
            child = subprocess.Popen([f"{self.binaries}/ananta-{name}", "--config", f"{name}.json"], cwd=self.directory,
                                     stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.children[name] = self.enter_context(child)
        self.callback(child.kill)

    def check_programs(self):
        for name, child in self.children.items():
            if child.poll() is not None:
                log = (self.directory / f"{name}.log").read_text(encoding="utf-8", errors="replace")
                raise AssertionError(f"{self.binaries}/ananta-{name} has ended with {child.returncode}:\n{log[-2000:]}")

    def stop(self):
        """Ends the programs in good order. Returns the end of the log of each that has failed."""
        failed = {}
        for name, child in reversed(self.children.items()):
            child.terminate()
            if child.wait(DEADLINE_S) != 0:
                log = (self.directory / f"{name}.log").read_text(encoding="utf-8", errors="replace")
                failed[name] = f"exit code {child.returncode}:\n{log[-6000:]}"
        return failed

    def wait_until_ready(self):
        def is_ready():
            self.check_programs()
            with contextlib.suppress(ConnectionRefusedError):
                return self.send(Request("GET", "", "/readyz", {})).code == 200
            return False

        wait_until(is_ready, "the gateway reaches the manager")

    def run(self, command):
        environment = {"PATH": os.environ["PATH"], "XDG_CONFIG_HOME": str(self.directory), "OPENSSL_CONF": "/dev/null",
                       "ANANTA_MANAGERS": API, "ANANTA_TLS": f"{self.authority}/{command.caller.replace('/', '-')}"}
        with inside(self.network):
            done = subprocess.run([f"{self.binaries}/anantactl", "--timeout", str(DEADLINE_S), *command.words], input=command.stdin,
                                  env=environment, cwd=self.directory, capture_output=True, text=True, errors="replace", check=False)
        return Outcome(done.returncode, done.stdout, done.stderr)

    def send(self, request):
        with inside(self.network), contextlib.closing(http.client.HTTPConnection(GATEWAY, timeout=DEADLINE_S)) as connection:
            connection.request(request.method, request.target, request.body, request.headers)
            answer = connection.getresponse()
            return Outcome(answer.status, answer.read().decode(errors="replace"))
