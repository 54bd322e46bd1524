#include "hostagent/core/services/ejections.h"

#include "common/base/memory.h"

void ejections_fini(struct ejections *e)
{
	memory_free(e->items);
	*e = (struct ejections){ 0 };
}

bool ejections_add(struct ejections *e, const struct probe_result *service, struct mono_time now)
{
	for (uint32_t i = 0; i < e->n; i++) {
		const struct probe_result *r = &e->items[i].result;
		if (ip_addr_equal(&r->dip, &service->dip) && ip_addr_equal(&r->vip, &service->vip) && r->port == service->port)
			return false;
	}
	struct ejection *items = e->n < EJECTIONS_MAX ? memory_grow(e->items, e->n, &e->capacity, sizeof *items) : NULL;
	if (items == NULL)
		return false;
	e->items = items;
	struct ejection *x = &items[e->n++];
	*x = (struct ejection){ .result = *service, .until = mono_add_us(now, EJECTION_US) };
	x->result.is_passive = true;
	(void)text_copy(x->result.cause, sizeof x->result.cause, "udp: port unreachable for several clients");
	return true;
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
