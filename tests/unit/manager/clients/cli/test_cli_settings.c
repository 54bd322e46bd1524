// The real anantactl against a real manager: settings, and commands that open a wall.
#include <fcntl.h>
#include <stdio.h>

#include "tests/support/suite.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

static struct cluster cluster;

// A document on standard input, written with ` for ".
#define JSON(text) "echo '" text "' | tr '`' '\"' | "
#define GROUP(name, rules) JSON("{`group`:`" name "`,`tenant`:`shop`,`rules`:[" rules "]}")
#define FROM_WEB "{`direction`:`in`,`protocol`:`tcp`,`ports`:5432,`group`:`web`}"
#define ATTACH "ctl host attach host1 --name vm1 --interface vm1 --mac 02:00:00:00:00:01 --dip "

static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
}

#define SET "ctl settings set "

START_TEST(one_setting_changes_and_the_others_stay)
{
	begin();
	CHECK_RUN("ctl settings show", 0, "walls.link_local            closed (");
	CHECK_RUN(SET "walls.link_local=closed walls.prefixes=10.9.0.0/16,2001:db8::/32", 0,
	          "settings changed (version 2)\n", "  walls.link_local: default -> closed\n");
	ck_assert_ptr_null(strstr(ctl_output, "warning"));
	CHECK_RUN(SET "walls.prefixes+=10.9.0.0/16 --dry-run", 0, "unchanged");
	CHECK_RUN(SET "walls.prefixes-=2001:DB8:0::/32 walls.link_local=open --dry-run", 4, "-> [\"10.9.0.0/16\"]",
	          "warning: walls.prefixes: the wall no longer covers all of 2001:db8::/32",
	          "warning: walls.link_local opens");
	CHECK_RUN(SET "snat.never= dhcp.enabled=false 'walls.open+={\"prefix\":\"10.9.0.53/32\"}' -o json", 0, "\"to\": []",
	          "\"to\": false", "VMs can reach 10.9.0.53/32 (any)");
	CHECK_RUN(SET "snat.log_s=5 --if-version 2", 1, "changed at version 3");
	CHECK_RUN(
		"for i in 1 2 3 4 5 6; do " SET "walls.prefixes+=10.$i.0.0/16 & done >/dev/null; wait; ctl settings show", 0,
		"10.1.0.0/16, 10.2.0.0/16, 10.3.0.0/16, 10.4.0.0/16, 10.5.0.0/16, 10.6.0.0/16, 10.9.0.0/16, 2001:db8::/32\n",
		"walls.link_local            closed\n");
	CHECK_RUN(SET "walls.prefixes+=10.7.0.0/16", 2, "at most 8");
	CHECK_RUN(SET, 2, "KEY=VALUE is missing");
	CHECK_RUN(SET "walls.dips closed", 2, "expected PATH=VALUE");
	CHECK_RUN(SET "wall.dip=closed", 2, "did you mean walls.dips?");
	CHECK_RUN(SET "ownership=open", 2, "did you mean security.ownership?");
	CHECK_RUN(SET "walls.dips=", 2, "the value is missing");
	CHECK_RUN(SET "walls.dips=null", 2, "walls.dips: must be");
	CHECK_RUN(SET "snat.log_s+=1", 2, "is not a list");
	CHECK_RUN(SET "walls.open=10.0.0.1", 2, "takes JSON objects");
	CHECK_RUN(SET "walls.prefixes-=office", 2, "cannot be an item");
	CHECK_RUN(SET "'walls.open[10.9.0.53].protocol=udp' 'walls.open[0].ports=53'", 0, "\"udp\"");
	CHECK_RUN(SET "'walls.open-={prefix: 10.9.0.53/32, protocol: UDP, ports: 53}'", 0, "settings changed");
	cluster_end(&cluster);
}
END_TEST

START_TEST(enforcing_ownership_says_what_it_leaves_in_place)
{
	begin();
	CHECK_RUN(SET "security.ownership=open 2>&1 | grep 'stay attached'", 1, "");
	CHECK_RUN(SET "security.ownership=enforced", 0, "warning: security.ownership: attached DIPs stay attached");
	CHECK_RUN(SET "snat.log_s=5 2>&1 | grep 'stay attached'", 1, "");
	cluster_end(&cluster);
}
END_TEST

START_TEST(settings_open_no_wall_in_silence_and_are_rolled_back)
{
	static const char opens[] = "warning: walls.blocked: no rule blocks all connections to any address (tcp 25)";
	begin();
	setenv("DIR", cluster.dir, 1);
	CHECK_RUN(SET "snat.log_s=5 && ctl export $DIR/old && ctl cluster backup $DIR/backup && " SET
	              "'walls.blocked={\"protocol\":\"tcp\",\"ports\":25}'",
	          0, "(version 3)");
	CHECK_RUN("ctl apply -f $DIR/old --dry-run", 4, opens);
	CHECK_RUN(JSON("{`snat`:{`log_s`:`default`},`walls`:`default`}") "ctl settings apply -f - --dry-run", 4, opens,
	          "snat.log_s: 5 -> 604800");
	CHECK_RUN("ctl settings reset --dry-run", 4, "snat.log_s: 5 -> 604800",
	          "walls.blocked is a protection, so it stays");
	ck_assert_ptr_null(strstr(ctl_output, opens));
	CHECK_RUN("ctl settings rollback --to 1 --dry-run", 4, opens);
	CHECK_RUN("ctl apply -f $DIR/old && ctl events", 0, opens, "walls.blocked: [{", "protection-removed");
	CHECK_RUN("ctl settings history", 0, "operator/", "walls.blocked\n", "snat.log_s\n");
	CHECK_RUN("ctl settings show --version 3", 0, "\"ports\": \"25\"");
	CHECK_RUN("ctl settings rollback --to 9", 1, "version 9 is not kept");
	CHECK_RUN("ctl settings rollback --to 3", 0, "rolled back (version 5)", "walls.blocked: default -> ");
	CHECK_RUN("ctl cluster restore $DIR/backup && ctl settings history -o json", 0, opens, "\"from\": 604800");
	cluster_end(&cluster);
}
END_TEST

#define SHOP(access)                                                                                           \
	JSON("{`vip`:`203.0.113.10`,`tenant`:`shop`,`endpoints`:[{`name`:`web`,`protocol`:`tcp`,`port`:80," access \
	     "`dips`:[]}]}")

START_TEST(vips_and_groups_open_no_wall_in_silence)
{
	static const char opens[] = "endpoint web: the allow list is removed";
	begin();
	CHECK_RUN(SHOP("") "ctl apply -f - && " SHOP("`allow`:[`192.0.2.0/24`],") "ctl apply -f -", 0, "(version 3)");
	CHECK_RUN(SHOP("`allow`:[],") "ctl vip plan -f -", 4, opens);
	CHECK_RUN(SHOP("`allow`:[`192.0.0.0/16`],") "ctl vip apply -f -", 0, "opens to sources in 192.0.0.0/16");
	CHECK_RUN("ctl vip rollback 203.0.113.10 --to 2", 0, opens);
	CHECK_RUN(GROUP("db", "{`direction`:`in`}") "ctl apply -f - && " GROUP("db", FROM_WEB) "ctl apply -f -", 0,
	          "(version 7)");
	CHECK_RUN(GROUP("db", "{`direction`:`in`,`prefix`:`::/0`}") "ctl group plan -f -", 4, "open to every source");
	CHECK_RUN("ctl group rollback shop/db --to 6", 0, "open to every source");
	CHECK_RUN("ctl events", 0, opens, "open to every source");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_terminal_gets_the_managers_counters_only_on_request)
{
	char text[1024] = "";
	begin();
	for (int is_verbose = 0; is_verbose < 2; is_verbose++) {
		const int terminal = posix_openpt(O_RDWR | O_NOCTTY);
		ck_assert(terminal >= 0 && unlockpt(terminal) == 0);
		(void)text_format(text, sizeof text, "ctl cluster status %s >%s", is_verbose ? "--verbose" : "",
		                  ptsname(terminal));
		ck_assert_int_eq(ctl_run(text), 0);
		FILE *in = fdopen(terminal, "r");
		text[fread(text, 1, sizeof text - 1, in)] = '\0';
		fclose(in);
		ck_assert_ptr_nonnull(strstr(text, "leader"));
		ck_assert_int_eq(strstr(text, "TERM") != NULL, is_verbose);
		ck_assert_int_eq(strstr(text, "QUEUE") != NULL, is_verbose);
	}
	CHECK_RUN("ctl cluster status", 0, "TERM", "COUNTER");
	cluster_end(&cluster);
}
END_TEST

START_TEST(dips_and_placers_lose_no_restriction_in_silence)
{
	static const char opens[] = "the DIP loses its last security group";
	begin();
	cluster_must(&cluster, "host host1 10.0.0.21");
	CHECK_RUN(GROUP("db", "") "ctl apply -f - && " ATTACH "10.1.1.11 --tenant shop --groups db", 0, "attached");
	CHECK_RUN("ctl dip set 10.1.1.11 --groups ''", 0, opens);
	CHECK_RUN("ctl dip set 10.1.1.11 --groups db && " ATTACH "10.1.1.11 --tenant shop --egress-pps 1000", 0,
	          "attached");
	CHECK_RUN(ATTACH "10.1.1.11 --tenant shop && ctl dip show 10.1.1.11 -o json", 0, "\"db\"", "\"egress_pps\": 1000");
	CHECK_RUN(ATTACH "10.1.1.11 --tenant shop --groups ''", 0, opens);
	CHECK_RUN("ctl grant set placer/nova --prefixes 10.1.0.0/16 --tenants shop", 0, "set");
	CHECK_RUN("ctl grant delete placer/nova", 0, "any address", "any tenant");
	CHECK_RUN("ctl events", 0, opens, "any tenant", "any address");
	cluster_end(&cluster);
}
END_TEST

START_TEST(status_notes_an_open_wall_without_failing)
{
	begin();
	CHECK_RUN(SET "walls.dips=open && ctl status", 0, "all is well", "settings set walls.dips=closed");
	CHECK_RUN("ctl status -o json", 0, "walls-dips-open");
	ck_assert_ptr_null(strstr(ctl_output, "not-finalized"));
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_file_changes_only_the_settings_that_it_names)
{
	static const char *const commands[] = { "ctl settings apply -f -", "ctl apply -f -" };
	char line[512];
	begin();
	for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
		CHECK_RUN(SET "networks.prefixes=198.18.0.0/15 networks.locators=true walls.dips=open walls.egress_pps=900 "
		              "snat.log_s=5",
		          0, "settings changed");
		text_format(line, sizeof line, "printf 'snat: {log_s: 30d}\\nwalls: {dips: null}' | %s", commands[i]);
		CHECK_RUN(line, 0, "snat.log_s: 5 -> 2592000", "walls.dips: is null, so the setting stays");
		CHECK_RUN("ctl settings show", 0, "networks.locators           true\n", "walls.dips                  open\n",
		          "198.18.0.0/15", "walls.egress_pps            900\n");
		text_format(line, sizeof line,
		            "printf 'networks: {locators: default, prefixes: default}\\nwalls: {egress_pps: default}' | %s",
		            commands[i]);
		CHECK_RUN(line, 0, "networks.locators: true -> default", "walls.egress_pps: 900 -> default");
		CHECK_RUN("ctl settings show", 0, "walls.dips                  open\n",
		          "snat.log_s                  2592000\n");
	}
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_saved_document_restores_the_settings_that_had_their_defaults)
{
	begin();
	setenv("DIR", cluster.dir, 1);
	CHECK_RUN(SET "snat.log_s=5 && ctl settings show -o json >$DIR/shown && ctl export $DIR/all", 0, "");
	CHECK_RUN(SET "walls.infrastructure=open dhcp.enabled=false hosts.prefixes=10.0.0.0/24", 0, "settings changed");
	CHECK_RUN("ctl settings apply -f $DIR/shown && ctl settings show -o json | cmp - $DIR/shown", 0, "open -> default");
	CHECK_RUN(SET "walls.infrastructure=open walls.egress_pps=900", 0, "settings changed");
	CHECK_RUN("ctl apply -f $DIR/all && ctl settings show -o json | cmp - $DIR/shown", 0, "900 -> default");
	CHECK_RUN("ctl apply -f $DIR/all --dry-run", 0, "");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_line_that_the_editor_deletes_resets_its_setting)
{
	begin();
	CHECK_RUN(SET "walls.dips=open snat.log_s=5", 0, "settings changed");
	CHECK_RUN("EDITOR='sed -i /dips:/d' ctl settings edit --yes", 0, "- walls.dips: open\n");
	CHECK_RUN("ctl settings show", 0, "walls.dips                  closed (", "snat.log_s                  5\n");
	cluster_end(&cluster);
}
END_TEST

START_TEST(the_retired_choice_of_a_release_is_skipped_in_files_and_refused_as_an_assignment)
{
	begin();
	CHECK_RUN("printf 'snat: {log_s: 5}\\ncompatibility: {release: 0.4.0}' | ctl apply -f -", 0, "604800 -> 5");
	CHECK_RUN("echo 'compatibility: {release: current}' | ctl settings apply -f -", 0, "unchanged");
	CHECK_RUN(SET "compatibility.release=0.4.0", 2, "compatibility.release: this setting has been removed");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cli settings", a_file_changes_only_the_settings_that_it_names,
           a_saved_document_restores_the_settings_that_had_their_defaults,
           a_line_that_the_editor_deletes_resets_its_setting,
           the_retired_choice_of_a_release_is_skipped_in_files_and_refused_as_an_assignment,
           enforcing_ownership_says_what_it_leaves_in_place, one_setting_changes_and_the_others_stay,
           settings_open_no_wall_in_silence_and_are_rolled_back, vips_and_groups_open_no_wall_in_silence,
           a_terminal_gets_the_managers_counters_only_on_request, dips_and_placers_lose_no_restriction_in_silence,
           status_notes_an_open_wall_without_failing)
