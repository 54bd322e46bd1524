"""What a mux and an agent take from a server as `init` and `join` set it up: few wake-ups, and memory only as flows need it."""

import pathlib
import re
import resource
import socket
import time
import unittest

from bare_machines import POOL, Segment
from classes import long_tier
from harness import DEADLINE_S, eventually
from test_sharing import socket_in

VIP, PORT = "192.0.2.240", 9000
WINDOW_S = 4
WAKE_UPS_PER_S = 220  # 100 are for hellos. A slow machine only has fewer
AGENT_MB = 60
FLOWS = 17000  # more than the flow table holds at first


def sum_of(pattern, paths):
    return sum(int(n) for path in paths for n in re.findall(pattern, path.read_text(encoding="ascii"), re.MULTILINE))


@long_tier
class Footprint(unittest.TestCase):
    def setUp(self):
        self.segment = self.enterContext(Segment())
        first, self.server = self.segment.add_server(), self.segment.add_server()
        first.anantactl("init", "--pool", POOL)
        self.server.join(first)
        first.anantactl("vip", "create", "web", "--address", VIP, "--port", f"8080,{PORT}/udp", "--to", "server2", "--probe", "tcp:8080")

    def processes(self, *names):
        return [pathlib.Path(self.server.path(f"/proc/{self.server.run('pgrep', '--exact', name).stdout.strip()}")) for name in names]

    def wake_ups_per_s(self):
        processes = self.processes("ananta-mux", "mux-watchdog", "ananta-agent", "agent-watchdog")
        threads = [status for process in processes for status in process.glob("task/*/status")]
        began, before = time.monotonic(), sum_of(r"^voluntary_ctxt_switches:\s+(\d+)", threads)
        time.sleep(WINDOW_S)  # what is measured, not what is waited for
        return (sum_of(r"^voluntary_ctxt_switches:\s+(\d+)", threads) - before) / (time.monotonic() - began)

    def agent_maps(self):
        """The kernel's description of each."""
        agent, = self.processes("ananta-agent")
        maps = self.server.run("find", f"/proc/{agent.name}/fd", "-lname", "*bpf-map*", "-printf", "%f ").stdout.split()
        return [agent / "fdinfo" / fd for fd in maps]

    def agent_mb(self):
        """Its private and shared memory, and that of its maps. Libraries are left out, since they depend on the installed drivers."""
        agent, = self.processes("ananta-agent")
        return (1024 * sum_of(r"^Rss(?:Anon|Shmem):\s+(\d+)", [agent / "status"]) + sum_of(r"^memlock:\s+(\d+)", self.agent_maps())) / 1e6

    def socket(self, node, address, port):
        made = self.enterContext(socket_in(node.namespace, socket.AF_INET, socket.SOCK_DGRAM))
        made.settimeout(DEADLINE_S)
        made.bind((address, port))
        return made

    def test_an_idle_server_takes_little_and_its_tables_grow_with_its_flows(self):
        wake_ups, idle_mb, n_maps = self.wake_ups_per_s(), self.agent_mb(), len(self.agent_maps())
        print(f"\n  idle: {wake_ups:.0f} wake-ups a second, and {idle_mb:.0f} MB for the agent", end="")
        self.assertLess(wake_ups, WAKE_UPS_PER_S)
        self.assertLess(idle_mb, AGENT_MB)

        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        service = self.socket(self.server, "", PORT)
        clients = [self.socket(self.segment.client, "", 10000 + i) for i in range(FLOWS)]
        for client in clients:
            client.sendto(b"?", (VIP, PORT))
            service.sendto(*service.recvfrom(1))
            self.assertEqual(client.recvfrom(1), (b"?", (VIP, PORT)))
        for client in clients:  # the server speaks first, so an entry that was lost is not made anew
            service.sendto(b"!", (self.segment.client.address, client.getsockname()[1]))
            self.assertEqual(client.recvfrom(1), (b"!", (VIP, PORT)))
        eventually(lambda: len(self.agent_maps()) == n_maps + 2, "the filters get their large tables for calm and busy ports")
