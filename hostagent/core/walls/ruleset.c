#include "hostagent/core/walls/ruleset.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/packet/headers.h"

#define ALL_KEYS (~(range_key)0)

static struct key_range service_range(const struct traffic *t, uint8_t protocol, uint32_t bit)
{
	if (protocol == TRAFFIC_ANY)
		return (struct key_range){ 0, ALL_KEYS, bit };
	const range_key first = ruleset_service_key(protocol, t->first_port);
	const range_key last = ruleset_service_key(protocol, t->first_port != 0 ? t->last_port : UINT16_MAX);
	return (struct key_range){ first << 64, last << 64 | ALL_KEYS >> 24, bit };
}

static int compile_services(struct ruleset *s, struct key_range *ranges)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < s->n_rules; i++) {
		const struct rule *r = &s->rules[i];
		const bool has_group = r->group != RULE_NO_GROUP;
		const uint32_t bit = has_group ? 64 * s->rule_words + r->group : i;
		if (has_group && range_row_words(r->group + 1u) > s->group_words)
			s->group_words = range_row_words(r->group + 1u);
		ranges[n++] = service_range(&r->traffic, r->traffic.protocol, bit);
		if (r->traffic.protocol == TRAFFIC_ICMP)
			ranges[n++] = service_range(&r->traffic, IP_PROTO_ICMP6, bit);
	}
	return range_trie_init(&s->services, ranges, n, s->rule_words + s->group_words);
}

static int compile_addresses(struct ruleset *s, struct key_range *ranges, bool is_ip6)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < s->n_rules; i++) {
		const struct optional_prefix *peers = &s->rules[i].traffic.peers;
		const struct peer_key key = peer_key_of(&peers->prefix.addr);
		if (s->rules[i].group != RULE_NO_GROUP || (peers->is_set && key.is_ip6 != is_ip6))
			continue;
		const range_key first = (range_key)key.high << 64 | key.low;
		const range_key mask = peers->prefix.bits < 128 ? ALL_KEYS >> peers->prefix.bits : 0;
		ranges[n++] = (struct key_range){ first & ~mask, first | mask, i };
	}
	return range_trie_init(&s->addresses[is_ip6], ranges, n, s->rule_words);
}

bool ruleset_matches_all(const struct ruleset *s, const uint64_t *service, bool is_ip6)
{
	for (uint32_t i = 0; i < s->n_rules; i++) {
		const struct optional_prefix *peers = &s->rules[i].traffic.peers;
		if ((service[i / 64] >> i % 64 & 1) != 0 &&
		    (!peers->is_set || (peers->prefix.bits == 0 && ip_addr_is_v4(&peers->prefix.addr) != is_ip6)))
			return true;
	}
	return false;
}

static bool has_rules(const struct ruleset *s, const struct rule *rules, uint32_t n)
{
	if (s->n_rules != n)
		return false;
	for (uint32_t i = 0; i < n; i++) {
		const struct traffic *a = &s->rules[i].traffic;
		const struct traffic *b = &rules[i].traffic;
		if (s->rules[i].group != rules[i].group || a->protocol != b->protocol || a->first_port != b->first_port ||
		    a->last_port != b->last_port || memcmp(&a->peers, &b->peers, sizeof a->peers) != 0)
			return false;
	}
	return true;
}

struct ruleset *ruleset_create(const struct rule *rules, uint32_t n, struct ruleset *known)
{
	if (known != nullptr && has_rules(known, rules, n))
		return ruleset_ref(known);
	struct ruleset *s = memory_array(1, sizeof *s);
	if (s == nullptr)
		return nullptr;
	*s = (struct ruleset){ .rule_words = range_row_words(n), .n_users = 1, .n_rules = n };
	s->rules = memory_copy(rules, n * sizeof *rules);
	struct key_range *ranges = memory_array(2 * n, sizeof *ranges);
	const bool is_made = s->rules != nullptr && ranges != nullptr && compile_services(s, ranges) == 0 &&
	                     compile_addresses(s, ranges, false) == 0 && compile_addresses(s, ranges, true) == 0;
	memory_free(ranges);
	if (is_made)
		return s;
	ruleset_unref(s);
	return nullptr;
}

struct ruleset *ruleset_ref(struct ruleset *s)
{
	s->n_users++;
	return s;
}

void ruleset_unref(struct ruleset *s)
{
	if (s == nullptr || --s->n_users > 0)
		return;
	range_trie_fini(&s->services);
	range_trie_fini(&s->addresses[0]);
	range_trie_fini(&s->addresses[1]);
	memory_free(s->rules);
	memory_free(s);
}
