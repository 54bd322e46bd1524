// Warns of certificates that end soon: those of all managers, of the authorities, and of the muxes and agents that are connected to the
// leader. What a peer showed when it connected may have been renewed since, so it is asked before anything is said of it. People and
// programs are looked at when they connect (trust/last_seen.c).
#include "manager/io/trust/certificate_watch.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/io/rpc/manager_link.h"
#include "common/model/conditions/conditions.h"
#include "manager/io/manager_poll.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"
#include "manager/io/snat_stats.h"

#define AGAIN_MS (24 * 3600 * 1000u)
#define POLL_MS 1000u
#define POLL_FOR_MS 5000u
#define DAY_S (24 * 3600u)

// The certificates of managers and authorities that end soon. All times are of the loop's clock.
struct certificate_watch {
	uint64_t own_due_ms; // not looked at before
	uint64_t authorities_due_ms;
	uint32_t n_authorities; // in ca.crt, when they were looked at
	uint64_t managers_due_ms;
	struct manager_poll *poll; // of other managers, for what they show now
	uint64_t quiet_until_ms[REPLICAS_MAX]; // of the managers in the order of the state
	uint64_t issuer_hash; // of the text that was parsed last
	struct certificate issuer;
};

void certificate_watch_tell(struct server *s, const char *whose, uint64_t days)
{
	struct cluster_event e =
		event_make(EVENT_CERTIFICATE_ENDS, whose,
	               "%llu days are left (see `anantactl pki show` on that machine); renew it", (unsigned long long)days);
	event_service_add(s, &e);
}

static void check_own(struct server *s, uint64_t now_ms)
{
	const struct certificate *c = credentials_certificate(s->credentials);
	char name[NAME_BYTES];
	if (now_ms < s->certificates->own_due_ms)
		return;
	conn_refresh(s->credentials);
	if (server_clock_ms() / 1000 < certificate_warn_s(c))
		return;
	s->certificates->own_due_ms = now_ms + AGAIN_MS;
	(void)text_format(name, sizeof name, "manager %llu", (unsigned long long)s->config.id);
	certificate_watch_tell(s, name, certificate_days_left(c, server_clock_ms() / 1000));
}

// Each description of this manager needs it, and parsing takes a millisecond. NULL: there is no usable issuer.
static const struct certificate *read_issuer(const struct server *s)
{
	struct certificate_watch *w = s->certificates;
	struct error err = { 0 };
	char *pem;
	if (s->config.issuer.dir[0] == '\0' || credentials_read_text(s->config.issuer.dir, "ca.crt", &pem, &err) != 0)
		return NULL;
	const uint64_t hash = hash_bytes(pem, strlen(pem), 0) | 1;
	if (hash != w->issuer_hash)
		w->issuer_hash = certificate_parse(pem, &w->issuer, &err) == 0 ? hash : 0;
	memory_free(pem);
	return w->issuer_hash != 0 ? &w->issuer : NULL;
}

// The one of ca.crt and the issuer that is warned of first.
static struct certificate first_authority(const struct server *s)
{
	struct certificate first = { .until_s = UINT32_MAX };
	const struct certificate *issuer = read_issuer(s);
	uint32_t n;
	const struct certificate *all = credentials_authorities(s->credentials, &n);
	for (uint32_t i = 0; i < n; i++)
		if (i == 0 || certificate_warn_s(&all[i]) < certificate_warn_s(&first))
			first = all[i];
	if (issuer != NULL && certificate_warn_s(issuer) < certificate_warn_s(&first))
		first = *issuer;
	return first;
}

static void check_authorities(struct server *s, uint64_t now_ms)
{
	char name[CERTIFICATE_NAME_BYTES];
	struct certificate_watch *w = s->certificates;
	uint32_t n_authorities;
	(void)credentials_authorities(s->credentials, &n_authorities);
	if (now_ms < w->authorities_due_ms && w->n_authorities == n_authorities)
		return;
	w->n_authorities = n_authorities;
	const struct certificate first = first_authority(s);
	const bool is_due = server_clock_ms() / 1000 >= certificate_warn_s(&first);
	w->authorities_due_ms = now_ms + (is_due ? AGAIN_MS : AGAIN_MS / 24);
	if (is_due)
		certificate_watch_tell(s, certificate_format_name(first.subject, name),
		                       certificate_days_left(&first, server_clock_ms() / 1000));
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	const struct certificate first = first_authority(s);
	const uint64_t now_s = server_clock_ms() / 1000;
	snat_stats_put(counters, n, "authority_days", certificate_days_left(&first, now_s));
	snat_stats_put(counters, n, "authority_due", now_s >= certificate_warn_s(&first));
}

// ---- the other managers ----

static void on_manager(const struct conn *c, const struct cluster_reply *reply, void *user)
{
	struct server *s = user;
	const struct store *store = &s->machine.state.store;
	char name[NAME_BYTES];
	for (uint32_t i = 0; i < store->managers.n && i < REPLICAS_MAX; i++) {
		if (store_manager(store, i)->id != reply->id || uv_now(s->loop) < s->certificates->quiet_until_ms[i] ||
		    counter_value(reply->counters, reply->n_counters, LINK_CERTIFICATE_DUE_COUNTER, 0) == 0)
			continue;
		s->certificates->quiet_until_ms[i] = uv_now(s->loop) + POLL_FOR_MS * 2;
		(void)text_format(name, sizeof name, "manager %llu", (unsigned long long)reply->id);
		certificate_watch_tell(s, name, counter_value(reply->counters, reply->n_counters, LINK_CERTIFICATE_COUNTER, 0));
	}
}

static void on_poll_closed(void *user)
{
	server_release(user);
}

static void end(struct server *s)
{
	manager_poll_destroy(s->certificates->poll, on_poll_closed, s);
	s->certificates->poll = NULL;
}

static bool is_manager_due(const struct server *s, const struct manager_info *m)
{
	const struct conn *c = replica_conn_of(s->replica, m->id);
	return c != NULL && server_clock_ms() / 1000 >= certificate_warn_s(conn_certificate(c));
}

static void list_due_managers(struct manager_poll *poll, void *user)
{
	const struct server *s = user;
	const struct store *store = &s->machine.state.store;
	for (uint32_t i = 0; i < store->managers.n; i++)
		if (is_manager_due(s, store_manager(store, i)))
			manager_poll_add(poll, store_manager(store, i)->api);
}

static void check_managers(struct server *s, uint64_t now_ms)
{
	static const struct manager_poll_handler handler = { .list = list_due_managers, .on_reply = on_manager };
	const struct store *store = &s->machine.state.store;
	struct certificate_watch *w = s->certificates;
	if (now_ms < w->managers_due_ms) {
		if (now_ms >= w->managers_due_ms - AGAIN_MS + POLL_FOR_MS)
			end(s);
		return;
	}
	for (uint32_t i = 0; i < store->managers.n && w->poll == NULL; i++) {
		if (!is_manager_due(s, store_manager(store, i)) ||
		    manager_poll_create(s->loop, s->credentials, POLL_MS, &handler, s, &w->poll) != 0)
			continue;
		s->n_open++;
	}
	if (w->poll != NULL)
		w->managers_due_ms = now_ms + AGAIN_MS;
}

// ---- muxes and agents ----

static void check_node(struct node *node, uint64_t now_ms)
{
	if (now_ms < node->certificate_due_ms || server_clock_ms() / 1000 < certificate_warn_s(node_certificate(node)))
		return;
	node->certificate_due_ms = now_ms + AGAIN_MS;
	node_ask_status(node);
}

static void run(struct server *s)
{
	const uint64_t now_ms = uv_now(s->loop);
	check_own(s, now_ms);
	check_authorities(s, now_ms);
	check_managers(s, now_ms);
	for (uint32_t i = 0; i < s->roster->n; i++)
		check_node(s->roster->items[i], now_ms);
}

// Of whatever status a node tells: only of one whose certificate was to end soon is anything said, once a day.
static void on_status(struct node *node, const struct node_status *status)
{
	const struct certificate *shown = node_certificate(node);
	uint64_t warn_days = (shown->until_s - certificate_warn_s(shown)) / DAY_S + 1;
	if (node->certificate_due_ms == 0 || node->certificate_due_ms == node->certificate_told_ms)
		return;
	for (uint32_t i = 0; i < status->n_counters; i++) {
		if (strcmp(status->counters[i].name, LINK_CERTIFICATE_COUNTER) != 0)
			continue;
		if (status->counters[i].value <= warn_days)
			certificate_watch_tell(node->server, node->name, status->counters[i].value);
		node->certificate_told_ms = node->certificate_due_ms;
	}
}

const struct service certificate_watch_hooks = {
	SERVICE_STATE(certificates), .end = end, .second = run, .node_status = on_status, .fill = fill, .stop = end,
};
