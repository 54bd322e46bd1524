"""Packets between a mux and a server on one segment: without a tunnel where that works, and in one pass through the server."""

import socket

from classes import in_ci, long_tier
from harness import DEADLINE_S, eventually
from test_flow_cache import CacheTest
from test_sharing import CLIENT, ONE, PROGRAMS, TWO, socket_in

ETH_P_ALL = 3


class ForwardingTest(CacheTest):
    """The mux of server2 gets the clients, and server1 has the service."""

    def setUp(self):
        super().setUp()
        self.listen()
        self.publish(mux=TWO)

    def count(self, name, mux="server2"):
        return self.lab.counters("mux", mux)[name]

    def path(self, vip):
        return self.lab.ask("vip", "show", vip, "--verbose")["status"]["traffic"]["kernel"].get("path", {})

    def wait_by_mac(self, ends, mux="server2"):
        before = self.count("mac_forwarded_packets", mux)
        eventually(lambda: self.talk(ends) or self.count("mac_forwarded_packets", mux) > before + 50, "the packets need no tunnel")
        return ends

    def drop_frames_without_a_tunnel(self):
        """As a cloud's check of addresses does."""
        self.lab.exec("fabric", "nft", "-f", "-", stdin=f"""table bridge provider {{ chain frames {{ type filter hook forward priority 0
            iifname server2 ip daddr {self.vips[0]} drop; iifname server2 ip6 daddr {self.vips[1]} drop; }}; }}""")


@in_ci
class OneSegment(ForwardingTest):
    def test_connections_need_no_tunnel_until_the_network_drops_such_frames(self):
        streams = [self.wait_by_mac(self.connect(vip)) for vip in self.vips]
        for vip, ends in zip(self.vips, streams):
            self.assert_carries(ends, 1 << 20)
            self.assertEqual(self.path(vip)["name"], "mac")
        self.assertIn("path     mac: ", self.lab.anantactl("vip", "show", self.vips[0]).stdout)
        self.assertEqual(self.count("forwarded_packets", "server1"), 0, "the server's own mux has balanced packets again")

        self.drop_frames_without_a_tunnel()
        for vip, ends in zip(self.vips, streams):
            self.assert_carries(ends, 1 << 20)
            eventually(lambda: self.talk(ends) or "no probe" in self.path(vip)["reason"], "`vip show` names the cause")
            self.assertEqual(self.path(vip)["name"], "tunnel")


@long_tier
class Changes(ForwardingTest):
    def test_a_connection_outlasts_restarts_of_the_servers_programs_and_the_end_of_its_mux(self):
        streams = [self.wait_by_mac(self.connect(vip)) for vip in self.vips]
        self.stop_all()
        for ends in streams:
            self.assert_carries(ends, 1 << 20)
        for program in PROGRAMS:
            self.start(program)
        for ends in streams:
            self.assert_carries(self.wait_by_mac(ends), 1 << 20)
        self.signal("ananta-mux", "KILL")
        self.sh(f"ananta-mux --config {self.lab.directory}/server1/mux.json --clean-up")
        self.change(self.vips[0], deny=["192.0.2.1/32"])  # the worker must check each flow again
        for ends in streams:
            self.assert_carries(self.wait_by_mac(ends), 1 << 20)

    def test_a_mux_hands_packets_to_the_agent_on_its_own_machine_without_a_tunnel(self):
        self.publish(mux=ONE)
        for vip in self.vips:
            self.assert_carries(self.wait_by_mac(self.connect(vip), "server1"), 1 << 20)

    def test_the_tunnel_returns_when_the_muxs_route_to_the_server_changes(self):
        ends = self.wait_by_mac(self.connect(self.vips[0]))
        self.sh(f"sysctl -qw net.ipv4.conf.all.accept_redirects=0 net.ipv4.conf.eth0.accept_redirects=0; ip route add {ONE[0]} via 10.0.0.1", "server2")
        self.sh("nft 'table ip count { chain c { type filter hook forward priority 0; ip protocol 4 @th,72,8 6 counter; }; }'", "router1")
        eventually(lambda: self.talk(ends) or "packets 0 " not in self.sh("nft list table ip count", "router1"), "the router sees the tunnels")


@long_tier
class Trust(ForwardingTest):
    def test_a_machine_on_the_segment_gets_past_no_access_list_even_with_the_muxs_mac_address(self):
        self.change(self.vips[0], allow=[f"{CLIENT[0]}/32"])
        self.wait_by_mac(self.connect(self.vips[0]))
        mac = self.sh("cat /sys/class/net/eth0/address", "server2").strip()
        self.lab.exec("fabric", "nft", "-f", "-", stdin=f"""table bridge forge {{ chain frames {{ type filter hook postrouting priority 0
            oifname server1 ip saddr 10.0.0.1 ip daddr {self.vips[0]} ether saddr set {mac} counter; }}; }}""")
        self.sh(f"ip route replace {self.vips[0]} via {ONE[0]} metric 1", "router1")
        neighbor = self.socket("router1", self.vips[0])
        neighbor.setblocking(False)
        neighbor.connect_ex((self.vips[0], 80))
        eventually(lambda: self.count("drop_access_denied", "server1") > 0, "the server's mux refuses the neighbor")
        self.assertNotIn("packets 0 ", self.lab.exec("fabric", "nft", "list", "table", "bridge", "forge").stdout)

    def test_a_client_on_the_muxs_machine_is_counted_where_it_calls(self):
        self.wait_by_mac(self.connect(self.vips[0]))
        self.sh(f"ip address add 10.0.0.99/24 dev eth0; ip route add {self.vips[0]} via {ONE[0]} src 10.0.0.99", "server2")
        self.talk(self.connect(self.vips[0], node="server2", seen=["10.0.0.99"]), 100)
        eventually(lambda: self.count("forwarded_packets", "server1") >= 100, "the server's mux counts the client's packets")


@long_tier
class Passes(CacheTest):
    def count_passes(self, ends):
        """Returns how often the server's interface sees one datagram of the client."""
        with socket_in(f"{self.lab.prefix}-server1", socket.AF_PACKET, socket.SOCK_RAW) as tap:
            tap.bind(("eth0", ETH_P_ALL))  # like a DHCP client, which is no capture
            ends[0].send(b"one datagram")
            self.assertEqual(ends[1].recv(99), b"one datagram")
            ends[1].send(b"its answer")
            tap.settimeout(DEADLINE_S)
            n = 0
            while b"its answer" not in (frame := tap.recv(2000)):
                n += b"one datagram" in frame
        ends[0].recv(99)
        return n

    def test_a_packet_passes_once_unless_tcpdump_or_an_earlier_filter_must_see_it(self):
        self.publish(mux=TWO)
        ends = self.datagram_ends(self.vips[0])
        eventually(lambda: self.talk(ends) or self.count_passes(ends) == 1, "the kernel delivers in one pass")
        for interface in ("eth0", "any"):
            tcpdump = self.lab.spawn("server1", "sh", "-c", f"exec tcpdump -nn -q -c 1 -i {interface} udp dst port {self.port} and dst {ONE[0]} 2>&1")
            eventually(lambda: self.talk(ends) or tcpdump.poll() is not None, f"tcpdump on {interface} sees the request")
            self.assertEqual(tcpdump.returncode, 0)
            eventually(lambda: self.count_passes(ends) == 1, "the second pass ends with the capture")
        self.sh("tc filter add dev eth0 ingress pref 1 bpf da bytecode '1,6 0 0 4294967295'")
        eventually(lambda: self.count_passes(ends) == 2, "the earlier filter sees the delivered packet")
