"""Nodes and pods without a kubelet. This module does the work of the kubelet and the network plugin; kube-proxy is the real one.

Servers route their pods' packets straight to each other. An agent forwards only a VM's own addresses, so VMs use VXLAN, and their pods have a smaller MTU.
"""

import functools
import itertools
import os
import re
import subprocess
import sys

from harness import lifecycle
from kubernetes.programs import http_get, inside, network_of, run

SERVERS = ["server1", "server2", "server3"]
VMS = ["vm1-1", "vm2-1", "vm1-2", "vm2-2"]
POD_PORT, VXLAN_PORT = 7000, 8472
PODS, PODS6 = "10.244.0.0/16", "fd00:244::/32"
MASQUERADE = f"""
table inet pod_network {{
  chain postrouting {{
    type nat hook postrouting priority 100
    ip saddr {PODS} ip daddr != {PODS} masquerade
    ip6 saddr {PODS6} ip6 daddr != {PODS6} masquerade
  }}
}}
"""
# Without these, kube-proxy changes settings of the whole machine.
CONFINED = ["--oom-score-adj=0", "--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0"]


def number_of(name):
    return (SERVERS + VMS).index(name) + 1


def configure(network, lines):
    run(network, "ip", "-batch", "-", stdin="\n".join(lines) + "\n")


@functools.cache
def make_pod_network(lab, name):
    """Once for each node of a lab."""
    network, n, machines = network_of(lab, name), number_of(name), lifecycle.Lab(lab.prefix).topo.nodes
    run(network, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv4.conf.all.rp_filter=1")
    run(network, "nft", "-f", "-", stdin=MASQUERADE)
    lines = [f"link add overlay address 02:a4:00:00:00:0{n} up type vxlan id 1 dstport {VXLAN_PORT} local {machines[name].address} dev eth0 nolearning",
             f"address add 10.244.{n}.1/32 dev overlay", f"address add fd00:244:{n}::1/128 dev overlay nodad"]
    tunnels = []
    for other in (machines[other] for other in SERVERS + VMS if other != name):
        m = number_of(other.name)
        if name in SERVERS and other.name in SERVERS:
            lines += [f"route add 10.244.{m}.0/24 via {other.address}", f"route add fd00:244:{m}::/64 via {other.address6}"]
            continue
        tunnels.append(f"fdb add 02:a4:00:00:00:0{m} dev overlay dst {other.address}\n")
        for subnet, gateway in ((f"10.244.{m}.0/24", f"10.244.{m}.1"), (f"fd00:244:{m}::/64", f"fe80::244:{m}")):
            lines += [f"neighbour add {gateway} lladdr 02:a4:00:00:00:0{m} dev overlay", f"route add {subnet} via {gateway} dev overlay onlink"]
    configure(network, lines)
    run(network, "bridge", "-batch", "-", stdin="".join(tunnels))


class Server:
    """pod_server.py, as a process."""

    def __init__(self, network, name, port=POD_PORT, wrapper=()):
        with inside(network):
            self.process = subprocess.Popen([*wrapper, sys.executable, "-S", os.path.join(os.path.dirname(__file__), "pod_server.py"), name, str(port)],
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.process.stdout.readline() == "ready\n", f"the server of {name} does not start"

    def stop(self):
        with self.process:
            self.process.kill()


class Node:
    """A server or VM of the lab as a Kubernetes Node."""

    def __init__(self, cluster, name, is_ready=True, labels=None, annotations=None):
        machine = lifecycle.Lab(cluster.lab.prefix).node(name)
        self.cluster, self.name, self.number = cluster, name, number_of(name)
        self.address, self.address6 = machine.address, machine.address6
        self.network = network_of(cluster.lab, name)
        self.pod_numbers = itertools.cycle(range(2, 255))
        self.proxy = None
        make_pod_network(cluster.lab, name)
        cluster.api.create("nodes", {
            "metadata": {"name": name, "labels": labels, "annotations": annotations},
            "spec": {"podCIDRs": [f"10.244.{self.number}.0/24", f"fd00:244:{self.number}::/64"]},
            "status": {"addresses": [{"type": "InternalIP", "address": address} for address in (self.address, self.address6)],
                       "conditions": [{"type": "Ready", "status": str(is_ready)}]}})

    def set_ready(self, is_ready):
        self.cluster.api.patch("nodes", f"{self.name}/status", {"status": {"conditions": [{"type": "Ready", "status": str(is_ready)}]}})

    def proxy_command(self, mode, min_sync_s=1):
        return ["kube-proxy", f"--kubeconfig={self.cluster.kubeconfig}", f"--proxy-mode={mode}", f"--hostname-override={self.name}",
                f"--cluster-cidr={PODS},{PODS6}", f"--iptables-min-sync-period={min_sync_s}s", *CONFINED]

    def last_syncs(self):
        """When kube-proxy last wrote the rules of each family, in seconds since 1970."""
        metrics = http_get(self.network, "127.0.0.1:10249", "/metrics")[1]
        return [float(value) for value in re.findall(r"^kubeproxy_sync_proxy_rules_last_timestamp_seconds\S* ([1-9]\S*)", metrics, re.MULTILINE)]

    def wait_for_proxy(self):
        self.proxy.wait_until(lambda: len(self.last_syncs()) == 2, "has written its rules")

    def forget_rules(self):
        """Removes what kube-proxy has left, in either mode."""
        tables = [f"table {family} {name}" for family in ("ip", "ip6") for name in ("kube-proxy", "filter", "nat", "mangle")]
        run(self.network, "nft", "-f", "-", stdin="".join(f"add {table}\ndelete {table}\n" for table in tables))


class Pod:
    """A Pod object. After run(), it is also a network namespace with a server."""

    def __init__(self, name, node):
        self.name, self.node, self.api = name, node, node.cluster.api
        self.namespace = self.api.namespace
        number = next(node.pod_numbers)
        self.address, self.address6 = f"10.244.{node.number}.{number}", f"fd00:244:{node.number}::{number}"
        self.interface = f"pod{number}"
        self.server = None

    @property
    def network(self):
        return f"/proc/{self.server.process.pid}/ns/net"

    def run(self):
        self.server = Server(self.node.network, self.name, wrapper=["unshare", "--net"])
        mtu, gateway, link = 1500 if self.node.name in SERVERS else 1450, f"10.244.{self.node.number}.1", self.interface
        configure(self.node.network, [f"link add {link} mtu {mtu} up type veth peer name eth0 mtu {mtu} netns {self.server.process.pid}",
                                      f"address add {gateway}/32 dev {link}", f"address add fe80::1/64 dev {link} nodad",
                                      f"address add fd00:244:{self.node.number}::1/128 dev {link} nodad noprefixroute",
                                      f"route add {self.address} dev {link}", f"route add {self.address6} dev {link}"])
        configure(self.network, ["link set lo up", "link set eth0 up", f"address add {self.address}/32 dev eth0",
                                 f"address add {self.address6}/128 dev eth0 nodad", "address add fe80::2/64 dev eth0 nodad",
                                 f"route add default via {gateway} dev eth0 onlink", "route add ::/0 via fe80::1 dev eth0"])

    def stop(self):
        if self.server is not None:
            run(self.node.network, "ip", "link", "delete", self.interface)
            self.server.stop()
            self.server = None

    def exec(self, *argv, **more):
        return run(self.network, *argv, **more)

    def create(self, app, is_ready):
        self.api.create("pods", {"metadata": {"name": self.name, "labels": {"app": app}},
                                 "spec": {"nodeName": self.node.name, "containers": [{"name": "server", "image": "none"}]}}, namespace=self.namespace)
        self.set_ready(is_ready)

    def set_ready(self, is_ready):
        status = {"phase": "Running", "podIP": self.address, "podIPs": [{"ip": self.address}, {"ip": self.address6}],
                  "conditions": [{"type": "Ready", "status": str(is_ready)}]}
        self.api.patch("pods", f"{self.name}/status", {"status": status}, namespace=self.namespace)

    def terminate(self):
        """Begins its grace period, in which it keeps serving."""
        self.api.delete("pods", self.name, namespace=self.namespace, gracePeriodSeconds=3600)

    def remove(self):
        self.api.delete("pods", self.name, namespace=self.namespace, gracePeriodSeconds=0)
        self.stop()
