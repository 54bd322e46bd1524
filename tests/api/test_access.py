"""Tokens, sessions and the audit record over HTTP."""

import datetime
import json

from api.case import ApiTest
from harness import document, endpoint


class Access(ApiTest):
    def create(self, creator, **body):
        made = creator.post("/v1/tokens", body, expect=201)
        self.addCleanup(self.operator.delete, f"/v1/tokens/{made['id']}", expect=(200, 404))
        return made, self.caller(made["token"])

    def sign_in(self, **body):
        """The headers of a browser in the new session."""
        origin = {"Origin": self.gateway.origin}
        answer = self.anonymous.post("/v1/session", body, headers=origin)
        return {"Cookie": answer.headers["Set-Cookie"].partition(";")[0], **origin}

    def test_a_token_ends_with_the_one_that_created_it(self):
        first, parent = self.create(self.operator, name="parent", ttl=3600)
        second, child = self.create(parent, name="child", role="viewer", ttl="7d")
        self.assertEqual((second["expires"], second["parent"], second["who"]), (first["expires"], first["id"], "viewer/child"))
        shown = self.viewer.get(f"/v1/tokens/{second['id']}").json
        self.assertEqual({**shown, "token": second["token"], "warnings": second["warnings"]}, second.json)
        self.check_short_lives(parent, first)
        self.assertNotIn("token", parent.post("/v1/tokens", {"name": "child"}, dry_run=True, expect=200).json)
        self.operator.delete(f"/v1/tokens/{first['id']}", dry_run=True)
        self.assertEqual(child.pages("/v1/tokens", name="child"), [shown])
        self.assertEqual(child.pages("/v1/tokens", limit=2), self.lab.ask("access", "list"))
        self.assertEqual(child.pages("/v1/gateways"), self.lab.ask("gateway", "list"))
        self.operator.delete(f"/v1/tokens/{first['id']}")
        for path in "/v1/session", "/v1/vips", "/v1/status", "/v1/audit":
            child.get(path, expect=401)

    def check_short_lives(self, parent, made):
        asks = ("/v1/tokens", {"name": "child"}), ("/v1/codes", {}), (f"/v1/tokens/{made['id']}/rotate", {})
        for path, body in asks:
            self.assertIn(f"ends at {made['expires']}", parent.post(path, {**body, "ttl": "2h"}, dry_run=True)["warnings"][0])
            self.assertNotIn("warnings", parent.post(path, {**body, "ttl": "10m"}, dry_run=True).json)
        self.assertIn("by default", parent.post(*asks[0], dry_run=True)["warnings"][0])
        brief = parent.post("/v1/tokens", {"name": "brief", "ttl": "10m"})
        self.assertIn("warning: ttl: the token ends at", self.lab.anantactl("access", "rotate", brief["id"], "--ttl", "2h").stderr)
        parent.delete(f"/v1/tokens/{brief['id']}")

    def test_each_role_stays_within_its_rights(self):
        foreign = f"/v1/tokens/{self.operator.get('/v1/session')['id']}"
        for role, caller in ("viewer", self.viewer), ("placer", self.placer), ("tenant", self.tenant()):
            with self.subTest(role):
                session = caller.get("/v1/session")
                self.assertEqual((session["role"], session["may_change"]), (role, role != "viewer"))
                self.assertEqual(self.create(caller, name="own")[1].get("/v1/session")["sight"], session["sight"])
                for path in "/v1/tokens", "/v1/codes":
                    caller.post(path, {"name": "more", "role": "operator"}, expect=403)
                caller.get(foreign, expect=200 if role == "viewer" else 404)
                caller.delete(foreign, expect=403 if role == "viewer" else 404)
                caller.get("/v1/audit", limit=1, expect=200 if role == "viewer" else 403)
        for field, value in ("name", ""), ("role", "mux"), ("tenant", ""), ("tenant", "absent"), ("ttl", 0), ("ttl", -1), ("ttl", "2y"), ("ttl", []):
            self.assertEqual(self.operator.post("/v1/tokens", {"name": "bad", field: value}, expect=(400, 422))["field"], field)
        for path, field in ("/v1/tokens", "cursor"), ("/v1/audit", "cursor"), ("/v1/audit", "since"), ("/v1/audit", "until"), ("/v1/audit", "who"):
            self.assertEqual(self.operator.get(path, expect=400, **{field: "bad"})["field"], field)

    def test_sessions_begin_once_and_follow_their_grant(self):
        self.lab.anantactl("grant", "set", "tenant/guest", "--tenants", "guest")
        code = self.operator.post("/v1/codes", {"tenant": "guest"})["code"]
        by_code = self.sign_in(code=code)
        self.assertIn("anantactl console", self.anonymous.post("/v1/session", {"code": code}, headers={"Origin": self.gateway.origin}, expect=401)["detail"])
        by_token = self.sign_in(token=self.viewer.token)
        self.assertTrue(self.anonymous.delete("/v1/session", headers=by_token)["ended"])
        self.anonymous.get("/v1/session", headers=by_token, expect=401)
        self.assertFalse(self.viewer.delete("/v1/session")["ended"])
        before = self.anonymous.get("/v1/session", headers=by_code)
        self.lab.anantactl("grant", "set", "tenant/guest", "--tenants", "other", "--verbs", "read")
        after = self.anonymous.get("/v1/session", headers=by_code)
        self.assertEqual((before["may_change"], after["may_change"], after["tenants"]), (True, False, ["other"]))
        self.assertNotEqual(before["sight"], after["sight"])
        self.lab.anantactl("grant", "delete", "tenant/guest")
        self.anonymous.get("/v1/session", headers=by_code, expect=401)

    def test_the_audit_record_names_the_caller(self):
        made, robot = self.create(self.tenant(), name="robot")
        since = made["created"]
        robot.put(f"/v1/vips/{self.vip}", document(self.vip, endpoint(["vm1-1"])))
        robot.post("/v1/tokens", {"name": "more", "role": "operator"}, expect=403)
        records = self.viewer.pages("/v1/audit", since=since, who="tenant/test", limit=1)
        own = [r for r in records if r["caller"]["id"] == made["id"]]
        self.assertEqual([(r["what"], r["caller"]["name"], r["caller"]["address"]) for r in own],
                         [("vip-created", "robot", "127.0.0.1"), ("refused", "robot", "127.0.0.1")])
        printed = self.lab.ask("audit", "--since", since, "--who", "tenant/test")
        self.assertEqual([{**r, "manager": 0} for r in records], [{**r, "manager": 0} for r in printed])
        self.assertNotRegex(json.dumps(records), "[0-9a-f]{48}")
        self.assertIn(f"tenant/test(robot:{made['id']})", self.lab.anantactl("audit", "--since", since).stdout)
        created = datetime.datetime.fromisoformat(own[0]["time"])
        for until, n in (created, 1), (created - datetime.timedelta(milliseconds=1), 0):
            found = self.viewer.pages("/v1/audit", since=since, until=until.isoformat(timespec="milliseconds"), what="vip-created", object=self.vip)
            self.assertEqual(len(found), n)
