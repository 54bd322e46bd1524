"""What muxes find out of the paths to their hosts: by the probes that they send as they send tenants' packets."""

import contextlib
import re

from harness import LabTest, endpoint, eventually

VMS = ["vm1-1", "vm2-1", "vm3-1"]
REACHED = {"ipv4": "reached", "ipv6": "reached"}


class PathsTest(LabTest):
    def paths(self, mux="mux1"):
        """Of the hosts that the mux names because it does not reach them."""
        return {row.pop("host"): row for row in self.lab.ask("mux", "show", mux)["hosts_not_reached"]}

    def wait_path(self, host, state):
        for mux in self.lab.all_muxes():
            eventually(lambda mux=mux: self.paths(mux).get(host, REACHED) == state, f"{mux} finds the path to {host} {state}")

    def wait_answers(self):
        answered = self.lab.counters("mux", "mux1")["host_probes_answered"]
        eventually(lambda: self.lab.counters("mux", "mux1")["host_probes_answered"] > answered + 6, "every host has answered")

    @contextlib.contextmanager
    def dropped(self, match):
        """Packets between nodes that match are lost on the fabric."""
        table = "bridge broken"
        self.lab.exec("fabric", "nft", f"table {table} {{ chain c {{ type filter hook forward priority 0; {match} drop; }}; }}")
        try:
            yield
        finally:
            self.lab.exec("fabric", "nft", f"delete table {table}")

    def test_what_breaks_is_told_apart(self):
        self.apply(endpoint(VMS))
        self.lab.spawn("client1", "sh", "-c", f"while sleep 0.2; do curl -s -o /dev/null --max-time 1 http://{self.vip}/; done")
        broken = {
            'oifname "host2" ip protocol 4': {"ipv4": "silent", "ipv6": "reached"},
            'oifname "host2" meta length > 1400': {"ipv4": "small-only", "ipv6": "small-only"},
            'oifname "host2" ip daddr 10.1.2.0/24': {"ipv4": "host-only", "ipv6": "reached"},
        }
        for match, state in broken.items():
            with self.subTest(match), self.dropped(match):
                self.wait_path("host2", state)
                shown = self.lab.anantactl("mux", "show", "mux1").stdout
                self.assertRegex(shown, rf"host2 +{state['ipv4']} +{state['ipv6']}")
                if state["ipv4"] == "small-only":
                    cause = r"from mux\d .* to host2 .*: packets of 1,5\d0 bytes do not arrive, small ones do"  # of the family that is found out first
                    eventually(lambda cause=cause: any(re.match(cause, e["cause"]) for e in self.lab.ask("events") if e["what"] == "paths-broken"),
                               "an event names both ends and the size")
            self.wait_path("host2", REACHED)
            eventually(lambda: self.host("host2")["reach"] == "reached", "the leader has heard so, too")

    def test_a_dead_host_is_told_from_one_that_only_managers_do_not_reach(self):
        self.wait_path("host2", REACHED)
        with self.dropped('iifname "host2" tcp dport 7400'):
            eventually(lambda: self.host("host2")["state"] != "ready", "the managers miss host2")
            self.wait_answers()
            self.assertNotIn("host2", self.paths())
        self.lab.partition("host2")
        self.wait_path("host2", {"ipv4": "silent", "ipv6": "silent"})
        self.assertEqual(self.lab.counters("mux", "mux1")["hosts_silent"], 1)
        self.lab.heal("host2")
        self.wait_path("host2", REACHED)

    def test_a_host_is_still_probed_when_the_dip_that_it_named_has_left(self):
        self.wait_answers()
        for vm in ("vm2-1", "vm2-2"):
            self.addCleanup(self.lab.attach, vm)
            self.lab.detach(vm)
        with self.dropped('oifname "host2" ip protocol 4'):
            self.wait_path("host2", {"ipv4": "silent", "ipv6": "reached"})
        self.wait_path("host2", REACHED)

    def test_a_lossy_host_is_a_finding_while_it_lasts(self):
        def lossy():
            return [(f["what"], f["object"]) for f in self.lab.ask("status", check=False)["findings"] if f["what"].endswith("-lossy")]

        with self.dropped('oifname "host2" ip protocol 4 numgen random mod 5 0'):
            eventually(lambda: lossy() == [("host-lossy", "host host2")], "status blames host2")
        eventually(lambda: not lossy(), "the finding ends")
        eventually(lambda: {"path-lossy", "path-lossy-over"} <= {e["what"] for e in self.lab.ask("events")}, "both are events")

    def host(self, name):
        return next(row for row in self.lab.ask("host", "list") if row["name"] == name)
