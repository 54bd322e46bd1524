// anantactl audit: the audit records of all managers as one. Each has all changes, and the refusals and readings that it has seen itself.
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/clock.h"
#include "common/io/utc.h"
#include "manager/audit/line_sort.h"
#include "manager/cli/shell/table.h"
#include "manager/cli/shell/command.h"

#define DEFAULT_SINCE "24h"
#define DETAIL_BYTES 200
#define SORT_BYTES (8u << 20)

// Records sort by a key of text: time, entry, item and the order of arrival. The copies of a change differ in the last only.
enum { TIME_CHARS = 24, PLACE_CHARS = TIME_CHARS + 2 * 16, KEY_CHARS = PLACE_CHARS + 16 };

struct records {
	struct line_sort sorted; // a key and a line of JSON each
	struct table *table; // NULL: they are printed as JSON
	uint64_t n_taken;
	uint32_t n_printed;
	char last_place[PLACE_CHARS]; // of the last one that was printed
	struct error err; // of sorting
	char *rest; // of a line that goes on in the next page
	size_t n_rest;
};

static const char *text_of(const json_t *record, const char *key)
{
	const char *text = json_string_value(json_object_get(record, key));
	return text != NULL ? text : "";
}

// ---- rows ----

static void append_difference(char *buf, const char *key, const json_t *before, const json_t *after)
{
	const size_t used = strlen(buf);
	char *old = before != NULL ? json_dumps(before, JSON_COMPACT | JSON_ENCODE_ANY) : NULL;
	char *new = after != NULL ? json_dumps(after, JSON_COMPACT | JSON_ENCODE_ANY) : NULL;
	const bool is_short = (old != NULL ? strlen(old) : 0) + (new != NULL ? strlen(new) : 0) <= DETAIL_BYTES / 3;
	const char *comma = used > 0 ? ", " : "";
	if (!is_short)
		(void)text_format(buf + used, DETAIL_BYTES - used, "%s%s", comma, key);
	else if (old == NULL)
		(void)text_format(buf + used, DETAIL_BYTES - used, "%s%s %s", comma, key, new != NULL ? new : "");
	else
		(void)text_format(buf + used, DETAIL_BYTES - used, "%s%s %s -> %s", comma, key, old,
		                  new != NULL ? new : "none");
	free(old);
	free(new);
}

// The fields that differ; with their values where those are short.
static const char *format_detail(const json_t *record, char *buf)
{
	json_t *before = json_object_get(record, "before");
	json_t *after = json_object_get(record, "after");
	const char *key;
	json_t *value;
	buf[0] = '\0';
	if (!json_is_object(after))
		return text_of(record, "text");
	json_object_foreach(after, key, value)
	{
		if (!json_equal(value, json_object_get(before, key)))
			append_difference(buf, key, json_object_get(before, key), value);
	}
	json_object_foreach(before, key, value)
	{
		if (json_object_get(after, key) == NULL)
			append_difference(buf, key, value, NULL);
	}
	return buf;
}

static void add_row(struct table *t, json_t *record)
{
	char detail[DETAIL_BYTES];
	json_object_set_new(record, "detail", json_string_nocheck(format_detail(record, detail)));
	table_add_row(t, record);
}

// ---- collecting ----

// Changes of one millisecond may come from several series. Other records go behind them.
static void format_key(const json_t *record, unsigned long long order, char *buf)
{
	const json_t *entry = json_object_get(record, "entry");
	(void)text_format(
		buf, KEY_CHARS + 1, "%-*.*s%016llx%016llx%016llx", TIME_CHARS, TIME_CHARS, text_of(record, "time"),
		entry != NULL ? (unsigned long long)json_integer_value(entry) : UINT64_MAX,
		entry != NULL ? (unsigned long long)json_integer_value(json_object_get(record, "item")) : order, order);
}

static int take_line(struct records *all, const char *line, uint32_t *n_damaged)
{
	char key[KEY_CHARS + 1];
	json_t *record = json_loads(line, 0, NULL);
	if (!json_is_object(record)) {
		++*n_damaged;
		json_decref(record);
		return 0;
	}
	format_key(record, all->n_taken++, key);
	if (all->table != NULL) {
		add_row(all->table, record);
		table_drop_rows(all->table);
	}
	json_decref(record);
	return line_sort_add(&all->sorted, key, line, &all->err);
}

static int take_lines(struct records *all, const char *lines, uint32_t *n_damaged)
{
	const size_t n_new = strlen(lines);
	char *text = memory_resize(all->rest, all->n_rest + n_new + 1, 1);
	if (text == NULL)
		return error_set(&all->err, ERR_NO_MEMORY, "out of memory");
	all->rest = text;
	memcpy(text + all->n_rest, lines, n_new + 1);
	int code = 0;
	for (char *end; code == 0 && (end = strchr(text, '\n')) != NULL; text = end + 1) {
		*end = '\0';
		code = take_line(all, text, n_damaged);
	}
	all->n_rest = strlen(text);
	memmove(all->rest, text, all->n_rest);
	return code;
}

static int read_manager(const struct cli *cli, const struct replica_info *manager, const struct audit_page *wanted,
                        struct records *all, struct error *err)
{
	struct message request = { .type = MESSAGE_AUDIT_REQUEST, .audit = *wanted };
	uint32_t n_damaged = 0;
	int code = 0;
	all->n_rest = 0;
	for (bool has_more = true; code == 0 && has_more;) {
		struct message reply;
		code = client_ask(cli->credentials, manager->api, cli->options->timeout_ms, &request, &reply, err);
		if (code != 0)
			return code;
		if (reply.type != MESSAGE_AUDIT_REPLY)
			code = error_set(err, ERR_MALFORMED, "gave an answer that cannot be used");
		else if (reply.audit.lines != NULL)
			code = take_lines(all, reply.audit.lines, &n_damaged);
		has_more = code == 0 && reply.audit.more;
		request.audit.series = reply.audit.series;
		request.audit.file = reply.audit.file;
		request.audit.offset = reply.audit.offset;
		message_fini(&reply);
	}
	if (n_damaged > 0)
		cli_complain("warning: manager %llu has %u damaged lines", (unsigned long long)manager->id, n_damaged);
	return code;
}

static enum status report_sorting(const struct records *all)
{
	cli_complain("%s", all->err.text);
	return STATUS_USAGE;
}

// Done when any has answered; the others are named.
static enum status collect(struct cli *cli, const struct audit_page *wanted, struct records *all)
{
	static struct cluster_view view;
	uint32_t n_answers = 0;
	enum status status = cli_read_managers(cli);
	if (status == STATUS_DONE)
		status = cli_ask_managers(cli, &view);
	for (uint32_t i = 0; status == STATUS_DONE && i < view.n; i++) {
		struct error err = view.items[i].err;
		const struct replica_info *manager = &view.items[i].info;
		if (view.items[i].has_answered && read_manager(cli, manager, wanted, all, &err) == 0)
			n_answers++;
		else if (all->err.code != 0)
			status = report_sorting(all);
		else if (err.code == ERR_DENIED)
			status = cli_report(&err);
		else
			cli_complain("warning: the record of the manager at %s is missing: %s", manager->api, err.text);
	}
	return status == STATUS_DONE && n_answers == 0 ? STATUS_UNREACHABLE : status;
}

// ---- printing ----

static void print_line(const char *line, void *user)
{
	struct records *all = user;
	if (memcmp(line, all->last_place, PLACE_CHARS) == 0)
		return;
	memcpy(all->last_place, line, PLACE_CHARS);
	json_t *record = json_loads(line + KEY_CHARS, 0, NULL);
	CHECK(record != NULL); // it was read before
	if (all->table == NULL) {
		cli_print_item(record, all->n_printed++, 0);
		return;
	}
	add_row(all->table, record);
	table_flush(all->table, stdout);
	json_decref(record);
}

static enum status print(struct records *all)
{
	if (line_sort_drain(&all->sorted, print_line, all, &all->err) != 0)
		return report_sorting(all);
	if (all->table != NULL) {
		table_flush(all->table, stdout);
	} else {
		cli_end_items(all->n_printed, 0);
		putchar('\n');
	}
	return STATUS_DONE;
}

// ---- the command ----

static int read_wanted(const struct options *o, struct audit_page *wanted, struct error *err)
{
	const char *who = options_get(o, OPTION_WHO);
	char identity[IDENTITY_TEXT_BYTES + 8];
	struct identity parsed;
	if (utc_parse_past(options_has(o, OPTION_SINCE) ? options_get(o, OPTION_SINCE) : DEFAULT_SINCE,
	                   clock_ms(CLOCK_REALTIME), &wanted->since_ms, err) != 0)
		return error_prefix(err, "--since: ");
	if (who == NULL)
		return 0;
	(void)text_format(identity, sizeof identity, "%s%s", who, strchr(who, '/') != NULL ? "" : "/1");
	const bool is_machine =
		strncmp(identity, "token/", 6) == 0 || strncmp(identity, "reset/", 6) == 0; // that joins or leaves
	if ((!is_machine && identity_parse(identity, &parsed, NULL) != 0) ||
	    !text_copy(wanted->who, sizeof wanted->who, who))
		return error_set(err, ERR_INVALID,
		                 "--who: must be a role like tenant, or an identity like operator/alice; got \"%.80s\"", who);
	return 0;
}

static enum status show_audit(struct cli *cli, const char *operand)
{
	struct audit_page wanted = { 0 };
	struct error err = { 0 };
	if (read_wanted(cli->options, &wanted, &err) != 0) {
		cli_complain("%s", err.text);
		return STATUS_USAGE;
	}
	if (options_has(cli->options, OPTION_SINCE) && !cli->options->is_json)
		cli_complain("since %s", utc_format(wanted.since_ms, (char[UTC_TEXT_BYTES]){ 0 }));
	struct records all = { .sorted.max_bytes = SORT_BYTES };
	if (!cli->options->is_json)
		all.table = table_create("TIME WHO FROM WHAT OBJECT DETAIL");
	enum status status = collect(cli, &wanted, &all);
	if (status == STATUS_DONE)
		status = print(&all);
	if (all.table != NULL)
		table_destroy(all.table);
	line_sort_fini(&all.sorted);
	memory_free(all.rest);
	return status;
}

const struct command audit_commands[] = {
	{ "audit", NULL, NULL, 0, OPTION_SINCE | OPTION_WHO,
	  "list changes, refusals and reads of secrets, each with its identity", "audit --since 2h --who operator/alice",
	  show_audit },
	{ 0 },
};
