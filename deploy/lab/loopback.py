"""The way from the user's browser into a lab: a listening socket on this machine's loopback, which the lab's gateway inherits.

A socket stays in the namespace in which it was made. So the lab needs no interface and no process outside its own namespaces.
"""

import errno
import socket

ADDRESS = "127.0.0.1"
PORTS = range(8480, 8980)  # below those that the kernel chooses, so that a gateway gets its port back after a restart


def listen(port: int) -> socket.socket | None:
    """None: the port is in use."""
    try:
        return socket.create_server((ADDRESS, port), backlog=socket.SOMAXCONN)
    except OSError as error:
        if error.errno != errno.EADDRINUSE:
            raise
        return None


def why_not_ready(port: int) -> str:
    """Asks the gateway whether it reaches the leader. "": it does."""
    try:
        with socket.create_connection((ADDRESS, port), timeout=5) as connection, connection.makefile(encoding="latin-1") as answer:
            connection.sendall(f"GET /readyz HTTP/1.0\r\nHost: {ADDRESS}:{port}\r\n\r\n".encode())
            status = answer.readline().strip()
    except OSError as error:
        return f"{ADDRESS}:{port}: {error}"
    return "" if " 200 " in status else f"/readyz answers '{status}'"


def activated(argv: list[str]) -> list[str]:
    """A command that hands its standard input to argv as systemd hands over a socket (sd_listen_fds(3))."""
    return ["sh", "-c", 'export LISTEN_FDS=1 LISTEN_PID=$$; exec "$@" 3<&0 < /dev/null', "sh", *argv]
