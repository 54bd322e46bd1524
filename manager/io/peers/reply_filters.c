// Takes out of a reply what a tenant or a placer may not see (manager/core/distribution/visibility.h). Each filter
// builds on an empty struct, so a field that is added later stays hidden until it is listed here.
#include "manager/io/peers/reply_filters.h"

#include <stdcountof.h>
#include <string.h>

#include "common/io/rpc/manager_link.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/schema.h"
#include "manager/core/trust/rights.h"
#include "manager/core/usage/usage_reports.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/peer.h"

struct sight peer_sight(const struct peer *p)
{
	return sight_of(server_readable_state(p->server), &p->who);
}

// Moves the elements of an array for which `is_seen` holds, an expression of `item`, from one status to the other.
#define MOVE_SEEN(to, from, field, is_seen)                                     \
	do {                                                                        \
		for (uint32_t i = 0; i < (from)->n_##field; i++) {                      \
			const typeof(*(from)->field) *item = &(from)->field[i];             \
			if (is_seen)                                                        \
				memmove(&(from)->field[(to)->n_##field++], item, sizeof *item); \
		}                                                                       \
		(to)->field = (from)->field;                                            \
		(from)->field = nullptr;                                                \
	} while (0)

static bool has_counter(const struct sight *sight, const struct counter *c)
{
	struct ip_addr vip;
	return ip_addr_parse(c->label, &vip, nullptr) == 0 && sight_has_vip(sight, &vip);
}

static bool has_trouble(const struct sight *sight, const struct trouble *t)
{
	const struct event_object o = event_object_of_trouble(t);
	if (o.kind == EVENT_OBJECT_NONE)
		return false;
	if (trouble_is(t, TROUBLE_VIP_CONFLICT))
		return sight_has_vip(sight, &o.addr);
	// The cause names a destination of the VM, which only its owner may know.
	return trouble_is(t, TROUBLE_SNAT_EXHAUSTED) && rights_has_dip(&sight->state->store, sight->grant, &o.addr);
}

static bool has_live_row(const struct sight *sight, const struct live_row *row)
{
	return ip_addr_is_unspecified(&row->vip) ? visibility_has_dip(sight, &row->dip) : sight_has_vip(sight, &row->vip);
}

static void move_live_rows(const struct sight *sight, struct live_report *to, struct live_report *from)
{
	*to = (struct live_report){ .is_known = from->is_known, .rows = from->rows };
	for (uint32_t i = 0; i < from->n; i++)
		if (has_live_row(sight, &from->rows[i]))
			memmove(&to->rows[to->n++], &from->rows[i], sizeof *to->rows);
	from->rows = nullptr;
}

// Plans and drains need the states and flow counts of DIPs. Traffic, refusals and destinations take the verb "read".
static void keep_only_dips(struct node_status *seen, struct node_status *rest)
{
	for (uint32_t i = 0; i < seen->n_dips; i++)
		memset(&seen->dips[i].snat, 0, sizeof seen->dips[i].snat);
	node_status_fini(rest);
}

static bool is_charted(const struct counter *c)
{
	static const char *const names[] = { LINK_CLOCK_COUNTER,  "rx_packets",     "drops", "flows",
		                                 "forwarded_packets", "forwarded_bytes" };
	for (size_t i = 0; i < countof(names); i++)
		if (strcmp(c->name, names[i]) == 0)
			return true;
	return false;
}

// With its own certificate, a gateway gets only the counters whose past it keeps (manager/clients/api/figures).
static void keep_only_figures(const struct cluster_state *state, struct node_status *status)
{
	struct node_status seen = {
		.role = status->role, .traffic = { .is_known = status->traffic.is_known, .has_more = status->traffic.has_more }
	};
	memcpy(seen.name, status->name, sizeof seen.name);
	MOVE_SEEN(&seen, status, counters, is_charted(item));
	MOVE_SEEN(&seen.traffic, &status->traffic, rows, store_lookup_vip(&state->store, &item->key.vip) != nullptr);
	for (uint32_t i = 0; i < seen.traffic.n_rows; i++) {
		struct traffic_row *row = &seen.traffic.rows[i];
		const struct snat_pool *pool = snat_state_lookup_pool(&state->snat, &row->key.vip);
		memcpy(row->tenant, store_lookup_vip(&state->store, &row->key.vip)->tenant, sizeof row->tenant);
		row->n_leased_ports = pool != nullptr ? pool->n_held * pool->range_size : 0;
	}
	node_status_fini(status);
	*status = seen;
}

bool reply_filters_status(const struct sight *sight, struct node_status *status)
{
	if (sight->role == IDENTITY_GATEWAY)
		keep_only_figures(sight->state, status);
	if (sight_is_whole(sight) || sight->role == IDENTITY_GATEWAY)
		return true;
	const bool is_placer = sight->role == IDENTITY_PLACER;
	struct node_status seen = { .role = status->role,
		                        .version = status->version,
		                        .reach = status->reach,
		                        .census = status->census,
		                        .n_vip_pages = status->n_vip_pages };
	memcpy(seen.name, status->name, sizeof seen.name);
	memcpy(seen.state, status->state, sizeof seen.state);
	if (is_placer) {
		memcpy(seen.refusal, status->refusal, sizeof seen.refusal);
		memcpy(seen.move_obstacle, status->move_obstacle, sizeof seen.move_obstacle);
	}
	MOVE_SEEN(&seen, status, dips, visibility_has_dip(sight, &item->dip));
	if (!visibility_has_verb(sight, GRANT_READ))
		keep_only_dips(&seen, status);
	MOVE_SEEN(&seen, status, counters, has_counter(sight, item));
	move_live_rows(sight, &seen.live, &status->live);
	MOVE_SEEN(&seen, status, talkers, sight_has_vip(sight, &item->vip));
	MOVE_SEEN(&seen.traffic, &status->traffic, rows, sight_has_vip(sight, &item->key.vip));
	MOVE_SEEN(&seen.traffic, &status->traffic, usage, usage_is_visible(sight, item->subject.tenant));
	seen.traffic.is_known = status->traffic.is_known;
	seen.traffic.has_more = status->traffic.has_more;
	MOVE_SEEN(&seen, status, unused, sight_has_vip(sight, item));
	MOVE_SEEN(&seen.announce, &status->announce, undelivered, sight_has_vip(sight, item));
	MOVE_SEEN(&seen.announce, &status->announce, unreached, sight_has_vip(sight, &item->vip));
	MOVE_SEEN(&seen.announce, &status->announce, unannounced,
	          sight_has_vip(sight, &item->first) && sight_has_vip(sight, &item->last));
	MOVE_SEEN(&seen.announce, &status->announce, impaired,
	          sight_has_vip(sight, &item->first) && sight_has_vip(sight, &item->last));
	MOVE_SEEN(&seen.announce, &status->announce, roles, sight_has_vip(sight, &item->vip));
	seen.arrivals = (struct vip_arrivals){ .is_known = status->arrivals.is_known,
		                                   .has_more_unused = status->arrivals.has_more_unused,
		                                   .counted_s = status->arrivals.counted_s };
	if (sight_has_vip(sight, &status->arrivals.vip)) {
		seen.arrivals = status->arrivals;
		MOVE_SEEN(&seen.announce, &status->announce, held, sight_has_vip(sight, item));
		MOVE_SEEN(&seen.announce, &status->announce, aggregates,
		          ip_prefix_contains(&item->route.prefix, &status->arrivals.vip));
	}
	MOVE_SEEN(&seen, status, groups, sight_has_vip(sight, &item->id));
	MOVE_SEEN(&seen, status, refused, !is_placer && visibility_has_dip(sight, &item->dip));
	MOVE_SEEN(&seen, status, troubles, !is_placer && has_trouble(sight, item));
	node_status_fini(status);
	*status = seen;
	if (seen.role == ROLE_MUX)
		return !is_placer;
	return is_placer || visibility_has_dip_on(sight, seen.name);
}

void reply_filters_leases(const struct sight *sight, struct leases_reply *reply)
{
	uint32_t n = 0;
	if (sight_is_whole(sight))
		return;
	for (uint32_t i = 0; i < reply->leases.n; i++) {
		const struct lease *l = &reply->leases.items[i];
		if (l->ended_ms == 0 ? sight_has_vip(sight, &l->vip) : visibility_has_vip_at(sight, &l->vip, l->granted_ms))
			reply->leases.items[n++] = *l;
	}
	reply->leases.n = n;
	n = 0;
	for (uint32_t i = 0; i < reply->n_pools; i++)
		if (sight_has_vip(sight, &reply->pools[i].vip))
			reply->pools[n++] = reply->pools[i];
	reply->n_pools = n;
}

// anantactl needs the schemas to know whether it may send a document.
static bool is_public_counter(const struct counter *c)
{
	if (strncmp(c->name, "schema", strlen("schema")) == 0)
		return true;
	return strcmp(c->name, "site_time_us") == 0 || strcmp(c->name, "state_ahead_us") == 0;
}

void reply_filters_cluster(const struct sight *sight, struct cluster_reply *reply)
{
	uint32_t n = 0;
	if (sight_is_whole(sight))
		return;
	for (uint32_t i = 0; i < reply->n_counters; i++)
		if (is_public_counter(&reply->counters[i]))
			reply->counters[n++] = reply->counters[i];
	reply->n_counters = n;
	reply->n_subscribers = 0;
	reply->lineage = (struct lineage){};
	reply->n_rivals = 0;
	reply->log = (struct log_report){};
}
