"""Which managers must find each other. That follows from the model's steps, and this module reads nothing of the product.

A manager may know more than is recorded here. The whole record of a machine is one value, so a step that copies a disk can copy it too.
"""

import collections
import dataclasses

NO_CONTACT = "no address in common"
DISTRUST = "distrust after an expulsion"


@dataclasses.dataclass
class Record:
    known: set = dataclasses.field(default_factory=set)  # the machines whose addresses its manager must have
    may_distrust: bool = False  # it may have taken part in an expulsion, and then refuses other sides
    may_have_exited: bool = False  # a member may have gone on without it, and then it introduces nobody


class Contacts:
    def __init__(self, founders):
        self.records = collections.defaultdict(Record, {machine: Record(set(founders)) for machine in founders})
        self.members = set(founders)  # those that no side can have removed
        self.backups = {}  # by path: the managers that it must list
        self.has_expelled = False

    # ---- steps ----

    def back_up(self, path, leader):
        """The leader is None if several may have answered."""
        self.backups[path] = self.members | ({leader} - {None})

    def erase(self, machine):
        """Its next manager may get its certificate from a side that has expelled somebody."""
        self.records[machine] = Record(may_distrust=self.has_expelled)

    def copy_record(self, machine):
        return dataclasses.replace(self.records[machine], known=set(self.records[machine].known))

    def roll_back(self, machine, record):
        """The others may have gone on without its manager since."""
        self.records[machine] = dataclasses.replace(record, known=set(record.known), may_have_exited=machine not in self.members)

    def repair(self, machine):
        """Its side may have dropped members, even if the command has failed."""
        self.members = set()
        for other, record in self.records.items():
            if other is not machine and machine in record.known:
                record.may_have_exited = True

    def expel(self, side):
        self.has_expelled = True
        for machine in side:
            self.records[machine].may_distrust = True

    def restore(self, machine, path):
        self.records[machine].known |= self.backups[path]

    def join(self, machine, leader):
        self.repair(machine)
        if leader is not None:
            self.records[leader].known |= {leader, machine}
            self.records[machine].known |= self.records[leader].known

    # ---- conclusions ----

    def may_distrust(self, *machines):
        return any(self.records[machine].may_distrust for machine in machines)

    def paths(self, leader, other, running):
        """The ways for two leaders to meet, each as the machines that must trust each other for it."""
        own, others = self.records[leader].known, self.records[other].known
        if other in own:
            yield ()  # a refusal is an answer, too
        if leader in others:
            yield (leader, other)
        for machine in own & others & set(running):
            if not self.records[machine].may_have_exited:
                yield (leader, machine, other)

    def excuse(self, leader, leaders, running):
        """Why this leader need not notice any of the others in a whole network, or None."""
        paths = [path for other in leaders if other is not leader for path in self.paths(leader, other, running)]
        if not paths:
            return NO_CONTACT
        return DISTRUST if all(self.may_distrust(*path) for path in paths) else None
