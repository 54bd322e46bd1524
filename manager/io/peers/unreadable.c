// What cannot be read is refused before it is stored, counted, and named in an event: at most one each EVENT_SPACING_US of a kind, which says how
// many there were since the last one.
#include "manager/io/peers/unreadable.h"

#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/snat_stats.h"

#define EVENT_SPACING_US 10000000

struct unreadable {
	uint64_t n; // a counter
	uint64_t n_told; // up to the last event
	struct mono_time next; // no event before
};

struct unreadables {
	struct unreadable kinds[UNREADABLE_KINDS];
};

static const struct {
	enum event_type event;
	const char *counter;
} kinds[UNREADABLE_KINDS] = {
	[UNREADABLE_MESSAGE] = { EVENT_MESSAGE_REFUSED, "unreadable_messages" },
	[UNREADABLE_COMMAND] = { EVENT_COMMAND_REFUSED, "unreadable_commands" },
	[UNREADABLE_UPDATE] = { EVENT_UPDATE_REFUSED, "unreadable_updates" },
	[UNREADABLE_SNAPSHOT] = { EVENT_SNAPSHOT_REFUSED, "unreadable_snapshots" },
};

void unreadable_note(struct server *s, enum unreadable_kind kind, const char *object, const char *why)
{
	struct unreadable *u = &s->unreadable->kinds[kind];
	struct mono_time now = server_now();
	char more[48] = "";
	u->n++;
	if (u->n_told > 0 && mono_is_before(now, u->next))
		return;
	if (u->n > u->n_told + 1)
		text_format(more, sizeof more, "; %llu before it", (unsigned long long)(u->n - u->n_told - 1));
	u->n_told = u->n;
	u->next = mono_add_us(now, EVENT_SPACING_US);
	struct cluster_event e = event_make(kinds[kind].event, object, "%.110s%s", why, more);
	event_service_add(s, &e);
}

// Entries that were passed over: the state's events know them, so every replica says the same, also after a restart.
static void put_passed_over(const struct event_ring *ring, struct counter *counters, uint32_t *n)
{
	uint64_t n_entries = 0;
	uint64_t last = 0;
	for (const struct cluster_event *e = event_ring_after(ring, 0); e != nullptr; e = event_ring_after(ring, e->seq)) {
		if (!event_is(e, EVENT_ENTRY_PASSED_OVER))
			continue;
		n_entries++;
		last = event_object_of(e).entry_idx;
	}
	snat_stats_put(counters, n, "entries_passed_over", n_entries);
	snat_stats_put(counters, n, "entry_passed_over_last", last);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	for (uint32_t i = 0; i < UNREADABLE_KINDS; i++)
		snat_stats_put(counters, n, kinds[i].counter, s->unreadable->kinds[i].n);
	put_passed_over(&s->machine.state.events, counters, n);
}

const struct service unreadable_hooks = {
	SERVICE_STATE(unreadable),
	.fill = fill,
};
