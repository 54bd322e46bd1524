"""Proves by the programs' counters that the kernel's filters carry a test's traffic, at the muxes and at the agents."""

import collections
import ipaddress
import itertools
import re
import socket
import struct

import counters
from harness import DEADLINE_S, eventually, namespaces
from setns import inside
from tools.raw_send import checksum

LEAST_SHARE = 0.9  # of the packets of each mux and each agent
FLOWS_A_ROUND = 120
TOTALS = {"mux": [counters.MUX_FORWARDED], "host": [counters.AGENT_INBOUND, counters.AGENT_OUTBOUND]}
METRIC = re.compile(r'^ananta_(mux|host)_(\w+?)(?:_total)?\{\1="(\w+)"\} (\d+)$', re.MULTILINE)
SOURCE_PORTS = itertools.cycle(range(10000, 20000))  # no test binds these, and the kernel chooses none of them


def ask_by_udp(family, vip, port):
    """Returns the number of packets that the client has sent."""
    with socket.socket(family, socket.SOCK_DGRAM) as client:
        client.settimeout(DEADLINE_S)
        client.bind(("", next(SOURCE_PORTS)))
        client.sendto(b"?", (vip, port))
        client.recv(99)
    return 1


def ask_by_tcp(family, vip, port):
    """The same with a SYN. The client's kernel resets the answer, so the service sees no connection."""
    with socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_TCP) as client:
        client.settimeout(DEADLINE_S)
        client.connect((vip, 0))
        syn = struct.pack("!HHIIBBH", next(SOURCE_PORTS), port, 1, 0, 5 << 4, 2, 1024)
        addresses = b"".join(ipaddress.ip_address(address).packed for address in (client.getsockname()[0], vip))
        client.send(syn + struct.pack("!HH", checksum(addresses + struct.pack("!HH", socket.IPPROTO_TCP, 20) + syn), 0))
        client.recv(99)
    return 2


class FilterMeter:
    def __init__(self, lab):
        self.lab = lab
        self.servers = lab.all_muxes()
        self.before = None  # the counters after the warm-up
        self.needs_proof = False

    def read(self):
        """{(kind, node, counter): value}"""
        rows = METRIC.findall(self.lab.anantactl("metrics").stdout)
        return collections.Counter({(kind, node, name): int(value) for kind, name, node, value in rows})

    def warm_up(self, documents):
        """Opens the entries of these VIPs at each mux and backend. That takes eight packets each, so a short test would only meet the workers."""
        assert self.before is None, "a test creates its VIPs at once"
        endpoints = [(one["vip"], endpoint) for one in documents for endpoint in one.get("endpoints", [])]
        hosts = {address: node.name for node in map(self.lab.node, self.servers) for address in (node.address, node.address6)}
        # With affinity, the one client reaches only one backend.
        dips = [row["dip"] for _, endpoint in endpoints if endpoint.get("affinity") != "client" for row in endpoint["dips"]]
        entries = collections.Counter(("host", hosts[dip], counters.CACHE_ENTRIES) for dip in dips)
        entries.update({("mux", server, counters.CACHE_ENTRIES): len(endpoints) for server in self.servers})
        self.before = self.read()

        def are_open():
            self._send_round(endpoints)
            assert entries <= self.before, f"these are missing: {dict(entries - self.before)}"
            return True

        eventually(are_open, "the filters have their entries")
        self.needs_proof = True

    def _send_round(self, endpoints):
        """Returns when its packets are counted, so that they cannot pass for the test's."""
        n_sent = 0
        with inside(f"{namespaces.NETNS_DIR}/{self.lab.node('client1').namespace}"):
            for vip, endpoint in endpoints * FLOWS_A_ROUND:
                ask = ask_by_tcp if endpoint["protocol"] == "tcp" else ask_by_udp
                n_sent += ask(socket.AF_INET6 if ":" in vip else socket.AF_INET, vip, endpoint["port"])

        def counted():
            now = self.read()
            grown = now - self.before
            for kind, names in TOTALS.items():
                n = sum(grown[kind, server, names[0]] for server in self.servers)
                assert n >= n_sent, f"{names[0]} has grown by {n}"
            return now

        self.before = eventually(counted, f"the warm-up's {n_sent} packets are counted")

    def _count(self, grown, kind):
        """For each node: the packets that its filters have carried, and all its packets."""
        return {node: (grown[kind, node, counters.CACHED], sum(grown[kind, node, name] for name in TOTALS[kind])) for node in self.servers}

    def _check(self, grown):
        for kind in TOTALS:
            counts = self._count(grown, kind)
            text = f"{kind} filters carried " + ", ".join(f"{n} of {total} at {node}" for node, (n, total) in counts.items())
            assert any(n > 0 for n, _ in counts.values()), text
            assert all(n >= LEAST_SHARE * total for n, total in counts.values()), text
        # tc still carries the packets for the mux's own machine, and those that teach it a next hop.
        has_crossed = any(grown["mux", node, counters.CACHED] and not grown["host", node, counters.AGENT_INBOUND] for node in self.servers)
        n_muxes = sum(grown["mux", node, counters.CACHED] > 0 for node in self.servers)
        if self.lab.sizes.get("xdp") and (has_crossed or n_muxes > 2):
            assert any(grown["mux", node, "xdp_packets"] for node in self.servers), "XDP carried nothing"
        return True

    def assert_carried(self):
        """All traffic since the warm-up, unless wait_carrying() has given the proof. The filters' counts arrive later than the workers'."""
        assert self.before is not None, "the test has created no VIP"
        if self.needs_proof:
            eventually(lambda: self._check(self.read() - self.before), "the filters have carried the test's packets")

    def wait_carrying(self, send, n_packets):
        """Waits for a stretch of so many packets that the filters carry. A failure of send() ends the wait."""
        before = self.read()

        def is_carried():
            nonlocal before
            try:
                send()
            except Exception as error:
                raise RuntimeError("the traffic has failed") from error
            now = self.read()
            grown = now - before
            if any(sum(total for _, total in self._count(grown, kind).values()) < n_packets for kind in TOTALS):
                return False
            before = now
            return self._check(grown)

        self.needs_proof = False
        eventually(is_carried, "the filters carry the traffic")
