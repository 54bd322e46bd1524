"""The paths that packets can take through a machine, each with the counters that prove that they took it."""

import json
import re
from dataclasses import dataclass
from typing import Callable

from harness import eventually

from .node import Node
from .options import Variant
from .testbed import Testbed


@dataclass(frozen=True)
class Counts:
    handled: int  # packets
    on_path: int  # those that took the named path, and not a slower one


@dataclass(frozen=True)
class Path:
    node: Node
    count: Callable[[], Counts]
    has_workers: bool = False


def queue_counter(node: Node, name: str) -> int:
    return sum(map(int, re.findall(rf"rx_queue_\d+_{name}: (\d+)", node.shell("ethtool -S eth0"))))


def count_received(node: Node) -> int:
    """A veth counts here the frames of its receiving thread, also without XDP."""
    return queue_counter(node, "xdp_packets")


def without_fallback(node: Node, count_packets: Callable[[], int]) -> Path:
    def count() -> Counts:
        n = count_packets()
        return Counts(n, n)
    return Path(node, count)


def plain(node: Node) -> Path:
    return without_fallback(node, lambda: count_received(node))


def forwarding(node: Node) -> Path:
    return without_fallback(node, lambda: sum(json.loads(node.shell("nstat -asjz IpForwDatagrams Ip6OutForwDatagrams"))["kernel"].values()))


def ipvs(node: Node) -> Path:
    def count_packets() -> int:
        of_cpus = re.findall(r"^ *\w+ +\w+ +(\w+)(?: +\w+){3}$", node.shell("tail -n +3 /proc/net/ip_vs_stats_percpu"), re.MULTILINE)
        return sum(int(n, 16) for n in of_cpus)
    return without_fallback(node, count_packets)


def mux_counters(bed: Testbed, node: Node) -> dict[str, int]:
    return bed.lab.control().ask("mux", "show", node.name)["counters"]


def mux(bed: Testbed, node: Node, variant: Variant) -> Path:
    def count() -> Counts:
        counters = mux_counters(bed, node)
        on_path = queue_counter(node, "xdp_(?:tx|redirect)") if variant.has_xdp else counters["cached_packets"]
        return Counts(counters["forwarded_packets"], on_path)

    if variant.has_own_nic and not variant.has_xdp:
        with node.entered():
            bed.bpf.attach_xdp("pass", node.link)
    eventually(lambda: mux_counters(bed, node).get("xdp", 0) == variant.has_xdp, f"the mux of the contender {variant.name} uses its hook")
    return Path(node, count, has_workers=True)


def refusing_mux(bed: Testbed, node: Node) -> Path:
    def count() -> Counts:
        counters = mux_counters(bed, node)
        return Counts(counters["rx_packets"], counters.get("cache_refused", 0))
    return Path(node, count, has_workers=True)


def agent(bed: Testbed, node: Node) -> Path:
    def count() -> Counts:
        counters = bed.lab.control().ask("host", "show", node.name)["counters"]
        return Counts(counters["inbound_packets"] + counters["outbound_packets"], counters["cached_packets"])
    return Path(node, count, has_workers=True)
