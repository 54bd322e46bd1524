"""The controller after mistakes of installation, hasty edits, and the loss of managers."""

import ipaddress
import json
import pathlib
import shutil
import time

from classes import long_tier
from harness import Labs, eventually, lifecycle
from kubernetes.case import POOL, give_nodes
from kubernetes.cluster import ADDRESS, NODE, SYSTEM, Cluster
from kubernetes.proxies import ApiProxy
from kubernetes.test_controller import SHORT_LEASE, ControllerTest, metric, wait_metric

NO_MANAGER = f"{ADDRESS}:7499"


class Mistakes(ControllerTest):
    def test_only_pending_services_hear_of_a_wrong_grant(self):
        controller = self.start_controller(resync_s=3600)
        self.served("old")
        before = self.api.get("services", "old")
        self.addCleanup(self.lab.anantactl, "grant", "set", "tenant/prod", "--tenants", "prod")
        self.lab.anantactl("grant", "set", "tenant/prod", "--tenants", "other")
        wait_metric(controller, "managers_up", 0)
        for name in ("new", "brief"):
            self.add_service(name)
        self.wait_message("brief", "grant lacks the tenant prod")
        self.api.delete("services", "brief")
        self.assertIsNone(self.api.find("services", "brief"))
        self.assertEqual([(one["type"], one["reason"]) for one in eventually(lambda: self.events("new"), "it has an Event")], [("Warning", "NoAccess")])
        self.lab.anantactl("grant", "set", "tenant/prod", "--tenants", "prod")
        self.wait_ready("new")
        self.assertEqual(self.api.get("services", "old"), before)

    @long_tier
    def test_a_service_names_a_wrong_certificate_token_or_pool(self):
        authority, secret = self.directory / "authority", self.directory / "join"
        self.lab.anantactl("pki", "init", authority)
        self.lab.anantactl("pki", "issue", "tenant/prod", "--authority", authority)
        self.lab.anantactl("pool", "create", "closed", "203.0.113.200", "--tenants", "other")
        secret.mkdir()
        for key, value in (("managers", f"{ADDRESS}:7400"), ("cluster", "prod")):
            (secret / key).write_text(value, encoding="ascii")
        self.api.patch("secrets", "ananta-identity", {"data": None}, namespace=SYSTEM)
        self.add_service("web")
        for fields, text in (({"tls": f"{authority}/tenant-prod"}, "certificate"), ({"pool": "publik"}, "publik"), ({"pool": "closed"}, "closed"),
                             ({"join": str(secret), **dict.fromkeys(("managers", "tls", "tenant", "cluster", "pool"))}, "token")):
            controller = self.start_controller(wait=False, **fields)
            self.wait_message("web", text)
            print("{reason}: {message}".format(**self.condition("web")))
            self.assertEqual(controller.stop(), 0)

    @long_tier
    def test_a_leader_without_managers_says_so_once_and_yields_to_a_standby(self):
        lost = self.start_controller(managers=[NO_MANAGER, "127.0.0.1:7499"], lease=SHORT_LEASE)
        self.add_service("web")
        self.wait_message("web", "no leader can be reached")
        lost.wait_until(lambda: metric(lost, "lease_acquired_total") > 1, "leads again, since it is alone")
        self.start_controller(lease=SHORT_LEASE)
        self.wait_ready("web")
        self.assertEqual([one["reason"] for one in self.events("web") if one["type"] == "Warning"], ["ManagersUnreachable"])

    @long_tier
    def test_a_first_start_waits_for_its_rights_and_its_namespace(self):
        token = self.cluster.token("default", self.namespace)
        controller = self.start_controller(wait=False, namespace="late", kubeconfig=self.cluster.write_kubeconfig("bare", token=token))
        self.add_service("web")
        controller.wait_until(lambda: 'cannot list resource "services"' in controller.http("/readyz")[1], "names the right")
        self.addCleanup(self.api.delete, "clusterrolebindings", "late")
        self.cluster.kubectl("create", "clusterrolebinding", "late", "--clusterrole=cluster-admin", f"--serviceaccount={self.namespace}:default")
        controller.wait_until(lambda: 'namespaces "late" not found' in controller.http("/readyz")[1], "names the namespace")
        self.cluster.add_namespace("late")
        self.wait_ready("web")


class Edits(ControllerTest):
    @long_tier
    def test_a_deleted_namespace_takes_its_vips_along(self):
        self.start_kube_controllers("namespace")
        controller = self.start_controller()
        for i in range(6):
            self.served(f"web{i}", annotations={"ananta.io/share": f"key{i % 4}"}, ports=[{"name": "web", "port": 80 + i}])
        self.api.delete("pods", "a", gracePeriodSeconds=0)
        self.api.delete("namespaces", self.namespace)
        eventually(lambda: self.api.find("namespaces", self.namespace) is None, "the namespace is gone")
        wait_metric(controller, "in_sync")
        self.assertEqual([self.vips(), metric(controller, "service_failures_total")], [[], 0])

    @long_tier
    def test_a_full_pool_serves_the_next_service_when_it_gets_room(self):
        self.lab.anantactl("pool", "set", "public", "203.0.113.16", "--rest", "1s")
        self.start_controller()
        self.served("first")
        for name, address, make_room in (("second", "203.0.113.16", lambda: self.api.delete("services", "first")),
                                         ("third", "203.0.113.17", lambda: self.lab.anantactl("pool", "set", "public", "203.0.113.16-203.0.113.17"))):
            self.add_service(name)
            self.wait_message(name, "public")
            make_room()
            self.assertEqual(self.wait_ready(name), address)

    @long_tier
    def test_hasty_changes_of_type_family_and_protocol_keep_the_address_and_leak_nothing(self):
        controller = self.start_controller()
        address, spec = self.served("web"), self.service_manifest("web")["spec"]
        for i in range(60):
            protocols, is_dual = (["TCP"], ["UDP"], ["TCP", "UDP"])[i % 3], i % 2 == 1
            if i % 5 < 3:
                self.api.patch("services", "web", {"spec": {"type": "ClusterIP"}})
            self.api.patch("services", "web", {"spec": {**spec, "ipFamilyPolicy": "RequireDualStack" if is_dual else "SingleStack",
                                                        "ports": [{"name": one.lower(), "port": 80, "protocol": one} for one in protocols]}})
            if i % 7 == 3:
                wanted = [[one.lower() for one in protocols]] * (1 + is_dual)
                eventually(lambda: [[one["protocol"] for one in vip["endpoints"]] for vip in self.documents().values()] == wanted, f"the VIPs have {wanted}")
                self.assertEqual(self.addresses("web", 1 + is_dual)[0], address)
        self.api.patch("services", "web", {"spec": {"type": "ClusterIP"}})
        eventually(lambda: "finalizers" not in self.api.get("services", "web")["metadata"] and not self.vips(), "the Service is released")
        self.assertEqual(self.api.get("services", "web")["status"], {"loadBalancer": {}})
        self.assertEqual(controller.stop(), 0)

    @long_tier
    def test_more_vips_than_one_answer_covers_are_each_judged_correctly(self):
        near = ipaddress.ip_address(lifecycle.Lab(self.lab.prefix).node("server1").address6) + 0x10000
        self.lab.anantactl("pool", "create", "near", f"{near}-{near + 299}", "--tenants", "prod")
        self.lab.anantactl("pool", "create", "far", "2001:db8:5::1000-2001:db8:5::1fff", "--tenants", "prod")
        for i in range(300):
            for pool in ("near", "far"):
                self.add_service(f"{pool}{i}", {"ananta.io/announce": "segment", "ananta.io/pool": pool}, ipFamilies=["IPv6"], selector=None)
        controller = self.start_controller()
        eventually(lambda: {(one["metadata"]["annotations"]["ananta.io/pool"], one["status"]["conditions"][0]["reason"]) for one in self.api.list("services")}
                   == {("near", "NoEndpoints"), ("far", "NotServed")}, "only the near ones are served")
        print(f"600 VIPs on segments took {metric(controller, 'mux_queries_total'):.0f} queries and {metric(controller, 'events_total'):.0f} Events")
        self.api.delete("services")
        wait_metric(controller, "vips", 0)


class Losses(ControllerTest):
    @long_tier
    def test_a_watch_that_falls_silent_is_replaced(self):
        proxy = ApiProxy(self)
        proxy.fault = lambda method, path: "hang" if "watch=" in path else None
        controller = self.start_controller(kubeconfig=proxy.kubeconfig)
        wait_metric(controller, "in_sync")
        controller.wait_until(lambda: metric(controller, "manager_lists_total") >= 2, "has settled")
        proxy.fault = lambda method, path: None
        began = time.monotonic()
        self.add_service("web")
        eventually(lambda: self.condition("web")["status"] == "True", "it is ready", deadline_s=90)
        print(f"ready after {time.monotonic() - began:.0f} s")
        self.assertGreater(metric(controller, 'watch_failures_total{kind="Service"}'), 0)

    @long_tier
    def test_services_keep_their_addresses_when_the_managers_return_from_an_old_backup(self):
        self.start_controller(resync_s=3600)
        kept, _ = self.served("kept"), self.served("deleted")
        self.lab.anantactl("cluster", "backup", self.directory / "backup")
        later = self.served("later")
        self.api.delete("services", "deleted")
        self.wait_gone("deleted")
        before = self.api.list("services")
        self.lab.kill(NODE)
        shutil.rmtree(json.loads(pathlib.Path(self.lab.directory, NODE, "manager.json").read_text(encoding="utf-8"))["data_dir"])
        self.lab.start(NODE)
        self.add_service("a-new-one")
        eventually(lambda: self.condition("a-new-one")["reason"] == "NoAccess", "the controller meets the empty managers")
        self.lab.anantactl("cluster", "restore", self.directory / "backup")
        new = self.wait_ready("a-new-one")
        eventually(lambda: sorted(self.documents()) == sorted([kept, later, new]), "the VIPs match the Services")
        self.assertEqual(self.api.list("services")[1:], before)

    @long_tier
    def test_services_come_and_go_while_the_managers_change_their_leader(self):
        self.lab = Labs.make("3", managers=3, muxes=0, servers=1, hosts=0, vms=0, mtu=1500)
        self.addCleanup(self.lab.down)
        self.lab.up("--driver", "auto", "--big-mib", 1)
        give_nodes(self.lab, "prod", ["server1"])
        self.cluster = Cluster(self.lab, "prod")
        self.addCleanup(self.cluster.down)
        self.api = self.cluster.up().api
        self.namespace = self.api.namespace
        self.api.create("nodes", {"metadata": {"name": "server1"}, "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.201"}]}})
        self.lab.anantactl("pool", "create", "public", *POOL, "--tenants", "prod")
        self.start_controller(managers=[one["api"] for one in self.lab.replicas()])
        wanted = {}
        for turn in range(2):
            leader, names = eventually(self.lab.leader, "a manager leads"), [f"web{turn}-{i}" for i in range(10)]
            for name in names:
                self.add_service(name)
            self.api.delete("services", names.pop(0))
            self.lab.kill(leader)
            killed = time.monotonic()
            eventually(lambda: self.lab.leader() not in (None, leader), "another one leads")
            elected = time.monotonic()
            wanted |= {name: self.addresses(name)[0] for name in names}
            print(f"the election took {elected - killed:.1f} s, and the Services {time.monotonic() - elected:.1f} s more")
            self.lab.start(leader)
        eventually(lambda: {vip["name"].split("/")[2]: address for address, vip in self.documents().items()} == wanted, "the VIPs match the Services")
