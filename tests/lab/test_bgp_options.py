"""Communities, a routing daemon that is already on the machine, and graceful restarts towards BIRD."""

import json
import pathlib
import re
import unittest

from classes import long_tier
from harness import Labs, dip, document, endpoint, eventually, frr, lifecycle

import topology

GUIDE = pathlib.Path(__file__).parents[2] / "docs/guides/bgp.md"
VIP = "203.0.113.10"


@long_tier
class Options(unittest.TestCase):
    def setUp(self) -> None:
        self.lab = Labs.make("o", managers=1, muxes=2, hosts=1, vms=1).up("--host-bgp", "--driver", "auto")
        self.addCleanup(self.lab.down)
        self.lab.apply(document(VIP, endpoint(["vm1-1"])))
        self.lab.wait_announced(VIP)

    def route(self, address: str) -> str:
        return str(self.lab.birdc("router1", "show", "route", "all", f"{address}/32", check=False))

    def test_a_reload_changes_communities_and_keeps_the_session(self) -> None:
        path = pathlib.Path(self.lab.directory, "mux1/mux.json")
        config = json.loads(path.read_text(encoding="utf-8"))
        connection = self.lab.exec("mux1", "ss", "-Htn", "( sport = 179 or dport = 179 )").stdout.split()[3:]
        for block, community, shown in (config["bgp"], "65000:7", "(65000,7)"), (config["bgp"]["peers"][0], "4200000000:1:2", "(4200000000, 1, 2)"):
            block["communities"] = [community]
            path.write_text(json.dumps(config), encoding="utf-8")
            self.lab.exec("mux1", "ananta-mux", "--config", str(path), "--reload")
            eventually(lambda text=shown: text in self.route(VIP), f"the router sees {community}")
        self.assertIn("(65000,7)", self.route(VIP))
        self.assertEqual(self.lab.exec("mux1", "ss", "-Htn", "( sport = 179 or dport = 179 )").stdout.split()[3:], connection)

    def test_on_a_shared_uplink_a_prefix_outlives_the_agent_until_the_clean_up(self) -> None:
        path = pathlib.Path(self.lab.directory, "host1/agent.json")
        config = json.loads(path.read_text(encoding="utf-8"))
        clean_up = ("host1", "ananta-agent", "--config", str(path), "--clean-up")
        prefix = "10.1.9.9"  # this router accepts only single addresses
        self.lab.kill("host1", "TERM")
        self.lab.exec(*clean_up)
        self.lab.exec("host1", "nft", "flush", "ruleset")  # the lab keeps the kernel off a dedicated uplink
        self.lab.exec("host1", "ip", "link", "set", "eth0", "arp", "on")
        for address in config["address"], config["address6"]:
            self.lab.exec("host1", "ip", "address", "add", address, "dev", "eth0")
        config["bgp"]["restart_s"] = 30
        config.update(uplink={"interface": "eth0", "shared": True}, routes={"interface": "ananta-routes", "prefixes": [f"{prefix}/32"]})
        path.write_text(json.dumps(config), encoding="utf-8")
        for number in "TERM", "KILL":
            self.lab.start("host1")
            eventually(lambda: "via" in self.route(prefix) and "via" in self.route(dip("vm1-1")), "the host announces")
            self.lab.kill("host1", number)
            eventually(lambda: "via" not in self.route(dip("vm1-1")), "the route of a displaced VM ends")
            self.assertIn("via", self.route(prefix))
        self.lab.exec(*clean_up)
        eventually(lambda: "via" not in self.route(prefix), "the prefix is withdrawn")

    def replace_bird(self, node: str, program: str) -> None:
        directory = pathlib.Path(self.lab.directory, node)
        bgp = json.loads((directory / f"{program}.json").read_text(encoding="utf-8"))["bgp"]
        snippet = re.findall(r"```frr\n(.*?)```", GUIDE.read_text(encoding="utf-8"), re.S)[0].replace("bgp 65001", f"bgp {bgp['as']}")
        options = ("remote-as external", f"password {topology.BGP_PASSWORD}", "ttl-security hops 1", "timers connect 1")
        session = "".join(f" neighbor {bgp['peers'][0]['address']} {option}\n" for option in options)
        router_id = lifecycle.Lab(self.lab.prefix).node(node).address
        self.lab.birdc(node, "disable", "peer_router1", '"replaced"')
        self.lab.kill(node, program="bird")
        self.lab.configure(node, program, bgp={"external": True})
        directory /= "frr"
        directory.mkdir()
        frr.prepare(str(directory))
        (directory / "frr.conf").write_text(f"router bgp {bgp['as']}\n bgp router-id {router_id}\n no bgp ebgp-requires-policy\n{session}", encoding="utf-8")
        for daemon in "zebra", "bgpd":
            self.lab.spawn(node, *frr.command(daemon, str(directory)))
            frr.configure(daemon, str(directory))
        (directory / "snippet").write_text(snippet, encoding="utf-8")
        frr.vtysh(str(directory), "--inputfile", str(directory / "snippet"))

    def test_the_guides_frr_announces_for_a_mux_and_a_host(self) -> None:
        self.lab.birdc("mux2", "disable", "learn4")  # it only lets mux1 drain
        self.replace_bird("mux1", "mux")
        self.replace_bird("host1", "agent")
        eventually(lambda: "med: 200" in self.route(VIP) and "med: 200" in self.route(dip("vm1-1")), "FRR announces")
        eventually(lambda: self.lab.http(VIP, timeout=2)["errors"] == [], "the VIP answers")
        eventually(lambda: self.assertEqual(self.lab.ask("status", check=False)["findings"], []) is None, "all is well")
        self.lab.spawn("client1", "ping", "-q", "-i0.05", "-w120", VIP)  # a mux without traffic ends its drain
        self.lab.anantactl("mux", "drain", "mux1")
        eventually(lambda: "(65535,0)" in self.route(VIP), "the route says that the mux drains")
        self.lab.anantactl("mux", "undrain", "mux1")
        eventually(lambda: "med: 200" in self.route(VIP), "the route is as before")
        self.lab.anantactl("vip", "delete", VIP)
        self.lab.wait_announced(VIP, [])

    def test_a_bird_router_with_graceful_bfd_keeps_a_hosts_routes(self) -> None:
        def is_up() -> bool:
            self.assertIn(" Up ", self.lab.birdc("host1", "show", "bfd", "sessions"))
            self.assertNotIn("restart active", self.lab.birdc("router1", "show", "protocols", "all"))
            return "Established" in self.lab.birdc("host1", "show", "protocols") and "via" in self.route(dip("vm1-1"))

        path = pathlib.Path(self.lab.directory, "router1/bird.conf")
        path.write_text(path.read_text(encoding="utf-8").replace("bfd on", "bfd graceful").replace("graceful restart off;", ""), encoding="utf-8")
        self.lab.birdc("router1", "configure")
        self.lab.birdc("host1", "restart", "peer_router1")
        for program in "ananta-agent", "bird":
            eventually(is_up, "the session is up")
            self.lab.kill("host1", "TERM", program)
            eventually(lambda: "graceful restart active" in self.lab.birdc("router1", "show", "protocols", "all"), "the router helps")
            eventually(lambda: " Down " in self.lab.birdc("router1", "show", "bfd", "sessions"), "BFD is down")
            self.assertIn("via", self.route(dip("vm1-1")))
            self.lab.start("host1", program)
