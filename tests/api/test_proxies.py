"""The gateway behind proxies. The suites api-nginx and api-haproxy send all other tests of this folder through one, too."""

import json
import re
import urllib.parse

from api.case import ApiTest
from api.client import Caller, Gateway
from api.proxies import PREFIX, Proxy
from api.test_gateway import GatewayTest, hear, until
from classes import long_tier
from harness import document, endpoint, eventually

DECODING = {"proxy_pass http://$ananta_upstream;": "proxy_pass http://ananta_gateway/;",
            "$request_method != GET": "$request_method = NONE"}  # inside an `if`, nginx would pass the path on as it is


class Proxies(ApiTest):
    def behind(self, kind, changes=None, **fields):
        proxy = self.enterContext(Proxy(kind))
        self.lab.configure("gateway1", "gateway", **proxy.gateway_fields(), **fields)
        proxy.serve(self.lab.gateway_url, changes=changes)
        return proxy

    def operator_at(self, proxy, source="127.0.0.1"):
        return Caller(Gateway(self.lab.gateway_url, proxy, source), self.operator.token)

    def check_example(self, kind):
        proxy = self.behind(kind, limits={"failures_per_s": 1})
        operator, path = self.operator_at(proxy, "127.0.0.7"), f"/v1/vips/{self.vip}"
        self.assertEqual(operator.gateway.description["servers"], [{"url": PREFIX}])
        with operator.stream("/v1/events") as stream:
            operator.post("/v1/vips", document(self.vip, endpoint(["vm1-1"])), headers={"X-Forwarded-For": "192.0.2.66"})
            until(stream, self.vip)
        record = eventually(lambda: [r for r in operator.pages("/v1/audit", object=self.vip) if "caller" in r], "the change is audited")[-1]
        self.assertEqual(record["caller"]["address"], "127.0.0.7")

        read = operator.get(path)
        self.assertEqual((read.headers["Content-Encoding"], read.etag[:2]), ("gzip", "W/"))
        operator.get(path, headers={"If-None-Match": read.etag}, expect=304)
        self.assertIsNone(operator.put(path, {**read.json, "drain_s": 60}, if_match=read.etag).headers["Content-Encoding"])
        operator.put(path, {**read.json, "drain_s": 70}, if_match=read.etag, expect=412)

        browser = Caller(operator.gateway)
        own = {"Origin": browser.gateway.origin, "Authorization": "Bearer of.the.proxy"}
        cookie = browser.post("/v1/session", {"token": self.viewer.token}, headers=own).headers["Set-Cookie"]
        self.assertIn(f"; Path={PREFIX};", cookie)
        older = cookie.partition("=")[0].replace("__Secure-", "__Host-")
        ended = browser.delete("/v1/session", headers={**own, "Cookie": f"other={'x' * 12000}; {older}=x; {cookie.partition(';')[0]}"})
        self.assertEqual([re.search(r"Max-Age=0; Path=(\S+);", line)[1] for line in ended.headers.get_all("Set-Cookie")], [PREFIX, "/"])
        self.assertEqual(browser.get("", expect=(301, 308)).headers["Location"], "/")

        guesser, other = (self.operator_at(proxy, source).gateway for source in ("127.0.0.8", "127.0.0.9"))
        forged = (Caller(guesser, f"guess{i}").get("/v1/session", headers={"X-Forwarded-For": f"2001:db8:{i}::1"}, expect=(401, 429)) for i in range(5000))
        self.assertTrue(any(answer.status == 429 for answer in forged))
        Caller(other, "wrong").get("/v1/session", expect=401)

    def test_the_example_for_nginx_keeps_paths_tags_streams_sessions_and_addresses(self):
        self.check_example("nginx")

    @long_tier
    def test_the_example_for_haproxy_keeps_paths_tags_streams_sessions_and_addresses(self):
        self.check_example("haproxy")

    def test_no_name_reaches_another_vip_through_a_proxy_that_decodes(self):
        operator = self.operator_at(self.behind("nginx", DECODING))
        operator.put(f"/v1/vips/{self.vip}", {"name": "db", "tenant": "test", "vm": {"dip": "10.1.1.12"}})
        operator.get("/v1/vips/db/status")
        other = document(self.vip6, endpoint(["vm1-1"], family=6))
        for name in "db/vm", "db/status", "db/versions/1":
            operator.put(f"/v1/vips/{self.vip6}", {**other, "name": name})
            method = "DELETE" if name == "db/vm" else "GET"
            refusal = operator.request(method, f"/v1/vips/{urllib.parse.quote(name, safe='')}", headers={"Cache-Control": "max-stale"}, expect=409)
            self.assertEqual(refusal["field"], "vip")
            self.assertEqual(operator.get("/v1/vips/db@test/status")["vip"], self.vip)
            self.assertEqual(operator.get(f"/v1/vips/{name.replace('/', '~')}")["vip"], self.vip6)
            operator.delete(f"/v1/vips/{name.replace('/', '~')}@test")
        for name in "x/../db", "db/.", "db/", "db//vm", f"{self.vip}/vm":
            self.assertEqual(operator.put(f"/v1/vips/{self.vip6}", {**other, "name": name}, expect=422)["field"], "name")
        operator.post("/v1/transactions", {"vips": [{**other, "name": "x/../db"}]}, expect=422)
        self.lab.apply({**other, "name": "x/../db"})
        self.assertIn("behind a proxy", str(operator.put("/v1/vips/x~..~db", {**other, "drain_s": 5})["warnings"]))
        for reference in "x%2F..%2Fdb", "x%2F..%2Fdb@test":
            operator.delete(f"/v1/vips/{reference}", expect=409)
        self.assertIn("vm", operator.get(f"/v1/vips/{self.vip}").json)
        self.check_escaping_names(operator, other)

    def check_escaping_names(self, operator, other):
        """An operator's certificate stands for the earlier releases, which gave such names to anybody."""
        group = operator.put("/v1/groups/bank/db", {"rules": []}).headers["Location"]
        self.addCleanup(self.lab.anantactl, "group", "delete", "bank/db")
        self.tenant()
        tls = self.lab.ask("pki", "issue", "tenant/test", "--authority", f"{self.lab.directory}/authority")["dir"]
        for name in "x/../../groups/bank/db", f"{self.vip}/vm", f"x/../{self.vip}", "x/../../vips/db":
            named, path = {**other, "name": name}, f"/v1/vips/{urllib.parse.quote(name, safe='')}"
            by_tenant = "--tls", tls, "vip", "apply", "--take-over", "-f", "-"
            self.assertIn("would lead to another object", self.lab.anantactl(*by_tenant, stdin=json.dumps(named), check=False).stderr)
            self.lab.anantactl("vip", "apply", "--take-over", "-f", "-", stdin=json.dumps(named))
            self.lab.anantactl(*by_tenant, stdin=json.dumps({**named, "drain_s": 9}))
            self.assertIn(name, operator.delete(path, expect=409)["detail"])
            if not name.endswith("/vm"):
                operator.get(path, headers={"Cache-Control": "max-stale"}, expect=409)
            operator.delete(f"/v1/vips/{name.replace('/', '~')}")
        operator.get(group)
        self.assertIn("vm", operator.get(f"/v1/vips/{self.vip}").json)


class Fields(GatewayTest):
    def test_without_trusted_proxies_an_unsafe_name_brings_only_a_warning(self):
        direct = Caller(Gateway(self.lab.gateway_url), self.operator.token)
        if self.gateway.certificate:
            self.lab.configure("gateway1", "gateway", trusted_proxies=[])
        made = direct.put("/v1/vips/a%2F%2Fb", document(self.vip, endpoint(["vm1-1"])), expect=201)
        self.assertIn("behind a proxy", str(made["warnings"]))
        self.assertTrue(made.headers["Location"].endswith("/v1/vips/a~~b" if self.gateway.prefix else "/v1/vips/a%2F%2Fb"))

    def test_preconditions_ranges_and_cookies_are_read_as_http_says(self):
        path = f"/v1/vips/{self.vip}"
        etag = self.put().etag
        body = json.dumps(document(self.vip, endpoint(["vm1-1"], 81)))
        self.operator.get(path, if_match='"0"', headers={"If-None-Match": '"0"'}, expect=200)
        self.operator.get("/v1/hosts/host1", headers={"If-None-Match": "*"}, expect=200)  # its ETag does not cover its state
        for status, *fields in (400, f"Content-Range: bytes 0-{len(body) - 1}/9999"), (200, 'If-Match: "0"', f"If-Match: {etag}"):
            self.assertEqual(hear(self.say(self.head(f"PUT {path}", f"Content-Length: {len(body)}", *fields) + body)).status, status)
        cookies = "Cookie: " + "; ".join(f"c{i}={'x' * 20}" for i in range(570))
        self.assertEqual(hear(self.say(self.head(f"GET {path}", cookies))).status, 200)
        self.assertEqual(hear(self.say(self.head(f"GET {path}", "Long: " + "x" * 33000)))["status"], 431)
