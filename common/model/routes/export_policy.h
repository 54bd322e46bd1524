// Which peers get a mux's routes, and with which attributes (docs/adr/031-route-tags.md).
//
// A rule is a BGP advertisement of a pool. A route follows the rules of all VIPs that it announces. In the kernel it
// has a tag, which stands for that set of rules in BIRD's filters. A tag is a hash of its rules, so it cannot mean
// other peers to a BIRD that is late, and BIRD rejects a tag that it does not know.
// Pure. A zeroed policy is empty. Memory: 1.1 MB, of which each rule touches 4 kB.
#pragma once

#include "common/base/mono.h"
#include "common/model/ip_addr.h"
#include "common/model/advertisement.h"
#include "common/model/routes/community.h"

#define EXPORT_RULES_MAX 256
#define EXPORT_TAGS_MAX 256
#define EXPORT_RULE_PLAIN 0 // to all peers, without attributes or an aggregate
#define EXPORT_TAG_REJECTED 1 // no filter accepts it
#define EXPORT_TAG_LINGER_US 10000000 // two of BIRD's scans, after which it has seen that no route has the tag

struct rule_set {
	uint64_t words[EXPORT_RULES_MAX / 64];
};

struct export_rule {
	uint64_t hash; // 0: the entry is free, or the plain rule
	uint32_t n_vips;
	uint32_t local_pref;
	uint32_t n_peers;
	uint8_t aggregate_bits[2];
	bool has_interfaces;
	struct communities communities;
	struct listed_name peers[LIMIT_ADVERTISED_PEERS];
};

struct export_tag {
	struct rule_set rules;
	struct mono_time retired_at; // the time of the next sweep; 0 until then
	uint32_t value;
	bool is_retired; // the writer of the routes has found that none has it
};

struct export_policy {
	uint64_t generation; // rises with each new tag
	uint64_t offered_generation; // BIRD has loaded its tags, or has failed to
	uint32_t n_tags;
	uint32_t last_rule;
	bool lacks_filters; // the operator configures the daemon: rules with peers give no route, and nothing is tagged
	bool has_overflowed; // a rule or a tag has found no room, so its routes are not announced
	struct export_tag tags[EXPORT_TAGS_MAX];
	struct export_rule rules[EXPORT_RULES_MAX];
};

static inline bool rule_set_has(const struct rule_set *s, uint32_t rule)
{
	return (s->words[rule / 64] >> rule % 64 & 1) != 0;
}

static inline void rule_set_add(struct rule_set *s, uint32_t rule)
{
	s->words[rule / 64] |= UINT64_C(1) << rule % 64;
}

static inline bool rule_set_equal(const struct rule_set *a, const struct rule_set *b)
{
	return memcmp(a, b, sizeof *a) == 0;
}

static inline bool rule_set_is_empty(const struct rule_set *s)
{
	return rule_set_equal(s, &(struct rule_set){ { 0 } });
}

void rule_set_unite(struct rule_set *to, const struct rule_set *from);

// Removes the lowest rule from a set that is not empty, and returns it.
uint32_t rule_set_pop(struct rule_set *s);

// Returns true if an advertisement's `peers` list this peer, by name or by address. An empty list selects all peers.
bool export_peers_select(const struct listed_name *peers, uint32_t n, const char *name, const struct ip_addr *address);

bool export_rule_needs_filter(const struct export_rule *rule);

// Returns the rules for a mux's copy of a VIP, and takes a reference on each. They keep their numbers until the first
// sweep after their release.
struct rule_set export_policy_hold(struct export_policy *p, const struct vip_announcement *announced);
void export_policy_release(struct export_policy *p, struct rule_set rules);

// Returns true if every peer gets a route that has these rules.
bool export_policy_is_unrestricted(const struct export_policy *p, struct rule_set rules);

// Returns true if the uplink's gateways should get a route that has these rules.
bool export_policy_is_for_gateways(const struct export_policy *p, struct rule_set rules);

// Returns the tag of a route with these rules, or 0 if it needs none.
uint32_t export_policy_tag(struct export_policy *p, const struct rule_set *rules);

// Frees the tags that have been retired for long enough, or all retired ones if room is short, and then unused rules.
void export_policy_sweep(struct export_policy *p, struct mono_time now);

// Returns a copy of the policy, or NULL if out of memory. The caller frees it with memory_free.
struct export_policy *export_policy_copy(const struct export_policy *p);
