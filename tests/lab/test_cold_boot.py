"""Servers and hosts that boot while there is no leader, also with a wrong clock."""

import json
import os
import re
import shutil
import time
import unittest

import domains
from classes import long_tier
from guide import blocks
from harness import Labs, dip, document, endpoint, eventually
from machine import BUILD, PACKAGES
from scripts import LAST_RELEASE, build
from test_bare_site import VIP6
from test_lost_servers import UNITS, VIP, Site

BOOT_STATE = "/etc/ananta/agent-tls/boot-state"
HOLDER_VIP, RELAY_VIP = "192.0.2.241", "192.0.2.242"
DAY_MS = 86400000
FAULTS = f"{BUILD}/lib/libananta-faults.so"
WITH_FAULTS = """[Service]
Environment=LD_PRELOAD=/usr/lib/libananta-faults.so
ExecStartPre=+ln -sf /etc/faults ${RUNTIME_DIRECTORY}/faults
"""


def wait_until_saved(server):
    def is_saved():
        mux, host = (server.ask(kind, "show", server.name) for kind in ("mux", "host"))
        return mux["counters"]["saved_version"] == mux["version"] and not host["counters"].get("boot_state_unsaved")

    eventually(is_saved, f"{server.name} has its state on disk")


def set_faults(server, faults):
    """For the mux and the agent, from their next start on; see tests/chaos/faults.c. Later calls take effect at once."""
    if not os.path.exists(server.path("/etc/faults")):
        shutil.copy(FAULTS, server.path("/usr/lib"))
        for unit in UNITS[1:]:
            server.write(f"/etc/systemd/system/{unit}.service.d/faults.conf", WITH_FAULTS)
    server.write("/etc/faults", faults)


def cut_power(survivor, *others):
    for server in (survivor, *others):
        server.power_off()
    survivor.power_on()


@long_tier
class Servers(Site):
    def publish(self, server, name, vip, targets, *options):
        server.anantactl("vip", "create", name, "--port", "80", "--to", targets, "--address", vip, *options)

    def test_the_survivor_of_a_pair_serves_after_each_boot_until_the_leader_returns(self):
        first, second = self.make_site(2, (VIP, VIP6))
        self.publish(first, "held", HOLDER_VIP, "server1:8080,server2:8080", "--serve", "holder")
        wait_until_saved(second)
        first.power_off()
        for faults in ("", f"clock={-3650 * DAY_MS} slow=1000", f"clock={7300 * DAY_MS}"):
            with self.subTest(faults):
                set_faults(second, faults)
                if "slow" in faults:
                    second.systemctl("stop", "nginx", *UNITS)
                cut_power(second)
                for vip in (VIP, VIP6, HOLDER_VIP):
                    self.wait_until_served_by(second, vip=vip)
        years = re.findall(r"^(\d+)-.* event=last-(?:state|config)-used", second.journal(), re.MULTILINE)
        self.assertEqual([int(year) > time.gmtime().tm_year + 10 for year in years[-2:]], [True, True])
        held = self.hold_connections()
        second.systemctl("restart", "ananta-agent")
        held.assert_whole("the agent has restarted")
        set_faults(second, "")
        first.power_on()
        self.wait_until_served_by(first, second)
        self.wait_until_well(first, 2)
        held.assert_whole("the leader is back")
        second.anantactl("reset", "--yes")
        self.assertFalse(os.path.exists(second.path(BOOT_STATE)))
        self.assertTrue(os.path.exists(first.path(BOOT_STATE)))
        first.run("dpkg", "--purge", *PACKAGES)
        self.assertFalse(os.path.exists(first.path(BOOT_STATE)))

    def test_one_of_three_serves_and_relays_although_it_was_down_when_it_last_had_a_leader(self):
        first, second, third = self.make_site(3)
        backend = self.segment.add_server(installs=False)
        rules = blocks("docs/guides/relays.md", "Add the rules", "nft")[0].replace("192.0.2.50", backend.address).replace(":5432", ":8080")
        self.publish(first, "relayed", RELAY_VIP, "server1:15432,server3:15432")
        third.systemctl("stop", "nginx")
        self.wait_until_served_by(first, second)
        wait_until_saved(third)
        third.systemctl("stop", "ananta-agent")
        eventually(lambda: "host-dead" in first.anantactl("events").stdout, "the leader gives server3 up")
        third.systemctl("stop", *UNITS)
        cut_power(third, first, second)
        third.run("sh", "-ec", "nft -f -; sysctl -qw net.ipv4.ip_forward=1", stdin=rules)
        self.wait_until_served_by(third)
        self.wait_until_served_by(backend, vip=RELAY_VIP)

    def test_failing_probes_count_without_a_leader_after_the_clocks_have_jumped_and_returned(self):
        first, second = self.make_site(2)
        wait_until_saved(second)
        first.systemctl("disable", "--now", "ananta-manager")
        first.systemctl("stop", *UNITS)
        for server in (first, second):
            set_faults(server, "")
        cut_power(second, first)
        first.power_on()
        for days in (30, 0, -30, 0):
            self.wait_until_served_by(first, second)
            for server in (first, second):
                set_faults(server, f"clock={days * DAY_MS}")
            if days < 0:
                second.systemctl("restart", "ananta-agent")
            second.systemctl("stop", "nginx")
            self.wait_until_served_by(first)
            second.systemctl("start", "nginx")


@long_tier
class UpgradedServers(Site):
    def add_server(self):
        server = self.segment.add_server(installs=False)
        self.install_release(server)
        return server

    def install_release(self, server):
        server.install(*PACKAGES, build=os.path.dirname(build(LAST_RELEASE)))

    def test_the_saved_state_survives_an_upgrade_and_a_rollback(self):
        first, second = self.make_site(2)
        wait_until_saved(second)
        first.power_off()
        second.install()
        second.systemctl("restart", *UNITS)
        eventually(lambda: os.path.exists(second.path(BOOT_STATE)), "the new agent writes its boot state")
        cut_power(second)
        self.wait_until_served_by(second)

        first.power_on()
        self.wait_until_served_by(first, second)
        wait_until_saved(second)
        first.power_off()
        n_loads = second.journal().count("last-state-used")
        self.install_release(second)
        second.systemctl("restart", *UNITS)
        eventually(lambda: second.journal().count("last-state-used") > n_loads, "the old mux reads the new file")
        self.wait_until_served_by(second)
        self.assertNotIn("not-used", second.journal())


@long_tier
class Hosts(unittest.TestCase):
    VM, OTHER, VIP = "vm1-1", "vm1-2", "203.0.113.10"

    def start_vm(self, vm, interface):
        done = domains.hook(self.lab, "host1", vm, "prepare", domains.domain(dip(vm), self.lab.mac(vm), interface))
        self.assertEqual(done.stderr, "")

    def answers(self):
        return sorted(self.lab.http(self.VIP, 40)["answers"])

    def test_a_vm_gets_its_address_and_its_ports_back_only_by_its_start(self):
        lab = self.lab = Labs.make("c", managers=1, muxes=1, hosts=1, vms=2).up()
        self.addCleanup(lab.down)
        lab.anantactl("apply", "-f", "-", stdin=json.dumps({**document(self.VIP, endpoint([self.VM])), "snat": {"dips": [dip(self.VM), dip(self.OTHER)]}}))
        lab.wait_announced(self.VIP)
        self.start_vm(self.VM, "vm1")
        lab.spawn("client1", "python3", "-m", "http.server", "9000", "--directory", "/nonexistent")

        def can_call_out(vm):
            return lab.exec(vm, "curl", "--noproxy", "*", "-m", "2", "http://198.51.100.11:9000/", check=False).returncode == 0

        eventually(lambda: can_call_out(self.VM) and can_call_out(self.OTHER), "both VMs have ports")
        eventually(lambda: not lab.counters("host", "host1").get("boot_state_unsaved"), "the host has its state on disk")
        for node in ("mgr1", "host1"):
            lab.kill(node)
        shutil.rmtree(f"{lab.directory}/host1/state")
        lab.start("host1")
        eventually(lambda: "earlier_boot=1" in lab.log("host1"), "the agent uses its boot state")
        self.assertFalse(can_call_out(self.VM))
        self.start_vm(self.VM, "vm1")
        eventually(lambda: self.answers() == [self.VM] and can_call_out(self.VM), "the VM has its packets")
        self.assertFalse(can_call_out(self.OTHER))
        lab.start("mgr1")
        eventually(lambda: can_call_out(self.OTHER) and can_call_out(self.VM), "the leader's state holds")
