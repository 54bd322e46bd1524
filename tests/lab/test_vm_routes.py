"""A host's routes on a leaf-spine: they outlive its programs, and follow its VMs."""

import json
import os
import pathlib
import signal
import unittest

from classes import long_tier
from harness import Labs, dip, dip6, eventually, lifecycle

import migration

PREFIXES = ("10.1.1.0/24", "2001:db8:1:1::/64")  # of host1
LEAVES = {"host1": ["leaf1", "leaf2"], "host2": ["leaf3", "leaf4"]}
FOREVER_S = 4095  # no stale route expires during a test


def dips(vm: str) -> tuple[str, str]:
    return dip(vm), dip6(vm)


class RoutesTest(unittest.TestCase):
    options: tuple[str, ...] = ("routed",)

    def setUp(self) -> None:
        self.lab = Labs.make("v", managers=1, muxes=0, hosts=2, vms=1).up("--driver", "auto", "--leaf-spine", *self.options)
        self.addCleanup(self.lab.down)
        self.site = lifecycle.Lab(self.lab.prefix)

    def configure_bgp(self, host: str, **fields: object) -> None:
        bgp = json.loads(pathlib.Path(self.lab.directory, host, "agent.json").read_text(encoding="utf-8"))["bgp"]
        self.lab.configure(host, "agent", bgp={**bgp, **fields})
        self.wait_sessions(host)

    def wait_sessions(self, host: str) -> None:
        def are_up() -> bool:
            self.assertEqual(self.site.missing_sessions(), "")
            self.assertNotRegex(self.lab.birdc(host, "show", "bfd", "sessions", check=False), " (Down|Init) ")
            self.assertEqual(self.lab.birdc(host, "show", "protocols").count("Established"), 2)
            for leaf in LEAVES[host]:
                self.assertNotIn('"stale":', self.lab.vtysh(leaf, "show bgp ipv4 json", "show bgp ipv6 json"))
            return True
        eventually(are_up, f"the sessions of {host} are up")

    def wait_hops(self, router: str, prefixes: tuple[str, ...], hops: list[str]) -> None:
        eventually(lambda: all(self.lab.next_hops(router, prefix) == hops for prefix in prefixes), f"{router} sends {prefixes} to {hops}")

    def wait_answers(self, vm: str) -> None:
        for address in dips(vm):
            eventually(lambda to=address: self.lab.exec("mgr1", "ping", "-c1", "-W1", to), f"{address} answers")


@long_tier
class Restarts(RoutesTest):
    bgp: dict[str, object] = {}

    def monitor_routes(self, router: str) -> pathlib.Path:
        log = pathlib.Path(self.lab.directory, router, "route-changes")
        log.touch()
        self.lab.spawn(router, "sh", "-c", f"exec ip monitor route >> {log}")

        def listens() -> bool:
            self.lab.exec(router, "ip", "-batch", "-", stdin="route add blackhole 192.0.2.1 table 9\nroute flush table 9\n")
            return log.stat().st_size > 0
        eventually(listens, "the monitor listens")
        return log

    def as_paths(self, vm: str) -> list[str]:
        shown = [json.loads(self.lab.vtysh(leaf, f"show bgp ipv4 {dip(vm)}/32 json")) for leaf in LEAVES["host1"]]
        return [min((path["aspath"]["string"] for path in route["paths"]), key=len) for route in shown]

    def interrupt(self, program: str, number: signal.Signals) -> None:
        process = self.site.process(self.site.node("host1"), program)
        if number == signal.SIGSTOP:
            os.close(process.signal(number))  # Lab.kill would also stop the watchdog
        else:
            self.site.kill(self.site.node("host1"), number, program)
        for leaf in LEAVES["host1"]:
            eventually(lambda at=leaf: '"stale":' in self.lab.vtysh(at, "show bgp ipv4 json"), f"{leaf} keeps the routes after {number.name} of {program}")
        if number == signal.SIGSTOP:
            os.close(process.signal(signal.SIGCONT))
        else:
            self.lab.start("host1", program)

    def test_no_route_is_withdrawn_when_the_agent_or_bird_stops_crashes_or_hangs(self) -> None:
        self.lab.configure("host1", "agent", watchdog_ms=60000)
        self.configure_bgp("host1", restart_s=FOREVER_S, **self.bgp)
        self.lab.lab("migrate", "vm2-1", "host1")
        self.lab.wait_saved("host1")
        routes = (*PREFIXES, *dips("vm2-1"))
        self.wait_hops("spine1", routes, LEAVES["host1"])
        paths = self.as_paths("vm2-1")
        logs = [self.monitor_routes(leaf) for leaf in LEAVES["host1"]]
        for program in "ananta-agent", "bird":
            for number in signal.SIGTERM, signal.SIGKILL, signal.SIGSTOP:
                self.interrupt(program, number)
                self.wait_sessions("host1")
                self.wait_answers("vm2-1")
                changes = "".join(log.read_text(encoding="utf-8") for log in logs)
                self.assertEqual(self.as_paths("vm2-1"), paths, "a longer path would make one leaf prefer the stale route of the other")
                for route in (*routes, self.site.node("host1").address):
                    self.assertNotIn(f"Deleted {route} ", changes, f"{number.name} of {program}")


class UnnumberedRestarts(Restarts):
    options = ("unnumbered", "--driver", "af_xdp")


class RestartsWithoutBfd(Restarts):
    options = ("segment",)
    bgp = {"bfd": False}


@long_tier
class Moves(RoutesTest):
    def lose_host(self, vm: str, new_host: str) -> None:
        """The VM's agent dies and leaves its routes behind. The VM starts on another host."""
        move = migration.Migration(self.site, self.site.node(vm), self.site.node(new_host))
        self.lab.kill(move.source.name)
        move.switch()
        for address in dips(vm):
            arguments = ("vm", "start", vm, new_host, "--dip", address, "--interface", move.after.interface.peer, "--mac", self.lab.mac(vm))
            eventually(lambda words=arguments: self.lab.anantactl(*words), "the VM may start")
        self.wait_hops("spine1", dips(vm), LEAVES[new_host])
        old_leaf = LEAVES[move.source.name][0]
        self.wait_hops(old_leaf, dips(vm), ["spine1", "spine2"])
        self.assertIn('"stale":', self.lab.vtysh(old_leaf, f"show bgp ipv4 {dip(vm)}/32 json"))
        self.wait_answers(vm)

    def test_only_a_vm_away_from_home_has_its_own_route(self) -> None:
        self.configure_bgp("host1", restart_s=30)
        for host, hops, n_displaced in ("host2", LEAVES["host2"], 1), ("host1", [], 0):
            self.lab.lab("migrate", "vm1-1", host)
            self.wait_hops("spine1", dips("vm1-1"), hops)
            self.wait_answers("vm1-1")
            self.wait_hops("spine1", PREFIXES, LEAVES["host1"])
            self.assertEqual(self.lab.counters("host", "host2")["vms_displaced"], n_displaced)

    def test_a_file_that_names_its_interface_announces_a_prefix_only_while_a_vm_uses_it(self) -> None:
        self.lab.configure("host1", "agent", routes={"interface": "ananta-routes", "prefixes": ["10.1.9.0/24"]})
        self.wait_hops("spine1", dips("vm1-1"), LEAVES["host1"])
        self.assertEqual(self.lab.next_hops("leaf1", "10.1.9.0/24"), [])

    def test_a_vm_that_goes_home_beats_its_stale_route(self) -> None:
        self.configure_bgp("host2", restart_s=FOREVER_S)
        migration.Migration(self.site, self.site.node("vm1-1"), self.site.node("host2")).run()
        self.wait_hops("spine1", dips("vm1-1"), LEAVES["host2"])
        self.lose_host("vm1-1", "host1")

    def test_a_new_host_beats_a_stale_route_and_a_saved_state(self) -> None:
        self.lab.configure("host1", "agent", routes={"interface": "ananta-routes"})
        for host in LEAVES:
            self.configure_bgp(host, restart_s=FOREVER_S)
        self.wait_hops("spine1", dips("vm1-1"), LEAVES["host1"])
        self.lab.wait_saved("host1")
        self.lose_host("vm1-1", "host2")
        self.lab.kill("mgr1")
        self.lab.exec("host1", "ip", "-batch", "-", stdin="link add vm1 up type veth peer name twin\nlink set twin up\n")
        self.lab.start("host1")
        self.wait_sessions("host1")
        eventually(lambda: " ".join(11 * ["65002"]) in self.lab.vtysh("leaf1", f"show bgp ipv4 {dip('vm1-1')}/32"), "host1 announces its saved state")
        self.wait_hops("leaf1", dips("vm1-1"), ["spine1", "spine2"])

    def test_neither_a_dead_link_nor_a_stopped_agent_keeps_its_routes(self) -> None:
        self.configure_bgp("host1", restart_s=FOREVER_S)
        self.configure_bgp("host2", restart_s=2)
        self.wait_hops("spine1", PREFIXES, LEAVES["host1"])
        self.lab.cut("host1", "leaf1", silent=True)
        self.wait_hops("spine1", PREFIXES, ["leaf2"])
        self.lab.birdc("host1", "disable", "peer_leaf2", '"maintenance"')
        self.lab.kill("host2", "TERM")
        self.wait_hops("spine1", (*PREFIXES, "10.1.2.0/24"), [])


@long_tier
class WithoutGracefulRestart(RoutesTest):
    def test_hosts_do_not_prepend_until_their_files_name_the_restart_time(self) -> None:
        def path() -> str:
            return str(json.loads(self.lab.vtysh("leaf1", f"show bgp ipv4 {dip('vm1-1')}/32 json"))["paths"][0]["aspath"]["string"])

        self.lab.anantactl("settings", "set", "hosts.graceful_restart=off", "--wait")
        self.lab.configure("host1", "agent", routes={"interface": "ananta-routes", "prefixes": ["10.1.9.0/24"]})
        self.wait_hops("spine1", dips("vm1-1"), LEAVES["host1"])
        self.assertEqual(path().split().count("65002"), 1)
        self.assertEqual(self.lab.next_hops("leaf1", "10.1.9.0/24"), [])
        self.lab.kill("host1", "TERM")
        self.assertNotIn("bgp-graceful-restart", self.lab.log("host1"))
        self.lab.start("host1")
        self.configure_bgp("host1", restart_s=30)
        self.wait_hops("leaf1", ("10.1.9.0/24", dip("vm1-1")), ["host1"])
        self.assertGreater(path().split().count("65002"), 1)
