#include "manager/io/services/vip_moves.h"

#include <string.h>

#include "common/io/os/utc.h"
#include "common/io/os/utc_text.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/roster.h"

void vip_moves_on_request(struct peer *p, struct message *m)
{
	struct server *s = p->server;
	struct message notice = { .type = MESSAGE_VIP_MOVE_REQUEST, .vip_move = m->vip_move };
	struct node *mux = roster_lookup(s->roster, ROLE_MUX, m->vip_move.from);
	if (mux == nullptr || node_send(mux, &notice) != 0) {
		struct error err = {};
		(void)error_set(&err, ERR_CONFLICT, "the mux of the active server %s is not connected", m->vip_move.from);
		server_send_error(p, m->request_id, &err);
		return;
	}
	audit_service_note(s, AUDIT_RECORD, p->author, conn_peer(p->conn), "vip-move-requested",
	                   IP_ADDR_TEXT(&m->vip_move.vip), m->vip_move.to);
	struct message reply = { .type = MESSAGE_COMMAND_REPLY, .request_id = m->request_id };
	reply.version = s->machine.state.store.version;
	(void)server_send(p, &reply);
}

// A mux repeats its latest moves to each new leader.
static bool is_recorded(const struct event_ring *events, const struct cluster_event *move)
{
	for (const struct cluster_event *e = event_ring_after(events, 0); e != nullptr;
	     e = event_ring_after(events, e->seq))
		if (strcmp(e->object, move->object) == 0 && strcmp(e->cause, move->cause) == 0)
			return true;
	return false;
}

static void on_status(struct node *node, const struct node_status *status)
{
	const struct cluster_state *state = &node->server->machine.state;
	for (uint32_t i = 0; node->role == ROLE_MUX && i < status->announce.n_moves; i++) {
		const struct vip_move *m = &status->announce.moves[i];
		const struct cluster_event e =
			event_make(EVENT_VIP_MOVED, IP_ADDR_TEXT(&m->vip), "from %.40s to %.40s at %s: %s", m->from, m->to,
		               UTC_TEXT(m->time_ms), m->cause);
		if (store_lookup_vip(&state->store, &m->vip) != nullptr && !is_recorded(&state->events, &e))
			event_service_add(node->server, &e);
	}
}

const struct service vip_moves_hooks = { .node_status = on_status };
