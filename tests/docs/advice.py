"""Each command and option that a message of the product advises must exist where the message is shown.

A command in backticks may be advised anywhere, since every operator has anantactl. An option alone must belong to the command that prints it. Code that serves
several clients therefore names the option's command, or calls error_advise, so that each client can put the option into its own words.
"""

import re
from collections.abc import Iterator

from names import PRODUCT, Names
from repository import Repository

CLI = "manager/clients/cli/"
LITERAL = r'"(?:[^"\\\n]|\\.)*"'
COMMENT_OR_MESSAGE = re.compile(rf"""//.*|^#include.*|'(?:[^'\\\n]|\\.)'|({LITERAL}(?:[\s\\]*{LITERAL})*)""", re.M)
OPTION = re.compile(r"(?<![\w-])--[a-z][a-z-]*")
# These name the options of their own programs, of DPDK, or of a program that they run.
OWN_OPTIONS = ("common/bgp/", "common/bpf/", "common/dpdk/", "common/io/", "manager/raft/", f"{CLI}site/pci_uplink.c",
               *(f"manager/clients/kubernetes/{part}" for part in ("egress/", "pods/", "site/", "core/objects/selector.c")))
# The commands that show the messages of these files, beside those of the same folder. "" stands for the options of all commands.
SHOWN_BY = {"common/model/conditions/check_causes.h": "check", "common/model/conditions/faults.h": "", "manager/core/joining/": "join",
            "manager/io/joining/": "join", f"{CLI}addresses/vm_commands.c": "host attach", "manager/clients/kubernetes/secret/": "kubernetes add"}


def messages(text: str) -> Iterator[tuple[int, str, str]]:
    """Yields the line, the joined literals, and the statement's text before them."""
    for match in COMMENT_OR_MESSAGE.finditer(text):
        if match[1] and " " in match[1]:
            joined = "".join(literal[1:-1] for literal in re.findall(LITERAL, match[1]))
            yield text.count("\n", 0, match.start()) + 1, joined, text[text.rfind(";\n", 0, match.start()) + 1:match.start()]


class Advice:
    def __init__(self, repository: Repository):
        self.names = Names(repository)
        self.sources = {path: text for path, text in repository.files.items() if path.startswith(PRODUCT) and path.endswith((".c", ".h", ".js"))}
        api = "".join(text for path, text in self.sources.items() if path.startswith("manager/clients/api/"))
        self.arguments = set(re.findall(r'\bARG\(\s*"(\w+)"', api))
        self.error_options = dict(re.findall(r'X\((\w+), "(--[a-z-]+)"', self.sources.get("common/base/reason.h", "")))
        self.fields = set(re.findall(r'"(\w+)"', self.sources.get("common/model/fields.c", "")))
        self.folders: dict[str, set[str]] = {}
        for path, text in self.sources.items():
            for noun, verb in re.findall(r'\{\s*"([a-z-]+)", (?:"([a-z-]+)"|NULL|nullptr), (?:READS|PLANS|CHANGES)', text):
                self.folders.setdefault(self.folder_of(path), set()).add(f"{noun} {verb}".strip())

    @staticmethod
    def folder_of(path: str) -> str:
        return path.removeprefix(CLI).split("/")[0]

    def command_in(self, text: str) -> str | None:
        words = re.findall(r"[^\s:]+", text)
        return next((name for name in (" ".join(words[:2]), *words[:1]) if name and name in self.names.commands), None)

    def shown_by(self, path: str, message: str) -> set[str]:
        """The commands that may print a message."""
        listed = {command for start, command in SHOWN_BY.items() if path.startswith(start)}
        if not path.startswith(CLI):
            return listed
        if (command := self.command_in(message)) and message.startswith(f"{command}: "):
            return {command, ""}
        return {"", *listed, *self.folders.get(self.folder_of(path), ())} if self.folder_of(path) != "shell" else set(self.names.commands)

    def faults(self, path: str, message: str, statement: str) -> Iterator[str]:
        commands = self.shown_by(path, message)
        spans = re.findall(r"`([^`]*)(?:`|$)", message)
        if re.fullmatch(r"[^`:;,]* --[^`:;]*", message) and self.command_in(line := message.removeprefix("anantactl ")):  # a command alone
            spans, message = [f"anantactl {line}"], ""
        for span in spans:
            line = span.removeprefix("anantactl ")
            if span.startswith("anantactl ") or (self.command_in(span) and "--" in span):
                yield from self.names.command_faults(line) if not line.startswith(("help", "-")) else ()
                commands.add(self.command_in(line) or "")
            for key in re.findall(r"^settings set ([a-z_.]+)[+-]?=", line):
                if not self.fields.issuperset(key.split(".")):
                    yield f"there is no setting `{key}`"
            if not span.startswith("--"):
                message = message.replace(f"`{span}", "")
        if path.startswith(OWN_OPTIONS) or path.endswith("/main.c"):
            return
        advised = {self.error_options.get(name) for name in re.findall(r"ERROR_OPTION_(\w+)", statement)}
        for option in OPTION.findall(message):
            if option not in advised and not any(option in self.names.commands.get(command, ()) for command in commands):
                yield f"a client that shows this has no option {option}; name its command, or call error_advise"


def advice(repository: Repository) -> Iterator[str]:
    known = Advice(repository)
    for option in known.error_options.values():
        if option[2:].replace("-", "_") not in known.arguments or not any(option in options for options in known.names.commands.values()):
            yield f"common/base/reason.h: {option} must be an option of a command, and an argument of an operation"
    for path, text in known.sources.items():
        for number, message, statement in messages(text):
            yield from (f"{path}:{number}: {fault}" for fault in known.faults(path, message, statement))
