"""SNAT for DIPs that choose their VIP, as a node does for its containers with a rule of nftables."""

import json
import socket
import subprocess

from classes import in_ci
from harness import document, eventually, in_url

import test_sharing
from test_sharing import CLIENT, ONE, TWO


@in_ci
class SendingFromTheVip(test_sharing.SharingTest):
    def list_dips(self, dips, *endpoints, mux=TWO, **more):
        """Without preallocation, so that the first connection asks for ports."""
        for vip, dip, via in zip(self.vips, dips, mux):
            served = [{"name": f"p{port}", "protocol": "tcp", "probe": "none", "port": port, "as_is": True, "dips": [{"dip": dip}]}
                      for port in (80, *endpoints)]
            self.put({**document(vip, *served), "snat": {"as_is": True, "dips": [dip], "prealloc_ports": 0}, **more})
            if "announce" not in more:
                self.sh(f"ip route replace {vip} via {via} metric 1", "router1")

    def put(self, vip):
        self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(vip))

    def serve(self, vips, dips, **more):
        for vip, dip in zip(vips, dips):
            web = {"name": "web", "protocol": "tcp", "probe": "none", "port": self.port, "dips": [{"dip": dip, "port": self.port}]}
            self.put({**document(vip, web), **more})

    def run_in(self, node, *argv):
        return subprocess.check_output(["ip", "netns", "exec", f"{self.lab.prefix}-{node}", *argv], text=True)

    def translate(self, node, match):
        self.run_in(node, "nft", f"""table inet egress {{ chain a {{ type nat hook postrouting priority 100
            {match} snat ip to {self.vips[0]}; {match} snat ip6 to {self.vips[1]}; }}; }}""")

    def add_container(self):
        guest, _ = self.add_guest(("172.17.0.", "fd17::"))
        self.sh("""for address in 172.17.0.1/24 fd17::1/64 fe80::1/64; do ip address add $address dev guest; done
            sysctl net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1""")
        self.translate("server1", "iifname guest")
        return guest

    def connect_all(self, node, peer="client1", addresses=CLIENT):
        self.listen(peer)
        opened = [self.connect(address, self.port, node, self.vips) for address in addresses]
        self.listener.close()
        for ends in opened:
            self.assert_carries(ends, 1 << 20)
        return opened

    def assert_datagrams_pass(self, node):
        for address, vip in zip(CLIENT, self.vips):
            near, far = self.socket(node, address, socket.SOCK_DGRAM), self.socket("client1", address, socket.SOCK_DGRAM)
            self.sh(f"ip route replace $(ip -o route get {vip} | grep -o '^[^ ]*\\| via .* dev [^ ]*') mtu 1400", "client1")  # room for the tunnel
            far.bind((address, self.port))
            near.connect((address, self.port))
            near.send(b"question" * 500)
            data, seen = far.recvfrom(9999)
            self.assertEqual((data, seen[0]), (b"question" * 500, vip))
            far.sendto(b"answer" * 800, seen)
            self.assertEqual(near.recv(9999), b"answer" * 800)
            far.close()
            near.send(b"question")
            self.assertRaises(ConnectionRefusedError, near.recv, 9)
            self.run_in(node, "ping", "-c1", "-W30", address)

    def test_a_container_of_a_server_leaves_with_the_vip_across_a_restart(self):
        guest = self.add_container()
        self.list_dips(ONE)
        kept = self.connect_all(guest) + self.connect_all(guest, "server2", TWO)
        self.assert_datagrams_pass(guest)
        self.list_dips(ONE, mux=ONE)
        self.signal("ananta-agent", "KILL")
        self.start("ananta-agent")
        for ends in kept:
            self.assert_carries(ends, 1 << 20)
        self.listen("client1")
        for address, vip, dip, (near, far) in zip(CLIENT, self.vips, ONE, kept):
            self.connect(address, self.port, "server1", ONE)
            self.run_in("client1", "ping", "-c1", "-W30", vip)  # the machine's mux answers
            leased = f"{in_url(vip)}:{far.getpeername()[1]}"
            self.assertIn(dip, self.lab.anantactl("snat", "lookup", leased).stdout)
            self.assertGreaterEqual(self.lab.ask("snat", "show", vip)["dips"][0]["agent"]["flows"], 2)
            way = self.lab.anantactl("explain", f"{in_url(dip)}:{near.getsockname()[1]}", f"{in_url(address)}:{self.port}", "--address", vip)
            self.assertIn(f"it leaves as {leased}", way.stdout)
        self.listener.close()
        self.list_dips(ONE, kept[0][1].getpeername()[1])
        self.sh(f"for a in {' '.join(CLIENT)}; do ip route add $(ip -o route get $a | grep -o '^[^ ]*\\| dev [^ ]*') mtu lock 1300; done", "router1")
        self.connect_all(guest)
        for address in CLIENT:
            self.assertIn("mtu 1300", self.run_in(guest, "ip", "route", "get", address))

    def test_a_vm_leaves_with_the_vip_and_its_host_only_when_listed(self):
        guest, dips = self.add_guest(("10.1.9.", "2001:db8:1:9::"))
        for dip, own in zip(dips, ONE):
            self.sh(f"ip route add {dip} via {own}", "router1")
            self.lab.anantactl("host", "attach", "server1", "--name", guest, "--dip", dip, "--interface", "guest", "--mac", "02:00:00:00:00:09")
        self.list_dips(dips)
        self.assertIn("as_is    snat translates only", self.lab.anantactl("vip", "show", self.vips[0]).stdout)
        for as_is, warning in ((False, "own addresses now leave with this VIP"), (True, 'a lease on a port of endpoint "new" ends')):
            added = {"name": "new", "protocol": "udp", "port": 5000, "dips": [{"dip": dips[0], "port": 5000}]}
            changed = {**document(self.vips[0], added), "snat": {"as_is": as_is, "dips": [dips[0]]}}
            plan = self.lab.anantactl("vip", "plan", "-f", "-", stdin=json.dumps(changed), check=False)
            self.assertIn(warning, plan.stdout, plan.stderr)
        self.listen("client1")
        for address in CLIENT:
            self.connect(address, self.port, guest, dips)
        self.listener.close()
        self.translate(guest, "")
        self.connect_all(guest)
        self.assert_datagrams_pass(guest)

        self.translate("server1", f"th dport {{ 9, {self.port} }}")
        leaks = self.lab.watch("router1", "udp dport 9")
        for address in CLIENT:
            self.socket("server1", address, socket.SOCK_DGRAM).sendto(b"spoofed", (address, 9))
        eventually(lambda: self.lab.counters("host", "server1").get("drop_spoofed_source", 0) >= 2, "the agent drops both")
        self.assertEqual(leaks.packets(), 0)

        called = ("203.0.113.11", "2001:db8:5::11")
        self.serve(called, dips)
        for vip, via in zip(called, TWO):
            self.sh(f"ip route replace {vip} via {via} metric 1", "router1")
        self.lab.apply_settings(fastpath={"prefixes": ["203.0.113.0/24", "2001:db8:5::/64"]})
        self.connect_all(guest, guest, called)
        self.assertGreater(self.lab.counters("host", "server1")["fastpath_packets"], 0)
        self.list_dips(ONE)
        self.connect_all("server1", guest, called)  # a server declines the VM's offer of Fastpath

    def test_segment_vips_call_each_other_through_the_senders_mux(self):
        self.vips, called = ("10.0.0.240", "2001:db8:f::240"), ("10.0.0.241", "2001:db8:f::241")
        self.lab.anantactl("mux", "drain", "server2")  # the sender's own mux holds all VIPs
        guest = self.add_container()
        self.list_dips(ONE, announce="segment")
        for node, dips in (("server1", ONE), ("server2", TWO)):
            self.serve(called, dips, announce="segment")
            self.connect_all(guest, node, called)
