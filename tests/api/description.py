"""Holds answers against the OpenAPI description, and remembers which operations have succeeded."""

import datetime
import functools
import json
import re
import threading

import jsonschema

METHODS = ("get", "put", "post", "patch", "delete")
PROBLEM = "application/problem+json"
FORMATS = jsonschema.FormatChecker(["ipv4", "ipv6"])


@FORMATS.checks("date-time", ValueError)
def is_time(value):
    return not isinstance(value, str) or datetime.datetime.fromisoformat(value).tzinfo is not None


def is_json(media_type):
    return media_type.endswith(("/json", "+json"))


class Description:
    def __init__(self, document):
        self.document = document
        self.succeeded = set()  # "GET /v1/vips/{vip}"
        templates = sorted(document["paths"], key=lambda template: template.count("{"))  # a literal segment wins
        self.patterns = {template: re.compile("[^/]+".join(map(re.escape, re.split(r"\{\w+\}", template)))) for template in templates}
        self.components = {"schemas": {name: self.closed(schema) for name, schema in document["components"]["schemas"].items()}}
        self.lock = threading.Lock()  # a validator has state while it follows a reference

    def operations(self):
        return {f"{method.upper()} {template}" for template, item in self.document["paths"].items() for method in METHODS if method in item}

    def resolved(self, node):
        while "$ref" in node:
            reference, node = node["$ref"], self.document
            for key in reference.split("/")[1:]:
                node = node[key]
        return node

    def closed(self, schema):
        """The schema, but its objects refuse undeclared fields. The description allows them, so that clients survive new ones."""
        if not isinstance(schema, dict):
            return schema
        schema = dict(schema)
        if "properties" in schema:
            schema["properties"] = {name: self.closed(field) for name, field in schema["properties"].items()}
            schema.setdefault("additionalProperties", False)
        for key in schema.keys() & {"items", "additionalProperties"}:
            schema[key] = self.closed(schema[key])
        for key in schema.keys() & {"anyOf", "oneOf"}:
            schema[key] = [self.closed(choice) for choice in schema[key]]
        return schema

    @functools.cache
    def validator_of(self, schema_text: str) -> jsonschema.Draft202012Validator:
        """A new validator searches all components, which costs far more than checking an answer."""
        schema = self.closed(json.loads(schema_text))
        return jsonschema.Draft202012Validator({**schema, "components": self.components}, format_checker=FORMATS)

    def faults_of_value(self, value, schema):
        with self.lock:
            errors = list(self.validator_of(json.dumps(schema)).iter_errors(value))
        return [f"{error.json_path}: {error.message[-200:]}" for outer in errors for error in outer.context or [outer]]

    def faults(self, method, path, status, media_type, body):
        """How an answer departs from the description. `body` is None for a stream."""
        template = next((template for template, pattern in self.patterns.items() if pattern.fullmatch(path)), None)
        operation = self.document["paths"].get(template, {}).get("get" if method == "HEAD" else method.lower())
        if operation is not None:
            responses = operation["responses"]
            response = responses.get(str(status)) or responses.get(f"{status // 100}XX") or (status >= 400 and responses.get("default"))
        elif path.startswith("/v1/") and path != "/v1/openapi.json":
            response = status >= 400 and {"content": {PROBLEM: {"schema": {"$ref": "#/components/schemas/Problem"}}}}
        else:
            return []  # the console's files and the like
        if not response:
            return [f"the status {status} is not declared"]
        faults = self.faults_of_content(self.resolved(response).get("content"), status, media_type, None if method == "HEAD" else body)
        if not faults and status // 100 == 2:
            self.succeeded.add(f"{method} {template}")
        return faults

    def faults_of_content(self, content, status, media_type, body):
        if not content:
            return ["no body is declared"] if body else []
        if media_type not in content:
            return [f"the type is {media_type}, not {' or '.join(content)}"]
        if body is None or not is_json(media_type):
            return []
        value = json.loads(body)
        faults = self.faults_of_value(value, content[media_type]["schema"])
        if not faults and media_type == PROBLEM and value["status"] != status:
            return [f"the problem says {value['status']}"]
        return faults
