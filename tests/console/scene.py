"""A small site with traffic, and the way to run a browser's script against it."""

import functools
import json
import os
import pathlib
import subprocess

from api.case import caller_of, gateway_of
from harness import TOOLS, dip, document, endpoint

HERE = pathlib.Path(__file__).resolve().parent
PROBE = {"type": "http", "interval_ms": 500, "up": 1, "down": 2, "timeout_ms": 500}


def named(vip, name, tenant, *endpoints, **more):
    return {**document(vip, *endpoints, tenant=tenant), "name": name, **more}


def populate(lab, is_broken=True):
    """In a broken site, the second version of `checkout` has a port on which nothing listens."""
    def checkout(port):
        return named("203.0.113.11", "checkout", "shop", {**endpoint(["vm1-1", "vm2-1"], dip_port=port), "probe": PROBE}, when_all_down="refuse")

    for vip in (
        named("203.0.113.10", "storefront", "shop", endpoint({"vm1-1": 3, "vm2-1": 2, "vm3-1": 1}), endpoint(["vm1-1"], port=8000, name="admin"),
              labels={"env": "prod"}, snat={"dips": [dip("vm1-1"), dip("vm2-1")]}),
        checkout(8080),
        checkout(8081 if is_broken else 8080),
        named("2001:db8:5::12", "wiki6", "docs", endpoint(["vm1-2"], family=6)),
        named("203.0.113.12", "wiki", "docs", endpoint(["vm1-2", "vm2-2", "vm3-2"])),
    ):
        lab.apply(vip)
    lab.wait_announced("203.0.113.12")


def start_traffic(lab, rate):
    targets = [f"203.0.113.{n}:80" for n in (10, 11, 12)]
    lab.spawn("client1", "python3", f"{TOOLS}/visits.py", *targets, "--rate", rate, "--seconds", 600)


@functools.cache
def reader_of(lab):
    """A read-only token of the tenant `shop`, whose grant has all verbs."""
    return lab.ask("access", "create", "reader", "--role", "tenant", "--tenant", "shop", "--read-only")["token"]


def run_script(name, *arguments, lab=None, proxy=None):
    """Raises an AssertionError with the script's output if it fails."""
    environment = {**os.environ, "CONSOLE_LAB": "null"}
    if lab:
        front = proxy or gateway_of(lab)
        first, second = (lab.sign_in_link().replace(lab.gateway_url, front.url) for _ in range(2))
        tokens = {role: caller_of(lab, role, "shop" if role == "tenant" else "").token for role in ("operator", "viewer", "tenant", "placer")}
        tokens["reader"] = reader_of(lab)
        environment["CONSOLE_LAB"] = json.dumps({"name": lab.prefix, "url": front.url, "link": first, "secondLink": second, "tokens": tokens})
        if front.certificate:
            environment["NODE_EXTRA_CA_CERTS"] = front.certificate
    done = subprocess.run(["node", HERE / name, *arguments], env=environment, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=600, check=False)
    assert done.returncode == 0, done.stdout
    return done.stdout
