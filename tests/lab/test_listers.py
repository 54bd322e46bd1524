"""What the listers of Incus and Proxmox VE tell the agent in the cases that a lab cannot hold still. Directories stand for /sys/class/net and /etc/pve."""

import fcntl
import json
import pathlib
import sys
import tempfile
import unittest
import unittest.mock

from harness import REPOSITORY

sys.path.insert(0, f"{REPOSITORY}/deploy/orchestrators")
import incus  # noqa: E402
import lister  # noqa: E402
import proxmox  # noqa: E402

MAC = "02:00:00:00:00:01"


class OnFiles(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.patch(lister, "LINKS", self.directory / "links")
        self.patch(lister, "take_port", lambda port: self.link(port, group=lister.PORT_GROUP))
        self.patch(lister, "run", lambda *argv, **_: self.fail(f"it runs {argv}"))

    def patch(self, module, name, value):
        self.enterContext(unittest.mock.patch.object(module, name, value))

    def write(self, name, text):
        (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
        (self.directory / name).write_text(text, encoding="utf-8")

    def link(self, name, master=None, group=0):
        self.write(f"links/{name}/ifindex", "7\n")
        self.write(f"links/{name}/netdev_group", f"{group}\n")
        (lister.LINKS / name / "master").unlink(missing_ok=True)
        if master:
            (lister.LINKS / name / "master").symlink_to(f"../{master}")


def instance(name="web", project="shop", keys=None, **more):
    return {"name": name, "project": project, "type": "container", "status": "Running", "location": "here", "created_at": "2027",
            "config": {"volatile.uuid": "u", "volatile.eth0.hwaddr": MAC, "volatile.eth0.host_name": "veth1"},
            "expanded_devices": {"eth0": {"type": "nic", "network": "ananta", "user.ananta.network": "prod", **(keys or {})}}, **more}


class Incus(OnFiles):
    def list_guests(self, *instances):
        self.patch(incus, "member_name", lambda: "here")
        self.patch(incus, "query_instances", lambda: list(instances))
        return incus.Incus().list_guests()

    def test_no_value_of_a_tenant_reaches_the_list_unchecked(self):
        many = ",".join(f"10.0.0.{n}" for n in range(40))
        for key in ("network", "groups", "address", "tenant", "\0"):
            for value in ("a@b", "\0", "\ud800", "x" * 100000, "fe80::1%prod@blog", "a\nb", many):
                [nic] = self.list_guests(instance(keys={f"user.ananta.{key}": value})).vms[0]["nics"]
                self.assertEqual(nic.keys(), {"mac", "problem"}, (key, value))
                self.assertRegex(nic["problem"], r"\A[ -~]{1,300}\Z")

    def test_a_list_that_is_too_long_loses_its_longest_entries_first(self):
        groups = ",".join(f"{n:063}" for n in range(32))
        large = [instance(f"large{n}", "blog", {"user.ananta.groups": groups}) for n in range(500)]
        vms = lister.shorten(self.list_guests(*large, instance()).vms)
        self.assertLess(len(json.dumps(vms)), 1 << 20)
        self.assertEqual({vm["name"][:5] for vm in vms if "problem" in vm}, {"large"})

    def test_an_imported_uuid_takes_nothing_from_its_original(self):
        [alone] = self.list_guests(instance()).vms
        vms = self.list_guests(instance("copy", created_at="2028"), instance(project="blog", created_at="2026"), instance()).vms
        self.assertEqual([vm["id"] == alone["id"] for vm in vms], [False, True, False])
        self.assertEqual(len({vm["id"] for vm in vms}), 3)

    def test_an_unreachable_member_may_have_the_instance(self):
        ids = [vm["id"] for vm in self.list_guests(instance(), instance(project="blog")).vms]
        self.list_guests(instance(location="away", status="Error", config=None, expanded_devices=None))
        self.assertEqual(incus.Incus().find_deleted(ids), ids[1:])

    def test_a_local_instance_that_does_not_load_makes_the_list_partial(self):
        self.assertFalse(self.list_guests(instance(status="Error", config=None, expanded_devices=None)).is_complete)

    def test_a_port_of_another_bridge_is_not_taken(self):
        self.link("veth1", "br0")
        self.assertNotIn("interface", self.list_guests(instance()).vms[0]["nics"][0])
        self.assertEqual(lister.master_of("veth1"), "br0")

    def test_a_nic_of_the_type_p2p_is_attached(self):
        self.link("veth1")
        self.assertEqual(self.list_guests(instance(keys={"network": "", "nictype": "p2p"})).vms[0]["nics"],
                         [{"mac": MAC, "interface": "veth1", "network": "prod@shop"}])

    def test_a_vm_that_is_leaving_stays_as_it_is(self):
        self.assertEqual(self.list_guests(instance(type="virtual-machine")).vms[0]["state"], "unknown")

    def test_a_stopped_instance_with_a_faulty_nic_loses_nothing_and_raises_no_alarm(self):
        for faulty in (instance(status="Stopped", keys={"vlan": "5"}), instance(status="Stopped", config={})):
            self.assertEqual(self.list_guests(faulty).vms[0].keys(), {"id", "name", "state"})


class Proxmox(OnFiles):
    def setUp(self):
        super().setUp()
        self.patch(proxmox, "PVE", self.directory)
        self.patch(proxmox, "KINDS", {"qemu": proxmox.Kind("vm", "qemu-server", "tap", f"{self.directory}/lock-{{}}")})
        self.write(".members", '{"nodename": "here"}')
        self.write("pve-root-ca.pem", "CA")
        self.write("lock-100", "")
        self.write(proxmox.SDN, json.dumps({"vnets": {"ids": {"shop": {"zone": "ananta", "alias": "prod@shop"}, "lan": {"zone": "z", "alias": "a@b"}}}}))
        self.link("lan")

    def list_vm(self, config=f"net0: virtio={MAC},bridge=shop\n", node="here"):
        self.write(".vmlist", json.dumps({"ids": {"100": {"node": node, "type": "qemu"}}}))
        self.write(f"nodes/{node}/qemu-server/100.conf", config)
        return next(iter(proxmox.Proxmox().list_guests().vms), None)

    def test_only_the_applied_configuration_counts(self):
        other = f"net1: virtio={MAC},bridge=shop\n"
        vm = self.list_vm(f"#{other}ipconfig0: ip=10.0.0.5/24,gw=10.0.0.1\nnet0: e1000={MAC},bridge=shop\nnet2: virtio={MAC},bridge=lan\n[PENDING]\n{other}")
        self.assertEqual(vm["nics"], [{"mac": MAC, "network": "prod@shop", "addresses": ["10.0.0.5"]}])

    def test_the_ends_of_a_migration_are_told_apart(self):
        self.assertIsNone(self.list_vm(node="other"))
        self.link("tap100i0", "shop")
        self.assertEqual([self.list_vm(node=node)["state"] for node in ("other", "other", "here", "other")], ["incoming", "incoming", "running", "unknown"])

    def test_a_guest_that_proxmox_is_changing_stays_as_it_is(self):
        self.assertEqual(self.list_vm("lock: create\n")["state"], "unknown")
        with open(self.directory / "lock-100", "wb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.assertEqual(self.list_vm()["state"], "unknown")

    def test_only_a_quorate_cluster_confirms_a_deletion_and_only_of_its_own_guests(self):
        vm_id = self.list_vm()["id"]
        self.assertEqual(proxmox.Proxmox().find_deleted([vm_id]), [])
        self.write(".vmlist", '{"version": 2}')
        self.assertEqual(proxmox.Proxmox().find_deleted([vm_id, "another.100"]), [vm_id])
        self.write(".members", '{"nodename": "here", "cluster": {"quorate": 0}}')
        self.assertEqual(proxmox.Proxmox().find_deleted([vm_id]), [])

    def test_only_the_bridges_of_its_own_zone_are_closed(self):
        self.link("fwpr100p0", "shop")
        self.link("fwpr100p1", "lan")
        self.assertEqual(proxmox.Proxmox().placeholders(), ["shop", "fwbr100i0"])

    def test_each_tenant_gets_a_valid_vnet(self):
        names = [proxmox.choose_vnet_name(tenant, {"customer"}) for tenant in ("customer-17", "4711", "a", "lan")]
        self.assertEqual(names, ["custome2", "net", "a2", "lan2"])


if __name__ == "__main__":
    unittest.main()
