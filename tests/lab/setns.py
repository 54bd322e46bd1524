"""Lets a thread of a test work in another network namespace."""

import contextlib
import ctypes

CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)


def _enter(file):
    if LIBC.setns(file.fileno(), CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), f"cannot enter {file.name}")


@contextlib.contextmanager
def inside(network):
    """The sockets, threads and processes that this thread makes in the block belong to that network namespace."""
    with open("/proc/thread-self/ns/net", "rb") as home, open(network, "rb") as away:
        _enter(away)
        try:
            yield
        finally:
            _enter(home)
