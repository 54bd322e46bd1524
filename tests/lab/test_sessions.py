"""What the end and the start of a mux or an agent do to its BGP and BFD sessions at the router."""

import json
import os
import pathlib
import re
import unittest

from classes import long_tier
from harness import Lab, Labs, dip, eventually

FOREVER_S = 3600
SLOW_BFD = {"interval_ms": 1000, "multiplier": 250}


def configure_router(lab: Lab, pattern: str, replacement: str) -> None:
    path = pathlib.Path(lab.directory, "router1", "bird.conf")
    text, n = re.subn(pattern, replacement, path.read_text(encoding="utf-8"))
    assert n > 0, f"the router's file has no {pattern}"
    path.write_text(text, encoding="utf-8")
    lab.birdc("router1", "configure")


def help_graceful_restarts(lab: Lab) -> None:
    """Sets the router up as docs/guides/vm-routes.md says."""
    configure_router(lab, r"(protocol bgp host[^}]*)graceful restart off;\s*bfd on", r"\1bfd graceful")


def configure_bgp(lab: Lab, node: str, **fields: object) -> None:
    program = "mux" if node.startswith("mux") else "agent"
    bgp = json.loads(pathlib.Path(lab.directory, node, f"{program}.json").read_text(encoding="utf-8"))["bgp"]
    lab.configure(node, program, bgp={**bgp, **fields})


def wait_session(lab: Lab, node: str) -> None:
    """Until both ends have the session, with its BFD."""
    def is_up() -> bool:
        if re.search(" (Down|Init) ", lab.birdc(node, "show", "bfd", "sessions", check=False)):
            return False
        return "Established" in lab.birdc(node, "show", "protocols") and "Established" in lab.birdc("router1", "show", "protocols", node)
    eventually(is_up, f"the session of {node} is up")


@long_tier
class Sessions(unittest.TestCase):
    """The site has `hosts.graceful_restart` off, so a host restarts gracefully only if its file says so. No timer expires during a test."""

    def setUp(self) -> None:
        self.lab = Labs.make("e", managers=1, muxes=1, hosts=1, vms=1).up("--host-bgp")
        self.addCleanup(self.lab.down)
        self.lab.anantactl("settings", "set", "hosts.graceful_restart=off", "--wait")
        configure_router(self.lab, r"hold time \d+", f"hold time {FOREVER_S}")
        help_graceful_restarts(self.lab)

    def has_route(self) -> bool:
        return dip("vm1-1") in self.lab.birdc("router1", "show", "route", "protocol", "host1", check=False)

    def end_in_each_way(self, node: str, **fields: object) -> None:
        for bfd in SLOW_BFD, False:
            configure_bgp(self.lab, node, hold_s=FOREVER_S, bfd=bfd, **fields)
            for signal_name in "TERM", "KILL":
                wait_session(self.lab, node)
                self.lab.kill(node, signal_name)
                eventually(lambda: "Established" not in self.lab.birdc("router1", "show", "protocols", node),
                           f"the router ends the session after SIG{signal_name}, with bfd={bfd}")
                if node == "host1":
                    eventually(lambda: self.has_route() == bool(fields.get("restart_s")), "only a graceful restart keeps the route")
                self.lab.start(node)
            wait_session(self.lab, node)

    def test_a_mux_leaves_no_session_behind(self) -> None:
        self.end_in_each_way("mux1")

    def test_an_agent_that_follows_the_setting_leaves_no_session_behind(self) -> None:
        self.end_in_each_way("host1")

    def test_an_agent_without_graceful_restart_leaves_no_session_behind(self) -> None:
        self.end_in_each_way("host1", restart_s=0)

    def test_an_agent_with_graceful_restart_leaves_only_its_routes_behind(self) -> None:
        self.end_in_each_way("host1", restart_s=FOREVER_S)

    def test_an_agent_that_starts_slowly_keeps_its_routes(self) -> None:
        """A session that opened before the agent has set its routes would make the router flush those that it has kept."""
        def count_attempts() -> int:
            return pathlib.Path(self.lab.directory, "host1", "bird.log").read_text(encoding="utf-8").count("Connecting to")

        self.lab.wait_saved("host1")
        configure_bgp(self.lab, "host1", hold_s=FOREVER_S, bfd=SLOW_BFD, restart_s=FOREVER_S)
        wait_session(self.lab, "host1")
        eventually(self.has_route, "the router has the VM's route")
        self.lab.kill("host1", "TERM")
        self.lab.birdc("host1", "debug", "all", "{ events }")
        state_dir = json.loads(pathlib.Path(self.lab.directory, "host1", "agent.json").read_text(encoding="utf-8"))["state_dir"]
        pipe = pathlib.Path(state_dir, "deferred")  # the agent reads this file after it has opened its uplink
        pipe.unlink(missing_ok=True)
        os.mkfifo(pipe)
        self.lab.start("host1")
        eventually(lambda: count_attempts() >= 3 or not self.has_route(), "BIRD has tried to open the session")
        self.assertTrue(self.has_route())
        with pipe.open("wb"):
            pipe.unlink()
        wait_session(self.lab, "host1")
        self.assertTrue(self.has_route())


@long_tier
class RoutedLinks(unittest.TestCase):
    def test_the_watchdog_of_a_mux_reaches_both_routers(self) -> None:
        lab = Labs.make("e", managers=1, muxes=1, hosts=1, vms=1).up("--driver", "auto", "--leaf-spine", "unnumbered")
        self.addCleanup(lab.down)
        eventually(lambda: lab.birdc("mux1", "show", "bfd", "sessions").count(" Up ") == 2, "BFD is up")
        lab.kill("mux1")
        eventually(lambda: "routers_told=2 of=2" in lab.log("mux1"), "the watchdog sends on both links")
