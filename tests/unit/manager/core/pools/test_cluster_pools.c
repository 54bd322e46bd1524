// Real managers and anantactl: pools, names, owners and labels as users meet them.
#include <signal.h>

#include "common/model/pools/vip_name.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

// `doc NAME [FIELDS] [DIP]` prints a document, and `put` applies it.
#define RUN(command, ...)                                                                                             \
	CHECK_RUN("cd $DIR; doc() { printf -- '---\\nname: %s\\ntenant: shop\\n%b\\nendpoints: [{name: web, protocol: "   \
	          "tcp, port: 80, "                                                                                       \
	          "dips: [{dip: \"%s\", port: 80}]}]\\n' \"$1\" \"$2\" \"${3:-10.1.1.11}\"; }; put() { doc \"$@\" | ctl " \
	          "vip apply -f -; }; " command,                                                                          \
	          __VA_ARGS__)
#define AS_SHOP "export ANANTA_TLS=$DIR/shop; "

static struct cluster cluster;

static void begin(uint32_t n)
{
	char text[128] = "";
	cluster_begin(&cluster, n);
	for (uint32_t i = 0; i < n; i++)
		(void)text_format(text + strlen(text), sizeof text - strlen(text), "%s,", cluster.managers[i].api);
	setenv("ANANTA_MANAGERS", text, 1);
	setenv("DIR", cluster.dir, 1);
	(void)cluster_leader(&cluster);
	cluster_must(&cluster, "host host1 10.0.0.101 ; dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01");
	RUN("ctl pool create default 192.0.2.1-192.0.2.3 2001:db8:f::/64 --rest 1h", 0, "pool default created");
}

START_TEST(a_name_gets_an_address_and_keeps_it)
{
	begin(1);
	RUN("doc a | ctl vip check -", 0, "no fault");
	RUN("doc a | ctl vip plan -f -", 4, "vip a of tenant shop: create, with an address of pool default");
	RUN("doc a | ctl vip apply -f - --if-version 0 --wait -o json", 0, "\"vip\": \"192.0.2.1\"", "\"applied\"");
	RUN("put a && doc a | ctl vip plan -f -", 0, "vip 192.0.2.1 unchanged");
	RUN("doc a 'drain_s: 5' | ctl vip apply -f - --if-version 0", 1, "192.0.2.1 is at version");
	RUN("put k/n/b '' 10.1.1.99", 0, "vip 192.0.2.2 applied", "warning: 192.0.2.2: ");
	RUN("put c && ctl vip delete a && ctl pool show default | tr -s ' '", 0,
	    "default 3 2 1 0 3600 - 192.0.2.1-192.0.2.3\n", "many", "192.0.2.1 shop a resting 20");
	RUN("put d", 1, "no free IPv4 address; a resting one is free in 3");
	RUN("doc d | ctl vip plan -f -", 1, "would be refused", "no free IPv4");
	RUN("doc d 'vip: 192.0.2.1' | ctl vip plan -f -", 1, "is resting");
	RUN("doc a | ctl vip plan -f - -o json", 4, "\"vip\": null", "\"name\": \"a\"");
	RUN("ctl status", 5, "pool default", "2 used, 1 resting");
	RUN("ctl metrics | grep pool_", 0, "ananta_pool_free_addresses{pool=\"default\",family=\"ipv4\"} 0");
	RUN("ctl vip rollback a --to $(ctl vip history a | awk 'END { print $1 }') && put a", 0, "192.0.2.1 rolled back",
	    "unchanged");
	RUN("ctl pool delete default", 1, "has given 192.0.2.1 to VIP \"a\"");
	RUN("ctl vip delete c && ctl pool set default --rest 0 && put d", 0, "vip 192.0.2.3 applied");
	RUN("ctl audit", 0, "pool-created", "192.0.2.3");
	cluster_end(&cluster);
}
END_TEST

START_TEST(commands_take_names_and_say_what_is_wrong)
{
	begin(1);
	RUN("put a 'labels: {env: prod}' && ctl vip show a@shop && ctl vip list", 0,
	    "name     a\npool     default\nlabel    env=prod", "NAME");
	RUN("ctl vip blackhole a && ctl vip restore a && ctl events --vip a && ctl snat list --vip a", 0, "192.0.2.1");
	RUN("ctl snat revoke a:2000", 1, "192.0.2.1");
	RUN("ctl explain 198.51.100.1 a:80 | cat", 0, "192.0.2.1:80");
	RUN("ctl vip show a@bank", 2, "no VIP has that name");
	RUN("put a '' 2001:db8:1::11 && ctl vip delete a", 2, "2 VIPs are called \"a\"", "2001:db8:f::1 of tenant shop");
	RUN("put a 'vip: 192.0.2.2'", 1, "has the address 192.0.2.1");
	RUN("put b 'vip: 192.0.2.1'", 1, "has the name \"a\"");
	RUN("put b 'pool: other'", 1, "there is no pool \"other\"");
	RUN("put b 'family: ipv6'", 2, "IPv6");
	RUN("put 192.0.2.7", 2, "at least one letter");
	RUN("put $(printf a%0191d 0)", 2, "name");
	RUN("put b \"labels: {$(seq -s, -f 'k%g: v' 33)}\"", 2, "at most 32 labels");
	RUN("n=$(printf a%0190d 0); put $n \"labels: {$(seq -s, -f 'k%0126g: v' 32)}\" && ctl vip delete $n", 0,
	    "192.0.2.2 deleted");
	RUN("(doc b; doc b 'vip: 192.0.2.3') | ctl vip check -", 2, "vip b is in");
	RUN("ctl pool create default 2001:db8:f::/64,192.0.2.1-192.0.2.3 --rest 60m", 0, "unchanged");
	RUN("ctl pool create default 192.0.2.9", 1, "exists, and differs");
	RUN("ctl pool create other", 2, "addresses");
	RUN("ctl pool create 192.0.2.0/24", 2, "NAME comes first");
	RUN("ctl pool set default --tenants $(seq -s, 257)", 2, "at most 256");
	RUN("ctl pool set default --tenants $(seq -s, 256)", 0, "changed");
	cluster_end(&cluster);
}
END_TEST

START_TEST(each_owner_prunes_and_replaces_only_its_own)
{
	begin(1);
	RUN("put manual 'vip: 198.51.100.1'", 0, "applied");
	RUN("(doc a 'labels: {env: dev}'; doc b; doc c 'vip: 192.0.2.1') > all.yaml; ctl apply -f all.yaml --owner k8s "
	    "--prune",
	    0, "192.0.2.1 created (c)", "192.0.2.2 created (a)", "3 changed");
	RUN("ctl apply -f all.yaml --owner k8s --prune -o json", 0, "\"result\": \"unchanged\"", "\"vip\": \"192.0.2.3\"");
	RUN("ctl export out && ctl vip check out && ctl apply -f out --prune", 0, "0 changed, 5 unchanged");
	RUN("ctl vip list --owner k8s --selector '!env' | awk '{ printf $3 \",\" }'; echo", 0, "NAME,c,b,\n");
	RUN("put a", 1, "has the owner \"k8s\"");
	RUN("ctl apply -f all.yaml --owner tofu --dry-run", 1, "has the owner \"k8s\"");
	RUN("ctl apply -f all.yaml --owner k8s --selector env", 2, "does not match --selector");
	RUN("doc b | ctl apply -f - --owner tofu --take-over --prune", 0, "192.0.2.3 changed", "1 changed");
	RUN("ctl vip rollback b --to $(ctl vip history b | awk 'END { print $1 }') && ctl vip show b", 0, "owner    tofu");
	RUN("echo 'vips: []' | ctl apply -f - --prune --owner k8s --selector env=dev", 0, "192.0.2.2 deleted", "1 changed");
	RUN("echo 'vips: []' | ctl apply -f - --prune", 0, "198.51.100.1 deleted", "1 changed");
	RUN("doc d 'vip: 192.0.2.2' | ctl vip apply -f - --take-over", 0, "192.0.2.2 applied");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_tenant_sees_and_uses_only_its_pools)
{
	char path[128];
	begin(1);
	(void)text_format(path, sizeof path, "%s/shop", cluster.dir);
	test_pki_write(path, "tenant/shop");
	RUN("ctl grant set tenant/shop --prefixes 10.1.1.0/24 && ctl pool create banks 198.51.100.1 --tenants bank", 0,
	    "created");
	RUN(AS_SHOP "put a", 1, "may not use");
	RUN("ctl pool set default --tenants shop,bank && (doc a; doc b) | sed s/shop/bank/ | ctl apply -f - && ctl vip "
	    "delete b",
	    0, "deleted");
	RUN(AS_SHOP "doc c 'vip: 192.0.2.2\\npool: default' | ctl vip apply -f - --take-over", 1, "is resting");
	RUN(AS_SHOP "put a '' 10.1.2.11", 1, "10.1.2.11 is not granted");
	RUN(AS_SHOP "put a && ctl vip show a && ctl pool list && ctl pool show default -o json", 0, "192.0.2.3 applied",
	    "\"used\": 2");
	ck_assert_ptr_null(strstr(ctl_output, "bank"));
	cluster_end(&cluster);
}
END_TEST

START_TEST(concurrent_clients_a_new_leader_and_a_backup_agree_on_addresses)
{
	begin(3);
	RUN("for n in a b c a b c; do put $n & done | cut -d' ' -f2 | sort | uniq -c | xargs", 0,
	    "2 192.0.2.1 2 192.0.2.2 2 192.0.2.3\n");
	RUN("ctl export > before && ctl vip delete a && ctl vip delete b", 0, "deleted");
	cluster_kill(&cluster, cluster_leader(&cluster), SIGKILL);
	RUN("put b && ctl cluster backup copy && ctl vip delete b && ctl vip delete c && ctl pool delete default", 0,
	    "pool default deleted");
	RUN("ctl cluster restore copy && put d", 1, "a resting one is free");
	RUN("put a && ctl export | cmp - before", 0, "applied");
	cluster_end(&cluster);
}
END_TEST

// Two clients ask for each name, and the pool has no address to spare. The leader dies at the fourth answer.
START_TEST(a_leader_that_dies_among_commands_loses_and_doubles_no_address)
{
	char pid[16];
	begin(3);
	RUN("ctl pool create tight 198.51.100.1-198.51.100.12", 0, "created");
	const uint32_t leader = cluster_leader(&cluster);
	(void)text_format(pid, sizeof pid, "%d", (int)cluster.managers[leader].pid);
	setenv("LEADER", pid, 1);
	RUN("ask() { for n in 1 2 3; do out=$(put $1$n 'pool: tight') && echo $1$n $out; done; }; "
	    "for c in a b c d a b c d; do ask $c & done | tee during | "
	    "(for n in 1 2 3 4; do read line; done; kill -9 $LEADER; cat) && "
	    "for c in d c b a; do ask $c; done > after",
	    0, "");
	(void)cluster_wait_exit(&cluster, leader);
	RUN("for f in 1 3 1,3; do cut -d' ' -f$f during after | sort -u | wc -l; done | xargs", 0, "12 12 12\n");
	RUN("ctl pool list | tr -s ' '", 0, "tight 12 12 0 0 ");
	cluster_end(&cluster);
}
END_TEST

static void expect_no_naming(const struct test_node *n, uint32_t n_vips)
{
	RUN_UNTIL(n->loop, n->store.vips.n == n_vips);
	for (uint32_t i = 0; i < n_vips; i++)
		ck_assert(!vip_has_naming(store_vip(&n->store, i)));
}

START_TEST(nodes_get_no_names_owners_or_labels)
{
	static struct test_node mux, agent;
	uv_loop_t loop;
	begin(1);
	RUN("put a 'owner: k8s\\nlabels: {env: prod}'", 0, "applied");
	uv_loop_init(&loop);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.21");
	test_node_begin(&agent, &loop, &cluster, ROLE_AGENT, "host1", "10.0.0.101");
	expect_no_naming(&mux, 1);
	expect_no_naming(&agent, 1);
	RUN("put b 'labels: {env: dev}' && ctl vip show a", 0, "env=prod", "k8s");
	expect_no_naming(&mux, 2);
	expect_no_naming(&agent, 2);
	test_node_end(&mux);
	test_node_end(&agent);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}
END_TEST

static const struct vip_config *first_vip(const struct test_node *n)
{
	return store_vip(&n->store, 0);
}

START_TEST(each_node_gets_the_advertisements_that_apply_to_it)
{
	static struct test_node one, two, agent;
	uv_loop_t loop;
	begin(1);
	uv_loop_init(&loop);
	test_node_begin(&one, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.21");
	test_node_begin(&agent, &loop, &cluster, ROLE_AGENT, "host1", "10.0.0.101");
	RUN("put a 'vip: 192.0.2.1\\nlabels: {env: prod}'", 0, "applied");
	expect_no_naming(&one, 1);
	expect_no_naming(&agent, 1);
	RUN("ctl pool set default --announce '[{\"by\": \"arp\", \"muxes\": [\"mux1\"], \"interfaces\": [\"eth1\"]}, "
	    "{\"by\": \"bgp\", \"selector\": \"env=prod\", \"peers\": [\"2001:DB8:0::1\"]}]'",
	    0, "changed");
	test_node_begin(&two, &loop, &cluster, ROLE_MUX, "mux2", "10.0.0.22");
	expect_no_naming(&two, 1);
	RUN_UNTIL(&loop, first_vip(&one)->announced.n_own == 2 && first_vip(&agent)->announced.n_own == 1);
	ck_assert(vip_may_hold(first_vip(&one)) && !vip_may_hold(first_vip(&two)));
	ck_assert(store_is_on_segment(&two.store, first_vip(&two)) && store_is_routed(&two.store, first_vip(&two)));
	ck_assert_uint_eq(first_vip(&one)->announced.placement, first_vip(&two)->announced.placement);
	ck_assert_str_eq(first_vip(&two)->announced.own->peers->name, "2001:db8::1");
	ck_assert_str_eq(first_vip(&agent)->announced.own->interfaces->name, "eth1");
	RUN("put a 'vip: 192.0.2.1\\nlabels: {env: prod}' && ctl vip history a | wc -l", 0, "unchanged", "2\n");

	RUN("put a 'vip: 192.0.2.1\\nannounce: bgp'", 0, "applied");
	RUN_UNTIL(&loop, first_vip(&one)->announced.n_own == 0);
	ck_assert(!store_is_on_segment(&one.store, first_vip(&one)) && !store_is_routed(&one.store, first_vip(&one)));
	RUN("put a 'vip: 192.0.2.1\\nlabels: {env: prod}\\nserve: holder' 10.0.0.22", 0, "applied");
	RUN_UNTIL(&loop, first_vip(&one)->stays_at_holder && first_vip(&two)->stays_at_holder);
	ck_assert(!vip_may_route(first_vip(&one)) && vip_may_route(first_vip(&two)));
	cluster_must(&cluster, "muxdrain mux2");
	RUN_UNTIL(&loop, vip_may_route(first_vip(&one)));
	RUN("ctl pool set default 192.0.2.2", 0, "changed");
	RUN_UNTIL(&loop, !first_vip(&one)->announced.is_by_pool);
	ck_assert(vip_may_route(first_vip(&one)));
	test_node_end(&one);
	test_node_end(&two);
	test_node_end(&agent);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}
END_TEST

#define ANNOUNCE "ctl pool set default --announce "
#define DIRECT "echo 'vip: 192.0.2.3\ntenant: shop\nvm: {dip: 10.1.1.11, direct: true}' | ctl vip apply -f -"

START_TEST(advertisements_are_kept_shown_and_refused_with_their_cause)
{
	begin(1);
	RUN(ANNOUNCE "both --muxes b,a --interfaces eth1 --communities 65000:1,1:2:3", 0, "there is no mux \"a\"");
	RUN("ctl pool set default --rest 0 && ctl pool show default | tr -s ' '", 0,
	    "ANNOUNCE MUXES INTERFACES COMMUNITIES\nsegment a,b eth1 -\nbgp a,b eth1 1:2:3,65000:1\n");
	RUN(ANNOUNCE "both --muxes a,b --interfaces eth1 --communities 1:2:3,65000:1", 0, "unchanged");
	RUN(ANNOUNCE "l2", 2, "must be \"bgp\", \"segment\"");
	RUN(ANNOUNCE "none --interfaces eth1", 2, "--interfaces needs --announce segment");
	RUN(ANNOUNCE "bgp --communities 70000:1", 2, "announce[0].communities[0]: must be a community");
	RUN(ANNOUNCE "'[{\"by\": \"bgp\", \"muxes\": []}]'", 2, "announce[0].muxes: must contain at least one");
	RUN(ANNOUNCE "'[{\"by\": \"bgp\", \"weight\": 1}]'", 2, "announce[0].weight: only an advertisement by");
	RUN(ANNOUNCE "'[{\"by\": \"bgp\", \"weight\": 1}, {\"by\": \"bgp\", \"peers\": [\"10.0.0\"]}]'", 2,
	    "announce[0].weight"); // the first fault, as in 0.6.0
	RUN(ANNOUNCE "'[{\"by\": \"bgp\", \"selector\": \"a\", \"aggregate4\": 24}]'", 2, "cannot be combined");
	RUN(ANNOUNCE "\"[$(seq -s, -f '{\"by\": \"arp\", \"weight\": %g}' 32)]\"", 0, "changed");
	RUN(ANNOUNCE "\"[$(seq -s, -f '{\"by\": \"arp\", \"weight\": %g}' 33)]\"", 2, "at most 32 advertisements");
	RUN(ANNOUNCE "both --muxes $(seq -s, -f m%g 512) 2>/dev/null", 0, "changed");
	RUN(ANNOUNCE "both --muxes $(seq -s, -f m%g 513)", 2, "1024 names together");
	RUN(DIRECT, 1, "has vm.direct");
	RUN(ANNOUNCE "default && ! ctl pool show default -o json | grep announce && " DIRECT, 0, "applied");
	RUN(ANNOUNCE "bgp", 1, "has vm.direct");
	cluster_end(&cluster);
}
END_TEST

#define IN_CONTEXT "unset ANANTA_MANAGERS; export XDG_CONFIG_HOME=$DIR; "

START_TEST(a_word_that_is_no_address_keeps_its_exit_code_without_managers)
{
	begin(1);
	RUN("ctl vip show 192.0.2.1O", 2, "is not an IP address");
	cluster_kill(&cluster, 0, SIGKILL);
	RUN("for w in web 192.0.2.1O 192.0.2.256 fd00:1 fd00::g web@shop; do ctl vip show $w 2>/dev/null; echo $?; done | "
	    "xargs",
	    0, "2 2 2 2 2 3\n");
	RUN("mkdir ananta && printf '{\"managers\": [\"%s\"]}' ${ANANTA_MANAGERS%,} > ananta/context.json", 0, "");
	RUN(IN_CONTEXT "ctl vip show web", 3, "while looking it up");
	RUN(IN_CONTEXT "ctl vip show 192.0.2.1O", 2, "is not an IP address");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_transaction_in_parts_allocates_all_or_nothing)
{
	begin(1);
	RUN("for n in $(seq 4200); do doc v$n '' 2001:db8:1::$n; done > many.yaml; "
	    "for n in a b c d; do doc $n; done | ctl apply -f many.yaml -f -",
	    1, "no free IPv4");
	RUN("ctl apply -f many.yaml | tail -2 && ctl apply -f many.yaml --prune", 0, "2001:db8:f::1068 created",
	    "4200 changed", "4200 unchanged");
	cluster_end(&cluster);
}
END_TEST

#define FIRST_OF(name) "$(ctl vip history " name " | awk 'END { print $1 }')"

START_TEST(a_rollback_restores_the_name)
{
	begin(1);
	RUN("put a && ctl vip set a name=b --take-over", 0, "name: a -> b");
	ck_assert_ptr_null(strstr(ctl_output, "leaves pool"));
	RUN("put a && ctl vip rollback b --to " FIRST_OF("b"), 1, "\"a\" has the address 192.0.2.2");
	RUN("ctl vip delete a && ctl vip rollback b --dry-run --to " FIRST_OF("b"), 4, "name: b -> a");
	RUN("ctl vip rollback b --to " FIRST_OF("b") " && ctl vip show a", 0, "192.0.2.1 rolled back");
	ck_assert_ptr_null(strstr(ctl_output, "leaves pool"));
	cluster_end(&cluster);
}
END_TEST

START_TEST(the_history_shows_drains_and_a_rollback_names_those_that_it_leaves)
{
#define DRAINS(name) "ctl vip history " name " | grep -o '[un]*drain 10.*' | paste -sd, | sed 's/.*/<&>/'"
	begin(1);
	cluster_must(&cluster, "dip 10.1.1.12 host1 vm2 if2 02:00:00:00:00:02");
	RUN("put a && put b && ctl vip add-backend a 10.1.1.12 && ctl vip add-backend b 10.1.1.12", 0, "added");
	RUN("ctl dip drain 10.1.1.12 && ctl dip undrain 10.1.1.12 && ctl dip drain 10.1.1.11 --vip a", 0, "drained");
	RUN(DRAINS("a"), 0, "<drain 10.1.1.11,undrain 10.1.1.12,drain 10.1.1.12>");
	RUN(DRAINS("b"), 0, "<undrain 10.1.1.12,drain 10.1.1.12>");
	RUN("ctl vip rollback a --dry-run --to " FIRST_OF("a"), 4, "warning: backend 10.1.1.11 keeps its drain");
	RUN("ctl vip rollback a --to " FIRST_OF("a"), 0, "warning: backend 10.1.1.11 keeps its drain");
	RUN("ctl vip rollback b --to " FIRST_OF("b"), 0, "rolled back");
	ck_assert_ptr_null(strstr(ctl_output, "keeps its drain"));
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cluster pools", a_name_gets_an_address_and_keeps_it, commands_take_names_and_say_what_is_wrong,
           each_owner_prunes_and_replaces_only_its_own, a_tenant_sees_and_uses_only_its_pools,
           concurrent_clients_a_new_leader_and_a_backup_agree_on_addresses,
           a_leader_that_dies_among_commands_loses_and_doubles_no_address, nodes_get_no_names_owners_or_labels,
           each_node_gets_the_advertisements_that_apply_to_it,
           advertisements_are_kept_shown_and_refused_with_their_cause,
           a_word_that_is_no_address_keeps_its_exit_code_without_managers,
           a_transaction_in_parts_allocates_all_or_nothing, a_rollback_restores_the_name,
           the_history_shows_drains_and_a_rollback_names_those_that_it_leaves)
