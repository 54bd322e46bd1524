"""An operator who attaches what must not be attached does not lose the host."""

from classes import lengthy
from harness import LabTest, endpoint, eventually

DIP = "10.1.1.99"


class CutOff(LabTest):
    def setUp(self):
        super().setUp()
        self.addCleanup(lambda: self.lab.anantactl("host", "detach", "host1", "--dip", DIP, check=False))

    def attach(self, interface, *more):
        return self.lab.anantactl("host", "attach", "host1", "--name", "wrong", "--dip", DIP, "--interface", interface, *more, check=False)

    def test_interfaces_of_the_host_itself_are_refused(self):
        """Before anything is changed: by way of the managers, and on the host."""
        socket = f"{self.lab.directory}/host1/agent.sock"
        for interface, cause in (("eth0", "eth0 is the host's own uplink"), ("lo", "lo is the host's loopback")):
            refused = self.attach(interface)
            self.assertEqual((refused.returncode, refused.stderr), (1, f"anantactl: host host1 refuses it: {cause}\n"))
            refused = self.lab.anantactl("host", "attach", "host1", "--name", "wrong", "--dip", DIP, "--interface", interface,
                                         "--agent-socket", socket, node="host1", check=False)
            self.assertEqual((refused.returncode, refused.stderr), (1, f"anantactl: agent at {socket}: interface: {cause}\n"))
        self.assertNotIn(DIP, [row["dip"] for row in self.lab.ask("dip", "list")])

    def test_an_interface_with_an_address_is_refused_but_to_vms_that_have_it(self):
        """A VM that is already attached stays on the network."""
        self.assertEqual(self.attach("late0").returncode, 0)  # before it exists
        self.addCleanup(lambda: self.lab.exec("host1", "sh", "-c", "ip link del late0; ip link del other0", check=False))
        for name in ("late", "other"):
            self.lab.exec("host1", "sh", "-ec", f"ip link add {name}1 type veth peer name {name}2; ip addr add 192.0.2.7/32 dev {name}1; "
                          f"ip link set {name}2 up; ip link set {name}1 name {name}0")
        eventually(lambda: next(row["state"] for row in self.lab.ask("dip", "list") if row["dip"] == DIP) == "attached", "the agent serves it")
        self.assertEqual(self.attach("late0").returncode, 0)
        refused = self.attach("other0")
        self.assertEqual((refused.returncode, refused.stderr), (1, "anantactl: host host1 refuses it: other0 has an address of the host, 192.0.2.7\n"))

    @lengthy
    def test_what_cuts_a_host_off_from_its_managers_is_taken_back(self):
        """The card over which the managers are reached: it has no address, as it belongs to a bridge that has one."""
        fabric = f"{self.lab.prefix}-fabric"
        managers = [f"10.0.0.1{n}" for n in (1, 2, 3)]
        self.addCleanup(lambda: self.lab.exec("host1", "sh", "-c", "ip link del manage0; ip link del manage", check=False))
        self.lab.exec("host1", "sh", "-ec", "\n".join([
            f"ip link add manage0 type veth peer name manage1 netns {fabric}", f"ip -n {fabric} link set manage1 master fabric up",
            "ip link add manage type bridge forward_delay 0", "ip link set manage0 master manage up", "ip link set manage up",
            "ip addr add 10.0.0.240/32 dev manage", *(f"ip route add {manager} dev manage src 10.0.0.240" for manager in managers)]))
        for manager in "mgr1", "mgr2", "mgr3":  # or the agent would reach them by its uplink, and they could detach the VM
            self.lab.exec(manager, "ip", "route", "add", "blackhole", "10.0.0.101")
            self.addCleanup(self.lab.exec, manager, "ip", "route", "del", "blackhole", "10.0.0.101")
        self.lab.kill("host1")
        self.lab.start("host1")
        eventually(lambda: self.state_of_host() == "ready", "it is connected over the bridge")
        self.assertEqual(self.attach("manage0").returncode, 0)
        eventually(lambda: self.state_of_host() != "ready", "it is cut off")
        eventually(lambda: "attachment-undone-over" in [event["what"] for event in self.lab.ask("events")], "the agent takes it back", 60)
        eventually(lambda: self.state_of_host() == "ready", "it stays connected")
        self.assertNotIn(DIP, [row["dip"] for row in self.lab.ask("dip", "list")])

    def state_of_host(self):
        return next(row["state"] for row in self.lab.ask("host", "list") if row["name"] == "host1")

    def test_a_host_that_is_restarted_without_a_certificate_serves_its_vms(self):
        self.apply(endpoint(["vm3-1"]))
        self.assertEqual(self.lab.http(self.vip, 5)["errors"], [])
        self.lab.wait_saved("host3")
        self.lab.configure("host3", "agent", tls="/nowhere")
        self.assertEqual(self.lab.http(self.vip, 5)["errors"], [])
        self.assertIn("/nowhere/ca.crt: No such file", "\n".join(self.lab.log_tail("host3", 100)))

    def test_another_machine_with_the_hosts_address_is_named(self):
        """Only host1 hears of it: the machine answers nobody, and asks host1 alone. So nobody's packets for host1 go astray."""
        host_mac = self.lab.exec("host1", "cat", "/sys/class/net/host0/address").stdout.strip()
        self.addCleanup(lambda: self.lab.exec("fabric", "ip", "addr", "del", "10.0.0.101/24", "dev", "fabric", check=False))
        self.lab.exec("fabric", "sh", "-ec", f"""
            echo 8 > /proc/sys/net/ipv4/conf/fabric/arp_ignore
            ip addr add 10.0.0.101/24 dev fabric
            ip neigh replace 10.0.0.250 lladdr {host_mac} dev fabric nud probe""")
        trouble = eventually(lambda: [row for row in self.lab.ask("host", "show", "host1")["troubles"] if row["what"] == "duplicate-address"], "host1 says so")
        self.assertEqual(trouble[0]["object"], "10.0.0.101")
        mac = self.lab.exec("fabric", "cat", "/sys/class/net/fabric/address").stdout.strip()
        self.assertIn(f"{mac} has it, too", trouble[0]["cause"])
        self.lab.exec("fabric", "ip", "addr", "del", "10.0.0.101/24", "dev", "fabric")
        self.lab.kill("host1")  # which is quicker than three minutes of silence
        self.lab.start("host1")
        eventually(lambda: not self.lab.ask("host", "show", "host1")["troubles"], "it is over")
