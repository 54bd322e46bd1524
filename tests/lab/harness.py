"""What lab tests are written with: a lab, things to do in it, and waiting for an event.

Tests share a lab, because bringing one up costs more than most tests. After each test the lab is repaired (programs
started, partitions healed), and must be whole again: a test whose lab does not recover has failed.

Connections stay for minutes, as flows and as sockets in TIME_WAIT, so every test has VIPs and client addresses of its own. A port that a test binds is
below 32768, where the kernel chooses none.
"""

import contextlib
import functools
import hashlib
import itertools
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import time
import unittest

import setns
from classes import may_elect
from profiles import PROFILES
from tools import http_load

HERE = os.path.dirname(os.path.realpath(__file__))
REPOSITORY = os.path.dirname(os.path.dirname(HERE))
TOOLS = os.path.join(HERE, "tools")
LAB = os.path.join(REPOSITORY, "deploy", "lab", "lab")
# Compiling the lab's sources costs more than most of its commands. -E ignores PYTHONDONTWRITEBYTECODE.
CACHING_PYTHON = [sys.executable, "-E", "-X", f"pycache_prefix={REPOSITORY}/build/pycache"]
sys.path.insert(0, os.path.dirname(LAB))

import cli  # noqa: E402  (found through the line above)
import frr  # noqa: E402
import lifecycle  # noqa: E402
import members  # noqa: E402
import namespaces  # noqa: E402
import processes  # noqa: E402
import topology  # noqa: E402
import watch  # noqa: E402

STATE_ROOT = "/run/ananta-lab"
POLL_S, LONGEST_POLL_S = 0.05, 1
DEADLINE_S = 30
STEADY_DEADLINE_S = 90  # an election takes up to 20 s there, and may need a second round
SUBNETS = ("10.0.0.0/24", f"{topology.FABRIC6}::/64")  # of private networks: the fabric's own
NETWORK_ONLY = ("anantactl", "birdc", "ip", "nft")  # they do without the /sys of `ip netns exec`, which costs as much as they do
WARNINGS = 12  # among the last words of a lab
UP_TIMEOUT_S = 900  # longer than any --timeout, after which `lab up` itself names the cause and removes the lab

# Not exceeded by chance in one of a million runs: chi-square by degrees of freedom.
CHI_SQUARE_LIMIT = {1: 23.9, 2: 27.6, 3: 30.7, 4: 33.4, 5: 35.9}

# The prefix carries the repository's path: two clones on one machine do not meet.
PREFIX = os.environ.get("ANANTA_TEST_LAB") or "t" + hashlib.sha256(REPOSITORY.encode()).hexdigest()[:5]
# A lab worker appends its slot to the prefix. Machines, which are in no lab, then append a letter and a pid.
WORKERS_NAMESPACE = re.compile(rf"{PREFIX}\d([a-z]\d+)?(-|$)")

processes.allow_many_descriptors()


def eventually(condition, what, deadline_s=None):
    """Polls until condition() is true, and returns what it returned. Fails with `what`, and what the last attempt said.

    Most attempts start a process, so they become rarer as the wait grows.
    """
    deadline_s = deadline_s or (STEADY_DEADLINE_S if Lab.profile.timers == "steady" else DEADLINE_S)
    began = time.monotonic()
    while True:
        last_words = ""
        try:
            result = condition()
            if result:
                return result
        except (subprocess.SubprocessError, AssertionError, KeyError, TypeError, ValueError) as error:  # TypeError: null, as of a node that is away
            last_words = f" ({describe(error)})"
        waited_s = time.monotonic() - began
        if waited_s > deadline_s:
            raise AssertionError(f"not within {deadline_s} s: {what}{last_words}")
        time.sleep(min(LONGEST_POLL_S, POLL_S + waited_s / 8))


def describe(error):
    if isinstance(error, subprocess.CalledProcessError):
        return f"{shlex.join(map(str, error.cmd))}: exit code {error.returncode}: {(error.stderr or error.stdout or '').strip()}"
    return f"{type(error).__name__}: {error}"


def network_of(node: topology.Node) -> contextlib.AbstractContextManager:
    """In this block, the thread's new sockets and processes are in the node's network."""
    assert node.kind != "guest", f"{node.name} has a kernel of its own"
    return setns.inside(f"{namespaces.NETNS_DIR}/{node.namespace}")


@functools.cache
def checksum_of_file(path: str, _modified_ns: int) -> str:
    return hashlib.sha256(pathlib.Path(path).read_bytes()).hexdigest()


class Lab:
    """One lab, by way of the same command line that people use. But for what tests do thousands of times: that goes without a process for
    the way there."""

    profile = PROFILES["production"]  # of all labs of this process

    def __init__(self, prefix, has_gateway=False, **sizes):
        self.prefix = prefix
        self.has_gateway = has_gateway
        self.sizes = sizes
        self.children = []
        self.directory = f"{STATE_ROOT}/{prefix}"
        self.configured = {}  # (node, file): what it was before configure()
        self.term = 0  # of Raft, as is_well() last saw it; every election raises it

    # --- the lab command

    def lab(self, *arguments, check=True, timeout_s=120, stdin=""):
        return self._run([*CACHING_PYTHON, LAB, "--name", self.prefix, *map(str, arguments)], check, timeout_s, stdin)

    @staticmethod
    def _run(argv, check, timeout_s, stdin, **more):
        return subprocess.run(argv, capture_output=True, text=True, check=check, timeout=timeout_s, input=stdin, **more)

    def up(self, *more):
        """With AF_XDP, unless `more` names a driver: it is the programs' default, and "auto" never chooses it in a lab."""
        more = ("--driver", "af_xdp", *([] if self.has_gateway else ["--no-gateway"]), *more)
        sizes = [f"--{name}" if n is True else f"--{name}={n}" for name, n in self.sizes.items()]
        done = self.lab("up", "--quiet", *self.profile.options(), *more, *sizes, check=False, timeout_s=UP_TIMEOUT_S)
        if done.returncode != 0:
            raise AssertionError(f"lab up: {done.stderr.strip()}")
        if self.profile.disk_ms:
            for node in lifecycle.Lab(self.prefix).topo.of_kind("mgr"):
                pathlib.Path(self.directory, node.name, "faults").write_text(f"slow={self.profile.disk_ms}\n", encoding="ascii")
        return self

    def down(self):
        self.reap()
        Labs.gone[self.prefix] = self.last_words()
        lifecycle.Lab(self.prefix).down()

    def last_words(self):
        """Of its programs and the consoles of its emulated machines. The report recalls only the first lines, so what says most comes first:
        programs that do not run, then the newest warnings of all."""
        lab = lifecycle.Lab(self.prefix)
        if lab.topo is None:
            return []
        programs = [(node.name, lab.process(node, name)) for node in lab.topo.nodes.values() if node.kind not in ("vm", "client")
                    for name in node.programs]
        ends = [(process.state() == "running", f"{name} ({process.state()}): {line}")
                for name, process in programs for line in process.log_tail(4) or ["(nothing)"]]
        warnings = sorted((line, name) for name, process in programs for line in process.log_tail(100)
                          if " level=warn " in line or " level=error " in line)  # a line begins with its time
        return [*(line for runs, line in ends if not runs), *(f"{name} warned: {line}" for line, name in reversed(warnings[-WARNINGS:])),
                *(line for runs, line in ends if runs)]

    def status(self):
        lab = lifecycle.Lab(self.prefix)
        lab.require()
        return {node.name: cli.node_status(lab, node) for node in lab.topo.nodes.values()}

    def node(self, name):
        return lifecycle.Lab(self.prefix).node(name)

    def start(self, node, program=None):
        lab = lifecycle.Lab(self.prefix)
        lab.start(lab.node(node), program)

    def kill(self, node, number="KILL", program=None):
        lab = lifecycle.Lab(self.prefix)
        lab.kill(lab.node(node), signal.Signals[f"SIG{number}"], program)

    def restart(self, node, program=None):
        self.kill(node, program=program)
        self.start(node, program)

    def configure(self, node, program="mux", *, ends_by="KILL", **fields):
        """Changes fields of a program's configuration file, and starts it anew. repair() takes that back."""
        path = pathlib.Path(self.directory, node, f"{program}.json")
        before = path.read_text(encoding="utf-8")
        self.configured.setdefault((node, path), before)
        self.kill(node, ends_by)  # first, since a program that has just started could read half a file and exit
        path.write_text(json.dumps({**json.loads(before), **fields}), encoding="utf-8")
        self.start(node)

    def partition(self, node):
        self.lab("partition", node)

    def heal(self, node):
        self.lab("heal", node)

    def cut(self, node, to, silent=False):
        lab = lifecycle.Lab(self.prefix)
        lab.cut(lab.node(node), to, silent)

    def mend(self, node, to):
        lab = lifecycle.Lab(self.prefix)
        lab.mend(lab.node(node), to)

    def log(self, node):
        lab = lifecycle.Lab(self.prefix)
        return pathlib.Path(lab.process(lab.node(node)).log).read_text(encoding="utf-8", errors="replace")

    def log_tail(self, node, lines):
        return self.log(node).splitlines()[-lines:]

    @property
    def gateway_url(self):
        return lifecycle.Lab(self.prefix).gateway_url

    def sign_in_link(self, *options):
        return lifecycle.Lab(self.prefix).sign_in_link(*options)

    def move_client(self, number):
        """Gives client1 the addresses that end in this number, in place of those that it has; returns both."""
        address, address6 = f"198.51.100.{number}", f"{topology.INTERNET6}::{number}"
        self.exec("client1", "ip", "-batch", "-", stdin=f"""address flush dev eth0 scope global
            address add {address}/24 dev eth0
            address add {address6}/64 dev eth0 nodad
            route replace default via 198.51.100.1
            route replace ::/0 via {topology.INTERNET6}::1\n""")
        return address, address6

    # --- inside its nodes

    def _inside(self, node, argv):
        """What `lab exec` becomes: the command, and its environment."""
        lab = lifecycle.Lab(self.prefix)
        program = sys.executable if argv[0] == "python3" else argv[0]
        words, namespace = [str(program), *map(str, argv[1:])], lab.node(node).namespace
        return namespaces.inside(namespace, *words), lab.environment(lab.node(node).cluster)

    def exec(self, node, *argv, check=True, timeout_s=120, stdin=""):
        """Runs to its end; .stdout and .stderr are text, and one in an emulated machine."""
        lab = lifecycle.Lab(self.prefix)
        if (of := lab.node(node)).kind == "guest":
            return lab.guest(of).run(shlex.join(map(str, argv)), check, timeout_s, stdin)
        if argv[0] in NETWORK_ONLY:
            with network_of(of):
                return self._run(list(map(str, argv)), check, timeout_s, stdin, env=lab.environment(of.cluster))
        command, environment = self._inside(node, argv)
        return self._run(command, check, timeout_s, stdin, env=environment)

    def spawn(self, node, *argv, stdin=subprocess.DEVNULL):
        """Runs beside the test; ended with it."""
        command, environment = self._inside(node, argv)
        child = subprocess.Popen(command, env=environment, text=True, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.children.append(child)
        return child

    def reap(self):
        """Ends what spawn() has started."""
        for child in self.children:
            if child.poll() is None:
                child.kill()
            child.wait()
            for pipe in filter(None, (child.stdin, child.stdout)):
                pipe.close()
        self.children.clear()

    def tool(self, node, name, *arguments, timeout_s=120):
        """The JSON object that a program of tools/ prints."""
        return json.loads(self.exec(node, "python3", f"{TOOLS}/{name}.py", *arguments, timeout_s=timeout_s).stdout)

    def serve(self, vm, kind, port, *more):
        """A server of tools/server.py in a VM; returns once it listens."""
        child = self.spawn(vm, "python3", f"{TOOLS}/server.py", kind, port, *more)
        assert child.stdout.readline() == "ready\n", f"{kind} does not start in {vm}"
        return child

    # --- anantactl

    def anantactl(self, *arguments, node="mgr1", **more):
        return self.exec(node, "anantactl", *arguments, **more)

    def ask(self, *arguments, **more):
        """What `anantactl -o json` prints, parsed."""
        return json.loads(self.anantactl("-o", "json", *arguments, **more).stdout)

    def apply(self, document, **more):
        return self.anantactl("vip", "apply", "-f", "-", stdin=document if isinstance(document, str) else json.dumps(document), **more)

    def settings(self, **groups):
        """Returns a document with these settings, over those that the lab began with. It resets all others."""
        reset = {name: dict.fromkeys(group, "default") for name, group in self.ask("settings", "show").items() if isinstance(group, dict)}
        layers = reset, lifecycle.Lab(self.prefix).cluster_settings, groups
        return {name: {key: value for layer in layers for key, value in layer.get(name, {}).items()} for name in itertools.chain(*layers)}

    def apply_settings(self, **groups):
        """Returns when all muxes and agents that are connected have them."""
        self.anantactl("apply", "-f", "-", "--wait", stdin=json.dumps({"settings": self.settings(**groups)}))

    def leader(self):
        """The name of the leading manager, as the first one that lives and is not cut off sees it; None while there is none."""
        for node, row in self.status().items():
            if node.startswith("mgr") and row["programs"][0]["state"] == "running" and not row["partitioned"]:
                return next((manager_at(replica["api"]) for replica in self.replicas(node) if replica["role"] == "leader"), None)
        return None

    def replicas(self, node="mgr1"):
        """The rows of `cluster status`, asked from a node."""
        return self.ask("cluster", "status", node=node)["replicas"]

    def counters(self, kind, name):
        """Counter values of a "mux" or "host"."""
        return self.ask(kind, "show", name)["counters"]

    def wait_saved(self, host):
        """For an agent that will be killed and must start without managers."""
        eventually(lambda: self.counters("host", host)["state_unsaved"] == 0, f"{host} has saved what it serves")

    def attach(self, vm, host=None, check=True, address=None, via=None):
        """Attaches a VM by its IPv4 address, or by another one; the lab has done so for all of them, by both, when it came up."""
        h, n = vm.removeprefix("vm").split("-")
        return self.anantactl("host", "attach", host or f"host{h}", "--name", vm, "--dip", address or dip(vm), "--interface", f"vm{n}",
                              "--mac", self.mac(vm), *(["--via", via] if via else []), check=check)

    def detach(self, vm, address=None):
        h, _ = vm.removeprefix("vm").split("-")
        return self.anantactl("host", "detach", f"host{h}", "--dip", address or dip(vm))

    def create_network(self, network, tenant, subnets=SUBNETS):
        """In a lab that is up with --networks."""
        self.anantactl("network", "create", network, "--tenant", tenant, *(word for subnet in subnets for word in ("--subnet", subnet)))

    def join(self, vm, network, tenant, *options):
        """Makes a VM a member, and returns its node: .address and .address6 are private, .dips are for anantactl. `options` go to `vm start`."""
        lab = lifecycle.Lab(self.prefix)
        return members.join(lab, lab.node(vm), network, tenant, options)

    def wait_routed(self, *vms, router="router1"):
        """Until the router sends all DIPs of these members to their hosts, which announce them by BGP. Members with locators need no route."""
        lab = lifecycle.Lab(self.prefix)
        hosts = {vm: lab.node(f"host{lab.node(vm).host_number}") for vm in vms}
        want = {row["dip"]: hosts[row["vm"]].address6 if ":" in row["dip"] else hosts[row["vm"]].address
                for row in self.ask("dip", "list", "--all") if row["vm"] in hosts and not row.get("locator")}

        def next_hops():
            routes = [route for family in ("-4", "-6") for route in json.loads(self.exec(router, "ip", "-j", family, "route").stdout)]
            return {route["dst"]: route.get("gateway") for route in routes}

        eventually(lambda: want.items() <= next_hops().items(), f"{router} has the routes {want}")

    def mac(self, vm):
        return self.exec(vm, "cat", "/sys/class/net/eth0/address").stdout.strip()

    # --- looking

    def birdc(self, node, *words, check=True):
        return self.exec(node, "birdc", "-s", f"{self.directory}/{node}/bird.ctl", *words, check=check).stdout

    def vtysh(self, router, *lines):
        return frr.vtysh(f"{self.directory}/{router}", *(word for line in lines for word in ("-c", line)))

    def next_hops(self, router, prefix):
        """The neighbours to which a router's kernel sends exactly this prefix."""
        topo = lifecycle.Lab(self.prefix).topo
        names = {address: node.name for node in topo.nodes.values() for i in node.interfaces for address in (node.address, node.address6, i.link_local)}
        inside = ["nsenter", f"--net={namespaces.NETNS_DIR}/{topo.nodes[router].namespace}"]
        routes = json.loads(subprocess.check_output([*inside, "ip", "-j", "-6" if ":" in prefix else "-4", "route", "show", prefix]))
        hops = [hop for route in routes for hop in route.get("nexthops", [route]) if "dev" in hop]
        return sorted(hop["dev"] if hop["dev"] in topo.nodes else names.get(hop.get("gateway"), hop["dev"]) for hop in hops)

    def routes(self, vip, router="router1"):
        """The muxes that a router sends a VIP's packets to."""
        words = self.exec(router, "ip", "-6" if ":" in vip else "-4", "route", "show", vip).stdout.split()
        numbers = [int(words[i + 1].replace(":", ".").rpartition(".")[2]) for i, word in enumerate(words) if word == "via"]
        return sorted(f"server{n - 200}" if n > 200 else f"mux{n - 30}" for n in numbers)

    def all_muxes(self):
        return [node for node in self.status() if node.startswith(("mux", "server"))]

    def wait_announced(self, vip, muxes=None, router="router1"):
        want = sorted(muxes if muxes is not None else self.all_muxes())
        eventually(lambda: self.routes(vip, router) == want, f"{router} sends {vip} to {want}")

    def http(self, vip, connections=1, requests=1, client="client1", port=80, sequential=False, timeout=15):
        """http_load against a VIP: {"answers": {...}, "errors": [...]}."""
        argv = [f"{in_url(vip)}:{port}", f"--connections={connections}", f"--requests={requests}", f"--timeout={timeout}"]
        if sequential:
            argv.append("--sequential")
        with network_of(self.node(client)):
            return http_load.run(argv, deadline_s=120)

    def start_download(self, vip, path="/slow/big", client="client1"):
        """A download beside the test; checksum_of() waits for it."""
        return self.spawn(client, "sh", "-c", f"exec 2>&1; curl -sS --max-time 100 http://{in_url(vip)}{path} | sha256sum")

    @staticmethod
    def checksum_of(download):
        """Behind curl's own words when the download was cut short."""
        return download.communicate(timeout=120)[0].removesuffix("  -\n")

    def big_checksum(self):
        """What every whole download must have."""
        return checksum_of_file(self.big_file(), os.stat(self.big_file()).st_mtime_ns)

    def big_file(self):
        return f"{self.directory}/big"

    def watch(self, node, match, family="inet", hook="prerouting"):
        """Counts packets in a node that match an nftables expression."""
        return watch.Watch(f"{self.prefix}-{node}", match, family, hook)

    # --- repair

    def repair(self):
        """Starts what is dead or hung, heals what is cut, undrains what is drained, configures programs as they were, and waits until all is well."""
        while self.configured:
            (node, path), text = self.configured.popitem()
            path.write_text(text, encoding="utf-8")
            self.lab("kill", node, "KILL", check=False)  # the test may have done so
        for name, row in self.status().items():
            if row["partitioned"]:
                self.heal(name)
            for i, program in enumerate(row["programs"]):
                if program["program"] == "ananta-mux" and program["pid"] and (program["state"] == "stopped" or is_killed(program["pid"])):
                    self.wait_dead(name, i)
                    self.lab("start", name, "--program", program["program"])
                elif program["state"] == "stopped":
                    self.lab("kill", name, "CONT", "--program", program["program"])
                elif program["state"] != "running":
                    self.lab("start", name, "--program", program["program"])
        if eventually(lambda: [self.is_well(may_drain=False)], "an answer")[0]:
            return
        for row in eventually(lambda: self.ask("dip", "list"), "an answer"):
            if row["drains"]:
                self.anantactl("dip", "undrain", row["dip"])
        for row in self.ask("mux", "list"):
            if row["state"] in ("draining", "drained"):
                self.anantactl("mux", "undrain", row["name"])
        eventually(self.is_well, "the lab is whole again")

    def wait_dead(self, node, i):
        eventually(lambda: self.status()[node]["programs"][i]["state"] == "dead", f"the watchdog ends {node}")

    def forget(self):
        """Takes away the VIPs and settings of tests that ended while no manager led. True when they are gone."""
        for row in self.ask("vip", "list"):
            self.anantactl("vip", "delete", row["vip"])
        self.anantactl("settings", "apply", "-f", "-", stdin=json.dumps(self.settings()))
        return True

    def is_well(self, may_drain=True):
        muxes = {row["name"]: row["state"] for row in self.ask("mux", "list")}
        hosts = {row["name"]: row["state"] for row in self.ask("host", "list")}
        rows = self.ask("dip", "list")
        if not may_drain and (any(row["drains"] for row in rows) or {"draining", "drained"} & set(muxes.values())):
            return False
        dips = {row["dip"]: row["state"] for row in rows if row["health"] != "host-gone"}
        replicas = self.replicas()
        roles = sorted(row["role"] for row in replicas)
        terms = {row.get("term") for row in replicas}  # one: every replica has heard from this leader
        self.term = max(term or 0 for term in terms)
        nodes, joined = self.status(), lifecycle.Lab(self.prefix).settings.get("members", {})
        return (all(muxes.get(n, "down") != "down" for n in nodes if n.startswith(("mux", "server")))
                and all(hosts.get(n) == "ready" for n in nodes if n.startswith(("host", "server")))
                and all(dips.get(address(n)) == "attached" for n in nodes if n.startswith("vm") and n not in joined for address in (dip, dip6))
                and roles == ["follower"] * (len(roles) - 1) + ["leader"] and len(terms) == 1)


def is_killed(pid):
    """A process seems to run from its SIGKILL until it has ended."""
    try:
        status = pathlib.Path(f"/proc/{pid}/status").read_text(encoding="utf-8")
    except (FileNotFoundError, ProcessLookupError):
        return True
    return int(status.partition("ShdPnd:")[2].split()[0], 16) >> (signal.SIGKILL - 1) & 1 == 1


def manager_at(api):
    """"10.0.0.12:7400" -> "mgr2": numbers of managers change when they are replaced."""
    return f"mgr{int(api.split(':')[0].rsplit('.', 1)[1]) - 10}"


def dip(vm):
    """"vm2-1" -> "10.1.2.11". A server is its own DIP."""
    if vm.startswith("server"):
        return f"10.0.0.{200 + int(vm.removeprefix('server'))}"
    h, n = vm.removeprefix("vm").split("-")
    return f"10.1.{h}.{10 + int(n)}"


def dip6(vm):
    """"vm2-1" -> "2001:db8:1:2::11"."""
    if vm.startswith("server"):
        return f"{topology.FABRIC6}::{200 + int(vm.removeprefix('server'))}"
    h, n = vm.removeprefix("vm").split("-")
    return f"2001:db8:1:{h}::{10 + int(n)}"


NO_PROBE = {"type": "none"}  # so that a test alone decides which backends get clients, and which packets they see


def in_url(address):
    """As it stands before a port."""
    return f"[{address}]" if ":" in address else address


def endpoint(vms, port=80, dip_port=8080, protocol="tcp", name="web", family=4, probe=NO_PROBE):
    """`vms`: {"vm1-1": weight} or a list of names. A `probe` of None is omitted, as the last release's anantactl needs it."""
    weights = vms if isinstance(vms, dict) else {vm: 1 for vm in vms}
    return {"name": name, "protocol": protocol, "port": port, **({"probe": dict(probe)} if probe else {}),
            "dips": [{"dip": dip(vm) if family == 4 else dip6(vm), "port": dip_port, "weight": weight} for vm, weight in weights.items()]}


def document(vip, *endpoints, tenant="test"):
    return {"vip": vip, "tenant": tenant, "endpoints": list(endpoints)}


def chi_square(counts, weights):
    """How far counts by name are from what weights by name promise."""
    total, total_weight = sum(counts.values()), sum(weights.values())
    return sum((counts.get(name, 0) - total * weight / total_weight) ** 2 / (total * weight / total_weight) for name, weight in weights.items())


class Labs:
    """The labs of this test run."""

    shared = None
    term = 0  # of the shared lab, before this test
    others = []
    gone = {}  # prefix: last words, of the labs that were taken down during this test
    keep = False
    n_failed_ups = 0

    @classmethod
    def get_shared(cls, has_gateway, sizes):
        """The shared lab, whole, as recover() has left it; the first test, and the next one after a lab that did not recover, get a new one."""
        if cls.shared is not None and cls.shared.sizes == sizes:
            return cls.shared
        cls.drop_shared()
        cls.gone.clear()
        if cls.n_failed_ups >= 2:
            raise AssertionError("the shared lab has failed to come up twice")
        cls.n_failed_ups += 1
        cls.shared = Lab(PREFIX, has_gateway, **sizes).up()
        eventually(cls.shared.is_well, "the new lab is whole")
        cls.term = cls.shared.term
        cls.n_failed_ups = 0
        return cls.shared

    @classmethod
    def recover(cls, test):
        """After each test. That the lab becomes whole again is part of the test's result; one that does not is of no use to the next test."""
        try:
            cls.shared.repair()
            eventually(cls.shared.forget, "the lab forgets the test")  # an election leaves the outcome of a command open
            before, cls.term = cls.term, cls.shared.term
        except (AssertionError, subprocess.SubprocessError, KeyError, ValueError) as error:
            cls.drop_shared()
            raise AssertionError(f"the lab does not recover from this test: {describe(error)}") from error
        if cls.term != before and Lab.profile.timers == "steady" and not may_elect(test):
            raise AssertionError(f"unexpected election during {test.id()}: the term went from {before} to {cls.term}")

    @classmethod
    def last_words(cls):
        """Of the labs that the test has taken down, or else of the shared one."""
        labs = cls.gone or ({} if cls.shared is None else {cls.shared.prefix: cls.shared.last_words()})
        return "".join(f"\nlast words of the lab {prefix}:\n" + "\n".join(lines) for prefix, lines in labs.items())

    @classmethod
    def remove_leftovers(cls):
        """Takes away what a test run that was killed has left."""
        for prefix in lifecycle.all_prefixes():
            if prefix.startswith(PREFIX):
                lifecycle.Lab(prefix).down()
        others = [name for name in namespaces.existing() if name.startswith(PREFIX) and WORKERS_NAMESPACE.match(name)]
        if others:
            processes.kill_all_in(others, deletes=True)

    @classmethod
    def drop_shared(cls):
        if cls.shared is not None:
            cls.shared.down()
            cls.shared = None

    @classmethod
    def make(cls, letter, **sizes):
        """A lab beside the shared one, not up yet. One letter or digit tells it from others."""
        lab = Lab(PREFIX + letter, **sizes)
        cls.others.append(lab)
        return lab

    @classmethod
    def close(cls):
        for lab in cls.others:
            lab.down()
        cls.others.clear()
        if cls.keep and cls.shared is not None:
            cls.shared.reap()
            print(f"the lab '{cls.shared.prefix}' was kept: deploy/lab/lab shell --name {cls.shared.prefix}")
        else:
            cls.drop_shared()


class LabTest(unittest.TestCase):
    """A test in the shared lab, with VIPs and client addresses of its own."""

    has_gateway = False  # the same for all tests of a process
    sizes = {}  # options of `lab up`. The shared lab is replaced if it has others
    last_byte = itertools.cycle(range(10, 250))

    def setUp(self):
        self.lab = Labs.get_shared(self.has_gateway, self.sizes)
        self.addCleanup(Labs.recover, self)  # comes last
        last_byte = next(self.last_byte)
        self.vip = f"203.0.113.{last_byte}"
        self.vip6 = f"2001:db8:5::{last_byte}"
        self.client, self.client6 = self.lab.move_client(last_byte)
        self.addCleanup(self.lab.reap)

    def apply(self, *endpoints, lab=None, vip=None, wait=True):
        """Configures the test's VIP, waits until the routers know it, and takes it away with the test."""
        lab, vip = lab or self.lab, vip or self.vip
        self.addCleanup(lambda: lab.anantactl("vip", "delete", vip, check=False))  # first: a refusal may have been too late
        lab.apply(document(vip, *endpoints))
        if wait:
            lab.wait_announced(vip)

    def assert_answers(self, outcome, names, n=None):
        """No errors; every one of the names, and no other, has answered."""
        self.assertEqual(outcome["errors"], [])
        self.assertEqual(sorted(outcome["answers"]), sorted(names))
        if n is not None:
            self.assertEqual(sum(outcome["answers"].values()), n)

    def assert_spread(self, answers, weights):
        limit = CHI_SQUARE_LIMIT[len(weights) - 1]
        self.assertLess(chi_square(answers, weights), limit, f"{answers} is not spread by the weights {weights}")

    def watch(self, *arguments, **more):
        made = self.lab.watch(*arguments, **more)
        self.addCleanup(made.remove)
        return made
