#include "mux/core/path/mux_cache.h"

#include "common/base/memory.h"
#include "common/model/history.h"
#include "common/model/objects/machine.h"
#include "mux/core/overload/kernel_samples.h"
#include "mux/core/path/answer.h"
#include "mux/core/path/encap_sources.h"
#include "mux/core/path/kernel_gate.h"
#include "mux/core/path/port_copies.h"
#include "mux/core/path/snat_path.h"
#include "mux/core/path/vip_ping.h"
#include "mux/core/tables/family.h"

static_assert(sizeof(struct cache_pins) == sizeof(struct pin_set) &&
                  offsetof(struct cache_pins, hints) == offsetof(struct pin_set, hints) &&
                  offsetof(struct cache_pins, used) == offsetof(struct pin_set, used),
              "the filters read the worker's pins");
static_assert(1u << CACHE_SOURCE_BITS == ENCAP_SOURCES_MAX, "the filters can choose each outer source");
static_assert(CACHE_GATEWAYS == NEIGHBOR_MAX, "the filters can choose each gateway");

// The traits of an entry. Its cookie's `flow` is the slot of its VIP.
enum { IS_LEASED = 1 << 0, IS_WHOLE = 1 << 1, IS_AWAITING = 1 << 2, HAS_PORT_MAP = 1 << 3 };

struct mux_cache {
	struct flow_cache *flows;
	struct mux_worker *worker;
	struct samples *samples;
	struct mux_punts *punts; // NULL: they are not counted
	struct kernel_samples kernel_samples;
	struct kernel_gate gate;
	uint64_t outer_bytes; // the sum of all CPUs that the worker's counters have
	bool had_vias; // at the last change
	const struct store *store; // only during mux_cache_on_change, like the next one
	const struct avoided *avoided;
};

static struct ip_addr addr_of(const uint64_t words[2])
{
	struct ip_addr addr;
	memcpy(addr.bytes, words, sizeof addr.bytes);
	return addr;
}

// A packet with this key, without its source.
static struct parsed packet_of(const struct mux_tables *t, const struct cache_key *key)
{
	const struct ip_addr dst = addr_of(key->dst);
	struct parsed p = { .dst = family_lookup(t->handles, &dst),
		                .dst_port = (be16)(key->ports >> 16),
		                .protocol = (uint8_t)key->protocol,
		                .is_ip6 = !ip_addr_is_v4(&dst) };
	if (p.is_ip6)
		p.dst = vip_of_destination6(t, p.dst, dst.bytes);
	else if (addr_ref_is_handle(p.dst))
		p.dst = ADDR_REF_NONE;
	return p;
}

// ---- Endpoints ----

static void put_tunnel_dst(const struct mux_tables *t, struct addr_ref dip, uint64_t ret_dst[2])
{
	addr_handles_expand(t->handles, vias_way_to(&t->vias, dip), (uint8_t *)ret_dst);
}

static bool has_only_ip4_tunnels(const struct mux_tables *t, const struct endpoint_dips *dips)
{
	for (uint32_t i = 0; i < dips->n; i++)
		if (addr_ref_is_handle(vias_way_to(&t->vias, dips->items[i])))
			return false;
	return true;
}

// 0: there is no room.
static uint32_t copy_table(struct cache_arena *arena, const struct mux_tables *t, const struct vip_entry *e)
{
	struct endpoint_table *const *of_vip = t->endpoints[e->slot].items;
	while ((*of_vip)->dips != e->dips)
		of_vip++;
	struct cache_table head = { .n_buckets = e->n_buckets,
		                        .n_dips = (*of_vip)->is_unsettled ? 2u * e->dips->n : e->dips->n,
		                        .n_pinnable = e->dips->n,
		                        .mark = e->dips->mark,
		                        .is_by_client = vip_entry_is_by_client(e),
		                        .moves_pins = (*of_vip)->moves_pins,
		                        .is_narrow = !vip_entry_is_wide(e) };
	uint64_t id = (*of_vip)->fingerprint;
	for (uint32_t i = 0; t->vias.n > 0 && i < e->dips->n; i++) // a table of IPv6 stays when a via comes or goes
		hash_add_number(&id, vias_way_to(&t->vias, e->dips->items[i]).value);
	uint32_t table = cache_arena_find(arena, id);
	if (table != 0)
		return table;
	head.is_ip4 = has_only_ip4_tunnels(t, e->dips);
	table = cache_arena_add_table(arena, id, head);
	if (table == 0)
		return 0;
	for (uint32_t i = 0; i < head.n_dips; i++) {
		struct cache_dip dip = { .ref = e->dips->items[i].value };
		put_tunnel_dst(t, e->dips->items[i], dip.tunnel_dst);
		cache_arena_set_dip(arena, table, i, dip);
	}
	memcpy(cache_arena_owners(arena, table), e->owners, (size_t)e->n_buckets << vip_entry_is_wide(e));
	return table;
}

// A server whose agent restarts answers no probes, but its own filters still carry the cached connections. Is this the
// DIP of such a server, as far as the mux can tell: silent, but not dead, and still in the endpoint?
static bool awaits_agent(const struct mux_cache *c, const struct cache_key *key, struct ip_addr dip)
{
	const struct ip_addr vip = addr_of(key->dst);
	const struct vip_history *history = store_lookup_history(c->store, &vip);
	const struct avoided_dip *avoided = keyed_array_lookup(&c->avoided->dips, &dip);
	if ((avoided == nullptr || avoided->reach[REACH_FOR_TCP] != REACH_LOST) &&
	    (history == nullptr || !vip_history_is_silent(history, &dip)))
		return false;
	const struct vip_config *config = store_lookup_vip(c->store, &vip);
	const struct dip_info *attached = store_lookup_dip(c->store, &dip);
	if (config == nullptr || attached == nullptr)
		return false;
	const struct endpoint *endpoint =
		vip_config_match_endpoint(config, IP_PROTO_TCP, be16_to((be16)(key->ports >> 16)));
	const struct node_info *host = store_lookup_host(c->store, attached->host);
	if (config->stays_at_holder && !node_info_shares(host, &c->avoided->own))
		return false;
	return endpoint != nullptr && endpoint_lookup_dip(endpoint, &dip) != nullptr && host != nullptr &&
	       host->is_shared && !host->is_revoked && (history == nullptr || !vip_history_is_gone(history, &dip));
}

// Keeps the table under which such a server got its connections. Upgrades go one server at a time, so one will do.
static void await_agent(const struct mux_cache *c, struct cache_dry_run *t)
{
	const struct cache_entry *before = t->before;
	struct cache_entry *e = &t->entry;
	if (before->earlier_table != 0 && (c->store == nullptr || awaits_agent(c, &e->key, addr_of(before->addr)))) {
		memcpy(e->addr, before->addr, sizeof e->addr);
		e->awaited = before->awaited;
		e->earlier_table = before->earlier_table;
		return;
	}
	const uint32_t n = c->store != nullptr && before->table != 0 ? t->arena->items[before->table].table.n_pinnable : 0;
	for (uint32_t i = 0; i < n && e->earlier_table == 0; i++) {
		const struct cache_dip dip = cache_arena_get_dip(t->arena, before->table, i);
		if (!awaits_agent(c, &e->key, addr_of(dip.tunnel_dst)))
			continue;
		memcpy(e->addr, dip.tunnel_dst, sizeof e->addr);
		e->awaited = dip.ref;
		e->earlier_table = before->table;
	}
}

static enum punt_reason decide_endpoint(const struct mux_cache *c, struct cache_dry_run *t,
                                        const struct vip_entry *endpoint)
{
	const bool is_tcp = t->entry.key.protocol == IP_PROTO_TCP;
	if (vip_entry_has_nobody(endpoint) || (vip_entry_is_refusing(endpoint) && !is_tcp))
		return PUNT_NO_BACKEND;
	t->entry.may_open = !vip_entry_is_refusing(endpoint);
	t->entry.table = copy_table(t->arena, c->worker->tables, endpoint);
	t->entry.bucket_shift = (uint8_t)__builtin_ctz(endpoint->n_buckets);
	t->lacks_slots = t->entry.table == 0;
	if (is_tcp && t->before != nullptr)
		await_agent(c, t);
	if (t->entry.earlier_table != 0)
		t->cookie.traits = IS_AWAITING;
	return t->lacks_slots ? PUNT_CACHE_FULL : PUNT_NONE;
}

// A leased port, or a port of a whole VIP.
static enum punt_reason decide_single_dip(const struct mux_cache *c, struct cache_dry_run *t,
                                          const struct vip_entry *vip, const struct parsed *p)
{
	t->cookie.traits = addr_ref_is_none(vip->vm) ? IS_LEASED : IS_WHOLE;
	const struct addr_ref dip = t->cookie.traits == IS_WHOLE ? vip->vm : lessee_of(vip, p->dst_port);
	if (addr_ref_is_none(dip))
		return PUNT_NO_ENDPOINT;
	t->entry.may_open = true;
	t->entry.bucket_shift = t->cookie.traits == IS_WHOLE ? CACHE_TO_VM : 0;
	put_tunnel_dst(c->worker->tables, dip, t->entry.addr);
	return cache_addr_is_ip6(t->entry.addr) == p->is_ip6 ? PUNT_NONE : PUNT_OTHER_FAMILY;
}

// A range without an endpoint, of a VIP without a VM.
static enum punt_reason decide_leases(const struct mux_cache *c, struct cache_dry_run *t, const struct vip_entry *vip,
                                      const struct parsed *p)
{
	if (!port_copies_has_lease(vip, be16_to(p->dst_port)))
		return PUNT_NO_ENDPOINT;
	t->cookie.traits = IS_LEASED;
	t->entry.may_open = true;
	t->entry.bucket_shift = CACHE_BY_LEASE;
	t->entry.table = port_copies_put_leases(t->arena, c->worker->tables, vip, be16_to(p->dst_port));
	t->lacks_slots = t->entry.table == 0;
	return t->lacks_slots ? PUNT_CACHE_FULL : PUNT_NONE;
}

// A whole VIP's VM gets the pings, and also the fragments unless the VIP has endpoints. Other VIPs have a port map.
static enum punt_reason decide_address(const struct mux_cache *c, struct cache_dry_run *t, const struct vip_entry *vip,
                                       const struct parsed *p)
{
	if (!addr_ref_is_none(vip->vm)) {
		const bool is_for_vm = ip_protocol_is_icmp(p->protocol) || (vip->traits & VIP_HAS_ONLY_VM) != 0;
		return is_for_vm ? decide_single_dip(c, t, vip, p) : PUNT_FRAGMENT;
	}
	const uint8_t share = answer_hash(c->worker, p, (const uint8_t *)t->entry.key.dst) % TOKEN_SHARES;
	t->cookie.traits = vip->snat != nullptr ? HAS_PORT_MAP | IS_LEASED : HAS_PORT_MAP;
	t->entry.bucket_shift = CACHE_BY_PORT_MAP;
	t->entry.table = port_copies_put_map(t->arena, c->worker->tables, vip, p->protocol, share);
	t->lacks_slots = t->entry.table == 0;
	return t->lacks_slots ? PUNT_CACHE_FULL : PUNT_NONE;
}

static enum punt_reason decide_destination(const struct mux_cache *c, struct cache_dry_run *t,
                                           const struct vip_entry *vip, const struct parsed *p)
{
	if (cache_key_is_address(&t->entry.key))
		return decide_address(c, t, vip, p);
	const struct vip_entry *endpoint = vip_lookup(c->worker->tables, p->dst, p->dst_port, p->protocol);
	if (endpoint != nullptr)
		return decide_endpoint(c, t, endpoint);
	if (cache_key_is_range(&t->entry.key) && addr_ref_is_none(vip->vm))
		return decide_leases(c, t, vip, p);
	return decide_single_dip(c, t, vip, p);
}

// Do all ports of the range that begins at this packet's belong to one endpoint, or all to none?
// The first range never does, since port 0 is Fastpath's.
static bool is_range_uniform(const struct mux_tables *t, const struct vip_entry *vip, const struct parsed *p)
{
	const uint16_t first = be16_to(p->dst_port);
	const uint16_t last = (uint16_t)(first + CACHE_RANGE_PORTS - 1);
	if (p->dst_port == 0)
		return false;
	const struct vip_entry *endpoint = vip_lookup(t, p->dst, be16_from(first), p->protocol);
	for (uint32_t i = 0; i < t->endpoints[vip->slot].n; i++) {
		const struct endpoint_table *other = t->endpoints[vip->slot].items[i];
		if (other->protocol == p->protocol && other->port > first && other->port <= last)
			return false;
	}
	return vip_lookup(t, p->dst, be16_from(last), p->protocol) == endpoint;
}

// Copies the access list and the limits. False: there is no room.
static bool put_policy(const struct mux_cache *c, struct cache_dry_run *t, const struct parsed *p)
{
	const struct parsed of_address = { .dst = p->dst };
	const bool is_address = cache_key_is_address(&t->entry.key);
	const struct access_list *list = gate_find_list(c->worker->tables, is_address ? &of_address : p);
	const bool is_endpoint = (t->cookie.traits & (IS_LEASED | IS_WHOLE | HAS_PORT_MAP)) == 0;
	const bool is_service = is_endpoint || (t->cookie.traits == IS_WHOLE && p->protocol == IP_PROTO_TCP);
	if (list != nullptr && (t->entry.list = cache_arena_put_list(t->arena, list)) == 0)
		return false;
	return kernel_gate_put_limits(&c->gate, c->worker->tables, t->cookie.flow, is_service, t);
}

// ---- What the cache asks ----

static enum punt_reason decide(void *user, struct cache_dry_run *t)
{
	const struct mux_cache *c = user;
	const struct mux_settings *settings = &c->worker->settings;
	const struct mux_tables *tables = c->worker->tables;
	struct cache_entry *e = &t->entry;
	if (tables == nullptr)
		return PUNT_RESTART;
	const struct parsed p = packet_of(tables, &e->key);
	const struct vip_entry *vip = vip_lookup(tables, p.dst, 0, 0);
	if (vip == nullptr || tables->endpoints[vip->slot].is_direct) // an entry would take its packets from an agent here
		return PUNT_NO_ENDPOINT;
	if (p.is_ip6 ? !settings->has_address6 : settings->address == 0)
		return PUNT_OTHER_FAMILY;
	if (cache_key_is_range(&e->key) && !is_range_uniform(tables, vip, &p))
		return PUNT_NO_ENTRY;
	e->ports = e->key.ports;
	e->mtu = (uint16_t)(settings->mtu - (p.is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES));
	t->wants_counters = true;
	t->cookie.flow = vip->slot;
	t->cookie.vip = vip->prefix_bits != 0 ? vip->slot + 1u : 0;
	const enum punt_reason refusal = decide_destination(c, t, vip, &p);
	if (refusal != PUNT_NONE)
		return refusal;
	t->lacks_slots = !put_policy(c, t, &p);
	return t->lacks_slots ? PUNT_CACHE_FULL : PUNT_NONE;
}

static void count_dropped(struct mux_cache *c, uint64_t n_denied, uint64_t n_limited, uint64_t n_bytes)
{
	const uint64_t n_packets = n_denied + n_limited;
	struct mux_counters *counters = &c->worker->counters;
	counters->cache_denied += n_denied;
	counters->cache_limited += n_limited;
	counters->rx_packets += n_packets;
	counters->rx_bytes += n_bytes + n_packets * ETH_BYTES;
	c->kernel_samples.n_packets += n_packets;
}

// The worker drops these packets behind its gate, so they count as the VIP's demand, and not among its refused ones.
static void count_by_port_map(struct mux_cache *c, const struct cache_traffic *t)
{
	struct mux_counters *counters = &c->worker->counters;
	const struct cache_counts *n = &t->counts;
	const enum drop_reason usual =
		ip_protocol_is_icmp((uint8_t)t->key->protocol) ? DROP_RATE_LIMITED : DROP_NO_ENDPOINT;
	counters->drops[usual] += n->denied - n->unleased - n->later_fragments;
	counters->drops[DROP_SNAT_NO_LEASE] += n->unleased;
	counters->drops[DROP_FRAGMENT] += n->later_fragments;
	counters->cache_refused += n->denied;
	counters->rx_packets += n->denied;
	counters->rx_bytes += n->bytes + (uint64_t)n->denied * ETH_BYTES;
	c->kernel_samples.n_packets += n->denied;
	if (n->denied_bytes != 0)
		c->worker->vips->refused[t->cookie.flow].bytes += n->denied_bytes;
	count_dropped(c, 0, t->n_offered - n->denied, n->denied_bytes);
	kernel_gate_count(&c->gate, c->worker, t, n->denied);
}

// Counts what the filters have forwarded by an entry, without the outer headers.
static void count_forwarded(struct mux_cache *c, const struct cache_traffic *t)
{
	struct mux_counters *counters = &c->worker->counters;
	const struct cache_counts *n = &t->counts;
	const uint16_t traits = t->cookie.traits;
	const uint64_t packets = n->packets;
	const uint64_t in_bytes = n->bytes + packets * ETH_BYTES;
	struct vip_traffic *vips = (traits & IS_LEASED) != 0 ? c->worker->vips->snat : c->worker->vips->endpoints;
	vips[t->cookie.flow].packets += packets;
	vips[t->cookie.flow].bytes += n->bytes;
	if (n->denied + n->denied_bytes != 0) {
		c->worker->vips->refused[t->cookie.flow].denied += n->denied;
		c->worker->vips->refused[t->cookie.flow].bytes += n->denied_bytes;
	}
	counters->drops[DROP_ACCESS_DENIED] += n->denied;
	counters->cached_packets += packets;
	counters->rx_packets += packets;
	counters->rx_bytes += in_bytes;
	counters->forwarded_packets += packets;
	counters->forwarded_bytes += in_bytes;
	counters->tx_packets += packets;
	counters->tx_bytes += in_bytes;
	counters->snat_packets += (traits & IS_LEASED) != 0 ? packets : 0;
	counters->snat_bytes += (traits & IS_LEASED) != 0 ? n->bytes : 0;
	counters->whole_packets += (traits & IS_WHOLE) != 0 ? packets : 0;
	counters->history_packets += n->with_history;
	counters->pin_hits += n->pinned;
	c->kernel_samples.n_packets += packets;
	count_dropped(c, n->denied, t->n_offered - packets - n->denied, n->denied_bytes);
	kernel_gate_count(&c->gate, c->worker, t, n->packets);
}

static void count(void *user, const struct cache_traffic *t)
{
	struct mux_cache *c = user;
	if ((t->cookie.traits & HAS_PORT_MAP) != 0)
		count_by_port_map(c, t);
	else
		count_forwarded(c, t);
	if (c->punts != nullptr)
		c->punts->vips[t->cookie.flow].packets[PUNT_NONE] += t->n_offered;
}

// Adds the counts that the filters keep for each CPU, since any packet of an entry may go with or without a tunnel.
static void count_outer_headers(struct mux_cache *c)
{
	struct mux_counters *counters = &c->worker->counters;
	uint64_t n_by_mac = 0;
	uint64_t outer_bytes = 0;
	for (const volatile struct cache_cpu *cpu = c->gate.cpus; cpu < c->gate.cpus + c->gate.n_cpus; cpu++) {
		n_by_mac += cpu->n_by_mac;
		outer_bytes += cpu->outer_bytes;
	}
	counters->mac_forwarded_packets = n_by_mac;
	counters->forwarded_bytes += outer_bytes - c->outer_bytes;
	counters->tx_bytes += outer_bytes - c->outer_bytes;
	c->outer_bytes = outer_bytes;
}

static uint32_t hash_for_source(const uint64_t key[CACHE_KEY_WORDS], bool is_ip6, bool has_ports)
{
	uint8_t header[IP6_BYTES];
	memcpy(header + offsetof(struct ip6_header, src), key, 2 * IP6_ADDR_BYTES);
	const uint32_t hash =
		is_ip6 ? encap_sources_hash6(header) : encap_sources_hash_addrs4((be32)(key[1] >> 32), (be32)(key[3] >> 32));
	return has_ports ? encap_sources_hash_ports(hash, (uint32_t)key[4]) : hash;
}

// A CRC is linear, so its values for single bits say everything.
static void describe_sources(const struct encap_sources *s, bool is_ip6, struct cache_sources *ret_sources)
{
	const struct ip_addr first = is_ip6 ? s->ip6 : ip_addr_from_v4(s->ip4[0].addr);
	*ret_sources = (struct cache_sources){ .ttl = s->ttl };
	memcpy(ret_sources->first, first.bytes, sizeof first.bytes);
	for (uint32_t i = 0; i < 64 * CACHE_KEY_WORDS; i++) {
		uint64_t key[CACHE_KEY_WORDS] = {};
		key[i / 64] = 1ull << i % 64;
		for (int has_ports = 0; has_ports < 2; has_ports++) {
			const uint32_t hash = hash_for_source(key, is_ip6, has_ports);
			for (uint32_t bit = 0; bit < CACHE_SOURCE_BITS; bit++)
				ret_sources->masks[has_ports][bit][i / 64] |= (hash >> bit & 1) != 0 ? key[i / 64] : 0;
		}
	}
}

static void prepare(void *user, struct cache_control *control, struct punt_list punt_lists[2])
{
	const struct mux_worker *w = ((const struct mux_cache *)user)->worker;
	control->sources[0].n = w->spreads_sources ? w->settings.encap_sources.n4 : 0;
	control->sources[1].n = w->spreads_sources ? w->settings.encap_sources.n6 : 0;
	if (w->tables == nullptr)
		return;
	control->hash_seed = w->tables->hash.seed;
	control->hash_of_identifier = w->tables->hash.of_identifier;
}

// ---- The worker's calls ----

struct mux_cache *mux_cache_create(const struct cache_memory *memory, struct mux_worker *w, struct samples *samples,
                                   struct gate *gate, struct gate_clock clock)
{
	struct mux_cache *c = memory_copy(&(struct mux_cache){ .worker = w, .samples = samples }, sizeof *c);
	const struct cache_program program = { decide, count, prepare, c };
	if (c == nullptr)
		return nullptr;
	c->flows = flow_cache_create(memory, &program);
	if (c->flows == nullptr ||
	    !kernel_samples_init(&c->kernel_samples, memory->cpus, memory->n_cpus, memory->head->seed)) {
		mux_cache_destroy(c);
		return nullptr;
	}
	kernel_gate_init(&c->gate, gate, memory, clock);
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++)
		describe_sources(&w->settings.encap_sources, is_ip6, &memory->control->sources[is_ip6]);
	return c;
}

void mux_cache_destroy(struct mux_cache *c)
{
	if (c == nullptr)
		return;
	flow_cache_destroy(c->flows);
	kernel_samples_fini(&c->kernel_samples);
	memory_free(c);
}

struct flow_cache *mux_cache_flows(const struct mux_cache *c)
{
	return c->flows;
}

void mux_cache_count_punts(struct mux_cache *c, struct mux_punts *punts)
{
	c->punts = punts;
}

static struct cache_key key_of_destination(const struct capture_ends *packet)
{
	struct cache_key key = { .ports = (uint32_t)packet->dst_port << 16,
		                     .protocol = packet->protocol,
		                     .action = CACHE_WRAP };
	memcpy(key.dst, packet->dst, sizeof key.dst);
	return key;
}

static bool is_port_closed(const struct mux_tables *t, const struct vip_entry *vip, const struct parsed *p)
{
	if (!addr_ref_is_none(vip->vm) || !addr_ref_is_none(lessee_of(vip, p->dst_port)))
		return false;
	return vip_lookup(t, p->dst, p->dst_port, p->protocol) == nullptr;
}

// Lets a ping, a fragment or a packet to a closed port count towards its address entry. Returns its punt reason.
static enum punt_reason note_stray(struct mux_cache *c, const struct vip_entry *vip, const struct parsed *p,
                                   const struct cache_key *key, enum punt_reason reason)
{
	const bool has_ports = p->protocol == IP_PROTO_TCP || p->protocol == IP_PROTO_UDP;
	const bool is_closed = has_ports && reason != PUNT_FRAGMENT && is_port_closed(c->worker->tables, vip, p);
	const bool is_fragment = p->protocol == IP_PROTO_UDP && reason == PUNT_FRAGMENT;
	if (is_closed || is_fragment || p->protocol == (p->is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP))
		flow_cache_on_stray(c->flows, key);
	if (is_closed && reason == PUNT_NO_ENTRY &&
	    flow_cache_find(c->flows, key) != nullptr) // an unleased part of a range
		return PUNT_NO_ENDPOINT;
	return reason;
}

static bool is_control(const struct mux_worker *w, const struct punt *p, const uint8_t *frame, uint32_t n_bytes)
{
	const struct mux_settings *s = &w->settings;
	const uint8_t *dst = p->headers.ends[0].dst;
	if (memcmp(dst, ip_addr_from_v4(s->address).bytes, IP6_ADDR_BYTES) == 0)
		return true;
	if (s->has_address6 && memcmp(dst, s->address6, IP6_ADDR_BYTES) == 0)
		return true;
	return p->reason == PUNT_PROTOCOL && vip_ping_is_ours(w->tables, frame, n_bytes);
}

void mux_cache_on_frame(struct mux_cache *c, uint8_t *frame, uint32_t n_bytes)
{
	const struct mux_tables *tables = c->worker->tables;
	const struct punt p = flow_cache_on_frame(c->flows, frame, n_bytes, CACHE_WRAP);
	enum punt_reason reason = flow_cache_refine_by_port(c->flows, p.reason, &p.key, cache_port_key(&p.key));
	if (reason != PUNT_NEIGHBOR && is_control(c->worker, &p, frame, n_bytes))
		reason = PUNT_CONTROL;
	if (!punt_is_overhead(reason) && tables != nullptr) {
		const struct cache_key key = key_of_destination(&p.headers.ends[0]);
		const struct parsed packet = packet_of(tables, &key);
		const struct vip_entry *vip = vip_lookup(tables, packet.dst, 0, 0);
		if (vip != nullptr) {
			reason = note_stray(c, vip, &packet, &key, reason);
			c->punts->vips[vip->slot].packets[reason]++;
		}
	}
	c->punts->total.packets[reason]++;
}

bool mux_cache_has(const struct mux_cache *c, const struct explain_query *q)
{
	struct cache_key key = { .ports = be16_from(q->src_port) | (uint32_t)be16_from(q->dst_port) << 16,
		                     .protocol = q->protocol,
		                     .action = CACHE_WRAP };
	memcpy(key.src, q->src.bytes, sizeof key.src);
	memcpy(key.dst, q->dst.bytes, sizeof key.dst);
	const struct cache_key of_port = cache_port_key(&key);
	return flow_cache_find(c->flows, &of_port) != nullptr &&
	       !punt_list_has_source(flow_cache_control_block(c->flows), &key);
}

uint32_t mux_cache_admit(struct mux_cache *c, uint32_t n_packets)
{
	return kernel_gate_admit(&c->gate, n_packets);
}

void mux_cache_end_window(struct mux_cache *c, struct mono_time now)
{
	if (gate_is_policing(c->gate.gate) && c->gate.gate->seen.has_backlog) // the worker is dropping packets anyway
		flow_cache_give_up_order(c->flows);
	const struct vip_traffic over = kernel_gate_end_window(&c->gate, c->flows, now);
	c->worker->counters.drops[DROP_OVER_MAX_PPS] += over.packets;
	count_dropped(c, 0, over.packets, over.bytes);
}

// Lists the gateways among which neighbor_table_select chooses. It writes only changes, since all CPUs read the list.
static void publish_gateways(const struct neighbor_table *t, struct cache_gateways *g)
{
	uint64_t n = 0;
	for (const struct neighbor *e = t->entries; e < t->entries + t->n; e++) {
		if (!e->has_mac || (e->is_avoided && t->n > 1))
			continue;
		if (g->macs[n] != mac48(e->mac.bytes))
			__atomic_store_n(&g->macs[n], mac48(e->mac.bytes), __ATOMIC_RELAXED);
		n++;
	}
	if (g->n != n)
		__atomic_store_n(&g->n, n, __ATOMIC_RELEASE);
}

void mux_cache_set_max_pps(struct mux_cache *c, uint64_t max_pps)
{
	const bool had_limit = c->gate.gate->overload.max_pps != 0;
	kernel_gate_set_max_pps(&c->gate, max_pps);
	if (had_limit != (max_pps != 0)) // only entries with limits meet max_pps
		flow_cache_review(c->flows);
}

void mux_cache_update(struct mux_cache *c)
{
	struct cache_control *control = flow_cache_control_block(c->flows);
	publish_gateways(&c->worker->neighbors, &control->gateways[0]);
	publish_gateways(&c->worker->neighbors6, &control->gateways[1]);
	if (control->has_pins != (c->worker->pins != nullptr && c->worker->pins->n_pins > 0))
		control->has_pins = !control->has_pins;
	if (flow_cache_sweep(c->flows)) {
		kernel_samples_collect(&c->kernel_samples, c->samples);
		count_outer_headers(c);
	}
	c->worker->counters.cache_entries = flow_cache_totals(c->flows)->n_open;
	c->worker->counters.cache_full = flow_cache_totals(c->flows)->n_without_room;
}

// An entry depends on its VIP, on leases, on the vias of its DIPs, and on the server that it awaits.
void mux_cache_on_update(struct mux_cache *c, const struct tables_update *u)
{
	const bool has_vias = c->worker->tables != nullptr && c->worker->tables->vias.n > 0;
	const bool may_change_vias = u->change->dips.n > 0 && (has_vias || c->had_vias);
	c->had_vias = has_vias;
	c->store = u->store;
	c->avoided = u->avoided;
	if (u->change->is_all || u->replaces_leases || may_change_vias)
		flow_cache_review(c->flows);
	else
		flow_cache_review_vips(c->flows, IS_LEASED | IS_AWAITING, u->change->vips, u->change->n_vips);
	c->store = nullptr;
	c->avoided = nullptr;
}

void mux_cache_on_change(struct mux_cache *c, const struct store *store, const struct avoided *avoided)
{
	const struct tables_change all = { .is_all = true };
	mux_cache_on_update(c, &(struct tables_update){ .store = store, .change = &all, .avoided = avoided });
}

void mux_cache_on_leases(struct mux_cache *c)
{
	flow_cache_review_some(c->flows, IS_LEASED);
}
