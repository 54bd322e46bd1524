// The values that a site has inherited from the release that founded it, such as open walls.
//
// Below SCHEMA_EXPLICIT, they are bits of the site's cluster_info, which decide what `default` means for a few
// settings. The raise to that schema writes them as ordinary settings, and gives the site the bits of a new one. So an
// upgrade cuts no VM off, and `default` then means the same in every site.
#pragma once

#include "common/model/objects/store.h"

#define INHERITED_MAX 8

// The settings whose `default` means something else in this site than in a new one.
struct inherited {
	bool has_open_walls; // walls.infrastructure and walls.dips
	bool has_open_addresses; // walls.link_local and walls.other_addresses
	bool is_unowned; // security.ownership is open, and security.ip6_hash plain
	bool lacks_spreading;
	bool lacks_graceful_restart;
};

// Returns true if hosts keep their routes over a restart, unless their own configuration decides.
bool store_has_graceful_restart(const struct store *s);

struct inherited inherited_of(const struct store *s);

// Replaces each `default` in the settings by its inherited value, and forgets the release that they name.
void inherited_apply(struct inherited inherited, struct cluster_settings *settings);

// Lists the values that inherited_apply would add to the site's settings, such as "walls.dips=open". Returns their number.
uint32_t store_inherited_settings(const struct store *s, char ret_assignments[INHERITED_MAX][NAME_BYTES]);

// Returns true if `after` resets a value that a site can have inherited, drops a blocked service, or names a release to
// behave as.
bool inherited_is_lost(const struct cluster_settings *before, const struct cluster_settings *after);

// Gives a site the bits of a new one, which inherits nothing.
void inherited_begin(struct cluster_info *cluster);
