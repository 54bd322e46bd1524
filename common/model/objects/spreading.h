// Decides which outer sources (encap_sources.h) a mux has, and names the reasons why it may not be using them.
//
// With the setting `mux.spread`, a mux on a shared uplink that lists none gets link-local ones. They follow from its
// addresses. The managers store them like listed ones.
//
// A router's check of source addresses lets link-local ones pass, so anybody outside could use them. The mux therefore
// sends such tunnels with the highest TTL, and agents accept no lower one from a mux that has `sends_max_ttl`.
#pragma once

#include "common/model/objects/inherited.h"

#define SPREADING_MUXES_MAX 64 // more muxes give a backend enough sources, and their probes would near its limit

// X(NAME, word, text). A host's name follows the last two texts.
// clang-format off
#define SPREADINGS(X) \
	X(OFF, "off", "no: the setting mux.spread is off") \
	X(ON, "on", "yes") \
	X(DEDICATED, "dedicated", "no: a mux with a NIC of its own needs encap_sources") \
	X(MANY_MUXES, "many-muxes", "no: the site has so many muxes that their own addresses suffice") \
	X(NO_PROBES, "no-probes", "no: probe_hosts is off, so the mux cannot test its link-local sources") \
	X(UNACKNOWLEDGED, "unacknowledged", "not yet: an agent has not acknowledged its encap_sources") \
	X(UNTESTED, "untested", "not yet: it waits for answers to its probes from ") \
	X(FILTERED, "filtered", "no: a router or a filter stops link-local sources on the way to ")

#define SPREADING_ID(id, word, text) SPREADING_##id,
enum spreading { SPREADINGS(SPREADING_ID) SPREADING_END };
// clang-format on

const char *spreading_word(enum spreading state);
// Returns the explanation of a spreading state's word. The unknown word of a newer mux is returned as it is.
const char *spreading_describe(const char *word);

// Returns true if this value of the setting `mux.spread` means that it is on.
static inline bool spreading_resolve(const struct store *s, uint8_t setting)
{
	return setting == SPREAD_DEFAULT ? !inherited_of(s).lacks_spreading : setting == SPREAD_ON;
}

// Returns SPREADING_ON if the site gives link-local sources to a mux that lists none, and otherwise the reason why not.
enum spreading spreading_check_site(const struct store *s, bool is_shared);

// Returns true if the mux has the link-local sources that follow from its addresses.
bool spreading_has_link_local(const struct node_info *mux);

// Gives the mux its link-local sources, unless it lists others or has a NIC of its own. Returns true if it added them.
bool spreading_add_sources(struct node_info *mux);

// Calls spreading_add_sources on behalf of the managers if the site wants such sources, and returns true if it added
// them. manager/io/services/source_service.h removes them again.
bool spreading_assign_sources(const struct store *s, struct node_info *mux);

// Returns a DIP whose IPv4 tunnels from a mux in `subnet` would pass a router, or NULL if there is none. Probes visit
// a host's DIPs in turn, so they would find such a DIP only after packets had been lost.
const struct dip_info *spreading_find_routed_dip(const struct store *s, const struct ip_prefix *subnet);
