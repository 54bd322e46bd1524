"""Clients of pod_server.py."""

import collections
import socket

from kubernetes.programs import inside

PATIENCE_S = 20

Answer = collections.namedtuple("Answer", "pod client port")  # the client's address and port, as the pod sees them


def connect(network, address, port=80, udp=False, timeout_s=PATIENCE_S):
    """Returns the socket and the pod's Answer."""
    with inside(network):
        client = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM if udp else socket.SOCK_STREAM)
    try:
        client.settimeout(timeout_s)
        client.connect((address, port))
        if udp:
            client.send(b"\n")
        pod, seen, seen_port = client.recv(256).decode().split()
    except (OSError, ValueError) as error:
        client.close()
        raise AssertionError(f"{'UDP' if udp else 'TCP'} port {port} of {address} does not answer: {error!r}") from None
    return client, Answer(pod, seen, int(seen_port))


def ask(*arguments, **more):
    client, answer = connect(*arguments, **more)
    client.close()
    return answer
