"""Inbound, SNAT and Fastpath traffic over both families, between the client and the VMs of both racks."""

import itertools
import json
import math
import pathlib
import subprocess
from typing import Any

from harness import TOOLS, Lab, dip, dip6, document, endpoint, eventually, in_url, lifecycle, topology

import configs

VMS = ("vm1-1", "vm2-1")
SERVED = ("203.0.113.10", "2001:db8:5::10")
EGRESS = ("203.0.113.20", "2001:db8:5::20")
CLIENT = ("198.51.100.11", f"{topology.INTERNET6}::11")
WEB_PORT, STREAM_PORT = 8080, 7000
ACROSS = {"vm1-1": 7002, "vm2-1": 7001}  # the ports of SERVED that lead a VM to the other rack
CONNECTIONS = 8
ATTEMPT_S = 0.05  # of tools/new_connections.py
CALM_S = 1  # so long a time without a failure is no part of an outage


def serve_pages_outside(lab: Lab) -> None:
    directory = f"{lab.directory}/client1"
    pathlib.Path(directory, "nginx.conf").write_text(configs.nginx(lifecycle.Lab(lab.prefix).node("client1"), directory, lab.big_file(), 1), encoding="utf-8")
    lab.spawn("client1", "nginx", "-p", directory, "-c", "nginx.conf", "-e", "stderr")


def publish(lab: Lab) -> None:
    lab.apply_settings(fastpath={"prefixes": [topology.VIP_PREFIX, topology.VIP6_PREFIX]})
    for served, egress, family, address_of in zip(SERVED, EGRESS, (4, 6), (dip, dip6)):
        endpoints = [endpoint(VMS, port, port, name=f"both-{port}", family=family) for port in (WEB_PORT, STREAM_PORT)]
        endpoints += [endpoint([other], ACROSS[vm], STREAM_PORT, name=other, family=family) for vm, other in zip(VMS, reversed(VMS))]
        lab.apply(document(served, *endpoints))
        lab.apply({"vip": egress, "tenant": "test", "snat": {"dips": [address_of(vm) for vm in VMS]}})
    lab.anantactl("fastpath", "on", "--wait")
    serve_pages_outside(lab)
    servers = [lab.spawn(node, "python3", f"{TOOLS}/long_lived.py", "serve", STREAM_PORT, node, "--address", address, "--every", 0.2, "--patience", 60)
               for node, addresses in {"client1": CLIENT, **{vm: (dip(vm), dip6(vm)) for vm in VMS}}.items() for address in addresses]
    assert all(server.stdout.readline() == "ready\n" for server in servers)
    for vip in SERVED + EGRESS:
        for spine in "spine1", "spine2":
            eventually(lambda spine=spine, vip=vip: len(lab.next_hops(spine, vip)) == 4, f"{spine} spreads {vip} over all leaves")


def outage_s(seen: dict[str, Any], attempt_s: float = ATTEMPT_S) -> float:
    if not seen["is_steady"]:
        return math.inf
    gaps = [later - earlier for earlier, later in itertools.pairwise([-math.inf, *sorted(seen["failed"])])]
    return round(sum(gap if gap < CALM_S else attempt_s for gap in gaps), 2)


class NewConnections:
    def __init__(self, lab: Lab) -> None:
        targets = {"client1": SERVED, **dict.fromkeys(VMS, CLIENT + SERVED)}
        self.children = {node: lab.spawn(node, "python3", f"{TOOLS}/new_connections.py", *(f"{address}:{WEB_PORT}" for address in addresses),
                                         stdin=subprocess.PIPE) for node, addresses in targets.items()}

    def outages(self) -> dict[str, float]:
        """Waits until all are answered. Returns for how many seconds each path has lost connections since the last call."""
        for child in self.children.values():
            print(file=child.stdin, flush=True)
        paths = {f"{node} to {target}": seen for node, child in self.children.items() for target, seen in json.loads(child.stdout.readline()).items()}
        return {path: outage_s(seen) for path, seen in paths.items() if seen["failed"]}


class OpenConnections:
    def __init__(self, lab: Lab) -> None:
        paths = [("client1", address, STREAM_PORT) for address in SERVED]
        paths += [(vm, address, STREAM_PORT) for vm in VMS for address in CLIENT]
        paths += [(vm, address, ACROSS[vm]) for vm in VMS for address in SERVED]
        self.children = {f"{node} to {address}": lab.spawn(node, "python3", f"{TOOLS}/long_lived.py", "run", f"{in_url(address)}:{port}",
                                                           "--connections", CONNECTIONS, "--every", 0.2, "--patience", 60) for node, address, port in paths}
        assert all(child.stdout.readline().startswith("open") for child in self.children.values())
        for host in "host1", "host2":
            eventually(lambda host=host: lab.counters("host", host)["fastpath_flows"] >= 4 * CONNECTIONS, f"the connections of {host} use Fastpath")

    def finish(self) -> dict[str, Any]:
        """Closes them. Returns the paths on which one broke, with the reasons."""
        for child in self.children.values():
            child.terminate()
        outcomes = {path: json.loads(child.communicate(timeout=180)[0]) for path, child in self.children.items()}
        return {path: seen["first_broken"] or seen["failed"] for path, seen in outcomes.items() if seen["finished"] != CONNECTIONS}
