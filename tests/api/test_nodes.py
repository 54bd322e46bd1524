"""Muxes and hosts over HTTP: lists, changes and drains."""

from api.case import ApiTest
from harness import dip, endpoint, eventually

MOVING = {"counters", "uplinks", "gateways", "packets", "drops", "flows", "sampled_ms", "version", "lag", "reach", "reach_text", "muxes", "bgp",
          "hosts_not_reached", "workers"}


def steady(node):
    return {field: None if field in MOVING else value for field, value in node.items()}


def names(caller, path="/v1/hosts", **query):
    return [node["name"] for node in caller.pages(path, **query)]


class Nodes(ApiTest):
    def n_asked(self):
        return sum(replica["counters"]["nodes_asked"] for replica in self.lab.replicas())

    def test_lists_are_paged_and_filtered_and_equal_the_commands(self):
        for noun, path in (("mux", "/v1/muxes"), ("host", "/v1/hosts")):
            with self.subTest(noun):
                listed = [steady(node) for node in self.viewer.pages(path, limit=1, counters="all")]
                self.assertEqual(listed, [steady(node) for node in self.lab.ask(noun, "list")])
                self.assertEqual(steady(self.viewer.get(f"{path}/{noun}1").json), steady(self.lab.ask(noun, "show", f"{noun}1")))
                self.assertEqual(names(self.viewer, path, prefix=f"{noun}2"), [f"{noun}2"])
                self.assertEqual(names(self.viewer, path, q=f"{noun[1:].upper()}1"), [f"{noun}1"])
                self.assertEqual(names(self.viewer, path, prefix=noun[1:]) + names(self.viewer, path, state="down"), [])
                self.viewer.get(f"{path}/nobody", expect=404)
                self.assertEqual(self.viewer.get(f"{path}/{'x' * 64}", expect=400)["field"], "name")
                self.assertEqual(self.viewer.get(path, cursor="a b", expect=400)["field"], "cursor")
        before = self.n_asked()
        page = self.viewer.get("/v1/hosts", limit=1)
        self.assertEqual((len(page["items"]), self.n_asked() - before), (1, 1))
        self.assertEqual((names(self.placer), names(self.placer, "/v1/muxes")), (names(self.viewer), []))
        self.assertEqual({("address" in host, len(host["counters"])) for host in self.tenant().pages("/v1/hosts", counters="own")}, {(False, 0)})

    def test_a_node_is_added_changed_and_removed_by_operators_only(self):
        for noun, path in (("mux", "/v1/muxes/spare"), ("host", "/v1/hosts/spare")):
            self.addCleanup(self.operator.delete, path, expect=(200, 404))
            body = {"addresses": ["10.0.0.240"]}
            self.assertEqual(self.operator.patch(path, body, dry_run=True)["result"], "set")
            self.viewer.get(path, expect=404)
            self.assertEqual([self.operator.patch(path, body)["result"] for _ in range(2)], ["set", "unchanged"])
            self.assertEqual(names(self.viewer, path.removesuffix("/spare"), state="troubled", limit=1), ["spare"])
            for caller in (self.viewer, self.placer, self.tenant()):
                caller.patch(path, {"addresses": ["10.0.0.241"]}, expect=403)
                caller.delete(path, expect=403)
                caller.put(f"{path}/drain", dry_run=True, expect=(403, 404))
                caller.delete(f"{path}/drain", expect=(403, 404))
            read = self.viewer.get(path).etag
            self.operator.patch(path, {"addresses": ["10.0.0.241"]}, if_match=read)
            self.operator.patch(path, body, if_match=read, expect=412)
            self.operator.delete(path, if_match=read, expect=412)
            if noun == "host":
                self.change_rights(path)
            self.assertEqual(self.operator.delete(path)["result"], "removed")
            self.assertIn("is connected", self.operator.delete(path.replace("spare", f"{noun}1"), expect=409)["detail"])

    def change_rights(self, path):
        self.operator.patch(path, {"prefixes": ["10.9.0.0/24"], "tenants": ["shop"], "outside": ["198.51.100.200"], "outside_ports": 512})
        self.operator.patch(path, {"max_dips": 3, "tenants": []})
        host = self.viewer.get(path)
        self.assertEqual((host["grant"], host["outside"]["ports_per_dip"]), ({"prefixes": ["10.9.0.0/24"], "tenants": [], "max_dips": 3}, 512))
        for field, value in (("addresses", []), ("addresses", "10.0.0.1"), ("outside", ["10.0.0.1", "10.0.0.2"]), ("prefixes[1]", ["10.9.0.0/24", "x"]),
                             ("prefixes", ["10.9.0.0/24"] * 257), ("tenants[0]", [7]), ("tenants", ["a b"]), ("max_dips", -1), ("outside_ports", 66048)):
            self.assertEqual(self.operator.patch(path, {field.partition("[")[0]: value}, expect=400)["field"], field)
        self.operator.patch(path, {}, expect=400)

    def test_a_host_gets_a_further_prefix_and_loses_it(self):
        path = "/v1/hosts/host1/prefixes"
        self.operator.patch(path, {}, expect=400)
        self.viewer.patch(path, {"add": "10.9.0.0/24"}, expect=403)
        self.assertEqual(self.operator.patch(path, {"add": "10.9.0.0/24"})["result"], "set")
        self.assertEqual(self.viewer.get("/v1/hosts/host1")["added_prefixes"], ["10.9.0.0/24"])
        self.operator.patch(path, {"remove": "10.9.0.0/24"})
        self.assertFalse(self.viewer.get("/v1/hosts/host1").json.get("added_prefixes"))

    def test_the_dry_run_of_a_hosts_drain_foretells_the_drain(self):
        path = "/v1/hosts/host1/drain"
        self.addCleanup(self.operator.delete, path)
        spread = endpoint(["vm1-1", "vm2-1"])
        self.apply(spread, endpoint(["vm1-1", "vm1-2"], port=81, name="local"), wait=False)
        plan = self.operator.put(path, dry_run=True)
        self.assertEqual([(loss["vip"], loss["endpoint"]) for loss in plan["without_capacity"]], [(self.vip, "local")])
        self.assertFalse(self.viewer.get(path)["drained"])
        made = self.operator.put(path, wait=30)
        for answer in (plan, made):
            self.assertEqual((answer["draining"], answer["serving"], answer["warnings"]), ([dip("vm1-1")], [dip("vm1-2")], made["warnings"]))
        self.assertEqual((self.operator.put(path)["result"], names(self.viewer, state="drained")), ("unchanged", ["host1"]))
        self.assertEqual(names(self.viewer, state="draining"), [], "no connection is open")
        self.assertIsNone(self.viewer.get(path, version=made["version"])["end"])
        self.apply(spread, wait=False)
        self.assertEqual([self.operator.delete(path)["result"] for _ in range(2)], ["undrained", "unchanged"])
        self.assertEqual(self.operator.put(path, evacuate=True)["serving"], [])
        eventually(lambda: self.viewer.get(path)["end"] == "empty", "no connection is left")
        self.assertEqual(self.placer.get(path)["vms"], self.lab.ask("host", "evacuate", "host1")["vms"])

    def test_a_server_is_drained_only_by_force_while_a_vip_depends_on_it(self):
        path = "/v1/servers/host1/drain"
        self.apply(endpoint(["vm1-1"]))
        self.addCleanup(self.operator.delete, path)
        self.assertIn(self.vip, self.operator.put(path, dry_run=True)["risks"][0])
        self.operator.put(path, expect=409)
        self.viewer.put(path, force=True, expect=403)
        self.tenant().put(path, force=True, expect=404)
        self.assertEqual((self.viewer.get(path)["drained"], self.tenant().get("/v1/servers")["items"]), (False, []))
        self.assertEqual([self.operator.put(path, force=True)["result"] for _ in range(2)], ["drained", "unchanged"])
        eventually(lambda: self.viewer.get(path)["waits_for"] == [], "nothing is left to wait for")
        self.assertEqual([row["name"] for row in self.viewer.pages("/v1/servers", limit=2) if row["drained"]], ["host1"])
        self.assertEqual(self.operator.delete(path, wait=30)["result"], "undrained")

    def test_a_mux_is_drained_and_its_plan_counts_only_muxes_that_announce(self):
        path = "/v1/muxes/mux1/drain"
        self.apply(endpoint(["vm1-1"]))
        plan = self.operator.put(path, dry_run=True)
        self.assertEqual((plan["muxes_left"], plan["without_capacity"], self.viewer.get(path)["drained"]), (["mux2"], [], False))
        version = self.operator.put(path)["version"]
        self.assertIn("the last one", self.operator.put("/v1/muxes/mux2/drain", dry_run=True, expect=409)["detail"])
        self.operator.patch("/v1/muxes/idle", {"addresses": ["10.0.0.242"]})
        self.addCleanup(self.operator.delete, "/v1/muxes/idle")
        plan = self.operator.put("/v1/muxes/mux2/drain", dry_run=True)
        self.assertEqual((plan["muxes_left"], [loss["vip"] for loss in plan["without_capacity"]]), ([], [self.vip]))
        eventually(lambda: self.viewer.get(path, version=version)["end"] == "drained", "the mux has withdrawn")
        self.assertEqual(self.operator.delete(path, wait=30)["result"], "undrained")
