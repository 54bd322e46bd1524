"""VMs move from host to host, and no session is lost. Each test has a lab of its own, since moves leave hosts that forward."""

import json
import os
import signal
import unittest
import unittest.mock

import domains
from classes import lengthy, long_tier, needs_dedicated_uplinks, sharp
from harness import TOOLS, Labs, dip, dip6, document, endpoint, eventually, lifecycle

import migration  # of deploy/lab, which harness has put on the path

PORT = 7000
VM = "vm1-1"
CLIENT, CLIENT6 = "198.51.100.11", "2001:db8:c::11"
VIP, VIP6, WHOLE, CALLERS = "203.0.113.10", "2001:db8:5::10", "203.0.113.50", "203.0.113.20"
N_MIGRATIONS = int(os.environ.get("ANANTA_MIGRATIONS", "6"))
DOMAIN = """<domain><name>vm1-1</name>
<metadata><a:vm xmlns:a="urn:ananta:libvirt:1"><a:dip address="10.1.1.11"/><a:dip address="2001:db8:1:1::11"/></a:vm></metadata>
<devices><interface type="ethernet"><mac address="{mac}"/><target dev="{interface}"/></interface></devices></domain>"""


class MovesTest(unittest.TestCase):
    def up(self, *more, **sizes):
        self.lab = Labs.make("m", **{"managers": 1, "muxes": 1, "hosts": 2, "vms": 1, **sizes}).up(*more)
        self.addCleanup(self.lab.down)

    def migration(self, host, vm=VM):
        lab = lifecycle.Lab(self.lab.prefix)
        return migration.Migration(lab, lab.node(vm), lab.node(host))

    def row(self, address=dip(VM)):
        return next(row for row in self.lab.ask("dip", "list", "--all") if row["dip"] == address)

    def start(self, node, tool, *arguments):
        child = self.lab.spawn(node, "python3", f"{TOOLS}/{tool}.py", *arguments)
        self.assertIn(child.stdout.readline(), ("ready\n", "open\n"))
        return child

    def serve(self):
        """The VM serves both families, and leaves with their VIPs."""
        for vip, family, address in ((VIP, 4, dip(VM)), (VIP6, 6, dip6(VM))):
            endpoints = [endpoint([VM], PORT, PORT, protocol, protocol, family) for protocol in ("tcp", "udp")]
            self.lab.apply({**document(vip, endpoint([VM], family=family), *endpoints), "snat": {"dips": [address]}})
            self.lab.wait_announced(vip)

    def begin_sessions(self, n, *more):
        for node in (VM, "client1"):
            self.start(node, "peer_server", PORT)
        return [self.start(node, "sessions", n, PORT, *addresses) for node, *addresses in (("client1", VIP, VIP6), (VM, CLIENT, CLIENT6), *more)]

    def assert_none_lost(self, children):
        for child in children:
            child.send_signal(signal.SIGTERM)
        for child in children:
            outcome = json.loads(child.communicate(timeout=60)[0])
            self.assertEqual(outcome["lost"], [])
            self.assertGreater(min(outcome["sessions"], outcome["new"]), 0)


@lengthy
class Moves(MovesTest):
    def test_sessions_of_every_kind_outlive_migrations_to_and_fro(self):
        with unittest.mock.patch.dict(os.environ, ANANTA_LAB_AGENT_WORKERS="1,3,2"):
            self.up(hosts=3, muxes=2)
        self.serve()
        self.lab.apply({"vip": CALLERS, "tenant": "test", "snat": {"dips": [dip("vm3-1")]}})
        self.lab.apply({"vip": WHOLE, "tenant": "test", "vm": {"dip": dip(VM), "as_is": True}})
        self.lab.exec(VM, "ip", "address", "add", f"{WHOLE}/32", "dev", "eth0")
        self.lab.apply_settings(fastpath={"prefixes": ["203.0.113.0/24"]}, snat={"never": ["10.0.0.0/8", "2001:db8:1::/48"]})
        self.lab.anantactl("fastpath", "on", "--wait")
        for vip in (CALLERS, WHOLE):
            self.lab.wait_announced(vip)
        sessions = self.begin_sessions(200, ("vm3-1", VIP), ("vm2-1", dip(VM), dip6(VM)))
        pings = [self.lab.spawn(node, "ping", "-qi0.05", address) for node, address in (("client1", WHOLE), (VM, CLIENT))]
        self.assertGreater(self.lab.counters("host", "host3")["fastpath_packets"], 0)
        for host in (["host2", "host1", "host2", "host3", "host2", "host1"] * N_MIGRATIONS)[:N_MIGRATIONS]:
            self.migration(host).run()
            self.assertEqual(self.row()["host"], host)
            self.assertEqual(self.lab.exec("client1", "curl", "-sSm20", f"http://{WHOLE}:8080/").stdout, f"{VM}\n")
            self.lab.exec("vm2-1", "ping", "-c1", "-W20", "-Mdo", "-s1472", dip(VM))
        self.assert_none_lost(sessions)
        for ping in pings:
            ping.send_signal(signal.SIGINT)
            self.assertNotIn("errors", ping.communicate(timeout=10)[0])
        self.assertEqual([self.lab.counters("host", f"host{n}")["move_flows_refused"] for n in (1, 2, 3)], [0, 0, 0])

    def test_a_move_is_called_off_switches_without_a_leader_and_is_taken_back(self):
        self.up()
        self.serve()
        sessions = self.begin_sessions(20)
        called_off = self.migration("host2")
        called_off.prepare()
        self.assertEqual(self.row()["move"], {"to": "host2", "from": None, "by": None})
        eventually(lambda: self.lab.counters("host", "host2")["move_flows_taken"] >= 160, "the flows are copied")
        called_off.call_off()
        self.assertEqual((self.row()["host"], "move" in self.row()), ("host1", False))
        there = self.migration("host2")
        there.prepare()
        self.lab.anantactl("dip", "set", dip(VM), "--egress-pps", 0, "--wait")
        self.lab.kill("mgr1")
        there.switch()
        there.finish(detaches=False)
        self.assert_answers_by_vip()
        back = self.migration("host1")
        back.switch()
        back.finish(detaches=False)
        self.assert_answers_by_vip()
        self.lab.start("mgr1")
        eventually(lambda: (self.row()["host"], self.row()["move"]["to"]) == ("host1", None), "the managers know")
        back.detach(back.source)
        self.assertEqual(self.row()["state"], "attached")
        self.assert_none_lost(sessions)
        self.assertIn("dip-move-called-off", self.lab.anantactl("events").stdout)

    @needs_dedicated_uplinks
    def test_a_move_names_its_obstacles_and_outlasts_a_restart_of_either_agent(self):
        self.up()
        self.serve()
        sessions = self.begin_sessions(10)
        self.lab.anantactl("host", "set", "host2", "--prefixes", "10.1.0.0/16")
        lab = lifecycle.Lab(self.lab.prefix)
        with open(f"{lab.node_directory(lab.node('host2'))}/agent.json", encoding="utf-8") as file:
            by_socket = (".", "--agent-socket", json.load(file)["local_socket"])

        def prepare(wait_s, *host):
            return self.lab.anantactl("host", "attach", *host, "--name", VM, "--dip", dip(VM), "--interface", VM, "--incoming", f"--wait={wait_s}", check=False)

        filters = (("host1", "input", "tcp dport 7404", "TCP 7404 of host1", by_socket),
                   ("router1", "forward", f"ip saddr {dip(VM)} ip protocol 4", "IP protocol 4", ("host2",)))
        for node, chain, rule, _, _ in filters:
            self.lab.exec(node, "nft", f"table inet moves {{ chain own {{ type filter hook {chain} priority 0; {rule} drop; }}; }}")
        for node, _, _, cause, host in filters:
            eventually(lambda cause=cause, host=host: (done := prepare(1, *host)).returncode == 3 and cause in done.stderr, f"it names {cause}")
            self.lab.exec(node, "nft", "delete table inet moves")
        prepare(60, *by_socket).check_returncode()
        for target in ("host2", "host1"):
            self.lab.kill("host1")
            self.migration(target).run()
            self.lab.start("host1")
            eventually(lambda: all(self.lab.tool(VM, "outbound", "tcp", client, PORT)["seen"] for client in (CLIENT, CLIENT6)), "the flows have come")
        self.assert_none_lost(sessions)

    def test_no_connection_is_sent_by_way_of_a_revoked_node(self):
        self.up(muxes=2)
        authority = f"{self.lab.directory}/authority"
        self.lab.apply(document(VIP, endpoint([VM, "vm2-1"])))
        self.lab.wait_announced(VIP)
        self.migration("host2").run()
        self.lab.exec("host2", "anantactl", "--tls", f"{authority}/agent-host1", "vip", "list", check=False)
        eventually(lambda: "its key is used from 10.0.0.102" in self.lab.anantactl("events").stdout, "the use of host1's key is reported")

        def is_routed_to_mux1():
            return "10.0.0.31" in self.lab.exec("router1", "ip", "route", "show", VIP).stdout

        for identity in ("agent/host1", "mux/mux1"):
            self.lab.anantactl("pki", "revoke", identity, "--wait")
        eventually(lambda: not is_routed_to_mux1(), "the revoked mux withdraws")
        self.assertEqual(self.lab.http(VIP, 20), {"answers": {"vm2-1": 20}, "errors": []})
        self.assertEqual((self.row()["host_gone"], "route_gone" in self.row()), (None, True))
        self.assertIn(f"{dip(VM)} routed to host1", self.lab.anantactl("status", check=False).stdout)
        for identity in ("agent/host1", "mux/mux1"):
            self.lab.anantactl("pki", "issue", identity, "--authority", authority)
            self.lab.anantactl("pki", "admit", identity, "-f", f"{authority}/{identity.replace('/', '-')}/tls.crt")
        eventually(lambda: is_routed_to_mux1() and VM in self.lab.http(VIP, 20)["answers"], "both serve again")

    def assert_answers_by_vip(self):
        for vip in (VIP, VIP6):
            self.assertEqual(self.lab.http(vip, 3), {"answers": {VM: 3}, "errors": []})

    def test_with_hosts_that_announce_the_source_may_die_after_the_switch(self):
        self.up("--host-bgp")
        self.serve()
        sessions = self.begin_sessions(50)
        self.migration("host2").run()
        eventually(lambda: all(self.lab.exec("router1", "ip", family, "route", "show", address).stdout.count("102") == 1
                               and "101" not in self.lab.exec("router1", "ip", family, "route", "show", address).stdout
                               for family, address in (("-4", dip(VM)), ("-6", dip6(VM)))), "only the new host announces it")
        self.lab.kill("host1")
        self.assert_answers_by_vip()
        self.assert_none_lost(sessions)

    def test_on_a_shared_segment_the_gateway_learns_the_new_hosts_mac(self):
        self.up()
        for host in ("host1", "host2"):
            self.lab.configure(host, "agent", proxy_arp=True)
        for address in (dip(VM), dip6(VM)):
            self.lab.exec("router1", "ip", "route", "add", address, "dev", "eth0")
        self.serve()
        self.assert_answers_by_vip()
        self.migration("host2").run()
        mac = self.lab.exec("host2", "cat", "/sys/class/net/eth0/address").stdout.strip()
        for address in (dip(VM), dip6(VM)):
            eventually(lambda address=address: mac in self.lab.exec("router1", "ip", "neighbour", "show", address).stdout, "it is told", 5)
        self.lab.kill("host1")
        self.assert_answers_by_vip()

    def test_sessions_by_the_outside_address_go_on_while_the_old_host_runs(self):
        self.up(muxes=0)
        self.lab.exec("router1", "ip", "route", "add", "192.0.2.101", "via", "10.0.0.101")
        self.lab.anantactl("host", "set", "host1", "--outside", "192.0.2.101")
        self.start("client1", "peer_server", PORT)
        eventually(lambda: self.lab.tool(VM, "outbound", "tcp", CLIENT, PORT)["seen"][0][0] == "192.0.2.101", "the host has it")
        lasting = self.lab.spawn(VM, "python3", f"{TOOLS}/outbound.py", "long", CLIENT, PORT, "--hold", 5)
        self.assertIn("192.0.2.101", lasting.stdout.readline())
        self.migration("host2").run()
        self.migration("host1", "vm2-1").run()
        eventually(lambda: [(address, port // 1024) for address, port in self.lab.tool("vm2-1", "outbound", "tcp", CLIENT, PORT)["seen"]]
                   == [("192.0.2.101", 2)], "the next VM has the next block")
        self.assertGreater(json.loads(lasting.communicate(timeout=60)[0])["echoes"], 0)
        self.assertGreater(self.lab.counters("host", "host2")["move_received_packets"], 0)

    def test_evacuate_drains_until_a_vm_has_moved_and_vm_move_keeps_its_leases(self):
        self.up()
        self.lab.apply({**document(VIP, endpoint([VM, "vm2-1"])), "snat": {"dips": [dip(VM)]}})
        self.lab.wait_announced(VIP)
        leases = self.lab.ask("snat", "lookup", f"{VIP}:1024", check=False)
        self.assertEqual(self.lab.ask("host", "drain", "host1", "--wait")["end"], "empty")
        self.lab.anantactl("host", "undrain", "host1")
        self.assertEqual(self.lab.anantactl("host", "evacuate", "host1", "--wait=1", check=False).returncode, 3)
        self.assertEqual(self.lab.http(VIP, 20)["answers"], {"vm2-1": 20})
        waiting = self.lab.spawn("mgr1", "anantactl", "host", "evacuate", "host1", "--wait")
        self.assertEqual(waiting.stdout.readline(), f"VMs left: {VM}\n")
        self.lab.anantactl("vm", "move", VM, "host2", "--interface", VM, "--wait")
        self.migration("host2").switch()
        self.assertRegex(waiting.communicate(timeout=30)[0], f"VMs left: none\nkeep it running .*: {VM}\n")
        self.assertEqual((waiting.returncode, self.row()["drains"]), (0, []))
        self.assertIn("host2 (by host1)", self.lab.anantactl("dip", "list").stdout)
        eventually(lambda: sorted(self.lab.http(VIP, 20)["answers"]) == [VM, "vm2-1"], "it serves again")
        self.assertEqual([(row["dip"], row["since"]) for row in self.lab.ask("snat", "lookup", f"{VIP}:1024", check=False)["leases"]],
                         [(row["dip"], row["since"]) for row in leases["leases"]])

    def hook(self, host, operation, interface):
        return domains.hook(self.lab, host, VM, operation, DOMAIN.format(mac=self.lab.mac(VM), interface=interface))

    def test_the_hook_of_libvirt_follows_a_domain(self):
        self.up()
        self.serve()
        self.hook("host2", "migrate", VM).check_returncode()
        self.assertIn("is not in the prefixes of host", self.hook("host2", "prepare", VM).stderr)
        self.lab.anantactl("host", "set", "host2", "--prefixes", "10.1.0.0/16,2001:db8:1::/48")
        sessions = self.begin_sessions(10)
        for operation in ("prepare", "start", "started"):
            self.hook("host2", operation, VM).check_returncode()
        self.assertEqual((self.row()["host"], self.row()["move"]["to"]), ("host1", "host2"))
        self.migration("host2").switch()
        for host, operation in (("host1", "stopped"), ("host1", "release"), ("host1", "release"), ("host2", "reconnect")):
            self.hook(host, operation, "vm1").check_returncode()
        self.assertEqual([self.row(address)["host"] for address in (dip(VM), dip6(VM))], ["host2", "host2"])
        self.assert_none_lost(sessions)
        self.hook("host2", "release", VM).check_returncode()
        self.assertEqual(self.row()["state"], "stopped")
        self.hook("host2", "prepare", VM).check_returncode()
        self.assertEqual((self.row()["host"], self.row()["move"]["by"]), ("host2", "host1"))
        eventually(lambda: self.lab.http(VIP, 3) == {"answers": {VM: 3}, "errors": []}, "it serves after its restart")

    @sharp
    def test_the_hook_of_libvirt_outlasts_a_leader(self):
        """Its command goes to a leader that never answers."""
        self.up(managers=3)
        for operation, dips in (("release", []), ("prepare", [dip(VM), dip6(VM)])):
            leader = eventually(self.lab.leader, "a manager leads")
            self.lab.kill(leader, "STOP")
            done = self.hook("host1", operation, "vm1")
            self.lab.kill(leader, "KILL")
            self.lab.start(leader)
            attached = [row["dip"] for row in self.lab.ask("dip", "list") if row["vm"] == VM]
            self.assertEqual((done.returncode, sorted(attached)), (0, dips), done.stderr)


@long_tier
class Guests(MovesTest):
    def test_emulated_machines_are_migrated_during_transfers(self):
        """The first one has a tap, the second one a vhost-user card."""
        self.up("--timeout", 120, vms=0, guests=3)
        for vm, vip in ((VM, VIP), ("vm1-2", CALLERS)):
            self.lab.apply({**document(vip, endpoint([vm])), "snat": {"dips": [dip(vm)]}})
            self.lab.wait_announced(vip)
            server = self.start("client1", "peer_server", PORT)
            echo = f"(while [ ! -e /run/end ]; do echo ?; sleep 0.1; done; echo end) | socat -t9 - TCP:{CLIENT}:{PORT} > /run/said"
            self.lab.exec(vm, "sh", "-c", f"({echo}) < /dev/null > /dev/null 2>&1 &")
            eventually(lambda vm=vm, vip=vip: vip in self.lab.exec(vm, "cat", "/run/said").stdout, "it has connected")
            download = self.lab.start_download(vip)
            move = self.migration("host2", vm)
            move.prepare()
            move.switch()
            eventually(lambda vm=vm: self.row(dip(vm))["host"] == self.row(dip6(vm))["host"] == "host2", "its first frame has moved both DIPs")
            move.finish()
            self.lab.lab("migrate", vm, "host1")
            self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
            self.lab.exec(vm, "touch", "/run/end")
            eventually(lambda vm=vm: self.lab.exec(vm, "tail", "-n1", "/run/said").stdout == "end\n", "its own connection has lasted")
            server.kill()
            server.wait()
