#include "manager/io/peers/node.h"

#include "common/base/memory.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/subscriptions.h"

struct node *node_create(struct peer *p)
{
	struct node *node = memory_array(1, sizeof *node);
	if (node != nullptr)
		*node = (struct node){ .server = p->server,
			                   .role = p->subscribe.role,
			                   .name = p->subscribe.node.name,
			                   .subscribe = &p->subscribe,
			                   .schema = p->schema,
			                   .peer = p };
	return node;
}

void node_take_acks(struct node *node)
{
	node->acked_lease_version = node->peer->distribution.acked_lease_version;
}

uint64_t node_version(const struct node *node)
{
	return distribution_version(&node->peer->distribution, &node->server->machine.state);
}

int node_send(struct node *node, struct message *m)
{
	return server_send(node->peer, m);
}

void node_send_updates(struct node *node)
{
	subscriptions_send(node->peer);
}

// The leader itself has no use for the counters of a mux's VIPs.
void node_ask_status(struct node *node)
{
	const enum status_detail detail = node->role == ROLE_MUX ? DETAIL_BRIEF : DETAIL_FULL;
	(void)node_send(node, &(struct message){ .type = MESSAGE_STATUS_REQUEST,
	                                         .request_id = node->server->next_request_id++,
	                                         .detail = detail });
}

void node_close(struct node *node, const struct error *why)
{
	server_close_peer(node->peer, why);
}

const char *node_address(const struct node *node)
{
	return conn_peer(node->peer->conn);
}

uint64_t node_silent_ms(const struct node *node)
{
	return conn_silent_ms(node->peer->conn);
}

const struct certificate *node_certificate(const struct node *node)
{
	return &node->peer->certificate;
}

struct distribution *node_distribution(const struct node *node)
{
	return &node->peer->distribution;
}
