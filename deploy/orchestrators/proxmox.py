#!/usr/bin/python3 -B
"""Attaches the VMs and containers of Proxmox VE to Ananta's private networks. A VNet of the zone "ananta" stands for the network that its alias names."""

import contextlib
import dataclasses
import fcntl
import itertools
import json
import os
import re
import sys
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

import lister
from lister import Json, Listing, Problem

PVE = Path("/etc/pve")
SDN = "sdn/.running-config"  # what is applied, as opposed to what is pending
ZONE = STORAGE = "ananta"
STORAGE_PATH = "/usr/share/ananta/proxmox"  # the package has the hook script in its folder `snippets`
GROUP_TAG = "ananta."
POLL_S = 0.5  # the cluster's file system sends no events


@dataclasses.dataclass(frozen=True)
class Kind:
    prefix: str  # of the name in Ananta
    folder: str
    port: str
    lock: str


KINDS = {"qemu": Kind("vm", "qemu-server", "tap", "/run/lock/qemu-server/lock-{}.conf"), "lxc": Kind("ct", "lxc", "veth", "/run/lock/lxc/pve-config-{}.lock")}


def read(name: str) -> str:
    return (PVE / name).read_text(encoding="utf-8", errors="replace")


def read_optional(name: str) -> str:
    try:
        return read(name)
    except FileNotFoundError:
        return ""


def read_vnets() -> dict[str, str]:
    """Returns the alias of each of Ananta's VNets."""
    vnets = json.loads(read_optional(SDN) or "{}").get("vnets", {}).get("ids") or {}
    return {name: vnet.get("alias", "") for name, vnet in vnets.items() if vnet.get("zone") == ZONE}


def parse_config(text: str) -> dict[str, str]:
    """Leaves out the sections, which hold snapshots and pending changes."""
    lines = itertools.takewhile(lambda line: not line.startswith("["), text.split("\n"))
    return {match[1]: match[2] for line in lines if (match := re.fullmatch(r"([a-z][\w-]*):\s*(.*?)\s*", line))}


def parse_properties(text: str) -> dict[str, str]:
    return {key: value for key, _, value in (part.partition("=") for part in text.split(","))}


def parse_nics(config: dict[str, str]) -> dict[int, dict[str, str]]:
    return {int(match[1]): parse_properties(text) for key, text in config.items() if (match := re.fullmatch(r"net(\d+)", key))}


def find_mac(nic: dict[str, str]) -> str:
    """A VM's NIC has it after the name of its model."""
    return next((value for value in nic.values() if re.fullmatch(r"(\w\w:){5}\w\w", value)), "")


def bridge_of(port: str) -> str | None:
    """With firewall=1, Proxmox may put a bridge of the NIC's own between the port and its VNet."""
    master = lister.master_of(port)
    if match := re.fullmatch(r"fwbr(\d+)i(\d+)", master or ""):
        return lister.master_of(f"fwpr{match[1]}p{match[2]}")
    return master


class Cluster:
    """What the cluster's file system says at one moment. While that is not mounted, its lists are missing and the constructor fails."""

    def __init__(self) -> None:
        members = json.loads(read(".members"))
        self.node: str = members["nodename"]
        self.is_quorate = bool(members.get("cluster", {}).get("quorate", True))
        self.vnets = read_vnets()
        # Two clusters may share a site. Their CAs tell them apart, and a node keeps its CA when it founds a cluster.
        self.prefix = f"{lister.digest(read('pve-root-ca.pem'))}."
        entries = json.loads(read(".vmlist")).get("ids", {})
        self.guests = {vmid: Guest(self, vmid, KINDS[entry["type"]], entry["node"]) for vmid, entry in entries.items() if entry["type"] in KINDS}


@dataclasses.dataclass
class Guest:
    cluster: Cluster
    vmid: str
    kind: Kind
    node: str  # the one that has its configuration

    @property
    def id(self) -> str:
        return self.cluster.prefix + self.vmid

    @property
    def is_local(self) -> bool:
        return self.node == self.cluster.node

    def port(self, number: int) -> str:
        return f"{self.kind.port}{self.vmid}i{number}"

    def read_config(self) -> dict[str, str]:
        return parse_config(read(f"nodes/{self.node}/{self.kind.folder}/{self.vmid}.conf"))

    @contextlib.contextmanager
    def at_rest(self) -> Iterator[None]:
        """Raises BlockingIOError while Proxmox starts, stops or edits the guest. Its file and its ports then disagree, and may lack a NIC for a moment."""
        with contextlib.ExitStack() as stack:
            with contextlib.suppress(FileNotFoundError):
                fcntl.flock(stack.enter_context(open(self.kind.lock.format(self.vmid), "rb")), fcntl.LOCK_SH | fcntl.LOCK_NB)
            yield

    def has_own_firewall(self) -> bool:
        return re.search(r"(?im)^\s*enable:\s*1\s*$", read_optional(f"firewall/{self.vmid}.fw")) is not None

    def read_options(self, config: dict[str, str], number: int, nic: dict[str, str]) -> Json:
        """The network and the tenant come only from the VNet, so Proxmox's permissions on the VNet decide who may use them."""
        alias = self.cluster.vnets[nic["bridge"]]
        if not re.fullmatch(f"{lister.NAME}@{lister.NAME}", alias):
            raise Problem(f"the VNet {nic['bridge']} needs an alias like prod@shop, and has {lister.quote(alias)}")
        for key in ("rate", "tag", "trunks"):
            if nic.get(key, "0") != "0":
                raise Problem(f"the option {key} has no effect in Ananta's networks, so remove it")
        if nic.get("firewall") == "1" and self.has_own_firewall():
            raise Problem("Proxmox's firewall does not see its packets, so turn that off and use security groups")
        tags = re.split(r"[;,\s]+", config.get("tags", ""))
        static = {**parse_properties(config.get(f"ipconfig{number}", "")), **nic}
        return {"network": alias, "groups": lister.parse_groups(tag.removeprefix(GROUP_TAG) for tag in tags if tag.startswith(GROUP_TAG)),
                "addresses": lister.parse_addresses([static[key] for key in ("ip", "ip6") if "/" in static.get(key, "")])}

    def find_port(self, number: int, vnet: str, state: str) -> str | None:
        """Returns the NIC's port unless it is unplugged. That of an incoming VM stays in its VNet, which tells it from one that is leaving."""
        port = self.port(number)
        if state in ("starting", "incoming"):
            return port
        if bridge_of(port) == vnet:
            lister.take_port(port)
        return port if lister.is_taken(port) else None

    def describe(self, config: dict[str, str], state: str) -> Json:
        all_nics = parse_nics(config)
        nics = [lister.describe_nic(f"net{number}", find_mac(nic), self.find_port(number, nic["bridge"], state),
                                    lambda: self.read_options(config, number, nic))
                for number, nic in sorted(all_nics.items()) if nic.get("bridge") in self.cluster.vnets]
        identity = {"id": self.id, "name": self.kind.prefix + self.vmid}
        # Proxmox asks no permission for a NIC without a bridge, which QEMU connects through the host's own sockets.
        is_ours = bool(nics) or config.get("hookscript", "").startswith(f"{STORAGE}:")
        if is_ours and state != "stopped" and self.kind is KINDS["qemu"] and not all("bridge" in nic for nic in all_nics.values()):
            return {**identity, "state": state, "problem": "it has a NIC without a bridge, which would avoid Ananta's firewall"}
        return lister.describe_vm(identity, state, nics)

    def observe(self) -> Json | None:
        """Describes the guest by the ports that it has on this host. Returns None if it has nothing to do with this host."""
        config = self.read_config()
        ports = list(filter(lister.exists, map(self.port, parse_nics(config))))
        if not self.is_local and not ports:
            return None
        is_leaving = not self.is_local and any(map(lister.is_taken, ports))  # its file moves before its QEMU ends
        if is_leaving or config.get("lock") == "create":  # a restore empties the file first
            return {"id": self.id, "state": "unknown"}
        if not self.is_local:
            return self.describe(config, "incoming")
        return self.describe(config, "running" if ports else "stopped")


def pvesh_get(path: str) -> list[Json]:
    return json.loads(lister.run("pvesh", "get", path, "--output-format", "json"))


def choose_vnet_name(tenant: str, taken: set[str]) -> str:
    """A VNet's name is a letter and up to seven more letters or digits."""
    stem = re.sub(r"^[^A-Za-z]+|[^A-Za-z0-9]", "", tenant) or "net"
    names = (stem[:8 - len(suffix)] + suffix for suffix in itertools.chain([""], map(str, itertools.count(2))))
    return next(name for name in names if len(name) > 1 and name not in taken and not lister.exists(name))


class Proxmox(lister.Lister):
    name = "proxmox"
    wakes_on_links = True

    def placeholders(self) -> Iterable[str]:
        vnets = read_vnets()
        firewalls = [match for name in os.listdir(lister.LINKS) if (match := re.fullmatch(r"fwpr(\d+)p(\d+)", name)) and lister.master_of(name) in vnets]
        return [*vnets, *(f"fwbr{match[1]}i{match[2]}" for match in firewalls)]

    def list_guests(self) -> Listing:
        vms = []
        for guest in Cluster().guests.values():
            if not guest.is_local and not os.path.exists(guest.kind.lock.format(guest.vmid)):
                continue  # Proxmox has never started it here
            try:
                with guest.at_rest():
                    if vm := guest.observe():
                        vms.append(vm)
            except (BlockingIOError, FileNotFoundError):  # its file may just have moved to another node
                vms.append({"id": guest.id, "state": "unknown"})
        return Listing(vms)

    def find_deleted(self, ids: list[str]) -> list[str]:
        cluster = Cluster()
        known = {guest.id for guest in cluster.guests.values()}
        return [vm_id for vm_id in ids if cluster.is_quorate and vm_id.startswith(cluster.prefix) and vm_id not in known]

    def watch(self) -> None:
        """The list of guests has a version, which rises with each change of a guest's file."""
        last: list[str] = []
        while True:
            with contextlib.suppress(OSError):  # the next list fails in the same way, and reports it
                now = [read_optional(name) for name in (".vmlist", ".members", SDN)]
                if now != last:
                    self.changed.set()
                last = now
            time.sleep(POLL_S)

    def add_tenant(self, tenant: str, network: str) -> None:
        if not any(storage["storage"] == STORAGE for storage in pvesh_get("/storage")):
            lister.run_aloud("pvesh", "create", "/storage", "--storage", STORAGE, "--type", "dir", "--path", STORAGE_PATH, "--content", "snippets")
        if not any(zone["zone"] == ZONE for zone in pvesh_get("/cluster/sdn/zones")):
            lister.run_aloud("pvesh", "create", "/cluster/sdn/zones", "--zone", ZONE, "--type", "simple")
        alias, vnets = f"{network}@{tenant}", pvesh_get("/cluster/sdn/vnets")
        if not any((vnet["zone"], vnet.get("alias")) == (ZONE, alias) for vnet in vnets):
            name = choose_vnet_name(tenant, {vnet["vnet"] for vnet in vnets})
            lister.run_aloud("pvesh", "create", "/cluster/sdn/vnets", "--vnet", name, "--zone", ZONE, "--alias", alias)
        if alias not in read_vnets().values():
            lister.run_aloud("pvesh", "set", "/cluster/sdn")

    def run_hook(self, vmid: str, phase: str) -> int:
        """Proxmox holds the guest's lock meanwhile, so the service leaves the guest alone. Only a failure of pre-start refuses the start."""
        if phase not in ("pre-start", "post-start"):
            return 0
        with self.listing():
            guest = Cluster().guests.get(vmid)
            if guest is None:
                raise lister.Failure(f"the cluster has no guest {lister.quote(vmid)}")
            if not guest.is_local and phase == "post-start":
                return 0
            state = {"pre-start": "starting", "post-start": "running"}[phase] if guest.is_local else "incoming"
            vm = guest.describe(guest.read_config(), state)
            if not vm.get("nics") and "problem" not in vm:
                return 0
            answer = self.send(Listing([vm], is_complete=False), *(["--wait"] if state == "incoming" else []))
        for error in answer.errors:
            print(f"ananta: {error}", file=sys.stderr)
        # After a power cut, guests may start before the agent or a leader is back. The service attaches them later.
        may_start_detached = answer.code == lister.NO_ANSWER and guest.is_local and "problem" not in vm
        return 0 if may_start_detached else answer.code


def main() -> int:
    if len(sys.argv) != 4 or sys.argv[1] != "hook":
        return lister.main(Proxmox(), __doc__)
    try:
        return Proxmox().run_hook(*sys.argv[2:])
    except lister.FAILURES as failure:
        print(f"ananta: {failure}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
