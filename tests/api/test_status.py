"""The status, the overview, the busiest VIPs, events and explain."""

from api.case import ApiTest
from harness import dip, document, endpoint, eventually


def kinds(answer):
    return [finding["what"] for finding in answer["findings"]]


def way(answer):
    return [(step["place"], step["outcome"]) for step in answer["steps"]]


def packets(caller, nodes):
    return sum(node["traffic"]["packets_out"] for node in caller.get("/v1/overview")["map"][nodes])


class Status(ApiTest):
    def test_each_caller_sees_its_own_faults_and_traffic(self):
        eventually(lambda: (muxes := self.operator.get("/v1/status")["muxes"])["bgp_sessions_up"] == muxes["bgp_sessions"], "a restarted mux has its sessions")
        owner, other = self.tenant(), self.tenant("other")
        self.apply(endpoint(["vm1-1"]))
        self.lab.apply(document(self.vip6, endpoint([], family=6), tenant="other"))
        for caller, verdict, healthy, down in ((self.operator, "fail", 1, 1), (self.viewer, "fail", 1, 1), (owner, "ok", 1, 0),
                                               (other, "fail", 0, 1), (self.placer, "ok", 0, 0)):
            with self.subTest(caller.name):
                overview, status = caller.get("/v1/overview"), caller.get("/v1/status")
                self.assertEqual((overview["verdict"], overview["vips"]["healthy"], overview["vips"]["down"]), (verdict, healthy, down))
                self.assertEqual(overview["findings"], status["findings"])
                self.assertEqual([finding["link"] for finding in status["findings"]], [{"kind": "vip", "name": self.vip6}] * down)
        ours, printed = self.operator.get("/v1/status").json, self.lab.ask("status", check=False)
        del ours["vips"]["advice"], printed["vips"]["advice"]  # it has an age
        self.assertEqual(ours, printed)

        readers = ((self.viewer, "muxes"), (self.viewer, "hosts"), (owner, "hosts"))
        before = [packets(*reader) for reader in readers]
        self.lab.http(self.vip, connections=20)
        for reader, old in zip(readers, before):
            eventually(lambda: packets(*reader) >= old + 40, "the map counts the packets")
        eventually(lambda: self.vip in [busy["vip"] for busy in owner.get("/v1/overview")["busiest"]], "the VIP is busy")
        self.assertEqual({router["health"] for router in self.viewer.get("/v1/overview")["map"]["routers"]}, {"ok"})
        self.assertEqual([mux["name"] for mux in self.viewer.get("/v1/top", mux="mux2")["muxes"]], ["mux2"])
        self.viewer.get("/v1/top", mux="mux9", expect=404)
        self.viewer.get("/v1/top", mux="a b", expect=400)
        for path in ("/v1/status", "/v1/overview", "/v1/top", "/v1/events"):
            self.assertNotIn(self.vip, other.get(path).text)
            self.anonymous.get(path, expect=401)

    def test_a_dead_mux_and_a_drained_host_are_not_green_and_a_finding_names_its_vip(self):
        self.lab.apply({**document(self.vip, endpoint([])), "name": "empty"})
        self.assertEqual([(f["vip"], f["name"], f["tenant"]) for f in self.viewer.get("/v1/overview")["findings"]], [(self.vip, "empty", "test")])
        before = self.viewer.get("/v1/status")
        self.operator.put("/v1/hosts/host3/drain")
        self.addCleanup(self.operator.delete, "/v1/hosts/host3/drain")
        self.lab.kill("mux2")
        eventually(lambda: self.viewer.get("/v1/muxes/mux2")["state"] == "down", "the leader has lost the mux")
        status, metrics = self.viewer.get("/v1/status"), self.lab.anantactl("metrics").stdout
        sessions = self.viewer.get("/v1/muxes/mux2")["bgp"]
        self.assertEqual({session["up"] for session in sessions}, {False})
        self.assertEqual((status["muxes"]["bgp_sessions"], status["muxes"]["bgp_sessions_up"]),
                         (before["muxes"]["bgp_sessions"], before["muxes"]["bgp_sessions"] - len(sessions)))
        self.assertEqual(status["hosts"]["states"], {"ready": before["hosts"]["known"] - 1, "drained": 1})
        for sample in (f'ananta_mux_bgp_up{{mux="mux2",router="{sessions[0]["router"]}"}} 0', 'ananta_host_state{host="host3",state="drained"} 1',
                       f'ananta_vip_info{{vip="{self.vip}",tenant="test",name="empty"}} 1'):
            self.assertIn(sample, metrics.splitlines())

    def test_the_overview_answers_without_a_manager(self):
        viewer, tenant = self.viewer, self.tenant()
        revoked = self.operator.post("/v1/tokens", {"name": "short-lived", "role": "viewer"})
        self.assertEqual(kinds(self.caller(revoked["token"]).get("/v1/overview")), [])  # followers may not know the token yet
        self.lab.anantactl("access", "revoke", revoked["id"])
        self.lab.kill(min({"mgr1", "mgr2", "mgr3"} - {self.lab.leader()}))
        self.assertEqual((kinds(viewer.get("/v1/overview")), kinds(tenant.get("/v1/overview"))), (["manager-down"], []))
        self.caller(revoked["token"]).get("/v1/overview", expect=401)

    def test_events_are_filtered_paged_and_resumed(self):
        viewer, other = self.viewer, self.tenant("other")
        start = viewer.get("/v1/events", tail=0)["last_seq"]
        for port in (80, 81, 82):
            self.apply(endpoint(["vm1-1"], port=port), wait=False)
        events = viewer.pages("/v1/events", vip=self.vip, tail=3, limit=2)
        self.assertEqual((len(events), events), (3, self.lab.ask("events", "--vip", self.vip, "--tail", "3")))
        page = self.tenant().get("/v1/events", after=events[0]["seq"], object=self.vip, since="1h", limit=1)
        self.assertEqual((page["items"], page["gap"]), (events[1:2], False))
        self.assertEqual(viewer.get("/v1/events", after=page["last_seq"], vip=self.vip)["items"], events[2:])
        hidden = other.get("/v1/events", after=start)
        self.assertEqual((hidden["items"], hidden["gap"], hidden["last_seq"] >= events[2]["seq"]), ([], False, True))
        self.assertTrue(viewer.get("/v1/events", after=10**12)["gap"])
        self.placer.get("/v1/events", expect=403)
        for field in ("after", "since", "vip", "tail", "cursor"):
            self.assertEqual(viewer.get("/v1/events", **{field: "x"}, expect=400)["field"], field)

    def test_explain_marks_where_a_packet_ends(self):
        closed = {**endpoint(["vm1-1"], port=81, name="closed"), "deny": ["198.51.100.0/24"]}
        self.operator.put(f"/v1/vips/{self.vip}", {**document(self.vip, endpoint(["vm1-1"]), closed), "name": "traced"}, wait=30)
        query = {"source": self.client, "destination": f"{self.vip}:80"}
        printed = self.lab.ask("explain", *query.values())
        self.assertEqual(way(printed), [("router", "passed"), ("mux", "passed"), ("host", "passed"), ("vm", "delivered")])
        for caller in (self.operator, self.viewer, self.tenant()):
            self.assertEqual(caller.get("/v1/explain", **query).json, printed)
            self.assertEqual(way(caller.get("/v1/explain", source=self.client, destination="traced@test:81"))[-1], ("mux", "dropped"))
        for caller in (self.tenant("other"), self.placer):
            caller.get("/v1/explain", **query, expect=404)
        outbound = self.viewer.get("/v1/explain", source=dip("vm2-1"), destination=f"{self.client}:80")
        self.assertEqual(way(outbound), [("vm", "passed"), ("host", "passed"), ("router", "passed")])
        for field, value, code in (("source", "", 400), ("source", "é" * 500, 400), ("destination", self.vip, 400), ("destination", "nobody", 404),
                                   ("destination", "traced:65536", 400), ("protocol", "4", 400), ("protocol", "x" + "é" * 20, 400),
                                   ("address", self.vip, 422)):
            with self.subTest(field=field, value=value):
                self.assertRegex(self.viewer.get("/v1/explain", **{**query, field: value}, expect=code)["detail"], f"^{field}: ")
