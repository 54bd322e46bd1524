"""The part of the comparison that needs a host: a real agent, libvirt's hook, a drain, and `join`.

The agent's reports reach the manager at times of their own, so versions differ. Each step therefore compares only what a script would look at.
"""

import json
import os
import pathlib
import re
import subprocess
import sys

import domains
import releases
import site_files
from behaviour.cluster import API, Command, wait_until
from behaviour.differences import Comparison
from behaviour.episode import OPERATOR, command_of
from setns import inside

FOUNDATION = """\
settings set health.host_gone_ms=3600000
host set host1 --prefixes 10.1.1.0/24 --tenants shop
apply -f - --take-over""".splitlines()
# What a script may do next with a domain. "rename" gives its address to a new domain.
NEXT_STEPS = {"defined": ("start", "start", "start", "undefine", "detach"), "running": ("dip set", "dip set", "shutdown"),
              "undefined": ("define", "define", "rename", "detach")}
STATE_AFTER = {"define": "defined", "rename": "defined", "shutdown": "defined", "start": "running", "undefine": "undefined"}
# These lives are always compared, and random ones follow.
LIVES = (("define", "start", "dip set", "shutdown", "undefine", "define", "start"), ("define", "start", "shutdown", "undefine", "detach"),
         ("define", "start", "dip set", "shutdown", "undefine", "rename", "start"))
N_RANDOM_LIVES, N_STEPS = 3, 8


def random_life(chance):
    life, state = ["define"], "defined"
    while len(life) < N_STEPS:
        life.append(chance.choice(NEXT_STEPS[state]))
        state = STATE_AFTER.get(life[-1], state)
    return life


def ask(cluster, line):
    return cluster.run(command_of(line))


class Domain:
    """A libvirt domain on host1, and the hook of the cluster's own version."""

    def __init__(self, cluster, number):
        self.cluster = cluster
        self.name, self.dip = f"vm{number}", f"10.1.1.{100 + number}"
        self.xml = domains.domain(self.dip, f"02:00:00:00:00:{number:02x}", f"vnet{number}")
        self.definitions = cluster.directory / "qemu"
        self.definitions.mkdir(exist_ok=True)
        checkout = pathlib.Path(cluster.binaries).parents[2]
        self.hook = next(path for root in (checkout, releases.REPOSITORY) if (path := pathlib.Path(root, "deploy/libvirt/hook")).exists())

    def run_hook(self, *words):
        directory = self.cluster.directory
        environment = {"PATH": f"{self.cluster.binaries}:{os.environ['PATH']}", "ANANTA_AGENT_SOCKET": f"{directory}/agent.sock",
                       "ANANTA_LIBVIRT_DIR": f"{directory}/libvirt", "ANANTA_LIBVIRT_DEFINITIONS": str(self.definitions)}
        return subprocess.run([sys.executable, self.hook, *words], input=self.xml, env=environment, capture_output=True, text=True, check=False).returncode

    def take(self, step):
        """Returns the exit code."""
        if step == "rename":
            self.name += "b"
        definition = self.definitions / f"{self.name}.xml"
        if step in ("define", "rename"):
            definition.write_text(self.xml, encoding="utf-8")
        elif step == "undefine":
            definition.unlink()
            self.run_hook("--sweep")  # the package's unit does this. The hook of 0.3.0 has no sweep
        elif step in ("start", "shutdown"):
            return self.run_hook(self.name, "prepare" if step == "start" else "release", "begin", "-")
        else:
            line = f"dip set {self.dip} --tenant shop --groups front" if step == "dip set" else f"host detach host1 --dip {self.dip}"
            return ask(self.cluster, line).code
        return 0

    def look_after(self, step):
        code, shown = self.take(step), ask(self.cluster, f"dip show {self.dip}").json or {}
        return {"exit code": code, "stopped": shown.get("state") == "stopped", **{key: shown.get(key) for key in ("vm", "tenant", "groups")}}


def look_at_host(cluster):
    """The states in which a script finds host1, when its agent has answered each question."""
    seen = {}

    def has_answered():
        metrics = cluster.run(Command("", OPERATOR, ["metrics"])).text
        seen.update(show=ask(cluster, "host show host1").json["state"], status=ask(cluster, "status").json["hosts"]["states"],
                    metric=re.findall(r'ananta_host_state\{host="host1",state="(\w+)"', metrics))
        return "unreachable" not in json.dumps(seen)

    wait_until(has_answered, "the agent answers")
    return seen


def plan_of_join(cluster):
    token = ask(cluster, "token create").json["token"]
    with inside(cluster.network):
        done = site_files.dry_run(cluster.binaries, ["join", API, "--token", token, "--name", "server2", "--interface", site_files.INTERFACE])
    assert done.returncode == 4, f"join --dry-run: {done.stderr}"
    return {key: value for key, value in json.loads(done.stdout).items() if key in ("name", "roles", "interface", "address")}


def differences(episode, chance):
    """Yields them as text. A life ends at its first difference, since the later ones would follow from it."""
    def compare(name, look):
        return list(Comparison(name, False).of_values(*episode.in_both(look), "json"))

    episode.in_both(lambda cluster: (cluster.wait_until_ready(), cluster.start_agent()))
    for line in FOUNDATION:
        for outcome in episode.in_both(lambda cluster, line=line: ask(cluster, line)):
            assert outcome.code == 0, f"anantactl {line}: {outcome.stderr}"
    yield from compare("join", plan_of_join)
    for step in ("drain", "undrain"):
        yield from compare(f"host {step}", lambda cluster, step=step: {"exit code": ask(cluster, f"host {step} host1").code, **look_at_host(cluster)})
    for number, life in enumerate([*LIVES, *(random_life(chance) for _ in range(N_RANDOM_LIVES))]):
        pair = {cluster: Domain(cluster, number) for cluster in episode.clusters}
        for i, step in enumerate(life, 1):
            found = compare(f"a domain after {', '.join(life[:i])}", lambda cluster, step=step, pair=pair: pair[cluster].look_after(step))
            yield from found
            if found:
                break
