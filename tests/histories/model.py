"""A random history of a site: losses of power and of disks, partitions, and repairs on any side of them.

After each healing the site must have one leader, or `status` must fail on each side and name another. The command that it prints must end the split.
An acknowledged change may be missing only if a command has warned of that, or if a manager that yielded has saved it.
"""

import collections
import functools
import itertools
import json
import random
import re
import shutil

from machines import DATA, ROLES, SAFE, Wrong, empty, eventually, sleep

MEETING_S = 8  # for elections, and for the managers to find each other
SPLIT_S = 30


class KnownLimit(Exception):
    """The history has reached a limit that docs/internals/histories.md states, and is counted under its name."""


def is_in_log(vip, folder):
    mark = f"change-{vip.split('.')[3]}-".encode()
    return any(mark in path.read_bytes() for path in folder.glob("*-*"))


def knows(leader, machine):
    return machine.api.encode() in (leader.root / DATA / "lineage").read_bytes()


def are_strangers(leaders):
    return not any(knows(leader, other) for leader, other in itertools.permutations(leaders, 2))


def is_isolated(leader, others, world):
    """It has no other side's address, none has its own, and all machines that could introduce them are down."""
    shared = {machine for machine in world.machines if knows(leader, machine) and any(knows(other, machine) for other in others)}
    return all(are_strangers([leader, other]) for other in others) and bool(shared) and not shared & set(world.running())


class History:
    def __init__(self, world, seed, counts):
        self.world = world
        self.random = random.Random(seed)
        self.counts = counts
        self.n_changes = 0
        self.acknowledged = set()  # VIPs
        self.warned_of = set()  # those of them that existed when a command said that changes may be lost
        self.saved = set()  # those that were seen in the file of a manager that yielded
        self.destroyed = set()  # those that were on a disk that was lost, and that its manager therefore cannot save
        self.left_with = collections.defaultdict(set)  # by a removed server's name: those that its remover had, and that it need not save
        self.lost_managers = set()  # their addresses
        self.half_joined = set()  # the names of machines whose `join` failed, and which therefore may never have started a mux
        self.has_expelled = False
        self.has_reset = False
        self.backups = []
        self.is_parted = False

    def choose(self, machines):
        return self.random.choice(machines) if machines else None

    def managers(self):
        return [machine for machine in self.world.running() if machine.has_manager()]

    def changes_on(self, machine):
        return {vip for vip in self.acknowledged if is_in_log(vip, machine.root / DATA)}

    def count(self, what, done):
        self.counts[what if done.code == 0 else f"{what} (refused)"] += 1
        if done.code not in (0, 1, 2, 3):
            raise Wrong(f"{what} has ended with {done.code}: {done.err}")
        return done.code == 0

    # ---- changes and backups ----

    def change(self, machine=None):
        machine = machine or self.choose(self.managers())
        if machine is None:
            return False
        self.n_changes += 1
        vip = f"203.0.113.{self.n_changes}"
        endpoint = {"name": f"change-{self.n_changes}-", "protocol": "tcp", "port": 80, "dips": [{"dip": "10.1.0.1", "port": 80}]}
        done = machine.ctl("vip", "apply", "--timeout", "2", "-f", "-", stdin=json.dumps({"vip": vip, "tenant": "t", "endpoints": [endpoint]}))
        if self.count("change", done):
            self.acknowledged.add(vip)
        return done.code == 0

    def back_up(self, machine=None):
        machine = machine or self.choose(self.managers())
        path = f"{SAFE}/{len(self.backups)}.ananta"
        if machine and self.count("backup", machine.ctl("cluster", "backup", path, "--timeout", "2")):
            self.backups.append(path)

    # ---- faults ----

    def fault(self, what, machine):
        self.counts[what] += 1
        self.world.tell(f"{what}: {machine.name}")

    def destroy(self, what, machine):
        """Switches a machine off before its manager's data is deleted, and notes what goes with that data."""
        self.fault(what, machine)
        self.read_saved_files(machine)
        machine.power_off()
        self.destroyed |= self.changes_on(machine)
        self.lost_managers.add(machine.api)

    def lose_power(self):
        if machine := self.choose(self.world.running()):
            self.fault("loss of power", machine)
            machine.power_off()

    def boot(self):
        if machine := self.choose([m for m in self.world.machines if not m.is_on and not m.is_blank()]):
            self.fault("boot", machine)
            machine.power_on()

    def reboot(self):
        if machine := self.choose(self.world.running()):
            self.fault("reboot", machine)
            machine.power_off()
            machine.power_on()

    def lose_data(self):
        if machine := self.choose(self.managers()):
            self.destroy("loss of a manager's data", machine)
            empty(machine.root / DATA)
            machine.power_on()

    def lose_machine(self):
        if machine := self.choose(self.world.running()):
            self.destroy("loss of a machine", machine)
            machine.wipe()

    def part(self):
        servers = self.world.running()
        self.random.shuffle(servers)
        n_sides = 3 if self.random.random() < 0.15 else 2
        for machine in self.world.machines:
            machine.plug(servers.index(machine) % n_sides if machine in servers else self.random.randrange(n_sides))
        self.is_parted = True
        self.counts["partition"] += 1
        self.world.tell("partition: " + " | ".join(" ".join(m.name for m in self.world.machines if m.side == side) for side in range(n_sides)))

    # ---- repairs ----

    def note_warning(self, done):
        if re.search(r"loses any change|loses the changes", done.err):
            self.warned_of |= self.acknowledged

    def recover(self, machine=None):
        machine = machine or self.choose([m for m in self.managers() if not m.leads()])
        if machine is None:
            return False
        done = machine.ctl("cluster", "recover", "--yes", "--timeout", "10")
        self.note_warning(done)
        return self.count("cluster recover", done) and self.change(machine)

    def take_blank(self, side):
        blank = self.choose([machine for machine in self.world.machines if machine.is_blank()])
        if blank:
            self.half_joined.discard(blank.name)
            blank.power_off()
            blank.side = side
            blank.power_on()
        return blank

    def choose_lost(self, machine):
        """A server that seems lost from there, by its name."""
        lost = self.choose([m for m in self.world.machines if m is not machine and (not m.is_on or m.side != machine.side) and m.journal()])
        return lost and (lost.name if lost.is_blank() else lost.server_name())

    def take_out(self, machine, verb, name, *options):
        done = machine.ctl("server", verb, name, "--yes", "--timeout", "3", *options)
        self.note_warning(done)
        if self.count(f"server {verb}", done):
            self.left_with[name] |= self.changes_on(machine)
        return done

    def remove(self):
        machine = self.choose(self.managers())
        if machine and (name := self.choose_lost(machine)):
            self.take_out(machine, "remove", name)

    def replace(self):
        machine = self.choose(self.managers())
        if machine is None or not (name := self.choose_lost(machine)):
            return
        done = self.take_out(machine, "replace", name, "-o", "json", *ROLES)
        if done.code == 0 and (blank := self.take_blank(machine.side)):
            if not self.count("join", self.world.join(blank, done.json())):
                self.half_joined.add(blank.name)

    def expel(self):
        machine = self.choose(self.managers())
        if machine and (name := self.choose_lost(machine)):
            self.take_out(machine, "expel", name, "--force", "--authority", f"{SAFE}/authority")
            self.has_expelled = True

    def restore(self, machine=None):
        machine = machine or self.take_blank(self.choose([m.side for m in self.world.machines]))
        if machine is None:
            return False
        name = self.random.choice((machine.name, "server1"))
        done = machine.ctl("init", "--yes", "--restore", self.choose(self.backups), "--authority", f"{SAFE}/authority", "--address", machine.address,
                           "--name", name, "--timeout", "10", *ROLES)
        if self.count("init --restore", done):
            self.warned_of |= self.acknowledged  # going back to the backup is what the command is for
        return done.code == 0 and self.change(machine)

    def restore_in_place(self):
        machine = self.choose([m for m in self.managers() if not (m.root / DATA / "metadata1").exists()])
        if machine and self.count("cluster restore", machine.ctl("cluster", "restore", self.choose(self.backups), "--timeout", "3")):
            self.warned_of |= self.acknowledged

    def rejoin(self):
        if machine := self.choose([m for m in self.managers() if (m.manager() or {}).get("member") not in ("yes", "standby")]):
            self.count("rejoin", machine.ctl("rejoin", "--yes", "--timeout", "10"))

    # ---- healing ----

    def check_split(self, leaders):
        """Returns the commands that all sides print, or None while one of them does not.

        After an expulsion, a side hears nothing of one that it distrusts and whose address it has never known, so one report is enough.
        """
        commands = []
        is_silent = is_untrusted = False
        for machine in leaders:
            done = machine.run("anantactl", "-o", "json", "--timeout", "2", "status")
            texts = " ".join(f["text"] for f in (done.json() or {}).get("findings", ()) if f["what"] == "site-split")
            if done.code == 0 or not any(other.api in texts for other in leaders if other is not machine):
                is_silent = True
                continue
            is_untrusted |= self.has_expelled and "refuses the other's certificate" in texts
            commands += [(machine, api) for api in re.findall(r"`anantactl cluster keep (\S+)`", texts)]
        self.counts["split after an expulsion that only one side reports"] += is_silent and is_untrusted
        return commands if is_untrusted or not is_silent else None

    def await_decisions(self):
        def look():
            leaders = self.world.leaders()
            return [None] if len(leaders) <= 1 else self.check_split(leaders)

        try:
            return eventually(look, "there is one leader, or status names another on each side", SPLIT_S)
        except Wrong:
            reports = [machine.run("anantactl", "--timeout", "2", "status").out for machine in self.world.leaders()]
            if self.has_expelled and any("refuses the other's certificate" in report for report in reports):
                raise KnownLimit("split after an expulsion in which status names only managers that have yielded") from None
            leaders = set(self.world.leaders())
            if self.has_reset and are_strangers(leaders):
                raise KnownLimit("split between sides that knew only an untrusted machine, and not each other") from None
            if any(is_isolated(leader, leaders - {leader}, self.world) for leader in leaders):
                raise KnownLimit("split with a side that knows only machines that are down") from None
            raise

    def end_split(self):
        for _ in range(2 * len(self.world.machines)):
            decision = self.random.choice(self.await_decisions())
            if decision is None:
                return
            machine, api = decision
            self.counts["split that an operator decides"] += 1
            done = machine.ctl("cluster", "keep", api, "--yes", "--timeout", "2")
            self.note_warning(done)
            if not self.count("cluster keep", done) and "`anantactl reset`" in done.err:
                self.reset(re.search(r"the manager at (\S+) does not yield", done.err)[1])
            sleep(MEETING_S / 2)
        raise Wrong("`cluster keep` does not end the split")

    def reset(self, api):
        """The sides have expelled each other, so no certificate is good on both."""
        machine = next(m for m in self.world.machines if m.api == api)
        self.destroy("wiping an untrusted machine", machine)
        machine.wipe()
        self.has_reset = True

    def heal(self):
        self.world.tell("the network is whole")
        self.counts["healing"] += 1
        self.is_parted = False
        for machine in self.world.machines:
            machine.plug(0)
        sleep(MEETING_S)
        self.end_split()

    def find_leader(self):
        """Repairs a site that has none, as `status` advises."""
        leaders = self.world.leaders()
        if leaders:
            return leaders[0]
        for machine in self.managers():
            if machine.run("anantactl", "--timeout", "2", "status").code == 0 and not self.world.leaders():
                raise Wrong(f"status on {machine.name} succeeds without a leader")
        if not any(self.recover(machine) for machine in self.managers()) and not self.world.leaders():
            self.counts["restore after the loss of all copies"] += 1
            machine = self.world.machines[0]
            self.destroy("wiping a machine for the restore", machine)
            machine.wipe()
            machine.power_on()
            if not self.restore(machine):
                raise Wrong("the site cannot be restored")
        self.heal()
        return eventually(self.world.leaders, "the repaired site has a leader")[0]

    def read_saved_files(self, machine):
        for path in [*machine.root.glob(f"{DATA}/yielded.ananta"), *machine.root.glob(f"var/backups/*/{DATA}/yielded.ananta")]:
            shutil.copy(path, self.world.safe / "yielded")
            self.saved |= {row["vip"] for row in machine.must("anantactl", "cluster", "inspect", f"{SAFE}/yielded").json()["vips"]}

    def holders_of(self, vip):
        """The managers that have left the site with this change in their logs, and have not left it with those who removed them."""
        folders = [(m, folder) for m in self.world.machines for folder in (m.root / DATA, *m.root.glob(f"var/backups/*/{DATA}"))]
        return [m.name for m, folder in folders
                if (folder / "removed").exists() and is_in_log(vip, folder) and vip not in self.left_with[m.server_name()]]

    def check_changes(self, vips):
        for machine in self.world.machines:
            self.read_saved_files(machine)
        for vip in sorted(self.acknowledged - vips):
            if vip in self.saved:
                self.counts["lost change that a manager has saved"] += 1
            elif holders := self.holders_of(vip):
                raise Wrong(f"the manager of {holders[0]} has yielded without saving {vip}")
            elif vip in self.warned_of:
                self.counts["lost change of which a command has warned"] += 1
            elif vip in self.destroyed:
                self.counts["lost change of a side that lost its disks"] += 1
            else:
                raise Wrong(f"{vip} was acknowledged and is lost, and no command has said so")

    def may_be_stranded(self, machine):
        """An expulsion locks out the machines that it cannot reach, and a lost manager cannot show its muxes the way."""
        files = [machine.root / "etc/ananta/mux.json", *machine.root.glob("etc/ananta/mux-tls/managers")]
        return self.has_expelled or any(api in path.read_text() for api in self.lost_managers for path in files)

    def check_muxes(self, leader, vips):
        def follows_or_is_reported(machine):
            if machine.mux_vips() == vips:
                return "mux that follows the leader"
            if machine.name in self.half_joined and machine.mux_vips() is None:
                return "mux that a failed join has not started"
            findings = leader.ask("status")["findings"] if self.may_be_stranded(machine) else ()
            return any(f["object"] == f"mux {machine.server_name()}" for f in findings) and "stranded mux that status reports"

        muxes = {(row["name"], row["address"]) for row in leader.ask("mux", "list")}
        for machine in self.world.running():
            if (machine.server_name(), machine.address) in muxes:
                self.counts[eventually(functools.partial(follows_or_is_reported, machine), f"the mux of {machine.name} has the leader's VIPs")] += 1

    # ---- the whole ----

    def step(self):
        weights = {self.change: 4, self.back_up: 1, self.lose_power: 3, self.boot: 2, self.reboot: 1, self.lose_data: 1.5, self.lose_machine: 0.7,
                   self.recover: 4, self.remove: 1.5, self.replace: 2.5, self.expel: 0.3, self.restore: 2, self.restore_in_place: 1, self.rejoin: 1.5}
        weights[self.heal if self.is_parted else self.part] = 1.5 if self.is_parted else 10
        self.random.choices(list(weights), list(weights.values()))[0]()
        sleep(self.random.choice((0, 0, 0.3, 2)))

    def run(self):
        try:
            self.play()
        except KnownLimit as limit:
            self.counts[str(limit)] += 1

    def play(self):
        first, *_ = self.world.begin(self.random.choice((1, 2, 2, 2, 3, 3, 3)))
        eventually(lambda: self.change(first), "the new site takes a change")
        self.back_up(first)
        for _ in range(self.random.randint(4, 10)):
            self.step()
        for machine in self.world.machines:
            if not machine.is_on and not machine.is_blank():
                self.fault("boot", machine)
                machine.power_on()
        self.heal()
        leader = self.find_leader()
        eventually(lambda: self.change(leader), "the healed site takes a change")
        vips = leader.vips()
        self.check_muxes(leader, vips)
        self.check_changes(vips)
        if len(self.world.leaders()) != 1:
            raise Wrong("the site had one leader, and has another number of them at the end")


def cases(world, seeds, counts: collections.Counter):
    for seed in seeds:
        yield f"history {seed}", History(world, seed, counts).run
