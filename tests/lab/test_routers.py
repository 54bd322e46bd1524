"""The routers' and BIRD's configurations of docs/guides/routers.md, run as they stand there: only the password is filled in."""

import os
import re
import shutil
import tempfile
import unittest

from classes import lengthy
from guide import blocks
from harness import Labs, document, endpoint, eventually

import topology  # of deploy/lab, which harness has made known

GUIDE = "docs/guides/routers.md"


class Routers(unittest.TestCase):
    vip = "203.0.113.9"

    def setUp(self):
        self.lab = Labs.make("w", managers=1, muxes=2, hosts=1, vms=1).up()
        self.addCleanup(self.lab.down)
        self.addCleanup(self.lab.reap)
        folder = tempfile.TemporaryDirectory(prefix="ananta-routers-", dir="/run")
        self.addCleanup(folder.cleanup)
        self.directory = folder.name
        self.lab.apply(document(self.vip, endpoint(["vm1-1"])))

    def write(self, name, text):
        path = f"{self.directory}/{name}"
        with open(path, "w", encoding="utf-8") as file:
            file.write(text.replace("...", topology.BGP_PASSWORD))
        return path

    def end_bird(self, node):
        self.lab.birdc(node, "down")
        eventually(lambda: not os.path.exists(f"{self.lab.directory}/{node}/bird.ctl") or "Unable" in self.lab.birdc(node, "show", "status", check=False),
                   f"BIRD on {node} has ended")

    def start_bird(self, node, text):
        """In place of the lab's own."""
        self.end_bird(node)
        path = self.write(f"{node}.conf", text)
        self.lab.spawn(node, "bird", "-f", "-c", path, "-s", f"{self.lab.directory}/{node}/bird.ctl", "-P", f"{self.directory}/{node}.pid")

    def assert_serves(self):
        """The router has both muxes as next hops, each of them watched by BFD, clients get answers, and a mux that drains gets nothing more."""
        self.lab.wait_announced(self.vip)
        for mux in "mux1", "mux2":
            eventually(lambda mux=mux: re.search(r"10\.0\.0\.1 .* Up ", self.lab.birdc(mux, "show", "bfd", "sessions")), f"BFD between the router and {mux}")
        outcome = self.lab.http(self.vip, connections=40)
        self.assertEqual((outcome["errors"], outcome["answers"]), ([], {"vm1-1": 40}))
        self.lab.anantactl("mux", "drain", "mux1")
        self.lab.wait_announced(self.vip, ["mux2"])
        self.lab.anantactl("mux", "undrain", "mux1")
        self.lab.wait_announced(self.vip)

    def test_bird_on_the_router_and_on_a_mux(self):
        self.start_bird("router1", blocks(GUIDE, "Configure the router", "bird")[0])
        self.assert_serves()
        self.start_bird("mux1", blocks(GUIDE, "Write BIRD's file yourself", "bird")[0])
        self.assert_serves()

    @lengthy
    def test_frr_on_the_router(self):
        self.end_bird("router1")
        shutil.chown(self.directory, "frr", "frr")
        path = self.write("frr.conf", blocks(GUIDE, "Configure the router", "frr")[0])
        for daemon in "zebra", "bfdd", "bgpd":
            self.lab.spawn("router1", f"/usr/lib/frr/{daemon}", "--config_file", path, "--pid_file", f"{self.directory}/{daemon}.pid", "--vty_socket",
                           self.directory, "--socket", f"{self.directory}/zserv", "--log", "stdout")
        self.assert_serves()


if __name__ == "__main__":
    unittest.main()
