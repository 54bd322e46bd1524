"""The switch between client, balancers and backends. It cuts large frames, as a wire does, and no machine pays for its time."""

import os
import struct

from . import threads
from .libbpf import u32
from .node import Node
from .testbed import Testbed

U64 = struct.Struct("Q")


def tunnel_offloads(state: str) -> str:
    return f"tx-ipxip4-segmentation {state} tx-ipxip6-segmentation {state}"


def add_xdp_adapter(bed: Testbed, node: Node) -> int:
    """A veth copies each skb for an XDP program, which a NIC does not. Returns a link that makes this copy in a thread of its own."""
    entry, adapter = f"entry{node.port}", f"strip{node.port}"
    bed.fabric.shell(f"ip link add {entry} up type veth peer name {adapter}; ip link set {adapter} up; ethtool -K {entry} tx off")
    link = bed.fabric.describe_link(adapter)
    bed.bpf.write("port_of_adapter", u32(link["ifindex"]), u32(node.port))
    with bed.fabric.entered():
        bed.bpf.attach_xdp("strip_skb", link["ifindex"])
    bed.fabric.receive_in_thread(adapter, os.SCHED_BATCH)
    return bed.fabric.describe_link(entry)["ifindex"]


def connect(bed: Testbed, node: Node, has_xdp: bool = False) -> None:
    port = bed.port_name(node)
    node.shell("ethtool -K eth0 tx on sg on tso on")
    bed.fabric.shell(f"ethtool -K {port} tx on sg on tso off {tunnel_offloads('off')}; tc qdisc add dev {port} clsact")
    node.threads.append(node.receive_in_thread("eth0", os.SCHED_BATCH))
    for worker in node.workers:
        threads.pin(worker, os.SCHED_BATCH)
    if has_xdp:
        link = add_xdp_adapter(bed, node)
        bed.fabric.receive_in_thread(port, os.SCHED_BATCH)  # the switch then takes none of the machine's time
    else:
        link = node.port
        node.switch_ns = lambda: bed.bpf.read("switch_ns", u32(node.port), U64)[0]
    bed.bpf.write("link_of_mac", node.mac.ljust(U64.size, b"\0"), u32(link))
    with bed.fabric.entered():
        bed.bpf.attach_tc("switch_frame", node.port)
