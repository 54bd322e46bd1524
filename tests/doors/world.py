"""A cluster of one manager, a gateway and an agent, its callers, and the objects that stand in it before each attempt."""

import json
import re

from cluster import Command, Request
from kinds import TENANT

OPERATOR = "operator/check"
# These may change at least some of the tenant's objects.
MIGHTY = (f"tenant/{TENANT}", "placer/nova", OPERATOR)
# These may not. The last two have no certificate.
POWERLESS = ("viewer/eve", "tenant/bank", "read-only", "anonymous")
CERTIFIED = (*MIGHTY, *POWERLESS[:2])
SETTINGS = {"networks": {"prefixes": ["198.18.0.0/15"]}}
DIPS = ("10.1.1.12", "10.0.0.3%prod")  # no document lists these
ONCE = f"""\
settings set networks.prefixes=198.18.0.0/15
grant set tenant/{TENANT} --vip-prefixes 203.0.113.0/24,2001:db8:5::/48 --prefixes 10.1.0.0/16,2001:db8:1::/48 --verbs read,apply,delete,drain,groups,networks
grant set tenant/bank --vip-prefixes 192.0.2.0/24 --verbs read,apply,delete,drain,groups,networks
grant set tenant/spare
host set host2 --address 10.0.0.102
host set spare --address 10.0.0.103
mux set spare --address 10.0.0.31
network create prod --tenant {TENANT} --subnet 10.0.0.0/24
vm start vm1 host1 --dip 10.1.1.11 --interface vnet1 --tenant {TENANT}
vm start vm1 host1 --dip 2001:db8:1:1::11 --interface vnet1 --tenant {TENANT}
vm start app host1 --network prod --address 10.0.0.2 --interface vnet2
pool create public 203.0.113.160/28 --tenants {TENANT} --rest 0""".splitlines()
DEFAULT_POOL = {"addresses": ["203.0.113.128/28"], "tenants": [TENANT], "rest_s": 0}
# The lists that no document changes, and the keys of their items that an operator decides. The others hold counters.
# Access tokens are left out, since every caller may create some with its own rights.
OTHER_LISTS = {"hosts": "name|address6?|drained_since|outside", "muxes": "name|address6?|drained_since|encap_sources", "tenants": "tenant|max_.*",
               "join-tokens": ".*"}
REPORT = re.compile(r"Sanitizer|runtime error: ")
# These keys hold what the agent and the managers observe at times of their own.
OBSERVED = {"state", "health", "health_text", "status", "grade", "served", "flows", "host_gone", "port_closed", "unhealthy", "sampled_ms", "traffic", "usage"}


def configured(value):
    if isinstance(value, dict):
        return {key: configured(inner) for key, inner in value.items() if key not in OBSERVED}
    return [configured(inner) for inner in value] if isinstance(value, list) else value


class World:
    def __init__(self, cluster, kinds):
        self.cluster = cluster
        self.problems = {}  # by their door and kind, since one fault shows in many attempts
        self.n_steps = 0
        self.lists = ["/v1/addresses", "/v1/grants", *(f"/v1/{kind.name.lower().removesuffix('s')}s" for kind in kinds)]
        cluster.wait_until_ready()
        cluster.start_agent()
        for line in ONCE:
            self.must(line)
        groups = {name: group for name, group in self.must("settings show").items() if isinstance(group, dict) and name != "status"}
        self.settings = {name: {**dict.fromkeys(group, "default"), **SETTINGS.get(name, {})} for name, group in groups.items()}
        self.tokens = {"read-only": self.must(f"access create reader --tenant {TENANT} --read-only")["token"]}
        for caller in CERTIFIED:
            role, name = caller.split("/")
            self.tokens[caller] = self.must(f"access create {name} --role {role}" + (f" --tenant {name}" if role == "tenant" else ""))["token"]

    def must(self, line):
        outcome = self.run(Command("", OPERATOR, [*line.split(), "-o", "json"]))
        assert outcome.code == 0, f"anantactl {line}: {outcome.stderr}"
        return outcome.json

    def request(self, caller, method, target, body=None):
        headers = {"Authorization": f"Bearer {self.tokens[caller]}"} if caller in self.tokens else {}
        headers.update({} if body is None else {"Content-Type": "application/json"})
        return Request(f"{method} {target}", caller, target, headers, None if body is None else json.dumps(body))

    def as_operator(self, method, target, body=None):
        return self.run(self.request(OPERATOR, method, target, body))

    def complain(self, subject, text):
        self.problems.setdefault(subject, text)

    def run(self, step):
        """Every step must end with an answer or a refusal. If the manager or the gateway ends, so does the test."""
        self.n_steps += 1
        try:
            outcome = self.cluster.run(step) if isinstance(step, Command) else self.cluster.send(step)
        except OSError as error:
            raise AssertionError(f"{step}: {error}\n" + "\n".join(self.cluster.stop().values())) from error
        is_answer = 0 <= outcome.code <= 5 if isinstance(step, Command) else outcome.code < 500
        if not is_answer or REPORT.search(outcome.stderr):
            self.complain(f"{step.operation} fails", f"{step}\n{outcome.code} {outcome.text[:400]}{outcome.stderr[:3000]}")
        return outcome

    def look(self, subject):
        """All that a change of such a subject can alter."""
        seen = [self.as_operator("GET", path).json for path in self.lists]
        for noun, keys in () if subject.document else OTHER_LISTS.items():
            items = self.as_operator("GET", f"/v1/{noun}").json["items"]
            seen.append([{key: value for key, value in item.items() if re.fullmatch(keys, key)} for item in items])
        return configured(seen)

    def rebuild(self):
        """Takes away what an attempt has created, and puts back what it has deleted."""
        prod = {"network": "prod", "tenant": TENANT, "subnets": ["10.0.0.0/24"]}
        self.as_operator("PUT", "/v1/settings", self.settings)
        for dip in DIPS:
            self.as_operator("DELETE", f"/v1/addresses/{dip.replace('%', '%25')}")
        outcome = self.as_operator("POST", "/v1/transactions", {"vips": [], "groups": [{"group": "web", "tenant": TENANT, "rules": []}], "networks": [prod],
                                                                "prune": True, "take_over": True})
        assert outcome.is_success, outcome.text
        self.as_operator("DELETE", "/v1/pools/spare")
        self.as_operator("PUT", "/v1/pools/default", DEFAULT_POOL)

    def start_spare_vms(self):
        start = {"host": "host1", "interface": "vnet3"}
        self.as_operator("PUT", f"/v1/addresses/{DIPS[0]}/attachment", {**start, "vm": "spare", "tenant": TENANT})
        self.as_operator("PUT", f"/v1/networks/{TENANT}/prod/members/member", {**start, "interface": "vnet4", "address": DIPS[1].partition("%")[0]})
