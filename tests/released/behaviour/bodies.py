"""Random documents and arguments from the schemas of a release's OpenAPI description."""

import json

from behaviour.values import P_BAD, P_OTHER

# The kinds of values that a schema does not define, by the end of a field's path. The elements of a list have the list's path.
KINDS = {
    "tenant": "tenant", "tenants": "tenant", "owner": "owner", "selector": "selector", "dip": "dip", "dips": "dip", "host": "host", "mux": "mux",
    "vm": "vm", "interface": "interface", "mac": "mac", "via": "via", "dns": "client", "gateway": "router", "group": "group", "groups": "group",
    "pool": "pool", "vip": "vip", "vips": "vip", "address": "vip", "outside": "outside", "outside_ports": "power of two", "assignments": "assignment",
    "pools.addresses": "range", "hosts.addresses": "host address", "muxes.addresses": "mux address", "rest_s": "rest_s",
    "prefix": "prefix", "prefixes": "prefix", "allow": "prefix", "deny": "prefix", "never": "prefix", "fastpath.prefixes": "vip prefix",
    "port": "port", "ports": "ports", "snat.port": "snat port", "explain.protocol": "protocol", "source": "source", "range_size": "few ports",
    "prealloc_ports": "few ports", "snat.limit": "large page",
    "egress_pps": "rate", "egress_bps": "rate", "max_vips": "quota", "max_endpoints": "quota", "max_ports": "quota", "max_groups": "quota",
    "max_mb": "quota", "max_dips": "quota", "limit": "count", "tail": "count", "after": "count", "per_kind": "count", "wait": "wait",
    "name": "vip name", "tokens.name": "token name", "codes.name": "token name", "endpoints.name": "word", "probe.name": "word", "path": "path",
    "send": "word", "expect": "word", "expect_data": "word", "service": "word", "ttl": "duration", "since": "time", "until": "time", "at": "time",
    "q": "text", "object": "text", "addresses.prefix": "text", "hosts.prefix": "text", "muxes.prefix": "text", "who": "who", "what": "kind",
    "state": "state", "ownership": "ownership", "network": "network", "in": "network", "private": "private", "subnets": "subnet", "routes.via": "member",
    "networks.address": "member", "networks.prefixes": "block", "between": "vm", "endpoint": "endpoint", "overlap": "duration", "vip_prefixes": "vip prefix",
    "verbs": "verb", "roles": "roles", "max_networks": "quota", "max_addresses": "quota", "uses": "count",
    "resolvers.address": "client", "names.q": "dip",
    "prefer": "preferred", "sync_group": "sync group", "probe": "probe", "muxes": "mux", "interfaces": "interface", "peers": "peer",
    "communities": "community", "vips.to": "server", "publish.to": "dip", "publish.snat": "dip", "publish.port": "service port", "announce": "announce",
    "serve": "serve", "on_failover": "on_failover", "self_source": "self_source", "when_all_down": "when_all_down",
}
OF_THE_STEP = ("tenant", "host", "vm", "pool", "vip", "network")  # one step has one value of each of these kinds
NOUNS = {"vips": "vip", "groups": "group"}
BAD_VALUES = [None, "", "nonsense", -1, 1.5, True, [], {}, [0]]
P_OPTIONAL = 0.2
P_RARE = 0.015  # of each optional field of a VIP's document, which has many


def kind_of(path):
    """`path` begins with the first segment of the route, such as ("hosts", "addresses")."""
    return KINDS.get(".".join(path[-2:])) or KINDS.get(path[-1])


class Bodies:
    def __init__(self, description, values):
        self.schemas = description["components"]["schemas"]
        self.values = values
        self.chance = values.chance

    def make(self, schema, path, p_optional=P_OPTIONAL):
        name = schema.get("$ref", "").rpartition("/")[2]
        if name:
            makers = {"VipDocument": self.vip, "GroupDocument": self.group, "PoolDocument": self.pool, "SettingsDocument": self.settings,
                      "NetworkDocument": self.network}
            return makers[name]() if name in makers else self.make(self.schemas[name], path, p_optional)
        if "anyOf" in schema:
            return self.make(self.chance.choice(schema["anyOf"]), path, p_optional)
        if schema.get("type") == "object":
            return self.make_object(schema, path, p_optional)
        if schema.get("type") == "array":
            return self.values.some(lambda: self.make(schema["items"], path, p_optional))
        return self.make_scalar(schema, path)

    def make_object(self, schema, path, p_optional):
        if "properties" not in schema:
            return self.make_map(path)
        names = [name for name in schema["properties"] if name in schema.get("required", ()) or self.values.happens(p_optional)]
        return {name: self.make(schema["properties"][name], (*path, name), p_optional) for name in names}

    def make_map(self, path):
        values = self.values
        if path[-1] == "labels":
            return dict(label.partition("=")[::2] for label in values.fresh("label").split(","))
        if path[-1] == "vips":
            return {values.of("vip"): values.version("vip")}
        if path[-1] == "groups":
            return {self.group_reference(): values.version("group")}
        if path[-1] == "networks":
            return {self.network_reference(): values.version("settings")}
        assert path == ("settings",), f"{'.'.join(path)}: make_map does not know the keys of this object"
        return {**self.settings(), **({"walls": None} if values.happens(P_OPTIONAL) else {})}

    def make_scalar(self, schema, path):
        values, kind = self.values, kind_of(path)
        if schema.get("type") == "boolean":
            return values.happens(0.7)
        if "enum" in schema and kind != "ownership":
            return "nonsense" if values.happens(P_BAD) else self.chance.choice(schema["enum"])
        if path[-1] in ("version", "unchanged_since", "settings") or (path[-1] == "to" and schema.get("type") == "integer"):
            return values.version(NOUNS.get(path[0], "settings"))
        if path[-2:] == ("delete", "groups"):
            return self.group_reference()
        if path[-2:] == ("delete", "networks"):
            return self.network_reference()
        if path[-1] == "destination":
            return f"{values.vip_reference()}:{values.fresh('port')}"
        if path[-1] in ("code", "token"):
            return values.alias(path[-1].upper())
        if schema.get("type") == "integer" and (kind is None or path[-1] in ("ports", "expect", "ttl", "protocol")):
            return self.make_integer(schema, path[-1])
        assert kind, f"{'.'.join(path)}: KINDS has no entry for this field"
        return values.of(kind) if kind in OF_THE_STEP and len(path) == 2 else values.fresh(kind)

    def make_integer(self, schema, name):
        low, high = schema.get("minimum", 1), schema.get("maximum", 86400)
        if self.values.happens(P_BAD):
            return self.chance.choice([-1, high * 2 ** 20 + 1])
        if name.endswith(("_s", "_ms")) or name == "ttl":
            return high  # it must not end during the test
        return self.chance.choice([low, high, min(high, low * 8)])

    def group_reference(self):
        return f"{self.values.of('tenant')}/{self.values.of('group')}"

    def network_reference(self):
        return f"{self.values.of('tenant')}/{self.values.of('network')}"

    def extras(self, schema, path):
        return self.make_object({"properties": schema["properties"]}, path, P_RARE)

    def endpoint(self, name, protocol, port):
        schema = self.schemas["VipDocument"]["properties"]["endpoints"]["items"]
        dips = self.values.some(lambda: self.values.fresh("dip"), 3)
        return {"name": name, "protocol": protocol, "port": port, "dips": [{"dip": dip, "port": 8080} for dip in dips],
                **self.extras(schema, ("vips", "endpoints"))}

    def body(self, schema, area):
        """Of a request whose route begins with /v1/AREA."""
        if area == "transactions":  # its other fields mostly refuse the documents
            return {**self.make_object(schema, (area,), 0.1), **({"vips": [self.vip()]} if self.values.happens(0.8) else {})}
        if area == "session" and not self.values.happens(P_OTHER):  # it takes one of its fields
            name = self.chance.choice(list(schema["properties"]))
            return {name: self.make(schema["properties"][name], (area, name))}
        return self.make(schema, (area,), 0.15 if "required" in schema else 0.35)

    def vip(self):
        values, schema = self.values, self.schemas["VipDocument"]
        document = {"tenant": values.of("tenant"), "vip": values.of("vip")}
        if "vip name" in values.chosen or values.happens(0.25):
            document = {"tenant": values.of("tenant"), "name": values.of("vip name"), **({"pool": values.of("pool")} if values.happens(0.3) else {})}
        if values.happens(0.1):
            document["vm"] = {"dip": values.fresh("dip")}
        else:
            services = self.chance.sample([("web", "tcp", 80), ("tls", "tcp", 443), ("dns", "udp", 53)], self.chance.randint(1, 2))
            document["endpoints"] = [self.endpoint(*service) for service in services]
            if values.happens(0.45):
                document["snat"] = {"dips": [values.fresh("dip")], "prealloc_ports": 16}
        for name in ("owner", "labels"):
            if values.happens(0.15):
                document[name] = self.make(schema["properties"][name], ("vips", name))
        return {**document, **values.kept, **self.extras(schema, ("vips",))}

    def network(self):
        return {**self.make_object(self.schemas["NetworkDocument"], ("networks",), 0.1), "subnets": self.values.some(lambda: self.values.fresh("subnet"))}

    def group(self):
        rules = self.make(self.schemas["GroupDocument"]["properties"]["rules"], ("groups", "rules"))
        for rule in rules:
            if "ports" in rule and not self.values.happens(P_OTHER):
                rule["protocol"] = "tcp"
        return {"group": self.values.of("group"), "tenant": self.values.of("tenant"), "rules": rules}

    def pool(self):
        fields = self.schemas["PoolDocument"]["properties"]
        names = ["addresses", "rest_s", *(["tenants"] if self.values.happens(0.7) else [])]
        if "announce" in fields and self.values.happens(0.25):  # since 0.6.0
            names.append("announce")
        return {name: self.make(fields[name], ("pools", name)) for name in names}

    def settings(self):
        return self.make_object(self.schemas["SettingsDocument"], ("settings",), P_OPTIONAL)

    def as_text(self, document):
        """Its JSON, sometimes with a fault."""
        if not self.values.happens(2 * P_BAD):
            return json.dumps(document)
        places = list(objects_of(document))
        if not places or self.values.happens(0.15):
            return self.chance.choice([json.dumps(document)[:-1], "", "[]", "7", "tenant: shop\n"])
        place = self.chance.choice(places)
        name = self.chance.choice([*place, "nonsense"])
        if name in place and self.values.happens(0.4):
            del place[name]
        else:
            place[name] = self.chance.choice(BAD_VALUES)
        return json.dumps(document)


def objects_of(value):
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    for inner in value if isinstance(value, list) else ():
        yield from objects_of(inner)
