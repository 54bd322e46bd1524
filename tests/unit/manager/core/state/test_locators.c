// Which locator a member gets, when another one may have it, and how running members change over.
#include "common/packet/parse.h"
#include "manager/core/state/locator_plan.h"
#include "manager/core/state/locator_rules.h"
#include "tests/unit/manager/authors.h"
#include "tests/unit/manager/core/networks/network_changes.h"
#include "tests/unit/manager/core/trust/grants.h"

#define OPERATOR "operator/alice"

static struct locator_plan plan;
static struct held_versions away; // one host that is away; all other nodes are up to date
static const char *away_host; // NULL: it is a mux
static uint64_t host_version;
static uint64_t mux_version;

static void put_host(const char *name, const char *addr, const char *prefixes)
{
	struct change c = put_routing_host(name, addr);
	c.node.n_prefixes = read_prefixes(prefixes, c.node.prefixes);
	ALLOWED(put("", c));
}

static int set_locators(bool is_on)
{
	struct change c = put_prefixes("198.18.0.0/15");
	c.settings.has_locators = is_on;
	return put(OPERATOR, c);
}

static void begin(const char *prefixes, bool is_on)
{
	plan = (struct locator_plan){ 0 };
	away = (struct held_versions){ UINT64_MAX, UINT64_MAX };
	away_host = nullptr;
	host_version = mux_version = UINT64_MAX;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(say("", "schema 16 ; cluster 7"));
	put_host("host1", "10.9.0.21", prefixes);
	put_host("host2", "10.9.0.22", "10.1.2.0/24");
	ALLOWED(set_locators(is_on));
	ALLOWED(put(OPERATOR, put_network("shop", "prod", "10.0.0.0/19")));
	ALLOWED(put(OPERATOR, put_network("bank", "prod", "10.0.0.0/24")));
}

static int take(enum move_step step, const char *tenant, const char *vm, const char *host)
{
	return put(OPERATOR, request_member(step, tenant, "prod", vm, host));
}

static const struct dip_info *find_vm(const char *vm)
{
	for (uint32_t i = 0; i < state.store.dips.n; i++)
		if (strcmp(store_dip(&state.store, i)->vm, vm) == 0)
			return store_dip(&state.store, i);
	ck_abort_msg("%s does not run", vm);
	return NULL;
}

static const char *text_of(const struct ip_addr *addr)
{
	static char text[IP_ADDR_TEXT_BYTES];
	return ip_addr_is_unspecified(addr) ? "none" : ip_addr_format(addr, text);
}

// Returns the locator that the VM gets on host1.
static const char *start(const char *tenant, const char *vm)
{
	ALLOWED(take(MOVE_START, tenant, vm, "host1"));
	return text_of(&find_vm(vm)->locator);
}

static uint64_t find_host_version(const char *host, const void *user)
{
	return host_version;
}

static void pass_seconds(int n)
{
	for (int i = 0; i < n; i++) {
		const struct locator_acks acks = { find_host_version, NULL, mux_version, &away, 1, &away_host };
		struct state_command command = { 0 };
		ck_assert_int_eq(locator_plan_next(&plan, &state.store, &state.index, &acks, &command.changes), 0);
		ALLOWED(apply("", &command));
	}
}

static enum locator_stage stage_after(int n_seconds)
{
	pass_seconds(n_seconds);
	return find_vm("web")->locator_stage;
}

START_TEST(locators_and_plain_dips_share_a_prefix_from_opposite_ends)
{
	begin("10.1.1.0/24", true);
	ALLOWED(put(OPERATOR, test_put_dip("10.1.1.253", "host1", "plain")));
	ck_assert_str_eq(start("shop", "web"), "10.1.1.254");
	ck_assert_str_eq(start("shop", "db"), "10.1.1.252");
	ck_assert(!dip_info_needs_route(find_vm("web")));
	REFUSED(put(OPERATOR, test_put_dip("10.1.1.254", "host1", "second")), ERR_CONFLICT, "locator");
	ALLOWED(take(MOVE_STOP, "shop", "web", "host1"));
	REFUSED(put(OPERATOR, test_put_dip("10.1.1.254", "host1", "second")), ERR_CONFLICT, "was a member's locator");
	pass_seconds(3);
	ALLOWED(put(OPERATOR, test_put_dip("10.1.1.254", "host1", "second")));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_member_keeps_its_route_on_a_host_without_a_prefix_of_its_family)
{
	begin("2001:db8:1::/64", true);
	ck_assert_str_eq(start("shop", "web"), "none");
	ck_assert(dip_info_needs_route(find_vm("web")));
	pass_seconds(3);
	ck_assert_uint_eq(plan.n_routed, 1);
	put_host("host1", "10.9.0.21", "2001:db8:1::/64 10.1.1.0/24");
	ck_assert_int_eq(stage_after(12), LOCATOR_ALONE);
	ck_assert_uint_eq(plan.n_routed, 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_freed_locator_waits_for_a_host_that_is_away_but_only_within_its_network)
{
	begin("10.1.1.0/30", true);
	ck_assert_str_eq(start("shop", "web"), "10.1.1.2");
	ck_assert_str_eq(start("shop", "db"), "10.1.1.1");
	REFUSED(take(MOVE_START, "shop", "cache", "host1"), ERR_LIMIT, "no free IPv4 address for a locator; add a prefix");
	away = (struct held_versions){ 0, state.store.version };
	ALLOWED(take(MOVE_STOP, "shop", "db", "host1"));
	ALLOWED(take(MOVE_STOP, "shop", "web", "host1"));
	pass_seconds(5);
	replace_by_snapshot(&state);
	REFUSED(take(MOVE_START, "shop", "cache", "host1"), ERR_LIMIT, "and 2 wait for all hosts and muxes");
	ck_assert_str_eq(start("bank", "teller"), "10.1.1.1"); // it has been free longest
	ck_assert_str_eq(start("shop", "web"), "10.1.1.2");
	ALLOWED(take(MOVE_STOP, "bank", "teller", "host1"));
	REFUSED(take(MOVE_START, "shop", "cache", "host1"), ERR_LIMIT, "and 1 wait");
	away = (struct held_versions){ UINT64_MAX, UINT64_MAX };
	pass_seconds(3);
	ck_assert_str_eq(start("shop", "cache"), "10.1.1.1");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_full_host_takes_members_again_once_it_has_another_prefix)
{
	begin("10.1.1.0/30", true);
	(void)start("shop", "web");
	(void)start("shop", "db");
	REFUSED(take(MOVE_START, "shop", "cache", "host1"), ERR_LIMIT, "anantactl host prefix add");
	struct change c = { .key = object_key_of_name(OBJECT_HOST, "host1"),
		                .node = *store_lookup_host(&state.store, "host1") };
	c.node.n_added_prefixes = read_prefixes("10.1.7.0/24", c.node.added_prefixes);
	ALLOWED(put(OPERATOR, c));
	ck_assert_str_eq(start("shop", "cache"), "10.1.7.254");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_move_needs_a_locator_on_its_target_and_keeps_the_old_one)
{
	begin("10.1.1.0/24", true);
	(void)start("shop", "web");
	(void)start("shop", "db");
	put_host("host3", "10.9.0.23", "10.1.3.0/30");
	ALLOWED(take(MOVE_START, "shop", "cache", "host3"));
	ALLOWED(take(MOVE_PREPARE, "shop", "web", "host3"));
	REFUSED(take(MOVE_PREPARE, "shop", "db", "host3"), ERR_LIMIT, "\"host3\" has no free IPv4 address");
	ck_assert_str_eq(text_of(&find_vm("web")->locator), "10.1.1.254");
	ALLOWED(take(MOVE_STOP, "shop", "web", "host1"));
	ck_assert_str_eq(text_of(&find_vm("web")->locator), "10.1.3.1");
	ck_assert_str_eq(text_of(&find_vm("web")->move.other_locator), "10.1.1.254");
	ck_assert(!dip_info_needs_route(find_vm("web")));
	ck_assert_str_eq(start("bank", "teller"), "10.1.1.252");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(each_stage_of_a_change_over_waits_for_the_nodes_that_must_know_the_last_one)
{
	begin("10.1.1.0/24", false);
	ck_assert_str_eq(start("shop", "web"), "none");
	ALLOWED(set_locators(true));
	host_version = mux_version = state.store.version;
	ck_assert_int_eq(stage_after(9), LOCATOR_ACCEPTED);
	host_version = state.store.version;
	ck_assert_int_eq(stage_after(9), LOCATOR_PUBLISHED);
	mux_version = state.store.version;
	ck_assert_int_eq(stage_after(9), LOCATOR_ALONE);

	away = (struct held_versions){ 0, state.store.version };
	ALLOWED(set_locators(false));
	ck_assert_int_eq(stage_after(9), LOCATOR_PUBLISHED);
	host_version = state.store.version;
	ck_assert_int_eq(stage_after(9), LOCATOR_ACCEPTED);
	away = (struct held_versions){ UINT64_MAX, UINT64_MAX };
	ck_assert_int_eq(stage_after(9), LOCATOR_NONE);
	ck_assert(!locator_plan_is_needed(&state.store, &state.index));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_stage_leaves_time_for_routes_even_if_all_nodes_answer_at_once)
{
	begin("10.1.1.0/24", false);
	(void)start("shop", "web");
	ALLOWED(set_locators(true));
	ck_assert_int_eq(stage_after(1), LOCATOR_ACCEPTED);
	ck_assert_int_eq(stage_after(LOCATOR_PAUSE_CALLS), LOCATOR_ACCEPTED);
	ck_assert_int_eq(stage_after(1), LOCATOR_PUBLISHED);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(nobody_but_the_managers_chooses_a_locator_or_its_stage)
{
	begin("10.1.1.0/24", true);
	struct change c = request_member(MOVE_START, "shop", "prod", "web", "host1");
	c.dip.locator = test_addr("10.1.2.7");
	c.dip.locator_stage = LOCATOR_ALONE;
	c.dip.located_version = c.dip.stage_version = 1;
	ALLOWED(put(OPERATOR, c));
	ck_assert_str_eq(text_of(&find_vm("web")->locator), "10.1.1.254");
	c = (struct change){ .key = object_key_of(OBJECT_DIP, find_vm("web")), .dip = *find_vm("web") };
	c.dip.move.step = MOVE_LOCATE;
	DENIED(put(OPERATOR, c), "only the managers");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_prefix_gives_at_most_4096_locators)
{
	char vm[NAME_BYTES];
	begin("10.1.0.0/16", true);
	struct quota quota = { .tenant = "shop", .max_networks = 10, .max_addresses = 100000 };
	ALLOWED(put(OPERATOR, (struct change){ .key = object_key_of(OBJECT_QUOTA, &quota), .quota = quota }));
	// Addresses that a VIP lists are no locators, and cost much less than so many VMs.
	for (uint32_t first = 1; first < LOCATOR_SEARCH_MAX; first += 1024) {
		ck_assert(text_format(vm, sizeof vm, "203.0.113.%u", 1 + first / 1024));
		struct vip_config *vip = test_empty_vip(vm);
		struct endpoint *e = test_add_endpoint(vip, IP_PROTO_TCP, 80, 0, "10.1.0.1", 80);
		e->dips = memory_resize(e->dips, 1024, sizeof *e->dips);
		e->n_dips = 0;
		for (uint32_t i = first; i < first + 1024 && i < LOCATOR_SEARCH_MAX; i++)
			e->dips[e->n_dips++] =
				(struct endpoint_dip){ .dip = ip_addr_from_v4(be32_from(0x0a01ffff - i)), .port = 80, .weight = 1 };
		ALLOWED(put(OPERATOR, test_put_valid_vip(vip)));
	}
	ck_assert_str_eq(start("shop", "web"), "10.1.239.255");
	REFUSED(take(MOVE_START, "shop", "db", "host1"), ERR_LIMIT, "no free IPv4 address");
	cluster_state_fini(&state);
}
END_TEST

static void begin_with_guarantees(const char *prefixes)
{
	begin(prefixes, true);
	ALLOWED(say("", "schema 17"));
}

// Shares the address that lies `offset` above that of the first VM.
static int share(uint32_t offset, const char *first, const char *second)
{
	struct change c = {
		.dip.sharing = { .step = SHARING_SET, .n_sharers = 2, .sharers = { find_vm(first)->dip, find_vm(second)->dip } }
	};
	c.dip.dip = ip_addr_from_v4(be32_from(be32_to(ip_addr_to_v4(&find_vm(first)->dip)) + offset));
	c.key = object_key_of(OBJECT_DIP, &c.dip);
	return put(OPERATOR, c);
}

// Lets the VM claim all addresses that it shares, each of which must get a locator.
static void fail_over(const char *vm)
{
	const struct dip_info sharer = *find_vm(vm);
	for (uint32_t i = 0; i < state.store.dips.n; i++) {
		struct change c = { .dip = { .dip = store_dip(&state.store, i)->dip,
			                         .sharing = { .step = SHARING_ANNOUNCED, .holder = sharer.dip } } };
		c.key = object_key_of(OBJECT_DIP, &c.dip);
		memcpy(c.dip.host, sharer.host, sizeof c.dip.host);
		if (!dip_sharing_has(&store_dip(&state.store, i)->sharing, &sharer.dip))
			continue;
		ALLOWED(put("", c));
		ck_assert_str_eq(store_dip(&state.store, i)->host, sharer.host);
		ck_assert(!dip_info_needs_route(store_dip(&state.store, i)));
	}
}

static uint32_t share_all(const char *first, const char *second)
{
	uint32_t n = 0;
	while (share(100 + n, first, second) == 0)
		n++;
	return n;
}

static uint32_t start_all(const char *tenant)
{
	static uint32_t number;
	char vm[NAME_BYTES];
	uint32_t n = 0;
	while (text_format(vm, sizeof vm, "vm%u", number++) && take(MOVE_START, tenant, vm, "host1") == 0)
		n++;
	return n;
}

START_TEST(a_shared_address_is_refused_when_it_is_created_and_never_at_its_failover)
{
	begin_with_guarantees("10.1.1.0/26");
	ALLOWED(take(MOVE_START, "bank", "b2", "host2"));
	ALLOWED(take(MOVE_START, "shop", "s2", "host2"));
	(void)start("bank", "b1");
	(void)start("shop", "s1");
	ck_assert_uint_eq(share_all("b2", "b1"), 14);
	ck_assert(strstr(err.text, "host prefix add") != nullptr);
	ck_assert_uint_eq(share_all("s2", "s1"), 1);
	ck_assert_uint_eq(start_all("bank"), 62 - 2 - 15);
	ck_assert(strstr(err.text, "for the failover of shared addresses") != nullptr);
	REFUSED(put(OPERATOR, test_put_dip("10.1.1.1", "host1", "plain")), ERR_LIMIT, "for the failover");
	for (int i = 0; i < 3; i++) { // no rest ends meanwhile
		fail_over("b1");
		fail_over("s1");
		fail_over("b2");
		fail_over("s2");
		ck_assert_uint_eq(start_all("shop"), 0);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_single_tenant_shares_addresses_until_the_prefix_is_full)
{
	begin_with_guarantees("10.1.1.0/28");
	ALLOWED(put(OPERATOR, delete_network("bank", "prod")));
	ALLOWED(take(MOVE_START, "shop", "s2", "host2"));
	(void)start("shop", "s1");
	ck_assert_uint_eq(share_all("s2", "s1"), 13);
	fail_over("s1");
	put_host("host3", "10.9.0.23", "10.1.3.0/29");
	REFUSED(take(MOVE_PREPARE, "shop", "s2", "host3"), ERR_LIMIT, "for the failover");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_host_that_is_away_holds_up_only_the_networks_that_it_had)
{
	begin_with_guarantees("10.1.1.0/30");
	ALLOWED(take(MOVE_START, "bank", "vault", "host2"));
	(void)start("bank", "teller");
	(void)start("shop", "web");
	away = (struct held_versions){ 0, state.store.version };
	away_host = "host2";
	struct change gone = { .key = object_key_of(OBJECT_DIP, find_vm("vault")), .is_delete = true };
	ALLOWED(put(OPERATOR, gone)); // it may still run there
	ALLOWED(take(MOVE_STOP, "bank", "teller", "host1"));
	ALLOWED(take(MOVE_STOP, "shop", "web", "host1"));
	pass_seconds(3);
	ck_assert_str_eq(start("shop", "a"), "10.1.1.1");
	ck_assert_str_eq(start("shop", "b"), "10.1.1.2");
	ALLOWED(take(MOVE_STOP, "shop", "b", "host1"));
	pass_seconds(6);
	REFUSED(take(MOVE_START, "bank", "clerk", "host1"), ERR_LIMIT, "and 1 wait");
	ck_assert_str_eq(start("shop", "c"), "10.1.1.2");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(networks_prefixes_keeps_a_share_for_each_tenant)
{
	begin_with_guarantees("10.1.1.0/24");
	ALLOWED(put(OPERATOR, delete_network("bank", "prod")));
	struct change host = put_routing_host("host3", "10.9.0.23");
	host.node.addr6 = test_addr("2001:db8::23"); // IPv6 subnets need a host of their family
	ALLOWED(put(OPERATOR, host));
	struct change c = put_prefixes("198.18.0.0/15 fd00:a::/62");
	ALLOWED(put(OPERATOR, c));
	ALLOWED(put(OPERATOR, grant_of("tenant/blog", "blog", nullptr, nullptr, GRANT_NETWORKS)));
	ALLOWED(put("tenant/blog", put_network("blog", "a", "fd01::/64 fd02::/64 fd03::/64")));
	REFUSED(put("tenant/blog", put_network("blog", "b", "fd01::/64")), ERR_LIMIT, "tenant set --max-networks");
	ALLOWED(put("tenant/blog", put_network("blog", "b", "10.0.0.0/24")));
	const struct quota quota = { .tenant = "blog", .max_networks = 3 };
	ALLOWED(put(OPERATOR, (struct change){ .key = object_key_of(OBJECT_QUOTA, &quota), .quota = quota }));
	ALLOWED(put("tenant/blog", put_network("blog", "c", "fd01::/64")));
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("locators", a_shared_address_is_refused_when_it_is_created_and_never_at_its_failover,
           a_single_tenant_shares_addresses_until_the_prefix_is_full,
           a_host_that_is_away_holds_up_only_the_networks_that_it_had, networks_prefixes_keeps_a_share_for_each_tenant,
           locators_and_plain_dips_share_a_prefix_from_opposite_ends,
           a_member_keeps_its_route_on_a_host_without_a_prefix_of_its_family,
           a_freed_locator_waits_for_a_host_that_is_away_but_only_within_its_network,
           a_full_host_takes_members_again_once_it_has_another_prefix,
           a_move_needs_a_locator_on_its_target_and_keeps_the_old_one,
           each_stage_of_a_change_over_waits_for_the_nodes_that_must_know_the_last_one,
           a_stage_leaves_time_for_routes_even_if_all_nodes_answer_at_once,
           nobody_but_the_managers_chooses_a_locator_or_its_stage, a_prefix_gives_at_most_4096_locators)
