"""Emulated machines: QEMU without KVM boots a kernel and an initramfs (guest_image) in seconds. Their cards have their default settings.

    guest = Guest("vm", "/tmp/vm", namespace="lab-host1", card="tap:vnet0", mac="52:54:00:00:01:02", addresses=["10.1.1.50/24"], gateways=["10.1.1.1"])
    guest.start()
    guest.wait_until_up()
    guest.run("ping -c 1 10.1.1.1").stdout
    guest.stop()

QEMU runs inside a network namespace; a guest's commands come by a card of their own, which reaches nothing but a port on that namespace's loopback.
"""

import base64
import contextlib
import ctypes
import io
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

import guest_image
import places
import namespaces
import processes

QEMU = "qemu-system-x86_64"
CONTROL_MAC = "52:54:00:00:00:00"
CLONE_NEWNET = 0x40000000
POLL_S = 0.05
BOOT_S = 60


class GuestError(RuntimeError):
    """A guest does not start or does not answer."""


@dataclass
class Guest:
    """One emulated machine. `directory` gets its log, its pid and what it says on its console."""

    name: str
    directory: str
    namespace: str
    card: str = ""  # "tap:INTERFACE" (made when it is not there), "vhost-user:SOCKET" (QEMU listens), "" (none)
    mac: str = "52:54:00:00:00:01"
    addresses: list = field(default_factory=list)  # with their prefix lengths, of both families
    gateways: list = field(default_factory=list)
    mtu: int = 1500
    memory_mib: int = 256
    processors: int = 1
    port: int = 7000  # on the namespace's loopback: one for each guest of a namespace
    card_options: str = ""  # for virtio-net-pci: "mq=on"
    script: str = ""  # what the guest runs when it boots
    disk: str = ""  # a file that the guest reads as /dev/vda
    monitor: str = ""  # the socket at which QEMU takes commands of QMP
    more: list = field(default_factory=list)  # further arguments of QEMU: other cards, say
    kernel_options: str = ""
    image: guest_image.Image | None = None  # default: guest_image.make()

    @property
    def process(self):
        return processes.Process("qemu", self.directory)

    def command(self):
        """The command line of QEMU."""
        image = self.image or guest_image.make()
        machine = ["qemu-system-aarch64", "-machine", "virt"] if image.is_arm64 else [QEMU, "-machine", "q35"]
        return [
            *machine, "-name", self.name, "-accel", "tcg", "-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot",
            *self.memory_options(), "-smp", str(self.processors), *self.more,
            *(["-qmp", f"unix:{self.monitor},server=on,wait=off"] if self.monitor else []),
            "-kernel", image.kernel, "-initrd", image.initrd, "-append", self._kernel_options(image),
            "-fw_cfg", f"name=opt/guest/script,file={self.directory}/script", *self._disk(), *self._card(),
            "-netdev", f"user,id=control,restrict=on,hostfwd=tcp:127.0.0.1:{self.port}-:7",
            "-device", f"virtio-net-pci,netdev=control,mac={CONTROL_MAC},romfile=",
        ]

    def memory_options(self):
        """A little less than `memory_mib`: while it migrates an emulated machine, QEMU before 9.0 misses writes to memory whose size is a
        multiple of 256 KiB, and the guest arrives damaged."""
        size = f"{self.memory_mib * 1024 - 8}K"
        return ["-machine", "memory-backend=memory", "-object", f"memory-backend-memfd,id=memory,size={size},share=on", "-m", size]

    def _kernel_options(self, image):
        quick = f"quiet panic=-1 mitigations=off init_on_alloc=0 cryptomgr.notests no_timer_check tsc_early_khz={_tsc_khz()}"
        card = f"guest.mtu={self.mtu} guest.address={','.join(self.addresses)} guest.gateway={','.join(self.gateways)}" if self.card else ""
        return f"console={'ttyAMA0' if image.is_arm64 else 'ttyS0'} {quick} {card} {self.kernel_options}"

    def _disk(self):
        return ["-drive", f"file={self.disk},format=raw,readonly=on,if=virtio"] if self.disk else []

    def _card(self):
        kind, _, where = self.card.partition(":")
        options = f"{',' if self.card_options else ''}{self.card_options}"
        device = f"virtio-net-pci,netdev=card,mac={self.mac},romfile={options}"
        if kind == "":
            return []
        if kind == "tap":
            return ["-netdev", f"tap,id=card,ifname={where},script=no,downscript=no", "-device", device]
        if kind == "vhost-user":  # QEMU 7.2 crashes there when it has no KVM and the card has MSI-X vectors
            return ["-chardev", f"socket,id=card,path={where},server=on,wait=off", "-netdev", "vhost-user,id=card,chardev=card",
                    "-device", f"{device},vectors=0" + (f",host_mtu={self.mtu}" if self.mtu != Guest.mtu else "")]
        raise GuestError(f"{self.name}: a card is tap:INTERFACE or vhost-user:SOCKET, not '{self.card}'")

    def start(self):
        """Returns at once; wait_until_up() waits."""
        if shutil.which(QEMU) is None:
            raise GuestError(f"{self.name} needs {QEMU}: {places.GET_GUEST_TOOLS}")
        os.makedirs(self.directory, exist_ok=True)
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.process.log)  # an earlier boot's
        with open(f"{self.directory}/script", "w", encoding="utf-8") as file:
            file.write(self.script + "\n")
        environment = {"PATH": os.environ.get("PATH", os.defpath), "LANG": "C.UTF-8"}
        self.process.start(self.namespace, self.command(), environment)

    def wait_until_up(self, timeout_s=BOOT_S):
        deadline = time.monotonic() + timeout_s
        while not self.is_up():
            if self.process.pid() is None:
                raise GuestError(f"{self.name} has ended while it booted: {self._last_words()}")
            if time.monotonic() > deadline:
                raise GuestError(f"{self.name} is not up after {timeout_s} s: {self._last_words()}")
            time.sleep(POLL_S)

    def is_up(self):
        """Whether it takes commands."""
        try:
            return any("guest: up" in line for line in self.process.log_tail()) and self.stream("true", bytes, timeout_s=10) == 0
        except (GuestError, subprocess.TimeoutExpired):
            return False

    def _last_words(self):
        return " / ".join(self.process.log_tail(5))

    def run(self, command, check=True, timeout_s=60, stdin=""):
        """Runs a shell command in the guest to its end. stdout has both of its outputs; several may run at a time."""
        output = bytearray()
        code = self.stream(command, output.extend, timeout_s, io.BytesIO(stdin.encode()))
        done = subprocess.CompletedProcess([self.name, command], code, output.decode(errors="replace"), "")
        if check and code != 0:
            raise subprocess.CalledProcessError(code, done.args, done.stdout, done.stderr)
        return done

    def stream(self, command, write, timeout_s=None, source=io.BytesIO()):
        """As run(), but gives the output to write() as it comes, and returns the exit code. The command reads what `source` has."""
        deadline = None if timeout_s is None else time.monotonic() + timeout_s
        kept = b""  # the last three bytes are the exit code
        try:
            with _connect_inside(self.namespace, self.port) as connection:
                connection.sendall(base64.b64encode(command.encode()) + b"\n")
                threading.Thread(target=_send, args=(source, connection), daemon=True).start()
                while True:
                    connection.settimeout(None if deadline is None else max(0.001, deadline - time.monotonic()))
                    received = connection.recv(65536)
                    if not received:
                        break
                    kept += received
                    n_output = max(len(kept) - 3, kept.rfind(b"\n") + 1)
                    write(kept[:n_output])
                    kept = kept[n_output:]
        except TimeoutError as error:
            raise subprocess.TimeoutExpired([self.name, command], timeout_s or 0) from error
        except OSError as error:
            raise GuestError(f"{self.name} takes no command: {error}") from error
        if len(kept) != 3 or not kept.isdigit():
            raise GuestError(f"{self.name} ended while it ran '{command}'")
        return int(kept)

    def attend(self, command):
        """Runs a command between the caller's own input and output; its exit code."""
        with open(sys.stdin.fileno(), "rb", buffering=0, closefd=False) as source, open(sys.stdout.fileno(), "wb", buffering=0, closefd=False) as sink:
            return self.stream(command, sink.write, source=source)

    def stop(self):
        """As if its power were cut. A guest that does not run is fine."""
        try:
            fd = self.process.signal(signal.SIGKILL)
        except processes.ProcessError:
            return
        processes.wait_for_end(fd, 10)


def _tsc_khz():
    """The guest's clock is this machine's. On a busy one a kernel that measured its speed would be wrong by any factor."""
    with open("/proc/cpuinfo", encoding="ascii", errors="replace") as file:
        return next(round(float(line.split(":")[1]) * 500) for line in file if line.startswith("bogomips"))


def _send(source, connection):
    """All of a source, and its end; a command need not read it."""
    with contextlib.suppress(OSError, ValueError):
        while part := source.read(65536):
            connection.sendall(part)
        connection.shutdown(socket.SHUT_WR)


def _connect_inside(namespace, port):
    """A connection to a port on the loopback of a network namespace."""
    with ThreadPoolExecutor(max_workers=1) as pool:  # only the thread that makes the socket goes there
        return pool.submit(_enter_and_connect, namespace, port).result()


def _enter_and_connect(namespace, port):
    fd = os.open(f"{namespaces.NETNS_DIR}/{namespace}", os.O_RDONLY)
    try:
        if ctypes.CDLL(None, use_errno=True).setns(fd, CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), f"cannot enter the namespace {namespace}")
    finally:
        os.close(fd)
    return socket.create_connection(("127.0.0.1", port), timeout=10)
