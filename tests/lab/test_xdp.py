"""A mux with `uplink.xdp`: when it uses XDP, why it falls back to tc, and what it leaves on the interface. data_paths.py has its traffic tests."""

import itertools
import json
import pathlib
import signal
import socket
import subprocess

from bare_machines import POOL
from classes import long_tier
from harness import eventually
from machine import BUILD
from scripts import LAST_RELEASE, build
from test_flow_cache import CacheTest
from test_machines import Machines
from test_sharing import AS_SERVICE, CLIENT, ONE, TWO, GuestTest

MUX = "ananta-mux"
IN_CONTAINER = f"{AS_SERVICE.partition('; ')[2]} {BUILD}/bin"  # without CAP_SYS_ADMIN
AS_UNIT = IN_CONTAINER.replace("+bpf,", "+bpf,+sys_admin,")


class XdpTest(CacheTest):
    """The mux of server1 sends to a service on server2."""

    lab_options = ("--xdp",)

    def setUp(self):
        super().setUp()
        self.addCleanup(self.lab.reap)
        self.processes = {}
        self.listen("server2")
        self.publish(dips=TWO)
        self.kept = [self.connect(vip) for vip in self.vips]

    def shown(self):
        return self.lab.ask("mux", "show", "server1")

    def causes(self):
        return " ".join(row["cause"] for row in self.shown()["troubles"] if row["what"] == "no-xdp")

    def assert_carried(self, counter="xdp_packets"):
        """The open connections and new ones, in both families."""
        for ends in self.kept + [self.connect(vip) for vip in self.vips]:
            before = eventually(lambda: self.shown()["counters"], "the mux answers")[counter]
            self.assert_carries(ends, 1 << 18)
            eventually(lambda: self.talk(ends, 50) or self.shown()["counters"][counter] > before + 100, f"{counter} grows")

    def assert_uses_xdp(self):
        eventually(lambda: self.shown()["counters"]["xdp"] == 1 and not self.causes(), "the mux uses XDP")
        self.assert_carried()

    def assert_falls_back(self, words):
        eventually(lambda: self.assertIn(words, self.causes()) is None, "the mux names the cause")
        self.assertIn(words, self.lab.anantactl("doctor", check=False).stdout)
        self.assertIn('ananta_mux_xdp{mux="server1"} 0', self.lab.anantactl("metrics").stdout)
        self.assert_carried("cached_packets")


@long_tier
class OnVeth(XdpTest):
    def program_id(self):
        return json.loads(self.sh("ip -json link show eth0"))[0].get("xdp", {}).get("prog", {}).get("id")

    def set_xdp(self, is_on):
        path = pathlib.Path(self.lab.directory, "server1", "mux.json")
        config = json.loads(path.read_text())
        config["uplink"] = {"interface": "eth0", "shared": True} | ({"xdp": True} if is_on else {})
        path.write_text(json.dumps(config))

    def test_a_restart_keeps_the_hook_or_replaces_it_in_place_and_each_way_out_removes_it(self):
        self.assert_uses_xdp()
        self.assertIn("xdp      in use\n", self.lab.anantactl("mux", "show", "server1").stdout)
        self.assertRegex(self.doctor("mux"), "(?s)its filters are in place.*XDP hook is attached")
        first = self.program_id()
        monitor = self.lab.spawn("server1", "ip", "-oneline", "monitor", "link", "dev", "eth0")
        self.signal(MUX, "KILL")
        for ends in self.kept:
            self.assert_carries(ends, 1 << 18)
        self.run_by_hand(MUX, AS_UNIT)
        self.assert_uses_xdp()
        self.assertEqual(self.program_id(), first)
        self.assertNotIn("sys_admin", self.sh(f"getpcaps {self.processes[MUX].pid}"))
        self.replace(MUX, IN_CONTAINER)
        self.assert_uses_xdp()
        self.assertNotEqual(self.program_id(), first)
        monitor.terminate()
        self.assertRegex(monitor.communicate()[0], r"\A(.*LOWER_UP.* xdp.*\n)+\Z")

        for option in ("--release", "--clean-up"):
            self.processes[MUX].kill()
            self.processes[MUX].wait()
            self.assertIsNotNone(self.program_id())
            self.sh(f"{IN_CONTAINER}/{MUX} {option}")
            self.assertIsNone(self.program_id())
            self.run_by_hand(MUX, IN_CONTAINER)
        self.set_xdp(False)
        self.replace(MUX, IN_CONTAINER)
        self.assertIsNone(self.program_id())
        self.assert_carried("cached_packets")

    def test_another_program_stays_and_the_mux_returns_when_it_goes(self):
        other = f"{self.lab.directory}/pass.o"
        source = b'__attribute__((section("xdp"))) int pass(void *packet) { return 2; }'
        subprocess.run(["clang-22", "-O2", "-target", "bpf", "-c", "-xc", "-", "-o", other], input=source, check=True)
        for mode in ("xdpdrv", "xdpgeneric"):
            self.signal(MUX, "KILL")
            self.sh(f"ip link set eth0 xdpdrv off; ip link set eth0 {mode} obj {other} sec xdp")
            theirs = self.program_id()
            self.sh(f"{MUX} --clean-up")
            self.start(MUX)
            self.assert_falls_back(f"another XDP program, with the id {theirs}")
            self.assertIn("lacks the mux's XDP hook", self.doctor("mux"))
            self.assertEqual(self.program_id(), theirs)
            self.sh(f"ip link set eth0 {mode} off")
            self.assert_uses_xdp()

    def test_it_follows_a_peer_that_stops_and_resumes_polling(self):
        self.sh("ethtool -K server1 gro off", "fabric")
        self.assert_falls_back("needs GRO at its peer")
        self.assertIn("needs GRO at its peer", pathlib.Path(self.lab.directory, "server1", f"{MUX}.log").read_text())
        self.sh("ethtool -K server1 gro on", "fabric")
        self.assert_uses_xdp()

    def test_a_jumbo_mtu_needs_one_new_hook_and_a_bridge_stays_with_tc(self):
        self.stop_all()
        self.sh("ananta-agent --clean-up; ip link set eth0 mtu 9000")
        self.sh("ip link set server1 mtu 9000", "fabric")
        ids = [self.program_id()]
        for _ in range(2):
            self.start(MUX)
            self.assert_uses_xdp()
            ids.append(self.program_id())
            self.signal(MUX, "KILL")
        self.assertTrue(ids[0] != ids[1] == ids[2], ids)
        self.sh(f"""ip link add br0 up type bridge; ip address flush dev eth0; ip link set eth0 master br0
            ip address add {ONE[0]}/24 dev br0; ip address add {ONE[1]}/64 dev br0 nodad""")
        self.start(MUX)
        self.assert_falls_back("br0 is a bridge")

    def test_an_upgrade_that_turns_xdp_on_and_the_way_back_keep_connections_and_no_stale_table(self):
        old = build(LAST_RELEASE)
        self.signal(MUX, "KILL")
        self.sh(f"{MUX} --clean-up")
        self.set_xdp(False)
        self.run_by_hand(MUX, old)
        for by in (signal.SIGTERM, signal.SIGKILL):
            self.kept += [self.connect(vip) for vip in self.vips]
            self.set_xdp(True)
            self.replace(MUX, IN_CONTAINER, by)
            self.assert_uses_xdp()
            self.set_xdp(False)
            self.replace(MUX, old, by)
            self.assert_carried("cached_packets")
        self.publish(dips=TWO[:1], deny=[f"{CLIENT[0]}/32"])
        self.assert_dropped(self.kept[0], "mux", "drop_access_denied")

    def test_an_upgrade_and_a_rollback_do_not_reset_the_link(self):
        old = build(LAST_RELEASE)
        self.signal(MUX, "KILL")
        self.sh(f"{MUX} --clean-up")
        self.run_by_hand(MUX, old)
        self.assert_uses_xdp()
        monitor = self.lab.spawn("server1", "ip", "-oneline", "monitor", "link", "dev", "eth0")
        for by, binaries in itertools.product((signal.SIGKILL, signal.SIGTERM), (AS_UNIT, old)):
            self.kept += [self.connect(vip) for vip in self.vips]
            self.replace(MUX, binaries, by)
            self.assert_uses_xdp()
        monitor.terminate()
        self.assertRegex(monitor.communicate()[0], r"\A(.*LOWER_UP.* xdp.*\n)*\Z")  # an unchanged program is kept, without any event


@long_tier
class Jumbo(XdpTest):
    lab_mtu = 9000

    def test_small_frames_go_by_xdp_and_large_ones_arrive_whole(self):
        self.assertGreater(self.kept[0][0].getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG), 8000)
        self.assert_uses_xdp()


@long_tier
class OnVirtio(GuestTest, XdpTest):
    def check(self, version):
        guest = self.boot(version)
        self.share(guest, "card", "true")
        self.assert_uses_xdp()
        self.assertRegex(guest.run("ethtool -S card").stdout, r"xdp_tx: [1-9]\d\d")
        before = guest.run(state := "cat /sys/class/net/card/carrier_changes; ip link show card").stdout
        guest.run("kill -9 $(cat /mux.pid)")
        for ends in self.kept:
            self.talk(ends)
        self.start_again(guest)
        self.assert_uses_xdp()
        self.assertEqual(guest.run(state).stdout, before)
        return guest

    def start_again(self, guest):
        eventually(lambda: guest.run("! grep -q @ananta-mux /proc/net/unix"), "the mux has ended")
        guest.run(f"{AS_SERVICE.replace('+bpf,', '+bpf,+sys_admin,')} {MUX} --config /mux.json < /dev/null > /again.log 2>&1 & echo $! > /mux.pid")
        eventually(lambda: guest.run("grep event=subscribed /again.log"), "the next mux subscribes", 120)

    def raise_mtu(self, guest):
        """The mux ends at such a change. The machine must then receive large frames, also on its VLAN."""
        self.sh("for link in card mgr1; do ip link set $link mtu 9000; done", "fabric")
        self.sh("ip link set eth0 mtu 9000", "mgr1")
        guest.run("ip link set card mtu 9000; ip link add link card name card.7 type vlan id 7")
        self.start_again(guest)
        self.lab.exec("mgr1", "ping", "-c", 1, "-w", 20, "-M", "do", "-s", 8000, ONE[0])
        self.assertEqual(guest.run("cat /sys/class/net/card/mtu /sys/class/net/card.7/mtu").stdout.split(), ["9000"] * 2)

    def check_without_frags(self, version):
        guest = self.check(version)
        self.raise_mtu(guest)
        self.assert_falls_back("MTU too large")

    def test_linux_5_10(self):
        self.check_without_frags("5.10")

    def test_linux_6_1(self):
        self.check_without_frags("6.1")

    def test_linux_6_12(self):
        self.raise_mtu(self.check("6.12"))
        self.assert_uses_xdp()

    def test_the_members_of_a_bond_with_vlans_must_keep_the_tags(self):
        guest = self.boot("6.12")
        self.share(guest, "lag", """ip link add near type veth peer far; ethtool -K far gro on; ip link add br0 up type bridge; ip link set br0 arp off
            ip link set card master br0 up; ip link set far master br0 up; ip link add lag type bond mode active-backup; ip link set near master lag
            ip link add link lag name lag.7 type vlan id 7; ethtool -K lag rxvlan off""")
        self.assert_falls_back("while rxvlan is on at near")
        guest.run("ethtool -K near rxvlan off")
        eventually(lambda: self.shown()["counters"]["xdp"] == 1 and not self.causes(), "the mux uses XDP")
        guest.run("ip link add link lag name lag.8 type vlan protocol 802.1ad id 8")
        self.assert_falls_back("while rx-vlan-stag-hw-parse is on at near")
        guest.run("ethtool -K near rx-vlan-stag-hw-parse off")
        eventually(lambda: self.shown()["counters"]["xdp"] == 1 and not self.causes(), "the mux uses XDP again")


@long_tier
class Installed(Machines):
    def test_init_turns_it_on_also_later_and_the_hook_outlasts_a_restart_but_not_a_stop(self):
        first, second = self.segment.add_server(), self.segment.add_server()
        vip = self.make_site(first, second)
        first.switch.run("ethtool", "--features", first.name, "gro", "on")
        first.anantactl("init", "--pool", POOL, "--xdp")
        eventually(lambda: first.ask("mux", "show", "server1")["counters"]["xdp"], "the mux uses XDP")
        self.assert_serves(vip)
        before = first.run("ip", "link", "show", "eth0").stdout
        first.systemctl("restart", MUX)
        eventually(lambda: first.ask("mux", "show", "server1")["counters"]["xdp"], "the next mux uses XDP")
        self.assertEqual(first.run("ip", "link", "show", "eth0").stdout, before)
        self.assertNotIn("sys_admin", first.run("sh", "-c", f"getpcaps $(systemctl show --value -p MainPID {MUX})").stdout)
        first.systemctl("stop", MUX)
        self.assertNotIn("xdp", first.run("ip", "link", "show", "eth0").stdout)
