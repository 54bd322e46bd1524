"""The active server of a VIP with "serve": "holder". tests/lab/test_pair_roles.py moves one between real servers."""

from api.case import ApiTest
from harness import document, endpoint, eventually

VIP = "10.0.0.240"


class Roles(ApiTest):
    def test_only_an_operator_chooses_the_active_server(self):
        path = f"/v1/vips/{VIP}"
        self.addCleanup(self.operator.delete, path)
        self.operator.put(path, {**document(VIP, endpoint(["vm1-1"])), "announce": "segment", "serve": "holder"}, wait=30)

        def keep_active():
            active = self.viewer.get(f"{path}/status")["servers"][0]
            return self.operator.post(f"{path}/serve/move", {"to": active["name"]})

        kept = eventually(keep_active, "one mux is active")
        self.assertEqual(kept["result"], "unchanged")
        self.viewer.post(f"{path}/serve/move", {"to": kept["to"]}, expect=403)
        self.operator.post(f"{path}/serve/move", {"to": "nobody"}, expect=409)
        self.operator.post(f"{path}/serve/move", {}, expect=409)  # no mux has a backend on its own machine

    def test_a_routed_vip_says_that_it_has_no_single_active_server(self):
        path = f"/v1/vips/{self.vip}"
        self.operator.put(path, {**document(self.vip, endpoint(["vm1-1"])), "serve": "holder"}, wait=30)
        self.assertIn("BGP", self.viewer.get(f"{path}/status")["servers_limit"])
        self.assertIn("holder-not-elected", [note["what"] for note in self.lab.ask("status", check=False)["notes"]])
        self.operator.post(f"{path}/serve/move", {}, expect=409)
