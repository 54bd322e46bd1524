"""`anantactl check`, run by a client: it names why a VIP's connections fail."""

import json
import os

from classes import lengthy
from harness import LabTest, dip, dip6, document, endpoint, eventually, in_url

BOTH_DIPS = ("--count", 24)  # they all go to one of two DIPs once in 8 million runs
PATIENT = ("--seconds", 60)  # where every connection gets an answer
SILENT = ("--count", 1, "--seconds", 1)  # where none reaches a mux


def causes(said):
    return {(path["dip"], path["cause"]) for path in said["paths"]}


class Checked(LabTest):
    def check(self, vip, *more):
        done = self.lab.anantactl("-o", "json", "check", f"{in_url(vip)}:80", *more, node="client1", check=False)
        self.assertIn(done.returncode, (0, 5), done.stderr)
        said = json.loads(done.stdout)
        self.assertEqual(said["well"], done.returncode == 0)
        return said

    def publish(self, vip, *endpoints, **more):
        """Returns when all muxes and agents have it."""
        self.addCleanup(self.lab.anantactl, "vip", "delete", vip, check=False)
        self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps({**document(vip, *endpoints), **more}))

    def filter(self, node, chain, rule):
        self.lab.exec(node, "nft", f"add table ip checked; add chain ip checked c {{ {chain}; }}; add rule ip checked c {rule}")
        self.addCleanup(self.lab.exec, node, "nft", "delete table ip checked")

    def viewer(self):
        authority = f"{self.lab.directory}/authority"
        if not os.path.exists(f"{authority}/viewer-checker"):
            self.lab.anantactl("pki", "issue", "viewer/checker", "--authority", authority)
        return "--tls", f"{authority}/viewer-checker"

    def test_one_wrong_port_is_found_behind_nat_and_over_udp(self):
        self.lab.serve("vm1-1", "udp-echo", 8080, "vm1-1")
        self.filter("client1", "type nat hook postrouting priority 100", f"ip daddr {self.vip} ip protocol tcp snat to {self.client}:10000-19999")
        web = endpoint(["vm1-1", "vm2-1"])
        web["dips"][1]["port"] = 9
        self.publish(self.vip, web)
        self.publish(self.vip6, endpoint(["vm1-1"], protocol="udp", family=6))
        self.lab.wait_announced(self.vip)
        self.lab.wait_announced(self.vip6)
        self.assertEqual(causes(self.check(self.vip, *BOTH_DIPS, *PATIENT)), {(f"{dip('vm1-1')}:8080", None), (f"{dip('vm2-1')}:9", "port-closed")})
        self.assertEqual(causes(self.check(self.vip6, "--count", 2, *PATIENT)), {(f"[{dip6('vm1-1')}]:8080", None)})
        events = self.lab.anantactl("events", "--vip", self.vip6).stdout
        self.assertIn(f"at {len(self.lab.all_muxes()) + 1} muxes and hosts", events)
        alone = self.check(self.vip6, "--protocol", "udp", "--count", 1, *PATIENT, "--managers", "127.0.0.1:1", "--timeout", 1)
        self.assertEqual((alone["succeeded"], alone["captured"]), (1, False))

    @lengthy
    def test_a_group_and_a_source_filter_are_found_with_and_without_a_capture(self):
        group = {"group": "checked", "tenant": "test", "rules": [{"direction": "in", "protocol": "tcp", "ports": 80}]}
        self.lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps(group))
        self.addCleanup(self.lab.anantactl, "group", "delete", "test/checked")
        self.lab.anantactl("dip", "set", dip("vm2-1"), "--tenant", "test", "--groups", "checked", "--wait")
        self.addCleanup(self.lab.anantactl, "dip", "set", dip("vm2-1"), "--tenant", "", "--groups", "", "--wait")
        self.publish(self.vip, endpoint(["vm1-1", "vm2-1"]))
        self.lab.wait_announced(self.vip)
        self.filter("router1", "type filter hook forward priority 0", f"ip saddr {self.vip} drop")
        viewer = self.lab.spawn("client1", "anantactl", "-o", "json", "check", f"{self.vip}:80", *BOTH_DIPS, *self.viewer())
        want = {(f"{dip('vm1-1')}:8080", "no-way-back"), (f"{dip('vm2-1')}:8080", "security-group")}
        self.assertEqual(causes(self.check(self.vip, *BOTH_DIPS)), want)
        self.assertLessEqual(want, causes(json.loads(viewer.communicate()[0])))

    def test_an_egress_limit_is_named(self):
        self.lab.anantactl("dip", "set", dip("vm3-2"), "--egress-pps", 1, "--wait")
        self.addCleanup(self.lab.anantactl, "dip", "set", dip("vm3-2"), "--egress-pps", 0, "--wait")
        self.publish(self.vip, endpoint(["vm3-2"]))
        self.lab.wait_announced(self.vip)
        self.assertIn((f"{dip('vm3-2')}:8080", "egress-limit"), causes(self.check(self.vip, "--count", 40, "--seconds", 2)))

    def test_a_vip_outside_the_prefix_list_has_had_no_packet(self):
        vip = "192.0.2.77"
        self.publish(vip, endpoint(["vm1-1"]))
        self.assertEqual(causes(self.check(vip, *SILENT)), {(None, "route-not-accepted")})
        for words in (("status",), ("vip", "list"), ("vip", "show", vip)):
            eventually(lambda: "no packets" in self.lab.anantactl(*words, check=False).stdout, f"all muxes answer {words}")
        eventually(lambda: self.lab.ask("vip", "show", vip, "--verbose")["status"]["traffic"]["no_packets"], "the JSON of vip show says so")
        eventually(lambda: vip in (row["vip"] for row in self.lab.ask("vip", "list", "--verbose") if row["status"]["health"]["no_packets"]),
                   "the JSON of vip list says so")

    def test_a_limit_a_lost_route_and_a_black_hole(self):
        self.publish(self.vip, endpoint(["vm1-1"]), limits={"pps": 1})
        self.lab.wait_announced(self.vip)
        self.assertIn((None, "limit"), causes(self.check(self.vip, "--seconds", 1)))
        self.assertTrue(self.lab.ask("explain", self.client, f"{self.vip}:80")["over_limits"])
        self.lab.exec("router1", "ip", "rule", "add", "to", self.vip, "unreachable")
        self.addCleanup(self.lab.exec, "router1", "ip", "rule", "del", "to", self.vip, "unreachable")
        self.assertEqual(causes(self.check(self.vip, *SILENT)), {(None, "route-lost")})
        self.lab.anantactl("vip", "blackhole", self.vip)
        self.assertEqual(causes(self.check(self.vip, *SILENT)), {(None, "blackholed")})
        self.assertRegex(self.lab.anantactl("vip", "list").stdout, rf"{self.vip} .* withdrawn")
        self.assertIn(f'ananta_vip_away{{vip="{self.vip}",how="withdrawn"}} 1', self.lab.anantactl("metrics").stdout)

    def test_wrong_arguments_are_refused(self):
        place = f"{self.vip}:80"
        for arguments, code, words in (((place,), 1, "is not configured"), ((self.vip,), 2, "a VIP and a port"), ((place, "--count", 101), 2, "1 to 100"),
                                       ((place, "--protocol", "icmp"), 2, "tcp or udp"), ((place, "--client", self.client6), 2, "different families")):
            done = self.lab.anantactl("check", *arguments, check=False)
            self.assertEqual((done.returncode, done.stdout), (code, ""), done.stderr)
            self.assertIn(words, done.stderr)
