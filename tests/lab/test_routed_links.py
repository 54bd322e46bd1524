"""A mux and a host with two routed links each lose one of them under load."""

import json
import pathlib
import unittest

from classes import long_tier, sharp
from harness import TOOLS, Labs, dip, dip6, document, endpoint, eventually
from link_faults import DEGRADED, VIP, VIP6, Load, degraded, report, wait_degraded

import configs
import topology

NODES = {"mux1": ("mux", 1), "host1": ("agent", 2)}
LINKS = (1, 2)
SESSION = """protocol bgp {name} {{
  local {router} as {router_as}; neighbor {node} as {node_as}; direct; bfd on; ttl security on; connect delay time 1; error wait time 1, 2;
  graceful restart off; ipv4 {{ import all; export none; }}; ipv6 {{ import all; export none; }};
}}
"""


class Site:
    """A lab whose mux and host have the links up1 and up2 to the router. Each cable passes a bridge of its own, where it can fail."""

    def __init__(self, lab, uplink, workers):
        self.lab = lab
        self.uplink = uplink
        self.workers = workers

    def ip(self, node, *lines):
        self.lab.exec(node, "ip", "-batch", "-", stdin="\n".join(lines) + "\n")

    def lay_cable(self, node, link):
        """Returns the link's part of the node's configuration."""
        name, number = f"{node}-{link}", f"{NODES[node][1]}{link}"
        net, net6 = f"10.2.{number}.", f"2001:db8:2:{number}::"
        sizes = f"mtu 1600 numrxqueues {self.workers} numtxqueues {self.workers}"
        self.ip("fabric", f"link add b{name} up type bridge mcast_snooping 0",
                f"link add n{name} {sizes} master b{name} up type veth peer name up{link} {sizes} netns {self.lab.prefix}-{node}",
                f"link add r{name} mtu 1600 master b{name} up type veth peer name {name} mtu 1600 netns {self.lab.prefix}-router1")
        if self.uplink.get("driver") != "auto":
            self.lab.exec("fabric", "ethtool", "-K", f"n{name}", "tx", "off", "txvlan", "off")
        if "vlan" in self.uplink:
            self.lab.exec("fabric", "python3", f"{TOOLS}/vlan_trunk.py", f"n{name}", self.uplink["vlan"])
        self.ip("router1", f"link set {name} up", f"address add {net}0/31 dev {name}", f"address add {net6}1/64 dev {name}")
        self.ip(node, f"link set up{link} arp off up")
        port = {"interface": f"up{link}"} if "driver" in self.uplink else {"device": f"net_af_packet{link},iface=up{link}"}
        return {**port, "address": f"{net}1/31", "address6": f"{net6}2/64", "gateways": [f"{net}0", f"{net6}1"]}

    def rewire(self, node):
        """Returns the router's sessions: over IPv4 on the first link, and over IPv6 on the second."""
        program, number = NODES[node]
        path = pathlib.Path(self.lab.directory, node, f"{program}.json")
        config = json.loads(path.read_text(encoding="utf-8"))
        links = [self.lay_cable(node, link) for link in LINKS]
        ends = [(links[0]["gateways"][0], links[0]["address"]), (links[1]["gateways"][1], links[1]["address6"])]
        del config["gateways"]
        config.update(address=f"10.0.9.{number}/32", address6=f"2001:db8:9::{number}/128", uplink={**self.uplink, "links": links}, workers=self.workers)
        if "driver" not in self.uplink:
            config["uplink"]["busy_poll"] = False  # all nodes share the machine's CPUs
        config["bgp"]["peers"] = [{"name": f"tor{i}", "address": router, "as": topology.ROUTER_AS} for i, (router, _) in enumerate(ends)]
        config["bgp"]["bfd"] = True
        path.write_text(json.dumps(config), encoding="utf-8")
        return "".join(SESSION.format(name=f"{node}_{i}", router=router, router_as=topology.ROUTER_AS, node=own.split("/")[0], node_as=config["bgp"]["as"])
                       for i, (router, own) in enumerate(ends))

    def build(self):
        lab = self.lab
        for vip, family in ((VIP, 4), (VIP6, 6)):
            lab.apply(document(vip, endpoint(["vm1-1"], family=family),
                               *(endpoint(["vm1-1"], Load.PORT, Load.PORT, kind, kind, family) for kind in ("tcp", "udp"))))
        bird = configs.BIRD_COMMON.format(address="10.0.0.1", interface="*", bfd_ms=100, multiplier=3)
        bird += "".join(f"protocol kernel {{ merge paths on; ipv{family} {{ export all; }}; }}\n" for family in (4, 6))
        pathlib.Path(lab.directory, "router1", "bird.conf").write_text(bird + "".join(map(self.rewire, NODES)), encoding="utf-8")
        self.ip("mgr1", "route add default via 10.0.0.1")
        lab.restart("router1")
        for node, (_, number) in NODES.items():
            lab.kill(node)
            lab.anantactl(node[:-1], "set", node, "--address", f"10.0.9.{number},2001:db8:9::{number}")
            lab.start(node)
        for address in (dip("vm1-1"), dip6("vm1-1")):
            Load.serve(lab, address)
        self.wait_whole()
        for vip in (VIP, VIP6):
            eventually(lambda vip=vip: lab.http(vip, timeout=1)["answers"], f"{vip} answers")

    def wait_whole(self):
        for address in (VIP, "10.0.9.1", "10.0.9.2", "10.1.1.11", VIP6, "2001:db8:9::1", "2001:db8:9::2", "2001:db8:1:1::11"):
            command = ("ip", "-6" if ":" in address else "-4", "route", "show", address)
            eventually(lambda command=command: self.lab.exec("router1", *command).stdout.count("via") == 2, f"two routes lead to {address}")
        eventually(lambda: self.lab.is_well() and not degraded(self.lab), "no node is degraded")

    def set_fault(self, link, fault, is_on):
        """`fault` is "carrier", or the ends whose frames vanish: "n" for the node's, "r" for the router's."""
        if fault == "carrier":
            self.ip("fabric", *(f"link set {end}{node}-{link} {'down' if is_on else 'up'}" for end in "nr" for node in NODES))
            return
        ports = ", ".join(f'"{end}{node}-{link}"' for end in fault for node in NODES)
        rules = f"table bridge cut {{\nchain forward {{\ntype filter hook forward priority 0\niifname {{ {ports} }} drop\n}}\n}}\n"
        self.lab.exec("fabric", "nft", "-f", "-", stdin=rules if is_on else "delete table bridge cut\n")


class RoutedLinks(unittest.TestCase):
    def make_site(self, workers=1, **uplink):
        lab = Labs.make("r", managers=1, muxes=1, hosts=1, vms=1).up("--host-bgp", "--driver", "af_packet")
        self.addCleanup(lab.down)
        site = Site(lab, uplink, workers)
        site.build()
        return site

    @sharp
    def test_connections_outlast_a_link_that_fails_silently_and_status_shows_it(self):
        site = self.make_site(driver="auto")
        lab = site.lab
        eventually(lambda: [(u["name"], u["ipv4"], u["ipv6"]) for node in NODES for u in lab.ask(node[:-1], "show", node)["uplinks"]]
                   == [("up1", "passed", "passed"), ("up2", "passed", "passed")] * 2, "each link is proved")
        loads = [Load(lab, VIP), Load(lab, VIP6)]
        site.set_fault(1, "nr", True)
        wait_degraded(lab, "up1")
        eventually(lambda: "router tor0: 2 nodes get no answer from it" in lab.anantactl("status", check=False).stdout, "the text names the links' router")
        eventually(lambda: lab.anantactl("metrics").stdout.count(f'trouble="{DEGRADED}"}} 1') == 2, "the metrics have both nodes")
        eventually(lambda: {e["object"] for e in lab.ask("events") if e["what"] == DEGRADED} == set(NODES), "both have an event")
        for load in loads:
            load.finish()
        site.set_fault(1, "nr", False)
        site.wait_whole()

    def check_pauses(self, **kind):
        site = self.make_site(**kind)
        for link, fault in ((1, "carrier"), (2, "nr"), (1, "n"), (2, "r")):
            loads = [Load(site.lab, VIP), Load(site.lab, VIP6)]
            site.set_fault(link, fault, True)
            wait_degraded(site.lab, f"up{link}")
            for vip in (VIP, VIP6):
                self.assertEqual(site.lab.http(vip, 20)["answers"], {"vm1-1": 20})
            site.set_fault(link, fault, False)
            site.wait_whole()
            pauses_ms = [load.finish() for load in loads]
            report(f"{kind} up{link} {fault}", pauses_ms)
            self.assertLess(max(network for network, _ in pauses_ms), 1000, fault)
        site.set_fault(1, "carrier", True)
        for node in NODES:
            site.lab.kill(node, "TERM")
            site.lab.start(node)
        wait_degraded(site.lab, "up1")
        eventually(lambda: site.lab.http(VIP, 20, timeout=1)["answers"] == {"vm1-1": 20}, "both serve after a start with one link")
        self.assertEqual(site.lab.checksum_of(site.lab.start_download(VIP, "/big")), site.lab.big_checksum())

    @long_tier
    def test_devices_of_dpdk_fail_over_after_the_addresses_were_flushed(self):
        site = self.make_site()
        for node, tap in (("mux1", "mux0"), ("host1", "host0")):
            site.ip(node, f"address flush dev {tap} scope global")
            for far, own in (("10.0.0.11", "10.0.9."), (f"{topology.FABRIC6}::11", "2001:db8:9::")):
                eventually(lambda n=node, far=far, own=own: f"src {own}" in site.lab.exec(n, "ip", "route", "get", far).stdout, f"{node} sends from {own}")
        site.wait_whole()
        load = Load(site.lab, VIP)
        site.set_fault(1, "nr", True)
        wait_degraded(site.lab, "net_af_packet1")
        load.finish()

    @long_tier
    def test_pauses_are_under_a_second_with_large_frames(self):
        self.check_pauses(driver="auto")

    @long_tier
    def test_pauses_are_under_a_second_with_af_xdp_in_a_vlan(self):
        self.check_pauses(driver="af_xdp", vlan=100)

    @long_tier
    def test_pauses_are_under_a_second_with_two_workers(self):
        self.check_pauses(driver="af_packet", workers=2)
