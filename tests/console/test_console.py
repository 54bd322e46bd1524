import unittest

from api.case import ApiTest
from classes import long_tier
from console import scene
from harness import Labs, endpoint


class Modules(unittest.TestCase):
    def test_diffs_rates_and_json_agree_with_their_models(self):
        scene.run_script("modules.js")


class Browser(ApiTest):
    def setUp(self):
        super().setUp()
        scene.populate(self.lab)
        scene.start_traffic(self.lab, rate=5)

    def test_an_operator_finds_explains_repairs_and_rolls_back_a_broken_vip(self):
        scene.run_script("story.js", lab=self.lab)

    def test_roles_hostile_text_the_keyboard_and_stale_data_are_handled(self):
        scene.run_script("conduct.js", lab=self.lab)

    def test_each_view_is_accessible_and_fits_the_screen(self):
        scene.run_script("appearance.js", lab=self.lab)

    @long_tier
    def test_axe_accepts_every_combination_of_view_theme_and_width(self):
        scene.run_script("appearance.js", "all", lab=self.lab)


@long_tier
class LargeSite(unittest.TestCase):
    def test_no_view_loads_a_megabyte_with_50000_vips(self):
        lab = Labs.make("c", has_gateway=True, managers=1, muxes=1, hosts=1, vms=1).up()
        self.addCleanup(lab.down)
        for first in range(0, 50000, 10000):
            lab.apply([scene.named(f"198.18.{i // 250}.{i % 250 + 1}", f"site{i}", "shop", endpoint(["vm1-1"])) for i in range(first, first + 10000)])
        print(scene.run_script("large-site.js", lab=lab))
