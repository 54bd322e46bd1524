"""Collects programs with their libraries and notices, for deploy/image, deploy/portable and deploy/release.

The programs come from Ananta's native packages. The rest comes from the Debian packages under a root: this machine's, or that of deploy/sysroot.
"""

import io
import os
import re
import subprocess
import tarfile
from pathlib import Path

BUILD = Path(__file__).resolve().parent.parent / "build"
TRIPLETS = {"amd64": "x86_64-linux-gnu", "arm64": "aarch64-linux-gnu"}


class Failure(Exception):
    """Its text tells the user what is wrong."""


def output_of(*argv: str | Path, check: bool = True) -> str:
    environment = {"PATH": "/usr/sbin:/usr/bin", "LC_ALL": "C"}
    if "SOURCE_DATE_EPOCH" in os.environ:  # the time that archives record instead of the present one
        environment["SOURCE_DATE_EPOCH"] = os.environ["SOURCE_DATE_EPOCH"]
    done = subprocess.run(argv, capture_output=True, encoding="utf-8", errors="replace", check=False, env=environment)
    if check and done.returncode != 0:
        raise Failure(f"{' '.join(map(str, argv))} failed: {done.stderr.strip()}")
    return done.stdout


class Tree:
    """Files for a tar archive that depends on no clock, owner, umask or order."""

    def __init__(self) -> None:
        self.entries: dict[str, tuple[tarfile.TarInfo, bytes]] = {}

    def add(self, path: str | Path, content: bytes = b"", mode: int = 0o644, kind: bytes = tarfile.REGTYPE) -> tarfile.TarInfo:
        entry = tarfile.TarInfo(str(path).lstrip("/"))
        entry.type, entry.mode, entry.size = kind, mode, len(content)
        self.entries[entry.name] = entry, content
        if "/" in entry.name:
            self.add_directory(os.path.dirname(entry.name))
        return entry

    def add_directory(self, path: str, mode: int = 0o755) -> None:
        self.add(path, mode=mode, kind=tarfile.DIRTYPE)

    def add_link(self, path: str | Path, target: str) -> None:
        self.add(path, mode=0o777, kind=tarfile.SYMTYPE).linkname = target

    def copy(self, root: Path, path: Path) -> Path:
        """Adds a file that lies under the root and, if the path is a link, that link. Returns the file's real path in the archive."""
        real, named = path.resolve(), path.parent.resolve() / path.name
        self.add(real.relative_to(root), real.read_bytes(), real.stat().st_mode & 0o755)
        if named != real:
            self.add_link(named.relative_to(root), os.path.relpath(real, named.parent))
        return "/" / real.relative_to(root)

    def pack(self) -> bytes:
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w", format=tarfile.PAX_FORMAT) as archive:
            for name in sorted(self.entries):
                entry, content = self.entries[name]
                archive.addfile(entry, io.BytesIO(content))
        return packed.getvalue()


def find_package(directory: Path, name: str) -> Path:
    found = sorted(directory.rglob(f"{name}_*.deb"))
    if not found:
        raise Failure(f"{directory} has no package {name}: run deploy/package first")
    if len(found) > 1:
        raise Failure(f"{directory} has several packages {name}; keep one of {', '.join(map(str, found))}")
    return found[0]


def common_field(packages: list[Path], field: str) -> str:
    values = sorted({output_of("dpkg-deb", "--field", package, field).strip() for package in packages})
    if len(values) > 1:
        raise Failure(f"the packages differ in their {field.lower()}: {', '.join(values)}")
    return values[0]


def packages_of(architecture: str) -> Path:
    """The directory into which deploy/package builds."""
    is_native = architecture == output_of("dpkg", "--print-architecture").strip()
    return BUILD / ("packages" if is_native else f"packages-{architecture}")


def root_of(architecture: str) -> Path:
    """The directory under which Debian's packages for an architecture lie."""
    if architecture == output_of("dpkg", "--print-architecture").strip():
        return Path("/")
    root = BUILD / f"sysroot-{architecture}"
    if not root.exists():
        raise Failure(f"the packages are for {architecture}: run deploy/package --arch {architecture}, or build on such a machine")
    return root.resolve()


def libraries_of(root: Path, architecture: str, programs: list[Path]) -> set[Path]:
    """Reads the programs' headers, since ldd would have to run them."""
    found: set[Path] = set()
    while programs:
        headers = output_of("readelf", "--wide", "--program-headers", "--dynamic", *programs)
        needed = {root / "usr/lib" / TRIPLETS[architecture] / name for name in re.findall(r"Shared library: \[(.+)\]", headers)}
        needed |= {root / path for path in re.findall(r"program interpreter: /(.+)\]", headers)}
        missing = sorted(path.name for path in needed if not path.exists())
        if missing:
            raise Failure(f"this machine lacks {', '.join(missing)}: run deploy/install-deps, and build the packages on the same Debian release")
        programs = sorted(needed - found)
        found |= needed
    return found


def find_installed(directory: Path, pattern: str) -> list[Path]:
    found = sorted(directory.glob(pattern))
    if not found:
        raise Failure(f"this machine lacks {directory / pattern}: run deploy/install-deps")
    return found


def runtime_of(root: Path, architecture: str, programs: list[Path], drivers: tuple[str, ...]) -> set[Path]:
    """The loader and all libraries. DPDK loads the drivers that match these patterns, and the C library loads libgcc_s to cancel a thread."""
    linked = libraries_of(root, architecture, programs)
    eal = next(path for path in linked if path.name.startswith("librte_eal.so.")).resolve()
    abi = eal.name.removeprefix("librte_eal.so.")
    patterns = ["libgcc_s.so.1", *(f"dpdk/pmds-{abi}/librte_{driver}.so.{abi}" for driver in drivers)]
    loaded = [path for pattern in patterns for path in find_installed(eal.parent, pattern)]
    return {*linked, *loaded, *libraries_of(root, architecture, loaded)}


def ask_dpkg(root: Path, *arguments: str, check: bool = True) -> str:
    return output_of("dpkg-query", "--admindir", root / "var/lib/dpkg", *arguments, check=check)


def owners_of(root: Path, files: set[Path]) -> set[str]:
    """dpkg knows some files of /usr/lib under /lib."""
    names = {name: path for path in files for name in (str(path), str(path).removeprefix("/usr"))}
    found = re.findall(r"^(\S+): (/.*)$", ask_dpkg(root, "--search", *names, check=False), re.M)
    strays = files - {names[name] for _, name in found}
    if strays:
        raise Failure(f"{min(strays)} belongs to no Debian package, so its version and licence are unknown")
    return {package for package, _ in found}


def notice_of(root: Path, name: str) -> bytes:
    licence = root / "usr/share/doc" / name / "copyright"
    if not licence.exists():
        raise Failure(f"{licence} is missing: remove dpkg's path-exclude for it, and run apt reinstall {name}")
    return licence.read_bytes()


def record_of(root: Path, package: str) -> bytes:
    """The versions from which one finds a package's sources and known vulnerabilities, in the format of dpkg's status file."""
    fields = "".join(f"{field}: ${{{field}}}\n" for field in ("Package", "Version", "Architecture"))
    fields += "Status: install ok installed\nSource: ${source:Package} (${source:Version})\n"
    return ask_dpkg(root, "--show", f"--showformat={fields}", package).encode()
