"""Two VIPs with one server behind them, an old and a new name of a service: a client may use one port towards both."""

import json

from classes import sharp
from harness import LabTest, dip, endpoint

SERVER = "vm2-1"
UDP_PORT = 5390
CLIENT_PORT = 25390

# Several connections to each VIP at a time: how many are answered.
HOLD = """
import socket, sys
held = [socket.create_connection((vip, 80), timeout=20) for _ in range(8) for vip in sys.argv[1:]]
for s in held: s.sendall(b'GET / HTTP/1.1\\r\\nHost: test\\r\\n\\r\\n')
print(sum(s.recv(9) == b'HTTP/1.1 ' for s in held))
"""

# The first connection vanishes without a FIN or RST, as if the client had lost its power.
LOSE = """
import socket, sys
def connect(vip):
    s = socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1); s.bind(('', int(sys.argv[1]))); s.settimeout(10)
    s.connect((vip, 80)); s.sendall(b'GET / HTTP/1.1\\r\\nHost: test\\r\\n\\r\\n'); return s, s.recv(9)
s, _ = connect(sys.argv[2])
s.setsockopt(socket.IPPROTO_TCP, 19, 1); s.close()  # TCP_REPAIR
s, answer = connect(sys.argv[3])
print(answer.decode(), s.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 104)[100])  # tcpi_total_retrans
"""

# One socket asks the VIPs in turn: [who answered, what] for each question.
ASK = """
import json, socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(10); said = []
for question in range(3):
    for vip in sys.argv[2:]:
        s.sendto(f'{vip} {question}'.encode(), (vip, int(sys.argv[1])))
        data, who = s.recvfrom(99); said.append([who[0], data.decode()])
print(json.dumps(said))
"""


class SharedServer(LabTest):
    def setUp(self):
        super().setUp()
        self.names = [self.vip, f"203.0.113.{next(self.last_byte)}"]

    def apply_both(self, part):
        for vip in self.names:
            self.apply(part, vip=vip)

    def python(self, node, script, *arguments):
        return self.lab.exec(node, "python3", "-c", script, *arguments, timeout_s=60).stdout

    def test_a_vm_with_eight_ports_holds_eight_connections_to_each(self):
        """SNAT uses each port towards both VIPs, so that the server's agent sees each of them twice."""
        self.apply_both(endpoint([SERVER]))
        outside = f"203.0.113.{next(self.last_byte)}"
        self.addCleanup(lambda: self.lab.anantactl("vip", "delete", outside, check=False))
        ports = {"range_size": 8, "prealloc_ports": 8, "max_ports_per_dip": 8}
        self.lab.apply({"vip": outside, "tenant": "test", "snat": {"dips": [dip("vm1-1")], **ports}})
        self.lab.wait_announced(outside)
        self.assertEqual(self.python("vm1-1", HOLD, *self.names).strip(), "16")

    @sharp
    def test_a_lost_client_comes_again_at_the_other_vip(self):
        self.apply_both(endpoint([SERVER]))
        self.assertEqual(self.python("client1", LOSE, CLIENT_PORT, *self.names).split(), ["HTTP/1.1", "0"])

    def test_one_socket_hears_from_each_vip_what_it_asked_it(self):
        self.lab.serve(SERVER, "udp-echo", UDP_PORT, SERVER)
        self.apply_both(endpoint([SERVER], port=UDP_PORT, dip_port=UDP_PORT, protocol="udp"))
        said = json.loads(self.python("client1", ASK, UDP_PORT, *self.names))
        self.assertEqual(said, [[vip, f"{SERVER} {vip} {question}"] for question in range(3) for vip in self.names])
