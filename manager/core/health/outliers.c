#include "manager/core/health/outliers.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/packet/headers.h"
#include "manager/core/state/vip_health.h"

#define SECOND_US 1000000ull
#define SUSPICION_US (5 * SECOND_US) // unless it is repeated
#define SETTING_OUTDATED 2 // setting_of never returns it

struct witness {
	struct ip_addr dip;
	uint32_t weight;
	uint32_t n_served;
	bool serves_well;
};

struct outlier {
	struct traffic_key key;
	char host[NAME_BYTES];
	uint64_t setting; // see setting_of
	enum finding_cause cause;
	bool is_forgeable;
	struct mono_time suspected_until;
	struct mono_time ejected_until; // the end of the last ejection; 0: there was none
	bool is_ejected;
	uint32_t n_doublings;
	// The present round of queries:
	bool is_asked;
	bool is_proven; // by answers that came before the suspect was asked
	uint32_t weight;
	uint32_t window_s;
	uint32_t next_witness; // an index into the endpoint's DIPs
	uint32_t n_witnesses;
	struct witness witnesses[OUTLIERS_WITNESSES];
};

// NULL: this cause ejects nobody. A limit would only pass the load on to the next DIP.
static const char *const causes[FINDING_CAUSES] = {
	[FINDING_REFUSED] = "it refuses its clients, while other DIPs serve theirs",
	[FINDING_UNANSWERED] = "it does not answer its clients, while other DIPs serve theirs",
	[FINDING_NO_RETURN] = "its replies do not reach its clients, while those of other DIPs do",
	[FINDING_BLOCKED] = "no security group admits its clients, while other DIPs serve theirs",
};

void outliers_fini(struct outliers *o)
{
	memory_free(o->items);
	*o = (struct outliers){};
}

// ---- the configuration ----

// NULL: the endpoint is gone, or ejects no outliers. A standby gets no clients, so it can neither serve nor fail them.
static const struct endpoint *endpoint_of(const struct store *store, const struct traffic_key *key)
{
	const struct vip_config *vip = store_lookup_vip(store, &key->vip);
	const struct endpoint *e = vip != nullptr ? vip_config_lookup_endpoint(vip, key->protocol, key->port) : nullptr;
	if (e == nullptr || e->n_dips < 2 || e->ignores_refusals || vip->stays_at_holder)
		return nullptr;
	return endpoint_has_health(e, store->schema) ? e : nullptr;
}

// A digest of what a repair would change. 0: the DIP cannot be ejected.
static uint64_t setting_of(const struct store *store, const struct traffic_key *key)
{
	const struct endpoint *e = endpoint_of(store, key);
	const struct endpoint_dip *d = e != nullptr ? endpoint_lookup_dip(e, &key->dip) : nullptr;
	const struct dip_info *attached = store_lookup_member(store, &key->vip, &key->dip);
	if (d == nullptr || attached == nullptr || endpoint_dip_is_instance(e, d)) // instances share their counters
		return 0;
	const uint64_t facts = 4u * d->port + 2u * e->as_is + store_groups_block(store, e, d);
	return hash_bytes(attached->host, strlen(attached->host), facts) | 1;
}

static uint32_t weight_in(const struct generation *g, const struct ip_addr *dip)
{
	const struct maglev_member *m = sorted_lookup(dip, g->members, g->n_members, sizeof *m, ip_addr_compare_items);
	return m != nullptr ? m->weight : 0;
}

// 0: the DIP gets no new connections. `h` may be NULL.
static uint32_t present_weight(const struct endpoint_history *h, const struct endpoint_dip *d)
{
	return h != nullptr ? weight_in(endpoint_history_present(h), &d->dip) : d->weight;
}

// For how long the DIP has had at least its present weight, up to DIP_SAMPLE_S.
static uint32_t time_in_service_s(const struct endpoint_history *h, const struct outlier *x, uint64_t clock_ms)
{
	if (h == nullptr)
		return DIP_SAMPLE_S;
	const struct generation *g = endpoint_history_present(h);
	while (g > h->generations && weight_in(g - 1, &x->key.dip) >= x->weight)
		g--;
	const uint64_t age_s = clock_ms > g->since_ms ? (clock_ms - g->since_ms) / 1000 : 0;
	return age_s < DIP_SAMPLE_S ? (uint32_t)age_s : DIP_SAMPLE_S;
}

// ---- suspects ----

static struct outlier *lookup_outlier(const struct outliers *o, const struct traffic_key *key)
{
	return sorted_lookup(key, o->items, o->n, sizeof *o->items, traffic_key_compare);
}

// Returns how many the VIP has, from *ret_first on.
static uint32_t find_of_vip(const struct outliers *o, const struct ip_addr *vip, uint32_t *ret_first)
{
	bool is_found;
	const struct traffic_key lowest = { .vip = *vip };
	uint32_t end = *ret_first = sorted_find(&lowest, o->items, o->n, sizeof *o->items, traffic_key_compare, &is_found);
	while (end < o->n && ip_addr_equal(&o->items[end].key.vip, vip))
		end++;
	return end - *ret_first;
}

// Has the endpoint an eligible DIP that is not under suspicion?
static bool has_serving_dip(const struct outliers *o, const struct outlier_facts *f, const struct traffic_key *key)
{
	const struct endpoint *e = endpoint_of(f->store, key);
	uint32_t first;
	uint32_t n_failing = 0;
	const uint32_t n = find_of_vip(o, &key->vip, &first);
	for (const struct outlier *x = o->items + first; x < o->items + first + n; x++)
		n_failing += traffic_key_compare_endpoints(x, key) == 0 && mono_is_before(f->now, x->suspected_until) &&
		             store_lookup_unhealthy(f->store, &x->key.dip, &key->vip, e) == nullptr;
	const struct endpoint_verdict v = vip_health_of_endpoint(f->store, store_lookup_vip(f->store, &key->vip), e);
	return (uint32_t)v.n_fit + v.n_idle_backups > n_failing;
}

// NULL: it cannot be ejected, or there is no room.
static struct outlier *insert_outlier(struct outliers *o, const struct store *store, const struct traffic_key *key)
{
	uint32_t i;
	const uint64_t setting = setting_of(store, key);
	if (setting == 0 || o->n == OUTLIERS_MAX || find_of_vip(o, &key->vip, &i) == OUTLIERS_PER_VIP)
		return nullptr;
	struct outlier *items = memory_grow(o->items, o->n, &o->capacity, sizeof *items);
	if (items == nullptr)
		return nullptr;
	o->items = items;
	while (i < o->n && traffic_key_compare(&items[i], key) < 0)
		i++;
	memmove(&items[i + 1], &items[i], (o->n++ - i) * sizeof *items);
	items[i] = (struct outlier){ .key = *key, .setting = setting };
	memcpy(items[i].host, store_lookup_dip(store, &key->dip)->host, NAME_BYTES);
	return &items[i];
}

void outliers_suspect(struct outliers *o, const struct store *store, const struct traffic_failure *f,
                      enum finding_cause cause, struct mono_time now)
{
	if (causes[cause] == nullptr || f->n_served > 0 || f->n_failed < DIP_SAMPLE_FAILURES)
		return;
	struct outlier *x = lookup_outlier(o, &f->key);
	if (x == nullptr)
		x = insert_outlier(o, store, &f->key);
	if (x == nullptr)
		return;
	x->cause = cause;
	x->is_forgeable = cause == FINDING_NO_RETURN || (f->has_ever_served && !f->hits_served_client);
	x->suspected_until = mono_add_us(now, SUSPICION_US);
}

void outliers_on_health(struct outliers *o, const char *host, const struct health_report *report)
{
	for (uint32_t i = 0; !report->is_whole && i < report->n; i++) {
		const struct probe_result *r = &report->items[i];
		struct outlier *x =
			lookup_outlier(o, &(struct traffic_key){ r->vip, r->dip, r->port, r->protocol, TRAFFIC_OF_ENDPOINT });
		if (x != nullptr && strcmp(x->host, host) == 0)
			x->setting = SETTING_OUTDATED;
	}
}

bool outliers_is_ejected(const struct outliers *o, const struct traffic_key *key)
{
	const struct outlier *x = o->n_ejected > 0 ? lookup_outlier(o, key) : nullptr;
	return x != nullptr && x->is_ejected;
}

// ---- actions ----

static void add_query(struct outlier_actions *actions, const char *host, struct dip_sample query)
{
	struct outlier_action *a = &actions->items[actions->n++];
	*a = (struct outlier_action){ .is_query = true, .query = query };
	memcpy(a->host, host, NAME_BYTES);
}

static const char *cause_of(const struct outlier *x)
{
	if (x->cause == FINDING_REFUSED && x->key.protocol == IP_PROTO_UDP)
		return "it answers with port unreachable, while other DIPs serve their clients";
	return causes[x->cause];
}

static void set_ejected(struct outliers *o, struct outlier *x, bool is_ejected, struct mono_time now,
                        struct outlier_actions *actions)
{
	const uint64_t left_us = is_ejected ? mono_elapsed_us(now, x->ejected_until) : 0;
	struct outlier_action *a = &actions->items[actions->n++];
	*a = (struct outlier_action){ .verdict = { .dip = x->key.dip,
		                                       .vip = x->key.vip,
		                                       .protocol = x->key.protocol,
		                                       .port = x->key.port,
		                                       .is_healthy = !is_ejected,
		                                       .is_outlier = true } };
	a->query = (struct dip_sample){ .key = x->key,
		                            .is_verdict = true,
		                            .ejection_s = (uint32_t)((left_us + SECOND_US - 1) / SECOND_US) };
	memcpy(a->host, x->host, NAME_BYTES);
	text_copy(a->verdict.cause, sizeof a->verdict.cause, cause_of(x));
	o->n_ejected = o->n_ejected - x->is_ejected + is_ejected;
	x->is_ejected = is_ejected;
}

// ---- the proof ----

// How unlikely is it that a working DIP gets none of the connections that it shares with the witnesses?
static bool is_beyond_chance(const struct outlier *x)
{
	const double wanted = x->is_forgeable ? OUTLIERS_ODDS_FORGEABLE : OUTLIERS_ODDS;
	uint64_t n_served = 0;
	double weight = 0;
	double odds = 1;
	for (const struct witness *w = x->witnesses; w < x->witnesses + x->n_witnesses; w++) {
		n_served += w->serves_well ? w->n_served : 0;
		weight += w->serves_well ? w->weight : 0;
	}
	for (; n_served > 0 && odds < wanted; n_served--)
		odds *= (weight + x->weight) / weight;
	return odds >= wanted;
}

// Each round asks the next ones, since some may fail, too.
static void ask_witnesses(struct outlier *x, const struct store *store, const struct endpoint_history *h,
                          struct outlier_actions *actions)
{
	const struct endpoint *e = endpoint_of(store, &x->key);
	struct dip_sample query = { .key = x->key, .window_s = x->window_s };
	for (uint32_t i = 0; i < e->n_dips && x->n_witnesses < OUTLIERS_WITNESSES; i++) {
		const struct endpoint_dip *d = &e->dips[x->next_witness++ % e->n_dips];
		const struct dip_info *attached = store_lookup_dip(store, &d->dip);
		if (attached == nullptr || present_weight(h, d) == 0 || ip_addr_equal(&d->dip, &x->key.dip))
			continue;
		x->witnesses[x->n_witnesses++] = (struct witness){ .dip = d->dip, .weight = present_weight(h, d) };
		query.key.dip = d->dip;
		add_query(actions, attached->host, query);
	}
}

static void hear_suspect(struct outliers *o, struct outlier *x, const struct outlier_facts *f,
                         const struct dip_sample *sample, struct outlier_actions *actions)
{
	const struct traffic_key *key = &x->key;
	const struct endpoint_history *h =
		vip_history_lookup(store_lookup_history(f->store, &key->vip), key->protocol, key->port);
	const bool is_proven = x->is_proven && sample->unserved_s >= x->window_s;
	x->is_asked = x->is_proven = false;
	x->n_witnesses = 0;
	x->weight = present_weight(h, endpoint_lookup_dip(endpoint_of(f->store, key), &key->dip));
	const uint32_t in_service_s = time_in_service_s(h, x, f->clock_ms);
	x->window_s = sample->unserved_s < in_service_s ? sample->unserved_s : in_service_s;
	if (x->weight == 0 || sample->n_failed < DIP_SAMPLE_FAILURES || sample->age_s >= x->window_s)
		return;
	if (!is_proven || sample->n_failed < endpoint_of(f->store, key)->eject_after) {
		ask_witnesses(x, f->store, h, actions);
	} else if (has_serving_dip(o, f, key)) {
		x->ejected_until = mono_add_us(f->now, OUTLIERS_EJECTION_S * SECOND_US << x->n_doublings);
		x->n_doublings += x->n_doublings < OUTLIERS_DOUBLINGS;
		o->n_ejections++;
		set_ejected(o, x, true, f->now, actions);
	}
}

// With affinity, all connections of a client go to one DIP, so they count once.
static void hear_witness(struct outlier *x, const struct endpoint *e, const struct dip_sample *sample)
{
	for (struct witness *w = x->witnesses; w < x->witnesses + x->n_witnesses; w++) {
		if (!ip_addr_equal(&w->dip, &sample->key.dip))
			continue;
		w->n_served = e->affinity == AFFINITY_CLIENT ? sample->n_clients : sample->n_served;
		w->serves_well = !sample->is_failing;
	}
}

void outliers_on_sample(struct outliers *o, const struct outlier_facts *f, const char *host,
                        const struct dip_sample *sample, struct outlier_actions *ret_actions)
{
	const struct dip_info *attached = store_lookup_dip(f->store, &sample->key.dip);
	const struct endpoint *e = endpoint_of(f->store, &sample->key);
	ret_actions->n = 0;
	if (e == nullptr || attached == nullptr || strcmp(attached->host, host) != 0)
		return;
	if (sample->window_s == 0) {
		struct outlier *x = lookup_outlier(o, &sample->key);
		if (x != nullptr && x->is_asked && x->setting == setting_of(f->store, &x->key))
			hear_suspect(o, x, f, sample, ret_actions);
		return;
	}
	uint32_t first;
	const uint32_t n = find_of_vip(o, &sample->key.vip, &first);
	for (uint32_t i = first; i < first + n; i++)
		if (o->items[i].window_s == sample->window_s && traffic_key_compare_endpoints(&o->items[i], sample) == 0)
			hear_witness(&o->items[i], e, sample);
}

// ---- time ----

// Adds at most one action. False: the entry can go.
static bool step_outlier(struct outliers *o, struct outlier *x, const struct outlier_facts *f,
                         struct outlier_actions *actions)
{
	const struct traffic_key *key = &x->key;
	const bool is_unchanged = x->setting == setting_of(f->store, key);
	if (x->is_ejected) {
		const bool stays_out = is_unchanged && mono_is_before(f->now, x->ejected_until) && has_serving_dip(o, f, key);
		// The health view forgets the verdict when the agent reconnects.
		if (!stays_out || store_lookup_unhealthy(f->store, &key->dip, &key->vip, endpoint_of(f->store, key)) == nullptr)
			set_ejected(o, x, stays_out, f->now, actions);
		return is_unchanged;
	}
	if (!is_unchanged)
		return false;
	if (mono_is_before(f->now, x->suspected_until)) {
		x->is_proven = !x->is_asked && is_beyond_chance(x);
		x->is_asked = true;
		add_query(actions, x->host, (struct dip_sample){ .key = *key });
		return true;
	}
	x->n_witnesses = 0;
	return x->ejected_until.us != 0 && mono_elapsed_us(x->ejected_until, f->now) < OUTLIERS_FORGET_S * SECOND_US;
}

void outliers_step(struct outliers *o, const struct outlier_facts *f, struct outlier_actions *ret_actions)
{
	ret_actions->n = 0;
	for (uint32_t n_left = o->n < OUTLIERS_PER_STEP ? o->n : OUTLIERS_PER_STEP; n_left > 0; n_left--) {
		if (o->next_idx >= o->n)
			o->next_idx = 0;
		struct outlier *x = &o->items[o->next_idx];
		if (step_outlier(o, x, f, ret_actions))
			o->next_idx++;
		else
			memmove(x, x + 1, (--o->n - o->next_idx) * sizeof *x);
	}
}
