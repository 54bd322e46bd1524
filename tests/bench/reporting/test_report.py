#!/usr/bin/env python3
"""The manual shows the stored run, and tests/bench/report keeps its results when something goes wrong."""

import contextlib
import dataclasses
import io
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from cost import bounds, cells  # noqa: E402
from reporting import cost, lab_tests, pages, ports, runner, sizing, survival  # noqa: E402
from reporting.child import output_of  # noqa: E402
from reporting.part import Part, number, with_spread  # noqa: E402
from reporting.record import OURS, PUBLISHED, REPOSITORY, Figure, ReportError, Result, Run  # noqa: E402
from vhost import loads  # noqa: E402


def shell_part(name: str, script: str) -> Part:
    return dataclasses.replace(runner.PARTS["config"], name=name, measure=lambda *_: {"row": {OURS: Figure.of([float(output_of("sh", "-c", script))])}})


class Tables(unittest.TestCase):
    def test_the_manual_shows_the_stored_run(self) -> None:
        run = Run.load(PUBLISHED)
        self.assertEqual(runner.missing_parts(run), [])
        for path, text in pages.filled(run).items():
            self.assertEqual(path.read_text(encoding="utf-8"), text, "run tests/bench/report --from --write")

    def test_the_readme_has_no_measured_figure_but_the_reports(self) -> None:
        readme = (REPOSITORY / "README.md").read_text(encoding="utf-8")
        written = re.sub(r"<!--report:\w+-->\n(.+\n)*|(?s:```.*?```)", "", readme)
        self.assertEqual(re.findall(r"\d[\d.,]*\s(?:%|(?:[mun]?s|times|[kM]pps|[MG]bit/s|of \d[\d,]*)\b)", written), [], "add them to headlines.py")

    def test_the_total_divides_both_machines_by_both_of_the_peer(self) -> None:
        values = {("balancer", "tc"): 1, ("backend", "tc"): 8, ("balancer", "ipvs"): 2, ("backend", "ipvs"): 4, ("backend", "direct"): 3}
        figures = {cost.key("requests", *who): {"value": Figure.of([value])} for who, value in values.items()}
        self.assertEqual(cost.total_ratio(figures, "requests", "ipvs"), 1.5)
        self.assertEqual(cost.added(figures, "requests", "tc") / cost.added(figures, "requests", "ipvs"), 2)

    def test_a_range_covers_all_hashes_of_the_routers(self) -> None:
        figures = {survival.key("glb", 2): {name: Figure.of([count]) for name, count in zip(survival.HASHES, (20, 3000, 10))}}
        self.assertEqual(survival.range_text(figures, "glb", 2), "10 to 3,000")

    def test_a_failover_covers_each_server(self) -> None:
        line = "2 servers, one loses power: Ananta {} s and 0 later failures; keepalived 3.42 s and 0; {} of 1,600 open connections broke; 0 of 7 runs\n"
        row = lab_tests.read_outages(line.format(1.29, 0) + line.format(1.01, 2))
        self.assertEqual((lab_tests.seconds_text([row[OURS]]), row["broken"].median, row["open"].median), ("1.0 to 1.3 s", 2, 3200))

    def test_another_figure_changes_both_pages(self) -> None:
        run = Run.load(PUBLISHED)
        run.parts["vhost"].figures["inbound"][f"{OURS}/ovs"] = Figure.of([98765])
        self.assertEqual([text.count("98,800") for text in pages.filled(run).values()], [0, 1, 1, 0])

    def test_a_part_is_updated_alone_and_says_so(self) -> None:
        stored = Run.load(PUBLISHED)
        figures = {row.key: ports.compare({OURS: [87.6], "nftables": [1]}) for row in ports.ROWS["veths"]}
        merged = runner.merge(stored, dataclasses.replace(stored, date="2099-01-01", machine="a toaster", parts={"veths": Result(1, 1, figures)}))
        self.assertEqual(merged.parts | {"veths": stored.parts["veths"]}, stored.parts)
        page, _, dpdk_page, _ = pages.filled(merged).values()
        self.assertIn("| a later run of veths | 2099-01-01; a toaster", page)
        self.assertEqual(dpdk_page.count("**87.6** |"), len(figures))

    def test_both_pages_say_if_packets_left_the_named_path(self) -> None:
        run = Run.load(PUBLISHED)
        run.parts["cost"].figures[cost.key("queries", "balancer", "tc")]["on path"] = Figure.of([0.37])
        self.assertEqual([text.count("(carried 37%)") for text in pages.filled(run).values()], [2, 1, 0, 0])

    def test_the_check_finds_a_cliff_but_not_in_another_release(self) -> None:
        good = cells.Cell("limit", 4, "balancer", "tc", "ns", [900], [0.9], 0, 1)
        bad = dataclasses.replace(good, ratios=[4], path_share=0)
        self.assertEqual([len(list(bounds.violations([cell]))) for cell in (good, bad, dataclasses.replace(bad, contender="before"))], [0, 2, 0])

    def test_the_check_of_port_cost_holds_the_ratios_of_the_rounds(self) -> None:
        good, bad = {loads.OURS: [39.0, 78, 90], loads.PEER: [100.0, 200, 100]}, {loads.OURS: [41.0], loads.PEER: [100.0]}
        self.assertEqual([len(loads.violations(results)) for results in ({"inbound": good}, {"inbound": bad}, {"replies": bad})], [0, 1, 0])

    def test_a_cell_has_three_digits_and_its_spread(self) -> None:
        self.assertEqual([number(value) for value in (0.456, 9.996, 99.96, 12345)], ["0.46", "10.0", "100", "12,300"])
        self.assertEqual(with_spread(Figure.of([13, 9, 10])), "10.0 ±20%")

    def test_a_ratio_pairs_the_turns_of_a_round(self) -> None:
        figures = ports.compare({OURS: [1, 4, 6], "ovs": [2, 8, 3]})
        self.assertEqual(ports.ratio(figures, "ovs"), 0.5)

    def test_a_missing_measurement_is_a_failure(self) -> None:
        self.assertRaisesRegex(ReportError, "no traffic got through ovs", ports.compare, {OURS: [1], "ovs": [0]})
        self.assertRaisesRegex(ReportError, "no figure", sizing.read_rows, "refused", sizing.SNAT)


class Failures(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.redirect_stderr(io.StringIO()))
        self.path = self.directory / "run.json"
        self.empty = dataclasses.replace(Run.load(PUBLISHED), parts={})

    def measure(self, run: Run, **scripts: str) -> Run:
        runner.measure(run, self.path, [shell_part(*item) for item in scripts.items()], self.directory, 1)
        return Run.load(self.path)

    def test_a_failure_costs_only_its_part_which_can_be_repeated(self) -> None:
        run = self.measure(self.empty, first="echo 1", broken="echo no room >&2; exit 3", garbled="echo what", last="echo 2")
        self.assertEqual(list(run.parts), ["first", "last"])
        self.assertIn("exited with 3\n  no room", run.failures["broken"])
        run = self.measure(run, broken="echo 3")
        self.assertEqual((list(run.parts), list(run.failures)), (["first", "last", "broken"], ["garbled"]))

    def test_an_interrupt_keeps_the_results_and_waits_for_the_clean_up(self) -> None:
        signal.signal(signal.SIGINT, signal.default_int_handler)
        interrupt = f"kill -INT {os.getpid()}"
        fill_pipe = "printf %2000000s >&2"  # returns once the report reads the progress
        script = f"trap '{interrupt}; touch {self.directory}/clean; exit' TERM; {fill_pipe}; {interrupt}; while :; do :; done"
        self.assertRaises(KeyboardInterrupt, self.measure, self.empty, first="echo 1", second=script, third="echo 3")
        self.assertEqual(list(Run.load(self.path).parts), ["first"])
        self.assertTrue((self.directory / "clean").exists())

    def test_a_hanging_benchmark_is_ended(self) -> None:
        self.assertRaisesRegex(ReportError, "did not finish", output_of, "sleep", "infinity", timeout_s=0)

    def test_a_run_does_not_mix_machines_or_programs(self) -> None:
        runner.check_same_setup(self.empty, dataclasses.replace(self.empty, date="later"))
        for other in (dataclasses.replace(self.empty, machine="other"), dataclasses.replace(self.empty, programs="other")):
            self.assertRaisesRegex(ReportError, "cannot resume", runner.check_same_setup, self.empty, other)

    def test_a_damaged_file_is_refused(self) -> None:
        whole = PUBLISHED.read_bytes()
        for content in (b"", b"[]", b"{}", b"\xff", whole[:500], whole.replace(b'"median"', b'"mean"'), whole.replace(b'"most": ', b'"most": -')):
            self.path.write_bytes(content)
            self.assertRaisesRegex(ReportError, "run.json is not a stored run", Run.load, self.path)

    def test_an_incomplete_run_stays_out_of_the_manual(self) -> None:
        self.empty.save(self.path)
        done = subprocess.run([REPOSITORY / "tests/bench/report", "--from", self.path, "--write"], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("the manual is unchanged, because the run lacks cost, counted", done.stderr)


if __name__ == "__main__":
    unittest.main()
