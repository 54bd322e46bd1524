#include "manager/io/backups/saved_states.h"

#include "common/base/scope.h"
#include "common/model/schema.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/peer.h"

constexpr uint64_t ANSWER_US = 2'000'000; // for a node to send a part

struct saved_states {
	struct peer *reader; // NULL: no restore is under way
	uint64_t cluster_id;
	uint32_t n_nodes;
	uint32_t capacity;
	struct peer **nodes; // in the order of their arrival; NULL: that one is gone
	struct peer *asked; // NULL: no part is awaited
	struct mono_time asked_at;
	uint64_t request_id; // the reader's
};

// `node` and `part` are NULL if the node cannot be read.
static void answer_reader(struct saved_states *all, const struct peer *node, const struct state_part *part)
{
	struct message m = { .type = MESSAGE_SAVED_STATE_REPLY, .request_id = all->request_id };
	m.saved_state.n_nodes = all->n_nodes;
	if (node != nullptr) {
		m.saved_state.role = node->subscribe.role;
		m.saved_state.part = *part;
		text_copy(m.saved_state.name, sizeof m.saved_state.name, node->subscribe.node.name);
	}
	all->asked = nullptr;
	(void)server_send(all->reader, &m);
}

static void release_nodes(struct server *s)
{
	const struct saved_states all = TAKE(*s->saved_states);
	for (uint32_t i = 0; i < all.n_nodes; i++)
		if (all.nodes[i] != nullptr)
			server_close_peer(all.nodes[i], nullptr);
	memory_free(all.nodes);
}

static void hold_foreign(struct peer *p, bool *is_held)
{
	struct saved_states *all = p->server->saved_states;
	if (all->reader == nullptr || p->subscribe.cluster_id != all->cluster_id || p->schema < SCHEMA_EXPLICIT ||
	    all->n_nodes == SERVER_CONNS_MAX)
		return;
	struct peer **nodes = memory_grow(all->nodes, all->n_nodes, &all->capacity, sizeof *nodes);
	if (nodes == nullptr)
		return;
	all->nodes = nodes;
	nodes[all->n_nodes++] = p;
	*is_held = true;
}

void saved_states_on_request(struct peer *p, struct message *m)
{
	struct saved_states *all = p->server->saved_states;
	const struct saved_state *wanted = &m->saved_state;
	if (all->reader != nullptr && all->reader != p) {
		struct error err = {};
		error_set(&err, ERR_CONFLICT, "another restore is under way");
		server_send_error(p, m->request_id, &err);
		return;
	}
	if (all->reader == nullptr) {
		*all = (struct saved_states){ .reader = p, .cluster_id = wanted->cluster_id };
		audit_service_peer_note(p, "backup-read", "cluster", "the states that nodes have saved, with their keys");
	}
	all->request_id = m->request_id;
	all->asked = wanted->node_idx < all->n_nodes ? all->nodes[wanted->node_idx] : nullptr;
	all->asked_at = server_now();
	// It has no term, since that of a new site would mean nothing to the node.
	const struct message request = { .type = MESSAGE_SAVED_STATE_REQUEST, .saved_state.part.part = wanted->part.part };
	if (all->asked == nullptr || conn_send(all->asked->conn, &request) != 0)
		answer_reader(all, nullptr, nullptr);
}

void saved_states_on_reply(struct peer *p, struct message *m)
{
	if (p->server->saved_states->asked == p)
		answer_reader(p->server->saved_states, p, &m->saved_state.part);
}

static void tick(struct server *s)
{
	struct saved_states *all = s->saved_states;
	if (all->asked != nullptr && mono_elapsed_us(all->asked_at, server_now()) >= ANSWER_US)
		answer_reader(all, nullptr, nullptr);
}

static void forget_peer(struct peer *p)
{
	struct saved_states *all = p->server->saved_states;
	if (all->reader == p)
		release_nodes(p->server);
	if (all->asked == p)
		answer_reader(all, nullptr, nullptr);
	for (uint32_t i = 0; p->subscribe.role != ROLE_NONE && i < all->n_nodes; i++)
		if (all->nodes[i] == p)
			all->nodes[i] = nullptr;
}

static void end(struct server *s)
{
	if (s->saved_states->asked != nullptr)
		server_send_redirect(s->saved_states->reader, s->saved_states->request_id);
	release_nodes(s);
}

const struct service saved_states_hooks = {
	SERVICE_STATE(saved_states), .tick = tick, .forget_peer = forget_peer,
	.stop = release_nodes,       .end = end,   .hold_foreign = hold_foreign,
};
