"""The table of machines: the hardware and the kernels on which `init`, `join` and a VIP must work, unless `init` refuses and names the cause.

A row is a function that changes a bare machine before `init` or `join` runs there. It may add checks, which run when the VIP has served. A machine is a
tuple of rows, which are applied in their order. test_machines.py makes a site of two servers for each machine.
"""

import dataclasses
import json
import os
import re

from bare_machines import Segment, Server
from harness import document, eventually
from imitations import affinities, imitate_cpus, imitate_memory, imitate_numa, set_for_services, used_memory_mb
from merging_nic import MergingNic, checksum_errors

NODE_SERVICES = ("ananta-mux", "ananta-agent")
DAY_S = 86400


@dataclasses.dataclass
class Subject:
    """A server, and what its rows expect of it."""
    segment: Segment
    server: Server
    refusal: str = ""  # words that `init` must say as it refuses
    checks: list = dataclasses.field(default_factory=list)
    n_cpus: int = 0
    cpus: set = dataclasses.field(default_factory=set)  # for each thread of the mux and the agent


def await_log(server, words):
    eventually(lambda: words in server.journal(), f"{server.name} logs `{words}`")


def give_cpus(subject, n_possible, **more):
    def check():
        for service in NODE_SERVICES:
            found = affinities(subject.server, service)
            assert found.count(subject.cpus) == len(found) >= 2, f"the threads of {service} run on {found}, and not on {subject.cpus}"

    subject.n_cpus, subject.cpus = n_possible, imitate_cpus(subject.server, n_possible, **more)
    subject.checks.append(check)


def give_nodes(subject, node_of_cpu, node_of_nic):
    nodes = [{cpu for cpu in range(subject.n_cpus) if node_of_cpu(cpu) == node} for node in range(2)]
    imitate_numa(subject.server, nodes, node_of_nic)
    if node_of_nic >= 0 and subject.cpus & nodes[node_of_nic]:
        subject.cpus &= nodes[node_of_nic]


def give_memory(subject, mb, max_flows):
    def check():
        server = subject.server
        config = json.loads(server.run("cat", "/etc/ananta/agent.json").stdout)
        assert config["max_flows"] == max_flows, config
        full_mb = int(server.run("du", "-sxm", "--apparent-size", "/run").stdout.split()[0])
        assert full_mb < mb // 10, f"with a full flow table, /run needs {full_mb} MB"
        used_mb = used_memory_mb(server)
        assert used_mb < 512, f"the machine uses {used_mb} MB"

    imitate_memory(subject.server, mb)
    subject.checks.append(check)


# ---- CPUs


def one_cpu(subject):
    """The services really share one CPU."""
    give_cpus(subject, 1)
    set_for_services(subject.server, "one-cpu", f"CPUAffinity={min(os.sched_getaffinity(0))}")


def cpus_96(subject):
    give_cpus(subject, 96)


def cpus_512(subject):
    give_cpus(subject, 512)


def cpus_512_with_gaps(subject):
    """SMT is turned off, so every other CPU is offline. Some of the rest are isolated."""
    give_cpus(subject, 512, offline=range(1, 512, 2), isolated=(0, 2, 130, 510))


def high_cpuset(subject):
    """The services may use only CPUs above DPDK's 128 lcores."""
    give_cpus(subject, 512, cpuset=range(128, 144))


def cpus_2048(subject):
    """More than a cpu_set_t holds."""
    give_cpus(subject, 2048)
    subject.cpus = set(range(1024))


# ---- NUMA, after a row of CPUs


def two_nodes(subject):
    """The NIC is at the second socket. With 512 CPUs, none of that socket's is among the first 128."""
    give_nodes(subject, lambda cpu: cpu * 4 // subject.n_cpus % 2, 1)


def interleaved_nodes(subject):
    """The firmware numbers the CPUs of the two sockets in turn."""
    give_nodes(subject, lambda cpu: cpu % 2, 1)


def nic_without_node(subject):
    """Two nodes, as a large VM has them."""
    give_nodes(subject, lambda cpu: cpu * 4 // subject.n_cpus % 2, -1)


# ---- Memory


def memory_256_mb(subject):
    imitate_memory(subject.server, 256)
    subject.refusal = "256 MB"


def memory_1_gb(subject):
    give_memory(subject, 1 << 10, max_flows=1 << 18)


def memory_2_tb(subject):
    give_memory(subject, 2 << 20, max_flows=1 << 20)


# ---- Interfaces


def queues_64(subject):
    """It replaces the NIC, so it comes before the other rows. With GRO, a veth receives and counts by queue."""
    def check():
        counts = re.findall(r"rx_queue_\d+_xdp_packets: (\d+)", server.run("ethtool", "--statistics", "eth0").stdout)
        assert len(counts) == 64 and counts.count("0") < 48, f"the packets by queue are {counts}"

    server = subject.server
    server.ip("link delete eth0")
    server.plug_into(server.switch, veth_settings="numrxqueues 64 numtxqueues 64")
    server.switch.run("ethtool", "--features", server.name, "tso", "off")
    server.run("ethtool", "--features", "eth0", "gro", "on")
    subject.checks.append(check)


def interfaces_1000(subject):
    """Each has a subnet of its own. The route to the remote client uses a second NIC, which the kernel lists after them all."""
    server, router = subject.server, subject.segment.router
    server.run("sysctl", "-qw", "net.ipv6.conf.default.addr_gen_mode=1")  # or they fill the neighbour table, which all namespaces share
    server.ip(*(f"link add lan{n} type veth peer name lan{n + 1}" for n in range(0, 1000, 2)),
              *(f"address add 10.{n // 250}.{n % 250}.1/24 dev lan{n}" for n in range(1000)),
              *(f"link set lan{n} up" for n in range(1000)))
    server.run("sysctl", "-qw", "net.ipv6.conf.default.addr_gen_mode=0")
    back = f"172.16.{server.name[-1]}"
    router.run("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=2")
    router.ip(f"link add {server.name} up type veth peer name eth1 netns {server.namespace}", f"address add {back}.1/24 dev {server.name}")
    server.ip("link set eth1 up", f"address add {back}.2/24 dev eth1", f"route add 198.51.100.0/24 via {back}.1")
    subject.checks.append(lambda: await_log(server, "too-many-interfaces"))


def addresses_1100(subject):
    """The uplink has more addresses and gateways than a mux keeps, and all these addresses become VIPs in the end."""
    def check():
        await_log(server, "too-many-gateways")
        web = {"name": "web", "protocol": "tcp", "port": 80, "dips": [{"dip": server.address, "port": 8080}]}
        vips = [document(address, web, tenant="default") for address in addresses]
        plan = server.anantactl("vip", "plan", "-f", "-", stdin=json.dumps(vips[-1]), check=False)
        assert f"{server.name} has too many addresses" in plan.stdout + plan.stderr, plan
        server.anantactl("apply", "-f", "-", stdin=json.dumps(vips))
        await_log(server, "too-many-overlaps")
        await_log(server, "does not serve (further such VIPs are not listed)")

    server = subject.server
    addresses = [f"10.{server.name[-1]}.{n // 250}.{n % 250 + 1}" for n in range(1100)]
    server.ip(*(f"address add {address}/32 dev eth0" for address in addresses), *(f"route add default via 192.0.2.{n} metric {n}" for n in range(30, 45)))
    subject.checks.append(check)


def names_of_managers(subject):
    """The resolver has more addresses for the first manager's name than anantactl keeps, and no manager listens there."""
    def check():
        done = subject.server.anantactl("--managers", "many:7399,192.0.2.11:7400", "--tls", "/etc/ananta/operator-tls", "vip", "list")
        assert "is left out" in done.stderr, done

    subject.server.write("/etc/host.conf", "multi on\n")
    subject.server.run("tee", "--append", "/etc/hosts", stdin="".join(f"127.0.2.{n} many\n" for n in range(1, 10)))
    subject.checks.append(check)


def merging_nic(subject):
    """It merges segments, and vouches for a checksum that it leaves wrong. test_merging_nic.py tries each path."""
    def check():
        assert checksum_errors(server.namespace) == 0, f"{server.name} counts wrong checksums"

    server = subject.server
    subject.segment.enter_context(MergingNic(server.switch.namespace, server.name, server.mac))
    subject.checks.append(check)


# ---- Uptime. These rows boot the machine again, so they come first


def uses_flow_cache(subject):
    """Only a check. The filters carry nothing if the kernel refuses the cache, or if their clock says that its lease is over."""
    server = subject.server
    subject.checks.append(lambda: eventually(lambda: server.ask("host", "show", server.name)["counters"]["cached_packets"], "the filters carry packets"))


def give_uptime(subject, seconds):
    subject.server.power_off()
    subject.server.power_on("--uptime", str(seconds))
    subject.server.systemctl("start", "nginx")
    assert float(subject.server.run("cat", "/proc/uptime").stdout.split()[0]) >= seconds
    uses_flow_cache(subject)


def just_booted(subject):
    give_uptime(subject, 1)


def up_30_days(subject):
    give_uptime(subject, 30 * DAY_S)


def up_500_days(subject):
    give_uptime(subject, 500 * DAY_S)


# The suite lab-ci makes one site of these two.
IN_CI = ((queues_64, cpus_512_with_gaps, two_nodes, memory_2_tb), (one_cpu, memory_1_gb))

MACHINES = (
    *IN_CI,
    (cpus_96, two_nodes),
    (cpus_512, nic_without_node, memory_1_gb),
    (cpus_512, interleaved_nodes),
    (high_cpuset,),
    (high_cpuset, nic_without_node),
    (cpus_2048,),
    (memory_256_mb,),
    (interfaces_1000,),
    (addresses_1100, names_of_managers),
    (merging_nic,),
    (just_booted,),
    (up_30_days,),
    (up_500_days,),
)

# Debian's. A kernel is shared by both servers, so test_kernels.py makes these sites.
KERNELS = ("5.10", "6.1", "6.12")
