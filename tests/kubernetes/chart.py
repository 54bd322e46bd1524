"""What the tests of the Helm chart on real kubelets share."""

import copy

from bare_machines import POOL
from kubernetes import traffic
from kubernetes.cluster import SYSTEM
from kubernetes.kubelet import WEB, commands_of_guide
from kubernetes.metal import MetalTest

LOST_AFTER_S = 10


class ChartTest(MetalTest):
    def start_web(self, n_pods):
        web = copy.deepcopy(WEB)
        web["spec"]["replicas"] = n_pods
        self.api.create("deployments", web)
        self.shell("kubectl rollout status deployment/web")

    def install(self, n_nodes, *values):
        """Returns the address of the example's Service, once it answers."""
        self.add_nodes(n_nodes)
        self.start_web(n_nodes)
        self.shell(f"helm install ananta deploy/helm --set {','.join([f'pool={POOL}', f'lostAfterSeconds={LOST_AFTER_S}', *values])}",
                   "kubectl apply -f deploy/kubernetes/example.yaml")
        return self.wait_for_service()

    def wait_for_service(self, name="web"):
        address = self.wait(lambda: self.api.get("services", name)["status"]["loadBalancer"]["ingress"][0]["ip"], "the Service has an address")
        # kube-proxy alone would answer a client that still knows the node's MAC address.
        self.wait(lambda: self.segment.client.run("ip", "neighbour", "flush", "all") and traffic.ask(self.client, address, timeout_s=0.5), "it answers")
        return address

    def wait_answers(self, address, nodes):
        self.wait(lambda: {traffic.ask(self.client, address, timeout_s=0.5).pod for _ in range(40)} == {node.name for node in nodes}, "these nodes answer")

    def managers(self):
        """The role of each member, by its node."""
        nodes = {f"{node.address}:7400": node for node in self.nodes}
        return {nodes[one["api"]]: one["role"] for one in self.ask("cluster status")["replicas"] if one["member"] != "no"}

    def wait_for_managers(self, nodes):
        """Returns the leader's node."""
        def find_leader():
            managers = self.managers()
            self.assertEqual({node.name for node, role in managers.items() if role in ("leader", "follower")}, {node.name for node in nodes})
            self.assertEqual(len(managers), len(nodes))
            return next((node for node, role in managers.items() if role == "leader"), None)

        return self.wait(find_leader, "these nodes have the managers")

    def wait_until_well(self):
        self.shell(f"kubectl -n {SYSTEM} rollout status daemonset,deployment")
        self.wait(lambda: "all is well" in self.shell(f"kubectl -n {SYSTEM} exec ds/ananta-manager -- anantactl status"), "all is well")

    def site_id(self):
        return self.ask("cluster status")["cluster_id"]

    def assert_no_container_failed(self):
        for pod in self.api.list("pods", namespace=SYSTEM):
            self.assertEqual({one["restartCount"] for one in pod["status"]["containerStatuses"]}, {0}, pod["metadata"]["name"])

    def uninstall(self):
        nodes = [node for node in self.nodes if node.kubelet]
        self.assertNotIn([], [node.kubelet.traces() for node in nodes])
        self.shell(commands_of_guide("Remove")[0].script)
        for node in nodes:
            self.assertEqual(node.kubelet.traces() + node.kubelet.shell("find /run /var/lib -maxdepth 1 -name 'ananta*'").split(), [])
        service = self.api.get("services", "web")
        self.assertEqual((service["metadata"].get("finalizers"), service["status"]), (None, {"loadBalancer": {}}))
        self.assertNotIn("ananta", self.shell("kubectl get clusterroles,clusterrolebindings,daemonsets,jobs -A -o name"))

    def add_service(self, name, annotations=None, policy="Local", **spec):
        ports = [{"name": protocol.lower(), "protocol": protocol, "port": 80, "targetPort": 8080} for protocol in ("TCP", "UDP")]
        return self.api.create("services", {"metadata": {"name": name, "annotations": annotations}, "spec": {
            "type": "LoadBalancer", "loadBalancerClass": "ananta.io/load-balancer", "externalTrafficPolicy": policy,
            "selector": {"app": "web"}, "ports": ports, **spec}})

    def condition(self, name="web"):
        return next(one for one in self.api.get("services", name)["status"]["conditions"] if one["type"] == "ananta.io/Ready")

    def wait_ready(self, name):
        self.wait(lambda: self.assertEqual(self.condition(name)["status"], "True", self.condition(name)) or True, f"{name} is ready")

    def change_values(self, *values):
        return self.shell(f"helm upgrade ananta deploy/helm --reset-then-reuse-values --set '{','.join(values)}'")
