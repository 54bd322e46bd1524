"""Conditions, plans and `status` say why an address is out of reach, and MetalLB's objects give values that work."""

import json
import subprocess

from classes import long_tier
from harness import eventually
from kubernetes.case import KubernetesTest
from kubernetes.chart import ChartTest
from kubernetes.cluster import SYSTEM
from machine import BUILD

ROUTER = """
router id 192.0.2.1;
protocol device { }
protocol kernel { ipv4 { export where source = RTS_BGP; }; }
protocol bgp { local 192.0.2.1 as 65000; neighbor 192.0.2.11 as 65001; direct; error wait time 1, 2; ipv4 { import all; export none; }; }
"""


def metallb(kind, name, **spec):
    return {"apiVersion": "metallb.io/v1beta1", "kind": kind, "metadata": {"name": name}, "spec": spec}


@long_tier
class Reach(KubernetesTest):
    spoils_site = True

    def wait_says(self, name, reason, words):
        def says():
            condition = self.condition(name)
            assert condition["reason"] == reason and words in condition["message"], condition
            return True

        eventually(says, f"{name} says {words}")

    def plan(self):
        done = self.lab.anantactl("-o", "json", "kubernetes", "plan", "prod", "--pool", "public", stdin=json.dumps(self.api.list("services")), check=False)
        [row] = json.loads(done.stdout)
        return done.returncode, row["outcome"], " ".join(row["notes"])

    def unannounced(self):
        findings = self.lab.ask("status", check=False)["findings"]
        return [json.dumps(one) for one in findings if one["what"] == "vip-unannounced"]

    def begin(self):
        self.add_pod("a", self.add_node("server1", proxy=None), runs=False)
        self.start_controller()

    def test_all_views_name_what_a_pool_lacks(self):
        self.lab.anantactl("pool", "set", "public", "--announce", "none")
        for command in "add br9 type bridge", "add port9 up master br9 type veth peer name end9", "set end9 up":
            self.lab.exec("server1", "ip", "link", *command.split())
        self.begin()
        self.add_service("web")
        [address] = self.addresses("web")
        for options, words in (("none", "no advertisement"), ("bgp --muxes nobody", "selects no mux"), ("bgp --peers nobody", "has a BGP peer"),
                               ("segment --interfaces nothing", "are missing")):
            self.lab.anantactl("pool", "set", "public", "--announce", *options.split())
            self.wait_says("web", "Unreachable", words)
            self.assertIn("pools.public.announce", self.condition("web")["message"])
            self.assertRegex(str(self.plan()), f"5, 'unreachable', .*{words}")
            [finding] = self.unannounced()
            self.assertIn(words, finding)
            self.assertIn(words, self.lab.anantactl("vip", "show", address).stdout)
            self.assertIn(words, self.lab.anantactl("explain", f"{self.client}:1234", f"{address}:80", check=False).stdout)
            other = json.dumps({"vip": address.rsplit(".", 1)[0] + ".30", "tenant": "prod", "reserved": True})
            done = self.lab.anantactl("vip", "apply", "--dry-run", "-f", "-", stdin=other, check=False)
            self.assertIn(words, done.stdout + done.stderr)

        for interface, reason, outcome in ("end9", "Ready", "keeps"), ("port9", "Unreachable", "unreachable"):
            self.lab.anantactl("pool", "set", "public", "--announce", "segment", "--interfaces", interface)
            self.wait_says("web", reason, address)
            self.assertEqual(self.plan()[1], outcome)

        self.lab.anantactl("pool", "set", "public", "--announce", "bgp", "--muxes", "server2")
        self.wait_says("web", "Ready", "serves")
        self.assertEqual((self.plan(), self.unannounced()), ((0, "keeps", ""), []))
        self.assertIn("announce bgp: from server2\n", self.lab.anantactl("vip", "show", address).stdout)
        for mux in "server1", "server2":
            done = self.lab.anantactl("mux", "drain", mux, "--dry-run", check=False)
            self.assertEqual(address in done.stdout + done.stderr, mux == "server2", done)
        self.assertIn(address, self.lab.anantactl("mux", "drain", "server2").stderr)
        self.wait_says("web", "Unreachable", "selects no mux")
        self.assertEqual(len(self.unannounced()), 1)

    def test_a_routed_address_of_the_muxes_subnet_is_ready_before_any_client_comes(self):
        self.lab.exec("router1", "ip", "route", "add", "10.0.0.150", "via", "10.0.0.201")  # its filter refuses the muxes' route
        self.lab.anantactl("pool", "create", "lan", "10.0.0.150", "--tenants", "prod")
        self.begin()
        self.add_service("web", {"ananta.io/pool": "lan"})
        self.wait_says("web", "Ready", "pools.lan.announce=segment")
        self.assertEqual(self.addresses("web"), ["10.0.0.150"])
        self.assertRegex(str(self.plan()), "0, 'keeps', .*pools.lan.announce=segment")


@long_tier
class Migration(ChartTest):
    def test_the_printed_values_serve_a_lan_pool_and_a_bgp_pool(self):
        def outcomes():
            (self.scratch / "input.json").write_text(json.dumps(objects + self.api.list("services")), "ascii")
            plan = f"kubectl -n {SYSTEM} exec -i ds/ananta-manager -- anantactl kubernetes plan kubernetes <{self.scratch}/input.json"
            return self.shell(f"{plan} || true")

        objects = [metallb("IPAddressPool", "lan", addresses=["192.0.2.240/29"]), metallb("L2Advertisement", "lan", ipAddressPools=["lan"]),
                   metallb("IPAddressPool", "public", addresses=["203.0.113.0/28"], autoAssign=False),
                   metallb("BGPAdvertisement", "public", ipAddressPools=["public"], peers=["tor-1"]),
                   metallb("BGPPeer", "tor-1", myASN=65001, peerASN=65000, peerAddress="192.0.2.1")]
        addresses = {"inner": "192.0.2.243", "outer": "203.0.113.0"}
        values = subprocess.check_output([f"{BUILD}/bin/anantactl", "kubernetes", "values"], input=json.dumps(objects), text=True)
        (self.scratch / "values.yaml").write_text(values, "ascii")
        (self.scratch / "bird.conf").write_text(ROUTER, "ascii")
        self.start_program("bird", self.segment.router, "bird", "-f", "-c", "bird.conf", "-s", "bird.ctl")
        self.add_nodes(1)
        self.start_web(1)
        for name, address in addresses.items():
            self.add_service(name, loadBalancerClass=None)
            self.api.patch("services", f"{name}/status", {"status": {"loadBalancer": {"ingress": [{"ip": address}]}}})

        self.shell(f"helm install ananta deploy/helm -f {self.scratch}/values.yaml")
        self.wait(lambda: self.assertRegex(outcomes(), r"lan +keeps\n.*public +keeps\n\n# ") is None, "the plan finds no difference")
        self.assertIn(values.strip(), outcomes())
        self.change_values("defaultClass=true")
        for name, address in addresses.items():
            self.wait_ready(name)
            self.assertEqual(self.wait_for_service(name), address)

        self.shell(f"helm upgrade ananta deploy/helm -f {self.scratch}/values.yaml --set 'defaultClass=true,bgp.peers[0].ttl_security=true'")
        self.wait(lambda: self.assertIn("ttl_security=false", self.condition("outer")["message"]) is None, "the condition names the value")
        self.wait_ready("inner")
        self.assertRegex(outcomes(), r"(?s)lan +keeps\n.*public +unreachable\n.*only the site uses TTL security")
