"""Released command lines: each is run as it stands in commands.txt, without a manager to ask, and must end as it did.

A line is an exit code and a command line, in which words in capitals stand for values: "3 anantactl vip apply -f FILE --wait=SECONDS". So it says
that there is such a command, which options and operands it takes, which it does without, and what its exit code means.
"""

import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

PROGRAMS = ("anantactl", "ananta-manager", "ananta-mux", "ananta-agent", "ananta-gateway", "ananta-kubernetes")
AT_ONCE = 24  # most of their time they wait for a manager
TIMEOUT_S = 60
VALUES = {
    "A:P,B:P,...": "127.0.0.1:1,127.0.0.1:2", "ADDRESS": "10.1.1.11", "ADDRESS:PORT": "10.0.0.14:7400", "DIP": "10.1.1.11", "HOST": "host1", "ID": "4",
    "MAC": "02:a0:05:01:01:00", "MUX": "mux1", "N": "7", "NAME": "mux1", "NOUN": "vip", "PATH": "/nonexistent/agent.sock", "ROLE/NAME": "mux/mux1",
    "SECONDS": "1", "TEXT": "mux1", "TIME": "2026-12-22T17:26:20Z", "VERB": "apply", "VIP": "203.0.113.10", "VIP:PORT": "203.0.113.10:1064",
    "VM": "vm1-1", "WHAT": "police",
    "ADDRESS/LENGTH": "10.1.1.1/24", "ADDRESS[,ADDRESS]": "10.0.0.14,2001:db8::14", "BYTES": "128", "CLIENT[:PORT]": "198.51.100.11:4000",
    "NAME,...": "web,db", "PREFIX,...": "10.1.1.0/24,2001:db8:1::/64", "PROTOCOL": "udp", "ROLE[/NAME]": "operator/check",
    "TENANT/NAME": "shop/web", "VERB,...": "read,apply", "VIP[:PORT]": "203.0.113.10:80",
    "ADDRESSES": "203.0.113.128/27", "DURATION": "1h", "HOW": "segment", "INTERFACE|PCI": "eth0", "KEY=VALUE": "walls.dips=closed",
    "KEY=VALUE,...": "env=prod,app=web", "LABELS": "env=prod", "MANAGER": "127.0.0.1:1", "NODE": "node1", "PORT[/udp],...": "80,53/udp",
    "ROLE": "viewer", "ROLES": "mux,agent", "SERVER[:PORT],...": "10.1.1.11:8080,10.1.2.11", "TOKEN": "ci", "TYPE[:PORT][/PATH]": "http:8080/healthz",
    "RUN-DIR": "/nonexistent/run", "SECRET-DIR": "/nonexistent/secret", "STATE-DIR": "/nonexistent/state", "URL": "https://lb.example.org:8443",
    "ADDRESS,...": "192.0.2.53,2001:db8::53", "ADDRESSES,...": "192.0.2.240/28,2001:db8::f0/124", "DIP[:PORT]": "10.1.1.11:8080", "LABEL,...": "env=prod",
    "PORT[:TARGET][/udp],...": "80,53/udp", "ROLE,...": "mux,agent", "SERVER": "server2", "VM,...": "vm1-1,vm2-1", "ADDRESS[:PORT]": "127.0.0.1:9100",
    "SUBNET": "172.20.0.0/24", "DIRECTORY": "/nonexistent/resolver",
    "COMMUNITY,...": "64512:7,64512:8:9", "LIST": "10.0.0.0/24", "N,...": "64512,64513", "NIC[,NIC]": "eth1,eth2", "PEER,...": "router1,10.0.0.2",
    "SCRIPT": "/nonexistent/check", "SOFTWARE": "frr",
}
# By the first word of a command. The others take a VIP.
KINDS_OF_FILES = {"settings": "settings", "group": "group", "network": "network", "pool": "pool", "doctor": "manager", "report": "manager"}
ENDLESS = ("--listen", "--watch")  # these go on without a manager; lab tests have them
# These use the site of the machine that they run on, so their lines end with --help, which still refuses an unknown option.
OF_THE_MACHINE = ("anantactl init", "anantactl join", "anantactl reset", "anantactl kubernetes join", "anantactl kubernetes follow",
                  "anantactl kubernetes leave", "anantactl context create", "anantactl upgrade", "anantactl cluster recover",
                  "anantactl server replace", "anantactl server remove", "anantactl server expel", "anantactl probe serve",
                  "anantactl pki rotate", "anantactl kubernetes clean", "anantactl kubernetes plan", "anantactl rejoin",
                  "anantactl resolver enable", "anantactl resolver disable", "anantactl resolver run")
PLACEHOLDER = re.compile("|".join(sorted(map(re.escape, [*VALUES, "DIR", "FILE"]), key=len, reverse=True)))


class Runner:
    """Runs command lines of the programs in a directory; files that these name are those of a release."""

    def __init__(self, binaries, release):
        self.binaries = binaries
        self.release = release
        self.scratch = tempfile.TemporaryDirectory()
        self.authority = f"{self.scratch.name}/authority"
        names = ["--ca-names", "2001:db8::/32"]  # the changelog's step for a gateway at a public address
        for words in (["pki", "init", self.authority, *names], ["pki", "issue", "operator/check", "--authority", self.authority]):
            subprocess.run([f"{binaries}/anantactl", *words], check=True, capture_output=True)
        self.environment = {**os.environ, "ANANTA_TLS": f"{self.authority}/operator-check", "ANANTA_MANAGERS": "127.0.0.1:1"}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.scratch.cleanup()

    def _argv(self, line, own):
        """`own` is a directory of this run's own."""
        program, *words = line.split()
        authority = shutil.copytree(self.authority, f"{own}/authority") if "--authority" in words else f"{self.authority}/operator-check"
        is_made = words[:2] == ["pki", "init"] or words[:1] == ["export"]
        values = {**VALUES, "DIR": f"{own}/new" if is_made else authority, "FILE": self._file(program, " ".join(words[:2]), own)}
        argv = [f"{self.binaries}/{program}", *(PLACEHOLDER.sub(lambda match: values[match.group()], word) for word in words)]
        return argv[:1] + ["--timeout", "1"] + argv[1:] if program == "anantactl" else argv

    def _file(self, program, command, own):
        if command in ("cluster backup", "metrics FILE", "capture FILE", "report FILE"):
            return f"{own}/new"
        if command in ("cluster restore", "cluster inspect"):
            return f"{self.release}/backup.ananta"
        if command == "pki admit":
            return f"{self.authority}/operator-check/tls.crt"
        if command == "kubernetes values":
            return f"{self.release}/metallb.yaml"
        if command == "router config":
            pathlib.Path(own, "password").write_text("change-me\n", encoding="ascii")
            return f"{own}/password"
        if command == "context import":
            return self.with_certificates(f"{self.release}/config/context-created.json", own)
        kind = program.removeprefix("ananta-") if program != "anantactl" else KINDS_OF_FILES.get(command.partition(" ")[0], "vip")
        return f"{self.release}/config/{kind}.json"

    def with_certificates(self, path, directory):
        """A copy in `directory` of what `context create` printed, with certificates that are valid today."""
        context = json.loads(pathlib.Path(path).read_text(encoding="utf-8"))
        context.update({name: pathlib.Path(self.authority, "operator-check", name).read_text(encoding="ascii") for name in ("ca.crt", "tls.crt", "tls.key")})
        pathlib.Path(directory, "created.json").write_text(json.dumps(context), encoding="utf-8")
        return f"{directory}/created.json"

    def run(self, line):
        """(exit code, what it complained of)."""
        with tempfile.TemporaryDirectory(dir=self.scratch.name) as own:
            if line == "anantactl context show":
                put_context(f"{self.release}/config/context.json", own)
            done = subprocess.run(self._argv(line, own), env={**self.environment, "XDG_CONFIG_HOME": own}, cwd=own, stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, errors="replace", check=False, timeout=TIMEOUT_S)
        return done.returncode, done.stderr.strip()

    def run_all(self, lines):
        with concurrent.futures.ThreadPoolExecutor(max_workers=AT_ONCE) as pool:
            return list(pool.map(self.run, lines))


def put_context(path, home):
    """`home` is XDG_CONFIG_HOME."""
    os.mkdir(f"{home}/ananta")
    shutil.copy(path, f"{home}/ananta/context.json")


def read(path):
    """[(exit code, command line)] of a commands.txt."""
    with open(path, encoding="utf-8") as file:
        rows = (line.split(" ", 1) for line in file.read().splitlines() if line and not line.startswith("#"))
        return [(int(code), line) for code, line in rows]


def is_capture(row):
    """A capture waits longest for a manager, so it starts first. It only writes its file."""
    return row[1].startswith("anantactl capture")


def problems(binaries, release):
    released = sorted(read(f"{release}/commands.txt"), key=is_capture, reverse=True)
    with Runner(binaries, release) as runner:
        for (code, line), (got, complaint) in zip(released, runner.run_all([line for _, line in released])):
            if got != code:
                yield f"{line}: exit code {got}, and was {code}: {complaint}"


# --- for a new release: command lines from what programs say of themselves

WORD = re.compile(r"\[(?:[^\[\]]|\[[^\]]*\])*\]|--?[a-z-]+(?:\[=[A-Z]+\]| [A-Z][^ ]*)?|[^ ]+")


def usages(binaries):
    """"anantactl vip apply -f FILE [--dry-run]", ..: of each command, and of each program with its own options."""
    def help_of(program, *words):
        return subprocess.run([f"{binaries}/{program}", *words, "--help"], capture_output=True, text=True, check=True).stdout

    commands, _, options = help_of("anantactl").partition("\noptions,")
    for name in re.findall(r"^  ([a-z][a-z-]*(?: [a-z][a-z-]*)?)(?= |$)", commands, re.M):
        if name != "help":
            yield "anantactl " + help_of("anantactl", *name.split()).splitlines()[0].removeprefix("usage: anantactl [options] ")
    yield from ("anantactl help", "anantactl help NOUN", "anantactl help NOUN VERB")
    for option in re.findall(r"^  (--?[a-z]+(?: [^ ]+)?)  ", options, re.M):
        yield f"anantactl vip list {option.replace('text|json', 'json')}"
    for program in (*PROGRAMS[1:], "ananta-kubernetes egress"):
        text = help_of(*program.split())
        for option in re.findall(r"^  (--[a-z-]+(?: [A-Z][A-Z:,.]*)?)  ", text, re.M):
            option += "".join(re.findall(rf"^ +{program} {option}( \S+)$", text, re.M))  # only the usage names the value of some
            yield f"{program} {option} --help"


def command_lines(usage):
    """The usage with nothing that may be left out, and with each of those words alone."""
    program, *words = WORD.findall(re.sub(r"(?<=[A-Z])\.\.\.", "", usage))
    needed = [re.sub(r"\|[a-z|]+$", "", word) for word in words if not word.startswith("[")]  # the first choice of "all|holder"
    yield " ".join([program, *needed])
    for word in words:
        if word.startswith("["):
            yield from (" ".join([program, *needed, form]) for form in forms_of(word[1:-1]))


def forms_of(word):
    """"--wait[=SECONDS]" and "--nodes machines|vms" have two each."""
    flag, _, value = word.partition("[=")
    if value:
        return [f"{flag}={value.removesuffix(']')}", flag]
    flag, _, value = word.partition(" ")
    return [f"{flag} {choice}" for choice in value.split("|")] if "|" in value else [word]


def write(binaries, release, older):
    """The release's commands.txt: what its programs name, what of the release before is still read although no help names it, and the lines that the
    file has already. Returns what is missing: commands and options that are in no line that works, since they need other words beside them."""
    lines = [line for usage in usages(binaries) for line in command_lines(usage) if "--help" in line or not any(word in line for word in ENDLESS)]
    named = dict.fromkeys(f"{line} --help" if line.startswith(OF_THE_MACHINE) else line for line in lines)
    paths = [path for path in (f"{older}/commands.txt", f"{release}/commands.txt") if os.path.exists(path)]
    by_hand = [line for path in paths for _, line in read(path) if line not in named]
    lines = {**named, **dict.fromkeys(by_hand)}
    with Runner(binaries, release) as runner:
        codes = [code for code, _ in runner.run_all(lines)]
    with open(f"{release}/commands.txt", "w", encoding="utf-8") as file:
        file.write("# Exit codes and command lines, where no manager can be reached. Words in capitals stand for values.\n")
        file.writelines(f"{code} {line}\n" for code, line in zip(codes, lines) if code != 2 or line in by_hand)
    working = [own_words(line) for code, line in zip(codes, lines) if code != 2]
    return [f"commands.txt: has no line that works with {line}" for line in named if not any(own_words(line) <= words for words in working)]


def own_words(line):
    """Without those that stand for values."""
    return {word.partition("=")[0] for word in line.split() if not word[0].isupper()}
