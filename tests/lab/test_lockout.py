"""Nodes that were removed, revoked or replaced boot again with their disks as they were. They must attract no traffic."""

import shutil
import unittest

from classes import in_ci, long_tier
from harness import Labs, dip, document, endpoint, eventually

ROUTED = "203.0.113.50"
ON_SEGMENT = [f"10.0.0.{n}" for n in range(240, 244)]
MUX1, MANAGER = "10.0.0.31", "10.0.0.11"


class LockoutTest(unittest.TestCase):
    def setUp(self):
        self.lab = Labs.make("3", managers=1, muxes=2, hosts=2, vms=1)
        self.addCleanup(self.lab.down)
        self.lab.up("--host-bgp")
        self.lab.apply(document(ROUTED, endpoint(["vm1-1"])))
        for vip in ON_SEGMENT:
            self.lab.apply({**document(vip, endpoint(["vm1-1"])), "announce": "segment"})
        self.lab.wait_announced(ROUTED)
        eventually(self.host2_announces, "host2 announces its DIP")
        eventually(lambda: (mux := self.lab.ask("mux", "show", "mux2"))["counters"]["saved_version"] == mux["version"], "mux2 has saved")
        self.lab.wait_saved("host2")
        for node in "mux2", "host2":
            self.lab.kill(node)
        self.lab.wait_announced(ROUTED, ["mux1"])
        eventually(lambda: not self.host2_announces(), "the router misses host2")

    def host2_announces(self):
        return "10.0.0.102" in self.lab.exec("router1", "ip", "route", "show", dip("vm2-1")).stdout

    def change(self, *words):
        """The leader refuses a removal until it misses the node."""
        eventually(lambda: self.lab.anantactl(*words, check=False).returncode == 0, " ".join(words))

    def stop_manager(self):
        version = self.lab.replicas()[0]["version"]
        eventually(lambda: self.lab.ask("mux", "show", "mux1")["version"] >= version, "mux1 has all changes")
        self.lab.kill("mgr1")

    def remove_both(self):
        self.change("mux", "remove", "mux2")
        for row in self.lab.ask("dip", "list"):
            if row["host"] == "host2":
                self.change("host", "detach", "host2", "--dip", row["dip"])
        self.change("host", "remove", "host2")

    def revoke_both(self):
        for identity in "mux/mux2", "agent/host2":
            self.change("pki", "revoke", identity)

    def boot_both(self, source):
        """Returns when both have heard from `source` that they are out, and have BGP sessions over which they could announce."""
        if source == MANAGER:
            rules = "table bridge deaf {\nchain c { type filter hook forward priority 0; udp dport 7406 drop; }\n}\n"
            self.lab.exec("fabric", "nft", "-f", "-", stdin=rules)
        for node in "mux2", "host2":
            self.lab.start(node)
        eventually(lambda: f"event=locked-out source={source}" in self.lab.log("host2"), "host2 learns that it is out")
        eventually(lambda: "event=last-state-used" in self.lab.log("mux2"), "mux2 has loaded its saved state")
        if source == MUX1:
            eventually(lambda: f"event=locked-out source={source}" in self.lab.log("mux2"), "mux2 learns that it is out")
        for node in "mux2", "host2":
            eventually(lambda: "Established" in self.lab.birdc(node, "show", "protocols", check=False), f"{node} has a session")

    def assert_only_members_serve(self):
        self.assertIn("state=fenced announced=0", self.lab.log("mux2"))
        self.lab.exec("router1", "ip", "neigh", "flush", "to", "10.0.0.240/29")
        for vip in ROUTED, *ON_SEGMENT:
            self.assertEqual(self.lab.http(vip, 4), {"answers": {"vm1-1": 4}, "errors": []})
        self.assertEqual(self.lab.routes(ROUTED), ["mux1"])
        eventually(lambda: not self.host2_announces(), "host2 announces nothing")

    @in_ci
    def test_removed_nodes_learn_it_from_a_mux_and_return_when_they_are_admitted(self):
        self.remove_both()
        self.stop_manager()
        self.boot_both(MUX1)
        self.assert_only_members_serve()
        self.lab.start("mgr1")
        for identity in "mux/mux2", "agent/host2":
            self.change("pki", "admit", identity)
        self.lab.wait_announced(ROUTED)
        eventually(lambda: self.lab.attach("vm2-1", check=False).returncode == 0, "host2 is back")
        eventually(self.host2_announces, "host2 announces its DIP")
        eventually(lambda: self.lab.counters("mux", "mux1").get("membership_denials", 0) > 0,
                   "mux1 is connected again and has counted its denials")

    @long_tier
    def test_removed_nodes_learn_it_from_a_manager_and_remember_it(self):
        self.remove_both()
        self.boot_both(MANAGER)
        self.assert_only_members_serve()
        for node in "mgr1", "mux1", "mux2":
            self.lab.kill(node)
        self.lab.start("mux2")
        eventually(lambda: self.lab.log("mux2").count("state=fenced announced=0") == 2, "mux2 stays out while nobody answers")

    @long_tier
    def test_revoked_nodes_learn_it_from_a_mux(self):
        self.revoke_both()
        self.stop_manager()
        self.boot_both(MUX1)
        self.assert_only_members_serve()

    @long_tier
    def test_nodes_whose_names_have_new_certificates_stay_out(self):
        authority = shutil.copytree(f"{self.lab.directory}/authority", f"{self.lab.directory}/copy")  # the nodes keep their old files
        self.revoke_both()
        for identity in "mux/mux2", "agent/host2":
            self.lab.anantactl("pki", "issue", identity, "--authority", authority)
            self.lab.anantactl("pki", "admit", identity, "-f", f"{authority}/{identity.replace('/', '-')}/tls.crt")
        self.boot_both(MANAGER)
        self.assert_only_members_serve()
