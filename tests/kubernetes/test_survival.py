"""Connections survive what happens in a cluster: rollouts, new and drained nodes, and the death of Ananta's programs."""

import collections
import contextlib
import json
import os
import random
import time

from classes import long_tier
from harness import eventually
from kubernetes.case import KubernetesTest
from kubernetes.nodes import POD_PORT, SERVERS, VMS
from kubernetes.traffic import Arrivals, Held, Repeating, connect

ECMP = "203.0.113.250"


class Survival(KubernetesTest):
    min_sync_s = 1

    def hold(self, address, n):
        held = Held(self.network("client1"), address)
        self.addCleanup(held.close)
        held.open(n)
        return held

    def wait_for_weights(self, vip, nodes):
        """Waits until the managers have these nodes, each weighted by how often it is listed."""
        def check():
            weights = {row["dip"]: row["weight"] for row in self.vip(vip)["endpoints"][0]["dips"]}
            self.assertEqual(weights, dict(collections.Counter(node.address for node in nodes)))
            return True

        eventually(check, f"{vip} follows the cluster")


class Rollout(Survival):
    """The old pods serve their connections during their grace period. On servers, a twin Service gets the same load by ECMP from the router."""

    def route_ecmp(self, *nodes):
        """Does what nodes that announce the address by BGP would do, but only once their kube-proxy is ready for it."""
        if "ECMP to the nodes" in self.ways:
            for node in nodes:
                eventually(lambda node=node: self.ask(node.address, self.ecmp_port, timeout_s=0.2), f"{node.name} serves")
            self.lab.exec("router1", "ip", "route", "replace", ECMP, *(word for node in nodes for word in ("nexthop", "via", node.address)))

    def add_ecmp(self, policy):
        self.ecmp_port = self.add_service("ecmp", loadBalancerClass="example.com/ecmp", externalTrafficPolicy=policy)["spec"]["ports"][0]["nodePort"]
        self.api.patch("services", "ecmp/status", {"status": {"loadBalancer": {"ingress": [{"ip": ECMP}]}}})
        self.addCleanup(self.lab.exec, "router1", "ip", "route", "delete", ECMP, check=False)
        self.ways["ECMP to the nodes"] = ECMP

    def steps(self, controller, old, third_name, policy):
        """Yields when a step has taken effect."""
        vip, first, second = self.ways["Ananta"], old[0].node, old[1].node
        third = self.add_node(third_name)
        self.add_pod("new1", third)
        self.wait_for_weights(vip, [first, second, third])
        self.route_ecmp(first, third, second)  # this order moves the fewest connections
        yield
        self.lab.kill("server2")  # its mux
        eventually(lambda: len(self.lab.routes(vip)) == len(SERVERS) - 1, "the router drops the mux")
        yield
        controller.kill()
        self.add_pod("new2", second)
        old[1].terminate()
        controller.start()
        self.api.patch("nodes", first.name, {"spec": {"unschedulable": True}})
        old[0].terminate()
        self.route_ecmp(third, second)
        self.wait_for_weights(vip, [second, third])
        self.wait_answers(vip, {"new1", "new2"})
        yield

    def roll(self, names, policy):
        controller = self.start_controller()
        nodes = self.add_nodes(*names[:2])
        old = [self.add_pod(f"old{node.number}", node) for node in nodes]
        self.add_service("web", externalTrafficPolicy=policy)
        self.ways = {"Ananta": self.addresses("web")[0]}
        if names == SERVERS:
            self.add_ecmp(policy)
        self.route_ecmp(*nodes)
        for address in self.ways.values():
            self.wait_answers(address, {pod.name for pod in old})
        self.wait_for_health(nodes, "healthy", has_ipv6=False)
        held = {way: self.hold(address, 1000) for way, address in self.ways.items()}
        new = {way: Arrivals(self.network("client1"), address) for way, address in self.ways.items()}
        with contextlib.ExitStack() as running:
            load = [running.enter_context(Repeating(*what)) for way in self.ways for what in ((held[way].talk, 0.3), (new[way].add, 0.02))]
            for _ in self.steps(controller, old, names[2], policy):
                for part in load:
                    part.wait_for_call()
        for way in self.ways:
            print(f"{way}: {held[way].broken.total()} of 1000 connections broke; {len(new[way].failures())} of {len(new[way].attempts)} new ones failed, "
                  f"and the slowest took {new[way].slowest_s():.2f} s")
        self.assertEqual((held["Ananta"].broken, new["Ananta"].failures()), ({}, []))
        if names == SERVERS:
            self.assertTrue(held["ECMP to the nodes"].broken, "this rollout would not even hurt ECMP")

    def test_a_rollout_on_servers_with_the_policy_local_breaks_nothing(self):
        self.roll(SERVERS, "Local")

    def test_a_rollout_on_vms_with_the_policy_cluster_breaks_nothing(self):
        self.roll(VMS, "Cluster")

    @long_tier
    def test_a_rollout_on_servers_with_the_policy_cluster_breaks_nothing(self):
        self.roll(SERVERS, "Cluster")

    @long_tier
    def test_a_rollout_on_vms_with_the_policy_local_breaks_nothing(self):
        self.roll(VMS, "Local")


class Restarts(Survival):
    def pin_route(self, vip):
        """Makes the router keep its next hops, whatever BGP says. Freezing its BIRD would do that too, but leaves the muxes with BFD sessions
        that the router has forgotten, and these take all routes away 10 s into the next test."""
        family = "-6" if ":" in vip else "-4"
        route, = json.loads(self.lab.exec("router1", "ip", family, "-json", "route", "show", vip).stdout)
        hops = [word for hop in route["nexthops"] for word in ("nexthop", "via", hop["gateway"], "dev", hop["dev"])]
        self.lab.exec("router1", "ip", family, "route", "add", vip, "metric", 1, *hops)
        self.addCleanup(self.lab.exec, "router1", "ip", family, "route", "delete", vip, "metric", 1)

    def test_kube_proxy_resets_nothing_while_its_node_restarts_the_mux_and_the_agent(self):
        """kube-proxy has rules for the address. If a packet for the dead mux reached them, a pod that does not know its connection would reset it."""
        self.start_controller()
        for node in self.add_nodes("server1", "server2"):
            self.add_pod(node.name, node)
        self.add_service("ports", ipFamilyPolicy="RequireDualStack")
        self.add_service("as-is", ipFamilyPolicy="RequireDualStack", allocateLoadBalancerNodePorts=False)
        vips = self.addresses("ports", 2) + self.addresses("as-is", 2)
        for vip in vips:
            self.wait_answers(vip, {"server1", "server2"})
            eventually(lambda vip=vip: len(self.lab.routes(vip)) == len(SERVERS), f"the router sends {vip} to all muxes")
            self.pin_route(vip)
        held = [self.hold(vip, 50) for vip in vips]
        for program in ("ananta-mux", "ananta-agent"):
            self.lab.lab("kill", "server1", "KILL", "--program", program)
            sent = {one: one.send() for one in held}
            self.lab.lab("start", "server1", "--program", program)
            for one in held:
                one.receive(sent[one])
        self.assertEqual([one.broken for one in held], [{}] * len(vips))


@long_tier
class UdpClients(Survival):
    def follow(self, **fields):
        """A client keeps its port while its pod is replaced on another node."""
        self.start_controller()
        first, second = self.add_nodes("server1", "server2")
        old = self.add_pod("old", first)
        self.add_service("web", ports=[{"protocol": "UDP", "port": 80, "targetPort": POD_PORT}], **fields)
        vip, = self.addresses("web")
        self.wait_answers(vip, {"old"}, udp=True)
        client = self.enterContext(connect(self.network("client1"), vip, udp=True)[0])
        client.settimeout(0.2)
        self.add_pod("new", second)
        self.wait_answers(vip, {"old", "new"}, udp=True)
        old.remove()
        began = time.monotonic()

        def is_answered():
            with contextlib.suppress(OSError):
                client.send(b"\n")
                return client.recv(256).startswith(b"new ")
            return False

        eventually(is_answered, "the new pod answers")
        print(f"the new pod answered after {time.monotonic() - began:.1f} s")

    def test_a_udp_client_reaches_the_new_pod_with_the_policy_cluster(self):
        self.follow()

    def test_a_udp_client_reaches_the_new_pod_with_the_policy_local(self):
        self.follow(externalTrafficPolicy="Local")

    def test_a_udp_client_reaches_the_new_pod_with_a_short_drain(self):
        self.follow(externalTrafficPolicy="Local", annotations={"ananta.io/drain": "3s"})


class Churn(Survival):
    def churn(self, n_changes):
        """Pods come and go on five nodes, three of which have a pod that stays. Each change reaches the managers before the next one begins."""
        chance = random.Random(os.environ["ANANTA_TEST_SEED"])
        self.start_controller()
        nodes = self.add_nodes("server1", "server2", "vm1-1", "server3", "vm2-1")
        staying = [self.add_pod(f"stays{node.number}", node) for node in nodes[:3]]
        self.add_service("web", externalTrafficPolicy="Local")
        vip, = self.addresses("web")
        self.wait_answers(vip, {pod.name for pod in staying})
        self.wait_for_health(nodes[:3], "healthy", has_ipv6=False)
        talking, silent = self.hold(vip, 500), self.hold(vip, 500)
        passing, began = [], time.monotonic()
        with Repeating(talking.talk, 0.5):
            for number in range(n_changes):
                if chance.randrange(16) < len(passing):
                    passing.pop(chance.randrange(len(passing))).remove()
                else:
                    passing.append(self.add_pod(f"passes{number}", chance.choice(nodes), runs=False))
                self.wait_for_weights(vip, [pod.node for pod in staying + passing])
        seconds = time.monotonic() - began
        talking.talk()
        silent.talk()
        print(f"{n_changes} changes in {seconds:.0f} s: {talking.broken.total()} of 500 talking and {silent.broken.total()} of 500 silent connections broke")
        self.assertEqual((talking.broken, silent.broken), ({}, {}))

    def test_100_changes_of_pods_break_no_connection_to_a_pod_that_stays(self):
        self.churn(100)

    @long_tier
    def test_500_changes_of_pods_break_no_connection_to_a_pod_that_stays(self):
        self.churn(500)
