"""The chart's pods on real kubelets: how the values and the Nodes' labels reach the pools and the peers, and which ports the pods take."""

import os
import pathlib
import re
import subprocess

from bare_machines import POOL
from classes import long_tier
from kubernetes.chart import ChartTest
from kubernetes.cluster import SYSTEM
from scripts import build

ROUTER = """
router id 192.0.2.1;
protocol device { }
protocol kernel { ipv4 { export where source = RTS_BGP; }; }
protocol bgp { local 192.0.2.1 as 65000; neighbor 192.0.2.11 as 65001; direct; ttl security on; error wait time 1, 2; ipv4 { import all; export none; }; }
"""
BGP = "bgp.as=65001,bgp.bfd=false,bgp.peers[0].address=192.0.2.1,bgp.peers[0].as=65000"
SEGMENT, NONE = {"by": "segment"}, {"by": "none"}


@long_tier
class Announcing(ChartTest):
    def wait_for_pools(self, **wanted):
        self.wait(lambda: self.assertEqual({pool["pool"]: pool.get("announce", []) for pool in self.ask("pool list")}, wanted) or True, "the pools follow")

    def wait_for_ports(self, node, *wanted):
        def ports():
            return set(map(int, re.findall(r":(179|8443|7408|7409) ", node.run("ss", "-Hlnt").stdout)))

        self.wait(lambda: self.assertEqual(ports(), set(wanted)) or True, "the console and BIRD have these ports")

    def test_pools_and_peers_follow_the_values_and_leave_an_operators_choice_alone(self):
        (self.scratch / "bird.conf").write_text(ROUTER, encoding="ascii")
        self.start_program("bird", self.segment.router, "bird", "-f", "-c", "bird.conf", "-s", "bird.ctl")
        self.install(1, "pools.far.addresses=203.0.113.16/28", "pools.own.addresses=203.0.113.32", "pools.off.addresses=192.0.2.64", "pools.off.announce=none")
        [node] = self.nodes
        self.wait_for_pools(default=[], far=[SEGMENT], own=[SEGMENT], off=[NONE])
        self.wait_for_ports(node, 7408)
        self.ask("pool set own --announce none")

        self.change_values(BGP, "bgp.peers[0].nodeSelectors[0].matchLabels.rack=1", "pools.default.announce=arp", "pools.off.announce=",
                           "pools.own.addresses=203.0.113.33")
        self.wait_for_pools(default=[SEGMENT], far=[], own=[NONE], off=[])
        self.shell(f"kubectl -n {SYSTEM} rollout status daemonset/ananta-mux", f"kubectl label node {node.name} rack=1")
        self.add_service("routed", {"metallb.io/address-pool": "far"})
        self.wait_for_service("routed")
        self.wait_for_service("web")
        self.wait_for_ports(node, 7408, 7409)
        self.shell(f"kubectl label node {node.name} rack-")
        self.wait_for_ports(node, 7408)
        self.wait_for_service("web")
        self.assert_no_container_failed()

    def test_a_selected_node_gets_a_mux_and_a_pool_without_nodes_is_not_announced(self):
        *servers, worker = self.add_nodes(4)
        self.shell(f"kubectl label node {' '.join(node.name for node in servers)} server=true", f"kubectl label node {worker.name} edge=true",
                   f"helm install ananta deploy/helm --set 'pool={POOL},serverSelector.server=true,egress.enabled=false,controller.replicas=0' "
                   "--set 'announce[0].by=segment,announce[0].nodeSelectors[0].matchLabels.edge=true'")
        self.wait_for_managers(servers)
        self.wait(lambda: len(self.ask("host list")) == 4, "the worker has joined")
        self.wait_for_pools(default=[NONE])
        self.assertIn(f"the node {worker.name}: a pool", self.shell(f"kubectl -n {SYSTEM} logs ds/ananta-manager --all-pods -c site --tail -1"))
        self.shell(f"kubectl label node {worker.name} server=true")
        self.wait_for_pools(default=[{**SEGMENT, "muxes": [worker.name]}])
        self.shell(f"kubectl label node {worker.name} edge-", f"kubectl label node {servers[0].name} edge=true")
        self.wait_for_pools(default=[{**SEGMENT, "muxes": [servers[0].name]}])
        for node in servers:
            self.wait_for_ports(node, 7408)

    def test_the_port_of_bgp_leads_to_bird_until_another_program_listens(self):
        def fetch():
            return self.segment.client.run("curl", "-s", "-m", "5", f"http://{node.address}:179", check=False).stdout

        def rules():
            return node.run("nft", "list", "table", "inet", "ananta-egress", check=False).stdout

        only_connects = ROUTER.replace("local 192.0.2.1", "connect delay time 1; connect retry time 1; local 192.0.2.1 port 1179")
        (self.scratch / "bird.conf").write_text(only_connects, encoding="ascii")
        self.start_program("bird", self.segment.router, "bird", "-f", "-c", "bird.conf", "-s", "bird.ctl")
        self.install(1, BGP, "pool=203.0.113.16/28")
        [node] = self.nodes
        self.wait_for_ports(node, 7408, 7409)
        self.assertIn("7409", rules())
        self.assertNotIn("7408", rules())
        other = self.start_program("other", node, "python3", "-m", "http.server", "179")
        self.wait(lambda: "Directory listing" in fetch(), "the other program has the port")
        other.kill()
        self.wait(lambda: "7409" in rules(), "BIRD has it again")
        self.shell(f"kubectl -n {SYSTEM} delete daemonset ananta-egress")
        self.wait(lambda: not rules(), "no redirect outlives the pod")

    def test_a_pool_outside_the_subnet_stays_off_the_segment_if_the_muxes_have_routes_of_their_own(self):
        self.install(1, "pools.far.addresses=203.0.113.16/28")
        self.wait_for_pools(default=[], far=[SEGMENT])
        self.change_values("mux.config.routes.interface=ananta-own,mux.config.routes.table=100")
        self.wait_for_pools(default=[], far=[])

    def test_an_installation_that_has_begun_with_8443_and_179_keeps_them(self):
        def apply(chart, more=""):
            self.shell(f"helm template ananta {chart} --set 'pool={POOL},{BGP}{more}' | kubectl apply -f -", f"kubectl -n {SYSTEM} rollout status daemonset")

        binaries = build("0.7.0")
        subprocess.run(["cmake", "--build", os.path.dirname(binaries), "--target", "ananta-kubernetes"], stdout=subprocess.DEVNULL, check=True)
        self.pack_image(os.path.dirname(binaries), "old.tar")
        [first] = self.add_nodes(1)
        first.kubelet.shell(f"ctr -n k8s.io images import {self.scratch}/old.tar")
        apply(pathlib.Path(binaries).parents[2] / "deploy/helm", ",compatibility.release=0.5.0")
        schema = self.ask("cluster status")["replicas"][0]["counters"]["schema"]
        apply("deploy/helm")
        self.add_nodes(1)
        for node in self.nodes:
            self.wait_for_ports(node, 179, 8443)
        self.wait_for_managers(self.nodes)
        self.assertEqual(self.ask("cluster status")["replicas"][0]["counters"]["schema"], schema)
        apply("deploy/helm", ",announce=segment")
        self.wait_for_pools(default=[SEGMENT])
