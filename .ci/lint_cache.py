"""Remembers which C files clang-tidy has passed, as ccache remembers objects: for all clones, in ~/.cache/ananta-lint.

A pass holds until the file, a header that it read, its flags, the checks or the linter change. Each file has one entry, and findings are never kept.
"""

import contextlib
import hashlib
import json
import os


class LintCache:
    """Paths are relative to the working directory, which is the top of the clone."""

    def __init__(self) -> None:
        self.directory = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "ananta-lint")
        self.top = os.getcwd()

    def has_passed(self, path: str, conditions: str) -> bool:
        try:
            with open(self._entry(path), encoding="utf-8") as file:
                digest, inputs = json.load(file)
            return digest == self._digest(conditions, inputs)
        except (OSError, ValueError):
            return False

    def note_pass(self, path: str, conditions: str, headers: list[str], began: float) -> None:
        """`began` is the time at which the linter started. It may not have seen what was written later."""
        inputs = sorted({name.removeprefix(self.top + "/") for name in [path, *headers]})
        with contextlib.suppress(OSError):
            digest = self._digest(conditions, inputs)
            if all(os.stat(name).st_ctime < began for name in inputs):
                os.makedirs(self.directory, exist_ok=True)
                with open(self._entry(path), "w", encoding="utf-8") as file:
                    json.dump([digest, inputs], file)

    def _entry(self, path: str) -> str:
        return os.path.join(self.directory, path.replace("/", "%"))

    def _digest(self, conditions: str, inputs: list[str]) -> str:
        digest = hashlib.sha256(conditions.replace(self.top, "").encode())
        for name in inputs:
            with open(name, "rb") as file:
                digest.update(hashlib.sha256(file.read()).digest())
        return digest.hexdigest()
