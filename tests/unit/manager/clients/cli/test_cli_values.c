// Options and documents take values as other tools print them. tests/unit/common/model/test_values.c has the parsers' tables.
#include "tests/support/suite.h"

#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define CREATE "ctl vip create web --wait=1 --replace "
#define FIRST_ENDPOINT(fields) "ctl vip show web -o json | jq -c '.endpoints[0] | [" fields "]'"
#define SHOW_PROBE FIRST_ENDPOINT(".probe | .type, .port, .path, .name")
#define POOL_TENANTS "ctl pool show default -o json | jq -c .tenants"
#define DIP_GROUPS "ctl dip show 10.1.1.11 -o json | jq -c .groups"
#define APPLY_GROUP(name, tenant) "echo '- {group: " name ", tenant: " tenant ", rules: []}' | ctl group apply -f -"

static struct cluster cluster;

static void begin(void)
{
	cluster_begin(&cluster, 1);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	(void)cluster_leader(&cluster);
	cluster_must(&cluster, "host host1 10.0.0.101 ; dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01");
	CHECK_RUN("ctl pool create default 192.0.2.1-192.0.2.9 '[2001:db8:6::1]' --rest 1h30m --timeout 30s", 0, "created");
}

START_TEST(options_documents_and_settings_take_units)
{
	begin();
	CHECK_RUN("ctl pool show default -o json", 0, "\"rest_s\": 5400", "\"2001:db8:6::1\"");
	CHECK_RUN("ctl dip set 10.1.1.11 --egress-bps 1.5G --egress-pps 1e+05 && ctl dip show 10.1.1.11 -o json", 0,
	          "\"egress_bps\": 1500000000", "\"egress_pps\": 100000");
	CHECK_RUN("ctl tenant set shop --max-mb 1Gi --max-ports 64k && ctl tenant list -o json", 0, "\"max_mb\": 1024",
	          "\"max_ports\": 64000");
	CHECK_RUN("ctl settings set snat.log_s=24h0m0s && ctl settings show -o json", 0, "\"log_s\": 86400");
	CHECK_RUN("echo '- {vip: 192.0.2.9, tenant: shop, drain_s: 1h30m, limits: {bps: 100Mi, burst_ms: 0.5s}, endpoints: "
	          "[{name: a, protocol: UDP, port: 53, dips: [{dip: 10.1.1.11, port: 53}]}]}' | ctl apply -f - && "
	          "ctl vip show 192.0.2.9 -o json",
	          0, "\"drain_s\": 5400", "\"bps\": 104857600", "\"burst_ms\": 500", "\"protocol\": \"udp\"");
	CHECK_RUN("ctl events --since '1h 30min ago' --tail 1k", 0, "anantactl: since ");
	CHECK_RUN("ctl token create --ttl 1h30m --roles 'mux, agent'", 1, "has no issuer"); // the options are read first
	CHECK_RUN("ctl dip set 10.1.1.11 --egress-bps 100MB", 2, "--egress-bps: ", "B means bytes");
	CHECK_RUN("ctl explain 198.51.100.1 192.0.2.9:53/udp --protocol tcp", 2, "contradicts");
	cluster_end(&cluster);
}
END_TEST

START_TEST(servers_and_probes_may_be_urls)
{
	begin();
	CHECK_RUN(CREATE "--port 80/TCP --to http://10.1.1.11:8080/ --probe 'http://localhost:81/healthz?a=1#b'", 3,
	          "created");
	CHECK_RUN(FIRST_ENDPOINT(".dips[0].port, .probe.port, .probe.path"), 0, "[8080,81,\"/healthz?a=1\"]");
	CHECK_RUN(CREATE "--port 8443 --to https://vm1 --probe https://shop.example.com", 3, "replaced");
	CHECK_RUN(FIRST_ENDPOINT(".dips[0].port"), 0, "[443]");
	CHECK_RUN(SHOW_PROBE, 0, "[\"https\",null,\"/\",\"shop.example.com\"]");
	CHECK_RUN(CREATE "--port 80 --to vm1 --probe tcp://vm1:22", 3, "replaced");
	CHECK_RUN(SHOW_PROBE, 0, "[\"tcp\",22,null,null]");
	CHECK_RUN(CREATE "--port 80 --to vm1 --probe http://192.0.2.99/a", 2, "--probe: a probe goes to each server");
	CHECK_RUN(CREATE "--port 80 --to http://vm1/app", 2, "--to: the URL", "has a path");
	CHECK_RUN("ctl cluster add 2 --api https://10.0.0.12:7500 --raft 10.0.0.12:7501", 1, "is a URL");
	CHECK_RUN(CREATE "--port 53 --to udp://vm1:53", 2, "--port 53/udp");
	cluster_end(&cluster);
}
END_TEST

START_TEST(none_clears_a_list_unless_it_is_a_name)
{
	begin();
	CHECK_RUN("ctl pool set default --tenants '[\"a\", \"b\"]' && " POOL_TENANTS, 0, "[\"a\",\"b\"]");
	CHECK_RUN("ctl pool set default --tenants none && " POOL_TENANTS, 0, "[]");
	CHECK_RUN("ctl pool set default --tenants none,a && " POOL_TENANTS, 0, "\"none\"", "is read as a name");
	CHECK_RUN("ctl host attach host1 --name vm2 --dip 10.1.1.12 --interface if2 --groups none --dns none", 0, "");
	CHECK_RUN("ctl dip set 10.1.1.11 --groups none", 0, "");
	CHECK_RUN(APPLY_GROUP("web", "shop") " && ctl dip set 10.1.1.11 --tenant shop --groups web", 0, "");
	CHECK_RUN("ctl dip set 10.1.1.11 --groups none && " DIP_GROUPS, 0, "[]");
	CHECK_RUN(APPLY_GROUP("none", "shop") " && ctl dip set 10.1.1.11 --groups none && " DIP_GROUPS, 0, "[\"none\"]");
	CHECK_RUN("ctl dip set 10.1.1.11 --groups '[]' && " DIP_GROUPS, 0, "[]");
	CHECK_RUN(APPLY_GROUP("web", "none") " && ctl pool set default --tenants none && " POOL_TENANTS, 0, "[\"none\"]",
	          "is read as a name");
	cluster_end(&cluster);
}
END_TEST

START_TEST(none_never_lifts_the_restrictions_of_a_placer)
{
	begin();
	CHECK_RUN("ctl grant set placer/nova --prefixes 10.1.0.0/16 --tenants none", 0, "set");
	CHECK_RUN("ctl grant set placer/nova --prefixes none", 2, "--prefixes: ");
	CHECK_RUN("ctl grant list -o json | jq -c '.[0] | [.prefixes, .tenants]'", 0, "[[\"10.1.0.0/16\"],[\"none\"]]");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cli values", options_documents_and_settings_take_units, servers_and_probes_may_be_urls,
           none_clears_a_list_unless_it_is_a_name, none_never_lifts_the_restrictions_of_a_placer)
