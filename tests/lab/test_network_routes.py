"""VMs that route for others in a private network, and the packets between members that take the same tunnel."""

import json
import pathlib
import tempfile
import unittest

from classes import in_ci, long_tier
from harness import SUBNETS, TOOLS, Labs, document, eventually, in_url

# The first prefix is that of host1's plain DIPs, so a routed address may also be a real one of the fabric.
PODS = {"vm1-2": ("10.1.1.0/24", "fd44:1::/64"), "vm2-1": ("10.244.2.0/24", "fd44:2::/64")}
POD = {"vm1-2": ("10.1.1.11", "fd44:1::11"), "vm2-1": ("10.244.2.11", "fd44:2::11")}
VIP = "203.0.113.10"

BIRD = """router id {own};
protocol device {{ }}
protocol static {{ ipv4; route 192.0.2.{number}/32 blackhole; }}
protocol bfd {{ }}
protocol bgp peer {{ local {own} as {own_as}; neighbor {peer} as {peer_as}; direct; bfd on; connect delay time 1; ttl security {security};
                    ipv4 {{ import all; export all; }}; }}
"""


class Routes(unittest.TestCase):
    """vm1-1, vm1-2 and vm2-1 are members of shop's network. vm2-2 is in bank's, on the same subnets."""

    routing = None  # if set, it replaces that of each test

    def begin(self, routing="proxy_arp", *options):
        routing = self.routing or routing
        self.lab = Labs.make("r", managers=1, muxes=1, hosts=2, vms=2).up("--networks", routing, *options)
        self.addCleanup(self.lab.down)
        self.addCleanup(self.lab.reap)
        for tenant in ("shop", "bank"):
            self.lab.create_network("prod", tenant)
        self.vms = {vm: self.lab.join(vm, "prod", "shop") for vm in ("vm1-1", "vm1-2", "vm2-1")}
        self.vms["vm2-2"] = self.lab.join("vm2-2", "prod", "bank")
        if routing == "bgp":
            self.lab.wait_routed(*self.vms)

    def set_routes(self, prefixes):
        """`prefixes`: by the VM that they lead to."""
        routes = [{"prefix": prefix, "via": self.vms[vm].address6 if ":" in prefix else self.vms[vm].address}
                  for vm, of_vm in prefixes.items() for prefix in of_vm]
        network = {"network": "prod", "tenant": "shop", "subnets": list(SUBNETS), "routes": routes}
        return self.lab.anantactl("network", "apply", "-f", "-", "--wait", stdin=json.dumps(network))

    def sh(self, vm, script):
        return self.lab.exec(vm, "sh", "-ec", script).stdout

    def add_pods(self):
        for vm, addresses in POD.items():
            self.sh(vm, "; ".join(f"ip address add {address} dev lo" for address in addresses))

    def assert_sees(self, vm, source, address, server):
        said = self.sh(vm, f"curl -gsS -m 20 --interface {source} http://{in_url(address)}:8080/whoami")
        self.assertRegex(said, rf"^{server} {source}:\d+$")

    def assert_downloads(self, vm, address, options=""):
        said = self.sh(vm, f"curl -gsS -m 90 {options} http://{in_url(address)}:8080/big | sha256sum")
        self.assertEqual(said.split()[0], self.lab.big_checksum())

    def ping(self, vm, address, *options):
        return self.lab.exec(vm, "ping", "-c", 1, "-W", 20, *options, address, check=False)

    def assert_dropped(self, host, counter, vm, address, *options):
        before = self.lab.counters("host", host)[counter]
        self.assertNotEqual(self.ping(vm, address, *options, "-W", "0.1").returncode, 0)
        eventually(lambda: self.lab.counters("host", host)[counter] > before, f"{host} counts {counter}")

    @in_ci
    def test_pods_behind_routes_are_reached_with_their_own_addresses_and_members_see_one_hop(self):
        self.begin()
        self.add_pods()
        self.set_routes(PODS)
        member, far = self.vms["vm1-1"], self.vms["vm2-1"]
        for family, (own, peer) in enumerate(((member.address, far.address), (member.address6, far.address6))):
            near_pod, far_pod = POD["vm1-2"][family], POD["vm2-1"][family]
            self.assert_sees("vm1-1", own, near_pod, "vm1-2")
            self.assert_sees("vm2-1", far_pod, own, "vm1-1")
            self.assert_sees("vm1-2", near_pod, far_pod, "vm2-1")
            self.assertEqual(self.ping("vm1-1", peer, "-t", 1).returncode, 0)
        self.assertEqual(self.ping("vm1-1", POD["vm2-1"][0], "-s", 4000, "-M", "dont").returncode, 0)
        said = self.lab.anantactl("explain", member.dips[0], f"{POD['vm2-1'][0]}:80").stdout
        self.assertRegex(said, rf"route +{PODS['vm2-1'][0]} via {far.address}%prod(.|\n)*vm2-1 gets it")
        self.sh("vm2-2", f"ip address add {POD['vm2-1'][0]} dev lo")
        self.assert_dropped("host2", "drop_spoofed_source", "vm2-2", self.vms["vm1-2"].address, "-I", POD["vm2-1"][0])
        self.set_routes({"vm1-2": PODS["vm1-2"]})
        self.assert_dropped("host2", "drop_spoofed_source", "vm2-1", member.address, "-I", POD["vm2-1"][0])

    @in_ci
    def test_clients_behind_a_route_use_a_private_vip_and_the_fabric_cannot_pose_as_them(self):
        self.begin("bgp", "--mtu", 1500)
        self.add_pods()
        self.set_routes({"vm2-1": ("10.0.0.0/8", "fd44::/16"), "vm1-2": PODS["vm1-2"]})
        self.lab.serve("vm1-1", "udp-echo", 7000, "vm1-1")
        backend = self.vms["vm1-1"]
        for family, address in enumerate((backend.address, backend.address6)):
            vip = address + "00"
            endpoints = [{"name": name, "protocol": name, "probe": "none", "port": port, "dips": [{"dip": address, "port": port}]}
                         for name, port in (("tcp", 8080), ("udp", 7000))]
            self.lab.apply({"tenant": "shop", "in": "prod", "private": vip, "endpoints": endpoints})
            eventually(lambda vip=vip: self.ping("vm2-1", vip, "-W", 1).returncode == 0, "the VIP is announced")
            for vm, pods in POD.items():
                self.assert_sees(vm, pods[family], vip, "vm1-1")
                self.assert_downloads(vm, vip, f"--interface {pods[family]}")
                self.assertEqual(self.ping(vm, vip, "-I", pods[family]).returncode, 0)
                echo = f"head -c 4000 /dev/zero | socat -t 0.3 - UDP:{in_url(vip)}:7000,bind={in_url(pods[family])} | wc -c"
                eventually(lambda vm=vm, echo=echo: int(self.sh(vm, echo)) >= 4000, "both ends have learned the MTU, and fragments pass")
        said = self.lab.anantactl("explain", self.vms["vm2-1"].dips[0], "10.0.0.200%prod@shop:8080", "--address", POD["vm2-1"][0]).stdout
        self.assertIn("vm1-1", said)
        self.lab.exec("router1", "ip", "address", "add", "10.244.2.12", "dev", "lo")
        self.lab.exec("router1", "socat", "-u", "-", "UDP:198.18.0.200:7000,bind=10.244.2.12", stdin="?")
        eventually(lambda: self.lab.counters("mux", "mux1")["drop_access_denied"] == 1, "the mux denies it")
        self.lab.anantactl("vm", "stop", "vm2-1", "host2", "--network", "prod@shop")
        self.assertRegex(self.lab.anantactl("status", check=False).stdout, r"route to 10.0.0.0/8 leads to 10.0.0.4%prod, but its\s+VM is stopped")

    @long_tier
    def test_a_routers_group_guards_the_addresses_behind_it_also_on_another_worker(self):
        self.begin()
        self.lab.configure("host1", "agent", workers=2)
        eventually(lambda: len(self.lab.ask("host", "show", "host1").get("workers", [])) == 2 and self.lab.is_well(), "the agent is back with two workers")
        self.add_pods()
        self.set_routes(PODS)
        member = self.vms["vm1-1"]
        rule = {"direction": "in", "protocol": "tcp", "ports": 8080, "prefix": SUBNETS[0]}
        self.lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps({"group": "pods", "tenant": "shop", "rules": [rule]}))
        for vm, (pod, _) in POD.items():
            self.lab.anantactl("dip", "set", self.vms[vm].dips[0], "--groups", "pods", "--wait")
            self.assert_downloads("vm1-1", pod)
            self.assert_dropped(f"host{self.vms[vm].host_number}", "drop_group_in", "vm1-1", pod)
            self.assertIn("drop_group_in", self.lab.anantactl("explain", member.dips[0], f"{pod}:22", check=False).stdout)

    @long_tier
    def test_downloads_from_pods_fit_a_fabric_without_spare_bytes_and_survive_a_move_of_their_router(self):
        self.begin("bgp", "--mtu", 1500)
        self.add_pods()
        self.set_routes(PODS)
        for near_pod, far_pod, most in zip(POD["vm1-2"], POD["vm2-1"], (1480, 1460)):
            self.assert_downloads("vm1-1", near_pod)
            self.assert_downloads("vm1-2", far_pod, f"--interface {near_pod}")
            self.assertRegex(self.ping("vm1-1", far_pod, "-s", 1450 if most == 1460 else 1472, "-M", "do").stdout, rf"mtu ?= ?{most}")
        download = self.lab.spawn("vm1-1", "sh", "-c", f"exec 2>&1; curl -sS -m 100 http://{POD['vm2-1'][0]}:8080/slow/big | sha256sum")
        self.lab.lab("migrate", "vm2-1", "host1")
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())

    @long_tier
    def test_an_office_reaches_the_members_through_a_wireguard_gateway(self):
        self.begin("bgp")
        gateway, member = self.vms["vm2-1"], self.vms["vm1-1"]
        self.lab.apply({**document(VIP, tenant="shop"), "in": "prod",
                        "endpoints": [{"name": "vpn", "protocol": "udp", "port": 51820, "dips": [{"dip": gateway.address, "port": 51820}]}]})
        self.lab.wait_announced(VIP)
        self.set_routes({"vm2-1": ["192.168.50.0/24"]})
        ends = {"vm2-1": ("192.168.50.1", "192.168.50.0/24", []), "client1": ("192.168.50.7", SUBNETS[0], ["endpoint", f"{VIP}:51820"])}
        keys = {node: self.sh(node, "wg genkey") for node in ends}
        public = {node: self.lab.exec(node, "wg", "pubkey", stdin=key).stdout.strip() for node, key in keys.items()}
        for i, (node, other) in enumerate((list(ends), list(ends)[::-1])):
            address, allowed, more = ends[node]
            interface = f"{self.lab.prefix}w{i}"
            child = self.lab.spawn(node, "env", "LOG_LEVEL=verbose", "wireguard-go", "--foreground", interface)
            self.addCleanup(pathlib.Path(f"/var/run/wireguard/{interface}.sock").unlink, missing_ok=True)
            self.assertTrue(any("UAPI listener started" in line for line in child.stdout))
            self.lab.exec(node, "wg", "set", interface, "private-key", "/dev/stdin", "listen-port", 51820, "peer", public[other],
                          "allowed-ips", allowed, *more, stdin=keys[node])
            self.sh(node, f"ip address add {address} dev {interface}; ip link set {interface} mtu 1380 up; ip route add {allowed} dev {interface}")
        self.sh("vm2-1", "sysctl -w net.ipv4.ip_forward=1")
        self.assert_sees("client1", "192.168.50.7", member.address, "vm1-1")
        self.assert_downloads("client1", member.address)
        self.assertRegex(self.ping("vm1-1", "192.168.50.7", "-s", 1400, "-M", "do").stdout, rf"From {gateway.address} .*mtu = 1380")
        self.assertRegex(self.ping("vm1-1", "192.168.50.7", "-t", 1).stdout, rf"From {gateway.address} .*Time to live exceeded")

    @long_tier
    def test_a_default_route_leads_members_without_a_way_out_through_a_vm_that_masquerades(self):
        self.begin("bgp")
        gateway = self.vms["vm2-1"]
        self.lab.apply({"vip": VIP, "tenant": "shop", "in": "prod", "snat": {"dips": [gateway.address]}})
        self.lab.wait_announced(VIP)
        self.set_routes({"vm2-1": ["0.0.0.0/0"]})
        self.sh("vm2-1", """sysctl -w net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0
                            nft 'add table ip nat; add chain ip nat out { type nat hook postrouting priority 100; }; add rule ip nat out masquerade'""")
        arrivals = self.lab.watch("client1", f"ip saddr {VIP} icmp type echo-request")
        self.assertEqual(self.ping("vm1-1", "198.51.100.11").returncode, 0)
        self.assertEqual(arrivals.packets(), 1)

        for_all = {"vip": VIP, "tenant": "shop", "in": "prod", "snat": {"dips": [SUBNETS[0]]}}
        self.assertIn("go around the default route", self.lab.anantactl("vip", "apply", "-f", "-", stdin=json.dumps(for_all)).stderr)
        self.assertEqual(self.set_routes({"vm2-1": ["0.0.0.0/1", "128.0.0.0/1"]}).stderr, "")
        inspected = self.lab.watch("vm2-1", "icmp type echo-request")
        self.assertEqual(self.ping("vm1-1", "198.51.100.11").returncode, 0)
        self.assertEqual(inspected.packets(), 1)
        self.assertIn("go around the default route", self.set_routes({"vm2-1": ["0.0.0.0/0"]}).stderr)

    @long_tier
    def test_pod_networks_by_vxlan_and_by_ip_in_ip_need_no_routes(self):
        self.begin("proxy_arp", "--mtu", 1500)
        for number, (vm, other) in enumerate((("vm1-1", "vm2-1"), ("vm2-1", "vm1-1")), 1):
            peer = self.vms[other].address
            self.assertEqual(self.lab.spawn(vm, "python3", f"{TOOLS}/ipip_tunnel.py", "ipip0", peer).stdout.readline(), "ready\n")
            self.sh(vm, f"""ip link add vxlan0 type vxlan id 1 remote {peer} dstport 4789 dev eth0
                            ip address add 10.245.0.{number}/24 dev vxlan0; ip link set vxlan0 up
                            ip address add 10.246.0.{number}/24 dev ipip0; ip link set ipip0 mtu 1480 up""")
        for subnet in ("10.245.0", "10.246.0"):
            self.assert_sees("vm1-1", f"{subnet}.1", f"{subnet}.2", "vm2-1")
            self.assert_downloads("vm1-1", f"{subnet}.2")

    @long_tier
    def test_members_speak_bgp_and_bfd_with_a_ttl_of_1_and_of_255(self):
        self.begin()
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        pairs = (("vm1-1", "vm2-1"), ("vm2-1", "vm1-1"))
        for security in ("off", "on"):
            for i, (vm, other) in enumerate(pairs):
                (directory / vm).write_text(BIRD.format(own=self.vms[vm].address, peer=self.vms[other].address, own_as=65001 + i,
                                                        peer_as=65002 - i, number=i, security=security), encoding="utf-8")
                self.lab.spawn(vm, "bird", "-f", "-c", directory / vm, "-s", directory / f"{vm}-{security}.ctl")

            def birdc(words, security=security):
                return self.lab.exec("vm1-1", "birdc", "-s", directory / f"vm1-1-{security}.ctl", words, check=False).stdout

            eventually(lambda: "192.0.2.1/32" in birdc("show route"), f"vm1-1 learns a route, with TTL security {security}")
            eventually(lambda: " Up " in birdc("show bfd sessions"), "BFD is up")
            self.lab.reap()
