#include "manager/io/queries/state_query.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/announced.h"
#include "manager/core/pools/pool_search.h"
#include "manager/core/queries/host_vms.h"
#include "manager/core/queries/query_answer.h"
#include "manager/core/state/plain_rules.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/questions.h"
#include "manager/io/peers/replies.h"
#include "manager/io/peers/reply_filters.h"
#include "manager/io/snat_stats.h"

#define RESOLVER_SILENCE_MS 15000 // longer than a resolver waits for a leader that has died

struct heard_resolver {
	struct ip_addr address;
	uint64_t heard_ms; // or when this leader first missed it
};

struct state_queries {
	struct heard_resolver resolvers[LIMIT_RESOLVERS]; // in the order of the settings
	uint64_t n_pages;
	uint64_t n_objects;
	uint64_t n_whole;
};

// The search goes on behind the other queries that wait.
static void resume_later(struct peer *p, struct message *request, const struct query_cursor *from)
{
	request->state_request.query.from = *from;
	struct held_message *h = held_message_create(p, request);
	if (h == nullptr)
		return;
	memset(&request->state_request, 0, sizeof request->state_request);
	request->type = MESSAGE_STATE_REQUEST; // its holder releases a slot by the type
	questions_add(p->server, h);
}

static void add_pool_usage(struct server *s, struct change_list *objects)
{
	const struct pool_facts facts =
		state_index_pool_facts(&server_readable_state(s)->index, &server_readable_state(s)->store);
	for (uint32_t i = 0; i < objects->n; i++) {
		struct change *c = &objects->items[i];
		for (int family = 0; c->key.kind == OBJECT_POOL && family < 2; family++)
			c->pool->usage[family] = pool_usage_of(&facts, c->pool, family == 0, server_state_ms(s));
	}
}

static void add_announcements(struct server *s, struct change_list *objects)
{
	const struct store *store = &server_readable_state(s)->store;
	for (uint32_t i = 0; i < objects->n; i++) {
		struct change *c = &objects->items[i];
		const struct vip_config *whole = c->key.kind == OBJECT_VIP ? store_lookup_vip(store, &c->key.addr) : nullptr;
		if (whole == nullptr)
			continue;
		announced_forget(c->vip);
		c->vip->announced = announced_summary(announced_pool_of(store, whole), whole);
	}
}

// Notes the resolvers that the query names. Returns a bit for each one that has been silent for too long.
static uint32_t check_resolvers(struct server *s, const struct query *q)
{
	const struct cluster_settings *settings = &server_readable_state(s)->store.settings;
	const uint64_t now_ms = uv_now(s->loop);
	uint32_t silent = 0;
	for (uint32_t i = 0; i < settings->n_resolvers; i++) {
		struct heard_resolver *r = &s->state_queries->resolvers[i];
		if (!ip_addr_equal(&r->address, &settings->resolvers[i].address))
			*r = (struct heard_resolver){ settings->resolvers[i].address, now_ms };
		for (uint32_t k = 0; q->by == QUERY_CHANGED && k < q->n_addrs; k++)
			if (ip_addr_equal(&r->address, &q->addrs[k]))
				r->heard_ms = now_ms;
		silent |= (uint32_t)(now_ms - r->heard_ms > RESOLVER_SILENCE_MS) << i;
	}
	return silent;
}

static void forget_resolvers(struct server *s)
{
	memset(s->state_queries->resolvers, 0, sizeof s->state_queries->resolvers);
}

static void expect_resolvers(struct server *s)
{
	(void)check_resolvers(s, &(struct query){});
}

static struct ip_addr find_former_vip(struct peer *p, const struct query *q)
{
	if (q->kind != OBJECT_REST || q->by != QUERY_NAMED || q->n_addrs != 1)
		return (struct ip_addr){};
	const struct sight sight = peer_sight(p);
	return former_vip_find(&sight, q->addrs, server_state_ms(p->server));
}

// The marks of a copy are stale, so any VIP may be in trouble.
static void ignore_stored_health(struct query *q)
{
	q->filter.is_impaired = false;
	if (q->kind == OBJECT_VIP && q->by == QUERY_TROUBLE)
		q->by = q->n_addrs > 0 ? QUERY_KEY : QUERY_ALL;
}

static void answer_agent(struct peer *p, uint64_t request_id)
{
	const struct cluster_state *state = server_readable_state(p->server);
	SCOPED(change_list_fini) struct change_list objects = {};
	struct error err = {};
	if (host_vms_list(state, p->who.name, &objects) == 0) {
		server_send_update(p, request_id, &(struct update){ .to_version = state->store.version, .changes = objects });
		return;
	}
	error_set(&err, ERR_NO_MEMORY, "out of memory");
	server_send_error(p, request_id, &err);
}

static void add_prefix_usage(struct peer *p, const struct query *q, struct query_page *page)
{
	const struct sight sight = peer_sight(p);
	if ((q->with & WITH_PREFIXES) != 0 && sight_is_whole(&sight) && !page->has_next)
		plain_rules_fill_usage(sight.state, q->name, page);
}

void state_query_answer(struct peer *p, struct message *request)
{
	struct server *s = p->server;
	struct error err = {};
	struct query_answer a;
	if (p->who.role == IDENTITY_AGENT) { // permissions_check has admitted only host_vms_is_own_query
		answer_agent(p, request->request_id);
		return;
	}
	if (request->state_request.query.kind == 0) {
		s->state_queries->n_whole += ip_addr_is_unspecified(&request->state_request.vip);
		replies_send_state(p, request);
		return;
	}
	if (p->reads_copy)
		ignore_stored_health(&request->state_request.query);
	if (query_answer(server_readable_state(s), &p->who, &request->state_request.query, &a, &err) != 0) {
		server_send_error(p, request->request_id, &err);
		return;
	}
	s->state_queries->n_pages++;
	a.page.totals.judges_traffic = true;
	if (request->state_request.query.kind == OBJECT_NETWORK && !p->reads_copy)
		a.page.silent_resolvers = check_resolvers(s, &request->state_request.query);
	a.page.former_vip = find_former_vip(p, &request->state_request.query);
	add_prefix_usage(p, &request->state_request.query, &a.page);
	add_pool_usage(s, &a.objects);
	add_announcements(s, &a.objects);
	if (a.is_private) {
		resume_later(p, request, &a.page.next);
	} else {
		s->state_queries->n_objects += a.objects.n;
		server_send_update(p, request->request_id,
		                   &(struct update){ .to_version = server_readable_state(s)->store.version,
		                                     .changes = a.objects,
		                                     .page = a.page });
	}
	change_list_fini(&a.objects);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "query_pages", s->state_queries->n_pages);
	snat_stats_put(counters, n, "query_objects", s->state_queries->n_objects);
	snat_stats_put(counters, n, "queries_whole", s->state_queries->n_whole);
}

const struct service state_query_hooks = {
	SERVICE_STATE(state_queries),
	.fill = fill,
	.begin = forget_resolvers,
	.second = expect_resolvers,
};
