// Connections and subscriptions that were refused, as events, and as what is said of muxes and hosts that are not connected.
#include "manager/io/peers/refusals.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/peer.h"

struct refusals {
	struct refused_peers refused;
	struct refused_peers foreign; // that have used a node's key from another address
};

static void note(struct server *s, const char *peer, enum event_type type, const char *object, const char *cause)
{
	struct ip_addr addr;
	uint16_t port;
	struct cluster_event e;
	if (ip_endpoint_parse(peer, &addr, &port, nullptr) == 0 && server_is_serving(s) &&
	    refused_peers_note(&s->refusals->refused, server_now(), &addr, type, object, cause, &e))
		event_service_add(s, &e);
}

void refusals_on_connection(const char *peer, const struct error *reason, void *user)
{
	if (reason->code != ERR_DENIED)
		return;
	note(user, peer, EVENT_CONNECTION_REFUSED, peer, reason->text);
	(void)audit_service_refusal(user, "", peer, "connection", reason);
}

void refusals_on_identity(struct peer *p, const struct error *reason)
{
	const char *peer = conn_peer(p->conn);
	note(p->server, peer, EVENT_CONNECTION_REFUSED, peer, reason->text);
	char who[IDENTITY_TEXT_BYTES];
	if (audit_service_refusal(p->server, identity_format(&p->certificate.identity, who), peer, "connection", reason))
		log_warn("connection-refused", "peer=%s who=%s text=\"%s\"", peer, who, reason->text);
}

void refusals_on_subscription(struct peer *p, const struct error *reason)
{
	char object[NAME_BYTES];
	text_format(object, sizeof object, "%s", p->author);
	note(p->server, conn_peer(p->conn), EVENT_SUBSCRIPTION_REFUSED, object, reason->text);
	(void)audit_service_refusal(p->server, p->author, conn_peer(p->conn), "subscription", reason);
}

// A node's key that comes from another address is reported and not refused: the node may reach the managers over a network of its own.
void refusals_on_admitted(struct peer *p)
{
	struct server *s = p->server;
	const struct identity *who = &p->certificate.identity;
	struct ip_addr addr;
	uint16_t port;
	if ((who->role != IDENTITY_AGENT && who->role != IDENTITY_MUX) || !server_is_serving(s) ||
	    ip_endpoint_parse(conn_peer(p->conn), &addr, &port, nullptr) != 0)
		return;
	const struct node_info *node =
		(who->role == IDENTITY_MUX ? store_lookup_mux : store_lookup_host)(&s->machine.state.store, who->name);
	const bool is_local = ip_addr_problem(&addr) != nullptr; // loopback: it runs on the manager's machine
	if (node == nullptr || is_local || ip_addr_equal(&addr, &node->addr) || ip_addr_equal(&addr, &node->addr6))
		return;
	char object[NAME_BYTES];
	char cause[EVENT_CAUSE_BYTES];
	struct cluster_event e;
	text_format(object, sizeof object, "%s", p->author);
	text_format(cause, sizeof cause, "its key is used from %s, but its address is %s", IP_ADDR_TEXT(&addr),
	            IP_ADDR_TEXT(&node->addr));
	if (refused_peers_note(&s->refusals->foreign, server_now(), &addr, EVENT_SUBSCRIPTION_ELSEWHERE, object, cause, &e))
		event_service_add(s, &e);
}

const struct refused_peer *refusals_lookup(const struct server *s, const struct node_info *node)
{
	const struct mono_time now = server_now();
	const struct refused_peer *refused = refused_peers_lookup(&s->refusals->refused, now, &node->addr);
	return refused != nullptr || ip_addr_is_unspecified(&node->addr6)
	           ? refused
	           : refused_peers_lookup(&s->refusals->refused, now, &node->addr6);
}

void refusals_add_to_status(const struct server *s, const struct node_info *node, struct node_status *status)
{
	const struct refused_peer *refused = refusals_lookup(s, node);
	struct trouble *t = refused != nullptr ? memory_array(1, sizeof *t) : nullptr;
	if (t == nullptr)
		return;
	*t = (struct trouble){ .object = "managers" };
	text_copy(t->what, sizeof t->what, fault_rows[TROUBLE_REFUSED].word);
	t->since_ms = server_clock_ms() - mono_elapsed_us(refused->since, server_now()) / 1000;
	memcpy(t->cause, refused->cause, sizeof t->cause);
	status->troubles = t;
	status->n_troubles = 1;
}

void refusals_add_to_marks(const struct server *s, struct change_list *changes)
{
	for (uint32_t i = 0; i < changes->n; i++) {
		struct change *c = &changes->items[i];
		const struct node_info *host = c->key.kind == OBJECT_HOST_GONE && !c->is_delete
		                                   ? store_lookup_host(&s->machine.state.store, c->key.name)
		                                   : nullptr;
		const struct refused_peer *refused = host != nullptr ? refusals_lookup(s, host) : nullptr;
		if (refused != nullptr)
			refused_peer_add_to_cause(refused, c->mark.cause);
	}
}

const struct service refusals_hooks = {
	SERVICE_STATE(refusals),
};
