#include "common/model/routes/export_policy.h"

#include "common/base/hash.h"
#include "common/base/memory.h"

void rule_set_unite(struct rule_set *to, const struct rule_set *from)
{
	for (uint32_t i = 0; i < EXPORT_RULES_MAX / 64; i++)
		to->words[i] |= from->words[i];
}

uint32_t rule_set_pop(struct rule_set *s)
{
	uint32_t i = 0;
	while (i + 1 < EXPORT_RULES_MAX / 64 && s->words[i] == 0)
		i++;
	const uint32_t rule = i * 64 + (uint32_t)__builtin_ctzll(s->words[i]);
	s->words[i] &= s->words[i] - 1;
	return rule;
}

// ---- Rules ----

bool export_peers_select(const struct listed_name *peers, uint32_t n, const char *name, const struct ip_addr *address)
{
	char text[IP_ADDR_TEXT_BYTES];
	if (n == 0)
		return true;
	(void)ip_addr_format(address, text);
	for (uint32_t i = 0; i < n; i++)
		if (strcmp(peers[i].name, name) == 0 || strcmp(peers[i].name, text) == 0)
			return true;
	return false;
}

bool export_rule_needs_filter(const struct export_rule *rule)
{
	return rule->n_peers > 0 || rule->communities.n > 0 || rule->local_pref > 0;
}

static uint64_t hash_advertisement(const struct advertisement *a)
{
	uint64_t hash = 0;
	hash_add_number(&hash, a->local_pref);
	hash_add_number(&hash, a->aggregate_bits[0]);
	hash_add_number(&hash, a->aggregate_bits[1]);
	hash_add_number(&hash, a->n_interfaces > 0);
	hash_add_number(&hash, a->n_peers);
	for (uint32_t i = 0; i < a->n_peers; i++)
		hash_add_text(&hash, a->peers[i].name);
	for (uint32_t i = 0; i < a->n_communities; i++)
		hash_add_text(&hash, a->communities[i].name);
	return hash | 1;
}

static void fill_rule(struct export_rule *rule, const struct advertisement *a, uint64_t hash)
{
	struct communities *communities = &rule->communities;
	*rule = (struct export_rule){ .hash = hash, .local_pref = a->local_pref, .has_interfaces = a->n_interfaces > 0 };
	memcpy(rule->aggregate_bits, a->aggregate_bits, sizeof rule->aggregate_bits);
	for (uint32_t i = 0; i < a->n_peers && i < LIMIT_ADVERTISED_PEERS; i++)
		rule->peers[rule->n_peers++] = a->peers[i];
	for (uint32_t i = 0; i < a->n_communities && i < COMMUNITIES_MAX; i++)
		communities->n += community_parse(a->communities[i].name, &communities->items[communities->n]);
}

// EXPORT_RULES_MAX: there is no room.
static uint32_t intern_rule(struct export_policy *p, const struct advertisement *a)
{
	const uint64_t hash = hash_advertisement(a);
	uint32_t free_rule = p->last_rule + 1;
	if (hash == hash_advertisement(&(struct advertisement){}))
		return EXPORT_RULE_PLAIN;
	for (uint32_t i = p->last_rule; i > EXPORT_RULE_PLAIN; i--) {
		if (p->rules[i].hash == hash)
			return i;
		if (p->rules[i].hash == 0)
			free_rule = i;
	}
	if (free_rule == EXPORT_RULES_MAX)
		return free_rule;
	if (free_rule > p->last_rule)
		p->last_rule = free_rule;
	fill_rule(&p->rules[free_rule], a, hash);
	return free_rule;
}

struct rule_set export_policy_hold(struct export_policy *p, const struct vip_announcement *announced)
{
	struct rule_set rules = { { 0 } };
	if (!announced->is_by_pool)
		rule_set_add(&rules, EXPORT_RULE_PLAIN);
	for (uint32_t i = 0; i < announced->n_own; i++) {
		if (announced->own[i].by != ADVERTISE_BGP)
			continue;
		const uint32_t rule = intern_rule(p, &announced->own[i]);
		if (rule == EXPORT_RULES_MAX) { // the other rules alone might lack a community that confines the route
			p->has_overflowed = true;
			return (struct rule_set){ { 0 } };
		}
		rule_set_add(&rules, rule);
	}
	for (struct rule_set left = rules; !rule_set_is_empty(&left);)
		p->rules[rule_set_pop(&left)].n_vips++;
	return rules;
}

void export_policy_release(struct export_policy *p, struct rule_set rules)
{
	while (!rule_set_is_empty(&rules))
		p->rules[rule_set_pop(&rules)].n_vips--;
}

bool export_policy_is_unrestricted(const struct export_policy *p, struct rule_set rules)
{
	while (!rule_set_is_empty(&rules))
		if (p->rules[rule_set_pop(&rules)].n_peers == 0)
			return true;
	return false;
}

bool export_policy_is_for_gateways(const struct export_policy *p, struct rule_set rules)
{
	while (!rule_set_is_empty(&rules)) {
		const struct export_rule *rule = &p->rules[rule_set_pop(&rules)];
		if (rule->n_peers == 0 && !rule->has_interfaces)
			return true;
	}
	return false;
}

// ---- Tags ----

static bool is_tag_taken(const struct export_policy *p, uint32_t value)
{
	for (uint32_t i = 0; i < p->n_tags; i++)
		if (p->tags[i].value == value)
			return true;
	return value <= EXPORT_TAG_REJECTED;
}

static uint32_t add_tag(struct export_policy *p, const struct rule_set *rules, uint64_t hash)
{
	uint32_t value = (uint32_t)(hash_mix64(hash) >> 34); // BIRD prints numbers with a sign
	if (p->n_tags == EXPORT_TAGS_MAX) {
		p->has_overflowed = true;
		return EXPORT_TAG_REJECTED;
	}
	while (is_tag_taken(p, value))
		value++;
	p->tags[p->n_tags++] = (struct export_tag){ .rules = *rules, .value = value };
	p->generation++;
	return value;
}

uint32_t export_policy_tag(struct export_policy *p, const struct rule_set *rules)
{
	uint64_t hash = 0;
	bool needs_filter = false;
	for (struct rule_set left = *rules; !rule_set_is_empty(&left);) {
		const struct export_rule *rule = &p->rules[rule_set_pop(&left)];
		hash += rule->hash + 1;
		needs_filter |= export_rule_needs_filter(rule);
	}
	if (!needs_filter || p->lacks_filters)
		return 0;
	for (struct export_tag *t = p->tags; t < p->tags + p->n_tags; t++) {
		if (rule_set_equal(&t->rules, rules)) {
			t->is_retired = false;
			t->retired_at = mono_from_us(0);
			return t->value;
		}
	}
	return add_tag(p, rules, hash);
}

void export_policy_sweep(struct export_policy *p, struct mono_time now)
{
	const bool is_short = p->n_tags > EXPORT_TAGS_MAX / 4 * 3 || p->last_rule > EXPORT_RULES_MAX / 4 * 3;
	struct rule_set tagged = { { 0 } };
	uint32_t n_kept = 0;
	for (struct export_tag *t = p->tags; t < p->tags + p->n_tags; t++) {
		if (t->is_retired && t->retired_at.us == 0)
			t->retired_at = now;
		if (t->is_retired && (is_short || mono_elapsed_us(t->retired_at, now) >= EXPORT_TAG_LINGER_US))
			continue;
		rule_set_unite(&tagged, &t->rules);
		p->tags[n_kept++] = *t;
	}
	p->n_tags = n_kept;
	for (uint32_t i = p->last_rule; i > EXPORT_RULE_PLAIN; i--) {
		if (p->rules[i].n_vips > 0 || rule_set_has(&tagged, i))
			continue;
		p->rules[i].hash = 0;
		p->last_rule -= i == p->last_rule;
	}
}

struct export_policy *export_policy_copy(const struct export_policy *p)
{
	struct export_policy *copy = memory_array(1, sizeof *copy);
	if (copy != nullptr)
		memcpy(copy, p, offsetof(struct export_policy, rules) + (p->last_rule + 1) * sizeof *p->rules);
	return copy;
}
