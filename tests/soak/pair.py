"""Two servers, of which only one has a vote. The steps spare neither, so the site is often without a leader."""

import contextlib
import time

from bare_machines import Segment
from harness import eventually
from record import Record
from servers import HOST_DEAD_S, VIPS, Servers
from test_bare_site import wait_for_answers

HOLDER_VIP = "192.0.2.241"
PAUSES_S = (0.5, 1.5, 3, 8)  # from one that no timer notices, to one after which the other server has taken over


class Pair(Servers):
    n_servers = 2
    addresses = (*VIPS.values(), HOLDER_VIP)
    n_lasting, n_recent = 60, 60  # no connection outlives the loss of both servers

    def publish(self):
        super().publish()
        self.create_vip("db", HOLDER_VIP, "--serve", "holder")

    def leader(self):
        return self.server_named(next(row["name"] for row in self.last.ask("server", "list") if row["manager"] == "leader"))

    def server_named(self, name):
        return next(server for server in self.segment.servers if server.name == name)

    def active(self):
        """Fails unless the other server can take over."""
        [vip] = self.last.ask("status")["vips"]["roles"]
        assert [(row["role"], row["blocker"]) for row in vip["servers"]] == [("active", None), ("standby", None)], vip
        return self.server_named(vip["servers"][0]["name"])

    def wait_until_well(self):
        super().wait_until_well()
        eventually(lambda: wait_for_answers(self.segment.remote, HOLDER_VIP, [self.active()], 1) is None, "only the active server answers", 120)

    def wait_until_served_without(self, server):
        super().wait_until_served_without(server)
        wait_for_answers(self.segment.remote, HOLDER_VIP, self.others(server), 120)

    def choose_victim(self):
        server = self.chance.choice(self.victims)
        self.record.note(f"  of {server.name}, while {self.leader().name} leads and {self.segment.holder_of(HOLDER_VIP).name} is active")
        return server

    def spared_processes(self):
        return {}

    @contextlib.contextmanager
    def without_carrier(self, server):
        self.segment.switch.ip(f"link set {server.name} down")
        yield
        self.segment.switch.ip(f"link set {server.name} up")

    def cut_the_cable(self, server):
        """Every second absence lasts so long that the server counts as dead."""
        how, more_s = self.chance.choice((self.without_carrier, self.segment.partition)), self.chance.choice((0, HOST_DEAD_S))
        self.record.note(f"  {server.name}: {how.__name__.replace('_', ' ')}, for {more_s} s more than the checks take")
        with how(server):
            self.check_without(server, time.monotonic())
            time.sleep(more_s)
        self.welcome(server)

    def pause(self, server):
        """A hypervisor stops the server for a snapshot. Its programs and its link stand still, and then go on where they were."""
        seconds = self.chance.choice(PAUSES_S)
        self.record.note(f"  {server.name} stands still for {seconds} s")
        freezer = "/sys/fs/cgroup/system.slice/cgroup.freeze"
        with self.segment.partition(server):
            server.run("tee", freezer, stdin="1")
            time.sleep(seconds)
        server.run("tee", freezer, stdin="0")
        self.newcomers.check(HOST_DEAD_S)

    # ---- The steps ----

    def cut_the_power_of_the_leader(self):
        self.cut_the_power(self.leader())

    def cut_the_power_of_the_follower(self):
        self.cut_the_power(*self.others(self.leader()))

    def cut_the_cable_of_the_leader(self):
        self.cut_the_cable(self.leader())

    def cut_the_cable_of_the_follower(self):
        self.cut_the_cable(*self.others(self.leader()))

    def pause_the_leader(self):
        self.pause(self.leader())

    def pause_the_follower(self):
        self.pause(*self.others(self.leader()))

    def drain_a_server(self):
        """The held connections stay, so `--wait` would not return."""
        server = self.choose_victim()
        with self.long_drain():
            server.anantactl("server", "drain", server.name)
            self.wait_until_served_without(server)
            self.newcomers.check()
            self.hold_more()
            self.ask_held()
            server.anantactl("server", "undrain", server.name)

    def move_the_vip(self):
        [standby] = self.others(eventually(self.active, "a server stands by"))
        self.chance.choice(self.segment.servers).anantactl("vip", "move", "db", "--to", standby.name)
        wait_for_answers(self.segment.remote, HOLDER_VIP, [standby], 120)


def soak(chance, seconds):
    with Segment() as segment:
        p = Pair(segment, chance, Record("pair"))
        return p.soak(seconds, [p.kill_a_manager, p.kill_a_mux, p.kill_an_agent, p.kill_a_gateway, p.restart_all_services_of_a_server,
                                p.cut_the_power_of_the_leader, p.cut_the_power_of_the_follower, p.cut_the_cable_of_the_leader, p.cut_the_cable_of_the_follower,
                                p.pause_the_leader, p.pause_the_follower, p.drain_a_server, p.move_the_vip])
