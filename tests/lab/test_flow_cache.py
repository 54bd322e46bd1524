"""The flow cache on shared uplinks: the kernel carries flows, and everything that the programs promise still holds."""

import errno
import hashlib
import itertools
import json
import pathlib
import re
import signal
import socket

from classes import in_ci, long_tier
from harness import DEADLINE_S, TOOLS, document, eventually, in_url
from machine import BUILD
from scripts import LAST_RELEASE, build
from test_sharing import CLIENT, HOOKS, ONE, PROGRAMS, TWO, GuestTest, SharingTest, socket_in

HEAD_BYTES = 24  # of a struct cache_head


def ends_of(client):
    return [f"{in_url(address)}:{port}" for address, port, *_ in (client.getsockname(), client.getpeername())]


class CacheTest(SharingTest):
    def entries(self, client):
        """Whether a mux and the agent have an entry for a client's flow. explain asks the first mux, which is the one of server1."""
        protocol = "udp" if client.type == socket.SOCK_DGRAM else "tcp"
        said = self.lab.ask("explain", *ends_of(client), "--protocol", protocol, check=False)
        return said["mux"]["cached"], any(host["cached"] for host in said["hosts"])

    def talk(self, ends, n_rounds=10):
        for _ in range(n_rounds):
            for sender, receiver in (ends, ends[::-1]):
                sender.send(b"!")
                self.assertEqual(receiver.recv(9), b"!")

    def wait_cached(self, ends, expected=(True, True)):
        eventually(lambda: self.talk(ends) or self.entries(ends[0]) == expected, "the flow has its entries")
        return ends

    def datagram_ends(self, vip):
        client, server = self.socket("client1", vip, socket.SOCK_DGRAM), self.socket("server1", vip, socket.SOCK_DGRAM)
        server.bind(("", self.port))
        client.connect((vip, 80))
        client.send(b"!")
        server.connect(server.recvfrom(9)[1])
        return client, server

    def cached_packets(self, mux="server1"):
        return [self.lab.counters(kind, name)["cached_packets"] for kind, name in (("mux", mux), ("host", "server1"))]

    def wait_counted(self, send=lambda: None, mux="server1"):
        before = self.cached_packets(mux)
        eventually(lambda: send() or all(now >= then + 100 for now, then in zip(self.cached_packets(mux), before)), "the kernel carries 100 more packets")

    def change(self, vip, **fields):
        """Changes the VIP's document, or that of its endpoints, and returns when the nodes have acknowledged it."""
        of_vip = {name: fields.pop(name) for name in ("limits",) if name in fields}
        endpoints = [{"name": name, "protocol": name, "probe": "none", "port": 80, "dips": [{"dip": ONE[":" in vip], "port": self.port}], **fields}
                     for name in ("tcp", "udp")]
        self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps({**document(vip, *endpoints), **of_vip}))

    def serve(self):
        """The service answers by TCP and by UDP."""
        self.listen()
        self.answerer = self.socket("server1", "::", socket.SOCK_DGRAM)
        self.answerer.bind(("::", self.port))
        self.client_ports = itertools.count(2000)
        self.publish()

    def visit(self, vip, n_clients=1, protocols=(socket.SOCK_STREAM, socket.SOCK_DGRAM)):
        """So many new clients each get one answer, and leave."""
        for _, kind in itertools.product(range(n_clients), protocols):
            with socket_in(f"{self.lab.prefix}-client1", socket.AF_INET6 if ":" in vip else socket.AF_INET, kind) as client:
                client.settimeout(DEADLINE_S)
                client.bind(("", next(self.client_ports)))
                client.connect((vip, 80))
                client.send(b"?")
                if kind == socket.SOCK_DGRAM:
                    self.answerer.sendto(b"!", self.answerer.recvfrom(9)[1])
                else:
                    with self.listener.accept()[0] as server:
                        server.sendall(server.recv(9).replace(b"?", b"!"))
                self.assertEqual(client.recv(9), b"!")

    def wait_opening(self, vip):
        """Until the filters open the flows of both protocols."""
        for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
            before = self.lab.counters("host", "server1")["cache_opened"]
            eventually(lambda: self.visit(vip, 10, [kind]) or self.lab.counters("host", "server1")["cache_opened"] > before + 10, "the filters open flows")

    def turn_off(self, program):
        path = pathlib.Path(self.lab.directory, "server1", f"{program.removeprefix('ananta-')}.json")
        config = json.loads(path.read_text())
        config["uplink"]["cache_entries"] = 0
        path.write_text(json.dumps(config))

    def assert_dropped(self, ends, kind, reason):
        """The very next datagram must meet the change, since the nodes have acknowledged it."""
        before = self.lab.counters(kind, "server1")[reason]
        ends[0].send(b"?")
        eventually(lambda: self.lab.counters(kind, "server1")[reason] > before, f"the datagram counts as {reason}")


@in_ci
class Carrying(CacheTest):
    def test_flows_go_on_while_the_programs_are_away_and_end_with_a_change(self):
        self.listen()
        self.publish()
        streams = [self.wait_cached(self.connect(vip)) for vip in self.vips]
        datagrams = self.wait_cached(self.datagram_ends(self.vips[0]))
        self.assertIn("the kernel carries this flow", self.lab.anantactl("explain", *ends_of(streams[0][0])).stdout)
        self.wait_counted(lambda: self.talk(datagrams, 50))

        self.stop_all()
        self.talk(datagrams)
        for ends in streams:
            self.assert_carries(ends, 1 << 20)
        for program in PROGRAMS:
            self.start(program)
        for ends in (*streams, datagrams):
            self.wait_cached(ends)

        self.change(self.vips[0], deny=[f"{CLIENT[0]}/32"])
        self.assert_dropped(datagrams, "mux", "drop_access_denied")
        self.assertFalse(self.entries(streams[0][0])[0])
        self.assertEqual(self.entries(streams[1][0]), (True, True))

    def test_connections_that_begin_while_the_programs_are_away_outlast_their_return(self):
        self.serve()
        for vip in self.vips:
            self.wait_opening(vip)
        self.stop_all()
        for vip in self.vips:
            self.visit(vip, 20)
        kept = [self.connect(vip) for vip in self.vips]
        for program in PROGRAMS:
            self.start(program)
        self.assertIn("event=reports-fetched", pathlib.Path(self.lab.directory, "server1", "ananta-agent.log").read_text())
        for ends in kept:
            self.assert_carries(ends, 1 << 16)
        eventually(lambda: self.lab.counters("host", "server1")["cache_opened"] == 2 * 41, "the new agent knows each flow that began without it")
        self.assertEqual(self.lab.counters("host", "server1")["flows_adopted"], 0)

    def test_connections_begin_during_a_clean_restart_of_the_agent(self):
        agent, vip = "ananta-agent", self.vips[0]
        self.serve()
        self.signal(agent, "KILL")
        self.processes = {}
        self.run_by_hand(agent, f"{BUILD}/bin")
        self.wait_opening(vip)
        self.processes[agent].terminate()
        self.processes[agent].wait()
        ends = self.connect(vip)
        self.run_by_hand(agent, f"{BUILD}/bin")
        self.assertIn("event=reports-fetched", pathlib.Path(self.lab.directory, "server1", "by-hand.log").read_text())
        self.assert_carries(ends, 1 << 16)


@in_ci
class Takeover(CacheTest):
    version = LAST_RELEASE  # tests/run builds it before the labs begin

    def attached_filters(self):
        """Returns the IDs of the BPF programs at each tc hook of server1 that has one."""
        hooks = [(link["ifname"], hook) for link in json.loads(self.sh("ip -json link")) for hook in HOOKS]
        ids = {(link, hook): re.findall(r" id (\d+)", self.sh(f"tc filter show dev {link} {hook}")) for link, hook in hooks}
        return {hook: found for hook, found in ids.items() if found}

    def assert_replaced(self, before):
        """Each hook has as many filters as before, and none of the earlier ones."""
        now = self.attached_filters()
        self.assertEqual({hook: len(ids) for hook, ids in now.items()}, {hook: len(ids) for hook, ids in before.items()})
        self.assertEqual(set(itertools.chain(*now.values())) & set(itertools.chain(*before.values())), set())
        return True

    def test_the_filters_of_the_last_release_carry_connections_until_this_build_takes_them_over(self):
        self.addCleanup(self.lab.reap)
        self.processes = {}
        self.stop_all()
        for program in PROGRAMS:
            self.sh(f"{program} --clean-up")
        self.assertEqual(self.attached_filters(), {})
        for program in PROGRAMS:
            self.run_by_hand(program, build(self.version))
        self.serve()
        for vip in self.vips:
            self.wait_opening(vip)
        kept = [self.wait_cached(self.connect(vip)) for vip in self.vips]
        released = self.attached_filters()
        self.assertIn(("eth0", "ingress"), released)

        for process in self.processes.values():
            process.kill()
            process.wait()
        kept += [self.connect(vip) for vip in self.vips]  # only the release's filters know these
        for ends in kept:
            self.assert_carries(ends, 1 << 18)

        for program in PROGRAMS:
            self.run_by_hand(program, f"{BUILD}/bin")
            for ends in kept:
                self.talk(ends)
        self.assertIn("event=reports-fetched", pathlib.Path(self.lab.directory, "server1", "by-hand.log").read_text())
        eventually(lambda: self.assert_replaced(released), "this build's filters have replaced the release's")
        self.assertTrue(self.is_in_place())
        for ends in kept:
            self.assert_carries(self.wait_cached(ends), 1 << 18)
        self.wait_counted(lambda: self.talk(kept[0], 50))
        self.assertEqual(self.lab.counters("host", "server1")["flows_adopted"], 0)


@long_tier
class Promises(CacheTest):
    def setUp(self):
        super().setUp()
        self.addCleanup(self.lab.reap)
        self.listen()
        self.publish()

    def test_entering_and_leaving_loses_and_reorders_nothing(self):
        self.listener.close()
        for address in ONE:
            self.assertEqual(self.lab.spawn("server1", "python3", f"{TOOLS}/bulk.py", "serve", address, self.port).stdout.readline(), "ready\n")
        for vip, (mux, name) in itertools.product(self.vips, ((ONE, "server1"), (TWO, "server2"))):
            with self.subTest(vip=vip, mux=name):
                self.publish(mux=mux)
                # A veth hands a frame to the next namespace on the sender's own processor, so two processors could swap frames by themselves.
                load = self.lab.spawn("client1", "taskset", "-c", 0, "python3", f"{TOOLS}/bulk.py", "send", f"{in_url(vip)}:80",
                                      "--connections", 4, "--rate", 2_000_000, "--seconds", 600)
                for _ in range(5):
                    self.wait_counted(mux=name)
                    trace = pathlib.Path(self.lab.directory, "leaving.pcapng")
                    self.lab.anantactl("capture", "--vip", vip, "--seconds", "1", str(trace))
                    trace.unlink()
                load.send_signal(signal.SIGTERM)
                outcome = json.loads(load.communicate()[0])
                self.assertEqual([outcome[figure] for figure in ("sent", "lost", "reordered")], [4, 0, 0], outcome)

    def test_a_limit_and_a_group_meet_the_next_packet(self):
        ends = self.wait_cached(self.datagram_ends(self.vips[0]))
        self.change(self.vips[0], limits={"pps": 1, "burst_ms": 1})
        for _ in range(20):
            ends[0].send(b"!")
        eventually(lambda: self.lab.counters("mux", "server1")["drop_over_vip_pps"], "the limit drops datagrams")
        ends[1].close()

        ends = self.wait_cached(self.datagram_ends(self.vips[1]))
        self.lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps({"group": "closed", "tenant": "test", "rules": []}))
        self.lab.anantactl("dip", "set", ONE[1], "--tenant", "test", "--groups", "closed", "--wait")
        self.assert_dropped(ends, "host", "drop_group_in")

    def test_a_capture_sees_cached_flows(self):
        ends = self.wait_cached(self.datagram_ends(self.vips[0]))
        trace = pathlib.Path(self.lab.directory, "trace.pcapng")
        child = self.lab.spawn("mgr1", "sh", "-c", f"exec anantactl capture --vip {self.vips[0]} --protocol udp --seconds 300 {trace} 2>&1")
        self.assertRegex(child.stdout.readline(), "^capturing at")
        self.talk(ends, 50)
        child.send_signal(signal.SIGINT)
        self.assertRegex(child.communicate()[0], r"(?m)^150 packets in ")  # each question at the mux and the agent, each answer at the agent
        self.wait_cached(ends)

    def test_a_released_program_carries_nothing(self):
        ends = self.wait_cached(self.datagram_ends(self.vips[0]))
        self.stop_all()
        self.sh("ananta-mux --release; ananta-agent --release")
        ends[0].send(b"?")
        for program in PROGRAMS:
            self.start(program)
        eventually(lambda: ends[0].send(b"!") and self.lab.counters("host", "server1")["flows"], "the programs serve again")
        self.assertEqual(ends[1].recv(9), b"!")

    def test_one_field_turns_it_off(self):
        self.stop_all()
        for program in PROGRAMS:
            self.turn_off(program)
            self.start(program)
        ends = self.connect(self.vips[0])
        self.talk(ends, 200)
        self.assertEqual((self.entries(ends[0]), self.cached_packets()), ((False, False), [0, 0]))
        self.assertNotRegex(self.doctor("mux") + self.doctor("agent"), "FAIL|cache")

    def test_a_mux_serves_without_a_cache_that_the_kernel_refuses(self):
        self.signal("ananta-mux", "KILL")
        self.lab.spawn("server1", "python3", f"{TOOLS}/refuse.py", "EPERM", f"mmap={HEAD_BYTES}",
                       "ananta-mux", "--config", f"{self.lab.directory}/server1/mux.json")
        eventually(lambda: "refuses the flow cache" in self.lab.anantactl("doctor", check=False).stdout, "doctor names the refusal")
        self.wait_cached(self.connect(self.vips[0]), (False, True))


@long_tier
class FirstPackets(CacheTest):
    def setUp(self):
        super().setUp()
        self.addCleanup(self.lab.reap)
        self.serve()

    def test_a_busy_udp_service_takes_nobodys_room_and_status_reports_a_table_that_refuses(self):
        vip = self.vips[0]
        self.lab.configure("server1", "agent", max_flows=1024, max_dip_flows=256)
        self.signal("ananta-agent", "KILL")
        self.start("ananta-agent")
        kept = self.connect(vip)
        for _ in range(20):
            self.visit(vip, 50, [socket.SOCK_DGRAM])
            self.visit(vip)
        self.assert_carries(kept)
        eventually(lambda: self.lab.counters("host", "server1")["flows_created"] > 1000, "the agent has counted all flows")
        self.assertEqual(self.lab.counters("host", "server1")["drop_dip_flows_full"], 0)
        self.assertNotIn("refused", self.lab.anantactl("status", check=False).stdout)

        self.listener.listen(1024)
        for _ in range(400):
            client = self.socket("client1", vip)
            client.settimeout(0)
            client.connect_ex((vip, 80))
        eventually(lambda: self.socket("client1", vip).connect_ex((vip, 80)) == errno.ECONNREFUSED, "a connection is refused")
        eventually(lambda: "max_dip_flows is 256" in self.lab.anantactl("status", check=False).stdout, "status names the limit")

    def test_a_changed_client_port_never_meets_a_connection_that_the_filters_have_just_opened(self):
        """The agent first tries the same offset for each port of a VIP, so one changed port predicts the others."""
        def connect_from(port, vip):
            client = self.socket("client1", vip)
            client.bind(("", port))
            client.connect((vip, 80))
            return client, self.accept()[0]

        first, second, ports = self.vips[0], "203.0.113.11", range(10000, 10020)
        self.change(second)
        self.sh(f"ip route replace {second} via {ONE[0]} metric 1", "router1")
        self.wait_opening(first)
        held = [connect_from(port, first) for port in ports]
        offset = connect_from(ports[0], second)[1].getpeername()[1] - ports[0]
        self.assertNotEqual(offset, 0)
        for port in ports[1:]:
            held += [connect_from(port + offset, first), connect_from(port, second)]
        for ends in held:
            self.talk(ends, 1)

    def test_the_filters_of_a_mux_with_many_sources_serve_those_of_an_agent(self):
        self.lab.configure("server2", encap_sources=["10.0.4.0/28", "2001:db8:4::/124"])
        self.sh(f"ip route add 10.0.4.0/28 via {TWO[0]}; ip route add 2001:db8:4::/124 via {TWO[1]}")
        self.publish(mux=TWO)
        eventually(lambda: self.lab.counters("mux", "server2")["encap_sources"] == 32, "both prefixes are in use")
        for vip in self.vips:
            self.wait_opening(vip)
            self.wait_counted(lambda: self.visit(vip, 20), mux="server2")

    def test_an_upgrade_and_a_rollback_keep_connections(self):
        old, new = build(LAST_RELEASE), f"{BUILD}/bin"
        self.processes = {}
        self.stop_all()
        for program in PROGRAMS:
            self.run_by_hand(program, old)
        kept = []
        for by, programs in itertools.product((signal.SIGTERM, signal.SIGKILL), (PROGRAMS, PROGRAMS[::-1])):
            for binaries, program in itertools.product((new, old), programs):
                for vip in self.vips:
                    self.visit(vip, 20)
                    kept.append(self.connect(vip))
                self.replace(program, binaries, by)
                for ends in kept:
                    self.talk(ends)
                self.wait_cached(kept[0])


@long_tier
class DebiansKernels(GuestTest, CacheTest):
    """Each kernel has its own verifier, and its own idea of a large frame in a tunnel."""

    def check(self, version):
        guest = self.boot(version)
        self.assertRegex(guest.run("uname -r").stdout, rf"^{version}\.")
        self.share(guest, "card", "true")
        logs = guest.run("cat /mux.log /agent.log").stdout
        self.assertNotIn("BPF program load failed", logs)
        self.assertEqual(logs.count("event=filters-for-older-kernel"), 2 if version == "5.10" else 0)
        data = hashlib.shake_128().digest(1 << 15)
        for mux, vip in itertools.product((ONE, TWO), self.vips):
            self.publish(mux=mux)
            with self.subTest(vip=vip, mux=mux), self.socket("client1", vip) as client, client.makefile("rb") as stream:
                def echo():
                    client.sendall(data)
                    self.assertTrue(stream.read(len(data)) == data)

                client.connect((vip, 80))
                before = eventually(self.cached_packets, "both programs report their counters")
                eventually(lambda: echo() or self.cached_packets()[1] > before[1] + 100, "the agent's filters carry the connection")
                if mux == ONE:
                    eventually(lambda: echo() or self.cached_packets()[0] > before[0] + 100, "the mux's filters carry it")
                    guest.run("kill -STOP $(cat /mux.pid /agent.pid)")
                    client.sendall(b"!")
                    self.assertEqual(stream.read(1), b"!")
                    self.socket("client1", vip).connect((vip, 80))
                    guest.run("kill -CONT $(cat /mux.pid /agent.pid)")
        guest.run("kill -9 $(cat /mux.pid /agent.pid); ip address flush dev card")
        eventually(lambda: guest.run("ananta-mux --clean-up && ananta-agent --clean-up"), "the programs have ended")
        for program in PROGRAMS:
            self.turn_off(program)
        self.share(guest, "card", "true")  # the filters then lack the cache's maps

    def test_linux_5_10(self):
        self.check("5.10")

    def test_linux_6_1(self):
        self.check("6.1")

    def test_linux_6_12(self):
        self.check("6.12")
