"""The files that the checks of this folder look at, by language."""

import glob
import io
import os
import pathlib
import re
import subprocess
import tarfile

C_TOKEN = re.compile(r"""^#include "[^"]*"|//.*|/\*(?s:.*?)\*/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w+|\S""", re.MULTILINE)
C23_SPELLINGS = {"_Alignas": "alignas", "_Alignof": "alignof", "_Static_assert": "static_assert", "_Thread_local": "thread_local", "__typeof__": "typeof",
                 "NULL": "nullptr"}
NEEDLESS = re.compile(r"#include <stdbool\.h>|(?<=\{) 0 (?=\})|\(void\)(?=text_)")


def tracked():
    """What git tracks, and what it would take, as far as it is there."""
    listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], check=True, stdout=subprocess.PIPE).stdout
    return [path for path in sorted(set(os.fsdecode(listed).split("\0"))) if os.path.isfile(path)]


def last_release() -> str:
    """Returns the commit of the last release of tests/released."""
    last = max(glob.glob("tests/released/*/commit"), key=lambda path: [int(part) for part in path.split("/")[2].split(".")])
    with open(last, encoding="ascii") as file:
        return file.read().strip()


def merge_base() -> str:
    """Returns the commit at which this branch left main. On main itself, that is the parent of HEAD. ANANTA_LINT_BASE names another branch or commit."""
    def git(*words: str) -> str:
        return subprocess.run(["git", *words], check=False, capture_output=True, text=True).stdout.strip()

    branches = filter(None, (os.environ.get("ANANTA_LINT_BASE"), "origin/main", "main"))
    base = next(filter(None, (git("merge-base", "HEAD", branch) for branch in branches)), last_release())
    return "HEAD^" if base == git("rev-parse", "HEAD") else base


def changed_since(commit: str) -> list[str]:
    """The files that are new or differ from the commit. In a clone without that commit: all."""
    earlier = subprocess.run(["git", "ls-tree", "-rz", "--name-only", commit], check=False, capture_output=True).stdout
    changed = subprocess.run(["git", "diff", "-z", "--name-only", "--no-renames", commit], check=False, capture_output=True).stdout
    unchanged = set(os.fsdecode(earlier).split("\0")) - set(os.fsdecode(changed).split("\0"))
    return [path for path in tracked() if path not in unchanged]


def code_of(text: str) -> tuple[str, ...]:
    """Returns the tokens of a C file without the paths of our headers, and without the comments that the linter does not read.
    Keywords, null pointers and empty initializers have the spelling of C23."""
    return tuple(C23_SPELLINGS.get(token, token) for token in C_TOKEN.findall(NEEDLESS.sub("", text))
                 if not token.startswith(("#include", "//", "/*")) or "NOLINT" in token or token.endswith("=*/"))


def with_new_code(paths: list[str], commit: str) -> list[str]:
    """Leaves out the C files whose code the commit has, since they were only moved or their comments were rewritten."""
    archive = subprocess.run(["git", "archive", commit, "*.c", "*.h"], check=False, capture_output=True)
    if archive.returncode != 0:
        return paths
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as tar:
        earlier = {code_of(file.read().decode()) for file in map(tar.extractfile, tar) if file is not None}
    return [path for path in paths if code_of(pathlib.Path(path).read_text(encoding="utf-8")) not in earlier]


def first_line(path):
    with open(path, "rb") as file:
        return file.readline(64)


def kinds(paths):
    """The files in C, in Python and in shell."""
    c, python, shell = [], [], []
    for path in paths:
        if path.endswith((".c", ".h")):
            c.append(path)
        elif path.endswith(".py"):
            python.append(path)
        else:
            line = first_line(path)
            if line.startswith(b"#!"):
                if b"python3" in line:
                    python.append(path)
                elif b"bash" in line or b"/sh" in line:
                    shell.append(path)
    return c, python, shell
