#!/usr/bin/env python3
"""Each rule of tests/docs/check fails on the fault that it is for, in a small repository that is otherwise right."""

import sys
import unittest

sys.dont_write_bytecode = True
import printed  # noqa: E402
import rules  # noqa: E402
from repository import Repository  # noqa: E402

GUIDE = "docs/guides/snat.md"
RIGHT = {
    "README.md": "[SNAT](docs/guides/snat.md#set-it-up), [fields](docs/reference/vip-document.md), [agent](docs/internals/agent.md)\n",
    GUIDE: "# SNAT\n\n## Set it up\n\n`snat.never`, `drop_runt`, `pin_hits`, `mux-down`, `--config`, `gc_thresh3`, `anantactl vip apply -f F --wait`\n",
    "docs/internals/agent.md": "`route_packet` is in `core/path.c`.\n",
    "docs/adr/001-deltas.md": "`long_gone`\n",
    "docs/reference/vip-document.md": "| `snat.never` | list |\n",
    "docs/man/anantactl.8": "\\fBvip apply \\-f FILE [\\-\\-wait]\\fR\n\\fBvip list\\fR\n\\fB\\-\\-tls DIR\\fR\n",
    "common/packet/drop.h": 'X(RUNT, "runt", "too short")\n',
    "common/counters.h": '\tX(pin_hits, COUNTER, "Hits.")\n',
    "hostagent/core/path.c": '// docs/adr/001, tests/docs/other-names, "in_a_comment"\n'
                             'void route_packet(void) { log("mux-down", "config", settings->no_snat); }\n',
    "tests/docs/other-names": "gc_thresh3  # Linux\n",
}


class Rules(unittest.TestCase):
    def assert_finds(self, expected, addition, path=GUIDE):
        with self.subTest(addition=addition[:60]):
            found = rules.findings(Repository({**RIGHT, path: RIGHT.get(path, "") + addition}))
            self.assertEqual(len(found), 1, found)
            self.assertIn(expected, found[0])

    def test_a_right_manual_passes(self):
        self.assertEqual(rules.findings(Repository(RIGHT)), [])

    def test_a_link_needs_its_file_and_its_heading(self):
        self.assert_finds(f"{GUIDE}:6: link to docs/guides/nat.md: no such file", "[a](nat.md)")
        self.assert_finds("no heading #limits", "[a](#limits)")
        self.assert_finds("no heading #limits", "```\n# Limits\n```\n[a](#limits)")

    def test_a_synopsis_has_only_command_lines(self):
        for line in ("Load the filters.", ".TP"):
            self.assert_finds("no part of a command line", f".SH SYNOPSIS\n.B ananta-mux\n{line}\n.SH DESCRIPTION\n", "docs/man/ananta-mux.8")

    def test_a_message_advises_only_what_its_client_has(self):
        self.assert_finds("has no command `vip drain`", 'log("run `anantactl vip " "drain`");', "hostagent/core/path.c")
        self.assert_finds("`anantactl vip list` has no option `--wait`", 'say("see `anantactl vip list --wait`");', "manager/clients/console/a.js")
        self.assert_finds("has no option --wait; name its command", 'error_set(err, 1, "try it with --wait");', "manager/core/rules.c")
        self.assert_finds("no setting `snat.nothing`", 'log("run `settings set snat.nothing=1`");', "hostagent/core/path.c")

    def test_a_page_needs_a_link_to_it(self):
        self.assert_finds("no page links here", "# New", "docs/guides/new.md")

    def test_code_may_name_only_pages_that_exist(self):
        self.assert_finds("mux/main.c:1: docs/mux.md: no such file", "// See docs/mux.md.", "mux/main.c")
        self.assert_finds("no such file", "// docs/adr/002", "mux/main.c")

    def test_a_name_must_be_one_that_operators_see(self):
        for name in ("no_snat", "snat.config", "drop_config", "mux-gone", "in_a_comment", "route_packet"):
            self.assert_finds(f"no name `{name}`", f"`{name}`")
        self.assert_finds("no name `force`", "`ananta-mux --force`")
        self.assert_finds("no name `no_snat`", '`"no_snat": []`')
        self.assert_finds("no field `no_snat`", '```json\n{ "no_snat": [] }\n```')

    def test_internals_may_name_functions_but_no_members(self):
        self.assert_finds("no name `no_snat`", "`no_snat`", "docs/internals/agent.md")

    def test_a_path_must_exist(self):
        self.assert_finds("no file `hostagent/core/gone.c`", "`hostagent/core/gone.c`")

    def test_a_command_and_its_options_must_exist(self):
        self.assert_finds("no command `vip put`", "`anantactl vip put`")
        self.assert_finds("no command `vip put`", "`vip put`")
        self.assert_finds("no command `frobnicate`", "`anantactl frobnicate`")
        self.assert_finds("`anantactl vip list` has no option `--wait`", "```console\n$ anantactl vip list --tls d --wait\n```")

    def test_long_lines_are_for_tables_only(self):
        self.assert_finds(f"{rules.COLUMNS + 1} characters", "| " + "x" * 2 * rules.COLUMNS + " |\n" + "x" * (rules.COLUMNS + 1))

    def test_a_guide_says_site_backend_and_floating_ip(self) -> None:
        self.assert_finds(f'{GUIDE}:7: write "site"', "\nEach cluster has a seed.")
        self.assert_finds('write "site"', "\n- Kubernetes has nodes.\n- Each cluster has a seed.")
        self.assert_finds('write "floating IP"', "\nIt leaves with a [whole\nVIP](#snat).")
        self.assert_finds('"drained DIP" means a backend', "\nA DIP is an address.\n\nA **drained** DIP gets no clients.")
        self.assert_finds("say at the first use that a DIP is an address", "\nList the DIPs.\n\nA DIP is an address.")

    def test_other_words_stay_where_they_are_meant(self) -> None:
        for path, text in [(GUIDE, "\nA Kubernetes\ncluster has nodes."), (GUIDE, "\n```\nthe cluster's whole VIP\n```"),
                           (GUIDE, "\nA VM's own address is its DIP.\n\nRoute the DIP."), (GUIDE, "\nRead the column `DIP`."),
                           ("docs/internals/agent.md", "\nA whole VIP of the cluster has a healthy DIP.")]:
            self.assertEqual(list(rules.one_word_each(Repository({path: text}))), [])

    def test_pages_keep_their_budgets(self):
        self.assert_finds(f"the budget is {rules.PAGE_WORDS}", "word\n" * rules.PAGE_WORDS, "README.md")
        self.assert_finds(f"the budget is {rules.PAGE_WORDS}", "word\n" * rules.PAGE_WORDS)

    def test_a_page_links_only_to_installed_files(self):
        self.assert_finds("the packages do not install it", "[a](../../common/counters.h)")

    def test_a_change_of_the_source_outdates_a_printed_page(self):
        files = {"tests/docs/limits.md.in": '{{BYTES >> 10}}, {{"mtu", @, @,}}, {{"mtu", ?, ?, @);}}\n{{drop reasons}}',
                 "mux/a.c": '#define UNIT 2u // MB\n#define BYTES \\\n\t(UNIT << 20)\nread(r, "mtu", 576,\n\t9000, "auto");\n'
                            '#define DROP_REASONS(X) X(RUNT, "runt", "too short")\n'}
        files.update(dict(printed.pages(Repository(files))))
        self.assertIn("2,048, 576 to 9,000, auto\n| `drop_runt` | too short |", files["docs/reference/limits.md"])
        self.assertEqual(list(rules.printed_pages(Repository(files))), [])
        for old, new, expected in [("2u", "3u", "differs"), ("576", "577", "differs"), ('short")', 'short") X(GIANT, "giant", "too long")', "differs"),
                                   ("define UNIT", "define MB", "0 values for `UNIT`"), ("576", "least", "not a constant"),
                                   (";", '; read(r, "mtu", 1, 2, 3);', "2 values")]:
            self.assertIn(expected, " ".join(rules.findings(Repository({**files, "mux/a.c": files["mux/a.c"].replace(old, new)}))))

    def test_each_field_of_a_configuration_file_is_described(self):
        self.assert_finds("lacks the field `turbo`", 'json_reader_bool_or(&r, "turbo", &on);', "mux/io/config.c")

    def test_a_template_counts_in_the_place_of_its_page(self):
        text = "word\n" * (rules.PAGE_WORDS + 1)
        files = {"tests/docs/limits.md.in": text, "docs/reference/limits.md": text, "docs/reference/metrics.md": text}
        self.assertEqual([finding.split(":")[0] for finding in rules.budgets(Repository(files))], ["tests/docs/limits.md.in"])

    def test_words_cannot_move_to_another_page(self):
        files = {"docs/internals/a.md": "word\n" * (rules.TOTAL_WORDS - 1), "tests/README.md": "word", "docs/reference/api.md": "word"}
        self.assertEqual(list(rules.budgets(Repository(files))), [])
        self.assertIn("all pages together", "".join(rules.budgets(Repository({**files, "CHANGELOG.md": "word"}))))

    def test_a_printed_path_exists(self):
        files = {"docs/guides/a.md": "# A\n## B"}
        for named, n_findings in ("guides/a.md#b", 0), ("guides/a.md#c", 1), ("guides/b.md", 1):
            self.assertEqual(len(list(rules.printed_paths(Repository({**files, "deploy/a.service": f"file:/usr/share/doc/anantactl/{named}"})))), n_findings)


if __name__ == "__main__":
    unittest.main()
