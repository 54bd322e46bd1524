#include "mux/core/path/snat_path.h"

#include "common/packet/sctp.h"
#include "mux/core/path/answer.h"
#include "mux/core/path/refusal.h"
#include "mux/core/tables/family.h"

void snat_send_to_lessee(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p,
                         const struct vip_entry *vip, struct addr_ref dip)
{
	uint64_t hash = family_hash(f->data, p, &t->hash);
	if (!encapsulate(w, f, dip, hash, p->l3_bytes))
		return;
	count_vip(&w->vips->snat[vip->slot], p->l3_bytes);
	w->counters.snat_packets++;
	w->counters.snat_bytes += p->l3_bytes;
}

// What no one listens to is dropped in silence, but for the last probe of a traceroute: its TTL just reached the VIP, and it ends by
// this answer (RFC 1122 section 3.2.2.1). A scan learns nothing, and a flood costs no answers.
static uint8_t packet_ttl(const uint8_t *frame, const struct parsed *p)
{
	const uint8_t *ip = frame + p->l3_off;
	return p->is_ip6 ? ((const struct ip6_header *)ip)->hop_limit : ((const struct ip4_header *)ip)->ttl;
}

static void refuse(struct mux_worker *w, struct mux_frame *f, const struct parsed *p, enum drop_reason reason)
{
	struct icmp_answer answer = icmp_answer_make(p, ICMP_SAYS_PORT, 0);
	if (p->protocol == IP_PROTO_UDP && packet_ttl(f->data, p) == 1)
		answer_with_error(w, f, p, &answer, reason);
	else
		mux_drop(w, f, reason);
}

void snat_take(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p,
               const struct vip_entry *vip)
{
	const be16 port = sctp_has_ports(p) ? sctp_header_of(f->data, p)->dst_port : p->dst_port;
	struct addr_ref dip = lessee_of(vip, port);
	if (!addr_ref_is_none(dip))
		snat_send_to_lessee(w, t, f, p, vip, dip);
	else if (vip_entry_is_refusing(vip))
		refusal_take_other(w, f, p, snat_reason_of(vip, port));
	else
		refuse(w, f, p, snat_reason_of(vip, port));
}
