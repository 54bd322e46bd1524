"""Agents with several workers, each of which serves some of the VMs. ANANTA_LAB_AGENT_WORKERS runs any other test with such agents."""

import json
import os
import pathlib
import subprocess
import unittest.mock
from typing import Any

from classes import lengthy, long_tier
from harness import dip, dip6, document, endpoint, eventually
from test_moves import CALLERS, CLIENT, CLIENT6, PORT, VIP, VIP6, MovesTest
from scripts import LAST_RELEASE, build

VMS = ["vm1-1", "vm1-2", "vm1-3"]
GROUP = {"group": "peers", "tenant": "test", "rules": [{"direction": "out"},
                                                       *({"direction": "in", "protocol": protocol, "ports": PORT} for protocol in ("tcp", "udp"))]}


@lengthy
class Shards(MovesTest):
    def begin(self, **more: Any) -> list[Any]:
        """Each VM has sessions in and out, of both families. Only their flows keep the ports of those that go out."""
        for vip, family, address in ((VIP, 4, dip), (VIP6, 6, dip6)):
            endpoints = [endpoint(VMS, PORT, PORT, protocol, protocol, family, **more) for protocol in ("tcp", "udp")]
            self.lab.apply({**document(vip, *endpoints), "snat": {"dips": [address(vm) for vm in VMS]}})
            self.lab.wait_announced(vip)
        for node in (*VMS, "router1"):  # a kernel fails new connections after three unanswered requests, and an agent may take longer to start
            self.lab.exec(node, "sh", "-c", "echo 60 | tee /proc/sys/net/ipv[46]/neigh/*/[mu]cast_solicit")
        for vm in VMS[1:]:
            self.start(vm, "peer_server", PORT)
        return list(self.begin_sessions(5, *((vm, CLIENT, CLIENT6) for vm in VMS[1:])))

    def workers(self) -> list[dict[str, Any]]:
        return list(self.lab.ask("host", "show", "host1").get("workers", []))

    def flow_files(self) -> list[str]:
        return sorted(path.name for path in pathlib.Path(self.lab.directory, "host1", "state").glob("flows*"))

    def test_sessions_outlive_restarts_with_other_numbers_of_workers(self) -> None:
        self.up("--driver", "af_packet", hosts=1, vms=3)
        self.lab.apply_settings(fastpath={"prefixes": ["203.0.113.0/24"]})
        self.lab.anantactl("fastpath", "on", "--wait")
        self.lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps(GROUP))
        self.lab.anantactl("dip", "set", dip(VMS[1]), "--tenant", "test", "--groups", "peers", "--wait")
        sessions = [*self.begin(), self.start(VMS[1], "sessions", 5, PORT, VIP, dip(VMS[2]))]
        for n_workers, n_vms in ((3, [1, 1, 1]), (2, [1, 2]), (1, [])):
            self.lab.configure("host1", "agent", workers=n_workers)
            eventually(lambda: self.lab.counters("host", "host1")["fastpath_flows"] > 0, "Fastpath is in use again")
            self.assertEqual(sorted(len(worker["interfaces"]) for worker in self.workers()), n_vms)
            self.assertEqual(self.flow_files(), ["flows", "flows.1", "flows.2"][:n_workers])
            self.assertGreaterEqual(self.lab.counters("host", "host1")["flows_restored"], 100)
            eventually(self.lab.is_well, "all VMs are attached")
            self.assertEqual([self.lab.ask("explain", dip(VMS[0]), f"{dip(VMS[1])}:{port}")["result"] for port in (PORT, 8080)], ["delivered", "dropped"])
        self.assert_none_lost(sessions)

    @long_tier
    def test_a_dip_takes_its_flows_and_leases_to_the_interface_of_another_worker(self) -> None:
        self.up(hosts=1, vms=2)
        self.lab.configure("host1", "agent", workers=2)
        self.lab.apply({"vip": CALLERS, "tenant": "test", "snat": {"dips": [dip("vm1-1")]}})
        self.lab.wait_announced(CALLERS)
        mac = self.lab.mac("vm1-1")  # with the same MAC address, the agent takes it for the same VM
        for address in (dip, dip6):
            self.lab.detach("vm1-2", address("vm1-2"))
        self.lab.exec("vm1-2", "ip", "link", "set", "eth0", "address", mac)
        self.lab.exec("vm1-2", "ip", "address", "add", f"{dip('vm1-1')}/32", "dev", "eth0")
        attach = ("host", "attach", "host1", "--name", "vm1-1", "--interface", "vm2", "--mac", mac, "--dip")
        self.lab.anantactl(*attach, dip("vm1-2"))
        self.start("client1", "peer_server", PORT)
        script = (f"import socket, sys; s = socket.socket(type=socket.SOCK_DGRAM); s.bind(('{dip('vm1-1')}', int(sys.argv[1]))); s.settimeout(20); "
                  f"s.sendto(b'?', ('{CLIENT}', {PORT})); print(s.recv(99))")

        def seen_as(vm: str, ports: range) -> list[str]:
            return [self.lab.exec(vm, "python3", "-c", script, port).stdout for port in ports]

        eventually(lambda: self.row(dip("vm1-2"))["state"] == self.row()["state"] == "attached", "both are attached")
        before = seen_as("vm1-1", range(5000, 5004))
        self.lab.anantactl(*attach, dip("vm1-1"))
        eventually(lambda: "all_flows=1" in self.lab.log("host1"), "the DIP changes its worker")
        after = seen_as("vm1-2", range(5000, 5006))
        self.assertEqual((after[:4], len(set(after))), (before, 6))
        self.assertEqual(self.lab.counters("host", "host1")["snat_requests"], 0)

    @long_tier
    def test_in_a_full_directory_fewer_workers_run_and_say_why(self) -> None:
        self.up(hosts=1, vms=3)
        state = f"{self.lab.directory}/host1/state"
        self.lab.kill("host1")
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=52m,mode=700", "state", state], check=True)  # a file has 20 MB
        self.addCleanup(subprocess.run, ["umount", "--lazy", state], check=True)
        self.lab.start("host1")
        eventually(self.lab.is_well, "the agent is back")
        sessions = self.begin()
        self.lab.configure("host1", "agent", workers=4)
        eventually(lambda: "2 of 4 workers run" in self.lab.anantactl("status", check=False).stdout, "the status has the trouble")
        self.assertEqual(self.flow_files(), ["flows", "flows.1"])
        self.assert_none_lost(sessions)

    @long_tier
    def test_the_flows_of_the_last_release_are_spread_over_the_workers(self) -> None:
        with unittest.mock.patch.dict(os.environ, ANANTA_BIN=build(LAST_RELEASE), ANANTA_LAB_AGENT_WORKERS=""):
            self.up(hosts=1, vms=3)
        sessions = self.begin(probe=None)
        self.lab.kill("host1")
        path = pathlib.Path(self.lab.directory, "host1", "agent.json")
        path.write_text(json.dumps({**json.loads(path.read_text(encoding="utf-8")), "workers": 3}), encoding="utf-8")
        self.lab.lab("start", "host1", "--bin", os.environ["ANANTA_BIN"])
        eventually(lambda: all(self.lab.counters("host", "host1")[f"worker_{n}_flows"] >= 20 for n in range(3)), "each worker has flows")
        self.assert_none_lost(sessions)
