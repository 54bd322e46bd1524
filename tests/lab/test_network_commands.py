"""Members of private networks that libvirt's hook starts, and members on a site that only `init` and `join` have set up."""

import pathlib
import subprocess
import unittest

import domains
from bare_machines import PACKAGES, POOL, Node, Segment
from classes import long_tier
from harness import Labs, eventually
from machine import kernel_state

MAC = "02:00:00:00:00:50"
PREFIXES = "198.18.0.0/15,fd00:a::/40"


def member_domain(attributes, interface="vnet0"):
    return domains.domain("", MAC, interface, attributes).replace('address="" ', "")


@long_tier
class Hook(unittest.TestCase):
    def setUp(self):
        self.lab = Labs.make("k", managers=1, muxes=1, hosts=2, vms=0).up("--networks", "proxy_arp")
        self.addCleanup(self.lab.down)
        self.lab.create_network("prod", "shop", ("10.0.0.0/24", "fd12::/64"))
        for host in ("host1", "host2"):
            self.lab.anantactl("host", "set", host, "--tenants", "shop")

    def hook(self, host, operations, xml, name="db"):
        for operation in operations.split():
            done = domains.hook(self.lab, host, name, operation, xml)
            self.assertEqual((done.returncode, done.stderr), (0, ""), f"{operation} on {host}")

    def members(self):
        return [(row["address"], row["host"], row["state"]) for row in self.lab.ask("network", "show", "prod")["status"]["members"]]

    def assert_members(self, host, state):
        self.assertEqual(self.members(), [("10.0.0.2", host, state), ("fd12::2", host, state)])

    def test_a_domain_gets_its_addresses_keeps_them_on_any_host_and_frees_them_when_it_is_undefined(self):
        for attributes, cause in (('network="prod"', "its tenant"), ('network="../prod" tenant="shop"', "its tenant"),
                                  ('network="test" tenant="shop"', "host set --tenants"), ('network="prod@shop" address="10.0.1.5"', "none of"),
                                  ('network="prod@shop" dns="192.0.2.53"', "cannot be combined")):
            done = domains.hook(self.lab, "host1", "db", "prepare", member_domain(attributes))
            self.assertTrue(done.returncode == 1 and cause in done.stderr, (attributes, done.stderr))
        xml = member_domain('network="prod" tenant="shop" egress-pps="50000"')
        self.hook("host1", "prepare started", xml)
        self.assert_members("host1", "attached")
        self.assertEqual(self.lab.ask("dip", "show", "fd12::2%prod")["egress_pps"], 50000)
        self.hook("host2", "migrate prepare", xml)
        self.assertEqual([row["move"]["to"] for row in self.lab.ask("dip", "list")], ["host2", "host2"])
        self.hook("host2", "release", xml)  # the migration is called off
        self.assert_members("host1", "attached")
        self.hook("host1", "release", xml)
        self.assert_members("host1", "stopped")

        definition = pathlib.Path(self.lab.directory, "host2/definitions/db.xml")
        definition.parent.mkdir()
        xml = member_domain('network="prod" tenant="shop"')
        definition.write_text(xml)
        self.hook("host2", "migrate prepare", xml)  # an offline migration
        self.assert_members("host2", "attached")
        self.assertIsNone(self.lab.ask("dip", "show", "10.0.0.2%prod")["egress_pps"])
        self.hook("host2", "release", xml)
        definition.unlink()
        domains.sweep(self.lab, "host2")
        self.assertEqual(self.members(), [])

        xml = member_domain('network="prod@shop" address="10.0.0.9"')
        self.hook("host1", "prepare release", xml, "web")
        self.assertEqual(self.members(), [("10.0.0.9", "host1", "stopped")])
        self.lab.anantactl("host", "detach", "host1", "--dip", "10.0.0.9%prod")
        self.lab.anantactl("network", "delete", "prod")
        self.hook("host1", "release", xml, "web")


@long_tier
class BareSite(unittest.TestCase):
    maxDiff = None

    def start_member(self, segment, server, name):
        """A namespace at a veth of the server, with the addresses that the managers choose."""
        vm = Node(segment.prefix, name)
        segment.callback(vm.delete)
        vm.create()
        server.ip(f"link add name {name} type veth peer name eth0 netns {vm.namespace}", f"link set {name} up")
        v4, v6 = segment.servers[0].ask("vm", "start", name, server.name, "--network", "prod", "--interface", name, "--wait")["addresses"]
        vm.ip("link set lo up", "link set eth0 up", f"address add {v4}/24 dev eth0", f"address add {v6}/64 dev eth0 nodad",
              "route add default via 10.0.0.1", "route replace default via fd12::1")
        return vm

    def routes(self, server):
        return [line.split()[0] for family in ("-4", "-6") for line in server.run("ip", family, "route", "show", "proto", "204").stdout.splitlines()]

    def test_members_reach_each_other_and_a_private_vip_without_a_router(self):
        segment = self.enterContext(Segment())
        first, second = segment.add_server(), segment.add_server()
        before = kernel_state(second.namespace)
        first.anantactl("init", "--pool", POOL)
        second.join(first)
        self.assertNotIn("proxy_arp", second.run("cat", "/etc/ananta/agent.json").stdout)  # it would change how plain VMs migrate
        first.anantactl("settings", "set", f"networks.prefixes={PREFIXES},100.64.0.0/16", "--wait")
        eventually(lambda: len(self.routes(second)) == 3, "the machine has a route for each prefix")
        first.anantactl("settings", "set", f"networks.prefixes={PREFIXES}", "--wait")
        second.run("ip", "route", "delete", "198.18.0.0/15")
        eventually(lambda: self.routes(second) == PREFIXES.split(","), "the routes follow the setting, and are repaired")

        first.anantactl("network", "create", "prod", "--tenant", "shop", "--subnet", "10.0.0.0/24,fd12::/64")
        db = self.start_member(segment, second, "db")
        clients = [self.start_member(segment, server, f"app{n}") for n, server in enumerate(segment.servers)]
        service = segment.enter_context(subprocess.Popen(db.command("socat", "TCP6-LISTEN:5432,fork,reuseaddr", "SYSTEM:echo db")))
        segment.callback(service.kill)
        said = first.anantactl("vip", "create", "db", "--network", "prod", "--private", "--port", "5432", "--to", "db").stdout
        self.assertIn("db is served at 10.0.0.5%prod", said)
        first.anantactl("vip", "create", "db6", "--private", "--address", "fd12::80", "--port", "5432", "--to", "db")
        for client in clients:
            for address in ("10.0.0.2", "[fd12::2]", "10.0.0.5", "[fd12::80]"):
                self.assertEqual(client.run("socat", "-T10", "-u", f"TCP:{address}:5432,connect-timeout=20", "-").stdout, "db\n")

        for name in ("db", "app1"):
            second.ip(f"link delete {name}")
        second.run("dpkg", "--purge", *PACKAGES)
        self.assertEqual(kernel_state(second.namespace), before)

    def test_a_segment_has_a_border_and_its_members_have_resolvers(self):
        segment = self.enterContext(Segment())
        first, second = segment.add_server(), segment.add_server()
        first.anantactl("init", "--pool", POOL)
        second.join(first)
        said = first.anantactl("settings", "set", f"networks.prefixes={PREFIXES}", 'walls.open+={"prefix":"192.0.2.1/32","protocol":"udp","ports":53}')
        self.assertIn("forges a server's addresses", said.stderr)
        self.assertEqual(first.anantactl("network", "create", "prod", "--tenant", "shop", "--subnet", "10.0.0.0/24,fd12::/64").stderr, "")
        app, db = self.start_member(segment, first, "app"), self.start_member(segment, second, "db")
        dnsmasq = segment.router.command("dnsmasq", "-k", "-C", "/dev/null", "-Rh", "--pid-file=", "-A/example.test/192.0.2.77")
        lan = segment.enter_context(subprocess.Popen(dnsmasq))
        segment.callback(lan.kill)

        def resolves(vm, server, name, address):
            eventually(lambda: vm.run("dig", "+short", "+time=1", f"@{server}", name).stdout == f"{address}\n", f"{vm.name} asks {server} for {name}")

        for server in (first, first, second):
            server.anantactl("resolver", "enable", "--dns", "192.0.2.1", "--wait")
        resolves(db, first.address, "example.test", "192.0.2.77")
        first.anantactl("vip", "reserve", "public", "--tenant", "shop")
        first.anantactl("vip", "give", "public", "db", "--wait")
        first.anantactl("vip", "apply", "-f", "-", "--wait", stdin='{"name": "egress", "tenant": "shop", "in": "prod", "snat": {"dips": ["10.0.0.2"]}}')
        for vm in (app, db):
            resolves(vm, "192.0.2.1", "example.test", "192.0.2.77")
            for address in (first.address, first.address6, second.address):
                resolves(vm, address, "db.prod.internal", "10.0.0.3")
        self.assertEqual(first.ask("status")["findings"], [])

        db.run("nft", "table inet t { counter pings {}; chain c { type filter hook input priority 0; ip saddr 10.0.0.77 counter name pings; "
                      "ip6 saddr fd12::77 counter name pings; }; }")
        mac = second.run("ip", "-brief", "link", "show", "eth0").stdout.split()[2]
        for own, dip in (("198.18.0.77/24", "198.18.0.3"), ("fd00:a::77/64 nodad", "fd00:a::3")):
            segment.client.ip(f"address add {own} dev eth0", f"neighbour replace {dip} lladdr {mac} dev eth0")
            self.assertNotEqual(segment.client.run("ping", "-c1", "-W1", dip, check=False).returncode, 0)
        eventually(lambda: "sends from networks.prefixes" in " ".join(first.anantactl("status", check=False).stdout.split()), "status names the impostor")
        self.assertIn("packets 0 ", db.run("nft", "list counters").stdout)

        first.anantactl("resolver", "disable")
        first.anantactl("vip", "delete", "public")
        for address in ("10.0.0.3", "fd12::3"):
            first.anantactl("host", "detach", second.name, "--dip", f"{address}%prod")
        second.anantactl("reset", "--yes")
        self.assertEqual(first.ask("resolver", "list"), [])
        for server in (first, second):
            self.assertEqual(server.run("find", "/etc/systemd", "/var/lib/unbound", "-name", "ananta-resolver*", "-o", "-name", "ananta").stdout, "")
