"""The cross-build for arm64, and the emulators of single programs."""

import functools
import subprocess

from harness import REPOSITORY

SYSROOT = f"{REPOSITORY}/build/sysroot-arm64"
BINARIES = f"{REPOSITORY}/build/arm64/bin"
TEST_PACKAGES = ("linux-image-cloud-arm64", "busybox-static", "dash", "ethtool", "iproute2", "socat", "tar", "util-linux", "valgrind")
ARM64_CPU = "cortex-a72"  # ARMv8.0
V2_CPU = "Nehalem"  # x86-64-v2, and nothing newer
ON_ARM64 = ["qemu-aarch64", "-cpu", ARM64_CPU, "-L", SYSROOT]
ON_V2 = ["qemu-x86_64", "-cpu", V2_CPU]


def run(*argv):
    done = subprocess.run(argv, cwd=REPOSITORY, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    assert done.returncode == 0, f"{' '.join(map(str, argv))}:\n{done.stdout[-4000:]}"
    return done.stdout


@functools.cache
def configure(preset):
    if preset == "arm64":
        run("deploy/sysroot", *TEST_PACKAGES)
    run("cmake", "--preset", preset)


def build(preset, *targets):
    configure(preset)
    run("ninja", "-C", f"build/{preset}", *targets)
