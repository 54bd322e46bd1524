"""Client affinity: all that a client sends finds one backend, over every mux; and nobody loses a connection when it is changed."""

import itertools

import counters
from classes import lengthy
from data_paths import on_each_path, punted
from harness import dip, endpoint, eventually
from test_survival import SurvivalTest


@lengthy
@on_each_path
class Affinity(SurvivalTest):
    has_udp = False  # of newcomers: one from a port that a backend remembers is no new flow, and goes to that backend
    affinity = "client"
    udp_ports = itertools.count(5400)

    def endpoints(self, backends):
        """Of long-lived connections, and of downloads."""
        return [{**e, "affinity": self.affinity} for e in (*super().endpoints(backends), endpoint(backends, name="page"))]

    def set_affinity(self, affinity):
        self.affinity = affinity
        self.change(self.backends)

    def test_all_connections_of_a_client_have_one_backend_over_all_muxes(self):
        self.use(self.backends[:4])
        before = {mux: self.lab.counters("mux", mux)[counters.MUX_FORWARDED] for mux in self.muxes}
        load = self.load(200, 40)
        self.assertEqual(len({*load.tcp, *load.udp}), 1, f"TCP {load.tcp}, UDP {load.udp}")
        self.assert_unbroken(load)
        for mux, packets in before.items():
            eventually(lambda: self.lab.counters("mux", mux)[counters.MUX_FORWARDED] - packets > 800 / len(self.muxes) ** 2, f"{mux} had a part in it")
        for client in ("client1", *self.backends[4:]):
            outcome = self.lab.http(self.vip, 20, client=client)
            self.assertEqual((len(outcome["answers"]), outcome["errors"]), (1, []), f"{client}: {outcome}")

    def test_a_client_with_an_open_connection_stays_at_its_drained_backend(self):
        first, second = self.backends[0], self.backends[2]
        self.serve([first, second])
        self.apply(*(e for e in self.endpoints([first]) if e["protocol"] == "tcp"))  # a warm-up by UDP would count as open for a minute
        load = self.load(1)
        self.change([first, second])
        self.lab.anantactl("dip", "drain", dip(first), "--vip", self.vip)
        eventually(lambda: set(self.lab.http(self.vip, 1, client=self.backends[4])["answers"]) == {second}, "another client comes to the other backend")
        self.assertEqual(self.lab.http(self.vip, 10)["answers"], {first: 10})
        self.assert_unbroken(load)
        eventually(lambda: set(self.lab.http(self.vip, 1)["answers"]) == {second}, "the client moves when it has no connection left")

    @punted("the workers carry the fragments, and must choose as the filters do for the whole packets")
    def test_fragments_go_where_whole_packets_go(self):
        port = next(self.udp_ports)
        for backend in self.backends:
            self.lab.serve(backend, "udp-echo", port, backend)
        self.apply({**endpoint(self.backends, port=53, dip_port=port, protocol="udp", name="dns"), "affinity": "client"})
        names = self.lab.tool("client1", "ask", f"{self.vip}:53", 100, 3000, 20000, "--ports", 20)["names"]
        self.assertEqual(len(names), 60, "each datagram is answered")
        self.assertEqual(len(set(names)), 1, names)

    def test_a_change_of_affinity_breaks_nothing(self):
        self.affinity = "none"
        self.use(self.backends)
        load = self.load(120, 30)
        self.assertEqual(set(load.tcp), set(self.backends))
        downloads = [self.lab.start_download(self.vip) for _ in range(4)]
        for affinity in ("client", "none", "client"):
            self.set_affinity(affinity)
            eventually(lambda: len(self.newcomers()) == (1 if self.affinity == "client" else len(self.backends)), f"new connections follow affinity {affinity}")
        self.assertEqual({self.lab.checksum_of(download) for download in downloads}, {self.lab.big_checksum()})
        outcome = self.assert_unbroken(load)
        self.assertEqual(outcome["by_vm"], load.tcp)
        self.assert_servers_saw_no_harm()
