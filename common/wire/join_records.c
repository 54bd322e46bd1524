// The rows of join.h.
#include "common/model/field_rows.h"
#include "common/wire/message.h"
#include "common/wire/records.h"

#define PEM(...) .type = FIELD_OWN, AS(__VA_ARGS__), .codec = &lines_codec, .release = release_lines

static const struct field request_fields[] = {
	{ .type = FIELD_TEXT, AT(join_request, token) },
	{ .type = FIELD_TEXT, AT(join_request, secret) },
	{ .type = FIELD_BLOCK, AT(join_request, machine), .record = &join_machine_record, .is_required = true },
	{ NUMBER(join_request, roles), .most = JOIN_ALL_ROLES, .is_closed = true },
	{ .type = FIELD_FLAG, AT(join_request, insists) },
	{ .type = FIELD_FLAG, AT(join_request, is_preview) },
	{ PEM("manager_request", join_request, requests[JOIN_MANAGER]) },
	{ PEM("mux_request", join_request, requests[JOIN_MUX]) },
	{ PEM("agent_request", join_request, requests[JOIN_AGENT]) },
	{ PEM("tenant_request", join_request, tenant_request) },
	{ PEM("gateway_request", join_request, requests[JOIN_GATEWAY]) },
};
const struct record join_request_record = { "a request to join", RECORD(request_fields) };

static const struct field reply_fields[] = {
	{ NUMBER(join_reply, roles), .most = JOIN_ALL_ROLES, .is_closed = true },
	{ NUMBER(join_reply, manager_id) },
	{ LIST(FIELD_LIST, join_reply, managers), .most = LIMIT_MANAGERS, .is_closed = true, .record = &manager_record },
	{ PEM("authorities", join_reply, authorities) },
	{ PEM("manager_chain", join_reply, chains[JOIN_MANAGER]) },
	{ PEM("mux_chain", join_reply, chains[JOIN_MUX]) },
	{ PEM("agent_chain", join_reply, chains[JOIN_AGENT]) },
	{ PEM("issuer_certificate", join_reply, issuer_certificate) },
	{ PEM("issuer_key", join_reply, issuer_key) },
	{ NUMBER(join_reply, issuer_life_s) },
	{ NUMBER(join_reply, issuer_grace_s) },
	{ PEM("tenant_chain", join_reply, tenant_chain) },
	{ .type = FIELD_TEXT, AT(join_reply, tenant) },
	{ PEM("gateway_chain", join_reply, chains[JOIN_GATEWAY]) },
	{ NUMBER(join_reply, schema) },
	{ .type = FIELD_FLAG, AT(join_reply, has_bgp_password) },
	{ .type = FIELD_TEXT, AT(join_reply, bgp_password) },
};
const struct record join_reply_record = { "an answer to a join", RECORD(reply_fields) };

static const struct field leave_fields[] = { { .type = FIELD_FLAG, AT(message, only_drains) } };
const struct record leave_request_record = { "a request to leave", RECORD(leave_fields) };
