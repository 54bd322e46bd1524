"""The packages and the image of both architectures."""

import gzip
import io
import json
import pathlib
import re
import subprocess
import tarfile
import tempfile
import unittest

import cross
from harness import REPOSITORY

BUILDS = {"amd64": ("release", "packages", "/"), "arm64": ("arm64", "packages-arm64", cross.SYSROOT)}
PROGRAMS = ("anantactl", "ananta-agent", "ananta-gateway", "ananta-kubernetes", "ananta-manager", "ananta-mux")
MAY_DIFFER = ("librte-net-", "librte-mempool-", "libbsd")  # drivers, and a second source of closefrom, which the linkers rank differently
EMPTY_ARCHIVES = re.compile(r"/lib(dl|pthread|rt)\.a$")  # of the C library


class Packages(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        for architecture in BUILDS:
            cross.run("deploy/package", "--arch", architecture)

    def packages(self, architecture):
        return {path.name.split("_")[0]: path for path in pathlib.Path(REPOSITORY, "build", BUILDS[architecture][1]).rglob("*.deb")}

    def field(self, package, name):
        return cross.run("dpkg-deb", "--field", package, name).strip()

    def test_lintian_finds_no_error(self):
        for architecture in BUILDS:
            cross.run("lintian", "--allow-root", "--fail-on", "error", "--display-level", "=error", *self.packages(architecture).values())

    def test_both_architectures_depend_on_the_same_packages(self):
        for name, package in self.packages("arm64").items():
            self.assertEqual(self.field(package, "Architecture"), "arm64")
            ours, theirs = (set(re.findall(r"(?:^|, )([^ ,]+)", self.field(one, "Depends"))) for one in (package, self.packages("amd64")[name]))
            self.assertEqual({one for one in ours ^ theirs if not one.startswith(MAY_DIFFER)}, set(), name)

    def test_the_native_packages_depend_on_the_drivers_of_their_own_dpdk(self):
        for architecture in BUILDS:
            for name in ("ananta-mux", "ananta-agent"):
                depends = self.field(self.packages(architecture)[name], "Depends")
                abi = re.search(r"librte-eal(\d+)", depends)[1]
                self.assertNotIn("librte-meta", depends)
                for driver in ("mempool-ring", "net-tap", "net-af-xdp", "net-ixgbe"):
                    self.assertIn(f"librte-{driver}{abi}", depends)

    def test_the_portable_programs_start_from_their_own_files_and_have_their_notices(self):
        for architecture, machine in zip(BUILDS, ("x86_64", "aarch64")):
            root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
            package = self.packages(architecture)["ananta-portable"]
            cross.run("dpkg-deb", "--extract", package, root)
            for program in set(PROGRAMS) - {"ananta-kubernetes"}:
                runner = ["chroot", root, program] if machine == "x86_64" else ["qemu-aarch64", "-L", root, root / "usr/bin" / program]
                cross.run("unshare", "--net", *runner, "--version")
            self.assertEqual(cross.run("rpm", f"--dbpath={root}/rpm", "-qp", "--queryformat=%{ARCH}", *package.parent.glob("*.rpm")), machine)
            notices = root / "usr/share/doc/ananta-portable/libraries"
            bundled = set(re.findall(r"^Package: (?!ananta)(.+)", (notices / "versions").read_text(encoding="utf-8"), re.M))
            self.assertLess({"libc6", "libxdp1"}, bundled)
            self.assertEqual({path.stem for path in notices.glob("*.copyright")}, bundled)

    def test_each_linked_archive_has_its_notice_and_its_version(self):
        n_checked = 0
        for architecture, (preset, _, root) in BUILDS.items():
            for program in PROGRAMS:
                package = self.packages(architecture)[program]
                link = cross.run("ninja", "-C", f"build/{preset}", "-t", "commands", program).splitlines()[-1]
                archives = [path for path in re.findall(r"/usr/lib/\S+\.a\b", link) if not EMPTY_ARCHIVES.search(path)]
                for archive in archives + (["/usr/lib/*/libc.a"] if "-static" in link else []):
                    dpkg = ("dpkg-query", f"--admindir={root}/var/lib/dpkg")
                    owner = cross.run(*dpkg, "--search", archive).split(": ")[0]
                    source, version = cross.run(*dpkg, "--show", "--showformat=${source:Package} ${source:Version}", owner).split()
                    self.assertIn(f"{source} (= {version})", self.field(package, "Built-Using").split(", "), archive)
                    self.assertIn(f"/usr/share/doc/{program}/{source}.copyright", cross.run("dpkg-deb", "--contents", package))
                    n_checked += 1
        self.assertGreater(n_checked, 2 * 8)

    def test_one_image_runs_on_both_architectures(self):
        def blob(descriptor):
            return archive.extractfile("blobs/" + descriptor["digest"].replace(":", "/")).read()

        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        cross.run("deploy/image", "--arch", "amd64,arm64", "--output", directory / "image.tar")
        archive = self.enterContext(tarfile.open(directory / "image.tar"))
        images = json.loads(blob(*json.load(archive.extractfile("index.json"))["manifests"]))["manifests"]
        self.assertEqual([image["platform"]["architecture"] for image in images], list(BUILDS))
        for image, emulator in zip(images, ("qemu-x86_64", "qemu-aarch64")):
            root = directory / emulator
            for layer in json.loads(blob(image))["layers"]:
                with tarfile.open(fileobj=io.BytesIO(gzip.decompress(blob(layer)))) as files:
                    files.extractall(root)
            for program in (*PROGRAMS, "bird", "sleep"):  # nft needs a kind of socket that QEMU lacks
                [path] = root.glob(f"usr/*bin/{program}")
                runner = ["chroot", root, program] if emulator == "qemu-x86_64" else [emulator, "-L", root, path]
                subprocess.run(["unshare", "--net", *runner, "--version"], capture_output=True, check=True)
