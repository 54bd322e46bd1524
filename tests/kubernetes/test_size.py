"""Reports what 5,000 Services on 500 nodes cost the controller and the manager.

The nodes are VMs on hosts whose agents never connect, so every Service ends up with the alarm NodesDown. That is the most that the
controller ever has to read from the managers. Making the objects takes minutes: ANANTA_SIZE_CACHE may name a directory that keeps them.
"""

import concurrent.futures
import os
import pathlib
import re
import shutil
import time

from classes import long_tier
from harness import eventually
from kubernetes.case import KubernetesTest
from kubernetes.cluster import ACCOUNT

SERVICES, FEW, NODES, HOSTS = 5000, 50, 500, 20
CHANGES = 200
MOST_MB = 150


def in_parallel(function, n):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(function, range(n)))


def node_address(i):
    return f"10.2.{i // 250}.{i % 250 + 1}"


def pods(i, n):
    return [{"addresses": [f"10.{100 + k}.{i // 250}.{i % 250 + 1}"], "nodeName": f"n{(7 * i + k) % NODES}",
             "conditions": {"ready": True, "serving": True, "terminating": False}} for k in range(n)]


def cpu_s(pid):
    return sum(int(path.read_text().split()[0]) for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


def peak_mb(pid):
    return int(re.findall(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[0]) * 1024 / 1e6


def read(controller, name):
    return controller.metrics()[f"ananta_kubernetes_{name}"]


class Size(KubernetesTest):
    spoils_site = True

    def add_dips(self):
        self.lab.anantactl("pool", "create", "large", "198.18.0.0/19", "--tenants", "prod")
        in_parallel(lambda i: self.lab.anantactl("host", "set", f"h{i}", "--address", f"10.3.0.{i + 1}"), HOSTS)
        in_parallel(lambda i: self.lab.anantactl("host", "attach", f"h{i % HOSTS}", "--name", f"n{i}", "--interface", f"n{i}", "--dip", node_address(i),
                                                 "--tenant", "prod"), NODES)

    def add_bare_node(self, i):
        self.api.create("nodes", {"metadata": {"name": f"n{i}"}, "status": {
            "addresses": [{"type": "InternalIP", "address": node_address(i)}], "conditions": [{"type": "Ready", "status": "True"}]}})

    def add_service_with_pods(self, i):
        self.add_service(f"s{i}", externalTrafficPolicy="Cluster" if i % 2 else "Local", selector=None)
        self.api.create("endpointslices", {"metadata": {"name": f"s{i}", "labels": {"kubernetes.io/service-name": f"s{i}"}},
                                           "addressType": "IPv4", "ports": [{"name": "web", "port": 7000}], "endpoints": pods(i, 3)})

    def copy_database(self, source, target):
        self.cluster.apiserver.kill()
        self.cluster.etcd.stop()
        shutil.rmtree(target, ignore_errors=True)
        shutil.copytree(source, target)
        self.cluster.etcd.start()
        self.cluster.apiserver.start()
        self.cluster.wait_ready()
        self.cluster.controller_token = self.cluster.token(ACCOUNT)

    def grow(self):
        database, cache = f"{self.cluster.directory}/etcd", os.environ.get("ANANTA_SIZE_CACHE")
        if cache and os.path.exists(f"{cache}/etcd"):
            self.copy_database(f"{cache}/etcd", database)
            return
        in_parallel(lambda i: self.add_service_with_pods(FEW + i), SERVICES - FEW)
        if cache:
            self.copy_database(database, f"{cache}/etcd")

    def is_settled(self, controller, n_services):
        if not read(controller, "in_sync") or read(controller, "services_ready") > 0:
            return False
        statuses = [service["status"] for service in self.api.list("services") if service["status"]["loadBalancer"].get("ingress")]
        return [status["conditions"][0]["reason"] for status in statuses] == ["NodesDown"] * n_services

    def start_until_in_sync(self, what, n_services):
        pids = {"manager": self.manager_pid(), "API server": self.cluster.apiserver.pid, "etcd": self.cluster.etcd.pid}
        before = {name: cpu_s(pid) for name, pid in pids.items()}
        began = time.monotonic()
        controller = self.start_controller(pool="large", rebuilt=True, resync_s=3600)  # a cached database has another UID
        eventually(lambda: read(controller, "vips") == n_services, "all VIPs exist", 900)
        vips_s = time.monotonic() - began
        eventually(lambda: self.is_settled(controller, n_services), "all Services have their address and their alarm", 900)
        print(f"{what}: all VIPs after {vips_s:.1f} s, in sync after {time.monotonic() - began:.1f} s; {read(controller, 'commands_total'):.0f} commands, "
              f"{read(controller, 'service_writes_total'):.0f} writes; controller {peak_mb(controller.pid):.0f} MB, manager {peak_mb(pids['manager']):.0f} MB")
        print(f"  CPU: controller {cpu_s(controller.pid):.1f} s, " + ", ".join(f"{name} {cpu_s(pid) - before[name]:.1f} s" for name, pid in pids.items()))
        self.assertLessEqual(peak_mb(controller.pid), MOST_MB)
        return controller

    def manager_pid(self):
        pids = self.lab.exec("mgr1", "ip", "netns", "pids", f"{self.lab.prefix}-mgr1").stdout.split()
        return next(pid for pid in pids if os.path.realpath(f"/proc/{pid}/exe").endswith("/ananta-manager"))

    def change_pods(self, controller):
        """Returns the microseconds of CPU that a change costs the controller and the manager. Each change is applied before the next."""
        eventually(lambda: read(controller, "manager_lists_total") >= 2, "the new leader has repeated its list, which is no cost of a change")
        pids = controller.pid, self.manager_pid()
        n_applied = read(controller, "vips_applied_total")
        before = list(map(cpu_s, pids))
        for k in range(CHANGES):
            i, n_pods = 2 * k % FEW, 4 - 2 * k // FEW % 2
            self.api.patch("endpointslices", f"s{i}", {"endpoints": pods(i, n_pods)})
            eventually(lambda: len(self.vip(f"prod/default/s{i}")["endpoints"][0]["dips"]) == n_pods, "the VIP follows its pods")
        costs = [(cpu_s(pid) - earlier) * 1e6 / CHANGES for pid, earlier in zip(pids, before)]
        eventually(lambda: read(controller, "vips_applied_total") == n_applied + CHANGES, "each change has cost one document")
        return costs

    @long_tier
    def test_a_restart_among_5000_services_writes_nothing(self):
        self.namespace = self.api.namespace = "default"
        self.cluster.controller_manager.kill()
        self.add_dips()
        in_parallel(self.add_bare_node, NODES)
        in_parallel(self.add_service_with_pods, FEW)
        controller = self.start_until_in_sync(f"{FEW} Services", FEW)
        few = self.change_pods(controller)
        controller.stop()

        self.grow()
        self.start_until_in_sync(f"{SERVICES - FEW} more Services without VIPs", SERVICES).stop()
        controller = self.start_until_in_sync("restart", SERVICES)
        self.assertEqual([read(controller, name) for name in ("commands_total", "service_writes_total", "events_total")], [0, 0, 0])
        for name, small, large in zip(("controller", "manager, with the test's queries"), few, self.change_pods(controller)):
            print(f"a pod's change, {name}: {small:.0f} us among {FEW} Services, {large:.0f} us among {SERVICES}: {large / small:.2f} times")
