// A tenant's host is dormant when it has been gone for minutes and nothing uses it, as after a cluster has scaled down. It is no fault, and
// does not count towards fail static. It keeps its certificate, so it can simply return. The cause of its OBJECT_HOST_GONE says so.
#pragma once

#include <string.h>

#include "common/model/objects/store.h"

#define HOST_DORMANT "dormant: it has been gone for long, and no VIP lists it"

static inline bool mark_is_dormant(const struct mark_info *gone)
{
	return strcmp(gone->cause, HOST_DORMANT) == 0;
}

static inline bool host_is_dormant(const struct store *s, const char *host)
{
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host);
	const struct store_mark *gone = store_lookup_mark(s, &key);
	return gone != NULL && mark_is_dormant(&gone->info);
}
