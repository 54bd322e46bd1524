"""Endpoints that keep the VIP, at two VMs of one host and at a server. `vip create` makes the VIPs."""

import itertools
import json
import signal
import unittest

import test_survival
from classes import in_ci
from harness import TOOLS, Labs, dip, dip6, eventually, in_url, lifecycle

BACKENDS = ["vm1-1", "vm1-2", "server1"]
# kube-proxy has such rules for a Service's address, which is on no interface.
PROXY = """
table inet proxy {{
  chain prerouting {{
    type nat hook prerouting priority -100;
    ip daddr {} meta l4proto {{ tcp, udp }} th dport 80 redirect to 9500
    ip6 daddr {} meta l4proto {{ tcp, udp }} th dport 80 redirect to 9500
  }}
}}
"""


@in_ci
class AsIs(unittest.TestCase):
    numbers = itertools.count(10)
    lab = None  # the first test brings it up

    @classmethod
    def bring_up(cls):
        cls.lab = Labs.make("c", managers=1, muxes=0, hosts=1, vms=2, servers=1, mtu=1500).up()
        # UDP flows stay only if their agent is back within host_gone_ms, and a restart's time depends on the machine.
        cls.lab.anantactl("settings", "set", "health.host_gone_ms=120000", "health.host_dead_s=0")

    def setUp(self):
        if self.lab is None:
            self.bring_up()
        number = next(self.numbers)
        self.vips = f"203.0.113.{number}", f"2001:db8:5::{number}"
        self.addCleanup(self.lab.reap)

    def create(self, backends):
        for vip in self.vips:
            self.addCleanup(self.lab.anantactl, "vip", "delete", vip)
            said = self.lab.anantactl("vip", "create", "web", "--address", vip, "--port", "80,80/udp", "--to", ",".join(backends), "--as-is",
                                      "--assign-address", "never").stdout
            self.assertIn(f"web is served at {vip}\n", said)
            eventually(lambda vip=vip: self.lab.routes(vip), f"the router knows {vip}")

    def change(self, edit):
        for vip in self.vips:
            document = self.lab.ask("vip", "show", vip)
            for endpoint in document["endpoints"]:
                edit(endpoint)
            self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document))

    def test_connections_to_servers_that_listen_on_the_vip_survive_changes_and_restarts(self):
        lab, servers = self.lab, []
        for node, vip in itertools.product(BACKENDS, self.vips):
            lab.exec(node, "ip", "address", "add", vip, "dev", "lo")
            lab.exec(node, "ip", "neigh", "flush", "dev", "eth0")
            servers.append(lab.spawn(node, "python3", f"{TOOLS}/long_lived.py", "serve", 80, node, "--address", vip, *test_survival.Load.PATIENT))
        self.assertEqual({server.stdout.readline() for server in servers}, {"ready\n"})
        self.create(BACKENDS)
        for vip, client in zip(self.vips, ("198.51.100.7", "2001:db8:c::7")):
            said = lab.anantactl("explain", client, f"{in_url(vip)}:80").stdout
            self.assertIn(f"gets it at {in_url(vip)}:80", said)
            self.assertIn("replies leave the host", said)
        loads = [test_survival.Load(lab, vip, 60, 10, *test_survival.Load.PATIENT, "--await-udp", port=80) for vip in self.vips]
        self.assertEqual([set(load.tcp) for load in loads], [set(BACKENDS)] * 2)
        self.change(lambda endpoint: endpoint["dips"].pop())
        eventually(lambda: lab.counters("mux", "server1")["pins_taken"], "the chain finds the connections of the removed DIP")
        self.change(lambda endpoint: endpoint.pop("as_is"))
        processes = lifecycle.Lab(lab.prefix)
        for host in ("host1", "server1"):
            processes.kill(processes.node(host), signal.SIGKILL, "ananta-agent")
            lab.lab("start", host, "--program", "ananta-agent")
        eventually(lambda: {row["state"] for row in lab.ask("dip", "list")} == {"attached"}, "the agents serve again")
        for outcome in [load.end() for load in loads]:
            self.assertEqual((outcome["broken"], outcome["finished"], outcome["udp"]["changed"], outcome["udp"]["stalled"]), ({}, 60, 0, 0), outcome)

    def assert_proxied(self, node, clients):
        lab = self.lab
        lab.exec(node, "nft", "-f", "-", stdin=PROXY.format(*self.vips))
        lab.serve(node, "tcp-echo", 9500)
        lab.serve(node, "udp-echo", 9500, node)
        self.create([node])
        for vip, client in itertools.product(self.vips, clients):
            with self.subTest(vip=vip, client=client):
                sums = lab.tool(client, "transfer", "echo", f"{vip}:80", 500000)
                self.assertEqual(sums["received"], sums["sent"])
        for vip in self.vips:
            self.assertEqual(lab.tool("client1", "ask", f"{vip}:80", 10, 1400, 5000)["names"], [node] * 3)

    def test_a_vm_matches_the_vip_with_its_own_rules(self):
        self.assert_proxied("vm1-1", ["client1", "vm1-2"])

    def test_a_server_matches_the_vip_with_its_own_rules(self):
        self.assert_proxied("server1", ["client1"])
        self.assertIn("--> 10.0.0.201:80 --> back", self.lab.anantactl("check", f"{self.vips[0]}:80", node="client1").stdout)

    def test_a_capture_of_a_dip_has_its_replies_and_not_those_of_its_neighbor(self):
        lab, path = self.lab, f"{self.lab.directory}/as-is.pcapng"
        for node, vip in itertools.product(BACKENDS[:2], self.vips):
            lab.exec(node, "ip", "address", "add", vip, "dev", "lo")
        self.create(BACKENDS[:2])
        self.change(lambda endpoint: endpoint.pop("eject_after", None))
        for vip, address in zip(self.vips, (dip("vm1-1"), dip6("vm1-1"))):
            child = lab.spawn("mgr1", "sh", "-c", f"exec anantactl capture --dip {address} --protocol tcp --seconds 60 {path} 2>&1")
            self.assertIn("capturing at", child.stdout.readline())
            lab.exec("client1", "curl", "-sg", *[f"http://{in_url(vip)}/"] * 40, check=False)
            child.send_signal(signal.SIGINT)
            words = child.communicate(timeout=30)[0]
            senders = lab.exec("mgr1", "tshark", "-nr", path, "-Y", "tcp.srcport == 80", "-T", "fields", "-e", "eth.src").stdout
            self.assertEqual(set(senders.split()), {lab.mac("vm1-1")}, words)

    def test_a_server_holds_a_segment_vip_that_is_also_on_its_loopback_and_refusals_eject_a_vm(self):
        lab, vip = self.lab, "10.0.0.240"
        for node in ("server1", "vm1-1"):
            lab.exec(node, "ip", "address", "add", vip, "dev", "lo")
        lab.serve("server1", "tcp-echo", 9501)
        self.addCleanup(lab.anantactl, "vip", "delete", vip)
        made = lab.ask("vip", "create", "near", "--address", vip, "--announce", "segment", "--port", 9501, "--to", "server1,vm1-1", "--as-is")
        self.assertTrue(made["served"])
        eventually(lambda: lab.ask("check", f"{vip}:9501", "--count", 40, check=False)["succeeded"] == 40, "only the server gets connections")
