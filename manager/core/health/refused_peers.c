#include "manager/core/health/refused_peers.h"

#include <string.h>

#include "common/model/conditions/conditions.h"

static struct refused_peer *find(const struct refused_peers *r, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < r->n; i++)
		if (ip_addr_equal(&r->items[i].addr, addr))
			return (struct refused_peer *)&r->items[i];
	return nullptr;
}

static struct refused_peer *find_or_add(struct refused_peers *r, const struct ip_addr *addr)
{
	struct refused_peer *p = find(r, addr);
	if (p != nullptr)
		return p;
	p = r->items;
	if (r->n < REFUSED_PEERS_MAX)
		p = &r->items[r->n++];
	else
		for (uint32_t i = 1; i < r->n; i++)
			p = mono_is_before(r->items[i].last, p->last) ? &r->items[i] : p;
	*p = (struct refused_peer){ .addr = *addr };
	return p;
}

static bool is_fresh(const struct refused_peer *p, struct mono_time now)
{
	return p->last.us != 0 && mono_elapsed_us(p->last, now) < REFUSED_FRESH_S * 1000000ull;
}

bool refused_peers_note(struct refused_peers *r, struct mono_time now, const struct ip_addr *addr, enum event_type type,
                        const char *object, const char *cause, struct cluster_event *ret_event)
{
	struct refused_peer *p = find_or_add(r, addr);
	char short_cause[EVENT_CAUSE_BYTES];
	char more[48] = "";
	text_format(short_cause, sizeof short_cause, "%s", cause);
	if (strcmp(p->cause, short_cause) != 0)
		p->told = (struct mono_time){};
	memcpy(p->cause, short_cause, sizeof p->cause);
	if (!is_fresh(p, now))
		p->since = now;
	p->last = now;
	if (p->told.us != 0 && mono_is_before(now, mono_add_us(p->told, REFUSED_AGAIN_S * 1000000ull)))
		return false;
	if (mono_is_before(now, r->next)) {
		r->n_untold++;
		return false;
	}
	if (r->n_untold > 0)
		text_format(more, sizeof more, "; %llu before it", (unsigned long long)r->n_untold);
	*ret_event = event_make(type, object, "%.125s%s", cause, more);
	p->told = now;
	r->n_untold = 0;
	r->next = mono_add_us(now, REFUSED_SPACING_S * 1000000ull);
	return true;
}

const struct refused_peer *refused_peers_lookup(const struct refused_peers *r, struct mono_time now,
                                                const struct ip_addr *addr)
{
	const struct refused_peer *p = find(r, addr);
	return p != nullptr && is_fresh(p, now) ? p : nullptr;
}

void refused_peer_add_to_cause(const struct refused_peer *p, char cause[CAUSE_BYTES])
{
	char before[CAUSE_BYTES];
	size_t n = strcspn(p->cause, "(,");
	n -= n > 0 && p->cause[n - 1] == ' ';
	memcpy(before, cause, sizeof before);
	text_format(cause, CAUSE_BYTES, "%.*s; %s", (int)n, p->cause, before);
}
