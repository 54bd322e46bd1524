"""What the packages install, and what the pages show: no lab is needed, but the built programs and their tree."""

import json
import os
import re
import subprocess
import tempfile
import unittest

from harness import REPOSITORY

BIN = os.environ["ANANTA_BIN"]
SERVICES = {"ananta-manager": "manager", "ananta-mux": "mux", "ananta-agent": "agent", "ananta-gateway": "gateway"}


def read(path):
    with open(os.path.join(REPOSITORY, path), encoding="utf-8") as file:
        return file.read()


class Installing(unittest.TestCase):
    def check_config(self, program, text):
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            file.write(text)
            file.flush()
            done = subprocess.run([f"{BIN}/{program}", "--config", file.name, "--check-config"], capture_output=True, text=True, check=False)
        said = [line for line in done.stderr.splitlines() if not re.search("warning: /etc/ananta/(gateway-)?tls: does not exist", line)]
        self.assertEqual((done.returncode, said), (0, []), text)

    def test_units_start_what_is_installed_with_the_examples_that_are(self):
        with tempfile.TemporaryDirectory() as root:
            for program, name in SERVICES.items():
                subprocess.run(["cmake", "--install", os.path.dirname(BIN), "--prefix", "/usr", "--component", program],
                               env={**os.environ, "DESTDIR": root}, stdout=subprocess.DEVNULL, check=True)
                with open(f"{root}/usr/lib/systemd/system/{program}.service", encoding="utf-8") as file:
                    unit = dict(line.split("=", 1) for line in file.read().splitlines() if "=" in line and not line.startswith("#"))
                path, option, configuration = unit["ExecStart"].split()
                self.assertTrue(os.access(root + path, os.X_OK), path)
                self.assertEqual((option, configuration), ("--config", unit["AssertPathExists"]))
                self.assertEqual(unit["ExecStartPre"], f"-{unit['ExecStart']} --check-config", "a check may not keep what is saved from being served")
                self.assertEqual((unit["Restart"], unit["StartLimitIntervalSec"]), ("always", "0"), "systemd gives up after five starts in ten seconds")
                self.assertTrue(os.path.exists(f"{root}/usr/share/man/man8/{program}.8.gz"))
                with open(f"{root}/usr/share/doc/{program}/examples/{name}.json", encoding="utf-8") as file:
                    self.check_config(program, file.read())

    def test_the_installed_manual_has_no_dead_link_and_shells_find_the_completion(self):
        with tempfile.TemporaryDirectory() as root:
            subprocess.run(["cmake", "--install", os.path.dirname(BIN), "--prefix", "/usr", "--component", "anantactl"],
                           env={**os.environ, "DESTDIR": root}, stdout=subprocess.DEVNULL, check=True)
            links = [os.path.join(folder, target) for folder, _, names in os.walk(f"{root}/usr/share/doc") for name in names if name.endswith(".md")
                     for target in re.findall(r"\]\((?!https?:)([^)#]+)", read(os.path.join(folder, name)))]
            self.assertGreater(len(links), 100)
            self.assertEqual([link for link in links if not os.path.exists(link)], [])
            for script in ("bash-completion/completions/anantactl", "zsh/vendor-completions/_anantactl"):
                self.assertTrue(os.path.exists(f"{root}/usr/share/{script}"), script)

    def test_programs_accept_the_configurations_of_their_pages(self):
        for program in SERVICES:
            section = read("docs/reference/configuration.md").split(f"\n## {program}\n")[1].split("\n## ")[0]
            self.assertIn("```json\n{", section)
            blocks = re.findall(r"^(?:```json|\.nf)\n(\{.*?)^(?:```|\.fi)", section + read(f"docs/man/{program}.8"), flags=re.S | re.M)
            for block in blocks:
                with self.subTest(program=program):
                    self.check_config(program, block)

    def test_what_probe_writes_belongs_into_the_configuration(self):
        for program, name in (("ananta-mux", "mux"), ("ananta-agent", "agent")):
            script = f"ip link add up0 type veth peer name up1; exec {BIN}/{program} --probe up0"
            done = subprocess.run(["unshare", "--net", "sh", "-c", script], capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("driven by AF_PACKET", done.stderr)
            written = json.loads(done.stdout)
            self.assertEqual(written, {"uplink": {"interface": "up0", "driver": "auto"}})
            self.check_config(program, json.dumps({**json.loads(read(f"deploy/config/{name}.json")), **written}))
