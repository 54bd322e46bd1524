"""A client connects again from its port while the bucket goes to another host and back."""

import json
import signal

from harness import LabTest, document, endpoint

VMS = ["vm1-1", "vm2-1"]
# Each SIGUSR1 is a step. The server closes the first connection, so its VM stays in TIME_WAIT and the client's port is free.
CLIENT = """
import signal, socket, sys
def connect(port):
    connection = socket.create_connection((sys.argv[1], 80), 20, ("", port))
    return connection, connection.makefile("rb")
def ask(connection, lines, then):
    connection.sendall(f"GET / HTTP/1.1\\r\\nHost: vip\\r\\nConnection: {then}\\r\\n\\r\\n".encode())
    name = next(line for line in lines if line.startswith(b"vm")).decode().strip()
    if then == "close":
        lines.read()
        lines.close()
        connection.close()
    print(name, flush=True)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
first = connect(0)
port = first[0].getsockname()[1]
ask(*first, "close")
signal.sigwait([signal.SIGUSR1])
second = connect(port)
ask(*second, "keep-alive")
signal.sigwait([signal.SIGUSR1])
ask(*second, "close")
"""


class PortReuse(LabTest):
    def serve_by(self, vms):
        self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document(self.vip, endpoint(vms))))

    def test_a_closed_connection_does_not_take_the_packets_of_the_next_one(self):
        self.apply(endpoint(VMS))
        client = self.lab.spawn("client1", "python3", "-c", CLIENT, self.vip)
        first = client.stdout.readline().strip()
        [second] = set(VMS) - {first}
        self.serve_by([second])
        client.send_signal(signal.SIGUSR1)
        self.assertEqual(client.stdout.readline().strip(), second)
        self.serve_by(VMS)
        client.send_signal(signal.SIGUSR1)
        self.assertEqual(client.stdout.readline().strip(), second)
