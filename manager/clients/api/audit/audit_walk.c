#include "manager/clients/api/audit/audit_walk.h"

#include <string.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/utc.h"
#include "manager/audit/audit_key.h"
#include "manager/clients/api/base/uncertain_time.h"
#include "manager/clients/rpc/cluster_view.h"

#define DEFAULT_SINCE "24h"

// The state of reading one manager's record.
struct reading {
	struct audit_walk *walk;
	char *rest; // the start of a line that continues in the next page
	size_t n_rest;
	uint32_t n_damaged;
	struct error problem; // why the manager's record could not be read
};

static int read_who(const char *who, struct audit_page *wanted, struct error *err)
{
	char identity[IDENTITY_TEXT_BYTES + 8];
	struct identity parsed;
	text_format(identity, sizeof identity, "%s%s", who, strchr(who, '/') != nullptr ? "" : "/1");
	// A machine that joins or leaves.
	const bool is_machine = strncmp(identity, "token/", 6) == 0 || strncmp(identity, "reset/", 6) == 0;
	if ((is_machine || identity_parse(identity, &parsed, nullptr) == 0) &&
	    text_copy(wanted->who, sizeof wanted->who, who))
		return 0;
	return error_set(err, ERR_INVALID,
	                 "who: must be a role like tenant, or an identity like operator/alice; got \"%.80s\"", who);
}

static const char *text_or_null(const json_t *args, const char *name)
{
	return json_string_value(json_object_get(args, name));
}

int audit_walk_select(struct audit_walk *w, const json_t *args, struct error *err)
{
	const uint64_t now_ms = clock_ms(CLOCK_REALTIME);
	const char *since = text_or_null(args, "since");
	const char *until = text_or_null(args, "until");
	const char *who = text_or_null(args, "who");
	uint64_t until_ms = now_ms;
	if (until != nullptr && utc_parse(until, &until_ms, nullptr) != 0 &&
	    utc_parse_past(until, now_ms, &until_ms, err) != 0)
		return error_prefix(err, "until: ");
	w->until_ms = until != nullptr ? until_ms : UINT64_MAX;
	if (until != nullptr)
		audit_key_at(until_ms, w->wanted.last);
	const uint64_t base_ms = since == nullptr && until_ms < now_ms ? until_ms : now_ms;
	if (utc_parse_past(since != nullptr ? since : DEFAULT_SINCE, base_ms, &w->wanted.since_ms, err) != 0)
		return error_prefix(err, "since: ");
	w->what = text_or_null(args, "what");
	w->object = text_or_null(args, "object");
	return who != nullptr ? read_who(who, &w->wanted, err) : 0;
}

static bool has_field(const json_t *record, const char *name, const char *wanted)
{
	return wanted == nullptr || strcmp(json_get_text(record, name), wanted) == 0;
}

// Returns false if the line cannot contain the wanted text, so that most lines need not be parsed.
static bool may_have(const char *line, const char *wanted)
{
	return wanted == nullptr || strpbrk(wanted, "\"\\") != nullptr || strstr(line, wanted) != nullptr;
}

static int take_line(struct reading *r, const char *line, struct error *err)
{
	const struct audit_walk *w = r->walk;
	char key[AUDIT_KEY_BYTES];
	if (!audit_key_is_wanted(audit_key_of(line, key), &w->wanted) || !may_have(line, w->what) ||
	    !may_have(line, w->object))
		return 0;
	json_auto_t *record = json_loads(line, 0, nullptr);
	if (!json_is_object(record) || !audit_key_is_valid(key))
		r->n_damaged++;
	else if (has_field(record, "what", w->what) && has_field(record, "object", w->object))
		return w->take(key, line, record, w->user, err);
	return 0;
}

static int take_lines(struct reading *r, const char *lines, struct error *err)
{
	const size_t n_new = strlen(lines);
	char *text = memory_resize(r->rest, r->n_rest + n_new + 1, 1);
	if (text == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	r->rest = text;
	memcpy(text + r->n_rest, lines, n_new + 1);
	int code = 0;
	for (char *end; code == 0 && (end = strchr(text, '\n')) != nullptr; text = end + 1) {
		*end = '\0';
		code = take_line(r, text, err);
	}
	r->n_rest = strlen(text);
	memmove(r->rest, text, r->n_rest);
	return code;
}

static int read_pages(struct reading *r, const struct client_config *config, const char *api, struct error *err)
{
	struct message request = { .type = MESSAGE_AUDIT_REQUEST, .bearer = config->bearer, .audit = r->walk->wanted };
	int code = 0;
	for (bool has_more = true; has_more;) {
		struct message reply;
		if (client_ask(config->credentials, api, config->timeout_ms, &request, &reply, &r->problem) != 0)
			return 0;
		if (reply.type != MESSAGE_AUDIT_REPLY)
			error_set(&r->problem, ERR_MALFORMED, "gave an invalid answer");
		else if (reply.audit.lines != nullptr)
			code = take_lines(r, reply.audit.lines, err);
		uncertain_time_mark(r->walk->marks, &reply.uncertain_times, r->walk->wanted.since_ms, r->walk->until_ms);
		has_more = code == 0 && r->problem.code == 0 && reply.audit.more;
		request.audit = r->walk->wanted;
		request.audit.series = reply.audit.series;
		request.audit.file = reply.audit.file;
		request.audit.offset = reply.audit.offset;
		message_fini(&reply);
	}
	return code;
}

static int read_manager(struct audit_walk *w, const struct client_config *config, const struct replica_view *manager,
                        struct error *err)
{
	struct reading r = { .walk = w, .problem = manager->err };
	const int code = manager->has_answered ? read_pages(&r, config, manager->info.api, err) : 0;
	memory_free(r.rest);
	if (r.problem.code == ERR_DENIED || r.problem.code == ERR_UNAUTHENTICATED) {
		*err = r.problem;
		return err->code;
	}
	if (r.n_damaged > 0)
		json_array_append_new(w->warnings, json_sprintf("manager %llu has %u damaged lines",
		                                                (unsigned long long)manager->info.id, r.n_damaged));
	w->n_asked += manager->is_member || manager->has_answered;
	if (manager->has_answered && r.problem.code == 0)
		w->n_answers++;
	else
		json_array_append_new(w->warnings, json_sprintf("the record of the manager at %s is missing: %s",
		                                                manager->info.api, r.problem.text));
	return code;
}

// Warns if the walk begins before the time that even the longest of the managers' records covers.
static void warn_of_span(struct audit_walk *w, const struct cluster_view *view)
{
	uint64_t span_ms = 0;
	for (const struct replica_view *r = view->items; r < view->items + view->n; r++) {
		const uint64_t ms = cluster_reply_counter(&r->reply, "audit_span_us", 0) / 1000;
		if (r->has_answered && ms == 0)
			return;
		span_ms = MAX(span_ms, ms);
	}
	if (span_ms > 0 && w->wanted.since_ms + span_ms < clock_ms(CLOCK_REALTIME))
		json_array_append_new(w->warnings,
		                      json_sprintf("the record is full, and lasts only %.1f hours, so earlier changes may be "
		                                   "missing; raise audit.max_mb on the managers",
		                                   (double)span_ms / 3600000));
}

int audit_walk_run(struct audit_walk *w, const struct client_config *managers, struct error *err)
{
	SCOPED_MEMORY struct cluster_view *view = memory_array(1, sizeof *view);
	if (view == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	int code = cluster_view_ask(managers, false, view, err);
	for (uint32_t i = 0; code == 0 && i < view->n; i++)
		code = read_manager(w, managers, &view->items[i], err);
	if (code == 0)
		warn_of_span(w, view);
	return code;
}
