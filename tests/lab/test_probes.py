"""Probes by UDP, DNS, NTP, TLS, HTTPS and gRPC against real servers, over both families, and what operators read when they fail."""

import json
import time

from classes import sharp
from harness import TOOLS, dip, dip6, document, endpoint, eventually
from tools.real_servers import VMS, ServersTest

VM = VMS[0]
PROBE_ADDRESS = "169.254.1.1"
TIMES = {"interval_ms": 1000, "timeout_ms": 1000, "up": 1, "down": 1}
QUICK = {"interval_ms": 200, "timeout_ms": 200, "up": 2, "down": 2}
PROBE_S = 2 * 0.22  # the longest that two refusals in a row take
SPREAD_S = 1  # from the agent to the muxes, on a busy machine

# Debian's servers of NTP replace the machine's own. tests/services tries chrony.
NTP_SERVER = """
import socket, sys
s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM); s.bind(('::', int(sys.argv[1])))
while True:
    request, client = s.recvfrom(99); s.sendto(bytes.fromhex(sys.argv[2]).ljust(24, b'\\0') + request[40:48] + bytes(16), client)
"""


class Causes(ServersTest):
    def check(self, protocol, *rows):
        """rows: (the DIP's port, a probe, its cause or None). Each is an endpoint of both families."""
        for vip, address, family in ((self.vip, dip(VM), 4), (self.vip6, dip6(VM), 6)):
            self.apply(*({**endpoint([VM], 1000 + i, port, protocol, f"e{i}", family), "probe": {**probe, **TIMES}}
                         for i, (port, probe, _) in enumerate(rows)), vip=vip, wait=False)
        causes = [cause for _, _, cause in rows if cause]
        for address in (dip(VM), dip6(VM)):
            self.wait_causes(address, causes)
        # By now each probe that should succeed has a result, too.
        begun = self.lab.counters("host", "host1")["probes_succeeded"]
        eventually(lambda: self.lab.counters("host", "host1")["probes_succeeded"] >= begun + 4 * (len(rows) - len(causes)), "two more rounds")
        for address in (dip(VM), dip6(VM)):
            self.wait_causes(address, causes)

    def test_udp_dns_and_ntp(self):
        self.start_dnsmasq(VM)
        self.lab.serve(VM, "udp-echo", 7007, VM)
        self.lab.spawn(VM, "python3", "-c", NTP_SERVER, 123, "2402")
        self.lab.spawn(VM, "python3", "-c", NTP_SERVER, 124, "e400")
        self.wait_listening(VM, "udp/123", "udp/124")
        self.check("udp",
                   (7007, {"type": "udp"}, None),
                   (7007, {"type": "udp", "send": "ping\\x00", "expect_data": "1 ping\\x00"}, None),
                   (7007, {"type": "udp", "send": "ping", "expect_data": "pong"}, "udp 7007: the answer (10 bytes) lacks expect_data"),
                   (7008, {"type": "udp"}, "udp 7008: port unreachable"),
                   (53, {"type": "udp"}, "udp 53: no answer in 1000 ms"),
                   (53, {"type": "dns"}, None),
                   (53, {"type": "dns", "name": "www.example.com"}, None),
                   (53, {"type": "dns", "name": "ftp.example.com"}, "dns 53 ftp.example.com: NXDOMAIN"),
                   (53, {"type": "dns", "name": "example.net"}, "dns 53 example.net: REFUSED"),
                   (123, {"type": "ntp"}, None),
                   (124, {"type": "ntp"}, "ntp 124: the server is not synchronized"))
        self.assertTrue([event for event in self.lab.ask("events") if "ftp.example.com: NXDOMAIN" in event["cause"]])

    def test_tls_and_https(self):
        self.make_certificate()
        self.start_https(VM)
        name = {"name": "www.example.com"}
        self.check("tcp",
                   (8443, {"type": "tls", **name}, None),
                   (8443, {"type": "tls"}, "tls 8443: TLS alert: unrecognized name"),
                   (8080, {"type": "tls"}, "tls 8080: the answer is not TLS"),
                   (8443, {"type": "https", **name}, None),
                   (8443, {"type": "https", "path": "/busy", **name}, "https 8443 /busy: status 503, not 200-399"))
        log = (self.directory / f"{VM}.log").read_text(encoding="utf-8")
        expected = ("[notice]", "handshake rejected", "client closed connection while waiting for request",
                    "epoll_wait() failed (4: ")  # nginx logs the EINTR that follows a pause
        self.assertEqual([line for line in log.splitlines() if not any(text in line for text in expected)], [], "no broken connections")

    def test_grpc(self):
        self.make_certificate()
        server = self.lab.spawn(VM, f"{TOOLS}/grpc_server.py", 9051, 9052, self.certificate, self.key)
        self.assertEqual(server.stdout.readline(), "ready\n")
        self.check("tcp",
                   (9051, {"type": "grpc"}, None),
                   (9051, {"type": "grpc", "service": "up"}, None),
                   (9051, {"type": "grpc", "service": "down"}, "grpc 9051 down: NOT_SERVING"),
                   (9051, {"type": "grpc", "service": "other"}, "grpc 9051 other: the server does not know this service"),
                   (8080, {"type": "grpc"}, "grpc 8080: the answer is not HTTP/2"),
                   (9052, {"type": "grpcs", "service": "up", "name": "www.example.com"}, None),
                   (9052, {"type": "grpcs", "service": "down"}, "grpcs 9052 down: NOT_SERVING"))


@sharp
class DeadServer(ServersTest):
    def test_a_document_without_a_probe_sends_clients_only_to_the_added_backends_that_serve(self):
        web = endpoint(VMS[:1], probe=None)
        self.apply(web)
        web["dips"] += [{"dip": dip(VMS[1]), "port": 8080}, {"dip": dip("vm1-2"), "port": 8099}]
        self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document(self.vip, web)))
        self.assert_answers(self.lab.http(self.vip, 40), VMS[:2])
        generations = self.lab.ask("vip", "show", self.vip)["status"]["endpoints"]
        self.assertNotIn(dip("vm1-2"), json.dumps(generations))

    def test_a_udp_server_that_ends_gets_no_new_client_after_the_probes_time(self):
        servers = [self.lab.serve(vm, "udp-echo", 7009, vm) for vm in VMS]
        self.apply_probed(document(self.vip, {**endpoint(VMS, 7, 7009, "udp"), "probe": {"type": "udp", **QUICK}}))
        clients = self.lab.spawn("client1", "python3", f"{TOOLS}/new_clients.py", self.vip, 7, 4)
        self.assertEqual(clients.stdout.readline(), "begun\n")
        reached = self.watch(VMS[1], f"udp dport 7009 ip saddr {self.client}")
        eventually(reached.packets, f"{VMS[1]} gets clients")
        servers[1].kill()
        ended = time.monotonic()
        later = [(asked - ended, name) for asked, name in json.loads(clients.stdout.readline()) if asked > ended]
        lost = [after_s for after_s, name in later if name is None]
        print(f"\n    {len(lost)} of {len(later)} new clients were lost, the last one {max(lost, default=0):.2f} s after the server's end", end="")
        self.assertEqual({name for after_s, name in later if after_s > PROBE_S + SPREAD_S}, {VMS[0]})
        self.wait_causes(dip(VMS[1]), ["udp 7009: port unreachable"])
        self.lab.serve(VMS[1], "udp-echo", 7009, VMS[1])
        self.wait_healthy(dip(VMS[1]))


class Host(ServersTest):
    def test_a_probed_vm_does_not_reach_the_hosts_udp_services(self):
        self.lab.serve(VM, "udp-echo", 7010, VM)
        self.apply_probed(document(self.vip, {**endpoint([VM], 7, 7010, "udp"), "probe": {"type": "udp", **TIMES}}))
        arrived = self.watch("host1", "udp dport 111")
        dropped = self.lab.counters("host", "host1").get("drop_probe_not_answer", 0)
        self.lab.exec(VM, "socat", "-u", "-", f"UDP-SENDTO:{PROBE_ADDRESS}:111", stdin="hello")
        eventually(lambda: self.lab.counters("host", "host1")["drop_probe_not_answer"] > dropped, "the agent drops it")
        self.assertEqual(arrived.packets(), 0)

    def test_a_security_group_that_allows_nothing_lets_udp_probes_pass(self):
        self.lab.anantactl("group", "apply", "-f", "-", "--wait", stdin=json.dumps({"group": "closed", "tenant": "test", "rules": []}))
        self.addCleanup(self.lab.anantactl, "group", "delete", "test/closed")
        self.lab.anantactl("dip", "set", dip(VM), "--tenant", "test", "--groups", "closed", "--wait")
        self.addCleanup(self.lab.anantactl, "dip", "set", dip(VM), "--tenant", "", "--groups", "", "--wait")
        self.lab.serve(VM, "udp-echo", 7011, VM)
        self.apply(*({**endpoint([VM], port, port, "udp", f"e{port}"), "probe": {"type": "udp", "send": "ping", "expect_data": "pong", **TIMES}}
                     for port in (7011, 7012)))
        self.wait_causes(dip(VM), ["udp 7011: the answer (10 bytes) lacks expect_data", "udp 7012: port unreachable"])
