"""Prints pages from the templates beside this file, with the values that the C source has. A template may contain:

  {{LIMIT_HOSTS}}, {{STAGED_BYTES >> 20}}   a constant expression over macros
  {{uint64_t hold_s = @;}}                  the expression at the @ of this piece of source. All places that match must agree
  {{"hold_s", @, @,}}                       two expressions, printed as a range. A ? skips an expression
  {{request rates}}                         one of the tables below
"""

import json
import re

from names import PRODUCT

ROLES = ("tenant", "viewer", "placer", "agent", "mux", "gateway", "operator", "manager")
STRING = r'"(?:\\.|[^"\\])*"'
EXPRESSION = r'(?:"[^"]*"|[^,;"{}]+?)'


class Source:
    def __init__(self, repository):
        text = "\n".join(text for path, text in repository.files.items() if path.startswith(PRODUCT) and path.endswith((".c", ".h")))
        text = re.sub(r"(?m)(?:^|[ \t])//.*", "", text.replace("\\\n", ""))
        self.code = " ".join(text.split())
        self.macros = {"UINT16_MAX": ["65535"], "UINT32_MAX": ["4294967295"]}
        for name, body in re.findall(r"(?m)^#define (\w+)[ \t]+(.*)", text):
            self.macros.setdefault(name, []).append(body.strip())

    def macro(self, name):
        return only_one({self.value(body) for body in self.macros.get(name, [])}, name)

    def value(self, expression):
        if expression.startswith('"') or expression in ("true", "false"):
            return expression.strip('"')
        if expression in self.macros:
            return self.macro(expression)
        arithmetic = re.sub(r"[A-Z]\w*", lambda name: str(self.macro(name[0])), re.sub(r"\b(\d+)ul*\b", r"\1", expression))
        if not re.fullmatch(r"[\d ()*/+<>-]+", arithmetic):
            raise ValueError(f"`{expression}` is not a constant")
        return eval(arithmetic.replace("/", "//"))

    def text_of(self, placeholder):
        if placeholder in TABLES:
            return "\n".join("| " + " | ".join(row) + " |" for row in TABLES[placeholder](self))
        if "@" not in placeholder:
            return shown(self.value(placeholder))
        pattern = re.escape(placeholder).replace(r"\?", EXPRESSION).replace("@", f"({EXPRESSION})")
        return only_one({" to ".join(shown(self.value(part)) for part in match.groups()) for match in re.finditer(pattern, self.code)}, placeholder)


def only_one(values, placeholder):
    if len(values) != 1:
        raise ValueError(f"the source has {len(values)} values for `{placeholder}`")
    return values.pop()


def shown(value):
    return f"{value:,}" if isinstance(value, int) else value


def share_limits(source, role):
    """A role's `struct share_limits`, as three lists of four numbers."""
    row = only_one(set(re.findall(rf"\[IDENTITY_{role.upper()}\] = {{ ((?:\d+, ){{4}}{{.*?}}|\.request_us[^}}]*) }},", source.code)), role)
    row = re.sub(r"^\.request_us = (\d+), \.slots\[SLOT_REQUEST\] = (\d+)$", r"\1 { 0, \2 } { }", row)
    return [([int(number) for number in re.findall(r"\d+", part)] + [0] * 4)[:4] for part in row.split("{")]


def request_rates(source):
    for role in ROLES:
        (*costs_us, work_factor), _, _ = share_limits(source, role)
        yield [role, *(shown(1000000 // cost) if cost else "" for cost in costs_us), f"{100 // max(work_factor, 1)} %"]


def concurrent_requests(source):
    for role in ROLES:
        _, of_share, of_role = share_limits(source, role)
        yield [role, *(" / ".join(str(limit) for limit in pair if limit) for pair in zip(of_share, of_role))]


def drop_reasons(source):
    for name, text in sorted(re.findall(r'X\(\w+, "(\w+)", "([^"]*)"\)', source.code.split("#define DROP_REASONS(X)")[1].split("enum ")[0])):
        yield [f"`drop_{name}`", text]


def punt_reasons(source):
    for name, text in sorted(re.findall(r'X\(\w+, "(\w+)", "([^"]*)"\)', source.code.split("#define PUNT_REASONS_OF_FILTERS(X)")[1].split("enum ")[0])):
        yield [f"`{name}`", text]


def gateway_counters(source):
    for name, text in re.findall(r'{ "(ananta_gateway_\w+)", [^,]+, "([^"]*)" }', source.code):
        yield [f"`{name}`", text]


def condition_rows(source: Source, table: str, row_macro: str) -> list[list[str]]:
    """The word and the last two columns of each row in a table of common/model/conditions."""
    body = re.split(r"#define|#pragma", source.code.split(f"#define {table}(")[1])[0]
    rows = []
    for row in re.findall(rf'\b{row_macro}\((\w+, (?:{STRING}|[\w, ])+)\)', body):
        texts = ["".join(map(json.loads, re.findall(STRING, text))) for text in re.findall(rf"{STRING}(?: {STRING})*", row)]
        rows.append([f"`{texts[0]}`", *texts[-2:]])
    if len(rows) != len(re.findall(rf" {row_macro}\(", body)):
        raise ValueError(f"a row of {table} is unreadable")
    return rows


TABLES = {"request rates": request_rates, "concurrent requests": concurrent_requests, "drop reasons": drop_reasons, "gateway counters": gateway_counters,
          "punt reasons": punt_reasons,
          "state events": lambda source: condition_rows(source, "STATE_EVENTS", "X"),
          "leader events": lambda source: condition_rows(source, "LEADER_EVENTS", "X"),
          "troubles": lambda source: sorted(condition_rows(source, "FAULTS", "TROUBLE"))}


# The names that a template must mention: (folder of the source, pattern).
MENTIONS = {"kubernetes.md": [
    ("manager/clients/kubernetes/core/objects/", r'= "ananta\.io/([\w-]+)"'),
    ("manager/clients/kubernetes/", r'(?:(?:kube_problems_add|kube_draft_report|report_missing_family)\([^,]+,|#define \w*REASON_\w+)\s+"(\w+)"'),
    ("manager/clients/kubernetes/controller/config.c", r'\b(?:json_reader|read)_\w+\(&?\w+, "(\w+)"'),
], "gateway.md": [
    ("manager/clients/gateway/", r'"(ananta_gateway_\w+)"'),
    ("manager/clients/gateway/request/reply.c", r'{ \d+, ERR_\w+, "([\w-]+)"'),
]}


def check_mentions(repository, page, text):
    for folder, pattern in MENTIONS.get(page, []):
        names = {name for path, code in repository.files.items() if path.startswith(folder) for name in re.findall(pattern, code)}
        if missing := sorted(name for name in names if not re.search(rf"[`.]{name}[`.]", text)):
            raise ValueError(f"it does not mention {', '.join(missing)}")


def pages(repository):
    """(path, text) of each page. Raises ValueError if the source does not give a value."""
    source = Source(repository)
    for path, template in repository.files.items():
        if name := re.fullmatch(r"tests/docs/(.*\.md)\.in", path):
            try:
                text = re.sub(r"{{(.*?)}}(?!})", lambda placeholder: source.text_of(placeholder[1]), template)
                check_mentions(repository, name[1], text)
            except ValueError as error:
                raise ValueError(f"{path}: {error}") from None
            yield f"docs/reference/{name[1]}", f"<!-- Edit {path}, and run tests/docs/check --print. -->\n\n{text}"
