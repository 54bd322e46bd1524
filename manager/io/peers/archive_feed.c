#include "manager/io/peers/archive_feed.h"

#include <string.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "common/base/prose.h"
#include "common/io/os/utc.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/networks/member_name.h"

// ---- writing ----

// Writes the text into `buf` with private addresses in place of members' DIPs, or leaves `buf` empty if it names no
// member. The archive outlasts the blocks of networks, so members must be named now.
static void name_members(const struct cluster_state *state, const char *text, char *buf, size_t size)
{
	struct text_part part;
	struct ip_addr addr;
	const char *rest = text;
	for (const char *at = text; text_find_plain_addr(at, &part, &addr); at += part.at + part.n) {
		const struct network *network = block_index_lookup(&state->index.blocks, &addr);
		if (network == nullptr)
			continue;
		prose_append(buf, size, "%.*s%s", (int)(at + part.at - rest), rest, NETWORK_DIP_TEXT(network, &addr, true));
		rest = at + part.at + part.n;
	}
	if (rest != text)
		prose_append(buf, size, "%s", rest);
}

// Returns the next event. One that the ring still has is taken from there, where the command may have rewritten it.
static const struct cluster_event *next_event(const struct event_ring *ring, const struct event_list *raised,
                                              uint64_t seq)
{
	const struct cluster_event *e = event_ring_after(ring, seq);
	const uint64_t i = raised != nullptr && raised->n > 0 ? seq + 1 - raised->items[0].seq : UINT64_MAX;
	const bool is_displaced = e != nullptr && e->seq != seq + 1 && raised != nullptr && i < raised->n;
	return is_displaced ? &raised->items[i] : e;
}

// Returns false if some of the new events are gone.
static bool add_events(struct archive_feed *f, const struct cluster_state *state, const struct event_list *raised)
{
	const uint64_t n_new = state->events.last_seq - f->seq;
	if (n_new == 0)
		return true;
	const uint64_t n_most = MIN(n_new, EVENTS_KEPT + (raised != nullptr ? raised->n : 0));
	struct archived_event *items = memory_array(n_most, sizeof *items);
	const struct cluster_event *e;
	uint32_t n = 0;
	for (; items != nullptr && n < n_most && (e = next_event(&state->events, raised, f->seq)) != nullptr; n++) {
		const struct event_object object = event_object_of(e);
		items[n].event = *e;
		f->seq = e->seq;
		if (state->store.networks.n == 0)
			continue;
		if (!event_object_is_name(&object))
			name_members(state, e->object, items[n].private_object, sizeof items[n].private_object);
		name_members(state, e->cause, items[n].private_cause, sizeof items[n].private_cause);
	}
	f->seq = state->events.last_seq;
	if (n > 0)
		archive_add_events(f->archive, items, n);
	else
		memory_free(items);
	return n == n_new;
}

void archive_feed_on_entry(struct archive_feed *f, const struct cluster_state *state, const struct apply_result *result)
{
	const uint64_t now_ms = MAX(state->snat.clock_ms, 1);
	const uint64_t number = state->store.version + state->snat.version;
	if (!add_events(f, state, result != nullptr ? &result->events : nullptr))
		archive_add_gap(f->archive, AUDIT_EVENT_LOG, (struct time_span){ now_ms - 1, now_ms });
	if (result != nullptr && number != f->number) {
		archive_add_ports(f->archive, &result->port_uses, now_ms, number, state->store.settings.snat_log_s);
		f->number = number;
	}
	f->time_ms = MAX(f->time_ms, now_ms);
}

void archive_feed_on_restored(struct archive_feed *f, const struct cluster_state *state)
{
	const struct event_ring *ring = &state->events;
	const struct cluster_event *last = event_ring_after(ring, ring->last_seq - 1);
	const bool is_backup = last != nullptr && event_is(last, EVENT_CLUSTER_RESTORED);
	const struct time_span missed = { is_backup ? 0 : f->time_ms, is_backup ? last->time_ms : state->snat.clock_ms };
	void (*note)(struct archive *, enum audit_series_kind, struct time_span) =
		is_backup ? archive_add_gap : archive_skip;
	if (is_backup || f->seq > ring->last_seq)
		f->seq = 0;
	if (!add_events(f, state, nullptr))
		note(f->archive, AUDIT_EVENT_LOG, missed);
	note(f->archive, AUDIT_PORT_LOG, missed);
	note(f->archive, AUDIT_USAGE_LOG, missed);
	f->time_ms = missed.until_ms;
}

// ---- reading ----

static const char *get_text(const json_t *line, const char *key)
{
	const char *text = json_string_value(json_object_get(line, key));
	return text != nullptr ? text : "";
}

// Returns true if the reader may see the event, and removes from the line what the reader must not learn.
static bool filter_event(const struct sight *sight, json_t *line)
{
	struct cluster_event e = {};
	text_copy(e.what, sizeof e.what, get_text(line, "event"));
	text_copy(e.object, sizeof e.object, get_text(line, "object"));
	text_copy(e.cause, sizeof e.cause, get_text(line, "text"));
	text_copy(e.tenant, sizeof e.tenant, get_text(line, "tenant"));
	if (utc_parse(get_text(line, "time"), &e.time_ms, nullptr) != 0 || !sight_has_event(sight, &e))
		return false;
	e.cause[0] = '\0';
	event_redact_for(sight, &e);
	if (e.cause[0] == '\0')
		return true;
	json_object_del(line, "private_text");
	return json_object_set_new(line, "text", json_string(e.cause)) == 0;
}

static bool filter_line(const struct sight *sight, enum audit_series_kind kind, json_t *line)
{
	const bool is_note = json_is_object(line) && json_object_get(line, "seq") == nullptr;
	if (is_note && json_object_get(line, "tenant") == nullptr)
		return true;
	if (!is_note && kind == AUDIT_EVENT_LOG)
		return filter_event(sight, line);
	return get_text(line, "tenant")[0] != '\0' && grant_has_tenant(sight->grant, get_text(line, "tenant"));
}

char *archive_feed_filter(const struct sight *sight, enum audit_series_kind kind, const char *lines)
{
	const size_t size = 2 * strlen(lines) + 1; // a redacted text may grow
	char *seen = memory_array(size, 1);
	size_t n = 0;
	for (const char *end; seen != nullptr && (end = strchr(lines, '\n')) != nullptr; lines = end + 1) {
		json_auto_t *line = json_loadb(lines, (size_t)(end - lines), 0, nullptr);
		const size_t n_line = filter_line(sight, kind, line) ? json_dumpb(line, seen + n, size - n, JSON_COMPACT) : 0;
		if (n_line > 0 && n + n_line + 2 <= size) {
			n += n_line;
			seen[n++] = '\n';
		}
		seen[n] = '\0';
	}
	return seen;
}
