"""A site that was upgraded from the last release can go back until its schema rises, and no command raises it by surprise."""

import json
import os
import pty
import shlex
import signal
import subprocess
import unittest
import unittest.mock

import harness
from classes import in_ci
from harness import Labs, document, endpoint, eventually
from scripts import LAST_RELEASE, build

VIP = "203.0.113.10"
VM = "vm1-1"
QUESTION = "Continue? [y/N] "
NOTICE = f"which cannot be undone and ends the rollback to {LAST_RELEASE}"
RELEASED_SCHEMA = 16
NEW_SETTING = {"hosts": {"graceful_restart": "off"}}  # the release does not know it
SET = "anantactl settings set hosts.graceful_restart=off"
APPLY = f"echo {shlex.quote(json.dumps({'settings': NEW_SETTING}))} | anantactl apply -f -"
RAISING = (SET, APPLY, f"echo {shlex.quote(json.dumps(NEW_SETTING))} | anantactl -o json settings apply -f -")


@in_ci
class Rollback(unittest.TestCase):
    version = LAST_RELEASE

    def setUp(self):
        self.today = os.path.realpath(os.environ["ANANTA_BIN"])
        self.before = build(self.version)
        self.lab = Labs.make("r", muxes=1, hosts=1, vms=1)
        with unittest.mock.patch.dict(os.environ, ANANTA_BIN=self.before):
            self.lab.up()
        self.addCleanup(self.lab.down)
        self.machine = harness.lifecycle.Lab(self.lab.prefix)
        self.weight = 0

    def managers_agree(self):
        rows = self.lab.replicas()
        return {row["role"] for row in rows} == {"leader", "follower"} and len({row.get("applied") for row in rows}) == 1

    def replace_all(self, binaries):
        """Afterwards, the programs take a change and serve it. A leader hands over first, since an election is slow."""
        for node in map(self.machine.node, ("mgr1", "mgr2", "mgr3", "mux1", "host1")):
            if self.lab.leader() == node.name:
                self.lab.anantactl("cluster", "transfer", 1 + (node.number + 1) % 3)
            self.machine.kill(node, signal.SIGTERM)
            pid = self.machine.start(node, binaries=binaries)
            eventually(lambda pid=pid: os.readlink(f"/proc/{pid}/exe").startswith(f"{binaries}/ananta-"), f"{node.name} runs a program of {binaries}")
            eventually(self.managers_agree, f"all managers answer after {node.name} was replaced")
        self.weight += 1
        config = json.dumps(document(VIP, endpoint({VM: self.weight}, probe=None)))
        apply = (f"{binaries}/anantactl", "-o", "json", "vip", "apply", "-f", "-", "--wait")
        eventually(lambda: json.loads(self.lab.exec("mgr1", *apply, stdin=config).stdout)["wait"]["acknowledged"] == 2, "the mux and the agent have a change")
        self.lab.wait_announced(VIP)
        self.assertEqual(set(self.lab.http(VIP)["answers"]), {VM})

    def shell(self, line):
        return "sh", "-c", f"PATH={self.today}:$PATH; {line}"

    def in_script(self, line):
        return self.lab.exec("mgr1", *self.shell(line), check=False)

    def on_terminal(self, line, answer=None):
        """Returns the exit code, standard output, and what the terminal showed. `answer` is typed once the question is there; None expects no question."""
        ours, theirs = pty.openpty()
        command, environment = self.lab._inside("mgr1", ("setsid", "--ctty", "--wait", *self.shell(line)))
        with subprocess.Popen(command, env=environment, stdin=theirs, stdout=subprocess.PIPE, stderr=theirs, text=True) as child:
            os.close(theirs)
            shown = ""
            try:
                while part := os.read(ours, 4096):
                    shown += part.decode()
                    if shown.endswith(QUESTION):
                        os.write(ours, ("n\n" if answer is None else answer).encode())
            except OSError:  # the last program has closed the terminal
                pass
            os.close(ours)
            output = child.stdout.read()
        self.assertEqual(shown.count(QUESTION), int(answer is not None), f"{line}: {shown}")
        return child.returncode, output, shown

    def rollback(self):
        return json.loads(self.in_script("anantactl -o json status").stdout)["rollback"]

    def configuration(self):
        return self.lab.exec("mgr1", *self.shell("anantactl export")).stdout

    def decline_everything(self):
        before = self.configuration()
        for line, answer in [*((line, "n\n") for line in RAISING), (APPLY, "\n"), (APPLY, "\x04")]:
            code, output, shown = self.on_terminal(line, answer)
            self.assertEqual((code, output), (1, ""), f"{line}: {shown}")
            self.assertIn(NOTICE, shown[:shown.index(QUESTION)], line)
        self.assertEqual(self.configuration(), before)

    def plan_everything(self):
        for line in (f"{APPLY} --dry-run", f"{SET} --dry-run"):
            code, _, shown = self.on_terminal(line)
            self.assertEqual(code, 4, shown)
            self.assertIn(NOTICE, shown)
            step = json.loads(self.in_script(f"{line} -o json").stdout)["schema"]
            self.assertEqual((step["from"], step["to"], step["ends_rollback_to"]), (RELEASED_SCHEMA, RELEASED_SCHEMA + 1, LAST_RELEASE))

    def expect_raise(self, shown):
        self.assertIn(NOTICE, shown)
        self.assertEqual({row["counters"]["schema"] for row in self.lab.replicas() if row["role"] == "leader"}, {RELEASED_SCHEMA + 1})

    def test_a_rollback_works_after_declined_questions_and_ends_with_an_accepted_one(self):
        self.replace_all(self.today)
        self.assertEqual(self.on_terminal("anantactl tenant set test --max-vips 10")[0], 0, "the release knows quotas")
        self.plan_everything()
        self.decline_everything()
        self.assertEqual(self.rollback(), {"possible": True, "oldest_release": LAST_RELEASE, "schema": RELEASED_SCHEMA})
        self.assertRegex(self.in_script("anantactl status").stdout, rf"\nrollback +possible, as far back as {LAST_RELEASE}")
        self.replace_all(self.before)
        self.replace_all(self.today)
        code, _, shown = self.on_terminal(APPLY, "y\n")
        self.assertEqual(code, 0, shown)
        self.expect_raise(shown)

    def test_a_background_job_gets_a_notice_instead_of_the_question(self):
        self.replace_all(self.today)
        code, _, shown = self.on_terminal(f"set -m; {APPLY} & wait $!")
        self.assertEqual(code, 0, shown)
        self.expect_raise(shown)
