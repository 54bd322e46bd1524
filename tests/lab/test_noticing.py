"""How long failures go unnoticed: from the failure to the last packet that went where nobody answers any more.

The moment of a failure is that of the last packet which the dead one still handled, seen at the router; so neither the time that the
test needs to kill nor the load that makes it visible counts.
"""

import contextlib
import json
import os
import re
import signal
import statistics
import subprocess
import time

from classes import lengthy, long_tier, sharp
from harness import TOOLS, LabTest, dip, document, endpoint, eventually

VMS = ["vm1-1", "vm2-1", "vm3-1"]
UDP_PORT = 5300
HOG_SECONDS = float(os.environ.get("ANANTA_HOG_SECONDS", "10"))
NEW_VIPS = int(os.environ.get("ANANTA_NEW_VIPS", "8"))
PROBE = {"type": "tcp", "interval_ms": 200, "timeout_ms": 150, "up": 2, "down": 2}
STEADY_PROBE = {**PROBE, "interval_ms": 1500, "timeout_ms": 1500}


class Sightings:
    """What passes the router's uplink, by tools/sightings.py; read once it has ended."""

    def __init__(self, lab):
        self.child = lab.spawn("router1", "python3", f"{TOOLS}/sightings.py", "eth0")
        assert self.child.stdout.readline() == "ready\n"

    def end(self):
        self.child.send_signal(signal.SIGTERM)
        self.seen = json.loads(self.child.communicate(timeout=30)[0])
        return self

    def first(self, key):
        return self.seen[key][1]

    def last(self, key):
        return self.seen[key][2]

    def last_of(self, pattern):
        """The last packet of any kind that the pattern matches."""
        return max(entry[2] for key, entry in self.seen.items() if re.fullmatch(pattern, key))


class NoticingTest(LabTest):
    figures = {}

    def report(self, what, seconds, at_most):
        print(f"\n  {what}: {seconds * 1000:.0f} ms (at most {at_most * 1000:.0f})", end="", flush=True)
        self.assertLessEqual(seconds, at_most, what)

    def mac(self, node):
        """What the neighbours see of a node that a DPDK program serves."""
        kinds = {"mux": 3, "host": 4}
        kind, number = re.fullmatch(r"([a-z]+)(\d+)", node).groups()
        return f"02:a0:{kinds[kind]:02x}:{int(number):02x}:00:00"

    def pid(self, node):
        return self.lab.status()[node]["programs"][0]["pid"]

    def serve_udp(self):
        for vm in VMS:
            self.lab.serve(vm, "udp-echo", UDP_PORT, vm)
        self.apply(endpoint(VMS), endpoint(VMS, port=UDP_PORT, dip_port=UDP_PORT, protocol="udp", name="udp"))

    @contextlib.contextmanager
    def stream(self, *more):
        """Datagrams to the VIP from many ports beside the body, which gets a dict that holds the outcome afterwards."""
        child = self.lab.spawn("client1", "python3", f"{TOOLS}/stream.py", f"{self.vip}:{UDP_PORT}", "--seconds", 60, *more)
        assert child.stdout.readline() == "ready\n"
        outcome = {}
        yield outcome
        child.send_signal(signal.SIGTERM)
        outcome.update(json.loads(child.communicate(timeout=30)[0]))

    @contextlib.contextmanager
    def attempts(self, *more):
        """Connections to the VIP, one every few milliseconds, likewise."""
        child = self.lab.spawn("client1", "python3", f"{TOOLS}/attempts.py", f"{self.vip}:80", "--seconds", 60, *more)
        assert child.stdout.readline() == "ready\n"
        outcome = {}
        yield outcome
        child.send_signal(signal.SIGTERM)
        outcome.update(json.loads(child.communicate(timeout=30)[0]))

    def states(self, kind):
        return {row["name"]: row["state"] for row in self.lab.ask(kind, "list")}

    def events(self):
        return self.lab.ask("events")

    def wait_event(self, what, object_text, after_seq=0):
        return eventually(lambda: next((e for e in self.events() if e["seq"] > after_seq and e["what"] == what and e["object"] == object_text), None),
                          f"the event {what} {object_text}")

    def bgp_states(self):
        """Of each BGP session of the router its state: "Established", "Connect", ..."""
        return {words[0]: words[-1] for words in map(str.split, self.lab.birdc("router1", "show", "protocols").splitlines()) if words[1:2] == ["BGP"]}

    def bgp_changes(self):
        """What the router's BIRD said of each session that came or went, by BFD or otherwise."""
        return [line for line in self.lab.log_tail("router1", 1000) if re.search("mux[0-9]+: State changed", line)]

    def last_seq(self):
        return max([e["seq"] for e in self.events()], default=0)


class Muxes(NoticingTest):
    def without_mux1(self, fail):
        """Seconds from the last packet that mux1 forwarded to the last one that the router sent to it."""
        self.serve_udp()
        seen = Sightings(self.lab)
        with self.stream("--rate", 2000):
            time.sleep(1)  # of traffic before
            fail()
            self.lab.wait_announced(self.vip, ["mux2"])
            time.sleep(0.5)  # of traffic after
        seen.end()
        return max(0, seen.last(f"out {self.mac('mux1')} {self.vip}") - seen.last(f"inner 10.0.0.31 {self.vip}"))

    @sharp
    def test_a_mux_that_is_killed_gets_no_more_packets(self):
        pid = self.pid("mux1")
        self.report("mux process killed", self.without_mux1(lambda: os.kill(pid, signal.SIGKILL)), 0.1)

    @sharp
    def test_a_mux_that_hangs_gets_no_more_packets_and_is_ended(self):
        pid = self.pid("mux1")
        seconds = self.without_mux1(lambda: os.kill(pid, signal.SIGSTOP))
        self.report("mux process hung", seconds, 1.0)
        eventually(lambda: self.lab.status()["mux1"]["programs"][0]["state"] == "dead", "the watchdog ends mux1", 3)

    @sharp
    def test_a_mux_whose_machine_is_gone_gets_no_more_packets(self):
        self.report("mux machine gone", self.without_mux1(lambda: self.lab.partition("mux1")), 0.4)

    @sharp
    def test_draining_a_mux_loses_nothing(self):
        self.serve_udp()
        with self.stream("--rate", 2000) as outcome:
            time.sleep(0.5)
            self.lab.anantactl("mux", "drain", "mux1", "--wait", "--timeout", "20")
            self.assertEqual(self.states("mux")["mux1"], "drained")
            self.assertEqual(self.lab.routes(self.vip), ["mux2"])
            self.lab.anantactl("mux", "undrain", "mux1")
            self.lab.wait_announced(self.vip)
            time.sleep(0.5)
        print(f"\n  mux drained and back: {len(outcome['lost'])} of {outcome['sent']} packets lost", end="")
        self.assertGreater(outcome["sent"], 3000)
        self.assertEqual(outcome["lost"], [])

    def test_a_drained_mux_stays_so_over_its_restart(self):
        self.apply(endpoint(VMS))
        self.addCleanup(lambda: self.lab.anantactl("mux", "undrain", "mux1", check=False))
        self.lab.anantactl("mux", "drain", "mux1", "--wait", "--timeout", "20")
        self.lab.kill("mux1")
        self.lab.start("mux1")
        eventually(lambda: self.states("mux")["mux1"] == "drained", "mux1 is drained again")
        self.assertEqual(self.lab.routes(self.vip), ["mux2"])
        self.lab.anantactl("mux", "undrain", "mux1")
        self.lab.wait_announced(self.vip)

    def test_the_last_mux_is_not_drained(self):
        self.addCleanup(lambda: self.lab.anantactl("mux", "undrain", "mux1", check=False))
        self.lab.anantactl("mux", "drain", "mux1")
        refused = self.lab.anantactl("mux", "drain", "mux2", check=False)
        self.assertEqual(refused.returncode, 1, refused.stderr)
        self.assertIn("the last one that is not drained", refused.stderr)

    @sharp
    def test_stopping_a_mux_loses_nothing(self):
        self.serve_udp()
        with self.stream("--rate", 2000) as outcome:
            time.sleep(0.5)
            self.lab.kill("mux1", "TERM")
            self.lab.wait_announced(self.vip, ["mux2"])
            time.sleep(0.5)
        self.assertGreater(outcome["sent"], 1000)
        self.assertEqual(outcome["lost"], [])


class Health(NoticingTest):
    def probed(self, vms=VMS, **more):
        return {**endpoint(vms), "probe": {**STEADY_PROBE, **more}}

    def health(self):
        return {row["vm"]: row["health"] for row in self.lab.ask("dip", "list") if row["dip"] == dip(row["vm"])}

    def start_downloads(self, n):
        """Downloads that have begun: their connections are established."""
        downloads = [self.lab.start_download(self.vip) for _ in range(n)]
        eventually(lambda: len(self.lab.exec("client1", "ss", "-Hnt", "state", "established", "dst", self.vip).stdout.splitlines()) == n,
                   f"{n} downloads have begun")
        return downloads

    @sharp
    def test_a_service_that_dies_gets_no_more_connections(self):
        self.apply(self.probed(**PROBE))
        pid = self.pid("vm2-1")
        with self.attempts() as outcome:
            time.sleep(0.5)
            died = time.time()
            os.kill(pid, signal.SIGKILL)
            eventually(lambda: self.health()["vm2-1"] == "unhealthy", "vm2-1 is unhealthy")
            time.sleep(1)
        failed = [begun for begun, _, _ in outcome["failed"]]
        self.assertGreater(len(failed), 0, "the failure was not to be seen")
        self.report("VM's service dies", max(failed) - died, 0.7)
        self.lab.start("vm2-1")
        eventually(lambda: self.health()["vm2-1"] == "healthy", "vm2-1 is healthy again")
        eventually(lambda: "vm2-1" in self.lab.http(self.vip, 60)["answers"], "vm2-1 gets connections again")

    def test_http_probes_want_the_expected_status(self):
        self.apply(self.probed(type="http", path="/nothing-there"))
        eventually(lambda: [self.health()[vm] for vm in VMS] == ["unhealthy"] * 3, "404 is no success")
        cause = next(row for row in self.lab.ask("dip", "list") if row["dip"] == dip("vm1-1"))["unhealthy"][0]["cause"]
        self.assertIn("404", cause)
        self.lab.apply(document(self.vip, self.probed(type="http", path="/nothing-there", expect="400-499")))
        eventually(lambda: [self.health()[vm] for vm in VMS] == ["healthy"] * 3, "404 is expected now")

    def test_all_down_sends_to_all(self):
        self.apply(self.probed(port=8099))  # nobody listens there, but the service is well
        eventually(lambda: [self.health()[vm] for vm in VMS] == ["unhealthy"] * 3, "all are unhealthy")
        self.assert_answers(self.lab.http(self.vip, 60), VMS, 60)
        self.wait_event("all-down", f"{self.vip} tcp 80")

    def test_all_down_refuses_when_the_vip_says_so(self):
        self.addCleanup(lambda: self.lab.anantactl("vip", "delete", self.vip, check=False))
        self.lab.apply({**document(self.vip, self.probed()), "when_all_down": "refuse"})
        self.lab.wait_announced(self.vip)
        [old] = self.start_downloads(1)
        for vm in VMS:  # nobody new gets in, who is there stays
            self.lab.exec(vm, "nft", "add table ip deaf; add chain ip deaf in { type filter hook input priority 0; }; "
                          "add rule ip deaf in tcp dport 8080 tcp flags syn drop")
            self.addCleanup(lambda vm=vm: self.lab.exec(vm, "nft", "delete table ip deaf"))
        eventually(lambda: [self.health()[vm] for vm in VMS] == ["unhealthy"] * 3, "all are unhealthy")
        refused = eventually(lambda: (lambda errors: errors if all("Refused" in e for e in errors) else None)(self.lab.http(self.vip, 20)["errors"]),
                             "connections are refused")
        self.assertEqual(len(refused), 20)
        self.assertEqual(self.lab.checksum_of(old), self.lab.big_checksum())

    def test_an_established_connection_survives_bad_health(self):
        self.apply(self.probed(["vm1-1", "vm2-1"]))
        downloads = self.start_downloads(4)
        self.lab.exec("vm1-1", "nft", "add table ip deaf; add chain ip deaf in { type filter hook input priority 0; }; "
                      "add rule ip deaf in tcp dport 8080 tcp flags syn drop")
        self.addCleanup(lambda: self.lab.exec("vm1-1", "nft", "delete table ip deaf"))
        eventually(lambda: self.health()["vm1-1"] == "unhealthy", "vm1-1 is unhealthy")
        self.assert_answers(self.lab.http(self.vip, 40), ["vm2-1"], 40)
        self.assertEqual({self.lab.checksum_of(download) for download in downloads}, {self.lab.big_checksum()})


@lengthy
class Hosts(NoticingTest):
    def gone(self):
        return {row["vm"] for row in self.lab.ask("dip", "list") if row["health"] == "host-gone"}

    def wait_for_muxes_to_reach_all(self):
        eventually(lambda: not any(self.lab.counters("mux", mux)["hosts_avoided"] for mux in self.lab.all_muxes()), "no mux avoids a host")

    @contextlib.contextmanager
    def cut_off_together(self, *hosts):
        """The managers judge hosts together only if they fail within a second. Two calls of partition() can take longer, so one command cuts off all."""
        ports = ", ".join(f'"{host}"' for host in hosts)
        rules = f"iifname {{ {ports} }} drop; oifname {{ {ports} }} drop;"
        self.lab.exec("fabric", "nft", f"table bridge together {{ chain c {{ type filter hook forward priority 0; {rules} }}; }}")
        try:
            yield
        finally:
            self.lab.exec("fabric", "nft", "delete table bridge together")

    @sharp
    def test_a_host_that_is_gone_gets_no_more_connections(self):
        self.apply(endpoint(VMS))
        seen = Sightings(self.lab)
        with self.attempts("--patience", 0.4):
            time.sleep(1)
            self.lab.partition("host3")
            eventually(lambda: {"vm3-1", "vm3-2"} <= self.gone(), "host3 is gone")
            time.sleep(1)
        seen.end()
        # New connections of the VIP; those that were under way may send to the old place for longer.
        self.report("host gone", seen.last_of(rf"ipip 10\.0\.0\.3\d {re.escape(dip('vm3-1'))}") - seen.last(f"in {self.mac('host3')} {self.vip}"), 3.0)
        self.assert_answers(self.lab.http(self.vip, 60), ["vm1-1", "vm2-1"], 60)
        self.lab.heal("host3")
        eventually(lambda: not self.gone(), "host3 is back")
        eventually(lambda: "vm3-1" in self.lab.http(self.vip, 60)["answers"], "vm3-1 gets connections again")

    def test_many_hosts_gone_at_once_are_not_marked(self):
        self.apply(endpoint(VMS))
        after = self.last_seq()
        with self.cut_off_together("host2", "host3"):
            self.wait_event("fail-static", "hosts", after)
            self.assertEqual(self.gone(), set())
            eventually(lambda: self.lab.http(self.vip, 60, timeout=2)["answers"] == {"vm1-1": 60}, "the muxes avoid the others by themselves")
        self.wait_event("fail-static-over", "hosts", after)
        eventually(lambda: self.lab.is_well(), "all hosts are back")
        self.wait_for_muxes_to_reach_all()
        self.assert_answers(self.lab.http(self.vip, 60), VMS, 60)

    def test_the_last_dips_of_an_endpoint_stay(self):
        self.apply(endpoint(["vm3-1", "vm3-2"]))
        self.lab.partition("host3")
        eventually(lambda: {"vm3-1", "vm3-2"} <= self.gone(), "host3 is gone")
        self.wait_event("fail-static-endpoint", f"{self.vip} tcp 80")
        self.lab.heal("host3")
        eventually(lambda: not self.gone(), "host3 is back")
        self.assert_answers(self.lab.http(self.vip, 40), ["vm3-1", "vm3-2"], 40)


class Managers(NoticingTest):
    def has_saved(self, mux):
        shown = self.lab.ask("mux", "show", mux)
        return shown["counters"]["saved_version"] == shown["version"]

    @sharp
    def test_a_vip_is_applied_soon_after_the_death_of_the_leader(self):
        leader = self.lab.leader()
        other = next(node for node in self.lab.status() if node.startswith("mgr") and node != leader)
        pid = self.pid(leader)
        text = json.dumps(document(self.vip, endpoint(VMS)))
        self.addCleanup(lambda: self.lab.anantactl("vip", "delete", self.vip, check=False))
        died = time.monotonic()
        os.kill(pid, signal.SIGKILL)
        while self.lab.apply(text, node=other, check=False).returncode != 0:
            self.assertLess(time.monotonic() - died, 20)
        self.report("leader killed, until the next vip apply succeeds", time.monotonic() - died, 1.5)
        self.wait_event("leader-elected", f"manager {self.lab.leader()[3:]}")

    @sharp
    def test_muxes_and_agents_start_from_their_last_state_while_no_manager_lives(self):
        self.apply(endpoint(VMS))
        for mux in self.lab.all_muxes():
            eventually(lambda mux=mux: self.has_saved(mux), f"{mux} has saved what it serves")
        self.lab.wait_saved("host2")
        managers = [node for node in self.lab.status() if node.startswith("mgr")]
        for node in managers:
            self.lab.kill(node)
        with self.attempts("--patience", 2) as outcome:
            for node in ("mux1", "host2", "mux2"):
                self.lab.kill(node)
                self.lab.start(node)
                self.lab.wait_announced(self.vip)
        # What was under way through the agent that was killed may be lost, and no more.
        self.assertGreater(outcome["n"], 500)
        self.assertLess(len(outcome["failed"]), outcome["n"] / 10)
        self.assert_answers(self.lab.http(self.vip, 120), VMS, 120)
        for node in managers:
            self.lab.start(node)
        eventually(self.lab.is_well, "all is well again")
        self.assert_answers(self.lab.http(self.vip, 60), VMS, 60)

    @sharp
    def test_a_new_vip_is_served_by_all_muxes_at_once(self):
        took = []
        vips = [f"203.0.113.{n}" for n in range(250 - NEW_VIPS, 250)]
        self.addCleanup(lambda: [self.lab.anantactl("vip", "delete", vip, check=False) for vip in vips])
        for vip in vips:
            seen = Sightings(self.lab)
            knock = self.lab.spawn("client1", "python3", f"{TOOLS}/stream.py", f"{vip}:{UDP_PORT}", "--seconds", 20, "--rate", 1000)
            self.assertEqual(knock.stdout.readline(), "ready\n")
            done = self.lab.apply(document(vip, endpoint(VMS, port=UDP_PORT, protocol="udp")))
            applied = time.time()
            self.lab.wait_announced(vip)
            time.sleep(0.1)
            knock.send_signal(signal.SIGTERM)
            seen.end()
            took.append(max(seen.first(f"inner 10.0.0.3{n} {vip}") for n in (1, 2)) - applied)
            knock.communicate(timeout=30)
            self.assertEqual(done.returncode, 0)
        took.sort()
        median, worst = statistics.median(took), took[-1]
        print(f"\n  VIP applied, until the first packet got through all muxes, of {NEW_VIPS}: "
              f"median {median * 1000:.0f} ms (at most 50), worst {worst * 1000:.0f} ms (at most 500)", end="")
        self.assertLessEqual(median, 0.05)
        self.assertLessEqual(worst, 0.5)

    @long_tier
    def test_nothing_flaps_while_the_processors_are_busy(self):
        self.apply({**endpoint(VMS), "probe": PROBE})
        eventually(self.lab.is_well, "all is well")
        after = self.last_seq()
        bgp = self.bgp_changes()
        hogs = [subprocess.Popen(["timeout", str(HOG_SECONDS), "sh", "-c", "while :; do :; done"]) for _ in range(2)]
        for hog in hogs:
            hog.wait()
        quiet = [e for e in self.events() if e["seq"] > after]
        print(f"\n  {HOG_SECONDS:.0f} s of two busy loops: {len(quiet)} events", end="")
        self.assertEqual(quiet, [])
        self.assertEqual(self.bgp_changes(), bgp)

