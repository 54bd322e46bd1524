// Machines that are a mux, a host and their own DIP at one address, with ownership enforced.
#include "common/model/objects/covered.h"
#include "common/model/objects/machine.h"
#include "manager/core/machines/lost_server.h"
#include "manager/core/state/manager_addresses.h"
#include "tests/support/vip_builder.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/authors.h"
#include "tests/unit/manager/grants.h"

#define MAC " 02:00:00:00:00:01"
#define OPERATOR "operator/alice"
#define SHOP "tenant/shop"
#define A "10.1.0.1"
#define A6 "2001:db8::1"
#define WEB "vip 203.0.113.10 shop web tcp 80 "

static int share(const char *author, const char *text)
{
	struct state_command command = command_of(0, text);
	command.changes.items[0].node.is_shared = true;
	return apply(author, &command);
}

static const char *machine_at(const char *text)
{
	const struct ip_addr addr = addr_of(text);
	const struct node_info *host = store_lookup_machine(&state.store, &addr);
	return host != NULL ? host->name : "";
}

static bool serves(const char *text)
{
	const struct ip_addr vip = addr_of("203.0.113.10");
	const struct ip_addr dip = addr_of(text);
	return store_lookup_member(&state.store, &vip, &dip) != NULL;
}

static void begin_at(const char *cluster)
{
	now_ms = TEST_TIME_MS;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, cluster);
	state.store.cluster.began_owned = true;
	ALLOWED(put(OPERATOR, test_put_grant(SHOP, "shop", GRANT_ALL_VERBS)));
	ALLOWED(share("agent/s1", "host s1 " A " " A6));
}

static void begin(void)
{
	begin_at("schema 9 ; cluster 7");
}

START_TEST(one_address_serves_a_manager_a_mux_a_host_and_its_dip)
{
	begin();
	ALLOWED(share("mux/s1", "mux s1 " A " " A6));
	ALLOWED(share("mux/s2", "mux s2 10.1.0.2"));
	ALLOWED(share("agent/s2", "host s2 10.1.0.2"));
	struct change_list manager = changes_of("manager 2 " A ":7400 " A ":7401");
	ALLOWED(manager_addresses_check(&state.store, &manager.items[0], &err));
	change_list_fini(&manager);
	replace_by_snapshot(&state);
	ck_assert_str_eq(machine_at(A), "s1");
	ck_assert_str_eq(machine_at(A6), "s1");
	const uint64_t version = state.store.version;
	ALLOWED(share("agent/s1", "host s1 " A " " A6));
	ck_assert_uint_eq(state.store.version, version);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(nobody_else_gets_the_address)
{
	begin();
	REFUSED(share("mux/s2", "mux s2 " A), ERR_CONFLICT, "address of host \"s1\"");
	REFUSED(say("mux/s1", "mux s1 " A), ERR_CONFLICT, "address of host \"s1\"");
	REFUSED(share("agent/s2", "host s2 10.1.0.2 " A6), ERR_CONFLICT, "address of host \"s1\"");
	REFUSED(say(OPERATOR, "vip " A " shop web tcp 80 10.1.1.11:80"), ERR_CONFLICT, "address of host \"s1\"");
	REFUSED(say(OPERATOR, "dip 10.1.1.11 s1 vm1 if1" MAC " via=" A6), ERR_CONFLICT, "address of host \"s1\"");
	ALLOWED(say(OPERATOR, "dip 10.1.1.11 s1 vm1 if1" MAC));
	REFUSED(share("agent/s2", "host s2 10.1.1.11"), ERR_CONFLICT, "DIP of VM");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_new_host_does_not_take_a_backend_that_is_meant_for_another)
{
	begin();
	ALLOWED(say(OPERATOR, WEB "10.1.1.11:80 10.2.0.3:80"));
	ALLOWED(put(OPERATOR, test_put_grant("agent/s1", "shop", 0)));
	DENIED(share("agent/s2", "host s2 10.1.1.11"), "host set s2 --prefixes");
	ck_assert_ptr_null(store_lookup_host(&state.store, "s2"));
	ALLOWED(share("agent/s3", "host s3 10.2.0.3"));
	ALLOWED(put(OPERATOR, test_put_grant("agent/s2", "shop", 0)));
	ALLOWED(share("agent/s2", "host s2 10.1.1.11"));
	ck_assert(serves("10.1.1.11") && serves("10.2.0.3"));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_dips_follow_the_host_and_nothing_else)
{
	begin();
	ALLOWED(say(OPERATOR, WEB A ":80 ; host host2 10.0.0.2"));
	const struct dip_info dip = *store_dip(&state.store, 0);
	REFUSED(say(OPERATOR, "-dip " A), ERR_CONFLICT, "stays with it");
	REFUSED(say("agent/s1", "dip " A " s1 s1 if1" MAC), ERR_CONFLICT, "stays with it");
	REFUSED(put(OPERATOR, change_of_step(&dip, "s1", MOVE_STOP)), ERR_CONFLICT, "stays with it");
	REFUSED(put(OPERATOR, change_of_step(&dip, "host2", MOVE_PREPARE)), ERR_CONFLICT, "stays with it");
	REFUSED(say(OPERATOR, "dip 10.1.1.11 s1 s1 ananta-self" MAC), ERR_CONFLICT, "reserved");
	DENIED(share("agent/s1", "host s1 10.1.0.9"), "host set s1 --address");
	ALLOWED(share(OPERATOR, "host s1 10.1.0.9"));
	ck_assert_uint_eq(state.store.dips.n, 1);
	ck_assert_str_eq(machine_at("10.1.0.9"), "s1");
	ALLOWED(say(OPERATOR, "dip 10.1.1.11 s1 vm1 if1" MAC));
	REFUSED(say(OPERATOR, "-host s1"), ERR_CONFLICT, "10.1.1.11");
	ALLOWED(say(OPERATOR, "-dip 10.1.1.11 ; -host s1"));
	ck_assert_uint_eq(state.store.dips.n, 0);
	ALLOWED(share("agent/s2", "host s2 " A));
	ck_assert(serves(A));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(only_an_operator_gives_a_machine_to_a_tenant)
{
	begin();
	DENIED(say(SHOP, WEB A ":22"), "is not granted");
	DENIED(say(SHOP, WEB "10.1.1.11:80 , snat " A), "is not granted");
	DENIED(put(SHOP, test_put_policy(A, "shop", "")), "is not granted");
	DENIED(put("placer/nova", test_put_policy(A, "shop", "")), "is not granted");
	ALLOWED(say(SHOP, WEB "10.1.0.2:22"));
	ALLOWED(share("agent/s2", "host s2 10.1.0.2"));
	ck_assert(!serves("10.1.0.2"));
	ALLOWED(put(OPERATOR, test_put_policy("10.1.0.2", "shop", "")));
	ALLOWED(say(SHOP, WEB "10.1.0.2:8080"));
	ck_assert(serves("10.1.0.2"));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_machine_gets_neither_snat_nor_a_whole_vip)
{
	begin();
	struct vip_config *whole = test_empty_vip("203.0.113.50");
	whole->vm.dip = addr_of(A);
	REFUSED(put(OPERATOR, test_put_valid_vip(whole)), ERR_CONFLICT, "vm.dip: " A " is a server's");
	REFUSED(say(OPERATOR, WEB A ":80 , snat " A), ERR_CONFLICT, "snat.dips: " A " is a server's");
	struct change host = { .key = object_key_of_name(OBJECT_HOST, "s1"), .node = *store_host(&state.store, 0) };
	host.node.outside.addrs[0] = addr_of("198.51.100.1");
	ALLOWED(put(OPERATOR, host));
	ck_assert_uint_eq(store_lookup_dip(&state.store, &host.node.addr)->outside_slot, 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_quota_of_a_host_counts_only_its_vms)
{
	begin();
	struct change grant = test_put_grant("agent/s1", "shop", 0);
	grant.grant->max_dips = 1;
	ALLOWED(put(OPERATOR, grant));
	ALLOWED(say("agent/s1", "dip 10.1.1.11 s1 vm1 if1" MAC));
	REFUSED(say("agent/s1", "dip 10.1.1.12 s1 vm2 if2" MAC), ERR_LIMIT, "quota is 1");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(agents_hear_of_a_shared_host_inside_the_prefixes)
{
	struct cluster_settings settings = { .n_host_prefixes = 1,
		                                 .host_prefixes = { { .addr = addr_of("10.1.0.0"), .bits = 24 } } };
	ck_assert(settings_cover_host(&settings, &(struct node_info){ .addr = addr_of(A) }));
	ck_assert(!settings_cover_host(&settings, &(struct node_info){ .addr = addr_of(A), .is_shared = true }));
}
END_TEST

START_TEST(an_earlier_schema_ignores_that_a_host_is_shared)
{
	begin_at("schema 8 ; cluster 7");
	ck_assert_uint_eq(state.store.dips.n, 0);
	REFUSED(share("mux/s1", "mux s1 " A), ERR_CONFLICT, "address of host \"s1\"");
	cluster_state_fini(&state);
}
END_TEST

static void change_at_random(unsigned *seed)
{
	char text[128];
	const char *kind = rand_r(seed) % 3 == 0 ? "mux" : "host";
	const int node = rand_r(seed) % 3;
	const int addr = 1 + rand_r(seed) % 6;
	const int step = rand_r(seed) % 8;
	if (step == 0)
		(void)text_format(text, sizeof text, "-%s s%d", kind, node);
	else if (step == 1)
		(void)text_format(text, sizeof text, "-dip 10.1.0.%d", addr);
	else if (step == 2)
		(void)text_format(text, sizeof text, "dip 10.1.0.%d s%d vm1 if1" MAC, addr, node);
	else // the last kind of step fails at its end, and is rolled back
		(void)text_format(text, sizeof text, "%s s%d 10.1.0.%d%s%s", kind, node, addr, step % 2 == 1 ? " " A6 : "",
		                  step == 7 ? " ; -mux none" : "");
	(void)(step > 3 ? share : say)(OPERATOR, text);
}

// Returns the number of machines' DIPs.
static uint32_t expect_one_holder_of_each_address(const struct store *s)
{
	uint32_t n_wanted = 0;
	uint32_t n = 0;
	for (uint32_t i = 0; i < s->hosts.n; i++) {
		const struct node_info *host = store_host(s, i);
		n_wanted += host->is_shared ? 1 + !ip_addr_is_unspecified(&host->addr6) : 0;
		ck_assert(host->is_shared ? store_lookup_machine(s, &host->addr) == host
		                          : store_lookup_dip(s, &host->addr) == NULL);
		for (uint32_t k = 0; k < s->muxes.n; k++) {
			const struct node_info *mux = store_mux(s, k);
			if (ip_addr_equal(&mux->addr, &host->addr))
				ck_assert(mux->is_shared && host->is_shared && strcmp(mux->name, host->name) == 0);
		}
	}
	for (uint32_t i = 0; i < s->dips.n; i++)
		n += dip_info_is_machine(store_dip(s, i));
	ck_assert_uint_eq(n, n_wanted);
	return n;
}

START_TEST(after_any_commands_the_machines_dips_are_the_addresses_of_the_shared_hosts)
{
	unsigned seed = test_seed();
	uint32_t n_seen = 0;
	begin();
	for (int i = 0; i < 5000; i++) {
		change_at_random(&seed);
		n_seen += expect_one_holder_of_each_address(&state.store);
	}
	ck_assert_uint_gt(n_seen, 1000);
	cluster_state_fini(&state);
}
END_TEST

// The VIP of a family lists the old address, the new one, both or neither: a bit for each.
static void list_servers(bool is_ip6, unsigned bits)
{
	char text[200];
	const char *old = is_ip6 ? " [" A6 "]:81" : " " A ":81";
	const char *new = is_ip6 ? " [2001:db8::2]:82" : " 10.1.0.2:82";
	(void)text_format(text, sizeof text, "%s%s%s",
	                  is_ip6 ? "vip 2001:db8:f::10 shop web tcp 80 [2001:db8::9]:80" : WEB "10.1.0.9:80",
	                  (bits & 1) != 0 ? old : "", (bits & 2) != 0 ? new : "");
	must_apply(&state, text);
}

static uint16_t port_of(const char *vip, const struct ip_addr *dip)
{
	const struct ip_addr addr = addr_of(vip);
	const struct endpoint_dip *found = endpoint_lookup_dip(store_lookup_vip(&state.store, &addr)->endpoints, dip);
	return found != NULL ? found->port : 0;
}

START_TEST(a_successor_gets_the_place_of_each_old_address_whose_family_it_has)
{
	static const char *const vips[] = { "203.0.113.10", "2001:db8:f::10" };
	static const uint16_t ports[] = { 0, 81, 82, 82 }; // of the new address afterwards, for each value of the bits
	for (unsigned row = 0; row < 32; row++) {
		const unsigned bits[] = { row & 3, row >> 2 & 3 };
		const bool has_ip6 = row >= 16;
		const struct ip_addr both[2] = { addr_of("10.1.0.2"), addr_of("2001:db8::2") };
		const struct ip_addr new[2] = { both[0], addr_of(has_ip6 ? "2001:db8::2" : "::") };
		struct lost_server lost;
		struct state_command removal = { 0 };
		struct state_command move = { 0 };
		begin();
		list_servers(false, bits[0]);
		list_servers(true, bits[1]);
		ck_assert(lost_server_find(&state.store, A6, &lost) && lost.has_host && !lost.has_mux);
		ALLOWED(lost_server_move_dips(&state.store, lost.addrs, new, &move.changes));
		ck_assert_msg(move.changes.n == 0, "an attached address must stay");
		ALLOWED(lost_server_remove(&lost, &removal.changes));
		ALLOWED(apply(OPERATOR, &removal));
		ALLOWED(lost_server_move_dips(&state.store, lost.addrs, new, &move.changes));
		ALLOWED(apply(OPERATOR, &move));
		for (int i = 0; i < 2; i++) {
			const bool moves = i == 0 || has_ip6;
			ck_assert_uint_eq(port_of(vips[i], &both[i]), ports[moves ? bits[i] : bits[i] & 2]);
			ck_assert_uint_eq(port_of(vips[i], &lost.addrs[i]), ports[moves ? 0 : bits[i] & 1]);
		}
		cluster_state_fini(&state);
	}
}
END_TEST

#define NAME_OF_58 "a123456789b123456789c123456789d123456789e123456789f1234567"

START_TEST(servers_with_long_names_share_no_root_and_lose_that_of_earlier_releases_too)
{
	struct identity roots[SERVER_ROOT_IDENTITIES];
	struct identity lost[LOST_SERVER_IDENTITIES];
	ck_assert_uint_eq(server_root_identities(NAME_OF_58, roots), 1);
	ck_assert_str_eq(roots[0].name, "root." NAME_OF_58);
	ck_assert_uint_eq(lost_server_identities(&(struct lost_server){ NAME_OF_58 "1", .manager_id = 1 }, lost), 6);
	ck_assert_str_eq(lost[4].name,
	                 "root.a123456789b123456789c123456789d123456789e12345678-d47b6658"); // certificates hold it
	ck_assert_str_eq(lost[5].name, "root." NAME_OF_58);
	(void)server_root_identities(NAME_OF_58 "2", roots);
	for (uint32_t i = 0; i < LOST_SERVER_IDENTITIES; i++)
		ck_assert(!identity_equal(&roots[0], &lost[i]));
}
END_TEST

SUITE_MAIN("machines", servers_with_long_names_share_no_root_and_lose_that_of_earlier_releases_too,
           a_successor_gets_the_place_of_each_old_address_whose_family_it_has,
           one_address_serves_a_manager_a_mux_a_host_and_its_dip, nobody_else_gets_the_address,
           a_new_host_does_not_take_a_backend_that_is_meant_for_another, the_dips_follow_the_host_and_nothing_else,
           only_an_operator_gives_a_machine_to_a_tenant, a_machine_gets_neither_snat_nor_a_whole_vip,
           the_quota_of_a_host_counts_only_its_vms, agents_hear_of_a_shared_host_inside_the_prefixes,
           an_earlier_schema_ignores_that_a_host_is_shared,
           after_any_commands_the_machines_dips_are_the_addresses_of_the_shared_hosts)
