#include "hostagent/core/services/ejections.h"

#include "common/base/memory.h"

#define FRESH_S 10u

void ejections_fini(struct ejections *e)
{
	memory_free(e->items);
	*e = (struct ejections){ 0 };
}

bool ejections_add(struct ejections *e, const struct probe_result *service, struct mono_time now)
{
	for (uint32_t i = 0; i < e->n; i++) {
		const struct probe_result *r = &e->items[i].result;
		if (ip_addr_equal(&r->dip, &service->dip) && ip_addr_equal(&r->vip, &service->vip) &&
		    r->port == service->port && r->protocol == service->protocol)
			return false;
	}
	struct ejection *items = e->n < EJECTIONS_MAX ? memory_grow(e->items, e->n, &e->capacity, sizeof *items) : NULL;
	if (items == NULL)
		return false;
	e->items = items;
	struct ejection *x = &items[e->n++];
	*x = (struct ejection){ .result = *service, .until = mono_add_us(now, EJECTION_US) };
	x->result.is_passive = true;
	return true;
}

// Only a fresh failure ejects, so that a DIP gets another try when its time is over.
bool ejections_add_failing(struct ejections *e, const struct store *store, const struct traffic_failure *f,
                           struct mono_time now)
{
	const struct vip_config *vip = store_lookup_vip(store, &f->key.vip);
	const struct endpoint *endpoint =
		vip != NULL ? vip_config_lookup_endpoint(vip, f->key.protocol, f->key.port) : NULL;
	if (endpoint == NULL || endpoint->eject_after == 0 || f->n_failed < endpoint->eject_after || f->n_served > 0 ||
	    f->is_early || f->age_s > FRESH_S || (f->cause != TRAFFIC_REFUSED && f->cause != TRAFFIC_UNANSWERED))
		return false;
	struct probe_result service = {
		.dip = f->key.dip, .vip = f->key.vip, .protocol = f->key.protocol, .port = f->key.port
	};
	(void)text_copy(service.cause, sizeof service.cause,
	                f->cause == TRAFFIC_REFUSED ? "tcp: it refuses its clients"
	                                            : "tcp: it does not answer its clients");
	return ejections_add(e, &service, now);
}

void ejections_forget(struct ejections *e, bool may_tell)
{
	e->may_tell = may_tell;
	for (uint32_t i = 0; i < e->n; i++)
		e->items[i].is_told = false;
}

void ejections_collect(struct ejections *e, struct mono_time now, struct health_report *report)
{
	for (uint32_t i = e->n; i > 0; i--) {
		struct ejection *x = &e->items[i - 1];
		const bool is_over = !mono_is_before(now, x->until);
		x->result.is_healthy = is_over;
		if (e->may_tell && x->is_told == is_over && health_report_append(report, &x->result) == 0)
			x->is_told = !is_over;
		if (is_over && !x->is_told)
			*x = e->items[--e->n];
	}
}
