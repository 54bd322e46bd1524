// What follows from the rows of anantactl's commands: arguments, plans, rights, the help and suggestions.
#include <stdlib.h>

#include "common/base/text.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define LINE_BYTES 512

static bool is_among(const char *word, const char *words)
{
	char all[LINE_BYTES];
	char wanted[LINE_BYTES];
	(void)text_format(all, sizeof all, ",%s,", words);
	(void)text_format(wanted, sizeof wanted, ",%s,", word);
	return strstr(all, wanted) != NULL;
}

// ---- the rows alone ----

START_TEST(options_of_one_name_agree_on_what_the_parser_needs)
{
	char name[COMMAND_NAME_BYTES];
	EACH_COMMAND (c, dispatch_table) {
		EACH_PARAMETER (p, c->options) {
			ck_assert_msg(command_option(c, p->name) == p, "%s has %s twice", command_name(c, name), p->name);
			ck_assert_msg(p->help[0] != '\0', "%s: %s has no help", command_name(c, name), p->name);
			EACH_COMMAND (other, dispatch_table) {
				const struct parameter *q = command_option(other, p->name);
				ck_assert_msg(q == NULL ||
				                  ((p->type == VALUE_NONE) == (q->type == VALUE_NONE) &&
				                   (p->type == VALUE_WAIT) == (q->type == VALUE_WAIT) && p->letter == q->letter),
				              "%s of %s", p->name, command_name(c, name));
			}
		}
	}
}
END_TEST

START_TEST(no_usage_line_is_cut_off)
{
	CHECK_RUN("ctl help markdown | grep '^`.*\\[[^]]*`$'", 1, "");
	CHECK_RUN("ctl vip create --help", 0, "[--assign-address never|active]");
}
END_TEST

#define ROUTER(software) \
	"ctl router config " software " --as 1 --router-id 10.0.0.1 --nodes 10.0.0.0/24 --vip-prefixes 203.0.113.0/24"
#define LEAF(software) ROUTER(software) " --upstream 10.9.1.0"

START_TEST(only_a_leaf_with_frr_gets_weights_by_default)
{
	CHECK_RUN(LEAF("frr"), 0, "bandwidth");
	CHECK_RUN(LEAF("frr") " --weights", 0, "bandwidth");
	CHECK_RUN(LEAF("frr") " --no-weights | grep -c 'bandwidth\\|^router bgp' | grep -x 1", 0, "");
	CHECK_RUN(LEAF("frr") " --downstream 10.9.2.0 | grep -c 'bandwidth\\|^router bgp' | grep -x 1", 0, "");
	CHECK_RUN(ROUTER("frr") " | grep -c 'bandwidth\\|^router bgp' | grep -x 1", 0, "");
	CHECK_RUN(LEAF("bird"), 0, "protocol bgp");
	CHECK_RUN(LEAF("frr") " --weights --no-weights", 2, "either");
}
END_TEST

// The arguments of operations that their commands have no row for.
static const struct {
	const char *commands; // NULL: all
	const char *arguments;
	const char *reason;
} omissions[] = {
	{ NULL, "limit,cursor", "anantactl prints all items" },
	{ NULL, "q,brief,prefix,state", "these filters serve the console's lists, and people have grep" },
	{ NULL, "document,preview", "the command makes the document, and chooses a preview for those who only read" },
	{ "grant set,grant delete,tenant set,pool create,pool set,pool delete,network create,mux set,mux remove,host set,"
	  "host prefix,host remove,host attach,host detach,host drain,host undrain,host evacuate,dip set,dip share,dip "
	  "unshare,"
	  "vm start,vm stop",
	  "if_version", "no command shows the version of such an object" },
	{ "settings set,settings apply,settings reset,settings rollback", "if_version",
	  "--if-version sets `unchanged_since`" },
	{ "vip edit,group edit,network edit,pool edit,settings edit", "if_version,unchanged_since",
	  "it is the version that was opened" },
	{ "vip history,group history,network history,pool history,settings history", "changes", "the command shows them" },
	{ "group set,network set", "assignments", "they are the further operands" },
	{ "access rotate,access revoke,token revoke", "id", "the command finds it from a name or a secret" },
	{ "console", "name", "a session has the name of its creator" },
	{ "grant set", "who", "it only repeats the path, for a client that sends back what it has read" },
	{ "audit", "until,what,object", "the command reads up to now, and people have grep" },
	{ "events", "after", "--follow sets it" },
	{ "settings show", "verbose", "the text always has the defaults" },
	{ "settings set", "assignments", "the command checks its operands first" },
	{ "snat show", "max_dips", "the command shows all" },
	{ "snat list", "runs", "the command expands the runs itself" },
	{ "snat lookup,snat whohad,snat revoke", "vip,port", "they are one operand" },
	{ "mux list,mux show,host list,host show", "counters", "the output format decides" },
	{ "host drain,host evacuate", "evacuate", "the verb decides" },
	{ "host attach,host detach,vm start,vm stop", "host,vm,replace", "the command also sends them to an agent" },
	{ "server replace", "tenant,uses,dry_run", "the token is for one server, and is only the command's last step" },
	{ "server replace", "prefixes", "the successor gets those of the lost host" },
	{ "host prefix", "add,remove", "the first operand decides" },
	{ "vip add-backend,vip remove-backend,vip give", "dip,port", "the command looks the backend up by its name" },
	{ "vip list", "tenant,pool,dip,trouble,arrivals", "these filters serve the console's lists" },
	{ "vip show", "max_dips,traffic", "the output format and --verbose decide" },
};

static bool is_omitted(const char *command, const char *argument)
{
	for (size_t i = 0; i < sizeof omissions / sizeof *omissions; i++)
		if ((omissions[i].commands == NULL || is_among(command, omissions[i].commands)) &&
		    is_among(argument, omissions[i].arguments))
			return true;
	return false;
}

static bool gives_argument(const struct parameter *rows, const char *argument)
{
	char name[PARAMETER_USAGE_BYTES];
	EACH_PARAMETER (p, rows) {
		const bool has_tenant = p->type == VALUE_GROUP || p->type == VALUE_NETWORK;
		if (strcmp(parameter_argument(p, name), argument) == 0 || (has_tenant && strcmp(argument, "tenant") == 0) ||
		    (p->type == VALUE_IDENTITY && strcmp(argument, "role") == 0))
			return true;
	}
	return false;
}

START_TEST(a_command_offers_each_argument_of_its_operation_or_has_a_reason)
{
	char name[COMMAND_NAME_BYTES];
	uint32_t n = 0;
	EACH_COMMAND (c, dispatch_table) {
		if (c->operation == NULL)
			continue;
		const struct operation *op = operation_lookup(c->operation);
		ck_assert_msg(op != NULL, "%s", c->operation);
		for (const struct argument *a = op->arguments; a != NULL && a->name != NULL; a++, n++)
			ck_assert_msg(gives_argument(c->operands, a->name) || gives_argument(c->options, a->name) ||
			                  is_omitted(command_name(c, name), a->name),
			              "`%s` lacks `%s` of %s", command_name(c, name), a->name, op->name);
	}
	ck_assert_uint_gt(n, 300);
}
END_TEST

static void check_bound(const struct command *c, const struct parameter *rows)
{
	char name[COMMAND_NAME_BYTES];
	char argument[PARAMETER_USAGE_BYTES];
	EACH_PARAMETER (p, rows) {
		const bool must_be_bound = c->run == NULL || p->argument != NULL || strcmp(p->name, "--dry-run") == 0;
		if (must_be_bound && p->type != VALUE_WAIT)
			ck_assert_msg(operation_argument(operation_lookup(c->operation), parameter_argument(p, argument)) != NULL,
			              "`%s` would ignore %s", command_name(c, name), p->name);
	}
}

START_TEST(no_operand_or_option_is_lost_on_its_way_to_the_operation)
{
	char name[COMMAND_NAME_BYTES];
	EACH_COMMAND (c, dispatch_table) {
		ck_assert_msg(c->operation != NULL || c->run != NULL, "%s", command_name(c, name));
		if (c->operation == NULL)
			continue;
		check_bound(c, c->operands);
		check_bound(c, c->options);
		const bool is_get = strcmp(operation_lookup(c->operation)->method, "GET") == 0;
		ck_assert_msg(is_get == (c->effect == READS) || strcmp(c->noun, "console") == 0, "%s", command_name(c, name));
	}
}
END_TEST

// ---- the help ----

#define ON_TERMINAL(words) "COLUMNS=80 script -qec '" ANANTACTL " " words "' /dev/null </dev/null"

static uint32_t count_lines(const char *text)
{
	uint32_t n = 0;
	for (; (text = strchr(text, '\n')) != NULL; text++)
		n++;
	return n;
}

static bool shows_word(const char *text, const char *word)
{
	for (const char *at = text; (at = strstr(at, word)) != NULL; at++)
		if (at[-1] == ' ' && strchr(",\r", at[strlen(word)]) != NULL)
			return true;
	return false;
}

START_TEST(a_terminal_gets_one_screen_with_every_noun_and_a_pipe_gets_every_command)
{
	char name[COMMAND_NAME_BYTES];
	char line[LINE_BYTES];
	int n_words;
	CHECK_RUN(ON_TERMINAL(""), STATUS_USAGE, "Start with");
	CHECK_RUN(ON_TERMINAL("help"), 0, "Start with");
	CHECK_RUN(ON_TERMINAL("--help"), 0, "Start with", "vip create", "`help all`");
	ck_assert_uint_le(count_lines(ctl_output), 24);
	const char *topics = strstr(ctl_output, "by topic");
	EACH_COMMAND (c, dispatch_table)
		ck_assert_msg(shows_word(topics, c->noun), "%s", c->noun);
	for (const char *at = strstr(ctl_output, "\n  "); at < topics; at = strstr(at + 1, "\n  ")) {
		char noun[16] = "", verb[16] = "";
		ck_assert_int_eq(sscanf(at, "%15s %15s", noun, verb), 2);
		ck_assert_msg(dispatch_find(noun, verb, &n_words) != NULL, "%s %s", noun, verb);
	}
	const char *const whole_lists[] = { "ctl --help", "ctl help", "ctl help all", ON_TERMINAL("help all") };
	for (size_t i = 0; i < sizeof whole_lists / sizeof *whole_lists; i++) {
		ck_assert_int_eq(ctl_run(whole_lists[i]), 0);
		EACH_COMMAND (c, dispatch_table) {
			(void)text_format(line, sizeof line, "\n  %s", command_name(c, name));
			ck_assert_msg(strstr(ctl_output, line) != NULL, "%s lacks %s", whole_lists[i], name);
		}
	}
	CHECK_RUN("ctl", STATUS_USAGE, "a command is missing");
}
END_TEST

START_TEST(a_mistyped_command_gets_a_suggestion)
{
	static const char *const cases[][2] = {
		{ "ctl stauts", "`anantactl status`?" },
		{ "ctl vpi list", "`anantactl vip list`?" },
		{ "ctl vpi lsit", "`anantactl vip list`?" },
		{ "ctl vip cre web", "`anantactl vip create`?" },
		{ "ctl get vip", "`anantactl vip show`?" },
		{ "ctl netwrok", "`anantactl help network`?" },
		{ "ctl backend drain 10.1.1.11", "`anantactl dip drain`?" },
		{ "ctl help pool craete", "`anantactl pool create`?" },
		{ "ctl vip drain web web1", "`anantactl dip drain BACKEND --vip VIP`?" },
		{ "ctl trace 198.51.100.7 web", "`anantactl explain CLIENT VIP:PORT`?" },
		{ "ctl why web", "`anantactl explain CLIENT VIP:PORT`?" },
		{ "ctl vip rollback web", "`anantactl vip history web` lists the versions" },
		{ "ctl settings rollback", "`anantactl settings history` lists the versions" },
		{ "ctl rollout undo web", "`anantactl vip rollback VIP --to N`?" },
		{ "ctl vip add-server web web3", "`anantactl vip add-backend`?" },
		{ "ctl set server web/web1 weight 3", "`anantactl vip add-backend VIP BACKEND --weight N`?" },
		{ "ctl del server web/web1", "`anantactl vip remove-backend`?" },
		{ "ctl vip add backend web web3", "`anantactl vip add-backend`?" },
		{ "ctl vip create web --sticky", "`anantactl vip set VIP affinity=client`" },
		{ "ctl failover db", "`anantactl vip move VIP --to SERVER`?" },
		{ "ctl cluster failover", "`anantactl cluster transfer`?" },
		{ "ctl vip create web --weight 3", "but of `vip add-backend`" },
		{ "ctl drain", "these have `drain`: server, mux, host, dip" },
		{ "ctl pool status", "pool has: create, set" },
		{ "ctl frobnicate", "try `anantactl --help`" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		CHECK_RUN(cases[i][0], STATUS_USAGE, cases[i][1]);
}
END_TEST

// ---- against a manager ----

#define RUN(command, ...) CHECK_RUN("cd $DIR; " command, __VA_ARGS__)

static struct cluster cluster;

static void begin(void)
{
	char path[LINE_BYTES];
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	(void)text_format(path, sizeof path, "%s/shop", cluster.dir);
	test_pki_write(path, "tenant/shop");
	RUN("set -e; ctl host set host1 --address 10.0.0.21; ctl host set host2 --address 10.0.0.22; "
	    "ctl host set host3 --address 10.0.0.23; ctl mux set mux1 --address 10.0.0.31; "
	    "ctl pool create public 203.0.113.64/26 --tenants '*'; ctl pool create spare 198.51.100.0/28; "
	    "ctl settings set networks.prefixes=198.18.0.0/15; ctl network create prod --tenant shop --subnet 10.0.0.0/24; "
	    "echo '{\"tenant\": \"shop\", \"group\": \"db\", \"rules\": []}' >db.json; ctl group apply -f db.json; "
	    "ctl host attach host1 --name vm1-1 --dip 10.1.1.11 --interface vm1 --tenant shop; "
	    "ctl host attach host1 --name vm1-2 --dip 10.1.1.12 --interface vm2 --tenant shop; "
	    "echo '{\"vip\": \"203.0.113.10\", \"tenant\": \"shop\", \"name\": \"web\", \"endpoints\": [{\"name\": "
	    "\"http\", "
	    "\"protocol\": \"tcp\", \"port\": 80, \"dips\": [{\"dip\": \"10.1.1.11\", \"port\": 80}]}]}' >web.json; "
	    "ctl vip apply -f web.json",
	    0, "203.0.113.10");
}

// Each line would change the site as begin and the test's first lines leave it.
static const char *const changes[] = {
	"vip create new --port 80 --to vm1-1 --pool public",
	"vip apply -f other.json",
	"apply -f other.json",
	"vip set web --serve holder",
	"vip add-backend web vm1-2",
	"vip remove-backend web vm1-3",
	"vip give 203.0.113.51 vm1-2",
	"vip reserve mail --pool public --tenant shop",
	"vip take 203.0.113.50",
	"vip rollback web --to $(cat web.version)",
	"vip blackhole web",
	"vip divert web",
	"vip restore 203.0.113.50",
	"vip policy web --on-overload divert",
	"vip delete web",
	"vip edit web",
	"pool create third 192.0.2.0/28",
	"pool set spare --rest 1h",
	"pool edit spare",
	"pool apply -f spare.json",
	"pool rollback public --to $(cat public.version)",
	"pool delete spare",
	"server drain mux1 --wait",
	"server undrain mux2",
	"mux drain mux1 --wait",
	"mux undrain mux2",
	"mux set mux1 --address 10.0.0.33",
	"mux remove mux2",
	"host set host1 --max-dips 9",
	"host prefix add host1 10.7.0.0/24",
	"host remove host3",
	"host attach host2 --name new --dip 10.1.2.11 --interface new",
	"host detach host1 --dip 10.1.1.12",
	"host drain host1 --wait",
	"host undrain host2",
	"host evacuate host1 --wait",
	"dip set 10.1.1.12 --groups db",
	"dip share 10.1.1.101 --between vm1-1,vm1-2",
	"dip unshare 10.1.1.100",
	"vm start new host1 --dip 10.1.1.14 --interface new",
	"vm stop vm1-2 host1 --dip 10.1.1.12",
	"vm move vm1-2 host3 --interface vm2",
	"vm delete vm1-2",
	"network create test --tenant shop --subnet 10.1.0.0/24",
	"network apply -f test.json",
	"network set prod subnets+=10.0.1.0/24",
	"network edit prod",
	"network rollback prod --to $(cat prod.version)",
	"network delete prod",
	"group apply -f ssh.json",
	"group rollback db@shop --to $(cat db.version)",
	"group set shop/db 'rules+={direction: in, protocol: udp}'",
	"group edit shop/db",
	"group delete shop/db",
	"settings set walls.dips=closed",
	"settings edit",
	"settings apply -f settings.json",
	"settings rollback --to $(cat settings.version)",
	"console --url https://192.0.2.1",
	"access create ci",
	"access rotate ansible",
	"access revoke ansible",
	"grant set tenant/bank --verbs read",
	"grant delete tenant/shop",
	"tenant set shop --max-vips 9",
	"tenant close shop",
};

// These need agents, an issuer, a site without networks or of the last release, or a machine. The tests of each
// feature have them.
#define PLANNED_ELSEWHERE                                                                                         \
	"dip drain,dip undrain,snat revoke,token create,token revoke,settings reset,init,join,reset,upgrade,cluster " \
	"recover,cluster finalize,connection close"

static bool is_planned_here(const char *name)
{
	for (size_t i = 0; i < sizeof changes / sizeof *changes; i++)
		if (strncmp(changes[i], name, strlen(name)) == 0 && strchr(" ", changes[i][strlen(name)]) != NULL)
			return true;
	return false;
}

#define VERSION_OF " -o json | sed -n 's/^  \"version\": \\([0-9]*\\).*/\\1/p'"

START_TEST(every_dry_run_reports_its_change_and_makes_none)
{
	char name[COMMAND_NAME_BYTES];
	char line[LINE_BYTES];
	EACH_COMMAND (c, dispatch_table)
		if (command_option(c, "--dry-run") != NULL)
			ck_assert_msg(is_planned_here(command_name(c, name)) || is_among(name, PLANNED_ELSEWHERE), "%s", name);
	begin();
	RUN("set -e; ctl vip policy web --on-overload blackhole" VERSION_OF " >web.version; "
	    "ctl host attach host1 --name vm1-3 --dip 10.1.1.13 --interface vm3 --tenant shop --firewall open; "
	    "ctl vip add-backend web vm1-3; ctl vip give 203.0.113.50 vm1-3; "
	    "ctl vip blackhole 203.0.113.50; ctl mux set mux2 --address 10.0.0.32; ctl mux set mux3 --address 10.0.0.34; "
	    "ctl host drain host2; ctl dip share 10.1.1.100 --between vm1-1,vm1-2; "
	    "sed 's/113.10/113.11/; s/web/other/' web.json >other.json; sed s/db/ssh/ db.json >ssh.json; "
	    "ctl network show prod -o json | sed s/prod/test/ >test.json; "
	    "sed 's/\\[\\]/[{\"direction\": \"in\", \"protocol\": \"tcp\"}]/' db.json >open.json; "
	    "ctl group apply -f open.json" VERSION_OF " >db.version; ctl group apply -f db.json; "
	    "ctl settings set keys.rotate_s=7200" VERSION_OF
	    " >settings.version; ctl settings show -o json >settings.json; "
	    "ctl settings set keys.rotate_s=default; "
	    "ctl pool set public --rest 1h" VERSION_OF " >public.version; ctl pool set public --rest 2h; "
	    "ctl network set prod subnets+=10.0.2.0/24" VERSION_OF " >prod.version; "
	    "ctl network set prod subnets+=10.0.3.0/24; "
	    "ctl pool show spare -o json | sed s/100.15/100.31/ >spare.json; "
	    "ctl access create ansible; ctl grant set tenant/shop --verbs read; ctl mux drain mux2; "
	    "ctl mux drain mux2" VERSION_OF " >before; grep '[0-9]' before",
	    0, "");
	setenv("VISUAL", CTL_EDITOR, 1);
	for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
		(void)text_format(line, sizeof line, "cd $DIR; ctl %s --dry-run", changes[i]);
		CHECK_RUN(line, STATUS_CHANGES, "");
		(void)text_format(line, sizeof line, "cd $DIR; ctl %s --dry-run -o json 2>/dev/null", changes[i]);
		CHECK_RUN(line, STATUS_CHANGES, "{");
		json_t *output = json_loads(ctl_output, 0, NULL);
		ck_assert_msg(output != NULL, "%s: %s", line, ctl_output);
		json_decref(output);
	}
	RUN("ctl vip delete web --dry-run", STATUS_CHANGES, "vip 203.0.113.10 of tenant shop: delete");
	RUN("unset VISUAL EDITOR; ctl vip edit web </dev/null", STATUS_USAGE, "needs a terminal or EDITOR");
	RUN("ctl mux drain mux2 --dry-run", 0, "would change nothing");
	RUN("ctl group delete shop/nothing --dry-run", STATUS_REFUSED, "no such security group");
	RUN("ctl vm stop vm1-2 . --dip 10.1.1.12 --agent-socket $DIR/agent.sock --dry-run", STATUS_USAGE,
	    "--dry-run: needs");
	RUN("ctl mux drain mux2" VERSION_OF " | cmp - before", 0, "");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_bound_change_takes_a_version_and_waits)
{
	begin();
	RUN("ctl group delete shop/db --if-version 1", STATUS_REFUSED, "version");
	RUN("ctl group delete shop/db --if-version $(ctl group history shop/db | awk 'NR == 2 { print $1 }')", 0,
	    "deleted");
	RUN("ctl vip policy web --on-overload divert --if-version 1", STATUS_REFUSED, "version");
	RUN("ctl mux set mux1 --address 10.0.0.33 --wait", 0, "mux mux1 set", "acknowledged by 0");
	cluster_end(&cluster);
}
END_TEST

// These read the machine or a file, or need packets.
#define NOT_OF_THE_MANAGERS                                                                                   \
	"probe serve,version,context show,pki show,vip check,cluster inspect,report,capture,check,router config," \
	"kubernetes values,cluster backups"
// A tenant that may only change things still finds the managers and gateways, and sees its own grant and tokens.
#define NEEDED_FOR_CHANGES "cluster status,gateway list,grant list,access list"

START_TEST(every_reading_command_needs_the_verb_read_and_fails_on_a_full_disk)
{
	char name[COMMAND_NAME_BYTES];
	char line[LINE_BYTES];
	uint32_t n_written = 0;
	begin();
	RUN("ctl grant set tenant/shop --verbs apply,groups --vip-prefixes 203.0.113.0/28; "
	    "ctl gateway set gw1 --url https://192.0.2.1",
	    0, "");
	EACH_COMMAND (c, dispatch_table) {
		if (c->effect != READS || is_among(command_name(c, name), NOT_OF_THE_MANAGERS))
			continue;
		const char *words =
			is_among(name, "doctor,export,metrics") ? name : c->example; // their examples use the machine
		(void)text_format(line, sizeof line, "cd $DIR; ANANTA_TLS=$DIR/shop ctl %s", words);
		if (is_among(name, NEEDED_FOR_CHANGES))
			CHECK_RUN(line, STATUS_DONE, "");
		else if (is_among(name, "status,doctor")) // they still print the managers' own view
			CHECK_RUN(line, STATUS_UNREACHABLE, "the verb \"read\"");
		else if (is_among(name, "pki issuers"))
			CHECK_RUN(line, STATUS_REFUSED, "tenant/shop");
		else
			CHECK_RUN(line, STATUS_REFUSED, is_among(name, "audit,console") ? "" : "the verb \"read\"");
		(void)text_format(line, sizeof line, "cd $DIR; ctl %s >/dev/full", words);
		ck_assert_msg(ctl_run(line) != 0, "%s: %s", line, ctl_output);
		n_written += strstr(ctl_output, "the output cannot be written") != NULL;
	}
	ck_assert_uint_gt(n_written, 35);
	cluster_end(&cluster);
}
END_TEST

START_TEST(status_with_a_nodes_certificate_names_the_certificate_and_sees_the_leader)
{
	static const char *const nodes[] = { "mux/mux1", "agent/host1" };
	char path[LINE_BYTES];
	begin();
	(void)text_format(path, sizeof path, "%s/node", cluster.dir);
	for (size_t i = 0; i < sizeof nodes / sizeof *nodes; i++) {
		test_pki_write(path, nodes[i]);
		RUN("ANANTA_TLS=$DIR/node ctl status", STATUS_UNREACHABLE, "does not allow this");
		ck_assert_msg(strstr(ctl_output, "1 of 1 answer, manager 1 leads") != NULL, "%s", ctl_output);
		RUN("ANANTA_TLS=$DIR/node ctl doctor", STATUS_UNREACHABLE, "does not allow this");
	}
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_tenants_object_may_be_named_in_both_forms)
{
	begin();
	RUN("ctl vip show shop/web && ctl vip show web@shop", 0, "203.0.113.10");
	RUN("ctl explain 198.51.100.7 shop/web:80; ctl events --vip shop/web", 0, "-> 203.0.113.10:80");
	RUN("ctl group show db@shop && ctl group history shop/db", 0, "shop/db");
	RUN("ctl network show shop/prod && ctl network show prod@shop", 0, "10.0.0.0/24");
	RUN("ctl vip show bank/web", STATUS_USAGE, "\"bank/web\" is not an IP address, and no VIP has that name");
	// A VIP whose own name has a slash is found first, as it always was.
	RUN("sed 's/113.10/113.11/; s|\"web\"|\"shop/web\"|' web.json | ctl vip apply -f - && ctl vip show shop/web", 0,
	    "vip      203.0.113.11");
	RUN("ctl vip show shop/shop/web && ctl vip show shop/web@shop", 0, "vip      203.0.113.11");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cli rows", no_usage_line_is_cut_off, only_a_leaf_with_frr_gets_weights_by_default,
           options_of_one_name_agree_on_what_the_parser_needs,
           a_command_offers_each_argument_of_its_operation_or_has_a_reason,
           no_operand_or_option_is_lost_on_its_way_to_the_operation,
           a_terminal_gets_one_screen_with_every_noun_and_a_pipe_gets_every_command,
           a_mistyped_command_gets_a_suggestion, every_dry_run_reports_its_change_and_makes_none,
           a_bound_change_takes_a_version_and_waits, every_reading_command_needs_the_verb_read_and_fails_on_a_full_disk,
           status_with_a_nodes_certificate_names_the_certificate_and_sees_the_leader,
           a_tenants_object_may_be_named_in_both_forms)
