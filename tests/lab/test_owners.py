"""Addresses outlive the runs of their VMs, and pass from tenant to tenant. test_libvirt.py has the real libvirt."""

import json
import shutil
import unittest

import domains
from classes import lengthy
from harness import Labs, dip, document, endpoint, eventually

VM, OTHER, VIP = "vm1-1", "vm1-2", "203.0.113.10"
GROUP = {"group": "web", "tenant": "test", "rules": [{"direction": "in", "protocol": "tcp", "ports": 8080}]}


class Owners(unittest.TestCase):
    def setUp(self):
        self.lab = Labs.make("w", managers=1, muxes=1, hosts=1, vms=2).up()
        self.addCleanup(self.lab.down)
        self.lab.anantactl("apply", "-f", "-", stdin=json.dumps([GROUP, document(VIP, endpoint([VM, OTHER]))]))
        self.ctl(f"dip set {dip(VM)} --tenant test --groups web --wait")
        self.lab.wait_announced(VIP)
        self.xml = domains.domain(dip(VM), self.lab.mac(VM), "vm1")

    def ctl(self, line, **more):
        return self.lab.anantactl(*line.split(), **more)

    def hook(self, operation, name=VM, xml=None):
        done = domains.hook(self.lab, "host1", name, operation, xml or self.xml)
        return done.returncode, done.stderr

    def row(self, address=dip(VM)):
        return next(row for row in self.lab.ask("dip", "list", "--all") if row["dip"] == address)

    def wait_serving(self, *vms):
        def serve():
            outcome = self.lab.http(VIP, 40)
            return (sorted(outcome["answers"]), outcome["errors"]) == (list(vms), [])
        eventually(serve, f"{vms} serve")

    def test_a_vm_stops_and_starts_and_its_address_passes_to_another_tenant(self):
        self.assertIn(f'belongs to VM "{VM}"', self.ctl(f"vm stop {OTHER} host1 --dip {dip(VM)}", check=False).stderr)
        self.ctl(f"vm stop {VM} host1 --dip {dip(VM)} --wait")
        self.assertEqual((self.row()["state"], self.lab.ask("dip", "show", dip(VM))["groups"]), ("stopped", ["web"]))
        self.assertEqual(self.lab.replicas()[0]["counters"]["dips_stopped"], 1)
        self.assertIn(" stopped ", self.ctl("dip list").stdout)
        self.assertIn("its VM is stopped", self.ctl("status", check=False).stdout)
        self.wait_serving(OTHER)
        self.ctl(f"vm start {VM} host1 --dip {dip(VM)} --interface vm1 --wait")
        self.wait_serving(VM, OTHER)
        self.ctl(f"dip set {dip(VM)} --tenant bank --groups= --wait")
        self.wait_serving(OTHER)
        self.assertEqual(self.lab.replicas()[0]["counters"]["dips_disowned"], 1)
        self.assertIn("it has another owner", self.ctl("status", check=False).stdout)
        self.assertEqual(self.row()["vips"], [])
        self.ctl(f"dip set {dip(OTHER)} --tenant cafe")
        self.assertEqual(self.lab.ask("status", check=False)["foreign_dips"], [{"vip": VIP, "tenant": "test", "dip": dip(OTHER), "owner": "cafe"}])

    @lengthy
    def test_the_hook_takes_any_name_and_no_unknown_metadata(self):
        spare = domains.domain("10.1.1.50", "02:00:00:00:00:50", "vnet0")
        for old, new, cause in (("<a:dip", "<dip", "prefix"), ("<a:dip", "<a:dips", "<dips>"), ("libvirt:1", "libvirt:2", "libvirt:2"),
                                ("<a:dip", '<a:dip group="db"', "group"), ("<a:vm", '<a:vm groups="db"', "groups"), ("<a:dip", "db<a:dip", "no text"),
                                ("/></a:vm>", "><a:groups/></a:dip></a:vm>", "<groups>"), ("ethernet", "bridge", "not bridge")):
            code, said = self.hook("prepare", "spare", spare.replace(old, new))
            self.assertTrue(code == 1 and cause in said, (new, said))
        names = set()
        for name in ("Windows Server 2022", "Windows+Server+2022", "--help", "数据库" * 20):
            for operation in ("migrate", "prepare", "release"):  # an offline migration, and a run
                self.assertEqual(self.hook(operation, name, spare), (0, ""))
            self.assertEqual(self.row("10.1.1.50")["state"], "stopped")
            names.add(self.row("10.1.1.50")["vm"])
            self.ctl(f"host detach . --dip 10.1.1.50 --agent-socket {self.lab.directory}/host1/agent.sock")
        self.assertEqual(len(names), 4)
        self.assertIn(f'as VM "{VM}"', self.hook("prepare", "clone")[1])
        self.assertEqual((self.hook("release", "clone")[0], self.row()["state"]), (0, "attached"))

    def test_starts_without_a_leader_outlast_the_agent_and_a_refused_one_is_reported(self):
        spare = domains.domain("10.1.1.50", "02:00:00:00:00:50", "vnet0")
        for operation in ("prepare", "release"):
            self.assertEqual((self.hook(operation), self.hook(operation, "spare", spare)), ((0, ""), (0, "")))
        self.ctl("host detach host1 --dip 10.1.1.50")
        self.ctl("host attach host1 --dip 10.1.1.50 --name next --interface vnet1")
        for node in ("mgr1", "host1"):
            self.lab.kill(node)
        shutil.rmtree(f"{self.lab.directory}/host1/state")
        self.lab.start("host1")
        eventually(lambda: self.ctl(f"vm stop none . --dip 10.1.1.99 --agent-socket {self.lab.directory}/host1/agent.sock"), "the agent answers")
        self.assertEqual((self.hook("prepare", "spare", spare), self.hook("prepare")), ((0, ""), (0, "")))
        self.lab.restart("host1")
        self.lab.start("mgr1")
        self.wait_serving(VM, OTHER)
        self.assertEqual((self.row()["groups"], self.row("10.1.1.50")["vm"]), (["web"], "next"))
        self.assertIn("start-refused", [finding["what"] for finding in self.lab.ask("status", check=False)["findings"]])
        self.assertEqual(self.lab.counters("host", "host1")["changes_deferred"], 1)
        self.assertEqual(self.hook("release", "spare", spare), (0, ""))
        eventually(lambda: self.ctl("status"), "all is well")
