"""A server without connections speaks first, after its agent has forgotten the client: it is seen as the VIP that the client knows."""

import pathlib

from classes import lengthy
from harness import LabTest, dip, document, endpoint, eventually

SERVER = "vm1-2"
SIP_PORT = 5391
WIREGUARD_PORT = 51391

# Says who rang, and prints where each datagram came from.
PHONE = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(60); s.sendto(b'register', (sys.argv[1], int(sys.argv[2])))
for _ in range(2):
    what, who = s.recvfrom(99); print(what.decode(), *who, flush=True)
"""

REGISTRAR = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(('', int(sys.argv[1]))); print('ready', flush=True)
_, phone = s.recvfrom(99); s.sendto(b'registered', phone); print(*phone)
"""

CALL = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(('', int(sys.argv[1]))); s.sendto(b'call', (sys.argv[2], int(sys.argv[3])))
"""


class FirstWordTest(LabTest):
    def setUp(self):
        super().setUp()
        self.lab.detach(SERVER)  # ends the flows that earlier tests have left it
        self.lab.attach(SERVER)
        eventually(self.lab.is_well, f"{SERVER} is attached again")

    def serve_udp(self, port, **more):
        """10 s is the shortest time that flows of UDP may be silent."""
        self.addCleanup(lambda: self.lab.anantactl("vip", "delete", self.vip, check=False))
        self.lab.apply({**document(self.vip, endpoint([SERVER], port=port, dip_port=port, protocol="udp")), "idle": {"udp_s": 10}, **more})
        self.lab.wait_announced(self.vip)

    def wait_forgotten(self):
        def has_no_flows():
            return [row["flows"] for row in self.lab.ask("dip", "list") if row["dip"] == dip(SERVER)] == [0]

        eventually(has_no_flows, f"the agent of {SERVER} forgets the client", deadline_s=60)


class Phone(FirstWordTest):
    @lengthy
    def test_a_phone_is_called_from_where_it_registered(self):
        registrar = self.lab.spawn(SERVER, "python3", "-c", REGISTRAR, SIP_PORT)
        self.assertEqual(registrar.stdout.readline(), "ready\n")
        self.serve_udp(SIP_PORT)
        phone = self.lab.spawn("client1", "python3", "-c", PHONE, self.vip, SIP_PORT)
        self.assertEqual(phone.stdout.readline(), f"registered {self.vip} {SIP_PORT}\n")
        address = registrar.communicate(timeout=10)[0].split()
        self.wait_forgotten()
        self.lab.exec(SERVER, "python3", "-c", CALL, SIP_PORT, *address)
        self.assertEqual(phone.stdout.readline(), f"call {self.vip} {SIP_PORT}\n")


class WireGuard(FirstWordTest):
    """Without PersistentKeepalive, its default. A client takes the source of an authentic packet for the server's new address."""

    def tunnel(self, node, interface, address, key, *peer):
        child = self.lab.spawn(node, "env", "LOG_LEVEL=verbose", "wireguard-go", "--foreground", interface)
        self.addCleanup(pathlib.Path(f"/var/run/wireguard/{interface}.sock").unlink, missing_ok=True)
        # `wg` is not to ask before: it removes the socket of a program that does not listen yet.
        self.assertTrue(any("UAPI listener started" in line for line in child.stdout), f"{interface} is there")
        self.lab.exec(node, "wg", "set", interface, "private-key", "/dev/stdin", *peer, stdin=key)
        self.lab.exec(node, "ip", "addr", "add", f"{address}/24", "dev", interface)
        self.lab.exec(node, "ip", "link", "set", interface, "up")

    def reach(self, node, address):
        return "0% packet loss" in self.lab.exec(node, "ping", "-q", "-c", 2, "-W", 5, address, check=False).stdout

    @lengthy
    def test_a_server_that_writes_first_stays_where_the_client_knows_it(self):
        keys = [self.lab.exec("client1", "wg", "genkey").stdout for _ in range(2)]
        public = [self.lab.exec("client1", "wg", "pubkey", stdin=key).stdout.strip() for key in keys]
        names = [f"{self.lab.prefix}w{i}" for i in range(2)]
        self.serve_udp(WIREGUARD_PORT, snat={"dips": [dip(SERVER)]})
        self.tunnel(SERVER, names[0], "10.99.0.1", keys[0], "listen-port", WIREGUARD_PORT, "peer", public[1], "allowed-ips", "10.99.0.2/32")
        self.tunnel("client1", names[1], "10.99.0.2", keys[1], "peer", public[0], "allowed-ips", "10.99.0.1/32",
                    "endpoint", f"{self.vip}:{WIREGUARD_PORT}")
        self.assertTrue(self.reach("client1", "10.99.0.1"), "the client reaches the server")
        self.wait_forgotten()
        self.assertTrue(self.reach(SERVER, "10.99.0.2"), "the server reaches the client")
        endpoints = self.lab.exec("client1", "wg", "show", names[1], "endpoints").stdout.split()
        self.assertEqual(endpoints[1:], [f"{self.vip}:{WIREGUARD_PORT}"])
