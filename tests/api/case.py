"""What tests of the API are written with: the shared lab, its gateway, and a caller for each role.

The lab forgets VIPs, settings and drains after each test. A test deletes its own groups, pools and tokens.
"""

import functools

from api.client import Caller, Gateway
from harness import LabTest, topology


@functools.cache
def gateway_of(lab):
    return Gateway(lab.gateway_url)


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

    @property
    def gateway(self):
        return gateway_of(self.lab)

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
