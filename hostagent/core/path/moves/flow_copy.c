#include "hostagent/core/path/moves/flow_copy.h"

#include <stddef.h>
#include <string.h>

#include "common/base/simd.h"
#include "hostagent/core/path/flows.h"
#include "hostagent/core/path/services.h"

enum { AHEAD_BYTES = 4096 }; // processors do not load ahead across pages by themselves

// Doubts and questions are of the process that has them.
static uint8_t state_to_send(const struct flow_entry *e)
{
	enum flow_state state = flow_entry_state(e);
	if (state == FLOW_UDP_DOUBTED)
		state = FLOW_UDP;
	else if (state == FLOW_UDP_LOST)
		state = FLOW_UDP_IN;
	else if (state == FLOW_ASKED)
		state = FLOW_ESTABLISHED;
	return (uint8_t)(state | (e->state & FLOW_IS_SNAT));
}

static uint32_t isn_of(const struct flow_entry *e)
{
	return flow_entry_state(e) == FLOW_SYN_ACK ? e->vm_isn : 0;
}

// Never 0. A pass computes it for every flow, and the last pass keeps the VM waiting: hence a CRC of the entry's own bytes.
static uint32_t signature_of(const struct flow_entry *e)
{
	_Static_assert(offsetof(struct flow_entry, seen_s) == offsetof(struct flow_entry, remote) + 16, "two words");
	const uint8_t *key = (const uint8_t *)e + offsetof(struct flow_entry, remote);
	const uint64_t rest = e->seen_s / FLOW_COPY_SEEN_S | (uint64_t)isn_of(e) << 32;
	return (uint32_t)_mm_crc32_u64(_mm_crc32_u64(_mm_crc32_u64(0, load64(key)), load64(key + 8)), rest) | 1;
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
		                     .state = state_to_send(e),
		                     .idle_s = flow_entry_idle_s(t, e),
		                     .vm_isn = isn_of(e) };
	if (tuple.remote6 != NULL) {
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
		if (e->state == FLOW_FREE || !addr_ref_equal(e->dip, dip))
			continue;
		const uint32_t signature = signature_of(e);
		if (sent[i] == signature)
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
		if (old == NULL)
			continue;
		if (addr_ref_equal(old->dip, tuple->dip) ? !replaces : !flow_entry_is_evictable(old))
			return false;
		agent_flow_remove(a, old);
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
		.shown_port = r->shown_port,
		.remote6 = is_ip6 ? r->remote.bytes : NULL,
	};
	if (addr_ref_is_none(r->vip_ref))
		return false;
	if (!make_way(a, &tuple, replaces))
		return true;
	struct flow_entry *e =
		agent_flows_make_room(a, dip) == DROP_NONE ? flow_table_insert(&a->flows, &tuple, r->state) : NULL;
	if (e == NULL)
		return false;
	const uint32_t ahead_s = a->flows.now_s + FLOW_COPY_SEEN_S;
	e->seen_s = ahead_s > r->idle_s ? ahead_s - r->idle_s : 0;
	flow_entry_note_isn(e, r->vm_isn);
	if (a->snat != NULL && flow_entry_is_snat(e) && !snat_flow_taken(a->snat, &tuple))
		e->state &= (uint8_t)~FLOW_IS_SNAT; // known, and not counted
	agent_flow_adopted(a, e);
	return true;
}

bool flow_copy_make_ready(struct agent *a)
{
	agent_flows_go_on_ending(a, MOVE_RECORDS_MAX);
	return a->ending.n == 0;
}

uint32_t flow_copy_take(struct agent *a, struct addr_ref dip, const struct move_message *m, bool replaces)
{
	uint32_t n_left = 0;
	for (uint32_t i = 0; i < m->n_records; i++)
		n_left += !take(a, dip, &m->records[i], replaces);
	return n_left;
}
