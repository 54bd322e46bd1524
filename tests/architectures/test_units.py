"""The pure unit tests under emulation. Their fixed hashes and golden frames must hold on each CPU.

The other classes need system calls that QEMU does not offer to a single program.
"""

import concurrent.futures
import os
import re
import subprocess
import unittest

import cross
from suites import unit
from suites.schedule import programs_of

# All other code is compiled for x86-64-v2 alone, so every run tests it.
CHOOSES_INSTRUCTIONS = re.compile(r"mux|agent|golden|cache|walls")
NEEDS_KERNEL = {"test-mux-heap", "test-pages"}  # QEMU does not pass their madvise on
SLOWER = 30


class Units(unittest.TestCase):
    def check(self, preset, emulator, wanted=re.compile("")):
        def run(program):
            argv = ["nice", "unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", *emulator, f"{programs_of(preset)}/{program}"]
            return subprocess.run(argv, env={**os.environ, "CK_TIMEOUT_MULTIPLIER": str(SLOWER), "OPENSSL_CONF": "/dev/null"}, cwd=cross.REPOSITORY,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", check=False)

        cross.configure(preset)
        programs = [name for name, labels in unit.declared(preset).items() if "PURE" in labels and wanted.search(name) and name not in NEEDS_KERNEL]
        cross.build(preset, *programs)
        n_tests = 0
        with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
            for program, done in zip(programs, pool.map(run, programs)):
                n_tests += sum(map(int, re.findall(r"Checks: (\d+)", done.stdout)))
                with self.subTest(program):
                    self.assertIn(done.returncode, (0, unit.SKIPPED_EXIT), done.stdout[-3000:])
        self.assertGreater(n_tests, len(programs))
        print(f"{n_tests} tests in {len(programs)} programs")

    def test_arm64(self):
        self.check("arm64", cross.ON_ARM64)

    def test_x86_64_v2(self):
        self.check("release", cross.ON_V2, CHOOSES_INSTRUCTIONS)

    def test_an_older_cpu_is_told_what_it_lacks(self):
        cross.build("release", "anantactl")
        done = subprocess.run(["qemu-x86_64", "-cpu", "qemu64", f"{programs_of('release')}/anantactl", "version"], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("needs an x86-64-v2 CPU", done.stderr)
