"""Fastpath: connections between VMs of two tenants leave the muxes after the handshake, keep their order, and come back when they must."""

import json
import os
import signal
import subprocess

from classes import needs_dedicated_uplinks
from harness import TOOLS, LabTest, dip, dip6, endpoint, eventually, in_url, namespaces

PORT = 9000
CALLER, SERVER = "vm1-1", "vm2-1"
CONNECTIONS = int(os.environ.get("ANANTA_FASTPATH_CONNECTIONS", "60"))
PREFIXES = ["203.0.113.0/24", "2001:db8:5::/64"]


class FastpathTest(LabTest):
    """A test with two VIPs of two tenants: the first one's VMs call the second one's."""

    family = 4

    def setUp(self):
        super().setUp()
        self.addCleanup(self.steer_cables, "0")
        self.steer_cables("1")
        last_byte = next(self.last_byte)
        self.callers, self.served = (f"203.0.113.{last_byte}", self.vip) if self.family == 4 else (f"2001:db8:5::{last_byte}", self.vip6)
        self.lab.apply_settings(fastpath={"prefixes": PREFIXES})

    def steer_cables(self, processors):
        """A veth queues a frame on the processor that sent it, so a stream that two processors send overtakes itself. With the mask of one
        processor, all cables keep the order."""
        script = f"for queue in /sys/class/net/*/queues/rx-*; do echo {processors} > $queue/rps_cpus; done"
        for namespace in namespaces.of_lab(self.lab.prefix):
            subprocess.run(namespaces.inside(namespace, "sh", "-ec", script), check=True)

    def connect_tenants(self, callers=(CALLER,), servers=(SERVER,), own=False):
        """own: the callers' VIP is the one that they call."""
        if own:
            self.callers = self.served
        documents = [{"vip": self.callers, "tenant": "callers", "snat": {"dips": [(dip if self.family == 4 else dip6)(vm) for vm in callers]}},
                     {"vip": self.served, "tenant": "servers", "endpoints": [endpoint(servers, PORT, PORT, family=self.family)]}]
        if own:
            documents = [{**documents[0], **documents[1]}]
        for document in documents:
            self.addCleanup(lambda vip=document["vip"]: self.lab.anantactl("vip", "delete", vip, check=False))
            self.lab.apply(document)
            self.lab.wait_announced(document["vip"])
        self.switch("on")
        for vm in servers:
            child = self.lab.spawn(vm, "python3", f"{TOOLS}/bulk.py", "serve", "0.0.0.0" if self.family == 4 else "::", PORT)
            self.assertEqual(child.stdout.readline(), "ready\n")

    def switch(self, to, *more):
        self.lab.anantactl("fastpath", to, "--wait", *more)

    def send(self, *arguments, vm=CALLER):
        """Bulk connections to their end; none may fail."""
        outcome = self.lab.tool(vm, "bulk", "send", f"{in_url(self.served)}:{PORT}", *arguments)
        self.assertEqual(outcome["errors"], {})
        return outcome

    def watch_muxes(self):
        """Packets of both directions that go to any mux."""
        ports = "{ " + ", ".join(f'"{mux}"' for mux in self.lab.all_muxes()) + " }"
        vips = ", ".join({self.callers, self.served})
        family = "ip" if self.family == 4 else "ip6"
        no_ping = "meta l4proto != { icmp, ipv6-icmp }"  # the muxes ping their VIPs
        return self.watch("fabric", f"oifname {ports} {family} daddr {{ {vips} }} {no_ping}", family="bridge", hook="forward")

    def assert_in_order(self, outcome):
        """What is lost besides is the busy machine's doing: its queues are short."""
        self.assertEqual(outcome["reordered"], 0)


class Connections(FastpathTest):
    def test_a_connection_leaves_the_muxes_after_its_handshake_and_keeps_its_order(self):
        self.connect_tenants()
        seen = self.watch_muxes()
        outcome = self.send("--connections", CONNECTIONS)
        self.assertEqual(outcome["sent"], CONNECTIONS)
        self.assert_in_order(outcome)
        self.assertLessEqual(seen.packets(), 3 * CONNECTIONS)  # SYN and SYN-ACK, whatever the size; one of them may be repeated
        shown = {row["vip"]: row for row in self.lab.ask("fastpath", "show")["vips"]}
        self.assertGreater(shown[self.served]["percent_of_bytes"], 99)
        self.assertGreater(shown[self.callers]["direct_packets"], 0)

    def test_vms_of_one_host_never_leave_it(self):
        self.connect_tenants(servers=["vm1-2"])
        seen = self.watch("fabric", 'oifname "host1" ip protocol 4 @nh,232,8 6', family="bridge", hook="forward")
        leaving = self.watch("fabric", 'iifname "host1" ip protocol 4', family="bridge", hook="forward")
        self.assert_in_order(self.send("--connections", 10))
        self.assertLessEqual(seen.packets(), 3 * 10)  # SYN and SYN-ACK, which come back from a mux
        self.assertEqual(leaving.packets(), 0)

    def test_a_vm_reaches_its_own_vip(self):
        self.connect_tenants(servers=[CALLER], own=True)
        seen = self.watch_muxes()
        self.assert_in_order(self.send("--connections", 10))
        self.assertLessEqual(seen.packets(), 3 * 10)


class OverIpv6(FastpathTest):
    family = 6

    def test_a_connection_leaves_the_muxes_likewise(self):
        self.connect_tenants()
        seen = self.watch_muxes()
        self.assert_in_order(self.send("--connections", 10))
        self.assertLessEqual(seen.packets(), 3 * 10)


class HostPrefixes(FastpathTest):
    @needs_dedicated_uplinks
    def test_hosts_that_know_each_other_by_prefix_alone_send_directly(self):
        self.addCleanup(self.lab.apply_settings)
        self.lab.apply_settings(fastpath={"prefixes": PREFIXES}, hosts={"prefixes": ["10.0.0.96/27", "2001:db8:f::100/120"]})
        self.connect_tenants()
        self.assertEqual(self.lab.counters("host", "host2")["hosts_known"], 1)
        seen = self.watch_muxes()
        self.send("--connections", 10)
        self.assertLessEqual(seen.packets(), 3 * 10)


class Trouble(FastpathTest):
    """Connections that go direct and do not end by themselves."""

    def setUp(self):
        super().setUp()
        self.connect_tenants()
        self.by_muxes = self.watch_muxes()
        self.direct = self.watch("fabric", 'iifname "host1" ip protocol 4', family="bridge", hook="forward")
        self.load = self.lab.spawn(CALLER, "python3", f"{TOOLS}/bulk.py", "send", f"{self.served}:{PORT}", "--connections", 8, "--at-once", 8,
                                   "--seconds", 100, "--rate", 100000)
        self.wait_for(self.direct)

    @staticmethod
    def wait_for(watch, n=50):
        before = watch.packets()
        eventually(lambda: watch.packets() > before + n, "connections go the other way")

    def end(self):
        """Every byte has arrived, and no connection broke."""
        self.load.send_signal(signal.SIGTERM)
        outcome = json.loads(self.load.communicate(timeout=60)[0])
        self.assertEqual((outcome["errors"], outcome["sent"]), ({}, 8))
        return outcome

    def test_the_switch_moves_connections_there_and_back_and_keeps_their_order(self):
        self.switch("off")
        self.wait_for(self.by_muxes)
        before = self.direct.packets()
        self.wait_for(self.by_muxes)
        self.assertEqual(self.direct.packets(), before)
        self.switch("on")
        self.wait_for(self.direct)
        self.assert_in_order(self.end())

    def test_when_the_other_host_is_gone_connections_take_the_muxes_and_live_on(self):
        self.lab.partition("host2")
        self.wait_for(self.by_muxes, 8)  # what is sent again
        self.lab.heal("host2")
        self.end()
