#include "manager/io/services/history_bounds.h"

#include "common/base/sorted.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/generations.h"
#include "manager/io/peers/event_service.h"

enum { HISTORIES_PER_SECOND = 2000, EVENTS_PER_SECOND = 4 };

struct history_bounds {
	uint32_t next_idx; // in the store's histories
	struct addr_list found; // VIPs at a bound, in this pass
	struct addr_list reported; // those of the pass before, as a set
};

static void scan_histories(struct server *s)
{
	struct history_bounds *b = s->history_bounds;
	const struct store *store = &s->machine.state.store;
	uint32_t n_events = 0;
	for (uint32_t n = 0; b->next_idx < store->histories.n; n++) {
		if (n == HISTORIES_PER_SECOND || n_events == EVENTS_PER_SECOND)
			return;
		const struct vip_history *h = store_history(store, b->next_idx++);
		const char *bound = generations_find_bound(h);
		if (bound == nullptr || addr_list_append(&b->found, &h->vip) != 0 ||
		    sorted_lookup(&h->vip, b->reported.items, b->reported.n, sizeof h->vip, ip_addr_compare_items) != nullptr)
			continue;
		const struct cluster_event e = event_make(EVENT_HISTORY_AT_LIMIT, IP_ADDR_TEXT(&h->vip), "%s", bound);
		event_service_add(s, &e);
		n_events++;
	}
	addr_list_fini(&b->reported);
	addr_list_make_set(&b->found);
	*b = (struct history_bounds){ .reported = b->found };
}

static void forget_findings(struct server *s)
{
	addr_list_fini(&s->history_bounds->found);
	addr_list_fini(&s->history_bounds->reported);
	*s->history_bounds = (struct history_bounds){};
}

const struct service history_bounds_hooks = {
	SERVICE_STATE(history_bounds),
	.second = scan_histories,
	.end = forget_findings,
	.fini = forget_findings,
};
