"""Single backends of a VIP, as autoscalers add and remove them."""

import concurrent.futures

from api.case import ApiTest
from harness import dip, document, endpoint


class Backends(ApiTest):
    def setUp(self):
        super().setUp()
        self.path = f"/v1/vips/{self.vip}"
        self.tenant().put(self.path, document(self.vip, endpoint(["vm1-1"])))

    def backends(self):
        return {d["dip"]: d for d in self.operator.get(self.path)["endpoints"][0]["dips"]}

    def test_a_backend_joins_and_leaves_and_a_repetition_changes_nothing(self):
        backend = f"{self.path}/backends/{dip('vm2-1')}"
        plan = self.tenant().put(backend, dry_run=True)["plan"]
        self.assertEqual([(d["dip"], d["action"]) for d in plan["vips"][0]["endpoints"][0]["dips"]], [(dip("vm2-1"), "add")])
        self.assertEqual([self.tenant().put(backend, wait=30)["result"] for _ in range(2)], ["added", "unchanged"])
        self.assertEqual(self.backends()[dip("vm2-1")]["port"], self.backends()[dip("vm1-1")]["port"])
        self.tenant().put(backend, {"weight": 3}, if_match=1, expect=412)
        self.lab.anantactl("vip", "add-backend", self.vip, f"{dip('vm2-1')}:81", "--weight", "3")
        self.assertEqual(self.tenant().put(backend, {"weight": 2}, expect=422)["field"], "port")
        self.assertEqual(self.tenant().delete(backend, port=self.backends()[dip("vm1-1")]["port"])["result"], "removed")
        self.assertEqual(self.backends()[dip("vm2-1")], {"dip": dip("vm2-1"), "port": 81, "weight": 3})
        self.assertEqual(self.tenant().put(f"{self.path}/backends/{dip('vm1-2')}", expect=422)["field"], "port")
        self.assertEqual(self.tenant().delete(backend, endpoint="absent", expect=422)["field"], "endpoint")
        self.assertEqual([self.tenant().delete(backend)["result"] for _ in range(2)], ["removed", "unchanged"])
        self.assertEqual(self.lab.ask("vip", "remove-backend", self.vip, dip("vm1-1"))["result"], "removed")
        self.assertEqual(self.backends(), {})

    def test_a_path_and_a_document_take_the_name_of_a_backend(self):
        self.assertEqual(self.operator.put(f"{self.path}/backends/vm2-1")["result"], "added")
        self.assertEqual(set(self.backends()), {dip("vm1-1"), dip("vm2-1")})
        named = self.operator.get(self.path).json
        named["endpoints"][0]["dips"][0]["dip"] = "vm1-1"
        self.assertEqual(self.operator.put(self.path, named)["result"], "unchanged")
        self.assertEqual(self.operator.put("/v1/addresses/vm2-1/drain")["dip"], dip("vm2-1"))
        self.assertEqual([vip["vip"] for vip in self.viewer.get("/v1/vips", dip="vm2-1")["items"]], [self.vip])
        self.assertEqual(self.operator.delete(f"{self.path}/backends/nobody", expect=404)["field"], "dip")

    def test_advice_names_a_request_that_has_its_argument(self):
        self.operator.put(self.path, {**self.operator.get(self.path).json, "owner": "one"}, take_over=True)
        problem = self.operator.put(self.path, {**self.operator.get(self.path).json, "owner": "two"}, expect=409)
        self.assertTrue(problem["detail"].endswith("with take_over to replace it"), problem)
        self.lab.anantactl("pool", "create", "resting", "203.0.113.248/30", "--tenants", "*")
        self.addCleanup(self.lab.anantactl, "pool", "delete", "resting")
        self.lab.anantactl("vip", "reserve", "gone@other", "--pool", "resting", "--address", "203.0.113.249")
        self.lab.anantactl("vip", "delete", "gone")
        problem = self.operator.put("/v1/vips/203.0.113.249/vm", {"dip": "vm1-2", "tenant": "test"}, expect=409)
        self.assertRegex(problem["detail"], r"take_over\. This request lacks that argument, but (PUT|POST) /v1/")

    def test_a_backend_stays_a_backup_until_a_request_says_otherwise(self):
        backend = f"{self.path}/backends/{dip('vm2-1')}"
        self.tenant().put(backend, {"backup": True})
        self.tenant().put(backend, {"weight": 2})
        self.tenant().request("PATCH", self.path, {"balance": "load"})
        status = self.tenant().get(f"{self.path}/status")
        self.assertEqual((status["state"], status["health"]["backups_idle"], status["endpoints"][0]["balance"]), ("healthy", 1, "load"))
        self.assertEqual(status["traffic"]["endpoints"][0]["passed"], 0)
        self.tenant().request("PATCH", self.path, {"min_backends": 2})
        self.assertEqual(self.tenant().get(f"{self.path}/status")["endpoints"][0]["verdict"]["backups_serving"], 1)
        self.tenant().put(backend, {"backup": False})
        self.assertNotIn("backup", self.backends()[dip("vm2-1")])

    def test_the_rights_are_those_for_the_whole_document(self):
        backend = f"{self.path}/backends/{dip('vm2-1')}"
        self.tenant().put(f"{self.path}/backends/10.9.0.1", expect=403)
        for method in "PUT", "DELETE":
            self.tenant("other").request(method, backend, expect=404)
            self.viewer.request(method, backend, expect=403)

    def test_no_change_of_many_simultaneous_ones_fails_or_is_lost(self):
        def scale(n):
            self.operator.put(f"{self.path}/backends/10.1.9.{n}")
            if n % 2 == 0:
                self.operator.delete(f"{self.path}/backends/10.1.9.{n}")

        self.operator.get("/v1/session")
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(scale, range(1, 49)))
        self.assertEqual(set(self.backends()), {dip("vm1-1"), *(f"10.1.9.{n}" for n in range(1, 49, 2))})

    def test_a_vip_says_which_drain_holds_a_backend_so_that_it_can_be_ended(self):
        drain = f"/v1/addresses/{dip('vm1-1')}/drain"
        self.tenant().put(f"{self.path}/backends/{dip('vm2-1')}")

        def holding():
            return self.tenant().get(f"{self.path}/status", traffic=False)["endpoints"][0]["dips"][0].get("drain")

        self.tenant().put(drain, vip=self.vip)
        self.assertEqual(holding(), {"of": "vip", "by_operator": False})
        self.operator.put(drain)
        self.assertEqual(holding(), {"of": "all", "by_operator": True})
        self.assertIn("still drained", self.tenant().delete(drain, vip=self.vip)["warnings"][0])
        self.operator.delete(drain)
        self.assertIsNone(holding())

    def test_every_change_that_the_kubernetes_controller_would_undo_brings_a_warning(self):
        owned = {**document(self.vip, endpoint(["vm1-1"])), "owner": "kubernetes/prod"}
        first = self.operator.put(self.path, owned, take_over=True)
        for method, path, body, is_undone in (("PUT", self.path, {**owned, "weight": 5}, False), ("PUT", self.path, {**owned, "drain_s": 9000}, True),
                                              ("PUT", f"{self.path}/backends/{dip('vm2-1')}", None, True),
                                              ("POST", f"{self.path}/rollback", {"to": first["version"]}, True), ("DELETE", self.path, None, True)):
            with self.subTest(method=method, path=path):
                planned = self.operator.request(method, path, body, dry_run=True)["plan"]["vips"][0]["warnings"]
                said = self.operator.request(method, path, body).json.get("warnings", [])
                self.assertEqual([any("kubernetes/prod" in text for text in texts) for texts in (planned, said)], [is_undone] * 2)
