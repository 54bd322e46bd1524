"""Clocks that jump, disagree or start wrong, and the years in which a site's certificates run out.

Every story ends with the same demands: the site is well and takes changes, no token has gone before its time, and all that the commands say
about certificates and about the past is true.
"""

import datetime
import functools
import itertools
import json
import random
import shutil
import ssl
import subprocess

from machines import eventually, sleep
from repeats import AUTHORITY, require, wait_until_well

MINUTE, HOUR, DAY = 60, 3600, 86400
YEAR = 365 * DAY
SETTLE_S = 5  # two rounds in which the managers compare their clocks


def seconds_of(text):
    return datetime.datetime.fromisoformat(text).timestamp()


class Site:
    def __init__(self, world, n_servers):
        self.world = world
        self.servers = world.begin(n_servers)
        self.first = self.servers[0]
        self.changes = {}  # the true times of each change, by the name of its pool
        self.tokens = {}  # and of each token's end
        self.wait_until_well()
        sleep(SETTLE_S)
        self.create_token(20 * DAY)
        self.change()

    def wait_until_well(self):
        wait_until_well(self.first, len(self.servers))

    def leader(self):
        return eventually(self.world.leaders, "a manager leads")[0]

    def choose(self, who):
        leader = self.leader()
        return {"leader": [leader], "follower": [m for m in self.servers if m is not leader][:1], "all": self.servers}[who]

    def certificates(self):
        return [(m.root / f"etc/ananta/{role}-tls/tls.crt").read_text() for m in self.servers for role in ("manager", "mux")]

    def findings(self, machine, what):
        return {f["object"] for f in machine.ask("status")["findings"] if f["what"] == what}

    def create_token(self, seconds):
        name = f"token{len(self.tokens)}"
        self.first.must_ctl("access", "create", name, "--ttl", f"{seconds}s")
        self.tokens[name] = self.world.now() + seconds

    def change(self, machine=None):
        name, began = f"pool{len(self.changes)}", self.world.now()
        (machine or self.first).must_ctl("pool", "create", name, "198.51.100.0/28")
        (machine or self.first).must_ctl("pool", "delete", name)
        self.changes[name] = (began, self.world.now())

    def pass_time(self, seconds, stride):
        for _ in range(seconds // stride):
            self.world.skip(stride)
            sleep(SETTLE_S)

    def boot(self):
        for machine in self.servers:
            machine.power_on()

    def check_certificates(self):
        """`pki list` shows the certificates that the programs have now, however old their connections are."""
        rows = {(row["identity"], row["until"], row["state"]) for row in self.first.ask("pki", "list")}
        require(all(state == "good" and seconds_of(until) > self.world.now() for _, until, state in rows), f"all certificates are good: {rows}")
        for machine, role in itertools.product(self.servers, ("manager", "mux")):
            identity = f"manager/{machine.number}" if role == "manager" else f"mux/{machine.name}"
            until = end_of(machine.root / f"etc/ananta/{role}-tls/tls.crt")
            require([seconds_of(u) for i, u, _ in rows if i == identity] == [until], f"the list has the present certificate of {identity}: {rows}")

    def check_past(self):
        now = self.world.now()
        listed = {row["name"]: seconds_of(row["expires"]) for row in self.first.ask("access", "list")}
        living = {name: end for name, end in self.tokens.items() if end > now}
        require(listed.keys() == living.keys() and all(abs(listed[n] - living[n]) < 2 for n in living), f"the tokens are {living}, but: {listed}")
        times = [seconds_of(event["time"]) for event in rows_of(self.first, "events")]
        require(times and max(times) <= self.world.now(), "no event lies in the future")
        records = rows_of(self.first, "audit", "--since", "25d")
        for name, (began, ended) in self.changes.items():
            times = [seconds_of(r["time"]) for r in records if r["object"] == name]
            require(began < now - 24 * DAY or len(times) == 2, f"the audit record has both changes of {name}, but: {times}")
            require(all(began - 1 <= t <= ended + 1 for t in times), f"the audit record dates {name} at {began}, but: {times}")

    def check(self):
        self.wait_until_well()
        self.change()
        sleep(SETTLE_S)
        self.check_certificates()
        self.check_past()


def rows_of(machine, *words):
    out = machine.must("anantactl", "-o", "json", *words).out
    return json.loads(out) if out.startswith("[") else [json.loads(line) for line in out.splitlines()]


def end_of(path):
    said = subprocess.run(["openssl", "x509", "-noout", "-enddate", "-in", path], capture_output=True, text=True, check=True).stdout
    return ssl.cert_time_to_seconds(said.strip().removeprefix("notAfter="))


def set_errors(machines, seconds):
    for machine in machines:
        machine.set_clock_error(seconds)


def require_named(site, wrong):
    """A machine with a right clock still makes changes, and its `status` names the other."""
    witness = next((m for m in site.servers if m not in wrong), None)
    if witness is None:
        said = site.first.run("anantactl", "status")
        require(said.code != 0 and "clock" in said.out, f"status speaks of the clock: {said.out}")
        return
    site.change(witness)
    named = {name for name in site.findings(witness, "clock-differs") if name.startswith("manager")}
    require(named == {f"manager {m.number}" for m in wrong}, f"status names the manager with the wrong clock, but it names {named}")


def jump_and_return(site, who, error):
    wrong, before = site.choose(who), site.certificates()
    set_errors(wrong, error)
    sleep(10)
    require_named(site, wrong)
    set_errors(wrong, 0)
    sleep(1)
    require(site.certificates() == before, "nothing was signed")
    return wrong


# ---- stories ----

def jump(site, who, error):
    # In its first hour, a manager follows a jump back to a time after its certificate's signing. The copied site's age depends on the machine's speed.
    if who == "all" and -DAY < error < 0:
        site.pass_time(HOUR, 20 * MINUTE)
    wrong = jump_and_return(site, who, error)
    site.check()
    wrong[0].must("systemctl", "restart", "ananta-manager")
    site.check()


def read_with_wrong_clock(site, error):
    """A client's clock changes neither the state of a token nor the days that a certificate has left."""
    def read():
        return ({row["id"]: row["state"] for row in reader.ask("token", "list")},
                {row["identity"]: row["days_left"] for row in reader.ask("pki", "list")})

    reader = site.choose("follower")[0]
    reader.must_ctl("token", "create", "--ttl", "1h")
    before = read()
    set_errors([reader], error)
    require(read() == before, f"the lists stay {before}, but: {read()}")
    set_errors([reader], 0)
    site.check()


def stay_wrong(site, who, error):
    """The other managers outvote a clock for longer than a manager distrusts a jump."""
    wrong = site.choose(who)
    set_errors(wrong, error)
    site.pass_time(3 * HOUR, 20 * MINUTE)
    require_named(site, wrong)
    set_errors(wrong, 0)
    site.check()


def boot_wrong(site, who, error):
    wrong, before = site.choose(who), site.certificates()
    wrong[0].power_off()
    set_errors(wrong, error)
    wrong[0].power_on()
    sleep(10)
    require_named(site, wrong)
    set_errors(wrong, 0)
    site.check()
    require(site.certificates() == before, "nothing was signed")


def boot_wrong_first(site, error):
    """After a power cut, the server with the wrong clock is up first, and has nobody to ask."""
    site.world.switch_off()
    site.first.set_clock_error(error)
    for machine in site.servers:
        machine.power_on()
        sleep(10)
    require_named(site, [site.first])
    site.first.set_clock_error(0)
    site.check()


def boot_all_wrong(site, error):
    """A clock that is ahead looks like a site that was off. Its token goes, but the site returns, and says what is left."""
    site.world.switch_off()
    set_errors(site.servers, error)
    site.boot()
    sleep(10)
    set_errors(site.servers, 0)
    if error < 0:
        site.check()
        return
    site.wait_until_well()
    site.change()
    sleep(SETTLE_S)
    site.check_certificates()
    require("state-ahead" in [note["what"] for note in site.first.ask("status")["notes"]], "status says that the state is ahead")


def resume(site, seconds, is_restarted):
    """All servers are VMs that were paused, so their clocks jump to the right time."""
    site.world.skip(seconds, is_noticed=False)
    sleep(SETTLE_S)
    for machine in site.servers if is_restarted else ():
        machine.must("systemctl", "restart", "ananta-manager")
        sleep(SETTLE_S)
    site.pass_time(0 if is_restarted else HOUR, 20 * MINUTE)
    site.check()


def stay_off(site, seconds):
    site.world.switch_off()
    site.world.skip(seconds)
    site.boot()
    if seconds > YEAR + 8 * DAY:  # beyond the grace of the muxes
        sleep(SETTLE_S)
        for machine in site.servers:
            eventually(lambda m=machine: m is site.first or end_of(m.root / "etc/ananta/issuer/ca.crt") > site.world.now(), "it has a valid issuer")
            machine.must_ctl("rejoin", "--yes")
    site.check()


def lose_ca(site, repair):
    """Nobody heeds the warnings. One command on one server brings all of them back."""
    last = site.servers[-1]
    site.first.must_ctl("pki", "rotate", "--yes", "--keep-tokens")
    site.pass_time(3600 * DAY, 300 * DAY)
    require(site.findings(site.first, "authority-ends"), "status warns of the CA's end")
    site.pass_time(60 * DAY, 60 * DAY)
    said = last.run("anantactl", "status").out
    require("authority" in said and "clocks.md" in said, f"status names the CA and the repair: {said}")
    if repair == "init":
        site.first.must_ctl("init", "--yes")
    else:
        shutil.rmtree(site.first.root / "etc/ananta/authority")
        refusal = last.ctl("rejoin", "--yes")
        require(refusal.code == 1 and "--authority" in refusal.err, "the repair asks for the CA's key")
        last.must_ctl("rejoin", "--yes", *AUTHORITY)
    site.check()
    wait_until_well(last, len(site.servers))
    newcomer = site.world.machines[len(site.servers)]
    newcomer.power_on()
    require(site.world.join(newcomer, last.ask("token", "create", "--roles", "mux")).code == 0, "a machine joins")
    site.first.must_ctl("pki", "rotate", "--yes", *(() if repair == "init" else AUTHORITY))


def eleven_years(site, stride, seed):
    """The operator first replaces only the issuer when the warning comes, and then the CA."""
    chance = random.Random(seed)
    period = max(stride, 60 * DAY)
    is_replaced = False
    while site.world.skipped < 11 * YEAR:
        site.pass_time(period, stride)
        is_ending = not is_replaced and site.world.skipped > 3560 * DAY
        require(bool(site.findings(site.first, "authority-ends")) == is_ending, "status warns in the CA's last 90 days, and only then")
        if is_ending:
            site.first.must_ctl("pki", "rotate", "--yes", "--keep-tokens")
            site.first.must_ctl("pki", "rotate", "--yes", "--keep-tokens", "--new-ca")
            is_replaced = True
            continue  # until then, the list rightly shows root's last certificate too
        site.create_token(chance.choice((1, 20, 100)) * DAY)
        jump_and_return(site, chance.choice(("leader", "follower", "all")), chance.choice(ERRORS))
        site.check()
    for machine in site.servers:
        wait_until_well(machine, len(site.servers))


ERRORS = [sign * size for size in (10 * MINUTE, 2 * HOUR, 4 * DAY, 30 * DAY, 11 * YEAR) for sign in (1, -1)]
ONE_WRONG = list(itertools.product((2, 3), ("leader", "follower"), ERRORS))
# Each case is a number of servers, and the story's arguments.
STORIES = {
    "jump": (jump, [*ONE_WRONG, *itertools.product((1, 2, 3), ("all",), ERRORS)]),
    "read-wrong": (read_with_wrong_clock, [(2, DAY)]),
    "stay-wrong": (stay_wrong, ONE_WRONG),
    "boot-wrong": (boot_wrong, ONE_WRONG),
    "boot-wrong-first": (boot_wrong_first, list(itertools.product((3,), ERRORS))),
    "boot-all-wrong": (boot_all_wrong, list(itertools.product((1, 3), (2 * HOUR, 30 * DAY, -30 * DAY, -27 * YEAR)))),
    "resume": (resume, list(itertools.product((1, 2, 3), (2 * HOUR, 200 * DAY), (False, True)))),
    "stay-off": (stay_off, list(itertools.product((1, 2, 3), (200 * DAY, 2 * YEAR, 11 * YEAR)))),
    "lose-ca": (lose_ca, list(itertools.product((1, 2, 3), ("init", "rejoin")))),
    "eleven-years": (eleven_years, None),
}


def run_story(world, story, n_servers, *arguments):
    story(Site(world, n_servers), *arguments)


def cases(world, names, is_sample, seed):
    """In strides of three days no certificate ever expires. The sample takes longer ones, and relies on the grace."""
    chance = random.Random(seed)
    if is_sample and not names:
        yield "the leader's clock jumps", functools.partial(run_story, world, jump, 3, "leader", 30 * DAY)
        names = chance.sample(list(STORIES), 2)
    for name in names or STORIES:
        story, rows = STORIES[name]
        rows = rows or [(3, (360 if is_sample else 3) * DAY, seed)]
        for row in [chance.choice(rows)] if is_sample else rows:
            yield f"{name} {' '.join(map(str, row))}", functools.partial(run_story, world, story, *row)
