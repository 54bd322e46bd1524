"""Private networks. The tenants shop and bank both use 10.0.0.0/24 and 2001:db8:f::/64, which are also the prefixes of the fabric.

Each test makes this lab, and runs the methods "check_" of its class there. The methods "then_" follow, because they change the lab.

    host1   vm1-1 shop .2    vm1-2 bank .2    vm1-3 shop .4
    host2   vm2-1 shop .3    vm2-2 bank .3    vm2-3 plain
"""

import json
import os
import pathlib
import signal
import tempfile
import unittest
import unittest.mock

from classes import in_ci, long_tier
from harness import SUBNETS, TOOLS, Labs, dip, dip6, eventually, in_url

CLIENT = {4: "198.51.100.11", 6: "2001:db8:c::11"}
WEB = {4: "203.0.113.10", 6: "2001:db8:5::10"}
FLOATING = {4: "203.0.113.50", 6: "2001:db8:5::50"}
DNS = {4: "192.0.2.53", 6: "2001:db8:53::53"}
FAMILIES = (4, 6)
PORT, CLOSED_PORT = 7000, 7001
MEMBERS = {"vm1-1": "shop", "vm2-1": "shop", "vm1-3": "shop", "vm1-2": "bank", "vm2-2": "bank"}  # in the order in which they start
PLAIN = "vm2-3"


def private(number, family=4):
    return f"10.0.0.{number}" if family == 4 else f"2001:db8:f::{number}"


def web_endpoint(*addresses, **more):
    return {"name": "web", "protocol": "tcp", "probe": "none", "port": 80, "dips": [{"dip": address, "port": 8080} for address in addresses], **more}


class NetworksTest(unittest.TestCase):
    def run_checks(self, *options, routing="bgp", vms=3, **sizes):
        self.is_bgp = routing == "bgp"
        self.has_locators = routing == "locators"
        self.lab = Labs.make("n", managers=1, muxes=1, hosts=2, vms=vms, **sizes).up("--networks", routing, *options)
        self.addCleanup(self.lab.down)
        self.set_up_tenants()
        for name in sorted(name for name in dir(self) if name.startswith(("check_", "then_"))):
            with self.subTest(name.replace("_", " ")):
                getattr(self, name)()

    def set_up_tenants(self):
        """Both have a private VIP at .200. Only shop has a way out: SNAT for .2 and .3, and floating IPs for .4."""
        for tenant in ("shop", "bank"):
            network = {"network": "prod", "tenant": tenant, "subnets": SUBNETS, "dns": list(DNS.values())}
            self.lab.anantactl("network", "apply", "-f", "-", stdin=json.dumps(network))
        self.members = {vm: self.lab.join(vm, "prod", tenant) for vm, tenant in MEMBERS.items()}
        documents = []
        for family in FAMILIES:
            snat = [SUBNETS[0]] if family == 4 else [private(2, 6), private(3, 6)]
            web = web_endpoint(private(3, family), probe={"type": "http", "port": 8080, "path": "/"})
            documents.append({"vip": WEB[family], "tenant": "shop", "in": "prod", "endpoints": [web], "snat": {"dips": snat}})
            documents += [{"name": f"inner{family}", "private": private(200, family), "tenant": tenant, "in": "prod", "endpoints": [web]}
                          for tenant in ("shop", "bank")]
        self.lab.anantactl("apply", "-f", "-", "--wait", stdin=json.dumps(documents))
        for family in FAMILIES:
            self.lab.anantactl("vip", "give", FLOATING[family], f"{private(4, family)}%prod", "--tenant", "shop", "--open", "all", "--wait")
        n_routes = 3 if self.has_locators else 4  # one route covers all private VIPs
        for family in FAMILIES:
            eventually(lambda: self.lab.exec("router1", "ip", f"-{family}", "route", "show", "via", private(31, family)).stdout.count("\n") == n_routes,
                       "mux1 announces two public and two private VIPs")
        if self.is_bgp:
            self.lab.wait_routed(*MEMBERS)
        self.start("client1", "peer_server", PORT)

    def start(self, node, tool, *arguments):
        child = self.lab.spawn(node, "python3", f"{TOOLS}/{tool}.py", *arguments)
        self.assertIn(child.stdout.readline(), ("ready\n", "open\n"))
        return child

    def fetch(self, node, address, port=8080, path="/whoami", **more):
        return self.lab.exec(node, "busybox", "wget", "-qO-", "-Y", "off", f"http://{in_url(address)}:{port}{path}", timeout_s=60, **more)

    def whoami(self, node, address, port=8080):
        """The VM that answers, and the client's address as that VM sees it."""
        vm, socket = self.fetch(node, address, port).stdout.split()
        return vm, socket.rpartition(":")[0]

    def seen_outside(self, vm, family):
        return self.lab.exec(vm, "socat", "-t", 30, "-", f"TCP:{in_url(CLIENT[family])}:{PORT}").stdout.split()[0]

    def drops(self, reason):
        return sum(self.lab.counters("host", host).get(f"drop_{reason}", 0) for host in ("host1", "host2"))

    def assert_dropped(self, sends, reason):
        """Each of (node, address) sends a datagram. The agents count all of them under this reason."""
        before = self.drops(reason)
        for node, address in sends:
            self.lab.exec(node, "socat", "-u", "-", f"UDP:{in_url(address)}:{CLOSED_PORT}", stdin="?")
        eventually(lambda: self.drops(reason) >= before + len(sends), f"{len(sends)} datagrams are dropped as {reason}")

    def hidden_dips(self, vm):
        """Only operators see them."""
        return [row["dip"] for row in self.lab.ask("dip", "list") if row["vm"] == vm]

    def fabric_addresses(self, vm):
        """Returns the addresses at which the fabric reaches a member."""
        return [row.get("locator") or row["dip"] for row in self.lab.ask("dip", "list") if row["vm"] == vm]

    def migrate(self, vm, host):
        self.lab.lab("migrate", vm, host)
        if self.is_bgp:
            self.lab.wait_routed(vm)

    # --- the checks of all labs

    def check_both_tenants_get_the_lowest_addresses(self):
        self.assertEqual({vm: (node.address, node.address6) for vm, node in self.members.items()},
                         {vm: (private(n), private(n, 6)) for vm, n in zip(MEMBERS, (2, 3, 4, 2, 3))})

    def check_an_address_leads_to_the_vm_of_the_own_tenant(self):
        for family in FAMILIES:
            for client, number, server in (("vm1-1", 3, "vm2-1"), ("vm1-2", 3, "vm2-2"), ("vm1-1", 4, "vm1-3")):
                self.assertEqual(self.whoami(client, private(number, family)), (server, private(2, family)))

    def check_a_private_vip_leads_to_the_vm_of_the_own_tenant(self):
        for family in FAMILIES:
            for client, server in (("vm1-1", "vm2-1"), ("vm1-2", "vm2-2")):
                self.assertEqual(self.whoami(client, private(200, family), 80), (server, private(2, family)))

    def check_a_public_vip_and_a_floating_ip_show_the_real_client(self):
        for family in FAMILIES:
            self.assertEqual(self.whoami("client1", WEB[family], 80), ("vm2-1", CLIENT[family]))
            self.assertEqual(self.whoami("client1", FLOATING[family]), ("vm1-3", CLIENT[family]))

    def check_members_leave_by_snat_or_by_their_floating_ip(self):
        for family in FAMILIES:
            self.assertEqual([self.seen_outside(vm, family) for vm in ("vm1-1", "vm1-3")], [WEB[family], FLOATING[family]])
            self.assertEqual(self.whoami("vm1-3", (dip if family == 4 else dip6)(PLAIN)), (PLAIN, FLOATING[family]))


class NamespaceChecks(NetworksTest):
    """For VMs that are namespaces, which have this machine's tools."""

    def check_a_member_without_a_way_out_stays_inside(self):
        watches = [self.lab.watch(node, f"udp dport {CLOSED_PORT}") for node in ("client1", PLAIN)]
        self.assert_dropped([("vm1-2", address) for address in (*CLIENT.values(), dip(PLAIN), dip6(PLAIN))], "outside_network")
        self.assertEqual([watch.packets() for watch in watches], [0, 0])

    def check_nobody_reaches_a_member_at_its_hidden_dip(self):
        watch = self.lab.watch("vm2-1", f"udp dport {CLOSED_PORT}")
        self.assert_dropped([(node, address) for node in ("vm1-2", "vm2-2", PLAIN, "client1") for address in self.hidden_dips("vm2-1")], "outside_network")
        if self.has_locators:
            self.assert_dropped([(node, address) for node in (PLAIN, "client1") for address in self.fabric_addresses("vm2-1")], "outside_network")
        self.assertEqual(watch.packets(), 0)
        self.lab.exec("vm1-1", "socat", "-u", "-", f"UDP:{private(3)}:{CLOSED_PORT}", stdin="?")
        eventually(lambda: watch.packets() == 1, "the watch counts a member's datagram")

    def check_dhcp_gives_the_private_addresses(self):
        got = self.lease("vm2-2", 4)
        want = {"new_ip_address": private(3), "new_subnet_mask": "255.255.255.0", "new_routers": private(1), "new_domain_name_servers": DNS[4]}
        self.assertEqual({name: got.get(name) for name in want}, want)
        got = self.lease("vm2-2", 6)
        self.assertEqual((got["new_ip6_address"], got["new_dhcp6_name_servers"]), (private(3, 6), DNS[6]))

    def lease(self, vm, family):
        """What dhclient would configure, by the names that its script is given."""
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        script, said = directory / "script", directory / "said"
        script.write_text(f'#!/bin/sh\ncase $reason in BOUND*) env > {said}.new; mv {said}.new {said};; esac\n', encoding="utf-8")
        script.chmod(0o755)
        (directory / "conf").write_text("request subnet-mask, routers, domain-name-servers, dhcp6.name-servers;\n", encoding="utf-8")
        client = self.lab.spawn(vm, "dhclient", f"-{family}", "-d", "-cf", directory / "conf", "-sf", script, "-lf", directory / "leases", "--no-pid", "eth0")
        eventually(said.exists, f"{vm} gets a lease over IPv{family}")
        client.kill()
        return dict(line.partition("=")[::2] for line in said.read_text(encoding="utf-8").splitlines())

    def check_groups_name_private_addresses(self):
        """.4 lets in .3 by its IPv4 address, and .2 by its group."""
        groups = [{"group": "friends", "tenant": "shop", "rules": [{"direction": "in"}, {"direction": "out"}]},
                  {"group": "db", "tenant": "shop", "rules": [{"direction": "in", "prefix": f"{private(3)}/32"}, {"direction": "in", "group": "friends"}]}]
        self.lab.anantactl("group", "apply", "-f", "-", stdin=json.dumps(groups))
        policies = {self.members["vm1-1"].dips[1]: "friends", **dict.fromkeys(self.members["vm1-3"].dips, "db")}
        try:
            for member, group in policies.items():
                self.lab.anantactl("dip", "set", member, "--groups", group, "--wait")
            self.assertEqual(self.whoami("vm2-1", private(4)), ("vm1-3", private(3)))
            for family in FAMILIES:
                self.assertEqual(self.whoami("vm1-1", private(4, family)), ("vm1-3", private(2, family)))
            self.assert_dropped([("vm2-1", private(4, 6))], "group_in")
        finally:
            for member in policies:
                self.lab.anantactl("dip", "set", member, "--groups", "", "--wait")

    def then_a_migration_keeps_downloads_and_sessions(self):
        """The downloads wait for their readers until the VM has moved."""
        gate = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "open")
        read_later = f"(dd bs=1 count=1 status=none; echo begun >&3; until [ -e {gate} ]; do sleep 0.05; done; cat) | sha256sum"
        downloads = [self.lab.spawn(node, "sh", "-c", f"exec 2>&1 3>&1; curl -sS --max-time 100 http://{where}/big | {read_later}")
                     for node, where in (("vm1-1", f"{private(3)}:8080"), ("vm1-1", f"[{private(200, 6)}]"), ("client1", WEB[4]))]
        for download in downloads:
            self.assertEqual(download.stdout.readline(), "begun\n")
        self.start("vm1-1", "peer_server", PORT)
        sessions = self.start("vm2-1", "sessions", 3, PORT, private(2), private(2, 6), *CLIENT.values())
        self.migrate("vm2-1", "host1")
        gate.touch()
        self.assertEqual([self.lab.checksum_of(download) for download in downloads], [self.lab.big_checksum()] * len(downloads))
        sessions.send_signal(signal.SIGTERM)
        self.assertEqual(json.loads(sessions.communicate(timeout=60)[0])["lost"], [])
        self.assertEqual([self.whoami(vm, private(3))[0] for vm in ("vm1-1", "vm1-2")], ["vm2-1", "vm2-2"])


@in_ci
class TwoTenants(NamespaceChecks):
    def test_two_tenants_use_one_prefix_and_neither_reaches_the_other(self):
        self.run_checks()


@long_tier
class OtherFabrics(NamespaceChecks):
    def test_with_af_packet_and_two_shards(self):
        with unittest.mock.patch.dict(os.environ, ANANTA_LAB_AGENT_WORKERS="2"):
            self.run_checks("--driver", "af_packet")

    def test_with_proxy_arp(self):
        self.run_checks(routing="proxy_arp")

    def test_with_locators(self):
        self.run_checks(routing="locators")

    def test_with_locators_af_packet_and_two_shards(self):
        with unittest.mock.patch.dict(os.environ, ANANTA_LAB_AGENT_WORKERS="2"):
            self.run_checks("--driver", "af_packet", routing="locators")

    def check_any_ip_protocol_passes_between_members(self):
        protocols = (33, 47, 50, 112, 132, 136, 253)
        self.start("vm2-2", "any_protocol", "serve", *protocols)
        for family in FAMILIES:
            self.assertEqual(self.lab.tool("vm1-2", "any_protocol", "ask", private(3, family), *protocols)["answered"], list(protocols))

    def check_fragments_and_pings_pass_between_members(self):
        self.lab.serve("vm2-2", "tcp-echo", PORT)
        self.lab.serve("vm2-2", "udp-echo", PORT, "vm2-2")
        ways = ["fragments", "large ping", "ping", "tcp", "udp"]
        addresses = [private(3, family) for family in FAMILIES]
        self.assertEqual(self.lab.tool("vm1-2", "reach", PORT, *addresses, "--wait-for", *ways), dict.fromkeys(addresses, ways))

    def check_an_icmp_error_of_a_member_finds_the_senders_socket(self):
        for family in FAMILIES:
            done = self.lab.exec("vm1-2", "socat", "-t", 30, "-", f"UDP:{in_url(private(3, family))}:{CLOSED_PORT}", stdin="?", check=False)
            self.assertIn("Connection refused", done.stderr)

    def check_members_learn_a_smaller_mtu_of_the_fabric(self):
        """The router sends the errors. Its own addresses lie in the tenants' subnets."""
        self.lab.serve("vm2-2", "udp-echo", PORT + 2, "vm2-2")
        for address in self.fabric_addresses("vm2-2"):
            family = 6 if ":" in address else 4
            route = (address, *(("via", private(102, family)) if self.is_bgp or self.has_locators else ("dev", "eth0")), "metric", 1, "mtu", "lock", 1400)
            self.lab.exec("router1", "ip", "route", "add", *route)
            self.assertEqual(self.lab.tool("vm1-2", "path_mtu", private(3, family), PORT + 2), {"mtu": 1400, "echoed": 1400 - (28 if family == 4 else 48)})
            self.lab.exec("router1", "ip", "route", "delete", *route)

    def then_a_vm_gets_the_address_of_a_manager(self):
        watch = self.lab.watch("mgr1", "tcp dport 8080")
        member = self.lab.join(PLAIN, "prod", "bank", "--address", private(11))  # that of mgr1
        if self.is_bgp:
            self.lab.wait_routed(PLAIN)
        self.assertEqual(member.address, private(11))
        self.assertEqual(self.whoami("vm1-2", private(11)), (PLAIN, private(2)))
        self.assertRegex(self.fetch("vm1-1", private(11), check=False).stderr, "unreachable|No route")  # shop has no such VM
        self.assertEqual(watch.packets(), 0)

    def then_the_agent_restarts_without_managers(self):
        self.lab.wait_saved("host1")
        self.lab.kill("mgr1")
        self.lab.restart("host1")
        eventually(lambda: self.whoami("vm1-1", private(4)) == ("vm1-3", private(2)), "members of host1 reach each other")
        self.assertEqual(self.whoami("vm1-1", private(3, 6)), ("vm2-1", private(2, 6)))


@long_tier
class Guests(NetworksTest):
    """vm1-2 and vm2-2 have vhost-user cards, and the others have taps."""

    def test_emulated_machines_with_their_default_offloads(self):
        self.run_checks("--timeout", 300, "--driver", "af_packet", vms=0, guests=6)

    def test_emulated_machines_with_locators(self):
        self.run_checks("--timeout", 300, "--driver", "af_packet", routing="locators", vms=0, guests=6)

    def check_large_frames_pass_between_members(self):
        for client, address, port in (("vm1-1", private(3), 8080), ("vm1-2", private(3, 6), 8080), ("vm1-1", private(4, 6), 8080), ("vm1-2", private(200), 80)):
            self.lab.exec(client, "sh", "-c", f"busybox wget -qO- http://{in_url(address)}:{port}/big | cmp - /big", timeout_s=300)

    def check_the_kernels_wireguard_passes_between_members(self):
        for ends, family in ((("vm1-1", "vm2-1"), 4), (("vm1-2", "vm2-2"), 6)):
            secrets = [self.lab.exec("client1", "wg", "genkey").stdout.strip() for _ in ends]  # in a guest, this would hide a lack of entropy
            keys = [self.lab.exec(vm, "sh", "-c", f"echo {secret} | tee /key | wg pubkey").stdout.strip() for vm, secret in zip(ends, secrets)]
            for i, vm in enumerate(ends):
                self.lab.exec(vm, "sh", "-ec", f"""ip link add wg0 up type wireguard; ip address add 192.168.7.{i + 1}/24 dev wg0
                    wg set wg0 private-key /key listen-port 51820
                    wg set wg0 peer {keys[1 - i]} allowed-ips 192.168.7.0/24 endpoint {in_url(private(3 - i, family))}:51820""")
            self.lab.exec(ends[0], "sh", "-c", "busybox wget -qO- http://192.168.7.2:8080/big | cmp - /big", timeout_s=300)

    def then_qemu_migrates_members(self):
        download = self.lab.start_download(WEB[4])
        for vm in ("vm2-1", "vm2-2"):
            self.migrate(vm, "host1")
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
        self.assertEqual([self.whoami(vm, private(3))[0] for vm in ("vm1-1", "vm1-2")], ["vm2-1", "vm2-2"])
        self.assertEqual({row["host"] for row in self.lab.ask("dip", "list") if row["vm"] in ("vm2-1", "vm2-2")}, {"host1"})
