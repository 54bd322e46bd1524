"""Each packet that the filters of a shared uplink leave to a program has a counted reason, and operators see them."""

import collections
import pathlib
import signal

from classes import long_tier
from data_paths import TrafficTest, on_each_path, only_with_servers, punted
from harness import document, endpoint, eventually
from test_flow_cache import CacheTest
from test_sharing import PROGRAMS


def reasons(lab, vip, nodes):
    kernel = lab.ask("vip", "show", vip, "--verbose")["status"]["traffic"].get("kernel", {})
    return collections.Counter({punt["reason"]: punt["packets"] for punt in kernel.get(nodes, {}).get("punts", [])})


def wait_reason(lab, vip, reason, **least):
    for nodes, n in least.items():
        eventually(lambda: reasons(lab, vip, nodes)[reason] >= n, f"the {nodes} count {n} packets of {vip} as {reason}")


def count_unexplained(counters):
    received = sum(n for name, n in counters.items() if name in ("rx_packets", "vm_ananta-self_rx_packets"))
    n_punted = sum(n for name, n in counters.items() if name.startswith("punt_"))
    return received - counters["cached_packets"] - counters.get("cache_denied", 0) - counters.get("cache_limited", 0) - n_punted


def assert_all_explained(lab, server="server1"):
    """A node's counters are not of one instant, so a probe can fall between two of them."""
    for kind in ("mux", "host"):
        eventually(lambda: count_unexplained(lab.counters(kind, server)) == 0, f"the {kind} {server} has carried, denied or punted each packet")


@on_each_path
class Sums(TrafficTest):
    @only_with_servers("only filters punt")
    @punted("the test sends a ping")
    def test_a_ping_shows_as_a_reason_and_no_packet_lacks_one(self):
        self.put(document(self.vip, endpoint(self.backends[:1])))
        self.lab.wait_announced(self.vip)
        self.route_through(self.muxes[0])
        for _ in range(20):
            self.connect("client1", self.vip, 80)
        self.lab.exec("client1", "ping", "-c", "1", self.vip)
        self.assertEqual(reasons(self.lab, self.vip, "muxes")["protocol"], 1)
        for server in self.muxes:  # with the traffic of the lab's earlier tests
            assert_all_explained(self.lab, server)


@long_tier
class Punts(CacheTest):
    def test_each_packet_is_carried_or_has_its_reason(self):
        self.addCleanup(self.lab.reap)
        self.listen()
        self.publish()
        eventually(lambda: self.lab.counters("host", "server1")["punt_control"], "a mux probes the agent")
        for kind in ("mux", "host"):
            self.assertEqual(self.lab.ask(kind, "show", "server1")["kernel"]["punts"], [])
        for vip in self.vips:
            self.assertEqual(reasons(self.lab, vip, "muxes") + reasons(self.lab, vip, "hosts"), {})
            stream = self.wait_cached(self.connect(vip))
            self.assert_carries(stream, 1 << 20)
            self.check_unusual_packets(vip)
            self.check_capture(vip, stream)
        self.check_views(self.vips[0])
        self.check_denial(self.vips[1])
        assert_all_explained(self.lab)
        self.check_without_cache(self.vips[0])

    def check_unusual_packets(self, vip):
        self.lab.exec("client1", "ping", "-c", "1", vip)
        self.assertEqual(reasons(self.lab, vip, "muxes")["protocol"], 1)
        client, server = self.wait_cached(self.datagram_ends(vip))
        server.send(bytes(4000))
        self.assertEqual(len(client.recv(5000)), 4000)
        wait_reason(self.lab, vip, "fragment", hosts=3)
        client.send(bytes(4000))
        wait_reason(self.lab, vip, "fragment", muxes=3)
        server.close()

    def check_capture(self, vip, stream):
        trace = pathlib.Path(self.lab.directory, f"{vip}.pcapng")
        child = self.lab.spawn("mgr1", "sh", "-c", f"exec anantactl capture --vip {vip} --seconds 300 {trace} 2>&1")
        self.assertRegex(child.stdout.readline(), "^capturing at")
        self.assert_carries(stream, 100 * 1500)  # in large frames
        wait_reason(self.lab, vip, "capture", muxes=100, hosts=200)
        child.send_signal(signal.SIGINT)
        child.communicate()
        self.wait_cached(stream)

    def check_denial(self, vip):
        self.change(vip)
        ends = self.wait_cached(self.datagram_ends(vip))
        self.change(vip, deny=["::/0"])
        self.assert_dropped(ends, "mux", "cache_denied")

    def check_views(self, vip):
        self.assertRegex(self.lab.anantactl("vip", "show", vip).stdout, r"(?m)^kernel +carried [1-9].* at the muxes; the rest: .*capture .*\n.* at the hosts")
        for kind in ("mux", "host"):
            self.assertRegex(self.lab.anantactl(kind, "show", "server1").stdout, r"(?m)^kernel +carried [1-9].* capture ")
        metrics = self.lab.anantactl("metrics").stdout
        for name in ("mux_vip_kernel_packets", "mux_vip_punts", "dip_kernel_packets", "dip_punts"):
            self.assertRegex(metrics, rf'(?m)^ananta_{name}_total{{.*vip="{vip}".*}} [1-9]')
        self.assertRegex(metrics, r'ananta_host_punts_total{host="server1",reason="capture"} [1-9]')

    def check_without_cache(self, vip):
        self.stop_all()
        self.turn_off("ananta-agent")
        self.turn_off("ananta-mux")
        for program in PROGRAMS:
            self.start(program)
        self.talk(self.connect(vip), 10)
        wait_reason(self.lab, vip, "cache_off", muxes=10, hosts=20)
        assert_all_explained(self.lab)
