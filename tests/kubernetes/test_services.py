"""The Service API, against the real API server and managers."""

from classes import long_tier
from harness import eventually
from kubernetes import traffic
from kubernetes.case import KubernetesTest
from kubernetes.nodes import POD_PORT
from kubernetes.programs import http_get

EXCLUDED = "node.kubernetes.io/exclude-from-external-load-balancers"


def ours(**annotations):
    return {"ananta.io/" + key.replace("_", "-"): value for key, value in annotations.items()}


def port(number, protocol="TCP"):
    return {"name": f"{protocol.lower()}{number}", "port": number, "protocol": protocol, "targetPort": POD_PORT}


class ServiceTest(KubernetesTest):
    def annotate(self, service, **annotations):
        self.api.patch("services", service, {"metadata": {"annotations": ours(**annotations)}})

    def change(self, service, **spec):
        self.api.patch("services", service, {"spec": spec})

    def wait_equal(self, read, wanted):
        eventually(lambda: self.assertEqual(read(), wanted) is None, f"the value becomes {wanted}")

    def wait_reason(self, service, reason, words=""):
        """Waits for both the condition and its Event."""
        def is_reported():
            condition = self.condition(service)
            assert condition["reason"] == reason and words in condition["message"], condition
            return any(event["reason"] == reason and words in event["message"] for event in self.events(service))

        eventually(is_reported, f"the Service {service} reports {reason}")

    def wait_weights(self, address, weights):
        self.wait_equal(lambda: {dip["dip"]: dip["weight"] for dip in self.vip(address)["endpoints"][0]["dips"]},
                        {node.address: weight for node, weight in weights.items()})

    def ports_of(self, address):
        return [endpoint["port"] for endpoint in self.vip(address)["endpoints"]]

    def ip_mode(self, service):
        return self.api.get("services", service)["status"]["loadBalancer"]["ingress"][0]["ipMode"]


class Documents(ServiceTest):
    """These tests send no traffic, so the nodes run no kube-proxy."""

    def setUp(self):
        super().setUp()
        self.nodes = self.add_nodes("server1", "server2", proxy=None)
        self.pod = self.add_pod("a", self.nodes[0], runs=False)
        self.controller = self.start_controller()

    def test_class_and_type_decide_which_services_have_a_vip(self):
        foreign = self.add_service("foreign", loadBalancerClass="example.com/other")
        plain = self.add_service("plain", loadBalancerClass=None)
        self.add_service("web")
        self.wait_reason("web", "Ready")
        self.assertEqual(self.api.get("services", "web")["metadata"]["finalizers"], ["ananta.io/load-balancer"])
        self.change("web", type="ClusterIP")
        self.wait_equal(lambda: self.api.get("services", "web")["metadata"].get("finalizers"), None)
        self.assertEqual((self.vips(), self.condition("web"), self.api.get("services", "plain")), ([], None, plain))

        self.controller.stop()
        self.start_controller(default_class=True)
        self.change("web", type="LoadBalancer")
        kept, = self.addresses("web")
        self.addresses("plain")
        self.api.delete("services", "plain")
        self.wait_equal(lambda: self.api.find("services", "plain"), None)
        self.assertEqual([row["vip"] for row in self.vips()], [kept])
        self.assertEqual(self.api.get("services", "foreign"), foreign)

    def test_only_a_request_that_can_be_met_moves_a_service(self):
        self.lab.anantactl("pool", "create", "inner", "203.0.113.200-203.0.113.209", "--tenants", "prod")
        self.add_service("other", loadBalancerIP="203.0.113.205")
        self.add_service("web", {"ananta.io/loadBalancerIPs": "203.0.113.50"})
        self.wait_reason("web", "UnknownAnnotation", "you may mean ananta.io/addresses")
        self.addresses("web", n=0)
        self.annotate("web", addresses="203.0.113.50")
        self.assertEqual(self.addresses("web") + self.addresses("other"), ["203.0.113.50", "203.0.113.205"])
        self.api.patch("services", "web", {"metadata": {"annotations": {"ananta.io/loadBalancerIPs": None}}})
        for reason, words, request in [("InvalidAnnotation", "203.0.113", {"addresses": "203.0.113"}),
                                       ("Refused", "203.0.113.251", {"addresses": "203.0.113.251"}),
                                       ("AddressInUse", "203.0.113.205", {"addresses": "203.0.113.205"}),
                                       ("Refused", "iner", {"addresses": None, "pool": "iner"})]:
            self.annotate("web", **request)
            self.wait_reason("web", reason, words)
            self.assertEqual(self.addresses("web"), ["203.0.113.50"])
        self.change("web", ports=[port(81)])
        self.wait_equal(lambda: self.ports_of("203.0.113.50"), [81])
        self.annotate("web", pool="inner")
        self.wait_equal(lambda: self.addresses("web"), ["203.0.113.200"])
        self.assertEqual(len(self.vips()), 2)

    def test_a_second_family_comes_and_goes_without_moving_the_first(self):
        self.lab.anantactl("pool", "create", "narrow", "203.0.113.200-203.0.113.209", "--tenants", "prod")
        self.add_service("web", ipFamilies=["IPv6"])
        first, = self.addresses("web")
        self.change("web", ipFamilyPolicy="RequireDualStack")
        self.assertEqual(self.addresses("web", n=2), [first, "203.0.113.16"])
        self.change("web", ipFamilyPolicy="SingleStack")
        self.assertEqual(self.addresses("web"), [first])
        self.wait_equal(lambda: len(self.vips()), 1)
        self.add_service("prefers", ours(pool="narrow"), ipFamilyPolicy="PreferDualStack")
        self.add_service("requires", ours(pool="narrow"), ipFamilyPolicy="RequireDualStack")
        self.wait_reason("prefers", "Ready", "no IPv6")
        self.wait_reason("requires", "NoAddress", "no IPv6")

    def test_annotations_reach_the_vip_and_survive_typos(self):
        def settings():
            vip = self.vip(address)
            return vip.get("limits", {}).get("pps"), vip["drain_s"], vip["endpoints"][0]["slow_start_s"], len(vip["endpoints"][0]["dips"]), self.ip_mode("web")

        self.add_service("web", ours(max_pps="20k", max_bps="1G", drain="10m", slow_start="30", max_nodes="1", ip_mode="Proxy"))
        address, = self.addresses("web")
        self.assertEqual(settings(), (20000, 600, 30, 1, "Proxy"))
        self.annotate("web", max_pps="many", drain=None, drian="5m", ip_mode="Prox")
        self.wait_reason("web", "InvalidAnnotation", "you may mean ananta.io/drain")
        self.assertEqual(settings(), (20000, 600, 30, 1, "Proxy"))
        self.annotate("web", max_pps=None, drian=None, ip_mode=None, max_nodes=None)
        self.wait_equal(settings, (None, 3600, 30, 2, "VIP"))
        self.api.delete("services", "web")
        self.wait_equal(self.vips, [])

    def test_a_shared_address_lasts_from_its_first_service_to_its_last(self):
        self.add_service("a")
        address, = self.addresses("a")
        self.annotate("a", share="key")
        self.add_service("b", ours(share="key"), ports=[port(80), port(81)])
        self.wait_reason("b", "SharingConflict", "TCP port 80")
        self.assertEqual((self.addresses("a"), self.addresses("b"), self.ports_of(address)), ([address], [address], [80, 81]))
        self.annotate("a", share=None, shar="key")
        self.wait_reason("a", "UnknownAnnotation")
        self.assertEqual((self.addresses("a"), self.ip_mode("b"), len(self.vips())), ([address], "Proxy", 1))
        self.api.delete("services", "a")
        self.wait_reason("b", "Ready")
        self.assertEqual((self.addresses("b"), self.ip_mode("b")), ([address], "VIP"))
        self.api.delete("services", "b")
        self.wait_equal(self.vips, [])

    def test_the_policies_follow_pods_and_nodes(self):
        one, two = self.nodes
        pods = [self.add_pod(name, two, runs=False) for name in "bc"]
        self.add_service("web", externalTrafficPolicy="Local", ports=[{"port": 80}])
        address, = self.addresses("web")
        self.wait_weights(address, {one: 1, two: 2})
        self.assertEqual(self.vip(address)["endpoints"][0]["probe"]["port"], self.api.get("services", "web")["spec"]["healthCheckNodePort"])
        self.pod.terminate()
        self.wait_weights(address, {two: 2})
        for pod in pods:
            pod.set_ready(False)
        self.wait_weights(address, {one: 1})

        self.api.patch("nodes", two.name, {"spec": {"unschedulable": True}})
        self.api.create("nodes", {"metadata": {"name": "stranger"}, "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.99"}]}})
        self.change("web", externalTrafficPolicy="Cluster")
        self.wait_reason("web", "UnknownNode", "stranger")
        self.wait_weights(address, {one: 1})
        self.api.patch("nodes", f"{two.name}/status", {"status": {"conditions": [{"type": "Ready", "status": "False"}]}})
        self.api.patch("nodes", one.name, {"metadata": {"labels": {EXCLUDED: ""}}})
        self.wait_weights(address, {two: 1})

    def test_a_service_without_a_selector_follows_its_own_slices(self):
        self.add_service("web", selector=None, externalTrafficPolicy="Local")
        address, = self.addresses("web")
        self.api.create("endpointslices", {"metadata": {"name": "mine", "labels": {"kubernetes.io/service-name": "web"}}, "addressType": "IPv4",
                                           "ports": [{"name": "web", "port": POD_PORT}], "endpoints": [{"addresses": ["10.244.9.9"]}]})
        self.wait_reason("web", "NoNodes", "nodeName")
        self.api.patch("endpointslices", "mine", {"endpoints": [{"addresses": ["10.244.9.9"], "nodeName": "server2"}]})
        self.wait_weights(address, {self.nodes[1]: 1})


class Traffic(ServiceTest):
    def setUp(self):
        super().setUp()
        self.nodes = self.add_nodes("server1", "server2")
        self.pods = [self.add_pod(name, node) for name, node in zip("ab", self.nodes)]
        self.start_controller()

    def test_protocols_affinity_and_source_ranges_hold_for_packets(self):
        common = {"ipFamilyPolicy": "RequireDualStack", "externalTrafficPolicy": "Local"}
        self.add_service("sticky", sessionAffinity="ClientIP", loadBalancerSourceRanges=[f" {self.client}/31 "], **common)
        self.add_service("dns", ports=[port(53, name) for name in ("SCTP", "TCP", "UDP")], allocateLoadBalancerNodePorts=False, **common)
        self.wait_reason("dns", "UnsupportedProtocol", "SCTP port 53")
        for address in self.addresses("dns", n=2):
            for udp in (False, True):
                self.wait_answers(address, "ab", port=53, udp=udp)
        admitted, closed = self.addresses("sticky", n=2)
        self.assertEqual(self.vip(admitted)["endpoints"][0]["affinity"], "client")
        self.wait_equal(lambda: len({self.ask(admitted).pod for _ in range(30)}), 1)
        self.wait_reason("sticky", "NoSourceRange", "IPv6")
        self.assertRaisesRegex(AssertionError, "timed out", self.ask, closed, timeout_s=0.2)
        self.change("sticky", loadBalancerSourceRanges=[f"{self.client6}/128"])
        eventually(lambda: self.ask(closed, timeout_s=0.2), "the IPv6 address admits the client")

    @long_tier
    def test_terminating_pods_serve_although_their_nodes_fail_the_health_check(self):
        self.add_service("web", externalTrafficPolicy="Local")
        address, = self.addresses("web")
        self.wait_answers(address, "ab")
        for pod in self.pods:
            pod.terminate()
        self.wait_equal(lambda: sum("status 503" in str(row) for row in self.lab.ask("dip", "list")), 2)
        self.wait_answers(address, "ab")

    @long_tier
    def test_connections_survive_edits_of_their_service(self):
        self.add_service("web", externalTrafficPolicy="Local")
        address, = self.addresses("web")
        self.wait_answers(address, "ab")
        held = traffic.Held(self.network("client1"), address)
        self.addCleanup(held.close)
        edits = [{"metadata": {"annotations": ours(share="key")}}, {"spec": {"ports": [port(80), port(81)]}}, {"spec": {"sessionAffinity": "ClientIP"}},
                 {"spec": {"externalTrafficPolicy": "Cluster"}}, {"metadata": {"annotations": ours(max_nodes="1", ip_mode="Proxy", share=None)}},
                 {"metadata": {"annotations": ours(pool="missing")}}]
        held.open(50)
        for mark, edit in enumerate(edits, 100):
            self.api.patch("services", "web", edit)
            self.annotate("web", idle_udp=str(mark))
            self.wait_equal(lambda: self.vip(address)["idle"]["udp_s"], mark)
            held.talk()
            self.assertEqual(held.broken, {}, edit)

    @long_tier
    def test_a_client_with_affinity_leaves_a_node_that_has_lost_its_pod(self):
        self.add_service("web", externalTrafficPolicy="Local", sessionAffinity="ClientIP")
        address, = self.addresses("web")
        self.wait_weights(address, dict.fromkeys(self.nodes, 1))
        # A DIP also counts as healthy before its first probe, so kube-proxy is asked first.
        health_port = self.api.get("services", "web")["spec"]["healthCheckNodePort"]
        self.wait_equal(lambda: [http_get(node.network, f"{node.address}:{health_port}", "/healthz")[0] for node in self.nodes], [200, 200])
        self.wait_for_health(self.nodes, "healthy", has_ipv6=False)
        silent, answer = traffic.connect(self.network("client1"), address)
        self.addCleanup(silent.close)
        other, used = sorted(self.pods, key=lambda pod: pod.name == answer.pod)
        used.remove()
        eventually(lambda: self.ask(address, timeout_s=0.5).pod == other.name, "the other pod gets the client")
