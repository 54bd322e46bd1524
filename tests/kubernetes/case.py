"""The base of all Kubernetes tests.

One lab and one control plane serve all tests of a run. A test adds the nodes, pods and controllers that it needs, and they end with it.
"""

import itertools
import json
import pathlib
import unittest

from harness import Labs, eventually, lifecycle
from kubernetes import traffic
from kubernetes.cluster import ADDRESS, FIRST_PORT, NODE, SYSTEM, THRIFTY, Cluster
from kubernetes.nodes import POD_PORT, SERVERS, VMS, VXLAN_PORT, Node, Pod, Server
from kubernetes.programs import Controller, Program, inside, network_of

CLASS = "ananta.io/load-balancer"
POOL = ["203.0.113.16-203.0.113.199", "2001:db8:5::100-2001:db8:5::1ff"]
# VMs need these holes in the walls to reach the API servers and the pods of servers.
WALLS = {"open": [{"protocol": "tcp", "ports": f"{FIRST_PORT}-{FIRST_PORT + 1}", "prefix": f"{ADDRESS}/32"},
                  {"protocol": "udp", "ports": str(VXLAN_PORT), "prefix": "10.0.0.192/26"}]}


def without_none(fields):
    return {name: value for name, value in fields.items() if value is not None}


def give_nodes(lab, tenant, names):
    for machine in map(lifecycle.Lab(lab.prefix).node, names):
        for address in (machine.address, machine.address6):
            lab.anantactl("dip", "set", address, "--tenant", tenant)


class Site:
    """The lab and the cluster "prod". The first test brings them up, and so does the next one after they failed to recover."""

    cluster = None
    n_failed_ups = 0

    @classmethod
    def get(cls):
        if cls.cluster is None:
            assert cls.n_failed_ups < 2, "the lab has failed to come up twice"
            cls.n_failed_ups += 1
            lab = Labs.make("k", managers=1, muxes=0, servers=len(SERVERS), hosts=2, vms=2, mtu=1500)
            lifecycle.Lab(lab.prefix).down()
            lab.up("--driver", "auto", "--big-mib", 1)
            lab.exec(NODE, "ip", "route", "add", "10.1.0.0/16", "via", "10.0.0.1")
            give_nodes(lab, "prod", SERVERS + VMS)
            lab.anantactl("pki", "delegate", "--authority", f"{lab.directory}/authority")
            lab.configure(NODE, "manager", issuer={"dir": f"{lab.directory}/authority/issuer", "life_s": 365 * 86400})  # tokens need one
            lab.configured.clear()
            cluster = Cluster(lab, "prod").up()
            eventually(lab.is_well, "the new lab is whole")
            cls.cluster = cluster
            cls.n_failed_ups = 0
        return cls.cluster

    @classmethod
    def recover(cls):
        cluster, lab, cls.cluster = cls.cluster, cls.cluster.lab, None
        lab.reap()
        lab.repair()
        eventually(cluster.forget, "the cluster forgets the test")
        for row in lab.ask("vip", "list"):
            lab.anantactl("vip", "delete", row["vip"])
        for row in lab.ask("pool", "list"):
            lab.anantactl("pool", "delete", row["pool"])
        cls.cluster = cluster

    @classmethod
    def drop(cls):
        cluster, cls.cluster = cls.cluster, None
        cluster.down()
        cluster.lab.down()


class KubernetesTest(unittest.TestCase):
    """A test with its own Kubernetes namespace and client addresses, and an empty pool "public"."""

    numbers = itertools.count(20)
    min_sync_s = 0.1  # between two writes of kube-proxy's rules. Tests of races and times take its default, 1
    spoils_site = False  # True: the next test gets a new lab
    cluster = None

    def setUp(self):
        self.programs = []
        self.cluster = Site.get()
        self.addCleanup(Site.drop if self.spoils_site else Site.recover)
        self.lab, self.api = self.cluster.lab, self.cluster.api
        number = next(self.numbers)
        self.namespace = self.api.namespace = f"test{number}"
        self.cluster.add_namespace(self.namespace)
        self.directory = pathlib.Path(self.lab.directory, self.namespace)
        self.directory.mkdir()
        self.client, self.client6 = self.lab.move_client(number)
        self.lab.apply_settings(walls=WALLS)
        self.lab.anantactl("pool", "create", "public", *POOL, "--tenants", self.cluster.name)

    def last_words(self):
        """The runner shows these lines after a failure. It asks before the test's programs end."""
        if self.cluster is None:
            return []
        programs = sorted(self.programs, key=lambda program: program.name.startswith("kube-"))
        programs += [program for program in self.cluster.programs if not program.runs()]
        return [*(line for program in programs for line in program.last_words(2 if program.name.startswith("kube-") and program.runs() else 20)),
                *(line for line in self.lab.last_words() if " (running): " not in line)]

    # --- programs

    def _start(self, program):
        self.programs.append(program.start())
        self.addCleanup(program.kill)
        return program

    def start_program(self, name, node, *argv, env=None):
        return self._start(Program(self.lab, getattr(node, "name", node), self.directory / f"{name}.log", argv, env))

    def start_kube_controllers(self, *names):
        return self.start_program("kube-controllers", NODE, *self.cluster.controller_manager_command(*names), env=THRIFTY)

    def start_controller(self, wait=True, of=None, **fields):
        """Starts ananta-kubernetes for the cluster `of`. The fields replace those of its configuration, and None removes one."""
        cluster, name = of or self.cluster, f"controller{len(self.programs)}"
        fields = without_none({"managers": [f"{ADDRESS}:7400"], "tls": cluster.tls, "tenant": cluster.name, "cluster": cluster.name, "pool": "public",
                               "kubeconfig": cluster.write_kubeconfig(name, token=cluster.controller_token), "namespace": SYSTEM,
                               "listen": f"127.0.0.1:{9700 + len(self.programs)}", "proxy_delay_ms": 0, **fields})
        config = self.directory / f"{name}.json"
        config.write_text(json.dumps(fields), encoding="utf-8")
        controller = self._start(Controller(self.lab, NODE, config, fields.get("listen")))
        if wait:
            controller.wait_ready()
        return controller

    # --- objects

    def add_nodes(self, *names, proxy="nftables", of=None, **metadata):
        """`proxy` is the mode of kube-proxy, or None for nodes without one. A node becomes ready once its kube-proxy works."""
        nodes = [Node(of or self.cluster, name, is_ready=not proxy, **metadata) for name in names]
        if proxy:
            for node in nodes:
                self.addCleanup(node.forget_rules)
                node.proxy = self.start_program(f"kube-proxy-{node.name}", node, *node.proxy_command(proxy, self.min_sync_s), env=THRIFTY)
            for node in nodes:
                node.wait_for_proxy()
                node.set_ready(True)
        return nodes

    def add_node(self, name, **more):
        return self.add_nodes(name, **more)[0]

    def add_pod(self, name, node, app="web", ready=True, runs=True):
        pod = Pod(name, node)
        if runs:
            self.addCleanup(pod.stop)
            pod.run()
        pod.create(app, ready)
        return pod

    def service_manifest(self, name, annotations=None, **spec):
        """The arguments replace the fields of its spec, and None removes one."""
        return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": self.namespace, "annotations": annotations or {}},
                "spec": without_none({"type": "LoadBalancer", "loadBalancerClass": CLASS, "selector": {"app": "web"},
                                      "ports": [{"name": "web", "port": 80, "targetPort": POD_PORT}], **spec})}

    def add_service(self, name, annotations=None, **spec):
        return self.api.create("services", self.service_manifest(name, annotations, **spec))

    def addresses(self, service, n=1, of=None):
        """Waits until the Service's status has n addresses, and returns them."""
        def read():
            status = (of or self.cluster).api.get("services", service)["status"]
            found = [ingress["ip"] for ingress in status["loadBalancer"].get("ingress", [])]
            assert len(found) == n, status
            return [found]

        return eventually(read, f"the Service {service} has {n} addresses")[0]

    def condition(self, service):
        return next((one for one in self.api.get("services", service)["status"].get("conditions", []) if one["type"] == "ananta.io/Ready"), None)

    def events(self, service):
        return self.api.list("events", fieldSelector=f"involvedObject.name={service}")

    def vips(self):
        return self.lab.ask("vip", "list")

    def vip(self, address):
        return self.lab.ask("vip", "show", address)

    def wait_for_health(self, nodes, wanted, has_ipv6=True):
        dips = {dip for node in nodes for dip in (node.address, node.address6) if has_ipv6 or ":" not in dip}
        eventually(lambda: {row["health"] for row in self.lab.ask("dip", "list") if row["dip"] in dips} == {wanted}, f"{sorted(dips)} are {wanted}")

    # --- traffic

    def network(self, place):
        """A place is a Pod, a Node, or the name of a node of the lab."""
        return network_of(self.lab, place) if isinstance(place, str) else place.network

    def inside(self, place):
        return inside(self.network(place))

    def serve(self, node, port=POD_PORT):
        """Runs the pods' server on a node of the lab."""
        self.addCleanup(Server(self.network(node), node, port).stop)

    def ask(self, address, port=80, source="client1", **more):
        return traffic.ask(self.network(source), address, port, **more)

    def wait_answers(self, address, pods, **more):
        """Waits until a series of new connections reaches all these pods and no other. Returns its answers."""
        def series():
            answers = [self.ask(address, timeout_s=0.5, **more) for _ in range(12 * len(pods))]
            self.assertEqual({answer.pod for answer in answers}, set(pods))
            return answers

        return eventually(series, f"{address} leads to {sorted(pods)}")
