"""Kills the controller at random moments while Services come and go and requests fail.

The pool reuses addresses at once, so a VIP that is deleted by mistake loses its address. The judges are every version of every Service, and the
managers' audit record.
"""

import collections
import concurrent.futures
import contextlib
import http.client
import json
import os
import random
import threading
import time

from classes import long_tier
from harness import eventually
from kubernetes.case import KubernetesTest
from kubernetes.programs import inside
from kubernetes.proxies import ApiProxy

FAULTS = [409, 410, 429, 500, 503, "drop", "lose", "lose", "cut"]
LAST = "last"  # this Service ends the watch


def addresses_of(service):
    return {ingress["ip"] for ingress in service["status"]["loadBalancer"].get("ingress", [])}


def judge(events):
    """Returns the Services that lost an address, and the addresses that two Services had at once."""
    held, changed, twice = {}, set(), set()
    for event in events:
        service = event["object"]
        name = service["metadata"]["name"]
        before = held.pop(name, set())
        if event["type"] == "DELETED" or "deletionTimestamp" in service["metadata"] or service["spec"]["type"] != "LoadBalancer":
            continue
        twice |= addresses_of(service) & set().union(*held.values())
        held[name] = addresses_of(service)
        if not before <= held[name]:
            changed.add(name)
    return changed, twice


class Kills(KubernetesTest):
    def setUp(self):
        super().setUp()
        seed = int(os.environ["ANANTA_TEST_SEED"])
        self.dice, self.proxy_dice = random.Random(seed), random.Random(seed + 1)
        self.wanted = {}  # name: the number of its addresses
        self.n_services = self.n_faults = 0
        self.writes = threading.Semaphore(0)
        self.lab.anantactl("pool", "set", "public", "--rest", "0")
        self.add_pod("a", self.add_node("server1", proxy=None), runs=False)

    def watch(self, version):
        events = []
        with inside(self.api.network), contextlib.closing(http.client.HTTPSConnection(self.api.endpoint, context=self.api.trust)) as connection:
            connection.request("GET", self.api.path("services", watch=1, resourceVersion=version), headers={"Authorization": f"Bearer {self.api.token}"})
            for event in map(json.loads, connection.getresponse()):
                if event["object"]["metadata"]["name"] == LAST:
                    return events
                events.append(event)
        raise AssertionError("the watch ended early")

    def fault(self, method, path):
        if method == "PATCH":
            self.writes.release()
        if self.proxy_dice.random() > (0.2 if method == "PATCH" else 0.03):
            return None
        self.n_faults += 1
        return self.proxy_dice.choice(FAULTS)

    def add_some_service(self):
        self.n_services += 1
        name = f"web{self.n_services}"
        self.wanted[name] = self.dice.choice((1, 1, 2))
        self.add_service(name, ipFamilyPolicy="SingleStack" if self.wanted[name] == 1 else "RequireDualStack")

    def change_some_service(self):
        name = self.dice.choice(list(self.wanted))
        if len(self.wanted) < self.dice.randrange(5, 20):
            self.api.patch("services", name, {"spec": {"ports": [{"name": "web", "port": self.dice.randrange(1, 1000)}]}})
            return
        del self.wanted[name]
        if self.dice.random() < 0.7:
            self.api.delete("services", name)
        else:
            self.api.patch("services", name, {"spec": {"type": "ClusterIP"}})

    def kill_at_random(self, controller):
        """Most kills follow a write closely, so they hit the work on a machine of any speed."""
        self.change_some_service()
        self.add_some_service()
        if self.dice.random() < 0.85:
            self.assertTrue(self.writes.acquire(timeout=60), "the controller writes nothing")
        time.sleep(self.dice.expovariate(1 / 0.02))
        self.assertTrue(controller.runs(), "the controller ended by itself")
        controller.kill()
        self.writes = threading.Semaphore(0)
        controller.start()

    def settled(self):
        """Returns each published address with the name of its VIP."""
        services = {one["metadata"]["name"]: one for one in self.api.list("services") if one["metadata"].get("finalizers") or addresses_of(one)}
        self.assertEqual({name: len(addresses_of(one)) for name, one in services.items()}, self.wanted)
        return {(address, f"prod/{self.namespace}/{name}") for name, one in services.items() for address in addresses_of(one)}

    def count_creations(self):
        records = self.lab.ask("audit", "--who", "tenant/prod")
        created = (record["after"] for record in records if record["what"] == "vip-created")
        return collections.Counter((vip["name"], ":" in vip["vip"]) for vip in created if f"/{self.namespace}/" in vip.get("name", ""))

    def survive(self, n_kills):
        proxy = ApiProxy(self)
        proxy.fault = self.fault
        controller = self.start_controller(wait=False, kubeconfig=proxy.kubeconfig)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            events = threads.submit(self.watch, self.api.get("services", "")["metadata"]["resourceVersion"])
            try:
                for _ in range(10):
                    self.add_some_service()
                for _ in range(n_kills):
                    self.kill_at_random(controller)
                proxy.fault = lambda method, path: None
                published = eventually(self.settled, "all Services are settled")
                controller.wait_until(lambda: controller.metrics()["ananta_kubernetes_in_sync"], "is in sync")
            finally:
                self.add_service(LAST, type="ClusterIP", loadBalancerClass=None)
        changed, twice = judge(events.result())
        creations = self.count_creations()
        changed |= {name for (name, _), n in creations.items() if n > 1}
        vips = {(vip["vip"], vip["name"]) for vip in self.vips()}
        print(f"{n_kills} kills, {self.n_faults} API faults, {self.n_services} Services, {len(creations)} VIPs created, {len(creations) - len(vips)} deleted: "
              f"{len(changed)} addresses changed, {len(twice)} given twice, {len(vips - published)} leaked")
        self.assertEqual((changed, twice, vips), (set(), set(), published))
        self.assertGreaterEqual(len(creations), len(vips))

    def test_10_kills_change_double_and_leak_no_address(self):
        self.survive(10)

    @long_tier
    def test_100_kills_change_double_and_leak_no_address(self):
        self.survive(100)
