"""The configuration files of every program in a lab, as text. Pure: the files are written by lifecycle."""

import json

import leaf_spine
import topology

SLOW_DOWNLOAD_S = 8

# Of the routers of a lab with one segment, which must also run without anantactl.
# A mux's BIRD is configured by the mux itself (ananta-mux --print-bird).
BIRD_COMMON = """\
log stderr all;
router id {address};
debug protocols {{ states }};
protocol device {{ scan time 10; }}
protocol bfd {{
  interface "{interface}" {{ min rx interval {bfd_ms} ms; min tx interval {bfd_ms} ms; multiplier {multiplier}; }};
}}
"""

ROUTER_BIRD = """\
protocol kernel {{
  merge paths on limit 64; netlink rx buffer 67108864; scan time 10;
  ipv4 {{ import none; export where source = RTS_BGP; }};
}}
protocol kernel {{
  merge paths on limit 64; netlink rx buffer 67108864; scan time 10;
  ipv6 {{ import none; export where source = RTS_BGP; }};
}}
function pref_vip() {{
  if (65535, 0) ~ bgp_community then bgp_local_pref = 0;
  return true;
}}
filter only_vips {{
  if net !~ [{vip_prefix}{{32,32}}, {blocks}, {blocks}{{32,32}}] then reject;
  if pref_vip() then accept;
}}
filter only_vips6 {{
  if net !~ [{vip6_prefix}{{128,128}}, {vm_prefixes}{{56,127}}, {blocks6}, {blocks6}{{128,128}}] then reject;
  if pref_vip() then accept;
}}
filter of_hosts {{
  if net !~ [{vip_prefix}{{32,32}}, 10.1.0.0/16{{32,32}}, {blocks}{{32,32}}] then reject;
  accept;
}}
filter of_hosts6 {{
  if net !~ [{vip6_prefix}{{128,128}}, {vm_prefixes}{{56,127}}, {vms6}::/48{{128,128}}, {blocks6}{{128,128}}] then reject;
  accept;
}}
"""

BGP_PEER = """\
protocol bgp {peer} {{
  local {address} as {own_as}; neighbor {peer_address} as {peer_as}; direct;
  hold time {hold_s}; keepalive time {keepalive_s}; connect delay time 1; connect retry time 1; error wait time 1, 2; graceful restart off;
  bfd on; password "{password}"; ttl security on;
  ipv4 {{ import filter {takes}; export none; }};
  ipv6 {{ import filter {takes}6; export none; }};
}}
"""

NGINX = """\
daemon off;
master_process off;
worker_processes 1;
pid {directory}/nginx.own-pid;
error_log stderr warn;
events {{ worker_connections 8192; }}
http {{
  access_log off;
  client_body_temp_path {directory}/body;
  proxy_temp_path {directory}/proxy;
  fastcgi_temp_path {directory}/fastcgi;
  uwsgi_temp_path {directory}/uwsgi;
  scgi_temp_path {directory}/scgi;
  default_type application/octet-stream;
  sendfile on;
  server {{
    listen 8080 backlog=4096;
    listen [::]:8080 ipv6only=on backlog=4096;
    location = / {{ default_type text/plain; return 200 "{name}\\n"; }}
    location = /whoami {{ default_type text/plain; return 200 "{name} $remote_addr:$remote_port\\n"; }}
    location = /big {{ alias {big_file}; }}
    location = /slow/big {{ alias {big_file}; limit_rate {slow_kib}k; }}
  }}
}}
"""


def router_bird(topo, node, timers):
    text = BIRD_COMMON.format(address=node.address, interface="eth0", bfd_ms=timers.bfd_ms, multiplier=timers.bfd_multiplier)
    text += ROUTER_BIRD.format(vip_prefix=topology.VIP_PREFIX, vip6_prefix=topology.VIP6_PREFIX, vm_prefixes=topology.VM_PREFIXES6, vms6=topology.VMS6,
                               blocks=topology.NETWORK_PREFIX, blocks6=topology.NETWORK_PREFIX6)
    for peer in (peer for peer in topo.nodes.values() if peer.kind in ("mux", "server") or peer.has_bird):
        peer_as, takes = (topology.HOST_AS, "of_hosts") if peer.has_bird else (topology.MUX_AS, "only_vips")
        text += BGP_PEER.format(peer=peer.name, address=node.address, own_as=topology.ROUTER_AS, peer_address=peer.address,
                                peer_as=peer_as, password=topology.BGP_PASSWORD, takes=takes, hold_s=timers.hold_s, keepalive_s=timers.keepalive_s)
    return text


def router_options(topo: topology.Topology, node: topology.Node, timers) -> list[str]:
    """The arguments of anantactl that print the configuration of a router in a leaf-spine. The password comes from standard input."""
    options: dict[str, list] = {
        "as": [node.own_as], "router-id": [node.address], "password-file": [] if topo.sizes.leaf_spine == "unnumbered" else ["-"],
        "bfd-ms": [timers.bfd_ms], "bfd-multiplier": [timers.bfd_multiplier], "hold-s": [timers.hold_s],
        "upstream": [peer.addresses[0] if peer.addresses else peer.interface for peer in node.peers],
        "nodes" if node.kind == "leaf" else "downstream": node.listens,
    }
    if node.kind == "router" or (node.kind == "leaf" and topo.sizes.leaf_spine == "segment"):
        options["subnets"] = leaf_spine.SUBNETS
    if options.get("nodes"):
        options["vip-prefixes"] = [topology.VIP_PREFIX, topology.VIP6_PREFIX, topology.VM_PREFIXES6, topology.NETWORK_PREFIX, topology.NETWORK_PREFIX6]
        if topo.sizes.networks == "locators":
            options["network-prefixes"] = [topology.NETWORK_PREFIX, topology.NETWORK_PREFIX6]
        options["vm-prefixes"] = ["10.1.0.0/16", f"{topology.VMS6}::/48"]
        options["node-prefixes"] = leaf_spine.NODE_PREFIXES
        options["mux-as"] = [topology.MUX_AS]
    return ["router", "config", node.software, *(f"--{name}={','.join(map(str, values))}" for name, values in options.items() if values)]


def uplink(node: topology.Node, driver: str, tap: str) -> dict:
    """The fields of a mux or agent that follow from its cables."""
    addresses = {"address": f"{node.address}/24", "address6": f"{node.address6}/64"}
    if node.shares_uplink:
        return {**addresses, "uplink": {"interface": "eth0", "shared": True}}
    owned = [i for i in node.interfaces if i.dpdk]
    if len(owned) == 1:
        return {**addresses, "uplink": {"interface": "eth0", "driver": driver}, "tap": tap,
                "gateways": [peer.addresses[family] for family in (0, 1) for peer in node.peers]}
    links = [{"interface": i.name, **({"address": i.cidr, "address6": i.cidr6, "gateways": peer.addresses} if i.cidr else {})}
             for i, peer in zip(owned, node.peers)]
    return {"address": f"{node.address}/32", "address6": f"{node.address6}/128", "uplink": {"driver": driver, "links": links}, "tap": tap}


def bgp_peer(peer: topology.Peer) -> dict:
    if not peer.addresses:  # a password would need the router's link-local address
        return {"name": peer.name, "interface": peer.interface, "as": peer.own_as}
    return {"name": peer.name, "address": peer.addresses[0], "as": peer.own_as, "password": topology.BGP_PASSWORD}


def bgp(node, own_as, directory, timers):
    return {
        "as": own_as,
        "peers": [bgp_peer(peer) for peer in node.peers],
        "bfd": {"interval_ms": timers.bfd_ms, "multiplier": timers.bfd_multiplier},
        "hold_s": timers.hold_s,
        "keepalive_s": timers.keepalive_s,
        "file": f"{directory}/bird.conf",
        "control": f"{directory}/bird.ctl",
    }


def manager(topo, node, tls, directory, timers):
    return json.dumps({
        "id": node.number,
        "data_dir": f"{directory}/data",
        "tls": tls,
        "cluster": [{"id": n.number, "api": f"{n.address}:7400", "raft": f"{n.address}:7401"} for n in topo.of_kind("mgr")],
        **timers.manager,
    }, indent=2) + "\n"


def mux(topo, node, driver, tls, directory, timers, xdp=False):
    cabling = uplink(node, "auto" if xdp else driver, "mux0")
    if xdp:
        cabling["uplink"]["xdp"] = True
    return json.dumps({
        "name": node.name,
        **cabling,
        "managers": topo.manager_endpoints,
        "tls": tls,
        "routes": {"interface": "vip0", "table": 100},
        "bgp": bgp(node, topology.MUX_AS, directory, timers),
        "state_dir": f"{directory}/state",
        "mtu": node.interface.mtu,
        "workers": 1,
        **timers.mux,
    }, indent=2) + "\n"


def agent(topo, node, driver, tls, directory, timers, **more):
    return json.dumps({
        "name": node.name,
        **uplink(node, driver, "host0"),
        "managers": topo.manager_endpoints,
        "tls": tls,
        "local_socket": f"{directory}/agent.sock",
        "state_dir": f"{directory}/state",
        **({} if driver == "auto" else {"vm_driver": driver}),
        "max_flows": 262144,
        "max_vms": sum(vm.host_number == node.number for vm in topo.vms) + 2,
        "mtu": node.interface.mtu,
        "mss": topo.sizes.mtu_of("vm") - 60,
        "proxy_arp": topo.sizes.networks == "proxy_arp",
        **({"bgp": bgp(node, topology.HOST_AS, directory, timers)} if node.has_bird else {}),
        **({"routes": {"interface": "dip0", "prefixes": topology.vm_prefixes(node)}} if topo.sizes.hosts_have_prefixes else {}),
        **more,
    }, indent=2) + "\n"


def shared(topo, node, role, tls, directory, timers, xdp=False, **of_agent):
    """The file of a server's "mux" or "agent"."""
    own = {"mux": {"bgp": bgp(node, topology.MUX_AS, directory, timers), **timers.mux},
           "agent": {"local_socket": f"{directory}/agent.sock", "max_flows": 65536, "max_vms": 4, **of_agent}}
    return json.dumps({
        "name": node.name,
        "address": f"{node.address}/24",
        "address6": f"{node.address6}/64",
        "uplink": {"interface": "eth0", "shared": True, **({"xdp": True} if xdp and role == "mux" else {})},
        "managers": topo.manager_endpoints,
        "tls": tls,
        "state_dir": f"{directory}/{role}-state",
        **own[role],
    }, indent=2) + "\n"


def gateway(topo: topology.Topology, tls: str, url: str) -> str:
    """It speaks plain HTTP: it listens only on loopback, and no browser knows the lab's authority."""
    return json.dumps({"managers": topo.manager_endpoints, "tls": tls, "plain": True, "url": url}, indent=2) + "\n"


def nginx(node, directory, big_file, big_mib):
    return NGINX.format(name=node.name, directory=directory, big_file=big_file, slow_kib=big_mib * 1024 // SLOW_DOWNLOAD_S)
