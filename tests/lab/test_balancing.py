"""Requests find the backends of a VIP, in the right shares, and the answers go straight back."""

import counters
from data_paths import TrafficTest, on_each_path, only_with_vms, punted
from harness import dip, document, endpoint, eventually, in_url

STAND_IN = {4: "169.254.1.2", 6: "fd00:a9fe:101::2"}


def nft_set(items):
    return "{ " + ", ".join(items) + " }"


@on_each_path
class Balancing(TrafficTest):
    def test_300_requests_are_spread_by_weight(self):
        weights = dict(zip(self.backends[::2], (1, 2, 3)))
        self.apply_both(weights)
        for vip in self.vips.values():
            outcome = self.lab.http(vip, 300, sequential=True)
            self.assert_answers(outcome, weights, 300)
            self.assert_spread(outcome["answers"], weights)

    def test_equal_weights_make_equal_shares(self):
        self.apply(endpoint(self.backends))
        outcome = self.lab.http(self.vip, 300, sequential=True)
        self.assert_answers(outcome, self.backends, 300)
        self.assert_spread(outcome["answers"], dict.fromkeys(self.backends, 1))

    def test_200_concurrent_connections_go_over_all_muxes(self):
        self.apply(endpoint(self.backends))
        before = {mux: self.lab.counters("mux", mux)[counters.MUX_FORWARDED] for mux in self.muxes}
        self.assert_answers(self.lab.http(self.vip, 200, requests=5), self.backends, 1000)
        # Each connection has at least a SYN, an ACK, five requests and a FIN. The more muxes, the more a share varies.
        least = 200 * 8 / len(self.muxes) ** 2
        for mux, packets in before.items():
            eventually(lambda: self.lab.counters("mux", mux)[counters.MUX_FORWARDED] - packets > least, f"{mux} has forwarded its share")

    def test_the_backend_sees_the_address_and_port_of_the_client(self):
        self.apply_both(self.backends[:1])
        for family, vip in self.vips.items():
            said = self.lab.exec("client1", "curl", "-sS", "--local-port", 23450 + family, f"http://{in_url(vip)}/whoami").stdout
            self.assertEqual(said, f"{self.backends[0]} {self.address('client1', family)}:{23450 + family}\n")

    def test_each_port_has_its_own_backends_and_one_without_an_endpoint_gets_no_answer(self):
        first, second = self.backends[0], self.backends[2]
        self.apply(endpoint([first], port=80), endpoint([second], port=81, name="other"))
        self.assert_answers(self.lab.http(self.vip, 20), [first], 20)
        self.assert_answers(self.lab.http(self.vip, 20, port=81), [second], 20)
        self.assertEqual(len(self.lab.http(self.vip, 1, port=82, timeout=1)["errors"]), 1)

    def test_a_backend_reaches_a_vip_of_backends_on_other_hosts(self):
        others = self.backends[2::2]
        self.apply(endpoint(others))
        self.assert_answers(self.lab.http(self.vip, 40, client=self.backends[0]), others, 40)

    @only_with_vms("a server is the only backend of its agent")
    def test_a_vm_reaches_a_vip_of_a_vm_on_its_own_host(self):
        self.apply(endpoint(["vm1-2"]))
        self.assert_answers(self.lab.http(self.vip, 10, client="vm1-1"), ["vm1-2"], 10)

    def test_udp_datagrams_are_answered_from_the_vip(self):
        backends = self.backends[::2]
        for backend in backends:
            self.lab.serve(backend, "udp-echo", 5353, backend)
        self.apply(endpoint(backends, port=53, dip_port=5353, protocol="udp", name="dns"))
        outcome = self.lab.tool("client1", "transfer", "udp", f"{self.vip}:53", 60, 5)
        self.assertEqual((outcome["lost"], outcome["wrong"], outcome["changed_server"]), (0, 0, 0))
        self.assertEqual(sorted(outcome["answers"]), backends)
        self.assertEqual(sum(outcome["answers"].values()), 300)

    def test_tcp_and_udp_on_the_same_port_are_different_endpoints(self):
        of_tcp, of_udp = self.backends[0], self.backends[2]
        self.lab.serve(of_udp, "udp-echo", 5353, of_udp)
        self.apply(endpoint([of_tcp]), endpoint([of_udp], dip_port=5353, protocol="udp", name="quic"))
        self.assert_answers(self.lab.http(self.vip, 5), [of_tcp], 5)
        self.assertEqual(self.lab.tool("client1", "transfer", "udp", f"{self.vip}:80", 5, 2)["answers"], {of_udp: 10})

    def test_replies_do_not_pass_a_mux_and_requests_go_to_the_dip_in_a_tunnel(self):
        muxes, backends = self.muxes[:2], self.backends[2:]
        self.apply(endpoint(backends))
        self.route_through(*muxes)
        ports = nft_set(f'"{mux}"' for mux in muxes)
        shown = [self.lab.ask("mux", "show", mux) for mux in muxes]
        sources = nft_set(source for mux in shown for source in (mux["address"], *mux["encap_sources"]) if ":" not in source)
        dips = nft_set(map(dip, backends))

        def at_the_muxes(match):
            return self.watch("fabric", match, family="bridge", hook="forward")

        requests_in = at_the_muxes(f"oifname {ports} ip daddr {self.vip} tcp dport 80")
        # With TCP inside, since muxes also probe hosts through the tunnel, by UDP.
        encapsulated_out = at_the_muxes(f"iifname {ports} ip saddr {sources} ip daddr {dips} ip protocol 4 @nh,232,8 6")
        replies = [at_the_muxes(f"{side} {ports} ip saddr {self.vip} ip protocol tcp") for side in ("iifname", "oifname")]
        replies += [at_the_muxes(f"oifname {ports} ip saddr {dips} ip protocol {tcp}") for tcp in ("tcp", "4 @nh,232,8 6")]
        at_the_client = self.watch("client1", f"ip saddr {self.vip} tcp sport 80")
        self.assert_answers(self.lab.http(self.vip, 100), backends, 100)
        self.assertGreaterEqual(requests_in.packets(), 100 * 4)
        eventually(lambda: encapsulated_out.packets() == requests_in.packets(), "every packet to the muxes has left them again")
        self.assertGreaterEqual(at_the_client.packets(), 100 * 3)
        self.assertEqual([watch.packets() for watch in replies], [0] * 4)

    def test_all_muxes_choose_the_same_dip_for_a_connection(self):
        self.apply(endpoint(self.backends))

        # A client's RST sometimes overtakes its last ACK, and the filters then punt about five packets of that port.
        # So each backend needs dozens of connections before its share of punts means anything.
        def who_answers(mux):
            self.route_through(mux)
            return self.lab.tool("client1", "from_ports", self.vip, 80, 24000, 24299)

        self.assertEqual(who_answers(self.muxes[0]), who_answers(self.muxes[1]))

    def test_flow_and_packet_counters_are_shown(self):
        backend = self.backends[0]
        host = self.path.hosts[backend]
        self.apply(endpoint([backend]))
        before = self.lab.counters("host", host)
        self.assert_answers(self.lab.http(self.vip, 20), [backend], 20)
        for name in (counters.AGENT_INBOUND, counters.AGENT_OUTBOUND):
            eventually(lambda name=name: self.lab.counters("host", host)[name] >= before[name] + 60, f"{name} of {host} has counted")


@on_each_path
class Clients(TrafficTest):
    """Each client exchanges 2 MB with the first backend, over both families and through two muxes. On servers, one of those is the backend's own."""

    def setUp(self):
        super().setUp()
        backend = self.backends[0]
        self.lab.serve(backend, "tcp-echo", 7000)
        self.create(*(document(vip, endpoint([backend], family=family), endpoint([backend], 7, 7000, name="echo", family=family))
                      for family, vip in self.vips.items()))

    def assert_served(self, client, seen):
        for mux in self.muxes[:2]:
            self.route_through(mux)
            for family, vip in self.vips.items():
                said = self.lab.exec(client, "curl", "-sSm", 60, f"http://{in_url(vip)}/whoami").stdout
                self.assertEqual(said.rpartition(":")[0], f"{self.backends[0]} {seen(family)}")
                sums = self.lab.tool(client, "transfer", "echo", f"{vip}:7", 2_000_000)
                self.assertEqual(sums["received"], sums["sent"])

    def test_a_client_on_the_internet_and_another_backend_are_served(self):
        for client in ("client1", self.backends[1]):
            self.wait_in_kernel(lambda: self.assert_served(client, lambda family: self.address(client, family)))

    @punted("only the agent's worker gives a server's own calls their hairpin address")
    def test_a_backend_is_served_by_itself(self):
        self.assert_served(self.backends[0], STAND_IN.get if self.path.has_filters else self.vips.get)
