#include "hostagent/io/connection_lister.h"

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "hostagent/core/path/explain/connection_scan.h"

struct list_job {
	struct connection_scan scan;
	uint32_t shard; // that is being read
	struct grant_tenant tenants[LIMIT_GRANT_TENANTS];
	struct listed_connection items[];
};

static void send_failure(struct connection_lister *l, uint64_t id, const char *why)
{
	struct message m = { .type = MESSAGE_CONNECTIONS_REPLY, .connections.id = id };
	text_copy(m.connections.failure, sizeof m.connections.failure, why);
	(void)l->send(&m, l->user); // a leader that has gone asks no more
}

void connection_lister_cancel(struct connection_lister *l, uint64_t id)
{
	for (uint32_t i = l->n; i-- > 0;) {
		if (id != 0 && l->jobs[i]->scan.request.id != id)
			continue;
		memory_free(l->jobs[i]);
		l->jobs[i] = l->jobs[--l->n];
	}
	if (l->n == 0)
		uv_timer_stop(&l->timer);
}

static void scan_slice(struct agent *a, void *arg)
{
	struct list_job *job = arg;
	if (a->config == nullptr)
		text_copy(job->scan.reply.failure, sizeof job->scan.reply.failure, "it has no configuration yet");
	else if (connection_scan_slice(a, &job->scan))
		job->shard++;
}

// If a worker does not come to its slice, the job stays until the leader ends it.
static void on_tick(uv_timer_t *timer)
{
	struct connection_lister *l = (struct connection_lister *)timer;
	const uint64_t until_us = clock_us(CLOCK_MONOTONIC) + LISTER_TICK_US;
	do {
		struct list_job *job = l->jobs[l->next++ % l->n];
		(void)data_plane_run(l->dp, job->shard, scan_slice, job);
		if (job->shard < data_plane_shards(l->dp) && job->scan.reply.failure[0] == '\0')
			continue;
		const struct message m = { .type = MESSAGE_CONNECTIONS_REPLY, .connections = job->scan.reply };
		(void)l->send(&m, l->user);
		connection_lister_cancel(l, m.connections.id);
	} while (l->n > 0 && clock_us(CLOCK_MONOTONIC) < until_us);
	uv_update_time(timer->loop); // the pause begins now
	if (l->n > 0)
		uv_timer_start(timer, on_tick, LISTER_TICK_MS, 0);
}

void connection_lister_begin(struct connection_lister *l, const struct connections_request *request)
{
	if (l->n == LISTER_REQUESTS_MAX) {
		send_failure(l, request->id, "it is making too many lists");
		return;
	}
	struct list_job *job = memory_array(1, sizeof *job + request->limit * sizeof *job->items);
	if (job == nullptr) {
		send_failure(l, request->id, "it is out of memory");
		return;
	}
	job->scan = (struct connection_scan){ .request = *request,
		                                  .hairpins = { l->hairpins[0], l->hairpins[1] },
		                                  .reply = { .id = request->id, .items = job->items } };
	for (uint32_t i = 0; i < request->n_tenants; i++)
		job->tenants[i] = request->tenants[i];
	job->scan.request.tenants = job->tenants;
	l->jobs[l->n++] = job;
	if (l->n == 1)
		uv_timer_start(&l->timer, on_tick, 0, 0);
}
