"""What the key of one host is worth, and how it is taken back: with the real programs, while connections go on."""

import pathlib
import sys

from harness import LabTest, Labs, document, endpoint, eventually

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "monitoring"))
import promtool  # noqa: E402  (found through the line above)


class TrustTest(LabTest):
    def test_a_hosts_key_attaches_the_vms_of_its_own_prefixes_only(self):
        def attach(*words):
            return self.lab.exec("mgr1", "anantactl", "--tls", f"{self.lab.directory}/authority/agent-host1", "host", "attach", "host1",
                                 "--name", "any", "--vhost-user", "/run/none.sock", "--mac", "02:00:00:00:00:77", *words, check=False)

        self.assertIn("10.1.2.50 is not in the prefixes", attach("--dip", "10.1.2.50").stderr)
        self.assertIn("2001:db8:f::66 is not in the prefixes", attach("--dip", "10.1.1.50", "--via", "2001:db8:f::66").stderr)
        self.addCleanup(self.lab.anantactl, "host", "detach", "host1", "--dip", "10.1.1.50", check=False)
        self.assertEqual(attach("--dip", "10.1.1.50").returncode, 0)
        records = [(record["what"], record["object"]) for record in self.lab.ask("audit", "--who", "agent/host1", "--since", "1m")]
        self.assertEqual(records[-3:], [("refused", "dip 10.1.2.50"), ("refused", "dip 10.1.1.50"), ("dip-created", "10.1.1.50")])

    def test_a_download_outlasts_renewals_a_revocation_and_a_change_of_the_kind_of_keys(self):
        lab = Labs.make("t", managers=1, muxes=1, hosts=2, vms=1)
        self.addCleanup(lab.down)
        lab.up()
        authority = f"{lab.directory}/authority"
        lab.apply(document(self.vip, endpoint(["vm2-1"])))
        lab.wait_announced(self.vip)
        download = lab.start_download(self.vip)

        def keys_settle(after):
            counters = lab.replicas()[0]["counters"]
            return counters["key_signing"] > after and counters["key_steps_left"] == 0 and counters["key_signing"]

        key = lab.replicas()[0]["counters"]["key_signing"]
        for ownership in ("open", "enforced"):
            lab.apply_settings(security={"ownership": ownership})
            self.assertEqual("any host can attach any DIP" in lab.anantactl("cluster", "status").stdout, ownership == "open")
            key = eventually(lambda after=key: keys_settle(after), f"the keys follow ownership {ownership}")

        lab.anantactl("pki", "revoke", "agent/host1")
        eventually(lambda: keys_settle(key), "the keys are replaced")
        eventually(lambda: [t for t in lab.ask("host", "show", "host1")["troubles"] if "is revoked" in t["cause"]], "host1 is shown as refused")
        lab.anantactl("pki", "issue", "agent/host1", "--authority", authority)
        lab.anantactl("pki", "admit", "agent/host1", "-f", f"{authority}/agent-host1/tls.crt")
        eventually(lambda: lab.ask("host", "show", "host1")["state"] == "ready", "host1 is back with its new certificate")

        lab.anantactl("pki", "delegate", "--authority", authority)
        lab.configure("mgr1", "manager", issuer={"dir": f"{authority}/issuer", "life_s": 3600})
        for name in ("manager-1", "mux-mux1", "agent-host1", "agent-host2"):
            chain = pathlib.Path(authority, name, "tls.crt")
            eventually(lambda chain=chain: chain.read_text(encoding="ascii").count("BEGIN CERTIFICATE") == 2, f"{name} has renewed itself")
        eventually(lambda: {row["days_left"] for row in lab.ask("pki", "list") if row["identity"].startswith(("mux/", "agent/"))} == {1},
                   "the leader lists the new certificates")

        def is_quiet():
            self.assertEqual(promtool.compare_alerts(lab.anantactl("metrics").stdout, ["AnantaTooFewMuxes"]), "")
            return True

        eventually(is_quiet, "the only alert is about the lab's single mux")

        self.assertEqual(lab.checksum_of(download), lab.big_checksum())
        self.assertEqual(lab.counters("host", "host2").get("drop_path_probe_forged", 0), 0)
        self.assertGreater(lab.counters("host", "host2")["mux_probes_answered"], 0)
