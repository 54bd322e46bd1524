"""How two outcomes of one step differ, and which differences are corrections."""

import difflib
import json
import re

from behaviour.cluster import Command

# Parts of texts that differ from run to run, or from version to version.
PATTERNS = {
    "TIME": re.compile(r"\d{4}-\d\d-\d\d(T\d\d:\d\d:\d\d(\.\d+)?Z| \d\d:\d\d UTC)"),
    "TERM": re.compile(r"(?<=term )\d+"),  # of Raft, which begins at the time
    "SECONDS": re.compile(r"(?<= for )\d+\.\d(?= s)|(?<= is free in )\d+"),  # how long a drain or a black hole has lasted, or an address still rests
    "CLIENT": re.compile(r"10\.0\.0\.11:\d{5}"),
    "VERSION": re.compile(r'(?<=")\d+\.\d+\.\d+(?=": ?\d)|(?<=\d of )\d+\.\d+\.\d+$', re.M),  # the count of programs in the status
}
# Values that differ from run to run, or from version to version: by operation and path. Only their types are compared.
UNSTABLE = [
    r"anantactl cluster status: json\.(cluster_id|schema|replicas\[\]\.(term|applied|digest|program_version|schema|counters\.\w+))",
    r"anantactl (cluster status|cluster backup|metrics|access list|token list|audit|snat list|snat revoke): stdout",
    r"(anantactl audit|GET /v1/audit): json((\.items)?\[\]\.entry|\.next)",  # reads are entries of the Raft log, too
    r"(anantactl snat \w+|\w+ /v1/snat/leases): json(\.items|\.leases)?\[\]\.(first|last)_port",  # each cluster shuffles the ports in its own way
    r"(anantactl tenant.*|GET /v1/tenants.*): json(\.items)?(\[\])?\.requests",  # one command may need several
    r"anantactl pki list: (json\[\]\.connections|stdout)",  # a gateway connects a second worker if it samples during a request
    r"anantactl cluster backup: json\.bytes",
    r"anantactl cluster finalize: (json\.schema|stdout)",
    r"\w+ /v1/session: json\.expires_in",
    r"(POST /v1/(tokens.*|codes|join-tokens)|anantactl (access create|access rotate|token create|console)): json\.id",  # of a dry run
    r"(anantactl events|GET /v1/events)( of a tenant)?: json((\.items)?\[\]\.seq|\.last_seq|\.next)",  # NEW_EVENTS take numbers, too
    r".*\.sampled_ms",
    r"GET /v1/figures: json\.(age_ms|series|dips|complete)",
    r".*: json(\.status)?\.rollback\.(schema|possible|oldest_release)",
]
# Lists in an order that chance decides, and the key by which to sort them.
UNORDERED = {
    r"(GET /v1/(join-)?tokens|anantactl access list|anantactl token list): json(\.items)?": "id",
    r"(anantactl snat \w+|\w+ /v1/snat/leases): json(\.items|\.leases)?": "epoch",
}
# The audit record has refusals only up to a rate, and the tokens of one command in the order of their random IDs.
UNSTABLE_RECORDS = re.compile(r"refused.*|(token|access)-.*")
EVENTS_OF_A_PAGE = 100
NEW_EVENTS = ("pool-applied", "pool-deleted")  # like new keys, they are no difference
SENTENCES = re.compile(r"(stdout|stderr|.*\.(detail|text|faults|repair|advice|risks|warnings|settings_warnings|health_text|reach_text))(\[\])?")


def stable(text):
    for name, pattern in PATTERNS.items():
        text = pattern.sub(name, text)
    return text


def is_listed(patterns, where):
    return any(re.fullmatch(pattern, where) for pattern in patterns)


def comparable(items, where):
    if where == "anantactl audit: json":
        return [item for item in items if not UNSTABLE_RECORDS.fullmatch(item["what"])]
    for pattern, key in UNORDERED.items():
        if re.fullmatch(pattern, where):
            return sorted(items, key=lambda item: item[key])
    return items


def overlap(was, now):
    """The longest run of events that both lists have."""
    keys = ([(item["what"], item["object"]) for item in items] for items in (was, now))
    first, other, n = difflib.SequenceMatcher(None, *keys, autojunk=False).find_longest_match()
    return was[first:first + n], now[other:other + n]


def short(value):
    text = json.dumps(value)
    return text if len(text) <= 400 else f"{text[:400]}..."


class Comparison:
    """With `has_sentences`, the sentences for people must be the same, too."""

    def __init__(self, operation, has_sentences):
        self.operation = operation
        self.has_sentences = has_sentences
        self.counts_events = False

    def of_values(self, was, now, path):
        """A key that is new is no difference."""
        where = f"{self.operation}: {path}"
        if type(was) is type(now) and (is_listed(UNSTABLE, where) or (not self.has_sentences and isinstance(was, str) and SENTENCES.fullmatch(path))):
            return
        if isinstance(was, dict) and isinstance(now, dict):
            for key, value in was.items():
                yield from self.of_values(value, now[key], f"{path}.{key}") if key in now else [f"{where}.{key}: is gone"]
        elif isinstance(was, list) and isinstance(now, list):
            yield from self.of_lists(comparable(was, where), comparable(now, where), path)
        elif was != now or isinstance(was, bool) != isinstance(now, bool):
            yield f"{where}: was {short(was)}, is {short(now)}"

    def of_lists(self, was, now, path):
        if path == "json.status.fields":  # of the settings, where a new one is no difference either
            now = [item for item in now if item["field"] in {known["field"] for known in was}]
        if (self.operation, path) == ("anantactl doctor", "json"):  # nor is further advice on a release's behaviour, whose result is "ok"
            old_advice, advice = ([item for item in items if (item["check"], item["result"]) == ("compatibility", "ok")] for items in (was, now))
            now = [item for item in now if item not in advice[len(old_advice):]]
            about_networks = {item["check"] for item in now if item["text"].startswith("network ") and item not in was}  # see below
            was, now = ([item for item in items if item["check"] not in about_networks] for items in (was, now))
        if "events" in self.operation and path in ("json", "json.items"):
            now = [item for item in now if item["what"] not in NEW_EVENTS]
            if self.counts_events or len(was) == EVENTS_OF_A_PAGE:  # NEW_EVENTS shift such a window, so only the events that both have are compared
                was, now = overlap(was, now)
        if path == "json.findings":  # nor are the faults of private networks that 0.4.0 overlooked
            now = [item for item in now if item.get("what") not in ("next-hop-down", "resolver-down") or item in was]
        if path.endswith("warnings") and not self.has_sentences:  # a further warning breaks no script
            now = now[:len(was)]
        if len(was) != len(now):
            yield f"{self.operation}: {path}: was {short(was)}, is {short(now)}"
            return
        for value, other in zip(was, now):
            yield from self.of_values(value, other, f"{path}[]")

    def of_outcomes(self, step, was, now):
        self.counts_events = re.search(r"\b(after|tail|limit|cursor)\b", str(step)) is not None
        if was.code != now.code:
            yield f"{self.operation}: {'exit code' if isinstance(step, Command) else 'status'}: was {was.code}, is {now.code}"
            return
        yield from self.of_values({name: value for name, value in was.headers.items() if value}, now.headers, "header")
        if was.json is not None and now.json is not None:
            yield from self.of_values(json.loads(stable(was.text)), json.loads(stable(now.text)), "json")
        elif was.json is not None:
            yield f"{self.operation}: json: is gone"
        elif self.has_sentences:
            yield from self.of_texts(was.text, now.text, "stdout")
        if self.has_sentences:
            yield from self.of_texts(was.stderr, now.stderr, "stderr")

    def of_texts(self, was, now, path):
        if is_listed(UNSTABLE, f"{self.operation}: {path}"):
            return
        lines, others = stable(was).splitlines(), stable(now).splitlines()
        for verb, first, last, other_first, other_last in difflib.SequenceMatcher(None, lines, others).get_opcodes():
            if verb != "equal":
                yield f"{self.operation}: {path}: was {short(lines[first:last])}, is {short(others[other_first:other_last])}"


def read_corrections(path):
    """The patterns of corrected.txt, each of which is followed by an indented line that says which wrong result was corrected."""
    with open(path, encoding="utf-8") as file:
        lines = [line for line in file.read().splitlines() if line.strip() and not line.startswith("#")]
    patterns, reasons = lines[::2], lines[1::2]
    is_in_pairs = len(patterns) == len(reasons) and all(reason.startswith("  ") for reason in reasons) and not any(line[0] == " " for line in patterns)
    assert is_in_pairs, f"{path}: each pattern needs one indented line that says which wrong result was corrected"
    return patterns
