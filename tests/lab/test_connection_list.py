"""anantactl connection list, against the addresses that real sockets have."""

from classes import in_ci
from harness import in_url
from test_sharing import ONE, STAND_IN, SharingTest


def ends_of(connection):
    """Returns the client's socket, its peer, and the peer of the backend's socket."""
    return tuple((connection[address], connection[port]) for address, port in
                 (("remote", "remote_port"), ("vip", "vip_port"), ("remote_at_vm", "remote_port_at_vm")))


@in_ci
class ConnectionList(SharingTest):
    def connect_from(self, port, address, to_port):
        client = self.socket("client1", address)
        client.bind(("", port))
        client.connect((address, to_port))
        return client, self.accept()[0]

    def test_a_server_lists_its_connections_as_both_of_their_sockets_see_them(self):
        self.listen()
        self.publish()
        for vip, server in zip(self.vips, ONE):
            pairs = [self.connect(vip)]
            self.connect_from(2000, server, self.port)  # takes the tuple, so the filters remap the next connection
            pairs += [self.connect_from(2000, vip, 80), self.connect(vip, node="server1", seen=STAND_IN)]
            self.assertNotEqual(pairs[1][1].getpeername()[1], 2000)
            pairs += [self.connect(vip) for _ in range(20)]  # the filters open these
            for ends in pairs:
                self.assert_carries(ends)
            wanted = [(client.getsockname()[:2], client.getpeername()[:2], (peer[0].removeprefix("::ffff:"), peer[1]))
                      for client, peer in ((client, backend.getpeername()) for client, backend in pairs)]
            listed = self.lab.ask("connection", "list", "--vip", f"{in_url(vip)}:80")
            self.assertCountEqual(map(ends_of, listed["connections"]), wanted)
            self.assertEqual({(c["dip"], c["dip_port"], c["state"], c["host"]) for c in listed["connections"]},
                             {(server, self.port, "established", "server1")})
            self.assertTrue(all(c["age_is_exact"] and c["age_s"] >= c["idle_s"] for c in listed["connections"]))
            self.assertEqual(self.lab.ask("connection", "list", "--vip", vip, "--state", "closed")["connections"], [])
            self.assertEqual((listed["left_out"], listed["hosts_answered"], listed["hosts_missing"]), (0, 1, 0))
        self.assertIn("41 more left out", self.lab.anantactl("connection", "list", "--limit", 5).stderr)
