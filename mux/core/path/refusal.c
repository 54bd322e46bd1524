#include "mux/core/path/refusal.h"

#include "common/packet/icmp.h"
#include "common/packet/tcp_reset.h"
#include "mux/core/path/answer.h"

static bool is_syn(const struct parsed *p)
{
	return (p->tcp_flags & (TCP_SYN | TCP_ACK | TCP_RST | TCP_FIN)) == TCP_SYN;
}

// Back to whom the frame came from, with an IP packet of n bytes that ends up behind the Ethernet header.
static void send_back(struct mux_frame *f, const struct mux_settings *s, struct mac to, be16 type, uint32_t n)
{
	struct eth_header eth = { .dst = to, .src = s->mac, .ether_type = type };
	memcpy(f->data, &eth, sizeof eth);
	f->len = ETH_BYTES + n;
	f->verdict = MUX_TO_UPLINK;
	f->reason = DROP_NONE;
}

// The packet becomes its refusal. False: it is dropped instead, as it begins nothing, or is one too many.
static bool answer(struct mux_worker *w, struct mux_frame *f, const struct parsed *p, enum drop_reason reason)
{
	const bool is_tcp = p->protocol == IP_PROTO_TCP;
	if ((is_tcp && !is_syn(p)) || !answer_is_due(w, &w->refusals, f->data, p)) {
		mux_drop(w, f, reason);
		return false;
	}
	struct mac to = ((const struct eth_header *)f->data)->src;
	be16 type = frame_ether_type(f->data);
	uint32_t n;
	if (is_tcp) {
		n = tcp_write_reset(f->data, p);
	} else {
		struct icmp_answer error =
			icmp_answer_make(p, p->protocol == IP_PROTO_UDP ? ICMP_SAYS_PORT : ICMP_SAYS_PROTOCOL, 0);
		n = icmp_write_answer(f->data, p, &error);
		f->data -= icmp_error_bytes(p);
	}
	send_back(f, &w->settings, to, type, n);
	return true;
}

bool refusal_take(struct mux_worker *w, struct mux_frame *f, const struct parsed *p, const struct vip_entry *e)
{
	const bool is_tcp = p->protocol == IP_PROTO_TCP;
	if (is_tcp && !is_syn(p) && !vip_entry_has_nobody(e))
		return false;
	if (answer(w, f, p, DROP_ENDPOINT_REFUSING))
		++*(is_tcp ? &w->counters.refused_tcp : &w->counters.refused_udp);
	return true;
}

void refusal_take_other(struct mux_worker *w, struct mux_frame *f, const struct parsed *p, enum drop_reason reason)
{
	w->counters.refused_no_endpoint += answer(w, f, p, reason);
}
