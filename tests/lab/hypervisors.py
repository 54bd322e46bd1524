"""Three hypervisors on one segment, each with one NIC and a bridge, as the guides to Incus and Proxmox VE find them."""

import pathlib
import re
import shutil
import subprocess
import unittest

from bare_machines import Segment, Server
from guide import Reader, commands_of, read
from harness import eventually
from machine import BUILD, PACKAGES, package_of
from test_ways_in import in_home

REMOTE = "198.51.100.11"
# The guests have only busybox. Each greets a client of port 8080 with its name, and then runs the client's commands.
GUEST_SCRIPTS = {
    "leased": '[ "$1" != bound ] || { ip address flush dev $interface; ip address add $ip/$mask dev $interface; ip route add default via $router; }',
    "lease": 'ip link set "$1" up && exec busybox udhcpc -i "$1" -f -q -T 1 -t 600 -s /bin/leased',
    "greet": "hostname; exec sh",
}
TELL_ADDRESS = """
import socket
with socket.create_server(("", 8080)) as server:
    while True:
        connection, peer = server.accept()
        with connection:
            connection.sendall(f"{peer[0]}\\n".encode())
"""


def changing_commands(page):
    """The commands of a page's first section that change something. One that is repeated on each host counts once."""
    text = read(page).split("\n## ")[1]
    return [line for command in commands_of(text) if not command.only_reads for line in command.script.replace("\\\n", "").splitlines()]


class Hypervisor(Server):
    """All hypervisors see the same /srv/shared."""

    def boot(self, *arguments):
        shared = pathlib.Path(self.directory).with_name("shared")
        shared.mkdir(exist_ok=True)
        super().boot(*arguments, f"{shared}:/srv/shared")


class OnHypervisors(unittest.TestCase):
    def boot(self, bridge):
        self.segment = self.enterContext(Segment())
        self.hosts = [Hypervisor(self.segment, number) for number in (1, 2, 3)]
        self.first, self.second, self.third = self.hosts
        self.machines = {node.name: node for node in (self.segment.client, *self.hosts)}
        for host in self.hosts:
            self.segment.callback(host.delete)
            self.segment.callback(host.halt)
            self.segment.set_up(host, installs=False)
            host.systemctl("disable", "--now", "nginx")
            host.ip("address flush dev eth0", f"link add {bridge} address {host.mac} up type bridge forward_delay 0", f"link set eth0 master {bridge}",
                    f"address add {host.address}/24 dev {bridge}", f"route add default via {host.gateways[0]}")
        self.spawn(self.segment.remote, "python3", "-c", TELL_ADDRESS)

    def spawn(self, node, *argv):
        child = self.enterContext(subprocess.Popen(node.command(*argv), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(child.kill)
        return child

    def shell(self, machine, script):
        return in_home(self.machines[machine], script)

    def build_site(self, path, package):
        """Follows the page until the site has three servers, and returns its reader. The native packages stand in for the portable one."""
        page = Reader(path, self.shell, self.first.name)
        for host in self.hosts:
            for name in (*PACKAGES, package):
                shutil.copy(package_of(BUILD, name), host.path("/root"))
        self.assertIn(f"./{package}_*.deb", page.take("apt install").script)
        for host in self.hosts:
            host.run("sh", "-c", "dpkg --install /root/*.deb")
        token = re.search(r"ananta1-\S+", page.run("token create"))[0]
        page.run("anantactl join", self.second.name, self.third.name, replace={"ananta1-...": token})
        return page

    def ask(self, vip, command=""):
        """Returns the name of the guest behind the VIP, and the words that the command prints there."""
        return self.segment.remote.run("socat", "-t20", "-", f"TCP:{vip}:80,connect-timeout=2", stdin=f"{command}\n", check=False).stdout.split()

    def wait_for_guest(self, vip, name):
        eventually(lambda: self.assertEqual(self.ask(vip), [name]) is None, f"{name} answers at {vip}")

    def address_of(self, vip, tenant):
        return next(row["vip"] for row in self.first.ask("vip", "list") if (row["name"], row["tenant"]) == (vip, tenant))

    def check_two_tenants(self, guests):
        """Takes the guest of each tenant. Returns their VIPs."""
        vips = [self.address_of("web", tenant) for tenant in guests]
        for vip, (tenant, name) in zip(vips, guests.items()):
            self.wait_for_guest(vip, name)
            self.assertEqual(self.ask(vip, f"busybox nc {REMOTE} 8080 < /dev/null"), [name, self.address_of("prod-egress4", tenant)])
        self.wait_for_status("all is well")
        return vips

    def wait_for_status(self, words):
        eventually(lambda: self.assertRegex(self.first.anantactl("status", check=False).stdout, words) is None, f"status says {words}")

    def addresses(self, tenant):
        vms = [vm for vm in self.first.ask("vm", "list") if vm["tenant"] == tenant]
        return [f"{vm['vm']} {address.removesuffix(f'@{tenant}')} {vm['host']} {vm['state']}" for vm in vms for address in vm["addresses"]]

    def wait_for_addresses(self, tenant, *wanted):
        """Each is "VM ADDRESS%NETWORK HOST STATE"."""
        try:
            eventually(lambda: self.assertCountEqual(self.addresses(tenant), wanted) is None, f"the guests of {tenant} are as their orchestrator has them")
        except AssertionError as error:
            error.add_note("".join(host.journal("--lines=15") for host in self.hosts))
            raise

    def check_is_cut_off(self, host, port, run_in_guest):
        """The guest sends a datagram straight to its host, with the MAC address of its port. The host's counter must not see it."""
        host.run("nft", "--file", "-", stdin="table inet seen { chain input { type filter hook input priority 0; udp dport 9 counter; }; }")
        mac = host.run("cat", f"/sys/class/net/{port}/address").stdout.strip()
        host.run("sysctl", "-w", "net.ipv4.conf.all.rp_filter=0", f"net.ipv4.conf.{port}.rp_filter=0")
        run_in_guest(f"ip link set eth0 up; ip address add 10.99.0.2/24 dev eth0; ip route add {host.address} dev eth0; "
                     f"busybox arp -i eth0 -s {host.address} {mac}; busybox traceroute -n -f 9 -m 9 -q 1 -w 2 -p 8 {host.address}")
        self.assertIn("counter packets 0 ", host.run("nft", "list", "table", "inet", "seen").stdout)
        host.run("nft", "delete", "table", "inet", "seen")
