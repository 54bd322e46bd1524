"""The data paths, one row each, and the base of the traffic tests, which are written once and run on all of them."""

import dataclasses
import json
import socket
import sys

from filter_meter import FilterMeter
from harness import DEADLINE_S, LabTest, dip, dip6, document, endpoint, namespaces
from setns import inside


@dataclasses.dataclass(frozen=True)
class DataPath:
    """The site in which a data path carries the traffic."""

    name: str
    sizes: dict[str, int]  # options of `lab up`
    muxes: list[str]  # two or more
    hosts: dict[str, str]  # the agent's node for each of six backends. The last four backends are not on the first two muxes
    has_filters: bool = False  # the backends are servers with shared uplinks
    is_long: bool = False  # all its tests belong to a campaign


VMS = ["vm1-1", "vm1-2", "vm2-1", "vm2-2", "vm3-1", "vm3-2"]
SERVERS = [f"server{n}" for n in range(1, 7)]
SITE_OF_SERVERS = {"muxes": 0, "hosts": 0, "servers": len(SERVERS), "mtu": 1500}
DPDK = DataPath("dpdk", {}, ["mux1", "mux2"], {vm: f"host{vm[2]}" for vm in VMS})
PATHS = [
    DPDK,
    DataPath("tc", SITE_OF_SERVERS, SERVERS, dict(zip(SERVERS, SERVERS)), has_filters=True),
    DataPath("xdp", SITE_OF_SERVERS | {"xdp": True}, SERVERS, dict(zip(SERVERS, SERVERS)), has_filters=True, is_long=True),
]


def on_each_path(case):
    """The class itself runs on DPDK. Its module gets a subclass for each other path."""
    limited = {name: test for name, test in vars(case).items() if hasattr(test, "applies_to")}
    for path in PATHS:
        on_path = case
        if path is not DPDK:
            members = {"__module__": case.__module__, "path": path, "sizes": path.sizes, "variant": path.name, "has_shared_uplink": path.has_filters}
            on_path = type(f"{case.__name__}_{path.name}", (case,), members | {"is_long": path.is_long})
            setattr(sys.modules[case.__module__], on_path.__name__, on_path)
        for name, test in limited.items():
            setattr(on_path, name, test if test.applies_to(path) else None)
    return case


def _declaring(**attributes):
    def declare(test):
        vars(test).update(attributes)
        return test
    return declare


def only_with_vms(reason):
    return _declaring(applies_to=lambda path: not path.has_filters, reason=reason)


def only_with_servers(reason):
    return _declaring(applies_to=lambda path: path.has_filters, reason=reason)


def punted(reason):
    """The test runs on each path, but filters leave its packets to the workers."""
    return _declaring(is_punted=True, reason=reason)


class TrafficTest(LabTest):
    """On a path with filters, it fails unless the counters show that they have carried its packets."""

    path = DPDK

    def setUp(self):
        super().setUp()
        self.backends = list(self.path.hosts)
        self.muxes = self.path.muxes
        self.vips = {4: self.vip, 6: self.vip6}
        self.meter = FilterMeter(self.lab) if self.path.has_filters else None

    def tearDown(self):
        if self.meter and not hasattr(getattr(self, self._testMethodName), "is_punted"):
            self.meter.assert_carried()

    def address(self, node, family=4):
        if node == "client1":
            return self.client if family == 4 else self.client6
        return dip(node) if family == 4 else dip6(node)

    def apply(self, *endpoints, **fields):
        self.create(document(self.vip, *endpoints) | fields)

    def apply_both(self, backends, **more):
        """Creates the VIPs of both families, with one endpoint each."""
        self.create(*(document(vip, endpoint(backends, family=family, **more)) for family, vip in self.vips.items()))

    def apply_snat(self, backend):
        """The backend's packets to client1 leave from the VIP. A server must choose that source itself."""
        if self.path.has_filters:
            chain = f"type nat hook postrouting priority 100; ip daddr {self.client} snat {self.vip};"
            self.lab.exec(backend, "nft", f"table ip egress {{ chain c {{ {chain} }}; }}")
            self.addCleanup(self.lab.exec, backend, "nft", "delete table ip egress")
        self.create({"vip": self.vip, "tenant": "test", "snat": {"dips": [dip(backend)], "as_is": self.path.has_filters}})

    def create(self, *documents):
        """Creates the test's VIPs, whose services must be running. Filters carry even the first packet that follows."""
        for one in documents:
            self.put(one)
        for one in documents:
            self.lab.wait_announced(one["vip"])
        if self.meter:
            self.meter.warm_up(documents)

    def put(self, vip_document):
        self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(vip_document))

    def connect(self, node, peer, port, kind=socket.SOCK_STREAM):
        with inside(f"{namespaces.NETNS_DIR}/{self.lab.node(node).namespace}"):
            made = self.enterContext(socket.socket(socket.AF_INET6 if ":" in peer else socket.AF_INET, kind))
        made.settimeout(DEADLINE_S)
        made.connect((peer, port))
        return made

    def route_through(self, *muxes):
        """The router sends the packets of both VIPs only to these muxes."""
        for vip in self.vips.values():
            hops = [word for mux in muxes for word in ("nexthop", "via", self.lab.node(mux).address6 if ":" in vip else self.lab.node(mux).address)]
            self.lab.exec("router1", "ip", "route", "replace", vip, "metric", 1, *hops)
            self.addCleanup(self.lab.exec, "router1", "ip", "route", "delete", vip, "metric", 1, check=False)

    def wait_in_kernel(self, send=lambda: None, n_packets=20):
        """Calls send(), and repeats it until the filters carry the packets, if there are filters.

        This replaces the check of all packets in a test with restarts, changes or ICMP errors. Those send packets to the workers, for a time that
        depends on the machine."""
        if self.meter:
            self.meter.wait_carrying(send, n_packets)
        else:
            send()
