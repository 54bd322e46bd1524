#include "hostagent/core/path/ingress/steering.h"

#include "common/packet/sctp.h"
#include "hostagent/core/path/packet/addresses.h"

// The first IP header of a frame.
struct preparsed {
	const uint8_t *src;
	const uint8_t *dst;
	const uint8_t *l4; // at least four bytes; NULL: a fragment, or too short
	uint8_t protocol;
	bool is_ip6;
};

static struct addr_ref ref_of(const struct agent *a, const uint8_t *addr, bool is_ip6)
{
	return is_ip6 ? agent_lookup_handle(a, addr) : arp_addr_ref(load32(addr));
}

static uint32_t shard_of_outside(const struct agent_config *c, const struct preparsed *g)
{
	const bool has_ports = g->protocol == IP_PROTO_TCP || g->protocol == IP_PROTO_UDP || g->protocol == IP_PROTO_SCTP;
	return has_ports && g->l4 != nullptr ? c->shard_of_block[g->is_ip6][be16_to(load16(g->l4 + 2)) / AGENT_BLOCK_UNIT]
	                                     : HOST_SHARD;
}

// What another host forwards for a VM that has moved has the DIP as its outer source (resolve/moves.h).
static uint32_t shard_of_host(const struct agent *a, const struct preparsed *g)
{
	if (!moves_any(a) || !ip_protocol_is_tunnel(g->protocol))
		return HOST_SHARD;
	const struct agent_move *m = agent_config_lookup_move(a->config, ref_of(a, g->src, g->is_ip6));
	return m != nullptr ? m->shard : HOST_SHARD;
}

static HOT_PATH uint32_t shard_of_packet(const struct agent *a, const struct preparsed *g)
{
	const struct agent_config *c = a->config;
	const struct addr_ref dst = ref_of(a, g->dst, g->is_ip6);
	const uint16_t port = agent_config_lookup_dip(c, dst);
	if (__builtin_expect(port != AGENT_NO_PORT && port != c->machine_port, 1))
		return c->shard_of_port[port];
	if (memcmp(g->dst, agent_own_addr(a, g->is_ip6), g->is_ip6 ? IP6_ADDR_BYTES : sizeof(be32)) == 0)
		return shard_of_host(a, g);
	const struct agent_whole *w = whole_of_vip(a, g->dst, g->is_ip6);
	if (w != nullptr && w->port != AGENT_NO_PORT)
		return c->shard_of_port[w->port];
	return agent_is_outside(a, dst) ? shard_of_outside(c, g) : agent_config_shard_of(c, dst);
}

static uint32_t shard_of_ip4(const struct agent *a, const uint8_t *packet, uint32_t len)
{
	const struct ip4_header *ip = (const struct ip4_header *)packet;
	const uint32_t l4_off = (ip->version_ihl & 15u) * 4;
	const bool is_whole = (ip->fragment & be16_from(IP4_MORE_FRAGMENTS | IP4_OFFSET_MASK)) == 0;
	const struct preparsed g = { .src = packet + offsetof(struct ip4_header, src),
		                         .dst = packet + offsetof(struct ip4_header, dst),
		                         .l4 = is_whole && len >= l4_off + 4 ? packet + l4_off : nullptr,
		                         .protocol = ip->protocol };
	return shard_of_packet(a, &g);
}

static uint32_t shard_of_ip6(const struct agent *a, const uint8_t *packet, uint32_t len)
{
	const struct ip6_header *ip = (const struct ip6_header *)packet;
	const struct preparsed g = { .src = ip->src,
		                         .dst = ip->dst,
		                         .l4 = len >= IP6_BYTES + 4 ? packet + IP6_BYTES : nullptr,
		                         .protocol = ip->next_header,
		                         .is_ip6 = true };
	const bool is_of_neighbor = g.protocol == IP_PROTO_ICMP6 && g.l4 != nullptr &&
	                            (g.l4[0] == ICMP6_NEIGHBOR_SOLICITATION || g.l4[0] == ICMP6_NEIGHBOR_ADVERTISEMENT);
	return is_of_neighbor ? HOST_SHARD : shard_of_packet(a, &g);
}

uint32_t steering_find_shard(const struct agent *a, const uint8_t *frame, uint32_t len)
{
	if (a->config == nullptr || len < ETH_BYTES + IP4_BYTES)
		return HOST_SHARD;
	if (frame_ether_type(frame) == be16_from(ETHER_IP4))
		return shard_of_ip4(a, frame + ETH_BYTES, len - ETH_BYTES);
	if (frame_ether_type(frame) == be16_from(ETHER_IP6) && len >= ETH_BYTES + IP6_BYTES)
		return shard_of_ip6(a, frame + ETH_BYTES, len - ETH_BYTES);
	return HOST_SHARD;
}
