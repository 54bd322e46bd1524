"""An emulated server with another CPU serves one VIP together with a server on this machine's CPU."""

import glob
import io
import shutil
import subprocess

import cross
from harness import eventually
from test_sharing import ONE, TWO, GuestTest

import guest_image

MODULES = ("virtio_pci", "virtio_net", "qemu_fw_cfg", "tun", "sch_ingress", "cls_bpf", "veth")
DRIVERS = ("bus_pci", "bus_vdev", "mempool_ring", "net_af_packet", "net_tap")
PROGRAMS = ("ananta-manager", "ananta-mux", "ananta-agent")
MANAGER = "10.0.0.11"
N_FLOWS = 40


def arm64_image():
    cross.build("arm64", *PROGRAMS)
    drivers = [path for name in DRIVERS for path in glob.glob(f"{cross.SYSROOT}/usr/lib/*/dpdk/pmds-*/librte_{name}.so.*.*")]
    files = {path.removeprefix(cross.SYSROOT): path for path in drivers} | {f"/bin/{name}": f"{cross.BINARIES}/{name}" for name in PROGRAMS}
    return guest_image.make(guest_image.Wish(modules=MODULES, programs=("ip", "tar", "socat", "ethtool", "setpriv"), files=files,
                                             arm64_root=cross.SYSROOT))


class MixedSite(GuestTest):
    def publish_both(self, port, **more):
        for vip, *dips in zip(self.vips, ONE, TWO):
            endpoint = {"name": "both", "protocol": "tcp", "probe": "none", "port": port, "dips": [{"dip": dip, "port": self.port} for dip in dips]}
            self.lab.apply({"vip": vip, "tenant": "default", "endpoints": [endpoint]}, **more)

    def route_to(self, mux):
        for vip, via in zip(self.vips, mux):
            self.sh(f"ip route replace {vip} via {via} metric 1", "router1")

    def counted(self, kind, counter):
        return [self.lab.counters(kind, name)[counter] for name in ("server1", "server2")]

    def check(self, guest):
        """Opens connections through one mux and uses them through the other. A mux with another hash would send half of them to the wrong server."""
        self.share(guest, "card", "true")
        self.lab.spawn("server2", "socat", f"TCP6-LISTEN:{self.port},fork,backlog={N_FLOWS}", "PIPE")
        eventually(lambda: self.sh(f"ss -Hltn sport {self.port}", "server2"), "the service listens")
        self.publish_both(80)
        self.lab.ask("settings", "set", "health.host_gone_ms=0")  # or the muxes take detours whenever the emulated machine stands still
        for first, second in ((ONE, TWO), (TWO, ONE)):
            self.route_to(first)
            clients = [self.socket("client1", vip) for vip in self.vips * (N_FLOWS // 2)]
            for client, vip in zip(clients, self.vips * N_FLOWS):
                client.connect((vip, 80))
                self.assert_echoes(client, 1)
            self.route_to(second)
            for client in clients:
                self.assert_echoes(client, 20000)
        for kind, counter in (("mux", "forwarded_packets"), ("host", "inbound_packets")):
            eventually(lambda: min(self.counted(kind, counter)) > N_FLOWS, f"each server counts {counter}")
        self.assertEqual(self.counted("host", "chain_forwarded"), [0, 0])
        logs = guest.run("cat /mux.log /agent.log").stdout
        self.assertIn("event=vectors chosen=off", logs)
        self.assertNotIn("no-flow-cache", logs)

    def assert_echoes(self, client, n_bytes):
        client.sendall(b"!" * n_bytes)
        with client.makefile("rb") as stream:
            self.assertEqual(len(stream.read(n_bytes)), n_bytes)

    def test_with_x86_64_v2(self):
        guest = self.boot(cpu=cross.V2_CPU)
        self.assertNotIn(" avx", guest.run("cat /proc/cpuinfo").stdout)
        self.check(guest)

    def test_with_arm64(self):
        guest = self.boot(cpu=cross.ARM64_CPU, image=arm64_image())
        self.assertEqual(guest.run("uname -m").stdout, "aarch64\n")
        self.check(guest)

    def test_each_architecture_opens_the_others_raft_log(self):
        # The manager moves to an arm64 machine with its files, and back. Each side adds a change.
        def assert_port(port):
            self.sh("ip neigh flush all", "server2")
            shown = eventually(lambda: self.lab.ask("vip", "show", self.vips[0], node="server2"), "the manager leads")
            self.assertEqual([endpoint["port"] for endpoint in shown["endpoints"]], [port])

        directory = f"{self.lab.directory}/mgr1"
        guest = self.boot(cpu=cross.ARM64_CPU, image=arm64_image())
        self.publish_both(81)
        self.lab.lab("kill", "mgr1", "KILL", "--program", "ananta-manager")
        self.sh("ip link set mgr1 nomaster", "fabric")
        packed = subprocess.run(["tar", "-c", "--exclude=*.sock", directory], capture_output=True, check=True).stdout
        self.assertEqual(guest.stream("tar -x -C /", bytes, 60, io.BytesIO(packed)), 0)
        guest.run(f"""ip link set card up; ip address add {MANAGER}/24 dev card
            ananta-manager --config {directory}/manager.json < /dev/null > /manager.log 2>&1 & echo $! > /manager.pid""")
        assert_port(81)
        self.publish_both(82, node="server2")
        guest.run("kill -9 $(cat /manager.pid); ip link set card down")
        changed = bytearray()
        self.assertEqual(guest.stream(f"tar -c -C {directory} data", changed.extend, 60), 0)
        shutil.rmtree(f"{directory}/data")
        subprocess.run(["tar", "-x", "-C", directory], input=changed, check=True)
        self.sh("ip link set mgr1 master fabric", "fabric")
        self.lab.lab("start", "mgr1", "--program", "ananta-manager")
        assert_port(82)
