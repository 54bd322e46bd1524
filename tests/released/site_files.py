"""The files that `init` and `join` of a release wrote into /etc/ananta, without the keys: site/ has a directory for each machine."""

import glob
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import documents

INTERFACE, ADDRESS = "eth0", "192.0.2.21"
# For one command, the machine seems to have systemd and the packages, and an /etc of its own.
MACHINE = """set -e
mount --bind "$0/etc" /etc
mount -t tmpfs tmpfs /run
mkdir -p /run/systemd/system
[ ! -d /var/lib/ananta ] || mount -t tmpfs tmpfs /var/lib/ananta
exec "$@"
"""
SYSTEMCTL = '#!/bin/sh\n[ "$1" = show ] && echo LoadState=loaded\n'


def make_interface():
    """In the caller's own network."""
    if subprocess.run(["ip", "link", "show", INTERFACE], capture_output=True, check=False).returncode != 0:
        script = f"link add {INTERFACE} type veth peer name peer0\nlink set {INTERFACE} up\nlink set peer0 up\naddress add {ADDRESS}/24 dev {INTERFACE}\n"
        subprocess.run(["ip", "-batch", "-"], input=f"{script}route add default via 192.0.2.1\n", text=True, check=True)


def dry_run(binaries, words, files=None, client=None, variables=None):
    """Runs `init`, `join` or `reset` with --dry-run. `files` is the directory that it finds as /etc/ananta.

    `client` replaces anantactl, and `variables` extend its environment."""
    make_interface()
    with tempfile.TemporaryDirectory() as scratch:
        os.mkdir(f"{scratch}/etc")
        for name in ("passwd", "group", "ld.so.cache"):
            shutil.copy(f"/etc/{name}", f"{scratch}/etc")
        if files:
            shutil.copytree(files, f"{scratch}/etc/ananta")
        pathlib.Path(scratch, "systemctl").write_text(SYSTEMCTL, encoding="ascii")
        os.chmod(f"{scratch}/systemctl", 0o755)
        return subprocess.run(["unshare", "--mount", "sh", "-c", MACHINE, scratch, client or f"{binaries}/anantactl", "-o", "json", *words, "--dry-run"],
                              env={"PATH": f"{scratch}:{binaries}:{os.environ['PATH']}", **(variables or {})}, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)


def problems(binaries, release):
    for directory in sorted(glob.glob(f"{release}/site/*")):
        where = os.path.relpath(directory, release)
        site = json.loads(pathlib.Path(directory, "site.json").read_text(encoding="utf-8"))
        done = dry_run(binaries, ["reset"], directory)
        if done.returncode != 4:
            yield f"{where}: reset --dry-run: exit code {done.returncode}: {done.stderr.strip()}"
            continue
        plan = json.loads(done.stdout)
        for key in ("name", "roles", "interface", "address", "address6"):
            if plan.get(key) != site.get(key):
                yield f"{where}: reset --dry-run: {key} is {plan.get(key)}, and site.json has {site.get(key)}"
    yield from documents.refused(binaries, release, [path for path in glob.glob(f"{release}/site/*/*.json") if not path.endswith("/site.json")])
