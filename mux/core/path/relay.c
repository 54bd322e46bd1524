#include "mux/core/path/relay.h"

#include <string.h>

#include "common/model/objects/covered.h"
#include "mux/core/path/answer.h"
#include "mux/core/path/encapsulate.h"

void relay_take(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p)
{
	if (family_source_is_martian(f->data, p))
		mux_drop(w, f, DROP_BAD_SOURCE);
	else if (encapsulate(w, f, p->dst, family_client_hash(f->data, p, &t->hash), p->l3_bytes))
		w->counters.relayed_packets++;
}

static bool is_in_networks(const struct mux_tables *t, const struct parsed *p, struct addr_ref ip4, const uint8_t *ip6)
{
	struct ip_addr addr = ip_addr_from_v4(addr_ref_ip4(ip4));
	if (p->is_ip6)
		memcpy(addr.bytes, ip6, sizeof addr.bytes);
	return ip_prefixes_contain(t->network_prefixes, t->n_network_prefixes, &addr);
}

bool relay_take_unused(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p)
{
	if (t->vias.n_locators == 0)
		return false;
	if (!is_in_networks(t, p, p->dst, parsed_dst6(f->data, p)) ||
	    !is_in_networks(t, p, p->src, parsed_src6(f->data, p)))
		return false;
	const struct icmp_answer error = icmp_answer_make(p, ICMP_SAYS_HOST, 0);
	answer_with_error(w, f, p, &error, DROP_NOT_A_VIP);
	return true;
}
