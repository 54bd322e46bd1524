"""`status` names the VIPs whose clients fail, and no other."""

import json
import time

from classes import lengthy
from harness import TOOLS, LabTest, dip, document, endpoint, eventually

BOUND_S = 120  # of the traffic, should the test hang
SCAN = """
import socket, sys
for port in range(1, 500):
    with socket.socket() as scanner:
        scanner.setblocking(False)
        scanner.connect_ex((sys.argv[1], port))
"""


class ServedTest(LabTest):
    def publish(self, *documents):
        self.lab.anantactl("apply", "-f", "-", "--wait", stdin=json.dumps(documents))

    def admit(self, port):
        group = {"group": "served", "tenant": "test", "rules": [{"direction": "in", "protocol": "tcp", "ports": port}]}
        self.lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps(group))

    def findings(self):
        return {(row["object"].split()[1], row["what"]) for row in self.lab.ask("status", check=False)["findings"] if row["object"].startswith("vip ")}

    def traffic(self, vip):
        return self.lab.ask("vip", "show", vip, "--verbose").get("status", {}).get("traffic")

    @lengthy
    def test_four_broken_vips_are_named_beside_a_scan_and_floods_until_they_are_repaired(self):
        lab, sound, wrong_port = self.lab, self.vip, self.vip6
        blocked, no_return, limited, shedding = (f"203.0.113.{next(self.last_byte)}" for _ in range(4))
        want = {(wrong_port, "clients-refused"), (blocked, "port-blocked"), (no_return, "no-return-path"), (limited, "vip-limited")}
        broken = sorted(vip for vip, _ in want)
        first_seq = lab.ask("events")[-1]["seq"]

        def events(what):
            objects = (event["object"].split()[0] for event in lab.ask("events") if event["seq"] > first_seq and event["what"] == what)
            return sorted({*objects} & {*broken, sound, shedding})

        self.admit(80)
        self.addCleanup(lab.anantactl, "group", "delete", "test/served")
        lab.anantactl("dip", "set", dip("vm2-1"), "--tenant", "test", "--groups", "served", "--wait")
        self.addCleanup(lab.anantactl, "dip", "set", dip("vm2-1"), "--tenant", "", "--groups", "", "--wait")
        lab.exec("router1", "nft", "add table ip served; add chain ip served c { type filter hook forward priority 0; }; "
                 f"add rule ip served c ip saddr {no_return} drop")
        self.addCleanup(lab.exec, "router1", "nft", "delete table ip served")
        for vip in (*broken, sound, shedding):
            self.addCleanup(lab.anantactl, "vip", "delete", vip, check=False)
        self.publish(document(sound, endpoint(["vm3-1"])), document(wrong_port, endpoint(["vm1-1"], dip_port=9, family=6)),
                     document(blocked, endpoint(["vm2-1"])), document(no_return, endpoint(["vm1-1", "vm2-2"])),
                     *({**document(vip, endpoint([vm])), "limits": {"pps": 10}} for vip, vm in ((limited, "vm1-2"), (shedding, "vm3-2"))))
        for vip in (*broken, sound, shedding):
            lab.wait_announced(vip)

        began = time.monotonic()
        self.addCleanup(lab.reap)
        for vip in (sound, shedding):
            lab.spawn("client1", "python3", f"{TOOLS}/flood.py", "syn", f"{vip}:80", "--rate", 100, "--seconds", 6)
        lab.spawn("client1", "python3", "-c", SCAN, sound)
        for vip in (*broken, sound):
            lab.spawn("client1", "python3", f"{TOOLS}/attempts.py", f"{vip}:80", "--interval", 0.2, "--patience", 3, "--seconds", BOUND_S)
        eventually(lambda: [row for row in lab.ask("top", "--once")["vips"] if row["vip"] == wrong_port and (row["hosts"] or {}).get("failed_per_s")],
                   "top shows the refusals")
        eventually(lambda: self.findings() == want, f"status names {want}")
        named_s = time.monotonic() - began
        eventually(lambda: events("clients-failing") == broken, "each has an event")
        eventually(lambda: self.traffic(sound)["endpoints"][0]["incomplete"] > 0, "the flood is counted")
        eventually(lambda: self.traffic(shedding)["muxes"]["over_limits"] > 0, "the limit sheds the flood")

        began = time.monotonic()
        lab.exec("router1", "nft", "flush chain ip served c")
        self.admit(8080)
        self.publish(document(wrong_port, endpoint(["vm1-1"], family=6)), {**document(limited, endpoint(["vm1-2"])), "limits": "none"})
        eventually(lambda: not self.findings(), "the findings end")
        print(f"\n  named after {named_s:.1f} s, and over {time.monotonic() - began:.1f} s after the repair", end="")
        eventually(lambda: events("clients-failing-over") == broken, "each end has an event")
        self.assertEqual(events("clients-failing"), broken)
