// What agents report of their VMs, and whether they are there, to marks in the replicated state:
//
//   HealthReport -> health_view --.
//                                 +-> one command of marks -> Raft -> generations
//   connections  -> host_watch ---'
//   PathReport   ------'
//
// One such command is under way at a time, and the next begins MARKS_SPACING_US after it at the earliest: what comes meanwhile goes
// together into that. What is refused, because another command came before, is worked out anew at once; after other failures
// in a second. While agents pour in, hosts that have not come yet are not taken for gone. Marks of hosts that are gone have a command of their own, so that no other can make it fail.
#include "manager/io/health/health_service.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "manager/core/health/ping_pace.h"
#include "manager/core/joining/dormant.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/refusals.h"
#include "manager/io/peers/roster.h"
#include "manager/io/health/path_service.h"
#include "manager/io/snat_stats.h"

#define MARKS_MAX 256 // of a command
#define MARKS_SPACING_US 50000
#define RETRY_US 1000000
#define RUSH_US 10000000 // of a leadership: so long they may pour in,
#define QUIET_US 500000 // that is, one comes in this time
#define CROWD_MS 100 // connections that wait for so long are a crowd,
#define CROWD_US 60000000 // of which hosts that are taken for gone may be a part for so long

_Static_assert(CONN_SUBSCRIBER_DEAD_MS + CONN_PING_PAUSE_USUAL_MS <=
                   HOST_WATCH_EXPECT_MS + 500, // the least host_gone_ms
               "agents leave a silent leader before its successor marks their hosts");
_Static_assert(CONN_SUBSCRIBER_DEAD_MS + CONN_PING_PAUSE_MAX_MS <=
                   HOST_WATCH_EXPECT_MS + PING_PACE_TIMEOUT_PINGS * PING_PACE_SLOW_MS,
               "also at the slowest pace");

struct marks_command {
	struct server *server;
	uint32_t leadership;
};

// ---- commands ----

static bool is_refusal(enum error_code code)
{
	return code == ERR_NOT_FOUND || code == ERR_CONFLICT || code == ERR_INVALID;
}

static void on_failed(struct server *s, const struct error *err)
{
	s->health->n_failed++;
	if (is_refusal(err->code))
		return;
	s->health->next = mono_add_us(server_now(), RETRY_US);
	log_warn("marks-not-made", "text=\"%s\"", err->text);
}

static void on_result(const struct error *err, uint64_t version, void *user)
{
	struct marks_command *c = user;
	struct server *s = c->server;
	if (c->leadership == s->leadership) {
		s->health->is_proposed = false;
		s->has_updates = true;
		if (err->code != 0)
			on_failed(s, err);
	}
	memory_free(c);
}

static void propose(struct server *s, const struct change_list *changes)
{
	struct error err = { 0 };
	struct marks_command *c = memory_array(1, sizeof *c);
	s->health->next = mono_add_us(server_now(), MARKS_SPACING_US);
	if (c == NULL) {
		error_set(&err, ERR_NO_MEMORY, "out of memory");
		on_failed(s, &err);
		return;
	}
	*c = (struct marks_command){ .server = s, .leadership = s->leadership };
	if (server_propose(s, &(struct state_command){ .changes = *changes }, on_result, c, &err) != 0) {
		memory_free(c);
		on_failed(s, &err);
		return;
	}
	s->health->is_proposed = true;
	s->health->n_marks += changes->n;
}

static void tell_all(struct server *s, struct event_list *events)
{
	for (uint32_t i = 0; i < events->n; i++)
		event_service_add(s, &events->items[i]);
	event_list_fini(events);
}

static struct mono_time later(struct mono_time a, struct mono_time b)
{
	return mono_is_before(a, b) ? b : a;
}

// Until when the rush of agents to a new leader lasts, or that of a crowd, unless another one comes.
static struct mono_time rush_end(const struct health_service *h)
{
	struct mono_time end = mono_add_us(h->subscribed, QUIET_US);
	struct mono_time latest = mono_add_us(h->begun, HOST_WATCH_EXPECT_MS * 1000ULL + RUSH_US);
	if (h->crowd_seen.us != 0) {
		end = later(end, mono_add_us(h->crowd_seen, QUIET_US));
		latest = later(latest, mono_add_us(h->crowd_begun, CROWD_US));
	}
	return mono_is_before(latest, end) ? latest : end;
}

// A host that is not connected may be among those that wait for their turn.
static void watch_crowd(struct server *s, struct mono_time now)
{
	struct health_service *h = s->health;
	if (conn_listener_turns(s->listener).longest_ms < CROWD_MS)
		return;
	if (h->crowd_seen.us == 0 || mono_elapsed_us(h->crowd_seen, now) > QUIET_US)
		h->crowd_begun = now;
	h->crowd_seen = now;
}

static struct mono_time last_word(struct mono_time now, uint64_t silent_ms)
{
	return mono_from_us(silent_ms * 1000 < now.us ? now.us - silent_ms * 1000 : 0);
}

// When a mark is due, the watch looks at who else is silent.
static void tell_last_words(struct server *s, struct mono_time now)
{
	if (!host_watch_needs_words(&s->health->hosts, &s->machine.state.store, now))
		return;
	for (uint32_t i = 0; i < s->roster->n; i++) {
		const struct node *node = s->roster->items[i];
		if (node->role == ROLE_AGENT)
			host_watch_on_word(&s->health->hosts, node->name, last_word(now, node_silent_ms(node)));
	}
}

static void find_changes(struct server *s, struct mono_time now, struct change_list *changes)
{
	const struct cluster_state *state = &s->machine.state;
	struct event_list events = { 0 };
	int code = 0;
	if (!mono_is_before(now, rush_end(s->health))) {
		tell_last_words(s, now);
		code = host_watch_step(&s->health->hosts, &state->store, now, MARKS_MAX, changes, &events);
	}
	tell_all(s, &events);
	if (code == 0 && changes->n == 0)
		code = health_view_next_changes(&s->health->view, state, MARKS_MAX, changes);
	// This comes last and alone, so that it overrules no result that has just arrived.
	const uint32_t n_new = s->health->first_probes.backends.n;
	if (code == 0 && changes->n == 0)
		code = first_probes_step(&s->health->first_probes, &s->health->view, &state->store, now, MARKS_MAX, changes);
	s->has_updates |= s->health->first_probes.backends.n != n_new; // for those who wait
	if (code != 0) // what has been found is good; the rest is due still
		s->health->next = mono_add_us(now, RETRY_US);
}

// ---- steps ----

static void on_wake(uv_timer_t *timer)
{
	struct server *s = timer->data;
	s->has_updates = true;
}

static void schedule(struct server *s, struct mono_time now)
{
	struct health_service *h = s->health;
	struct mono_time when;
	bool has_time = host_watch_next_time(&h->hosts, &s->machine.state.store.settings, &when);
	if (mono_is_before(now, rush_end(h))) { // then hosts are looked at again, whether or not one is due
		when = rush_end(h);
		has_time = true;
	}
	if (health_view_is_due(&h->view) && (!has_time || mono_is_before(h->next, when))) {
		when = h->next;
		has_time = true;
	}
	const struct mono_time soon = mono_add_us(now, MARKS_SPACING_US);
	if (h->first_probes.backends.n > 0 && (!has_time || mono_is_before(soon, when))) {
		when = soon;
		has_time = true;
	}
	if (has_time && mono_is_before(when, h->next))
		when = h->next;
	if (has_time && !h->is_proposed)
		uv_timer_start(&h->wake, on_wake, mono_elapsed_us(now, when) / 1000 + 1, 0);
	else
		uv_timer_stop(&h->wake);
}

static void step(struct server *s)
{
	struct health_service *h = s->health;
	struct mono_time now = server_now();
	struct change_list changes = { 0 };
	watch_crowd(s, now);
	if (!h->is_proposed && !mono_is_before(now, h->next)) {
		find_changes(s, now, &changes);
		refusals_add_to_marks(s, &changes);
		if (changes.n > 0)
			propose(s, &changes);
		change_list_fini(&changes);
	}
	if (!mono_is_before(now, rush_end(h)))
		path_service_step(s);
	schedule(s, now);
}

static void tick(struct server *s)
{
	s->has_updates |= host_watch_review(&s->health->hosts, &s->machine.state, server_now());
}

// ---- agents ----

void health_service_on_report(struct node *node, const struct health_report *report)
{
	struct server *s = node->server;
	struct error err = { 0 };
	s->health->n_reports++;
	s->has_updates = true;
	first_probes_on_report(&s->health->first_probes, report);
	if (health_view_on_report(&s->health->view, node->name, report) == 0)
		return;
	error_set(&err, ERR_NO_MEMORY, "out of memory");
	node_close(node, &err);
}

static void on_subscribe(struct node *node)
{
	if (node->role != ROLE_AGENT)
		return;
	struct server *s = node->server;
	s->health->subscribed = server_now();
	int code = host_watch_on_connect(&s->health->hosts, node->name, s->health->subscribed);
	if (code == 0)
		code = host_watch_expect(&s->health->hosts, &s->machine.state.store, node->name, s->health->subscribed);
	if (code != 0)
		log_warn("host-not-watched", "host=%s text=\"out of memory\"", node->name);
	s->has_updates = true;
}

// A host that fell silent has been away since its last word.
static void on_unsubscribe(struct node *node, const char *why)
{
	if (node->role != ROLE_AGENT)
		return;
	struct server *s = node->server;
	health_view_on_disconnect(&s->health->view, node->name);
	host_watch_on_disconnect(&s->health->hosts, node->name, last_word(server_now(), node->silent_ms),
	                         node->silent_ms == 0);
	s->has_updates = true;
}

static void on_ack(struct node *node)
{
	if (node->role != ROLE_AGENT)
		return;
	health_view_on_ack(&node->server->health->view, node->name, node_version(node));
}

static void on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result)
{
	if (first_probes_on_command(&s->health->first_probes, result) != 0)
		log_warn("marks-not-made", "text=\"out of memory\"");
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		health_view_on_change(&s->health->view, &s->machine.state, &c->key);
		if (c->key.kind == OBJECT_HOST && c->is_delete)
			host_watch_forget(&s->health->hosts, c->key.name);
		else if (c->key.kind == OBJECT_HOST &&
		         host_watch_expect(&s->health->hosts, &s->machine.state.store, c->key.name, server_now()) != 0)
			log_warn("host-not-watched", "host=%s text=\"out of memory\"", c->key.name);
	}
}

static uint32_t count_gone(const struct server *s, enum host_silence silence)
{
	const struct paged_array *gone = &s->machine.state.store.gone_hosts;
	uint32_t n = 0;
	for (uint32_t i = 0; i < gone->n; i++)
		n += store_mark_at(gone, i)->info.silence >= silence && !mark_is_dormant(&store_mark_at(gone, i)->info);
	return n;
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	const struct health_service *h = s->health;
	snat_stats_put(counters, n, "health_reports", h->n_reports);
	snat_stats_put(counters, n, "health_results_dropped", h->view.n_dropped);
	snat_stats_put(counters, n, "marks_proposed", h->n_marks);
	snat_stats_put(counters, n, "marks_failed", h->n_failed);
	snat_stats_put(counters, n, "hosts_silent", count_gone(s, HOST_SILENT));
	snat_stats_put(counters, n, "hosts_dead", count_gone(s, HOST_DEAD));
	snat_stats_put(counters, n, "hosts_away", host_watch_n_away(&h->hosts));
	snat_stats_put(counters, n, "fail_static", h->hosts.is_fail_static);
	snat_stats_put(counters, n, "path_asks", h->n_path_asks);
	snat_stats_put(counters, n, "path_reports", h->n_path_reports);
}

// ---- life ----

static int init(struct server *s)
{
	host_watch_init(&s->health->hosts);
	health_view_init(&s->health->view);
	return 0;
}

static void start(struct server *s)
{
	server_add_timer(s, &s->health->wake);
	server_add_timer(s, &s->health->ask_pause);
}

static void fini(struct server *s)
{
	host_watch_fini(&s->health->hosts);
	health_view_fini(&s->health->view);
	first_probes_fini(&s->health->first_probes);
}

static void begin(struct server *s)
{
	struct mono_time now = server_now();
	s->health->is_proposed = false;
	s->health->next = s->health->begun = now;
	health_view_clear(&s->health->view);
	if (host_watch_begin(&s->health->hosts, &s->machine.state.store, now) != 0)
		log_warn("hosts-not-watched", "text=\"out of memory\"");
}

static void health_service_end(struct server *s)
{
	s->health->is_proposed = false;
	health_view_clear(&s->health->view);
	first_probes_fini(&s->health->first_probes);
	host_watch_fini(&s->health->hosts);
	uv_timer_stop(&s->health->wake);
	uv_timer_stop(&s->health->ask_pause);
}

const struct service health_service_hooks = {
	SERVICE_STATE(health), .init = init,
	.start = start,        .fini = fini,
	.begin = begin,        .end = health_service_end,
	.step = step,          .tick = tick,
	.applied = on_applied, .node_up = on_subscribe,
	.node_ack = on_ack,    .node_down = on_unsubscribe,
	.fill = fill,
};
