// What whose certificate allows at a manager's API, as a table.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/model/schema.h"
#include "manager/io/peers/permissions.h"
#include "manager/io/peers/requests.h"
#include "tests/unit/manager/objects.h"

struct row {
	enum message_type type;
	const char *allowed; // the first letters of roles: Manager, muX, Agent, Operator, Viewer, Placer, Tenant, Gateway
};

static const char letters[] = " MXAOVPTG";

START_TEST(each_role_may_send_what_is_its_own_and_nothing_else)
{
	static const struct row rows[] = {
		{ MESSAGE_CLUSTER_REQUEST, "MXAOVPTG" },
		{ MESSAGE_ACK, "XA" },
		{ MESSAGE_STATUS_REPLY, "XA" },
		{ MESSAGE_STALE, "XA" },
		{ MESSAGE_LEAVE_REQUEST, "XA" },
		{ MESSAGE_SNAT_ASK, "A" },
		{ MESSAGE_HEALTH, "A" },
		{ MESSAGE_OWNER_REPORTS, "A" },
		{ MESSAGE_STATE_REQUEST, "MOVPT" },
		{ MESSAGE_NODES_REQUEST, "MOVPTG" },
		{ MESSAGE_LEASES_REQUEST, "MOVT" },
		{ MESSAGE_EVENTS_REQUEST, "MOVT" },
		{ MESSAGE_VERSIONS_REQUEST, "MOVT" },
		{ MESSAGE_WAIT_REQUEST, "MXOVPT" },
		{ MESSAGE_TRANSFER_REQUEST, "O" },
		{ MESSAGE_BACKUP_REQUEST, "O" },
		{ MESSAGE_RESTORE_REQUEST, "O" },
		{ MESSAGE_SAVED_STATE_REQUEST, "O" },
		{ MESSAGE_SAVED_STATE_REPLY, "XA" },
		{ MESSAGE_OVERLOAD, "X" },
		{ MESSAGE_PATH_REPORT, "X" },
		{ MESSAGE_EXPLAIN_REQUEST, "MOVT" },
		{ MESSAGE_EXPLAIN_REPLY, "XA" },
		{ MESSAGE_CAPTURE_REQUEST, "O" },
		{ MESSAGE_CAPTURE_REPLY, "XA" },
		{ MESSAGE_CONNECTIONS_REQUEST, "MOVT" },
		{ MESSAGE_CLOSE_REQUEST, "OT" },
		{ MESSAGE_CONNECTIONS_REPLY, "A" },
		{ MESSAGE_RENEW_REQUEST, "XA" },
		{ MESSAGE_SIGHTINGS_REQUEST, "OV" },
		{ MESSAGE_SHARES_REQUEST, "MOVPT" },
		{ MESSAGE_JOIN_REQUEST, "TG" },
		{ MESSAGE_ACCESS_REQUEST, "OVPT" },
		{ MESSAGE_ISSUER_REQUEST, "OV" },
		{ MESSAGE_REPAIR_REQUEST, "O" },
		{ MESSAGE_VIP_MOVE_REQUEST, "O" },
		{ MESSAGE_VIP_EDIT_REQUEST, "OT" },
		{ MESSAGE_FINDINGS_REQUEST, "MOVPT" },
		{ MESSAGE_AUDIT_REQUEST, "OV" },
		{ MESSAGE_ARCHIVE_REQUEST, "MOVT" },
	};
	struct store store;
	struct error err;
	struct grant *grant = memory_array(1, sizeof *grant);
	grant->who = (struct identity){ IDENTITY_TENANT, "1" };
	grant->id = identity_id(&grant->who);
	grant->verbs = GRANT_ALL_VERBS;
	store_init(&store);
	store.schema = SCHEMA_KNOWN;
	ck_assert_int_eq(store_apply(&store, &(struct change){ .key = object_key_of(OBJECT_GRANT, grant), .grant = grant }),
	                 0);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		for (int role = IDENTITY_MANAGER; role < IDENTITY_ROLES; role++) {
			struct identity who = { .role = (enum identity_role)role, .name = "1" };
			struct message m = { .type = rows[i].type };
			int want = strchr(rows[i].allowed, letters[role]) != NULL ? 0 : ERR_DENIED;
			ck_assert_msg(permissions_check(&who, &m, &store, &err) == want, "message %d of %s", rows[i].type,
			              identity_role_name(who.role));
		}
	store_fini(&store);
}
END_TEST

START_TEST(a_node_subscribes_as_itself_only)
{
	struct identity mux1 = { IDENTITY_MUX, "mux1" };
	struct identity alice = { IDENTITY_OPERATOR, "mux1" };
	struct message m = { .type = MESSAGE_SUBSCRIBE, .subscribe = { .role = ROLE_MUX, .node.name = "mux1" } };
	struct store store;
	struct error err;
	store_init(&store);
	ck_assert_int_eq(permissions_check(&mux1, &m, &store, &err), 0);
	ck_assert_int_eq(permissions_check(&alice, &m, &store, &err), ERR_DENIED);
	m.subscribe.role = ROLE_AGENT;
	ck_assert_int_eq(permissions_check(&mux1, &m, &store, &err), ERR_DENIED);
	ck_assert_str_eq(err.text, "the certificate is for mux/mux1, not for agent/mux1");
	strcpy(m.subscribe.node.name, "mux2");
	m.subscribe.role = ROLE_MUX;
	ck_assert_int_eq(permissions_check(&mux1, &m, &store, &err), ERR_DENIED);
	store_fini(&store);
}
END_TEST

static int may(struct identity who, const char *commands, const struct store *store)
{
	struct error err;
	struct message m = { .type = MESSAGE_COMMAND_REQUEST, .changes = changes_of(commands) };
	int code = permissions_check(&who, &m, store, &err);
	message_fini(&m);
	return code;
}

START_TEST(an_agent_changes_the_dips_of_its_host_and_an_operator_everything)
{
	static const char own[] = "dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01";
	static const char foreign[] = "dip 10.1.2.11 host2 vm1 if1 02:00:00:00:00:01";
	struct identity host1 = { IDENTITY_AGENT, "host1" };
	struct identity alice = { IDENTITY_OPERATOR, "alice" };
	struct identity bob = { IDENTITY_VIEWER, "bob" };
	struct store store;
	store_init(&store);
	struct change_list there =
		changes_of("dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; dip 10.1.2.11 host2 vm1 if1 02:00:00:00:00:01");
	for (uint32_t i = 0; i < there.n; i++)
		ck_assert_int_eq(store_apply(&store, &there.items[i]), 0);
	change_list_fini(&there);
	ck_assert_int_eq(may(host1, own, &store), 0);
	ck_assert_int_eq(may(host1, "-dip 10.1.1.11", &store), 0);
	ck_assert_int_eq(may(host1, foreign, &store), ERR_DENIED);
	ck_assert_int_eq(may(host1, "-dip 10.1.2.11", &store), ERR_DENIED);
	ck_assert_int_eq(may(host1, "-dip 10.1.3.11", &store), ERR_NOT_FOUND); // another host may be attaching it just now
	ck_assert_int_eq(may(host1, "-vip 203.0.113.10", &store), ERR_DENIED);
	ck_assert_int_eq(may(host1, "dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; -vip 203.0.113.10", &store),
	                 ERR_DENIED);
	ck_assert_int_eq(may(alice, foreign, &store), 0);
	ck_assert_int_eq(may(alice, "-vip 203.0.113.10", &store), 0);
	ck_assert_int_eq(may(bob, own, &store), ERR_DENIED);
	store_fini(&store);
}
END_TEST

// What a transaction holds is looked at when it comes, and takes effect when it is committed: by then a DIP may be another host's. And few
// transactions wait at a time, which are for operators.
START_TEST(an_agent_has_no_transactions)
{
	struct identity host1 = { IDENTITY_AGENT, "host1" };
	struct identity alice = { IDENTITY_OPERATOR, "alice" };
	struct store store;
	struct error err = { 0 };
	store_init(&store);
	for (int is_commit = 0; is_commit < 2; is_commit++) {
		struct message m = { .type = MESSAGE_COMMAND_REQUEST,
			                 .terms.stage = { .id = 7, .part = (uint32_t)is_commit, .is_commit = is_commit != 0 } };
		ck_assert_int_eq(permissions_check(&host1, &m, &store, &err), ERR_DENIED);
		ck_assert_int_eq(permissions_check(&alice, &m, &store, &err), 0);
	}
	store_fini(&store);
}
END_TEST

START_TEST(what_a_node_tells_unasked_counts_against_its_limit)
{
	static const enum message_type types[] = { MESSAGE_HEALTH, MESSAGE_SNAT_ASK, MESSAGE_OVERLOAD, MESSAGE_PATH_REPORT,
		                                       MESSAGE_RENEW_REQUEST };
	for (size_t i = 0; i < sizeof types / sizeof *types; i++)
		ck_assert_msg(message_rules_of(types[i])->is_report, "row %zu", i);
}
END_TEST

SUITE_MAIN("permissions", what_a_node_tells_unasked_counts_against_its_limit, an_agent_has_no_transactions,
           each_role_may_send_what_is_its_own_and_nothing_else, a_node_subscribes_as_itself_only,
           an_agent_changes_the_dips_of_its_host_and_an_operator_everything)
