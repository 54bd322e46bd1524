"""The OpenAPI description, and the check that every answer of this folder passes."""

import json

from api.case import ApiTest
from api.description import PROBLEM, Description
from classes import closing
from harness import endpoint


class DescriptionTest(ApiTest):
    def test_the_gateway_serves_what_anantactl_prints_and_answers_that_depart_from_it_are_noticed(self):
        self.assertEqual(self.anonymous.get("/v1/openapi.json").json,
                         {**json.loads(self.lab.anantactl("help", "openapi").stdout), "servers": [{"url": self.gateway.prefix or "/"}]})
        self.apply(endpoint(["vm1-1"]), wait=False)
        path, judge = f"/v1/vips/{self.vip}", Description(self.gateway.description)
        good, problem = self.viewer.get(path).json, self.anonymous.get(path, expect=401).json
        for fault, at, status, media_type, body in (
            ("'colour' was unexpected", path, 200, "application/json", {**good, "colour": 1}),
            ("'colour' was unexpected", path, 200, "application/json", {**good, "endpoints": [{**good["endpoints"][0], "colour": 1}]}),
            ("$.tenant: 7 is not of type", path, 200, "application/json", {**good, "tenant": 7}),
            ("'next' is a required property", "/v1/vips", 200, "application/json", {"items": []}),
            ("202 is not declared", path, 202, "application/json", good),
            ("200 is not declared", "/v1/nothing", 200, "application/json", good),
            ("the type is application/json", path, 401, "application/json", problem),
            ("the problem says 401", path, 403, PROBLEM, problem),
        ):
            with self.subTest(fault):
                self.assertIn(fault, "\n".join(judge.faults("GET", at, status, media_type, json.dumps(body))))
        self.assertEqual(judge.succeeded, set())

    @closing
    def test_every_operation_has_succeeded_in_some_test(self):
        judge = self.gateway.judge
        self.assertEqual(sorted(judge.operations() - judge.succeeded), [])
