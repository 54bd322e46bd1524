// The values that a site has inherited from the release that founded it, such as open walls.
//
// Below SCHEMA_EXPLICIT, they are bits of the site's cluster_info, which decide what `default` means for a few
// settings. The raise to that schema writes them as ordinary settings, and gives the site the bits of a new one. So an
// upgrade cuts no VM off, and `default` then means the same in every site.
#pragma once

#include "common/model/objects/store.h"

#define INHERITED_MAX 6

// Returns true if hosts keep their routes over a restart, unless their own configuration decides.
bool store_has_graceful_restart(const struct store *s);

// Returns the settings with an explicit value wherever `default` means something else here than in a new site.
struct cluster_settings inherited_resolve(const struct store *s, const struct cluster_settings *settings);

// Lists the values that inherited_resolve adds to the site's settings, such as "walls.dips=open". Returns their number.
uint32_t store_inherited_settings(const struct store *s, char ret_assignments[INHERITED_MAX][NAME_BYTES]);

// Gives a site the bits of a new one, which inherits nothing.
void inherited_begin(struct cluster_info *cluster);
