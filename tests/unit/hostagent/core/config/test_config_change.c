// Snapshots that are changed object by object against snapshots that are made from scratch, through random changes.
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/memory.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

enum { N_VIPS = 30, N_STEPS = 1500, N_PORTS = 64 };

static unsigned pick(unsigned *seed, unsigned n)
{
	return (unsigned)rand_r(seed) % n;
}

// ---- equality ----

static void check_addrs(const struct addr_map *a, const struct addr_map *b)
{
	ck_assert_uint_eq(a->n, b->n);
	for (uint32_t i = 0; i <= b->mask; i++) {
		const struct addr_slot *y = &b->slots[i];
		const struct addr_slot *x = y->is_used ? addr_map_lookup(a, y->addr) : NULL;
		if (y->is_used)
			ck_assert(x != NULL && x->value == y->value);
	}
}

static void check_pairs(const struct addr_pair_map *a, const struct addr_pair_map *b)
{
	ck_assert_uint_eq(a->n, b->n);
	for (uint32_t i = 0; i <= b->mask; i++)
		if (!addr_ref_is_none(b->slots[i].key))
			ck_assert_uint_eq(addr_pair_lookup(a, b->slots[i].key).value, b->slots[i].value.value);
}

static void check_endpoints(const struct agent_config *a, const struct agent_config *b)
{
	ck_assert(a->by_vip.n == b->by_vip.n && a->by_dip.n == b->by_dip.n);
	for (uint32_t i = 0; i <= b->by_vip.mask; i++) {
		const struct agent_endpoint *y = &b->by_vip.slots[i];
		if (y->n_users == 0)
			continue;
		const struct agent_endpoint *x = agent_config_lookup_endpoint(a, y->vip, y->vip_port, y->protocol, y->dip);
		ck_assert(x != NULL && memcmp(x, y, sizeof *x) == 0);
	}
	for (uint32_t i = 0; i <= b->by_dip.mask; i++) {
		const struct agent_endpoint *y = &b->by_dip.slots[i];
		if (y->n_users == 0)
			continue;
		const struct agent_endpoint *x = agent_config_lookup_service(a, y->dip, y->dip_port, y->protocol);
		ck_assert(x != NULL && memcmp(x, y, sizeof *x) == 0);
	}
}

static bool has_service(const struct agent_config *c, const struct agent_service *wanted)
{
	const struct agent_endpoint *e = &wanted->endpoint;
	uint32_t n;
	const struct agent_service *list = agent_config_find_services(c, e->dip, e->dip_port, e->protocol, &n);
	for (uint32_t i = 0; i < n; i++)
		if (memcmp(&list[i].endpoint, e, sizeof *e) == 0)
			return (list[i].access == NULL) == (wanted->access == NULL);
	return false;
}

static void check_services(const struct agent_config *a, const struct agent_config *b)
{
	ck_assert_uint_eq(a->services.n, b->services.n);
	for (uint32_t i = 0; i < b->services.n; i++)
		ck_assert(has_service(a, &b->services.list[i]));
}

typedef const struct endpoint_owners *(*find_owners)(const struct agent_config *c, struct addr_ref vip, be16 port,
                                                     uint8_t protocol);

static void check_owners(const struct agent_config *a, const struct owners_map *x, const struct owners_map *y,
                         find_owners find)
{
	ck_assert_uint_eq(x->n, y->n);
	for (uint32_t i = 0; i <= y->mask; i++) {
		const struct endpoint_owners *o = y->slots[i];
		const struct endpoint_owners *same = o == NULL ? NULL : find(a, o->vip, o->vip_port, o->protocol);
		if (o != NULL)
			ck_assert(same != NULL && same->fingerprint == o->fingerprint);
	}
}

static void check_snats(const struct agent_config *a, const struct agent_config *b)
{
	check_addrs(&a->snat_dips, &b->snat_dips);
	ck_assert_uint_eq(a->n_snats, b->n_snats);
	for (uint32_t i = 0; i < b->n_snats; i++) {
		const struct agent_snat *y = &b->snats[i];
		ck_assert(memcmp(&a->snats[i], y, sizeof *y) == 0);
		for (uint32_t k = y->first_vip; k < y->first_vip + y->n_vips; k++)
			ck_assert(addr_ref_equal(a->snat_vips[k].vip, b->snat_vips[k].vip) &&
			          a->snat_vips[k].policy.prealloc_ports == b->snat_vips[k].policy.prealloc_ports);
	}
}

static void check_walls(const struct walls *a, const struct walls *b)
{
	ck_assert((a == NULL) == (b == NULL));
	if (a == NULL)
		return;
	bool is_same = a->n_peers == b->n_peers && a->n_sets == b->n_sets && a->n_tallies == b->n_tallies;
	for (uint32_t i = 0; i <= b->peers_mask; i++) {
		const struct wall_peer *y = &b->peers[i];
		const struct wall_peer *x = y->is_used ? walls_find_peer(a, y->key) : y;
		is_same &= x->n_closers == y->n_closers && x->tenant == y->tenant &&
		           (x->groups == NULL) == (y->groups == NULL) && (x->groups == NULL || x->groups[0] == y->groups[0]);
	}
	for (uint32_t i = 0; i <= b->dips_mask; i++) {
		const struct dip_wall *x = walls_find_dip(a, b->dips[i].dip);
		is_same &= x->tenant == b->dips[i].tenant && x->n_tallies == b->dips[i].n_tallies;
	}
	ck_assert(is_same);
}

static void check_moves(const struct agent_config *a, const struct agent_config *b)
{
	check_addrs(&a->move_ways, &b->move_ways);
	for (uint32_t i = 0; i < b->n_moves; i++)
		ck_assert(addr_ref_equal(a->moves[i].host[0], b->moves[i].host[0]) &&
		          a->moves[i].has_forwarder == b->moves[i].has_forwarder);
}

// The burst path trusts these without asking the maps.
static void check_usual_sources(const struct agent_config *c)
{
	for (size_t i = 0; i < 256; i++) {
		const uint8_t *ip4 = (const uint8_t *)&c->usual_sources.ip4[i];
		const uint8_t *ip6 = c->usual_sources.ip6[i].bytes;
		if (agent_config_is_usual_source(c, ip4, false) && !agent_config_is_encap_source(c, load32(ip4), ENCAP_TTL))
			ck_abort_msg("the IPv4 address that ends in %zu is no source", i);
		if (agent_config_is_usual_source(c, ip6, true) &&
		    !agent_config_is_encap_source6(c, ip6, addr_handles_lookup(c->handles, ip6), ENCAP_TTL))
			ck_abort_msg("the IPv6 address that ends in %zu is no source", i);
	}
}

static void check_equal(const struct agent_config *a, const struct agent_config *b)
{
	ck_assert(a->version == b->version && a->n_owners == b->n_owners && a->idles.n == b->idles.n);
	for (uint32_t i = 0; i < b->idles.n; i++)
		ck_assert(addr_ref_equal(a->idles.list[i].vip, b->idles.list[i].vip) &&
		          a->idles.list[i].tcp_s == b->idles.list[i].tcp_s && a->idles.list[i].udp_s == b->idles.list[i].udp_s);
	check_addrs(&a->local_dips, &b->local_dips);
	check_addrs(&a->fastpath_vips, &b->fastpath_vips);
	check_pairs(&a->known, &b->known);
	check_pairs(&a->vias, &b->vias);
	check_pairs(&a->local_vias, &b->local_vias);
	check_addrs(&a->encap_sources, &b->encap_sources);
	check_addrs(&a->encap_sources6, &b->encap_sources6);
	check_usual_sources(a);
	check_usual_sources(b);
	ck_assert_mem_eq(a->has_egress_limit, b->has_egress_limit, sizeof a->has_egress_limit);
	ck_assert(a->own.n == b->own.n && a->grounds.n == b->grounds.n);
	check_walls(a->walls, b->walls);
	check_moves(a, b);
	check_endpoints(a, b);
	check_services(a, b);
	check_owners(a, &a->owners, &b->owners, agent_config_find_owners);
	check_owners(a, &a->present, &b->present, agent_config_find_present);
	check_snats(a, b);
}

// ---- the store ----

static void apply(struct store *s, struct change c)
{
	ck_assert_int_eq(store_apply(s, &c), 0);
	change_fini(&c);
	s->version++;
}

static struct ip_addr to_ip6(struct ip_addr addr)
{
	static const uint8_t prefix[12] = { 0x20, 0x01, 0x0d, 0xb8 };
	memcpy(addr.bytes, prefix, sizeof prefix);
	return addr;
}

// Most DIPs of random VIPs are attached, half of these here, two behind each interface: one of each family.
static void begin_store(struct store *s)
{
	char dip[24];
	char interface[16];
	store_init(s);
	apply(s, fixture_cluster());
	apply(s, fixture_keys());
	struct change settings = { .key = { .kind = OBJECT_SETTINGS }, .settings = cluster_settings_default() };
	settings.settings.fastpath_is_on = true;
	settings.settings.n_fastpath = 1;
	settings.settings.infrastructure = WALL_CLOSED;
	ck_assert_int_eq(ip_prefix_parse("203.0.113.0/28", &settings.settings.fastpath[0], NULL), 0);
	apply(s, settings);
	for (unsigned i = 0; i < 60; i++) {
		snprintf(dip, sizeof dip, "10.1.%u.%u", i % 4, 11 + i / 4);
		snprintf(interface, sizeof interface, "vm%u", i);
		struct change c = test_put_dip(dip, i % 2 == 0 ? "host1" : "host2", interface);
		apply(s, c);
		c.dip.dip = c.key.addr = to_ip6(c.dip.dip);
		apply(s, c);
	}
}

static struct vip_config *random_vip(unsigned *seed)
{
	const unsigned n = 1 + pick(seed, N_VIPS);
	struct vip_config *vip = test_random_vip(seed, n);
	vip->avoids_fastpath = pick(seed, 4) == 0;
	if (n % 3 != 0)
		return vip;
	vip->vip = to_ip6(vip->vip);
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t k = 0; k < vip->endpoints[i].n_dips; k++)
			vip->endpoints[i].dips[k].dip = to_ip6(vip->endpoints[i].dips[k].dip);
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		vip->snat_dips[i] = to_ip6(vip->snat_dips[i]);
	return vip;
}

// Of the VIP's first endpoint: it had one DIP less.
static struct change random_history(const struct vip_config *vip)
{
	const struct endpoint *e = &vip->endpoints[0];
	struct vip_history *h = memory_array(1, sizeof *h);
	h->vip = vip->vip;
	h->gone = memory_array(0, sizeof *h->gone);
	h->n_endpoints = 1;
	h->endpoints = memory_array(1, sizeof *h->endpoints);
	h->endpoints[0] = (struct endpoint_history){ .port = e->port, .protocol = e->protocol, .n_generations = 2 };
	h->endpoints[0].generations = memory_array(2, sizeof *h->endpoints[0].generations);
	for (uint32_t g = 0; g < 2; g++) {
		struct generation *generation = &h->endpoints[0].generations[g];
		generation->members = memory_array(e->n_dips, sizeof *generation->members);
		generation->n_members = g == 1 || e->n_dips == 1 ? e->n_dips : e->n_dips - 1;
		for (uint32_t i = 0; i < generation->n_members; i++)
			generation->members[i] = (struct maglev_member){ e->dips[i].dip, e->dips[i].weight };
	}
	return (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, &vip->vip), .history = h };
}

static const char *const hosts[] = { "host1", "host2", "host3", "host4" };

// Addresses are few, so hosts take each other's.
static struct change random_host(unsigned *seed)
{
	static const char *const addrs[] = { "10.0.0.21", "10.0.0.22", "10.0.0.23" };
	struct change c = test_put_node(OBJECT_HOST, hosts[pick(seed, 4)], addrs[pick(seed, 3)]);
	c.node.is_revoked = pick(seed, 4) == 0;
	if (pick(seed, 2) == 0)
		c.node.addr6 = to_ip6(c.node.addr);
	return c;
}

// Here or elsewhere: plain, with a via, moving, stopped, or a bare address.
static struct change random_dip(unsigned *seed, const char *addr)
{
	struct change c = test_put_dip(addr, hosts[pick(seed, 4)], addr);
	if (pick(seed, 2) == 0) {
		c.dip.via = to_ip6(c.dip.dip);
		c.dip.via.bytes[5] = (uint8_t)(1 + pick(seed, 2));
	}
	if (pick(seed, 4) == 0)
		ck_assert(text_copy(c.dip.move.other_host, NAME_BYTES, hosts[strcmp(c.dip.host, hosts[0]) == 0]));
	c.dip.is_stopped = pick(seed, 8) == 0;
	if (pick(seed, 8) == 0)
		c.dip = (struct dip_info){ .dip = c.key.addr };
	return c;
}

static struct change random_other(unsigned *seed)
{
	static const char *const sets[] = { "a", "b", "c", "a b", "b c", "" };
	const char *tenant = pick(seed, 2) == 0 ? "shop" : "bank";
	char dip[24];
	struct change c;
	snprintf(dip, sizeof dip, "10.1.%u.%u", pick(seed, 4), 11 + pick(seed, 4));
	switch (pick(seed, 4)) {
	case 0: c = random_host(seed); break;
	case 1: c = random_dip(seed, dip); break;
	case 2: c = test_put_group(tenant, sets[pick(seed, 3)], "in tcp 80 from group a"); break;
	default: c = test_put_policy(dip, tenant, sets[pick(seed, 6)]);
	}
	const struct change deletion = { .key = c.key, .is_delete = true };
	if (pick(seed, 4) != 0)
		return c;
	change_fini(&c);
	return deletion;
}

static struct change random_change(const struct store *s, unsigned *seed)
{
	const struct vip_config *vip = s->vips.n == 0 ? NULL : store_vip(s, pick(seed, s->vips.n));
	const unsigned kind = vip == NULL ? 9 : pick(seed, 10);
	if (kind < 3)
		return (struct change){ .key = object_key_of_addr(OBJECT_VIP, &vip->vip), .is_delete = true };
	if (kind < 5)
		return random_history(vip);
	if (kind == 5)
		return (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, &vip->vip), .is_delete = true };
	return test_put_vip(random_vip(seed));
}

// ---- both ways ----

static struct agent_config *build(const struct store *s, const struct agent_config *previous)
{
	struct agent_config *c;
	ck_assert_int_eq(agent_config_create(s, "host1", N_PORTS, test_handles(), previous, &c, NULL), 0);
	return c;
}

START_TEST(what_changes_in_place_equals_what_is_made_from_scratch)
{
	unsigned seed = test_seed();
	struct store s;
	begin_store(&s);
	struct agent_config *live = build(&s, NULL);
	struct agent_config *spare = build(&s, live);
	for (int i = 0; i < N_STEPS; i++) {
		struct change changes[3];
		struct change_list list = { .n = 1 + pick(&seed, 3), .items = changes };
		struct config_change change;
		for (uint32_t k = 0; k < list.n; k++)
			changes[k] = pick(&seed, 3) == 0 ? random_other(&seed) : random_change(&s, &seed);
		ck_assert_int_eq(config_change_init(&change, &s, &list, false), 0);
		ck_assert(!change.is_all);
		for (uint32_t k = 0; k < list.n; k++)
			apply(&s, changes[k]);
		ck_assert_int_eq(agent_config_update(spare, &s, "host1", test_handles(), &change, live), 0);
		ck_assert_int_eq(agent_config_update(live, &s, "host1", test_handles(), &change, spare), 0);
		struct agent_config *scratch = build(&s, live);
		check_equal(spare, scratch);
		check_equal(live, scratch);
		agent_config_destroy(scratch);
		config_change_fini(&change);
	}
	agent_config_destroy(live);
	agent_config_destroy(spare);
	store_fini(&s);
}
END_TEST

// What did not change is shared with the configuration before: a weight is a change.
START_TEST(owners_follow_the_weights_of_dips)
{
	const char *const dips[] = { "10.1.0.11", "10.1.1.11", NULL };
	enum { N_FLOWS = 1000 };
	struct store s;
	uint32_t n_first[2] = { 0 };
	struct agent_config *configs[2] = { NULL };
	begin_store(&s);
	for (uint32_t k = 0; k < 2; k++) {
		struct vip_config *vip = test_vip("203.0.113.10", "shop", dips);
		vip->endpoints[0].dips[0].weight = k == 0 ? 1 : 9;
		vip->endpoints[0].dips[1].weight = k == 0 ? 9 : 1;
		const be16 port = be16_from(vip->endpoints[0].port);
		const uint8_t protocol = vip->endpoints[0].protocol;
		apply(&s, test_put_vip(vip));
		configs[k] = build(&s, configs[0]);
		const struct endpoint_owners *o =
			agent_config_find_present(configs[k], test_ref4("203.0.113.10"), port, protocol);
		ck_assert_ptr_nonnull(o);
		for (uint64_t i = 0; i < N_FLOWS; i++)
			n_first[k] += addr_ref_equal(owners_of(o, hash_mix64(i)).dips[0], test_ref4(dips[0]));
	}
	ck_assert_uint_lt(n_first[0], N_FLOWS / 5);
	ck_assert_uint_gt(n_first[1], N_FLOWS / 5 * 4);
	agent_config_destroy(configs[0]);
	agent_config_destroy(configs[1]);
	store_fini(&s);
}
END_TEST

static void fail_each_allocation(bool has_others)
{
	unsigned seed = 3;
	struct store s;
	begin_store(&s);
	for (int i = 0; i < 20; i++)
		apply(&s, test_put_vip(random_vip(&seed)));
	struct agent_config *live = build(&s, NULL);
	uint32_t n_failed = 0;
	int code = ERR_NO_MEMORY;
	for (uint64_t n = 0; code != 0; n++) {
		struct agent_config *spare = build(&s, live);
		struct change c[] = { test_put_vip(test_random_vip(&seed, 1)), random_other(&seed),
			                  test_put_dip("10.1.9.9", hosts[n % 2], "new") };
		struct config_change change;
		ck_assert_int_eq(
			config_change_init(&change, &s, &(struct change_list){ .n = has_others ? 3 : 1, .items = c }, false), 0);
		for (int i = 0; i < (has_others ? 3 : 1); i++)
			apply(&s, c[i]);
		if (!has_others)
			change_fini(&c[1]);
		memory_fail_after(n);
		code = agent_config_update(spare, &s, "host1", test_handles(), &change, live);
		memory_fail_after(UINT64_MAX);
		n_failed += code != 0;
		agent_config_destroy(spare);
		config_change_fini(&change);
		agent_config_destroy(live);
		live = build(&s, NULL);
	}
	ck_assert_uint_gt(n_failed, 3);
	agent_config_destroy(live);
	store_fini(&s);
}

START_TEST(an_update_without_memory_says_so_and_leaves_what_can_be_destroyed)
{
	fail_each_allocation(false);
	fail_each_allocation(true);
}
END_TEST

START_TEST(what_does_not_concern_the_host_changes_nothing)
{
	struct store s;
	struct config_change got;
	begin_store(&s);
	apply(&s, test_put_node(OBJECT_HOST, "host2", "10.0.0.22"));
	apply(&s, test_put_group("shop", "a", ""));
	apply(&s, test_put_policy("10.1.1.11", "shop", "a"));
	apply(&s, test_put_vip(fixture_service("203.0.113.10", "10.1.0.11")));
	struct change others[] = { test_put_group("shop", "a", ""),
		                       test_put_policy("10.1.1.11", "shop", "a"),
		                       test_put_vip(fixture_service("203.0.113.10", "10.1.0.11")),
		                       test_delete(OBJECT_DIP_POLICY, "10.9.9.9"),
		                       test_delete(OBJECT_VIP, "203.0.113.99"),
		                       test_delete(OBJECT_DIP, "10.9.9.9"),
		                       test_delete(OBJECT_MUX_DRAIN, "mux1"),
		                       test_delete(OBJECT_HOST, "host7"),
		                       test_put_node(OBJECT_HOST, "host2", "10.0.0.22") };
	struct change_list list = { .n = sizeof others / sizeof *others, .items = others };
	ck_assert_int_eq(config_change_init(&got, &s, &list, false), 0);
	ck_assert(config_change_is_empty(&got));
	config_change_fini(&got);
	for (uint32_t i = 0; i < list.n; i++)
		change_fini(&others[i]);
	struct change moved = test_put_node(OBJECT_HOST, "host2", "10.0.0.23");
	ck_assert_int_eq(config_change_init(&got, &s, &(struct change_list){ .n = 1, .items = &moved }, false), 0);
	ck_assert(!config_change_is_empty(&got) && !got.is_all);
	config_change_fini(&got);
	store_fini(&s);
}
END_TEST

SUITE_MAIN("agent config change", what_changes_in_place_equals_what_is_made_from_scratch,
           owners_follow_the_weights_of_dips, an_update_without_memory_says_so_and_leaves_what_can_be_destroyed,
           what_does_not_concern_the_host_changes_nothing)
