"""`init` and `join` build a cloud behind FRR routers, with the commands that the pages print. Only the fabric leads to the managers."""

import json
import re
import unittest

from classes import long_tier
from cloud_machines import Fabric
from guide import Command, Reader, commands_of, read
from harness import eventually
from test_bare_site import wait_for_answers
from test_ways_in import copy_packages, guides_of, in_home

INSTALLING, VMS = "docs/guides/cloud-installing.md", "docs/guides/cloud-vms.md"
MAINTENANCE, UPGRADING, RECOVERY = "docs/guides/maintenance.md", "docs/guides/upgrading.md", "docs/guides/recovery.md"
FABRIC = "docs/reference/fabric.md"
VIP = "203.0.113.1"
SEVEN = ("mgr1", "mgr2", "mgr3", "mux1", "mux2", "host1", "host2")


def printed_join(page, machine):
    return next(command.script for command in commands_of(read(page)) if command.machine == machine)


class Length(unittest.TestCase):
    def test_the_way_has_six_pages(self):
        self.assertLessEqual(1 + len(guides_of("cloud")), 6)

    def test_a_vip_with_snat_takes_at_most_15_commands_and_one_on_each_further_machine(self):
        changes = [command for page in (INSTALLING, VMS) for command in commands_of(read(page)) if not command.only_reads]
        lines = [line for command in changes for line in command.script.replace("\\\n", "").splitlines()]
        self.assertLessEqual(len(lines), 15)
        self.assertEqual([line for line in lines if not re.fullmatch(r"anantactl [^;&|<]*", line)], [])
        self.assertEqual([command.machine for command in changes if command.machine], list(SEVEN[1:]))


class OnFabric(unittest.TestCase):
    def build(self, *machines, **more):
        self.fabric = self.enterContext(Fabric(*machines, **more))
        self.nodes = self.fabric.nodes
        self.tokens = {}
        self.manager = self.nodes["mgr1"]

    def shell(self, machine, script):
        """Pastes the last token that a command has printed for the role, as a reader does."""
        if "ananta1-..." in script:
            script = script.replace("ananta1-...", self.tokens[re.search(r"--roles (\w+)", script)[1]])
        code, output = in_home(self.nodes[machine], script)
        if invitation := re.search(r"(?s)admits \d+ machines? as (\S+) .*(ananta1-\S+)", output):
            self.tokens.update(dict.fromkeys(invitation[1].split(","), invitation[2]))
        return code, output

    def expect(self, machine, script, code, words):
        actual, output = self.shell(machine, script)
        self.assertEqual(actual, code, output)
        self.assertRegex(output, words)
        return output

    def reader(self, page):
        return Reader(page, self.shell, "mgr1")

    def found(self, replacements=None):
        """Runs the guide's commands on the first manager."""
        page = self.reader(INSTALLING)
        page.commands = [command for command in page.commands if not command.machine]
        page.run("token create --roles agent", replace=replacements)

    def start_routers(self):
        for name in ("spine1", "leaf1", "leaf2"):
            self.fabric.start_router(name, self.manager.run("cat", f"/root/{name}.conf").stdout)

    def wait_until_served_by(self, *vms, vip=VIP):
        wait_for_answers(self.nodes["client1"], vip, [self.nodes[vm] for vm in vms])

    def wait_until_well(self):
        eventually(lambda: self.manager.anantactl("status"), "the site is well")

    def listed(self, noun):
        return [row["name"] for row in self.manager.ask(noun, "list")]

    def traces(self, machine):
        """The files, addresses and services that `join` may change."""
        script = """
            find /etc/ananta /etc/bird /etc/systemd/system ! -type d -exec md5sum {} + | sort
            ip -oneline address show scope global; ip rule; ip link | grep -c 'NOARP\\|xdp'; systemctl is-active bird ananta-mux ananta-agent
        """
        return self.nodes[machine].run("sh", "-c", script, check=False).stdout

    def wait_for_traces(self, machine, wanted):
        eventually(lambda: self.assertEqual(self.traces(machine), wanted) is None, "the machine is as before")


@long_tier
class SevenMachines(OnFabric):
    def test_the_pages_lead_from_packages_through_the_life_of_a_cloud(self):
        self.build(*SEVEN, "host3")
        bare = {name: self.traces(name) for name in ("mux1", "host3")}
        with self.reader(INSTALLING) as page:
            page.run("router config")
            self.start_routers()
        self.reader(VMS).finish()
        self.wait_until_served_by("vm1-1", "vm2-1")
        self.expect("vm2-1", "curl -m 30 http://198.51.100.11:8080/whoami", 0, rf"^{VIP}\s")
        self.assertEqual(self.prefixes_at_spine(), ["10.1.1.0/24", "10.1.2.0/24"])
        self.assertIn("198.51.100.53", self.lease_of("vm1-1"))
        self.weigh_leaves()
        for name in SEVEN[1:]:
            self.expect(name, printed_join(INSTALLING, name), 0, "Nothing needs to change")
        for name in ("mux1", "host1"):
            self.expect(name, "anantactl doctor --local", 0, "managers")
        self.expect("host2", "anantactl reset --yes", 1, "still has VMs")
        for path, heading, follow in ((MAINTENANCE, "Drain a host", self.reboot), (UPGRADING, "Upgrade the servers", self.upgrade),
                                      (MAINTENANCE, "Give a host another prefix", self.add_prefix), (RECOVERY, "Replace a mux or host", self.replace)):
            with Reader(path, self.shell, "mgr1", heading) as page:
                follow(page)
        Reader(MAINTENANCE, self.shell, "mgr1", "Remove a host").finish()
        self.assertNotIn("warning", self.expect("mux1", "anantactl reset --yes", 0, "is reset"))
        self.assertEqual(self.listed("mux") + self.listed("host"), ["mux2", "host1"])
        self.wait_until_served_by("vm1-1")
        for name, traces in bare.items():
            self.wait_for_traces(name, traces)
        self.manager.anantactl("cluster", "remove", "3")
        self.expect("mgr3", "anantactl rejoin --yes", 0, "mgr3 is ready")

    def prefixes_at_spine(self):
        return re.findall(r"(?m)^10\S+/24", self.nodes["spine1"].run("ip", "route", "show", "root", "10.1.0.0/16").stdout)

    def lease_of(self, vm):
        """The script only prints what dhclient would configure."""
        client = "dhclient -1 -cf /dev/null -sf /usr/bin/env -lf $0.leases -pf $0.pid eth0 >$0.out; until [ -s $0.pid ]; do sleep 0.1; done; kill $(cat $0.pid)"
        return self.nodes[vm].run("sh", "-c", client + "; grep domain_name_servers $0.out", f"{self.fabric.directory}/{vm}").stdout

    def weigh_leaves(self):
        def wait_for_weights(*wanted):
            def weights():
                hops = json.loads(self.nodes["spine1"].run("ip", "-json", "route", "show", VIP).stdout)[0]["nexthops"]
                return tuple(hop["weight"] for hop in sorted(hops, key=lambda hop: hop["dev"]))

            eventually(lambda: self.assertEqual(weights(), wanted) is None, "the spine weights each leaf by its muxes")

        self.nodes["mux2"].run("birdc", "disable", "peer_router2")
        wait_for_weights(66, 33)
        self.nodes["mux2"].run("birdc", "enable", "peer_router2")
        wait_for_weights(50, 50)

    def add_prefix(self, page):
        page.run("host prefix add")
        eventually(lambda: "10.1.12.0/24" in self.prefixes_at_spine(), "the host announces its new prefix")
        self.expect("host2", "anantactl --agent-socket /run/ananta/agent.sock vm start new host2 --dip 10.1.12.11 --interface vm2", 0, "attached")

    def replace(self, page):
        self.replace_mux(page)
        self.replace_host(page)

    def replace_host(self, page):
        """The old host boots again in the end, and must leave its prefixes to its successor."""
        self.nodes["host2"].power_off()
        eventually(lambda: self.manager.ask("host", "show", "host2")["gone"], "the managers miss the host")
        advice = re.search(r"`(.*?)`", self.expect("mgr1", "anantactl host remove host2", 1, "attached"))[1]
        self.expect("mgr1", advice, 0, "stopped")
        advice = re.search(r"`(.*?)`", self.expect("mgr1", "anantactl server replace host2", 1, "still has VMs"))[1]
        self.assertEqual(advice, page.commands[0].script)
        self.nodes["vm3-1"].ip("address flush dev eth0", "address add 10.1.2.11/24 dev eth0", "route add default via 10.1.2.1")
        page.run("vm start")
        self.wait_until_served_by("vm1-1", "vm3-1")
        eventually(lambda: self.prefixes_at_spine() == ["10.1.1.0/24", "10.1.2.0/24", "10.1.12.0/24"], "the successor announces both prefixes")
        old = self.nodes["host2"]
        old.power_on()
        eventually(lambda: "locked-out" in old.run("journalctl", "--unit", "ananta-agent").stdout, "the old host learns of its removal")
        eventually(lambda: old.run("ip", "route", "show", "table", "100", check=False).stdout == "", "the old host announces nothing")

    def reboot(self, page):
        page.run("host drain")
        for name in ("host2", "mux1"):
            self.nodes[name].power_off()
            self.nodes[name].power_on()
        page.run("host undrain")
        self.wait_until_well()
        self.wait_until_served_by("vm1-1", "vm2-1")

    def upgrade(self, page):
        """The new packages are the installed ones, which apt would skip."""
        script = page.take("anantactl upgrade").script.replace("apt install", "dpkg --install")
        for name in SEVEN:
            copy_packages(self.nodes[name], *self.nodes[name].packages)
            self.expect(name, script, 0, "restart ananta-")
        self.wait_until_served_by("vm1-1", "vm2-1")

    def replace_mux(self, page):
        page.run_until("server replace")
        self.nodes["mux2"].power_off()
        eventually(lambda: self.manager.ask("mux", "show", "mux2")["state"] == "down", "the managers miss the mux")
        self.nodes["mux2"].set_up()
        page.run("anantactl join")
        self.wait_until_well()


@long_tier
class RoutedLinks(OnFabric):
    def test_numbered_and_unnumbered_links_carry_both_families_with_a_password(self):
        self.build("mgr1", "mux1", "host1", has_routed_links=True)
        self.found({"10.1.0.0/16": "10.1.0.0/16,2001:db8:1::/48"})
        password = self.manager.run("cat", "/etc/ananta/issuer/bgp-password").stdout
        for name in ("mux1", "host1"):
            self.nodes[name].write("/root/bgp-password", password)
        with self.reader(FABRIC) as page:
            leaf = page.take("router config").script
            page.execute(Command(leaf + leaf.replace("65011", "65012").replace("10.0.1.1", "10.0.1.2").replace("10.21", "10.22").replace("leaf1", "leaf2")))
            self.start_routers()
        for dip, vip in (("10.1.1.11", VIP), ("2001:db8:1:1::11", "2001:db8:a::1")):
            self.nodes["host1"].anantactl("--agent-socket", "/run/ananta/agent.sock", "host", "attach", "host1", "--name=vm", "--interface=vm1", "--dip", dip)
            self.manager.anantactl("vip", "create", f"web{len(vip)}", "--address", vip, "--port", "80:8080", "--to", f"[{dip}]" if ":" in dip else dip)
            self.wait_until_served_by("vm1-1", vip=vip)
        self.assertIn("65001:100", self.fabric.vtysh("leaf1", f"show bgp ipv4 unicast {VIP}"))
        self.expect("mux1", f"setpriv --reuid nobody --regid nogroup --clear-groups grep -rs {password.strip()} /etc/ananta /etc/bird /etc/systemd", 2, "^$")
        for name in ("mux1", "host1"):
            self.expect(name, printed_join(FABRIC, name), 0, "Nothing needs to change")
            self.nodes[name].power_off()
            self.nodes[name].power_on()
        self.wait_until_served_by("vm1-1")
        self.wait_until_well()


@long_tier
class Password(OnFabric):
    def test_a_node_gets_the_password_and_names_a_router_that_lacks_it(self):
        self.build("mgr1", "host1")
        self.found()
        password = self.manager.run("cat", "/etc/ananta/issuer/bgp-password").stdout.strip()
        self.manager.run("sed", "-i", f"/nodes password {password}/d", "/root/leaf2.conf")
        self.start_routers()
        join, lacks = printed_join(INSTALLING, "host1"), "10.0.1.2 does not come up: the router lacks the BGP password"
        shown = self.expect("host1", join, 0, f"(?s)1 BGP session is up.*{lacks}")
        shown += self.expect("host1", "anantactl doctor --local", 5, lacks)
        shown += self.expect("host1", join + " --communities 65002:7", 0, "1 BGP session is up")
        for name in ("mgr1", "host1"):
            shown += self.shell(name, "journalctl; ps axww; anantactl audit; anantactl events; anantactl settings show; cat /var/log/ananta/*")[1]
        self.assertNotIn(password, shown)
        self.assertNotIn("10.0.1.2 does not come up", self.expect("host1", join + " --no-password", 0, "1 BGP session is up"))


@long_tier
class Mistakes(OnFabric):
    def setUp(self):
        self.build("mgr1", "mux1", "host1", "host2")
        self.found()
        self.start_routers()

    def expect_refusal(self, machine, script, code, words):
        before = self.traces(machine)
        self.expect(machine, script, code, words)
        self.wait_for_traces(machine, before)

    def lead_office_to_managers(self):
        office, spine = self.nodes["office"], self.nodes["spine1"]
        office.ip(f"link add name core up type veth peer name office netns {spine.namespace}", "address add 10.8.0.1/31 dev core")
        spine.ip("link set office up", "address add 10.8.0.0/31 dev office", "route add 192.168.0.0/24 via 10.8.0.1")
        office.ip("route add default via 10.8.0.0")
        office.run("sysctl", "-qw", "net.ipv4.ip_forward=1")

    def test_a_mistake_is_named_and_the_corrected_command_succeeds(self):
        join = printed_join(INSTALLING, "host1")
        self.expect("host1", join.replace("65011,65012", "65013") + " --timeout 20", 3, "BGP session with .* does not come up")
        self.expect("host1", join.replace("65011,65012", "65011"), 0, "warning: the BGP session with 10.0.1.2 does not come up")
        host, file = self.nodes["host1"], "/etc/ananta/agent.json"
        host.write(file, json.dumps({**json.loads(host.run("cat", file).stdout), "max_vms": 7}))
        self.expect("host1", join, 0, "2 BGP sessions are up")
        self.assertEqual(host.run("jq", ".max_vms, .bgp.restart_s", file).stdout.split(), ["7", "30"])

        join = printed_join(INSTALLING, "host2")
        overlapping = join.replace("10.1.2.0/24", "10.1.1.128/25")
        self.expect_refusal("host2", overlapping, 1, 'overlaps 10.1.1.0/24 of host "host1"')
        self.lead_office_to_managers()
        self.expect_refusal("host2", overlapping + " --dry-run", 1, "overlaps")
        self.expect_refusal("host2", join.replace("eth1", "eth0"), 1, "eth0 has the address 192.168.0.102")
        self.expect_refusal("host2", join + " --communities blue", 2, "communities")
        self.nodes["host2"].ip("link add name br0 type bridge", "link set eth1 master br0")
        self.expect_refusal("host2", join, 1, "carries the interface br0")
        self.nodes["host2"].ip("link delete br0")
        self.assertNotIn("only the uplink", self.expect("host2", join, 0, "2 BGP sessions are up"))
        self.prepare_moves()
        self.join_with_shared_interface_and_own_daemon()

    def prepare_moves(self):
        """libvirt's hook uses the agent's socket."""
        vm = "--name vm1-1 --dip 10.1.1.11 --interface vm1 --mac 02:a0:05:01:01:00"
        incoming = f"anantactl host attach host2 {vm} --incoming"
        by_host = incoming + " --agent-socket /run/ananta/agent.sock"
        self.expect("mgr1", f"anantactl host attach host1 {vm} --tenant shop --wait", 0, "attached")
        self.expect("host2", by_host, 1, "prefixes")
        self.expect("mgr1", incoming + " --wait", 0, "host2")
        self.expect("mgr1", re.search(r"`(anantactl host set .*?)`", read(VMS))[1], 0, "host2")
        self.expect("host2", by_host, 0, "host2")

    def join_with_shared_interface_and_own_daemon(self):
        mux = self.nodes["mux1"]
        mux.ip("link set eth1 mtu 1600 up", "address add 10.0.1.31/24 dev eth1", "route replace default via 10.0.1.1")
        join = "anantactl join 10.0.0.11 --token ananta1-... --roles mux"
        peers = " --as 65001 --peer 10.0.1.1 --peer-as 65011"
        self.expect("mux1", join + peers, 0, "1 BGP session is up")
        file = "/etc/ananta/mux.json"
        self.assertEqual(mux.run("jq", ".probe_vips", file).stdout, "true\n")
        mux.write(file, mux.run("jq", "del(.probe_vips) | .probe_hosts = false", file).stdout)
        self.expect("mux1", join + peers + " --communities 65001:7", 0, "1 BGP session is up")
        self.assertEqual(mux.run("jq", ".probe_vips", file).stdout, "null\n")
        self.expect("mux1", "anantactl reset --yes", 0, "is reset")
        mux.write("/etc/bird/bird.conf", "router id 10.0.1.31; protocol device {} protocol bgp { local as 65001; neighbor 10.0.1.1 as 65011; ipv4; }\n")
        self.expect_refusal("mux1", join + peers, 1, "BIRD is configured in /etc/bird/bird.conf")
        self.assertNotIn("bird", self.expect("mux1", join + " --own-daemon", 0, "mux1 is ready"))
