// The first entry of a site, and the choice of a release's behaviour.
#pragma once

#include "tests/replay/recorder/site.h"

// Releases count from 1 for 0.1.0. The values of `compatibility.release` count from 0 for its default.
enum { N_RELEASES = 7, N_COMPATIBILITY_VALUES = 9 };

// Founds a site as its first leader does. `defaults` is the release that manager.json names, or 0 for this one.
void site_found(struct site *s, uint32_t schema, uint32_t defaults);

void settings_choose_release(struct cluster_settings *settings, uint32_t value);
