#include "common/model/routes/routes_plan.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"

// Of 128 bits.
static uint32_t bits_of(const struct ip_prefix *p)
{
	return ip_addr_is_v4(&p->addr) ? 96u + p->bits : p->bits;
}

static bool is_same_start(const struct ip_addr *a, const struct ip_addr *b, uint32_t bits)
{
	uint8_t rest = (uint8_t)(0xff00u >> bits % 8);
	return memcmp(a->bytes, b->bytes, bits / 8) == 0 &&
	       (bits % 8 == 0 || ((a->bytes[bits / 8] ^ b->bytes[bits / 8]) & rest) == 0);
}

bool route_prefix_covers(const struct ip_prefix *prefix, const struct ip_addr *addr)
{
	return ip_addr_is_v4(&prefix->addr) == ip_addr_is_v4(addr) && is_same_start(&prefix->addr, addr, bits_of(prefix));
}

static bool has_bits_behind(const struct ip_prefix *p)
{
	uint32_t bits = bits_of(p);
	for (uint32_t i = bits; i < 128; i++)
		if ((p->addr.bytes[i / 8] & 0x80u >> i % 8) != 0)
			return true;
	return false;
}

int route_prefixes_check(const struct route_prefixes *p, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	char other[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < p->n; i++) {
		const struct ip_prefix *a = &p->items[i];
		ip_addr_format(&a->addr, text);
		if (a->bits == 0)
			return error_set(err, ERR_INVALID, "%s/0 would announce everything", text);
		if (has_bits_behind(a))
			return error_set(err, ERR_INVALID, "%s/%u has bits beyond its length", text, a->bits);
		for (uint32_t k = 0; k < i; k++) {
			const struct ip_prefix *b = &p->items[k];
			if (route_prefix_covers(a, &b->addr) || route_prefix_covers(b, &a->addr))
				return error_set(err, ERR_INVALID, "%s/%u and %s/%u overlap", ip_addr_format(&b->addr, other), b->bits,
				                 text, a->bits);
		}
	}
	return 0;
}

static const struct ip_prefix *find_cover(const struct ip_prefix *own, const struct route_prefixes *prefixes)
{
	for (uint32_t i = 0; i < prefixes->n; i++)
		if (prefixes->items[i].bits <= own->bits && route_prefix_covers(&prefixes->items[i], &own->addr))
			return &prefixes->items[i];
	return NULL;
}

static struct ip_prefix own_prefix(const struct routed_vip *v)
{
	if (v->bits != 0)
		return (struct ip_prefix){ v->vip, v->bits };
	return (struct ip_prefix){ v->vip, ip_addr_is_v4(&v->vip) ? 32 : 128 };
}

static struct ip_prefix widen(struct ip_prefix prefix, uint8_t bits)
{
	if (bits < prefix.bits)
		prefix.bits = bits;
	for (uint32_t i = bits_of(&prefix); i < 128; i++)
		prefix.addr.bytes[i / 8] &= (uint8_t) ~(0x80u >> i % 8);
	return prefix;
}

// The VIP's route by one rule, whose aggregate takes precedence over a covering prefix. False: it has none.
static bool make_route(const struct routed_vip *v, const struct route_settings *settings, uint32_t rule,
                       uint8_t protocol, struct vip_route *ret_route)
{
	const struct ip_prefix own = own_prefix(v);
	const struct ip_prefix *cover = find_cover(&own, settings->prefixes);
	struct ip_prefix dst = cover != NULL ? *cover : own;
	if (v->cover_bits != 0)
		dst = widen(own, v->cover_bits);
	if (rule != EXPORT_RULE_PLAIN) {
		const struct export_rule *r = &settings->policy->rules[rule];
		const uint8_t bits = r->aggregate_bits[!ip_addr_is_v4(&v->vip)];
		if (r->n_peers > 0 && settings->policy->lacks_filters)
			return false;
		if (bits != 0)
			dst = widen(own, bits);
	}
	if (v->way == VIP_BLACKHOLED && cover == NULL && dst.bits == own.bits)
		return false;
	switch (v->way) {
	case VIP_ROUTED: *ret_route = (struct vip_route){ .dst = dst, .protocol = protocol }; break;
	case VIP_DIVERTED: *ret_route = (struct vip_route){ .dst = own, .protocol = ROUTES_PROTOCOL_DIVERTED }; break;
	case VIP_BLACKHOLED: *ret_route = (struct vip_route){ .dst = own, .protocol = ROUTES_PROTOCOL_BLACKHOLE }; break;
	}
	rule_set_add(&ret_route->rules, rule);
	return true;
}

static struct rule_set rules_of(const struct routed_vip *v)
{
	struct rule_set rules = v->rules;
	if (rule_set_is_empty(&rules))
		rule_set_add(&rules, EXPORT_RULE_PLAIN);
	return rules;
}

static int compare(const struct ip_prefix *a, const struct ip_prefix *b)
{
	int order = ip_addr_compare(&a->addr, &b->addr);
	return order != 0 ? order : (int)a->bits - (int)b->bits;
}

int vip_route_compare_items(const void *a, const void *b)
{
	return compare(&((const struct vip_route *)a)->dst, &((const struct vip_route *)b)->dst);
}

struct route_list {
	uint32_t n;
	uint32_t capacity;
	struct vip_route *items;
	bool is_out_of_memory;
};

// A route joins the last one if both have the same destination.
static void append_route(struct route_list *l, struct vip_route route)
{
	if (l->n > 0 && compare(&l->items[l->n - 1].dst, &route.dst) == 0) {
		rule_set_unite(&l->items[l->n - 1].rules, &route.rules);
		return;
	}
	struct vip_route *items = memory_grow(l->items, l->n, &l->capacity, sizeof route);
	l->is_out_of_memory |= items == NULL;
	if (items == NULL)
		return;
	l->items = items;
	l->items[l->n++] = route;
}

static void sort_routes(struct route_list *l)
{
	const uint32_t n = l->n;
	if (n > 1)
		qsort(l->items, n, sizeof *l->items, vip_route_compare_items);
	l->n = 0;
	for (uint32_t i = 0; i < n; i++)
		append_route(l, l->items[i]);
}

// Sorted, and without tags.
static struct route_list list_routes(const struct routed_vip *vips, uint32_t n_vips,
                                     const struct route_settings *settings, uint8_t protocol)
{
	struct route_list l = { 0 };
	struct vip_route route = { 0 };
	for (uint32_t i = 0; i < n_vips; i++)
		for (struct rule_set rules = rules_of(&vips[i]); !rule_set_is_empty(&rules);)
			if (make_route(&vips[i], settings, rule_set_pop(&rules), protocol, &route))
				append_route(&l, route);
	sort_routes(&l);
	return l;
}

static void tag_routes(struct route_list *l, struct export_policy *policy)
{
	for (uint32_t i = 0; policy != NULL && i < l->n; i++)
		l->items[i].tag = export_policy_tag(policy, &l->items[i].rules);
}

int vip_routes_make(const struct routed_vip *vips, uint32_t n_vips, const struct route_settings *settings,
                    uint8_t protocol, struct vip_route **ret_routes, uint32_t *ret_n)
{
	struct route_list l = list_routes(vips, n_vips, settings, protocol);
	if (l.is_out_of_memory) {
		memory_free(l.items);
		return ERR_NO_MEMORY;
	}
	tag_routes(&l, settings->policy);
	*ret_routes = l.items;
	*ret_n = l.n;
	return 0;
}

int routes_plan_make(const struct vip_route *wanted, uint32_t n_wanted, const struct vip_route *present,
                     uint32_t n_present, struct routes_plan *ret_plan)
{
	struct routes_plan plan = { .add = memory_array(n_wanted, sizeof *plan.add),
		                        .remove = memory_array(n_present, sizeof *plan.remove) };
	if (plan.add == NULL || plan.remove == NULL) {
		routes_plan_fini(&plan);
		return ERR_NO_MEMORY;
	}
	uint32_t w = 0;
	uint32_t p = 0;
	while (w < n_wanted || p < n_present) {
		int order = w == n_wanted ? 1 : p == n_present ? -1 : compare(&wanted[w].dst, &present[p].dst);
		if (order == 0 && wanted[w].protocol == present[p].protocol && wanted[w].tag == present[p].tag) {
			w++;
			p++;
		} else if (order > 0) {
			plan.remove[plan.n_remove++] = present[p++];
		} else {
			plan.add[plan.n_add++] = wanted[w++];
			p += order == 0; // it is replaced
		}
	}
	*ret_plan = plan;
	return 0;
}

// ---- Routes that VIPs share ----

static int compare_shares(const void *a, const void *b)
{
	const struct route_share *x = a;
	const struct route_share *y = b;
	const int order = compare(&x->dst, &y->dst);
	return order != 0 ? order : (int)x->rule - (int)y->rule;
}

static uint32_t find_share(const struct route_shares *s, const struct ip_prefix *dst, uint32_t rule, bool *ret_found)
{
	const struct route_share key = { .dst = *dst, .rule = rule };
	return sorted_find(&key, s->items, s->n, sizeof key, compare_shares, ret_found);
}

static struct rule_set shared_rules(const struct route_shares *s, const struct ip_prefix *dst)
{
	struct rule_set rules = { { 0 } };
	bool is_found;
	for (uint32_t i = find_share(s, dst, 0, &is_found); i < s->n && compare(&s->items[i].dst, dst) == 0; i++)
		rule_set_add(&rules, s->items[i].rule);
	return rules;
}

bool route_shares_have(const struct route_shares *shares, const struct ip_prefix *dst)
{
	const struct rule_set rules = shared_rules(shares, dst);
	return !rule_set_is_empty(&rules);
}

static int count_share(struct route_shares *s, const struct ip_prefix *dst, uint32_t rule, int by)
{
	bool is_found;
	const uint32_t i = find_share(s, dst, rule, &is_found);
	if (!is_found) {
		struct route_share *items = memory_grow(s->items, s->n, &s->capacity, sizeof *items);
		if (items == NULL)
			return ERR_NO_MEMORY;
		s->items = items;
		memmove(items + i + 1, items + i, (s->n++ - i) * sizeof *items);
		items[i] = (struct route_share){ .dst = *dst, .rule = rule };
	}
	s->items[i].n_vips += (uint32_t)by;
	if (s->items[i].n_vips == 0)
		memmove(s->items + i, s->items + i + 1, (--s->n - i) * sizeof *s->items);
	return 0;
}

static bool is_shared(const struct routed_vip *v, const struct ip_prefix *dst, const struct route_prefixes *prefixes)
{
	const struct ip_prefix *cover = find_cover(dst, prefixes);
	return dst->bits < own_prefix(v).bits || (cover != NULL && cover->bits == dst->bits);
}

static int count_vip(struct route_counts *c, struct route_shares *shares, const struct route_settings *settings,
                     const struct routed_vip *v, int by)
{
	bool has_route = false;
	bool has_own_route = false;
	for (struct rule_set rules = rules_of(v); !rule_set_is_empty(&rules);) {
		const uint32_t rule = rule_set_pop(&rules);
		struct vip_route route = { 0 };
		if (!make_route(v, settings, rule, 0, &route))
			continue;
		has_route = true;
		if (!is_shared(v, &route.dst, settings->prefixes)) {
			has_own_route = true;
			continue;
		}
		c->n_routes -= route_shares_have(shares, &route.dst);
		if (count_share(shares, &route.dst, rule, by) != 0)
			return ERR_NO_MEMORY;
		c->n_routes += route_shares_have(shares, &route.dst);
	}
	if (has_own_route)
		c->n_routes += (uint32_t)by;
	if (has_route && v->way != VIP_BLACKHOLED && !v->is_cover)
		c->n_announced += (uint32_t)by;
	return 0;
}

int route_counts_add(struct route_counts *c, struct route_shares *shares, const struct route_settings *settings,
                     const struct routed_vip *vips, uint32_t n_vips, int by)
{
	for (uint32_t i = 0; i < n_vips; i++)
		if (count_vip(c, shares, settings, &vips[i], by) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

int routes_plan_change(const struct routed_change *change, const struct route_settings *settings,
                       const struct route_shares *shares, struct routes_plan *ret_plan)
{
	struct route_list before = list_routes(change->before, change->n_before, settings, 0);
	struct route_list after = list_routes(change->after, change->n_after, settings, change->protocol);
	const uint32_t n_sorted = after.n;
	for (uint32_t i = 0; i < before.n; i++) {
		struct vip_route *old = &before.items[i];
		old->protocol = 0;
		const bool is_listed = sorted_lookup(old, after.items, n_sorted, sizeof *old, vip_route_compare_items) != NULL;
		if (!is_listed && route_shares_have(shares, &old->dst)) // other VIPs keep it, perhaps with fewer rules
			append_route(&after, (struct vip_route){ .dst = old->dst, .protocol = change->protocol });
	}
	sort_routes(&after);
	for (uint32_t i = 0; i < after.n; i++) {
		const struct rule_set others = shared_rules(shares, &after.items[i].dst);
		rule_set_unite(&after.items[i].rules, &others);
	}
	tag_routes(&after, settings->policy);
	int code = ERR_NO_MEMORY;
	if (!before.is_out_of_memory && !after.is_out_of_memory)
		code = routes_plan_make(after.items, after.n, before.items, before.n, ret_plan);
	memory_free(before.items);
	memory_free(after.items);
	return code;
}

void routes_plan_fini(struct routes_plan *plan)
{
	memory_free(plan->add);
	memory_free(plan->remove);
	*plan = (struct routes_plan){ 0 };
}
