"""The commands of the pages that the three ways in list, taken from the pages and compared with the output that those show.

Other tests run the tutorial, the cloud's own pages, the Kubernetes guide, the routers' configurations, and the pages on relays and keepalived.
"""

import codecs
import json
import os
import pathlib
import re
import shlex
import shutil
import tempfile
import unittest
import unittest.mock

from bare_machines import POOL, Segment
from classes import long_tier
from guide import Reader, blocks, commands_of, on_terminal, read, section
from harness import REPOSITORY, Labs, dip, dip6, document, endpoint, eventually, lifecycle, namespaces
from machine import BUILD, ENVIRONMENT, PORTABLE, System, package_of
from scripts import LAST_RELEASE, build
from test_bare_site import wait_for_answers
from test_lost_servers import manager_exit_code
from test_routed_links import Site as RoutedSite

VIP = "203.0.113.10"
WEB = "192.0.2.240"  # the VIP of the way for a few servers
EXPORTER = "docs/reference/exporter.md"
# These pages serve all kinds of sites. They begin with the sections of the way for a few servers.
SECTIONS_FOR_SERVERS = {
    "recovery": ("Keep two things elsewhere", "Automatic backups", "Replace a server", "One of two servers is lost", "Restore a site"),
    "maintenance": ("Reboot a server", "Remove a server"),
    "upgrading": ("Upgrade the servers",),
}


def in_home(machine, script):
    return on_terminal(machine.command("bash", "-ec", f"cd ~\n{script}"), ENVIRONMENT)


def set_editor(machine, *edits):
    """Makes the pages' `editor FILE` apply these commands of sed."""
    machine.write("/usr/bin/editor.new", f'#!/bin/sh\nsed -i {shlex.quote(";".join(edits))} "$1"\n')
    machine.run("sh", "-ec", "chmod +x /usr/bin/editor.new; mv /usr/bin/editor.new /usr/bin/editor")


def copy_packages(machine, *names):
    for name in names:
        shutil.copy(package_of(BUILD, name), machine.path("/root"))


def guides_of(way):
    """The names of the guides that a way lists, in their order."""
    return re.findall(r"\(\.\./guides/([\w-]+)\.md", section(f"docs/start/{way}.md", "The pages, in order"))


def skip_firewalls(page):
    """These machines have no firewall, and test_server_firewalls runs those commands."""
    for text in ("firewall-cmd", "ufw allow"):
        page.take(text)


class Coverage(unittest.TestCase):
    def test_a_test_runs_each_page_with_commands_that_a_way_lists(self):
        tests = "".join(file.read_text(encoding="utf-8") for file in pathlib.Path(REPOSITORY, "tests").glob("*/test_*.py"))
        followed = set(re.findall(r'self\.page\("([\w-]+)"', tests)) | set(re.findall(r'"docs/guides/([\w-]+)\.md"', tests))
        for way in ("few-servers", "kubernetes", "cloud"):
            listed = {name for name in guides_of(way) if any(commands_of(read(f"docs/guides/{name}.md")))}
            self.assertTrue(listed, way)
            self.assertEqual(listed - followed, set(), way)

    def test_a_test_names_each_section_with_commands_of_the_pages_for_all_sites(self):
        tests = "".join(file.read_text(encoding="utf-8") for file in pathlib.Path(REPOSITORY, "tests/lab").glob("test_*.py"))
        for page in (f"docs/guides/{name}.md" for name in SECTIONS_FOR_SERVERS):
            headings = [heading for heading in re.findall(r"(?m)^## (.*)", read(page)) if any(commands_of(section(page, heading)))]
            self.assertEqual([heading for heading in headings if f'"{heading}"' not in tests], [], page)

    def test_the_way_for_a_few_servers_has_seven_pages_and_no_vm(self):
        self.assertLessEqual(len(guides_of("few-servers")), 6)
        texts = [read("docs/start/few-servers.md")]
        for name in guides_of("few-servers"):
            page, headings = f"docs/guides/{name}.md", SECTIONS_FOR_SERVERS.get(name, ())
            self.assertEqual(re.findall(r"(?m)^## (.*)", read(page))[:len(headings)], list(headings))
            texts += [section(page, heading) for heading in headings] or [read(page)]
        self.assertEqual(re.findall(r"\bVMs?\b|\bvm\d|\b10\.\d+\.\d+\.\d+", "".join(texts)), [])


class OnServers(unittest.TestCase):
    """Three bare machines with nginx, and a client."""

    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.machines = {node.name: node for node in (self.segment.client, *(self.segment.add_server(installs=False) for _ in range(3)))}
        self.first, self.second, self.third = self.segment.servers

    def shell(self, machine, script):
        return in_home(self.machines[machine], script)

    def page(self, name, *headings):
        return Reader(f"docs/guides/{name}.md", self.shell, "server1", *(headings or SECTIONS_FOR_SERVERS.get(name, ())))

    def wait_until_served_by(self, *servers):
        wait_for_answers(self.segment.remote, WEB, servers)

    def wait_until_well(self):
        eventually(lambda: self.first.anantactl("status", check=False).returncode == 0, "the site is well")


@long_tier
class FewServers(OnServers):
    """Runs every command of the way, on one site. The test itself does only what the prose asks for, such as copying a file or cutting the power."""

    def test_the_way_leads_from_bare_machines_through_the_life_of_a_site(self):
        readers = ((self.page("installing"), self.install), (self.page("publishing"), self.publish), (self.page("monitoring"), self.monitor),
                   (self.page("recovery"), self.lose_servers), (self.page("maintenance"), self.reboot_and_remove), (self.page("upgrading"), self.upgrade))
        self.assertEqual([page.page for page, _ in readers], [f"docs/guides/{name}.md" for name in guides_of("few-servers")])
        self.assertEqual(list(commands_of(read("docs/start/few-servers.md"))), [])
        for page, follow in readers:
            with page:
                follow(page)

    def install_package(self, server):
        copy_packages(server, PORTABLE)
        page = self.page("installing")
        skip_firewalls(page)
        page.run("apt install", server.name)

    def reinstall(self, server):
        """Boots a new machine with the name and the addresses of one that is off."""
        shutil.rmtree(f"{server.directory}/disk")
        self.segment.set_up(server, installs=False)
        self.install_package(server)

    def join(self, server, invitation):
        server.run(*re.search(r"anantactl join \S+ --token \S+", invitation)[0].split())

    def install(self, page):
        skip_firewalls(page)
        page.take("apt install")
        for server in self.segment.servers:
            self.install_package(server)
        page.run("anantactl init", n_lines=-1)  # without a terminal as its input, it does not ask
        invitation = page.run("token create")
        for server in (self.second, self.third):
            self.join(server, invitation)

    def publish(self, page):
        page.run_until("systemctl stop")
        self.wait_until_served_by(self.first, self.second)
        page.run_until("systemctl start")
        self.wait_until_served_by(self.first)
        page.run("add-backend")
        self.wait_until_served_by(*self.segment.servers)
        version = self.first.ask("vip", "history", "web")[0]["version"]
        before = self.first.ask("vip", "show", "web")["endpoints"]
        page.run_until("vip rollback")
        self.assertNotEqual(self.first.ask("vip", "show", "web")["endpoints"], before)
        page.run("vip rollback", replace={"21": str(version)})
        self.assertEqual(self.first.ask("vip", "show", "web")["endpoints"], before)

    def monitor(self, page):
        """The machines have no Prometheus, so curl scrapes the targets of the page's job with the files that the job names."""
        page.finish()
        [job] = blocks(page.page, "Connect Prometheus", "yaml")
        rules, ca, token = (f"/root/prometheus/{name}" for name in re.findall(r"_files?: \[?([\w.]+)", job))
        self.first.run("grep", "-q", "alert:", rules)
        header = "Authorization: Bearer " + self.first.run("cat", token).stdout.strip()
        for target in json.loads(re.search(r"targets: (.*)", job)[1]):
            self.assertIn("\nananta_up 1\n", self.first.run("curl", "-fsS", "--cacert", ca, "-H", header, f"https://{target}/metrics").stdout)

    def lose_servers(self, page):
        elsewhere = self.enterContext(tempfile.TemporaryDirectory()) + "/safe"
        page.run("mkdir")
        shutil.copytree(self.first.path("/root/safe"), elsewhere)
        self.assertIn("/var/lib/ananta/manager-backups/", page.run("cluster backups"))

        self.first.power_off()
        eventually(lambda: "server replace server1" in self.second.anantactl("status", check=False).stdout, "the others miss the server")
        invitation = page.run("server replace")
        self.reinstall(self.first)
        self.join(self.first, invitation)
        self.wait_until_served_by(*self.segment.servers)
        self.wait_until_well()

        for server in (self.first, self.third):
            server.power_off()
        page.run("cluster recover", "server2")
        for server in (self.first, self.third):
            server.power_on()
            eventually(lambda server=server: manager_exit_code(server) == "3", "the old manager exits")
        page.run("rejoin", "server1", "server3")
        self.wait_until_well()

        for server in self.segment.servers:
            server.power_off()
            self.reinstall(server)
        shutil.copytree(elsewhere, self.first.path("/root/safe"))
        page.run("--restore")
        self.wait_until_served_by(self.first)
        self.join(self.second, page.run("server replace"))
        self.join(self.third, self.first.anantactl("server", "replace", "server3").stdout)
        self.wait_until_served_by(*self.segment.servers)
        self.wait_until_well()

    def reboot_and_remove(self, page):
        page.run("server list")
        self.second.power_off()
        self.second.power_on()
        self.wait_until_served_by(self.first, self.third)
        page.run_until("remove-backend")
        self.wait_until_served_by(*self.segment.servers)
        page.run("anantactl reset", replace={"reset": "reset --yes"})
        self.assertEqual([row["name"] for row in self.first.ask("host", "list")], ["server1", "server2"])
        self.wait_until_served_by(self.first, self.second)
        self.wait_until_well()

    def upgrade(self, page):
        """The package of the upgrade is the installed one. test_site_upgrade runs the same commands on the last release."""
        page.run("anantactl upgrade", "server1", "server2")
        self.wait_until_served_by(self.first, self.second)
        self.wait_until_well()


@long_tier
class BeyondTheWay(OnServers):
    """The other pages whose examples run on servers."""

    def test_changes_segment_vips_and_the_rarer_tasks(self):
        for server in self.segment.servers:
            server.install()
        self.first.anantactl("init", "--pool", POOL)
        for server in (self.second, self.third):
            server.join(self.first)
        self.assertIn("kind: Secret", self.first.anantactl("kubernetes", "add", "prod").stdout, "the Kubernetes guide works with the pool of init")
        publishing = self.page("publishing")
        publishing.commands = [command for command in publishing.commands if "web.yaml" in command.script and "vip plan" not in command.script]
        publishing.run("cat >")
        publishing.run("vip apply", n_lines=0)
        self.wait_until_served_by(*self.segment.servers)
        joined = re.findall(r"mux-joined +server2 ", self.first.anantactl("events").stdout)
        self.assertEqual(len(joined), 2, "one event for `join`, and one for the mux's start")
        for follow in (self.changes, self.segment_vips, self.exporter, self.hardening, self.contexts, self.servers):
            with self.subTest(follow.__name__):
                follow()

    def test_other_software_and_interfaces(self):
        for server in self.segment.servers:
            server.install()
        self.first.anantactl("init", "--pool", POOL)
        self.second.join(self.first)
        self.first.anantactl("vip", "create", "web", "--port", "80", "--to", "server2:8080")
        with self.page("other-software") as page:
            page.run_until("vip create")
            eventually(lambda: "already has this address" in in_home(self.first, page.commands[0].script + " --dry-run")[1], "the managers know of it")
        self.segment.router.ip(f"link add back up type veth peer name eth1 netns {self.second.namespace}", "address add 10.9.0.1/24 dev back")
        self.segment.router.run("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1")  # it drops replies that come from the VIP by eth1
        self.second.ip("link set eth1 up", "address add 10.9.0.12/24 dev eth1", "route replace default via 10.9.0.1")
        self.assertEqual(self.segment.remote.run("curl", "-s", "-m", "1", "http://192.0.2.240/", check=False).stdout, "")
        with self.page("interfaces") as page:
            page.run("metric 2000", "server2")
            self.assertEqual(self.segment.remote.run("curl", "-fsS", "-m", "30", "http://192.0.2.240/").stdout, "server2\n")
            self.second.ip("route flush exact 0.0.0.0/0")
            self.segment.remote.run("curl", "-m", "2.5", "http://192.0.2.240/", check=False)
            page.run("vmbr0", "server2")

    def changes(self):
        set_editor(self.first, "s/3600/7200/")
        self.page("changes").finish()

    def contexts(self):
        """Cloud runs the rest of the page."""
        page = self.page("security")
        page.commands = [command for command in page.commands if "context import" in command.script]
        page.run("context import", replace={"ssh root@server1 ": ""})
        self.assertIn("operator/alice", self.first.anantactl("context", "show").stdout)

    def servers(self):
        self.page("servers").finish()
        self.page("maintenance", "Stop Ananta on a server").run("systemctl disable", "server2")
        self.assertEqual(self.second.systemctl("is-active", "ananta-mux", "ananta-agent", check=False).stdout.split(), ["inactive"] * 2)

    def segment_vips(self):
        self.segment.router.ip("address add 192.0.2.245/24 dev eth0")
        with self.page("segment") as page:
            holder = self.first.ask("vip", "show", "web")["status"]["held_by"][0]
            page.run("ip neighbour", n_lines=0)
            self.assertEqual(self.segment.holder_of("192.0.2.240").name, holder)
            page.run("mux drain", replace={"server1": holder})
            page.run("ip neighbour", n_lines=0)
            self.assertNotEqual(self.segment.holder_of("192.0.2.240").name, holder)
            page.run("mux undrain", replace={"server1": holder})

    def exporter(self):
        """The rest of the page needs BGP and VMs."""
        set_editor(self.first, r"s/10\.0\.0\./192.0.2./g")
        page = Reader(EXPORTER, self.shell, "server1")
        page.take("anantactl metrics")
        page.take("pki issue")  # ByHand runs it
        page.run("curl", replace={"10.0.0.11": "192.0.2.11"})

    def hardening(self):
        set_editor(self.first, "s,/var/log/ananta/audit.jsonl,/srv/audit/record,")
        self.page("hardening").finish()
        self.wait_until_well()


@long_tier
class ByHand(unittest.TestCase):
    """Machines with the packages and a systemd, on the cables of a bare lab. The router's namespace also has the workstation."""

    MANAGERS, MUXES, HOSTS = ("mgr1", "mgr2", "mgr3"), ("mux1", "mux2"), ("host1", "host2")

    def setUp(self):
        self.lab = Labs.make("h", managers=4, hosts=2, vms=1).up("--bare", "--driver", "auto")
        self.addCleanup(self.lab.down)
        for mux in self.MUXES:
            self.lab.lab("kill", mux, "TERM", "--program", "bird")
        self.machines = {node: self.boot(node) for node in (*self.MANAGERS, *self.MUXES, *self.HOSTS, "mgr4", "router1", "client1")}
        self.workstation = self.machines["router1"]
        self.exports = ""

    def boot(self, node):
        machine = System()
        directory = self.enterContext(tempfile.TemporaryDirectory(prefix="ananta-machine-"))
        self.addCleanup(machine.halt)
        machine.boot("--name", node, directory, f"{self.lab.prefix}-{node}")
        return machine

    def shell(self, machine, script):
        return in_home(self.machines[machine], self.exports + script)

    def page(self, name, *headings):
        return Reader(f"docs/guides/{name}.md", self.shell, "router1", *headings)

    def test_the_pages_lead_from_packages_to_a_vip_with_bgp(self):
        with self.page("installing-by-hand") as page:
            self.install_packages(page.take("apt install").script)
            self.copy_certificates(page.take("scp").script)
            for n, node in enumerate(self.MANAGERS, 1):
                set_editor(self.machines[node], f'1s/"id": 1/"id": {n}/')
            for n, (mux, host) in enumerate(zip(self.MUXES, self.HOSTS), 1):
                set_editor(self.machines[mux], f"s/mux1/{mux}/", f"s/10.0.0.31/10.0.0.3{n}/", "s/change-me/ananta-lab/")
                set_editor(self.machines[host], f"s/host1/{host}/", f"s/10.0.0.101/10.0.0.10{n}/")
            page.run("manager.json", *self.MANAGERS)
            page.run("mux.json", *self.MUXES)
            page.run("bird.conf", *self.MUXES)
            page.run("agent.json", *self.HOSTS)
            eventually(lambda: in_home(self.workstation, page.exports + "anantactl host list")[1].count(" ready ") == 2, "the agents have connected")
            self.start_gateway(page)
        self.exports = page.exports
        self.publish()
        for follow in (self.choose_a_driver, self.export_metrics, self.export_the_audit_record, self.replace_and_restore_managers):
            with self.subTest(follow.__name__):
                follow()

    def publish(self):
        """test_cloud_way runs the whole page."""
        page = self.page("cloud-vms")
        page.run("vip create", replace={"web": f"web --address {VIP}"})
        eventually(lambda: len(self.lab.routes(VIP)) == 2, "both muxes announce the VIP")

    def install_packages(self, script):
        for nodes, package in (((*self.MANAGERS, "mgr4"), "ananta-manager"), (self.MUXES, "ananta-mux"), (self.HOSTS, "ananta-agent")):
            for node in nodes:
                copy_packages(self.machines[node], package, "anantactl")
                self.machines[node].run("sh", "-ec", "cd /root; " + script.replace("ananta-manager", package))
        copy_packages(self.workstation, "anantactl")
        self.workstation.run("sh", "-ec", "dpkg --install /root/*.deb")

    def copy_certificates(self, script):
        """The machines have no SSH. Like scp, cp fails if the target's parent is missing."""
        source, target = re.fullmatch(r"scp -r (\S+)/manager-1 root@mgr1:(\S+)\n", script).groups()
        for node in (*self.MANAGERS, *self.MUXES, *self.HOSTS):
            name = {"mgr": f"manager-{node[-1]}", "mux": f"mux-{node}", "host": f"agent-{node}"}[node[:-1]]
            shutil.copytree(self.workstation.path(f"/root/{source}/{name}"), self.machines[node].path("/tmp/tls"))
            self.machines[node].run("cp", "-r", "/tmp/tls", target)

    def start_gateway(self, page):
        manager = self.machines["mgr1"]
        page.run("pki issue gateway", replace={"scp -r authority/gateway-gw1 root@mgr1:/etc/ananta/gateway-tls": ""})
        shutil.copytree(self.workstation.path("/root/authority/gateway-gw1"), manager.path("/etc/ananta/gateway-tls"))
        copy_packages(manager, "ananta-gateway")
        page.run("gateway.json", "mgr1")
        link = re.search(r"https://\S+", page.run("anantactl console"))[0]
        self.assertIn("<html", self.workstation.run("curl", "-fsS", "--cacert", "/root/authority/ca.crt", link).stdout)

    def export_metrics(self):
        """Cloud runs the rest of the page."""
        page = Reader(EXPORTER, self.shell, "router1")
        page.take("anantactl metrics")
        page.take("context create")  # BeyondTheWay runs it
        page.run("pki issue")
        shutil.copytree(self.workstation.path("/root/authority/viewer-prometheus"), self.machines["mgr1"].path("/etc/ananta/viewer"))
        page.run("ananta-metrics.service", "mgr1")
        page.run("curl")

    def export_the_audit_record(self):
        set_editor(self.machines["mgr1"], '1s,{,{ "audit": { "file": "/var/log/ananta/audit.jsonl" }\\,,')
        with self.page("audit") as page:
            page.commands = [command for command in page.commands if not command.script.startswith("anantactl audit")]  # Cloud runs those
            page.run("editor", "mgr1")

    def start_empty_manager(self, number, members):
        machine = self.machines[f"mgr{number}"]
        cluster = [{"id": n, "api": f"10.0.0.1{n}:7400", "raft": f"10.0.0.1{n}:7401"} for n in members]
        machine.write("/etc/ananta/manager.json", json.dumps({"id": number, "data_dir": "/var/lib/ananta/manager", "cluster": cluster}))
        machine.run("rm", "-rf", "/var/lib/ananta/manager")
        machine.systemctl("start", "--no-block", "ananta-manager")

    def replace_and_restore_managers(self):
        members = (1, 2, 4)
        self.machines["mgr3"].systemctl("stop", "ananta-manager")
        with self.page("recovery", "Managers that you installed by hand") as page:
            page.run_until("cluster add")
            self.workstation.run("anantactl", "pki", "issue", "manager/4", "--authority", "/root/authority")
            shutil.copytree(self.workstation.path("/root/authority/manager-4"), self.machines["mgr4"].path("/etc/ananta/tls"))
            self.start_empty_manager(4, members)
            page.run("cluster add")
            self.exports = self.exports.replace("10.0.0.13", "10.0.0.14")
            for number in members:
                self.machines[f"mgr{number}"].systemctl("stop", "ananta-manager")
            for number in members:
                self.start_empty_manager(number, members)
        self.assertIn(VIP, in_home(self.workstation, self.exports + "anantactl vip list")[1])

    def choose_a_driver(self):
        self.lab.exec("fabric", "ethtool", "-K", "mux1", "tx", "off")  # as the probe advises
        set_editor(self.machines["mux1"], '1s/{/{ "workers": 2,/')
        with self.page("nics") as page:
            page.run("mux.json.new", "mux1")
            page.take("hugepages")  # the lab has no NIC that DPDK can drive
            page.run("editor", "mux1")
            eventually(lambda: len(self.lab.routes(VIP)) == 2, "the mux is back")
            self.lab.http(VIP, 200)


class InLab(unittest.TestCase):
    def start(self, lab):
        self.lab = lab
        self.addCleanup(self.lab.down)
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / "authority").symlink_to(f"{self.lab.directory}/authority")

    def shell(self, machine, script):
        lab = lifecycle.Lab(self.lab.prefix)
        environment = {name: value for name, value in lab.environment().items() if not name.lower().endswith("_proxy")}
        if machine.startswith("vm"):
            environment["ANANTA_TLS"] = f"{self.home}/authority/tenant-shop"
        return on_terminal(namespaces.inside(lab.node(machine).namespace, "bash", "-ec", f"cd {self.home}\n{script}"), environment)

    def page(self, name, *headings):
        return Reader(f"docs/guides/{name}.md", self.shell, "mgr1", *headings)


@long_tier
class Uplinks(InLab):
    def test_a_lost_link_looks_as_the_page_shows(self):
        self.start(Labs.make("c", managers=1, muxes=1, hosts=1, vms=1).up("--host-bgp", "--driver", "af_packet"))
        site = RoutedSite(self.lab, {"driver": "auto"}, workers=1)
        site.build()
        with self.page("uplinks") as page:
            page.run_until("status")
            site.ip("fabric", "link set nmux1-1 down", "link set rmux1-1 down")


@long_tier
class Upgrading(InLab):
    version = LAST_RELEASE

    def test_a_site_that_is_not_finalized_looks_as_the_page_shows(self):
        with unittest.mock.patch.dict(os.environ, ANANTA_BIN=build(self.version)):
            self.start(Labs.make("c", managers=1, muxes=1, hosts=1, vms=1).up())
        path = pathlib.Path(self.lab.directory, "lab.json")
        path.write_text(json.dumps({**json.loads(path.read_bytes()), "binaries": os.path.realpath(os.environ["ANANTA_BIN"])}), encoding="utf-8")
        for node in ("mgr1", "mux1", "host1"):
            self.lab.kill(node, "TERM")
            self.lab.start(node)
        self.page("upgrading", "Roll back").finish()

    def test_the_page_closes_the_inherited_settings(self):
        self.start(Labs.make("c", managers=1, muxes=1, hosts=1, vms=1).up())
        before = self.lab.ask("settings", "show")
        self.lab.anantactl("settings", "set", "walls.infrastructure=open", "walls.dips=open", "security.ownership=open")
        Reader("docs/reference/compatibility.md", self.shell, "mgr1", "Inherited settings").finish()
        self.assertEqual(self.lab.ask("settings", "show"), before)


@long_tier
class Networks(InLab):
    def setUp(self):
        self.start(Labs.make("c", managers=1).up("--networks"))

    def test_private_networks(self):
        self.lab.anantactl("pool", "create", "public", "203.0.113.64/26", "--tenants", "shop")
        for number in (1, 2):
            vm = f"vm{number}-1"
            for address in (dip(vm), dip6(vm)):
                self.lab.detach(vm, address)
            self.lab.exec(f"host{number}", "sh", "-ec", "ip link set vm1 down; ip link set vm1 name vnet0 up")
            self.lab.exec(vm, "sh", "-ec", f"ip -4 address flush eth0; ip address add 10.0.0.{number + 1}/24 dev eth0; ip route add default via 10.0.0.1")
            self.lab.spawn(vm, "socat", "TCP-LISTEN:5432,fork,reuseaddr", "EXEC:echo ready")
            eventually(lambda vm=vm: self.lab.exec(vm, "ss", "-Hlnt", "sport = 5432").stdout, "the database listens")
        self.page("networks").finish()
        eventually(lambda: self.lab.exec("vm2-1", "socat", "-u", "TCP:10.0.0.4:5432,connect-timeout=1", "-").stdout == "ready\n", "the private VIP answers")
        eventually(lambda: " 203.0.113.65:" in self.lab.exec("vm2-1", "curl", "-m", "1", "http://203.0.113.64/whoami").stdout, "a member connects out")

    def test_shared_addresses(self):
        def start_keepalived(vm, priority):
            path = self.home / f"{vm}.conf"
            path.write_text(blocks(page.page, "Share an address", "keepalived")[0].replace("150", priority), encoding="ascii")
            return self.lab.spawn(vm, "keepalived", "--dont-fork", "--vrrp", "--no-syslog", "-f", path, "-p", f"{path}.pid", "-r", f"{path}.vrrp.pid")

        def wait_master(vm):
            eventually(lambda: self.lab.exec("client1", "curl", "-m", "1", "http://203.0.113.50:8080/").stdout == f"{vm}\n", f"{vm} has the address")

        with self.page("shared-addresses") as page:
            page.run("dip share")
            master = start_keepalived("vm1-1", "150")
            page.run("vip give")
            start_keepalived("vm2-1", "100")
            wait_master("vm1-1")
            master.terminate()
            wait_master("vm2-1")
            page.run_until("db.yaml")
            page.commands.clear()  # Cloud runs the rest


@long_tier
class Cloud(InLab):
    """The pages whose examples run in the tutorial's lab. Each test has a new lab, since the pages choose their own addresses."""

    def setUp(self):
        self.start(Labs.make("c").up("--driver", "auto"))

    def publish(self, *vms, vip=VIP, **fields):
        self.lab.apply({**document(vip, {**endpoint(vms), **fields}, tenant="shop")})
        self.lab.wait_announced(vip)

    def derive(self, source, target, *replacements):
        """Writes a file that a page describes as a variant of another."""
        text = (self.home / source).read_text(encoding="utf-8")
        for old, new in replacements:
            self.assertIn(old, text)
            text = text.replace(old, new)
        (self.home / target).parent.mkdir(exist_ok=True)
        (self.home / target).write_text(text, encoding="utf-8")

    def test_probes(self):
        self.page("probes").finish()

    def test_maintenance(self):
        self.publish("vm1-1", "vm2-1")
        with self.page("maintenance", "Drain a backend", "Drain a host", "Drain a mux", "Sites that you installed by hand") as page:
            page.run("dip drain 10.1.1.11", n_lines=2)  # there are no connections to wait for
            page.run_until("dip drain 10.1.2.11")
            self.lab.anantactl("dip", "drain", dip("vm1-1"))
            page.run("dip drain 10.1.2.11")
            self.lab.anantactl("dip", "undrain", dip("vm1-1"))
            page.run("mux drain", n_lines=2)
            page.run_until("mux remove")
            self.lab.kill("mux2", "TERM")
            eventually(lambda: self.lab.ask("mux", "show", "mux2")["state"] == "down", "the managers have noticed")

    def test_attaching_and_moving_vms(self):
        self.publish("vm1-1", "vm2-1", probe={"type": "tcp"})
        self.publish("vm2-2", vip="203.0.113.20")
        self.lab.detach("vm2-2")
        with self.page("moves") as page:
            page.run_until("host detach")
            self.lab.anantactl("host", "detach", "host3", "--dip", dip("vm1-2"))
            self.lab.lab("migrate", "vm1-2", "host3")
        with self.page("vms") as page:
            page.run_until("--vhost-user")
            self.lab.detach("vm2-1")
            page.run_until("--dns")
            self.lab.detach("vm1-1")

    def test_stopping_and_starting_vms(self):
        self.publish("vm1-1", "vm2-1", probe={"type": "tcp"})
        self.page("owners").finish()

    def test_snat_and_floating_ips(self):
        self.publish("vm2-1")
        with self.page("snat") as page:
            page.run_until("snat show")
            self.lab.wait_announced("203.0.113.20")
            self.lab.http(VIP, 13, client="vm1-2")
            port = re.search(r"203\.0\.113\.20:\d+", self.lab.exec("vm1-2", "curl", "-fsS", f"http://{VIP}/whoami").stdout)[0]
            page.run_until("snat lookup")
            page.run("snat lookup", replace={"203.0.113.20:45010": port, "2026-12-29T08:23:30Z": "$(date -u +%FT%T.%3NZ)"}, n_lines=2)
        self.lab.anantactl("host", "set", "host3", "--outside", "none")
        self.page("addresses").finish()

    def test_walls_and_limits(self):
        self.page("walls").finish()
        with self.page("isolation") as page:
            page.run("anantactl top", n_lines=1)

    def test_pools_and_tenants(self):
        with self.page("pools") as page:
            page.run_until("vip apply")
            self.derive("web.yaml", "blog.yaml", ("name: web", "name: blog"))
            self.derive("web.yaml", "ci/api.yaml", ("name: web", "name: api"))
        self.derive("web.yaml", "other.yaml", ("name: web", "name: www"), ("tenant: shop", "tenant: blog"))
        self.derive("other.yaml", "blog.yaml", ("10.1.1.11", "10.1.3.11"))
        self.derive("blog.yaml", "second.yaml", ("name: www", "name: second"))
        self.page("tenants").finish()
        self.page("audit").run_until("editor")  # ByHand runs the rest

    def test_routers_and_metrics(self):
        self.publish("vm1-1", "vm2-1")
        (self.home / "bgp-password").write_text("secret\n", encoding="utf-8")
        self.page("routers").finish()
        page = Reader(EXPORTER, self.shell, "mgr1")
        page.run("anantactl metrics")
        page.commands = [command for command in page.commands if command.script.startswith("anantactl")]  # BeyondTheWay sets up the exporter
        self.publish("vm1-1", vip="203.0.113.30", dips=[{"dip": dip("vm1-1"), "port": 8080}, {"dip": dip("vm2-1"), "port": 81}])
        self.lab.http("203.0.113.30", 60)
        page.finish()

    def test_certificates(self):
        (self.home / "authority").unlink()
        with self.page("security") as page:
            page.run_until("pki delegate")
            shutil.rmtree(self.home / "authority")  # the cluster trusts the lab's CA
            (self.home / "authority").symlink_to(f"{self.lab.directory}/authority")
            page.take("context import")  # BeyondTheWay runs it
            for manager in ("mgr1", "mgr2", "mgr3"):
                self.lab.configure(manager, "manager", issuer={"dir": f"{self.lab.directory}/authority/issuer"})
                eventually(self.lab.is_well, f"{manager} is back")
            page.run_until("pki admit")
            self.lab.anantactl("pki", "revoke", "agent/host1")

    def test_troubleshooting(self):
        self.publish("vm1-1", "vm2-1")
        with self.page("troubleshooting") as page:
            for vm in ("vm1-1", "vm2-1"):
                self.lab.detach(vm)
            page.run_until("check")
            for vm in ("vm1-1", "vm2-1"):
                self.lab.attach(vm)
            self.publish("vm1-1", dips=[{"dip": dip("vm1-1"), "port": 8080}, {"dip": dip("vm2-1"), "port": 81}])
            for manager in ("mgr1", "mgr2", "mgr3"):
                self.lab.exec(manager, "ip", "route", "replace", "198.51.100.0/24", "via", "10.0.0.1")
            page.run("check", "client1")
            page.run("capture", replace={"--seconds 5": "--seconds 1"})

    def test_clusters_inside_vms(self):
        for vm, is_primary in (("vm2-2", True), ("vm3-2", False)):
            (self.home / vm).mkdir()
            (self.home / vm / ("primary" if is_primary else "replica")).touch()
            self.lab.spawn(vm, "python3", "-m", "http.server", "--directory", self.home / vm, 8008)
        for manager in ("mgr1", "mgr2", "mgr3"):
            self.lab.exec(manager, "ip", "route", "add", "10.1.0.0/16", "via", "10.0.0.1")
        with self.page("shared-addresses") as page:
            while "db.yaml" not in page.commands[0].script:  # Networks runs these
                page.commands.pop(0)

    def test_common_services(self):
        for vm in ("vm1-1", "vm2-1"):
            self.lab.spawn(vm, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--host-record=www.example.com,192.0.2.1")
        with self.page("services") as page:
            page.run("cp ", replace={"/usr/share/doc/anantactl": f"{REPOSITORY}/deploy"})
            self.assertEqual((self.home / "dns.json").read_text(encoding="utf-8"), blocks(page.page, "Example: DNS", "json")[0])
            example = json.loads(read("deploy/examples/services/radius.json"))["endpoints"][0]["probe"]["send"]
            self.assertEqual(codecs.decode(json.loads(page.run("hmac")), "unicode_escape"), codecs.decode(example, "unicode_escape"))
