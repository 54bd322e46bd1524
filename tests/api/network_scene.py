"""A small lab in which the tenants shop and bank both have a network `prod` on the same subnets."""

import functools
import json

from api.case import Caller, gateway_of
from harness import Labs, eventually, topology

PUBLIC = "203.0.113.10"
FLOATING = "203.0.113.50"
PRIVATE = "10.0.0.200"


def document(name, members, port=8080, **fields):
    dips = [{"dip": address, "port": port} for address in members]
    probe = {"type": "tcp", "interval_ms": 200, "timeout_ms": 200, "up": 1, "down": 1}
    return {"name": name, "tenant": "shop", "in": "prod", **fields,
            "endpoints": [{"name": "web", "protocol": "tcp", "port": 80, "probe": probe, "dips": dips}]}


class Scene:
    """shop has vm1-1 and vm2-1, and bank has vm1-2. The VIP `broken` has a port on which nothing listens."""

    def __init__(self):
        self.lab = lab = Labs.make("p", has_gateway=True, managers=1, muxes=1, hosts=2, vms=2).up("--networks")
        self.gateway = gateway_of(lab)
        for tenant in ("shop", "bank"):
            lab.create_network("prod", tenant)
        group = {"group": "web", "tenant": "shop", "rules": [{"direction": "out"}, {"direction": "in", "protocol": "tcp", "ports": "8080-8081"}]}
        lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps(group))
        self.first, self.second = (lab.join(vm, "prod", "shop", "--groups", "web") for vm in ("vm1-1", "vm2-1"))
        lab.join("vm1-2", "prod", "bank")
        both = [self.first.address, self.second.address]
        lab.anantactl("grant", "set", "tenant/shop", "--tenants", "shop", "--vip-prefixes", topology.VIP_PREFIX)
        lab.apply([document("db", both, private=PRIVATE),
                   document("db6", [self.first.address6], private="auto"),
                   document("broken", both, port=8081, private="auto"),
                   document("web", both, vip=PUBLIC, snat={"dips": [self.first.address]})])
        lab.anantactl("vip", "give", FLOATING, f"{self.second.address}%prod", "--tenant", "shop")
        self.tls = lab.ask("pki", "issue", "tenant/shop", "--authority", f"{lab.directory}/authority")["dir"]
        self.tenant = Caller(self.gateway, lab.ask("access", "create", "shop", "--role", "tenant", "--tenant", "shop")["token"], "shop")
        lab.wait_routed("vm1-1", "vm2-1")
        eventually(lambda: self.tenant.get("/v1/vips/broken/status")["health"]["dips_fit"] == 0, "the probes of `broken` fail")

    def ctl(self, *words, **more):
        """anantactl with the certificate of shop."""
        return self.lab.anantactl("--tls", self.tls, *words, **more)


get = functools.cache(Scene)
