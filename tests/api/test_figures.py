"""The past of the console's charts."""

from api.case import ApiTest
from classes import long_tier
from harness import dip, document, endpoint, eventually


def total(answer, name):
    return sum(value or 0 for value in answer["series"].get(name, [])) * answer["step_ms"] / 1000


class Figures(ApiTest):
    def test_only_those_who_see_an_object_get_its_figures(self):
        owner, other = self.tenant(), self.tenant("other")
        self.apply(endpoint(["vm1-1"]))
        for caller in self.viewer, owner:
            self.assertLessEqual({"in", "out", "begun", "failed", "outbound"}, set(caller.get("/v1/figures", vip=self.vip)["series"]))
        for caller in other, self.placer:
            caller.get("/v1/figures", vip=self.vip, expect=404)
        for caller, query in (owner, {"mux": "mux1"}), (owner, {"host": "host1"}), (self.placer, {"host": "host1"}), (self.placer, {}):
            self.assertEqual(caller.get("/v1/figures", **query)["series"], {})
        self.viewer.get("/v1/figures", mux="mux9", expect=404)
        self.viewer.get("/v1/figures", mux="mux1", host="host1", expect=400)
        self.anonymous.get("/v1/figures", expect=401)

    @long_tier
    def test_the_gateway_samples_by_itself_and_the_next_tenant_of_an_address_gets_no_past(self):
        owner, other = self.tenant(), self.tenant("other")
        self.apply(endpoint(["vm1-1"]))
        eventually(lambda: self.viewer.get("/v1/figures", host="host1")["series"].get("packets"), "two rounds are over", deadline_s=60)
        self.lab.http(self.vip, connections=50)
        eventually(lambda: total(owner.get("/v1/figures", vip=self.vip), "begun") >= 40, "the connections are in the past", deadline_s=60)
        self.assertEqual([(row["dip"], max(filter(None, row["series"]["share"]))) for row in owner.get("/v1/figures", vip=self.vip)["dips"]],
                         [(dip("vm1-1"), 1)])
        for caller, query in (owner, {}), (self.viewer, {}), (self.viewer, {"host": "host1"}):
            self.assertGreater(total(caller.get("/v1/figures", **query), "packets"), 100)
        self.assertEqual(total(other.get("/v1/figures"), "packets"), 0)
        self.operator.delete(f"/v1/vips/{self.vip}")
        self.lab.apply(document(self.vip, endpoint([]), tenant="other"))
        taken = other.get("/v1/figures", vip=self.vip)
        self.assertEqual((total(taken, "begun"), taken["dips"]), (0, []))
