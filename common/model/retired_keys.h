// The keys that earlier releases wrote into files, and that mean nothing any more. Readers accept and ignore them, so
// that those files still load.
#pragma once

#include <string.h>

enum retired_place {
	RETIRED_IN_MANAGER, // manager.json
	RETIRED_IN_SETTINGS, // a settings document, also within an export
	RETIRED_IN_CHART, // the values of the Helm chart
};

// X(place, key)
#define RETIRED_KEYS(X)          \
	X(MANAGER, "defaults")       \
	X(SETTINGS, "compatibility") \
	X(CHART, "compatibility")

static inline bool retired_key_is_listed(enum retired_place place, const char *key)
{
	bool is_listed = false;
#define RETIRED_MATCHES(where, retired) is_listed |= place == RETIRED_IN_##where && strcmp(key, retired) == 0;
	RETIRED_KEYS(RETIRED_MATCHES)
#undef RETIRED_MATCHES
	return is_listed;
}
