// Every option takes every spelling of its kind of value, advice fits the command, and a replacement names its losses.
#include <stdlib.h>

#include "common/base/text.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "manager/clients/cli/site/request.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define LINE_BYTES 512
#define SPELLINGS_MAX 6
#define ROUTER "router config bird --as 65000 --router-id 10.0.0.1 --nodes 10.0.0.0/24 --vip-prefixes 203.0.113.0/24"

static struct cluster cluster;

static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	CHECK_RUN(
		"set -e; ctl host set host1 --address 10.0.0.21; ctl mux set mux1 --address 10.0.0.31,2001:db8:f::31; "
		"for i in 1 2; do ctl vm start shop/web$i host1 --dip 10.1.1.1$i --interface vm$i; "
		"echo '{\"group\": \"g'$i'\", \"tenant\": \"shop\", \"rules\": []}' | ctl group apply -f -; done; "
		"ctl settings set networks.prefixes=198.18.0.0/15; ctl network create prod@shop --subnet 10.9.0.0/24; "
		"ctl pool create public 203.0.113.64/26 --tenants shop,bank --announce bgp; "
		"echo '{\"vip\": \"203.0.113.10\", \"tenant\": \"shop\", \"name\": \"web\", \"endpoints\": [{\"name\": "
		"\"http\", \"protocol\": \"tcp\", \"port\": 80, \"dips\": [{\"dip\": \"10.1.1.11\", \"port\": 8080}]}]}' | "
		"ctl vip apply -f -",
		0, "203.0.113.10");
}

// ---- generated from the rows ----

// A row shows its kind by its name, so one that has a reader of its own is tried as well.
static const struct kind {
	const char *endings[2]; // of the option's name
	const char *spellings[SPELLINGS_MAX]; // all mean the same
	const char *other; // means something else
	const char *slips[SPELLINGS_MAX];
	uint32_t n_rows; // at least
} kinds[] = {
	{ { "-as" },
	  { "4199940096", "64086.0", "AS4199940096", "as64086.0" },
	  "64086",
	  { "0", "0.0", "1.65536", "65.001", "1.2.3" },
	  6 },
	{ { "-communities" },
	  { "65535:65281", "no-export", "NO_EXPORT" },
	  "no-advertise",
	  { "no-exprt", "65536:1", "1" },
	  4 },
	{ { "-peer", "-peers" },
	  { "2001:db8::1", "2001:DB8:0::1", "[2001:db8::1]", "2001:db8::1/128" },
	  "10.0.0.2",
	  { "10.0.0.311", "10.0.0", "010.0.0.1", "10.0.0.1:179" },
	  4 },
	{ { "-password" }, { "two words" }, "other", { "a\"b", "a\\b", "a\nb", "\xc3\xa4" }, 3 },
	{ { "-announce" }, { "segment", "arp", "ARP", "Segment" }, "BGP", { "ospf" }, 4 },
};

// What a command needs beside the option on trial, which comes last and so replaces a value here.
static const char *const lines[] = {
	ROUTER " --vm-prefixes 10.1.0.0/16",
	"pool create new 198.51.100.0/28 --announce bgp --dry-run",
	"pool set public --dry-run",
	"vip create web --address 203.0.113.10 --replace --port 80 --to web1 --dry-run",
};

static bool is_of_kind(const struct parameter *p, const struct kind *k)
{
	for (int i = 0; p->placeholder != nullptr && i < 2 && k->endings[i] != NULL; i++)
		if (strlen(p->name) > strlen(k->endings[i]) &&
		    strcmp(p->name + strlen(p->name) - strlen(k->endings[i]), k->endings[i]) == 0)
			return true;
	return false;
}

// `init` and `join` would look at this machine, so only their reader runs. Returns NULL if it refuses the value.
static char *read_for_machine(const struct command *c, const struct parameter *p, const char *value)
{
	static struct options o;
	const char *needs[][2] = { { "--as", "65001" }, { "--peer", "10.0.0.1" }, { "--peer-as", "65000" } };
	const char *words[9] = { c->noun, p->name, value };
	struct site_request r = { 0 };
	struct error err = { 0 };
	int n = 3;
	for (size_t i = 0; i < sizeof needs / sizeof *needs; i++) {
		if (strcmp(needs[i][0], p->name) != 0) {
			words[n++] = needs[i][0];
			words[n++] = needs[i][1];
		}
	}
	ck_assert_int_eq(options_parse(dispatch_table, n, (char **)words, &o, &err), 0);
	if (request_read(&o, &r, &err) != 0)
		return NULL;
	json_t *all = json_pack("[o, b]", fabric_config(&r.fabric, JOIN_MUX), r.announces_by_bgp);
	char *text = json_dumps(all, 0);
	json_decref(all);
	return text;
}

// Returns what the command makes of the value, or NULL if it refuses it. The caller frees it.
static char *try_value(const struct command *c, const struct parameter *p, const char *value)
{
	char name[COMMAND_NAME_BYTES];
	char line[LINE_BYTES] = "";
	if (command_option(c, "--own-daemon") != NULL)
		return read_for_machine(c, p, value);
	command_name(c, name);
	for (size_t i = 0; i < sizeof lines / sizeof *lines; i++)
		if (strncmp(lines[i], name, strlen(name)) == 0)
			(void)text_format(line, sizeof line, "ctl -o json %s %s \"$X\" 2>/dev/null", lines[i], p->name);
	ck_assert_msg(line[0] != '\0', "%s %s: add a row to `lines`", name, p->name);
	setenv("X", value, 1);
	const int code = ctl_run(line);
	return code == STATUS_DONE || code == STATUS_CHANGES ? strdup(ctl_output) : NULL;
}

static void try_row(const struct command *c, const struct parameter *p, const struct kind *k)
{
	char name[COMMAND_NAME_BYTES];
	char *first = try_value(c, p, k->spellings[0]);
	char *other = try_value(c, p, k->other);
	command_name(c, name);
	ck_assert_msg(first != NULL && other != NULL && strcmp(first, other) != 0, "%s %s: %s", name, p->name, ctl_output);
	for (const char *const *value = k->spellings + 1; *value != NULL; value++) {
		char *same = try_value(c, p, *value);
		ck_assert_msg(same != NULL && strcmp(same, first) == 0, "%s %s %s: %.900s", name, p->name, *value, ctl_output);
		free(same);
	}
	for (const char *const *value = k->slips; *value != NULL; value++)
		ck_assert_msg(try_value(c, p, *value) == NULL, "%s takes %s %s", name, p->name, *value);
	free(first);
	free(other);
}

START_TEST(every_option_takes_every_spelling_of_its_kind_and_refuses_the_same_slips)
{
	begin();
	for (const struct kind *k = kinds; k < kinds + sizeof kinds / sizeof *kinds; k++) {
		uint32_t n = 0;
		EACH_COMMAND (c, dispatch_table) {
			EACH_PARAMETER (p, c->options) {
				if (is_of_kind(p, k)) {
					try_row(c, p, k);
					n++;
				}
			}
		}
		ck_assert_uint_ge(n, k->n_rows);
	}
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_suggested_option_is_one_that_the_command_takes)
{
	static const char *const typed[] = { "--allow", "--tenants", "--ports", "--forse", "--namespace", "--peer" };
	char name[COMMAND_NAME_BYTES];
	char line[LINE_BYTES];
	uint32_t n = 0;
	EACH_COMMAND (c, dispatch_table) {
		const char *option = typed[n++ % (sizeof typed / sizeof *typed)];
		if (command_option(c, option) != NULL)
			continue;
		(void)text_format(line, sizeof line, "ctl %s %s=x", command_name(c, name), option);
		ck_assert_int_eq(ctl_run(line), STATUS_USAGE);
		const char *advice = strstr(ctl_output, "did you mean ");
		if (advice != NULL && sscanf(advice, "did you mean %60[a-z-]", name) == 1)
			ck_assert_msg(command_option(c, name) != NULL, "%s: %s", line, ctl_output);
	}
	CHECK_RUN("ctl vip set web --allow 192.0.2.0/24", 2, "allow+=192.0.2.0/24");
	CHECK_RUN("ctl pool create p --tenant shop", 2, "did you mean --tenants?");
	CHECK_RUN("ctl group list --namespace shop", 2, "did you mean --tenant?");
	CHECK_RUN("ctl vip list --outptu json", 2, "did you mean --output?");
}
END_TEST

// ---- single cases ----

START_TEST(documents_take_the_same_spellings)
{
	begin();
	CHECK_RUN("ctl settings set vips.announce=arp", 0, "-> segment");
	CHECK_RUN("ctl pool set public announce.communities=no-export,large:1:2:3 && ctl pool show public", 0,
	          "1:2:3,65535:65281");
	CHECK_RUN("ctl pool set public announce.communities-=no-export", 0, "- announce[bgp].communities[65535:65281]");
	CHECK_RUN("ctl pool set public --peers 10.0.0.311", 2, "anantactl: announce[0].peers: ", "\"10.0.0.311\" is not");
	CHECK_RUN("echo 'two words' | ctl " ROUTER " --password-file -", 0, "password \"two words\";");
	CHECK_RUN("printf 'padded \\r\\n  \\n' | ctl " ROUTER " --password-file -", 0, "password \"padded\";");
	CHECK_RUN("ctl $(echo " ROUTER " | sed s/bird/frr/) --password 'two words'", 2,
	          "FRR takes no password with a space");
	cluster_end(&cluster);
}
END_TEST

START_TEST(the_words_of_other_tools_lead_to_ours)
{
	static const char *const cases[][2] = {
		{ "firewall list", "group list" },
		{ "firewall", "help group" },
		{ "security-group create web", "group apply" },
		{ "security group show web", "group show" },
		{ "lb ls", "vip list" },
		{ "loadbalancer create --lb-name web", "vip create" },
		{ "loadbalancer member create", "vip add-backend" },
		{ "deregister-targets", "vip remove-backend" },
		{ "listener create", "vip set" },
		{ "floating-ip create", "vip reserve" },
		{ "floating ip associate", "vip give" },
		{ "describe-load-balancers", "vip list" },
		{ "get nodes", "server list" },
		{ "describe node n1", "host show" },
		{ "node cordon n1", "server drain" },
		{ "server add", "join" },
		{ "get svc", "vip list" },
		{ "get vips", "vip list" },
		{ "rm vip web", "vip delete" },
		{ "quota set shop", "tenant set" },
		{ "vip update web", "vip set" },
		{ "logs", "events" },
	};
	char line[LINE_BYTES];
	char advice[LINE_BYTES];
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		(void)text_format(line, sizeof line, "ctl %s", cases[i][0]);
		(void)text_format(advice, sizeof advice, "did you mean `anantactl %s`?", cases[i][1]);
		CHECK_RUN(line, STATUS_USAGE, advice);
	}
	CHECK_RUN("ctl mux config", STATUS_USAGE, "mux has: list");
	CHECK_RUN("ctl ls", STATUS_USAGE, "the noun comes first", "vip, pool");
}
END_TEST

START_TEST(completion_knows_the_values_of_options)
{
	static const char *const cases[][2] = {
		{ "vip list -o y", "yaml" },
		{ "vip list --output=y", "--output=yaml" },
		{ "vip set web --serve h", "holder" },
		{ "vip policy web --on-overload d", "divert" },
		{ "token create --roles mux,a", "mux,agent" },
		{ "router config f", "frr" },
		{ "vip move web --to m", "mux1" },
		{ "pool set public --muxes a,m", "a,mux1" },
		{ "server drain h", "host1" },
		{ "server drain m", "mux1" },
		{ "group show shop/g1", "shop/g1" },
		{ "dip set web1 --groups g1,g2", "g1,g2" },
		{ "vm start db host1 --network p", "prod" },
		{ "vm list --tenant s", "shop" },
		{ "vm stop web1", "web1" },
		{ "vip create new --to web2", "web2" },
		{ "pool history p", "public" },
		{ "vip rollback web --to m", "" },
	};
	char line[LINE_BYTES];
	char offers[LINE_BYTES];
	begin();
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		(void)text_format(line, sizeof line, "echo \"<$(ctl __complete %s)>\"", cases[i][0]);
		(void)text_format(offers, sizeof offers, "<%s>", cases[i][1]);
		CHECK_RUN(line, STATUS_DONE, offers);
	}
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_command_on_one_backend_means_that_backend)
{
	begin();
	CHECK_RUN("ctl vip add-backend web web2", 0, "vip 203.0.113.10 backend added");
	CHECK_RUN("ctl vip remove-backend web web2:9090", 1, "there is no backend 10.1.1.12:9090", "port 8080");
	CHECK_RUN("ctl dip drain web2:9090", 0, "the port is ignored");
	CHECK_RUN("ctl vip add-backend web web1:81,web2:81", 2, "DIP: takes one value, not the list");
	CHECK_RUN("ctl server drain host1,mux1", 2, "SERVER: takes one value");
	CHECK_RUN("ctl vip remove-backend web web2:8080", 0, "backend removed");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_command_that_replaces_says_what_is_lost)
{
	static const char *const cases[][3] = {
		{ "dip share 10.1.1.100 --between web1,web2", "dip share 10.1.1.100 --between web2", "sharers: 10.1.1.11\n" },
		{ "dip set web1 --groups g1,g2", "dip set web1 --groups g2", "the DIP no longer lists groups: g1\n" },
		{ "dip set web1 --groups g2", "vm start web1 host1 --dip 10.1.1.11 --interface vm1 --tenant shop --groups g1",
		  "groups: g2\n" },
		{ "grant set tenant/shop --prefixes 10.1.0.0/16", "grant set tenant/shop --prefixes 10.2.0.0/16",
		  "the grant no longer lists prefixes: 10.1.0.0/16\n" },
		{ "host set host1 --tenants shop,bank", "host set host1 --tenants shop", "tenants: bank\n" },
		{ "version", "mux set mux1 --address 10.0.0.31", "addresses: 2001:db8:f::31\n" },
		{ "version", "pool set public --tenants shop", "the pool no longer lists tenants: bank\n" },
		{ "version", "vip give web web1", "endpoint http: is removed" },
		{ "version", "host attach host1 --name new --dip 10.1.1.12 --interface vm9", "VM web2 on host host1 loses" },
	};
	char line[LINE_BYTES];
	begin();
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		(void)text_format(line, sizeof line, "ctl %s >/dev/null 2>&1 && ctl %s", cases[i][0], cases[i][1]);
		CHECK_RUN(line, STATUS_DONE, cases[i][2]);
		(void)text_format(line, sizeof line, "ctl %s", cases[i][1]);
		ck_assert_msg(ctl_run(line) == 0 && strstr(ctl_output, cases[i][2]) == NULL, "%s: %s", line, ctl_output);
	}
	cluster_end(&cluster);
}
END_TEST

START_TEST(the_config_map_of_an_old_metallb_is_recognised)
{
	CHECK_RUN(
		"echo '{\"kind\": \"ConfigMap\", \"data\": {\"config\": \"address-pools: []\"}}' | ctl kubernetes values -f -",
		2, "the ConfigMap of MetalLB before 0.13");
}
END_TEST

SUITE_MAIN("cli kinds", every_option_takes_every_spelling_of_its_kind_and_refuses_the_same_slips,
           a_suggested_option_is_one_that_the_command_takes, documents_take_the_same_spellings,
           the_words_of_other_tools_lead_to_ours, completion_knows_the_values_of_options,
           a_command_on_one_backend_means_that_backend, a_command_that_replaces_says_what_is_lost,
           the_config_map_of_an_old_metallb_is_recognised)
