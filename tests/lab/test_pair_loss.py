"""One of two servers is lost just after the leader or an operator has decided against the other."""

import re
import time
import unittest

from bare_machines import POOL, Segment
from classes import long_tier
from harness import eventually
from test_bare_site import Held, report, wait_for_answers

ROLE = "/var/lib/nginx/body/primary"
VIPS = {"192.0.2.241": "--when-all-down refuse", "192.0.2.242": "--when-all-down withdraw", "192.0.2.243": "--when-all-down refuse --serve holder"}
N = 10
# The hellos often win the race against the probes and the managers. This makes sure of it.
HELLOS_FIRST = """table bridge race {
  set late { type ifname; flags timeout; elements = { "server1" timeout 1500ms }; }
  chain frames { type filter hook forward priority 0; iifname @late meta l4proto { 4, 41 } drop; iifname @late tcp sport 7400 drop; }
}"""


class PairLoss(unittest.TestCase):
    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.leader, self.standby = self.segment.add_server(), self.segment.add_server()
        self.leader.anantactl("init", "--pool", POOL)
        self.standby.run(*re.search(r"anantactl join .*", self.leader.anantactl("token", "create").stdout)[0].split())
        self.leader.run("touch", ROLE)
        for number, (address, options) in enumerate(VIPS.items()):
            self.leader.anantactl("vip", "create", f"db{number}", "--address", address, "--port", "80:8080", "--to", "server1,server2",
                                  "--probe", "http/files/primary", *options.split(), check=False)
        self.wait_for(self.leader)

    def answers(self, *addresses):
        return self.segment.remote.run("curl", "-s", "--parallel", "--parallel-immediate", "--max-time", "1", "--header", "Connection: close",
                                       *(f"http://{address}/[1-{N}]" for address in addresses), check=False).stdout.split()

    def wait_for(self, server):
        began = time.monotonic()
        eventually(lambda: self.assertEqual(self.answers(*VIPS), [server.name] * N * len(VIPS)) is None, f"{server.name} answers all clients")
        return time.monotonic() - began

    def wait_for_refusals(self):
        for address in (address for address, options in VIPS.items() if "refuse" in options):
            eventually(lambda address=address: self.segment.remote.run("curl", "-s", "--max-time", "1", address, check=False).returncode == 7,
                       f"{address} refuses its clients")

    @long_tier
    def test_without_a_leader_the_standby_serves_exactly_while_it_is_the_primary(self):
        self.leader.run("rm", ROLE)
        self.wait_for_refusals()
        self.leader.power_off()
        self.wait_for_refusals()
        self.standby.run("touch", ROLE)
        report(f"clients reach the standby {self.wait_for(self.standby):.1f} s after its promotion")
        self.standby.power_off()
        self.standby.power_on()
        self.wait_for(self.standby)
        held = self.enterContext(Held([self.segment.remote], list(VIPS), 5))
        held.read("at their start")
        self.leader.power_on()
        eventually(lambda: self.leader.ask("mux", "show", "server2")["state"] == "announcing", "the standby has its leader back")
        self.wait_for(self.standby)
        held.assert_whole("the leader has returned with its old state")
        self.leader.power_off()
        self.standby.run("rm", ROLE)
        self.wait_for_refusals()

    @long_tier
    def test_a_drained_server_serves_while_the_other_is_lost(self):
        self.standby.run("touch", ROLE)
        for drained, other in ((self.standby, self.leader), (self.leader, self.standby)):
            self.leader.anantactl("host", "drain", drained.name)
            self.leader.anantactl("mux", "drain", drained.name, "--wait")
            self.wait_for(other)
            other.power_off()
            report(f"the drained {drained.name} serves {self.wait_for(drained):.1f} s after the loss")
            other.power_on()
            self.wait_for(other)
            self.leader.anantactl("mux", "drain", drained.name, "--wait")
            for role in ("host", "mux"):
                self.leader.anantactl(role, "undrain", drained.name)


@long_tier
class LeaderReturns(unittest.TestCase):
    def test_a_leader_that_was_cut_off_resets_no_connection_of_the_server_that_it_took_for_dead(self):
        """Its mux takes its VIPs back at the first hello, before a probe or the managers have found the other server.

        An agent is patient with an unknown connection, unless it remembers an earlier one from the same port. So the client has few ports.
        """
        segment = self.enterContext(Segment())
        segment.client.run("sysctl", "-qw", "net.ipv4.ip_local_port_range=40000 40399", "net.ipv4.tcp_max_tw_buckets=0")
        leader, survivor = segment.add_server(), segment.add_server()
        leader.anantactl("init", "--pool", POOL)
        survivor.join(leader)
        vip = "192.0.2.240"
        leader.anantactl("vip", "create", "web", "--address", vip, "--port", "80:8080", "--to", "server1,server2", "--wait")
        wait_for_answers(segment.client, vip, segment.servers)
        eventually(lambda: segment.holder_of(vip) is leader, "the leader holds the VIP")
        with Held([segment.client], [vip], 100) as earlier:
            earlier.read("at their start")
        with segment.partition(leader):
            wait_for_answers(segment.client, vip, [survivor])
            eventually(lambda: "dead" in leader.anantactl("host", "list").stdout, "the leader takes the survivor for dead", 90)
            held = self.enterContext(Held([segment.client], [vip], 100))
            held.read("at their start")
            segment.switch.run("nft", "-f", "-", stdin=HELLOS_FIRST)
        wait_for_answers(segment.client, vip, segment.servers)
        held.assert_whole("the leader has returned")
