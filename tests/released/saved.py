"""Directories of a lab's nodes that a release has left, put into a lab of today; and, for a new release, taken out of one."""

import json
import os
import shutil

from harness import eventually

MANAGERS = ("mgr1", "mgr2", "mgr3")
PLACES = {**{manager: ("log", "data") for manager in MANAGERS}, "mux1": ("mux", "state"), "host1": ("agent", "state")}
# A flow table is of one boot of one machine, so an agent that shall take it is told which.
BOOT_ID = "6f0c5a1e-0000-4000-8000-000000000001\n"
AGENT = """\
#!/bin/sh
exec unshare --mount sh -c 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"' {boot_id} {program} "$@"
"""


def put_in(lab, directory):
    """Managers, mux1 and host1 are ended, and have what lies in the directory when they start again."""
    for node, (name, place) in PLACES.items():
        lab.kill(node)
        shutil.rmtree(f"{lab.directory}/{node}/{place}")
        shutil.copytree(f"{directory}/{name}", f"{lab.directory}/{node}/{place}")
        if node in MANAGERS:
            with open(f"{lab.directory}/{node}/{place}/replica", "w", encoding="ascii") as file:
                file.write(node.removeprefix("mgr") + "\n")


def boot_state_of(lab):
    """Returns the path of host1's boot state, which lies beside its certificate."""
    with open(f"{lab.directory}/host1/agent.json", encoding="utf-8") as file:
        return f"{json.load(file)['tls']}/boot-state"


def take_out(lab, directory):
    """The states of mux1 and host1, which then start again. How many connections host1 has goes with them.

    The agent is killed: the flow table must also open after a crash."""
    shutil.copy(boot_state_of(lab), directory)
    for node, signal in (("mux1", "TERM"), ("host1", "KILL")):
        name, place = PLACES[node]
        lab.kill(node, signal)
        shutil.rmtree(f"{directory}/{name}")
        shutil.copytree(f"{lab.directory}/{node}/{place}", f"{directory}/{name}", ignore=shutil.ignore_patterns("lock"))
        lab.start(node)
    with open(f"{directory}/answers/agent.json", "w", encoding="ascii") as file:
        json.dump({"flows": INBOUND + OUTBOUND}, file)


def agent_of_one_boot(lab, binaries):
    """A directory with an agent that takes every boot for the same."""
    directory = f"{lab.directory}/agent-of-one-boot"
    os.makedirs(directory, exist_ok=True)
    with open(f"{directory}/boot_id", "w", encoding="ascii") as file:
        file.write(BOOT_ID)
    with open(f"{directory}/ananta-agent", "w", encoding="ascii") as file:
        file.write(AGENT.format(boot_id=f"{directory}/boot_id", program=f"{binaries}/ananta-agent"))
    os.chmod(f"{directory}/ananta-agent", 0o755)
    return directory


# VIP 203.0.113.10 of the data has vm1-1 both as a DIP and for SNAT.
INBOUND, OUTBOUND = 20, 12
WHOLE_VIP, WHOLE_DIP = "203.0.113.62", "10.1.1.12"  # its group has no rule for port 22
SERVE = "import socket, time; s = socket.create_server(('', 9000), backlog=64); print('ready', flush=True); time.sleep(600)"
OPEN = "import socket, time; c = [socket.create_connection(({!r}, {}), 10) for _ in range({})]; print('open', flush=True); time.sleep(600)"
VISIT = """import socket, time
for _ in range(3000):
    with socket.socket() as s:
        s.settimeout(0.1)
        s.connect_ex(("203.0.113.10", 80))
    time.sleep(0.2)"""


def open_connections(lab):
    """From a client and from a VM; they stay open until lab.reap()."""
    lab.wait_announced("203.0.113.10", ["mux1"])
    for node, code in (("client1", SERVE), ("client1", OPEN.format("203.0.113.10", 80, INBOUND)), ("vm1-1", OPEN.format("198.51.100.11", 9000, OUTBOUND))):
        assert lab.spawn(node, "python3", "-c", code).stdout.readline(), f"{node} has no connections"


def keep_counting(lab):
    """Until lab.reap(), packets give outputs and metrics something to show: connections for the rates of `top`, and others that a group refuses.

    Pings would not do, since a mux answers them itself and does not count them for the VIP."""
    lab.spawn("client1", "python3", "-c", VISIT)
    eventually(lambda: any(row["sources"] for row in lab.ask("top", "mux1", "--once")["vips"]), "mux1 counts the client's packets")
    lab.wait_announced(WHOLE_VIP, ["mux1"])
    lab.spawn("client1", "curl", "--noproxy", "*", f"http://{WHOLE_VIP}:22/")
    eventually(lambda: lab.ask("dip", "show", WHOLE_DIP)["refused"], "a group refuses the client")
