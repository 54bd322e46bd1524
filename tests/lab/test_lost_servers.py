"""The guide to lost servers, as it is printed: recover, replace, restore, and reset a clone."""

import json
import re
import shlex
import shutil
import subprocess
import unittest

from bare_machines import POOL, Segment
from classes import in_ci, long_tier, on_shared_uplink
from guide import commands_of, section
from harness import eventually
from test_bare_site import VIP6, Held, wait_for_answers

PAGE = "docs/guides/recovery.md"
MAINTENANCE_PAGE = "docs/guides/maintenance.md"
VIP = "192.0.2.240"
CONNECTIONS = 100
UNITS = ("ananta-manager", "ananta-mux", "ananta-agent")


def follow(server, heading, block=0, page=PAGE, options=""):
    """Runs one of a section's commands. Those that only read do not count."""
    scripts = [command.script for command in commands_of(section(page, heading)) if not command.only_reads]
    return server.run("sh", "-ec", f"{scripts[block].rstrip()} {options}" if options else scripts[block], timeout_s=300)


def run_printed_join(server, done):
    return server.run(*shlex.split(re.search(r"anantactl join .*", done.stdout)[0]))


def copy_files(source, target, *paths):
    with subprocess.Popen(source.command("tar", "-c", "-C", "/", "--warning=none", *paths), stdout=subprocess.PIPE) as packing:
        subprocess.run(target.command("tar", "-x", "-C", "/"), stdin=packing.stdout, check=True)


def status(server):
    return server.anantactl("status", check=False).stdout


def manager_exit_code(server):
    return server.systemctl("show", "--value", "--property=ExecMainStatus", "ananta-manager").stdout.strip()


@on_shared_uplink
class Site(unittest.TestCase):
    def setUp(self):
        self.segment = self.enterContext(Segment())

    def add_server(self):
        return self.segment.add_server()

    def make_site(self, n, vips=(VIP,)):
        servers = [self.add_server() for _ in range(n)]
        servers[0].anantactl("init", "--pool", POOL)
        self.joins = [run_printed_join(server, servers[0].anantactl("token", "create")) for server in servers[1:]]
        for number, vip in enumerate(vips):
            targets = ",".join(f"{server.name}:8080" for server in servers)
            servers[0].anantactl("vip", "create", f"web{number}", "--port", "80", "--to", targets, "--address", vip)
            self.wait_until_served_by(*servers, vip=vip)
        return servers

    def wait_until_served_by(self, *servers, vip=VIP):
        wait_for_answers(self.segment.remote, vip, servers)

    def wait_until_well(self, server, n_managers):
        def is_well():
            server.anantactl("status")
            return len(server.ask("cluster", "status")["replicas"]) == n_managers

        eventually(is_well, f"the site is well, with {n_managers} managers")

    def hold_connections(self):
        held = self.enterContext(Held([self.segment.remote], [VIP], CONNECTIONS))
        held.read("at their start")
        return held

    def reinstall(self, server):
        """Boots an empty machine with the name and the addresses of one that is off."""
        shutil.rmtree(f"{server.directory}/disk")
        self.segment.set_up(server)

    def assert_console_works(self, server):
        """After an outage, the gateway refuses requests quickly until it has found the leader again."""
        link = server.ask("console")
        eventually(lambda: self.segment.client.run("curl", "-kfsS", f"{link['url']}/readyz"), "the gateway is ready")
        session = self.segment.client.run("curl", "-ksS", "--fail-with-body", "-H", f"Origin: {link['url']}", "--json", json.dumps({"code": link["code"]}),
                                          f"{link['url']}/v1/session")
        self.assertEqual(json.loads(session.stdout)["role"], "operator")


class LostServers(Site):
    @in_ci
    def test_the_second_of_two_servers_recovers_and_the_first_comes_back_without_a_second_cluster(self):
        first, second = self.make_site(2)
        self.assertIn("anantactl cluster recover", self.joins[0].stderr)
        held = self.hold_connections()
        first.power_off()
        self.assertIn("anantactl cluster recover", status(second))
        follow(second, "One of two servers is lost")
        second.anantactl("pool", "create", "later", "192.0.2.224/28")
        self.assert_console_works(second)
        held.assert_whole("the site is recovered", but=first.name)

        first.power_on()
        eventually(lambda: manager_exit_code(first) == "3", "the old manager exits")
        self.wait_until_served_by(first, second)
        eventually(lambda: "`anantactl rejoin` on server1" in status(second), "status names the command")
        follow(first, "One of two servers is lost", 1)
        self.wait_until_well(first, 2)
        first.anantactl("pool", "show", "later")
        held.assert_whole("the first server is back")

    @long_tier
    def test_the_first_manager_loses_its_data_and_rejoins_without_a_second_cluster(self):
        first, second, third = self.make_site(3)
        held = self.hold_connections()
        first.systemctl("stop", "ananta-manager")
        first.run("find", "/var/lib/ananta/manager/", "-mindepth", "1", "-delete")
        first.systemctl("start", "ananta-manager")
        for server in (first, second, third):
            eventually(lambda server=server: "anantactl rejoin" in status(server), f"status on {server.name} names the command")
            self.assertEqual(len(server.ask("vip", "list")), 1)
        follow(first, "A manager has lost its data")
        self.wait_until_well(first, 3)
        held.assert_whole("the first server has a new manager")

    @long_tier
    def test_two_servers_that_have_given_each_other_up_wait_for_an_operator(self):
        first, second = self.make_site(2)
        with self.segment.partition(first):
            second.anantactl("cluster", "recover")
            first.anantactl("cluster", "remove", "2")
            first.anantactl("pool", "create", "discarded", "192.0.2.224/28")
        for server in (first, second):
            eventually(lambda server=server: "`anantactl cluster keep 192.0.2.12:7400`" in status(server), f"status on {server.name} names the command")
        follow(first, "Two histories of one site")
        eventually(lambda: "event=history-saved" in first.journal(), "the manager that has yielded saves its state")
        self.assertIn(VIP, follow(first, "Two histories of one site", 1).stdout)
        run_printed_join(first, second.anantactl("token", "create"))
        self.wait_until_well(first, 2)
        self.assertNotIn("discarded", first.anantactl("pool", "list").stdout)
        self.wait_until_served_by(first, second)

    @long_tier
    def test_a_recovery_during_a_partition_leaves_one_cluster_afterwards(self):
        first, second = self.make_site(2)
        self.assertEqual(second.ask("cluster", "recover")["result"], "unchanged")
        with self.segment.partition(first):
            follow(second, "One of two servers is lost")
            first.anantactl("vip", "delete", VIP)
            for number in range(3):
                second.anantactl("pool", "create", f"later{number}", f"192.0.2.{200 + number}")
            for server in (first, second):
                eventually(lambda server=server: not json.loads(server.anantactl("status", "-o", "json", check=False).stdout)["well"], "a fault is reported")
        eventually(lambda: manager_exit_code(first) == "3", "the old manager exits")
        self.wait_until_well(second, 1)
        self.wait_until_served_by(first, second)
        second.systemctl("stop", "ananta-mux")
        self.wait_until_served_by(first, second)

    @long_tier
    def test_two_of_three_servers_come_back_after_a_recovery_and_form_no_cluster(self):
        first, second, third = self.make_site(3)
        for server in (first, second, third):
            server.power_off()
        third.power_on()  # without a leader, its manager has applied nothing
        eventually(lambda: "anantactl cluster recover" in status(third), "status names the command")
        follow(third, "One of two servers is lost")
        for server in (first, second):
            server.power_on()
        for server in (first, second):
            eventually(lambda server=server: manager_exit_code(server) == "3", f"the manager of {server.name} exits")
        self.wait_until_well(third, 1)
        self.wait_until_served_by(first, second, third)

    @long_tier
    def test_each_of_two_servers_is_replaced_with_the_same_or_new_addresses(self):
        first, second = self.make_site(2, (VIP, VIP6))
        held = self.hold_connections()
        self.assertIn("is running", second.anantactl("server", "replace", "server1", check=False).stderr)
        first.power_off()
        self.assertEqual(second.anantactl("server", "replace", "server1", check=False).returncode, 2)
        invitation = follow(second, "Replace a server")
        self.reinstall(first)
        run_printed_join(first, invitation)
        self.wait_until_served_by(first, second)
        self.wait_until_well(first, 2)
        held.assert_whole("the first server is replaced", but=first.name)

        first.power_off()
        advice = eventually(lambda: re.search(r"`(anantactl server replace [^`]*)`", status(second)), "status names the command")[1]
        third = self.add_server()
        run_printed_join(third, second.run(*advice.split()))
        for vip in (VIP, VIP6):
            self.wait_until_served_by(second, third, vip=vip)
        self.wait_until_well(third, 2)
        held.assert_whole("it is replaced again")

    @long_tier
    def test_the_first_of_three_servers_is_replaced_and_does_no_harm_when_it_boots_again(self):
        first, second, third = self.make_site(3)
        held = self.hold_connections()
        first.power_off()
        fourth = self.add_server()
        join = re.search(r"anantactl join .*", second.anantactl("token", "create").stdout)[0].split()
        self.assertIn("anantactl server replace server1", fourth.run(*join, "--name", "server1", check=False).stderr)
        self.assert_console_works(second)
        fourth.run(*re.search(r"anantactl join .*", follow(second, "Replace a server").stdout)[0].split(), "--name", "server1")
        self.wait_until_served_by(second, third, fourth)
        held.assert_whole("the first server is replaced", but=first.name)

        first.power_on()
        eventually(lambda: "manager-refuses" in first.journal("--boot"), "the old machine is refused")
        self.wait_until_served_by(second, third, fourth)
        self.assertNotIn("from the cluster", " ".join(first.ask("reset", "--yes")["changes"]))
        self.wait_until_well(fourth, 3)
        self.assertEqual([gateway["state"] for gateway in fourth.ask("gateway", "list")], ["connected"] * 3)
        held.assert_whole("the old machine has booted, and is reset")

    def lose_site(self):
        """Returns two dead servers, and a workstation that has the backup, the CA and a context."""
        first, second = self.make_site(2, (VIP, VIP6))
        workstation = self.add_server()
        workstation.anantactl("context", "import", "-f", "-", stdin=first.anantactl("context", "create", "alice").stdout)
        follow(first, "Keep two things elsewhere")
        copy_files(first, workstation, "root/safe")
        for server in (first, second):
            server.power_off()
        return first, second, workstation

    @long_tier
    def test_a_site_is_restored_on_machines_with_the_old_addresses(self):
        first, second, workstation = self.lose_site()
        for server in (first, second):
            self.reinstall(server)
        copy_files(workstation, first, "root/safe")
        for wrong in (("--restore", "/etc/hosts"), ("--authority", "/root/safe")):
            self.assertEqual(first.anantactl("init", *wrong, check=False).returncode, 2)
        self.assertEqual(first.run("ls", "/etc/ananta").stdout, "")
        self.assertEqual(follow(first, "Restore a site", options="--old-certificates keep").stderr, "")
        self.wait_until_served_by(first)
        self.assertIn("Nothing needs to change", follow(first, "Restore a site").stdout)
        run_printed_join(second, follow(first, "Restore a site", 1))
        for vip in (VIP, VIP6):
            self.wait_until_served_by(first, second, vip=vip)
        self.wait_until_well(workstation, 2)
        self.assert_console_works(first)

    @long_tier
    def test_a_site_is_restored_on_other_machines_with_only_the_key_of_its_ca(self):
        _, _, third = self.lose_site()
        third.run("sh", "-ec", "rm -r /root/.config/ananta /root/safe/authority/ca.crt; mv /root/safe/authority /etc/ananta/")
        self.assertIn("no ca.crt", third.anantactl("init", "--restore", "/root/safe/site.ananta", "--name", "server1").stderr)
        fourth = self.add_server()
        run_printed_join(fourth, follow(third, "Restore a site", 1))
        for vip in (VIP, VIP6):
            self.wait_until_served_by(third, fourth, vip=vip)
        self.wait_until_well(fourth, 2)

    @long_tier
    def test_a_clone_does_no_harm_and_becomes_a_server_of_its_own(self):
        first, second = self.make_site(2)
        held = self.hold_connections()
        clone = self.add_server()
        clone.run("sysctl", "-qw", "net.ipv4.ip_nonlocal_bind=1")
        for knows_mac in (True, False):  # the files of an old server may lack it
            copy_files(first, clone, "etc/ananta", "var/lib/ananta")
            if not knows_mac:
                clone.run("rm", "/etc/ananta/site.mac")
            clone.systemctl("enable", *UNITS)
            for unit in UNITS:
                self.assertNotEqual(clone.systemctl("start", unit, check=False).returncode, 0, unit)
            join = re.search(r"anantactl join .*", first.anantactl("token", "create").stdout)[0].split()
            self.assertIn("If it is a clone, run `anantactl reset`", clone.run(*join, check=False).stderr)
            follow(clone, "Clones", page=MAINTENANCE_PAGE)
            self.wait_until_well(first, 2)
            self.assertEqual(len(first.ask("gateway", "list")), 2)
            self.wait_until_served_by(first, second)
        self.assertNotIn("subscription-replaced", first.journal())
        clone.run(*join)
        self.wait_until_well(first, 3)
        held.assert_whole("the clone has joined")
