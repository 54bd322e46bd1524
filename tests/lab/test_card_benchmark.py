"""tests/bench/card as an operator runs it: between two namespaces, and on emulated PCI NICs."""

import json
import os
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest

from classes import long_tier
from harness import PREFIX, REPOSITORY, eventually

import emulated_nics
import lifecycle

sys.path.append(f"{REPOSITORY}/tests/bench")

from nic.measuring import Counts, search_lossless  # noqa: E402

STATE = """ip -d link | sed 's/^[0-9]*: //; s/@[a-zA-Z0-9]*//; s/qdisc [a-z_]*//; s/link-netnsid.[0-9]*//' | sort; ip netns; ls ${TMPDIR:-/tmp}
for name in $(ls /sys/class/net); do ethtool -k $name; ethtool -l $name; done 2>&1
grep -s . /proc/sys/net/ipv?/conf/*/* /proc/sys/vm/nr_hugepages /sys/bus/pci/devices/*/driver_override; true"""


def run(shell: str, script: str) -> str:
    return subprocess.run([*shlex.split(shell), script], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True).stdout


class Verdicts(unittest.TestCase):
    def test_the_place_that_loses_most_is_the_limit(self) -> None:
        for limit, counts in (("generator", Counts(10000, 9995, {}, 0, 0, 9995)), ("generator", Counts(100, 90, {}, 0, 40, 50)),
                              ("receiving", Counts(100, 60, {}, 10, 0, 50)), ("sending", Counts(100, 90, {}, 40, 0, 50)),
                              ("forwarding", Counts(100, 90, {"drop_no_vip": 40}, 0, 0, 50)), ("network", Counts(100, 90, {}, 0, 0, 50))):
            self.assertEqual(counts.limit, limit)

    def test_the_search_approaches_the_lossless_rate_from_below(self) -> None:
        flood = Counts(5000, 1024, {}, 0, 0, 1024)
        self.assertEqual(search_lossless(flood, lambda pps: Counts(pps, pps, {}, 0, 0, min(pps, 700)), 1, 5), 672)
        self.assertIsNone(search_lossless(flood, lambda pps: flood, 1, 5))


class Benchmark(unittest.TestCase):
    near: str
    far: str
    maxDiff = 4000

    def start(self, nic: str, far_nic: str, *more: str) -> subprocess.Popen:
        child = self.enterContext(subprocess.Popen(
            [f"{REPOSITORY}/tests/bench/card", nic, "--mux", self.near, "--generator", self.far, "--generator-nic", far_nic,
             "--seconds", "0.5", "--steps", "1", "--sizes", "64", "--workers", "1", "--generator-workers", "1", *more],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True))
        self.addCleanup(child.terminate)
        return child

    def state(self) -> list[str]:
        return [line for shell in sorted({self.near, self.far}) for line in run(shell, STATE).splitlines()]

    def finish(self, code: int, *arguments: str) -> tuple[str, str]:
        before = self.state()
        child = self.start(*arguments)
        output, said = child.communicate()
        self.assertEqual(child.returncode, code, said)
        self.assertCountEqual(self.state(), before)
        return output, said

    def assert_measures(self, n_rows: int, *arguments: str) -> None:
        rows = json.loads(self.finish(0, *arguments, "--json")[0])["rows"]
        self.assertEqual([row["program"] for row in rows], ["baseline", "mux"] * n_rows)
        for counts in (row["counts"] for row in rows):
            self.assertTrue(0 < counts["returned"] <= min(counts["received"], counts["sent"]), rows)


@long_tier
class OnVeths(Benchmark):
    def make_machine(self) -> tuple[str, int]:
        script = "mount -t sysfs sys /sys && mount -t tmpfs run /run && mkdir /run/tmp && echo && exec cat"
        holder = self.enterContext(subprocess.Popen(["unshare", "-nm", "sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.assertEqual(holder.stdout.readline(), b"\n")
        return f"nsenter -t {holder.pid} -n -m env TMPDIR=/run/tmp sh -c", holder.pid

    def setUp(self) -> None:
        (self.near, _), (self.far, pid) = self.make_machine(), self.make_machine()
        run(self.near, f"ip link add near mtu 1400 type veth peer name far netns {pid} && echo 2 > /proc/sys/net/ipv4/conf/near/rp_filter")

    def test_it_copies_its_program_and_measures_each_size(self) -> None:
        run(self.far, f"mount -t tmpfs empty {lifecycle.find_binaries()}")
        self.assert_measures(2, "near", "far", "--sizes", "64", "8998")

    def test_it_refuses_a_nic_in_use(self) -> None:
        for change, words in (("ip link set far up", "far is up"), ("ip link add br0 type bridge; ip link set far master br0", "br0 depends on it"),
                              ("ip address add 192.0.2.1/24 dev far", "the address 192.0.2.1/24"),
                              ("ip link delete br0; ip link set far down name other", "no interface far")):
            run(self.far, change)
            child = self.start("near", "far")
            self.assertRegex(child.communicate()[1], f"the generator: .*{words}")
            self.assertEqual(child.returncode, 1)

    def test_it_says_why_the_generator_is_out_of_reach(self) -> None:
        for shell, words in (("no-such-shell", "cannot run no-such-shell"), ("sh -c 'echo no route >&2; exit 255'", "no route")):
            self.assertIn(f"the generator: {words}", self.finish(1, "near", "far", "--generator", shell)[1])

    def interrupt(self, number: int) -> tuple[int, str]:
        child = self.start("near", "far", "--driver", "af_xdp")
        said = ""
        while "[2/2]" not in said and (line := child.stderr.readline()):
            said += line
        self.assertIn("[2/2]", said)
        os.killpg(child.pid, number)
        return child.wait(), child.stdout.read()

    def test_ctrl_c_restores_both_machines_and_prints_the_finished_rows(self) -> None:
        before = self.state()
        code, output = self.interrupt(signal.SIGINT)
        self.assertEqual(code, 130)
        self.assertRegex(output, r"1 +64 +baseline")
        self.assertCountEqual(self.state(), before)

    def test_the_machines_restore_themselves_when_it_is_killed(self) -> None:
        before = self.state()
        self.interrupt(signal.SIGKILL)
        eventually(lambda: self.state() == before, "both machines are as they were")


@long_tier
class OnEmulatedNics(Benchmark):
    def test_it_borrows_pci_nics_from_the_kernel(self) -> None:
        """One emulated machine plays both: its e1000e floods its virtio NIC."""
        namespace = f"{PREFIX}-nics"
        subprocess.run(["ip", "netns", "add", namespace], check=True)
        self.addCleanup(subprocess.run, ["ip", "netns", "delete", namespace], check=True)
        switch = f"ip netns exec {namespace} sh -ec"
        run(switch, "ip link set lo up; ip link add switch up type bridge")
        paths = [os.path.realpath(f"{lifecycle.find_binaries()}/{name}") for name in ("card-bench", "ananta-mux", "ananta-manager", "anantactl")]
        nics = [("virtio", 0x10, "02:00:00:00:00:10"), ("e1000e", 0x11, "02:00:00:00:00:11")]
        guest = emulated_nics.make_guest(self.enterContext(tempfile.TemporaryDirectory()), namespace, nics, {path: path for path in paths})
        self.addCleanup(guest.stop)
        guest.start()
        guest.wait_until_up(120)
        run(switch, "for tap in card16 card17; do ip link set $tap master switch up; done")
        attend = f"import guests, sys; sys.exit(guests.Guest('', '', '{namespace}').attend(sys.argv[1]))"
        self.near = self.far = shlex.join(["env", f"PYTHONPATH={REPOSITORY}/deploy/lab", sys.executable, "-Bc", attend])
        self.assert_measures(2, "00:10.0", "00:11.0", "--workers", "1", "2")
        guest.run("cd /sys/bus/pci/devices/0000:00:11.0; echo vfio-pci > driver_override; echo 0000:00:11.0 > driver/unbind;"
                  "echo 0000:00:11.0 > /sys/bus/pci/drivers_probe; exec 3<> $(ls /dev/vfio/[0-9]*); sleep 600 > /dev/null 2>&1 &")
        self.assertIn("a program has opened it", self.finish(1, "00:10.0", "00:11.0")[1])
