// Any bytes as an envelope, a Raft entry and a backup: refused, or read into something that encodes and decodes again. What a manager would take of
// it goes the whole way: message, command, entry, state, snapshot, and what muxes get; each is read back, and a replica that starts from the snapshot
// has the same state.
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/schema.h"
#include "common/model/objects/connection_order.h"
#include "common/wire/changes.h"
#include "common/wire/message.h"
#include "manager/core/health/traffic_evaluator.h"
#include "manager/core/queries/connection_query.h"
#include "manager/core/queries/query_answer.h"
#include "manager/core/state/owner_intake.h"
#include "manager/io/machine.h"
#include "tests/unit/manager/objects.h"

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define NOW_MS (TEST_TIME_MS + 1000)

// ---- the state ----

struct bytes {
	uint8_t *data;
	size_t n;
};

// A cluster that inputs are tried on: made once, and anew when one has changed it.
struct cluster {
	struct machine machine;
	struct bytes begin; // its snapshot
	bool is_touched;
};

static struct cluster small; // with a VIP and its DIP
static struct cluster empty; // without VIPs: a backup may be restored into it
static struct machine other; // a replica that starts from a snapshot

static struct bytes snapshot_of(struct machine *m)
{
	struct replica_machine r = machine_callbacks(m);
	struct bytes b;
	struct error err = { 0 };
	CHECK(r.snapshot(&b.data, &b.n, r.user) == 0);
	CHECK(r.check_snapshot(b.data, b.n, &err, r.user) == 0);
	return b;
}

// Whatever it was before.
static void restore(struct machine *m, const struct bytes *snapshot)
{
	struct error err = { 0 };
	struct replica_machine r = machine_callbacks(m);
	CHECK(r.restore(snapshot->data, snapshot->n, &err, r.user) == 0);
}

static void start(struct cluster *c, const char *more)
{
	struct machine m;
	CHECK(machine_init(&m, SCHEMA_KNOWN) == 0);
	must_apply(&m.state,
	           "cluster 7 ; manager 1 10.0.0.11:7400 10.0.0.11:7401 ; mux mux1 10.0.0.31 ; host host1 10.0.0.21");
	if (more != NULL)
		must_apply(&m.state, more);
	c->begin = snapshot_of(&m);
	machine_fini(&m);
	CHECK(machine_init(&c->machine, SCHEMA_KNOWN) == 0);
	restore(&c->machine, &c->begin);
}

static struct machine *machine_of(struct cluster *c)
{
	if (c->is_touched)
		restore(&c->machine, &c->begin);
	c->is_touched = false;
	return &c->machine;
}

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	log_set_level((enum log_level)(LOG_ERROR + 1));
	CHECK(machine_init(&other, SCHEMA_KNOWN) == 0);
	start(&empty, NULL);
	start(&small, "dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; "
	              "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080 10.1.1.12:8080 , snat 10.1.1.11");
	return 0;
}

// What a new mux gets is one message here: larger states go out in parts.
static void check_update(const struct machine *m)
{
	struct message update = { .type = MESSAGE_UPDATE };
	struct message read;
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	CHECK(store_get_all(&m->state.store, &update.update.changes) == 0);
	int code = message_encode(&update, &bytes, &n);
	CHECK(code == 0 || code == ERR_LIMIT);
	if (code == 0) {
		CHECK(message_decode(bytes, n, &read, &err) == 0);
		CHECK(read.update.changes.n == update.update.changes.n);
		message_fini(&read);
		memory_free(bytes);
	}
	message_fini(&update);
}

// Starting from a snapshot takes a millisecond under sanitizers, so it is for some inputs only; for one always or never.
static void check_state(struct machine *m, bool restarts)
{
	struct bytes snapshot = snapshot_of(m);
	check_update(m);
	if (!restarts) {
		memory_free(snapshot.data);
		return;
	}
	restore(&other, &snapshot);
	struct bytes again = snapshot_of(&other);
	CHECK(snapshot.n == again.n && memcmp(snapshot.data, again.data, again.n) == 0);
	memory_free(snapshot.data);
	memory_free(again.data);
}

// ---- entries ----

// One that a leader of this version has checked, or one of version 0.1.0. Neither ends a manager, unless it is of a later schema.
static void apply(struct cluster *c, const uint8_t *bytes, size_t n, bool is_checked)
{
	struct machine *m = machine_of(c);
	struct replica_machine r = machine_callbacks(m);
	struct replica_entry entry = { .bytes = bytes, .n = n, .index = 1, .is_checked = is_checked };
	struct error err = { 0 };
	uint64_t version;
	int code = r.apply(&entry, &version, &err, r.user);
	CHECK(code != ERR_MALFORMED && code != ERR_NO_MEMORY);
	c->is_touched = code == 0 || !is_checked; // the time of the latter is any
	if (code == 0)
		check_state(m, hash_bytes(bytes, n, 0) % 8 == 0);
}

static void propose(const struct state_command *command, bool may_be_refused)
{
	struct cluster *c = command->restore.id != 0 ? &empty : &small;
	struct replica_machine r = machine_callbacks(machine_of(c));
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	CHECK(command_encode(command, &bytes, &n) == 0);
	int code = r.check_command(bytes, n, &err, r.user);
	CHECK(code == 0 || may_be_refused);
	if (code == 0)
		apply(c, bytes, n, true);
	memory_free(bytes);
}

// The managers make these themselves.
static bool has_own_objects(const struct change_list *changes)
{
	for (uint32_t i = 0; i < changes->n; i++)
		if (changes->items[i].key.kind == OBJECT_CLUSTER || changes->items[i].key.kind == OBJECT_HISTORY ||
		    changes->items[i].key.kind == OBJECT_KEYS)
			return true;
	return false;
}

static void propose_subscriber(const struct subscribe *sub)
{
	enum object_kind kind = sub->role == ROLE_MUX ? OBJECT_MUX : OBJECT_HOST;
	struct change put = { .key = object_key_of_name(kind, sub->node.name), .node = sub->node };
	propose(&(struct state_command){ .time_ms = NOW_MS, .changes = { .n = 1, .capacity = 1, .items = &put } }, false);
}

static void ask(const struct query *q)
{
	static const enum identity_role roles[] = { IDENTITY_OPERATOR, IDENTITY_PLACER, IDENTITY_TENANT };
	for (size_t i = 0; i < sizeof roles / sizeof *roles; i++) {
		struct query_answer a;
		if (query_answer(&machine_of(&small)->state, &(struct identity){ .role = roles[i], .name = "x" }, q, &a,
		                 NULL) != 0)
			continue;
		CHECK(roles[i] != IDENTITY_TENANT || a.objects.n == 1); // without a grant it sees only the cluster
		change_list_fini(&a.objects);
	}
}

static void judge_traffic(const struct node_status *status)
{
	const struct store *store = &machine_of(&small)->state.store;
	const struct mono_time now = mono_from_us(1);
	struct traffic_judge judge = { 0 };
	struct event_list events = { 0 };
	struct traffic_page page = status->traffic;
	traffic_judge_filter_rows(store, "host1", &page);
	CHECK(traffic_judge_on_report(&judge, store, (struct failure_origin){ "host2", false }, &status->failures, now) ==
	      status->failures.n);
	(void)traffic_judge_on_report(&judge, store, (struct failure_origin){ "host1", false }, &status->failures, now);
	(void)traffic_judge_on_report(&judge, store, (struct failure_origin){ "mux1", true }, &status->failures, now);
	traffic_judge_step(&judge, store, now, NOW_MS, &events);
	CHECK(events.n == judge.n_faults);
	event_list_fini(&events);
	traffic_judge_fini(&judge);
}

// A tenant without a grant gets no host and no connection.
static void list_connections(const struct connections_request *request, const struct connections_reply *reply)
{
	static const enum identity_role roles[] = { IDENTITY_OPERATOR, IDENTITY_TENANT };
	for (size_t i = 0; i < sizeof roles / sizeof *roles; i++) {
		const struct sight sight = sight_of(&machine_of(&small)->state, &(struct identity){ roles[i], "x" });
		struct connection_query q;
		struct error err = { 0 };
		if (connection_query_init(&q, &sight, request, &err) == 0) {
			connection_query_merge(&q, &sight, "host1", reply);
			connection_page_sort(&q.reply);
			CHECK(q.reply.n_items <= request->limit);
			CHECK(roles[i] != IDENTITY_TENANT || q.n_hosts + q.reply.n_items + q.reply.n_missing == 0);
		}
		connection_query_fini(&q);
	}
}

// The reports meet a history of the small cluster's VIP, which an agent must then be able to fold.
static void take_reports(const struct owner_reports *reports)
{
	struct cluster_state *state = &machine_of(&small)->state;
	struct owner_intake intake = {};
	struct apply_result result;
	small.is_touched = true;
	must_apply(state, "schema 17");
	must_apply(state, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080*2");
	owner_intake_note_muxes(&intake, state->store.version, mono_from_us(1));
	owner_intake_take(&intake, &state->store, "host1", reports, mono_from_us(10'000'000), NOW_MS);
	struct state_command command = { .time_ms = NOW_MS, .owner_reports = owner_intake_drain(&intake) };
	CHECK(cluster_state_apply(state, &command, &result, &(struct error){}) == 0);
	apply_result_fini(&result);
	state_command_fini(&command);
	check_update(&small.machine);
	const struct ip_addr vip = addr_of("203.0.113.10");
	const struct vip_history *h = store_lookup_history(&state->store, &vip);
	struct owner_history folded = {};
	CHECK(h == nullptr || owner_history_build(h, h->endpoints, &folded) == 0);
	owner_history_fini(&folded);
}

static void take_message(const struct message *m)
{
	if (m->type == MESSAGE_COMMAND_REQUEST && !has_own_objects(&m->changes))
		propose(
			&(struct state_command){
				.time_ms = NOW_MS, .changes = m->changes, .ops = m->ops, .terms = m->terms, .author = "operator/x" },
			false);
	else if (m->type == MESSAGE_STATE_REQUEST)
		ask(&m->state_request.query);
	else if (m->type == MESSAGE_STATUS_REPLY)
		judge_traffic(&m->status);
	else if (m->type == MESSAGE_CONNECTIONS_REQUEST || m->type == MESSAGE_CLOSE_REQUEST)
		list_connections(&m->connections_request, &(struct connections_reply){ 0 });
	else if (m->type == MESSAGE_CONNECTIONS_REPLY)
		list_connections(&(struct connections_request){ .limit = 2 }, &m->connections);
	else if (m->type == MESSAGE_OWNER_REPORTS)
		take_reports(&m->owner_reports);
	else if (m->type == MESSAGE_SNAT_ASK)
		propose(&(struct state_command){ .time_ms = NOW_MS, .ops = m->ops }, false);
	else if (m->type == MESSAGE_SUBSCRIBE && m->subscribe.role != ROLE_NONE)
		propose_subscriber(&m->subscribe);
	else if (m->type == MESSAGE_RESTORE_REQUEST)
		propose(&(struct state_command){ .time_ms = NOW_MS, .restore = m->state_part }, true);
}

// ---- bytes ----

static void try_message(const uint8_t *data, size_t size)
{
	struct message m;
	struct message again;
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	if (message_decode(data, size, &m, &err) != 0) {
		CHECK(err.text[0] != '\0');
		return;
	}
	int code = message_encode(&m, &bytes, &n);
	CHECK(code == 0 || code == ERR_LIMIT);
	if (code == 0) {
		CHECK(message_decode(bytes, n, &again, &err) == 0);
		CHECK(again.type == m.type && again.request_id == m.request_id);
		message_fini(&again);
		memory_free(bytes);
	}
	take_message(&m);
	message_fini(&m);
}

static void try_backup(const uint8_t *data, size_t size)
{
	struct state_snapshot snapshot;
	struct store store;
	store_init(&store);
	const bool is_readable = snapshot_decode_store(data, size, &store, &snapshot, NULL) == 0;
	if (is_readable) {
		CHECK(snapshot.objects.n == 0);
		state_snapshot_fini(&snapshot);
		store_fini(&store);
	}
	CHECK(is_readable == (snapshot_decode(data, size, &snapshot, NULL) == 0));
	if (!is_readable)
		return;
	bool is_empty = snapshot.objects.n == 0;
	state_snapshot_fini(&snapshot);
	if (is_empty)
		return;
	struct state_part all = { .id = 1, .is_last = true, .n_bytes = size, .bytes = (uint8_t *)data };
	propose(&(struct state_command){ .time_ms = NOW_MS, .restore = all }, false);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct state_command command;
	try_message(data, size);
	if (command_decode(data, size, &command, NULL) == 0) {
		bool is_empty = command.changes.n + command.ops.n + command.events.n + command.owner_reports.n == 0 &&
		                command.terms.stage.id == 0;
		state_command_fini(&command);
		if (!is_empty)
			apply(&small, data, size, false);
	}
	try_backup(data, size);
	return 0;
}
