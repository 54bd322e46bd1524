"""The portable package in its three formats, and changes between the kinds of packages. `tests/distributions --portable` runs Formats on each Debian."""

import os
import pathlib
import re
import shutil
import subprocess

from bare_machines import ROOT
from classes import long_tier
from harness import REPOSITORY, eventually
from machine import BUILD, PACKAGES, kernel_state, package_of, portable_packages
from scripts import LAST_RELEASE, build
from test_bare_site import curl
from test_lost_servers import VIP, Site

UNITS = ("ananta-manager", "ananta-mux", "ananta-agent", "ananta-gateway")
INSTALL = {
    "native": "apt install --yes ./native/*.deb",
    "deb": "apt install --yes --reinstall ./ananta-portable_*.deb",
    "rpm": "rpm --reinstall --nodeps ananta-portable-*.rpm",  # on Debian, rpm knows no other packages
    "tarball": "umask 077; tar -xf ananta-portable-*.tar.xz --no-same-permissions; ananta-portable-*/install",
}
REMOVE = {"deb": "apt purge --yes ananta-portable", "rpm": "rpm --erase ananta-portable", "tarball": "/usr/lib/ananta/tarball/uninstall"}


def in_packages(server, script, **more):
    return server.run("sh", "-ec", f"cd /srv/packages; {script}", timeout_s=600, **more)


def copy_portable(server):
    subprocess.run([f"{REPOSITORY}/deploy/install-deps", "--rpm"], check=True)
    shutil.copytree(f"{ROOT}/var/packages/portable" if ROOT else portable_packages(BUILD), server.path("/srv/packages"))


def main_pids(server):
    return server.systemctl("show", "--value", "--property=MainPID", *UNITS).stdout.split()


@long_tier
class Formats(Site):
    def setUp(self):
        super().setUp()
        self.formats, self.before = {}, {}

    def add_server(self):
        server = self.segment.add_server(installs=False)
        self.formats[server] = list(REMOVE)[len(self.formats)]
        self.before[server] = kernel_state(server.namespace)
        copy_portable(server)
        in_packages(server, INSTALL[self.formats[server]])
        return server

    def assert_only_own_libraries_are_loaded(self, server):
        maps = server.run("cat", *(f"/proc/{pid}/maps" for pid in main_pids(server))).stdout
        self.assertIn("librte_net_tap", maps)
        self.assertEqual({path for path in re.findall(r"/\S+\.so\b\S*", maps) if not path.startswith("/usr/lib/ananta/")}, set())

    def upgrade(self, server):
        old = main_pids(server)
        in_packages(server, INSTALL[self.formats[server]])
        self.assertEqual(main_pids(server), old)
        server.anantactl("upgrade", timeout_s=300)
        self.assertEqual(set(main_pids(server)) & set(old), set())

    def remove(self, server):
        done = in_packages(server, REMOVE[self.formats[server]])
        self.assertRegex(done.stdout, "your data stays.* /var/lib/ananta/manager .*/etc/ananta")
        self.assertEqual(kernel_state(server.namespace), self.before[server])
        self.assertEqual(server.run("find", "/etc/systemd", "/usr/bin", "/usr/lib", "/usr/libexec", "/usr/share", "-name", "*ananta*").stdout, "")

    def test_a_site_of_all_formats_serves_is_upgraded_fails_over_and_is_removed(self):
        servers = self.make_site(3)
        held = self.hold_connections()
        for server in servers:
            self.assert_only_own_libraries_are_loaded(server)
            self.assert_console_works(server)
            self.upgrade(server)
            self.wait_until_well(server, 3)
            held.assert_whole(f"the {self.formats[server]} is upgraded")
        curl(self.segment.client, VIP)
        holder = self.segment.holder_of(VIP)
        for server in sorted(servers, key=lambda one: one is not holder):
            held = self.hold_connections()
            server.power_off()
            self.wait_until_served_by(*(other for other in servers if other is not server))
            held.assert_whole(f"{server.name} is off", but=server.name)
            server.power_on()
            self.wait_until_well(server, 3)
            self.wait_until_served_by(*servers)
        for server in servers:
            self.remove(server)


@long_tier
class Changes(Site):
    def add_server(self):
        server = self.segment.add_server(installs=False)
        server.install(*PACKAGES, build=os.path.dirname(build(LAST_RELEASE)))
        copy_portable(server)
        os.mkdir(server.path("/srv/packages/native"))
        for name in PACKAGES:
            shutil.copy(package_of(BUILD, name), server.path("/srv/packages/native"))
        return server

    def change(self, server, *scripts):
        def state():
            files = {path.name: path.read_bytes() for path in pathlib.Path(server.path("/etc/ananta")).glob("*.json")}
            return files, server.systemctl("is-enabled", *UNITS, check=False).stdout, [pid != "0" for pid in main_pids(server)]

        before = state()
        in_packages(server, "; ".join(scripts))
        eventually(lambda: state() == before, f"files and services are as before: {scripts}")
        self.wait_until_served_by(server)
        self.wait_until_well(server, 1)
        server.anantactl("vip", "show", "web0")

    def test_a_server_keeps_its_data_and_its_services_from_the_last_release_through_every_kind(self):
        [server] = self.make_site(1)
        self.change(server, INSTALL["deb"])
        server.systemctl("disable", "--now", "ananta-gateway")
        self.change(server, INSTALL["native"], "dpkg --purge ananta-portable")
        self.change(server, INSTALL["deb"])
        self.change(server, f"dpkg --purge {' '.join(PACKAGES)}", "test -S /run/ananta/agent.sock")
        self.assertIn("remove Ananta's packages first", in_packages(server, INSTALL["tarball"], check=False).stderr)
        self.change(server, REMOVE["deb"], INSTALL["tarball"])
        self.assertIn("uninstall first", in_packages(server, INSTALL["rpm"], check=False).stderr)
        self.change(server, REMOVE["tarball"], INSTALL["rpm"])
        self.change(server, REMOVE["rpm"], INSTALL["native"])
        in_packages(server, f"dpkg --remove {' '.join(PACKAGES)}; {INSTALL['native']}")
        self.assertEqual(server.systemctl("is-enabled", *UNITS, check=False).stdout.split(), ["disabled"] * 4, "a reinstallation resumes nothing")
