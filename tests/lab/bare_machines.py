#!/usr/bin/python3
"""Bare machines on one segment, each with a real systemd and the packages. The MTU is 1500, and offloads are as the kernel sets them.

    serverN   192.0.2.(10+N)   2001:db8::(10+N)   nginx answers with the machine's name on port 8080; /whoami has the client's address
    client    192.0.2.100      2001:db8::100
    router    192.0.2.1        2001:db8::1
    remote    198.51.100.11    2001:db8:1::11     behind the router

    tests/lab/bare_machines.py [--servers N] [SCRIPT]

runs a bash script, or a shell, and then removes the machines. It has two more commands:

    on NODE COMMAND...         runs a command there
    power off|on SERVER        a machine loses its power without a word, or boots

The machines start from this machine's files. With ANANTA_ROOT they start from that system, and apt installs its /var/packages/*.deb.
tests/distributions makes such a system.
"""

import argparse
import atexit
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from harness import PREFIX
from machine import BUILD, ENVIRONMENT, PACKAGES, System, package_of, run

ROOT = os.environ.get("ANANTA_ROOT")
POOL, POOL6 = "192.0.2.240/28", "2001:db8::f0/124"
MAX_SERVERS = 9
STRICT_RP_FILTER = ("net.ipv4.conf.all.rp_filter=1", "net.ipv4.conf.default.rp_filter=1")  # as on Red Hat's systems
NGINX = """\
user www-data;
pid /run/nginx.pid;
worker_rlimit_nofile 8192;
events { worker_connections 4096; }
http {
  access_log off;
  keepalive_requests 1000000;
  keepalive_timeout 600;
  client_max_body_size 0;
  server {
    listen 8080 backlog=2048;
    listen [::]:8080 backlog=2048;
    location / { return 200 "$hostname\\n"; }
    location /whoami { return 200 "$remote_addr\\n"; }
    location /files/ { alias /var/lib/nginx/body/; dav_methods PUT; }
  }
}
"""


class Node:
    """A network namespace."""

    def __init__(self, prefix, name, number=0, networks=("192.0.2.", "2001:db8::")):
        self.name, self.namespace = name, f"{prefix}-{name}"
        self.mac = f"02:a3:00:00:00:{number:02x}"
        self.address, self.address6 = (f"{network}{number}" for network in networks)
        self.gateways = [f"{network}1" for network in networks if number != 1]

    def command(self, *argv):
        return ["ip", "netns", "exec", self.namespace, *argv]

    def run(self, *argv, **more):
        return run(self.command(*argv), **more)

    def ip(self, *lines):
        run(["ip", "-n", self.namespace, "-batch", "-"], stdin="".join(f"{line}\n" for line in lines))

    def create(self, *sysctls):
        run(["ip", "netns", "add", self.namespace])
        run(Node.command(self, "sysctl", "-qw", "net.ipv6.conf.default.accept_dad=0", "net.ipv4.ip_forward=0", *sysctls))

    def plug_into(self, other, port_settings="master segment", veth_settings=""):
        other.ip(f"link add name {self.name} {veth_settings} type veth peer name eth0 {veth_settings} address {self.mac} netns {self.namespace}",
                 f"link set {self.name} {port_settings} up")
        self.ip("link set lo up", "link set eth0 up", f"address add {self.address}/24 dev eth0", f"address add {self.address6}/64 dev eth0 nodad",
                *(f"route add default via {gateway}" for gateway in self.gateways))

    def delete(self):
        run(["ip", "netns", "delete", self.namespace], check=False)


class Server(System, Node):
    """A machine whose disk outlives a loss of power. What its kernel held does not."""

    def __init__(self, segment, number):
        Node.__init__(self, segment.prefix, f"server{number}", 10 + number)
        self.switch, self.directory = segment.switch, f"{segment.directory}/{self.name}"

    def power_on(self, *options):
        """Takes further options of tools/boot_machine."""
        self.switch.run("bridge", "fdb", "delete", self.mac, "dev", "segment", "self", check=False)
        self.create(*STRICT_RP_FILTER)
        self.plug_into(self.switch)
        self.boot(*options, "--keep", "--name", self.name, "--root", ROOT or "/", self.directory, self.namespace)
        pathlib.Path(self.directory, "pid").write_text(self.pid, encoding="ascii")

    def power_off(self):
        """The cable goes first, so that nobody hears a FIN or a reset. The switch then swallows its frames, and floods none to the others."""
        self.switch.ip(f"link set {self.name} nomaster")
        self.switch.run("bridge", "fdb", "add", self.mac, "dev", "segment", "self", "permanent")
        self.halt()
        os.unlink(f"{self.directory}/pid")
        self.switch.ip(f"link delete {self.name}")
        self.delete()

    def install(self, *names, build=BUILD):
        """Installs these packages of a build. Without names it installs all that a server needs."""
        if ROOT and not names:
            return self.run("sh", "-c", "cd /var/packages && apt install --yes ./*.deb", timeout_s=900)
        files = [shutil.copy(package_of(build, name), self.path("/tmp")) for name in names or PACKAGES]
        return self.run("dpkg", "--install", *(f"/tmp/{os.path.basename(file)}" for file in files))

    def anantactl(self, *arguments, **more):
        return self.run("anantactl", *arguments, **more)

    def ask(self, *arguments):
        return json.loads(self.anantactl("-o", "json", *arguments).stdout)

    def join(self, member):
        self.run(*re.search(r"anantactl join .*", member.anantactl("token", "create").stdout)[0].split())

    def journal(self, *arguments):
        return self.run("journalctl", "--unit=ananta-*", "--output=cat", *arguments, check=False).stdout


class Segment(contextlib.ExitStack):
    """The network of the module's table, at first without servers. Leaving the context removes everything."""

    def __init__(self):
        super().__init__()
        self.prefix = f"{PREFIX}b{os.getpid()}"
        self.directory = ""
        self.servers = []
        self.switch, self.router, self.client = Node(self.prefix, "switch"), Node(self.prefix, "router", 1), Node(self.prefix, "client", 100)
        self.remote = Node(self.prefix, "remote", 11, ("198.51.100.", "2001:db8:1::"))

    def __enter__(self):
        atexit.register(self.close)  # unittest skips its cleanups after Ctrl-C
        try:
            self.directory = self.enter_context(tempfile.TemporaryDirectory(prefix="ananta-machines-"))
            run(["mount", "-t", "tmpfs", "-o", "mode=700", "tmpfs", self.directory])  # an overlay cannot write to every file system
            self.callback(run, ["umount", "--lazy", self.directory])
            self._lay_cables()
        except BaseException:
            self.close()
            raise
        return self

    def _lay_cables(self):
        for node in (self.switch, self.router, self.client, self.remote):
            self.callback(node.delete)
        self.switch.create("net.ipv6.conf.default.disable_ipv6=1")
        self.switch.run("sysctl", "-qew", "net.bridge.bridge-nf-call-iptables=0", "net.bridge.bridge-nf-call-ip6tables=0")
        self.switch.ip("link add name segment up type bridge mcast_snooping 0 forward_delay 0")
        self.router.create("net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
        self.router.plug_into(self.switch)
        self.client.create()
        self.client.plug_into(self.switch)
        self.remote.create()
        self.remote.plug_into(self.router, "")
        self.router.ip("address add 198.51.100.1/24 dev remote", "address add 2001:db8:1::1/64 dev remote nodad")

    def add_server(self, installs=True):
        """Boots one more machine, on which nginx runs."""
        server = Server(self, len(self.servers) + 1)
        self.servers.append(server)
        self.callback(server.delete)
        self.callback(server.halt)
        return self.set_up(server, installs)

    def set_up(self, server, installs=True):
        """Boots a machine whose disk is empty."""
        server.power_on()
        others = "".join(f"192.0.2.{10 + n} server{n}\n" for n in range(1, MAX_SERVERS + 1) if f"server{n}" != server.name)
        server.write("/etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 {server.name}\n{others}")  # Debian's installer writes the second line
        server.write("/etc/nginx/nginx.conf", NGINX)
        server.systemctl("add-wants", "multi-user.target", "nginx")
        server.systemctl("start", "nginx")
        if installs:
            server.install()
        return server

    def holder_of(self, address):
        """The server to which the client sends the packets for an address that it has used."""
        known = self.client.run("ip", "neighbour", "show", address).stdout
        holders = [server for server in self.servers if server.mac in known]
        assert holders, f"no server answers for {address}: {known}"
        return holders[0]

    @contextlib.contextmanager
    def partition(self, *nodes):
        """These nodes reach only each other, and no link loses its carrier."""
        self.switch.ip("link add name island up type bridge mcast_snooping 0 forward_delay 0", *(f"link set {node.name} master island" for node in nodes))
        try:
            yield
        finally:
            self.switch.ip(*(f"link set {node.name} master segment" for node in nodes), "link delete island")


def serve_shell(segment, script):
    """Runs bash, and switches machines for it. Returns its exit code."""
    (orders, to_orders), (answers, to_answers) = os.pipe(), os.pipe()
    clean = 'env -i TERM="$TERM" ' + " ".join(f"{name}={value}" for name, value in ENVIRONMENT.items())
    functions = f"""
        on() {{
          case $1 in
            server*) {clean} nsenter --all --target="$(cat "{segment.directory}/$1/pid")" "${{@:2}}" ;;
            *) {clean} ip netns exec "{segment.prefix}-$1" "${{@:2}}" ;;
          esac
        }}
        power() {{ echo "$*" >&{to_orders} && read -ru {answers} && return "$REPLY"; }}
        export -f on power
        trap 'echo >&{to_orders}' EXIT
        bash "$@"
    """
    with subprocess.Popen(["bash", "-c", functions, "bash", *script], pass_fds=(to_orders, answers)) as shell, open(orders, encoding="utf-8") as lines:
        os.close(to_orders)
        while order := lines.readline().strip():
            possible = dict((f"off {one.name}", one.power_off) if one.pid else (f"on {one.name}", one.power_on) for one in segment.servers)
            if order in possible:
                possible[order]()
            else:
                print(f"power: choose one of: {', '.join(possible)}", file=sys.stderr)
            os.write(to_answers, b"0\n" if order in possible else b"2\n")
    return shell.returncode


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--servers", type=int, default=1, choices=range(1, MAX_SERVERS + 1), metavar="N")
    parser.add_argument("script", nargs=argparse.REMAINDER)
    args = parser.parse_args()
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    with Segment() as segment:
        for _ in range(args.servers):
            print(f"{segment.add_server().name} is up", file=sys.stderr)
        return serve_shell(segment, args.script)


if __name__ == "__main__":
    sys.exit(main())
