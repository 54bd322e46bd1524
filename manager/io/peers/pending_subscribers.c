// Muxes and agents that subscribe at a manager which does not lead. When the leader has died, nobody knows yet who comes next, and it may be this
// one: they wait, instead of coming again and again, each time with a handshake. They are sent on when the leader was heard since they
// asked, or after ELECTION_MS. (Most wait before their handshake: common/io/rpc/conn_handshake_queue.c.)
#include "manager/io/peers/pending_subscribers.h"

#include "manager/io/peers/peer.h"
#include "manager/io/peers/subscriptions.h"

#define ELECTION_MS 2000

void pending_subscribers_add(struct peer *p, const struct message *m)
{
	struct server *s = p->server;
	if (p->state != PEER_OPEN) {
		subscriptions_on_request(p, m);
		return;
	}
	p->state = PEER_SEEKING;
	p->subscribe = m->subscribe;
	p->fencing_token = m->fencing_token;
	p->schema = m->schema;
	p->sought_generation = m->issuer_generation;
	p->sought_ms = uv_now(s->loop);
	waiting_peers_push(s->pending_subscribers, p);
}

void pending_subscribers_forget_peer(struct peer *p)
{
	if (p->state == PEER_SEEKING)
		waiting_peers_remove(p->server->pending_subscribers, p);
}

static bool is_known(const struct server *s, const struct peer *p)
{
	return server_is_serving(s) || replica_leader_heard_ms(s->replica) > p->sought_ms + CONN_LEADER_SURE_MS ||
	       uv_now(s->loop) - p->sought_ms >= ELECTION_MS;
}

// Those that came later know no more than the first one.
bool seekers_step(struct server *s)
{
	struct mono_time began = server_now();
	for (struct peer *p; (p = s->pending_subscribers->first) != nullptr && is_known(s, p);) {
		struct message m = { .type = MESSAGE_SUBSCRIBE, .schema = p->schema, .fencing_token = p->fencing_token };
		if (mono_elapsed_us(began, server_now()) >= SERVER_SLICE_US)
			return false;
		m.subscribe = p->subscribe;
		m.issuer_generation = p->sought_generation;
		waiting_peers_remove(s->pending_subscribers, p);
		p->state = PEER_OPEN;
		subscriptions_on_request(p, &m);
	}
	return true;
}

const struct service pending_subscribers_hooks = {
	SERVICE_STATE(pending_subscribers),
};
