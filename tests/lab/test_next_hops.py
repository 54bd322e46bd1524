"""The next hops that a mux's filters remember follow the kernel's routes and neighbors."""

import ipaddress
import itertools
import json
import os
import pathlib
import socket
import struct

from classes import long_tier
from harness import DEADLINE_S, eventually
from setns import inside
from test_sharing import TWO, SharingTest

DIPS = ("10.128.0.1", "2001:db8:128::1")
GATEWAYS = (("10.0.0.241", "10.0.0.242"), ("2001:db8:f::241", "2001:db8:f::242"))
MACS = ("02:00:00:00:00:a1", "02:00:00:00:00:a2", "02:00:00:00:00:a3")
ETH_P_ALL, SO_RCVBUFFORCE, UDP_SEGMENT = 3, 33, 103


@long_tier
class NextHops(SharingTest):
    """The gateways exist only in the neighbor table of server1, so the test reads the tunnels at the switch."""
    uses_xdp = False

    def setUp(self):
        super().setUp()
        self.addCleanup(os.sched_setaffinity, 0, os.sched_getaffinity(0))
        link = json.loads(self.sh("ip -j link show eth0"))[0]
        with inside(f"/run/netns/{self.lab.prefix}-fabric"):
            port = socket.if_indextoname(link["link_index"])
            self.wire = self.enterContext(socket.socket(socket.AF_PACKET, socket.SOCK_RAW))
            self.wire.bind((port, ETH_P_ALL))
        self.wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 26)
        self.wire.settimeout(DEADLINE_S)
        for dip, gateways in zip(DIPS, GATEWAYS):
            for gateway, mac in zip(gateways, MACS):
                self.sh(f"ip neigh add {gateway} lladdr {mac} dev eth0")
            self.sh(f"ip route add {dip} via {gateways[0]}")
        self.sh("ethtool -K eth0 tx-udp-segmentation off", "client1")
        self.publish(DIPS)
        self.numbers = itertools.count()
        os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})  # the filters run on the sender's CPU
        self.clients = [self.new_client(vip) for vip in self.vips]
        for client in self.clients:
            self.wait_carried(client)

    def restart_mux(self, **uplink):
        path = pathlib.Path(self.lab.directory, "server1", "mux.json")
        config = json.loads(path.read_text())
        config["uplink"].update(uplink)
        path.write_text(json.dumps(config))
        self.signal("ananta-mux", "KILL")
        self.start("ananta-mux")

    def new_client(self, vip):
        client = self.socket("client1", vip, socket.SOCK_DGRAM)
        client.connect((vip, 80))
        return client

    def wait_spreading(self):
        eventually(lambda: self.lab.counters("mux", "server1")["encap_sources"], "the mux has several outer sources")

    def wait_carried(self, client):
        counter = "xdp_packets" if self.uses_xdp else "cached_packets"
        before = self.lab.counters("mux", "server1")[counter]
        eventually(lambda: self.hop_of(client, 20) and self.lab.counters("mux", "server1")[counter] > before + 100, "the kernel carries the flow")

    def hop_of(self, client, n_packets=1):
        """Sends datagrams in one burst, which must leave in order. Returns the MAC address to which the last one goes."""
        texts = [b"numbered%08d" % next(self.numbers) for _ in range(n_packets)]
        client.sendmsg(texts, [(socket.SOL_UDP, UDP_SEGMENT, struct.pack("H", len(texts[0])))])
        while texts:
            frame, (_, _, kind, *_) = self.wire.recvfrom(2048)
            if kind != socket.PACKET_OUTGOING and frame[-16:-8] == b"numbered":
                self.assertEqual(frame[-16:], texts.pop(0))
        self.outer_source = ipaddress.ip_address(frame[26:30] if client.family == socket.AF_INET else frame[22:38])
        return frame[:6].hex(":")

    def change_network(self, command):
        """The mux's control thread answers `explain` only after it has read the kernel's notifications."""
        self.sh(command)
        self.lab.ask("explain", "198.51.100.11:9", f"{self.vips[0]}:80", check=False)

    def test_the_next_packet_follows_a_route_a_neighbor_and_a_rule(self):
        for client, dip, (first, second), family in zip(self.clients, DIPS, GATEWAYS, "46"):
            self.sh(f"ip route add {dip} via {first} table 9")
            for command, mac in (("true", MACS[0]), (f"ip route replace {dip} via {second}", MACS[1]),
                                 (f"ip neigh replace {second} lladdr {MACS[2]} dev eth0", MACS[2]),
                                 (f"ip neigh replace {second} lladdr {MACS[1]} dev eth0", MACS[1]),
                                 (f"ip -{family} rule add to {dip} table 9", MACS[0])):
                self.change_network(command)
                if self.uses_xdp:  # it waits for a pause in the flow
                    eventually(lambda: self.hop_of(client) == mac, command)
                self.assertEqual(self.hop_of(client), mac, command)

    def test_flows_stay_in_order_and_on_the_paths_that_the_kernel_chooses(self):
        clients = [self.new_client(vip) for vip in self.vips * 32]
        self.sh("sysctl -w net.ipv4.fib_multipath_hash_policy=2 net.ipv6.fib_multipath_hash_policy=2")  # by the inner packet
        self.restart_mux(cache_entries=0, xdp=False)  # the kernel routes all that the worker sends
        self.wait_spreading()
        for client, dip, (first, second) in zip(clients, DIPS, GATEWAYS):
            self.hop_of(client)
            self.change_network(f"""ip route replace {dip} nexthop via {first} nexthop via {second}
                ip route add {dip} via {second} table 9; ip -{self.outer_source.version} rule add from {self.outer_source} table 9""")
        expected = [self.hop_of(client) for client in clients]
        self.assertEqual(set(expected), set(MACS[:2]))
        self.restart_mux(cache_entries=1024, xdp=self.uses_xdp)
        self.wait_spreading()
        for client in self.clients:
            self.wait_carried(client)
        for i in range(10):
            self.sh(f"ip route add blackhole 10.129.0.{i}")
            self.assertEqual([self.hop_of(client, 20) for client in clients], expected)

    def test_without_the_process_hops_expire_and_the_kernel_checks_its_neighbors(self):
        self.stop_all()
        real = json.loads(self.sh("ip -j link show eth0", "server2"))[0]["address"]
        for client, dip, gateway, family in zip(self.clients, DIPS, TWO, "46"):
            self.sh(f"ip neigh replace {gateway} lladdr {MACS[2]} dev eth0; ip route replace {dip} via {gateway}")
            eventually(lambda: self.hop_of(client, 20) == MACS[2], "the hop follows the route")
            self.sh(f"""cd /proc/sys/net/ipv{family}/neigh/eth0; echo 1 >delay_first_probe_time; echo 0 >ucast_solicit; echo 3 >mcast_resolicit
                ip neigh replace {gateway} lladdr {MACS[2]} dev eth0 nud stale""")
            eventually(lambda: self.hop_of(client, 20) == real, "the kernel finds the neighbor's real address")


@long_tier
class NextHopsOfXdp(NextHops):
    uses_xdp = True
    lab_options = ("--xdp",)
