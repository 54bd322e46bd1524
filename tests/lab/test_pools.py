"""A VIP with an address from a pool carries traffic like any other."""

import json

from harness import LabTest, endpoint


class Pools(LabTest):
    def create(self):
        named = {"name": "lab/web", "pool": "lab", "tenant": "test", "endpoints": [endpoint(["vm1-1"])]}
        return self.lab.ask("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(named))["vip"]

    def test_a_named_vip_answers_and_returns_to_its_address(self):
        self.lab.anantactl("pool", "create", "lab", self.vip)
        self.addCleanup(self.lab.anantactl, "pool", "delete", "lab")
        self.addCleanup(self.lab.anantactl, "vip", "delete", self.vip, check=False)
        self.assertEqual(self.create(), self.vip)
        self.lab.anantactl("vip", "delete", "lab/web", "--wait")
        self.assertEqual(self.create(), self.vip)
        self.lab.wait_announced(self.vip)
        self.assert_answers(self.lab.http(self.vip), ["vm1-1"])

    def test_a_pool_cannot_contain_a_gateway(self):
        refusal = self.lab.anantactl("pool", "create", "wide", "10.0.0.0/8", check=False)
        self.assertIn("is a gateway of", refusal.stderr)
