"""Makes a cluster of the real Incus on bare machines, with one image."""

import io
import json
import shutil
import tarfile

from hypervisors import GUEST_SCRIPTS

# Incus asks its image server for instance types when it starts, and has no setting against that. With a proxy whose address it cannot parse,
# each request to the Internet fails before a name is looked up. The members of a cluster do not use the proxy.
OFFLINE = "[Service]\nEnvironment=HTTPS_PROXY=%%off HTTP_PROXY=%%off NO_PROXY=192.0.2.11,192.0.2.12,192.0.2.13\n"
# The kernel lets a container mount proc and sysfs only if it can already see them whole. The sysfs of the machine's own network is read-only.
WHOLE_MOUNTS = "mkdir -p /dev/.lxc/proc /dev/.lxc/sys; mount -t proc proc /dev/.lxc/proc; unshare --net mount -t sysfs sysfs /dev/.lxc/sys"
INITTAB = "::once:/bin/lease eth0\n::respawn:/bin/nc -ll -p 8080 -e /bin/greet\n"


def write_image(path):
    files = {"metadata.yaml": "architecture: x86_64\ncreation_date: 1\n", "rootfs/etc/inittab": INITTAB,
             "rootfs/sbin/init": "#!/bin/busybox sh\n/bin/busybox --install -s /bin\nexec /bin/busybox init\n",
             **{f"rootfs/bin/{name}": f"#!/bin/sh\n{script}\n" for name, script in GUEST_SCRIPTS.items()}}
    with tarfile.open(path, "w", dereference=True) as archive:
        for name in ("", "bin", "dev", "etc", "proc", "root", "sbin", "sys"):
            directory = tarfile.TarInfo(f"rootfs/{name}")
            directory.type, directory.mode = tarfile.DIRTYPE, 0o755
            archive.addfile(directory)
        archive.add(shutil.which("busybox"), "rootfs/bin/busybox")
        for name, text in files.items():
            file = tarfile.TarInfo(name)
            file.size, file.mode = len(text), 0o755
            archive.addfile(file, io.BytesIO(text.encode()))


def make_cluster(hosts):
    """The image has the alias `web`, and the storage pool is `local`."""
    first = hosts[0]
    for host in hosts:
        host.write("/etc/systemd/system/incus.service.d/offline.conf", OFFLINE)
        host.run("sh", "-ec", WHOLE_MOUNTS)
        host.systemctl("daemon-reload")
        host.systemctl("start", "incus")
    seed = {"config": {"core.https_address": f"{first.address}:8443", "images.auto_update_interval": "0"},
            "cluster": {"enabled": True, "server_name": first.name}, "storage_pools": [{"name": "local", "driver": "dir"}],
            "profiles": [{"name": "default", "devices": {"root": {"type": "disk", "path": "/", "pool": "local"}}}]}
    first.run("incus", "admin", "init", "--preseed", stdin=json.dumps(seed))
    for host in hosts[1:]:
        token = first.run("incus", "cluster", "add", "--quiet", host.name).stdout.strip()
        seed = {"cluster": {"enabled": True, "server_address": f"{host.address}:8443", "cluster_token": token}}
        host.run("incus", "admin", "init", "--preseed", stdin=json.dumps(seed))
    write_image(first.path("/root/web.tar"))
    first.run("incus", "image", "import", "/root/web.tar", "--alias", "web")
