"""Three hypervisors with one NIC and a bridge. Each has a manager, a mux, an agent and VMs.

    server1   shop1, bank1     server2   shop2     server3   bank3, plain3
"""

import os
import pathlib
import re
import shlex
import subprocess
import sys
import unittest

from bare_machines import POOL, Node, Segment
from classes import in_ci, long_tier, on_shared_uplink
from cloud_machines import WEB_SERVER
from harness import eventually
from test_server_networks import move_to_bridge

import frr  # of the lab, which harness has put on the path

NETWORKS = "198.18.0.0/15"
BGP = ("--as", "65001", "--peer", "192.0.2.1", "--peer-as", "65000", "--bfd-ms", "5000")


@on_shared_uplink
class MuxBesideMembers(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.servers = [self.segment.add_server() for _ in range(3)]
        self.first, self.router, self.remote = self.servers[0], self.segment.router, self.segment.remote
        for server in self.servers:
            server.ip(*move_to_bridge(server))
        self.spawn(self.remote, sys.executable, "-c", WEB_SERVER, "remote")

    def spawn(self, node, *argv):
        process = self.enterContext(subprocess.Popen(node.command(*argv), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(process.kill)

    def make_site(self, pool, all_prefixes, prefixes, *options):
        self.first.anantactl("init", "--pool", pool, "--prefixes", prefixes[0], *options)
        token = self.first.anantactl("token", "create", "--uses", "2", "--roles", "manager,mux,agent", "--prefixes", all_prefixes).stdout
        for server, prefix in zip(self.servers[1:], prefixes[1:]):
            server.run(*shlex.split(re.search(r"anantactl join .*", token)[0]), "--prefixes", prefix, *options)
        self.first.anantactl("settings", "set", f"networks.prefixes={NETWORKS}")
        for tenant in "shop", "bank":
            self.first.anantactl("network", "create", "prod", "--tenant", tenant, "--subnet", "10.0.0.0/24")

    def start_router(self):
        directory = f"{self.segment.directory}/frr"
        os.chmod(self.segment.directory, 0o711)
        os.mkdir(directory)
        text = self.first.anantactl("router", "config", "frr", "--as", "65000", "--router-id", "192.0.2.1", "--nodes", "192.0.2.0/24", "--bfd-ms", "5000",
                                    "--vip-prefixes", "203.0.113.0/24", "--vm-prefixes", "10.1.0.0/16", "--network-prefixes", NETWORKS).stdout
        pathlib.Path(directory, "frr.conf").write_text(text, encoding="utf-8")
        self.router.run("sysctl", "-qw", "net.ipv4.fib_multipath_hash_policy=1", "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.eth0.rp_filter=0")
        frr.prepare(directory)
        for daemon in frr.DAEMONS:
            self.spawn(self.router, *frr.command(daemon, directory))
            frr.configure(daemon, directory)

    def start_vm(self, name, server, address, gateway, network=None):
        vm = Node(self.segment.prefix, name)
        vm.create()
        self.addCleanup(vm.delete)
        mac = "02:a0:" + ":".join(f"{byte:02x}" for byte in (name[:3] + name[-1]).encode())
        server.ip(f"link add {name} up type veth peer name eth0 address {mac} netns {vm.namespace}")
        vm.ip("link set lo up", "link set eth0 up", f"address add {address}/24 dev eth0", f"route add default via {gateway}")
        self.spawn(vm, sys.executable, "-c", WEB_SERVER, name)
        place = ("--network", network, "--address", address) if network else ("--dip", address)
        self.first.anantactl("host", "attach", server.name, "--name", name, *place, "--interface", name, "--mac", mac, "--wait")
        return vm

    def start_members(self):
        places = {"shop1": 0, "shop2": 1, "bank1": 0, "bank3": 2}
        return {name: self.start_vm(name, self.servers[i], f"10.0.0.1{name[-1]}", "10.0.0.1", f"prod@{name[:-1]}") for name, i in places.items()}

    def fetch(self, client, url):
        """Returns the different answers to 24 connections. By chance, they miss one of three muxes once in 5,000 times."""
        done = client.run("curl", "-sS", "--fail-early", "--max-time", "3", "--header", "Connection: close", f"http://{url}?[1-24]", check=False)
        return set(done.stdout.split()) if done.returncode == 0 else done.stderr

    def wait_for_answers(self, client, url, *names):
        eventually(lambda: self.assertEqual(self.fetch(client, url), set(names)) is None, f"{client.name} reaches {url}", 60)

    def check_tenants(self, vms):
        self.wait_for_answers(vms["shop1"], "10.0.0.12:8080/", "shop2")
        self.wait_for_answers(vms["bank3"], "10.0.0.11:8080/", "bank1")
        for tenant, backends in ("shop", ("shop1", "shop2")), ("bank", ("bank1", "bank3")):
            options = ("--network", f"prod@{tenant}", "--port", "80:8080", "--to", ",".join(backends))
            self.first.anantactl("vip", "create", f"{tenant}-inner", *options, "--private", "--address", "10.0.0.100")
            self.first.anantactl("vip", "create", tenant, *options, "--snat", ",".join(backends))
            public = self.first.ask("vip", "get", f"{tenant}/{tenant}")["vip"]
            self.wait_for_answers(self.remote, f"{public}/", *backends)
            for name in backends:
                self.wait_for_answers(vms[name], "10.0.0.100/", *backends)
                self.assertEqual(vms[name].run("curl", "-sS", "--max-time", "30", f"http://{self.remote.address}:8080/whoami").stdout, f"{public}\n")

    def wait_until_well(self):
        eventually(lambda: self.assertRegex(self.first.anantactl("status", check=False).stdout, "^all is well") is None, "all is well", 60)

    def count_relayed(self):
        return [self.first.ask("mux", "show", server.name)["counters"]["relayed_packets"] for server in self.servers]

    @long_tier
    def test_plain_vms_and_members_live_on_the_segment_without_a_router_that_knows_them(self):
        prefixes = [f"192.0.2.{start}/28" for start in (128, 144, 160)]
        self.make_site(POOL, "192.0.2.128/26", prefixes)
        self.check_tenants(self.start_members())
        self.start_vm("plain1", self.first, "192.0.2.130", "192.0.2.1")
        plain = self.start_vm("plain3", self.servers[2], "192.0.2.162", "192.0.2.1")
        for client in self.remote, self.segment.client, plain:
            self.wait_for_answers(client, "192.0.2.130:8080/", "plain1")
        self.wait_until_well()

    @in_ci
    def test_with_bgp_each_machine_announces_for_its_mux_and_its_agent_and_relays_to_all_members(self):
        self.start_router()
        prefixes = [f"10.1.{n}.0/24" for n in (1, 2, 3)]
        self.make_site("203.0.113.0/28", "10.1.0.0/16", prefixes, *BGP, "--no-password")
        again = self.first.anantactl("init", "--pool", "203.0.113.0/28", "--prefixes", prefixes[0], *BGP, "--no-password")
        self.assertIn("Nothing needs to change", again.stdout)
        vms = self.start_members()
        self.start_vm("plain3", self.servers[2], "10.1.3.11", "10.1.3.1")
        eventually(lambda: self.router.run("ip", "route", "show", NETWORKS).stdout.count("nexthop") == 3, "all three muxes announce networks.prefixes")
        self.check_tenants(vms)
        self.wait_for_answers(self.remote, "10.1.3.11:8080/", "plain3")

        # The answers of an open service know no locator. They reach any of the muxes, also the one beside the member.
        self.first.anantactl("settings", "set", f'walls.open+={{"prefix":"{self.remote.address}/32","protocol":"tcp","ports":8080}}', "--wait")
        for vm in vms.values():
            self.assertEqual(self.fetch(vm, f"{self.remote.address}:8080/"), {"remote"}, vm.name)
        self.assertNotIn(0, self.count_relayed())
        self.wait_until_well()

        # A member may also have a route of its own, as during a change-over. The mux beside it leaves those packets to the agent.
        own = next(row["dip"] for row in self.first.ask("dip", "list") if row["vm"] == "shop1")
        self.router.ip(f"route add {own} via {self.first.address}")
        relayed = self.count_relayed()[0]
        self.assertEqual(self.fetch(vms["shop1"], f"{self.remote.address}:8080/"), {"remote"})
        self.assertLess(self.count_relayed()[0] - relayed, 24, "fewer than one packet for each connection")

        monitor = self.enterContext(subprocess.Popen(self.router.command("ip", "-4", "monitor", "route"), stdout=subprocess.PIPE, text=True))
        self.addCleanup(monitor.kill)
        for program in "ananta-agent", "ananta-mux":
            self.servers[2].systemctl("restart", program)
            self.wait_for_answers(vms["bank1"], "10.0.0.13:8080/", "bank3")
        monitor.terminate()
        self.assertNotIn(prefixes[2], monitor.communicate()[0], "the host's prefix outlives both programs")
