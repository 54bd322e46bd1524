"""The saved states of every release's muxes and agents, and the JSON keys and metrics of the last release, with this version's programs.

tests/released/check has the checks that need only managers.
"""

import json
import os
import shutil
import sys
import unittest

from classes import in_ci
from harness import REPOSITORY, Labs, eventually
from scripts import LAST_RELEASE

sys.path.insert(0, os.path.join(REPOSITORY, "tests", "released"))

import data  # noqa: E402  (found through the line above)
import outputs  # noqa: E402
import releases  # noqa: E402
import saved  # noqa: E402


@in_ci
class Released(unittest.TestCase):
    def test_saved_states_of_0_1_0_are_used(self):
        self.open_data("0.1.0")

    def test_saved_states_of_0_2_0_are_used(self):
        self.open_data("0.2.0")

    def test_saved_states_of_0_3_0_are_used(self):
        self.open_data("0.3.0")

    def test_saved_states_of_0_4_0_are_used(self):
        self.open_data("0.4.0")

    def test_saved_states_of_0_5_0_are_used(self):
        self.open_data("0.5.0")

    def test_saved_states_of_0_6_0_are_used(self):
        self.open_data("0.6.0")

    def test_saved_states_of_0_7_0_are_used_and_its_outputs_have_their_keys(self):
        lab, directory = self.open_data(LAST_RELEASE)
        release = os.path.join(releases.HERE, LAST_RELEASE)
        saved.keep_counting(lab)
        self.assertEqual(outputs.metrics_gone(lab, release), set(), "metrics that are gone")
        problems = list(outputs.problems(lab, release, directory))
        self.assertFalse(problems, "\n".join(problems))

    def test_two_servers_have_the_keys_and_metrics_of_the_last_release(self):
        directory = os.path.join(releases.HERE, LAST_RELEASE, "servers")
        lab = outputs.lab_of_servers()
        self.addCleanup(lab.down)
        problems = list(outputs.problems(lab, directory, ""))
        self.assertFalse(problems, "\n".join(problems))
        self.assertEqual(outputs.metrics_gone(lab, directory), set(), "metrics that are gone")

    def test_every_release_has_such_a_test(self):
        for release in map(os.path.basename, releases.all_of_them()):
            self.assertTrue(any(f"_of_{release.replace('.', '_')}_" in name for name in dir(self)), release)
        self.assertEqual(os.path.basename(releases.all_of_them()[-1]), LAST_RELEASE)

    def open_data(self, version):
        """Returns a lab that serves from the release's data, and the directory with those."""
        directory = self.enterContext(data.unpacked(os.path.join(releases.HERE, version)))
        has_outputs = version == LAST_RELEASE
        lab = Labs.make("r", has_gateway=has_outputs, muxes=2, hosts=2).up()
        self.addCleanup(lab.down)
        if has_outputs:
            lab.configure("host2", "agent", workers=2, proxy_arp=True)
        saved.put_in(lab, directory)
        if os.path.exists(f"{directory}/boot-state"):  # since 0.6.0
            self.check_boot_state(lab, directory)
        self.check_saved_states(lab, directory)
        for manager in saved.MANAGERS:
            lab.start(manager)
        eventually(lambda: {row["state"] for row in lab.ask("host", "list")} == {"ready"}, "both hosts are ready")
        saved.open_connections(lab)
        return lab, directory

    def check_boot_state(self, lab, directory):
        """A reboot has emptied the agent's state_dir, and no manager runs. The directory gets its files back afterwards."""
        state = f"{lab.directory}/host1/state"
        os.rename(state, f"{state}.kept")
        shutil.copy(f"{directory}/boot-state", saved.boot_state_of(lab))
        lab.start("host1")
        eventually(lambda: any("event=last-config-used" in line and "earlier_boot=1" in line for line in lab.log_tail("host1", 100)),
                   "host1 uses its boot state")
        lab.kill("host1")
        shutil.rmtree(state)
        os.rename(f"{state}.kept", state)

    def check_saved_states(self, lab, directory):
        """While no manager runs, a mux announces what it knew, and an agent has the connections and the configuration that it had."""
        with open(f"{directory}/answers/agent.json", encoding="utf-8") as file:
            flows = json.load(file)["flows"]
        lab.start("mux1")
        lab.lab("start", "host1", "--bin", saved.agent_of_one_boot(lab, os.environ["ANANTA_BIN"]))
        eventually(lambda: any("event=last-config-used version=" in line and "earlier_boot=1" not in line for line in lab.log_tail("host1", 100)),
                   "host1 uses its saved configuration")
        self.assertIn(f"event=flows-restored flows={flows}\n", "\n".join(lab.log_tail("host1", 100)))
        eventually(lambda: "mux1" in lab.routes("203.0.113.30"), "mux1 announces by its saved state")
