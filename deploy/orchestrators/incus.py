#!/usr/bin/python3 -B
"""Attaches the instances of Incus to Ananta's private networks. A project is a tenant, and the keys user.ananta.* of a NIC name its network and groups."""

import contextlib
import json
import subprocess
import sys
import time
from collections.abc import Iterable

import lister
from lister import Json, Listing, Problem

# A project whose users may add NICs of the type p2p lets them add routes to the host, too. So the NICs name a managed bridge, as restricted projects require.
BRIDGE = "ananta"
INCUS = ("incus", "--force-local")
PREFIX = "user.ananta."
KEYS = ("network", "groups", "address")
BYPASSED_KEYS = ("limits.", "security.", "ipv4.", "ipv6.", "vlan")  # Incus applies these in the bridge or in the host's kernel
STATES = {"Running": "running", "Ready": "running", "Frozen": "running", "Stopped": "stopped"}
LOCAL_EVENTS = {f"instance-{action}" for action in ("created", "started", "restarted", "stopped", "shutdown", "updated", "renamed", "restored", "migrated")}
CLUSTER_EVENTS = {"instance-deleted", "profile-updated"}


def query(path: str) -> Json:
    return json.loads(lister.run(*INCUS, "query", path))


def query_all(kind: str, selector: str = "") -> list[Json]:
    return json.loads(lister.run(*INCUS, "query", f"/1.0/{kind}?recursion=1{selector}")) or []


def query_instances() -> list[Json]:
    return query_all("instances", "&all-projects=true")


def member_name() -> str:
    """Returns the `location` of this host's instances and events."""
    server = query("/1.0")["environment"]
    return server["server_name"] if server["server_clustered"] else "none"


def is_loaded(instance: Json) -> bool:
    """Incus lists an instance of an unreachable member without its configuration."""
    return instance.get("expanded_devices") is not None


def identify(instances: list[Json]) -> dict[str, Json]:
    """Returns the instances by their ids. An id begins with the project's hash, because a tenant can choose a UUID by importing a backup.

    An imported backup also has the UUID of its original, as has the temporary copy of a move. The oldest instance keeps the plain id."""
    by_id: dict[str, Json] = {}
    for instance in sorted(filter(is_loaded, instances), key=lambda instance: (instance["created_at"], instance["name"])):
        vm_id = f"{lister.digest(instance['project'])}.{lister.digest(instance['config'].get('volatile.uuid', ''))}"
        by_id[f"{vm_id}.{lister.digest(instance['name'])}" if vm_id in by_id else vm_id] = instance
    return by_id


def is_on_bridge(device: Json) -> bool:
    return device.get("network") == BRIDGE or (device.get("nictype") == "bridged" and device.get("parent") == BRIDGE)


def is_for_ananta(device: Json) -> bool:
    return device["type"] == "nic" and (is_on_bridge(device) or any(key.startswith(PREFIX) for key in device))


def read_options(project: str, device: Json) -> Json:
    """No key names a tenant, a plain address or an open firewall, since whoever may edit the instance can set the keys."""
    def items(key: str) -> list[str]:
        return [item.strip() for item in device.get(PREFIX + key, "").split(",") if item.strip()]

    if not is_on_bridge(device) and device.get("nictype") != "p2p":
        raise Problem(f"it needs network={BRIDGE}")
    for key in device:
        if key.startswith(PREFIX) and key.removeprefix(PREFIX) not in KEYS:
            raise Problem(f"the key {lister.quote(key)} is unknown. {PREFIX}* takes {', '.join(KEYS)}")
        if key.startswith(BYPASSED_KEYS):
            raise Problem(f"the key {lister.quote(key)} has no effect in Ananta's networks, so remove it")
    if PREFIX + "network" not in device:
        raise Problem(f"it needs the key {PREFIX}network")
    network = lister.check_name(device[PREFIX + "network"], "the network")
    return {"network": f"{network}@{lister.check_name(project, 'the project')}", "groups": lister.parse_groups(items("groups")),
            "addresses": lister.parse_addresses(items("address"))}


def take_port(device: Json, port: str) -> str | None:
    """Returns the port if it is the device's. Only Incus may write the key that names it."""
    is_fresh = lister.master_of(port) == BRIDGE if is_on_bridge(device) else device.get("nictype") == "p2p" and lister.exists(port)
    if is_fresh:
        lister.take_port(port)
    return port if lister.is_taken(port) else None


def describe(vm_id: str, instance: Json) -> Json:
    state, config = STATES.get(instance["status"], "unknown"), instance["config"]
    devices = {name: device for name, device in instance["expanded_devices"].items() if is_for_ananta(device)}
    ports = {name: port for name in devices if state == "running" and (port := config.get(f"volatile.{name}.host_name"))}
    # During a live migration, the keys already name the ports of the new host.
    if state == "unknown" or (instance["type"] == "virtual-machine" and not all(map(lister.exists, ports.values()))):
        return {"id": vm_id, "state": "unknown"}
    nics = [lister.describe_nic(name, device.get("hwaddr") or config.get(f"volatile.{name}.hwaddr", ""),
                                take_port(device, ports[name]) if name in ports else None, lambda: read_options(instance["project"], device))
            for name, device in sorted(devices.items())]
    return lister.describe_vm({"id": vm_id, "name": instance["name"]}, state, nics)


class Incus(lister.Lister):
    name = "incus"

    def placeholders(self) -> Iterable[str]:
        return [BRIDGE]

    def list_guests(self) -> Listing:
        here, instances = member_name(), query_instances()
        vms = [describe(vm_id, instance) for vm_id, instance in identify(instances).items() if instance["location"] == here]
        return Listing(vms, all(is_loaded(instance) for instance in instances if instance["location"] == here))

    def find_deleted(self, ids: list[str]) -> list[str]:
        instances = query_instances()
        known = identify(instances)
        doubtful = {lister.digest(instance["project"]) for instance in instances if not is_loaded(instance)}
        return [vm_id for vm_id in ids if vm_id not in known and vm_id.split(".")[0] not in doubtful]

    def watch(self) -> None:
        while True:
            with contextlib.suppress(*lister.FAILURES):  # the next list fails in the same way, and reports it
                self.read_events(member_name())
            time.sleep(1)

    def read_events(self, here: str) -> None:
        """Also returns when the host has joined a cluster, which gives it another name."""
        with subprocess.Popen([*INCUS, "monitor", "--all-projects", "--type=lifecycle", "--format=json"], stdout=subprocess.PIPE) as monitor:
            try:
                self.changed.set()
                for event in map(json.loads, filter(bytes.strip, monitor.stdout or [])):
                    action, location = event["metadata"]["action"], event.get("location") or "none"
                    if action in CLUSTER_EVENTS or (action in LOCAL_EVENTS and location == here):
                        self.changed.set()
                    if here == "none" and location != here:
                        return
            finally:
                monitor.kill()

    def add_tenant(self, tenant: str, network: str) -> None:
        create_bridge()
        project = next((project for project in query_all("projects") if project["name"] == tenant), None)
        if project is None:
            lister.run_aloud(*INCUS, "project", "create", tenant, "-c", "restricted=true", "-c", f"restricted.networks.access={BRIDGE}")
        elif project["config"].get("restricted") != "true" or project["config"].get("restricted.networks.access") != BRIDGE:
            print(f"warning: the project {tenant} is not restricted to the network {BRIDGE}, so its users can avoid Ananta's firewall", file=sys.stderr)
        if project is not None and project["config"].get("features.profiles") != "true":
            return  # its profile is that of the default project
        present = query(f"/1.0/profiles/default?project={tenant}")["devices"]
        root = query("/1.0/profiles/default?project=default")["devices"].get("root")
        add_device = (*INCUS, "profile", "device", "add", "--project", tenant, "default")
        if root and not any(device.get("path") == "/" for device in present.values()):
            lister.run_aloud(*add_device, "root", "disk", "path=/", f"pool={root['pool']}")
        if not any(device["type"] == "nic" for device in present.values()):
            lister.run_aloud(*add_device, "eth0", "nic", "name=eth0", f"network={BRIDGE}", f"{PREFIX}network={network}")


def create_bridge() -> None:
    """A cluster wants a network defined on each member first."""
    bridge = next((network for network in query_all("networks", "&project=default") if network["name"] == BRIDGE and network["managed"]), None)
    if bridge is not None and bridge["status"] == "Created":
        return
    create = (*INCUS, "network", "create", BRIDGE, "--project", "default", "--type", "bridge")
    for member in [] if member_name() == "none" else query_all("cluster/members"):
        if bridge is None or member["server_name"] not in bridge["locations"]:
            lister.run_aloud(*create, "--target", member["server_name"])
    lister.run_aloud(*create, "ipv4.address=none", "ipv6.address=none", "dns.mode=none")  # with DNS, an instance could have only one NIC there


if __name__ == "__main__":
    sys.exit(lister.main(Incus(), __doc__))
