#include "manager/audit/audit.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/unicode.h"
#include "common/io/os/log.h"
#include "common/io/os/utc.h"
#include "common/io/os/utc_text.h"
#include "common/io/os/workers.h"
#include "common/tls/trusted_time.h"
#include "manager/audit/audit_export.h"
#include "manager/audit/audit_files.h"
#include "manager/audit/object_json.h"

struct audit {
	struct audit_config config;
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
	struct work work;
	void (*run)(struct work *w);
	struct audit *audit;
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
	struct audit_counts counts;
	struct error err;
	uint32_t n_notes;
	struct note notes[];
};

// ---- the thread ----

// Makes a JSON string. Peers choose some of these texts, so invalid UTF-8 is repaired instead of losing the record.
static json_t *make_text(const char *text)
{
	char plain[ERROR_TEXT_BYTES];
	json_t *string = json_string(text);
	if (string != nullptr)
		return string;
	text_format(plain, sizeof plain, "%s", text);
	unicode_repair(plain);
	return json_string(plain);
}

static void put_change(json_t *line, const struct change *before, const struct change *after)
{
	char name[OBJECT_NAME_BYTES];
	const char *verb = before->is_delete ? "created" : "changed";
	if (after->key.kind == OBJECT_TOKEN && !before->is_delete && !after->is_delete)
		verb = after->token->is_revoked ? "revoked" : "used";
	json_object_set_new(
		line, "what",
		json_sprintf("%s-%s", object_type_of(after->key.kind)->name, after->is_delete ? "deleted" : verb));
	json_object_set_new(line, "object", make_text(object_format_name(after->is_delete ? before : after, name)));
	json_object_set_new(line, "before", object_json_make(before));
	json_object_set_new(line, "after", object_json_make(after));
}

// Formats one record. The caller frees the text with free. Returns nullptr if out of memory.
static char *make_line(const struct job *j, uint32_t item)
{
	json_auto_t *line = json_pack("{s:s, s:o, s:s, s:I}", "time", UTC_TEXT(j->time_ms), "who", make_text(j->who),
	                              "from", j->from, "manager", (json_int_t)j->audit->manager);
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
		json_object_set_new(line, "object", make_text(note->object));
		json_object_set_new(line, "text", make_text(note->text));
	}
	if (j->caller.gateway[0] != '\0')
		json_object_set_new(line, "caller", object_json_of_caller(&j->caller));
	return json_dumps(line, JSON_COMPACT | JSON_PRESERVE_ORDER);
}

static void write_item(struct job *j, struct series_share *share, uint32_t item)
{
	struct audit *a = j->audit;
	char *line = make_line(j, item);
	if (line == nullptr) {
		j->counts.n_lost++;
		return;
	}
	const size_t n = strlen(line) + 1;
	line[n - 1] = '\n';
	const bool syncs = j->entry == 0 && j->series == AUDIT_RECORD; // the log does not have it
	if (series_set_append(&a->files.sets[j->series], share, line, n, syncs, trusted_time_s(), &j->err) == 0)
		j->counts.n_written++;
	else
		j->counts.n_lost++;
	if (audit_export_line(&a->config, line, n, &j->err) != 0)
		j->counts.n_not_exported++;
	free(line);
}

static void run_writing(struct work *work)
{
	struct job *j = (struct job *)work;
	struct audit_files *files = &j->audit->files;
	struct series_set *set = &files->sets[j->series];
	if (j->time_ms / 1000 + set->max_age_s < trusted_time_s()) // an old entry of the log
		return;
	struct series_share *share =
		audit_files_open(files, trusted_time_s()) == 0 ? series_set_share(set, j->share) : nullptr;
	if (share == nullptr) {
		j->counts.n_lost = j->after.n + j->n_notes;
		return;
	}
	for (uint32_t item = 0; item < j->after.n + j->n_notes; item++)
		if (j->entry == 0 || !audit_files_has(files, j->series, share, (struct audit_place){ j->entry, item }))
			write_item(j, share, item);
}

static void run_pruning(struct work *work)
{
	struct audit_files *files = &((struct job *)work)->audit->files;
	if (audit_files_open(files, trusted_time_s()) == 0)
		audit_files_prune(files, trusted_time_s());
}

static void run_reading(struct work *work)
{
	struct job *j = (struct job *)work;
	if (audit_files_open(&j->audit->files, trusted_time_s()) == 0)
		audit_files_read(&j->audit->files, &j->page);
}

static void run_job(struct work *work)
{
	struct job *j = (struct job *)work;
	j->run(work);
	j->counts.kept_since_s = series_set_kept_since_s(&j->audit->files.sets[AUDIT_RECORD]);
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

static void on_done(struct work *work)
{
	struct job *j = (struct job *)work;
	struct audit *a = j->audit;
	a->n_waiting[j->share[0] != '\0'] -= j->after.n + j->n_notes;
	a->counts.n_written += j->counts.n_written;
	a->counts.n_lost += j->counts.n_lost;
	a->counts.n_not_exported += j->counts.n_not_exported;
	a->counts.kept_since_s = j->counts.kept_since_s;
	if (j->err.code != 0 && strcmp(j->err.text, a->problem) != 0) {
		log_error("audit-not-written", "text=\"%s\"", j->err.text);
		memcpy(a->problem, j->err.text, sizeof a->problem);
	}
	if (j->on_page != nullptr)
		j->on_page(j->page.lines != nullptr ? &j->page : nullptr, j->user);
	memory_free(j->page.lines);
	change_list_fini(&j->before);
	change_list_fini(&j->after);
	json_decref(j->members);
	memory_free(j);
	a->n_jobs--;
	end_if_idle(a);
}

static void submit_job(struct audit *a, struct job *j, void (*run)(struct work *w))
{
	j->audit = a;
	j->run = run;
	j->work = (struct work){ .run = run_job, .on_done = on_done };
	a->n_jobs++;
	a->n_waiting[j->share[0] != '\0'] += j->after.n + j->n_notes;
	workers_submit(a->workers, &j->work);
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

int audit_create(uv_loop_t *loop, const struct audit_config *config, const char *data_dir, uint64_t manager,
                 struct audit **ret_audit)
{
	struct audit *a = memory_array(1, sizeof *a);
	// At a lower priority, the thread would fall behind on a busy machine, and its queue would fill the memory.
	if (a == nullptr || workers_create(loop, 1, 0, &a->workers) != 0) {
		memory_free(a);
		return ERR_NO_MEMORY;
	}
	a->config = *config;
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
