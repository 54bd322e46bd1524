"""The ways to reach and authenticate to the real API server. Egress stands in for the controller, which has the same client."""

import base64
import contextlib
import json
import pathlib
import select
import socket
import socketserver
import threading

from kubernetes.case import KubernetesTest
from kubernetes.cluster import ADDRESS, FIRST_PORT
from kubernetes.egress import ACCOUNT, Egress

# The program gets a private /run, in which the service account is the directory of its log.
AS_POD = ["unshare", "--mount", "sh", "-ec",
          'mount -t tmpfs none /run; d=/run/secrets/kubernetes.io; mkdir -p $d; ln -s /proc/self/cwd $d/serviceaccount; exec "$@"', "sh"]


def inline(path):
    return base64.b64encode(pathlib.Path(path).read_bytes()).decode()


class Tunnel(socketserver.StreamRequestHandler):
    """An HTTP proxy that connects everybody to the API server."""

    def handle(self):
        with contextlib.suppress(OSError), socket.create_connection((ADDRESS, FIRST_PORT)) as upstream:
            self.server.targets.update(self.rfile.readline().split()[1:2])
            while self.rfile.readline().strip():
                pass
            self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            other = {upstream: self.request, self.request: upstream}
            while data := (ready := select.select(other, [], [])[0][0]).recv(65536):
                other[ready].sendall(data)


class AccessTest(KubernetesTest):
    def test_a_pod_takes_up_a_new_authority_and_a_new_token(self):
        authority, token = self.directory / "ca.crt", self.directory / "token"
        authority.write_bytes(pathlib.Path(self.cluster.client_certificate("old", "old")[0]).read_bytes())
        self.api.create("serviceaccounts", {"metadata": {"name": "revoked"}})
        token.write_text(self.cluster.token("revoked", self.namespace), encoding="ascii")
        self.api.delete("serviceaccounts", "revoked")
        egress = Egress(self, self.add_node("server1", proxy=None), access=[], wrapper=AS_POD,
                        env={"KUBERNETES_SERVICE_HOST": ADDRESS, "KUBERNETES_SERVICE_PORT": str(FIRST_PORT)})
        egress.wait_unready("certificate")
        authority.write_bytes(pathlib.Path(self.cluster.ca_file).read_bytes())
        egress.wait_unready("status 401")
        token.write_text(self.cluster.token(ACCOUNT), encoding="ascii")
        egress.wait_for()
        self.assertNotIn(token.read_text(encoding="ascii")[-40:], egress.program.log())

    def test_a_kubeconfig_may_have_a_client_certificate_a_server_name_and_a_proxy(self):
        node = self.add_node("server1", proxy=None)
        with self.inside(node):
            proxy = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Tunnel)
            proxy.targets = set()
            threading.Thread(target=proxy.serve_forever, args=[0.02]).start()
        self.addCleanup(proxy.server_close)
        self.addCleanup(proxy.shutdown)
        certificate, key = self.cluster.client_certificate(f"system:serviceaccount:ananta-system:{ACCOUNT}", "egress")
        path = pathlib.Path(self.cluster.write_kubeconfig("access", **{"client-certificate": pathlib.Path(certificate).name, "client-key-data": inline(key)}))
        config = json.loads(path.read_text(encoding="utf-8"))
        trusting = {"server": self.cluster.url, "certificate-authority-data": inline(self.cluster.ca_file)}
        proxied = {"server": "https://[::1]:443", "proxy-url": f"http://127.0.0.1:{proxy.server_address[1]}"}
        for cluster, refusal in (({**trusting, **proxied, "tls-server-name": "kubernetes.default.svc"}, None),
                                 ({**trusting, "tls-server-name": "other.invalid"}, "subject name"),
                                 ({"server": self.cluster.url}, "certificate"),
                                 ({"server": self.cluster.url, "insecure-skip-tls-verify": True}, None)):
            config["clusters"][0]["cluster"] = cluster
            path.write_text(json.dumps(config), encoding="utf-8")
            egress = Egress(self, node, access=["--kubeconfig", path])
            if refusal:
                egress.wait_unready(refusal)
            else:
                egress.wait_for()
            self.assertEqual(egress.program.stop(), 0)
        self.assertEqual(proxy.targets, {b"[::1]:443"})
