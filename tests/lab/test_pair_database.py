"""The guide to a database on two servers, as it is printed, with a real PostgreSQL pair."""

import os
import re
import subprocess

from bare_machines import POOL
from classes import long_tier
from guide import Reader
from harness import eventually
from machine import ENVIRONMENT
from test_lost_servers import Site
from test_ways_in import in_home

DATABASE = "postgresql://shop:secret@192.0.2.240/shop?connect_timeout=2"
ORDERED = DATABASE.replace(".240", ".241")
WRITE = "insert into orders default values returning inet_server_addr();"


def query(node, statement, **more):
    return node.run("psql", DATABASE, "-XAtqc", statement, **more)


@long_tier
class Database(Site):
    def setUp(self):
        super().setUp()
        self.first, self.second = self.add_server(), self.add_server()
        self.version = max(os.listdir("/usr/lib/postgresql"), key=int)
        for server in self.segment.servers:  # as after `apt install`, whatever this machine's own clusters are
            server.run("sh", "-ec", f"rm -rf /etc/postgresql/* /var/lib/postgresql/*; pg_createcluster --locale C {self.version} main")
        self.first.anantactl("init", "--pool", POOL)
        self.second.join(self.first)

    def shell(self, machine, script):
        node = next(node for node in (*self.segment.servers, self.segment.client) if node.name == machine)
        return in_home(node, re.sub(r"\b15\b", self.version, script))

    def wait_until_primary(self, server):
        for node in (self.segment.client, *(one for one in self.segment.servers if one.pid)):
            eventually(lambda node=node: query(node, WRITE).stdout.strip() == server.address, f"{node.name} writes to {server.name}")

    def wait_until_copied(self, standby):
        """Returns the number of rows."""
        n = query(self.segment.client, "select count(*) from orders").stdout
        eventually(lambda: standby.run("su", "-", "postgres", "-c", "psql shop -Atc 'select count(*) from orders'").stdout == n, "the standby has all rows")
        return int(n)

    def open_pooled(self, server, database=DATABASE):
        pooled = self.enterContext(subprocess.Popen(self.segment.client.command("psql", database, "-XAtq"), env=ENVIRONMENT, text=True,
                                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(pooled.kill)
        self.assert_writes(pooled, server)
        return pooled

    def assert_writes(self, pooled, server):
        print(WRITE, file=pooled.stdin, flush=True)
        self.assertEqual(pooled.stdout.readline().strip(), server.address)

    def assert_ended(self, pooled):
        """Without a reset, TCP would retransmit for a quarter of an hour."""
        self.assertIn("connection to server was lost", pooled.communicate(WRITE, timeout=120)[0])

    def test_the_address_follows_the_primary_through_a_switchover_a_reboot_and_a_loss_of_power(self):
        first, second, client = self.first, self.second, self.segment.client
        with Reader("docs/guides/database.md", self.shell, "server1") as page:
            page.run("pg_conftool", "server1", "server2")
            page.run("ananta-check@", "server1", "server2")
            page.run("inet_server_addr")
            query(client, "create table orders (id serial)")
            self.wait_until_primary(first)
            self.assertIn("no pg_hba.conf entry", query(self.segment.remote, WRITE, check=False).stderr)
            refused = first.anantactl("server", "drain", "server1", check=False)
            self.assertEqual(refused.returncode, 1, refused.stderr)
            self.assertIn("a VIP depends on server1", refused.stderr)

            pooled = self.open_pooled(first)
            page.run("server list")
            self.assert_ended(pooled)
            self.wait_until_primary(second)

            pooled = self.open_pooled(second)
            page.run("server drain")
            first.power_off()
            second.anantactl("pool", "create", "spare", "192.0.2.224/30")
            self.assert_writes(pooled, second)
            first.power_on()
            page.run("anantactl status")
            self.assert_writes(pooled, second)
            n_rows = self.wait_until_copied(first)

            self.assertEqual([row["manager"] for row in first.ask("server", "list")], ["standby", "leader"])
            second.power_off()
            eventually(lambda: "Connection refused" in query(client, WRITE, check=False).stderr, "the standby gets no client")
            page.run("promote")
            self.wait_until_primary(first)
            self.assert_ended(pooled)
            page.run("server list")

            pooled = self.open_pooled(first)
            second.power_on()
            page.run("anantactl status")
            self.assert_writes(pooled, first)
            self.assertGreater(self.wait_until_copied(second), n_rows)

            first.anantactl("vip", "delete", "db")
            second.run("pg_ctlcluster", self.version, "main", "promote")
            page.run("--ordered")
        self.check_pool_has_one_writer()

    def open_pool(self, server):
        client = self.segment.client
        eventually(lambda: client.run("psql", ORDERED, "-XAtqc", WRITE, check=False).stdout.strip() == server.address, f"{server.name} is the writer")
        return [self.open_pooled(server, ORDERED) for _ in range(5)]

    def check_pool_has_one_writer(self):
        """Both databases accept writes, so only the VIP keeps the pool from writing to the backup after the failback."""
        pool = self.open_pool(self.first)
        for action, writer in (("stop", self.second), ("start", self.first)):
            self.first.systemctl(action, f"postgresql@{self.version}-main")
            former, pool = pool, self.open_pool(writer)
            for pooled in former:
                self.assert_ended(pooled)
