#include "manager/io/peers/streams.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "manager/io/peers/shares.h"
#include "manager/io/snat_stats.h"

#define STEPS_PER_ITERATION 8
#define POLL_MS 5 // while no stream can send

struct streams {
	TAILQ_HEAD(, stream) waiting; // oldest first
	TAILQ_HEAD(, stream) active;
	uint32_t n_waiting;
	uint32_t n_active[STREAM_LANES];
	uint64_t n_begun;
	uint64_t n_stalled;
	uv_timer_t timer;
};

// ---- one stream ----

static bool is_open(const struct stream *st)
{
	return st->peer != nullptr && st->peer->state != PEER_CLOSING;
}

static bool can_send(const struct stream *st)
{
	return is_open(st) && conn_queued_bytes(st->peer->conn) == 0;
}

static void detach(struct stream *st)
{
	if (st->peer != nullptr)
		st->peer->n_questions--;
	if (st->account != nullptr)
		account_release(st->account, SLOT_REQUEST);
	st->peer = nullptr;
	st->account = nullptr;
}

static void refuse_for_memory(const struct stream *st)
{
	struct error err = {};
	error_set(&err, ERR_NO_MEMORY, "out of memory");
	if (st->request_id != 0)
		server_send_error(st->peer, st->request_id, &err);
	else
		server_close_peer(st->peer, &err);
}

static void destroy(struct stream *st)
{
	struct server *s = st->server;
	detach(st);
	st->type->fini(st);
	if (st->is_active) {
		TAILQ_REMOVE(&s->streams->active, st, link);
		s->streams->n_active[st->lane]--;
		s->machine.n_views--;
		s->machine.is_backing_up = s->streams->n_active[LANE_IMAGE] > 0;
	} else {
		TAILQ_REMOVE(&s->streams->waiting, st, link);
		s->streams->n_waiting--;
	}
	memory_free(st);
}

static void step(struct stream *st)
{
	st->moved = server_now();
	const enum stream_step result = st->type->step(st);
	if (result == STREAM_NO_MEMORY)
		refuse_for_memory(st);
	if (result != STREAM_MORE)
		detach(st);
}

static void prepare(uv_work_t *work)
{
	struct stream *st = work->data;
	st->type->prepare(st);
}

static void on_prepared(uv_work_t *work, int status)
{
	struct stream *st = work->data;
	st->is_preparing = false;
	server_release(st->server);
}

// An image takes as much memory as Raft's snapshot, so the two take turns.
static bool may_begin(const struct stream *st)
{
	static const uint32_t room[STREAM_LANES] = { STREAM_MUXES_MAX, STREAM_READERS_MAX, STREAM_READERS_MAX, 1 };
	const struct server *s = st->server;
	if (s->streams->n_active[st->lane] == room[st->lane] || !can_send(st) ||
	    (st->lane == LANE_IMAGE && s->machine.is_frozen))
		return false;
	for (const struct stream *other = TAILQ_FIRST(&s->streams->active); other != nullptr;
	     other = TAILQ_NEXT(other, link))
		if (other->peer == st->peer ||
		    (st->lane == LANE_OTHERS && other->lane == LANE_OTHERS && other->account == st->account))
			return false;
	return true;
}

static void begin(struct stream *st)
{
	struct server *s = st->server;
	TAILQ_REMOVE(&s->streams->waiting, st, link);
	TAILQ_INSERT_TAIL(&s->streams->active, st, link);
	st->is_active = true;
	s->streams->n_waiting--;
	s->streams->n_active[st->lane]++;
	s->streams->n_begun++;
	s->machine.n_views++;
	s->machine.is_backing_up = s->streams->n_active[LANE_IMAGE] > 0;
	if (st->type->begin(st) != 0) {
		refuse_for_memory(st);
		detach(st);
	} else if (st->type->prepare != nullptr) {
		st->is_preparing = true;
		st->work.data = st;
		s->n_open++;
		CHECK(uv_queue_work(s->loop, &st->work, prepare, on_prepared) == 0);
	} else {
		step(st);
	}
}

// ---- all streams ----

static struct stream *next_stream(const struct streams *all, const struct stream *st)
{
	struct stream *next = st == nullptr ? TAILQ_FIRST(&all->waiting) : TAILQ_NEXT(st, link);
	return next == nullptr && (st == nullptr || !st->is_active) ? TAILQ_FIRST(&all->active) : next;
}

static bool is_ready(const struct stream *st)
{
	return !st->is_preparing && (!is_open(st) || (st->is_active ? can_send(st) : may_begin(st)));
}

static void advance(struct stream *st)
{
	const struct mono_time began = server_now();
	struct account *account = st->account; // its peer holds it, too
	if (!is_open(st)) {
		destroy(st);
		return;
	}
	if (st->is_active)
		step(st);
	else
		begin(st);
	if (account != nullptr)
		account_charge_work(account, began);
}

static void on_timer(uv_timer_t *timer)
{
	const struct streams *all = ((struct server *)timer->data)->streams;
	const struct mono_time began = server_now();
	uint32_t n = 0;
	for (; n < STEPS_PER_ITERATION && mono_elapsed_us(began, server_now()) < SERVER_SLICE_US; n++) {
		struct stream *st = next_stream(all, nullptr);
		while (st != nullptr && !is_ready(st))
			st = next_stream(all, st);
		if (st == nullptr)
			break;
		advance(st);
	}
	uv_update_time(timer->loop);
	if (next_stream(all, nullptr) != nullptr)
		uv_timer_start(timer, on_timer, n > 0 ? 1 : POLL_MS, 0);
}

void streams_add(const struct stream *from, size_t size)
{
	struct server *s = from->peer->server;
	struct stream *st = memory_copy(from, size);
	if (st == nullptr) {
		refuse_for_memory(from);
		return;
	}
	const bool is_alone = next_stream(s->streams, nullptr) == nullptr; // else one iteration could freeze many views
	st->server = s;
	st->moved = server_now();
	st->peer->n_questions++;
	if (st->request_id != 0)
		st->account = account_take(st->peer->account, SLOT_REQUEST);
	TAILQ_INSERT_TAIL(&s->streams->waiting, st, link);
	s->streams->n_waiting++;
	if (is_alone && may_begin(st))
		begin(st);
	if (st->peer == nullptr)
		destroy(st);
	else if (!uv_is_active((uv_handle_t *)&s->streams->timer))
		uv_timer_start(&s->streams->timer, on_timer, 1, 0);
}

static void watch(struct stream *st)
{
	struct error err = {};
	const size_t n_queued = conn_queued_bytes(st->peer->conn);
	if (n_queued == 0 || n_queued < st->n_queued)
		st->moved = server_now();
	st->n_queued = n_queued;
	if (n_queued == 0 && st->type->keep_alive != nullptr)
		st->type->keep_alive(st);
	if (mono_elapsed_us(st->moved, server_now()) < STREAM_STALL_MS * 1000ull)
		return;
	st->server->streams->n_stalled++;
	log_warn("stream-stalled", "peer=%s who=%s", conn_peer(st->peer->conn), st->peer->author);
	error_set(&err, ERR_TIMEOUT, "it has read nothing of the state for %u s", STREAM_STALL_MS / 1000);
	server_close_peer(st->peer, &err);
}

// ---- hooks ----

static void tick(struct server *s)
{
	for (struct stream *st = nullptr; (st = next_stream(s->streams, st)) != nullptr;)
		if (is_open(st))
			watch(st);
}

static void forget_peer(struct peer *p)
{
	for (struct stream *st = nullptr; p->n_questions > 0 && (st = next_stream(p->server->streams, st)) != nullptr;)
		if (st->peer == p)
			detach(st);
}

// A view that a leader has frozen stays a true answer. A client cannot tell the parts of two answers apart, so it is finished.
static void end(struct server *s)
{
	for (struct stream *st = TAILQ_FIRST(&s->streams->waiting); st != nullptr; st = TAILQ_NEXT(st, link)) {
		if (is_open(st) && st->type->needs_leader) {
			server_send_redirect(st->peer, st->request_id);
			detach(st);
		}
	}
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "streams", s->streams->n_begun);
	snat_stats_put(counters, n, "streams_active", s->machine.n_views - s->machine.n_saving);
	snat_stats_put(counters, n, "streams_waiting", s->streams->n_waiting);
	snat_stats_put(counters, n, "streams_stalled", s->streams->n_stalled);
}

static int init(struct server *s)
{
	TAILQ_INIT(&s->streams->waiting);
	TAILQ_INIT(&s->streams->active);
	return 0;
}

static void start(struct server *s)
{
	server_add_timer(s, &s->streams->timer);
}

static void fini(struct server *s)
{
	for (struct stream *st = next_stream(s->streams, nullptr), *next; st != nullptr; st = next) {
		next = next_stream(s->streams, st);
		destroy(st);
	}
}

const struct service streams_hooks = {
	SERVICE_STATE(streams),     .init = init, .start = start, .tick = tick,
	.forget_peer = forget_peer, .fill = fill, .fini = fini,   .end = end,
};
