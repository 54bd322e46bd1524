"""Three servers with the portable package and production timers. nginx runs on each, and no step stops anything on server3."""

import collections
import contextlib
import json
import pathlib

from bare_machines import NGINX, POOL, Segment
from harness import eventually
from machine import PORTABLE
from record import Record
from test_bare_site import VIP6, Held, curl, wait_for_answers

VIPS = {"web": "192.0.2.240", "web6": VIP6}
UNITS = ("ananta-manager", "ananta-mux", "ananta-agent", "ananta-gateway")
LASTING, RECENT, NEW = 600, 200, 100  # connections: those of the whole soak, those since the last boot, and those after each step


def count_causes(held):
    return sum(map(collections.Counter, held.broken.values()), collections.Counter())


class Servers:
    def __init__(self, segment, chance, record):
        self.segment, self.chance, self.record = segment, chance, record
        self.clients = (segment.client, segment.remote)
        for _ in range(3):
            server = segment.add_server(installs=False)
            server.install(PORTABLE)
            server.write("/etc/nginx/nginx.conf", NGINX.replace("http {", "http {\n  keepalive_time 7d;"))  # by default it closes a connection after an hour
            server.systemctl("restart", "nginx")
        *self.victims, self.spared = segment.servers
        segment.servers[0].anantactl("init", "--pool", POOL)
        for server in segment.servers[1:]:
            server.join(segment.servers[0])
        for name, address in VIPS.items():
            self.create_vip(name, address)
        self.wait_until_well()
        self.lasting = self.hold(LASTING)
        self.recent = self.hold(RECENT)

    def create_vip(self, name, address):
        self.change("vip", "create", name, "--port", "80", "--to", ",".join(f"{server.name}:8080" for server in self.segment.servers), "--address", address)

    def change(self, *words):
        self.spared.anantactl(*words, "--wait")

    def hold(self, n):
        held = self.segment.enter_context(Held(self.clients, VIPS.values(), n))
        held.read("at their start")
        self.record.count("connections were held", n)
        return held

    def wait_until_served_by(self, servers):
        for vip in VIPS.values():
            wait_for_answers(self.segment.remote, vip, servers, 120)

    def wait_until_well(self):
        eventually(lambda: self.spared.anantactl("status"), "status finds nothing wrong", 120)
        self.wait_until_served_by(self.segment.servers)

    def ask_held(self, but=""):
        """A connection that has broken is listed in every later report, until its server is given up. So only new ones count."""
        for held in (self.lasting, self.recent):
            before = count_causes(held)
            held.ask(but)
            self.record.count_problems("held connections broke", (count_causes(held) - before).total(), held.broken)

    def check(self):
        self.wait_until_well()
        self.ask_held()
        for vip in VIPS.values():
            answers = curl(self.segment.client, vip, f"/whoami?[1-{NEW}]", "--header", "Connection: close", check=False).split()
            self.record.count("new connections were tried", NEW)
            self.record.count_problems("new connections failed", NEW - len(answers), vip)
            strangers = [answer for answer in answers if answer not in (self.segment.client.address, self.segment.client.address6)]
            self.record.count_problems("answers were meant for another client", len(strangers), strangers[:3])

    def spared_processes(self):
        return {f"server3 {unit}": pathlib.Path(self.spared.path(f"/proc/{self.main_pid(self.spared, unit)}")) for unit in UNITS}

    @staticmethod
    def main_pid(server, unit):
        return server.systemctl("show", "--value", "--property=MainPID", unit).stdout.strip()

    def look_for_crashes(self, server):
        lines = [line for line in server.journal().splitlines() if "code=dumped" in line or ("code=killed" in line and "9/KILL" not in line)]
        self.record.count_problems("programs crashed", len(lines), lines)

    # ---- The steps ----

    def kill(self, unit):
        server = self.chance.choice(self.victims)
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
        self.chance.choice(self.victims).systemctl("restart", *UNITS)

    def remove_and_add_a_backend(self):
        """Connections to a removed backend live for `drain_s` after its removal, and it returns long before that."""
        gone = self.chance.choice(self.segment.servers)
        for name in VIPS:
            self.change("vip", "remove-backend", name, gone.name)
        self.wait_until_served_by([server for server in self.segment.servers if server is not gone])
        self.ask_held()
        for name in VIPS:
            self.change("vip", "add-backend", name, f"{gone.name}:8080", "--weight", str(self.chance.randint(1, 2)))

    def create_and_delete_a_vip(self):
        address = f"192.0.2.{self.chance.randint(241, 254)}"
        self.create_vip("brief", address)
        eventually(lambda: curl(self.segment.client, address), "the new VIP answers")
        self.change("vip", "delete", "brief")

    def use_the_api(self):
        link = self.spared.ask("console")
        session = ["curl", "-ksS", "--fail-with-body", "--cookie-jar", f"{self.segment.directory}/cookies", "--cookie", f"{self.segment.directory}/cookies"]
        self.segment.client.run(*session, "-H", f"Origin: {link['url']}", "--json", json.dumps({"code": link["code"]}), f"{link['url']}/v1/session")
        self.segment.client.run(*session, f"{link['url']}/v1/{{overview,vips,hosts,muxes,events}}")
        self.segment.client.run(*session, "-H", f"Origin: {link['url']}", "-X", "DELETE", f"{link['url']}/v1/session")

    def cut_the_power_of_a_server(self):
        """Its own connections end with it. New ones replace them, so that later steps meet connections on every server."""
        server = self.chance.choice(self.victims)
        self.look_for_crashes(server)
        self.record.count("held connections ended with their server", self.lasting.by_server[server.name] + self.recent.by_server[server.name])
        server.power_off()
        self.wait_until_served_by([other for other in self.segment.servers if other is not server])
        self.ask_held(but=server.name)
        server.power_on()
        self.wait_until_well()
        self.ask_held()
        self.recent.close()
        self.recent = self.hold(RECENT)


def soak(chance, seconds):
    record = Record()
    with Segment() as segment:
        s = Servers(segment, chance, record)
        steps = [s.kill_a_manager, s.kill_a_mux, s.kill_an_agent, s.kill_a_gateway, s.restart_all_services_of_a_server, s.remove_and_add_a_backend,
                 s.create_and_delete_a_vip, s.use_the_api, s.cut_the_power_of_a_server]
        record.take_steps(chance, seconds, steps, s.check, s.spared_processes)
        for server in (server for server in segment.servers if server.pid):
            s.look_for_crashes(server)
            if record.problems:
                with contextlib.suppress(OSError):
                    print(f"--- {server.name}\n{server.journal('--lines=40')}")
    return record.report()
