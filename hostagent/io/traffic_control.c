#include "hostagent/io/traffic_control.h"

#include "common/base/memory.h"
#include "common/model/schema.h"
#include "hostagent/core/path/agent.h"
#include "hostagent/core/path/cache/agent_punts.h"
#include "hostagent/core/path/conntrack/metering.h"

#define METERS_TOGETHER 512u // in one errand, so that packets do not wait for long

struct reading {
	bool wants_failures;
	bool wants_early; // an older leader would make findings of them
	uint32_t last; // the number of the meter that was read last
	bool is_done;
	struct ip_addr vip; // whose punts are summed
	bool counts_punts;
	struct punt_counts punts;
	uint32_t n;
	union {
		void *items;
		struct traffic_row *rows;
		struct traffic_failure *failures;
	};
};

static void read_punts(const struct agent *a, uint16_t number, struct reading *r)
{
	const struct punt_counts punts = agent_punts_of_meter(a, number);
	struct traffic_row *row = &r->rows[r->n];
	row->n_cached = punts.packets[PUNT_NONE];
	row->n_punted = punt_counts_punted(&punts);
	if (ip_addr_equal(&row->key.vip, &r->vip))
		punt_counts_add(&r->punts, &punts);
}

static bool read_one(const struct agent *a, uint16_t number, struct reading *r)
{
	if (agent_config_shard_of(a->config, a->meters->items[number].key.dip) != a->shard.index)
		return false; // the DIP has left it behind
	if (r->wants_failures)
		return meters_read_failure(a->meters, number, a->config, &r->failures[r->n]) &&
		       (r->wants_early || !r->failures[r->n].is_early);
	if (!meters_read(a->meters, number, a->config, &r->rows[r->n]))
		return false;
	if (a->punts != NULL)
		read_punts(a, number, r);
	return true;
}

static void read_some(struct agent *a, void *arg)
{
	struct reading *r = arg;
	const uint32_t end = a->meters != NULL && a->config != NULL ? a->meters->high_water : 0;
	for (uint32_t i = 0; i < METERS_TOGETHER && r->last < end; i++)
		r->n += read_one(a, (uint16_t)++r->last, r);
	r->is_done = r->last >= end;
	r->counts_punts = a->punts != NULL;
}

static int read_all(struct data_plane *dp, struct reading *r)
{
	const uint32_t n_shards = data_plane_shards(dp);
	r->items =
		memory_array((size_t)n_shards * TRAFFIC_METERS_MAX, r->wants_failures ? sizeof *r->failures : sizeof *r->rows);
	if (r->items == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t shard = 0; shard < n_shards; shard++)
		for (r->last = 0, r->is_done = false; !r->is_done;)
			if (!data_plane_run(dp, shard, read_some, r)) {
				memory_free(r->items);
				return ERR_TIMEOUT;
			}
	return 0;
}

void traffic_control_fini(struct traffic_control *t)
{
	memory_free(t->failures);
	t->failures = NULL;
	t->n_failures = 0;
}

void traffic_control_tend(struct traffic_control *t, uint32_t schema)
{
	struct reading r = { .wants_failures = true, .wants_early = schema >= SCHEMA_SEAMS };
	if (data_plane_has_failures(t->dp) && read_all(t->dp, &r) != 0)
		return;
	memory_free(t->failures);
	t->failures = r.failures;
	t->n_failures = r.n < TRAFFIC_METERS_MAX ? r.n : TRAFFIC_METERS_MAX;
}

void traffic_control_fill(const struct traffic_control *t, struct node_status *status)
{
	struct reading r = { .vip = status->arrivals_of };
	if (status->traffic_ask == NULL || read_all(t->dp, &r) != 0)
		return;
	status->traffic = traffic_page_select(status->traffic_ask, r.rows, r.n);
	status->arrivals.vip = r.vip;
	status->arrivals.counts_punts = r.counts_punts;
	status->arrivals.punts = r.punts;
}

static void read_sample(struct agent *a, void *sample)
{
	metering_sample(a, sample);
}

struct dip_sample traffic_control_sample(const struct traffic_control *t, const struct dip_sample *query)
{
	struct dip_sample sample = { .key = query->key, .window_s = query->window_s };
	for (uint32_t shard = 0; shard < data_plane_shards(t->dp); shard++)
		(void)data_plane_run(t->dp, shard, read_sample, &sample);
	return sample;
}
