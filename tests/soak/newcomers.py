"""New connections that go on during all steps. The report shows which ones failed, and for how long others were delayed."""

import json
import math
import sys

from fabric_traffic import outage_s
from harness import TOOLS
from record import time_of_day

EVERY_S = 0.15
UNREACHABLE = ("ENETUNREACH", "EHOSTUNREACH")


class Newcomers:
    def __init__(self, record, patience_s):
        self.record = record
        self.command = [sys.executable, f"{TOOLS}/new_connections.py", f"--every={EVERY_S}", f"--patience={patience_s}"]
        self.clients = []

    def add(self, client, tool, servers):
        """`tool` runs self.command, and `servers` has the names that may answer at each of its targets."""
        self.clients.append((client, tool, servers))

    def check(self, limit_s=math.inf, lost_at_s=0, loses_routes=False):
        """Waits until all paths answer promptly.

        Two kinds of failure belong to the outage. A request that is under way when its server is lost ends with it. And a router that has lost its last
        route answers with ICMP errors until its neighbours know.
        """
        for _, tool, _ in self.clients:
            print(file=tool.stdin, flush=True)
        for client, tool, servers in self.clients:
            for target, seen in json.loads(tool.stdout.readline()).items():
                path = f"{client} to {target}"
                self.count_answers(path, seen, servers[target], lost_at_s, loses_routes)
                self.judge_outage(path, seen, limit_s)

    def count_answers(self, path, seen, servers, lost_at_s, loses_routes):
        errors = []
        for began_s, ended_s, why in seen["errors"]:
            if began_s < lost_at_s < ended_s:
                self.record.count("requests ended with their server", 1)
            elif loses_routes and why in UNREACHABLE:
                self.record.count(f"requests failed at a router that had lost its route, in: {self.record.step}", 1)
            else:
                errors.append(f"{time_of_day(began_s)} {why}")
        self.record.count("requests opened a new connection", seen["answered"] + len(seen["failed"]))
        self.record.count("requests took a second or longer", len(seen["failed"]) - len(seen["errors"]))
        self.record.count_problems("requests failed", len(errors), f"{path}: {errors[:10]}")
        self.record.count_problems("crossings", sum(n for name, n in seen["by_server"].items() if name not in servers), f"{path}: {seen['by_server']}")

    def judge_outage(self, path, seen, limit_s):
        assert seen["is_steady"], f"{path} does not recover: {len(seen['failed'])} requests failed or were late, and {seen['answered']} were not"
        if not seen["failed"]:
            return
        seconds = outage_s(seen, EVERY_S)
        when = f"from {time_of_day(min(seen['failed']))} to {time_of_day(max(seen['failed']))}"
        self.record.add_outage(seconds, f"{path}, {len(seen['failed'])} requests {when}; the client itself stalled for up to {seen['stalled_s']:.1f} s")
        if seconds >= limit_s:
            self.record.add_problem(f"{path} has an outage of {seconds} s")
