"""`ananta-kubernetes egress` on a node, with the account and the one capability that its DaemonSet has."""

from kubernetes.programs import http_get

ACCOUNT = "ananta-egress"
LISTEN = "127.0.0.1:7481"
CONFINED = ["setpriv", "--bounding-set=-all,+net_admin", "--inh-caps=-all", "--no-new-privs"]


class Egress:
    """Without `access`, it gets a kubeconfig for its account."""

    def __init__(self, test, node, *options, access=None, wrapper=(), env=None):
        if access is None:
            access = ["--kubeconfig", test.cluster.write_kubeconfig(f"egress-{node.name}", token=test.cluster.token(ACCOUNT))]
        self.node, self.lab = node, test.lab
        test.addCleanup(self.clean_up)
        self.program = test.start_program(f"egress{len(test.programs)}", node, *wrapper, *CONFINED, "ananta-kubernetes", "egress",
                                          "--node", node.name, "--listen", LISTEN, *access, *options, env=env)

    def clean_up(self):
        self.lab.exec(self.node.name, "ananta-kubernetes", "egress", "--clean-up")

    def http(self, path):
        return http_get(self.node.network, LISTEN, path)

    def wait_for(self, **samples):
        """Waits until it is in sync, and these metrics have their values."""
        lines = {f"ananta_kubernetes_egress_{name} {value}" for name, value in {"in_sync": 1, **samples}.items()}
        self.program.wait_until(lambda: lines <= set(self.http("/metrics")[1].splitlines()), f"shows {sorted(lines)}")

    def wait_unready(self, reason):
        self.program.wait_until(lambda: reason in self.http("/readyz")[1], f"is not ready: {reason}")
        assert (self.http("/readyz")[0], self.http("/healthz")[0]) == (503, 200)
