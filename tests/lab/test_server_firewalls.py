"""The commands of the guide to installing for firewalld and ufw, with Debian's packages. Those are installed only on the bare machines."""

import pathlib
import shutil
import subprocess
import tempfile

from bare_machines import POOL, POOL6
from classes import long_tier
from guide import blocks
from harness import eventually
from test_bare_site import VIP6, wait_for_answers
from test_lost_servers import VIP, Site

DATABASE = "192.0.2.241"


@long_tier
class Firewalls(Site):
    def download(self, package):
        """Returns the files of a package, and of those of its dependencies that this machine lacks."""
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run(["apt-get", "install", "-qq", "--download-only", "--reinstall", "--no-install-recommends", "-o", "Debug::NoLocking=1",
                        "-o", f"Dir::Cache::archives={directory}", "-o", "APT::Sandbox::User=root", package], check=True)
        return list(directory.glob("*.deb"))

    def check_firewall(self, package, start):
        first, second = servers = [self.add_server(), self.add_server()]
        remote, files = self.segment.remote, self.download(package)
        [commands] = [block for block in blocks("docs/guides/installing.md", "Open the firewalls", "sh") if block.startswith(package[:3])]
        for server in servers:
            for file in files:
                shutil.copy(file, server.path("/root"))
            server.run("sh", "-ec", f"dpkg --install /root/*.deb; {start}")
            self.assertNotEqual(remote.run("curl", "-m", "1", f"{server.address}:8080", check=False).returncode, 0, "the firewall is closed")
            server.run("sh", "-ec", commands)
            server.run("install", "-D", "/dev/stdin", "/etc/ananta-checks/8008", stdin=f"#!/bin/sh\nexit {0 if server is first else 110}\n")
            server.systemctl("enable", "--now", "ananta-check@8008")
        self.assertIn(package, first.anantactl("init", "--pool", f"{POOL},{POOL6}").stderr)
        second.join(first)
        remote.run("curl", "-k", f"https://{second.address}:8443")
        self.assertNotEqual(remote.run("bash", "-c", f"timeout 1 bash -c ': < /dev/tcp/{first.address}/7400'", check=False).returncode, 0)

        for number, vip in enumerate((VIP, VIP6)):
            first.anantactl("vip", "create", f"web{number}", "--address", vip, "--port", "80", "--to", "server1:8080,server2:8080")
        first.anantactl("vip", "create", "db", "--address", DATABASE, "--port", "80", "--to", "server1:8080,server2:8080", "--probe", "http:8008",
                        "--serve", "holder", "--when-all-down", "refuse", "--on-failover", "close", "--self-source", "vip")
        for client in (remote, self.segment.client, *servers):
            wait_for_answers(client, VIP, servers)
            wait_for_answers(client, VIP6, servers)
            wait_for_answers(client, DATABASE, [first])
        for server in servers:
            eventually(lambda server=server: server.anantactl("doctor"), "the site is well")
            server.anantactl("doctor", "--local")

        first.power_off()  # the leader's, so the survivor relies on the messages of its own mux and agent
        second.write("/etc/ananta-checks/8008", "#!/bin/sh\n")
        for vip in (VIP, VIP6, DATABASE):
            wait_for_answers(remote, vip, [second])
        first.power_on()
        eventually(lambda: first.systemctl("is-active", package), "the firewall is back")
        self.wait_until_served_by(*servers)

    def test_a_pair_works_behind_firewalld(self):
        self.check_firewall("firewalld", "systemctl enable --now firewalld")

    def test_a_pair_works_behind_ufw(self):
        self.check_firewall("ufw", "systemctl enable ufw; ufw --force enable")
