"""A new site spreads its tunnels over link-local sources, but only while probes from them reach every host."""

import itertools
import socket

from classes import in_ci, long_tier
from harness import eventually
from test_flow_cache import CacheTest
from test_sharing import ONE, TWO

HALVES = ["ip saddr 169.254.76.160/29", "ip saddr 169.254.76.168/29", "ip6 saddr fe80::a9fe:6020/125", "ip6 saddr fe80::a9fe:6028/125"]  # of server2


class SpreadingTest(CacheTest):
    def setUp(self):
        super().setUp()
        self.addCleanup(self.lab.reap)
        self.serve()
        self.publish(mux=TWO)

    def wait_state(self, state, host=None):
        def has_state():
            said = self.lab.ask("mux", "show", "server2")["spreading"]
            self.assertEqual((said["state"], said["host"]), (state, host))
            return True

        eventually(has_state, f"the mux reports {state}", 90)

    def notes(self):
        return {note["what"]: note["text"] for note in self.lab.ask("status", check=False)["notes"]}

    def ask_once_each(self):
        """Nothing repeats a lost datagram."""
        for vip in self.vips:
            self.visit(vip, 50, [socket.SOCK_DGRAM])

    def watch_clients(self, source):
        """Tunnels to server1 with a client's datagram, which is shorter than any probe."""
        return self.lab.watch("fabric", f'oifname "server1" {source} meta length {{ 49, 89 }}', "bridge", "forward")

    def assert_spreads(self):
        self.wait_state("on")
        watches = [self.watch_clients(half) for half in HALVES]
        eventually(lambda: self.ask_once_each() or all(watch.packets() for watch in watches), "clients' packets come from many sources")


@in_ci
class Trust(SpreadingTest):
    def test_agents_refuse_link_local_sources_from_behind_a_router_and_the_mux_falls_back_without_loss(self):
        self.assert_spreads()
        self.assertNotIn("not-spreading", self.notes())
        self.lab.anantactl("settings", "set", "mux.spread=off")
        eventually(lambda: self.ask_once_each() or self.lab.ask("mux", "show", "server2")["encap_sources"] == [], "the leader removes the sources")
        self.assertEqual(self.lab.counters("host", "server1")["drop_encap_source"], 0)

        self.sh("sysctl -qw net.ipv4.conf.eth0.accept_redirects=0 net.ipv4.conf.all.accept_redirects=0", "server2")
        self.sh(f"ip route add {ONE[0]} via 10.0.0.1", "server2")
        self.lab.anantactl("settings", "set", "mux.spread=on")
        eventually(lambda: self.ask_once_each() or self.lab.counters("mux", "server2")["hosts_filtering_sources"] == 1, "the mux finds the router")
        self.wait_state("filtered", "server1")
        self.assertGreater(self.lab.counters("host", "server1")["drop_encap_source"], 0)
        self.ask_once_each()
        self.assertIn("`encap_sources`", self.notes()["not-spreading"])


@long_tier
class NewSite(SpreadingTest):
    def test_it_spreads_past_strict_rp_filter_until_the_setting_is_off(self):
        for node in ("server1", "server2"):
            self.sh("sysctl -qw net.ipv4.conf.all.rp_filter=1", node)
        self.assert_spreads()
        self.assertIn("spreads  yes\n", self.lab.anantactl("mux", "show", "server2").stdout)
        self.wait_counted(self.ask_once_each, mux="server2")
        self.lab.anantactl("settings", "set", "mux.spread=off")
        self.ask_once_each()
        self.wait_state("off")
        self.assertEqual(self.lab.counters("mux", "server2")["encap_sources"], 0)
        self.assertEqual(self.lab.counters("host", "server1")["drop_encap_source"], 0)

    def test_a_dip_behind_a_router_ends_the_spreading_at_once(self):
        self.assert_spreads()
        self.lab.anantactl("host", "attach", "server1", "--name", "far", "--dip", "10.9.9.9", "--interface", "far", "--wait")
        self.assertEqual(self.lab.ask("mux", "show", "server2")["spreading"]["state"], "filtered")

    def test_a_filter_of_one_source_costs_no_packet_and_is_named(self):
        for source in ("ip saddr 169.254.76.171", "ip6 saddr fe80::a9fe:6025"):
            self.lab.anantactl("settings", "set", "mux.spread=off")
            self.wait_state("off")
            self.sh(f"nft 'table bridge guard {{ chain c {{ type filter hook forward priority 0; {source} drop; }}; }}'", "fabric")
            self.lab.anantactl("settings", "set", "mux.spread=on")
            eventually(lambda: self.ask_once_each() or self.lab.counters("mux", "server2")["hosts_filtering_sources"] == 1, "the mux finds the filter")
            self.wait_state("filtered", "server1")
            self.ask_once_each()
            self.assertTrue(self.lab.ask("status")["well"])
            self.sh("nft delete table bridge guard", "fabric")
            self.assert_spreads()

    def test_doctor_only_notes_a_nic_that_does_not_segment_tunnels(self):
        codes = set()
        for family, state in itertools.product("46", ("off", "on")):
            self.sh(f"ethtool -K eth0 tx-ipxip{family}-segmentation {state}")
            done = self.lab.exec("server1", "env", "anantactl", "doctor", "--local", f"{self.lab.directory}/server1/mux.json", check=False)
            codes.add(done.returncode)
            (self.assertRegex if state == "off" else self.assertNotRegex)(done.stdout, r"\bok .*eth0 does not segment tunnels")
        self.assertEqual(len(codes), 1)

    def test_doctor_names_a_driver_that_only_advertises_the_segmentation_of_tunnels(self):
        nic = "/sys/class/net/eth0/"
        for below, driver, words in ("", "i40e", "Repair: turn on `uplink.xdp`"), ("lower_bond0/lower_eth1/", "iavf", "Repair: .*another NIC"), ("", "ice", ""):
            said = self.lab.exec("server1", "unshare", "--mount", "sh", "-ec", f"""mount -t tmpfs nic {nic}; mkdir -p {nic}{below}device
                ln -s ../../bus/pci/drivers/{driver} {nic}{below}device/driver
                anantactl doctor --local {self.lab.directory}/server1/mux.json --timeout 1 || true""").stdout
            (self.assertRegex if words else self.assertNotRegex)(said, rf"\bok .*eth0 does not segment tunnels.*{driver} advertises it.*{words}")
