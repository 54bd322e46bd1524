"""A Kubernetes cluster on bare machines, with real kubelets and nothing of Ananta but its image.

The nodes lie on the segment of bare_machines.py. The control plane runs behind the router, so it survives the loss of any node.
"""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import bare_machines
from harness import REPOSITORY, eventually
from kubernetes.cluster import NODE, SYSTEM, THRIFTY, Cluster
from kubernetes.kubelet import Kubelet, missing_programs
from kubernetes.nodes import CONFINED, MASQUERADE, PODS, PODS6
from kubernetes.programs import Program, inside, network_of
from machine import BUILD, package_of

PACKAGES = ("ananta-kubernetes", "ananta-agent", "anantactl", "ananta-manager", "ananta-mux", "ananta-gateway")
CONTROLLERS = ("deployment", "replicaset", "daemonset", "job", "namespace", "serviceaccount", "root-ca-cert-publisher", "nodelifecycle", "podgc",
               "taint-eviction-controller")
MOST_NODES = 4
NODE_GRACE_S = 20  # Kubernetes' default is 50
START_S = 240  # only ends what hangs


class Machine(bare_machines.Node):
    """Its disk outlives a loss of power."""

    def __init__(self, test, number):
        super().__init__(test.segment.prefix, f"node{number}", 10 + number)
        self.test, self.number, self.cluster = test, number, test.cluster
        self.host_name = self.name + test.domain
        self.network = network_of(test.segment, self.name)
        self.directory = test.scratch / self.name
        self.kubelet = self.proxy = None
        self.disk = self.directory / "disk"
        self.disk.mkdir(parents=True)

    def power_on(self):
        switch = self.test.segment.switch
        switch.run("bridge", "fdb", "delete", self.mac, "dev", "segment", "self", check=False)
        self.create("net.ipv4.ip_forward=1", "net.ipv4.conf.all.rp_filter=1")
        self.plug_into(switch)
        self.ip(*(f"route add 10.244.{n}.0/24 via 192.0.2.{10 + n}" for n in range(1, MOST_NODES + 1) if n != self.number))
        self.run("nft", "-f", "-", stdin=MASQUERADE)
        self.kubelet = Kubelet(self.test, self, self.test.cni, self.directory)
        self.proxy = self.test.start_program(f"kube-proxy-{self.name}", self, "kube-proxy", f"--kubeconfig={self.cluster.kubeconfig}", "--proxy-mode=nftables",
                                             f"--hostname-override={self.host_name}", f"--cluster-cidr={PODS},{PODS6}", *CONFINED, env=THRIFTY)

    def power_off(self):
        """The cable goes first, as in bare_machines.py."""
        switch = self.test.segment.switch
        switch.ip(f"link set {self.name} nomaster")
        switch.run("bridge", "fdb", "add", self.mac, "dev", "segment", "self", "permanent")
        self.kubelet.program.kill()
        self.proxy.kill()
        self.kubelet = None
        switch.ip(f"link delete {self.name}")
        self.delete()


class MetalTest(unittest.TestCase):
    nodes = ()
    cni = "bridge"
    node_grace_s = NODE_GRACE_S
    domain = ""  # follows the names of the Nodes

    def setUp(self):
        if missing_programs():
            self.skipTest(f"the machine lacks {', '.join(missing_programs())}: run deploy/install-deps --kubelet")
        self.segment = self.enterContext(bare_machines.Segment())
        self.segment.search_path = os.environ["PATH"]
        self.scratch, self.nodes = pathlib.Path(self.segment.directory), []
        self.client = network_of(self.segment, "client")
        self.start_control_plane()
        self.pack_image(BUILD, "ananta-image.tar")

    def pack_image(self, build, name):
        packages = self.enterContext(tempfile.TemporaryDirectory())
        for package in PACKAGES:
            shutil.copy(package_of(build, package), packages)
        self.shell(f"deploy/image --packages {packages} --output {self.scratch}/{name}")

    def start_control_plane(self):
        machine = bare_machines.Node(self.segment.prefix, NODE, 11, ("10.0.0.", "2001:db8:f::"))
        self.addCleanup(machine.delete)
        machine.create()
        machine.plug_into(self.segment.router, "")
        self.segment.router.ip(f"address add 10.0.0.1/24 dev {NODE}")
        self.cluster = Cluster(self.segment, "metal")
        self.addCleanup(self.cluster.down)
        self.cluster.controller_manager.argv += [f"--controllers={','.join(CONTROLLERS)}", f"--node-monitor-grace-period={self.node_grace_s}s"]
        self.cluster.start()
        self.api = self.cluster.api
        self.api.namespace = "default"
        self.scheduler = self.start_program("kube-scheduler", machine, "kube-scheduler", f"--kubeconfig={self.cluster.kubeconfig}", "--leader-elect=false",
                                            "--secure-port=0")

    @contextlib.contextmanager
    def stopped_control_plane(self):
        """Yields the directory of etcd."""
        self.cluster.down()
        self.scheduler.kill()
        yield pathlib.Path(self.cluster.directory, "etcd")
        self.cluster.start()
        self.scheduler.start()

    def start_program(self, name, node, *argv, env=None):
        program = Program(self.segment, node.name, self.scratch / f"{name}.log", argv, env).start()
        self.addCleanup(program.kill)
        return program

    def add_nodes(self, n):
        """Returns the new ones, which are ready and have the image."""
        new = [Machine(self, len(self.nodes) + 1 + i) for i in range(n)]
        for node in new:
            self.addCleanup(node.delete)
            self.nodes.append(node)
            node.power_on()
        for node in new:
            node.kubelet.wait_ready()
            node.kubelet.shell(f"ctr -n k8s.io images import {self.scratch}/ananta-image.tar")
        return new

    def run_script(self, lines, stderr):
        """Runs them as the cluster's owner does, in the repository."""
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.scratch), "KUBECONFIG": self.cluster.kubeconfig}
        with inside(self.cluster.network):
            return subprocess.run(["timeout", str(START_S), "bash", "-eo", "pipefail", "-c", "\n".join(lines)], cwd=REPOSITORY, env=environment, check=False,
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=stderr, text=True)

    def shell(self, *lines, check=True):
        done = self.run_script(lines, subprocess.STDOUT)
        self.assertTrue(done.returncode == 0 or not check, f"{lines}: {done.stdout}")
        return done.stdout

    def pod_on(self, node, name="ananta-manager"):
        [pod] = self.api.list("pods", namespace=SYSTEM, labelSelector=f"app.kubernetes.io/name={name}", fieldSelector=f"spec.nodeName={node.host_name}")
        return pod["metadata"]["name"]

    def ask(self, command, node=None):
        """Runs anantactl in the pod of a node, by default of the first one that has power."""
        pod = self.pod_on(node or next(one for one in self.nodes if one.kubelet))
        done = self.run_script([f"kubectl -n {SYSTEM} exec {pod} -- anantactl -o json {command}"], subprocess.PIPE)  # both programs may warn
        self.assertTrue(done.returncode == 0 and done.stdout, done)
        return json.loads(done.stdout)

    def wait(self, condition, what):
        return eventually(condition, what, deadline_s=START_S)

    def last_words(self):
        if not self.nodes:
            return []
        state = self.shell("kubectl get pods,nodes,services -A -o wide", "kubectl events -A --types Warning | tail -20", check=False).splitlines()
        return [*state, *(line for node in self.nodes if node.kubelet for line in node.kubelet.pod_logs())]
