// "Who holds, who had?": answered from the leader's state, in as many parts as it needs.
//
// A question about all VIPs is answered in slices, as fast as its connection drains. Each VIP is listed as it is when its turn comes.
#include "manager/io/snat/leases_query.h"

#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/wire/changes.h"
#include "manager/core/distribution/visibility.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/reply_filters.h"

#define SLICE_VIPS 1024 // a pool takes about 40 bytes
#define SLICE_LEASES 8192 // records; the VIP that reaches it ends the slice
#define SLICE_PAUSE_MS 2
#define PART_LEASES_MAX ((MESSAGE_MAX_BYTES - 1024 - 64 * SLICE_VIPS) / LEASE_ENCODED_BYTES)
#define QUERIES_PER_PEER 4 // that wait for their next slice

struct leases_query {
	TAILQ_ENTRY(leases_query) link;
	struct peer *peer;
	uint64_t request_id;
	struct leases_request request;
	struct ip_addr next_vip; // unspecified: the first
	uint32_t n_listed; // records that count for request.enough
	bool is_in_log; // all VIPs are done
	uint64_t next_logged; // counted as snat_log.n_forgotten is
};

struct leases_queries {
	TAILQ_HEAD(, leases_query) waiting;
	uv_timer_t timer;
};

// ---- one slice ----

static bool matches(const struct ip_addr *wanted, const struct ip_addr *addr)
{
	return ip_addr_is_unspecified(wanted) || ip_addr_equal(wanted, addr);
}

static int append_if_wanted(const struct leases_request *r, const struct lease *run, struct lease_list *list)
{
	if ((r->port != 0 && !lease_has_port(run, r->port)) || !matches(&r->vip, &run->vip) || !matches(&r->dip, &run->dip))
		return 0;
	if (r->at_ms != 0 && (r->at_ms < run->granted_ms || (run->ended_ms != 0 && r->at_ms >= run->ended_ms)))
		return 0;
	const struct lease wanted = r->port != 0 ? lease_range_of_port(run, r->port) : *run;
	return r->takes_runs ? lease_list_append(list, &wanted) : lease_list_append_ranges(list, &wanted);
}

static int list_vip(struct server *s, const struct leases_request *r, const struct ip_addr *vip,
                    struct leases_reply *reply)
{
	const struct cluster_state *state = &s->machine.state;
	const struct snat_pool *pool = snat_state_lookup_pool(&state->snat, vip);
	struct snat_pool_counts counts;
	struct lease_list held = { 0 };
	if (pool == NULL || pool->is_retired)
		return 0;
	snat_state_pool_status(&state->snat, vip, server_state_ms(s), state->store.settings.snat_quarantine_s, &counts);
	reply->pools[reply->n_pools++] = (struct snat_pool_status){
		.vip = *vip, .n_ports = counts.n_ports, .n_held = counts.n_held, .n_quarantined = counts.n_quarantined
	};
	int code = snat_state_list(&state->snat, vip, r->port, 0, &held);
	for (uint32_t i = 0; code == 0 && i < held.n; i++)
		code = append_if_wanted(r, &held.items[i], &reply->leases);
	lease_list_fini(&held);
	return code;
}

// The VIPs that the question concerns, ascending; *at is 0 at first. It may also give some that come before next_vip.
static const struct ip_addr *next_vip(const struct snat_state *snat, const struct leases_query *q, uint32_t *at)
{
	void *found;
	if (!ip_addr_is_unspecified(&q->request.vip))
		return (*at)++ == 0 ? &q->request.vip : NULL;
	if (!ip_addr_is_unspecified(&q->request.dip))
		return snat_dips_next_vip(&snat->dips, &q->request.dip, at);
	if (*at == 0 && !ip_addr_is_unspecified(&q->next_vip))
		*at = paged_array_find(&snat->pools, &q->next_vip, ip_addr_compare_pointed, &found);
	return *at < snat->pools.n ? &((const struct snat_pool *)paged_array_at(&snat->pools, (*at)++))->vip : NULL;
}

static int list_held(struct leases_query *q, struct leases_reply *reply)
{
	struct server *s = q->peer->server;
	const struct sight sight = peer_sight(q->peer);
	const struct ip_addr *vip;
	for (uint32_t at = 0, n = 0; (vip = next_vip(&s->machine.state.snat, q, &at)) != NULL;) {
		if (!ip_addr_is_unspecified(&q->next_vip) && ip_addr_compare(vip, &q->next_vip) < 0)
			continue;
		if (q->request.enough != 0 && q->n_listed >= q->request.enough)
			break;
		if (n++ == SLICE_VIPS || reply->leases.n >= SLICE_LEASES) {
			q->next_vip = *vip;
			reply->more = true;
			return 0;
		}
		const uint32_t n_before = reply->leases.n;
		if (sight_has_vip(&sight, vip) && list_vip(s, &q->request, vip, reply) != 0)
			return ERR_NO_MEMORY;
		if (!ip_addr_equal(vip, &q->request.from_vip))
			q->n_listed += reply->leases.n - n_before;
	}
	q->is_in_log = true;
	return 0;
}

static int list_ended(struct leases_query *q, struct leases_reply *reply)
{
	const struct snat_log *log = &q->peer->server->machine.state.snat.log;
	uint32_t i = q->next_logged > log->n_forgotten ? (uint32_t)(q->next_logged - log->n_forgotten) : 0;
	for (; i < log->n && reply->leases.n < SLICE_LEASES; i++)
		if (append_if_wanted(&q->request, snat_log_at(log, i), &reply->leases) != 0)
			return ERR_NO_MEMORY;
	q->next_logged = log->n_forgotten + i;
	reply->more = i < log->n;
	return 0;
}

static int send_parts(const struct leases_query *q, struct leases_reply rest)
{
	for (;;) {
		struct message m = { .type = MESSAGE_LEASES_REPLY, .request_id = q->request_id, .leases = rest };
		if (rest.leases.n <= PART_LEASES_MAX)
			return server_send(q->peer, &m);
		m.leases.leases.n = PART_LEASES_MAX;
		m.leases.more = true;
		const int code = server_send(q->peer, &m);
		if (code != 0)
			return code;
		rest.leases.items += PART_LEASES_MAX;
		rest.leases.n -= PART_LEASES_MAX;
		rest.n_pools = 0;
	}
}

static void refuse(const struct leases_query *q, enum error_code code, const char *text)
{
	struct error err = { 0 };
	error_set(&err, code, "%s", text);
	server_send_error(q->peer, q->request_id, &err);
}

// Returns whether another slice is to follow.
static bool send_slice(struct leases_query *q)
{
	struct snat_pool_status pools[SLICE_VIPS];
	struct leases_reply reply = { .pools = pools,
		                          .has_archive = true,
		                          .log_since_ms = snat_state_log_since_ms(&q->peer->server->machine.state.snat) };
	int code = q->is_in_log ? 0 : list_held(q, &reply);
	if (code == 0 && q->is_in_log && (q->request.port != 0 || q->request.at_ms != 0))
		code = list_ended(q, &reply);
	if (code == 0) {
		const struct sight sight = peer_sight(q->peer);
		reply_filters_leases(&sight, &reply);
		code = send_parts(q, reply);
		if (code != 0)
			log_warn("leases-reply", "peer=%s error=%s", conn_peer(q->peer->conn),
			         error_code_name((enum error_code)code));
	} else {
		refuse(q, ERR_NO_MEMORY, "out of memory");
	}
	lease_list_fini(&reply.leases);
	return code == 0 && reply.more;
}

// ---- questions that take several slices ----

static void on_timer(uv_timer_t *timer)
{
	struct leases_queries *all = ((struct server *)timer->data)->leases_queries;
	struct leases_query *q = TAILQ_FIRST(&all->waiting);
	if (q == NULL) {
		uv_timer_stop(timer);
		return;
	}
	TAILQ_REMOVE(&all->waiting, q, link);
	if (conn_queued_bytes(q->peer->conn) > MESSAGE_MAX_BYTES || send_slice(q))
		TAILQ_INSERT_TAIL(&all->waiting, q, link);
	else
		memory_free(q);
}

void leases_query_answer(struct peer *p, uint64_t request_id, const struct leases_request *request)
{
	struct leases_queries *all = p->server->leases_queries;
	struct leases_query query = {
		.peer = p, .request_id = request_id, .request = *request, .next_vip = request->from_vip
	};
	uint32_t n_own = 0;
	for (const struct leases_query *q = TAILQ_FIRST(&all->waiting); q != NULL; q = TAILQ_NEXT(q, link))
		n_own += q->peer == p;
	if (n_own == QUERIES_PER_PEER) {
		refuse(&query, ERR_LIMIT, "too many lists of leases are under way on this connection; wait for one to end");
		return;
	}
	if (!send_slice(&query))
		return;
	struct leases_query *q = memory_copy(&query, sizeof query);
	if (q == NULL) {
		refuse(&query, ERR_NO_MEMORY, "out of memory");
		return;
	}
	if (TAILQ_EMPTY(&all->waiting))
		uv_timer_start(&all->timer, on_timer, SLICE_PAUSE_MS, SLICE_PAUSE_MS);
	TAILQ_INSERT_TAIL(&all->waiting, q, link);
}

static void forget_peer(struct peer *p)
{
	struct leases_queries *all = p->server->leases_queries;
	for (struct leases_query *q = TAILQ_FIRST(&all->waiting), *next; q != NULL; q = next) {
		next = TAILQ_NEXT(q, link);
		if (q->peer == p) {
			TAILQ_REMOVE(&all->waiting, q, link);
			memory_free(q);
		}
	}
}

static void end(struct server *s)
{
	for (struct leases_query *q = TAILQ_FIRST(&s->leases_queries->waiting), *next; q != NULL; q = next) {
		next = TAILQ_NEXT(q, link);
		refuse(q, ERR_UNAVAILABLE, "the leader has changed while it listed the leases; ask again");
		memory_free(q);
	}
	TAILQ_INIT(&s->leases_queries->waiting);
}

static void start(struct server *s)
{
	TAILQ_INIT(&s->leases_queries->waiting);
	server_add_timer(s, &s->leases_queries->timer);
}

const struct service leases_query_hooks = {
	SERVICE_STATE(leases_queries),
	.start = start,
	.forget_peer = forget_peer,
	.end = end,
};
