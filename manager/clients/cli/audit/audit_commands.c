// anantactl audit. It walks over the managers' records once and sorts them, because each page of audit.list would make
// the managers read their files again.
#include <string.h>

#include "common/base/check.h"
#include "common/base/prose.h"
#include "common/io/os/scoped.h"
#include "common/io/os/utc.h"
#include "common/tls/person.h"
#include "manager/clients/api/audit/audit_walk.h"
#include "manager/audit/audit_key.h"
#include "manager/audit/line_sort.h"
#include "manager/clients/cli/shell/call.h"
#include "manager/clients/cli/shell/table.h"

#define DETAIL_BYTES 200
#define HOLDER_BYTES (PERSON_SHOWN_BYTES + 1)
#define SORT_BYTES (8u << 20)

// Records sort by their key, and then by the order of their arrival.
enum { PLACE_CHARS = AUDIT_KEY_BYTES - 1, KEY_CHARS = PLACE_CHARS + 16 };

struct records {
	struct line_sort sorted; // a key and a line of JSON each
	struct table *table; // NULL: they are printed as JSON
	uint64_t n_taken;
	uint32_t n_printed;
	char last_place[PLACE_CHARS]; // of the last printed record
	struct error err;
};

static void records_fini(struct records *all)
{
	if (all->table != nullptr)
		table_destroy(all->table);
	line_sort_fini(&all->sorted);
}

// ---- rows ----

static void append_difference(char *buf, const char *key, const json_t *before, const json_t *after)
{
	SCOPED_PTR(free) char *old = before != nullptr ? json_dumps(before, JSON_COMPACT | JSON_ENCODE_ANY) : nullptr;
	SCOPED_PTR(free) char *new = after != nullptr ? json_dumps(after, JSON_COMPACT | JSON_ENCODE_ANY) : nullptr;
	const bool is_short = (old != nullptr ? strlen(old) : 0) + (new != nullptr ? strlen(new) : 0) <= DETAIL_BYTES / 3;
	const char *comma = buf[0] != '\0' ? ", " : "";
	if (!is_short)
		prose_append(buf, DETAIL_BYTES, "%s%s", comma, key);
	else if (old == nullptr)
		prose_append(buf, DETAIL_BYTES, "%s%s %s", comma, key, new != nullptr ? new : "");
	else
		prose_append(buf, DETAIL_BYTES, "%s%s %s -> %s", comma, key, old, new != nullptr ? new : "none");
}

// Lists the fields that the change has altered, with their values if those are short.
static const char *format_detail(const json_t *record, char *buf)
{
	json_t *before = json_object_get(record, "before");
	json_t *after = json_object_get(record, "after");
	const char *key;
	json_t *value;
	buf[0] = '\0';
	if (json_given(record, "diff") != nullptr) {
		SCOPED_PTR(free) char *diff = json_dumps(json_object_get(record, "diff"), JSON_COMPACT | JSON_ENCODE_ANY);
		prose_append(buf, DETAIL_BYTES, "%s", diff != nullptr ? diff : "");
		return buf;
	}
	if (!json_is_object(after))
		return json_get_text(record, "text");
	json_object_foreach(after, key, value)
	{
		if (!json_equal(value, json_object_get(before, key)))
			append_difference(buf, key, json_object_get(before, key), value);
	}
	json_object_foreach(before, key, value)
	{
		if (json_object_get(after, key) == nullptr)
			append_difference(buf, key, value, nullptr);
	}
	return buf;
}

// Anybody can give a token the name "alice". A person of that name gets a mark that no token's name can have.
static const char *format_holder(const json_t *caller, char buf[HOLDER_BYTES])
{
	const char *person = json_get_text(caller, "person");
	if (person[0] == '\0')
		return json_get_text(caller, "name");
	text_format(buf, HOLDER_BYTES, "%s%s", text_is_name(person) ? "@" : "", PERSON_TEXT(person));
	return buf;
}

static void add_row(struct table *t, json_t *record)
{
	char detail[DETAIL_BYTES];
	json_object_set_new(record, "detail", json_string_nocheck(format_detail(record, detail)));
	if (json_given(record, "member") != nullptr)
		json_object_set_new(record, "detail",
		                    json_sprintf("%s %s", json_get_text(record, "member"), json_get_text(record, "detail")));
	const json_t *caller = json_object_get(record, "caller");
	char holder[HOLDER_BYTES];
	if (json_object_get(caller, "id") != nullptr)
		json_object_set_new(record, "who",
		                    json_sprintf("%s(%s:%s)", json_get_text(record, "who"), format_holder(caller, holder),
		                                 json_get_text(caller, "id")));
	table_add_row(t, record);
}

// ---- collecting ----

static int take_record(const char *place, const char *line, json_t *record, void *user, struct error *err)
{
	struct records *all = user;
	char key[KEY_CHARS + 1];
	text_format(key, sizeof key, "%s%016llx", place, (unsigned long long)all->n_taken++);
	if (all->table != nullptr) {
		add_row(all->table, record);
		table_drop_rows(all->table);
	}
	return line_sort_add(&all->sorted, key, line, err);
}

static enum status report_sorting(const struct records *all)
{
	cli_complain("%s", all->err.text);
	return STATUS_USAGE;
}

// Succeeds if at least one manager has answered, and warns of the others.
static enum status collect_records(struct cli *cli, struct audit_walk *walk, struct records *all)
{
	const enum status status = cli_read_managers(cli);
	if (status != STATUS_DONE)
		return status;
	const struct client_config managers = cli_managers(cli);
	walk->warnings = json_array();
	walk->marks = json_object();
	const int code = audit_walk_run(walk, &managers, &all->err);
	for (size_t i = 0; i < json_array_size(walk->warnings); i++)
		cli_complain("warning: %s", json_string_value(json_array_get(walk->warnings, i)));
	cli_warn_of_uncertain_time(walk->marks);
	json_decref(walk->warnings);
	json_decref(walk->marks);
	if (code != 0)
		return code == ERR_DENIED ? cli_report(&all->err) : report_sorting(all);
	return walk->n_answers > 0 ? STATUS_DONE : STATUS_UNREACHABLE;
}

// ---- printing ----

static void print_line(const char *line, void *user)
{
	struct records *all = user;
	if (audit_key_is_of_change(line) && memcmp(line, all->last_place, PLACE_CHARS) == 0)
		return;
	memcpy(all->last_place, line, PLACE_CHARS);
	json_auto_t *record = json_loads(line + KEY_CHARS, 0, nullptr);
	CHECK(record != nullptr); // it was read before
	if (all->table == nullptr) {
		cli_print_item(TAKE(record), all->n_printed++, 0);
		return;
	}
	add_row(all->table, record);
	table_flush(all->table, stdout);
}

static enum status print_records(struct records *all)
{
	if (line_sort_drain(&all->sorted, print_line, all, &all->err) != 0)
		return report_sorting(all);
	if (all->table != nullptr) {
		table_flush(all->table, stdout);
	} else {
		cli_end_items(all->n_printed, 0);
		putchar('\n');
	}
	return STATUS_DONE;
}

// ---- the command ----

static enum status show_audit(struct cli *cli, const char *operand)
{
	SCOPED(records_fini) struct records all = { .sorted.max_bytes = SORT_BYTES };
	struct audit_walk walk = { .take = take_record, .user = &all };
	if (audit_walk_select(&walk, cli->args, &all.err) != 0) {
		cli_complain("--%s", all.err.text);
		return STATUS_USAGE;
	}
	if (options_has(cli->options, "--since") && !cli->options->is_json)
		cli_complain("since %s", utc_format(walk.wanted.since_ms, (char[UTC_TEXT_BYTES]){ 0 }));
	if (!cli->options->is_json)
		all.table = table_create("TIME WHO FROM WHAT OBJECT DETAIL");
	enum status status = collect_records(cli, &walk, &all);
	if (status == STATUS_DONE)
		status = print_records(&all);
	return status == STATUS_DONE && walk.n_answers < walk.n_asked ? STATUS_UNREACHABLE : status;
}

// clang-format off
const struct command audit_commands[] = {
	{ "audit", nullptr, READS, TOPIC_OBSERVE, "list changes, refusals and reads of secrets, each with its identity",
	  "audit --since 2h --who operator/alice", .operation = "audit.list", .run = show_audit,
	  OPTIONS(OPTION("--since", "TIME", VALUE_TEXT, "start at this time. By default 24 hours ago"),
	          OPTION("--who", "ROLE[/NAME]", VALUE_TEXT, "only this role or identity")) },
	{ 0 },
};
// clang-format on
