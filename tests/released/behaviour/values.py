"""Good and bad values for the steps. The pools are small, so that steps meet each other's objects.

No good duration is short enough to end during a test.
"""

import json
import urllib.parse

TENANTS = ["shop", "bank"]
VIPS = {"shop": ["203.0.113.10", "203.0.113.11", "203.0.113.12"], "bank": ["203.0.113.66", "203.0.113.67"]}
DIPS = {"shop": ["10.1.1.11", "10.1.1.12", "10.1.1.13", "10.1.2.11"], "bank": ["10.1.2.21", "10.1.2.22", "10.1.1.21"]}
BAD_NAMES = ["nobody", "No Name", "x" * 200, ""]
BAD_ADDRESSES = ["192.0.2.99", "2001:db8:5::10", "203.0.113.300", "0.0.0.0", "224.0.0.1", "10.1.1.11", "203.0.113.10", "10.0.0.101", "10.1.1.0/24"]
BAD_NUMBERS = [-1, 0, 2 ** 32, 2 ** 64, "many"]
BAD_PREFIXES = ["10.1.1.1/8", "10.1.0.0/33", "0.0.0.0/0", "everything"]
# kind: (good values, bad values)
POOLS = {
    "tenant": (TENANTS, [*BAD_NAMES, "blog"]),
    "vip": (VIPS["shop"] + VIPS["bank"], [*BAD_ADDRESSES, "nobody", "web@nobody", "203.0.113.130"]),
    "vip name": (["web", "db", "prod/front"], ["1.2", *BAD_NAMES[1:]]),
    "dip": (DIPS["shop"] + DIPS["bank"], BAD_ADDRESSES),
    "host": (["host1", "host2", "host3", "host4"], BAD_NAMES),
    "mux": (["mux1", "mux2", "mux3"], BAD_NAMES),
    "vm": (["vm1", "vm2", "vm3", "vm4", "vm5", "vm6"], BAD_NAMES),
    "group": (["front", "back", "ssh"], BAD_NAMES),
    "pool": (["default", "public", "spare", "near", "far"], BAD_NAMES),
    "cluster": (["prod", "test"], [*BAD_NAMES, "shop"]),
    "gateway": (["gw1", "gw2"], BAD_NAMES),
    "token name": (["ci", "bot", "cron"], BAD_NAMES),
    "network": (["prod", "test"], BAD_NAMES),
    "subnet": (["10.0.0.0/24", "10.0.1.0/28", "fd12::/64"], BAD_PREFIXES),
    "block": (["198.18.0.0/15", "fd00:a::/40"], BAD_PREFIXES),
    "member": (["10.0.0.2", "10.0.0.3"], BAD_ADDRESSES),
    "private": (["auto", "10.0.0.50"], BAD_ADDRESSES),
    "endpoint": (["web", "tls", "dns"], BAD_NAMES),
    "owner": (["terraform", "ansible"], BAD_NAMES),
    "interface": ([f"vnet{n}" for n in range(12)], ["a-name-that-is-too-long", "a b", ""]),
    "socket": (["/nonexistent/vm1.sock", "/nonexistent/vm2.sock"], ["relative.sock"]),
    "mac": (["02:00:00:00:00:01", "02:00:00:00:00:02"], ["ff:ff:ff:ff:ff:ff", "02:00"]),
    "host address": ([f"10.0.0.{n}" for n in range(101, 110)], BAD_ADDRESSES),
    "mux address": ([f"10.0.0.{n}" for n in range(31, 40)], BAD_ADDRESSES),
    "outside": (["198.51.100.101", "198.51.100.102", "2001:db8:7::101"], BAD_ADDRESSES),
    "via": (["2001:db8:f::11", "2001:db8:f::12"], BAD_ADDRESSES),
    "client": (["198.51.100.11", "192.0.2.53"], BAD_ADDRESSES),
    "source": (["198.51.100.11:4000", "198.51.100.11", "10.1.1.11:4000"], BAD_ADDRESSES),
    "router": (["10.1.1.1/24", "10.1.0.1/16"], ["10.1.1.1", "2001:db8::1/64"]),
    "prefix": (["10.1.0.0/16", "10.1.1.0/24", "198.51.100.0/24", "2001:db8:1::/48"], BAD_PREFIXES),
    "vip prefix": (["203.0.113.0/24", "203.0.113.0/25"], BAD_PREFIXES),
    "range": (["203.0.113.128/30", "203.0.113.140-203.0.113.141", "203.0.113.150", "203.0.113.160/29", "203.0.113.176/28", "2001:db8:5::100/126"],
              ["203.0.113.9-203.0.113.1", "203.0.113.10", "10.1.1.0/24", *BAD_PREFIXES]),
    "port": ([80, 443, 8080], [0, 65536, "http"]),
    "ports": (["5000-5099", "53"], ["9-1", "0", "all"]),
    "snat port": ([80, 1023], [0, 65536]),  # chance decides which of the higher ones are leased
    "protocol": (["tcp", "udp"], ["icmp", "47", "quic"]),
    "service ports": (["80", "80,443", "53/udp", "5000-5099"], ["0", "80,80", "80/sctp"]),
    "service port": (["80", "443:8443", "53/udp", "5000-5099"], ["0", "80/sctp"]),
    "probe": (["tcp", "none", "http/healthz", "http:10256/healthz"], ["ping", "tcp/healthz"]),
    "label": (["env=prod", "env=test,app=web"], ["env", "=", "a!b=c"]),
    "selector": (["env=prod", "env!=prod", "app", "!app"], ["=", "a b"]),
    "role": (["operator", "viewer", "placer", "tenant"], ["agent", "root"]),
    "roles": (["agent", "mux,agent", "tenant"], ["manager", "root"]),
    "identity": (["viewer/former", "agent/host3", "mux/mux3"], ["viewer", "root/x", "manager/1"]),
    "grantee": (["tenant/blog", "placer/other", "agent/host2"], ["viewer/eve", "tenant", "root/x"]),
    "who": (["operator", "tenant/shop", "placer/nova"], ["root"]),
    "verb": (["read", "apply", "delete", "drain", "groups", "limits"], ["write"]),
    "on_overload": (["police", "divert", "blackhole"], ["panic"]),
    "when_all_down": (["send", "refuse", "withdraw"], ["panic"]),
    "announce": (["bgp", "segment"], ["ospf"]),
    "serve": (["all", "holder"], ["nobody"]),
    "server": (["host1", "host2", "host3", "mux1", "mux2"], BAD_NAMES),
    "preferred": (["mux1", "host1", "none"], BAD_NAMES[1:]),
    "sync group": (["db", "books", "none"], BAD_NAMES[1:]),
    "on_failover": (["keep", "close"], ["panic"]),
    "self_source": (["link-local", "vip"], ["nobody"]),
    "advertisements": (["bgp", "segment", "both", "none", "default", '[{"by": "bgp", "local_pref": 150}, {"by": "segment", "weight": 10}]'],
                       ["ospf", "[{}]", '[{"by": "bgp", "weight": 10}]']),
    "peer": (["router1", "10.0.0.1"], BAD_NAMES[1:]),
    "community": (["64512:7", "64512:8:9"], ["blue", "70000:70000"]),
    "duration": (["12h", "7d"], ["soon", "-1", "9999d"]),
    "rest": (["0", "7d"], ["soon", "-1"]),
    "rest_s": ([0, 604800], [-1, 2 ** 40]),
    "time": (["2h", "2020-01-01T00:00:00Z"], ["yesterday", "2100-01-01T00:00:00Z", "2026-13-01T00:00:00Z"]),
    "wait": ([60], [-1, "long"]),
    "url": (["https://lb.example.org:8443", "https://192.0.2.1"], ["ftp://lb.example.org", "lb"]),
    "quota": ([1, 2, 3, 1000, 100000, 1000000], BAD_NUMBERS),
    "rate": ([0, 100000, 2000000], [*BAD_NUMBERS, 1]),
    "power of two": ([256, 1024], [*BAD_NUMBERS, 1000]),
    "few ports": ([8, 16, 64], [-1, 7, 2 ** 32]),
    "large page": ([1000], [0, 1001]),
    "count": ([1, 2, 50], BAD_NUMBERS),
    "text": (["shop", "web", "10.1.1", "host", "203.0.113.10"], ["", "x" * 300]),
    "word": (["web", "www.example.com"], ["", "x" * 300]),
    "path": (["/", "/healthz"], ["healthz", "/a b"]),
    "state": (["troubled", "down", "stopped", "drained"], ["happy"]),
    "kind": (["vip-changed", "vip-created", "vip-deleted", "group-created", "settings-changed", "host-changed"], ["nothing"]),
    "assignment": (["walls.dips=open", "walls.dips=default", "walls.link_local=closed", "walls.prefixes+=10.0.8.0/24", "walls.prefixes-=10.0.8.0/24",
                    "fastpath.prefixes=203.0.113.0/24", "vips.announce=bgp", "mux.withdraw_percent=25", "hosts.prefixes=10.0.0.0/24",
                    "mux.spread=off", "dhcp.renew_s=600"],
                   ["walls.dips", "walls.doors=open", "walls.dips=ajar", "mux.withdraw_percent=101", "dhcp.enabled+=true", "walls.prefixes+=10.0.0.1/8"]),
    # A change of this setting makes the manager replace its keys at a time of its own.
    "ownership": (["default", "enforced"], ["shared"]),
}
LISTS = {"vip": "/v1/vips?brief=true", "dip": "/v1/addresses", "group": "/v1/groups?brief=true", "pool": "/v1/pools", "host": "/v1/hosts",
         "mux": "/v1/muxes", "network": "/v1/networks"}
P_BAD = 0.04
P_OTHER = 0.15  # a good value that does not fit the step's other values, or names no object yet


def quoted(value):
    return urllib.parse.quote(json.dumps(value) if isinstance(value, bool) else str(value), safe="")


class Values:
    """The values of one step. They mostly name objects that exist, and fit together: the VIP has the tenant, and the host has the DIP."""

    def __init__(self, chance, episode, caller, to_create):
        self.chance = chance
        self.episode = episode
        self.to_create = to_create  # the kinds of objects that the step may create
        self.chosen = {}
        self.kept = {}  # the fields of the step's VIP that a new document must not change
        role, _, name = caller.partition("/")
        self.tenant = name if role == "tenant" and name in TENANTS else chance.choice(TENANTS)

    def happens(self, probability):
        return self.chance.random() < probability

    def some(self, make, most=2):
        """One or more values without repeats."""
        made = [make() for _ in range(self.chance.randint(1, most))]
        return [value for i, value in enumerate(made) if value not in made[:i]]

    def fresh(self, kind):
        """A value that is independent of the step's others, but for its tenant."""
        good, bad = POOLS[kind]
        if self.happens(P_BAD):
            return self.chance.choice(bad)
        if kind in ("vip", "dip", "tenant") and not self.happens(P_OTHER / 2):
            good = {"vip": VIPS[self.tenant], "dip": DIPS[self.tenant], "tenant": [self.tenant]}[kind]
        return self.chance.choice(good)

    def of(self, kind):
        """The step's value of a kind."""
        if kind not in self.chosen:
            if kind in LISTS and not self.happens(0.5 if kind in self.to_create else P_OTHER):
                self.choose_object(kind)
            self.chosen.setdefault(kind, self.fresh(kind))
        return self.chosen[kind]

    def choose_object(self, kind):
        items = [item for item in self.episode.look_up(LISTS[kind]).json["items"] if item.get("tenant") in (None, "", self.tenant)]
        if kind == "mux":
            items = [item for item in items if item["name"] in POOLS["mux"][0]]
        if kind == "dip" and not self.to_create:
            items = [item for item in items if item["state"] != "stopped"] or items
        if not items:
            return
        item = self.chance.choice(sorted(items, key=lambda item: item.get(kind) or item["name"]))
        self.chosen[kind] = item.get(kind) or item["name"]
        if kind == "dip" and not self.happens(P_OTHER):
            self.chosen = {"vm": item["vm"], "host": item["host"], **self.chosen}
        if kind == "vip" and item["name"]:
            self.chosen["vip name"] = item["name"]
        if kind == "vip" and not self.happens(P_OTHER):
            document = self.episode.look_up(self.path_of("vip")).json
            self.kept = {name: document[name] for name in ("owner", "pool") if name in document and not self.happens(P_OTHER)}

    def choose_other_host(self):
        """For a move."""
        self.of("dip")
        if not self.happens(P_OTHER):
            self.chosen["host"] = "host2" if self.chosen.get("host") == "host1" else "host1"

    def vip_reference(self):
        """An address, a name, or NAME@TENANT."""
        address = self.of("vip")
        if self.happens(0.5 if "vip name" in self.chosen else 0.1):
            return self.of("vip name") + self.chance.choice(["", f"@{self.tenant}"])
        return address

    def path_of(self, noun):
        """Of the step's object."""
        if noun == "vip":
            return f"/v1/vips/{quoted(self.of('vip'))}"
        if noun == "group":
            return f"/v1/groups/{quoted(self.of('tenant'))}/{quoted(self.of('group'))}"
        return "/v1/settings"

    def version(self, noun):
        """Mostly a stored version of the step's object: the present one, or a stale one."""
        answer = self.episode.look_up(f"{self.path_of(noun)}/versions")
        versions = [item["version"] for item in answer.json["items"]] if answer.is_success else []
        if not versions or self.happens(P_OTHER):
            return self.chance.choice([0, 0, 1, 999999, -1])
        return versions[0] if self.happens(0.4) else self.chance.choice(versions)

    def alias(self, *kinds):
        """The secret or the ID of a token that a random step has created, mostly of the newest."""
        aliases = [alias for alias in self.episode.random_tokens() if alias.partition("-")[0] in kinds]
        if not aliases or self.happens(2 * P_BAD):
            return self.chance.choice(["5f0c91d2", "5f0c91d25f0c91d2", "ananta_" + "0" * 48, "nobody"])
        return aliases[-1] if self.happens(0.7) else self.chance.choice(aliases)
