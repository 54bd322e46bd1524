#include "hostagent/core/health/ejections.h"

#include "common/base/memory.h"
#include "common/model/history.h"
#include "hostagent/core/config/config.h"

#define SECOND_US 1000000ull
#define FRESH_S 10u
#define REPORT_LAG_S 2u // a failure's ages are rounded down, and up to a second old
#define UDP_CLIENTS 3u // so many eject at once,
#define UDP_SPAN_S 2u // and fewer must fail for longer than a restart takes
#define HOLDER_SPAN_S 5u
#define HOLDER_SERVING_S 30u // a holder that served a client so shortly before its failures did not just take over

void ejections_fini(struct ejections *e)
{
	memory_free(e->items);
	*e = (struct ejections){};
}

static struct ejection *lookup_ejection(const struct ejections *e, const struct traffic_key *key)
{
	for (uint32_t i = 0; i < e->n; i++)
		if (traffic_key_compare(&e->items[i].key, key) == 0)
			return &e->items[i];
	return nullptr;
}

bool ejections_is_out(const struct ejections *e, const struct traffic_key *key)
{
	const struct ejection *x = lookup_ejection(e, key);
	return x != nullptr && x->is_out;
}

bool ejections_is_outlier(const struct ejections *e, const struct traffic_key *key, struct mono_time now)
{
	const struct ejection *x = lookup_ejection(e, key);
	return x != nullptr && mono_is_before(now, x->outlier_until);
}

// NULL: there is no room.
static struct ejection *get_ejection(struct ejections *e, const struct traffic_key *key)
{
	struct ejection *known = lookup_ejection(e, key);
	if (known != nullptr)
		return known;
	struct ejection *items = e->n < EJECTIONS_MAX ? memory_grow(e->items, e->n, &e->capacity, sizeof *items) : nullptr;
	if (items == nullptr)
		return nullptr;
	e->items = items;
	items[e->n] = (struct ejection){ .key = *key };
	return &items[e->n++];
}

static bool is_within(struct mono_time then, uint64_t us, struct mono_time now)
{
	return then.us != 0 && mono_elapsed_us(then, now) < us;
}

// ---- The configuration ----

static const struct endpoint *endpoint_of(const struct vip_config *vip, const struct traffic_key *key)
{
	return vip != nullptr ? vip_config_lookup_endpoint(vip, key->protocol, key->port) : nullptr;
}

// By the last decision of a leader.
static bool gets_clients(const struct store *store, const struct vip_config *vip, const struct endpoint *e,
                         const struct ip_addr *dip)
{
	const struct endpoint_history *h = vip_history_lookup(store_lookup_history(store, &vip->vip), e->protocol, e->port);
	return h == nullptr || (!h->is_refusing && generation_has_dip(endpoint_history_present(h), dip));
}

// ---- Holders ----

static bool may_give_way(const struct vip_config *vip, const struct endpoint *e)
{
	return vip->stays_at_holder && !e->ignores_refusals;
}

// The address takes all the VIP's ports with it.
static bool has_standby(const struct ejection_facts *facts, const struct vip_config *vip)
{
	// Without a leader the standby may be long gone, so a wrong guess must not refuse or close anything.
	if (!facts->probes->is_up && (vip->when_all_down != ALL_DOWN_SEND || vip->closes_on_failover))
		return false;
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
		bool is_covered = e->n_dips == 0;
		for (uint32_t i = 0; i < e->n_dips && !is_covered; i++)
			is_covered = !agent_config_dip_is_local(facts->store, facts->host, &e->dips[i].dip) &&
			             gets_clients(facts->store, vip, e, &e->dips[i].dip);
		if (!is_covered)
			return false;
	}
	return true;
}

// Unknown clients prove nothing, since a firewall may keep them out. An outage that the probe sees is left to the
// probe, whose timing the operator has chosen.
static bool holder_fails(const struct ejection_facts *facts, const struct endpoint *e, const struct dip_failure *f)
{
	if (f->span_s < HOLDER_SPAN_S || (f->report.has_ever_served && !f->report.hits_served_client))
		return false;
	const struct probe *probe = endpoint_probe_of(e, endpoint_lookup_dip(e, &f->report.key.dip));
	if (probe->type == PROBE_NONE)
		return true;
	const uint64_t round_us = (probe->interval_ms * 11ull / 10 + probe->timeout_ms) * 1000;
	const uint64_t begun_us = (f->report.age_s + REPORT_LAG_S) * SECOND_US + TRAFFIC_DEADLINE_MS * 1000ull;
	if (f->span_s * SECOND_US < round_us)
		return false;
	return !is_within(probes_last_failure(facts->probes, &f->report.key), begun_us + round_us, facts->now);
}

static bool is_held_down(const struct ejection *x, const struct dip_failure *f, struct mono_time now)
{
	if (!is_within(x->held_down_at, EJECTION_HOLD_DOWN_US, now))
		return false;
	return !f->report.has_ever_served || is_within(x->held_down_at, (f->unserved_s + REPORT_LAG_S) * SECOND_US, now);
}

// A server that fails from the start has probably taken over from one that gave way, and must not hand the VIP back.
static bool try_to_give_way(struct ejection *x, const struct ejection_facts *facts, const struct vip_config *vip,
                            const struct dip_failure *f)
{
	if (is_held_down(x, f, facts->now))
		return false;
	const bool was_serving = f->report.has_ever_served && f->unserved_s < f->span_s + HOLDER_SERVING_S;
	const bool gives_way = has_standby(facts, vip);
	if (gives_way || !was_serving)
		x->held_down_at = facts->now;
	return gives_way;
}

static bool goes_on_giving_way(struct ejection *x, const struct ejection_facts *facts)
{
	const struct vip_config *vip = store_lookup_vip(facts->store, &x->key.vip);
	const struct endpoint *e = endpoint_of(vip, &x->key);
	if (e == nullptr || !may_give_way(vip, e) || !has_standby(facts, vip))
		return false;
	if (!gets_clients(facts->store, vip, e, &x->key.dip))
		x->has_left_generation = true;
	else if (x->has_left_generation) // so all DIPs are unhealthy
		return false;
	if (mono_is_before(x->since, probes_last_failure(facts->probes, &x->key))) {
		x->held_down_at = (struct mono_time){}; // the service has restarted, which may have repaired it
		return false;
	}
	const bool would_take_back = strcmp(vip->preferred, facts->host) == 0;
	return is_within(x->since, would_take_back ? EJECTION_HOLD_DOWN_US : EJECTION_US, facts->now);
}

// ---- Failures ----

static bool fails_all_clients(const struct traffic_failure *f)
{
	if (f->age_s > FRESH_S || f->n_served > 0 || f->n_failed < DIP_SAMPLE_FAILURES)
		return false;
	return f->cause == TRAFFIC_REFUSED || f->cause == TRAFFIC_UNANSWERED;
}

static bool watched_service_fails(const struct endpoint *e, const struct dip_failure *f, enum service_port port)
{
	if (e->protocol == TRAFFIC_TCP)
		return f->report.n_failed >= e->eject_after && !f->report.is_early;
	if (f->n_clients >= UDP_CLIENTS)
		return true;
	if (f->span_s < UDP_SPAN_S || port == SERVICE_PORT_OPEN)
		return false;
	return port == SERVICE_PORT_CLOSED || !f->report.is_early;
}

static const char *cause_of(const struct dip_failure *f)
{
	if (f->report.key.protocol != TRAFFIC_TCP)
		return f->n_clients >= UDP_CLIENTS ? "udp: port unreachable for several clients" : "udp: port unreachable";
	return f->report.cause == TRAFFIC_REFUSED ? "tcp: it refuses its clients" : "tcp: it does not answer its clients";
}

bool ejections_on_failure(struct ejections *e, const struct ejection_facts *facts, const struct dip_failure *f)
{
	const struct traffic_key *key = &f->report.key;
	const struct vip_config *vip = store_lookup_vip(facts->store, &key->vip);
	const struct endpoint *endpoint = endpoint_of(vip, key);
	if (endpoint == nullptr || !fails_all_clients(&f->report))
		return false;
	const struct endpoint_dip *listed = endpoint_lookup_dip(endpoint, &key->dip);
	if (listed != nullptr && endpoint_dip_is_instance(endpoint, listed)) // the evidence does not say which one fails
		return false;
	const enum service_port port = service_port_of(facts->store, facts->listeners, key);
	const bool is_dead = endpoint_is_watched(endpoint) && watched_service_fails(endpoint, f, port);
	const bool is_holder = endpoint->eject_after == 0 && may_give_way(vip, endpoint);
	const bool gives_way = is_holder && (!is_dead || port == SERVICE_PORT_OPEN);
	if (gives_way ? !holder_fails(facts, endpoint, f) : !is_dead)
		return false;
	struct ejection *x = get_ejection(e, key);
	// Only a new failure ejects, so that a DIP gets another try.
	if (x == nullptr || x->is_out || is_within(x->ended_at, (f->report.age_s + REPORT_LAG_S) * SECOND_US, facts->now))
		return false;
	if (gives_way && !try_to_give_way(x, facts, vip, f))
		return false;
	x->cause = cause_of(f);
	x->is_out = true;
	x->was_closed = port == SERVICE_PORT_CLOSED;
	x->gives_way = gives_way;
	x->has_left_generation = false;
	x->since = facts->now;
	return true;
}

void ejections_on_verdict(struct ejections *e, const struct traffic_key *key, struct mono_time until)
{
	struct ejection *x = get_ejection(e, key);
	if (x != nullptr)
		x->outlier_until = until;
}

void ejections_forget_verdicts(struct ejections *e)
{
	for (uint32_t i = 0; i < e->n; i++)
		e->items[i].outlier_until = (struct mono_time){};
}

// ---- Time ----

static bool stays_out(struct ejection *x, const struct ejection_facts *facts)
{
	if (x->was_closed && service_port_of(facts->store, facts->listeners, &x->key) == SERVICE_PORT_OPEN)
		return false;
	return x->gives_way ? goes_on_giving_way(x, facts) : is_within(x->since, EJECTION_US, facts->now);
}

void ejections_step(struct ejections *e, const struct ejection_facts *facts)
{
	for (uint32_t i = e->n; i > 0; i--) {
		struct ejection *x = &e->items[i - 1];
		if (x->is_out && !stays_out(x, facts)) {
			x->is_out = false;
			x->ended_at = facts->now;
		}
		const bool is_remembered = is_within(x->ended_at, (FRESH_S + REPORT_LAG_S) * SECOND_US, facts->now) ||
		                           is_within(x->held_down_at, EJECTION_HOLD_DOWN_US, facts->now);
		if (!x->is_out && !x->is_told && !is_remembered && !mono_is_before(facts->now, x->outlier_until))
			*x = e->items[--e->n];
	}
}

// ---- Reports ----

void ejections_forget(struct ejections *e, bool may_report)
{
	e->may_report = may_report;
	for (uint32_t i = 0; i < e->n; i++)
		e->items[i].is_told = false;
}

void ejections_collect(struct ejections *e, struct health_report *report)
{
	for (uint32_t i = 0; e->may_report && i < e->n; i++) {
		struct ejection *x = &e->items[i];
		if (x->is_told == x->is_out)
			continue;
		struct probe_result result = { .dip = x->key.dip,
			                           .vip = x->key.vip,
			                           .protocol = x->key.protocol,
			                           .port = x->key.port,
			                           .is_healthy = !x->is_out,
			                           .is_passive = true };
		text_copy(result.cause, sizeof result.cause, x->cause);
		if (health_report_append(report, &result) == 0)
			x->is_told = x->is_out;
	}
}
