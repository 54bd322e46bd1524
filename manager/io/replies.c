// Answers to questions that the leader's state answers at once: a VIP's context, events; and, of any replica, how it is itself.
#include "manager/io/replies.h"

#include <string.h>

#include "common/io/log.h"
#include "common/io/manager_link.h"
#include "common/model/schema.h"
#include "common/wire/changes.h"
#include "manager/core/distribution/sight.h"
#include "manager/core/snat/snat_queue.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/vip_context.h"
#include "manager/io/commands.h"
#include "manager/io/peer.h"
#include "manager/io/queues.h"
#include "manager/io/services/event_service.h"
#include "manager/io/services/members_service.h"
#include "manager/io/services/snat_service.h"
#include "manager/io/services/wait_service.h"
#include "manager/io/snat_stats.h"
#include "manager/io/streams/image_streams.h"
#include "manager/io/streams/object_streams.h"
#include "manager/io/trust/reply_filters.h"

// ---- updates in parts ----

#define PART_MAX_BYTES (MESSAGE_MAX_BYTES - 256) // what is left for changes and leases beside the envelope

// The next part of what `whole` still holds, taken from its front: at least one change or lease, if there are any.
static struct update take_part(struct update *whole)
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
	do {
		struct message m = { .type = MESSAGE_UPDATE, .request_id = request_id };
		m.update = take_part(&rest);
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
	error_set(&err, ERR_NO_MEMORY, "memory is short");
	server_send_error(p, request_id, &err);
}

static int get_objects(const struct store *store, struct message *request, struct change_list *ret_objects)
{
	struct addr_list dips = { .n = request->state_request.n_dips, .items = request->state_request.dips };
	addr_list_make_set(&dips);
	return vip_context_get(store, &request->state_request.vip, dips.items, dips.n, ret_objects);
}

// Clients of 0.2.0 cannot read bindings, and would take a stopped VM for an attached one. Neither kind owns memory.
static void hide_owners(struct change_list *objects)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < objects->n; i++) {
		const struct change *c = &objects->items[i];
		if (c->key.kind != OBJECT_BINDING && !(c->key.kind == OBJECT_DIP && c->dip.is_stopped))
			memmove(&objects->items[n++], c, sizeof *c);
	}
	objects->n = n;
}

void replies_filter_objects(const struct peer *p, bool wants_trust, bool wants_owners, struct change_list *objects)
{
	const struct sight sight = peer_sight(p);
	sight_filter_objects(&sight, wants_trust, objects);
	if (!wants_owners)
		hide_owners(objects);
}

void replies_send_state(struct peer *p, struct message *request)
{
	const struct cluster_state *state = &p->server->machine.state;
	struct update u = { .to_version = state->store.version };
	if (ip_addr_is_unspecified(&request->state_request.vip)) {
		object_streams_add_reader(p, request);
		return;
	}
	if (get_objects(&state->store, request, &u.changes) != 0) {
		refuse_for_memory(p, request->request_id);
		return;
	}
	replies_filter_objects(p, request->state_request.wants_trust, request->state_request.wants_owners, &u.changes);
	server_send_update(p, request->request_id, &u);
	change_list_fini(&u.changes);
}

void replies_send_events(struct peer *p, uint64_t request_id, uint64_t after_seq)
{
	const struct event_ring *ring = &p->server->machine.state.events;
	struct message m = { .type = MESSAGE_EVENTS_REPLY, .request_id = request_id };
	int code = 0;
	const struct sight sight = peer_sight(p);
	const struct cluster_event *e = event_ring_after(ring, after_seq);
	for (; e != NULL && code == 0; e = event_ring_after(ring, e->seq))
		code = sight_has_event(&sight, e) ? event_list_append(&m.events, e) : 0;
	if (code == 0)
		(void)server_send(p, &m); // all that are kept fit into one message
	else
		refuse_for_memory(p, request_id);
	message_fini(&m);
}

static void put_refusals(const struct server *s, struct cluster_reply *c)
{
	struct conn_refusals r = conn_listener_refusals(s->listener);
	const struct certificate *own = credentials_certificate(s->credentials);
	uint64_t now_s = server_clock_ms() / 1000;
	snat_stats_put(c->counters, &c->n_counters, LINK_CERTIFICATE_COUNTER, certificate_days_left(own, now_s));
	snat_stats_put(c->counters, &c->n_counters, LINK_CLOCK_COUNTER, server_clock_ms() * 1000);
	snat_stats_put(c->counters, &c->n_counters, LINK_CERTIFICATE_DUE_COUNTER, now_s >= certificate_warn_s(own));
	snat_stats_put(c->counters, &c->n_counters, "refused_full", r.n_full);
	snat_stats_put(c->counters, &c->n_counters, "refused_readers", s->refused.readers);
	snat_stats_put(c->counters, &c->n_counters, "refused_certificate", r.n_denied);
	snat_stats_put(c->counters, &c->n_counters, "refused_no_tls", r.n_garbled);
	snat_stats_put(c->counters, &c->n_counters, "refused_slow", r.n_slow);
	snat_stats_put(c->counters, &c->n_counters, "refused_frame", r.n_bad_frames);
	snat_stats_put(c->counters, &c->n_counters, "refused_role", s->n_denied);
}

static void put_turns(const struct server *s, struct cluster_reply *c)
{
	struct conn_turns t = conn_listener_turns(s->listener);
	snat_stats_put(c->counters, &c->n_counters, "connections_waited", t.n_waited);
	snat_stats_put(c->counters, &c->n_counters, "connections_turned_away", t.n_turned_away);
	snat_stats_put(c->counters, &c->n_counters, "connections_left", t.n_left);
	snat_stats_put(c->counters, &c->n_counters, "handshakes", t.n_handshakes);
	snat_stats_put(c->counters, &c->n_counters, "handshakes_limited", t.n_limited);
	snat_stats_put(c->counters, &c->n_counters, "accept_pauses", t.n_pauses);
}

// These come last: anantactl 0.2.0 reads only the first 128 counters.
static void put_usage(const struct cluster_state *state, struct cluster_reply *c)
{
	snat_stats_put(c->counters, &c->n_counters, "used_vips", state->store.vips.n);
	snat_stats_put(c->counters, &c->n_counters, "used_dips", store_n_addresses(&state->store));
	snat_stats_put(c->counters, &c->n_counters, "used_groups", state->store.groups.n);
	snat_stats_put(c->counters, &c->n_counters, "used_access_entries", state->index.total.n_access);
	snat_stats_put(c->counters, &c->n_counters, "used_document_bytes", state->index.total.n_bytes);
}

static void put_counters(const struct server *s, struct cluster_reply *c)
{
	const struct cluster_state *state = &s->machine.state;
	snat_stats_fill(&s->snat->stats, server_now(), c->counters, &c->n_counters);
	snat_stats_put(c->counters, &c->n_counters, "snat_waiting", snat_queue_n_waiting(s->snat->queue));
	snat_stats_put(c->counters, &c->n_counters, "muxes_fenced", mux_watch_n(&s->snat->muxes, MUX_FENCED));
	snat_stats_put(c->counters, &c->n_counters, "lease_version", state->snat.version);
	snat_stats_put(c->counters, &c->n_counters, "lease_floor", s->snat->muxes.floor);
	const uint32_t n_closed = state->index.n_closed_ports;
	snat_stats_put(c->counters, &c->n_counters, "dips_unhealthy", state->store.unhealthy.n - n_closed);
	snat_stats_put(c->counters, &c->n_counters, "ports_closed", n_closed);
	snat_stats_put(c->counters, &c->n_counters, "dips_stopped", state->store.stopped.n);
	snat_stats_put(c->counters, &c->n_counters, "dips_disowned", state->index.n_disowned);
	snat_stats_put(c->counters, &c->n_counters, "hosts_gone", state->store.gone_hosts.n);
	snat_stats_put(c->counters, &c->n_counters, "events", state->events.last_seq);
	snat_stats_put(c->counters, &c->n_counters, "events_dropped", event_service_n_dropped(s));
	snat_stats_put(c->counters, &c->n_counters, "config_version", state->versions.config_version);
	snat_stats_put(c->counters, &c->n_counters, "versions_bytes", state->versions.n_bytes);
	snat_stats_put(c->counters, &c->n_counters, "transactions_staged", state->staged.n);
	snat_stats_put(c->counters, &c->n_counters, "waits", wait_service_n_waiting(s));
	snat_stats_put(c->counters, &c->n_counters, "nodes_cut_off", s->n_cut_off);
	snat_stats_put(c->counters, &c->n_counters, "key_signing", state->store.keys.signing.id);
	snat_stats_put(c->counters, &c->n_counters, "key_steps_left", state->store.keys.n_hasty);
	queues_fill(s, c->counters, &c->n_counters);
	snat_stats_put(c->counters, &c->n_counters, "log_room_bytes", replica_log_room_bytes(s->replica));
	snat_stats_put(c->counters, &c->n_counters, "raft_snapshots", s->machine.n_snapshots);
	snat_stats_put(c->counters, &c->n_counters, "raft_snapshots_received", s->machine.n_snapshots_received);
	snat_stats_put(c->counters, &c->n_counters, "longest_turn_us", s->turns.longest_us);
	snat_stats_put(c->counters, &c->n_counters, "schema", state->store.schema);
	snat_stats_put(c->counters, &c->n_counters, SCHEMA_COUNTER, s->config.schema_known);
	snat_stats_put(c->counters, &c->n_counters, SCHEMA_NODES_COUNTER,
	               roster_schema(&s->roster, s->config.schema_known));
	snat_stats_put(c->counters, &c->n_counters, "walls_infrastructure_open",
	               !store_wall_is_closed(&state->store, state->store.settings.infrastructure));
	snat_stats_put(c->counters, &c->n_counters, "walls_dips_open",
	               !store_wall_is_closed(&state->store, state->store.settings.dip_access));
	put_refusals(s, c);
	put_turns(s, c);
	SERVICES_CALL(fill, s, c->counters, &c->n_counters);
}

void replies_describe_cluster(const struct peer *p, struct cluster_reply *c)
{
	const struct server *s = p->server;
	c->id = s->config.id;
	c->is_leader = replica_leads(s->replica);
	c->leader_id = replica_leader_id(s->replica);
	c->term = replica_term(s->replica);
	c->applied_index = replica_applied_index(s->replica);
	c->version = s->machine.state.store.version;
	c->cluster_id = s->machine.state.store.cluster.cluster_id;
	c->n_subscribers = s->roster.n;
	c->n_replicas = members_service_list(s, c->replicas);
	c->last_manager = s->machine.state.last_manager;
	const struct sight sight = peer_sight(p);
	(void)text_copy(c->program_version, sizeof c->program_version, ANANTA_VERSION);
	put_counters(s, c);
	put_usage(&s->machine.state, c);
	reply_filters_cluster(&sight, c);
}

void replies_send_cluster(struct peer *p, uint64_t request_id, bool wants_digest)
{
	struct message m = { .type = MESSAGE_CLUSTER_REPLY, .request_id = request_id };
	const struct sight sight = peer_sight(p);
	if (wants_digest && sight_is_whole(&sight)) {
		image_streams_add_digest(p, request_id);
		return;
	}
	replies_describe_cluster(p, &m.cluster);
	(void)server_send(p, &m);
}
