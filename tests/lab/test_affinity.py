"""Client affinity: all that a client sends finds one VM, over every mux; and nobody loses a connection when it is changed."""

import itertools

import counters
from classes import lengthy
from data_paths import VMS
from harness import dip, endpoint, eventually
from test_survival import SurvivalTest


@lengthy
class Affinity(SurvivalTest):
    has_udp = False  # of newcomers: one from a port that a VM remembers is no new flow, and goes to that VM
    affinity = "client"
    udp_ports = itertools.count(5400)

    def endpoints(self, vms):
        """Of long-lived connections, and of downloads."""
        return [{**e, "affinity": self.affinity} for e in (*super().endpoints(vms), endpoint(vms, name="page"))]

    def set_affinity(self, affinity):
        self.affinity = affinity
        self.change(VMS)

    def test_all_connections_of_a_client_have_one_vm_over_both_muxes(self):
        self.use(VMS[:4])
        before = {mux: self.lab.counters("mux", mux)[counters.MUX_FORWARDED] for mux in self.lab.all_muxes()}
        load = self.load(200, 40)
        self.assertEqual(len({*load.tcp, *load.udp}), 1, f"TCP {load.tcp}, UDP {load.udp}")
        self.assert_unbroken(load)
        for mux, packets in before.items():
            self.assertGreater(self.lab.counters("mux", mux)[counters.MUX_FORWARDED] - packets, 200, f"{mux} had a part in it")
        for client in ("client1", *VMS[4:]):
            outcome = self.lab.http(self.vip, 20, client=client)
            self.assertEqual((len(outcome["answers"]), outcome["errors"]), (1, []), f"{client}: {outcome}")

    def test_a_client_with_an_open_connection_stays_at_its_drained_vm(self):
        first, second = VMS[0], VMS[2]
        self.serve([first, second])
        self.apply(*self.endpoints([first]))
        load = self.load(1)
        self.change([first, second])
        self.lab.anantactl("dip", "drain", dip(first), "--vip", self.vip)
        eventually(lambda: set(self.lab.http(self.vip, 1, client=VMS[4])["answers"]) == {second}, "another client comes to the other VM")
        self.assertEqual(self.lab.http(self.vip, 10)["answers"], {first: 10})
        self.assert_unbroken(load)
        eventually(lambda: set(self.lab.http(self.vip, 1)["answers"]) == {second}, "the client moves when it has no connection left")

    def test_fragments_go_where_whole_packets_go(self):
        port = next(self.udp_ports)
        for vm in VMS:
            self.lab.serve(vm, "udp-echo", port, vm)
        self.apply({**endpoint(VMS, port=53, dip_port=port, protocol="udp", name="dns"), "affinity": "client"})
        names = self.lab.tool("client1", "ask", f"{self.vip}:53", 100, 3000, 20000, "--ports", 20)["names"]
        self.assertEqual(len(names), 60, "each datagram is answered")
        self.assertEqual(len(set(names)), 1, names)

    def test_a_change_of_affinity_breaks_nothing(self):
        self.affinity = "none"
        self.use(VMS)
        load = self.load(120, 30)
        self.assertEqual(set(load.tcp), set(VMS))
        downloads = [self.lab.start_download(self.vip) for _ in range(4)]
        for affinity in ("client", "none", "client"):
            self.set_affinity(affinity)
            eventually(lambda: len(self.newcomers()) == (1 if self.affinity == "client" else len(VMS)), f"new connections follow affinity {affinity}")
        self.assertEqual({self.lab.checksum_of(download) for download in downloads}, {self.lab.big_checksum()})
        outcome = self.assert_unbroken(load)
        self.assertEqual(outcome["by_vm"], load.tcp)
        self.assert_servers_saw_no_harm()
