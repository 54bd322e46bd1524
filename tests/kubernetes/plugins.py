"""Stand-ins for network plugins, which do to IPv4 packets what the real ones do according to their sources.

Each function changes a node of metal.py whose pods are running behind the CNI plugin ptp.
"""

import json
import sys

from harness import HERE
from kubernetes.nodes import PODS, configure
from kubernetes.programs import run
from surroundings import compile_translation

DENIED_PORT = 6666  # a network policy refuses the clients that have it


def link_to(node, address):
    name = json.loads(node.run("ip", "-json", "route", "get", address).stdout)[0]["dev"]
    return json.loads(node.run("ip", "-json", "link", "show", name).stdout)[0]


def add_overlay(node, name, port):
    """Pods of other nodes are behind VXLAN."""
    node.ip(f"link add {name} address 02:a4:00:00:00:0{node.number} up type vxlan id 1 dstport {port} local {node.address} dev eth0 nolearning",
            f"address add 10.244.{node.number}.0/32 dev {name}")
    for other in (one for one in node.test.nodes if one is not node):
        mac, subnet = f"02:a4:00:00:00:0{other.number}", f"10.244.{other.number}.0"
        node.ip(f"neighbour add {subnet} lladdr {mac} dev {name}", f"route replace {subnet}/24 via {subnet} dev {name} onlink")
        node.run("bridge", "fdb", "add", mac, "dev", name, "dst", other.address)


def flannel(node, pod):
    """VXLAN with --ip-masq, on a node that forwards nothing else."""
    add_overlay(node, "flannel.1", 8472)
    configure(node.kubelet.network_of_pod(pod), ["link set eth0 mtu 1450"])
    node.run("nft", "-f", "-", stdin=f"""table ip flannel {{
        chain forward {{ type filter hook forward priority filter; policy drop; ct state invalid drop; ip saddr {PODS} accept; ip daddr {PODS} accept; }}
        chain postrouting {{
          type nat hook postrouting priority srcnat - 1
          meta mark & 0x4000 != 0 return
          ip saddr {PODS} ip daddr != {PODS} masquerade fully-random
          ip saddr != {PODS} ip daddr {PODS} ip daddr != 10.244.{node.number}.0/24 masquerade fully-random
        }}
    }}""")


def calico(node, pod):
    """The pod's gateway is 169.254.1.1, which exists only by proxy ARP. The node has kube-proxy's strictARP."""
    add_overlay(node, "vxlan.calico", 4789)
    old = link_to(node, pod)["ifname"]
    node.ip(f"link set {old} down", f"link set {old} name cali1 address ee:ee:ee:ee:ee:ee", "address flush dev cali1", "link set cali1 up",
            f"route add {pod} dev cali1")
    node.run("sysctl", "-qw", "net.ipv4.conf.cali1.proxy_arp=1", "net.ipv4.neigh.cali1.proxy_delay=0", "net.ipv4.conf.all.arp_ignore=1",
             "net.ipv4.conf.all.arp_announce=2")
    configure(node.kubelet.network_of_pod(pod), ["address flush dev eth0", f"address add {pod}/32 dev eth0", "link set eth0 mtu 1450",
                                                 "route add 169.254.1.1 dev eth0", "route add default via 169.254.1.1"])
    node.run("nft", "-f", "-", stdin="""table ip calico {
        chain prerouting { type filter hook prerouting priority raw; iifname "cali*" fib saddr . iif oif missing drop; }
        chain input { type filter hook input priority filter - 1; ip protocol 4 drop; }
        chain forward { type filter hook forward priority filter - 1; ct state invalid drop; }
    }""")


def translate_on_nic(node, pod, front, **macros):
    """Serves `front`, an address and a port, by the node's pod. As the real plugins do, it deletes all tc filters of the NIC."""
    ends = [((front[0], "::1"), front[1]), ((pod, "::1"), 8080)]
    configure(node.kubelet.network_of_pod(pod), [f"link set eth0 address {node.mac}"])  # the real ones rewrite the frame instead
    node.ip(f"neighbour flush to {pod}")
    of_requests = {"POD_LINK": link_to(node, pod)["ifindex"], "DENIED_PORT": DENIED_PORT}
    of_replies = {} if front[0] == node.address else {"SEES_ALL": 1}  # the real ones track the connection by them
    for hook, (old, new), more in (("ingress", ends, of_requests), ("egress", ends[::-1], of_replies)):
        path = f"{node.directory}/{hook}.o"
        compile_translation(path, hook == "ingress", old[0], new[0], FROM_PORT=old[1], TO_PORT=new[1], **macros, **more)
        run(node.network, sys.executable, f"{HERE}/tcx.py", "attach", "eth0", hook, path)
    # Netfilter has not seen the request. Replies leave without it, too, and keep the pod's address up to the NIC.
    node.run("nft", "-f", "-", stdin=f"table ip bypass {{ chain replies {{ type filter hook prerouting priority raw; ip saddr {pod} notrack; }}; }}")
    node.run("tc", "qdisc", "delete", "dev", "eth0", "clsact", check=False)


def calico_bpf(node, pod, front):
    """It passes packets on to the next program, and allows IP-in-IP only between its nodes."""
    calico(node, pod)
    translate_on_nic(node, pod, front, VERDICT="TC_ACT_UNSPEC", LAST_HOST=10 + len(node.test.nodes))


def cilium(node, pod, front):
    """No program runs after its own."""
    translate_on_nic(node, pod, front)
