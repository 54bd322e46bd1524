"""A site that the packages of the last release made is upgraded under traffic, with the commands of the guide."""

import functools
import os
import shutil

from bare_machines import PACKAGES
from classes import long_tier
from guide import blocks
from machine import BUILD, package_of
from scripts import LAST_RELEASE, build
from test_lost_servers import follow, run_printed_join
from test_stolen_keys import Expelling

PAGE, HEADING = "docs/guides/upgrading.md", "Upgrade the servers"


@long_tier
class SiteUpgrade(Expelling):
    @functools.cached_property
    def old_build(self):
        return os.path.dirname(build(LAST_RELEASE))

    def add_server(self):
        server = self.segment.add_server(installs=False)
        server.install(*PACKAGES, build=self.old_build)
        return server

    def upgrade(self, server):
        os.mkdir(server.path("/root/packages"))
        for name in PACKAGES:
            shutil.copy(package_of(BUILD, name), server.path("/root/packages"))
        server.run("sh", "-ec", "cd /root/packages\n" + blocks(PAGE, HEADING, "sh")[1], timeout_s=300)
        self.assertEqual(server.ask("upgrade")["result"], "unchanged")

    def upgrade_site(self, n):
        servers = self.make_site(n)
        self.assertIn(f" of {LAST_RELEASE}", servers[0].anantactl("status").stdout)
        held = self.hold_connections()
        for server in servers:
            self.upgrade(server)
            self.wait_until_served_by(*servers)
            held.assert_whole(f"{server.name} is upgraded")
        self.wait_until_well(servers[0], n)
        self.assertNotIn(f" of {LAST_RELEASE}", servers[0].anantactl("status").stdout)
        follow(servers[-1], HEADING, 2, PAGE)
        run_printed_join(servers[-1], servers[0].anantactl("token", "create", "--roles", "gateway"))
        held.assert_whole("the cluster is finalized")
        return servers

    def test_two_servers_are_upgraded_and_can_then_recover(self):
        first, second = self.upgrade_site(2)
        first.power_off()
        follow(second, "One of two servers is lost")
        self.assert_console_works(second)

    def test_three_servers_are_upgraded_and_can_then_expel_one(self):
        first, second, third = self.upgrade_site(3)
        self.expel(second, [first, third], lambda: first.anantactl("server", "expel", "server2", "--yes"))
