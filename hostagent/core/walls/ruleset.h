// Rules of one direction, compiled: does any of them match a connection?
//
//   protocol and port --trie--> [ rules with this service | groups that such rules name ]
//   remote address    --trie--> [ rules with this address ]   &   [ the remote's groups ]
//
// A rule matches when two rows share a bit (Lakshman and Stiliadis, SIGCOMM 1998). Members of groups are not compiled in, so a VM that joins changes
// no ruleset. Cost: 6 steps for the service, 8 for an IPv4 address and 32 for one of IPv6 at most, and one vector test per 256 rules.
// Threads: made, shared and freed by the control thread, read by any.
#pragma once

#include "common/base/wide_compare.h"
#include "common/model/traffic.h"
#include "hostagent/core/walls/range_trie.h"

#define RULE_NO_GROUP UINT16_MAX

struct rule {
	struct traffic traffic;
	uint16_t group; // its number among the tenant's groups
};

// An address as tries take it.
struct peer_key {
	uint64_t high;
	uint64_t low;
	bool is_ip6;
};

struct ruleset {
	uint32_t rule_words;
	uint32_t group_words; // behind those, in the rows of `services`
	struct range_trie services;
	struct range_trie addresses[2]; // IPv4, IPv6
	uint32_t n_users;
	uint32_t n_rules;
	struct rule *rules; // what it was made from
};

// Compiles n rules. If `known`, which may be NULL, has the same rules, it returns another reference to that instead.
// Returns NULL if out of memory.
struct ruleset *ruleset_create(const struct rule *rules, uint32_t n, struct ruleset *known);
struct ruleset *ruleset_ref(struct ruleset *s);
// Drops a reference, and frees the ruleset with the last one. `s` may be NULL.
void ruleset_unref(struct ruleset *s);

static inline struct peer_key peer_key_of_ip4(be32 addr)
{
	return (struct peer_key){ .high = (uint64_t)be32_to(addr) << 32 };
}

static inline struct peer_key peer_key_of_ip6(const uint8_t *addr)
{
	return (struct peer_key){ __builtin_bswap64(load64(addr)), __builtin_bswap64(load64(addr + 8)), true };
}

static inline struct peer_key peer_key_of(const struct ip_addr *addr)
{
	return ip_addr_is_v4(addr) ? peer_key_of_ip4(ip_addr_to_v4(addr)) : peer_key_of_ip6(addr->bytes);
}

static inline uint64_t ruleset_service_key(uint8_t protocol, uint16_t port)
{
	return (uint64_t)protocol << 56 | (uint64_t)port << 40;
}

// Returns the row for this protocol and port, which the ruleset_matches_ functions take as `service`.
static inline const uint64_t *ruleset_find_service(const struct ruleset *s, uint8_t protocol, uint16_t port)
{
	return range_trie_find_short(&s->services, ruleset_service_key(protocol, port));
}

// Returns true if the two rows share a bit.
static inline bool ruleset_rows_meet(const uint64_t *a, const uint64_t *b, size_t n_words)
{
	for (size_t i = 0; i < n_words; i += RANGE_ROW_WORDS)
		if (wide_intersect(a + i, b + i))
			return true;
	return false;
}

// Returns true if a rule for this service matches the peer's address.
static inline bool ruleset_matches_address(const struct ruleset *s, const uint64_t *service, struct peer_key peer)
{
	const uint64_t *row = peer.is_ip6 ? range_trie_find(&s->addresses[1], (range_key)peer.high << 64 | peer.low)
	                                  : range_trie_find_short(&s->addresses[0], peer.high);
	return ruleset_rows_meet(service, row, s->rule_words);
}

// Returns true if a single rule for this service matches all addresses of this family.
bool ruleset_matches_all(const struct ruleset *s, const uint64_t *service, bool is_ip6);

// Returns true if a rule for this service names one of `groups`, a row with a bit for each of the tenant's groups.
static inline bool ruleset_matches_groups(const struct ruleset *s, const uint64_t *service, const uint64_t *groups)
{
	return ruleset_rows_meet(service + s->rule_words, groups, s->group_words);
}
