"""Servers on the virtual clock: each has namespaces of its own, in which the real anantactl and ananta-manager run.

The caller must be in mount, network and PID namespaces of its own, so that nothing outlasts it.
"""

import contextlib
import dataclasses
import json
import mmap
import os
import pathlib
import select
import shutil
import signal
import struct
import subprocess
import time

HERE = pathlib.Path(__file__).resolve().parent
BIN = pathlib.Path(os.environ["ANANTA_BIN"]).resolve()
DATA = "var/lib/ananta/manager"
DISK = ("etc/ananta", "etc/wants", "var/lib", "var/log", "var/backups")
SAFE = "/var/safe"  # the operator's copy of the CA and the backups, which every machine sees
ROLES = ("--roles", "manager,mux")


class Wrong(Exception):
    """The product has broken a promise."""


def sleep(seconds):
    select.poll().poll(seconds * 1000)  # time.sleep would use the real clock


def eventually(condition, what, seconds=30, pause_s=0.5):
    end = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > end:
            raise Wrong(f"not within {seconds} s: {what}")
        sleep(pause_s)
    return result


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


def empty(directory):
    for path in directory.iterdir():
        shutil.rmtree(path) if path.is_dir() else path.unlink()


def shared_numbers(path, n):
    path.write_bytes(bytes(8 * n))
    with open(path, "r+b") as file:
        return mmap.mmap(file.fileno(), 0)


@dataclasses.dataclass
class Done:
    code: int
    out: str
    err: str

    def json(self):
        return json.loads(self.out) if self.out else None


class Machine:
    def __init__(self, world, number):
        self.world = world
        self.number = number
        self.name = f"server{number}"
        self.address = f"192.0.2.{10 + number}"
        self.api = f"{self.address}:7400"
        self.root = world.root / self.name
        self.is_on = False
        self.side = 0  # machines of one side reach each other
        self.clock = shared_numbers(world.root / f"clock{number}", 2)  # struct machine_clock
        self.environment = {**world.environment, "ANANTA_MACHINE_CLOCK": str(world.root / f"clock{number}")}
        for folder in ("etc/ananta", "etc/wants", "var/lib", "var/log", "var/backups", "var/safe", "run/units", "run/systemd/system"):
            (self.root / folder).mkdir(parents=True)
        for name in ("ld.so.cache", "passwd", "group"):
            shutil.copy(f"/etc/{name}", self.root / "etc")
        mounts = "".join(f"mount --bind {self.root}/{folder} /{folder}; " for folder in ("etc", "var", "run"))
        script = f"hostname {self.name}; mount -t sysfs sysfs /sys; {mounts} mount --bind {world.safe} {SAFE}; echo ready; exec cat"
        self.holder = subprocess.Popen(["unshare", "--mount", "--net", "--uts", "sh", "-ec", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout.readline() == b"ready\n"
        self.namespace = os.readlink(f"/proc/{self.holder.pid}/ns/net")

    def connect(self):
        shell(f"ip link add cable{self.number} up type veth peer eth0 netns {self.holder.pid}")
        self.must("sh", "-ec", "ip link set lo up; ip link set eth0 addrgenmode none up")
        self.take_addresses_of(self)

    def take_addresses_of(self, machine):
        """Neighbours are permanent, because ARP runs on the kernel's clock."""
        mac = "02:00:00:00:00:{:02x}".format
        neighbours = "".join(f"ip neighbour replace {m.address} lladdr {mac(m.number)} dev eth0; " for m in self.world.machines)
        self.must("sh", "-ec", f"ip address flush dev eth0; ip link set eth0 address {mac(machine.number)}; "
                               f"ip address add {machine.address}/24 dev eth0; {neighbours}")

    # ---- programs ----

    def start(self, *argv):
        return subprocess.Popen(["nsenter", "--target", str(self.holder.pid), "--mount", "--net", "--uts", *map(str, argv)], env=self.environment,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True)

    def finish(self, process, stdin=""):
        out, err = process.communicate(stdin)
        return Done(process.returncode, out, err)

    def run(self, *argv, stdin=""):
        return self.finish(self.start(*argv), stdin)

    def must(self, *argv, stdin=""):
        done = self.run(*argv, stdin=stdin)
        if done.code != 0:
            raise Wrong(f"{self.name}: {' '.join(map(str, argv))} exits with {done.code}: {done.err.strip()}")
        return done

    def ctl(self, *words, stdin=""):
        """anantactl, which goes into the story."""
        done = self.run("anantactl", *words, stdin=stdin)
        said = done.err.strip().splitlines()[-1:] if done.code else []
        self.world.tell(f"{self.name}$ anantactl {' '.join(map(str, words))[:110]}  -> {done.code} {' '.join(said)}")
        return done

    def must_ctl(self, *words, stdin=""):
        done = self.ctl(*words, stdin=stdin)
        if done.code != 0:
            raise Wrong(f"{self.name}: anantactl {' '.join(map(str, words[:2]))} exits with {done.code}: {done.err.strip()}")
        return done

    def ask(self, *words):
        return self.run("anantactl", "-o", "json", "--timeout", "2", *words).json()

    def manager(self):
        """What this machine's manager says of itself, or None."""
        status = self.ask("--managers", self.api, "cluster", "status") if self.is_on and self.has_manager() else None
        return next((row for row in status["replicas"] if row["api"] == self.api and "term" in row), None) if status else None

    def leads(self):
        return (self.manager() or {}).get("role") == "leader"

    def vips(self):
        """Those of its manager's cluster, or None."""
        listed = self.ask("--managers", self.api, "vip", "list")
        return None if listed is None else {row["vip"] for row in listed}

    def pid(self, unit):
        return int((self.root / f"run/units/{unit}.pid").read_text() or 0)

    def set_clock_error(self, seconds):
        self.world.tell(f"the clock of {self.name} is {seconds} s ahead")
        memoryview(self.clock).cast("q")[1] = seconds

    # ---- its disk ----

    def is_blank(self):
        return not (self.root / "etc/ananta/site.json").exists()

    def has_manager(self):
        return (self.root / "etc/ananta/manager.json").exists()

    def server_name(self):
        return json.loads((self.root / "etc/ananta/site.json").read_text())["name"]

    def mux_vips(self):
        path = self.root / "var/lib/ananta/mux/config"
        return set(path.read_text().split()) if path.exists() else None

    def journal(self):
        path = self.root / "var/journal"
        return path.read_text(errors="replace") if path.exists() else ""

    def wipe(self):
        assert not self.is_on
        for folder in DISK:
            empty(self.root / folder)
        (self.root / "etc/logrotate.d/ananta-site").unlink(missing_ok=True)

    def copy_disk(self):
        """Replaces this machine's snapshot, and returns its folder."""
        snapshot = self.world.root / f"snapshot-of-{self.name}"
        self.signal_all(signal.SIGSTOP)
        shell(f"rm -rf {snapshot}; mkdir {snapshot}; cd {self.root}; cp -a --sparse=always --parents {' '.join(DISK)} {snapshot}")
        self.signal_all(signal.SIGCONT)
        return snapshot

    def put_disk(self, snapshot):
        self.wipe()
        shell(f"cd {snapshot}; cp -a --parents {' '.join(DISK)} {self.root}")

    # ---- its power ----

    def plug(self, side):
        self.side = side
        shell(f"ip link set cable{self.number} {f'master side{side}' if self.is_on else 'nomaster'}")

    def processes(self):
        for name in os.listdir("/proc"):
            with contextlib.suppress(OSError, ValueError):
                if int(name) != self.holder.pid and os.readlink(f"/proc/{name}/ns/net") == self.namespace:
                    yield int(name)

    def signal_all(self, number):
        pids = list(self.processes())
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return pids

    def power_off(self):
        if not self.is_on:
            return
        self.is_on = False
        self.plug(self.side)
        while self.signal_all(signal.SIGKILL):
            sleep(0.001)
        empty(self.root / "run/units")

    def power_on(self):
        self.is_on = True
        self.plug(self.side)
        if not self.is_blank():
            self.must("systemctl", "boot")


class World:
    def __init__(self, n_machines):
        self.root = pathlib.Path(os.environ["TMPDIR"])
        self.safe = self.root / "safe"
        self.programs = self.root / "bin"
        self.story = []
        self.is_verbose = False
        self.began = time.monotonic()
        shell(f"mount -t tmpfs tmpfs {self.root}; mkdir {self.safe} {self.programs}; for n in 0 1 2; do ip link add side$n up type bridge; done")
        self.install("anantactl", BIN / "anantactl-dynamic")
        self.install("ananta-mux", BIN / "ananta-subscriber")
        self.install("systemctl", HERE / "systemctl")
        self.install("ananta-manager", BIN / "ananta-manager")
        for name in ("cat", "cp", "find", "flock", "ip", "jq", "nsenter", "rm", "setsid", "sh", "sleep", "sync", "true"):
            (self.programs / name).symlink_to(os.path.realpath(shutil.which(name)))
        self.interrupt = shared_numbers(self.root / "interrupt", 3)
        self.skipped = 0
        preloaded = f"{BIN.parent}/lib/libananta-interrupt.so:{os.environ['LD_PRELOAD']}"
        self.environment = {**{name: value for name, value in os.environ.items() if "CLOCK" in name or "SAN_" in name}, "PATH": str(self.programs),
                            "OPENSSL_CONF": "/dev/null", "LD_PRELOAD": preloaded, "ANANTA_INTERRUPT": str(self.root / "interrupt")}
        self.machines = [Machine(self, number) for number in range(1, n_machines + 1)]
        for machine in self.machines:
            machine.connect()

    def install(self, name, source):
        """As a package does it: a running program keeps the old file, which no longer has a name."""
        (self.programs / name).unlink(missing_ok=True)
        shutil.copy(source, self.programs / name)

    def tell(self, text):
        self.story.append(f"{time.monotonic() - self.began:6.1f} s  {text}")
        if self.is_verbose:
            print(self.story[-1], flush=True)

    def skip(self, seconds, is_noticed=True):
        """Time passes at no cost. Timeouts do not notice it, so connections grow old as they do in a real site.

        Unless the machines notice it, their uptime stands still too, and only their wall clocks jump.
        """
        sleep(0.001)
        self.skipped += seconds
        for machine in self.machines:
            memoryview(machine.clock).cast("q")[0 if is_noticed else 1] += seconds

    def now(self):
        return time.time() + self.skipped

    def running(self):
        return [machine for machine in self.machines if machine.is_on and not machine.is_blank()]

    def leaders(self):
        return [machine for machine in self.running() if machine.leads()]

    def plan_interruption(self, write, victim):
        self.interrupt[:] = struct.pack("3q", 0, write, victim)

    def end_interruption(self):
        """Has it happened?"""
        n_writes, write, _ = struct.unpack("3q", self.interrupt)
        self.plan_interruption(0, 0)
        return n_writes >= write

    def switch_off(self):
        for machine in self.machines:
            machine.power_off()

    def join(self, newcomer, invitation, *options):
        return newcomer.ctl("join", invitation["manager"], "--token", invitation["token"], "--yes", "--timeout", "10", *options)

    def build_site(self, n_servers):
        first = self.machines[0]
        for machine in self.machines[:n_servers]:
            machine.power_on()
        first.must_ctl("init", "--yes", "--address", first.address, *ROLES)
        for machine in self.machines[1:n_servers]:
            joined = self.join(machine, first.ask("token", "create", *ROLES), *ROLES)
            assert joined.code == 0, joined.err
        shutil.copytree(first.root / "etc/ananta/authority", self.safe / "authority")
        eventually(lambda: all(m.mux_vips() is not None for m in self.machines[:n_servers]) and first.ctl("status").code == 0, "the new site is well")
        for machine in self.machines[:n_servers]:
            machine.must("systemctl", "stop", "ananta-manager")

    def begin(self, n_servers):
        """A new site of `init` and `join`. Making it takes long, so its disks are kept for the next time."""
        template = self.root / f"site-of-{n_servers}"
        self.switch_off()
        empty(self.safe)
        self.skipped = 0
        for machine in self.machines:
            machine.wipe()
            machine.side = 0
            machine.clock[:] = bytes(16)
            (machine.root / "var/journal").unlink(missing_ok=True)
        if not template.exists():
            self.build_site(n_servers)
            self.switch_off()
            for name in ("safe", *(machine.name for machine in self.machines[:n_servers])):
                shutil.copytree(self.root / name, template / name)
        shutil.copytree(template, self.root, dirs_exist_ok=True)
        self.story = []
        self.began = time.monotonic()
        for machine in self.machines[:n_servers]:
            machine.power_on()
        return self.machines[:n_servers]

    def end(self):
        self.switch_off()
        for machine in self.machines:
            machine.holder.communicate()
