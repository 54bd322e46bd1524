"""What the lab asks the running data centre: anantactl for managers, muxes, hosts and DIPs; birdc for BGP."""

import json
import subprocess

import namespaces
import topology


class Refused(RuntimeError):
    """anantactl or birdc said no; the text is what it said."""


class Control:
    """Asks from inside a manager's namespace, as an operator on that machine would. `topo` is that of one cluster."""

    def __init__(self, topo, environment):
        self.topo = topo
        self.environment = environment

    def anantactl(self, *arguments, timeout_s=10, stdin=""):
        """Standard output of one command."""
        argv = namespaces.inside(self.topo.of_kind("mgr")[0].namespace, "anantactl", *arguments)
        return _output(argv, self.environment, timeout_s, stdin)

    def ask(self, *arguments):
        """What `anantactl -o json` prints, parsed."""
        try:
            return json.loads(self.anantactl("-o", "json", *arguments))
        except json.JSONDecodeError as error:
            raise Refused(f"anantactl {' '.join(arguments)}: output is no JSON ({error})") from error

    def replicas(self):
        """The managers, as rows with id and role. Refused while none leads."""
        return self.ask("cluster", "status")["replicas"]

    def leader(self):
        """The name of the leading manager."""
        return next(f"mgr{row['id']}" for row in self.replicas() if row["role"] == "leader")

    def apply_settings(self, settings):
        self.anantactl("settings", "apply", "-f", "-", stdin=json.dumps(settings))

    def grant_prefixes(self, host, prefixes):
        """Lets a host attach its own VMs, for any tenant."""
        self.anantactl("host", "set", host.name, "--prefixes", ",".join(prefixes), "--tenants", "*")

    def attach(self, vm, port):
        """By all of its addresses. `port` are the options that name its card."""
        for dip in vm.dips:
            self.anantactl("host", "attach", f"host{vm.host_number}", "--name", vm.name, "--dip", dip,
                           *port, "--mac", vm.interface.mac)

    def dips_of(self, vm: topology.Node) -> list[dict]:
        """The VM's rows of `dip list`."""
        return [row for row in self.ask("dip", "list", "--all") if row["vm"] == vm.name]

    def subnets(self, network: str, tenant: str) -> list[str]:
        return list(self.ask("network", "show", network, "--tenant", tenant)["subnets"])

    def list_gateway(self, name: str, url: str) -> None:
        self.anantactl("gateway", "set", name, "--url", url)

    def sign_in_link(self, url: str, *options: str) -> str:
        """A link that signs in to the console once. `options` are those of `anantactl console`."""
        return str(self.ask("console", "--url", url, *options)["link"])

    def bgp_states(self, node, socket):
        """{neighbour: state} of the BIRD of a node; "Established" is the one that one hopes for."""
        lines = _output(namespaces.inside(node.namespace, "birdc", "-r", "-s", socket, "show", "protocols"), self.environment, 5).splitlines()
        columns = [line.split() for line in lines]
        return {words[0]: words[-1] for words in columns if len(words) > 3 and words[1] == "BGP"}


def _output(argv, environment, timeout_s, stdin=""):
    try:
        done = subprocess.run(argv, capture_output=True, text=True, env=environment, timeout=timeout_s, check=False, input=stdin)
    except subprocess.TimeoutExpired as error:
        raise Refused(f"{argv[4]}: no answer in {timeout_s} s") from error
    if done.returncode != 0:
        raise Refused(done.stderr.strip() or done.stdout.strip() or f"{argv[4]}: exit code {done.returncode}")
    return done.stdout
