#include "manager/core/state/event_ring.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/core/index/addr_index.h"

struct event_place {
	uint64_t tenant; // a hash of its name; 0: none
	uint32_t n_of_tenant; // this event and the later ones; 0 without a tenant
	uint32_t item_idx;
};

int event_ring_init(struct event_ring *r)
{
	*r = (struct event_ring){ .places = memory_array(EVENTS_KEPT, sizeof *r->places) };
	r->items = memory_array(EVENTS_KEPT, sizeof *r->items);
	if (r->places != nullptr && r->items != nullptr)
		return 0;
	event_ring_fini(r);
	return ERR_NO_MEMORY;
}

void event_ring_fini(struct event_ring *r)
{
	memory_free(r->places);
	memory_free(r->items);
	*r = (struct event_ring){};
}

static const struct cluster_event *event_at(const struct event_ring *r, uint32_t i)
{
	return &r->items[r->places[i].item_idx];
}

// Returns the index of a free item, and drops an event if the ring is full. That event is the oldest of its tenant, so
// the counts of the other events stay right.
static uint32_t make_room(struct event_ring *r, uint64_t time_ms, bool has_shares)
{
	if (r->n < EVENTS_KEPT)
		return r->n;
	const bool is_protected = has_shares && time_ms < event_at(r, 0)->time_ms + EVENTS_PROTECTED_MS;
	uint32_t going = 0;
	for (uint32_t i = 0, most = EVENTS_SHARE - 1; is_protected && i + most < r->n; i++) {
		if (r->places[i].n_of_tenant > most) {
			most = r->places[i].n_of_tenant;
			going = i;
		}
	}
	const uint32_t item_idx = r->places[going].item_idx;
	memmove(r->places + going, r->places + going + 1, (--r->n - going) * sizeof *r->places);
	return item_idx;
}

static void append_event(struct event_ring *r, const struct cluster_event *e, uint64_t time_ms, bool has_shares)
{
	const uint64_t tenant = e->tenant[0] != '\0' ? addr_index_key_of_name(e->tenant) : 0;
	const uint32_t item_idx = make_room(r, time_ms, has_shares);
	struct cluster_event *item = &r->items[item_idx];
	*item = *e;
	item->seq = ++r->last_seq;
	item->time_ms = time_ms;
	item->what[sizeof item->what - 1] = item->object[sizeof item->object - 1] = '\0';
	item->cause[sizeof item->cause - 1] = '\0';
	if (r->copies != nullptr && event_list_append(r->copies, item) != 0)
		r->copies = nullptr; // the reader notices the missing numbers
	r->places[r->n++] = (struct event_place){ .tenant = tenant, .item_idx = item_idx };
	for (uint32_t i = 0; tenant != 0 && i < r->n; i++)
		r->places[i].n_of_tenant += r->places[i].tenant == tenant;
}

void event_ring_append(struct event_ring *r, const struct cluster_event *e, uint64_t time_ms)
{
	append_event(r, e, time_ms, true);
}

void event_ring_append_without_gap(struct event_ring *r, const struct cluster_event *e, uint64_t time_ms)
{
	append_event(r, e, time_ms, false);
}

static uint32_t count_up_to(const struct event_ring *r, uint64_t seq)
{
	uint32_t low = 0;
	for (uint32_t high = r->n; low < high;) {
		const uint32_t middle = low + (high - low) / 2;
		if (event_at(r, middle)->seq <= seq)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

const struct cluster_event *event_ring_after(const struct event_ring *r, uint64_t seq)
{
	const uint32_t i = count_up_to(r, seq);
	return i < r->n ? event_at(r, i) : nullptr;
}

uint64_t event_ring_count_lost(const struct event_ring *r, uint64_t seq)
{
	return seq < r->last_seq ? r->last_seq - seq - (r->n - count_up_to(r, seq)) : 0;
}

uint32_t event_ring_count_recent(const struct event_ring *r, const char *what, uint64_t now_ms, uint64_t age_ms)
{
	uint32_t n = 0;
	for (uint32_t i = r->n; i-- > 0 && event_at(r, i)->time_ms + age_ms > now_ms;)
		n += strcmp(event_at(r, i)->what, what) == 0;
	return n;
}

int event_ring_get_all(const struct event_ring *r, struct event_list *ret_list)
{
	SCOPED(event_list_fini) struct event_list list = {};
	for (const struct cluster_event *e = event_ring_after(r, 0); e != nullptr; e = event_ring_after(r, e->seq))
		TRY(event_list_append(&list, e));
	*ret_list = TAKE(list);
	return 0;
}

void event_ring_restore(struct event_ring *r, const struct event_list *list)
{
	for (uint32_t i = 0; i < list->n; i++) {
		const struct cluster_event *e = &list->items[i];
		if (e->seq <= r->last_seq) // the earlier events have another numbering
			r->n = 0;
		r->last_seq = e->seq - 1;
		event_ring_append(r, e, e->time_ms);
	}
}
