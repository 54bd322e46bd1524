#include "hostagent/core/flows/client_flows.h"

enum { NEXT, PREVIOUS };

static uint32_t head_of(const struct flow_table *t, struct addr_ref remote, struct addr_ref vip, struct addr_ref dip)
{
	const struct flow_key key = { .addrs = remote.value | (uint64_t)vip.value << 32, .ports = dip.value };
	return t->capacity + hash_reduce(flow_table_hash(t, &key), t->capacity / FLOWS_PER_CLIENT_LIST);
}

static uint32_t neighbor_of(const struct flow_table *t, uint32_t at, uint32_t side)
{
	return at + t->links[at].to[side];
}

static void join(const struct flow_table *t, uint32_t first, uint32_t second)
{
	t->links[first].to[NEXT] = second - first;
	t->links[second].to[PREVIOUS] = first - second;
}

static void take_out(const struct flow_table *t, uint32_t at)
{
	join(t, neighbor_of(t, at, PREVIOUS), neighbor_of(t, at, NEXT));
	join(t, at, at);
}

void client_flows_note(const struct flow_table *t, const struct flow_entry *e)
{
	const uint32_t head = head_of(t, e->remote, e->vip, e->dip);
	const uint32_t at = (uint32_t)(e - t->entries);
	take_out(t, at);
	join(t, neighbor_of(t, head, PREVIOUS), at);
	join(t, at, head);
}

// Has the flow ended, or has the entry another one by now?
static bool is_stale(const struct flow_table *t, const struct flow_entry *e, uint32_t head)
{
	return e->state == FLOW_FREE || !flow_entry_is_balanced(e) || flow_state_is_over(flow_entry_state(e)) ||
	       head_of(t, e->remote, e->vip, e->dip) != head;
}

static bool is_open(const struct flow_table *t, const struct flow_entry *e, uint32_t most_idle_s)
{
	if (flow_entry_protocol(e) == IP_PROTO_TCP)
		return !flow_entry_is_evictable(e);
	const uint32_t idle_s = flow_entry_idle_s(t, e);
	return flow_entry_state(e) != FLOW_UDP_LOST && (idle_s < FLOW_IDLE_S || idle_s < most_idle_s);
}

static bool is_of(const struct flow_table *t, const struct flow_entry *e, const struct flow_tuple *tuple)
{
	return addr_ref_equal(e->remote, tuple->remote) && addr_ref_equal(e->vip, tuple->vip) &&
	       addr_ref_equal(e->dip, tuple->dip) &&
	       (tuple->remote6 == nullptr || ip6_addr_equal(flow_table_addrs(t, e)->remote, tuple->remote6));
}

// The latest flows come first, then the oldest: a session's control connection is found behind any number of later ones.
const struct flow_entry *client_flows_next(const struct flow_table *t, const struct flow_tuple *tuple,
                                           struct client_search *s)
{
	const uint32_t head = head_of(t, tuple->remote, tuple->vip, tuple->dip);
	while (s->n_seen < 2 * CLIENT_FLOWS_SEARCHED) {
		const uint32_t from = s->n_seen % CLIENT_FLOWS_SEARCHED == 0 ? head : s->at;
		const uint32_t at = neighbor_of(t, from, s->n_seen < CLIENT_FLOWS_SEARCHED ? PREVIOUS : NEXT);
		if (at == head)
			break;
		const struct flow_entry *e = &t->entries[at];
		if (is_stale(t, e, head)) {
			take_out(t, at);
			continue;
		}
		s->at = at;
		s->n_seen++;
		if (is_of(t, e, tuple) && is_open(t, e, s->idle_s))
			return e;
	}
	return nullptr;
}
