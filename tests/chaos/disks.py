"""The disks of all managers in trouble together, at the end of a run: full, with a leader that dies meanwhile, with room again, and slow.

What clients see in that time is judged with the rest of the run. Beside that, questions must be answered in every state, changes must be refused with a
sentence while there is no room, and be taken again when there is some.
"""

import json
import threading
import time

PATIENCE_S = 40  # on full disks, each of the two queries of `vip show` waits up to 3 s for its read barriers
ANSWERS = 3  # in each state
ENTRIES_MAX = 200  # until the disks are full; each manager has up to three files of 8 MB allotted ahead
SPARE_BYTES = 64 << 10
FULL = "the disks of most managers are full"


class Reader(threading.Thread):
    """Asks for one VIP without a pause."""

    def __init__(self, operator, vip):
        super().__init__(name="reader")
        self.operator = operator
        self.vip = vip
        self.over = threading.Event()
        self.n_asked = 0
        self.answered = []  # the numbers of the questions, as they are answered
        self.longest_s = 0.0

    def run(self):
        last = time.monotonic()
        while not self.over.is_set():
            self.n_asked += 1
            code, _, _ = self.operator.run("mgr1", "-o", "json", "vip", "show", self.vip)
            self.longest_s = max(self.longest_s, time.monotonic() - last)
            if code == 0:
                self.answered.append(self.n_asked)
                last = time.monotonic()


class Disks:
    """`managers` has nodes, leader(), kill(node), start(node), disturb(node, text) as in faults.c, and fill(n), which says what became of it."""

    def __init__(self, operator, managers, vip, random):
        self.operator = operator
        self.managers = managers
        self.random = random
        self.reader = Reader(operator, vip)
        self.vip = vip
        self.problems = []

    def must(self, what, condition):
        deadline = time.monotonic() + PATIENCE_S
        while not condition():
            if time.monotonic() > deadline:
                self.problems.append(f"not within {PATIENCE_S} s: {what}")
                return
            time.sleep(0.05)

    def must_answer(self, when):
        """Questions that are asked from now on."""
        asked = self.reader.n_asked
        self.must(f"{ANSWERS} answers {when}", lambda: len([n for n in self.reader.answered[-ANSWERS:] if n > asked]) == ANSWERS)

    def change(self):
        """What becomes of a change: what was applied, or the complaint."""
        _, said, complaint = self.operator.run("mgr1", "-o", "json", "vip", "apply", "-f", "-", stdin=json.dumps(
            {"vip": self.vip, "tenant": "chaos", "endpoints": [{"name": f"d{time.monotonic_ns()}", "protocol": "tcp", "port": 80, "dips": [
                {"dip": "10.1.1.11", "port": 8080, "weight": 1}]}]}))
        return said or complaint

    def set_all(self, text, pause_s=0.0):
        nodes = list(self.managers.nodes)
        self.random.shuffle(nodes)
        for node in nodes:
            self.managers.disturb(node, text)
            time.sleep(pause_s)

    def fill(self):
        said = self.managers.fill(ENTRIES_MAX)
        if FULL not in said:
            self.problems.append(f"the disks of all managers are full, and a change is answered with: {said.strip()}")

    def has_spare_room(self):
        """Can the followers elect one of them, which takes an entry? One may have used up all that it had, since the others had more."""
        code, said, _ = self.operator.run("mgr1", "-o", "json", "cluster", "status")
        rows = json.loads(said)["replicas"] if code == 0 else []
        return len(rows) == len(self.managers.nodes) and all(
            row["role"] == "leader" or row.get("counters", {}).get("log_room_bytes", 0) > SPARE_BYTES for row in rows)

    def full(self, pause_s):
        """One after the other, or (without a pause) at once; and so there is room again."""
        self.set_all("full", pause_s)
        self.fill()
        self.must_answer("while all disks are full")
        leader = self.managers.leader() if self.has_spare_room() else None
        if leader is not None:
            self.managers.kill(leader)
            self.must_answer("while all disks are full and the leader has died")
        self.set_all("", pause_s)
        if leader is not None:
            self.managers.start(leader)
        self.must("changes are taken when there is room again", lambda: '"version"' in self.change())

    def slow(self):
        self.set_all("slow=100")
        self.must_answer("while all disks are slow")
        self.must("changes are taken while all disks are slow", lambda: '"version"' in self.change())
        self.set_all("")

    def run(self):
        """What was wrong, as sentences."""
        self.must("a first change", lambda: '"version"' in self.change())
        began = time.monotonic()
        self.reader.start()
        try:
            self.full(self.random.choice((0, 0.5)))
            self.slow()
        finally:
            self.set_all("")
            self.reader.over.set()
            self.reader.join()
        print(f"all disks were in trouble for {time.monotonic() - began:.0f} s: {len(self.reader.answered)} answers, the longest wait was "
              f"{self.reader.longest_s:.1f} s")
        return self.problems
