#include "manager/core/state/vip_health.h"

#include "common/base/text.h"
#include "common/model/priorities.h"
#include "common/model/stored_causes.h"

struct endpoint_verdict vip_health_of_endpoint(const struct store *state, const struct vip_config *vip,
                                               const struct endpoint *e)
{
	return generations_verdict(state, vip, e);
}

bool endpoint_is_down(const struct endpoint_verdict *v)
{
	return v->is_refusing || v->state != ENDPOINT_SERVED;
}

bool vip_health_is_standby(const struct store *state, const struct vip_config *vip, const struct endpoint *e,
                           const struct ip_addr *dip)
{
	if (!vip_health_expects_standbys(vip))
		return false;
	const struct store_mark *mark = store_lookup_unhealthy(state, dip, &vip->vip, e);
	if (mark == nullptr || !cause_probe_was_declined(mark->info.cause))
		return false;
	if (store_lookup_member(state, &vip->vip, dip) == nullptr || store_lookup_drain(state, dip, &vip->vip) != nullptr)
		return false;
	return store_lookup_gone_host(state, dip) == nullptr && store_lookup_closed_port(state, dip) == nullptr;
}

bool vip_health_marks_standby(const struct store *state, const struct object_key *unhealthy)
{
	struct ip_addr addr;
	uint8_t protocol;
	uint16_t port;
	if (endpoint_key_parse(unhealthy->name, &addr, &protocol, &port) != 0)
		return false;
	const struct vip_config *vip = store_lookup_vip(state, &addr);
	const struct endpoint *e = vip != nullptr ? vip_config_lookup_endpoint(vip, protocol, port) : nullptr;
	return e != nullptr && vip_health_is_standby(state, vip, e, &unhealthy->addr);
}

uint32_t vip_health_count_standbys(const struct store *state, const struct vip_config *vip, const struct endpoint *e)
{
	uint32_t n = 0;
	for (uint32_t i = 0; vip->stays_at_holder && i < e->n_dips; i++)
		n += vip_health_is_standby(state, vip, e, &e->dips[i].dip);
	return n;
}

const char *vip_health_away(const struct store *state, const struct ip_addr *vip)
{
	if (store_lookup_vip_mark(state, OBJECT_VIP_BLACKHOLE, vip) != nullptr)
		return "withdrawn";
	return store_lookup_vip_mark(state, OBJECT_VIP_DIVERT, vip) != nullptr ? "diverted" : nullptr;
}

struct vip_health vip_health_of(const struct store *state, const struct vip_config *vip)
{
	struct vip_health h = { .n_endpoints = vip->n_endpoints, .away = vip_health_away(state, &vip->vip) };
	h.is_withdrawn = generations_is_withdrawn(state, vip);
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		struct endpoint_verdict v = vip_health_of_endpoint(state, vip, &vip->endpoints[i]);
		h.n_down += h.is_withdrawn || endpoint_is_down(&v);
		h.n_dips += v.n_dips;
		h.n_fit += v.n_fit;
		h.n_drained += v.n_drained;
		h.n_idle_backups += v.n_idle_backups;
		h.n_serving_backups += v.n_serving_backups;
		h.n_standby += vip_health_count_standbys(state, vip, &vip->endpoints[i]);
	}
	if (vip_config_has_vm(vip)) { // as one more endpoint, of one DIP
		const bool is_down = store_lookup_member(state, &vip->vip, &vip->vm.dip) == nullptr ||
		                     store_lookup_gone_host(state, &vip->vm.dip) != nullptr ||
		                     store_lookup_closed_port(state, &vip->vm.dip) != nullptr;
		h.n_endpoints++;
		h.n_dips++;
		h.n_down += is_down;
		h.n_fit += !is_down;
	}
	return h;
}

struct vip_health vip_health_among(const struct store *troubled, const struct vip_config *vip)
{
	const struct vip_config *found = store_lookup_vip(troubled, &vip->vip);
	if (found != nullptr)
		return vip_health_of(troubled, found);
	struct vip_health h = { .n_endpoints = vip->n_endpoints + vip_config_has_vm(vip),
		                    .n_dips = vip_config_has_vm(vip) };
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
		struct priority_counts counts = {};
		for (uint32_t i = 0; i < e->n_dips; i++)
			counts.n_eligible[endpoint_dip_priority(&e->dips[i])]++;
		const struct priority_choice choice = priorities_choose(e, &counts, 1);
		for (uint32_t priority = 2; priority <= LIMIT_PRIORITY; priority++) {
			if (priority <= choice.last)
				h.n_serving_backups += counts.n_eligible[priority];
			else
				h.n_idle_backups += counts.n_eligible[priority];
		}
		h.n_dips += e->n_dips;
	}
	h.n_fit = h.n_dips - h.n_idle_backups;
	return h;
}

enum vip_grade vip_health_grade(const struct vip_health *h)
{
	if (h->n_down > 0)
		return GRADE_DOWN;
	if (h->away != nullptr)
		return GRADE_AWAY;
	return h->n_fit + h->n_drained + h->n_standby + h->n_idle_backups < h->n_dips ? GRADE_REDUCED : GRADE_WHOLE;
}

const char *vip_health_format(const struct vip_health *h, char buf[VIP_HEALTH_TEXT_BYTES])
{
	buf[0] = '\0';
	if (vip_health_grade(h) == GRADE_AWAY)
		text_copy(buf, VIP_HEALTH_TEXT_BYTES, h->away);
	else if (h->n_endpoints > 0 && h->n_down == h->n_endpoints)
		text_copy(buf, VIP_HEALTH_TEXT_BYTES, h->is_withdrawn ? "down, withdrawn" : "down");
	else if (h->n_down > 0)
		text_format(buf, VIP_HEALTH_TEXT_BYTES, "%u of %u endpoints down", h->n_down, h->n_endpoints);
	else if (h->n_serving_backups > 0)
		text_format(buf, VIP_HEALTH_TEXT_BYTES, "%u of %u, on backups", h->n_fit, h->n_dips);
	else if (h->n_idle_backups > 0)
		text_format(buf, VIP_HEALTH_TEXT_BYTES, "%u of %u, %u as backup", h->n_fit, h->n_dips, h->n_idle_backups);
	else if (h->n_standby > 0)
		text_format(buf, VIP_HEALTH_TEXT_BYTES, "%u of %u, %u on standby", h->n_fit, h->n_dips, h->n_standby);
	else if (h->n_endpoints > 0)
		text_format(buf, VIP_HEALTH_TEXT_BYTES, "%u of %u", h->n_fit, h->n_dips);
	return buf;
}
