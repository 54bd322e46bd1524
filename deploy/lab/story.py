"""The story of `lab demo`. It checks every claim that it prints. When one does not hold, it says so and removes the lab."""

import contextlib
import hashlib
import json
import os
import re
import signal
import subprocess
import sys
import textwrap
import time

import control
import lifecycle
import members
import migration
import namespaces
import places
import processes
import topology
from watch import Watch

VIP = "203.0.113.10"
SECOND_VIP = "203.0.113.20"
WHOLE_VIP = "203.0.113.50"
BUSY_VIP = "203.0.113.30"
BUSY_VMS = {"vm1-1": 500, "vm1-2": 100, "vm2-1": 100, "vm2-2": 100, "vm3-1": 100, "vm3-2": 100}  # milliseconds for a request
WORKLOAD = os.path.join(os.path.dirname(os.path.realpath(__file__)), "workload.py")
WEIGHTS = {"vm1-1": 1, "vm2-1": 2, "vm3-1": 3}
SUBNET = "10.0.0.0/24"  # of both tenants, and of the fabric
PRIVATE_VIP = "10.0.0.200"
TENANTS = {"shop": ("vm1-3", "vm2-3", "vm3-3"), "bank": ("vm1-4", "vm2-4", "vm3-4")}  # a client and two servers
REQUESTS = 300
# 300 draws by weight: the chance of a larger chi-square with two degrees of freedom is one in a million.
CHI_SQUARE_LIMIT = 27.6
CLIENT = "198.51.100.11"
POLL_S = 0.05
COLUMNS = 100
REPLICAS = "ROLE|:7400"  # their table in `cluster status`
# Answers each HTTP request with the address and port that it came from.
PEER_SERVER = """
import http.server
class Peer(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{self.client_address[0]} {self.client_address[1]}\\n".encode())
    def log_message(self, *_):
        pass
server = http.server.ThreadingHTTPServer(("", 7000), Peer)
print("ready", flush=True)
server.serve_forever()
"""
# Begins a request to the server above, and ends it after a line of standard input.
SLOW_REQUEST = f"""
import socket, sys
with socket.create_connection(("{CLIENT}", 7000), 30) as own:
    own.sendall(b"GET / HTTP/1.0\\r\\n")
    print("open", flush=True)
    sys.stdin.readline()
    own.sendall(b"\\r\\n")
    print(own.makefile().readlines()[-1], end="")
"""
COLOUR = sys.stdout.isatty() and not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"

PICTURE = """\
                      client1  198.51.100.11
                         |
   ~~~~~~~~~~~~~~~ the Internet  198.51.100.0/24 ~~~~~~~~~~~~~~~
                         |
                      router1  BIRD; spreads a VIP's packets over the muxes
                         |
   ==================== fabric  10.0.0.0/24 ====================
     |       |       |          |          |         |
    mux1    mux2    host1      host2      host3     mgr1 mgr2 mgr3
    .31     .32     .101       .102       .103      .11  .12  .13
    DPDK    DPDK    DPDK       DPDK       DPDK      Raft
    BIRD    BIRD     |          |          |
                    vm1-1      vm2-1      vm3-1     nginx in every VM;
                      to         to         to      VM n of host h is 10.1.h.(10+n)
                    vm1-4      vm2-4      vm3-4
"""


class StoryError(RuntimeError):
    """A claim of the story does not hold."""


def paint(code, text):
    return f"\033[{code}m{text}\033[0m" if COLOUR else text


def heading(text: str, about: str) -> None:
    """`about` explains the step to somebody who does not know Ananta."""
    print(f"\n{paint('1;36', text)}\n{paint('36', '-' * len(text))}\n{textwrap.fill(about, COLUMNS)}\n", flush=True)


def say(text=""):
    print(text, flush=True)


def good(text):
    print(paint("32", text), flush=True)


def require(truth, what):
    if not truth:
        raise StoryError(what)


def eventually(condition, what, seconds=30):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        require(time.monotonic() < deadline, f"timed out after {seconds} s, expected: {what}")
        time.sleep(POLL_S)
    return result


class Story:
    def __init__(self, lab):
        self.lab = lab
        self.watches = []
        self.children = []

    # --- means

    def run(self, node, *argv, stdin=None, timeout_s=60):
        """Standard output of a command inside a node."""
        command = namespaces.inside(self.lab.node(node).namespace, *map(str, argv))
        done = subprocess.run(command, capture_output=True, text=True, input=stdin or "", env=self.lab.environment(), timeout=timeout_s, check=False,
                              cwd=self.lab.directory)
        require(done.returncode == 0, f"{' '.join(command[4:])} (on {node}) failed: {done.stderr.strip()}")
        return done.stdout

    def show(self, node, *argv, stdin=None, only=""):
        """The same, as a reader would type it, with what it prints. `only` is a regular expression that selects the lines."""
        pipe = f" | grep -E '{only}'" if only else ""
        say(paint("1", f"{node}# {' '.join(map(str, argv))}{pipe}"))
        said = self.run(node, *argv, stdin=stdin)
        lines = [line for line in said.splitlines() if re.search(only, line)]
        require(lines, f"the command printed no line with '{only}'")
        print("".join(f"  {line}\n" for line in lines), end="", flush=True)
        return said

    def show_lab(self, arguments):
        say(paint("1", f"# {places.command()} --name {self.lab.prefix} {arguments}"))

    def spawn(self, node, *argv):
        command = namespaces.inside(self.lab.node(node).namespace, *map(str, argv))
        child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                 env=self.lab.environment())
        self.children.append(child)
        return child

    def watch(self, node, match, **where):
        made = Watch(self.lab.node(node).namespace, match, **where)
        self.watches.append(made)
        return made

    def close(self):
        for child in self.children:
            if child.poll() is None:
                child.kill()
            child.communicate()
        self.children.clear()
        for made in self.watches:
            with contextlib.suppress(subprocess.CalledProcessError):
                made.remove()
        self.watches.clear()

    def next_hops(self, vip):
        words = self.run("router1", "ip", "route", "show", vip).split()
        return [words[i + 1] for i, word in enumerate(words) if word == "via"]

    def mux_names(self):
        return [node.name for node in self.lab.topo.of_kind("mux")]

    # --- chapters

    def tell(self):
        for chapter in (self.vip, self.routes, self.spread, self.direct_return, self.four_shapes, self.outbound, self.mux_dies,
                        self.dip_drained, self.leader_dies, self.address_changes_use, self.vm_moves, self.slow_backend, self.private_networks):
            chapter()
            self.close()

    def vip(self):
        heading("2. An operator publishes a web service",
                "A VIP is the public address of a service, and a DIP is the private address of a VM behind it. "
                "This document sends the VIP's port 80 to three VMs, with the weights 1, 2 and 3.")
        with open(f"{self.lab.directory}/web.json", "w", encoding="utf-8") as file:
            file.write(self.document(VIP, WEIGHTS))
        self.show("mgr1", "cat", "web.json")
        self.show("mgr1", "anantactl", "vip", "apply", "-f", "web.json")
        self.show("mgr1", "anantactl", "vip", "list")

    @staticmethod
    def document(vip, weights):
        dips = [json.dumps({"dip": f"10.1.{vm[2]}.{10 + int(vm[4])}", "port": 8080, "weight": weight}) for vm, weight in weights.items()]
        return (f'{{ "vip": "{vip}", "tenant": "shop",\n  "endpoints": [\n    {{ "name": "web", "protocol": "tcp", "port": 80,\n      "dips": [ '
                + ",\n                ".join(dips) + " ] } ] }\n")

    def routes(self):
        heading("3. The muxes attract the VIP's traffic",
                "Each mux announces the VIP to the router by BGP. The router spreads connections over both, so more muxes "
                "give more capacity.")
        eventually(lambda: len(self.next_hops(VIP)) == 2, "two next hops on router1")
        said = self.show("router1", "ip", "route", "show", VIP)
        require("10.0.0.31" in said and "10.0.0.32" in said, "router1 does not have both muxes as next hops")

    def spread(self):
        heading("4. Connections are spread by weight",
                "A mux chooses the VM from a hash of the connection's addresses and ports. Each VM answers with its name.")
        say(paint("1", f"client1# curl http://{VIP}/     ({REQUESTS} times, each on a new connection)"))
        # One curl for each request, so that no connection is used twice.
        loop = f"for i in $(seq {REQUESTS}); do curl -sS --max-time 10 http://{VIP}/ || exit 1; done"
        answers = self.run("client1", "sh", "-c", loop, timeout_s=60).split()
        require(len(answers) == REQUESTS, f"{len(answers)} of {REQUESTS} requests were answered")
        counts = {vm: answers.count(vm) for vm in WEIGHTS}
        require(sum(counts.values()) == REQUESTS, f"VMs outside the VIP answered: {set(answers) - set(WEIGHTS)}")
        total = sum(WEIGHTS.values())
        say("  VM      weight  share by weight  answered")
        for vm, weight in WEIGHTS.items():
            say(f"  {vm:6s}  {weight:6d}  {REQUESTS * weight / total:15.0f}  {counts[vm]:8d}  {paint('34', '#' * (counts[vm] // 5))}")
        distance = sum((counts[vm] - REQUESTS * w / total) ** 2 / (REQUESTS * w / total) for vm, w in WEIGHTS.items())
        require(distance < CHI_SQUARE_LIMIT, f"the shares {counts} are too far from the weights {WEIGHTS}")
        good(f"  all {REQUESTS} were answered, and the shares match the weights")

    def direct_return(self):
        heading("5. Replies bypass the muxes",
                "Most of a service's bytes are replies. The VM's host sends them straight to the client, so they cost the muxes nothing.")
        ports = "{ " + ", ".join(f'"{name}"' for name in self.mux_names()) + " }"
        at_muxes = {"family": "bridge", "hook": "forward"}
        to_muxes = self.watch("fabric", f"oifname {ports} ip daddr {VIP} ip protocol tcp", **at_muxes)  # muxes also ping their VIPs
        from_muxes = self.watch("fabric", f"iifname {ports} ip protocol 4 @nh,232,8 6", **at_muxes)  # TCP inside: muxes probe hosts, by UDP
        answers = [self.watch("fabric", f"{side} {ports} ip saddr {VIP} ip protocol tcp", **at_muxes) for side in ("iifname", "oifname")]
        at_client = self.watch("client1", f"ip saddr {VIP}")
        checksum = self.run("client1", "sh", "-c", f"curl -sS --max-time 60 http://{VIP}/big | sha256sum").split()[0]
        require(checksum == self.big_checksum(), "the download's checksum is wrong")
        say("a download of 64 MiB, counted on the links of both muxes and at the client:")
        eventually(lambda: to_muxes.packets() == from_muxes.packets() > 0, "the muxes have forwarded all packets")
        in_n, back_n, arrived_n = to_muxes.packets(), sum(w.packets() for w in answers), at_client.packets()
        for way, what, n in (("client -> mux", "requests and acknowledgements", in_n), ("mux -> host", "the same, encapsulated", in_n),
                             ("host -> mux", "replies", back_n), ("host -> client", "replies", arrived_n)):
            say(f"  {way:15s}  {what:30s}  {n:8d} packets")
        require(back_n == 0, "replies passed through a mux")
        require(arrived_n > 0, "the client has seen no answers")
        good("  the muxes carried only inbound packets, and the download's checksum is correct")

    def big_checksum(self):
        with open(f"{self.lab.directory}/big", "rb") as file:
            return hashlib.sha256(file.read()).hexdigest()

    def four_shapes(self):
        heading("6. One packet at each hop, and its reply",
                "The mux wraps the client's packet in a second IP header, addressed to the VM. The agent on the VM's host unwraps it and "
                "replaces the VIP with the DIP. The VM sees the client's real address, and the client sees only the VIP.")
        port = 40001
        syn, syn_ack = "tcp[tcpflags] & (tcp-syn|tcp-ack) == tcp-syn", "tcp[tcpflags] & (tcp-syn|tcp-ack) == (tcp-syn|tcp-ack)"
        sniffers = {
            "sent": [("client1", "eth0", f"dst host {VIP} and src port {port} and {syn}")],
            "encapsulated": [("fabric", "fabric", f"ip proto 4 and ip[40:2] = {port} and (src host 10.0.0.31 or src host 10.0.0.32)")],  # the port inside
            "delivered": [(vm, "eth0", f"dst port 8080 and src port {port} and {syn}") for vm in WEIGHTS],
            "answered": [("client1", "eth0", f"src host {VIP} and dst port {port} and {syn_ack}")],
        }
        running = {shape: [(node, self.sniff(node, interface, match)) for node, interface, match in places] for shape, places in sniffers.items()}
        vm = self.run("client1", "curl", "-sS", "--max-time", 10, "--local-port", port, f"http://{VIP}/").strip()
        expected = {
            "sent": ("as the client sent it (client1)", "client1", rf"198\.51\.100\.11\.{port} > {VIP}\.80: "),
            "encapsulated": ("between mux and host", "fabric", rf"10\.0\.0\.3[12] > 10\.1\..*198\.51\.100\.11\.{port} > {VIP}\.80: "),
            "delivered": (f"in the VM ({vm})", vm, rf"198\.51\.100\.11\.{port} > 10\.1\.[0-9.]+\.8080: "),
            "answered": ("the reply, at the client", "client1", rf"{VIP}\.80 > 198\.51\.100\.11\.{port}: "),
        }
        for shape, (where, node, pattern) in expected.items():
            child = next(child for name, child in running[shape] if name == node)
            line = self.first_line(child)
            require(re.search(pattern, line), f"the packet {where} looks wrong: {line}")
            say(f"  {paint('1', where)}\n    {line.split(', win ')[0].split(', options')[0]}")

    def sniff(self, node, interface, match):
        child = self.spawn(node, "tcpdump", "-nn", "-t", "-l", "-c", "1", "--immediate-mode", "-i", interface, match)
        for line in child.stderr:
            if line.startswith("listening on"):
                return child
        raise StoryError(f"tcpdump on {node} does not start")

    @staticmethod
    def first_line(child):
        try:
            said, _ = child.communicate(timeout=10)
        except subprocess.TimeoutExpired as error:
            raise StoryError("a packet was not seen where it should pass") from error
        return said.strip()

    def outbound(self):
        heading("7. VMs reach the Internet with the VIP as their source",
                "The VMs have only private addresses. With source NAT (SNAT), each one leases some of the VIP's ports for its own "
                "connections. A server on client1 answers with the address and port that it sees.")
        with open(f"{self.lab.directory}/web.json", encoding="utf-8") as file:
            vip = json.load(file)
        vip["snat"] = {"dips": [f"10.1.{vm[2]}.{10 + int(vm[4])}" for vm in WEIGHTS]}
        with open(f"{self.lab.directory}/web.json", "w", encoding="utf-8") as file:
            file.write(json.dumps(vip))
        say(f'the VIP gets  "snat": {json.dumps(vip["snat"])}')
        self.show("mgr1", "anantactl", "vip", "apply", "-f", "web.json")
        server = self.spawn("client1", "python3", "-c", PEER_SERVER)
        require(server.stdout.readline() == "ready\n", "the server on client1 does not start")
        ports = "{ " + ", ".join(f'"{name}"' for name in self.mux_names()) + " }"
        out = self.watch("fabric", f"oifname {ports} ip daddr {CLIENT} tcp dport 7000", family="bridge", hook="forward")
        back = self.watch("fabric", f"oifname {ports} ip saddr {CLIENT} ip daddr {VIP} tcp sport 7000", family="bridge", hook="forward")
        eventually(lambda: self.run("vm1-1", "curl", "-sS", "--max-time", 10, f"http://{CLIENT}:7000/").split()[0] == VIP, "ports are leased")
        for vm in WEIGHTS:
            said = self.show(vm, "curl", "-sS", "--max-time", 10, f"http://{CLIENT}:7000/")
            require(said.split()[0] == VIP, f"{vm} is not seen as the VIP")
        say("The managers record which VM held each port:")
        seen_port = said.split()[1]
        self.show("mgr1", "anantactl", "snat", "whohad", f"{VIP}:{seen_port}")
        require(out.packets() == 0, "a mux has seen outbound packets")
        require(back.packets() > 0, "no mux has seen the replies")
        good("  outbound packets bypassed the muxes, and the muxes found each reply's VM by its port")

    def mux_dies(self):
        heading("8. A mux is killed in the middle of a download",
                "All muxes choose the same VM for a connection. When one dies, the router sends its packets to the other, and the "
                "connection continues.")
        carried = {mux: self.watch("fabric", f'oifname "{mux}" ip daddr {VIP} ip protocol tcp', family="bridge", hook="forward")
                   for mux in self.mux_names()}
        path = f"{self.lab.directory}/download"
        download = self.spawn("client1", "curl", "-sS", "--max-time", 60, "-o", path, f"http://{VIP}/slow/big")
        eventually(lambda: os.path.exists(path) and os.path.getsize(path) > 16 << 20, "a quarter of the download has arrived")
        mux = max(carried, key=lambda name: carried[name].packets())
        say(f"{os.path.getsize(path) >> 20} of 64 MiB have arrived; the client's packets go through {mux}:")
        self.show_lab(f"kill {mux}")
        self.lab.kill(self.lab.node(mux), signal.SIGKILL)
        eventually(lambda: len(self.next_hops(VIP)) == 1, "the dead mux's route is withdrawn")
        self.show("router1", "ip", "route", "show", VIP)
        _, complaint = download.communicate(timeout=60)
        require(download.returncode == 0, f"the download broke: {complaint.strip()}")
        with open(path, "rb") as file:
            checksum = hashlib.sha256(file.read()).hexdigest()
        os.unlink(path)
        require(checksum == self.big_checksum(), "the download's checksum is wrong")
        good(f"  the download finished intact through the other mux: sha256 {checksum[:16]}...")
        self.show_lab(f"start {mux}")
        self.lab.start(self.lab.node(mux))
        eventually(lambda: len(self.next_hops(VIP)) == 2, f"{mux} announces again")
        say("  and the router has two next hops again")

    def dip_drained(self):
        heading("9. A VM is drained while a mux dies",
                "Before maintenance you drain a VM: it gets no new connections, and keeps those that it has. This holds even if a mux "
                "dies in the same second.")
        whole, path, mux = f"{self.lab.directory}/download", f"{self.lab.directory}/answered-by", self.mux_names()[0]
        # Two requests in one connection: the first one tells which VM it is.
        download = self.spawn("client1", "curl", "-sS", "--max-time", 60, "-o", path, f"http://{VIP}/", "-o", whole, f"http://{VIP}/slow/big")
        eventually(lambda: os.path.exists(whole) and os.path.getsize(whole) > 16 << 20, "a quarter of the download has arrived")
        with open(path, encoding="utf-8") as file:
            vm = file.read().strip()
        say(f"{os.path.getsize(whole) >> 20} of 64 MiB have arrived, from {vm}:")
        self.show("mgr1", "anantactl", "dip", "drain", self.lab.node(vm).address)
        self.show_lab(f"kill {mux}")
        self.lab.kill(self.lab.node(mux), signal.SIGKILL)
        eventually(lambda: vm not in self.answers(60), f"{vm} gets no new connections")
        self.show("mgr1", "anantactl", "dip", "list", only=f"DIP|{self.lab.node(vm).address}")
        _, complaint = download.communicate(timeout=60)
        require(download.returncode == 0, f"the download broke: {complaint.strip()}")
        with open(whole, "rb") as file:
            checksum = hashlib.sha256(file.read()).hexdigest()
        os.unlink(whole)
        os.unlink(path)
        require(checksum == self.big_checksum(), "the download's checksum is wrong")
        good(f"  {vm} got none of 60 new connections, and finished serving the download: sha256 {checksum[:16]}...")
        self.show("mgr1", "anantactl", "dip", "undrain", self.lab.node(vm).address)
        self.show_lab(f"start {mux}")
        self.lab.start(self.lab.node(mux))
        eventually(lambda: len(self.next_hops(VIP)) == 2, f"{mux} announces again")

    def answers(self, n):
        """Which VMs answer n connections."""
        return set(self.run("client1", "sh", "-c", f"for i in $(seq {n}); do curl -sS --max-time 10 http://{VIP}/ || exit 1; done", timeout_s=60).split())

    def leader_dies(self):
        heading("10. The leading manager is killed, and a VIP is added immediately",
                "Three managers keep copies of the configuration, and one of them leads. When it dies, the others elect a new leader. "
                "No packet passes through a manager, so traffic continues meanwhile.")
        self.show("mgr1", "anantactl", "cluster", "status", only=REPLICAS)
        leader = self.lab.control().leader()
        other = next(node.name for node in self.lab.topo.of_kind("mgr") if node.name != leader)
        self.show_lab(f"kill {leader}")
        self.lab.kill(self.lab.node(leader), signal.SIGKILL)
        began = time.monotonic()
        self.show(other, "anantactl", "vip", "apply", "-f", "-", stdin=self.document(SECOND_VIP, {"vm1-2": 1, "vm2-2": 1, "vm3-2": 1}))
        accepted = time.monotonic() - began
        eventually(lambda: len(self.next_hops(SECOND_VIP)) == 2, "the second VIP is announced")
        self.show("client1", "curl", "-sS", "--max-time", 10, f"http://{SECOND_VIP}/")
        say(f"  accepted after {accepted:.1f} s, answering after {time.monotonic() - began:.1f} s. The first VIP still works:")
        self.show("client1", "curl", "-sS", "--max-time", 10, f"http://{VIP}/")
        self.show_lab(f"start {leader}")
        self.lab.start(self.lab.node(leader))
        eventually(lambda: sorted(row["role"] for row in self.roles(other)) == ["follower", "follower", "leader"], f"{leader} follows")
        self.show(other, "anantactl", "cluster", "status", only=REPLICAS)
        good(f"  another manager took over, and {leader} is back")

    def address_changes_use(self):
        heading("11. A public address moves between VMs",
                "A VIP can also belong to one VM, as a floating IP. A tenant's VM is closed, so the command names what to open. The address "
                "goes to a VM, then to another, and then becomes a load balancer, while a client pings it 100 times a second.")
        for address in ("10.1.1.12", "10.1.2.12"):
            self.show("mgr1", "anantactl", "dip", "set", address, "--tenant", "shop")
        self.show("mgr1", "anantactl", "vip", "give", WHOLE_VIP, "10.1.1.12", "--open", "8080,icmp", "--wait")
        eventually(lambda: len(self.next_hops(WHOLE_VIP)) == 2, "the address is announced")
        say(paint("1", f"client1# ping -i 0.01 {WHOLE_VIP} &"))
        ping = self.spawn("client1", "ping", "-qni0.01", "-w60", WHOLE_VIP)

        def served_by(vms, port):
            require(self.show("client1", "curl", "-sS", "--max-time", 10, f"http://{WHOLE_VIP}:{port}/").strip() in vms, f"not served by {vms}")
            heard = self.watch("client1", f"ip saddr {WHOLE_VIP} icmp type echo-reply")
            eventually(lambda: heard.packets() >= 50, "the ping is answered")

        served_by(["vm1-2"], 8080)
        self.show("mgr1", "anantactl", "vip", "give", WHOLE_VIP, "10.1.2.12", "--wait")
        served_by(["vm2-2"], 8080)
        self.show("mgr1", "anantactl", "vip", "apply", "-f", "-", "--wait", stdin=self.document(WHOLE_VIP, WEIGHTS))
        served_by(list(WEIGHTS), 80)
        ping.send_signal(signal.SIGINT)
        summary = next(line for line in ping.communicate(timeout=10)[0].splitlines() if "transmitted" in line)
        require("errors" not in summary, f"the ping got errors: {summary}")
        good(f"  given to one VM, then to another, then load balanced: {summary}")

    def vm_moves(self):
        heading("12. A VM migrates to another host",
                "The VM serves a download and has a connection of its own open. Its addresses and both connections follow it.")
        server = self.spawn("client1", "python3", "-c", PEER_SERVER)
        require(server.stdout.readline() == "ready\n", "the server on client1 does not start")
        path, answerer = f"{self.lab.directory}/download", f"{self.lab.directory}/answered-by"
        download = self.spawn("client1", "curl", "-sS", "--max-time", 60, "-o", answerer, f"http://{VIP}/", "-o", path, f"http://{VIP}/slow/big")
        eventually(lambda: os.path.exists(path) and os.path.getsize(path) > 0, "the download has begun")
        with open(answerer, encoding="utf-8") as file:
            vm = self.lab.node(file.read().strip())
        own = self.spawn(vm.name, "python3", "-c", SLOW_REQUEST)
        require(own.stdout.readline() == "open\n", f"{vm.name} cannot connect")
        home, away = f"host{vm.host_number}", f"host{vm.host_number % 3 + 1}"
        self.show_lab(f"migrate {vm.name} {away}")
        migration.Migration(self.lab, vm, self.lab.node(away)).run()
        say(f"  {os.path.getsize(path) >> 20} of 64 MiB have arrived")
        self.show("mgr1", "anantactl", "dip", "list", only=f"DIP|{vm.address}")
        seen_as, complaint = own.communicate("\n", timeout=60)
        require(seen_as.startswith(VIP), f"the VM's own connection broke: {complaint.strip()}")
        _, complaint = download.communicate(timeout=60)
        require(download.returncode == 0, f"the download broke: {complaint.strip()}")
        with open(path, "rb") as file:
            require(hashlib.sha256(file.read()).hexdigest() == self.big_checksum(), "the download's checksum is wrong")
        os.unlink(path)
        os.unlink(answerer)
        good(f"  the download is intact, and the outbound connection got its reply on {away}")
        self.show_lab(f"migrate {vm.name} {home}")
        migration.Migration(self.lab, self.lab.node(vm.name), self.lab.node(home)).run()

    def slow_backend(self) -> None:
        heading("13. One VM is slow, and the service is balanced by load",
                "One of six VMs is healthy, but five times slower than the others. The hash still gives it a sixth of the clients. With "
                "balancing by load, a busy VM passes a new connection to another one that has fewer.")
        for server in [self.spawn(vm, "python3", WORKLOAD, "serve", vm, f"9000:{mean_ms}") for vm, mean_ms in BUSY_VMS.items()]:
            require(server.stdout.readline() == "ready\n", "a VM's service does not start")
        self.show("mgr1", "anantactl", "vip", "create", "search", "--address", BUSY_VIP, "--tenant", "shop", "--port", 9000,
                  "--to", ",".join(BUSY_VMS), "--wait")
        eventually(lambda: len(self.next_hops(BUSY_VIP)) == 2, "the VIP is announced")
        before = self.time_requests()
        self.show("mgr1", "anantactl", "vip", "set", BUSY_VIP, "--balance", "load", "--wait")
        after = self.time_requests()
        self.show("mgr1", "anantactl", "vip", "show", BUSY_VIP, only="PASSED|%")
        require(after["timed_out"] + after["failed"] == 0 and after["p99_ms"] < before["p99_ms"], "balancing by load has not helped")
        good(f"  the 99th percentile fell from {before['p99_ms']} ms to {after['p99_ms']} ms")
        self.run("mgr1", "anantactl", "vip", "delete", BUSY_VIP)

    def time_requests(self) -> dict[str, int]:
        say(paint("1", "client1# (130 requests a second for 4 s, each on a new connection)"))
        outcome = json.loads(self.run("client1", "python3", WORKLOAD, "ask", f"{BUSY_VIP}:9000", "--rate", 130, "--seconds", 4))
        for label, ms in (("median", outcome["p50_ms"]), ("99th percentile", outcome["p99_ms"])):
            say(f"  {label:15s}  {ms:5d} ms  {paint('34', '#' * (1 + ms // 80))}")
        say(f"  {outcome['timed_out']} of {outcome['requests']} requests timed out after 5 s")
        return outcome

    def private_networks(self):
        heading("14. Two tenants use the same private addresses",
                f"Each tenant creates a network with {SUBNET}, starts three VMs in it, and puts two of them behind a private load "
                "balancer. The agents swap each subnet for a hidden block of DIPs, so the addresses cannot collide.")
        for tenant, (_, *servers) in TENANTS.items():
            self.show("mgr1", "anantactl", "network", "create", "prod", "--tenant", tenant, "--subnet", SUBNET)
            for vm in map(self.lab.node, TENANTS[tenant]):
                members.detach(self.lab, vm)
                self.show("mgr1", "anantactl", *members.start_command(self.lab, vm, "prod", tenant))
                members.take_addresses(self.lab, vm, "prod", tenant)
            self.show("mgr1", "anantactl", "vip", "create", "web", "--network", "prod", "--tenant", tenant, "--private", "--address", PRIVATE_VIP,
                      "--port", "80:8080", "--to", ",".join(servers))
        hidden = {vm: self.lab.control().dips_of(self.lab.node(vm))[0]["dip"] for vms in TENANTS.values() for vm in vms}
        eventually(lambda: all(self.next_hops(dip) for dip in hidden.values()), "the hosts announce all six VMs")
        for tenant, (client, *servers) in TENANTS.items():
            say(paint("1", f"{client}# curl http://{PRIVATE_VIP}/     (30 times)"))
            answers = self.run(client, "sh", "-c", f"for i in $(seq 30); do curl -sS --max-time 10 http://{PRIVATE_VIP}/ || exit 1; done").split()
            say("  " + ", ".join(f"{answers.count(vm)} from {vm}" for vm in sorted(set(answers))))
            require(set(answers) == set(servers), f"the servers of {tenant} are {servers}")
        self.try_hidden_dip(TENANTS["bank"][0], TENANTS["shop"][1], hidden)
        good("  each tenant reaches its own VMs, and neither reaches the other's")

    def try_hidden_dip(self, client: str, server: str, hidden: dict[str, str]) -> None:
        def drops() -> int:
            return int(self.lab.control().ask("host", "show", f"host{self.lab.node(client).host_number}")["counters"].get("drop_outside_network", 0))

        say(f"The hidden DIP of shop's {server} is {hidden[server]}. It does not help bank to know that:")
        arrived, before = self.watch(server, "icmp type echo-request"), drops()
        say(paint("1", f"{client}# ping -c 1 {hidden[server]}"))
        self.spawn(client, "ping", "-c", 1, hidden[server])
        eventually(lambda: drops() > before, "the agent drops the ping")
        require(arrived.packets() == 0, f"the ping has reached {server}")
        say(f"  the agent on {client}'s host drops it, and counts it as drop_outside_network")

    def roles(self, node):
        try:
            return json.loads(self.run(node, "anantactl", "-o", "json", "cluster", "status"))["replicas"]
        except StoryError:
            return []


def bring_up(lab):
    heading("1. A data centre in network namespaces",
            "Ananta has three parts. Muxes receive the traffic of public addresses and spread it over VMs. An agent on each host "
            "translates addresses for its VMs. Managers keep the configuration. Here all of them run on this machine.")
    if lab.down():
        say(f"(the lab '{lab.prefix}' of an earlier run was taken down)")
    say(PICTURE)
    began = time.monotonic()
    lab.up(topology.Sizes(vms=4, gateway=True, networks="bgp"), lifecycle.Options(), 60, lambda text: say(f"  {time.monotonic() - began:5.1f} s  {text}"))
    if lab.topo.sizes.gateway:
        say(f"\nFollow the next steps in your browser: {paint('1', lab.sign_in_link())}")


def the_end(lab):
    command = places.command()
    heading("The lab is still running", "Try these commands:")
    for what, line in (
        ("an operator's shell", f"{command} shell --name {lab.prefix}        (then: anantactl mux list)"),
        ("a client on the Internet", f"{command} exec --name {lab.prefix} client1 -- curl http://{VIP}/whoami"),
        ("all nodes and programs", f"{command} status --name {lab.prefix}"),
        ("break something", f"{command} kill --name {lab.prefix} mux1"),
        ("remove the lab", f"{command} down --name {lab.prefix}"),
        ("start your own lab", f"{command} up --hosts 4 --vms 4 --routers 2"),
    ):
        say(f"  {what:25s}  {line}")
    if lab.topo.sizes.gateway:
        say(f"\nOpen the web console: {paint('1', lab.sign_in_link())}")
        say(f"The link works once. '{command} console --name {lab.prefix}' prints another.")


def run(lab, keeps_lab):
    """Returns the exit code."""
    if os.geteuid() != 0:
        raise lifecycle.LabError("network namespaces need root")
    story = Story(lab)
    keep = False
    began = time.monotonic()
    try:
        bring_up(lab)
        story.tell()
        good(f"\nall steps ran on the real programs and passed their checks, in {time.monotonic() - began:.0f} s")
        if keeps_lab:
            the_end(lab)
        lifecycle.uninterrupted()
        keep = keeps_lab  # only now has the user seen how to remove it
        return 0
    except KeyboardInterrupt:
        say("\ninterrupted")
        return 130
    except (StoryError, lifecycle.LabError, namespaces.NamespaceError, processes.ProcessError, control.Refused, migration.MigrationError,
            subprocess.SubprocessError) as error:
        print(paint("31", f"\nThe demo failed: {error}"), file=sys.stderr)
        return 1
    finally:
        if not keep:
            lifecycle.uninterrupted()
            lab.down()  # which also ends the story's processes
