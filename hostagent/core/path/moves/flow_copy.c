#include "hostagent/core/path/moves/flow_copy.h"

#include <stddef.h>
#include <string.h>

#include "common/base/crc32c.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/room.h"
#include "hostagent/core/path/conntrack/pinning.h"

enum { AHEAD_BYTES = 4096 }; // processors do not load ahead across pages by themselves

// The states of doubted, lost and queried flows belong to this process, so a copy gets the ordinary state.
static uint8_t state_to_send(const struct flow_entry *e)
{
	enum flow_state state = flow_entry_state(e);
	if (state == FLOW_UDP_DOUBTED && !flow_entry_is_forbidden(e))
		state = FLOW_UDP;
	else if (state == FLOW_UDP_LOST)
		state = FLOW_UDP_IN;
	else if (state == FLOW_ASKED)
		state = FLOW_ESTABLISHED;
	return (uint8_t)(state | (e->state & FLOW_IS_SNAT));
}

static uint32_t isn_of(const struct flow_entry *e)
{
	return flow_entry_state(e) == FLOW_SYN_ACK || flow_entry_is_direct(e) ? e->vm_isn : 0;
}

// Never 0. A pass computes it for every flow, and the last pass keeps the VM waiting: hence a CRC of the entry's own bytes.
static uint32_t signature_of(const struct flow_entry *e)
{
	static_assert(offsetof(struct flow_entry, seen_s) == offsetof(struct flow_entry, remote) + 16, "two words");
	const uint8_t *key = (const uint8_t *)e + offsetof(struct flow_entry, remote);
	const uint64_t rest = e->seen_s / FLOW_COPY_SEEN_S | (uint64_t)isn_of(e) << 32;
	return crc32c_add64(crc32c_add64(crc32c_add64(0, load64(key)), load64(key + 8)), rest) | 1;
}

static struct flow_record record_of(const struct flow_table *t, const struct flow_entry *e)
{
	const struct flow_tuple tuple = flow_entry_tuple(t, e);
	struct flow_record r = { .remote = ip_addr_from_v4(addr_ref_ip4(e->remote)),
		                     .vip = ip_addr_from_v4(addr_ref_ip4(e->vip)),
		                     .dip_port = tuple.dip_port,
		                     .vip_port = tuple.vip_port,
		                     .remote_port = tuple.remote_port,
		                     .shown_port = tuple.shown_port,
		                     .protocol = tuple.protocol,
		                     .as_is = tuple.as_is,
		                     .state = state_to_send(e),
		                     .idle_s = flow_entry_idle_s(t, e),
		                     .vm_isn = isn_of(e) };
	if (tuple.remote6 != nullptr) {
		memcpy(r.remote.bytes, tuple.remote6, sizeof r.remote.bytes);
		memcpy(r.vip.bytes, flow_table_addrs(t, e)->vip, sizeof r.vip.bytes);
	}
	return r;
}

bool flow_copy_read(const struct agent *a, struct flow_copy *c, struct move_message *m)
{
	const struct flow_table *t = &a->flows;
	const uint32_t end = t->high_water - c->at > FLOW_COPY_ENTRIES ? c->at + FLOW_COPY_ENTRIES : t->high_water;
	const struct flow_entry *const entries = t->entries;
	const struct addr_ref dip = c->dip;
	uint32_t *const sent = c->sent;
	uint32_t at = c->at;
	m->n_records = 0;
	while (at < end) {
		const uint32_t i = at++;
		const struct flow_entry *e = &entries[i];
		__builtin_prefetch((const char *)e + AHEAD_BYTES);
		if (e->state == FLOW_FREE || !addr_ref_equal(e->dip, dip) || flow_entry_is_passed(e))
			continue;
		const uint32_t signature = signature_of(e);
		if (sent[i] == signature || flow_review_awaits_handover(a, e))
			continue;
		sent[i] = signature;
		m->records[m->n_records++] = record_of(t, e);
		if (m->n_records == MOVE_RECORDS_MAX)
			break;
	}
	c->at = at;
	if (c->at < t->high_water)
		return false;
	c->at = 0;
	return true;
}

// ---- Admission ----

static bool is_port_of_other(const struct agent *a, const struct flow_tuple *t)
{
	if (snat_holds_port(a->snat, t->vip, t->vip_port, t->dip))
		return false;
	for (uint32_t i = 0; i < a->config->n_dips; i++)
		if (snat_holds_port(a->snat, t->vip, t->vip_port, a->config->dips[i].ref))
			return true;
	return false;
}

static bool is_port_of_endpoint(const struct vip_config *vip, const struct flow_tuple *t)
{
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++)
		if (e->protocol == t->protocol && be16_to(t->vip_port) >= e->port &&
		    be16_to(t->vip_port) <= endpoint_last_port(e))
			return true;
	return false;
}

static bool is_allowed(const struct agent *a, const struct store *store, const struct ip_addr *dip,
                       struct addr_ref dip_ref, const struct flow_record *r)
{
	const bool is_ip6 = addr_ref_is_ip6(dip_ref);
	const struct flow_tuple t = { .remote = is_ip6 ? ADDR_REF_NONE : addr_ref_of_ip4(ip_addr_to_v4(&r->remote)),
		                          .vip = r->vip_ref,
		                          .dip = dip_ref,
		                          .vip_port = r->vip_port,
		                          .protocol = r->protocol,
		                          .remote6 = is_ip6 ? r->remote.bytes : nullptr };
	const struct ground *g = agent_config_authorization_of_flow(a->config, &t, (r->state & FLOW_IS_SNAT) != 0);
	if (g == nullptr)
		return false;
	if (g->protocol == AUTHORIZATION_SNAT)
		return a->snat != nullptr && !is_port_of_other(a, &t);
	const struct vip_config *vip = store_lookup_vip(store, &r->vip); // NULL: it is the DIP itself
	if (g->protocol == AUTHORIZATION_ALL || vip == nullptr)
		return r->dip_port == r->vip_port && (vip == nullptr || !is_port_of_endpoint(vip, &t));
	const struct endpoint *e = vip_config_lookup_endpoint(vip, g->protocol, be16_to(g->port));
	if (e == nullptr || e->last_port != 0 || e->protocol == IP_PROTO_ANY)
		return e != nullptr && r->dip_port == r->vip_port;
	// The port of a DIP that is only in the history is not known, and a UDP server may answer from any.
	// An established connection may be older than a change of the port, and must not break.
	const enum flow_state state = r->state & FLOW_STATE_MASK;
	if (r->protocol == IP_PROTO_TCP && (state == FLOW_ESTABLISHED || state == FLOW_FIN_IN || state == FLOW_FIN_OUT))
		return true;
	return endpoint_lookup_dip(e, dip) == nullptr || g->asked_port != 0 ||
	       endpoint_lookup_backend(e, dip, be16_to(r->dip_port)) != nullptr;
}

uint32_t flow_copy_admit(const struct agent *a, const struct store *store, struct addr_ref dip, struct move_message *m)
{
	const uint32_t n = m->n_records;
	m->n_records = 0;
	for (uint32_t i = 0; i < n; i++)
		if (is_allowed(a, store, &m->dip, dip, &m->records[i]))
			m->records[m->n_records++] = m->records[i];
	return n - m->n_records;
}

bool flow_copy_end_unleased(struct agent *a, const struct store *store, struct lease_check *c)
{
	const uint32_t end = c->at + FLOW_COPY_CHECKED;
	for (; c->at < end && c->at < a->flows.high_water; c->at++) {
		struct flow_entry *e = &a->flows.entries[c->at];
		struct ip_addr vip;
		if (!flow_entry_is_snat(e) || !addr_ref_equal(e->dip, c->dip) || a->snat == nullptr ||
		    snat_holds_port(a->snat, e->vip, e->vip_port, e->dip))
			continue;
		addr_handles_expand(agent_handles(a), e->vip, vip.bytes);
		if (store_lookup_vip(store, &vip) == nullptr) // an outside address has no leases
			continue;
		agent_flow_end(a, e, FLOW_END_REMOVED);
		c->n_ended++;
	}
	return c->at >= a->flows.high_water;
}

// ---- Taking ----

static struct flow_entry *find(const struct agent *a, const struct flow_tuple *tuple, enum flow_direction direction)
{
	const struct flow_key key = flow_tuple_key(tuple, direction);
	return flow_table_lookup(&a->flows, &key, flow_table_hash(&a->flows, &key));
}

// False: what is here stays. Of another DIP only what nobody would miss gives way.
static bool make_way(struct agent *a, const struct flow_tuple *tuple, bool replaces)
{
	static const enum flow_direction directions[] = { FLOW_INBOUND, FLOW_REPLY };
	for (size_t i = 0; i < 2; i++) {
		struct flow_entry *old = find(a, tuple, directions[i]);
		if (old == nullptr)
			continue;
		if (addr_ref_equal(old->dip, tuple->dip) ? !replaces : !flow_entry_is_evictable(old))
			return false;
		agent_flow_end(a, old, addr_ref_equal(old->dip, tuple->dip) ? FLOW_END_NONE : FLOW_END_REPLACED);
	}
	return true;
}

// False: there is no room.
static bool take(struct agent *a, struct addr_ref dip, const struct flow_record *r, bool replaces)
{
	const bool is_ip6 = addr_ref_is_ip6(dip);
	const struct flow_tuple tuple = {
		.remote =
			is_ip6 ? flow_table_addr_hash(&a->flows, r->remote.bytes) : addr_ref_of_ip4(ip_addr_to_v4(&r->remote)),
		.vip = r->vip_ref,
		.dip = dip,
		.remote_port = r->remote_port,
		.vip_port = r->vip_port,
		.dip_port = r->dip_port,
		.protocol = r->protocol,
		.as_is = r->as_is,
		.shown_port = r->shown_port,
		.remote6 = is_ip6 ? r->remote.bytes : nullptr,
	};
	if (addr_ref_is_none(r->vip_ref))
		return false;
	if (!make_way(a, &tuple, replaces))
		return true;
	const enum drop_reason no_room = agent_flows_make_room(a, &tuple, false);
	// An open connection may use the reserve.
	const bool has_room = no_room == DROP_NONE || (no_room == DROP_FLOW_TABLE_FULL && !flow_table_is_full(&a->flows));
	struct flow_entry *e = has_room ? flow_table_insert(&a->flows, &tuple, r->state) : nullptr;
	if (e == nullptr)
		return false;
	const uint32_t ahead_s = a->flows.now_s + FLOW_COPY_SEEN_S;
	e->seen_s = ahead_s > r->idle_s ? ahead_s - r->idle_s : 0;
	flow_entry_note_isn(e, r->vm_isn);
	if (a->snat != nullptr && flow_entry_is_snat(e) && !snat_flow_taken(a->snat, &tuple))
		e->state &= (uint8_t)~FLOW_IS_SNAT; // known, and not counted
	agent_flow_adopted(a, e);
	return true;
}

bool flow_copy_make_ready(struct agent *a)
{
	agent_flows_go_on_ending(a, MOVE_RECORDS_MAX);
	return a->ending.n == 0 && flow_review_finish_handovers(a, FLOW_COPY_CHECKED);
}

uint32_t flow_copy_take(struct agent *a, struct addr_ref dip, const struct move_message *m, bool replaces)
{
	uint32_t n_left = 0;
	for (uint32_t i = 0; i < m->n_records; i++)
		n_left += !take(a, dip, &m->records[i], replaces);
	if (!replaces) // the pass that the DIP's arrival began has missed them
		a->review.serial = 0;
	pinning_on_foreign_flows(a);
	return n_left;
}
