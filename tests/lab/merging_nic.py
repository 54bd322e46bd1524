"""Imitates a NIC with rx-gro-hw, which merges TCP segments and vouches for the result (CHECKSUM_UNNECESSARY) without giving it a right checksum.

The switch sends a server's frames through a tap. A large frame of the sender stands for the merged one, and a thread spoils its checksum there.
"""

import contextlib
import fcntl
import json
import os
import struct
import subprocess
import tempfile
import threading

from harness import TOOLS
from machine import run
from setns import inside

TUNSETIFF, TUNSETOFFLOAD = 0x400454ca, 0x400454d0
IFF_TAP, IFF_NO_PI, IFF_VNET_HDR = 0x2, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4, TUN_F_TSO6 = 1, 2, 4
VIRTIO_HEADER = struct.Struct("=BBHHHH")


def checksum_errors(namespace):
    return json.loads(run(["ip", "netns", "exec", namespace, "nstat", "-asjz", "TcpInCsumErrors"]).stdout)["kernel"]["TcpInCsumErrors"]


class MergingNic(contextlib.ExitStack):
    """`port` is the veth in the namespace `switch` that leads to the server with this MAC address."""

    def __init__(self, switch, port, mac):
        super().__init__()
        self.switch, self.port, self.mac, self.tap = switch, port, mac, f"nic-{port}"
        self.n_merged = 0

    def __enter__(self):
        with inside(f"/run/netns/{self.switch}"):
            fd = os.open("/dev/net/tun", os.O_RDWR)
        self.callback(os.close, fd)
        fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH", self.tap.encode(), IFF_TAP | IFF_NO_PI | IFF_VNET_HDR).ljust(40, b"\0"))
        fcntl.ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6)
        self._shell(f"sysctl -qw net.ipv6.conf.{self.tap}.disable_ipv6=1; ip link set {self.tap} address {self.mac} up")
        thread = threading.Thread(target=self._relay, args=(fd,), daemon=True)
        thread.start()
        self.callback(thread.join)
        self.callback(self._shell, f"ip link delete {self.tap}")
        self._attach_filters()
        return self

    def _shell(self, script):
        return run(["ip", "netns", "exec", self.switch, "sh", "-ec", script]).stdout

    def _attach_filters(self):
        tap, port = self._shell(f"cd /sys/class/net; cat {self.tap}/ifindex {self.port}/ifindex").split()
        headers = run(["gcc", "-print-multiarch"]).stdout.strip()
        with tempfile.TemporaryDirectory() as work:
            subprocess.run(["clang-22", "-O2", "-target", "bpf", f"-I/usr/include/{headers}", f"-DTAP={tap}", f"-DPORT={port}",
                            "-c", f"{TOOLS}/merging_nic.bpf.c", "-o", f"{work}/nic.o"], check=True)
            for link, hook, section in ((self.tap, "ingress", "tap"), (self.port, "egress", "port")):
                self._shell(f"tc qdisc replace dev {link} clsact; tc filter add dev {link} {hook} bpf da obj {work}/nic.o sec {section}")

    def _relay(self, fd):
        with contextlib.suppress(OSError):  # the tap is deleted
            while frame := bytearray(os.read(fd, 1 << 17)):
                _, gso_type, header_bytes, gso_size, start, offset = VIRTIO_HEADER.unpack_from(frame)
                if gso_type != 0:
                    VIRTIO_HEADER.pack_into(frame, 0, 0, gso_type, header_bytes, gso_size, 0, 0)
                    struct.pack_into("!H", frame, VIRTIO_HEADER.size + start + offset, 0x0bad)
                    self.n_merged += 1
                os.write(fd, frame)
