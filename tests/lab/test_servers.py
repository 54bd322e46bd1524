"""Plain servers as backends: each is a mux, a host and its own DIP at one address. The MTU is 1500, and all protections are on."""

import itertools
import json
import os
import signal
import unittest

import test_survival
from classes import in_ci, long_tier, on_shared_uplink
from harness import TOOLS, Labs, document, eventually, in_url, lifecycle

SERVERS = ["server1", "server2", "server3"]
STAND_IN = {4: "169.254.1.2", 6: "fd00:a9fe:101::2"}
CLIENT = {4: "198.51.100.11", 6: "2001:db8:c::11"}
PROBE = {"type": "tcp", "interval_ms": 200, "timeout_ms": 200, "up": 1, "down": 3}
# A container runtime publishes port 7080 like this.
PUBLISH = """
table inet containers {
  chain published {
    meta nfproto ipv4 tcp dport 7080 dnat ip to 172.17.0.2:80
    meta nfproto ipv6 tcp dport 7080 dnat ip6 to [fd17::2]:80
  }
  chain prerouting { type nat hook prerouting priority -100; fib daddr type local jump published; }
  chain output { type nat hook output priority -100; fib daddr type local jump published; }
  chain postrouting { type nat hook postrouting priority 100; iifname "box" oifname != "box" masquerade; }
}
"""
ASKS_TWICE = """
import http.client, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
connection = http.client.HTTPConnection(sys.argv[1], 80, timeout=60)
for _ in range(2):
    connection.request("GET", "/")
    print(connection.getresponse().read().decode(), end="")
    signal.sigwait([signal.SIGUSR1])
"""
POOL_ASKS_TWICE = """
import http.client, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
pool = [http.client.HTTPConnection(sys.argv[1], 80, timeout=60) for _ in range(40)]
for _ in range(2):
    for connection in pool:
        connection.request("GET", "/")
    print(*(connection.getresponse().read().decode().strip() for connection in pool))
    signal.sigwait([signal.SIGUSR1])
"""


def address(server, family=4):
    return f"{'10.0.0.' if family == 4 else '2001:db8:f::'}{200 + int(server[-1])}"


class Inside:
    """A network namespace on a server, in which a server of tools/server.py listens on port 80."""

    def __init__(self, lab, server, interface, addresses, gateways):
        self.lab, self.server = lab, server
        self.child = lab.spawn(server, "unshare", "--net", "python3", f"{TOOLS}/server.py", "tcp-echo", 80)
        self.enter = ("nsenter", "--net", "--target", self.child.pid)
        assert self.child.stdout.readline() == "ready\n"
        lab.exec(server, "ip", "link", "add", interface, "up", "type", "veth", "peer", "name", "eth0", "netns", self.child.pid)
        self.run("sysctl", "-qw", "net.ipv6.conf.eth0.accept_dad=0")
        lines = ["link set eth0 up", *(f"address add {one} dev eth0" for one in addresses), *(f"route add default via {one} dev eth0" for one in gateways)]
        self.run("ip", "-batch", "-", stdin="\n".join(lines) + "\n")

    def run(self, *argv, **more):
        return self.lab.exec(self.server, *self.enter, *argv, **more)


@in_ci
@on_shared_uplink
class Servers(unittest.TestCase):
    numbers = itertools.count(10)
    lab = None  # the first test brings it up

    @classmethod
    def bring_up(cls):
        cls.lab = Labs.make("1", managers=1, muxes=0, hosts=0, servers=3, mtu=1500).up()
        # UDP flows stay only if their agent is back within host_gone_ms. That exceeds the clients' patience, since a restart depends on the machine.
        cls.lab.anantactl("settings", "set", "security.ownership=enforced", "walls.infrastructure=closed", "walls.dips=closed", "hosts.prefixes=10.0.0.0/24",
                          "health.host_gone_ms=120000", "health.host_dead_s=0", "--wait")

    def setUp(self):
        if self.lab is None:
            self.bring_up()
        number = next(self.numbers)
        self.vips = {4: f"203.0.113.{number}", 6: f"2001:db8:5::{number}"}
        self.port = 9000 + number
        self.addCleanup(self.lab.reap)
        for vip in self.vips.values():
            self.addCleanup(self.lab.anantactl, "vip", "delete", vip, check=False)

    def publish(self, servers, port=8080, protocols=("tcp",), address_of=address, **more):
        """Port 80 of both VIPs leads to these servers from now on."""
        for family, vip in self.vips.items():
            dips = [{"dip": address_of(server, family), "port": port} for server in servers]
            endpoints = [{"name": protocol, "protocol": protocol, "probe": "none", "port": 80, "dips": dips, **more} for protocol in protocols]
            self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document(vip, *endpoints, tenant="default")))
        for vip in self.vips.values():
            eventually(lambda vip=vip: len(self.lab.routes(vip)) == len(SERVERS), f"the router knows {vip}")

    def get(self, node, host, path="/", port=80):
        return self.lab.exec(node, "curl", "-sSgm", 20, f"http://{in_url(host)}:{port}{path}").stdout.strip()

    def assert_echo(self, run, vip, n_bytes=2000000):
        sums = json.loads(run("python3", f"{TOOLS}/transfer.py", "echo", f"{vip}:80", n_bytes).stdout)
        self.assertEqual(sums["received"], sums["sent"])

    def on(self, node):
        return lambda *argv: self.lab.exec(node, *argv)

    def dips(self, server):
        return [row for row in self.lab.ask("dip", "list") if row["host"] == server]

    def total(self, kind, counter):
        return sum(self.lab.counters(kind, server).get(counter, 0) for server in SERVERS)

    def assert_dropped(self, server, reason, *command):
        before = self.lab.counters("host", server).get(reason, 0)
        attempt = self.lab.spawn(*command)
        eventually(lambda: self.lab.counters("host", server).get(reason, 0) > before, f"{server} counts {reason}")
        self.assertIsNone(attempt.poll())

    def test_a_server_sees_who_its_client_is(self):
        self.publish(["server1"])
        for family, vip in self.vips.items():
            for node, seen in (("client1", CLIENT[family]), ("server2", address("server2", family)), ("server1", STAND_IN[family])):
                self.assertEqual(self.get(node, vip, "/whoami").rpartition(":")[0], f"server1 {seen}")

    def test_fragments_pass_the_closed_walls(self):
        self.lab.serve("server1", "udp-echo", self.port, "server1")
        self.publish(["server1"], self.port, ("udp",))
        for vip in self.vips.values():
            self.assertEqual(self.lab.tool("client1", "ask", f"{vip}:80", 10, 1400, 5000)["names"], ["server1"] * 3)

    def test_a_container_serves_a_published_port_and_is_probed(self):
        lab = self.lab
        box = Inside(lab, "server1", "box", ["172.17.0.2/24", "fd17::2/64"], ["172.17.0.1", "fd17::1"])
        lab.exec("server1", "ip", "-batch", "-", stdin="address add 172.17.0.1/24 dev box\naddress add fd17::1/64 dev box nodad\n")
        lab.exec("server1", "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
        self.addCleanup(lab.exec, "server1", "sysctl", "-qw", "net.ipv4.ip_forward=0", "net.ipv6.conf.all.forwarding=0")
        lab.exec("server1", "nft", "-f", "-", stdin=PUBLISH)
        self.addCleanup(lab.exec, "server1", "nft", "delete table inet containers")
        self.publish(["server1", "server2"], 7080, probe=PROBE)
        for server, health in (("server2", "unhealthy"), ("server1", "healthy")):
            eventually(lambda server=server, health=health: [row["health"] for row in self.dips(server)] == [health] * 2, f"{server} is {health}")
        self.publish(["server1"], 7080)
        for vip, (name, run) in itertools.product(self.vips.values(), (("client", self.on("client1")), ("host", self.on("server1")), ("itself", box.run))):
            with self.subTest(vip=vip, client=name):
                self.assert_echo(run, vip)

    def test_a_vm_on_a_server_works_and_cannot_reach_the_machine(self):
        lab, dips = self.lab, {4: "10.1.9.11", 6: "2001:db8:1:9::11"}
        vm = Inside(lab, "server3", "vm1", [f"{dips[4]}/24", f"{dips[6]}/64"], ["10.1.9.1", "fe80::1"])
        for family, dip in dips.items():
            lab.exec("router1", "ip", "route", "add", dip, "via", address("server3", family))
            lab.anantactl("host", "attach", "server3", "--name", "vm1", "--dip", dip, "--interface", "vm1")
            self.addCleanup(lab.anantactl, "host", "detach", "server3", "--dip", dip)
        eventually(lambda: all(row.get("server") or row["mac"] for row in self.dips("server3")), "the agent learns the VM's MAC")
        self.publish(["vm1"], 80, address_of=lambda _, family: dips[family])
        for target, node in (*itertools.product(self.vips.values(), ("client1", "server3")), *itertools.product(dips.values(), ["server3"])):
            with self.subTest(target=target, node=node):
                self.assert_echo(self.on(node), target, 200000)
        self.publish(["server3"])
        for family, vip in self.vips.items():
            self.assertIn(f"server3 {dips[family]}:", vm.run("curl", "-sSgm", 20, f"http://{in_url(vip)}/whoami").stdout)
        self.assert_dropped("server3", "drop_infrastructure", "server3", *vm.enter, "curl", "-s", f"{address('server3')}:8080")

    def test_a_group_judges_only_the_traffic_of_vips(self):
        dip = address("server2")
        self.publish(["server2"])
        self.lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps({"group": "closed", "tenant": "default", "rules": []}))
        self.lab.anantactl("dip", "set", dip, "--tenant", "default", "--groups", "closed", "--wait")
        self.addCleanup(self.lab.anantactl, "dip", "set", dip, "--groups", "", "--wait")
        self.assert_dropped("server2", "drop_group_in", "client1", "curl", "-s", self.vips[4])
        self.assertEqual(self.get("server1", dip, port=8080), "server2")
        self.assertEqual(self.get("server2", address("server1"), port=8080), "server1")

    def load(self, servers):
        children = [self.lab.spawn(server, "python3", f"{TOOLS}/long_lived.py", "serve", self.port, server, "--address", address(server, family),
                                   *test_survival.Load.PATIENT) for server in SERVERS for family in self.vips]
        self.assertEqual({child.stdout.readline() for child in children}, {"ready\n"})
        self.publish(servers, self.port, ("tcp", "udp"))
        return [test_survival.Load(self.lab, vip, 60, 10, *test_survival.Load.PATIENT, "--await-udp", node=node, port=80)
                for vip in self.vips.values() for node in ("client1", "server1")]

    def assert_unbroken(self, loads):
        for outcome in [load.end() for load in loads]:
            self.assertEqual((outcome["broken"], outcome["finished"], outcome["udp"]["changed"], outcome["udp"]["stalled"]), ({}, 60, 0, 0), outcome)

    def restart_agent(self, server, loses_flows=False):
        lab = lifecycle.Lab(self.lab.prefix)
        lab.kill(lab.node(server), signal.SIGKILL, "ananta-agent")
        if loses_flows:
            os.unlink(f"{self.lab.directory}/{server}/agent-state/flows")
        self.lab.lab("start", server, "--program", "ananta-agent")
        eventually(lambda: {row["state"] for row in self.dips(server)} <= {"attached", "draining", "drained"}, f"{server} serves again")

    def test_connections_survive_a_new_server_a_drain_a_removal_and_a_restart(self):
        loads = self.load(SERVERS[:2])
        pins = self.total("mux", "pins_taken")
        self.publish(SERVERS, self.port, ("tcp", "udp"))
        eventually(lambda: self.total("mux", "pins_taken") > pins, "the chain finds connections, and muxes take their pins")
        self.lab.anantactl("host", "drain", "server1")
        self.addCleanup(self.lab.anantactl, "host", "undrain", "server1")
        self.publish(["server1", "server3"], self.port, ("tcp", "udp"))
        for server in SERVERS[:2]:
            self.restart_agent(server)
        newcomers = test_survival.Load(self.lab, self.vips[4], 60, port=80)
        self.assertEqual(newcomers.tcp, {"server3": 60})
        self.assert_unbroken([*loads, newcomers])

    @long_tier
    def test_an_idle_connection_is_picked_up_after_the_flow_table_is_lost(self):
        self.publish(["server2"])
        clients = [self.lab.spawn(node, "python3", "-uc", ASKS_TWICE, vip) for vip in self.vips.values() for node in ("client1", "server1", "server2")]
        self.assertEqual({client.stdout.readline() for client in clients}, {"server2\n"})
        self.restart_agent("server2", loses_flows=True)
        for client in clients:
            client.send_signal(signal.SIGUSR1)
        self.assertEqual({client.stdout.readline() for client in clients}, {"server2\n"})

    def test_connections_that_were_balanced_by_load_survive_a_lost_flow_table(self):
        self.publish(SERVERS, balance="load")
        nodes = ("client1", "server2")
        clients = [self.lab.spawn(node, "python3", "-uc", POOL_ASKS_TWICE, vip) for vip in self.vips.values() for node in nodes]
        servers = [client.stdout.readline() for client in clients]
        self.assertIn("server2", "".join(servers))
        self.restart_agent("server2", loses_flows=True)
        for client in clients:
            client.send_signal(signal.SIGUSR1)
        self.assertEqual([client.stdout.readline() for client in clients], servers)

    def test_the_views_tell_a_server_from_a_vm(self):
        lab, target = self.lab, f"{self.vips[4]}:80"
        self.publish(["server1"])
        self.assertEqual([(row["shared"], row["vms"]) for row in lab.ask("host", "list")], [(True, 0)] * 3)
        self.assertEqual([row["server"] for row in self.dips("server1")], [True] * 2)
        for client in (CLIENT[4], address("server1"), address("server2")):
            said = lab.anantactl("explain", f"{client}:40000", target).stdout
            self.assertIn("server1 itself gets it at 10.0.0.201:8080", said)
            self.assertIn(f"replies leave the host as {target}", said)
        self.assertIn("--> server1 --> 10.0.0.201:8080 --> back", lab.anantactl("check", target, node="server1").stdout)
        for verb in ("plan", "apply"):
            snat = {"vip": self.vips[4], "tenant": "default", "snat": {"dips": [address("server1")]}}
            self.assertIn("is a server's own address", lab.anantactl("vip", verb, "-f", "-", stdin=json.dumps(snat), check=False).stderr)
