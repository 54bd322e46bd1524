// Locators: the addresses of hosts' prefixes at which the fabric reaches members (docs/internals/locators.md).
#pragma once

#include "common/model/fields.h"
#include "common/model/ip_addr.h"
#include "common/model/unknown.h"

#define LIMIT_LOCATOR_PREFIXES 16 // of one host; its further prefixes give no locators

// A running member changes over one stage at a time, in either direction, so that it can always be reached.
enum locator_stage {
	LOCATOR_NONE, // the member has only its own route
	LOCATOR_ACCEPTED, // its host accepts packets at the locator
	LOCATOR_PUBLISHED, // hosts and muxes send to the locator
	LOCATOR_ALONE, // its host no longer announces the member's own route
};

// A freed locator rests until no host or mux can still send a former member's packets to it.
struct locator_rest {
	struct ip_addr locator;
	struct ip_addr dip; // the member that had it, or unspecified if several did
	uint64_t networks; // a Bloom filter of the networks of those members
	uint64_t version; // in which it was freed last
	uint64_t granted_version; // no node knew the locator as theirs before this version
	struct unknown_fields unknown;
};

struct dip_info;

enum { DIP_LOCATORS = 3 };

// Lists a DIP's locators on its host, on the other host of its move, and on its first host. Each may be unspecified.
void dip_info_list_locators(const struct dip_info *dip, struct ip_addr ret_locators[DIP_LOCATORS]);

// Returns true if `addr` is one of the DIP's locators, on any host.
bool dip_info_has_locator(const struct dip_info *dip, const struct ip_addr *addr);

// Returns the DIP's locator on this host, which is unspecified if it has none there.
struct ip_addr dip_info_locator_on(const struct dip_info *dip, const char *host);

// Returns the locator to which hosts and muxes send the DIP's packets, which is unspecified if they use none.
struct ip_addr dip_info_published_locator(const struct dip_info *dip);

// Returns true if the DIP's host must announce a route for it, unless one of the host's prefixes covers it.
bool dip_info_needs_route(const struct dip_info *dip);

// Gives `dip` the locators of `from`, and their stage.
void dip_info_copy_locators(struct dip_info *dip, const struct dip_info *from);

extern const struct record locator_rest_record;
