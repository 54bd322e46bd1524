"""Two bare servers whose network is not the README's, or changes while they serve: second NICs, bridges, IPv6 prefixes."""

import json
import os
import re
import shlex
import unittest

from bare_machines import POOL, Segment
from classes import in_ci, long_tier
from harness import eventually
from machine import kernel_state
from test_bare_site import FILE_BYTES, VIP6, Held, bracketed, curl

VIP = "192.0.2.240"
BOOT_UNIT = """\
[Unit]
Before=network.target ananta-mux.service ananta-agent.service ananta-manager.service
[Service]
Type=oneshot
ExecStart=ip -batch /etc/network.batch
"""


def move_to_bridge(server):
    return ("link add vmbr0 up type bridge", "address flush dev eth0", "link set eth0 master vmbr0",
            f"address add {server.address}/24 dev vmbr0", "route add default via 192.0.2.1")


class ServerNetworks(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.router, self.remote = self.segment.router, self.segment.remote
        self.first, self.second = self.servers = [self.segment.add_server() for _ in range(2)]
        self.vips = [VIP]
        self.router.run("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.default.rp_filter=0")
        self.router.ip("link add back up type bridge mcast_snooping 0", "address add 10.9.0.1/24 dev back", "address add fd09::1/64 dev back nodad")
        for n, server in enumerate(self.servers, 11):
            self.router.ip(f"link add back{n} up master back type veth peer name eth1 netns {server.namespace}")
            server.ip("link set eth1 up", f"address add 10.9.0.{n}/24 dev eth1", f"address add fd09::{n}/64 dev eth1 nodad")

    def make_site(self):
        """Returns the warnings of `init`."""
        warnings = self.first.ask("init", "--pool", POOL)["warnings"]
        self.second.run(*shlex.split(re.search(r"anantactl join .*", self.first.anantactl("token", "create").stdout)[0]))
        self.publish(VIP)
        return " ".join(warnings)

    def publish(self, vip):
        self.first.anantactl("vip", "create", f"web{len(vip)}", "--port", "80", "--to", "server1:8080,server2:8080", "--address", vip)
        self.vips = sorted({*self.vips, vip})

    def on_both(self, *lines):
        for server in self.servers:
            server.ip(*lines)

    def route_by_second_nic(self):
        self.on_both("route replace default via 10.9.0.1", "route replace ::/0 via fd09::1")

    def findings(self):
        return [(found["what"], found["text"]) for found in json.loads(self.first.anantactl("-o", "json", "status", check=False).stdout)["findings"]]

    def wait_until_served(self, what):
        """By chance, 40 connections miss one of two servers less than once in a billion."""
        def answers(client, vip):
            return set(curl(client, vip, "/[1-40]", "--header", "Connection: close", "--fail-early", "--connect-timeout", "0.5").split())

        for client in self.segment.client, self.remote:
            for vip in self.vips:
                eventually(lambda client=client, vip=vip: answers(client, vip) == {"server1", "server2"}, f"{what}: {client.name} reaches {vip}", 60)

    def wait_until_well(self):
        eventually(lambda: self.assertEqual(self.findings(), []) is None, "all is well", 60)

    def packets_sent(self, interface):
        return sum(json.loads(server.run("ip", "-j", "-s", "link", "show", interface).stdout)[0]["stats64"]["tx"]["packets"] for server in self.servers)

    def assert_own_traffic_passes(self):
        for n, server in enumerate(self.servers, 11):
            self.assertEqual(curl(self.remote, f"10.9.0.{n}", ":8080/"), server.name)

    @in_ci
    def test_servers_keep_serving_while_their_routes_addresses_and_interfaces_change(self):
        self.route_by_second_nic()
        self.assertIn("the replies leave by eth1", self.make_site())
        self.wait_until_served("the default route uses eth1")
        self.assert_own_traffic_passes()

        self.second.ip("route delete default")
        self.remote.run("curl", "-sZ", "--parallel-immediate", "--max-time", "2.5", f"http://{VIP}/[1-40]", check=False)
        eventually(lambda: "198.51.100.11" in dict(self.findings())["no-client-route"], "status names the client without a route")

        self.first.ip(f"address delete {self.first.address6}/64 dev eth0", "address add 2001:db8:7::11/64 dev eth0 nodad")
        self.second.ip(*move_to_bridge(self.second))
        self.wait_until_served("server2 has its address on a bridge")
        # The answers only prove that the agent has followed the address, because server1's mux may hold the VIP.
        eventually(lambda: not self.second.run("tc", "filter", "show", "dev", "eth0", "ingress").stdout, "the mux has left eth0, too")
        eventually(lambda: {what for what, _ in self.findings()} <= {"clients-unanswered"}, "only the past failures are left", 60)

    @long_tier
    def test_replies_find_their_way_whatever_the_routes_and_the_reverse_path_filter(self):
        before = {server.name: kernel_state(server.namespace) for server in self.servers}
        self.make_site()
        self.publish(VIP6)
        self.route_by_second_nic()
        for mode in 2, 0, 1:
            for server in self.servers:
                server.run("sysctl", "-qw", f"net.ipv4.conf.all.rp_filter={mode}", f"net.ipv4.conf.eth0.rp_filter={mode}")
            self.wait_until_served(f"rp_filter is {mode}")
            self.assert_own_traffic_passes()
        for lookup, interface in ("saddr . mark . iif", "eth1"), ("saddr . mark", "eth0"):  # firewalld's strict and loose filter
            for server in self.servers:
                server.run("nft", f"""table inet firewalld {{ chain filter_PREROUTING {{ type filter hook prerouting priority 10
                    meta nfproto ipv6 meta l4proto tcp fib {lookup} oif missing drop; ip6 saddr {self.remote.address6} iifname != {interface} drop; }}; }}""")
            self.wait_until_served(f"firewalld looks up {lookup}")
            for server in self.servers:
                server.run("nft", "delete table inet firewalld")
        text = os.urandom(FILE_BYTES // 2).hex()
        for vip in self.vips:
            self.assertEqual(curl(self.remote, vip, "/whoami"), self.remote.address6 if ":" in vip else self.remote.address)
            self.assertTrue(curl(self.remote, vip, "/files/f", "--upload-file", "-", f"http://{bracketed(vip)}/files/f", stdin=text) == text)
        with Held([self.remote], self.vips) as held:
            held.read("at their start")
            self.second.systemctl("restart", "ananta-agent")
            held.assert_whole("an agent has restarted")
        self.wait_until_well()

        # From here on, the router takes a VIP's packets only from the segment.
        self.router.run("nft", "-f", "-", stdin=f"""table inet urpf {{ chain c {{ type filter hook forward priority 0
            iifname back ip saddr {VIP} drop; iifname back ip6 saddr {VIP6} drop; }}; }}\n""")
        for way in "metric 2000", "table 100":
            routes = f"default via 192.0.2.1 {way}", f"::/0 via 2001:db8::1 {way}"
            self.on_both(*(f"route add {route}" for route in routes))
            self.wait_until_served(f"the uplink has default routes with {way}")
            if way == "table 100":
                self.on_both("rule add from 192.0.2.0/24 to 198.51.100.0/24 lookup 100", "route add 198.51.100.0/24 via 192.0.2.1 table 100")
                self.wait_until_served("a rule sends the replies by the uplink")
                self.on_both("rule delete lookup 100", "route delete 198.51.100.0/24 table 100")
            self.on_both(*(f"route delete {route}" for route in routes))
        self.on_both("route replace default nexthop via 10.9.0.1 nexthop via 192.0.2.1", "route replace ::/0 via 2001:db8::1")
        self.wait_until_served("the default route has a next hop on each NIC")

        self.on_both("route replace default via 192.0.2.1")
        for server in reversed(self.servers):
            server.run("sysctl", "-qw", "net.ipv4.conf.eth0.rp_filter=0")
            server.anantactl("reset", "--yes")
            self.assertEqual([line for line in kernel_state(server.namespace) if "eth1" in line], [line for line in before[server.name] if "eth1" in line])
            self.assertNotIn("clsact", server.run("tc", "qdisc").stdout)

    @long_tier
    def test_status_names_a_route_that_leads_into_a_tunnel(self):
        self.make_site()
        self.second.ip("tuntap add vpn0 mode tun", "link set vpn0 up", "route add 0.0.0.0/1 dev vpn0", "route add 128.0.0.0/1 dev vpn0")
        self.wait_until_well()
        self.remote.run("curl", "-sZ", "--parallel-immediate", "--max-time", "2.5", f"http://{VIP}/[1-40]", check=False)
        eventually(lambda: "uses vpn0" in dict(self.findings())["no-client-route"], "status names the tunnel")
        self.second.ip("link delete vpn0")
        eventually(lambda: "no-client-route" not in dict(self.findings()), "the trouble ends")
        self.wait_until_served("the tunnel is gone")

    @long_tier
    def test_a_server_boots_with_a_bridge_and_without_its_ipv6_address(self):
        self.make_site()
        self.second.write("/etc/network.batch", "\n".join(move_to_bridge(self.second)) + "\n")
        self.second.write("/etc/systemd/system/bridge.service", BOOT_UNIT)
        self.second.systemctl("add-wants", "multi-user.target", "bridge")
        self.second.power_off()
        self.second.power_on()
        self.wait_until_served("server2 has booted")
        self.wait_until_well()
        self.assertNotIn("FAIL", self.second.anantactl("doctor", "--local", check=False).stdout)

        self.first.anantactl("vip", "create", "web6", "--port", "80", "--to", "server1:8080,server2:8080", "--address", VIP6, check=False)
        eventually(lambda: self.second.address6 in dict(self.findings())["network-broken"], "an IPv6 VIP needs the address")
        self.first.anantactl("vip", "delete", VIP6)
        self.wait_until_well()

        self.second.ip("link delete vmbr0", f"address add {self.second.address}/24 dev eth0", "route add default via 192.0.2.1")
        self.wait_until_served("the bridge is gone")
        self.second.ip("link set eth0 down", "link set eth0 name lan0", "link set lan0 up", "route add default via 192.0.2.1")
        self.wait_until_served("the NIC has another name")
        self.wait_until_well()
