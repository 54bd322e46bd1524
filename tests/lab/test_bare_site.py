"""A site from the packages alone, as the README makes it. It prints how long each step takes."""

import collections
import contextlib
import json
import os
import re
import shlex
import subprocess
import sys
import time
import unittest

from bare_machines import PACKAGES, POOL, ROOT, Segment
from classes import in_ci, long_tier, on_shared_uplink
from harness import TOOLS, eventually
from machine import PORTABLE, kernel_state

CONNECTIONS = 1000
VIP6 = "2001:db8::f0"
FILE_BYTES = 1 << 20


def report(text):
    print(f"  {text}", file=sys.stderr, flush=True)


def bracketed(address):
    return f"[{address}]" if ":" in address else address


def curl(node, vip, path="/", *options, **more):
    return node.run("curl", "-fsS", "--connect-timeout", "10", "--max-time", "60", *options, f"http://{bracketed(vip)}{path}", **more).stdout.strip()


def wait_for_answers(client, vip, servers, deadline_s=None):
    """Waits until new connections reach exactly these servers. By chance, 80 connections miss one of four less than once in a billion."""
    def answers():
        return set(curl(client, vip, "/[1-80]", "--header", "Connection: close", "--fail-early", "--connect-timeout", "1").split())

    names = {server.name for server in servers}
    eventually(lambda: answers() == names, f"new connections to {vip} reach {sorted(names)}", deadline_s)


class Held(contextlib.ExitStack):
    """So many connections, in equal parts from each client to each VIP."""

    def __init__(self, clients, vips, n=CONNECTIONS, port=80):
        super().__init__()
        share = n // len(clients) // len(vips)
        self.tools = {f"{client.name} to {vip}": self.start(client, vip, port, share) for client in clients for vip in vips}
        self.by_server, self.broken, self.longest_wait_s = collections.Counter(), {}, 0

    def start(self, client, vip, port, n):
        return self.enter_context(subprocess.Popen(client.command(sys.executable, f"{TOOLS}/held_requests.py", vip, str(port), str(n)),
                                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))

    def collect(self):
        """Takes the tools' next reports. The first ones come when all connections are open."""
        reports = {path: json.loads(tool.stdout.readline()) for path, tool in self.tools.items()}
        self.broken = {path: said["broken"] for path, said in reports.items() if said["broken"]}
        self.by_server = sum((collections.Counter(said["held"]) for said in reports.values()), collections.Counter())
        self.longest_wait_s = max(said["longest_wait_s"] for said in reports.values())

    def read(self, when):
        self.collect()
        assert not self.broken, f"{when}: connections broke: {self.broken}"

    def ask(self, but=""):
        """Gives up the connections to the servers that `but` names, and waits until each other one is answered again or has broken."""
        for tool in self.tools.values():
            print(but, file=tool.stdin, flush=True)
        self.collect()

    def assert_whole(self, when, but=""):
        self.ask(but)
        assert not self.broken, f"{when}: connections broke: {self.broken}"
        report(f"{when}: 0 of {self.by_server.total()} connections broke; longest pause {self.longest_wait_s:.2f} s")


@on_shared_uplink
class BareSite(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.servers, self.clients = self.segment.servers, (self.segment.client, self.segment.remote)
        self.vips, self.before = [], {}

    @in_ci
    def test_a_site_grows_outlives_the_loss_of_the_holder_of_its_vip_and_leaves_nothing_behind(self):
        with self.site_of_three():
            self.switch_off_and_on(self.segment.holder_of(self.vips[0]))
            self.add_one_and_drain_one()
            self.purge()

    @long_tier
    def test_a_site_outlives_the_loss_of_each_machine_and_of_all(self):
        with self.site_of_three():
            for server in self.servers:
                self.switch_off_and_on(server)
            self.add_one_and_drain_one()
            self.boot_all()
            self.purge()

    @contextlib.contextmanager
    def site_of_three(self):
        """A failure comes with the ends of the machines' journals."""
        try:
            self.begin_with_one_machine()
            self.join()
            self.join()
            self.publish_all_servers()
            self.assert_large_packets_pass()
            yield
        except AssertionError as error:
            for server in self.servers:
                error.add_note(f"--- {server.name}\n{server.journal('--lines=25') if server.pid else 'is off'}")
            raise

    def add_server(self):
        """Unless the system brings its packages, the second machine gets the portable one."""
        is_portable = len(self.servers) == 1 and not ROOT
        server = self.segment.add_server(installs=not is_portable)
        if is_portable:
            server.install(PORTABLE)
        self.before[server.name] = kernel_state(server.namespace)
        if ROOT:
            self.assertFalse(os.path.exists(server.path("/usr/sbin/bird")), "a site without BGP needs no BIRD")
        return server

    def begin_with_one_machine(self):
        first = self.add_server()
        began = time.monotonic()
        first.anantactl("init", "--pool", POOL)
        said = first.anantactl("vip", "create", "web", "--port", "80", "--to", "server1:8080").stdout
        vip = re.search(r"192\.0\.2\.2[45]\d", said)[0]
        self.assertEqual(curl(self.segment.client, vip), "server1")
        report(f"init and vip create: the VIP answers after {time.monotonic() - began:.1f} s")
        self.assertEqual(curl(first, vip), "server1")
        for client in self.clients:
            self.assertEqual(curl(client, vip, "/whoami"), client.address)
        first.anantactl("vip", "create", "web6", "--port", "80", "--to", "server1:8080", "--address", VIP6)
        self.vips = [vip, VIP6]

    def join(self, *options):
        server = self.add_server()
        command = re.search(r"anantactl join .*", self.servers[0].anantactl("token", "create", *options).stdout)[0]
        began = time.monotonic()
        server.run(*shlex.split(command))
        report(f"{server.name} joins in {time.monotonic() - began:.1f} s")

    def publish_all_servers(self):
        first = self.servers[0]
        for vip in self.vips:
            document = first.ask("vip", "show", vip)
            document["endpoints"][0]["dips"] = [{"dip": one.address6 if vip == VIP6 else one.address, "port": 8080} for one in self.servers]
            first.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document))
        self.wait_until_whole()

    def wait_until_served_by(self, servers):
        for client, vip in zip(self.clients, self.vips):
            wait_for_answers(client, vip, servers)

    def wait_until_whole(self):
        def is_whole():
            roles = sorted(replica["role"] for replica in self.servers[0].ask("cluster", "status")["replicas"])
            muxes = [(mux["state"], mux["lag"]) for mux in self.servers[0].ask("mux", "list")]
            self.assertEqual((roles, muxes), (["follower", "follower", "leader"], [("announcing", 0)] * 3))
            return True

        eventually(is_whole, "three managers and three muxes work")
        self.wait_until_served_by(self.servers)

    def assert_large_packets_pass(self):
        """Uploads a file and downloads it on the same connection. The tunnel's header must fit into an MTU of 1500."""
        text = os.urandom(FILE_BYTES // 2).hex()
        for client in (*self.clients, *self.servers):
            for vip in self.vips:
                path = f"/files/{client.name}"
                back = curl(client, vip, path, "--upload-file", "-", f"http://{bracketed(vip)}{path}", stdin=text)
                self.assertTrue(back == text, f"{client.name} got another file back from {vip}")

    @contextlib.contextmanager
    def hold_connections(self):
        with Held(self.clients, self.vips) as held:
            held.read("at their start")
            self.assertEqual((held.by_server.total(), len(held.by_server)), (CONNECTIONS, len(self.servers)))
            yield held

    def switch_off_and_on(self, server):
        with self.hold_connections() as held:
            report(f"{server.name} answers for {[vip for vip in self.vips if self.segment.holder_of(vip) is server] or 'no VIP'}")
            server.power_off()
            began = time.monotonic()
            self.wait_until_served_by([other for other in self.servers if other is not server])
            report(f"{server.name} is off: new connections avoid it within {time.monotonic() - began:.1f} s")
            held.assert_whole(f"{server.name} is off", but=server.name)
            server.power_on()
            self.wait_until_whole()
            held.assert_whole(f"{server.name} is back")

    def add_one_and_drain_one(self):
        first, drained = self.servers[:2]
        with self.hold_connections() as held:
            self.join("--roles", "agent")
            self.publish_all_servers()
            for address in (drained.address, drained.address6):
                first.anantactl("dip", "drain", address)
            self.wait_until_served_by([server for server in self.servers if server is not drained])
            held.assert_whole(f"server4 has joined, and {drained.name} is drained")
        for address in (drained.address, drained.address6):
            first.anantactl("dip", "undrain", address)

    def boot_all(self):
        for server in self.servers:
            server.power_off()
        began = time.monotonic()
        for server in self.servers:
            server.power_on()
        self.wait_until_whole()
        report(f"all machines boot: the site is whole after {time.monotonic() - began:.1f} s")

    def purge(self):
        """Of the first machine, whose programs were killed, and of the last, whose agent runs."""
        first, last = self.servers[0], self.servers[-1]
        for unit in ("ananta-mux", "ananta-agent"):
            first.write(f"/run/systemd/system/{unit}.service.d/kill.conf", "[Service]\nKillSignal=KILL\n")
        first.systemctl("daemon-reload")
        for server in (last, first):
            self.assertNotEqual(kernel_state(server.namespace), self.before[server.name])
            done = server.run("dpkg", "--purge", *PACKAGES)
            self.assertEqual(kernel_state(server.namespace), self.before[server.name])
            self.assertNotIn("may stay", done.stderr)
            self.assertRegex(done.stdout, "your data stays.* /etc/ananta")
            self.assertEqual(server.run("find", "/etc/systemd", "/sys/fs/bpf", "-name", "*ananta*").stdout, "")
            self.assertEqual(self.segment.remote.run("curl", "-fsS", f"http://{server.address}:8080/").stdout, f"{server.name}\n")
        self.assertTrue(os.path.exists(first.path("/etc/ananta/authority/ca.key")) and os.listdir(first.path("/var/lib/ananta/manager")))
