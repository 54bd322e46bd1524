#include "manager/io/queries/mux_lag.h"

#include <sys/param.h>

#include "common/base/memory.h"
#include "common/model/conditions/conditions.h"
#include "common/model/node_state.h"

#define RECENT_VERSIONS 256 // a new leader does not know the age of its versions, and takes this many for recent

struct mux_lag {
	uint64_t versions[MUX_LAG_S + 1]; // of the last seconds, the oldest first
};

static void begin(struct server *s)
{
	const uint64_t version = s->machine.state.store.version;
	for (uint32_t i = 0; i <= MUX_LAG_S; i++)
		s->mux_lag->versions[i] = version - MIN(version, RECENT_VERSIONS);
}

static void note_version(struct server *s)
{
	for (uint32_t i = 0; i < MUX_LAG_S; i++)
		s->mux_lag->versions[i] = s->mux_lag->versions[i + 1];
	s->mux_lag->versions[MUX_LAG_S] = s->machine.state.store.version;
}

void mux_lag_add_to_status(const struct server *s, struct node_status *mux)
{
	const enum node_state state = node_state_parse(mux->state);
	if (state == NODE_NO_CONFIG || state == NODE_FENCED) // these have findings of their own
		return;
	if (mux->version >= s->mux_lag->versions[0])
		return;
	const uint32_t n = MIN(mux->n_troubles + 1, TROUBLES_MAX);
	struct trouble *troubles = memory_resize(mux->troubles, n, sizeof *troubles);
	if (troubles == nullptr)
		return;
	mux->troubles = troubles;
	mux->n_troubles = n;
	struct trouble *t = &troubles[n - 1];
	*t = (struct trouble){ .object = "configuration" };
	text_copy(t->what, sizeof t->what, fault_rows[TROUBLE_MUX_BEHIND].word);
	text_format(t->cause, sizeof t->cause, "it is more than %d s behind, at version %llu of %llu", MUX_LAG_S,
	            (unsigned long long)mux->version, (unsigned long long)s->machine.state.store.version);
}

const struct service mux_lag_hooks = { SERVICE_STATE(mux_lag), .begin = begin, .second = note_version };
