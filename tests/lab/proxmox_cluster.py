"""Makes bare machines a cluster of the stand-in for Proxmox VE, tools/proxmox, and migrates its guests in the order of the real one."""

import json
import pathlib
import shutil

from harness import TOOLS, eventually
from hypervisors import GUEST_SCRIPTS

import guest_image  # harness has put deploy/lab on the path

COMMANDS = "qm pct pvesh pmxcfs pve-bridge pve-bridge-hotplug pve-update-vmlist"
VM_SCRIPT = "".join(f"cat > /bin/{name} <<'END'\n#!/bin/sh\n{script}\nEND\nchmod +x /bin/{name}\n" for name, script in GUEST_SCRIPTS.items()) + """
hostname "$(sed 's/.*hostname=//' /proc/cmdline)"
lease eth0 &
nc -ll -p 8080 -e /bin/greet &
"""


def write_members(host, is_quorate=True):
    cluster = {"name": "lab", "version": 3, "nodes": 3, "quorate": int(is_quorate)}
    host.write("/etc/pve/.members", json.dumps({"nodename": host.name, "version": 3, "cluster": cluster}))


def make_cluster(hosts):
    image = guest_image.make(guest_image.Wish(modules=("virtio_pci", "virtio_net", "qemu_fw_cfg"), programs=("ip",)))
    hosts[0].write("/srv/shared/pve-root-ca.pem", "the cluster's CA\n")
    for host in hosts:
        host.write("/usr/local/share/guest/script", VM_SCRIPT)
        for file in (image.kernel, image.initrd):
            shutil.copy(file, host.path("/usr/local/share/guest"))
        shutil.copy(f"{TOOLS}/proxmox", host.path("/usr/bin/pve"))
        for name, script in GUEST_SCRIPTS.items():
            host.write(f"/usr/bin/{name}", f"#!/bin/sh\n{script}\n")
            pathlib.Path(host.path(f"/usr/bin/{name}")).chmod(0o755)
        write_members(host)
        host.write("/etc/systemd/system/pve-cluster.service", "[Service]\nExecStart=/usr/bin/pmxcfs\n")
        host.run("sh", "-ec", f"""
            for name in {COMMANDS}; do ln -s pve /usr/bin/$name; done
            mkdir -p /run/lock /srv/shared/nodes/{host.name}/qemu-server /srv/shared/nodes/{host.name}/lxc /srv/shared/sdn /srv/shared/firewall
            for name in nodes sdn firewall .vmlist pve-root-ca.pem storage.json; do ln -s /srv/shared/$name /etc/pve; done
            systemctl daemon-reload; systemctl start pve-cluster""")


def move_file(vmid, source, target):
    source.run("sh", "-ec", f"cd /etc/pve/nodes; file=$(cd {source.name}; echo */{vmid}.conf); mv {source.name}/$file {target.name}/$file; pve-update-vmlist")


def begin_migration(vmid, source, target):
    """Returns the address at which the target's QEMU waits."""
    uri = f"tcp:{target.address}:60000"
    source.run("qm", "set", vmid, "--lock", "migrate")
    target.run("qm", "start", vmid, "--stateuri", uri, "--migratedfrom", source.name)
    return uri


def abort_migration(vmid, source, target):
    target.run("qm", "stop", vmid, "--migratedfrom", source.name)
    source.run("qm", "set", vmid, "--delete", "lock")


def finish_migration(vmid, source, target, uri):
    source.run("qm", "monitor", vmid, "--command", f"migrate -d {uri}")
    eventually(lambda: "status: completed" in source.run("qm", "monitor", vmid, "--command", "info migrate").stdout, "QEMU has sent the VM")
    move_file(vmid, source, target)
    target.run("qm", "monitor", vmid, "--command", "cont")
    source.run("qm", "stop", vmid, "--nocheck", target.name)
    target.run("qm", "set", vmid, "--delete", "lock")
