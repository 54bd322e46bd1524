"""Debian's FRR in a network namespace. A router's sockets and its frr.conf lie in one directory."""

import json
import os
import shutil
import socket
import subprocess
import time
from typing import Any

PROGRAMS = "/usr/lib/frr"
DAEMONS = ("zebra", "bfdd", "bgpd")  # in the order in which they start
TIMEOUT_S = 60
# The daemons also write to fixed places below /var.
PRIVATE_VAR = 'mount -t tmpfs tmpfs /var && install -d -o frr /var/tmp /var/run/frr /var/lib/frr && exec "$@"'


class FrrError(RuntimeError):
    """FRR is missing, does not start, or refuses a command."""


def prepare(directory: str) -> None:
    if not os.access(f"{PROGRAMS}/bgpd", os.X_OK):
        raise FrrError("FRR is not installed: run apt install frr, or give --router-software bird")
    shutil.chown(directory, "frr", "frr")
    with open(f"{directory}/vtysh.conf", "w", encoding="ascii"):
        pass


def command(daemon: str, directory: str) -> list[str]:
    """Runs a daemon without a configuration."""
    return ["unshare", "--mount", "sh", "-c", PRIVATE_VAR, "sh", f"{PROGRAMS}/{daemon}", "--config_file", "/dev/null", "--vty_port", "0", "--log", "stdout",
            "--pid_file", f"{directory}/{daemon}.own-pid", "--vty_socket", directory, "--socket", f"{directory}/zserv"]


def vtysh(directory: str, *arguments: str) -> str:
    argv = ["vtysh", "--vty_socket", directory, "--config_dir", directory, *arguments]
    done = subprocess.run(argv, capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
    if done.returncode != 0:
        raise FrrError(f"vtysh in {directory}: {(done.stderr + done.stdout).strip()}")
    return done.stdout


def _exchange(vty: socket.socket, line: str) -> bytes:
    """An answer ends with three zero bytes and a status."""
    vty.sendall(line.encode() + bytes(1))
    answer = b""
    while answer[-4:-1] != bytes(3) and (part := vty.recv(65536)):
        answer += part
    return answer[:-4]


def show(directory: str, daemon: str, subject: str) -> Any:
    """The daemon's answer to `show SUBJECT json`. It does without vtysh, which takes too long to start for polling."""
    with socket.socket(socket.AF_UNIX) as vty:
        vty.settimeout(TIMEOUT_S)
        try:
            vty.connect(f"{directory}/{daemon}.vty")
            _exchange(vty, "enable")
            return json.loads(_exchange(vty, f"show {subject} json"))
        except (OSError, ValueError) as error:
            raise FrrError(f"{daemon} in {directory} does not show {subject}: {error}") from error


def bgp_states(directory: str) -> dict[str, str]:
    return {name: peer["state"] for name, peer in show(directory, "bgpd", "bgp ipv4 unicast summary").get("peers", {}).items()}


def _listens(path: str) -> bool:
    with socket.socket(socket.AF_UNIX) as probe:
        return probe.connect_ex(path) == 0


def configure(daemon: str, directory: str) -> None:
    """Waits for a daemon that has just started, and gives it its part of frr.conf."""
    deadline = time.monotonic() + TIMEOUT_S
    while not _listens(f"{directory}/{daemon}.vty"):
        if time.monotonic() > deadline:
            raise FrrError(f"{daemon} in {directory} has not started within {TIMEOUT_S} s")
        time.sleep(0.02)
    vtysh(directory, "--daemon", daemon, "--inputfile", f"{directory}/frr.conf")
