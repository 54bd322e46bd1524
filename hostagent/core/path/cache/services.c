#include "hostagent/core/path/cache/services.h"

#include "hostagent/core/flows/delivered.h"
#include "hostagent/core/path/cache/kernel_only.h"
#include "hostagent/core/path/cache/reach.h"
#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/limits.h"
#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/conntrack/passing.h"
#include "hostagent/core/path/conntrack/review.h"
#include "hostagent/core/path/conntrack/room.h"
#include "hostagent/core/path/output/rewrite.h"

// ---- Where a flow may begin ----

static bool is_alone_in(const struct endpoint_owners *o, uint32_t bucket, struct addr_ref dip)
{
	const uint16_t *owners = o->history.owners[bucket];
	return addr_ref_equal(o->dips[owners[0]], dip) && owners[1] == OWNER_NONE;
}

// Adds a table that marks the buckets whose flows can only be at this DIP. Returns 0 if there is no room.
static uint32_t copy_buckets(struct cache_arena *arena, const struct endpoint_owners *o, struct addr_ref dip)
{
	const struct cache_table head = { .n_buckets = o->history.n_buckets, .is_by_client = o->history.is_by_client };
	const uint64_t id = hash_mix64(o->fingerprint) ^ dip.value;
	uint32_t table = cache_arena_find(arena, id);
	if (table != 0 || (table = cache_arena_add_table(arena, id, head)) == 0)
		return table;
	for (uint32_t bucket = 0; bucket < head.n_buckets; bucket++)
		*cache_arena_owner(arena, table, bucket) = is_alone_in(o, bucket, dip);
	return table;
}

// Returns true if another DIP of this host owns buckets of the endpoint, or has done so and still has open flows.
// The worker may not have read all of those yet, so it makes the entry volatile.
static bool has_local_rival(const struct agent *a, struct cache_dry_run *t, const struct endpoint_owners *o,
                            struct addr_ref dip)
{
	for (uint32_t i = 0; reach_has_vms(a) && i < o->n_dips; i++) {
		if (addr_ref_equal(o->dips[i], dip) || agent_config_lookup_dip(a->config, o->dips[i]) == AGENT_NO_PORT)
			continue;
		t->is_volatile = true;
		if (owners_is_present(o, o->dips[i]) || dip_flows_read_open(&a->dip_flows, o->dips[i]) > 0)
			return true;
	}
	return false;
}

// A SYN begins at any DIP that gets new connections, unless its client may be elsewhere. A datagram may belong to a
// flow at any owner of its bucket (resolve/chain.c). So may a repeated SYN if the host has several of the DIPs, because
// the worker keeps only one flow for a client's port, and the muxes may hear of a change before the agent does.
static bool chain_lets_begin(const struct agent *a, struct cache_dry_run *t, const struct flow_tuple *flow)
{
	const struct endpoint_owners *earlier =
		agent_config_lookup_owners(a->config, flow->vip, flow->vip_port, flow->protocol);
	const struct endpoint_owners *o =
		earlier != nullptr ? earlier : agent_config_find_present(a->config, flow->vip, flow->vip_port, flow->protocol);
	if (o == nullptr || o->stays_at_holder)
		return true;
	if (o->history.has_candidates) // only the worker knows the load
		return false;
	const bool begins_anywhere = flow->protocol == IP_PROTO_TCP && !has_local_rival(a, t, o, flow->dip);
	if (begins_anywhere && earlier == nullptr)
		return true;
	if (!owners_is_present(o, flow->dip))
		return false;
	if (begins_anywhere && !o->history.is_by_client)
		return true;
	if (o->history.earlier != nullptr || o->history.all_have_more)
		return false;
	t->entry.table = copy_buckets(t->arena, o, flow->dip);
	t->lacks_slots = t->entry.table == 0;
	return !t->lacks_slots;
}

static bool walls_let_begin(const struct agent *a, struct cache_dry_run *t, const struct flow_tuple *flow)
{
	const struct access_list *list = nullptr;
	if (a->config->has_walls[t->cookie.port] && !walls_need_only_list(a->config->walls, flow, &list))
		return false;
	t->entry.list = list != nullptr ? cache_arena_put_list(t->arena, list) : 0;
	t->lacks_slots = list != nullptr && t->entry.list == 0;
	return !t->lacks_slots;
}

// Connections that the filters open can take a DIP beyond its limit (kernel_only.c), but only once.
static bool has_room(const struct agent *a, const struct flow_tuple *flow)
{
	if (agent_flows_were_refused(a) || limits_apply(a, flow)) // only the worker has the counts
		return false;
	return flow->protocol != IP_PROTO_TCP || dip_flows_count(&a->dip_flows, flow->dip) <= a->settings.max_dip_flows;
}

// A datagram for an earlier port of the DIP would look like the first one of a new flow.
static bool may_have_earlier_flows(const struct agent *a, const struct cache_dry_run *t, const struct flow_tuple *flow)
{
	const struct cache_entry *before = t->before;
	if (flow->protocol == IP_PROTO_TCP ||
	    (before != nullptr && before->may_open && services_translate_alike(before, &t->entry)))
		return false;
	struct cache_entry kernel_only = { .key = t->entry.key };
	if (services_find_kernel_only_translation(a, &kernel_only) && !services_translate_alike(&kernel_only, &t->entry))
		return true;
	return flow_review_may_find_earlier(a, flow->vip, flow->vip_port);
}

void services_translate(const struct agent *a, const struct flow_tuple *t, enum cache_action action,
                        uint64_t ret_addr[2], uint32_t *ret_ports)
{
	const be16 port_at_vm = t->shown_port != 0 ? t->shown_port : t->remote_port;
	const bool is_reply = action == CACHE_REPLY;
	addr_handles_expand(agent_handles(a), is_reply || t->as_is ? t->vip : t->dip, (uint8_t *)ret_addr);
	*ret_ports = is_reply ? t->vip_port | (uint32_t)t->remote_port << 16 : port_at_vm | (uint32_t)t->dip_port << 16;
}

// Returns the tuple of a flow to this entry's port and DIP, without its client and its translation.
static struct flow_tuple flow_of_port(const struct agent *a, const struct cache_key *key)
{
	return (struct flow_tuple){ .vip = reach_ref_of(a, key->dst),
		                        .dip = reach_find_dip(a, key),
		                        .vip_port = (be16)(key->ports >> 16),
		                        .protocol = (uint8_t)key->protocol };
}

bool services_find_kernel_only_translation(const struct agent *a, struct cache_entry *e)
{
	struct flow_tuple flow = flow_of_port(a, &e->key);
	if (!kernel_only_find_translation(a, &flow))
		return false;
	services_translate(a, &flow, CACHE_UNWRAP, e->addr, &e->ports);
	return true;
}

bool services_find_translation(const struct agent *a, struct cache_entry *e, struct flow_tuple *ret_flow)
{
	struct flow_tuple flow = flow_of_port(a, &e->key);
	const struct agent_endpoint *endpoint =
		agent_config_lookup_endpoint(a->config, flow.vip, flow.vip_port, flow.protocol, flow.dip);
	if (endpoint == nullptr || addr_ref_equal(flow.vip, flow.dip))
		return false;
	flow.dip_port = agent_endpoint_dip_port(endpoint, flow.vip_port);
	flow.as_is = endpoint->as_is;
	services_translate(a, &flow, CACHE_UNWRAP, e->addr, &e->ports);
	*ret_flow = flow;
	return true;
}

enum punt_reason services_decide(const struct agent *a, struct cache_dry_run *t)
{
	struct cache_entry *e = &t->entry;
	struct flow_tuple flow;
	if (!services_find_translation(a, e, &flow))
		return PUNT_NO_ENDPOINT;
	if (flow.as_is && e->link != 0) // a record of such a flow would not name its DIP
		return PUNT_SPECIAL_FLOW;
	if (failover_stops(a, &flow))
		return PUNT_FLOW_STATE;
	e->mtu = reach_mtu(a, t->cookie.port);
	e->reply_mtu = a->uplink_mtu;
	e->mss = rewrite_mss(a, t->cookie.port, flow.dip);
	e->may_open = has_room(a, &flow) && !failover_has_other_instance(a, &flow) &&
	              !may_have_earlier_flows(a, t, &flow) && walls_let_begin(a, t, &flow) && chain_lets_begin(a, t, &flow);
	t->is_volatile |= !e->may_open; // refusals and earlier flows end with time
	return PUNT_NONE;
}

static void punt_prefixes(struct punt_list punt_lists[2], const struct agent_prefixes *p)
{
	for (uint32_t i = 0; i < p->n; i++)
		punt_list_add(punt_lists, ip_addr_from_v4(p->list[i].addr).bytes,
		              96 + (uint32_t)__builtin_popcount(p->list[i].mask));
	for (uint32_t i = 0; i < p->n6; i++)
		punt_list_add_masked(punt_lists, p->list6[i].addr, p->list6[i].mask);
}

// The filters know the machine's own addresses and those of its VMs.
void services_fill_punt_lists(const struct agent *a, struct punt_list punt_lists[2])
{
	punt_list_add(punt_lists, ip_addr_from_v4(a->settings.probe_address).bytes, 128);
	punt_list_add(punt_lists, a->settings.probe_address6, 128);
	punt_prefixes(punt_lists, &a->config->network_prefixes);
	if (a->config->fastpath_vips.n > 0)
		punt_prefixes(punt_lists, &a->config->fastpath_peers);
}

// ---- Permits ----

// A TCP or UDP packet that the worker delivers.
struct delivery {
	struct shared_tuple tuple;
	const struct flow_entry *flow; // NULL: it has none
	uint8_t tcp_flags;
};

// Describes a frame that has been translated for its receiver. Returns false if it has no ports. The burst path does
// not fill in the family and the origin of io->in, so only the frame shows them.
static bool read_delivery(const struct agent *a, const struct agent_packet *io, struct delivery *ret_delivery)
{
	struct parsed ip;
	const bool is_ip6 = frame_ether_type(io->frame) == be16_from(ETHER_IP6);
	if (frame_parse(io->frame, io->len, ETH_BYTES, is_ip6, &ip) != DROP_NONE || !packet_has_ports(&ip))
		return false;
	struct shared_tuple t = { .local_port = ip.dst_port, .remote_port = ip.src_port, .protocol = ip.protocol };
	if (ip.is_ip6) {
		memcpy(&t.local, parsed_dst6(io->frame, &ip), sizeof t.local);
		memcpy(&t.remote, parsed_src6(io->frame, &ip), sizeof t.remote);
		parsed_handle_inbound(a, io->frame, &ip);
	} else {
		memcpy(&t.local, ip_addr_from_v4(addr_ref_ip4(ip.dst)).bytes, sizeof t.local);
		memcpy(&t.remote, ip_addr_from_v4(addr_ref_ip4(ip.src)).bytes, sizeof t.remote);
	}
	struct flow_key key = flow_key_make(ip.dst, ip.src, ip.dst_port, ip.src_port, ip.protocol, FLOW_REPLY);
	key.remote6 = packet_remote6(io->frame, &ip, FLOW_INBOUND);
	*ret_delivery = (struct delivery){ t, flow_of_key(a, key), ip.tcp_flags };
	return true;
}

// Returns true if the events of the flow's record will report every packet that changes the flow to the worker.
static bool can_be_followed(const struct flow_entry *flow, uint8_t tcp_flags)
{
	const uint32_t usual = 1u << FLOW_ESTABLISHED | 1u << FLOW_FIN_IN | 1u << FLOW_FIN_OUT | 1u << FLOW_CLOSED |
	                       1u << FLOW_UDP | 1u << FLOW_UDP_IN;
	const enum flow_state state = flow_entry_state(flow);
	if (state == FLOW_SYN || state == FLOW_SYN_ACK)
		return tcp_is_syn(tcp_flags);
	if (state == FLOW_RESET || state == FLOW_RESET_IN)
		return (tcp_flags & TCP_RST) != 0;
	return (usual >> state & 1) != 0 && (tcp_flags & TCP_SYN) == 0;
}

static const struct cache_entry *find_port_entry(const struct agent *a, const struct flow_entry *flow)
{
	const struct cache_key of_port = agent_flow_port_key(a, flow);
	return flow_cache_find(a->cache, &of_port);
}

bool services_has_permit(const struct agent *a, const struct flow_entry *flow)
{
	const struct cache_entry *e = find_port_entry(a, flow);
	const struct shared_tuple tuple = flow_delivered_tuple(&a->flows, flow);
	const int place = record_table_find(a->records, &tuple);
	return e != nullptr && place != NO_RECORD &&
	       record_table_at(a->records, (uint32_t)place)->permit == flow_cache_permit(a->cache, e);
}

// Returns the permit for a packet that the worker delivers, or 0 if its flow can have none.
static uint64_t find_permit(struct agent *a, const struct agent_packet *io, const struct delivery *d)
{
	const struct flow_entry *flow = d->flow;
	if (flow == nullptr || !flow_entry_is_balanced(flow) || flow_entry_has_shown_port(flow) ||
	    flow_entry_has_fastpath(flow) || !can_be_followed(flow, d->tcp_flags))
		return 0;
	if (limits_await_ack(a, flow))
		return 0;
	const struct cache_entry *e = find_port_entry(a, flow);
	if (e == nullptr || e->link != a->links[io->port].index || e->ports >> 16 != flow->dip_port ||
	    (memcmp(e->addr, e->key.dst, sizeof e->addr) == 0) != flow_entry_is_as_is(flow) ||
	    flow_review_would_end(a, flow))
		return 0;
	return flow_cache_permit(a->cache, e);
}

// A datagram flow may begin with the tuple of a stateless entry, which would go on translating the VM's replies. A
// connection's SYN closes such an entry by itself.
static void close_stateless_reply(struct agent *a, const struct flow_entry *flow)
{
	if (flow == nullptr || flow->protocol != IP_PROTO_UDP || flow_cache_totals(a->cache)->n_of_flows == 0)
		return;
	const struct cache_key key = agent_flow_cache_key(a, flow, CACHE_REPLY);
	const struct cache_entry *e = flow_cache_find(a->cache, &key);
	if (e != nullptr && (e->traits & CACHE_IS_STATELESS) != 0)
		flow_cache_close(a->cache, &key);
}

void services_on_delivered(struct agent *a, const struct agent_packet *io)
{
	struct delivery d;
	if (io->verdict != AGENT_TO_VM || !reach_has_port(a, io->port) || !read_delivery(a, io, &d))
		return;
	const bool is_for_vm = io->port != a->config->machine_port;
	// The entry that a VM's permit names must still be open when the frame leaves, and so must the machine's port.
	const bool leaves_now = io->hold_slot == 0 && io->part_bytes == 0 && reach_has_machine(a);
	const uint64_t permit = !is_for_vm || leaves_now ? find_permit(a, io, &d) : 0;
	if (permit != 0)
		memcpy(io->frame + MAC_BYTES, &permit, MAC_BYTES);
	else if (is_for_vm && (d.flow == nullptr || !flow_entry_is_as_is(d.flow)))
		record_table_disown(a->records, &d.tuple);
	if (is_for_vm)
		close_stateless_reply(a, d.flow);
	if (d.flow != nullptr && !addr_ref_equal(d.flow->dip, io->in.dip))
		passing_pin_at_neighbor(a, &io->in, d.flow);
}
