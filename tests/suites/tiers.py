"""The suites, the tiers that they make up, and what each suite builds and runs. docs/internals/testing.md explains them."""

import dataclasses
import functools
import os
import pathlib
import tempfile

from suites import conda_programs, fuzz, gate, sim, unit
from suites.lab import KUBERNETES_TESTS, PROGRAMS, LabSuite, name_of
from suites.processes import CALMLY, REPOSITORY, TIMEOUT_S, run
from suites.schedule import ALONE, CALCULATES, FILLS, LAB, WAITS, Job, programs_of

DETERMINISTIC = ["runner", "layers", "loops", "house", "docs", "docs-rules", "report", "mutate", "monitoring", "chaos-checker", "pure", "virtual",
                 "sim", "corpus", "tenant-memory", "openapi"]
STEADY = ["real", "lab-steady", "api-lab"]
SHARP = ["timed", "lab-sharp"]
CHECKS = ["format", "lint", "workflow", "bench", "asan", "fuzz", "sim-rest", "growth", "lab-lengthy", "lab-ci", "released", "doors", "pair",
          "kubernetes", "console-lint", "console-lab", "manual"]
PROXIED = ["api-nginx", "api-haproxy", "console-nginx", "console-haproxy", "sign-on"]
# The release check. Its stages run in this order, and the suites of a stage run side by side.
RELEASE_STAGES = {
    "labs": ["compile", "lint-release", "bench", "sim-rest", "histories", "splits", "repeats", "clocks", "oversized", "chaos", "broken-disks",
             "lab-lengthy", "lab-ci", "lab-shared", "kubernetes", "console-lab", *PROXIED, "opentofu", "manual-browser"],
    "sanitizers": ["asan-all", "tsan", "doors", "guides", "guides-finalized", "soaks"],
    "timing": ["lab-sharp", "upgrades", "api-long", "console-long", "growth-ip6", "growth-networks", "pod-change", "tenant-cost", "manager-memory"],
    "packaging": ["packages", "portable"],
}
RELEASE_MINUTES = {"labs": 50, "sanitizers": 85, "timing": 25, "packaging": 20}  # the budget of each stage, on two cores with empty caches
# Each of these stops at a deadline.
CAMPAIGNS = ["sim-long", "ownership", "networks", "rollbacks", "replay-flips", "gateway-memory", "machine-cost", "port-cost", "paper", "surroundings",
             "noisy", "slow-disks", "machines", "histories-long", "repeats-long", "clocks-long", "kubernetes-long", "fuzz-long", "lint-all", "cards",
             "readme", "api-debian13", "distributions", "architectures", "downloads", "guides-upgraded", "pair-long",
             "soak-servers", "soak-pair", "soak-cloud", "soak-routed", "defects"]
GROUPS = {
    "all": DETERMINISTIC + STEADY,
    "ci": DETERMINISTIC + STEADY + SHARP + CHECKS,
    "release-check": [suite for stage in RELEASE_STAGES.values() for suite in stage],
    **RELEASE_STAGES,
    "campaigns": CAMPAIGNS,
    "deterministic": DETERMINISTIC,
    "steady": STEADY,
    "sharp": SHARP,
    "unit": ["pure", "virtual", "real", "timed"],
    "lab": ["lab-steady", "lab-lengthy", "lab-sharp"],
    "api": ["openapi", "api-lab"],
    "console": ["console-lint", "console-lab"],
    "proxies": PROXIED,
}
SUITES = list(dict.fromkeys(GROUPS["ci"] + GROUPS["release-check"] + CAMPAIGNS))
# Their part in the gate needs no guests.
NEED_GUESTS = {"lab-ci", "lab-sharp", "upgrades", "machines", "cards", "guides", "guides-upgraded", "guides-finalized"}
NEED_PEERS = {"port-cost"}
NEED_BROWSER = {"console-lab", "console-long", "console-nginx", "console-haproxy", "sign-on", "manual-browser"}
NEED_NPM = {"openapi", "console-lint", *NEED_BROWSER}
# The jobs of FILLERS that only calculate use the processors that the suites of MOSTLY_WAITING leave idle.
FILLERS = {"lint", "bench", "sim", "sim-rest", "fuzz", "unit asan", "growth-ip6", "growth-networks", "pod-change"}
MOSTLY_WAITING = {"lab-sharp", "guides"}

# Suites that are one command, which passes or fails as a whole: the command, its lane, and the targets of the release build that it runs.
COMMANDS = {
    "runner": ("tests/suites/test_suites.py", CALCULATES, []),
    "layers": (".ci/check-layers", CALCULATES, []),
    "loops": (".ci/check-loops", CALCULATES, []),
    "house": ("tests/measure-house --check", CALCULATES, []),
    "docs": ("tests/docs/check", CALCULATES, []),
    "docs-rules": ("tests/docs/test_rules.py", CALCULATES, []),
    "manual": ("tests/docs/test_site.py Site Markdown", CALCULATES, []),
    "manual-browser": ("tests/docs/test_site.py Browser", CALCULATES, []),
    "report": ("tests/bench/reporting/test_report.py", CALCULATES, []),
    "mutate": ("tests/mutate/run --check", CALCULATES, []),
    "monitoring": ("tests/monitoring/check", CALCULATES, []),
    "chaos-checker": ("tests/chaos/test-history", CALCULATES, []),
    "format": (".ci/check-format", CALCULATES, []),
    "lint": (".ci/check-lint", CALCULATES, []),
    "lint-release": (".ci/check-lint --release", CALCULATES, []),
    "lint-all": (".ci/check-lint --all", CALCULATES, []),
    "packages": ("tests/distributions --packages", ALONE, PROGRAMS),
    "portable": ("tests/distributions --portable", ALONE, PROGRAMS),
    "readme": ("tests/distributions --readme", ALONE, []),
    "distributions": ("tests/distributions", ALONE, []),
    "api-debian13": ("tests/distributions --api", ALONE, []),
    "gateway-memory": ("tests/bench/gateway/gateway-load --transactions 5", ALONE, PROGRAMS),
    "machine-cost": ("tests/bench/machine-cost --check --rounds 9", ALONE, [*PROGRAMS, "cost-server"]),
    "port-cost": ("tests/bench/port-cost --check --rounds 45", ALONE, [*PROGRAMS, "port-cost-driver"]),
    "architectures": ("tests/architectures/check", ALONE, PROGRAMS),
    "downloads": ("tests/test_downloads.py", ALONE, []),
    "soaks": ("tests/soak/run --minutes 0", ALONE, []),
    "soak-servers": ("tests/soak/run servers", ALONE, []),
    "soak-pair": ("tests/soak/run pair", ALONE, []),
    "soak-cloud": ("tests/soak/run cloud", ALONE, []),
    "soak-routed": ("tests/soak/run routed", ALONE, []),
    "released": ("tests/released/check", LAB, [*PROGRAMS, "ananta-faults", "anantactl-dynamic"]),
    "replay-flips": ("tests/replay/flip", ALONE, []),
    "guides": ("tests/released/guides new", ALONE, PROGRAMS),
    "guides-upgraded": ("tests/released/guides upgraded", ALONE, PROGRAMS),
    "guides-finalized": ("tests/released/guides finalized", ALONE, PROGRAMS),
    "chaos": ("tests/chaos/run --seconds 45 --name chaosci", LAB, [*PROGRAMS, "ananta-faults", "ananta-fill"]),
    "broken-disks": ("tests/chaos/run --seconds 10 --faults broken_disk --name chaosio", LAB, [*PROGRAMS, "ananta-faults"]),
    "histories": ("tests/histories/run model --count 8", LAB, ["histories"]),
    "histories-long": ("tests/histories/run model --count 1000", LAB, ["histories"]),
    "pair": ("tests/pair/run", CALCULATES, ["ananta-pair"]),
    "pair-long": ("tests/pair/run --long", ALONE, ["ananta-pair"]),
    "splits": ("tests/histories/run splits", LAB, ["histories"]),
    "rollbacks": ("tests/histories/run rollbacks --count 30", LAB, ["histories"]),
    "repeats": ("tests/histories/run repeats --sample", LAB, ["histories"]),
    "repeats-long": ("tests/histories/run repeats", LAB, ["histories"]),
    "clocks": ("tests/histories/run clocks --sample", LAB, ["histories"]),
    "clocks-long": ("tests/histories/run clocks", LAB, ["histories"]),
    "ownership": ("tests/property/ownership/run", ALONE, ["test-property-ownership"]),
    "networks": ("tests/property/ownership/run networks", ALONE, ["test-property-networks"]),
    "cards": ("tests/cards/check", ALONE, PROGRAMS),
    "bench": ("tests/bench/check-instructions", CALCULATES, ["mux-bench", "agent-bench"]),
    "pod-change": ("tests/bench/check-pod-change", CALCULATES, ["test-kubernetes-sync-size"]),
    "growth": ("tests/bench/check-growth", CALCULATES, ["config-bench"]),
    "growth-ip6": ("tests/bench/check-growth --ip6 --no-prefixes", CALCULATES, ["config-bench"]),
    "growth-networks": ("tests/bench/check-growth --networks --ip6 --hosts 150 450", CALCULATES, ["config-bench"]),
    "tenant-cost": ("tests/bench/check-tenant-cost", CALCULATES, ["tenant-bench"]),
    "oversized": ("tests/doors/oversized", LAB, PROGRAMS),
    "tenant-memory": ("tests/bench/check-tenant-memory", CALCULATES, ["tenant-memory"]),
    "manager-memory": ("tests/bench/check-manager-memory", CALCULATES, ["manager-memory"]),
    "openapi": ("tests/api/check-description", CALCULATES, ["anantactl"]),
    "console-lint": (".ci/check-console", CALCULATES, ["anantactl"]),
}
# These commands run once for each of their last arguments, so that an interrupted run loses only one part.
PARTS = {"soaks": ["servers", "pair", "cloud"], "pair-long": [f"{part}/10" for part in range(1, 11)]}
# Suites of lab tests: the classes of their tests (tests/lab/classes.py), and the profile of their labs (tests/lab/profiles.py).
LABS = {
    "lab-steady": (["steady"], "steady"),
    "lab-lengthy": (["lengthy"], "steady"),
    "lab-ci": (["ci"], "steady"),
    "lab-sharp": (["sharp"], "sharp"),
    "lab-shared": (["steady", "lengthy", "ci"], "shared"),
    "noisy": (["steady", "lengthy"], "production"),
    "slow-disks": (["steady", "lengthy"], "slow-disks"),
    "machines": (["long"], "sharp"),
    "upgrades": (["long"], "sharp"),
    "surroundings": (["pairs"], "steady"),
    "paper": (["paper"], "on-disk"),
}
UPGRADES = ("lab test_pair_upgrade.", "lab test_site_upgrade.")  # the part of machines that the release check has
LAB_BENCHMARKS = {"machines": "card-bench", "paper": "manager-bench"}  # that the tests of a suite run
# Suites of tests/kubernetes: the class of their tests, and their lane.
KUBERNETES = {"kubernetes": ("steady", LAB), "kubernetes-long": ("long", ALONE)}
# Suites whose tests share one lab with a gateway: their folder in tests, the class of their tests, their lane, and the proxy in front.
GATEWAY_LABS = {
    "api-lab": ("api", "steady", LAB, ""),
    "api-long": ("api", "long", ALONE, ""),
    "console-lab": ("console", "steady", LAB, ""),
    "console-long": ("console", "long", ALONE, ""),
    **{f"{folder}-{proxy}": (folder, "steady", LAB, proxy) for folder in ("api", "console") for proxy in ("nginx", "haproxy")},
    "sign-on": ("sign_on", "long", LAB, ""),
    "opentofu": ("opentofu", "long", LAB, ""),
}
# Suites of test programs: the preset (None: that of --preset), and the labels of the programs.
UNITS = {
    "pure": (None, ["PURE"]),
    "virtual": (None, ["VIRTUAL"]),
    "real": (None, ["REAL"]),
    "timed": (None, ["TIMED"]),
    "asan": (gate.ASAN_PRESET, list(unit.LANES)),
    "asan-all": ("asan", list(unit.LANES)),
    "tsan": ("tsan", ["THREADED"]),
}
DOOR_PROGRAMS = ["ananta-manager", "ananta-gateway", "ananta-agent", "anantactl"]
SIMULATIONS = ("sim", "sim-rest", "sim-long")
FUZZERS = {"corpus": "release", "fuzz": gate.ASAN_PRESET, "fuzz-long": "asan"}  # and their presets


class Plan:
    """Builds what the chosen suites need, and hands their jobs to the schedule. The labs come first, since they wait longest.

    It chooses the tests of a suite before it builds for them, so a filter that matches nothing compiles nothing."""

    def __init__(self, schedule, suites, preset, keep, is_gate=False):
        self.schedule = schedule
        self.report = schedule.report
        self.suites = suites
        self.preset = preset
        self.keep = keep
        self.is_gate = is_gate
        if "asan" in suites and self.report.is_filtered and not is_gate:  # a filter may name any program
            self.suites = suites - {"asan"} | {"asan-all"}
        self.is_quick = suites == set(GROUPS["all"]) and not self.report.is_filtered

    def install(self, argv):
        """Installs the packages that only tests need. The compilers are there already, so the builds begin meanwhile."""
        def build():
            if self.preset != "release" or self.report.is_filtered:
                return
            if self.suites & LABS.keys():
                self.schedule.build(self.preset, "programs", PROGRAMS)
            self.build_units(None)

        if not self.schedule.make_beside("dependencies", argv, build):
            raise SystemExit("the packages for the tests are missing")

    def carry_out(self):
        if self.suites & NEED_NPM and not self.report.is_filtered:  # early, since the download is slow
            self.schedule.add("build npm packages", [Job("npm packages", self.install_npm, WAITS)])
        self.add_commands(are_built=False)
        self.add_workflow()
        self.add_labs()
        self.add_doors()
        self.add_units(None)
        self.add_commands(are_built=True)
        self.add_simulations()
        self.add_units(gate.ASAN_PRESET)
        self.add_units("asan")
        self.add_fuzzers()
        self.add_units("tsan")
        self.add_defects()
        name = "compile: every target"
        if "compile" in self.suites and self.report.needs(name) and self.schedule.build("release", "the rest", ["all"]):
            self.report.add("ok", name)
        self.schedule.finish()

    def add(self, suite, jobs):
        if suite in FILLERS and self.suites & MOSTLY_WAITING:
            jobs = [dataclasses.replace(job, kind=FILLS) if job.kind == CALCULATES else job for job in jobs]
        self.schedule.add(suite, jobs)

    def install_npm(self):
        return self.schedule.make("npm packages", [f"{REPOSITORY}/tests/install-npm"])

    def add_commands(self, are_built):
        for suite, (command, lane, targets) in COMMANDS.items():
            if suite not in self.suites or bool(targets) != are_built:
                continue
            lines = [f"{command} {part}" for part in PARTS[suite]] if suite in PARTS else [command]
            lines = [line for line in lines if self.report.needs(f"{suite}: {line}")]
            if lines and (not targets or self.schedule.build("release", suite, targets)):
                more = gate.ARGUMENTS.get(suite, []) if self.is_gate else []
                timeout_s = None if suite in CAMPAIGNS else TIMEOUT_S
                self.add(suite, [self.command_job(f"{suite}: {line}", [*line.split(), *more], lane, timeout_s) for line in lines])

    def add_doors(self):
        name = "doors: tests/doors/check"
        preset = "release" if self.is_gate else "asan"
        if "doors" in self.suites and self.report.needs(name) and self.schedule.build(preset, "programs", DOOR_PROGRAMS):
            self.add("doors", [self.command_job(name, ["tests/doors/check"], LAB, preset=preset)])

    def add_workflow(self):
        name = "workflow: actionlint"
        job = self.command_job(name, ["/usr/bin/env", "actionlint", ".github/workflows/ci.yml"], WAITS)
        provide = functools.partial(conda_programs.provide, self.schedule, "workflow", conda_programs.ACTIONLINT)
        if "workflow" in self.suites and self.report.needs(name):
            self.add("workflow", [dataclasses.replace(job, run=lambda: provide() and job.run())])

    def add_simulations(self):
        for suite in (suite for suite in SIMULATIONS if suite in self.suites):
            jobs = list(sim.jobs(self.report, programs_of("release"), suite, self.is_gate))
            if jobs and self.schedule.build("release", "simulator", ["ananta-sim"]):
                self.add(suite, jobs)

    def add_defects(self):
        """One job for each list. Each builds in copies of the tree, and uses all processors."""
        for path in sorted(pathlib.Path(REPOSITORY, "tests", "mutate").glob("*.defects")) if "defects" in self.suites else []:
            name = f"defects: {path.stem}"
            needs_kubernetes = "lab:'kubernetes " in path.read_text(encoding="utf-8")
            if self.report.needs(name) and (not needs_kubernetes or conda_programs.provide(self.schedule, name, conda_programs.KUBERNETES)):
                self.add("defects", [self.command_job(name, ["tests/mutate/run", path.stem], ALONE, timeout_s=None)])

    def command_job(self, name, argv, lane, timeout_s=TIMEOUT_S, preset="release"):
        def carry_out():
            env = {**os.environ, "ANANTA_BIN": programs_of(preset)}
            if lane != ALONE:  # some of those enter systems with a /tmp of their own
                env["TMPDIR"] = tempfile.gettempdir()
            command = [*(CALMLY if lane == CALCULATES else []), os.path.join(REPOSITORY, argv[0]), *argv[1:]]
            done = run(command, timeout_s, on_line=functools.partial(self.schedule.note_output, name), env=env)
            self.report.add("ok" if done.code == 0 else "FAIL", name, done.seconds, "" if done.code == 0 else done.said)

        return Job(name, carry_out, lane, expected_s=60)

    def add_labs(self):
        wanted = {suite: LABS[suite] for suite in LABS if suite in self.suites}
        if not wanted and not self.suites & {*KUBERNETES, *GATEWAY_LABS}:
            return
        if os.geteuid() != 0:
            self.report.add("skip", "lab", text="network namespaces need root")
            return
        labs = LabSuite(self.report, programs_of(self.preset), self.keep)
        chosen = {suite: [test for test in self.part_of(suite, labs.choose(test_classes, profile)) if self.report.needs(name_of(test, profile))]
                  for suite, (test_classes, profile) in wanted.items()}
        shared = [*self.gateway_jobs(labs), *self.kubernetes_jobs(labs)]
        if not shared and not any(chosen.values()):
            return
        benchmarks = [program for suite, program in LAB_BENCHMARKS.items() if suite in self.suites]
        if not self.schedule.build(self.preset, "programs", [*PROGRAMS, "ananta-faults", *benchmarks]):
            return
        for suite, jobs in shared:
            self.schedule.add(suite, jobs)
        for version in sorted({gate.version_of(test) for tests in chosen.values() for test in tests}):
            if version:
                self.schedule.make(f"version {version}", [f"{REPOSITORY}/tests/released/build", version])
            for suite, (_, profile) in wanted.items():
                tests = [test for test in chosen[suite] if gate.version_of(test) == version]
                where = f"{suite} {version}".strip()
                self.schedule.add(suite, labs.alone(tests, profile) if profile == "sharp" else labs.side_by_side(tests, profile, where))

    def part_of(self, suite, tests):
        if suite == "upgrades":
            return [test for test in tests if gate.name_of(test).startswith(UPGRADES)]
        return [test for test in tests if not self.is_gate or gate.has_lab_test(suite, test)]

    def gateway_jobs(self, labs):
        for suite, (folder, test_class, lane, proxy) in GATEWAY_LABS.items():
            directory = f"{REPOSITORY}/tests/{folder}"
            tests = self.part_of(suite, labs.choose([test_class], "steady", directory)) if suite in self.suites else []
            if tests and test_class == "steady" and not self.report.is_filtered:
                tests += labs.choose(["closing"], "steady", directory)
            if tests:
                yield suite, labs.together(suite, tests, lane, functools.partial(self.provide_tools, suite), proxy)

    def provide_tools(self, suite):
        bundle = {"sign-on": conda_programs.OAUTH2_PROXY, "opentofu": conda_programs.OPENTOFU}.get(suite)
        if bundle and not conda_programs.provide(self.schedule, suite, bundle):
            return False
        return suite not in NEED_NPM or self.install_npm()

    def kubernetes_jobs(self, labs):
        for suite, (test_class, lane) in KUBERNETES.items():
            tests = self.part_of(suite, labs.choose([test_class], "steady", KUBERNETES_TESTS)) if suite in self.suites else []
            if tests:
                provide = functools.partial(conda_programs.provide, self.schedule, suite, conda_programs.KUBERNETES)
                yield suite, labs.together(suite, tests, lane, provide)

    def add_fuzzers(self):
        for suite, preset in FUZZERS.items():
            programs = fuzz.choose(self.report, preset, suite) if suite in self.suites and self.schedule.configure(preset) else []
            if programs and self.schedule.build(preset, "fuzz targets", programs):
                self.add(suite, fuzz.jobs(self.report, programs_of(preset), suite, programs))

    def runs_program(self, program, of_preset):
        if of_preset == gate.ASAN_PRESET:
            return program in gate.SANITIZED_PROGRAMS
        if self.is_gate:
            return gate.has_program(program)
        return not self.is_quick or program not in unit.LENGTHY

    def build_units(self, of_preset):
        """Returns the programs, as unit.choose() does; none if the build fails."""
        labels = [label for suite, (preset, labels) in UNITS.items() if suite in self.suites and preset == of_preset for label in labels]
        preset = of_preset or self.preset
        if labels and self.schedule.configure(preset):
            programs = {program: label for program, label in unit.choose(self.report, preset, labels).items() if self.runs_program(program, of_preset)}
            if of_preset == gate.ASAN_PRESET and not self.report.is_filtered:
                for program in sorted(gate.SANITIZED_PROGRAMS - programs.keys()):
                    self.report.add("FAIL", f"asan: gate.py names {program}, which does not exist")
            if programs and self.schedule.build(preset, "unit tests", programs):
                return programs
        return {}

    def add_units(self, of_preset):
        preset = of_preset or self.preset
        self.add(f"unit {preset}", unit.jobs(self.report, preset, self.build_units(of_preset)))
