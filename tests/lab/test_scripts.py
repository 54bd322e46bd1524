"""Operators' scripts, which use only what the last release has.

Each test is one script in a lab of its own. Its steps build on each other, so the first one that fails ends it. test_site_scripts.py has those that
begin with `init`.
"""

import json
import pathlib
import subprocess
import time

import domains
from classes import in_ci
from harness import REPOSITORY, Labs, dip, document, endpoint, eventually
from scripts import CLIENTS, GUARDED_VIP, LAST_RELEASE, VIP, Script

OTHER_VIP = "203.0.113.12"
ROUTER, HOST1 = "10.0.0.1", "10.0.0.101"
SERVICE_PORT = 8053
SERVICE = f"""
import http.server as h, socketserver
server = socketserver.TCPServer(('', {SERVICE_PORT}), h.SimpleHTTPRequestHandler)
print('ready', flush=True); server.serve_forever()
"""
REFUSED_VIP = "192.0.2.9"  # outside the router's prefix list
TENANT_CONNECTIONS = 64


@in_ci
class OpenSite(Script):
    def test_a_script_works_with_open_walls_and_open_ownership(self):
        self.begin()
        self.ctl("settings", "set", "walls.infrastructure=open", "walls.dips=open", "security.ownership=open", "--wait")
        self.ctl("grant", "delete", "agent/host1")
        self.hosts_attach_their_own_vms()
        self.apply_a_directory()
        self.reach_everything()
        self.keep_other_files_beside_the_documents()
        self.type_short_forms()
        self.renumber_host()
        self.wait_for("host", "host2", state="ready", address="10.0.0.122")

    def hosts_attach_their_own_vms(self):
        self.lab.detach("vm1-2")
        self.attach_on_host(*self.by_socket())
        self.ctl("host", "detach", "host1", "--dip", dip("vm1-2"), *self.by_socket(), node="host1")
        self.attach_on_host(*self.as_identity("agent/host1"))

    def apply_a_directory(self):
        self.write_vips()
        self.ctl("apply", "-f", self.files, "--prune", "--wait")
        self.lab.wait_announced(VIP)
        self.assertEqual(self.get("client1", VIP), "vm1-1\n")

    def reach_everything(self):
        self.assertEqual(self.get("vm1-1", dip("vm2-2"), 8080), "vm2-2\n")
        for node in ("vm1-1", "router1"):  # neither is on the endpoint's allow list
            self.assertEqual(self.get(node, dip("vm2-1"), 8080), "vm2-1\n")
        for node, address in (("router1", ROUTER), ("host1", HOST1)):
            self.assertEqual(self.lab.spawn(node, "python3", "-c", SERVICE).stdout.readline(), "ready\n")
            self.get("vm2-2", address, SERVICE_PORT)
        self.lab.exec("vm2-2", "ping", "-c", 1, "-w", 60, ROUTER)

    def keep_other_files_beside_the_documents(self):
        self.write("README.md", "# VIPs of the shop\n")
        self.write("site.yml", "- hosts: operators\n  tasks:\n    - command: anantactl apply -f . --prune\n")
        (self.files / "guarded.json").unlink()
        said = self.ctl("apply", "-f", self.files, "--prune")
        self.assertIn("README.md is ignored", said)
        self.assertIn("site.yml is ignored", said)
        self.assertEqual(self.vips(), {VIP})
        (self.files / "shop.json").unlink()
        self.ctl("export", self.files)
        self.ctl("apply", "-f", self.files, "--prune", "--dry-run")

    def type_short_forms(self):
        one_address = document(OTHER_VIP, {**endpoint(["vm1-1"]), "deny": ["192.0.3.0"]})
        self.assertIn("looks like a network", self.ctl("vip", "apply", "-f", "-", stdin=json.dumps(one_address)))
        self.assertEqual(self.lab.ask("vip", "show", OTHER_VIP)["endpoints"][0]["deny"], ["192.0.3.0/32"])
        lease = eventually(lambda: self.lab.ask("snat", "list"), "the VM has ports")[0]
        answer = self.lab.ask("snat", "whohad", f"{VIP}:{lease['first_port']}", "--at", int(time.time()) + 60)
        self.assertEqual([row["dip"] for row in answer["leases"]], [dip("vm1-1")])


@in_ci
class ClosedSite(Script):
    def test_a_script_finds_a_new_site_closed(self):
        self.begin()
        self.apply_json_and_yaml()
        self.find_the_walls_closed()
        self.give_a_host_its_prefixes()
        self.confine_a_tenant()
        self.give_an_address_to_a_vm_and_move_it()
        self.guard_a_floating_ip()
        self.start_a_domain()
        self.watch_the_cluster()
        self.remove_mux_and_install_it_anew()
        self.wait_for_refusal("mux/mux2 was removed")
        self.ctl("pki", "admit", "mux/mux2")
        self.wait_for("mux", "mux2", state="announcing")
        self.renumber_host()
        self.wait_for_refusal("not 10.0.0.122")
        self.ctl("host", "set", "host2", "--address", "10.0.0.122,2001:db8:f::102")
        self.wait_for("host", "host2", state="ready", address="10.0.0.122")

    def apply_json_and_yaml(self):
        self.write_vips()
        self.write("front.yaml", "group: front\ntenant: shop\nrules:\n  - {direction: in, protocol: tcp, ports: 8080}\n  - {direction: out}\n")
        self.ctl("vip", "check", self.files)
        self.ctl("apply", "-f", self.files, "--prune")
        self.ctl("dip", "set", dip("vm1-1"), "--tenant", "shop", "--groups", "front", "--wait")
        self.lab.wait_announced(VIP)
        self.assertEqual(self.get("client1", VIP), "vm1-1\n")
        (self.files / "guarded.json").rename(self.files / "guarded.jsn")
        self.ctl("apply", "-f", self.files, "--prune", code=2)
        self.assertEqual(self.vips(), {VIP, GUARDED_VIP})

    def find_the_walls_closed(self):
        for address, port, host, counter, setting in ((ROUTER, SERVICE_PORT, "host1", "drop_infrastructure", "walls.infrastructure"),
                                                      (dip("vm2-1"), 8080, "host2", "drop_access_denied", "walls.dips")):
            self.assert_dropped("vm1-2", address, port, host, counter)
            self.assertIn(setting, self.ctl("explain", dip("vm1-2"), f"{address}:{port}"))
        opened = {"settings": {"walls": {"open": [{"protocol": "icmp", "prefix": f"{ROUTER}/32"}]}}}
        self.ctl("apply", "-f", "-", "--wait", stdin=json.dumps(opened))
        self.lab.exec("vm1-2", "ping", "-c", 1, "-w", 60, ROUTER)

    def give_a_host_its_prefixes(self):
        self.ctl("grant", "delete", "agent/host1")
        self.lab.detach("vm1-2")
        self.attach_on_host(*self.by_socket(), code=1)
        self.ctl("host", "set", "host1", "--prefixes", "10.1.1.0/24,2001:db8:1:1::/64", "--tenants", "shop")
        self.attach_on_host(*self.by_socket())

    def confine_a_tenant(self):
        tenant = self.as_identity("tenant/blog")
        self.ctl("grant", "set", "tenant/blog", "--tenants", "blog", "--vip-prefixes", f"{OTHER_VIP}/30", "--prefixes", dip("vm2-2"), "--verbs", "read,apply")
        self.ctl("tenant", "set", "blog", "--max-vips", 1)
        for vip, code in ((OTHER_VIP, 0), ("203.0.113.13", 1), (VIP, 1)):  # its own, one over its quota, another tenant's
            self.ctl(*tenant, "vip", "apply", "-f", "-", stdin=json.dumps(document(vip, endpoint(["vm2-2"]), tenant="blog")), code=code)
        self.assertEqual([row["vip"] for row in self.lab.ask(*tenant, "vip", "list")], [OTHER_VIP])
        self.assertIn(OTHER_VIP, self.ctl("audit", "--who", "tenant/blog"))
        self.ctl("pki", "revoke", "tenant/blog")
        self.assertIn("revoked", self.lab.anantactl(*tenant, "vip", "list", check=False).stderr)

    def give_an_address_to_a_vm_and_move_it(self):
        whole = "203.0.113.20"
        self.ctl("vip", "give", whole, dip("vm1-2"), "--tenant", "shop", "--wait")
        self.lab.wait_announced(whole)
        self.assertEqual(self.get("client1", whole, 8080), "vm1-2\n")
        self.lab.lab("migrate", "vm1-2", "host2")
        self.assertEqual(self.get("client1", whole, 8080), "vm1-2\n")
        self.ctl("vip", "take", whole)

    def guard_a_floating_ip(self):
        """Its access list also applies to packets for the VM's own address."""
        guarded = {"vip": "203.0.113.21", "tenant": "shop", "vm": {"dip": dip("vm2-2"), "allow": [CLIENTS]}}
        self.ctl("vip", "delete", OTHER_VIP)
        self.ctl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(guarded))
        self.assert_dropped("router1", dip("vm2-2"), 8080, "host2", "drop_access_denied")

    def start_a_domain(self):
        domain = pathlib.Path(REPOSITORY, "tests/released", LAST_RELEASE, "domain.xml").read_text(encoding="utf-8")
        hook = ("env", f"ANANTA_AGENT_SOCKET={self.by_socket()[1]}", f"ANANTA_LIBVIRT_DIR={self.lab.directory}/libvirt", f"{REPOSITORY}/deploy/libvirt/hook")
        self.lab.exec("host1", *hook, "guest", "prepare", "begin", "-", stdin=domain)
        self.lab.exec("host1", *hook, "guest", "start", "begin", "-", stdin=domain)
        shown = self.lab.ask("dip", "show", "10.1.1.40")
        self.assertEqual((shown["vm"], shown["tenant"], shown["groups"], shown["egress_pps"]), ("guest", "shop", ["front"], 50000))
        self.lab.exec("host1", *hook, "guest", "release", "end", "-", stdin=domain)
        self.assertNotIn("guest", [row["vm"] for row in self.lab.ask("dip", "list")])

    def watch_the_cluster(self):
        eventually(lambda: self.lab.anantactl("status"), "status finds nothing wrong")
        self.lab.spawn("mgr1", "anantactl", "metrics", "--listen", "127.0.0.1:9100")
        eventually(lambda: "\nananta_up 1\n" in self.lab.exec("mgr1", "curl", "-sS", "--noproxy", "*", "http://127.0.0.1:9100/metrics").stdout,
                   "Prometheus can scrape")
        self.lab.reap()


@in_ci
class Automation(Script):
    def test_a_script_works_with_pools_tokens_and_the_http_api(self):
        self.begin(has_gateway=True)
        self.create_a_vip_without_a_document()
        self.prune_by_owner()
        self.change_one_setting_and_roll_it_back()
        self.stop_and_start_a_vm()
        self.change_a_vip_over_http()
        self.confine_a_tenant_by_its_token()
        self.leave_values_empty()
        self.count_a_drained_host()

    def leave_values_empty(self):
        """A variable without a value widens nothing."""
        token = self.lab.ask("access", "create", "empty", "--role", "operator")["token"]
        self.ctl("grant", "set", "placer/nova", "--tenants", "", code=2)
        shown = self.lab.ask("vip", "show", "web@shop")
        del shown["pool"]
        self.ctl("vip", "plan", "-f", "-", stdin=json.dumps(shown))
        self.curl(token, "POST", "/v1/transactions?dry_run=true", 422, body={"vips": [], "prune": True, "selector": None})

    def count_a_drained_host(self):
        self.ctl("host", "drain", "host2")
        self.assertNotEqual(set(self.lab.ask("status", check=False)["hosts"]["states"]), {"ready"})

    def create_a_vip_without_a_document(self):
        create = ("vip", "create", "web", "--port", 80, "--to", "vm1-1:8080,vm2-1:8080", "--tenant", "shop", "--labels", "env=prod")
        self.ctl("pool", "create", "default", "203.0.113.128/30", "--tenants", "shop,blog")
        self.ctl(*create, "--dry-run", code=4)
        self.web = self.lab.ask(*create, "--wait=120")["vip"]
        self.assertEqual(self.web, self.lab.ask("vip", "show", "web@shop")["vip"])
        self.lab.wait_announced(self.web)
        self.assertIn(self.get("client1", self.web), ("vm1-1\n", "vm2-1\n"))
        self.ctl(*create, "--wait=120")  # again
        self.ctl("pool", "delete", "default", code=1)
        self.assertEqual([row["vip"] for row in self.lab.ask("vip", "list", "--selector", "env=prod")], [self.web])

    def prune_by_owner(self):
        self.write_vips()
        self.ctl("apply", "-f", self.files, "--owner", "terraform", "--prune")
        self.assertEqual(self.vips(), {self.web, VIP, GUARDED_VIP})
        self.ctl("apply", "-f", self.files, "--owner", "ansible", code=1)
        (self.files / "guarded.json").unlink()
        self.ctl("apply", "-f", self.files, "--owner", "terraform", "--prune", "--dry-run", code=4)
        self.ctl("apply", "-f", self.files, "--owner", "terraform", "--prune")
        self.ctl("apply", "-f", self.files, "--owner", "ansible", "--take-over")
        self.assertEqual([row["vip"] for row in self.lab.ask("vip", "list", "--owner", "ansible")], [VIP])
        self.assertEqual(self.vips(), {self.web, VIP})

    def change_one_setting_and_roll_it_back(self):
        first = self.lab.ask("settings", "set", "walls.link_local=closed")["version"]
        saved = self.lab.ask("settings", "show")
        self.ctl("settings", "set", "walls.prefixes+=10.0.8.0/24", "--if-version", first, "--wait")
        self.ctl("settings", "set", "walls.link_local=default", "--if-version", first, code=1)
        self.ctl("settings", "rollback", "--to", first, "--dry-run", code=4)
        self.ctl("settings", "rollback", "--to", first)
        self.assertEqual(self.lab.ask("settings", "show"), saved)

    def stop_and_start_a_vm(self):
        vm = ("vm1-1", "host1", "--dip", dip("vm1-1"), "--wait")
        self.ctl("dip", "set", dip("vm1-1"), "--tenant", "shop")
        self.ctl("vm", "stop", *vm)
        self.assertEqual([row["state"] for row in self.lab.ask("dip", "list", "--all") if row["dip"] == dip("vm1-1")], ["stopped"])
        self.ctl("vm", "start", *vm, "--interface", "vm1", "--mac", self.lab.mac("vm1-1"))
        self.assertEqual(self.lab.ask("dip", "show", dip("vm1-1"))["tenant"], "shop")
        self.assertEqual(self.get("client1", VIP), "vm1-1\n")

    def curl(self, token, method, path, status, *headers, body=None):
        """The JSON of the answer, which must have this status. Its ETag goes to self.etag."""
        options = [word for header in (f"Authorization: Bearer {token}", *headers) for word in ("-H", header)]
        options += [] if body is None else ["--json", json.dumps(body)]
        done = subprocess.run(["curl", "-sS", "--noproxy", "*", "-X", method, *options, "-w", r"\n%header{etag}\n%{http_code}", self.lab.gateway_url + path],
                              capture_output=True, text=True, check=True)
        text, self.etag, code = done.stdout.rsplit("\n", 2)
        self.assertEqual(int(code), status, f"{method} {path}: {text}")
        return json.loads(text)

    def change_a_vip_over_http(self):
        token = self.lab.anantactl("access", "create", "deploy", "--role", "operator", "--ttl", "30d").stdout.strip()
        path = f"/v1/vips/{OTHER_VIP}"
        first, second = (document(OTHER_VIP, endpoint([vm]), tenant="shop") for vm in ("vm1-2", "vm2-2"))
        self.assertEqual(self.curl(token, "POST", "/v1/vips", 201, body=first)["result"], "created")
        self.curl(token, "POST", "/v1/vips", 409, body=second)
        wrong = document(OTHER_VIP, endpoint(["vm1-2"], port=70000), tenant="shop")
        self.assertEqual(self.curl(token, "PUT", path, 422, body=wrong)["field"], "endpoints[0].port")
        self.curl(token, "GET", path, 200)
        if_match = f"If-Match: {self.etag}"
        self.assertEqual(self.curl(token, "PUT", f"{path}?dry_run=true", 200, body=second)["plan"]["change"], 1)
        self.assertEqual(self.curl(token, "PUT", f"{path}?wait=60", 200, if_match, body=second)["result"], "applied")
        self.curl(token, "PUT", path, 412, if_match, body=first)
        self.lab.wait_announced(OTHER_VIP)
        self.assertEqual(self.get("client1", OTHER_VIP), "vm2-2\n")
        self.assertEqual(self.curl(token, "POST", "/v1/transactions", 200, body={"delete": {"vips": [OTHER_VIP]}})["deleted"], [OTHER_VIP])
        self.curl(token, "GET", path, 404)
        self.ctl("access", "revoke", "deploy")
        self.curl(token, "GET", "/v1/vips", 401)

    def confine_a_tenant_by_its_token(self):
        self.ctl("grant", "set", "tenant/blog", "--prefixes", dip("vm2-2"))
        self.ctl("tenant", "set", "blog", "--max-vips", 1)
        token = self.lab.ask("access", "create", "blog", "--tenant", "blog")["token"]
        named = {"tenant": "blog", "endpoints": [endpoint(["vm2-2"])]}
        own = self.curl(token, "PUT", "/v1/vips/front", 201, body=named)["vip"]
        self.assertEqual(self.curl(token, "PUT", "/v1/vips/back", 409, body=named)["type"], "urn:ananta:problem:limit")
        self.assertEqual([row["vip"] for row in self.curl(token, "GET", "/v1/vips", 200)["items"]], [own])
        self.curl(token, "PUT", "/v1/muxes/mux1/drain", 403)


@in_ci
class Tenants(Script):
    IDENTITIES = ("tenant/blog1", "tenant/blog2", "tenant/blog3")

    def test_a_script_plans_as_a_reader_and_meets_the_limit_of_connections(self):
        self.begin(muxes=1)
        self.lab.apply(document(VIP, endpoint(["vm1-1"]), tenant="shop"))
        for identity in self.IDENTITIES:
            self.ctl("grant", "set", identity, "--tenants", "blog", "--vip-prefixes", "198.18.0.0/16", "--prefixes", dip("vm2-1"))
        self.plan_as_a_reader()
        self.leave_the_address_blank()
        self.open_too_many_connections()

    def plan_as_a_reader(self):
        self.ctl("grant", "set", "tenant/review", "--tenants", "shop", "--vip-prefixes", "203.0.113.0/24", "--prefixes", "10.1.0.0/16", "--verbs", "read")
        reader = self.as_identity("tenant/review")
        changed = json.dumps(document(VIP, endpoint(["vm1-2"]), tenant="shop"))
        self.ctl(*reader, "vip", "plan", "-f", "-", stdin=changed, code=4)
        self.ctl(*reader, "group", "plan", "-f", "-", stdin=json.dumps({"group": "front", "tenant": "shop", "rules": []}), code=4)
        self.ctl(*reader, "vip", "apply", "-f", "-", stdin=changed, code=1)

    def leave_the_address_blank(self):
        blank = f"vip:\ntenant: blog\nsnat: {{dips: [{dip('vm2-1')}]}}\n"
        self.assertIn("vip: is blank", self.ctl("vip", "check", "-", stdin=blank, code=2))
        self.ctl(*self.as_identity(self.IDENTITIES[0]), "vip", "apply", "-f", "-", stdin=blank, code=2)

    def open_too_many_connections(self):
        """Each follower has its connection once it prints."""
        tenants = [self.as_identity(identity) for identity in self.IDENTITIES]
        self.ctl(*tenants[0], "vip", "apply", "-f", "-", stdin=json.dumps(document("198.18.0.1", endpoint(["vm2-1"]), tenant="blog")))
        followers = [self.lab.spawn("mgr1", "anantactl", *tenants[i % len(tenants)], "--timeout", 120, "events", "--follow") for i in range(TENANT_CONNECTIONS)]
        for follower in followers:
            self.assertNotEqual(follower.stdout.readline(), "")
        for command in (("vip", "list"), ("vip", "delete", "198.18.0.1"), ("cluster", "status")):
            said = self.ctl(*tenants[0], *command, timeout=3, code=3)
            self.assertIn(f"refuses the connection: {TENANT_CONNECTIONS} connections of this tenant are open", said)
            self.assertNotIn("no leader can be reached", said)


@in_ci
class PrivateNetworks(Script):
    def test_a_script_works_with_private_networks_and_undefined_domains(self):
        self.begin("--networks", "proxy_arp", muxes=1)
        self.publish_a_database_in_a_private_network()
        self.rebuild_the_database()
        self.define_a_member_anew()
        self.reserve_an_address()
        self.give_the_address_of_an_undefined_domain_to_another()

    def publish_a_database_in_a_private_network(self):
        self.ctl("tenant", "set", "shop", "--max-networks", 1)
        self.ctl("network", "create", "prod", "--tenant", "shop", "--subnet", "172.20.0.0/24")
        self.ctl("network", "create", "test", "--tenant", "shop", "--subnet", "172.20.0.0/24", code=1)
        self.assertEqual(self.lab.ask("vm", "start", "db1", "host1", "--network", "prod", "--interface", "vnet50")["addresses"], ["172.20.0.2"])
        self.ctl("vip", "create", "db", "--network", "prod", "--private", "--port", 5432, "--to", "db1", "--wait=120")
        shown = self.lab.ask("vip", "show", "db")
        self.assertEqual((shown["private"], shown["in"]), ("172.20.0.3", "prod"))
        self.ctl("vip", "plan", "-f", "-", stdin=json.dumps(shown))
        self.ctl("network", "delete", "prod", code=1)

    def rebuild_the_database(self):
        for mac in ("52:54:00:00:00:01", "52:54:00:00:00:02"):
            self.ctl("host", "detach", "host1", "--dip", "172.20.0.2%prod")
            started = self.lab.ask("vm", "start", "db1", "host1", "--network", "prod", "--interface", "vnet50", "--mac", mac)
            self.assertEqual(started["addresses"], ["172.20.0.2"])

    def define_a_member_anew(self):
        """It gets a new MAC, then a further NIC before the first, and is undefined while another tenant has a VM of its name."""
        def run(*nics):
            xml = domains.member("app", "prod@shop", *nics)
            (definitions / "app.xml").write_text(xml, encoding="utf-8")
            started = domains.hook(self.lab, "host2", "app", "prepare", xml)
            self.assertEqual(started.returncode, 0, started.stderr)
            addresses = {dip["interface"]: dip["address"] for dip in self.lab.ask("dip", "list") if dip["vm"] == "app"}
            domains.hook(self.lab, "host2", "app", "release", xml).check_returncode()
            return addresses, "did not get" in started.stderr

        definitions = pathlib.Path(self.lab.directory, "host2/definitions")
        definitions.mkdir()
        self.ctl("host", "set", "host2", "--tenants", "shop")
        self.assertEqual(run(51), ({"vnet51": "172.20.0.4"}, False))
        self.assertEqual(run(52), ({"vnet52": "172.20.0.4"}, False))
        self.assertEqual(run(53, 52), ({"vnet52": "172.20.0.4", "vnet53": "172.20.0.5"}, True))
        (definitions / "namesake.xml").write_text(domains.member("app", "prod@blog", 54), encoding="utf-8")
        (definitions / "app.xml").unlink()
        domains.sweep(self.lab, "host2")
        self.assertNotIn("app", [dip["vm"] for dip in self.lab.ask("dip", "list")])

    def reserve_an_address(self):
        self.ctl("vip", "apply", "-f", "-", stdin=json.dumps({"vip": VIP, "tenant": "shop", "reserved": True}))
        self.ctl("vip", "apply", "-f", "-", stdin=json.dumps(document(VIP, endpoint(["vm1-1"]), tenant="blog")), code=1)

    def give_the_address_of_an_undefined_domain_to_another(self):
        definitions = pathlib.Path(self.lab.directory, "host1/definitions")
        definitions.mkdir()
        xml = domains.domain("10.1.1.60", "02:00:00:00:00:60", "vnet60")
        (definitions / "first.xml").write_text(xml, encoding="utf-8")
        for operation in ("prepare", "release"):
            domains.hook(self.lab, "host1", "first", operation, xml).check_returncode()
        self.ctl("dip", "set", "10.1.1.60", "--tenant", "shop")
        (definitions / "first.xml").unlink()
        domains.sweep(self.lab, "host1")
        domains.hook(self.lab, "host1", "second", "prepare", xml).check_returncode()
        shown = self.lab.ask("dip", "show", "10.1.1.60")
        self.assertEqual((shown["vm"], shown.get("tenant") or ""), ("second", ""))


@in_ci
class DryRuns(Script):
    def test_a_script_works_with_dry_runs_and_the_names_of_vms(self):
        self.begin("--networks", "proxy_arp", muxes=1)
        self.give_a_floating_ip_to_a_vm_by_its_name()
        self.preview_changes()
        self.read_a_backup()

    def give_a_floating_ip_to_a_vm_by_its_name(self):
        self.ctl("pool", "create", "default", "203.0.113.128/28")
        self.ctl("network", "create", "prod", "--tenant", "shop", "--subnet", "172.20.0.0/24")
        self.ctl("vm", "start", "db1", "host1", "--network", "shop/prod", "--interface", "vnet50")
        self.ctl("vip", "reserve", "door", "--tenant", "shop")
        self.ctl("vip", "give", "door@shop", "db1")
        self.assertEqual(self.lab.ask("vip", "show", "shop/door")["vm"]["dip"], "172.20.0.2")

    def preview_changes(self):
        before = self.ctl("export")
        for line in ("vip delete shop/door", "vip take door@shop", "host drain host1", "vm start db2 host1 --network prod --interface vnet51"):
            self.ctl(*line.split(), "--dry-run", code=4)
        self.ctl("network", "delete", "prod", "--dry-run", code=1)
        self.assertEqual(self.ctl("export"), before)

    def read_a_backup(self):
        self.ctl("cluster", "backup", self.files / "backup")
        self.assertIn("door", self.ctl("cluster", "inspect", self.files / "backup", "--tenant", "shop"))


@in_ci
class HostsWithBgp(Script):
    def test_a_script_rebuilds_a_member_and_finds_a_vip_that_the_router_refuses(self):
        self.begin("--networks", "bgp", muxes=1)
        self.assertEqual(self.reserve_with_a_slash(), ("vpn", "shop"))
        self.assertEqual(self.start_another_nic(), "172.20.0.2")
        eventually(lambda: self.count_hops() > 1, "the host prepends its AS")
        self.publish_a_refused_vip()
        self.reach_members_by_private_vips_and_all_names()

    def reserve_with_a_slash(self):
        self.ctl("pool", "create", "default", "203.0.113.128/28", "--tenants", "*")
        self.ctl("network", "create", "prod", "--tenant", "shop", "--subnet", "172.20.0.0/24")
        shown = self.lab.ask("vip", "show", self.lab.ask("vip", "reserve", "shop/vpn")["vip"])
        return shown["name"], shown["tenant"]

    def start_another_nic(self):
        """Returns the address that a stopped member gets with a new MAC at another interface."""
        vm = ("fw", "host1", "--network", "prod")
        self.ctl("vm", "start", *vm, "--interface", "vnet51", "--mac", "52:54:00:00:00:01")
        self.ctl("vm", "stop", *vm)
        return self.lab.ask("vm", "start", *vm, "--interface", "vnet52", "--mac", "52:54:00:00:00:02")["addresses"][0]

    def count_hops(self):
        """Returns the length of the AS path of a VM's route, as the router has it."""
        route = self.lab.birdc("router1", "show", "route", f"{dip('vm1-1')}/32", "all")
        return len(route.partition("as_path:")[2].partition("\n")[0].split())

    def publish_a_refused_vip(self):
        self.lab.apply(document(REFUSED_VIP, endpoint(["vm1-1"])))
        eventually(lambda: "vip-undelivered" in [item["what"] for item in self.lab.ask("status", check=False)["findings"]], "status names the VIP")
        self.ctl("status", code=5)

    def reach_members_by_private_vips_and_all_names(self):
        self.ctl("network", "create", "prod", "--tenant", "bank", "--subnet", "172.20.0.0/24")
        members = [self.lab.join(vm, "prod", "shop") for vm in ("vm1-2", "vm2-2")]
        self.assertEqual([member.address for member in members], ["172.20.0.3", "172.20.0.4"])
        created = self.lab.ask("vip", "create", "db@shop", "--network", "prod@shop", "--private", "--port", "5432:8080", "--to", "vm2-2", "--wait=120")
        self.assertEqual(created["vip"], "172.20.0.5%prod@shop")
        self.lab.wait_routed("vm1-2", "vm2-2")
        self.assertEqual([self.get("vm1-2", *target) for target in (("172.20.0.4", 8080), ("172.20.0.5", 5432))], 2 * ["vm2-2\n"])
        for line in ("vip show db", "vip show db@shop", "vip show shop/db", "dip show vm2-2%prod@shop", "network show shop/prod"):
            self.ctl(*line.split())
        routes = [line.split()[0] for line in self.lab.birdc("router1", "show", "route").splitlines() if line.startswith("198.18.")]
        self.assertEqual({route.partition("/")[2] for route in routes}, {"32"})


@in_ci
class TwoServers(Script):
    SERVERS = ("server1", "server2")
    ADDRESSES = {"db": "10.0.0.240", "reports": "10.0.0.241"}

    def test_a_script_moves_a_service_between_two_servers_and_drains_one(self):
        self.lab = Labs.make("o", managers=1, muxes=0, hosts=0, servers=2, mtu=1500).up("--big-mib", 1)
        self.addCleanup(self.lab.down)
        self.publish_a_sync_group()
        self.move_it()
        self.drain_its_server()
        self.prefer_a_server()
        self.let_only_one_mux_announce()

    def wait_until_held_by(self, server):
        def is_held():
            holds = {row["name"]: len(row["holds"]) for row in self.lab.ask("server", "list") if row["name"] in self.SERVERS}
            self.assertEqual(holds, {name: len(self.ADDRESSES) if name == server else 0 for name in self.SERVERS})
            return all(self.get("client1", address) == f"{server}\n" for address in self.ADDRESSES.values())

        eventually(is_held, f"{server} holds and serves both addresses")

    def publish_a_sync_group(self):
        self.ctl("pool", "create", "lan", "10.0.0.240/29", "--announce", "segment")
        for name, address in self.ADDRESSES.items():
            self.ctl("vip", "create", name, "--address", address, "--port", "80:8080", "--to", ",".join(self.SERVERS), "--serve", "holder",
                     "--sync-group", "books", "--on-failover", "close", "--self-source", "vip", "--wait=120")
            self.ctl("vip", "set", name, "--probe", "http/", "--wait")

    def move_it(self):
        for server in self.SERVERS:
            eventually(lambda server=server: self.ctl("vip", "move", "db", "--to", server), f"{server} can take over")
            self.wait_until_held_by(server)

    def drain_its_server(self):
        self.ctl("server", "drain", "server2", "--dry-run", code=4)
        self.ctl("server", "drain", "server2", "--wait")
        self.wait_until_held_by("server1")
        self.ctl("server", "drain", "server1", code=1)
        for result in ("undrained", "unchanged"):
            self.assertEqual(self.lab.ask("server", "undrain", "server2")["result"], result)

    def prefer_a_server(self):
        self.ctl("vip", "set", "db", "--prefer", "server2", "--wait")
        self.wait_until_held_by("server2")
        self.ctl("vip", "move", "db", "--to", "server1", code=1)
        self.ctl("vip", "set", "db", "--prefer", "none", "--wait")

    def let_only_one_mux_announce(self):
        self.ctl("pool", "set", "lan", "--announce", "segment", "--muxes", "server1")
        self.wait_until_held_by("server1")
