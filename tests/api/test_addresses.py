"""The addresses of VMs over HTTP: their life in an orchestrator's hands, their policies and their drains."""

import json
from concurrent.futures import ThreadPoolExecutor

from api.case import ApiTest, caller_of
from classes import long_tier
from harness import Labs, dip, dip6, endpoint, eventually, lifecycle

import migration  # of deploy/lab, which harness has put on the path

DIP = "10.1.1.200"
ADDRESS, ATTACHMENT, MOVE = f"/v1/addresses/{DIP}", f"/v1/addresses/{DIP}/attachment", f"/v1/moves/{DIP}"


def place(host, **more):
    return {"vm": "spare", "host": host, "interface": "spare0", **more}


def dips(caller, path="/v1/addresses", **query):
    return [item["dip"] for item in caller.pages(path, **query)]


class Addresses(ApiTest):
    def create(self, **more):
        self.addCleanup(self.operator.delete, ADDRESS, expect=(200, 404))
        return self.placer.put(ATTACHMENT, place("host1", **more), headers={"If-None-Match": "*"}, expect=201)

    def test_a_placer_runs_the_whole_life_of_a_vm(self):
        placer = self.placer
        placer.put(ATTACHMENT, place("host1"), dry_run=True)
        placer.get(ADDRESS, expect=404)
        self.create(dns=["10.0.0.2"], gateway="10.1.1.1/24", mac="02:00:00:00:00:09")
        self.assertEqual(placer.put(ATTACHMENT, placer.get(ATTACHMENT).json, expect=200)["result"], "unchanged")
        placer.put(ATTACHMENT, place("host1"), headers={"If-None-Match": "*"}, expect=412)
        placer.patch(ADDRESS, {"tenant": "test"})
        for caller in (self.viewer, self.tenant()):
            caller.put(ATTACHMENT, place("host1"), expect=403)
            caller.put(MOVE, place("host2"), expect=403)
            caller.post("/v1/moves", place("host2"), expect=(403, 404))
            caller.delete(ATTACHMENT, expect=403)
            caller.delete(ADDRESS, expect=403)
        for path in (ADDRESS, ATTACHMENT, MOVE, f"{ADDRESS}/drain"):
            self.tenant().get(path)
            self.tenant("shop").get(path, expect=404)

        placer.delete(ATTACHMENT, vm="another", expect=409)
        placer.delete(ADDRESS, host="host2", expect=409)
        self.assertEqual([placer.delete(ATTACHMENT)["result"] for _ in range(2)], ["stopped", "unchanged"])
        placer.get(ATTACHMENT, expect=404)
        self.assertEqual(dips(placer, state="stopped", limit=1), [DIP])
        placer.put(ATTACHMENT, place("host1"), expect=200)

        self.assertEqual(placer.put(MOVE, place("host2"))["result"], "prepared")
        self.assertEqual([dips(placer, "/v1/moves", **query) for query in ({}, {"host": "host2"}, {"state": "switched"})], [[DIP], [DIP], []])
        self.assertEqual(placer.get(MOVE)["to"], "host2")
        self.assertFalse(placer.get(MOVE, version=1 << 40)["ready"])
        self.assertIn("host: is needed", placer.delete(ATTACHMENT, expect=409)["detail"])
        self.viewer.delete(MOVE, expect=403)
        self.assertEqual(placer.delete(MOVE)["result"], "cancelled")
        self.assertEqual((placer.get(MOVE)["state"], dips(placer, "/v1/moves")), ("settled", []))
        placer.delete(MOVE, expect=404)

        self.assertEqual([placer.post("/v1/moves", place("host2"))["result"] for _ in range(2)], ["moved", "unchanged"])
        moved = placer.get(ADDRESS)
        self.assertEqual((moved["host"], moved["tenant"], moved["dns"]), ("host2", "test", ["10.0.0.2"]))
        placer.put(ATTACHMENT, place("host2"), replace=True)
        self.assertNotIn("dns", placer.get(ATTACHMENT).json)
        self.assertTrue(placer.delete(ADDRESS, wait=30)["wait"]["done"])
        placer.delete(ADDRESS, expect=404)

    def test_a_placer_shares_an_address_between_vms(self):
        sharers, body = f"{ADDRESS}/sharers", {"between": ["vm1-1", dip("vm1-2")]}
        self.addCleanup(self.operator.delete, ADDRESS, expect=(200, 404))
        for caller in (self.viewer, self.tenant()):
            caller.put(sharers, {"between": [dip("vm1-1")]}, expect=403)
        for between in ([], [1], "vm1-1", ["a b"], ["vm1-1"] * 5):
            self.placer.put(sharers, {"between": between}, expect=400)
        self.placer.put(sharers, {"between": ["vm1-1", "nobody"]}, expect=404)
        self.assertIn("routes do not follow", self.placer.put(sharers, {"between": ["vm1-1", "vm2-1"]}, expect=409)["detail"])
        self.placer.put(sharers, body, dry_run=True)
        self.placer.put(sharers, body, headers={"If-None-Match": "*"}, expect=201)
        shown = self.viewer.get(ADDRESS)
        self.assertEqual((shown["between"], shown["claimed_by"], shown["vm"]), ([dip("vm1-1"), dip("vm1-2")], None, "vm1-1"))
        self.placer.put(sharers, {"between": ["vm1-1"]}, expect=200)
        self.placer.delete(sharers, if_match=shown.etag, expect=412)
        self.placer.delete(f"/v1/addresses/{dip('vm1-1')}/sharers", expect=404)
        self.assertEqual(self.placer.delete(sharers)["result"], "deleted")

    @long_tier
    def test_a_placer_migrates_a_running_vm(self):
        lab = Labs.make("m", has_gateway=True, managers=1, muxes=1, hosts=2, vms=1).up()
        self.addCleanup(lab.down)
        placer, site = caller_of(lab, "placer"), lifecycle.Lab(lab.prefix)
        hypervisor = migration.Migration(site, site.node("vm1-1"), site.node("host2"))
        self.apply(endpoint(["vm1-1"]), lab=lab)
        both = (dip("vm1-1"), dip6("vm1-1"))
        for address in both:
            placer.put(f"/v1/moves/{address}", {"vm": "vm1-1", "host": "host2", "interface": hypervisor.after.interface.peer})
        download = lab.start_download(self.vip)
        eventually(lambda: placer.get(f"/v1/addresses/{both[0]}")["flows"], "the download runs")
        eventually(lambda: all(placer.get(f"/v1/moves/{address}")["ready"] for address in both), "the new host is ready")
        hypervisor.switch()
        hypervisor.finish(detaches=False)
        eventually(lambda: len(dips(placer, "/v1/moves", state="switched")) == 2, "the managers know")
        for address in both:
            placer.delete(f"/v1/moves/{address}", expect=409)
            placer.delete(f"/v1/addresses/{address}/attachment", host="host1")
            self.assertEqual(placer.get(f"/v1/addresses/{address}/attachment")["host"], "host2")
        self.assertEqual(lab.checksum_of(download), lab.big_checksum())

    def test_a_placer_runs_a_vm_by_its_name_alone(self):
        placer, path, port = self.placer, "/v1/vms/spare", {"host": "host1", "interface": "spare0", "tenant": "test"}
        self.addCleanup(self.operator.delete, path, expect=(200, 404))
        for caller in (self.viewer, self.tenant()):
            caller.put(f"{path}/attachment", port, expect=403)
        placer.put(f"{path}/attachment", port, dry_run=True)
        placer.get(path, expect=404)
        addresses = placer.put(f"{path}/attachment", port)["addresses"]
        address = addresses[0]
        self.assertEqual(placer.get(f"/v1/addresses/{address}/attachment")["host"], "host1")
        self.assertEqual(self.tenant().get(path).json, self.lab.ask("vm", "show", "spare"))
        self.tenant("shop").get(path, expect=404)

        self.assertEqual(placer.put(f"{path}/move", {"host": "host2", "interface": "spare0"})["result"], "prepared")
        for host in ("host2", "host1"):
            placer.delete(f"{path}/attachment", host=host)
        self.assertEqual(dips(placer, state="stopped"), addresses)
        self.assertEqual(placer.put(f"{path}/attachment", port)["addresses"], addresses)
        placer.delete(f"{path}/attachment", host="host1")
        placer.delete(path)
        placer.get(f"/v1/addresses/{address}", expect=404)

    def test_a_tenant_reads_only_its_own_usage(self):
        self.assertEqual(self.viewer.get("/v1/usage", since="2020-02-01", until="2020-02-29").json,
                         {"items": [], "first_day": "2020-02-01", "last_day": "2020-02-29", "hosts_missing": 0, "warnings": []})
        self.assertEqual(self.viewer.get("/v1/usage", month="2020-13", expect=400)["field"], "month")
        self.assertEqual({item["tenant"] for item in self.tenant("shop").get("/v1/usage", vms=True)["items"]} - {"shop"}, set())
        self.assertEqual(self.tenant("shop").get("/v1/usage", tenant="test")["items"], [])

    def test_a_tenant_closes_its_open_vms(self):
        self.create(tenant="test", firewall="open")
        self.assertEqual(self.viewer.get(ADDRESS)["firewall"], "open")
        self.viewer.post("/v1/tenants/test/close", expect=403)
        self.assertEqual(self.tenant().post("/v1/tenants/test/close")["result"], "closed")
        self.assertEqual(self.viewer.get(ADDRESS)["firewall"], "closed")

    def test_policies_are_checked_and_concurrent_writers_lose_nothing(self):
        self.lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps({"group": "spare", "tenant": "test", "rules": []}))
        self.addCleanup(self.lab.anantactl, "group", "delete", "test/spare")
        self.create(tenant="test", egress_pps=5)
        self.assertTrue(self.placer.put(ATTACHMENT, place("host1", tenant="test", egress_pps=0), replace=True, dry_run=True)["warnings"])
        self.assertEqual(self.placer.put(ATTACHMENT, place("host1", tenant="test"), replace=True)["result"], "unchanged")
        self.assertFalse(self.placer.put(ATTACHMENT, place("host1", tenant="test"))["warnings"])
        read = self.viewer.get(ADDRESS).etag
        self.tenant().patch(ADDRESS, {"groups": ["spare"]}, if_match=read)
        self.placer.patch(ADDRESS, {"groups": []}, if_match=read, expect=412)
        self.tenant().patch(ADDRESS, {"egress_pps": 0}, expect=403)
        self.assertIn("groups[1]: there is no security group test/none", self.operator.patch(ADDRESS, {"groups": ["spare", "none"]}, expect=404)["detail"])
        with ThreadPoolExecutor() as pool:
            for n in range(1, 6):
                wanted = {"egress_pps": n, "egress_bps": n * 10**7, "groups": [] if n % 2 else ["spare"]}
                list(pool.map(lambda item: self.caller(self.placer.token).patch(ADDRESS, dict([item])), wanted.items()))
                shown = self.viewer.get(ADDRESS).json
                self.assertEqual(shown, {**shown, **wanted})
        self.assertEqual(shown, {**shown, **self.lab.ask("dip", "show", DIP)})
        for field, value in (("host", "."), ("vm", "x" + "ä" * 60), ("interface", "/a/../b"), ("mac", "2"), ("dns", ["10.0.0.1"] * 3), ("dns[0]", ["x"]),
                             ("gateway", "10.1.1.1"), ("groups", "web"), ("groups[0]", ["a b"]), ("tenant", "a b"), ("egress_bps", 1)):
            self.assertEqual(self.placer.put(ATTACHMENT, {**place("host1"), field.partition("[")[0]: value}, expect=400)["field"], field)
        self.placer.put(ATTACHMENT, place("host1", agent_socket="none"), expect=400)
        self.placer.put("/v1/addresses/::/attachment", place("host1"), expect=422)

    def test_addresses_are_listed_and_drained(self):
        first, second = dip("vm1-1"), dip("vm2-1")
        path = f"/v1/addresses/{first}/drain"
        self.apply(endpoint(["vm1-1", "vm2-1"]), wait=False)
        self.assertEqual(self.tenant().put(path, dry_run=True)["without_capacity"], [])
        self.assertFalse(self.viewer.get(path)["drained"])
        for caller in (self.viewer, self.placer, self.tenant("shop")):
            caller.put(path, vip=self.vip, expect=403)
        self.assertEqual([self.tenant().put(path, vip=self.vip)["result"] for _ in range(2)], ["drained", "unchanged"])
        self.assertIn("is the last backend", self.operator.put(f"/v1/addresses/{second}/drain", dry_run=True, expect=409)["detail"])
        eventually(lambda: self.tenant().get(path, vip=self.vip)["end"] == "empty", "no connection is left")

        apart = {"flows": None, "health_text": None}
        self.assertEqual([item | apart for item in self.viewer.pages("/v1/addresses", limit=3)], [item | apart for item in self.lab.ask("dip", "list")])
        for query, wanted in (({"state": "drained"}, [first]), ({"vm": "vm1-1"}, [first, dip6("vm1-1")]), ({"health": "unhealthy"}, []),
                              ({"host": "host2", "q": "-1", "prefix": "10."}, [second]), ({"tenant": "nobody"}, [])):
            self.assertEqual(dips(self.viewer, limit=1, **query), wanted)
        self.assertEqual(self.tenant().delete(path)["result"], "undrained")
        self.operator.delete(path, expect=404)
