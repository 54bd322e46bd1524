"""What VMs send in large frames reaches the network over both kinds of uplink, and what the network sends reaches them: nothing is lost on the way
through the agent, nothing stalls."""

import json
import unittest

from classes import sharp
from counters import AGENT_DROP_NO_BUFFER, AGENT_DROP_TX_FULL, AGENT_MISSED, AGENT_UPLINK_REFUSED
from harness import Labs, document, endpoint, eventually

PORT = 5201
SECONDS = 1
BYTES_MIN = 10_000_000  # in SECONDS
RETRANSMITTED_MAX = 0.01  # of the packets from the VM; those to it also meet the rings of 256 frames that a veth has in front of AF_XDP

LOST = (AGENT_DROP_TX_FULL, AGENT_DROP_NO_BUFFER, AGENT_UPLINK_REFUSED, AGENT_MISSED)


@sharp
class Uplinks(unittest.TestCase):
    vip = "203.0.113.10"

    def run_iperf(self, lab, *more):
        """The end of an iperf3 run from the client to the VM, as JSON has it."""
        server = lab.spawn("vm1-1", "iperf3", "-s", "-1", "-p", PORT)
        eventually(lambda: f":{PORT} " in lab.exec("vm1-1", "ss", "-Hltn").stdout, "iperf3 listens")
        result = json.loads(lab.exec("client1", "iperf3", "-J", "-c", self.vip, "-p", PORT, "-t", SECONDS, *more, check=False, timeout_s=30).stdout)
        server.wait(timeout=10)
        self.assertNotIn("error", result)
        return result["end"]

    def check_driver(self, letter, driver):
        lab = Labs.make(letter, managers=1, muxes=1, hosts=1, vms=1).up("--driver", driver)
        self.addCleanup(lab.down)
        lab.apply(document(self.vip, endpoint(["vm1-1"]), endpoint(["vm1-1"], port=PORT, dip_port=PORT, name="iperf")))
        lab.wait_announced(self.vip)
        self.assertEqual(lab.checksum_of(lab.start_download(self.vip, "/big")), lab.big_checksum())
        self.assertGreater(self.run_iperf(lab)["sum_received"]["bytes"], BYTES_MIN)
        end = self.run_iperf(lab, "-R")
        self.assertGreater(end["sum_received"]["bytes"], BYTES_MIN)
        self.assertLess(end["sum_sent"]["retransmits"], RETRANSMITTED_MAX * end["sum_sent"]["bytes"] / 1400)
        counted = lab.counters("host", "host1")
        lost = {name: counted[name] for name in LOST}
        self.assertEqual(set(lost.values()), {0}, lost)

    def test_vms_send_and_receive_by_af_xdp(self):
        self.check_driver("u", "af_xdp")

    def test_vms_send_and_receive_by_af_packet(self):
        self.check_driver("v", "af_packet")
