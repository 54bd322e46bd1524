"""Traffic reaches the pods through Ananta and the real kube-proxy, on both kinds of node. All links have an MTU of 1500, and rp_filter is strict."""

import collections
import contextlib
import itertools
import json
import time

from classes import long_tier, on_shared_uplink
from harness import CHI_SQUARE_LIMIT, chi_square, eventually
from kubernetes import traffic
from kubernetes.case import KubernetesTest, give_nodes
from kubernetes.cluster import Cluster
from kubernetes.nodes import POD_PORT, SERVERS, VMS

EVERYTHING = {"ipFamilyPolicy": "RequireDualStack",
              "ports": [{"name": protocol.lower(), "protocol": protocol, "port": 80, "targetPort": POD_PORT} for protocol in ("TCP", "UDP")]}
DELIVERIES = {"ports": {"annotations": {"ananta.io/delivery": "NodePort"}},
              "as-is": {"allocateLoadBalancerNodePorts": False}, "proxy": {"annotations": {"ananta.io/ip-mode": "Proxy"}}}


class Paths(KubernetesTest):
    def check_address(self, vip, policy, callers):
        for udp in (False, True):
            seen = {answer.client for answer in self.wait_answers(vip, {"a", "b"}, udp=udp)}
            self.assertEqual(seen <= {self.client, self.client6}, policy == "Local", f"the pods see {seen}")
        for _ in range(4):
            traffic.echo(self.network("client1"), vip, 200000)
            traffic.echo(self.network("client1"), vip, 1300 if ":" in vip else 5000, udp=True)  # IPv6 loses a larger one to path MTU discovery
            for caller in callers:
                traffic.echo(caller.network, vip, 10000)

    def check_all(self, names, mode):
        """Two nodes have a pod of the Services, and the third has another pod."""
        services = {f"{policy.lower()}-{name}": {"externalTrafficPolicy": policy, **fields}
                    for policy, (name, fields) in itertools.product(("Local", "Cluster"), DELIVERIES.items())}
        self.start_controller()
        nodes = self.add_nodes(*names, proxy=mode)
        pods = [self.add_pod("a", nodes[0]), self.add_pod("b", nodes[1]), self.add_pod("caller", nodes[2], app="other")]
        for name, fields in services.items():
            self.add_service(name, **EVERYTHING, **fields)
        for name, fields in services.items():
            for vip in self.addresses(name, 2):
                with self.subTest(service=name, vip=vip):
                    self.check_address(vip, fields["externalTrafficPolicy"], [pods[0], pods[2], nodes[0], nodes[2]])
        self.wait_for_health(nodes, "healthy")

    @on_shared_uplink
    def test_servers_with_nftables_serve_clients_pods_and_nodes(self):
        self.check_all(SERVERS, "nftables")

    def test_vms_with_iptables_serve_clients_pods_and_nodes(self):
        self.check_all(VMS[:3], "iptables")

    @long_tier
    def test_servers_with_iptables_serve_clients_pods_and_nodes(self):
        for server in SERVERS[:2]:  # most nodes have no mux
            self.lab.kill(server, "TERM")
            self.lab.exec(server, "ananta-mux", "--config", f"{self.lab.directory}/{server}/mux.json", "--clean-up")
        self.check_all(SERVERS, "iptables")

    @long_tier
    def test_vms_with_nftables_serve_clients_pods_and_nodes(self):
        self.check_all(VMS[:3], "nftables")

    def add_both_kinds(self):
        self.start_controller()
        return [self.add_pod(name, node) for name, node in zip("ab", self.add_nodes("server1", "vm1-1"))]

    def test_a_node_whose_kube_proxy_dies_gets_no_new_connections(self):
        server, vm = (pod.node for pod in self.add_both_kinds())
        self.add_service("local", externalTrafficPolicy="Local", **EVERYTHING)
        self.add_service("cluster", **EVERYTHING)
        local, cluster = self.addresses("local", 2), self.addresses("cluster", 2)
        for vip in local + cluster:
            self.wait_answers(vip, {"a", "b"})
        server.proxy.kill()
        server.forget_rules()
        self.wait_for_health([server], "unhealthy")
        self.wait_for_health([vm], "healthy")
        for vip in local + cluster:
            self.wait_answers(vip, {"b"} if vip in local else {"a", "b"})

    def test_pods_learn_of_a_narrow_link_on_the_way_to_the_client(self):
        """The router's ICMP error passes a mux, the agent and kube-proxy's translation."""
        pods = self.add_both_kinds()
        for client in (self.client, self.client6):
            self.lab.exec("router1", "ip", "route", "add", client, "dev", "eth1", "mtu", "lock", 1280)
            self.addCleanup(self.lab.exec, "router1", "ip", "route", "delete", client)
        for name in ("ports", "as-is"):
            self.add_service(name, externalTrafficPolicy="Local", **EVERYTHING, **DELIVERIES[name])
        for vip in self.addresses("ports", 2) + self.addresses("as-is", 2):
            self.wait_answers(vip, {"a", "b"})
            family, client = ("-6", self.client6) if ":" in vip else ("-4", self.client)
            for pod in pods:
                pod.exec("ip", family, "route", "flush", "cache")
                self.assertNotIn("mtu 1280", pod.exec("ip", "route", "get", client).stdout)
                eventually(lambda: traffic.echo(self.network("client1"), vip, 3000) or "mtu 1280" in pod.exec("ip", "route", "get", client).stdout,
                           f"pod {pod.name} learns the MTU through {vip}")

    def test_weights_affinity_and_source_ranges_decide_who_answers(self):
        nodes = [pod.node for pod in self.add_both_kinds()]
        self.add_pod("c", nodes[0])
        self.add_service("even", externalTrafficPolicy="Local")
        self.add_service("sticky", sessionAffinity="ClientIP")
        self.add_service("closed", loadBalancerSourceRanges=[f"{self.client}/32", f"{self.client6}/128"], **EVERYTHING)
        (even,), (sticky,), closed = self.addresses("even"), self.addresses("sticky"), self.addresses("closed", 2)
        for vip in (even, *closed):
            self.wait_answers(vip, {"a", "b", "c"})
        self.wait_for_health(nodes, "healthy")  # a first probe may have come before kube-proxy opened the port
        self.wait_answers(even, {"a", "b", "c"})
        counts = collections.Counter(self.ask(even).pod for _ in range(600))
        self.assertLess(chi_square(counts, dict.fromkeys("abc", 1)), CHI_SQUARE_LIMIT[2], counts)
        self.assertEqual(len({self.ask(sticky)[:2] for _ in range(30)}), 1)  # the pod sees the address of the first node
        self.lab.move_client(10)
        self.ask(even)
        for vip in closed:
            before = self.count_denied()
            self.assertRaises(AssertionError, self.ask, vip, timeout_s=0.05)
            eventually(lambda: self.count_denied() > before, f"a mux drops the stranger's packet to {vip}")

    def count_denied(self):
        return sum(self.lab.counters("mux", server).get("drop_access_denied", 0) for server in SERVERS)


class FirstAnswer(KubernetesTest):
    """kube-proxy learns of a Service and of its pods in two steps, and waits its minSyncPeriod between them."""

    def apply(self, name, **fields):
        """Returns the time at which kubectl began."""
        eventually(lambda: all(time.time() > max(node.last_syncs()) + 1.2 * self.min_sync_s for node in self.nodes), "kube-proxy is idle")
        began = time.monotonic()
        self.cluster.kubectl("apply", "-f", "-", stdin=json.dumps(self.service_manifest(name, **fields)))
        print(f"{name}: kubectl ends after {time.monotonic() - began:.2f} s", end=", ")
        return began

    def print_first_answer(self, began, address, port):
        while time.monotonic() < began + traffic.PATIENCE_S:  # eventually() polls too rarely for a measurement
            with contextlib.suppress(AssertionError):
                self.ask(address, port, timeout_s=0.05)
                print(f"a pod answers after {time.monotonic() - began:.2f} s")
                return
            time.sleep(0.01)
        self.fail(f"{address} does not answer")

    def measure_all(self, min_sync_s):
        self.min_sync_s = min_sync_s
        self.start_controller()
        self.nodes = self.add_nodes("server1", "vm1-1")
        for node in self.nodes:
            self.add_pod(node.name, node)
        for name, fields in {"cluster": {}, "local": {"externalTrafficPolicy": "Local"}, "as-is": DELIVERIES["as-is"]}.items():
            began = self.apply(name, **fields)
            vip, = self.addresses(name)
            print(f"the status comes after {time.monotonic() - began:.2f} s", end=", ")
            self.print_first_answer(began, vip, 80)
        began = self.apply("node-port-without-ananta", type="NodePort", loadBalancerClass=None)
        self.print_first_answer(began, self.nodes[0].address, self.api.get("services", "node-port-without-ananta")["spec"]["ports"][0]["nodePort"])

    def test_an_address_answers_from_the_moment_that_it_is_published(self):
        self.min_sync_s = 1
        self.start_controller(proxy_delay_ms=5000)  # the default is too short for a busy machine
        node = self.add_node("server1")
        self.add_pod("a", node)
        self.add_service("web")
        vip, = self.addresses("web")

        def keeps_the_vip():
            self.assertEqual(self.ask(vip).pod, "a")
            return self.vip(vip)["endpoints"][0].get("as_is")

        self.assertEqual(self.ask(vip).pod, "a")
        eventually(keeps_the_vip, "the node gets the packets for the address")

    def test_a_service_answers_after_kubectl_apply_with_a_min_sync_period_of_100_ms(self):
        self.measure_all(0.1)

    @long_tier
    def test_a_service_answers_after_kubectl_apply_with_the_default_min_sync_period(self):
        self.measure_all(1)


class Tenants(KubernetesTest):
    def add_cluster(self, name, nodes):
        cluster = Cluster(self.lab, name, number=1)
        self.addCleanup(cluster.down)
        cluster.up().add_namespace(self.namespace)
        cluster.api.namespace = self.namespace
        self.addCleanup(give_nodes, self.lab, self.cluster.name, nodes)
        give_nodes(self.lab, name, nodes)
        self.lab.anantactl("pool", "set", "public", "--tenants", f"{self.cluster.name},{name}")
        return cluster

    def test_two_clusters_share_a_pool_and_a_host_but_no_service_or_node(self):
        prod, staging = self.cluster, self.add_cluster("staging", ["server2", "vm1-2"])
        nodes = {prod: self.add_nodes("server1", "vm1-1"), staging: self.add_nodes("server2", "vm1-2", of=staging)}
        self.add_nodes("server1", "vm1-1", of=staging, proxy=None)  # staging lists the machines of prod, too
        vips = {}
        for cluster in nodes:
            self.start_controller(of=cluster)
            self.add_pod(cluster.name, nodes[cluster][0])
            cluster.api.create("services", self.service_manifest("web"))
        for cluster in nodes:
            vips[cluster], = self.addresses("web", of=cluster)
            self.wait_answers(vips[cluster], {cluster.name})
            document = self.vip(vips[cluster])
            self.assertEqual(document["tenant"], cluster.name)
            self.assertEqual({row["dip"] for row in document["endpoints"][0]["dips"]}, {node.address for node in nodes[cluster]})
        for caller, called in itertools.permutations(nodes):
            for node in nodes[caller]:
                self.assertEqual({self.ask(vips[called], source=node).pod for _ in range(10)}, {called.name})

        staging.api.create("services", self.service_manifest("taken", loadBalancerIP=vips[prod]))
        eventually(lambda: staging.api.list("events", fieldSelector="involvedObject.name=taken,type=Warning"), "staging is refused the address of prod")
        staging.api.delete("services")
        eventually(lambda: not staging.api.list("services"), "the Services of staging are gone")
        self.assertEqual([row["vip"] for row in self.vips()], [vips[prod]])
        self.assertEqual(self.ask(vips[prod]).pod, prod.name)
