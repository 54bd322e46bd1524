"""A small client of the Kubernetes API. A request takes a few milliseconds, far less than a start of kubectl."""

import http.client
import json
import select
import ssl
import threading
import urllib.parse

from kubernetes.programs import PATIENCE_S, inside

GROUPS = {
    "endpointslices": "discovery.k8s.io",
    "leases": "coordination.k8s.io",
    **dict.fromkeys(("deployments", "daemonsets", "replicasets"), "apps"),
    **dict.fromkeys(("roles", "rolebindings", "clusterroles", "clusterrolebindings"), "rbac.authorization.k8s.io"),
}
WITHOUT_NAMESPACE = {"nodes", "namespaces", "clusterroles", "clusterrolebindings"}


class ApiError(AssertionError):
    """`code` is the HTTP status, or 0 if the server did not answer."""

    def __init__(self, code, text):
        super().__init__(text)
        self.code = code


class Client:
    """A kind is a plural such as "services". `namespace` defaults to the client's, and None means all. Any thread may call."""

    def __init__(self, network, endpoint, ca_file, token):
        self.network, self.endpoint, self.token = network, endpoint, token
        self.trust = ssl.create_default_context(cafile=ca_file)
        self.namespace = "default"
        self.of_thread = threading.local()

    def _connection(self):
        if not hasattr(self.of_thread, "connection"):
            self.of_thread.connection = http.client.HTTPSConnection(self.endpoint, context=self.trust, timeout=PATIENCE_S)
        connection = self.of_thread.connection
        if connection.sock is not None:
            poller = select.poll()
            poller.register(connection.sock, select.POLLIN)
            if poller.poll(0):  # the server has closed it
                connection.close()
        return connection

    def request(self, method, path, body=None):
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
        connection = self._connection()
        try:
            with inside(self.network):
                connection.request(method, path, None if body is None else json.dumps(body).encode(), headers)
            answer = connection.getresponse()
            text = answer.read().decode()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            raise ApiError(0, f"{method} {path}: {error}") from error
        if answer.status >= 300:
            raise ApiError(answer.status, f"{method} {path}: {answer.status} {text}")
        return json.loads(text) if answer.headers.get_content_type() == "application/json" else text

    def path(self, kind, name="", namespace="", **query):
        root = f"/apis/{GROUPS[kind]}/v1" if kind in GROUPS else "/api/v1"
        scope = "" if namespace is None or kind in WITHOUT_NAMESPACE else f"/namespaces/{namespace or self.namespace}"
        return f"{root}{scope}/{kind}/{name}".rstrip("/") + (f"?{urllib.parse.urlencode(query)}" if query else "")

    def create(self, kind, body, namespace="", **query):
        return self.request("POST", self.path(kind, "", namespace or body["metadata"].get("namespace", ""), **query), body)

    def get(self, kind, name, **where):
        return self.request("GET", self.path(kind, name, **where))

    def find(self, kind, name, **where):
        """Returns None if there is no such object."""
        return next(iter(self.list(kind, fieldSelector=f"metadata.name={name}", **where)), None)

    def list(self, kind, **where):
        return self.get(kind, "", **where)["items"] or []

    def patch(self, kind, name, changes, **where):
        """A merge patch. The name "web/status" changes the status."""
        return self.request("PATCH", self.path(kind, name, **where), changes)

    def delete(self, kind, name="", **where):
        """Without a name, it deletes all objects of the kind."""
        return self.request("DELETE", self.path(kind, name, **where))
