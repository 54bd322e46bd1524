#include "hostagent/core/health/modes.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/priorities.h"
#include "hostagent/core/config/config.h"

void modes_fini(struct modes *m)
{
	memory_free(m->items);
	*m = (struct modes){};
}

static int compare_entries(const void *a, const void *b)
{
	const struct mode_entry *x = a;
	const struct mode_entry *y = b;
	const int order = memcmp(&x->subject, &y->subject, sizeof x->subject);
	return order != 0 ? order : (int)x->instance_port - (int)y->instance_port;
}

static struct mode_entry *lookup_entry(const struct modes *m, const struct mode_entry *key)
{
	return sorted_lookup(key, m->items, m->n, sizeof *m->items, compare_entries);
}

// Returns the entry behind the last instance of this address.
static struct mode_entry *find_next_address(const struct modes *m, struct mode_entry *address)
{
	struct mode_entry *e = address + 1;
	while (e < m->items + m->n && e->instance_port != 0)
		e++;
	return e;
}

static bool is_in_table(const struct mode_entry *e)
{
	return e->state.mode != MODE_ACTIVE || e->state.share != 0;
}

// ---- The configuration ----

static bool endpoint_has_modes(const struct vip_config *vip, const struct endpoint *e)
{
	if (vip->stays_at_holder || vip->closes_on_failover || vip->assigns_address)
		return true;
	for (uint32_t i = 0; i < e->n_dips; i++)
		if (endpoint_dip_is_instance(e, &e->dips[i]))
			return true;
	return e->protocol != IP_PROTO_TCP && (e->probe.type != PROBE_NONE || e->n_own_probes > 0);
}

static bool vip_has_modes(const struct vip_config *vip)
{
	for (uint32_t i = 0; vip != nullptr && i < vip->n_endpoints; i++)
		if (endpoint_has_modes(vip, &vip->endpoints[i]))
			return true;
	return false;
}

bool modes_are_concerned(const struct store *store, const struct config_change *change)
{
	for (uint32_t i = 0; i < change->n_vips; i++)
		if (vip_has_modes(change->vips[i].config) || vip_has_modes(store_lookup_vip(store, &change->vips[i].addr)))
			return true;
	return change->is_all;
}

struct mode_listing {
	struct modes *modes;
	const struct store *store;
	const char *host;
	const struct vip_config *vip;
	const struct endpoint *endpoint;
	const struct endpoint_history *history; // or NULL
};

static int append_entry(struct modes *m, const struct mode_entry *e)
{
	struct mode_entry *items = memory_grow(m->items, m->n, &m->capacity, sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	m->items = items;
	items[m->n++] = *e;
	return 0;
}

// `listed` is the backend of the configuration that has this address, or NULL.
static int list_dip(const struct mode_listing *l, const struct ip_addr *dip, const struct endpoint_dip *listed)
{
	if (!agent_config_dip_is_local(l->store, l->host, dip))
		return 0;
	struct mode_entry e = {
		.subject = { pin_addr_from_ip6(l->vip->vip.bytes), role_notice_tag(dip->bytes), l->endpoint->port,
		             l->endpoint->protocol },
		.priority = priorities_of_address(l->endpoint, l->history, dip),
		.dip = *dip,
		.may_be_fenced = priorities_are_fenced(l->vip, l->endpoint),
		.stays_at_holder = l->vip->stays_at_holder,
		.closes_on_failover = l->vip->closes_on_failover,
		.is_machine = node_info_shares(store_lookup_host(l->store, l->host), dip),
		.assigns_address = l->vip->assigns_address && l->endpoint->as_is,
		.is_out = l->history != nullptr && !generation_has_dip(endpoint_history_present(l->history), dip),
	};
	TRY(append_entry(l->modes, &e));
	if (listed == nullptr || !endpoint_dip_is_instance(l->endpoint, listed))
		return 0;
	e.instance_port = listed->port;
	e.weight = listed->weight;
	e.priority = endpoint_dip_priority(listed);
	e.is_out = !endpoint_history_serves(l->history, listed);
	return append_entry(l->modes, &e);
}

// Lists the endpoint's present and former DIPs on this host. Some DIPs are listed several times.
static int list_endpoint(struct mode_listing *l, const struct endpoint *e)
{
	l->endpoint = e;
	l->history = vip_history_lookup(store_lookup_history(l->store, &l->vip->vip), e->protocol, e->port);
	for (uint32_t i = 0; i < e->n_dips; i++)
		TRY(list_dip(l, &e->dips[i].dip, &e->dips[i]));
	if (l->history == nullptr)
		return 0;
	struct history_walk walk = {};
	for (const struct ip_addr *dip; (dip = endpoint_history_next_dip(l->history, &walk)) != nullptr;)
		TRY(list_dip(l, dip, nullptr));
	return 0;
}

static int list_backends(struct modes *m, const struct store *store, const char *host)
{
	struct mode_listing l = { .modes = m, .store = store, .host = host };
	for (uint32_t i = 0; i < store->vips.n; i++) {
		l.vip = store_vip(store, i);
		for (uint32_t k = 0; k < l.vip->n_endpoints; k++)
			if (endpoint_has_modes(l.vip, &l.vip->endpoints[k]))
				TRY(list_endpoint(&l, &l.vip->endpoints[k]));
	}
	if (m->n == 0)
		return 0;
	qsort(m->items, m->n, sizeof *m->items, compare_entries);
	uint32_t n = 1;
	for (uint32_t i = 1; i < m->n; i++)
		if (compare_entries(&m->items[i], &m->items[n - 1]) != 0)
			m->items[n++] = m->items[i];
	m->n = n;
	return 0;
}

static bool has_own_mux(const struct store *store, const char *host)
{
	const struct node_info *mux = store_lookup_mux(store, host);
	return mux != nullptr && node_info_shares(store_lookup_host(store, host), &mux->addr);
}

// Notices about a holder VIP mean something else than those about a spread one.
static struct mode_state inherit_state(const struct mode_entry *e, const struct mode_entry *old, struct mono_time now)
{
	if (old == nullptr)
		return (struct mode_state){ .since = now };
	if (old->stays_at_holder != e->stays_at_holder)
		return (struct mode_state){ .since = now, .mode = old->state.mode, .share = old->state.share };
	return old->state;
}

int modes_configure(struct modes *m, const struct store *store, const char *host, struct mono_time now)
{
	SCOPED(modes_fini)
	struct modes next = { .needs_own_mux = store->muxes.n > 1 && has_own_mux(store, host),
		                  .has_changed = m->has_changed,
		                  .started = m->started,
		                  .own_mux_heard = m->own_mux_heard };
	TRY(list_backends(&next, store, host));
	for (uint32_t i = 0; i < next.n; i++)
		next.items[i].state = inherit_state(&next.items[i], lookup_entry(m, &next.items[i]), now);
	for (uint32_t i = 0; i < m->n; i++)
		if (is_in_table(&m->items[i]) && lookup_entry(&next, &m->items[i]) == nullptr)
			next.has_changed = true;
	modes_fini(m);
	*m = TAKE(next);
	return 0;
}

// ---- Notices ----

// Returns the mux's slot, or else the slot that expires first.
static struct mode_user *find_slot(struct mode_user slots[MODES_USERS], uint32_t mux_tag)
{
	struct mode_user *oldest = slots;
	for (struct mode_user *u = slots; u < slots + MODES_USERS; u++) {
		if (u->mux_tag == mux_tag)
			return u;
		if (mono_is_before(u->until, oldest->until))
			oldest = u;
	}
	return oldest;
}

// Only the mux that has set a fence can lift it.
static void note_fence(struct mode_state *s, const struct heard_notice *heard, struct mono_time now)
{
	struct mode_user *fencer = find_slot(s->fencers, heard->mux_tag);
	if (heard->notice.role == BACKEND_ROLE_REPLACED)
		*fencer = (struct mode_user){ heard->mux_tag, mono_add_us(now, MODES_SERVING_US) };
	else if (fencer->mux_tag == heard->mux_tag)
		*fencer = (struct mode_user){};
}

static void note_role(struct mode_state *s, const struct heard_notice *heard, struct mono_time now)
{
	const struct role_notice *notice = &heard->notice;
	struct mode_user *user = find_slot(s->users, heard->mux_tag);
	const bool is_user = user->mux_tag == heard->mux_tag && mono_is_before(now, user->until);
	if (notice->role == BACKEND_ROLE_SERVING) {
		*user = (struct mode_user){ heard->mux_tag, mono_add_us(now, MODES_SERVING_US) };
		memset(s->until, 0, sizeof s->until);
		return;
	}
	if (is_user)
		user->until = now;
	for (uint32_t role = BACKEND_ROLE_UNUSED; role <= notice->role; role++)
		s->until[role] = mono_add_us(now, MODES_NOTICE_US);
}

void modes_on_notice(struct modes *m, const struct heard_notice *heard, struct mono_time now)
{
	const struct role_notice *notice = &heard->notice;
	if (heard->is_from_own_mux)
		m->own_mux_heard = now;
	struct mode_entry *e = lookup_entry(m, &(struct mode_entry){ .subject = notice->subject });
	if (e == nullptr || notice->role == BACKEND_ROLE_NONE || notice->role >= BACKEND_ROLES)
		return;
	for (const struct mode_entry *end = find_next_address(m, e); e < end; e++) {
		note_role(&e->state, heard, now);
		if (e->may_be_fenced)
			note_fence(&e->state, heard, now);
	}
}

// ---- Modes ----

static bool has_role(const struct mode_entry *e, enum backend_role role, struct mono_time now)
{
	return mono_is_before(now, e->state.until[role]);
}

static bool has_any_mux(const struct mode_user slots[MODES_USERS], struct mono_time now)
{
	for (uint32_t i = 0; i < MODES_USERS; i++)
		if (mono_is_before(now, slots[i].until))
			return true;
	return false;
}

static bool has_lost_own_mux(const struct modes *m, const struct mode_entry *e, struct mono_time now)
{
	if (!e->stays_at_holder || !m->needs_own_mux)
		return false;
	return mono_elapsed_us(m->own_mux_heard, now) >= MODES_SILENCE_US &&
	       mono_elapsed_us(e->state.since, now) >= MODES_SILENCE_US;
}

static bool has_failed_over(const struct mode_entry *e, const struct modes_handler *h, struct mono_time now)
{
	if (e->stays_at_holder && has_role(e, BACKEND_ROLE_REPLACED, now))
		return true;
	return has_role(e, BACKEND_ROLE_UNUSED, now) && h->is_unhealthy(e, h->user);
}

// A new process closes nothing before it can have heard all muxes, unless one mux's word is enough.
static enum backend_mode choose_mode(const struct modes *m, const struct mode_entry *e, const struct modes_handler *h,
                                     struct mono_time now)
{
	const bool is_starting = mono_elapsed_us(m->started, now) < MODES_SILENCE_US;
	if (has_any_mux(e->state.fencers, now))
		return MODE_FENCED;
	if (has_any_mux(e->state.users, now))
		return MODE_ACTIVE;
	if (e->closes_on_failover && !is_starting && has_failed_over(e, h, now))
		return MODE_CLOSING;
	if (has_role(e, BACKEND_ROLE_STANDBY, now) && (e->stays_at_holder || h->is_unhealthy(e, h->user)))
		return MODE_STANDBY;
	if (!is_starting && has_lost_own_mux(m, e, now))
		return MODE_STANDBY;
	if (is_starting && (e->stays_at_holder || (e->closes_on_failover && e->is_out)))
		return MODE_UNKNOWN;
	// A VM's datagram without a flow may be a request of its own, which it needs in order to recover.
	if (e->is_machine && e->is_out && e->subject.protocol != IP_PROTO_TCP && h->is_unhealthy(e, h->user))
		return MODE_FAILED;
	return MODE_ACTIVE;
}

static void set_mode(struct modes *m, struct mode_entry *e, enum backend_mode mode, const struct modes_handler *h,
                     struct mono_time now)
{
	const enum backend_mode before = e->state.mode;
	if (mode == before)
		return;
	e->state.mode = mode;
	e->state.changed = now;
	m->has_changed = true;
	h->on_change(e, before, h->user);
}

// The instances with the lowest value get the new flows. The agent's probes come first, as there may be no leader.
static uint32_t order_of_instance(const struct mode_entry *e, const struct modes_handler *h)
{
	return (h->is_unhealthy(e, h->user) ? LIMIT_PRIORITY + 1u : 0) + (e->is_out ? e->priority : 0u);
}

// Returns the priorities of the instances that get new flows, as a bit for each.
static uint64_t share_among_instances(struct modes *m, struct mode_entry *first, const struct mode_entry *end,
                                      const struct modes_handler *h)
{
	uint32_t best = UINT32_MAX;
	uint64_t priorities = 0;
	for (const struct mode_entry *e = first; e < end; e++)
		if (order_of_instance(e, h) < best)
			best = order_of_instance(e, h);
	for (struct mode_entry *e = first; e < end; e++) {
		const uint16_t share = order_of_instance(e, h) == best ? e->weight : 0;
		m->has_changed |= share != e->state.share;
		e->state.share = share;
		priorities |= (uint64_t)(share != 0) << e->priority;
	}
	return priorities;
}

// Returns the mode that an instance has because its siblings or other addresses get the new flows.
static enum backend_mode choose_mode_of_instance(const struct mode_entry *e, const struct mode_entry *address,
                                                 uint64_t serving, const struct modes_handler *h, struct mono_time now)
{
	const bool has_failed = e->state.share == 0 && h->is_unhealthy(e, h->user);
	const bool is_unused = has_role(e, BACKEND_ROLE_UNUSED, now) && !has_any_mux(e->state.users, now);
	const bool is_outranked = is_unused ? e->priority != address->priority : priorities_outrank(serving, e->priority);
	if (e->closes_on_failover && (has_failed || is_outranked))
		return MODE_CLOSING;
	return has_failed ? MODE_STANDBY : MODE_ACTIVE;
}

void modes_evaluate(struct modes *m, const struct modes_handler *handler, struct mono_time now)
{
	const bool is_starting = mono_elapsed_us(m->started, now) < MODES_SILENCE_US;
	for (struct mode_entry *address = m->items, *end; address != m->items + m->n; address = end) {
		end = find_next_address(m, address);
		set_mode(m, address, choose_mode(m, address, handler, now), handler, now);
		const uint64_t serving = share_among_instances(m, address + 1, end, handler);
		for (struct mode_entry *e = address + 1; e < end; e++) {
			const enum backend_mode by_muxes = choose_mode(m, e, handler, now);
			const enum backend_mode by_agent =
				is_starting ? MODE_ACTIVE : choose_mode_of_instance(e, address, serving, handler, now);
			set_mode(m, e, by_agent > by_muxes ? by_agent : by_muxes, handler, now);
		}
	}
}

enum address_need modes_address_need(const struct mode_entry *e, struct mono_time now)
{
	const enum backend_mode mode = e->state.mode;
	if (!e->assigns_address || !e->is_machine)
		return ADDRESS_UNWANTED;
	if (!e->stays_at_holder || mode == MODE_ACTIVE || mode == MODE_FAILED)
		return ADDRESS_WANTED;
	const bool is_recent = mono_elapsed_us(e->state.changed, now) < MODES_SILENCE_US;
	return mode == MODE_UNKNOWN || (e->closes_on_failover && is_recent) ? ADDRESS_MAY_STAY : ADDRESS_UNWANTED;
}

int modes_make_table(const struct modes *m, struct addr_handles *handles, struct passive_table *ret_table)
{
	struct passive_table t = { .items = memory_array(m->n, sizeof *t.items) };
	if (t.items == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < m->n; i++) {
		const struct mode_entry *e = &m->items[i];
		if (!is_in_table(e))
			continue;
		t.items[t.n++] = (struct passive_backend){ .vip = addr_handles_give(handles, e->subject.vip.bytes),
			                                       .dip = addr_handles_give(handles, e->dip.bytes),
			                                       .port = be16_from(e->subject.port),
			                                       .protocol = (uint8_t)e->subject.protocol,
			                                       .mode = (uint8_t)e->state.mode,
			                                       .instance_port = be16_from(e->instance_port),
			                                       .share = e->state.share };
	}
	qsort(t.items, t.n, sizeof *t.items, passive_backend_compare);
	*ret_table = t;
	return 0;
}
