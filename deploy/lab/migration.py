"""A VM of the lab moves to another host while it runs, in the steps that an orchestrator takes.

An emulated machine is migrated by QEMU. Of a VM that is a namespace, the host's end of its cable is carried over, and it announces
itself as QEMU would.
"""

import contextlib
import dataclasses
import json
import os
import socket
import subprocess
import sys
import time

import guests
import namespaces

POLL_S = 0.01
MIGRATION_S = 120
# RARP from eth0, five times in half a second.
ANNOUNCE = """
import socket, time
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as card:
    card.bind(("eth0", 0))
    mac = card.getsockname()[4]
    for pause in (0.05, 0.1, 0.15, 0.2, 0):
        card.send((b"\\xff" * 6 + mac + bytes.fromhex("8035 0001 0800 0604 0003") + 2 * (mac + bytes(4))).ljust(60, b"\\0"))
        time.sleep(pause)
"""


class MigrationError(RuntimeError):
    """One sentence for the one who called."""


def ask_qemu(path, command, **arguments):
    """What a command of QMP returns."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(30)
        connection.connect(path)
        with connection.makefile("rw", encoding="utf-8") as stream:
            for request in ({"execute": "qmp_capabilities"}, {"execute": command, "arguments": arguments}):
                print(json.dumps(request), file=stream, flush=True)
                answer = next((said for line in stream if {"return", "error"} & set(said := json.loads(line))), {"error": {"desc": "it has ended"}})
                if "error" in answer:
                    raise MigrationError(f"QEMU, {command}: {answer['error']['desc']}")
    return answer["return"]


class Migration:
    """prepare(), then switch() and finish(), or call_off()."""

    def __init__(self, lab, vm, host):
        if vm.kind not in ("vm", "guest") or host.kind != "host":
            raise MigrationError(f"a VM moves to a host, not {vm.name} to {host.name}")
        if vm.host_number == host.number:
            raise MigrationError(f"{vm.name} is on {host.name} already")
        if vm.cluster != host.cluster:
            raise MigrationError(f"{vm.name} and {host.name} are in different clusters")
        self.lab = lab
        self.before = vm
        self.after = lab.topo.placed(vm, host.number)
        self.source, self.target = lab.node(f"host{vm.host_number}"), host
        if vm.kind == "guest":
            self.channel = f"unix:{lab.node_directory(vm)}/migration.sock"
            self.sender = lab.guest(vm)
            self.receiver = dataclasses.replace(lab.guest(self.after), directory=f"{lab.node_directory(vm)}/incoming", more=["-incoming", self.channel])

    def run(self):
        self.prepare()
        try:
            self.switch()
        except (MigrationError, guests.GuestError, OSError):
            self.call_off()
            raise
        self.finish()

    def prepare(self):
        self.lab.control(self.after.cluster).attach(self.after, [*self.lab.port_options(self.after), "--incoming"])
        self.start_receiver()

    def start_receiver(self):
        if self.before.kind != "guest":
            return
        if not self.lab.card_socket(self.after):
            tap = self.after.interface.peer
            self._ip(self.target, "tuntap", "add", "dev", tap, "mode", "tap")
            self._ip(self.target, "link", "set", tap, "arp", "off", "up")
        self.receiver.start()
        self._wait("the second QEMU listens", lambda: ask_qemu(self.receiver.monitor, "query-status")["status"] == "inmigrate")

    def switch(self):
        """Returns when the VM runs on the other host."""
        if self.before.kind == "guest":
            ask_qemu(self.sender.monitor, "migrate-set-parameters", **{"max-bandwidth": 1 << 34})
            ask_qemu(self.sender.monitor, "migrate", uri=self.channel)
            self._wait("the VM runs there", self._has_arrived)
        else:
            self._ip(self.source, "link", "set", self.before.interface.peer, "netns", self.target.namespace, "name", self.after.interface.peer)
            self._ip(self.target, "link", "set", self.after.interface.peer, "arp", "off", "up")
            subprocess.run(namespaces.inside(self.before.namespace, sys.executable, "-c", ANNOUNCE), check=True)

    def finish(self, detaches=True):
        if self.before.kind == "guest":
            self._stop(self.sender, self.source, self.before)
            os.replace(self.receiver.process.record, self.sender.process.record)
            os.replace(self.receiver.process.log, self.sender.process.log)
        self.lab.place(self.after)
        if detaches:
            self.detach(self.source)

    def call_off(self):
        if self.before.kind == "guest":
            self._stop(self.receiver, self.target, self.after)
        self.detach(self.target)

    def detach(self, host):
        for dip in self.before.dips:
            self.lab.control(host.cluster).anantactl("host", "detach", host.name, "--dip", dip)

    def _has_arrived(self):
        sent = ask_qemu(self.sender.monitor, "query-migrate")
        if sent["status"] in ("failed", "cancelled"):
            raise MigrationError(f"the migration of {self.before.name} has {sent['status']}: {sent.get('error-desc', 'no reason')}")
        return sent["status"] == "completed" and ask_qemu(self.receiver.monitor, "query-status")["running"]

    def _stop(self, guest, host, vm):
        guest.stop()
        if not self.lab.card_socket(vm):
            self._ip(host, "link", "delete", vm.interface.peer)

    def _wait(self, what, condition):
        deadline = time.monotonic() + MIGRATION_S
        while True:
            with contextlib.suppress(FileNotFoundError, ConnectionRefusedError):
                if condition():
                    return
            if self.receiver.process.pid() is None or time.monotonic() > deadline:
                raise MigrationError(f"gave up waiting until {what}: {' / '.join(self.receiver.process.log_tail(3))}")
            time.sleep(POLL_S)

    @staticmethod
    def _ip(host, *arguments):
        done = subprocess.run(["ip", "-n", host.namespace, *arguments], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise MigrationError(f"{host.name}: ip {' '.join(arguments)}: {done.stderr.strip()}")
