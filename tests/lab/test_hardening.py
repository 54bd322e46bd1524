"""What docs/guides/hardening.md says of the programs' ELF files, of the units, and of files with secrets. test_systemd runs the units."""

import json
import os
import pathlib
import re
import shlex
import stat
import subprocess
import tempfile
import unittest

from classes import in_ci, lengthy
from harness import DEADLINE_S, REPOSITORY, TOOLS, LabTest, endpoint, eventually
from test_sharing import PROGRAMS, SharingTest

BIN = os.environ["ANANTA_BIN"]
BUILD = os.path.dirname(BIN)
DAEMONS = ["ananta-manager", "ananta-mux", "ananta-agent", "ananta-gateway", "ananta-kubernetes"]
EXPOSURE_MAX = {"ananta-manager": 2.5, "ananta-metrics": 2.5, "ananta-gateway": 2.5, "ananta-kubernetes": 2.5,
                "ananta-mux": 5.0, "ananta-agent": 5.0}  # of 10, by `systemd-analyze security`
CHECKS = {"-fstack-protector-strong", "-fstack-clash-protection", "-fcf-protection", "-D_FORTIFY_SOURCE=3", "-Werror=format-security",
          "-ftrivial-auto-var-init=zero"}
PACKET_FOLDERS = ("common/base/siphash.c", "common/packet/", "mux/core/", "mux/dpdk/", "hostagent/core/", "hostagent/dpdk/")


def output_of(*argv, **more):
    return subprocess.run(argv, capture_output=True, text=True, check=True, **more).stdout


def readelf(program, option):
    return output_of("readelf", "--wide", option, f"{BIN}/{program}", env={**os.environ, "LC_ALL": "C"})


class Programs(unittest.TestCase):
    def test_all_are_position_independent_with_full_relro_and_no_writable_code(self):
        for program in (*DAEMONS, "anantactl"):
            with self.subTest(program):
                self.assertRegex(readelf(program, "--file-header"), r"Type: +DYN")
                dynamic = readelf(program, "--dynamic")
                self.assertRegex(dynamic, r"\(FLAGS_1\) .*\bPIE\b")
                self.assertRegex(dynamic, r"\(FLAGS_1\) .*\bNOW\b")
                self.assertNotRegex(dynamic, "TEXTREL|RPATH|RUNPATH")
                segments = re.findall(r"^ +(\w+) +(?:0x\w+ +){5}([RWE ]{3}) ", readelf(program, "--segments"), re.M)
                self.assertIn("GNU_RELRO", dict(segments))
                self.assertEqual(dict(segments)["GNU_STACK"], "RW ")
                self.assertEqual([kind for kind, flags in segments if "WE" in flags], [])
                self.assertEqual("INTERP" in dict(segments), program != "anantactl", "anantactl alone is static")

    def test_daemons_call_the_checks_of_the_c_library(self):
        for program in DAEMONS:
            with self.subTest(program):
                imported = readelf(program, "--dyn-syms")
                self.assertIn("__stack_chk_fail", imported)
                self.assertIn("__vsnprintf_chk", imported)

    def test_only_files_of_the_packet_loop_are_compiled_without_the_checks(self):
        """One hardened file would be enough for the symbols above."""
        spared = []
        for entry in json.loads(pathlib.Path(BUILD, "compile_commands.json").read_text(encoding="utf-8")):
            source = os.path.relpath(entry["file"].replace(f"{BUILD}/hostagent/avx2/", f"{REPOSITORY}/hostagent/"), REPOSITORY)  # a twin is its source
            flags = shlex.split(entry["command"])
            self.assertLessEqual(CHECKS, set(flags), source)
            if "-fno-stack-protector" in flags and not source.startswith("tests/"):
                spared.append(source)
        self.assertIn("mux/core/path/pipeline.c", spared)
        self.assertEqual([source for source in spared if not source.startswith(PACKET_FOLDERS) or "/probes/" in source], [])


class Units(unittest.TestCase):
    def test_each_has_a_user_of_its_own_a_read_only_system_and_little_exposure(self):
        with tempfile.TemporaryDirectory() as root:
            for program in (*DAEMONS, "anantactl"):
                output_of("cmake", "--install", BUILD, "--prefix", "/usr", "--component", program, env={**os.environ, "DESTDIR": root})
            users = [path.read_text(encoding="utf-8").split()[1] for path in pathlib.Path(root, "usr/lib/sysusers.d").iterdir()]
            self.assertEqual(sorted(users), sorted(EXPOSURE_MAX))
            for service, most in EXPOSURE_MAX.items():
                with self.subTest(service):
                    [unit] = pathlib.Path(root).rglob(f"{service}.service")
                    lines = unit.read_text(encoding="utf-8").splitlines()
                    self.assertLessEqual({f"User={service}", "ProtectSystem=strict", "NoNewPrivileges=yes", "SystemCallErrorNumber=ENOSYS"}, set(lines))
                    self.assertTrue(any(line.startswith("SystemCallFilter=@system-service") for line in lines))
                    [bounds] = [line for line in lines if line.startswith("CapabilityBoundingSet=")]
                    self.assertNotRegex(bounds, "~|CAP_SYS_(?!ADMIN)|CAP_SET")
                    exposure = re.search(r"exposure level for \S+ ([0-9.]+)", output_of("systemd-analyze", "security", "--offline=true", unit))
                    self.assertLessEqual(float(exposure[1]), most)


class Setup(unittest.TestCase):
    SCRIPT = """
        mount -t tmpfs tmpfs /run; cp -a /etc/alternatives /run; mount -t tmpfs -o mode=755 tmpfs /etc; mv /run/alternatives /etc; cd /run
        echo 'root:x:0:0::/:\\nananta-agent:x:999:999::/:' > /etc/passwd; echo ananta-agent:x:999: > /etc/group
        mkdir -m 755 /etc/ananta; echo "$3" > /etc/ananta/agent.json; echo '{"data_dir": "/run/raft"}' > /etc/ananta/manager.json; echo { > /etc/ananta/mux.json
        cp /usr/bin/jq jq; printf '#!/bin/sh\\necho >> /run/runs; exec /run/jq "$@"' > counter; chmod +x counter; mount --bind counter /usr/bin/jq
        cp "$2" ananta-agent-setup
        $1 ananta-agent-setup generate /run/systemd/generator
        $1 ananta-agent-setup prepare
        echo "runs: $(wc -l < runs)"; find /run -user ananta-agent; cat systemd/generator/*/*
        echo {} > /etc/ananta/agent.json; $1 ananta-agent-setup prepare
    """

    def test_each_step_runs_jq_once_with_either_shell(self):
        state = "/run/a/it's $(100%) *"
        for shell in ("dash", "bash --posix"):
            lines = output_of("unshare", "--mount", "sh", "-ec", f"exec 2>&1; mount -t tmpfs tmpfs /sys; {self.SCRIPT}", "sh",
                              shell, f"{REPOSITORY}/deploy/systemd/setup", json.dumps({"state_dir": state})).splitlines()
            self.assertLessEqual({"runs: 2", state, f'BindPaths=-"{state.replace("%", "%%")}"', 'InaccessiblePaths=-"/run/raft"'}, set(lines))
            self.assertIn('InaccessiblePaths=-"/run/raft-backups"', lines)
            self.assertEqual([line for line in lines if "another configuration" in line], lines[-1:])

    def test_root_hands_over_nothing_by_a_path_that_others_can_change(self):
        start = """
            exec 2>&1; mount -t tmpfs tmpfs /run; cp -a /etc/alternatives /run; mount -t tmpfs -o mode=755 tmpfs /etc; cp -a /run/alternatives /etc
            echo 'root:x:0:0::/:\nananta-manager:x:999:999::/:' > /etc/passwd; echo ananta-manager:x:999: > /etc/group
            umask 022; chmod 755 /run; cd /run; cp "$1" ananta-manager-setup; mkdir /etc/ananta raft app; touch raft/log secret; chown 4242 app
            file=/etc/ananta/manager.json; echo '{"data_dir": "/run/raft"}' > $file
        """
        own = ["raft", "raft/log", "raft-backups"]
        for change, given in (("true", own), ("ln secret raft/more", own), ("chown 4242 $file", []),
                              ("chmod g+w /etc/ananta", []), ("mv $file app; ln -s /run/app/manager.json $file", [])):
            script = f"{start} {change}; sh ananta-manager-setup prepare; echo given:; find * -user ananta-manager"
            said, _, found = output_of("unshare", "--mount", "dash", "-ec", script, "sh", f"{REPOSITORY}/deploy/systemd/setup").partition("given:")
            self.assertEqual((found.split(), "others than root can change" in said), (given, not given), change)


def refusing(error, calls, *argv):
    return ["python3", f"{TOOLS}/refuse.py", error, calls, *argv]


class Kernel(unittest.TestCase):
    def test_its_features_count_and_its_version_does_not(self):
        for program in PROGRAMS:
            test = ["unshare", "--net", f"{BIN}/{program}", "--test-kernel"]
            self.assertEqual(output_of("setarch", "--uname-2.6", *test), "")
            refused = subprocess.run(refusing("ENOSYS", "bpf", *test), capture_output=True, text=True, check=False)
            self.assertEqual(refused.returncode, 1)
            self.assertRegex(refused.stderr, r"^the kernel refuses the filters.*bpf\(\)")


@in_ci
class SystemCalls(SharingTest):
    def command(self, program, error, calls):
        return refusing(error, calls, program, "--config", f"{self.lab.directory}/server1/{program.removeprefix('ananta-')}.json")

    def test_programs_serve_without_the_new_calls_and_name_a_refused_one_that_they_need(self):
        self.listen()
        self.publish()
        self.stop_all()
        for program in PROGRAMS:
            for calls in ("sendmmsg", "epoll_create1", "epoll_pwait2,ppoll"):
                ended = self.lab.exec("server1", *self.command(program, "EPERM", calls), check=False, timeout_s=DEADLINE_S)
                self.assertEqual(ended.returncode, 1)
                self.assertIn(calls.split(",")[-1], ended.stderr)
        new = "epoll_pwait2,close_range,faccessat2,openat2,io_uring_setup,pidfd_open,rseq,statx"
        for error, calls in (("EPERM", new), ("ENOSYS", f"{new},clone3")):  # glibc makes no thread after EPERM from clone3
            for program in PROGRAMS:
                log = pathlib.Path(self.lab.directory, "server1", f"{program}-{error}.log")
                log.touch()
                self.lab.spawn("server1", "sh", "-c", f"exec {shlex.join(self.command(program, error, calls))} 2> {log}")
                eventually(lambda log=log: "event=subscribed" in log.read_text(), f"{program} subscribes")
            self.assert_serves()
            self.lab.reap()


class Files(LabTest):
    def modes_written(self, name, temporary, command):
        """The temporary name is taken: by a file that all may read, by a hard link, by a symbolic one. Yields the mode of what was written."""
        for plant in (os.rename, os.link, os.symlink):
            with tempfile.TemporaryDirectory() as directory, open(f"{directory}/other", "w+b") as other:
                os.chmod(other.name, 0o666)
                plant(other.name, f"{directory}/{temporary}")
                self.lab.anantactl(*(word.format(directory) for word in command))
                self.assertEqual(other.read(), b"", plant.__name__)
                written = os.lstat(f"{directory}/{name}")
                self.assertTrue(stat.S_ISREG(written.st_mode) and written.st_size > 0, plant.__name__)
                yield stat.S_IMODE(written.st_mode)

    @lengthy
    def test_a_backup_is_private_whatever_had_its_temporary_name(self):
        self.assertEqual(set(self.modes_written("backup", "backup.new", ["cluster", "backup", "{}/backup"])), {0o600})

    def test_metrics_and_exports_never_go_into_a_file_that_had_the_temporary_name(self):
        self.assertEqual(len(list(self.modes_written("a.prom", "a.prom.new", ["metrics", "{}/a.prom"]))), 3)
        self.apply(endpoint(["vm1-1"]), wait=False)
        self.assertEqual(len(list(self.modes_written(f"vip-{self.vip}.json", f".vip-{self.vip}.json.new", ["export", "{}"]))), 3)

    def test_a_capture_is_private_also_in_the_place_of_a_file_that_was_not(self):
        with tempfile.TemporaryDirectory() as directory:
            path = pathlib.Path(directory, "a.pcapng")
            path.touch()
            path.chmod(0o644)
            self.lab.anantactl("capture", "--dip", "10.1.1.11", "--seconds", 1, path)
            self.assertEqual(stat.S_IMODE(path.stat().st_mode), 0o600)
            link = path.with_name("link")
            link.symlink_to(path)
            os.lchown(link, 4242, 4242)
            self.assertIn("another user's link", self.lab.anantactl("capture", "--dip", "10.1.1.11", "--seconds", 1, link, check=False).stderr)
