#include "hostagent/core/path/local/vrrp.h"

enum { IP_PROTO_AH = 51, IP_PROTO_VRRP = 112 };

static struct ip_addr read_addr(const uint8_t *bytes, bool is_ip6)
{
	struct ip_addr addr = ip_addr_from_v4(load32(bytes));
	if (is_ip6)
		memcpy(addr.bytes, bytes, sizeof addr.bytes);
	return addr;
}

static bool is_to_group(const struct packet *p)
{
	static const uint8_t group4[] = { 224, 0, 0, 18 };
	static const uint8_t group6[IP6_ADDR_BYTES] = { 0xff, 0x02, [15] = 0x12 };
	return p->ip.is_ip6 ? ip6_addr_equal(packet_dst(p), group6) : load32(packet_dst(p)) == load32(group4);
}

// Version 2 may use an Authentication Header (RFC 2338 section 5.3.6.3). Options could hide a source route.
static bool is_vrrp(const struct packet *p)
{
	const bool is_plain =
		p->status == DROP_NONE && p->ip.l4_off - p->ip.l3_off == (p->ip.is_ip6 ? IP6_BYTES : IP4_BYTES);
	return is_plain && (p->ip.protocol == IP_PROTO_VRRP || (p->ip.protocol == IP_PROTO_AH && is_to_group(p)));
}

static uint32_t first_of_port(const struct share_list *list, uint16_t port)
{
	bool ignored;
	const struct share_key first = { .port = port };
	return sorted_find(&first, list->items, list->n, sizeof *list->items, share_key_compare, &ignored);
}

// The next peer that a VM's packet is for, from *cursor = 0; NULL after the last.
static const struct agent_share *next_peer(const struct agent *a, const struct packet *p, uint32_t *cursor)
{
	const struct share_list *peers = &a->config->shares.peers;
	const struct ip_addr dst = read_addr(packet_dst(p), p->ip.is_ip6);
	if (!is_to_group(p))
		return (*cursor)++ == 0 ? share_list_lookup(peers, p->port, &dst) : nullptr;
	for (uint32_t i = first_of_port(peers, p->port) + *cursor; i < peers->n && peers->items[i].key.port == p->port;
	     i++) {
		++*cursor;
		if (ip_addr_is_same_family(&peers->items[i].key.addr, &dst))
			return &peers->items[i];
	}
	return nullptr;
}

static bool has_own_source(const struct agent *a, const struct packet *p)
{
	static const uint8_t gateway[IP6_ADDR_BYTES] = AGENT_GATEWAY_IP6;
	if (p->ip.is_ip6 && ip6_is_link_local(packet_src(p)))
		return !ip6_addr_equal(packet_src(p), gateway);
	return agent_port_has_addr(a, p->port, packet_src(p), p->ip.is_ip6);
}

bool vrrp_is_for_peers(const struct agent *a, const struct packet *p)
{
	return is_vrrp(p) && has_own_source(a, p) && next_peer(a, p, &(uint32_t){ 0 }) != nullptr;
}

// No mux sends such a packet, because neither the group nor a DIP can be a VIP.
bool vrrp_is_relayed(const struct agent *a, const struct packet *p)
{
	if (!is_vrrp(p) || p->ip.is_ip6 != addr_ref_is_ip6(p->dip))
		return false;
	const size_t n_bytes = p->ip.is_ip6 ? IP6_ADDR_BYTES : sizeof(be32);
	return is_to_group(p) || memcmp(packet_dst(p), agent_addr_bytes(a, &p->dip), n_bytes) == 0;
}

static void deliver(struct agent *a, const struct packet *p, struct decision *d)
{
	const struct ip_addr sender = read_addr(p->frame + packet_end(p), true);
	if (share_list_lookup(&a->config->shares.peers, p->port, &sender) == nullptr) {
		decide_drop(d, DROP_ENCAP_SOURCE);
		return;
	}
	decide_to_vm(d, p->port, REWRITE_NONE, COUNT_NOTHING);
	counter_add(&a->counters.vrrp_received, 1);
	const struct agent_shares *shares = &a->config->shares;
	for (uint32_t i = first_of_port(&shares->addresses, p->port);
	     i < shares->addresses.n && shares->addresses.items[i].key.port == p->port; i++)
		__atomic_store_n(&shares->states[i].signs.peer_us, a->now.us, __ATOMIC_RELAXED);
}

void vrrp_take(struct agent *a, struct agent_packet *io, struct decision *d)
{
	const struct packet *p = &io->in;
	if (p->origin != FROM_VM)
		deliver(a, p, d);
	else if (p->ip.l3_bytes > VRRP_PACKET_BYTES_MAX)
		decide_drop(d, DROP_TOO_BIG);
	else if (!token_bucket_has(&a->vrrp_limit[p->port], a->now))
		decide_drop(d, DROP_VRRP_LIMITED);
	else
		decide_as_is(d, AGENT_RELAY);
}

bool vrrp_next_copy(struct agent *a, const struct packet *p, uint32_t *cursor, uint8_t *room,
                    struct agent_packet *ret_io, struct decision *ret_d)
{
	const struct agent_share *peer = next_peer(a, p, cursor);
	if (peer == nullptr)
		return false;
	if (!token_bucket_take(&a->vrrp_limit[p->port], a->now)) {
		counter_add(&a->counters.drops[DROP_VRRP_LIMITED], 1);
		return false;
	}
	const bool is_ip6 = p->ip.is_ip6;
	const struct ip_addr *to = &peer->key.addr;
	const struct addr_ref ref = is_ip6 ? agent_lookup_handle(a, to->bytes) : addr_ref_of_ip4(ip_addr_to_v4(to));
	const uint16_t port = agent_config_lookup_dip(a->config, ref);
	uint8_t *packet = room + AGENT_HEADROOM + ETH_BYTES;
	memcpy(packet, p->frame + p->ip.l3_off, p->ip.l3_bytes);
	memcpy(packet + p->ip.l3_bytes, peer->sharer.bytes, sizeof peer->sharer.bytes);
	*ret_io = (struct agent_packet){ .in.ip.is_ip6 = is_ip6 };
	packet_reframe(ret_io, packet, p->ip.l3_bytes + (port == AGENT_NO_PORT ? (uint32_t)sizeof peer->sharer.bytes : 0));
	decision_begin(ret_d, packet_reset(ret_io, FROM_HOST));
	counter_add(&a->counters.vrrp_relayed, 1);
	if (port != AGENT_NO_PORT)
		return decide_to_vm(ret_d, port, REWRITE_NONE, COUNT_NOTHING);
	// A remote IPv6 peer has no handle. Output takes only the family from the tunnel destination, so the sender's
	// handle serves.
	decide_tunnel(ret_d, is_ip6 ? agent_lookup_handle(a, peer->sharer.bytes) : ref, to->bytes, 0);
	return true;
}
