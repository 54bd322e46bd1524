"""Reading VIPs, and pools, SNAT, tenants and search, as each role and against anantactl."""

import json
from concurrent.futures import ThreadPoolExecutor

from api.case import ApiTest
from harness import TOOLS, dip, dip6, document, endpoint, eventually

BOUND_S = 60  # of the traffic, should the test hang
CONNECTIONS = 40  # so many that each of two DIPs gets some


class Vips(ApiTest):
    def publish(self, *documents):
        for one in documents:
            self.addCleanup(self.lab.anantactl, "vip", "delete", one["vip"], check=False)
        self.lab.anantactl("apply", "-f", "-", "--wait", stdin=json.dumps(documents))

    def listed(self, caller, **filters):
        return {row["vip"]: row["state"] for row in caller.pages("/v1/vips", brief=True, limit=1, **filters)}

    def found(self, caller, text):
        return [row["path"] for row in caller.get("/v1/search", q=text)["items"]]

    def test_a_name_holds_only_for_the_events_since_its_address_changed_hands(self):
        def names(caller):
            return caller.get("/v1/names", q=f"{self.vip},nonsense,{dip('vm1-1')},{self.vip},192.0.2.1")["names"]

        for name in ("former", "present"):
            self.lab.anantactl("vip", "delete", self.vip, check=False)
            self.publish({**document(self.vip, endpoint(["vm1-1"])), "name": name})
        self.assertEqual([found and (found["kind"], found["name"]) for found in names(self.tenant())],
                         [("vip", "present"), None, ("vm", "vm1-1"), ("vip", "present"), None])
        deleted, created = self.viewer.get("/v1/events", object=self.vip, tail=2)["items"]
        self.assertEqual((deleted["what"], created["what"]), ("vip-deleted", "vip-applied"))
        self.assertIn(names(self.viewer)[0]["after"], range(deleted["seq"], created["seq"]))
        self.assertIsNone(names(self.tenant("bank"))[0])
        for q in (" ", ",".join(["::1"] * 101)):
            self.assertEqual(self.viewer.get("/v1/names", q=q, expect=400)["field"], "q")

    def test_each_role_finds_the_vips_that_it_may_see_with_their_health(self):
        sound, refusing, down = self.vip, self.vip6, f"203.0.113.{next(self.last_byte)}"
        self.publish({**document(sound, endpoint(["vm1-1", "vm2-1"])), "name": "prod/web", "labels": {"tier": "front"}},
                     document(refusing, endpoint(["vm1-1"], dip_port=9, family=6)),
                     {"vip": down, "tenant": "bank", "name": "prod/web", "vm": {"dip": dip("vm1-9")}})
        self.addCleanup(self.lab.reap)
        for vip in (sound, refusing):
            self.lab.wait_announced(vip)
        self.lab.spawn("client1", "python3", f"{TOOLS}/attempts.py", f"{refusing}:80", "--interval", 0.1, "--patience", 3, "--seconds", BOUND_S)
        self.assertEqual(set(self.lab.http(sound, CONNECTIONS)["answers"]), {"vm1-1", "vm2-1"})
        eventually(lambda: self.listed(self.viewer, trouble=True) == {refusing: "failing", down: "down"}, "both kinds of trouble are listed")

        self.assertEqual(self.listed(self.tenant()), {sound: "healthy", refusing: "failing"})
        self.assertEqual(self.listed(self.tenant("bank"), trouble=True), {down: "down"})
        self.assertEqual(self.listed(self.viewer, trouble=True, selector="tier=front"), {})
        self.assertEqual(self.listed(self.tenant(), tenant="bank"), {})
        self.assertEqual(self.listed(self.placer), {})
        self.assertEqual(self.operator.pages("/v1/vips", limit=2), self.lab.ask("vip", "list"))
        self.assertEqual(self.listed(self.viewer, dip=dip("vm1-9")), {down: "down"})
        for name, value in {"selector": "a=,=", "tenant": "", "dip": "10.1.1", "cursor": "x"}.items():
            self.assertEqual(self.viewer.get("/v1/vips", expect=400, **{name: value})["field"], name)

        shown = self.tenant().get("/v1/vips/prod%2Fweb")
        self.assertEqual(shown.json, self.lab.ask("vip", "show", sound))
        self.assertIn("2 VIPs are called", self.viewer.get("/v1/vips/prod%2Fweb", expect=409)["detail"])
        self.assertEqual(self.viewer.get("/v1/vips/prod%2Fweb@bank/address").json, {"vip": down})
        self.viewer.get("/v1/vips/1.2.3", expect=400)
        for caller in (self.tenant(), self.placer):
            for path in (down, f"{down}/status", f"{down}/snat", "prod%2Fweb@bank/address"):
                caller.get(f"/v1/vips/{path}", expect=404)
            self.assertEqual(self.found(caller, down) + self.found(caller, "bank") + self.found(caller, "mux1"), [])
        self.assertEqual(self.found(self.tenant(), dip("vm2-1")), [f"/v1/addresses/{dip('vm2-1')}", f"/v1/vips/{sound}"])
        self.assertEqual(self.found(self.viewer, f"[{refusing.upper()}]:80"), [f"/v1/vips/{refusing}"])
        self.assertEqual(self.found(self.placer, "host1"), ["/v1/hosts/host1"])
        self.viewer.get("/v1/search", q=" ", expect=400)

        eventually(lambda: self.viewer.get(f"/v1/vips/{sound}/status")["totals"]["inbound"]["begun"] >= CONNECTIONS, "both hosts have reported")
        status = self.tenant().get(f"/v1/vips/{sound}/status", q="HOST2")
        self.assertEqual((status["totals"]["inbound"]["begun"], status["traffic"]["endpoints"][0]["begun"]), (CONNECTIONS, CONNECTIONS))
        for part in (status, status["traffic"]):
            self.assertEqual([row["dip"] for row in part["endpoints"][0]["dips"]], [dip("vm2-1")])
        self.assertEqual(self.viewer.get(f"/v1/vips/{refusing}/status")["traffic"]["failing"][0]["what"], "clients-refused")
        self.assertEqual(self.viewer.get(f"/v1/vips/{down}/status", document=True, traffic=False)["document"], self.lab.ask("vip", "show", down))
        self.assertEqual([(row["tenant"], row["failed"] > 0) for row in self.viewer.pages("/v1/traffic/tenants", limit=1)], [("bank", False), ("test", True)])
        self.tenant().get("/v1/traffic/tenants", tenant="bank", expect=404)
        self.assert_dips_sum_their_vips(self.viewer)
        self.assert_dips_sum_their_vips(self.tenant())

        self.lab.anantactl("vip", "blackhole", sound)
        self.assertEqual(self.viewer.get(f"/v1/vips/{sound}/status")["state"], "away")
        self.assertNotIn("state", self.viewer.get(f"/v1/vips/{sound}/status", version=status["version"]).json)
        changed = self.tenant().put(f"/v1/vips/{sound}", {**shown.json, "drain_s": 9}, if_match=shown.etag)
        self.assertEqual(self.viewer.get(f"/v1/vips/{sound}").etag, changed.etag)
        self.tenant().put(f"/v1/vips/{sound}", shown.json, if_match=shown.etag, expect=412)

    def assert_dips_sum_their_vips(self, caller):
        rows = {row["dip"]: row["traffic"] for row in caller.pages("/v1/addresses", traffic=True, limit=2)}
        self.assertEqual((rows[dip("vm1-1")]["begun"] + rows[dip("vm2-1")]["begun"], rows[dip("vm3-1")]["begun"]), (CONNECTIONS, 0))
        self.assertEqual((rows[dip("vm1-1")]["failed"], rows[dip6("vm1-1")]["failed"] > 0), (0, True))

    def test_leases_are_listed_looked_up_and_revoked(self):
        self.publish({"vip": self.vip, "tenant": "test", "snat": {"dips": [dip("vm1-1"), dip("vm2-1")], "prealloc_ports": 16}})
        leases = self.tenant().pages("/v1/snat/leases", limit=3)
        self.assertEqual((len(leases), leases), (4, self.lab.ask("snat", "list")))
        self.assertEqual(self.tenant("bank").pages("/v1/snat/leases"), [])
        self.placer.get("/v1/snat/leases", expect=403)
        eventually(lambda: self.tenant().get(f"/v1/vips/{self.vip}/snat").json == self.lab.ask("snat", "show", self.vip), "both show the same use")
        self.assertEqual(len(self.viewer.get(f"/v1/vips/{self.vip}/snat", max_dips=1)["dips"]), 1)
        self.assertEqual(self.viewer.get(f"/v1/vips/{self.vip}/status")["snat"]["n_dips"], 2)

        port = {"vip": self.vip, "port": leases[0]["last_port"]}
        for wrong in ({}, {"vip": self.vip}, {**port, "dip": dip("vm1-1")}):
            self.operator.delete("/v1/snat/leases", expect=400, **wrong)
        self.operator.delete("/v1/snat/leases", dip="::", expect=404)
        self.viewer.delete("/v1/snat/leases", expect=403, **port)
        self.tenant("bank").delete("/v1/snat/leases", expect=404, **port)
        for dry_run in (True, False):
            self.assertEqual(self.operator.delete("/v1/snat/leases", dry_run=dry_run, **port)["leases"], leases[:1])
        self.assertIsNotNone(self.tenant().get("/v1/snat/lookup", at=leases[0]["since"], **port)["leases"][0]["until"])
        self.assertEqual(self.viewer.get("/v1/snat/lookup", **port).json, self.lab.ask("snat", "lookup", f"{self.vip}:{port['port']}"))
        self.assertEqual(self.viewer.get("/v1/snat/lookup", at="soon", expect=400, **port)["field"], "at")

    def test_connections_are_listed_for_their_tenant_only(self):
        self.publish({**document(self.vip, endpoint(["vm1-1", "vm2-1"])), "name": "listed"})
        self.lab.wait_announced(self.vip)
        self.lab.http(self.vip, connections=CONNECTIONS)
        listed = self.tenant().get("/v1/connections", vip="listed:80", limit=30).json
        self.assertEqual((len(listed["connections"]), listed["left_out"], listed["hosts_answered"]), (30, CONNECTIONS - 30, 2))
        of_client = self.viewer.get("/v1/connections", client=self.client)["connections"]
        self.assertEqual({(c["vip"], c["dip"], c["host"]) for c in of_client}, {(self.vip, dip("vm1-1"), "host1"), (self.vip, dip("vm2-1"), "host2")})
        self.placer.get("/v1/connections", expect=403)
        self.tenant("bank").get("/v1/connections", vip=self.vip, expect=404)
        foreign = self.tenant("bank").get("/v1/connections", client=self.client).json
        self.assertEqual((foreign["connections"], foreign["left_out"], foreign["hosts_answered"]), ([], 0, 0))
        self.assertEqual(self.viewer.get("/v1/connections", client="10.1.1", expect=400)["field"], "client")

    def test_only_operators_and_the_tenant_close_connections(self):
        self.publish({**document(self.vip, endpoint(["vm1-1", "vm2-1"])), "name": "closed"})
        path = "/v1/connections/close"
        self.assertEqual(self.tenant().request("POST", path, {"vip": "closed:81"})["hosts_answered"], 2)
        self.assertTrue(self.operator.request("POST", f"{path}?dry_run", {"all": True})["dry_run"])
        self.assertEqual(self.operator.request("POST", path, {}, expect=400)["field"], "all")
        self.assertEqual(self.operator.request("POST", path, {"vip": self.vip, "client": None}, expect=400)["field"], "client")
        self.viewer.request("POST", path, {"vip": self.vip}, expect=403)
        self.tenant("bank").request("POST", path, {"vip": self.vip}, expect=404)

    def test_only_operators_change_pools_and_quotas(self):
        path, pool = "/v1/pools/reads", {"addresses": [self.vip], "tenants": ["test", "other"], "rest_s": 60}
        self.addCleanup(self.operator.delete, path, expect=(200, 404))
        self.operator.put(path, pool, dry_run=True)
        self.operator.patch(path, pool, expect=404)
        made = self.operator.put(path, pool, expect=201)
        again = self.operator.put(path, self.viewer.get(path).json, if_match=made.etag)
        self.assertEqual((again["result"], again.etag), ("unchanged", made.etag))
        changed = self.operator.patch(path, {"rest_s": 3600}, if_match=made.etag)
        self.operator.put(path, pool, if_match=made.etag, expect=412)
        self.operator.delete(path, if_match=made.etag, expect=412)
        for field, wrong in {"addresses[1]": {"addresses": [self.vip, "x"]}, "rest_s": {"rest_s": -1}, "pool": {"pool": "another"}}.items():
            self.assertEqual(self.operator.patch(path, wrong, expect=400)["field"], field)
        self.assertEqual(self.tenant().get(path)["tenants"], ["test"])
        self.assertEqual(self.tenant("bank").pages("/v1/pools", q="reads"), [])

        self.publish({**document(self.vip, endpoint(["vm1-1"])), "name": "web", "pool": "reads"})
        self.assertEqual(self.listed(self.viewer, pool="reads"), {self.vip: "healthy"})
        self.assertEqual(self.viewer.pages("/v1/pools"), self.lab.ask("pool", "list"))
        self.assertEqual({**self.viewer.get(path).json, "holders": self.viewer.pages(f"{path}/holders")}, self.lab.ask("pool", "show", "reads"))
        self.operator.delete(path, expect=409)

        self.addCleanup(self.operator.patch, "/v1/tenants/test", {"max_vips": 0})
        quotas = {"max_vips": 7, "max_groups": 3, "max_ports": 9, "max_mb": 5}
        with ThreadPoolExecutor() as writers:
            list(writers.map(lambda name: self.caller(self.operator.token).patch("/v1/tenants/test", {name: quotas[name]}), quotas))
        read = self.viewer.get("/v1/tenants/test")
        self.assertEqual({name: read[name] for name in quotas}, quotas)
        self.operator.patch("/v1/tenants/test", {"max_groups": None, "max_ports": 0, "max_mb": None}, if_match=read.etag)
        self.operator.patch("/v1/tenants/test", {"max_vips": 2}, if_match=read.etag, expect=412)
        self.operator.patch("/v1/tenants/test", {"max_vips": 1}, dry_run=True)
        for caller in (self.viewer, self.placer, self.tenant()):
            caller.put(path, pool, expect=403)
            caller.patch("/v1/tenants/test", {"max_vips": 8}, expect=403)
        for row in (self.tenant().get("/v1/tenants/test"), self.viewer.pages("/v1/tenants", q="TEST")[0]):
            self.assertEqual((row["vips"], row["max_vips"], row["max_groups"]), (1, 7, None))
        self.tenant("bank").get("/v1/tenants/test", expect=404)

        self.lab.anantactl("vip", "delete", self.vip)
        self.assertEqual([row["name"] for row in self.tenant().pages(f"{path}/holders", state="resting")], ["web"])
        self.assertEqual(self.tenant().get("/v1/vips/web/address")["vip"], self.vip)
        self.operator.delete(path, if_match=changed.etag)
