"""Random command lines of anantactl, from those that a release has recorded."""

import re

import commands
from behaviour.bodies import Bodies
from behaviour.cluster import Command
from behaviour.values import P_BAD, P_OTHER

# Commands and options that are not compared, by the start of the command. The tests of each feature and tests/released/check cover them.
LEFT_OUT = {
    "they use the machine and its files": ("init", "join", "reset", "report", "context", "kubernetes join", "kubernetes leave", "kubernetes ready",
                                           "pki init", "pki issue", "pki delegate", "pki show", "cluster restore", "--agent-socket", "--local",
                                           "upgrade", "cluster recover", "pki rotate", "kubernetes plan", "kubernetes clean", "rejoin",
                                           "resolver enable", "resolver disable", "resolver run", "cluster inspect", "server replace",
                                           "server remove", "server expel", "probe serve", "kubernetes values"),
    "they need packets, or more managers": ("check", "capture", "cluster add", "cluster remove", "cluster transfer", "cluster keep"),
    "they print the program's own text": ("help", "version", "router config", "--version", "--help", "-h"),
    "the test sets them": ("--managers", "--tls", "--timeout", "-o", "--output"),
    "they do not end": ("--follow", "-f"),
}
# Their --wait needs muxes or agents, and there are none.
WAIT_FOR_NODES = ("mux drain", "host drain", "host evacuate", "dip drain", "server drain", "vip create")
ALWAYS = {
    "top": ["--once"],
    "vip create": ["--wait=1"],  # it always waits for a mux, in vain
    "pool create": ["--rest", "7d"],  # the default may end during the test
    "cluster rotate-keys": ["--wait=60"],  # or else it prints how far the managers happen to be
}
# The kinds of values: by command and option or operand, then by option or operand alone. A kind in a list stands for several, with commas.
KINDS = {
    "--tenant": "tenant", "--tenants": ["tenant"], "--dip": "dip", "--vip": "vip", "--name": "vm", "--interface": "interface", "--mac": "mac", "--via": "via",
    "--vhost-user": "socket", "--groups": ["group"], "--egress-pps": "rate", "--egress-bps": "rate", "--dns": ["client"], "--gateway": "router",
    "--prefixes": ["prefix"], "--vip-prefixes": ["vip prefix"], "--outside": "outside", "--outside-ports": "power of two",
    "--max-dips": "quota", "--max-vips": "quota", "--max-endpoints": "quota", "--max-ports": "quota", "--max-groups": "quota", "--max-mb": "quota",
    "--owner": "owner", "--selector": "selector", "--labels": "label", "--pool": "pool", "--announce": "announce", "--probe": "probe",
    "--when-all-down": "when_all_down", "--on-overload": "on_overload", "--port": "service ports", "--protocol": "protocol", "--address": "vip",
    "--ttl": "duration", "--rest": "rest", "--since": "time", "--at": "time", "--wait": "wait", "--uses": "count", "--tail": "count", "--role": "role",
    "--roles": "roles", "--who": "who", "--url": "url", "--object": "text", "host set --address": "host address", "mux set --address": "mux address",
    "DIP": "dip", "HOST": "host", "MUX": "mux", "VM": "vm", "ADDRESSES": "range", "KEY=VALUE": "assignment", "CLIENT[:PORT]": "source",
    "vip NAME": "vip name", "pool NAME": "pool", "mux NAME": "mux", "host NAME": "host", "tenant NAME": "tenant", "gateway NAME": "gateway",
    "access NAME": "token name", "kubernetes NAME": "cluster", "pki ROLE/NAME": "identity", "grant ROLE/NAME": "grantee",
    "--verbs": ["verb"], "--network": "network", "network NAME": "network", "--subnet": ["subnet"], "--between": ["vm"], "--endpoint": "endpoint",
    "--weight": "count", "--overlap": "duration", "--max-networks": "quota", "--max-addresses": "quota", "ADDRESSES,...": "range",
    "--serve": "serve", "--prefer": "preferred", "--sync-group": "sync group", "--on-failover": "on_failover", "--self-source": "self_source",
    "--snat": ["dip"], "--muxes": ["mux"], "--interfaces": ["interface"], "--peers": ["peer"], "--communities": ["community"],
    "pool --announce": "advertisements", "SERVER": "server",
}
# An option with its value, or an operand.
PART = re.compile(r"--?[a-z-]+(?:=\S+| [A-Z0-9]\S*| (?:machines|vms|all|holder|none|keep|close|link-local|vip|bgp))?|\S+")


class CliSteps:
    callers = {"operator/check": 74, "tenant/shop": 10, "tenant/bank": 5, "placer/nova": 4, "viewer/eve": 3, "agent/host9": 2, "tenant/blog": 2}

    def __init__(self, release, description):
        self.description = description
        self.operations = {}  # the parts of each recorded line, by command
        left_out = tuple(f"{words} " for group in LEFT_OUT.values() for words in group)
        for code, line in commands.read(f"{release}/commands.txt"):
            name, rest = re.fullmatch(r"(\S+(?: [a-z][a-z-]*)*)(.*)", line).groups()
            parts = PART.findall(rest)
            is_left_out = f"{name} ".removeprefix("anantactl ").startswith(left_out) or any(is_option_left_out(part, left_out) for part in parts)
            if code != 2 and name.startswith("anantactl ") and not is_left_out:
                self.operations.setdefault(name, []).append(parts)

    def make(self, name, values, caller):
        chance = values.chance
        command = name.removeprefix("anantactl ")
        lines = self.operations[name]
        parts = {option_of(part): part for _ in range(chance.choice([1, 1, 2, 3])) for part in chance.choice(lines)}
        if parts and values.happens(P_BAD / 2):
            del parts[chance.choice(list(parts))]
        if command == "vip check" and "-f" in parts:
            parts.pop("FILE", None)  # both would be the standard input
        if "--vhost-user" in parts and not values.happens(P_OTHER):
            parts.pop("--interface", None)
        if command in WAIT_FOR_NODES:
            parts.pop("--wait", None)
        if "--dip" in parts:
            values.of("dip")  # so that the host and the VM fit it
        words = [word for part in parts.values() for word in words_of(command, part, values)]
        stdin = self.document(command, Bodies(self.description, values)) if "-" in words else ""
        output = [] if command == "metrics" or values.happens(0.1) else ["-o", "json"]
        return Command(name, caller, [*command.split(), *words, *ALWAYS.get(command, []), *output], stdin)

    @staticmethod
    def document(command, bodies):
        makers = {"vip": bodies.vip, "group": bodies.group, "settings": bodies.settings, "network": bodies.network}
        noun = command.split()[0]
        if noun in makers:
            return bodies.as_text(makers[noun]())
        parts = {"vips": lambda: [bodies.vip()], "groups": lambda: [bodies.group()], "settings": bodies.settings}
        return bodies.as_text({name: make() for name, make in parts.items() if bodies.values.happens(0.9 if name == "vips" else 0.25)})


def is_option_left_out(part, left_out):
    """Two of these options have another meaning with a value: -f FILE, and --version N."""
    return f"{part} " in left_out or (f"{part} ".startswith(left_out) and not part.startswith(("-f ", "--version ")))


def option_of(part):
    return re.split("[ =]", part)[0] if part.startswith("-") else part


def words_of(command, part, values):
    if not part.startswith("-"):
        return [value_of(command, part, values)]
    option = option_of(part)
    recorded = part[len(option) + 1:]
    if option == "--wait":  # without a value, the limit is a few seconds
        return [f"--wait={values.fresh('wait')}"]
    if recorded in ("", "machines", "vms"):
        return part.split()
    return [option, value_of(command, option, values)]


def value_of(command, key, values):
    """`key` is an option, or the name of an operand."""
    noun = command.split()[0]
    if key in ("-f", "--file") or (key == "FILE" and command == "vip check"):
        return f"{values.episode.authority}/viewer-former/tls.crt" if noun == "pki" else "-"
    if key in ("FILE", "DIR"):
        return f"output-{values.chance.randrange(10 ** 6)}"
    if key == "--to" and command == "vip create":
        return f"{values.of('dip')}{values.chance.choice(['', ':8080'])}"
    if key == "--to" and command == "vip move":
        return values.of("server")
    if key in ("--to", "--version", "--if-version"):
        return str(values.version(noun))
    if key == "VIP":
        return values.vip_reference()
    if key in ("VIP:PORT", "VIP[:PORT]"):
        return f"{values.vip_reference()}:{values.fresh('snat port' if noun == 'snat' else 'port')}"
    if key == "TENANT/NAME":
        return f"{values.of('tenant')}/{values.of('group')}"
    if command in ("access revoke", "access rotate"):
        return values.alias("TOKEN", "TOKEN_ID")
    if command == "token revoke":
        return values.alias("JOIN", "JOIN_ID")
    if key == "DIP[:PORT]":
        return f"{values.of('dip')}:8080"
    if key.startswith("--") and values.happens(P_BAD / 2):  # as from a variable that is not set
        return ""
    kind = KINDS.get(f"{command} {key}") or KINDS.get(f"{noun} {key}") or KINDS.get(key)
    assert kind, f"anantactl {command} {key}: KINDS has no entry for it"
    return ",".join(values.some(lambda: values.fresh(kind[0]))) if isinstance(kind, list) else str(values.of(kind))
