"""Three tenants on a leaf-spine. The VMs of two have the same private addresses, and those of the third are in no network. The lab begins with the last
release, and is upgraded under traffic. Its members then change over to locators, and its endpoints get backups. Those of TCP balance by load.

    host1   vm1-1 shop .2    vm1-2 bank .2    vm1-3 wiki
    host2   vm2-1 shop .3    vm2-2 bank .3    vm2-3 wiki
    host3   vm3-1 shop .4    vm3-2 bank .4    vm3-3 wiki        no step stops mgr3, mux3 or host3

If the racks are segments, the first two muxes and hosts share their uplinks with their kernels, and mux1 and mux3 forward by XDP.
"""

import collections
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import unittest
import unittest.mock

import counters
import harness
from fabric_faults import all_faults
from fabric_traffic import WEB_PORT, serve_pages_outside
from harness import SUBNETS, TOOLS, Lab, Labs, dip, eventually
from newcomers import Newcomers
from profiles import PROFILES
from record import Record
from test_leaf_spine import assert_redundant
from test_previous_release import Upgrade
from test_sessions import configure_bgp
from test_survival import PORT, Load

TENANTS = {"shop": ["vm1-1", "vm2-1", "vm3-1"], "bank": ["vm1-2", "vm2-2", "vm3-2"], "wiki": ["vm1-3", "vm2-3", "vm3-3"]}
WITH_NETWORKS = ("shop", "bank")
MEMBERS = [vm for tenant in WITH_NETWORKS for vm in TENANTS[tenant]]
VMS = MEMBERS + TENANTS["wiki"]
PUBLIC = {"shop": "203.0.113.10", "bank": "203.0.113.11", "wiki": "203.0.113.12"}
PRIVATE, OUTSIDE = "10.0.0.200", "198.51.100.11"
ADDRESSES = ("10.0.0.2", "10.0.0.3", "10.0.0.4")
BACKENDS = {tenant: dict(zip(ADDRESSES if tenant in WITH_NETWORKS else map(dip, vms), vms)) for tenant, vms in TENANTS.items()}  # the VMs by address
PATIENCE_S = 120  # under ASan an agent takes long to start, and the longest pause is reported
PATIENCE = ("--patience", PATIENCE_S, "--every", 2)
HELD, HELD_UDP, NEW = 40, 10, 12  # on each path
DRAIN_S = 10  # the held connections outlast it many times over
LONG_DRAIN_S = 86400  # while a backend is removed, and until the upgrade is finalized, since the last release applies drain_s to all backends
MAX_VMS = 4  # a lab's host that begins with three has room for five, and a shared uplink takes one
PROBE_PORT = 7413
PROBE = {"type": "tcp", "port": PROBE_PORT, "interval_ms": 1000, "timeout_ms": 900, "down": 5}
BY_XDP = ("mux1", "mux3")
FINDING = re.compile(r"^.*(?:ERROR: \w+Sanitizer|runtime error:).*$", re.M)

Path = collections.namedtuple("Path", "name client target servers")


def paths_of(tenant):
    vms = TENANTS[tenant]
    public = Path(f"to the public VIP of {tenant}", "client1", PUBLIC[tenant], set(vms))
    if tenant not in WITH_NETWORKS:
        return [public, Path(f"from {tenant} by SNAT", vms[0], OUTSIDE, {"client1"})]
    return [public, Path(f"to the private VIP of {tenant}", vms[0], PRIVATE, set(vms)),
            Path(f"between members of {tenant}", vms[1], ADDRESSES[2], {vms[2]}), Path(f"from {tenant} by SNAT", vms[2], OUTSIDE, {"client1"})]


class Cloud(Upgrade, unittest.TestCase):
    def __init__(self, chance, record, links):
        super().__init__()
        self.chance, self.record, self.links = chance, record, links
        self.setUp()
        self.lab = Labs.make("k", muxes=3, hosts=3, vms=3)
        self.machine = None
        self.has_locators = self.has_backups = False
        self.has_stopped_a_leader = True  # so an upgrade hands the leadership over
        self.paths = [path for tenant in TENANTS for path in paths_of(tenant)]
        self.weights = {tenant: dict.fromkeys(BACKENDS[tenant], 1) for tenant in TENANTS}
        self.drain_s = LONG_DRAIN_S
        self.backups = {}  # by tenant: the address of one backend
        self.probed = {}  # by VM: the server that answers the probes
        self.loads = {}
        self.newcomers = Newcomers(record, PATIENCE_S)

    def start_with_the_release(self):
        with unittest.mock.patch.dict(os.environ, ANANTA_BIN=self.before):
            self.lab.up("--networks", "bgp", "--leaf-spine", self.links, "--no-login", "--shared-uplinks", 2 if self.links == "segment" else 0)
        self.machine = harness.lifecycle.Lab(self.lab.prefix)
        self.lab.anantactl("settings", "set", "health.host_gone_ms=60000", "health.host_dead_s=0", "--wait")  # a slow start must not count as a death
        for tenant in WITH_NETWORKS:
            self.lab.create_network("prod", tenant, SUBNETS[:1])
            for vm in TENANTS[tenant]:
                self.lab.join(vm, "prod", tenant)
        self.wait_routed(*MEMBERS)
        for host in self.nodes("host"):
            self.lab.wait_saved(host)
            configure_bgp(self.lab, host, restart_s=PATIENCE_S)
        eventually(self.change, "all muxes and agents have the VIPs")
        self.wait_until_redundant()
        serve_pages_outside(self.lab)
        for node in ("client1", *VMS):
            self.serve(node, PORT)
        self.loads = {path.name: Load(self.lab, path.target, HELD, HELD_UDP, *PATIENCE, node=path.client) for path in self.paths}
        for path in self.paths:
            target = f"{path.target}:{WEB_PORT}"
            self.newcomers.add(path.client, self.lab.spawn(path.client, *self.newcomers.command, target, stdin=subprocess.PIPE), {target: path.servers})

    def serve(self, node, port):
        return self.python(node, f"{TOOLS}/long_lived.py", "serve", port, node, *PATIENCE)

    def wait_until_redundant(self):
        eventually(lambda: assert_redundant(self, self.lab, PUBLIC.values()), "the fabric is redundant")

    def wait_routed(self, *vms):
        """Until both leaves of each VM's host send its packets there. With locators, no leaf may have a route for them."""
        hosts = {vm: self.lab.node(f"host{self.lab.node(vm).host_number}") for vm in vms}
        dips = {row["dip"]: hosts[row["vm"]] for row in self.lab.ask("dip", "list", "--all") if row["vm"] in hosts}
        routes = [(leaf.name, dip, [] if self.has_locators else [host.name]) for dip, host in dips.items() for leaf in host.peers]
        eventually(lambda: all(self.lab.next_hops(leaf, dip) == hops for leaf, dip, hops in routes), f"the leaves have the routes {routes}")

    def expect_route(self, mux):
        self.assertNotRegex(self.lab.birdc(mux, "show", "bfd", "sessions"), " (Down|Init) ")
        for leaf in self.lab.node(mux).peers:
            self.assertIn(mux, self.lab.next_hops(leaf.name, PUBLIC["shop"]), f"the next hops of {leaf.name}")

    def upgrade_and_finalize(self):
        self.record.step, self.record.when = "the upgrade", "during the upgrade"
        for kind in ("mgr", "mux"):
            self.record.note(f"each {kind} is upgraded")
            self.upgrade([kind])
            self.check(loses_routes=kind == "mux")
        self.upgrade_hosts()
        self.check()
        self.lab.exec("mgr1", f"{self.today}/anantactl", "cluster", "finalize")
        self.record.note(f"upgraded from {self.version}")

    def turn_locators_on(self):
        self.record.step, self.record.when = "the change-over", "during the change-over"
        self.anantactl("settings", "set", "networks.locators=true")
        self.has_locators = True
        self.wait_routed(*MEMBERS)
        self.check()
        self.record.note("the members have locators")

    def turn_xdp_on(self):
        self.record.step, self.record.when = "the change to XDP", "during the change to XDP"
        for mux in BY_XDP:
            eventually(lambda mux=mux: self.can_do_without(mux), f"the others can do the work of {mux}")
            harness.lifecycle.namespaces.receive_xdp(self.machine.topo, self.machine.node(mux))
            uplink = {"interface": "eth0", "xdp": True, **({"shared": True} if self.machine.node(mux).shares_uplink else {})}
            self.lab.configure(mux, ends_by="TERM", uplink=uplink)  # a killed mux would leave the program of AF_XDP behind
            self.check()
        self.record.note(f"{' and '.join(BY_XDP)} forward by XDP")

    def turn_balancing_and_backups_on(self):
        self.record.step, self.record.when = "the change to balancing by load", "during the change to balancing by load"
        self.probed = {vm: self.serve(vm, PROBE_PORT) for vm in VMS}
        self.has_backups = True
        self.change_the_backends()
        self.check()
        self.record.note("the TCP endpoints balance by load")

    def upgrade_hosts(self):
        """One host after the other. Each restarts gracefully, so it keeps its routes."""
        self.record.step = "the upgrade of an agent"
        for host in self.nodes("host"):
            self.record.note(f"{self.record.step}: {host}")
            self.replace(host, self.today)
            self.wait_for_all(f"{host} has restarted")
            self.wait_until_redundant()
            self.wait_routed(*MEMBERS)
            self.newcomers.check()

    def anantactl(self, *words):
        return self.lab.exec("mgr3", f"{self.today}/anantactl", "-o", "json", *words)

    def endpoint(self, tenant, protocol, port):
        """A UDP flow leaves a backend whose probe fails, so only the TCP endpoints have probes."""
        dips = [{"dip": address, "port": port, "weight": weight} for address, weight in self.weights[tenant].items()]
        plain = {"name": f"{protocol}-{port}", "protocol": protocol, "port": port, "dips": dips}
        if not self.has_backups:
            return plain
        dips.append({"dip": self.backups[tenant], "port": port, "backup": True})
        return plain if protocol == "udp" else {**plain, "balance": "load", "probe": PROBE}

    def change(self):
        """Applies the weights. Returns whether all muxes and agents have acknowledged them."""
        documents = []
        for tenant in TENANTS:
            endpoints = [self.endpoint(tenant, protocol, port) for protocol, port in (("tcp", PORT), ("udp", PORT), ("tcp", WEB_PORT))]
            common = {"tenant": tenant, "drain_s": self.drain_s, "endpoints": endpoints}
            if tenant in WITH_NETWORKS:
                documents += [{**common, "in": "prod", "vip": PUBLIC[tenant], "snat": {"dips": [SUBNETS[0]]}},
                              {**common, "in": "prod", "name": "inner", "private": PRIVATE}]
            else:
                documents.append({**common, "vip": PUBLIC[tenant], "snat": {"dips": list(BACKENDS[tenant])}})
        binaries = self.today if self.has_backups else self.before
        said = json.loads(self.lab.exec("mgr3", f"{binaries}/anantactl", "-o", "json", "apply", "-f", "-", "--wait", stdin=json.dumps(documents)).stdout)
        return said["wait"]["acknowledged"] == len(self.nodes("mux") + self.nodes("host"))

    def evaluate(self, kind, path, outcome):
        """A crossing is an answer from a VM of the other tenant, or bytes of another connection."""
        udp, count, problems = outcome["udp"], self.record.count, self.record.count_problems
        details = f"{path.name}: {outcome}"
        count(f"{kind} connections were opened", outcome["opened"])
        problems(f"{kind} connections failed or broke", sum(outcome["failed"].values()) + sum(outcome["broken"].values()), details)
        count(f"{kind} UDP flows were opened", udp["flows"])
        problems(f"{kind} UDP flows moved or stalled", udp["changed"] + udp["stalled"], details)
        strangers = sum(n for by_vm in (outcome["by_vm"], udp["by_vm"]) for vm, n in by_vm.items() if vm not in path.servers)
        problems("crossings", strangers + udp["wrong"] + (outcome["wrong_bytes"] > 0), details)

    def check(self, loses_routes=False):
        eventually(lambda: self.can_do_without("mgr3") and self.change(), "all programs are back")
        self.wait_until_redundant()
        self.try_all_paths()
        self.newcomers.check(loses_routes=loses_routes)

    def try_all_paths(self):
        tries = [self.lab.spawn(path.client, "python3", f"{TOOLS}/long_lived.py", "run", f"{path.target}:{PORT}", "--connections", NEW, "--udp-flows", 2,
                                "--seconds", 0, "--reset", *PATIENCE) for path in self.paths]
        for path, child in zip(self.paths, tries):
            self.evaluate("new", path, json.loads(child.communicate(timeout=600)[0].splitlines()[-1]))
            self.lab.children.remove(child)

    def spared_processes(self):
        rows = self.lab.status()
        return {name: pathlib.Path(f"/proc/{rows[name]['programs'][0]['pid']}") for name in ("mgr3", "mux3", "host3")}

    def keep_evidence(self):
        """Copies the logs and the managers' view, because the lab's directory goes with the lab."""
        for log in pathlib.Path(self.lab.directory).glob("*/*.log"):
            shutil.copy(log, self.record.logs / f"{log.parent.name}-{log.name}")
        for line in ("status", "events", "dip list --all", "host list", "mux list"):
            done = self.lab.exec("mgr3", f"{self.today}/anantactl", *line.split(), check=False)
            self.record.keep_log(f"{line.split()[0]}.txt", done.stdout + done.stderr)

    def check_that_features_worked(self):
        """A soak says nothing about a feature that no packet has used. The counters begin anew with each restart."""
        used = {"SYNs were passed to a backend with less load": sum(self.lab.counters("host", host)["balance_passed"] for host in self.nodes("host"))}
        if self.links == "segment":
            used |= {f"packets were forwarded by the XDP program of {mux}": self.lab.counters("mux", mux)["xdp_packets"] for mux in BY_XDP}
            used["packets of VMs were carried by the filters"] = sum(self.lab.counters("host", host)[counters.CACHED] for host in ("host1", "host2"))
        for what, n in used.items():
            self.record.count(what, n)
            if n == 0:
                self.record.add_problem(f"no {what}")

    def end_loads(self):
        for path in self.paths:
            self.loads[path.name].child.send_signal(signal.SIGTERM)
        pauses = []
        for path in self.paths:
            outcome = json.loads(self.loads[path.name].child.communicate(timeout=600)[0])
            self.evaluate("held", path, outcome)
            pauses.append(outcome["longest_gap_ms"])
        self.record.count("ms was the longest pause of a held connection, which sends every 2000 ms", max(pauses))

    def end_programs(self):
        """LeakSanitizer reports when a program exits by itself."""
        for name in reversed(self.nodes()):
            if self.machine.process(self.machine.node(name)).pid() is None:
                self.record.add_problem(f"{name} has ended by itself: {self.lab.log_tail(name, 20)}")
            else:
                self.lab.kill(name, "TERM")
            log = self.lab.log(name)
            findings = [log[found.start():][:3000] for found in FINDING.finditer(log)]
            self.record.count_problems("leaks or other findings of the sanitizers", len(findings), "\n".join([name, *findings[:1]]))

    # ---- The steps ----

    def restart(self, name):
        """After SIGTERM, LeakSanitizer checks the program."""
        eventually(lambda: self.can_do_without(name), f"the others can do the work of {name}")
        signal_name = self.chance.choice(("KILL", "TERM"))
        self.record.note(f"  {name} gets SIG{signal_name}")
        self.lab.kill(name, signal_name)
        self.lab.start(name)

    def restart_the_leader(self):
        if eventually(self.lab.leader, "a leader") == "mgr3":
            self.anantactl("cluster", "transfer", self.chance.randint(1, 2))
        self.restart(eventually(lambda: {self.lab.leader()} & {"mgr1", "mgr2"}, "another manager leads").pop())

    def restart_a_mux(self):
        """mux2 is the only mux of its leaves."""
        mux = self.chance.choice(("mux1", "mux2"))
        self.restart(mux)
        self.newcomers.check(loses_routes=mux == "mux2")

    def restart_an_agent(self):
        self.restart(self.chance.choice(("host1", "host2")))

    def change_the_backends(self, n_listed=3):
        self.drain_s = DRAIN_S if n_listed == 3 else LONG_DRAIN_S
        for tenant in TENANTS:
            self.backups[tenant], *others = self.chance.sample(list(BACKENDS[tenant]), n_listed)
            self.weights[tenant] = {address: self.chance.randint(1, 4) for address in others}
        assert self.change(), "a mux or an agent has not acknowledged the change"

    def remove_and_add_a_backend(self):
        self.change_the_backends(n_listed=2)
        self.try_all_paths()
        self.change_the_backends()

    def wait_served_by(self, tenant, addresses):
        wanted = {BACKENDS[tenant][address] for address in addresses}

        def is_served():
            outcome = self.lab.http(PUBLIC[tenant], 20, port=WEB_PORT)
            self.record.count_problems("requests failed", len(outcome["errors"]), outcome["errors"][:3])
            return outcome["answers"] and outcome["answers"].keys() <= wanted

        eventually(is_served, f"only {wanted} get new connections")

    def fail_all_backends_but_the_backup(self):
        """Only their probes fail, so their open connections must go on."""
        tenant = self.chance.choice(list(TENANTS))
        failing = [BACKENDS[tenant][address] for address in self.weights[tenant]]
        self.record.note(f"  {', '.join(failing)}")
        for vm in failing:
            self.probed[vm].kill()
            self.probed[vm].communicate()
            self.lab.children.remove(self.probed[vm])
        self.wait_served_by(tenant, [self.backups[tenant]])
        self.try_all_paths()
        self.probed |= {vm: self.serve(vm, PROBE_PORT) for vm in failing}
        self.wait_served_by(tenant, self.weights[tenant])

    def migrate_a_vm(self):
        vm = self.chance.choice(VMS)
        places = {node.name: node.host_number for node in harness.lifecycle.Lab(self.lab.prefix).topo.vms}
        here, n_vms = places[vm], collections.Counter(places.values())
        there = self.chance.choice([number for number in (1, 2, 3) if number != here and n_vms[number] < MAX_VMS])
        self.record.note(f"  {vm} moves from host{here} to host{there}")
        self.lab.lab("migrate", vm, f"host{there}")
        if vm in MEMBERS:
            self.wait_routed(vm)

    def route_around(self, leaf):
        """Does the work of a server's own routing daemon: with a shared uplink, the kernel's default route chooses the gateway, and not Ananta."""
        for node in map(self.machine.node, self.nodes(("mux", "host"))):
            for family, ip in enumerate(("-4", "-6")) if node.shares_uplink else ():
                hops = [word for peer in node.peers if peer.name != leaf for word in ("nexthop", "via", peer.addresses[family])]
                self.lab.exec(node.name, "ip", ip, "route", "replace", "default", *hops)

    def fail_one(self, is_chosen):
        """BGP's hold timer cannot expire within the limit, so a shorter outage proves that BFD, the carrier or a withdrawal has ended it."""
        fault = self.chance.choice([fault for fault in all_faults(self.machine.topo) if is_chosen(fault)])
        limit_s = self.machine.timers.hold_s - self.machine.timers.keepalive_s
        self.record.note(f"  {fault.name}")
        fault.begin(self.machine)
        self.route_around(None if fault.kind == "fabric link" else fault.node.name)
        self.newcomers.check(limit_s, loses_routes=True)
        self.try_all_paths()
        self.record.note("  it is repaired")
        fault.end(self.machine)
        self.wait_until_redundant()
        self.route_around(None)
        self.newcomers.check(limit_s)

    def fail_a_leaf(self):
        self.fail_one(lambda fault: fault.node.kind == "leaf" and fault.kind in ("router", "way to the spines"))

    def fail_a_spine(self):
        self.fail_one(lambda fault: fault.node.kind == "spine" and fault.kind == "router")

    def fail_a_link(self):
        self.fail_one(lambda fault: fault.kind in ("fabric link", "rack link"))

    def create_and_delete_a_network(self):
        self.anantactl("network", "create", "brief", "--tenant", "blog", "--subnet", SUBNETS[0], "--wait")
        self.anantactl("network", "delete", "brief", "--tenant", "blog", "--wait")


def soak(chance, seconds, links="segment"):
    Lab.profile = PROFILES["steady"]
    record = Record("cloud" if links == "segment" else links)
    c = Cloud(chance, record, links)
    try:
        c.start_with_the_release()
        try:
            c.upgrade_and_finalize()
            c.turn_locators_on()
            if links == "segment":
                c.turn_xdp_on()
            c.turn_balancing_and_backups_on()
            steps = [c.restart_the_leader, c.restart_a_mux, c.restart_an_agent, c.change_the_backends, c.migrate_a_vm, c.create_and_delete_a_network,
                     c.remove_and_add_a_backend, c.fail_all_backends_but_the_backup, c.fail_a_leaf, c.fail_a_spine, c.fail_a_link]
            record.take_steps(chance, seconds, steps, c.check, c.spared_processes)
            c.check_that_features_worked()
            c.end_loads()
        finally:
            c.keep_evidence()
        c.end_programs()
    finally:
        Labs.close()
        c.doCleanups()
    return record.report()
