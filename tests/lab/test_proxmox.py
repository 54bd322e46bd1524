"""The guide to Proxmox VE and the life of its guests, on a cluster of the stand-in with real QEMU guests."""

import json
import unittest

import proxmox_cluster
from classes import long_tier
from harness import eventually
from hypervisors import OnHypervisors, changing_commands

PAGE = "docs/guides/proxmox.md"
HOOK = "--hookscript ananta:snippets/hook"


class Length(unittest.TestCase):
    def test_two_tenants_take_at_most_ten_commands(self):
        self.assertLessEqual(len(changing_commands(PAGE)), 10)


@long_tier
class Cluster(OnHypervisors):
    def on(self, host, command, **more):
        return host.run(*command.split(), **more)

    def wait_for_vnet(self, name):
        for host in self.hosts:
            eventually(lambda: "UP" not in self.on(host, f"ip -brief link show {name}").stdout, "the VNet exists, and is down")

    def follow_guide(self):
        self.boot("vmbr0")
        proxmox_cluster.make_cluster(self.hosts)
        page = self.build_site(PAGE, "ananta-proxmox")
        page.run("add-tenant")
        self.wait_for_vnet("blog")
        page.run("pct create")
        eventually(lambda: "lease of" in self.on(self.first, "cat /run/100.log").stdout, "the VM has booted")
        page.finish()
        self.vip, self.blog = self.check_two_tenants({"shop": "web1", "blog": "web2"})

    def check_live_migration(self):
        connection = self.spawn(self.segment.remote, "socat", "-T120", "-", f"TCP:{self.vip}:80")

        def check_connection():
            print("echo alive", file=connection.stdin, flush=True)
            self.assertEqual(connection.stdout.readline(), "alive\n")

        self.assertEqual(connection.stdout.readline(), "web1\n")
        proxmox_cluster.begin_migration("100", self.first, self.third)
        proxmox_cluster.abort_migration("100", self.first, self.third)
        self.wait_for_addresses("shop", "vm100 10.0.0.2%prod server1 attached")
        for source, target in ((self.first, self.second), (self.second, self.first)):
            uri = proxmox_cluster.begin_migration("100", source, target)
            target.systemctl("restart", "ananta-proxmox")
            check_connection()
            proxmox_cluster.finish_migration("100", source, target, uri)
            check_connection()
            self.wait_for_addresses("shop", f"vm100 10.0.0.2%prod {target.name} attached")
            check_connection()

    def check_changed_nics(self):
        self.on(self.first, "ananta-proxmox add-tenant shop --network storage --subnet 10.1.0.0/24")
        self.wait_for_vnet("shop2")
        self.on(self.first, "qm set 100 --net1 virtio,bridge=shop2,firewall=1")
        self.wait_for_addresses("shop", "vm100 10.0.0.2%prod server1 attached", "vm100 10.1.0.2%storage server1 attached")
        eventually(lambda: "10.1.0.2/24" in self.ask(self.vip, "lease eth1; ip address show eth1"), "the guest has a second address")
        self.on(self.first, "qm snapshot 100")
        mac = self.first.run("sed", "-En", "/^net1/ { s/.*virtio=([^,]*).*/\\1/p; q }", "/etc/pve/nodes/server1/qemu-server/100.conf").stdout.strip()
        self.on(self.first, f"qm set 100 --net1 virtio={mac},bridge=vmbr0")
        self.wait_for_addresses("shop", "vm100 10.0.0.2%prod server1 attached")
        self.assertIn("master vmbr0", self.on(self.first, "ip link show tap100i1").stdout)
        self.on(self.first, "pct set 101 --net0 name=eth0,bridge=blog,ip=dhcp")  # a new MAC address
        self.wait_for_guest(self.blog, "web2")

    def check_container_without_hook(self):
        self.first.anantactl("group", "apply", "-f", "-", stdin=json.dumps({"group": "quiet", "tenant": "shop", "rules": [{"direction": "out"}]}))
        self.on(self.second, "pct create 102 local:vztmpl/web.tar.zst --hostname db --net0 name=eth0,bridge=shop,firewall=1,ip=10.0.0.9/24 --start 1")
        reach = "nc -w 2 10.0.0.9 8080 < /dev/null"
        eventually(lambda: self.ask(self.vip, reach) == ["web1", "db"], "the members reach each other")
        self.on(self.second, "pct set 102 --tags backup;ananta.quiet")
        eventually(lambda: self.ask(self.vip, reach) == ["web1"], "the group admits nobody")
        self.on(self.second, "pct set 102 --tags ananta.absent")
        self.wait_for_status("ct102.*not a security group")
        self.second.write("/srv/shared/firewall/102.fw", "[OPTIONS]\n\nenable: 1\n")
        self.on(self.second, "pct set 102 --delete tags")
        self.wait_for_status("ct102.*Proxmox's firewall")
        eventually(lambda: not self.on(self.second, "tc filter show dev veth102i0 ingress").stdout, "the agent has released the port")
        pid = self.on(self.second, "cat /run/lxc/102.pid").stdout
        self.check_is_cut_off(self.second, "veth102i0", lambda script: self.second.run("nsenter", "--net", f"--target={pid}", "sh", "-c", script))
        self.on(self.second, "pct stop 102")
        self.on(self.second, "pct destroy 102")
        self.wait_for_addresses("shop", "vm100 10.0.0.2%prod server1 attached")

    def check_refused_starts(self):
        self.on(self.first, "pvesh create /cluster/sdn/vnets --vnet typo --zone ananta --alias absent@shop")
        self.on(self.first, "pvesh set /cluster/sdn")
        self.wait_for_vnet("typo")
        for nic, cause in (("virtio,bridge=typo", "no such network"), ("virtio,bridge=shop,rate=10", "rate has no effect"), ("virtio", "without a bridge")):
            done = self.on(self.third, f"qm create 103 --name odd --net0 {nic} {HOOK} --start 1", check=False)
            self.assertRegex(done.stderr, f"(?s){cause}.*hookscript error")
            self.on(self.third, "qm destroy 103")

    def check_moved_and_deleted_guests(self):
        self.on(self.first, "pct stop 101")
        proxmox_cluster.move_file("101", self.first, self.third)
        self.on(self.third, "pct start 101")
        self.wait_for_guest(self.blog, "web2")
        self.on(self.third, "pct stop 101")
        proxmox_cluster.move_file("101", self.third, self.second)
        self.wait_for_addresses("blog", "ct101 10.0.0.2%prod server3 stopped")
        self.on(self.second, "pct destroy 101")
        self.wait_for_addresses("blog")

    def check_without_the_file_system(self):
        self.on(self.first, "mv /etc/pve /etc/pve.away")
        eventually(lambda: "/etc/pve/.members" in self.first.journal("--unit=ananta-proxmox"), "the service reports it")
        self.assertEqual(self.ask(self.vip), ["web1"])
        self.on(self.first, "mv /etc/pve.away /etc/pve")
        self.on(self.first, "qm stop 100")
        self.wait_for_addresses("shop", "vm100 10.0.0.2%prod server1 stopped")
        self.on(self.first, "qm destroy 100")
        self.wait_for_addresses("shop")

    def test_the_guide_serves_two_tenants_and_addresses_follow_their_guests(self):
        self.follow_guide()
        self.check_live_migration()
        self.check_changed_nics()
        self.check_container_without_hook()
        self.check_refused_starts()
        self.check_moved_and_deleted_guests()
        self.check_without_the_file_system()


if __name__ == "__main__":
    unittest.main()
