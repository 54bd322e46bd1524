"""Ananta as a guest of a system: beside its NSS modules, its SELinux, its apt and its resolvers."""

import fcntl
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from classes import in_ci, long_tier
from harness import DEADLINE_S, REPOSITORY, TOOLS
from test_hardening import BIN, BUILD, DAEMONS, output_of


class ScratchTest(unittest.TestCase):
    def setUp(self):
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.scratch.chmod(0o755)

    def write(self, name, text, mode=0o644):
        path = self.scratch / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
        path.chmod(mode)
        return path

    def start(self, *argv, **variables):
        """Runs without a network. The scratch directory's etc, usr and var lie over the machine's, and take all changes."""
        script = """for top in etc usr var; do
                      mkdir -p $top; mount -t overlay none -o lowerdir=/$top,upperdir=$top,workdir=$(mktemp -d -p .) /$top
                    done
                    mount -t tmpfs none /run; ip link set lo up; "$@" """
        child = self.enterContext(subprocess.Popen(["unshare", "--mount", "--net", "--pid", "--kill-child", "--mount-proc", "sh", "-ec", script, "sh", *argv],
                                                   cwd=self.scratch, env={**os.environ, **variables}, text=True,
                                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(child.kill)
        return child

    def finish(self, child, code=0, timeout_s=DEADLINE_S):
        said = child.communicate(timeout=timeout_s)[0]
        self.assertEqual(child.returncode, code, said)
        return said


@in_ci
class NameService(ScratchTest):
    # It knows the user unbound, and ends any static program that loads it.
    MODULE = """
        #include <pwd.h>
        #include <string.h>
        #include <unistd.h>
        __attribute__((constructor)) static void on_load(void) {
            char path[4096] = "";
            readlink("/proc/self/exe", path, sizeof path - 1);
            if (strncmp(path, "/usr/bin/", 9) != 0) _exit(77);
        }
        int _nss_foreign_getpwnam_r(const char *name, struct passwd *user) {
            *user = (struct passwd){ "unbound", "x", 4321, 4322, "", "/", "" };
            return strcmp(name, "unbound") == 0;
        }
        int _nss_foreign_getpwuid_r(uid_t uid, struct passwd *user) { return _nss_foreign_getpwnam_r(uid == 4321 ? "unbound" : "", user); }"""
    LOOKUPS = {"passwd": 'getpwnam("x")', "group": 'getgrnam("x")', "initgroups": 'getgrouplist("x", 0, (gid_t[1]){0}, &(int){1})',
               "shadow": 'getspnam("x")', "gshadow": 'getsgnam("x")', "hosts": 'gethostbyname("localhost")', "services": 'getservbyname("x", 0)',
               "protocols": 'getprotobyname("x")', "networks": 'getnetbyname("x")', "rpc": 'getrpcbyname("x")', "netgroup": 'setnetgrent("x")',
               "aliases": 'getaliasbyname("x")', "ethers": 'ether_hostton("x", &(struct ether_addr){0})'}

    def setUp(self):
        super().setUp()
        output_of("cc", "-shared", "-fPIC", "-o", self.write("usr/lib/libnss_foreign.so.2", ""), self.write("module.c", self.MODULE))
        self.write("etc/nsswitch.conf", "".join(f"{database}: foreign files\n" for database in self.LOOKUPS))

    def test_anantactl_loads_no_module_and_still_finds_users_and_hosts(self):
        unbound = self.write("bin/unbound", "#!/bin/sh\n", 0o755)
        resolver = self.start(f"{BIN}/anantactl", "--managers", "localhost:7400", "--tls", ".", "resolver", "run", "names", "--address", "127.0.0.1",
                              PATH=f"{unbound.parent}:/usr/sbin:/usr/bin")
        self.assertIn("unbound has ended", self.finish(resolver, code=1))
        self.assertEqual((self.scratch / "names").stat().st_gid, 4322)

    def test_no_lookup_of_a_static_program_loads_a_module(self):
        self.assertIn(" use_builtin_name_sources\n", output_of("nm", f"{BIN}/anantactl"))
        includes = "".join(f"#include <{name}.h>\n" for name in ("aliases", "grp", "gshadow", "netdb", "netinet/ether", "pwd", "shadow"))
        source = self.write("lookups.c", f"{includes}int main(void) {{ {'; '.join(self.LOOKUPS.values())}; return !getpwuid(0); }}")
        for guard, code in (([], 77), ([f"{REPOSITORY}/common/io/os/static_nss.c"], 0)):
            output_of("cc", "-static-pie", "-o", self.scratch / "lookups", source, *guard)
            self.finish(self.start("./lookups"), code)


@in_ci
class ResolverDirectory(ScratchTest):
    """Debian's package gives /var/lib/unbound to the user unbound."""

    def run_resolver(self, preparation, *directory):
        unbound = self.write("bin/unbound", "#!/bin/sh\n", 0o755)
        script = f'install -d -o unbound /var/lib/unbound; rm -rf /var/lib/unbound/ananta; {preparation}; "$@"'
        return self.finish(self.start("sh", "-ec", script, "sh", f"{BIN}/anantactl", "--managers", "127.0.0.1:7400", "--tls", ".", "resolver", "run",
                                      *directory, "--address", "127.0.0.1", PATH=f"{unbound.parent}:/usr/sbin:/usr/bin"), code=1)

    def test_the_resolver_starts_in_the_home_of_unbound(self):
        self.assertIn("unbound has ended", self.run_resolver("true"))

    def test_root_refuses_a_directory_that_another_user_can_change(self):
        for preparation, *directory in (["install -d -o unbound /var/lib/unbound/ananta"], ["install -d -m 770 /var/lib/unbound/ananta"],
                                        ["mkdir /var/other; ln -s /var/other /var/lib/unbound/ananta"],
                                        ["install -d -o nobody /var/foreign", "/var/foreign/names"]):
            with self.subTest(preparation):
                self.assertIn("is not safe for root", self.run_resolver(preparation, *directory))


@in_ci
class SeLinux(ScratchTest):
    """No test runs SELinux. These keep the conditions that docs/reference/packages.md derives from its policy."""

    def install(self, *packages):
        for package in packages:
            output_of("cmake", "--install", BUILD, "--prefix", "/usr", "--component", package, env={**os.environ, "DESTDIR": str(self.scratch)})

    def test_systemd_runs_only_files_of_bin_and_libexec(self):
        self.install(*DAEMONS, "ananta-libvirt")
        self.write("etc/ananta/site.json", "{}")
        self.write("etc/ananta/mux.json", "{}")
        self.finish(self.start("/usr/lib/systemd/system-generators/ananta-mux-generator", "new"))
        lines = output_of("grep", "-rhi", "^exec", "usr/lib/systemd", "new", cwd=self.scratch)
        self.assertEqual(set(re.findall(r"^\w+[= ][-+]*(\S*)/", lines, re.M)), {"/usr/bin", "/usr/libexec/ananta"})

    def test_the_package_adds_and_removes_its_module_only_with_selinux_and_survives_a_failure(self):
        def run(script, *arguments):
            return self.finish(self.start("sh", f"{REPOSITORY}/deploy/debian/{script}", *arguments, DPKG_MAINTSCRIPT_PACKAGE="ananta-mux"))

        module = "/usr/share/ananta/selinux/ananta-mux.cil"
        self.install("ananta-mux")
        self.assertIn("(allow init_t shadow_t (file (getattr mounton)))", (self.scratch / module[1:]).read_text(encoding="utf-8"))
        self.write("usr/sbin/semodule", '#!/bin/sh\necho "$@"', 0o755)
        self.finish(self.start("rm", "-f", "/etc/selinux/config"))
        self.assertEqual(run("postinst", "configure") + run("postrm", "remove"), "")
        self.finish(self.start("install", "-D", "/dev/null", "/etc/selinux/config"))
        self.assertEqual(run("postinst", "configure"), f"-X 200 -i {module}\n")
        self.assertEqual(run("postrm", "upgrade"), "")
        self.assertEqual(run("postrm", "remove"), "-X 200 -r ananta-mux\n")
        self.write("usr/sbin/semodule", "#!/bin/sh\nexit 1", 0o755)
        self.assertIn(f"until this succeeds: semodule -X 200 -i {module}", run("postinst", "configure"))
        run("postrm", "remove")


@in_ci
class Apt(ScratchTest):
    """The real apt, with an empty database and a repository in a directory."""

    def setUp(self):
        super().setUp()
        for name in ("dpkg/status", "lists/lock", "cache/archives/lock", "repository/Packages"):
            self.write(name, "")
        for name in ("apt/apt.conf.d", "apt/preferences.d", "apt/sources.list.d", "dpkg/updates"):
            (self.scratch / name).mkdir(parents=True)
        self.write("apt/sources.list", f"deb [trusted=yes] copy:{self.scratch}/repository ./\n")
        places = {"Etc": "apt", "Cache": "cache", "State::Lists": "lists", "State::status": "dpkg/status"}
        config = self.write("apt.conf", "".join(f'Dir::{name} "{self.scratch}/{path}";\n' for name, path in places.items()))
        self.variables = {"APT_CONFIG": str(config), "DPKG_ADMINDIR": f"{self.scratch}/dpkg"}

    def hold(self, name):
        file = self.enterContext(open(self.scratch / name, "wb"))
        fcntl.lockf(file, fcntl.LOCK_EX)
        return file

    def install_deps(self, *options, **variables):
        return self.start(f"{REPOSITORY}/deploy/install-deps", *options, **self.variables, **variables)

    def test_install_deps_waits_for_each_lock_and_forbids_starts_only_for_its_own_packages(self):
        self.write("package/DEBIAN/control", "Package: debootstrap\nVersion: 1\nArchitecture: all\nMaintainer: none\nDescription: none\n")
        self.write("package/DEBIAN/postinst", f"#!/bin/sh\n/usr/sbin/policy-rc.d; echo $? > {self.scratch}/verdict\n", 0o755)
        self.finish(self.start("sh", "-ec", "rm -f /usr/sbin/policy-rc.d; cd repository; dpkg-deb --build ../package .; dpkg-scanpackages . > Packages"))
        policy = self.scratch / "usr/sbin/policy-rc.d"
        locks = [self.hold(name) for name in ("lists/lock", "dpkg/lock-frontend", "cache/archives/lock")]
        child = self.install_deps("--debootstrap", ANANTA_APT_WAIT_S=str(int(DEADLINE_S)))
        self.assertIn("installing", child.stdout.readline())
        for lock in locks:
            self.assertIn(f"waiting for apt's lock {lock.name}", child.stdout.readline())
            self.assertFalse(policy.is_file())
            lock.close()
        self.finish(child)
        self.assertEqual((self.scratch / "verdict").read_text(encoding="ascii"), "101\n")
        self.assertFalse(policy.is_file())

    def test_install_deps_limits_its_wait_and_waits_for_no_other_failure(self):
        self.assertIn("Unable to locate package", self.finish(self.install_deps("--debootstrap"), code=1))
        self.hold("lists/lock")
        self.assertRegex(self.finish(self.install_deps("--update", ANANTA_APT_WAIT_S="0"), code=1), "gave up .*/lists/lock")
        self.assertIn("a number of seconds", self.finish(self.install_deps("--update", ANANTA_APT_WAIT_S="soon"), code=2))

    def test_a_release_gets_the_sources_of_its_exact_versions_and_names_missing_ones(self):
        def offer(version):
            files = [self.write(f"repository/lesser_{version}.{suffix}", version) for suffix in ("dsc", "tar.xz")]
            sums = "".join(f" {hashlib.sha256(version.encode()).hexdigest()} {len(version)} {file.name}\n" for file in files)
            return f"Package: lesser\nBinary: liblesser\nVersion: 1:{version}\nChecksums-Sha256:\n{sums}\n"

        def download(*versions):
            shutil.rmtree(self.scratch / "sources", ignore_errors=True)
            self.write("LIBRARIES.txt", "a.deb\n" + "".join(f"  lesser   1:{version}\n" for version in versions))
            said = self.finish(self.start(f"{REPOSITORY}/deploy/sources", ".", **self.variables))
            return said, {path.name: path.read_text(encoding="ascii") for path in (self.scratch / "sources").iterdir()}

        self.write("repository/Sources", offer("2") + offer("3"))
        self.hold("lists/lock")
        wanted = {"lesser_2.dsc": "2", "lesser_2.tar.xz": "2"}
        self.assertEqual(download("2", "2"), ("", wanted))
        (self.scratch / "repository/lesser_3.tar.xz").unlink()
        said, files = download("1", "2", "3")
        self.assertIn("warning: 2 of 3 source packages are missing", said)
        self.assertEqual(files, {**wanted, "MISSING.txt": "lesser 1:1\nlesser 1:3\n"})


@long_tier
class Resolver(ScratchTest):
    def test_it_recovers_within_seconds_of_an_upstream_that_was_silent_for_two_minutes(self):
        said = self.finish(self.start("python3", f"{TOOLS}/dns_outage.py", f"{BIN}/anantactl", "120"), timeout_s=200)
        print(f"  the first answer came after {said.strip()} s", flush=True)
        self.assertLess(float(said), 10)

    def test_it_remembers_that_an_upstream_is_slow(self):
        said = self.finish(self.start("python3", f"{TOOLS}/dns_outage.py", f"{BIN}/anantactl", "slow"), timeout_s=200)
        self.assertEqual(int(said), 0)
