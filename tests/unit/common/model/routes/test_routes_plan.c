#include "tests/support/suite.h"

#include <string.h>
#include <time.h>

#include "common/base/memory.h"
#include "common/model/routes/routes_plan.h"

enum { N = 64 };

static struct vip_route route(uint32_t i, uint8_t protocol)
{
	return (struct vip_route){ .dst = { ip_addr_from_v4(be32_from(0xcb007100 + i)), 32 }, .protocol = protocol };
}

// 0: no route; else its protocol.
static uint32_t fill(struct vip_route *routes, const uint8_t *protocols)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < N; i++)
		if (protocols[i] != 0)
			routes[n++] = route(i, protocols[i]);
	return n;
}

static uint32_t number_of(const struct vip_route *r)
{
	return be32_to(ip_addr_to_v4(&r->dst.addr)) - 0xcb007100;
}

static void apply(uint8_t *protocols, const struct routes_plan *plan)
{
	for (uint32_t i = 0; i < plan->n_remove; i++) {
		uint32_t k = number_of(&plan->remove[i]);
		ck_assert_uint_ne(protocols[k], 0);
		ck_assert_uint_eq(protocols[k], plan->remove[i].protocol);
		protocols[k] = 0;
	}
	for (uint32_t i = 0; i < plan->n_add; i++) {
		uint32_t k = number_of(&plan->add[i]);
		ck_assert_uint_ne(protocols[k], plan->add[i].protocol); // nothing is added that is there
		protocols[k] = plan->add[i].protocol;
	}
}

START_TEST(the_plan_leads_from_what_is_there_to_what_is_wanted)
{
	unsigned seed = test_seed();
	for (int round = 0; round < 2000; round++) {
		struct vip_route wanted[N], present[N];
		uint8_t wants[N], has[N];
		unsigned density = 1 + (unsigned)rand_r(&seed) % 8;
		uint8_t protocol = rand_r(&seed) % 2 == 0 ? 200 : 201;
		for (uint32_t i = 0; i < N; i++) {
			wants[i] = (unsigned)rand_r(&seed) % 8 < density ? protocol : 0;
			has[i] = rand_r(&seed) % 8 < 4 ? 0 : rand_r(&seed) % 2 == 0 ? 200 : 201;
		}
		struct routes_plan plan;
		ck_assert_int_eq(routes_plan_make(wanted, fill(wanted, wants), present, fill(present, has), &plan), 0);
		apply(has, &plan);
		ck_assert_msg(memcmp(has, wants, sizeof has) == 0, "seed %u", seed);
		routes_plan_fini(&plan);
	}
}
END_TEST

START_TEST(another_protocol_is_a_replacement_without_a_removal)
{
	struct vip_route present[] = { route(1, 200), route(2, 200) };
	struct vip_route wanted[] = { route(1, 201), route(2, 201) };
	struct routes_plan plan;
	ck_assert_int_eq(routes_plan_make(wanted, 2, present, 2, &plan), 0);
	ck_assert_uint_eq(plan.n_remove, 0);
	ck_assert_uint_eq(plan.n_add, 2);
	ck_assert_uint_eq(plan.add[0].protocol, 201);
	routes_plan_fini(&plan);
}
END_TEST

START_TEST(nothing_to_do_is_an_empty_plan)
{
	struct vip_route one = route(1, 200);
	struct routes_plan plan;
	ck_assert_int_eq(routes_plan_make(&one, 1, &one, 1, &plan), 0);
	ck_assert_uint_eq(plan.n_add + plan.n_remove, 0);
	routes_plan_fini(&plan);
	ck_assert_int_eq(routes_plan_make(NULL, 0, NULL, 0, &plan), 0);
	ck_assert_uint_eq(plan.n_add + plan.n_remove, 0);
	routes_plan_fini(&plan);
}
END_TEST

START_TEST(a_failed_allocation_is_an_answer)
{
	struct vip_route one = route(1, 200);
	for (uint64_t n = 0; n < 2; n++) {
		struct routes_plan plan;
		memory_fail_after(n);
		ck_assert_int_eq(routes_plan_make(&one, 1, &one, 1, &plan), ERR_NO_MEMORY);
		memory_fail_after(UINT64_MAX);
	}
}
END_TEST

static struct ip_prefix prefix(const char *text)
{
	struct ip_prefix p;
	ck_assert_int_eq(ip_prefix_parse(text, &p, NULL), 0);
	return p;
}

static struct route_prefixes prefixes(const char *a, const char *b)
{
	struct route_prefixes p = { 0 };
	if (a != NULL)
		p.items[p.n++] = prefix(a);
	if (b != NULL)
		p.items[p.n++] = prefix(b);
	return p;
}

START_TEST(vips_inside_a_prefix_are_announced_by_it_and_the_others_alone)
{
	static const char *const vips[] = { "192.0.2.1",   "198.51.100.7", "203.0.113.10", "203.0.113.11",
		                                "203.0.114.1", "2001:db8::1",  "2001:db8::2",  "2001:db9::1" };
	static const char *const wanted[] = { "192.0.2.1/32",   "198.51.100.7/32", "203.0.113.0/24",
		                                  "203.0.114.1/32", "2001:db8::/32",   "2001:db9::1/128" };
	struct routed_vip addrs[8];
	for (int i = 0; i < 8; i++)
		addrs[i] = (struct routed_vip){ .vip = prefix(vips[i]).addr };
	struct route_prefixes p = prefixes("203.0.113.0/24", "2001:db8::/32");
	struct vip_route *routes;
	uint32_t n;
	ck_assert_int_eq(vip_routes_make(addrs, 8, &(struct route_settings){ .prefixes = &p }, 201, &routes, &n), 0);
	ck_assert_uint_eq(n, 6);
	for (uint32_t i = 0; i < n; i++) {
		uint32_t n_found = 0;
		for (uint32_t k = 0; k < n; k++) {
			struct ip_prefix one = prefix(wanted[k]);
			n_found += ip_addr_equal(&routes[i].dst.addr, &one.addr) && routes[i].dst.bits == one.bits;
		}
		ck_assert_uint_eq(n_found, 1);
		ck_assert_uint_eq(routes[i].protocol, 201);
		ck_assert(i == 0 || vip_route_compare_items(&routes[i - 1], &routes[i]) < 0);
	}
	memory_free(routes);
}
END_TEST

START_TEST(a_prefix_without_a_vip_is_not_announced)
{
	struct routed_vip one = { .vip = prefix("203.0.114.1").addr };
	struct route_prefixes p = prefixes("203.0.113.0/24", NULL);
	struct vip_route *routes;
	uint32_t n;
	ck_assert_int_eq(vip_routes_make(&one, 1, &(struct route_settings){ .prefixes = &p }, 200, &routes, &n), 0);
	ck_assert_uint_eq(n, 1);
	ck_assert_uint_eq(routes[0].dst.bits, 32);
	memory_free(routes);
	ck_assert_int_eq(vip_routes_make(NULL, 0, &(struct route_settings){ .prefixes = &p }, 200, &routes, &n), 0);
	ck_assert_uint_eq(n, 0);
	memory_free(routes);
}
END_TEST

START_TEST(a_diverted_vip_leaves_its_prefix_and_a_blackholed_one_is_discarded_there)
{
	static const struct {
		const char *vip;
		enum vip_way way;
	} vips[] = { { "203.0.113.1", VIP_ROUTED }, { "203.0.113.5", VIP_DIVERTED },   { "203.0.113.7", VIP_BLACKHOLED },
		         { "203.0.113.9", VIP_ROUTED }, { "203.0.114.1", VIP_BLACKHOLED }, { "203.0.114.2", VIP_DIVERTED },
		         { "203.0.114.3", VIP_ROUTED } };
	static const struct {
		const char *dst;
		uint8_t protocol;
	} wanted[] = { { "203.0.113.0/24", 201 },
		           { "203.0.113.5", 202 },
		           { "203.0.113.7", 203 },
		           { "203.0.114.2", 202 },
		           { "203.0.114.3", 201 } };
	struct routed_vip routed[7];
	struct route_prefixes p = prefixes("203.0.113.0/24", NULL);
	struct vip_route *routes;
	uint32_t n;
	for (uint32_t i = 0; i < 7; i++)
		routed[i] = (struct routed_vip){ .vip = prefix(vips[i].vip).addr, .way = vips[i].way };
	ck_assert_int_eq(vip_routes_make(routed, 7, &(struct route_settings){ .prefixes = &p }, 201, &routes, &n), 0);
	ck_assert_uint_eq(n, 5);
	for (uint32_t i = 0; i < n; i++) {
		struct ip_prefix dst = prefix(wanted[i].dst);
		ck_assert(ip_addr_equal(&routes[i].dst.addr, &dst.addr) && routes[i].dst.bits == dst.bits);
		ck_assert_uint_eq(routes[i].protocol, wanted[i].protocol);
	}
	memory_free(routes);
}
END_TEST

START_TEST(prefixes_are_checked)
{
	static const struct {
		const char *a, *b, *complaint; // NULL: right
	} cases[] = {
		{ "203.0.113.0/24", "203.0.114.0/24", NULL },
		{ "203.0.113.0/25", "203.0.113.128/25", NULL },
		{ "203.0.113.0/24", "2001:db8::/32", NULL },
		{ "203.0.113.7/32", NULL, NULL },
		{ "203.0.113.1/24", NULL, "203.0.113.1/24 has bits beyond its length" },
		{ "2001:db8::1/32", NULL, "2001:db8::1/32 has bits beyond its length" },
		{ "0.0.0.0/0", NULL, "0.0.0.0/0 would announce everything" },
		{ "203.0.113.0/24", "203.0.113.128/25", "203.0.113.0/24 and 203.0.113.128/25 overlap" },
		{ "203.0.113.128/25", "203.0.112.0/20", "203.0.113.128/25 and 203.0.112.0/20 overlap" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct route_prefixes p = prefixes(cases[i].a, cases[i].b);
		struct error err = { 0 };
		int code = route_prefixes_check(&p, &err);
		ck_assert_int_eq(code, cases[i].complaint == NULL ? 0 : ERR_INVALID);
		ck_assert_str_eq(err.text, cases[i].complaint == NULL ? "" : cases[i].complaint);
	}
}
END_TEST

// ---- Advertisements ----

static struct export_policy policy;

static struct rule_set hold(struct advertisement a)
{
	a.by = ADVERTISE_BGP;
	return export_policy_hold(&policy, &(struct vip_announcement){ .own = &a, .n_own = 1, .is_by_pool = true });
}

START_TEST(an_aggregate_takes_the_place_of_the_covering_prefix)
{
	static const struct {
		const char *vip;
		const char *dst; // NULL: no route
		enum vip_way way;
		uint8_t aggregate;
	} cases[] = {
		{ "203.0.113.77", "203.0.113.0/24", VIP_ROUTED, 0 },
		{ "203.0.113.77", "203.0.113.77/32", VIP_ROUTED, 32 },
		{ "203.0.113.77", "203.0.113.64/27", VIP_ROUTED, 27 },
		{ "203.0.114.77", "203.0.114.77/32", VIP_BLACKHOLED, 27 },
		{ "203.0.114.77", NULL, VIP_BLACKHOLED, 32 },
		{ "2001:db8::1f", "2001:db8::10/124", VIP_ROUTED, 124 },
		{ "2001:db8:0:1::/64", "2001:db8:0:1::/64", VIP_ROUTED, 128 },
	};
	const struct route_prefixes covers = prefixes("203.0.113.0/24", NULL);
	memset(&policy, 0, sizeof policy);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct ip_prefix own = prefix(cases[i].vip);
		struct advertisement a = { .local_pref = 1 };
		a.aggregate_bits[!ip_addr_is_v4(&own.addr)] = cases[i].aggregate;
		const struct routed_vip vip = { .vip = own.addr, .way = cases[i].way, .bits = own.bits, .rules = hold(a) };
		struct vip_route *routes;
		uint32_t n;
		ck_assert_int_eq(vip_routes_make(&vip, 1, &(struct route_settings){ &covers, &policy }, 200, &routes, &n), 0);
		ck_assert_uint_eq(n, cases[i].dst != NULL);
		if (n > 0) {
			const struct ip_prefix dst = prefix(cases[i].dst);
			ck_assert_msg(ip_prefix_compare(&routes[0].dst, &dst) == 0 && routes[0].tag != 0, "%s", cases[i].dst);
		}
		memory_free(routes);
	}
}
END_TEST

START_TEST(a_tag_depends_only_on_its_rules_and_outlives_its_routes_for_a_while)
{
	memset(&policy, 0, sizeof policy);
	struct rule_set rules = hold((struct advertisement){ .local_pref = 1 });
	const uint32_t tag = export_policy_tag(&policy, &rules);
	export_policy_release(&policy, rules);
	policy.tags[0].is_retired = true;
	export_policy_sweep(&policy, mono_from_us(1));
	export_policy_sweep(&policy, mono_from_us(EXPORT_TAG_LINGER_US));
	ck_assert(policy.n_tags == 1 && policy.last_rule == 1);
	export_policy_sweep(&policy, mono_from_us(1 + EXPORT_TAG_LINGER_US));
	ck_assert(policy.n_tags == 0 && policy.last_rule == 0);
	rules = hold((struct advertisement){ .local_pref = 2 });
	ck_assert_uint_ne(export_policy_tag(&policy, &rules), tag);
	rules = hold((struct advertisement){ .local_pref = 1 });
	ck_assert_uint_eq(export_policy_tag(&policy, &rules), tag);
}
END_TEST

START_TEST(routes_beyond_the_limits_are_withheld_until_there_is_room)
{
	struct rule_set rules = { { 0 } };
	memset(&policy, 0, sizeof policy);
	for (uint32_t i = 1; i < EXPORT_RULES_MAX; i++) {
		rules = hold((struct advertisement){ .local_pref = i });
		ck_assert_uint_gt(export_policy_tag(&policy, &rules), EXPORT_TAG_REJECTED);
	}
	rule_set_add(&rules, 2);
	ck_assert(export_policy_tag(&policy, &rules) > EXPORT_TAG_REJECTED && !policy.has_overflowed);
	rule_set_add(&rules, 3);
	ck_assert(export_policy_tag(&policy, &rules) == EXPORT_TAG_REJECTED && policy.has_overflowed);
	rules = hold((struct advertisement){ .local_pref = 999 });
	ck_assert(rule_set_is_empty(&rules));
	export_policy_release(&policy, policy.tags[0].rules);
	policy.tags[0].is_retired = true;
	export_policy_sweep(&policy, mono_from_us(1));
	rules = hold((struct advertisement){ .local_pref = 999 });
	ck_assert_uint_gt(export_policy_tag(&policy, &rules), EXPORT_TAG_REJECTED);
}
END_TEST

SUITE_MAIN("mux routes plan", an_aggregate_takes_the_place_of_the_covering_prefix,
           a_tag_depends_only_on_its_rules_and_outlives_its_routes_for_a_while,
           routes_beyond_the_limits_are_withheld_until_there_is_room,
           the_plan_leads_from_what_is_there_to_what_is_wanted, another_protocol_is_a_replacement_without_a_removal,
           nothing_to_do_is_an_empty_plan, a_failed_allocation_is_an_answer,
           vips_inside_a_prefix_are_announced_by_it_and_the_others_alone, a_prefix_without_a_vip_is_not_announced,
           a_diverted_vip_leaves_its_prefix_and_a_blackholed_one_is_discarded_there, prefixes_are_checked)
