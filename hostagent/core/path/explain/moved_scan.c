#include "hostagent/core/path/explain/moved_scan.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/bpf/cache/record_table.h"
#include "hostagent/core/path/cache/kernel_only.h"
#include "hostagent/core/path/conntrack/losses.h"
#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/conntrack/persistence.h"
#include "hostagent/core/path/conntrack/pinning.h"
#include "hostagent/core/path/packet/addresses.h"

struct scan_key {
	struct addr_ref vip;
	struct addr_ref dip;
	uint32_t endpoint; // its protocol and port
};

// A DIP of this host that is an earlier owner in an endpoint.
struct scanned_dip {
	struct scan_key key;
	struct owner_report report; // without its buckets' items
	uint32_t drain_s;
	bool is_begun; // its shard had all of its flows when it began to read them
	bool is_complete;
	uint64_t *bits; // one for each bucket
};

static int compare_keys(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct scan_key));
}

static struct scan_key make_key(struct addr_ref vip, struct addr_ref dip, uint8_t protocol, uint16_t port)
{
	return (struct scan_key){ .vip = vip, .dip = dip, .endpoint = (uint32_t)protocol << 16 | port };
}

static void drop_plan(struct moved_scan *s)
{
	for (uint32_t i = 0; i < s->n_dips; i++)
		memory_free(s->dips[i].bits);
	memory_free(TAKE(s->dips));
	s->n_dips = s->capacity = 0;
}

void moved_scan_fini(struct moved_scan *s)
{
	drop_plan(s);
	*s = (struct moved_scan){};
}

// ---- the plan ----

static struct addr_ref ref_of(const struct addr_handles *handles, const struct ip_addr *addr)
{
	return ip_addr_is_v4(addr) ? addr_ref_of_ip4(ip_addr_to_v4(addr)) : addr_handles_lookup(handles, addr->bytes);
}

static int plan_dip(struct moved_scan *s, const struct addr_handles *handles, const struct vip_config *vip,
                    const struct endpoint_history *h, const struct ip_addr *dip)
{
	struct scanned_dip *dips = memory_grow(s->dips, s->n_dips, &s->capacity, sizeof *dips);
	if (dips == nullptr)
		return ERR_NO_MEMORY;
	s->dips = dips;
	const struct generation *present = endpoint_history_present(h);
	const struct bucket_set buckets = { .as_of_ms = present->since_ms,
		                                .n_buckets = maglev_table_size(present->n_members),
		                                .is_by_client = present->is_by_client };
	uint64_t *bits = memory_array(buckets.n_buckets / 64 + 1, sizeof *bits);
	if (bits == nullptr)
		return ERR_NO_MEMORY;
	dips[s->n_dips++] = (struct scanned_dip){
		.key = make_key(ref_of(handles, &vip->vip), ref_of(handles, dip), h->protocol, h->port),
		.report = { .vip = vip->vip, .dip = *dip, .port = h->port, .protocol = h->protocol, .buckets = buckets },
		.drain_s = vip->drain_s,
		.bits = bits,
	};
	return 0;
}

static bool is_earlier_owner(const struct endpoint_history *h, const struct ip_addr *dip)
{
	const struct merged_owner *m = endpoint_history_lookup_merged(h, dip);
	if (m != nullptr && (!merged_owner_is_placed(m) || m->buckets.n > 0))
		return true;
	return owner_report_find_unreported(h, dip, UINT64_MAX) != 0;
}

static int plan_endpoint(struct moved_scan *s, const struct store *store, const char *host,
                         const struct addr_handles *handles, const struct vip_config *vip,
                         const struct endpoint_history *h)
{
	if (h->n_generations == 1 && h->n_merged == 0)
		return 0;
	SCOPED_MEMORY struct ip_addr *dips = nullptr;
	uint32_t n = 0;
	TRY(endpoint_history_list_dips(h, &dips, &n));
	for (uint32_t i = 0; i < n; i++) {
		const struct dip_info *info = store_lookup_dip(store, &dips[i]);
		if (info != nullptr && strcmp(info->host, host) == 0 && is_earlier_owner(h, &dips[i]))
			TRY(plan_dip(s, handles, vip, h, &dips[i]));
	}
	return 0;
}

static int plan(struct moved_scan *s, const struct store *store, const char *host, const struct addr_handles *handles)
{
	for (uint32_t i = 0; i < store->histories.n; i++) {
		const struct vip_history *h = store_history(store, i);
		const struct vip_config *vip = store_lookup_vip(store, &h->vip);
		for (uint32_t k = 0; vip != nullptr && k < h->n_endpoints; k++)
			TRY(plan_endpoint(s, store, host, handles, vip, &h->endpoints[k]));
	}
	if (s->n_dips > 0)
		qsort(s->dips, s->n_dips, sizeof *s->dips, compare_keys);
	s->version = store->version;
	return 0;
}

static void pause_scan(struct moved_scan *s, struct mono_time now)
{
	drop_plan(s);
	s->pause_us = s->pause_us == 0 ? MOVED_SCAN_FIRST_PAUSE_US : 2 * s->pause_us;
	s->pause_us = s->pause_us < MOVED_SCAN_PAUSE_US ? s->pause_us : MOVED_SCAN_PAUSE_US;
	s->due = mono_add_us(now, s->pause_us);
	s->phase = MOVED_SCAN_PAUSED;
}

void moved_scan_on_change(struct moved_scan *s, struct mono_time now)
{
	const bool is_soon = s->phase == MOVED_SCAN_PAUSED && s->pause_us == MOVED_SCAN_FIRST_PAUSE_US;
	if (is_soon)
		return;
	s->pause_us = 0;
	if (s->phase == MOVED_SCAN_IDLE || s->phase == MOVED_SCAN_PAUSED)
		pause_scan(s, now);
}

bool moved_scan_poll(struct moved_scan *s, const struct store *store, const char *host,
                     const struct addr_handles *handles, struct mono_time now)
{
	if (s->phase == MOVED_SCAN_IDLE || mono_is_before(now, s->due))
		return false;
	if (s->phase == MOVED_SCAN_WAITING) {
		s->phase = MOVED_SCAN_RUNNING;
		s->began = now;
		s->shard = s->record_at = s->entry_at = s->stick_at = 0;
	}
	if (s->phase == MOVED_SCAN_RUNNING)
		return true;
	if (plan(s, store, host, handles) != 0) {
		pause_scan(s, now);
		return false;
	}
	s->phase = s->n_dips > 0 || s->had_dips ? MOVED_SCAN_WAITING : MOVED_SCAN_IDLE;
	s->had_dips = s->n_dips > 0;
	s->due = mono_add_us(now, MOVED_SCAN_WAIT_US);
	return false;
}

// ---- slices ----

static bool has_all_flows(const struct agent *a, const struct scanned_dip *d)
{
	const struct addr_ref dip = d->key.dip;
	if (!agent_owns_dip(a, dip) || moves_is_away(a, dip) || moves_await_flows(a, dip, MOVE_WAIT_LATE))
		return false;
	return d->report.protocol != IP_PROTO_TCP || !losses_hide_moved_flows(a, dip, d->drain_s);
}

static void mark_bucket(const struct agent *a, struct moved_scan *s, const struct flow_tuple *t)
{
	const struct endpoint_owners *o =
		agent_config_lookup_owners(a->config, t->vip, t->vip_port, ip_protocol_of_endpoint(t->protocol));
	uint64_t hash;
	if (o == nullptr || !chain_find_moved(a, o, t, &hash))
		return;
	const struct scan_key key = make_key(o->vip, t->dip, o->protocol, be16_to(o->vip_port));
	struct scanned_dip *d = sorted_lookup(&key, s->dips, s->n_dips, sizeof *d, compare_keys);
	if (d == nullptr)
		return;
	const uint32_t bucket = hash_reduce(hash, d->report.buckets.n_buckets);
	d->bits[bucket / 64] |= 1ull << bucket % 64;
	d->is_begun &= o->history.is_by_client == d->report.buckets.is_by_client;
}

static bool has_affinity(const struct agent *a, const struct flow_tuple *t)
{
	const struct endpoint_owners *o = chain_find_endpoint(a->config, t->vip, t->vip_port, t->protocol);
	return o != nullptr && o->history.is_by_client;
}

// With affinity, a flow draws its client's flows of the VIP's other endpoints, too. So their histories need the DIP.
static void note_flow(const struct agent *a, struct moved_scan *s, const struct flow_tuple *t)
{
	const struct scan_key first = make_key(t->vip, t->dip, 0, 0);
	bool is_found;
	mark_bucket(a, s, t);
	for (uint32_t i = sorted_find(&first, s->dips, s->n_dips, sizeof *s->dips, compare_keys, &is_found);
	     i < s->n_dips && memcmp(&s->dips[i].key, &first, offsetof(struct scan_key, endpoint)) == 0; i++) {
		const struct owner_report *r = &s->dips[i].report;
		if (!r->buckets.is_by_client || !has_affinity(a, t))
			continue;
		struct flow_tuple other = *t;
		other.vip_port = be16_from(r->port);
		other.protocol = r->protocol;
		mark_bucket(a, s, &other);
	}
}

// Returns true after the last record. A kernel-only flow can get an entry at any time, so the records come first.
static bool read_records(const struct agent *a, struct moved_scan *s)
{
	if (a->cache == nullptr || !kernel_only_has_open_flows(a) || s->n_dips == 0)
		return true;
	const uint32_t n_places = record_table_count_blocks(a->records) * RECORD_SLOTS;
	for (uint32_t n = 0; s->record_at < n_places; n++) {
		if (n == MOVED_SCAN_ENTRIES)
			return false;
		const struct shared_record *r = record_table_at(a->records, s->record_at++);
		struct flow_tuple tuple;
		if (r->kernel_only_state == FLOW_UDP && kernel_only_read_tuple(a, r, &tuple))
			note_flow(a, s, &tuple);
	}
	return true;
}

// Returns how long something that has ended still counts.
static uint64_t recent_s(const struct agent *a, const struct moved_scan *s)
{
	return MOVED_SCAN_ENDED_S + mono_elapsed_us(s->began, a->now) / 1'000'000;
}

// The last packets of a connection may still come. With affinity, its client may also have begun another one in an
// entry that the scan has passed. A client's RST may be forged, so it ends nothing.
static bool is_in_use(const struct agent *a, const struct moved_scan *s, const struct flow_entry *e)
{
	if (e->state == FLOW_FREE || !flow_entry_is_balanced(e) || flow_entry_is_passed(e))
		return false;
	const enum flow_state state = flow_entry_state(e);
	return !flow_state_is_over(state) || state == FLOW_RESET_IN || flow_entry_idle_s(&a->flows, e) <= recent_s(a, s);
}

// Returns true after the last entry.
static bool read_entries(struct agent *a, struct moved_scan *s)
{
	for (uint32_t n = 0; s->entry_at < a->flows.high_water; n++) {
		if (n == MOVED_SCAN_ENTRIES)
			return false;
		const struct flow_entry *e = &a->flows.entries[s->entry_at++];
		if (!is_in_use(a, s, e))
			continue;
		const struct flow_tuple tuple = chain_tuple_of(a, e);
		note_flow(a, s, &tuple);
		pinning_check_flow(a, e);
	}
	return true;
}

// Returns true after the last remembered client. A flow leaves one when it ends, so they come after the flows. One that
// has expired during the scan may have begun a flow in an entry that the scan has passed.
static bool read_sticks(struct agent *a, struct moved_scan *s)
{
	for (uint32_t n = 0; s->n_dips > 0 && s->stick_at < a->sticks.capacity; n++) {
		if (n == MOVED_SCAN_ENTRIES)
			return false;
		struct stick_entry *e = &a->sticks.entries[s->stick_at++];
		struct flow_tuple tuple;
		if (e->timeout_s == 0)
			continue;
		const bool is_live = e->seen_s + e->timeout_s + recent_s(a, s) > a->flows.now_s;
		if (is_live && persistence_read_tuple(a, e, &tuple) && persistence_find_owners(a, &tuple) != nullptr)
			note_flow(a, s, &tuple);
		else
			e->timeout_s = 0;
	}
	return true;
}

static void end_shard(struct agent *a, struct moved_scan *s)
{
	for (struct scanned_dip *d = s->dips; s->n_dips > 0 && d < s->dips + s->n_dips; d++) {
		if (!d->is_begun || !has_all_flows(a, d))
			continue;
		d->is_complete = true;
		d->report.has_forgotten =
			d->report.protocol == IP_PROTO_TCP && losses_hide_own_flows(a, d->key.dip, d->drain_s);
	}
}

void moved_scan_slice(struct agent *a, void *scan)
{
	struct moved_scan *s = scan;
	if (a->config != nullptr) {
		for (uint32_t i = 0; s->record_at + s->entry_at + s->stick_at == 0 && i < s->n_dips; i++)
			s->dips[i].is_begun = has_all_flows(a, &s->dips[i]);
		if ((s->entry_at == 0 && !read_records(a, s)) || !read_entries(a, s) || !read_sticks(a, s))
			return;
		end_shard(a, s);
	}
	s->shard++;
	s->record_at = s->entry_at = s->stick_at = 0;
}

// ---- the reports ----

// Lists the buckets whose bits are set, as those of a table that is 2^shift times smaller. Returns false if they are
// too many.
static bool list_buckets(const struct scanned_dip *d, uint32_t shift, struct bucket_set *set)
{
	set->n = 0;
	set->n_buckets = d->report.buckets.n_buckets >> shift;
	for (uint32_t word = 0; word <= d->report.buckets.n_buckets / 64; word++)
		for (uint64_t bits = d->bits[word]; bits != 0; bits &= bits - 1) {
			const uint32_t bucket = (word * 64 + (uint32_t)__builtin_ctzll(bits)) >> shift;
			if (set->n > 0 && set->items[set->n - 1] == bucket)
				continue;
			if (set->n == BUCKET_SET_MAX)
				return false;
			set->items[set->n++] = bucket;
		}
	return true;
}

struct owner_reports moved_scan_finish(struct moved_scan *s, const struct store *store, struct mono_time now)
{
	struct owner_reports reports = { .version = s->version,
		                             .age_ms = (uint32_t)(mono_elapsed_us(s->began, now) / 1000) };
	uint32_t items[BUCKET_SET_MAX];
	for (uint32_t i = 0; i < s->n_dips; i++) {
		struct owner_report r = s->dips[i].report;
		const struct vip_history *history = store_lookup_history(store, &r.vip);
		const struct endpoint_history *h = vip_history_lookup(history, r.protocol, r.port);
		if (!s->dips[i].is_complete || h == nullptr)
			continue;
		r.buckets.items = items;
		for (uint32_t shift = 0; !list_buckets(&s->dips[i], shift, &r.buckets);) // the smallest table always fits
			shift++;
		if (owner_report_is_useful(h, vip_history_size(history), &r) &&
		    owner_report_list_append(&reports.list, &r) != 0)
			break;
	}
	pause_scan(s, now);
	return reports;
}
