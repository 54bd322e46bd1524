#include "mux/core/path/pipeline.h"

#include "common/base/cpu.h"
#include "common/packet/nd.h"
#include "common/packet/signed/fastpath.h"
#include "mux/core/path/encap_sources.h"
#include "mux/core/path/encapsulate.h"
#include "mux/core/path/fragment_path.h"
#include "mux/core/path/history_path.h"
#include "mux/core/path/member_tunnel.h"
#include "mux/core/path/offer_relay.h"
#include "mux/core/path/own_traffic.h"
#include "mux/core/path/refusal.h"
#include "mux/core/path/relay.h"
#include "mux/core/path/snat_path.h"
#include "mux/core/path/vip_icmp.h"
#include "mux/core/path/vip_ping.h"
#include "mux/core/path/vm_path.h"
#include "mux/core/tables/family.h"

void mux_worker_init(struct mux_worker *w, const struct mux_settings *settings, struct vip_counters *vips,
                     struct mono_time now)
{
	memset(w, 0, sizeof *w);
	w->settings = *settings;
	if (!cpu_has_avx2())
		w->settings.vectors = MUX_VECTORS_OFF;
	w->mac48 = mac48(settings->mac.bytes);
	w->vips = vips;
	w->now = now;
	neighbor_table_init(&w->neighbors, &settings->mac, settings->address);
	neighbor_table_init6(&w->neighbors6, &settings->mac, settings->address6);
	token_shares_init(&w->refusals, MUX_REFUSAL_RATE_PER_S, MUX_REFUSALS_SAVED, now);
	token_shares_init(&w->echo_replies, MUX_ECHO_RATE_PER_S, MUX_ECHO_RATE_PER_S, now);
	token_shares_init(&w->icmp_errors, MUX_ERROR_RATE_PER_S, MUX_ERROR_RATE_PER_S, now);
	for (int i = 0; i < OWN_CLASSES; i++)
		token_shares_init(&w->own_limits[i], MUX_OWN_RATE_PER_S, MUX_OWN_SAVED, now);
	token_shares_init(&w->own_limits[OWN_MANAGER], MUX_MANAGER_RATE_PER_S, MUX_MANAGER_RATE_PER_S / 10, now);
	token_shares_init(&w->own_limits[OWN_HELLO], MUX_HELLO_RATE_PER_S, MUX_HELLO_RATE_PER_S / 20, now);
}

// ---- one frame, from top to bottom ----

// To the endpoint's DIP.
static inline void take_for_endpoint(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f,
                                     const struct parsed *p, const struct vip_entry *e)
{
	uint64_t hash = family_hash(f->data, p, &t->hash);
	uint64_t of_bucket = vip_entry_is_by_client(e) ? family_client_hash(f->data, p, &t->hash) : hash;
	if (history_send(w, f, p, e, vip_entry_owner(e, of_bucket), hash))
		count_vip(&w->vips->endpoints[e->slot], p->l3_bytes);
}

static bool has_ports(const struct parsed *p)
{
	return p->protocol == IP_PROTO_TCP || p->protocol == IP_PROTO_UDP;
}

FOR_EACH_FAMILY const struct vip_entry *endpoint_of(const struct mux_tables *t, const struct parsed *p)
{
	if (has_ports(p))
		return vip_lookup(t, p->dst, p->dst_port, p->protocol);
	return ip_protocol_is_any(p->protocol) ? vip_lookup(t, p->dst, 0, IP_PROTO_ANY) : NULL;
}

FOR_EACH_FAMILY void take_vip_packet(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f,
                                     const struct parsed *p)
{
	const bool is_icmp = p->protocol == (p->is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP);
	const struct vip_entry *endpoint = is_icmp ? NULL : endpoint_of(t, p);
	if (endpoint != NULL &&
	    !family_source_is_martian(f->data, p)) { // first: no range is leased that contains an endpoint's port
		if (!vip_entry_is_refusing(endpoint) || !refusal_take(w, f, p, endpoint))
			take_for_endpoint(w, t, f, p, endpoint);
		return;
	}
	// Another mux may ping a VIP that this one has just deleted, or not heard of yet.
	if (is_icmp && vip_ping_has_our_length(p) && vip_ping_answer(t, f, p))
		return;
	const struct vip_entry *vip = vip_lookup(t, p->dst, 0, 0);
	if (vip == NULL) {
		if (!encap_sources_take_error(w, f, p))
			mux_drop(w, f, DROP_NOT_A_VIP);
	} else if (family_source_is_martian(f->data, p))
		mux_drop(w, f, DROP_BAD_SOURCE);
	else if (!addr_ref_is_none(vip->vm) && !(is_icmp && vip_icmp_is_of_endpoint(t, f->data, p)))
		vm_send(w, t, f, p, vip);
	else if (is_icmp)
		vip_icmp_take(w, t, f, p, vip);
	else if (fastpath_is_for_mux(f->data, p))
		offer_relay_take(w, t, f, p, vip);
	else
		snat_take(w, t, f, p, vip);
}

COLD_PATH static bool take_member_tunnel(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f,
                                         const struct parsed *outer)
{
	struct member_tunnel tunnel;
	if (!member_tunnel_parse(t, f->data, outer, &tunnel))
		return false;
	if (!member_tunnel_leave(f, &tunnel))
		mux_drop(w, f, DROP_ENCAP_ECN);
	else if (tunnel.is_fragment)
		fragment_path_take(w, t, f, &tunnel.inner);
	else
		take_vip_packet(w, t, f, &tunnel.inner);
	member_tunnel_return(f, &tunnel);
	return true;
}

FOR_EACH_FAMILY void take_vip_packet_or_fragment(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f,
                                                 const struct parsed *p, bool is_fragment)
{
	if (t == NULL)
		mux_drop(w, f, DROP_NO_CONFIG);
	else if (!p->is_ip6 && addr_ref_is_handle(p->dst)) // no handle: what the packet says
		mux_drop(w, f, DROP_NOT_A_VIP);
	else if (relay_is_for_member(t, p->dst))
		relay_take(w, t, f, p);
	else if (is_fragment)
		fragment_path_take(w, t, f, p);
	else if (!ip_protocol_is_tunnel(p->protocol) || !take_member_tunnel(w, t, f, p))
		take_vip_packet(w, t, f, p);
}

static void take_ip4(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f)
{
	struct parsed p;
	enum drop_reason reason = parse_ip4(f->data, f->len, ETH_BYTES, &p);
	bool is_fragment = reason == DROP_FRAGMENT;
	p.is_ip6 = false; // as it is, for compilers to know
	if (reason != DROP_NONE && !is_fragment)
		mux_drop(w, f, reason);
	else if (addr_ref_equal(p.dst, addr_ref_of_ip4(w->settings.address)) && !addr_ref_is_none(p.dst))
		own_traffic_take_ip(w, t, f, &p, is_fragment);
	else
		take_vip_packet_or_fragment(w, t, f, &p, is_fragment);
}

// The handles of both addresses are looked for: that of a VIP, and that of a host which sends pins.
APART static void take_ip6(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f)
{
	struct parsed p;
	enum drop_reason reason = parse_ip6(f->data, f->len, ETH_BYTES, &p);
	bool is_fragment = reason == DROP_FRAGMENT;
	if (reason != DROP_NONE && !is_fragment) {
		mux_drop(w, f, reason);
		return;
	}
	p.dst = family_find_handle(w->settings.handles, parsed_dst6(f->data, &p));
	if (own_traffic_is_own6(&w->settings, parsed_dst6(f->data, &p))) {
		p.src = family_find_handle(w->settings.handles, parsed_src6(f->data, &p));
		own_traffic_take_ip(w, t, f, &p, is_fragment);
	} else if (w->segment_in != NULL && !is_fragment && nd_is_nd(f->data, &p)) {
		own_traffic_take_for_segment(w, f, &p, OWN_LINK); // a neighbor checks that the VIP is still here
	} else {
		p.dst = vip_of_destination6(t, p.dst, parsed_dst6(f->data, &p));
		take_vip_packet_or_fragment(w, t, f, &p, is_fragment);
	}
}

// To this machine, or to a group that it may be in: ARP is broadcast, groups of IPv6 have MAC addresses of their own (RFC 2464).
static bool is_for_us(const struct mux_worker *w, uint64_t dst, be16 type)
{
	if (__builtin_expect(dst == w->mac48, 1))
		return true;
	return (dst == MAC48 && type == be16_from(ETHER_ARP)) || ((dst & 0xffff) == 0x3333 && type == be16_from(ETHER_IP6));
}

static void take_frame(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f)
{
	if (f->len < ETH_BYTES) {
		mux_drop(w, f, DROP_RUNT);
		return;
	}
	be16 type = frame_ether_type(f->data);
	if (!is_for_us(w, mac48(f->data), type))
		mux_drop(w, f, DROP_NOT_FOR_US);
	else if (type == be16_from(ETHER_IP4))
		take_ip4(w, t, f);
	else if (type == be16_from(ETHER_ARP))
		own_traffic_take_arp(w, f);
	else if (type == be16_from(ETHER_IP6))
		take_ip6(w, t, f);
	else
		mux_drop(w, f, DROP_ETHER_TYPE);
}

void mux_pipeline_one(struct mux_worker *w, const struct mux_tables *tables, struct mux_frame *frame)
{
	w->tables = tables;
	w->counters.rx_packets++;
	w->counters.rx_bytes += frame->len;
	take_frame(w, tables, frame);
	if (w->spreads_sources)
		encap_sources_spread(&w->settings.encap_sources, frame);
}
