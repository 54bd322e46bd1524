"""The configurations that the commands of docs/guides/routers.md print, and the guide's own file for a mux's BIRD."""

import os
import re
import tempfile
import unittest

from classes import lengthy
from guide import blocks
from harness import Labs, document, endpoint, eventually, frr

import topology  # of deploy/lab, which harness has made known

GUIDE = "docs/guides/routers.md"
SPEAKER = """router id 10.0.0.11;
protocol device {{ }}
protocol bgp {{
  local as {own_as}; neighbor 10.0.0.1 as 65000; password "..."; ttl security on; connect delay time 1; error wait time 1, 2;
  ipv4 {{ import none; export filter {{ if net = {vip}/32 then bgp_community.add((65535, 0)); accept; }}; }};
  ipv6 {{ import none; export all; }};
}}
"""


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

    def printed(self, heading, software):
        """The output of each command in a section."""
        self.write("bgp-password", "...\n")
        return [self.lab.exec("router1", "env", "-C", self.directory, "-u", "ANANTA_MANAGERS", "-u", "ANANTA_TLS", "sh", "-c",
                              command.replace("config frr", f"config {software} --password-file bgp-password")).stdout
                for command in blocks(GUIDE, heading, "sh")]

    def assert_filters(self):
        """mgr1 plays a mux, and then a host. One update carries all routes of a family, so the refused ones have arrived with the others."""
        vips, vms, foreign = ["203.0.113.64/26", "2001:db8:5::77/128"], ["10.1.77.0/24", "2001:db8:1:77::1/128"], ["192.0.2.0/24", "2001:db8::/32"]
        routes = "".join(f"protocol static {{ ipv{6 if ':' in prefix else 4}; route {prefix} unreachable; }}\n"
                         for prefix in [*vips, *vms, *foreign, f"{self.vip}/32"])
        for own_as, accepted in (topology.MUX_AS, vips), (topology.HOST_AS, vips + vms):
            path = self.write("speaker.conf", routes + SPEAKER.format(own_as=own_as, vip=self.vip))
            speaker = self.lab.spawn("mgr1", "bird", "-f", "-c", path, "-s", f"{self.directory}/speaker.ctl")
            eventually(lambda accepted=accepted: all(self.lab.next_hops("router1", prefix) for prefix in accepted), f"the router accepts {accepted}")
            self.assertEqual([prefix for prefix in vips + vms + foreign if self.lab.next_hops("router1", prefix)], accepted)
            self.assertEqual(self.lab.next_hops("router1", self.vip), ["mux1", "mux2"], "GRACEFUL_SHUTDOWN")
            speaker.terminate()
            speaker.wait()
            eventually(lambda: not self.lab.next_hops("router1", vips[0]), "the session has ended")

    def test_bird_on_the_router_and_on_a_mux(self):
        self.start_bird("router1", self.printed("Configure the router", "bird")[0])
        self.assert_serves()
        self.assert_filters()
        self.start_bird("mux1", blocks("docs/guides/bgp.md", "Write BIRD's file yourself", "bird")[0])
        self.assert_serves()
        for text in self.printed("A leaf-spine", "bird"):
            self.lab.exec("router1", "bird", "-p", "-c", self.write("other.conf", text))

    @lengthy
    def test_frr_on_the_router(self):
        self.end_bird("router1")
        frr.prepare(self.directory)
        self.write("frr.conf", self.printed("Configure the router", "frr")[0])
        for daemon in frr.DAEMONS:
            self.lab.spawn("router1", *frr.command(daemon, self.directory))
            frr.configure(daemon, self.directory)
        self.assert_serves()
        self.assert_filters()
        for text in self.printed("A leaf-spine", "frr"):
            frr.vtysh(self.directory, "--dryrun", "--inputfile", self.write("other.conf", text))


if __name__ == "__main__":
    unittest.main()
