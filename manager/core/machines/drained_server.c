#include "manager/core/machines/drained_server.h"

#include "common/model/stored_causes.h"
#include "common/model/schema.h"
#include "manager/core/machines/lost_server.h"

bool drained_server_is(const struct store *s, const char *name)
{
	const struct object_key key = object_key_of_name(OBJECT_MUX_DRAIN, name);
	const struct store_mark *drain = store_lookup_mark(s, &key);
	return drain != nullptr && cause_read_mark(drain->info.cause) == MARK_CAUSE_SERVER_DRAIN;
}

bool drained_server_has_manager(const struct store *s, uint64_t id)
{
	for (uint32_t i = 0; i < s->muxes.n; i++) {
		const struct node_info *mux = store_mux(s, i);
		if (drained_server_is(s, mux->name) && lost_server_manager_of(s, mux) == id)
			return true;
	}
	return false;
}

// Two managers that were set up by hand are both meant to vote.
bool drained_server_can_yield(const struct store *s, uint64_t id)
{
	if (s->managers.n != 2)
		return false;
	const struct manager_info *first = store_manager(s, 0);
	const struct manager_info *second = store_manager(s, 1);
	if (!first->stands_by && !second->stands_by)
		return false;
	return !drained_server_has_manager(s, first->id == id ? second->id : first->id);
}
