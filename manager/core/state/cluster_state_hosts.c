// Hosts that are out of service on purpose: those that await their agent, and those that are drained.
//
// A host's drain acts through ordinary drains of its DIPs, which have the cause MOVE_EVACUATION. Their rule holds: the
// last DIP of an endpoint is not drained. Such a DIP is checked again with each command that concerns its VIP.
#include <string.h>

#include "common/base/scope.h"
#include "common/model/conditions/conditions.h"
#include "common/model/stored_causes.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/value_text.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/drains.h"

enum host_drain cluster_state_host_drain(const struct cluster_state *s, const char *host)
{
	const struct node_info *node = store_lookup_host(&s->store, host);
	return node != nullptr ? (enum host_drain)node->drain : HOST_IN_SERVICE;
}

static bool is_on_drained_host(const struct cluster_state *s, const struct ip_addr *addr)
{
	const struct dip_info *dip = store_lookup_dip(&s->store, addr);
	return dip != nullptr && cluster_state_host_drain(s, dip->host) == HOST_DRAINED;
}

// ---- changes ----

static void stamp_drain(const struct cluster_state *s, struct node_info *host, uint64_t now_ms)
{
	const struct node_info *old = store_lookup_host(&s->store, host->name);
	if (host->drain == HOST_IN_SERVICE)
		host->drained_since_ms = 0;
	else
		host->drained_since_ms = old != nullptr && old->drain != HOST_IN_SERVICE ? old->drained_since_ms : now_ms;
}

int cluster_state_fit_drain(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	if (replays_before(&s->store, SCHEMA_SERVED))
		return 0;
	if (c->key.kind == OBJECT_HOST && !c->is_delete)
		stamp_drain(s, &c->node, p->now_ms);
	if (c->key.kind != OBJECT_DRAIN || c->key.name[0] != '\0' ||
	    store_lookup_evacuation(&s->store, &c->key.addr) == nullptr)
		return 0;
	const bool is_held = is_on_drained_host(s, &c->key.addr);
	if (c->is_delete && is_held)
		return error_set(err, ERR_CONFLICT, "drain: the host of %s is drained; run `anantactl host undrain %s`",
		                 IP_ADDR_TEXT(&c->key.addr), store_lookup_dip(&s->store, &c->key.addr)->host);
	// A drain by hand replaces the host's drain, and so outlasts it. A tenant must not get the right to end an
	// evacuation that way.
	if (!c->is_delete && c->mark.cause[0] == '\0' && (is_held || c->mark.is_of_operator))
		return cluster_state_put(s, &(struct change){ .key = c->key, .is_delete = true }, p, err);
	return 0;
}

// ---- consequences of a command ----

// Drains a DIP of a drained host, if the rules allow it. Appends the VIPs of a new drain to `vips`, which may be NULL.
static int drain_dip(struct cluster_state *s, const struct ip_addr *dip, struct addr_list *vips, struct progress *p)
{
	struct error refusal = {};
	struct change put = { .key = object_key_of_addr(OBJECT_DRAIN, dip),
		                  .mark = { .since_ms = p->now_ms, .cause = MOVE_EVACUATION, .is_of_operator = true } };
	if (store_lookup_mark(&s->store, &put.key) != nullptr || drains_check_change(s, &put, &refusal) != 0)
		return 0;
	if (vips != nullptr && drains_list_vips(s, &put.key, vips) != 0)
		return ERR_NO_MEMORY;
	return cluster_state_touch(s, &put, p);
}

int cluster_state_drain_members(struct cluster_state *s, struct addr_list *vips, struct progress *p)
{
	if (replays_before(&s->store, SCHEMA_SERVED) || s->n_drained_hosts == 0)
		return 0;
	for (uint32_t i = 0, n = vips->n; i < n; i++) {
		const struct vip_config *vip = store_lookup_vip(&s->store, &vips->items[i]);
		if (vip == nullptr)
			continue;
		SCOPED(addr_list_fini) struct addr_list dips = {};
		TRY(addr_list_of_dips(vip, &dips));
		for (uint32_t k = 0; k < dips.n; k++)
			if (is_on_drained_host(s, &dips.items[k]))
				TRY(drain_dip(s, &dips.items[k], vips, p));
	}
	addr_list_make_set(vips);
	return 0;
}

static int follow_host(struct cluster_state *s, const struct change *old, struct progress *p)
{
	const struct node_info *host = store_lookup_host(&s->store, old->key.name);
	if (host != nullptr && old->is_delete && host->awaits_agent) {
		struct change put = { .key = object_key_of_name(OBJECT_HOST_GONE, host->name),
			                  .mark = { .since_ms = p->now_ms, .silence = HOST_SILENT, .cause = HOST_AWAITED } };
		return cluster_state_touch(s, &put, p);
	}
	if (host == nullptr || old->is_delete || host->drain == old->node.drain)
		return 0;
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_attached(s, host->name, &i)) != nullptr;) {
		const struct store_mark *drain = store_lookup_evacuation(&s->store, &dip->dip);
		if (host->drain != HOST_IN_SERVICE)
			TRY(drain_dip(s, &dip->dip, nullptr, p));
		else if (drain != nullptr)
			TRY(cluster_state_touch(s, &(struct change){ .key = drain->key, .is_delete = true }, p));
	}
	return 0;
}

// Returns true if the command has brought the DIP to its host, or has undrained it.
static bool has_returned(const struct cluster_state *s, const struct change *old, const struct dip_info *dip)
{
	if (old->key.kind == OBJECT_DIP)
		return old->is_delete || old->dip.is_stopped || strcmp(old->dip.host, dip->host) != 0;
	return !old->is_delete && store_lookup_mark(&s->store, &old->key) == nullptr;
}

// An evacuation also ends without `host undrain`, when a VM moves back or a DIP is undrained.
static int end_evacuation(struct cluster_state *s, const struct change *old, struct progress *p)
{
	const struct dip_info *dip = store_lookup_dip(&s->store, &old->key.addr);
	if (dip == nullptr || dip_info_is_shared(dip) || cluster_state_host_drain(s, dip->host) != HOST_EVACUATED ||
	    !has_returned(s, old, dip))
		return 0;
	uint32_t i = 0;
	for (const struct dip_info *other; (other = cluster_state_next_attached(s, dip->host, &i)) != nullptr;)
		if (store_lookup_evacuation(&s->store, &other->dip) != nullptr)
			return 0;
	struct change put = { .key = object_key_of_name(OBJECT_HOST, dip->host),
		                  .node = *store_lookup_host(&s->store, dip->host) };
	put.node.drain = HOST_IN_SERVICE;
	put.node.drained_since_ms = 0;
	const struct cluster_event e = event_make(EVENT_HOST_UNDRAINED, dip->host, "VM %s is in service on it", dip->vm);
	return event_list_append(&p->events, &e) != 0 ? ERR_NO_MEMORY : cluster_state_touch(s, &put, p);
}

int cluster_state_follow_hosts(struct cluster_state *s, struct progress *p)
{
	if (replays_before(&s->store, SCHEMA_SERVED))
		return 0;
	for (uint32_t i = 0; i < p->undo.n; i++) {
		const struct change *old = &p->undo.items[i];
		if (old->key.kind == OBJECT_HOST)
			TRY(follow_host(s, old, p));
		else if (old->key.kind == OBJECT_DIP || old->key.kind == OBJECT_DRAIN)
			TRY(end_evacuation(s, old, p));
	}
	return 0;
}
