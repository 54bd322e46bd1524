"""Members at locators: no route of their own, and a change-over under open connections.

    host1   vm1-1 shop .2    vm1-2 bank .2, which calls shop's public VIP by Fastpath
    host2   vm2-1 shop .3    vm2-2 plain
"""

import datetime
import json
import pathlib
import re
import signal
import socket
import subprocess
import unittest

import test_network_routes
from classes import in_ci, long_tier
from harness import TOOLS, Labs, eventually, topology

PORT = 7000
WEB = {4: "203.0.113.10", 6: "2001:db8:5::10"}
WAY_OUT = {4: "203.0.113.20", 6: "2001:db8:5::20"}
PRIVATE_VIP = {4: "10.0.0.200", 6: "2001:db8:f::200"}
MEMBERS = {"vm1-1": "shop", "vm2-1": "shop", "vm1-2": "bank"}
N_DIPS = 2 * len(MEMBERS)


def address_of(vm, family):
    return vm.address if family == 4 else vm.address6


class Locators(unittest.TestCase):
    def begin(self, is_on, *options):
        self.lab = Labs.make("l", managers=1, muxes=1, hosts=2, vms=2).up("--networks", "locators", *options)
        self.addCleanup(self.lab.down)
        self.addCleanup(self.lab.reap)
        self.set_locators(is_on)
        for tenant in ("shop", "bank"):
            self.lab.create_network("prod", tenant)
        self.vms = {vm: self.lab.join(vm, "prod", tenant) for vm, tenant in MEMBERS.items()}
        documents = []
        for family in (4, 6):
            backend = address_of(self.vms["vm2-1"], family)
            endpoints = [{"name": name, "protocol": protocol, "probe": "none", "port": port, "dips": [{"dip": backend, "port": port}]}
                         for name, protocol, port in (("web", "tcp", 8080), ("tcp", "tcp", PORT), ("udp", "udp", PORT))]
            documents += [{"vip": WEB[family], "tenant": "shop", "in": "prod", "endpoints": endpoints},
                          {"private": PRIVATE_VIP[family], "tenant": "shop", "in": "prod", "endpoints": endpoints},
                          {"vip": WAY_OUT[family], "tenant": "bank", "in": "prod", "snat": {"dips": [address_of(self.vms["vm1-2"], family)]}}]
        self.lab.anantactl("apply", "-f", "-", "--wait", stdin=json.dumps(documents))
        for vip in (*WEB.values(), *WAY_OUT.values()):
            self.lab.wait_announced(vip)
        self.wait_routes(is_on)

    def set_locators(self, is_on):
        self.lab.apply_settings(networks={"locators": is_on}, fastpath={"prefixes": [topology.VIP_PREFIX, topology.VIP6_PREFIX]})

    def routes(self):
        """Returns the router's routes into networks.prefixes."""
        return [route["dst"] for family, prefix in (("-4", topology.NETWORK_PREFIX), ("-6", topology.NETWORK_PREFIX6))
                for route in json.loads(self.lab.exec("router1", "ip", "-j", family, "route", "show", "root", prefix).stdout)]

    def wait_routes(self, is_on):
        """Waits until the change-over is complete."""
        def is_complete():
            members = [row for row in self.lab.ask("dip", "list") if row["vm"] in MEMBERS]
            routes = self.routes()
            if is_on:
                return routes == [topology.NETWORK_PREFIX, topology.NETWORK_PREFIX6] and all(row.get("locator") for row in members)
            return len(routes) == N_DIPS + len(PRIVATE_VIP) and not any(row.get("locator") or row["dip"] not in routes for row in members)

        eventually(is_complete, "the router has one route for all members" if is_on else "the router has a route for each member", 90)

    def count_bgp_updates(self):
        said = self.lab.birdc("router1", "show", "protocols", "all")
        return sum(map(int, re.findall(r"Import (?:updates|withdraws): +(\d+)", said)))

    def open_traffic(self):
        """Starts lasting sessions and new connections on each way to vm2-1."""
        server = self.vms["vm2-1"]
        ways = {"vm1-1": [server.address, server.address6, *PRIVATE_VIP.values()], "vm1-2": list(WEB.values()), "client1": list(WEB.values())}
        self.assertEqual(self.lab.spawn("vm2-1", "python3", f"{TOOLS}/peer_server.py", PORT).stdout.readline(), "ready\n")
        self.sessions = [self.lab.spawn(node, "python3", f"{TOOLS}/sessions.py", 2, PORT, *addresses) for node, addresses in ways.items()]
        self.assertEqual({child.stdout.readline() for child in self.sessions}, {"open\n"})
        self.clients = [self.lab.spawn(node, "python3", f"{TOOLS}/new_connections.py", "--patience", 30, *(f"{a}:8080" for a in addresses),
                                       stdin=subprocess.PIPE) for node, addresses in ways.items()]

    def assert_nothing_failed(self):
        for child in self.clients:
            print(file=child.stdin, flush=True)
        for child in self.clients:
            for target, report in json.loads(child.stdout.readline()).items():
                self.assertEqual((target, report["errors"], report["is_steady"]), (target, [], True))
        for child in self.sessions:
            child.send_signal(signal.SIGTERM)
        self.assertEqual([json.loads(child.communicate(timeout=60)[0])["lost"] for child in self.sessions], [[]] * len(self.sessions))

    @in_ci
    def test_no_start_move_or_stop_of_a_member_touches_bgp(self):
        self.check_bgp_is_untouched()

    @long_tier
    def test_no_start_move_or_stop_of_a_member_touches_bgp_on_shared_uplinks(self):
        self.check_bgp_is_untouched("--shared-uplinks", 2)

    def check_bgp_is_untouched(self, *options):
        self.begin(True, *options)
        self.open_traffic()
        n_updates = 10  # in each family: two public VIPs, the prefixes of two hosts, and networks.prefixes
        eventually(lambda: self.count_bgp_updates() == n_updates, "the router has heard of each prefix and public VIP")
        late = self.lab.join("vm2-2", "prod", "shop")
        for host in ("host1", "host2"):
            self.lab.lab("migrate", "vm2-1", host)
        self.assertEqual(self.lab.exec("vm1-1", "curl", "-sS", "-m", 30, f"http://{late.address}:8080/").stdout, "vm2-2\n")
        self.lab.anantactl("vm", "stop", "vm2-2", "host2", "--network", "prod@shop", "--wait")
        self.assert_nothing_failed()
        self.assertEqual(self.count_bgp_updates(), n_updates)
        self.assertGreater(self.lab.counters("host", "host1")["located_frames"], 0)

    @in_ci
    def test_a_settings_file_that_omits_locators_leaves_them_on(self):
        self.begin(True)
        other = {"snat": {"log_s": "30d"}, "networks": {"prefixes": [topology.NETWORK_PREFIX, topology.NETWORK_PREFIX6]}}
        self.lab.anantactl("settings", "apply", "-f", "-", "--wait", stdin=json.dumps(other))
        self.assertIs(self.lab.ask("settings", "show")["networks"].get("locators"), True)
        self.wait_routes(True)
        for client, target in (("vm1-1", self.vms["vm2-1"].address), ("vm1-1", PRIVATE_VIP[4]), ("client1", WEB[4])):
            self.assertEqual(self.lab.exec(client, "curl", "-sS", "-m", 60, f"http://{target}:8080/").stdout, "vm2-1\n", target)

    @long_tier
    def test_a_site_changes_over_and_back_under_open_connections(self):
        self.check_change_over("--mtu", 1500)

    @long_tier
    def test_a_site_with_both_kinds_of_uplink_changes_over_and_back(self):
        self.check_change_over("--shared-uplinks", 1)

    @long_tier
    def test_a_private_vip_keeps_its_route_until_that_of_all_networks_has_spread(self):
        self.begin(False)
        monitor = self.lab.spawn("router1", "ip", "-ts", "-4", "monitor", "route")
        self.set_locators(True)
        self.wait_routes(True)
        monitor.terminate()
        lines = monitor.communicate()[0].splitlines()
        of_cover, of_vip = (datetime.datetime.fromisoformat(next(line for line in lines if re.search(words, line))[1:27])
                            for words in (f"] {topology.NETWORK_PREFIX}", r"] Deleted \S+\.200 "))
        self.assertGreater(of_vip - of_cover, datetime.timedelta(seconds=1))

    @long_tier
    def test_no_connection_to_a_private_vip_fails_while_a_leaf_spine_forgets_its_route(self):
        self.lab = Labs.make("l", managers=1, muxes=2, hosts=2, vms=1).up("--networks", "bgp", "--leaf-spine", "routed")
        self.addCleanup(self.lab.down)
        self.addCleanup(self.lab.reap)
        self.lab.create_network("prod", "shop")
        for vm in ("vm1-1", "vm2-1"):
            self.lab.join(vm, "prod", "shop")
        self.lab.anantactl("vip", "create", "db", "--network", "prod@shop", "--private", "--address", PRIVATE_VIP[4], "--port", 80, "--to", "vm2-1:8080")
        eventually(lambda: self.lab.http(PRIVATE_VIP[4], client="vm1-1", timeout=2)["errors"] == [], "the VIP answers")
        self.sessions = []
        self.clients = [self.lab.spawn("vm1-1", "python3", f"{TOOLS}/new_connections.py", "--patience", 30, f"{PRIVATE_VIP[4]}:80", stdin=subprocess.PIPE)
                        for _ in range(8)]
        self.set_locators(True)
        eventually(lambda: self.lab.exec("leaf1", "ip", "route", "show", "root", topology.NETWORK_PREFIX).stdout.count("proto") == 1, "one route is left", 90)
        self.assert_nothing_failed()

    def check_change_over(self, *options):
        self.begin(False, *options)
        self.open_traffic()
        download = self.lab.spawn("vm1-2", "sh", "-c", f"exec 2>&1; curl -sS -m 200 --limit-rate 2M http://{WEB[4]}:8080/big | sha256sum")
        eventually(lambda: self.lab.counters("host", "host1")["fastpath_agreed"] > 0, "bank's connections take Fastpath")
        for is_on, host in ((True, "host1"), (False, "host2")):
            self.set_locators(is_on)
            self.wait_routes(is_on)
            self.lab.lab("migrate", "vm2-1", host)
        self.assert_nothing_failed()
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())

    @long_tier
    def test_explain_and_capture_show_the_locator_and_a_resolver_answers_through_the_muxes(self):
        self.begin(True)
        client, server = self.vms["vm1-1"], self.vms["vm2-1"]
        locator = next(row["locator"] for row in self.lab.ask("dip", "list") if row["vm"] == "vm2-1" and "." in row["dip"])
        self.assertEqual(locator, "10.1.2.254")
        for source, target in ((client.dips[0], f"{server.dips[0]}:8080"), ("198.51.100.11", f"{WEB[4]}:8080")):
            self.assertRegex(self.lab.anantactl("explain", source, target).stdout, rf"{locator}(.|\n)*vm2-1 gets it")
        self.lab.apply_settings(walls={"open": [{"prefix": "198.51.100.11/32", "protocol": "udp", "ports": PORT}]})
        self.lab.serve("client1", "udp-echo", PORT, "client1")
        self.assertIn("client1", self.lab.exec("vm1-1", "socat", "-t", 5, "-", f"UDP:198.51.100.11:{PORT}", stdin="?").stdout)
        self.assertGreater(self.lab.counters("mux", "mux1")["relayed_packets"], 0)
        self.lab.spawn("client1", "python3", f"{TOOLS}/new_connections.py", f"{WEB[4]}:8080", stdin=subprocess.PIPE)
        for node in ("mux1", "host2"):
            file = pathlib.Path(self.lab.directory, f"{node}.pcapng")
            self.lab.anantactl("capture", file, "--node", node, "--dip", server.dips[0], "--packets", 2)
            self.assertIn(socket.inet_aton("198.51.100.11"), file.read_bytes())


class RoutesWithLocators(test_network_routes.Routes):
    routing = "locators"
    is_long = True
