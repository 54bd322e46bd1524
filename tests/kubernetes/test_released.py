"""Today's controller takes over the Services and VIPs that the controller of a release has left (tests/released/VERSION/kubernetes.json).

To record a new release, move that file, add Services with the new annotations, and run this with the release's programs:

  ANANTA_RECORD=VERSION tests/run kubernetes test_released
"""

import json
import os
import pathlib
import re

from harness import REPOSITORY, eventually
from kubernetes.case import CLASS, KubernetesTest

NEWEST = max(pathlib.Path(REPOSITORY, "tests/released").glob("*/kubernetes.json"), key=lambda path: [int(part) for part in path.parent.name.split(".")])
CLUSTER_UID = "CLUSTER-UID"  # stands for the UID of the namespace kube-system, which is in the labels of each VIP
NEW_DRAIN_S = {30 * 86400: 3600}  # the release's default for TCP, and today's. No annotation of the recording has that value
AFFINITY_TIMEOUT_S = 10800  # Kubernetes' default for timeoutSeconds, which the release ignored


class Released(KubernetesTest):
    def create(self, item):
        """The API server ignores the status of a new object."""
        kind = f"{item['kind'].lower()}s"
        self.api.create(kind, item)
        if "status" in item:
            self.api.patch(kind, f"{item['metadata']['name']}/status", {"status": item["status"]})

    def as_left(self, item):
        """With what the controller has written, but for the conditions, which follow the health of the nodes."""
        if item["kind"] != "Service" or item["spec"]["loadBalancerClass"] != CLASS:
            return item
        service = self.api.get("services", item["metadata"]["name"])
        return {**item, "metadata": {**item["metadata"], "finalizers": service["metadata"]["finalizers"]},
                "status": {"loadBalancer": service["status"]["loadBalancer"]}}

    def documents(self, uid):
        return json.loads(self.lab.anantactl("export").stdout.replace(uid, CLUSTER_UID))["vips"]

    def test_the_services_of_the_newest_release_keep_their_addresses_and_vips(self):
        released = json.loads(NEWEST.read_text(encoding="utf-8"))
        services = [item["metadata"] for item in released["objects"] if item["kind"] == "Service" and item["spec"]["loadBalancerClass"] == CLASS]
        self.api.namespace = services[0]["namespace"]  # the names of the VIPs contain it
        self.cluster.add_namespace(self.api.namespace)
        uid = self.api.get("namespaces", "kube-system")["metadata"]["uid"]
        self.lab.anantactl("apply", "-f", "-", stdin=json.dumps({"vips": released["vips"]}).replace(CLUSTER_UID, uid))
        for item in released["objects"]:
            self.create(item)

        controller = self.start_controller()
        eventually(lambda: all(self.condition(service["name"]) for service in services), "the controller has seen to each Service")
        eventually(lambda: controller.metrics()["ananta_kubernetes_in_sync"], "the controller is in sync")
        now = {"objects": [self.as_left(item) for item in released["objects"]],
               "vips": self.documents(uid),
               "metrics": sorted({re.sub(r'="[^"]*"', "", sample) for sample in controller.metrics()})}
        if os.environ.get("ANANTA_RECORD") == NEWEST.parent.name:
            NEWEST.write_text(json.dumps(now, indent=1) + "\n", encoding="utf-8")
            return
        for vip in released["vips"]:
            vip["drain_s"] = NEW_DRAIN_S.get(vip["drain_s"], vip["drain_s"])
            for endpoint in vip.get("endpoints", []):
                if endpoint.get("affinity") == "client":
                    endpoint.setdefault("affinity_timeout_s", AFFINITY_TIMEOUT_S)
        self.maxDiff = None
        self.assertEqual(now["objects"], released["objects"])
        self.assertEqual(now["vips"], released["vips"])
        self.assertEqual(set(released["metrics"]) - set(now["metrics"]), set(), "metrics that are gone")

        # A VIP keeps the value of an annotation that the controller cannot read, so only a new VIP shows that it reads all.
        self.lab.anantactl("apply", "-f", "-", "--prune", "--owner", released["vips"][0]["owner"], stdin='{"vips": []}')
        eventually(lambda: self.assertEqual(self.documents(uid), released["vips"]) or True, "the controller has made the same VIPs again")
