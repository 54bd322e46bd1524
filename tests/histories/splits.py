"""Fixed histories that end in splits which random ones seldom reach. The model judges them, and must use exactly the expected excuses."""

import functools

from contacts import DISTRUST, NO_CONTACT
from machines import ROLES, SAFE, Wrong, sleep
from model import MEETING_S, SPLIT_S, History, read_report


def restore(history, machine, name="server1"):
    machine.power_on()
    if not history.restore(machine, name):
        raise Wrong(f"the site cannot be restored on {machine.name}")


def no_contact(history, first, second, third, *_):
    """Two copies know only the lost original."""
    history.begin(1)
    history.lose_machine(first)
    restore(history, second)
    restore(history, third)
    if second.must_ctl("cluster", "keep", second.api, "--managers", first.api, "-o", "json").json()["result"] != "unchanged":
        raise Wrong("`cluster keep` takes a manager that does not answer for a rival")


def introduced(history, first, second, third, fourth, _):
    """Two copies meet through an original manager, although both have removed its server."""
    history.begin(2)
    history.lose_machine(first)
    history.part_into([0, 0, 1, 2, 0])
    for copy in (third, fourth):
        restore(history, copy)
        history.take_out(copy, "remove", second.name)
    sleep(MEETING_S)  # a leader asks a removed mux's address for a few more rounds


def expelled(history, first, second, *_):
    """Both sides have the other's address, so both must report the split despite the new issuer."""
    history.begin(2)
    history.part_into([0, 1, 0, 0, 0])
    history.expel(first, second.name)
    history.recover(second)


def distrusted_copy(history, first, second, third, *_):
    """The original refuses a copy whose address it has never known."""
    history.begin(2)
    history.lose_machine(second)
    history.part_into([0, 0, 1, 0, 0])
    restore(history, third)
    history.expel(first, second.name)


def distrusted_original(history, first, second, third, *_):
    """The side that must be reset still lists a lost manager."""
    history.begin(2)
    restore(history, third)
    history.lose_machine(second)
    history.expel(third, second.name)
    leaders, _ = history.await_reports()
    if history.keep(leaders, third, third.api) is not first:
        raise Wrong("`cluster keep` does not advise the reset of the original")
    history.reset(first)


def found_at_former_address(history, first, second):
    history.begin(1)
    history.lose_machine(first)
    restore(history, second)
    first.power_on()
    first.must_ctl("init", "--yes", "--authority", f"{SAFE}/authority", "--address", first.address, *ROLES)
    sleep(MEETING_S)


def reused_address(history, first, second, *_):
    """A former manager's machine leads an empty cluster for a while, and then gets the backup."""
    found_at_former_address(history, first, second)
    if not history.restore_with(first, "cluster restore"):
        raise Wrong("the empty cluster refuses the backup")


def other_site(history, first, second, *_):
    """That cluster gets a VIP instead. It is no rival then, even if it comes to refuse this site's certificates."""
    found_at_former_address(history, first, second)
    history.change(first)
    if read_report(second, [first], "--managers", f"{first.api},{second.api}")[0]:
        raise Wrong("status takes two sites for two histories")
    sleep(MEETING_S)
    first.must_ctl("pki", "rotate", "--yes", "--authority", f"{SAFE}/authority")
    sleep(SPLIT_S)
    if read_report(second, [first])[0]:
        raise Wrong("status takes another site for a rival")
    history.lose_machine(first)


STORIES = {
    "no-contact": (no_contact, {NO_CONTACT}),
    "introduced": (introduced, set()),
    "expelled": (expelled, set()),
    "distrusted-copy": (distrusted_copy, {DISTRUST}),
    "distrusted-original": (distrusted_original, set()),
    "reused-address": (reused_address, set()),
    "other-site": (other_site, set()),
}


def run_story(history, story, excuses):
    story(history, *history.world.machines)
    history.finish()
    if history.excuses != excuses:
        raise Wrong(f"the excuses are {sorted(history.excuses)}, and should be {sorted(excuses)}")


def cases(world, names, counts):
    for name in names or STORIES:
        yield f"split {name}", functools.partial(run_story, History(world, 1, counts), *STORIES[name])
