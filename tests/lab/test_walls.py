"""Walls: VMs of two tenants try to reach each other and the infrastructure, in each way there is."""

import json
import time

from classes import lengthy
from harness import TOOLS, LabTest, dip, dip6, document, endpoint, eventually, in_url

DB, WEB = "vm1-1", "vm2-1"  # of the tenant "shop"
NEIGHBOUR, STRANGER = "vm1-2", "vm3-1"  # of the tenant "other"
PORT = 5432
ALL_WAYS = ["fragments", "large ping", "ping", "tcp", "udp"]
FROM_WEB = [{"direction": "in", "protocol": "icmp", "group": "web"},
            *({"direction": "in", "protocol": protocol, "ports": PORT, "group": "web"} for protocol in ("tcp", "udp"))]
HOST2 = "10.0.0.102"
INFRASTRUCTURE = ["10.0.0.31", "10.0.0.11", "10.0.0.101", HOST2, "10.0.0.1", "2001:db8:f::31", "2001:db8:f::101", "2001:db8:f::102", "2001:db8:f::1"]


def dips(vm):
    return [dip(vm), dip6(vm)]


class Walls(LabTest):
    def set_group(self, name, rules):
        self.lab.anantactl("group", "apply", "-f", "-", "--wait", stdin=json.dumps({"group": name, "tenant": "shop", "rules": rules}))

    def add_group(self, name, rules):
        self.addCleanup(self.lab.anantactl, "group", "delete", f"shop/{name}")
        self.set_group(name, rules)

    def set_vm(self, vm, *options):
        for address in dips(vm):
            self.addCleanup(self.lab.anantactl, "dip", "set", address, "--tenant", "", "--groups", "", "--egress-pps", 0, "--wait")
            self.lab.anantactl("dip", "set", address, "--wait", *options)

    def serve(self, node):
        self.lab.serve(node, "tcp-echo", PORT)
        self.lab.serve(node, "udp-echo", PORT, node)

    def build_shop(self):
        self.add_group("web", [{"direction": "out"}])
        self.add_group("db", FROM_WEB)
        self.set_vm(DB, "--tenant", "shop", "--groups", "db")
        self.set_vm(WEB, "--tenant", "shop", "--groups", "web")
        self.serve(DB)

    def assert_reaches(self, node, addresses, ways):
        outcome = self.lab.tool(node, "reach", PORT, *addresses, "--wait-for", *ways)
        self.assertEqual(outcome, {address: ways for address in addresses}, f"from {node}")

    def test_a_group_lets_in_what_it_names_and_nothing_else(self):
        self.build_shop()
        self.serve(WEB)
        self.set_vm(NEIGHBOUR, "--tenant", "other")
        self.assert_reaches(WEB, dips(DB), ALL_WAYS)
        arrived = [self.watch(DB, f"{ip} saddr {{ {of(NEIGHBOUR)}, {of(STRANGER)} }}") for ip, of in (("ip", dip), ("ip6", dip6))]
        for node in (NEIGHBOUR, STRANGER):
            self.assert_reaches(node, dips(DB), [])
        self.assertEqual([watch.packets() for watch in arrived], [0, 0])
        self.assert_reaches(DB, dips(WEB), [])

        refused = {(row["direction"], row["remote"], row["protocol"], row["port"]) for row in self.lab.ask("dip", "show", dip(DB))["refused"]}
        self.assertIn(("out", dip(WEB), "tcp", PORT), refused)
        self.assertIn(dip(WEB), self.lab.anantactl("dip", "show", dip(DB)).stdout)

        self.set_vm(STRANGER, "--tenant", "shop", "--groups", "web")
        self.assert_reaches(STRANGER, dips(DB), ALL_WAYS)

    def test_a_tenants_vm_is_closed_at_all_its_addresses_and_explain_tells_how_to_open_it(self):
        self.serve(DB)
        for vm, tenant in ((DB, "shop"), (WEB, "shop"), (STRANGER, "other")):
            self.addCleanup(self.lab.anantactl, "dip", "set", dip(vm), "--tenant", "", "--wait")
            self.lab.anantactl("dip", "set", dip(vm), "--tenant", tenant, "--wait")
        self.assert_reaches(WEB, dips(DB), ALL_WAYS)
        self.assert_reaches(STRANGER, dips(DB), [])
        self.assertEqual(self.lab.ask("explain", dip(WEB), f"{dip(DB)}:{PORT}")["result"], "delivered")
        for source in (dip(STRANGER), dip(NEIGHBOUR), self.client):
            self.assertEqual(self.lab.ask("explain", source, f"{dip(DB)}:{PORT}")["reason"], "vm_closed")
            self.assertIn(f"dip set {dip(DB)} --firewall open", self.lab.anantactl("explain", source, f"{dip(DB)}:{PORT}").stdout)
        self.lab.anantactl("dip", "set", dip(DB), "--firewall", "open", "--wait")
        self.assert_reaches(STRANGER, dips(DB), ALL_WAYS)

    def test_a_vip_is_no_way_around_a_group(self):
        self.build_shop()
        for vip, family in ((self.vip, 4), (self.vip6, 6)):
            self.apply(*(endpoint([DB], PORT, PORT, protocol, protocol, family) for protocol in ("tcp", "udp")), vip=vip)
        self.assert_reaches("client1", [self.vip, self.vip6], ["large ping", "ping"])  # muxes answer these
        self.assertIn("security group", self.lab.anantactl("explain", self.client, f"{self.vip}:{PORT}").stdout)
        self.set_group("db", [{"direction": "in"}])
        self.assert_reaches("client1", [self.vip, self.vip6], ALL_WAYS)

    def start_sending(self, address):
        """WEB sends to DB without an end; counts what arrives."""
        self.lab.serve(DB, "tcp-sink", PORT + 1)
        arrived = self.watch(DB, f"tcp dport {PORT + 1}")
        self.lab.spawn(WEB, "python3", f"{TOOLS}/bulk.py", "send", f"{in_url(address)}:{PORT + 1}", "--connections", 1, "--rate", 200000, "--seconds", 100)
        self.assert_goes_on(arrived)
        return arrived

    def assert_goes_on(self, arrived):
        before = arrived.packets()
        eventually(lambda: arrived.packets() > before + 20, "packets of the connection arrive")

    def assert_ends(self, arrived, forbid, reason):
        """The sender tries again and again, and none of it arrives. A connection that loses its Fastpath tries the muxes."""
        def dropped():
            return sum(self.lab.counters(kind, name)[reason] for kind, name in (("host", "host1"), ("mux", "mux1"), ("mux", "mux2")))

        before = dropped()
        forbid()
        first = eventually(lambda: (n := dropped()) > before and n, "the connection is refused")
        n_arrived = arrived.packets()
        eventually(lambda: dropped() > first, "the sender tries again")
        self.assertEqual(arrived.packets(), n_arrived)

    def test_a_vm_with_snat_answers_a_dip_of_another_host_from_its_own_address(self):
        self.serve(DB)
        self.addCleanup(self.lab.anantactl, "vip", "delete", self.vip6)
        self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps({"vip": self.vip6, "tenant": "shop", "snat": {"dips": [dip6(DB)]}}))
        self.assert_reaches(STRANGER, [dip6(DB)], ALL_WAYS)

    @lengthy
    def test_a_connection_outlives_its_agents_but_not_its_rule(self):
        self.build_shop()
        self.set_group("db", [{"direction": "in", "group": "web"}])
        arrived = self.start_sending(dip6(DB))
        for host in ("host1", "host2"):
            self.lab.restart(host)
        eventually(self.lab.is_well, "the agents are back")
        self.assert_goes_on(arrived)
        self.assert_ends(arrived, lambda: self.lab.anantactl("dip", "set", dip6(WEB), "--groups", ""), "drop_group_in")

    def test_a_source_that_is_denied_loses_a_connection_that_has_left_the_muxes(self):
        callers = f"203.0.113.{next(self.last_byte)}"
        self.lab.apply_settings(fastpath={"prefixes": ["203.0.113.0/24"]})
        self.lab.apply({"vip": callers, "tenant": "other", "snat": {"dips": [dip(WEB)]}})
        self.lab.wait_announced(callers)
        served = endpoint([DB], PORT + 1, PORT + 1)
        self.apply(served)
        self.lab.anantactl("fastpath", "on", "--wait")
        arrived = self.start_sending(self.vip)
        eventually(lambda: any(row["direct_packets"] for row in self.lab.ask("fastpath", "show")["vips"] if row["vip"] == callers), "it goes directly")
        self.assert_ends(arrived, lambda: self.lab.apply(document(self.vip, {**served, "deny": [f"{callers}/32"]})), "drop_access_denied")

    def test_the_lists_of_an_endpoint_hold_at_its_dips_for_other_tenants(self):
        self.serve(DB)
        for vm in (DB, WEB):
            self.set_vm(vm, "--tenant", "test", "--firewall", "open")
        for vip, family, allowed in ((self.vip, 4, "192.0.2.0/24"), (self.vip6, 6, "2001:db8:dead::/48")):
            self.apply(*({**endpoint([DB], 80, PORT, protocol, protocol, family), "allow": [allowed]} for protocol in ("tcp", "udp")), vip=vip)
        self.set_vm(NEIGHBOUR, "--tenant", "other")
        self.assert_reaches(WEB, dips(DB), ALL_WAYS)
        for node in (NEIGHBOUR, STRANGER):
            self.assert_reaches(node, dips(DB), ["large ping", "ping"])
        self.lab.apply_settings(walls={"dips": "open"})
        self.assert_reaches(STRANGER, dips(DB), ALL_WAYS)

    def test_infrastructure_is_closed_but_for_what_is_opened(self):
        self.serve("host2")
        before = self.lab.counters("host", "host1")["drop_infrastructure"]
        self.assert_reaches(DB, INFRASTRUCTURE, [])
        least = before + len(INFRASTRUCTURE) * len(ALL_WAYS)
        eventually(lambda: self.lab.counters("host", "host1")["drop_infrastructure"] >= least, "every attempt is counted")
        self.lab.apply_settings(walls={"open": [{"prefix": f"{HOST2}/32", "protocol": "udp", "ports": PORT}]})
        self.assert_reaches(DB, [HOST2], ["fragments", "udp"])
        self.lab.apply_settings(walls={"infrastructure": "open"})
        self.assert_reaches(DB, [HOST2], ALL_WAYS)

    def test_the_operator_blocks_a_port_for_all_tenants_but_one_and_a_login_nic_is_closed(self):
        self.serve(DB)
        for vm in (WEB, STRANGER):
            self.set_vm(vm, "--tenant", "mail")
        rule = {"protocol": "tcp", "ports": f"{PORT}-{PORT + 1}"}
        self.lab.apply_settings(walls={"blocked": [rule]})
        self.addCleanup(self.lab.anantactl, "tenant", "set", "mail", "--exempt", "")
        self.lab.anantactl("tenant", "set", "mail", "--exempt", rule["ports"], "--wait")
        self.assertEqual([row["exempt"] for row in self.lab.ask("tenant", "list") if "exempt" in row], [[f"{rule['ports']}/tcp"]])
        self.assert_reaches(STRANGER, dips(DB), ALL_WAYS)
        self.assert_reaches(NEIGHBOUR, dips(DB), [way for way in ALL_WAYS if way != "tcp"])
        self.assertIn("blocked", {row["reason"] for row in self.lab.ask("dip", "show", dip(NEIGHBOUR))["refused"]})
        self.assertEqual(self.lab.ask("explain", dip(NEIGHBOUR), f"{self.client}:{PORT}")["reason"], "blocked")
        self.assertIn("--exempt", self.lab.anantactl("explain", dip(NEIGHBOUR), f"{self.client}:{PORT}").stdout)

        arrived = self.start_sending(dip(DB))
        before = self.lab.counters("host", "host2")["drop_blocked"]
        self.lab.anantactl("dip", "set", dip(WEB), "--tenant", "shop", "--wait")
        first = eventually(lambda: (n := self.lab.counters("host", "host2")["drop_blocked"]) > before and n, "the connection is refused")
        n_arrived = arrived.packets()
        eventually(lambda: self.lab.counters("host", "host2")["drop_blocked"] > first, "the sender tries again")
        self.assertEqual(arrived.packets(), n_arrived)

        def is_closed(address):
            return self.lab.ask("explain", dip(DB), f"{address}:22").get("reason") == "infrastructure"

        self.assertTrue(is_closed("169.254.77.7"))
        n_subscriptions = self.lab.log("host2").count("event=subscribed")
        for node, login in (("host2", "172.30.0.2"), ("mux1", "172.30.0.3")):
            self.assertFalse(is_closed(login))
            self.lab.exec(node, "sh", "-c", f"ip link add login type veth peer name login-peer && ip address add {login}/24 dev login")
            eventually(lambda: is_closed(login), "the new address is closed")
            self.lab.exec(node, "ip", "link", "delete", "login")
            eventually(lambda: not is_closed(login), "the address is open again")

        self.lab.exec("host2", "sh", "-c", "ip link add login type veth peer name login-peer && ip address add 172.30.0.4/24 dev login")
        self.addCleanup(self.lab.exec, "host2", "ip", "link", "delete", "login")
        eventually(lambda: is_closed("172.30.0.4"), "the new address is closed")
        self.apply(endpoint([DB], PORT, PORT), vip="172.30.0.4", wait=False)
        eventually(lambda: not is_closed("172.30.0.4"), "a VIP that has taken the address over is open")
        self.assertEqual(self.lab.log("host2").count("event=subscribed"), n_subscriptions)

    def test_a_vm_sends_no_more_than_its_limit(self):
        limit = 200
        self.set_vm(WEB, "--egress-pps", limit)
        arrived = self.watch(DB, "udp dport 9")
        began = time.monotonic()
        self.lab.exec(WEB, "python3", f"{TOOLS}/flood.py", "udp", f"{dip(DB)}:9", "--rate", 10 * limit, "--seconds", 2, "--sources", f"{dip(WEB)}/32")
        self.assertLessEqual(arrived.packets(), limit * (time.monotonic() - began + 0.5))
        self.assertGreater(arrived.packets(), 0)
        self.assertGreater(self.lab.counters("host", "host2")["drop_over_dip_pps"], 0)
