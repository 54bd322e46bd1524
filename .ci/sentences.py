"""No decision reads a sentence: finds C code that searches an error's text or a cause, or that looks for a phrase in any text.
It also finds code that takes the object of an event, a trouble or a finding apart.
"""

import functools
import re
from collections.abc import Iterator

# They write the text of an error, or turn stored causes into values.
OWNERS = ("common/base/error.c", "common/model/stored_causes.c")
REPEATED = "the same message as last time is not reported again"
# File: why it may search.
EXCEPTIONS = {
    "common/dpdk/port.c": "it replaces quotes for the log",
    "common/io/rpc/manager_link.c": REPEATED,
    "common/model/routes/bird_sessions.c": "BIRD's output",
    "common/model/trouble.c": REPEATED,
    "manager/audit/audit.c": REPEATED,
    "manager/clients/cli/site/facts.c": "the output of nft",
    "manager/core/health/refused_peers.c": REPEATED + ", and a cause is shortened for display",
    "manager/clients/documents/yaml_source.c": "libyaml's messages",
    "manager/clients/documents/yaml_tree.c": "it finds the line of the path before the colon, which may quote any key",
    "manager/clients/gateway/gateway.c": REPEATED,
    "manager/io/services/vip_moves.c": REPEATED,
    "manager/clients/kubernetes/api/answer.c": "the API server's message",
    "manager/clients/kubernetes/core/objects/problem.c": REPEATED,
    "manager/clients/kubernetes/core/sync/status.c": REPEATED,
    "manager/clients/kubernetes/egress/egress.c": REPEATED,
    "manager/clients/kubernetes/identity/identity.c": REPEATED,
    "manager/raft/log_guard.c": "libraft's messages",
}
SEARCH = re.compile(r"\b(str(?:case)?str|strn?(?:case)?cmp|str[r]?chr|strc?spn|strpbrk|strto[a-z]+|memcmp|memmem|memchr|sscanf)\s*\(")
TOKEN = re.compile(r'''"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|//[^\n]*|[()]''')
PHRASE = re.compile(r'"[^"\n]*[a-z] [a-z][^"\n]*"')
ERROR_NAME = re.compile(r"struct error \*?(\w+)")

# They decode the objects of events, in C and in the console.
OBJECT_OWNERS = ("common/model/event_object.c", "manager/clients/console/views/events/wording.js")
# File: why it may look into an object.
OBJECT_EXCEPTIONS = {
    "manager/clients/api/audit/audit_walk.c": "it looks for the filter's text in a line before it parses the line",
    "manager/clients/api/events/event_search.c": "the released filters match whole words of the text",
    "manager/clients/api/status/findings.c": "the object of a finding begins with its kind, which finding_name_of reads",
    "manager/core/state/cluster_state_networks.c": "it rewrites the DIPs of a freed block in stored events",
    "manager/io/peers/archive_feed.c": "it names the members in archived events",
    "manager/clients/kubernetes/api/mirror.c": "the object of a watch event is JSON from the API server",
}
OBJECT = r'(?:\.|->)object\b(?!->)|, "object"\)'
SCAN = re.compile(r"str(?:case)?str|strn(?:case)?cmp|strr?chr\w*|strc?spn|strpbrk|strsep|strto\w+|ato[il]+|memmem|memr?chr|sscanf"
                  r"|\w+_parse\w*|text_find_\w+|member_name_find|cause_read_leading_addr")
SCRIPT_SCAN = re.compile(r"\.object\??\.\w+\(|\.(?:test|exec)\(\w+\.object\)")
FUNCTION = re.compile(r"^\w[^\n(]*\b(\w+)\(([^{};]*)\)\n\{\n(.*?)^\}", re.MULTILINE | re.DOTALL)


@functools.cache
def without_comments(code: str) -> str:
    return TOKEN.sub(lambda token: "" if token[0].startswith("//") else token[0], code)


def arguments(code: str, start: int) -> str:
    """Of the call whose parenthesis opens just before `start`."""
    depth = 1
    for token in TOKEN.finditer(code, start):
        depth += {"(": 1, ")": -1}.get(token[0], 0)
        if depth == 0:
            return code[start:token.start()]
    return code[start:]


def searches(code: str, error_names: set[str]) -> Iterator[int]:
    """The line numbers of the calls that read a sentence."""
    code = without_comments(code)
    if not SEARCH.search(code):
        return
    text = rf"\b(?:{'|'.join(sorted(error_names))})(?:\[\w*\])?(?:\.|->)text\b|(?:\.|->)cause\b(?!->| [!=]= (?:NULL|nullptr))"
    aliases = re.findall(rf"char \*(\w+) = [^;(]*(?:{text})", code) + re.findall(r"char \*(cause)\b", code)
    aliases += re.findall(rf"#define (\w+) {PHRASE.pattern}", code)
    sentence = re.compile("|".join([text, *(rf"(?<![.>\w]){alias}\b(?!->|\.)" for alias in aliases)]))
    for call in SEARCH.finditer(code):
        given = arguments(code, call.end())
        if sentence.search(given) or (call[1] != "sscanf" and any(PHRASE.fullmatch(token) for token in TOKEN.findall(given))):
            yield code.count("\n", 0, call.start()) + 1


def breaches(sources: dict[str, str]) -> Iterator[str]:
    """`sources` has the text of each file."""
    members = {name for path, code in sources.items() if path.endswith(".h") for name in ERROR_NAME.findall(code)}
    for path, code in sources.items():
        numbers = [] if path in OWNERS else list(searches(code, members | set(ERROR_NAME.findall(code))))
        if path not in EXCEPTIONS:
            yield from (f"{path}:{number}: decides by a sentence; give the error a reason (common/base/reason.h), or the fact a field" for number in numbers)
        elif not numbers:
            yield f"{path}: searches no sentence; remove it from the exceptions in .ci/sentences.py"


def object_helpers(code: str) -> set[str]:
    """The file's functions that scan a text of their caller, or pass it to one that does."""
    helpers: set[str] = set()
    for name, parameters, body in FUNCTION.findall(code):
        texts = re.findall(r"char \*(\w+)", parameters)
        if texts and any(scans(body, words(texts), helpers)):
            helpers.add(name)
    return helpers


def words(names: list[str]) -> str:
    """A pattern for these variables, which does not match the members of the same names."""
    return rf"(?<![.>\w])(?:{'|'.join(names)})\b(?!->|\.)"


def scans(code: str, text: str, helpers: set[str]) -> Iterator[int]:
    """The positions at which the code looks into a text that matches the pattern `text`."""
    if aliases := re.findall(rf"char \*(\w+) = (?:[^;(]*|json_\w+\([^;]*)(?:{text})", code):
        text += "|" + words(aliases)
    for call in re.finditer(r"\b(\w+)\(", code):
        is_scan = call[1] in helpers or (SCAN.fullmatch(call[1]) and call[1] != "event_object_parse")
        if is_scan and re.search(text, arguments(code, call.end())):
            yield call.start()
    yield from (match.start() for match in re.finditer(rf"(?:{text})(?:\[[1-9a-z]\w*\] [!=]=| \+ )", code))


def object_breaches(sources: dict[str, str]) -> Iterator[str]:
    """`sources` has the text of each file, in C or JavaScript. Comparing or copying a whole object is allowed."""
    for path, code in sources.items():
        code = without_comments(code)
        if path in OBJECT_OWNERS or not re.search(OBJECT, code):
            found = []
        elif path.endswith(".js"):
            found = [match.start() for match in SCRIPT_SCAN.finditer(code)]
        else:
            found = list(scans(code, OBJECT, object_helpers(code)))
        if path not in OBJECT_EXCEPTIONS:
            numbers = sorted({code.count("\n", 0, at) + 1 for at in found})
            owner = OBJECT_OWNERS[path.endswith(".js")]
            yield from (f"{path}:{number}: takes the text of an object apart; let {owner} decode it" for number in numbers)
        elif not found:
            yield f"{path}: takes no object apart; remove it from the exceptions in .ci/sentences.py"
