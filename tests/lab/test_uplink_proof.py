"""Muxes and agents find a link that loses long frames, name the direction, and raise no false alarm."""

import json
import pathlib
import unittest

from classes import in_ci, long_tier
from harness import Labs, document, endpoint, eventually

LOST = "long-frames-lost"
VIP = "203.0.113.10"
PROGRAMS = {"mux": "mux", "host": "agent"}


class ProofTest(unittest.TestCase):
    nodes = (("mux", "mux1"), ("host", "host1"))

    def up(self, *options, **sizes):
        self.lab = Labs.make("u", **{"managers": 1, "muxes": 1, "hosts": 1, "vms": 1, **sizes}).up(*options)
        self.addCleanup(self.lab.down)

    def lose(self, hook=None):
        """At the switch, `ingress` has the frames that the nodes send, and `egress` those that they receive."""
        ports = {node for _, node in self.nodes if hook}
        chains = "".join(f'chain {port} {{ type filter hook {hook} device "{port}" priority 0; meta length > 1450 drop; }}\n' for port in ports)
        self.lab.exec("fabric", "nft", "-f", "-", stdin=f"table netdev narrow\ndelete table netdev narrow\ntable netdev narrow {{\n{chains}}}\n")

    def filter_pings(self, node, rule):
        rules = "".join(f"{kind} type echo-request {rule};" for kind in ("icmp", "icmpv6") if rule)
        chain = f"chain c {{ type filter hook input priority 0; {rules} }}"
        self.lab.exec(node, "nft", "-f", "-", stdin=f"table inet pings\ndelete table inet pings\ntable inet pings {{\n{chain}\n}}\n")

    def doctor(self, kind, node, check="frames"):
        path = pathlib.Path(self.lab.directory, node, f"{PROGRAMS[kind]}.json")
        said = self.lab.exec(node, "env", "anantactl", "doctor", "--local", path, "-o", "json", check=False).stdout
        return [line for line in json.loads(said) if line["check"] == check]

    def uplink(self, kind, node):
        return self.lab.ask(kind, "show", node)["uplinks"][0]

    def wait_results(self, *wanted):
        for kind, node in self.nodes:
            eventually(lambda kind=kind, node=node: self.assertEqual([self.uplink(kind, node)[f] for f in ("ipv4", "ipv6")], [*wanted]) or True,
                       f"{kind} {node} reports {wanted}")

    def findings(self):
        return [found for found in self.lab.ask("status", check=False)["findings"] if found["what"] == LOST]

    def assert_doctor_says(self, result, words):
        for kind, node in self.nodes:
            lines = self.doctor(kind, node)
            self.assertEqual([(line["result"], words in line["text"]) for line in lines], [(result, True)] * 2, lines)

    def check_both_directions(self):
        self.wait_results("passed", "passed")
        self.assert_doctor_says("ok", "pass in both directions")
        for hook, words in (("ingress", "short packets reach the gateway"), ("egress", "only short ones arrive")):
            self.lose(hook)
            self.assert_doctor_says("warn", words)
        self.lose()
        self.wait_results("passed", "passed")
        eventually(lambda: not self.findings(), "the troubles are over")


class Dedicated(ProofTest):
    @in_ci
    def test_nodes_report_their_nic_and_doctor_finds_a_link_that_loses_long_frames(self):
        self.up("--driver", "af_xdp")
        self.wait_results("passed", "passed")
        metrics = self.lab.anantactl("metrics").stdout
        for kind, node in self.nodes:
            self.assertLessEqual({"name": "eth0", "driver": "veth", "mode": "af_xdp-copy", "link": "up", "speed_mbps": 10000, "mtu": 1600}.items(),
                                 self.uplink(kind, node).items())
            self.assertRegex(self.lab.anantactl(kind, "show", node).stdout, r"\neth0 +veth +af_xdp-copy +up +10000 +1600 +passed +passed ")
            self.assertIn(f'ananta_{kind}_uplink_proved{{{kind}="{node}",uplink="eth0",family="ipv6"}} 1', metrics)
        self.lose("egress")
        self.assertEqual([line["result"] for line in self.doctor("mux", "mux1")], ["warn", "warn"])

    @long_tier
    def test_each_driver_names_the_direction_of_the_loss(self):
        for driver in ("af_xdp", "af_packet"):
            self.up("--driver", driver)
            self.check_both_directions()
            self.lab.down()

    @long_tier
    def test_a_node_that_starts_on_such_a_link_serves_and_reports_it_until_it_is_mended(self):
        self.up()
        self.lab.apply(document(VIP, endpoint(["vm1-1"])))
        self.lab.exec("mgr1", "ip", "link", "set", "eth0", "mtu", 1400)  # so that TLS still passes
        self.lose("ingress")
        for _, node in self.nodes:
            self.lab.restart(node)
        self.wait_results("lost-outbound", "lost-outbound")
        eventually(self.findings, "status has the trouble")
        self.assertIn('ananta_host_uplink_proved{host="host1",uplink="eth0",family="ipv4"} 0', self.lab.anantactl("metrics").stdout)
        eventually(lambda: self.lab.http(VIP, timeout=1)["answers"], "the VIP answers")
        self.lose()
        self.wait_results("passed", "passed")
        eventually(lambda: not self.findings(), "the troubles are over")

    @long_tier
    def test_gateways_that_answer_no_pings_or_few_or_in_fragments_raise_no_alarm(self):
        self.up()
        self.filter_pings("router1", "drop")
        self.assertIn("pass in both directions", self.doctor("mux", "mux1")[0]["text"])  # the manager has answered
        self.filter_pings("mgr1", "drop")
        self.assert_doctor_says("ok", "not proved")
        for rate in ("1/second burst 1", "5/second burst 1", "1/minute burst 2"):
            self.filter_pings("router1", f"limit rate over {rate} packets drop")
            self.assert_doctor_says("ok", "")
        self.filter_pings("router1", "")
        for address in ("10.0.0.31", "2001:db8:f::31", "10.0.0.101", "2001:db8:f::101"):
            self.lab.exec("router1", "ip", "route", "add", address, "dev", "eth0", "mtu", "lock", 1500)
        self.assert_doctor_says("ok", "not proved")
        self.assertNotIn(LOST, self.lab.anantactl("events").stdout)
        self.lab.configure("mux1", uplink={"interface": "eth0", "driver": "auto", "proof": False})
        eventually(lambda: self.assertEqual(self.uplink("mux", "mux1")["ipv4"], "off") or True, "the proof is off")

    @long_tier
    def test_zero_copy_serves_and_doctor_says_that_a_veth_has_none(self):
        self.up("--driver", "af_xdp")
        self.lab.apply(document(VIP, endpoint(["vm1-1"])))
        for kind, node in self.nodes:
            self.lab.configure(node, PROGRAMS[kind], uplink={"interface": "eth0", "zero_copy": True})
        self.wait_results("passed", "passed")
        eventually(lambda: self.lab.http(VIP, timeout=1)["answers"], "the VIP answers")
        self.assertEqual([line["result"] for line in self.doctor("mux", "mux1", "nic")], ["ok", "warn"])

    @long_tier
    def test_a_host_with_proxy_arp_joins_the_groups_of_its_vms(self):
        def has_group():
            return "ff02::1:ff00:11" in self.lab.exec("host1", "ip", "-6", "maddress", "show", "dev", "host0").stdout
        self.up()
        self.assertFalse(has_group())
        self.lab.configure("host1", "agent", proxy_arp=True)
        eventually(has_group, "the host has joined")
        self.lab.detach("vm1-1", "2001:db8:1:1::11")
        eventually(lambda: not has_group(), "the host has left")


@long_tier
class Shared(ProofTest):
    nodes = (("mux", "server1"), ("host", "server1"))

    def test_both_programs_of_a_server_name_the_direction_of_the_loss(self):
        self.up(muxes=0, hosts=0, servers=1, mtu=1500)
        self.check_both_directions()
        self.assertLessEqual({"name": "eth0", "mode": "shared", "mtu": 1500}.items(), self.uplink("host", "server1").items())
