#!/usr/bin/python3
"""Runs a command of this checkout on one of Debian's kernels, in an emulated machine.

    tests/lab/other_kernels.py 5.10 build/release/bin/test-shared-filters

The machine sees this machine's programs and this checkout, but its changes stay in its own memory. It has no way to any network.
While it works, its clock counts instructions, so the programs meet their timeouts however slow the emulation is.
"""

import argparse
import contextlib
import os
import shlex
import signal
import sys
import tempfile

from harness import PREFIX, REPOSITORY
from machine import BUILD, ENVIRONMENT, run

import guest_image
import guests

MODULES = ("virtio_pci", "virtio_net", "virtio_rng", "qemu_fw_cfg", "9pnet_virtio", "9p", "overlay", "veth", "tun", "bridge", "dummy", "sch_ingress",
           "cls_bpf", "cls_u32", "act_mirred", "tcp_diag", "udp_diag", "crc32c_generic", "nf_tables")
COUNTING = ("-icount", "shift=0")
MOUNTS = """
    mkdir /host; mount -t tmpfs -o mode=755 tmpfs /host; cd /host
    mkdir dev proc root run sys; mkdir -m 1777 tmp; ln -s usr/bin usr/lib usr/lib64 usr/sbin .
    for tree in dev proc sys; do mount --rbind /$tree $tree; done
    ln -s /proc/self/fd dev/fd
    share() {
      mkdir -p /$1/lower /$1/upper /$1/work ".$2"
      mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 $1 /$1/lower
      mount -t overlay -o lowerdir=/$1/lower,upperdir=/$1/upper,workdir=/$1/work overlay ".$2"
    }
"""


@contextlib.contextmanager
def boot(version, root="", more_modules=(), hardware=COUNTING, processors=1, kernel_options="tsc_early_khz=1000000"):
    """Yields a Guest, which sees the system in `root`. `hardware` has options of QEMU."""
    image = guest_image.make(guest_image.Wish(guest_image.kernel_of(version, guest_image.FULL_KERNEL), MODULES + more_modules, ("ip",)))
    sources = {path: root + path for path in ("/usr", "/etc", "/var")} | {path: path for path in (REPOSITORY, BUILD)}
    shares = {f"share{i}": path for i, path in enumerate(sources)}
    options = ["-cpu", "Westmere", *hardware, "-device", "virtio-rng-pci"]
    for tag, path in shares.items():
        options += ["-virtfs", f"local,path={sources[path]},mount_tag={tag},security_model=none,readonly=on,multidevs=remap"]
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="ananta-kernel-"))
        guest = guests.Guest("kernel", directory, f"{PREFIX}k{os.getpid()}", memory_mib=4096, image=image, more=options, processors=processors,
                             kernel_options=f"{kernel_options} norandmaps")  # at random addresses, QEMU translates a program at each start
        run(["ip", "netns", "add", guest.namespace])
        stack.callback(run, ["ip", "netns", "delete", guest.namespace])
        run(["ip", "-n", guest.namespace, "link", "set", "lo", "up"])
        stack.callback(guest.stop)
        guest.start()
        guest.wait_until_up(600)
        guest.run("set -e" + MOUNTS + "\n".join(shlex.join(["share", *share]) for share in shares.items()), timeout_s=600)
        yield guest


def inside(*argv):
    """The command for the guest's shell that runs argv among this machine's files. With a mere chroot, namespaces would not work."""
    environment = [f"{name}={value}" for name, value in {**ENVIRONMENT, "ANANTA_BIN": f"{BUILD}/bin", "CK_TIMEOUT_MULTIPLIER": 20}.items()]
    enter = 'cd /host && mount --move . / && exec chroot . "$@"'
    return shlex.join(["unshare", "-m", "sh", "-c", enter, "sh", "/usr/bin/env", f"--chdir={REPOSITORY}", *environment, *argv])


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("version", choices=guest_image.SUITES)
    parser.add_argument("command", nargs=argparse.REMAINDER)
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda received, _: sys.exit(128 + received))
    with boot(args.version) as guest:
        return guest.attend(inside(*args.command))


if __name__ == "__main__":
    sys.exit(main())
