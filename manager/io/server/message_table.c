// One row for each kind of message (requests.h), and the handlers that pass it to a service.
#include <stdcountof.h>

#include "manager/core/state/rules.h"
#include "manager/io/access/access_service.h"
#include "manager/io/backups/saved_states.h"
#include "manager/io/joining/application.h"
#include "manager/io/joining/leaving.h"
#include "manager/io/joining/tenant_renewal.h"
#include "manager/io/lineage/rival_service.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/peers/renewal_service.h"
#include "manager/io/peers/replies.h"
#include "manager/io/peers/requests.h"
#include "manager/io/services/standby_links.h"
#include "manager/io/peers/subscriptions.h"
#include "manager/io/peers/unreadable.h"
#include "manager/io/server/cluster_reply.h"
#include "manager/io/server/image_streams.h"
#include "manager/io/services/backup_service.h"
#include "manager/io/services/capture_service.h"
#include "manager/io/services/clock_service.h"
#include "manager/io/services/connections_service.h"
#include "manager/io/services/explain_service.h"
#include "manager/io/services/history_watch.h"
#include "manager/io/health/health_service.h"
#include "manager/io/snat/leases_query.h"
#include "manager/io/services/members_service.h"
#include "manager/io/services/mux_events.h"
#include "manager/io/queries/nodes_query.h"
#include "manager/io/services/overload_service.h"
#include "manager/io/health/path_service.h"
#include "manager/io/snat/snat_service.h"
#include "manager/io/queries/state_query.h"
#include "manager/io/health/traffic_service.h"
#include "manager/io/queries/versions_query.h"
#include "manager/io/services/usage_service.h"
#include "manager/io/services/vip_moves.h"
#include "manager/io/services/wait_service.h"
#include "manager/io/trust/issuer_service.h"
#include "manager/io/trust/shares_query.h"
#include "manager/io/trust/last_seen.h"

static void on_subscribe(struct peer *p, struct message *m)
{
	subscriptions_on_request(p, m);
}

static void on_ack(struct peer *p, struct message *m)
{
	subscriptions_on_ack(p, m->ack.version, m->ack.lease_version);
}

static void on_status_reply(struct peer *p, struct message *m)
{
	if (p->state == PEER_SUBSCRIBED)
		SERVICES_CALL(node_status, p->node, &m->status);
	nodes_query_on_status(p, m->request_id, &m->status); // last, since it takes what the status owns
}

static void on_command_request(struct peer *p, struct message *m)
{
	struct error err = {};
	if (application_stamp_tokens(p, &m->changes, &err) != 0 ||
	    rules_check_client(&p->server->machine.state.store, &m->changes, m->schema, &err) != 0)
		commands_refuse(p, m->request_id, &m->changes, &err);
	else
		commands_on_request(p, m->request_id, &m->changes, &m->ops, &m->terms);
}

static void on_leases_request(struct peer *p, struct message *m)
{
	leases_query_answer(p, m->request_id, &m->leases_request);
}

static void on_snat_ask(struct node *node, struct message *m)
{
	snat_service_on_ask(node, &m->ops);
}

static void on_health(struct node *node, struct message *m)
{
	traffic_service_on_health(node, &m->health);
	health_service_on_report(node, &m->health);
}

static void on_overload(struct node *node, struct message *m)
{
	mux_events_on_overload(node, &m->overload);
	overload_service_on_report(node, &m->overload);
}

static void on_path_report(struct node *node, struct message *m)
{
	path_service_on_report(node, m);
}

static void on_explain_request(struct peer *p, struct message *m)
{
	explain_service_on_request(p, m->request_id, &m->explain);
}

static void on_explain_reply(struct node *node, struct message *m)
{
	explain_service_on_reply(node, m);
}

static void on_events_request(struct peer *p, struct message *m)
{
	replies_send_events(p, m->request_id, m->after_seq);
}

static void on_versions_request(struct peer *p, struct message *m)
{
	versions_query_answer(p, m->request_id, &m->versions_request.vip, m->versions_request.version);
}

static void on_vip_edit_request(struct peer *p, struct message *m)
{
	versions_query_edit(p, m->request_id, &m->vip_edit);
}

static void on_wait_request(struct peer *p, struct message *m)
{
	wait_service_on_request(p, m->request_id, m->wait_request.version, m->wait_request.timeout_ms);
}

static void on_backup_request(struct peer *p, struct message *m)
{
	image_streams_add_backup(p, m->request_id);
}

static void on_restore_request(struct peer *p, struct message *m)
{
	backup_service_take(p, m->request_id, &m->state_part);
}

static void on_transfer_request(struct peer *p, struct message *m)
{
	members_service_hand_over(p, m->request_id, m->transfer_to);
}

static void on_cluster_request(struct peer *p, struct message *m)
{
	if (standby_links_on_registration(p, m))
		return;
	clock_service_on_sender(p, &m->sender);
	if (p->has_expired) {
		clock_service_send_time(p, m->request_id);
		return;
	}
	if (m->sender.id != 0)
		rival_service_on_sender(p, &m->sender);
	replies_send_cluster(p, m->request_id, m->wants_digest);
}

static void on_capture_request(struct peer *p, struct message *m)
{
	capture_service_on_request(p, m->request_id, &m->capture_request);
}

static void on_renew_request(struct peer *p, struct message *m)
{
	renewal_service_on_request(p, m->pem);
}

static void on_renew_reply(struct peer *p, struct message *m)
{
	renewal_service_on_installed(p);
}

static void on_last_seen_request(struct peer *p, struct message *m)
{
	last_seen_send(p, m->request_id, m->skip);
}

static void on_audit_request(struct peer *p, struct message *m)
{
	audit_service_on_request(p, m->request_id, &m->audit);
}

static void on_archive_request(struct peer *p, struct message *m)
{
	audit_service_on_archive_request(p, m->request_id, &m->audit);
}

static void on_stale(struct peer *p, struct message *m)
{
	read_barriers_on_stale(p, &m->fencing_token);
}

static void on_error(struct peer *p, struct message *m)
{
	if (m->request_id != 0 && p->node != nullptr)
		explain_service_on_reply(p->node, m);
	else if (m->request_id == 0 && m->error.code == ERR_IO)
		renewal_service_on_failure(p, m->error.text);
	if (p->state == PEER_SUBSCRIBED && m->error.code == ERR_MALFORMED)
		unreadable_note(p->server, UNREADABLE_UPDATE, p->author, m->error.text);
}

static void on_ping(struct peer *p, struct message *m)
{
}

const struct message_rules *message_rules_of(enum message_type type)
{
	static const struct message_rules of_nobody = { TO_NOBODY };
	static const struct message_rules rules[] = {
		[MESSAGE_PING] = { TO_ALL, .is_for_expired = true, .take = on_ping },
		[MESSAGE_ERROR] = { TO_ALL, .is_for_expired = true, .take = on_error },
		[MESSAGE_CLUSTER_REQUEST] = { TO_ALL, .is_in_copy = true, .take = on_cluster_request },
		[MESSAGE_SUBSCRIBE] = { TO_NODES, .is_for_expired = true, .take = on_subscribe },
		[MESSAGE_ACK] = { TO_NODES, .take = on_ack },
		[MESSAGE_STALE] = { TO_NODES, .take = on_stale },
		[MESSAGE_STATUS_REPLY] = { TO_NODES, .is_report = true, .take = on_status_reply },
		[MESSAGE_OVERLOAD] = { TO(IDENTITY_MUX), .needs_leader = true, .is_report = true, .from = ROLE_MUX,
		                       .take_of_node = on_overload },
		[MESSAGE_PATH_REPORT] = { TO(IDENTITY_MUX), .needs_leader = true, .is_report = true, .from = ROLE_MUX,
		                          .take_of_node = on_path_report },
		[MESSAGE_SNAT_ASK] = { TO(IDENTITY_AGENT), .needs_leader = true, .is_report = true, .from = ROLE_AGENT,
		                       .take_of_node = on_snat_ask },
		[MESSAGE_HEALTH] = { TO(IDENTITY_AGENT), .needs_leader = true, .is_report = true, .from = ROLE_AGENT,
		                     .take_of_node = on_health },
		[MESSAGE_SAMPLE_REPORT] = { TO(IDENTITY_AGENT), .needs_leader = true, .is_report = true, .from = ROLE_AGENT,
		                            .take_of_node = traffic_service_on_sample },
		[MESSAGE_OWNER_REPORTS] = { TO(IDENTITY_AGENT), .needs_leader = true, .is_report = true, .from = ROLE_AGENT,
		                            .take_of_node = history_watch_on_reports },
		[MESSAGE_USAGE_REPORT] = { TO(IDENTITY_AGENT), .needs_leader = true, .is_report = true, .from = ROLE_AGENT,
		                           .take_of_node = usage_service_on_report },
		[MESSAGE_EXPLAIN_REPLY] = { TO_NODES, .is_report = true, .take_of_node = on_explain_reply },
		// The leader answers without a read barrier: the answer comes from muxes and agents, not from the state.
		[MESSAGE_EXPLAIN_REQUEST] = { TO_TENANTS, .verbs = GRANT_READ, .is_query = true, .take = on_explain_request },
		[MESSAGE_STATE_REQUEST] = { TO_CLIENTS, .verbs = GRANT_STATE_VERBS, .needs_leader = true, .is_query = true,
		                            .is_in_copy = true, .take = state_query_answer },
		[MESSAGE_NODES_REQUEST] = { TO_CLIENTS | TO(IDENTITY_GATEWAY), .verbs = GRANT_STATE_VERBS, .needs_leader = true,
		                            .is_query = true, .is_in_copy = true, .take = nodes_query_begin },
		[MESSAGE_LEASES_REQUEST] = { TO_TENANTS, .verbs = GRANT_READ, .needs_leader = true, .is_query = true,
		                             .take = on_leases_request },
		[MESSAGE_EVENTS_REQUEST] = { TO_TENANTS, .verbs = GRANT_READ, .needs_leader = true, .is_query = true,
		                             .is_in_copy = true, .take = on_events_request },
		[MESSAGE_VERSIONS_REQUEST] = { TO_TENANTS, .verbs = GRANT_READ | GRANT_APPLY | GRANT_GROUPS,
		                               .needs_leader = true, .is_query = true, .is_in_copy = true,
		                               .take = on_versions_request },
		[MESSAGE_WAIT_REQUEST] = { TO_CLIENTS | TO(IDENTITY_MUX), .needs_leader = true, .is_query = true,
		                           .take = on_wait_request }, // mux/io/source_switch.h
		[MESSAGE_COMMAND_REQUEST] = { TO(IDENTITY_OPERATOR) | TO(IDENTITY_AGENT) | TO(IDENTITY_PLACER) |
		                                  TO(IDENTITY_TENANT),
		                              .needs_leader = true, .take = on_command_request }, // see check_agent_command
		[MESSAGE_VIP_EDIT_REQUEST] = { TO(IDENTITY_OPERATOR) | TO(IDENTITY_TENANT), .needs_leader = true,
		                               .is_query = true, .take = on_vip_edit_request },
		[MESSAGE_TRANSFER_REQUEST] = { TO(IDENTITY_OPERATOR), .needs_leader = true, .take = on_transfer_request },
		[MESSAGE_VIP_MOVE_REQUEST] = { TO(IDENTITY_OPERATOR), .needs_leader = true, .take = vip_moves_on_request },
		[MESSAGE_BACKUP_REQUEST] = { TO(IDENTITY_OPERATOR), .needs_leader = true, .is_query = true,
		                             .take = on_backup_request }, // it holds keys
		[MESSAGE_RESTORE_REQUEST] = { TO(IDENTITY_OPERATOR), .needs_leader = true, .take = on_restore_request },
		[MESSAGE_SAVED_STATE_REQUEST] = { TO(IDENTITY_OPERATOR), .needs_leader = true,
		                                  .take = saved_states_on_request },
		[MESSAGE_SAVED_STATE_REPLY] = { TO_NODES, .is_report = true, .take = saved_states_on_reply },
		[MESSAGE_CAPTURE_REQUEST] = { TO(IDENTITY_OPERATOR), .needs_leader = true,
		                              .take = on_capture_request }, // it shows what tenants send
		[MESSAGE_CAPTURE_REPLY] = { TO_NODES, .is_report = true, .take_of_node = capture_service_on_reply },
		[MESSAGE_CONNECTIONS_REQUEST] = { TO_TENANTS, .verbs = GRANT_READ, .needs_leader = true, .is_query = true,
		                                  .take = connections_service_on_request },
		[MESSAGE_CLOSE_REQUEST] = { TO(IDENTITY_OPERATOR) | TO(IDENTITY_TENANT), .verbs = GRANT_DRAIN,
		                            .needs_leader = true, .is_query = true, .take = connections_service_on_request },
		[MESSAGE_CONNECTIONS_REPLY] = { TO(IDENTITY_AGENT), .is_report = true,
		                                .take_of_node = connections_service_on_reply },
		[MESSAGE_RENEW_REQUEST] = { TO_NODES, .is_report = true, .is_for_expired = true, .take = on_renew_request },
		[MESSAGE_RENEW_REPLY] = { TO_NODES, .is_report = true, .is_for_expired = true, .take = on_renew_reply },
		[MESSAGE_SIGHTINGS_REQUEST] = { TO(IDENTITY_OPERATOR) | TO(IDENTITY_VIEWER), .needs_leader = true,
		                                .is_query = true, .take = on_last_seen_request },
		[MESSAGE_SHARES_REQUEST] = { TO_CLIENTS, .verbs = GRANT_READ, .needs_leader = true, .is_query = true,
		                             .is_in_copy = true, .take = shares_query_on_request },
		[MESSAGE_FINDINGS_REQUEST] = { TO_CLIENTS, .verbs = GRANT_READ, .needs_leader = true, .is_query = true,
		                               .is_in_copy = true, .take = traffic_service_answer },
		[MESSAGE_AUDIT_REQUEST] = { TO(IDENTITY_OPERATOR) | TO(IDENTITY_VIEWER), .omits_schema = true,
		                            .take = on_audit_request },
		[MESSAGE_ARCHIVE_REQUEST] = { TO_TENANTS, .verbs = GRANT_READ, .is_query = true, .is_in_copy = true,
		                              .omits_schema = true, .take = on_archive_request },
		[MESSAGE_LEAVE_REQUEST] = { TO_NODES, .needs_leader = true, .is_report = true, .take = leaving_on_request },
		[MESSAGE_JOIN_REQUEST] = { TO(IDENTITY_TENANT) | TO(IDENTITY_GATEWAY), .needs_leader = true,
		                           .is_for_expired = true, .is_query = true, .omits_schema = true,
		                           .take = tenant_renewal_on_request },
		[MESSAGE_ACCESS_REQUEST] = { TO_CLIENTS & ~TO(IDENTITY_MANAGER), .needs_leader = true, .is_query = true,
		                             .is_in_copy = true, .take = access_service_on_request },
		[MESSAGE_ISSUER_REQUEST] = { TO(IDENTITY_OPERATOR) | TO(IDENTITY_VIEWER), .omits_schema = true,
		                             .take = issuer_service_on_request },
		[MESSAGE_REPAIR_REQUEST] = { TO(IDENTITY_OPERATOR), .omits_schema = true, .take = rival_service_on_repair },
		// Only managers send these. They pass the check of roles, so that the server refuses them as unexpected.
		[MESSAGE_REDIRECT] = { TO_ALL },
		[MESSAGE_UPDATE] = { TO_ALL },
		[MESSAGE_STATUS_REQUEST] = { TO_ALL },
		[MESSAGE_COMMAND_REPLY] = { TO_ALL },
		[MESSAGE_NODES_REPLY] = { TO_ALL },
		[MESSAGE_CLUSTER_REPLY] = { TO_ALL },
		[MESSAGE_FENCE] = { TO_ALL },
		[MESSAGE_INVITATION] = { TO_ALL },
		[MESSAGE_SAMPLE_REQUEST] = { TO_ALL },
		[MESSAGE_PATH_ASK] = { TO_ALL },
		[MESSAGE_SNAT_REPLY] = { TO_ALL },
		[MESSAGE_LEASES_REPLY] = { TO_ALL },
		[MESSAGE_EVENTS_REPLY] = { TO_ALL },
		[MESSAGE_VERSIONS_REPLY] = { TO_ALL },
		[MESSAGE_WAIT_REPLY] = { TO_ALL },
		[MESSAGE_BACKUP_REPLY] = { TO_ALL },
		[MESSAGE_RENEW_ASK] = { TO_ALL },
		[MESSAGE_SIGHTINGS_REPLY] = { TO_ALL },
		[MESSAGE_SHARES_REPLY] = { TO_ALL },
		[MESSAGE_FINDINGS_REPLY] = { TO_ALL },
		[MESSAGE_AUDIT_REPLY] = { TO_ALL },
		[MESSAGE_ACCESS_REPLY] = { TO_ALL },
		[MESSAGE_ISSUER_REPLY] = { TO_ALL },
	};
	return (size_t)type < countof(rules) ? &rules[type] : &of_nobody;
}
