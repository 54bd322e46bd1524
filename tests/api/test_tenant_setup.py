"""An operator's token sets up a tenant over HTTP, without a certificate and without gaining the rights of one."""

from api.case import ApiTest, caller_of
from harness import Labs, dip, document, endpoint


class TenantSetup(ApiTest):
    def test_http_alone_sets_up_a_tenant_that_then_serves_clients(self):
        vm, grant = f"/v1/addresses/{dip('vm1-1')}", "/v1/grants/tenant/fresh"
        self.operator.put(grant, {}, expect=201, headers={"If-None-Match": "*"})
        self.addCleanup(self.operator.delete, grant, expect=(200, 404))
        self.operator.put("/v1/pools/fresh", {"addresses": [self.vip], "tenants": ["fresh"]})
        self.addCleanup(self.operator.delete, "/v1/pools/fresh")
        self.operator.patch("/v1/tenants/fresh", {"max_vips": 1})
        self.addCleanup(self.operator.patch, "/v1/tenants/fresh", {"max_vips": None})
        self.addCleanup(self.operator.patch, vm, {"tenant": self.operator.get(vm).json.get("tenant") or ""})
        self.operator.patch(vm, {"tenant": "fresh"})
        made = self.operator.post("/v1/tokens", {"name": "fresh", "tenant": "fresh"})
        reader = self.caller(self.operator.post("/v1/tokens", {"name": "board", "tenant": "fresh", "read_only": True})["token"])
        tenant = self.caller(self.caller(made["token"]).post(f"/v1/tokens/{made['id']}/rotate")["token"])
        self.caller(made["token"]).get("/v1/vips", expect=401)

        web = {"name": "web", "tenant": "fresh", "pool": "fresh", "endpoints": document(self.vip, endpoint(["vm1-1"]))["endpoints"]}
        reader.post("/v1/vips", web, expect=403)
        self.assertEqual(tenant.post("/v1/vips", web, wait=30)["vip"], self.vip)
        self.addCleanup(self.operator.delete, f"/v1/vips/{self.vip}")
        self.lab.wait_announced(self.vip)
        self.assert_answers(self.lab.http(self.vip), ["vm1-1"])
        self.assertEqual([row["name"] for row in reader.pages("/v1/vips")], ["web"])
        self.assertEqual((reader.get("/v1/session")["may_change"], reader.get("/v1/session")["verbs"]), (False, ["read"]))
        self.operator.delete(grant)
        for caller in tenant, reader:
            caller.get("/v1/vips", expect=401)

    def test_only_an_operator_changes_grants_and_a_tenant_sees_only_its_own(self):
        tenant, path = self.tenant(), "/v1/grants/tenant/spare"
        self.operator.put(path, {"prefixes": ["10.1.2.0/24"], "verbs": ["read"]})
        self.addCleanup(self.operator.delete, path)
        self.assertEqual([row["who"] for row in tenant.pages("/v1/grants")], ["tenant/test"])
        self.assertCountEqual(self.viewer.pages("/v1/grants", limit=1), self.lab.ask("grant", "list"))
        tenant.get(path, expect=404)
        for caller in tenant, self.viewer, self.placer:
            for target in path, "/v1/grants/tenant/test", "/v1/grants/placer/api-placer":
                caller.patch(target, {"tenants": ["*"]}, expect=403)
                caller.delete(target, expect=403)

        before = self.operator.get(path)
        self.assertEqual(self.operator.put(path, before.json, if_match=before.etag)["result"], "unchanged")
        self.operator.patch(path, {"verbs": ["read", "drain"]})
        self.operator.put(path, before.json, if_match=before.etag, expect=412)
        self.assertEqual(self.operator.get(path).json, {**before.json, "verbs": ["read", "drain"]})
        self.assertEqual(self.operator.patch(path, {"vip_prefixes": ["10.0.0.1/8"]}, expect=400)["field"], "vip_prefixes")

    def test_a_token_invites_only_tenants_and_its_invitations_end_with_it(self):
        lab = Labs.make("j", has_gateway=True, managers=1, muxes=0, hosts=0, clients=0)
        self.addCleanup(lab.down)
        lab.up()
        lab.configure("mgr1", "manager", issuer={"dir": lab.ask("pki", "delegate", "--authority", f"{lab.directory}/authority")["dir"]})
        of_site = lab.ask("--timeout", "30", "token", "create", "--roles", "agent")
        operator, tenant = caller_of(lab, "operator"), caller_of(lab, "tenant", "test")
        session = operator.get("/v1/session")
        for body in {}, {"roles": ["manager"]}, {"roles": ["agent"]}, {"roles": ["gateway"]}:
            operator.post("/v1/join-tokens", body, expect=403)
        operator.post("/v1/join-tokens", {"tenant": "test", "roles": ["mux"]}, expect=400)
        tenant.post("/v1/join-tokens", {"tenant": "test"}, expect=403)
        operator.post("/v1/join-tokens", {"tenant": "test"}, dry_run=True, expect=200)

        first, second = (operator.post("/v1/join-tokens", {"tenant": "test", "ttl": "365d", "uses": 3}, expect=201) for _ in range(2))
        self.assertEqual(first["token"].split("-")[2], of_site["token"].split("-")[2], "both pin the site's CA")
        self.assertEqual((first["roles"], first["uses"], first["parent"], first["creator"]), (["agent"], 3, session["id"], session["who"]))
        self.assertLessEqual(first["expires"], session["expires"])
        self.assertIn("earlier than requested", first["warnings"][0])
        self.assertEqual(tenant.pages("/v1/join-tokens"), [])
        operator.delete(f"/v1/join-tokens/{second['id']}")
        self.assertEqual([operator.get(made.headers["Location"])["state"] for made in (first, second)], ["active", "revoked"])
        self.assertEqual(operator.pages("/v1/join-tokens", limit=1), lab.ask("token", "list"))
        lab.anantactl("access", "revoke", session["id"])
        self.assertEqual([row["id"] for row in lab.ask("token", "list")], [of_site["id"]])
