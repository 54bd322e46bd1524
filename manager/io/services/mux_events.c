// What is told of muxes as events: that one is down or up again, and its states. A mux is up while it is subscribed; a new leader
// takes up all that the events do not call down, and gives them MUX_WATCH_EXPECT_MS to come. Each tells its state when asked, which
// happens when it subscribes, and unasked when it changes. Fencing is told by snat_service.c.
#include "manager/io/services/mux_events.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/model/conditions/conditions.h"
#include "common/model/stored_causes.h"
#include "manager/core/health/refused_peers.h"
#include "manager/core/muxes/mux_watch.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/refusals.h"
#include "manager/io/peers/roster.h"

// What was told of a mux.
struct mux_events {
	char name[NAME_BYTES];
	char state[32]; // as it says; "": not known
	bool is_up;
	bool is_overloaded;
	uint32_t n_routers; // with which it had BGP sessions in its last status
	struct ip_addr routers[BGP_SESSIONS_MAX];
};

struct told_muxes {
	uint32_t n;
	struct mux_events items[LIMIT_MUXES];
};

static struct mux_events *find(struct server *s, const char *mux)
{
	for (uint32_t i = 0; i < s->mux_events->n; i++)
		if (strcmp(s->mux_events->items[i].name, mux) == 0)
			return &s->mux_events->items[i];
	return NULL;
}

// NULL: there are more than a state can have, of which nothing is told.
static struct mux_events *find_or_add(struct server *s, const char *mux)
{
	struct mux_events *m = find(s, mux);
	if (m != NULL || s->mux_events->n == LIMIT_MUXES)
		return m;
	m = &s->mux_events->items[s->mux_events->n++];
	*m = (struct mux_events){ .is_up = true }; // that it has joined is an event already
	(void)text_copy(m->name, sizeof m->name, mux);
	return m;
}

static void tell_down(struct server *s, struct mux_events *m, const char *why)
{
	const struct node_info *mux = store_lookup_mux(&s->machine.state.store, m->name);
	const struct refused_peer *refused = mux != NULL ? refusals_lookup(s, mux) : NULL;
	struct cluster_event e = event_make(EVENT_MUX_DOWN, m->name, "%s%s%s", why, refused != NULL ? "; " : "",
	                                    refused != NULL ? refused->cause : "");
	m->is_up = false;
	event_service_add(s, &e);
}

// ---- what the events say ----

static void take_event(struct server *s, const struct cluster_event *e)
{
	bool is_down = event_is(e, EVENT_MUX_DOWN);
	bool is_up = event_is(e, EVENT_MUX_UP) || event_is(e, EVENT_MUX_JOINED);
	bool is_state = event_is(e, EVENT_MUX_STATE);
	struct mux_events *m = is_down || is_up || is_state ? find(s, e->object) : NULL;
	if (m == NULL)
		return;
	if (is_state)
		(void)cause_read_mux_state(e->cause, m->state, sizeof m->state);
	else
		m->is_up = is_up;
}

static void begin(struct server *s)
{
	const struct cluster_state *state = &s->machine.state;
	s->mux_events->n = 0;
	s->muxes_expected_until = mono_add_us(server_now(), MUX_WATCH_EXPECT_MS * 1000ULL);
	for (uint32_t i = 0; i < state->store.muxes.n; i++)
		(void)find_or_add(s, store_mux(&state->store, i)->name);
	const struct cluster_event *e = event_ring_after(&state->events, 0);
	for (; e != NULL; e = event_ring_after(&state->events, e->seq))
		take_event(s, e);
}

// ---- what happens ----

static void on_subscribe(struct node *node)
{
	if (node->role != ROLE_MUX)
		return;
	struct server *s = node->server;
	struct mux_events *m = find_or_add(s, node->name);
	if (m != NULL)
		m->is_overloaded = false; // what it was is not known to this process; it tells when it is
	if (m != NULL && !m->is_up) {
		struct cluster_event e =
			event_make(EVENT_MUX_UP, m->name, "connected from %s, program %s, has version %llu", node_address(node),
		               node->subscribe->program_version, (unsigned long long)node->subscribe->have_version);
		m->is_up = true;
		event_service_add(s, &e);
	}
	node_ask_status(node);
}

static void on_unsubscribe(struct node *node, const char *why)
{
	if (node->role != ROLE_MUX || node->is_replaced)
		return;
	struct mux_events *m = find(node->server, node->name);
	if (m != NULL && m->is_up && server_is_serving(node->server))
		tell_down(node->server, m, why);
}

static void remember_routers(struct mux_events *m, const struct node_status *status)
{
	for (m->n_routers = 0; m->n_routers < status->n_sessions && m->n_routers < BGP_SESSIONS_MAX; m->n_routers++)
		m->routers[m->n_routers] = status->sessions[m->n_routers].router;
}

void mux_events_add_sessions(struct server *s, struct node_status *status)
{
	const struct mux_events *m = find(s, status->name);
	if (m == NULL || m->n_routers == 0)
		return;
	status->sessions = memory_array(m->n_routers, sizeof *status->sessions);
	for (uint32_t i = 0; status->sessions != NULL && i < m->n_routers; i++)
		status->sessions[status->n_sessions++] = (struct bgp_session){ .router = m->routers[i], .state = "Unknown" };
}

static void on_status(struct node *node, const struct node_status *status)
{
	if (node->role != ROLE_MUX)
		return;
	struct mux_events *m = find(node->server, node->name);
	if (m == NULL || status->state[0] == '\0')
		return;
	remember_routers(m, status);
	if (strcmp(m->state, status->state) == 0)
		return;
	struct cluster_event e =
		event_make(EVENT_MUX_STATE, m->name, "%s%s%s", status->state, m->state[0] != '\0' ? ", before " : "", m->state);
	memcpy(m->state, status->state, sizeof m->state);
	event_service_add(node->server, &e);
}

// Reports come repeatedly; only the change is an event. A new leader hears of an overload that lasts, and says so again.
void mux_events_on_overload(struct node *node, const struct overload_report *r)
{
	struct mux_events *m = find(node->server, node->name);
	if (m == NULL || m->is_overloaded == r->is_overloaded)
		return;
	m->is_overloaded = r->is_overloaded;
	char vip[IP_ADDR_TEXT_BYTES] = "none";
	if (r->n_talkers > 0)
		ip_addr_format(&r->talkers[0].vip, vip);
	struct cluster_event e =
		r->is_overloaded
			? event_make(EVENT_MUX_OVERLOADED, m->name, "%llu packets/s arrive, %llu can be served; top talker %s",
	                     (unsigned long long)r->offered_pps, (unsigned long long)r->capacity_pps, vip)
			: event_make(EVENT_MUX_OVERLOAD_OVER, m->name, "after %llu ms", (unsigned long long)r->lasted_ms);
	event_service_add(node->server, &e);
}

static void forget(struct server *s, const char *mux)
{
	struct mux_events *m = find(s, mux);
	if (m != NULL)
		*m = s->mux_events->items[--s->mux_events->n];
}

static void run(struct server *s)
{
	if (mono_is_before(server_now(), s->muxes_expected_until))
		return;
	for (uint32_t i = 0; i < s->mux_events->n; i++) {
		struct mux_events *m = &s->mux_events->items[i];
		if (m->is_up && roster_lookup(s->roster, ROLE_MUX, m->name) == NULL)
			tell_down(s, m, "did not connect to the new leader");
	}
}

static void on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result)
{
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (c->key.kind == OBJECT_MUX && c->is_delete)
			forget(s, c->key.name);
	}
}

const struct service mux_events_hooks = {
	SERVICE_STATE(mux_events),   .begin = begin,          .second = run,
	.applied = on_applied,       .node_up = on_subscribe, .node_status = on_status,
	.node_down = on_unsubscribe,
};
