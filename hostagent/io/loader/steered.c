#include "hostagent/io/loader/steered.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "hostagent/core/flows/delivered.h"

// ---- Flows ----

static struct ip_addr expand_ref(const struct addr_handles *handles, struct addr_ref ref)
{
	struct ip_addr addr;
	addr_handles_expand(handles, ref, addr.bytes);
	return addr;
}

static bool is_of_machine(const struct node_config *node, const struct flow_table *flows, const struct flow_entry *e)
{
	if (flow_entry_state(e) == FLOW_FREE || !flow_entry_is_balanced(e))
		return false;
	const struct ip_addr dip = expand_ref(flows->handles, e->dip);
	return ip_addr_equal(&dip, &node->address.addr) || ip_addr_equal(&dip, &node->address6.addr);
}

static int compare_sockets(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct tcp_socket));
}

static bool has_socket(const struct tcp_sockets *sorted, const struct shared_tuple *t)
{
	struct tcp_socket key = { .local_port = t->local_port, .remote_port = t->remote_port };
	if (t->protocol != IP_PROTO_TCP || sorted->n == 0)
		return false;
	memcpy(&key.local, &t->local, sizeof key.local);
	memcpy(&key.remote, &t->remote, sizeof key.remote);
	return bsearch(&key, sorted->items, sorted->n, sizeof key, compare_sockets) != nullptr;
}

// The machine may know its own call as one from the VIP (core/path/network/self_source.h).
static void restore_own_call(struct filter_set *s, const struct flow_table *flows, const struct flow_entry *e,
                             struct shared_tuple tuple)
{
	if (memcmp(&tuple.local, &tuple.remote, sizeof tuple.local) != 0 || tuple.local_port == tuple.remote_port)
		return;
	addr_handles_expand(flows->handles, e->vip, (uint8_t *)&tuple.remote);
	reply_tables_restore(&s->replies, &tuple, !flow_entry_is_evictable(e));
}

// A direct connection may have the tuple of a flow that is over, or whose SYN has no answer. Such a flow therefore counts
// only while its socket may retransmit.
void steered_restore_flows_with(struct filter_set *s, const struct node_config *node, const struct flow_table *flows,
                                struct tcp_sockets *unacknowledged)
{
	if (unacknowledged->n > 0)
		qsort(unacknowledged->items, unacknowledged->n, sizeof *unacknowledged->items, compare_sockets);
	for (uint32_t i = 0; i < flows->high_water; i++) {
		const struct flow_entry *e = &flows->entries[i];
		if (!is_of_machine(node, flows, e))
			continue;
		const struct shared_tuple tuple = flow_delivered_tuple(flows, e);
		const bool is_open = !flow_state_is_over(flow_entry_state(e)) && flow_entry_state(e) != FLOW_SYN;
		if (!is_open && !flow_entry_is_aborted(e) && !has_socket(unacknowledged, &tuple))
			continue;
		reply_tables_restore(&s->replies, &tuple, !flow_entry_is_evictable(e));
		restore_own_call(s, flows, e, tuple);
	}
}

// Restores the connections whose client is another address of this machine. Without this, the server of such a
// connection could not send until its client does.
static void restore_callers(const struct filter_set *s, const struct node_config *node, const struct flow_table *flows)
{
	struct netlink *nl = nullptr;
	SCOPED_MEMORY struct netlink_addr *own = nullptr;
	uint32_t n = 0;
	struct error err = {};
	if (netlink_open(&nl, &err) != 0 || netlink_list_machine_addrs(nl, &own, &n, &err) != 0)
		log_warn("addresses-unknown", "text=\"%s; the machine's calls to itself may pause\"", err.text);
	netlink_close(nl);
	if (n > 0)
		qsort(own, n, sizeof *own, ip_addr_compare_items);
	for (uint32_t i = 0; n > 1 && i < flows->high_water; i++) {
		const struct flow_entry *e = &flows->entries[i];
		if (!is_of_machine(node, flows, e) || flow_state_is_over(flow_entry_state(e)))
			continue;
		const struct shared_tuple t = flow_delivered_tuple(flows, e);
		struct ip_addr client;
		memcpy(&client, &t.remote, sizeof client);
		if (ip_addr_equal(&client, &node->address.addr) || ip_addr_equal(&client, &node->address6.addr))
			continue;
		if (bsearch(&client, own, n, sizeof *own, ip_addr_compare_items) != nullptr)
			reply_tables_restore_caller(&s->replies, &t, flow_entry_is_ip6(e));
	}
}

void steered_restore_flows(struct filter_set *s, const struct node_config *node, const struct flow_table *flows)
{
	struct tcp_sockets unacknowledged;
	struct error err = {};
	if (s == nullptr)
		return;
	s->replies.has_no_flows = flows->n_flows == 0;
	if (s->replies.has_no_flows)
		return;
	if (netlink_list_unacknowledged(&unacknowledged, &err) != 0)
		log_warn("sockets-unknown", "text=\"%s; connections that are closing may lose their last segments\"", err.text);
	steered_restore_flows_with(s, node, flows, &unacknowledged);
	memory_free(unacknowledged.items);
	restore_callers(s, node, flows);
}

// ---- Addresses ----

struct listing {
	const struct addr_handles *handles;
	struct ip_prefix *items;
	uint32_t n;
};

// Adds a prefix to the listing, or a single address if `bits` is 0.
static void add_prefix(struct listing *l, struct addr_ref ref, uint8_t bits)
{
	if (addr_ref_is_none(ref))
		return;
	if (bits == 0)
		bits = addr_ref_is_ip6(ref) ? 128 : 32;
	l->items[l->n++] = (struct ip_prefix){ expand_ref(l->handles, ref), bits };
}

struct ip_prefix *steered_list_addresses(const struct agent_config *c, uint32_t *ret_n)
{
	const uint32_t n_max = c->n_dips + c->local_vias.n + c->local_locators.n + 2 * c->n_moves + c->wholes.n + 2;
	struct listing l = { .handles = c->handles, .items = memory_array(n_max, sizeof *l.items) };
	if (l.items == nullptr)
		return nullptr;
	for (uint32_t i = 0; i < c->n_dips; i++)
		l.items[l.n++] = (struct ip_prefix){ c->dips[i].dip, ip_addr_is_v4(&c->dips[i].dip) ? 32 : 128 };
	for (uint32_t i = 0; i <= c->local_vias.mask; i++)
		add_prefix(&l, c->local_vias.slots[i].key, 0);
	for (uint32_t i = 0; i <= c->local_locators.mask; i++)
		add_prefix(&l, c->local_locators.slots[i].key, 0);
	for (uint32_t i = 0; c->n_moves > 0 && i <= c->move_ways.mask; i++)
		if (c->move_ways.slots[i].is_used)
			add_prefix(&l, c->move_ways.slots[i].addr, 0);
	for (uint32_t i = 0; i <= c->wholes.mask; i++) {
		const struct agent_whole *w = &c->wholes.slots[i];
		if (w->is_direct && w->port != AGENT_NO_PORT && addr_ref_equal(w->key, w->vip))
			add_prefix(&l, w->key, w->prefix_bits);
	}
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++)
		add_prefix(&l, c->outside[is_ip6].addr, 0);
	*ret_n = l.n;
	return l.items;
}

static bool is_direct(const struct vip_config *vip)
{
	return vip != nullptr && vip->vm.is_direct;
}

int steered_follow(struct shared_uplink *u, const struct store *store, const struct agent_config *config,
                   const struct config_change *change, bool has_vms)
{
	if (u == nullptr)
		return 0;
	for (uint32_t i = 0; !change->is_all && i < change->n_vips; i++) {
		const struct changed_vip *vip = &change->vips[i];
		shared_uplink_follow_vip(u, store, &vip->addr);
		has_vms |= is_direct(vip->config) || is_direct(store_lookup_vip(store, &vip->addr));
	}
	if (has_vms) {
		uint32_t n;
		SCOPED_MEMORY struct ip_prefix *prefixes = steered_list_addresses(config, &n);
		if (prefixes == nullptr)
			return ERR_NO_MEMORY;
		shared_uplink_set_addresses(u, prefixes, n);
	}
	shared_uplink_commit(u, store, change->is_all);
	return 0;
}
