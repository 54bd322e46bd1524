"""Real virtual machines, whose cards have their default settings: QEMU emulates them, and their kernel leaves checksums and segments to the card."""

import json
import unittest

from classes import in_ci
from harness import Labs, dip, dip6, document, endpoint, eventually, in_url

CLIENT = "198.51.100.11"
VIP = "203.0.113.10"
VIP6 = "2001:db8:5::10"
OWN_VIPS = {"vm1-1": "203.0.113.11", "vm1-2": "203.0.113.12"}  # the first VM has a tap, the second one a vhost-user card
SINK_PORT = 9000
IPERF_PORT = 5201
STREAM_BYTES = 32 << 20  # eight times what starts kick moderation


@in_ci
class Guests(unittest.TestCase):
    """Two on one host. They boot once for all checks."""

    def test_emulated_machines_are_served_as_they_are(self):
        self.lab = Labs.make("g", managers=1, muxes=1, hosts=1, vms=0, guests=2).up("--timeout", 120)
        self.addCleanup(self.lab.down)
        self.checksum = self.lab.big_checksum()
        endpoints = [endpoint(["vm1-1"], port=IPERF_PORT, dip_port=IPERF_PORT, protocol=protocol, name=protocol) for protocol in ("tcp", "udp")]
        self.lab.apply({**document(VIP, endpoint(["vm1-1", "vm1-2"]), *endpoints), "snat": {"dips": [dip("vm1-1"), dip("vm1-2")]}})
        self.lab.apply(document(VIP6, endpoint(["vm1-1", "vm1-2"], family=6)))
        for vm, vip in OWN_VIPS.items():
            self.lab.apply(document(vip, endpoint([vm])))
        for vip in (VIP, VIP6, *OWN_VIPS.values()):
            self.lab.wait_announced(vip)
        for name in sorted(name for name in dir(self) if name.startswith("check_")):
            with self.subTest(name.removeprefix("check_").replace("_", " ")):
                getattr(self, name)()

    def upload(self, vm, address, file="/big"):
        """A VM sends a large file; in large pieces, since system calls take long there."""
        to = f"TCP:{in_url(address)}:{SINK_PORT},retry=100,interval=0.1"
        self.lab.exec(vm, "socat", "-u", "-b", 262144, f"OPEN:{file}", to, timeout_s=60)

    def check_ping_between_two_of_a_host(self):
        for address in (dip("vm1-2"), dip6("vm1-2")):
            self.lab.exec("vm1-1", "ping", "-c", 1, "-W", 5, address)

    def check_their_cards_have_their_default_settings(self):
        features = self.lab.exec("vm1-1", "ethtool", "-k", "eth0").stdout
        for feature in ("tx-checksumming", "tcp-segmentation-offload", "generic-receive-offload"):
            self.assertIn(f"{feature}: on", features)

    def check_connections_by_a_vip(self):
        for vip in (VIP, VIP6):
            outcome = self.lab.http(vip, 50)
            self.assertEqual((sorted(outcome["answers"]), outcome["errors"]), (["vm1-1", "vm1-2"], []))

    def check_a_large_transfer_out_of_a_vip(self):
        for vip in (VIP6, *OWN_VIPS.values()):
            self.assertEqual(self.lab.checksum_of(self.lab.start_download(vip, "/big")), self.checksum)

    def check_both_kinds_of_card_are_billed_by_the_packets_on_the_wire(self):
        def billed(vm):
            (row,) = (row for row in self.lab.ask("tenant", "traffic", "test", "--since", "2d", "--vms") if row["vm"] == vm)
            return row["internet_packets_out"], row["internet_bytes_out"]
        for vm, vip in OWN_VIPS.items():
            self.lab.http(vip)
            n_file_bytes = int(self.lab.exec(vm, "stat", "-Lc", "%s", "/big").stdout)
            before = billed(vm)
            self.assertEqual(self.lab.checksum_of(self.lab.start_download(vip, "/big")), self.checksum)
            n_packets, n_bytes = (now - then for now, then in zip(billed(vm), before))
            self.assertLessEqual(n_bytes, 1500 * n_packets)
            self.assertTrue(n_file_bytes <= n_bytes - 52 * n_packets < 1.2 * n_file_bytes, (n_packets, n_bytes))  # some are sent again

    def check_a_large_transfer_between_two_of_a_host(self):
        for vm, other, version, address in (("vm1-1", "vm1-2", 4, dip("vm1-2")), ("vm1-2", "vm1-1", 6, dip6("vm1-1"))):
            sink = f"socat -u -b 262144 TCP{version}-LISTEN:{SINK_PORT},reuseaddr STDOUT | cmp - /big; echo $? > /run/differs"
            self.lab.exec(other, "sh", "-c", f"({sink}) < /dev/null > /dev/null 2>&1 &")
            self.upload(vm, address)
            self.assertEqual(eventually(lambda other=other: self.lab.exec(other, "cat", "/run/differs").stdout, "all has come"), "0\n")

    def check_a_large_transfer_by_snat(self):
        for vm in OWN_VIPS:
            sink = self.lab.spawn("client1", "sh", "-c", f"socat -u TCP-LISTEN:{SINK_PORT},reuseaddr STDOUT | sha256sum")
            self.upload(vm, CLIENT)
            self.assertEqual(self.lab.checksum_of(sink), self.checksum)

    def check_a_bulk_stream_is_polled_by_a_timer(self):
        def pauses():
            return self.lab.counters("host", "host1").get("vhost_pauses", 0)
        before = pauses()
        sink = self.lab.spawn("client1", "sh", "-c", f"socat -u TCP-LISTEN:{SINK_PORT},reuseaddr STDOUT | wc -c")
        self.upload("vm1-2", CLIENT, f"/dev/zero,readbytes={STREAM_BYTES}")
        self.assertEqual(int(sink.communicate(timeout=120)[0]), STREAM_BYTES)
        eventually(lambda: pauses() > before, "the port has paused")

    def check_datagrams_by_a_vip(self):
        self.lab.exec("vm1-1", "iperf3", "-s", "-D", "-1")
        eventually(lambda: f":{IPERF_PORT:04X} " in self.lab.exec("vm1-1", "cat", "/proc/net/tcp", "/proc/net/tcp6").stdout, "iperf3 listens")
        answer = self.lab.exec("client1", "iperf3", "-c", VIP, "-u", "-b", "1M", "-t", 1, "-l", 1400, "-J").stdout
        received = json.loads(answer)["end"]["sum"]
        self.assertGreater(received["packets"], 50)
        self.assertEqual(received["lost_packets"], 0)

    def check_the_restart_of_an_agent_during_a_transfer(self):
        downloads = [self.lab.start_download(vip) for vip in OWN_VIPS.values()]
        eventually(lambda: all(row["flows"] for row in self.lab.ask("dip", "list") if row["dip"] in map(dip, OWN_VIPS)), "they have begun")
        self.lab.kill("host1")
        self.lab.start("host1")
        for download in downloads:
            self.assertEqual(self.lab.checksum_of(download), self.checksum)
