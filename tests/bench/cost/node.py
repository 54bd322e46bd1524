"""A machine of the testbed: its namespace, its link, and the threads that do its work."""

import json
import subprocess
from ipaddress import ip_address
from typing import Callable, ContextManager

import namespaces
import setns

from . import threads


class Namespace:
    def __init__(self, namespace: str) -> None:
        self.namespace = namespace

    def shell(self, script: str) -> str:
        return subprocess.run(namespaces.inside(self.namespace, "sh", "-e"), input=script, capture_output=True, text=True, check=True, timeout=300).stdout

    def entered(self) -> ContextManager[None]:
        return setns.inside(f"{namespaces.NETNS_DIR}/{self.namespace}")

    def describe_link(self, name: str) -> dict:
        return json.loads(self.shell(f"ip -j link show dev {name}"))[0]

    def receive_in_thread(self, link: str, policy: int) -> int:
        """A veth would receive in its sender's time. Returns the thread that does so instead."""
        self.shell(f"ethtool -K {link} gro on")
        name = f"napi/{link}"[:15]
        others = threads.named(name)
        self.shell(f"echo 1 > /sys/class/net/{link}/threaded")
        new = threads.named(name) - others
        if len(new) != 1:
            raise AssertionError(f"cannot tell which thread receives for {self.namespace}: is another benchmark starting?")
        thread = new.pop()
        threads.pin(thread, policy)
        return thread


class Node(Namespace):
    def __init__(self, prefix: str, name: str, address: str) -> None:
        super().__init__(f"{prefix}-{name}")
        link = self.describe_link("eth0")
        self.name = name
        self.address = ip_address(address)
        self.mac = bytes.fromhex(link["address"].replace(":", ""))
        self.link: int = link["ifindex"]
        self.port: int = link["link_index"]  # the cable's other end
        self.threads: list[int] = []  # the receiver and the server
        self.workers: list[int] = []  # of the mux and the agent
        self.idle_load = 0.0  # of the workers, in CPUs
        self.switch_ns: Callable[[], int] = lambda: 0

    def busy_ns(self) -> int:
        """Without the workers."""
        return threads.run_ns(self.threads) - self.switch_ns()
