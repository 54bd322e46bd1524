#include "manager/io/peers/agent_queue.h"

#include "manager/core/distribution/distribution.h"
#include "manager/core/distribution/fanout.h"
#include "manager/core/health/ping_pace.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/peers/roster.h"
#include "manager/io/snat_stats.h"

// The followers of a wide topic do not delay those of a narrow one.
enum { LIST_SENT, LIST_NARROW, LIST_WIDE, LISTS };

struct agent_queue {
	struct fanout fanout;
	struct agent_list lists[LISTS];
	uint32_t n_behind; // in all three
	struct agent_list awaiting_floor;
	uint64_t floor; // of leases, when those were last woken
	uint32_t ping_ms; // the agents' pace, when they were last woken
	uv_timer_t gathered;
	uint64_t n_updates;
	uint64_t n_snapshots;
	uint64_t n_bookmarks;
};

static void take_out(struct node *node)
{
	if (node->place.list == nullptr)
		return;
	TAILQ_REMOVE(node->place.list, node, place.link);
	node->place.list = nullptr;
	node->server->agents->n_behind--;
}

static void move_to(struct node *node, struct agent_list *list)
{
	take_out(node);
	TAILQ_INSERT_TAIL(list, node, place.link);
	node->place.list = list;
	node->server->agents->n_behind++;
}

static void set_awaits_floor(struct node *node, bool awaits)
{
	struct agent_list *list = &node->server->agents->awaiting_floor;
	if (awaits && !node->place.awaits_floor)
		TAILQ_INSERT_TAIL(list, node, place.floor_link);
	else if (!awaits && node->place.awaits_floor)
		TAILQ_REMOVE(list, node, place.floor_link);
	node->place.awaits_floor = awaits;
}

static void wake(struct node *node, bool is_wide)
{
	struct agent_list *lists = node->server->agents->lists;
	struct agent_list *list = &lists[is_wide ? LIST_WIDE : LIST_NARROW];
	node_distribution(node)->is_resting = false;
	if (node->place.list != list && node->place.list != &lists[LIST_NARROW])
		move_to(node, list);
}

void agent_queue_wake(struct node *node)
{
	if (node->role != ROLE_AGENT)
		return;
	wake(node, false);
	node->server->has_updates = true;
}

void agent_queue_on_served(struct node *node)
{
	const struct distribution *d = node_distribution(node);
	if (d->is_in_flight)
		move_to(node, &node->server->agents->lists[LIST_SENT]);
	else
		take_out(node);
	set_awaits_floor(node, distribution_awaits_floor(d));
}

void agent_queue_ask_version(struct node *node, uint64_t version)
{
	node_distribution(node)->asked_version = version;
	agent_queue_wake(node);
}

void agent_queue_count_update(struct node *node, bool is_snapshot)
{
	node->server->agents->n_updates++;
	node->server->agents->n_snapshots += is_snapshot;
}

uint64_t agent_queue_take_bookmark(struct node *node)
{
	struct agent_queue *q = node->server->agents;
	const uint64_t version = q->fanout.version;
	if (node->role != ROLE_AGENT || node->place.list != nullptr || version <= node->place.bookmark ||
	    version <= node_distribution(node)->sent_version)
		return 0;
	q->n_bookmarks++;
	node->place.bookmark = version;
	return version;
}

bool agent_queue_is_anyone_late(const struct server *s, uint64_t version)
{
	if (s->agents->fanout.version < version)
		return true;
	for (int i = 0; i < LISTS; i++)
		for (const struct node *n = TAILQ_FIRST(&s->agents->lists[i]); n != nullptr; n = TAILQ_NEXT(n, place.link))
			if (node_distribution(n)->acked_version < version && node_version(n) < version)
				return true;
	return false;
}

// ---- one loop iteration ----

static void wake_below_schema(struct server *s, uint32_t schema, bool is_wide)
{
	for (uint32_t i = s->roster->n_muxes; i < s->roster->n; i++)
		if (s->roster->items[i]->schema < schema)
			wake(s->roster->items[i], is_wide);
}

static void wake_followers(struct server *s, const struct topic *t)
{
	const uint32_t n = fanout_n_hosts(&s->machine.state, t);
	const bool is_wide = n > FANOUT_WIDE_HOSTS && t->id.kind != TOPIC_VIP;
	if (topic_is_for_all(t)) {
		wake_below_schema(s, UINT32_MAX, is_wide);
		return;
	}
	for (uint32_t i = 0; i < n; i++) {
		struct node *node = roster_lookup(s->roster, ROLE_AGENT, fanout_host(t, i));
		if (node != nullptr)
			wake(node, is_wide);
	}
}

static void on_gathered(uv_timer_t *timer)
{
	((struct server *)timer->data)->has_updates = true;
}

static void wake_concerned(struct server *s, struct mono_time now)
{
	struct agent_queue *q = s->agents;
	const struct cluster_state *state = &s->machine.state;
	for (const struct topic *t; (t = fanout_next(&q->fanout, state, now)) != nullptr;)
		wake_followers(s, t);
	if (q->fanout.held_seq != 0)
		uv_timer_start(&q->gathered, on_gathered, mono_elapsed_us(now, q->fanout.held_until) / 1000 + 1, 0);
	// An agent that subscribed while a command for a later schema was under way is refused when its turn comes.
	const uint32_t needed = cluster_state_node_schema(state, state->store.schema);
	if (roster_schema(s->roster, needed) < needed)
		wake_below_schema(s, needed, false);
	if (q->ping_ms != ping_pace_ms(&state->store)) // an update names the pace, even if it is empty
		for (uint32_t i = s->roster->n_muxes; i < s->roster->n; i++)
			agent_queue_ask_version(s->roster->items[i], state->store.version);
	q->ping_ms = ping_pace_ms(&state->store);
	if (q->floor != *s->lease_floor)
		for (struct node *n = TAILQ_FIRST(&q->awaiting_floor); n != nullptr; n = TAILQ_NEXT(n, place.floor_link))
			wake(n, false);
	q->floor = *s->lease_floor;
}

// Serving a node takes it out of its list. Each list has a slice of the loop iteration, so that neither starves.
static void step(struct server *s)
{
	wake_concerned(s, server_now());
	for (int i = LIST_NARROW; i <= LIST_WIDE; i++) {
		const struct agent_list *list = &s->agents->lists[i];
		const struct mono_time began = server_now();
		while (!TAILQ_EMPTY(list) && read_barriers_are_sure(s) &&
		       mono_elapsed_us(began, server_now()) < SERVER_SLICE_US)
			node_send_updates(TAILQ_FIRST(list));
		if (!TAILQ_EMPTY(list)) {
			s->has_updates = true;
			server_have_turn(s);
		}
	}
}

// ---- hooks ----

static void on_unsubscribe(struct node *node, const char *why)
{
	take_out(node);
	set_awaits_floor(node, false);
}

static void start(struct server *s)
{
	for (int i = 0; i < LISTS; i++)
		TAILQ_INIT(&s->agents->lists[i]);
	TAILQ_INIT(&s->agents->awaiting_floor);
	server_add_timer(s, &s->agents->gathered);
}

static void begin(struct server *s)
{
	s->agents->fanout = fanout_begin(&s->machine.state);
	s->agents->ping_ms = ping_pace_ms(&s->machine.state.store);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	const struct agent_queue *q = s->agents;
	snat_stats_put(counters, n, "agent_updates", q->n_updates);
	snat_stats_put(counters, n, "agent_snapshots", q->n_snapshots);
	snat_stats_put(counters, n, "agent_bookmarks", q->n_bookmarks);
	snat_stats_put(counters, n, "address_audience", audiences_count_address_followers(&s->machine.state));
	snat_stats_put(counters, n, "agents_behind", q->n_behind);
}

const struct service agent_queue_hooks = {
	SERVICE_STATE(agents), .start = start, .fill = fill, .begin = begin, .step = step, .node_down = on_unsubscribe,
};
