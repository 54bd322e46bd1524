"""Established connections go on, whatever happens to muxes, DIPs, agents and managers, one at a time and several at once."""

import concurrent.futures
import itertools
import json
import os
import pathlib
import random
import signal
import time

import counters
from classes import elects, lengthy, steady
from data_paths import TrafficTest, on_each_path
from harness import TOOLS, dip, document, endpoint, eventually

PORT = 9000
AGENT = "ananta-agent"
CONNECTIONS = 500
UDP_FLOWS = 50
NEW_UDP_FLOWS = 200


class Load:
    """Connections of tools/long_lived.py that run beside the test."""

    PATIENT = ("--patience", 50)  # for both ends, where the pause is an agent's start and so depends on the machine

    def __init__(self, lab, host, connections, udp_flows=0, *more, node="client1", port=PORT):
        self.child = lab.spawn(node, "python3", f"{TOOLS}/long_lived.py", "run", f"{host}:{port}", "--connections", connections,
                               "--udp-flows", udp_flows, *more)
        word, _, by_vm = self.child.stdout.readline().partition(" ")
        assert word == "open", "the connections do not open"
        self.tcp, self.udp = (json.loads(by_vm)[kind] for kind in ("tcp", "udp"))

    def end(self):
        """Ends all connections; how they did."""
        self.child.send_signal(signal.SIGTERM)
        return json.loads(self.child.communicate(timeout=60)[0])


class SurvivalTest(TrafficTest):
    # Each test has its own port at the backends, because an agent remembers a client's port towards a DIP's port, whatever the VIP was.
    dip_ports = itertools.count(9100)
    has_udp = True
    fields = {}  # of the VIP's document

    # UDP flows of a host that is gone go to other backends, and TCP connections of one that is dead are given up. An agent that is started anew is back in
    # half a second, but not always on a machine with so much to do. So the limit exceeds the clients' patience.
    health = {"host_gone_ms": 120000, "host_dead_s": 0}

    def setUp(self):
        super().setUp()
        self.hosts = list(self.path.hosts.values())  # of each backend
        self.servers = {}
        self.dip_port = next(self.dip_ports)
        self.lab.apply_settings(health=self.health)

    def serve(self, backends, *more):
        for backend in backends:
            self.servers[backend] = self.lab.spawn(backend, "python3", f"{TOOLS}/long_lived.py", "serve", self.dip_port, backend, *more)
        for backend, child in self.servers.items():
            self.assertEqual(child.stdout.readline(), "ready\n", f"{backend} serves")

    def endpoints(self, backends):
        return [endpoint(backends, port=PORT, dip_port=self.dip_port), endpoint(backends, port=PORT, dip_port=self.dip_port, protocol="udp", name="udp")]

    def use(self, backends, *more):
        """Servers in all backends; the VIP has these, and is announced."""
        self.serve(self.backends, *more)
        self.apply(*self.endpoints(backends), **self.fields)

    def change(self, backends):
        """The VIP has these DIPs from now on."""
        self.lab.apply(document(self.vip, *self.endpoints(backends)) | self.fields)

    def load(self, connections, udp_flows=0, *more):
        load = Load(self.lab, self.vip, connections, udp_flows, *more)
        self.assertEqual(sum(load.tcp.values()), connections, "all connections opened")
        self.assertEqual(sum(load.udp.values()), udp_flows, "all UDP flows have a backend")
        self.wait_in_kernel(n_packets=2 * sum(load.tcp.values()))
        return load

    def newcomers(self, n=60):
        """Which backends new connections, and new UDP flows, go to."""
        said = self.lab.exec("client1", "python3", f"{TOOLS}/long_lived.py", "run", f"{self.vip}:{PORT}", "--connections", n,
                             "--udp-flows", n if self.has_udp else 0, "--seconds", 0, "--reset").stdout
        outcome = json.loads(said.splitlines()[-1])
        self.assertEqual((outcome["opened"], outcome["broken"]), (n, {}), outcome)
        return set(outcome["by_vm"]) | set(outcome["udp"]["by_vm"])

    def wait_newcomers(self, backends):
        """Until muxes and agents have heard of a change: new ones go to these backends and no others."""
        def are_right():
            got = self.newcomers()
            self.assertEqual(got, set(backends))
            return True

        eventually(are_right, f"new connections go to {sorted(backends)}")

    def assert_unbroken(self, load):
        self.wait_in_kernel(n_packets=2 * sum(load.tcp.values()))
        outcome = load.end()
        self.assertEqual(outcome["broken"], {}, outcome)
        self.assertEqual(outcome["finished"], outcome["opened"])
        self.assertEqual(outcome["wrong_bytes"], 0)
        udp = outcome["udp"]
        self.assertEqual((udp["changed"], udp["wrong"], udp["stalled"]), (0, 0, 0), udp)
        return outcome

    def assert_servers_saw_no_harm(self):
        for backend, child in self.servers.items():
            child.send_signal(signal.SIGTERM)
            said = json.loads(child.communicate(timeout=30)[0])
            self.assertEqual((said["broken"], said["wrong_bytes"]), ({}, 0), backend)

    def sum_of(self, kind, counter):
        nodes = self.muxes if kind == "mux" else set(self.hosts)
        return sum(self.lab.counters(kind, node)[counter] for node in nodes)

    def row(self, backend):
        return next(row for row in self.lab.ask("dip", "list") if row["dip"] == dip(backend))

    def histories(self):
        """Returns the owner histories by protocol. An endpoint has none if all its backends are eligible, and no bucket has an earlier owner."""
        return {row["protocol"]: row for row in self.lab.ask("vip", "show", self.vip).get("status", {}).get("endpoints", [])}

    def earlier_owners(self, protocol="tcp"):
        """Returns their DIPs, whether or not their agents have reported."""
        history = self.histories().get(protocol, {})
        lists = [history.get("merged", []), history.get("moved", []), *(generation["dips"] for generation in history.get("generations", [])[:-1])]
        return {owner["dip"] for owners in lists for owner in owners}

    def wait_moved(self, protocol):
        """Waits until the agents' reports have replaced all earlier generations. Returns the owners that have moved flows."""
        def moved():
            history = self.histories()[protocol]
            assert len(history["generations"]) == 1 and "merged" not in history, history
            return history["moved"]

        return eventually(moved, f"the agents have reported their moved {protocol} flows")

    def wait_nodes_have_history(self):
        """Nodes get changes in order, so those that acknowledge a harmless one have the history too."""
        self.lab.anantactl("vip", "set", self.vip, "idle.tcp_s=9000", "--wait")


@lengthy
@on_each_path
class Changes(SurvivalTest):
    def test_connections_of_a_removed_dip_go_on_and_new_ones_go_elsewhere(self):
        self.use(self.backends[:4])
        load = self.load(80, 40)
        self.assertEqual(set(load.tcp), set(self.backends[:4]))
        self.change(self.backends[1:4])
        self.wait_newcomers(self.backends[1:4])
        self.change([self.backends[5]])
        self.wait_newcomers([self.backends[5]])
        outcome = self.assert_unbroken(load)
        self.assertEqual(outcome["by_vm"], load.tcp)
        self.assert_servers_saw_no_harm()

    def test_more_changes_than_a_history_has_generations_break_nothing(self):
        """Both ends are silent meanwhile, so that no pin finds their connections. A mux is dead, so the agents' reports end no generation."""
        self.serve(self.backends[:3], "--patience", 600)
        self.apply(*self.endpoints(self.backends[:3]))
        load = self.load(40, 0, "--patience", 600)
        self.lab.kill(self.muxes[-1])
        self.lab.wait_announced(self.vip, self.muxes[:-1])
        eventually(lambda: self.lab.ask("mux", "show", self.muxes[-1])["state"] == "down", "the leader misses the mux")
        for child in (load.child, *self.servers.values()):
            child.send_signal(signal.SIGSTOP)
        for n in range(1, 67):
            said = self.lab.apply(document(self.vip, endpoint({self.backends[4]: n, self.backends[5]: 10}, port=PORT, dip_port=self.dip_port)))
        self.assertEqual(said.stderr, "")
        merged = self.lab.ask("vip", "show", self.vip)["status"]["endpoints"][0]["merged"]
        self.assertLessEqual({dip(backend) for backend in self.backends[:3]}, {owner["dip"] for owner in merged})
        for child in (load.child, *self.servers.values()):
            child.send_signal(signal.SIGCONT)
        self.assertEqual(self.assert_unbroken(load)["by_vm"], load.tcp)

    def test_a_dip_that_flaps_breaks_nothing(self):
        self.use(self.backends)
        load = self.load(120, 30)
        for _ in range(8):
            self.change(self.backends[1:])
            self.change(self.backends)
        self.wait_newcomers(self.backends)
        self.assert_unbroken(load)
        self.assert_servers_saw_no_harm()

    def test_connections_of_both_families_keep_their_backend_when_the_backends_and_the_mux_change(self):
        first, second = self.backends[:2]
        self.lab.serve(first, "tcp-echo", self.dip_port)
        self.apply_both([first], dip_port=self.dip_port)
        self.route_through(self.muxes[0])
        clients = [self.connect("client1", vip, 80) for vip in self.vips.values()]

        def exchange():
            for client, data in itertools.product(clients, [b"!"] * 50 + [random.randbytes(1 << 16)] * 16):
                client.sendall(data)
                with client.makefile("rb") as stream:
                    self.assertTrue(stream.read(len(data)) == data)

        self.wait_in_kernel(exchange)
        for family, vip in self.vips.items():
            self.put(document(vip, endpoint([second], dip_port=self.dip_port, family=family)))
        for index in (0, 1, 0):
            self.route_through(self.muxes[index])
            self.wait_in_kernel(exchange)

    def test_weights_change(self):
        self.use(self.backends[:3])
        load = self.load(120, 30)
        self.change({self.backends[0]: 1, self.backends[1]: 10, self.backends[2]: 100})
        self.change({self.backends[0]: 100, self.backends[1]: 1, self.backends[2]: 10})
        self.wait_newcomers(self.backends[:3])
        self.assert_unbroken(load)
        self.assert_servers_saw_no_harm()

    @steady
    def test_a_mux_dies_in_the_second_in_which_a_dip_is_added(self):
        self.use(self.backends[:3])
        load = self.load(200, 30)
        at_once([lambda: self.lab.kill(self.muxes[0]), lambda: self.change(self.backends[:4])])
        self.lab.wait_announced(self.vip, self.muxes[1:])
        self.wait_newcomers(self.backends[:4])
        at_once([lambda: self.lab.start(self.muxes[0]), lambda: self.change(self.backends[1:5])])
        self.lab.wait_announced(self.vip)
        self.wait_newcomers(self.backends[1:5])
        self.assert_unbroken(load)
        self.assert_servers_saw_no_harm()

    def test_an_agent_that_restarts_while_its_dips_are_removed(self):
        self.use(self.backends)
        load = self.load(120, 30)
        self.lab.kill(self.hosts[0], program=AGENT)
        self.change(self.backends[2:])
        self.lab.start(self.hosts[0], AGENT)
        self.wait_newcomers(self.backends[2:])
        self.assertGreater(self.lab.counters("host", self.hosts[0])[counters.AGENT_FLOWS_RESTORED], 0)
        self.assert_unbroken(load)
        self.assert_servers_saw_no_harm()


@lengthy
@on_each_path
class Draining(SurvivalTest):
    """Without UDP, whose flows an agent remembers for five minutes; and of what other tests left it has to know nothing any more."""

    has_udp = False

    def setUp(self):
        super().setUp()
        self.lab.kill(self.hosts[0], program=AGENT)
        for path in pathlib.Path(self.lab.directory, self.hosts[0]).glob("*state/flows*"):
            path.unlink()
        self.lab.start(self.hosts[0], AGENT)
        self.lab.repair()

    def endpoints(self, backends):
        return super().endpoints(backends)[:1]

    def drain(self, backend, *more, **how):
        return self.lab.anantactl("dip", "drain", dip(backend), *more, **how)

    def test_a_drained_dip_gets_no_new_connections_and_keeps_those_that_it_has(self):
        self.use(self.backends[:3])
        load = self.load(60, 0, "--reset")
        self.drain(self.backends[0])
        self.wait_newcomers(self.backends[1:3])
        row = self.row(self.backends[0])
        self.assertEqual(row["state"], "draining")
        self.assertGreaterEqual(row["flows"], load.tcp[self.backends[0]])
        self.assertEqual([drain["vip"] for drain in row["drains"]], [None])
        shown = self.lab.ask("vip", "show", self.vip)["status"]
        self.assertEqual([row["dip"] for row in shown["drained"]], [dip(self.backends[0])])
        self.assertIn(dip(self.backends[0]), self.earlier_owners())
        eventually(lambda: " draining " in self.lab.anantactl("vip", "show", self.vip).stdout, "vip show says that connections are left")
        self.assert_unbroken(load)
        eventually(lambda: self.row(self.backends[0])["flows"] == 0, "none is left")
        eventually(lambda: " draining " not in self.lab.anantactl("vip", "show", self.vip).stdout, "vip show says that none is left")
        self.assertEqual(self.row(self.backends[0])["state"], "drained")
        self.lab.anantactl("dip", "undrain", dip(self.backends[0]))
        self.wait_newcomers(self.backends[:3])
        self.assertEqual(self.row(self.backends[0])["state"], "attached")

    def test_waiting_ends_when_the_last_connection_has_ended(self):
        self.use(self.backends[:3])
        load = self.load(30, 0, "--reset")
        waiting = self.lab.spawn("mgr1", "anantactl", "-o", "json", "dip", "drain", dip(self.backends[0]), "--vip", self.vip, "--wait")
        eventually(lambda: self.row(self.backends[0])["state"] == "draining", "it is drained")
        self.assertIsNone(waiting.poll(), "connections are left")
        self.assert_unbroken(load)
        said = json.loads(waiting.communicate(timeout=120)[0])
        self.assertEqual((waiting.returncode, said["end"], said["left"]), (0, "empty", 0))

    def test_waiting_gives_up_in_time(self):
        self.use(self.backends[:2])
        load = self.load(20)
        done = self.drain(self.backends[0], "--wait", "--timeout", 1, check=False)
        self.assertEqual(done.returncode, 3, done.stderr)
        self.assertIn("keeps draining", done.stderr)
        self.assertEqual(self.row(self.backends[0])["state"], "draining")
        self.assert_unbroken(load)

    def test_the_last_dip_is_not_drained(self):
        self.use(self.backends[:2])
        self.drain(self.backends[0])
        done = self.drain(self.backends[1], check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn(dip(self.backends[1]), done.stderr)
        self.wait_newcomers(self.backends[1:2])
        self.wait_in_kernel(self.newcomers)


@lengthy
@on_each_path
class Lasting(SurvivalTest):
    """A listed backend stays an earlier owner where it has flows, and for as long as it has them."""

    def restart_mux_and_use_it(self):
        """The mux has lost its pins, so only the history leads the moved flows to their backends."""
        self.lab.kill(self.muxes[0])
        self.lab.wait_announced(self.vip, self.muxes[1:])
        self.lab.start(self.muxes[0])
        self.lab.wait_announced(self.vip)
        self.route_through(self.muxes[0])
        eventually(lambda: self.lab.counters("mux", self.muxes[0])[counters.MUX_PINS_TAKEN] > 0, "the mux has pins again")

    @elects
    def test_drain_s_ends_only_the_connections_of_a_drained_backend(self):
        """The drain comes last. Its end proves that the new leader lets owners expire, and that the others have outlasted drain_s once more."""
        old, added = self.backends[:2], self.backends[2:5:2]  # each added one has its own host, since an agent delivers any flow that it knows
        self.fields = {"drain_s": 1}
        self.serve(old + added, *Load.PATIENT)
        self.apply(*self.endpoints(old), **self.fields)
        lasting = self.load(60, 24, *Load.PATIENT, "--await-udp")
        self.change(old + added)
        for protocol in ("tcp", "udp"):
            self.assertEqual({owner["goes"] for owner in self.wait_moved(protocol)}, {None})

        leader = self.lab.leader()
        self.lab.kill(leader)
        self.lab.restart(self.path.hosts[old[1]], AGENT)
        eventually(lambda: self.lab.leader() not in (None, leader), "another manager leads")
        self.lab.start(leader)
        eventually(self.lab.is_well, "all nodes follow it")
        self.restart_mux_and_use_it()

        later = self.load(60, 0, *Load.PATIENT)
        self.lab.anantactl("dip", "drain", dip(added[0]), "--vip", self.vip)
        eventually(lambda: dip(added[0]) not in self.earlier_owners(), "the drained backend leaves the history")
        self.wait_nodes_have_history()
        outcome = later.end()
        self.assertEqual((sum(outcome["broken"].values()), {row[1] for row in outcome["first_broken"]}), (later.tcp[added[0]], {added[0]}), outcome)

        self.assertEqual(self.assert_unbroken(lasting)["by_vm"], lasting.tcp)
        eventually(lambda: not self.earlier_owners(), "the history ends with the connections")

    def test_one_lasting_udp_flow_sends_no_other_bucket_along_the_chain(self):
        """A backup is listed but has no bucket, so every bucket moves. drain_s has its default, and the flows of the warm-up expire."""
        def udp_endpoint(backends):
            return self.endpoints(backends)[1]

        def open_flows():
            outcome = Load(self.lab, self.vip, 0, NEW_UDP_FLOWS, *Load.PATIENT).end()
            self.assertEqual(outcome["udp"]["by_vm"].keys() - {old}, {new})

        old, new = self.backends[2], self.backends[4]
        idle = {"udp_s": 10}
        self.serve([old, new])
        self.apply(udp_endpoint([old]), idle=idle)
        lasting = Load(self.lab, self.vip, 0, 1, *Load.PATIENT, "--await-udp", "--every", 0.02)  # the packets that renew its pin are then a small share
        changed = udp_endpoint([old, new])
        changed["dips"][0]["backup"] = True
        self.put(document(self.vip, changed) | {"idle": idle})
        eventually(lambda: [(owner["dip"], owner["buckets"]) for owner in self.wait_moved("udp")] == [(dip(old), 1)], "one bucket has an earlier owner")
        self.wait_nodes_have_history()

        inbound, chained = self.sum_of("host", counters.AGENT_INBOUND), self.sum_of("host", counters.AGENT_CHAIN_FORWARDED)
        open_flows()
        eventually(lambda: self.sum_of("host", counters.AGENT_INBOUND) >= inbound + NEW_UDP_FLOWS, "the new flows are counted")
        self.assertLess(self.sum_of("host", counters.AGENT_CHAIN_FORWARDED) - chained, NEW_UDP_FLOWS / 10)
        self.wait_in_kernel(open_flows)
        self.assertEqual(self.assert_unbroken(lasting)["udp"]["by_vm"], {old: 1})


@lengthy
@on_each_path
class Pins(SurvivalTest):
    def test_detours_stop_once_the_muxes_have_pins(self):
        self.use(self.backends[:3])
        load = self.load(120, 30)
        before = self.sum_of("host", counters.AGENT_CHAIN_FORWARDED)
        self.change(self.backends)
        self.wait_newcomers(self.backends)
        eventually(lambda: all(self.lab.counters("mux", mux)[counters.MUX_PINS_TAKEN] > 0 for mux in self.muxes), "all muxes have pins")

        def detours_have_stopped():
            n = self.sum_of("host", counters.AGENT_CHAIN_FORWARDED)
            forwarded = self.sum_of("mux", counters.MUX_FORWARDED)
            eventually(lambda: self.sum_of("mux", counters.MUX_FORWARDED) > forwarded + 20 * 150, "each connection has sent some blocks")
            return self.sum_of("host", counters.AGENT_CHAIN_FORWARDED) == n

        eventually(detours_have_stopped, "packets come straight")
        self.assertGreater(self.sum_of("host", counters.AGENT_CHAIN_FORWARDED), before, "there were detours")
        self.assert_unbroken(load)

    def test_a_mux_that_lost_its_pins_gets_them_again(self):
        self.use(self.backends[:3])
        load = self.load(120)
        self.change(self.backends)
        self.wait_newcomers(self.backends)
        self.lab.kill(self.muxes[0])
        self.lab.wait_announced(self.vip, self.muxes[1:])
        self.lab.start(self.muxes[0])
        self.lab.wait_announced(self.vip)
        eventually(lambda: self.lab.counters("mux", self.muxes[0])[counters.MUX_PINS_TAKEN] > 0, "the mux has pins again")
        self.assert_unbroken(load)

    def test_pins_of_strangers_are_refused(self):
        self.use(self.backends[:3])
        load = self.load(40)
        self.change(self.backends)
        self.wait_newcomers(self.backends)
        cluster = self.lab.ask("cluster", "status")["cluster_id"]
        self.lab.apply_settings(health=self.health, walls={"infrastructure": "open"})  # so that a VM's pins get there
        mux, host = self.lab.node(self.muxes[0]), self.lab.node(self.hosts[2])
        for node, source in (("client1", self.client), (self.backends[1], dip(self.backends[1])), (host.name, host.address)):
            with self.subTest(node):
                self.assert_counted(counters.MUX_DROP_PIN_FORGED,
                                    lambda: self.send(node, "pin", source, mux.address, cluster, self.vip, PORT, dip(self.backends[1])))
                self.assert_counted(counters.MUX_DROP_PIN_MALFORMED,
                                    lambda: self.send(node, "udp", source, mux.address, 7402))
        self.assert_unbroken(load)
        self.assert_servers_saw_no_harm()

    def send(self, node, *words):
        self.lab.exec(node, "python3", f"{TOOLS}/raw_send.py", *words, "--count", 5)

    def assert_counted(self, counter, action):
        before = self.lab.counters("mux", self.muxes[0])[counter]
        action()
        eventually(lambda: self.lab.counters("mux", self.muxes[0])[counter] >= before + 5, f"{counter} has grown by 5")


def at_once(actions):
    """Runs them at the same time; fails with the first that fails."""
    with concurrent.futures.ThreadPoolExecutor(max_workers=len(actions)) as pool:
        for running in [pool.submit(action) for action in actions]:
            running.result()


@lengthy
@on_each_path
class Trouble(SurvivalTest):
    """500 connections, and in a minute what a data centre sees in a bad year."""

    def setUp(self):
        super().setUp()
        self.weights = dict.fromkeys(self.backends, 1)
        self.dead_managers = []

    # --- what is done to the lab

    def reconfigure(self, changes):
        """Gives the backends with these indexes new weights. 0 removes one."""
        for index, weight in changes.items():
            self.weights.pop(self.backends[index], None)
            if weight:
                self.weights[self.backends[index]] = weight
        self.retry(lambda: self.change(self.weights))

    def restart_agent(self, index):
        self.lab.restart(self.hosts[index], AGENT)

    def retry(self, action):
        """While there is no leader a command may be refused; it can be repeated."""
        eventually(lambda: action() or True, "a command is accepted")

    def drain(self, backend):
        self.retry(lambda: self.lab.anantactl("dip", "drain", dip(backend), "--vip", self.vip))

    def undrain(self, backend):
        def is_undrained():
            self.lab.anantactl("dip", "undrain", dip(backend), "--vip", self.vip, check=False)
            return self.row(backend)["drains"] == []

        eventually(is_undrained, f"{backend} is undrained")

    def kill_mux(self, mux):
        """Only when the others announce: that all muxes are dead is not what this is about."""
        others = set(self.muxes) - {mux}
        eventually(lambda: others <= set(self.lab.routes(self.vip)), f"{others} announce")
        self.lab.kill(mux)

    def kill_leader(self):
        leader = eventually(self.lab.leader, "a leader")
        self.lab.kill(leader)
        self.dead_managers.append(leader)

    def start_managers(self):
        while self.dead_managers:
            self.lab.start(self.dead_managers.pop())

    def rounds(self):
        """Each is done at once; the next comes a few seconds later."""
        return [
            [lambda: self.reconfigure({0: 0})],
            [lambda: self.kill_mux(self.muxes[0]), lambda: self.drain(self.backends[2])],
            [lambda: self.lab.start(self.muxes[0]), lambda: self.reconfigure({0: 1})],
            [lambda: self.restart_agent(2), lambda: self.undrain(self.backends[2])],
            [self.kill_leader, lambda: self.reconfigure({4: 0})],
            [self.start_managers, lambda: self.restart_agent(0), lambda: self.restart_agent(4)],
            [lambda: self.kill_mux(self.muxes[1]), lambda: self.reconfigure({4: 1, 0: 3})],
            [lambda: self.lab.start(self.muxes[1]), lambda: self.drain(self.backends[5])],
            [lambda: self.lab.wait_announced(self.vip)],
            [lambda: self.kill_mux(self.muxes[0]), lambda: self.restart_agent(0), self.kill_leader, lambda: self.reconfigure({3: 0, 0: 1})],
            [lambda: self.lab.start(self.muxes[0]), self.start_managers, lambda: self.undrain(self.backends[5])],
            [lambda: self.restart_agent(2), lambda: self.reconfigure({3: 1, 1: 0})],
            [lambda: self.lab.wait_announced(self.vip), lambda: self.reconfigure({1: 1})],
            [lambda: self.kill_mux(self.muxes[1]), lambda: self.restart_agent(4), lambda: self.drain(self.backends[0])],
            [lambda: self.lab.start(self.muxes[1]), lambda: self.undrain(self.backends[0])],
        ]

    @elects
    def test_nothing_breaks_in_a_minute_of_trouble(self):
        pauses = random.Random(os.environ["ANANTA_TEST_SEED"])
        self.use(self.weights)
        load = self.load(CONNECTIONS, UDP_FLOWS)
        began = time.monotonic()
        for actions in self.rounds():
            at_once(actions)
            time.sleep(pauses.uniform(1, 5))
        trouble_s = time.monotonic() - began
        self.lab.repair()
        self.lab.wait_announced(self.vip)
        self.wait_newcomers(self.backends)
        outcome = self.assert_unbroken(load)
        self.assertEqual((outcome["finished"], outcome["by_vm"]), (CONNECTIONS, load.tcp))
        self.assert_servers_saw_no_harm()
        print(f"  {outcome['finished']} of {CONNECTIONS} connections finished after {trouble_s:.0f} s of trouble, {outcome['received'] / 1e6:.0f} MB received, "
              f"longest gap {outcome['longest_gap_ms']} ms; UDP: {outcome['udp']['answered']} of {outcome['udp']['asked']} answered", flush=True)
