"""A VM of the lab becomes a member of a private network. It gives up its plain DIPs, and starts again with addresses of the network's subnets."""

import ipaddress
import shlex
import subprocess
from collections.abc import Sequence

import lifecycle
import namespaces
import topology


def join(lab: lifecycle.Lab, vm: topology.Node, network: str, tenant: str, options: Sequence[str] = ()) -> topology.Node:
    """Returns the VM with its new addresses. `options` are further ones of `anantactl vm start`, such as --address."""
    if vm.kind not in ("vm", "guest"):
        raise lifecycle.LabError(f"only a VM can join a network, and {vm.name} is none")
    if lab.topo is None or not lab.topo.sizes.networks:
        raise lifecycle.LabError(f"the lab '{lab.prefix}' does not route private networks: make it with --networks")
    operator = lab.control(vm.cluster)
    operator.subnets(network, tenant)  # a wrong name must not cost the VM its DIPs
    detach(lab, vm)
    operator.anantactl(*start_command(lab, vm, network, tenant), "--mac", vm.interface.mac, "--wait", *options, timeout_s=30)
    return take_addresses(lab, vm, network, tenant)


def detach(lab: lifecycle.Lab, vm: topology.Node) -> None:
    operator = lab.control(vm.cluster)
    for row in operator.dips_of(vm):
        operator.anantactl("host", "detach", f"host{vm.host_number}", "--dip", row["dip"])


def start_command(lab: lifecycle.Lab, vm: topology.Node, network: str, tenant: str) -> list[str]:
    """The arguments of anantactl."""
    return ["vm", "start", vm.name, f"host{vm.host_number}", "--network", network, "--tenant", tenant, *lab.port_options(vm)]


def take_addresses(lab: lifecycle.Lab, vm: topology.Node, network: str, tenant: str) -> topology.Node:
    """Configures the addresses that the managers have given the VM, as its DHCP client would."""
    operator = lab.control(vm.cluster)
    subnets = [ipaddress.ip_network(subnet) for subnet in operator.subnets(network, tenant)]
    addresses = [ipaddress.ip_address(row["address"]) for row in operator.dips_of(vm)]
    cidrs = [f"{address}/{subnet.prefixlen}" for address in addresses for subnet in subnets if address in subnet]
    member = lab.enrol(vm, topology.Membership(network, tenant, cidrs))
    _configure(lab, member)
    return member


def _configure(lab: lifecycle.Lab, vm: topology.Node) -> None:
    """Replaces the addresses and default routes inside the VM."""
    lines = ["ip address flush dev eth0 scope global", "ip -6 route flush default", "ip neighbour flush dev eth0"]
    lines += [f"ip address add {cidr} dev eth0" for cidr in (vm.interface.cidr, vm.interface.cidr6) if cidr]
    lines += [f"ip route replace default via {gateway}" for gateway in vm.default_via + vm.default_via6]
    argv = ["sh", "-ec", "\n".join(lines)]
    if vm.kind == "guest":
        done = lab.guest(vm).run(shlex.join(argv), check=False)
    else:
        done = subprocess.run(namespaces.inside(vm.namespace, *argv), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise lifecycle.LabError(f"{vm.name} does not take its addresses: {done.stdout.strip()}")
