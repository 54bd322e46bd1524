"""Checks, prepares and describes the machine of a run."""

import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

from .child import output_of, say
from .part import Part
from .ports import PROGRAMS
from .record import REPOSITORY, ReportError, Run

BUSY_CORES = 0.4
GCC = "gcc-16" if shutil.which("gcc-16") else "gcc"  # as cmake/compiler.cmake chooses
VERSIONS = {"gcc": f"{GCC} -dumpfullversion", "DPDK": "pkg-config --modversion libdpdk", "HAProxy": "haproxy -v", "OVS": "ovs-vsctl --version",
            "QEMU": "qemu-system-x86_64 --version"}


def check_needs(parts: list[Part]) -> None:
    if os.geteuid() != 0 and (names := [part.name for part in parts if part.needs_root]):
        raise ReportError(f"only root can measure {', '.join(names)}: use sudo, or choose other parts with --only")
    if missing := {f"{os.path.basename(tool)} (for {part.name})" for part in parts for tool in part.tools if not shutil.which(tool)}:
        raise ReportError(f"cannot find {', '.join(sorted(missing))}: run deploy/install-deps --bench, or choose other parts with --only")


def build_ours(targets: list[str]) -> pathlib.Path:
    say(f"building {', '.join(targets)}")
    output_of("cmake", "--preset", "release")
    if subprocess.run(["cmake", "--build", "--preset", "release", "--target", *targets], cwd=REPOSITORY, stdout=sys.stderr, check=False).returncode != 0:
        raise ReportError("the build failed")
    return REPOSITORY / "build/release/bin"


def prepare(parts: list[Part]) -> pathlib.Path:
    targets = sorted({*PROGRAMS, *(target for part in parts for target in part.targets)})
    ours = pathlib.Path(os.environ.get("ANANTA_BIN") or build_ours(targets)).resolve()
    if missing := [target for target in targets if not (ours / target).is_file()]:
        raise ReportError(f"{ours} lacks {', '.join(missing)}: build them, or unset ANANTA_BIN")
    return ours


def find(pattern: str, path: str) -> str:
    found = re.search(pattern, pathlib.Path(path).read_text(encoding="utf-8")) if os.path.exists(path) else None
    return found[1] if found else ""


def describe_hardware() -> str:
    name, family, model = (find(rf"{key}\s*: (.*)", "/proc/cpuinfo") for key in ("model name", "cpu family", "model"))
    kind = "virtual CPUs" if find(r" (hypervisor)", "/proc/cpuinfo") else "CPUs"
    vectors = "AVX-512" if find(r" (avx512f)", "/proc/cpuinfo") else "AVX2"
    gib = int(find(r"MemTotal: *(\d+)", "/proc/meminfo")) / 2**20
    hugepages = find(r"\[(\w+)\]", "/sys/kernel/mm/transparent_hugepage/enabled") or "never"
    return f"{len(os.sched_getaffinity(0))} {kind}, {name} (family {family}, model {model}), {vectors}, {gib:.0f} GiB, transparent hugepages: {hugepages}"


def answer_of(command: str) -> str:
    return subprocess.run(command, shell=True, cwd=REPOSITORY, capture_output=True, text=True, check=False).stdout.strip()


def describe_software() -> str:
    texts = {"Linux": os.uname().release, **{name: answer_of(command) for name, command in VERSIONS.items()}}
    return ", ".join(f"{name} {version[0]}" for name, text in texts.items() if (version := re.search(r"\d+\.\d+", text)))


def new_run(programs: pathlib.Path) -> Run:
    checksum = hashlib.sha256(b"".join((programs / name).read_bytes() for name in PROGRAMS)).hexdigest()[:16]
    return Run(date=time.strftime("%Y-%m-%d"), commit=answer_of("git describe --always --dirty"), programs=checksum,
               machine=describe_hardware(), software=describe_software())


def is_busy() -> bool:
    def busy_s() -> float:
        user, nice, system = find(r"cpu +(\d+ \d+ \d+)", "/proc/stat").split()
        return (int(user) + int(nice) + int(system)) / os.sysconf("SC_CLK_TCK")
    began = busy_s()
    time.sleep(1)
    return busy_s() - began > BUSY_CORES
