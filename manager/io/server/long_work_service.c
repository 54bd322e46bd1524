#include "manager/io/server/long_work_service.h"

#include "common/base/yield.h"
#include "manager/io/peers/peer.h"
#include "manager/io/snat_stats.h"

struct long_work {
	uint64_t loop_ms; // the loop's time, which stands still during the work
	struct mono_time began;
	struct mono_time yielded;
	struct mono_time pinged;
	uint64_t longest_us;
};

static void run_raft_if_due(struct server *s)
{
	struct long_work *w = s->long_work;
	if (mono_elapsed_us(w->yielded, server_now()) < SERVER_SLICE_US || !replica_yield(s->replica))
		return;
	meter_loop_iteration(&s->turns.handle);
	w->yielded = server_now();
}

// These pings carry no bookmark, since the state has no version at this moment.
static void ping_peers(struct server *s)
{
	for (struct peer *p = s->peers; p != nullptr; p = p->next) {
		if (!p->standby.is_idle)
			(void)conn_send(p->conn, &(struct message){ .type = MESSAGE_PING });
		run_raft_if_due(s);
	}
	s->long_work->pinged = server_now();
}

static void on_yield(void *user)
{
	struct server *s = user;
	struct long_work *w = s->long_work;
	const struct mono_time now = server_now();
	if (w->loop_ms != uv_now(s->loop)) {
		w->loop_ms = uv_now(s->loop);
		w->began = w->yielded = w->pinged = now;
	}
	const uint64_t elapsed_us = mono_elapsed_us(w->began, now);
	if (elapsed_us > w->longest_us)
		w->longest_us = elapsed_us;
	if (elapsed_us >= LONG_WORK_MAX_US)
		return;
	run_raft_if_due(s);
	if (mono_elapsed_us(w->pinged, now) >= CONN_SUBSCRIBER_PING_MS * 1000 / 2)
		ping_peers(s);
}

static void start(struct server *s)
{
	yield_set_handler(on_yield, s);
}

static void stop(struct server *s)
{
	yield_set_handler(nullptr, nullptr);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "longest_work_us", s->long_work->longest_us);
}

const struct service long_work_hooks = { SERVICE_STATE(long_work), .start = start, .stop = stop, .fill = fill };
