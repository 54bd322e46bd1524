"""A VIP from its ports and backends, and changes of its probes, as `anantactl vip create` and `vip set` make them."""

import concurrent.futures

from api.case import ApiTest
from harness import dip


class Publish(ApiTest):
    def setUp(self):
        super().setUp()
        self.path = f"/v1/vips/{self.vip}"
        self.body = {"name": "published", "address": self.vip, "port": ["80:8080"], "to": ["vm1-1", dip("vm2-1")], "snat": ["vm1-1"]}

    def test_the_api_and_the_command_make_the_same_vip(self):
        planned = self.tenant().post("/v1/publish", self.body, dry_run=True)
        self.assertEqual((planned["result"], planned["vip"], planned["plan"]["create"]), ("created", self.vip, 1))
        made = self.tenant().post("/v1/publish", self.body, wait=30, expect=201)
        self.assertEqual((made["document"], made["document"]["tenant"]), (planned["document"], "test"))
        again = self.lab.ask("vip", "create", "published@test", "--address", self.vip, "--port", "80:8080", "--to", "vm1-1,vm2-1", "--snat", "vm1-1")
        self.assertEqual((again["result"], again["served"]), ("unchanged", True))
        other = {**self.body, "port": ["all"], "snat": []}
        self.assertIn("add `replace`", self.tenant().post("/v1/publish", other, expect=409)["detail"])
        self.assertEqual(self.tenant().post("/v1/publish", {**other, "replace": True}, expect=200)["result"], "replaced")

    def test_a_refusal_names_its_field_and_a_viewer_may_only_preview(self):
        for field, value, status in ("port", ["0"], 400), ("to", ["absent"], 404), ("snat", "vm1-1", 400), ("probe", "ping", 400), ("private", True, 422):
            self.assertEqual(self.operator.post("/v1/publish", {**self.body, field: value}, expect=status)["field"], field)
        self.tenant("other").post("/v1/publish", {**self.body, "tenant": "test"}, expect=403)
        self.viewer.post("/v1/publish", self.body, expect=403)
        self.assertEqual(self.viewer.post("/v1/publish", self.body, preview=True)["plan"]["create"], 1)
        self.operator.get(self.path, expect=404)

    def test_simultaneous_changes_of_probes_all_take_effect(self):
        ports = range(80, 88)
        self.tenant().post("/v1/publish", {**self.body, "port": [f"{port}:8080" for port in ports]})
        with concurrent.futures.ThreadPoolExecutor(len(ports)) as pool:
            list(pool.map(lambda port: self.tenant().patch(self.path, {"probe": f"http/{port}", "endpoint": f"tcp-{port}"}), ports))
        self.assertEqual([each["probe"]["path"] for each in self.operator.get(self.path)["endpoints"]], [f"/{port}" for port in ports])
        self.tenant().patch(self.path, {"probe": "none"}, if_match=1, expect=412)
        self.tenant("other").patch(self.path, {"probe": "none"}, expect=404)
        self.viewer.patch(self.path, {"probe": "none"}, expect=403)
