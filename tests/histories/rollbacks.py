"""Histories in which a server goes back to a snapshot. Each must end with one leader and equal copies.

The random ones have no repairs, whose warnings would excuse the loss of a change.
"""

import functools
import itertools

from machines import BIN, DATA, ROLES, Wrong, eventually, shell, sleep
from model import MEETING_S, History, read_findings, read_report

# ---- steps and demands ----


def change(history, machine):
    eventually(lambda: history.change(machine), f"{machine.name} takes a change")
    sleep(1)


def begin(history, n_servers, machine):
    """A site with a change that the machine's snapshot lacks."""
    history.begin(n_servers)
    await_equal_copies(history)
    history.take_snapshot(machine)
    change(history, machine)


def join(history, leader, machine, roles=ROLES):
    machine.power_on()
    if history.world.join(machine, leader.ask("token", "create", *roles), *roles).code != 0:
        raise Wrong(f"{machine.name} cannot join")
    history.contacts.join(machine, leader)


def reboot(machine):
    machine.power_off()
    machine.power_on()


def stall_copy(copier, *others):
    """The others lose their power just as this manager has dropped its log."""
    eventually(lambda: "history-saved" in copier.journal(), f"{copier.name} drops its log", pause_s=0.001)
    for machine in others:
        machine.power_off()
    eventually(lambda: "restore-needed" in read_findings(copier), "status names the repair")


def is_well(machine):
    """The VIPs have no hosts here, so `status` never succeeds."""
    return not any(f["object"].startswith(("site", "manager", "mux")) for f in machine.ask("status")["findings"])


def await_equal_copies(history):
    def are_equal():
        rows = (history.managers()[0].ask("cluster", "status", "--digest") or {}).get("replicas", ())
        digests = [row.get("digest") for row in rows if row["member"] in ("yes", "standby")]
        return len(digests) == len(history.managers()) and len(set(digests)) == 1 and digests[0] and len(history.world.leaders()) == 1

    eventually(are_equal, "there is one leader, and all managers have the same state")
    eventually(lambda: all(map(is_well, history.managers())), "status finds no fault of a manager or a mux")


def expect_healing(history, leader=None, has_event=True):
    """Nobody helps, and no mux drops a VIP meanwhile."""
    await_equal_copies(history)
    leader = leader or history.world.leaders()[0]
    if not leader.leads() or leader.vips() != history.acknowledged:
        raise Wrong(f"{leader.name} does not lead with all changes")
    if ("manager-rolled-back" in leader.must("anantactl", "events").out) != has_event:
        raise Wrong("no event tells of the rollback" if has_event else "an event tells of a rollback")
    expect_no_dropped_vip(history)


def expect_no_dropped_vip(history):
    for machine in history.world.machines:
        if "drops a VIP" in machine.journal():
            raise Wrong(f"the mux of {machine.name} has dropped a VIP")


def expect_split(history, keeper, other):
    for machine in (keeper, other):
        eventually(lambda machine=machine: read_report(machine, [keeper, other])[0], f"status on {machine.name} reports the split")
    expect_no_dropped_vip(history)
    kept = keeper.mux_vips()
    other.must_ctl("cluster", "keep", keeper.api, "--yes")
    await_equal_copies(history)
    if keeper.vips() != kept:
        raise Wrong(f"the site lacks the history of {keeper.name}")


# ---- fixed histories ----


def voter(history, first, second, *_):
    begin(history, 2, first)
    history.roll_back(first)
    expect_healing(history, second)


def restart_until_it_leads(machine, restart):
    """`cluster status` would wait too long for the other manager."""
    n_before = machine.journal().count("became-leader")
    restart(machine)
    eventually(lambda: machine.journal().count("became-leader") > n_before, "the voter leads", pause_s=0.01)


def hasty_change(history, first, second, *_):
    """The voter returns while the standby is briefly out of reach, and a client is waiting with its change."""
    begin(history, 2, first)
    history.part_into([0, 1, 0, 0, 0])
    restart_until_it_leads(first, history.roll_back)
    if first.ctl("tenant", "set", "hasty", "--max-vips", "1", "--timeout", "0.3").code == 0:
        raise Wrong("the voter takes a change before it has heard its standby")
    history.part_into([0] * 5)
    change(history, first)
    expect_healing(history, second)


def silent_standby(history, first, second, *_):
    begin(history, 2, first)
    second.power_off()
    restart_until_it_leads(first, reboot)
    if not history.change(first):
        raise Wrong("a change fails instead of waiting")
    second.power_on()
    expect_healing(history, first, has_event=False)


def restarted_voter(history, first, second, *_):
    begin(history, 2, first)
    reboot(first)
    change(history, first)
    history.roll_back(first)
    expect_healing(history, second)


def late_standby(history, first, second, *_):
    """The voter's log grows longer than the standby's, but has no change."""
    begin(history, 2, first)
    second.power_off()
    history.roll_back(first)
    eventually(first.leads, "the voter leads without its standby", 3)
    for _ in range(30):
        first.vips()
    second.power_on()
    expect_healing(history, second)


def compacted(history, first, second, *_):
    """The changes are only in Raft's snapshots, which must therefore have the stamps."""
    history.begin(2)  # the site that later histories copy keeps its whole log
    history.world.install("ananta-manager", BIN / "ananta-manager-short-logs")
    try:
        for machine in (first, second):
            reboot(machine)
        for older, newer in ((first, second), (second, first)):
            await_equal_copies(history)
            history.take_snapshot(older)
            change(history, older)
            for _ in range(20):
                older.vips()
            if not any((newer.root / DATA).glob("snapshot-*.meta")):
                raise Wrong("the standby does not compact its log")
            newer.power_off()
            history.roll_back(older)
            newer.power_on()
            expect_healing(history, newer)
    finally:
        history.world.install("ananta-manager", BIN / "ananta-manager")


def both_changed(history, first, second, *_, keeps_voter):
    begin(history, 2, first)
    history.part_into([0, 1, 0, 0, 0])
    history.roll_back(first)
    change(history, first)
    history.part_into([0] * 5)
    expect_split(history, *((first, second) if keeps_voter else (second, first)))


def no_change_missing(history, first, second, *_):
    begin(history, 2, first)
    history.take_snapshot(first)
    reboot(first)
    await_equal_copies(history)
    second.power_off()
    history.roll_back(first)
    change(history, first)
    second.power_on()
    expect_healing(history, first)


def with_memory(history, first, second, twin, *_):
    """A twin lives the time that is undone, so the first server's processes go on without a start.

    After `reset-nodes` the voter keeps asking its standby, so it always remembers a recent comparison.
    """
    begin(history, 2, first)
    first.must_ctl("cluster", "reset-nodes", "--yes")
    sleep(2)
    first.plug(1)
    twin.put_disk(first.copy_disk())
    try:
        twin.take_addresses_of(first)
        twin.power_on()
        change(history, twin)
        eventually(lambda: history.changes_on(second) == history.acknowledged == second.mux_vips(), "the second server has the change")
    finally:
        twin.power_off()
        twin.wipe()
        twin.take_addresses_of(twin)
    history.has_rolled_back = True
    first.plug(0)
    expect_healing(history, second)


def standby(history, first, second, *_):
    begin(history, 2, second)
    history.roll_back(second)
    expect_healing(history, first, has_event=False)


def one_of_three(history, first, *_, leads):
    begin(history, 3, first)
    machine = next(m for m in history.managers() if m.leads() == leads)
    history.take_snapshot(machine)
    change(history, machine)
    history.roll_back(machine)
    expect_healing(history, has_event=False)


def outvoted_witness(history, *_, n_changes, stalls=False):
    """Two of three managers elect a leader that lacks a change, which the third has applied. That one must save it."""
    history.begin(3)
    await_equal_copies(history)
    older, witness, unaware = sorted(history.managers(), key=lambda machine: not machine.leads())
    history.take_snapshot(older)
    history.part_into([int(machine is unaware) for machine in history.world.machines])
    earlier = set(history.acknowledged)
    change(history, older)
    lost = history.acknowledged - earlier
    history.part_into([int(machine is witness) for machine in history.world.machines])
    history.roll_back(older)
    eventually(lambda: older.leads() or unaware.leads(), "the other two elect a leader")
    for _ in range(n_changes):
        change(history, older)
    if stalls:
        history.part_into([0] * 5)
        stall_copy(witness, older, unaware)
        older.power_on()
        unaware.power_on()
    history.heal()
    await_equal_copies(history)
    history.read_saved_files(witness)
    if not lost <= history.saved:
        raise Wrong(f"{witness.name} has not saved the change that the others lack")


def before_second_joined(history, first, second, *_):
    begin(history, 1, first)
    join(history, first, second)
    change(history, first)
    history.roll_back(first)
    expect_healing(history, second)


def before_third_joined(history, first, second, third, *_, n_servers):
    begin(history, n_servers, first)
    for machine in (first, second, third)[n_servers:]:
        join(history, first, machine)
    await_equal_copies(history)
    history.roll_back(first)
    expect_healing(history)


def before_vote_moved(history, first, second, *_):
    """Both believe that they have the vote, and then neither does."""
    begin(history, 2, first)
    history.take_snapshot(second)
    for machine, leader in ((first, second), (first, second), (second, first)):
        history.roll_back(machine)
        expect_healing(history, leader)


def drain(machine):
    machine.ctl("server", "drain", machine.name, "--yes", "--timeout", "3")


def before_drain(history, first, second, *_):
    """The drain moves the vote, and does so again after a takeover."""
    begin(history, 2, first)
    history.take_snapshot(second)
    drain(first)
    for machine in (first, second):
        eventually(second.leads, "the vote moves")
        change(history, second)
        history.roll_back(machine)
        sleep(MEETING_S)
        expect_healing(history, second)


def third_after_takeover(history, first, second, third, *_):
    voter(history, first, second)
    join(history, second, third)
    await_equal_copies(history)
    second.power_off()
    change(history, first)


def newer_nodes(history, first, second, *_):
    """The only manager takes so many changes that its version passes the mux's."""
    history.begin(1)
    join(history, first, second, ("--roles", "mux"))
    history.take_snapshot(first)
    change(history, first)
    second.power_off()
    history.roll_back(first)
    for _ in range(3):
        change(history, first)
    second.power_on()
    eventually(lambda: "rolled-back" in read_findings(first), "status reports the rollback")
    expect_no_dropped_vip(history)


def mux_ahead_of_standby(history, first, second, *_, takes_over):
    """Only the standby's mux keeps the last change. When the standby gets the vote, that must not pass for data that was put back."""
    history.begin(2)
    await_equal_copies(history)
    history.take_snapshot(first)
    if takes_over:
        change(history, first)
    second.must("systemctl", "stop", "ananta-manager")
    change(history, first)
    history.roll_back(first)
    second.must("systemctl", "start", "ananta-manager")
    if not takes_over:
        eventually(lambda: "rolled-back" in read_findings(first), "status reports the rollback")
        drain(first)
    eventually(second.leads, "the standby gets the vote")
    sleep(MEETING_S)
    expect_no_dropped_vip(history)
    if "rolled-back" not in read_findings(second):
        raise Wrong("status does not report the rollback")


def lose_source(history, first, second):
    """The former voter has dropped its log, and the new one fails before it has sent its own."""
    begin(history, 2, first)
    history.take_snapshot(second)
    earlier = set(history.acknowledged)
    change(history, first)
    history.roll_back(first)
    stall_copy(first, second)
    return history.acknowledged - earlier


def source_returns(history, first, second, *_):
    lose_source(history, first, second)
    second.power_on()
    expect_healing(history, second)


def source_rolled_back(history, first, second, *_):
    history.destroyed |= lose_source(history, first, second)
    history.roll_back(second)
    eventually(lambda: "cluster recover" in read_findings(second).get("no-leader", ""), "status names the repair")
    second.must_ctl("cluster", "recover", "--yes")
    first.must_ctl("rejoin", "--yes")


def source_lost(history, first, second, *_):
    lose_source(history, first, second)
    history.lose_machine(second)
    first.must_ctl("cluster", "restore", f"/{DATA}/yielded.ananta")
    change(history, first)
    reboot(first)
    change(history, first)
    first.must_ctl("server", "replace", second.name, "--yes")


def data_put_back(history, first, *_, n_servers):
    """The operator puts only the managers' data back, which is a released way to undo changes."""
    history.begin(n_servers)
    await_equal_copies(history)
    earlier = first.vips()
    disks = {machine: machine.copy_disk() for machine in history.managers()}
    change(history, first)
    for machine, disk in disks.items():
        machine.power_off()
        shell(f"rm -r {machine.root / DATA}; cp -a {disk / DATA} {machine.root / DATA}")
    history.destroyed |= history.acknowledged - earlier
    for machine in disks:
        machine.power_on()
    eventually(lambda: all(machine.mux_vips() == earlier for machine in disks), "the muxes follow the managers")
    eventually(lambda: "manager-rolled-back" in first.must("anantactl", "events").out, "an event tells of the rollback")


def power_losses(history, first, second, *_):
    begin(history, 2, first)
    for machines in ((first,), (second,), (first, second), (second, first)):
        history.change(first)
        for machine in machines:
            machine.power_off()
        for machine in machines:
            machine.power_on()
            sleep(MEETING_S / 2)
        expect_healing(history, first, has_event=False)
    if any("copying-log" in machine.journal() for machine in (first, second)):
        raise Wrong("a manager has dropped its log")


STORIES = {
    "voter": voter,
    "hasty-change": hasty_change,
    "silent-standby": silent_standby,
    "restarted-voter": restarted_voter,
    "late-standby": late_standby,
    "compacted": compacted,
    "voter-kept": functools.partial(both_changed, keeps_voter=True),
    "standby-kept": functools.partial(both_changed, keeps_voter=False),
    "no-change-missing": no_change_missing,
    "with-memory": with_memory,
    "standby": standby,
    "leader-of-three": functools.partial(one_of_three, leads=True),
    "follower-of-three": functools.partial(one_of_three, leads=False),
    "outvoted-by-shorter-log": functools.partial(outvoted_witness, n_changes=0),
    "outvoted-by-longer-log": functools.partial(outvoted_witness, n_changes=4),
    "outvoted-and-stalled": functools.partial(outvoted_witness, n_changes=0, stalls=True),
    "before-second-joined": before_second_joined,
    "before-third-joined": functools.partial(before_third_joined, n_servers=2),
    "before-both-joined": functools.partial(before_third_joined, n_servers=1),
    "before-vote-moved": before_vote_moved,
    "before-drain": before_drain,
    "third-after-takeover": third_after_takeover,
    "newer-nodes": newer_nodes,
    "mux-ahead-at-takeover": functools.partial(mux_ahead_of_standby, takes_over=True),
    "mux-ahead-at-drain": functools.partial(mux_ahead_of_standby, takes_over=False),
    "source-returns": source_returns,
    "source-rolled-back": source_rolled_back,
    "source-lost": source_lost,
    "data-of-one-put-back": functools.partial(data_put_back, n_servers=1),
    "data-of-both-put-back": functools.partial(data_put_back, n_servers=2),
    "power-losses": power_losses,
}


def run_story(history, story):
    story(history, *history.world.machines)
    history.finish()
    await_equal_copies(history)


# ---- a manager is killed before each durable write ----


def interrupted_takeover(history, first, second, interrupt):
    history.part_into([0, 1, 0, 0, 0])
    history.roll_back(first)
    eventually(first.leads, "the voter leads")
    interrupt()
    history.part_into([0] * 5)


def interrupted_drain(history, first, second, interrupt):
    interrupt()
    drain(first)


INTERRUPTED = {"interrupted-takeover": interrupted_takeover, "interrupted-drain": interrupted_drain}


def run_interrupted(world, story, victim, steps, counts):
    for write in itertools.count(*steps):
        history = History(world, 1, counts)
        first, second = world.machines[:2]
        begin(history, 2, first)
        world.tell(f"the manager of {victim.name} is killed at write {write}")
        story(history, first, second, lambda write=write: world.plan_interruption(write, victim.pid("ananta-manager")))
        sleep(MEETING_S / 2)
        has_happened = world.end_interruption()
        await_equal_copies(history)
        expect_no_dropped_vip(history)
        if first.vips() != history.acknowledged:
            raise Wrong("a change is lost")
        if not has_happened:
            return


# ---- random histories ----


class PairHistory(History):
    def weights(self):
        weights = {self.change: 6, self.lose_power: 2, self.boot: 2, self.reboot: 1, self.take_snapshot: 2, self.roll_back: 4}
        weights[self.heal if self.is_parted else self.part] = 2
        return weights

    def recover(self, machine=None):
        raise Wrong("the pair has no leader, although both servers run")


def random_steps(history, first, second, *_):
    begin(history, 2, first)
    history.take_snapshot(second)
    for _ in range(history.random.randint(4, 12)):
        history.step()


NAMES = (*STORIES, *INTERRUPTED, "random")


def cases(world, names, seeds, steps, counts):
    for name in names or NAMES:
        if name in STORIES:
            yield f"rollback {name}", functools.partial(run_story, History(world, 1, counts), STORIES[name])
        elif name in INTERRUPTED:
            for victim in world.machines[:2]:
                yield f"rollback {name} {victim.name}", functools.partial(run_interrupted, world, INTERRUPTED[name], victim, steps, counts)
        else:
            for seed in seeds:
                yield f"rollback {seed}", functools.partial(run_story, PairHistory(world, seed, counts), random_steps)
