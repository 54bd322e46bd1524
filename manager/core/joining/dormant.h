// A tenant's host is dormant when it has been gone for minutes and nothing uses it, as after a cluster has scaled down. It is no fault, and
// does not count towards fail static. It keeps its certificate, so it can simply return. The cause of its OBJECT_HOST_GONE says so.
#pragma once

#include "common/model/objects/store.h"
#include "common/model/stored_causes.h"

static inline bool mark_is_dormant(const struct mark_info *gone)
{
	return cause_read_mark(gone->cause) == MARK_CAUSE_DORMANT;
}

static inline bool host_is_dormant(const struct store *s, const char *host)
{
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host);
	const struct store_mark *gone = store_lookup_mark(s, &key);
	return gone != nullptr && mark_is_dormant(&gone->info);
}
