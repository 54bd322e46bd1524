"""A VIP that one VM has as a whole, outside addresses of hosts, and hosts that announce."""

import json
import unittest

from classes import lengthy, needs_dedicated_uplinks
from harness import TOOLS, Labs, LabTest, dip, dip6, document, endpoint, eventually, in_url

PORT = 7000
ALL_WAYS = ["fragments", "large ping", "ping", "tcp", "udp"]
PROTOCOLS = [4, 33, 41, 47, 50, 51, 132, 136, 253]  # IP in IP, DCCP, IPv6, GRE, ESP, AH, SCTP, UDP-Lite, and one for experiments


def seen_as(lab, vm, server, connections=1):
    """The addresses and ports with which a VM's connections arrive at a peer_server.py."""
    outcome = lab.tool(vm, "outbound", "tcp", server, PORT, "--connections", connections)
    assert outcome["errors"] == {}, outcome
    return outcome["seen"]


def start(lab, node, tool, *arguments):
    child = lab.spawn(node, "python3", f"{TOOLS}/{tool}.py", *arguments)
    assert child.stdout.readline().startswith(("ready", "open")), f"{tool} does not start in {node}"
    return child


class Addresses(LabTest):
    def give(self, vip, address, *options):
        self.lab.anantactl("vip", "give", vip, address, "--tenant", "test", "--wait", *options)
        self.lab.wait_announced(vip)

    def give_both(self, vm, *options):
        self.give(self.vip, dip(vm), *options)
        self.give(self.vip6, dip6(vm), *options)

    def put_on_interface(self, vm, address):
        self.addCleanup(self.lab.exec, vm, "ip", "address", "del", address, "dev", "eth0")
        self.lab.exec(vm, "ip", "address", "add", address, "dev", "eth0", *(["nodad"] if ":" in address else []))

    def serve(self, node, port=PORT):
        self.lab.serve(node, "tcp-echo", port)
        self.lab.serve(node, "udp-echo", port, node)

    def assert_reaches(self, node, addresses, ways, port=PORT):
        self.assertEqual(self.lab.tool(node, "reach", port, *addresses, "--wait-for", *ways), {address: ways for address in addresses})

    def test_a_vm_is_reached_in_every_way_and_leaves_with_its_vip_without_a_flow(self):
        self.give_both("vm1-1")
        self.serve("vm1-1")
        start(self.lab, "client1", "peer_server", PORT)
        before = self.lab.counters("host", "host1")
        pings = self.watch("vm1-1", "icmp type echo-request")
        self.assert_reaches("client1", [self.vip, self.vip6], ALL_WAYS)
        self.assertGreater(pings.packets(), 0)
        for vip, server in ((self.vip, self.client), (self.vip6, self.client6)):
            self.assertEqual(seen_as(self.lab, "vm1-1", server)[0][0], vip)
            download = self.lab.spawn("client1", "sh", "-c", f"curl -sS --max-time 100 http://{in_url(vip)}:8080/big | sha256sum")
            self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
        after = self.lab.counters("host", "host1")
        self.assertEqual([after[name] - before[name] for name in ("flows_created", "snat_flows")], [0, 0])
        self.assertGreater(after["whole_outbound_packets"] - before["whole_outbound_packets"], 1250 * self.lab.profile.big_mib)

    def test_a_client_in_snat_never_is_answered_from_the_vip(self):
        self.addCleanup(self.lab.apply_settings)
        self.lab.apply_settings(snat={"never": ["10.0.0.0/8", f"{self.client}/32", f"{self.client6}/128"]})
        self.give_both("vm1-1")
        self.serve("vm1-1")
        for node in ("client1", "vm1-2", "vm2-1"):
            self.assert_reaches(node, [self.vip, self.vip6], ALL_WAYS)
        start(self.lab, "vm1-1", "any_protocol", "serve", *PROTOCOLS)
        no_tunnels = [protocol for protocol in PROTOCOLS if protocol not in (4, 41)]
        for address in (self.vip, self.vip6):
            self.assertEqual(self.lab.tool("client1", "any_protocol", "ask", address, *no_tunnels)["answered"], no_tunnels)
        start(self.lab, "client1", "peer_server", PORT)
        self.assertEqual(seen_as(self.lab, "vm1-1", self.client)[0][0], dip("vm1-1"))

    @lengthy
    def test_a_client_comes_from_the_port_of_a_connection_that_it_had_with_an_endpoint(self):
        self.lab.apply({**document(self.vip, endpoint(["vm1-1"])), "vm": {"dip": dip("vm1-1")}})
        self.lab.wait_announced(self.vip)
        ask = ("import socket, sys; s = socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1); s.bind(('', 21987)); s.settimeout(30); "
               "s.connect((sys.argv[1], int(sys.argv[2]))); s.sendall(b'GET / HTTP/1.0\\r\\n\\r\\n'); print(s.makefile().read())")
        for port in (80, 8080):
            self.assertIn("vm1-1", self.lab.exec("client1", "python3", "-c", ask, self.vip, port).stdout)

    def test_every_protocol_passes_in_both_directions(self):
        self.give_both("vm1-1")
        for node in ("vm1-1", "client1"):
            start(self.lab, node, "any_protocol", "serve", *PROTOCOLS)
        for node, address in (("client1", self.vip), ("client1", self.vip6), ("vm1-1", self.client), ("vm1-1", self.client6)):
            self.assertEqual(self.lab.tool(node, "any_protocol", "ask", address, *PROTOCOLS)["answered"], PROTOCOLS, f"{node} to {address}")

    def test_icmp_errors_reach_the_socket_that_they_are_about(self):
        self.give_both("vm1-1")
        ask = ("import socket, sys; s = socket.socket(socket.AF_INET6 if ':' in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM); "
               "s.settimeout(10); s.connect((sys.argv[1], 9)); s.send(b'?'); s.recv(1)")
        for node, address in (("client1", self.vip), ("client1", self.vip6), ("vm1-1", self.client), ("vm1-1", self.client6)):
            self.assertIn("ConnectionRefusedError", self.lab.exec(node, "python3", "-c", ask, address, check=False).stderr)
        self.assertIn("From 10.0.0.1 icmp_seq=1 Time to live exceeded", self.lab.exec("vm1-1", "ping", "-nc1", "-t1", self.client, check=False).stdout)

    def test_as_is_the_vm_has_the_vip_or_a_prefix_and_no_other_vm_may_send_from_it(self):
        inside = "2001:db8:6:50::77"
        for vm in ("vm1-1", "vm1-2"):
            self.put_on_interface(vm, f"{self.vip}/32")
        self.put_on_interface("vm1-1", f"{inside}/128")
        self.give(self.vip, dip("vm1-1"), "--as-is")
        self.give("2001:db8:6:50::/64", dip6("vm1-1"), "--as-is")
        for address in (self.vip, inside):
            self.assertEqual(self.lab.exec("client1", "curl", "-sSm10", f"http://{in_url(address)}:8080/").stdout, "vm1-1\n")
            self.lab.exec("client1", "ping", "-c1", "-W10", "-s4000", address)
        self.lab.exec("vm1-1", "ping", "-c1", "-W10", "-I", self.vip, self.client)
        spoofed = self.lab.counters("host", "host1").get("drop_spoofed_source", 0)
        self.assertNotEqual(self.lab.exec("vm1-2", "ping", "-c1", "-W1", "-I", self.vip, self.client, check=False).returncode, 0)
        self.assertGreater(self.lab.counters("host", "host1")["drop_spoofed_source"], spoofed)

    def test_endpoints_beside_the_vm_keep_their_ports(self):
        self.lab.apply({**document(self.vip, endpoint(["vm1-2", "vm2-1"])), "vm": {"dip": dip("vm1-1")}})
        self.lab.wait_announced(self.vip)
        self.serve("vm1-1")
        self.assert_answers(self.lab.http(self.vip, 40), ["vm1-2", "vm2-1"])
        self.assert_reaches("client1", [self.vip], ALL_WAYS)
        self.assertIn("taken", self.lab.anantactl("vip", "take", self.vip, "--wait").stdout)
        self.assert_answers(self.lab.http(self.vip, 40), ["vm1-2", "vm2-1"])
        self.assertNotEqual(self.lab.exec("client1", "curl", "-sm1", f"http://{self.vip}:8080/", check=False).returncode, 0)

    def test_a_connection_that_stays_at_its_vm_outlives_a_change_of_use(self):
        self.apply(endpoint(["vm1-1"]))
        download = self.lab.start_download(self.vip)
        eventually(lambda: any(row["flows"] for row in self.lab.ask("dip", "list") if row["dip"] == dip("vm1-1")), "it has begun")
        said = self.lab.anantactl("vip", "give", self.vip, dip("vm1-1"), "--wait")
        self.assertIn(f"its connections to {dip('vm1-1')} continue", said.stderr + said.stdout)
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
        said = self.lab.anantactl("vip", "give", self.vip, dip("vm2-1"), "--wait")
        self.assertIn(f"{dip('vm1-1')} loses the VIP", said.stderr + said.stdout)
        self.assert_answers(self.lab.http(self.vip, port=8080), ["vm2-1"])

    def test_vms_reach_their_own_vip_and_each_others_with_and_without_fastpath(self):
        other, neighbour, balanced = "203.0.113.251", "203.0.113.252", "203.0.113.253"
        self.give_both("vm1-1")
        self.give(other, dip("vm2-1"))
        self.give(neighbour, dip("vm1-2"))
        self.apply(endpoint(["vm3-1"]), vip=balanced)
        for vm in ("vm1-1", "vm1-2", "vm2-1"):
            self.serve(vm)
        self.assert_reaches("vm1-1", [self.vip, self.vip6, other, neighbour], ALL_WAYS)
        self.lab.apply_settings(fastpath={"prefixes": ["203.0.113.0/24"]})
        self.lab.anantactl("fastpath", "on", "--wait")

        def by_muxes():
            """The filters' counts come late, and they carry nothing for a port before the worker has."""
            counters = [self.lab.counters("mux", mux) for mux in self.lab.all_muxes()]
            return sum(c["whole_packets"] - c["cached_packets"] for c in counters)
        before = by_muxes()
        for vip in (other, neighbour):
            download = self.lab.spawn("vm1-1", "sh", "-c", f"curl -sS --max-time 100 http://{vip}:8080/big | sha256sum")
            self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
        self.assertEqual(by_muxes(), before)
        self.assert_reaches("vm1-1", [other, neighbour], ALL_WAYS)
        syn_ack = "tcp flags & (syn | ack) == (syn | ack)"
        sent, arrived = self.watch("vm3-1", f"ip daddr {self.vip} {syn_ack}", hook="output"), self.watch("vm1-1", f"ip saddr {balanced} {syn_ack}")
        self.lab.exec("vm1-1", "curl", "-sSm10", f"http://{balanced}/")
        eventually(lambda: arrived.packets() == sent.packets() > 0, "every SYN-ACK has arrived, also the one inside the server's offer")

    def test_security_groups_and_access_lists_hold(self):
        rules = [{"direction": "out"}, *({"direction": "in", "protocol": protocol, "ports": PORT} for protocol in ("tcp", "udp"))]
        self.addCleanup(self.lab.anantactl, "group", "delete", "test/some")
        self.lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps({"group": "some", "tenant": "test", "rules": rules}))
        self.addCleanup(self.lab.anantactl, "dip", "set", dip("vm1-1"), "--tenant", "", "--groups", "", "--wait")
        self.lab.anantactl("dip", "set", dip("vm1-1"), "--tenant", "test", "--groups", "some")
        self.give(self.vip, dip("vm1-1"))
        for port in (PORT, PORT + 1):
            self.serve("vm1-1", port)
        self.serve("client1")
        self.assert_reaches("client1", [self.vip], ["fragments", "tcp", "udp"])
        self.assert_reaches("client1", [self.vip], [], port=PORT + 1)
        self.assert_reaches("vm1-1", [self.client], ALL_WAYS)
        self.lab.anantactl("vip", "apply", "-f", "-", "--wait",
                           stdin=json.dumps({"vip": self.vip, "tenant": "test", "vm": {"dip": dip("vm1-1"), "deny": [f"{self.client}/32"]}}))
        self.assert_reaches("client1", [self.vip], [])
        self.assertEqual(self.lab.ask("explain", f"{self.client}:1234", f"{self.vip}:{PORT}", check=False)["reason"], "access_denied")

    def test_explain_and_status_tell_of_the_vm(self):
        self.give(self.vip, dip("vm1-1"))
        way_in = self.lab.ask("explain", f"{self.client}:1234", f"{self.vip}:22")
        self.assertEqual((way_in["result"], way_in["mux"]["whole"], way_in["hosts"][0]["dip"]), ("delivered", True, dip("vm1-1")))
        self.assertIn(f"it leaves as {self.vip}:1234", self.lab.anantactl("explain", f"{dip('vm1-1')}:1234", f"{self.client}:443").stdout)
        self.assertEqual(self.lab.ask("vip", "show", self.vip)["status"]["vm"], {"host": "host1", "name": "vm1-1", "trouble": None})
        self.addCleanup(self.lab.attach, "vm1-1")
        self.lab.detach("vm1-1")
        self.assertIn(f"its VM gets no packets: {dip('vm1-1')} detached", self.lab.anantactl("status", check=False).stdout)

    @lengthy
    def test_vms_without_snat_leave_with_their_block_of_the_hosts_outside_address(self):
        outside, outside6 = "192.0.2.101", "2001:db8:7::101"
        for address, host in ((outside, "10.0.0.101"), (outside6, "2001:db8:f::101")):
            self.addCleanup(self.lab.exec, "router1", "ip", "route", "del", address)
            self.lab.exec("router1", "ip", "route", "add", address, "via", host)
        self.addCleanup(self.lab.anantactl, "host", "set", "host1", "--outside", "none")
        self.lab.anantactl("host", "set", "host1", "--outside", f"{outside},{outside6}", "--outside-ports", 64)
        start(self.lab, "client1", "peer_server", PORT)
        self.serve("client1", PORT + 1)
        eventually(lambda: seen_as(self.lab, "vm1-1", self.client)[0][0] == outside, "the host has it")
        for vm in ("vm1-1", "vm1-2"):
            for address, port in seen_as(self.lab, vm, self.client, 20)[:2] + seen_as(self.lab, vm, self.client6):
                self.assertIn(address, (outside, outside6))
                self.assertEqual([row["vm"] for row in self.lab.ask("snat", "lookup", f"{in_url(address)}:{port}")["leases"]], [vm])
        self.assert_reaches("vm1-1", [self.client, self.client6], ALL_WAYS, port=PORT + 1)
        lasting = start(self.lab, "vm1-2", "outbound", "long", self.client, PORT, "--hold", 5)
        self.lab.restart("host1")
        self.assertGreater(json.loads(lasting.communicate(timeout=60)[0])["echoes"], 0)
        self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps({"vip": self.vip, "tenant": "test", "snat": {"dips": [dip("vm1-1")]}}))
        self.lab.wait_announced(self.vip)
        self.assertEqual([seen_as(self.lab, vm, self.client)[0][0] for vm in ("vm1-1", "vm1-2")], [self.vip, outside])
        seen = [f"{in_url(address)}:{port}" for client in (self.client, self.client6) for address, port in seen_as(self.lab, "vm1-2", client)[:1]]
        then = self.lab.ask("snat", "lookup", seen[0])["leases"][-1]["since"]
        self.lab.anantactl("host", "set", "host1", "--outside", "none")
        for place in seen:
            self.assertEqual([row["vm"] for row in self.lab.ask("snat", "lookup", place, "--at", then)["leases"]], ["vm1-2"])


class Announcing(unittest.TestCase):
    def next_hop(self, address):
        words = self.lab.exec("router1", "ip", "-6" if ":" in address else "-4", "route", "show", address).stdout.split()
        return words[words.index("via") + 1] if "via" in words else None

    @lengthy
    @needs_dedicated_uplinks
    def test_a_direct_vip_needs_no_mux_and_its_route_stands_while_the_agent_forwards(self):
        self.lab = Labs.make("b", managers=1, muxes=0, hosts=2, vms=1).up("--host-bgp")
        self.addCleanup(self.lab.down)
        vip, vip6, outside = "203.0.113.50", "2001:db8:5::50", "203.0.113.102"
        for address, of in ((vip, dip), (vip6, dip6)):
            self.lab.anantactl("vip", "give", address, of("vm1-1"), "--tenant", "test", "--direct")
        self.lab.anantactl("host", "set", "host2", "--outside", outside)
        wanted = {vip: "10.0.0.101", vip6: "2001:db8:f::101", dip("vm2-1"): "10.0.0.102", outside: "10.0.0.102"}
        eventually(lambda: {address: self.next_hop(address) for address in wanted} == wanted, "the router has the hosts' routes")
        self.lab.serve("vm1-1", "tcp-echo", PORT)
        self.lab.serve("vm1-1", "udp-echo", PORT, "vm1-1")
        for node, addresses in (("client1", [vip, vip6]), ("vm2-1", [vip])):
            self.assertEqual(self.lab.tool(node, "reach", PORT, *addresses, "--wait-for", *ALL_WAYS), dict.fromkeys(addresses, ALL_WAYS))
        self.lab.kill("host1", "STOP")
        eventually(lambda: self.next_hop(vip) is None, "the route of an agent that hangs goes")
        self.lab.kill("host1", "CONT")
        eventually(lambda: self.next_hop(vip) == "10.0.0.101", "it is back")
        self.lab.exec("vm1-1", "ip", "link", "set", "eth0", "down")
        eventually(lambda: self.next_hop(vip) is None, "the route of a VM that is down goes")
