"""The first run on a machine without the toolchain says what it needs, before apt runs. test_suites.py runs these tests."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from suites.processes import REPOSITORY

TOOLS = ("bash", "sh", "sed", "awk", "grep", "sort", "tr", "tail", "dirname", "readlink", "mktemp", "rm")
STAND_INS = {"apt-get": 'echo "apt has run"; exit 1', "id": "echo 0", "dpkg-query": "exit 1", "gcc": "echo 12.2.0"}


class FirstRun(unittest.TestCase):
    def install(self, **more_stand_ins):
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for tool in TOOLS:
            (path / tool).symlink_to(shutil.which(tool))
        for name, script in (STAND_INS | more_stand_ins).items():
            (path / name).write_text(f"#!/bin/sh\n{script}\n", encoding="ascii")
            (path / name).chmod(0o755)
        done = subprocess.run([f"{REPOSITORY}/deploy/install-deps", "--short-tests"], env=os.environ | {"PATH": str(path)},
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        return done.stderr

    def test_it_names_the_missing_tools_and_the_way_to_micromamba_before_apt_runs(self):
        said = self.install()
        self.assertRegex(said, r"(?s)lacks GCC 16, CMake 4\.4, Node\.js 26.*https://\S+/micromamba-installation")
        self.assertNotIn("apt has run", said)

    def test_apt_runs_if_the_machine_has_micromamba_or_the_toolchain(self):
        self.assertIn("apt has run", self.install(micromamba="exit 1"))
        self.assertIn("apt has run", self.install(gcc="echo 16.2.0", cmake="echo cmake version 4.4.0", node="echo v26.1.0"))
