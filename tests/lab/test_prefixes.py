"""`status` tests the prefixes of VMs that have no VIP, and knows a drained leaf. A running site gets its second family."""

import json
import re
import unittest

from bare_machines import POOL, Node, Segment
from classes import long_tier
from fabric_faults import all_faults
from guide import commands_of, section
from harness import Labs, eventually, lifecycle, topology


@long_tier
class Fabric(unittest.TestCase):
    def up(self, links, *options):
        self.lab = Labs.make("p", managers=1, muxes=1, hosts=2, vms=2)
        self.addCleanup(self.lab.down)
        self.lab.up("--driver", "auto", "--leaf-spine", links, *options)

    def status(self):
        return json.loads(self.lab.anantactl("-o", "json", "status", check=False).stdout)

    def wait_findings(self, *wanted):
        eventually(lambda: self.assertEqual([(found["what"], found["object"]) for found in self.status()["findings"]], list(wanted)) is None,
                   f"the findings are {wanted}")

    def refuse(self, leaves, prefix):
        """Makes the leaves refuse this prefix and no other."""
        for leaf in leaves:
            self.lab.vtysh(leaf, "configure", f"ip prefix-list refuse seq 5 deny {prefix} le 32", "ip prefix-list refuse seq 9 permit 0.0.0.0/0 le 32",
                           "router bgp", "address-family ipv4 unicast", "neighbor nodes prefix-list refuse in")
            self.lab.vtysh(leaf, "clear bgp ipv4 unicast * soft in")

    def test_a_refused_member_is_found_without_a_vip_and_a_closed_port_is_no_fault(self):
        self.up("segment", "--networks", "bgp")
        self.lab.create_network("prod", "shop")
        self.lab.join("vm2-2", "prod", "shop")
        self.lab.anantactl("vm", "start", "absent", "host2", "--network", "prod", "--interface", "absent")
        self.refuse(("leaf3", "leaf4"), topology.NETWORK_PREFIX)
        self.wait_findings(("prefix-unreached", "host host2"))
        self.refuse(("leaf3", "leaf4"), "192.0.2.0/24")
        self.wait_findings()

    def test_a_refused_prefix_of_the_networks_is_found_without_a_vip(self):
        self.up("segment", "--networks", "locators")
        self.lab.create_network("prod", "shop")
        self.lab.configure("mux1", probe_vips=True)  # as `join` does
        self.lab.join("vm2-2", "prod", "shop")
        self.refuse(("leaf1", "leaf2"), topology.NETWORK_PREFIX)
        self.wait_findings(("networks-unrouted", f"prefix {topology.NETWORK_PREFIX}"))
        self.refuse(("leaf1", "leaf2"), "192.0.2.0/24")
        self.wait_findings()

    def test_a_drained_leaf_that_loses_its_power_is_one_note(self):
        def has_one_note(words):
            status = self.status()
            self.assertEqual([words in note["text"] for note in status["notes"] if note["what"] == "leaf-drained"], [True])
            self.assertEqual(status["findings"], [])
            return True

        def are_sessions_down():
            return all(self.lab.ask(node[:-1], "show", node)["bgp"][0]["state"] != "Established" for node in ("mux1", "host1"))

        self.up("routed")
        self.wait_findings()
        self.lab.vtysh("leaf1", "configure", "router bgp", "bgp graceful-shutdown")
        eventually(lambda: has_one_note("3 more gateway addresses): it marks"), "both nodes know of the drain")
        site = lifecycle.Lab(self.lab.prefix)
        next(fault for fault in all_faults(site.topo) if fault.name == "leaf1 loses power").begin(site)
        eventually(are_sessions_down, "the nodes miss the leaf")
        eventually(lambda: has_one_note("has stopped"), "the leaf is one note")


@long_tier
class SecondFamily(unittest.TestCase):
    def start_member(self, segment, server, name):
        vm = Node(segment.prefix, name)
        segment.callback(vm.delete)
        vm.create()
        server.ip(f"link add name {name} type veth peer name eth0 netns {vm.namespace}", f"link set {name} up")
        _, vm.address6 = segment.servers[0].ask("vm", "start", name, server.name, "--network", "prod", "--interface", name, "--wait")["addresses"]
        vm.ip("link set eth0 up", f"address add {vm.address6}/64 dev eth0 nodad", "route replace default via fd12::1")
        return vm

    def test_servers_get_ipv6_without_a_reset(self):
        def join(*options):
            return second.run(*re.search(r"anantactl join .*", first.anantactl("token", "create", "--roles", "mux,agent").stdout)[0].split(), *options)

        def findings():
            return [found["what"] for found in json.loads(first.anantactl("-o", "json", "status", check=False).stdout)["findings"]]

        segment = self.enterContext(Segment())
        first, second = segment.add_server(), segment.add_server()
        first.anantactl("init", "--pool", POOL, "--address", first.address)
        join("--address", second.address)
        first.anantactl("settings", "set", "networks.prefixes=198.18.0.0/15,fd00:a::/40")
        create = "network", "create", "prod", "--tenant", "shop", "--subnet", "10.0.0.0/24,fd12::/64"
        self.assertIn("no host has an IPv6 address", first.anantactl(*create, check=False).stderr)

        first.anantactl("init", "--address", f"{first.address},{first.address6}")
        first.anantactl(*create)
        app, db = self.start_member(segment, first, "app"), self.start_member(segment, second, "db")
        eventually(lambda: "family-missing" in findings(), "status names the server without IPv6")
        self.assertNotEqual(app.run("ping", "-c3", "-W1", db.address6, check=False).returncode, 0)

        [command] = commands_of(section("docs/guides/maintenance.md", "Add the second address family"))
        token = re.search(r"ananta1-\S+", first.anantactl("token", "create", "--roles", "mux,agent").stdout)[0]
        second.run(*command.script.replace("ananta1-...", token).split())
        self.assertIn("Nothing needs to change", join("--address", f"{second.address},{second.address6}").stdout)
        for server in first, second:
            self.assertEqual([first.ask(kind, "show", server.name)["address6"] for kind in ("mux", "host")], [server.address6] * 2)
        first.anantactl("vip", "create", "six", "--address", "2001:db8::f0", "--port", "80", "--to", f"[{second.address6}]:8080", "--wait")
        eventually(lambda: segment.client.run("curl", "-fsm2", "http://[2001:db8::f0]/", check=False).returncode == 0, "an IPv6 VIP answers")
        eventually(lambda: app.run("ping", "-c1", "-W1", db.address6, check=False).returncode == 0, "the members reach each other over IPv6")
        eventually(lambda: findings() == [], "all is well")
