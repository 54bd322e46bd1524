"""Operators' scripts on packaged machines, which use only what the last release has.

test_scripts.py has the scripts that need no machines, and tests/kubernetes/test_values.py those of the chart.
"""

import json
import pathlib
import re

from classes import in_ci
from harness import REPOSITORY, eventually
from scripts import LAST_RELEASE
from test_bare_site import curl
from test_cloud_way import OnFabric
from test_lost_servers import VIP, Site

PASSES, IS_STANDBY = 0, 110  # the exit codes of a check script


def code_of(machine, line):
    return machine.anantactl(*line.split(), check=False).returncode


def json_of(machine, line):
    """The JSON that a command prints, whatever its exit code is."""
    return json.loads(machine.anantactl("-o", "json", *line.split(), check=False).stdout)


@in_ci
class Pair(Site):
    def test_a_script_runs_an_active_and_a_standby_server(self):
        self.first, self.second = self.make_site(2, vips=())
        self.token = self.first.anantactl("access", "create", "deploy", "--role", "operator").stdout.strip()
        self.read_the_timers()
        self.publish_the_primary()
        self.promote_the_standby()
        self.move_a_sync_group_over_http()
        self.announce_a_pool_from_one_mux()
        self.drain_the_leader()
        self.lose_the_leader()

    def request(self, method, path, body=None, *options):
        options += () if body is None else ("--json", json.dumps(body))
        return json.loads(self.segment.client.run("curl", "-sSk", "--fail-with-body", "-X", method, "-H", f"Authorization: Bearer {self.token}", *options,
                                                  f"https://{self.first.address}:8443/v1/{path}").stdout)

    def set_check(self, server, code):
        server.write("/run/check-result", f"{code}\n")

    def wait_until_both_may_hold(self, name):
        eventually(lambda: not any(row.get("blocker") for row in self.first.ask("vip", "show", name, "--verbose")["status"]["servers"]),
                   f"both servers may hold {name}")

    def list_servers(self, *keys):
        return [tuple(row.get(key) for key in keys) for row in self.first.ask("server", "list")]

    def read_the_timers(self):
        settings = self.first.ask("settings", "show")
        self.assertEqual((settings["health"]["host_gone_ms"], settings["health"]["host_dead_s"], settings["snat"]["gone_s"]), (2000, 15, 86400))

    def publish_the_primary(self):
        for server, code in ((self.first, PASSES), (self.second, IS_STANDBY)):
            self.set_check(server, code)
            server.run("install", "-D", "/dev/stdin", "/etc/ananta-checks/8008", stdin='#!/bin/sh\nexit "$(cat /run/check-result)"\n')
            server.systemctl("enable", "--now", "ananta-check@8008")
        self.first.anantactl("vip", "create", "db", "--address", VIP, "--port", "80:8080", "--to", "server1,server2", "--probe", "http:8008",
                             "--serve", "holder", "--when-all-down", "refuse", "--on-failover", "close", "--self-source", "vip")
        self.wait_until_served_by(self.first)
        self.wait_until_well(self.first, 2)
        eventually(lambda: [[held["name"] for held in holds] for holds, in self.list_servers("holds")] == [["db"], []], "the list names the holder")
        self.assertEqual(self.list_servers("name", "state", "manager", "drained"), [("server1", "up", "leader", None), ("server2", "up", "standby", None)])
        self.assertEqual(curl(self.first, VIP, "/whoami"), VIP)

    def promote_the_standby(self):
        self.set_check(self.second, PASSES)
        self.set_check(self.first, IS_STANDBY)
        self.wait_until_served_by(self.second)
        eventually(lambda: "vip-moved" in [event["what"] for event in self.first.ask("events")], "an event reports the move")
        self.set_check(self.first, PASSES)
        self.wait_until_both_may_hold("db")
        self.assertEqual(curl(self.segment.remote, VIP), "server2")

    def move_a_sync_group_over_http(self):
        created = self.request("POST", "publish", {"name": "admin", "port": ["80:8080"], "to": ["server1", "server2"], "serve": "holder", "sync_group": "db"})
        self.assertEqual((created["vip"], created["result"]), ("192.0.2.241", "created"))
        self.request("PATCH", "vips/db", {"sync_group": "db"})
        self.wait_until_served_by(self.second, vip=created["vip"])
        eventually(lambda: self.first.anantactl("vip", "move", "db", "--to", "server1"), "server1 can take the group")
        for vip in (VIP, created["vip"]):
            self.wait_until_served_by(self.first, vip=vip)

    def announce_a_pool_from_one_mux(self):
        self.first.anantactl("pool", "create", "dmz", "192.0.2.224/30", "--announce", "segment", "--muxes", "server2")
        vip = self.first.ask("vip", "create", "site", "--pool", "dmz", "--port", "80", "--to", "server1:8080")["vip"]
        self.wait_until_served_by(self.first, vip=vip)
        self.assertEqual(self.first.ask("vip", "show", "site")["status"]["held_by"], ["server2"])
        pool = self.request("GET", "pools/dmz")
        known = {key: pool[key] for key in ("addresses", "tenants", "rest_s", "announce")}
        self.assertEqual(self.request("PUT", "pools/dmz", known)["result"], "unchanged")

    def drain_the_leader(self):
        self.assertEqual(code_of(self.first, "server drain server1"), 1, "a VIP has no other server")
        self.first.anantactl("vip", "delete", "site")
        self.assertEqual(code_of(self.first, "server drain server1 --dry-run"), 4)
        self.first.anantactl("server", "drain", "server1", "--wait=100")
        self.wait_until_served_by(self.second)
        self.assertEqual([(row["manager"], row.get("drained")) for row in self.request("GET", "servers")["items"]], [("standby", "all"), ("leader", None)])
        self.first.anantactl("server", "undrain", "server1", "--wait")
        self.wait_until_well(self.first, 2)
        self.wait_until_both_may_hold("db")
        self.assertEqual(curl(self.segment.remote, VIP), "server2")

    def lose_the_leader(self):
        self.second.power_off()
        self.wait_until_served_by(self.first)
        eventually(lambda: json_of(self.first, "status")["copy"]["manager"], "status answers from a copy")
        self.assertEqual(code_of(self.first, "status"), 3)
        eventually(lambda: self.request("GET", "vips/db", None, "-H", "Prefer: copy")["on_failover"] == "close", "the API reads from the copy")


@in_ci
class Cloud(OnFabric):
    VIP = "203.0.113.1"

    def test_a_script_builds_a_cloud_behind_the_leaf_of_the_last_release(self):
        self.build("mgr1", "mux1", "host1")
        self.start_a_spine_and_the_released_leaf()
        self.found_and_join()
        self.publish_a_vm()
        self.publish_a_member_of_a_network()
        self.announce_a_pool_with_a_community()
        self.report_a_refused_vip()
        self.nodes["host1"].systemctl("restart", "ananta-agent")
        self.wait_until_served_by("vm1-1", vip=self.VIP)

    def wait_for_route(self, prefix, pattern):
        eventually(lambda: re.search(pattern, self.fabric.vtysh("leaf1", f"show bgp ipv4 {prefix}"), re.MULTILINE), f"the route to {prefix} has {pattern}")

    def start_a_spine_and_the_released_leaf(self):
        spine = self.manager.anantactl(*"router config frr --as 65100 --router-id 10.0.0.1 --downstream swp1 --subnets 10.0.0.0/24".split())
        self.fabric.start_router("spine1", spine.stdout)
        self.fabric.start_router("leaf1", pathlib.Path(REPOSITORY, "tests/released", LAST_RELEASE, "leaf.conf").read_text(encoding="utf-8"))

    def wait_until_leaf_forgets(self, neighbor):
        """FRR 8.4 crashes when the graceful restart of a dynamic neighbor without routes expires."""
        eventually(lambda: neighbor not in json.loads(self.fabric.vtysh("leaf1", "show bgp neighbors json")), "the leaf begins no graceful restart")

    def found_and_join(self):
        founded = json_of(self.manager, "init --roles manager,gateway --announce bgp --no-password --pool 203.0.113.0/25")  # the leaf has none
        self.assertEqual(founded["roles"], ["manager", "gateway"])
        self.assertIs(self.manager.ask("settings", "show")["networks"].get("locators"), True)
        join = re.search(r"anantactl (join .*)", self.manager.anantactl("token", "create", "--uses", "2", "--prefixes", "10.1.0.0/16").stdout)[1]
        join += " --uplink eth1 --peer 10.0.1.1 --peer-as 65011 --bfd-ms 1000"
        as_host = f"{join} --roles agent --address 10.0.1.101/24 --as 65002 --prefixes"
        self.assertEqual(code_of(self.nodes["host1"], f"{as_host} 10.2.1.0/24"), 1, "the token does not allow the prefix")
        self.wait_until_leaf_forgets("10.0.1.101")
        for machine, line in (("mux1", f"{join} --roles mux --address 10.0.1.31/24 --as 65001"), ("host1", f"{as_host} 10.1.1.0/24")):
            joined = json_of(self.nodes[machine], line)
            self.assertEqual((joined["result"], joined.get("bgp_sessions_up")), ("done", 1), f"{machine}: {joined.get('error')}")
        self.assertEqual(json_of(self.nodes["host1"], f"{as_host} 10.1.1.0/24")["result"], "unchanged")
        self.wait_for_route("10.1.1.0/24", "^ *65002$")

    def publish_a_vm(self):
        self.manager.anantactl(*"host attach host1 --name vm1-1 --dip 10.1.1.11 --interface vm1 --tenant shop".split())
        self.manager.anantactl(*"vip create web --port 80 --to vm1-1:8080 --snat vm1-1".split())
        self.wait_until_served_by("vm1-1", vip=self.VIP)
        self.assertEqual(self.nodes["vm1-1"].run("curl", "-fsS", "-m", "60", "http://198.51.100.11:8080/whoami").stdout.strip(), self.VIP)

    def publish_a_member_of_a_network(self):
        host, member = self.nodes["host1"], self.nodes["vm2-1"]
        host.plug("vm2", member, "eth0", "mtu 1500")
        host.ip("link set vm2 up")
        member.ip("address add 172.20.0.2/24 dev eth0", "route add default via 172.20.0.1")
        for line in ("settings set networks.prefixes=198.18.0.0/15 networks.locators=true", "network create prod --tenant shop --subnet 172.20.0.0/24",
                     "vm start vm2-1 host1 --network prod --interface vm2 --wait",
                     "vip create db --network prod --port 80:8080 --to vm2-1 --address 203.0.113.2"):
            self.manager.anantactl(*line.split())
        self.wait_until_served_by("vm2-1", vip="203.0.113.2")

    def announce_a_pool_with_a_community(self):
        announce = [{"by": "bgp", "communities": ["65000:100"], "aggregate4": 28}]
        self.manager.anantactl("pool", "create", "partners", "203.0.113.128/28", "--announce", json.dumps(announce))
        self.manager.anantactl(*"vip create partner --pool partners --port 80 --to vm1-1:8080".split())
        self.wait_for_route("203.0.113.128/28", "Community: 65000:100")
        self.wait_until_well()
        self.assertEqual(self.manager.ask("status")["hosts"]["vms_displaced"], 0)

    def report_a_refused_vip(self):
        self.manager.anantactl(*"vip create lost --port 80 --to vm1-1:8080 --address 192.0.2.77".split())
        eventually(lambda: "vip-undelivered" in [finding["what"] for finding in json_of(self.manager, "status")["findings"]], "status names the VIP")
        self.assertEqual(code_of(self.manager, "status"), 5)
