"""An endpoint's limits admit exactly as many connections as they say, on each data path."""

import collections
import socket

from data_paths import TrafficTest, on_each_path, punted
from harness import endpoint, eventually

PORT = 9300


@on_each_path
class Limits(TrafficTest):
    def try_connection(self):
        """Returns a connection that its backend has accepted, or None if it was reset."""
        try:
            client = self.connect("client1", self.vip, PORT)
            client.sendall(b"?")
            self.assertEqual(client.recv(1), b"?")
        except ConnectionError:
            return None
        return client

    def counts(self):
        rows = self.lab.ask("vip", "show", self.vip, "--verbose")["status"]["traffic"]["endpoints"][0]["dips"]
        return collections.Counter(row["open"] for row in rows), sum(row["limited"] for row in rows)

    @punted("the workers see each handshake")
    def test_backends_fill_up_and_a_client_that_closes_may_reconnect_at_once(self):
        backends = self.backends[::2]
        for backend in backends:
            self.lab.serve(backend, "tcp-echo", PORT)
        self.apply(endpoint(backends, port=PORT, dip_port=PORT) | {"balance": "load"})
        self.lab.anantactl("vip", "set", self.vip, "--max-connections", 4, "--wait")
        held = [self.try_connection() for _ in range(12)]
        self.assertNotIn(None, held)
        self.assertIsNone(self.try_connection())
        eventually(lambda: self.counts() == ({4: 3}, 1), "each backend is full, and one client was refused")

        self.put({"vip": self.vip, "tenant": "test", "endpoints": [endpoint(backends[:1], port=PORT, dip_port=PORT) | {"max_client_connections": 5}]})
        for _ in range(50):
            client = self.try_connection()
            self.assertIsNotNone(client)
            self.assertIsNone(self.try_connection())
            client.shutdown(socket.SHUT_WR)
            self.assertEqual(client.recv(1), b"")
        for client in held:
            client.sendall(b"!")
            self.assertEqual(client.recv(1), b"!")
