// Every command takes every spelling of a VIP, VM, server, group or network, and a spelling never changes its meaning.
#include <stdlib.h>

#include "common/base/text.h"
#include "common/model/fields.h"
#include "manager/clients/api/names/named_run.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

#define LINE_BYTES 512
#define SPELLINGS_MAX 8

// A document on standard input, written with ` for ".
#define APPLY(text) "echo '" text "' | tr '`' '\"' | ctl apply -f -"
#define ENDPOINT(dip) "`endpoints`:[{`name`:`web`,`protocol`:`tcp`,`port`:80,`dips`:[{`dip`:`" dip "`,`port`:80}]}]"
#define RESERVE(name, tenant, address) "ctl vip reserve " name " --tenant " tenant " --address " address

static struct cluster cluster;

static void begin(void)
{
	uint64_t version;
	struct error err = { 0 };
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("VISUAL", "true", 1);
	struct change_list host = changes_of("host host1 10.0.0.21");
	host.items[0].node.routes_follow = true;
	ck_assert_msg(client_command(cluster.client, &host, &version, &err) == 0, "%s", err.text);
	change_list_fini(&host);
	CHECK_RUN("ctl settings set networks.prefixes=198.18.0.0/15,fd00:a::/40 && "
	          "ctl network create prod@shop --subnet 172.20.0.0/24 && "
	          "ctl vm start web1 host1 --dip 10.1.1.11 --interface vm1 --tenant shop && "
	          "ctl vm start db1 host1 --network prod --interface vm2",
	          0, "172.20.0.2");
	CHECK_RUN(APPLY("{`group`:`ssh`,`tenant`:`shop`,`rules`:[]}"), 0, "");
	CHECK_RUN(APPLY("{`name`:`web`,`tenant`:`shop`,`vip`:`203.0.113.10`," ENDPOINT("10.1.1.11") "}"), 0, "");
	CHECK_RUN(APPLY("{`name`:`db`,`tenant`:`shop`,`in`:`prod`,`private`:`172.20.0.9`," ENDPOINT("172.20.0.2") "}"), 0,
	          "");
}

static void end(void)
{
	cluster_end(&cluster);
}

// ---- generated from the rows ----

enum kind { NO_KIND, VIP, DIP, VM, NEW_VM, GROUP, NETWORK, SERVER, N_KINDS };

// The first world is the fabric, and the second a private network. All spellings of a row mean the same.
static const char *const worlds[2][N_KINDS][SPELLINGS_MAX] = {
	{ [VIP] = { "203.0.113.10", "web", "web@shop", "shop/web" },
	  [DIP] = { "10.1.1.11", "web1", "web1@shop", "shop/web1" },
	  [VM] = { "web1", "10.1.1.11", "web1@shop", "shop/web1" },
	  [NEW_VM] = { "web1 --tenant shop", "web1@shop", "shop/web1" },
	  [GROUP] = { "shop/ssh", "ssh@shop", "ssh" },
	  [SERVER] = { "host1", "10.0.0.21", "2001:db8:f::21", "2001:DB8:F:0::21", "10.0.0.21/32" } },
	{ [VIP] = { "172.20.0.9%prod@shop", "172.20.0.9%prod", "shop/db" },
	  [DIP] = { "172.20.0.2%prod@shop", "db1", "db1%prod", "db1%shop/prod" },
	  [VM] = { "db1", "172.20.0.2%prod", "db1%prod@shop", "shop/db1" },
	  [NEW_VM] = { "db1", "db1%prod", "db1%prod@shop", "shop/db1" },
	  [NETWORK] = { "prod@shop", "shop/prod", "prod" } },
};

// A row shows in several ways that it names an object, so one that has the wrong type is tried as well.
static enum kind kind_of(const struct parameter *p)
{
	const char *word = p->placeholder != NULL ? p->placeholder : p->name;
	if (parameter_may_name_vip(p) || strcmp(p->name, "--vip") == 0 || strncmp(word, "VIP", 3) == 0)
		return VIP;
	if (p->type == VALUE_CLIENT || p->completion == OFFER_DIP || strcmp(p->name, "--dip") == 0)
		return DIP;
	if (strncmp(word, "VM,", 3) == 0 || strncmp(word, "SERVER[", 7) == 0 || strncmp(word, "SERVER,", 7) == 0)
		return DIP;
	if (p->type == VALUE_MUX || p->type == VALUE_HOST || strncmp(word, "SERVER", 6) == 0 ||
	    strncmp(word, "MUX", 3) == 0)
		return SERVER;
	if (strcmp(word, "HOST") == 0 || strcmp(p->name, "--node") == 0 || strcmp(p->name, "--muxes") == 0)
		return SERVER;
	if (strcmp(word, "VM") == 0)
		return p->type == VALUE_NEW_VM ? NEW_VM : VM;
	if (p->type == VALUE_GROUP || p->type == VALUE_OWN_GROUP)
		return GROUP;
	return p->type == VALUE_NETWORK || strcmp(p->name, "--network") == 0 ? NETWORK : NO_KIND;
}

// What a command needs beside its names, in each world. A second one that is NULL repeats the first.
static const struct {
	const char *command;
	const char *words[2];
} extras[] = {
	{ "vip create",
	  { "--port 80 --address 203.0.113.99 --to 10.1.1.99", "--port 80 --address 203.0.113.99 --to db1" } },
	{ "vip set", { "--serve all" } },
	{ "vip policy", { "--on-overload police" } },
	{ "vip rollback", { "--to 1" } },
	{ "group rollback", { "--to 1" } },
	{ "group set", { "'rules+={direction: in, protocol: udp}'" } },
	{ "network set", { "subnets+=172.20.9.0/24" } },
	{ "network rollback", { "--to 1" } },
	{ "dip set", { "--egress-pps 5000" } },
	{ "vm start", { "--interface vm1 --dip 10.1.1.11", "--interface vm2 --network prod" } },
	{ "host attach", { "--interface vm1 --dip 10.1.1.11", "--interface vm2 --network prod" } },
	{ "vm move", { "--interface vm9" } },
	{ "snat whohad", { "--at 1700000000" } },
	{ "capture", { "--seconds 1" } },
	{ "pool create", { "--announce bgp" } },
	{ "mux set", { "--address 10.0.0.31" } },
	{ "host set", { "--max-dips 9" } },
	{ "top", { "--once" } },
};

static void append(char line[LINE_BYTES], const char *first, const char *second)
{
	const size_t n = strlen(line);
	ck_assert(text_format(line + n, LINE_BYTES - n, " %s%s", first, second));
}

// A shared address belongs to no VM, so it has no name.
static bool is_shared_address(const struct parameter *p)
{
	return p->type == VALUE_ADDRESS && strcmp(p->name, "DIP") == 0;
}

static const char *usual_value(const struct parameter *p, int world)
{
	if (is_shared_address(p))
		return world == 0 ? "10.1.1.100" : "172.20.0.100%prod";
	if (strcmp(p->name, "ACTION") == 0)
		return "add";
	if (strcmp(p->name, "PREFIX") == 0 || strcmp(p->name, "ADDRESSES") == 0)
		return "198.51.100.0/28";
	return kind_of(p) != NO_KIND && kind_of(p) != SERVER ? worlds[world][kind_of(p)][0] : "host1";
}

static const char *find_extras(const char *name, int world)
{
	for (size_t i = 0; i < sizeof extras / sizeof *extras; i++)
		if (strcmp(extras[i].command, name) == 0)
			return extras[i].words[extras[i].words[world] != NULL ? world : 0];
	return "";
}

// The parameter on trial is the shell's variable X.
static void make_line(const struct command *c, const struct parameter *tried, int world, char line[LINE_BYTES])
{
	char name[COMMAND_NAME_BYTES];
	(void)text_format(line, LINE_BYTES, "ctl -o json %s", command_name(c, name));
	EACH_PARAMETER (p, c->operands)
		if (p == tried || p->presence == REQUIRED)
			append(line, p == tried ? "$X" : usual_value(p, world), strstr(p->name, ":PORT") != NULL ? ":80" : "");
	if (strcmp(tried->name, "--prefer") == 0)
		append(line, "--serve holder", "");
	if (strcmp(tried->name, "--node") == 0)
		append(line, "--vip web", "");
	append(line, strcmp(name, "vip set") == 0 && strcmp(tried->name, "--prefer") == 0 ? "" : find_extras(name, world),
	       command_option(c, "--dry-run") != NULL ? " --dry-run" : "");
	EACH_PARAMETER (p, c->options) {
		char *earlier = p == tried ? strstr(line, p->name) : NULL;
		if (earlier != NULL) // the extras give it, with a value
			memset(earlier, ' ', strlen(p->name) + 1 + strcspn(earlier + strlen(p->name) + 1, " "));
		if (p != tried && (p->presence != REQUIRED || kind_of(p) == NO_KIND))
			continue;
		append(line, p->name, "");
		append(line, p == tried ? "$X" : usual_value(p, world), "");
	}
}

// Returns false if the first spelling does not make a valid command line in this world.
static bool try_spellings(const struct command *c, const struct parameter *p, int world)
{
	char line[LINE_BYTES];
	const char *const *spellings = worlds[world][kind_of(p)];
	if (spellings[0] == NULL)
		return false;
	make_line(c, p, world, line);
	setenv("X", spellings[0], 1);
	if (c->effect == CHANGES && command_option(c, "--dry-run") == NULL)
		(void)ctl_run(line); // from now on it changes nothing
	const int code = ctl_run(line);
	if (code == STATUS_USAGE)
		return false;
	char *first = strdup(ctl_output);
	for (const char *const *other = spellings + 1; *other != NULL; other++) {
		setenv("X", *other, 1);
		ck_assert_msg(ctl_run(line) == code && strcmp(ctl_output, first) == 0, "X=%s %s: %.900s, but X=%s: %.900s",
		              *other, line, ctl_output, spellings[0], first);
	}
	free(first);
	return true;
}

// These have no dry run, so they cannot be repeated.
static bool removes_server(const struct command *c)
{
	return strcmp(c->noun, "server") == 0 && c->effect == CHANGES && command_option(c, "--dry-run") == NULL;
}

static uint32_t try_parameters(const struct command *c, const struct parameter *list, enum kind kind)
{
	char name[COMMAND_NAME_BYTES];
	uint32_t n = 0;
	EACH_PARAMETER (p, list) {
		if (kind_of(p) != kind || is_shared_address(p) || removes_server(c))
			continue;
		const bool is_tried_in_network = try_spellings(c, p, 1);
		const bool is_tried_in_fabric = try_spellings(c, p, 0);
		ck_assert_msg(is_tried_in_fabric || is_tried_in_network, "%s, %s: add a row to `extras`: %s",
		              command_name(c, name), p->name, ctl_output);
		n++;
	}
	return n;
}

// Returns the number of operands and options that it has tried.
static uint32_t try_kind(enum kind kind)
{
	uint32_t n = 0;
	EACH_COMMAND (c, dispatch_table)
		if (strcmp(c->noun, "check") != 0) // it would open a connection to the VIP
			n += try_parameters(c, c->operands, kind) + try_parameters(c, c->options, kind);
	return n;
}

START_TEST(every_command_takes_every_spelling_of_a_vip)
{
	begin();
	ck_assert_uint_ge(try_kind(VIP), 20);
	end();
}
END_TEST

START_TEST(every_command_takes_every_spelling_of_a_backend)
{
	begin();
	ck_assert_uint_ge(try_kind(DIP), 15);
	end();
}
END_TEST

START_TEST(every_command_takes_every_spelling_of_a_vm_group_or_network)
{
	begin();
	for (uint32_t kind = VM; kind <= NETWORK; kind++)
		ck_assert_uint_ge(try_kind(kind), 2);
	end();
}
END_TEST

// ---- servers ----

static void begin_with_server(void)
{
	begin();
	CHECK_RUN("ctl host set host1 --address 10.0.0.21,2001:db8:f::21 && "
	          "ctl mux set host1 --address 10.0.0.31 && "
	          "ctl pool create host1 198.51.100.0/28 --announce segment",
	          0, "created");
}

START_TEST(every_command_takes_every_spelling_of_a_server)
{
	begin_with_server();
	ck_assert_uint_ge(try_kind(SERVER), 25);
	end();
}
END_TEST

START_TEST(every_argument_that_names_a_server_takes_an_address)
{
	static const char *const names[] = { "host", "mux", "server", "node", "prefer" };
	uint32_t n = 0;
	EACH_COMMAND (c, dispatch_table) {
		const struct operation *op = c->operation != NULL ? operation_lookup(c->operation) : NULL;
		for (const struct argument *a = op != NULL ? op->arguments : NULL; a != NULL && a->name != NULL; a++) {
			for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
				const bool is_own = strcmp(a->name, "name") == 0 && strcmp(c->noun, names[i]) == 0;
				if (!is_own && strcmp(a->name, names[i]) != 0)
					continue;
				ck_assert_msg(a->type == ARG_MUX_NAME || a->type == ARG_HOST_NAME, "%s of %s", a->name, op->name);
				n++;
			}
		}
	}
	ck_assert_uint_ge(n, 20);
}
END_TEST

START_TEST(an_operation_and_a_document_take_a_server_by_its_address)
{
	struct api_call call = { 0 };
	json_t *result = NULL;
	begin_with_server();
	json_t *args = json_pack("{s:s}", "name", "2001:db8:f::21");
	call.client = cluster.client;
	ck_assert_msg(operation_run(operation_lookup("host.show"), &call, args, &result) == 0, "%s", call.err.text);
	ck_assert_str_eq(json_get_text(result, "name"), "host1");
	json_decref(args);
	json_decref(result);
	CHECK_RUN(
		APPLY(
			"{`pool`:`p`,`addresses`:[`192.0.2.0/28`],`announce`:[{`by`:`arp`,`muxes`:[`2001:db8:f::21`]}]}") " && ctl "
																											  "pool "
																											  "show p",
		0, "segment   host1");
	CHECK_RUN("ctl pool set p announce.muxes+=10.0.0.21,mux2 && ctl pool show p", 0, "segment   host1,mux2");
	CHECK_RUN("ctl pool set p announce.muxes-=10.0.0.31 && ctl pool show p", 0, "segment   mux2");
	CHECK_RUN("ctl vip set web serve=holder prefer=10.0.0.21 && ctl vip show web", 0, "prefer   host1");
	CHECK_RUN("ctl vip show web -o json | sed 's/\"host1\"/\"2001:db8:f::21\"/' | ctl apply -f -", 0, "1 unchanged");
	CHECK_RUN("ctl vip set web prefer=2001:db8:f::99", 1, "prefer: no server has the address 2001:db8:f::99");
	end();
}
END_TEST

START_TEST(a_server_that_is_named_like_an_address_keeps_that_name)
{
	begin_with_server();
	CHECK_RUN("ctl host set 10.0.0.41 --address 10.0.0.30 && ctl host set other --address 10.0.0.41", 0,
	          "host other set");
	CHECK_RUN("ctl host drain 10.0.0.41", 0, "host 10.0.0.41 ");
	CHECK_RUN("ctl host drain no/name", 1, "no host \"no/name\" is known");
	CHECK_RUN("ctl host undrain no/name", 1, "no host \"no/name\" is known");
	CHECK_RUN("ctl host evacuate no/name", 1, "no host \"no/name\" is known");
	CHECK_RUN("ctl host show no/name", 2, "a name is 1 to 63 characters");
	CHECK_RUN("ctl server remove '[2001:db8:f::21]' --yes", 1, "still has VMs");
	end();
}
END_TEST

// ---- what goes wrong in a private network ----

#define DB_IN(network, address) \
	"{`name`:`db`,`tenant`:`shop`,`in`:`" network "`," address "," ENDPOINT("172.20.0.2") "}"

START_TEST(a_vip_in_a_network_hears_the_real_cause)
{
	begin();
	CHECK_RUN("ctl network create test@shop --subnet 172.20.0.0/24", 0, "");
	CHECK_RUN(APPLY(DB_IN("test", "`private`:`auto`")), 1, "name: tenant shop has a VIP \"db\" outside network test");
	CHECK_RUN("ctl vip delete db && " APPLY(DB_IN("prod", "`vip`:`172.20.0.50`")), 0, "no member reaches it");
	end();
}
END_TEST

START_TEST(the_list_of_vms_has_each_vm_once)
{
	begin();
	CHECK_RUN("ctl vm start shop/web1 host1 --dip fd00:1::11 --interface vm1 && "
	          "ctl vm start bank/web1 host1 --dip 10.1.1.12 --interface vm3 && ctl vm stop bank/web1 host1 && "
	          "ctl dip share 10.1.1.100 --between 10.1.1.11",
	          0, "shared");
	CHECK_RUN("ctl vm list | tr -s ' '", 0, "VM TENANT HOST ADDRESSES STATE\n", "web1 shop host1 10.1.1.11,fd00:1::11 ",
	          "web1 bank host1 10.1.1.12 stopped\n", "db1 shop host1 172.20.0.2%prod ");
	CHECK_RUN("echo \"<$(ctl vms | wc -l)>\"", 0, "<4>");
	CHECK_RUN("ctl vm list --tenant bank -o json | tr -d ' \\n'", 0,
	          "[{\"vm\":\"web1\",\"tenant\":\"bank\",\"host\":\"host1\",\"addresses\":[\"10.1.1.12\"],\"state\":"
	          "\"stopped\"}]");
	end();
}
END_TEST

// ---- VIPs ----

START_TEST(a_clean_up_that_runs_twice_deletes_one_vip)
{
	begin();
	CHECK_RUN(RESERVE("shop/web", "staging", "203.0.113.12"), 0, "with the slash", "write web@shop");
	CHECK_RUN("ctl vip delete shop/web", 0, "203.0.113.12 deleted", "write web@shop");
	CHECK_RUN("ctl vip delete shop/web", 2, "was the name of 203.0.113.12", "write web@shop");
	CHECK_RUN(RESERVE("next", "bank", "203.0.113.12") "; ctl vip delete shop/web", 2, "until recently");
	CHECK_RUN("ctl vip list", 0, "203.0.113.10", "203.0.113.12");
	end();
}
END_TEST

START_TEST(a_name_that_another_tenant_had_does_not_concern_a_tenant)
{
	char path[96];
	begin();
	CHECK_RUN(RESERVE("shop/web", "staging", "203.0.113.12") " && ctl vip delete shop/web", 0, "deleted");
	CHECK_RUN("ctl grant set tenant/shop --verbs read", 0, "");
	(void)text_format(path, sizeof path, "%s/shop", cluster.dir);
	test_pki_write(path, "tenant/shop");
	setenv("SHOP", path, 1);
	CHECK_RUN("ctl --tls $SHOP vip show shop/web", 0, "203.0.113.10");
	end();
}
END_TEST

START_TEST(a_vip_that_is_renamed_to_the_second_meaning_is_still_found)
{
	begin();
	CHECK_RUN(RESERVE("shop/api", "shop", "203.0.113.12"), 0, "created");
	CHECK_RUN(APPLY("{`name`:`api`,`tenant`:`shop`,`vip`:`203.0.113.12`,`reserved`:true}") " --take-over", 0, "");
	CHECK_RUN("ctl vip show shop/api -o json", 0, "\"name\": \"api\"");
	end();
}
END_TEST

START_TEST(a_reservation_reads_a_tenant_only_where_it_would_otherwise_have_none)
{
	begin();
	CHECK_RUN("ctl pool create default 203.0.113.64/26 --tenants '*'", 0, "");
	CHECK_RUN("ctl vip reserve shop/vpn && ctl vip show vpn@shop", 0, "as the VIP \"vpn\" of tenant shop");
	CHECK_RUN("ctl vip reserve vpn@shop", 0, "unchanged");
	CHECK_RUN("ctl vip reserve vpn@shop --tenant bank", 2, "--tenant: differs");
	CHECK_RUN("ctl vip reserve team/vpn && ctl vip show team/vpn@default", 0, "created");
	CHECK_RUN("ctl vip reserve shop/mail --tenant default", 0, "created", "write mail@shop");
	CHECK_RUN("ctl vip reserve shop/mail", 0, "unchanged");
	end();
}
END_TEST

START_TEST(a_floating_prefix_is_found_as_it_was_given)
{
	begin();
	CHECK_RUN("ctl vm start six host1 --dip fd00:1::11 --interface vm6", 0, "attached");
	CHECK_RUN("ctl vip give 2001:db8:7::/64 six --as-is", 0, "given");
	CHECK_RUN("ctl vip delete 2001:db8:7::/48", 2, "no VIP is the prefix");
	CHECK_RUN("ctl vip delete 2001:db8:7::/64", 0, "deleted");
	end();
}
END_TEST

// ---- VMs ----

START_TEST(a_name_of_several_addresses_needs_something_that_tells_them_apart)
{
	begin();
	CHECK_RUN("ctl vm start bank/web1 host1 --dip 10.1.1.12 --interface vm3", 0, "attached");
	CHECK_RUN("ctl dip drain web1", 2, "10.1.1.11 of tenant shop, 10.1.1.12 of tenant bank");
	CHECK_RUN("ctl dip drain web1 --vip web", 1, "10.1.1.11 is the last backend");
	CHECK_RUN("ctl vm stop shop/web1 host1 --dip 10.1.1.12", 2, "is not an address of");
	CHECK_RUN("ctl vm stop bank/web1 host1", 0, "10.1.1.12 stopped");
	CHECK_RUN("ctl host detach host1 --dip web1", 2, "2 DIPs"); // a second run would delete the stopped one
	CHECK_RUN("ctl vm start shop/web1 host1 --dip fd00:1::11 --interface vm1", 0, "attached");
	CHECK_RUN("ctl vm start shop/web1 host1 --dip 10.1.1.13 --interface vm1", 0, "attached");
	CHECK_RUN("ctl dip set shop/web1 --groups ssh", 2, "10.1.1.11", "10.1.1.13");
	CHECK_RUN("ctl vm stop shop/web1 host1", 0, "10.1.1.11", "10.1.1.13", "fd00:1::11"); // the whole VM stops
	end();
}
END_TEST

// ---- operations, documents and both families ----

#define BACKENDS(a, b)                                                                                   \
	"`endpoints`:[{`name`:`web`,`protocol`:`tcp`,`port`:80,`dips`:[{`dip`:`" a "`,`port`:80},{`dip`:`" b \
	"`,`port`:80}]}]"

// web1 and web2 have both families, and serve the VIPs web and web6.
static void begin_with_both_families(void)
{
	begin();
	CHECK_RUN("ctl vm start shop/web2 host1 --dip 10.1.1.12 --interface vm3 && "
	          "ctl vm start shop/web1 host1 --dip fd00:1::11 --interface vm1 && "
	          "ctl vm start shop/web2 host1 --dip fd00:1::12 --interface vm3 && ctl vip add-backend web web2",
	          0, "added");
	CHECK_RUN(APPLY("{`name`:`web6`,`tenant`:`shop`,`vip`:`2001:db8::10`," BACKENDS("web1", "web2") "}"), 0, "");
}

// Runs an operation as the gateway does. Returns its result or its error as a text, which the caller frees.
static char *run_operation(const struct operation *op, json_t *args)
{
	const struct client_config managers = { .credentials = cluster.operator_credentials };
	struct api_call call = { .client = cluster.client, .managers = &managers };
	json_t *result = nullptr;
	if (named_check(op, args, &call.err) != 0 || named_run(op, &call, args, &result) != 0)
		result = json_pack("{s:s}", "error", call.err.text);
	char *text = json_dumps(result, JSON_COMPACT);
	json_decref(result);
	json_decref(args);
	return text;
}

static json_t *parse_quoted(const char *text)
{
	char *own = strdup(text);
	for (char *c = own; (c = strchr(c, '`')) != nullptr;)
		*c = '"';
	json_t *value = json_loads(own, 0, nullptr);
	ck_assert_msg(value != nullptr, "%s", own);
	free(own);
	return value;
}

#define CHECK_OPERATION(name, args, wanted)                                     \
	do {                                                                        \
		char *got_ = run_operation(operation_lookup(name), parse_quoted(args)); \
		ck_assert_msg(strstr(got_, wanted) != nullptr, "%s: %s", name, got_);   \
		free(got_);                                                             \
	} while (0)

// An address argument takes a VM's name, unless it is a VIP, a new address or a tunnel's end.
static bool takes_vm(const struct argument *a)
{
	if (a->type == ARG_ADDRESS)
		return strcmp(a->name, "vip") != 0 && strcmp(a->name, "address") != 0 && strcmp(a->name, "via") != 0;
	return strcmp(a->name, "dip") == 0 || strstr(a->text, "ADDRESS:PORT") != nullptr ||
	       strcmp(a->name, "client") == 0 || strcmp(a->name, "destination") == 0;
}

static char *run_with_value(const struct operation *op, const struct argument *tried, const char *value)
{
	json_auto_t *usual = parse_quoted("{`vip`:`web`,`host`:`host1`,`vm`:`web1`,`interface`:`vm1`,`between`:[`web1`],"
	                                  "`source`:`10.1.1.11`,`destination`:`web`}");
	json_t *args = json_pack("{s:s}", tried->name, value);
	for (const struct argument *a = op->arguments; a->name != nullptr; a++) {
		if (a != tried && (a->is_required || a->place == IN_PATH))
			json_object_set(args, a->name, json_object_get(usual, a->name));
		if (strcmp(a->name, "dry_run") == 0)
			json_object_set_new(args, a->name, json_true());
	}
	return run_operation(op, args);
}

START_TEST(every_operation_takes_every_spelling_of_a_vm)
{
	uint32_t n = 0;
	begin();
	for (const struct api_area *const *area = api_areas; *area != nullptr; area++)
		for (const struct operation *op = (*area)->operations; op->name != nullptr; op++)
			for (const struct argument *a = op->arguments; a != nullptr && a->name != nullptr; a++) {
				if (!takes_vm(a))
					continue;
				char *first = run_with_value(op, a, worlds[0][DIP][0]);
				ck_assert_msg(strstr(first, "is missing") == nullptr, "%s: %s", op->name, first);
				for (const char *const *other = worlds[0][DIP] + 1; *other != nullptr; other++) {
					char *got = run_with_value(op, a, *other);
					ck_assert_msg(strcmp(got, first) == 0, "%s, %s=%s: %s, not %s", op->name, a->name, *other, got,
					              first);
					free(got);
				}
				free(first);
				n++;
			}
	ck_assert_uint_ge(n, 24);
	end();
}
END_TEST

START_TEST(every_command_takes_the_name_of_a_vm_with_both_families)
{
	char line[LINE_BYTES];
	uint32_t n = 0;
	begin_with_both_families();
	setenv("X", "web1", 1);
	EACH_COMMAND (c, dispatch_table) {
		const struct parameter *const lists[] = { c->operands, c->options };
		for (size_t i = 0; i < 2 && strcmp(c->noun, "check") != 0; i++)
			EACH_PARAMETER (p, lists[i]) {
				if ((kind_of(p) != DIP && kind_of(p) != VM) || is_shared_address(p) || strcmp(c->noun, "capture") == 0)
					continue;
				make_line(c, p, 0, line);
				(void)ctl_run(line);
				ck_assert_msg(strstr(ctl_output, "DIPs have the name") == nullptr, "%s: %s", line, ctl_output);
				n++;
			}
	}
	ck_assert_uint_ge(n, 20);
	end();
}
END_TEST

START_TEST(a_name_covers_both_families_or_changes_nothing)
{
	begin_with_both_families();
	CHECK_RUN("ctl dip drain web1 --vip web6 && ctl dip undrain web1", 0, "fd00:1::11 undrained");
	CHECK_RUN("ctl dip drain web1", 0, "10.1.1.11 and fd00:1::11");
	CHECK_RUN("ctl dip undrain 10.1.1.11 && ctl dip undrain fd00:1::11", 0, "fd00:1::11 undrained");
	CHECK_RUN("ctl dip drain fd00:1::12 && ctl dip drain web1", 1, "fd00:1::11 is the last backend");
	CHECK_RUN("ctl dip undrain 10.1.1.11", 1, "is not drained");
	CHECK_OPERATION("address.progress", "{`dip`:`web2`}", "\"dip\":\"fd00:1::12\"");
	CHECK_OPERATION("address.show", "{`dip`:`web1`}", "[\"203.0.113.10\",\"2001:db8::10\"]");
	CHECK_RUN("echo \"<$(ctl connection list --dip web1:80 2>&1 | grep -c missing)>\"", 0, "<1>");
	CHECK_OPERATION("vip.list", "{`dip`:`web1`}", "2001:db8::10");
	CHECK_OPERATION("vip.list", "{`dip`:`web1`,`limit`:1}", "\"next\":\"203.0.113.11\"");
	CHECK_OPERATION("vip.list", "{`dip`:`web1`,`limit`:1,`cursor`:`203.0.113.11`}", "\"next\":\"~2001:db8::11\"");
	CHECK_OPERATION("vip.list", "{`dip`:`web1`,`limit`:1,`cursor`:`~2001:db8::11`}", "\"items\":[],\"next\":null");
	CHECK_OPERATION("vip.remove_backend", "{`vip`:`web6`,`dip`:`web2`}", "removed");
	CHECK_RUN("ctl vm stop web1 host1 >/dev/null && echo \"<$(ctl dip list | grep -c 'web1.*stopped')>\"", 0, "<2>");
	CHECK_RUN("ctl host detach host1 --dip web1 && ctl dip show web1", 2, "no VM or server is called");
	end();
}
END_TEST

// Counts the fields of a document that hold addresses.
static uint32_t count_address_fields(const struct record *r)
{
	uint32_t n = 0;
	for (const struct field *f = r->fields; f < r->fields + r->n_fields; f++)
		if (f->name != nullptr && (f->type == FIELD_ADDR || f->type == FIELD_ADDRS))
			n++;
		else if (f->name != nullptr && f->record != nullptr)
			n += count_address_fields(f->record);
	return n;
}

#define NAMED_VIP(place, rest) "{`name`:`new`,`tenant`:`shop`," place "," rest "}"

START_TEST(a_document_takes_a_name_in_each_field_for_a_vm)
{
	begin_with_both_families();
	ck_assert_uint_eq(count_address_fields(&vip_record), 4); // the VIP itself, and the three below
	ck_assert_uint_eq(count_address_fields(&network_route_record), 1);
	CHECK_RUN("ctl vip show web6 -o json", 0, "\"dip\": \"fd00:1::11\"", "\"dip\": \"fd00:1::12\"");
	CHECK_RUN(APPLY(NAMED_VIP("`vip`:`203.0.113.20`", "`snat`:{`dips`:[`web1@shop`]}")) " && ctl vip show new -o json",
	          0, "\"10.1.1.11\"");
	CHECK_OPERATION("vip.put", "{`vip`:`2001:db8::21`,`document`:{`tenant`:`shop`,`vm`:{`dip`:`web2`}}}", "applied");
	CHECK_RUN("ctl vip show 2001:db8::21 -o json", 0, "fd00:1::12");
	CHECK_OPERATION("vip.put", "{`vip`:`web6@shop`,`document`:{" BACKENDS("web1", "web2") "}}", "unchanged");
	CHECK_OPERATION("transaction.apply",
	                "{`vips`:[{`name`:`db`,`tenant`:`shop`,`in`:`prod`,`private`:`172.20.0.9`," ENDPOINT("db1") "}]}",
	                "\"unchanged\":1");
	CHECK_RUN(APPLY("{`network`:`prod`,`tenant`:`shop`,`subnets`:[`172.20.0.0/24`],`routes`:[{`prefix`:`192.168.0.0/"
	                "24`,`via`:`db1`}]}") " && ctl network show prod -o json",
	          0, "\"via\": \"172.20.0.2\"");
	CHECK_RUN(APPLY(NAMED_VIP("`vip`:`203.0.113.20`", BACKENDS("web1", "web9"))), 2,
	          "endpoints[0].dips[1].dip: no VM or server is called \"web9\"");
	CHECK_RUN(APPLY(NAMED_VIP("`vip`:`203.0.113.20`", ENDPOINT("db1"))), 2, "is in a private network");
	CHECK_RUN(APPLY(NAMED_VIP("`in`:`prod`,`private`:`auto`", ENDPOINT("web1"))), 2, "not in network prod");
	CHECK_RUN("ctl vip show web6 -o json | sed 's/fd00:1::1/web/' | ANANTA_MANAGERS= ctl vip check -", 0, "no fault",
	          "the documents name VMs");
	end();
}
END_TEST

START_TEST(a_tenant_resolves_only_the_names_that_it_may_see)
{
	char path[96];
	begin_with_both_families();
	CHECK_RUN("ctl vm start bank/web2 host1 --dip 10.1.1.22 --interface vm4 && "
	          "ctl grant set tenant/bank --tenants bank --verbs read,apply --vip-prefixes 203.0.113.0/24",
	          0, "");
	text_format(path, sizeof path, "%s/bank", cluster.dir);
	test_pki_write(path, "tenant/bank");
	setenv("ANANTA_TLS", path, 1);
	CHECK_RUN("ctl dip show web2", 0, "10.1.1.22");
	CHECK_RUN("ctl dip show shop/web1", 2, "no VM or server is called");
	CHECK_RUN(APPLY("{`tenant`:`shop`,`vip`:`203.0.113.30`," ENDPOINT("web1") "}"), 2, "no VM or server is called");
	CHECK_RUN(APPLY("{`tenant`:`bank`,`vip`:`203.0.113.30`," ENDPOINT("web2") "}") " && ctl vip show 203.0.113.30", 0,
	          "10.1.1.22");
	end();
}
END_TEST

START_TEST(advice_names_the_commands_that_have_its_option)
{
	begin();
	CHECK_RUN("ctl pool create default 203.0.113.64/26 --tenants '*' && ctl vip reserve a@shop --address 203.0.113.65 "
	          "&& ctl vip delete a",
	          0, "deleted");
	CHECK_RUN("ctl vip give 203.0.113.65 web1", 1, "`vip give` lacks --take-over", "`vip apply`");
	CHECK_RUN(APPLY("{`tenant`:`shop`,`vip`:`203.0.113.65`," ENDPOINT("web1") "}"), 1, "with --take-over\n");
	end();
}
END_TEST

START_TEST(a_refusal_says_why_a_name_does_not_count)
{
	begin();
	CHECK_RUN(RESERVE("vpn", "bank", "203.0.113.12") "; ctl vip give vpn web1", 2, "of tenant shop", "of tenant bank");
	CHECK_RUN("ctl vip add-backend db web1", 2, "not in network prod");
	CHECK_RUN("ctl dip show bank/db1", 2, "172.20.0.2%prod of tenant shop");
	CHECK_RUN("ctl dip show web9", 2, "DIP: no VM or server is called \"web9\"");
	CHECK_RUN("ctl dip set web1 --groups bank/ssh", 2, "bank/ssh is not a security group of the DIP's tenant");
	CHECK_RUN("ctl dip set web1 --groups shop/none", 1, "there is no security group shop/none");
	CHECK_RUN("ctl vm start shop/web1 host1 --dip 10.1.1.11 --interface vm1 --tenant bank", 2, "name says \"shop\"");
	CHECK_RUN(APPLY("{`group`:`ssh`,`tenant`:`bank`,`rules`:[]}") "; ctl group delete ssh", 2, "2 tenants");
	end();
}
END_TEST

START_TEST(a_deployment_uses_one_word_for_a_backend_in_all_steps)
{
	begin();
	CHECK_RUN("ctl vm start shop/web2 host1 --dip 10.1.1.12 --interface vm3", 0, "attached");
	CHECK_RUN("ctl vip add-backend web http://web2:8080 && ctl vip show web -o json", 0, "8080");
	CHECK_RUN("ctl dip drain web2:8080", 0, "10.1.1.12 drained", "the port is ignored");
	CHECK_RUN("ctl vm stop web2 host1 && ctl vip remove-backend web web2:8080", 0, "backend removed");
	CHECK_RUN("ctl dip drain 172.20.0.2 --vip db", 1, "172.20.0.2%prod is the last backend");
	CHECK_RUN("ctl vm stop db1 host1 --dry-run -o json", 4, "172.20.0.2");
	CHECK_RUN("ctl explain web2 web1:22", 1, "10.1.1.11:22 is not a VIP", "10.1.1.12 sends");
	end();
}
END_TEST

START_TEST(a_backend_can_be_drained_before_any_agent_has_connected)
{
	begin();
	CHECK_RUN("ctl host set new --address 10.0.0.22 && for i in 2 3; do "
	          "ctl vm start shop/web$i new --dip 10.1.2.$i --interface vm$i && ctl vip add-backend web web$i; done && "
	          "ctl vip remove-backend web web1 && ctl vip show web",
	          0, "never connected");
	CHECK_RUN("ctl dip drain web2", 0, "10.1.2.2 drained");
	CHECK_RUN("ctl dip drain web3", 1, "is the last backend");
	end();
}
END_TEST

START_TEST(a_document_may_repeat_its_own_tenant_in_a_name)
{
	begin();
	CHECK_RUN(APPLY("{`name`:`db`,`tenant`:`shop`,`in`:`prod@shop`,`private`:`172.20.0.9`," ENDPOINT(
				  "172.20.0.2") "}") " --dry-run",
	          0, "");
	CHECK_RUN(APPLY("{`name`:`db`,`tenant`:`shop`,`in`:`prod@bank`,`private`:`172.20.0.9`," ENDPOINT("172.20.0.2") "}"),
	          1, "tenant shop has no network");
	CHECK_RUN(APPLY("{`group`:`a`,`tenant`:`shop`,`rules`:[{`direction`:`in`,`group`:`shop/ssh`}]}") " && ctl group "
	                                                                                                 "show a -o json",
	          0, "\"group\": \"ssh\"");
	CHECK_RUN(APPLY("{`group`:`a`,`tenant`:`bank`,`rules`:[{`direction`:`in`,`group`:`shop/ssh`}]}"), 2, "group: ");
	end();
}
END_TEST

SUITE_MAIN("names", every_operation_takes_every_spelling_of_a_vm,
           every_command_takes_the_name_of_a_vm_with_both_families, a_name_covers_both_families_or_changes_nothing,
           a_document_takes_a_name_in_each_field_for_a_vm, a_tenant_resolves_only_the_names_that_it_may_see,
           advice_names_the_commands_that_have_its_option, every_command_takes_every_spelling_of_a_server,
           every_argument_that_names_a_server_takes_an_address,
           an_operation_and_a_document_take_a_server_by_its_address,
           a_server_that_is_named_like_an_address_keeps_that_name, a_vip_in_a_network_hears_the_real_cause,
           the_list_of_vms_has_each_vm_once, every_command_takes_every_spelling_of_a_vip,
           every_command_takes_every_spelling_of_a_backend, every_command_takes_every_spelling_of_a_vm_group_or_network,
           a_clean_up_that_runs_twice_deletes_one_vip, a_name_that_another_tenant_had_does_not_concern_a_tenant,
           a_vip_that_is_renamed_to_the_second_meaning_is_still_found,
           a_reservation_reads_a_tenant_only_where_it_would_otherwise_have_none,
           a_floating_prefix_is_found_as_it_was_given,
           a_name_of_several_addresses_needs_something_that_tells_them_apart, a_refusal_says_why_a_name_does_not_count,
           a_deployment_uses_one_word_for_a_backend_in_all_steps,
           a_backend_can_be_drained_before_any_agent_has_connected, a_document_may_repeat_its_own_tenant_in_a_name)
