"""Chooses the programs and packages for a test of the newest release, and upgrades its site. The lab's modules that it imports are the release's."""

import contextlib
import json
import os
import pathlib
import re
import shutil
from unittest import mock

import guide
import harness
import machine
from classes import class_of
from profiles import PROFILES
from suites import lab_worker

import releases

UPGRADE_HEADING = "Upgrade the servers"
UNITS = ("ananta-manager", "ananta-mux", "ananta-agent", "ananta-gateway")


def boot_without_sources(boot, system, *arguments):
    """apt installs only files here, and would spend most of a test's CPU time on reading Debian's lists."""
    boot(system, *arguments)
    system.write("/etc/apt/apt.conf.d/no-sources", 'Dir::Etc { SourceList "/dev/null"; SourceParts "/dev/null"; };\n')


def find_upgrade_script():
    """Returns the release's commands that upgrade a server. Their section is not on the same page in every release."""
    page, = (path for path in pathlib.Path(harness.REPOSITORY, "docs").rglob("*.md") if f"\n## {UPGRADE_HEADING}\n" in path.read_text(encoding="utf-8"))
    return guide.blocks(str(page.relative_to(harness.REPOSITORY)), UPGRADE_HEADING, "sh")[1]


def reword(text):
    """Gives a sentence of either version the words of this one."""
    lines = pathlib.Path(releases.all_of_them()[-1], "reworded.txt").read_text(encoding="utf-8").splitlines()
    for pattern, replacement in (line.split(" -> ") for line in lines if not line.startswith("#")):
        text = re.sub(pattern, replacement, text)
    return text


def has_all_sessions(shell) -> bool:
    muxes = json.loads(shell("anantactl -o json status || [ $? = 5 ]").stdout)["muxes"]
    return muxes is not None and muxes["bgp_sessions_up"] == muxes["bgp_sessions"]


def compare_reworded(compare, expected, output, *more):
    if isinstance(expected, str) and isinstance(output, str):
        expected, output = reword(expected), reword(output)
    return compare(expected, output, *more)


class Site(contextlib.ExitStack):
    """`old` and `new` are the directories of the release's programs and of this version's."""

    def __init__(self, test, kind, old, new):
        super().__init__()
        self.test, self.kind, self.old, self.new = test, kind, old, new
        self.needs_upgrade = kind in ("upgraded", "finalized")

    def run(self, moment):
        """Returns the test's outcome, seconds and text."""
        os.environ["ANANTA_BIN"] = self.new if self.kind == "new" else self.old
        harness.Lab.profile = PROFILES["sharp" if class_of(self.test) == "long" else "steady"]
        with self:
            self.callback(harness.Labs.close)
            self.wrap(machine.System, "boot", boot_without_sources)
            self.wrap(guide, "missing_lines", compare_reworded)
            if type(self.test).__name__ == "Tutorial":  # it has its expected sentences in the test
                self.wrap(self.test, "assertIn", compare_reworded)
            for module in ("bare_machines", "test_ways_in"):
                self.enter_context(mock.patch(f"{module}.package_of", lambda _, name: self.package(name)))
            if self.needs_upgrade:
                self.schedule_upgrade(moment)
            outcome, seconds, text = lab_worker.run(self.test, [self.test.id()])
        if outcome == "ok" and self.needs_upgrade:
            return "FAIL", seconds, "the site was never upgraded"
        return outcome, seconds, text

    def package(self, name):
        binaries = os.environ["ANANTA_BIN"]
        sources = releases.REPOSITORY if binaries == self.new else harness.REPOSITORY
        with mock.patch("machine.REPOSITORY", sources):  # for deploy/portable
            return machine.package_of(os.path.dirname(binaries), name)

    def wrap(self, owner, name, wrapper):
        """The wrapper gets the original method before its arguments."""
        method = getattr(owner, name)
        self.enter_context(mock.patch.object(owner, name, lambda *arguments, **more: wrapper(method, *arguments, **more)))

    def schedule_upgrade(self, moment):
        def before(method, *arguments, **more):
            if self.needs_upgrade:
                self.upgrade(getattr(self.test, "lab", None))
            return method(*arguments, **more)

        def after_make_site(make_site, *arguments):
            servers = make_site(*arguments)
            held = self.test.hold_connections()
            self.upgrade(None)
            held.assert_whole("the site is upgraded")
            held.close()
            return servers

        def after_up(up, lab, *options):
            self.callback(lab.down)
            self.upgrade(up(lab, *options))
            return lab

        if moment:
            self.wrap(self.test, moment, before)
        elif hasattr(self.test, "make_site"):
            self.wrap(self.test, "make_site", after_make_site)
        else:
            self.wrap(harness.Lab, "up", after_up)

    def upgrade(self, lab):
        """Machines that the test installs later get this version too."""
        self.needs_upgrade = False
        os.environ["ANANTA_BIN"] = self.new
        if hasattr(self.test, "fabric"):
            shell = self.upgrade_servers([self.test.nodes[name] for name in self.test.fabric.names])  # the managers come first
        elif lab is None:
            shell = self.upgrade_servers(self.test.segment.servers)
        elif hasattr(self.test, "workstation"):
            shell = self.upgrade_by_hand(self.test.machines.values())
        else:
            shell = self.upgrade_lab(lab)
            harness.eventually(lambda: has_all_sessions(shell), "the restarted muxes have their BGP sessions")
        version = machine.run([f"{self.new}/anantactl", "--version"]).stdout.split()[1]
        harness.eventually(lambda: list(json.loads(shell("anantactl -o json status || [ $? = 5 ]").stdout)["programs"]) == [version],
                           f"all programs are of {version}")
        if self.kind == "finalized":
            shell("anantactl cluster finalize")

    def copy_packages(self, system):
        """Puts a successor of each installed package into /root, and returns their names."""
        installed = system.run("dpkg-query", "--show", "--showformat=${db:Status-Status} ${Package}\n", "ananta*", check=False).stdout
        names = [line.split()[1] for line in installed.splitlines() if line.startswith("installed")]
        system.run("sh", "-c", "rm -f /root/*.deb")
        for name in names:
            shutil.copy(self.package(name), system.path("/root"))
        return names

    # Each of the following returns a function that runs an operator's script.

    def upgrade_servers(self, servers):
        upgrade = find_upgrade_script()
        for server in filter(self.copy_packages, servers):
            is_member = os.path.exists(server.path("/etc/ananta/site.json"))
            script = upgrade if is_member else "apt install ./*.deb"
            server.run("sh", "-ec", f"cd /root\n{script}", timeout_s=300)
        return lambda script: servers[0].run("sh", "-ec", script)

    def upgrade_by_hand(self, systems):
        def shell(script):
            return self.test.workstation.run("bash", "-ec", f"cd /root\n{self.test.exports}{script}")

        for system in systems:
            names = self.copy_packages(system)
            if not names:
                continue
            system.run("sh", "-ec", "cd /root; apt install ./*.deb", timeout_s=300)
            for unit in (unit for unit in UNITS if unit in names):
                system.systemctl("try-restart", unit)
        harness.eventually(lambda: shell("anantactl status"), "the site is well")
        return shell

    def upgrade_lab(self, lab):
        """A lab has no packages, so it restarts each program from this version's build."""
        path = pathlib.Path(lab.directory, "lab.json")
        path.write_text(json.dumps({**json.loads(path.read_bytes()), "binaries": self.new}), encoding="utf-8")
        for kind in ("mgr", "mux", "host", "gateway"):
            for node in (node for node in lab.status() if node.startswith(kind)):
                lab.kill(node, "TERM")
                lab.start(node)
        harness.eventually(lambda: lab.is_well() and lab.anantactl("status"), "the lab is well")
        return lambda script: lab.exec("mgr1", "sh", "-ec", script)
