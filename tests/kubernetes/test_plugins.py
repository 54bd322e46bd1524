"""The chart beside the stand-ins of plugins.py. Each plugin arrives while Ananta runs, as after a boot, and then sees its pods replaced."""

import contextlib
import socket

from classes import long_tier
from kubernetes import plugins, traffic
from kubernetes.chart import ChartTest
from kubernetes.cluster import SYSTEM
from kubernetes.programs import inside, run


@long_tier
class Plugins(ChartTest):
    cni = "ptp"

    def begin(self):
        """Returns each node with the address of its pod."""
        self.install(2)
        self.wait_until_well()
        self.pods = [(node, self.api.list("pods", fieldSelector=f"spec.nodeName={node.name}")[0]["status"]["podIP"]) for node in self.nodes]
        return self.pods

    def n_completed(self, address):
        return sum(row.get("completed") or 0 for row in self.ask(f"vip show {address} --verbose")["status"]["traffic"]["endpoints"])

    def check(self, *names):
        for node, pod in self.pods:
            network = node.kubelet.network_of_pod(pod)
            self.wait(lambda: run(network, "sh", "-ec", f"ip neighbour flush all; ping -c1 -W1 {node.address}"), "the pod reaches its node")
        addresses = [self.wait_for_service(name) for name in names]
        self.wait_until_well()
        connections = [self.enterContext(contextlib.closing(traffic.Held(self.client, address))) for address in addresses]
        for address, held in zip(addresses, connections):
            self.wait_answers(address, self.nodes)
            before = self.n_completed(address)
            held.open(20)
            self.wait(lambda: self.n_completed(address) >= before + 20, "the agents have seen the handshakes")
            traffic.echo(self.client, address, 2_000_000)
            traffic.echo(self.client, address, 1000, udp=True)
        with traffic.Repeating(lambda: [held.talk() for held in connections], 0.05):
            self.shell(f"kubectl -n {SYSTEM} rollout restart daemonset/ananta-agent daemonset/ananta-mux")
            self.wait_until_well()
        self.assertEqual([held.broken for held in connections], [{}] * len(names))
        for name in names:
            self.wait_ready(name)

    def check_with_kube_proxy(self, plugin):
        for node, pod in self.begin():
            plugin(node, pod)
        self.add_service("local")
        self.add_service("anywhere", policy="Cluster")
        self.add_service("node-port", {"ananta.io/delivery": "NodePort"})
        self.check("local", "anywhere", "node-port")

    def check_with_bpf(self, plugin, delivery):
        self.begin()
        node_port = self.add_service("local", {"ananta.io/delivery": delivery})["spec"]["ports"][0]["nodePort"]
        address = self.wait_for_service("local")
        for node, pod in self.pods:
            plugin(node, pod, (address, 80) if delivery == "VIP" else (node.address, node_port))
        self.check("local")
        with inside(self.client), self.assertRaises(TimeoutError, msg="the network policy does not apply"):
            socket.create_connection((address, 80), 2, ("", plugins.DENIED_PORT)).close()
        self.uninstall()

    def test_flannel(self):
        self.check_with_kube_proxy(plugins.flannel)
        self.assertIn("169.254.1.1/32", self.nodes[0].run("ip", "address").stdout)

    def test_calico_with_iptables(self):
        self.check_with_kube_proxy(plugins.calico)

    def test_calico_with_bpf(self):
        self.check_with_bpf(plugins.calico_bpf, "VIP")

    def test_cilium(self):
        self.check_with_bpf(plugins.cilium, "VIP")

    def test_cilium_with_node_ports(self):
        self.check_with_bpf(plugins.cilium, "NodePort")
