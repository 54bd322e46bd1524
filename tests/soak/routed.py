"""The cloud with routed links, which neither a shared uplink nor XDP can use."""

import cloud


def soak(chance, seconds):
    return cloud.soak(chance, seconds, "routed")
