"""Machines on which a real systemd starts what the packages install. bare_machines.py puts several on one segment."""

import atexit
import functools
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from harness import REPOSITORY, TOOLS

BUILD = os.path.dirname(os.environ.get("ANANTA_BIN", f"{REPOSITORY}/build/release/bin"))
SERVICES = {"mgr": ("ananta-manager", "manager"), "mux": ("ananta-mux", "mux"), "host": ("ananta-agent", "agent")}
PACKAGES = ("ananta", "ananta-agent", "ananta-gateway", "ananta-manager", "ananta-mux", "anantactl")
PORTABLE = "ananta-portable"
PATHS = {  # of the installed examples
    "manager": {"data_dir": "/var/lib/ananta/manager"},
    "mux": {"state_dir": "/var/lib/ananta/mux"},
    "agent": {"state_dir": "/run/ananta/agent", "local_socket": "/run/ananta/agent.sock"},
}
BIRD = {"file": "/etc/bird/ananta.conf", "control": "/run/bird/bird.ctl"}
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "DEBIAN_FRONTEND": "noninteractive", "SYSTEMD_PAGER": "", "SYSTEMD_COLORS": "0"}


def run(argv, check=True, stdin="", timeout_s=120):
    done = subprocess.run(argv, env=ENVIRONMENT, input=stdin, capture_output=True, text=True, timeout=timeout_s, check=False)
    if check and done.returncode != 0:
        raise AssertionError(f"{' '.join(argv)}: exit code {done.returncode}: {done.stderr}{done.stdout}")
    return done


def kernel_state(namespace):
    """The lines that describe a namespace's interfaces, addresses, routes, rules, filters and settings."""
    script = """
        ip -brief link | sed 's/@if[0-9]* */ /'; ip -brief address | sed 's/@if[0-9]* */ /'; ip link | grep xdp
        for family in -4 -6; do ip $family rule; ip $family route show table all; ip $family neighbour show proxy; done
        for link in $(ls /sys/class/net); do tc filter show dev $link ingress; tc filter show dev $link egress; done
        nft list ruleset; ethtool --show-features eth0; grep -r . /proc/sys/net/ipv[46]/conf; true
    """
    return sorted(run(["ip", "netns", "exec", namespace, "sh", "-c", script]).stdout.splitlines())


def package_directory():
    directory = tempfile.mkdtemp(prefix="ananta-package-")
    atexit.register(shutil.rmtree, directory)
    return directory


@functools.cache
def portable_packages(build, *options):
    """Runs deploy/portable, and returns the directory with its results."""
    directory = package_directory()
    for name in PACKAGES:
        shutil.copy(package_of(build, name), directory)
    run([f"{REPOSITORY}/deploy/portable", *options, directory], timeout_s=900)
    return pathlib.Path(directory, "portable")


@functools.cache
def package_of(build, name):
    """Packs in a hurry: without compression, and without the dependencies on libraries, which this machine has."""
    if name == PORTABLE:
        return str(next(portable_packages(build, "--quick").glob("*.deb")))
    directory = package_directory()
    subprocess.run(["cpack", "--config", f"{build}/CPackConfig.cmake", "-B", directory, "-D", f"CPACK_COMPONENTS_ALL={name}",
                    "-D", "CPACK_DEBIAN_PACKAGE_SHLIBDEPS=OFF", "-D", "CPACK_DEBIAN_COMPRESSION_TYPE=none"],
                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
    return next(f"{directory}/{made}" for made in os.listdir(directory) if made.endswith(".deb"))


class System:
    """A systemd with files of its own, in a network namespace."""

    booted = None
    pid = ""

    def boot(self, *arguments):
        """Takes the arguments of tools/boot_machine."""
        self.booted = subprocess.Popen(["setpriv", "--pdeathsig", "TERM", f"{TOOLS}/boot_machine", *arguments], start_new_session=True,
                                       stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.pid = self.booted.stdout.readline().strip()
        if not self.pid:
            raise AssertionError(f"systemd does not start: {self.booted.stderr.read()}")

    def halt(self):
        """Kills all its processes at once."""
        if self.booted:
            self.booted.terminate()
            self.booted.communicate()
        self.booted, self.pid = None, ""

    def path(self, path):
        """Of a file there, as this machine sees it."""
        assert self.pid, "the machine is off"
        return f"/proc/{self.pid}/root{path}"

    def write(self, path, text):
        file = pathlib.Path(self.path(path))
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, encoding="utf-8")

    def command(self, *argv):
        """The command line that runs argv there."""
        assert self.pid, "the machine is off"
        return ["nsenter", "--all", f"--target={self.pid}", *argv]

    def run(self, *argv, check=True, stdin="", timeout_s=120):
        return run(self.command(*argv), check, stdin, timeout_s)

    def systemctl(self, *arguments, **more):
        return self.run("systemctl", *arguments, **more)


class Machine(System):
    """Takes the place of a node's programs, which must have ended; the managers' data and the certificate are the node's.

    `paths` replaces those of the example; `shared` are directories of this machine that appear there, too."""

    def __init__(self, lab, node, paths=None, shared=()):
        self.lab, self.node = lab, node
        self.service, self.name = SERVICES[node.rstrip("0123456789")]
        self.package = ""
        self.directory = tempfile.mkdtemp(prefix="ananta-machine-")
        self.paths = {**PATHS[self.name], **(paths or {})}
        shared = [f"{directory}:{directory}" for directory in shared]
        if self.name == "manager":
            shared.append(f"{lab.directory}/{node}/data:{self.paths['data_dir']}")
        try:
            self.boot(self.directory, f"{lab.prefix}-{node}", *shared)
        except AssertionError:
            self.close()
            raise

    def close(self):
        self.halt()
        shutil.rmtree(self.directory)

    def state(self):
        """Of the unit: "active", "activating", ..."""
        return self.systemctl("is-active", self.service, check=False).stdout.strip()

    def show(self, *properties):
        """{property: value} of the unit."""
        return dict(line.split("=", 1) for line in self.systemctl("show", self.service, f"--property={','.join(properties)}").stdout.splitlines())

    def journal(self):
        return self.run("journalctl", "--unit", self.service, "--output=cat").stdout

    def install_package(self, build=BUILD, name=None):
        """The node's package, or the one of that name, from that build directory."""
        self.package = "/tmp/" + os.path.basename(shutil.copy(package_of(build, name or self.service), self.path("/tmp")))
        self.run("dpkg", "--install", self.package)

    def install(self, build=BUILD, **fields):
        """The node's package, with the node's configuration at the paths of the example, and with these fields."""
        self.install_package(build)
        with open(f"{self.lab.directory}/{self.node}/{self.name}.json", encoding="utf-8") as file:
            configuration = {**json.load(file), **fields}
        shutil.copytree(configuration.pop("tls"), self.path(self.paths.get("tls", "/etc/ananta/tls")), ignore=shutil.ignore_patterns("boot-state*"))
        configuration.update(self.paths)
        if "bgp" in configuration and "bgp" not in fields:
            configuration["bgp"].update(BIRD)
        with open(self.path(f"/etc/ananta/{self.name}.json"), "w", encoding="utf-8") as file:
            json.dump(configuration, file)
