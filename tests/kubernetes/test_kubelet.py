"""Real kubelets run the shipped manifests and image, by the commands of docs/guides/kubernetes.md."""

import pathlib
import re
import shutil
import subprocess
import tempfile
import time

from classes import long_tier
from guide import commands_of, missing_lines, read
from harness import REPOSITORY, eventually, lifecycle
from kubernetes import traffic
from kubernetes.case import WALLS, KubernetesTest
from kubernetes.cluster import NODE, SYSTEM
from kubernetes.kubelet import PAUSE, Kubelet, missing_programs
from kubernetes.nodes import POD_PORT
from kubernetes.programs import run
from machine import BUILD, package_of

PLUGINS = {"server2": "bridge", "server3": "ptp"}
CLUSTER = "edge"  # the harness has taken the guide's name
N_CONNECTIONS = 100
WEB = {"metadata": {"name": "web"}, "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": {
    "metadata": {"labels": {"app": "web"}},
    "spec": {"dnsPolicy": "Default",
             "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
                 {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}}]}},
             "volumes": [{"name": "usr", "hostPath": {"path": "/usr"}}],
             "containers": [{"name": "web", "image": PAUSE, "stdin": True, "volumeMounts": [{"name": "usr", "mountPath": "/usr", "readOnly": True}],
                             "command": ["/usr/bin/python3", "-Sc", pathlib.Path(__file__).with_name("pod_server.py").read_text("utf-8"), "$(NODE)", "8080"],
                             "env": [{"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
                             "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "timeoutSeconds": 20}}]}}}}


def commands_of_guide(section):
    text = read("docs/guides/kubernetes.md").split(f"\n## {section}\n")[1].split("\n## ")[0]
    return list(commands_of(re.sub(r"\bprod\b", CLUSTER, text)))


def traces_on(kubelet):
    """What Ananta has put on the node."""
    found = kubelet.shell("ip -brief link; nft list tables; find /run /var/lib -maxdepth 2 -path '*/ananta*/*'")
    filters = kubelet.shell("tc filter show dev eth0 ingress; tc filter show dev eth0 egress")
    return [line for line in found.splitlines() if "ananta" in line] + filters.splitlines()


class Kubelets(KubernetesTest):
    spoils_site = True
    kubelets = ()

    def setUp(self):
        if missing_programs():
            self.skipTest(f"the machine lacks {', '.join(missing_programs())}: run deploy/install-deps --kubelet")
        super().setUp()
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/tmp")))
        self.kubeconfig = shutil.copy(self.cluster.kubeconfig, self.scratch)
        self.shell(f"kubectl config set-context --current --namespace {self.namespace}")
        self.start_kube_controllers("deployment", "replicaset", "daemonset", "namespace", "serviceaccount", "root-ca-cert-publisher", "nodelifecycle")
        self.start_program("kube-scheduler", NODE, "kube-scheduler", f"--kubeconfig={self.cluster.kubeconfig}", "--leader-elect=false", "--secure-port=0")
        self.shell("kubectl delete --wait=false -k deploy/kubernetes/access")
        for name in PLUGINS:
            self.make_bare(name)
        self.kubelets = [Kubelet(self, node, PLUGINS[node.name], self.scratch / node.name) for node in self.add_nodes(*PLUGINS)]
        for package in ("ananta-kubernetes", "ananta-agent", "anantactl"):
            shutil.copy(package_of(BUILD, package), self.scratch)
        self.shell(f"deploy/image --packages {self.scratch} --output {self.scratch}/ananta-image.tar")
        for kubelet in self.kubelets:
            kubelet.wait_ready()
        eventually(lambda: self.api.find("namespaces", SYSTEM) is None, "the cluster has nothing of Ananta")

    def make_bare(self, name):
        for program, kind in (("ananta-mux", "mux"), ("ananta-agent", "host")):
            self.lab.lab("kill", name, "TERM", "--program", program)
            self.lab.exec(name, program, "--clean-up")
            self.lab.anantactl(kind, "remove", name)

    def last_words(self):
        if not self.kubelets:
            return super().last_words()
        state = self.shell("kubectl get pods -A -o wide", "kubectl events -A --types Warning | tail").splitlines()
        return [*super().last_words(), *state, *(line for kubelet in self.kubelets for line in kubelet.pod_logs())]

    def shell(self, *lines):
        """Runs them as the operator does, in the repository."""
        environment = {**lifecycle.Lab(self.lab.prefix).environment(), "KUBECONFIG": self.kubeconfig, "KUBECACHEDIR": f"{self.scratch}/cache", "NO_PROXY": "*"}
        with self.inside(NODE):
            done = subprocess.run(["timeout", "300", "bash", "-eo", "pipefail", "-c", "\n".join(lines)], cwd=REPOSITORY, env=environment, check=False,
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertEqual(done.returncode, 0, f"{lines}: {done.stdout}")
        return done.stdout

    def follow(self, *commands):
        """Runs commands of the guide, which must print what it shows. The guide's Service is in the namespace "default"."""
        for command in commands:
            def is_as_shown(command=command):
                output = self.shell(command.script)
                self.assertEqual(missing_lines(command.shown.replace("/default/", f"/{self.namespace}/"), output), [], output)
                return True

            if command.only_reads:
                eventually(is_as_shown, "the guide is right")
            else:
                is_as_shown()

    def hosts(self):
        return sorted(row["name"] for row in self.lab.ask("host", "list") if row["name"].startswith(CLUSTER))

    def install(self):
        _, on_each_node, *in_the_cluster = commands_of_guide("Install")
        for kubelet in self.kubelets:
            self.assertEqual(traces_on(kubelet), [])
            kubelet.shell(f"cd {self.scratch}; {on_each_node.script}")
        self.api.create("deployments", WEB)
        self.follow(*in_the_cluster)
        self.shell("kubectl rollout status deployment/web")
        self.assertEqual(self.hosts(), [f"{CLUSTER}.{name}" for name in PLUGINS])
        for kubelet in self.kubelets:
            self.assertEqual(run(kubelet.node.network, "sysctl", "-n", "net.ipv6.conf.ananta-agent.disable_ipv6").stdout, "1\n")

    def publish(self):
        """Returns the Service's address."""
        self.follow(*commands_of_guide("The first Service"))
        [address] = self.addresses("web")
        self.assertEqual({answer.client for answer in self.wait_answers(address, PLUGINS)}, {self.client})
        return address

    def connect_from_pods(self, address):
        """Returns a connection from each pod."""
        self.serve("client1")
        self.follow(*commands_of_guide("Egress"))
        pods = {pod["spec"]["nodeName"]: pod["status"]["podIP"] for pod in self.api.list("pods")}
        networks = [kubelet.network_of_pod(pods[kubelet.node.name]) for kubelet in self.kubelets]
        eventually(lambda: all(traffic.ask(network, self.client, POD_PORT, timeout_s=1).client == address for network in networks), "pods leave from the VIP")
        return [traffic.connect(network, self.client, POD_PORT) for network in networks]

    def roll_out(self, sockets):
        """Replaces all of Ananta's pods while the connections talk. Returns their longest pause."""
        def is_done():
            pods = self.api.list("pods", namespace=SYSTEM)
            return len(pods) == len(old) and all(pod["metadata"]["uid"] not in old and pod["status"]["containerStatuses"][0]["ready"] for pod in pods)

        def talk():
            began = time.monotonic()
            for one in sockets:
                one.settimeout(120)
                one.sendall(b"x")
            if any(one.recv(1) != b"x" for one in sockets):
                raise ConnectionError("a connection has ended")  # eventually() would swallow an AssertionError
            pauses.append(time.monotonic() - began)
            return True

        pauses, old = [], {pod["metadata"]["uid"] for pod in self.api.list("pods", namespace=SYSTEM)}
        # The managers take each node out during its pause.
        self.lab.apply_settings(walls=WALLS, health={"host_gone_ms": 1000})
        self.shell(f"kubectl -n {SYSTEM} rollout restart daemonset,deployment")
        eventually(lambda: talk() and is_done(), "all pods are new and ready", deadline_s=300)
        talk()
        return max(pauses)

    def pause_beyond_host_dead_s(self, sockets):
        """Keeps the agent off server3, as a slow image pull does, until a host that stopped later is dead."""
        def reach(host):
            return self.lab.ask("host", "show", host)["reach"]

        def select_node(name):
            self.api.patch("daemonsets", "ananta-agent", {"spec": {"template": {"spec": {"nodeSelector": {"kubernetes.io/hostname": name}}},
                                                                   "updateStrategy": {"type": "OnDelete", "rollingUpdate": None}}}, namespace=SYSTEM)

        select_node("server2")
        eventually(lambda: reach(f"{CLUSTER}.server3") == "silent", "the agent has stopped", deadline_s=60)
        self.lab.kill("host2", "TERM")
        eventually(lambda: reach("host2") == "dead", "host_dead_s has passed", deadline_s=60)
        self.assertEqual(reach(f"{CLUSTER}.server3"), "silent")
        for one in sockets:
            one.sendall(b"x")
        select_node(None)
        self.assertEqual({one.recv(1) for one in sockets}, {b"x"})

    def assert_no_container_failed(self):
        for pod in self.api.list("pods", namespace=SYSTEM):
            for container in pod["status"].get("initContainerStatuses", []) + pod["status"]["containerStatuses"]:
                self.assertEqual(container["restartCount"], 0, container)

    def uninstall(self):
        self.assertNotIn([], [traces_on(kubelet) for kubelet in self.kubelets])
        *in_the_cluster, in_ananta = commands_of_guide("Remove")[0].script.splitlines()
        self.shell(*in_the_cluster)
        self.assertEqual(self.vips(), [])
        self.assertEqual([traces_on(kubelet) for kubelet in self.kubelets], [[], []])
        self.assertNotIn("ananta", self.shell("kubectl get namespaces,clusterroles,clusterrolebindings -o name"))
        self.shell("deploy/kubernetes/uninstall", in_ananta)  # a second run is harmless
        self.assertEqual(self.hosts(), [])

    def install_without_agents(self):
        self.follow(*commands_of_guide("Nodes that are VMs"))
        self.shell(f"kubectl -n {SYSTEM} rollout status daemonset,deployment")
        self.assertEqual(self.hosts(), [])

    @long_tier
    def test_the_guide_leads_to_a_service_that_survives_rollouts_and_removes_everything(self):
        self.install()
        address = self.publish()
        connections = self.connect_from_pods(address) + [traffic.connect(self.network("client1"), address) for _ in range(N_CONNECTIONS)]
        sockets = [self.enterContext(one) for one, _ in connections]
        self.assertEqual({(answer.pod, answer.client) for _, answer in connections}, {("client1", address), *((name, self.client) for name in PLUGINS)})
        self.assert_no_container_failed()
        identity = self.api.get("secrets", "ananta-identity", namespace=SYSTEM)["data"]
        self.shell("kubectl apply -k deploy/kubernetes")
        pause_s = self.roll_out(sockets)
        self.pause_beyond_host_dead_s(sockets)
        print(f"a rollout of all of Ananta's pods: 0 of {len(sockets)} connections broke; the longest pause was {pause_s:.1f} s")
        self.assertEqual(self.addresses("web"), [address])
        self.assertEqual(self.api.get("secrets", "ananta-identity", namespace=SYSTEM)["data"], identity)
        self.wait_answers(address, PLUGINS)
        self.assert_no_container_failed()
        self.uninstall()
        self.install_without_agents()
