#include "common/model/advertisement.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/hash.h"
#include "common/base/sorted.h"
#include "common/model/field_rows.h"

const struct field_word advertise_words[] = { ANNOUNCE_WORDS(ADVERTISE_BGP, ADVERTISE_SEGMENT),
	                                          { "none", ADVERTISE_NONE },
	                                          { nullptr, 0 } };

#define NAMES(list, limit) \
#list, LIST(FIELD_LIST, advertisement, list), 1, limit, .unit = "name", .record = &name_record

static const struct field advertisement_fields[] = {
	{ "by", .type = FIELD_WORD, AT(advertisement, by), .words = advertise_words, .is_required = true, .is_shown = true,
	  .example = "\"segment\"",
	  .text = "`segment` or `arp`: one mux answers ARP or ND. `bgp`: the muxes announce a route" },
	{ NAMES(muxes, LIMIT_ADVERTISED_MUXES), .text = "the only muxes that announce",
	  .if_null = "all muxes announce the pool; if that is intended, omit it" },
	{ "selector", .type = FIELD_TEXT, AT(advertisement, selector),
	  .text = "the labels that a VIP must have, as for `anantactl vip list --selector`",
	  .if_null = "all VIPs of the pool are announced; if that is intended, omit it" },
	{ NAMES(interfaces, LIMIT_ADVERTISED_INTERFACES), .text = "the interfaces on which a mux answers, or has its peers",
	  .if_null = "the muxes choose the interface; if that is intended, omit it" },
	{ "weight", NUMBER(advertisement, weight), 1, LIMIT_ADVERTISED_WEIGHT, 0, nullptr, "10",
	  "with `segment`: the mux with the greatest sum of weights holds an address" },
	{ NAMES(peers, LIMIT_ADVERTISED_PEERS), .text = "with `bgp`: the only peers that get the route, by name or address",
	  .if_null = "all peers get the routes; if that is intended, omit it" },
	{ NAMES(communities, LIMIT_ADVERTISED_COMMUNITIES), .text = "with `bgp`: standard or large communities",
	  .if_null = "the routes have no communities; if that is intended, omit it" },
	{ "local_pref", NUMBER(advertisement, local_pref), 1, UINT32_MAX, 0, nullptr, "200",
	  "with `bgp`: the local preference, which only peers in the same AS get" },
	{ "aggregate4", .type = FIELD_NUMBER, AS("aggregate4", advertisement, aggregate_bits[0]), 1, 32, 0, nullptr, "24",
	  "with `bgp`: the prefix length of an IPv4 route" },
	{ "aggregate6", .type = FIELD_NUMBER, AS("aggregate6", advertisement, aggregate_bits[1]), 1, 128, 0, nullptr, "64",
	  "with `bgp`: the prefix length of an IPv6 route" },
};
const struct record advertisement_record = { "an advertisement", RECORD(advertisement_fields) };

static const struct field announcement_fields[] = {
	{ .type = FIELD_FLAG, AT(vip_announcement, is_by_pool) },
	{ .type = FIELD_FLAG, AT(vip_announcement, on_segment) },
	{ .type = FIELD_FLAG, AT(vip_announcement, by_bgp) },
	{ NUMBER(vip_announcement, placement) },
	{ LIST(FIELD_LIST, vip_announcement, own), .most = LIMIT_ADVERTISEMENTS, .is_closed = true,
	  .record = &advertisement_record },
};
const struct record vip_announcement_record = { "an announcement", RECORD(announcement_fields) };

int listed_name_compare(const void *a, const void *b)
{
	return strcmp(a, b);
}

static void add_names_to_hash(uint64_t *hash, const struct listed_name *names, uint32_t n)
{
	hash_add_number(hash, n);
	for (uint32_t i = 0; i < n; i++)
		hash_add_text(hash, names[i].name);
}

void advertisement_add_to_hash(uint64_t *hash, const struct advertisement *a)
{
	const uint32_t numbers[] = { a->by, a->weight, a->local_pref, a->aggregate_bits[0], a->aggregate_bits[1] };
	for (size_t i = 0; i < countof(numbers); i++)
		hash_add_number(hash, numbers[i]);
	hash_add_text(hash, a->selector);
	add_names_to_hash(hash, a->muxes, a->n_muxes);
	add_names_to_hash(hash, a->interfaces, a->n_interfaces);
	add_names_to_hash(hash, a->peers, a->n_peers);
	add_names_to_hash(hash, a->communities, a->n_communities);
}

bool advertisement_has_mux(const struct advertisement *a, const char *mux)
{
	return a->n_muxes == 0 ||
	       sorted_lookup(mux, a->muxes, a->n_muxes, sizeof *a->muxes, listed_name_compare) != nullptr;
}

bool vip_announcement_allows(const struct vip_announcement *a, enum advertise by)
{
	for (uint32_t i = 0; i < a->n_own; i++)
		if (a->own[i].by == by)
			return true;
	return !a->is_by_pool;
}

uint32_t vip_announcement_weight(const struct vip_announcement *a)
{
	uint32_t sum = 0;
	for (uint32_t i = 0; i < a->n_own; i++)
		sum += a->own[i].weight;
	return sum;
}
