"""The real Helm installs deploy/helm on real kubelets, with no site beforehand, as "docs/guides/kubernetes.md" says."""

import contextlib
import os
import pathlib
import resource
import subprocess
import time

from bare_machines import POOL
from classes import long_tier
from guide import missing_lines
from kubernetes import traffic
from kubernetes.chart import LOST_AFTER_S, ChartTest
from kubernetes.cluster import SYSTEM
from kubernetes.kubelet import commands_of_guide
from scripts import build

N_CONNECTIONS = 1000
ROUTER = """
router id 192.0.2.1;
protocol device { }
protocol kernel { merge paths on; ipv4 { export where source = RTS_BGP; }; }
protocol bgp { local 192.0.2.1 as 65000; neighbor 192.0.2.11 as 65001; direct; password "open sesame"; ttl security on; ipv4 { import all; export none; }; }
"""


@long_tier
class Chart(ChartTest):
    def upgrade_all_pods(self, address):
        def talk():
            began = time.monotonic()
            held.talk()
            pauses.append(time.monotonic() - began)

        resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
        pauses, old = [], {pod["metadata"]["uid"] for pod in self.api.list("pods", namespace=SYSTEM)}
        for node in self.nodes:
            node.kubelet.shell("ctr -n k8s.io images tag $(ctr -n k8s.io images list -q | grep localhost/ananta:) localhost/ananta:next")
        with contextlib.closing(traffic.Held(self.client, address)) as held:
            held.open(N_CONNECTIONS)
            with traffic.Repeating(talk, 0.1):
                self.shell(commands_of_guide("Upgrade")[0].script.strip() + " --set image=localhost/ananta:next")
                self.wait(lambda: not old & {pod["metadata"]["uid"] for pod in self.api.list("pods", namespace=SYSTEM)}, "all pods are new")
                self.wait_until_well()
        print(f"helm upgrade: {held.broken.total()} of {N_CONNECTIONS} connections broke; the longest pause was {max(pauses):.2f} s")
        self.assertEqual(held.broken, {})

    def cut_power(self, node, address):
        """Prints when the last new connection began that got no prompt answer."""
        def connect():
            began = time.monotonic()
            try:
                traffic.ask(self.client, address, timeout_s=0.25)
                answered.append(began)
            except AssertionError:
                missed.append(began)
                answered.clear()

        answered, missed, cut = [], [], time.monotonic()
        with traffic.Repeating(connect, 0.01):
            node.power_off()
            self.wait(lambda: len(answered) >= 400, "all new connections are answered")
        print(f"the leader's node lost its power: all new connections were answered from {answered[0] - cut if missed else 0:.2f} s on")

    def test_the_guide_leads_to_a_service_that_survives_an_upgrade_and_removes_everything(self):
        nodes = self.add_nodes(3)
        self.start_web(3)
        began = time.monotonic()
        self.shell(commands_of_guide("Install")[2].script, "kubectl apply -f deploy/kubernetes/example.yaml")
        address = self.wait_for_service()
        print(f"helm install: the first Service answered after {time.monotonic() - began:.1f} s")
        self.wait_for_managers(nodes)
        self.wait_until_well()
        self.wait_answers(address, nodes)
        for command in commands_of_guide("The first Service")[1:] + commands_of_guide("Look inside"):
            self.assertEqual(missing_lines(command.shown, self.shell(command.script)), [])
        for command in commands_of_guide("Monitor it"):
            self.assertEqual(missing_lines(command.shown, self.shell(f"cd {self.scratch}", command.script)), [])
        link = self.ask("console")["url"]
        trust = nodes[0].disk / "ananta-site/etc/gateway-tls/ca.crt"
        self.assertIn("<html", self.segment.client.run("curl", "--fail", "--cacert", str(trust), link).stdout)
        self.assert_no_container_failed()
        site = self.site_id()
        self.upgrade_all_pods(address)
        self.assert_no_container_failed()
        self.assertEqual(self.site_id(), site)
        self.uninstall()
        self.wait(lambda: self.api.find("namespaces", SYSTEM) is None, "the namespace is gone")

    def test_a_spare_node_replaces_the_leaders_and_a_deleted_node_leaves_the_site(self):
        address = self.install(3)
        lost = self.wait_for_managers(self.nodes)
        self.wait_answers(address, self.nodes)
        self.wait_until_well()
        site, survivors = self.site_id(), [node for node in self.nodes if node is not lost]
        self.cut_power(lost, address)
        [spare] = self.add_nodes(1)
        self.wait_for_managers([*survivors, spare])
        self.api.delete("nodes", lost.name)
        self.wait(lambda: lost.name not in [host["name"] for host in self.ask("host list")], "the site has forgotten the node")
        lost.power_on()
        self.wait_answers(address, [*survivors, lost])
        self.wait_until_well()
        self.assertEqual(self.ask("cluster status", lost)["cluster_id"], site)  # on a node without a manager
        spare.power_off()
        self.wait_for_managers([*survivors, lost])
        self.uninstall()

    def test_the_second_of_two_nodes_goes_on_alone_and_the_first_joins_again_even_at_another_address(self):
        address = self.install(2)
        voter = self.wait_for_managers(self.nodes)
        self.wait_until_well()
        site, [survivor] = self.site_id(), [node for node in self.nodes if node is not voter]
        voter.power_off()
        self.wait_for_managers([survivor])
        self.wait_answers(address, [survivor])
        voter.power_on()
        self.wait_for_managers(self.nodes)
        voter.power_off()
        voter.address = "192.0.2.21"
        voter.power_on()
        self.wait_for_managers(self.nodes)
        voter.proxy.kill()  # it exits when its Node's address changes, and a kubelet would restart it
        voter.proxy.start()
        self.wait_answers(address, self.nodes)
        self.wait_until_well()
        self.assertEqual(self.site_id(), site)

    def test_the_second_of_two_nodes_serves_after_a_power_cut_before_it_has_a_leader(self):
        address = self.install(2, "lostAfterSeconds=3600")
        voter = self.wait_for_managers(self.nodes)
        self.wait_until_well()
        [survivor] = [node for node in self.nodes if node is not voter]
        for node in (voter, survivor):
            node.power_off()
        survivor.power_on()
        self.wait_for_service()
        self.wait_answers(address, [survivor])
        self.wait(lambda: survivor.kubelet.shell("ls /run/ananta/agent/boot-state-used"), "the agent has used its boot state")

    def test_one_node_keeps_its_data_and_starts_afresh_once_that_is_lost(self):
        address = self.install(1, "pools.extra.addresses=192.0.2.200")
        [node], site = self.nodes, self.site_id()
        self.ask("pool create manual 192.0.2.210")
        self.shell(f"helm upgrade ananta deploy/helm --set pool={POOL},lostAfterSeconds={LOST_AFTER_S},pools.other.addresses=192.0.2.200/30")
        node.power_off()
        node.power_on()
        self.assertEqual(self.wait_for_service(), address)
        self.shell(f"""kubectl -n {SYSTEM} patch secret ananta-site -p '{{"data": null}}'""")
        self.wait(lambda: self.api.get("secrets", "ananta-site", namespace=SYSTEM)["data"], "the Secret is restored")
        self.wait(lambda: [pool["pool"] for pool in self.ask("pool list")] == ["default", "manual", "other"], "the pools follow the values")
        self.assertEqual(self.site_id(), site)
        node.power_off()
        self.shell(f"rm -r {node.disk}/ananta-site")
        node.power_on()
        self.assertEqual(self.wait_for_service(), address)
        self.assertNotEqual(self.site_id(), site)

    def test_a_pool_that_cannot_work_is_explained_and_the_chart_can_be_installed_again(self):
        def set_pool(pool):
            self.shell(f"helm upgrade --install -n x --create-namespace ananta deploy/helm --set pool={pool}")

        def expect(command, words):
            self.wait(lambda: self.assertRegex(self.shell(command), words) or True, "kubectl gives the cause")

        def try_pool(pool, words):
            self.shell("kubectl delete service web --ignore-not-found")
            set_pool(pool)
            expect("kubectl -n x exec ds/ananta-manager -- anantactl pool list", pool)
            self.shell("kubectl apply -f deploy/kubernetes/example.yaml")
            expect("kubectl get service web -o jsonpath={.status.conditions}", f'(?=.*"False").*({words})')

        self.domain = "." + "a" * 57  # the longest name that a kubelet can register
        self.add_nodes(1)
        self.start_web(1)
        set_pool("192.0.2.300/28")
        expect("kubectl -n x events --types Warning", "the pool default: .*192.0.2.300")
        try_pool("192.0.2.11", "no free IPv4 address")  # a pool never hands out a node's address
        self.shell("kubectl delete service web", "helm uninstall -n x ananta")
        set_pool(POOL)
        self.shell("kubectl apply -f deploy/kubernetes/example.yaml")
        self.wait_for_service()

    def test_a_router_learns_the_address_by_bgp_and_all_certificates_renew_themselves(self):
        (self.scratch / "bird.conf").write_text(ROUTER, encoding="ascii")
        self.start_program("bird", self.segment.router, "bird", "-f", "-c", "bird.conf", "-s", "bird.ctl")
        self.add_nodes(1)
        self.start_web(1)
        self.shell("kubectl create namespace balancer", "kubectl -n balancer create secret generic bgp --from-literal 'password=open sesame'",
                   "helm install -n balancer ananta deploy/helm --set pool=203.0.113.16/28,bgp.as=65001,bgp.passwordSecret=bgp,bgp.bfd=false "
                   "--set manager.config.issuer.life_s=20 "
                   "--set 'bgp.peers[0].address=192.0.2.1,bgp.peers[0].as=65000'", "kubectl apply -f deploy/kubernetes/example.yaml")
        self.assertEqual(self.wait_for_service(), "203.0.113.16")
        for role in ("manager", "mux", "agent", "gateway"):
            certificate = self.nodes[0].disk / f"ananta-site/etc/{role}-tls/tls.crt"
            self.wait(lambda file=certificate, old=certificate.read_bytes(): file.read_bytes() != old, f"the {role} has a new certificate")
        self.shell("helm uninstall -n balancer ananta")
        self.assertEqual(self.nodes[0].kubelet.traces(), [])
        self.wait(lambda: not self.api.list("pods", namespace="balancer"), "the hooks' pods are gone")

    def test_the_rendered_chart_works_without_helm_and_cleans_up_only_on_request(self):
        [node], render = self.add_nodes(1), f"helm template ananta deploy/helm --set pool={POOL}"
        self.start_web(1)
        self.shell(f"{render} | kubectl apply -f -", "kubectl apply -f deploy/kubernetes/example.yaml")
        self.wait_for_service()
        self.wait_until_well()
        self.assertEqual(self.shell("kubectl get jobs -A -o name"), "")
        self.shell(commands_of_guide("Without Helm's release", "docs/reference/helm.md")[0].script)
        self.assertEqual(node.kubelet.traces(), [])

    def test_it_leaves_the_owners_namespace_alone_and_follows_the_usual_values(self):
        def pods():
            return self.api.list("pods", namespace=SYSTEM)

        def may_read_pods(namespace):
            return self.shell(f"kubectl auth can-i list pods -n {namespace} --as system:serviceaccount:{SYSTEM}:ananta-egress", check=False).strip()

        edge, other = self.add_nodes(2)
        self.start_web(2)
        self.shell(f"kubectl create namespace {SYSTEM}", f"kubectl -n {SYSTEM} create secret generic pull", f"kubectl label node {edge.name} edge=true",
                   f"kubectl taint node {edge.name} edge:NoSchedule",
                   f"helm install ananta deploy/helm --set 'pool={POOL},nodeSelector.edge=true,tolerations[0].key=edge,podAnnotations.team=1' "
                   "--set 'egress.namespaces={default,kube-public}'")
        self.add_service("web", {"ananta.io/egress": "true"}, "Cluster")
        address = self.wait_for_service()
        self.wait_ready("web")
        self.wait_until_well()
        self.assertEqual({(pod["spec"]["nodeName"], pod["metadata"]["annotations"]["team"]) for pod in pods()}, {(edge.name, "1")})
        self.assertEqual(other.kubelet.traces(), [])
        self.assertEqual((may_read_pods("default"), may_read_pods("kube-system")), ("yes", "no"))
        self.wait(lambda: address in edge.run("nft", "list", "table", "inet", "ananta-egress").stdout, "the pod's connections are translated")

        self.change_values("egress.enabled=false", "console.enabled=false")
        self.wait(lambda: self.condition()["reason"] == "EgressOff" and not self.ask("gateway list"), "both are off")
        self.wait_until_well()
        self.assertNotIn("ananta", edge.run("nft", "list", "tables").stdout)
        self.assertNotIn(":7408", edge.run("ss", "-lnt").stdout)
        self.assertEqual(may_read_pods("default"), "no")
        self.change_values("console.enabled=true")
        self.wait(lambda: [one["state"] for one in self.ask("gateway list")] == ["connected"], "the console is back")
        self.shell("helm uninstall ananta")
        self.assertEqual(edge.kubelet.traces(), [])
        self.assertEqual(self.api.get("namespaces", SYSTEM)["status"]["phase"], "Active")

    def test_changed_pools_take_effect_while_services_keep_their_old_addresses(self):
        def wait_for_pools(**wanted):
            self.wait(lambda: self.assertEqual({pool["pool"]: pool["addresses"] for pool in self.ask("pool list")}, wanted) or True, "the pools follow")

        old = self.install(1, "pools.inner.addresses=192.0.2.64/28")
        with contextlib.closing(traffic.Held(self.client, old)) as held:
            held.open(10)
            self.change_values("pool=192.0.2.64/28", f"pools.inner.addresses={POOL}")
            wait_for_pools(default=["192.0.2.64-192.0.2.79", old], inner=["192.0.2.241-192.0.2.254"])
            self.add_service("new")
            self.assertEqual(self.wait_for_service("new"), "192.0.2.64")
            self.wait_until_well()
            held.talk()
            self.assertEqual(held.broken, {})
        self.api.delete("services", "web")
        self.change_values("pool=", "defaultPool=inner")
        wait_for_pools(default=["192.0.2.64"], inner=["192.0.2.240-192.0.2.254"])
        self.wait_until_well()
        self.add_service("third")
        self.assertEqual(self.wait_for_service("third"), "192.0.2.240")
        site = self.site_id()
        self.nodes[0].kubelet.shell("rm -r /var/lib/ananta-site")  # under the running pods
        self.wait(lambda: self.site_id() != site and len(self.ask("vip list")) == 2, "a new site has the Services")
        self.assertEqual((self.wait_for_service("new"), self.wait_for_service("third")), ("192.0.2.64", "192.0.2.240"))

    def test_each_container_sees_only_its_own_keys_even_after_a_reset(self):
        def visible_secrets():
            found = {}
            for process in node.kubelet.path("/proc").glob("[0-9]*"):
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
                    name, root = (process / "comm").read_text("ascii").strip(), process / "root"
                    if name in wanted:
                        paths = [*root.glob("etc/ananta/*/*.key"), *root.glob("var/lib/ananta/manager/*"), *root.glob("run/secrets/*/*/token")]
                        found[name] = {path.parent.name for path in paths}
            return found

        wanted = {"ananta-manager": {"manager-tls", "issuer", "manager"}, "ananta-mux": {"mux-tls"}, "ananta-agent": {"agent-tls"},
                  "ananta-gateway": {"gateway-tls"}}
        self.install(1)
        [node], site = self.nodes, self.site_id()
        self.wait(lambda: self.assertEqual(visible_secrets(), wanted) or True, "all programs run")
        self.shell(f"kubectl -n {SYSTEM} exec ds/ananta-manager -- anantactl reset --yes")
        self.wait(lambda: self.site_id() != site, "there is a new site")
        self.wait(lambda: self.assertEqual(visible_secrets(), wanted) or True, "all programs run again")

    def test_a_site_of_0_7_0_is_upgraded_and_rolled_back_with_its_connections(self):
        binaries = build("0.7.0")
        subprocess.run(["cmake", "--build", os.path.dirname(binaries), "--target", "ananta-kubernetes"], stdout=subprocess.DEVNULL, check=True)
        self.pack_image(os.path.dirname(binaries), "old.tar")
        for node in self.add_nodes(3):
            node.kubelet.shell(f"ctr -n k8s.io images import {self.scratch}/old.tar")
        self.start_web(3)
        self.shell(f"helm install ananta {pathlib.Path(binaries).parents[2]}/deploy/helm --set pool={POOL}", "kubectl apply -f deploy/kubernetes/example.yaml")
        address = self.wait_for_service()
        self.wait_for_managers(self.nodes)
        self.wait_until_well()
        site = self.site_id()
        with contextlib.closing(traffic.Held(self.client, address)) as held:
            held.open(100)
            with traffic.Repeating(held.talk, 0.1):
                for name, command in (("upgraded", "helm upgrade ananta deploy/helm --reuse-values"), ("rolled-back", "helm rollback ananta")):
                    self.shell(command, f"kubectl -n {SYSTEM} rollout status daemonset,deployment")
                    self.add_service(name)
                    self.wait_for_service(name)
                    self.assert_no_container_failed()
            self.assertEqual((held.broken, self.site_id()), ({}, site))
