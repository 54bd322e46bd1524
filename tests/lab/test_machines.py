"""On each machine of the table (machines.py), `init`, `join` and a VIP work, or `init` refuses and names the cause."""

import os
import re
import time
import unittest

from bare_machines import POOL, Segment
from classes import in_ci, long_tier
from harness import eventually
from machines import IN_CI, MACHINES, NODE_SERVICES, Subject
from test_bare_site import FILE_BYTES, curl, report, wait_for_answers


class Machines(unittest.TestCase):
    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.servers = self.segment.servers

    def add_machine(self, rows):
        subject = Subject(self.segment, self.segment.add_server())
        for row in rows:
            row(subject)
        return subject

    def try_machines(self, first_rows, second_rows):
        """The first machine runs `init`, and the second one joins."""
        first = self.add_machine(first_rows)
        if first.refusal:
            self.assert_refuses(first)
            return
        second = self.add_machine(second_rows)
        try:
            self.assert_serves(self.make_site(first.server, second.server))
            for check in first.checks + second.checks:
                check()
        except AssertionError as error:
            for server in self.servers:
                error.add_note(f"--- {server.name}\n{server.journal('--lines=25')}")
            raise

    def assert_refuses(self, subject):
        done = subject.server.anantactl("init", "--pool", POOL, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn(subject.refusal, done.stderr)
        self.assertFalse(os.path.exists(subject.server.path("/etc/ananta/site.json")))

    def make_site(self, first, second):
        """Returns the address of a VIP whose backends are both servers."""
        began = time.monotonic()
        first.anantactl("init", "--pool", POOL)
        second.join(first)
        report(f"init and join take {time.monotonic() - began:.1f} s")
        said = first.anantactl("vip", "create", "web", "--port", "80", "--to", "server1:8080,server2:8080").stdout
        return re.search(r"192\.0\.2\.2[45]\d", said)[0]

    def assert_serves(self, vip):
        text = os.urandom(FILE_BYTES // 2).hex()
        for client in (self.segment.client, self.segment.remote):
            wait_for_answers(client, vip, self.servers)
            echo = curl(client, vip, "/files/large", "--upload-file", "-", f"http://{vip}/files/large", stdin=text)
            self.assertTrue(echo == text, f"{client.name} downloads other bytes than it has uploaded")
        eventually(lambda: self.servers[0].ask("status")["well"], "status finds nothing")
        for server in self.servers:
            self.assertEqual(server.systemctl("show", "--value", "--property=NRestarts", *NODE_SERVICES).stdout.split(), ["0", "0"])


@in_ci
class TwoMachines(Machines):
    def test_a_large_and_a_small_machine_serve_one_vip(self):
        self.try_machines(*IN_CI)


@long_tier
class EachMachine(Machines):
    pass


for machine in MACHINES:
    name = f"test_a_site_serves_or_init_refuses_with_{'_and_'.join(row.__name__ for row in machine)}"
    setattr(EachMachine, name, lambda self, rows=machine: self.try_machines(rows, rows))
