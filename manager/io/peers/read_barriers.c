// What a leader says only when it has proven that it leads (replica.h), since another one may have replaced it without its knowing:
//
//   answers from the state   wait for a read barrier that begins after the question, so that they hold what was acknowledged before it
//   a new subscription       likewise: a mux or agent that comes from a newer leader must not get the state of an older one
//   fencing of late muxes    counts the time up to the last read barrier
//   everything, in doubt     when this program stood still for a while, or a mux or agent has heard of a newer leader
//
// Commands prove themselves. What a mux or agent says in doubt is taken afterwards, in its order.
// Full: see questions.c; of what finds no room requests are refused, and who sent something else must come back.
#include "manager/io/peers/read_barriers.h"

#include "common/io/os/log.h"
#include "manager/io/peers/questions.h"
#include "manager/io/peers/requests.h"
#include "manager/io/peers/subscriptions.h"
#include "manager/io/snat_stats.h"

static int init(struct server *s)
{
	s->read_barriers->end = &s->read_barriers->first;
	s->read_barriers->last_turn_ms = uv_now(s->loop);
	return 0;
}

// ---- doubt ----

static void doubt(struct server *s, const char *why)
{
	struct read_barriers *pr = s->read_barriers;
	if (pr->doubt != 0 || !server_is_serving(s))
		return;
	pr->doubt = replica_ask_read_barrier(s->replica);
	pr->n_doubts++;
	log_warn("leadership-in-doubt", "replica=%llu term=%llu reason=\"%s\"", (unsigned long long)s->config.id,
	         (unsigned long long)replica_term(s->replica), why);
}

// The others elect a leader when they have heard nothing for election_ms. The last heartbeat is older than the last turn by one
// interval at most, and had another one to arrive.
bool read_barriers_are_sure(struct server *s)
{
	if (uv_now(s->loop) - s->read_barriers->last_turn_ms >= s->config.election_ms - 2 * s->config.heartbeat_ms)
		doubt(s, "this program was stalled");
	return s->read_barriers->doubt == 0;
}

void read_barriers_end_turn(struct server *s)
{
	s->read_barriers->last_turn_ms = uv_now(s->loop);
}

static void on_newer(struct server *s, const struct fencing_token *fencing_token)
{
	if (fencing_token->term <= replica_term(s->replica) || fencing_token->term <= s->read_barriers->settled_term)
		return;
	doubt(s, "a mux or agent has heard of a newer leader");
	s->read_barriers->settled_term = fencing_token->term; // by the read barrier that is asked for
}

// A node that refuses what this leader says leaves it. One that does not could keep it in doubt, in which nobody is told anything.
void read_barriers_on_stale(struct peer *p, const struct fencing_token *fencing_token)
{
	struct server *s = p->server;
	s->read_barriers->n_stale++;
	log_warn("refused-as-stale", "name=%s peer=%s term=%llu heard_term=%llu heard_version=%llu", p->subscribe.node.name,
	         conn_peer(p->conn), (unsigned long long)replica_term(s->replica), (unsigned long long)fencing_token->term,
	         (unsigned long long)fencing_token->version);
	on_newer(s, fencing_token);
	server_close_peer(p, NULL);
}

// ---- subscriptions ----

static struct waiting_peers *list_of(const struct peer *p)
{
	struct read_barriers *pr = p->server->read_barriers;
	return p->subscribe.role == ROLE_MUX ? &pr->muxes : &pr->agents;
}

void read_barriers_await_subscription(struct peer *p)
{
	p->read_barrier = replica_ask_read_barrier(p->server->replica);
	waiting_peers_push(list_of(p), p);
	p->server->read_barriers->n_subscriptions++;
}

static void remove_subscription(struct peer *p)
{
	waiting_peers_remove(list_of(p), p);
	p->read_barrier = 0;
	p->server->read_barriers->n_subscriptions--;
}

// ---- messages ----

bool read_barriers_hold(struct peer *p, struct message *m)
{
	struct read_barriers *pr = p->server->read_barriers;
	if (read_barriers_are_sure(p->server) && !questions_is_one(m))
		return false;
	struct held_message *h = held_message_create(p, m);
	if (h == NULL)
		return true;
	h->read_barrier = replica_ask_read_barrier(p->server->replica);
	*pr->end = h;
	pr->end = &h->next;
	pr->n++;
	return true;
}

static struct held_message *take(struct read_barriers *pr, struct held_message **at)
{
	struct held_message *h = *at;
	*at = h->next;
	if (pr->end == &h->next)
		pr->end = at;
	pr->n--;
	return h;
}

static void forget_peer(struct peer *p)
{
	struct read_barriers *pr = p->server->read_barriers;
	if (p->read_barrier != 0)
		remove_subscription(p);
	for (struct held_message **at = &pr->first; *at != NULL;) {
		if ((*at)->peer == p)
			held_message_destroy(take(pr, at));
		else
			at = &(*at)->next;
	}
}

// ---- who waits otherwise ----

void read_barriers_await_fence(struct server *s)
{
	if (s->read_barriers->fence == 0)
		s->read_barriers->fence = replica_ask_read_barrier(s->replica);
}

// ---- the read barrier ----

static bool is_ready(const struct read_barriers *pr, const struct peer *p)
{
	return p != NULL && p->read_barrier <= pr->done;
}

// After a change of leaders all are there at once, and each may get a snapshot. Muxes go first.
bool read_barriers_accept(struct server *s)
{
	struct read_barriers *pr = s->read_barriers;
	struct mono_time began = server_now();
	while (server_is_serving(s) && (is_ready(pr, pr->muxes.first) || is_ready(pr, pr->agents.first))) {
		if (mono_elapsed_us(began, server_now()) >= SERVER_SLICE_US)
			return false;
		struct peer *p = is_ready(pr, pr->muxes.first) ? pr->muxes.first : pr->agents.first;
		remove_subscription(p);
		subscriptions_on_read_barrier(p);
	}
	return true;
}

void read_barriers_on_done(struct server *s, uint64_t number)
{
	struct read_barriers *pr = s->read_barriers;
	pr->n_done++;
	if (pr->fence != 0 && pr->fence <= number) {
		pr->fence = 0;
		s->has_updates = true;
	}
	if (pr->doubt != 0 && pr->doubt <= number) {
		pr->doubt = 0;
		s->has_updates = true;
		log_info("leadership-proven", "replica=%llu term=%llu", (unsigned long long)s->config.id,
		         (unsigned long long)replica_term(s->replica));
	}
	pr->done = number;
	if (pr->n_subscriptions > 0)
		server_have_turn(s);
	while (pr->first != NULL && pr->first->read_barrier <= number) {
		struct held_message *h = take(pr, &pr->first);
		if (h->is_question) {
			questions_add(s, h);
			continue;
		}
		if (h->peer->state != PEER_CLOSING)
			server_take_message(h->peer, &h->message);
		held_message_destroy(h);
	}
}

static void end(struct server *s)
{
	struct read_barriers *pr = s->read_barriers;
	pr->doubt = pr->fence = pr->settled_term = 0;
	while (pr->first != NULL) {
		struct held_message *h = take(pr, &pr->first);
		if (h->peer->state != PEER_CLOSING)
			server_send_redirect(h->peer, h->message.request_id);
		held_message_destroy(h);
	}
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	const struct read_barriers *pr = s->read_barriers;
	snat_stats_put(counters, n, "leadership_proofs", pr->n_done);
	snat_stats_put(counters, n, "leadership_doubts", pr->n_doubts);
	snat_stats_put(counters, n, "refused_as_stale", pr->n_stale);
}

const struct service read_barriers_hooks = {
	SERVICE_STATE(read_barriers), .init = init, .end = end, .forget_peer = forget_peer, .fill = fill,
};
