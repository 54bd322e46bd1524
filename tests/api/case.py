"""What tests of the API are written with: the shared lab, its gateway, and a caller for each role.

The lab forgets VIPs, settings and drains after each test. A test deletes its own groups, pools and tokens.
With ANANTA_TEST_PROXY=nginx or haproxy, all callers go through that proxy.
"""

import atexit
import functools
import os

from api.client import Caller, Gateway
from api.proxies import Proxy
from harness import LabTest, topology


@functools.cache
def gateway_of(lab):
    if not (kind := os.environ.get("ANANTA_TEST_PROXY")):
        return Gateway(lab.gateway_url)
    proxy = Proxy(kind)
    atexit.register(proxy.close)
    lab.configure("gateway1", "gateway", **proxy.gateway_fields())
    lab.configured.clear()  # so that it stays after the test
    proxy.serve(lab.gateway_url)
    return Gateway(lab.gateway_url, proxy)


@functools.cache
def caller_of(lab, role, tenant=""):
    name = f"api-{role}-{tenant}".removesuffix("-")
    if tenant:
        lab.anantactl("grant", "set", f"tenant/{tenant}", "--tenants", tenant, "--vip-prefixes", f"{topology.VIP_PREFIX},{topology.VIP6_PREFIX}",
                      "--prefixes", f"10.1.0.0/16,{topology.VMS6}::/48")
    made = lab.ask("access", "create", name, "--role", role, *(["--tenant", tenant] if tenant else []))
    return Caller(gateway_of(lab), made["token"], name)


class ApiTest(LabTest):
    has_gateway = True
    maxDiff = None

    def setUp(self):
        super().setUp()
        self.gateway = gateway_of(self.lab)

    @property
    def operator(self):
        return caller_of(self.lab, "operator")

    @property
    def viewer(self):
        return caller_of(self.lab, "viewer")

    @property
    def placer(self):
        return caller_of(self.lab, "placer")

    @property
    def anonymous(self):
        return Caller(self.gateway, name="nobody")

    def tenant(self, name="test"):
        return caller_of(self.lab, "tenant", name)

    def caller(self, token):
        return Caller(self.gateway, token)
