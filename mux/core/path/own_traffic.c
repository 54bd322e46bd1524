#include "mux/core/path/own_traffic.h"

#include "common/packet/arp.h"
#include "common/packet/nd.h"
#include "common/packet/signed/path_probe.h"
#include "mux/core/path/host_probe.h"
#include "mux/core/path/pin_intake.h"
#include "mux/core/path/verdict.h"
#include "mux/core/path/vip_ping.h"
#include "mux/core/segment/hello.h"
#include "mux/core/segment/segment_ring.h"

enum { BGP_PORT = 179, BFD_ONE_HOP_PORT = 3784, BFD_MANY_HOPS_PORT = 4784 };

static bool is_within_limit(struct mux_worker *w, enum own_class class, const struct ip_addr *source)
{
	return token_shares_take(&w->own_limits[class], hash_bytes(source, sizeof *source, w->mac48), w->now);
}

static void pass_as(struct mux_worker *w, struct mux_frame *f, enum own_class class, const struct ip_addr *source)
{
	if (!is_within_limit(w, class, source)) {
		mux_drop(w, f, DROP_OWN_LIMITED);
		return;
	}
	if (class == OWN_LINK && w->segment_in != NULL)
		(void)segment_ring_put(w->segment_in, f->data, f->len); // if it is full, the neighbor asks again
	mux_pass_to_tap(w, f);
}

static struct ip_addr source_of(const struct mux_frame *f, const struct parsed *p)
{
	struct ip_addr source = ip_addr_from_v4(((const struct ip4_header *)(f->data + p->l3_off))->src);
	if (p->is_ip6)
		memcpy(source.bytes, parsed_src6(f->data, p), sizeof source.bytes);
	return source;
}

void own_traffic_take_for_segment(struct mux_worker *w, struct mux_frame *f, const struct parsed *p,
                                  enum own_class class)
{
	const struct ip_addr source = source_of(f, p);
	if (!is_within_limit(w, class, &source) || !segment_ring_put(w->segment_in, f->data, f->len)) {
		mux_drop(w, f, DROP_OWN_LIMITED);
		return;
	}
	w->counters.segment_hellos_received += class == OWN_HELLO;
	f->verdict = MUX_CONSUMED;
	f->reason = DROP_NONE;
}

static bool is_among(const struct own_peers *peers, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < peers->n; i++)
		if (ip_addr_equal(&peers->addrs[i], addr))
			return true;
	return false;
}

static bool is_routing(const struct parsed *p)
{
	if (p->protocol == IP_PROTO_TCP)
		return p->dst_port == be16_from(BGP_PORT) || p->src_port == be16_from(BGP_PORT);
	return p->dst_port == be16_from(BFD_ONE_HOP_PORT) || p->dst_port == be16_from(BFD_MANY_HOPS_PORT);
}

static void pass(struct mux_worker *w, struct mux_frame *f, const struct parsed *p, bool is_nd)
{
	const struct ip4_header *ip4 = (const struct ip4_header *)(f->data + p->l3_off);
	const struct ip6_header *ip6 = (const struct ip6_header *)(f->data + p->l3_off);
	const struct ip_addr source = source_of(f, p);
	if (is_nd)
		pass_as(w, f, OWN_LINK, &source);
	else if (is_routing(p) && (p->is_ip6 ? ip6->hop_limit : ip4->ttl) == UINT8_MAX)
		pass_as(w, f, OWN_ADJACENT, &source);
	else if (is_routing(p) && is_among(&w->routers, &source))
		pass_as(w, f, OWN_ROUTER, &source);
	else
		pass_as(w, f, is_among(&w->managers, &source) ? OWN_MANAGER : OWN_OTHER, &source);
}

void own_traffic_take_arp(struct mux_worker *w, struct mux_frame *f)
{
	struct arp_info arp;
	enum drop_reason reason = arp_parse(f->data, f->len, &arp);
	if (reason != DROP_NONE) {
		mux_drop(w, f, reason);
		return;
	}
	neighbor_table_on_arp(&w->neighbors, &arp, w->now);
	const struct ip_addr source = ip_addr_from_v4(arp.sender_ip);
	pass_as(w, f, OWN_LINK, &source);
}

// Of pins, or an answer of a probed host.
static void take_message(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p)
{
	enum drop_reason reason = DROP_NO_CONFIG;
	if (t != NULL)
		reason = p->dst_port == be16_from(PIN_PORT) ? pin_intake_take(w, t, f->data, p)
		                                            : host_probe_take_answer(w, t, f->data, p);
	if (reason != DROP_NONE) {
		mux_drop(w, f, reason);
		return;
	}
	f->verdict = MUX_CONSUMED;
	f->reason = DROP_NONE;
}

// Of a group only what is ICMPv6 is the node's: it joins no other.
static void take_group(struct mux_worker *w, struct mux_frame *f, const struct parsed *p, bool is_fragment)
{
	if (is_fragment || p->protocol != IP_PROTO_ICMP6)
		mux_drop(w, f, DROP_NOT_FOR_US);
	else
		pass(w, f, p, false);
}

static enum drop_reason note_nd(struct mux_worker *w, const uint8_t *frame, const struct parsed *p)
{
	struct nd_info nd;
	enum drop_reason reason = nd_parse(frame, p, &nd);
	if (reason == DROP_NONE)
		neighbor_table_on_nd(&w->neighbors6, &nd, w->now);
	return reason;
}

// Consumes an ICMP message about one of the mux's pings or tunnels. Returns false for any other packet.
static bool take_probe_icmp(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f,
                            const struct parsed *p)
{
	if (host_probe_take_too_big(w, f, p))
		return true;
	return vip_ping_take_reply(w, t, f, p);
}

void own_traffic_take_ip(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p,
                         bool is_fragment)
{
	bool is_nd = p->is_ip6 && !is_fragment && nd_is_nd(f->data, p);
	enum drop_reason reason = is_nd ? note_nd(w, f->data, p) : DROP_NONE;
	if (reason != DROP_NONE)
		mux_drop(w, f, reason);
	else if (!is_nd && p->is_ip6 && ip6_is_multicast(parsed_dst6(f->data, p)))
		take_group(w, f, p, is_fragment);
	else if (!is_fragment && p->protocol == IP_PROTO_UDP &&
	         (p->dst_port == be16_from(PIN_PORT) || path_probe_has_port(p)))
		take_message(w, t, f, p);
	else if (w->segment_in != NULL && !is_fragment && hello_has_port(p))
		own_traffic_take_for_segment(w, f, p, OWN_HELLO);
	else if (is_fragment || !take_probe_icmp(w, t, f, p))
		pass(w, f, p, is_nd);
}
