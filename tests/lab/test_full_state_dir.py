"""An agent on a shared uplink, whose state_dir fills up while it runs."""

import json
import os
import pathlib
import select
import socket
import subprocess

from classes import lengthy
from harness import DEADLINE_S, document, eventually
from test_sharing import ONE, TWO, SharingTest, socket_in

FIRST_ROOM = 16384  # flows of a table that has not grown


@lengthy
class FullStateDir(SharingTest):
    def fill_state_dir(self):
        """Returns the file that takes the room."""
        directory = f"{self.lab.directory}/server1/agent-state"
        self.signal("ananta-agent", "KILL")
        config = pathlib.Path(self.lab.directory, "server1", "agent.json")
        config.write_text(json.dumps(json.loads(config.read_text(encoding="utf-8")) | {"max_flows": 1 << 20}), encoding="utf-8")
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m,mode=700", "tmpfs", directory], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", directory], check=True)
        self.start("ananta-agent")
        subprocess.run(["dd", "if=/dev/zero", f"of={directory}/ballast", "bs=64k"], capture_output=True, check=False)
        return f"{directory}/ballast"

    def test_ended_connections_make_room_and_status_names_the_directory(self):
        ballast = self.fill_state_dir()
        listeners = []
        for node in ("server1", "server2"):
            self.listen(node)
            listeners.append(self.listener)
        vip = self.vips[0]
        dips = [{"dip": ONE[0], "port": self.port, "weight": 20}, {"dip": TWO[0], "port": self.port}]
        self.lab.apply(document(vip, {"name": "web", "protocol": "tcp", "probe": "none", "port": 80, "balance": "load", "dips": dips}))
        self.sh(f"ip route replace {vip} via {ONE[0]} metric 1", "router1")
        for port in range(10000, 10000 + FIRST_ROOM + 6000):
            with socket_in(f"{self.lab.prefix}-client1", socket.AF_INET) as client:
                client.settimeout(DEADLINE_S)
                client.bind(("", port))
                client.connect((vip, 80))
                select.select(listeners, [], [], DEADLINE_S)[0][0].accept()[0].close()
                self.assertEqual(client.recv(1), b"")
        self.assertGreater(self.lab.counters("host", "server1")["flows_gave_way_loose"], 0)
        eventually(lambda: "state_dir is full" in self.lab.anantactl("status", check=False).stdout, "status names the cause")
        os.remove(ballast)
        eventually(lambda: "state_dir is full" not in self.lab.anantactl("status", check=False).stdout, "the table grows again")
