"""What ordinary guests need of a private network: names, several NICs, cloud-init, and an address that was not another's."""

import json
import pathlib
import shlex
import subprocess
import tempfile
import time
import unittest

import guide
from classes import in_ci, long_tier
from harness import Labs, eventually

RESOLVER, UPSTREAM, VIP = "10.0.0.11", "127.0.0.54", "203.0.113.50"
FRONT, STORAGE = ("10.5.0.0/24", "fd15::/64"), ("10.6.0.0/24", "10.6.1.0/24", "fd16::/64")
NETWORKD = """mkdir -p /run/systemd/netif; chown systemd-network /run/systemd/netif; mount -o remount,bind,ro /sys
              SYSTEMD_LOG_TARGET=console exec /lib/systemd/systemd-networkd"""


class Guests(unittest.TestCase):
    def begin(self, **more):
        self.lab = Labs.make("g", managers=1, muxes=1, hosts=2, vms=2, **more).up("--networks")
        self.addCleanup(self.lab.down)
        self.addCleanup(self.lab.reap)
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.directory.chmod(0o755)

    def start_resolver(self):
        resolver = self.lab.spawn("mgr1", "anantactl", "resolver", "run", self.directory / "names", "--address", RESOLVER, "--dns", UPSTREAM)
        self.addCleanup(resolver.wait)
        self.addCleanup(resolver.terminate)  # it takes unbound along
        return resolver

    def announce_resolver(self):
        self.lab.anantactl("settings", "set", f'networks.resolvers+={{"address":"{RESOLVER}"}}', "--wait")

    def dig(self, vm, *question):
        return self.lab.exec(vm, "dig", "+short", "+time=2", f"@{RESOLVER}", *question).stdout.split()

    def join(self, vm, network, tenant, *options):
        member = self.lab.join(vm, network, tenant, *options)
        self.lab.wait_routed(vm)
        return member

    def findings(self):
        return {found["what"]: found["text"] for found in json.loads(self.lab.anantactl("-o", "json", "status", check=False).stdout)["findings"]}

    def boot(self, vm, script):
        """Runs the script and then systemd-networkd, with an /etc, /run, /var and host name of their own."""
        for name in ("etc", "work"):
            (self.directory / name).mkdir()
        return self.lab.spawn(vm, "unshare", "--mount", "--uts", "sh", "-ec", f"""exec >{self.directory}/log 2>&1
            mount -t overlay etc -o lowerdir=/etc,upperdir={self.directory}/etc,workdir={self.directory}/work /etc
            mount -t tmpfs var /var; mount -t tmpfs run /run; mount -t tmpfs none /etc/systemd/network; mkdir /var/log /var/tmp
            {script}
            {NETWORKD}""")

    @long_tier
    def test_a_subnet_that_hides_the_resolver_has_names_too(self):
        self.begin()
        self.lab.exec("mgr1", "ip", "route", "add", "198.18.0.0/15", "via", "10.0.0.1")
        self.lab.create_network("prod", "shop", ("10.0.0.0/24", "fd15::/64"))
        self.start_resolver()
        self.announce_resolver()
        self.join("vm1-1", "prod", "shop")
        self.join("vm2-2", "prod", "shop", "--address", RESOLVER)
        for transport in "+notcp", "+tcp":
            question = "dig", "+short", "+time=2", transport, "@169.254.53.11", "vm2-2.prod.internal"
            eventually(lambda q=question: self.lab.exec("vm1-1", *q, check=False).stdout.split() == [RESOLVER], "the alias answers")
        self.lab.exec("vm1-1", "ping", "-c1", "-W5", RESOLVER)

    @in_ci
    def test_each_network_resolves_its_own_names_even_without_managers(self):
        self.begin()
        self.lab.spawn("mgr1", "dnsmasq", "-k", "-C", "/dev/null", "-Rhz", "--pid-file=", "-a", UPSTREAM, "--address=/example.test/192.0.2.77")
        self.lab.exec("mgr1", "ip", "route", "add", "198.18.0.0/15", "via", "10.0.0.1")
        self.lab.create_network("prod", "shop", FRONT)
        resolver = self.start_resolver()
        self.announce_resolver()
        self.join("vm1-1", "prod", "shop")
        eventually(lambda: self.dig("vm1-1", "example.test") == ["192.0.2.77"], "other names are forwarded")
        self.lab.create_network("prod", "bank", FRONT)
        self.join("vm2-2", "prod", "bank")
        eventually(lambda: self.dig("vm2-2", "-x", "10.5.0.2") == ["vm2-2.prod.internal."], "a new network has its names")

        begun = time.monotonic()
        self.lab.anantactl("vm", "start", "DB_1", "host2", "--network", "prod@shop", "--interface", "absent")
        eventually(lambda: self.dig("vm1-1", "db_1.prod.internal") == ["10.5.0.3"], "the new VM has a name")
        print(f"from vm start to its name: {time.monotonic() - begun:.2f} s")
        self.assertEqual(self.dig("vm1-1", "+tcp", "db_1.prod.internal", "AAAA"), ["fd15::3"])
        for name in ("a/b", "web"):  # DNS cannot hold the first
            self.lab.apply({"name": name, "tenant": "shop", "in": "prod", "private": "auto",
                            "endpoints": [{"name": "web", "protocol": "tcp", "probe": "none", "port": 80, "dips": [{"dip": "10.5.0.2", "port": 8080}]}]})
        eventually(lambda: self.dig("vm1-1", "-x", "10.5.0.5") == ["web.prod.internal."], "the private VIP has a name")
        self.assertEqual(self.dig("vm1-1", "-x", "fd15::3"), ["db_1.prod.internal."])
        self.assertEqual(self.dig("vm2-2", "db_1.prod.internal") + self.dig("vm2-2", "-x", "10.5.0.3"), [])
        self.assertIn("REFUSED", self.lab.exec("mux1", "dig", f"@{RESOLVER}", "example.test").stdout)
        self.lab.anantactl("host", "detach", "host2", "--dip", "10.5.0.3%prod@shop")
        eventually(lambda: self.dig("vm1-1", "db_1.prod.internal") == [], "the name goes with its address")
        self.assertEqual(self.lab.ask("resolver", "list"), [{"address": RESOLVER, "state": "up"}])

        self.lab.kill("mgr1")
        resolver.terminate()
        self.assertEqual(resolver.wait(), 0)
        self.start_resolver()
        eventually(lambda: self.dig("vm1-1", "web.prod.internal") == ["10.5.0.5"], "a restarted resolver has the names")
        self.lab.start("mgr1")
        self.lab.anantactl("vip", "delete", "web")
        eventually(lambda: self.dig("vm1-1", "web.prod.internal") == [], "it follows the managers again")

    @long_tier
    def test_cloud_init_configures_two_nics_as_the_guide_says(self):
        self.begin()
        subprocess.run("apt-get -qq -o APT::Sandbox::User=root download cloud-init python3-configobj python3-jsonpatch python3-json-pointer "
                       "python3-requests python3-urllib3 python3-idna python3-certifi python3-chardet python3-netifaces python3-serial; "
                       "for package in *.deb; do dpkg-deb -x $package root; done", shell=True, check=True, cwd=self.directory)  # never installed
        meta_data, network_config = guide.blocks("docs/guides/names.md", "Boot a cloud image", "yaml")
        self.announce_resolver()
        self.lab.create_network("front", "shop", FRONT)
        self.lab.create_network("storage", "shop", STORAGE)
        self.join("vm2-1", "storage", "shop", "--address", "10.6.1.5")
        peer = self.join("vm2-2", "storage", "shop")
        self.lab.exec("vm1-1", "ip", "link", "delete", "eth0")
        for n, network in ((2, "storage"), (1, "front")):
            self.lab.exec("host1", "ip", "link", "add", f"nic{n}", "up", "type", "veth", "peer", "name", f"eth{n - 1}", "address", f"52:54:00:00:00:0{n}",
                          "netns", f"{self.lab.prefix}-vm1-1")
            self.lab.anantactl("vm", "start", "db1", "host1", "--network", network, "--interface", f"nic{n}", "--mac", f"52:54:00:00:00:0{n}")
        for vip, address in ((VIP, "10.5.0.2"), ("2001:db8:5::50", "fd15::2")):
            self.lab.anantactl("vip", "give", vip, f"{address}%front", "--wait")
        settings = {"datasource_list": ["NoCloud"], "system_info": {"distro": "debian", "network": {"renderers": ["networkd"]}}}
        guest = self.boot("vm1-1", f"""mkdir -p /etc/cloud /var/lib/cloud/seed/nocloud; mount -t tmpfs none /etc/cloud; cd /var/lib/cloud/seed/nocloud
            echo {shlex.quote(meta_data)} >meta-data; echo {shlex.quote(network_config)} >network-config; echo '#cloud-config' >user-data
            echo {shlex.quote(json.dumps(settings))} >/etc/cloud/cloud.cfg
            PYTHONPATH={self.directory}/root/usr/lib/python3/dist-packages {self.directory}/root/usr/bin/cloud-init init --local""")
        self.addCleanup(lambda: print((self.directory / "log").read_text()) if guest.poll() else None)
        for address in ("198.51.100.11", "10.6.1.5", peer.address6):
            eventually(lambda address=address: self.lab.exec("vm1-1", "ping", "-c1", "-W1", address), f"the guest reaches {address}")
        for family in ("-4", "-6"):
            eventually(lambda family=family: [r["dev"] for r in json.loads(self.lab.exec("vm1-1", "ip", "-j", family, "route", "show", "default").stdout)]
                       == ["eth0"], "only the NIC with the floating IP has a default route")
        state = pathlib.Path(f"/proc/{guest.pid}/root/run/systemd/netif/state").read_text(encoding="ascii")
        self.assertRegex(state, rf"(?s)DNS={RESOLVER}\n.*DOMAINS=front.internal")
        eventually(lambda: "resolver-down" in self.findings(), "status misses the resolver, which was never started", 60)

    @long_tier
    def test_a_guest_that_checks_for_conflicts_takes_a_shared_address(self):
        self.begin()
        self.lab.create_network("prod", "shop", FRONT)
        for vm in ("vm1-1", "vm2-1"):
            self.join(vm, "prod", "shop")
        self.assertIn("fewer than three managers", self.lab.anantactl("dip", "share", "10.5.0.100%prod", "--between", "vm1-1,vm2-1", "--wait").stderr)
        self.boot("vm2-1", "printf '[Match]\\nName=eth0\\n[Network]\\nKeepConfiguration=yes\\n[Address]\\nAddress=10.5.0.100/24\\n"
                           "DuplicateAddressDetection=ipv4\\n' >/etc/systemd/network/test.network")
        eventually(lambda: self.lab.exec("vm1-1", "curl", "-sSm1", "10.5.0.100:8080").stdout == "vm2-1\n", "the guest has the address", 60)

    @long_tier
    def test_the_next_owner_of_a_block_gets_neither_a_removed_hosts_packets_nor_the_blame(self):
        self.begin(has_gateway=True)
        self.lab.anantactl("settings", "set", "networks.prefixes=198.18.0.0/24")
        self.lab.create_network("old", "shop", FRONT[:1])
        self.join("vm2-1", "old", "shop")
        self.lab.apply({"vip": VIP, "tenant": "shop", "in": "old", "snat": {"dips": [FRONT[0]]}})
        port = self.lab.ask("snat", "list")[0]["first_port"]
        self.lab.exec("mgr1", "nft", "table inet cut { chain c { type filter hook input priority 0; ip saddr 10.0.0.102 drop; }; }")
        eventually(lambda: "unsubscribed" in self.lab.log("host2"), "host2 has lost the managers", 60)
        self.lab.anantactl("vip", "delete", VIP)
        for row in self.lab.ask("dip", "list", "--all"):
            if row["host"] == "host2":
                self.lab.anantactl("host", "detach", "host2", "--dip", row["dip"])
        self.lab.anantactl("network", "delete", "old")
        eventually(lambda: self.lab.anantactl("host", "remove", "host2"), "the leader has lost host2, too", 60)
        eventually(lambda: self.lab.create_network("vault", "bank", ("172.17.0.0/24",)) or True, "the block is free")
        self.join("vm1-1", "vault", "bank")  # the router has no route to host2 any more
        self.assertIn("locked-out", self.lab.log("host2"))

        lease, = self.lab.ask("snat", "whohad", f"{VIP}:{port}")["leases"]
        self.assertEqual((lease["reference"], lease["vm"], lease["host"]), ("10.5.0.2%old@shop", "vm2-1", "host2"))
        self.assertRegex(self.lab.anantactl("snat", "whohad", f"{VIP}:{port}").stdout, r"10.5.0.2%old@shop +host2")
        token = self.lab.ask("access", "create", "auditor", "--role", "operator")["token"]
        said = subprocess.check_output(["curl", "-sS", "--noproxy", "*", "-H", f"Authorization: Bearer {token}", f"{self.lab.gateway_url}/v1/audit?limit=500"])
        subjects = {(record["member"], record["object"]) for record in json.loads(said)["items"] if "member" in record}
        self.assertEqual(subjects, {("10.5.0.2%old@shop", "198.18.0.2"), ("172.17.0.2%vault@bank", "172.17.0.2%vault")})
