#include "common/packet/link_pair.h"

#include <stddef.h>
#include <string.h>

#include "common/packet/martian.h"
#include "common/packet/vlan.h"

static_assert(sizeof(struct link_way) == sizeof(uint64_t), "a way is published as one word");

static struct mac stand_in(uint32_t link, bool is_ip6)
{
	return (struct mac){ { 0x02, 0xa1, 0x4c, 0x4b, is_ip6, (uint8_t)link } };
}

static void put_macs(uint8_t *frame, struct mac dst, struct mac src)
{
	memcpy(frame, &dst, MAC_BYTES);
	memcpy(frame + MAC_BYTES, &src, MAC_BYTES);
}

static bool is_mac(const uint8_t *bytes, const struct mac *mac)
{
	return memcmp(bytes, mac, MAC_BYTES) == 0;
}

static bool is_same_addr(const uint8_t *a, const uint8_t *b, bool is_ip6)
{
	return is_ip6 ? memcmp(a, b, IP6_ADDR_BYTES) == 0 : load32(a) == load32(b);
}

static bool is_address(const struct link_config *link, const uint8_t *addr, bool is_ip6)
{
	return link->subnets[is_ip6].bits != 0 && is_same_addr(addr, link->subnets[is_ip6].address, is_ip6);
}

// ---- Reading frames ----

struct preparsed {
	enum { PREPARSE_OTHER, PREPARSE_NEIGHBOR, PREPARSE_IP } kind;
	bool is_ip6;
	uint8_t ttl;
	const uint8_t *src;
	const uint8_t *dst;
};

static inline struct preparsed preparse_frame(const struct link_frame *f)
{
	const uint8_t *l3 = f->data + ETH_BYTES;
	const be16 type = f->len >= ETH_BYTES + IP4_BYTES ? frame_ether_type(f->data) : 0;
	if (type == be16_from(ETHER_IP4))
		return (struct preparsed){ .kind = PREPARSE_IP,
			                       .ttl = ((const struct ip4_header *)l3)->ttl,
			                       .src = l3 + offsetof(struct ip4_header, src),
			                       .dst = l3 + offsetof(struct ip4_header, dst) };
	if (type != be16_from(ETHER_IP6) || f->len <= ETH_BYTES + IP6_BYTES)
		return (struct preparsed){ .kind = type == be16_from(ETHER_ARP) ? PREPARSE_NEIGHBOR : PREPARSE_OTHER };
	const struct ip6_header *ip = (const struct ip6_header *)l3;
	const bool is_nd = ip->next_header == IP_PROTO_ICMP6 && ip->hop_limit == UINT8_MAX &&
	                   l3[IP6_BYTES] >= ICMP6_ROUTER_SOLICITATION && l3[IP6_BYTES] <= ICMP6_REDIRECT;
	return (struct preparsed){ .kind = is_nd ? PREPARSE_NEIGHBOR : PREPARSE_IP,
		                       .is_ip6 = true,
		                       .ttl = ip->hop_limit,
		                       .src = ip->src,
		                       .dst = ip->dst };
}

// An ARP packet, a Neighbor Solicitation, or an advertisement of a neighbor or a router.
struct neighbor_message {
	bool is_ip6;
	bool is_request;
	uint8_t sender[IP6_ADDR_BYTES];
	uint8_t target[IP6_ADDR_BYTES];
	struct arp_info arp;
	struct nd_info nd;
};

static bool read_message(const struct link_frame *f, bool is_ip6, struct neighbor_message *m)
{
	struct parsed ip;
	*m = (struct neighbor_message){ .is_ip6 = is_ip6 };
	if (!is_ip6) {
		if (arp_parse(f->data, f->len, &m->arp) != DROP_NONE)
			return false;
		m->is_request = m->arp.operation == ARP_REQUEST;
		store32(m->sender, m->arp.sender_ip);
		store32(m->target, m->arp.target_ip);
		return true;
	}
	if (parse_ip6(f->data, f->len, ETH_BYTES, &ip) != DROP_NONE || nd_parse(f->data, &ip, &m->nd) != DROP_NONE)
		return false;
	m->is_request = m->nd.type == ICMP6_NEIGHBOR_SOLICITATION;
	memcpy(m->sender, m->nd.src, IP6_ADDR_BYTES);
	memcpy(m->target, m->nd.target, IP6_ADDR_BYTES);
	return m->nd.type != ICMP6_ROUTER_SOLICITATION;
}

static void write_answer(struct link_frame *f, const struct neighbor_message *m, struct mac mac)
{
	const struct mac asker = ((const struct eth_header *)f->data)->src;
	if (m->is_ip6)
		nd_write_advertisement(f->data, &mac, &m->nd, &asker, ND_ROUTER, false);
	else
		arp_write_reply(f->data, &mac);
	f->len = m->is_ip6 ? ND_ADVERTISEMENT_BYTES : ARP_FRAME_BYTES;
}

// ---- The choice of links ----

void link_pair_init(struct link_pair *p, const struct link_config links[PAIR_LINKS])
{
	memset(p, 0, sizeof *p);
	for (uint32_t i = 0; i < PAIR_LINKS; i++) {
		const struct link_subnet *s = links[i].subnets;
		struct neighbor_table *r = p->routers[i];
		p->links[i] = links[i];
		neighbor_table_init(&r[0], &links[i].mac, load32(s[0].address));
		neighbor_table_init6(&r[1], &links[i].mac, s[1].address);
		if (links[i].is_unnumbered) {
			r[1].is_watched = neighbor_table_insert6(&r[1], links[i].router);
			p->unnumbered[i].finds_router = ip6_is_unspecified(links[i].router);
			p->unnumbered[i].mtu = links[i].mtu;
			continue;
		}
		r[0].is_watched = s[0].bits != 0 && neighbor_table_insert(&r[0], load32(s[0].gateway));
		r[1].is_watched = s[1].bits != 0 && neighbor_table_insert6(&r[1], s[1].gateway);
	}
}

static struct gateway_list list_routers(struct link_pair *p)
{
	struct gateway_list list = { .n = { PAIR_LINKS, PAIR_LINKS }, .are_links = true };
	for (uint32_t link = 0; link < PAIR_LINKS; link++)
		for (uint32_t family = 0; family < 2; family++)
			list.of[family][link] = p->routers[link][p->links[link].is_unnumbered ? 1 : family].entries;
	return list;
}

static void publish(struct link_pair *p, struct mono_time now)
{
	const struct gateway_list list = list_routers(p);
	gateway_set_evaluate(&p->gateways, &list, now);
	for (uint32_t family = 0; family < 2; family++) {
		const struct gateway_view view = gateway_set_view(&p->gateways, family);
		for (uint32_t link = 0; link < PAIR_LINKS; link++) {
			const struct link_way way = { .router = list.of[family][link]->mac,
				                          .answers = view.states[link] > GATEWAY_SILENT,
				                          .is_used = (view.used >> link & 1) != 0 };
			uint64_t word;
			memcpy(&word, &way, sizeof word);
			atomic_store_explicit(&p->ways[link][family], word, memory_order_relaxed);
		}
	}
}

bool link_pair_step(struct link_pair *p, struct mono_time now, struct link_frame *f)
{
	for (f->link = 0; f->link < PAIR_LINKS; f->link++) {
		for (uint32_t family = 0; family < 2; family++) {
			struct neighbor_table *router = &p->routers[f->link][family];
			if (router->is_ip6 && p->links[f->link].is_unnumbered)
				f->len = unnumbered_step(&p->unnumbered[f->link], router, now, f->data);
			else
				f->len = neighbor_table_step(router, now, f->data);
			if (f->len > 0)
				return true;
		}
	}
	publish(p, now);
	return false;
}

struct link_ways link_pair_ways(const struct link_pair *p)
{
	struct link_ways w;
	for (uint32_t link = 0; link < PAIR_LINKS; link++) {
		for (uint32_t family = 0; family < 2; family++) {
			const uint64_t word = atomic_load_explicit(&p->ways[link][family], memory_order_relaxed);
			memcpy(&w.of[link][family], &word, sizeof word);
		}
	}
	return w;
}

// ---- From the routers ----

// Only the first worker knows the router of an unnumbered link, and link_pair_on_received checks it.
static bool may_be_router(const struct link_config *link, const uint8_t *addr, bool is_ip6)
{
	if (link->is_unnumbered)
		return is_ip6 && ip6_is_link_local(addr);
	return is_same_addr(addr, link->subnets[is_ip6].gateway, is_ip6);
}

// Only the router may talk to a link's address. The walls do not know that address, so VMs could otherwise reach the node by it.
enum link_class link_pair_sort_received(const struct link_pair *p, const struct link_frame *f)
{
	const struct link_config *link = &p->links[f->link];
	const struct preparsed g = preparse_frame(f);
	if (f->len >= ETH_BYTES && is_mac(f->data + MAC_BYTES, &link->mac))
		return LINK_ECHO;
	if (g.kind == PREPARSE_NEIGHBOR)
		return LINK_ADJACENT;
	if (g.kind == PREPARSE_OTHER || !is_mac(f->data, &link->mac))
		return LINK_TRAFFIC; // the core drops and counts it
	if (is_address(link, g.dst, g.is_ip6) && may_be_router(link, g.src, g.is_ip6))
		return g.ttl == UINT8_MAX ? LINK_ADJACENT : LINK_REMOTE;
	put_macs(f->data, p->links[0].mac, stand_in(f->link, g.is_ip6));
	return LINK_TRAFFIC;
}

// BIRD names the tap's link-local address as a second next hop (RFC 2545 section 3), and some routers prefer it.
static bool is_tap_link_local(const struct link_pair *p, const uint8_t *addr)
{
	uint8_t own[IP6_ADDR_BYTES];
	nd_link_local(&p->links[0].mac, own);
	return is_same_addr(addr, own, true);
}

static enum link_target on_router_message(struct link_pair *p, struct link_frame *f, bool is_ip6, struct mono_time now)
{
	struct neighbor_table *t = &p->routers[f->link][is_ip6];
	struct neighbor_message m;
	if (!read_message(f, is_ip6, &m))
		return LINK_TO_NOBODY;
	if (m.nd.type == ICMP6_ROUTER_ADVERTISEMENT) {
		unnumbered_on_router(&p->unnumbered[f->link], t, m.sender);
		return LINK_TO_NOBODY;
	}
	// A request does not show that the router hears the node, so it counts only if it brings a new MAC.
	const bool counts = !m.is_request || !is_mac(f->data + MAC_BYTES, &t->entries[0].mac);
	if (counts && is_ip6)
		neighbor_table_on_nd(t, &m.nd, now);
	else if (counts)
		neighbor_table_on_arp(t, &m.arp, now);
	publish(p, now);
	if (!m.is_request || !(is_address(&p->links[f->link], m.target, is_ip6) || is_tap_link_local(p, m.target)))
		return LINK_TO_NOBODY;
	write_answer(f, &m, p->links[f->link].mac);
	return LINK_TO_WIRE;
}

// Gives a packet of the router the source that the inside expects. False: somebody else has sent it.
static bool accept_unnumbered(struct link_pair *p, struct link_frame *f, const uint8_t *src, bool is_bfd)
{
	struct neighbor_table *router = &p->routers[f->link][1];
	if (is_bfd) // after a restart, this may come seconds before the next advertisement
		unnumbered_on_router(&p->unnumbered[f->link], router, src);
	if (!is_same_addr(src, router->entries[0].ip6, true))
		return false;
	return unnumbered_translate(f->data, f->len, UNNUMBERED_SOURCE, p->links[f->link].subnets[1].gateway);
}

enum link_target link_pair_on_received(struct link_pair *p, struct link_frame *f, struct mono_time now)
{
	const struct preparsed g = preparse_frame(f);
	if (g.kind == PREPARSE_NEIGHBOR)
		return on_router_message(p, f, g.is_ip6, now);
	if (g.kind != PREPARSE_IP)
		return LINK_TO_NOBODY;
	const struct bfd_packet *bfd = bfd_parse(f->data, f->len).packet;
	if (p->links[f->link].is_unnumbered && !accept_unnumbered(p, f, g.src, bfd != nullptr))
		return LINK_TO_NOBODY;
	if (bfd != nullptr) {
		struct neighbor *router = p->routers[f->link][g.is_ip6].entries;
		gateway_on_bfd_received(&p->gateways.histories[g.is_ip6][f->link], router, f->data, bfd, now);
		publish(p, now);
	}
	put_macs(f->data, p->links[0].mac, stand_in(f->link, g.is_ip6));
	return LINK_TO_TAP;
}

// ---- From the inside ----

static bool is_neighbor(const struct link_config *link, const uint8_t *addr, bool is_ip6)
{
	const struct link_subnet *s = &link->subnets[is_ip6];
	const uint32_t n = s->bits / 8u;
	const uint32_t n_bits = s->bits % 8u;
	if (link->is_unnumbered)
		return is_same_addr(addr, s->gateway, is_ip6);
	return s->bits != 0 && !is_address(link, addr, is_ip6) && memcmp(addr, s->address, n) == 0 &&
	       (n_bits == 0 || (addr[n] ^ s->address[n]) >> (8 - n_bits) == 0);
}

// Both gateways answer while one link works, so that the inside notices only the loss of both.
static enum link_target on_inside_message(const struct link_pair *p, struct link_frame *f, bool is_ip6)
{
	const struct link_ways w = link_pair_ways(p);
	struct neighbor_message m;
	if (!read_message(f, is_ip6, &m) || !m.is_request || ip6_is_unspecified(m.sender) ||
	    is_same_addr(m.sender, m.target, true))
		return LINK_TO_NOBODY;
	if (!w.of[0][is_ip6].answers && !w.of[1][is_ip6].answers)
		return LINK_TO_NOBODY;
	for (uint32_t i = 0; i < PAIR_LINKS; i++) {
		if (!is_neighbor(&p->links[i], m.target, is_ip6))
			continue;
		write_answer(f, &m, stand_in(i, is_ip6));
		return is_address(&p->links[i], m.sender, is_ip6) ? LINK_TO_TAP : LINK_TO_CORE;
	}
	return LINK_TO_NOBODY;
}

// Unnumbered links share the tap's link-local address, so there the destination decides.
static bool is_bound_to(const struct link_config *link, const struct preparsed *g)
{
	if (link->is_unnumbered && !is_neighbor(link, g->dst, g->is_ip6))
		return false;
	return is_address(link, g->src, g->is_ip6);
}

enum link_target link_pair_on_sending(struct link_pair *p, struct link_frame *f)
{
	const struct preparsed g = preparse_frame(f);
	if (g.kind == PREPARSE_NEIGHBOR)
		return on_inside_message(p, f, g.is_ip6);
	if (f->len < ETH_BYTES + IP4_BYTES || (f->data[0] & 1) != 0) // groups end at the inside
		return LINK_TO_NOBODY;
	for (f->link = 0; g.kind == PREPARSE_IP && f->link < PAIR_LINKS; f->link++) {
		if (!is_bound_to(&p->links[f->link], &g))
			continue;
		const struct bfd_packet *bfd = bfd_parse(f->data, f->len).packet;
		if (bfd != nullptr)
			gateway_on_bfd_sent(&p->gateways.histories[g.is_ip6][f->link], bfd);
		const struct neighbor *router = p->routers[f->link][g.is_ip6].entries;
		if (!router->has_mac) // which includes the IPv4 gateway of an unnumbered link
			return LINK_TO_NOBODY;
		if (p->links[f->link].is_unnumbered &&
		    !unnumbered_translate(f->data, f->len, UNNUMBERED_DESTINATION, router->ip6))
			return LINK_TO_NOBODY;
		put_macs(f->data, router->mac, p->links[f->link].mac);
		return LINK_TO_WIRE;
	}
	return LINK_TO_EITHER;
}

// A frame that a port has refused keeps its VLAN tag.
static bool carries_ip6(const uint8_t *frame)
{
	const bool is_tagged = frame_ether_type(frame) == be16_from(ETHER_VLAN);
	return frame_ether_type(is_tagged ? frame + VLAN_TAG_BYTES : frame) == be16_from(ETHER_IP6);
}

int link_ways_choose(const struct link_ways *w, const struct link_pair *p, uint8_t *frame, uint32_t refusing)
{
	const bool is_ip6 = carries_ip6(frame);
	uint32_t link = frame[MAC_BYTES - 1] & 1u;
	if ((refusing >> link & 1) != 0 || !w->of[link][is_ip6].is_used)
		link ^= 1;
	const struct link_way *way = &w->of[link][is_ip6];
	if ((refusing >> link & 1) != 0 || !way->is_used)
		return -1;
	put_macs(frame, way->router, p->links[link].mac);
	return (int)link;
}

void link_pair_take_back(const struct link_pair *p, uint8_t *frame, uint32_t link)
{
	put_macs(frame, stand_in(link, carries_ip6(frame)), p->links[0].mac);
}
