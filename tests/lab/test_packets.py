"""Packets that balancers get wrong, through real kernels on both sides: pings, traceroutes, fragments, narrow paths."""

import errno
import itertools
import re
import socket

from data_paths import TrafficTest, on_each_path, only_with_servers, punted
from harness import endpoint

UDP_PORT = 5301
SILENT_PORT = 7301
ROUTER = "router1"


class PacketTest(TrafficTest):
    def in_client(self, *argv, check=True, timeout_s=60):
        return self.lab.exec("client1", *argv, check=check, timeout_s=timeout_s)

    def ping(self, vip, *more):
        """How many of 5 pings were answered."""
        said = self.in_client("ping", "-n", "-c", "5", "-i", "0.05", "-W", "2", *more, vip, check=False).stdout
        return int(re.search(r"(\d+) received", said).group(1)), said

    def assert_echo(self, client, name, size):
        """Where the fabric has no room for the tunnel's header, the mux may report its MTU once. No datagram may vanish."""
        data = bytes(i * 7 & 255 for i in range(size))
        client.send(data)
        try:
            answer = client.recv(65536)
        except OSError as error:
            if error.errno != errno.EMSGSIZE or self.lab.node(self.muxes[0]).interface.mtu > 1500:
                raise
            client.send(data)
            answer = client.recv(65536)
        self.assertTrue(answer == f"{name} ".encode() + data, size)

    def narrow(self, mtu):
        """The way between the router and the client carries packets of this size only."""
        for node, interface in ((ROUTER, "eth1"), ("client1", "eth0")):
            self.lab.exec(node, "ip", "link", "set", interface, "mtu", mtu)
            self.addCleanup(lambda node=node, interface=interface: self.lab.exec(node, "ip", "link", "set", interface, "mtu", 1500))


@on_each_path
class Pings(PacketTest):
    @punted("the mux's worker answers pings")
    def test_a_vip_answers_pings_of_any_size(self):
        self.apply_both(self.backends[:1])
        for vip, size in itertools.product(self.vips.values(), (56, 1400, 1452, 1472, 3000, 8000)):
            with self.subTest(vip=vip, size=size):
                n, said = self.ping(vip, "-s", str(size))
                self.assertEqual(n, 5, said)

    @punted("the mux's worker answers most of the probes")
    def test_traceroutes_end_at_the_vip(self):
        self.apply_both(self.backends[:1])
        for vip, kind in itertools.product(self.vips.values(), ("-I", "-U", "-T")):
            with self.subTest(vip=vip, kind=kind):
                said = self.in_client("traceroute", "-n", kind, *(("-p", "80") if kind == "-T" else ()), "-q", "1", "-w", "1", "-m", "6", vip).stdout
                hops = [line.split()[1] for line in said.splitlines()[1:]]
                self.assertEqual(hops[-1], vip, said)
                self.assertLessEqual(len(hops), 3, said)


@on_each_path
class Fragments(PacketTest):
    def connect_to_echo(self, node):
        """Returns a socket for each family."""
        self.server = self.lab.serve(self.backends[2], "udp-echo", UDP_PORT, "echo")
        self.apply_both([self.backends[2]], port=53, dip_port=UDP_PORT, protocol="udp")
        return [self.connect(node, vip, 53, socket.SOCK_DGRAM) for vip in self.vips.values()]

    def assert_fragments_and_errors_arrive(self, clients):
        for client, size in itertools.product(clients, (100, 1400, 1452, 1453, 1472, 1473, 2000, 3000, 8000, 20000, 60000, 100)):
            self.assert_echo(client, "echo", size)
        self.server.kill()
        self.server.wait()
        for client in clients:
            client.send(b"?")
            self.assertRaises(ConnectionRefusedError, client.recv, 9)

    def test_large_datagrams_come_and_go_in_fragments_and_errors_return_from_the_vip(self):
        clients = self.connect_to_echo("client1")
        self.wait_in_kernel(lambda: [self.assert_echo(client, "echo", 100) for client in clients * 10])
        self.assert_fragments_and_errors_arrive(clients)

    @only_with_servers("a VM that reaches itself gets neither, as docs/guides/endpoints.md says")
    @punted("only the agent's worker gives a server's own calls their hairpin address")
    def test_a_backend_gets_fragments_and_errors_from_itself(self):
        self.assert_fragments_and_errors_arrive(self.connect_to_echo(self.backends[2]))

    def test_large_datagrams_of_a_backend_leave_by_snat(self):
        backend = self.backends[1]
        self.apply_snat(backend)
        self.lab.serve("client1", "udp-echo", UDP_PORT + 1, "client1")
        untranslated = self.watch("client1", f"ip saddr != {self.vip} udp dport {UDP_PORT + 1}")
        client = self.connect(backend, self.client, UDP_PORT + 1, socket.SOCK_DGRAM)
        self.wait_in_kernel(lambda: [self.assert_echo(client, "client1", 100) for _ in range(20)])
        for size in (100, 2000, 9000):
            self.assert_echo(client, "client1", size)
        self.assertEqual(untranslated.packets(), 0)


@on_each_path
class Silence(PacketTest):
    def test_both_ends_of_a_silent_connection_are_told_when_the_vip_says_so(self):
        """The RST has the number that each end expects, or neither kernel would believe it. 10 s is the shortest `tcp_s`."""
        talk = "s.sendall(b'hello'); s.recv(5)\ntry: print('end of file' if s.recv(1) == b'' else 'data')\nexcept ConnectionResetError: print('reset')\n"
        listen = f"import socket\nl = socket.create_server(('', {SILENT_PORT})); print('ready', flush=True); s, _ = l.accept()\n"
        server = self.lab.spawn(self.backends[0], "python3", "-c", listen + talk)
        self.assertEqual(server.stdout.readline(), "ready\n")
        self.apply(endpoint(self.backends[:1], port=SILENT_PORT, dip_port=SILENT_PORT), idle={"tcp_s": 10, "reset": True})
        connect = f"import socket\ns = socket.create_connection(('{self.vip}', {SILENT_PORT})); s.settimeout(60)\n"
        self.assertEqual(self.in_client("python3", "-c", connect + talk, timeout_s=90).stdout, "reset\n")
        self.assertEqual(server.communicate(timeout=10)[0], "reset\n")


@on_each_path
class NarrowPaths(PacketTest):
    def download(self):
        for vip in self.vips.values():
            self.assertEqual(self.lab.checksum_of(self.lab.start_download(vip, path="/big")), self.lab.big_checksum())

    def test_downloads_pass_paths_of_1400_and_1280(self):
        self.apply_both(self.backends[1:3])
        for mtu in (1400, 1280):
            with self.subTest(mtu):
                self.narrow(mtu)
                self.wait_in_kernel(self.download)

    def test_a_backend_learns_of_a_narrow_link_that_the_client_does_not_know(self):
        self.apply_both(self.backends[:1])
        for client in (self.client, self.client6):
            self.lab.exec(ROUTER, "ip", "route", "add", client, "dev", "eth1", "mtu", "lock", 1300)
            self.addCleanup(self.lab.exec, ROUTER, "ip", "route", "delete", client)
        self.wait_in_kernel(self.download)
        for client in (self.client, self.client6):
            self.assertIn("mtu 1300", self.lab.exec(self.backends[0], "ip", "route", "get", client).stdout)

    def test_a_client_that_ignores_the_clamped_mss_gets_through(self):
        """RFC 2923: the muxes' network carries 1500 bytes only, the outer header included, and the client sends segments of 1460."""
        for mux in self.muxes:
            if self.lab.node(mux).interface.mtu > 1500:
                self.lab.configure(mux, mtu=1500)
        self.lab.serve(self.backends[0], "tcp-sink", 9000)
        self.apply(endpoint(self.backends[:1], port=9, dip_port=9000))

        def upload():
            outcome = self.lab.tool("client1", "forged_mss", self.vip, 9, "--mss", 1460)
            self.assertEqual(outcome["digest"], outcome["expected"])
            self.assertEqual(outcome["last_mss"], 1500 - 20 - 40 - 12)  # with the time stamp option, and what the muxes have said by ICMP

        self.wait_in_kernel(upload)
