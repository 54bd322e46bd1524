"""The controller as a program: replicas, outages, other writers, and other clusters."""

import json
import pathlib
import re
import signal
import time

from classes import long_tier
from harness import REPOSITORY, eventually
from kubernetes.case import KubernetesTest, give_nodes
from kubernetes.cluster import NODE, Cluster
from kubernetes.proxies import ApiProxy, ManagerProxy

SHORT_LEASE = {"duration_s": 3}


def metric(controller, name):
    return controller.metrics()[f"ananta_kubernetes_{name}"]


def wait_metric(controller, name, value=1):
    controller.wait_until(lambda: metric(controller, name) == value, f"has {name} at {value}")


def is_list(path, kind):
    return f"/{kind}?" in path and "watch=" not in path


class ControllerTest(KubernetesTest):
    def setUp(self):
        super().setUp()
        self.add_pod("a", self.add_node("server1", proxy=None), runs=False)

    def served(self, name, **more):
        """Adds a Service, and returns its address."""
        self.add_service(name, **more)
        return self.wait_ready(name)

    def wait_ready(self, name):
        eventually(lambda: self.condition(name)["status"] == "True", f"{name} is ready")
        return self.addresses(name)[0]

    def wait_message(self, name, text):
        eventually(lambda: self.assertIn(text, self.condition(name)["message"]) or True, f"{name} has the message")

    def wait_gone(self, name):
        eventually(lambda: self.api.find("services", name) is None, f"{name} is gone")

    def documents(self):
        return {vip["vip"]: vip for vip in json.loads(self.lab.anantactl("export").stdout)["vips"]}

    def overwrite(self, document, **fields):
        self.lab.anantactl("vip", "apply", "--take-over", "-f", "-", stdin=json.dumps({**document, **fields}))


@long_tier
class PrivateNetwork(KubernetesTest):
    spoils_site = True

    def test_nodes_that_report_private_addresses_become_members_of_the_vip(self):
        lab = self.lab
        lab.apply_settings(networks={"prefixes": ["198.18.0.0/15"]})
        lab.configure("host1", "agent", proxy_arp=True)
        self.add_service("web")
        self.api.create("nodes", {"metadata": {"name": "member"}, "status": {"addresses": [{"type": "InternalIP", "address": "192.168.7.9"}],
                                                                             "conditions": [{"type": "Ready", "status": "True"}]}})
        controller = self.start_controller(network="nodes", wait=False)
        controller.wait_until(lambda: "tenant prod has no network nodes" in controller.log(), "says that the network is missing")
        for network in ("other", "nodes"):  # the same address in another network must not count
            lab.create_network(network, "prod", ["192.168.7.0/24"])
            eventually(lambda: lab.anantactl("vm", "start", f"in-{network}", "host1", "--network", network, "--tenant", "prod", "--address", "192.168.7.9",
                                             "--interface", f"tap-{network}"), "routes follow the VMs of host1")
        document = lab.ask("vip", "show", self.addresses("web")[0])
        self.assertEqual((document["in"], [row["dip"] for row in document["endpoints"][0]["dips"]]), ("nodes", ["192.168.7.9"]))


class Writes(ControllerTest):
    def test_the_finalizers_and_conditions_of_others_stay_and_kubectl_shows_the_event(self):
        other = {"type": "example.com/Checked", "status": "True", "reason": "Checked", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"}
        self.add_service("web")
        self.api.patch("services", "web/status", {"metadata": {"finalizers": ["example.com/keep"]}, "status": {"conditions": [other]}})
        controller = self.start_controller()
        address = self.wait_ready("web")
        eventually(lambda: self.events("web"), "the Event is there")
        self.assertRegex(self.cluster.kubectl("describe", "service", "web", "-n", self.namespace).stdout, rf"Normal .* \d+s +ananta-kubernetes .*{address}")
        self.api.delete("services", "web")
        eventually(lambda: self.api.get("services", "web")["metadata"]["finalizers"] == ["example.com/keep"], "only the other finalizer is left")
        self.assertEqual(self.api.get("services", "web")["status"], {"loadBalancer": {}, "conditions": [other]})
        self.assertEqual(self.vips(), [])
        rules = pathlib.Path(REPOSITORY, "deploy/prometheus/kubernetes.rules.yml").read_text(encoding="utf-8")
        self.assertLessEqual(set(re.findall(r"ananta_\w+", rules)), {name.partition("{")[0] for name in controller.metrics()})
        self.assertEqual(controller.stop(), 0)

    def test_vips_that_somebody_changes_or_deletes_are_restored(self):
        self.start_controller(resync_s=1)
        changed, deleted = self.served("changed"), self.served("deleted")
        before = self.documents()
        self.overwrite(before[changed], endpoints=[{**before[changed]["endpoints"][0], "port": 81, "as_is": False}])
        self.lab.anantactl("vip", "delete", deleted)
        eventually(lambda: self.documents() == before, "both are restored")

    def test_a_deletion_that_arrives_late_spares_the_next_owner_on_a_busy_site(self):
        proxy = ManagerProxy(self)
        controller = self.start_controller(managers=[proxy.endpoint])
        for name, overtaken_attempt in (("first", 1), ("second", 2), ("never", None)):
            address = self.served(name)
            wait_metric(controller, "in_sync")
            document, n_commands, seen = self.documents()[address], metric(controller, "commands_total"), {0}

            def disturb():
                attempt = metric(controller, "commands_total") - n_commands
                if attempt in seen:
                    return
                seen.add(attempt)
                if overtaken_attempt and attempt < overtaken_attempt:  # only a change of this very VIP makes it try again
                    self.overwrite(document, labels={**document["labels"], "touched": "yes"})
                else:
                    self.overwrite(document, owner="ci", name=f"{name}{attempt:.0f}", vip=address if overtaken_attempt else "203.0.113.99")

            proxy.before_send = disturb
            self.api.delete("services", name)
            self.wait_gone(name)
            proxy.before_send = lambda: None
            self.assertEqual(self.documents().get(address, {}).get("owner"), "ci" if overtaken_attempt else None)

    @long_tier
    def test_a_node_is_used_once_it_belongs_to_the_tenant(self):
        self.addCleanup(give_nodes, self.lab, "prod", ["server2"])
        give_nodes(self.lab, "other", ["server2"])
        node = self.add_node("server2", proxy=None)
        controller = self.start_controller(resync_s=3600)
        self.add_service("web")
        address = self.addresses("web")[0]
        self.assertNotIn(node.address, json.dumps(self.documents()[address]))
        self.assertEqual(metric(controller, "unknown_nodes"), 1)
        controller.wait_until(lambda: metric(controller, "manager_lists_total") >= 2, "has looked for a predecessor's writes")
        give_nodes(self.lab, "prod", ["server2"])
        eventually(lambda: node.address in json.dumps(self.documents()[address]), "the VIP has the node")

    @long_tier
    def test_a_prefix_of_the_grant_gives_vms_but_no_machines(self):
        self.addCleanup(give_nodes, self.lab, "prod", ["server2", "vm1-1"])
        self.addCleanup(self.lab.anantactl, "grant", "set", "tenant/prod", "--prefixes", "")
        give_nodes(self.lab, "", ["server2", "vm1-1"])
        self.lab.anantactl("grant", "set", "tenant/prod", "--prefixes", "10.0.0.0/8")
        self.add_nodes("server2", "vm1-1", proxy=None)
        self.start_controller()
        self.add_service("web")
        address = self.addresses("web")[0]
        self.assertEqual([one["dip"] for one in self.documents()[address]["endpoints"][0]["dips"]], ["10.0.0.201", "10.1.1.11"])

    def test_an_address_is_published_only_when_a_mux_announces_it(self):
        self.lab.anantactl("pool", "create", "near", "10.0.0.150", "--tenants", "prod")
        self.start_controller()
        self.add_service("far", {"ananta.io/announce": "segment"})
        self.assertEqual(self.served("near", annotations={"ananta.io/announce": "segment", "ananta.io/pool": "near"}), "10.0.0.150")
        self.wait_message("far", "it lies in no mux's subnet")
        self.addresses("far", n=0)
        self.api.patch("services", "far", {"metadata": {"annotations": None}})
        self.wait_ready("far")

    @long_tier
    def test_a_frozen_node_holds_up_no_service(self):
        self.start_controller()
        self.lab.kill("server3", "STOP")
        began = time.monotonic()
        self.served("web")
        print(f"ready after {time.monotonic() - began:.1f} s")

    @long_tier
    def test_a_service_waits_while_all_muxes_are_down(self):
        self.start_controller()
        for mux in self.lab.ask("mux", "list"):
            self.lab.lab("kill", mux["name"], "TERM", "--program", "ananta-mux")
        eventually(lambda: {mux["state"] for mux in self.lab.ask("mux", "list")} == {"down"}, "the muxes are down")
        self.add_service("web")
        self.wait_message("web", "no mux announces it")
        self.addresses("web", n=0)
        self.lab.repair()
        self.wait_ready("web")


class Replicas(ControllerTest):
    def test_a_standby_whose_watches_lag_takes_over_and_writes_nothing(self):
        proxy = ApiProxy(self)
        proxy.fault = lambda method, path: "stall" if "watch=" in path else None
        leader = self.start_controller(lease={"duration_s": 3600})
        standby = self.start_controller(kubeconfig=proxy.kubeconfig)
        self.served("web")
        self.assertEqual([metric(one, "leader") for one in (leader, standby)], [1, 0])
        proxy.fault = lambda method, path: None
        self.assertEqual(leader.stop(), 0)
        wait_metric(standby, "in_sync")
        self.assertEqual([metric(standby, name) for name in ("vips", "commands_total", "service_writes_total")], [1, 0, 0])
        self.served("next")

    @long_tier
    def test_a_leader_that_wakes_after_its_lease_writes_nothing(self):
        old = self.start_controller(lease=SHORT_LEASE)
        wait_metric(old, "in_sync")
        old.process.send_signal(signal.SIGSTOP)
        self.start_controller()
        self.served("web")
        old.process.send_signal(signal.SIGCONT)
        old.wait_until(lambda: metric(old, "lease_lost_total") > 0, "notices")
        self.served("next")
        self.assertEqual([metric(old, name) for name in ("leader", "commands_total", "service_writes_total", "service_conflicts_total")], [0, 0, 0, 0])


class Outages(ControllerTest):
    def test_failed_lists_change_nothing(self):
        proxy = ApiProxy(self)
        controller = self.start_controller(kubeconfig=proxy.kubeconfig)
        self.served("web", externalTrafficPolicy="Local")
        before = self.documents()
        for plural, kind, fault in (("services", "Service", "cut"), ("endpointslices", "EndpointSlice", 500), ("nodes", "Node", 403)):
            controller.kill()
            proxy.fault = lambda method, path: fault if is_list(path, plural) else None
            controller.start()
            wait_metric(controller, "leader")
            controller.wait_until(lambda: metric(controller, f'list_failures_total{{kind="{kind}"}}') >= 2, "fails to list")
            self.assertEqual([controller.http(path)[0] for path in ("/healthz", "/readyz")], [200, 503])
            self.assertEqual(self.documents(), before)
        self.assertIn("nodes", controller.http("/readyz")[1])
        proxy.fault = lambda method, path: None
        wait_metric(controller, "in_sync")
        self.assertEqual(metric(controller, "commands_total"), 0)

    @long_tier
    def test_nothing_changes_while_the_api_server_is_down(self):
        controller = self.start_controller(lease=SHORT_LEASE)
        self.served("web")
        wait_metric(controller, "in_sync")
        n_commands = metric(controller, "commands_total")
        self.cluster.apiserver.kill()
        wait_metric(controller, "leader", 0)
        self.assertEqual([metric(controller, "api_up"), controller.http("/healthz")[0], controller.http("/readyz")[0]], [0, 200, 200])
        self.assertEqual(self.start_controller_until_logged("lease-failed").stop(), 0)
        self.cluster.apiserver.start()
        self.cluster.wait_ready()
        wait_metric(controller, "in_sync")
        self.assertEqual(metric(controller, "commands_total"), n_commands)
        self.add_service("next")
        self.addresses("next")

    def start_controller_until_logged(self, text, **fields):
        controller = self.start_controller(wait=False, **fields)
        controller.wait_until(lambda: text in controller.log(), f"logs {text}")
        return controller

    def test_services_wait_for_the_managers(self):
        controller = self.start_controller()
        kept, _ = self.served("kept"), self.served("deleted")
        self.lab.kill(NODE)
        wait_metric(controller, "managers_up", 0)
        self.api.delete("services", "deleted")
        self.add_service("new")
        self.assertEqual([controller.http("/healthz")[0], controller.stop()], [200, 0])
        controller.start().wait_ready()
        self.assertEqual([self.addresses("kept"), self.addresses("new", n=0)], [[kept], []])
        self.assertIsNotNone(self.api.find("services", "deleted"))
        self.lab.start(NODE)
        self.wait_gone("deleted")
        self.assertEqual({kept, self.wait_ready("new")}, set(self.documents()))

    def test_a_wrong_configuration_names_its_cause(self):
        self.start_controller_until_logged("grant lacks the tenant shop", tenant="shop")
        self.lab.anantactl("pki", "issue", "viewer/eve", "--authority", f"{self.lab.directory}/authority")
        for fields, code, text in (({"tls": f"{self.lab.directory}/authority/viewer-eve"}, 2, "needs a tenant's certificate"),
                                   ({"context": "other"}, 2, "other"), ({"listen": ":6443"}, 1, "address already in use")):
            controller = self.start_controller(wait=False, **fields)
            eventually(lambda: not controller.runs(), "it ends")
            self.assertIn(text, controller.log())
            self.assertEqual(controller.process.returncode, code)


class Clusters(ControllerTest):
    def test_the_vips_of_another_cluster_of_the_same_name_stay_unless_it_was_rebuilt(self):
        controller = self.start_controller()
        address = self.served("web")
        controller.stop()
        own = self.documents()[address]
        labels = {**own["labels"], "ananta.io/cluster-uid": "other"}
        self.overwrite(own, labels=labels)
        self.overwrite(own, labels=labels, name="prod/shop/web", vip="203.0.113.99")
        before = self.documents()
        controller.start().wait_until(lambda: "event=foreign-vips vips=2" in controller.log(), "warns")
        self.assertEqual(self.documents(), before)
        controller.stop()
        self.start_controller(rebuilt=True)
        eventually(lambda: self.documents()[address] == own, "the VIP is adopted")

    @long_tier
    def test_two_clusters_share_a_pool_and_a_controller_that_reaches_the_wrong_one_deletes_nothing(self):
        self.addCleanup(give_nodes, self.lab, "prod", ["server2"])
        give_nodes(self.lab, "stage", ["server2"])
        stage = Cluster(self.lab, "stage", number=1)
        self.addCleanup(stage.down)
        stage.up().add_namespace(self.namespace)
        stage.api.namespace = self.namespace
        self.add_nodes("server1", "server2", proxy=None, of=stage)
        self.lab.anantactl("pool", "set", "public", "--tenants", "prod,stage")
        proxy = ApiProxy(self)
        controller = self.start_controller(kubeconfig=proxy.kubeconfig)
        of_stage = self.start_controller(of=stage, lease={"name": "stage"})
        names = [f"web{i}" for i in range(10)]
        for name in names:
            for cluster in (self.cluster, stage):
                cluster.api.create("services", self.service_manifest(name))
        wanted = {self.addresses(name, of=cluster)[0]: (cluster.name, [dip])
                  for name in names for cluster, dip in ((self.cluster, "10.0.0.201"), (stage, "10.0.0.202"))}
        self.assertEqual(len(wanted), 20)
        self.assertEqual({address: (vip["tenant"], [one["dip"] for one in vip["endpoints"][0]["dips"]]) for address, vip in self.documents().items()}, wanted)

        before = {address: vip for address, vip in self.documents().items() if vip["tenant"] == "prod"}
        stage.api.delete("services")
        eventually(lambda: not stage.api.list("services"), "the Services of stage are gone")
        of_stage.stop()
        proxy.cluster = stage
        proxy.cut()
        eventually(lambda: not controller.runs(), "the controller ends")
        self.assertIn("now belongs to another cluster", controller.log())
        wait_metric(controller.start(), "in_sync")
        self.assertEqual(metric(controller, "foreign_vips"), 10)
        self.assertEqual(self.documents(), before)
