"""Two servers behind the filters of a hypervisor or a provider, and a server whose own firewall stops its clients."""

import collections
import json
import re
import sys
import time
import unittest

from bare_machines import POOL, POOL6, Segment
from classes import in_ci, long_tier
from harness import TOOLS, eventually
from surroundings import NO_TUNNELS, stateful_rules
from test_bare_site import VIP6, Held, bracketed, report

VIP = "192.0.2.240"
N = 30


class FilteredSite(unittest.TestCase):
    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.first, self.second = self.servers = self.segment.add_server(), self.segment.add_server()
        self.first.anantactl("init", "--pool", f"{POOL},{POOL6}")
        self.invitation = re.search(r"anantactl join .*", self.first.anantactl("token", "create").stdout)[0].split()

    def join(self):
        """Returns all that it has printed. It can be repeated."""
        done = self.second.run(*self.invitation)
        return done.stdout + done.stderr

    def publish(self, address=VIP):
        self.first.anantactl("vip", "create", "web" if address == VIP else "web6", "--address", address, "--port", "80:8080", "--to", "server1,server2")

    def answers(self, address=VIP):
        """How many of N new connections each server answers."""
        return collections.Counter(self.segment.remote.run("curl", "-s", "--parallel", "--parallel-immediate", "--max-time", "2", "--header",
                                                           "Connection: close", f"http://{bracketed(address)}/[1-{N}]", check=False).stdout.split())

    def wait_for(self, *servers):
        def are_all_answered():
            answers = self.answers()
            assert answers.total() == N and set(answers) == {server.name for server in servers}, answers
            return True

        began = time.monotonic()
        eventually(are_all_answered, "all clients are answered")
        return time.monotonic() - began

    def measure_outage(self):
        began = time.time()
        done = self.segment.remote.run(sys.executable, f"{TOOLS}/attempts.py", f"{VIP}:80", "--interval", "0.1", "--seconds", "12", "--patience", "3")
        failed = json.loads(done.stdout.splitlines()[-1])["failed"]
        return f"ten connections a second stop failing after {max(at for at, _, _ in failed) - began:.1f} s"

    def holder_and_other(self):
        holder = re.search(r"(server\d) answers", self.first.anantactl("vip", "show", "web").stdout)[1]
        return self.servers if holder == self.first.name else self.servers[::-1]

    def follow_doctor(self):
        self.first.run(*re.search(r"`(anantactl vip set [^`]*)`", self.first.anantactl("doctor", check=False).stdout)[1].split(), "--wait")
        eventually(lambda: self.first.anantactl("doctor"), "doctor finds nothing")

    def hold(self):
        held = self.enterContext(Held([self.segment.remote], [VIP], 20))
        held.read("at their start")
        return held

    def add_stateful_firewalls(self):
        self.segment.switch.run("sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1")
        self.segment.switch.run("nft", stateful_rules([server.mac for server in self.servers]))

    @in_ci
    def test_behind_stateful_firewalls_one_command_that_the_product_names_serves_all_clients(self):
        self.add_stateful_firewalls()
        self.assertRegex(self.join(), "warning: a stateful firewall .* `--serve holder`")
        self.publish()
        holder, other = self.holder_and_other()
        for command in ("doctor", "check web:80"):  # before any client has failed
            done = other.anantactl(*command.split(), check=False)
            self.assertEqual((done.returncode, f"vip set {VIP} --serve holder" in done.stdout), (5, True), done.stdout)
        self.wait_for(holder)  # the other backend is ejected
        eventually(lambda: "--serve holder" in self.first.anantactl("-o", "json", "status", check=False).stdout, "the finding names the field")
        self.follow_doctor()
        self.wait_for(holder)
        other.anantactl("check", "web:80")

        holder.systemctl("stop", "nginx")
        self.wait_for(other)
        held = self.hold()
        holder.systemctl("start", "nginx")
        eventually(lambda: holder.ask("mux", "show", holder.name)["counters"]["segment_vips_unserved"] == 0, "the former holder could serve")
        self.wait_for(other)
        held.assert_whole("the former holder stands by")

    @long_tier
    def test_without_tunnels_the_address_follows_the_service_and_outlives_its_holder(self):
        self.segment.switch.run("nft", NO_TUNNELS)
        self.assertRegex(self.join(), "warning: the network drops the tunnels .* `--serve holder`")
        self.publish()
        holder, other = self.holder_and_other()
        holder.systemctl("stop", "nginx")
        report(f"the other server answers after {self.wait_for(other):.1f} s")
        holder.systemctl("start", "nginx")
        self.wait_for(holder)
        self.follow_doctor()
        held = self.hold()
        for program in ("ananta-mux", "ananta-agent"):
            holder.systemctl("restart", program)
            self.wait_for(holder)
            held.assert_whole(f"{program} has restarted")
        holder.power_off()
        self.wait_for(other)
        held.ask()
        self.assertRegex(str(held.broken), "(?i)reset")

    @long_tier
    def test_with_tunnels_connections_outlive_each_change_of_the_field_and_of_the_holder(self):
        self.join()
        self.publish()
        holder, other = self.holder_and_other()
        groups = [self.hold()]
        for command, servers in (("vip set web --serve holder", [holder]), (f"mux drain {holder.name}", [other]), ("vip set web --serve all", self.servers)):
            self.first.anantactl(*command.split(), "--wait")
            self.wait_for(*servers)
            for server in servers:
                def count_opened(server=server):
                    self.answers()
                    return server.ask("host", "show", server.name)["counters"]["cache_opened"]

                before = count_opened()
                eventually(lambda before=before, count=count_opened: count() > before + N, "the kernel opens connections")
            groups.append(self.hold())
            for held in groups:
                held.assert_whole(command)

    @long_tier
    def test_a_server_whose_firewall_stops_clients_is_out_although_its_probe_passes_and_comes_back(self):
        self.join()
        self.publish()
        for server, other, action in ((self.second, self.first, "drop"), (self.first, self.second, "reject")):
            self.wait_for(*self.servers)
            server.run("nft", f"table inet own {{ chain in {{ type filter hook input priority 0; ip saddr 198.51.100.0/24 {action}; }}; }}")
            report(f"with `{action}`, {self.measure_outage()}")
            self.wait_for(other)
            self.assertIn("outside clients fail", other.anantactl("check", "web:80", check=False).stdout)
            server.run("nft", "delete table inet own")
        self.wait_for(*self.servers)
        eventually(lambda: self.first.anantactl("status"), "all is well")

    @long_tier
    def test_the_tests_of_the_network_tell_the_filters_apart(self):
        self.assertNotRegex(self.join(), "--serve|could not be tested")
        self.publish(VIP6)
        router, switch = self.segment.router, self.segment.switch
        for node, family, rule, words in ((router, "inet", "ct state invalid drop", "router's own firewall"),
                                          (router, "inet", "iif eth0 oif eth0 drop", "no router sends"),
                                          (switch, "bridge", f"ether saddr {self.second.mac} ip saddr != {self.second.address} drop", "source filter")):
            node.run("nft", f"table {family} trial {{ chain frames {{ type filter hook forward priority 0; {rule}; }}; }}")
            self.assertIn(words, self.join())
            self.second.anantactl("check", "web6:80")
            node.run("nft", f"delete table {family} trial")
        self.add_stateful_firewalls()
        self.follow_doctor()
        eventually(lambda: list(self.answers(VIP6).values()) == [N], "one server answers all clients over IPv6")
