"""Traffic through a mux and a host while their links fail, for the tests of routed links and of bonds."""

import json
import os
import time

from harness import TOOLS, eventually, in_url

VIP, VIP6 = "203.0.113.10", "2001:db8:5::10"
DEGRADED = "uplink-degraded"


def degraded(lab):
    """The findings of `anantactl status` about uplinks, each as text."""
    return [json.dumps(found) for found in lab.ask("status", check=False)["findings"] if found["what"] == DEGRADED]


def wait_degraded(lab, link):
    eventually(lambda: [link in found for found in degraded(lab)] == [True, True], f"status shows {link} of the mux and of the host")


def report(what, pause_ms):
    if os.environ.get("PAUSES"):
        with open(os.environ["PAUSES"], "a", encoding="utf-8") as file:
            print(f"{time.strftime('%T')} {what}: {pause_ms} ms", file=file)


class Load:
    """TCP connections and UDP flows to tools/long_lived.py, enough of them to use both links."""

    FLOWS = 16
    PORT = 7000

    def __init__(self, lab, vip):
        self.child = lab.spawn("client1", "python3", f"{TOOLS}/long_lived.py", "run", f"{in_url(vip)}:{self.PORT}", "--connections", self.FLOWS,
                               "--udp-flows", self.FLOWS, "--every", 0.05)
        assert self.child.stdout.readline().startswith("open")

    @classmethod
    def serve(cls, lab, address):
        server = lab.spawn("vm1-1", "python3", f"{TOOLS}/long_lived.py", "serve", cls.PORT, "vm1-1", "--address", address, "--every", 0.05)
        assert server.stdout.readline() == "ready\n"

    def finish(self):
        """Checks that no connection broke. Returns the longest pauses in ms: of the network, and of TCP with its retransmission timer."""
        self.child.terminate()
        outcome = json.loads(self.child.communicate(timeout=60)[0].splitlines()[-1])
        assert (outcome["finished"], outcome["broken"], outcome["wrong_bytes"]) == (self.FLOWS, {}, 0), outcome
        return outcome["udp"]["longest_gap_ms"], outcome["longest_gap_ms"]
