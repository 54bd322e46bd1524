"""Two clusters on one routed network."""

import unittest

from harness import Labs, dip, document, endpoint, eventually

VIPS = {1: "203.0.113.10", 2: "203.0.113.140"}


class SideBySide(unittest.TestCase):
    def test_clusters_reach_each_other_and_one_outlives_the_other(self):
        lab = Labs.make("y", clusters=2, managers=1, muxes=1, hosts=1, vms=1)
        self.addCleanup(lab.down)
        lab.up()

        def whoami(node, vip):
            return lab.exec(node, "curl", "-sS", "--max-time", 60, f"http://{vip}/whoami").stdout.rpartition(":")[0]

        def publish(n, vip):
            lab.apply({**document(vip, endpoint([f"vm{n}-1"])), "snat": {"dips": [dip(f"vm{n}-1")]}}, node=f"mgr{n}")
            lab.wait_announced(vip, [f"mux{n}"])
            self.assertEqual(whoami("client1", vip), f"vm{n}-1 198.51.100.11")

        for n, vip in VIPS.items():
            publish(n, vip)
            self.assertEqual([row["name"] for row in lab.ask("host", "list", node=f"mgr{n}")], [f"host{n}"])
        self.assertEqual(whoami("vm1-1", VIPS[2]), f"vm2-1 {VIPS[1]}")
        self.assertEqual(whoami("vm2-1", VIPS[1]), f"vm1-1 {VIPS[2]}")
        foreign = lab.exec("mgr2", "env", f"ANANTA_TLS={lab.directory}/authority/operator-lab", "anantactl", "vip", "list", check=False)
        self.assertIn("authority", foreign.stderr)
        self.assertIn("different clusters", lab.lab("migrate", "vm1-1", "host2", check=False).stderr)

        for node in ("mgr1", "mux1", "host1"):
            lab.kill(node)
        self.assertEqual(whoami("client1", VIPS[2]), "vm2-1 198.51.100.11")
        publish(2, "203.0.113.141")
        eventually(lambda: lab.anantactl("status", node="mgr2"), "all is well in the second cluster")
