#include "manager/io/peers/mux_rounds.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "manager/core/distribution/shared_delta.h"
#include "manager/core/muxes/mux_watch.h"
#include "manager/io/lineage_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/object_streams.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/peers/replies.h"
#include "manager/io/peers/roster.h"
#include "manager/io/peers/subscriptions.h"
#include "manager/io/snat_stats.h"

#define PART_CHANGES_MAX 1024
#define KEEP_LARGE_US 5000000 // for slower muxes, after a mux last took it

struct encoded_part {
	uint8_t *bytes;
	size_t n;
};

// An encoded delta.
struct mux_update {
	LIST_ENTRY(mux_update) link;
	struct shared_delta delta;
	bool is_large;
	uint32_t n_changes;
	uint32_t n_muxes; // to which it is being sent
	struct mono_time taken; // by a mux, last
	uint32_t n_parts;
	uint32_t capacity;
	struct encoded_part *parts;
};

struct mux_rounds {
	LIST_HEAD(, mux_update) updates; // the newest first
	uint32_t n_large;
	TAILQ_HEAD(, node) queue;
	uint64_t version; // of the state, when the last round began
	uint64_t lease_version;
	bool has_stragglers; // which may be due even if those versions are still the state's
	struct mono_time next_round;
	uv_timer_t timer;
	struct mono_time busy_since; // the queue has not been empty
	uint64_t recent_busy_us; // the longest such time, among those that a mux may still be making up for
	struct mono_time recent_until;
	uint64_t n_rounds; // counters
	uint64_t n_sent;
	uint64_t n_made;
	uint64_t longest_us;
};

// ---- updates ----

static void destroy_update(struct mux_rounds *r, struct mux_update *u)
{
	LIST_REMOVE(u, link);
	r->n_large -= u->is_large;
	for (uint32_t i = 0; i < u->n_parts; i++)
		memory_free(u->parts[i].bytes);
	memory_free(u->parts);
	shared_delta_fini(&u->delta);
	memory_free(u);
}

// Frees the updates that no mux is likely to take any more.
static void sweep_updates(struct server *s)
{
	const struct mono_time now = server_now();
	for (struct mux_update *u = LIST_FIRST(&s->mux_rounds->updates), *next; u != nullptr; u = next) {
		next = LIST_NEXT(u, link);
		const bool is_useful = u->is_large || shared_delta_is_current(&u->delta, &s->machine.state);
		if (u->n_muxes == 0 && (!is_useful || mono_elapsed_us(u->taken, now) >= KEEP_LARGE_US))
			destroy_update(s->mux_rounds, u);
	}
}

// Returns true if there is room for another large update, and frees the oldest unused one if that is necessary.
static bool make_room_for_large(struct mux_rounds *r)
{
	struct mux_update *oldest = nullptr;
	if (r->n_large < MUX_ROUNDS_LARGE_MAX)
		return true;
	for (struct mux_update *u = LIST_FIRST(&r->updates); u != nullptr; u = LIST_NEXT(u, link))
		if (u->is_large && u->n_muxes == 0)
			oldest = u;
	if (oldest == nullptr)
		return false;
	destroy_update(r, oldest);
	return true;
}

// Encodes the update as one part, or as more if it is too large for a message.
static int add_parts(struct mux_update *u, struct update rest, bool is_last)
{
	struct message m = { .type = MESSAGE_UPDATE };
	for (bool has_more = true; has_more; u->n_parts++) {
		struct encoded_part *parts = memory_grow(u->parts, u->n_parts, &u->capacity, sizeof *parts);
		if (parts == nullptr)
			return ERR_NO_MEMORY;
		u->parts = parts;
		m.update = replies_take_part(&rest);
		has_more = m.update.more;
		m.update.more = has_more || !is_last;
		if (message_encode(&m, &parts[u->n_parts].bytes, &parts[u->n_parts].n) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// Copies and encodes a few objects at a time, since the copies take far more memory than their bytes. Leases come last.
static int encode_delta(const struct node *node, struct distribution_update *contents, struct mux_update *u)
{
	const struct store *store = &node->server->machine.state.store;
	const struct log_position position = lineage_service_position(node->server);
	for (uint32_t first = 0;; first += PART_CHANGES_MAX) {
		const bool is_last = first + PART_CHANGES_MAX >= contents->keys.n;
		if (distribution_copy_changes(node_distribution(node), store, first, PART_CHANGES_MAX, contents) != 0)
			return ERR_NO_MEMORY;
		struct update update = replies_update_of(contents);
		update.position = position;
		if (!is_last)
			update.leases.n = 0;
		const int code = add_parts(u, update, is_last);
		change_list_fini(&contents->changes);
		if (code != 0 || is_last)
			return code;
	}
}

// Encodes the delta that this mux is due for. Returns ERR_NOT_FOUND if it needs all objects or all leases instead.
static int fill_update(const struct node *node, struct mux_update *u)
{
	const struct cluster_state *state = &node->server->machine.state;
	const struct distribution *before = node_distribution(node);
	struct distribution after = *before;
	SCOPED(distribution_update_fini) struct distribution_update contents = {};
	after.defers_changes = true;
	TRY(distribution_take_update(&after, state, LEASE_FLOOR_NONE, &contents));
	if (contents.from_version == 0 || contents.replaces_leases)
		return ERR_NOT_FOUND;
	u->n_changes = contents.keys.n;
	TRY(shared_delta_init(before, &after, &contents, &state->store, &u->delta));
	return encode_delta(node, &contents, u);
}

// Adds a new update for this mux to the list. Returns the errors of fill_update.
static int make_update(const struct node *node, bool is_large, struct mux_update **ret_update)
{
	struct server *s = node->server;
	struct mux_update *u = memory_array(1, sizeof *u);
	if (u == nullptr)
		return ERR_NO_MEMORY;
	LIST_INSERT_HEAD(&s->mux_rounds->updates, u, link);
	u->is_large = is_large;
	s->mux_rounds->n_large += is_large;
	const int code = fill_update(node, u);
	if (code != 0) {
		destroy_update(s->mux_rounds, u);
		return code;
	}
	s->mux_rounds->n_made++;
	*ret_update = u;
	return 0;
}

// Finds or makes the update that this mux is due for. Returns the errors of make_update, or ERR_LIMIT if it must wait.
static int choose_update(const struct node *node, struct mux_update **ret_update)
{
	struct mux_rounds *r = node->server->mux_rounds;
	const struct cluster_state *state = &node->server->machine.state;
	for (struct mux_update *u = LIST_FIRST(&r->updates); u != nullptr; u = LIST_NEXT(u, link)) {
		if (shared_delta_fits(&u->delta, node_distribution(node), state)) {
			*ret_update = u;
			return 0;
		}
	}
	const bool is_large = distribution_count_missed(node_distribution(node), state) > MUX_ROUNDS_LARGE_CHANGES;
	if (is_large && !make_room_for_large(r))
		return ERR_LIMIT;
	return make_update(node, is_large, ret_update);
}

// ---- one mux ----

static void enqueue_mux(struct node *node)
{
	struct mux_rounds *r = node->server->mux_rounds;
	if (node->round.is_queued)
		return;
	if (r->busy_since.us == 0)
		r->busy_since = server_now();
	TAILQ_INSERT_TAIL(&r->queue, node, round.link);
	node->round.is_queued = true;
	node->server->has_updates = true;
}

static void dequeue_mux(struct node *node)
{
	if (node->round.is_queued)
		TAILQ_REMOVE(&node->server->mux_rounds->queue, node, round.link);
	node->round.is_queued = false;
}

// Makes sure that another round comes, even if the state does not change.
static void request_round(struct server *s)
{
	s->mux_rounds->has_stragglers = true;
	s->has_updates = true;
}

static void release_update(struct node *node)
{
	struct mux_update *u = node->round.update;
	if (u == nullptr)
		return;
	node->round.update = nullptr;
	u->n_muxes--;
	if (u->is_large && u->n_muxes == 0) // another mux may be waiting for its room
		request_round(node->server);
}

static void close_for(struct node *node, int code)
{
	struct error err = {};
	error_set(&err, (enum error_code)code, "its update cannot be sent: %s", error_code_name((enum error_code)code));
	node_close(node, &err);
}

static void begin_update(struct node *node)
{
	struct mux_update *u = nullptr;
	const int code = choose_update(node, &u);
	if (code == ERR_NOT_FOUND)
		object_streams_add_mux(node->peer, node_distribution(node));
	else if (code == ERR_NO_MEMORY)
		close_for(node, code);
	if (code != 0)
		return;
	shared_delta_take(&u->delta, node_distribution(node));
	subscriptions_allow_silence(node->peer, u->n_changes);
	node->round.update = u;
	node->round.n_parts_sent = 0;
	u->n_muxes++;
	u->taken = server_now();
	node->server->mux_rounds->n_sent++;
}

static void send_next_part(struct node *node)
{
	struct mux_update *u = node->round.update;
	const uint32_t i = node->round.n_parts_sent++;
	const int code = server_send_encoded(node->peer, u->parts[i].bytes, u->parts[i].n);
	if (code != 0 && code != ERR_UNAVAILABLE) // otherwise the connection is closing already
		close_for(node, code);
	else if (code != 0 || i + 1 == u->n_parts)
		release_update(node);
}

static bool is_due(const struct node *node)
{
	return distribution_is_due(node_distribution(node), &node->server->machine.state, LEASE_FLOOR_NONE);
}

// Sends the mux the next part of its update, and first chooses an update if one is due.
static void serve_mux(struct node *node)
{
	if (!subscriptions_check_schema(node->peer))
		return;
	if (node->round.update == nullptr && is_due(node))
		begin_update(node);
	if (node->round.update != nullptr)
		send_next_part(node);
}

// ---- rounds ----

static uint64_t pause_us(const struct server *s)
{
	return s->roster->n_muxes > MUX_ROUNDS_FEW ? (uint64_t)s->roster->n_muxes * MUX_ROUNDS_MUX_US : 0;
}

// Returns how long the queue has been busy, or was busy a moment ago.
static uint64_t busy_us(const struct mux_rounds *r, struct mono_time now)
{
	const uint64_t present_us = r->busy_since.us != 0 ? mono_elapsed_us(r->busy_since, now) : 0;
	const uint64_t recent_us = mono_is_before(now, r->recent_until) ? r->recent_busy_us : 0;
	return present_us > recent_us ? present_us : recent_us;
}

static void end_busy_time(struct mux_rounds *r, struct mono_time now)
{
	if (r->busy_since.us != 0 && mono_elapsed_us(r->busy_since, now) >= busy_us(r, now)) {
		r->recent_busy_us = mono_elapsed_us(r->busy_since, now);
		r->recent_until = mono_add_us(now, MUX_WATCH_ACK_MS * 1000ULL);
	}
	r->busy_since = mono_from_us(0);
}

uint64_t mux_rounds_delay_us(const struct server *s, struct mono_time now)
{
	return pause_us(s) == 0 ? 0 : pause_us(s) + busy_us(s->mux_rounds, now);
}

static void on_pause_over(uv_timer_t *timer)
{
	((struct server *)timer->data)->has_updates = true;
}

static void begin_round_if_due(struct server *s, struct mono_time now)
{
	struct mux_rounds *r = s->mux_rounds;
	const struct cluster_state *state = &s->machine.state;
	if (!r->has_stragglers && r->version == state->store.version && r->lease_version == state->snat.version)
		return;
	if (mono_is_before(now, r->next_round)) {
		uv_timer_start(&r->timer, on_pause_over, mono_elapsed_us(now, r->next_round) / 1000 + 1, 0);
		return;
	}
	r->has_stragglers = false;
	r->version = state->store.version;
	r->lease_version = state->snat.version;
	sweep_updates(s);
	uint32_t n_due = 0;
	for (uint32_t i = 0; i < s->roster->n_muxes; i++) {
		if (is_due(s->roster->items[i])) {
			enqueue_mux(s->roster->items[i]);
			n_due++;
		}
	}
	if (n_due == 0)
		return;
	r->next_round = mono_add_us(now, pause_us(s));
	r->n_rounds++;
}

static void serve_slice(struct server *s)
{
	struct mux_rounds *r = s->mux_rounds;
	const struct mono_time began = server_now();
	const uint64_t began_cpu_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
	while (!TAILQ_EMPTY(&r->queue) && read_barriers_are_sure(s) &&
	       mono_elapsed_us(began, server_now()) < SERVER_SLICE_US) {
		struct node *node = TAILQ_FIRST(&r->queue);
		dequeue_mux(node);
		serve_mux(node);
	}
	const uint64_t cpu_us = clock_us(CLOCK_THREAD_CPUTIME_ID) - began_cpu_us;
	if (cpu_us > r->longest_us)
		r->longest_us = cpu_us;
}

static void step(struct server *s)
{
	struct mux_rounds *r = s->mux_rounds;
	begin_round_if_due(s, server_now());
	if (!TAILQ_EMPTY(&r->queue))
		serve_slice(s);
	if (TAILQ_EMPTY(&r->queue))
		end_busy_time(r, server_now());
	else
		s->has_updates = true;
	if (s->has_updates)
		server_have_turn(s);
}

// ---- hooks ----

static void on_subscribe(struct node *node)
{
	if (node->role == ROLE_MUX)
		enqueue_mux(node);
}

static void on_drained(struct node *node)
{
	if (node->round.update != nullptr)
		enqueue_mux(node);
}

static void on_ack(struct node *node)
{
	if (node->role == ROLE_MUX && is_due(node))
		request_round(node->server);
}

static void on_unsubscribe(struct node *node, const char *why)
{
	dequeue_mux(node);
	release_update(node);
}

static void free_updates(struct server *s)
{
	while (!LIST_EMPTY(&s->mux_rounds->updates))
		destroy_update(s->mux_rounds, LIST_FIRST(&s->mux_rounds->updates));
}

static void start(struct server *s)
{
	TAILQ_INIT(&s->mux_rounds->queue);
	server_add_timer(s, &s->mux_rounds->timer);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	const struct mux_rounds *r = s->mux_rounds;
	snat_stats_put(counters, n, "mux_rounds", r->n_rounds);
	snat_stats_put(counters, n, "mux_deltas_sent", r->n_sent);
	snat_stats_put(counters, n, "mux_deltas_made", r->n_made);
	snat_stats_put(counters, n, "longest_mux_round_us", r->longest_us);
}

const struct service mux_rounds_hooks = {
	SERVICE_STATE(mux_rounds), .start = start,
	.tick = sweep_updates,     .fill = fill,
	.fini = free_updates,      .step = step,
	.node_up = on_subscribe,   .mux_drained = on_drained,
	.node_ack = on_ack,        .node_down = on_unsubscribe,
	.end = free_updates,
};
