"""The same promises in every pair of surroundings (surroundings.py). Each pair has a site of its own, which goes through the same events.

After each event, clients must get short and long TCP connections with the right bytes, UDP flows that stay with their server, and answers to fragments,
over both families. `status` must report a fault exactly when they do not. ANANTA_TEST_SURVEY=10 lists all that breaks, and waits only 10 s for each promise.
"""

import contextlib
import itertools
import json
import os
import re
import signal
import unittest

from classes import every_pair, in_ci, on_shared_uplink
from harness import STEADY_DEADLINE_S, Labs, document, eventually, lifecycle
from promises import SHORT, TRAFFIC, Clients
from surroundings import PORTS, ROWS, SERVERS, STATUS, Site

PAIRS = list(itertools.combinations(ROWS, 2))
PAIRS_IN_CI = [("bridge", "as_is"), ("real_wire", "members")]
SURVEY_S = int(os.environ.get("ANANTA_TEST_SURVEY", 0))
PATIENCE_S = SURVEY_S or STEADY_DEADLINE_S
NODE_PROGRAMS = ("ananta-mux", "ananta-agent")


@on_shared_uplink
class Surroundings(unittest.TestCase):
    has_own_lab = True  # so the runner may spread these tests over its jobs

    def try_rows(self, rows):
        self.broken = {}  # how each promise broke first
        self.build_site(rows)
        self.go_through_events()
        for promise, text in self.broken.items():
            print(f"{promise}: {text}")
        self.assertEqual(list(self.broken), [])

    # --- the site

    def build_site(self, rows):
        self.lab = Labs.make("u", managers=1, muxes=0, hosts=0, servers=len(SERVERS), mtu=1500).up("--networks", "proxy_arp")
        self.addCleanup(self.lab.down)
        self.machines = lifecycle.Lab(self.lab.prefix)
        self.site = site = Site(self.lab)
        for server, program in itertools.product(SERVERS, (*NODE_PROGRAMS, "bird", "nginx")):
            self.kill(server, program)
        site.configure("mux", lambda config: config.pop("bgp"))
        self.lab.anantactl("settings", "set", "vips.announce=segment")
        for row in rows:
            row(site)
        if not site.services:
            service = site.add_service()
            for server in SERVERS:
                site.serve(service, server, site.addresses(server))
        for server, program in itertools.product(SERVERS, NODE_PROGRAMS):
            self.start(server, program)
        for step in site.when_started:
            step()
        targets = [(vip, service.port) for service in site.services for vip in service.vips]
        self.clients = Clients(f"{self.lab.prefix}-client1", targets, udp_may_move=site.serve_field == "holder")
        self.holders = {}
        self.addCleanup(self.clients.close)

    def kill(self, node, program):
        self.machines.kill(self.machines.node(node), signal.SIGKILL, program)

    def start(self, node, program):
        """Returns when the mux or agent has its configuration."""
        machine = self.machines.node(node)

        def count():
            with open(self.machines.process(machine, program).log, encoding="utf-8", errors="replace") as log:
                return log.read().count("event=subscribed")

        before = count()
        self.machines.start(machine, program)
        eventually(lambda: count() > before, f"{program} of {node} serves again")

    def publish(self, servers):
        documents = []
        for service, family in itertools.product(self.site.services, range(2)):
            dips = [{"dip": service.dips[server][family], **({} if service.as_is else {"port": service.port})} for server in servers]
            endpoints = [{"name": name, "protocol": name, "probe": "none", "port": service.port, "dips": dips, "as_is": service.as_is}
                         for name in ("tcp", "udp")]
            if self.site.serve_field == "all":
                endpoints[0]["balance"] = self.site.balance
            fields = {"announce": "segment", "serve": self.site.serve_field, **self.site.vip_fields, **service.of_vip}
            documents.append({**document(service.vips[family], *endpoints, tenant="default"), **fields})
        self.lab.anantactl("--timeout", STEADY_DEADLINE_S, "apply", "-f", "-", "--wait", stdin=json.dumps(documents))
        self.backends = servers
        self.follow_holders()

    def follow_holders(self):
        """Waits until each VIP that stays at its holder has one. Behind a filter, the connections of a former holder end."""
        def find_holders():
            assert all(self.lab.ask("mux", "show", server)["counters"]["segment_vips_unserved"] == 0 for server in self.backends)
            holders = {vip: re.search(r"segment: (\w+) answers", self.lab.anantactl("vip", "show", vip).stdout)[1] for vip, _ in self.clients.targets}
            assert set(holders.values()) <= set(self.backends), holders
            assert holders == {vip: self.find_holder(vip) or name for vip, name in holders.items()}, "the router has not followed"
            return holders

        if self.site.serve_field == "holder":
            before, self.holders = self.holders, eventually(find_holders, "each VIP has one holder, which can serve it")
            closes = self.site.is_filtered or "on_failover" in self.site.vip_fields
            for vip, server in before.items():
                if closes and server != self.holders[vip]:
                    self.clients.give_up(server)

    def find_holder(self, vip):
        known = self.lab.exec("router1", "ip", "neighbour", "show", vip).stdout
        return next((server for server in SERVERS if self.site.mac(server) in known), None)

    def are_at_holders(self):
        """The moves tell a fault from a stall of this machine, in which a mux that nobody has killed stops answering."""
        found = {vip: self.find_holder(vip) for vip in self.holders}
        if found != self.holders:
            moves = [f"{event['object']} {event['cause']}" for event in self.lab.ask("events") if event["what"] == "vip-moved"]
            self.fail("\n".join([f"they are at {found} instead of {self.holders}", *moves]))
        return True

    # --- the events

    def go_through_events(self):
        self.publish(SERVERS)
        self.check("at the start")
        for program in NODE_PROGRAMS:
            for server in SERVERS:
                self.kill(server, program)
                self.start(server, program)
                eventually(self.are_at_holders, f"the VIPs are back at their holders after the restart of {program} on {server}")
            self.check(f"after each {program} was killed and started")
        self.kill("mgr1", "ananta-manager")
        self.check_traffic("without a manager")
        self.lab.start("mgr1")
        eventually(self.lab.is_well, "the muxes and agents are back at the manager")
        self.check("when the manager is back")
        for absent in SERVERS:
            self.publish([server for server in SERVERS if server != absent])
            self.check(f"while {absent} is not a backend")
        self.publish(SERVERS)
        self.publish_a_closed_port()
        self.lose_server(self.find_holder(self.site.services[0].vips[0]))

    def publish_a_closed_port(self):
        """Clients fail for a reason that has nothing to do with the rows, and `status` must still notice that."""
        vip = self.site.services[0].vips[0]
        served = self.lab.ask("vip", "show", vip)
        dips = [{"dip": backend["dip"], "port": PORTS[-1]} for backend in served["endpoints"][0]["dips"]]
        closed = {"name": "closed", "protocol": "tcp", "probe": "none", "port": PORTS[-1], "dips": dips}
        self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps({**served, "endpoints": [*served["endpoints"], closed]}))
        with contextlib.closing(Clients(f"{self.lab.prefix}-client1", [(vip, PORTS[-1])])) as refused:
            self.check_status("while the backends refuse a port", lambda: self.assertTrue(refused.check(SHORT, SERVERS, 0)))
        self.publish(SERVERS)

    def lose_server(self, lost):
        self.lab.partition(lost)
        for nic in self.site.nics[1:]:
            self.site.shell(lost, f"ip link set {nic} down")
        for program in NODE_PROGRAMS:
            self.kill(lost, program)
        self.clients.give_up(lost)
        self.backends = [server for server in SERVERS if server != lost]
        self.check_traffic(f"after the loss of {lost}, which held a VIP")
        self.check_status(f"after the loss of {lost}", lambda: None)

    # --- the promises

    def note(self, promise, text):
        self.broken[promise] = text
        if not SURVEY_S:
            self.fail(f"{promise}: {text}\nstatus: {self.lab.anantactl('status', check=False).stdout}")

    def check_traffic(self, when):
        """Returns the promises that break now. One that has broken before is not tried again."""
        newly_broken = []
        for promise in TRAFFIC:
            if promise not in self.broken and (problem := self.clients.check(promise, self.backends, PATIENCE_S)):
                self.note(promise, f"{when}: {problem}")
                newly_broken.append(promise)
        return newly_broken

    def check(self, when):
        if newly_broken := self.check_traffic(when):
            self.check_status(f"{when}, while {newly_broken[0]} fails", lambda: self.clients.check(SHORT, self.backends, 0))
        elif not self.broken:
            self.check_status(when)

    def check_status(self, when, provoke=None):
        """`status` must find nothing. With `provoke`, which makes more clients fail, it must report a fault."""
        def is_right():
            if provoke:
                provoke()
            status = json.loads(self.lab.anantactl("-o", "json", "status", check=False).stdout)
            assert status["well"] == (provoke is None), "; ".join(finding["text"] for finding in status["findings"]) or "all is well"
            return True

        try:
            if STATUS not in self.broken:
                eventually(is_right, "status reports a fault" if provoke else "status finds nothing", PATIENCE_S)
        except AssertionError as error:
            self.note(STATUS, f"{when}: {error}")


def add_tests(case, pairs):
    for rows in pairs:
        name = f"test_the_promises_hold_with_{rows[0].__name__}_and_{rows[1].__name__}"
        setattr(case, name, lambda self, rows=rows: self.try_rows(rows))


@in_ci
class SomePairs(Surroundings):
    pass


@every_pair
class AllPairs(Surroundings):
    pass


add_tests(SomePairs, [rows for rows in PAIRS if (rows[0].__name__, rows[1].__name__) in PAIRS_IN_CI])
add_tests(AllPairs, PAIRS)
