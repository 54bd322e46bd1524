#include "manager/core/health/traffic_evaluator.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "manager/core/state/vip_health.h"

#define SECOND_US 1000000ull
#define SETTLE_US \
	(TRAFFIC_DEADLINE_MS * 1000ull + 3 * SECOND_US) // handshakes from before a change may fail for so long
#define END_S 3 // without a finding, before the event: a node that reconnects reports again within it
#define RECALL_S 15 // the same for all nodes and a new leader
#define QUICK_ENDS 2
#define NEVER_SERVED_DIPS 8
#define AT_ONCE_FAILURES 16 // an endpoint with more waits for its step
#define ENDS_PER_STEP 64

struct reporter {
	char name[NAME_BYTES];
	uint64_t serial; // of its last report
};

struct known_failure {
	struct traffic_failure said;
	const struct reporter *reporter;
	uint64_t serial; // of the last report that had it
	struct mono_time reported_at;
	uint64_t setting; // see struct assessment; 0: not assessed yet
	struct mono_time counts_from;
};

// An endpoint with failures, or the limits of a VIP.
struct watched {
	struct traffic_finding finding; // its key is always valid
	bool has_finding;
	bool is_announced;
	uint32_t n_ends;
	uint64_t since_ms;
	struct mono_time ends_at; // unless a fault is found again
	struct mono_time forget_at;
	uint32_t n;
	uint32_t capacity;
	struct known_failure *failures; // ascending by DIP and reporter
};

static bool has_fault(const struct watched *w)
{
	return w->has_finding && traffic_finding_is_fault(&w->finding);
}

static int compare_watched(const void *key, const void *item)
{
	return traffic_key_compare_endpoints(key, *(void *const *)item);
}

// Returns the entry for the endpoint, which is added if it is new. Returns NULL if out of memory.
static struct watched *watch_endpoint(struct traffic_judge *j, const struct traffic_key *key)
{
	void *found;
	const uint32_t i = paged_array_find(&j->endpoints, key, compare_watched, &found);
	struct watched *w = found == nullptr ? memory_array(1, sizeof *w) : nullptr;
	if (w == nullptr)
		return found;
	w->finding.key = *key;
	if (paged_array_insert(&j->endpoints, i, w) == 0)
		return w;
	memory_free(w);
	return nullptr;
}

static void unwatch_endpoint(struct traffic_judge *j, uint32_t i)
{
	struct watched *w = paged_array_at(&j->endpoints, i);
	paged_array_remove(&j->endpoints, i);
	memory_free(w->failures);
	memory_free(w);
}

void traffic_judge_fini(struct traffic_judge *j)
{
	while (j->endpoints.n > 0)
		unwatch_endpoint(j, j->endpoints.n - 1);
	paged_array_fini(&j->endpoints);
	name_table_fini(&j->hosts);
	name_table_fini(&j->muxes);
	outliers_fini(&j->outliers);
	*j = (struct traffic_judge){};
}

// ---- one failure ----

struct assessment {
	bool counts;
	enum finding_cause cause;
	uint16_t dip_port;
	uint64_t setting; // a digest of the settings that a repair would change
};

static bool is_on_host(const struct dip_info *dip, const char *host)
{
	return dip != nullptr && strcmp(dip->host, host) == 0;
}

// Returns true if the probe tests another port and fails at all DIPs. All DIPs then get connections, and only the
// clients show whether they serve.
static bool is_probe_overruled(const struct store *store, const struct vip_config *vip, const struct endpoint *e,
                               uint32_t *work)
{
	if (e == nullptr || e->probe.port == 0 || e->n_dips == 0 || e->probe.port == e->dips[0].port)
		return false;
	*work += e->n_dips;
	const struct endpoint_verdict v = vip_health_of_endpoint(store, vip, e);
	return v.state == ENDPOINT_ALL_DOWN && !v.is_refusing;
}

static bool is_eligible(const struct store *store, const struct traffic_key *key, const struct endpoint *e,
                        bool ignores_probe)
{
	return store_lookup_drain(store, &key->dip, &key->vip) == nullptr &&
	       (ignores_probe || store_lookup_unhealthy(store, &key->dip, &key->vip, e) == nullptr) &&
	       store_lookup_closed_port(store, &key->dip) == nullptr && store_lookup_gone_host(store, &key->dip) == nullptr;
}

static struct assessment assess_dip(const struct store *store, const struct endpoint *e, const struct known_failure *k,
                                    bool ignores_probe)
{
	static const enum finding_cause causes[TRAFFIC_OUTCOMES] = {
		[TRAFFIC_REFUSED] = FINDING_REFUSED,      [TRAFFIC_UNANSWERED] = FINDING_UNANSWERED,
		[TRAFFIC_INCOMPLETE] = FINDING_NO_RETURN, [TRAFFIC_WALLED] = FINDING_DENIED,
		[TRAFFIC_LIMITED] = FINDING_FLOW_LIMIT,
	};
	const struct traffic_failure *f = &k->said;
	const struct endpoint_dip *d = e != nullptr ? endpoint_lookup_dip(e, &f->key.dip) : nullptr;
	if (d == nullptr || !is_on_host(store_lookup_member(store, &f->key.vip, &d->dip), k->reporter->name) ||
	    !is_eligible(store, &f->key, e, ignores_probe))
		return (struct assessment){ .setting = 1 };
	struct assessment a = { .counts = true, .cause = causes[f->cause], .dip_port = d->port, .setting = 2u + d->port };
	a.setting += store_lookup_vip(store, &f->key.vip)->stays_at_holder ? 1u << 17 : 0;
	if (a.cause == FINDING_DENIED && store_groups_block(store, e, d)) {
		a.cause = FINDING_BLOCKED;
		a.setting <<= 32;
	} else if (a.cause == FINDING_DENIED) {
		a.counts = !f->has_ever_served || f->hits_served_client;
	} else if (e->protocol != TRAFFIC_TCP) { // many services of UDP never answer
		a.counts = a.cause == FINDING_FLOW_LIMIT || (a.cause == FINDING_REFUSED && !e->ignores_refusals);
	}
	return a;
}

static struct assessment assess_limits(const struct vip_limits *l)
{
	const uint64_t rates = hash_mix64(hash_mix64(hash_mix64(l->pps) + l->bps) + l->syn_per_s);
	return (struct assessment){ .counts = l->pps != 0 || l->bps != 0 || l->syn_per_s != 0,
		                        .cause = FINDING_VIP_LIMIT,
		                        .setting = hash_mix64(rates + l->burst_ms) | 1 };
}

// Returns true if the latest failure happened under the present configuration. A failure at a blocked port always
// counts, because it would happen again.
static bool is_current(struct known_failure *k, const struct assessment *a, struct mono_time now)
{
	if (k->setting != 0 && k->setting != a->setting)
		k->counts_from = mono_add_us(now, SETTLE_US);
	k->setting = a->setting;
	return a->cause == FINDING_BLOCKED || k->counts_from.us == 0 ||
	       !mono_is_before(k->reported_at, mono_add_us(k->counts_from, k->said.age_s * SECOND_US));
}

// ---- one endpoint ----

struct tally {
	struct traffic_finding finding;
	uint32_t n_worst; // failures at its DIP
	uint32_t n_never_served;
};

static void add_to_tally(struct tally *t, const struct traffic_failure *f, const struct assessment *a)
{
	t->finding.n_failed += f->n_failed;
	t->finding.n_served += f->n_served;
	t->finding.n_failing_dips += a->cause != FINDING_VIP_LIMIT;
	t->n_never_served += !f->has_ever_served;
	if (f->n_failed <= t->n_worst)
		return;
	t->n_worst = f->n_failed;
	t->finding.key = f->key;
	t->finding.cause = a->cause;
	t->finding.dip_port = a->dip_port;
}

static bool is_enough(const struct tally *t, const struct store *store, const struct vip_config *vip,
                      const struct endpoint *e, uint32_t *work)
{
	if (t->n_worst >= TRAFFIC_EVALUATOR_FAILURES || t->n_never_served >= NEVER_SERVED_DIPS)
		return true;
	if (e == nullptr || t->finding.n_failed < TRAFFIC_EVALUATOR_FAILURES)
		return false;
	*work += e->n_dips;
	return 4 * t->finding.n_failing_dips >= vip_health_of_endpoint(store, vip, e).n_fit;
}

// Drops the failures that are no longer reported. The failures of a node that has gone silent expire as they would at
// that node.
static void drop_old_failures(const struct traffic_judge *j, struct watched *w, struct mono_time now)
{
	uint32_t n = 0;
	for (const struct known_failure *k = w->failures; w->n > 0; k++, w->n--) {
		const uint64_t age_s = mono_elapsed_us(k->reported_at, now) / SECOND_US + k->said.age_s;
		const bool holds = k->serial == k->reporter->serial && age_s < TRAFFIC_FAILURE_S + TRAFFIC_REFRESH_S;
		if (holds || outliers_is_ejected(&j->outliers, &k->said.key))
			memmove(&w->failures[n++], k, sizeof *k);
	}
	w->n = n;
}

static bool is_limited(const struct traffic_judge *j, const struct ip_addr *vip)
{
	const struct traffic_key key = { .vip = *vip, .kind = TRAFFIC_OF_WHOLE };
	const struct watched *limits = paged_array_lookup(&j->endpoints, &key, compare_watched);
	return limits != nullptr && has_fault(limits);
}

// Updates the endpoint's finding from its failures. Returns the amount of work that this took.
static uint32_t evaluate_endpoint(struct traffic_judge *j, const struct store *store, struct watched *w,
                                  struct mono_time now)
{
	const struct traffic_key key = w->finding.key;
	const struct vip_config *vip = store_lookup_vip(store, &key.vip);
	const bool is_of_limits = key.kind != TRAFFIC_OF_ENDPOINT;
	const struct endpoint *e =
		vip != nullptr && !is_of_limits ? vip_config_lookup_endpoint(vip, key.protocol, key.port) : nullptr;
	struct tally faults = {};
	struct tally denials = {};
	uint32_t work = 1 + w->n;
	drop_old_failures(j, w, now);
	const bool ignores_probe = w->n > 0 && is_probe_overruled(store, vip, e, &work);
	for (uint32_t i = 0; i < w->n; i++) {
		struct known_failure *k = &w->failures[i];
		const bool is_ejected = outliers_is_ejected(&j->outliers, &k->said.key);
		struct assessment a = vip != nullptr && is_of_limits ? assess_limits(&vip->limits)
		                                                     : assess_dip(store, e, k, ignores_probe || is_ejected);
		if (a.cause == FINDING_NO_RETURN && is_limited(j, &key.vip)) // the limit has dropped the clients' ACKs
			a = (struct assessment){ .setting = 1 };
		if (!is_current(k, &a, now) || !a.counts)
			continue;
		if (!k->said.is_early || is_ejected)
			add_to_tally(a.cause == FINDING_DENIED ? &denials : &faults, &k->said, &a);
		outliers_suspect(&j->outliers, store, &k->said, a.cause, now);
	}
	const bool is_fault = is_enough(&faults, store, vip, e, &work);
	if (!w->is_announced && (!w->has_finding || is_fault != has_fault(w)))
		w->since_ms = j->clock_ms;
	j->n_faults = j->n_faults - has_fault(w) + is_fault;
	w->has_finding = is_fault || is_enough(&denials, store, vip, e, &work);
	if (w->has_finding) {
		w->finding = is_fault ? faults.finding : denials.finding;
		w->finding.n_dips = e != nullptr ? e->n_dips : 0;
		w->finding.since_ms = w->since_ms;
	}
	return work;
}

// ---- reports ----

static bool is_row_of(const struct store *store, const char *host, const struct traffic_key *key)
{
	const struct vip_config *vip = store_lookup_vip(store, &key->vip);
	if (!is_on_host(store_lookup_member(store, &key->vip, &key->dip), host))
		return false;
	if (key->kind == TRAFFIC_OF_ENDPOINT) {
		const struct endpoint *e = vip != nullptr ? vip_config_lookup_endpoint(vip, key->protocol, key->port) : nullptr;
		return e != nullptr && endpoint_lookup_dip(e, &key->dip) != nullptr;
	}
	if (key->kind > TRAFFIC_OF_WHOLE || key->protocol != 0 || key->port != 0)
		return false;
	if (vip != nullptr)
		return vip_config_has_dip(vip, &key->dip);
	const struct node_info *info = store_lookup_host(store, host);
	const struct ip_addr *outside = info != nullptr ? outside_addr_for(&info->outside, &key->dip) : nullptr;
	return outside != nullptr && ip_addr_equal(outside, &key->vip);
}

void traffic_judge_filter_rows(const struct store *store, const char *host, struct traffic_page *page)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < page->n_rows; i++)
		if (is_row_of(store, host, &page->rows[i].key))
			memmove(&page->rows[n++], &page->rows[i], sizeof *page->rows);
	page->n_rows = n;
}

static bool may_report(const struct store *store, struct failure_origin from, const struct traffic_failure *f)
{
	const struct traffic_key of_limits = { .vip = f->key.vip, .kind = TRAFFIC_OF_WHOLE };
	if (f->n_failed == 0 || f->cause == TRAFFIC_COMPLETED || f->cause >= TRAFFIC_OUTCOMES)
		return false;
	if (from.is_mux)
		return traffic_key_compare(&f->key, &of_limits) == 0 && store_lookup_vip(store, &f->key.vip) != nullptr;
	return f->key.kind == TRAFFIC_OF_ENDPOINT && is_row_of(store, from.name, &f->key);
}

static int compare_failures(const void *key, const void *item)
{
	const struct known_failure *a = key;
	const struct known_failure *b = item;
	const int order = ip_addr_compare(&a->said.key.dip, &b->said.key.dip);
	return order != 0 ? order : strcmp(a->reporter->name, b->reporter->name);
}

// Adds or replaces a failure. Returns false if out of memory.
static bool put_failure(struct watched *w, struct known_failure k)
{
	bool is_known;
	const uint32_t i = sorted_find(&k, w->failures, w->n, sizeof k, compare_failures, &is_known);
	if (is_known) {
		k.setting = w->failures[i].setting;
		k.counts_from = w->failures[i].counts_from;
	} else {
		struct known_failure *failures = memory_grow(w->failures, w->n, &w->capacity, sizeof k);
		if (failures == nullptr)
			return false;
		w->failures = failures;
		memmove(&failures[i + 1], &failures[i], (w->n++ - i) * sizeof k);
	}
	w->failures[i] = k;
	return true;
}

uint32_t traffic_judge_on_report(struct traffic_judge *j, const struct store *store, struct failure_origin from,
                                 const struct traffic_failures *report, struct mono_time now)
{
	struct name_table *reporters = from.is_mux ? &j->muxes : &j->hosts;
	struct reporter *r =
		report->n > 0 ? name_table_insert(reporters, from.name, sizeof *r) : name_table_lookup(reporters, from.name);
	uint32_t n_dropped = 0;
	if (r == nullptr)
		return report->n;
	r->serial++;
	for (uint32_t i = 0; i < report->n; i++) {
		const struct known_failure k = {
			.said = report->items[i], .reporter = r, .serial = r->serial, .reported_at = now
		};
		struct watched *w = may_report(store, from, &k.said) ? watch_endpoint(j, &k.said.key) : nullptr;
		n_dropped += w == nullptr || !put_failure(w, k);
	}
	// A new fault does not wait for a round of steps, which takes long while many endpoints have failures.
	for (uint32_t i = 0, work = 0; i < report->n && work < TRAFFIC_EVALUATOR_STEP_WORK; i++) {
		struct watched *w = paged_array_lookup(&j->endpoints, &report->items[i].key, compare_watched);
		if (w != nullptr && !has_fault(w) && w->n <= AT_ONCE_FAILURES)
			work += evaluate_endpoint(j, store, w, now);
	}
	return n_dropped;
}

// ---- events ----

static bool may_announce(struct traffic_judge *j, struct mono_time now)
{
	const uint64_t spacing_us = TRAFFIC_EVALUATOR_EVENT_S * SECOND_US;
	if (mono_is_before(mono_add_us(now, (TRAFFIC_EVALUATOR_EVENTS_BURST - 1) * spacing_us), j->events_tat))
		return false;
	j->events_tat = mono_add_us(mono_is_before(j->events_tat, now) ? now : j->events_tat, spacing_us);
	return true;
}

static void announce_finding(struct traffic_judge *j, struct watched *w, struct mono_time now,
                             struct event_list *events)
{
	if (has_fault(w)) {
		w->ends_at = mono_add_us(now, (w->n_ends < QUICK_ENDS ? END_S : TRAFFIC_EVALUATOR_CALM_S) * SECOND_US);
		w->forget_at = mono_add_us(now, TRAFFIC_EVALUATOR_CALM_S * SECOND_US);
		if (w->is_announced || !may_announce(j, now))
			return;
		const struct cluster_event e = event_make(EVENT_CLIENTS_FAILING, TRAFFIC_FINDING_OBJECT_TEXT(&w->finding), "%s",
		                                          TRAFFIC_FINDING_TEXT(&w->finding));
		w->is_announced = event_list_append(events, &e) == 0;
	} else if (w->is_announced && !mono_is_before(now, w->ends_at) && events->n < ENDS_PER_STEP) {
		const struct cluster_event e =
			event_make(EVENT_CLIENTS_FAILING_OVER, TRAFFIC_FINDING_OBJECT_TEXT(&w->finding), "after %llu s",
		               (unsigned long long)(j->clock_ms > w->since_ms ? j->clock_ms - w->since_ms : 0) / 1000);
		w->is_announced = event_list_append(events, &e) != 0;
		w->n_ends++;
	}
}

void traffic_evaluator_recall(struct traffic_judge *j, const struct event_ring *events, struct mono_time now,
                              uint64_t clock_ms)
{
	j->clock_ms = clock_ms;
	for (const struct cluster_event *e = event_ring_after(events, 0); e != nullptr;
	     e = event_ring_after(events, e->seq)) {
		const bool is_begin = event_is(e, EVENT_CLIENTS_FAILING);
		if (!is_begin && !event_is(e, EVENT_CLIENTS_FAILING_OVER))
			continue;
		const struct event_object o = event_object_of(e);
		if (o.kind != EVENT_OBJECT_ADDRESS)
			continue;
		struct traffic_key key = { .vip = o.addr, .protocol = o.protocol, .port = o.port };
		if (o.protocol == 0)
			key.kind = TRAFFIC_OF_WHOLE;
		struct watched *w = watch_endpoint(j, &key);
		if (w == nullptr)
			continue;
		w->is_announced = is_begin;
		w->since_ms = e->time_ms;
		w->ends_at = mono_add_us(now, RECALL_S * SECOND_US);
	}
}

void traffic_judge_step(struct traffic_judge *j, const struct store *store, struct mono_time now, uint64_t clock_ms,
                        struct event_list *events)
{
	j->clock_ms = clock_ms;
	for (uint32_t n_left = j->endpoints.n, work = 0; n_left > 0 && work < TRAFFIC_EVALUATOR_STEP_WORK; n_left--) {
		if (j->next_idx >= j->endpoints.n)
			j->next_idx = 0;
		struct watched *w = paged_array_at(&j->endpoints, j->next_idx);
		work += evaluate_endpoint(j, store, w, now);
		announce_finding(j, w, now, events);
		const bool is_calm = !w->is_announced && !mono_is_before(now, w->forget_at);
		if (is_calm)
			w->n_ends = 0;
		if (is_calm && w->n == 0)
			unwatch_endpoint(j, j->next_idx);
		else
			j->next_idx++;
	}
}

// ---- readers ----

int traffic_evaluator_list(const struct traffic_judge *j, const struct sight *sight,
                           const struct findings_request *request, struct traffic_findings *ret_page)
{
	const bool is_of_one = !ip_addr_is_unspecified(&request->vip);
	const bool is_first = ip_addr_is_unspecified(&request->after.vip);
	const struct traffic_key from = is_first ? (struct traffic_key){ .vip = request->vip } : request->after;
	const uint32_t n_most = j->endpoints.n < TRAFFIC_FINDINGS_PER_REPLY ? j->endpoints.n : TRAFFIC_FINDINGS_PER_REPLY;
	struct traffic_findings page = { .items = memory_array(n_most, sizeof *page.items) };
	void *last;
	if (page.items == nullptr)
		return ERR_NO_MEMORY;
	uint32_t i = paged_array_find(&j->endpoints, &from, compare_watched, &last);
	for (i += !is_first && last != nullptr; i < j->endpoints.n && !page.has_more; i++) {
		const struct watched *w = paged_array_at(&j->endpoints, i);
		const struct ip_addr *vip = &w->finding.key.vip;
		if (is_of_one && !ip_addr_equal(vip, &request->vip))
			break;
		if (!w->has_finding || !sight_has_vip(sight, vip) || store_lookup_vip(&sight->state->store, vip) == nullptr)
			continue;
		page.has_more = page.n == n_most;
		if (!page.has_more)
			page.items[page.n++] = w->finding;
	}
	*ret_page = page;
	return 0;
}
