"""Pools on further NICs and subnets of two bare servers, which have a strict rp_filter.

    eth0   the site's segment, on which the router also has 10.8.0.0/24 and fd08::/64
    eth1   a DMZ, 10.9.0.0/24 and fd09::/64, with the router and a visitor
    eth2   10.7.0.0/24 and fd07::/64, with the router. The servers have no address there, and get the NIC later
"""

import json
import os
import socket
import unittest

from bare_machines import POOL, Node, Segment
from classes import long_tier
from harness import Labs, eventually, namespaces
from machine import kernel_state
from setns import inside
from test_bare_site import FILE_BYTES, Held, bracketed, curl, wait_for_answers
from test_segment import vip_document

INTERNAL = "192.0.2.240"
DMZ, FURTHER, BARE = ((f"10.{n}.0.240", f"fd0{n}::f0") for n in (9, 8, 7))


def mac_of(server, nic):
    return server.mac if nic == "eth0" else f"02:a3:00:00:0{nic[-1]}:{server.mac[-2:]}"


def cached_mac(node, nic, vip):
    return next((entry.get("lladdr") for entry in json.loads(node.run("ip", "-j", "neighbour", "show", vip, "dev", nic).stdout)), None)


def resolve(node, nic, vip):
    """The MAC address that answers there, or None after three requests."""
    node.ip(f"neighbour flush to {vip} dev {nic} nud all", f"neighbour replace {vip} dev {nic} use")
    eventually(lambda: "INCOMPLETE" not in node.run("ip", "neighbour", "show", vip, "dev", nic).stdout, "the kernel has asked")
    return cached_mac(node, nic, vip)


@long_tier
class PoolInterfaces(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.router, self.remote = self.segment.router, self.segment.remote
        self.first, self.second = self.servers = [self.segment.add_server() for _ in range(2)]
        self.router.run("sysctl", "-qew", "net.ipv4.conf.all.rp_filter=2", "net.bridge.bridge-nf-call-iptables=0", "net.bridge.bridge-nf-call-ip6tables=0")
        self.router.ip(*(f"link add {nic} up address 02:a3:00:00:0{nic[-1]}:01 type bridge mcast_snooping 0" for nic in ("eth1", "eth2")))
        for nic, n in ("eth0", 8), ("eth1", 9), ("eth2", 7):
            self.router.ip(f"address add 10.{n}.0.1/24 dev {nic}", f"address add fd0{n}::1/64 dev {nic} nodad")
        self.visitor = Node(self.segment.prefix, "visitor", 50, ("10.9.0.", "fd09::"))
        self.segment.callback(self.visitor.delete)
        self.visitor.create()
        self.visitor.plug_into(self.router, "master eth1")
        for n, server in enumerate(self.servers, 11):
            self.plug(server, "eth1")
            server.ip(f"address add 10.9.0.{n}/24 dev eth1", f"address add fd09::{n}/64 dev eth1 nodad")
        self.first.anantactl("init", "--pool", POOL)
        self.second.join(self.first)

    def plug(self, server, nic):
        self.router.ip(f"link add {server.name}{nic} up master {nic} type veth peer name {nic} address {mac_of(server, nic)} netns {server.namespace}")
        server.ip(f"link set {nic} up")

    def make_pool(self, name, vips, *options):
        self.first.anantactl("pool", "create", name, f"{vips[0]}/29", f"{vips[1]}/124", "--announce", "segment", *options)

    def publish(self, vips, as_is=False, **fields):
        def document(vip):
            dips = [{"dip": server.address6 if ":" in vip else server.address, **({} if as_is else {"port": 8080})} for server in self.servers]
            endpoint = {"name": "web", "protocol": "tcp", "probe": "none", "port": 8080 if as_is else 80, "dips": dips, "as_is": as_is}
            return {"vip": vip, "tenant": "default", "endpoints": [endpoint], **fields}

        self.first.anantactl("apply", "-f", "-", stdin=json.dumps([document(vip) for vip in vips]))

    def wait_until_served(self, clients, vips):
        for client in clients:
            for vip in vips:
                wait_for_answers(client, vip, self.servers)

    def findings(self):
        return json.loads(self.first.anantactl("-o", "json", "status", check=False).stdout)["findings"]

    def wait_until_well(self):
        eventually(lambda: self.assertEqual(self.findings(), []) is None, "all is well", 90)

    def wait_for_trouble(self, *words):
        def is_reported():
            texts = [" ".join(map(str, found.values())) for found in self.findings() if found["what"] == "interface-unusable"]
            assert any(all(word in text for word in words) for text in texts), texts
            return True

        eventually(is_reported, f"status says {words}")

    def wait_for_announcement(self, vips, nic, mac):
        """The router sends nothing meanwhile."""
        eventually(lambda: {cached_mac(self.router, nic, vip) for vip in vips} == {mac}, f"{mac} announces {vips}")

    def assert_answered_only_on(self, vips, *nics):
        for vip in vips:
            for nic in "eth0", "eth1", "eth2":
                expected = [mac_of(server, nic) for server in self.servers] if nic in nics else [None]
                eventually(lambda nic=nic, vip=vip, macs=expected: resolve(self.router, nic, vip) in macs, f"{expected} for {vip} on {nic}")

    def test_a_dmz_and_a_further_subnet_are_served_and_kept_apart(self):
        self.make_pool("dmz", DMZ)
        self.make_pool("further", FURTHER)
        self.publish([INTERNAL, *DMZ, *FURTHER])
        self.wait_until_served([self.remote], [INTERNAL, *DMZ, *FURTHER])
        self.assert_answered_only_on(DMZ, "eth1")
        self.assert_answered_only_on([INTERNAL, FURTHER[1]], "eth0")

        # From here on, the DMZ's replies must leave by eth1.
        self.router.run("nft", f"""table inet strict {{ chain sources {{ type filter hook prerouting priority 0
            iifname eth0 ip saddr {DMZ[0]} drop; iifname eth0 ip6 saddr {DMZ[1]} drop; }}; }}""")
        self.wait_until_served([self.visitor, *self.servers], DMZ)
        self.first.ip("route add default via 10.9.0.1 metric 2000", "route add default via fd09::1 metric 2000")
        self.second.ip("route add default via 10.9.0.1 table 100", "route add default via fd09::1 table 100")
        self.wait_until_served([self.remote], [INTERNAL, *DMZ])
        text = os.urandom(FILE_BYTES // 2).hex()
        for vip in DMZ:
            self.assertEqual(curl(self.visitor, vip, "/whoami"), self.visitor.address6 if ":" in vip else self.visitor.address)
            self.assertTrue(curl(self.visitor, vip, "/files/f", "--upload-file", "-", f"http://{bracketed(vip)}/files/f", stdin=text) == text)
        with Held([self.visitor, self.remote, Node(self.segment.prefix, self.first.name)], DMZ, 120) as held:
            held.read("at their start")
            for server in self.servers:
                for program in "ananta-mux", "ananta-agent":
                    server.systemctl("restart", program)
                    held.assert_whole(f"{program} of {server.name} has restarted")
        self.wait_until_well()
        self.assertNotIn("FAIL", self.second.anantactl("doctor", "--local", check=False).stdout)

        self.first.run("sysctl", "-qw", "net.ipv4.ip_forward=1")
        self.visitor.ip(f"route add {INTERNAL} via 10.9.0.11")
        self.assertNotEqual(self.visitor.run("curl", "-s", "--max-time", "1", INTERNAL, check=False).returncode, 0)
        eventually(lambda: self.first.ask("mux", "show", "server1")["counters"]["segment_wrong_interface"], "the mux counts the drop")

        self.second.systemctl("stop", "ananta-mux", "ananta-agent")
        for program in "ananta-mux", "ananta-agent":
            self.second.run(program, "--clean-up")
        self.assertEqual([line for line in kernel_state(self.second.namespace) if "ananta" in line], [])

    def test_a_server_that_is_its_own_client_may_send_first_after_a_restart(self):
        self.make_pool("dmz", DMZ)
        self.servers = [self.first]
        self.publish(DMZ)
        self.wait_until_served([self.first], DMZ)
        self.first.systemctl("stop", "nginx")
        with inside(f"{namespaces.NETNS_DIR}/{self.first.namespace}"):
            listener = self.enterContext(socket.create_server(("::", 8080), family=socket.AF_INET6, dualstack_ipv6=True))
            ends = [(self.enterContext(socket.create_connection((vip, 80), 30)), self.enterContext(listener.accept()[0])) for vip in DMZ]
        self.first.systemctl("restart", "ananta-agent")
        for client, server in ends:
            server.sendall(b"news")
            self.assertEqual(client.recv(4), b"news")

    def test_vips_follow_interfaces_that_appear_fail_and_change(self):
        self.make_pool("bare", BARE, "--interfaces", "eth2")
        self.publish(BARE)
        self.wait_for_trouble("mux server1", "eth2", "no such interface")
        self.assert_answered_only_on(BARE[:1])

        self.plug(self.first, "eth2")
        self.wait_until_served([self.remote], BARE)
        self.wait_for_announcement(BARE, "eth2", mac_of(self.first, "eth2"))
        self.wait_for_trouble("host server2", "eth2", "no such interface")
        self.assertIn("ff02::1:ff00:f0", self.first.run("ip", "maddress", "show", "dev", "eth2").stdout)
        self.first.ip("link set eth2 address 02:a3:00:00:99:99")
        self.wait_for_announcement(BARE, "eth2", "02:a3:00:00:99:99")
        self.first.ip("link delete eth2")
        for server in self.servers:
            self.plug(server, "eth2")
        self.wait_until_well()

        for serve in "all", "holder":
            self.publish(BARE, serve=serve)
            for lost, other in self.servers, self.servers[::-1]:
                self.router.ip(f"link set {other.name}eth2 up", f"link set {lost.name}eth2 down")
                for vip in BARE:
                    wait_for_answers(self.remote, vip, self.servers if serve == "all" else [other])
                self.wait_for_trouble(f"mux {lost.name}", "no carrier")
        self.router.ip("link set server2eth2 up")
        self.publish(BARE)

        self.first.anantactl("pool", "set", "bare", "--announce", "segment", "--interfaces", "eth0,eth1,absent")
        self.assert_answered_only_on(BARE, "eth0", "eth1")
        self.assertEqual(self.first.run("tc", "filter", "show", "dev", "eth2", "ingress").stdout, "")
        self.wait_until_well()

        self.second.ip("link add br-dmz up address 02:a3:00:00:99:98 type bridge", "link set eth2 master br-dmz")
        self.first.anantactl("pool", "set", "bare", "--announce", "segment", "--interfaces", "br-dmz")
        self.wait_until_served([self.remote], BARE)
        for server in self.servers:
            self.first.anantactl("pool", "set", "bare", "--announce", "segment", "--interfaces", "eth1", "--muxes", server.name)
            self.wait_for_announcement(BARE, "eth1", mac_of(server, "eth1"))

    def test_only_a_connected_mux_on_the_vips_link_answers_and_no_kernel_does(self):
        self.make_pool("dmz", DMZ)
        self.publish(DMZ, as_is=True)
        for server in self.servers:
            server.ip(*(f"address add {vip} dev lo" for vip in DMZ))
        for vip in DMZ:
            eventually(lambda vip=vip: len(set(curl(self.visitor, vip, ":8080/[1-40]", "--header", "Connection: close").split())) == 2, "both serve")
        self.assert_answered_only_on(DMZ, "eth1")
        self.wait_until_well()
        for lost, other in self.servers, self.servers[::-1]:
            with self.segment.partition(lost):
                self.wait_for_announcement(DMZ, "eth1", mac_of(other, "eth1"))
                eventually(lambda other=other: {resolve(self.router, "eth1", vip) for vip in DMZ * 8} == {mac_of(other, "eth1")}, "one server answers")
            self.wait_until_well()
        self.first.ip("link delete eth1")
        self.wait_for_announcement(DMZ, "eth1", mac_of(self.second, "eth1"))
        self.first.anantactl("pool", "set", "dmz", "--announce", "segment", "--interfaces", "eth0")
        self.assert_answered_only_on(DMZ, "eth0")


@long_tier
class DedicatedUplink(unittest.TestCase):
    def test_it_serves_a_further_subnet_and_reports_another_interface(self):
        lab = Labs.make("n", managers=1, muxes=1, hosts=1, vms=1).up()
        self.addCleanup(lab.down)
        nic = json.loads(lab.exec("router1", "ip", "-j", "route", "get", "10.0.0.240").stdout)[0]["dev"]
        lab.exec("router1", "ip", "-batch", "-", stdin=f"address add 10.8.0.1/24 dev {nic}\naddress add fd08::1/64 dev {nic} nodad\n")
        lab.anantactl("pool", "create", "further", f"{FURTHER[0]}/29", f"{FURTHER[1]}/124", "--announce", "segment")
        for vip in FURTHER:
            lab.apply(vip_document(vip))
            eventually(lambda vip=vip: lab.exec("client1", "curl", "-fsS", "--max-time", "2", f"http://{bracketed(vip)}/").stdout, f"{vip} answers")
            self.assertIn(lab.mac("mux1"), lab.exec("router1", "ip", "neighbour", "show", vip).stdout)
        lab.anantactl("pool", "set", "further", "--announce", "segment", "--interfaces", "eth1")
        eventually(lambda: "interface-unusable" in [found["what"] for found in lab.ask("status", check=False)["findings"]], "status reports it")
        self.assertEqual(lab.counters("mux", "mux1")["segment_vips_held"], 0)
