"""Two libvirt daemons with the hook start, migrate and end an emulated machine. Each has mount and UTS namespaces of its own, inside its host."""

import json
import os
import pathlib
import shlex
import subprocess
import unittest
import uuid

from classes import long_tier
from harness import REPOSITORY, Labs, dip, dip6, document, endpoint, eventually, lifecycle, namespaces

VM, VIP, CLIENT, PORT = "vm1-1", "203.0.113.10", "198.51.100.11", 7000
COUNT = f"(n=0; while sleep 0.2; do echo $((n += 1)); done) | socat -u - TCP:{CLIENT}:{PORT} &"
QEMU_CONF = """
user = "root"
group = "root"
security_driver = "none"
cgroup_controllers = []
namespaces = []
stdio_handler = "file"
dynamic_ownership = 0
"""
# libvirt's paths are fixed, and Debian's build wants to know its user. The overlays keep the machine's own files as they are.
DAEMON = """
set -e
hostname {host}
for top in etc var; do
  mount -t overlay overlay -o lowerdir=/$top,upperdir={directory}/$top,workdir={directory}/work-$top /$top
done
mkdir -p /run/libvirt
mount --bind {directory}/run /run/libvirt
grep -q ^libvirt-qemu: /etc/passwd || echo libvirt-qemu:x:64055:64055::/:/bin/false >> /etc/passwd
grep -q ^libvirt-qemu: /etc/group || echo libvirt-qemu:x:64055: >> /etc/group
exec libvirtd --pid-file {directory}/pid 2> {directory}/log
"""
DOMAIN = """<domain type="qemu" xmlns:qemu="http://libvirt.org/schemas/domain/qemu/1.0">
<name>{guest.name}</name><memory unit="MiB">{guest.memory_mib}</memory>
<metadata><a:vm xmlns:a="urn:ananta:libvirt:1"><a:dip address="{dip}"/></a:vm></metadata>
<os><type arch="x86_64" machine="pc">hvm</type><kernel>{kernel}</kernel><initrd>{initrd}</initrd><cmdline>{options}</cmdline></os>
<features><acpi/></features>
<sysinfo type="fwcfg"><entry name="opt/guest/script" file="{script}"/></sysinfo>
<devices><controller type="usb" model="none"/><memballoon model="none"/>
<disk type="file"><source file="{guest.disk}"/><target dev="vda" bus="virtio"/><readonly/></disk>
<interface type="ethernet"><mac address="{guest.mac}"/><model type="virtio"/><driver name="qemu"/><rom enabled="no"/></interface>
</devices><qemu:commandline>{memory}</qemu:commandline></domain>"""


@long_tier
class Libvirt(unittest.TestCase):
    def start_daemon(self, host):
        """Returns its URI."""
        node = self.nodes.node(host)
        directory = pathlib.Path(self.nodes.node_directory(node), "libvirt")
        for name in ("etc/libvirt/hooks/qemu.d", "var", "work-etc", "work-var", "run"):
            (directory / name).mkdir(parents=True)
        (directory / "etc/libvirt/qemu.conf").write_text(QEMU_CONF)
        (directory / "etc/libvirt/libvirtd.conf").write_text(f'auth_unix_rw = "none"\nhost_uuid = "{uuid.uuid4()}"\n')
        settings = {"PATH": self.nodes.environment()["PATH"], "ANANTA_LIBVIRT_DIR": f"{directory}/markers",
                    "ANANTA_AGENT_SOCKET": json.loads((directory.parent / "agent.json").read_text())["local_socket"]}
        hook = directory / "etc/libvirt/hooks/qemu.d/ananta"
        hook.write_text(f'#!/bin/sh\nexec env {shlex.join(f"{k}={v}" for k, v in settings.items())} {REPOSITORY}/deploy/libvirt/hook "$@"\n')
        hook.chmod(0o755)
        daemon = self.lab.spawn(host, "unshare", "--mount", "--uts", "sh", "-c", DAEMON.format(host=host, directory=directory))
        eventually(lambda: (directory / "run/libvirt-sock").exists() or daemon.poll() is not None, "libvirtd listens")
        if daemon.poll() is not None:
            self.fail(f"libvirtd has ended: {daemon.communicate()}")
        return f"qemu+unix:///system?socket={directory}/run/libvirt-sock"

    def virsh(self, uri, *arguments, check=True):
        done = subprocess.run(namespaces.inside(self.nodes.node("mgr1").namespace, "virsh", "-c", uri, *arguments), capture_output=True, text=True,
                              timeout=240, check=False)
        self.assertFalse(check and done.returncode, done.stderr)
        return done

    def write_domain(self):
        """The lab's guest, for libvirt to start."""
        guest = self.nodes.guest(self.nodes.node(VM))
        guest.stop()
        for address in (dip(VM), dip6(VM)):
            self.lab.detach(VM, address)
        command = guest.command()
        kernel, initrd, options = (command[command.index(option) + 1] for option in ("-kernel", "-initrd", "-append"))
        script, domain = pathlib.Path(guest.directory, "script"), pathlib.Path(guest.directory, "domain.xml")
        script.write_text(f"{guest.script}\n{COUNT}\n")
        memory = "".join(f'<qemu:arg value="{word}"/>' for word in guest.memory_options())  # libvirt would round its size
        domain.write_text(DOMAIN.format(guest=guest, dip=dip(VM), kernel=kernel, initrd=initrd, options=options, script=script, memory=memory))
        return str(domain)

    def hosts_of_dip(self):
        return [row["host"] for row in self.lab.ask("dip", "list") if row["dip"] == dip(VM) and row["host"]]

    def test_a_domain_keeps_its_connections_when_virsh_migrates_it(self):
        if not os.path.exists("/run/libvirt"):
            self.addCleanup(os.rmdir, "/run/libvirt")
        self.lab = Labs.make("v", managers=1, muxes=1, hosts=2, vms=0, guests=1).up("--timeout", 120)
        self.addCleanup(self.lab.down)
        self.nodes = lifecycle.Lab(self.lab.prefix)
        first, second = self.start_daemon("host1"), self.start_daemon("host2")
        domain = self.write_domain()
        self.lab.apply({**document(VIP, endpoint([VM])), "snat": {"dips": [dip(VM)]}})
        listener = self.lab.spawn("client1", "timeout", 400, "socat", "-u", f"TCP-LISTEN:{PORT},range={VIP}/32", "-")
        self.virsh(first, "create", domain)
        self.assertEqual(listener.stdout.readline(), "1\n")
        channel = ["--migrateuri", f"unix://{self.lab.directory}/migration.sock"]
        self.assertIn("is not in the prefixes of host", self.virsh(first, "migrate", "--live", VM, second, *channel, check=False).stderr)
        self.lab.anantactl("host", "set", "host2", "--prefixes", "10.1.0.0/16")
        download = self.lab.start_download(VIP)
        for source, target, host in ((first, second, "host2"), (second, first, "host1")):
            self.virsh(source, "migrate", "--live", VM, target, *channel)
            self.assertEqual(self.hosts_of_dip(), [host])
            self.assertEqual(self.lab.http(VIP, 3), {"answers": {VM: 3}, "errors": []})
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
        heard = self.lab.watch("client1", f"tcp dport {PORT} tcp flags psh")
        eventually(lambda: heard.packets() >= 3, "its own connection goes on")
        self.assertIsNone(listener.poll())
        self.virsh(first, "destroy", VM)
        self.assertEqual(self.hosts_of_dip(), [])
