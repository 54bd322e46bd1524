"""A lab as a whole: brought up, looked at, taken down. Its state lies in one directory, and `down` needs not even that."""

import contextlib
import dataclasses
import errno
import fcntl
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import configs
import control
import frr
import guests
import leaf_spine
import loopback
import namespaces
import places
import processes
import timers
import topology

STATE_ROOT = "/run/ananta-lab"
DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
GUEST_SCRIPT = """\
cp /dev/vda /big
cat > /run/nginx.conf <<'END'
{configuration}END
nginx -p /run -c /run/nginx.conf -e stderr &
"""
OPERATOR = "operator/lab"
POLL_S = 0.05
LOCK_PATIENCE_S = 30


class LabError(RuntimeError):
    """One sentence for the one who called."""


@dataclasses.dataclass(frozen=True)
class Options:
    """The options of `lab up` beside the sizes."""

    driver: str = "auto"
    bare: bool = False
    preload: str = ""
    timers: str = "production"
    tmpfs: bool = False
    big_mib: int = 64
    xdp: bool = False
    gateway_port: int = 0  # 0: the first free one


def find_binaries():
    """The directory with ananta-manager and its kin: ANANTA_BIN, or the one that belongs to this copy of the lab."""
    chosen = os.environ.get("ANANTA_BIN")
    candidates = [chosen] if chosen else places.BINARIES
    needed = ("ananta-manager", "ananta-mux", "ananta-agent", "anantactl")
    for directory in candidates:
        if all(os.access(os.path.join(directory, name), os.X_OK) for name in needed):
            return os.path.realpath(directory)
    raise LabError(f"no {', '.join(needed)} in {' or '.join(candidates)}: {places.GET_BINARIES} or set ANANTA_BIN")


def all_prefixes():
    """Every lab of which there is a trace on this machine."""
    traces = {prefix for name in namespaces.existing() if (prefix := topology.prefix_of(name))}
    if os.path.isdir(STATE_ROOT):
        traces |= {name for name in os.listdir(STATE_ROOT) if topology.PREFIX_PATTERN.fullmatch(name)}
    return sorted(traces)


def agent_workers(host_number: int) -> dict[str, int]:
    """The field of an agent's file that ANANTA_LAB_AGENT_WORKERS asks for: "3" for all hosts, or "3,1,2" for the hosts in turn."""
    text = os.environ.get("ANANTA_LAB_AGENT_WORKERS", "")
    counts = text.split(",") if text else []
    if not all(count.isdecimal() for count in counts):
        raise LabError(f"ANANTA_LAB_AGENT_WORKERS must be a number, or numbers with commas, not '{text}'")
    return {"workers": int(counts[(host_number - 1) % len(counts)])} if counts else {}


def make_topology(prefix: str, sizes: topology.Sizes) -> topology.Topology:
    return leaf_spine.LeafSpine(prefix, sizes) if sizes.leaf_spine else topology.Topology(prefix, sizes)


class Lab:
    """One lab by its prefix. `topo` is None while nothing is known of it beyond its name."""

    def __init__(self, prefix):
        topology.check_prefix(prefix)
        self.prefix = prefix
        self.directory = os.path.join(STATE_ROOT, prefix)
        self.topo = None
        self.settings = {}
        try:
            with open(f"{self.directory}/lab.json", encoding="utf-8") as file:
                self.settings = json.load(file)
            self.topo = make_topology(prefix, topology.Sizes(**self.settings["sizes"]))
            for name, h in self.settings.get("moved", {}).items():
                self.topo.nodes[name] = self.topo.placed(self.topo.nodes[name], h)
            for name, membership in self.settings.get("members", {}).items():
                self.topo.nodes[name] = self.topo.enrolled(self.topo.nodes[name], topology.Membership(**membership))
        except (FileNotFoundError, NotADirectoryError, json.JSONDecodeError):
            pass

    # --- what is there

    def exists(self):
        return os.path.isdir(self.directory) or bool(namespaces.of_lab(self.prefix))

    def require(self):
        if self.topo is None:
            if self.exists():
                raise LabError(f"the lab '{self.prefix}' is only half there: take it down with '{places.NAME} down --name {self.prefix}'")
            others = f"; there is {', '.join(all_prefixes())} (--name, before the node, or ANANTA_LAB)" if all_prefixes() else ""
            raise LabError(f"there is no lab '{self.prefix}': '{places.NAME} up --name {self.prefix}' makes it{others}")

    def node(self, name):
        self.require()
        if name not in self.topo.nodes:
            raise LabError(f"the lab '{self.prefix}' has no node '{name}': it has {', '.join(self.topo.nodes)}")
        return self.topo.nodes[name]

    def node_directory(self, node):
        return os.path.join(self.directory, node.name)

    def process(self, node, program=None):
        if not node.programs:
            raise LabError(f"{node.name} runs no program of its own")
        if program is not None and program not in node.programs:
            raise LabError(f"{node.name} runs no '{program}' but {' and '.join(node.programs)}")
        return processes.Process(program or node.programs[0], self.node_directory(node))

    def guest(self, node):
        """The emulated machine that a node is. It serves what the VMs that are namespaces do."""
        card = self.card_socket(node)
        return guests.Guest(
            node.name, self.node_directory(node), node.namespace, f"vhost-user:{card}" if card else f"tap:{node.interface.peer}", node.interface.mac,
            [cidr for cidr in (node.interface.cidr, node.interface.cidr6) if cidr],
            [via.split()[0] for via in node.default_via + node.default_via6], node.interface.mtu,
            port=7000 + [guest.name for guest in self.topo.of_kind("guest")].index(node.name) + 1,
            monitor=f"{self.node_directory(node)}/monitor{node.host_number}.sock", disk=f"{self.directory}/big",
            script=GUEST_SCRIPT.format(configuration=configs.nginx(node, "/run", "/big", self.big_mib)))

    def card_socket(self, node):
        """Every second emulated machine has a vhost-user card; the others have taps."""
        return f"{self.node_directory(node)}/card{node.host_number}.sock" if node.kind == "guest" and node.number % 2 == 0 else ""

    def port_options(self, vm):
        """How `anantactl host attach` is told of its card."""
        card = self.card_socket(vm)
        return ["--vhost-user", card] if card else ["--interface", vm.interface.peer]

    def environment(self, cluster=1):
        """For people and tests inside: anantactl and lab work without further settings. Shared nodes get the first cluster's."""
        cluster = cluster or 1
        path = [self.settings["binaries"], places.HERE, os.environ.get("PATH", DEFAULT_PATH)]
        return {**os.environ, "PATH": ":".join(part for part in path if part), "ANANTA_LAB": self.prefix,
                "ANANTA_MANAGERS": ",".join(self.topo.of_cluster(cluster).manager_endpoints), "ANANTA_TLS": self.certificate_directory(OPERATOR, cluster)}

    def _authority(self, cluster):
        return f"{self.directory}/authority{cluster if cluster > 1 else ''}"

    def certificate_directory(self, identity, cluster=1):
        """Where `anantactl pki issue` puts the certificate of "mux/mux1"."""
        return f"{self._authority(cluster)}/{identity.replace('/', '-')}"

    def _program_environment(self, node):
        """For the lab's own programs: nothing of the caller's, but for what sanitizers are told.

        DPDK keeps its sockets below RUNTIME_DIRECTORY: in the node's own directory they collide with nothing and go with the lab.
        """
        kept = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        if node.kind == "mgr" and self.settings.get("preload"):
            kept["LD_PRELOAD"] = self.settings["preload"]
        directory = self.node_directory(node)
        return {**kept, "PATH": DEFAULT_PATH, "LANG": "C.UTF-8", "RUNTIME_DIRECTORY": directory, "LOGS_DIRECTORY": f"{directory}/log"}

    def control(self, cluster=1):
        self.require()
        return control.Control(self.topo.of_cluster(cluster), self.environment(cluster))

    @property
    def timers(self):
        return timers.BY_NAME[self.settings.get("timers", "production")]

    @property
    def cluster_settings(self) -> dict:
        """The document of settings that the lab begins with."""
        if not self.topo.sizes.networks:
            return dict(self.timers.settings)
        locators = {"locators": True} if self.topo.sizes.networks == "locators" else {}
        return {**self.timers.settings, "networks": {"prefixes": [topology.NETWORK_PREFIX, topology.NETWORK_PREFIX6], **locators}}

    @property
    def big_mib(self):
        return self.settings.get("big_mib", Options.big_mib)

    @property
    def gateway_url(self) -> str:
        """Where this machine reaches the API and the console."""
        self.require()
        if not self.topo.sizes.gateway:
            raise LabError(f"the lab '{self.prefix}' has no gateway: it was made with --no-gateway or --bare, or lacks the program")
        return f"http://{loopback.ADDRESS}:{self.settings['gateway_port']}"

    def sign_in_link(self, *options: str) -> str:
        return self.control().sign_in_link(self.gateway_url, *options)

    def is_partitioned(self, node):
        return os.path.exists(f"{self.node_directory(node)}/partitioned")

    # --- up

    def up(self, sizes, options, timeout_s, say):
        sizes.check()
        if not 0 <= options.gateway_port <= 65535:
            raise LabError(f"--gateway-port must be 1 to 65535, not {options.gateway_port}")
        if options.preload and not os.path.isfile(options.preload):
            raise LabError(f"--preload {options.preload}: there is no such file")
        if not 1 <= options.big_mib <= 4096:
            raise LabError(f"--big-mib must be 1 to 4096, not {options.big_mib}")
        preload = os.path.realpath(options.preload) if options.preload else ""
        binaries = find_binaries() if sizes.muxes or sizes.servers or sizes.hosts_announce or not options.bare else ""  # a mux prints its BIRD's file
        if options.bare or not os.access(f"{binaries}/ananta-gateway", os.X_OK):
            sizes = dataclasses.replace(sizes, gateway=False)
        if os.geteuid() != 0:
            raise LabError("network namespaces need root")
        if self.exists():
            raise LabError(f"a lab '{self.prefix}' exists already and was left as it is: see 'lab status', or take it down with 'lab down'")
        self._make_directory(options.tmpfs)
        lock = self._lock()
        try:
            self.settings = {**dataclasses.asdict(options), "sizes": sizes.as_dict(), "binaries": binaries, "preload": preload}
            self.topo = make_topology(self.prefix, sizes)
            with self._listen() if sizes.gateway else contextlib.nullcontext():  # holds the port until other labs can read that it is taken
                self._write(f"{self.directory}/lab.json", json.dumps(self.settings) + "\n")
            self._bring_up(timeout_s, say)
        except BaseException:
            uninterrupted()
            self._take_down()
            raise
        finally:
            os.close(lock)

    def _bring_up(self, timeout_s, say):
        namespaces.create(self.topo, has_offloads=self.settings["driver"] != "af_xdp")
        for node in (*self.topo.of_kind("server"), *self.topo.of_kind("mux")) if self.settings["xdp"] else []:
            namespaces.receive_xdp(self.topo, node)
        say(f"{len(self.topo.nodes)} namespaces")
        if not self.settings["bare"]:
            for cluster in self.topo.clusters:
                self._make_certificates(cluster)
        if self.topo.of_kind("guest"):
            self._write_big_file()
        with ThreadPoolExecutor() as pool:
            list(pool.map(self._boot, self.topo.routers))
        for node in sorted(self.topo.nodes.values(), key=lambda node: node.kind != "guest"):  # what takes longest to start comes first
            if not node.is_router:
                self._boot(node)
        if not self.topo.of_kind("guest"):
            self._write_big_file()
        say("programs started")
        self._wait_until_ready(time.monotonic() + timeout_s, say)

    def _boot(self, node: topology.Node) -> None:
        self._configure(node)
        for program in node.programs:
            if self._is_wanted(program):
                self.start(node, program)

    def _listen(self) -> socket.socket:
        """Opens the gateway's socket. The first call chooses the port, unless the user has."""
        own = self.settings["gateway_port"]
        for port in [own] if own else loopback.PORTS:
            if not own and self._is_port_of_a_lab(port) or (listener := loopback.listen(port)) is None:
                continue
            if own or not self._is_port_of_a_lab(port):  # another lab may have chosen it meanwhile
                self.settings["gateway_port"] = port
                return listener
            listener.close()
        ports = f"port {own} is" if own else f"ports {loopback.PORTS[0]} to {loopback.PORTS[-1]} are"
        raise LabError(f"the gateway cannot listen on {loopback.ADDRESS}: {ports} in use ('{places.NAME} up --gateway-port N' chooses another)")

    @staticmethod
    def _is_port_of_a_lab(port: int) -> bool:
        """A lab keeps its port while its gateway does not run."""
        return any(Lab(prefix).settings.get("gateway_port") == port for prefix in all_prefixes())

    def _is_wanted(self, program):
        return not (self.settings["bare"] and program.startswith("ananta-"))

    def _make_certificates(self, cluster):
        """An authority of the cluster's own, and a certificate for each of its programs and for whoever operates it."""
        def pki(of, *arguments):
            done = subprocess.run([f"{self.settings['binaries']}/anantactl", "pki", *arguments], capture_output=True, text=True, check=False)
            if done.returncode != 0:
                raise LabError(f"no certificate for {of}: anantactl pki: {done.stderr.strip()}")

        authority = self._authority(cluster)
        identities = {node.name: node.identity for node in self.topo.of_cluster(cluster).nodes.values() if node.identity}
        for node in self.topo.of_cluster(cluster).of_kind("server"):
            identities.update({f"{role}/{node.name}": f"{role}/{node.name}" for role in ("mux", "agent")})
        pki(" ".join(identities), "init", authority)
        for name, identity in {**identities, "operators": OPERATOR, "viewers": "viewer/lab"}.items():
            pki(name, "issue", identity, "--authority", authority)

    def _configure(self, node):
        directory = self.node_directory(node)
        tls = self.certificate_directory(node.identity, node.cluster)
        own = self.topo.of_cluster(node.cluster)
        os.mkdir(directory)
        workers = agent_workers(node.number)
        files = {
            "mgr": lambda: {"manager.json": self._manager_config(node, timers.PRODUCTION if node is self._first_candidate(own) else self.timers)},
            "mux": lambda: {"mux.json": configs.mux(own, node, self.settings["driver"], tls, directory, self.timers, self.settings.get("xdp", False))},
            "host": lambda: {"agent.json": configs.agent(own, node, self.settings["driver"], tls, directory, self.timers, **workers)},
            "gateway": lambda: {"gateway.json": configs.gateway(own, tls, self.gateway_url)},
            "router": lambda: {f"{node.software}.conf": self._router_config(node)},
            "vm": lambda: {"nginx.conf": configs.nginx(node, directory, f"{self.directory}/big", self.big_mib)},
            "server": lambda: {"nginx.conf": configs.nginx(node, directory, f"{self.directory}/big", self.big_mib),
                               **{f"{role}.json": configs.shared(own, node, role, self.certificate_directory(f"{role}/{node.name}"), directory, self.timers,
                                                                 self.settings.get("xdp", False), **workers)
                                  for role in ("mux", "agent")}},
        }.get("router" if node.is_router else node.kind, dict)()
        for name, text in files.items():
            self._write(f"{directory}/{name}", text)
        if node.kind in ("mux", "server") or node.has_bird:
            self._write_bird(node, directory)
        if node.software == "frr":
            frr.prepare(directory)

    def _router_config(self, node):
        if not self.topo.sizes.leaf_spine:
            return configs.router_bird(self.topo, node, self.timers)
        return self.control().anantactl(*configs.router_options(self.topo, node, self.timers), stdin=topology.BGP_PASSWORD)

    def _manager_config(self, node, with_timers):
        return configs.manager(self.topo.of_cluster(node.cluster), node, self.certificate_directory(node.identity, node.cluster),
                               self.node_directory(node), with_timers)

    def _first_candidate(self, topo):
        """The manager that starts with the election timeout of production, so that the first election does not take the lab's own. It may be None."""
        managers = topo.of_kind("mgr")
        return managers[-1] if len(managers) > 1 and self.timers.manager and not self.settings["bare"] else None

    def _hand_over(self, deadline, operator, candidate):
        """Makes the cluster's first manager the leader, and gives the first candidate the timers of the others."""
        first = operator.topo.of_kind("mgr")[0]

        def transfer():
            if operator.leader() != first.name:
                operator.anantactl("cluster", "transfer", str(first.number))
            return "" if operator.leader() == first.name else "another manager leads"

        self._wait(deadline, f"{first.name} leads", transfer)
        self.kill(candidate, signal.SIGKILL)
        self._write(f"{self.node_directory(candidate)}/manager.json", self._manager_config(candidate, self.timers))
        self.start(candidate)
        self._wait(deadline, f"{candidate.name} follows", lambda: _listed({f"mgr{row['id']}": row["role"] for row in operator.replicas()},
                                                                          lambda role: role in ("leader", "follower")))

    def _write_bird(self, node, directory):
        """As the mux or agent itself will write it, so that BIRD can start first."""
        self._fit_driver(node)
        done = subprocess.run([*self._command(node, node.programs[0]), "--print-bird"], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise LabError(f"{node.name}: {node.programs[0]} --print-bird: {done.stderr.strip()}")
        self._write(f"{directory}/bird.conf", done.stdout)
        os.chmod(f"{directory}/bird.conf", 0o600)  # it holds a password; else the mux writes it anew

    def _fit_driver(self, node):
        """In a lab with the driver "auto": an uplink that takes no large frames gets none."""
        if self.settings["driver"] != "auto" or node.shares_uplink:
            return
        try:
            with open(self._command(node, node.programs[0])[-1], encoding="utf-8") as file:
                config = json.load(file)
            driver = config["uplink"].get("driver")
        except (OSError, ValueError, LookupError, TypeError, AttributeError):
            return  # the program says what is wrong with its file
        if driver not in ("auto", "af_packet") or (node.kind == "mux" and config.get("workers", 1) != 1):
            namespaces.stop_offloads(self.topo, node)

    def _binaries(self, node):
        """Where the node's programs are: its own place, if it was started with one, else the lab's."""
        own = f"{self.node_directory(node)}/bin"
        return os.path.realpath(own) if os.path.islink(own) else self.settings["binaries"]

    def _use_binaries(self, node, directory):
        missing = [name for name in node.programs if name.startswith("ananta-") and not os.access(f"{directory}/{name}", os.X_OK)]
        if missing:
            raise LabError(f"{directory} has no {' and no '.join(missing)}")
        link = f"{self.node_directory(node)}/bin"
        if os.path.islink(link):
            os.unlink(link)
        os.symlink(os.path.realpath(directory), link)

    def _command(self, node, program):
        directory, binaries = self.node_directory(node), self._binaries(node)
        return {
            "ananta-manager": [f"{binaries}/ananta-manager", "--config", f"{directory}/manager.json"],
            "ananta-mux": [f"{binaries}/ananta-mux", "--config", f"{directory}/mux.json"],
            "ananta-agent": [f"{binaries}/ananta-agent", "--config", f"{directory}/agent.json"],
            "ananta-gateway": [f"{binaries}/ananta-gateway", "--config", f"{directory}/gateway.json"],
            "bird": ["bird", "-f", "-c", f"{directory}/bird.conf", "-s", f"{directory}/bird.ctl", "-P", f"{directory}/bird.own-pid"],
            "nginx": ["nginx", "-p", directory, "-c", f"{directory}/nginx.conf", "-e", "stderr"],
        }[program]

    def start(self, node, program=None, binaries=None):
        """`binaries`: the directory that this node's programs are taken from, now and later."""
        process = self.process(node, program)
        if not self._is_wanted(process.program):
            raise LabError(f"the lab '{self.prefix}' is a bare one: it has no {process.program}")
        if (pid := process.pid()) is not None:
            raise LabError(f"{process.program} of {node.name} runs already, as process {pid}")
        if binaries:
            self._use_binaries(node, binaries)
        if process.program in ("ananta-mux", "ananta-agent"):
            self._fit_driver(node)
        if node.kind == "guest":
            self.guest(node).start()
        elif process.program in frr.DAEMONS:
            process.start(node.namespace, frr.command(process.program, process.directory), self._program_environment(node))
            frr.configure(process.program, process.directory)
        elif node.kind == "gateway":
            with self._listen() as listener:
                process.start(node.namespace, loopback.activated(self._command(node, process.program)), self._program_environment(node), listener)
        else:
            process.start(node.namespace, self._command(node, process.program), self._program_environment(node))
        return process.pid()

    def _write_big_file(self):
        """The same bytes in every lab and behind every VM, so that a download has one right checksum."""
        bytes_of = random.Random("ananta").randbytes
        with open(f"{self.directory}/big", "wb") as file:
            for _ in range(self.big_mib):
                file.write(bytes_of(1 << 20))

    # --- readiness

    def _wait_until_ready(self, deadline, say):
        topo = self.topo
        if not self.settings["bare"]:
            for cluster in topo.clusters:
                self._wait_for_cluster(self.control(cluster), deadline, say)
            self._wait(deadline, "BGP sessions are established", self.missing_sessions)
            say("BGP established")
        if topo.sizes.gateway:
            self._wait(deadline, "the gateway is listed", lambda: self.control().list_gateway("gateway1", self.gateway_url) or "")
            self._wait(deadline, "the gateway is ready", lambda: loopback.why_not_ready(self.settings["gateway_port"]))
            say(f"API and console at {self.gateway_url}")
        for node in topo.of_kind("guest"):
            self._wait(deadline, f"{node.name} has booted", lambda guest=self.guest(node): "" if guest.is_up() else "not yet")
        self._wait(deadline, "BIRD and nginx run", lambda: "")

    def _wait_for_cluster(self, operator, deadline, say):
        topo = operator.topo
        self._wait(deadline, "the managers elect a leader", lambda: "" if operator.leader() else "none yet")
        if (candidate := self._first_candidate(topo)) is not None:
            self._hand_over(deadline, operator, candidate)
        say("leader elected")
        if self.cluster_settings:
            self._wait(deadline, "the settings are applied", lambda: operator.apply_settings(self.cluster_settings) or "")
        self._wait(deadline, "muxes and hosts subscribe", lambda: self._not_subscribed(operator))
        say(f"{len(topo.of_kind('mux'))} muxes, {len(topo.of_kind('host'))} hosts subscribed")
        for host in topo.of_kind("host"):
            operator.grant_prefixes(host, topology.vm_prefixes(host))
        vms = topo.vms
        with ThreadPoolExecutor(max_workers=8) as pool:
            attached = [pool.submit(self._wait, deadline, f"{vm.name} is attached", lambda vm=vm: operator.attach(vm, self.port_options(vm)) or "")
                        for vm in vms]
            for waiting in attached:
                waiting.result()
        self._wait(deadline, "all VMs are attached", lambda: self._not_attached(operator))
        say(f"{len(vms)} VMs attached")

    def _not_subscribed(self, operator):
        states = {(kind, row["name"]): row["state"] for kind in ("mux", "host") for row in operator.ask(kind, "list")}
        return _listed({node.name if node.kind == kind else f"{kind} {node.name}": states.get((kind, node.name), "unknown")
                        for kind in ("mux", "host") for node in operator.topo.of_kind(kind) + operator.topo.of_kind("server")},
                       lambda state: state in ("announcing", "isolated", "no-config", "ready"))

    def _not_attached(self, operator):
        states = {row["dip"]: row["state"] for row in operator.ask("dip", "list")}
        return _listed({f"{vm.name} {dip}": states.get(dip, "unknown") for vm in operator.topo.vms + operator.topo.of_kind("server")
                        for dip in (vm.address, vm.address6)},
                       lambda state: state == "attached")

    def missing_sessions(self) -> str:
        """Names the first router that lacks a BGP session, or is "" if there is none."""
        for router in self.topo.routers:
            below = [node for node in self.topo.nodes.values() if node.speaks_bgp and router.name in (peer.name for peer in node.peers)]
            directory = self.node_directory(router)
            states = frr.bgp_states(directory) if router.software == "frr" else self.control().bgp_states(router, f"{directory}/bird.ctl")
            wanted = len(below) + len(router.peers)
            if list(states.values()).count("Established") < wanted:
                return f"{router.name} needs {wanted} sessions, and has: {_listed(states, lambda _: False)}"
        return ""

    def _wait(self, deadline, what, problem):
        """Polls until there is no problem. A program that dies meanwhile, or the deadline, is a LabError with the log's end."""
        while True:
            try:
                last_words = problem()
                if not last_words:
                    return
            except control.Refused as refused:
                last_words = str(refused)
            self._require_all_alive(what)
            if time.monotonic() > deadline:
                raise LabError(f"gave up waiting until {what}: {last_words}" + self._suspicious_logs())
            time.sleep(POLL_S)

    def _require_all_alive(self, what):
        for node in self.topo.nodes.values():
            for program in node.programs:
                process = self.process(node, program)
                if process.state() == "dead":
                    raise LabError(f"{program} of {node.name} ended while waiting until {what}" + _tail(node, process))

    def _suspicious_logs(self):
        """The log's end of the first node of each kind: a lab that hangs rarely does so in one node only."""
        first = {node.kind: node for node in reversed(self.topo.nodes.values()) if node.kind in ("mgr", "mux", "host", "router", "server", "gateway")}
        return "".join(_tail(node, self.process(node)) for node in first.values())

    # --- while it runs

    def kill(self, node, number, program=None):
        """Sends a signal; after KILL or TERM also waits for the end, so that what follows sees the node without it."""
        process = self.process(node, program)
        if process.program == "ananta-agent" and number in (signal.SIGSTOP, signal.SIGCONT):
            process.signal_children(number)  # its watchdog would kill it, and a lab restarts nothing
        fd = process.signal(number)
        if number not in (signal.SIGKILL, signal.SIGTERM):
            os.close(fd)
        elif not processes.wait_for_end(fd, 10):
            raise LabError(f"{program or node.programs[0]} of {node.name} did not end within 10 s of {signal.Signals(number).name}")

    def place(self, vm):
        """Remembers where a VM has moved to."""
        self.topo.nodes[vm.name] = vm
        self.settings.setdefault("moved", {})[vm.name] = vm.host_number
        self._save()

    def enrol(self, vm: topology.Node, membership: topology.Membership) -> topology.Node:
        """Remembers that a VM is a member of a private network, and returns it as such."""
        member = self.topo.nodes[vm.name] = self.topo.enrolled(vm, membership)
        self.settings.setdefault("members", {})[vm.name] = dataclasses.asdict(membership)
        self._save()
        return member

    def _save(self) -> None:
        self._write(f"{self.directory}/lab.json.new", json.dumps(self.settings))
        os.replace(f"{self.directory}/lab.json.new", f"{self.directory}/lab.json")

    def partition(self, node):
        self._require_cable(node)
        if self.is_partitioned(node):
            raise LabError(f"{node.name} is partitioned already")
        namespaces.partition(self.topo, node)
        self._write(f"{self.node_directory(node)}/partitioned", "")

    def heal(self, node):
        self._require_cable(node)
        if not self.is_partitioned(node):
            raise LabError(f"{node.name} is not partitioned")
        namespaces.heal(self.topo, node)
        os.unlink(f"{self.node_directory(node)}/partitioned")

    def cut(self, node: topology.Node, to: str, is_silent: bool) -> None:
        namespaces.cut(self.topo, self.topo.cable(node, to), is_silent)

    def mend(self, node: topology.Node, to: str) -> None:
        namespaces.mend(self.topo, self.topo.cable(node, to))

    def _require_cable(self, node):
        if node.kind == "guest":
            raise LabError(f"{node.name} is an emulated machine: '{places.NAME} kill {node.name} STOP' silences it, CONT lets it go on")
        if not node.interfaces:
            raise LabError(f"{node.name} is the wire itself: partition one of its nodes")

    # --- down

    def down(self):
        """Whether there was anything. Works on what a crash left, too: nothing but the prefix need be known."""
        if not self.exists():
            return False
        try:
            lock = self._lock()
        except FileNotFoundError:  # namespaces without a state directory
            lock = None
        try:
            self._take_down()
        finally:
            if lock is not None:
                os.close(lock)
        return True

    def _take_down(self):
        processes.kill_all_in(namespaces.of_lab(self.prefix), deletes=True)
        if os.path.ismount(self.directory):
            subprocess.run(["umount", "--lazy", self.directory], check=False)
        shutil.rmtree(self.directory, ignore_errors=True)
        if os.path.isdir(self.directory):
            raise LabError(f"cannot remove {self.directory}")
        try:
            os.rmdir(STATE_ROOT)
        except OSError as error:
            if error.errno not in (errno.ENOTEMPTY, errno.ENOENT):
                raise

    # --- files

    def _make_directory(self, is_in_memory):
        while True:
            os.makedirs(STATE_ROOT, exist_ok=True)
            try:
                os.mkdir(self.directory)
                break
            except FileExistsError as error:
                raise LabError(f"a lab '{self.prefix}' is being made by someone else at this moment") from error
            except FileNotFoundError:  # another lab's `down` has just removed the empty root
                continue
        if is_in_memory:
            done = subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", self.directory], capture_output=True, text=True, check=False)
            if done.returncode != 0:
                self._take_down()
                raise LabError(f"--tmpfs: {done.stderr.strip()}")

    def _lock(self):
        """Held from `up` to its end and by `down`: they do not meet."""
        fd = os.open(self.directory, os.O_RDONLY)
        deadline = time.monotonic() + LOCK_PATIENCE_S
        while True:
            try:
                fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return fd
            except BlockingIOError as error:
                if time.monotonic() > deadline:
                    os.close(fd)
                    raise LabError(f"another 'lab up' or 'lab down' of '{self.prefix}' is still at work") from error
            time.sleep(POLL_S)

    @staticmethod
    def _write(path, text):
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)


def _listed(states, is_good):
    """Those that are not as they should be, as text: "mux1 unreachable, mux2 unknown"."""
    return ", ".join(f"{name} {state}" for name, state in states.items() if not is_good(state))


def uninterrupted():
    """From now on no signal stops what is done: for cleaning up."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)


def _tail(node, process):
    lines = process.log_tail()
    return f"\n--- log of {node.name} ({process.program})\n" + ("\n".join(lines) if lines else "(empty)")
