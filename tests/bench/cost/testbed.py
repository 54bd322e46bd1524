"""A lab with Ananta's servers, and further machines on the same segment."""

import contextlib
import itertools
import json
import os
import pathlib
import socket
import subprocess
import tempfile
import time
from typing import Iterable, Iterator

import lifecycle
import namespaces
import topology
from harness import eventually

from . import threads
from .family import PORT, Address, Family
from .libbpf import BpfObject
from .node import Namespace, Node
from .options import Options, Variant

TIMEOUT_S = 300
FIRST_NUMBER = 70  # the last part of the first further machine's address
FIRST_VM_NUMBER = 200  # in the name of the first VM's namespace
IDLE_PERIODS, IDLE_S = 4, 0.6


class MixedLab(lifecycle.Lab):
    """Each server runs its own variant."""

    def __init__(self, variants: list[Variant]) -> None:
        super().__init__(f"c{os.getpid()}")
        numbers = {"mux": itertools.count(1), "server": itertools.count(1)}
        kinds = ["mux" if variant.has_own_nic else "server" for variant in variants]
        self.variants = {f"{kind}{next(numbers[kind])}": variant for kind, variant in zip(kinds, variants)}

    def start(self, node: topology.Node, program: str | None = None, binaries: str | None = None) -> None:
        if program in ("ananta-mux", "ananta-agent"):
            variant = self.variants[node.name]
            path = pathlib.Path(self.node_directory(node), f"{program.removeprefix('ananta-')}.json")
            config = json.loads(path.read_bytes())
            config.pop("max_flows", None)  # a lab's small tables would fit the CPU's cache
            if (variant.has_xdp or variant.has_own_nic) and program == "ananta-mux":
                config["uplink"]["xdp"] = True
                namespaces.receive_xdp(self.topo, node)
            if variant.has_only_tunnels:
                config["uplink"]["mac_forwarding"] = False
            path.write_text(json.dumps(config), encoding="utf-8")
            binaries = str(variant.programs)
        super().start(node, program, binaries)


class Testbed:
    def __init__(self, lab: MixedLab, bpf: BpfObject, family: Family, stack: contextlib.ExitStack) -> None:
        self.lab = lab
        self.bpf = bpf
        self.family = family
        self.stack = stack
        self.fabric = Namespace(f"{lab.prefix}-fabric")
        self.nodes: list[Node] = []
        self._vm_numbers = itertools.count(FIRST_VM_NUMBER)
        self.client = self._plug_in()
        self.servers = [self._adopt(name) for name in lab.variants]

    def _plug_in(self) -> Node:
        number = FIRST_NUMBER + len(self.nodes)
        name = f"client{number}"  # by such a name, the lab removes it, too
        space = Namespace(f"{self.lab.prefix}-{name}")
        address, suffix = (f"10.0.0.{number}", "/24") if self.family.version == 4 else (f"{topology.FABRIC6}::{number}", "/64")
        subprocess.run(["ip", "netns", "add", space.namespace], check=True, capture_output=True, text=True)
        self.fabric.shell(f"""ip link add {name} mtu {topology.FABRIC_MTU} type veth peer name eth0 mtu {topology.FABRIC_MTU} netns {space.namespace}
                              ip link set {name} master fabric up""")
        space.shell(f"""sysctl net.ipv6.conf.eth0.accept_dad=0 net.ipv6.conf.eth0.accept_redirects=0
                        ip link set lo up; ip link set eth0 up; ip address add {address}{suffix} dev eth0""")
        return self._enlist(Node(self.lab.prefix, name, address))

    def _adopt(self, name: str) -> Node:
        server = self.lab.node(name)
        node = Node(self.lab.prefix, name, server.address if self.family.version == 4 else server.address6)
        for program in {"ananta-mux", "ananta-agent"}.intersection(server.programs):
            workers = threads.named("worker", f"/proc/{self.lab.process(server, program).pid()}/task")
            if not workers:
                raise AssertionError(f"cannot find the worker of {program}")
            node.workers += workers
        return self._enlist(node) if server.kind == "mux" else self._route_to_clients(self._enlist(node))

    def _enlist(self, node: Node) -> Node:
        settings = " ".join(f"net.ipv4.conf.{link}.{key}=0" for link in ("all", "eth0") for key in ("rp_filter", "send_redirects"))
        node.shell(f"sysctl net.ipv4.tcp_slow_start_after_idle=0 {settings}")
        self.nodes.append(node)
        return node

    def _route_to_clients(self, node: Node) -> Node:
        node.shell("\n".join(f"ip route add {prefix} via {self.client.address}" for prefix in (self.family.clients, self.family.backends)))
        return node

    def add_machine(self) -> Node:
        return self._route_to_clients(self._plug_in())

    def add_vm(self, host: Node) -> tuple[Namespace, Address]:
        """Returns a namespace behind the host's veth vm0, which has its default offloads, and its address."""
        vm = Namespace(f"{self.lab.prefix}-client{next(self._vm_numbers)}")
        vms = self.family.vms
        subprocess.run(["ip", "netns", "add", vm.namespace], check=True, capture_output=True, text=True)
        host.shell(f"ip link add vm0 type veth peer name eth0 netns {vm.namespace}; sysctl net.ipv6.conf.vm0.accept_dad=0; ip link set vm0 up")
        vm.shell(f"""sysctl net.ipv6.conf.eth0.accept_dad=0 net.ipv4.tcp_slow_start_after_idle=0
                     ip link set lo up; ip link set eth0 up; ip address add {vms[11]}/{vms.prefixlen} dev eth0; ip route add default via {vms[1]}""")
        return vm, vms[11]

    def port_name(self, node: Node) -> str:
        with self.fabric.entered():
            return socket.if_indextoname(node.port)

    def publish(self, vips: dict[Address, list[Address]], protocols: Iterable[str], **fields: object) -> None:
        """Returns when all servers have these VIPs with these backends."""
        with tempfile.TemporaryDirectory(prefix="ananta-") as directory:
            for i, (vip, backends) in enumerate(vips.items()):
                dips = [{"dip": str(backend), "port": PORT} for backend in backends]
                endpoints = [{"name": protocol, "protocol": protocol, "probe": "none", "port": PORT, "dips": dips} for protocol in protocols]
                document: dict[str, object] = {"vip": str(vip), "tenant": "bench", "endpoints": endpoints, **fields}
                pathlib.Path(directory, f"{i}.json").write_text(json.dumps(document), encoding="utf-8")
            self.lab.control().anantactl("apply", "-f", directory, f"--wait={TIMEOUT_S}", timeout_s=2 * TIMEOUT_S)

    def _tests_spreading(self, node: Node) -> bool:
        spreading = self.lab.control().ask("mux", "show", node.name).get("spreading") or {}
        return spreading.get("state") == "untested"

    def settle(self) -> None:
        """Call it between wiring and measuring."""
        eventually(lambda: not any(map(self._tests_spreading, self.servers)), "the muxes have tested their outer sources")
        self._measure_idle_workers()

    def _measure_idle_workers(self) -> None:
        """Takes the calmest period, because the first may have work of the start."""
        run_ns = {node: [threads.run_ns(node.workers)] for node in self.servers}
        for _ in range(IDLE_PERIODS):
            time.sleep(IDLE_S)
            for node, readings in run_ns.items():
                readings.append(threads.run_ns(node.workers))
        for node, readings in run_ns.items():
            node.idle_load = min(later - earlier for earlier, later in itertools.pairwise(readings)) / (IDLE_S * 1e9)


@contextlib.contextmanager
def testbed(options: Options, family: Family, servers: list[Variant]) -> Iterator[Testbed]:
    with contextlib.ExitStack() as stack:
        bpf = stack.enter_context(contextlib.closing(BpfObject(options.programs.parent / "tests/bench/cost/testbed.bpf.o")))
        lab = MixedLab(servers)
        n_muxes = sum(variant.has_own_nic for variant in servers)
        sizes = topology.Sizes(managers=1, muxes=n_muxes, hosts=0, clients=0, servers=len(servers) - n_muxes, gateway=False)
        lab.up(sizes, lifecycle.Options(timers="steady", big_mib=1), TIMEOUT_S, lambda _: None)
        stack.callback(lab.down)
        yield Testbed(lab, bpf, family, stack)
