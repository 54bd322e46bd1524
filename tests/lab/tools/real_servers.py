"""Debian's servers in the lab's VMs, and the documents of deploy/examples/services, for the tests of probes and services."""

import json
import pathlib
import subprocess
import tempfile

from harness import NO_PROBE, REPOSITORY, LabTest, dip, eventually

EXAMPLES = pathlib.Path(REPOSITORY, "deploy", "examples", "services")
VMS = ["vm1-1", "vm2-1"]  # the DIPs of the examples

NGINX = """daemon off; master_process off; pid {directory}/{vm}.pid; error_log {directory}/{vm}.log info; events {{}}
http {{
  access_log off;
  server {{ listen 8443 ssl; listen [::]:8443 ssl; ssl_reject_handshake on; ssl_protocols TLSv1.2 TLSv1.3; }}
  server {{
    listen 8443; listen [::]:8443; server_name www.example.com;
    ssl_certificate {directory}/cert.pem; ssl_certificate_key {directory}/key.pem;
    location / {{ return 200 {vm}; }}
    location /busy {{ return 503; }}
  }}
}}
"""


class ServersTest(LabTest):
    def setUp(self):
        made = tempfile.TemporaryDirectory()
        self.addCleanup(made.cleanup)
        self.directory = pathlib.Path(made.name)
        self.certificate, self.key = self.directory / "cert.pem", self.directory / "key.pem"
        super().setUp()

    def make_certificate(self):
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-subj", "/CN=www.example.com",
                        "-out", self.certificate, "-keyout", self.key], check=True, capture_output=True)

    def wait_listening(self, vm, *ports):
        """ports: "tcp/443", "udp/53"."""
        for protocol, port in (text.split("/") for text in ports):
            eventually(lambda: self.lab.exec(vm, "ss", "-Hln", f"--{protocol}", f"sport = :{port}").stdout, f"{vm} listens on {protocol}/{port}", 60)

    def start_dnsmasq(self, vm, *more):
        """It knows www.example.com, whose TXT record is the VM's name, and no other name of that domain."""
        child = self.lab.spawn(vm, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/example.com/",
                               "--host-record=www.example.com,192.0.2.1", f"--txt-record=www.example.com,{vm}", *more)
        self.wait_listening(vm, "udp/53", "tcp/53")
        return child

    def start_https(self, vm):
        """nginx on port 8443, which refuses handshakes for other names than www.example.com."""
        config = self.directory / f"{vm}.conf"
        config.write_text(NGINX.format(directory=self.directory, vm=vm), encoding="utf-8")
        child = self.lab.spawn(vm, "nginx", "-c", config)
        self.wait_listening(vm, "tcp/8443")
        return child

    def apply_example(self, name):
        """The document as it is, but for its VIP."""
        self.apply_probed({**json.loads((EXAMPLES / f"{name}.json").read_text(encoding="utf-8")), "vip": self.vip})

    def apply_probed(self, document):
        """Returns when routers know the VIP and each of its probes has succeeded. `dip list` calls a DIP healthy before its first result, too."""
        probed = {row["dip"] for endpoint in document["endpoints"] if endpoint.get("probe", NO_PROBE) != NO_PROBE for row in endpoint["dips"]}
        hosts = {f"host{vm[2]}": dip(vm) for vm in VMS if dip(vm) in probed}
        before = {host: self.wait_counters(host, lambda c: c["probe_targets"] == 0, "has no probes of earlier tests") for host in hosts}
        self.lab.anantactl("vip", "apply", "--wait", "-f", "-", stdin=json.dumps(document))
        self.lab.wait_announced(document["vip"])
        for host, address in hosts.items():
            # Every first probe has its result before any second one begins.
            begun = before[host]["probes_succeeded"]
            self.wait_counters(host, lambda c: 0 < c["probe_targets"] <= c["probes_succeeded"] - begun and c["dips_unhealthy"] == 0, "finds its VM healthy")
            self.wait_healthy(address)

    def wait_counters(self, host, condition, what):
        def counters():
            values = self.lab.counters("host", host)
            self.assertTrue(condition(values), [row["unhealthy"] for row in self.lab.ask("dip", "list") if row.get("unhealthy")])
            return values
        return eventually(counters, f"{host} {what}", 60)

    def dip_row(self, address):
        return next(row for row in self.lab.ask("dip", "list") if row["dip"] == address)

    def wait_healthy(self, address):
        def is_healthy():
            row = self.dip_row(address)
            self.assertEqual(row["health"], "healthy", row.get("unhealthy"))
            return True
        eventually(is_healthy, f"{address} is healthy")

    def wait_causes(self, address, causes):
        """Until exactly these probes of a DIP fail."""
        def agree():
            self.assertEqual(sorted(row["cause"] for row in self.dip_row(address).get("unhealthy", [])), sorted(causes))
            return True
        eventually(agree, f"the causes of {address}")
