"""The contenders: a mux, an agent, and OVS-DPDK in the place of either. Each has one worker, and only vhost-user ports."""

import contextlib
import ctypes
import json
import os
import pathlib
import subprocess
import tempfile
from ipaddress import IPv4Address
from typing import Iterator

from cost import threads
from harness import eventually

from . import PROGRAMS
from .driver import TIMEOUT_MS, Nic, Stream, unpack

CLONE_NEWNET = 0x40000000
OVS = "/usr/lib/openvswitch-switch-dpdk/ovs-vswitchd-dpdk"
MANAGER = "127.0.0.1:7400"
GATEWAY = IPv4Address("10.0.0.1")
VMS_GATEWAY_MAC = "02:61:6e:61:6e:74"
VIP, VIP_PORT, DIP_PORT = IPv4Address("203.0.113.10"), 80, 8080
LARGE_RING, QEMU_RING = 4096, 256


class Site:
    """A manager in a new network namespace, which this process enters. All its programs and files end with `stack`."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
            raise OSError("cannot make a network namespace")
        self.stack = stack
        self.workers: list[int] = []
        self.directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="ananta-", dir="/dev/shm")))
        self.environment = {**os.environ, "RUNTIME_DIRECTORY": str(self.directory), "OPENSSL_CONF": os.devnull}
        self.run("ip", "link", "set", "lo", "up")
        self.anantactl("pki", "init", "ca")
        self.start("manager", "manager", {"id": 1, "data_dir": str(self.directory / "data"), "tls": self.issue("manager/1"),
                                          "cluster": [{"id": 1, "api": MANAGER, "raft": "127.0.0.1:7401"}]})
        self.environment |= {"ANANTA_MANAGERS": MANAGER, "ANANTA_TLS": self.issue("operator/admin")}
        timers = ("health.host_gone_ms=0", "health.host_dead_s=0", "mux.withdraw_percent=0")
        eventually(lambda: self.anantactl("settings", "set", *timers) is not None, "the manager leads")

    def run(self, *argv: object, stdin: str = "") -> str:
        return subprocess.run([str(word) for word in argv], input=stdin, capture_output=True, text=True, check=True, timeout=120,
                              cwd=self.directory, env=self.environment).stdout

    def anantactl(self, *arguments: object, stdin: str = "") -> str:
        return self.run(PROGRAMS / "anantactl", *arguments, stdin=stdin)

    def issue(self, identity: str) -> str:
        self.anantactl("pki", "issue", identity, "--authority", "ca")
        return str(self.directory / "ca" / identity.replace("/", "-"))

    def spawn(self, name: str, *argv: object) -> int:
        with open(self.directory / f"{name}.log", "wb") as log:
            process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *map(str, argv)], stdout=log, stderr=log, cwd=self.directory, env=self.environment)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        return process.pid

    def start(self, name: str, role: str, config: dict) -> int:
        path = self.directory / f"{name}.json"
        path.write_text(json.dumps(config), encoding="utf-8")
        return self.spawn(name, PROGRAMS / f"ananta-{role}", "--config", path)

    def add_vip(self, vip: IPv4Address, dips: list[IPv4Address]) -> None:
        endpoint = {"name": "web", "protocol": "tcp", "probe": "none", "port": VIP_PORT, "passive_health": False,
                    "dips": [{"dip": str(dip), "port": DIP_PORT} for dip in dips]}
        self.anantactl("vip", "apply", "-f", "-", "--wait=60", stdin=json.dumps({"vip": str(vip), "tenant": "bench", "endpoints": [endpoint]}))

    def last_words(self) -> str:
        return "".join(f"\n{path.name}: {line}" for path in sorted(self.directory.glob("*.log")) for line in path.read_text().splitlines()[-5:])


class Program:
    """Between its turns, its worker has the lowest priority on the sender's CPU."""

    def __init__(self, site: Site, name: str) -> None:
        self.site = site
        self.name = name
        self.uplink = Nic(site.stack, site.directory / f"{name}.sock", GATEWAY, LARGE_RING)
        self.vms: list[Nic] = []
        self.vip = VIP
        self.worker = 0
        self.spent_ns = 0  # by the worker, in its turns

    def adopt_worker(self, pid: int, word: str) -> None:
        self.worker, = eventually(lambda: threads.named(word, f"/proc/{pid}/task"), f"{self.name} has a worker")
        self.site.workers.append(self.worker)
        threads.pin(self.worker, os.SCHED_IDLE)

    def make_vms(self, first_dip: IPv4Address, n: int, wants_offloads: bool) -> None:
        ring_size = LARGE_RING if n == 1 else QEMU_RING
        self.vms = [Nic(self.site.stack, self.site.directory / f"{self.name}-{i}.sock", first_dip + i, ring_size, wants_offloads) for i in range(n)]

    def accept_vms(self) -> None:
        for vm in self.vms:
            vm.accept()
            vm.set_peer(VMS_GATEWAY_MAC)

    @contextlib.contextmanager
    def turn(self, cpu: int = threads.CPUS[0]) -> Iterator[None]:
        """Runs the block on that CPU with a real-time priority, and charges the worker's time to `spent_ns`."""
        for nic in (self.uplink, *self.vms):
            nic.discard_received()
        with threads.pinned(cpu):
            threads.pin(0, os.SCHED_FIFO, cpu)
            for worker in set(self.site.workers) - {self.worker}:
                threads.pin(worker, os.SCHED_IDLE, cpu)
            threads.pin(self.worker, os.SCHED_OTHER if cpu == threads.CPUS[0] else os.SCHED_FIFO)  # as if its CPU were isolated
            began_ns = threads.run_ns([self.worker])
            try:
                yield
            finally:
                threads.pin(self.worker, os.SCHED_IDLE)  # this also brings a running thread's time up to date
                self.spent_ns += threads.run_ns([self.worker]) - began_ns

    def carry(self, source: Nic, sinks: list[Nic], packets: list[bytes], timeout_ms: int = TIMEOUT_MS) -> list[bytes]:
        stream = Stream(source, sinks, packets)
        with self.turn():
            arrived = stream.send_once(timeout_ms)
        return unpack(arrived)

    def from_clients(self, packets: list[bytes], timeout_ms: int = TIMEOUT_MS) -> list[bytes]:
        """Returns the clients' packets as they reach the uplink."""
        return packets


class Node(Program):
    def __init__(self, site: Site, role: str, number: int, busy_poll: bool, **fields: object) -> None:
        super().__init__(site, f"{role}{number}")
        uplink = {"device": f"net_vhost0,iface={self.uplink.path},client=1", "proof": False, "busy_poll": busy_poll}
        pid = site.start(self.name, role, {"name": self.name, "address": f"{GATEWAY + number}/24", "gateways": [str(GATEWAY)], "tap": self.name,
                                           "uplink": uplink, "managers": [MANAGER], "tls": site.issue(f"{role}/{self.name}"), "watchdog_ms": 0, **fields})
        self.uplink.accept()
        self.adopt_worker(pid, "-worker")
        self.uplink.set_peer(json.loads(site.run("ip", "-json", "link", "show", self.name))[0]["address"])


class Mux(Node):
    def __init__(self, site: Site, number: int, busy_poll: bool = True) -> None:
        super().__init__(site, "mux", number, busy_poll, probe_hosts=False, routes={"interface": f"vip{number}", "table": 100 + number})


class Agent(Node):
    def __init__(self, mux: Mux, number: int, n_vms: int, wants_offloads: bool = True, busy_poll: bool = True) -> None:
        site = mux.site
        super().__init__(site, "agent", number, busy_poll, local_socket=str(site.directory / f"local{number}.sock"),
                         state_dir=str(site.directory / f"state{number}"), boot_state=False, max_flows=1 << 21)
        self.mux = mux
        self.vip = VIP + number
        eventually(lambda: site.anantactl("host", "set", self.name, "--prefixes", f"10.{number}.0.0/16", "--tenants", "*") is not None, "the host is known")
        self.make_vms(IPv4Address(f"10.{number}.0.10"), n_vms, wants_offloads)
        for vm in self.vms:
            site.anantactl("host", "attach", self.name, "--name", vm.path.stem, "--dip", vm.address, "--tenant", "bench", "--vhost-user", vm.path,
                           "--mac", vm.mac.hex(":"))
        self.accept_vms()
        site.add_vip(self.vip, [vm.address for vm in self.vms])

    def from_clients(self, packets: list[bytes], timeout_ms: int = TIMEOUT_MS) -> list[bytes]:
        return self.mux.carry(self.mux.uplink, [self.mux.uplink], packets, timeout_ms)


class Ovs(Program):
    """It starts no system service, and has a network namespace of its own."""

    MAC = "02:00:00:00:00:02"

    def __init__(self, site: Site, **settings: object) -> None:
        super().__init__(site, "ovs")
        site.environment |= {f"OVS_{kind}DIR": str(site.directory) for kind in ("RUN", "LOG", "DB", "SYSCONF")}
        site.run("ovsdb-tool", "create", "conf.db")
        site.spawn("ovsdb", "ovsdb-server", site.directory / "conf.db", "--remote=punix:db.sock")
        # Without --legacy-mem, OVS adds --in-memory, which conflicts. The long times keep its revalidator quiet.
        eal = f"--no-huge --legacy-mem --no-shconf --no-pci --no-telemetry --file-prefix=ovs{os.getpid()} -m 192"
        settings = {"dpdk-init": "true", "dpdk-extra": f'"{eal}"', "pmd-cpu-mask": f"{1 << threads.CPUS[0]:x}", "shared-mempool-config": 1500,
                    "max-idle": 3600000, "max-revalidator": 3600000, **{key.replace("_", "-"): value for key, value in settings.items()}}
        site.run("ovs-vsctl", "--retry", "--no-wait", "init", "--", "set", "Open_vSwitch", ".", *(f"other_config:{k}={v}" for k, v in settings.items()))
        # Its tables get transparent hugepages, as Ananta's do.
        self.pid = site.spawn("ovs", "env", "GLIBC_TUNABLES=glibc.malloc.hugetlb=1", "unshare", "--net", "bash", "-c",
                              f"exec -a ovs-vswitchd {OVS} --pidfile -vsyslog:off")
        site.run("ovs-vsctl", "add-br", "br0", "--", "set", "Bridge", "br0", "datapath_type=netdev", "fail_mode=secure", f"other_config:hwaddr={self.MAC}")
        self.add_ports({1: self.uplink})
        self.uplink.accept()
        self.uplink.set_peer(self.MAC)
        self.adopt_worker(self.pid, "pmd-c")

    def add_ports(self, nics: dict[int, Nic]) -> None:
        commands = (f"-- add-port br0 p{number} -- set Interface p{number} ofport_request={number} type=dpdkvhostuserclient "
                    f"options:vhost-server-path={nic.path}" for number, nic in nics.items())
        self.site.run("ovs-vsctl", *" ".join(commands).split())

    def add_rules(self, kind: str, rules: list[str]) -> None:
        self.site.run("ovs-ofctl", "-O", "OpenFlow15", f"add-{kind}", "br0", "-", stdin="\n".join(rules))


class OvsHost(Ovs):
    """Tracks and translates connections. It is spared the tunnel, and the client's address chooses the VM, which costs less than a hash."""

    def __init__(self, site: Site, n_vms: int) -> None:
        super().__init__(site, emc_insert_inv_prob=0, tx_flush_interval=50 if n_vms > 1 else 0)
        self.make_vms(IPv4Address("10.1.0.10"), n_vms, wants_offloads=True)
        self.add_ports(dict(enumerate(self.vms, 2)))
        self.accept_vms()
        for i, vm in enumerate(self.vms):  # without a table, ct needs no second lookup
            self.add_rules("flows", [f"in_port=1,ip,ip_src=0.0.0.{i}/0.0.0.{n_vms - 1},actions=ct(commit,nat(dst={vm.address}:{DIP_PORT})),output:{i + 2}",
                                     f"in_port={i + 2},ip,actions=ct(nat),output:1"])


class OvsMux(Ovs):
    """Hashes each flow to a DIP, and sends it there in GRE, since OVS has no IP-in-IP."""

    def __init__(self, site: Site, dips: list[IPv4Address], has_few_flows: bool) -> None:
        super().__init__(site, emc_insert_inv_prob=int(has_few_flows))
        site.run("ovs-vsctl", *"add-port br0 tunnel -- set Interface tunnel ofport_request=2 type=gre options:remote_ip=flow".split())
        site.run("nsenter", "--net", f"--target={self.pid}", "ip", "-batch", "-",
                 stdin=f"address add 10.0.0.30/24 dev br0\nlink set br0 up\nroute add 10.0.0.0/8 via {GATEWAY}\n")
        site.run("ovs-appctl", "tnl/neigh/aging", 3600)
        site.run("ovs-appctl", "tnl/neigh/set", "br0", GATEWAY, self.uplink.mac.hex(":"))
        method = "hash,fields(ip_src,ip_dst,tcp_src,tcp_dst)" if has_few_flows else "dp_hash"
        buckets = ",".join(f"bucket=actions=set_field:{dip}->tun_dst,output:2" for dip in dips)
        self.add_rules("groups", [f"group_id=1,type=select,selection_method={method},{buckets}"])
        # An encapsulated packet enters the bridge again by its local port. OVS folds that step into the same datapath flow.
        self.add_rules("flows", [f"in_port=1,tcp,ip_dst={VIP},tcp_dst={VIP_PORT},actions=group:1", "in_port=LOCAL,ip,actions=output:1"])
