"""Priorities, and several instances of a service on one server."""

import json
import select
import socket

from bare_machines import POOL, POOL6, Segment
from harness import document, eventually
from test_pair_passive import PORT, VIPS, Sockets

PROBE = {"type": "tcp", "port": 5100, "interval_ms": 200, "timeout_ms": 200, "up": 1, "down": 1}


class Priorities(Sockets):
    def setUp(self):
        self.segment = self.enterContext(Segment())
        self.first, self.second = self.segment.add_server(), self.segment.add_server()
        self.first.anantactl("init", "--pool", f"{POOL},{POOL6}")
        self.second.join(self.first)

    def listen(self, server, vip, port):
        return self.open(server, server.address6 if ":" in vip else server.address, socket.SOCK_STREAM, port)

    def reach(self, vip, services, wanted):
        """Returns connections to each of the wanted services, once 20 in a row reach those and no others."""
        def attempt():
            opened.clear()
            for _ in range(20):
                client = self.open(self.segment.remote, vip, socket.SOCK_STREAM)
                if client.connect_ex((vip, PORT)) != 0 or not (ready := select.select(services, [], [], 2)[0]):
                    return False
                opened.append((ready[0], (client, self.enterContext(ready[0].accept()[0]))))
                opened[-1][1][1].settimeout(client.gettimeout())
            return {service for service, _ in opened} == set(wanted)

        opened = []
        eventually(attempt, "the serving backends get all connections")
        return [ends for _, ends in opened]

    def check_failover_and_back(self, vip):
        places = ((self.first, 5001), (self.first, 5002), (self.first, 5003), (self.second, 5001))
        blue, green, page, last = services = [self.listen(server, vip, port) for server, port in places]
        checks = [self.listen(server, vip, port + 100) for server, port in places[:3]]
        dips = [{"dip": service.getsockname()[0], "port": port, "priority": priority, "probe": PROBE | {"port": port + 100}}
                for service, (_, port), priority in zip(services, places, (1, 1, 2, 3))]
        dips[3]["probe"] = "none"
        endpoint = {"name": "db", "protocol": "tcp", "port": PORT, "dips": dips}
        self.first.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(document(vip, endpoint, tenant="default") | {"on_failover": "close"}))

        connections = self.reach(vip, services, (blue, green))
        self.assert_open(connections)
        checks[0].close()
        self.reach(vip, services, (green,))
        self.assert_reset([ends for ends in connections if ends[1].getsockname()[1] == 5001], "blue has failed")
        self.assert_open([ends for ends in connections if ends[1].getsockname()[1] == 5002])
        checks[1].close()
        connections = self.reach(vip, services, (page,))
        checks[2].close()
        self.assert_reset(connections, "the second priority has failed")
        connections = self.reach(vip, services, (last,))

        self.first.anantactl("vip", "set", vip, "--failback", "manual")
        self.listen(self.first, vip, 5101)
        eventually(lambda: f"{blue.getsockname()[0]} " in (shown := self.first.anantactl("vip", "show", vip).stdout) and shown.count("unhealthy since") == 2,
                   "blue is healthy")
        self.assert_open(connections + self.reach(vip, services, (last,)))
        self.first.anantactl("vip", "set", vip, "--failback", "auto")
        self.assert_reset(connections, "the failback")
        self.assert_open(self.reach(vip, services, (blue,)))

    def test_one_priority_has_connections_through_a_failover_and_back(self):
        for vip in VIPS:
            self.check_failover_and_back(vip)
