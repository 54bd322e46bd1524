#include "manager/io/services/usage_service.h"

#include <string.h>

#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/model/schema.h"
#include "manager/audit/archive.h"
#include "manager/core/usage/usage_reports.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/snat_stats.h"

struct waiting_report {
	STAILQ_ENTRY(waiting_report) link;
	struct peer *peer; // NULL: it has gone, or expects no answer
	uint64_t request_id;
	struct usage_rows rows;
};

struct usage_service {
	STAILQ_HEAD(, waiting_report) reports; // oldest first
	uint32_t n_rows; // in them
	uint32_t n_in_batch; // the first so many reports are on their way into the files
	bool is_writing; // the batch has passed Raft
	uint64_t n_stored;
	uint64_t n_refused;
};

static int init(struct server *s)
{
	STAILQ_INIT(&s->usage->reports);
	return 0;
}

// Answers and removes the n oldest reports.
static void finish_reports(struct server *s, uint32_t n, const struct error *err)
{
	struct usage_service *u = s->usage;
	for (struct waiting_report *r; n > 0 && (r = STAILQ_FIRST(&u->reports)) != nullptr; n--) {
		STAILQ_REMOVE_HEAD(&u->reports, link);
		u->n_rows -= r->rows.n;
		if (err->code == 0)
			u->n_stored += r->rows.n;
		else
			u->n_refused++;
		if (r->peer != nullptr)
			commands_answer(r->peer, r->request_id, err, 0);
		memory_free(r->rows.items);
		memory_free(r);
	}
}

static int check_room(const struct server *s, const struct message *m, struct error *err)
{
	if (s->machine.state.store.schema < SCHEMA_EXPLICIT)
		return error_set(err, ERR_VERSION, "the managers store usage only once the site is upgraded");
	if (s->usage->n_rows + m->usage.n > USAGE_WAITING_ROWS)
		return error_because(err, REASON_BUSY, "too many rows of usage are waiting; try again later");
	return m->usage.n > 0 ? 0 : error_set(err, ERR_INVALID, "a report of usage has no rows");
}

// An error without a request's number would close the agent's connection.
void usage_service_on_report(struct node *node, struct message *m)
{
	struct server *s = node->server;
	struct peer *asker = m->request_id != 0 ? node->peer : nullptr;
	struct error err = { .code = ERR_NO_MEMORY, .text = "out of memory" };
	struct waiting_report *r = check_room(s, m, &err) == 0 ? memory_array(1, sizeof *r) : nullptr;
	if (r == nullptr) {
		s->usage->n_refused++;
		if (asker != nullptr)
			server_send_error(asker, m->request_id, &err);
		return;
	}
	*r = (struct waiting_report){ .peer = asker, .request_id = m->request_id, .rows = TAKE(m->usage) };
	usage_reports_correct(&s->machine.state.store, node->name, server_clock_ms(), r->rows.items, r->rows.n);
	STAILQ_INSERT_TAIL(&s->usage->reports, r, link);
	s->usage->n_rows += r->rows.n;
}

// ---- A batch ----

// Returns true if an agent of the batch has gone, and may never repeat its report.
static bool has_orphan(const struct usage_service *u)
{
	const struct waiting_report *r = STAILQ_FIRST(&u->reports);
	for (uint32_t i = 0; i < u->n_in_batch; i++, r = STAILQ_NEXT(r, link))
		if (r->peer == nullptr)
			return true;
	return false;
}

// A gap makes readers ask the other managers, which may have the rows.
static void on_written(bool is_written, void *user)
{
	struct server *s = user;
	const uint64_t now_ms = server_clock_ms();
	if (!is_written && has_orphan(s->usage))
		archive_add_gap(audit_service_archive(s), AUDIT_USAGE_LOG, (struct time_span){ now_ms - 1, now_ms });
	const struct error failure = { .code = ERR_IO, .text = "the leader cannot write its files of usage" };
	s->usage->is_writing = false;
	finish_reports(s, TAKE(s->usage->n_in_batch), is_written ? &(struct error){} : &failure);
	server_release(s);
}

// A leader serves only after it has applied all earlier entries, so an entry that it applies then is its own batch.
void usage_service_on_entry(const struct state_command *command, uint64_t entry, void *user)
{
	struct server *s = user;
	struct usage_service *u = s->usage;
	struct archived_usage batch = { .rows = &command->usage, .time_ms = command->time_ms, .entry = entry, .user = s };
	if (u->n_in_batch > 0 && !u->is_writing && server_is_serving(s))
		batch.on_written = on_written;
	if (archive_add_usage(audit_service_archive(s), &batch) && batch.on_written != nullptr) {
		u->is_writing = true;
		s->n_open++;
	}
}

static void on_result(const struct error *err, uint64_t result, void *user)
{
	struct server *s = user;
	const struct error unwritten = { .code = ERR_UNAVAILABLE, .text = "the rows of usage were not stored" };
	if (!s->usage->is_writing)
		finish_reports(s, TAKE(s->usage->n_in_batch), &unwritten);
}

static void propose_batch(struct server *s)
{
	struct usage_service *u = s->usage;
	struct error err = {};
	if (u->n_in_batch > 0 || u->n_rows == 0 || !server_is_serving(s))
		return;
	SCOPED(state_command_fini) struct state_command command = {};
	struct usage_rows *rows = &command.usage;
	rows->items = memory_array(USAGE_REPORT_ROWS, sizeof *rows->items);
	if (rows->items == nullptr)
		return;
	const struct waiting_report *r = STAILQ_FIRST(&u->reports);
	for (; r != nullptr && rows->n + r->rows.n <= USAGE_REPORT_ROWS; r = STAILQ_NEXT(r, link)) {
		memcpy(rows->items + rows->n, r->rows.items, r->rows.n * sizeof *rows->items);
		rows->n += r->rows.n;
		u->n_in_batch++;
	}
	if (server_propose(s, &command, on_result, s, &err) != 0)
		finish_reports(s, TAKE(u->n_in_batch), &err);
}

// ---- Hooks ----

static void forget_peer(struct peer *p)
{
	struct waiting_report *r = p->node != nullptr ? STAILQ_FIRST(&p->server->usage->reports) : nullptr;
	for (; r != nullptr; r = STAILQ_NEXT(r, link))
		if (r->peer == p)
			r->peer = nullptr;
}

static void fini(struct server *s)
{
	if (s->usage != nullptr)
		finish_reports(s, UINT32_MAX, &(struct error){ .code = ERR_UNAVAILABLE });
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "usage_rows", s->usage->n_stored);
	snat_stats_put(counters, n, "usage_reports_refused", s->usage->n_refused);
}

const struct service usage_service_hooks = {
	SERVICE_STATE(usage), .init = init, .fini = fini, .tick = propose_batch, .forget_peer = forget_peer, .fill = fill,
};
