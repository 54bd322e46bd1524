"""The withdrawal of a VIP whose DIPs are all down, as the router sees it: by BGP in both families, and by ARP."""

from classes import in_ci, sharp
from harness import LabTest, document, endpoint, eventually

PROBE = {"type": "tcp", "port": 9600, "interval_ms": 100, "timeout_ms": 100, "up": 1, "down": 10}
ON_SEGMENT = "10.0.0.247"


@in_ci
class Withdrawal(LabTest):
    def is_answered(self):
        self.lab.exec("router1", "ip", "neigh", "flush", "to", ON_SEGMENT)
        return self.lab.exec("router1", "ping", "-c1", "-W0.3", ON_SEGMENT, check=False).returncode == 0

    def wait_for(self, is_announced):
        for vip in (self.vip, self.vip6):
            self.lab.wait_announced(vip, None if is_announced else [])
        eventually(lambda: bool(self.lab.ask("vip", "show", ON_SEGMENT)["status"]["held_by"]) == is_announced, "the muxes follow on the segment")
        eventually(lambda: self.is_answered() == is_announced, "so do their answers to ARP")

    def assert_shown(self):
        lab = self.lab
        self.assertTrue(lab.ask("vip", "show", self.vip)["status"]["withdrawn"])
        self.assertIn("down, withdrawn", lab.anantactl("vip", "list").stdout)
        self.assertIn("vip-withdrawn", [found["what"] for found in lab.ask("status", check=False)["findings"]])
        self.assertIn(f'ananta_vip_withdrawn{{vip="{self.vip}"}} 1', lab.anantactl("metrics").stdout)
        self.assertEqual(lab.ask("explain", self.client, f"{self.vip}:80")["announced_by"], [])

    def test_a_vip_is_announced_only_while_a_dip_is_healthy(self):
        lab = self.lab
        lab.serve("vm1-1", "tcp-echo", PROBE["port"])
        for vip in (self.vip, self.vip6, ON_SEGMENT):
            web = {**endpoint(["vm1-1", "vm2-1"], family=6 if ":" in vip else 4), "probe": PROBE}
            self.addCleanup(lab.anantactl, "vip", "delete", vip, check=False)
            lab.apply({**document(vip, web), "when_all_down": "withdraw", "announce": "segment" if vip == ON_SEGMENT else "bgp"})
        self.wait_for(True)
        lab.reap()
        self.wait_for(False)
        self.assert_shown()
        route = (self.vip, "via", "10.0.0.31", "metric", 999)
        lab.exec("router1", "ip", "route", "add", *route)
        try:
            self.assertEqual(lab.http(self.vip)["errors"], [], "a mux forwards what still reaches it")
        finally:
            lab.exec("router1", "ip", "route", "del", *route)
        lab.serve("vm2-1", "tcp-echo", PROBE["port"])
        self.wait_for(True)

    def test_vip_create_says_that_no_server_answers(self):
        self.addCleanup(self.lab.anantactl, "vip", "delete", self.vip)
        line = ("vip", "create", "dead", "--address", self.vip, "--port", 80, "--to", "vm1-1:9601", "--when-all-down", "withdraw")
        self.lab.anantactl(*line)
        eventually(lambda: self.lab.ask("vip", "show", "dead").get("status"), "the probe fails")
        done = self.lab.anantactl(*line)
        self.assertIn("dead is not served yet (down, withdrawn)", done.stdout)
        self.assertIn("tcp 9601: connection refused", done.stderr)


@sharp
class FirstProbes(LabTest):
    def test_vip_create_waits_for_a_probe_that_gets_no_answer(self):
        self.lab.exec("vm1-1", "nft", "table inet silent { chain c { type filter hook input priority 0; tcp dport 9602 drop; }; }")
        self.addCleanup(self.lab.exec, "vm1-1", "nft", "delete table inet silent")
        self.addCleanup(self.lab.anantactl, "vip", "delete", self.vip)
        done = self.lab.anantactl("vip", "create", "silent", "--address", self.vip, "--port", 80, "--to", "vm1-1:9602")
        self.assertIn("silent is not served yet", done.stdout)
        self.assertIn("tcp 9602", done.stderr)
