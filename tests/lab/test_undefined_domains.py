"""What happens to the address and the options of a libvirt domain whose definition changes or is deleted."""

import json
import pathlib
import unittest

import domains
from classes import lengthy
from harness import Labs

GROUP = {"group": "front", "tenant": "shop", "rules": [{"direction": "in"}, {"direction": "out"}]}
SPARE = "10.1.1.60"


class UndefinedDomains(unittest.TestCase):
    @lengthy
    def test_a_domain_loses_what_its_metadata_loses_and_its_address_with_its_definition(self):
        self.lab = Labs.make("u", managers=1, muxes=1, hosts=1, vms=1).up()
        self.addCleanup(self.lab.down)
        self.definitions = pathlib.Path(self.lab.directory, "host1/definitions")
        self.definitions.mkdir()
        self.lab.anantactl("apply", "-f", "-", stdin=json.dumps(GROUP))
        self.remove_options()
        self.undefine()
        self.define_again()

    def hook(self, name, operations, attributes=""):
        for operation in operations.split():
            domains.hook(self.lab, "host1", name, operation, domains.domain(SPARE, "02:00:00:00:00:60", "vnet60", attributes)).check_returncode()

    def holder_after_sweep(self):
        domains.sweep(self.lab, "host1")
        return [row["vm"] for row in self.lab.ask("dip", "list", "--all") if row["dip"] == SPARE]

    def remove_options(self):
        self.hook("transient", "prepare release", 'tenant="shop" groups="front" egress-pps="50000"')
        self.lab.anantactl("dip", "set", SPARE, "--egress-bps", 9000000)
        self.hook("transient", "prepare started release")
        shown = self.lab.ask("dip", "show", SPARE)
        self.assertEqual((shown["tenant"], shown["groups"], shown.get("egress_pps") or 0, shown["egress_bps"]), ("shop", [], 0, 9000000))
        self.assertEqual(self.holder_after_sweep(), ["transient"])
        self.lab.anantactl("host", "detach", "host1", "--dip", SPARE)

    def define(self, name):
        path = self.definitions / f"{name}.xml"
        path.write_text(domains.domain(SPARE, "02:00:00:00:00:60", "vnet60"))
        return path

    def undefine(self):
        definition = self.define("first")
        self.hook("first", "prepare release")
        self.assertEqual(self.holder_after_sweep(), ["first"])
        renamed = self.definitions / "renamed.xml"
        renamed.write_text(definition.read_text().replace("<a:vm ", '<a:vm name="first" '))
        definition.unlink()
        self.assertEqual(self.holder_after_sweep(), ["first"])
        renamed.unlink()

        definition = self.define("second")
        self.hook("second", "prepare")  # no sweep has run since
        definition.unlink()
        self.assertEqual(self.holder_after_sweep(), ["second"], "it still runs")
        self.hook("second", "release")
        self.lab.anantactl("host", "attach", "host1", "--name", "third", "--dip", SPARE, "--interface", "vnet60")
        self.lab.anantactl("host", "detach", "host1", "--dip", SPARE)

        definition = self.define("fourth")
        self.hook("fourth", "prepare release")
        self.lab.anantactl("host", "detach", "host1", "--dip", SPARE)
        self.lab.anantactl("host", "attach", "host1", "--name", "other", "--dip", SPARE, "--interface", "vnet60")
        definition.unlink()
        self.assertEqual(self.holder_after_sweep(), ["other"])
        self.lab.anantactl("host", "detach", "host1", "--dip", SPARE)

    def define_again(self):
        """A script replaces a definition in this way. The tenant and the group are not in it."""
        definition = self.define("fifth")
        self.hook("fifth", "prepare release")
        self.lab.anantactl("dip", "set", SPARE, "--tenant", "shop", "--groups", "front")
        definition.unlink()
        self.assertEqual(self.holder_after_sweep(), [])
        self.define("fifth")
        self.hook("fifth", "prepare")
        shown = self.lab.ask("dip", "show", SPARE)
        self.assertEqual((shown["tenant"], shown["groups"]), ("shop", ["front"]))
