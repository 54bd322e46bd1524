"""Every operation of the OpenAPI description gets requests in which one argument, or one field of the body, is bad. All changes are dry runs.

A value that breaks the description must be refused. One that is merely odd may pass. Callers check that each refusal is a problem document.
"""

import urllib.parse

from api.case import ApiTest
from harness import dip, document, endpoint

REFUSED = (400, 401, 403, 404, 409, 412, 413, 422)
ANSWERED = (200, 201, *REFUSED)
NOT_UTF8 = "a\udcff"  # is sent as the byte 0xff
ODD_TEXTS = ["", "a" * 3000, "€" * 200, "%s%n/@:=\n", "::"]  # a message that quotes the third must not cut it within a character
EXAMPLES = {"string": "odd", "integer": 1, "boolean": True, "array": [], "object": {}}
FULL_BODIES = {"vip.publish": {"name": "odd", "address": "203.0.113.254", "port": ["80"], "to": ["vm1-1"]},
               "vip.set": {"probe": "tcp"}}  # the required fields alone would not pass the first checks
COMMON = ("dry_run", "wait", "limit")  # many operations share the code for these, so one of them is tried


def bad_words(schema):
    """(value, statuses) for a path or a query."""
    if schema.get("type") == "boolean":
        return [("maybe", REFUSED)]
    if schema.get("type") == "integer":
        return [("x", REFUSED), (-1, REFUSED), (2**64, REFUSED), (0, ANSWERED), (schema.get("maximum", 2**63 - 1), ANSWERED)]
    return [(NOT_UTF8, REFUSED), ("a\0", REFUSED), *((text, ANSWERED) for text in ODD_TEXTS)]


class Requests:
    def __init__(self, judge, good):
        self.judge = judge
        self.good = good  # by the name of an argument, field or schema; they take a request past the first checks
        self.tried = set()

    def is_new(self, name):
        is_new = name not in self.tried
        self.tried.add(name)
        return is_new

    def example(self, name, schema):
        name, schema = schema.get("$ref", name).rpartition("/")[2], self.judge.resolved(schema)
        if name in self.good:
            return self.good[name]
        if "properties" in schema:
            return {field: self.example(field, schema["properties"][field]) for field in schema.get("required", [])}
        if "items" in schema:
            return [self.example(name.removesuffix("s"), schema["items"])]
        return schema.get("enum", [EXAMPLES.get(schema.get("type"))])[0]

    def bad_values(self, schema, good):
        """(value, statuses) for JSON. The fields of a named schema are tried once."""
        goes_deeper = "$ref" not in schema or self.is_new(schema["$ref"])
        schema = self.judge.resolved(schema)
        kind = schema.get("type")
        yield from [([[1.5]], REFUSED if kind else ANSWERED), (None, ANSWERED)]
        odd = {"integer": [-1, 0, 2**63 - 1], "boolean": [], "array": [[]], "object": [{}, {"€" * 200: 1}]}.get(kind, ODD_TEXTS)
        yield from ((value, ANSWERED) for value in odd)
        if kind == "array":
            yield good * 300, ANSWERED
            yield from (([value], statuses) for value, statuses in self.bad_values(schema["items"], good[0]))
        elif kind == "object" and goes_deeper:
            for name, field in (schema.get("properties") or {"odd": schema.get("additionalProperties", {})}).items():
                values = self.bad_values(field, good.get(name) or self.example(name, field))
                yield from (({**good, name: value}, statuses) for value, statuses in values)

    def of(self, operation, name):
        """(arguments, body, statuses). `name` is that of an object which the path can refer to."""
        parameters = [each for each in operation.get("parameters", []) if each["in"] != "header"]
        good = {each["name"]: name if each["name"] == "name" else self.example(each["name"], each["schema"])
                for each in parameters if each["required"] or each["name"] == "dry_run"}
        schema = "requestBody" in operation and operation["requestBody"]["content"]["application/json"]["schema"]
        body = self.example("", schema) if schema else None
        body = FULL_BODIES.get(operation["operationId"], body)
        yield {**good, "colour": 1}, body, REFUSED
        for each in parameters:
            if each["name"] not in COMMON or self.is_new(each["name"]):
                yield from (({**good, each["name"]: word}, body, statuses) for word, statuses in bad_words(each["schema"]))
        if schema:
            yield from ((good, text, REFUSED) for text in (b"{", b'{"name": "\xff"}', b"[" * 5000))
            yield from ((good, value, statuses) for value, statuses in self.bad_values(schema, body))


def target_of(template, arguments):
    words = {name: urllib.parse.quote("true" if value is True else str(value), safe="", errors="surrogateescape") for name, value in arguments.items()}
    return template.format(**words) + "?" + "&".join(f"{name}={word}" for name, word in words.items() if f"{{{name}}}" not in template)


class BadArguments(ApiTest):
    def make_objects(self):
        vip, group = document(self.vip, endpoint(["vm1-1"])), {"group": "odd", "tenant": "test", "rules": []}
        pool = {"addresses": [self.vip], "tenants": ["test"]}
        for path, body in ("/v1/groups/test/odd", group), ("/v1/pools/odd", pool), (f"/v1/vips/{self.vip}", vip):
            made = self.operator.put(path, body)
            self.addCleanup(self.operator.delete, path)
        return {"VipDocument": vip, "GroupDocument": group, "PoolDocument": pool, "vip": self.vip, "dip": dip("vm1-1"), "tenant": "test", "host": "host2",
                "role": "tenant", "id": "0" * 16,
                "version": made["version"], "to": made["version"], "source": "192.0.2.1:4000", "destination": f"{self.vip}:80"}

    def test_no_argument_causes_an_error_of_the_server_or_ends_the_gateway(self):
        requests, faults = Requests(self.gateway.judge, self.make_objects()), []
        before = self.lab.status()["gateway1"]["programs"][0]["pid"], self.lab.ask("export")
        self.addCleanup(setattr, self.gateway.judge, "succeeded", set(self.gateway.judge.succeeded))  # a success by chance tests no operation
        for method, template in sorted(map(str.split, self.gateway.judge.operations())):
            name = {"hosts": "host1", "muxes": "mux1"}.get(template.split("/")[2], "odd")
            for arguments, body, statuses in requests.of(self.gateway.description["paths"][template][method.lower()], name):
                target = target_of(template, arguments)
                try:
                    self.operator.request(method, target, body, expect=statuses)
                except (AssertionError, ValueError) as fault:
                    faults.append(f"{fault}\n  body: {body!r:.300}")
                except OSError as error:
                    self.fail("\n".join([*faults, f"{method} {target:.200} with {body!r:.300}: {error}"]))
        self.assertEqual(len(faults), 0, "\n".join(faults))
        self.assertEqual((self.lab.status()["gateway1"]["programs"][0]["pid"], self.lab.ask("export")), before)
