// How a flow enters the table (flow_table.h). It is inline, so that the burst path of SYNs pays for no other kind of
// flow.
#pragma once

#include <stdatomic.h>

#include "common/base/check.h"
#include "hostagent/core/flows/flow_table_layout.h"
#include "hostagent/core/flows/rewrite.h"

// ---- The index ----

// Adds a reference to the index when its first bucket is full: to the alternative bucket, or by making room in the
// first one. Returns false if there is no room.
bool flow_index_put_elsewhere(struct flow_table *t, uint64_t hash, uint32_t ref);
// Removes a reference from the index, which must contain it.
void flow_index_take(struct flow_table *t, uint64_t hash, uint32_t ref);

// Returns the reference that stands in the index for one of an entry's two keys.
static inline uint32_t flow_index_ref(uint32_t entry_idx, enum flow_direction direction)
{
	return entry_idx << 2 | (uint32_t)direction;
}

// Stores a reference in a free slot of the bucket. Returns false if the bucket is full.
static HOT_PATH bool flow_bucket_put(struct flow_bucket *b, uint16_t signature, uint32_t ref)
{
	uint32_t empty = flow_bucket_match(b, 0);
	if (__builtin_expect(empty == 0, 0))
		return false;
	uint32_t slot = flow_match_slot(empty);
	b->signatures[slot] = signature;
	b->refs[slot] = ref;
	return true;
}

// Adds a reference to the index under this hash. Returns false if there is no room.
static HOT_PATH bool flow_index_put(struct flow_table *t, uint64_t hash, uint32_t ref)
{
	return flow_bucket_put(flow_table_bucket(t, hash), flow_signature(hash), ref) ||
	       flow_index_put_elsewhere(t, hash, ref);
}

// Puts both keys of an entry into the index. Returns false, and adds neither, if there is no room.
static HOT_PATH bool flow_table_index_both(struct flow_table *t, uint32_t entry_idx, uint64_t inbound_hash,
                                           uint64_t reply_hash)
{
	if (!flow_index_put(t, inbound_hash, flow_index_ref(entry_idx, FLOW_INBOUND)))
		return false;
	if (flow_index_put(t, reply_hash, flow_index_ref(entry_idx, FLOW_REPLY)))
		return true;
	flow_index_take(t, inbound_hash, flow_index_ref(entry_idx, FLOW_INBOUND));
	return false;
}

// ---- The entry ----

// Computes the `check` field of an IPv4 entry from the hashes of its two keys.
static inline uint32_t flow_check_of_hashes(uint64_t inbound_hash, uint64_t reply_hash)
{
	return (uint32_t)(inbound_hash ^ (inbound_hash >> 32)) + (uint32_t)(reply_hash ^ (reply_hash >> 29));
}

// Computes the `check` field of an IPv6 entry from its addresses, ports and protocol.
uint32_t flow_check_of_ip6(const struct flow_table *t, const struct flow_addrs *addrs, const struct flow_entry *e);

// Stores the full addresses of a new IPv6 entry in `addrs`, and sets the entry's `check` and checksum deltas.
static HOT_PATH void flow_entry_put_ip6(const struct flow_table *t, struct flow_entry *e, struct flow_addrs *addrs,
                                        const uint8_t *remote)
{
	const struct addr_handles *handles = t->handles;
	memcpy(addrs->dip, addr_handle_address(handles, e->dip), IP6_ADDR_BYTES);
	memcpy(addrs->remote, remote, IP6_ADDR_BYTES);
	memcpy(addrs->vip, addr_handle_address(handles, e->vip), IP6_ADDR_BYTES);
	e->check = flow_check_of_ip6(t, addrs, e);
	flow_entry_put_deltas(e, flow_entry_make_deltas6(addrs, e));
}

// Corrects the entry of an ICMP flow, or of one that needs an escape.
void flow_entry_complete(struct flow_table *t, struct flow_entry *e, be16 shown_port, bool as_is);

// Inserts a flow like flow_table_insert, for a caller that already has the hashes of both keys. Returns NULL if there
// is no room.
static HOT_PATH struct flow_entry *flow_table_insert_hashed(struct flow_table *t, const struct flow_tuple *tuple,
                                                            uint32_t state, uint64_t inbound_hash, uint64_t reply_hash)
{
	CHECK((state & ~FLOW_IS_SNAT) > FLOW_FREE && (state & ~FLOW_IS_SNAT) < FLOW_STATE_COUNT);
	const uint32_t entry_idx = t->free_head;
	if (entry_idx == NO_ENTRY || (tuple->remote6 != nullptr && t->lacks_room6) ||
	    !flow_table_index_both(t, entry_idx, inbound_hash, reply_hash))
		return nullptr;
	struct flow_entry *e = &t->entries[entry_idx];
	const uint32_t next = e->next_free;
	if (next != NO_ENTRY) {
		__builtin_prefetch(&t->entries[next]);
		__builtin_prefetch(&t->handshakes[next]);
		__builtin_prefetch(&t->meters[next]);
		__builtin_prefetch(&t->began_s[next]);
	}
	t->free_head = next;
	e->dip = tuple->dip;
	e->remote = tuple->remote;
	e->vip = tuple->vip;
	e->dip_port = tuple->dip_port;
	e->remote_port = tuple->remote_port;
	e->vip_port = tuple->vip_port;
	e->protocol = tuple->protocol;
	e->seen_s = t->now_s;
	const bool is_midway = state == FLOW_UNCONFIRMED_IN || state == FLOW_UNCONFIRMED_OUT;
	t->began_s[entry_idx] = t->now_s | (is_midway ? FLOW_BEGAN_EARLIER : 0);
	if (tuple->remote6 != nullptr) {
		flow_entry_put_ip6(t, e, &t->addrs6[entry_idx], tuple->remote6);
	} else {
		e->check = flow_check_of_hashes(inbound_hash, reply_hash);
		flow_entry_put_deltas(e, flow_entry_make_deltas4(e));
	}
	if (tuple->protocol == IP_PROTO_ICMP || tuple->shown_port + tuple->as_is != 0)
		flow_entry_complete(t, e, tuple->shown_port, tuple->as_is);
	if (entry_idx >= t->high_water)
		t->high_water = entry_idx + 1;
	t->n_flows++;
	flow_table_note_at(t, entry_idx);
	atomic_signal_fence(memory_order_release); // killed before this store: there never was such a flow
	e->state = (uint8_t)state;
	return e;
}
