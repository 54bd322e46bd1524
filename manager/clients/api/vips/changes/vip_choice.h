// Addresses for a tenant's documents that have no "vip". A document that equals one of the tenant's VIPs stands for that VIP, so applying it
// twice changes nothing. Any other gets the next address of the grant that is not known to be taken.
//
// A tenant does not see what others hold, and two clients may choose at once. The command therefore expects each new address to be unused,
// and when the managers refuse one, the next is tried.
#pragma once

#include "manager/clients/documents/config_files.h"
#include "manager/clients/api/base/operation.h"

#define VIP_CHOICE_TRIES_MAX 1024 // refused addresses

struct vip_choice { // all 0 at first
	struct store own; // the tenant's grant and VIPs
	const struct grant *grant;
	uint32_t n_passed[LIMIT_GRANT_PREFIXES]; // addresses at the start of each prefix that are taken
	uint32_t n_refused;
	struct vip_expect_list expects; // the new addresses, for the command's preconditions
};

// Chooses an address for each document of the set that has none, in place of its placeholder address.
NODISCARD int vip_choice_begin(struct vip_choice *c, struct api_call *call, struct config_set *set, bool prunes);
void vip_choice_fini(struct vip_choice *c);

// Moves a document on to the next address if *err says that the managers have refused its chosen one. Returns true if
// the document has a new address. If no address is left, returns false and says so in *err.
bool vip_choice_skip(struct vip_choice *c, struct config_set *set, const struct change_list *changes,
                     struct error *err);

// Adds the chosen addresses to a JSON result as "chosen", and also as "vip" if the set has only one VIP.
void vip_choice_report(const struct config_set *set, json_t *result);
