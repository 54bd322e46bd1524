"""The documents of deploy/examples/services whose servers are small, each with Debian's server and client. tests/services/check tries the others."""

import pathlib

from tools.real_servers import VMS, ServersTest

ATTEMPTS = 24  # that all come to one of two VMs happens once in eight million runs


class Services(ServersTest):
    def in_client(self, script):
        return self.lab.exec("client1", "sh", "-ec", script).stdout

    def assert_both_answer(self, command):
        answers = self.in_client(f"for i in $(seq {ATTEMPTS}); do {command}; echo; done").replace('"', "").split()
        self.assertEqual((len(answers), sorted(set(answers))), (ATTEMPTS, VMS))

    def test_web(self):
        self.make_certificate()
        for vm in VMS:
            self.start_https(vm)
        self.apply_example("web")
        self.assert_both_answer(f"curl -fsS -m 10 http://{self.vip}/")
        self.assert_both_answer(f"curl -fsS -m 10 --cacert {self.certificate} --resolve www.example.com:443:{self.vip} https://www.example.com/")

    def test_dns(self):
        for vm in VMS:
            self.start_dnsmasq(vm)
        self.apply_example("dns")
        for transport in ("+notcp", "+tcp"):
            self.assert_both_answer(f"dig +short {transport} @{self.vip} www.example.com TXT")

    def test_wireguard(self):
        nodes = {VMS[0]: "10.99.0.1", "client1": "10.99.0.2"}
        keys = {node: self.in_client("wg genkey") for node in nodes}
        public = {node: self.lab.exec(node, "wg", "pubkey", stdin=key).stdout.strip() for node, key in keys.items()}
        self.apply_example("wireguard")
        for i, (node, other) in enumerate((list(nodes), list(nodes)[::-1])):
            interface = f"{self.lab.prefix}s{i}"
            child = self.lab.spawn(node, "env", "LOG_LEVEL=verbose", "wireguard-go", "--foreground", interface)
            self.addCleanup(pathlib.Path(f"/var/run/wireguard/{interface}.sock").unlink, missing_ok=True)
            self.assertTrue(any("UAPI listener started" in line for line in child.stdout))
            self.lab.exec(node, "wg", "set", interface, "private-key", "/dev/stdin", "listen-port", 51820, "peer", public[other],
                          "allowed-ips", nodes[other], *(["endpoint", f"{self.vip}:51820"] if node == "client1" else []), stdin=keys[node])
            self.lab.exec(node, "sh", "-ec", f"ip addr add {nodes[node]}/24 dev {interface}; ip link set {interface} up")
        self.assertEqual(self.in_client(f"curl -fsS -m 20 http://{nodes[VMS[0]]}:8080/").strip(), VMS[0])

    def test_tftp(self):
        for vm in VMS:
            (self.directory / vm).mkdir()
            (self.directory / vm / "image").write_text(vm + " " * 5000, encoding="utf-8")
            self.start_dnsmasq(vm, "--enable-tftp", f"--tftp-root={self.directory / vm}")
        self.apply_example("tftp")
        self.assert_both_answer(f"curl -fsS -m 10 tftp://{self.vip}/image")

    def test_quic(self):
        self.make_certificate()
        for vm in VMS:
            (self.directory / vm).mkdir()
            (self.directory / vm / "name").write_text(vm + " " * 100000, encoding="utf-8")
            self.start_https(vm)
            self.lab.spawn(vm, "gtlsserver", "--quiet", f"--htdocs={self.directory / vm}", "0.0.0.0", 8443, self.key, self.certificate)
            self.wait_listening(vm, "udp/8443")
        self.apply_example("quic")
        over_tcp = self.in_client(f"curl -fsS -m 10 --cacert {self.certificate} --resolve www.example.com:443:{self.vip} https://www.example.com/")
        for _ in range(8):
            self.in_client(f"gtlsclient --quiet --exit-on-all-streams-close --download={self.directory} {self.vip} 443 https://www.example.com/name")
            self.assertEqual((self.directory / "name").read_text(encoding="utf-8"), over_tcp + " " * 100000)
            (self.directory / "name").unlink()
