"""Two libvirt daemons with the hook start, migrate and end emulated machines. Each has mount and UTS namespaces of its own, inside its host."""

import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import unittest
import uuid

from classes import long_tier
from guide import Reader, blocks, on_terminal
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
        """Returns its URI. Started again, it finds /etc and /var as they were and /run empty, as after a boot."""
        node = self.nodes.node(host)
        directory = pathlib.Path(self.nodes.node_directory(node), "libvirt")
        shutil.rmtree(directory / "run", ignore_errors=True)
        for marker in directory.glob("markers/*.*"):
            marker.unlink()
        for name in ("etc/libvirt/hooks/qemu.d", "var", "work-etc", "work-var", "run"):
            (directory / name).mkdir(parents=True, exist_ok=True)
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

    def write_domain(self, vm=VM, more=COUNT):
        """The lab's guest, for libvirt to start."""
        guest = self.nodes.guest(self.nodes.node(vm))
        guest.stop()
        for address in (dip(vm), dip6(vm)):
            self.lab.detach(vm, address)
        command = guest.command()
        kernel, initrd, options = (command[command.index(option) + 1] for option in ("-kernel", "-initrd", "-append"))
        script, domain = pathlib.Path(guest.directory, "script"), pathlib.Path(guest.directory, "domain.xml")
        script.write_text(f"{guest.script}\n{more}\n")
        memory = "".join(f'<qemu:arg value="{word}"/>' for word in guest.memory_options())  # libvirt would round its size
        domain.write_text(DOMAIN.format(guest=guest, dip=dip(vm), kernel=kernel, initrd=initrd, options=options, script=script, memory=memory))
        return str(domain)

    def hosts_of_dip(self):
        return [row["host"] for row in self.lab.ask("dip", "list") if row["dip"] == dip(VM) and row["host"]]

    def up(self, **sizes):
        if not os.path.exists("/run/libvirt"):
            self.addCleanup(os.rmdir, "/run/libvirt")
        self.lab = Labs.make("v", muxes=1, hosts=2, vms=0, **sizes).up("--timeout", 120)
        self.addCleanup(self.lab.down)
        self.nodes = lifecycle.Lab(self.lab.prefix)

    def cut_power(self, host):
        """No hook runs, and the agent's state is lost."""
        def pids():
            return subprocess.run(["ip", "netns", "pids", self.nodes.node(host).namespace], capture_output=True, text=True, check=True).stdout.split()

        self.lab.kill(host)
        for number in (signal.SIGSTOP, signal.SIGKILL):
            for pid in pids():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), number)
        eventually(lambda: not pids(), f"nothing runs on {host}")
        shutil.rmtree(f"{self.lab.directory}/{host}/state")

    def test_all_vms_come_back_with_their_groups_after_the_site_lost_power(self):
        self.up(managers=3, guests=3)
        vms, hosts, others = ("vm1-1", "vm1-2", "vm2-1"), ("host1", "host2"), ("mgr1", "mgr2", "mgr3", "mux1")
        group = {"group": "web", "tenant": "test", "rules": [{"direction": "in", "protocol": "tcp", "ports": 8080}]}
        self.lab.anantactl("apply", "-f", "-", stdin=json.dumps([group, document(VIP, endpoint(vms))]))
        uris = {host: self.start_daemon(host) for host in hosts}
        for vm in vms:
            for command in (("define", self.write_domain(vm, "")), ("start", vm)):
                self.virsh(uris[f"host{vm[2]}"], *command)
            self.lab.anantactl("dip", "set", dip(vm), "--tenant", "test", "--groups", "web")
        for vm in vms[1:]:  # vm1-1 starts later, so it swaps taps with vm1-2
            self.virsh(uris[f"host{vm[2]}"], "autostart", vm)
        for node in others:
            self.lab.kill(node)
        for host in hosts:
            self.cut_power(host)

        for host in hosts:
            self.lab.start(host)
            self.start_daemon(host)
        for vm in vms[1:]:
            eventually(lambda vm=vm: "running" in self.virsh(uris[f"host{vm[2]}"], "domstate", vm).stdout, f"{vm} runs without a leader")
        self.virsh(uris["host1"], "start", vms[0])
        for node in others:
            self.lab.start(node)
        eventually(lambda: tuple(sorted(self.lab.http(VIP, 40)["answers"])) == vms, "all VMs serve", 300)
        self.assertEqual([(row["interface"], row["groups"]) for row in self.lab.ask("dip", "list")], [(tap, ["web"]) for tap in ("vnet1", "vnet0", "vnet0")])
        for vm in vms:
            self.assertEqual(self.lab.exec("router1", "ping", "-c1", "-W1", dip(vm), check=False).returncode, 1)
            self.assertIn("icmp", [refusal["protocol"] for refusal in self.lab.ask("dip", "show", dip(vm))["refused"]])

    def test_a_domain_keeps_its_connections_when_virsh_migrates_it(self):
        self.up(managers=1, guests=1)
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

    def test_the_address_of_an_undefined_domain_is_free_for_the_next_one(self):
        self.up(managers=1, guests=1)
        uri, domain = self.start_daemon("host1"), pathlib.Path(self.write_domain(more=""))
        for command in (("define", domain), ("start", VM), ("destroy", VM)):
            self.virsh(uri, *command)
        domain.write_text(domain.read_text().replace(f"<name>{VM}<", "<name>successor<"))
        self.assertIn("which is stopped", self.virsh(uri, "create", domain, check=False).stderr)
        self.virsh(uri, "undefine", VM)
        self.virsh(uri, "create", domain)
        self.assertEqual(self.lab.ask("dip", "show", dip(VM))["vm"], "successor")
        self.virsh(uri, "destroy", "successor")

    def test_the_commands_of_the_guide_print_what_it_shows(self):
        def shell(_, script):
            environment = {**self.nodes.environment(), "LIBVIRT_DEFAULT_URI": uri}
            return on_terminal(namespaces.inside(self.nodes.node("mgr1").namespace, "bash", "-ec", script), environment)

        self.up(managers=1, guests=1)
        self.lab.anantactl("apply", "-f", "-", stdin=json.dumps({"group": "web", "tenant": "shop", "rules": [{"direction": "out"}]}))
        uri, domain = self.start_daemon("host1"), pathlib.Path(self.write_domain(more=""))
        with Reader("docs/guides/libvirt.md", shell, "mgr1") as page:
            metadata = blocks(page.page, "Give a domain its addresses", "xml")[0].partition("<devices>")[0]
            text = re.sub("<metadata>.*", metadata, domain.read_text())
            for name in ("web1", "web2"):
                domain.write_text(text.replace(f"<name>{VM}<", f"<name>{name}<"))
                self.virsh(uri, "define", domain)
            page.take("apt install")  # start_daemon() has installed the hook
        self.virsh(uri, "start", "web2")
        self.virsh(uri, "destroy", "web2")
