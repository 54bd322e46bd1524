"""`init`, `join` and a VIP on each kernel of the table of machines. Both servers, their network and their clients are inside one emulated machine."""

import contextlib
import os
import platform
import sys
import unittest
from unittest import mock

import other_kernels
from bare_machines import Segment
from classes import long_tier
from harness import HERE
from machines import KERNELS, uses_flow_cache
from test_machines import Machines

SITE_S = 3000


@long_tier
class EachKernel(unittest.TestCase):
    def try_kernel(self, version):
        template = self.enterContext(Segment()).add_server()  # an emulated machine would take minutes to install the packages
        template.run("sh", "-ec", "rm -rf /etc/hostname /var/log/journal; : > /etc/machine-id")
        with other_kernels.boot(version, template.path("")) as guest:
            command = other_kernels.inside("/usr/bin/python3", "-uB", f"{HERE}/test_kernels.py", version)
            self.assertEqual(guest.stream(command, lambda said: os.write(2, said), SITE_S), 0)


def try_site(version):
    """Runs in the emulated machine."""
    assert platform.release().startswith(f"{version}."), platform.release()
    test = Machines()
    test.setUp()
    with contextlib.closing(test.segment), mock.patch("bare_machines.Server.install"):
        test.try_machines([uses_flow_cache], [uses_flow_cache])


for kernel in KERNELS:
    setattr(EachKernel, f"test_a_site_serves_on_linux_{kernel.replace('.', '_')}", lambda self, version=kernel: self.try_kernel(version))

if __name__ == "__main__":
    try_site(*sys.argv[1:])
