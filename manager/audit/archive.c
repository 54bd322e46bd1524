#include "manager/audit/archive.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/scoped.h"
#include "common/io/os/utc_text.h"
#include "common/model/value_text.h"
#include "common/tls/trusted_time.h"
#include "manager/audit/audit_files.h"
#include "manager/audit/usage_json.h"

#define CHECKPOINT "archive-checkpoint"
#define NOTE_START "\"what\":\"archive-"
#define NUMBER_START ",\"seq\":"
#define SHARE_PREFIX "tenant-"
#define CHUNK_BYTES 32768 // of lines that are written at once
#define CLOCK_SLACK_S 86400 // a file's time comes from this manager's clock, and a line's from the leader's

// The thread's state of one kind.
struct log {
	bool is_open;
	struct time_span gap; // that no line mentions yet; until_ms 0: none
	uint64_t expired_ms; // likewise: the lines up to this time were too old
	uint64_t n_dropped; // the set's count when the shares were last looked at
};

struct job {
	struct audit_task task;
	struct archive *archive;
	enum audit_series_kind kind;
	void (*run)(struct job *j);
	struct series_set *set; // these three while it runs
	struct log *log;
	struct audit_files *files;
	struct time_span gap;
	struct time_span span; // of a skip; a checkpoint and the uses of ports have the time until_ms
	uint64_t number;
	uint32_t keep_s;
	uint32_t n;
	void *items; // events, uses of ports, or the ids of the shares to read
	void (*on_written)(bool is_written, void *user);
	audit_page_fn on_page;
	void *user;
	struct audit_page page;
};

struct archive {
	struct audit *audit;
	uint64_t manager;
	_Atomic uint32_t n_waiting; // the thread lowers it, since the loop does not turn while it replays the log
	struct time_span gaps[AUDIT_SERIES]; // that no job has taken yet
	struct log logs[AUDIT_SERIES];
	struct audit_task end;
};

static void widen(struct time_span *span, struct time_span more)
{
	if (more.until_ms == 0)
		return;
	span->since_ms = span->until_ms != 0 ? MIN(span->since_ms, more.since_ms) : more.since_ms;
	span->until_ms = MAX(span->until_ms, more.until_ms);
}

// ---- the thread: lines ----

// Where a line stands in the history of the site.
struct place {
	uint64_t time_ms;
	uint64_t number;
	uint64_t part;
};

static uint64_t read_time(const char *line)
{
	char text[UTC_TEXT_BYTES];
	uint64_t ms = 0;
	text_format(text, sizeof text, "%.*s", AUDIT_TIME_CHARS, line + strnlen(line, strlen(AUDIT_TIME_START)));
	return utc_parse(text, &ms, nullptr) == 0 ? ms : 0;
}

static void mark_shares(const struct series_set *set)
{
	char head[AUDIT_HEAD_BYTES];
	for (uint32_t i = 0; i < set->n; i++) {
		struct series_share *share = set->shares[i];
		if (!series_find_last(&share->series, NUMBER_START, head, sizeof head))
			continue;
		share->mark[0] = audit_find_number(head, NUMBER_START, 0);
		share->mark[1] = audit_find_number(head, ",\"part\":", 0);
		share->mark[2] = read_time(head);
	}
}

// Numbers go back when a backup is restored, so the time counts, too.
static bool was_written(const struct series_share *share, struct place p)
{
	return p.time_ms <= share->mark[2] &&
	       (p.number < share->mark[0] || (p.number == share->mark[0] && p.part <= share->mark[1]));
}

// Begins a line with the fields that every line of the audit record has.
static json_t *begin_line(const struct job *j, uint64_t time_ms)
{
	return json_pack("{s:s, s:s, s:s, s:I}", "time", UTC_TEXT(time_ms), "who", "", "from", "", "manager",
	                 (json_int_t)j->archive->manager);
}

// Takes ownership of both objects.
static char *finish_line(json_t *line, json_t *fields)
{
	char *text = json_object_update_new(line, fields) == 0 ? audit_format_line(line) : nullptr;
	json_decref(line);
	return text;
}

static char *format_event(const struct job *j, const struct archived_event *a)
{
	const struct cluster_event *e = &a->event;
	return finish_line(begin_line(j, e->time_ms),
	                   json_pack("{s:I, s:s, s:o, s:o, s:o, s:s, s:o*, s:o*}", "seq", (json_int_t)e->seq, "what",
	                             "event", "object", audit_make_text(e->object), "event", audit_make_text(e->what),
	                             "text", audit_make_text(e->cause), "tenant", e->tenant, "private_object",
	                             a->private_object[0] != '\0' ? audit_make_text(a->private_object) : nullptr,
	                             "private_text",
	                             a->private_cause[0] != '\0' ? audit_make_text(a->private_cause) : nullptr));
}

static char *format_use(const struct job *j, const struct port_use *use, struct place p)
{
	const struct lease *l = &use->ports;
	const struct port_holder *h = &use->holder;
	json_t *fields =
		json_pack("{s:I, s:I, s:s, s:s, s:i, s:i, s:s, s:o, s:s, s:s}", "seq", (json_int_t)p.number, "part",
	              (json_int_t)p.part, "what", use->is_released ? ARCHIVE_RELEASED : "ports-assigned", "object",
	              IP_ADDR_TEXT(&l->vip), "first_port", l->first_port, "last_port", l->first_port + l->n_ports - 1,
	              "dip", IP_ADDR_TEXT(&l->dip), "vm", audit_make_text(h->vm), "host", h->host, "tenant", h->tenant);
	if (h->network[0] != '\0')
		json_object_update_new(fields,
		                       json_pack("{s:s, s:s}", "address", IP_ADDR_TEXT(&h->address), "network", h->network));
	if (l->granted_ms != 0)
		json_object_update_new(fields, json_pack("{s:s, s:I, s:i}", "since", UTC_TEXT(l->granted_ms), "epoch",
		                                         (json_int_t)l->epoch, "ranges", l->n_more + 1));
	return finish_line(begin_line(j, p.time_ms), fields);
}

static char *format_usage(const struct job *j, const struct usage_row *row, struct place p)
{
	json_t *line = begin_line(j, p.time_ms);
	json_object_update_new(line, json_pack("{s:I, s:I}", "seq", (json_int_t)p.number, "part", (json_int_t)p.part));
	return finish_line(line, usage_json_make(row));
}

static char *format_item(const struct job *j, uint32_t i, struct place p)
{
	if (j->kind == AUDIT_EVENT_LOG)
		return format_event(j, (struct archived_event *)j->items + i);
	if (j->kind == AUDIT_PORT_LOG)
		return format_use(j, (struct port_use *)j->items + i, p);
	return format_usage(j, (struct usage_row *)j->items + i, p);
}

static const char *tenant_of_item(const struct job *j, uint32_t i)
{
	if (j->kind == AUDIT_EVENT_LOG)
		return ((struct archived_event *)j->items)[i].event.tenant;
	if (j->kind == AUDIT_PORT_LOG)
		return ((struct port_use *)j->items)[i].holder.tenant;
	return ((struct usage_row *)j->items)[i].subject.tenant;
}

// ---- the thread: what is missing ----

static bool write_note(struct job *j, struct series_share *share, const char *what, struct time_span span)
{
	const char *name = strstr(share->dir + strlen(j->set->dir), SHARE_PREFIX);
	SCOPED_PTR(free)
	char *line = finish_line(begin_line(j, span.until_ms),
	                         json_pack("{s:s, s:s*, s:s, s:s}", "what", what, "tenant",
	                                   name != nullptr ? name + strlen(SHARE_PREFIX) : nullptr, "since",
	                                   UTC_TEXT(span.since_ms), "until", UTC_TEXT(span.until_ms)));
	return line != nullptr &&
	       series_set_append(j->set, share, line, strlen(line), true, trusted_time_s(), &j->task.err) == 0;
}

// Returns false if a gap is still unwritten. No later line may be written then, since a restart would forget the gap.
static bool write_gap(struct job *j)
{
	if (j->log->gap.until_ms != 0 && write_note(j, j->set->shares[0], ARCHIVE_GAP, j->log->gap))
		j->log->gap = (struct time_span){};
	return j->log->gap.until_ms == 0;
}

static void write_expiry(struct job *j)
{
	const uint64_t deleted_ms = TAKE(j->set->expired_until_s) * 1000;
	j->log->expired_ms = MAX(j->log->expired_ms, deleted_ms);
	if (j->log->expired_ms != 0 &&
	    write_note(j, j->set->shares[0], ARCHIVE_TRIMMED, (struct time_span){ 0, j->log->expired_ms }))
		j->log->expired_ms = 0;
}

static void write_trims(struct job *j)
{
	if (j->log->n_dropped == j->set->n_dropped)
		return;
	j->log->n_dropped = j->set->n_dropped;
	for (uint32_t i = 0; i < j->set->n; i++) {
		struct series_share *share = j->set->shares[i];
		const struct time_span lost = { 0, (TAKE(share->series.dropped_until_s) + 1) * 1000 };
		if (lost.until_ms > 1000 && !write_note(j, share, ARCHIVE_TRIMMED, lost))
			widen(&j->log->gap, lost);
	}
}

// ---- the thread: writing ----

// Lines of one share that are written together.
struct chunk {
	struct series_share *share;
	struct time_span times;
	uint32_t n_lines;
	size_t n_bytes;
	char bytes[CHUNK_BYTES];
};

static void write_chunk(struct job *j, struct chunk *c)
{
	struct audit_counts *counts = &j->task.counts;
	if (c->n_lines == 0)
		return;
	if (write_gap(j) &&
	    series_set_append(j->set, c->share, c->bytes, c->n_bytes, false, trusted_time_s(), &j->task.err) == 0) {
		counts->n_archived += c->n_lines;
	} else {
		counts->n_not_archived += c->n_lines;
		if (j->on_written == nullptr)
			widen(&j->log->gap, c->times);
	}
	if (audit_export_lines(&j->files->export, c->bytes, c->n_bytes, &j->task.err) != 0)
		counts->n_not_exported += c->n_lines;
	c->n_bytes = c->n_lines = 0;
	c->times = (struct time_span){};
}

// The main series is guaranteed most of the room. So it gets the site's own events, but no VM's ports.
static const char *format_share(enum audit_series_kind kind, const char *tenant, char buf[AUDIT_SHARE_BYTES])
{
	const bool is_main = tenant[0] == '\0' && kind == AUDIT_EVENT_LOG;
	text_format(buf, AUDIT_SHARE_BYTES, "%s%s", is_main ? "" : SHARE_PREFIX, tenant);
	return buf;
}

static void write_item(struct job *j, uint32_t i, struct chunk *c)
{
	char name[AUDIT_SHARE_BYTES];
	const struct archived_event *e = j->kind == AUDIT_EVENT_LOG ? (struct archived_event *)j->items + i : nullptr;
	const struct place p = e != nullptr ? (struct place){ e->event.time_ms, e->event.seq, 0 }
	                                    : (struct place){ j->span.until_ms, j->number, i };
	const struct time_span time = { p.time_ms - MIN(p.time_ms, 1), p.time_ms };
	if (p.time_ms / 1000 + (j->kind != AUDIT_PORT_LOG ? j->set->max_age_s : j->keep_s) <
	    trusted_time_s()) { // an old entry
		j->log->expired_ms = MAX(j->log->expired_ms, p.time_ms);
		return;
	}
	struct series_share *share = series_set_share(j->set, format_share(j->kind, tenant_of_item(j, i), name));
	if (share != nullptr && was_written(share, p))
		return;
	SCOPED_PTR(free) char *line = format_item(j, i, p);
	if (share == nullptr || line == nullptr) {
		j->task.counts.n_not_archived++;
		widen(&j->log->gap, time);
		return;
	}
	const size_t n = strlen(line);
	if (share != c->share || c->n_bytes + n > MIN(sizeof c->bytes, MAX(share->series.file_bytes, n)))
		write_chunk(j, c);
	c->share = share;
	memcpy(c->bytes + c->n_bytes, line, n);
	c->n_bytes += n;
	c->n_lines++;
	widen(&c->times, time);
}

static void run_writing(struct job *j)
{
	struct chunk c;
	memset(&c, 0, offsetof(struct chunk, bytes));
	for (uint32_t i = 0; i < j->n; i++)
		write_item(j, i, &c);
	write_chunk(j, &c);
	write_trims(j);
}

static void run_checkpoint(struct job *j)
{
	write_expiry(j);
	if (write_gap(j) && series_set_sync(j->set))
		write_note(j, j->set->shares[0], CHECKPOINT, (struct time_span){ 0, j->span.until_ms });
}

static void run_skip(struct job *j)
{
	char head[AUDIT_HEAD_BYTES];
	const bool has_checkpoint = series_find_last(&j->set->shares[0]->series, "\"" CHECKPOINT "\"", head, sizeof head);
	const uint64_t since_ms = MAX(j->span.since_ms, has_checkpoint ? read_time(head) : 0);
	if (since_ms >= j->span.until_ms)
		return;
	widen(&j->log->gap, (struct time_span){ since_ms, j->span.until_ms });
	run_checkpoint(j);
}

static void run_pruning(struct job *j)
{
	if (j->kind == AUDIT_PORT_LOG)
		series_set_limit_age(j->set, j->keep_s);
	series_set_prune(j->set, trusted_time_s());
	write_trims(j);
	write_expiry(j);
}

// ---- the thread: reading ----

struct filter {
	struct audit_page *page;
	char since[UTC_TEXT_BYTES];
};

static bool is_wanted(const char *line, size_t n, const void *user)
{
	const struct filter *f = user;
	struct audit_page *page = f->page;
	const uint64_t number = audit_find_number(line, NUMBER_START, 0);
	if (number == 0)
		return strstr(line, NOTE_START) != nullptr && strstr(line, CHECKPOINT) == nullptr;
	if (page->kind == AUDIT_EVENT_LOG) {
		if (number <= page->after_seq || number > page->last_seq)
			return false;
		page->n_kept++;
		if (page->enough_seq != 0 && number > page->enough_seq)
			return false;
	}
	if (strncmp(line + strlen(AUDIT_TIME_START), f->since, strlen(f->since)) < 0 || strstr(line, page->text) == nullptr)
		return false;
	return page->port == 0 || (audit_find_number(line, ",\"first_port\":", 0) <= page->port &&
	                           audit_find_number(line, ",\"last_port\":", 0) >= page->port);
}

static void run_reading(struct job *j)
{
	struct audit_page *page = &j->page;
	struct filter filter = { .page = page };
	utc_format(page->since_ms, filter.since);
	write_trims(j);
	write_expiry(j);
	page->manager = j->archive->manager;
	page->gap_since_ms = j->log->gap.since_ms;
	page->gap_until_ms = j->log->gap.until_ms;
	page->n_kept = 0;
	page->lines = memory_array(SERIES_PAGE_BYTES + 1, 1);
	struct series_reader r = { .is_wanted = is_wanted,
		                       .user = &filter,
		                       .since_s = page->since_ms / 1000 - MIN(page->since_ms / 1000, CLOCK_SLACK_S),
		                       .n_share_ids = j->n,
		                       .share_ids = j->items,
		                       .file = page->file,
		                       .offset = page->offset,
		                       .lines = page->lines };
	page->more = page->lines != nullptr && series_set_read(j->set, &page->series, &r);
	page->file = r.file;
	page->offset = r.offset;
}

static void run_job(struct audit_task *task, struct audit_files *files)
{
	struct job *j = (struct job *)task;
	j->log = &j->archive->logs[j->kind];
	widen(&j->log->gap, j->gap);
	if (j->run == run_writing)
		atomic_fetch_sub_explicit(&j->archive->n_waiting, j->n, memory_order_relaxed);
	if (files == nullptr) {
		widen(&j->log->gap, (struct time_span){ 0, trusted_time_s() * 1000 + 1000 });
		return;
	}
	j->files = files;
	j->set = &files->sets[j->kind];
	if (!j->log->is_open)
		mark_shares(j->set);
	j->log->is_open = true;
	j->run(j);
}

// ---- the loop ----

static void on_done(struct audit_task *task)
{
	struct job *j = (struct job *)task;
	if (j->on_written != nullptr)
		j->on_written(j->files != nullptr && task->counts.n_not_archived == 0, j->user);
	if (j->on_page != nullptr)
		j->on_page(j->page.lines != nullptr ? &j->page : nullptr, j->user);
	memory_free(j->page.lines);
	memory_free(j->items);
	memory_free(j);
}

// Takes ownership of the job's items. Returns false if out of memory.
static bool submit_job(struct archive *a, struct job job)
{
	struct job *j = memory_copy(&job, sizeof job);
	if (j == nullptr) {
		memory_free(job.items);
		return false;
	}
	j->task = (struct audit_task){ .run = run_job, .on_done = on_done };
	j->archive = a;
	j->gap = TAKE(a->gaps[j->kind]);
	if (j->run == run_writing)
		atomic_fetch_add_explicit(&a->n_waiting, j->n, memory_order_relaxed);
	audit_submit(a->audit, &j->task);
	return true;
}

static bool submit_writing(struct archive *a, struct job job, struct time_span times)
{
	if (job.items == nullptr || atomic_load_explicit(&a->n_waiting, memory_order_relaxed) >= ARCHIVE_WAITING_MAX)
		memory_free(job.items);
	else if (submit_job(a, job))
		return true;
	audit_count_not_archived(a->audit, job.n);
	archive_add_gap(a, job.kind, (struct time_span){ times.since_ms - MIN(times.since_ms, 1), times.until_ms });
	return false;
}

void archive_add_events(struct archive *a, struct archived_event *events, uint32_t n)
{
	submit_writing(a, (struct job){ .kind = AUDIT_EVENT_LOG, .run = run_writing, .n = n, .items = events },
	               (struct time_span){ events[0].event.time_ms, events[n - 1].event.time_ms });
}

void archive_add_ports(struct archive *a, const struct port_use_list *uses, uint64_t time_ms, uint64_t number,
                       uint32_t keep_s)
{
	if (uses->is_incomplete || (uses->n > 0 && keep_s == 0))
		archive_add_gap(a, AUDIT_PORT_LOG, (struct time_span){ time_ms - 1, time_ms });
	if (uses->n == 0 || keep_s == 0)
		return;
	const struct job job = { .kind = AUDIT_PORT_LOG,
		                     .run = run_writing,
		                     .span.until_ms = time_ms,
		                     .number = number,
		                     .keep_s = keep_s,
		                     .n = uses->n,
		                     .items = memory_copy(uses->items, uses->n * sizeof *uses->items) };
	submit_writing(a, job, (struct time_span){ time_ms, time_ms });
}

bool archive_add_usage(struct archive *a, const struct archived_usage *usage)
{
	const struct usage_rows *rows = usage->rows;
	const struct job job = { .kind = AUDIT_USAGE_LOG,
		                     .run = run_writing,
		                     .span.until_ms = usage->time_ms,
		                     .number = usage->entry,
		                     .n = rows->n,
		                     .items = memory_copy(rows->items, rows->n * sizeof *rows->items),
		                     .on_written = usage->on_written,
		                     .user = usage->user };
	return submit_writing(a, job, (struct time_span){ usage->time_ms, usage->time_ms });
}

void archive_add_gap(struct archive *a, enum audit_series_kind kind, struct time_span gap)
{
	widen(&a->gaps[kind], gap);
}

void archive_skip(struct archive *a, enum audit_series_kind kind, struct time_span span)
{
	if (!submit_job(a, (struct job){ .kind = kind, .run = run_skip, .span = span }))
		archive_add_gap(a, kind, span);
}

void archive_checkpoint(struct archive *a, uint64_t time_ms)
{
	submit_job(a, (struct job){ .kind = AUDIT_EVENT_LOG, .run = run_checkpoint, .span.until_ms = time_ms });
	submit_job(a, (struct job){ .kind = AUDIT_PORT_LOG, .run = run_checkpoint, .span.until_ms = time_ms });
	submit_job(a, (struct job){ .kind = AUDIT_USAGE_LOG, .run = run_checkpoint, .span.until_ms = time_ms });
}

void archive_prune(struct archive *a, uint32_t keep_ports_s)
{
	submit_job(a, (struct job){ .kind = AUDIT_EVENT_LOG, .run = run_pruning });
	submit_job(a, (struct job){ .kind = AUDIT_PORT_LOG, .run = run_pruning, .keep_s = keep_ports_s });
	submit_job(a, (struct job){ .kind = AUDIT_USAGE_LOG, .run = run_pruning });
}

int archive_read(struct archive *a, const struct audit_page *request, const struct grant *grant, audit_page_fn on_page,
                 void *user)
{
	char name[AUDIT_SHARE_BYTES];
	struct job job = { .kind = request->kind, .run = run_reading, .on_page = on_page, .user = user, .page = *request };
	job.page.lines = nullptr;
	if (job.kind == AUDIT_USAGE_LOG && request->text[0] != '\0') { // the text names the only tenant that is wanted
		const bool may_read = grant == nullptr || grant_has_tenant(grant, request->text);
		const uint32_t ids[] = { 0, series_share_id(format_share(job.kind, request->text, name)) };
		job.n = may_read ? 2 : 1;
		job.items = memory_copy(ids, sizeof ids);
		if (job.items == nullptr)
			return ERR_NO_MEMORY;
	} else if (grant != nullptr && !grant_has_tenant(grant, GRANT_ALL_TENANTS)) {
		uint32_t *ids = memory_array(grant->n_tenants + 1, sizeof *ids); // the last one is the main series
		if (ids == nullptr)
			return ERR_NO_MEMORY;
		for (uint32_t i = 0; i < grant->n_tenants; i++)
			ids[i] = series_share_id(format_share(job.kind, grant->tenants[i].name, name));
		job.items = ids;
		job.n = grant->n_tenants + 1;
	}
	return submit_job(a, job) ? 0 : ERR_NO_MEMORY;
}

struct archive *archive_create(struct audit *audit, uint64_t manager)
{
	struct archive *a = memory_array(1, sizeof *a);
	if (a != nullptr) {
		a->audit = audit;
		a->manager = manager;
	}
	return a;
}

static void on_end(struct audit_task *task)
{
	memory_free((char *)task - offsetof(struct archive, end));
}

void archive_destroy(struct archive *a)
{
	if (a == nullptr)
		return;
	a->end = (struct audit_task){ .on_done = on_end };
	audit_submit(a->audit, &a->end);
}
