#include "manager/io/services/node_links.h"

#include <string.h>

#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/peer.h"
#include "manager/io/snat_stats.h"

#define NODE_LINKS_MAX (COPY_HOSTS_MAX + LIMIT_MUXES)

struct node_links {
	uint32_t n_links;
	struct peer *links[NODE_LINKS_MAX];
};

static bool is_node(const struct peer *p)
{
	return p->certificate.identity.role == IDENTITY_MUX || p->certificate.identity.role == IDENTITY_AGENT;
}

static struct peer *lookup_link(const struct node_links *c, enum identity_role role, const char *name)
{
	for (uint32_t i = 0; i < c->n_links; i++)
		if (c->links[i]->who.role == role && strcmp(c->links[i]->who.name, name) == 0)
			return c->links[i];
	return NULL;
}

struct peer *node_links_lookup(const struct server *s, enum node_role role, const char *name)
{
	return lookup_link(s->node_links, role == ROLE_MUX ? IDENTITY_MUX : IDENTITY_AGENT, name);
}

static void forget_link(struct peer *p)
{
	struct node_links *c = p->server->node_links;
	for (uint32_t i = 0; i < c->n_links; i++)
		if (c->links[i] == p)
			c->links[i] = c->links[--c->n_links];
}

// A node may notice the leader's loss first, so a manager that still has a leader accepts, too.
bool node_links_on_offer(struct peer *p, const struct message *m)
{
	struct server *s = p->server;
	struct node_links *c = s->node_links;
	if (!m->accepts_copy || !is_node(p))
		return false;
	struct message reply = { .type = MESSAGE_CLUSTER_REPLY, .request_id = m->request_id };
	struct peer *older = lookup_link(c, p->who.role, p->who.name);
	if (older != NULL) {
		forget_link(older);
		server_close_peer(older, NULL);
	}
	if (p->state == PEER_OPEN && c->n_links < NODE_LINKS_MAX &&
	    copy_reads_are_affordable(&server_readable_state(s)->store)) {
		c->links[c->n_links++] = p;
		reply.copy_of = s->config.id;
		conn_set_liveness(p->conn, CONN_PING_MS, CONN_SUBSCRIBER_DEAD_MS);
	}
	(void)conn_send(p->conn, &reply);
	return true;
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "status_links", s->node_links->n_links);
}

const struct service node_links_hooks = { SERVICE_STATE(node_links), .release_peer = forget_link, .fill = fill };
