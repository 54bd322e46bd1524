"""Real keepalived pairs in VMs share an address, and a floating IP follows the master."""

import json
import pathlib
import re
import signal
import time
import unittest

from classes import in_ci, long_tier
from harness import TOOLS, Labs, dip, dip6, document, eventually, in_url

SHARED, SHARED6 = "10.1.9.100", "2001:db8:1:9::100"
PRIVATE, PRIVATE6 = "10.0.0.100", "2001:db8:f::100"
FLOATING, FLOATING6, OF_NETWORK, OF_NETWORK6 = "203.0.113.50", "2001:db8:5::50", "203.0.113.51", "2001:db8:5::51"
FAILOVER_S = 1
INSTANCE = """vrrp_instance i{number} {{
  interface eth0
  virtual_router_id {number}
  priority {priority}
  {options}
  virtual_ipaddress {{
    {address}
  }}
}}
"""
FAST = "version 3\n  advert_int 0.2"


class SharingTest(unittest.TestCase):
    def up(self, *more, **sizes):
        self.lab = Labs.make("k", **{"managers": 1, "muxes": 1, "hosts": 2, "vms": 2, **sizes}).up(*more)
        self.addCleanup(self.lab.down)

    def keepalived(self, vm, priority, *addresses, options=FAST):
        """One instance for each address."""
        path = pathlib.Path(self.lab.directory, vm, "keepalived.conf")
        instances = (INSTANCE.format(number=i + 1, priority=priority, options=options, address=address) for i, address in enumerate(addresses))
        path.write_text("".join(instances), encoding="ascii")
        return self.lab.spawn(vm, "keepalived", "--dont-fork", "--vrrp", "--no-syslog", "-f", path, "-p", f"{path}.pid", "-r", f"{path}.vrrp.pid")

    def share(self, address, floating, *vms, tenant="test"):
        self.lab.anantactl("dip", "share", address, "--between", ",".join(vms), "--wait")
        self.lab.anantactl("vip", "give", floating, address, "--tenant", tenant, "--open", "all", "--wait")

    def answerer(self, address, client="client1"):
        return self.lab.exec(client, "curl", "-sS", "--max-time", 1, f"http://{in_url(address)}:8080/").stdout.strip()

    def has(self, vm, address):
        return f" {address}/" in self.lab.exec(vm, "ip", "address", "show", "dev", "eth0").stdout

    def wait_master(self, master, backups, addresses):
        """`addresses` maps each shared address to its floating IP. A backup gives its address up only if it hears the master."""
        for address, floating in addresses.items():
            eventually(lambda: not any(self.has(vm, address) for vm in backups) and self.answerer(floating) == master,
                       f"only {master} has {address}, and answers at {floating}")

    @staticmethod
    def stop(keepalived):
        keepalived.terminate()
        keepalived.wait()


@in_ci
class Pairs(SharingTest):
    def test_the_address_follows_the_master_by_multicast_and_by_unicast_in_a_network(self):
        self.follow_master("bgp")

    @long_tier
    def test_the_address_follows_the_master_with_locators(self):
        self.follow_master("locators")

    def follow_master(self, routing):
        self.up("--networks", routing)
        self.lab.create_network("prod", "shop")
        first, second = (self.lab.join(vm, "prod", "shop") for vm in ("vm1-2", "vm2-2"))
        plain, private = {SHARED: FLOATING, SHARED6: FLOATING6}, {PRIVATE: OF_NETWORK}
        for address, floating in plain.items():
            self.share(address, floating, "vm1-1", "vm2-1")
        self.share(f"{PRIVATE}%prod", OF_NETWORK, "vm1-2", "vm2-2", tenant="shop")

        def expect(host, other):
            self.wait_master(f"vm{host}-1", [f"vm{other}-1"], plain)
            self.wait_master(f"vm{host}-2", [f"vm{other}-2"], private)

        def start(host, priority, peer):
            return [self.keepalived(f"vm{host}-1", priority, *plain),
                    self.keepalived(f"vm{host}-2", priority, PRIVATE, options=f"{FAST}\n  unicast_peer {{\n    {peer.address}\n  }}")]

        start(2, 100, first)
        expect(2, 1)
        masters = start(1, 150, second)
        expect(1, 2)
        eventually(lambda: self.answerer(PRIVATE, "vm2-2") == "vm1-2", "the backup reaches its master at the shared address")
        for master in masters:
            self.stop(master)
        expect(2, 1)


@long_tier
class Situations(SharingTest):
    def test_three_members_elect_one_master_in_both_families_behind_closed_groups(self):
        """They run before the addresses are shared, so each is a master at first, and nobody announces anything afterwards."""
        self.up("--networks", "proxy_arp")
        self.lab.create_network("prod", "shop")
        web = {"group": "web", "tenant": "shop", "rules": [{"direction": "in", "protocol": "tcp", "ports": 8080}]}
        self.lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps(web))
        vms, addresses, children = ["vm2-1", "vm1-1", "vm1-2"], {PRIVATE: OF_NETWORK, PRIVATE6: OF_NETWORK6}, []
        for i, vm in enumerate(vms):
            self.lab.join(vm, "prod", "shop", "--groups", "web")
            children.append(self.keepalived(vm, 150 - i, *addresses))
        eventually(lambda: all(self.has(vm, address) for vm in vms for address in addresses), "each is a master")
        for address, floating in addresses.items():
            self.share(f"{address}%prod", floating, *reversed(vms), tenant="shop")
        for i, vm in enumerate(vms):
            self.wait_master(vm, vms[:i] + vms[i + 1:], addresses)
            self.stop(children[i])
        eventually(lambda: self.lab.ask("dip", "show", f"{PRIVATE}%prod")["claimed_by"] is None, "nobody claims the address")

    def test_version_2_works_with_a_password_and_with_an_authentication_header(self):
        self.up("--host-bgp", vms=1)
        self.share(SHARED, FLOATING, "vm1-1", "vm2-1")
        for kind in ("PASS", "AH"):
            options = f"authentication {{\n    auth_type {kind}\n    auth_pass secret\n  }}"
            children = [self.keepalived("vm2-1", 100, SHARED, options=options)]
            self.wait_master("vm2-1", ["vm1-1"], {SHARED: FLOATING})
            children.append(self.keepalived("vm1-1", 150, SHARED, options=options))
            self.wait_master("vm1-1", ["vm2-1"], {SHARED: FLOATING})
            for child in children:
                self.stop(child)

    def test_a_master_that_migrates_keeps_the_address_and_its_connections(self):
        self.up("--host-bgp", hosts=3, vms=1)
        self.lab.anantactl("dip", "share", SHARED, "--between", "vm2-1,vm1-1", "--wait")
        self.lab.apply(document(FLOATING, {"name": "web", "protocol": "tcp", "probe": "none", "port": 80, "dips": [{"dip": SHARED, "port": 8080}]}))
        self.keepalived("vm1-1", 150, SHARED, options="")
        eventually(lambda: self.lab.http(FLOATING, timeout=1)["answers"] == {"vm1-1": 1}, "vm1-1 is the master")
        download = self.lab.start_download(FLOATING)
        eventually(lambda: SHARED in self.lab.exec("vm1-1", "ss", "-Htn", "state", "established").stdout, "the download runs")
        self.lab.lab("migrate", "vm1-1", "host3")
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
        row = self.lab.ask("dip", "show", SHARED)
        self.assertEqual((row["host"], row["claimed_by"]), ("host3", dip("vm1-1")))

    def test_a_backup_that_was_cut_off_does_not_keep_the_address_from_the_master(self):
        self.up("--host-bgp", vms=1)
        self.share(SHARED6, FLOATING6, dip6("vm1-1"), dip6("vm2-1"))
        self.keepalived("vm1-1", 150, SHARED6)
        self.keepalived("vm2-1", 100, SHARED6)
        self.wait_master("vm1-1", ["vm2-1"], {SHARED6: FLOATING6})
        self.lab.partition("host2")
        eventually(lambda: self.has("vm2-1", SHARED6), "the backup takes itself for the master")
        self.lab.heal("host2")
        eventually(self.lab.is_well, "host2 is back")
        self.wait_master("vm1-1", ["vm2-1"], {SHARED6: FLOATING6})


@long_tier
class Failover(SharingTest):
    """keepalived has its default timers."""

    def measure(self, name, fault):
        """Returns the time from the backup's first gratuitous ARP to the beginning of the last connection that failed."""
        announcements = self.lab.spawn("vm2-1", "sh", "-c", f"exec tcpdump -tt -nn -l -c 1 -Q out -i eth0 'arp src {SHARED} and arp dst {SHARED}' 2>&1")
        self.assertTrue(any("listening on" in line for line in announcements.stdout))
        client = self.lab.spawn("client1", "python3", f"{TOOLS}/attempts.py", f"{FLOATING}:8080", "--interval", 0.01, "--seconds", 60, "--patience", 0.9)
        self.assertEqual(client.stdout.readline(), "ready\n")
        fault()
        announced = float(announcements.stdout.readline().split()[0])
        eventually(lambda: time.time() > announced + 3 * FAILOVER_S and self.answerer(FLOATING) == "vm2-1", "the backup has served for a while")
        client.send_signal(signal.SIGTERM)
        failed = json.loads(client.communicate(timeout=60)[0])["failed"]
        took_s = max((begun - announced for begun, _, _ in failed), default=0)
        print(f"\n  {name}: the last of {len(failed)} failed connections began {took_s:.2f} s after the announcement", end="")
        return took_s

    def fail_over(self, routing):
        self.up("--networks", routing, vms=1, muxes=2)
        self.lab.create_network("prod", "shop", ["10.1.9.0/24"])
        for vm in ("vm1-1", "vm2-1"):
            self.lab.join(vm, "prod", "shop")
        self.share(f"{SHARED}%prod", FLOATING, "vm1-1", "vm2-1", tenant="shop")
        self.keepalived("vm2-1", 100, SHARED, options="")
        for name, fault in (("keepalived stops", self.stop), ("the master's host dies", lambda master: self.lab.partition("host1"))):
            master = self.keepalived("vm1-1", 150, SHARED, options="")
            self.wait_master("vm1-1", ["vm2-1"], {SHARED: FLOATING})
            self.assertLess(self.measure(f"{routing}, {name}", lambda: fault(master)), FAILOVER_S)

    def test_a_floating_ip_follows_within_a_second_by_bgp(self):
        self.fail_over("bgp")

    def test_a_floating_ip_follows_within_a_second_by_proxy_arp(self):
        self.fail_over("proxy_arp")

    def test_a_floating_ip_follows_within_a_second_by_locators(self):
        self.fail_over("locators")


@long_tier
class CutOff(SharingTest):
    def fail_over(self, routing):
        self.up("--networks", routing)
        self.lab.create_network("prod", "shop")
        for vm in ("vm1-1", "vm2-1"):
            self.lab.join(vm, "prod", "shop")
        self.share(f"{PRIVATE}%prod", FLOATING, "vm1-1", "vm2-1", tenant="shop")
        master, backup = self.keepalived("vm1-1", 150, PRIVATE), self.keepalived("vm2-1", 100, PRIVATE)
        self.addCleanup(self.stop, backup)
        self.wait_master("vm1-1", ["vm2-1"], {PRIVATE: FLOATING})
        self.lab.exec("mgr1", "nft", "table inet cut { chain c { type filter hook input priority 0; ip saddr 10.0.0.101 drop; }; }")
        eventually(lambda: "unsubscribed" in self.lab.log("host1"), "host1 has lost the managers", 60)
        self.assertEqual(self.answerer(PRIVATE, "vm2-1"), "vm1-1")
        self.stop(master)
        self.wait_master("vm2-1", ["vm1-1"], {PRIVATE: FLOATING})

    def test_a_former_holder_without_managers_withdraws_its_route(self):
        self.fail_over("bgp")
        eventually(lambda: re.findall(r"10\.0\.0\.10\d", self.lab.exec("router1", "ip", "route", "show", "198.18.0.100").stdout) == ["10.0.0.102"],
                   "only host2 has a route")

    def test_a_former_holder_without_managers_gives_way_with_locators(self):
        self.fail_over("locators")

    def test_a_former_holder_without_managers_answers_no_arp(self):
        self.fail_over("proxy_arp")
        eventually(lambda: len(set(re.findall(r"\[\S+\]", self.lab.exec("router1", "arping", "-bc2", "-I", "eth0", "198.18.0.100", check=False).stdout))) == 1,
                   "only host2 answers")
