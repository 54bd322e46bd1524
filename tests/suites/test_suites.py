#!/usr/bin/env python3
"""That the runner cannot take for a success what is none: tests that were skipped, that left something behind, or that tested nothing."""

import contextlib
import io
import math
import os
import pathlib
import re
import select
import signal
import subprocess
import sys
import tempfile
import threading
import unittest
import unittest.mock

sys.dont_write_bytecode = True
HERE = os.path.dirname(os.path.realpath(__file__))
sys.path[:0] = [os.path.dirname(HERE), os.path.join(os.path.dirname(HERE), "lab"), os.path.join(HERE, "..", "..", ".ci")]

import classes  # noqa: E402  (found through the line above)
import data_paths  # noqa: E402
import harness  # noqa: E402
import runner  # noqa: E402
import sentences  # noqa: E402
import command_rows  # noqa: E402
from lint_cache import LintCache  # noqa: E402
from sources import changed_since, code_of, merge_base  # noqa: E402
from suites import catalog, conda_programs, estimate, fuzz, gate, ledger, sim, stages, tiers, unit  # noqa: E402
from suites.accounts import Accounts  # noqa: E402
from suites.lab import flatten  # noqa: E402
from suites.processes import CALMLY, Outcome, run  # noqa: E402
from suites.report import Report  # noqa: E402
from suites.schedule import ALONE, CALCULATES, FILLS, Job, Lane, Schedule  # noqa: E402
from suites.test_first_run import FirstRun  # noqa: E402, F401  (unittest finds it here)
from suites.test_interruptions import Interruptions  # noqa: E402, F401  (unittest finds it here)


def outcomes(report):
    return report.passed, report.failed, report.skipped


class Reports(unittest.TestCase):
    def setUp(self):
        self.said = io.StringIO()
        self.enterContext(contextlib.redirect_stdout(self.said))
        self.report = Report(is_strict=True)
        self.report.allowed = [re.compile("^unit release test-bird")]

    def report_unit(self, program, said, *lines, code=0):
        unit.report_program(self.report, f"unit release {program}", Outcome(code, said, 0.0), lines)

    def test_a_skip_without_a_reason_in_the_list_is_a_failure(self):
        self.report_unit("test-routes", "no privilege", code=unit.SKIPPED_EXIT)
        self.assertEqual(outcomes(self.report), (0, 1, 0))
        self.report_unit("test-bird", "BIRD is not installed", code=unit.SKIPPED_EXIT)
        self.assertEqual(outcomes(self.report), (0, 1, 1))

    def test_a_test_that_was_skipped_has_not_passed(self):
        self.report_unit("test-bird", "\nskipped: a: BIRD is not installed\n", "ok 1 - ./t.c:bird:a: Passed", "ok 2 - ./t.c:bird:b: Passed")
        self.assertEqual(outcomes(self.report), (1, 0, 1))

    def test_a_program_without_tests_and_one_that_crashes_have_failed(self):
        self.report_unit("test-none", "")
        self.report_unit("test-crash", "", "ok 1 - ./t.c:bird:a: Passed", code=-11)
        self.assertEqual(outcomes(self.report), (1, 2, 0))

    def test_failures_are_said_again_at_the_end(self):
        self.report.add("FAIL", "early", text="the cause")
        self.report.add("ok", "late")
        with tempfile.TemporaryDirectory() as scratch, unittest.mock.patch("suites.report.DURATIONS", os.path.join(scratch, "durations.json")):
            self.report.close()
        *_, name, cause, _, counts = self.said.getvalue().splitlines()
        self.assertEqual([name, cause, counts], ["failed: early", "      the cause", "1 passed, 1 failed, 0 skipped"])


class Fuzzing(unittest.TestCase):
    def test_what_no_input_reaches_is_a_failure(self):
        self.assertEqual(fuzz.problem_of(Outcome(0, "#2 INITED\nDone 2 runs\n", 1.0)), "")
        self.assertEqual(fuzz.problem_of(Outcome(0, "Done 2 runs\nnever reached: a flow\n", 1.0)), "never reached: a flow")


class Processes(unittest.TestCase):
    def test_what_calculates_gives_way_with_its_whole_session(self):
        self.assertEqual(int(run([*CALMLY, "nice"]).said), min(19, os.nice(0) + 5))
        if os.path.exists("/proc/self/autogroup") and os.geteuid() == 0:  # others may set it only ten times a second
            self.assertIn(f"nice {min(19, os.nice(0) + 5)}", run([*CALMLY, "cat", "/proc/self/autogroup"]).said)

    def test_a_command_that_does_not_end_in_time_is_ended_with_all_it_started(self):
        with tempfile.NamedTemporaryFile("r") as file:
            done = run(["sh", "-c", f"sleep 100 & echo $! > {file.name}; echo begun; wait"], timeout_s=1)
            self.assertEqual((done.code, done.said.split("\n")[0]), (124, "begun"))
            child = int(file.read())
            with contextlib.suppress(ProcessLookupError):  # it is gone already
                child_fd = os.pidfd_open(child)
                self.addCleanup(os.close, child_fd)
                self.assertEqual(select.select([child_fd], [], [], 30)[0], [child_fd], "it has ended")


class Lanes(unittest.TestCase):
    def test_the_longest_job_comes_first_as_the_last_run_has_it(self):
        report = Report()
        report.before = {"a": 1, "b": 30}
        lane = Lane(0, report)
        order = []
        lane.put(Job(name, lambda name=name: order.append(name), expected_s=5) for name in "abc")
        lane.finish()
        self.assertEqual(order, ["b", "c", "a"])

    def test_fillers_begin_after_the_other_lanes_and_give_way_to_the_jobs_that_are_alone(self):
        schedule, seen, has_filled = Schedule(Report()), [], threading.Event()

        def note(kind):
            seen.append((kind, int(run(["nice"]).said)))

        schedule.add("test", [Job("filler", lambda: (note(FILLS), has_filled.set()), FILLS)])
        schedule.add("test", [Job("alone", lambda: has_filled.wait(60) and note(ALONE), ALONE), Job("first", lambda: note(CALCULATES))])
        schedule.finish()
        self.assertEqual(seen, [(CALCULATES, os.nice(0)), (FILLS, min(19, os.nice(0) + 5)), (ALONE, os.nice(0))])


class Times(unittest.TestCase):
    def test_processor_time_goes_to_the_innermost_account(self):
        accounts = Accounts()
        with accounts.charge("suite"), accounts.charge("build"):
            run([sys.executable, "-c", "import time\nwhile time.process_time() < 0.2: pass"])
        self.assertGreater(accounts.by_name["build"].cpu_s, 0.1)
        self.assertEqual(accounts.by_name["suite"].cpu_s, 0)


class Estimates(unittest.TestCase):
    def test_a_steady_pace_gives_the_true_time_on_any_machine_once_enough_is_known(self) -> None:
        for whole_s in (120, 7200):
            pace = estimate.Pace()
            left = [pace.seconds_left(now_s, now_s / whole_s, 1 - now_s / whole_s) for now_s in range(whole_s)]
            self.assertEqual(set(left[:max(20, whole_s // 50)]), {None})
            self.assertAlmostEqual(left[whole_s // 2] or 0, whole_s / 2)

    def test_a_quick_start_is_forgotten_and_a_standstill_gives_no_estimate(self) -> None:
        pace = estimate.Pace()
        left = [pace.seconds_left(now_s, done, 1000 - done) for now_s, done in ((0, 0), (30, 500), (90, 560), (120, 560))]
        self.assertEqual(left[2:], [440, None])

    def test_a_first_run_counts_the_suites_that_are_not_queued_yet(self) -> None:
        schedule = Schedule(Report(), {"build programs": 100, "lab": 300})
        self.assertIsNone(schedule.seconds_left(0))
        schedule.make("programs", ["echo", "[1/7] Building"])
        self.assertEqual(schedule.seconds_left(60), 180)
        schedule.finish()
        self.assertIsNone(schedule.seconds_left(90))

    def test_a_filtered_run_counts_its_own_tests_by_their_last_durations(self) -> None:
        schedule = Schedule(Report("a|b"))
        schedule.report.before = {"a": 10, "b": 30}
        schedule.add("lab", [Job("lab", lambda: None, ALONE, math.inf, tests=["a", "b"])])
        self.assertIsNone(schedule.seconds_left(0))
        schedule.is_all_queued = True
        self.assertIsNone(schedule.seconds_left(100))
        schedule.report.add_duration("a", 20)
        self.assertEqual(schedule.seconds_left(120), 60)


class IdleLab(harness.Lab):
    """One without nodes, for the rules of the harness itself."""

    def move_client(self, number):
        return "", ""

    def down(self):
        pass

    def repair(self):
        pass

    def forget(self):
        return True


class BrokenLab(IdleLab):
    """One in which a fault has left something for good."""

    def repair(self):
        raise AssertionError("mux1 is still down")


class Examples:
    """Tests that Harness runs."""

    class OfLab(harness.LabTest):
        def passes(self):
            pass

        def has_an_election(self):
            self.lab.term += 1

        @classes.elects
        @classes.sharp
        def causes_an_election(self):
            self.lab.term += 1

    @classes.long_tier
    class OfLongTier(OfLab):
        pass


class Harness(unittest.TestCase):
    def problems(self, name, lab, profile="steady"):
        """What the test says when it runs in the lab."""
        harness.Labs.shared, harness.Labs.term = lab, lab.term
        result = unittest.TestResult()
        with unittest.mock.patch.object(harness.Lab, "profile", harness.PROFILES[profile]):
            Examples.OfLab(name)(result)
        return [text.splitlines()[-1] for _, text in result.errors + result.failures]

    def test_a_lab_that_does_not_recover_fails_the_test_that_left_it_so(self):
        [problem] = self.problems("passes", BrokenLab("none"))
        self.assertIn("does not recover from this test: AssertionError: mux1 is still down", problem)
        self.assertIsNone(harness.Labs.shared)

    def test_an_election_fails_a_test_of_a_steady_lab_that_does_not_declare_it(self):
        [problem] = self.problems("has_an_election", IdleLab("none"))
        self.assertRegex(problem, "unexpected election during .*has_an_election: the term went from 0 to 1")
        for name, profile in (("passes", "steady"), ("causes_an_election", "steady"), ("has_an_election", "production")):
            self.assertEqual(self.problems(name, IdleLab("none"), profile), [])

    def test_the_class_of_a_method_goes_before_that_of_its_test_case(self):
        tests = [of(name) for of in (Examples.OfLab, Examples.OfLongTier) for name in ("passes", "causes_an_election")]
        self.assertEqual([classes.class_of(test) for test in tests], ["steady", "sharp", "long", "sharp"])


class ObjectsOfEvents(unittest.TestCase):
    HELPER = "static size_t first_word(const char *text)\n{\n\treturn strcspn(text, \" \");\n}\n"

    def test_code_that_takes_an_object_apart_is_refused(self):
        for path, code in [("a.c", 'strcspn(e->object, " /");'),
                           ("a.c", 'sscanf(e.object, "entry %u", &n);'),
                           ("a.c", "ip_addr_parse(t->object, &dip, NULL);"),
                           ("a.c", "if (e->object[n] == ' ')"),
                           ("a.c", "const char *text = e->object;\nstrrchr(text, ' ');"),
                           ("a.c", 'const char *o = json_get_text(event, "object");\nstrstr(o, name);'),
                           ("a.c", self.HELPER + "first_word(e.object);"),
                           ("a.js", 'const [id] = event.object.split(" ");')]:
            with self.subTest(code):
                (breach,) = sentences.object_breaches({path: code})
                self.assertTrue(breach.startswith(f"{path}:{len(code.splitlines())}: "), breach)

    def test_a_whole_object_may_be_compared_and_its_module_may_decode_it(self):
        self.assertEqual([], list(sentences.object_breaches({
            "a.c": self.HELPER + "strcmp(e->object, mux); first_word(e->what); event_object_parse(kind, f->object); // strchr(e->object, ' ')",
            "common/model/event_object.c": "strchr(e->object, '/');"})))

    def test_an_exception_that_is_not_needed_is_refused(self):
        self.assertTrue(list(sentences.object_breaches(dict.fromkeys(sentences.OBJECT_EXCEPTIONS, ""))))


class CommandRows(unittest.TestCase):
    ROW = 'OPTION("--tenant", "NAME", VALUE_TEXT, "the tenant")\n'

    def test_an_option_without_a_row_and_a_decision_by_a_commands_word_are_refused(self):
        for code in ('options_get(o, "--tennant");', 'options_has_any(o, "--tenant", "--pool");', 'strcmp(cli->command->verb, "list");',
                     'strstr(o->operands[0], "vip");'):
            with self.subTest(code):
                (breach,) = command_rows.breaches({"manager/clients/cli/a.c": self.ROW + code})
                self.assertTrue(breach.startswith("manager/clients/cli/a.c:2: "), breach)

    def test_the_lookup_of_a_command_may_read_its_words(self):
        code = self.ROW + 'options_get(o, "--tenant"); strcmp(c->noun, noun);'
        self.assertEqual(list(command_rows.breaches({"manager/clients/cli/shell/dispatch.c": code})), [])


class LintPasses(unittest.TestCase):
    def setUp(self):
        self.enterContext(unittest.mock.patch.dict(os.environ, XDG_CACHE_HOME=self.enterContext(tempfile.TemporaryDirectory())))
        self.enter_clone().note_pass("a.c", f"-I{os.getcwd()}", [os.path.abspath("a.h")], math.inf)
        self.cache = self.enter_clone()
        self.flags = f"-I{os.getcwd()}"

    def enter_clone(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        for name in ("a.c", "a.h"):
            pathlib.Path(name).write_bytes(b"old")
        return LintCache()

    def test_a_pass_holds_in_another_clone_until_an_input_changes(self):
        self.assertFalse(self.cache.has_passed("a.c", self.flags + " -DX"))
        for path in map(pathlib.Path, ("a.c", "a.h")):
            self.assertTrue(self.cache.has_passed("a.c", self.flags))
            path.write_bytes(b"new")
            self.assertFalse(self.cache.has_passed("a.c", self.flags))
            path.unlink()
            self.assertFalse(self.cache.has_passed("a.c", self.flags))
            path.write_bytes(b"old")

    def test_a_file_that_changes_while_the_linter_runs_has_not_passed(self):
        began = os.stat("a.h").st_ctime
        pathlib.Path("a.h").write_bytes(b"new")
        self.cache.note_pass("a.c", self.flags, ["a.h"], began)
        self.assertFalse(self.cache.has_passed("a.c", self.flags))


class NewCode(unittest.TestCase):
    OLD = '#include "a/b.h"\n#include <time.h>\n// Counts.\nint n = f("//a b", \'"\', /*is_x=*/true); // NOLINT(x)\n'

    def test_comments_and_the_paths_of_headers_are_no_code(self):
        self.assertEqual(code_of(self.OLD.replace("a/b.h", "c/b.h").replace("// Counts.", "/* It's\nnew. */")), code_of(self.OLD))

    def test_the_spelling_of_c23_is_no_new_code(self):
        self.assertEqual(code_of("struct a x = { 0 }; (void)text_copy(NULL);"), code_of("struct a x = {}; text_copy(nullptr);"))
        self.assertNotEqual(code_of("(void)write(1);"), code_of("write(1);"))

    def test_all_that_the_linter_reads_is_code(self):
        for old, new in (("time", "math"), ("int n", "intn"), ("a b", "a  b"), ("true", "false"), ("is_x", "is_y"), ("NOLINT(x)", "")):
            self.assertNotEqual(code_of(self.OLD.replace(old, new)), code_of(self.OLD), old)


class MergeBase(unittest.TestCase):
    def linted_after(self, line):
        commit = "commit() { touch $1; git add .; git -c user.name=test -c user.email=test@example.org commit -m $1; }"
        subprocess.run(["sh", "-ec", f"{commit}; {line}"], check=True, capture_output=True)
        return changed_since(merge_base())

    def test_lint_has_the_files_of_the_branch_and_on_main_those_of_the_last_commit(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        self.enterContext(unittest.mock.patch.dict(os.environ, ANANTA_LINT_BASE=""))
        self.enterContext(unittest.mock.patch("sources.last_release", lambda: "0" * 40))
        self.assertEqual(self.linted_after("git init -b main; commit a; commit b; touch c"), ["b", "c"])
        self.assertEqual(self.linted_after("git switch -c work; commit c; commit d; git switch main; commit e; git switch work"), ["c", "d"])
        os.environ["ANANTA_LINT_BASE"] = "main~2"
        self.assertEqual(self.linted_after("true"), ["b", "c", "d"])


class KubernetesPrograms(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(unittest.mock.patch.dict(os.environ, PATH=str(self.directory), XDG_CACHE_HOME=str(self.directory)))
        self.said = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.schedule = unittest.mock.Mock(report=Report("rollout", is_strict=True))

    def provide(self, *in_path):
        for name in in_path:
            (self.directory / name).touch(0o755)
        return conda_programs.provide(self.schedule, "kubernetes", conda_programs.KUBERNETES)

    def test_without_them_and_micromamba_even_a_strict_run_skips_and_says_why(self):
        self.assertFalse(self.provide("etcd"))
        self.assertEqual(outcomes(self.schedule.report), (0, 0, 1))
        self.assertRegex(self.said.getvalue(), "no kube-apiserver.*no micromamba")

    def test_those_in_the_path_need_no_installation(self):
        self.assertTrue(self.provide("micromamba", *conda_programs.KUBERNETES.programs))
        self.schedule.make.assert_not_called()

    def test_the_cache_keeps_only_a_complete_installation(self):
        def install(_, argv):
            argv[argv.index("-p") + 1].mkdir()
            return self.schedule.make.call_count > 1

        self.schedule.make.side_effect = install
        self.assertEqual([self.provide("micromamba") for _ in range(3)], [False, True, True])
        self.assertEqual(self.schedule.make.call_count, 2)


class Stages(unittest.TestCase):
    SUITES = {"first": ["a"], "second": ["b", "c"], "third": ["d"]}

    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.path = self.directory / "commit.jsonl"
        self.said = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        ledger.Ledger(self.path).begin(7)

    def run_tier(self, fails="", stops_at=""):
        """Returns the tests that have run."""
        report, ran = Report(), []

        def run_suite(suite):
            for test in filter(report.needs, self.SUITES[suite]):
                if test == stops_at:
                    raise KeyboardInterrupt
                ran.append(test)
                report.add("FAIL" if test == fails else "ok", test)

        with contextlib.suppress(KeyboardInterrupt):
            self.run_stages(self.SUITES, report, run_suite)
        return "".join(ran)

    def run_stages(self, names, report, run_suite, stop=None):
        stand_in = unittest.mock.Mock(run=lambda suites: run_suite(*suites), stop=stop)
        stages.run_all({name: {name} for name in names}, ledger.Ledger(self.path), report, stand_in, 3600)

    def test_a_campaign_stops_at_its_deadline_says_how_far_it_came_and_the_next_one_begins(self):
        report, schedules, pid_file = Report(), {}, self.directory / "pid"

        def pass_deadline(name, line):
            schedules["defects"].note_output(name, line)
            self.assertGreater(signal.setitimer(signal.ITIMER_REAL, 1e-6)[0], 3000)

        def run_suite(suite):
            schedule = schedules[suite] = Schedule(report)
            endless = ["sh", "-c", f"echo $$ > {pid_file}; echo 3 of 9 defects; exec sleep 600"]
            if suite == "defects":
                schedule.add(suite, [Job("first", lambda: report.add("ok", "first"), ALONE, expected_s=3),
                                     Job("second", lambda: run(endless, on_line=lambda line: pass_deadline("second", line)), ALONE, expected_s=2),
                                     Job("third", lambda: report.add("FAIL", "third"), ALONE)])
            else:
                schedule.add(suite, [Job("next", lambda: report.add("ok" if run(["true"]).code == 0 else "FAIL", "next"))])
            schedule.finish()

        self.run_stages(["defects", "cards"], report, run_suite, lambda: schedules["defects"].stop())
        self.assertRegex(self.said.getvalue(), r"defects +1 passed, 0 failed.*deadline with 1 of 3 jobs done; second: 3 of 9 defects\ncards +1 passed")
        self.assertEqual(list(ledger.Ledger(self.path).suites), ["cards"])
        self.assertRaises(ProcessLookupError, os.kill, int(pid_file.read_text()), 0)

    def test_only_campaigns_have_a_deadline(self):
        timers = []
        self.run_stages(["labs", "cards"], Report(), lambda _: timers.append(signal.getitimer(signal.ITIMER_REAL)[0] > 0))
        self.assertEqual(timers, [False, True])

    def test_the_stages_of_a_command_line(self):
        for line, wanted in (("release-check", [*tiers.RELEASE_STAGES]), ("packaging defects", ["packaging", "defects"]), ("sim --long", ["sim-long"]),
                             ("campaigns", tiers.CAMPAIGNS), ("machines test_xdp", []), ("ci", []), ("asan-all tsan", [])):
            self.assertEqual(list(runner.parse(line.split()).stages), wanted, line)

    def test_the_budgets_of_the_release_check_add_up_to_three_hours(self):
        self.assertLessEqual(sum(tiers.RELEASE_MINUTES[stage] for stage in tiers.RELEASE_STAGES), 180)

    def test_a_stage_that_is_run_again_leaves_the_others_passed(self):
        self.run_tier()
        ledger.Ledger(self.path).forget("second")
        self.assertEqual(self.run_tier(), "bc")

    def test_it_continues_within_a_suite_after_an_interruption_that_has_cut_a_line_off(self):
        self.assertEqual(self.run_tier(stops_at="c"), "ab")
        self.assertRegex(self.said.getvalue(), r"second +interrupted\nthird +not run\n1 of 3 stages")
        with self.path.open("a") as file:
            file.write('{"suite": "sec')
        self.assertEqual([self.run_tier(), self.run_tier()], ["cd", ""])
        self.assertEqual(ledger.Ledger(self.path).seed, 7)

    def test_a_failure_does_not_stop_it_and_is_not_remembered_as_a_pass(self):
        self.assertEqual([self.run_tier(fails="b"), self.run_tier(fails="b"), self.run_tier()], ["abcd", "b", "b"])
        ledger.Ledger(self.path).begin(8)
        self.assertEqual(self.run_tier(), "abcd")

    def test_a_test_program_that_has_passed_does_not_run_again(self):
        report = Report()

        def run_suite(_):
            unit.report_program(report, "unit release test-good", Outcome(0, "", 0.0), ["ok 1 - ./t.c:s:a: Passed"])
            unit.report_program(report, "unit release test-leak", Outcome(1, "", 0.0), ["ok 1 - ./t.c:s:a: Passed"])

        for step in (run_suite, lambda _: None):
            self.run_stages(["pure"], report, step)
        self.assertEqual([job.name for job in unit.jobs(report, "release", {"test-good": "PURE", "test-leak": "PURE"})], ["unit release test-leak"])

    def test_a_suite_that_runs_nothing_has_failed(self):
        report = Report()
        self.run_stages(["empty"], report, lambda suite: None)
        self.assertEqual((report.failed, ledger.Ledger(self.path).suites), (1, {}))

    def test_each_change_of_the_sources_has_another_ledger(self):
        def name_after(line):
            subprocess.run(["sh", "-ec", line], cwd=self.directory, check=True, capture_output=True)
            return ledger.name_sources(str(self.directory))

        commit = "git add .; git -c user.name=test -c user.email=test@example.org commit -m test"
        names = [name_after(line) for line in (f"git init; {commit}", "echo 1 > new", "echo 2 > new", commit, "echo 3 > new", "git checkout new")]
        self.assertEqual((len(set(names)), names[3]), (5, names[5]))

    def test_the_simulator_runs_each_line_once_and_again_with_other_seeds(self):
        self.assertEqual(sorted([*sim.lines_of("sim", 1), *sim.lines_of("sim-rest", 1)]), list(sim.lines()))
        first, second = ({tuple(options) for *_, options in sim.lines_of("sim-long", seed)} for seed in (10**6, 2 * 10**6))
        self.assertTrue(first and not first & second)


class Readme(unittest.TestCase):
    """tests/readme-promises.txt names the tests of each promise."""

    EXCUSES = ("none: ", "limit: ", "no uplink: ")
    ABOUT_SERVERS = re.compile(r"\b([Ss]ervers?|BPF|Kubernetes)\b")

    def setUp(self):
        self.root = pathlib.Path(HERE).parents[1]
        self.readme = (self.root / "README.md").read_text(encoding="utf-8").partition("## Documentation")[0]
        self.promises = gate.read_promises()

    def lab_tests_of_ci(self):
        for folder, top in (("lab", "lab"), ("kubernetes", "")):
            for test in flatten(unittest.TestLoader().discover(str(self.root / "tests" / folder), top_level_dir=str(self.root / "tests" / top))):
                if classes.class_of(test) not in ("long", "pairs", "paper") and not gate.version_of(test):
                    yield test

    def excuses_for(self, quote):
        """The words with which this promise can do without a test on a shared uplink."""
        excuses = ("limit: ",) if quote in self.readme.partition("## Limits")[2] else ()
        sentences = [sentence for sentence in re.split(r"(?<=\.) |\n", self.readme) if quote in sentence]
        if not any(map(self.ABOUT_SERVERS.search, sentences)):
            excuses += ("none: ", "no uplink: ")
        return excuses

    def test_each_promise_about_servers_names_a_test_on_a_shared_uplink(self):
        shared = [gate.name_of(test) for test in self.lab_tests_of_ci() if classes.has_shared_uplink(test)]
        without = [quote for quote, lines in self.promises.items() if not any(name.startswith(tuple(lines)) for name in shared)]
        self.assertEqual([quote for quote in without if not any(line.startswith(self.excuses_for(quote)) for line in self.promises[quote])], [])

    def test_each_line_of_prose_has_a_promise_and_each_promise_is_in_the_readme(self):
        prose = re.sub(r"(?s)```.*?```|<!--.*?-->|[^\n]*\n\| --- [^\n]*", "", self.readme)
        lines = [line for line in prose.splitlines() if line and line[0] not in "#!"]
        self.assertEqual([line for line in lines if not any(quote in line for quote in self.promises)], [])
        self.assertEqual([quote for quote, tests in self.promises.items() if quote not in self.readme or not tests], [])

    def test_ci_runs_the_test_of_each_promise(self):
        run_by_ci = {f"suite {suite}" for suite in tiers.GROUPS["ci"]}
        run_by_ci |= {f"sim {' '.join(options)}" for _, expected, options in sim.lines() if expected == "whole"}
        for path in self.root.glob("tests/unit/**/CMakeLists.txt"):
            run_by_ci |= {f"program test-{name}" for name in re.findall(r"ananta_test\((\S+)", path.read_text(encoding="utf-8"))}
        run_by_ci |= set(map(gate.name_of, self.lab_tests_of_ci()))
        named = [test for tests in self.promises.values() for test in tests if not test.startswith(self.EXCUSES)]
        self.assertEqual([test for test in named if not any(other.startswith(test) for other in run_by_ci)], [])


class Tiers(unittest.TestCase):
    def test_no_lab_test_relies_on_a_fixture_that_the_worker_does_not_run(self):
        folders = {"lab", "kubernetes", *(folder for folder, *_ in tiers.GATEWAY_LABS.values())}
        paths = [path for folder in folders for path in pathlib.Path(HERE).with_name(folder).glob("*.py")]
        fixture = re.compile(r"def (setUp|tearDown)(Module|Class)\b")
        self.assertEqual([path.name for path in paths if fixture.search(path.read_text(encoding="utf-8"))], [])

    def test_a_suite_runs_each_class_that_the_tests_of_its_folder_declare(self):
        suites = [(folder, test_class) for folder, test_class, *_ in tiers.GATEWAY_LABS.values()]
        suites += [("kubernetes", test_class) for test_class, _ in tiers.KUBERNETES.values()]
        decorators = {"lengthy": "lengthy", "sharp": "sharp", "in_ci": "ci", "long_tier": "long"}
        for folder in {folder for folder, _ in suites}:
            for path in pathlib.Path(HERE).with_name(folder).glob("test_*.py"):
                for decorator in set(re.findall(r"@(\w+)", path.read_text(encoding="utf-8"))) & set(decorators):
                    self.assertIn((folder, decorators[decorator]), suites, path.name)

    def test_each_suite_runs_something_and_belongs_to_a_tier(self):
        self.assertEqual(set(tiers.SUITES), {*tiers.COMMANDS, *tiers.LABS, *tiers.KUBERNETES, *tiers.GATEWAY_LABS, *tiers.UNITS, *tiers.FUZZERS,
                                             *tiers.SIMULATIONS, "doors", "defects", "compile", "workflow"})

    def test_ci_runs_each_class_of_program_once_in_each_of_its_builds(self):
        units = [tiers.UNITS[suite] for suite in tiers.GROUPS["ci"] if suite in tiers.UNITS]
        for build in (None, gate.ASAN_PRESET):
            self.assertEqual(sorted(label for preset, labels in units if preset == build for label in labels), sorted(unit.LANES))

    def test_ci_runs_all_of_tests_run_and_only_ci_bounds_real_time(self):
        self.assertLessEqual({*tiers.GROUPS["all"], *tiers.SHARP}, set(tiers.GROUPS["ci"]))
        self.assertFalse(set(tiers.SHARP) & set(tiers.GROUPS["all"]))

    def test_the_noisy_suites_run_the_lengthy_tests_too(self):
        steady = [name for suite in tiers.GROUPS["lab"] if suite not in tiers.SHARP for name in tiers.LABS[suite][0]]
        self.assertEqual([tiers.LABS[suite][0] for suite in ("noisy", "slow-disks")], [steady, steady])


class Plans(unittest.TestCase):
    """The plans of command lines, with a schedule that runs nothing and a build that is made up."""

    PROGRAMS = ["test-quick", *unit.LENGTHY, *gate.SANITIZED_PROGRAMS]

    def setUp(self):
        source = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "test.c")
        source.write_text("START_TEST(a_rare_sentence)\n", encoding="ascii")
        sources = {**dict.fromkeys(self.PROGRAMS, []), "test-quick": [source], "fuzz-parse": []}
        self.enterContext(unittest.mock.patch.dict(os.environ))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        for name, stand_in in {
            "suites.unit.declared": lambda _: dict.fromkeys(self.PROGRAMS, ["PURE"]),
            "suites.unit.sources_by_target": lambda _: sources,
            "suites.fuzz.sources_by_target": lambda _: sources,
            "suites.lab.lock_labs": lambda: None,
            "suites.lab.LabSuite._job": lambda _, name, tests, *more: Job("\n".join(map(gate.name_of, tests)), None),
            "harness.Labs.remove_leftovers": lambda: None,
            "os.geteuid": lambda: 0,
        }.items():
            self.enterContext(unittest.mock.patch(name, stand_in))

    def plan(self, line, is_gate=None):
        """Returns the names of its tests. self.schedule has the builds."""
        args = runner.parse(line.split())
        os.environ["ANANTA_TEST_SEED"] = str(args.seed or runner.SEED)
        self.schedule = unittest.mock.Mock(report=Report(args.filter))
        tiers.Plan(self.schedule, set(args.suites), "release", False, args.is_gate if is_gate is None else is_gate).carry_out()
        return {name for call in self.schedule.add.call_args_list for job in call.args[1] for name in job.name.splitlines()}

    def test_the_gate_is_the_same_for_each_seed_and_has_all_of_a_plain_run(self):
        first = self.plan("ci --seed 1")
        self.assertEqual(self.plan("ci --seed 2"), first)
        self.assertLess(self.plan(""), first)

    def test_a_plain_run_has_each_file_of_traffic_tests_on_each_path(self):
        with unittest.mock.patch.object(gate, "name_of", lambda test: f"{type(test).__module__} {getattr(test, 'path', '')}"):
            names = self.plan("lab-steady")
        paths = [path for path in data_paths.PATHS if not path.is_long]
        self.assertLessEqual({f"test_{file} {path}" for file in ("balancing", "survival", "udp", "packets") for path in paths}, names)

    def test_the_release_check_has_all_that_the_gate_leaves_out_and_each_program_under_asan(self):
        left_out = {name.replace("unit release", "unit asan") for name in self.plan("ci", is_gate=False) - self.plan("ci")}
        self.assertTrue(left_out)
        with unittest.mock.patch.object(conda_programs, "provide"):
            in_check = self.plan("release-check")
        self.assertEqual(left_out - in_check, set())
        self.assertLessEqual({f"unit asan {program}" for program in self.PROGRAMS}, in_check)
        self.assertLessEqual(gate.IN_PART - {"pure", "virtual"}, set(tiers.GROUPS["release-check"]))
        self.assertEqual([start for start in tiers.UPGRADES if not any(name.startswith(start) for name in in_check)], [])

    def test_the_gate_has_each_promised_test(self):
        left_out = {re.sub("^unit release", "program", name).replace("sim: whole", "sim") for name in self.plan("ci", is_gate=False) - self.plan("ci")}
        self.assertEqual([name for name in left_out if name.startswith(gate.promised_tests())], [])

    def test_each_name_in_the_gate_has_a_test(self):
        for suite, starts in (gate.ONLY | gate.ALL_BUT).items():
            names = self.plan(suite)
            self.assertEqual([start for start in starts if not any(name.startswith(start) for name in names)], [])
        self.assertLessEqual(gate.LENGTHY_PROGRAMS, unit.LENGTHY)

    def test_the_gate_compiles_each_source_at_most_twice_and_the_last_release_once(self):
        for line, presets, made in (("all", {"release"}, 0), ("ci", {"release", gate.ASAN_PRESET}, 1)):
            self.plan(line)
            self.assertEqual({call.args[0] for call in self.schedule.build.call_args_list}, presets)
            self.assertEqual([call.args[1][0] for call in self.schedule.make.call_args_list], made * [f"{tiers.REPOSITORY}/tests/released/build"])

    def test_each_weight_belongs_to_a_suite_or_a_build_of_the_gate(self) -> None:
        self.plan("ci")
        accounts = {call.args[0] for call in self.schedule.add.call_args_list}
        builds = {"build {}: {}".format(*call.args) for call in self.schedule.build.call_args_list}
        self.assertLessEqual(set(catalog.weights_of(set(tiers.GROUPS["ci"]), lambda *_: False)), accounts | builds)
        self.assertLessEqual(set(catalog.weights_of(set(tiers.GROUPS["ci"]), lambda *_: True)), accounts)

    def test_a_filter_that_matches_nothing_builds_nothing(self):
        self.assertEqual(self.plan(f"{' '.join(tiers.SUITES)} no-such-test"), set())
        self.schedule.build.assert_not_called()

    def test_the_name_of_a_unit_test_builds_only_its_program(self):
        self.assertEqual(self.plan("a_rare_sentence"), {"unit release test-quick"})
        self.schedule.build.assert_called_once_with("release", "unit tests", {"test-quick": "PURE"})


class Catalog(unittest.TestCase):
    def test_each_suite_is_one_row_or_one_option_of_a_row(self):
        lines = [f"{suite} {option}" for suite in catalog.ROWS for option in ("", *catalog.variants_of(suite))]
        self.assertCountEqual([suite for line in lines for suite in runner.parse(line.split()).suites], tiers.SUITES)

    def test_a_variant_and_its_option_name_the_same_suites(self):
        for variant, option in (("api-nginx", "api --with nginx"), ("asan-all", "asan --long")):
            self.assertEqual(runner.parse(variant.split()).suites, runner.parse(option.split()).suites)

    def test_an_option_that_a_suite_lacks_is_refused(self):
        for line, cause in (("docs --long", "docs does not take --long"), ("api --with apache", "api does not take --with apache"),
                            ("--long", "needs a suite"), ("tsan --ci", "tsan is not in ci"),
                            ("release-check --deadline 5", "belongs to a campaign"), ("defects --deadline 0", "more than 0 minutes")):
            with self.subTest(line), contextlib.redirect_stderr(io.StringIO()) as said:
                self.assertRaises(SystemExit, runner.parse, line.split())
                self.assertIn(cause, said.getvalue())


if __name__ == "__main__":
    unittest.main()
