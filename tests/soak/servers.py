"""Three servers with the portable package and production timers. nginx runs on each, and no step stops anything on server3."""

import collections
import contextlib
import json
import pathlib
import subprocess
import time

from bare_machines import NGINX, POOL, Segment
from harness import eventually
from machine import PORTABLE
from newcomers import Newcomers
from record import Record
from test_bare_site import VIP6, Held, curl, wait_for_answers

VIPS = {"web": "192.0.2.240", "web6": VIP6}
UNITS = ("ananta-manager", "ananta-mux", "ananta-agent", "ananta-gateway")
NEW = 100  # connections after each step
MOST_RECENT = 3  # batches of held connections
HOST_DEAD_S = 15  # the default of the setting. A shorter outage proves that the muxes have not waited for the leader's verdict
PATIENCE_S = 30
DRAIN_S = 10  # the held connections outlast it many times over


def count_causes(held):
    return sum(map(collections.Counter, held.broken.values()), collections.Counter())


class Servers:
    n_servers = 3
    addresses: tuple[str, ...] = tuple(VIPS.values())
    n_lasting, n_recent = 600, 100  # connections: those of the whole soak, and those of a later batch

    def __init__(self, segment, chance, record):
        self.segment, self.chance, self.record = segment, chance, record
        self.clients = (segment.client, segment.remote)
        for _ in range(self.n_servers):
            server = segment.add_server(installs=False)
            server.install(PORTABLE)
            server.write("/etc/nginx/nginx.conf", NGINX.replace("http {", "http {\n  keepalive_time 7d;"))  # by default it closes a connection after an hour
            server.systemctl("restart", "nginx")
        self.victims, self.last = segment.servers[:2], segment.servers[-1]
        segment.servers[0].anantactl("init", "--pool", POOL)
        for server in segment.servers[1:]:
            server.join(segment.servers[0])
        self.publish()
        self.set_drain(DRAIN_S)
        self.wait_until_well()
        self.lasting, self.recent = self.hold(self.n_lasting), []
        self.newcomers = Newcomers(record, PATIENCE_S)
        for client in self.clients:
            self.send_newcomers(client)

    def send_newcomers(self, client):
        targets = {f"{address}:80": {server.name for server in self.segment.servers} for address in self.addresses}
        tool = subprocess.Popen(client.command(*self.newcomers.command, *targets), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.newcomers.add(client.name, self.segment.enter_context(tool), targets)

    def publish(self):
        for name, address in VIPS.items():
            self.create_vip(name, address)

    def create_vip(self, name, address, *options):
        backends = ",".join(f"{server.name}:8080" for server in self.segment.servers)
        self.change("vip", "create", name, "--port", "80", "--to", backends, "--address", address, *options)

    def change(self, *words):
        self.last.anantactl(*words, "--wait")

    def set_drain(self, seconds):
        for address in self.addresses:
            self.change("vip", "set", address, f"drain_s={seconds}", "--yes")

    @contextlib.contextmanager
    def long_drain(self):
        """A backend that is removed or drained within this block keeps its connections, however slow the machine is. It must be back at the end."""
        self.set_drain(3600)
        yield
        self.set_drain(DRAIN_S)

    def hold(self, n):
        held = self.segment.enter_context(Held(self.clients, self.addresses, n))
        held.read("at their start")
        self.record.count("connections were held", n)
        return held

    def hold_more(self):
        if len(self.recent) == MOST_RECENT:
            self.ask_held()
            self.recent.pop(0).close()
        self.recent.append(self.hold(self.n_recent))

    def others(self, server):
        return [other for other in self.segment.servers if other is not server]

    def choose_victim(self):
        server = self.chance.choice(self.victims)
        self.record.note(f"  of {server.name}")
        return server

    def wait_until_served_without(self, server):
        self.wait_until_served_by(self.others(server))

    def wait_until_served_by(self, servers):
        for vip in VIPS.values():
            wait_for_answers(self.segment.remote, vip, servers, 120)

    def wait_until_well(self):
        eventually(lambda: self.last.anantactl("status"), "status finds nothing wrong", 120)
        self.wait_until_served_by(self.segment.servers)

    def ask_held(self, but=""):
        """A connection that has broken is listed in every later report, until its server is given up. So only new ones count."""
        for held in (self.lasting, *self.recent):
            before = count_causes(held)
            held.ask(but)
            self.record.count_problems("held connections broke", (count_causes(held) - before).total(), held.broken)

    def check(self):
        self.wait_until_well()
        self.newcomers.check()
        self.ask_held()
        for vip in self.addresses:
            answers = curl(self.segment.client, vip, f"/whoami?[1-{NEW}]", "--header", "Connection: close", check=False).split()
            self.record.count("new connections were tried", NEW)
            self.record.count_problems("new connections failed", NEW - len(answers), vip)
            strangers = [answer for answer in answers if answer not in (self.segment.client.address, self.segment.client.address6)]
            self.record.count_problems("answers were meant for another client", len(strangers), strangers[:3])

    def spared_processes(self):
        return {f"server3 {unit}": pathlib.Path(self.last.path(f"/proc/{self.main_pid(self.last, unit)}")) for unit in UNITS}

    @staticmethod
    def main_pid(server, unit):
        return server.systemctl("show", "--value", "--property=MainPID", unit).stdout.strip()

    def read_journal(self, server):
        journal = server.journal("--boot", "--output=short-precise")
        self.record.keep_log(f"{server.name}.log", journal)
        lines = [line for line in journal.splitlines() if "code=dumped" in line or ("code=killed" in line and "9/KILL" not in line)]
        self.record.count_problems("programs crashed", len(lines), lines)

    def check_without(self, server, lost_at_s):
        """Its own connections end with it. Those that begin in its absence must outlive its return."""
        self.record.count("held connections ended with their server", sum(held.by_server[server.name] for held in (self.lasting, *self.recent)))
        self.newcomers.check(HOST_DEAD_S, lost_at_s)
        self.wait_until_served_without(server)
        self.ask_held(but=server.name)
        self.hold_more()

    def welcome(self, server):
        """Later steps must meet connections on every server."""
        self.record.note(f"  {server.name} is back")
        self.wait_until_well()
        self.hold_more()

    def cut_the_power(self, server):
        self.read_journal(server)
        self.record.note(f"  {server.name} goes off")
        self.segment.switch.ip(f"link set {server.name} nomaster")  # power_off() begins with this, but returns much later
        lost_at_s = time.monotonic()
        server.power_off()
        self.check_without(server, lost_at_s)
        server.power_on()
        self.welcome(server)

    def soak(self, seconds, steps):
        self.record.take_steps(self.chance, seconds, steps, self.check, self.spared_processes)
        for server in self.segment.servers:
            if server.pid:
                self.read_journal(server)
        return self.record.report()

    # ---- The steps ----

    def kill(self, unit):
        server = self.choose_victim()
        old = self.main_pid(server, unit)
        server.systemctl("kill", "--signal=KILL", "--kill-whom=main", unit)
        eventually(lambda: self.main_pid(server, unit) not in (old, "0"), f"systemd starts {unit} on {server.name} again")

    def kill_a_manager(self):
        self.kill("ananta-manager")

    def kill_a_mux(self):
        self.kill("ananta-mux")

    def kill_an_agent(self):
        self.kill("ananta-agent")

    def kill_a_gateway(self):
        self.kill("ananta-gateway")

    def restart_all_services_of_a_server(self):
        self.choose_victim().systemctl("restart", *UNITS)

    def remove_and_add_a_backend(self):
        gone = self.chance.choice(self.segment.servers)
        with self.long_drain():
            for name in VIPS:
                self.change("vip", "remove-backend", name, gone.name)
            self.wait_until_served_without(gone)
            self.hold_more()
            self.ask_held()
            for name in VIPS:
                self.change("vip", "add-backend", name, f"{gone.name}:8080", "--weight", str(self.chance.randint(1, 2)))

    def create_and_delete_a_vip(self):
        address = f"192.0.2.{self.chance.randint(241, 254)}"
        self.create_vip("brief", address)
        eventually(lambda: curl(self.segment.client, address), "the new VIP answers")
        self.change("vip", "delete", "brief")

    def use_the_api(self):
        link = self.last.ask("console")
        session = ["curl", "-ksS", "--fail-with-body", "--cookie-jar", f"{self.segment.directory}/cookies", "--cookie", f"{self.segment.directory}/cookies"]
        self.segment.client.run(*session, "-H", f"Origin: {link['url']}", "--json", json.dumps({"code": link["code"]}), f"{link['url']}/v1/session")
        self.segment.client.run(*session, f"{link['url']}/v1/{{overview,vips,hosts,muxes,events}}")
        self.segment.client.run(*session, "-H", f"Origin: {link['url']}", "-X", "DELETE", f"{link['url']}/v1/session")

    def cut_the_power_of_a_server(self):
        self.cut_the_power(self.chance.choice(self.victims))


def soak(chance, seconds):
    with Segment() as segment:
        s = Servers(segment, chance, Record("servers"))
        return s.soak(seconds, [s.kill_a_manager, s.kill_a_mux, s.kill_an_agent, s.kill_a_gateway, s.restart_all_services_of_a_server,
                                s.remove_and_add_a_backend, s.create_and_delete_a_vip, s.use_the_api, s.cut_the_power_of_a_server])
