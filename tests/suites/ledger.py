"""What has passed of the release check and the campaigns for the present sources, so that an interrupted run can continue.

Each state of the sources has a file in build/passed."""

import hashlib
import json
import os
import pathlib
import subprocess

from suites.processes import REPOSITORY

DIRECTORY = pathlib.Path(REPOSITORY, "build", "passed")


def name_sources(repository: str = REPOSITORY) -> str:
    """The commit, and a hash of the changes that are not committed, if there are any."""
    def git(*words: str) -> bytes:
        return subprocess.run(["git", "-C", repository, *words], capture_output=True, check=False).stdout

    commit = git("rev-parse", "--short=12", "HEAD").decode().strip()
    if not commit:
        raise SystemExit("the release check and the campaigns need a clone with its history, since they build the last release")
    changes = git("diff", "--binary", "HEAD")
    for path in git("ls-files", "-z", "--others", "--exclude-standard").split(b"\0")[:-1]:
        changes += path + git("hash-object", "--", os.fsdecode(path))
    return f"{commit}+{hashlib.sha256(changes).hexdigest()[:8]}" if changes else commit


class Ledger:
    """A file of JSON lines that only grows: first the seed, then each test and each suite that has passed. A last line that is cut off is ignored."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.seed: int | None = None
        self.tests: set[tuple[str, str]] = set()  # with their suites
        self.suites: dict[str, str] = {}  # with their counts and times
        for line in path.read_text(encoding="utf-8").splitlines(keepends=True) if path.exists() else []:
            if line.endswith("}\n"):
                self._take(json.loads(line))

    def _take(self, entry: dict) -> None:
        if "seed" in entry:
            self.seed, self.tests, self.suites = entry["seed"], set(), {}
        elif "forget" in entry:
            self.suites.pop(entry["forget"], None)
            self.tests = {(suite, test) for suite, test in self.tests if suite.partition(" ")[0] != entry["forget"]}
        elif "test" in entry:
            self.tests.add((entry["suite"], entry["test"]))
        else:
            self.suites[entry["suite"]] = entry["result"]

    def _append(self, **entry: object) -> None:
        self._take(entry)
        self.path.parent.mkdir(parents=True, exist_ok=True)
        with self.path.open("a", encoding="utf-8") as file:
            file.write(f"\n{json.dumps(entry)}\n")  # the first newline ends a line that was cut off

    def begin(self, seed: int) -> None:
        """Forgets what has passed before."""
        self._append(seed=seed)

    def forget(self, suite: str) -> None:
        self._append(forget=suite)

    def add_test(self, suite: str, test: str) -> None:
        self._append(suite=suite, test=test)

    def add_suite(self, suite: str, result: str) -> None:
        self._append(suite=suite, result=result)
