"""The table of surroundings: the networks, the other software and the features beside which a site must keep its promises.

A row is a function that prepares a site while its muxes and agents are stopped. It may also add a service, which gets VIPs of its own. Rows combine,
and are applied in the order of ROWS. A new feature adds a row. test_surroundings.py then tries it beside every other row.
"""

import dataclasses
import ipaddress
import json
import pathlib
import struct
import subprocess
import sys

from harness import HERE, TOOLS, topology

STATUS = "status"  # the promise that `status` reports a fault exactly when clients fail
SERVERS = ("server1", "server2", "server3")
PORTS = range(7000, 7010)  # of the services, on the VIPs and on the backends
NO_TUNNELS = "table bridge provider { chain frames { type filter hook forward priority 0; meta l4proto { 4, 41 } drop; }; }"


@dataclasses.dataclass
class Service:
    vips: tuple  # one of each family, like all addresses here
    port: int
    dips: dict = dataclasses.field(default_factory=dict)  # by server
    of_vip: dict = dataclasses.field(default_factory=dict)  # further fields of the documents
    as_is: bool = False
    children: list = dataclasses.field(default_factory=list)  # the echo servers


class Site:
    """Three servers as `init` and `join` leave them: shared uplinks, an MTU of 1500, and no BGP. The manager has a machine of its own."""

    def __init__(self, lab):
        self.lab = lab
        self.services = []
        self.uplink = "eth0"  # the interface with a server's address
        self.nics = ["eth0"]  # all that lead out of a server
        self.vip_networks = "10.0.0.", f"{topology.FABRIC6}::"
        self.when_started = []  # steps that need the agents
        self.serve_field = "all"  # of the VIPs
        self.vip_fields = {}  # further ones, of all VIPs
        self.balance = "hash"  # of the TCP endpoints, unless the VIPs stay at their holders
        self.is_filtered = False  # a connection cannot go on when its packets arrive at another server
        self.is_stateful = False

    @staticmethod
    def addresses(server):
        return f"10.0.0.20{server[-1]}", f"{topology.FABRIC6}::20{server[-1]}"

    def mac(self, server):
        return self.lab.exec(server, "cat", "/sys/class/net/eth0/address").stdout.strip()

    def shell(self, node, script):
        self.lab.exec(node, "sh", "-ec", script)

    def nft(self, node, rules):
        self.lab.exec(node, "nft", "-f", "-", stdin=rules)

    def configure(self, program, edit):
        for server in SERVERS:
            path = pathlib.Path(self.lab.directory, server, f"{program}.json")
            config = json.loads(path.read_bytes())
            edit(config)
            path.write_text(json.dumps(config), encoding="utf-8")

    def add_service(self, **fields):
        """Its backends are the servers themselves, unless the row changes that."""
        n = len(self.services)
        service = Service(tuple(f"{net}{240 + n}" for net in self.vip_networks), PORTS[n], {one: self.addresses(one) for one in SERVERS}, **fields)
        self.services.append(service)
        return service

    def serve(self, service, server, addresses, enter=()):
        child = self.lab.spawn(server, *enter, sys.executable, f"{TOOLS}/named_echo.py", server, service.port, *addresses)
        assert child.stdout.readline() == "ready\n", f"the service does not start on {server}"
        service.children.append(child)

    def add_guest(self, server, interface, addresses, gateways):
        """A container or a VM: a network namespace behind a veth of the server. Returns the words that enter it."""
        holder = self.lab.spawn(server, "unshare", "--net", "sh", "-c", "echo ready; exec sleep infinity")
        assert holder.stdout.readline() == "ready\n"
        enter = ("nsenter", "--net", "--target", str(holder.pid))
        self.shell(server, f"ip link add {interface} up type veth peer name eth0 netns {holder.pid}")
        self.lab.exec(server, *enter, "sh", "-ec", f"""
            sysctl -qw net.ipv6.conf.eth0.accept_dad=0; ip link set eth0 up
            ip address add {addresses[0]}/24 dev eth0; ip address add {addresses[1]}/64 dev eth0
            ip route add default via {gateways[0]}; ip route add default via {gateways[1]} dev eth0""")
        return enter

    def forward(self, server):
        self.shell(server, "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1")


# ---- The rows


def plain(site):
    """A plain switch. Beside it, the other row is tested alone."""


def dmz(site):
    """The VIPs' pool is announced on a further interface, which has the MAC address of eth0, as a VLAN does."""
    site.nics.append("eth2")
    site.vip_networks = "10.8.0.", "fd08::"
    site.shell("router1", """
        ip link add dmz up type bridge forward_delay 0 mcast_snooping 0
        ip address add 10.8.0.1/24 dev dmz; ip address add fd08::1/64 dev dmz nodad""")
    for server in SERVERS:
        site.shell("router1", f"ip link add dmz{server[-1]} up master dmz type veth peer name eth2 address {site.mac(server)} netns {site.lab.prefix}-{server}")
        site.shell(server, f"""
            ip link set eth2 up; ip address add 10.8.0.1{server[-1]}/24 dev eth2; ip address add fd08::1{server[-1]}/64 dev eth2 nodad
            ip route add default via 10.8.0.1 metric 3000; ip route add default via fd08::1 metric 3000""")
    site.when_started.append(lambda: site.lab.anantactl("pool", "create", "dmz", "10.8.0.240/29", "fd08::240/124", "--announce", "segment"))


def bridge(site):
    """Each server has its address on a bridge with br_netfilter, and publishes a container's port by DNAT, as Docker does."""
    service, container = site.add_service(), ("172.17.0.2", "fd17::2")
    site.uplink = site.nics[0] = "vmbr0"
    for server in SERVERS:
        address, address6 = site.addresses(server)
        site.forward(server)
        enter = site.add_guest(server, "veth1", container, ("172.17.0.1", "fd17::1"))
        site.shell(server, f"""
            sysctl -qw net.bridge.bridge-nf-call-iptables=1 net.bridge.bridge-nf-call-ip6tables=1
            ip link add vmbr0 up address {site.mac(server)} type bridge forward_delay 0 mcast_snooping 0
            ip address flush dev eth0; ip link set eth0 master vmbr0
            ip address add {address}/24 dev vmbr0; ip address add {address6}/64 dev vmbr0 nodad
            ip route replace default via 10.0.0.1; ip route replace default via {topology.FABRIC6}::1
            ip link add docker0 up type bridge forward_delay 0 mcast_snooping 0; ip link set veth1 master docker0
            ip address add 172.17.0.1/24 dev docker0; ip address add fd17::1/64 dev docker0 nodad""")
        site.nft(server, f"""table inet docker {{
            chain published {{
              meta nfproto ipv4 meta l4proto {{ tcp, udp }} th dport {service.port} dnat ip to {container[0]}
              meta nfproto ipv6 meta l4proto {{ tcp, udp }} th dport {service.port} dnat ip6 to {container[1]}
            }}
            chain prerouting {{ type nat hook prerouting priority dstnat; fib daddr type local jump published; }}
            chain output {{ type nat hook output priority -100; fib daddr type local jump published; }}
        }}""")
        site.serve(service, server, container, enter)


def firewall(site):
    """firewalld's default zone on each server, with the ports that the manual tells you to open."""
    for server in SERVERS:
        site.nft(server, f"""table inet firewalld {{
            chain filter_PREROUTING {{
              type filter hook prerouting priority filter + 10
              icmpv6 type {{ nd-router-advert, nd-neighbor-solicit }} accept
              meta nfproto ipv6 fib saddr . mark . iif oif missing drop
            }}
            chain common {{
              ct state {{ established, related }} accept
              ct status dnat accept
              iifname "lo" accept
              ct state invalid drop
            }}
            chain input {{
              type filter hook input priority filter + 10
              jump common
              meta l4proto {{ icmp, ipv6-icmp }} accept
              tcp dport {{ 22, 7400, 7401, 8443 }} accept
              meta l4proto {{ tcp, udp }} th dport {PORTS[0]}-{PORTS[-1]} accept
              reject with icmpx admin-prohibited
            }}
            chain forward {{
              type filter hook forward priority filter + 10
              jump common
              iifname "pod0" accept
              oifname "pod0" accept
              reject with icmpx admin-prohibited
            }}
        }}""")


def stateful_rules(macs):
    """For a bridge with br_netfilter. Each of these machines has connection tracking of its own."""
    everybody = f"{{ {', '.join(macs)} }}"
    zones = "\n".join(f"ether {end} {mac} ct zone set {zone}" for zone, mac in enumerate(macs, 1) for end in ("saddr", "daddr"))
    return f"""table inet hypervisors {{
        chain zones {{
          type filter hook prerouting priority raw
          ether saddr {everybody} ether daddr {everybody} notrack accept
          ether saddr != {everybody} ether daddr != {everybody} notrack accept
          {zones}
        }}
        chain frames {{ type filter hook forward priority filter; meta l4proto {{ tcp, udp }} ct state invalid drop; }}
    }}"""


def stateful_filter(site):
    """Each server is a VM behind its hypervisor's firewall, which allows everything, but only in connections whose start it has seen."""
    site.serve_field, site.is_filtered, site.is_stateful = "holder", True, True
    site.shell("fabric", "sysctl -qw net.bridge.bridge-nf-call-iptables=1 net.bridge.bridge-nf-call-ip6tables=1")
    site.nft("fabric", stateful_rules([site.mac(server) for server in SERVERS]))


def no_tunnels(site):
    """The network drops IP-in-IP, as some providers' networks do."""
    site.serve_field, site.is_filtered = "holder", True
    site.nft("fabric", NO_TUNNELS)


def holder(site):
    """The VIPs stay at their holders, for active and standby."""
    site.serve_field = "holder"


def database(site):
    """The VIPs have the fields of a database. Only a move of a holder's address may close connections, and no restart."""
    site.vip_fields = {"on_failover": "close", "self_source": "vip", "when_all_down": "refuse"}


def by_load(site):
    """Busy servers pass new TCP connections to others."""
    site.balance = "load"


def second_nic(site):
    """The servers' default routes leave by another NIC than the one on which the VIPs arrive."""
    site.nics.append("eth1")
    site.shell("router1", """
        ip link add back up type bridge forward_delay 0 mcast_snooping 0
        ip address add 10.9.0.1/24 dev back; ip address add fd09::1/64 dev back nodad""")
    for server in SERVERS:
        site.shell("router1", f"ip link add {server} up master back type veth peer name eth1 netns {site.lab.prefix}-{server}")
        site.shell(server, f"""
            ip link set eth1 up; ip address add 10.9.0.1{server[-1]}/24 dev eth1; ip address add fd09::1{server[-1]}/64 dev eth1 nodad
            ip route replace default via 10.9.0.1; ip route replace default via fd09::1""")
        if site.is_stateful:  # that firewall must see both directions, for any service of the server
            site.shell(server, f"ip route add default via 10.0.0.1 metric 2000; ip route add default via {topology.FABRIC6}::1 metric 2000")


def real_wire(site):
    """A server gets single frames with checksums and merges them itself. It cuts tunnels in software, as most NICs need."""
    tunnels = " ".join(f"tx-{name}-segmentation off" for name in ("ipxip4", "ipxip6", "udp_tnl", "udp_tnl-csum"))
    for server in SERVERS:
        site.shell("fabric", f"ethtool -K {server} tx off tso off gso off")
        site.shell(server, f"ethtool -K eth0 gro on {tunnels}")


def compile_translation(path, is_ingress, old, new, **more):
    """`more` are further macros of translate.bpf.c."""
    def words(address):
        packed = ipaddress.ip_address(address).packed
        return ",".join(f"{word}u" for word in struct.unpack(f"={len(packed) // 4}I", packed))

    names = {"IS_INGRESS": int(is_ingress), "FROM4": words(old[0]), "TO4": words(new[0]), "FROM6": words(old[1]), "TO6": words(new[1]), **more}
    headers = subprocess.run(["gcc", "-print-multiarch"], capture_output=True, text=True, check=True).stdout.strip()
    subprocess.run(["clang-22", "-O2", "-target", "bpf", f"-I/usr/include/{headers}", *(f"-D{name}={value}" for name, value in names.items()),
                    "-c", f"{TOOLS}/translate.bpf.c", "-o", path], check=True)


def plugin(site):
    """A network plugin, such as Cilium, turns the VIP into a pod's address on each NIC, and turns the replies back there."""
    service, pod = site.add_service(as_is=True), ("10.244.0.2", "fd44::2")
    programs = {hook: f"{site.lab.directory}/{hook}.o" for hook in ("ingress", "egress")}
    compile_translation(programs["ingress"], True, service.vips, pod)
    compile_translation(programs["egress"], False, pod, service.vips)
    for server in SERVERS:
        site.forward(server)
        enter = site.add_guest(server, "pod0", pod, ("10.244.0.1", "fd44::1"))
        site.shell(server, "ip address add 10.244.0.1/24 dev pod0; ip address add fd44::1/64 dev pod0 nodad")
        site.serve(service, server, pod, enter)
        for nic in site.nics:
            for hook, path in programs.items():
                site.lab.exec(server, "python3", f"{HERE}/tcx.py", "attach", nic, hook, path)


def as_is(site):
    """The service listens on the VIP, which each server has on `lo`."""
    service = site.add_service(as_is=True)
    for server in SERVERS:
        site.shell(server, f"sysctl -qw net.ipv4.conf.all.arp_ignore=1; ip address add {service.vips[0]} dev lo; ip address add {service.vips[1]} dev lo")
        site.serve(service, server, service.vips)


def serve_from_vms(site, service, interface, prefixes, gateway, options):
    """Gives each server a VM as the service's backend. Its addresses are the prefixes with the server's number, and `options` end with their option."""
    guests = {}
    site.configure("agent", lambda config: config.update(proxy_arp=True))
    for server in SERVERS:
        service.dips[server] = tuple(prefix + server[-1] for prefix in prefixes)
        guests[server] = site.add_guest(server, interface, service.dips[server], (gateway, topology.VM_GATEWAY6))
        site.serve(service, server, service.dips[server], guests[server])

    def start_vms():
        for server, enter in guests.items():
            mac = json.loads(site.lab.exec(server, *enter, "ip", "-json", "link", "show", "eth0").stdout)[0]["address"]
            for address in service.dips[server]:
                site.lab.anantactl("vm", "start", f"{interface}-{server[-1]}", server, *options, address, "--interface", interface, "--mac", mac)

    site.when_started.append(start_vms)


def members(site):
    """The backends are VMs in a private network, one on each server."""
    site.lab.anantactl("network", "create", "prod", "--tenant", "default", "--subnet", "172.20.0.0/24,fd12::/64")
    serve_from_vms(site, site.add_service(of_vip={"in": "prod"}), "vm1", ("172.20.0.1", "fd12::1"), "172.20.0.1", ("--network", "prod", "--address"))


def closed_vms(site):
    """The backends are a tenant's VMs without a security group, and the operator blocks connections from VMs to the services' ports."""
    site.lab.anantactl("settings", "set", "walls.blocked+=" + json.dumps({"protocol": "tcp", "ports": f"{PORTS[0]}-{PORTS[-1]}"}))
    serve_from_vms(site, site.add_service(), "vm2", ("10.0.0.22", f"{topology.FABRIC6}::22"), "10.0.0.1", ("--tenant", "default", "--dip"))


def no_cache(site):
    """The flow cache is turned off, so every packet passes the mux and the agent."""
    for program in ("mux", "agent"):
        site.configure(program, lambda config: config["uplink"].update(cache_entries=0))


def xdp(site):
    """The muxes forward by XDP, unless they lack a flow cache or share a bridge."""
    if site.uplink != "eth0":
        return
    for server in SERVERS:
        site.shell("fabric", f"ethtool -K {server} gro on")
    site.configure("mux", lambda config: config["uplink"].update(xdp=config["uplink"].get("cache_entries") != 0))


ROWS = (plain, dmz, bridge, firewall, stateful_filter, no_tunnels, holder, database, by_load, second_nic, real_wire, plugin, as_is, members, closed_vms,
        no_cache, xdp)
