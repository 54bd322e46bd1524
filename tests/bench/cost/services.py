"""The part that charges the balancer and the backend for real TCP and UDP traffic."""

import contextlib
import functools
import os
import socket
import subprocess
from dataclasses import dataclass
from typing import Callable, Iterator

from . import paths, peers, rounds, switch, threads
from .cells import Cell
from .client import BULK_BYTES, Client, open_socket
from .family import PORT, Address, Family
from .node import Namespace, Node
from .options import Options, Variant
from .rounds import Unit
from .testbed import Testbed, testbed

MICROSECONDS, MS_PER_GB = Unit("us", 1000), Unit("ms a GB", BULK_BYTES / 1000)
CLIENT_MTU = 1500
FIRST_QUERY_BATCHES = 1250  # an agent pays once for each page of its tables, and for adding its large maps


@dataclass(frozen=True)
class Load:
    work: Callable[[Client, int], int]
    times: int  # in a turn
    unit: Unit
    tunnel_offloads: str = "on"


LOADS = {
    "requests": Load(Client.request_in_batches, 16, MICROSECONDS),
    "single": Load(Client.request_singly, 150, MICROSECONDS),
    "download": Load(Client.download, 25, MS_PER_GB),
    "upload": Load(Client.upload, 25, MS_PER_GB),
    "cut-upload": Load(Client.upload, 25, MS_PER_GB, tunnel_offloads="off"),
    "connections": Load(Client.connect_briefly, 4, MICROSECONDS),
    "queries": Load(Client.query, 24, MICROSECONDS),
}


@dataclass(frozen=True)
class Service:
    name: str
    address: Address
    paths: dict[str, paths.Path]


def start_backend(bed: Testbed, options: Options, node: Node, address: Address, vm: Namespace | None = None) -> None:
    """Starts the server on the node, or in its VM."""
    switch.connect(bed, node)
    with (vm or node).entered(), open_socket(bed.family, socket.SOCK_STREAM) as tcp, open_socket(bed.family, socket.SOCK_DGRAM) as udp:
        for bound in (tcp, udp):
            bound.bind((str(address), PORT))
            bound.setblocking(False)
        tcp.listen(4096)
        server = bed.stack.enter_context(subprocess.Popen([options.programs / "cost-server"], stdin=tcp.fileno(), stdout=udp.fileno()))
    bed.stack.callback(server.kill)
    threads.pin(server.pid, os.SCHED_BATCH)
    node.threads.append(server.pid)


def start_balancer(bed: Testbed, node: Node, has_xdp: bool = False) -> Address:
    """Returns its VIP."""
    switch.connect(bed, node, has_xdp)
    vip = bed.family.vips[bed.nodes.index(node)]
    bed.client.shell(f"ip route add {vip} via {node.address}")
    return vip


def start_direct(bed: Testbed, options: Options) -> Service:
    backend = bed.add_machine()
    start_backend(bed, options, backend, backend.address)
    return Service("direct", backend.address, {"backend": paths.plain(backend)})


def start_nftables(bed: Testbed, options: Options) -> Service:
    balancer, backend = peers.add_router(bed), bed.add_machine()
    vip = start_balancer(bed, balancer)
    start_backend(bed, options, backend, backend.address)
    peers.nat_to_backend(balancer, bed.family, vip, backend)
    return Service("nftables", vip, {"balancer": paths.forwarding(balancer), "backend": paths.plain(backend)})


def start_ipvs(bed: Testbed, options: Options) -> Service:
    balancer, backend = peers.add_router(bed), bed.add_machine()
    vip = start_balancer(bed, balancer)
    peers.route_directly(balancer, vip, backend)
    start_backend(bed, options, backend, vip)
    return Service("ipvs", vip, {"balancer": paths.ipvs(balancer), "backend": paths.plain(backend)})


def start_ananta(bed: Testbed, options: Options, balancer: Node, backend: Node) -> Iterator[Service]:
    variant = bed.lab.variants[balancer.name]
    vip = start_balancer(bed, balancer, variant.has_xdp)
    start_backend(bed, options, backend, backend.address)
    bed.publish({vip: [backend.address]}, ("tcp", "udp"))
    mux = paths.mux(bed, balancer, variant)
    if variant.has_xdp:  # behind XDP a veth vouches for no checksum, so the backend's time would not compare
        yield Service(variant.name, vip, {"balancer": mux})
        return
    yield Service(variant.name, vip, {"balancer": mux, "backend": paths.agent(bed, backend)})
    yield Service(f"{variant.name}-no-vip", backend.address, {"backend": paths.plain(backend)})


def start_nftables_host(bed: Testbed, options: Options) -> Service:
    """The host translates with conntrack, and routes to its VM."""
    balancer, host = peers.add_router(bed), peers.add_router(bed)
    vip = start_balancer(bed, balancer)
    vm, address = bed.add_vm(host)
    host.shell(f"ip address add {bed.family.vms[1]}/{bed.family.vms.prefixlen} dev vm0")
    start_backend(bed, options, host, address, vm)
    peers.nat_to_backend(balancer, bed.family, vip, host)
    peers.set_nat_rule(host, bed.family, f"{bed.family.nft} daddr {host.address} th dport {PORT} dnat to {address}")
    return Service("nftables-vm", vip, {"host": paths.forwarding(host)})


def start_ananta_host(bed: Testbed, options: Options, balancer: Node, host: Node) -> Service:
    vip = start_balancer(bed, balancer)
    vm, address = bed.add_vm(host)
    start_backend(bed, options, host, address, vm)
    balancer.shell(f"ip route add {address} via {host.address}")
    control = bed.lab.control()
    control.anantactl("host", "set", host.name, "--prefixes", str(bed.family.vms), "--tenants", "bench")
    control.anantactl("host", "attach", host.name, "--name", "vm", "--dip", str(address), "--interface", "vm0", "--tenant", "bench",
                      "--mac", vm.describe_link("eth0")["address"], "--wait=60")
    bed.publish({vip: [address]}, ("tcp", "udp"))
    return Service("tc-vm", vip, {"host": paths.agent(bed, host)})


def start_services(bed: Testbed, options: Options) -> Iterator[Service]:
    switch.connect(bed, bed.client)
    bed.client.shell(f"ip link set eth0 mtu {CLIENT_MTU}; ip route add local {bed.family.clients} dev lo; sysctl net.ipv4.ip_local_port_range='1024 65000'")
    yield start_direct(bed, options)
    yield start_nftables(bed, options)
    if peers.HAS_IPVS:
        yield start_ipvs(bed, options)
    *pairs, of_vm = zip(bed.servers[::2], bed.servers[1::2])
    for balancer, backend in pairs:
        yield from start_ananta(bed, options, balancer, backend)
    yield start_nftables_host(bed, options)
    yield start_ananta_host(bed, options, *of_vm)


def run_load(service: Service, client: Client, work: Callable[[Client, int], int], times: int) -> int:
    try:
        return work(client, times)
    except OSError as error:
        raise AssertionError(f"{work.__name__} through {service.name} has failed: {error}") from None


def measure(options: Options, family: Family) -> Iterator[Cell]:
    servers = [server for variant in options.variants for server in (variant, Variant(variant.name, variant.programs))]
    servers += [Variant("tc-vm", options.programs)] * 2
    with testbed(options, family, servers) as bed, bed.client.entered():
        services = list(start_services(bed, options))
        clients = [bed.stack.enter_context(contextlib.closing(Client(family, i, service.address))) for i, service in enumerate(services)]
        for service, client in zip(services, clients):  # the idle load includes the wake-ups of workers that have entries
            run_load(service, client, Client.request_in_batches, 1)
        bed.settle()
        for service, client in zip(services, clients):
            if any(path.has_workers for side, path in service.paths.items() if side != "balancer"):
                run_load(service, client, Client.query, options.scaled(FIRST_QUERY_BATCHES))
        for name, load in LOADS.items():
            if name not in options.loads:
                continue
            for node in bed.servers:
                node.shell(f"ethtool -K eth0 {switch.tunnel_offloads(load.tunnel_offloads)}")
            contenders = [rounds.Contender(service.name, service.paths, functools.partial(run_load, service, client, load.work, options.scaled(load.times)))
                          for service, client in zip(services, clients)]
            yield from rounds.measure(name, family.version, load.unit, contenders, options)
