#include "hostagent/core/services/client_flows.h"

#include <string.h>

static uint64_t hash_of(const struct flow_table *t, struct addr_ref remote, struct addr_ref vip, be16 vip_port)
{
	const struct flow_key key = flow_key_make(remote, vip, 0, vip_port, 0, FLOW_INBOUND);
	return flow_table_hash(t, &key);
}

static uint32_t tag_of(uint64_t hash)
{
	return (uint32_t)(hash >> 32) | 1;
}

// The last one when none has the tag.
static uint32_t find_way(const struct client_flow *set, uint32_t tag)
{
	uint32_t way = 0;
	while (way + 1 < CLIENT_FLOWS_WAYS && set[way].tag != tag)
		way++;
	return way;
}

void client_flows_note(struct client_flows *c, const struct flow_table *t, const struct flow_entry *e)
{
	const uint64_t hash = hash_of(t, e->remote, e->vip, e->vip_port);
	struct client_flow *set = c->sets[hash % CLIENT_FLOWS_SETS];
	memmove(set + 1, set, find_way(set, tag_of(hash)) * sizeof *set);
	set[0] = (struct client_flow){ .tag = tag_of(hash), .entry = (uint32_t)(e - t->entries) };
}

const struct flow_entry *client_flows_lookup(const struct client_flows *c, const struct flow_table *t,
                                             const struct flow_tuple *tuple)
{
	const uint64_t hash = hash_of(t, tuple->remote, tuple->vip, tuple->vip_port);
	const struct client_flow *set = c->sets[hash % CLIENT_FLOWS_SETS];
	const struct client_flow *hint = &set[find_way(set, tag_of(hash))];
	if (hint->tag != tag_of(hash) || hint->entry >= t->high_water)
		return NULL;
	const struct flow_entry *e = &t->entries[hint->entry];
	if (e->state == FLOW_FREE || !flow_entry_is_balanced(e) || flow_entry_protocol(e) != tuple->protocol ||
	    !addr_ref_equal(e->remote, tuple->remote) || !addr_ref_equal(e->vip, tuple->vip) ||
	    e->vip_port != tuple->vip_port)
		return NULL;
	return tuple->remote6 == NULL || ip6_addr_equal(flow_table_addrs(t, e)->remote, tuple->remote6) ? e : NULL;
}
