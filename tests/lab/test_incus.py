"""The guide to Incus and the life of its containers, on a cluster of the real Incus."""

import json
import unittest

import incus_cluster
from classes import long_tier
from harness import eventually
from hypervisors import OnHypervisors, changing_commands

PAGE = "docs/guides/incus.md"


class Length(unittest.TestCase):
    def test_two_tenants_take_at_most_ten_commands(self):
        self.assertLessEqual(len(changing_commands(PAGE)), 10)


@long_tier
class Cluster(OnHypervisors):
    def incus(self, command, **more):
        """Runs it as a user who may use only the project shop."""
        return self.first.run("env", "INCUS_CONF=/root/alice", "incus", *command.split(), **more)

    def as_admin(self, command, **more):
        return self.first.run("incus", *command.split(), **more)

    def in_guest(self, name, script):
        return self.first.run("incus", "exec", name, "--project", "shop", "--", "sh", "-c", script).stdout

    def port_of(self, name):
        return self.incus(f"config get {name} volatile.eth0.host_name").stdout.strip()

    def follow_guide(self):
        self.boot("br0")
        incus_cluster.make_cluster(self.hosts)
        page = self.build_site(PAGE, "ananta-incus")
        page.run("add-tenant")
        for tenant in ("shop", "blog"):  # on one host, with the same name and address
            self.as_admin(f"image import /root/web.tar --alias web --project {tenant}")
            page.run("incus launch", replace={"images:debian/13": "web --target server1"})
            self.wait_for_addresses(tenant, "web1 10.0.0.2%prod server1 attached")
            eventually(lambda: "inet 10.0.0.2/" in self.as_admin(f"exec web1 --project {tenant} -- ip address").stdout, "it has its address")
        page.run_until("incus config device add")
        self.vip, _ = self.check_two_tenants({"shop": "web1", "blog": "web1"})
        token = self.as_admin("config trust add alice --restricted --projects shop --quiet").stdout.strip()
        for command in (f"remote add lab {token}", "remote switch lab", "project switch shop"):
            self.incus(command)
        return page

    def check_added_nic(self, page):
        page.finish()
        self.assertIn("10.0.0.50/", self.in_guest("web1", "lease eth1; ip address show eth1"))
        self.wait_for_addresses("shop", "web1 10.0.0.2%prod server1 attached", "web1 10.0.0.50%prod server1 attached")
        self.incus("config device remove web1 eth1")
        self.wait_for_addresses("shop", "web1 10.0.0.2%prod server1 attached")

    def check_stop_rename_and_move(self):
        self.incus("stop --force web1")
        self.wait_for_addresses("shop", "web1 10.0.0.2%prod server1 stopped")
        self.incus("rename web1 front")
        self.wait_for_addresses("shop", "front 10.0.0.2%prod server1 stopped")
        self.as_admin("move front --target server3 --project shop")
        self.incus("start front")
        self.wait_for_addresses("shop", "front 10.0.0.2%prod server3 attached")
        self.wait_for_guest(self.vip, "front")
        self.incus("restart --force front")
        self.wait_for_guest(self.vip, "front")

    def check_copy_and_groups(self):
        self.as_admin("copy front back --stateless --target server1 --project shop")
        self.incus("start back")
        self.wait_for_addresses("shop", "front 10.0.0.2%prod server3 attached", "back 10.0.0.3%prod server1 attached")
        reach = "nc -w 2 10.0.0.3 8080 < /dev/null"
        eventually(lambda: self.ask(self.vip, reach) == ["front", "back"], "the members reach each other")
        self.first.anantactl("group", "apply", "-f", "-", stdin=json.dumps({"group": "quiet", "tenant": "shop", "rules": [{"direction": "out"}]}))
        self.incus("config device override back eth0 user.ananta.groups=quiet")
        self.in_guest("back", "lease eth0")
        self.assertEqual(self.ask(self.vip, reach), ["front"])

    def check_refusals(self):
        for key, value, cause in (("network", "prod@blog", 'the network "prod@blog" must have'), ("network", "absent", "no such network"),
                                  ("firewall", "open", "user.ananta.firewall. is unknown"), ("address", "10.0.0.2%prod@blog", "is not an IP address")):
            self.incus(f"config device set back eth0 user.ananta.{key}={value}")
            self.wait_for_status(f"back.*{cause}")
            self.wait_for_addresses("shop", "front 10.0.0.2%prod server3 attached", "back 10.0.0.3%prod server1 stopped")
            self.incus("config device set back eth0 user.ananta.network=prod user.ananta.firewall= user.ananta.address=")
            self.wait_for_status("all is well")
        for command in ("config device add back eth1 nic nictype=p2p name=eth1", "config device add back eth1 nic nictype=bridged parent=br0",
                        "config device set back eth0 ipv4.routes=198.18.0.0/24", "config set back volatile.eth0.host_name=eth0",
                        "network create own --target server1", "network set ananta ipv4.address=10.9.0.1/24"):
            self.assertNotEqual(self.incus(command, check=False).returncode, 0, command)
        self.in_guest("back", "lease eth0")
        self.wait_for_addresses("shop", "front 10.0.0.2%prod server3 attached", "back 10.0.0.3%prod server1 attached")
        port = self.port_of("back")
        self.incus("config unset back volatile.eth0.host_name")  # so the agent gives the port back, while the instance still has it
        self.wait_for_addresses("shop", "front 10.0.0.2%prod server3 attached", "back 10.0.0.3%prod server1 stopped")
        eventually(lambda: not self.first.run("tc", "filter", "show", "dev", port, "ingress").stdout, "the agent has released the port")
        self.check_is_cut_off(self.first, port, lambda script: self.in_guest("back", script))

    def check_missed_events(self):
        self.first.systemctl("stop", "ananta-incus")
        self.incus("delete --force back")
        self.as_admin("launch web back --target server1 --project shop")
        self.assertNotIn("UP", self.first.run("ip", "-brief", "link", "show", "ananta").stdout)
        self.first.systemctl("restart", "incus")  # it starts the service too, and brings the bridge up
        eventually(lambda: "inet 10.0.0." in self.in_guest("back", "ip address show eth0"), "the new instance has taken the name of the deleted one")
        self.assertNotIn("UP", self.first.run("ip", "-brief", "link", "show", "ananta").stdout)
        self.incus("delete --force back")
        self.wait_for_addresses("shop", "front 10.0.0.2%prod server3 attached")

    def check_deletion_on_another_host(self):
        self.incus("stop --force front")
        self.as_admin("move front --target server2 --project shop")
        self.third.systemctl("restart", "ananta-incus")
        self.wait_for_addresses("shop", "front 10.0.0.2%prod server3 stopped")
        self.incus("delete front")
        self.wait_for_addresses("shop")
        self.wait_for_addresses("blog", "web1 10.0.0.2%prod server1 attached")

    def test_the_guide_serves_two_tenants_and_addresses_follow_their_instances(self):
        page = self.follow_guide()
        self.first.run("ananta-incus", "add-tenant", "shop", "--dns", "198.51.100.53")  # repeating it does no harm
        self.check_added_nic(page)
        self.check_stop_rename_and_move()
        self.check_copy_and_groups()
        self.check_refusals()
        self.check_missed_events()
        self.check_deletion_on_another_host()


if __name__ == "__main__":
    unittest.main()
