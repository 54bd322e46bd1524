"""A random history of a site: losses of power and of disks, rollbacks, partitions, and repairs on any side of them.

After each healing the site must have one leader, or `status` must fail on each side and name another. The command that it prints must end the split.
Only contacts.py can excuse a side's silence, and only in a few histories. Such a split must be repaired like any other.
An acknowledged change may be missing only if a command has warned of that, or if a manager that yielded has saved it.
A rollback excuses only the loss of a change that no other disk had, in a log or in the state of a mux, or that only one more of three managers had.
"""

import collections
import contextlib
import functools
import json
import random
import re
import shutil
import time

from contacts import Contacts
from machines import DATA, ROLES, SAFE, Wrong, empty, eventually, sleep

MEETING_S = 8  # for elections, and for the managers to find each other
SPLIT_S = 30
EXCUSED = "history with an excused split"


def is_in_log(vip, folder):
    mark = f"change-{vip.split('.')[3]}-".encode()
    # A running manager renames open segments, and replaces closed ones by a snapshot. This order follows the entries.
    for pattern in ("open-*", "[0-9]*-*", "snapshot-*"):
        for path in folder.glob(pattern):
            with contextlib.suppress(FileNotFoundError):
                if mark in path.read_bytes():
                    return True
    return False


def read_report(machine, leaders, *options):
    """Does `status` there fail and name another leader? Also returns the `cluster keep` commands that it prints."""
    done = machine.run("anantactl", "-o", "json", "--timeout", "2", "status", *options)
    if done.code == 0:
        return False, []
    texts = " ".join(f["text"] for f in (done.json() or {}).get("findings", ()) if f["what"] == "site-split")
    commands = [(machine, *words.split()) for words in re.findall(r"`anantactl cluster keep ([^`]+)`", texts)]
    return bool(commands) and any(other.api in texts for other in leaders if other is not machine), commands


def read_findings(machine):
    return {f["what"]: f["text"] for f in (machine.ask("status") or {}).get("findings", ())}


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
        self.snapshots = {}  # by machine: the folder with its disk, and its record of contacts
        self.has_rolled_back = False
        self.contacts = Contacts(())
        self.excuses = set()
        self.is_parted = False

    def choose(self, machines):
        return self.random.choice(machines) if machines else None

    def managers(self):
        return [machine for machine in self.world.running() if machine.has_manager()]

    def leader_for(self, machine):
        """The only leader that a command on this machine can reach, or None."""
        leaders = [m for m in self.managers() if m.side == machine.side and m.leads()]
        return leaders[0] if len(leaders) == 1 else None

    def changes_on(self, machine):
        return {vip for vip in self.acknowledged if is_in_log(vip, machine.root / DATA)}

    def changes_only_on(self, machine):
        disks = {m: self.changes_on(m) | (m.mux_vips() or set()) for m in self.world.machines}
        return disks.pop(machine).difference(*disks.values())

    def changes_of_bare_majority(self, machine):
        """Three voters do not compare their logs, so they keep a change only while two of them have it."""
        logs = [self.changes_on(m) for m in self.world.machines if m is not machine and m.has_manager()]
        return {vip for vip in self.changes_on(machine) if len(logs) >= 2 and sum(vip in log for log in logs) < 2}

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
        path = f"{SAFE}/{len(self.contacts.backups)}.ananta"
        if machine and self.count("backup", machine.ctl("cluster", "backup", path, "--timeout", "2")):
            self.contacts.back_up(path, self.leader_for(machine))

    # ---- faults ----

    def fault(self, what, machine):
        self.counts[what] += 1
        self.world.tell(f"{what}: {machine.name}")

    def note_loss(self, what, machine):
        """Notes what goes with a manager's data, before that is deleted."""
        self.fault(what, machine)
        self.read_saved_files(machine)
        self.destroyed |= self.changes_on(machine)
        self.destroyed |= self.changes_only_on(machine)
        self.snapshots.pop(machine, None)
        self.lost_managers.add(machine.api)
        self.contacts.erase(machine)

    def destroy(self, what, machine):
        machine.power_off()
        self.note_loss(what, machine)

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

    def lose_machine(self, machine=None):
        if machine := machine or self.choose(self.world.running()):
            self.destroy("loss of a machine", machine)
            machine.wipe()

    def take_snapshot(self, machine=None):
        if machine := machine or self.choose(self.managers()):
            self.fault("snapshot", machine)
            self.snapshots[machine] = (machine.copy_disk(), self.contacts.copy_record(machine))

    def roll_back(self, machine=None):
        if machine := machine or self.choose(list(self.snapshots)):
            disk, record = self.snapshots[machine]
            machine.power_off()
            self.fault("rollback", machine)
            self.read_saved_files(machine)
            at_risk = self.changes_only_on(machine) | self.changes_of_bare_majority(machine)
            machine.put_disk(disk)
            self.destroyed |= at_risk - self.changes_on(machine)
            self.contacts.roll_back(machine, record)
            self.has_rolled_back = True
            machine.power_on()

    def part(self):
        servers = self.world.running()
        self.random.shuffle(servers)
        n_sides = 3 if self.random.random() < 0.15 else 2
        self.part_into([servers.index(m) % n_sides if m in servers else self.random.randrange(n_sides) for m in self.world.machines])

    def part_into(self, sides):
        for machine, side in zip(self.world.machines, sides):
            machine.plug(side)
        self.is_parted = True
        self.counts["partition"] += 1
        self.world.tell("partition: " + " | ".join(" ".join(m.name for m in self.world.machines if m.side == side) for side in sorted(set(sides))))

    # ---- repairs ----

    def note_warning(self, done):
        if "loses any change" in done.err:
            self.warned_of |= self.acknowledged

    def recover(self, machine=None):
        machine = machine or self.choose([m for m in self.managers() if not m.leads()])
        if machine is None:
            return False
        done = machine.ctl("cluster", "recover", "--yes", "--timeout", "10")
        self.contacts.repair(machine)
        self.note_warning(done)
        return self.count("cluster recover", done) and self.change(machine)

    def take_blank(self, side):
        blank = self.choose([machine for machine in self.world.machines if machine.is_blank()])
        if blank:
            self.half_joined.discard(blank.name)
            self.contacts.erase(blank)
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
        self.contacts.repair(machine)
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
            if self.count("join", self.world.join(blank, done.json())):
                self.contacts.join(blank, self.leader_for(blank))
            else:
                self.half_joined.add(blank.name)

    def expel(self, machine=None, name=None):
        machine = machine or self.choose(self.managers())
        if machine and (name := name or self.choose_lost(machine)):
            self.take_out(machine, "expel", name, "--force", "--authority", f"{SAFE}/authority")
            self.contacts.expel(m for m in self.managers() if m.side == machine.side)

    def restore_with(self, machine, command, *options):
        backup = self.choose(list(self.contacts.backups))
        self.contacts.repair(machine)
        if not self.count(command, machine.ctl(*command.split(), backup, "--old-certificates", "keep", *options)):
            return False
        self.warned_of |= self.acknowledged  # going back to the backup is what the command is for
        if machine.leads():  # otherwise the backup went to another machine's manager
            self.contacts.restore(machine, backup)
        return True

    def restore(self, machine=None, name=None):
        machine = machine or self.take_blank(self.choose([m.side for m in self.world.machines]))
        if machine is None:
            return False
        name = name or self.random.choice((machine.name, "server1"))
        options = ("--name", name, "--yes", "--authority", f"{SAFE}/authority", "--address", machine.address, "--timeout", "10", *ROLES)
        return self.restore_with(machine, "init --restore", *options) and self.change(machine)

    def restore_in_place(self):
        if machine := self.choose([m for m in self.managers() if not (m.root / DATA / "metadata1").exists()]):
            self.restore_with(machine, "cluster restore", "--timeout", "3")

    def rejoin(self):
        if machine := self.choose([m for m in self.managers() if (m.manager() or {}).get("member") not in ("yes", "standby")]):
            self.contacts.erase(machine)
            if self.count("rejoin", machine.ctl("rejoin", "--yes", "--timeout", "10")):
                self.contacts.join(machine, self.leader_for(machine))

    # ---- healing ----

    def excuse_silence(self, leader, leaders):
        excuse = self.contacts.excuse(leader, leaders, self.managers())
        if excuse is None:
            raise Wrong(f"{', '.join(m.name for m in leaders)} lead, and after {SPLIT_S} s status on {leader.name} names no other")
        self.world.tell(f"{leader.name} need not report the split: {excuse}")
        if not self.excuses:
            self.counts[EXCUSED] += 1
        if excuse not in self.excuses:
            self.counts[f"{EXCUSED}: {excuse}"] += 1
        self.excuses.add(excuse)

    def await_reports(self):
        """Returns the leaders and the commands that they print. Even a side with an excuse gets the full time."""
        end = time.monotonic() + SPLIT_S
        while len(leaders := self.world.leaders()) > 1:
            reports = {leader: read_report(leader, leaders) for leader in leaders}
            silent = [leader for leader, (names_other, _) in reports.items() if not names_other]
            if not silent or time.monotonic() > end:
                for leader in silent:
                    self.excuse_silence(leader, leaders)
                return leaders, [command for _, commands in reports.values() for command in commands]
            sleep(0.5)
        return leaders, []

    def name_both(self, leader, other):
        """The operator supplies the addresses that the sides lack. Returns the commands that `status` then prints."""
        names_other, commands = read_report(leader, [other], "--managers", f"{leader.api},{other.api}")
        if not names_other and not self.contacts.may_distrust(leader, other):
            raise Wrong(f"status asks both {leader.name} and {other.name}, and reports no split")
        return commands

    def machine_at(self, api):
        return next(m for m in self.world.machines if m.api == api)

    def keep(self, leaders, machine, api, *options):
        """Returns the machine that the command tells the operator to reset, if any."""
        done = machine.ctl("cluster", "keep", api, *options, "--yes", "--timeout", "2")
        keeper = self.machine_at(api)
        if done.code == 0 and len(leaders) == 2 and keeper in leaders:  # a third side could still prevail
            eventually(keeper.leads, f"{keeper.name} leads after `cluster keep`")
        if self.count("cluster keep", done) or "`anantactl reset`" not in done.err:
            return None
        untrusted = self.machine_at(re.search(r"the manager at (\S+) does not yield", done.err)[1])
        if not self.contacts.may_distrust(machine, untrusted):
            raise Wrong(f"{untrusted.name} does not yield to {machine.name}, although neither has taken part in an expulsion")
        return untrusted

    def remove_missing_managers(self, machine):
        """`reset` demands that if the machine's side would lose its majority."""
        members = [row for row in machine.ask("cluster", "status")["replicas"] if row["member"] != "no"]
        missing = [row["id"] for row in members if row["role"] not in ("leader", "follower")]
        if not missing:
            raise Wrong(f"`reset` fails on {machine.name}, although all its managers answer")
        self.contacts.repair(machine)
        for number in missing:
            machine.must_ctl("cluster", "remove", number)

    def reset(self, machine):
        self.note_loss("reset of an untrusted machine", machine)
        if machine.ctl("reset", "--yes", "--timeout", "3").code != 0:
            self.remove_missing_managers(machine)
            machine.must_ctl("reset", "--yes", "--timeout", "3")
        machine.power_off()
        machine.wipe()

    def check_served(self, served, leader):
        """No earlier warning covers a change that a side still served during the split."""
        for machine in self.world.machines:
            self.read_saved_files(machine)
        kept = self.saved | (leader.vips() or set())
        for machine, vips in served.items():
            if lost := (vips & self.acknowledged) - kept:
                raise Wrong(f"{machine.name} served {min(lost)} during the split, and the repair has neither kept nor saved it")

    def end_split(self):
        served = collections.defaultdict(set)
        for _ in range(2 * len(self.world.machines)):
            leaders, commands = self.await_reports()
            if len(leaders) <= 1:
                if served and leaders:
                    self.check_served(served, leaders[0])
                return
            self.counts["split that an operator decides"] += 1
            for leader in leaders:
                served[leader] |= leader.vips() or set()
            commands = commands or self.name_both(*leaders[:2])
            untrusted = self.keep(leaders, *self.random.choice(commands)) if commands else leaders[1]
            if untrusted:
                self.reset(untrusted)
                served.pop(untrusted, None)
            sleep(MEETING_S / 2)
        raise Wrong("`cluster keep` does not end the split")

    def end_split_of_pair(self):
        """A voter and its standby have different changes. There is only one leader, but both must report that."""
        for leader in self.world.leaders() if self.has_rolled_back else ():
            _, commands = read_report(leader, ())
            others = [m for m in (self.machine_at(command[1]) for command in commands) if m is not leader]
            if not others:
                continue
            if not self.contacts.may_distrust(leader, others[0]):
                eventually(lambda: read_report(others[0], [leader])[0] or not read_report(leader, others)[0], "both sides report the split")
            self.counts["split after a rollback that an operator decides"] += 1
            if untrusted := self.keep((), *self.random.choice(commands)):
                self.reset(untrusted)
            sleep(MEETING_S)

    def release_newer_nodes(self, leader):
        """The warning of `status` covers only the changes that the muxes have kept."""
        if "anantactl cluster reset-nodes --yes" not in read_findings(leader).get("rolled-back", ""):
            return
        if not self.has_rolled_back and not self.lost_managers:
            raise Wrong("status reports a rollback, although no manager has lost any data")
        for machine in self.world.running():
            self.warned_of |= machine.mux_vips() or set()
        self.count("cluster reset-nodes", leader.must_ctl("cluster", "reset-nodes", "--yes"))

    def heal(self):
        self.world.tell("the network is whole")
        self.counts["healing"] += 1
        self.is_parted = False
        for machine in self.world.machines:
            machine.plug(0)
        sleep(MEETING_S)
        self.end_split()
        self.end_split_of_pair()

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
        for path in [*machine.root.glob(f"{DATA}/yielded.ananta*"), *machine.root.glob(f"var/backups/*/{DATA}/yielded.ananta*")]:
            if path.suffix == ".new":
                continue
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
        return self.contacts.has_expelled or any(api in path.read_text() for api in self.lost_managers for path in files)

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

    def weights(self):
        weights = {self.change: 4, self.back_up: 1, self.lose_power: 3, self.boot: 2, self.reboot: 1, self.lose_data: 1.5, self.lose_machine: 0.7,
                   self.recover: 4, self.remove: 1.5, self.replace: 2.5, self.expel: 0.3, self.restore: 2, self.restore_in_place: 1, self.rejoin: 1.5,
                   self.take_snapshot: 1, self.roll_back: 3}
        weights[self.heal if self.is_parted else self.part] = 1.5 if self.is_parted else 10
        return weights

    def step(self):
        weights = self.weights()
        self.random.choices(list(weights), list(weights.values()))[0]()
        sleep(self.random.choice((0, 0, 0.3, 2)))

    def run(self):
        self.begin(self.random.choice((1, 2, 2, 2, 3, 3, 3)))
        self.take_snapshot()
        for _ in range(self.random.randint(4, 10)):
            self.step()
        self.finish()

    def begin(self, n_servers):
        founders = self.world.begin(n_servers)
        self.contacts = Contacts(founders)
        eventually(lambda: self.change(founders[0]), "the new site takes a change")
        self.back_up(founders[0])

    def finish(self):
        for machine in self.world.machines:
            if not machine.is_on and not machine.is_blank():
                self.fault("boot", machine)
                machine.power_on()
        self.heal()
        leader = self.find_leader()
        self.release_newer_nodes(leader)
        eventually(lambda: self.change(leader), "the healed site takes a change")
        vips = leader.vips()
        self.check_muxes(leader, vips)
        self.check_changes(vips)
        if not self.has_rolled_back and any("taking-over" in machine.journal() for machine in self.world.machines):
            raise Wrong("a standby has taken over, although nothing was rolled back")
        if len(self.world.leaders()) != 1:
            raise Wrong("the site had one leader, and has another number of them at the end")


def check_ceiling(n_histories, counts):
    ceiling = 2 + n_histories // 50
    if counts[EXCUSED] > ceiling:
        raise Wrong(f"{counts[EXCUSED]} of {n_histories} histories have an excused split, and at most {ceiling} may")


def cases(world, seeds, counts: collections.Counter):
    for seed in seeds:
        yield f"history {seed}", History(world, seed, counts).run
    world.story = []
    yield "the ceiling on excuses", functools.partial(check_ceiling, len(seeds), counts)
