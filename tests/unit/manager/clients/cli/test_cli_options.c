// Repeated options and empty values, for every row of the command table.
#include <stdlib.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "manager/clients/cli/shell/option_values.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define LINE_BYTES 512

// ---- the rules, without running a command ----

struct row {
	const struct command *command;
	char option[PARAMETER_USAGE_BYTES];
	char title[LINE_BYTES]; // "dip set --groups"
};

static void visit_options(void (*visit)(struct row *r))
{
	char name[COMMAND_NAME_BYTES];
	uint32_t n = 0;
	EACH_COMMAND (c, dispatch_table) {
		EACH_PARAMETER (p, c->options) {
			struct row r = { .command = c };
			if (p->type == VALUE_NONE || p->type == VALUE_WAIT)
				continue;
			(void)text_copy(r.option, sizeof r.option, p->name);
			(void)text_format(r.title, sizeof r.title, "%s %s", command_name(c, name), r.option);
			visit(&r);
			n++;
		}
	}
	ck_assert_uint_gt(n, 150);
}

static struct options options;
static char said[LINE_BYTES];

// Gives the option twice, and keeps in `said` what the rules print. The lists are for memory_free.
static enum status give_twice(struct row *r, char *first, char *second, char **ret_lists)
{
	char *words[] = { "noun", r->option, first, r->option, second };
	FILE *messages = tmpfile();
	const int old_stderr = dup(STDERR_FILENO);
	dup2(fileno(messages), STDERR_FILENO);
	ck_assert_int_eq(options_parse(dispatch_table, 5, words, &options, NULL), 0);
	*ret_lists = NULL;
	enum status status = option_values_check_empty(r->command, NULL, &options);
	if (status == STATUS_DONE)
		status = option_values_merge(r->command, NULL, &options, ret_lists);
	dup2(old_stderr, STDERR_FILENO);
	close(old_stderr);
	ck_assert_int_eq(fseek(messages, 0, SEEK_SET), 0);
	said[fread(said, 1, sizeof said - 1, messages)] = '\0';
	(void)fclose(messages);
	return status;
}

static bool is_one_of(const char *text, const char *const *list)
{
	while (*list != NULL && strcmp(*list, text) != 0)
		list++;
	return *list != NULL;
}

static void check_repetition(struct row *r)
{
	static const char *const lists[] = { "--selector", "--groups", "--prefixes", "--tenants",
		                                 "--verbs",    "--dns",    "--outside",  "--vip-prefixes",
		                                 "--roles",    "--labels", "--subnet",   "--between",
		                                 NULL };
	static const char *const own_lists[] = { "init --pool",
		                                     "init --address",
		                                     "join --address",
		                                     "join --uplink",
		                                     "join --link-address",
		                                     "join --gateway",
		                                     "init --peer",
		                                     "init --peer-as",
		                                     "init --communities",
		                                     "join --peer",
		                                     "join --peer-as",
		                                     "join --communities",
		                                     "pool create --muxes",
		                                     "pool create --interfaces",
		                                     "pool create --peers",
		                                     "pool create --communities",
		                                     "pool set --muxes",
		                                     "pool set --interfaces",
		                                     "pool set --peers",
		                                     "pool set --communities",
		                                     "router config --nodes",
		                                     "router config --upstream",
		                                     "router config --downstream",
		                                     "router config --vm-prefixes",
		                                     "router config --node-prefixes",
		                                     "router config --network-prefixes",
		                                     "router config --subnets",
		                                     "router config --outside",
		                                     "init --ca-names",
		                                     "pki init --ca-names",
		                                     "pki rotate --ca-names",
		                                     "vip give --open",
		                                     "tenant set --exempt",
		                                     "vip create --to",
		                                     "vip create --backup",
		                                     "vip create --port",
		                                     "vip create --snat",
		                                     "mux set --address",
		                                     "host set --address",
		                                     "pki issue --address",
		                                     "kubernetes join --address",
		                                     "resolver enable --address",
		                                     "resolver disable --address",
		                                     "resolver run --address",
		                                     "kubernetes follow --address",
		                                     NULL };
	static const char *const single_files[] = { "context import --file", "pki admit --file", NULL };
	char *room;
	ck_assert_int_eq(give_twice(r, "1", "2", &room), STATUS_DONE);
	const char *value = options_get(&options, r->option);
	if (is_one_of(r->option, lists) || is_one_of(r->title, own_lists))
		ck_assert_msg(strcmp(value, "1,2") == 0 && said[0] == '\0', "%s: %s %s", r->title, value, said);
	else if (strcmp(r->option, "--file") == 0 && !is_one_of(r->title, single_files))
		ck_assert_msg(options.n_files == 2 && said[0] == '\0', "%s: %s", r->title, said);
	else
		ck_assert_msg(strcmp(value, "2") == 0 && strstr(said, "more than once") != NULL, "%s: %s", r->title, value);
	memory_free(room);
	ck_assert_int_eq(give_twice(r, "1", "1", &room), STATUS_DONE);
	ck_assert_msg(said[0] == '\0', "%s: %s", r->title, said);
	memory_free(room);
}

START_TEST(every_repeated_list_adds_up_and_every_lost_value_causes_a_warning)
{
	visit_options(check_repetition);
}
END_TEST

static void check_empty_value(struct row *r)
{
	static const char *const clearing[] = {
		"pool create --tenants",    "pool set --tenants",   "host set --prefixes",  "host set --tenants",
		"host set --outside",       "host attach --tenant", "host attach --groups", "vm start --tenant",
		"vm start --groups",        "dip set --tenant",     "dip set --groups",     "grant set --verbs",
		"grant set --vip-prefixes", "vip give --open",      "tenant set --exempt",  NULL
	};
	static const char *const checked_later[] = { "vip create --pool", "vip create --tenant", "kubernetes add --pool",
		                                         "cluster add --api", "cluster add --raft",  NULL };
	char *const pairs[][2] = { { "", "1" }, { "1", "" }, { " ", "1" }, { ",", "," } };
	const enum status want =
		is_one_of(r->title, clearing) || is_one_of(r->title, checked_later) ? STATUS_DONE : STATUS_USAGE;
	for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
		char *room;
		ck_assert_msg(give_twice(r, pairs[i][0], pairs[i][1], &room) == want, "%s: %s", r->title, said);
		ck_assert_msg(want == STATUS_DONE || strstr(said, r->option) != NULL, "%s: %s", r->title, said);
		memory_free(room);
	}
}

START_TEST(every_empty_value_of_a_change_is_refused_unless_it_is_known_to_mean_none)
{
	visit_options(check_empty_value);
}
END_TEST

// ---- the real anantactl ----

#define RUN(command, ...) CHECK_RUN("cd $DIR; " command, __VA_ARGS__)
#define PRUNE "echo [] | ctl apply -f - --prune "

static struct cluster cluster;

static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	RUN("ctl host set host1 --address 10.0.0.21 && ctl pool create public 203.0.113.64/26 && "
	    "ctl host attach host1 --name vm1-1 --dip 10.1.1.11 --interface vm1",
	    0, "attached");
	RUN("ctl vip create test --port 80 --to vm1-1 --labels env=test --labels team=a --wait=1; "
	    "ctl vip create prod --port 80 --to vm1-1 --labels env=prod,team=a --wait=1; ctl vip show test -o json",
	    0, "\"env\": \"test\"", "\"team\": \"a\"");
}

START_TEST(a_slip_does_not_widen_a_deletion)
{
	begin();
	RUN(PRUNE "--selector env=prod --selector ''", 2, "--selector is empty");
	RUN(PRUNE "--selector 'env!='", 2, "env!=");
	RUN(PRUNE "--tls ''", 2, "--tls is empty");
	RUN(PRUNE "--managers ''", 2, "--managers is empty");
	RUN("ctl vip create web --port 80 --to vm1-1 --pool ''", 1, "no pool");
	RUN("ctl vip create web --port 80 --to vm1-1 --tenant ''", 2, "tenant");
	RUN("ctl kubernetes add k8s --pool ''", 1, "no pool");
	RUN("ctl cluster add 2 --api '' --raft 127.0.0.1:1", 1, "manager.api");
	RUN("ctl cluster add 2 --api 127.0.0.1:1 --raft ''", 1, "manager.raft");
	RUN("ctl export --tenant ''", 2, "--tenant is empty");
	RUN("ctl vip list --selector 'env!='", 0, "test", "prod");
	RUN(PRUNE "--selector env=prod --selector team=a", 0, "203.0.113.65 deleted", "1 changed");
	RUN("ctl vip list --managers 127.0.0.1:1 --managers $ANANTA_MANAGERS", 0, "--managers is given more than once");
	RUN(ANANTA_MANAGER " --check-config --config other.json --config m1.json", 0, "--config is given more than once");
	cluster_end(&cluster);
}
END_TEST

START_TEST(commands_find_names_and_the_pool_and_warn_of_an_unset_item)
{
	begin();
	RUN("ctl host attach host1 --name db --dip 10.1.1.12 --interface db", 0, "attached");
	RUN("ctl vip add-backend test db && ctl vip show test", 0, "10.1.1.12");
	RUN("ctl vip remove-backend test db", 0, "backend removed");
	RUN("ctl vip reserve mail && ctl vip give mail db && ctl vip show mail", 0, "203.0.113.66", "10.1.1.12");
	RUN("ctl dip share 10.1.1.100 --between 'vm1-1, '", 0, "--between has an empty item");
	cluster_end(&cluster);
}
END_TEST

START_TEST(an_empty_list_does_not_lift_a_restriction)
{
	begin();
	RUN("ctl grant set placer/nova --prefixes 10.1.0.0/16 --prefixes 10.2.0.0/16 --tenants shop && ctl grant list", 0,
	    "10.1.0.0/16", "10.2.0.0/16");
	RUN("ctl grant set placer/nova --prefixes ''", 2, "--prefixes is empty");
	RUN("ctl grant set placer/nova --tenants ''", 2, "--tenants is empty");
	RUN("ctl grant set placer/nova --tenants none --tenants a && ! ctl grant list | grep none", 0, "more than once");
	RUN("ctl grant set placer/nova --tenants b --tenants '[]'", 0, "more than once", "any tenant");
	RUN("ctl grant set placer/nova --prefixes '[]'", 0, "any address");
	RUN("ctl kubernetes add k8s --prefixes ''", 2, "--prefixes is empty");
	RUN("ctl grant set tenant/shop --prefixes '' && ctl grant set agent/host1 --prefixes '' --tenants ''", 0, "set");
	cluster_end(&cluster);
}
END_TEST

// These act on the machine that runs the test, or do not end by themselves.
static bool may_run(const struct command *const *group, const struct command *c)
{
	const bool is_local = *group == site_commands || *group == kubernetes_node_commands || *group == doctor_commands ||
	                      *group == context_commands;
	return !is_local && *group != capture_commands && c->operands != NULL && c->verb != NULL;
}

static void check_empty_operand(const struct command *c, const char *word)
{
	char line[LINE_BYTES];
	(void)text_format(line, sizeof line, "cd $DIR; ctl %.*s''%s </dev/null", (int)(word - c->example), c->example,
	                  word + strcspn(word, " "));
	ck_assert_msg(ctl_run(line) != 0, "%s: %s", line, ctl_output);
}

START_TEST(no_verb_accepts_an_empty_operand)
{
	char name[COMMAND_NAME_BYTES];
	uint32_t n = 0;
	begin();
	RUN("ctl access create ansible && ctl export >before", 0, "");
	for (const struct command *const *group = dispatch_table; *group != NULL; group++) {
		for (const struct command *c = *group; c->noun != NULL; c++) {
			const char *at = c->example + strlen(command_name(c, name));
			for (; may_run(group, c) && at[0] == ' ' && at[1] != '-'; at += 1 + strcspn(at + 1, " "), n++)
				check_empty_operand(c, at + 1);
		}
	}
	ck_assert_uint_gt(n, 60);
	RUN("ctl export | cmp - before && ctl access list", 0, "ansible");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cli options", every_repeated_list_adds_up_and_every_lost_value_causes_a_warning,
           every_empty_value_of_a_change_is_refused_unless_it_is_known_to_mean_none, a_slip_does_not_widen_a_deletion,
           commands_find_names_and_the_pool_and_warn_of_an_unset_item, an_empty_list_does_not_lift_a_restriction,
           no_verb_accepts_an_empty_operand)
