"""The kinds of documents, their fields and their examples. All of it comes from the OpenAPI description, and so from the rows of fields and operations."""

import copy
import dataclasses

TENANT = "shop"
ENDPOINT = {"name": "web", "protocol": "tcp", "port": 80, "dips": [{"dip": "10.1.1.11", "port": 8080}]}
PRIVATE_ENDPOINT = {**ENDPOINT, "dips": [{"dip": "10.0.0.2", "port": 8080}]}
# A field is tried in the first document of its kind that accepts it, since some fields need others beside them. A kind that is missing here gets one
# document, which has the examples of its required fields.
SHAPES = {
    "Vip": [
        {"vip": "203.0.113.20", "tenant": TENANT, "endpoints": [ENDPOINT], "snat": {"dips": ["10.1.1.11"]}, "limits": {"pps": 1000, "bps": 10**9}},
        {"name": "db", "tenant": TENANT, "in": "prod", "private": "auto", "endpoints": [PRIVATE_ENDPOINT]},
        {"name": "front", "tenant": TENANT, "in": "prod", "pool": "default", "endpoints": [PRIVATE_ENDPOINT]},
        {"vip": "2001:db8:5:50::", "tenant": TENANT, "vm": {"dip": "2001:db8:1:1::11", "as_is": True}},
        {"name": "kept", "tenant": TENANT, "family": "ipv4", "reserved": True},
        *({"vip": "203.0.113.21", "tenant": TENANT, "endpoints": [{**ENDPOINT, **fields}]} for fields in (
            {"probe": {"type": "https"}}, {"probe": {"type": "udp"}}, {"probe": {"type": "grpc"}}, {"affinity": "client"},
            *({"dips": [{**ENDPOINT["dips"][0], "probe": {"type": name}}]} for name in ("https", "udp", "grpc")),
            {"port": None, "ports": "80-81", "dips": [{"dip": "10.1.1.11"}]})),
        {"vip": "203.0.113.21", "tenant": TENANT, "serve": "holder", "endpoints": [ENDPOINT]},
        {"vip": "203.0.113.21", "tenant": TENANT, "endpoints": [{**ENDPOINT, "as_is": True, "dips": [{"dip": "10.1.1.11", "port": 80}]}]},
    ],
    "Group": [{"group": "db", "tenant": TENANT, "rules": [{"direction": "in", "protocol": "tcp"}]}],
    "Network": [{"network": "test", "tenant": TENANT, "subnets": ["10.0.0.0/24"]}],
    "Settings": [{"walls": {"open": [{"prefix": "192.0.2.53/32", "protocol": "udp"}]}}],
    "Pool": [{"pool": "spare", "addresses": ["203.0.113.192/30"], "tenants": [TENANT], "rest_s": 0,
              "announce": [{"by": "segment", "selector": "env=prod", "interfaces": ["eth1"], "weight": 10},
                           {"by": "bgp", "peers": ["tor"], "communities": ["65000:1"], "local_pref": 200, "aggregate4": 30, "aggregate6": 64}]}],
}
N_OBJECT_SHAPES = 5  # the others differ only in a field, and go through no further doors


def without_nulls(value):
    if isinstance(value, dict):
        return {key: without_nulls(inner) for key, inner in value.items() if inner is not None}
    return [without_nulls(inner) for inner in value] if isinstance(value, list) else value


def example_of(schema):
    """With the required fields alone, if it is an object. None: the description has no example."""
    if "examples" in schema:
        return schema["examples"][0]
    if "properties" in schema:
        names = schema.get("required") or list(schema["properties"])[:1]
        return {name: example_of(schema["properties"][name]) for name in names}
    if "items" in schema and (item := example_of(schema["items"])) is not None:
        return [item]
    return None


@dataclasses.dataclass
class Field:
    path: tuple  # of keys, with 0 for the first item of a list
    schemas: tuple  # of each step of the path

    def __str__(self):
        return "".join("[0]" if step == 0 else f".{step}" for step in self.path).removeprefix(".")

    def set_in(self, document, value):
        """A copy of the document. The objects and lists on the way get their examples if they are missing."""
        document = place = copy.deepcopy(document)
        for step, schema in zip(self.path[:-1], self.schemas):
            if step != 0 and not place.get(step):
                place[step] = example_of(schema)
            place = place[step]
        place[self.path[-1]] = value
        return document

    def value_in(self, document):
        for step in self.path:
            document = document and (document[0] if step == 0 else document.get(step))
        return document

    def blanks(self):
        """What a template or a client sends when it has no value."""
        return [None, "", *{"array": [[]], "object": [{}]}.get(self.schemas[-1].get("type"), [])]


def optional_fields(schema, path=(), schemas=()):
    for name, inner in schema.get("properties", {}).items():
        here = (*path, name), (*schemas, inner)
        if name not in schema.get("required", ()) and inner.keys() - {"description"}:  # a field without a type is only printed
            yield Field(*here)
        if "items" in inner:
            yield from optional_fields(inner["items"], (*here[0], 0), (*here[1], inner["items"]))
        yield from optional_fields(inner, *here)


class Kind:
    def __init__(self, name, schema):
        self.name = name
        self.fields = list(optional_fields(schema))
        self.documents = [without_nulls(document) for document in SHAPES.get(name) or [example_of(schema)]]
        self.objects = self.documents[:N_OBJECT_SHAPES]


def kinds_of(description):
    schemas = description["components"]["schemas"]
    return [Kind(name.removesuffix("Document"), schema) for name, schema in schemas.items() if name.endswith("Document")]
