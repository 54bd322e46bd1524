"""Each kind of document is edited, planned, kept and exported in one way."""

import json
import pathlib
import tempfile
from concurrent.futures import ThreadPoolExecutor

from api.case import ApiTest
from harness import document, endpoint


class Documents(ApiTest):
    def forget(self, *words):
        self.addCleanup(self.lab.anantactl, *words, check=False)

    def edit(self, editor, *words, check=True):
        return self.lab.exec("mgr1", "env", f"VISUAL={editor}", "anantactl", *words, check=check)

    def create_pool(self, *options):
        """The pool holds the test's VIP, and nothing else."""
        self.lab.anantactl("pool", "create", "edited", self.vip, *options)
        self.forget("pool", "delete", "edited")

    def test_each_kind_is_set_edited_kept_and_rolled_back(self):
        self.lab.anantactl("settings", "set", "networks.prefixes=198.18.0.0/15")
        self.apply(endpoint(["vm1-1"]))
        self.create_pool("--rest", "11")
        self.lab.anantactl("network", "create", "edited", "--tenant", "test", "--subnet", "10.11.0.0/24", "--dns", "192.0.2.11")
        self.forget("network", "delete", "edited")
        rule = {"direction": "in", "protocol": "tcp", "ports": 11, "prefix": "192.0.2.0/24"}
        self.lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps({"group": "edited", "tenant": "test", "rules": [rule]}))
        self.forget("group", "delete", "test/edited")
        for noun, name, path, assignment in (("vip", self.vip, f"vips/{self.vip}", "drain_s=22"), ("pool", "edited", "pools/edited", "rest_s=22"),
                                             ("network", "edited", "networks/test/edited", "dns=192.0.2.22"),
                                             ("group", "test/edited", "groups/test/edited", "rules[0].ports=22")):
            with self.subTest(noun):
                first, version = self.operator.get(f"/v1/{path}"), self.lab.ask(noun, "history", name)[0]["version"]
                self.assertEqual(self.lab.anantactl(noun, "set", name, assignment, "--dry-run", check=False).returncode, 4)
                self.assertRegex(self.lab.anantactl(noun, "set", name, assignment).stdout, r"(?s)22.*\nplan: 0 to create, 1 to change.*version")
                self.assertIn("unchanged", self.lab.anantactl(noun, "set", name, assignment).stdout)
                self.assertIn("33", self.edit(r"sed -Ei '/^vip/!s/\b22\b/33/'", noun, "edit", name).stdout)
                self.assertRegex(self.edit("cat", noun, "edit", name).stdout, "(?s)^(?!.*(status|usage):).*33.* unchanged ")
                history = self.lab.ask(noun, "history", name)
                self.assertRegex(json.dumps(history[0]["changes"]), "22.*33")
                self.assertRegex(self.lab.anantactl(noun, "history", name).stdout.splitlines()[1], "present .*22.*33")
                self.assertEqual(history, self.viewer.pages(f"/v1/{path}/versions", limit=1, changes=True))
                self.assertIn("22", self.lab.anantactl(noun, "show", name, "--version", str(history[1]["version"]), "-o", "yaml").stdout)

                body = {"assignments": [assignment]}
                self.viewer.post(f"/v1/{path}/assignments", body, expect=403)
                self.tenant("bank").post(f"/v1/{path}/assignments", body, expect=404)
                self.tenant("bank").get(f"/v1/{path}/versions", expect=404)
                self.operator.post(f"/v1/{path}/assignments", body, if_match=first.etag, expect=412)
                self.assertIn("33", json.dumps(self.operator.post(f"/v1/{path}/assignments", body)["changes"]))
                self.assertIn("33", json.dumps(self.viewer.get(f"/v1/{path}/versions/{history[0]['version']}").json))
                self.operator.post(f"/v1/{path}/rollback", {"to": history[0]["version"]})
                self.lab.anantactl(noun, "rollback", name, "--to", str(version))
                self.assertEqual({**self.operator.get(f"/v1/{path}").json, "status": None}, {**first.json, "status": None})

    def test_a_vip_gets_a_port_an_allow_list_a_label_and_an_interval_and_loses_nothing(self):
        web = {**endpoint(["vm1-1", "vm2-1"]), "probe": {"type": "tcp"}}
        web["dips"][0]["weight"] = 5
        self.apply(web)
        before = self.lab.ask("vip", "show", self.vip)["endpoints"][0]
        self.lab.anantactl("vip", "set", self.vip, "endpoints+=81:8080", "endpoints[81].allow+=0.0.0.0/1,128.0.0.0/1", "labels.env=prod",
                           "probe.interval_ms=500", "--wait")
        after = self.lab.ask("vip", "show", self.vip)
        self.assertEqual(after["labels"], {"env": "prod"})
        self.assertEqual(after["endpoints"][0], {**before, "probe": {**before["probe"], "interval_ms": 500, "timeout_ms": 500}})
        self.assertEqual((after["endpoints"][1]["dips"], len(after["endpoints"][1]["allow"])), (before["dips"], 2))
        for assignment, cause in (("probe.interval_ms=3", "must be 100 to"), ("vip=192.0.2.1", "vip: "), ("dips-=absent", "no VM or server")):
            refused = self.lab.anantactl("vip", "set", self.vip, "labels.env=test", assignment, check=False)
            self.assertEqual((refused.returncode, cause in refused.stderr), (2, True), refused.stderr)
        self.assertEqual(self.lab.ask("vip", "show", self.vip)["labels"], {"env": "prod"})

    def test_edits_at_the_same_time_undo_none_of_each_other(self):
        self.apply(endpoint(["vm1-1"]))
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda n: self.lab.anantactl("vip", "set", self.vip, f"labels.n{n}=yes"), range(4)))
        self.assertEqual(len(self.lab.ask("vip", "show", self.vip)["labels"]), 4)

        late = self.edit(f"anantactl vip set {self.vip} weight=2 && sed -i s/n1:/late:/", "vip", "edit", self.vip, check=False)
        self.assertEqual((late.returncode, self.lab.ask("vip", "show", self.vip)["weight"]), (1, 2))
        draft = pathlib.Path(late.stderr.split("is kept in ")[1].strip())
        self.addCleanup(draft.unlink)
        self.assertIn("late:", draft.read_text(encoding="utf-8"))

    def test_a_pools_plan_names_the_vips_that_it_cuts_off_and_what_is_lost(self):
        self.apply(endpoint(["vm1-1"]))
        self.create_pool("--announce", "bgp", "--communities", "65000:1", "--muxes", "mux1")
        self.lab.wait_announced(self.vip, ["mux1"])
        self.lab.anantactl("pool", "set", "edited", "--communities", "65000:2")
        self.assertEqual(self.lab.ask("pool", "show", "edited")["announce"], [{"by": "bgp", "muxes": ["mux1"], "communities": ["65000:2"]}])
        self.assertRegex(self.lab.anantactl("events").stdout, "pool-applied +edited +changed: announce")

        def plan(*options):
            return self.lab.ask("pool", "set", "edited", *options, "--dry-run", check=False)["plan"]["pools"][0]
        for slip in ["--announce", "none"], ["--peers", "10.9.9.9"], ["--muxes", "nobody"], ["announce[bgp].selector=env=prod"]:
            self.assertEqual([vip["vip"] for vip in plan(*slip)["cut_off"]], [self.vip], slip)
        replaced = plan("--announce", "bgp")
        self.assertEqual(replaced["cut_off"], [])
        self.assertRegex(" ".join(replaced["warnings"]), "mux1.*every mux announces it.*65000:2")
        put = self.operator.put("/v1/pools/edited", {"addresses": [self.vip], "announce": [{"by": "none"}]})
        self.assertIn(f"cuts off 1 VIP, {self.vip}", " ".join(put["warnings"]))
        self.lab.wait_announced(self.vip, [])

    def test_only_documents_with_pools_let_a_prune_delete_one(self):
        self.create_pool()
        self.lab.apply(document(self.vip, endpoint(["vm1-1"])))
        without = {kind: documents for kind, documents in self.lab.ask("export").items() if kind != "pools"}
        self.assertEqual(self.operator.post("/v1/transactions", {**without, "prune": True})["result"], "unchanged")
        self.lab.anantactl("apply", "-f", "-", "--prune", "--dry-run", stdin=self.lab.anantactl("export").stdout)
        with tempfile.TemporaryDirectory() as folder:
            self.lab.anantactl("export", folder)
            self.lab.anantactl("pool", "delete", "edited")
            self.assertEqual(self.lab.ask("apply", "-f", folder, "--prune")["pools"], {"edited": "created"})
        whole = self.lab.ask("export")
        self.lab.anantactl("apply", "-f", "-", "--prune", "--dry-run", stdin=self.lab.anantactl("export", "--pools", "-o", "yaml").stdout)
        whole["pools"] = [pool for pool in whole["pools"] if pool["pool"] != "edited"]
        self.tenant().post("/v1/transactions", {"pools": [{"pool": "mine", "addresses": ["192.0.2.1"]}]}, expect=403)
        self.assertEqual(self.operator.post("/v1/transactions", {**whole, "prune": True})["pools"], {"edited": "deleted"})
