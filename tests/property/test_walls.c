// The compiled walls against a naive twin, which reads every rule of the store for each question. Groups, members, lists and settings change at
// random, and the configuration follows as an agent's does: change by change.
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define N_OF(array) (sizeof(array) / sizeof *(array))
#define ANY_OF(array) (array)[pick(N_OF(array))]

static struct agent_fixture f;
static unsigned seed;

static const char *const tenants[] = { "shop", "other" };
static const char *const names[] = { "a", "b", "c", "d" };
static const char *const dips[] = { "10.1.1.11", "10.1.1.12", "10.1.2.11", "10.1.2.12", "10.1.3.11" }; // two are local
static const char *const others[] = { "10.0.0.31", "10.0.0.22",       "10.0.0.23",   "198.51.100.7",
	                                  "1.0.0.0",   "223.255.255.255", "169.254.77.7" };
static const uint16_t ports[] = { 1, 22, 255, 256, 5353, 8079, 8080, 8080, 65535 };

static unsigned pick(size_t n)
{
	return (unsigned)((size_t)rand_r(&seed) % n);
}

static const char *in_family(const char *ip4, bool is_ip6)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

// ---- the twin ----

static bool holds(const struct ip_prefix *p, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < p->bits + (ip_addr_is_v4(&p->addr) ? 96u : 0); i++)
		if (((p->addr.bytes[i / 8] ^ addr->bytes[i / 8]) & 0x80 >> i % 8) != 0)
			return false;
	return ip_addr_is_same_family(&p->addr, addr);
}

struct question {
	struct ip_addr dip;
	struct ip_addr remote;
	uint8_t protocol;
	uint16_t port;
	uint8_t direction;
};

static bool matches(const struct traffic *t, const struct question *q)
{
	const uint8_t protocol = q->protocol == IP_PROTO_ICMP6 ? TRAFFIC_ICMP : q->protocol;
	return (t->protocol == TRAFFIC_ANY || t->protocol == protocol) &&
	       (t->first_port == 0 || (q->port >= t->first_port && q->port <= t->last_port)) &&
	       (!t->peers.is_set || holds(&t->peers.prefix, &q->remote));
}

static bool is_member(const struct ip_addr *addr, const char *tenant, const char *name)
{
	const struct dip_policy *p = store_lookup_policy(&f.store, addr);
	const struct ip_addr id = security_group_id(tenant, name);
	return p != NULL && store_lookup_group(&f.store, &id) != NULL && dip_policy_has_group(p, &id);
}

static bool groups_allow(const struct question *q)
{
	const struct dip_policy *p = store_lookup_policy(&f.store, &q->dip);
	for (uint32_t i = 0; p != NULL && i < p->n_groups; i++) {
		const struct security_group *g = store_lookup_group(&f.store, &p->groups[i]);
		for (uint32_t k = 0; g != NULL && k < g->n_rules; k++) {
			const struct group_rule *r = &g->rules[k];
			if (r->direction == q->direction && matches(&r->traffic, q) &&
			    (r->group[0] == '\0' || is_member(&q->remote, g->tenant, r->group)))
				return true;
		}
	}
	return p == NULL || p->n_groups == 0;
}

static bool is_node(const struct paged_array *nodes, const struct ip_addr *addr)
{
	bool is = false;
	for (uint32_t i = 0; i < nodes->n; i++) {
		const struct node_info *node = store_at(nodes, i);
		is = is || ip_addr_equal(&node->addr, addr) || ip_addr_equal(&node->addr6, addr);
	}
	return is;
}

static bool is_closed(const struct question *q)
{
	const struct cluster_settings *s = &f.store.settings;
	bool is = is_node(&f.store.muxes, &q->remote) || is_node(&f.store.hosts, &q->remote);
	for (uint32_t i = 0; i < s->n_closed; i++)
		is = is || holds(&s->closed[i], &q->remote);
	for (uint32_t i = 0; i < s->n_host_prefixes; i++)
		is = is || holds(&s->host_prefixes[i], &q->remote);
	const struct ip_prefix link_local = cluster_settings_link_local();
	is = (is && s->infrastructure == WALL_CLOSED) || holds(&link_local, &q->remote);
	for (uint32_t i = 0; i < s->n_open; i++)
		is = is && !matches(&s->open[i].traffic, q);
	return is;
}

static bool is_blocked(const struct question *q)
{
	const struct cluster_settings *s = &f.store.settings;
	const struct dip_policy *own = store_lookup_policy(&f.store, &q->dip);
	bool is = false;
	for (uint32_t i = 0; i < s->n_blocked; i++)
		is = is || matches(&s->blocked[i].traffic, q);
	for (uint32_t i = 0; i < s->n_exempt; i++)
		is = is && !matches(&s->exempt[i].traffic, q);
	for (uint32_t i = 0; own != nullptr && i < own->n_exempt; i++)
		is = is && !matches(&own->exempt[i].traffic, q);
	return is;
}

static bool is_of(const struct ip_addr *addr, const char *tenant)
{
	const struct dip_policy *p = store_lookup_policy(&f.store, addr);
	return p != NULL && strcmp(p->tenant, tenant) == 0;
}

// Lists have one prefix here, and the local DIP is the first of its endpoint.
static bool lists_allow(const struct question *q, uint32_t *ret_n_endpoints)
{
	const struct dip_policy *own = store_lookup_policy(&f.store, &q->dip);
	bool allows = f.store.settings.dip_access != WALL_CLOSED || (own != NULL && is_of(&q->remote, own->tenant));
	for (uint32_t i = 0; i < f.store.vips.n; i++) {
		const struct vip_config *vip = store_vip(&f.store, i);
		for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
			if (e->protocol != q->protocol || e->dips[0].port != q->port || !ip_addr_equal(&e->dips[0].dip, &q->dip))
				continue;
			++*ret_n_endpoints;
			allows = allows || e->n_access == 0 || is_of(&q->remote, vip->tenant) ||
			         holds(&e->access[0].prefix, &q->remote) == e->access[0].allows;
		}
	}
	return allows || *ret_n_endpoints == 0;
}

static enum drop_reason judge_naively(const struct question *q, uint32_t *ret_n_endpoints)
{
	if (q->direction == RULE_OUT && !is_closed(q) && is_blocked(q))
		return DROP_BLOCKED;
	if (q->direction == RULE_OUT)
		return is_closed(q) ? DROP_INFRASTRUCTURE : groups_allow(q) ? DROP_NONE : DROP_GROUP_OUT;
	if (!lists_allow(q, ret_n_endpoints))
		return DROP_ACCESS_DENIED;
	const struct dip_policy *own = store_lookup_policy(&f.store, &q->dip);
	if (own != nullptr && own->firewall == FIREWALL_CLOSED)
		return is_of(&q->remote, own->tenant) ? DROP_NONE : DROP_VM_CLOSED;
	return groups_allow(q) ? DROP_NONE : DROP_GROUP_IN;
}

// ---- chance ----

static struct ip_addr any_addr(bool is_ip6)
{
	struct ip_addr addr = test_addr(in_family(pick(2) == 0 ? ANY_OF(dips) : ANY_OF(others), is_ip6));
	if (pick(3) == 0)
		addr.bytes[15 - pick(is_ip6 ? 16 : 4)] ^= (uint8_t)(1u << pick(8));
	return addr;
}

static struct ip_prefix any_prefix(bool is_ip6)
{
	const uint32_t n_bits = is_ip6 ? 128 : 32;
	const uint32_t n_free = pick(2) == 0 ? pick(6) : pick(n_bits + 1);
	struct ip_prefix p = { any_addr(is_ip6), (uint8_t)(n_bits - n_free) };
	for (uint32_t i = 0; i < n_free; i++)
		p.addr.bytes[15 - i / 8] &= (uint8_t) ~(1u << i % 8);
	return p;
}

static struct traffic any_traffic(bool has_prefix)
{
	static const uint8_t protocols[] = { TRAFFIC_TCP, TRAFFIC_TCP, TRAFFIC_UDP, TRAFFIC_ICMP, 47, TRAFFIC_ANY };
	struct traffic t = { .protocol = ANY_OF(protocols) };
	if (has_prefix)
		t.peers = (struct optional_prefix){ any_prefix(pick(2) == 0), true };
	if ((t.protocol == TRAFFIC_TCP || t.protocol == TRAFFIC_UDP) && pick(5) != 0) {
		const unsigned first = pick(N_OF(ports));
		t.first_port = ports[first];
		t.last_port = ports[first + pick(N_OF(ports) - first)];
	}
	return t;
}

static struct change any_group(void)
{
	struct change c = test_put_group(ANY_OF(tenants), ANY_OF(names), "");
	for (unsigned n = pick(4) == 0 ? pick(600) : 0; n > 0; n--) // so that the others stand in later vectors
		test_add_rule(c.group, test_rule("in esp from 9.9.9.9"));
	for (unsigned n = pick(8); n > 0; n--) {
		const unsigned kind = pick(8);
		struct group_rule r = { .direction = (uint8_t)pick(2), .traffic = any_traffic(kind < 4) };
		if (kind > 4)
			(void)text_copy(r.group, sizeof r.group, ANY_OF(names));
		test_add_rule(c.group, r);
	}
	return c;
}

static struct change any_settings(void)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	c.settings.infrastructure = pick(4) != 0 ? WALL_CLOSED : WALL_OPEN;
	c.settings.dip_access = pick(4) != 0 ? WALL_CLOSED : WALL_OPEN;
	for (unsigned n = pick(3); n > 0; n--)
		c.settings.closed[c.settings.n_closed++] = any_prefix(pick(2) == 0);
	if (pick(4) == 0)
		c.settings.host_prefixes[c.settings.n_host_prefixes++] = any_prefix(pick(2) == 0);
	for (unsigned n = pick(4); n > 0; n--)
		c.settings.open[c.settings.n_open++].traffic = any_traffic(true);
	for (unsigned n = pick(3); n > 0; n--)
		c.settings.blocked[c.settings.n_blocked++].traffic = any_traffic(pick(2) == 0);
	for (unsigned n = pick(2); n > 0; n--) {
		c.settings.exempt[c.settings.n_exempt++].traffic = any_traffic(pick(4) == 0);
	}
	return c;
}

static struct change any_lists(void)
{
	char text[IP_PREFIX_TEXT_BYTES];
	struct vip_config *vip = vip_config_clone(store_vip(&f.store, pick(f.store.vips.n)));
	const bool has_any = pick(4) != 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct ip_prefix prefix = any_prefix(!ip_addr_is_v4(&vip->vip));
		vip->endpoints[i].n_access = 0;
		if (has_any && pick(4) != 0)
			test_add_access(&vip->endpoints[i], ip_prefix_format(&prefix, text), pick(3) != 0);
	}
	return test_put_vip(vip);
}

static struct change any_change(void)
{
	static const char *const sets[] = { "", "a", "b", "a b", "c d", "a b c d" };
	const unsigned kind = pick(10);
	if (kind < 2)
		return kind == 0 ? any_settings() : any_lists();
	struct change c =
		kind < 5 ? any_group() : test_put_policy(in_family(ANY_OF(dips), pick(2) == 0), ANY_OF(tenants), ANY_OF(sets));
	for (unsigned n = kind >= 5 ? pick(3) : 0; n > 0; n--)
		c = test_with_exemption(c, any_traffic(false));
	if (kind >= 8 && c.policy->n_groups < 2) {
		c.policy->n_groups = 0;
		c.policy->firewall = FIREWALL_CLOSED;
	}
	const struct change delete = { .key = c.key, .is_delete = true };
	if (pick(8) != 0)
		return c;
	change_fini(&c);
	return delete;
}

// ---- both ----

static void follow(struct change c)
{
	struct config_change change;
	ck_assert_int_eq(config_change_init(&change, &f.store, &(struct change_list){ 1, 1, &c }, false), 0);
	if (change.is_all) {
		fixture_change(&f, c);
	} else {
		struct agent_config *live;
		ck_assert_int_eq(agent_config_create(&f.store, f.host, 4, f.handles, f.config, &live, NULL), 0);
		ck_assert_int_eq(store_apply(&f.store, &c), 0);
		if (!config_change_is_empty(&change))
			ck_assert_int_eq(agent_config_update(f.config, &f.store, f.host, f.handles, &change, live), 0);
		agent_config_destroy(live);
	}
	config_change_fini(&change);
}

static enum drop_reason ask(void)
{
	static const uint8_t protocols[] = {
		IP_PROTO_TCP, IP_PROTO_TCP, IP_PROTO_UDP, IP_PROTO_ICMP, IP_PROTO_ICMP6, 47, 48
	};
	const bool is_ip6 = pick(2) == 0;
	struct question q = { test_addr(in_family(dips[pick(2)], is_ip6)), any_addr(is_ip6), ANY_OF(protocols), 0,
		                  (uint8_t)pick(2) };
	if (q.protocol == IP_PROTO_TCP || q.protocol == IP_PROTO_UDP)
		q.port = (uint16_t)(ANY_OF(ports) + (pick(2) == 0 ? pick(3) - 1 : 0));
	struct flow_tuple t = { .remote = addr_ref_of_ip4(load32(q.remote.bytes + 12)),
		                    .protocol = q.protocol,
		                    .remote6 = is_ip6 ? q.remote.bytes : NULL };
	t.vip = t.dip = addr_handles_give(f.handles, q.dip.bytes);
	t.vip_port = t.dip_port = be16_from(q.direction == RULE_IN ? q.port : 4000);
	t.remote_port = be16_from(q.direction == RULE_IN ? 4000 : q.port);
	uint32_t n_endpoints = 0;
	const enum drop_reason wanted = judge_naively(&q, &n_endpoints);
	const struct walls *w = f.config->walls;
	ck_assert_int_eq(w == NULL                ? DROP_NONE
	                 : q.direction == RULE_IN ? walls_evaluate_in(w, &t, n_endpoints)
	                                          : walls_evaluate_out(w, &t),
	                 wanted);
	ck_assert(wanted == DROP_NONE || walls_need_flow(w, &t));
	ck_assert(wanted == DROP_NONE || wanted == DROP_INFRASTRUCTURE ||
	          f.config->has_walls[agent_config_lookup_dip(f.config, t.dip)]);
	return wanted;
}

START_TEST(compiled_walls_say_what_the_rules_say)
{
	uint32_t seen[DROP_REASON_COUNT] = { 0 };
	char name[16];
	seed = test_seed();
	fixture_init(&f, 16);
	f.store.cluster.began_fully_closed = true;
	fixture_add_ip6(&f);
	for (unsigned step = 0; step < 1000; step++) {
		follow(any_change());
		(void)text_format(name, sizeof name, "more%u", step); // the numbers of the others move, beyond one vector
		if (step % 2 == 0)
			follow(test_put_group("shop", name, ""));
		for (unsigned i = 0; i < 200; i++)
			seen[ask()]++;
	}
	ck_assert(seen[DROP_NONE] > 1000 && seen[DROP_GROUP_IN] > 1000 && seen[DROP_GROUP_OUT] > 1000);
	ck_assert(seen[DROP_INFRASTRUCTURE] > 1000 && seen[DROP_ACCESS_DENIED] > 100 && seen[DROP_VM_CLOSED] > 1000);
	ck_assert_uint_gt(seen[DROP_BLOCKED], 1000);
	fixture_fini(&f);
}
END_TEST

START_TEST(walls_that_find_no_memory_leave_nothing_behind)
{
	struct walls *w = NULL;
	uint64_t n = 0;
	fixture_init(&f, 16);
	fixture_close_walls(&f);
	fixture_add_access(&f, "203.0.113.10", 80, "192.0.2.0/24", true);
	fixture_change(&f, test_put_group("shop", "a", "in tcp 80 from group a, out udp to 10.0.0.0/8"));
	fixture_change(&f, test_put_policy("10.1.1.11", "shop", "a"));
	fixture_change(&f, test_put_blocked(&f.store.settings, "out tcp 25 to anywhere"));
	const struct walls_source source = {
		.store = &f.store, .host = f.host, .dips = f.config->own.list, .n_dips = f.config->own.n, .handles = f.handles
	};
	for (; w == NULL; n++) {
		memory_fail_after(n);
		const int code = walls_build(&source, &w);
		memory_fail_after(UINT64_MAX);
		ck_assert_int_eq(code, w == NULL ? ERR_NO_MEMORY : 0);
	}
	ck_assert_uint_gt(n, 30);
	walls_destroy(w);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("walls", compiled_walls_say_what_the_rules_say, walls_that_find_no_memory_leave_nothing_behind)
