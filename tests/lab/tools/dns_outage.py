"""dns_outage.py ANANTACTL SECONDS: silences a resolver's upstream while queries go on, and prints how many seconds the recovery takes.
With `slow` for SECONDS, the upstream answers late instead, and it prints how often the resolver repeats a query after an idle time.

It needs namespaces of its own for the network and for processes, and writes to the present directory.
"""

import select
import socket
import struct
import subprocess
import sys
import threading
import time

RESOLVER, UPSTREAM = ("127.0.0.53", 53), ("127.0.0.54", 53)
INTERVAL_S, SLOW_S, IDLE_S, TIMEOUT_S = 0.25, 1.5, 10, 30
RESPONSE, NXDOMAIN = 0x8180, 3


def make_query():
    return struct.pack("!6H21p8p4pxHH", 1, 0x100, 1, 0, 0, 0, b"%020d" % time.monotonic_ns(), b"example", b"com", 1, 1)


def deny(query):
    return query[:2] + struct.pack("!H", RESPONSE | NXDOMAIN) + query[4:]


def seconds_until_answered(upstream, timeout_s, is_silent=False):
    """Each query has a new name. The upstream denies them all, whereas a resolver that cannot reach it reports a failure."""
    began = time.monotonic()
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        while time.monotonic() - began < timeout_s:
            ready = select.select([client, upstream], [], [], INTERVAL_S)[0]
            if not ready:
                client.sendto(make_query(), RESOLVER)
            if upstream in ready:
                query, sender = upstream.recvfrom(512)
                if not is_silent:
                    upstream.sendto(deny(query), sender)
            if client in ready and client.recv(512)[3] & 0xf == NXDOMAIN:
                return time.monotonic() - began
    return float("inf")


def count_repeats(upstream):
    """Sends one query, which the upstream answers late. Returns how often the resolver has given up before that."""
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.sendto(make_query(), RESOLVER)
        n_sent = 0
        while select.select([client, upstream], [], [], IDLE_S)[0] == [upstream]:  # unbound may discard a late answer
            query, sender = upstream.recvfrom(512)
            threading.Timer(SLOW_S, upstream.sendto, (deny(query), sender)).start()
            n_sent += 1
    return n_sent - 1


def main(anantactl, fault):
    upstream = socket.socket(type=socket.SOCK_DGRAM)
    upstream.bind(UPSTREAM)
    subprocess.Popen([anantactl, "--managers", "127.0.0.1:7400", "--tls", ".", "resolver", "run", "names", "--address", RESOLVER[0], "--dns", UPSTREAM[0]],
                     stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    for _ in range(20):  # unbound learns the round-trip time
        assert seconds_until_answered(upstream, TIMEOUT_S) < TIMEOUT_S, "the resolver does not answer"
    if fault == "slow":
        for _ in range(4):  # unbound learns the new time
            count_repeats(upstream)
        time.sleep(IDLE_S)
        print(count_repeats(upstream))
        return
    outage_s = float(fault)
    assert seconds_until_answered(upstream, outage_s, is_silent=True) > outage_s, "the resolver answers without its upstream"
    print(f"{seconds_until_answered(upstream, TIMEOUT_S):.1f}")


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])
