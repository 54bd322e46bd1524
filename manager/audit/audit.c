#include "manager/audit/audit.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/os/scoped.h"
#include "common/io/os/utc.h"
#include "common/io/os/utc_text.h"
#include "common/tls/trusted_time.h"
#include "manager/audit/audit_files.h"
#include "manager/audit/object_json.h"

struct audit {
	uint64_t manager;
	struct workers *workers;
	uint32_t n_jobs;
	uint32_t n_waiting[2]; // records in these jobs: [0] for the main series, [1] for shares
	bool is_ending;
	struct audit_counts counts;
	char problem[ERROR_TEXT_BYTES]; // the last one that was logged
	struct audit_files files; // of the thread
};

struct note {
	char what[EVENT_WHAT_BYTES];
	char object[OBJECT_NAME_BYTES];
	char text[ERROR_TEXT_BYTES];
};

struct job {
	struct audit_task task;
	enum audit_series_kind series;
	uint64_t time_ms;
	char who[AUTHOR_BYTES];
	char from[IP_ENDPOINT_TEXT_BYTES];
	char share[AUDIT_SHARE_BYTES];
	struct caller caller;
	uint64_t entry; // 0: the job does not come from the log
	uint64_t version;
	struct change_list before;
	struct change_list after;
	json_t *members;
	audit_page_fn on_page; // of a query
	void *user;
	struct audit_page page;
	uint32_t n_notes;
	struct note notes[];
};

// ---- the thread ----

static void put_change(json_t *line, const struct change *before, const struct change *after)
{
	char name[OBJECT_NAME_BYTES];
	const char *verb = before->is_delete ? "created" : "changed";
	if (after->key.kind == OBJECT_TOKEN && !before->is_delete && !after->is_delete)
		verb = after->token->is_revoked ? "revoked" : "used";
	json_object_set_new(
		line, "what",
		json_sprintf("%s-%s", object_type_of(after->key.kind)->name, after->is_delete ? "deleted" : verb));
	json_object_set_new(line, "object", audit_make_text(object_format_name(after->is_delete ? before : after, name)));
	json_object_set_new(line, "before", object_json_make(before));
	json_object_set_new(line, "after", object_json_make(after));
}

static json_t *make_line(const struct job *j, uint32_t item)
{
	json_t *line = json_pack("{s:s, s:o, s:s, s:I}", "time", UTC_TEXT(j->time_ms), "who", audit_make_text(j->who),
	                         "from", j->from, "manager", (json_int_t)j->task.audit->manager);
	if (j->entry != 0) {
		json_object_set_new(line, "entry", json_integer((json_int_t)j->entry));
		json_object_set_new(line, "item", json_integer(item));
		json_object_set_new(line, "version", json_integer((json_int_t)j->version));
	}
	if (item < j->after.n) {
		put_change(line, &j->before.items[item], &j->after.items[item]);
		if (json_is_string(json_array_get(j->members, item)))
			json_object_set(line, "member", json_array_get(j->members, item));
	} else {
		const struct note *note = &j->notes[item - j->after.n];
		json_object_set_new(line, "what", json_string(note->what));
		json_object_set_new(line, "object", audit_make_text(note->object));
		json_object_set_new(line, "text", audit_make_text(note->text));
	}
	if (j->caller.gateway[0] != '\0')
		json_object_set_new(line, "caller", object_json_of_caller(&j->caller));
	return line;
}

// The export gets whole objects, since its reader may not have the earlier lines.
static void write_item(struct job *j, struct audit_files *files, struct series_share *share, uint32_t item)
{
	struct audit_task *task = &j->task;
	struct series_set *set = &files->sets[j->series];
	json_auto_t *line = make_line(j, item);
	const bool is_change = item < j->after.n;
	const bool needs_text = !is_change || audit_export_is_on(&files->export);
	SCOPED_PTR(free) char *text = needs_text ? audit_format_line(line) : nullptr;
	if (line == nullptr || (needs_text && text == nullptr)) {
		task->counts.n_lost++;
		return;
	}
	const bool syncs = j->entry == 0 && j->series == AUDIT_RECORD; // the log does not have it
	const int code = is_change ? audit_chains_append(&files->chains, set, share, line, trusted_time_s(), &task->err)
	                           : series_set_append(set, share, text, strlen(text), syncs, trusted_time_s(), &task->err);
	if (code == 0)
		task->counts.n_written++;
	else
		task->counts.n_lost++;
	if (text != nullptr && audit_export_lines(&files->export, text, strlen(text), &task->err) != 0)
		task->counts.n_not_exported++;
}

static void run_writing(struct audit_task *task, struct audit_files *files)
{
	struct job *j = (struct job *)task;
	if (files != nullptr && j->time_ms / 1000 + files->sets[j->series].max_age_s < trusted_time_s())
		return; // an old entry of the log
	struct series_share *share = files != nullptr ? series_set_share(&files->sets[j->series], j->share) : nullptr;
	if (share == nullptr) {
		task->counts.n_lost = j->after.n + j->n_notes;
		return;
	}
	for (uint32_t item = 0; item < j->after.n + j->n_notes; item++)
		if (j->entry == 0 || !audit_files_has(files, j->series, share, (struct audit_place){ j->entry, item }))
			write_item(j, files, share, item);
}

static void run_pruning(struct audit_task *task, struct audit_files *files)
{
	if (files != nullptr)
		audit_files_prune(files, trusted_time_s());
}

static void run_reading(struct audit_task *task, struct audit_files *files)
{
	if (files != nullptr)
		audit_files_read(files, &((struct job *)task)->page);
}

static void run_task(struct work *work)
{
	struct audit_task *task = (struct audit_task *)work;
	struct audit_files *files = &task->audit->files;
	if (task->run != nullptr)
		task->run(task, audit_files_open(files, trusted_time_s()) == 0 ? files : nullptr);
	task->counts.kept_since_s = series_set_kept_since_s(&files->sets[AUDIT_RECORD]);
}

// ---- the loop ----

static void end_if_idle(struct audit *a)
{
	if (!a->is_ending || a->n_jobs > 0)
		return;
	workers_destroy(a->workers);
	audit_files_fini(&a->files);
	memory_free(a);
}

static void on_task_done(struct work *work)
{
	struct audit_task *task = (struct audit_task *)work;
	struct audit *a = task->audit;
	a->counts.n_written += task->counts.n_written;
	a->counts.n_lost += task->counts.n_lost;
	a->counts.n_not_exported += task->counts.n_not_exported;
	a->counts.n_archived += task->counts.n_archived;
	a->counts.n_not_archived += task->counts.n_not_archived;
	a->counts.kept_since_s = task->counts.kept_since_s;
	if (task->err.code != 0 && strcmp(task->err.text, a->problem) != 0) {
		log_error("audit-not-written", "text=\"%s\"", task->err.text);
		memcpy(a->problem, task->err.text, sizeof a->problem);
	}
	task->on_done(task);
	a->n_jobs--;
	end_if_idle(a);
}

void audit_submit(struct audit *a, struct audit_task *task)
{
	task->audit = a;
	task->work = (struct work){ .run = run_task, .on_done = on_task_done };
	a->n_jobs++;
	workers_submit(a->workers, &task->work);
}

static void on_job_done(struct audit_task *task)
{
	struct job *j = (struct job *)task;
	task->audit->n_waiting[j->share[0] != '\0'] -= j->after.n + j->n_notes;
	if (j->on_page != nullptr)
		j->on_page(j->page.lines != nullptr ? &j->page : nullptr, j->user);
	memory_free(j->page.lines);
	change_list_fini(&j->before);
	change_list_fini(&j->after);
	json_decref(j->members);
	memory_free(j);
}

static void submit_job(struct audit *a, struct job *j, void (*run)(struct audit_task *task, struct audit_files *files))
{
	j->task = (struct audit_task){ .run = run, .on_done = on_job_done };
	a->n_waiting[j->share[0] != '\0'] += j->after.n + j->n_notes;
	audit_submit(a, &j->task);
}

// Creates a job that writes records. If the queue is full or memory is short, counts the records as lost and returns
// nullptr.
static struct job *create_writing(struct audit *a, const struct audit_author *author, uint32_t n_changes,
                                  uint32_t n_notes)
{
	const bool has_room = a->n_waiting[author->share != nullptr] < AUDIT_WAITING_MAX;
	struct job *j = has_room ? memory_array(1, sizeof *j + n_notes * sizeof *j->notes) : nullptr;
	if (j == nullptr) {
		a->counts.n_lost += n_changes + n_notes;
		return nullptr;
	}
	j->time_ms = author->time_ms;
	j->n_notes = n_notes;
	if (author->caller != nullptr)
		j->caller = *author->caller;
	text_format(j->who, sizeof j->who, "%s", author->who);
	text_format(j->from, sizeof j->from, "%s", author->from);
	text_format(j->share, sizeof j->share, "%s", author->share != nullptr ? author->share : "");
	return j;
}

static void set_note(struct note *note, const char *what, const char *object, const char *text)
{
	text_format(note->what, sizeof note->what, "%s", what);
	text_format(note->object, sizeof note->object, "%s", object);
	text_format(note->text, sizeof note->text, "%s", text);
}

// Takes the list over and shrinks it to fit. A list has room for at least eight changes, and a restart may queue the
// whole log.
static struct change_list move_changes(struct change_list *from)
{
	struct change_list list = TAKE(*from);
	struct change *fitted = memory_resize(list.items, list.n, sizeof *fitted);
	return fitted != nullptr ? (struct change_list){ .n = list.n, .capacity = list.n, .items = fitted } : list;
}

void audit_add_command(struct audit *a, const struct audit_author *author, uint64_t entry, uint64_t version,
                       struct change_list *before, struct change_list *after, const struct event_list *notes,
                       json_t *members)
{
	struct job *j = after->n + notes->n > 0 ? create_writing(a, author, after->n, notes->n) : nullptr;
	if (j == nullptr) {
		json_decref(members);
		return;
	}
	j->members = members;
	j->entry = entry;
	j->version = version;
	j->before = move_changes(before);
	j->after = move_changes(after);
	for (uint32_t i = 0; i < notes->n; i++)
		set_note(&j->notes[i], notes->items[i].what, notes->items[i].object, notes->items[i].cause);
	submit_job(a, j, run_writing);
}

void audit_add(struct audit *a, enum audit_series_kind series, const struct audit_author *author, const char *what,
               const char *object, const char *text)
{
	struct job *j = create_writing(a, author, 0, 1);
	if (j == nullptr)
		return;
	j->series = series;
	set_note(j->notes, what, object, text);
	submit_job(a, j, run_writing);
}

void audit_prune(struct audit *a)
{
	struct job *j = memory_array(1, sizeof *j);
	if (j != nullptr)
		submit_job(a, j, run_pruning);
}

int audit_read(struct audit *a, const struct audit_page *request, audit_page_fn on_page, void *user)
{
	struct job *j = memory_array(1, sizeof *j);
	if (j == nullptr)
		return ERR_NO_MEMORY;
	j->page = *request;
	j->page.lines = nullptr;
	j->on_page = on_page;
	j->user = user;
	submit_job(a, j, run_reading);
	return 0;
}

struct audit_counts audit_counts(const struct audit *a)
{
	return a->counts;
}

void audit_count_not_archived(struct audit *a, uint32_t n_lines)
{
	a->counts.n_not_archived += n_lines;
}

int audit_create(uv_loop_t *loop, const struct audit_config *config, const char *data_dir, uint64_t manager,
                 struct audit **ret_audit)
{
	struct audit *a = memory_array(1, sizeof *a);
	// At a lower priority, the thread would fall behind on a busy machine, and its queue would fill the memory.
	if (a == nullptr || workers_create(loop, 1, 0, &a->workers) != 0) {
		memory_free(a);
		return ERR_NO_MEMORY;
	}
	a->manager = manager;
	audit_files_init(&a->files, config, data_dir);
	*ret_audit = a;
	return 0;
}

void audit_destroy(struct audit *a)
{
	if (a == nullptr)
		return;
	a->is_ending = true;
	end_if_idle(a);
}
