#include "hostagent/core/health/probes/port_watch.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/base/text.h"

void port_watch_fini(struct port_watch *w)
{
	memory_free(w->ports);
	*w = (struct port_watch){};
}

static struct watched_port *find(const struct port_watch *w, const struct ip_addr *dip)
{
	return sorted_lookup(dip, w->ports, w->n, sizeof *w->ports, ip_addr_compare_items); // they begin with it
}

static uint32_t count_local(const struct store *store, const char *host)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < store->dips.n; i++)
		n += strcmp(store_dip(store, i)->host, host) == 0;
	return n;
}

int port_watch_configure(struct port_watch *w, const struct store *store, const char *host)
{
	struct port_watch next = { .ports = memory_array(count_local(store, host), sizeof *next.ports) };
	if (next.ports == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < store->dips.n; i++) {
		const struct dip_info *dip = store_dip(store, i);
		if (strcmp(dip->host, host) != 0)
			continue;
		const struct watched_port *old = find(w, &dip->dip);
		next.ports[next.n++] = old != nullptr ? *old : (struct watched_port){ .dip = dip->dip };
	}
	port_watch_fini(w);
	*w = next;
	return 0;
}

void port_watch_set(struct port_watch *w, const struct ip_addr *dip, bool is_open, const char *cause,
                    struct mono_time now)
{
	struct watched_port *p = find(w, dip);
	const enum port_state state = is_open ? PORT_OPEN : PORT_SHUT;
	if (p == nullptr || p->state == state)
		return;
	if (!is_open) {
		p->closes = p->state == PORT_OPEN ? mono_add_us(now, PORT_GRACE_MS * 1000ULL) : now;
		text_copy(p->cause, sizeof p->cause, cause);
	}
	p->state = state;
}

bool port_watch_is_known(const struct port_watch *w)
{
	for (uint32_t i = 0; i < w->n; i++)
		if (w->ports[i].state == PORT_UNKNOWN)
			return false;
	return true;
}

static bool is_closed(const struct watched_port *p, struct mono_time now)
{
	return p->state == PORT_SHUT && !mono_is_before(now, p->closes);
}

bool port_watch_due(const struct port_watch *w, struct mono_time *ret_due)
{
	bool is_any = false;
	for (uint32_t i = 0; i < w->n; i++) {
		const struct watched_port *p = &w->ports[i];
		if (p->state != PORT_SHUT || p->is_told || (is_any && !mono_is_before(p->closes, *ret_due)))
			continue;
		*ret_due = p->closes;
		is_any = true;
	}
	return is_any;
}

void port_watch_forget(struct port_watch *w)
{
	for (uint32_t i = 0; i < w->n; i++)
		w->ports[i].is_told = false;
}

int port_watch_append(struct port_watch *w, struct mono_time now, struct health_report *report)
{
	for (uint32_t i = 0; i < w->n; i++) {
		struct watched_port *p = &w->ports[i];
		struct probe_result result = probe_result_of_port(&p->dip);
		result.is_healthy = !is_closed(p, now);
		if (p->is_told == !result.is_healthy)
			continue;
		if (!result.is_healthy)
			text_copy(result.cause, sizeof result.cause, p->cause);
		if (health_report_append(report, &result) != 0)
			return ERR_NO_MEMORY;
		p->is_told = !result.is_healthy;
	}
	return 0;
}

uint32_t port_watch_n_closed(const struct port_watch *w, struct mono_time now)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < w->n; i++)
		n += is_closed(&w->ports[i], now);
	return n;
}
