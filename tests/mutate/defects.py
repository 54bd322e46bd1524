"""Defects as search-and-replace edits, and the lists that hold them. A list is a file AREA.defects:

    defect: A rollback of the settings to a version from before finalize closes the walls.
    -       inherited_apply(inherited, node->v.settings);
    tests: test-manager-inherited

    defect:      begins a defect, with one sentence on its effect for users
    -, +         the edit, as in a patch. A line with a blank or a tab in front is context
    @@           begins another edit of the same defect
    in:          the folder to search, one of FOLDERS. The default is all of them
    tests:       the tests that should find it: programs (test-mux-gate) and lab tests (lab:'a regular expression')
    survives:    why no test can find it
    #            a comment

An edit names no file, so it still applies after files move. Its text must occur exactly once in the sources (C and proto/), ignoring line breaks and
indentation. If it occurs more often, add context such as the function's signature.

List only the tests that target this kind of defect. They run in order of duration until one fails. Lab tests need root and the machine to themselves.
A filter that begins with "kubernetes " names tests of that suite, which need Kubernetes and etcd in PATH. lab:'splits NAME' and lab:'rollbacks NAME' name a
history in tests/histories, and lab:'pair OPTIONS' runs the model of a pair.
"""

import collections
import dataclasses
import glob
import os
import re
import shlex

FOLDERS = ("common", "manager", "mux", "hostagent", "proto")
KEYS = ("defect", "in", "tests", "survives")


class ListError(Exception):
    """A sentence that begins with the list and the line."""


@dataclasses.dataclass
class Edit:
    line: int
    old: list = dataclasses.field(default_factory=list)  # lines of text
    new: list = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Defect:
    area: str  # the list's name
    line: int
    sentence: str
    folder: str = ""
    edits: list = dataclasses.field(default_factory=list)
    programs: list = dataclasses.field(default_factory=list)  # test-...
    labs: list = dataclasses.field(default_factory=list)  # filters of tests/run lab
    survives: str = ""  # the reason why no test finds it

    @property
    def name(self):
        return f"{self.area}:{self.line}"

    def __str__(self):
        return f"{self.name}: {self.sentence} {' '.join([*self.programs, *('lab:' + lab for lab in self.labs)])}"


def words_of(text):
    """What is compared: the text with each white space as one blank, so that new line breaks and indentation are no matter."""
    return " ".join(text.split())


class Sources:
    """The sources of the product, below a directory: C, and the formats of messages."""

    def __init__(self, root):
        self.files = {}  # {path: text}, as they were now
        self.words = {}  # {path: words_of(text)}
        self.paths_by_name = collections.defaultdict(list)
        for folder in FOLDERS:
            for path in sorted(glob.glob(f"{folder}/**/*.*", root_dir=root, recursive=True)):
                if not path.endswith((".c", ".h", ".proto")):
                    continue
                with open(os.path.join(root, path), encoding="utf-8") as file:
                    self.files[path] = file.read()
                self.words[path] = words_of(self.files[path])
                for name in set(re.findall(r"\w+", self.words[path])):
                    self.paths_by_name[name].append(path)

    def candidates(self, wanted: str) -> list[str]:
        """The files with the text's rarest name. A name at either end does not count, as it may be part of a longer one."""
        names = re.split(r"\W+", wanted)[1:-1]
        return min((self.paths_by_name[name] for name in names), key=len, default=list(self.files))

    def find(self, defect, edit):
        """The one file that has the text."""
        wanted = words_of("\n".join(edit.old))
        if not wanted:
            raise ListError(f"{defect.area}:{edit.line}: the edit has no text to look for")
        found = []
        for path in self.candidates(wanted):
            if not path.startswith(defect.folder):
                continue
            text = self.words[path]
            at = text.find(wanted)
            while at >= 0:
                found.append(path)
                if re.fullmatch(r"\w\w", text[at - 1:at + 1]):
                    raise ListError(f"{defect.area}:{edit.line}: the text begins in the middle of a name in {path}: {wanted[:100]}")
                at = text.find(wanted, at + 1)
        if len(found) != 1:
            where = f" ({', '.join(sorted(set(found))[:5])}); add lines around it, or `in:`" if found else ""
            raise ListError(f"{defect.area}:{edit.line}: the text occurs {len(found)} times{where}: {wanted[:100]}")
        return found[0]

    def change(self, defect):
        """{path: its text with the defect}."""
        changed = {}
        for edit in defect.edits:
            path = self.find(defect, edit)
            pattern = r"\s+".join(map(re.escape, words_of("\n".join(edit.old)).split(" ")))
            changed[path] = re.sub(pattern, lambda _, edit=edit: "\n".join(edit.new).strip(), changed.get(path, self.files[path]), count=1)
        return changed


class Tests:
    """The names of the tests that there are."""

    def __init__(self, root):
        self.programs, self.labs = set(), []
        for path in glob.glob(f"{root}/tests/**/CMakeLists.txt", recursive=True):
            with open(path, encoding="utf-8") as file:
                self.programs |= {f"test-{name}" for name in re.findall(r"(?:ananta|program)_test\(([\w-]+)", file.read())}
        for path in glob.glob(f"{root}/tests/lab/test_*.py") + glob.glob(f"{root}/tests/kubernetes/test_*.py"):
            suite, module = path.removesuffix(".py").split("/")[-2:]
            with open(path, encoding="utf-8") as file:
                self.labs += [f"{suite} {module}: " + name.replace("_", " ") for name in re.findall(r"def test_(\w+)\(", file.read())]
        for kind in ("splits", "rollbacks"):
            with open(f"{root}/tests/histories/{kind}.py", encoding="utf-8") as file:
                self.labs += [f"{kind} {name}" for name in re.findall(r'^    "([\w-]+)": ', file.read(), re.M)]

    def check(self, defect):
        for program in defect.programs:
            if program not in self.programs:
                raise ListError(f"{defect.name}: no CMakeLists.txt of tests/ has {program}")
        for lab in defect.labs:
            if not lab.startswith("pair ") and not any(re.search(lab, name) for name in self.labs):
                raise ListError(f"{defect.name}: no lab test matches '{lab}'")
        if not defect.programs and not defect.labs:
            raise ListError(f"{defect.name}: `tests:` is missing")


def take_key(defect, where, key, value):
    if key == "in":
        if value not in FOLDERS:
            raise ListError(f"{where}: `in:` takes one of {', '.join(FOLDERS)}")
        defect.folder = value + "/"
    elif key == "survives":
        defect.survives = value
    else:
        for word in shlex.split(value):
            if word.startswith("lab:"):
                defect.labs.append(word.removeprefix("lab:"))
            else:
                defect.programs.append(word)


def take_text(defect, number, line):
    """A line of an edit, marked as in a patch; `@@` begins the next edit."""
    if line.startswith("@@") or not defect.edits:
        defect.edits.append(Edit(number))
    if line.startswith("@@"):
        return
    edit = defect.edits[-1]
    if line[0] != "+":
        edit.old.append(line[1:] if line[0] in "- " else line)
    if line[0] != "-":
        edit.new.append(line[1:] if line[0] in "+ " else line)


def read_list(path):
    area = os.path.basename(path).removesuffix(".defects")
    defects = []
    with open(path, encoding="utf-8") as file:
        for number, line in enumerate(file.read().splitlines(), 1):
            if not line.strip() or line[0] == "#":
                continue
            key, _, value = line.partition(":")
            if key == "defect":
                defects.append(Defect(area, number, value.strip()))
            elif not defects:
                raise ListError(f"{area}:{number}: a defect begins with `defect:`")
            elif key in KEYS:
                take_key(defects[-1], f"{area}:{number}", key, value.strip())
            elif line[0] in "-+@ \t":
                take_text(defects[-1], number, line)
            else:
                raise ListError(f"{area}:{number}: neither one of {', '.join(KEYS)} nor a line of an edit")
    return defects


def check(defects, sources, tests):
    """What is wrong with the lists: sentences."""
    wrong = []
    for defect in defects:
        try:
            tests.check(defect)
            for edit in defect.edits:
                sources.find(defect, edit)
            if not any(edit.old != edit.new for edit in defect.edits):
                raise ListError(f"{defect.name}: it changes nothing")
        except ListError as error:
            wrong.append(str(error))
    return wrong
