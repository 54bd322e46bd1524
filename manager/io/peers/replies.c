// Answers to questions that the leader's state answers at once: a VIP's context, events; and, of any replica, how it is itself.
#include "manager/io/peers/replies.h"

#include "common/io/os/log.h"
#include "common/wire/changes.h"
#include "manager/core/distribution/visibility.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/vip_context.h"
#include "manager/io/lineage_service.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/object_streams.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/reply_filters.h"

// ---- updates in parts ----

#define PART_MAX_BYTES (MESSAGE_MAX_BYTES - 256) // what is left for changes and leases beside the envelope

struct update replies_update_of(const struct distribution_update *u)
{
	return (struct update){ .from_version = u->from_version,
		                    .to_version = u->to_version,
		                    .changes = u->changes,
		                    .lease_version = u->lease_version,
		                    .replaces_leases = u->replaces_leases,
		                    .leases = u->leases };
}

struct update replies_take_part(struct update *whole)
{
	struct update part = *whole;
	size_t n_bytes = 0;
	uint32_t n = 0;
	while (n < whole->changes.n) {
		n_bytes += change_encoded_bytes(&whole->changes.items[n]);
		if (n > 0 && n_bytes > PART_MAX_BYTES)
			break;
		n++;
	}
	part.changes.n = n;
	whole->changes.items += n;
	whole->changes.n -= n;
	size_t room = n_bytes < PART_MAX_BYTES ? (PART_MAX_BYTES - n_bytes) / LEASE_ENCODED_BYTES : 0;
	if (part.leases.n > room)
		part.leases.n = (uint32_t)room;
	whole->leases.items += part.leases.n;
	whole->leases.n -= part.leases.n;
	part.more = whole->changes.n + whole->leases.n > 0;
	return part;
}

void server_send_update(struct peer *p, uint64_t request_id, const struct update *update)
{
	struct update rest = *update;
	bool has_more;
	int code;
	if (p->state == PEER_SUBSCRIBED && request_id == 0)
		rest.position = lineage_service_position(p->server);
	do {
		struct message m = { .type = MESSAGE_UPDATE, .request_id = request_id };
		m.update = replies_take_part(&rest);
		has_more = m.update.more;
		m.update.more = has_more || update->more;
		code = server_send(p, &m);
	} while (code == 0 && has_more);
	if (code != 0 && code != ERR_UNAVAILABLE) {
		log_error("update-not-sent", "peer=%s version=%llu error=%s", conn_peer(p->conn),
		          (unsigned long long)update->to_version, error_code_name((enum error_code)code));
		server_close_peer(p, NULL);
	}
}

// ---- answers ----

static void refuse_for_memory(struct peer *p, uint64_t request_id)
{
	struct error err = { 0 };
	error_set(&err, ERR_NO_MEMORY, "out of memory");
	server_send_error(p, request_id, &err);
}

static int get_objects(const struct store *store, struct message *request, struct change_list *ret_objects)
{
	struct addr_list dips = { .n = request->state_request.n_dips, .items = request->state_request.dips };
	addr_list_make_set(&dips);
	return vip_context_get(store, &request->state_request.vip, dips.items, dips.n, ret_objects);
}

void replies_send_state(struct peer *p, struct message *request)
{
	const struct cluster_state *state = server_readable_state(p->server);
	struct update u = { .to_version = state->store.version };
	if (ip_addr_is_unspecified(&request->state_request.vip)) {
		object_streams_add_reader(p, request);
		return;
	}
	if (get_objects(&state->store, request, &u.changes) != 0) {
		refuse_for_memory(p, request->request_id);
		return;
	}
	const struct sight sight = peer_sight(p);
	sight_filter_objects(&sight, false, &u.changes);
	server_send_update(p, request->request_id, &u);
	change_list_fini(&u.changes);
}

void replies_send_events(struct peer *p, uint64_t request_id, uint64_t after_seq)
{
	const struct event_ring *ring = &server_readable_state(p->server)->events;
	struct message m = { .type = MESSAGE_EVENTS_REPLY, .request_id = request_id };
	m.last_seq = ring->last_seq;
	m.has_archive = true;
	m.n_lost = event_ring_count_lost(ring, after_seq);
	int code = 0;
	const struct sight sight = peer_sight(p);
	const struct cluster_event *e = event_ring_after(ring, after_seq);
	for (; e != NULL && code == 0; e = event_ring_after(ring, e->seq))
		code = sight_has_event(&sight, e) ? event_list_append(&m.events, e) : 0;
	for (uint32_t i = 0; i < m.events.n; i++)
		event_redact_for(&sight, &m.events.items[i]);
	if (code == 0)
		(void)server_send(p, &m); // all that are kept fit into one message
	else
		refuse_for_memory(p, request_id);
	message_fini(&m);
}
