// What only the leader sees, as events of the replicated state (common/model/event.h): kept here until a command has brought
// them there. One command at a time, at most one each EVENTS_SPACING_MS. What the queue has no room for is counted, and a further
// event says how many. With the leadership the queue goes: what still holds the next leader sees itself.
//
// It also summarises events that would flood the ring: those that a storm omits (event_storm.h), and those about the
// paths of many muxes. A summary follows when its kind has paused for SUMMARY_QUIET_S, or after SUMMARY_S.
#include "manager/io/peers/event_service.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "manager/core/state/event_storm.h"
#include "manager/io/peers/commands.h"

#define EVENTS_SPACING_US 100000
#define SUMMARIES_MAX 32 // more than there are kinds to summarise
#define SUMMARY_QUIET_S 3
#define SUMMARY_S 30
#define SUMMARY_SITE_MUXES 32 // with more, events about paths are summarised

struct summary {
	char what[EVENT_WHAT_BYTES]; // "": the place is free
	uint32_t n_raised; // events about paths that were not omitted
	uint32_t n_omitted;
	uint32_t age_s;
	uint32_t quiet_s;
	char objects[EVENT_CAUSE_BYTES - 32]; // the first ones
};

struct event_batch {
	struct server *server;
	uint32_t leadership;
	struct event_list events;
};

// What the leader has seen, until it is in the state.
struct event_service {
	struct event_list queue; // oldest first
	bool is_proposed; // a command with events is under way
	struct mono_time next; // no command with events before
	uint32_t n_unsaid; // dropped, which no event says yet
	uint64_t n_dropped; // a counter
	struct summary summaries[SUMMARIES_MAX];
	uv_timer_t wake;
};

static void drop(struct server *s, uint32_t n)
{
	s->events->n_dropped += n;
	s->events->n_unsaid += n;
}

// Returns the open summary of the event's kind, or begins one.
static struct summary *find_summary(struct server *s, const struct cluster_event *e)
{
	struct summary *unused = NULL;
	for (struct summary *sum = s->events->summaries; sum < s->events->summaries + SUMMARIES_MAX; sum++) {
		if (strcmp(sum->what, e->what) == 0)
			return sum;
		if (unused == NULL && sum->what[0] == '\0')
			unused = sum;
	}
	CHECK(unused != NULL);
	memcpy(unused->what, e->what, sizeof unused->what);
	return unused;
}

static void add_to_summary(struct server *s, const struct cluster_event *e)
{
	struct summary *sum = find_summary(s, e);
	const size_t used = strlen(sum->objects);
	sum->quiet_s = 0;
	sum->n_omitted++;
	if (used + strlen(", ") + strlen(e->object) < sizeof sum->objects)
		(void)text_format(sum->objects + used, sizeof sum->objects - used, "%s%s", used > 0 ? ", " : "", e->object);
}

// Every mux reports the same broken hosts. Returns true if enough of them have.
static bool is_repeated_by_muxes(struct server *s, const struct cluster_event *e)
{
	const struct store *store = &s->machine.state.store;
	if (store->muxes.n <= SUMMARY_SITE_MUXES || !event_storm_is_enabled(store))
		return false;
	if (!event_is(e, EVENT_PATHS_BROKEN) && !event_is(e, EVENT_PATHS_WHOLE))
		return false;
	return find_summary(s, e)->n_raised++ >= EVENT_STORM_EXAMPLES;
}

static void write_to_log(const struct cluster_event *e)
{
	log_info("event", "what=%s object=\"%s\" cause=\"%s\"", e->what, e->object, e->cause);
}

void event_service_add(struct server *s, const struct cluster_event *e)
{
	struct event_service *events = s->events;
	if (s->is_stopping || !replica_leads(s->replica))
		return;
	write_to_log(e);
	if (is_repeated_by_muxes(s, e))
		add_to_summary(s, e);
	else if (events->queue.n >= SERVER_EVENTS_MAX || event_list_append(&events->queue, e) != 0)
		drop(s, 1);
	s->has_updates = true;
}

static void raise_due_summaries(struct server *s)
{
	for (struct summary *sum = s->events->summaries; sum < s->events->summaries + SUMMARIES_MAX; sum++) {
		if (sum->what[0] == '\0')
			continue;
		sum->age_s++;
		sum->quiet_s++;
		if (sum->quiet_s <= SUMMARY_QUIET_S && sum->age_s < SUMMARY_S)
			continue;
		const struct cluster_event e =
			event_make(EVENT_EVENT_SUMMARY, sum->what, "%u more: %s", sum->n_omitted, sum->objects);
		if (sum->n_omitted > 0)
			event_service_add(s, &e);
		*sum = (struct summary){ 0 };
	}
}

// The log keeps the omitted events of hosts. Those of VMs and VIPs are too many for it.
static void on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result)
{
	for (uint32_t i = 0; i < result->omitted_events.n; i++) {
		const struct cluster_event *e = &result->omitted_events.items[i];
		if (event_object_of(e).kind == EVENT_OBJECT_NODE)
			write_to_log(e);
		add_to_summary(s, e);
	}
}

// ---- commands ----

static void free_batch(struct event_batch *b)
{
	event_list_fini(&b->events);
	memory_free(b);
}

// Before those that have come meanwhile, as far as there is room.
static void put_back(struct server *s, struct event_batch *b)
{
	struct event_list later = s->events->queue;
	s->events->queue = b->events;
	b->events = (struct event_list){ 0 };
	for (uint32_t i = 0; i < later.n; i++)
		if (s->events->queue.n >= SERVER_EVENTS_MAX || event_list_append(&s->events->queue, &later.items[i]) != 0)
			drop(s, 1);
	event_list_fini(&later);
}

static void on_result(const struct error *err, uint64_t version, void *user)
{
	struct event_batch *b = user;
	struct server *s = b->server;
	if (b->leadership == s->leadership) {
		s->events->is_proposed = false;
		s->has_updates = true;
		if (err->code == ERR_LIMIT || err->code == ERR_NO_MEMORY)
			put_back(s, b);
		else if (err->code != 0)
			drop(s, b->events.n);
	}
	free_batch(b);
}

static void say_dropped(struct server *s)
{
	struct event_service *events = s->events;
	struct cluster_event e = event_make(EVENT_EVENTS_DROPPED, "cluster", "%u events did not fit", events->n_unsaid);
	if (events->n_unsaid > 0 && event_list_append(&events->queue, &e) == 0)
		events->n_unsaid = 0;
}

static void propose(struct server *s, struct mono_time now)
{
	struct event_service *events = s->events;
	struct error err = { 0 };
	struct event_batch *b = memory_array(1, sizeof *b);
	events->next = mono_add_us(now, EVENTS_SPACING_US);
	if (b == NULL)
		return; // they wait
	say_dropped(s);
	*b = (struct event_batch){ .server = s, .leadership = s->leadership, .events = events->queue };
	events->queue = (struct event_list){ 0 };
	int code = server_propose(s, &(struct state_command){ .events = b->events }, on_result, b, &err);
	if (code == 0) {
		events->is_proposed = true;
		return;
	}
	if (code == ERR_MALFORMED) // and would be again
		drop(s, b->events.n);
	else
		put_back(s, b);
	free_batch(b);
}

static void on_wake(uv_timer_t *timer)
{
	struct server *s = timer->data;
	s->has_updates = true;
}

static void step(struct server *s)
{
	struct event_service *events = s->events;
	struct mono_time now = server_now();
	if (events->is_proposed || events->queue.n + events->n_unsaid == 0)
		return;
	if (!mono_is_before(now, events->next))
		propose(s, now);
	if (!events->is_proposed)
		uv_timer_start(&events->wake, on_wake, mono_elapsed_us(now, events->next) / 1000 + 1, 0);
}

// ---- life ----

static void start(struct server *s)
{
	server_add_timer(s, &s->events->wake);
}

static void fini(struct server *s)
{
	event_list_fini(&s->events->queue);
}

static void begin(struct server *s)
{
	char object[NAME_BYTES];
	s->events->is_proposed = false;
	s->events->next = server_now();
	(void)text_format(object, sizeof object, "manager %llu", (unsigned long long)s->config.id);
	struct cluster_event e =
		event_make(EVENT_LEADER_ELECTED, object, "term %llu, version %llu",
	               (unsigned long long)replica_term(s->replica), (unsigned long long)s->machine.state.store.version);
	event_service_add(s, &e);
}

static void end(struct server *s)
{
	event_list_fini(&s->events->queue);
	memset(s->events->summaries, 0, sizeof s->events->summaries);
	s->events->n_unsaid = 0;
	s->events->is_proposed = false;
	uv_timer_stop(&s->events->wake);
}

uint32_t event_service_n_waiting(const struct server *s)
{
	return s->events->queue.n;
}

uint64_t event_service_n_dropped(const struct server *s)
{
	return s->events->n_dropped;
}

const struct service event_service_hooks = {
	SERVICE_STATE(events),
	.start = start,
	.fini = fini,
	.begin = begin,
	.end = end,
	.step = step,
	.applied = on_applied,
	.second = raise_due_summaries,
};
