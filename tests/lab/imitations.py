"""Makes a bare machine look like hardware that the test machine lacks. The imitation lasts until the machine loses its power."""

import functools
import itertools
import os
import re
import shutil

from harness import TOOLS
from machine import package_directory, run

CPUS, NODES = "/sys/devices/system/cpu", "/sys/devices/system/node"


@functools.cache
def compiled(name, *options):
    path = f"{package_directory()}/{name}"
    run(["gcc", "-D_GNU_SOURCE", *options, "-o", path, f"{TOOLS}/{name}.c"])
    return path


def install_tool(server, name, *options):
    shutil.copy(compiled(name, *options), server.path("/usr/lib"))
    return f"/usr/lib/{name}"


def set_for_services(server, name, lines):
    server.write(f"/etc/systemd/system/ananta-.service.d/{name}.conf", f"[Service]\n{lines}\n")
    server.systemctl("daemon-reload")


def cpu_list(cpus):
    """As the kernel prints it: 0-3,8."""
    runs = [[cpu for _, cpu in pairs] for _, pairs in itertools.groupby(enumerate(sorted(cpus)), lambda pair: pair[1] - pair[0])]
    return ",".join(f"{one[0]}-{one[-1]}" if len(one) > 1 else str(one[0]) for one in runs) + "\n"


def imitate_cpus(server, n_possible, offline=(), isolated=(), cpuset=None):
    """Returns the affinity with which the services start."""
    possible = range(n_possible)
    online = set(possible) - set(offline)
    permitted = online & set(cpuset or possible)
    server.run("mount", "-t", "tmpfs", "-o", "mode=755", "cpus", CPUS)
    for name, cpus in {"possible": possible, "present": possible, "online": online, "offline": offline, "isolated": isolated}.items():
        server.write(f"{CPUS}/{name}", cpu_list(cpus))
    for cpu in possible:
        server.write(f"{CPUS}/cpu{cpu}/online", f"{int(cpu in online)}\n")
    for cpu in online:
        server.write(f"{CPUS}/cpu{cpu}/topology/core_id", f"{cpu}\n")
    letters = {cpu: "i" if cpu in isolated else "a" for cpu in permitted}
    library = install_tool(server, "imitate_cpus", "-shared", "-fPIC")
    set_for_services(server, "cpus", f"Environment=LD_PRELOAD={library} IMITATED_CPUS={''.join(letters.get(cpu, '-') for cpu in possible)}")
    return permitted - set(isolated)


def affinities(server, service):
    """The imitated CPUs of each thread that has chosen some."""
    server.run("journalctl", "--sync")
    log = server.run("journalctl", "--unit", service, "--output=cat", "--all").stdout
    masks = dict(re.findall(r"affinity of (\w+): ([01]+)", log))
    return [{cpu for cpu, bit in enumerate(mask) if bit == "1"} for mask in masks.values()]


def imitate_numa(server, nodes, node_of_nic):
    """`nodes` has the CPUs of each node."""
    server.run("mount", "-t", "tmpfs", "-o", "mode=755", "nodes", NODES)
    for name in ("possible", "online", "has_cpu", "has_memory"):
        server.write(f"{NODES}/{name}", cpu_list(range(len(nodes))))
    for node, cpus in enumerate(nodes):
        server.write(f"{NODES}/node{node}/cpulist", cpu_list(cpus))
        for cpu in cpus:
            os.symlink(f"../../cpu/cpu{cpu}", server.path(f"{NODES}/node{node}/cpu{cpu}"))
    # A veth has no device, and sysfs takes no new files.
    server.run("sh", "-ec", """
        mkdir /run/eth0; mount --bind /sys/class/net/eth0/ /run/eth0
        mount -t tmpfs -o mode=755 nic /sys/class/net/eth0/; ln -s /run/eth0/* /sys/class/net/eth0/""")
    server.write("/sys/class/net/eth0/device/numa_node", f"{node_of_nic}\n")


def imitate_memory(server, mb):
    """anantactl sees so much, and /run gets a tenth of it, as on Debian."""
    server.write("/usr/sbin/anantactl", f'#!/bin/sh\nexec {install_tool(server, "imitate_memory")} {mb} /usr/bin/anantactl "$@"\n')
    os.chmod(server.path("/usr/sbin/anantactl"), 0o755)
    server.run("mount", "-o", f"remount,size={mb // 10}m", "/run")


def used_memory_mb(server):
    """The resident memory of the machine's processes, and the BPF maps and programs that they hold."""
    said = server.run("sh", "-c", "cat /proc/[0-9]*/status /proc/[0-9]*/fdinfo/*", check=False).stdout
    resident_kb, locked_bytes = (sum(map(int, re.findall(rf"^{key}:\s+(\d+)", said, re.MULTILINE))) for key in ("VmRSS", "memlock"))
    return (resident_kb >> 10) + (locked_bytes >> 20)
