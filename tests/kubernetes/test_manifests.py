"""What the real API server says about deploy/kubernetes. test_kubelet.py runs the pods."""

import json

from harness import REPOSITORY, eventually
from kubernetes.case import KubernetesTest
from kubernetes.client import ApiError, Client
from kubernetes.cluster import NODE, SYSTEM
from kubernetes.programs import run

MANIFESTS = f"{REPOSITORY}/deploy/kubernetes"


def watching(*kinds):
    return {f"{verb} {kind}" for verb in ("list", "watch") for kind in kinds}


class Manifests(KubernetesTest):
    def accepted(self, *source):
        """Returns the objects as the server would store them."""
        done = self.cluster.kubectl("apply", "--server-side", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-o", "json", *source)
        return json.loads(done.stdout)["items"]

    def pods_of(self, directory):
        return {item["metadata"]["name"]: item["spec"]["template"]["spec"] for item in self.accepted("-k", directory) if "template" in item.get("spec", {})}

    def client_of(self, token):
        return Client(self.api.network, self.api.endpoint, self.cluster.ca_file, token)

    def rights(self, account, namespace):
        """Omits the reviews that everybody may ask for."""
        review = self.client_of(self.cluster.token(account)).request("POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews",
                                                                     {"spec": {"namespace": namespace}})
        return {" ".join([verb, kind, *rule.get("resourceNames", [])]) for rule in review["status"]["resourceRules"]
                for verb in rule["verbs"] for kind in rule["resources"] if not kind.startswith("selfsubject")}

    def test_both_variants_are_strictly_valid_and_name_this_version(self):
        pods = self.pods_of(MANIFESTS)
        version = self.lab.exec(NODE, "anantactl", "--version").stdout.split()[1]
        self.assertEqual({one["image"] for pod in pods.values() for one in pod["containers"] + pod.get("initContainers", [])}, {f"localhost/ananta:{version}"})
        self.assertIs(pods.pop("ananta-agent")["automountServiceAccountToken"], False)
        self.assertEqual(self.pods_of(f"{MANIFESTS}/without-agents"), pods)

        strict = f"{self.namespace}-strict"
        self.api.create("namespaces", {"metadata": {"name": strict, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        for name in pods:
            self.api.create("serviceaccounts", {"metadata": {"name": name}}, strict)
        self.api.create("pods", {"metadata": {"name": "controller"}, "spec": pods["ananta-controller"]}, strict, dryRun="All")
        with self.assertRaisesRegex(ApiError, "violates PodSecurity"):
            self.api.create("pods", {"metadata": {"name": "egress"}, "spec": pods["ananta-egress"]}, strict, dryRun="All")

    def test_the_chart_is_strictly_valid_and_names_this_version(self):
        values = "pool=192.0.2.240/28,bgp.as=1,bgp.peers[0].address=10.0.0.1,bgp.peers[0].as=2,bgp.passwordSecret=bgp,uninstallHooks=true"
        text = run(self.cluster.network, "helm", "template", f"{REPOSITORY}/deploy/helm", "--namespace", SYSTEM, "--set", values).stdout
        (self.directory / "chart.yaml").write_text(text, encoding="utf-8")
        pods = [item["spec"]["template"]["spec"] for item in self.accepted("-f", self.directory / "chart.yaml") if "template" in item.get("spec", {})]
        version = self.lab.exec(NODE, "anantactl", "--version").stdout.split()[1]
        self.assertEqual({one["image"] for pod in pods for one in pod["containers"] + pod.get("initContainers", [])}, {f"localhost/ananta:{version}"})

    def test_the_accounts_have_exactly_these_rights(self):
        everywhere = watching("services", "endpointslices", "nodes") | {"patch services/status", "create events", "get namespaces kube-system"}
        at_home = {"create leases", "get leases", "update leases", "get secrets ananta-identity", "update secrets ananta-identity"}
        self.assertEqual(self.rights("ananta-controller", "kube-system"), everywhere)
        self.assertEqual(self.rights("ananta-controller", SYSTEM), everywhere | at_home)
        self.assertEqual(self.rights("ananta-egress", SYSTEM), watching("services", "endpointslices", "nodes", "pods"))

    def test_the_controller_cannot_change_a_spec_or_read_the_token_of_agents(self):
        controller, changes = self.client_of(self.cluster.controller_token), {"spec": {"selector": {"app": "other"}}}
        before = self.add_service("web")["spec"]
        self.assertEqual(controller.patch("services", "web/status", changes, namespace=self.namespace)["spec"], before)
        with self.assertRaisesRegex(ApiError, " 403 "):
            controller.patch("services", "web", changes, namespace=self.namespace)
        with self.assertRaisesRegex(ApiError, " 403 "):
            controller.get("secrets", "ananta-join", namespace=SYSTEM)

    def test_uninstall_refuses_while_a_service_has_the_finalizer(self):
        self.add_service("other")
        self.cluster.kubectl("create", "--validate=strict", "-n", self.namespace, "-f", f"{MANIFESTS}/example.yaml")
        self.api.patch("services", "web", {"metadata": {"finalizers": ["ananta.io/load-balancer"]}})
        done = run(self.cluster.network, "env", "NO_PROXY=*", f"KUBECACHEDIR={self.cluster.directory}/cache", f"{MANIFESTS}/uninstall",
                   "--kubeconfig", self.cluster.kubeconfig, check=False)
        self.assertEqual((done.returncode, done.stdout, done.stderr.splitlines()[1:]), (1, "", [f"  {self.namespace}/web"]))
        self.assertEqual(self.api.get("namespaces", SYSTEM)["status"]["phase"], "Active")

    def test_a_service_of_another_load_balancer_keeps_its_address_as_the_guide_says(self):
        address = "203.0.113.77"
        self.add_pod("a", self.add_node("server1", proxy=None), runs=False)
        self.add_service("web", {"ananta.io/addresses": address}, loadBalancerClass=None)
        self.api.patch("services", "web/status", {"status": {"loadBalancer": {"ingress": [{"ip": address}]}}})
        self.start_controller(default_class=True)
        eventually(lambda: self.condition("web")["status"] == "True", "the Service is ready")
        self.assertEqual((self.addresses("web"), [row["vip"] for row in self.vips()]), ([address], [address]))
