#include "manager/io/server/cluster_reply.h"

#include <string.h>

#include "common/io/rpc/manager_link.h"
#include "common/model/schema.h"
#include "manager/core/distribution/visibility.h"
#include "manager/core/snat/snat_queue.h"
#include "manager/io/backups/auto_backups.h"
#include "manager/io/lineage/rival_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/reply_filters.h"
#include "manager/io/peers/roster.h"
#include "manager/io/server/image_streams.h"
#include "manager/io/server/queues.h"
#include "manager/io/services/members_service.h"
#include "manager/io/snat/snat_service.h"
#include "manager/io/services/wait_service.h"
#include "manager/io/snat_stats.h"
#include "manager/raft/data_dir.h"

static void put_refusals(const struct server *s, struct cluster_reply *c)
{
	struct conn_refusals r = conn_listener_refusals(s->listener);
	const struct certificate *own = credentials_certificate(s->credentials);
	uint64_t now_s = server_clock_ms() / 1000;
	snat_stats_put(c->counters, &c->n_counters, LINK_CERTIFICATE_COUNTER, certificate_days_left(own, now_s));
	snat_stats_put(c->counters, &c->n_counters, LINK_CERTIFICATE_DUE_COUNTER, now_s >= certificate_warn_s(own));
	snat_stats_put(c->counters, &c->n_counters, "certificate_unusable", credentials_problem(s->credentials) != nullptr);
	snat_stats_put(c->counters, &c->n_counters, "refused_full", r.n_full);
	snat_stats_put(c->counters, &c->n_counters, "refused_readers", s->refused.readers);
	snat_stats_put(c->counters, &c->n_counters, "refused_certificate", r.n_denied);
	snat_stats_put(c->counters, &c->n_counters, "refused_no_tls", r.n_garbled);
	snat_stats_put(c->counters, &c->n_counters, "refused_slow", r.n_slow);
	snat_stats_put(c->counters, &c->n_counters, "refused_frame", r.n_bad_frames);
	snat_stats_put(c->counters, &c->n_counters, "refused_role", s->n_denied);
}

static void put_handshake_counters(const struct server *s, struct cluster_reply *c)
{
	struct conn_turns t = conn_listener_turns(s->listener);
	snat_stats_put(c->counters, &c->n_counters, "connections_waited", t.n_waited);
	snat_stats_put(c->counters, &c->n_counters, "connections_turned_away", t.n_turned_away);
	snat_stats_put(c->counters, &c->n_counters, "connections_left", t.n_left);
	snat_stats_put(c->counters, &c->n_counters, "handshakes", t.n_handshakes);
	snat_stats_put(c->counters, &c->n_counters, "handshakes_limited", t.n_limited);
	snat_stats_put(c->counters, &c->n_counters, "accept_pauses", t.n_pauses);
}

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
	snat_stats_put(c->counters, &c->n_counters, "log_last_index", replica_last_index(s->replica));
	snat_stats_put(c->counters, &c->n_counters, "log_last_term", replica_last_term(s->replica));
	const uint64_t n_free = data_dir_free_bytes(s->config.data_dir);
	if (n_free != UINT64_MAX)
		snat_stats_put(c->counters, &c->n_counters, "disk_free_bytes", n_free);
	snat_stats_put(c->counters, &c->n_counters, "raft_snapshots", s->machine.n_snapshots);
	snat_stats_put(c->counters, &c->n_counters, "raft_snapshots_received", s->machine.n_snapshots_received);
	snat_stats_put(c->counters, &c->n_counters, "longest_turn_us", s->turns.longest_us);
	snat_stats_put(c->counters, &c->n_counters, "schema", state->store.schema);
	snat_stats_put(c->counters, &c->n_counters, SCHEMA_COUNTER, s->config.schema_known);
	snat_stats_put(c->counters, &c->n_counters, SCHEMA_NODES_COUNTER, roster_schema(s->roster, s->config.schema_known));
	snat_stats_put(c->counters, &c->n_counters, "walls_infrastructure_open",
	               !store_wall_is_closed(&state->store, state->store.settings.infrastructure));
	snat_stats_put(c->counters, &c->n_counters, "walls_dips_open",
	               !store_wall_is_closed(&state->store, state->store.settings.dip_access));
	snat_stats_put(c->counters, &c->n_counters, "open_vms", state->n_open_vms);
	snat_stats_put(c->counters, &c->n_counters, "compatibility", 0);
	snat_stats_put(c->counters, &c->n_counters, "muxes_unguarded", 0);
	put_refusals(s, c);
	put_handshake_counters(s, c);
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
	c->n_subscribers = s->roster->n;
	c->n_replicas = members_service_list(s, c->replicas);
	c->last_manager = s->machine.state.last_manager;
	rival_service_describe(s, c);
	const struct sight sight = peer_sight(p);
	text_copy(c->program_version, sizeof c->program_version, ANANTA_VERSION);
	if (sight_is_whole(&sight))
		text_copy(c->backups_dir, sizeof c->backups_dir, auto_backups_dir(s));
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
