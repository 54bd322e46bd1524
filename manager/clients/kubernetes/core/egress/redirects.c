#include "manager/clients/kubernetes/core/egress/redirects.h"

#include "common/packet/headers.h"

static bool has_listener(const struct listeners *listeners, const struct ip_addr *addr, uint32_t port)
{
	return listeners_accept(listeners, &(struct listener){ *addr, (uint16_t)port, IP_PROTO_TCP });
}

struct egress_redirects egress_redirects_choose(const struct egress_facts *f, const struct egress_redirects *configured,
                                                const struct listeners *listeners)
{
	const struct egress_fact *node = egress_facts_lookup(f, EGRESS_NODES, "", f->config.node);
	struct egress_redirects chosen = {};
	for (uint32_t i = 0; node != nullptr && i < node->n_prefixes; i++) {
		const struct ip_addr *addr = &node->prefixes[i].addr;
		if (node->prefixes[i].bits != (ip_addr_is_v4(addr) ? 32 : 128)) // a pod network
			continue;
		for (const struct egress_redirect *r = configured->items; r < configured->items + configured->n; r++) {
			const bool applies = has_listener(listeners, addr, r->target) && !has_listener(listeners, addr, r->port);
			if (applies && chosen.n < EGRESS_REDIRECTS_MAX)
				chosen.items[chosen.n++] = (struct egress_redirect){ *addr, r->port, r->target };
		}
	}
	return chosen;
}

bool egress_redirects_equal(const struct egress_redirects *a, const struct egress_redirects *b)
{
	return a->n == b->n && memcmp(a->items, b->items, a->n * sizeof *a->items) == 0;
}
