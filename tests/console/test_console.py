import os
import unittest

from api import network_scene
from api.case import ApiTest
from classes import elects, long_tier
from console import scene
from harness import Labs, dip, endpoint, eventually


class Modules(unittest.TestCase):
    def test_diffs_rates_and_json_agree_with_their_models(self):
        scene.run_script("modules.js")


class NewTenant(ApiTest):
    def admit_tenant(self):
        """Sets up the tenant `blog` as the guide on tenants does, and returns its token."""
        self.lab.anantactl("grant", "set", "tenant/blog")
        self.lab.anantactl("pool", "create", "public", "203.0.113.64/28", "--tenants", "blog", "--rest", "0")
        self.addCleanup(self.lab.anantactl, "pool", "delete", "public")
        self.addCleanup(self.lab.forget)
        self.lab.anantactl("tenant", "set", "blog", "--max-vips", "2")
        for vm in ("vm1-2", "vm2-2", "vm3-2"):
            self.lab.anantactl("dip", "set", dip(vm), "--tenant", "blog")
            self.addCleanup(self.lab.anantactl, "dip", "set", dip(vm), "--tenant", "")
        return self.lab.ask("access", "create", "blog", "--role", "tenant", "--tenant", "blog")["token"]

    def test_it_publishes_two_vms_in_ten_clicks(self):
        print(scene.run_script("building.js", self.admit_tenant(), lab=self.lab), end="")
        vip = self.operator.get("/v1/vips/web@blog")["vip"]
        self.lab.wait_announced(vip)
        self.assertLessEqual(set(self.lab.http(vip, 4)["answers"]), {"vm1-2", "vm2-2"})

    @long_tier
    def test_it_corrects_errors_resolves_a_conflict_and_looks_after_its_backends(self):
        scene.run_script("building.js", self.admit_tenant(), "all", lab=self.lab)


class WholeJob(unittest.TestCase):
    """The VMs of the shared lab cannot join a network, so this has the smallest lab in which they can."""

    def build(self, letter, *arguments, script="whole-job.js"):
        lab = Labs.make(letter, has_gateway=True, managers=1, muxes=1, hosts=1, vms=2).up("--networks")
        self.addCleanup(lab.down)
        lab.anantactl("grant", "set", "tenant/shop", "--tenants", "shop", "--verbs", "read,apply,delete,drain,groups,networks")
        lab.anantactl("pool", "create", "public", "203.0.113.64/28", "--tenants", "shop")
        token = lab.ask("access", "create", "shop", "--role", "tenant", "--tenant", "shop")["token"]
        scene.run_script(script, token, *arguments, lab=lab)
        return lab

    def test_a_tenant_creates_a_network_a_group_and_a_private_vip_for_two_vms(self):
        lab = self.build("j")
        self.assertEqual([member["vm"] for member in lab.ask("group", "show", "shop/db")["status"]["members"]], ["vm1-1", "vm1-2"])
        url = f"http://{lab.ask('vip', 'show', 'orders')['private']}/whoami"
        eventually(lambda: lab.exec("vm1-1", "curl", "-s", "-m", "1", url, check=False).stdout.startswith("vm1-2"), "a member reaches the VIP")

    def test_each_form_works_with_its_defaults(self):
        self.build("d", script="dead-ends.js")

    @long_tier
    def test_warnings_conflicts_drains_and_lost_answers_lead_on(self):
        self.build("e", "all", os.environ.get("CONSOLE_PICTURES", ""), script="dead-ends.js")

    @long_tier
    def test_it_edits_and_deletes_them_and_handles_floating_ips_and_tokens(self):
        """CONSOLE_PICTURES names a directory for pictures of each view."""
        self.build("k", "all", os.environ.get("CONSOLE_PICTURES", ""))


class Sessions(ApiTest):
    def test_a_session_that_ends_asks_once_and_keeps_drafts_for_their_author(self):
        self.lab.apply(scene.named(self.vip, "wiki", "docs", endpoint(["vm1-2"])))
        scene.run_script("sessions.js", lab=self.lab)


class Browser(ApiTest):
    def setUp(self):
        super().setUp()
        scene.populate(self.lab)
        scene.start_traffic(self.lab, rate=5)

    def test_an_operator_finds_explains_repairs_and_rolls_back_a_broken_vip(self):
        scene.run_script("story.js", lab=self.lab)

    def test_roles_hostile_text_the_keyboard_and_stale_data_are_handled(self):
        scene.run_script("conduct.js", lab=self.lab)

    @long_tier
    def test_pools_servers_dual_stack_vms_and_the_span_of_charts_are_shown(self):
        self.addCleanup(self.lab.anantactl, "pool", "delete", "public", check=False)
        self.addCleanup(self.lab.forget)
        scene.run_script("pools-and-servers.js", os.environ.get("CONSOLE_PICTURES", ""), lab=self.lab)

    def test_each_view_is_accessible_and_fits_the_screen(self):
        scene.run_script("appearance.js", lab=self.lab)

    @long_tier
    @elects
    def test_charts_have_a_past_and_nothing_that_has_failed_stays_green(self):
        scene.run_script("faults.js", lab=self.lab)

    @long_tier
    @elects
    def test_without_a_leader_a_token_signs_in_and_pages_show_the_live_nodes(self):
        scene.run_script("no-leader.js", os.environ.get("CONSOLE_PICTURES", ""), lab=self.lab)

    @long_tier
    def test_an_endpoint_gets_backups_and_shows_the_load_of_its_backends(self):
        scene.run_script("balancing.js", os.environ.get("CONSOLE_PICTURES", ""), lab=self.lab)

    @long_tier
    def test_an_endpoint_gets_an_affinity_timeout_and_a_backend_loses_its_connections(self):
        scene.run_script("affinity.js", lab=self.lab)

    @long_tier
    def test_axe_accepts_every_combination_of_view_theme_and_width(self):
        scene.run_script("appearance.js", "all", lab=self.lab)


@long_tier
class Networks(unittest.TestCase):
    def test_a_tenant_makes_a_private_vip_and_no_page_shows_a_dip(self):
        scene.run_script("networks.js", lab=network_scene.get().lab)


@long_tier
class LargeSite(unittest.TestCase):
    def test_no_view_loads_a_megabyte_with_50000_vips(self):
        lab = Labs.make("c", has_gateway=True, managers=1, muxes=1, hosts=1, vms=1).up()
        self.addCleanup(lab.down)
        for first in range(0, 50000, 10000):
            lab.apply([scene.named(f"198.18.{i // 250}.{i % 250 + 1}", f"site{i}", "shop", endpoint(["vm1-1"])) for i in range(first, first + 10000)])
        print(scene.run_script("large-site.js", lab=lab))

    def test_thousands_of_backends_are_sorted_and_found(self):
        lab = Labs.make("b", has_gateway=True, managers=1, muxes=1, hosts=1, vms=1).up()
        self.addCleanup(lab.down)
        print(scene.run_script("many-backends.js", lab=lab))
