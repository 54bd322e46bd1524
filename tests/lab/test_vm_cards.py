"""What VMs and containers do with their cards: tunnels of their own, packed rings, XDP, post-copy migration."""

import dataclasses
import subprocess
import unittest

from classes import long_tier
from harness import Labs, LabTest, dip, dip6, document, endpoint, eventually, lifecycle

import migration  # of deploy/lab, which harness has put on the path

VIP = "203.0.113.10"
GUEST = "vm1-2"  # has a vhost-user card


class Overlays(LabTest):
    def test_vxlan_between_containers_works_with_their_default_offloads(self):
        refused = self.lab.counters("host", "host1").get("drop_vm_offload", 0)
        for number, (other, address, checksum) in enumerate((("vm1-2", dip, "udpcsum"), ("vm2-1", dip6, "udpcsum"), ("vm2-1", dip, "noudpcsum")), 1):
            name = f"vx{number}"
            for end, vm, peer in ((1, "vm1-1", other), (2, other, "vm1-1")):
                self.lab.exec(vm, "ip", "link", "add", name, "up", "type", "vxlan", "id", number, "dstport", 4788 + number, checksum,
                              "local", address(vm), "remote", address(peer), "dev", "eth0")
                self.addCleanup(self.lab.exec, vm, "ip", "link", "delete", name)
                self.lab.exec(vm, "ip", "address", "add", f"192.168.{number}.{end}/24", "dev", name)
            download = self.lab.start_download(f"192.168.{number}.1", ":8080/big", client=other)
            self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
        self.assertEqual(self.lab.counters("host", "host1").get("drop_vm_offload", 0), refused)


class Limits(LabTest):
    def test_an_attachment_has_a_path_of_63_characters_and_two_dns_servers(self):
        def attach(length, dns):
            path = "/nonexistent/".ljust(length, "x")
            return self.lab.anantactl("host", "attach", "host1", "--name", "long", "--dip", "10.1.1.199", "--vhost-user", path, "--dns", dns, check=False)
        self.assertIn("63", attach(64, "10.0.0.53").stderr)
        self.assertIn("--dns", attach(63, "10.0.0.53,10.0.0.54,10.0.0.55").stderr)
        self.assertEqual(attach(63, "10.0.0.53,10.0.0.54").returncode, 0)
        self.addCleanup(self.lab.anantactl, "host", "detach", "host1", "--dip", "10.1.1.199")
        eventually(lambda: "no socket at that path" in self.lab.anantactl("dip", "list").stdout, "the agent has looked there")


@long_tier
class VhostUser(unittest.TestCase):
    def setUp(self):
        self.lab = Labs.make("u", managers=1, muxes=1, hosts=2, vms=0, guests=3).up("--timeout", 240)
        self.addCleanup(self.lab.down)
        self.machines = lifecycle.Lab(self.lab.prefix)
        self.lab.apply(document(VIP, endpoint([GUEST])))
        self.lab.wait_announced(VIP)

    def test_a_card_outlasts_post_copy_xdp_and_restarts_with_packed_rings(self):
        self.migrate_by_post_copy()
        guest = dataclasses.replace(self.machines.guest(self.machines.node(GUEST)), card_options="packed=on")
        guest.stop()
        guest.start()
        guest.wait_until_up()
        self.assertIn("1", self.lab.exec(GUEST, "cut", "-c35", "/sys/class/net/eth0/device/features").stdout)
        for signal in ("TERM", "KILL", "KILL", "TERM"):
            download = self.begin_download()
            self.lab.kill("host2", signal)
            self.lab.start("host2")
            self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
        self.upload_with_xdp()

    def begin_download(self):
        def sent():
            return int(self.lab.exec(GUEST, "cat", "/sys/class/net/eth0/statistics/tx_bytes").stdout)
        eventually(lambda: not self.lab.http(VIP)["errors"], "the VM answers")
        before = sent()
        download = self.lab.start_download(VIP)
        eventually(lambda: sent() > before + 100000, "the download has begun")
        return download

    def migrate_by_post_copy(self):
        move = migration.Migration(self.machines, self.machines.node(GUEST), self.machines.node("host2"))
        move.prepare()
        download = self.begin_download()
        for guest in (move.sender, move.receiver):
            migration.ask_qemu(guest.monitor, "migrate-set-capabilities", capabilities=[{"capability": "postcopy-ram", "state": True}])
        migration.ask_qemu(move.sender.monitor, "migrate-set-parameters", **{"max-bandwidth": 1 << 20})
        migration.ask_qemu(move.sender.monitor, "migrate", uri=move.channel)
        migration.ask_qemu(move.sender.monitor, "migrate-start-postcopy")
        for guest in (move.sender, move.receiver):
            eventually(lambda guest=guest: migration.ask_qemu(guest.monitor, "query-migrate").get("status") == "completed", "all pages have come")
        self.assertGreater(migration.ask_qemu(move.sender.monitor, "query-migrate")["ram"]["postcopy-requests"], 0)
        move.finish()
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())

    def upload_with_xdp(self):
        source = b'__attribute__((section("xdp"))) int pass(void *packet) { return 2; }'
        program = subprocess.run("clang-22 -O2 -target bpf -x c -c -o - -".split(), input=source, stdout=subprocess.PIPE, check=True).stdout
        self.lab.exec(GUEST, "sh", "-c", "xxd -r -p > /run/pass.o && ip link set eth0 xdpdrv obj /run/pass.o sec xdp", stdin=program.hex())
        self.lab.exec("vm1-1", "sh", "-c", "socat -u -b 262144 OPEN:/big TCP-LISTEN:9000 < /dev/null > /dev/null 2>&1 &")
        self.lab.exec(GUEST, "sh", "-c", f"socat -u -b 262144 TCP:{dip('vm1-1')}:9000,retry=100 STDOUT | cmp - /big")
        eventually(lambda: "vm-large-frames" in self.lab.log("host2"), "the agent has noticed")
