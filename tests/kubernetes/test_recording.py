"""Records what the API server's watches say during the life of two Services, for test-kubernetes-sync-recorded.

  ANANTA_RECORD=$PWD/tests/unit/kubernetes/sync/recorded.jsonl tests/run kubernetes-long test_recording

A line is a watch event, or the end of a step with the VIPs that are expected then.
"""

import http.client
import json
import os
import pathlib

from classes import long_tier
from harness import eventually
from kubernetes.case import KubernetesTest

KINDS = ("services", "endpointslices", "nodes")
A, B = "10.1.1.11", "10.1.1.12"


class Recording(KubernetesTest):
    def version(self):
        return int(self.api.get("nodes", "", limit=1)["metadata"]["resourceVersion"])

    def describe_vips(self):
        words = []
        for vip in (self.vip(row["vip"]) for row in self.vips()):
            words += [vip["name"].rsplit("/", 1)[1], vip["vip"]]
            for endpoint in vip["endpoints"]:
                words += [endpoint["name"], *(dip["dip"] for dip in endpoint["dips"])]
        return " ".join(words)

    def expect(self, step, vips):
        eventually(lambda: self.assertEqual(self.describe_vips(), vips) or True, step)
        eventually(lambda: self.controller.metrics()["ananta_kubernetes_in_sync"], "the controller is in sync")
        self.steps.append((self.version(), {"step": step, "vips": vips}))

    def watch(self, kind, version):
        connection = http.client.HTTPSConnection(self.api.endpoint, context=self.api.trust, timeout=60)
        self.addCleanup(connection.close)
        with self.inside("mgr1"):
            connection.request("GET", self.api.path(kind, watch=1, resourceVersion=version, timeoutSeconds=2),
                               headers={"Authorization": f"Bearer {self.api.token}"})
        for event in map(json.loads, connection.getresponse()):
            event["object"]["metadata"].pop("managedFields", None)
            yield int(event["object"]["metadata"]["resourceVersion"]), event

    def live(self):
        first, second = self.add_nodes("vm1-1", "vm1-2", proxy=None)
        self.add_service("web", externalTrafficPolicy="Local")
        self.expect("a Service without pods", "web 203.0.113.16 tcp-80")
        old = self.add_pod("old", first, runs=False)
        self.expect("its first pod", f"web 203.0.113.16 tcp-80 {A}")
        old.terminate()
        self.add_pod("new", second, runs=False)
        self.expect("a rollout", f"web 203.0.113.16 tcp-80 {B}")
        self.api.patch("services", "web", {"metadata": {"annotations": {"ananta.io/share": "k"}}})
        self.expect("a share key", f"_k 203.0.113.16 tcp-80 {B}")
        self.add_service("dns", {"ananta.io/share": "k"}, ports=[{"port": 53, "protocol": "UDP"}], selector=None)
        self.expect("a second Service", f"_k 203.0.113.16 tcp-80 {B} udp-53 {A} {B}")
        self.api.delete("nodes", first.name)
        self.expect("a node less", f"_k 203.0.113.16 tcp-80 {B} udp-53 {B}")
        self.api.patch("services", "web", {"spec": {"type": "ClusterIP"}})
        self.expect("another type", f"_k 203.0.113.16 udp-53 {B}")
        self.api.patch("services", "dns", {"spec": {"loadBalancerIP": "203.0.113.99"}})
        self.expect("a requested address", f"_k 203.0.113.99 udp-53 {B}")
        self.api.delete("services", "dns")
        self.expect("a deletion", "")

    @long_tier
    def test_the_recorded_steps_give_their_vips(self):
        self.controller, self.steps, version = self.start_controller(), [], self.version()
        self.live()
        if "ANANTA_RECORD" in os.environ:
            lines = sorted([line for kind in KINDS for line in self.watch(kind, version)] + self.steps, key=lambda line: line[0])
            pathlib.Path(os.environ["ANANTA_RECORD"]).write_text("".join(json.dumps(line, separators=(",", ":")) + "\n" for _, line in lines), encoding="ascii")
