"""The names that the source defines, and whether a page may use one."""

import fnmatch
import os
import re

PRODUCT = ("common/", "manager/", "mux/", "hostagent/")
OTHERS = "tests/docs/other-names"
NAME = r"[a-z][a-z0-9]*(?:[_.-][a-z0-9]+)*"
COMMENT_OR_STRING = re.compile(r'''//.*|^#include.*|'(?:[^'\\\n]|\\.)'|"((?:[^"\\\n]|\\.)*)"''', re.M)
PROGRAMS = ("ananta-manager", "ananta-mux", "ananta-agent")
MESSAGES = ("connection refused", "connection reset")  # they look like commands


def words_of(text):
    """Both `a.b` and its parts. A word with dashes or underscores stays whole."""
    text = re.sub(r"\\[nt]", " ", text)
    text = " ".join(set(text.split()))  # most words repeat
    return set(re.findall(r"\w[\w-]*", text)) | set(re.findall(r"\w[\w.-]*\w", text))


def strings_of(source):
    return " ".join(COMMENT_OR_STRING.findall(source))


def other_names(repository):
    return set(re.sub(r"#.*", "", repository.files.get(OTHERS, "")).split())


def commands_of(manual):
    """anantactl's commands with their options, from the manual page that it prints. The key "" has the options of all commands."""
    commands = {"": set()}
    for synopsis in re.findall(r"^\\fB(.*)\\fR$", manual.replace("\\-", "-"), re.M):
        name = re.match(r"(?:[a-z][a-z-]*(?: |$))*", synopsis)[0].strip()
        commands.setdefault(name, set()).update(re.findall(r"--[a-z][a-z-]*", synopsis))
    return commands


class Names:
    """Operators see only the product's strings and counters and the files of deploy/. A member of a C struct is no name for them."""

    def __init__(self, repository):
        files = repository.files
        self.paths = repository.paths
        self.commands = commands_of(files.get("docs/man/anantactl.8", ""))
        self.fields = {name.replace("[]", "") for name in re.findall(r"^\| `([^`]+)`", files.get("docs/reference/vip-document.md", ""), re.M)}
        self.drops = set(re.findall(r'X\(\w+, "(\w+)"', files.get("common/packet/drop.h", "")))
        self.others = other_names(repository)
        self.public = set(re.findall(r"^\| `(ananta_\w+)`", files.get("docs/reference/metrics.md", ""), re.M))
        self.internal = set()
        for path, text in files.items():
            self.add(path, text)

    def add(self, path, text):
        self.public.add(os.path.basename(path))
        self.internal.update(path.split("/"), [os.path.splitext(os.path.basename(path))[0]])
        if path.endswith((".c", ".h")):
            visible = words_of(strings_of(text)) | set(re.findall(r"^\s*X\(([a-z]\w*),", text, re.M))
            (self.public if path.startswith(PRODUCT) else self.internal).update(visible)
            self.internal.update(re.findall(r"\b(\w+)\(" if path.startswith(PRODUCT) else r"START_TEST\((\w+)", text))
        elif path.startswith("deploy/") and not path.endswith(".md"):
            self.public.update(words_of(text))
        elif not path.startswith(("docs/", "proto/", "tests/docs/", "tests/golden/", "tests/mutate/")) and not path.endswith(".md"):
            self.internal.update(words_of(text))

    def knows(self, name, is_public):
        if name in self.others or any(f".{field}".endswith(f".{name}") for field in self.fields):
            return True
        if name.startswith("drop_"):
            return name[len("drop_"):] in self.drops
        if name in self.public or (not is_public and name in self.internal):
            return True
        if name.startswith("test-") and not is_public:  # test-mux-gate is built from test_gate.c
            return "test_" + name.split("-", 2)[-1].replace("-", "_") in self.internal
        first, dot, rest = name.partition(".")
        if not dot or any(field.startswith(f"{first}.") for field in self.fields):
            return False
        return self.knows(first, is_public) and self.knows(rest, is_public)

    def has_path(self, path):
        """A path may begin below the root, as `core/path/inbound.c` does on the agent's page."""
        return path in self.paths or any(fnmatch.filter(self.paths, pattern) for pattern in (path, f"*/{path}"))

    def is_ours(self, path):
        return path.split("/")[0] in self.paths or path.endswith((".c", ".h"))

    def command_faults(self, line):
        """Of the words after `anantactl`. Words in capitals are placeholders."""
        words = re.split(r" [|>#&] |;|&&|  +", line)[0].split()
        plain = re.match(r"(?:[a-z][a-z-]*(?: |$)){0,2}", " ".join(words))[0].split()
        name = next((name for name in (" ".join(plain), *plain[:1]) if name in self.commands), None)
        if name is None:
            if len(plain) == 2 or not self.is_noun(plain[0]):
                yield f"anantactl has no command `{' '.join(plain)}`"
        elif name:
            for option in re.findall(r"(?<!\S)--[a-z][a-z-]*", " ".join(words)):
                if option not in self.commands[name] | self.commands[""]:
                    yield f"`anantactl {name}` has no option `{option}`"

    def is_noun(self, word):
        return any(name.startswith(f"{word} ") for name in self.commands)

    def span_faults(self, span, is_public):
        """Of the text between backticks. Text that is no name, path, option, command or piece of JSON passes."""
        first = span.split(" ")[0]
        names = re.findall(rf'"({NAME})":', span)
        if span in self.others or span in MESSAGES:
            return
        if first == "anantactl":
            yield from self.command_faults(span[len(first):])
        elif self.is_noun(first) and re.match(r"\S+ [a-z][a-z-]*($| (?![a-z]+ ))", span):  # three plain words are a message
            yield from self.command_faults(span)
        elif re.fullmatch(r"[\w.*-]+(/[\w.*-]*)+", first):
            if self.is_ours(first) and not self.has_path(first.rstrip("/")) and not re.fullmatch(r"(manager|mux)/(\d|mux\d)", first):
                yield f"no file `{first}`"
        elif first.startswith("--") or first in PROGRAMS:
            names += re.findall(r"(?<!\S)--([a-z][a-z-]*)", span)
        elif re.fullmatch(NAME, span):
            names.append(span)
        for name in names:
            if not self.knows(name, is_public):
                yield f"the source has no name `{name}`"

    def code_faults(self, line, language, is_public):
        """Of a line in a block of code: its calls of anantactl, and the keys of JSON."""
        for call in re.findall(r"(?:^|\$ |\| |; |-- )\s*anantactl ([a-z].*)", line):
            yield from self.command_faults(call)
        if language == "json":
            for name in re.findall(rf'"({NAME})":', line):
                if not self.knows(name, is_public):
                    yield f"the source has no field `{name}`"
