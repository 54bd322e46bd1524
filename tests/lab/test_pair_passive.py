"""What a standby or a failed backend may still do, and how a server sees its own calls. The tests hold both ends of each connection."""

import json
import re
import select
import socket
import time
import unittest

from bare_machines import POOL, POOL6, Segment
from classes import long_tier
from harness import DEADLINE_S, Labs, dip, dip6, document, endpoint, eventually, namespaces
from setns import inside
from surroundings import NO_TUNNELS
from test_bare_site import VIP6, report

VIPS = ("192.0.2.240", VIP6)
ROLE = "/var/lib/nginx/body/primary"
PORT = 5000
PROBE = {"type": "http", "port": 8080, "path": "/files/primary", "interval_ms": 500, "timeout_ms": 450, "up": 1, "down": 6}
N = 20  # more packets than the kernel needs to take a flow over


class Sockets(unittest.TestCase):
    def open(self, node, like, kind, bound=None):
        with inside(f"{namespaces.NETNS_DIR}/{node.namespace}"):
            made = self.enterContext(socket.socket(socket.AF_INET6 if ":" in like else socket.AF_INET, kind))
        made.settimeout(DEADLINE_S)
        if bound is not None:
            made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            made.bind((like, bound))
            if kind == socket.SOCK_STREAM:
                made.listen(1000)
        return made

    def connect(self, node, vip, listeners):
        """Returns both ends."""
        client = self.open(node, vip, socket.SOCK_STREAM)
        client.connect((vip, PORT))
        served = self.enterContext(select.select(listeners, [], [], DEADLINE_S)[0][0].accept()[0])
        served.settimeout(DEADLINE_S)
        return client, served

    def assert_open(self, connections):
        for ends in connections:
            for sender, receiver in (ends, ends[::-1]):
                sender.send(b"x")
                self.assertEqual(receiver.recv(9), b"x")

    def assert_reset(self, connections, cause):
        began = time.monotonic()
        self.assertTrue(connections)
        for end in (end for ends in connections for end in ends):
            self.assertRaises(ConnectionResetError, end.recv, 9)
        report(f"{len(connections)} connections are reset {time.monotonic() - began:.1f} s after {cause}")


@long_tier
class PairPassive(Sockets):
    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.first, self.second = self.servers = self.segment.add_server(), self.segment.add_server()
        self.first.anantactl("init", "--pool", f"{POOL},{POOL6}")
        self.second.join(self.first)
        self.first.run("touch", ROLE)

    def publish(self, as_is=False, **fields):
        self.listeners, self.services = [], {}
        for vip in VIPS:
            addresses = [server.address6 if ":" in vip else server.address for server in self.servers]
            shared = {"port": PORT, "probe": PROBE, "as_is": as_is, "dips": [{"dip": address, "port": PORT} for address in addresses]}
            endpoints = [{"name": protocol, "protocol": protocol, **shared} for protocol in ("tcp", "udp")]
            self.first.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document(vip, *endpoints, tenant="default") | fields))
            for server, address in zip(self.servers, addresses):
                if as_is:
                    server.ip(f"address add {vip} dev lo nodad")
                self.listeners.append(self.open(server, vip if as_is else address, socket.SOCK_STREAM, PORT))
                self.services[server, vip] = self.open(server, vip if as_is else address, socket.SOCK_DGRAM, PORT)
        remote = self.segment.remote
        self.clients = {vip: self.open(remote, remote.address6 if ":" in vip else remote.address, socket.SOCK_DGRAM, 5001) for vip in VIPS}
        eventually(lambda: self.second.ask("host", "show", "server2")["counters"]["backends_passive"] >= 2, "the second server is passive")
        self.wait_for(self.first)

    def turn_cache_off(self):
        for server in self.servers:
            config = json.loads(server.run("cat", "/etc/ananta/agent.json").stdout)
            config["uplink"]["cache_entries"] = 0
            server.run("tee", "/etc/ananta/agent.json", stdin=json.dumps(config))
            server.systemctl("restart", "ananta-agent")

    def wait_for(self, server):
        """Until it has a conversation with both UDP clients."""
        def exchange(vip, service, client):
            for _ in range(N):
                client.sendto(b"?", (vip, PORT))
                if not select.select([service], [], [], 0.5)[0]:
                    return False
                service.sendto(b"!", service.recvfrom(9)[1])
            return True

        for vip, client in self.clients.items():
            self.read_all([self.services[server, vip]])
            eventually(lambda vip=vip, client=client: exchange(vip, self.services[server, vip], client), f"{server.name} serves {vip}")

    @staticmethod
    def read_all(sockets):
        got = set()
        while ready := select.select(sockets, [], [], 0.3)[0]:
            data, sender = ready[0].recvfrom(99)
            got.add((data.decode(), sender[0]))
        return got

    def hear(self, *servers):
        """The servers send unasked. Returns who is heard, and from which address."""
        for (server, vip), service in self.services.items():
            if server in servers:
                service.sendto(server.name.encode(), self.clients[vip].getsockname())
        return {heard for heard in self.read_all(list(self.clients.values())) if heard[0] != "!"}

    def assert_only_sender(self, server, cause):
        began = time.monotonic()
        self.wait_for(server)
        eventually(lambda: self.assertEqual(self.hear(*self.servers), {(server.name, vip) for vip in VIPS}) is None, f"only {server.name} sends")
        report(f"only {server.name} sends {time.monotonic() - began:.1f} s after {cause}")

    def wait_for_mode(self, server, mode):
        def modes():
            return set(dict(re.findall(r"backend-mode endpoint=(\S+) dip=\S+ mode=(\w+)", server.journal())).values())
        eventually(lambda: self.assertEqual(modes(), {mode}) is None, f"{server.name} is {mode}")

    def promote(self, server):
        for one in self.servers:
            one.run(*(("touch",) if one is server else ("rm", "-f")), ROLE)

    def hold(self, n=N):
        connections = [self.connect(self.segment.remote, vip, self.listeners) for vip in VIPS for _ in range(n)]
        self.assert_open(connections)
        return connections

    def test_a_standby_sends_no_datagrams_and_keeps_its_connections(self):
        self.publish(serve="holder")
        held = self.hold()
        self.promote(self.second)
        self.assert_only_sender(self.second, "the roles have changed")
        self.first.systemctl("restart", "ananta-agent")
        for _ in range(N):
            self.assertEqual(self.hear(self.first), set(), self.first.journal("--lines=40"))
        self.assert_open(held)
        self.first.run("touch", ROLE)
        self.first.anantactl("mux", "drain", "server2", "--wait")
        eventually(lambda: self.hear(*self.servers) == {("server1", vip) for vip in VIPS}, "the old flows work again, although their clients are silent")
        self.first.anantactl("mux", "undrain", "server2")
        with self.segment.partition(self.first):
            self.wait_for(self.second)
        eventually(lambda: sorted(source for _, source in self.hear(*self.servers)) == sorted(VIPS), "one server sends after the partition")

    def test_without_tunnels_a_leader_or_the_cache_a_server_falls_silent_with_its_mux(self):
        self.turn_cache_off()
        self.segment.switch.run("nft", NO_TUNNELS)
        self.publish(serve="holder", as_is=True)
        self.second.run("touch", ROLE)
        self.first.systemctl("stop", "ananta-manager", "ananta-mux")
        self.assert_only_sender(self.second, "the mux has stopped")
        self.first.systemctl("restart", "ananta-agent")
        for _ in range(N):
            self.assertEqual(self.hear(self.first), set())

    def test_the_failed_backend_of_a_spread_vip_does_not_send_to_clients_that_have_left(self):
        self.publish()
        self.promote(self.second)
        eventually(lambda: self.first.ask("host", "show", "server1")["counters"]["backends_passive"] == 2, "the first server has failed")
        self.assert_only_sender(self.second, "the failure")
        self.first.systemctl("stop", "ananta-manager")
        self.promote(self.first)
        self.assert_only_sender(self.first, "the roles have changed without a leader")

    def test_a_failover_resets_both_ends_and_a_restart_resets_none(self):
        self.publish(serve="holder", on_failover="close")
        self.second.run("touch", ROLE)
        held = self.hold(200)
        for server in self.servers:
            for program in ("ananta-mux", "ananta-agent"):
                server.systemctl("restart", program)
                self.wait_for(self.first)
                self.wait_for_mode(self.second, "closing")
                self.assert_open(held)
        self.first.anantactl("mux", "drain", "server1")
        self.assert_reset(held, "a drain of the mux")
        self.assertEqual(self.first.ask("host", "show", "server1")["counters"]["failover_resets"], len(held))
        self.first.anantactl("mux", "undrain", "server1")
        self.wait_for(self.second)
        held = self.hold()
        self.first.systemctl("stop", "ananta-manager")
        self.promote(self.first)
        self.assert_reset(held, "the roles have changed without a leader")

    def test_a_move_a_stopped_mux_and_a_lost_holder_reset_their_clients(self):
        self.publish(serve="holder", on_failover="close", sync_group="db")
        self.second.run("touch", ROLE)
        held = self.hold()
        eventually(lambda: self.first.anantactl("vip", "move", VIPS[0]), "the second server can take the address")
        self.assert_reset(held, "a move")
        self.assert_only_sender(self.second, "that")
        held = self.hold()
        self.second.systemctl("stop", "ananta-mux")
        self.assert_reset(held, "the mux has stopped")
        self.second.systemctl("start", "ananta-mux")
        self.wait_for(self.first)
        clients = [ends[:1] for ends in self.hold()]
        self.first.power_off()
        for client, in clients:
            client.send(b"x")
        self.assert_reset(clients, "the loss of the holder and leader")

    def test_nothing_is_reset_until_another_backend_is_healthy(self):
        self.turn_cache_off()
        self.publish(serve="holder", on_failover="close")
        held = self.hold()
        self.promote(None)
        eventually(lambda: self.first.ask("host", "show", "server1")["counters"]["dips_unhealthy"] == 2, "no backend is healthy")
        self.wait_for(self.first)
        held += self.hold()
        self.assert_open(held)
        self.promote(self.second)
        self.assert_reset(held, "the promotion")

    def test_only_the_active_server_has_an_assigned_address(self):
        def holders():
            return [server for server in self.servers for vip in VIPS if f" {vip}/" in server.run("ip", "address").stdout]

        listeners = [self.open(server, "::", socket.SOCK_STREAM, PORT) for server in self.servers]
        for vip in VIPS:
            self.first.anantactl("vip", "create", "db", "--address", vip, "--port", str(PORT), "--to", "server1,server2", "--as-is",
                                 "--probe", "http:8080/files/primary", "--serve", "holder", "--on-failover", "close", check=False)
        eventually(lambda: holders() == [self.first] * 2, "the primary has the addresses")
        held = [self.connect(self.segment.remote, vip, listeners) for vip in VIPS]
        self.assertEqual([served.getsockname()[0].removeprefix("::ffff:") for _, served in held], list(VIPS))
        self.first.systemctl("restart", "ananta-agent")
        self.assert_open(held)
        self.first.run("rm", ROLE)
        self.second.run("touch", ROLE)
        self.assert_reset(held, "the promotion")
        eventually(lambda: holders() == [self.second] * 2, "the addresses follow the promotion")
        self.assert_open([self.connect(self.segment.remote, vip, listeners) for vip in VIPS])
        self.second.systemctl("stop", "ananta-agent")
        self.assertNotIn(self.second, holders())

    def test_a_server_sees_its_own_calls_as_the_vip(self):
        self.publish(self_source="vip")
        self.assertIn("sees the VIP as the client", self.first.anantactl("explain", self.first.address, f"{VIPS[0]}:{PORT}").stdout)
        held = []
        for drained in self.servers:  # the address is at the other server, and then at the caller
            self.first.anantactl("mux", "drain", drained.name, "--wait")
            for vip in VIPS:
                held.append(self.connect(self.first, vip, self.listeners))
                self.assertEqual(held[-1][1].getpeername()[0], vip)
                client, service = self.open(self.first, vip, socket.SOCK_DGRAM), self.services[self.first, vip]
                client.connect((vip, PORT))
                for n_bytes in [10] * N + [1200 if ":" in vip else 4000]:
                    client.send(bytes(n_bytes))
                    data, sender = service.recvfrom(9999)
                    service.sendto(data * 2, sender)
                    self.assertEqual((sender[0], len(client.recv(9999))), (vip, 2 * n_bytes))
            self.assert_open(held * N)
            self.first.anantactl("mux", "undrain", drained.name)
        self.first.systemctl("restart", "ananta-agent")
        self.assert_open(ends[::-1] for ends in held)
        self.wait_for(self.first)
        service.close()
        client.send(b"?")
        self.assertRaises(ConnectionRefusedError, client.recv, 9)
        self.first.anantactl("vip", "set", VIPS[0], "--self-source", "link-local", "--wait")
        self.assertEqual(self.connect(self.first, VIPS[0], self.listeners)[1].getpeername()[0], "169.254.1.2")
        self.assertIn("--self-source vip", self.first.anantactl("explain", self.first.address, f"{VIPS[0]}:{PORT}").stdout)


@long_tier
class FailedVms(Sockets):
    def test_the_connections_of_an_unhealthy_vm_are_reset_and_those_of_a_drained_one_are_not(self):
        lab = Labs.make("v", managers=1, muxes=2, hosts=3).up()
        self.addCleanup(lab.down)
        vms = {vm: (dip(vm), dip6(vm)) for vm in ("vm1-1", "vm2-1", "vm3-1")}
        listeners = [self.open(lab.node(vm), address, socket.SOCK_STREAM, PORT) for vm in vms for address in vms[vm]]
        probed = {vm: [self.open(lab.node(vm), address, socket.SOCK_STREAM, PORT + 1) for address in vms[vm]] for vm in vms}
        probe = {"type": "tcp", "port": PORT + 1, "interval_ms": 500, "timeout_ms": 450, "down": 6}
        held = []
        for family, vip in ((4, "203.0.113.10"), (6, "2001:db8:5::10")):
            lab.apply(document(vip, endpoint(list(vms), PORT, PORT, family=family) | {"probe": probe}) | {"on_failover": "close"})
            lab.wait_announced(vip)
            held += [self.connect(lab.node("client1"), vip, listeners) for _ in range(2 * N)]
        for address in vms["vm1-1"]:
            lab.anantactl("dip", "drain", address)
        lab.restart("host3")
        self.assert_open(held)
        for listener in probed["vm2-1"]:
            listener.close()
        failed = [ends for ends in held if ends[1].getsockname()[0] in vms["vm2-1"]]
        self.assert_reset(failed, "the probed port has closed")
        self.assert_open(ends for ends in held if ends not in failed)
