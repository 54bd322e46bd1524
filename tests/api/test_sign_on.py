"""Sign-on, with the test in the place of the proxy. tests/sign_on has the real one."""

import base64
import concurrent.futures
import itertools
import json
import uuid

from api.case import ApiTest
from api.client import Caller, Gateway
from api.proxies import example
from classes import long_tier
from harness import document, endpoint, eventually

GROUPS = json.loads(example("gateway.json", {}))["sign_on"]["groups"]


class SignOn(ApiTest):
    def setUp(self):
        super().setUp()
        self.tenant("shop")
        rules = [*GROUPS, {"group": "new", "role": "tenant", "tenant": "without-grant"}]
        self.lab.configure("gateway1", "gateway", trusted_proxies=["127.0.0.5"], sign_on={"groups": rules})
        self.proxy = Caller(Gateway(self.lab.gateway_url, source="127.0.0.5"), name="the proxy")
        self.proxy_token = self.operator.post("/v1/tokens", {"name": "sign-on"})
        self.addCleanup(self.lab.anantactl, "access", "revoke", self.proxy_token["id"], check=False)

    def fields(self, groups, user="alice@example.org", **more):
        return {"X-Ananta-Proxy-Token": self.proxy_token["token"], "X-Forwarded-User": user, "X-Forwarded-Groups": groups,
                "Origin": self.gateway.origin, **{name.replace("_", "-"): value for name, value in more.items()}}

    def show(self, *arguments, expect=200, **more):
        return self.proxy.get("/v1/session", headers=self.fields(*arguments, **more), expect=expect)

    def test_groups_give_rights_only_with_the_proxys_token_and_address_and_records_name_the_person(self):
        self.check_rights()
        self.check_changes()
        self.check_names()
        self.check_sign_out()
        self.check_refusals()

    def check_rights(self):
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            sessions = list(pool.map(self.show, ["other, helpdesk,network-admins"] * 4))
        self.assertEqual({(s["role"], s["person"]) for s in sessions}, {("operator", "alice@example.org")})
        self.assertEqual(sessions[0]["sign_on"], {"sign_out_url": None})
        self.assertEqual(self.show("helpdesk")["role"], "viewer")
        self.assertNotEqual(self.show("helpdesk", "alice@example.com")["who"], self.show("helpdesk")["who"])
        basic = "Basic " + base64.b64encode(f"alice:{self.proxy_token['token']}".encode()).decode()
        self.assertEqual(self.show("shop-developers", X_Ananta_Proxy_Token=None, Authorization=basic)["who"], "tenant/shop")
        self.assertEqual(self.show("helpdesk", Authorization="Bearer of.the.proxy")["role"], "viewer")
        self.assertNotIn("person", self.show("network-admins", Authorization=f"Bearer {self.viewer.token}").json)

    def check_changes(self):
        path, body = f"/v1/vips/{self.vip}", document(self.vip, endpoint(["vm1-1"]), tenant="shop")
        for foreign in {"Origin": None}, {"Origin": "https://other.example"}, {"Origin": None, "Sec_Fetch_Site": "same-site"}:
            self.proxy.put(path, body, headers=self.fields("network-admins", **foreign), expect=403)
        for groups in "helpdesk", "shop-support":
            self.proxy.put(path, body, headers=self.fields(groups), expect=403)
        self.proxy.put(path, body, headers=self.fields("shop-developers", X_Forwarded_For="2001:db8::7"), expect=201)
        own = self.proxy.post("/v1/tokens", {"name": "mine"}, headers=self.fields("shop-developers", "bob"))
        self.caller(own["token"]).put(path, {**body, "drain_s": 5})
        self.assertEqual([v["author"] for v in self.viewer.pages(f"{path}/versions")][:2], ["tenant/shop (bob)", "tenant/shop (alice@example.org)"])
        eventually(lambda: [r for r in self.viewer.pages("/v1/audit", object=self.vip)
                            if r.get("caller", {}).items() >= {"person": "alice@example.org", "address": "2001:db8::7"}.items()], "the audit names her")

    def check_names(self):
        groups = ",".join([*(str(uuid.UUID(int=i)) * 2 for i in range(199)), "shop-developers"])
        fields = self.fields(groups, "Zoë Müller".encode(), Cookie=f"of-proxy={'x' * 16000}")
        session = self.proxy.get("/v1/session", headers=fields)
        self.assertEqual((session["person_name"], session["person"]), ("Zoë Müller", "Zo%C3%AB M%C3%BCller"))
        self.proxy.put(f"/v1/vips/{self.vip}", document(self.vip, endpoint(["vm1-1"], 81), tenant="shop"), headers=fields)
        self.assertEqual(self.viewer.pages(f"/v1/vips/{self.vip}/versions")[0]["author_name"], "tenant/shop (Zoë Müller)")
        self.assertIn("tenant/shop (Zoë Müller)", self.lab.anantactl("vip", "history", self.vip).stdout)
        audit = eventually(lambda: "(Zoë Müller:" in (text := self.lab.anantactl("audit", "--who", "tenant/shop").stdout) and text, "the audit names her")
        self.assertIn("(@bob:", audit)

    def check_sign_out(self):
        with (self.proxy.stream("/v1/events", headers=self.fields("helpdesk")) as own,
              self.proxy.stream("/v1/events", headers=self.fields("network-admins")) as with_other_rights):
            self.proxy.delete("/v1/session", headers=self.fields("helpdesk"))
            self.operator.delete(f"/v1/vips/{self.vip}")
            for stream in own, with_other_rights:
                self.assertNotIn(self.vip, str(list(itertools.islice(stream, 10))))
                self.assertIsNone(next(stream, None))

    @long_tier
    def test_a_stream_ends_so_that_the_proxy_looks_at_its_session_again(self):
        with self.proxy.stream("/v1/events", headers=self.fields("helpdesk")) as stream:
            heartbeats = list(itertools.islice((event for event in stream if event.event == "heartbeat"), 10))
        self.assertLessEqual(len(heartbeats), 3)

    def check_refusals(self):
        for groups in None, "", "Network-Admins", "network-admins2", "new":
            self.assertEqual(self.show(groups, expect=403)["field"], "sign_on")
        for user in None, "", "mallory, alice@example.org", "a" * 128:
            self.show("helpdesk", user, expect=401)
        for token, status in (None, 401), ("", 401), ("ananta_" + "0" * 48, 401), (self.operator.token, 403), (self.tenant("shop").token, 403):
            self.show("network-admins", X_Ananta_Proxy_Token=token, expect=status)
        elsewhere = Caller(Gateway(self.lab.gateway_url))
        refusal = elsewhere.get("/v1/session", headers=self.fields("network-admins", X_Forwarded_For="127.0.0.5"), expect=401)
        self.assertIn("127.0.0.1 is not among", refusal["detail"])
        self.assertRegex(self.viewer.get("/metrics").text, r"\nananta_gateway_sign_on_refusals_total [1-9]")
        self.operator.delete(f"/v1/tokens/{self.proxy_token['id']}")
        for _ in "a token that the gateway knows", "and no longer knows":
            self.show("network-admins", expect=401)
