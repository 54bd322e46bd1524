#!/usr/bin/python3
"""deploy/release, in two fresh clones that share only their commit. It needs root on an x86-64 machine, and compiles everything four times."""

import hashlib
import os
import pathlib
import re
import subprocess
import tarfile
import tempfile
import unittest

REPOSITORY = pathlib.Path(__file__).resolve().parent.parent
VERSION = re.search(r"project\(ananta VERSION (\S+)", (REPOSITORY / "CMakeLists.txt").read_text(encoding="utf-8"))[1]
MAINTAINER = "Example Packagers <packages@example.org>"
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}


def run(*argv):
    return subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=True).stdout


def release(clone, *arguments, **more):
    return subprocess.run([clone / "deploy/release", *arguments], capture_output=True, text=True, check=False, **more)


class Release(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.clone = cls.directory / "first"
        run("git", "clone", "--quiet", REPOSITORY, cls.clone)
        cls.downloads = cls.clone / "build/dist"
        done = release(cls.clone, "--maintainer", MAINTAINER)
        assert done.returncode == 0, done.stdout[-3000:] + done.stderr

    def checksums(self, directory):
        return {name: checksum for checksum, name in map(str.split, (directory / "SHA256SUMS").read_text(encoding="utf-8").splitlines())}

    def test_the_checksums_cover_all_downloads(self):
        files = {str(path.relative_to(self.downloads)): hashlib.sha256(path.read_bytes()).hexdigest()
                 for path in self.downloads.rglob("*") if path.is_file() and path.name != "SHA256SUMS"}
        self.assertEqual(self.checksums(self.downloads), files)
        expected = {"LIBRARIES.txt", f"ananta-{VERSION}.tgz", f"ananta-image-{VERSION}.tar", f"ananta-manual-{VERSION}.tar.gz"}
        for architecture, machine in MACHINES.items():
            expected |= {f"ananta-portable_{VERSION}_{architecture}.deb", f"ananta-portable-{VERSION}-1.{machine}.rpm",
                         f"ananta-portable-{VERSION}-{machine}.tar.xz"}
            native = list(self.downloads.glob(f"debian*-{architecture}/**/*.deb"))
            self.assertEqual([run("dpkg-deb", "--field", package, "Maintainer").strip() for package in native], [MAINTAINER] * 9)
        self.assertEqual({name for name in files if "/" not in name}, expected)

    def test_the_chart_and_the_manual_are_whole(self):
        with tarfile.open(self.downloads / f"ananta-{VERSION}.tgz") as chart:
            packed = {member.name: chart.extractfile(member).read() for member in chart if member.isfile()}
        sources = self.clone / "deploy/helm"
        self.assertEqual(packed, {f"ananta/{path.relative_to(sources)}": path.read_bytes() for path in sources.rglob("*") if path.is_file()})
        self.assertIn(f"\nversion: {VERSION}\n".encode(), packed["ananta/Chart.yaml"])
        with tarfile.open(self.downloads / f"ananta-manual-{VERSION}.tar.gz") as manual:
            self.assertLess({f"ananta-manual-{VERSION}/{page}.html" for page in ("index", "start/tutorial")}, set(manual.getnames()))

    def test_the_list_has_the_copied_and_the_linked_libraries_with_their_versions(self):
        _, *sections = (self.downloads / "LIBRARIES.txt").read_text(encoding="utf-8").split("\n\n")
        listed = {section.split()[0].split("/")[-1]: {tuple(line.split()) for line in section.splitlines()[1:]} for section in sections}
        for download, packages in {f"ananta-portable_{VERSION}_amd64.deb": ("libc6", "libdpdk-dev", "libraft-dev", "libmicrohttpd-dev"),
                                   f"ananta-image-{VERSION}.tar": ("libc6", "libdpdk-dev", "bird2", "nftables"),
                                   f"anantactl_{VERSION}_amd64.deb": ("libc6", "libssl-dev", "libyaml-dev")}.items():
            installed = run("dpkg-query", "--show", "--showformat=${source:Package} ${source:Version}\n", *packages)
            self.assertLess({tuple(line.split()) for line in installed.splitlines()}, listed[download], download)

    def test_each_library_has_its_sources_or_is_named_as_missing(self):
        """Debian no longer has the sources of a library that this machine has not upgraded."""
        sources = self.downloads / "sources"
        listed = set(re.findall(r"^  (\S+) +(\S+)$", (self.downloads / "LIBRARIES.txt").read_text(encoding="utf-8"), re.M))
        absent = {f"{name} {version}" for name, version in listed if not (sources / f"{name}_{version.split(':')[-1]}.dsc").exists()}
        self.assertEqual(absent, {line for path in sources.glob("MISSING.txt") for line in path.read_text(encoding="utf-8").splitlines()})
        for name in ("glibc", "libmicrohttpd"):  # the cross-build has their newest versions
            self.assertTrue(any(sources.glob(f"{name}_*.orig.tar.*")), name)
        self.assertIn("ananta/deploy/portable\n", run("tar", "--list", "--file", sources / "ananta.tar.gz"))

    def test_another_clone_with_uncommitted_changes_gives_the_same_bytes(self):
        clone, output = self.directory / "a second clone", self.directory / "earlier release"
        run("git", "clone", "--quiet", self.clone, clone)
        (clone / "docs/README.md").write_text("uncommitted", encoding="utf-8")
        output.mkdir()
        for name, text in {"LIBRARIES.txt": "", "old.deb": "", "SHA256SUMS": "0  LIBRARIES.txt\n0  old.deb\n"}.items():
            (output / name).write_text(text, encoding="utf-8")
        done = release(clone, "--maintainer", MAINTAINER, "--output", output, umask=0o077, cwd="/",
                       env={"PATH": os.environ["PATH"], "TZ": "UTC-14", "LC_ALL": "C"})
        self.assertEqual(done.returncode, 0, done.stdout[-3000:] + done.stderr)
        self.assertIn("without your uncommitted changes", done.stderr)
        differing = self.checksums(output).items() ^ self.checksums(self.downloads).items()
        self.assertFalse(differing, sorted({name for name, _ in differing}))
        self.assertFalse((output / "old.deb").exists())


class Refusals(unittest.TestCase):
    def test_they_name_the_cause_and_delete_nothing(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (directory / "notes.txt").write_text("mine", encoding="utf-8")
        for code, words, arguments in ((1, "notes.txt is not part of an earlier release", ["--output", directory]),
                                       (1, "is not a directory", ["--output", directory / "notes.txt"]),
                                       (2, "'NAME <ADDRESS>'", ["--maintainer", "nobody"]), (2, "invalid choice", ["--arch", "riscv64"])):
            done = release(REPOSITORY, *arguments)
            self.assertEqual((done.returncode, done.stdout), (code, ""))
            self.assertIn(words, done.stderr)
        self.assertEqual((directory / "notes.txt").read_text(encoding="utf-8"), "mine")


if __name__ == "__main__":
    unittest.main()
