"""An unset variable in a script gives an empty or null value, and a short document omits fields. Neither may widen a change.

The walks follow the OpenAPI description. A new field of a body fails here until it refuses such values, or is listed as harmless.
"""

from api.case import ApiTest
from api.test_bad_arguments import ANSWERED, Requests, target_of
from harness import dip, document, endpoint

POLICY = "tenant groups firewall egress_pps egress_bps"
# A null counts as an absent field here, which keeps a value, or chooses a default that allows no more than a value would.
MAY_BE_NULL = {
    "vip.give": "tenant as_is dhcp direct open",
    "transaction.apply": "groups networks pools settings delete if_versions prune take_over",
    "address.set": POLICY,
    "attachment.put": f"mac take_interface via dns gateway {POLICY}",
    "member.put": "mac take_interface address groups firewall egress_pps egress_bps",
    "member.prepare": "mac take_interface address",
    "vm.put": f"mac take_interface dns gateway {POLICY}",
    "vm.prepare": "mac take_interface",
    "move.cold": "dip network",
    "move.prepare": "mac take_interface",
    "host.set": "addresses outside outside_ports prefixes tenants max_dips",
    "host.prefixes": "add remove",  # a request with neither is refused
    "tenant.set": "max_vips max_endpoints max_ports max_groups max_mb max_networks max_addresses exempt connection_log",  # a merge patch, in which null removes
    "vip.publish": "snat probe as_is tenant address pool network labels announce serve prefer sync_group on_failover self_source assign_address "
                   "when_all_down replace take_over backup backup_probe ordered failback balance min_backends "
                   "affinity affinity_timeout_s after_drain connection_log max_connections max_client_connections",
    "vip.set": "serve prefer sync_group on_failover failback self_source assign_address balance min_backends "
               "affinity affinity_timeout_s after_drain connection_log max_connections max_client_connections",
    "vip.add_backend": "port weight backup priority probe",
    "connection.close": "all",
    "vip.move": "to",
    "grant.put": "who max_dips",
    "grant.set": "who max_dips",
    "token.create": "tenant roles ttl uses prefixes",  # without a tenant, it takes a certificate
    "access.rotate": "overlap ttl",
    "access.create": "ttl",
    "code.create": "name ttl",
}
MAY_BE_EMPTY = {"address.set": "tenant", "attachment.put": "tenant", "vm.put": "tenant"}  # it clears the field
MAY_BE_EMPTY_IN_QUERY = ("dry_run", "preview")  # they change nothing


class EmptyValues(ApiTest):
    def setUp(self):
        super().setUp()
        self.document = document(self.vip, endpoint(["vm1-1"]))
        self.operator.put("/v1/pools/odd", {"addresses": [self.vip], "tenants": ["test"]})
        self.addCleanup(self.operator.delete, "/v1/pools/odd")
        self.addCleanup(self.operator.delete, f"/v1/vips/{self.vip}", expect=(200, 404))

    def changes(self):
        """(method, template, operation, arguments, schema of the body, body) of a dry run of each change."""
        good = {"VipDocument": self.document, "vip": self.vip, "dip": dip("vm1-1"), "tenant": "test", "host": "host1", "vm": "vm1-1",
                "role": "tenant", "id": "0" * 16}
        requests = Requests(self.gateway.judge, good)
        for method, template in sorted(map(str.split, self.gateway.judge.operations())):
            operation = self.gateway.description["paths"][template][method.lower()]
            if method == "GET" or operation["operationId"].startswith("session."):
                continue
            arguments = {each["name"]: requests.example(each["name"], each["schema"]) for each in operation["parameters"]
                         if each["in"] == "path" or each["name"] == "dry_run"}
            if template.startswith("/v1/hosts/"):
                arguments["name"] = "host1"
            schema = operation["requestBody"]["content"]["application/json"]["schema"] if "requestBody" in operation else {}
            body = requests.example("", schema) if schema else None
            if operation["operationId"] == "transaction.apply":
                body = {"vips": [], "prune": True}
            if operation["operationId"] == "vip.publish":
                body = {"name": "odd", "port": ["80"], "to": ["vm1-1"], "pool": "odd"}
            yield method, template, operation, arguments, schema, body

    def is_refused_for(self, name, method, target, body):
        answer = self.operator.request(method, target, body, expect=ANSWERED)
        return answer.status in (400, 404, 422) and answer["detail"].startswith(name)

    def test_every_change_refuses_empty_parameters_and_fields(self):
        self.operator.put(f"/v1/vips/{self.vip}", self.document)  # which a null would let prune delete
        self.addCleanup(setattr, self.gateway.judge, "succeeded", set(self.gateway.judge.succeeded))  # a success by chance tests no operation
        accepted, n_tried = [], 0
        for method, template, operation, arguments, schema, body in self.changes():
            title = operation["operationId"]
            tries = [(each["name"], {**arguments, each["name"]: ""}, body) for each in operation["parameters"]
                     if each["in"] == "query" and each["name"] not in MAY_BE_EMPTY_IN_QUERY]
            for name in schema.get("properties", {}):
                tries += [(name, arguments, {**body, name: value}) for value, harmless in ((None, MAY_BE_NULL), ("", MAY_BE_EMPTY))
                          if name not in harmless.get(title, "").split()]
            n_tried += len(tries)
            accepted += [f"{title} {name}: {query} {sent}" for name, query, sent in tries
                         if not self.is_refused_for(name, method, target_of(template, query), sent)]
            for name in (each["name"] for each in operation["parameters"] if each["in"] == "path"):
                with self.gateway.exchange(method, target_of(template, {**arguments, name: ""}), None,
                                           {"Authorization": f"Bearer {self.operator.token}"}) as response:
                    self.assertEqual(response.status, 404, f"{title} {name}")
        self.assertEqual(accepted, [])
        self.assertGreater(n_tried, 100)

    def test_a_flag_counts_without_a_value_but_not_with_an_empty_one(self):
        path = f"/v1/vips/{self.vip}"
        self.operator.put(path, {**self.document, "owner": "terraform"})
        self.operator.put(f"{path}?take_over=", self.document, expect=400)
        self.assertTrue(self.operator.put(f"{path}?take_over&dry_run=", self.document)["dry_run"])
        self.assertEqual(self.operator.get(path)["owner"], "terraform")

    def test_a_null_is_refused_only_where_it_would_widen(self):
        self.operator.post("/v1/transactions", {"vips": [self.document], "tenant": None, "owner": None, "selector": None})
        self.operator.post("/v1/transactions", {"vips": [], "prune": True, "selector": "env!="}, expect=422)
        self.operator.post("/v1/transactions", {"vips": [self.document], "if_versions": {"settings": None}})
        settings = {"settings": {"health": {"host_dead_s": 77}}, "if_versions": {"settings": None}}
        self.operator.post("/v1/transactions", settings, dry_run=True, expect=422)
        self.operator.post("/v1/transactions", {"vips": [self.document], "prune": True, "tenant": "test", "selector": None}, dry_run=True)
        self.assertEqual(self.operator.post("/v1/tokens", {"name": "odd", "role": "viewer", "tenant": None}, dry_run=True)["role"], "viewer")

    def test_a_vip_keeps_its_pool_unless_it_is_taken_over(self):
        named = {**self.document, "name": "odd"}
        self.operator.post("/v1/vips", {**named, "pool": "odd"})
        for path in f"/v1/vips/{self.vip}", "/v1/vips/odd":
            self.assertEqual(self.operator.put(path, named)["result"], "unchanged")
        self.assertEqual(self.operator.post("/v1/transactions", {"vips": [named]})["unchanged"], 1)
        self.assertIn('leaves pool "odd"', str(self.operator.put("/v1/vips/odd", named, take_over=True)["warnings"]))

    def test_a_put_of_a_pool_names_what_it_drops(self):
        self.assertIn("tenants", self.operator.put("/v1/pools/odd", {"addresses": [self.vip]}, dry_run=True)["warnings"][0])
        self.assertNotIn("warnings", self.operator.patch("/v1/pools/odd", {"rest_s": 1}, dry_run=True).json)
