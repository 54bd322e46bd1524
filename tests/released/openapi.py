"""Whether a client that follows a release's OpenAPI description (openapi.json) still works by today's.

A client may send all that the release took, and relies on all that the release answered. So operations, parameters, fields and values may be added,
but a request may not need more or allow less, and an answer may not have less or other types.
"""

import json
import subprocess

UPPER_BOUNDS = ("maximum", "maxItems", "maxLength")
LOWER_BOUNDS = ("minimum", "minItems", "minLength")
TYPES = {"null", "boolean", "integer", "number", "string", "array", "object"}


def describe(binaries):
    return json.loads(subprocess.run([f"{binaries}/anantactl", "help", "openapi"], capture_output=True, check=True).stdout)


def resolved(root, node):
    while "$ref" in node:
        _, section, kind, name = node["$ref"].split("/")
        node = root[section][kind][name]
    return node


def by_type(root, schema):
    """{type: the schema of values of this type}"""
    schema = resolved(root, schema)
    if "anyOf" in schema or "oneOf" in schema:
        choices = {}
        for choice in schema.get("anyOf") or schema["oneOf"]:
            for kind, inner in by_type(root, choice).items():
                choices[kind] = either(choices[kind], inner) if kind in choices else inner
        return choices
    kinds = schema.get("type", TYPES)
    return {kind: schema for kind in ([kinds] if isinstance(kinds, str) else kinds)}


def either(one, other):
    """A schema for two alternatives of one type."""
    fields = {name: {"anyOf": [schema["properties"][name] for schema in (one, other) if name in schema.get("properties", {})]}
              for name in (*one.get("properties", ()), *other.get("properties", ()))}
    merged = {"properties": fields, "required": [name for name in one.get("required", ()) if name in other.get("required", ())]}
    if "enum" in one and "enum" in other:
        merged["enum"] = one["enum"] + other["enum"]
    return merged


class Comparison:
    def __init__(self, was, now):
        self.was = was
        self.now = now

    def of_schemas(self, was, now, where, is_request):
        was, now = by_type(self.was, was), by_type(self.now, now)
        sent, understood = (was, now) if is_request else (now, was)
        for kind in sorted(sent.keys() - understood.keys() - ({"integer"} if "number" in understood else set())):
            yield f"{where}: takes no {kind} any more" if is_request else f"{where}: may be of the type {kind} now"
        for kind in sorted(was.keys() & now.keys()):
            if kind == "object":
                yield from self.of_fields(was[kind], now[kind], where, is_request)
            elif kind != "null":
                yield from self.of_values(was[kind], now[kind], where, is_request)
            for key, step in (("items", "[]"), ("additionalProperties", ".*")):
                if isinstance(was[kind].get(key), dict) and isinstance(now[kind].get(key), dict) and kind != "null":
                    yield from self.of_schemas(was[kind][key], now[kind][key], where + step, is_request)

    def of_fields(self, was, now, where, is_request):
        for name, field in was.get("properties", {}).items():
            if name in now.get("properties", {}):
                yield from self.of_schemas(field, now["properties"][name], f"{where}.{name}", is_request)
            else:
                yield f"{where}.{name}: is gone"
        required, requires = set(was.get("required", ())), set(now.get("required", ()))
        if is_request:
            yield from (f"{where}.{name}: is required now" for name in sorted(requires - required))
        else:
            yield from (f"{where}.{name}: may be missing now" for name in sorted(required - requires) if name in now.get("properties", {}))

    @staticmethod
    def of_values(was, now, where, is_request):
        if "enum" in now:
            yield from (f"{where}: the value {value} is gone" for value in was.get("enum", ()) if value not in now["enum"])
        if not is_request:
            return
        if "enum" in now and "enum" not in was:
            yield f"{where}: takes only some values now"
        for bound in (bound for bound in UPPER_BOUNDS + LOWER_BOUNDS if bound in now):
            wider = max if bound in UPPER_BOUNDS else min
            if bound not in was or wider(was[bound], now[bound]) != now[bound]:
                yield f"{where}: its {bound} is {now[bound]}, and was {was.get(bound, 'open')}"

    def of_operations(self, was, now, where):
        if was["operationId"] != now["operationId"]:
            yield f"{where}: its operationId is {now['operationId']}, and was {was['operationId']}"
        yield from self.of_fields(request_of(was), request_of(now), f"{where}: request", True)
        yield from self.of_fields(answers_of(self.was, was), answers_of(self.now, now), f"{where}: answer", False)

    def of_descriptions(self):
        for route, item in self.was["paths"].items():
            for method, operation in item.items():
                where, now = f"{method.upper()} {route}", self.now["paths"].get(route, {}).get(method)
                yield from self.of_operations(operation, now, where) if now else [f"{where}: is gone"]
        for name in self.was["components"]["securitySchemes"].keys() - self.now["components"]["securitySchemes"].keys():
            yield f"the security scheme {name} is gone"


def request_of(operation):
    """Its parameters and its body, as the fields of one object."""
    parts = {f"{parameter['in']}.{parameter['name']}": parameter for parameter in operation.get("parameters", ())}
    body = operation.get("requestBody", {})
    parts |= {media_type: {**body, **content} for media_type, content in body.get("content", {}).items()}
    return {"properties": {name: part["schema"] for name, part in parts.items()}, "required": [name for name, part in parts.items() if part.get("required")]}


def answers_of(root, operation):
    """Its statuses with their headers and bodies, as the fields of one object."""
    def fields_of(response):
        parts = {**response.get("headers", {}), **response.get("content", {})}
        return {"type": "object", "properties": {name: part.get("schema", {}) for name, part in parts.items()}}

    return {"properties": {status: fields_of(resolved(root, response)) for status, response in operation["responses"].items()}}


def problems(binaries, release):
    with open(f"{release}/openapi.json", encoding="utf-8") as file:
        yield from dict.fromkeys(Comparison(json.load(file), describe(binaries)).of_descriptions())


def write(binaries, release):
    """One line for each route and each component."""
    def lines(mapping):
        return "{\n" + ",\n".join(f"{json.dumps(key)}:{text}" for key, text in mapping.items()) + "\n}"

    def compact(mapping):
        return {key: json.dumps(value, separators=(",", ":")) for key, value in mapping.items()}

    now = describe(binaries)
    components = lines({kind: lines(compact(items)) for kind, items in now["components"].items()})
    with open(f"{release}/openapi.json", "w", encoding="utf-8") as file:
        file.write(lines({**compact(now), "paths": lines(compact(now["paths"])), "components": components}) + "\n")
