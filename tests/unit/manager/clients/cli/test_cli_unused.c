// A command uses every part of its input, or says that it does not.
#include <stdlib.h>

#include "common/base/text.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define LINE_BYTES 512

static struct cluster cluster;

static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	setenv("VISUAL", "true", 1);
}

// `warning` is NULL if there must be none.
static void check_warning(const char *words, const char *more, const char *warning)
{
	char line[LINE_BYTES];
	ck_assert(text_format(line, sizeof line, "cd $DIR; ctl %s %s </dev/null", words, more));
	(void)ctl_run(line);
	const bool has_warning = strstr(ctl_output, warning != NULL ? warning : "anantactl: warning") != NULL;
	ck_assert_msg(has_warning == (warning != NULL), "%s: %s", line, ctl_output);
}

START_TEST(every_command_reads_its_first_file_or_says_that_it_does_not)
{
	char line[LINE_BYTES];
	uint32_t n = 0;
	begin();
	EACH_COMMAND (c, dispatch_table) {
		if (command_option(c, "--file") == NULL || strcmp(c->noun, "report") == 0) // it examines the machine
			continue;
		(void)text_format(line, sizeof line, "cd $DIR; ctl -f first.json %s -f last.json", c->example);
		(void)ctl_run(line);
		const bool is_said = strstr(ctl_output, "more than once") != NULL || strstr(ctl_output, "one -f only") != NULL;
		ck_assert_msg(is_said || strstr(ctl_output, "first.json") != NULL, "%s: %s", line, ctl_output);
		n++;
	}
	ck_assert_uint_gt(n, 10);
	cluster_end(&cluster);
}
END_TEST

START_TEST(every_dry_run_says_that_it_does_not_wait)
{
	uint32_t n = 0;
	begin();
	EACH_COMMAND (c, dispatch_table) {
		if (command_option(c, "--wait") == NULL || command_option(c, "--dry-run") == NULL)
			continue;
		check_warning(c->example, "--dry-run --wait", "--wait has no effect");
		n++;
	}
	ck_assert_uint_gt(n, 30);
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_dropped_part_gets_a_warning_and_the_line_without_it_gets_none)
{
	static const struct {
		const char *words;
		const char *used;
		const char *unused;
		const char *warning;
	} cases[] = {
		{ "dip drain", "10.1.1.11", "10.1.1.11:81", "port is ignored" },
		{ "check", "http://127.0.0.1/", "http://127.0.0.1/healthz", "path is ignored" },
		{ "explain 192.0.2.1", "http://203.0.113.10", "http://203.0.113.10/a", "path is ignored" },
		{ "explain 192.0.2.1 203.0.113.10:80 --protocol", "udp", "icmp", "port is ignored" },
		{ "explain", "192.0.2.1:9 203.0.113.10:53/udp", "192.0.2.1:9/udp 203.0.113.10:53", "protocol is ignored" },
		{ "snat revoke", "203.0.113.10:2056", "203.0.113.10:2056/udp", "protocol is ignored" },
		{ "settings set snat.never+=192.0.2.0/24", "snat.never+=10.0.0.0/8", "snat.never=10.0.0.0/8", "later value" },
		{ "host attach h --name a --dip 10.1.1.1 --interface a --take-interface", "--incoming", "", "no effect" },
		{ "apply -f - --if-version", "1", "0", "0 has no effect" },
		{ "vip delete 203.0.113.10 --timeout 9", "--wait", "--wait=8", "only the last value" },
		{ "--managers $ANANTA_MANAGERS", "vip list", "version", "--managers has no effect" },
		{ "pki show --tls $ANANTA_TLS", "", "$ANANTA_TLS", "--tls has no effect" },
		{ "pki issue --authority short", "mux/a --days 9", "mux/b --days 90", "--days is cut" },
		{ "--version", "", "vip delete 203.0.113.10", "is not run" },
		{ "help vip list", "", "more", "\"more\"" },
	};
	begin();
	CHECK_RUN("ctl pki init $DIR/short --days 50", 0, "");
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		check_warning(cases[i].words, cases[i].used, NULL);
		check_warning(cases[i].words, cases[i].unused, cases[i].warning);
	}
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_scope_that_does_not_confine_a_document_gets_a_warning)
{
	begin();
	CHECK_RUN("echo 'settings: {}' | ctl apply -f - --tenant shop", 0, "do not confine the settings");
	CHECK_RUN("echo '{\"group\": \"g\", \"tenant\": \"shop\", \"rules\": []}' | ctl apply -f - --selector a=b", 0,
	          "concern only VIPs");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cli unused", every_command_reads_its_first_file_or_says_that_it_does_not,
           every_dry_run_says_that_it_does_not_wait, a_dropped_part_gets_a_warning_and_the_line_without_it_gets_none,
           a_scope_that_does_not_confine_a_document_gets_a_warning)
