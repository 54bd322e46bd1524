"""An orchestrator's lists at the agent's socket, the commands for a whole VM, and the records of libvirt's hook of 0.7.0."""

import json
import pathlib
import unittest

import domains
from classes import lengthy
from harness import Labs, dip, dip6, document, endpoint, eventually

VM, VIP = "vm1-1", "203.0.113.10"


class VmLists(unittest.TestCase):
    maxDiff = None

    @lengthy
    def test_lists_start_rename_move_and_free_vms(self):
        self.lab = Labs.make("y", managers=1, muxes=1, hosts=2, vms=1).up()
        self.addCleanup(self.lab.down)
        self.ctl("settings set hosts.tenants=all")
        self.ctl("grant delete agent/host1")
        self.ctl("host set host1 --prefixes 10.1.1.0/28")
        self.delete_a_whole_vm()
        self.attach_and_rename()
        self.report_problems()
        self.refuse_faulty_lists()
        self.stop_on_the_new_host()
        self.mend_after_an_outage()
        self.fill_the_prefix()
        self.adopt_old_records()

    def ctl(self, line, **more):
        return self.lab.anantactl(*line.split(), **more)

    def sync(self, *vms, host="host1", code=0, complete=True, text=None):
        text = text or json.dumps({"orchestrator": "test", "complete": complete, "vms": vms})
        done = self.ctl(f"vm sync -f - -o json --agent-socket {self.lab.directory}/{host}/agent.sock", stdin=text, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout or "{}")

    def web(self, name="web", state="running", **nic):
        return {"id": "one", "name": name, "tenant": "test", "state": state, "nics": [{"mac": self.lab.mac(VM), "interface": "vm1", **nic}]}

    def place(self, name):
        shown = self.lab.ask("vm", "show", name)
        return shown["host"], shown["state"], [row["dip"] for row in shown["addresses"]]

    def findings(self, what):
        return [finding["text"] for finding in self.lab.ask("status", check=False)["findings"] if finding["what"] == what]

    def delete_a_whole_vm(self):
        self.assertEqual(self.sync({**self.web(VM, addresses=[dip(VM)])}, code=1)["vms"][0]["result"], "refused", "an operator has attached it")
        self.assertEqual(self.place(dip6(VM)), ("host1", "attached", [dip(VM), dip6(VM)]))
        self.ctl(f"vm stop {VM} host1")
        self.assertEqual({row["state"] for row in self.lab.ask("vm", "show", VM)["addresses"]}, {"stopped"})
        self.assertEqual(self.lab.ask("vm", "delete", VM)["dips"], [dip(VM), dip6(VM)])

    def attach_and_rename(self):
        self.assertEqual(self.sync(self.web(addresses=[dip(VM)], egress_bps="1.5G"))["vms"][0]["addresses"], [dip(VM)])
        self.lab.apply(document(VIP, endpoint([VM])))
        self.lab.wait_announced(VIP)
        self.assertEqual(self.sync(self.web("shop"))["vms"][0]["result"], "changed")
        self.assertEqual(self.place("shop"), ("host1", "attached", [dip(VM)]))
        self.assertEqual(self.lab.http(VIP, 3), {"answers": {VM: 3}, "errors": []})
        self.assertEqual(self.sync(self.web())["version"], self.sync(self.web())["version"])

    def report_problems(self):
        lost = {"id": "two", "name": "lost", "state": "starting", "nics": [{"mac": "02:00:00:00:00:02", "interface": "tap2", "network": "none@test"}]}
        odd = {"id": "three", "name": "odd", "state": "running", "problem": "its NIC is bridged"}
        self.assertEqual([vm["result"] for vm in self.sync(lost, odd, self.web(), code=1)["vms"]], ["refused", "refused", "unchanged"])
        eventually(lambda: len(self.findings("vm-not-attached")) == 2, "status has both")
        self.assertIn("its NIC is bridged", " ".join(self.findings("vm-not-attached")))
        self.sync(self.web())
        eventually(lambda: not self.findings("vm-not-attached"), "the troubles end")

    def refuse_faulty_lists(self):
        for text in ('{"orchestrator": "test", "complete": true, "vms": [', '{"orchestrator": "test", "complete": true}', " ",
                     '{"orchestrator": "test", "complete": true, "vms": [{"name": "web", "state": "stopped"}]}'):
            self.sync(text=text, code=2)
        self.sync(complete=False)
        self.sync({"id": "one", "state": "unknown"})
        self.sync({**self.web(), "state": "deleted", "typo": 1}, code=1)
        self.sync(self.web(groups="web"), code=1)
        self.sync(self.web(), {"id": "one", "state": "deleted"}, code=1)
        self.assertEqual(self.place("web"), ("host1", "attached", [dip(VM)]))

    def stop_on_the_new_host(self):
        self.ctl("grant delete agent/host2")
        self.sync(self.web(state="incoming", interface="tap9"), host="host2")
        self.assertEqual(self.lab.ask("vm", "show", "web")["addresses"][0]["move"]["to"], "host2")
        self.assertEqual(self.sync()["absent"], [], "it has moved")
        self.assertEqual(self.place("web")[0], "host2")
        self.ctl("vm stop web host2")
        self.sync(self.web(interface="gone"), code=1)
        self.assertEqual(self.place("web"), ("host2", "stopped", [dip(VM)]))
        self.sync(self.web())

    def mend_after_an_outage(self):
        self.lab.kill("mgr1")
        eventually(lambda: self.sync()["schema"] == 0, "the agent stops the VM by itself")
        self.assertEqual(self.sync(self.web())["vms"][0]["result"], "deferred")
        self.assertEqual(self.sync({"id": "one", "state": "deleted"}, code=3)["vms"][0]["result"], "pending")
        self.lab.start("mgr1")
        eventually(lambda: self.sync()["absent"] == [{"id": "one", "name": "web", "transient": False}], "a leader is back")
        self.assertEqual(self.place("web"), ("host1", "stopped", [dip(VM)]))
        self.sync({"id": "one", "state": "deleted"})
        self.assertIn("no VM is called", self.ctl("vm show web", check=False).stderr)

    def fill_the_prefix(self):
        """The VIP still lists 10.1.1.11."""
        given = [self.lab.ask("vm", "start", f"new{n}", "host1", "--interface", f"new{n}")["addresses"] for n in range(12)]
        self.assertEqual(given, [[f"10.1.1.{n}"] for n in range(2, 15) if n != 11])
        self.assertIn("no free IPv4 address", self.ctl("vm start last host1 --interface last", check=False).stderr)
        self.assertEqual(self.lab.ask("host", "show", "host1")["prefix_usage"], [{"prefix": "10.1.1.0/28", "used": 12, "free": 1}])
        self.assertEqual(len(self.findings("prefix-nearly-full")), 1)
        self.ctl("vm stop new3 host1")
        self.assertEqual(self.lab.ask("vm", "start", "new3", "host2", "--interface", "new3")["addresses"], ["10.1.1.5"])
        for n in range(12):
            self.ctl(f"vm delete new{n}")
        self.assertEqual(self.findings("prefix-nearly-full"), [])

    def adopt_old_records(self):
        directory = pathlib.Path(self.lab.directory, "host1")
        for name in ("libvirt/dips", "libvirt/defined", "definitions"):
            (directory / name).mkdir(parents=True)
        for n, name in enumerate(("defined", "undefined", "transient", "renamed"), 2):
            address = f"10.1.1.{n}"
            self.ctl(f"vm start {name} host1 --dip {address} --interface vnet{n}")
            (directory / "libvirt/dips" / address).write_text(json.dumps({"address": address, "domain": name, "vm": name, "options": [], "is_attached": True}))
            xml = domains.domain(address, f"02:00:00:00:00:0{n}", f"vnet{n}").replace("<a:vm ", f'<a:vm name="{name}" ')
            if name != "transient":
                (directory / "libvirt/defined" / address).touch()
            if name in ("defined", "renamed"):
                (directory / "definitions" / f"{name.replace('renamed', 'other')}.xml").write_text(xml)

        def sweep():
            domains.sweep(self.lab, "host1")
            return {row["vm"]: row["state"] for row in self.lab.ask("dip", "list", "--all") if row["host"] == "host1"}

        self.assertEqual([sweep(), sweep()], [{"defined": "stopped", "transient": "stopped", "renamed": "stopped"}] * 2)
        self.assertEqual(list(directory.glob("libvirt/d*")), [])
        for path in directory.glob("definitions/*"):
            path.unlink()
        self.assertEqual(sweep(), {"transient": "stopped"})
