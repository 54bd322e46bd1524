"""A server goes back to a snapshot of its disk, with real muxes and agents. tests/histories has many more cases."""

import shutil
import subprocess

from classes import long_tier
from harness import eventually
from test_bare_site import Held
from test_lost_servers import Site, run_printed_join, status

NEWER = ("192.0.2.241", "192.0.2.242", "192.0.2.243")  # several, so that each server would hold one


class Rollback(Site):
    def take_snapshot(self, server, n_managers):
        server.power_off()
        subprocess.run(["cp", "-a", f"{server.directory}/disk", f"{server.directory}/snapshot"], check=True)
        server.power_on()
        self.wait_until_well(server, n_managers)

    def roll_back(self, server):
        server.power_off()
        shutil.rmtree(f"{server.directory}/disk")
        shutil.move(f"{server.directory}/snapshot", f"{server.directory}/disk")
        server.power_on()

    def create_newer_vips(self, operator, backend):
        for number, vip in enumerate(NEWER):
            operator.anantactl("vip", "create", f"newer{number}", "--port", "80", "--to", f"{backend.name}:8080", "--address", vip)
        self.wait_for_newer_vips(backend)

    def wait_for_newer_vips(self, backend):
        for vip in NEWER:
            self.wait_until_served_by(backend, vip=vip)

    @long_tier
    def test_the_standby_takes_over_and_the_newer_vips_keep_their_connections(self):
        first, second = self.make_site(2)
        self.take_snapshot(first, 2)
        self.create_newer_vips(first, second)
        held = self.enterContext(Held([self.segment.remote], list(NEWER), 30))
        held.read("at their start")
        self.roll_back(first)
        eventually(lambda: "has taken over the vote" in first.anantactl("events").stdout, "an event tells of the rollback")
        self.wait_until_well(first, 2)
        held.assert_whole("the first server is rolled back")
        self.wait_for_newer_vips(second)
        eventually(lambda: len({row["digest"] for row in first.ask("cluster", "status", "--digest")["replicas"]}) == 1, "both copies are equal")

    @long_tier
    def test_a_server_without_a_manager_keeps_the_newer_vips_across_a_reboot_until_the_operator_decides(self):
        first, = self.make_site(1)
        second = self.add_server()
        run_printed_join(second, first.anantactl("token", "create", "--roles", "mux,agent"))
        self.take_snapshot(first, 1)
        self.create_newer_vips(first, second)
        second.systemctl("stop", "ananta-mux", "ananta-agent")  # they save their state
        second.power_off()
        self.roll_back(first)
        second.power_on()
        eventually(lambda: "older than that of 2 nodes" in status(first), "status reports the mux and the agent")
        self.wait_for_newer_vips(second)
        self.wait_until_served_by(first)
        first.anantactl("cluster", "reset-nodes", "--yes")
        self.wait_until_well(first, 1)
