"""What ananta-incus and ananta-proxmox share. Each lists its orchestrator's guests for `anantactl vm sync`, and keeps no records.

Neither orchestrator takes a network plug-in, and both let a tenant plug a NIC only into a bridge. So Ananta's NICs name a placeholder bridge, which the
lister keeps down. It takes their ports out of that bridge for the agent, and puts them into a link group from which the host accepts nothing. A guest
therefore has no network except through the agent: not before it is attached, not after a refusal, and not while the lister or the agent is away.
"""

import abc
import argparse
import contextlib
import dataclasses
import fcntl
import hashlib
import ipaddress
import json
import os
import re
import shlex
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]

AGENT_SOCKET = "/run/ananta/agent.sock"
LINKS = Path("/sys/class/net")
PORT_GROUP = 7400  # the link group of the guests' ports
NAME = r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}"
MAX_ITEMS = 32  # of a guest's NICs, or a NIC's groups or addresses
MAX_LIST_BYTES = 900_000  # of JSON. The agent takes 1 MiB in its own encoding
INTERVAL_S = 30  # between two lists if nothing happens
PAUSE_S = 0.2  # between two lists at least
MAX_RETRY_S = 5
COMMAND_TIMEOUT_S = 120
REFUSED, NO_ANSWER = 1, 3  # exit codes of anantactl
# The agent drops what it receives on an attached port, but gives the port back to the kernel when the guest is stopped or refused.
PORT_RULES = "".join(f"""
    table {family} ananta_guests
    delete table {family} ananta_guests
    table {family} ananta_guests {{
        chain ports {{ type filter hook {hook} priority -500; iifgroup {PORT_GROUP} drop; }}
    }}
""" for family, hook in (("inet", "prerouting"), ("arp", "input")))


class Failure(RuntimeError):
    """A command has failed, or the orchestrator has given no complete answer."""


class Problem(ValueError):
    """Why a guest or one of its NICs cannot be attached. `anantactl status` shows the sentence."""


FAILURES = (Failure, OSError, json.JSONDecodeError, subprocess.TimeoutExpired)


def run(*argv: str, stdin: str = "") -> str:
    done = subprocess.run(argv, input=stdin, capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S, check=False)
    if done.returncode != 0:
        raise Failure(f"{shlex.join(argv)}: {done.stderr.strip()}")
    return done.stdout


def run_aloud(*argv: str, stdin: str = "") -> None:
    print(shlex.join(argv), flush=True)
    run(*argv, stdin=stdin)


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:12]


# ---- Values that tenants write. One of them must never make the whole list invalid.


def quote(text: str) -> str:
    return json.dumps(text[:40])


def check_name(text: str, what: str) -> str:
    if not re.fullmatch(NAME, text):
        raise Problem(f"{what} {quote(text)} must have 1 to 63 letters, digits, dots, dashes or underscores")
    return text


def check_count(items: list[Any], what: str) -> list[Any]:
    if len(items) > MAX_ITEMS:
        raise Problem(f"it has more than {MAX_ITEMS} {what}")
    return items


def parse_groups(names: Iterable[str]) -> list[str]:
    return [check_name(name, "the group") for name in check_count(sorted(set(names)), "groups")]


def parse_addresses(texts: list[str]) -> list[str]:
    """Takes addresses with or without a prefix length. A scope is refused, because Ananta writes an address's network after a percent sign."""
    addresses = []
    for text in check_count(texts, "addresses"):
        try:
            addresses.append(str(ipaddress.ip_interface(text.replace("%", "?")).ip))
        except ValueError:
            raise Problem(f"{quote(text)} is not an IP address") from None
    return addresses


def describe_nic(label: str, mac: str, interface: str | None, read_options: Callable[[], Json]) -> Json:
    try:
        options = {key: value for key, value in read_options().items() if value}
    except Problem as problem:
        return {"mac": mac.lower(), "problem": f"NIC {quote(label)}: {problem}"}
    return {"mac": mac.lower(), **({"interface": interface} if interface else {}), **options}


def describe_vm(identity: Json, state: str, nics: list[Json]) -> Json:
    """Leaves the NICs out unless they are all known, because the agent frees the addresses of a NIC that is missing."""
    vm = {**identity, "state": state}
    if len(nics) > MAX_ITEMS:
        problem = f"it has more than {MAX_ITEMS} NICs"
    elif not all(re.fullmatch(r"([0-9a-f]{2}:){5}[0-9a-f]{2}", nic["mac"]) for nic in nics):
        problem = "one of its NICs has no MAC address"
    elif state == "stopped" and any("problem" in nic for nic in nics):
        return vm
    else:
        return {**vm, "nics": nics}
    return vm if state == "stopped" else {**vm, "problem": problem}


# ---- The host's interfaces


def master_of(interface: str) -> str | None:
    try:
        return (LINKS / interface / "master").readlink().name
    except OSError:
        return None


def read_number(interface: str, attribute: str) -> int:
    """Returns 0 for an interface that is gone."""
    try:
        return int((LINKS / interface / attribute).read_text(encoding="ascii"), 0)
    except OSError:
        return 0


def exists(interface: str) -> bool:
    return read_number(interface, "ifindex") != 0


def is_taken(port: str) -> bool:
    return read_number(port, "netdev_group") == PORT_GROUP and master_of(port) is None


def set_link(interface: str, *settings: str) -> None:
    try:
        run("ip", "link", "set", "dev", interface, *settings)
    except Failure:
        if exists(interface):
            raise


def take_port(port: str) -> None:
    """The kernel sets the group before it releases the port from its bridge."""
    if not is_taken(port):
        set_link(port, "group", str(PORT_GROUP), "nomaster")


# ---- The list


@dataclasses.dataclass
class Listing:
    vms: list[Json]
    is_complete: bool = True


@dataclasses.dataclass
class Answer:
    code: int  # the exit code of anantactl
    errors: list[str]
    absent: list[str]  # the ids of guests that have addresses on this host, and were not listed


def shorten(vms: list[Json]) -> list[Json]:
    """Refuses the guests with the longest entries until the list fits, so that a tenant's many NICs and groups cannot stop the lists of a host."""
    sizes = [len(json.dumps(vm)) for vm in vms]
    excess, vms = sum(sizes) - MAX_LIST_BYTES, list(vms)
    for i in sorted(range(len(vms)), key=lambda i: -sizes[i]):
        if excess > 0 and "nics" in vms[i]:
            vms[i] = {key: value for key, value in vms[i].items() if key != "nics"}
            if vms[i]["state"] != "stopped":
                vms[i]["problem"] = "this host's guests have too many NICs and groups"
            excess -= sizes[i] - len(json.dumps(vms[i]))
    return vms


class Lister(abc.ABC):
    name: str
    wakes_on_links = False

    def __init__(self) -> None:
        self.changed = threading.Event()

    @abc.abstractmethod
    def placeholders(self) -> Iterable[str]:
        """Returns the bridges that must stay down."""

    @abc.abstractmethod
    def list_guests(self) -> Listing:
        """Lists the guests of this host, and takes their ports."""

    @abc.abstractmethod
    def find_deleted(self, ids: list[str]) -> list[str]:
        """Returns those ids for which the orchestrator confirms that no host has the guest."""

    @abc.abstractmethod
    def watch(self) -> None:
        """Sets `changed` whenever the list may have changed. Never returns."""

    @abc.abstractmethod
    def add_tenant(self, tenant: str, network: str) -> None:
        """Lets the tenant's guests use the network, which exists. Repeating it changes nothing."""

    def close_placeholders(self) -> None:
        for bridge in self.placeholders():
            if read_number(bridge, "flags") & 1:  # IFF_UP
                set_link(bridge, "down")

    @contextlib.contextmanager
    def listing(self) -> Iterator[None]:
        """Makes it safe to take ports, and makes lists arrive in the order in which they were made."""
        with open(os.open(f"/run/ananta-{self.name}.lock", os.O_WRONLY | os.O_CREAT, 0o600), "wb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.close_placeholders()
            run("nft", "--file", "-", stdin=PORT_RULES)
            yield

    def send(self, listing: Listing, *options: str) -> Answer:
        request = json.dumps({"orchestrator": self.name, "complete": listing.is_complete, "vms": shorten(listing.vms)})
        done = subprocess.run(["anantactl", "vm", "sync", "-f", "-", "--agent-socket", AGENT_SOCKET, "-o", "json", *options],
                              input=request, capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S, check=False)
        answer = json.loads(done.stdout or "{}")
        errors = [f"{vm.get('name', vm['id'])}: {vm['error']}" for vm in answer.get("vms", []) if "error" in vm]
        if done.returncode != 0 and not errors:
            errors = [done.stderr.strip()]
        is_pending = any(vm["result"] == "pending" for vm in answer.get("vms", []))
        return Answer(NO_ANSWER if is_pending else done.returncode, errors, [vm["id"] for vm in answer.get("absent", [])])

    def sync(self) -> tuple[bool, list[str]]:
        """Returns whether the list should be repeated soon, and the errors."""
        with self.listing():
            listing = self.list_guests()
            answer = self.send(listing)
            if answer.absent and (deleted := self.find_deleted(answer.absent)):
                listing.vms += [{"id": vm_id, "state": "deleted"} for vm_id in deleted]
                answer = self.send(listing)  # the whole list, since a guest may be waiting for the name of a deleted one
        is_unsettled = not listing.is_complete or any(vm["state"] == "unknown" for vm in listing.vms)
        return is_unsettled or answer.code == NO_ANSWER, answer.errors

    def watch_links(self) -> None:
        """An orchestrator brings its bridges up when it starts or reloads, and may not answer a query until it has started its guests."""
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as events:
            events.bind((0, 1))  # RTMGRP_LINK
            while True:
                with contextlib.suppress(*FAILURES):  # the next list fails in the same way, and reports it
                    self.close_placeholders()
                if self.wakes_on_links:
                    self.changed.set()
                with contextlib.suppress(OSError):  # the queue is empty, or has overflowed
                    events.recv(1)
                    while True:
                        events.recv(1, socket.MSG_DONTWAIT)

    def follow(self) -> None:
        watchers = [threading.Thread(target=target, daemon=True) for target in (self.watch_links, self.watch)]
        for watcher in watchers:
            watcher.start()
        reported: list[str] = []
        retry_s = PAUSE_S
        while all(watcher.is_alive() for watcher in watchers):
            self.changed.clear()
            try:
                is_unsettled, errors = self.sync()
            except FAILURES as failure:
                is_unsettled, errors = True, [str(failure)]
            for error in errors:
                if error not in reported:
                    print(error, file=sys.stderr, flush=True)
            reported = errors
            time.sleep(PAUSE_S)
            has_changed = self.changed.wait(retry_s if is_unsettled else INTERVAL_S)
            retry_s = PAUSE_S if has_changed else min(2 * retry_s, MAX_RETRY_S)
        raise Failure("it no longer hears of changes")


# ---- The command line


def create_network(tenant: str, options: argparse.Namespace) -> None:
    """Creates the network, and a VIP for the outbound connections of each of its families."""
    dns = ["--dns", options.dns] if options.dns else []
    run_aloud("anantactl", "network", "create", options.network, "--tenant", tenant, "--subnet", options.subnet, *dns)
    subnets = [ipaddress.ip_network(subnet.strip()) for subnet in options.subnet.split(",")]
    for version in sorted({subnet.version for subnet in subnets}):
        vip = {"name": f"{options.network}-egress{version}", "tenant": tenant, "in": options.network, "pool": options.pool,
               "snat": {"dips": [str(subnet) for subnet in subnets if subnet.version == version]}}
        run_aloud("anantactl", "vip", "apply", "-f", "-", stdin=json.dumps(vip))


def main(lister: Lister, description: str) -> int:
    parser = argparse.ArgumentParser(prog=f"ananta-{lister.name}", description=description)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("follow", help="keep the agent informed of this host's guests. The package's service runs this")
    adding = commands.add_parser("add-tenant", help="give each tenant a private network with outbound NAT, and let its guests use it")
    adding.add_argument("tenants", nargs="+", metavar="TENANT")
    adding.add_argument("--network", default="prod", metavar="NAME", help="the network's name (default: %(default)s)")
    adding.add_argument("--subnet", default="10.0.0.0/24", metavar="PREFIX,...", help="its subnets (default: %(default)s)")
    adding.add_argument("--dns", metavar="ADDRESS,...", help="the resolvers that DHCP announces (default: the site's)")
    adding.add_argument("--pool", default="default", metavar="NAME", help="the pool of the address for outbound NAT (default: %(default)s)")
    options = parser.parse_args()
    try:
        if options.command == "follow":
            lister.follow()
        for tenant in [check_name(tenant, "the tenant") for tenant in options.tenants]:
            create_network(tenant, options)
            lister.add_tenant(tenant, options.network)
    except (ValueError, *FAILURES) as failure:
        print(f"{parser.prog}: {failure}", file=sys.stderr)
    else:
        return 0
    return 1
