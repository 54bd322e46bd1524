"""The example of deploy/examples/opentofu, with the real OpenTofu and the real provider Mastercard/restapi."""

import os
import pathlib
import shutil
import subprocess
import tempfile

from api.case import ApiTest
from api.test_site import serve_https
from classes import long_tier
from harness import REPOSITORY, STEADY_DEADLINE_S, dip

NO_CHANGES, CHANGES = 0, 2  # of plan -detailed-exitcode


def mirror_provider(directory):
    """conda-forge installs the provider beside tofu, but under the namespace hashicorp. The mirror gives it its own name, and needs no network."""
    installed = pathlib.Path(shutil.which("tofu")).resolve().parents[1] / "plugins/registry.terraform.io/hashicorp/restapi"
    for platform in installed.glob("*/*"):
        link = directory / "mirror/registry.opentofu.org/mastercard/restapi" / platform.relative_to(installed)
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(platform)


@long_tier
class Example(ApiTest):
    def tofu(self, *arguments, expect=0):
        done = subprocess.run(["tofu", *arguments[:1], "-no-color", *arguments[1:]], cwd=self.directory, env=self.environment, check=False,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=STEADY_DEADLINE_S)
        self.assertEqual(done.returncode, expect, f"tofu {' '.join(arguments)}\n{done.stdout}{done.stderr}")
        return done.stdout

    def apply_and_plan_again(self):
        self.tofu("apply", "-auto-approve")
        self.tofu("plan", "-detailed-exitcode", expect=NO_CHANGES)

    def backends(self, vip):
        return [each["dip"] for each in self.lab.ask("vip", "show", vip)["endpoints"][0]["dips"]]

    def test_the_second_plan_is_empty_and_drift_is_repaired(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copy(f"{REPOSITORY}/deploy/examples/opentofu/main.tf", self.directory)
        mirror_provider(self.directory)
        token = self.lab.ask("access", "create", "opentofu", "--role", "operator")
        self.addCleanup(self.lab.anantactl, "access", "revoke", token["id"])
        url, tls = serve_https(self.lab)
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.directory),
                            "TF_VAR_url": url, "TF_VAR_ca": f"{tls}/ca.crt", "TF_VAR_token": token["token"]}
        self.tofu("init", "-plugin-dir=mirror")
        self.tofu("fmt", "-check")

        self.apply_and_plan_again()
        vip = self.tofu("output", "-raw", "address")
        self.lab.wait_announced(vip)
        self.assert_answers(self.lab.http(vip, connections=40), ["vm1-1", "vm2-1"])

        self.lab.anantactl("vip", "remove-backend", vip, dip("vm1-1"))
        self.tofu("plan", "-detailed-exitcode", expect=CHANGES)
        self.apply_and_plan_again()
        self.assertEqual(self.backends(vip), [dip("vm1-1"), dip("vm2-1")])

        self.environment["TF_VAR_backends"] = '["10.1.1.11", "10.1.1.9"]'  # as text, they sort the other way round
        self.apply_and_plan_again()
        self.assertEqual((self.tofu("output", "-raw", "address"), self.backends(vip)), (vip, ["10.1.1.9", "10.1.1.11"]))

        self.tofu("destroy", "-auto-approve")
        left = [row for noun in ("vip", "pool", "grant") for row in self.lab.ask(noun, "list") if "blog" in str(row)]
        self.assertEqual(left, [])
