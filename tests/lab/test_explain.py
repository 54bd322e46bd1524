"""`anantactl explain`: what it says of a connection is where the connection went."""

from harness import LabTest, dip, dip6, endpoint, eventually, in_url

PORTS = {4: range(21001, 21006), 6: range(21101, 21106)}  # of each family


class Explained(LabTest):
    def name_of(self, address):
        """The VM that has a DIP of either family."""
        vms = [f"vm{host}-{n}" for host in (1, 2) for n in (1, 2)]
        return next(vm for vm in vms if address in (dip(vm), dip6(vm)))

    def answers(self, vip, ports):
        """Who answers a connection from each of some ports."""
        script = "for port; do curl -sS --max-time 20 --local-port $port http://$0/; done"
        lines = self.lab.exec("client1", "sh", "-c", script, in_url(vip), *ports).stdout.split("\n")
        return dict(zip(ports, (line.split()[0] for line in lines if line)))

    def explain(self, source, destination, *more):
        return self.lab.ask("explain", source, destination, *more)

    def test_connections_are_explained_as_they_went_and_as_they_will_go(self):
        vms = ["vm1-1", "vm1-2", "vm2-1", "vm2-2"]
        for family, vip, client in ((4, self.vip, self.client), (6, self.vip6, self.client6)):
            self.apply(endpoint(dict.fromkeys(vms, 1), family=family), vip=vip)
            before = {port: self.explain(f"{in_url(client)}:{port}", f"{in_url(vip)}:80") for port in PORTS[family]}
            answers = self.answers(vip, PORTS[family])
            for port in PORTS[family]:
                with self.subTest(vip=vip, port=port):
                    after = self.explain(f"{in_url(client)}:{port}", f"{in_url(vip)}:80")
                    for said in (before[port], after):
                        self.assertEqual((said["result"], said["error"]), ("delivered", None))
                        self.assertEqual(self.name_of(said["hosts"][-1]["dip"]), answers[port])
                        self.assertEqual(said["hosts"][-1]["answer_verdict"], "sent")
                    self.assertEqual((before[port]["hosts"][-1]["begins"], before[port]["hosts"][-1]["flow"]), (True, None))
                    self.assertIsNotNone(after["hosts"][-1]["flow"])

    def test_a_refused_packet_and_a_vm_s_connection_are_explained(self):
        web = {**endpoint({"vm1-1": 1}), "deny": ["198.51.100.0/24"]}
        self.addCleanup(lambda: self.lab.anantactl("vip", "delete", self.vip, check=False))
        self.lab.apply({"vip": self.vip, "tenant": "test", "endpoints": [web], "snat": {"dips": [dip("vm1-1")]}})
        self.lab.wait_announced(self.vip)
        client = self.client
        denied = self.explain(client, self.vip)
        self.assertEqual((denied["result"], denied["reason"], denied["hosts"]), ("dropped", "access_denied", []))
        self.assertIn("access list", self.lab.anantactl("explain", client, self.vip).stdout)
        eventually(lambda: self.explain(dip("vm1-1"), f"{client}:80")["result"] == "sent", "the VM has leased ports")
        host = self.explain(dip("vm1-1"), f"{client}:80")["hosts"][0]
        self.assertEqual((host["vip"], host["begins"]), (self.vip, True))
        plain = self.explain(dip("vm2-1"), f"{client}:80")["hosts"][0]
        self.assertEqual((plain["verdict"], plain["vip"]), ("sent", None))

    def test_a_tenant_explains_its_own_vips_around_a_drained_host(self):
        authority = f"{self.lab.directory}/authority"
        self.lab.anantactl("pki", "issue", "tenant/curious", "--authority", authority)
        tenant = ("--tls", f"{authority}/tenant-curious")
        self.addCleanup(self.lab.anantactl, "grant", "delete", "tenant/curious")
        self.lab.anantactl("grant", "set", "tenant/curious", "--tenants", "test", "--verbs", "read")
        self.addCleanup(self.lab.anantactl, "host", "undrain", "host1")
        self.lab.anantactl("host", "drain", "host1")
        for family, vip, client in ((4, self.vip, self.client), (6, self.vip6, self.client6)):
            self.apply(endpoint(["vm1-1", "vm2-1"], family=family), vip=vip)
            said = self.lab.ask(*tenant, "explain", client, vip)
            self.assertEqual((said["result"], [self.name_of(share["dip"]) for share in said["mux"]["shares"]]), ("delivered", ["vm2-1"]))
        self.assertEqual(self.lab.ask("status", check=False)["hosts"]["maintenance"], {"host1": "drained"})
        self.assertNotIn("", self.lab.ask(*tenant, "status", check=False)["programs"])
        self.lab.anantactl("grant", "set", "tenant/curious", "--tenants", "other")
        self.assertEqual(self.lab.anantactl(*tenant, "explain", self.client, self.vip, check=False).returncode, 1)

    def test_what_cannot_be_explained_is_refused_in_words(self):
        self.apply(endpoint({"vm1-1": 1}), endpoint({"vm1-1": 1}, port=81, name="api"))
        for arguments, code, words in (((self.client, "203.0.113.9"), 1, "is not a VIP"), ((self.client, self.vip), 2, "which port"),
                                       (("2001:db8::7", f"{self.vip}:80"), 2, "different families"), (("nobody", self.vip), 2, "CLIENT")):
            done = self.lab.anantactl("explain", *arguments, check=False)
            self.assertEqual((done.returncode, done.stdout), (code, ""), done.stderr)
            self.assertIn(words, done.stderr)
