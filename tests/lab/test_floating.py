"""Floating IPs that guests learn by DHCP, and direct ones for which the VM's host answers ARP and ND."""

import json
import pathlib
import unittest

from classes import long_tier
from harness import Labs, dip, dip6, eventually, in_url
from test_addresses import PORT, seen_as, start
from test_servers import Inside

ROUTED = "203.0.113.50", "2001:db8:5::50"
ON_LINK = "10.0.0.240", "2001:db8:f::240"
CLIENT = "198.51.100.11", "2001:db8:c::11"

# The clients run Debian's own scripts, so they get private copies of the files and the host name that those change.
SANDBOX = """
mount -t tmpfs run /run
for top in etc var; do
    mkdir /run/$top /run/work-$top
    mount -t overlay overlay -o lowerdir=/$top,upperdir=/run/$top,workdir=/run/work-$top /$top
done
"""
DHCLIENT = "dhclient -4 -d eth0 & exec dhclient -6 -d eth0"
NETWORKD = """
mkdir -p /run/systemd/netif /run/systemd/network
chown systemd-network /run/systemd/netif
printf '[Match]\\nName=eth0\\n[Network]\\nDHCP=yes\\n' >/run/systemd/network/1.network
mount -o remount,bind,ro /sys
/lib/systemd/systemd-networkd & wait
"""


def dips(vm):
    return dip(vm), dip6(vm)


class FloatingCase(unittest.TestCase):
    def up(self, *options, **sizes):
        self.lab = Labs.make("l", managers=1, muxes=1, hosts=2, vms=1, **sizes).up(*options)
        self.addCleanup(self.lab.down)

    def give(self, vips, addresses, *options):
        for vip, address in zip(vips, addresses):
            self.lab.anantactl("vip", "give", vip, address, "--tenant", "test", "--wait", *options)

    def wait_served(self, addresses, vm, client="client1"):
        for address in addresses:
            url = f"http://{in_url(address)}:8080/"
            eventually(lambda: self.lab.exec(client, "curl", "-sgm2", url, check=False).stdout == f"{vm}\n", f"{vm} answers {client} at {address}")

    def findings(self, what):
        return [f"{found['object']} {found['text']}" for found in self.lab.ask("status", check=False)["findings"] if found["what"] == what]


@long_tier
class Leases(FloatingCase):
    def boot(self, vm, client):
        self.lab.exec(vm, "ip", "address", "flush", "dev", "eth0", "scope", "global")
        self.lab.spawn(vm, "unshare", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec", SANDBOX + client)

    def wait_leased(self, vm, addresses):
        def configured():
            link, = json.loads(self.lab.exec(vm, "ip", "-j", "address", "show", "eth0").stdout)
            return {each["local"] for each in link["addr_info"] if each["scope"] == "global" and not each.get("deprecated")}

        eventually(lambda: self.assertEqual(configured(), set(addresses)) is None, f"{vm} has {addresses}", 90)
        self.wait_served(addresses, vm)

    def follow_address(self, client):
        self.up()
        start(self.lab, "client1", "peer_server", PORT)
        self.lab.apply_settings(dhcp={"renew_s": 4})
        self.give(ROUTED, dips("vm1-1"), "--dhcp")
        for vm in ("vm1-1", "vm2-1"):
            self.boot(vm, client)
        self.wait_leased("vm1-1", ROUTED)
        self.wait_leased("vm2-1", dips("vm2-1"))
        self.assertEqual(tuple(seen_as(self.lab, "vm1-1", server)[0][0] for server in CLIENT), ROUTED)
        self.assertGreater(self.lab.counters("host", "host1")["dhcp_floating_replies"], 0)
        self.give(ROUTED, dips("vm2-1"), "--dhcp")
        self.wait_leased("vm2-1", ROUTED)
        self.wait_leased("vm1-1", dips("vm1-1"))
        self.assertEqual(tuple(seen_as(self.lab, "vm2-1", server)[0][0] for server in CLIENT), ROUTED)
        for vip in ROUTED:
            self.lab.anantactl("vip", "take", vip)
        self.wait_leased("vm2-1", dips("vm2-1"))

    def test_dhclient_follows_an_address_that_is_given_moved_and_taken(self):
        self.follow_address(DHCLIENT)

    def test_networkd_follows_an_address_that_is_given_moved_and_taken(self):
        self.follow_address(NETWORKD)


@long_tier
class Direct(FloatingCase):
    def wait_router_has(self, *nodes):
        """Nobody sends to the VIPs meanwhile, so only announcements can move the router's entries."""
        def cached():
            return {entry.get("lladdr") for entry in json.loads(self.lab.exec("router1", "ip", "-j", "neigh").stdout) if entry["dst"] in ON_LINK}

        eventually(lambda: cached() and cached() <= set(map(self.lab.mac, nodes)), f"the router sends to {nodes}")

    def assert_answered_by(self, host, vm):
        self.wait_router_has(host)
        for vip in ON_LINK:
            self.lab.exec("router1", "ip", "neigh", "flush", "to", vip)
            self.assertEqual(self.lab.ask("vip", "show", vip)["status"]["held_by"], [host])
        self.wait_served(ON_LINK, vm)
        self.wait_router_has(host)
        eventually(lambda: "ff02::1:ff00:240" in self.lab.exec(host, "ip", "maddress").stdout, "the host has joined the VIP's group")
        self.assertEqual([vip for mux in self.lab.ask("mux", "list") for vip in mux.get("segment", {}).get("held", [])], [])

    def add_vm_to_server(self):
        """Returns the DIPs of a VM called box, on the server whose mux and agent share its uplink."""
        addresses = "10.1.9.11", "2001:db8:1:9::11"
        vm = Inside(self.lab, "server1", "box", [f"{addresses[0]}/24", f"{addresses[1]}/64"], ["10.1.9.1", "fe80::1"])
        pages = pathlib.Path(self.lab.directory, "box")
        pages.mkdir()
        (pages / "index.html").write_text("box\n", encoding="utf-8")
        self.lab.spawn("server1", *vm.enter, "busybox", "httpd", "-f", "-p", 8080, "-h", pages)
        for address, server in zip(addresses, ("10.0.0.201", "2001:db8:f::201")):
            self.lab.exec("router1", "ip", "route", "add", address, "via", server)
            self.lab.anantactl("host", "attach", "server1", "--name", "box", "--dip", address, "--interface", "box")
        return addresses

    def test_the_address_passes_between_muxes_and_hosts_and_follows_a_migration(self):
        self.up(servers=1)
        self.lab.apply_settings(vips={"announce": "segment"})
        self.give(ON_LINK, dips("vm1-1"))
        self.wait_served(ON_LINK, "vm1-1")
        for vm, host in (("vm1-1", "host1"), ("vm2-1", "host2")):
            self.give(ON_LINK, dips(vm), "--direct")
            self.assert_answered_by(host, vm)
        self.assertIn("host host2 answers ARP for", self.lab.anantactl("vip", "show", ON_LINK[0]).stdout)
        self.assertGreater(self.lab.counters("host", "host2")["direct_announcements"], 0)
        self.lab.lab("migrate", "vm2-1", "host1")
        self.assert_answered_by("host1", "vm2-1")
        self.wait_served(ON_LINK, "vm2-1", client="server1")
        self.give(ON_LINK, self.add_vm_to_server(), "--direct")
        self.assert_answered_by("server1", "box")
        self.wait_served(ON_LINK, "box", client="server1")
        self.give(ON_LINK, dips("vm1-1"), "--direct")
        self.assert_answered_by("host1", "vm1-1")
        self.wait_served(ON_LINK, "vm1-1", client="server1")
        self.give(ON_LINK, dips("vm1-1"))
        self.wait_router_has("mux1", "server1")
        self.wait_served(ON_LINK, "vm1-1")
        self.assertEqual(self.findings("duplicate-address") + self.findings("vip-conflict") + self.findings("not-announced"), [])

    def test_a_host_with_bgp_uses_the_segment_if_the_document_says_so(self):
        self.up("--host-bgp")
        for vip, address in zip(ON_LINK, dips("vm1-1")):
            self.lab.apply({"vip": vip, "tenant": "test", "announce": "segment", "vm": {"dip": address, "direct": True}})
        self.wait_served(ON_LINK, "vm1-1")
        self.assert_answered_by("host1", "vm1-1")
        self.assertEqual(self.lab.exec("router1", "ip", "route", "show", ON_LINK[0]).stdout, "")

    def test_status_reports_an_address_in_use_and_one_outside_the_subnet(self):
        self.up()
        self.lab.exec("mgr1", "ip", "address", "add", f"{ON_LINK[0]}/32", "dev", "eth0")
        self.lab.exec("mgr1", "ip", "address", "add", f"{ON_LINK[1]}/128", "dev", "eth0", "nodad", "preferred_lft", "0")
        self.give(ON_LINK, dips("vm1-1"), "--direct")
        self.give(ROUTED, dips("vm2-1"), "--direct")
        eventually(lambda: "in the host's subnet" in "".join(self.findings("not-announced")), "status names the cause")
        self.assertIn("host host2 cannot answer ND", self.lab.anantactl("vip", "show", ROUTED[1]).stdout)
        eventually(lambda: all(vip in "".join(self.findings("duplicate-address")) for vip in ON_LINK), "status names both duplicates", 120)
