"""The connection log of VMs and of servers, and docs/guides/connection-log.md with a real collector."""

import collections
import json
import os
import pathlib
import socket
import unittest.mock

from classes import in_ci, lengthy
from guide import Reader, blocks
from harness import dip, dip6, eventually
from test_moves import CLIENT, PORT, VIP, VIP6, VM, WHOLE, MovesTest
from test_sharing import ONE, SharingTest

PAGE, COLLECTING = "docs/guides/connection-log.md", "Send the lines to a collector"
OUTSIDE = "192.0.2.102"


def read_lines(lab, tenant, *hosts):
    """A line that is being written is left for the next call."""
    paths = [path for host in hosts for path in sorted(pathlib.Path(lab.directory, host, "log/connections", f"of-{tenant}").glob("*.jsonl"))]
    return [json.loads(line) for path in paths for line in path.read_text(encoding="utf-8").split("\n")[:-1]]


def events_by_connection(lines):
    events = collections.defaultdict(list)
    for line in sorted(lines, key=lambda line: line["time"]):
        events[line["protocol"], line["remote"], line["remote_port"], line["vip"], line["dip_port"]].append(line["event"])
    return events


@lengthy
class OfVms(MovesTest):
    def localise(self, text):
        return text.replace("/var/log/ananta-agent", f"{self.lab.directory}/host1/log").replace("/var/log/", f"{self.lab.directory}/mgr1/")

    def shell(self, node, script):
        done = self.lab.exec(node, "sh", "-ec", self.localise(script), check=False)
        return done.returncode, done.stdout + done.stderr

    def start_rsyslog(self, node, configuration):
        directory = pathlib.Path(self.lab.directory, node)
        (directory / "rsyslog.conf").write_text(f'global(workDirectory="{directory}")\n{self.localise(configuration)}', encoding="utf-8")
        self.lab.spawn(node, "rsyslogd", "-n", "-f", directory / "rsyslog.conf", "-i", directory / "rsyslog.own-pid")

    def test_the_guide_brings_the_lines_to_a_collector(self):
        self.up(hosts=1)
        self.addCleanup(self.lab.reap)
        self.lab.anantactl("vip", "create", "web", "--tenant", "shop", "--address", VIP, "--port", "80:8080", "--to", VM, "--wait")
        self.lab.wait_announced(VIP)
        of_host, of_collector = blocks(PAGE, COLLECTING, "rsyslog")
        self.start_rsyslog("mgr1", of_collector)
        eventually(lambda: self.lab.exec("mgr1", "ss", "-Htl", "sport = 5140").stdout, "the collector listens")
        self.start_rsyslog("host1", of_host)
        with Reader(PAGE, self.shell, "mgr1") as page:
            page.run("vip set")
            self.lab.exec("client1", "curl", "-sSm20", f"http://{VIP}/")

    def test_a_tenant_gets_each_kind_of_connection_once_across_a_new_leader_a_restart_and_a_move(self):
        with unittest.mock.patch.dict(os.environ, ANANTA_LAB_AGENT_WORKERS="2"):
            self.up(managers=3, vms=2)
        self.addCleanup(self.lab.reap)
        self.serve()
        self.lab.apply({"vip": WHOLE, "tenant": "test", "vm": {"dip": dip("vm1-2")}})
        self.lab.wait_announced(WHOLE)
        for vm in (VM, "vm1-2"):
            self.lab.anantactl("dip", "set", dip(vm), "--tenant", "test", "--firewall", "open" if vm == "vm1-2" else "closed", "--wait")
        self.lab.anantactl("tenant", "set", "test", "--connection-log", "all", "--wait")
        self.lab.exec("router1", "ip", "route", "add", OUTSIDE, "via", "10.0.0.102")
        self.lab.anantactl("host", "set", "host2", "--outside", OUTSIDE)
        self.lab.anantactl("dip", "set", dip("vm2-1"), "--tenant", "other", "--wait")
        self.lab.anantactl("tenant", "set", "other", "--connection-log", "all", "--wait")
        self.lab.exec("vm2-1", "curl", "-sm1", f"http://{dip(VM)}:8080/", check=False)
        self.lab.exec("client1", "curl", "-sSm20", f"http://{WHOLE}:8080/")
        for node in (VM, "client1"):
            self.lab.serve(node, "tcp-echo", PORT)
        held = [self.hold(node, address) for node, address in
                (("client1", VIP), ("client1", VIP6), (VM, CLIENT), ("vm1-2", dip6(VM)), ("vm2-1", CLIENT))]

        def lines(tenant="test"):
            return read_lines(self.lab, tenant, "host1", "host2")

        def of_held(tenant="test"):
            return list(events_by_connection(line for line in lines(tenant) if PORT in (line["dip_port"], line["remote_port"])).values())

        eventually(lambda: of_held() == [["begin"]] * 5, "each connection has its line, and the direct one has two")
        self.lab.kill(self.lab.leader())
        self.lab.kill("host1", "TERM")
        self.lab.start("host1")
        eventually(self.lab.leader, "there is a new leader")
        self.migration("host2").run()
        for connection in held:
            connection.sendall(b"?")
            self.assertEqual(connection.recv(1), b"?")
            connection.close()
        eventually(lambda: of_held() == [["begin", "end"]] * 5 and of_held("other") == [["begin", "end"]], "each connection ends once")
        seen = {(line["event"], line["reason"], line["vm"], line["direction"], line["vip"]) for line in lines() + lines("other")}
        self.assertLessEqual({("refused", "vm_closed", VM, "inbound", None), ("end", "closed", "vm1-2", "inbound", WHOLE),
                              ("end", "closed", VM, "inbound", VIP6), ("end", "closed", VM, "outbound", VIP),
                              ("end", "closed", VM, "inbound", None), ("end", "closed", "vm2-1", "outbound", OUTSIDE)}, seen)

    socket = SharingTest.socket

    def hold(self, node, address):
        connection = self.socket(node, address)
        connection.connect((address, PORT))
        return connection


@in_ci
class OfServers(SharingTest):
    def lines(self):
        return read_lines(self.lab, "test", "server1")

    def visit(self):
        for vip in self.vips * 20:
            client, server = self.connect(vip)
            client.shutdown(socket.SHUT_WR)
            self.assertEqual(server.recv(1), b"")
            server.close()
            self.assertEqual(client.recv(1), b"")

    def wait_for(self, *events):
        eventually(lambda: collections.Counter(line["event"] for line in self.lines()) == dict(events), f"the log has {events}")

    def test_connections_stay_in_the_kernel_and_get_their_lines_across_a_crash(self):
        log = pathlib.Path(self.lab.directory, "server1", "log")
        self.listen()
        self.publish()
        self.visit()
        self.assertFalse(log.exists())
        for vip in self.vips:
            self.lab.anantactl("vip", "set", vip, "--connection-log", "all", "--wait")
        before = self.lab.counters("host", "server1")
        self.visit()
        held = [self.connect(vip) for vip in self.vips]
        self.wait_for(("begin", 42), ("end", 40))
        self.assertEqual(self.lab.counters("host", "server1")["cache_opened"] - before["cache_opened"], 42)

        self.signal("ananta-agent", "KILL")
        with next(log.glob("*/*/*")).open("a", encoding="utf-8") as file:
            file.write('{"time":"20')
        self.start("ananta-agent")
        for ends in held:
            self.assert_carries(ends)
            for end in ends:
                end.close()
        self.wait_for(("begin", 42), ("end", 42))
        self.assertEqual({(line["reason"], line["dip"]) for line in self.lines()}, {(reason, at) for reason in ("new", "closed") for at in ONE})

        for turn in ("none", "all"):
            for vip in self.vips:
                self.lab.anantactl("vip", "set", vip, "--connection-log", turn, "--wait")
            self.visit()
        eventually(lambda: self.lab.counters("host", "server1")["connection_log_lines"] == 82, "only the connections of the second turn are logged")
