"""Makes what an emulated machine boots: a kernel of Debian's, unpacked and not installed, and an initramfs with busybox and this machine's own programs.

Images are kept in CACHE and made anew when a package or a wish changes. Nothing but that directory is written.
"""

import fcntl
import glob
import hashlib
import json
import lzma
import os
import re
import shutil
import stat
import subprocess
import tempfile
from dataclasses import dataclass, field

from places import GET_GUEST_TOOLS, HERE

CACHE = "/var/cache/ananta-lab/guests"
CLOUD_KERNEL = "linux-image-cloud-amd64"  # small, with virtio cards only
FULL_KERNEL = "linux-image-amd64"  # with drivers for all cards
SUITES = {"5.10": "bullseye", "6.1": "bookworm", "6.12": "trixie"}  # the release of Debian that has each kernel
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
PROGRAM_FOLDERS = ("/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin")


class ImageError(RuntimeError):
    """No image can be made; the sentence says what is missing."""


@dataclass(frozen=True)
class Wish:
    """What an image is to have beside busybox. Programs bring their libraries, modules those that they need; both come from this machine's packages."""

    kernel: str = CLOUD_KERNEL
    modules: tuple = ("virtio_pci", "virtio_net", "virtio_blk", "qemu_fw_cfg", "wireguard")  # loaded at the start, in this order
    programs: tuple = ("iperf3", "ethtool", "ip", "nginx", "socat", "cmp", "wg")
    files: dict = field(default_factory=dict, hash=False)  # path in the guest: path here
    arm64_root: str = ""  # for an arm64 machine: the directory of deploy/sysroot, from which kernel and programs then come


@dataclass(frozen=True)
class Image:
    kernel: str
    initrd: str
    is_arm64: bool = False


def make(wish=Wish()):
    """The image of a wish: from the cache, or made now, which takes some seconds and a download of 30 or 70 MB."""
    os.makedirs(CACHE, exist_ok=True)
    package = _stamp(f"{wish.arm64_root}/packages") if wish.arm64_root else _kernel_package(wish.kernel)
    members = _members(wish)
    known = hashlib.sha256(repr((package, wish.modules, sorted((path, _stamp(source)) for path, source in members.items()))).encode())
    for name in ("guest_image.py", "guest-init"):
        with open(f"{HERE}/{name}", "rb") as file:
            known.update(file.read())
    directory = f"{CACHE}/{known.hexdigest()[:16]}"
    image = Image(f"{directory}/vmlinuz", f"{directory}/initrd", bool(wish.arm64_root))
    lock = os.open(CACHE, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.isdir(directory):
            _forget_old_images()
            with tempfile.TemporaryDirectory(dir=CACHE) as work:
                _make_in(work, wish.arm64_root or _unpacked_kernel(package), wish, members)
                os.mkdir(f"{work}/done")
                for name in ("vmlinuz", "initrd"):
                    os.rename(f"{work}/{name}", f"{work}/done/{name}")
                os.rename(f"{work}/done", directory)
        os.utime(directory)
    finally:
        os.close(lock)
    return image


def _stamp(source):
    """What changes when a file does."""
    status = os.stat(source)
    return source, status.st_size, status.st_mtime_ns


def _forget_old_images(most=6):
    paths = sorted((entry.path for entry in os.scandir(CACHE) if entry.is_dir()), key=os.path.getmtime)
    for path in paths[:-most]:
        shutil.rmtree(path)


def _run(argv, what, **more):
    done = subprocess.run(argv, capture_output=True, text=True, check=False, **more)
    if done.returncode != 0:
        raise ImageError(f"{what}: {' '.join(argv)}: {done.stderr.strip() or done.stdout.strip()}")
    return done.stdout


# --- the kernel


def kernel_of(version: str | None, meta: str = CLOUD_KERNEL) -> str:
    """Names Debian's kernel of a version in SUITES for a Wish. None stands for this machine's release."""
    os.makedirs(CACHE, exist_ok=True)
    if version is None or _kernel_package(meta)[0].startswith(f"linux-image-{version}."):
        return meta
    return f"{meta}/{SUITES[version]}"


def _apt_options(suite: str, work: str) -> list[str]:
    """Fetches the package list of another release from this machine's source of Debian into `work`. Returns the options with which apt uses it."""
    sources = _run(["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"], "cannot list apt's sources").split()
    if not sources:
        raise ImageError("apt has no source of Debian (has 'apt-get update' run?)")
    os.makedirs(f"{work}/lists/partial")
    with open(f"{work}/sources.list", "w", encoding="utf-8") as file:
        file.write(f"deb [arch=amd64 target=Packages signed-by={KEYRING}] {sources[0]} {suite} main\n")
    options = [f"-oDir::Etc::SourceList={work}/sources.list", "-oDir::Etc::SourceParts=-", f"-oDir::State::Lists={work}/lists", f"-oDir::Cache={work}",
               "-oDir::State::Status=/dev/null"]
    _run(["apt-get", *options, "--error-on=any", "update"], f"cannot list the packages of {suite}")
    return options


def _resolve_kernel(meta: str, options: list[str]) -> list[str]:
    said = _run(["apt-cache", *options, "--no-all-versions", "show", meta], "no kernel for guests (has 'apt-get update' run?)")
    depends = re.search(r"^Depends: (linux-image-[^ ,]+)", said, re.MULTILINE)
    version = re.search(r"^Version: (\S+)", said, re.MULTILINE)
    if depends is None or version is None:
        raise ImageError(f"{meta} names no kernel")
    return [depends.group(1), version.group(1)]


def _kernel_package(meta):
    """[package, version] of the kernel that a package like linux-image-amd64 stands for. Asking apt takes seconds where it keeps no cache."""
    if "/" in meta:  # another release stands in the place of the version, and only a download asks for its kernel
        return meta.split("/")
    lists = os.stat("/var/lib/apt/lists").st_mtime_ns
    answer = f"{CACHE}/{meta}.json"
    try:
        with open(answer, encoding="utf-8") as file:
            known = json.load(file)
        if known["lists"] == lists:
            return known["package"]
    except (FileNotFoundError, ValueError):
        pass
    package = _resolve_kernel(meta, [])
    with tempfile.NamedTemporaryFile("w", dir=CACHE, delete=False, encoding="utf-8") as written:
        json.dump({"lists": lists, "package": package}, written)
    os.rename(written.name, answer)
    return package


def _unpacked_kernel(package):
    """The directory of a kernel's files."""
    name, version = package
    directory = f"{CACHE}/{name}_{version.replace(':', '_')}"
    if not os.path.isdir(directory):
        with tempfile.TemporaryDirectory(dir=CACHE) as work:
            os.chmod(work, 0o755)
            options = []
            if version in SUITES.values():
                options = _apt_options(version, work)
                name = _resolve_kernel(name, options)[0]
            _run(["apt-get", *options, "-o", "APT::Sandbox::User=root", "download", name], "cannot download a kernel (has 'apt-get update' run?)", cwd=work)
            archive = glob.glob(f"{glob.escape(work)}/*.deb")[0]
            _run(["dpkg-deb", "-x", archive, f"{work}/files"], "cannot unpack a kernel")
            os.rename(f"{work}/files", directory)
    os.utime(directory)
    return directory


def _module_order(kernel, names):
    """Paths of modules, each after those that it needs."""
    found = {}
    built_in = set()
    for path, _, files in os.walk(kernel):  # lib/modules, or usr/lib/modules since Debian 13
        found.update({re.sub(r"\.ko(\.xz)?$", "", name).replace("-", "_"): f"{path}/{name}" for name in files if ".ko" in name})
        if "modules.builtin" in files:
            with open(f"{path}/modules.builtin", encoding="ascii") as file:
                built_in.update(re.findall(r"(\w+)\.ko$", file.read().replace("-", "_"), re.MULTILINE))
    order = {}

    def add(name):
        if name in order or name in built_in:
            return
        if name not in found:
            raise ImageError(f"this kernel has no module {name}")
        content = _module(found[name])
        for needed in re.findall(rb"\0depends=([^\0]+)\0", content):
            for other in needed.decode().split(","):
                add(other.replace("-", "_"))
        order[name] = content

    for name in names:
        add(name)
    return order


def _module(path):
    with open(path, "rb") as file:
        content = file.read()
    return lzma.decompress(content) if path.endswith(".xz") else content


# --- the initramfs


def _members(wish):
    """{path in the guest: path here} of all that is copied from this machine."""
    members = dict(wish.files)
    for program in ("busybox", "dash", *wish.programs):
        path = shutil.which(program, path=":".join(wish.arm64_root + folder for folder in PROGRAM_FOLDERS))
        if path is None:
            raise ImageError(f"a guest needs {program}: {GET_GUEST_TOOLS}")
        members["/bin/sh" if program == "dash" else f"/bin/{program}"] = path  # busybox's own shell takes its applets before any program
    for source in list(members.values()):
        members.update({path: wish.arm64_root + path for path in _libraries(source, wish.arm64_root)})
    return members


def _libraries(program, arm64_root):
    """What ldd(1) finds for a program or library; nothing for any other file."""
    ldd = ["qemu-aarch64", "-L", arm64_root, f"{arm64_root}/lib/ld-linux-aarch64.so.1", "--list"] if arm64_root else ["ldd"]
    said = subprocess.run([*ldd, program], capture_output=True, text=True, check=False).stdout
    return [path.removeprefix(arm64_root) for path in re.findall(r"(/\S+) \(0x", said)]


def _make_in(work, kernel, wish, members):
    shutil.copyfile(glob.glob(f"{glob.escape(kernel)}/boot/vmlinuz*")[0], f"{work}/vmlinuz")
    modules = _module_order(kernel, wish.modules)
    with open(f"{work}/initrd", "wb") as file:
        archive = Archive(file)
        with open(f"{HERE}/guest-init", "rb") as init:
            archive.add("/init", init.read(), 0o755)
        for directory in ("/proc", "/sys", "/dev", "/tmp", "/run", "/var/log", "/var/lib"):
            archive.add_directory(directory)
        archive.add("/dev/console", b"", stat.S_IFCHR | 0o600, device=(5, 1))
        archive.add("/var/run", b"/run", stat.S_IFLNK | 0o777)
        contents = {}
        for path, source in members.items():
            real = os.path.realpath(source)
            if wish.arm64_root + path == source != real:  # a library has several names, and is loaded once
                target = real.removeprefix(wish.arm64_root)
                archive.add(path, target.encode(), stat.S_IFLNK | 0o777)
                path = target
            contents[path] = real
        for path, source in contents.items():
            with open(source, "rb") as content:
                archive.add(path, content.read(), 0o755)
        for applet in _run(["busybox", "--list"], "busybox").split():
            if f"/bin/{applet}" not in members:
                archive.add(f"/bin/{applet}", b"busybox", stat.S_IFLNK | 0o777)
        for name, content in modules.items():
            archive.add(f"/lib/modules/{name}.ko", content)
        archive.add("/lib/modules/order", "".join(f"{name}\n" for name in modules).encode())
        archive.add("/etc/passwd", b"root:x:0:0:root:/:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n")
        archive.add("/etc/group", b"root:x:0:\nnogroup:x:65534:\n")
        archive.close()


class Archive:
    """A cpio archive as the kernel reads it (Documentation/driver-api/early-userspace/buffer-format.rst), not compressed: emulated machines unpack slowly."""

    def __init__(self, file):
        self.file = file
        self.directories = {"/"}
        self.n_members = 0

    def add(self, path, content=b"", mode=0o644, device=(0, 0)):
        """`mode` without a kind is a file's; the content of a link is where it leads."""
        self.add_directory(os.path.dirname(path))
        self._member(path.lstrip("/"), content, mode if stat.S_IFMT(mode) else stat.S_IFREG | mode, device)

    def add_directory(self, path):
        if path not in self.directories:
            self.add_directory(os.path.dirname(path))
            self.directories.add(path)
            self._member(path.lstrip("/"), b"", stat.S_IFDIR | 0o755)

    def close(self):
        self._member("TRAILER!!!", b"", 0)

    def _member(self, name, content, mode, device=(0, 0)):
        self.n_members += 1
        encoded = name.encode() + b"\0"
        fields = (self.n_members, mode, 0, 0, 1, 0, len(content), 0, 0, *device, len(encoded), 0)
        header = b"070701" + b"".join(b"%08x" % value for value in fields) + encoded
        self.file.write(header + bytes(-len(header) % 4) + content + bytes(-len(content) % 4))
