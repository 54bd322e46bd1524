"""The doors: each operation of the OpenAPI description, and each command of anantactl that takes a document or names an object."""

import dataclasses
import itertools
import json
import re
import urllib.parse

import commands
from cluster import Command
from kinds import TENANT, example_of
from world import CERTIFIED, DIPS, MIGHTY, POWERLESS

REAL = ""  # the other modes are the names of flags that ask for a preview
PREVIEWS = ("dry_run", "preview")
# Values for the required arguments that no object gives. A new one gets a text or a number.
VALUES = {"host": "host2", "interface": "vnet9", "vm": "member", "role": "tenant", "id": "0" * 16, "q": "prod", "port": 80, "between": ["app", "member"],
          "source": "192.0.2.1:4000", "assignments": ["walls.link_local=closed"], "tenant": TENANT, "dip": DIPS[0], "addresses": ["10.0.0.104"]}
WORDS = {"WHAT": "divert", "KEY=VALUE...": "walls.link_local=closed", "ADDRESSES...": "203.0.113.192/29", "PREFIX,...": "10.0.0.0/24",
         "VM,...": "app,member", "CLIENT[:PORT]": "192.0.2.1", "PORT[:TARGET][/udp],...": "80", "FILE": "-", "FILE...": "-"}


@dataclasses.dataclass
class Subject:
    """An object that goes through the doors of its noun. Without a document, it is one of the world's."""

    noun: str
    name: str
    document: dict | None = None
    version: int = 1  # an earlier one, once the object exists

    @property
    def dip(self):
        if self.noun == "dip":
            return self.name
        return "10.0.0.2%prod" if "in" in (self.document or {}) else DIPS[0]

    def __str__(self):
        return f"{self.noun} {self.name}"


def schema_name(schema):
    """"vip" for a VipDocument, or for a list of them."""
    match = re.search(r"/(\w+)(Document|Input)$", schema.get("items", schema).get("$ref", ""))
    return match and match[1].lower()


class Operation:
    callers = (*MIGHTY, *POWERLESS)

    def __init__(self, method, route, row):
        self.method, self.route, self.name = method, route, f"{method} {route}"
        self.parameters = [one for one in row.get("parameters", []) if one["in"] != "header"]
        self.body = row.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema")
        self.modes = [one["name"] for one in self.parameters if one["name"] in PREVIEWS] + [REAL]
        self.only_reads = method == "GET"
        area = route.split("/")[2]
        self.noun = {"addresses": "dip", "moves": "dip", "muxes": "mux", "settings": area}.get(area, area.removesuffix("s"))
        self.lists = {schema_name(one): (key, "items" in one) for key, one in (self.body or {}).get("properties", {}).items() if schema_name(one)}
        self.takes_documents = bool(self.lists or (self.body and schema_name(self.body)))

    def fits(self, subject):
        names = [one["name"] for one in self.parameters if one.get("required")]
        return subject.noun in (self.noun, *self.lists) or (subject.noun == "vip" and bool({"vip", "destination"} & set(names)))

    def value_of(self, name, schema, subject):
        own = {"vip": subject.name, "name": subject.name, "network": subject.name, "dip": subject.dip, "version": subject.version, "to": subject.version,
               "destination": f"{subject.name}:80"}
        plain = {"integer": 1, "boolean": True, "array": []}.get(schema.get("type"), "spare")
        return own.get(name) or VALUES.get(name) or example_of(schema) or schema.get("enum", [plain])[0]

    def make_body(self, subject):
        if self.lists:
            key, is_list = self.lists.get(subject.noun, next(iter(self.lists.values())))
            return {key: [subject.document] if is_list else subject.document}
        if self.takes_documents:
            return subject.document
        fields = self.body.get("properties", {})
        return {name: self.value_of(name, fields[name], subject) for name in self.body.get("required", [])}

    def step(self, world, subject, caller, mode):
        words = {one["name"]: urllib.parse.quote(str(self.value_of(one["name"], one["schema"], subject)), safe="")
                 for one in self.parameters if one.get("required")}
        query = [f"{name}={word}" for name, word in words.items() if f"{{{name}}}" not in self.route] + ([f"{mode}=true"] if mode else [])
        target = self.route.format(**words) + ("?" + "&".join(query) if query else "")
        return dataclasses.replace(world.request(caller, self.method, target, self.body and self.make_body(subject)), operation=self.name)


class CommandLine:
    callers = CERTIFIED

    def __init__(self, usage, lists):
        parts = re.findall(r"\[--dry-run\]|\[--tenant NAME\]|\[(?:[^\[\]]|\[[^\]]*\])*\]|\S+", usage)[1:]
        self.words = [word for word in parts if not word.startswith("[")]
        self.name = "anantactl " + " ".join(word for word in self.words[:2] if word[0].islower())
        self.noun = self.words[0]
        self.takes_documents = "-f" in self.words or "FILE..." in self.words
        self.lists = lists if self.noun == "apply" else {}
        self.has_tenant = "[--tenant NAME]" in parts and not self.takes_documents and self.noun != "dip"
        self.only_reads = False  # nothing tells
        self.modes = ["dry_run"] if self.name.endswith(" plan") else ["dry_run"] * ("[--dry-run]" in parts) + [REAL]

    def fits(self, subject):
        operand = subject.noun.upper()
        return subject.noun in (self.noun, *self.lists) or any(re.match(rf"{operand}\b", word) for word in self.words[1:])

    def step(self, world, subject, caller, mode):
        own = {"VIP": subject.name, "NAME": subject.name, "TENANT/NAME": f"{TENANT}/{subject.name}", "VIP:PORT": f"{subject.name}:80",
               "VIP[:PORT]": f"{subject.name}:80", "DIP": subject.dip, "DIP[:PORT]": f"{subject.dip}:8080", "SERVER[:PORT],...": f"{subject.dip}:8080",
               "N": str(subject.version)}
        words = [TENANT if before == "--tenant" else own.get(word) or WORDS.get(word, word.lower()) for before, word in zip(["", *self.words], self.words)]
        words += ["--tenant", TENANT] * self.has_tenant + ["--dry-run"] * (mode != REAL and len(self.modes) > 1)
        document = subject.document
        if subject.noun in self.lists:
            key, is_list = self.lists[subject.noun]
            document = {key: [document] if is_list else document}
        return Command(self.name, caller, [*words, "-o", "json"], json.dumps(document) if self.takes_documents else "")


def doors_of(description, binaries, nouns):
    """Those that delete come last, since the world does not bring back all its objects."""
    operations = [Operation(method.upper(), route, row) for route, item in description["paths"].items() for method, row in item.items()
                  if not route.endswith("/session")]  # they would end the callers' tokens
    lists = next(door.lists for door in operations if door.lists)
    lines = [CommandLine(usage, lists) for usage in itertools.takewhile(lambda usage: usage != "anantactl help", commands.usages(binaries))]
    wanted = {door.name: door for door in reversed(lines) if door.noun in (*nouns, "dip", "snat", "apply", "export", "explain")}
    return sorted([*operations, *reversed(wanted.values())], key=lambda door: door.name.startswith("DELETE"))
