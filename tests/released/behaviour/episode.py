"""An episode: two new clusters, which get the same steps one after the other."""

import collections
import concurrent.futures
import json

from behaviour.cluster import CALLERS, NO_ANSWER, Command, Request
from behaviour.differences import Comparison, is_listed

OPERATOR = CALLERS[0]
# The default is a minute, which may end between a step in one cluster and the same step in the other.
LONG_QUARANTINE = "settings set snat.quarantine_s=86400"
# An episode begins with these commands. Since random steps remove much, it repeats them now and then.
FOUNDATION = """\
grant set tenant/shop --vip-prefixes 203.0.113.0/26 --prefixes 10.1.0.0/16 --verbs read,apply,delete,drain,groups,limits
grant set tenant/bank --vip-prefixes 203.0.113.64/30 --prefixes 10.1.2.0/24
grant set placer/nova --tenants shop --prefixes 10.1.0.0/16
tenant set bank --max-vips 2 --max-groups 2
mux set mux1 --address 10.0.0.31
mux set mux2 --address 10.0.0.32
host set host1 --address 10.0.0.101 --prefixes 10.1.1.0/24 --tenants shop
host set host2 --address 10.0.0.102
host attach host1 --name vm1 --dip 10.1.1.11 --interface vnet1 --tenant shop
host attach host1 --name vm2 --dip 10.1.1.12 --interface vnet2
host attach host2 --name vm3 --dip 10.1.2.21 --interface vnet3 --tenant bank
pool create default 203.0.113.192/30 --tenants * --rest 7d
gateway set gw1 --url https://lb.example.org
apply -f - --take-over""".splitlines()
# No step removes mux9. Without a mux that is away, 0.4.0 would free the blocks of deleted networks at a time of its own.
OF_NETWORKS = ["mux set mux9 --address 10.0.0.49", "settings set networks.prefixes=198.18.0.0/15,fd00:a::/40",
               "network create prod --tenant shop --subnet 10.0.0.0/24"]
DOCUMENTS = {  # the standard input of `apply`
    "groups": [{"tenant": tenant, "group": "front", "rules": [{"direction": "in"}, {"direction": "out"}]} for tenant in ("shop", "bank")],
    "vips": [{"vip": vip, "tenant": tenant, "snat": {"dips": [dip], "prealloc_ports": 16},
              "endpoints": [{"name": "web", "protocol": "tcp", "port": 80, "dips": [{"dip": dip, "port": 8080}]}]}
             for vip, tenant, dip in (("203.0.113.10", "shop", "10.1.1.11"), ("203.0.113.66", "bank", "10.1.2.21"))],
}
REPLACE_KEYS = ("anantactl pki", "anantactl cluster", "anantactl kubernetes", "anantactl host r", "anantactl mux r", "DELETE /v1/hosts", "DELETE /v1/muxes")


def command_of(line):
    words = line.split()
    name = " ".join(word for word in words[:2] if not word.startswith("-"))
    return Command(f"anantactl {name}", OPERATOR, [*words, "-o", "json"], json.dumps(DOCUMENTS) if "-" in words else "")


def summary_of(outcome):
    said = outcome.text if outcome.json is None else json.dumps(outcome.json)
    return " ".join(f"{said[:600]} {outcome.stderr[:600]}".split())


class Diverged(Exception):
    """A step has left the clusters different, so later steps would differ for no reason of their own."""


class Episode:
    def __init__(self, released, current, corrections, has_sentences, has_networks):
        self.foundation = FOUNDATION + OF_NETWORKS * has_networks
        self.clusters = (released, current)
        self.authority = released.authority
        self.corrections = corrections
        self.has_sentences = has_sentences
        self.has_networks = has_networks
        self.threads = concurrent.futures.ThreadPoolExecutor(2)
        self.steps = []  # each with its two outcomes
        self.differences = []  # each with the number of its step
        self.tokens = {}  # the aliases of the callers' secrets
        self.n_first_steps = 0
        self.looked_up = {}
        self.etags = collections.defaultdict(list)

    def in_both(self, function):
        return list(self.threads.map(function, self.clusters))

    def begin(self):
        self.in_both(lambda cluster: cluster.wait_until_ready())
        for line in (LONG_QUARANTINE, *self.foundation):
            self.command(line)
        for caller in CALLERS[:5]:
            role, name = caller.split("/")
            self.tokens[caller] = self.command(f"access create {name} --role {role}" + (f" --tenant {name}" if role == "tenant" else ""))["token"]
        self.n_first_steps = len(self.steps)

    def end(self):
        """This comes last, because a manager records the refusal of a certificate at a time of its own."""
        self.carry_out(command_of("pki revoke tenant/blog"))
        self.compare(Command("anantactl vip list", "tenant/blog", ["vip", "list", "-o", "json"]))

    def rebuild(self):
        for line in self.foundation:
            self.compare(command_of(line))

    def command(self, line):
        outcome = self.compare(command_of(line))
        assert outcome.code == 0, f"anantactl {line}: {outcome.stderr}"
        return outcome.json

    def compare(self, step):
        """Returns the release's outcome."""
        number = len(self.steps)
        self.steps.append((step, None, None))
        was, now = self.in_both(lambda cluster: cluster.carry_out(step, number))
        self.steps[number] = (step, was, now)
        # Tenants get other events than operators, so a correction can name theirs alone.
        suffix = " of a tenant" if step.operation.endswith("events") and step.caller.startswith("tenant/") else ""
        found = list(Comparison(step.operation + suffix, self.has_sentences).of_outcomes(step, was, now))
        has_freed_block = self.has_freed_block(step, was)
        found = [text for text in found if not (has_freed_block and ": json.version: " in text)]
        context = f" | {step.caller} | {summary_of(was)} | {summary_of(now)}"
        self.differences += [(number, text) for text in found if not is_listed(self.corrections, text) and not is_listed(self.corrections, text + context)]
        if NO_ANSWER in (was.code, now.code):
            self.clusters[1].check_programs()  # only the release may have crashed
            raise Diverged
        if not step.operation.startswith("GET"):
            self.looked_up.clear()
            if has_freed_block or (found and (was.is_success or now.is_success) and not self.are_alike()):
                raise Diverged
        return was

    def has_freed_block(self, step, was):
        """Since 0.5.0, a manager does not wait for mux9, which has never known the block. So it counts another version at a time of its own."""
        if not self.has_networks or was.code == NO_ANSWER or step.operation.startswith("GET") or "network" not in str(step):
            return False
        return any(self.in_both(lambda cluster: cluster.run(command_of("cluster status")).json["replicas"][0]["counters"]["resting_blocks"]))

    def are_alike(self):
        """A step that has changed only one cluster, or both in different ways, shows in their versions or in their documents."""
        def look(cluster):
            version = cluster.run(command_of("cluster status")).json["version"]
            return version, cluster.run(Command("", OPERATOR, ["export", "-"])).json

        was, now = self.in_both(look)
        # A Comparison accepts new keys. But an export may omit a setting that has its default, so a further setting is a difference.
        return not any(Comparison("", False).of_values(list(was), list(now), "")) and was[1]["settings"] == now[1]["settings"]

    def carry_out(self, step):
        """Also waits for all that the managers do on their own after it."""
        outcome = self.compare(step)
        if step.operation.startswith(REPLACE_KEYS):
            self.in_both(lambda cluster: cluster.wait_for_keys())
        may_set = any(word in step.operation for word in ("settings", "transactions", "anantactl apply")) and not step.operation.startswith("GET")
        if may_set and self.look_up("/v1/settings").json.get("snat", {}).get("quarantine_s") != 86400:
            self.command(LONG_QUARANTINE)
        return outcome

    def look_up(self, target):
        """The release's answer to an operator, from which a step takes its values."""
        if target not in self.looked_up:
            self.looked_up[target] = self.clusters[0].send(Request("GET", OPERATOR, target, {"Authorization": f"Bearer {self.tokens[OPERATOR]}"}))
        return self.looked_up[target]

    def etags_of(self, path):
        """Those that the object has had when this was called, the present one last."""
        etag = self.look_up(path).headers["ETag"]
        if etag:
            self.etags[path].append(etag)
        return self.etags[path]

    def random_tokens(self):
        return [alias for alias in self.clusters[0].values if int(alias.split("-")[1]) >= self.n_first_steps]

    def transcript(self, last):
        """The steps up to this one, but for the earlier ones that have changed nothing."""
        for number, (step, was, _) in enumerate(self.steps[:last + 1]):
            if number == last or (was.is_success and not step.operation.startswith("GET")):
                yield f"{number:5} {step} -> {was.code if was else 'no answer'}"

    def outcomes_of(self, number):
        for name, outcome in zip(("was", "is"), self.steps[number][1:]):
            yield f"  {name:3} {outcome.code} {summary_of(outcome)}"
