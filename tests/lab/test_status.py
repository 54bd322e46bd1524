"""`anantactl status` and `doctor`: what is broken on purpose is found, named, and gone when it is repaired."""

import contextlib
import json
import pathlib
import shutil
import subprocess
import tempfile

from classes import lengthy
from harness import LabTest, dip, endpoint, eventually

VMS = ["vm1-1", "vm2-1"]

# Five times a second: an ARP request from the address, by another MAC address. Through one port of the fabric, so that only the host behind it hears of it,
# and nobody's packets for it go astray.
CLAIM = """import socket, sys, time
port, address = sys.argv[1], socket.inet_aton(sys.argv[2])
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
wire.bind((port, 0))
other = bytes.fromhex("02a2000000aa")
while True:
    wire.send(b"\\xff" * 6 + other + bytes.fromhex("08060001080006040001") + other + address + bytes(6) + socket.inet_aton("10.0.0.250"))
    time.sleep(0.2)
"""


class StatusTest(LabTest):
    def look(self, command="status"):
        """The exit code, and what is printed."""
        done = self.lab.anantactl(command, check=False)
        return done.returncode, done.stdout

    def restart(self, host):
        self.lab.kill(host)
        self.lab.start(host)

    def forget_duplicates(self):
        """An agent remembers another machine with its address for three minutes: also one of the test before this one."""
        found = json.loads(self.lab.anantactl("-o", "json", "status", check=False).stdout)["findings"]
        for host in {finding["object"].split()[1] for finding in found if finding["what"] == "duplicate-address"}:
            self.restart(host)

    def wait_well(self):
        self.forget_duplicates()
        eventually(lambda: self.look()[0] == 0 or self.fail_with(self.look()), "all is well")

    @staticmethod
    def fail_with(words):
        raise AssertionError(words)

    @contextlib.contextmanager
    def detached(self, vm):
        self.lab.detach(vm)
        try:
            yield
        finally:
            self.lab.attach(vm)

    @contextlib.contextmanager
    def dropped(self, match):
        """Packets between nodes that match are lost on the fabric."""
        table = "bridge broken"
        self.lab.exec("fabric", "nft", f"table {table} {{ chain c {{ type filter hook forward priority 0; {match} drop; }}; }}")
        try:
            yield
        finally:
            self.lab.exec("fabric", "nft", f"delete table {table}")

    @contextlib.contextmanager
    def silent_gateway(self, mux):
        """The mux's only gateway is an address that nobody has."""
        own = json.loads(pathlib.Path(self.lab.directory, mux, "mux.json").read_text(encoding="utf-8"))["gateways"]
        self.lab.configure(mux, gateways=["10.0.0.99"])
        try:
            yield
        finally:
            self.lab.configure(mux, gateways=own)

    @contextlib.contextmanager
    def silent_bird(self, router):
        """BIRD has ended there; the router goes on."""
        self.lab.kill(router, "TERM")
        try:
            yield
        finally:
            self.lab.start(router)

    @contextlib.contextmanager
    def duplicate_address(self, host):
        """Another machine has the host's address."""
        other = self.lab.spawn("fabric", "python3", "-c", CLAIM, host, f"10.0.0.{100 + int(host.removeprefix('host'))}")
        try:
            yield
        finally:
            other.kill()
            other.wait()

    @contextlib.contextmanager
    def expired_certificate(self, host):
        """The host's agent is started anew with one of yesterday."""
        own = json.loads(pathlib.Path(self.lab.directory, host, "agent.json").read_text(encoding="utf-8"))["tls"]
        authority = f"{self.lab.directory}/authority"
        with tempfile.TemporaryDirectory() as tls:
            shutil.copy(f"{own}/ca.crt", tls)
            pathlib.Path(tls, "extensions").write_text(f"subjectAltName=URI:ananta:agent/{host}\nextendedKeyUsage=clientAuth\n", encoding="utf-8")
            for words in (["req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={host}",
                           "-keyout", f"{tls}/tls.key", "-out", f"{tls}/request"],
                          ["x509", "-req", "-in", f"{tls}/request", "-CA", f"{authority}/ca.crt", "-CAkey", f"{authority}/ca.key", "-set_serial", "7",
                           "-days", "-1", "-extfile", f"{tls}/extensions", "-out", f"{tls}/tls.crt"]):
                subprocess.run(["openssl", *words], check=True, capture_output=True)
            self.lab.configure(host, "agent", tls=tls)
            try:
                yield
            finally:
                self.lab.configure(host, "agent", tls=own)

    @lengthy
    def test_each_fault_is_found_and_named_until_it_is_repaired(self):
        self.apply(endpoint(VMS))
        self.wait_well()
        # What is broken; what a line of `status` says of it; the check of `doctor` that names it.
        faults = [
            (self.detached("vm1-1"), [f"vip {self.vip} tcp 80", f"{dip('vm1-1')} detached"], "vips"),
            (self.dropped('oifname "host2" ip protocol 4'), ["host host2", "no encapsulated packet arrives"], "paths"),
            (self.dropped('oifname "host2" meta length > 1400'), ["host host2", "only small packets arrive"], "paths"),
            (self.silent_gateway("mux1"), ["mux mux1", "gateway 10.0.0.99: does not answer"], "gateways"),
            (self.silent_bird("router1"), ["mux mux1", "router 10.0.0.1: "], "bgp"),
            (self.duplicate_address("host1"), ["host host1", "10.0.0.101: ", "02:a2:00:00:00:aa has it, too"], "addresses"),
            (self.expired_certificate("host3"), ["host host3", "certificate refused: expired"], "certificates"),
        ]
        for fault, words, check in faults:
            with self.subTest(words), fault:
                eventually(lambda words=words: self.finds("status", words), f"status says {words}")
                self.assertTrue(self.finds("doctor", [f"FAIL  {check} ", words[0], "Repair: "]) or self.finds("doctor", [f"warn  {check} ", words[0]]))
            self.wait_well()

    def finds(self, command, words):
        """Is there a line with all of the words, and the exit code for something wrong?"""
        code, text = self.look(command)
        return code == 5 and any(all(word in line for word in words) for line in text.splitlines())
