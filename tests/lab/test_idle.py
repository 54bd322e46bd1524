"""A lab that has nothing to do leaves the processor to others."""

import collections
import pathlib
import re
import signal
import time

from classes import sharp
from harness import LabTest, eventually

WINDOW_S = 4
# An idle program pays for its wake-ups, and their price depends on the machine and its neighbours. The lab's BIRDs wake for BFD at a fixed rate, so
# they are the yardstick. The limit is a tenth of a core where they take 0.7 %.
BIRDS_MAX = 14
TAP_SIGNAL = signal.SIGRTMIN + 1  # the first that DPDK's tap driver tries


class Idle(LabTest):
    def threads(self):
        """(node, program, the thread's folder in /proc)"""
        return [(node, p["program"], thread) for node, row in self.lab.status().items() for p in row["programs"] if p["pid"]
                for thread in pathlib.Path(f"/proc/{p['pid']}/task").iterdir()]

    def cpu_ns(self):
        used = collections.Counter()
        for node, program, thread in self.threads():
            used[node, program] += int((thread / "schedstat").read_text().split()[0])
        return used

    @sharp
    def test_an_idle_lab_uses_little_processor_time(self):
        def is_quiet():
            before, began = self.cpu_ns(), time.monotonic_ns()
            time.sleep(WINDOW_S)  # what is measured, not what is waited for
            used, took = self.cpu_ns() - before, time.monotonic_ns() - began
            ratio = used.total() / sum(ns for (_, program), ns in used.items() if program == "bird")
            print(f"\n  idle: {used.total() / took:.1%} of a core, {ratio:.1f} times what BIRD uses (at most {BIRDS_MAX})", end="")
            self.assertLess(ratio, BIRDS_MAX, f"busiest, in ns: {used.most_common(3)}")
            return True

        eventually(is_quiet, "the lab is quiet", deadline_s=5 * WINDOW_S)

    def test_only_the_first_worker_gets_the_signal_of_the_tap(self):
        """If another thread gets it, the worker spins and the kernel's packets wait until that thread runs."""
        takers = {node: [] for node in self.lab.status() if node.startswith(("mux", "host"))}
        for node, program, thread in self.threads():
            if program in ("ananta-mux", "ananta-agent"):
                status = dict(re.findall(r"(\w+):\t(.*)", (thread / "status").read_text()))
                if (int(status["SigCgt"], 16) & ~int(status["SigBlk"], 16)) >> (TAP_SIGNAL - 1) & 1:
                    takers[node].append(status["Name"])
        for node, names in takers.items():
            self.assertRegex(" ".join(names), r"^\w+-worker-?1$", node)
