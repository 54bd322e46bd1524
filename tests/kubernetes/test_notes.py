"""The chart's notes, against an API server whose Nodes have no kubelets."""

import json

from classes import long_tier
from kubernetes.metal import MetalTest

IMAGE = "localhost/ananta:test"


@long_tier
class Notes(MetalTest):
    def pack_image(self, build, name):
        """No pod runs."""

    def add_node(self, name, kernel="6.1.0", images=(IMAGE,), architecture="amd64"):
        self.api.create("nodes", {"metadata": {"name": name, "labels": {"kubernetes.io/os": "linux", "kubernetes.io/arch": architecture, "name": name}},
                                  "status": {"nodeInfo": {"kernelVersion": kernel}, "images": [{"names": images}]}})

    def assert_notes(self, wanted, **values):
        """Each of the wanted texts is in one line of the list, which has no others. Returns all notes."""
        (self.scratch / "values").write_text(json.dumps({"pool": "192.0.2.240/28", "image": IMAGE, **values}), "ascii")
        notes = self.shell(f"helm install -n lb --create-namespace --dry-run=server ananta deploy/helm -f {self.scratch}/values").partition("NOTES:")[2]
        lines = [line for line in notes.splitlines() if line.startswith("- ")]
        self.assertEqual(len(lines), len(wanted), notes)
        for words, line in zip(wanted, lines):
            self.assertIn(words, line)
        return notes

    def test_the_notes_name_what_stops_the_pods_and_nothing_else(self):
        def from_nodes(operator, *names):
            return {"by": "segment", "nodeSelectors": [{"matchExpressions": [{"key": "name", "operator": operator, "values": names}]}]}

        self.add_node("locking", "5.10.0")
        self.assert_notes(["locked memory"])
        self.assert_notes([], privileged=True)
        self.api.delete("nodes", "locking")
        self.add_node("good", "5.11.0")
        self.assertIn("If your cluster enforces Pod Security", self.assert_notes([], defaultClass=True))
        self.assert_notes(["No Linux node has the labels kubernetes.io/arch=arm64"], architecture="arm64")
        self.assert_notes(["imagePullPolicy=Always", "serverSelector matches no node"], imagePullPolicy="Always", serverSelector={"edge": True})

        self.add_node("old", "5.4.0-9", ["other"], "arm64")
        self.assert_notes(["kernel of old is", "not seen it on old yet", "two architectures", "announce[0].nodeSelectors matches old, where",
                           "announce[1].nodeSelectors matches no node"],
                          serverSelector={"name": "good"}, announce=[from_nodes("NotIn", "good"), from_nodes("DoesNotExist"), from_nodes("In", "good")])
        peers = [{"address": "192.0.2.1", "as": 1, "nodeSelectors": selectors} for selectors in ([], [{"matchLabels": {"name": "good"}}])]
        self.assert_notes(["gives good an address twice"], nodeSelector={"name": "good"}, bgp={"as": 1, "peers": peers})

        secrets = {"imagePullSecrets": [{"name": "keys"}], "bgp": {"passwordSecret": "keys"}, "defaultClass": True}
        self.shell("kubectl delete node old", "kubectl taint node good edge=a:NoSchedule", """kubectl annotate node good 'k3s.io/node-args=["server"]'""",
                   "kubectl label node good node.kubernetes.io/exclude-from-external-load-balancers=", "kubectl create namespace lb",
                   "kubectl label namespace lb pod-security.kubernetes.io/enforce=baseline", "kubectl -n lb create quota tight --hard limits.cpu=4")
        self.assertIn("level baseline", self.assert_notes(["All nodes have the label", "DaemonSets off good", "controller cannot start", "--disable=servicelb",
                                                           "imagePullSecrets", "muxes wait", "ResourceQuota tight"], tolerations=[{"key": "edge"}], **secrets))

        self.shell("""kubectl annotate --overwrite node good 'k3s.io/node-args=["server","--disable","traefik,servicelb"]'""",
                   "kubectl label node good node.kubernetes.io/exclude-from-external-load-balancers-", "kubectl -n lb delete quota tight",
                   "kubectl label --overwrite namespace lb pod-security.kubernetes.io/enforce=privileged",
                   "kubectl -n lb create secret generic keys --from-literal password=x")
        self.assertNotIn("Pod Security", self.assert_notes([], tolerations=[{"key": "edge", "value": "a"}], **secrets))
