// A flow table that another process left (flow_table.h), and one whose flows move to another.
#include <inttypes.h>
#include <string.h>

#include "common/base/check.h"
#include "hostagent/core/flows/flow_insert.h"
#include "hostagent/core/flows/rewrite.h"

static int header_validate(const struct flow_table_header *h, uint32_t capacity, uint64_t owner, struct error *err)
{
	if (h->magic != FLOW_TABLE_MAGIC)
		return error_set(err, ERR_MALFORMED, "it is not a flow table");
	if (h->layout_version < FLOW_TABLE_LAYOUT_OLDEST || h->layout_version > FLOW_TABLE_LAYOUT_VERSION)
		return error_set(err, ERR_VERSION, "flow table layout %" PRIu32 ", this program has %u", h->layout_version,
		                 FLOW_TABLE_LAYOUT_VERSION);
	if (h->check != flow_table_header_check(h))
		return error_set(err, ERR_MALFORMED, "the flow table's header is damaged");
	if (h->header_bytes != sizeof *h || h->entry_bytes != sizeof(struct flow_entry))
		return error_set(err, ERR_VERSION, "flow table entries of %" PRIu32 " bytes, this program has %zu",
		                 h->entry_bytes, sizeof(struct flow_entry));
	if (h->capacity != capacity)
		return error_set(err, ERR_VERSION, "the flow table has room for %" PRIu32 " flows, but needs %" PRIu32,
		                 h->capacity, capacity);
	if (h->owner != owner)
		return error_set(err, ERR_VERSION, "the flow table is from before a reboot, or from another host");
	return 0;
}

// The 32 bits of a flow of IPv6 are what its addresses say; handles, which are given anew, need only be handles.
static bool is_whole_ip6(const struct flow_table *t, const struct flow_entry *e)
{
	return addr_ref_is_handle(e->vip) &&
	       addr_ref_equal(e->remote, flow_table_addr_hash(t, flow_table_addrs(t, e)->remote));
}

// What is packed has no check. Only what lasts is: established connections, and UDP.
static bool has_valid_check(const struct flow_table *t, const struct flow_entry *e)
{
	if (flow_entry_is_packed(e))
		return flow_entry_has_fastpath(e) && !flow_entry_is_ip6(e) && !flow_entry_is_escaped(e) &&
		       flow_state_is_steady(e->state & FLOW_STATE_MASK, FLOW_INBOUND, 0);
	return e->check == flow_entry_check(t, e);
}

static int entry_validate(const struct flow_table *t, const struct flow_entry *e, struct error *err)
{
	uint32_t i = (uint32_t)(e - t->entries);
	uint32_t state = e->state & ~(FLOW_IS_SNAT | FLOW_HAS_FASTPATH | FLOW_IS_PACKED);
	if (state == FLOW_FREE || state >= FLOW_STATE_COUNT)
		return error_set(err, ERR_MALFORMED, "flow %" PRIu32 " of the table has no valid state", i);
	if (!flow_state_fits(flow_entry_protocol(e), state))
		return error_set(err, ERR_MALFORMED, "flow %" PRIu32 " of the table has no valid protocol", i);
	if (!has_valid_check(t, e) || (flow_entry_is_ip6(e) && !is_whole_ip6(t, e)))
		return error_set(err, ERR_MALFORMED, "flow %" PRIu32 " of the table is damaged", i);
	return 0;
}

static bool has_key_already(const struct flow_table *t, const struct flow_entry *e, enum flow_direction direction)
{
	struct flow_key key = flow_entry_key(t, e, direction);
	return flow_table_lookup(t, &key, flow_table_hash(t, &key)) != NULL;
}

// Reads all entries; writes nothing.
static int entries_validate(const struct flow_table *t, struct error *err)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < t->n_usable; i++)
		if (t->entries[i].state != FLOW_FREE)
			code = entry_validate(t, &t->entries[i], err);
	return code;
}

static struct addr_ref handle_of(const struct flow_table *t, const uint8_t *addr)
{
	struct addr_ref handle = t->handles == NULL ? ADDR_REF_NONE : addr_handles_give(t->handles, addr);
	return addr_ref_is_handle(handle) ? handle : ADDR_REF_NONE;
}

// A flow of IPv6 gets the handles that its DIP and VIP have in this process.
static bool entry_rename(const struct flow_table *t, struct flow_entry *e)
{
	const struct flow_addrs *a = flow_table_addrs(t, e);
	struct addr_ref dip = handle_of(t, a->dip);
	struct addr_ref vip = handle_of(t, a->vip);
	if (addr_ref_is_none(dip) || addr_ref_is_none(vip))
		return false;
	e->dip = dip;
	e->vip = vip;
	return true;
}

// Builds the index; of the persistent part only handles are written.
static int entries_index(struct flow_table *t, struct error *err)
{
	for (uint32_t i = 0; i < t->n_usable; i++) {
		struct flow_entry *e = &t->entries[i];
		if (e->state == FLOW_FREE)
			continue;
		if (flow_entry_is_ip6(e) && !entry_rename(t, e))
			return error_set(err, ERR_NO_MEMORY, "out of memory for the addresses of flow %" PRIu32, i);
		if (has_key_already(t, e, FLOW_INBOUND) || has_key_already(t, e, FLOW_REPLY))
			return error_set(err, ERR_MALFORMED, "flow %" PRIu32 " of the table is a duplicate", i);
		if (!flow_table_index_both(t, i, flow_entry_hash(t, e, FLOW_INBOUND), flow_entry_hash(t, e, FLOW_REPLY)))
			return error_set(err, ERR_MALFORMED, "the flows of the table do not fit its index");
		t->n_flows++;
		t->n_escaped += flow_entry_is_escaped(e);
		t->n_as_is += flow_entry_is_as_is(e);
	}
	return 0;
}

// Resets what belonged to the previous process.
static void entry_renew(const struct flow_table *t, struct flow_entry *e)
{
	if (flow_entry_is_packed(e))
		flow_entry_unpack(t, e);
	e->state &= (uint8_t)~FLOW_HAS_FASTPATH;
	if (flow_entry_state(e) == FLOW_UDP_DOUBTED && !flow_entry_is_forbidden(e)) // this process has no doubts yet
		e->state = (uint8_t)((e->state & ~FLOW_STATE_MASK) | FLOW_UDP);
	if (flow_entry_state(e) == FLOW_UDP_LOST)
		e->state = (uint8_t)((e->state & ~FLOW_STATE_MASK) | FLOW_UDP_IN);
	if (flow_entry_state(e) != FLOW_SYN_ACK)
		flow_entry_set_deltas(t, e);
	if (e->seen_s > t->now_s)
		e->seen_s = t->now_s; // a clock that went back must not keep a flow for ever
}

int flow_table_attach(struct flow_table *t, void *block, size_t n_bytes, uint32_t capacity, uint64_t owner,
                      struct addr_handles *handles, struct mono_time now, struct error *err)
{
	CHECK(capacity >= FLOW_TABLE_CAPACITY_MIN && capacity <= FLOW_TABLE_CAPACITY_MAX);
	if (n_bytes < flow_table_bytes(capacity))
		return error_set(err, ERR_MALFORMED, "the flow table is truncated");
	flow_table_clear_index(block, capacity);
	return flow_table_attach_sparse(t, block, n_bytes, capacity, owner, handles, now, err);
}

int flow_table_attach_sparse(struct flow_table *t, void *block, size_t used_bytes, uint32_t capacity, uint64_t owner,
                             struct addr_handles *handles, struct mono_time now, struct error *err)
{
	struct flow_table_header *h = block;
	CHECK(used_bytes >= sizeof *h);
	const size_t n_used = (used_bytes - sizeof *h) / sizeof(struct flow_entry);
	int code = header_validate(h, capacity, owner, err);
	if (code != 0)
		return code;
	struct flow_table found;
	flow_table_map(&found, block, capacity, h->seed, handles);
	found.n_usable = n_used < capacity ? (uint32_t)n_used : capacity;
	code = entries_validate(&found, err);
	if (code == 0)
		code = entries_index(&found, err);
	if (code != 0)
		return code;
	flow_table_set_now(&found, now);
	flow_table_rebuild_free_list(&found);
	for (uint32_t i = 0; i < found.high_water; i++)
		if (found.entries[i].state != FLOW_FREE) {
			entry_renew(&found, &found.entries[i]);
			flow_table_note(&found, &found.entries[i]);
		}
	h->layout_version = FLOW_TABLE_LAYOUT_VERSION;
	*t = found;
	return 0;
}

static struct flow_table_header *header_of(const struct flow_table *t)
{
	return (struct flow_table_header *)(void *)t->entries - 1;
}

uint64_t *flow_table_config_version(const struct flow_table *t)
{
	return &header_of(t)->config_version;
}

struct flow_losses *flow_table_losses(const struct flow_table *t)
{
	return &header_of(t)->losses;
}

uint32_t flow_table_capacity_of(const void *block, size_t n_bytes, uint64_t owner)
{
	struct flow_table_header h;
	if (n_bytes < sizeof h)
		return 0;
	memcpy(&h, block, sizeof h);
	bool is_possible = h.capacity >= FLOW_TABLE_CAPACITY_MIN && h.capacity <= FLOW_TABLE_CAPACITY_MAX;
	return is_possible && header_validate(&h, h.capacity, owner, NULL) == 0 ? h.capacity : 0;
}

struct flow_tuple flow_entry_tuple_for(const struct flow_table *t, const struct flow_table *from,
                                       const struct flow_entry *e)
{
	struct flow_tuple tuple = flow_entry_tuple(from, e);
	if (tuple.remote6 != NULL)
		tuple.remote = flow_table_addr_hash(t, tuple.remote6);
	return tuple;
}

// The copy gets its time last. Until then it is older than the original, which therefore wins if the process is killed (flow_sort.h).
bool flow_table_insert_copy(struct flow_table *t, const struct flow_tuple *tuple, const struct flow_entry *e)
{
	const uint32_t now_s = t->now_s;
	t->now_s = 0;
	struct flow_entry *copy = flow_table_insert(t, tuple, e->state & ~(FLOW_HAS_FASTPATH | FLOW_IS_PACKED));
	t->now_s = now_s;
	if (copy == NULL)
		return false;
	flow_entry_note_isn(copy, e->vm_isn);
	__atomic_store_n(&copy->seen_s, e->seen_s, __ATOMIC_RELEASE);
	return true;
}

uint32_t flow_table_copy(struct flow_table *t, const struct flow_table *from)
{
	uint32_t n_left = 0;
	header_of(t)->config_version = header_of(from)->config_version;
	header_of(t)->losses = header_of(from)->losses;
	for (uint32_t i = 0; i < from->high_water; i++) {
		const struct flow_entry *e = &from->entries[i];
		if (e->state == FLOW_FREE)
			continue;
		const struct flow_tuple tuple = flow_entry_tuple_for(t, from, e);
		n_left += !flow_table_insert_copy(t, &tuple, e);
	}
	return n_left;
}
