// Reports troubles (common/model/trouble.h) as events: one when a trouble begins, and one when it is over. Every status
// of a mux or agent lists all its troubles. A new leader learns the reported ones from the events, so that it repeats
// none. A node that is not connected keeps its troubles, since nobody knows that they are over.
#include "manager/io/services/trouble_events.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"

struct told_trouble {
	enum node_role role;
	char node[NAME_BYTES];
	char what[TROUBLE_WHAT_BYTES];
	char object[NAME_BYTES];
	uint64_t since_ms;
};

// The troubles of muxes and agents that events speak of, and that are not over.
struct trouble_events {
	uint32_t n;
	uint32_t capacity;
	struct told_trouble *items; // ascending by node, word and object
};

static int compare_nodes(const void *key, const void *item)
{
	const struct told_trouble *a = key;
	const struct told_trouble *b = item;
	return a->role != b->role ? (int)a->role - (int)b->role : strcmp(a->node, b->node);
}

static int compare(const void *key, const void *item)
{
	const struct told_trouble *a = key;
	const struct told_trouble *b = item;
	int order = compare_nodes(a, b);
	if (order == 0)
		order = strcmp(a->what, b->what);
	return order != 0 ? order : strcmp(a->object, b->object);
}

static struct told_trouble make(enum node_role role, const char *node, const struct trouble *t)
{
	struct told_trouble told = { .role = role, .since_ms = t->since_ms };
	text_copy(told.node, sizeof told.node, node);
	memcpy(told.what, t->what, sizeof told.what);
	memcpy(told.object, t->object, sizeof told.object);
	return told;
}

static struct told_trouble *lookup(struct trouble_events *e, const struct told_trouble *key)
{
	return sorted_lookup(key, e->items, e->n, sizeof *e->items, compare);
}

// Returns false if the trouble is there already, or if out of memory: the next status then reports it again.
static bool add(struct trouble_events *e, const struct told_trouble *t)
{
	bool is_there;
	uint32_t i = sorted_find(t, e->items, e->n, sizeof *e->items, compare, &is_there);
	struct told_trouble *items = is_there ? nullptr : memory_grow(e->items, e->n, &e->capacity, sizeof *items);
	if (items == nullptr)
		return false;
	e->items = items;
	memmove(&items[i + 1], &items[i], (e->n - i) * sizeof *items);
	items[i] = *t;
	e->n++;
	return true;
}

static void remove_at(struct trouble_events *e, uint32_t i)
{
	e->n--;
	memmove(&e->items[i], &e->items[i + 1], (e->n - i) * sizeof *e->items);
}

// Where those of a node begin, which are in a row.
static uint32_t find_node(const struct trouble_events *e, const struct told_trouble *node)
{
	bool is_there;
	return sorted_find(node, e->items, e->n, sizeof *e->items, compare_nodes, &is_there);
}

// ---- what the events say ----

// A mux and a host may have the same name, which is all that an event says: then both have the trouble until they say that they have not.
static void take_event(struct server *s, const struct cluster_event *event)
{
	const struct store *store = &s->machine.state.store;
	struct trouble t;
	bool is_over;
	if (!trouble_read_event(event, &t, &is_over))
		return;
	for (enum node_role role = ROLE_MUX; role <= ROLE_AGENT; role++) {
		const bool is_known = role == ROLE_MUX ? store_lookup_mux(store, event->object) != nullptr
		                                       : store_lookup_host(store, event->object) != nullptr;
		const struct told_trouble told = make(role, event->object, &t);
		struct told_trouble *known = lookup(s->troubles, &told);
		if (known != nullptr && is_over)
			remove_at(s->troubles, (uint32_t)(known - s->troubles->items));
		else if (is_known && !is_over)
			(void)add(s->troubles, &told);
	}
}

static void begin(struct server *s)
{
	const struct event_ring *events = &s->machine.state.events;
	s->troubles->n = 0;
	const struct cluster_event *e = event_ring_after(events, 0);
	for (; e != nullptr; e = event_ring_after(events, e->seq))
		take_event(s, e);
}

static void fini(struct server *s)
{
	memory_free(s->troubles->items);
}

// ---- what happens ----

static void on_subscribe(struct node *node)
{
	if (node->role != ROLE_AGENT) // mux_events.c asks the muxes
		return;
	struct server *s = node->server;
	const struct told_trouble key = make(node->role, node->name, &(struct trouble){});
	uint32_t i = find_node(s->troubles, &key);
	if (i < s->troubles->n && compare_nodes(&key, &s->troubles->items[i]) == 0)
		node_ask_status(node);
}

static void report_begun(struct server *s, const char *node, const struct trouble *t)
{
	struct cluster_event e = trouble_make_begin_event(t, node);
	event_service_add(s, &e);
}

static void report_over(struct server *s, const struct told_trouble *told)
{
	struct trouble t = {};
	uint64_t now_ms = server_clock_ms();
	memcpy(t.what, told->what, sizeof t.what);
	memcpy(t.object, told->object, sizeof t.object);
	struct cluster_event e =
		trouble_make_end_event(&t, told->node, now_ms > told->since_ms ? now_ms - told->since_ms : 0);
	event_service_add(s, &e);
}

static void on_status(struct node *node, const struct node_status *status)
{
	struct server *s = node->server;
	const char *name = node->name;
	if (!server_is_serving(s)) // it goes to the next leader, too
		return;
	for (uint32_t i = 0; i < status->n_troubles; i++) {
		const struct told_trouble told = make(node->role, name, &status->troubles[i]);
		if (add(s->troubles, &told))
			report_begun(s, name, &status->troubles[i]);
	}
	const struct told_trouble key = make(node->role, name, &(struct trouble){});
	uint32_t i = find_node(s->troubles, &key);
	while (i < s->troubles->n && compare_nodes(&key, &s->troubles->items[i]) == 0) {
		const struct told_trouble *told = &s->troubles->items[i];
		if (trouble_lookup_word(status->troubles, status->n_troubles, told->what, told->object) != nullptr) {
			i++;
			continue;
		}
		report_over(s, told);
		remove_at(s->troubles, i);
	}
}

static void forget(struct server *s, enum node_role role, const char *node)
{
	const struct told_trouble key = make(role, node, &(struct trouble){});
	uint32_t i = find_node(s->troubles, &key);
	while (i < s->troubles->n && compare_nodes(&key, &s->troubles->items[i]) == 0)
		remove_at(s->troubles, i);
}

static void on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result)
{
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if ((c->key.kind == OBJECT_MUX || c->key.kind == OBJECT_HOST) && c->is_delete)
			forget(s, c->key.kind == OBJECT_MUX ? ROLE_MUX : ROLE_AGENT, c->key.name);
	}
}

const struct service trouble_events_hooks = {
	SERVICE_STATE(troubles),  .fini = fini, .begin = begin, .applied = on_applied, .node_up = on_subscribe,
	.node_status = on_status,
};
