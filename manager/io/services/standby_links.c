#include "manager/io/services/standby_links.h"

#include <string.h>

#include "manager/io/lineage_service.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/snat_stats.h"

#define STATUS_LINKS_MAX (COPY_HOSTS_MAX + LIMIT_MUXES)

enum { LIST_MUXES, LIST_URGENT, LIST_AGENTS, LIST_INVITED, LISTS };

struct standby_links {
	struct waiting_peers lists[LISTS];
	uv_timer_t timer; // for when the window is full of silent nodes
	uint64_t n_invitations;
	uint32_t n_status;
	struct peer *status[STATUS_LINKS_MAX];
};

// Moves the peer to the end of this list. NULL takes it out of its list.
static void move_to(struct peer *p, struct waiting_peers *list)
{
	if (p->standby.list != nullptr)
		waiting_peers_remove(p->standby.list, p);
	if (list != nullptr)
		waiting_peers_push(list, p);
	p->standby.list = list;
}

// ---- status ----

static struct peer *lookup_status(const struct standby_links *links, enum identity_role role, const char *name)
{
	for (uint32_t i = 0; i < links->n_status; i++)
		if (links->status[i]->who.role == role && strcmp(links->status[i]->who.name, name) == 0)
			return links->status[i];
	return nullptr;
}

struct peer *standby_links_lookup_status(const struct server *s, enum node_role role, const char *name)
{
	return lookup_status(s->standby_links, role == ROLE_MUX ? IDENTITY_MUX : IDENTITY_AGENT, name);
}

static void end_status(struct peer *p)
{
	struct standby_links *links = p->server->standby_links;
	for (uint32_t i = 0; p->standby.gives_status && i < links->n_status; i++)
		if (links->status[i] == p)
			links->status[i] = links->status[--links->n_status];
	p->standby.gives_status = false;
}

// A node may notice the leader's loss first, so a manager that still has a leader accepts, too.
static void accept_status(struct peer *p)
{
	struct standby_links *links = p->server->standby_links;
	struct peer *older = lookup_status(links, p->who.role, p->who.name);
	if (older != nullptr) {
		end_status(older);
		server_close_peer(older, nullptr);
	}
	if (links->n_status == STATUS_LINKS_MAX || !copy_reads_are_affordable(&server_readable_state(p->server)->store))
		return;
	links->status[links->n_status++] = p;
	p->standby.gives_status = true;
}

// ---- registrations ----

static void stand_by(struct peer *p, bool is_urgent)
{
	struct waiting_peers *lists = p->server->standby_links->lists;
	struct waiting_peers *list = &lists[is_urgent ? LIST_URGENT : LIST_AGENTS];
	if (p->who.role == IDENTITY_MUX)
		list = &lists[LIST_MUXES];
	if (p->standby.list != list)
		move_to(p, list);
	p->standby.is_idle = !p->standby.gives_status;
}

static void accept_registration(struct peer *p, const struct message *m)
{
	end_status(p);
	if (m->accepts_copy)
		accept_status(p);
	if (m->standby)
		stand_by(p, m->is_urgent);
	p->standby.has_registered = true;
	if (p->standby.gives_status)
		conn_set_liveness(p->conn, CONN_PING_MS, CONN_SUBSCRIBER_DEAD_MS);
	else if (p->standby.is_idle)
		conn_set_liveness(p->conn, CONN_STANDBY_PING_MS, CONN_STANDBY_DEAD_MS);
}

bool standby_links_on_registration(struct peer *p, const struct message *m)
{
	const enum identity_role role = p->certificate.identity.role;
	if ((role != IDENTITY_MUX && role != IDENTITY_AGENT) || (!m->standby && !m->accepts_copy))
		return false;
	if (p->state != PEER_OPEN ||
	    p->standby.invited_ms != 0) // the invitation has crossed the registration, and answers it
		return true;
	accept_registration(p, m);
	(void)conn_send(p->conn, &(struct message){ .type = MESSAGE_CLUSTER_REPLY,
	                                            .request_id = m->request_id,
	                                            .standby = m->standby,
	                                            .copy_of = p->standby.gives_status ? p->server->config.id : 0 });
	return true;
}

static void end_standby(struct peer *p)
{
	end_status(p);
	move_to(p, nullptr);
	p->standby.is_idle = false;
}

// Turns a standby link into an ordinary connection.
static void on_reuse(struct peer *p)
{
	end_standby(p);
	p->standby.has_registered = false;
	conn_set_liveness(p->conn, CONN_PING_MS, CONN_DEAD_MS);
}

// ---- invitations ----

static struct peer *next_to_invite(const struct standby_links *links)
{
	for (int i = LIST_MUXES; i < LIST_INVITED; i++)
		if (links->lists[i].first != nullptr)
			return links->lists[i].first;
	return nullptr;
}

// The node has CONN_DEAD_MS to answer, however long ago its last ping was.
static void invite(struct peer *p)
{
	struct server *s = p->server;
	end_standby(p);
	move_to(p, &s->standby_links->lists[LIST_INVITED]);
	p->standby.invited_ms = uv_now(s->loop);
	s->standby_links->n_invitations++;
	conn_set_liveness(p->conn, CONN_PING_MS, (uint32_t)conn_silent_ms(p->conn) + CONN_DEAD_MS);
	(void)conn_send(p->conn, &(struct message){ .type = MESSAGE_INVITATION,
	                                            .term = replica_term(s->replica),
	                                            .history = lineage_service_history(s) });
}

static void on_timer(uv_timer_t *timer)
{
	server_have_turn(timer->data);
}

void standby_links_invite(struct server *s)
{
	struct standby_links *links = s->standby_links;
	struct waiting_peers *invited = &links->lists[LIST_INVITED];
	if (!server_is_serving(s) || next_to_invite(links) == nullptr)
		return;
	while (invited->first != nullptr && uv_now(s->loop) - invited->first->standby.invited_ms >= STANDBY_ANSWER_MS)
		move_to(invited->first, nullptr);
	while (next_to_invite(links) != nullptr && invited->n + s->read_barriers->n_subscriptions < STANDBY_WINDOW)
		invite(next_to_invite(links));
	if (next_to_invite(links) != nullptr)
		uv_timer_start(&links->timer, on_timer, STANDBY_ANSWER_MS, 0);
}

// ---- hooks ----

static void start(struct server *s)
{
	server_add_timer(s, &s->standby_links->timer);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	const struct standby_links *links = s->standby_links;
	uint32_t n_waiting = 0;
	for (int i = LIST_MUXES; i < LIST_INVITED; i++)
		n_waiting += links->lists[i].n;
	snat_stats_put(counters, n, "status_links", links->n_status);
	snat_stats_put(counters, n, "standby_links", n_waiting);
	snat_stats_put(counters, n, "invitations", links->n_invitations);
}

const struct service standby_links_hooks = {
	SERVICE_STATE(standby_links), .start = start, .reuse_peer = on_reuse, .release_peer = end_standby, .fill = fill,
};
