"""Paths, queries and bodies take values as other tools print them."""

from api.case import ApiTest
from harness import dip, document, endpoint


class Values(ApiTest):
    def test_numbers_take_units_and_addresses_take_a_length(self):
        path = f"/v1/addresses/{dip('vm1-1')}"
        self.addCleanup(self.operator.request, "PATCH", path, {"egress_bps": 0, "egress_pps": 0})
        self.operator.request("PATCH", f"{path}%2F32", {"egress_bps": "1.5G", "egress_pps": "1e+05"}, wait="1m")
        shown = self.operator.get(path)
        self.assertEqual((shown["egress_bps"], shown["egress_pps"]), (1_500_000_000, 100_000))
        self.operator.get("/v1/events", limit="1k", since="1h30m")
        self.assertEqual(self.operator.get("/v1/events", limit="1m", expect=400)["field"], "limit")

    def test_a_document_takes_units_and_is_shown_without_them(self):
        path = f"/v1/vips/{self.vip}"
        self.addCleanup(self.operator.delete, path)
        self.operator.put(path, {**document(self.vip, endpoint(["vm1-1"])), "drain_s": "1h30m0s", "limits": {"bps": "100Mi"}})
        shown = self.operator.get(path)
        self.assertEqual((shown["drain_s"], shown["limits"]["bps"]), (5400, 100 * 2**20))
