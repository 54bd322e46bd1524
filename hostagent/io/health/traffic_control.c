#include "hostagent/io/health/traffic_control.h"

#include "common/base/memory.h"
#include "common/io/netlink/netlink_listeners.h"
#include "common/model/objects/machine.h"
#include "hostagent/core/path/agent.h"
#include "hostagent/core/path/cache/agent_punts.h"
#include "hostagent/core/path/conntrack/metering.h"

#define METERS_TOGETHER 512u // in one cross-thread call, so that packets do not wait for long

struct reading {
	bool wants_failures;
	uint32_t last; // the number of the meter that was read last
	bool is_done;
	struct ip_addr vip; // whose punts are summed
	bool counts_punts;
	struct punt_counts punts;
	uint32_t n;
	union {
		void *items;
		struct traffic_row *rows;
		struct dip_failure *failures;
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
		return false; // the DIP has moved to another shard, and left this meter behind
	if (r->wants_failures)
		return meters_read_failure(a->meters, number, a->config, &r->failures[r->n]);
	if (!meters_read(a->meters, number, a->config, &r->rows[r->n]))
		return false;
	if (a->punts != nullptr)
		read_punts(a, number, r);
	return true;
}

static void read_some(struct agent *a, void *arg)
{
	struct reading *r = arg;
	const uint32_t end = a->meters != nullptr && a->config != nullptr ? a->meters->high_water : 0;
	for (uint32_t i = 0; i < METERS_TOGETHER && r->last < end; i++)
		r->n += read_one(a, (uint16_t)++r->last, r);
	r->is_done = r->last >= end;
	r->counts_punts = a->punts != nullptr;
}

static int read_shard(struct data_plane *dp, uint32_t shard, struct reading *r)
{
	const size_t item_bytes = r->wants_failures ? sizeof *r->failures : sizeof *r->rows;
	for (r->last = 0, r->is_done = false; !r->is_done;) {
		uint8_t *items = memory_resize(r->items, r->n + METERS_TOGETHER, item_bytes);
		if (items == nullptr)
			return ERR_NO_MEMORY;
		memset(items + r->n * item_bytes, 0, METERS_TOGETHER * item_bytes);
		r->items = items;
		if (!data_plane_run(dp, shard, read_some, r))
			return ERR_TIMEOUT;
	}
	return 0;
}

static int read_all(struct data_plane *dp, struct reading *r)
{
	for (uint32_t shard = 0; shard < data_plane_shards(dp); shard++) {
		const int code = read_shard(dp, shard, r);
		if (code != 0) {
			memory_free(r->items);
			return code;
		}
	}
	return 0;
}

void traffic_control_fini(struct traffic_control *t)
{
	memory_free(t->failures);
	t->failures = nullptr;
	t->n_failures = 0;
}

static bool needs_listeners(const struct reading *r, const struct ejections *ejections, const struct store *store)
{
	for (uint32_t i = 0; i < ejections->n; i++)
		if (ejections->items[i].is_out && ejections->items[i].was_closed)
			return true;
	for (uint32_t i = 0; i < r->n; i++) {
		const struct traffic_key *key = &r->failures[i].report.key;
		if (dip_info_is_machine(store_lookup_dip(store, &key->dip)) &&
		    service_port_of(store, nullptr, key) == SERVICE_PORT_UNKNOWN)
			return true;
	}
	return false;
}

static void count_refusing_service(struct agent *a, void *unused)
{
	counter_add(&a->counters.services_refusing, 1);
}

static void evaluate_failures(struct traffic_control *t, const struct reading *r, struct ejections *ejections,
                              const struct ejection_facts *facts)
{
	traffic_control_fini(t);
	if (r->n > 0)
		t->failures = memory_array(r->n, sizeof *t->failures);
	for (uint32_t i = 0; t->failures != nullptr && i < r->n && t->n_failures < TRAFFIC_METERS_MAX; i++) {
		const struct dip_failure *f = &r->failures[i];
		if (bans_explain(f, service_port_of(facts->store, facts->listeners, &f->report.key)))
			continue;
		t->failures[t->n_failures++] = f->report;
		if (ejections_on_failure(ejections, facts, f) && f->report.key.protocol == IP_PROTO_UDP)
			(void)data_plane_run(t->dp, 0, count_refusing_service, nullptr);
	}
}

void traffic_control_tend(struct traffic_control *t, struct ejections *ejections, struct ejection_facts facts)
{
	struct reading r = { .wants_failures = true };
	struct listeners listeners = {};
	struct error err;
	if (data_plane_has_failures(t->dp) && read_all(t->dp, &r) != 0)
		return;
	if (needs_listeners(&r, ejections, facts.store) && netlink_list_listeners(&listeners, &err) == 0)
		facts.listeners = &listeners;
	ejections_step(ejections, &facts);
	evaluate_failures(t, &r, ejections, &facts);
	memory_free(listeners.items);
	memory_free(r.failures);
}

void traffic_control_fill(const struct traffic_control *t, struct node_status *status)
{
	struct reading r = { .vip = status->arrivals_of };
	if (status->traffic_ask == nullptr || read_all(t->dp, &r) != 0)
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
