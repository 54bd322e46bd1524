"""Each packet that the filters of a shared uplink leave to a program has a counted reason, and operators see them."""

import collections
import json
import pathlib
import signal

from classes import in_ci
from harness import eventually
from test_flow_cache import CacheTest
from test_sharing import PROGRAMS


@in_ci
class Punts(CacheTest):
    def traffic(self, vip):
        return self.lab.ask("vip", "show", vip, "--verbose")["status"]["traffic"]

    def reasons(self, vip, nodes):
        share = self.traffic(vip).get("kernel", {}).get(nodes, {})
        return collections.Counter({punt["reason"]: punt["packets"] for punt in share.get("punts", [])})

    def wait_reason(self, vip, reason, **least):
        for nodes, n in least.items():
            eventually(lambda: self.reasons(vip, nodes)[reason] >= n, f"the {nodes} count {n} packets of {vip} as {reason}")

    def count_unexplained(self, kind):
        counters = self.lab.counters(kind, "server1")
        received = sum(n for name, n in counters.items() if name.endswith("rx_packets"))  # from the uplink, and from the machine
        punted = sum(n for name, n in counters.items() if name.startswith("punt_"))
        return received - counters["cached_packets"] - counters.get("cache_denied", 0) - punted

    def assert_all_explained(self):
        """A node's counters are not of one instant, so a probe can fall between two of them."""
        for kind in ("mux", "host"):
            eventually(lambda: self.count_unexplained(kind) == 0, f"the {kind} has carried, denied or punted each packet")

    def test_each_packet_is_carried_or_has_its_reason(self):
        self.addCleanup(self.lab.reap)
        self.listen()
        self.publish()
        eventually(lambda: self.lab.counters("host", "server1")["punt_control"], "a mux probes the agent")
        for vip in self.vips:
            self.assertEqual(self.reasons(vip, "muxes") + self.reasons(vip, "hosts"), {})
            stream = self.wait_cached(self.connect(vip))
            self.assert_carries(stream, 1 << 20)
            self.check_unusual_packets(vip)
            self.check_capture(vip, stream)
            self.change(vip, limits={"pps": 1_000_000_000})
            self.assert_carries(stream, 1 << 20)
            self.wait_reason(vip, "rate_limit", muxes=(1 << 20) // 1500)
        self.check_views(self.vips[0])
        self.check_denial(self.vips[1])
        self.assert_all_explained()
        self.check_without_cache(self.vips[0])

    def check_unusual_packets(self, vip):
        self.lab.exec("client1", "ping", "-c", "1", vip)
        self.assertEqual(self.reasons(vip, "muxes")["protocol"], 1)
        client, server = self.wait_cached(self.datagram_ends(vip))
        server.send(bytes(4000))
        self.assertEqual(len(client.recv(5000)), 4000)
        self.wait_reason(vip, "fragment", hosts=3)
        client.send(bytes(4000))
        self.wait_reason(vip, "fragment", muxes=3)
        server.close()

    def check_capture(self, vip, stream):
        trace = pathlib.Path(self.lab.directory, f"{vip}.pcapng")
        child = self.lab.spawn("mgr1", "sh", "-c", f"exec anantactl capture --vip {vip} --seconds 300 {trace} 2>&1")
        self.assertRegex(child.stdout.readline(), "^capturing at")
        self.assert_carries(stream, 100 * 1500)  # in large frames
        self.wait_reason(vip, "capture", muxes=100, hosts=200)
        child.send_signal(signal.SIGINT)
        child.communicate()
        self.wait_cached(stream)

    def check_denial(self, vip):
        self.change(vip)
        ends = self.wait_cached(self.datagram_ends(vip))
        self.change(vip, deny=["::/0"])
        self.assert_dropped(ends, "mux", "cache_denied")

    def check_views(self, vip):
        self.assertRegex(self.lab.anantactl("vip", "show", vip).stdout, r"(?m)^kernel +carried [1-9].* at the muxes; the rest: rate_limit .*\n.* at the hosts")
        for kind in ("mux", "host"):
            self.assertRegex(self.lab.anantactl(kind, "show", "server1").stdout, r"(?m)^kernel +carried [1-9].* capture ")
        metrics = self.lab.anantactl("metrics").stdout
        for name in ("mux_vip_kernel_packets", "mux_vip_punts", "dip_kernel_packets", "dip_punts"):
            self.assertRegex(metrics, rf'(?m)^ananta_{name}_total{{.*vip="{vip}".*}} [1-9]')
        self.assertRegex(metrics, r'ananta_host_punts_total{host="server1",reason="capture"} [1-9]')

    def check_without_cache(self, vip):
        self.stop_all()
        self.turn_off("ananta-agent")
        config = pathlib.Path(self.lab.directory, "server1", "mux.json")
        config.write_text(json.dumps({**json.loads(config.read_text()), "max_pps": 1_000_000}))
        for program in PROGRAMS:
            self.start(program)
        self.talk(self.connect(vip), 10)
        self.wait_reason(vip, "max_pps", muxes=10)
        self.wait_reason(vip, "cache_off", hosts=20)
        self.assert_all_explained()
