"""The programs of the last release run beside this version's. Upgrades and rollbacks break no connection, and no new one fails."""

import json
import os
import pathlib
import re
import signal
import tempfile
import unittest
import unittest.mock
import urllib.error
import urllib.request

import domains
import harness
from classes import in_ci
from harness import REPOSITORY, TOOLS, Labs, dip, document, endpoint, eventually
from scripts import LAST_RELEASE, build
from test_survival import PORT, Load

VIP, CLIENT = "203.0.113.10", "198.51.100.11"
VMS = ["vm1-1", "vm2-1"]
DIP_PORT, SNAT_PORT, PAGE_PORT = 9100, 9200, 9201
KINDS = ("mgr", "mux", "host")
ATTEMPTS_S, PATIENCE_S = 600, 10
NEW_SETTING = '{"health": {"host_dead_s": 30}}'
SPARE = "10.1.1.52"
DRAIN_MS = 100
COMMUNITY = (64512, 7)
SCHEMA = int(re.search(r"#define SCHEMA_KNOWN (\d+)", pathlib.Path(REPOSITORY, "common/model/schema.h").read_text(encoding="utf-8")).group(1))
GROUP = {"group": "web", "tenant": "test", "rules": [{"direction": "in"}, {"direction": "out", "protocol": "udp", "ports": SNAT_PORT},
                                                     {"direction": "out", "protocol": "tcp", "ports": f"{SNAT_PORT}-{PAGE_PORT}"}]}
PAGES = f"""
import http.server as h, sys
class Page(h.BaseHTTPRequestHandler):
    def do_GET(self): self.send_response(200); self.end_headers()
h.ThreadingHTTPServer.request_queue_size = 1024  # all that waited for an agent come at once
server = h.ThreadingHTTPServer(('', {PAGE_PORT}), Page)
print('ready', flush=True); server.serve_forever()
"""


class Upgrade:
    """Replaces the programs of a lab, one at a time."""

    version = LAST_RELEASE  # tests/run builds it before the labs begin

    def setUp(self):
        self.today = os.path.realpath(os.environ["ANANTA_BIN"])
        self.before = build(self.version)

    def python(self, node, *argv):
        child = self.lab.spawn(node, "python3", *argv)
        self.assertEqual(child.stdout.readline(), "ready\n", f"{node}: {argv[0]}")
        return child

    def change(self):
        """Changes a VIP. Returns true if all muxes and agents have acknowledged it."""
        raise NotImplementedError

    def nodes(self, kind=""):
        return [name for name in self.machine.topo.nodes if name.startswith(kind or KINDS)]

    def expect_bfd_up(self, node, peer):
        rows = (line.split() for line in self.lab.birdc(node, "show", "bfd", "sessions").splitlines())
        self.assertEqual([row[2] for row in rows if row[:1] == [self.machine.node(peer).address]], ["Up"], f"BFD from {node} to {peer}")

    def expect_route(self, mux):
        """A mux restarts faster than a steady lab's BFD times out. One end may then keep a dead BFD session, whose timeout ends the new BGP session."""
        self.assertIn("Established", self.lab.birdc(mux, "show", "protocols"))
        self.expect_bfd_up("router1", mux)
        self.expect_bfd_up(mux, "router1")
        self.assertIn(mux, self.lab.routes(VIP), "the router's next hops")

    def can_do_without(self, node):
        """The others of its kind do the work of the node."""
        others = {other for other in self.nodes(node.rstrip("123")) if other != node}
        if node.startswith("mux"):
            for other in others:
                self.expect_route(other)
            return True
        if node.startswith("host"):
            return others <= {row["name"] for row in self.lab.ask("host", "list") if row["state"] == "ready"}
        rows = self.lab.replicas()
        return {row["role"] for row in rows} == {"leader", "follower"} and len({row.get("applied") for row in rows}) == 1

    def replace(self, name, binaries):
        """Ends a node's program, and starts that of another version."""
        eventually(lambda: self.can_do_without(name), f"{name} can be replaced")
        node = self.machine.node(name)
        if node.kind == "mgr" and self.lab.leader() == name:
            if self.has_stopped_a_leader:  # an election takes a steady lab 10 s or more, so each test has one
                self.lab.exec("mgr1", f"{binaries}/anantactl", "cluster", "transfer", 1 + (node.number + 1) % 3)
            self.has_stopped_a_leader = True
        self.machine.kill(node, signal.SIGTERM)
        pid = self.machine.start(node, binaries=binaries)
        eventually(lambda: os.readlink(f"/proc/{pid}/exe").startswith(f"{binaries}/ananta-"), f"{name} runs a program of {binaries}")

    def wait_for_all(self, after):
        """A change does not need the last manager, but a new schema does."""
        eventually(self.change, f"all have a change after {after}")
        eventually(lambda: self.can_do_without("mgr1"), f"all managers answer after {after}")

    def upgrade(self, kinds):
        """All machines of a kind, then all of the next."""
        for kind in kinds:
            for node in self.nodes(kind):
                self.replace(node, self.today)
            self.wait_for_all(f"{kind} were upgraded")


@in_ci
class FromTheLastRelease(Upgrade, unittest.TestCase):
    def begin(self, binaries):
        self.lab = Labs.make("p", has_gateway=True, muxes=2, hosts=2, vms=1)
        with unittest.mock.patch.dict(os.environ, ANANTA_BIN=binaries):
            self.lab.up("--networks", "proxy_arp")
        self.addCleanup(self.lab.down)
        self.machine = harness.lifecycle.Lab(self.lab.prefix)
        self.n_changes = 0
        self.has_stopped_a_leader = False
        for mux in self.nodes("mux"):
            self.shorten_drain(f"{self.lab.directory}/{mux}/mux.json")

    @staticmethod
    def shorten_drain(path):
        """From its next start on: a mux that ends leaves the routes first, and the lab's routers are quick."""
        with open(path, encoding="utf-8") as file:
            config = json.load(file)
        with open(path, "w", encoding="utf-8") as file:
            json.dump({**config, "drain_on_stop_ms": DRAIN_MS}, file)

    def run_line(self, line, binaries=None):
        """Returns the JSON of a command. By default, anantactl is of the version that the lab began with."""
        program = f"{binaries}/anantactl" if binaries else "anantactl"
        return json.loads(self.lab.exec("mgr1", program, "-o", "json", *line.split()).stdout)

    def request(self, method, path, body=None):
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        request = urllib.request.Request(self.lab.gateway_url + path, body and json.dumps(body).encode(), headers, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as answer:
            return json.load(answer)

    def change(self):
        """The VIP's weights change. Whether all muxes and agents have acknowledged it."""
        self.n_changes += 1
        vms = {vm: 1 + (self.n_changes + i) % 2 for i, vm in enumerate(VMS)}
        echoes = (endpoint(vms, port=PORT, dip_port=DIP_PORT, protocol=protocol, name=protocol, probe=None) for protocol in ("tcp", "udp"))
        config = document(VIP, endpoint(vms, probe=None), *echoes)
        said = json.loads(self.lab.anantactl("-o", "json", "vip", "apply", "-f", "-", "--wait",
                                             stdin=json.dumps({**config, "snat": {"dips": [dip(vm) for vm in VMS]}})).stdout)
        return said["wait"]["acknowledged"] == len(self.nodes("mux") + self.nodes("host"))

    def go_back(self):
        """One machine of each kind, then the next: so old and new ones of a kind work together, too."""
        for number in "123":
            for node in (name for name in self.nodes() if name.endswith(number)):
                self.replace(node, self.before)
        self.wait_for_all("all went back")

    # --- connections

    def attempts(self, node, target):
        return self.python(node, f"{TOOLS}/attempts.py", target, "--interval", 0.05, "--seconds", ATTEMPTS_S, "--patience", PATIENCE_S)

    def begin_connections(self):
        for vm in VMS:
            self.python(vm, f"{TOOLS}/long_lived.py", "serve", DIP_PORT, vm)
        self.python("client1", f"{TOOLS}/long_lived.py", "serve", SNAT_PORT, "client1")
        self.python("client1", "-c", PAGES)
        self.assertTrue(self.change(), "all muxes and agents have the VIP")
        self.lab.wait_announced(VIP)
        self.loads = {"of the VIP": Load(self.lab, VIP, 100, 20), "by SNAT": Load(self.lab, CLIENT, 30, 10, node=VMS[0], port=SNAT_PORT)}
        self.newcomers = {"to the VIP": self.attempts("client1", f"{VIP}:80"),
                          "by SNAT": self.attempts(VMS[1], f"{CLIENT}:{PAGE_PORT}")}

    def end_connections(self):
        for what, child in self.newcomers.items():
            child.send_signal(signal.SIGTERM)
            outcome = json.loads(child.communicate(timeout=60)[0])
            self.assertEqual(outcome["failed"], [], f"new connections {what}")
            print(f"  {outcome['n']} new connections {what}", flush=True)
        for what, load in self.loads.items():
            outcome = load.end()
            self.assertEqual((outcome["broken"], outcome["failed"], outcome["wrong_bytes"]), ({}, {}, 0), f"connections {what}: {outcome}")
            self.assertEqual((outcome["udp"]["changed"], outcome["udp"]["wrong"], outcome["udp"]["stalled"]), (0, 0, 0), f"UDP {what}: {outcome}")
            print(f"  {outcome['finished']} connections {what} are whole, longest gap {outcome['longest_gap_ms']} ms", flush=True)

    def outlast_drain_s(self):
        """Moves the buckets of connections that began under the last release, and waits until their generations have expired."""
        names = ("tcp", "udp")

        def are_reported():
            histories = {row["name"]: row for row in self.run_line(f"vip show {VIP}", self.today)["status"]["endpoints"]}
            return all(len(histories[name]["generations"]) == 1 and histories[name]["moved"] for name in names)

        weights = " ".join(f"endpoints[{name}].dips[{dip(VMS[1])}].weight=100" for name in names)
        self.run_line(f"vip set {VIP} drain_s=1 {weights}", self.today)
        eventually(are_reported, "only the agents' reports keep the earlier owners")
        self.run_line(f"vip set {VIP} drain_s=2 --wait", self.today)  # the nodes that acknowledge it have that history

    # --- features

    def use_features(self, of_new_vms=""):
        """Puts the connections behind a security group, and makes one object of each kind."""
        self.token = self.run_line("access create upgrade")["token"]
        self.lab.anantactl("apply", "-f", "-", "--wait", stdin=json.dumps(GROUP))
        for vm in VMS:
            self.run_line(f"dip set {dip(vm)} --tenant test --groups web --wait")
        for line in ("settings set dhcp.renew_s=600",
                     "pool create default 203.0.113.128/28 --rest 1d",
                     f"pool create transit 203.0.113.192/29 --announce bgp --communities {COMMUNITY[0]}:{COMMUNITY[1]}",
                     f"vm start sleeper host1 --dip 10.1.1.50 --interface vnet50 --tenant test {of_new_vms}",
                     "vm stop sleeper host1 --dip 10.1.1.50",
                     "network create prod --tenant test --subnet 172.20.0.0/24",
                     f"vm start member host1 --network prod --address 172.20.0.7 --interface vnet52 {of_new_vms}"):
            self.run_line(line)
        self.named = self.run_line(f"vip create named --port 80 --to {dip('vm1-1')}:8080 --backup {dip('vm2-1')}:8080 --balance load --tenant test "
                                   "--wait=120")["vip"]
        self.advertised = self.run_line(f"vip create ledger --port 80 --to {dip('vm2-1')}:8080 --tenant test --pool transit --serve holder "
                                        "--sync-group books --on-failover close --self-source vip --wait=120")["vip"]

    def expect_features(self):
        self.expect_api()
        self.expect_traffic()
        for binaries in (self.before, self.today):
            self.assertIn(self.named, json.dumps(self.run_line("pool show default", binaries)))
            self.assertIn(VIP, json.dumps(self.run_line(f"connection list --vip {VIP} --limit 100", binaries)))
            self.assertEqual(self.run_line(f"explain {dip('vm1-1')} 10.0.0.1:22", binaries)["reason"], "infrastructure")
            self.assertEqual(self.run_line(f"explain {dip('vm1-1')} {CLIENT}:22", binaries)["reason"], "group_out")
            self.assertTrue(self.run_line("audit --since 1h", binaries))
            with tempfile.TemporaryDirectory(dir=self.lab.directory) as directory:
                self.run_line(f"cluster backup {directory}/backup", binaries)

    def expect_api(self):
        """The gateway reads the objects, changes a VIP by its name, and refuses a stale change."""
        path = "/v1/vips/named"
        version = self.request("GET", f"{path}/status")["version"]
        policy = "divert" if self.request("GET", path).get("on_overload") == "blackhole" else "blackhole"
        self.assertEqual(self.request("PUT", f"{path}/policy", {"on_overload": policy})["vip"], self.named)
        with self.assertRaises(urllib.error.HTTPError) as refused:
            self.request("POST", "/v1/transactions", {"delete": {"vips": [self.named]}, "if_versions": {"vips": {self.named: version}}})
        self.assertEqual(refused.exception.code, 412)
        refused.exception.close()
        self.assertEqual(self.request("GET", "/v1/addresses/10.1.1.50")["state"], "stopped")
        self.assertEqual(self.request("GET", "/v1/addresses/172.20.0.7%25prod")["vm"], "member")
        self.assertEqual(self.request("GET", "/v1/settings")["dhcp"]["renew_s"], 600)
        options = {"serve": "holder", "sync_group": "books", "on_failover": "close", "self_source": "vip"}
        stored = self.request("GET", "/v1/vips/ledger")
        self.assertEqual({name: stored.get(name) for name in options}, options)

    def expect_traffic(self):
        def n_routes():
            return self.lab.birdc("router1", "show", "route", f"{self.advertised}/32", "all").count(f"({COMMUNITY[0]},{COMMUNITY[1]})")

        eventually(lambda: n_routes() == len(self.nodes("mux")), "each mux announces the VIP with its pool's community")
        self.assertEqual(set(self.lab.http(self.advertised, 4)["answers"]), {"vm2-1"})
        self.assertEqual(set(self.lab.http(self.named, 4)["answers"]), {"vm1-1"})

    # --- the managers' states

    def expect_one_state(self, after):
        """All managers that have applied the same entries have the same state, byte for byte."""
        def replicas():
            rows = self.lab.ask("cluster", "status", "--digest")["replicas"]
            return rows if len({row["applied"] for row in rows}) == 1 else None
        rows = eventually(replicas, f"all managers have applied the same after {after}")
        states = {row["id"]: row["digest"] for row in rows}
        self.assertEqual(len(set(states.values())), 1, f"after {after}: {states}")

    def n_events(self, word):
        return self.lab.anantactl("events").stdout.count(f" {word} ")

    def lose_host(self, node):
        before = self.n_events("host-gone"), self.n_events("host-back")
        self.machine.kill(self.machine.node(node), signal.SIGKILL)
        eventually(lambda: self.n_events("host-gone") > before[0], f"{node} is gone")
        self.expect_one_state(f"{node} was gone")
        self.machine.start(self.machine.node(node), binaries=self.before)
        eventually(lambda: self.n_events("host-back") > before[1], f"{node} is back")

    def undefine_a_domain(self):
        xml = domains.domain("10.1.1.60", "02:00:00:00:00:60", "vnet60")
        domains.hook(self.lab, "host1", "guest", "prepare", xml).check_returncode()
        self.run_line("dip set 10.1.1.60 --tenant test")
        domains.hook(self.lab, "host1", "guest", "release", xml).check_returncode()
        self.lab.exec("host1", "anantactl", "vm", "stop", "guest", "host1", "--dip", "10.1.1.60", "--free",
                      "--agent-socket", f"{self.lab.directory}/host1/agent.sock")

    def steps(self, binaries):
        """Returns {what: step}. The steps leave the site as they found it, and most use the anantactl of `binaries`."""
        lines = (f"dip drain {dip('vm1-1')}",
                 f"dip undrain {dip('vm1-1')}",
                 f"host attach host1 --name spare --dip {SPARE} --interface vnet50 --tenant test --groups web",
                 f"vip give 203.0.113.50 {SPARE} --tenant test",
                 "vm move spare host2 --interface vnet50",
                 "vip take 203.0.113.50",
                 f"host detach host2 --dip {SPARE}",
                 "grant set tenant/test --tenants test --verbs read",
                 "host set host9 --address 10.0.0.109",
                 "host remove host9",
                 "pki admit agent/host9",
                 "pki revoke viewer/former",
                 "access create spare --role viewer",
                 "access revoke spare",
                 "host drain host1",
                 "host undrain host1",
                 "host prefix add host1 10.1.9.0/24",
                 "host prefix remove host1 10.1.9.0/24",
                 'settings set networks.prefixes=198.18.0.0/15 networks.resolvers=[{"address":"10.0.0.11"}]',
                 "network create brief --tenant test --subnet 172.21.0.0/24",
                 "network set brief dns+=192.0.2.53",
                 "vm start db host1 --network brief --interface vnet53 --mac 52:54:00:00:00:01",
                 "vm stop db host1 --network brief",
                 "vm start db host1 --network brief --interface vnet53 --mac 52:54:00:00:00:02",
                 "host detach host1 --dip 172.21.0.2%brief",
                 "network delete brief --tenant test",
                 "settings set mux.spread=off dhcp.renew_s=60 walls.link_local=closed health.event_summaries=on",
                 'pool create brief 203.0.113.200/29 --rest 0 --announce [{"by":"bgp","muxes":["mux1"],"local_pref":150}]',
                 f"vip create brief --port 80 --to {dip('vm2-1')}:8080 --pool brief --serve holder --sync-group books --wait=120",
                 "vip set brief --prefer mux2 --on-failover close --self-source vip --probe http/",
                 "pool set brief --announce none",
                 "vip delete brief",
                 "pool delete brief",
                 "server drain mux2",
                 "server undrain mux2")
        return {
            "a VIP was changed": self.change,
            "a VM was detached": lambda: self.lab.detach("vm1-1"),
            "it was attached": lambda: self.lab.attach("vm1-1"),
            "a VM's port was closed": lambda: self.lab.exec("vm1-1", "ip", "link", "set", "eth0", "down"),
            "it was opened": lambda: self.lab.exec("vm1-1", "ip", "link", "set", "eth0", "up"),
            "a settings file": lambda: self.lab.exec("mgr1", f"{binaries}/anantactl", "settings", "apply", "-f", "-", stdin=NEW_SETTING),
            "no settings": lambda: self.run_line("settings reset", binaries),
            "a host was gone and is back": lambda: self.lose_host("host2"),
            "a domain was undefined": self.undefine_a_domain,
            **{line: lambda line=line: self.run_line(line, binaries) for line in lines},
        }

    # --- tests

    def test_an_upgrade_a_rollback_and_a_final_upgrade_break_no_connection(self):
        """Each version's gateway and anantactl work with the other's managers, and the release's also after `cluster finalize`."""
        self.begin(self.before)
        self.use_features()
        self.begin_connections()
        self.upgrade(KINDS)
        self.expect_features()
        self.replace("gateway1", self.today)
        self.go_back()
        self.expect_features()
        self.lab.exec("mgr1", f"{self.today}/anantactl", "cluster", "transfer")
        self.upgrade(KINDS)
        self.assertEqual(self.run_line("cluster finalize", self.today)["schema"], SCHEMA)
        self.wait_for_all("the site was finalized")
        self.expect_features()
        self.outlast_drain_s()
        self.end_connections()

    def test_muxes_or_agents_may_be_upgraded_first(self):
        self.begin(self.before)
        self.use_features()
        self.begin_connections()
        for i in (1, 2):
            self.upgrade(KINDS[i:] + KINDS[:i])
            self.go_back()
        self.end_connections()

    def test_managers_of_both_versions_have_the_same_state(self):
        self.begin(self.before)
        self.lab.anantactl("apply", "-f", "-", stdin=json.dumps(GROUP))
        self.assertTrue(self.change(), "all muxes and agents have the VIP")
        self.lab.wait_announced(VIP)
        for node in ("mgr1", "mux1", "host1"):
            self.replace(node, self.today)
        for leader, client in (("1", self.before), ("2", self.today)):  # each leader with the other version's anantactl
            moved = self.lab.anantactl("cluster", "transfer", leader, check=False)
            self.assertTrue(moved.returncode == 0 or "leads already" in moved.stderr, moved.stderr)
            for what, step in self.steps(client).items():
                step()
                self.expect_one_state(what)

    def test_muxes_and_agents_of_the_release_join_a_new_site(self):
        self.begin(self.today)
        self.assertTrue(self.change(), "all muxes and agents have the VIP")
        self.lab.wait_announced(VIP)
        self.replace("mux1", self.before)
        self.replace("host1", self.before)
        eventually(self.change, "those of the release have a change, too")
        self.assertEqual(set(self.lab.http(VIP, 40)["answers"]), set(VMS))
        self.use_features("--groups web")  # the release's agent cannot close a VM
        self.expect_traffic()
