"""Long repairs that are interrupted at each step, and then run again.

A step is a durable write of any program: a file, or an entry of a manager's log. Just before it, either the command is killed, or the leader is.
"""

import functools
import itertools
import json
import os
import random

from machines import BIN, DATA, ROLES, SAFE, Wrong, empty, eventually, sleep

RESTART_S = 0.25  # until systemd has started a killed manager again
AUTHORITY = ("--authority", f"{SAFE}/authority")


def require(is_true, what):
    if not is_true:
        raise Wrong(f"it is not true that {what}")


def wait_until_well(machine, n_managers):
    def is_well():
        status = machine.ask("status")
        return status and status["well"] and status["managers"]["members"] == n_managers

    try:
        eventually(is_well, f"the site is well, with {n_managers} managers")
    except Wrong as wrong:
        raise Wrong(f"{wrong}: {machine.run('anantactl', 'status').out}") from None


def issuer_of(machine):
    return (machine.root / "etc/ananta/issuer/ca.key").read_text()


def check_new_issuer(servers, old_issuer):
    lists = {(m.root / f"etc/ananta/{role}-tls/ca.crt").read_text() for m in servers for role in ("manager", "mux")}
    require(len({issuer_of(m) for m in servers} - {old_issuer}) == 1 and old_issuer not in map(issuer_of, servers), "all managers have one new issuer")
    require(len(lists) == 1 and "ananta-outgoing" not in min(lists) and "ananta-issuer" in min(lists), "all programs refuse the old issuer")
    require(all(row["state"] != "active" for row in servers[0].ask("token", "list")), "the tokens are revoked")
    require(servers[0].ask("cluster", "status")["replicas"][0]["counters"]["key_steps_left"] == 0, "the cluster's keys are replaced")
    wait_until_well(servers[0], len(servers))


# Each repair prepares a site, and returns the machine and the words of its command, and a check of the outcome.

def rotate(world, *options):
    servers = world.begin(3)
    wait_until_well(servers[0], 3)
    servers[0].must_ctl("token", "create")
    old_issuer = issuer_of(servers[0])
    return servers[0], ("pki", "rotate", "--yes", *options), lambda _: check_new_issuer(servers, old_issuer)


def expel(world, by_address):
    first, second, third = world.begin(3)
    wait_until_well(first, 3)
    first.must_ctl("token", "create")
    old_issuer = issuer_of(first)

    def check(_):
        check_new_issuer([first, second], old_issuer)
        revoked = {row["identity"] for row in first.ask("pki", "list") if row["state"] == "revoked"}
        require({"manager/3", "mux/server3", "operator/root.server3"} <= revoked, f"its identities are revoked: {revoked}")
        require("ananta-issuer" in (world.safe / "authority/ca.crt").read_text(), "the CA's directory names the issuer")

    return first, ("server", "expel", third.address if by_address else third.name, "--yes", *AUTHORITY), check


def replace(world, n_servers):
    first, second, *_ = world.begin(n_servers)
    wait_until_well(first, n_servers)
    first.power_off()

    def check(done):
        world.machines[3].power_on()
        require(world.join(world.machines[3], done.json()).code == 0, "the printed token works")
        wait_until_well(second, n_servers)

    def is_noticed():
        status = second.ask("status")
        return status and any(f["what"] == "mux-down" or "cluster recover" in f["text"] for f in status["findings"])

    eventually(is_noticed, "the others notice the loss")
    return second, ("server", "replace", first.name, "--yes", "-o", "json", *ROLES), check


def recover(world):
    first, second = world.begin(2)
    wait_until_well(first, 2)
    first.must_ctl("pool", "create", "before", "198.51.100.0/28")
    eventually(lambda: second.manager()["version"] == first.manager()["version"], "the standby, for which no change waits, has the change")
    first.power_off()

    def check(_):
        second.must_ctl("pool", "show", "before")
        first.power_on()
        eventually((first.root / DATA / "yielded.ananta").exists, "the old manager yields")
        first.must_ctl("rejoin", "--yes")
        wait_until_well(first, 2)

    require(second.ctl("cluster", "recover", "--dry-run").code == 4, "a dry run finds something to recover")
    return second, ("cluster", "recover", "--yes"), check


def recover_of_five(world):
    """Neither survivor has applied anything since its restart, so only their logs tell which one has the last change."""
    first, behind, ahead, *_ = world.begin(5)
    wait_until_well(first, 5)
    behind.power_off()
    eventually(lambda: first.ctl("pool", "create", "before", "198.51.100.0/28").code == 0, "the site takes a change")
    eventually(lambda: ahead.manager()["version"] == first.manager()["version"], "the third manager has the change")
    world.switch_off()
    for machine in (behind, ahead):
        machine.power_on()
    refusal = behind.ctl("cluster", "recover", "--yes")
    require(refusal.code == 1 and "manager 3 has newer changes" in refusal.err, "the manager with the shorter log refuses")
    return ahead, ("cluster", "recover", "--yes"), lambda _: ahead.must_ctl("pool", "show", "before")


def rejoin(world):
    first, second, _ = world.begin(3)
    wait_until_well(first, 3)
    first.power_off()
    empty(first.root / DATA)
    first.power_on()
    eventually(lambda: "anantactl rejoin" in second.run("anantactl", "status").out, "status names the repair")
    return first, ("rejoin", "--yes"), lambda _: wait_until_well(first, 3)


def renew_ca(world):
    first, *_ = world.begin(3)
    wait_until_well(first, 3)
    for _ in range(12):  # within the grace of the muxes' certificates
        world.skip(305 * 86400)
        sleep(3)
    return first, ("init", "--yes"), lambda _: wait_until_well(first, 3)


def restore(world):
    first, second = world.begin(2)
    second.power_off()  # its manager has run for only a moment since it joined
    first.must_ctl("pool", "create", "before", "198.51.100.0/28")
    first.must_ctl("cluster", "backup", f"{SAFE}/site.ananta")
    world.switch_off()
    new = world.machines[3]
    new.power_on()

    def check(_):
        new.must_ctl("pool", "show", "before")
        second.power_on()
        wait_until_well(second, 1)

    return new, ("init", "--yes", "--restore", f"{SAFE}/site.ananta", *AUTHORITY, "--address", new.address, "--name", "server1", *ROLES,
                 "--old-certificates", "keep"), check


def upgrade(world):
    first, _ = world.begin(2)
    wait_until_well(first, 2)
    world.install("ananta-manager", BIN / "ananta-manager")
    world.install("ananta-mux", BIN / "ananta-subscriber")

    def check(_):
        for unit in ("ananta-manager", "ananta-mux"):
            require(os.readlink(f"/proc/{first.pid(unit)}/exe") == str(world.programs / unit), f"{unit} runs the new program")
        wait_until_well(first, 2)

    old = first.pid("ananta-manager")
    require(first.ctl("upgrade", "--dry-run").code == 4 and first.pid("ananta-manager") == old, "a dry run finds something to upgrade, and restarts nothing")
    return first, ("upgrade", "--yes"), check


def apply(world):
    """A VIP in a new network takes two commits, since only the managers can give the subnet its block."""
    first, *_ = world.begin(3)
    wait_until_well(first, 3)
    endpoint = {"name": "web", "protocol": "tcp", "port": 80, "dips": [{"dip": "10.0.0.5", "port": 80}]}
    documents = {"settings": {"networks": {"prefixes": ["100.64.0.0/16"]}}, "networks": [{"network": "lan", "tenant": "t", "subnets": ["10.0.0.0/24"]}],
                 "vips": [{"vip": "203.0.113.1", "tenant": "t", "in": "lan", "endpoints": [endpoint]}]}
    (world.safe / "documents.json").write_text(json.dumps(documents))
    words = ("apply", "-f", f"{SAFE}/documents.json")
    return first, words, lambda _: require(first.vips() == {"203.0.113.1"} and first.ctl(*words, "--dry-run").code == 0, "the documents are applied")


REPAIRS = {
    "pki-rotate": rotate,
    "pki-rotate-ca": lambda world: rotate(world, "--new-ca"),
    "expel": lambda world: expel(world, False),
    "expel-by-address": lambda world: expel(world, True),
    "replace-of-two": lambda world: replace(world, 2),
    "replace-of-three": lambda world: replace(world, 3),
    "recover": recover,
    "recover-of-five": recover_of_five,
    "rejoin": rejoin,
    "renew-ca": renew_ca,
    "restore": restore,
    "upgrade": upgrade,
    "apply": apply,
}
VICTIMS = ("command", "leader")
LEADERLESS = ("replace-of-two", "recover", "recover-of-five", "renew-ca", "restore")  # these begin without a leader that could be killed


def interrupt(world, repair, victim, write, counts, ended):
    machine, words, check = REPAIRS[repair](world)
    leader = next(iter(eventually(world.leaders, "a manager leads"))) if victim == "leader" else None
    command = machine.start("sh", "-c", 'read -r _; exec anantactl "$@"', "sh", *words)  # waits until the plan is in place
    world.plan_interruption(write, -command.pid if victim == "command" else leader.pid("ananta-manager"))
    done = machine.finish(command, "\n")
    if not world.end_interruption():
        ended.append(write)
    world.tell(f"{machine.name}$ anantactl {' '.join(words)}  -> {done.code} {done.err[-300:]!r}")
    counts[f"{repair}: {'interrupted' if done.code else 'finished at once'}"] += 1
    if done.code != 0 and ended:
        raise Wrong(f"the command fails without an interruption: {done.err}")
    if victim == "leader":
        sleep(RESTART_S)  # a new issuer is rightly refused while a manager is down
    check(done if done.code == 0 else machine.must_ctl(*words))


def case_of(world, repair, victim, write, counts, ended):
    return f"{repair}, {victim} killed at write {write}", functools.partial(interrupt, world, repair, victim, write, counts, ended)


def cases(world, names, victims, steps, counts):
    """Takes one of the steps after the other, until the command has ended before it."""
    for repair, victim in itertools.product(names or REPAIRS, victims):
        if victim == "leader" and repair in LEADERLESS:
            continue
        ended = []
        for write in itertools.takewhile(lambda _, ended=ended: not ended, itertools.count(*steps)):
            yield case_of(world, repair, victim, write, counts, ended)


def sample(world, names, seed, counts):
    """The repairs have between a few steps and over a hundred, so early steps are the likelier ones."""
    chance = random.Random(seed)
    for repair in names or REPAIRS:
        victim = "command" if repair in LEADERLESS else chance.choice(VICTIMS)
        yield case_of(world, repair, victim, int(100 ** chance.random()), counts, [])
