// `anantactl vip create` against a real manager. There is no mux, so each wait runs out; tests/lab/test_as_is.py has muxes.
#include "tests/support/suite.h"

#include <stdcountof.h>
#include <string.h>

#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define CREATE(words, ...) CHECK_RUN("ctl vip create --wait=1 " words, __VA_ARGS__)
#define PLAN(words, ...) CREATE("web --dry-run " words, __VA_ARGS__)

static struct cluster cluster;

static void begin(void)
{
	cluster_begin(&cluster, 1);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	(void)cluster_leader(&cluster);
	cluster_must(&cluster,
	             "host host1 10.0.0.101 2001:db8::101 ; dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; "
	             "dip 2001:db8:1::11 host1 vm1 if1 02:00:00:00:00:01 ; dip 10.1.1.12 host1 vm2 if2 02:00:00:00:00:02 ; "
	             "dip 10.1.1.13 host1 twin if3 02:00:00:00:00:03 ; dip 10.1.1.14 host1 twin if4 02:00:00:00:00:04");
}

START_TEST(wrong_options_are_named)
{
	begin();
	CREATE("192.0.2.1 --port 80 --to vm1", 2, "--address sets the address");
	PLAN("--port 80", 2, "--to SERVER[:PORT],... is missing");
	PLAN("--port 65536 --to vm1", 2, "--port: a port must be 1 to 65535");
	PLAN("--port 80/sctp --to vm1", 2, "tcp or udp");
	PLAN("--port 90-80 --to vm1", 2, "must ascend");
	PLAN("--port 80-90 --to vm1:80", 2, "omit :80");
	PLAN("--port 80 --to vm1,", 2, "--to: an item of the list is empty");
	PLAN("--port 80 --to 2001:db8:1::11:80", 2, "[ADDRESS]:PORT");
	PLAN("--port 80 --to 10.1.1.256", 2, "--to: ");
	PLAN("--port 80 --to vm1 --probe ping", 2, "--probe: must be \"tcp\"");
	PLAN("--port 80 --to vm1 --labels a=1,a=2", 2, "--labels: \"a\" is given twice");
	PLAN("--port 80 --to vm1:8080 --as-is --address 192.0.2.1", 2, "must be 80 or left out");
	PLAN("--port 80 --to $(seq -s, -f '[2001:db8::%g]' 4096) --address 2001:db8:f::1", 1, "no backend has");
	PLAN("--port 80 --to $(seq -s, -f '[2001:db8::%g]' 4097)", 2, "at most 4096 servers");
	CHECK_RUN(
		"echo '- {vip: 192.0.2.1, tenant: a, when_all_down: withdraw, snat: {dips: [10.1.1.11]}}' | ctl vip check -", 2,
		"would cut the outbound connections");
	cluster_end(&cluster);
}
END_TEST

START_TEST(the_cluster_supplies_pool_family_servers_and_tenant)
{
	begin();
	PLAN("--port 80 --to vm1", 1, "--address", "pool create default");
	CHECK_RUN("ctl pool create six 2001:db8:f::/64", 0, "created");
	PLAN("--port 80 --to vm1", 4, "tenant default", "pool six", "2001:db8:1::11 port 80");
	PLAN("--port 80 --to vm2", 1, "has no IPv6 address");
	CHECK_RUN("ctl pool create four 192.0.2.1", 0, "created");
	PLAN("--port 80 --to vm1", 1, "with --pool");
	PLAN("--port 80 --to vm1 --pool five", 1, "no pool \"five\"");
	CHECK_RUN("ctl pool create default 192.0.2.2 2001:db8:e::/64 && ctl dip set 10.1.1.12 --tenant shop", 0, "created");
	PLAN("--port 53/udp --to vm1:5353,vm2", 4, "tenant shop", "udp 53", "10.1.1.11 port 5353", "10.1.1.12 port 53 ");
	PLAN("--port 80 --to vm9", 1, "is called \"vm9\"", "anantactl join", "guides/relays.md");
	PLAN("--port 80 --to 10.9.9.9", 1, "no backend has the address 10.9.9.9", "guides/relays.md");
	PLAN("--port 80 --to twin", 1, "2 DIPs have the name");
	CHECK_RUN("ctl vip list -o json", 0, "[]");
	cluster_end(&cluster);
}
END_TEST

START_TEST(several_ports_are_mapped_and_each_has_its_probe)
{
	begin();
	CHECK_RUN("ctl pool create default 192.0.2.1-192.0.2.9", 0, "created");
#define SHOW "ctl vip show web -o json | jq -c '[.endpoints[] | [.port, .dips[].port, .probe.type, .probe.path]]'"
	CREATE("web --port 80:8080,443:8443,53:5353/udp,22 --to vm1,vm2", 3, "created");
	CHECK_RUN(SHOW, 0, "[80,8080,8080,\"tcp\",", "[443,8443,8443,\"tcp\",", "[53,5353,5353,\"none\",",
	          "[22,22,22,\"tcp\",");
	PLAN("--port 80:8080 --port 443:8443/tcp --port 53:5353/udp,22 --to vm1,vm2", 0, "1 unchanged");
	CREATE("web --replace --port 80:8080,443:8443,25 --to vm1 --probe http/healthz,tls,none", 3, "replaced");
	CHECK_RUN(SHOW, 0, "[80,8080,\"http\",\"/healthz\"]", "[443,8443,\"tls\",", "[25,25,\"none\",");
	CREATE("web --replace --port 80,443 --to vm1:8080 --probe http/a,tcp", 3, "replaced");
	CHECK_RUN(SHOW, 0, "[80,8080,\"http\",\"/a,tcp\"]", "[443,8080,\"http\",\"/a,tcp\"]");
	CHECK_RUN("ctl gateway set console --url https://10.1.1.12:8443", 0, "");
	CREATE("web --replace --port 443:8443 --to vm1,vm2", 3, "warning: https://10.1.1.12:8443 is Ananta's console");
	CREATE("web --replace --port 443:8443/udp,80:8080 --to vm2", 3, "replaced");
	ck_assert_ptr_null(strstr(ctl_output, "console"));
	PLAN("--port 80,443 --to vm1:8080,vm1:8443", 2, "listed twice", "--port 80:8080,443:8443");
	PLAN("--port 80:8080,443 --to vm1:8443", 2, "--to: --port names the servers' ports already; omit :8443");
	PLAN("--port 80-90:8080 --to vm1", 2, "--port: with a range");
	PLAN("--port 80: --to vm1", 2, "--port: a port must be 1 to 65535");
	PLAN("--port 53/udp:5353 --to vm1", 2, "as in 53:5353/udp");
	PLAN("--port 80:8080,80:8081 --to vm1", 2, "\"tcp-80\" is also the name");
	PLAN("--port 80:8080 --to vm1 --as-is", 2, "must be 80 or left out");
	PLAN("--port 80:8080,443:8443 --to vm1 --probe tcp,tcp,tcp", 2, "--probe: lists 3 probes for 2 ports");
	PLAN("--port 80:8080 --probe http --port 443:8443 --probe tls --to vm1", 2, "--probe: is given twice");
	PLAN("$(seq -f '--port %g' 5000) --to vm1", 2, "--port: at most");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_vip_is_created_once_and_replaced_only_on_request)
{
	begin();
	CHECK_RUN("ctl pool create default 192.0.2.1-192.0.2.9", 0, "created");
#define LINE "--port 80,5000-5999/udp --to vm1 --as-is --probe http:40976/healthz --labels env=prod"
	CREATE("web " LINE, 3, "vip 192.0.2.1 created", "no mux announces it");
	CREATE("web -o json " LINE, 3, "\"result\": \"unchanged\"", "\"served\": false");
	PLAN(LINE, 0, "1 unchanged");
	CREATE("web --port 80 --to vm1", 1, "exists with another configuration");
	CREATE("api --port 80 --to vm1 --address 192.0.2.1", 1, "another VIP has it");
	CHECK_RUN("ctl vip show web", 0, "env=prod", "as_is    endpoint udp-5000-5999", "http 40976 /healthz");
	CHECK_RUN("ctl vip show web -o json | sed 's/\"send\"/\"withdraw\"/; /as_is/s/true/false/' | ctl vip plan -f -", 4,
	          "when_all_down", "as_is");
	CREATE("api --port 80 --to vm1 --address 192.0.2.1 --replace", 1, "another VIP has it");
	CREATE("web --port 80 --to vm1,vm2 --replace", 3, "vip 192.0.2.1 replaced");
	cluster_end(&cluster);
}
END_TEST

START_TEST(all_ports_and_snat_need_no_document)
{
	begin();
	CHECK_RUN("ctl pool create default 192.0.2.1-192.0.2.9", 0, "created");
	PLAN("--port all,all/udp --to vm1", 4, "endpoint tcp-all", "endpoint udp-all");
	PLAN("--port all:80 --to vm1", 2, "omit :80");
	PLAN("--port all --to vm1 --snat vm1", 2, "snat");
	PLAN("--snat vm1:80", 2, "--snat: takes names or addresses without a port");
	PLAN("--snat vm9", 1, "--snat: ", "vm9");
	PLAN("--snat vm1 --port 80", 2, "--to SERVER[:PORT],... is missing");
	PLAN("--snat vm1 --probe tcp", 2, "--probe: applies only");
	PLAN("--snat $(seq -s, -f vm%g 4097)", 2, "--snat: at most 4096 VMs");
	PLAN("--port $(seq -s, 256) --to $(seq -s, -f vm%g 33)", 2, "--to: a VIP has at most 8192 DIPs");
	CREATE("web --snat vm1,10.1.1.12", 3, "created");
	CHECK_RUN("ctl vip show web -o json | jq -c .snat.dips", 0, "[\"10.1.1.11\",\"10.1.1.12\"]");
	PLAN("--replace --port 80 --to vm1:8080 --snat vm1", 4, "10.1.1.11 port 8080", "snat: 1 DIPs are removed");
	cluster_end(&cluster);
}
END_TEST

START_TEST(the_name_may_have_a_tenant_which_chooses_among_namesakes)
{
	begin();
	CHECK_RUN("ctl pool create default 192.0.2.1 && ctl dip set 10.1.1.13 --tenant shop && ctl dip set 10.1.1.14 "
	          "--tenant bank",
	          0, "");
	CREATE("web@bank --dry-run --port 80 --to twin", 4, "tenant bank", "10.1.1.14");
	PLAN("--port 80 --to twin@shop:81 --snat shop/twin", 4, "tenant shop", "10.1.1.13 port 81");
	CREATE("web@bank --tenant shop --port 80 --to vm1", 2, "--tenant: differs");
	CREATE("web@ --port 80 --to vm1", 2, "NAME: ");
	CREATE("shop/web --dry-run --port 80 --to vm1", 4, "tenant default", "write web@shop");
	cluster_end(&cluster);
}
END_TEST

#define PROBES(fields) " && ctl vip show web -o json | jq -c '[.endpoints[].probe | [" fields "]]'"

START_TEST(vip_set_reads_a_probe_as_vip_create_does)
{
	static const char *const probes[] = {
		"tcp",         "http:81/a%20b", "https://example.org/b", "http://vm1:82/", "http://localhost/c", "http/,tls",
		"dns:53,none", "none"
	};
	begin();
	CHECK_RUN("ctl pool create default 192.0.2.1", 0, "created");
	CREATE("web --port 80:80,443:443 --to vm1 --as-is", 3, "created");
	CHECK_RUN("ctl vip set web --probe tls", 0, "the probe replaces its eject_after");
	for (size_t i = 0; i < sizeof probes / sizeof *probes; i++) {
		setenv("PROBE", probes[i], 1);
		CHECK_RUN("ctl vip set web --probe $PROBE", 0, "applied");
		PLAN("--port 80:80,443:443 --to vm1 --as-is --probe $PROBE", 0, "1 unchanged");
	}
	CHECK_RUN("ctl vip show web -o json | jq '.endpoints[0].probe = {type: \"http\", down: 7, expect: \"401-403\"}' | "
	          "ctl vip apply -f -",
	          0, "applied");
	CHECK_RUN("ctl vip set web --probe http/a --endpoint tcp-80" PROBES(".path, .down, .expect"), 0,
	          "[[\"/a\",7,\"401-403\"],[null,null,null]]");
	CHECK_RUN("ctl vip set web --probe tcp" PROBES(".down"), 0, "[[7],[2]]", "loses its omitted path, expect");
	CHECK_RUN("ctl vip set web --probe tcp", 0, "unchanged");
	CHECK_RUN("ctl vip set web --probe tls --serve holder --dry-run", 4, "tls", "holder");
	CHECK_RUN("ctl vip set web --probe tls --if-version 1", 1, "version");
	CHECK_RUN("ctl vip set web --probe ping", 2, "--probe: must be");
	CHECK_RUN("ctl vip set web --probe tcp/a", 2, "probe.path: belongs to");
	CHECK_RUN("ctl vip set web --probe tcp --endpoint ssh", 2, "no endpoint \"ssh\"; it has tcp-80, tcp-443");
	CHECK_RUN("ctl vip set web --serve all --endpoint tcp-80", 2, "no probe is given");
	cluster_end(&cluster);
}
END_TEST

// Pipes a document to the next command. The fields are those of its only endpoint with a single TCP port.
#define DOCUMENT(fields)                                                                               \
	"jq -n '{vip: \"192.0.2.1\", tenant: \"shop\", name: \"web\", endpoints: ["                        \
	"{name: \"dns\", protocol: \"udp\", port: 53, dips: [{dip: \"10.1.1.11\", port: 53}]}, "           \
	"{name: \"web\", protocol: \"tcp\", port: 80, dips: [{dip: \"10.1.1.11\", port: 80}]" fields "}, " \
	"{name: \"ftp\", protocol: \"tcp\", ports: \"5000-5999\", dips: [{dip: \"10.1.1.11\"}]}]}' | "
#define CHECKS_ARE(words)                                                                                             \
	CHECK_RUN("ctl vip show web -o json | jq -r '[.endpoints[] | .eject_after // .probe.type] | \"<\" + join(\" \") " \
	          "+ \">\"'",                                                                                             \
	          0, "<" words ">")

START_TEST(an_omitted_probe_is_the_default_of_a_new_endpoint_and_keeps_that_of_a_stored_one)
{
	static const char *const commands[] = { "vip apply", "apply" };
	begin();
	for (size_t i = 0; i < countof(commands); i++) {
		setenv("APPLY", commands[i], 1);
#define APPLY(fields, ...) \
	CHECK_RUN(DOCUMENT(fields) "ctl $APPLY -f - -o json | jq -r '\"<\" + .result'", 0, __VA_ARGS__)
		APPLY("", "<applied");
		CHECKS_ARE("tcp none none");
		APPLY("", "<unchanged");
		APPLY(", probe: {type: \"tcp\"}", "<unchanged");
		APPLY(", probe: {type: \"http\"}", "<applied");
		APPLY("", "<unchanged");
		CHECK_RUN(DOCUMENT("") "ctl vip plan -f -", 0, "1 unchanged");
		APPLY(", eject_after: 5", "<applied");
		CHECKS_ARE("5 none none");
		APPLY(", probe: \"none\"", "<applied");
		APPLY("", "<unchanged");
		CHECK_RUN("d=$(ctl export -o json) && ctl vip delete web && echo \"$d\" | ctl $APPLY -f -", 0, "");
		CHECKS_ARE("none none none");
		CHECK_RUN("ctl vip delete web", 0, "deleted");
		APPLY(", as_is: true", "<applied");
		APPLY(", as_is: true", "<unchanged");
		CHECKS_ARE("3 none none");
		CHECK_RUN("ctl vip delete web", 0, "deleted");
	}
	CHECK_RUN(DOCUMENT(", probe: {type: \"none\", up: 3}") "ctl vip apply -f -", 2, "takes no other field");
	cluster_end(&cluster);
}
END_TEST

START_TEST(an_edit_declines_a_probe_or_adds_the_default)
{
	static const char *const removals[] = { "probe=none", "probe=-", "probe.type=none", "--probe none" };
	begin();
	CREATE("web --address 192.0.2.1 --port 80,53/udp --to vm1", 3, "created");
	for (size_t i = 0; i < countof(removals); i++) {
		setenv("REMOVAL", removals[i], 1);
		CHECK_RUN("ctl vip set web $REMOVAL", 0, "applied");
		CHECKS_ARE("none none");
		CHECK_RUN("ctl vip set web endpoints.tcp-80.probe.type=http && ctl vip set web probe.up=3", 0, "applied");
		CHECKS_ARE("http none");
	}
	CHECK_RUN("ctl vip set web endpoints+=81 'endpoints+={name: x, protocol: tcp, port: 82, dips: []}'", 0, "applied");
	CHECKS_ARE("http tcp tcp none");
	CREATE("web --replace --address 192.0.2.1 --port 80,83 --to vm2", 3, "replaced");
	CHECKS_ARE("http tcp");
	CHECK_RUN("ctl vip add-backend web vm1 --dry-run -o json | jq '.plan.vips[0].endpoints[0].buckets_moved > 0'", 0,
	          "true");
	cluster_end(&cluster);
}
END_TEST

#define FAILOVER_IS(fields)                                                                                           \
	CHECK_RUN("ctl -o json vip show db | jq -r '[.serve, .prefer, .on_failover, .self_source] | \"<\" + join(\",\") " \
	          "+ \">\"'",                                                                                             \
	          0, "<" fields ">")

START_TEST(each_option_of_failover_changes_only_its_field)
{
	begin();
	cluster_must(&cluster, "mux s1 10.0.0.31 ; mux s2 10.0.0.32");
	PLAN("--port 80 --to vm1 --address 192.0.2.1 --prefer s1", 2, "--prefer: needs `serve: holder`");
	PLAN("--port 80 --to vm1 --address 192.0.2.1 --serve holder --prefer s3", 2, "--prefer: no server \"s3\"");
	CREATE("db --port 80 --to vm1 --address 192.0.2.1 --serve holder --prefer s1 --on-failover close --self-source vip",
	       3, "no effect with BGP");
	FAILOVER_IS("holder,s1,close,vip");
	CHECK_RUN("ctl -o json vip show db | ctl vip plan -f -", 0, "");
	CHECK_RUN("ctl vip set db --prefer s3", 2, "--prefer: no server");
	CHECK_RUN("ctl vip set db --prefer ''", 2, "--prefer");
	CHECK_RUN("ctl vip set db --prefer $(printf %064d 1)", 2, "--prefer");
	CHECK_RUN("ctl vip set db --serve all --prefer s2", 2, "--prefer: needs");
	CHECK_RUN("ctl vip set db --assign-address active", 2, "needs an endpoint with `as_is`");
	CHECK_RUN("ctl vip set db --on-failover drop", 2, "--on-failover");
	CHECK_RUN("ctl vip set db --prefer s2 && ctl mux remove s2", 0, "removed");
	CHECK_RUN("ctl vip set db --on-failover keep", 0, "no server s2 has a mux");
	FAILOVER_IS("holder,s2,,vip");
	CHECK_RUN("ctl vip set db --prefer none --self-source link-local", 0, "applied");
	FAILOVER_IS("holder,,,");
	CHECK_RUN("ctl vip set db --sync-group pair && ctl -o json vip show db", 0, "\"sync_group\": \"pair\"");
	CHECK_RUN("ctl vip set db --prefer s1 && ctl vip set db --serve all", 0, "applied");
	FAILOVER_IS(",,,");
	cluster_end(&cluster);
}
END_TEST

START_TEST(as_is_assigns_the_address_on_servers_unless_told_otherwise)
{
#define ASSIGNMENT(name) "ctl vip show " name " -o json | jq -r '.assign_address // \"never\"'"
	begin();
	cluster_must(&cluster, "host server1 10.0.0.11 shared=1");
	CHECK_RUN("ctl pool create default 192.0.2.1-192.0.2.9", 0, "created");
	CREATE("db --port 5432 --to server1 --as-is", 3, "created");
	CHECK_RUN(ASSIGNMENT("db"), 0, "active");
	CREATE("db --port 5432 --to server1 --as-is", 3, "unchanged");
	CREATE("db --port 5432 --to server1 --as-is --assign-address never --replace", 3, "replaced");
	CREATE("db --port 5432 --to server1 --as-is", 3, "unchanged");
	CHECK_RUN(ASSIGNMENT("db"), 0, "never");
	CREATE("vms --port 80 --to vm1 --as-is", 3, "created");
	CHECK_RUN(ASSIGNMENT("vms"), 0, "never");
	CREATE("translated --port 80 --to server1", 3, "created");
	CHECK_RUN(ASSIGNMENT("translated"), 0, "never");
	cluster_end(&cluster);
}
END_TEST

#define BACKENDS_ARE(text)                                                                                          \
	CHECK_RUN("ctl vip show web -o json | jq -r '[.endpoints[].dips[] | \"\\(.dip):\\(.port)\"] | \"<\" + join(\" " \
	          "\") + \">\"'",                                                                                       \
	          0, "<" text ">")

START_TEST(an_assignment_takes_backends_by_name_and_port)
{
	begin();
	CREATE("web --address 192.0.2.1 --port 80:8080,443:8443 --to vm1", 3, "created");
	CHECK_RUN("ctl vip set web dips+=vm2:8080", 2, "choose one");
	CHECK_RUN("ctl vip set web dips+=vm2 'dips[vm2].weight=3' snat.dips+=vm2", 0, "applied", "weight 3");
	BACKENDS_ARE("10.1.1.11:8080 10.1.1.12:8080 10.1.1.11:8443 10.1.1.12:8443");
	CHECK_RUN("ctl vip set web dips+=vm2 endpoints+=443:8443", 0, "unchanged");
	CHECK_RUN("ctl vip set web 'endpoints[80].dips+={dip: vm2, weight: 3}'", 0, "unchanged");
	CHECK_RUN("ctl vip set web dips-=vm1:8443 'endpoints[80].dips+=vm2:81'", 0, "applied");
	BACKENDS_ARE("10.1.1.11:8080 10.1.1.12:81 10.1.1.12:8080 10.1.1.12:8443");
	CHECK_RUN("ctl vip set web dips-=vm1,vm2:8080 endpoints-=443:8443", 0, "applied");
	BACKENDS_ARE("10.1.1.12:81");
	CHECK_RUN("ctl vip set web dips-=vm1", 0, "unchanged", "10.1.1.11 is not in the list");
	CHECK_RUN("ctl vip set web dips-=vm9", 2, "dips: no VM or server is called \"vm9\"");
	CHECK_RUN("ctl vip set web \"$(printf 'labels-=\\033[2J')\"", 0, "\\x1b[2J is not in the list");
	CHECK_RUN("ctl vip set web \"$(printf 'dips-=\\033[2J')\"", 2, "\\x1b[2J");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_command_names_an_instance_by_its_port)
{
	begin();
	CREATE("web --address 192.0.2.1 --port 80 --to vm1:81,vm1:82 --backup vm2:81 --ordered --backup-probe none", 3,
	       "created");
	CHECK_RUN("ctl vip show web", 0, "backup", "priority-3  none");
	CHECK_RUN("ctl vip add-backend web vm1:83 --priority 4 --probe http/up --dry-run", 4, "priority 4", "/up");
	CHECK_RUN("ctl vip add-backend web vm1:83 --priority 4 --probe http/up", 0, "backend added");
	BACKENDS_ARE("10.1.1.11:81 10.1.1.11:82 10.1.1.11:83 10.1.1.12:81");
	CHECK_RUN("ctl vip add-backend web vm1 --weight 2", 1, "several ports");
	CHECK_RUN("ctl dip drain vm1:82", 1, "only one of its backends");
	CHECK_RUN("ctl vip show web -o json | ctl vip apply -f -", 0, "unchanged");
	CHECK_RUN("ctl vip remove-backend web vm1:82", 0, "backend removed");
	BACKENDS_ARE("10.1.1.11:81 10.1.1.11:83 10.1.1.12:81");
	CHECK_RUN("ctl vip remove-backend web vm1", 0, "backend removed");
	BACKENDS_ARE("10.1.1.12:81");
	cluster_end(&cluster);
}
END_TEST

START_TEST(an_option_and_its_assignment_have_the_same_plan)
{
	static const char *const options[] = { "serve holder", "balance load", "min-backends 2", "on-failover close",
		                                   "self-source vip" };
	begin();
	CREATE("web --address 192.0.2.1 --port 80,443 --to vm1 --backup vm2", 3, "created");
	for (size_t i = countof(options); i-- > 0;) {
		setenv("OPTION", options[i], 1);
		if (i == 0) // it excludes backups
			CHECK_RUN("ctl vip set web dips-=vm2", 0, "applied");
		CHECK_RUN("a=$(ctl vip set web --$OPTION --dry-run -o json); echo \"$a\"; "
		          "test \"$a\" = \"$(ctl vip set web $(echo $OPTION | tr ' -' =_) --dry-run -o json)\"",
		          0, "\"changes\"", "\"plan\"");
	}
	CHECK_RUN("ctl vip set web --serve holder", 0, "plan: ", "applied");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_first_guess_works_or_leads_there)
{
	begin();
	CHECK_RUN("ctl pool create default 192.0.2.1", 0, "created");
	CREATE("old --port 80 --to vm1", 3, "created");
	CHECK_RUN("ctl vip delete old", 0, "deleted");
	CREATE("web --address 192.0.2.1 --port 80 --to vm1", 1, "--take-over");
	CREATE("web --address 192.0.2.1 --port 80 --to vm1 --take-over --dry-run", 4, "1 to create");
	CREATE("web --address 192.0.2.1 --port 80,443 --to vm1 --as-backup vm2 --take-over", 3, "created");
	CHECK_RUN("ctl vip add-backend web vm2 --backup", 0, "unchanged");
	CHECK_RUN("ctl vip add-backend web --backup vm1 --dry-run", 4, "backup false -> true");
	CHECK_RUN("ctl vip add-backend web vm2:81", 1, "--endpoint one of tcp-80, tcp-443");
	CHECK_RUN("ctl vip add-backend web vm2:81 --endpoint 80", 1, "--endpoint one of tcp-80, tcp-443");
	CREATE("web --port 80 --to vm1 --balance wlc", 2, "`load`");
	CHECK_RUN("ctl vip set web --balance leastconn", 2, "`load`");
	CHECK_RUN("ctl vip set web balance=roundrobin", 2, "`hash`");
	CHECK_RUN("ctl vip set web balance=source", 2, "affinity=client");
	CHECK_RUN("ctl vip set web weight=3", 0, "applied", "'dips[NAME].weight=3'");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("vip create", an_assignment_takes_backends_by_name_and_port, a_command_names_an_instance_by_its_port,
           an_option_and_its_assignment_have_the_same_plan, a_first_guess_works_or_leads_there,
           as_is_assigns_the_address_on_servers_unless_told_otherwise, each_option_of_failover_changes_only_its_field,
           all_ports_and_snat_need_no_document, the_name_may_have_a_tenant_which_chooses_among_namesakes,
           vip_set_reads_a_probe_as_vip_create_does, wrong_options_are_named,
           an_omitted_probe_is_the_default_of_a_new_endpoint_and_keeps_that_of_a_stored_one,
           an_edit_declines_a_probe_or_adds_the_default, the_cluster_supplies_pool_family_servers_and_tenant,
           several_ports_are_mapped_and_each_has_its_probe, a_vip_is_created_once_and_replaced_only_on_request)
