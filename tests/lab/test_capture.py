"""anantactl capture: what muxes and hosts do with packets, as tshark reads it."""

import collections
import os
import signal
import subprocess
import tempfile

from harness import LabTest, dip

CLIENT_PORT = "23457"
FIELDS = ["frame.time_epoch", "frame.interface_name", "frame.len", "frame.comment", "ip.src", "ip.dst", "tcp.srcport", "tcp.dstport", "tcp.flags.syn"]
Packet = collections.namedtuple("Packet", ["time", "port", "length", "comment", "src", "dst", "src_port", "dst_port", "is_syn"])


class CaptureTest(LabTest):
    def setUp(self):
        super().setUp()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.path = os.path.join(directory.name, "trace.pcapng")

    def begin(self, *arguments):
        """Returns once all muxes and hosts capture."""
        child = self.lab.spawn("mgr1", "sh", "-c", 'exec anantactl capture "$@" 2>&1', "sh", *arguments, self.path)
        self.assertRegex(child.stdout.readline(), r"^capturing at \d+ muxes and hosts")
        return child

    def end(self, child):
        """What it says at the end."""
        child.send_signal(signal.SIGINT)
        words = child.communicate(timeout=30)[0]
        self.assertEqual(child.returncode, 0, words)
        return words

    def read(self):
        """What tshark makes of the file. Where there are several headers, of the innermost."""
        fields = (word for field in FIELDS for word in ("-e", field))
        done = subprocess.run(["tshark", "-n", "-r", self.path, "-T", "fields", "-E", "separator=|", "-E", "occurrence=l", *fields],
                              capture_output=True, text=True, check=True)
        rows = (line.split("|") for line in done.stdout.splitlines())
        return [Packet(*texts, is_syn=flag in ("1", "True")) for *texts, flag in rows]  # Debian 13's tshark prints a flag as a word

    def test_a_connection_and_one_that_is_denied(self):
        web = {"name": "web", "protocol": "tcp", "probe": "none", "port": 80, "dips": [{"dip": dip("vm2-1"), "port": 8080}]}
        self.apply(web, {**web, "name": "closed", "port": 81, "deny": ["0.0.0.0/0"]})
        child = self.begin("--vip", self.vip, "--protocol", "tcp", "--seconds", "60")
        self.assertEqual(self.lab.tool("client1", "from_ports", self.vip, 80, CLIENT_PORT, CLIENT_PORT), ["vm2-1"])
        self.lab.exec("client1", "curl", "-s", "--max-time", "0.5", f"http://{self.vip}:81/", check=False)
        words = self.end(child)
        packets = self.read()
        self.assertRegex(words, rf"(?m)^host2 +\d+ +0  asked$[^$]*^{len(packets)} packets in {self.path}$")
        self.assertEqual([p.time for p in packets], sorted(p.time for p in packets))

        # The connection, step by step: each SYN has to come to a mux before it comes to the host, and so on.
        syn = dict.fromkeys((p.port, p.comment) for p in packets if p.is_syn and CLIENT_PORT in (p.src_port, p.dst_port))  # some may be sent twice
        mux = packets[0].port.split("/")[0]
        client = f"{packets[0].src}:{CLIENT_PORT}"
        way = [(f"{mux}/uplink", f"{mux}: forwarded to {dip('vm2-1')}"),
               ("host2/uplink", f"host2: delivered to {dip('vm2-1')}:8080 at vm1 from {client}"),
               ("host2/vm1", f"host2: sent to {client} from {self.vip}:80")]
        self.assertEqual(list(syn), way, packets)
        denied = [p for p in packets if p.dst_port == "81"]
        self.assertTrue(denied)
        for packet in denied:
            self.assertRegex(packet.comment, r"^mux\d: dropped: access_denied: ")
            self.assertEqual((packet.src, packet.dst, packet.is_syn), (packets[0].src, self.vip, True))
