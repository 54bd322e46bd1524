"""Behind a NIC that merges segments and vouches for their checksum, no backend gets a wrong checksum."""

import itertools
import json
import pathlib

from classes import in_ci, long_tier
from harness import eventually
from merging_nic import MergingNic, checksum_errors
from test_flow_cache import CacheTest
from test_sharing import ONE, PROGRAMS, TWO, GuestTest

UPLOAD_BYTES = 1 << 18


class MergingTest(CacheTest):
    def setUp(self):
        super().setUp()
        for node in ("client1", "router1", "fabric"):
            self.sh("for link in /sys/class/net/*/ifindex; do ethtool -K $(basename ${link%/*}) tx on tso on gso on || true; done", node)
        self.nics = {}
        for addresses, server in ((ONE, "server1"), (TWO, "server2")):
            mac = self.sh("cat /sys/class/net/eth0/address", server).strip()
            self.nics[addresses] = self.enterContext(MergingNic(f"{self.lab.prefix}-fabric", server, mac))

    def assert_uploads_are_clean(self, without_cache=(), backend="server1"):
        """Through the mux of the backend's server, and through the other one."""
        for mux in (ONE, TWO):
            self.publish(mux=mux)
            for vip in self.vips:
                ends = self.connect(vip)
                self.wait_carried(ends, mux, without_cache)
                n_before = self.nics[mux].n_merged
                self.assert_carries(ends, UPLOAD_BYTES)
                self.assertEqual(checksum_errors(f"{self.lab.prefix}-{backend}"), 0, f"{vip} by {mux[0]}")
                self.assertGreater(self.nics[mux].n_merged, n_before)

    def wait_carried(self, ends, mux, without_cache):
        if mux == ONE:
            self.wait_cached(ends, tuple(program not in without_cache for program in PROGRAMS))
        else:
            before = self.cached_packets("server2")[0]
            eventually(lambda: self.talk(ends, 50) or self.cached_packets("server2")[0] > before + 500, "the other mux's filters carry the flow")


@in_ci
class InTheKernel(MergingTest):
    def test_the_filters_keep_the_verdict_of_the_nic(self):
        self.listen()
        self.assert_uploads_are_clean()


@long_tier
class OtherPaths(MergingTest):
    def test_either_program_or_both_may_lack_the_cache(self):
        self.listen()
        configs = {path: path.read_bytes() for path in pathlib.Path(self.lab.directory, "server1").glob("*.json")}
        for without_cache in (*itertools.combinations(PROGRAMS, 1), PROGRAMS):
            self.stop_all()
            for path, content in configs.items():
                path.write_bytes(content)
            for program in without_cache:
                self.turn_off(program)
            for program in PROGRAMS:
                self.start(program)
            self.assert_uploads_are_clean(without_cache)

    def test_a_container_behind_dnat_gets_right_checksums(self):
        container, addresses = self.add_guest(("172.17.0.", "fd17::"))
        self.sh(f"""sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
            ip address add 172.17.0.1/24 dev guest; ip address add fd17::1/64 dev guest nodad; ip address add fe80::1/64 dev guest nodad
            nft 'table inet docker {{ chain published {{ type nat hook prerouting priority dstnat
                meta nfproto ipv4 tcp dport {self.port} dnat ip to {addresses[0]}
                meta nfproto ipv6 tcp dport {self.port} dnat ip6 to {addresses[1]}; }}; }}'""")
        self.listen(container)
        self.assert_uploads_are_clean(backend=container)


@long_tier
class DedicatedNic(GuestTest):
    def test_a_mux_that_takes_no_large_frames_stops_the_nic_from_merging(self):
        guest = self.boot()
        self.assertIn("rx-gro-hw: on", guest.run("ip link set card up; ethtool -k card").stdout)
        config = json.loads(pathlib.Path(self.lab.directory, "server1", "mux.json").read_bytes())
        config.update(uplink={"interface": "card", "driver": "af_packet"}, tap="mux0", workers=2, watchdog_ms=0, gateways=["10.0.0.1", "2001:db8:f::1"])
        config.pop("bgp", None)
        guest.run("cat > /mux.json; ananta-mux --config /mux.json < /dev/null > /mux.log 2>&1 &", stdin=json.dumps(config))
        eventually(lambda: self.assertIn("event=started", guest.run("cat /mux.log").stdout) is None, "the mux starts", 120)
        self.assertIn("rx-gro-hw: off", guest.run("ethtool -k card").stdout)
