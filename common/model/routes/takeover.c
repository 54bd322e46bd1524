#include "common/model/routes/takeover.h"

bool listeners_accept(const struct listeners *l, const struct listener *wanted)
{
	const struct ip_addr any = ip_addr_is_v4(&wanted->addr) ? ip_addr_from_v4(0) : (struct ip_addr){ { 0 } };
	for (uint32_t i = 0; i < l->n; i++) {
		const struct listener *s = &l->items[i];
		if (s->port == wanted->port && s->protocol == wanted->protocol &&
		    (ip_addr_equal(&s->addr, &wanted->addr) || ip_addr_equal(&s->addr, &any)))
			return true;
	}
	return false;
}

// A backend at another port may be a container behind DNAT, which has no socket here.
const struct listener *takeover_find_bound(const struct takeover_facts *f, const struct endpoint *e)
{
	const struct endpoint_dip *own = endpoint_lookup_dip(e, &f->own);
	if (own == nullptr || e->as_is || (e->last_port == 0 && own->port != e->port))
		return nullptr;
	for (uint32_t i = 0; i < f->listeners.n; i++) {
		const struct listener *s = &f->listeners.items[i];
		if (ip_addr_equal(&s->addr, &f->vip->vip) && vip_config_match_endpoint(f->vip, s->protocol, s->port) == e &&
		    !listeners_accept(&f->listeners, &(struct listener){ f->own, s->port, s->protocol }))
			return s;
	}
	return nullptr;
}

// The server's own service would answer the clients that the VIP is to keep out.
static bool is_guarded(const struct vip_config *vip, const struct endpoint *e)
{
	return e->n_access > 0 || e->n_dips == 0 || vip->when_all_down == ALL_DOWN_REFUSE;
}

void takeover_step(struct takeover *t, const struct takeover_facts *f, const struct endpoint *e)
{
	const struct endpoint_history *h = vip_history_lookup(f->history, e->protocol, e->port);
	const bool is_own_eligible = h == nullptr || generation_has_dip(endpoint_history_present(h), &f->own);
	if (t->state == TAKEOVER_DONE && is_guarded(f->vip, e))
		return;
	if (is_own_eligible && takeover_find_bound(f, e) != nullptr) {
		t->state = TAKEOVER_BOUND;
	} else if (e->n_dips == 0 || (h != nullptr && (h->is_down || h->is_refusing))) {
		t->state = TAKEOVER_DOWN;
	} else if (t->state > TAKEOVER_PROBING && e->probe.type != PROBE_NONE) {
		t->state = TAKEOVER_PROBING;
		t->probed_at = mono_add_us(f->now, (e->probe.timeout_ms + TAKEOVER_VERDICT_MS) * 1000ull);
	} else if (t->state != TAKEOVER_PROBING || !mono_is_before(f->now, t->probed_at)) {
		t->state = TAKEOVER_DONE;
		t->has_served = true;
	}
}
