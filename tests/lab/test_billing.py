"""Each tenant's traffic is counted exactly, on each path, and nothing that happens to agents, VMs or managers changes the bill."""

import collections
import glob
import json
import os
import pathlib
import shutil
import socket
import struct
import unittest

import counters
from classes import elects, in_ci
from harness import DEADLINE_S, Labs, dip, dip6, document, endpoint, eventually, lifecycle, network_of

import migration  # of deploy/lab, which harness has put on the path

VIPS = "203.0.113.10", "2001:db8:5::10"
CLIENT = "198.51.100.11", "2001:db8:c::11"
PORT = 9000
KEYS = [f"internet_{unit}_{direction}" for unit in ("packets", "bytes") for direction in ("in", "out")]
SEGMENTS_OUT = struct.Struct("136xI")  # in struct tcp_info


class BillingTest(unittest.TestCase):
    def up(self, **sizes):
        self.lab = Labs.make("b", **{"managers": 1, "muxes": 1, "hosts": 2, "vms": 2, **sizes}).up("--big-mib", 1)
        self.addCleanup(self.lab.down)
        self.sent = collections.defaultdict(collections.Counter)

    def publish(self, backend, tenant):
        for vip, family in zip(VIPS, (4, 6)):
            endpoints = [endpoint([backend], PORT, PORT, protocol, protocol, family) for protocol in ("tcp", "udp")]
            self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document(vip, *endpoints, tenant=tenant)))
            self.lab.wait_announced(vip)

    def give(self, vm, tenant):
        for address in dip(vm), dip6(vm):
            self.lab.anantactl("dip", "set", address, "--tenant", tenant, "--wait")

    def socket(self, node, address, kind):
        with network_of(self.lab.node(node)):
            made = self.enterContext(socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind))
        made.settimeout(DEADLINE_S)
        return made

    def count(self, tenant, direction, n_bytes):
        self.sent[tenant].update({f"internet_packets_{direction}": 1, f"internet_bytes_{direction}": n_bytes})

    def open(self, tenant, backend, address, client="client1"):
        """Returns a function by which a client and a backend exchange datagrams, and which adds them to the expected bill."""
        server, caller = (self.socket(node, address, socket.SOCK_DGRAM) for node in (backend, client))
        if server.family == socket.AF_INET6:
            server.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        server.bind(("", PORT))
        caller.connect((address, PORT))
        header_bytes = 48 if ":" in address else 28

        def talk(n_rounds=100, payer=tenant):
            for i in range(n_rounds):
                caller.send(bytes(i))
                server.sendto(bytes(1000), server.recvfrom(2000)[1])
                caller.recv(2000)
                self.count(payer, "in", header_bytes + i)
                self.count(payer, "out", header_bytes + 1000)
        return talk

    def bill(self, tenant, *options):
        rows = self.lab.ask("tenant", "traffic", tenant, "--since", "2d", *options)
        return collections.Counter({key: sum(row[key] for row in rows) for key in KEYS})

    def assert_billed(self, *tenants):
        """A sender's agent counts a packet just after it has passed it on."""
        for tenant in tenants:
            eventually(lambda tenant=tenant: self.assertEqual(self.bill(tenant), self.sent[tenant]) or True, f"the bill of {tenant} is exact")

    def restart(self, host, number="KILL", program=None):
        self.lab.kill(host, number, program)
        self.lab.start(host, program)
        self.wait_serving(host)

    def wait_serving(self, host):
        eventually(self.lab.is_well, f"{host} serves again")

    def tenants_seen_by(self, tenant, *asked):
        authority = f"{self.lab.directory}/authority"
        tls = f"{authority}/tenant-{tenant}"
        if not os.path.exists(tls):
            self.lab.anantactl("grant", "set", f"tenant/{tenant}")
            self.lab.anantactl("pki", "issue", f"tenant/{tenant}", "--authority", authority)
        return [row["tenant"] for row in self.lab.ask("--tls", tls, "tenant", "traffic", *asked, "--since", "2d")]

    def stored_lines(self, manager):
        files = pathlib.Path(self.lab.directory, manager).glob("**/of-tenant-*/usage-*.jsonl")
        return [json.loads(line) for path in files for line in path.read_text(encoding="utf-8").splitlines()]

    def stream(self, backend, client):
        """Sends 1.5 MB in large frames through the VIP. Returns a function that counts the backend's segments, with the listener's SYN-ACK."""
        with self.socket(backend, VIPS[0], socket.SOCK_STREAM) as listener:
            listener.bind(("", PORT))
            listener.listen()
            caller = self.socket(client, VIPS[0], socket.SOCK_STREAM)
            caller.connect((VIPS[0], PORT))
            called = self.enterContext(listener.accept()[0])
        for _ in range(50):
            called.sendall(bytes(30000))
            n_received = 0
            while n_received < 30000:
                n_received += len(caller.recv(30000))
        return lambda: 1 + SEGMENTS_OUT.unpack(called.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, SEGMENTS_OUT.size))[0]

    def assert_large_frames_count_as_their_packets(self, tenant, backend):
        before = self.bill(tenant)
        n_segments = self.stream(backend, "client1")

        def is_exact():
            billed = self.bill(tenant) - before
            self.assertEqual(billed["internet_packets_out"], n_segments())
            self.assertGreaterEqual(billed["internet_bytes_out"], 50 * 30000 + 52 * n_segments())
            return True
        eventually(is_exact, "each segment is billed")


@in_ci
class Vms(BillingTest):
    def test_the_filters_count_while_no_agent_runs(self):
        self.up(**{"shared-uplinks": 1})
        self.publish("vm1-1", "shop")
        talks = [self.open("shop", "vm1-1", vip) for vip in VIPS]
        eventually(lambda: [talk() for talk in talks] and self.lab.counters("host", "host1")[counters.CACHED] > 500, "the kernel carries both flows")
        self.assert_billed("shop")
        self.lab.kill("host1")
        for talk in talks:
            talk()
        self.lab.start("host1")
        self.wait_serving("host1")
        self.assert_billed("shop")
        self.restart("host1", "TERM")
        for talk in talks:
            talk()
        self.assert_billed("shop")
        metrics = self.lab.anantactl("metrics", "--tenant", "shop").stdout
        self.assertIn(f'host="host1",zone="internet",direction="out"}} {self.sent["shop"]["internet_bytes_out"]}\n', metrics)
        self.assert_large_frames_count_as_their_packets("shop", "vm1-1")

    def test_several_workers_count_fragments_and_no_dropped_packet(self):
        self.up(hosts=1)
        self.lab.configure("host1", "agent", workers=3, uplink={"interface": "eth0", "driver": "af_packet"})
        self.wait_serving("host1")
        self.give("vm1-1", "shop")
        self.give("vm1-2", "blog")
        self.publish("vm1-1", "shop")
        for vip in VIPS:
            self.open("shop", "vm1-1", vip)()
        for _ in range(10):  # the VM's firewall is closed
            self.socket("client1", dip("vm1-2"), socket.SOCK_DGRAM).sendto(bytes(1000), (dip("vm1-2"), PORT))
        self.assert_billed("shop", "blog")

        self.lab.anantactl("dip", "set", dip("vm1-2"), "--firewall", "open", "--wait")
        server, caller = (self.socket(node, dip("vm1-2"), socket.SOCK_DGRAM) for node in ("vm1-2", "client1"))
        server.bind(("", PORT))
        caller.sendto(bytes(4000), (dip("vm1-2"), PORT))
        server.sendto(*server.recvfrom(4000))
        caller.recv(4000)
        for n_bytes in 1500, 1500, 1068:
            self.count("blog", "in", n_bytes)
            self.count("blog", "out", n_bytes)
        self.assert_billed("shop", "blog")

    def test_both_ends_of_snat_and_fastpath_count_each_segment_once(self):
        self.up()
        self.lab.apply_settings(fastpath={"prefixes": ["203.0.113.0/24"]})
        self.lab.anantactl("fastpath", "on", "--wait")
        self.publish("vm2-1", "shop")
        self.lab.apply({"vip": "203.0.113.11", "tenant": "blog", "snat": {"dips": [dip("vm1-1")]}})
        self.lab.wait_announced("203.0.113.11")
        n_segments = self.stream("vm2-1", "vm1-1")

        def is_exact():
            rows = {row["tenant"]: row for row in self.lab.ask("tenant", "traffic", "--since", "2d")}
            self.assertEqual(rows["shop"]["site_packets_out"], n_segments())
            for unit in "packets", "bytes":
                self.assertEqual(rows["blog"][f"site_{unit}_in"], rows["shop"][f"site_{unit}_out"])
            return True
        eventually(is_exact, "each segment is billed")
        self.assert_billed("shop", "blog")  # none of it is the Internet's
        self.assertTrue(any(row["direct_packets"] > 500 for row in self.lab.ask("fastpath", "show")["vips"]))

    @elects
    def test_a_bill_outlives_moves_owners_hosts_and_leaders(self):
        self.up(managers=3)
        self.give("vm1-1", "shop")
        self.give("vm1-2", "shop")
        self.publish("vm1-1", "shop")
        talk = self.open("shop", "vm1-1", VIPS[0])
        talk()
        self.open("site", "vm1-2", dip6("vm1-2"), "vm1-1")()
        self.restart("host1")
        talk()
        self.lab.wait_saved("host1")
        lab = lifecycle.Lab(self.lab.prefix)
        migration.Migration(lab, lab.node("vm1-1"), lab.node("host2")).run()
        talk()
        self.assert_billed("shop")
        by_vm = {row["vm"]: row for row in self.lab.ask("tenant", "traffic", "shop", "--since", "2d", "--vms")}
        self.assertEqual(by_vm["vm1-2"]["site_bytes_out"], self.sent["site"]["internet_bytes_out"])

        self.give("vm2-2", "shop")
        routed = self.open("shop", "vm2-2", dip("vm2-2"))
        self.lab.anantactl("dip", "set", dip("vm2-2"), "--firewall", "open", "--wait")
        routed()
        self.give("vm2-2", "blog")
        self.lab.anantactl("dip", "set", dip("vm2-2"), "--firewall", "open", "--wait")
        routed(payer="blog")
        self.assert_billed("shop", "blog")
        self.assertEqual(self.tenants_seen_by("blog"), ["blog"])

        self.lab.anantactl("cluster", "transfer")
        for host in "host1", "host2":
            eventually(lambda host=host: self.lab.counters("host", host), f"{host} has found the new leader")
            self.lab.kill(host, "TERM")
        for manager in "mgr1", "mgr2", "mgr3":
            eventually(lambda manager=manager: any(line["tenant"] == "blog" for line in self.stored_lines(manager)), f"{manager} has the last rows")
        for host in "host1", "host2":
            for address in [row["dip"] for row in self.lab.ask("dip", "list", "--all") if row["host"] == host]:
                self.lab.anantactl("host", "detach", host, "--dip", address)
            eventually(lambda host=host: self.lab.anantactl("host", "remove", host), f"{host} is removed")
        self.assert_billed("shop", "blog")
        self.assertEqual(self.tenants_seen_by("shop"), ["shop"])
        self.assertEqual(self.tenants_seen_by("shop", "blog"), [])

    def test_failing_writes_a_torn_file_and_a_power_cut_lose_no_closed_row(self):
        self.up(hosts=1)
        self.give("vm1-1", "shop")
        self.publish("vm1-1", "shop")
        talk = self.open("shop", "vm1-1", VIPS[0])
        with open(f"{self.lab.directory}/host1/agent.json", encoding="utf-8") as file:
            state_dir = json.load(file)["state_dir"]
        (audit,) = glob.glob(f"{self.lab.directory}/mgr1/**/audit", recursive=True)
        blocked = pathlib.Path(audit, "of-tenant-shop")
        shutil.rmtree(blocked, ignore_errors=True)
        blocked.touch()  # the manager can write no file of this tenant
        os.mkdir(f"{state_dir}/usage.new")  # the agent can now write only the copy on its disk
        talk()
        self.restart("host1")
        eventually(lambda: f"cannot write {state_dir}/usage" in self.lab.anantactl("status", check=False).stdout, "status names the file")
        eventually(lambda: "ananta_manager_usage_reports_refused_total{manager=\"1\"} 0" not in self.lab.anantactl("metrics").stdout, "the row is refused")
        os.unlink(blocked)
        os.rmdir(f"{state_dir}/usage.new")
        self.assert_billed("shop")

        self.lab.kill("host1")
        with open(f"{state_dir}/usage", "r+b") as file:
            file.truncate(os.path.getsize(file.name) - 3)
        os.unlink(f"{state_dir}/usage-counters")
        self.lab.start("host1")
        self.wait_serving("host1")
        eventually(lambda: self.stored_lines("mgr1"), "the manager has stored the row")
        talk()
        self.assert_billed("shop")


@in_ci
class Servers(BillingTest):
    def test_a_server_counts_for_the_tenant_of_its_vips(self):
        self.up(muxes=0, hosts=0, servers=2, mtu=1500)
        self.publish("server1", "shop")
        talks = [self.open("shop", "server1", vip) for vip in VIPS]
        for talk in talks:
            talk()
        self.restart("server1", program="ananta-agent")
        for talk in talks:
            talk()
        self.assert_billed("shop")
        self.assert_large_frames_count_as_their_packets("shop", "server1")


if __name__ == "__main__":
    unittest.main()
