"""The base of tests that run an operator's script, step by step, in a lab of their own."""

import json
import pathlib
import subprocess
import unittest

from harness import REPOSITORY, Labs, dip, document, endpoint, eventually

VIP, GUARDED_VIP = "203.0.113.10", "203.0.113.11"
CLIENTS = "198.51.100.0/24"
LAST_RELEASE = "0.7.0"


def build(version):
    """The directory with a release's programs."""
    done = subprocess.run([f"{REPOSITORY}/tests/released/build", version], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


class Script(unittest.TestCase):
    def begin(self, *options, has_gateway=False, muxes=2):
        self.lab = Labs.make("o", has_gateway=has_gateway, managers=1, muxes=muxes, hosts=2).up(*options)
        self.addCleanup(self.lab.down)
        self.files = pathlib.Path(self.lab.directory, "vips")
        self.files.mkdir()

    def write(self, name, content):
        (self.files / name).write_text(content if isinstance(content, str) else json.dumps(content), encoding="utf-8")

    def write_vips(self):
        self.write("shop.json", {**document(VIP, endpoint(["vm1-1"]), tenant="shop"), "snat": {"dips": [dip("vm1-1")]}})
        self.write("guarded.json", document(GUARDED_VIP, {**endpoint(["vm2-1"]), "allow": [CLIENTS]}, tenant="shop"))

    def ctl(self, *arguments, code=0, timeout=30, **more):
        """All that it prints. It must end with this code."""
        done = self.lab.anantactl("--timeout", timeout, *arguments, check=False, **more)
        self.assertEqual(done.returncode, code, f"anantactl {' '.join(map(str, arguments))}: {done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def as_identity(self, identity):
        """The option that makes anantactl show a certificate of this identity."""
        authority = f"{self.lab.directory}/authority"
        directory = pathlib.Path(authority, identity.replace("/", "-"))
        if not directory.exists():
            self.ctl("pki", "issue", identity, "--authority", authority)
        return "--tls", directory

    def by_socket(self):
        return "--agent-socket", f"{self.lab.directory}/host1/agent.sock"

    def attach_on_host(self, *way, code=0):
        return self.ctl("host", "attach", "host1", "--name", "vm1-2", "--dip", dip("vm1-2"), "--interface", "vm2", "--mac", self.lab.mac("vm1-2"), *way,
                        node="host1", code=code)

    def get(self, node, address, port=80):
        return self.lab.exec(node, "curl", "-sS", "--noproxy", "*", "--max-time", 60, f"http://{address}:{port}/").stdout

    def vips(self):
        return {row["vip"] for row in self.lab.ask("vip", "list")}

    def remove_mux_and_install_it_anew(self):
        self.lab.kill("mux2", "TERM")
        eventually(lambda: self.lab.ask("mux", "show", "mux2")["state"] == "down", "mux2 is missed")
        self.ctl("mux", "remove", "mux2")
        self.lab.start("mux2")

    def renumber_host(self):
        self.lab.configure("host2", "agent", address="10.0.0.122/24")

    def wait_for(self, noun, name, **fields):
        eventually(lambda: fields.items() <= self.lab.ask(noun, "show", name).items(), f"{name} has {fields}")

    def wait_for_refusal(self, *texts):
        eventually(lambda: any(all(text in line for text in texts) for line in self.ctl("events").splitlines()), f"an event says {texts}")

    def assert_dropped(self, vm, address, port, host, counter):
        before = self.lab.counters("host", host).get(counter, 0)
        client = self.lab.spawn(vm, "curl", "--noproxy", "*", f"http://{address}:{port}/")
        eventually(lambda: self.lab.counters("host", host)[counter] > before, f"{host} counts {counter}")
        self.assertIsNone(client.poll(), "the connection is neither accepted nor refused")
        self.lab.reap()
