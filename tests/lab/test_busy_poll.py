"""On a device of DPDK, the workers of a mux and an agent serve without ever sleeping."""

import pathlib
import re
import unittest

from classes import long_tier
from harness import Labs, document, endpoint, eventually
from processes import Process

VIP = "203.0.113.10"
NODES = {"mux1": "mux", "host1": "agent"}
REQUESTS = 200


@long_tier
class BusyPoll(unittest.TestCase):
    def count_sleeps(self):
        counts = []
        for node, program in NODES.items():
            pid = Process(f"ananta-{program}", f"{self.lab.directory}/{node}").pid()
            statuses = [path.read_text(encoding="ascii") for path in pathlib.Path(f"/proc/{pid}/task").glob("*/status")]
            counts += [int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)", status)[1]) for status in statuses if "-worker" in status]
        self.assertEqual(len(counts), len(NODES))
        return counts

    def test_the_workers_of_a_device_do_not_sleep_between_requests(self):
        self.lab = Labs.make("b", managers=1, muxes=1, hosts=1, vms=1).up("--driver", "af_xdp")
        self.addCleanup(self.lab.down)
        self.lab.apply(document(VIP, endpoint(["vm1-1"])))
        for node, program in NODES.items():
            self.lab.configure(node, program, uplink={"device": "net_af_xdp0,iface=eth0,busy_budget=0"})
        eventually(lambda: self.lab.http(VIP, timeout=1)["answers"], "the VIP answers")
        before = self.count_sleeps()
        self.assertEqual(self.lab.http(VIP, requests=REQUESTS, timeout=120)["answers"], {"vm1-1": REQUESTS})
        for earlier, later in zip(before, self.count_sleeps()):
            self.assertLess(later - earlier, REQUESTS // 10)  # a lock of the kernel can make any thread wait
