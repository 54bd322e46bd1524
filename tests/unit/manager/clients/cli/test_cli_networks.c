// The real anantactl against a real manager: private networks, their members, and the documents of their VIPs.
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

static struct cluster cluster;

// A document on standard input, written with ` for ".
#define JSON(text) "echo '" text "' | tr '`' '\"' | "
#define NETWORK(name, rest) "{`network`:`" name "`,`tenant`:`shop`,`subnets`:[" rest "}"
#define PROD NETWORK("prod", "`10.0.0.0/24`]")
#define VIP(place, dip)                                                                                     \
	"{" place ",`tenant`:`shop`,`in`:`prod`,`endpoints`:[{`name`:`db`,`protocol`:`tcp`,`port`:5432,`dips`:" \
	"[{`dip`:`" dip "`,`port`:5432}]}]}"
#define DB VIP("`private`:`10.0.0.200`", "10.0.0.2")
#define SNAT(dips) "{`vip`:`203.0.113.7`,`tenant`:`shop`,`in`:`prod`,`snat`:{`dips`:[" dips "]}}"
#define PREFIXES "198.18.0.0/15,fd00:a::/40"
#define CREATE "ctl network create prod --tenant shop --subnet 10.0.0.0/24"
#define AS_SHOP "export ANANTA_TLS=$DIR/shop; "

// Only the key "dip" of a JSON status may show an address of a block.
static bool shows_dip(const char *block)
{
	const char key[] = "\"dip\": \"";
	for (const char *at = ctl_output; (at = strstr(at, block)) != NULL; at++)
		if (at - ctl_output < (int)strlen(key) || strncmp(at - strlen(key), key, strlen(key)) != 0)
			return true;
	return false;
}

#define RUN(command, code, ...)                                                                                   \
	do {                                                                                                          \
		CHECK_RUN(command, code, __VA_ARGS__);                                                                    \
		ck_assert_msg(!shows_dip("198.18.") && !shows_dip("fd00:a:"), "%s shows a DIP: %s", command, ctl_output); \
	} while (0)

static void add_host(const char *text)
{
	uint64_t version;
	struct error err = { 0 };
	struct change_list changes = changes_of(text);
	changes.items[0].node.routes_follow = true;
	ck_assert_msg(client_command(cluster.client, &changes, &version, &err) == 0, "%s", err.text);
	change_list_fini(&changes);
}

static void begin_without_prefixes(void)
{
	char path[96];
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	(void)text_format(path, sizeof path, "%s/shop", cluster.dir);
	test_pki_write(path, "tenant/shop");
	add_host("host host1 10.0.0.21");
	add_host("host host2 10.0.0.22");
}

static void begin(void)
{
	begin_without_prefixes();
	CHECK_RUN("ctl settings set networks.prefixes=" PREFIXES, 0, "networks.prefixes");
}

#define NO_NAME(name) "the resolver will not know " name
#define NAMED(name, address) JSON(VIP("`name`:`" name "`,`private`:`" address "`", "10.0.0.2"))

START_TEST(every_way_to_make_a_name_that_dns_cannot_hold_gives_a_warning)
{
	static const char *const ways[][2] = {
		{ "ctl vm start db. host1 --network prod --interface a", NO_NAME("db..prod.internal") },
		{ "ctl host attach host1 --name a..b --network prod --interface b", NO_NAME("a..b.prod.internal") },
		{ "ctl host attach host1 --name c. --dip 10.0.0.3%prod --interface b", NO_NAME("c..prod.internal") },
		{ NAMED("a/b", "auto") "ctl vip apply -f -", NO_NAME("a/b.prod.internal") },
		{ NAMED("a/c", "auto") "ctl apply -f -", NO_NAME("a/c.prod.internal") },
		{ NAMED("a/d", "10.0.0.99") "ctl vip apply -f -", NO_NAME("a/d.prod.internal") },
		{ NAMED("a/e", "10.0.0.99") "ctl vip apply -f - --take-over", NO_NAME("a/e.prod.internal") },
		{ "ctl network create test. --tenant shop --subnet 10.0.0.0/24", NO_NAME("test..internal") },
		{ JSON(NETWORK("a..b", "`10.0.0.0/24`]")) "ctl network apply -f -", NO_NAME("a..b.internal") },
		{ "ctl vm start good host1 --network test. --interface c", NO_NAME("good.test..internal") },
	};
	char line[512];
	begin();
	RUN(CREATE, 0, "created");
	for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
		(void)text_format(line, sizeof line, "%s --dry-run", ways[i][0]);
		RUN(line, 4, ways[i][1]);
		RUN(ways[i][0], 0, ways[i][1]);
	}
	RUN("ctl vip create $(printf a%063d 0) --private --port 80 --to db. --dry-run", 4, NO_NAME("a000"));
	RUN("ctl vm start Db_1.eu host1 --network prod --interface d && " NAMED("a.b", "auto") "ctl apply -f -", 0, "");
	ck_assert_ptr_null(strstr(ctl_output, "resolver"));
	cluster_end(&cluster);
}
END_TEST

START_TEST(three_commands_put_a_vm_behind_a_private_vip)
{
	begin_without_prefixes();
	CHECK_RUN(CREATE, 1, "`anantactl settings set networks.prefixes=");
	CHECK_RUN("ctl settings set networks.prefixes=" PREFIXES, 0, "networks.prefixes");
	RUN(CREATE, 0, "network prod created");
	RUN("ctl vm start db1 host1 --network prod --interface vnet0", 0, "vm db1 attached on host host1 with 10.0.0.2 (");
	RUN("ctl vip create db --network prod --private --port 5432 --to db1 --dry-run", 4, "an address of network prod",
	    "+ 10.0.0.2%prod");
	// This cluster has no mux, so the wait ends with its time.
	RUN("ctl vip create db --network prod --private --port 5432 --to db1 --wait=1", 3, "vip 10.0.0.3%prod created");
	RUN("ctl vip create db --private --port 5432 --to 10.0.0.2%prod --wait=1", 3, "vip 10.0.0.3%prod unchanged");
	RUN("ctl vip create db --network prod --private --port 5433 --to 10.0.0.2", 1, "another configuration");
	RUN("ctl vip show db -o json", 0, "\"private\": \"10.0.0.3\"", "\"in\": \"prod\"", "\"dip\": \"10.0.0.2\"");
	RUN("ctl vip show db -o json | ctl vip apply -f -", 0, "unchanged");
	RUN("ctl vip set db dips-=db1 --dry-run", 4, "- 10.0.0.2%prod");
	RUN("ctl vip set db dips-=10.0.0.2%prod:5432 --dry-run", 4, "- 10.0.0.2%prod");
	RUN("ctl vip set db --probe http://db1/ --dry-run", 4, "http");
	RUN("ctl grant set tenant/shop && " AS_SHOP "ctl vip set db weight=3", 1, "'dips[NAME].weight=3'");
	RUN(AS_SHOP "ctl vip set db 'dips[db1].weight=3' --dry-run", 4, "weight 1 -> 3");
	RUN("ctl vip show db -o json | sed 's/\"10.0.0.3\"/null/' | ctl vip apply -f -", 2, "private: is blank");
	RUN(JSON(SNAT("`10.0.0.0/24`")) "ctl vip apply -f - && ctl snat show 203.0.113.7 | grep -c %prod; ctl vip show "
	                                "203.0.113.7 | grep -c %prod; ctl vip delete 203.0.113.7",
	    0, ")\n1\n1\n");
	RUN("ctl network show prod | tr -s ' '", 0, "subnet 10.0.0.0/24\n", "10.0.0.2 db1 host1 - attached",
	    "10.0.0.3 db private\n");
	RUN("ctl network list | tr -s ' '", 0, "shop prod 10.0.0.0/24 1");
	CHECK_RUN("ctl network show prod --verbose", 0, "10.0.0.0/24, block 198.18.0.0/24");
	RUN("ctl network delete prod", 1, "network: prod is still in use by VIP 10.0.0.3%prod");
	RUN("ctl vip delete db && ctl network delete prod", 1, "still in use by VM \"db1\"");
	RUN("ctl host detach host1 --dip 10.0.0.2%prod && ctl network delete prod@shop", 0, "network prod deleted");
	RUN("ctl network delete prod@shop", 1, "tenant shop has no network \"prod\"");
	cluster_end(&cluster);
}
END_TEST

START_TEST(vip_create_checks_its_backends_against_the_network)
{
	begin();
	RUN(CREATE ",fd12::/64", 1, "no host has an IPv6 address");
	RUN("ctl host set spare --address 10.9.0.9,2001:db8::9", 0, "");
	RUN(CREATE ",fd12::/64 && ctl network create prod --tenant bank --subnet 10.0.0.0/24", 0, "created");
	RUN("ctl vm start db1 host1 --network prod@shop --interface a && ctl vm start db1 host1 --network bank/prod "
	    "--interface b && ctl vm start plain host1 --dip 10.1.1.11 --interface c",
	    0, "with 10.0.0.2 and fd12::2");
	RUN("ctl vip create db --network prod --private --port 80 --to db1", 1, "prod@bank or prod@shop");
	RUN("ctl vip create db --network prod@shop --private --port 80 --to plain", 1, "which is not in network prod");
	RUN("ctl vip create db --network prod@shop --private --port 80 --to 10.1.1.11", 2, "--to: 10.1.1.11 lies in none");
	RUN("ctl vip create db --private --port 80 --to plain", 1, "--private: the backends are in no private network");
	RUN("ctl vip create db --address 203.0.113.9 --port 80 --to plain,10.0.0.2%prod@shop", 1,
	    "the same private network");
	RUN("ctl vip create db --private --pool a --port 80 --to db1", 2, "--pool: cannot be combined");
	RUN("ctl vip create db --network prod@shop --private --address 10.0.0.1 --port 80 --to db1", 1,
	    "--address: ", "gateway");
	RUN("ctl vip create db --network prod@shop --private --address fd12::80 --port 80 --to db1 --wait=1", 3,
	    "vip fd12::80%prod@shop created");
	RUN("ctl vip create web --network prod@bank --private --address 10.0.0.80%prod@bank --port 80 --to db1 --wait=1", 3,
	    "vip 10.0.0.80%prod@bank created");
	RUN("ctl vip create www --network prod@bank --address 203.0.113.9 --port 80 --to db1 --wait=1", 3, "created");
	RUN("ctl vip add-backend www 10.0.0.7 && ctl vip show www -o json", 0, "\"tenant\": \"bank\"", "\"10.0.0.7\"");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_member_starts_stops_and_moves_by_its_name)
{
	begin();
	RUN(CREATE " && " CREATE, 0, "network prod created", "network prod unchanged");
	RUN(CREATE ",10.0.1.0/24", 1, "prod@shop exists with another configuration");
	RUN("ctl vm start a host1 --interface a", 1, "has no prefix of its own; name the VM's address or network");
	RUN("ctl vm start a host1 --interface a --network prod --dip 10.0.0.5", 2, "--dip cannot be combined");
	RUN("ctl vm start a host1 --interface a --dip 10.1.1.11 --address 10.0.0.5", 2, "--address needs --network");
	RUN("ctl vm start a host1 --interface a --network prod --dns 192.0.2.53", 2, "cannot be combined with --network");
	RUN("ctl vm start a host1 --interface a --network prod@shop --tenant bank", 2, "--tenant: differs");
	RUN("ctl vm start a . --interface a --network prod --agent-socket /none", 2, "add --tenant");
	RUN("ctl vm start a host1 --interface a --network test --tenant shop", 1, "shop has no network \"test\"");
	RUN("ctl vm start a host1 --interface a --network prod --address 10.0.1.5", 1, "10.0.1.5");
	RUN("ctl vm start a host1 --interface a --network prod --address 0.0.0.0", 2, "--address: cannot be used");
	RUN(JSON("{`group`:`web`,`tenant`:`shop`,`rules`:[]}") "ctl apply -f -", 0, "created");
	RUN("ctl vm start a host1 --interface a --network prod --address 10.0.0.5 --groups web", 0, "with 10.0.0.5 (");
	RUN("ctl vm start b host1 --interface b --network prod --address 10.0.0.5%prod", 1, "10.0.0.5%prod", "VM \"a\"");
	RUN("ctl vm stop a host1 --network prod && ctl network show prod", 0, "vm a stopped on host host1", "stopped\n");
	RUN("ctl vm start a host2 --interface a --network prod --tenant shop -o json", 0, "\"10.0.0.5\"");
	RUN("ctl dip show 10.0.0.5%prod", 0, "web");
	RUN("ctl vm start a host2 --interface b --dip 10.1.1.11 && ctl vm move a host1 --interface a", 1, "several");
	RUN("ctl vm move a host1 --interface a --network prod && ctl network show prod", 0, "vm a is on host host1");
	RUN("ctl host attach host2 --name z --interface c --network prod --incoming", 1, "no VM \"z\" runs in network");
	RUN("ctl host attach host2 --name a --interface c --network prod --tenant shop --incoming", 0,
	    "vm a expected on host host2 with 10.0.0.5");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_wrong_document_is_refused_with_its_field)
{
	begin();
	RUN(JSON(NETWORK("prod", "`10.0.0.0/24`,`10.0.0.128/25`]")) "ctl network apply -f -", 2,
	    "subnets[1]: ", "overlaps");
	RUN("ctl network create prod --subnet 10.0.0.0/30", 2, "--subnet: an IPv4 subnet must be");
	RUN("ctl network create prod --subnet 10.0.0.0/24 --dns 224.0.0.1", 2, "--dns: ");
	RUN(JSON("[" PROD "," PROD "]") "ctl apply -f -", 2, "[1].network: prod@shop is defined twice");
	RUN(JSON("[" PROD "," DB "]") "ctl network apply -f -", 2, "`anantactl apply` takes those");
	RUN(JSON(DB) "ctl vip apply -f -", 1, "shop has no network prod");
	RUN(JSON("[" DB "," SNAT("`10.0.0.2`") "]") "ctl apply -f -", 1, "in: tenant shop has no network \"prod\"");
	RUN(JSON("[" PROD "," VIP("`private`:`10.0.0.200`", "10.0.1.2") "]") "ctl vip check -", 2,
	    "the dips of \"db\": 10.0.1.2 cannot be used in network prod: it lies in none of the subnets");
	RUN(JSON("[" PROD "," DB "]") "ctl vip check -", 0, "1 VIP, 0 groups, 1 network");
	RUN(JSON("[" PROD "," VIP("`private`:`10.0.0.255`", "10.0.0.2") "]") "ctl apply -f -", 2, "private: ", "broadcast");
	RUN(JSON("[" PROD "," SNAT("`10.0.0.1`") "]") "ctl apply -f -", 2, "snat.dips: 10.0.0.1", "gateway");
	RUN(JSON(VIP("`private`:`db`", "10.0.0.2")) "ctl apply -f -", 2, "private: ");
	RUN(JSON(VIP("`private`:true", "10.0.0.2")) "ctl apply -f -", 2, "private: must be \"auto\" or an address");
	RUN(JSON(VIP("`private`:`auto`", "10.0.0.2")) "ctl apply -f -", 2, "name: is missing");
	RUN(JSON(VIP("`private`:`auto`,`vip`:`203.0.113.7`", "10.0.0.2")) "ctl apply -f -", 2, "private: replaces");
	RUN(JSON(VIP("`network`:`prod`,`vip`:`203.0.113.7`", "10.0.0.2")) "ctl apply -f -", 2, "with \"in\"");
	RUN(JSON(SNAT("`10.0.0.9`,`10.0.0.0/19`")) "ctl apply -f -", 2, "snat.dips[1]: ", "/20");
	RUN(JSON("{`networks`:{`prefix`:[]}}") "ctl apply -f -", 2, "networks.prefix: unknown field");
	RUN(JSON("{`networks`:{}}") "ctl apply -f -", 2, "networks: must be a list");
	RUN(JSON(SNAT("`fd12::/64`")) "ctl apply -f -", 2, "snat.dips[0]: an IPv6 subnet");
	RUN("ctl network list -o json && ctl events", 0, "[]");
	ck_assert_ptr_null(strstr(ctl_output, "network-"));
	cluster_end(&cluster);
}
END_TEST

#define ALL "[" PROD "," DB "," SNAT("`10.0.0.0/24`") "," VIP("`private`:`auto`,`name`:`web`", "10.0.0.2") "]"

START_TEST(a_new_network_and_its_vips_are_planned_applied_exported_and_pruned_together)
{
	begin();
	RUN(JSON(ALL) "ctl apply --dry-run -f -", 4, "network prod of tenant shop: create", "vip 10.0.0.200%prod of",
	    "snat: + 10.0.0.0/24\n", "4 to create");
	RUN(JSON("{`vip`:`203.0.113.8`,`tenant`:`shop`,`snat`:{`dips`:[`10.1.1.11`]}}") "ctl vip plan -f -", 4,
	    "snat: + 10.1.1.11\n"); // outside networks
	RUN("ctl network list -o json", 0, "[]");
	RUN(JSON(ALL) "ctl apply -f -", 0, "network prod@shop created", "vip 10.0.0.200%prod created", "(web)",
	    "4 changed, 0 unchanged");
	RUN(JSON(ALL) "ctl apply -f -", 0, "0 changed, 4 unchanged");
	RUN("ctl vip show 203.0.113.7 -o json | tr -d ' \n'", 0, "\"dips\":[\"10.0.0.0/24\"]");
	RUN("ctl export --tenant shop | tee $DIR/all.json | ctl apply --prune -f - && cat $DIR/all.json", 0,
	    "0 changed, 4 unchanged");
	RUN("ctl export --tenant shop $DIR/out && ls $DIR/out && ctl apply --prune -f $DIR/out", 0,
	    "network-prod@shop.json", "vip-10.0.0.200%prod@shop.json", "4 unchanged");
	RUN(JSON(SNAT("`10.0.0.16/30`")) "ctl vip apply -f - && ctl vip show 203.0.113.7 -o json", 0, "\"10.0.0.16\"",
	    "\"10.0.0.19\"");
	RUN("v=$(ctl vip history 203.0.113.7 | awk 'END { print $1 }') && ctl vip show 203.0.113.7 --version $v -o json && "
	    "ctl vip rollback 203.0.113.7 --to $v && ctl apply -f $DIR/out",
	    0, "\"10.0.0.0/24\"", "rolled back", "4 unchanged");
	RUN(JSON(DB) "ctl apply --prune -f -", 0, "2 changed, 1 unchanged");
	RUN(JSON("{`vips`:[]}") "ctl apply --prune -f - && ctl network list", 0, "1 changed", "prod");
	RUN("ctl apply -f $DIR/out", 0, "3 changed, 1 unchanged");
	RUN(JSON("{`networks`:[]}") "ctl apply --prune --tenant bank -f -", 0, "0 changed");
	RUN(JSON("{`networks`:[]}") "ctl apply --prune --dry-run -f -", 4, "network prod of tenant shop: delete");
	RUN(JSON("{`networks`:[]}") "ctl apply --prune -f -", 0, "network prod@shop deleted", "4 changed");
	cluster_end(&cluster);
}
END_TEST

#define TAKEN "{`vip`:`203.0.113.7`,`tenant`:`bank`,`snat`:{`dips`:[`10.1.1.11`]}}"
#define SETTINGS "{`networks`:{`prefixes`:[`198.18.0.0/15`]}}"

START_TEST(a_refused_vip_takes_its_new_network_back)
{
	begin_without_prefixes();
	RUN(JSON(TAKEN) "ctl apply -f -", 0, "created");
	RUN(JSON("[" SETTINGS "," PROD "," SNAT("`10.0.0.2`") "]") "ctl apply -f -", 1, "bank");
	RUN("ctl network list -o json && ctl settings show", 0, "[]");
	CHECK_RUN(JSON("[" SETTINGS "," PROD "," DB "]") "ctl apply --dry-run -f -", 4, "2 to create");
	CHECK_RUN(JSON("[" SETTINGS "," PROD "," DB "]") "ctl apply -f -", 0, "settings changed", "3 changed, 0 unchanged");
	RUN(JSON("[" NETWORK("prod", "`10.0.0.0/24`,`10.0.1.0/24`]") "," SNAT("`10.0.1.2`") "]") "ctl apply -f -", 1,
	    "bank");
	RUN(JSON("[" PROD "," DB "]") "ctl apply -f -", 0, "0 changed, 2 unchanged");
	cluster_end(&cluster);
}
END_TEST

START_TEST(the_version_of_the_caller_covers_both_steps)
{
	begin();
	RUN(JSON(TAKEN) "ctl apply -f -", 0, "(version 5)");
	RUN(JSON("[" PROD "," DB "]") "ctl apply --if-version 4 -f -", 1, "changed at version 5");
	RUN(JSON("[" PROD "," DB "]") "ctl apply --if-version 5 -f -", 0, "2 changed, 0 unchanged (version 7)");
	RUN(JSON(VIP("`private`:`10.0.0.200`", "10.0.0.3")) "ctl vip apply --if-version 7 --dry-run -f -", 4,
	    "1 to change");
	RUN("ctl vip delete 10.0.0.200%prod && ctl network delete prod --if-version 5", 1, "version 6");
	cluster_end(&cluster);
}
END_TEST

START_TEST(two_networks_have_vips_at_the_same_private_address)
{
	begin();
	RUN("(" JSON("[" PROD "," DB "]") "cat; " JSON("[" PROD "," DB "]") "sed s/prod/test/g) >$DIR/two.json && "
	                                                                    "ctl apply -f $DIR/two.json",
	    0, "vip 10.0.0.200%prod created", "vip 10.0.0.200%test created");
	RUN(JSON("[" DB "," DB "]") "ctl apply -f -", 2, "vip 10.0.0.200 is in");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_plan_warns_of_what_a_subnet_hides)
{
	begin();
	CHECK_RUN(JSON("{`networks`:{`prefixes`:[`198.18.0.0/15`]},`walls`:{`open`:[{`protocol`:`udp`,`ports`:123,"
	               "`prefix`:`10.0.0.123/32`}]}}") "ctl settings apply -f -",
	          0, "walls.open");
	RUN(JSON(NETWORK("prod", "`10.0.0.0/24`],`dns`:[`10.0.0.53`]")) "ctl network plan -f -", 4,
	    "10.0.0.0/24 hides the service udp 123 at 10.0.0.123/32", "hides the resolver 10.0.0.53");
	RUN(CREATE, 0, "warning: subnets[0]: 10.0.0.0/24 hides the service");
	RUN(JSON(NETWORK("prod", "`10.0.0.0/24`],`outside`:true")) "ctl network apply -f -", 0, "network prod@shop changed",
	    "warning: prod@shop: subnets[0]");
	RUN("ctl network show prod -o json | ctl network plan -f -", 0, "1 unchanged");
	RUN(JSON(NETWORK("prod", "`10.0.0.0/23`]")) "ctl network plan -f -", 1, "cannot be resized");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_tenant_needs_the_verb_and_stays_within_its_quota)
{
	begin();
	RUN("ctl network create other --tenant bank --subnet 10.0.0.0/24 && ctl grant set tenant/shop", 0, "created");
	RUN(AS_SHOP "ctl network create prod --subnet 10.0.0.0/24", 1, "networks");
	RUN("ctl grant set tenant/shop --verbs read,apply,networks && ctl tenant set shop --max-addresses 256", 0, "set");
	RUN(AS_SHOP JSON("[" PROD "," DB "]") "ctl apply --dry-run -f -", 4, "vip 10.0.0.200%prod of", "2 to create");
	RUN(AS_SHOP JSON("[" PROD "," DB "]") "ctl apply -f - && ctl network list && ctl export", 0, "2 changed");
	ck_assert_ptr_null(strstr(ctl_output, "bank"));
	RUN(AS_SHOP "ctl network create test --subnet 10.0.0.0/29", 1, "--max-addresses");
	RUN("ctl tenant set shop --max-addresses none --max-networks 1 && ctl tenant list", 0, "MAX-NETWORKS");
	RUN(AS_SHOP JSON(NETWORK("test", "`10.0.0.0/29`]")) "ctl network plan -f -", 1, "--max-networks");
	RUN("ctl tenant set shop --max-networks none", 0, "set");
	RUN(AS_SHOP JSON(NETWORK("test", "`10.0.0.0/29`]")) "ctl network plan -f -", 4, "1 to create");
	RUN(AS_SHOP "ctl network create test --subnet 10.0.0.0/29 && ctl network show test", 0, "tenant   shop");
	cluster_end(&cluster);
}
END_TEST

// The subnet of `prod` is the block of `other`, so each of its addresses is also the DIP of another member.
START_TEST(a_subnet_inside_the_prefixes_is_not_taken_for_a_block)
{
#define ROUTED NETWORK("prod", "`198.18.0.0/24`],`routes`:[{`prefix`:`192.168.0.0/24`,`via`:`198.18.0.2`}]")
#define PRIVATE_DB VIP("`private`:`198.18.0.200`", "198.18.0.2")
#define ALL_THREE JSON("[" ROUTED "," PRIVATE_DB "," SNAT("`198.18.0.2`") "]")
	static const char *const steps[][2] = {
		{ "ctl network create prod --tenant shop --subnet 198.18.0.0/24", "created" },
		{ "ctl vm start db1 host1 --network prod --tenant shop --interface v0", "with 198.18.0.2 (" },
		{ "ctl vm start db1 host1 --network prod --tenant shop --interface v0 -o json", "\"198.18.0.2\"\n" },
		{ ALL_THREE "ctl apply -f - --dry-run; true", "snat: + 198.18.0.2%prod" },
		{ ALL_THREE "ctl apply -f - --dry-run -o json; true", "\"via\": \"198.18.0.2\"" },
		{ ALL_THREE "ctl apply -f -", "198.18.0.200%prod" },
		{ "ctl network show prod", "via 198.18.0.2\n" },
		{ "ctl network show prod -o json", "\"address\": \"198.18.0.200\"" },
		{ "ctl dip list", "198.18.0.2%prod " },
		{ "ctl vip show 198.18.0.200%prod", "198.18.0.2%prod" },
		{ "ctl vip show 198.18.0.200%prod -o json", "\"private\": \"198.18.0.200\"" },
		{ "ctl export | ctl apply -f - --dry-run", "" },
	};
	begin();
	CHECK_RUN("ctl network create other --tenant shop --subnet 10.0.0.0/24", 0, "created");
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		CHECK_RUN(steps[i][0], 0, steps[i][1]);
		ck_assert_msg(strstr(ctl_output, "%other") == NULL, "%s: %s", steps[i][0], ctl_output);
	}
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cli networks", every_way_to_make_a_name_that_dns_cannot_hold_gives_a_warning,
           three_commands_put_a_vm_behind_a_private_vip, vip_create_checks_its_backends_against_the_network,
           a_member_starts_stops_and_moves_by_its_name, a_wrong_document_is_refused_with_its_field,
           a_new_network_and_its_vips_are_planned_applied_exported_and_pruned_together,
           a_refused_vip_takes_its_new_network_back, the_version_of_the_caller_covers_both_steps,
           two_networks_have_vips_at_the_same_private_address, a_plan_warns_of_what_a_subnet_hides,
           a_tenant_needs_the_verb_and_stays_within_its_quota, a_subnet_inside_the_prefixes_is_not_taken_for_a_block)
