"""The secrets that a release has printed keep their rights, and revoked ones stay refused.

tokens/ in data.tar.xz has a manager's log, the cluster's authority, and secrets.json. Tokens expire, so all programs run with their clocks set
back to the day of the release.
"""

import contextlib
import http.client
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import time

import data
import managers
import site_files

GATEWAY = "127.0.0.1:8443"
CENTURY = "36500"  # days
ACCESS = {"operator": [], "viewer": [], "placer": [], "tenant": ["--tenant", "shop"]}  # a token of each role


def call(token, method, path, body=None):
    """(status, JSON)"""
    with contextlib.closing(http.client.HTTPConnection(GATEWAY, timeout=managers.DEADLINE_S)) as connection:
        connection.request(method, path, body and json.dumps(body), {"Authorization": f"Bearer {token}", "Content-Type": "application/json"})
        answer = connection.getresponse()
        return answer.status, json.loads(answer.read()) if path.startswith("/v1/") else None


def is_ready():
    with contextlib.suppress(ConnectionRefusedError):
        return call("", "GET", "/readyz")[0] == 200
    return False


@contextlib.contextmanager
def gateway_of(cluster):
    config = pathlib.Path(cluster.directory, "gateway.json")
    config.write_text(json.dumps({"managers": cluster.environment["ANANTA_MANAGERS"].split(","), "tls": f"{cluster.authority}/gateway-gw1", "plain": True,
                                  "listen": GATEWAY, "limits": {"managers_ms": 60000}}), encoding="utf-8")
    with subprocess.Popen([f"{cluster.binaries}/ananta-gateway", "--config", config], env={**os.environ, **cluster.clock}, stderr=subprocess.DEVNULL) as child:
        try:
            deadline = time.monotonic() + managers.DEADLINE_S
            while not is_ready():
                assert child.poll() is None and time.monotonic() < deadline, "the gateway does not become ready"
                time.sleep(managers.POLL_S)
            yield
        finally:
            child.kill()


def join(cluster, token):
    return site_files.dry_run(cluster.binaries, ["--timeout", str(managers.DEADLINE_S), "join", f"{managers.ADDRESSES[1]}:{managers.API_PORT}",
                                                 "--name", "late", "--interface", site_files.INTERFACE, "--token", token], client=cluster.client,
                              variables=cluster.clock)


def use_secret(cluster, secret):
    """That of `kubernetes add`, as the pods of the agent and of the controller do. Yields the outcomes."""
    site_files.make_interface()
    directory = pathlib.Path(cluster.directory, "secret")
    directory.mkdir()
    for key, value in secret.items():
        (directory / key).write_text(value, encoding="utf-8")
    yield cluster.run("kubernetes", "join", str(directory), f"{cluster.directory}/node", f"{cluster.directory}/run", "--name", "node1",
                      "--address", site_files.ADDRESS)
    config = pathlib.Path(cluster.directory, "kubernetes.json")
    config.write_text(json.dumps({"join": str(directory)}), encoding="utf-8")
    yield subprocess.run([f"{cluster.binaries}/ananta-kubernetes", "--config", config, "--check-config"], env={**os.environ, **cluster.clock},
                         capture_output=True, text=True, check=False)


def problems_of(cluster, secrets):
    with gateway_of(cluster):
        for token, who in secrets["access"].items():
            status, answer = call(token, "GET", "/v1/session")
            if (status, answer.get("who")) != (200 if who else 401, who):
                yield f"the access token of {who or 'nobody, which was revoked,'} gets {status}: {answer}"
    for token, code in secrets["join"].items():
        done = join(cluster, token)
        if done.returncode != code:
            yield f"join --dry-run: exit code {done.returncode}, and was {code}: {done.stderr.strip()}"
    for done in use_secret(cluster, secrets["kubernetes"]):
        if done.returncode != 0:
            yield f"the Secret of `kubernetes add`: exit code {done.returncode}: {done.stderr.strip()}"


def problems(binaries, release):
    managers.make_network()
    with data.unpacked(release) as directory, tempfile.TemporaryDirectory() as scratch:
        stored = f"{directory}/tokens"
        if os.path.exists(stored):  # since 0.3.0
            secrets = json.loads(pathlib.Path(stored, "secrets.json").read_text(encoding="utf-8"))
            cluster = managers.Managers(binaries, scratch, f"{stored}/log", f"{stored}/authority")
            cluster.set_clock(secrets["time"])
            with cluster:
                yield from problems_of(cluster, secrets)


def make_authority(binaries, directory):
    """Its certificates are valid by the real clock, too, as long as anybody runs this."""
    identities = ("operator/check", *(f"manager/{number}" for number in managers.ADDRESSES))
    for words in (["init", directory], ["delegate", "--authority", directory], *(["issue", identity, "--authority", directory] for identity in identities),
                  ["issue", "gateway/gw1", "--authority", directory, "--address", "127.0.0.1"]):
        subprocess.run([f"{binaries}/anantactl", "pki", *words, "--days", CENTURY], check=True, capture_output=True)


def make_secrets(cluster):
    """Each access token with its identity, or None if it is revoked, and each join token with the exit code of a dry run."""
    for line in ("grant set tenant/shop --vip-prefixes 203.0.113.0/28", "pool create default 203.0.113.128/27"):
        cluster.anantactl(*line.split())
    made = [cluster.ask("access", "create", role, "--role", role, *options) for role, options in ACCESS.items()]
    with gateway_of(cluster):
        made.append(call(made[0]["token"], "POST", "/v1/tokens", {"name": "child", "role": "viewer"})[1])
    revoked = cluster.ask("access", "create", "former")["token"]
    joining, revoked_joining = (cluster.ask("token", "create", "--roles", "mux,agent", "--ttl", "30d")["token"] for _ in range(2))
    of_hosts = cluster.ask("token", "create", "--roles", "agent", "--prefixes", "10.1.0.0/16", "--ttl", "30d")["token"]
    cluster.anantactl("access", "revoke", revoked)
    cluster.anantactl("token", "revoke", revoked_joining)
    return {"access": {**{token["token"]: token["who"] for token in made}, revoked: None}, "join": {joining: 4, of_hosts: 4, revoked_joining: 1},
            "kubernetes": cluster.ask("kubernetes", "add", "prod", "--prefixes", "192.0.2.0/24")["stringData"]}


def write(binaries, directory):
    os.mkdir(directory)
    make_authority(binaries, f"{directory}/authority")
    with tempfile.TemporaryDirectory() as scratch:
        with managers.Managers(binaries, scratch, None, f"{directory}/authority") as cluster:
            secrets = make_secrets(cluster)
        shutil.copytree(f"{scratch}/data1", f"{directory}/log")
    pathlib.Path(directory, "secrets.json").write_text(json.dumps({**secrets, "time": int(time.time()) + 1}, indent=1), encoding="utf-8")
