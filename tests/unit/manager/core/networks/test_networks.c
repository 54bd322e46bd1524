// Private networks in the managers' state. shop's network prod has the first blocks, so 10.0.0.N is 198.18.0.N.
#include "common/model/conditions/conditions.h"
#include "manager/core/distribution/distribution.h"
#include "manager/core/distribution/visibility.h"
#include "manager/core/networks/network_rules.h"
#include "manager/core/queries/query_answer.h"
#include "manager/core/state/manager_addresses.h"
#include "manager/core/state/precheck.h"
#include "manager/core/state/rules.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/authors.h"
#include "tests/unit/manager/grants.h"
#include "tests/unit/manager/core/networks/network_changes.h"

#define OPERATOR "operator/alice"
#define PREFIXES "198.18.0.0/15 fd00:a::/40"
#define PROD "10.0.0.0/24 fd12::/64"

static void begin(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(say("", "schema 13 ; cluster 7"));
	ALLOWED(put(OPERATOR, put_routing_host("host1", "10.0.0.21")));
	ALLOWED(put(OPERATOR, put_routing_host("host2", "10.0.0.22")));
	ALLOWED(put(OPERATOR, put_prefixes(PREFIXES)));
	ALLOWED(put(OPERATOR, put_network("shop", "prod", PROD)));
}

static void end(void)
{
	struct cluster_state copy;
	copy_by_snapshot(&state, &copy);
	ck_assert(snapshots_are_equal(&state, &copy));
	cluster_state_fini(&copy);
	cluster_state_fini(&state);
}

static int put_both(const char *author, struct change first, struct change second)
{
	struct state_command command = { 0 };
	ck_assert(change_list_append(&command.changes, &first) == 0 && change_list_append(&command.changes, &second) == 0);
	return apply(author, &command);
}

static struct change start_of(const char *vm, const char *host)
{
	return request_member(MOVE_START, "shop", "prod", vm, host);
}

static struct change stop_of(const char *vm, const char *host)
{
	return request_member(MOVE_STOP, "shop", "prod", vm, host);
}

static struct change with_nic(struct change request, uint8_t mac, const char *interface)
{
	memcpy(request.dip.mac, (uint8_t[]){ 2, 0, 0, 0, 0, mac }, sizeof request.dip.mac);
	ck_assert(text_copy(request.dip.interface, sizeof request.dip.interface, interface));
	return request;
}

// The private addresses that the answer to a request would have.
static const char *answer_to(const char *author, struct change request)
{
	static char text[2 * IP_ADDR_TEXT_BYTES];
	char addrs[2][IP_ADDR_TEXT_BYTES];
	struct member_address members[2];
	const struct identity who = identity_of(author);
	cluster_state_get_members(&state, &who, &request.dip, members);
	(void)text_format(text, sizeof text, "%s %s", ip_addr_format(&members[0].address, addrs[0]),
	                  ip_addr_format(&members[1].address, addrs[1]));
	return text;
}

static const char *start(struct change request)
{
	ALLOWED(put(OPERATOR, request));
	return answer_to(OPERATOR, request);
}

static const char *block_of(const char *tenant, const char *name, uint32_t i)
{
	static char text[IP_PREFIX_TEXT_BYTES];
	const struct ip_addr id = network_id(tenant, name);
	return ip_prefix_format(&store_lookup_network(&state.store, &id)->blocks[i], text);
}

static const char *owner_of(const char *dip)
{
	const struct ip_addr addr = test_addr(dip);
	return store_owner(&state.store, &addr);
}

static void end_rests(uint64_t version)
{
	struct state_command command = { 0 };
	ck_assert_int_eq(
		network_rules_list_rested(&state.store, &(struct held_versions){ version, UINT64_MAX }, 1, &command.changes),
		0);
	ALLOWED(apply("", &command));
}

static struct change put_quota(uint32_t max_networks, uint32_t max_addresses)
{
	return (
		struct change){ .key = object_key_of_name(OBJECT_QUOTA, "bank"),
		                .quota = { .tenant = "bank", .max_networks = max_networks, .max_addresses = max_addresses } };
}

// ---- blocks ----

START_TEST(a_subnet_gets_the_lowest_aligned_block_and_keeps_it)
{
	begin();
	ALLOWED(put(OPERATOR, put_network("bank", "prod", "10.0.0.0/23 10.1.0.0/25 10.2.0.0/25 10.3.0.0/29")));
	ck_assert_str_eq(block_of("bank", "prod", 0), "198.18.2.0/23");
	ck_assert_str_eq(block_of("bank", "prod", 1), "198.18.1.0/25");
	ck_assert_str_eq(block_of("bank", "prod", 2), "198.18.1.128/25");
	ck_assert_str_eq(block_of("bank", "prod", 3), "198.18.4.0/29");
	const uint64_t version = state.store.version;
	struct change forged = put_network("shop", "prod", PROD);
	forged.network->n_blocks = read_prefixes("198.18.2.0/24 fd00:a:0:9::/64", forged.network->blocks);
	ALLOWED(put(OPERATOR, forged));
	ck_assert_uint_eq(state.store.version, version);
	ALLOWED(put(OPERATOR, put_network("shop", "prod", "fd13::/64 fd12::/64 10.0.0.0/24")));
	ck_assert_str_eq(block_of("shop", "prod", 0), "fd00:a:0:1::/64");
	ck_assert_str_eq(block_of("shop", "prod", 1), "fd00:a::/64");
	ck_assert_str_eq(block_of("shop", "prod", 2), "198.18.0.0/24");
	REFUSED(put(OPERATOR, put_network("shop", "prod", "10.0.0.0/23")), ERR_CONFLICT,
	        "subnets[0]: the subnet 10.0.0.0/24");
	end();
}
END_TEST

START_TEST(a_network_without_room_says_what_the_operator_can_do)
{
	begin();
	ALLOWED(put(OPERATOR, put_network("bank", "big", "10.0.0.0/16")));
	REFUSED(put(OPERATOR, put_network("bank", "more", "10.1.0.0/24 10.0.0.0/16")), ERR_LIMIT,
	        "subnets[1]: networks.pre");
	ck_assert_uint_eq(state.store.networks.n, 2);
	ALLOWED(put(OPERATOR, put_network("shop", "prod", "10.0.0.0/24")));
	ALLOWED(put(OPERATOR, put_prefixes("198.18.0.0/15")));
	REFUSED(put(OPERATOR, put_network("shop", "prod", PROD)), ERR_CONFLICT, "settings set networks.prefixes");
	end();
}
END_TEST

START_TEST(a_freed_block_rests_until_its_version_is_acknowledged)
{
	begin();
	ALLOWED(put_both(OPERATOR, delete_network("shop", "prod"), put_network("bank", "a", "10.0.0.0/24")));
	const uint64_t version = state.store.version;
	ck_assert_str_eq(block_of("bank", "a", 0), "198.18.1.0/24");
	replace_by_snapshot(&state);
	end_rests(version - 1);
	ALLOWED(put(OPERATOR, put_network("bank", "b", "10.0.0.0/24")));
	ck_assert_str_eq(block_of("bank", "b", 0), "198.18.2.0/24");
	REFUSED(say(OPERATOR, "dip 198.18.0.5 host1 vm if1 02:00:00:00:00:01"), ERR_CONFLICT, "networks.prefixes");
	// A prefix that has only resting blocks may go. They still rest if it comes back.
	ALLOWED(put_both(OPERATOR, put_prefixes("198.18.0.0/15"), put_prefixes(PREFIXES)));
	ALLOWED(put(OPERATOR, put_network("bank", "d", "fd12::/64")));
	ck_assert_str_eq(block_of("bank", "d", 0), "fd00:a:0:1::/64");
	struct change early = { .key = object_key_of(OBJECT_BLOCK_REST, store_at(&state.store.block_rests, 0)),
		                    .is_delete = true };
	ck_assert_int_eq(rules_check_operators(&state, &(struct change_list){ 1, 1, &early }, 0, &err), ERR_INVALID);
	end_rests(version);
	ALLOWED(put(OPERATOR, put_network("bank", "c", "10.0.0.0/24")));
	ck_assert_str_eq(block_of("bank", "c", 0), "198.18.0.0/24");
	end();
}
END_TEST

START_TEST(a_subnet_or_network_in_use_stays)
{
	begin();
	start(with_address(start_of("db1", "host1"), "10.0.0.5"));
	ALLOWED(put(OPERATOR, stop_of("db1", "host1")));
	REFUSED(put(OPERATOR, put_network("shop", "prod", "fd12::/64")), ERR_CONFLICT,
	        "subnets: 10.0.0.0/24 is still in use by VM \"db1\", which has 10.0.0.5%prod");
	REFUSED(put(OPERATOR, delete_network("shop", "prod")), ERR_CONFLICT, "network: prod is still in use by VM");
	ALLOWED(say(OPERATOR, "-dip 198.18.0.5"));
	ALLOWED(put(OPERATOR, put_network_vip("shop", "prod", "", "203.0.113.10", false, "198.18.0.9")));
	REFUSED(put(OPERATOR, put_network("shop", "prod", "fd12::/64")), ERR_CONFLICT, "by VIP 203.0.113.10");
	REFUSED(put(OPERATOR, delete_network("shop", "prod")), ERR_CONFLICT, "by VIP 203.0.113.10");
	ALLOWED(put(OPERATOR, put_network("shop", "prod", "10.0.0.0/24")));
	ALLOWED(put_both(OPERATOR, test_delete(OBJECT_VIP, "203.0.113.10"), delete_network("shop", "prod")));
	ck_assert_uint_eq(state.store.block_rests.n, 2);
	REFUSED(put(OPERATOR, delete_network("shop", "prod")), ERR_NOT_FOUND, "network: ");
	end();
}
END_TEST

// ---- networks.prefixes ----

static struct change put_pool(const char *range)
{
	struct addr_range r;
	ck_assert_int_eq(addr_range_parse(range, &r, NULL), 0);
	const struct pool pool = { .name = "public", .n_ranges = 1, .ranges = &r };
	return (struct change){ .key = object_key_of(OBJECT_POOL, &pool),
		                    .pool = fields_clone(&pool_record, &pool, sizeof pool) };
}

static struct change change_of(const char *text)
{
	struct change_list list = changes_of(text);
	const struct change c = list.items[0];
	memory_free(list.items);
	return c;
}

// Each has an address in 100.64.0.0/16.
static struct change make_intruder(int i)
{
	static const char *const texts[] = {
		"dip 100.64.0.5 host1 vm if1 02:00:00:00:00:01",
		"dip 2001:db8::5 host1 vm if1 02:00:00:00:00:01 via=100.64.0.5",
		"vip 100.64.0.5 shop web tcp 80 10.1.1.11:80",
		"vip 203.0.113.10 shop web tcp 80 100.64.0.5:80",
		"vip 203.0.113.10 shop snat 100.64.0.5",
		"host host3 100.64.0.5",
		"mux mux1 100.64.0.5",
		"manager 4 10.0.0.14:7400 100.64.0.5:7401",
	};
	enum { N_TEXTS = sizeof texts / sizeof *texts };
	struct change c;
	switch (i - N_TEXTS) {
	case 0: return put_pool("100.63.255.250-100.65.0.5");
	case 1:
		c = put_routing_host("host1", "10.0.0.21");
		c.node.outside.addrs[0] = test_addr("100.64.0.5");
		return c;
	case 2:
		c = test_put_node(OBJECT_MUX, "mux1", "10.0.0.31");
		c.node.n_encap_sources = read_prefixes("100.64.0.0/24", c.node.encap_sources);
		return c;
	case 3:
		c = put_network("shop", "prod", PROD);
		memory_free(c.network->routes);
		c.network->routes = memory_array(c.network->n_routes = 1, sizeof *c.network->routes);
		c.network->routes[0].destination.is_set =
			read_prefixes("100.0.0.0/8", &c.network->routes[0].destination.prefix);
		c.network->routes[0].via = test_addr("10.0.0.9");
		return c;
	case 4:
		c = test_put_vip(test_empty_vip("203.0.113.10"));
		c.vip->vm.dip = test_addr("100.64.0.5");
		return c;
	default: return i < N_TEXTS ? change_of(texts[i]) : (struct change){ 0 };
	}
}

START_TEST(the_prefixes_and_other_addresses_exclude_each_other_in_either_order)
{
	int i = 0;
	for (struct change c; (c = make_intruder(i)).key.kind != 0; i++) {
		begin();
		ALLOWED(put(OPERATOR, c));
		REFUSED(put(OPERATOR, put_prefixes(PREFIXES " 100.64.0.0/16")), ERR_CONFLICT, "networks.prefixes: ");
		ALLOWED(put(OPERATOR, put_prefixes(PREFIXES " 172.20.0.0/16")));
		end();
		begin();
		REFUSED(put_both(OPERATOR, put_prefixes(PREFIXES " 100.64.0.0/16"), make_intruder(i)), ERR_CONFLICT,
		        "networks");
		ck_assert_uint_eq(err.change_idx, 1);
		ck_assert_uint_eq(state.store.settings.n_network_prefixes, 2);
		end();
	}
	ck_assert_int_eq(i, 13);
}
END_TEST

START_TEST(the_prefixes_may_grow_and_shrink_around_their_blocks)
{
	begin();
	start(start_of("db1", "host1"));
	ALLOWED(put(OPERATOR, put_network_vip("shop", "prod", "db", "0.0.0.0", true, "198.18.0.2")));
	ALLOWED(put(OPERATOR, put_prefixes("198.18.0.0/24 fd00:a::/64")));
	ALLOWED(put(OPERATOR, put_prefixes("198.16.0.0/12 fd00::/16")));
	REFUSED(put(OPERATOR, put_prefixes("198.18.0.0/25 fd00::/16")), ERR_CONFLICT, "uses 198.18.0.0/24");
	REFUSED(put(OPERATOR, (struct change){ .key.kind = OBJECT_SETTINGS, .is_delete = true }), ERR_CONFLICT, "\"prod\"");
	struct change c = put_prefixes(PREFIXES);
	c.settings.n_host_prefixes = read_prefixes("198.19.0.0/24", c.settings.host_prefixes);
	REFUSED(put(OPERATOR, c), ERR_CONFLICT, "hosts.prefixes: 198.19.0.0/24");
	end();
}
END_TEST

// ---- members ----

START_TEST(a_vm_gets_the_lowest_free_addresses_and_the_same_ones_again)
{
	begin();
	ck_assert_str_eq(start(start_of("db1", "host1")), "10.0.0.2 fd12::2");
	ck_assert_str_eq(start(with_address(start_of("db2", "host1"), "10.0.0.4")), "10.0.0.4 ::");
	ck_assert_str_eq(start(start_of("db3", "host2")), "10.0.0.3 fd12::3");
	ALLOWED(put(OPERATOR, stop_of("db1", "host1")));
	ck_assert_uint_eq(state.store.stopped.n, 2);
	ck_assert_str_eq(start(start_of("db4", "host2")), "10.0.0.5 fd12::4");
	ck_assert_str_eq(start(start_of("db1", "host2")), "10.0.0.2 fd12::2");
	const uint64_t version = state.store.version;
	ck_assert_str_eq(start(start_of("db1", "host2")), "10.0.0.2 fd12::2");
	ck_assert_uint_eq(state.store.version, version);
	REFUSED(put(OPERATOR, start_of("db1", "host1")), ERR_CONFLICT, "10.0.0.2%prod is attached on host \"host2\"");
	struct change last = stop_of("db1", "host2");
	last.dip.move.frees_address = true;
	ck_assert_str_eq(start(last), ":: ::");
	ck_assert_str_eq(owner_of("198.18.0.2"), "");
	ck_assert_str_eq(start(start_of("db5", "host2")), "10.0.0.2 fd12::2");
	ALLOWED(put(OPERATOR, put_network("bank", "prod", "10.0.0.0/24")));
	ck_assert_str_eq(start(with_nic(request_member(MOVE_START, "bank", "prod", "db5", "host2"), 1, "if9")),
	                 "10.0.0.2 ::");
	ck_assert_str_eq(owner_of("198.18.1.2"), "bank");
	end();
}
END_TEST

START_TEST(each_nic_of_a_vm_keeps_its_addresses_through_a_stop)
{
	begin();
	ck_assert_str_eq(start(with_nic(start_of("db1", "host1"), 1, "vnet0")), "10.0.0.2 fd12::2");
	ck_assert_str_eq(start(with_nic(start_of("db1", "host1"), 2, "vnet1")), "10.0.0.3 fd12::3");
	ALLOWED(put(OPERATOR, stop_of("db1", "host1")));
	ck_assert_uint_eq(state.store.dips.n, 0);
	replace_by_snapshot(&state);
	ck_assert_str_eq(start(with_nic(start_of("db1", "host2"), 2, "vnet0")), "10.0.0.3 fd12::3");
	ck_assert_str_eq(start(with_nic(start_of("db1", "host2"), 1, "vnet1")), "10.0.0.2 fd12::2");
	struct change again = start_of("db1", "host2");
	memcpy(again.dip.interface, "vnet0", sizeof "vnet0");
	const uint64_t version = state.store.version;
	ck_assert_str_eq(start(again), "10.0.0.3 fd12::3");
	ck_assert_msg(state.store.version == version, "the MAC that is known stays");
	end();
}
END_TEST

START_TEST(a_full_subnet_gives_way_to_the_next_and_a_full_network_applies_nothing)
{
	char vm[NAME_BYTES];
	begin();
	ALLOWED(put(OPERATOR, put_network("shop", "prod", "fd12::/64 10.9.0.0/29 10.1.0.0/29")));
	for (int i = 0; i < 10; i++) {
		(void)text_format(vm, sizeof vm, "vm%d", i);
		const char *answer = start(start_of(vm, "host1"));
		ck_assert_msg(strncmp(answer, i < 5 ? "10.9.0." : "10.1.0.", 7) == 0 && answer[7] == '2' + i % 5, "%s", answer);
	}
	REFUSED(put(OPERATOR, start_of("last", "host1")), ERR_LIMIT, "has no free IPv4 address");
	REFUSED(put(OPERATOR, put_network_vip("shop", "prod", "db", "0.0.0.0", true, "198.18.1.2")), ERR_LIMIT,
	        "private: ");
	ck_assert_uint_eq(state.store.dips.n, 20);
	end();
}
END_TEST

START_TEST(a_bad_start_names_its_field_and_the_private_address)
{
	static const char *const cases[][2] = {
		{ "10.0.0.0", "address: 10.0.0.0%prod cannot be used" },
		{ "10.0.0.1", "address: 10.0.0.1%prod cannot be used: it is the subnet's gateway" },
		{ "10.0.0.255", "address: 10.0.0.255%prod cannot be used" },
		{ "10.0.1.5", "address: 10.0.1.5%prod lies in none" },
		{ "198.18.0.5", "address: 198.18.0.5%prod lies in none" },
	};
	begin();
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		REFUSED(put(OPERATOR, with_address(start_of("db1", "host1"), cases[i][0])), ERR_INVALID, cases[i][1]);
	REFUSED(put(OPERATOR, request_member(MOVE_START, "shop", "test", "db1", "host1")), ERR_NOT_FOUND, "network: ");
	struct change c[] = { start_of("db1", "host1"), start_of("db1", "host1"), start_of("db1", "host1") };
	c[0].dip.via = test_addr("2001:db8::5");
	c[1].dip.dns[0] = c[2].dip.gateway = test_addr("10.0.0.1");
	REFUSED(put(OPERATOR, c[0]), ERR_INVALID, "via: a member");
	REFUSED(put(OPERATOR, c[1]), ERR_INVALID, "dns: a member");
	REFUSED(put(OPERATOR, c[2]), ERR_INVALID, "gateway: a member");
	start(start_of("db1", "host1"));
	ALLOWED(put(OPERATOR, put_network("bank", "prod", "10.0.0.0/24")));
	REFUSED(put(OPERATOR, with_address(start_of("db2", "host2"), "fd12::2")), ERR_CONFLICT, "fd12::2%prod@shop is att");
	ALLOWED(say(OPERATOR, "manager 4 10.0.0.14:7400 10.0.0.14:7401"));
	c[0] = with_address(start_of("db2", "host1"), "10.0.0.14");
	ck_assert_msg(manager_addresses_check(&state.store, &c[0], &err) == 0, "a private address is no manager's");
	ALLOWED(put(OPERATOR, with_address(start_of("db3", "host1"), "10.0.0.21")));
	end();
}
END_TEST

START_TEST(a_member_always_has_the_tenant_of_its_network)
{
	begin();
	ALLOWED(say(OPERATOR, "dip 198.18.0.5 host1 vm if1 02:00:00:00:00:01"));
	ck_assert_str_eq(owner_of("198.18.0.5"), "shop");
	REFUSED(put(OPERATOR, test_put_policy("198.18.0.5", "bank", "")), ERR_CONFLICT,
	        "tenant: 10.0.0.5%prod is a member");
	ALLOWED(put(OPERATOR, test_put_policy("198.18.0.5", "", "")));
	ck_assert_str_eq(owner_of("198.18.0.5"), "shop");
	ALLOWED(put(OPERATOR, test_delete(OBJECT_DIP_POLICY, "198.18.0.5")));
	ck_assert_str_eq(owner_of("198.18.0.5"), "shop");
	REFUSED(put_both(OPERATOR, start_of("db1", "host1"), test_put_policy("::", "bank", "")), ERR_CONFLICT, "tenant: ");
	ck_assert_uint_eq(state.store.dips.n, 1);
	ALLOWED(put(OPERATOR, test_put_group("shop", "web", "")));
	ALLOWED(put_both(OPERATOR, start_of("db1", "host1"), test_put_policy("::", "shop", "web")));
	for (int i = 0; i < 2; i++) {
		const struct ip_addr dip = test_addr(i == 0 ? "198.18.0.2" : "fd00:a::2");
		ck_assert_uint_eq(store_lookup_policy(&state.store, &dip)->n_groups, 1);
	}
	end();
}
END_TEST

START_TEST(an_interface_is_in_one_network_or_in_none)
{
	begin();
	ALLOWED(put(OPERATOR, put_network("shop", "test", "10.0.0.0/24")));
	start(start_of("db1", "host1"));
	REFUSED(put(OPERATOR, request_member(MOVE_START, "shop", "test", "db1", "host1")), ERR_CONFLICT, "one network");
	REFUSED(say(OPERATOR, "dip 10.1.1.11 host1 db1 db1 02:00:00:00:00:01"), ERR_CONFLICT, "has 10.0.0.2%prod");
	ALLOWED(say(OPERATOR, "dip 10.1.1.11 host2 db1 db1 02:00:00:00:00:01"));
	const struct change prepare = request_member(MOVE_PREPARE, "shop", "prod", "db1", "host2");
	REFUSED(put(OPERATOR, prepare), ERR_CONFLICT, "has 10.1.1.11");
	ALLOWED(say(OPERATOR, "-dip 10.1.1.11"));
	ALLOWED(put(OPERATOR, prepare));
	ck_assert(store_dip(&state.store, 0)->move.is_incoming && store_dip(&state.store, 1)->move.is_incoming);
	REFUSED(say(OPERATOR, "dip 10.1.1.11 host2 db1 db1 02:00:00:00:00:01"), ERR_CONFLICT, "one network");
	REFUSED(put(OPERATOR, request_member(MOVE_PREPARE, "shop", "prod", "db2", "host2")), ERR_NOT_FOUND, "\"db2\"");
	end();
}
END_TEST

START_TEST(a_member_comes_only_to_a_host_whose_routes_follow)
{
	begin();
	ALLOWED(say(OPERATOR, "host host3 10.0.0.23"));
	REFUSED(put(OPERATOR, start_of("db1", "host3")), ERR_CONFLICT, "\"proxy_arp\"");
	start(start_of("db1", "host1"));
	REFUSED(put(OPERATOR, request_member(MOVE_PREPARE, "shop", "prod", "db1", "host3")), ERR_CONFLICT, "host: ");
	ALLOWED(say("agent/host1", "host host1 10.0.0.21")); // its agent restarts without "bgp"
	ck_assert_str_eq(start(with_nic(start_of("db1", "host1"), 1, "db1")), "10.0.0.2 fd12::2");
	REFUSED(put(OPERATOR, start_of("db2", "host1")), ERR_CONFLICT, "host: ");
	ALLOWED(put(OPERATOR, request_member(MOVE_PREPARE, "shop", "prod", "db1", "host2")));
	ALLOWED(put_both(OPERATOR, stop_of("db1", "host2"), stop_of("db1", "host1")));
	REFUSED(put(OPERATOR, start_of("db1", "host1")), ERR_CONFLICT, "host: ");
	end();
}
END_TEST

// Its plain DIPs keep their static routes, as they did before there were networks.
START_TEST(a_shared_uplink_on_a_segment_makes_only_members_follow)
{
	struct change host = test_put_node(OBJECT_HOST, "host3", "10.0.0.23");
	const struct ip_addr plain = test_addr("10.1.3.11");
	begin();
	host.node.is_shared = true;
	ALLOWED(put(OPERATOR, host));
	REFUSED(put(OPERATOR, start_of("db1", "host3")), ERR_CONFLICT, "host: ");
	struct change settings = { .key.kind = OBJECT_SETTINGS, .settings = state.store.settings };
	settings.settings.announces_on_segment = true;
	ALLOWED(put(OPERATOR, settings));
	ck_assert_str_eq(start(start_of("db1", "host3")), "10.0.0.2 fd12::2");
	ck_assert(!settings_route_follows(&state.store.settings, store_lookup_host(&state.store, "host3"), &plain));
	end();
}
END_TEST

// ---- VIPs ----

static struct change put_subnet_snat(void)
{
	struct change c = put_network_vip("shop", "prod", "", "203.0.113.20", false, "198.18.0.9");
	c.vip->snat = snat_policy_default();
	memory_free(c.vip->snat_dips);
	c.vip->snat_dips = memory_array(256, sizeof *c.vip->snat_dips);
	for (c.vip->n_snat_dips = 0; c.vip->n_snat_dips < 256; c.vip->n_snat_dips++)
		c.vip->snat_dips[c.vip->n_snat_dips] = ip_addr_from_v4(be32_from(0xc6120000 + c.vip->n_snat_dips));
	return c;
}

static bool is_vip(const char *text)
{
	const struct ip_addr addr = test_addr(text);
	return store_lookup_vip(&state.store, &addr) != NULL;
}

START_TEST(a_private_vip_gets_an_address_that_no_vm_has_or_is_expected_at)
{
	begin();
	start(start_of("db1", "host1"));
	ALLOWED(put(OPERATOR, put_network_vip("shop", "prod", "", "203.0.113.10", false, "198.18.0.3")));
	ALLOWED(put(OPERATOR, put_subnet_snat()));
	ALLOWED(put(OPERATOR, put_network_vip("shop", "prod", "db", "0.0.0.0", true, "198.18.0.4")));
	ALLOWED(put(OPERATOR, put_network_vip("shop", "prod", "db", "0.0.0.0", true, "198.18.0.2")));
	ALLOWED(put(OPERATOR, put_network_vip("shop", "prod", "db", "::", true, "fd00:a::2")));
	ck_assert(state.store.vips.n == 4 && is_vip("198.18.0.5") && is_vip("fd00:a::3"));
	ALLOWED(put(OPERATOR, put_subnet_snat()));
	ck_assert_str_eq(start(start_of("db2", "host1")), "10.0.0.3 fd12::4");
	REFUSED(put(OPERATOR, with_address(start_of("db3", "host1"), "10.0.0.5")), ERR_CONFLICT, "10.0.0.5%prod is a VIP");
	REFUSED(put(OPERATOR, put_network_vip("shop", "prod", "", "198.18.0.2", true, "198.18.0.3")), ERR_CONFLICT,
	        "private: 10.0.0.2%prod is the DIP of VM");
	REFUSED(put(OPERATOR, put_network_vip("shop", "prod", "", "198.18.0.9", true, "198.18.0.3")), ERR_CONFLICT,
	        "private: 10.0.0.9%prod is a DIP of VIP 203.0.113.20");
	end();
}
END_TEST

START_TEST(a_vip_lists_only_the_addresses_of_its_own_network)
{
	static const struct {
		const char *tenant, *network, *vip;
		bool is_private;
		const char *dip, *words;
	} cases[] = {
		{ "shop", "", "203.0.113.10", false, "198.18.0.2", "dips: 10.0.0.2%prod is an address of private networks" },
		{ "shop", "prod", "203.0.113.10", false, "10.1.1.11", "dips: 10.1.1.11 is not an address of network" },
		{ "shop", "prod", "203.0.113.10", false, "198.18.1.2", "10.0.0.2%vault is not an address of network" },
		{ "shop", "prod", "203.0.113.10", false, "198.18.0.1", "dips: 10.0.0.1%prod cannot be used" },
		{ "bank", "prod", "203.0.113.10", false, "198.18.0.2", "in: tenant \"bank\" has no network \"prod\"" },
		{ "shop", "prod", "198.18.0.9", false, "198.18.0.2", "vip: " },
		{ "shop", "prod", "198.18.1.9", true, "198.18.0.2", "private: 10.0.0.9%vault is not an address" },
		{ "shop", "prod", "203.0.113.10", true, "198.18.0.2", "private: 203.0.113.10 is not an address" },
		{ "shop", "prod", "198.18.0.1", true, "198.18.0.2", "private: 10.0.0.1%prod cannot be used" },
		{ "shop", "", "198.18.0.9", true, "10.1.1.11", "in: is missing" },
		{ "shop", "prod", "0.0.0.0", true, "198.18.0.2", "name: is missing" },
	};
	begin();
	ALLOWED(put(OPERATOR, put_network("bank", "vault", "10.0.0.0/24")));
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const int code = put(OPERATOR, put_network_vip(cases[i].tenant, cases[i].network, "", cases[i].vip,
		                                               cases[i].is_private, cases[i].dip));
		ck_assert_msg(code != 0 && strstr(err.text, cases[i].words) != NULL, "%zu: %s", i, err.text);
	}
	struct change c = put_network_vip("shop", "prod", "", "198.18.0.9", true, "198.18.0.2");
	test_add_access(&c.vip->endpoints[0], "10.0.0.0/8", true);
	REFUSED(put(OPERATOR, c), ERR_INVALID, "endpoints[0]: a private VIP takes no");
	c = put_subnet_snat();
	c.vip->is_private = true;
	REFUSED(put(OPERATOR, c), ERR_INVALID, "snat: a private VIP");
	end();
}
END_TEST

// ---- rights and quotas ----

START_TEST(a_tenant_needs_the_verb_for_networks_and_no_prefix_for_their_addresses)
{
	begin();
	struct change wide = test_put_grant("tenant/bank", "bank", GRANT_ALL_VERBS);
	read_prefixes("0.0.0.0/0", wide.grant->dips);
	ALLOWED(put(OPERATOR, wide));
	DENIED(put("tenant/bank", put_network("bank", "vault", "10.0.0.0/24")), "the verb \"networks\"");
	ALLOWED(put(OPERATOR, put_network_vip("shop", "prod", "", "203.0.113.10", false, "198.18.0.2")));
	DENIED(say("tenant/bank", "drain 198.18.0.2"), "198.18.0.2 is not granted");
	ALLOWED(put(OPERATOR, test_put_grant("tenant/bank", "bank", GRANT_APPLY | GRANT_NETWORKS)));
	ALLOWED(put("tenant/bank", put_network("bank", "vault", "10.0.0.0/24")));
	DENIED(put("tenant/bank", put_network("shop", "prod", PROD)), "tenant: ");
	DENIED(put("tenant/bank", delete_network("shop", "prod")), "network: no tenant that is granted");
	DENIED(put("tenant/bank", delete_network("shop", "none")), "network: no tenant that is granted");
	DENIED(put("tenant/bank", request_member(MOVE_START, "bank", "vault", "db1", "host1")), "may not change");
	DENIED(put("tenant/bank", put_network_vip("shop", "prod", "db", "0.0.0.0", true, "198.18.0.2")), "tenant: ");
	REFUSED(put("tenant/bank", put_network_vip("bank", "vault", "db", "0.0.0.0", true, "198.18.0.2")), ERR_CONFLICT,
	        "198.18.0.2 is not an address");
	ALLOWED(put("tenant/bank", put_network_vip("bank", "vault", "db", "0.0.0.0", true, "198.18.1.2")));
	start(request_member(MOVE_START, "bank", "vault", "db1", "host1"));
	ck_assert(is_vip("198.18.1.3") && state.store.bindings.n == 0);
	end();
}
END_TEST

START_TEST(hosts_and_placers_attach_only_the_members_of_their_tenants)
{
	static const char *const authors[] = { "agent/host1", "placer/nova" };
	for (int i = 0; i < 2; i++) {
		const struct identity who = identity_of(authors[i]);
		struct change request = with_address(start_of("db1", "host1"), "10.0.0.5");
		begin();
		struct change settings = put_prefixes(PREFIXES);
		settings.settings.ownership = OWNERSHIP_ENFORCED;
		ALLOWED(put(OPERATOR, settings));
		ALLOWED(put(OPERATOR, test_put_grant(authors[i], "bank", 0)));
		DENIED(put(authors[i], request), "network: no tenant that is granted");
		DENIED(put(authors[i], request_member(MOVE_START, "shop", "none", "db1", "host1")), "network: no tenant");
		DENIED(say(authors[i], "dip 198.18.0.5 host1 db1 if1 02:00:00:00:00:01"), "network: no tenant");
		start(start_of("db2", "host2"));
		ck_assert_str_eq(answer_to(authors[i], start_of("db2", "host2")), ":: ::");
		ALLOWED(put(OPERATOR, test_put_grant(authors[i], "shop", 0)));
		ck_assert_int_eq(precheck_rights(&state, &who, &(struct change_list){ 1, 1, &request }, &err), 0);
		ALLOWED(put(authors[i], request));
		ALLOWED(put(authors[i], request_member(MOVE_PREPARE, "shop", "prod", "db2", "host1")));
		ck_assert_str_eq(answer_to(authors[i], request), "10.0.0.5 ::");
		end();
	}
}
END_TEST

START_TEST(a_host_completes_and_stops_a_member_that_an_operator_has_given_it)
{
	begin();
	start(with_address(start_of("db1", "host1"), "10.0.0.5"));
	ALLOWED(say("agent/host1", "dip 198.18.0.5 host1 db1 db1 02:00:00:00:00:01"));
	DENIED(say("agent/host1", "dip 198.18.0.5 host1 other db1 02:00:00:00:00:01"), "network: ");
	ALLOWED(put("agent/host2", stop_of("db1", "host2")));
	ck_assert_uint_eq(state.store.dips.n, 1);
	ALLOWED(put("agent/host1", stop_of("db1", "host1")));
	ck_assert_uint_eq(state.store.stopped.n, 1);
	end();
}
END_TEST

START_TEST(the_quotas_of_a_tenant_hold_exactly)
{
	char name[NAME_BYTES];
	begin();
	ALLOWED(put(OPERATOR, test_put_grant("tenant/bank", "bank", GRANT_NETWORKS)));
	for (int i = 0; i < QUOTA_NETWORKS_DEFAULT; i++) {
		(void)text_format(name, sizeof name, "n%d", i);
		ALLOWED(put("tenant/bank", put_network("bank", name, "10.0.0.0/24")));
	}
	REFUSED(put("tenant/bank", put_network("bank", "more", "fd12::/64")), ERR_LIMIT, "17 networks");
	REFUSED(put("tenant/bank", put_network("bank", "n0", "10.0.0.0/24 10.1.0.0/29")), ERR_LIMIT, "4104 IPv4 addresses");
	ALLOWED(put(OPERATOR, put_network("bank", "more", "10.0.0.0/24")));
	ALLOWED(put("tenant/bank", put_network("bank", "n0", "10.1.0.0/24 fd12::/64")));
	ALLOWED(put(OPERATOR, put_quota(18, 4360)));
	REFUSED(put(OPERATOR, put_network("bank", "last", "10.0.0.0/28")), ERR_LIMIT, "--max-addresses");
	ALLOWED(put("tenant/bank", put_network("bank", "last", "10.0.0.0/29")));
	REFUSED(put(OPERATOR, put_network("bank", "beyond", "fd12::/64")), ERR_LIMIT, "--max-networks");
	end();
}
END_TEST

START_TEST(a_tenant_cannot_use_up_the_prefixes_while_a_host_is_away)
{
	begin();
	ALLOWED(put(OPERATOR, test_put_grant("tenant/bank", "bank", GRANT_NETWORKS)));
	for (int i = 0; i < 2; i++)
		ALLOWED(put_both("tenant/bank", put_network("bank", "a", "10.0.0.0/20"), delete_network("bank", "a")));
	REFUSED(put("tenant/bank", put_network("bank", "a", "10.0.0.0/29")), ERR_LIMIT, "has removed 2 subnets");
	end_rests(state.store.version);
	ALLOWED(put("tenant/bank", put_network("bank", "a", "10.0.0.0/20")));
	end();
}
END_TEST

START_TEST(the_most_networks_leave_one_gap_to_search)
{
	char name[NAME_BYTES];
	struct state_command command = { 0 };
	begin();
	for (int i = 1; i < LIMIT_NETWORKS; i++) {
		(void)text_format(name, sizeof name, "n%d", i);
		struct change c = put_network("bank", name, "fd12::/64");
		ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	}
	ALLOWED(apply(OPERATOR, &command));
	ck_assert_uint_eq(addr_index_count(&state.index.blocks.gaps, 0), 2); // one of each family
	REFUSED(put(OPERATOR, put_network("bank", "more", "fd12::/64")), ERR_LIMIT, "20000 networks");
	ALLOWED(put(OPERATOR, put_network("bank", "n1", "fd12::/64 fd13::/64")));
	cluster_state_fini(&state);
}
END_TEST

// ---- readers ----

static int put_expecting(const char *author, struct change c, struct ip_addr id, uint64_t version)
{
	struct state_command command = { 0 };
	command.terms.expects =
		(struct vip_expect_list){ 1, 1, memory_copy(&(struct vip_expect){ id, version }, sizeof(struct vip_expect)) };
	ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	return apply(author, &command);
}

START_TEST(a_change_can_be_bound_to_the_version_of_a_network)
{
	const struct ip_addr id = network_id("shop", "prod");
	begin();
	const uint64_t version = state.store.version;
	start(start_of("db1", "host1"));
	REFUSED(put_expecting(OPERATOR, put_network("shop", "prod", PROD " 10.1.0.0/24"), id, 0), ERR_CONFLICT,
	        "network: prod");
	ALLOWED(put_expecting(OPERATOR, put_network("shop", "prod", PROD " 10.1.0.0/24"), id, version));
	replace_by_snapshot(&state);
	REFUSED(
		put_expecting(OPERATOR, put_network_vip("shop", "prod", "", "203.0.113.10", false, "198.18.0.2"), id, version),
		ERR_CONFLICT, "network: prod is at version");
	struct state_command prune = { .terms = { .since_version = version, .reads.extent = READ_VIPS_AND_GROUPS } };
	ck_assert_int_eq(apply(OPERATOR, &prune), ERR_CONFLICT);
	end();
}
END_TEST

// How many objects of a kind the first page has.
static uint32_t count(const char *reader, struct query q, enum object_kind kind)
{
	const struct identity who = identity_of(reader);
	struct query_answer a;
	uint32_t n = 0;
	ALLOWED(query_answer(&state, &who, &q, &a, &err));
	for (uint32_t i = 0; i < a.objects.n; i++)
		n += a.objects.items[i].key.kind == kind;
	change_list_fini(&a.objects);
	return n;
}

START_TEST(readers_find_the_networks_of_their_tenants_and_no_others)
{
	static const struct {
		const char *who;
		uint32_t sees_shop, sees_bank;
	} readers[] = { { OPERATOR, 1, 1 }, { "tenant/bank", 0, 1 }, { "placer/nova", 1, 0 }, { "placer/any", 1, 1 } };
	const struct ip_addr id = network_id("shop", "prod");
	const struct ip_addr name = network_id("", "prod");
	const struct ip_addr dip = test_addr("198.18.0.77");
	begin();
	ALLOWED(put(OPERATOR, put_network("bank", "prod", "10.0.0.0/24")));
	ALLOWED(put(OPERATOR, put_network("bank", "test", "10.0.0.0/24")));
	ALLOWED(put(OPERATOR, test_put_grant("tenant/bank", "bank", GRANT_DRAIN)));
	ALLOWED(put(OPERATOR, test_put_grant("placer/nova", "shop", 0)));
	start(start_of("db1", "host1"));
	start(with_address(start_of("db2", "host1"), "10.0.0.254"));
	ALLOWED(put(OPERATOR, stop_of("db2", "host1")));
	start(request_member(MOVE_START, "bank", "prod", "db3", "host1"));
	ALLOWED(put(OPERATOR, put_network_vip("shop", "prod", "db", "0.0.0.0", true, "198.18.0.2")));
	for (size_t i = 0; i < sizeof readers / sizeof *readers; i++) {
		const char *who = readers[i].who;
		const uint32_t shop = readers[i].sees_shop;
		const uint32_t bank = readers[i].sees_bank;
		ck_assert_uint_eq(count(who, query_all(OBJECT_NETWORK, 0), OBJECT_NETWORK), shop + 2 * bank);
		ck_assert_uint_eq(count(who, query_addr(OBJECT_NETWORK, QUERY_KEY, &id, 0), OBJECT_NETWORK), shop);
		ck_assert_uint_eq(count(who, query_addr(OBJECT_NETWORK, QUERY_KEY, &dip, 0), OBJECT_NETWORK), shop);
		ck_assert_uint_eq(count(who, query_addr(OBJECT_NETWORK, QUERY_NAMED, &name, 0), OBJECT_NETWORK), shop + bank);
		ck_assert_uint_eq(count(who, query_name(OBJECT_NETWORK, QUERY_TENANT, "bank", 0), OBJECT_NETWORK), 2 * bank);
		ck_assert_uint_eq(count(who, query_addr(OBJECT_DIP, QUERY_NETWORK, &id, 0), OBJECT_DIP), 3 * shop);
		ck_assert_uint_eq(count(who, query_all(OBJECT_DIP, WITH_NETWORK), OBJECT_NETWORK), shop + bank);
		ck_assert_uint_eq(count(who, query_all(OBJECT_DIP, 0), OBJECT_NETWORK), 0); // an old client could not read one
	}
	ck_assert_uint_eq(count(OPERATOR, query_addr(OBJECT_VIP, QUERY_NETWORK, &id, 0), OBJECT_VIP), 1);
	ck_assert_uint_eq(count(OPERATOR, query_all(OBJECT_VIP, WITH_NETWORK), OBJECT_NETWORK), 1);
	end();
}
END_TEST

// The last event of this type that the reader gets, as "OBJECT: CAUSE".
static const char *last_event(const char *reader, enum event_type type)
{
	static char text[NAME_BYTES + EVENT_CAUSE_BYTES + 2];
	const struct identity who = identity_of(reader);
	const struct sight visible = sight_of(&state, &who);
	text[0] = '\0';
	for (const struct cluster_event *e = event_ring_after(&state.events, 0); e != NULL;
	     e = event_ring_after(&state.events, e->seq))
		if (event_is(e, type) && sight_has_event(&visible, e))
			(void)text_format(text, sizeof text, "%s: %s", e->object, e->cause);
	return text;
}

START_TEST(events_keep_their_private_addresses_when_the_block_goes_to_another_network)
{
	begin();
	ALLOWED(put(OPERATOR, test_put_grant("tenant/shop", "shop", GRANT_READ)));
	ALLOWED(put(OPERATOR, test_put_grant("tenant/bank", "bank", GRANT_READ)));
	ck_assert_str_eq(last_event("tenant/shop", EVENT_NETWORK_APPLIED), "shop/prod: created with 2 subnets");
	ck_assert_str_eq(last_event("tenant/bank", EVENT_NETWORK_APPLIED), "");
	start(with_address(start_of("db1", "host1"), "10.0.0.5"));
	ALLOWED(put(OPERATOR, put_network("shop", "prod", "10.0.0.0/24")));
	ck_assert_str_eq(last_event(OPERATOR, EVENT_DIP_ATTACHED), "198.18.0.5: VM db1 on host host1, interface db1");
	ALLOWED(put_both(OPERATOR, test_delete(OBJECT_DIP, "198.18.0.5"), delete_network("shop", "prod")));
	ck_assert_str_eq(last_event(OPERATOR, EVENT_DIP_DETACHED), "10.0.0.5%prod@shop: it was VM db1 on host host1");
	ck_assert_str_eq(last_event("tenant/shop", EVENT_NETWORK_DELETED), "shop/prod: it had 1 subnet");
	end();
}
END_TEST

START_TEST(a_group_that_is_named_like_a_dip_keeps_its_name_when_the_block_is_freed)
{
	begin();
	ALLOWED(say("", "schema 14"));
	ALLOWED(put(OPERATOR, test_put_grant("tenant/bank", "bank", GRANT_READ)));
	ALLOWED(put(OPERATOR, test_put_group("bank", "198.18.0.5", "")));
	ALLOWED(put(OPERATOR, delete_network("shop", "prod")));
	ck_assert_str_eq(last_event("tenant/bank", EVENT_GROUP_APPLIED), "bank/198.18.0.5: new: rules 0");
	end();
}
END_TEST

START_TEST(a_refusal_that_grows_too_long_is_cut)
{
	struct error long_one = { 0 };
	begin();
	for (size_t n = 0; n + 11 < sizeof long_one.text; n += 11)
		memcpy(long_one.text + n, "198.18.0.5 ", 11);
	cluster_state_name_members(&state, &(struct identity){ 0 }, &long_one);
	ck_assert_uint_eq(strlen(long_one.text), sizeof long_one.text - 1);
	for (size_t i = 0; long_one.text[i] != '\0' && i < 500; i++)
		ck_assert_int_eq(long_one.text[i], "10.0.0.5%prod "[i % 14]);
	end();
}
END_TEST

// ---- hosts ----

struct host {
	struct distribution d;
	struct store store;
};

// False: nothing concerned the host.
static bool catch_up(struct host *h)
{
	struct distribution_update u;
	if (!distribution_is_due(&h->d, &state, LEASE_FLOOR_NONE))
		return false;
	ck_assert_int_eq(distribution_take_update(&h->d, &state, LEASE_FLOOR_NONE, &u), 0);
	ck_assert_int_eq(store_apply_update(&h->store, &u.changes, u.from_version == 0, u.to_version), 0);
	ck_assert_int_eq(distribution_on_ack(&h->d, u.to_version, u.lease_version, NULL), 0);
	distribution_update_fini(&u);
	return true;
}

START_TEST(only_the_hosts_of_a_tenant_hear_of_its_networks_and_members)
{
	static struct host h;
	begin();
	ALLOWED(say(OPERATOR, "dip 10.1.1.11 host2 vm if1 02:00:00:00:00:01 ; vip 203.0.113.10 bank snat 10.1.1.11"));
	store_init(&h.store);
	distribution_init(&h.d, AUDIENCE_AGENT, "host2", 7, 0, 0, &state);
	ck_assert(catch_up(&h) && h.store.networks.n == 0 && h.store.settings.n_network_prefixes == 2);
	start(start_of("db1", "host1"));
	ALLOWED(put(OPERATOR, put_network("shop", "prod", PROD " 10.1.0.0/24")));
	ck_assert_msg(!catch_up(&h), "a host that translates needs no list of members");
	ALLOWED(put(OPERATOR, request_member(MOVE_PREPARE, "shop", "prod", "db1", "host2")));
	ck_assert(catch_up(&h) && h.store.networks.n == 1 && h.store.dips.n == 3);
	ALLOWED(put(OPERATOR, put_network("shop", "prod", PROD)));
	ck_assert(catch_up(&h) && ((const struct network *)store_at(&h.store.networks, 0))->n_blocks == 2);
	ALLOWED(put(OPERATOR, stop_of("db1", "host2")));
	ck_assert(catch_up(&h) && h.store.networks.n == 0 && h.store.dips.n == 1);
	store_fini(&h.store);
	end();
}
END_TEST

START_TEST(after_a_restore_members_go_on_and_new_blocks_wait_for_all_nodes)
{
	struct state_snapshot backup;
	begin();
	start(start_of("db1", "host1"));
	ALLOWED(put_both(OPERATOR, put_network("bank", "a", "10.0.0.0/24"), delete_network("bank", "a")));
	ck_assert_int_eq(cluster_state_get_snapshot(&state, &backup), 0);
	cluster_state_fini(&state);
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(say("", "schema 13 ; cluster 8"));
	ALLOWED(cluster_state_adopt(&state, &backup, now_ms, &err));
	state_snapshot_fini(&backup);
	const uint64_t restored = state.store.version;
	ck_assert_str_eq(start(start_of("db2", "host1")), "10.0.0.3 fd12::3");
	ck_assert_uint_eq(state.store.block_rests.n, 2);
	end_rests(restored - 1); // as far as the lost cluster can have come
	replace_by_snapshot(&state);
	ALLOWED(put(OPERATOR, put_network("shop", "prod", "fd12::/64 10.0.0.0/24")));
	REFUSED(put(OPERATOR, put_network("bank", "a", "10.0.0.0/24")), ERR_CONFLICT, "the site was restored");
	end_rests(restored);
	ALLOWED(put(OPERATOR, put_network("bank", "a", "10.0.0.0/24")));
	end();
}
END_TEST

START_TEST(a_new_subnet_needs_a_host_with_its_family)
{
	begin();
	state.store.schema = SCHEMA_EXPLICIT;
	REFUSED(put(OPERATOR, put_network("shop", "test", PROD)), ERR_CONFLICT, "no host has an IPv6 address");
	ALLOWED(put(OPERATOR, put_network("shop", "prod", PROD " 10.0.1.0/24")));
	struct change host = put_routing_host("host2", "10.0.0.22");
	host.node.addr6 = test_addr("2001:db8::22");
	ALLOWED(put(OPERATOR, host));
	ALLOWED(put(OPERATOR, put_network("shop", "test", PROD)));
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("manager-networks", a_group_that_is_named_like_a_dip_keeps_its_name_when_the_block_is_freed,
           a_subnet_gets_the_lowest_aligned_block_and_keeps_it, a_network_without_room_says_what_the_operator_can_do,
           a_freed_block_rests_until_its_version_is_acknowledged, a_subnet_or_network_in_use_stays,
           the_prefixes_and_other_addresses_exclude_each_other_in_either_order,
           the_prefixes_may_grow_and_shrink_around_their_blocks,
           a_vm_gets_the_lowest_free_addresses_and_the_same_ones_again,
           each_nic_of_a_vm_keeps_its_addresses_through_a_stop,
           a_full_subnet_gives_way_to_the_next_and_a_full_network_applies_nothing,
           a_bad_start_names_its_field_and_the_private_address, a_member_always_has_the_tenant_of_its_network,
           an_interface_is_in_one_network_or_in_none, a_shared_uplink_on_a_segment_makes_only_members_follow,
           a_member_comes_only_to_a_host_whose_routes_follow,
           a_private_vip_gets_an_address_that_no_vm_has_or_is_expected_at,
           a_vip_lists_only_the_addresses_of_its_own_network,
           a_tenant_needs_the_verb_for_networks_and_no_prefix_for_their_addresses,
           hosts_and_placers_attach_only_the_members_of_their_tenants,
           a_host_completes_and_stops_a_member_that_an_operator_has_given_it, the_quotas_of_a_tenant_hold_exactly,
           a_tenant_cannot_use_up_the_prefixes_while_a_host_is_away, the_most_networks_leave_one_gap_to_search,
           a_change_can_be_bound_to_the_version_of_a_network, readers_find_the_networks_of_their_tenants_and_no_others,
           events_keep_their_private_addresses_when_the_block_goes_to_another_network,
           a_refusal_that_grows_too_long_is_cut, only_the_hosts_of_a_tenant_hear_of_its_networks_and_members,
           after_a_restore_members_go_on_and_new_blocks_wait_for_all_nodes, a_new_subnet_needs_a_host_with_its_family)
