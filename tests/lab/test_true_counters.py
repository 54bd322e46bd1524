"""The counters and times of an endpoint on a shared uplink agree with a client's own, while the kernel carries the packets."""

import collections
import contextlib
import re
import socket
import struct
import time

from classes import long_tier
from harness import eventually
from test_sharing import TWO, SharingTest, socket_in

OUTCOMES = ("completed", "refused", "unanswered", "incomplete", "denied", "limited")
VOLUMES = ("packets_in", "packets_out", "bytes_in", "bytes_out")
ETH_P_ALL, SO_RCVBUFFORCE = 3, 33
DELAY_S = 0.06
TICK_S = 0.01  # the filters may read the kernel's coarse clock


class Witness:
    """The client's own record of its traffic with one endpoint. It captures the packets."""

    def __init__(self, capture, vip, protocol):
        self.capture, self.vip, self.protocol = capture, vip, protocol
        self.counts = dict.fromkeys(("begun", "open", *OUTCOMES, *VOLUMES), 0)
        self.handshakes = []  # the least and the most seconds that each can have taken
        capture.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 64 << 20)
        capture.setblocking(False)
        capture.bind(("eth0", ETH_P_ALL))

    def note(self, outcome, n_opened=0):
        self.counts["begun"] += 1
        self.counts[outcome] += 1
        self.counts["open"] += n_opened

    def read(self):
        family, layout = (socket.AF_INET6, "6xBx16s16s") if ":" in self.vip else (socket.AF_INET, "9xB2x4s4s")
        vip = socket.inet_pton(family, self.vip)
        with contextlib.suppress(BlockingIOError):
            while packet := self.capture.recv(1 << 16):
                protocol, source, destination = struct.unpack_from(layout, packet.ljust(40))
                if protocol == socket.getprotobyname(self.protocol) and vip in (source, destination):
                    direction = "in" if destination == vip else "out"
                    self.counts[f"packets_{direction}"] += 1
                    self.counts[f"bytes_{direction}"] += len(packet)
        return self.counts


def reset(connection):
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


class CountersTest(SharingTest):
    maxDiff = None
    protocol = ""

    def setUp(self):
        super().setUp()
        self.sh("ethtool -K eth0 tso off gso off", "client1")  # so that the client captures the packets of a wire
        self.sh(f"ethtool -K {self.lab.node('client1').interface.peer} tso off gso off", "fabric")
        self.publish(mux=TWO)
        self.client_ports = iter(range(2000, 32768))
        self.witnesses = [Witness(self.enterContext(socket_in(f"{self.lab.prefix}-client1", socket.AF_PACKET, socket.SOCK_DGRAM)), vip, self.protocol)
                          for vip in self.vips]

    def client(self, w):
        made = self.socket("client1", w.vip, socket.SOCK_STREAM if self.protocol == "tcp" else socket.SOCK_DGRAM)
        made.bind(("", next(self.client_ports)))
        return made

    def metrics(self, w):
        """By name, followed by the outcome, the direction or the bucket."""
        sums = collections.defaultdict(float)
        for name, text, value in re.findall(r"^ananta_(\w+)\{(.*)\} (\S+)$", self.lab.anantactl("metrics").stdout, re.MULTILINE):
            labels = dict(re.findall(r'(\w+)="(.*?)"', text))
            if labels.get("vip") == w.vip:
                sums[" ".join([name, *(labels[key] for key in ("outcome", "direction", "le") if key in labels)])] += float(value)
        return sums

    def shown(self, w):
        return next(row for row in self.lab.ask("vip", "show", w.vip, "--verbose")["status"]["traffic"]["endpoints"] if row["name"] == self.protocol)

    def compare_counts(self, w):
        shown, metrics, counts = self.shown(w), self.metrics(w), w.read()
        self.assertEqual({name: shown[name] for name in counts}, counts)
        expected = {"dip_connections_total": counts["begun"], "dip_open_connections": counts["open"], "dip_handshake_seconds_count": counts["completed"],
                    "mux_vip_packets_total": counts["packets_in"], "mux_vip_bytes_total": counts["bytes_in"],
                    **{f"dip_outcomes_total {name}": counts[name] for name in OUTCOMES},
                    **{f"dip_{name.replace('_', '_total ')}": counts[name] for name in VOLUMES}}
        self.assertEqual({name: metrics[name] for name in expected}, expected)
        return metrics

    def assert_counts(self, w):
        """Returns the metrics."""
        return eventually(lambda: self.compare_counts(w), f"the counters of {w.vip} are the client's")

    def warm_up(self, w):
        def is_carried():
            before = self.assert_counts(w)
            for _ in range(8):
                self.open(w)
            after = self.assert_counts(w)
            return all(after[name] == before[name] for name in ("dip_punts_total", "mux_vip_punts_total"))
        eventually(is_carried, "the filters carry new flows")

    def assert_times(self, w, delay_s, n):
        before = self.assert_counts(w)
        w.handshakes.clear()
        for _ in range(n):
            self.open(w, delay_s)
        added = {name: value - before[name] for name, value in self.assert_counts(w).items()}
        least, most = [s - TICK_S for s, _ in w.handshakes], [s + TICK_S for _, s in w.handshakes]
        self.assertGreaterEqual(added["dip_handshake_seconds_sum"], sum(least))
        self.assertLessEqual(added["dip_handshake_seconds_sum"], sum(most))
        buckets = {float(name.split()[1]): value for name, value in added.items() if name.startswith("dip_handshake_seconds_bucket")}
        self.assertEqual(buckets[float("inf")], n)
        for bound, n_below in buckets.items():
            self.assertTrue(sum(s <= bound for s in most) <= n_below <= sum(s <= bound for s in least), (buckets, w.handshakes))
        self.assertGreaterEqual(self.shown(w)["handshake_p99_us"] / 1e6, min(least))

    def assert_mostly_carried(self, w):
        metrics = self.assert_counts(w)
        self.assertGreater(metrics["dip_kernel_packets_total"], metrics["dip_punts_total"])

    def exchange(self, client, server, times):
        for i in range(times):
            for sender, receiver, size in ((client, server, 1 + i), (server, client, 700 + i)):
                sender.send(bytes(size))
                self.assertEqual(len(receiver.recv(size, socket.MSG_WAITALL)), size)


@long_tier
class Tcp(CountersTest):
    protocol = "tcp"

    def setUp(self):
        super().setUp()
        self.listen()
        for w in self.witnesses:
            self.warm_up(w)

    def open(self, w, delay_s=0):
        """The client delays the handshake's last ACK, as a distant one would."""
        client = self.client(w)
        client.setsockopt(socket.SOL_TCP, socket.TCP_DEFER_ACCEPT, delay_s > 0)  # the ACK waits for data, for up to 200 ms
        began_s = time.monotonic()
        client.connect((w.vip, 80))
        time.sleep(delay_s)
        client.send(b"?")
        server, _ = self.accept()
        w.handshakes.append((delay_s, time.monotonic() - began_s))
        w.note("completed", 1)
        server.recv(1)
        return client, server

    def test_short_and_long_connections_count_however_they_end(self):
        for w in self.witnesses:
            for n_exchanges, waits in ((1, False), (1, True), (100, True)):
                endings = [(self.open(w)[::order], end) for order in (1, -1) for end in (socket.socket.close, reset) for _ in range(5)]
                for ends, _ in endings:
                    self.exchange(*ends, n_exchanges)
                if waits:
                    self.assert_counts(w)
                for (first, second), end in endings:
                    end(first)
                    with second, contextlib.suppress(ConnectionResetError):
                        second.recv(1)
                    w.counts["open"] -= 1
                self.assert_counts(w)
            self.assert_mostly_carried(w)

    def test_a_port_that_is_used_again_at_once_counts_each_connection(self):
        self.client_ports = iter(lambda: 1999, None)
        for w in self.witnesses:
            for order in (1, -1) * 15:
                first, second = self.open(w)[::order]
                reset(first)
                with second:
                    self.assertRaises(ConnectionResetError, second.recv, 1)
                w.counts["open"] -= 1
            self.assert_counts(w)

    def test_large_frames_count_as_the_packets_of_the_wire(self):
        for w in self.witnesses:
            client, server = self.open(w)
            for _ in range(50):
                self.assert_carries((client, server), 20_000)
            self.assert_mostly_carried(w)

    def test_handshakes_take_as_long_as_the_client_measures(self):
        for w in self.witnesses:
            self.assert_times(w, 0, 30)
            self.assert_times(w, DELAY_S, 20)

    def attempt_beside_rule(self, node, rule, outcome):
        self.sh(f"nft 'table inet loss {{ chain c {{ type filter hook input priority 0; {rule}; }}; }}'", node)
        clients = []
        for w in self.witnesses * 7:
            clients.append(self.client(w))
            clients[-1].setblocking(False)
            clients[-1].connect_ex((w.vip, 80))
            w.note(outcome)
        for w in self.witnesses:
            eventually(lambda: self.shown(w)[outcome] == w.counts[outcome], f"the connections count as {outcome}")
        for client in clients:
            client.close()
        self.sh("nft delete table inet loss", node)

    def test_each_failure_has_its_outcome(self):
        self.attempt_beside_rule("server1", f"tcp dport {self.port} drop", "unanswered")
        self.attempt_beside_rule("client1", "tcp sport 80 drop", "incomplete")
        self.attempt_beside_rule("client1", "tcp sport 80 reject with tcp reset", "incomplete")
        self.listener.close()
        for w in self.witnesses:
            for _ in range(9):
                self.assertRaises(ConnectionRefusedError, self.client(w).connect, (w.vip, 80))
                w.note("refused")
            self.assert_counts(w)


@long_tier
class Udp(CountersTest):
    protocol = "udp"

    def setUp(self):
        super().setUp()
        self.server = self.socket("server1", "::", socket.SOCK_DGRAM)
        self.server.bind(("::", self.port))
        for w in self.witnesses:
            self.warm_up(w)

    def query(self, client, delay_s=0):
        client.send(bytes(30))
        peer = self.server.recvfrom(99)[1]
        time.sleep(delay_s)
        self.server.sendto(bytes(500), peer)
        client.recv(999)

    def open(self, w, delay_s=0):
        client = self.client(w)
        client.connect((w.vip, 80))
        began_s = time.monotonic()
        self.query(client, delay_s)
        w.handshakes.append((delay_s, time.monotonic() - began_s))
        w.note("completed", 1)
        return client

    def test_short_and_long_flows_count(self):
        for w in self.witnesses:
            clients = [self.open(w) for _ in range(100)]
            for _ in range(2):
                for client in clients[:5] * 100:
                    self.query(client)
                self.assert_mostly_carried(w)

    def test_first_answers_take_as_long_as_the_client_measures(self):
        for w in self.witnesses:
            self.assert_times(w, 0, 30)
            self.assert_times(w, DELAY_S, 20)

    def test_silence_and_refusals_have_their_outcomes(self):
        for w in self.witnesses * 7:
            self.client(w).sendto(b"?", (w.vip, 80))
            self.server.recv(9)
            w.note("unanswered", 1)
        for w in self.witnesses:
            self.assert_counts(w)
        self.server.close()
        for w in self.witnesses:
            for _ in range(3):  # the kernel limits its ICMP errors
                client = self.client(w)
                client.connect((w.vip, 80))
                client.send(b"?")
                self.assertRaises(ConnectionRefusedError, client.recv, 9)
                w.note("refused", 1)
            self.assert_counts(w)
