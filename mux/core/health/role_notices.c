#include "mux/core/health/role_notices.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/objects/machine.h"

struct noticed_backend {
	struct backend_key key;
	bool is_chosen; // it owns a bucket of an endpoint that accepts connections
	bool is_bypassed; // its probe fails, and not even a pin leads to it
	bool has_local_rival; // a chosen DIP of its endpoint is on the mux's own server
	bool is_outranked; // the endpoint fences its priorities, and no chosen DIP has this one's
	struct ip_addr successor; // of an outranked backend: a chosen DIP
	enum backend_role sent;
};

// A round goes through the VIP's backends, and may take several steps.
struct noticed_vip {
	struct ip_addr vip;
	enum vip_presence presence; // when the round began
	struct mono_time due; // the next round
	uint32_t n_left; // of the round
	uint32_t n;
	uint32_t capacity;
	struct noticed_backend *backends; // ascending
};

void role_notices_init(struct role_notices *r)
{
	*r = (struct role_notices){ .vips = KEYED_ARRAY(struct noticed_vip, vip) };
}

void role_notices_fini(struct role_notices *r)
{
	for (uint32_t i = 0; i < r->vips.n; i++)
		memory_free(((struct noticed_vip *)keyed_array_at(&r->vips, i))->backends);
	keyed_array_fini(&r->vips);
}

// ---- The tables ----

static int compare_backends(const void *a, const void *b)
{
	const struct backend_key *x = a;
	const struct backend_key *y = b;
	if (x->protocol != y->protocol)
		return x->protocol - y->protocol;
	if (x->port != y->port)
		return x->port - y->port;
	return ip_addr_compare(&x->dip, &y->dip);
}

static struct addr_ref ref_in_tables(const struct mux_tables *t, const struct ip_addr *addr)
{
	if (ip_addr_is_v4(addr))
		return addr_ref_of_ip4(ip_addr_to_v4(addr));
	return t->handles != nullptr ? addr_handles_lookup(t->handles, addr->bytes) : ADDR_REF_NONE;
}

static const struct node_info *host_of_dip(const struct store *store, const struct ip_addr *addr)
{
	const struct dip_info *dip = store_lookup_dip(store, addr);
	return dip != nullptr ? store_lookup_host(store, dip->host) : nullptr;
}

static bool is_failing(const struct role_source *from, const struct backend_key *key)
{
	const struct backend_report *report = keyed_array_lookup(&from->avoided->reports, key);
	return report != nullptr && report->until_us[BACKEND_FAILS] != 0;
}

static bool needs_notices(const struct role_source *from, const struct vip_config *vip, const struct endpoint *e)
{
	if (vip->stays_at_holder || vip->closes_on_failover)
		return true;
	if (e->protocol == IP_PROTO_TCP || from->avoided->reports.n == 0)
		return false;
	for (uint32_t i = 0; i < e->n_dips; i++)
		if (is_failing(from, &(struct backend_key){ vip->vip, e->dips[i].dip, e->port, e->protocol }))
			return true;
	return false;
}

struct endpoint_use {
	const struct vip_config *vip;
	const struct endpoint *config;
	const struct vip_entry *entry;
	bool *is_chosen; // for each DIP of the entry
	bool has_local_choice;
	const struct endpoint_history *history;
	uint64_t priorities; // of the chosen DIPs, if the endpoint fences the others
	struct ip_addr last_choice;
};

static void find_choices(struct endpoint_use *use, const struct role_source *from)
{
	const bool is_fenced = priorities_are_fenced(use->vip, use->config);
	const struct vip_entry *entry = use->entry;
	if (vip_entry_is_refusing(entry))
		return;
	for (uint32_t b = 0; b < entry->n_buckets; b++)
		use->is_chosen[vip_entry_bucket(entry, b) / 2 % entry->dips->n] = true;
	for (uint32_t i = 0; i < entry->dips->n; i++) {
		struct ip_addr dip;
		addr_handles_expand(from->tables->handles, entry->dips->items[i], dip.bytes);
		if (!use->is_chosen[i])
			continue;
		use->has_local_choice |= node_info_shares(host_of_dip(from->store, &dip), &from->avoided->own);
		use->last_choice = dip;
		if (is_fenced)
			use->priorities |= 1ull << priorities_of_address(use->config, use->history, &dip);
	}
}

// A mux or a leader that has been cut off or stalled finds the right backend lost, until the next probes arrive.
static bool is_outranked(const struct role_source *from, const struct endpoint_use *use, const struct ip_addr *dip)
{
	const uint8_t priority = priorities_of_address(use->config, use->history, dip);
	if (!priorities_outrank(use->priorities, priority))
		return false;
	const bool would_fail_back = !use->vip->has_manual_failback && use->priorities % (1ull << priority) == 0;
	const struct vip_history *history = store_lookup_history(from->store, &use->vip->vip);
	if (would_fail_back && history != nullptr && vip_history_is_silent(history, dip))
		return false;
	const struct avoided_dip *avoided = keyed_array_lookup(&from->avoided->dips, dip);
	if (avoided == nullptr || avoided->reach[REACH_FOR_SESSIONS] == REACH_WHOLE)
		return true;
	const bool is_present = use->history == nullptr || generation_has_dip(endpoint_history_present(use->history), dip);
	return avoided->reach[REACH_FOR_SESSIONS] == REACH_RETURNING && !is_present && !from->avoided->is_cut_off;
}

static int add_backend(struct noticed_vip *v, const struct role_source *from, const struct endpoint_use *use,
                       const struct ip_addr *dip)
{
	const struct backend_key key = { v->vip, *dip, use->config->port, use->config->protocol };
	bool is_known;
	const uint32_t at = sorted_find(&key, v->backends, v->n, sizeof *v->backends, compare_backends, &is_known);
	if (is_known)
		return 0;
	struct noticed_backend *all = memory_grow(v->backends, v->n, &v->capacity, sizeof *all);
	if (all == nullptr)
		return ERR_NO_MEMORY;
	v->backends = all;
	memmove(all + at + 1, all + at, (v->n++ - at) * sizeof *all);
	const uint32_t idx = vip_entry_lookup_dip(use->entry, ref_in_tables(from->tables, dip));
	all[at] = (struct noticed_backend){ .key = key,
		                                .is_chosen = idx != NOT_A_DIP && use->is_chosen[idx],
		                                .is_bypassed = idx == NOT_A_DIP && is_failing(from, &key),
		                                .has_local_rival = use->has_local_choice,
		                                .is_outranked = is_outranked(from, use, dip),
		                                .successor = use->last_choice };
	return 0;
}

// Adds the backends of an endpoint. That includes removed DIPs, which have flows for as long as the history names them.
static int add_endpoint(struct noticed_vip *v, const struct role_source *from, const struct endpoint *e)
{
	const struct vip_entry *entry =
		vip_lookup(from->tables, ref_in_tables(from->tables, &v->vip), be16_from(e->port), e->protocol);
	if (entry == nullptr || vip_entry_has_nobody(entry))
		return 0;
	SCOPED_MEMORY bool *is_chosen = memory_array(entry->dips->n, sizeof *is_chosen);
	if (is_chosen == nullptr)
		return ERR_NO_MEMORY;
	const struct endpoint_history *h =
		vip_history_lookup(store_lookup_history(from->store, &v->vip), e->protocol, e->port);
	struct endpoint_use use = {
		.vip = store_lookup_vip(from->store, &v->vip), .config = e, .entry = entry, .is_chosen = is_chosen, .history = h
	};
	find_choices(&use, from);
	for (uint32_t i = 0; i < e->n_dips; i++)
		TRY(add_backend(v, from, &use, &e->dips[i].dip));
	struct history_walk walk = {};
	for (const struct ip_addr *dip; h != nullptr && (dip = endpoint_history_next_dip(h, &walk)) != nullptr;)
		TRY(add_backend(v, from, &use, dip));
	return 0;
}

static void inherit_sent_roles(struct noticed_vip *v, const struct noticed_vip *old)
{
	for (struct noticed_backend *b = v->backends; v->n > 0 && b < v->backends + v->n; b++) {
		const struct noticed_backend *before = sorted_lookup(b, old->backends, old->n, sizeof *b, compare_backends);
		if (before != nullptr)
			b->sent = before->sent;
	}
}

static int follow_vip(struct role_notices *r, const struct role_source *from, const struct ip_addr *addr)
{
	const struct vip_config *vip = store_lookup_vip(from->store, addr);
	struct noticed_vip next = { .vip = *addr };
	int code = 0;
	for (uint32_t i = 0; code == 0 && vip != nullptr && i < vip->n_endpoints; i++)
		if (needs_notices(from, vip, &vip->endpoints[i]))
			code = add_endpoint(&next, from, &vip->endpoints[i]);
	struct noticed_vip *v = keyed_array_lookup(&r->vips, addr);
	if (v != nullptr) {
		inherit_sent_roles(&next, v);
		memory_free(v->backends);
	}
	if (next.n == 0) {
		keyed_array_remove(&r->vips, &next.vip);
		return code;
	}
	if (v == nullptr)
		v = keyed_array_put(&r->vips, addr);
	if (v == nullptr) {
		memory_free(next.backends);
		return ERR_NO_MEMORY;
	}
	*v = next;
	return code;
}

int role_notices_follow(struct role_notices *r, const struct role_source *from, const struct tables_change *change)
{
	int code = 0;
	if (change->is_all)
		role_notices_fini(r);
	const uint32_t n = change->is_all ? from->store->vips.n : change->n_vips;
	for (uint32_t i = 0; i < n; i++) {
		const struct ip_addr *vip = change->is_all ? &store_vip(from->store, i)->vip : &change->vips[i];
		if (follow_vip(r, from, vip) != 0)
			code = ERR_NO_MEMORY;
	}
	return code;
}

// ---- Roles ----

// One mux's notice is enough to fence a backend. Without a leader, a mux's choice may be out of date, so it must have
// heard that the chosen backend serves.
static bool may_fence(const struct role_source *from, const struct noticed_backend *b)
{
	struct backend_key key = b->key;
	key.dip = b->successor;
	const struct backend_report *report = keyed_array_lookup(&from->avoided->reports, &key);
	if (is_failing(from, &key))
		return false;
	return from->avoided->has_leader || (report != nullptr && report->until_us[BACKEND_SERVES] != 0);
}

static enum backend_role role_in_spread_vip(const struct role_source *from, const struct vip_config *vip,
                                            enum vip_presence presence, const struct noticed_backend *b)
{
	if (presence < PRESENCE_SHARED)
		return BACKEND_ROLE_NONE;
	if (b->is_chosen) // one notice revokes the earlier ones
		return b->sent > BACKEND_ROLE_SERVING ? BACKEND_ROLE_SERVING : BACKEND_ROLE_NONE;
	if (b->is_outranked && may_fence(from, b))
		return BACKEND_ROLE_REPLACED;
	if (b->is_bypassed)
		return BACKEND_ROLE_STANDBY;
	return vip->closes_on_failover ? BACKEND_ROLE_UNUSED : BACKEND_ROLE_NONE;
}

// A mux without clients speaks only for its own server, and to a backend that it has used until now.
static enum backend_role role_in_holder_vip(enum vip_presence presence, const struct noticed_backend *b, bool is_local)
{
	if (presence == PRESENCE_CEDED && is_local)
		return BACKEND_ROLE_REPLACED;
	if (presence == PRESENCE_AWAY && is_local)
		return BACKEND_ROLE_STANDBY;
	if (presence < PRESENCE_SHARED)
		return b->sent == BACKEND_ROLE_SERVING ? BACKEND_ROLE_UNUSED : BACKEND_ROLE_NONE;
	if (b->is_chosen)
		return BACKEND_ROLE_SERVING;
	if (is_local || presence == PRESENCE_SHARED || !b->has_local_rival)
		return b->is_bypassed ? BACKEND_ROLE_STANDBY : BACKEND_ROLE_UNUSED;
	return presence == PRESENCE_SETTLED ? BACKEND_ROLE_REPLACED : BACKEND_ROLE_STANDBY;
}

// ---- Notices ----

// Writes the notice of a backend's role. Returns false if the backend gets no notice.
static bool write_note(const struct role_source *from, const struct noticed_vip *v, struct noticed_backend *b,
                       uint32_t stamp, struct path_note *ret_note)
{
	const struct vip_config *vip = store_lookup_vip(from->store, &v->vip);
	const struct node_info *host = host_of_dip(from->store, &b->key.dip);
	if (host == nullptr || host->awaits_agent)
		return false;
	if (vip->stays_at_holder)
		b->sent = (uint8_t)role_in_holder_vip(v->presence, b, node_info_shares(host, &from->avoided->own));
	else
		b->sent = (uint8_t)role_in_spread_vip(from, vip, v->presence, b);
	if (b->sent == BACKEND_ROLE_NONE)
		return false;
	const struct path_probe probe = role_notice_to_probe(&(struct role_notice){
		.subject = { pin_addr_from_ip6(v->vip.bytes), role_notice_tag(b->key.dip.bytes), b->key.port, b->key.protocol },
		.stamp = stamp,
		.role = b->sent });
	const bool needs_addr6 = ip_addr_is_v4(&host->addr) && !ip_addr_is_v4(&from->avoided->own);
	const struct ip_addr *to = needs_addr6 ? &host->addr6 : &host->addr;
	*ret_note = (struct path_note){ .addr = pin_addr_from_ip6(to->bytes),
		                            .next = probe.next,
		                            .stamp_us = probe.stamp_us,
		                            .cookie = probe.cookie,
		                            .notice_flags = probe.flags };
	return !ip_addr_is_unspecified(to);
}

static void begin_round_if_due(struct noticed_vip *v, const struct role_source *from, struct mono_time now)
{
	const struct vip_config *vip = store_lookup_vip(from->store, &v->vip);
	if (vip == nullptr) { // the store is ahead of the tables
		v->n_left = 0;
		return;
	}
	const enum vip_presence presence = from->find_presence(vip, from->user);
	if (presence == v->presence && (v->n_left > 0 || mono_is_before(now, v->due)))
		return;
	v->presence = presence;
	v->n_left = v->n;
	v->due = mono_add_us(now, ROLE_NOTICE_REPEAT_US);
}

// Returns a stamp above the last one, unless that is so far ahead that no agent has accepted it.
static uint32_t next_stamp(uint32_t last, uint64_t wall_us)
{
	const uint32_t stamp = (uint32_t)(wall_us / ROLE_NOTICE_TICK_US);
	return (int32_t)(stamp - last) > 0 || !role_notice_is_of_now(last + 1, wall_us) ? stamp : last + 1;
}

uint32_t role_notices_step(struct role_notices *r, const struct role_source *from, struct mono_time now,
                           uint64_t wall_us, struct path_note ret_notes[ROLE_NOTICES_PER_STEP])
{
	uint32_t n = 0;
	r->stamp = next_stamp(r->stamp, wall_us);
	for (uint32_t i = 0; i < r->vips.n && n < ROLE_NOTICES_PER_STEP; i++) {
		r->cursor %= r->vips.n;
		struct noticed_vip *v = keyed_array_at(&r->vips, r->cursor++);
		begin_round_if_due(v, from, now);
		while (v->n_left > 0 && n < ROLE_NOTICES_PER_STEP)
			n += write_note(from, v, &v->backends[--v->n_left], r->stamp, &ret_notes[n]);
	}
	return n;
}
