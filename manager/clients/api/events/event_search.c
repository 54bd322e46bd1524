#include "manager/clients/api/events/event_search.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/scope.h"
#include "common/io/os/utc_text.h"
#include "manager/clients/api/base/archive_walk.h"
#include "manager/clients/api/events/events.h"
#include "manager/core/state/event_ring.h"

// ---- filters ----

static bool is_part_of_word(char c)
{
	return isalnum((unsigned char)c) || c == '.' || c == '_' || c == '-';
}

// Returns true if the text contains the words as a whole: 203.0.113.1 is not in 203.0.113.10, and 2001:db8::1 is not in
// 2001:db8::1:2.
static bool has_words(const char *text, const char *words)
{
	const size_t n = strlen(words);
	const bool is_ip6 = strchr(words, ':') != nullptr;
	for (const char *at = strstr(text, words); n > 0 && at != nullptr; at = strstr(at + 1, words))
		if ((at == text || !is_part_of_word(at[-1])) && !is_part_of_word(at[n]) &&
		    !(is_ip6 && at[n] == ':' && isxdigit((unsigned char)at[n + 1])))
			return true;
	return false;
}

struct event_filter event_filter_read(const json_t *args)
{
	struct event_filter f = { .object = json_string_value(json_object_get(args, "object")),
		                      .addresses = json_object_get(args, "object_addresses") };
	const struct ip_addr vip = json_get_addr(args, "vip");
	if (!ip_addr_is_unspecified(&vip))
		ip_addr_format(&vip, f.vip);
	else // a stream compares ADDRESS%NETWORK
		text_copy(f.vip, sizeof f.vip, json_get_text(args, "vip"));
	return f;
}

static bool has_object(const struct event_filter *f, const char *object)
{
	for (size_t i = 0; i < json_array_size(f->addresses); i++)
		if (has_words(object, json_string_value(json_array_get(f->addresses, i))))
			return true;
	return f->object == nullptr || has_words(object, f->object);
}

static bool is_about(const struct event_filter *f, const char *object, const char *cause)
{
	return has_object(f, object) && (f->vip[0] == '\0' || has_words(object, f->vip) || has_words(cause, f->vip));
}

bool events_match(const json_t *event, const json_t *args)
{
	const struct event_filter f = event_filter_read(args);
	return is_about(&f, json_get_text(event, "object"), json_get_text(event, "cause"));
}

static void keep_wanted(struct event_list *events, const struct event_filter *f)
{
	uint32_t n = 0;
	for (const struct cluster_event *e = events->items; e != nullptr && e < events->items + events->n; e++)
		if (e->time_ms >= f->since_ms && is_about(f, e->object, e->cause))
			memmove(&events->items[n++], e, sizeof *e);
	events->n = n;
}

// ---- the archive ----

struct collector {
	const struct event_search *search;
	const struct event_list *recent; // the state's events, which have precedence
	struct event_list found;
	struct archive_walk walk;
};

static void collector_fini(struct collector *c)
{
	event_list_fini(&c->found);
	archive_walk_fini(&c->walk);
}

static int compare_numbers(const void *a, const void *b)
{
	const uint64_t x = ((const struct cluster_event *)a)->seq;
	const uint64_t y = ((const struct cluster_event *)b)->seq;
	return (x > y) - (x < y);
}

// Numbers go back when a backup is restored. The later event with a number comes first, and counts.
static int compare_events(const void *a, const void *b)
{
	const uint64_t x = ((const struct cluster_event *)a)->time_ms;
	const uint64_t y = ((const struct cluster_event *)b)->time_ms;
	return compare_numbers(a, b) != 0 ? compare_numbers(a, b) : (x < y) - (x > y);
}

// Sorts the found events, and keeps each wanted one once.
static void trim_found(struct collector *c)
{
	struct event_list *found = &c->found;
	uint32_t n = 0;
	if (found->n == 0)
		return;
	qsort(found->items, found->n, sizeof *found->items, compare_events);
	for (uint32_t i = 0; i < found->n; i++)
		if (n == 0 || found->items[i].seq != found->items[n - 1].seq)
			memmove(&found->items[n++], &found->items[i], sizeof *found->items);
	found->n = (uint32_t)MIN(n, c->search->n_wanted);
	if (c->search->wants_newest)
		memmove(found->items, found->items + n - found->n, found->n * sizeof *found->items);
	else if (found->n == c->search->n_wanted)
		c->walk.wanted.enough_seq = found->items[found->n - 1].seq;
}

static bool collect_line(json_t *line, void *user)
{
	struct collector *c = user;
	struct cluster_event e = { .seq = json_get_number(line, "seq"), .time_ms = archive_get_time(line, "time") };
	if (!is_about(&c->search->filter, json_get_text(line, "object"), json_get_text(line, "text")) ||
	    (c->recent->n > 0 && bsearch(&e, c->recent->items, c->recent->n, sizeof e, compare_numbers) != nullptr))
		return true;
	const char *object = json_given(line, "private_object") != nullptr ? "private_object" : "object";
	const char *text = json_given(line, "private_text") != nullptr ? "private_text" : "text";
	text_format(e.what, sizeof e.what, "%s", json_get_text(line, "event"));
	text_format(e.object, sizeof e.object, "%s", json_get_text(line, object));
	text_format(e.cause, sizeof e.cause, "%s", json_get_text(line, text));
	if (c->found.n >= 2 * c->search->n_wanted + EVENTS_KEPT)
		trim_found(c);
	return event_list_append(&c->found, &e) == 0;
}

// Chooses a text that every wanted line contains, so that the managers need not send the others.
static void choose_text(const struct event_filter *f, struct audit_page *page)
{
	const char *text = f->vip;
	if (text[0] == '\0' && f->object != nullptr && json_array_size(f->addresses) == 0)
		text = f->object;
	size_t n = 0;
	while (n < sizeof page->text - 1 && (is_part_of_word(text[n]) || text[n] == ':' || text[n] == ' '))
		n++;
	memcpy(page->text, text, n);
}

// The time before the archive began is worth a warning only if the reader has asked for it.
static void warn_of_gaps(const struct archive_walk *w, uint64_t since_ms, json_t *warnings)
{
	for (const struct time_span *gap = w->gaps.items; gap < w->gaps.items + w->gaps.n; gap++) {
		if (gap->until_ms == UINT64_MAX)
			json_array_append_new(warnings,
			                      json_string("the leader's archive cannot be read, so events may be missing"));
		else if (gap->until_ms > w->since_ms && (gap->since_ms != 0 || since_ms != 0))
			json_array_append_new(warnings,
			                      json_sprintf("events between %s and %s may be missing",
			                                   UTC_TEXT(MAX(gap->since_ms, since_ms)), UTC_TEXT(gap->until_ms)));
	}
	struct archive_walk trims = { .trimmed_ms = w->trimmed_ms, .trimmed = w->trimmed };
	const uint64_t trimmed_ms = archive_walk_complete_since_ms(&trims, nullptr, UINT64_MAX);
	if (since_ms != 0 && since_ms < trimmed_ms)
		json_array_append_new(warnings, json_sprintf("some events before %s are no longer kept", UTC_TEXT(trimmed_ms)));
}

int event_search_run(const struct event_search *search, struct api_call *call, struct message *reply, json_t *warnings)
{
	struct event_list *recent = &reply->events;
	keep_wanted(recent, &search->filter);
	// The state displaces no tenant's last EVENTS_SHARE events ahead of older ones, so a short tail has no hole.
	const bool has_tail = search->wants_newest && recent->n >= search->n_wanted;
	if (reply->n_lost == 0 || !reply->has_archive || (has_tail && search->n_wanted < EVENTS_SHARE))
		return 0;
	const uint64_t since_ms = has_tail ? recent->items[recent->n - search->n_wanted].time_ms : search->filter.since_ms;
	SCOPED(collector_fini) struct collector c = { .search = search, .recent = recent };
	c.walk = (struct archive_walk){ .wanted = { .kind = AUDIT_EVENT_LOG,
		                                        .since_ms = since_ms,
		                                        .after_seq = search->after,
		                                        .last_seq = reply->last_seq },
		                            .since_ms = since_ms,
		                            .take = collect_line,
		                            .user = &c };
	choose_text(&search->filter, &c.walk.wanted);
	TRY(archive_walk_run(&c.walk, call));
	const uint64_t n_all = reply->last_seq - search->after;
	reply->n_lost = MIN(reply->n_lost, n_all - MIN(n_all, c.walk.n_kept));
	if (reply->n_lost > 0)
		warn_of_gaps(&c.walk, search->filter.since_ms, warnings);
	for (uint32_t i = 0; i < recent->n; i++)
		if (event_list_append(&c.found, &recent->items[i]) != 0)
			return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	trim_found(&c);
	event_list_fini(recent);
	*recent = TAKE(c.found);
	return 0;
}
