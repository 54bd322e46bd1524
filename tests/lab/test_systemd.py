"""The packages' units, under a real systemd, in the place of a lab's programs: docs/guides/installing-by-hand.md."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest
import unittest.mock

from classes import long_tier
from harness import REPOSITORY, Labs, LabTest, dip, document, endpoint, eventually
from machine import BUILD, PORTABLE, Machine, kernel_state
from test_hardening import EXPOSURE_MAX
from scripts import LAST_RELEASE, build as build_release

VMS = ["vm1-1", "vm2-1", "vm3-1"]
VIP = "203.0.113.10"
ECHO_PORT = 9100
PROGRAMS = {"mgr": ["ananta-manager"], "mux": ["ananta-mux", "bird"], "host": ["ananta-agent"]}
# Says where a file can be created and which secrets can be read. The arguments: the tls directory, and others that `find` may not see.
SANDBOX_PROBE = """
for directory in $(find /etc /usr /var/lib /var/log /srv /opt /run /dev -maxdepth 3 -type d ! -path /dev/hugepages 2> /dev/null) "$@"; do
  if true 2> /dev/null > "$directory/probe.new"; then rm "$directory/probe.new"; echo "probe: writes $directory"; fi
done
for file in /etc/shadow $(cat /usr/local/secrets); do
  if [ -n "$(head -c 1 $file 2> /dev/null)" ]; then echo "probe: reads $file"; fi
done
if [ -w /etc/bird/envvars ]; then echo "probe: writes /etc/bird/envvars"; fi
cd "$1" && cp tls.key tls.key.new && mv tls.key.new tls.key || echo "probe: cannot replace its key"
logger --socket-errors=on --socket /dev/log hello || echo "probe: cannot reach syslog"
echo "probe: done"
"""
# One connection; each line of the input goes through it and is printed when it has come back.
TALKER = f"""
import socket, sys
connection = socket.create_connection(("{VIP}", {ECHO_PORT}), timeout=60).makefile("rw")
for line in sys.stdin:
    print(line, end="", file=connection, flush=True)
    print(connection.readline(), end="", flush=True)
"""


def start_bird(machine):
    machine.write("/etc/bird/bird.conf", 'log syslog all;\ninclude "/etc/bird/ananta.conf";\n')
    machine.systemctl("restart", "bird")


def user_of(machine):
    return machine.run("ps", "-o", "user:32=", "-p", machine.show("MainPID")["MainPID"]).stdout.strip()


@long_tier
class Machines(unittest.TestCase):
    def boot(self, node, build=BUILD, paths=None, shared=(), **fields):
        for program in PROGRAMS[node.rstrip("0123456789")]:
            self.lab.lab("kill", node, "TERM", "--program", program)
        machine = Machine(self.lab, node, paths, shared)
        self.addCleanup(machine.close)
        machine.install(build, **fields)
        return machine

    def start(self, machine):
        self.assertEqual(machine.systemctl("enable", "--now", machine.service, check=False).returncode, 0, machine.journal())

    def assert_unit_is_good(self, machine):
        """While it runs: systemd has no complaints about the unit, and shuts it in."""
        verified = machine.run("systemd-analyze", "verify", "--man=no", f"{machine.service}.service")
        self.assertEqual(verified.stdout + verified.stderr, "")
        exposure = re.search(r"exposure level for \S+ ([0-9.]+)", machine.run("systemd-analyze", "security", machine.service).stdout)
        self.assertLessEqual(float(exposure[1]), EXPOSURE_MAX[machine.service])
        self.assertEqual(user_of(machine), machine.service)
        self.assertEqual(re.findall(".*(?:Permission denied|not permitted|not implemented|Read-only file system|daemon-reload).*", machine.journal()), [])

    def assert_writes_only(self, machine, *directories):
        """Runs a script in the service's sandbox, as a part of its reload. Other programs have secrets on that machine."""
        other = "mux" if machine.name == "manager" else "manager"
        machine.write(f"/etc/ananta/{other}.json",
                      json.dumps({"tls": "/etc/ananta/other", "issuer": {"dir": "/srv/signer"}, "audit": {"file": "/srv/record"}}))
        secrets = ["/etc/ananta/other/tls.key", "/srv/signer/ca.key", "/srv/record", "/etc/ananta/viewer/tls.key",
                   f"/etc/ananta/{'mux' if machine.name == 'agent' else 'agent'}.json"]
        for secret in secrets:
            machine.write(secret, "secret")
            os.chmod(machine.path(secret), 0o600)
        machine.write("/usr/local/secrets", " ".join(secrets))
        machine.write("/usr/local/probe", SANDBOX_PROBE)
        tls = machine.paths.get("tls", "/etc/ananta/tls")
        machine.write(f"/etc/systemd/system/{machine.service}.service.d/probe.conf",
                      f"[Service]\nExecReload=/bin/sh /usr/local/probe {tls} {' '.join(directories)}\n")
        machine.systemctl("daemon-reload")
        machine.systemctl("reload", machine.service)
        eventually(lambda: "probe: done" in machine.journal(), "the journal has it")
        said = set(re.findall(r"^probe: (.*)", machine.journal(), re.M))
        tops = {line for line in said if not any(line.startswith(f"{top}/") for top in said)}
        self.assertEqual(tops, {"done", *(f"writes {directory}" for directory in (tls, *directories))})

    def assert_stopped_well(self, machine):
        self.assertEqual(machine.show("ActiveState", "Result"), {"ActiveState": "inactive", "Result": "success"}, machine.journal())


class Systemd(Machines, LabTest):
    def test_a_mux_waits_for_its_card_and_stops_without_a_loss(self):
        self.apply(endpoint(VMS))
        machine = self.boot("mux1")
        for command in ("down", "name away0"):
            self.lab.exec("mux1", "ip", "link", "set", "eth0", *command.split())
        self.assertNotEqual(machine.systemctl("enable", "--now", "ananta-mux", check=False).returncode, 0)
        said = 'uplink: eth0: there is no interface "eth0"'
        eventually(lambda: int(machine.show("NRestarts")["NRestarts"]) > 0, "systemd tries again")
        eventually(lambda: machine.show("StatusText")["StatusText"] == said, "the status says why")
        eventually(lambda: machine.state() == "activating", "it goes on trying")

        for command in ("name eth0", "up"):
            self.lab.exec("mux1", "ip", "link", "set", "away0" if "name" in command else "eth0", *command.split())
        eventually(lambda: machine.state() == "active", "the mux starts when its card is there")
        start_bird(machine)
        self.lab.wait_announced(self.vip)
        self.assert_unit_is_good(machine)
        self.assertEqual(machine.show("TimeoutStopUSec"), {"TimeoutStopUSec": "10min 10s"}, "the longest drain_on_stop_ms, and a little")
        self.assert_writes_only(machine, "/etc/bird", "/var/lib/ananta/mux", "/run/ananta-mux")

        download = self.lab.start_download(self.vip)
        machine.systemctl("stop", "ananta-mux")
        self.assert_stopped_well(machine)
        self.assertEqual(self.lab.routes(self.vip), ["mux2"])
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())

    def test_a_host_whose_agent_restarts_or_freezes_keeps_its_connections(self):
        self.apply(endpoint(["vm1-1"]))
        machine = self.boot("host1")
        self.start(machine)
        eventually(self.lab.is_well, "the VMs are attached again")
        self.assert_unit_is_good(machine)
        self.assert_writes_only(machine, "/run/ananta", "/var/log/ananta-agent")
        download = self.lab.start_download(self.vip)
        watch = self.watch("vm1-1", "tcp dport 8080")
        eventually(lambda: watch.packets() > 100, "the download runs")
        machine.systemctl("restart", "ananta-agent")
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
        download, n_before = self.lab.start_download(self.vip), watch.packets()
        eventually(lambda: watch.packets() > n_before + 100, "another download runs")
        machine.run("kill", "-STOP", *machine.run("pidof", "ananta-agent").stdout.split())
        eventually(lambda: "event=watchdog-kills host=host1" in machine.journal(), "the watchdog ends the frozen agent")
        self.assertEqual(self.lab.checksum_of(download), self.lab.big_checksum())
        machine.systemctl("stop", "ananta-agent")
        self.assert_stopped_well(machine)

    def test_a_manager_keeps_running_when_its_package_is_upgraded_and_ends_with_it(self):
        machine = self.boot("mgr1")
        self.start(machine)
        eventually(self.lab.is_well, "it is a member again")
        self.assert_unit_is_good(machine)
        self.assert_writes_only(machine, "/var/lib/ananta/manager", "/var/lib/ananta/manager-backups", "/var/log/ananta")
        before = machine.show("MainPID")
        machine.run("dpkg", "--install", machine.package)
        self.assertEqual(machine.show("MainPID", "ActiveState"), {**before, "ActiveState": "active"})
        machine.run("dpkg", "--remove", "ananta-manager")
        self.assertEqual(machine.state(), "inactive")
        self.assertIn("event=stopped", machine.journal())

    def test_the_watchdog_ends_a_mux_that_hangs_and_bird_takes_a_new_file(self):
        self.apply(endpoint(VMS))
        machine = self.boot("mux1")
        self.start(machine)
        start_bird(machine)
        self.lab.wait_announced(self.vip)
        configuration = json.loads(pathlib.Path(machine.path("/etc/ananta/mux.json")).read_text(encoding="utf-8"))
        configuration["bgp"]["peers"][0]["name"] = "renamed"
        # BFD may come up after BGP. The router's timeout is below a second once the mux has sent "Up" (RFC 5880 section 6.8.3), which the watchdog needs.
        sessions = ("birdc", "-r", "-s", f"{self.lab.directory}/router1/bird.ctl", "show", "bfd", "sessions")
        eventually(lambda: re.search(r"^10\.0\.0\.31 .* Up .* 0\.\d+$", self.lab.exec("router1", *sessions).stdout, re.MULTILINE), "BFD is up")
        machine.write("/etc/ananta/mux.json", json.dumps(configuration))
        machine.run("kill", "-STOP", machine.show("MainPID")["MainPID"])
        eventually(lambda: "event=watchdog-kills" in machine.journal(), "the watchdog ends it")
        told = eventually(lambda: re.findall(r"routers_told=\d+ of=\d+", machine.journal()), "the watchdog tells the routers")
        self.assertEqual(told[0], "routers_told=1 of=1")
        eventually(lambda: re.search(r"peer_renamed .* Established", machine.run("birdc", "show", "protocols").stdout), "BIRD has the new file")
        self.lab.wait_announced(self.vip)
        self.assert_unit_is_good(machine)

    def test_a_reload_fails_on_a_wrong_file_and_takes_a_new_peer(self):
        machine = self.boot("mux1")
        self.start(machine)
        start_bird(machine)
        eventually(lambda: "Established" in machine.run("birdc", "show", "protocols", check=False).stdout, "BIRD runs")
        before = machine.show("MainPID", "ActiveState")
        configuration = json.loads(pathlib.Path(machine.path("/etc/ananta/mux.json")).read_text(encoding="utf-8"))
        machine.write("/etc/ananta/mux.json", "{")
        self.assertNotEqual(machine.systemctl("reload", "ananta-mux", check=False).returncode, 0)
        configuration["bgp"]["peers"][0]["name"] = "renamed"
        machine.write("/etc/ananta/mux.json", json.dumps({**configuration, "max_pins": 77}))
        machine.systemctl("reload", "ananta-mux")
        eventually(lambda: re.search(r"peer_renamed .* Established", machine.run("birdc", "show", "protocols").stdout), "BIRD has the new peer")
        eventually(lambda: "need a restart: max_pins" in machine.run("journalctl", "--priority=warning..warning").stdout, "the journal warns")
        self.assertEqual(machine.show("MainPID", "ActiveState"), before)
        self.assertIn("anantactl", machine.run("dpkg-query", "--show", "--showformat=${Recommends}", "ananta-mux").stdout)
        self.assert_unit_is_good(machine)

    def test_a_manager_with_paths_of_its_own_takes_up_a_key_that_root_has_put_there(self):
        machine = self.boot("mgr1", paths={"data_dir": "/srv/private/raft", "tls": "/etc/ananta/manager-tls"})
        for path, mode in (("/srv/private", 0o700), ("/etc/ananta", 0o700), ("/etc/ananta/manager.json", 0o600)):
            os.chmod(machine.path(path), mode)
        self.start(machine)
        eventually(self.lab.is_well, "it is a member again")
        self.assert_unit_is_good(machine)
        machine.run("sh", "-ec", "cd /etc/ananta/manager-tls; install -m 600 tls.key new; mv new tls.key")
        eventually(lambda: self.lab.replicas() and "event=certificates-unusable" in machine.journal(), "it cannot read the key")
        machine.systemctl("reload", "ananta-manager")
        eventually(lambda: self.lab.replicas() and "event=certificates-loaded" in machine.journal(), "it has read the key")
        self.assert_writes_only(machine, "/srv/private/raft", "/srv/private/raft-backups", "/var/lib/ananta/manager", "/var/log/ananta")

    def test_an_agent_has_its_socket_directly_in_run_and_its_key_in_a_home(self):
        machine = self.boot("host1", paths={"local_socket": "/run/agent.sock", "state_dir": "/dev/shm/ananta", "tls": "/root/100% tls"})
        self.start(machine)
        eventually(self.lab.is_well, "the VMs are attached again")
        self.assert_unit_is_good(machine)
        self.assertEqual(machine.run("stat", "--format=%U", "/run", "/dev/shm", "/run/agent.sock").stdout.split(), ["root", "root", "ananta-agent"])

    def test_root_hands_over_nothing_that_a_link_of_the_service_leads_to(self):
        machine = self.boot("host1", paths={"state_dir": "/run/ananta/agent/state"})
        self.start(machine)
        machine.systemctl("stop", "ananta-agent")
        machine.write("/srv/roots/state/file", "")
        machine.run("runuser", "--user", "ananta-agent", "--", "sh", "-ec",
                    "ln -s /srv/roots/state/file /etc/ananta/tls/more.key; mv /run/ananta/agent /run/ananta/away; ln -s /srv/roots /run/ananta/agent")
        self.assertIn("/run/ananta/agent is a link", machine.run("/usr/libexec/ananta/ananta-agent-setup", "prepare").stderr)
        self.assertEqual(machine.run("find", "/srv/roots", "!", "-user", "root").stdout, "")

    def test_a_mux_on_a_device_of_dpdk_may_reach_devices(self):
        self.apply(endpoint(VMS))
        machine = self.boot("mux1", uplink={"device": "net_af_xdp0,iface=eth0,busy_budget=0", "busy_poll": False})
        self.start(machine)
        start_bird(machine)
        self.lab.wait_announced(self.vip)
        self.assert_answers(self.lab.http(self.vip, 100), VMS)
        self.assert_unit_is_good(machine)
        self.assertEqual(machine.show("DevicePolicy", "ProtectKernelTunables"), {"DevicePolicy": "auto", "ProtectKernelTunables": "no"})
        self.assertIn("cap_sys_rawio", machine.show("AmbientCapabilities")["AmbientCapabilities"])

    def test_a_mux_of_the_portable_package_brings_what_af_xdp_needs_and_uses_the_bird_of_the_system(self):
        self.apply(endpoint(VMS))
        machine = self.boot("mux1", uplink={"interface": "eth0", "driver": "af_xdp"})
        machine.install_package(name=PORTABLE)
        machine.run("sh", "-ec", "rm -r /usr/lib/*-linux-gnu/bpf /usr/lib/*-linux-gnu/dpdk")
        self.start(machine)
        start_bird(machine)
        self.lab.wait_announced(self.vip)
        self.assert_answers(self.lab.http(self.vip, 100), VMS)
        self.assert_unit_is_good(machine)

    def test_the_unit_for_metrics_serves_them(self):
        machine = Machine(self.lab, "mgr1", paths={"data_dir": "/srv/unused"})
        self.addCleanup(machine.close)
        machine.service = "ananta-metrics"
        machine.install_package(name="anantactl")
        shutil.copytree(f"{self.lab.directory}/authority/viewer-lab", machine.path("/etc/ananta/viewer"))
        shutil.copy(f"{REPOSITORY}/deploy/prometheus/ananta-metrics.service", machine.path("/etc/systemd/system"))
        machine.run("chown", "-R", "ananta-metrics", "/etc/ananta/viewer")
        self.start(machine)
        self.assertIn("ananta_manager_handshakes_total", self.lab.exec("mgr2", "curl", "-fsS", "http://10.0.0.11:7410/metrics").stdout)
        self.assert_unit_is_good(machine)


class OwnLabs(Machines):
    def test_each_optional_block_of_the_configurations_works(self):
        self.lab = Labs.make("y", managers=1, muxes=1, hosts=1, vms=1).up("--host-bgp")
        self.addCleanup(self.lab.down)
        self.lab.anantactl("pki", "delegate", "--authority", f"{self.lab.directory}/authority")
        manager = self.boot("mgr1", issuer={"dir": "/root/issuer", "life_s": 3600}, audit={"file": "/srv/audit/record", "syslog": True})
        shutil.copytree(f"{self.lab.directory}/authority/issuer", manager.path("/root/issuer"))

        self.lab.lab("kill", "host1", "TERM", "--program", "bird")
        host = self.boot("host1", routes={"interface": "routes0", "table": 120}, workers=2, proxy_arp=True)
        host.write("/etc/ananta/manager.json", '{"data_dir": "/srv/later", "issuer": {"dir": "/etc/ananta"}}')
        host.write("/etc/ananta/ca.key", "secret")

        printed = self.lab.exec("mux1", f"{BUILD}/bin/ananta-mux", "--config", f"{self.lab.directory}/mux1/mux.json", "--print-bird").stdout
        mux = self.boot("mux1", bgp={"operator_file": "/etc/bird/ananta.conf"}, uplink={"interface": "eth0", "driver": "auto"})
        mux.write("/etc/bird/ananta.conf", printed)
        for machine in (manager, host, mux):
            self.start(machine)
        self.assert_unit_is_good(manager)
        for machine in (host, mux):
            start_bird(machine)
            eventually(lambda machine=machine: machine.run("grep", "-c", "BEGIN", "/etc/ananta/tls/tls.crt").stdout == "2\n", "the issuer has signed")
        self.lab.apply(document(VIP, endpoint(["vm1-1"])))
        self.lab.wait_announced(VIP)
        eventually(lambda: self.lab.exec("router1", "ip", "route", "show", dip("vm1-1")).stdout, "the host announces")
        self.assertEqual(self.lab.http(VIP, 10)["errors"], [])
        eventually(lambda: VIP in manager.run("cat", "/srv/audit/record").stdout and VIP in manager.journal(), "the audit record is exported")

        host.write("/srv/later/log", "secret")
        inside = ["nsenter", "--mount", "--target", host.show("MainPID")["MainPID"]]
        self.assertEqual(host.run(*inside, "sh", "-c", "cat /srv/later/log /etc/ananta/ca.key; echo no more").stdout, "no more\n")

        self.lab.exec("host1", "ip", "link", "set", "eth0", "xdp", "off")
        eventually(lambda: "the XDP program of eth0" in host.run("journalctl", "--priority=warning..warning").stdout, "the repair is a warning")
        self.assertNotIn("level=info", host.run("journalctl", "--priority=warning").stdout)
        pid = mux.show("MainPID")
        self.lab.exec("mux1", "ip", "link", "delete", "mux0")
        eventually(lambda: mux.show("MainPID") != pid and mux.state() == "active", "the mux has a new tap")
        for machine in (manager, host, mux):
            self.assert_unit_is_good(machine)
        self.assert_writes_only(host, "/etc/bird", "/run/ananta", "/var/log/ananta-agent")

    def test_af_packet_a_tap_and_a_vhost_user_socket_of_root_work_in_the_sandbox(self):
        self.lab = Labs.make("y", managers=1, muxes=1, hosts=1, vms=0, guests=2).up("--timeout", 120, "--driver", "af_packet")
        self.addCleanup(self.lab.down)
        self.lab.apply(document(VIP, endpoint(["vm1-1", "vm1-2"])))
        mux, host = self.boot("mux1"), self.boot("host1", shared=[f"{self.lab.directory}/vm1-2"])
        for machine in (mux, host):
            self.lab.exec(machine.node, "sysctl", "-w", "net.ipv6.conf.eth0.disable_ipv6=0")
            self.start(machine)
            self.assertEqual(self.lab.exec(machine.node, "sysctl", "-n", "net.ipv6.conf.eth0.disable_ipv6").stdout, "1\n")
        start_bird(mux)
        eventually(self.lab.is_well, "the VMs are attached again")
        self.lab.wait_announced(VIP)
        outcome = self.lab.http(VIP, 50)
        self.assertEqual((sorted(outcome["answers"]), outcome["errors"]), (["vm1-1", "vm1-2"], []))
        self.assertEqual(self.lab.checksum_of(self.lab.start_download(VIP, "/big")), self.lab.big_checksum())
        for machine in (mux, host):
            self.assert_unit_is_good(machine)
            self.assertNotIn("cap_sys_admin", machine.show("CapabilityBoundingSet")["CapabilityBoundingSet"])
        self.assertIn("ananta_tunnel", self.lab.exec("mux1", "tc", "filter", "show", "dev", "eth0", "egress").stdout)

    def test_removing_leaves_no_filter_and_purging_keeps_what_the_operator_has_made(self):
        for driver, stop in (("af_xdp", "KILL"), ("af_packet", "TERM")):
            self.lab = Labs.make("y", managers=1, muxes=1, hosts=1, vms=2).up("--driver", driver)
            self.addCleanup(self.lab.down)
            for machine in (self.boot("host1"), self.boot("mux1", drain_on_stop_ms=100)):
                def traces(machine=machine):
                    return [line for line in kernel_state(f"{self.lab.prefix}-{machine.node}") if re.search(r"^filter|xdp|^(host|mux)0|ananta", line)]

                machine.write(f"/run/systemd/system/{machine.service}.service.d/stop.conf", f"[Service]\nKillSignal={stop}\n")
                self.start(machine)
                eventually(traces, "it has set up its interfaces")
                self.assertNotIn("may stay", machine.run("dpkg", "--remove", machine.service).stderr)
                self.assertEqual(traces(), [], f"{machine.service} with {driver}")
                self.assertRegex(machine.run("dpkg", "--purge", machine.service).stdout, "your data stays.* /etc/ananta")
                machine.run("ls", "/etc/ananta/tls/tls.key", f"/etc/ananta/{machine.name}.json")
            self.doCleanups()

    def test_a_connection_outlives_the_upgrade_of_the_packages_and_the_way_back(self):
        binaries = build_release(LAST_RELEASE)
        self.lab = Labs.make("z", managers=1, muxes=1, hosts=1, vms=1)
        with unittest.mock.patch.dict(os.environ, ANANTA_BIN=binaries):
            self.lab.up()
        self.addCleanup(self.lab.down)
        self.lab.apply(document(VIP, endpoint(["vm1-1"], port=ECHO_PORT, dip_port=ECHO_PORT, probe=None)))
        self.lab.serve("vm1-1", "tcp-echo", ECHO_PORT)
        before = os.path.dirname(binaries)
        manager, mux, host = self.boot("mgr1", before), self.boot("mux1", before, drain_on_stop_ms=100), self.boot("host1", before)
        for machine in (manager, mux, host):
            self.start(machine)
            self.assertEqual(user_of(machine), machine.service)
        eventually(lambda: os.path.exists(mux.path("/etc/bird/ananta.conf")), "the mux has written BIRD's file")
        start_bird(mux)
        eventually(self.is_served, "the VM is attached again")
        self.lab.wait_announced(VIP)
        talker = self.enterContext(subprocess.Popen(["ip", "netns", "exec", f"{self.lab.prefix}-client1", sys.executable, "-c", TALKER],
                                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.assert_talks(talker, "at first")
        for build, machines in ((BUILD, (manager, mux, host)), (before, (host, mux, manager))):
            for machine in machines:
                machine.install_package(build)
                machine.systemctl("restart", machine.service)
                eventually(self.is_served, f"{machine.service} is back")
                self.assert_talks(talker, f"after {machine.package}")
                if build == BUILD:
                    self.assert_unit_is_good(machine)
                    directory = machine.paths.get("data_dir") or machine.paths["state_dir"]
                    self.assertEqual(machine.run("find", directory, "/etc/ananta/tls", "!", "-user", machine.service).stdout, "")
                else:
                    self.assertEqual(user_of(machine), machine.service)
        self.assertEqual(len(re.findall(r"event=flows-restored flows=[1-9]", host.journal())), 2, host.journal())

    def is_served(self):
        return ({row["dip"]: row["state"] for row in self.lab.ask("dip", "list")}[dip("vm1-1")] == "attached"
                and [row["state"] for row in self.lab.ask("mux", "list")] == ["announcing"])

    def assert_talks(self, talker, words):
        print(words, file=talker.stdin, flush=True)
        self.assertEqual(talker.stdout.readline(), f"{words}\n")
