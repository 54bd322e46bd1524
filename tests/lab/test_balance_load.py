"""An endpoint that balances by load: new backends catch up, passed connections survive, and a failing backend attracts nobody."""

import json
import os

from classes import lengthy, long_tier
from data_paths import on_each_path, punted
from harness import LAB, TOOLS, endpoint, eventually
from test_survival import AGENT, PORT, Load, SurvivalTest

WORKLOAD = os.path.join(os.path.dirname(LAB), "workload.py")
QUIET = ("--every", 0.5, *Load.PATIENT)


@lengthy
@on_each_path
class ByLoad(SurvivalTest):
    has_udp = False

    def endpoints(self, backends):
        return [endpoint(backends, port=PORT, dip_port=self.dip_port) | {"balance": "load"}]

    def grown(self, counter):
        """Returns a function that tells by how much the agents' counter has grown since now."""
        before = self.sum_of("host", counter)
        return lambda: self.sum_of("host", counter) - before

    def test_new_backends_catch_up_and_their_passed_connections_survive(self):
        old, new = [self.backends[0], self.backends[2]], self.backends[4:]
        self.use(old, *Load.PATIENT)  # a client's first connections are silent until it has opened the last one
        first = self.load(600, 0, *QUIET)
        self.change(old + new)
        eventually(lambda: self.newcomers() >= set(new), "the new backends get connections")
        passed, pinned = self.grown("balance_passed"), self.grown("pins_sent")
        second = self.load(500, 0, *QUIET)
        # The hash gives the new ones 250 of 500, give or take 11. With leastconn they would get all. On a busy machine, owners keep some,
        # because offers to a candidate pause while its answer is over 20 ms late.
        self.assertGreater(sum(second.tcp.get(backend, 0) for backend in new), 375, second.tcp)
        eventually(lambda: passed() >= 35 and pinned() > 0, "the agents have counted the passed connections, and pinned those that last")
        self.lab.restart(self.path.hosts[old[0]], AGENT)
        self.lab.restart(self.muxes[1], "ananta-mux")
        self.change(new)
        self.wait_newcomers(new)
        for load in (first, second):
            self.assert_unbroken(load)

    @punted("each connection is too short for more than its SYN's detour")
    def test_a_backend_that_fails_at_once_keeps_only_its_own_share(self):
        for backend in self.backends:
            server = self.lab.spawn(backend, "python3", WORKLOAD, "serve", backend, f"{self.dip_port}:{0 if backend == self.backends[0] else 500}")
            self.assertEqual(server.stdout.readline(), "ready\n")
        self.apply(*self.endpoints(self.backends))
        passed = self.grown("balance_passed")
        said = self.lab.exec("client1", "python3", WORKLOAD, "ask", f"{self.vip}:{PORT}", "--rate", 35, "--seconds", 20).stdout
        outcome = json.loads(said)
        # Its own share is a sixth, give or take 1.4 %. As a candidate it would get nearly twice that.
        self.assertLess(outcome["by_backend"][self.backends[0]] / outcome["requests"], 0.235, outcome)
        self.assertGreater(passed(), 20, "the others go on balancing")

    @long_tier
    @punted("the workers decide each SYN")
    def test_a_flood_stays_with_its_owners(self):
        self.use(self.backends)
        load = self.load(60)
        offers, withheld = self.grown("balance_offers"), self.grown("balance_withheld")
        sent = self.lab.exec("client1", "python3", f"{TOOLS}/flood.py", "syn", f"{self.vip}:{PORT}", "--rate", 2000, "--seconds", 2).stdout
        self.assertGreater(json.loads(sent.splitlines()[-1])["sent"], 1000)
        eventually(lambda: withheld() > 0, "the owners have noticed the flood")
        self.assertLess(offers(), 4 * 128 * len(self.backends))  # up to four for each SYN before the flood shows
        self.assert_unbroken(load)
