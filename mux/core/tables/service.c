#include "mux/core/tables/service.h"

#include "common/base/hash.h"

// What this mux thinks of the DIPs that get an endpoint's new connections.
struct choice {
	struct backend best;
	bool may_answer; // any of them
	bool awaits_agent; // as in struct vip_service
};

// Without facts of its own, the mux takes the leader's last decision.
static struct choice choose(const struct stand_in_source *from)
{
	struct endpoint_view v = backends_view(from);
	const bool is_refusing = from->config->n_dips == 0 || (v.history != nullptr && v.history->is_refusing);
	if (!backends_may_be_unsettled(from))
		return (struct choice){ .may_answer = !is_refusing && !vip_history_is_withdrawn(v.vip) };
	struct choice c = { .best.rank = RANK_NONE };
	backends_assess(&v);
	for (uint32_t i = 0; i < from->config->n_dips; i++) {
		const struct ip_addr *dip = &from->config->dips[i].dip;
		const struct backend b = backend_of(&v, dip);
		if (b.rank <= c.best.rank)
			c.may_answer = !b.is_down || (c.may_answer && b.rank == c.best.rank);
		if (backend_order(&b) < backend_order(&c.best))
			c.best = b;
		// Without tunnels, the leader also writes a server off while its own mux restarts.
		const bool is_unreached =
			keyed_array_lookup(&from->avoided->dips, dip) != nullptr || backend_is_written_off(&v, dip);
		c.awaits_agent |= is_unreached && backend_is_local(from, dip);
	}
	return c;
}

bool service_is_refusing(const struct stand_in_source *from)
{
	if (from->vip->when_all_down == ALL_DOWN_REFUSE)
		return !choose(from).may_answer;
	const struct endpoint_history *h = backends_view(from).history;
	return h != nullptr && h->is_refusing;
}

// A drained server serves if it is the best that there is.
static enum shortfall shortfall_of(const struct backend *best)
{
	if (best->is_remote || (best->rank > RANK_UNPROVEN && best->rank != RANK_DRAINED))
		return SHORTFALL_TOTAL;
	return (best->flaws & FLAW_LEFT_OUT) != 0 || best->rank == RANK_DRAINED ? SHORTFALL_PARTIAL : SHORTFALL_NONE;
}

uint32_t service_server_bits(const struct ip_addr *addr)
{
	const uint64_t hash = hash_bytes(addr, sizeof *addr, 0);
	return 1u << (hash & 31) | 1u << (hash >> 8 & 31) | 1u << (hash >> 16 & 31);
}

static uint32_t find_absent_servers(const struct store *store, const struct vip_config *vip)
{
	uint32_t present = 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct stand_in_source from = { store, nullptr, vip, &vip->endpoints[i] };
		for (uint32_t k = 0; k < from.config->n_dips; k++) {
			const struct node_info *host = backend_lookup_host(&from, &from.config->dips[k].dip);
			if (host == nullptr)
				continue;
			const bool is_first_family = ip_addr_is_v4(&host->addr) == ip_addr_is_v4(&vip->vip);
			present |= service_server_bits(is_first_family ? &host->addr : &host->addr6);
		}
	}
	return present != 0 ? ~present : 0;
}

struct vip_service service_of_vip(const struct store *store, const struct avoided *avoided,
                                  const struct vip_config *vip)
{
	struct vip_service service = { .placement = vip->announced.placement,
		                           .weight = (int16_t)vip_announcement_weight(&vip->announced),
		                           .is_barred = !vip_may_hold(vip),
		                           .is_withdrawn = vip->when_all_down == ALL_DOWN_WITHDRAW,
		                           .stays_at_holder = vip->stays_at_holder };
	if (vip->stays_at_holder)
		service.absent_servers = find_absent_servers(store, vip);
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct choice c = choose(&(struct stand_in_source){ store, avoided, vip, &vip->endpoints[i] });
		const enum shortfall shortfall = shortfall_of(&c.best);
		service.is_withdrawn &= !c.may_answer;
		service.may_tunnel |= c.best.is_remote && c.best.rank == RANK_USUAL;
		service.awaits_agent |= c.awaits_agent;
		service.shortfall = (uint8_t)(i == 0 || shortfall == service.shortfall ? shortfall : SHORTFALL_PARTIAL);
	}
	return service;
}
