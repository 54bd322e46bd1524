#include "common/packet/gateway_set.h"

#include <string.h>

#include "common/packet/ethernet.h"

enum { VIEW_BITS = 4, VIEW_USED = 8 }; // of each gateway in a published view, with its state below VIEW_USED

static_assert(NEIGHBOR_MAX <= 64 / VIEW_BITS && (int)GATEWAY_GOOD < VIEW_USED, "a view is one word");

struct gateway_list gateway_list_of_segment(struct neighbor_table *ip4, struct neighbor_table *ip6)
{
	struct gateway_list list = { .are_links = false };
	for (uint32_t family = 0; family < 2; family++) {
		struct neighbor_table *t = family == 0 ? ip4 : ip6;
		list.n[family] = t->is_watched ? t->n : 0;
		for (uint32_t i = 0; i < list.n[family]; i++)
			list.of[family][i] = &t->entries[i];
	}
	return list;
}

// Returns a gateway_bit for each gateway that is the same router as this one.
static uint32_t find_router(const struct gateway_list *list, bool is_ip6, uint32_t at)
{
	const struct mac *mac = &list->of[is_ip6][at]->mac;
	if (list->are_links)
		return gateway_bit(false, at) | gateway_bit(true, at);
	if (mac_equal(mac, &(struct mac){ { 0 } }))
		return gateway_bit(is_ip6, at);
	uint32_t router = 0;
	for (uint32_t family = 0; family < 2; family++)
		for (uint32_t i = 0; i < list->n[family]; i++)
			if (mac_equal(&list->of[family][i]->mac, mac))
				router |= gateway_bit(family, i);
	return router;
}

// ---- BFD ----

static bool is_of_gateway(const struct parsed_bfd *f, const struct neighbor *n, bool is_sent)
{
	if (f->is_ip6)
		return memcmp(f->addrs + is_sent * sizeof n->ip6, n->ip6, sizeof n->ip6) == 0;
	return load32(f->addrs + is_sent * sizeof n->ip) == n->ip;
}

// The router says Up only while it hears the node, so that is as good as an answer to a request.
void gateway_on_bfd_received(struct gateway_history *h, struct neighbor *n, const uint8_t *frame,
                             const struct bfd_packet *bfd, struct mono_time now)
{
	const uint32_t tx_us = be32_to(bfd->desired_tx_us);
	const uint64_t interval_us = tx_us > h->bfd_rx_us ? tx_us : h->bfd_rx_us; // RFC 5880 section 6.8.4
	if (!n->has_mac || memcmp(frame + MAC_BYTES, &n->mac, MAC_BYTES) != 0)
		return;
	h->bfd_up_until = now;
	if (!bfd_is_up(bfd))
		return;
	h->bfd_up_until = mono_add_us(now, interval_us * bfd->detect_multiplier);
	neighbor_on_answer(n, now);
}

void gateway_on_bfd_sent(struct gateway_history *h, const struct bfd_packet *bfd)
{
	h->bfd_rx_us = be32_to(bfd->required_rx_us);
}

void gateway_set_on_received(struct gateway_set *s, const struct gateway_list *list, const uint8_t *frame, uint32_t len,
                             struct mono_time now)
{
	const struct parsed_bfd f = bfd_parse(frame, len);
	for (uint32_t i = 0; f.packet != nullptr && i < list->n[f.is_ip6]; i++) {
		struct neighbor *n = list->of[f.is_ip6][i];
		if (is_of_gateway(&f, n, false))
			gateway_on_bfd_received(&s->histories[f.is_ip6][i], n, frame, f.packet, now);
	}
}

void gateway_set_on_sent(struct gateway_set *s, const struct gateway_list *list, const uint8_t *frame, uint32_t len)
{
	const struct parsed_bfd f = bfd_parse(frame, len);
	for (uint32_t i = 0; f.packet != nullptr && i < list->n[f.is_ip6]; i++)
		if (is_of_gateway(&f, list->of[f.is_ip6][i], true))
			gateway_on_bfd_sent(&s->histories[f.is_ip6][i], f.packet);
}

// ---- Evaluation ----

struct evaluation {
	struct mono_time now;
	struct gateway_routes routes;
	uint32_t bfd_up; // a gateway_bit for each
	bool are_links;
};

static enum gateway_proof find_route(const struct gateway_routes *routes, uint32_t router, bool family)
{
	if ((routes->has_default[family] & router) != 0)
		return GATEWAY_PROOF_PRESENT;
	return (routes->had_default[family] & router) != 0 ? GATEWAY_PROOF_LOST : GATEWAY_PROOF_NEVER;
}

// Two routed links must both have BFD, so one session makes the node expect the other.
static enum gateway_proof follow_bfd(struct gateway_history *h, const struct evaluation *e, uint32_t router)
{
	const bool is_up = (e->bfd_up & router) != 0;
	if (is_up || (e->are_links && e->bfd_up != 0))
		h->expects_bfd = true;
	if ((router & ~e->routes.not_peers) == 0)
		h->expects_bfd = false;
	if (is_up)
		return GATEWAY_PROOF_PRESENT;
	return h->expects_bfd ? GATEWAY_PROOF_LOST : GATEWAY_PROOF_NEVER;
}

static struct gateway_facts observe_gateway(struct gateway_history *h, const struct neighbor *n,
                                            const struct evaluation *e, uint32_t router, bool is_ip6)
{
	struct gateway_facts g = { .has_mac = n->has_mac, .is_one_way = n->is_one_way };
	g.is_silent = n->is_silent || n->state == NEIGHBOR_FAILED;
	if (g.is_silent)
		h->returning_until = mono_add_us(e->now, GATEWAY_RETURN_US);
	g.is_returning = mono_is_before(e->now, h->returning_until);
	const bool route_family = (e->routes.had_default[is_ip6] & router) != 0 ? is_ip6 : !is_ip6;
	g.route = find_route(&e->routes, router, route_family);
	g.is_drained = (e->routes.drained[route_family] & router) != 0;
	if (g.route == GATEWAY_PROOF_PRESENT)
		h->routed_at = e->now;
	g.is_route_long_lost = mono_elapsed_us(h->routed_at, e->now) >= GATEWAY_LONG_LOST_US;
	g.bfd = follow_bfd(h, e, router);
	return g;
}

static void evaluate_family(struct gateway_set *s, const struct gateway_list *list, const struct evaluation *e,
                            bool is_ip6)
{
	struct gateway_facts facts[NEIGHBOR_MAX] = {};
	const uint32_t n = list->n[is_ip6];
	for (uint32_t i = 0; i < n; i++)
		facts[i] =
			observe_gateway(&s->histories[is_ip6][i], list->of[is_ip6][i], e, find_router(list, is_ip6, i), is_ip6);
	const uint32_t used = gateway_rule_choose(facts, n);
	uint64_t view = 0;
	uint32_t drained = 0;
	for (uint32_t i = 0; i < n; i++) {
		const bool is_used = (used >> i & 1) != 0;
		list->of[is_ip6][i]->is_avoided = !is_used && used != 0; // the first to answer need not wait for the next call
		list->of[is_ip6][i]->has_bfd = facts[i].bfd == GATEWAY_PROOF_PRESENT;
		view |= (uint64_t)(gateway_rule_state(&facts[i], is_used) | (is_used ? VIEW_USED : 0)) << i * VIEW_BITS;
		drained |= (uint32_t)facts[i].is_drained << i;
	}
	atomic_store_explicit(&s->drained_views[is_ip6], drained, memory_order_relaxed);
	atomic_store_explicit(&s->views[is_ip6], view, memory_order_relaxed);
}

void gateway_set_evaluate(struct gateway_set *s, const struct gateway_list *list, struct mono_time now)
{
	struct evaluation e = { .now = now, .are_links = list->are_links, .routes.not_peers = atomic_load(&s->not_peers) };
	for (uint32_t family = 0; family < 2; family++) {
		e.routes.had_default[family] = atomic_load(&s->had_default[family]);
		e.routes.has_default[family] = atomic_load(&s->has_default[family]);
		e.routes.drained[family] = atomic_load(&s->drained[family]);
		for (uint32_t i = 0; i < list->n[family]; i++)
			if (mono_is_before(now, s->histories[family][i].bfd_up_until))
				e.bfd_up |= gateway_bit(family, i);
	}
	evaluate_family(s, list, &e, false);
	evaluate_family(s, list, &e, true);
}

// ---- Other threads ----

void gateway_set_put_routes(struct gateway_set *s, struct gateway_routes routes)
{
	for (uint32_t family = 0; family < 2; family++) { // in this order, a new route never looks lost
		atomic_store(&s->drained[family], routes.drained[family]);
		atomic_store(&s->has_default[family], routes.has_default[family]);
		atomic_store(&s->had_default[family], routes.had_default[family]);
	}
	atomic_store(&s->not_peers, routes.not_peers);
}

struct gateway_view gateway_set_view(const struct gateway_set *s, bool is_ip6)
{
	struct gateway_view view = { .drained = atomic_load_explicit(&s->drained_views[is_ip6], memory_order_relaxed) };
	uint64_t word = atomic_load_explicit(&s->views[is_ip6], memory_order_relaxed);
	for (uint32_t i = 0; i < NEIGHBOR_MAX; i++, word >>= VIEW_BITS) {
		view.states[i] = (enum gateway_state)(word % VIEW_USED);
		view.used |= (uint32_t)((word & VIEW_USED) != 0) << i;
	}
	return view;
}
