"""What systemd's stop, restart and crash of a mux or an agent leave on a shared interface."""

import http.client
import re
import shlex
import socket
import unittest

from bare_machines import POOL, Segment
from classes import long_tier
from harness import DEADLINE_S, eventually
from test_sharing import socket_in

VIP = "192.0.2.240"
UNITS = ("ananta-mux", "ananta-agent")


@long_tier
class Stopping(unittest.TestCase):
    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.first, self.second = self.segment.add_server(), self.segment.add_server()

    def connect(self, port=80):
        connection = http.client.HTTPConnection(VIP)
        connection.auto_open = False
        connection.sock = self.enterContext(socket_in(self.segment.remote.namespace, socket.AF_INET))
        connection.sock.settimeout(DEADLINE_S)
        connection.sock.connect((VIP, port))
        return connection

    def ask(self, connection):
        connection.request("GET", "/")
        return connection.getresponse().read().decode().strip()

    def mux_filter(self):
        return re.search(r"pref 6 .* id (\d+)", self.first.run("tc", "filter", "show", "dev", "eth0", "ingress").stdout)

    def test_only_a_stop_gives_the_addresses_back(self):
        self.first.run("tc", "qdisc", "add", "dev", "eth0", "ingress")
        self.assertIn("replace it with `clsact`", self.first.anantactl("init", "--pool", POOL, check=False).stderr)
        self.first.run("sh", "-ec", "test ! -e /etc/ananta/mux.json; tc qdisc delete dev eth0 ingress")
        self.first.anantactl("init", "--pool", POOL)
        self.second.run(*shlex.split(re.search(r"anantactl join .*", self.first.anantactl("token", "create").stdout)[0]))
        self.first.anantactl("vip", "create", "web", "--address", VIP, "--port", "80", "--to", "server1:8080")
        self.first.anantactl("settings", "set", "health.host_dead_s=0")  # on a slow machine the stop must not count as a death
        kept = self.connect()

        port = self.first.run("cat", "/sys/class/net/ananta-mux/ifindex").stdout
        self.first.systemctl("restart", *UNITS)
        self.first.systemctl("kill", "--signal=KILL", *UNITS)
        self.assertEqual(self.ask(kept), "server1")
        eventually(lambda: self.first.systemctl("is-active", "ananta-mux"), "the mux runs again")
        self.assertEqual(self.first.run("cat", "/sys/class/net/ananta-mux/ifindex").stdout, port)

        self.first.systemctl("disable", "--now", *UNITS)
        self.assertIsNone(self.mux_filter())
        self.first.ip(f"address add {VIP}/24 dev eth0")
        self.first.run("python3", "-c", f"""if True:
            import socket
            frame = bytes.fromhex('ff' * 6 + '{self.first.mac} 0806 0001 0800 0604 0001 {self.first.mac}'.replace(':', ''))
            socket.socket(socket.AF_PACKET, socket.SOCK_RAW).sendto(frame + bytes(6).join([socket.inet_aton('{VIP}')] * 2), ('eth0', 0))""")
        eventually(lambda: VIP not in self.first.ask("mux", "show", "server2")["segment"]["held"], "the other mux leaves the address alone")
        session = self.connect(8080)
        self.assertEqual(self.ask(session), "server1")

        self.first.systemctl("enable", "--now", *UNITS)
        self.assertEqual([self.ask(session), self.ask(kept)], ["server1"] * 2)

        self.first.write("/etc/ananta/mux.json", "broken")
        self.first.systemctl("kill", "--signal=KILL", "ananta-mux")
        eventually(lambda: int(self.first.systemctl("show", "--value", "-p", "NRestarts", "ananta-mux").stdout) > 2, "the mux keeps failing")
        self.assertIsNotNone(self.mux_filter())
        self.first.systemctl("stop", "ananta-mux")
        self.assertIsNone(self.mux_filter())
        self.assertEqual(self.ask(session), "server1")

    def test_a_start_without_managers_returns_once_the_saved_vips_are_served(self):
        """The machine has the VIP's address, so its kernel refuses the port until the mux has loaded its saved state."""
        self.first.anantactl("init", "--pool", POOL)
        self.first.anantactl("vip", "create", "web", "--address", VIP, "--port", "80", "--to", "server1:8080")
        self.assertEqual(self.ask(self.connect()), "server1")
        self.first.systemctl("stop", "ananta-manager")
        self.first.systemctl("stop", *UNITS)
        self.first.ip(f"address add {VIP}/24 dev eth0")
        self.assertRaises(ConnectionRefusedError, self.connect)
        self.first.systemctl("start", *UNITS)
        self.assertEqual(self.ask(self.connect()), "server1")

    def test_a_start_needs_neither_managers_nor_saved_state(self):
        self.first.anantactl("init", "--pool", POOL)
        self.first.systemctl("stop", "ananta-manager", *UNITS)
        self.first.run("rm", "/var/lib/ananta/mux/config", "/run/ananta/agent/config", "/etc/ananta/agent-tls/boot-state")
        self.first.systemctl("start", *UNITS)
        eventually(lambda: "there is no saved state" in self.first.journal(), "the mux has started with nothing")
