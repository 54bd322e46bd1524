"""What services need beyond one port and a steady set of VMs, with real clients and servers where there are some."""

import json
import os
import pathlib
import tempfile

from classes import lengthy, needs_dedicated_uplinks
from harness import TOOLS, LabTest, dip, dip6, document, endpoint, eventually

VMS = ["vm1-1", "vm2-1", "vm3-1"]

# Says its name on each of these TCP ports, and which one it is.
NAMES = """
import select, socket, sys
servers = [socket.create_server(('', int(port))) for port in sys.argv[2:]]; print('ready', flush=True)
while True:
    for server in select.select(servers, [], [])[0]:
        with server.accept()[0] as client:
            client.sendall(f'{sys.argv[1]} {server.getsockname()[1]}'.encode())
"""

CALL = """
import socket, sys
for port in sys.argv[2:]:
    try:
        print(socket.create_connection((sys.argv[1], int(port)), 5).recv(99).decode())
    except OSError as error:
        print(type(error).__name__)
"""

# One datagram from each of 30 ports; prints who answered, or "nobody".
ASK = """
import socket, sys
for _ in range(int(sys.argv[3])):
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(0.3); s.connect((sys.argv[1], int(sys.argv[2]))); s.send(b'?')
    try:
        print(s.recv(99).split()[0].decode())
    except OSError:
        print('nobody')
"""

# The kernel has no SCTP, so these speak its common header only. Both print the addresses and ports of what they get, and whether its CRC32c is right.
SCTP = """
import socket, struct, sys
def crc(packet):
    value = 0xffffffff
    for byte in packet[:8] + bytes(4) + packet[12:]:
        value ^= byte
        for _ in range(8):
            value = value >> 1 ^ (0x82f63b78 if value & 1 else 0)
    return struct.pack('<I', value ^ 0xffffffff)
def send(host, *ports):
    packet = struct.pack('!HHI', *ports, 7) + bytes(4) + bytes(range(40)); s.sendto(packet[:8] + crc(packet) + packet[12:], (host, 0))
s = socket.socket(socket.AF_INET, socket.SOCK_RAW, 132); s.settimeout(20); print('ready', flush=True)
if sys.argv[1:]:
    send(sys.argv[1], 5000, 3868)
data, (host, _) = s.recvfrom(999); ports = struct.unpack('!HH', data[20:24]); print(host, *ports, crc(data[20:]) == data[28:32], flush=True)
if not sys.argv[1:]:
    send(host, *reversed(ports))
"""

ESP = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_RAW, 50); s.settimeout(10); s.connect((sys.argv[1], 0)); s.send(bytes(40))
try:
    s.recv(99)
except OSError as error:
    print(error.strerror)
"""


def with_ports(vms, ports, **more):
    return {"name": "range", "protocol": "tcp", "ports": ports, "dips": [{"dip": dip(vm)} for vm in vms], **more}


class EndpointTest(LabTest):
    def apply_vip(self, *endpoints, **fields):
        self.addCleanup(lambda: self.lab.anantactl("vip", "delete", self.vip, check=False))
        self.lab.anantactl("vip", "apply", "--wait", "-f", self.write("vip.json", {**document(self.vip, *endpoints), **fields}))
        self.lab.wait_announced(self.vip)

    def setUp(self):
        super().setUp()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = pathlib.Path(directory.name)

    def write(self, name, value):
        (self.directory / name).write_text(json.dumps(value), encoding="utf-8")
        return self.directory / name

    def start(self, node, *argv):
        child = self.lab.spawn(node, *argv)
        self.assertEqual(child.stdout.readline(), "ready\n")
        return child

    def wait_listening(self, vm, port):
        eventually(lambda: self.lab.exec(vm, "ss", "-Hlun", f"sport = :{port}").stdout, f"{vm} listens on port {port}")

    def call(self, *ports, node="client1"):
        return self.lab.exec(node, "python3", "-c", CALL, self.vip, *ports).stdout.splitlines()

    def ask(self, port, node="client1", count=30):
        return set(self.lab.exec(node, "python3", "-c", ASK, self.vip, port, count).stdout.split())


class Ports(EndpointTest):
    def test_a_client_finds_one_vm_at_its_control_port_and_at_all_ports_of_a_range(self):
        ports = [2121, 20000, 20001, 20500, 20999]
        for vm in VMS:
            self.start(vm, "python3", "-c", NAMES, vm, *ports)
        control = {**endpoint(VMS, port=2121, dip_port=2121), "affinity": "client"}
        self.apply_vip(control, with_ports(VMS, "20000-20999", affinity="client"), snat={"dips": [dip("vm1-2")]})
        for node in ("client1", "vm1-2"):
            answers = self.call(*ports, node=node)
            self.assertEqual(answers, [f"{answers[0].split()[0]} {port}" for port in ports])
        self.assertIn("has the ports 20000-20999", self.lab.anantactl("explain", "198.51.100.7:40000", f"{self.vip}:20500").stdout)
        narrower = {**document(self.vip, control, with_ports(VMS, "20000-20099", affinity="client")), "snat": {"dips": [dip("vm1-2")]}}
        self.assertIn("ports 20100 to 20999 are removed", self.lab.anantactl("vip", "plan", "-f", self.write("plan.json", narrower), check=False).stdout)

    def test_clients_are_refused_at_once_where_nobody_serves(self):
        self.apply_vip(endpoint([]), when_no_endpoint="refuse")
        self.assertEqual(self.call(80, 81), ["ConnectionRefusedError"] * 2)
        self.assertIn("when_no_endpoint", self.lab.anantactl("explain", "198.51.100.7:40000", f"{self.vip}:81", check=False).stdout)

    def test_a_vm_without_snat_is_answered_by_itself_through_its_vip(self):
        self.apply_vip(endpoint(["vm1-1"]))
        self.assert_answers(self.lab.http(self.vip, 5, 3, client="vm1-1"), ["vm1-1"], 15)
        download = self.lab.start_download(self.vip, "/big", client="vm1-1")
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
        self.assertIn("it sees the VIP as the client", self.lab.anantactl("explain", f"{dip('vm1-1')}:40000", f"{self.vip}:80").stdout)


class Tftp(EndpointTest):
    @lengthy
    def test_files_come_from_the_vip_that_was_asked_also_the_second_one_of_a_socket(self):
        data = os.urandom(20000)
        (self.directory / "image").write_bytes(data)
        for vm in VMS:
            self.lab.spawn(vm, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--enable-tftp", f"--tftp-root={self.directory}")
            self.wait_listening(vm, 69)
        self.apply_vip(endpoint(VMS, port=69, dip_port=69, protocol="udp"))
        strangers = self.watch("client1", f"ip saddr != {self.vip} meta l4proto udp")
        for i in range(4):
            names = [self.directory / f"{i}-{n}" for n in range(2)]
            self.lab.exec("client1", "tftp", self.vip, stdin="binary\n" + "".join(f"get image {name}\n" for name in names))
            self.assertEqual([name.read_bytes() == data for name in names], [True, True])
        self.assertEqual(strangers.packets(), 0)


class Quic(EndpointTest):
    @lengthy
    def test_eight_downloads_complete_over_ten_changes_of_port_each(self):
        data = os.urandom(4 << 20)
        (self.directory / "file").write_bytes(data)
        key, certificate = self.directory / "key", self.directory / "certificate"
        self.lab.exec("client1", "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=lab",
                      "-keyout", key, "-out", certificate)
        for vm in VMS:
            self.lab.spawn(vm, "gtlsserver", "--quiet", "--max-gso-dgrams=1", f"--htdocs={self.directory}", dip(vm), 4433, key, certificate)
            self.wait_listening(vm, 4433)
        self.apply_vip({**endpoint(VMS, port=443, dip_port=4433, protocol="udp"), "affinity": "client"})
        for i in range(8):
            nat = self.start("client1", "python3", f"{TOOLS}/rebinding_nat.py", 4500 + i, f"{self.vip}:443", len(data) // 16, 10)
            into = self.directory / str(i)
            into.mkdir()
            self.lab.exec("client1", "gtlsclient", "--quiet", "--exit-on-all-streams-close", f"--download={into}", "127.0.0.1", 4500 + i,
                          "https://lab/file")
            nat.kill()
            self.assertEqual(((into / "file").read_bytes() == data, nat.stdout.read().split()), (True, ["changed"] * 10), f"download {i}")

    def test_new_ports_of_a_client_stay_at_its_vm_while_that_is_drained(self):
        for vm in VMS:
            self.lab.serve(vm, "udp-echo", 4434, vm)
        self.apply_vip({**endpoint(VMS, port=443, dip_port=4434, protocol="udp"), "affinity": "client"})
        (vm,) = set(self.lab.tool("client1", "ask", f"{self.vip}:443", 100, "--ports", 5)["names"])
        self.lab.anantactl("dip", "drain", dip(vm))
        eventually(lambda: "other backends owned it before" in self.lab.anantactl("explain", f"{self.client}:40000", f"{self.vip}:443").stdout, "a drain")
        self.assertEqual(set(self.lab.tool("client1", "ask", f"{self.vip}:443", 100, "--ports", 10)["names"]), {vm})
        eventually(lambda: self.lab.counters("host", f"host{vm[2]}")["flows_kept_with_client"] > 0, "the agent counts them")


@lengthy
class Load(EndpointTest):
    @needs_dedicated_uplinks
    def test_a_new_vm_begins_with_a_fifth_of_its_weight(self):
        self.apply_vip({**endpoint(VMS[:1]), "slow_start_s": 3600})
        download = self.lab.start_download(self.vip)
        grown = document(self.vip, {**endpoint(VMS[:2]), "slow_start_s": 3600})
        self.assertIn("slow start of 1 backend", self.lab.anantactl("vip", "plan", "-f", self.write("plan.json", grown), check=False).stdout)
        self.apply_vip(*grown["endpoints"])
        self.assertIn("1*20%", self.lab.anantactl("vip", "show", self.vip).stdout)
        self.assert_spread(self.lab.http(self.vip, 300, sequential=True)["answers"], {VMS[0]: 5, VMS[1]: 1})
        self.apply_vip({**endpoint(VMS[:2]), "slow_start_s": 4})
        eventually(lambda: "%" not in self.lab.anantactl("vip", "show", self.vip).stdout, "the slow start ends")
        self.assert_spread(self.lab.http(self.vip, 300, sequential=True)["answers"], {VMS[0]: 1, VMS[1]: 1})
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())

    def test_a_tcp_server_that_has_ended_is_ejected_on_request(self):
        self.start(VMS[0], "python3", "-c", NAMES, VMS[0], 2222)
        web = endpoint(VMS[:2], dip_port=2222)
        self.apply_vip({**web, "eject_after": 5})
        eventually(lambda: set(self.call(*[80] * 30)) == {f"{VMS[0]} 2222"}, "new clients come to the server that runs")
        self.assertIn("refuses its clients", self.lab.anantactl("vip", "show", self.vip).stdout)
        self.apply_vip(web)
        eventually(lambda: "ConnectionRefusedError" in self.call(*[80] * 30), "both get clients again")

    def test_a_udp_server_that_has_ended_gets_no_new_clients_for_a_while(self):
        self.lab.serve(VMS[0], "udp-echo", 5354, VMS[0])
        self.apply_vip(endpoint(VMS[1:2], port=53, dip_port=5354, protocol="udp"))  # alone it is no outlier, so the agent must act
        for node in ("client1", "vm3-1", "vm3-2"):
            self.ask(53, node, count=1)
        eventually(lambda: "port unreachable" in self.lab.anantactl("vip", "show", self.vip).stdout, "the agent's verdict")
        self.apply_vip(endpoint(VMS[:2], port=53, dip_port=5354, protocol="udp"))
        eventually(lambda: self.ask(53) == {VMS[0]}, "new clients come to the server that runs", deadline_s=15)
        self.assertIn("port unreachable", self.lab.anantactl("vip", "show", self.vip).stdout)
        self.lab.serve(VMS[1], "udp-echo", 5354, VMS[1])
        eventually(lambda: self.ask(53) == set(VMS[:2]), "the other one is tried again", deadline_s=45)


class Outbound(EndpointTest):
    def test_sctp_leaves_by_a_leased_port_and_esp_is_refused_at_once(self):
        self.apply_vip(endpoint(VMS), snat={"dips": [dip("vm1-1")]})
        server = self.start("client1", "python3", "-c", SCTP)
        answer = self.lab.exec("vm1-1", "python3", "-c", SCTP, self.client).stdout.split()
        self.assertEqual(answer, ["ready", self.client, "3868", "5000", "True"])
        source, _, port, is_right = server.stdout.readline().split()
        self.assertEqual((source, port, is_right), (self.vip, "3868", "True"))
        self.assertEqual(self.lab.exec("vm1-1", "python3", "-c", ESP, self.client).stdout, "No route to host\n")


class Dhcp(EndpointTest):
    def lease(self, vm, family):
        """What dhclient would configure, by the names that its script is given."""
        script, said = self.directory / "script", self.directory / f"said{family}"
        script.write_text(f'#!/bin/sh\ncase $reason in BOUND*) env > {said}.new; mv {said}.new {said};; esac\n', encoding="utf-8")
        script.chmod(0o755)
        (self.directory / "conf").write_text("request subnet-mask, routers, domain-name-servers, host-name, interface-mtu, dhcp6.name-servers;\n",
                                             encoding="utf-8")
        self.lab.spawn(vm, "dhclient", f"-{family}", "-d", "-cf", self.directory / "conf", "-sf", script, "-lf", self.directory / f"leases{family}",
                       "--no-pid", "eth0")
        eventually(said.exists, f"{vm} gets a lease over IPv{family}")
        return dict(line.partition("=")[::2] for line in said.read_text(encoding="utf-8").splitlines())

    def test_dhclient_gets_what_the_attachment_says(self):
        vm = "vm2-2"
        for address, dns in ((dip(vm), "10.0.0.53,10.0.1.53"), (dip6(vm), "2001:db8::53")):
            self.addCleanup(self.lab.attach, vm, address=address)
            self.lab.anantactl("host", "attach", "host2", "--name", vm, "--dip", address, "--interface", "vm2", "--mac", self.lab.mac(vm),
                               "--dns", dns, "--wait")
        want = {"new_ip_address": dip(vm), "new_subnet_mask": "255.255.255.255", "new_routers": "169.254.0.1", "new_host_name": vm,
                "new_domain_name_servers": "10.0.0.53 10.0.1.53", "new_interface_mtu": self.lab.exec(vm, "cat", "/sys/class/net/eth0/mtu").stdout.strip()}
        got = self.lease(vm, 4)
        self.assertEqual({name: got.get(name) for name in want}, want)
        got = self.lease(vm, 6)
        self.assertEqual((got["new_ip6_address"], got["new_dhcp6_name_servers"]), (dip6(vm), "2001:db8::53"))
