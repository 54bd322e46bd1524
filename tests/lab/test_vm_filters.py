"""VMs on a host with a shared uplink: the filters carry their packets, and never one that the worker would refuse."""

import ipaddress
import os
import socket
import struct
import unittest

import counters
from classes import in_ci, long_tier
from harness import DEADLINE_S, HERE, Labs, dip, dip6, document, endpoint, eventually, network_of
from scripts import LAST_RELEASE, build
from tools.raw_send import checksum

SERVED, FLOATING, NEIGHBOR = "vm1-1", "vm1-2", "vm2-1"
VIPS = "203.0.113.10", "2001:db8:5::10"
FLOATING_IPS = "203.0.113.50", "2001:db8:5::50"
CLIENT = "198.51.100.11", "2001:db8:c::11"
PORT = 9000
ROUNDS = 100
PACKET_VNET_HDR, SOL_PACKET, NEEDS_CHECKSUM, ETH_P_ALL = 15, 263, 1, 3


def dips(vm):
    return dip(vm), dip6(vm)


def interface_of(vm):
    return f"vm{vm[-1]}"


class VmFiltersTest(unittest.TestCase):
    n_messages = 0  # that talk() has sent

    def setUp(self):
        self.lab = Labs.make("v", **{"managers": 1, "muxes": 1, "hosts": 2, "vms": 2, "shared-uplinks": 1}).up("--big-mib", 1)
        self.addCleanup(self.lab.down)
        for vip, family, address in zip(VIPS, (4, 6), dips(SERVED)):
            endpoints = [endpoint([SERVED], PORT, PORT, protocol, protocol, family) for protocol in ("tcp", "udp")]
            self.lab.apply({**document(vip, *endpoints), "snat": {"dips": [address]}})
            self.lab.wait_announced(vip)

    def socket(self, node, address, kind=socket.SOCK_STREAM):
        with network_of(self.lab.node(node)):
            made = self.enterContext(socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind))
        made.settimeout(DEADLINE_S)
        return made

    def connect(self, client, address, server):
        """Returns both ends of a new connection."""
        with self.socket(server, address) as listener:
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            listener.bind(("", PORT))
            listener.listen()
            caller = self.socket(client, address)
            caller.connect((address, PORT))
            called = self.enterContext(listener.accept()[0])
        called.settimeout(DEADLINE_S)
        return caller, called

    def talk(self, ends, n_rounds=ROUNDS, n_bytes=10):
        for _ in range(n_rounds):
            for sender, receiver in (ends, ends[::-1]):
                message = os.urandom(n_bytes)
                sender.sendall(message)
                self.n_messages += 1
                received = b""
                while len(received) < n_bytes:
                    received += receiver.recv(n_bytes) or self.fail("the connection has ended")
                self.assertEqual(received, message)

    def count(self, name=counters.CACHED):
        return self.lab.counters("host", "host1")[name]

    def wait_carried(self, ends):
        """Waits until the kernel carries both directions. All other connections must be silent."""
        def is_carried():
            before = self.count()
            self.talk(ends)
            return eventually(lambda: self.count() >= before + 2 * ROUNDS, "the agent has counted the packets", 2)
        self.talk(ends)
        eventually(is_carried, "the kernel carries the connection")
        return ends

    def filter_of(self, vm):
        return self.lab.exec("host1", "tc", "filter", "show", "dev", interface_of(vm), "ingress").stdout


@in_ci
class Carrying(VmFiltersTest):
    def test_the_kernel_carries_vips_snat_floating_ips_and_dips_in_both_families(self):
        for vip, address in zip(FLOATING_IPS, dips(FLOATING)):
            self.lab.anantactl("vip", "give", vip, address, "--tenant", "test", "--wait")
            self.lab.wait_announced(vip)
        ways = {"a VIP": ("client1", VIPS, SERVED), "SNAT": (SERVED, CLIENT, "client1"), "to a floating IP": ("client1", FLOATING_IPS, FLOATING),
                "from a floating IP": (FLOATING, CLIENT, "client1"), "a DIP": (NEIGHBOR, dips(SERVED), SERVED)}
        for name, (client, addresses, server) in ways.items():
            for address in addresses:
                with self.subTest(name, address=address):
                    self.talk(self.wait_carried(self.connect(client, address, server)), 20, 30000)


@in_ci
class Guarding(VmFiltersTest):
    def send_partial(self, ends, checksum_offset):
        """Sends a datagram of the VM's socket, and leaves its checksum to the NIC, at this offset in the UDP header."""
        (src, src_port), (dst, dst_port) = ends[0].getsockname(), ends[0].getpeername()
        addresses = ipaddress.ip_address(src).packed + ipaddress.ip_address(dst).packed
        pseudo_sum = checksum(addresses + struct.pack("!HH", socket.IPPROTO_UDP, 12)) ^ 0xffff
        ip = struct.pack("!BBHIBB", 0x45, 0, 32, 0, 64, socket.IPPROTO_UDP)
        packet = ip + struct.pack("!H", checksum(ip + addresses)) + addresses + struct.pack("!HHHH", src_port, dst_port, 12, pseudo_sum) + b"data"
        ethernet = bytes.fromhex("02616e616e74" + self.lab.mac(SERVED).replace(":", "") + "0800")
        with network_of(self.lab.node(SERVED)), socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as raw:
            raw.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
            raw.bind(("eth0", 0))
            raw.send(struct.pack("BBHHHH", NEEDS_CHECKSUM, 0, 42, 0, 34, checksum_offset) + ethernet + packet)

    def test_a_checksum_in_the_place_of_a_port_is_left_to_the_worker(self):
        ends = self.socket(SERVED, CLIENT[0], socket.SOCK_DGRAM), self.socket("client1", CLIENT[0], socket.SOCK_DGRAM)
        ends[1].bind(("", PORT))
        ends[0].connect((CLIENT[0], PORT))
        ends[0].send(b"!")
        ends[1].connect(ends[1].recvfrom(9)[1])
        self.wait_carried(ends)
        eventually(lambda: self.count(counters.AGENT_INBOUND) + self.count(counters.AGENT_OUTBOUND) == 1 + self.n_messages,
                   "the agent has read the kernel's counts of all datagrams")
        before = self.count(), self.count("punt_header")
        self.send_partial(ends, 6)
        self.assertEqual(ends[1].recv(9), b"data")
        with network_of(self.lab.node("host1")):
            tap = self.enterContext(socket.socket(socket.AF_PACKET, socket.SOCK_RAW))
        tap.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
        tap.settimeout(DEADLINE_S)
        tap.bind((interface_of(SERVED), ETH_P_ALL))
        for offset in range(6):
            self.send_partial(ends, offset)
        while not (first := tap.recv(99)).endswith(b"data"):
            pass
        if struct.unpack_from("H", first, 8) == (6,):
            self.skipTest("this kernel corrects the checksum's place when a frame leaves its namespace")
        eventually(lambda: self.count("punt_header") == before[1] + 6 and self.count() == before[0] + 1, "the kernel has carried only the usual one")

    def test_a_vm_is_served_after_its_filter_was_deleted_or_bypassed_and_gets_its_interface_back(self):
        ends = self.wait_carried(self.connect("client1", VIPS[0], SERVED))
        interface = interface_of(SERVED)
        self.lab.exec("host1", "tc", "qdisc", "del", "dev", interface, "clsact")
        eventually(lambda: "ananta_from_vm" in self.filter_of(SERVED), "the agent restores the filter")
        self.wait_carried(ends)
        if self.lab.exec("host1", "python3", f"{HERE}/tcx.py", "attach", interface, "ingress", "marks", check=False).returncode == 0:  # from Linux 6.6 on
            eventually(lambda: "ananta_from_vm" not in self.filter_of(SERVED), "the port opens without the filter")
            self.talk(ends)
        self.assertIn("ananta_from_vm", self.filter_of(FLOATING))
        for address in dips(FLOATING):
            self.lab.detach(FLOATING, address)
        eventually(lambda: self.filter_of(FLOATING) == "", "the filter goes with the VM")

    def test_connections_go_on_and_begin_while_the_agent_is_away(self):
        kept = [self.wait_carried(self.connect("client1", vip, SERVED)) for vip in VIPS]
        kept += [self.wait_carried(self.connect(SERVED, client, "client1")) for client in CLIENT]
        self.lab.wait_saved("host1")
        self.lab.kill("host1")
        self.lab.exec(SERVED, "ip", "neighbour", "flush", "all")
        kept += [self.connect("client1", vip, SERVED) for vip in VIPS]
        for ends in kept:
            self.talk(ends)
        self.lab.start("host1")
        eventually(self.lab.is_well, "the agent is back")
        self.assertEqual(self.count(counters.AGENT_FLOWS_ADOPTED), 0)
        for ends in kept:
            self.talk(ends[::-1])
            self.wait_carried(ends)


@long_tier
class Releases(VmFiltersTest):
    version = LAST_RELEASE

    def test_a_rollback_and_an_upgrade_keep_the_connections_of_vms(self):
        kept = [self.wait_carried(self.connect("client1", vip, SERVED)) for vip in VIPS]
        for binaries in (build(self.version), os.environ["ANANTA_BIN"]):
            self.lab.kill("host1", "TERM")
            self.lab.lab("start", "host1", "--bin", binaries)
            eventually(lambda: self.lab.is_well() and "ananta_from_vm" in self.filter_of(SERVED), "the agent has the VM's interface")
            kept += [self.connect("client1", vip, SERVED) for vip in VIPS]
            for ends in kept:
                self.talk(ends)
        self.wait_carried(kept[0])
