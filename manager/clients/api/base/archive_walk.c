#include "manager/clients/api/base/archive_walk.h"

#include <string.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/utc.h"
#include "manager/clients/rpc/cluster_view.h"

#define SEARCH_MS 2000 // for the other managers to answer. People read events when one of them has failed

// The state of reading one manager's archive.
struct reading {
	struct archive_walk *walk;
	uint64_t manager;
	uint64_t n_kept;
	struct time_spans gaps;
};

void archive_walk_fini(struct archive_walk *w)
{
	json_decref(w->trimmed);
}

uint64_t archive_get_time(const json_t *line, const char *field)
{
	uint64_t ms = 0;
	return utc_parse(json_get_text(line, field), &ms, nullptr) == 0 ? ms : 0;
}

// ---- gaps ----

// Joins the gap with one that it overlaps, or with the last one if the list is full.
static void add_gap(struct time_spans *gaps, struct time_span gap)
{
	if (gap.since_ms >= gap.until_ms)
		return;
	for (uint32_t i = 0; i < gaps->n; i++) {
		struct time_span *known = &gaps->items[i];
		if (i + 1 == TIME_SPANS_MAX || (known->since_ms <= gap.until_ms && gap.since_ms <= known->until_ms)) {
			*known = (struct time_span){ MIN(known->since_ms, gap.since_ms), MAX(known->until_ms, gap.until_ms) };
			return;
		}
	}
	gaps->items[gaps->n++] = gap;
}

static struct time_spans intersect_gaps(const struct time_spans *a, const struct time_spans *b)
{
	struct time_spans both = {};
	for (const struct time_span *x = a->items; x < a->items + a->n; x++)
		for (const struct time_span *y = b->items; y < b->items + b->n; y++)
			add_gap(&both, (struct time_span){ MAX(x->since_ms, y->since_ms), MIN(x->until_ms, y->until_ms) });
	return both;
}

static bool has_gap(const struct archive_walk *w)
{
	for (uint32_t i = 0; i < w->gaps.n; i++)
		if (w->gaps.items[i].until_ms > MAX(w->since_ms, w->trimmed_ms))
			return true;
	return false;
}

uint64_t archive_walk_complete_since_ms(const struct archive_walk *w, const char *tenant, uint64_t until_ms)
{
	uint64_t since_ms = w->trimmed_ms;
	const char *name;
	json_t *time;
	json_object_foreach(w->trimmed, name, time)
	{
		if (tenant == nullptr || strcmp(name, tenant) == 0)
			since_ms = MAX(since_ms, (uint64_t)json_integer_value(time));
	}
	for (uint32_t i = 0; i < w->gaps.n; i++)
		if (w->gaps.items[i].since_ms < until_ms)
			since_ms = MAX(since_ms, w->gaps.items[i].until_ms);
	return MIN(since_ms, until_ms);
}

// ---- reading ----

static bool take_line(struct reading *r, json_t *line)
{
	struct archive_walk *w = r->walk;
	if (json_given(line, "seq") != nullptr)
		return w->take(line, w->user);
	const char *what = json_get_text(line, "what");
	const char *tenant = json_string_value(json_object_get(line, "tenant"));
	const uint64_t until_ms = archive_get_time(line, "until");
	if (strcmp(what, ARCHIVE_GAP) == 0)
		add_gap(&r->gaps, (struct time_span){ archive_get_time(line, "since"), until_ms });
	else if (strcmp(what, ARCHIVE_TRIMMED) == 0 && tenant == nullptr)
		w->trimmed_ms = MAX(w->trimmed_ms, until_ms);
	else if (strcmp(what, ARCHIVE_TRIMMED) == 0 && until_ms > json_get_number(w->trimmed, tenant))
		return json_object_set_new(w->trimmed, tenant, json_integer((json_int_t)until_ms)) == 0;
	return true;
}

static int take_page(struct reading *r, const struct message *reply)
{
	const struct audit_page *page = &reply->audit;
	if (reply->type != MESSAGE_AUDIT_REPLY || (r->manager != 0 && r->manager != page->manager))
		return ERR_UNAVAILABLE; // the link has gone to a new leader, whose files are different
	r->manager = page->manager;
	r->n_kept += page->n_kept;
	add_gap(&r->gaps, (struct time_span){ page->gap_since_ms, page->gap_until_ms });
	for (const char *at = page->lines, *end; at != nullptr && (end = strchr(at, '\n')) != nullptr; at = end + 1) {
		json_auto_t *line = json_loadb(at, (size_t)(end - at), 0, nullptr);
		if (!take_line(r, line))
			return ERR_NO_MEMORY;
	}
	return 0;
}

// Reads from the manager at `api`, or from the call's own manager if that is NULL.
static int read_manager(struct reading *r, struct api_call *call, const char *api)
{
	struct archive_walk *w = r->walk;
	const struct client_config *config = call->managers;
	struct message request = { .type = MESSAGE_ARCHIVE_REQUEST, .audit = w->wanted };
	struct error err = {};
	if (api != nullptr)
		request.bearer = config->bearer;
	for (bool has_more = true; has_more;) {
		SCOPED(message_fini) struct message reply = {};
		TRY(api == nullptr ? client_request(call->client, &request, MESSAGE_AUDIT_REPLY, &reply, &err)
		                   : client_ask(config->credentials, api, config->timeout_ms, &request, &reply, &err));
		TRY(take_page(r, &reply));
		has_more = reply.audit.more;
		request.audit = w->wanted;
		request.audit.series = reply.audit.series;
		request.audit.file = reply.audit.file;
		request.audit.offset = reply.audit.offset;
	}
	w->gaps = intersect_gaps(&w->gaps, &r->gaps);
	w->n_kept = MAX(w->n_kept, r->n_kept);
	return 0;
}

static int read_others(struct archive_walk *w, struct api_call *call, uint64_t first)
{
	SCOPED_MEMORY struct cluster_view *view = memory_array(1, sizeof *view);
	struct client_config config = *call->managers;
	config.timeout_ms = MIN(config.timeout_ms, SEARCH_MS);
	if (view == nullptr || cluster_view_ask(&config, false, view, &(struct error){}) != 0)
		return ERR_NO_MEMORY;
	for (const struct replica_view *m = view->items; m < view->items + view->n && has_gap(w); m++)
		if (m->has_answered && m->is_member && m->info.id != first &&
		    read_manager(&(struct reading){ .walk = w }, call, m->info.api) == ERR_NO_MEMORY)
			return ERR_NO_MEMORY;
	return 0;
}

int archive_walk_run(struct archive_walk *w, struct api_call *call)
{
	struct reading first = { .walk = w };
	w->gaps = (struct time_spans){ 1, { { 0, UINT64_MAX } } };
	w->trimmed = json_object();
	int code = read_manager(&first, call, nullptr);
	if (code != ERR_NO_MEMORY && has_gap(w) && call->managers != nullptr)
		code = read_others(w, call, code == 0 ? first.manager : 0);
	return code == ERR_NO_MEMORY ? error_set(&call->err, ERR_NO_MEMORY, "out of memory") : 0;
}
