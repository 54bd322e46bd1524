"""The suites as a contributor sees them: one row each, with its purpose, its time and its variants. tiers.py says how they run."""

import collections
import dataclasses
from collections.abc import Callable

from suites import gate, tiers


@dataclasses.dataclass(frozen=True)
class Row:
    time: str  # its order of magnitude on two cores, without the build
    purpose: str
    long: str = ""  # the suite that --long runs instead
    variants: dict[str, str] = dataclasses.field(default_factory=dict)  # the same for each word of --with
    cpu_s: int = 5  # of its part in the gate, from the table "where the time went". It is the suite's weight in the estimate of the time left.


ROWS = {
    "pure": Row("1 min", "unit, golden and property tests without a clock", cpu_s=65),
    "virtual": Row("3 min", "real managers and anantactl on the virtual clock", cpu_s=120),
    "real": Row("2 min", "unit tests with threads, disks, BPF or DPDK", cpu_s=45),
    "timed": Row("10 s", "unit tests that bound real time"),
    "asan": Row("1 min", "the cores and parsers under ASan and UBSan; --long has all unit tests", "asan-all", cpu_s=35),
    "tsan": Row("minutes", "the unit tests with threads, under ThreadSanitizer"),
    "corpus": Row("10 s", "the stored inputs of each fuzz target"),
    "fuzz": Row("1 min", "new inputs from libFuzzer, with sanitizers", "fuzz-long", cpu_s=60),
    "sim": Row("15 s", "every eighth case of the simulator; --long has new seeds", "sim-long", {"rest": "sim-rest"}, cpu_s=10),
    "ownership": Row("minutes", "random lives of VMs, hosts and VIPs against a model", variants={"networks": "networks"}),
    "histories": Row("30 s", "random faults and repairs leave a site with one history", "histories-long"),
    "pair": Row("15 s", "sequences of faults on two servers, on a simulated system", "pair-long"),
    "splits": Row("1 min", "rare splits of a site are reported and repaired"),
    "rollbacks": Row("10 min", "a server that is rolled back loses nothing"),
    "repeats": Row("30 s", "an interrupted repair can be repeated", "repeats-long"),
    "clocks": Row("1 min", "wrong clocks and expired CAs", "clocks-long"),
    "doors": Row("3 min", "each kind of object through each command and operation, under ASan", cpu_s=35),
    "oversized": Row("minutes", "oversized input is refused with its cause"),
    "lab-steady": Row("4 min", "the real programs in network namespaces", variants={"noise": "noisy", "slow-disks": "slow-disks"}, cpu_s=155),
    "lab-lengthy": Row("8 min", "lab tests of ten seconds or more", cpu_s=30),
    "lab-sharp": Row("5 min", "lab tests of failure detectors and bounds on time", cpu_s=65),
    "lab-shared": Row("6 min", "the lab tests of VMs again, on shared uplinks"),
    "lab-ci": Row("15 min", "lab tests of servers, packages, guests and upgrades", cpu_s=160),
    "surroundings": Row("30 min", "each pair of firewalls, bridges, plugins and features"),
    "paper": Row("2 min", "the experiments of the paper's evaluation"),
    "upgrades": Row("10 min", "servers are upgraded by their packages, and rolled back"),
    "machines": Row("hours", "systemd, libvirt, reboots, other kernels, unusual hardware and failing routers"),
    "cards": Row("minutes", "the mux and the agent on emulated NICs"),
    "chaos": Row("minutes", "random faults of managers under concurrent changes", variants={"broken-disks": "broken-disks"}),
    "soaks": Row("17 min", "each kind of fault once, on three servers, on two, and in a cloud"),
    "soak-servers": Row("1 h", "random faults of three servers that hold connections"),
    "soak-pair": Row("1 h", "random faults of either of two servers, also of the leader"),
    "soak-cloud": Row("1 h", "an upgrade and random faults of a cloud and its routers, under ASan"),
    "soak-routed": Row("1 h", "the same with routed links, in place of shared uplinks and XDP"),
    "kubernetes": Row("4 min", "the controller and the chart with a real API server; --long has kubelets", "kubernetes-long", cpu_s=25),
    "openapi": Row("5 s", "the OpenAPI description is valid"),
    "api-lab": Row("2 min", "the HTTP API in a lab", "api-long", {"nginx": "api-nginx", "haproxy": "api-haproxy", "debian13": "api-debian13"}, cpu_s=40),
    "console-lab": Row("4 min", "the console in Chromium", "console-long", {"nginx": "console-nginx", "haproxy": "console-haproxy"}, cpu_s=15),
    "sign-on": Row("minutes", "single sign-on through oauth2-proxy"),
    "opentofu": Row("minutes", "the example for OpenTofu"),
    "released": Row("3 min", "each release's data open, and the last one's commands work", cpu_s=60),
    "replay-flips": Row("minutes", "a recorded log notices each changed comparison of the replay"),
    "guides": Row("15 min", "the guides of the last release still work", variants={"upgrade": "guides-upgraded", "finalize": "guides-finalized"}),
    "bench": Row("2 min", "the instructions that a packet costs", cpu_s=15),
    "growth": Row("20 s", "a change costs no more in a larger cloud", variants={"ip6": "growth-ip6", "networks": "growth-networks"}, cpu_s=10),
    "pod-change": Row("minutes", "the instructions that a pod's change costs the controller"),
    "tenant-cost": Row("minutes", "a tenant's most expensive changes"),
    "tenant-memory": Row("15 s", "the cores free the memory of a tenant's deleted objects", cpu_s=5),
    "manager-memory": Row("minutes", "a manager's memory reaches a plateau"),
    "gateway-memory": Row("minutes", "tenants cannot exhaust a gateway's memory"),
    "machine-cost": Row("3 min", "the filters carry each load, at a bounded CPU time"),
    "port-cost": Row("2 min", "the agent's CPU time for a packet, as a share of OVS-DPDK's"),
    "packages": Row("8 min", "the packages on a fresh Debian", variants={"portable": "portable"}),
    "readme": Row("hours", "the README's commands on a fresh Debian 12 and 13"),
    "distributions": Row("hours", "the unit tests and the packages on Debian 13"),
    "architectures": Row("hours", "arm64 and x86-64-v2 under QEMU"),
    "downloads": Row("hours", "two clones build the same bytes for a release"),
    "compile": Row("0 s", "every target compiles, also the benchmarks"),
    "format": Row("20 s", "clang-format, shellcheck and the layout of Python", cpu_s=15),
    "lint": Row("1 min", "clang-tidy, flake8 and mypy on the branch's code; --long has all code", "lint-all", {"release": "lint-release"}, cpu_s=20),
    "console-lint": Row("30 s", "ESLint and tsc", cpu_s=10),
    "workflow": Row("1 s", "actionlint on the workflow that calls .ci/run"),
    "layers": Row("5 s", "folders include only what they may"),
    "loops": Row("1 s", "packet loops reach no slow call"),
    "house": Row("5 s", "no figure of tests/house.json rises"),
    "docs": Row("10 s", "the manual's links, examples and generated pages"),
    "manual": Row("10 s", "the manual as a static site", variants={"browser": "manual-browser"}),
    "monitoring": Row("30 s", "each fault raises its alert", cpu_s=10),
    "defects": Row("hours", "the tests catch each planted defect"),
    "mutate": Row("5 s", "the planted defects still fit the sources"),
    "runner": Row("5 s", "tests of tests/run itself"),
    "docs-rules": Row("1 s", "tests of the manual's checker"),
    "chaos-checker": Row("1 s", "tests of the checker that judges a run of chaos"),
    "report": Row("1 s", "tests of the benchmarks' report"),
}
# The large builds, by preset and name: their CPU seconds in that table with empty caches, one of their programs, and the suites that need them.
BUILDS = {
    ("release", "programs"): (190, "ananta-mux", set(tiers.LABS) | set(tiers.GATEWAY_LABS)),
    ("release", "unit tests"): (130, "test-base", {"pure", "virtual", "real"}),
    ("release", "simulator"): (5, "ananta-sim", {"sim"}),
    ("release", "fuzz targets"): (7, "fuzz-parse", {"corpus"}),
    (gate.ASAN_PRESET, "unit tests"): (155, "test-base", {"asan"}),
    (gate.ASAN_PRESET, "fuzz targets"): (35, "fuzz-parse", {"fuzz"}),
}


def weights_of(suites: set[str], is_built: Callable[[str, str], bool]) -> dict[str, float]:
    """The weight of each account of a run. `is_built` takes a preset and a program. A variant weighs as much as its suite."""
    weights: dict[str, float] = collections.defaultdict(float)
    for name, row in ROWS.items():
        for suite in suites & {name, *row.variants.values()}:
            account = f"unit {tiers.UNITS[suite][0] or 'release'}" if suite in tiers.UNITS else suite
            weights[account] += row.cpu_s
    for (preset, what), (cpu_s, program, users) in BUILDS.items():
        if suites & users and not is_built(preset, program):
            weights[f"build {preset}: {what}"] = cpu_s
    return dict(weights)


def suites_of(word: str) -> list[str]:
    """The suites that a word of the command line names. A filter names none."""
    return tiers.GROUPS.get(word, [word] if word in tiers.SUITES else [])


def variants_of(suite: str) -> dict[str, str]:
    """The suite that each option runs instead of this one."""
    row = ROWS.get(suite)
    if row is None:
        return {}
    variants = {"--long": row.long} if row.long else {}
    return variants | {f"--with {word}": variant for word, variant in row.variants.items()}


def tier_of(suite: str) -> str:
    """The first command that runs the suite."""
    tier = next((group for group in ("all", "ci", "release-check") if suite in tiers.GROUPS[group]), "campaigns")
    return f"{tier}*" if suite in gate.IN_PART else tier


def table() -> str:
    lines = [f"{'SUITE':16}{'TIME':9}{'IN':15}PURPOSE"]
    for suite, row in ROWS.items():
        options = ["--long"] if row.long else []
        if row.variants:
            options.append(f"--with {'|'.join(row.variants)}")
        lines.append(f"{suite:16}{row.time:9}{tier_of(suite):15}{row.purpose}" + "".join(f" [{option}]" for option in options))
    lines += ["", "TIME is a rough guide for two cores, without the build. IN is the first group that runs the suite.",
              "A star means that it runs only a part, and release-check runs the rest."]
    return "\n".join(lines)
