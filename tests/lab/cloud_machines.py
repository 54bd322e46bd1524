"""Bare machines with a systemd, on the cables of docs/guides/cloud-installing.md. The routers get their configurations from the test.

    client1 -- spine1 -- mgrN          Each mux and host also has eth0, with the default route to an office that forwards nothing.
              /      \\                 Its eth1 is in the rack. With routed links, eth1 leads to leaf1 and eth2 to leaf2.
          leaf1      leaf2             vmN-1 is a namespace at the interface vm1 of hostN.
"""

import atexit
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from bare_machines import STRICT_RP_FILTER, Node, Server
from harness import PREFIX
from machine import run

import frr  # of the lab, which harness has put on the path

WEB_SERVER = """
import http.server, socket, socketserver, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write((self.client_address[0].removeprefix("::ffff:") if self.path == "/whoami" else sys.argv[1]).encode() + b"\\n")
socketserver.TCPServer.address_family = socket.AF_INET6
socketserver.ThreadingTCPServer(("::", 8080), Handler).serve_forever()
"""
PACKAGES = {"mgr": ("ananta-manager", "ananta-gateway", "anantactl"), "mux": ("ananta-mux", "anantactl"), "host": ("ananta-agent", "anantactl")}


class CloudMachine(Server):
    def __init__(self, fabric, name):
        self.kind, self.index = name[:-1], int(name[-1])
        self.number = {"mgr": 10, "mux": 30, "host": 100}[self.kind] + self.index
        Node.__init__(self, fabric.prefix, name, self.number)
        self.fabric, self.directory = fabric, f"{fabric.directory}/{name}"
        self.packages = PACKAGES[self.kind]
        self.nics = []

    def plug(self, nic, other, port, settings=""):
        """Leaves the NIC as a boot does: down, and with an MTU of 1500."""
        other.ip(f"link add name {port} mtu 1600 type veth peer name {nic} mtu 1500 address 02:a3:00:00:0{len(self.nics)}:{self.number:02x} "
                 f"netns {self.namespace}", f"link set {port} {settings} up")
        self.nics.append(nic)

    def plug_uplinks(self):
        if not self.fabric.has_routed_links:
            self.plug("eth1", self.fabric.nodes["switch"], self.name, "master rack")
            if self.kind == "mux":  # a veth takes the frames that its peer sends by XDP only while it has GRO
                self.fabric.nodes["switch"].run("ethtool", "-K", self.name, "gro", "on")
            return
        for n in (1, 2):
            leaf = self.fabric.nodes[f"leaf{n}"]
            port = "swp1" if self.kind == "mux" else "swp2"
            self.plug(f"eth{n}", leaf, port, "addrgenmode none")
            leaf.ip(f"address add fe80::{n}/64 dev {port} nodad")
            if self.kind == "mux":
                leaf.ip(f"address add 10.2{n}.31.0/31 dev swp1", f"address add 2001:db8:2{n}:31::2/127 dev swp1 nodad")

    def plug_vm(self):
        vm = self.fabric.nodes[f"vm{self.index}-1"]
        self.plug("vm1", vm, "eth0", f"mtu 1500 address 02:a0:05:0{self.index}:01:00")
        self.ip("link set vm1 up")
        vm.ip(f"address add 10.1.{self.index}.11/24 dev eth0", f"route add default via 10.1.{self.index}.1",
              f"address add 2001:db8:1:{self.index}::11/64 dev eth0 nodad", f"route add default via 2001:db8:1:{self.index}::1")

    def power_on(self, *options):
        router, subnet = ("spine1", "10.0.0") if self.kind == "mgr" else ("office", "192.168.0")
        self.create(*STRICT_RP_FILTER)
        self.plug("eth0", self.fabric.nodes[router], self.name, "master lan")
        self.ip("link set lo up", "link set eth0 up", f"address add {subnet}.{self.number}/24 dev eth0", f"route add default via {subnet}.1")
        if self.kind != "mgr":
            self.plug_uplinks()
        if self.kind == "host":
            self.plug_vm()
        self.boot(*options, "--keep", "--name", self.name, self.directory, self.namespace)

    def power_off(self):
        self.ip(*(f"link delete {nic}" for nic in self.nics))
        self.nics = []
        self.halt()
        self.delete()

    def set_up(self):
        """Boots with an empty disk, and installs the packages. Debian starts BIRD with its sample, but other distributions do not."""
        shutil.rmtree(f"{self.directory}/disk", ignore_errors=True)
        self.power_on()
        self.install(*self.packages)
        if self.kind == "mux":
            self.systemctl("enable", "--now", "bird")


class Fabric(contextlib.ExitStack):
    """Leaving the context removes everything."""

    def __init__(self, *machines, has_routed_links=False):
        super().__init__()
        self.prefix = f"{PREFIX}f{os.getpid()}"
        self.names, self.has_routed_links = machines, has_routed_links
        self.directory = ""
        self.nodes = {}

    def __enter__(self):
        atexit.register(self.close)  # unittest skips its cleanups after Ctrl-C
        try:
            self.directory = self.enter_context(tempfile.TemporaryDirectory(prefix="ananta-machines-"))
            run(["mount", "-t", "tmpfs", "-o", "mode=711", "tmpfs", self.directory])
            self.callback(run, ["umount", "--lazy", self.directory])
            self._lay_cables()
            for name in self.names:
                machine = self.nodes[name] = CloudMachine(self, name)
                self.callback(machine.delete)
                self.callback(machine.halt)
                machine.set_up()
        except BaseException:
            self.close()
            raise
        return self

    def _add_node(self, name, *sysctls):
        node = self.nodes[name] = Node(self.prefix, name)
        self.callback(node.delete)
        node.create("net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.default.rp_filter=0", *sysctls)
        node.run("sysctl", "-qew", "net.bridge.bridge-nf-call-iptables=0", "net.bridge.bridge-nf-call-ip6tables=0")
        node.ip("link set lo up")
        return node

    def _spawn(self, node, *argv):
        process = self.enter_context(subprocess.Popen(node.command(*argv), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.callback(process.kill)

    def _lay_cables(self):
        routes = ("net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv4.fib_multipath_hash_policy=1")
        spine, switch = self._add_node("spine1", *routes), self._add_node("switch", "net.ipv6.conf.default.disable_ipv6=1")
        switch.ip("link add name rack up type bridge mcast_snooping 0")
        for node, address in ((spine, "10.0.0.1/24"), (self._add_node("office"), "192.168.0.1/24")):
            node.ip("link add name lan address 02:a3:00:00:00:01 up type bridge", f"address add {address} dev lan")
        for name in ("client1", "vm1-1", "vm2-1", "vm3-1"):
            self._spawn(self._add_node(name), sys.executable, "-c", WEB_SERVER, name)
        client = self.nodes["client1"]
        spine.ip(f"link add name outside up type veth peer name eth0 netns {client.namespace}", "address add 198.51.100.1/24 dev outside",
                 "address add 2001:db8:c::1/64 dev outside nodad")
        client.ip("link set eth0 up", "address add 198.51.100.11/24 dev eth0", "route add default via 198.51.100.1",
                  "address add 2001:db8:c::11/64 dev eth0 nodad", "route add default via 2001:db8:c::1")
        for n in (1, 2):
            leaf = self._add_node(f"leaf{n}", *routes)
            spine.ip(f"link add name swp{n} mtu 1600 up type veth peer name swp51 mtu 1600 netns {leaf.namespace}")
            switch.ip(f"link add name leaf{n} mtu 1600 master rack up type veth peer name rack mtu 1600 netns {leaf.namespace}")
            leaf.ip("link set swp51 up", "link set rack up", f"address add 10.0.1.{n}/24 dev rack")

    def start_router(self, name, text):
        directory = f"{self.directory}/{name}"
        os.mkdir(directory)
        pathlib.Path(directory, "frr.conf").write_text(text, encoding="utf-8")
        frr.prepare(directory)
        for daemon in frr.DAEMONS:
            self._spawn(self.nodes[name], *frr.command(daemon, directory))
            frr.configure(daemon, directory)

    def vtysh(self, name, command):
        return frr.vtysh(f"{self.directory}/{name}", "--command", command)
