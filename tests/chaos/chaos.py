"""Chaos in the manner of Jepsen: clients configure and read while managers are killed, stopped, cut off, replaced, and lose disk and clock.

  tests/chaos/run [--seconds N] [--seed N] [--faults NAME,...] [--name PREFIX] [--keep]

Brings up a lab of its own (3 managers, 2 muxes, 3 hosts), and for N seconds (default 60) lets clients apply, read and roll back VIPs, and VMs make
connections that need new SNAT ports, while one fault follows the other. Some writes are conditional, and some change two VIPs in one transaction.
At last the disks of all managers are in trouble together (disks.py), and then the managers lose their power (power.py); neither happens with --faults.
Then everything is healed, and judged: is the history of each VIP linearisable, did the conditions hold, was half a transaction ever seen, do the
acknowledged writes stand, was any port leased twice, are the states of all replicas equal? The seed is printed, and decides which faults come when;
what the clients do in between depends on the machine, too. Exit code 0: all is well.
"""

import argparse
import collections
import json
import math
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.realpath(__file__))
REPOSITORY = os.path.dirname(os.path.dirname(HERE))
sys.path[:0] = [HERE, os.path.join(REPOSITORY, "tests", "lab")]

import disks  # noqa: E402
import history  # noqa: E402
import power  # noqa: E402
from harness import TOOLS, Lab, dip, eventually, processes  # noqa: E402

MANAGERS = ("mgr1", "mgr2", "mgr3")
VMS = ("vm1-1", "vm2-1", "vm3-1")
VIPS = [f"203.0.113.{n}" for n in range(201, 206)]
PAIR = ("203.0.113.206", "203.0.113.207")  # always written together, so they are one register under the first address
SNAT_VIP = "203.0.113.210"
DISKS_VIP = "203.0.113.211"
PEER = "198.51.100.11"
PEER_PORTS = range(7601, 7605)
N_CLIENTS = 3
UNREACHABLE = 3  # anantactl's exit code when it does not know what came of it
OPERATION_S = 20
N_POWER_CUTS = 6


class Operator:
    """anantactl from inside a manager's namespace, without the lab command in between: a few milliseconds each."""

    def __init__(self, lab):
        self.lab = lab
        said = lab.exec("mgr1", "env", "-0").stdout
        self.environment = dict(entry.split("=", 1) for entry in said.split("\0") if "=" in entry)

    def run(self, node, *arguments, stdin="", program="anantactl", timeout_s=OPERATION_S):
        """(exit code, standard output, standard error)."""
        argv = ["ip", "netns", "exec", f"{self.lab.prefix}-{node}", program, *arguments]
        try:
            done = subprocess.run(argv, input=stdin, capture_output=True, text=True, env=self.environment, timeout=timeout_s, check=False)
        except subprocess.TimeoutExpired:
            return UNREACHABLE, "", "no answer"
        return done.returncode, done.stdout, done.stderr


def value_of(shown):
    """What a write wrote, in a VIP as it is shown: the name of its endpoint."""
    return json.loads(shown)["endpoints"][0]["name"]


def document_of(vip, value, vms=VMS[:1], tenant="chaos"):
    return {"vip": vip, "tenant": tenant, "endpoints": [
        {"name": value, "protocol": "tcp", "probe": "none", "port": 80, "dips": [{"dip": dip(vm), "port": 8080, "weight": 1} for vm in vms]}]}


class OwnVip:
    """A VIP that one client alone writes, and rolls back: it must be what it was made last, or what a write of which nobody knows would make it."""

    def __init__(self, client):
        self.client = client
        self.vip = f"203.0.113.{220 + client.number}"
        self.versions = {}  # acknowledged: {version: value}
        self.may_be = {""}
        self.unknown = set()  # of writes of which nobody knows: these may still come to be
        self.n_rollbacks = 0

    def step(self, value):
        if len(self.versions) > 1 and self.client.random.random() < 0.5:
            version = self.client.random.choice(sorted(self.versions)[-8:])  # more are kept
            self.settle(self.versions[version], *self.client.operator.run(self.client.random.choice(MANAGERS), "-o", "json", "vip", "rollback", self.vip,
                                                                          "--to", str(version)))
            self.n_rollbacks += 1
        else:
            self.settle(value, *self.client.operator.run(self.client.random.choice(MANAGERS), "-o", "json", "vip", "apply", "-f", "-",
                                                         stdin=json.dumps(document_of(self.vip, value))))
        self.look()

    def settle(self, value, code, said, complaint):
        if code == 0:
            self.versions[json.loads(said)["version"]] = value
            self.may_be = self.unknown | {value}
        elif code == UNREACHABLE:
            self.unknown = self.unknown | {value}
            self.may_be = self.may_be | {value}
        else:
            self.client.refusals.add(complaint.strip())

    def look(self):
        code, said, complaint = self.client.operator.run(self.client.random.choice(MANAGERS), "-o", "json", "vip", "show", self.vip)
        if code == UNREACHABLE:
            return
        value = value_of(said) if code == 0 else ""
        if value not in self.may_be:
            self.client.problems.append(f"{self.vip}: {value or 'nothing'} is there, not one of {sorted(self.may_be)}: {complaint.strip()}")


class Client(threading.Thread):
    """Applies and reads VIPs, and notes what it saw."""

    def __init__(self, number, operator, seed, over, versions):
        super().__init__(name=f"client{number}")
        self.number = number
        self.operator = operator
        self.random = random.Random(seed * 1000 + number)
        self.over = over
        self.versions = versions  # by VIP, of a recent write of any client
        self.operations = []
        self.refusals = set()
        self.problems = []
        self.own = OwnVip(self)

    def run(self):
        n = 0
        try:
            while not self.over.is_set():
                n += 1
                vip = self.random.choice([*VIPS, PAIR[0]])
                if self.random.random() < 0.2:
                    self.own.step(f"c{self.number}-own{n}")
                elif self.random.random() < 0.5:
                    self.write(vip, f"c{self.number}-{n}")
                elif vip in PAIR:
                    self.read_pair()
                else:
                    self.read(vip)
        except Exception as error:  # the judge must hear of it: a client that died has seen nothing wrong
            self.problems.append(f"{self.name}: {type(error).__name__}: {error}")

    def write(self, vip, value):
        vms = self.random.sample(VMS, self.random.randint(1, len(VMS)))
        replaces = self.versions.get(vip, 0) if vip not in PAIR and self.random.random() < 0.5 else 0
        if vip in PAIR:
            words, document = ["apply"], [document_of(half, value, vms, "pair") for half in PAIR]
        else:
            words, document = ["vip", "apply", *(("--if-version", str(replaces)) if replaces else ())], document_of(vip, value, vms)
        begin = time.monotonic()
        code, said, complaint = self.operator.run(self.random.choice(MANAGERS), "-o", "json", *words, "-f", "-", stdin=json.dumps(document))
        end = time.monotonic()
        if code == 0:
            version = self.versions[vip] = json.loads(said)["version"]
            self.note("write", vip, value, begin, end, history.ACKNOWLEDGED, version, replaces)
        elif code == UNREACHABLE:
            self.note("write", vip, value, begin, math.inf, history.UNKNOWN)
        elif replaces and f"not at {replaces};" in complaint:
            self.note("write", vip, value, begin, end, history.REFUSED, 0, replaces)
        else:
            self.note("write", vip, value, begin, end, history.REFUSED)
            self.refusals.add(re.sub(r"\d+", "N", complaint.strip()))

    def read_pair(self):
        begin = time.monotonic()
        code, said, complaint = self.operator.run(self.random.choice(MANAGERS), "-o", "json", "export", "--tenant", "pair")
        if code == UNREACHABLE:
            return
        assert code == 0, complaint
        values = [document["endpoints"][0]["name"] for document in json.loads(said)["vips"]] or ["", ""]
        if len(values) != len(PAIR) or values[0] != values[1]:
            self.problems.append(f"half a transaction is seen: {values}")
        self.note("read", PAIR[0], values[0], begin, time.monotonic())

    def read(self, vip):
        begin = time.monotonic()
        code, said, complaint = self.operator.run(self.random.choice(MANAGERS), "-o", "json", "vip", "show", vip)
        end = time.monotonic()
        if code == 0:
            self.note("read", vip, value_of(said), begin, end)
        elif code != UNREACHABLE and "not configured" in complaint:
            self.note("read", vip, "", begin, end)
        elif code != UNREACHABLE:
            raise AssertionError(f"vip show: exit code {code}: {complaint}")

    def note(self, *fields):
        self.operations.append(history.Operation(*fields))


class Leases(threading.Thread):
    """VMs that need ever more ports, and a look at the leases each second."""

    def __init__(self, operator, over):
        super().__init__(name="leases")
        self.operator = operator
        self.over = over
        self.problems = []
        self.n_looks = 0
        self.most = 0

    def run(self):
        n = 0
        while not self.over.is_set():
            vm = VMS[n % len(VMS)]
            n += 1
            subprocess.run(["ip", "netns", "exec", f"{self.operator.lab.prefix}-{vm}", "python3", f"{TOOLS}/outbound.py", "tcp", PEER,
                            *map(str, PEER_PORTS), "--connections", "800", "--timeout", "2", "--reset"], capture_output=True, timeout=60, check=False)
            code, said, _ = self.operator.run("mgr1", "-o", "json", "snat", "list", "--vip", SNAT_VIP)
            if code == 0:
                rows = json.loads(said)
                self.n_looks += 1
                self.most = max(self.most, len(rows))
                self.problems += history.double_leases(rows)


class Nemesis:
    """One fault after the other, each healed before the next: so a majority lives nearly always."""

    def __init__(self, lab, seed, only):
        self.lab = lab
        self.only = only
        self.random = random.Random(seed)
        self.counts = collections.Counter()
        self.problems = []
        self.operator = Operator(lab)

    def wait(self, least, most):
        time.sleep(least + self.random.random() * (most - least))

    def one(self):
        faults = (self.kill, self.stop, self.partition, self.hears_nothing, self.says_nothing, self.full_disk, self.broken_disk, self.slow_disk,
                  self.clock, self.kill_all, self.replace)
        fault = self.random.choice([fault for fault in faults if not self.only or fault.__name__ in self.only])
        self.counts[fault.__name__] += 1
        leader = self.lab_leader()
        node = leader if leader is not None and self.random.random() < 0.6 else self.random.choice(MANAGERS)
        fault(node)
        self.wait(0.3, 1.5)
        self.start_the_dead()

    def judge_end(self, node):
        """A manager may end by itself if it cannot write, but it must say so."""
        last_words = self.lab.log_tail(node, 1)
        if not re.search(r"event=stopping .* cannot be written|^ananta-manager: data_dir: ", "".join(last_words)):
            self.problems.append(f"{node} has ended by itself: {last_words}")

    def start_the_dead(self):
        """As systemd would."""
        for node, row in self.lab.status().items():
            if node in MANAGERS and row["programs"][0]["state"] == "dead":
                self.judge_end(node)
                self.lab.start(node)

    def send(self, node, signal_name="KILL"):
        """False: it had ended already. That can happen at any time after a fault of its disk."""
        try:
            self.lab.kill(node, signal_name)
            return True
        except processes.ProcessError:
            self.judge_end(node)
            return False

    def lab_leader(self):
        try:
            return self.lab.leader()
        except (subprocess.SubprocessError, ValueError, KeyError):
            return None

    def kill(self, node):
        self.send(node)
        self.wait(0.3, 2)
        self.lab.start(node)

    def kill_all(self, _):
        for node in MANAGERS:
            self.send(node)
        for node in MANAGERS:
            self.lab.start(node)

    def stop(self, node):
        if self.send(node, "STOP"):
            self.wait(1, 4)
            self.send(node, "CONT")

    def partition(self, node):
        self.lab.partition(node)
        self.wait(1, 4)
        self.lab.heal(node)

    def one_way(self, node, direction):
        table = f"bridge chaos_{node}"
        rule = f'table {table} {{ chain c {{ type filter hook forward priority 0; {direction} "{node}" drop; }}; }}'
        self.lab.exec("fabric", "nft", rule)
        self.wait(1, 4)
        self.lab.exec("fabric", "nft", f"delete table {table}")

    def hears_nothing(self, node):
        self.one_way(node, "oifname")

    def says_nothing(self, node):
        self.one_way(node, "iifname")

    def faults_of(self, node, text):
        path = f"{self.lab.directory}/{node}/faults"
        if not text:
            pathlib.Path(path).unlink(missing_ok=True)
            return
        with open(path + ".new", "w", encoding="ascii") as file:
            file.write(text)
        os.rename(path + ".new", path)

    def disturb(self, node, text, least, most):
        self.faults_of(node, text)
        self.wait(least, most)
        self.faults_of(node, "")
        self.start_the_dead()

    def full_disk(self, node):
        self.disturb(node, "full", 1, 4)

    def broken_disk(self, node):
        self.disturb(node, "broken", 0.5, 2)

    def replace(self, node):
        """Takes a manager out, as if its machine were lost, and a new one in at its place."""
        others = [name for name in MANAGERS if name != node]
        api, raft = (f"10.0.0.1{node.removeprefix('mgr')}:{port}" for port in (7400, 7401))
        rows = eventually(lambda: self.status(others[0]), "the managers answer", 60)
        number = next((row["id"] for row in rows if row["api"] == api), 0)
        eventually(lambda: self.is_out(others, number), f"manager {number} is removed", 60)
        try:
            eventually(lambda: self.lab.status()[node]["programs"][0]["state"] == "dead", "it ends by itself", 30)
        except AssertionError as error:
            self.problems.append(f"manager {number} was removed, and goes on: {error}")
            self.lab.kill(node)
        path = f"{self.lab.directory}/{node}/manager.json"
        with open(path, encoding="utf-8") as file:
            config = json.load(file)
        shutil.rmtree(config["data_dir"])
        new = max(row["id"] for row in rows) + 1
        config["cluster"] = [{"id": new, "api": api, "raft": raft}] + [
            {"id": row["id"], "api": row["api"], "raft": row["raft"]} for row in rows if row["api"] != api]
        config["id"] = new
        authority = f"{self.lab.directory}/authority"
        self.lab.anantactl("pki", "issue", f"manager/{new}", "--authority", authority)
        config["tls"] = f"{authority}/manager-{new}"
        with open(path, "w", encoding="utf-8") as file:
            json.dump(config, file)
        self.lab.start(node)
        adding = ("cluster", "add", str(new), "--api", api, "--raft", raft)
        eventually(lambda: self.operator.run(others[0], *adding)[0] == 0, f"manager {new} is taken in", 60)

    def status(self, node):
        code, said, _ = self.operator.run(node, "-o", "json", "cluster", "status")
        return json.loads(said)["replicas"] if code == 0 else None

    def is_out(self, others, number):
        code, _, complaint = self.operator.run(others[0], "cluster", "remove", str(number))
        return code == 0 or "there is none with number" in complaint

    def slow_disk(self, node):
        self.disturb(node, "slow=150", 1, 4)

    def lose_power(self, supply):
        """The first cut only moves the managers to their own disks. Between two cuts, the cluster takes a change."""
        for n in range(N_POWER_CUTS + 1):
            nodes = MANAGERS if n % 2 == 0 else [self.lab_leader() or MANAGERS[0]]
            for node in nodes:
                self.send(node)
            supply.cut(*nodes)
            for node in nodes:
                self.lab.start(node)
            document = json.dumps(document_of(DISKS_VIP, f"power{n}"))
            eventually(lambda d=document: self.operator.run("mgr1", "vip", "apply", "-f", "-", stdin=d)[0] == 0, "a change after the loss of power", 60)
            self.wait(0.3, 1.5)
        self.counts["lose_power"] += N_POWER_CUTS
        print(f"{supply.n_losses} disks have lost data that was not synced")
        if supply.n_losses == 0:
            self.problems.append("no loss of power has lost anything: this says nothing")

    def clock(self, node):
        self.disturb(node, f"clock={self.random.choice((-86400000, -5000, 5000, 86400000))}", 1, 4)


class Managers:
    """As disks.py wants them."""

    nodes = MANAGERS

    def __init__(self, nemesis):
        self.nemesis = nemesis
        self.leader = nemesis.lab_leader
        self.kill = nemesis.send
        self.start = nemesis.lab.start

    def disturb(self, node, text):
        self.nemesis.faults_of(node, text)

    def fill(self, n):
        return self.nemesis.operator.run("mgr1", str(n), program=built("bin", "ananta-fill"), timeout_s=60)[1]


def replicas_that_agree(lab):
    """The state of the replicas as one, or nothing while they differ."""
    rows = lab.ask("cluster", "status", "--digest")["replicas"]
    states = {tuple(row.get(field) for field in ("term", "applied", "version", "digest")) for row in rows}
    is_whole = len(rows) == len(MANAGERS) and all(row["member"] == "yes" and row.get("digest") for row in rows)
    return states.pop() if len(states) == 1 and is_whole else None


def prepare(lab):
    child = lab.spawn("client1", "python3", f"{TOOLS}/peer_server.py", *PEER_PORTS)
    assert child.stdout.readline() == "ready\n"
    lab.apply({"vip": SNAT_VIP, "tenant": "chaos", "snat": {"dips": [dip(vm) for vm in VMS], "prealloc_ports": 8, "idle_s": 10}})
    lab.wait_announced(SNAT_VIP)


def run(lab, args, supply):
    prepare(lab)
    operator, over = Operator(lab), threading.Event()
    versions = {}
    clients = [Client(n, operator, args.seed, over, versions) for n in range(N_CLIENTS)]
    leases, nemesis = Leases(operator, over), Nemesis(lab, args.seed, args.faults.split(",") if args.faults else [])
    for thread in (*clients, leases):
        thread.start()
    deadline = time.monotonic() + args.seconds
    try:
        while time.monotonic() < deadline:
            nemesis.one()
        if not args.faults:
            nemesis.problems += disks.Disks(operator, Managers(nemesis), DISKS_VIP, nemesis.random).run()
            nemesis.lose_power(supply)
    finally:
        over.set()
        for thread in (*clients, leases):
            thread.join()
    lab.repair()
    eventually(lambda: replicas_that_agree(lab), "the replicas are equal", 60)
    final = {}
    for vip in (*VIPS, PAIR[0]):
        code, said, _ = operator.run("mgr1", "-o", "json", "vip", "show", vip)
        final[vip] = value_of(said) if code == 0 else ""
    rows = json.loads(operator.run("mgr1", "-o", "json", "snat", "list", "--vip", SNAT_VIP)[1])
    operations = [operation for client in clients for operation in client.operations]
    problems = [problem for client in clients for problem in client.problems] + nemesis.problems
    for refusal in sorted(set().union(*(client.refusals for client in clients))):
        print(f"refused: {refusal}")
    problems += history.problems_of(operations) + history.lost_writes(operations, final) + leases.problems + history.double_leases(rows)
    return clients, operations, nemesis, leases, problems


def kind_of(operation):
    if operation.kind == "write" and operation.key in PAIR:
        return "transaction"
    return "conditional write" if operation.replaces else operation.kind


def report(args, clients, operations, nemesis, leases, problems):
    outcomes = collections.Counter((kind_of(operation), operation.outcome) for operation in operations)
    print(f"{len(operations)} operations: " + ", ".join(f"{n} {kind}s {outcome}" for (kind, outcome), n in sorted(outcomes.items())))
    print(f"{sum(nemesis.counts.values())} faults: " + ", ".join(f"{n} {name}" for name, n in sorted(nemesis.counts.items())))
    print(f"{sum(client.own.n_rollbacks for client in clients)} rollbacks")
    print(f"{leases.n_looks} looks at leases, at most {leases.most} at a time")
    if not all(outcomes[(kind, history.ACKNOWLEDGED)] for kind in ("write", "conditional write", "transaction", "read")) or not leases.n_looks:
        problems.append("nothing was written, read or leased: this says nothing")
    for problem in problems:
        print(f"wrong: {problem}")
    if problems:
        path = f"/tmp/ananta-chaos-{args.seed}.txt"
        with open(path, "w", encoding="utf-8") as file:
            file.writelines(operation.text() + "\n" for operation in sorted(operations, key=lambda o: o.begin))
        print(f"the history is in {path}")
    return 1 if problems else 0


def built(*path):
    """A file of the build whose programs the lab runs."""
    binaries = os.environ.get("ANANTA_BIN") or os.path.join(REPOSITORY, "build", "release", "bin")
    return os.path.join(os.path.dirname(os.path.realpath(binaries)), *path)


def main():
    parser = argparse.ArgumentParser(prog="tests/chaos/run", description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--seed", type=int, default=None)
    parser.add_argument("--faults", default="", help="only these, by their names in the report")
    parser.add_argument("--name", default="chaos", help="of the lab")
    parser.add_argument("--keep", action="store_true", help="leave the lab standing")
    args = parser.parse_args()
    args.seed = random.SystemRandom().randrange(1 << 31) if args.seed is None else args.seed
    print(f"seed {args.seed}", flush=True)
    lab = Lab(args.name)
    supply = power.Power(lab)
    try:
        lab.up("--preload", built("lib", "libananta-faults.so"))
        return report(args, *run(lab, args, supply))
    finally:
        lab.reap()
        if not args.keep:
            lab.down()
            supply.end()


if __name__ == "__main__":
    sys.exit(main())
