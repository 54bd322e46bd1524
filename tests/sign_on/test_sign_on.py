"""The files of deploy/examples/proxies together: nginx or HAProxy, oauth2-proxy, an OpenID provider, and Chromium."""

import json
import pathlib
import secrets
import urllib.request

from api.case import ApiTest
from api.proxies import Proxy, Server, example
from classes import long_tier
from console import scene
from harness import STEADY_DEADLINE_S, eventually

HERE = pathlib.Path(__file__).resolve().parent


@long_tier
class SignOn(ApiTest):
    def serve(self, kind):
        proxy, sign_on, provider = self.enterContext(Proxy(kind)), self.enterContext(Server()), self.enterContext(Server())
        self.addCleanup(lambda: print(proxy.log(), sign_on.log(), provider.log()) if self.has_failed else None)
        sign_out = {"https%3A%2F%2Fid.example.com": f"http%3A%2F%2F{provider.address}"}
        self.lab.configure("gateway1", "gateway", **proxy.gateway_fields("sign_on", changes=sign_out))
        token = self.lab.ask("access", "create", "sign-on", "--role", "operator", "--ttl", "365d")
        self.addCleanup(self.lab.anantactl, "access", "revoke", token["id"])

        issuer, client_secret = f"http://{provider.address}", secrets.token_hex(16)
        provider.start("node", str(HERE / "provider.js"), issuer, f"{proxy.url}/oauth2/callback", CLIENT_SECRET=client_secret)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{issuer}/.well-known/openid-configuration", timeout=STEADY_DEADLINE_S) as up:
            self.assertEqual(json.load(up)["issuer"], issuer)
        changes = {"127.0.0.1:4180": "fd:3", "http://127.0.0.1:8443": self.lab.gateway_url, "lb.example.com": proxy.address, "https://id.example.com": issuer,
                   "id.example.com": provider.address}
        sign_on.start("oauth2-proxy", "--config", sign_on.write("oauth2-proxy.cfg", example("oauth2-proxy.cfg", changes)),
                      OAUTH2_PROXY_CLIENT_SECRET=client_secret, OAUTH2_PROXY_COOKIE_SECRET=secrets.token_hex(16),
                      OAUTH2_PROXY_BASIC_AUTH_PASSWORD=token["token"])
        proxy.serve(self.lab.gateway_url, sign_on.address)
        return proxy

    def check(self, kind):
        self.has_failed = True
        proxy = self.serve(kind)
        scene.run_script(HERE / "people.js", lab=self.lab, proxy=proxy)

        def people():
            return {r["caller"].get("person") for r in self.viewer.pages("/v1/audit", object="203.0.113.10") if "caller" in r}

        eventually(lambda: people() >= {"alice@example.org", "bob@example.org"}, "the audit record names both")
        self.has_failed = False

    def test_people_sign_on_through_nginx_and_oauth2_proxy(self):
        self.check("nginx")

    def test_people_sign_on_through_haproxy_and_oauth2_proxy(self):
        self.check("haproxy")
