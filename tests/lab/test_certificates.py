"""What is said of a host whose certificate the managers refuse."""

import json
import pathlib
import shutil
import tempfile

from harness import LabTest, eventually

WHY = "certificate refused: signed by an unknown CA"


class CertificatesTest(LabTest):
    def events(self, what):
        return [event for event in self.lab.ask("events") if event["what"] == what]

    def test_a_host_with_a_certificate_that_is_refused_is_told_apart_from_a_dead_one(self):
        path = pathlib.Path(self.lab.directory, "host3", "agent.json")
        before = path.read_text(encoding="utf-8")
        root = self.enterContext(tempfile.TemporaryDirectory())  # the agent writes beside its certificate, so this must outlast the agent
        for words in (["init", root], ["issue", "agent/host3", "--authority", root]):
            self.lab.anantactl("pki", *words)
        shutil.copy(f"{json.loads(before)['tls']}/ca.crt", f"{root}/agent-host3/ca.crt")  # it takes the managers' certificates
        self.addCleanup(self.restart_with, path, before)
        self.restart_with(path, json.dumps({**json.loads(before), "tls": f"{root}/agent-host3"}))
        eventually(lambda: [e for e in self.events("connection-refused") if e["object"].startswith("10.0.0.103:") and WHY in e["cause"]],
                   "an event names the refusal")
        eventually(lambda: [t for t in self.lab.ask("host", "show", "host3")["troubles"] if WHY in t["cause"]], "host3 is shown as refused")
        self.assertIn("refuses the certificate of this side", "\n".join(self.lab.log_tail("host3", 30)))

    def restart_with(self, path, text):
        path.write_text(text, encoding="utf-8")
        self.lab.kill("host3")
        self.lab.start("host3")
