#include "manager/core/health/host_watch.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/model/conditions/conditions.h"
#include "common/model/stored_causes.h"
#include "common/model/schema.h"
#include "manager/core/health/ping_pace.h"
#include "manager/core/joining/dormant.h"
#include "manager/core/joining/tenant_rules.h"
#include "manager/core/state/cluster_state.h"

#define EXPECT_US (HOST_WATCH_EXPECT_MS * 1000ULL)
#define DEFER_US (HOST_WATCH_DEFER_MS * 1000ULL)
#define OUTCOME_US 1000000 // so long muxes probe in vain, at the least, before they say so
#define RECHECK_US 50000 // of deferred marks
#define AGAIN_US 1000000 // what was proposed and is not in the state is proposed again
#define LOOK_US 10000000 // what was in the state, and should be, may not be any more

// ---- hosts ----

// The index of the name, or where it would be inserted.
static uint32_t find(const struct host_watch *w, const char *name, bool *ret_found)
{
	uint32_t low = 0;
	uint32_t high = w->n;
	*ret_found = false;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		int order = strcmp(w->items[middle]->name, name);
		if (order == 0) {
			*ret_found = true;
			return middle;
		}
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static struct watched_host *lookup(const struct host_watch *w, const char *name)
{
	bool found;
	uint32_t i = find(w, name, &found);
	return found ? w->items[i] : NULL;
}

static bool is_broken(const struct host_path *path)
{
	return path->ip4 > PATH_REACHED || path->ip6 > PATH_REACHED;
}

// To be called with -1 before the host's state or the mux's word of it changes, and with 1 afterwards.
static void count_broken(struct host_watch *w, const struct watched_host *h, uint32_t mux, int step)
{
	const struct host_path path = host_paths_get(&h->paths, mux);
	if (h->state == HOST_CONNECTED && is_broken(&path))
		w->n_broken[mux] += (uint32_t)step;
}

static void count_all_broken(struct host_watch *w, const struct watched_host *h, int step)
{
	const struct host_paths *p = &h->paths;
	if (h->state != HOST_CONNECTED || p->n_failing[PATH_IP4] + p->n_failing[PATH_IP6] + p->sum.n_small_only == 0)
		return;
	for (uint32_t mux = 0; mux < w->muxes.n; mux++)
		count_broken(w, h, mux, step);
}

static void unlink_host(struct host_watch *w, struct watched_host *h)
{
	struct watched_hosts *list = &w->by_state[h->state];
	*(h->previous != NULL ? &h->previous->next : &list->first) = h->next;
	*(h->next != NULL ? &h->next->previous : &list->last) = h->previous;
	list->n--;
	count_all_broken(w, h, -1);
}

static void link_host(struct host_watch *w, struct watched_host *h, enum host_watch_state state, struct mono_time since)
{
	struct watched_hosts *list = &w->by_state[state];
	struct watched_host *previous = list->last;
	while (previous != NULL && mono_is_before(since, previous->since))
		previous = previous->previous;
	h->state = state;
	h->since = since;
	h->previous = previous;
	h->next = previous != NULL ? previous->next : list->first;
	*(previous != NULL ? &previous->next : &list->first) = h;
	*(h->next != NULL ? &h->next->previous : &list->last) = h;
	list->n++;
	count_all_broken(w, h, 1);
}

static void move_host(struct host_watch *w, struct watched_host *h, enum host_watch_state state, struct mono_time since)
{
	unlink_host(w, h);
	link_host(w, h, state, since);
}

// It is connected, and its mark was made because no mux reaches it.
static void set_marked(struct host_watch *w, struct watched_host *h, bool is_marked)
{
	w->n_marked += (uint32_t)is_marked - (uint32_t)h->is_marked;
	h->is_marked = is_marked;
}

static void set_dormant(struct host_watch *w, struct watched_host *h, bool is_dormant)
{
	w->n_dormant += (uint32_t)is_dormant - (uint32_t)h->is_dormant;
	h->is_dormant = is_dormant;
}

static void set_to_ask(struct host_watch *w, struct watched_host *h, bool is_to_ask)
{
	struct watched_hosts *list = &w->to_ask;
	if (is_to_ask && !h->is_to_ask) {
		h->previous_to_ask = list->last;
		h->next_to_ask = NULL;
		*(list->last != NULL ? &list->last->next_to_ask : &list->first) = h;
		list->last = h;
		list->n++;
	} else if (!is_to_ask && h->is_to_ask) {
		*(h->previous_to_ask != NULL ? &h->previous_to_ask->next_to_ask : &list->first) = h->next_to_ask;
		*(h->next_to_ask != NULL ? &h->next_to_ask->previous_to_ask : &list->last) = h->previous_to_ask;
		list->n--;
	}
	h->is_to_ask = is_to_ask;
}

// Over which families does no mux get packets of tenants to a connected host? To be called whenever that may have changed.
static void note_unreached(struct host_watch *w, struct watched_host *h, struct mono_time now)
{
	uint32_t unreached = h->state == HOST_CONNECTED ? host_paths_broken(&h->paths) : 0;
	if (unreached == h->unreached)
		return;
	if ((unreached & ~h->unreached) != 0 && h->state == HOST_CONNECTED) {
		h->reached = mono_from_us(now.us > OUTCOME_US ? now.us - OUTCOME_US : 0);
		if (w->muxes.n_partial > 0)
			set_to_ask(w, h, true); // a new mux may reach it, and has not said so yet
	}
	w->n_unreached += (uint32_t)(unreached != 0) - (uint32_t)(h->unreached != 0);
	h->unreached = unreached;
	w->look = now;
}

// ---- explicit and presumed paths ----

// Forgets what muxes have said of the host. Its paths are then unknown if they are explicit, and presumed otherwise.
static void reset_paths(struct host_watch *w, struct watched_host *h, bool is_explicit)
{
	host_paths_clear(&h->paths);
	if (is_explicit && !h->is_explicit) {
		h->next_explicit = w->first_explicit;
		h->explicit_link = &w->first_explicit;
		if (h->next_explicit != NULL)
			h->next_explicit->explicit_link = &h->next_explicit;
		w->first_explicit = h;
	} else if (!is_explicit && h->is_explicit) {
		*h->explicit_link = h->next_explicit;
		if (h->next_explicit != NULL)
			h->next_explicit->explicit_link = h->explicit_link;
	}
	h->is_explicit = is_explicit;
}

static struct host_path presume_path(const struct path_range *range, const struct watched_host *h)
{
	const uint32_t families = path_range_reaches(range, h->name, h->families);
	return (struct host_path){ .ip4 = (families & PATH_HAS_IP4) != 0 ? PATH_REACHED : PATH_UNKNOWN,
		                       .ip6 = (families & PATH_HAS_IP6) != 0 ? PATH_REACHED : PATH_UNKNOWN };
}

// Stores the presumed paths of a host as explicit ones. Returns ERR_NO_MEMORY if out of memory.
static int make_explicit(struct host_watch *w, struct watched_host *h)
{
	if (h->is_explicit)
		return 0;
	reset_paths(w, h, true);
	for (uint32_t mux = 0; mux < w->muxes.n; mux++) {
		const struct host_path path = presume_path(&w->muxes.ranges[mux], h);
		if (host_paths_set(&h->paths, mux, &path) != 0) {
			reset_paths(w, h, false);
			return ERR_NO_MEMORY;
		}
	}
	if (h->paths.sum.n_reaching == 0 && mono_is_before(h->reached, w->range_lost))
		h->reached = w->range_lost; // that mux may have reached it until then
	return 0;
}

// Drops the explicit paths of a host that is not lost, if the muxes' ranges say the same.
static void presume_if_equal(struct host_watch *w, struct watched_host *h)
{
	if (!h->is_explicit || h->is_marked || (h->state != HOST_CONNECTED && h->state != HOST_EXPECTED))
		return;
	for (uint32_t mux = 0; mux < w->muxes.n; mux++) {
		const struct host_path presumed = presume_path(&w->muxes.ranges[mux], h);
		const struct host_path path = host_paths_get(&h->paths, mux);
		if (path.ip4 != presumed.ip4 || path.ip6 != presumed.ip6)
			return;
	}
	reset_paths(w, h, false);
}

static struct path_sum sum_paths(const struct host_watch *w, const struct watched_host *h)
{
	if (h->is_explicit)
		return h->paths.sum;
	return (struct path_sum){ .n_reaching = path_muxes_count_reaching(&w->muxes, h->name, h->families) };
}

// Takes a watched host's address families from the store. The ranges that muxes have reported so far say nothing of a
// new host or family.
static int follow_families(struct host_watch *w, const struct store *store, const char *host)
{
	const struct node_info *node = store_lookup_host(store, host);
	struct watched_host *h = lookup(w, host);
	if (node == NULL || h == NULL || h->families == path_families_of_host(node))
		return 0;
	if (make_explicit(w, h) != 0)
		return ERR_NO_MEMORY;
	h->families = path_families_of_host(node);
	presume_if_equal(w, h);
	return 0;
}

// ---- life ----

static void free_host(struct host_watch *w, struct watched_host *h)
{
	w->n_unreached -= h->unreached != 0;
	set_dormant(w, h, false);
	set_marked(w, h, false);
	set_to_ask(w, h, false);
	reset_paths(w, h, false);
	memory_free(h);
}

// A host that is not watched yet. NULL when memory is short.
static struct watched_host *insert(struct host_watch *w, const char *name, enum host_watch_state state,
                                   struct mono_time now)
{
	bool found;
	uint32_t i = find(w, name, &found);
	struct watched_host **items = memory_grow(w->items, w->n, &w->capacity, sizeof(*items));
	if (items == NULL)
		return NULL;
	w->items = items;
	struct watched_host *h = memory_array(1, sizeof *h);
	if (h == NULL)
		return NULL;
	(void)text_copy(h->name, sizeof h->name, name);
	h->heard = h->reached = now;
	memmove(items + i + 1, items + i, (w->n++ - i) * sizeof(*items));
	items[i] = h;
	link_host(w, h, state, now);
	return h;
}

void host_watch_init(struct host_watch *w)
{
	memset(w, 0, sizeof *w);
}

void host_watch_fini(struct host_watch *w)
{
	for (uint32_t i = 0; i < w->n; i++)
		free_host(w, w->items[i]);
	memory_free(w->items);
	host_watch_init(w);
}

// ---- events ----

int host_watch_expect(struct host_watch *w, const struct store *store, const char *host, struct mono_time now)
{
	const struct object_key gone = object_key_of_name(OBJECT_HOST_GONE, host);
	const struct store_mark *mark = store_lookup_mark(store, &gone);
	if (lookup(w, host) != NULL || store_mark_is_awaited(mark))
		return follow_families(w, store, host);
	struct watched_host *h = insert(w, host, HOST_EXPECTED, now);
	if (h == NULL)
		return ERR_NO_MEMORY;
	h->has_ended = mark != NULL && cause_read_mark(mark->info.cause) == MARK_CAUSE_STOPPED;
	set_dormant(w, h, host_is_dormant(store, host));
	set_to_ask(w, h, true);
	return follow_families(w, store, host);
}

int host_watch_begin(struct host_watch *w, const struct store *store, struct mono_time now)
{
	host_watch_fini(w);
	w->ping_ms = ping_pace_ms(store);
	for (uint32_t i = 0; i < store->hosts.n; i++) {
		if (host_watch_expect(w, store, store_host(store, i)->name, now) != 0) {
			host_watch_fini(w);
			return ERR_NO_MEMORY;
		}
	}
	return 0;
}

// What muxes have said may be out of date: they are asked.
static void begin_paths(struct host_watch *w, struct watched_host *h)
{
	count_all_broken(w, h, -1);
	reset_paths(w, h, true);
	set_to_ask(w, h, true);
}

static void count_arrival(struct host_watch *w, struct mono_time now)
{
	if (mono_elapsed_us(w->arrivals_began, now) >= 1000000) {
		w->arrivals_began = now;
		w->n_arrivals = 0;
	}
	if (++w->n_arrivals >= HOST_WATCH_CROWD)
		w->crowded_until = mono_add_us(now, HOST_WATCH_CROWD_MS * 1000ULL);
}

int host_watch_on_connect(struct host_watch *w, const char *host, struct mono_time now)
{
	struct watched_host *h = lookup(w, host);
	if (h == NULL)
		return insert(w, host, HOST_CONNECTED, now) == NULL ? ERR_NO_MEMORY : 0;
	if (h->state == HOST_EXPECTED || h->state == HOST_CONNECTED)
		set_to_ask(w, h, false);
	else
		begin_paths(w, h);
	if (!h->has_connected)
		count_arrival(w, now);
	h->has_connected = true;
	h->heard = h->reached = now;
	h->has_ended = false;
	set_dormant(w, h, false);
	move_host(w, h, HOST_CONNECTED, now);
	note_unreached(w, h, now);
	return 0;
}

void host_watch_on_word(struct host_watch *w, const char *host, struct mono_time heard)
{
	struct watched_host *h = lookup(w, host);
	if (h != NULL && h->state == HOST_CONNECTED)
		h->heard = heard;
}

void host_watch_on_disconnect(struct host_watch *w, const char *host, struct mono_time heard, bool has_ended)
{
	struct watched_host *h = lookup(w, host);
	if (h == NULL || h->state != HOST_CONNECTED)
		return;
	h->heard = h->reached = heard;
	h->has_ended = has_ended;
	begin_paths(w, h);
	set_marked(w, h, false);
	move_host(w, h, HOST_AWAY, heard);
	note_unreached(w, h, heard);
}

void host_watch_forget(struct host_watch *w, const char *host)
{
	bool found;
	uint32_t i = find(w, host, &found);
	if (!found)
		return;
	unlink_host(w, w->items[i]);
	free_host(w, w->items[i]);
	memmove(w->items + i, w->items + i + 1, (--w->n - i) * sizeof(*w->items));
}

// ---- what muxes say ----

// A host that is marked is looked at when they say something else.
static void follow_paths(struct host_watch *w, struct watched_host *h, const struct host_paths *paths_before,
                         struct mono_time now)
{
	const struct path_sum *before = &paths_before->sum;
	const struct path_sum *after = &h->paths.sum;
	bool is_same =
		(before->n_reaching > 0) == (after->n_reaching > 0) && (before->n_failing > 0) == (after->n_failing > 0);
	if (before->n_reaching > 0 && after->n_reaching == 0)
		h->reached = now;
	if (!is_same && (h->state == HOST_PROPOSED || h->state == HOST_MARKED))
		move_host(w, h, HOST_MARKED, now);
	for (int i = 0; i < PATH_FAMILIES; i++)
		if (h->state == HOST_CONNECTED && paths_before->n_failing[i] == 0 && h->paths.n_failing[i] > 0 &&
		    h->paths.n_reaching[i] > 0)
			set_to_ask(w, h, true); // the other muxes may not have found out yet
	note_unreached(w, h, now);
}

// Stores a mux's path to a host whose paths are explicit. Fails as host_paths_set does.
static int set_path(struct host_watch *w, struct watched_host *h, uint32_t mux, const struct host_path *path,
                    struct mono_time now)
{
	const struct host_paths before = h->paths;
	count_broken(w, h, mux, -1);
	const int code = host_paths_set(&h->paths, mux, path);
	count_broken(w, h, mux, 1);
	follow_paths(w, h, &before, now);
	return code;
}

static void unset_paths(struct host_watch *w, uint32_t mux, struct mono_time now)
{
	if (w->muxes.ranges[mux].families != 0)
		w->range_lost = now;
	path_muxes_set_range(&w->muxes, mux, &(struct path_range){ 0 });
	for (struct watched_host *h = w->first_explicit; h != NULL; h = h->next_explicit)
		(void)set_path(w, h, mux, &(struct host_path){ 0 }, now);
}

// Takes a mux's next range, and applies it to the explicit hosts in that range which the same report has not listed.
static int extend_range(struct host_watch *w, uint32_t mux, const struct path_range *range, struct mono_time now)
{
	const struct path_range former = w->muxes.ranges[mux];
	path_muxes_set_range(&w->muxes, mux, range);
	for (struct watched_host *h = w->first_explicit; h != NULL; h = h->next_explicit) {
		if (h->report == w->n_reports ||
		    path_range_reaches(range, h->name, h->families) == path_range_reaches(&former, h->name, h->families))
			continue;
		const struct host_path path = presume_path(range, h);
		if (set_path(w, h, mux, &path, now) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// "host2 10.0.0.102"
static void format_end(const char *name, const struct node_info *node, bool is_ip6, char *buf, size_t size)
{
	char text[IP_ADDR_TEXT_BYTES] = "";
	if (node != NULL && (!is_ip6 || !ip_addr_is_unspecified(&node->addr6)))
		ip_addr_format(is_ip6 ? &node->addr6 : &node->addr, text);
	(void)text_format(buf, size, "%s%s%s", name, text[0] != '\0' ? " " : "", text);
}

static struct cluster_event make_broken_event(const struct mux_paths *report, const struct host_path *path, uint32_t n)
{
	const bool is_ip6 = host_path_is_about_ip6(path);
	const enum path_state state = is_ip6 ? path->ip6 : path->ip4;
	const struct store *store = report->store;
	char ends[2][NAME_BYTES + IP_ADDR_TEXT_BYTES + 1];
	char what[96] = "no packet arrives";
	char more[48] = "";
	format_end(report->mux, store != NULL ? store_lookup_mux(store, report->mux) : NULL, is_ip6, ends[0], sizeof *ends);
	format_end(path->host, store != NULL ? store_lookup_host(store, path->host) : NULL, is_ip6, ends[1], sizeof *ends);
	if (state == PATH_HOST_ONLY)
		(void)text_format(what, sizeof what, "packets reach the host itself, but not its DIPs");
	else if (state == PATH_SMALL_ONLY && path->full_bytes >= 1000)
		(void)text_format(what, sizeof what, "packets of %u,%03u bytes do not arrive, small ones do",
		                  path->full_bytes / 1000, path->full_bytes % 1000);
	else if (state == PATH_SMALL_ONLY)
		(void)text_format(what, sizeof what, "large packets do not arrive, small ones do");
	if (n > 1)
		(void)text_format(more, sizeof more, "; %u hosts in all", n);
	return event_make(EVENT_PATHS_BROKEN, report->mux, "from %s to %s: %s%s", ends[0], ends[1], what, more);
}

// Connected hosts that get no packets of this mux, or no large ones, are news when there are some, when there are twice as many, and when there are
// none any more. `latest`: the last one that was reported as such; or NULL.
static int tell_broken(struct host_watch *w, uint32_t mux, const struct mux_paths *report,
                       const struct host_path *latest, struct event_list *events)
{
	uint32_t *n_told = &w->muxes.n_told[mux];
	const uint32_t n = w->n_broken[mux];
	if (n > 0 ? latest == NULL || n < 2 * *n_told : *n_told == 0)
		return 0;
	struct cluster_event e = n > 0 ? make_broken_event(report, latest, n)
	                               : event_make(EVENT_PATHS_WHOLE, w->muxes.names[mux], "all hosts get its packets");
	if (event_list_append(events, &e) != 0)
		return ERR_NO_MEMORY;
	*n_told = n;
	return 0;
}

int host_watch_on_paths(struct host_watch *w, const struct mux_paths *report, struct mono_time now,
                        struct event_list *events)
{
	uint32_t mux = path_muxes_find(&w->muxes, report->mux);
	if (mux != PATH_MUX_NONE && report->is_whole)
		unset_paths(w, mux, now);
	if (mux == PATH_MUX_NONE)
		mux = path_muxes_add(&w->muxes, report->mux);
	if (mux == PATH_MUX_NONE)
		return 0;
	const struct host_path *latest = NULL;
	w->n_reports++;
	for (uint32_t i = 0; i < report->hosts->n; i++) {
		const struct host_path *path = &report->hosts->items[i];
		struct watched_host *h = lookup(w, path->host);
		if (h == NULL)
			continue;
		if (make_explicit(w, h) != 0 || set_path(w, h, mux, path, now) != 0)
			return ERR_NO_MEMORY;
		h->report = w->n_reports;
		if (h->state == HOST_CONNECTED && is_broken(path))
			latest = path;
	}
	if (report->range.families != 0 && extend_range(w, mux, &report->range, now) != 0)
		return ERR_NO_MEMORY;
	return tell_broken(w, mux, report, latest, events);
}

void host_watch_forget_mux(struct host_watch *w, const char *mux, struct mono_time now)
{
	uint32_t i = path_muxes_find(&w->muxes, mux);
	if (i == PATH_MUX_NONE)
		return;
	unset_paths(w, i, now);
	path_muxes_remove(&w->muxes, i);
}

struct path_sum host_watch_sum_paths(const struct host_watch *w, const char *host)
{
	const struct watched_host *h = lookup(w, host);
	return h == NULL ? (struct path_sum){ 0 } : sum_paths(w, h);
}

// ---- time ----

// How long a host stays in this state without an event. False: for ever.
static bool stay_us(const struct host_watch *w, enum host_watch_state state, const struct cluster_settings *settings,
                    uint64_t *ret_us)
{
	switch (state) {
	case HOST_EXPECTED: *ret_us = ping_pace_stretch(w->ping_ms, settings->host_gone_ms) * 1000ULL + EXPECT_US; break;
	case HOST_AWAY: *ret_us = settings->host_gone_ms * 1000ULL; break;
	case HOST_DEFERRED: *ret_us = RECHECK_US; break;
	case HOST_PROPOSED: *ret_us = AGAIN_US; break;
	case HOST_MARKED: *ret_us = 0; break;
	case HOST_CONNECTED:
	case HOST_WATCH_STATES: return false;
	}
	return settings->host_gone_ms > 0;
}

// The host whose time in a state is over, the longest there first. NULL: none.
static struct watched_host *first_due(const struct host_watch *w, enum host_watch_state state,
                                      const struct cluster_settings *settings, struct mono_time now)
{
	uint64_t us;
	struct watched_host *h = w->by_state[state].first;
	return h != NULL && stay_us(w, state, settings, &us) && !mono_is_before(now, mono_add_us(h->since, us)) ? h : NULL;
}

static bool are_too_many(const struct host_watch *w, const struct cluster_settings *settings, uint32_t n)
{
	return n * 100ULL > (uint64_t)settings->fail_static_percent * (w->n - w->n_dormant);
}

// Connected hosts that had said nothing for a ping's time then, and still have not.
static uint32_t count_silent(struct host_watch *w, struct mono_time then)
{
	uint32_t n = 0;
	if (w->has_silent && w->silent_at.us == then.us)
		return w->n_silent;
	for (const struct watched_host *h = w->by_state[HOST_CONNECTED].first; h != NULL; h = h->next)
		n += mono_is_before(mono_add_us(h->heard, w->ping_ms * 1000ULL), then);
	w->has_silent = true;
	w->silent_at = then;
	w->n_silent = n;
	return n;
}

// Could it be that too many have failed together with this host, whose mark is due, and are connected still?
static bool may_others_be_gone(struct host_watch *w, const struct watched_host *h,
                               const struct cluster_settings *settings, struct mono_time now)
{
	struct mono_time due = h->state == HOST_DEFERRED ? h->due : now;
	return mono_is_before(now, mono_add_us(due, DEFER_US)) &&
	       are_too_many(w, settings, host_watch_n_away(w) + count_silent(w, due));
}

static bool may_wait_to_connect(const struct host_watch *w, const struct watched_host *h, struct mono_time now)
{
	const bool muxes_have_lost_it = h->paths.sum.n_reaching == 0 && h->paths.sum.n_failing > 0;
	return mono_is_before(now, w->crowded_until) && !muxes_have_lost_it;
}

static bool has_to_look(const struct host_watch *w, const struct cluster_settings *settings)
{
	return w->n_unreached + w->n_marked > 0 && settings->host_gone_ms > 0 && !w->is_fail_static;
}

int host_watch_take_ask(struct host_watch *w, const struct cluster_settings *settings, struct path_list *hosts)
{
	if (w->to_ask.n == 0 || settings->host_gone_ms == 0 || are_too_many(w, settings, host_watch_n_away(w)))
		return 0;
	for (int state = HOST_EXPECTED; state <= HOST_CONNECTED; state++)
		for (struct watched_host *h = w->to_ask.first, *next; h != NULL && hosts->n < HOST_WATCH_ASK_MAX; h = next) {
			struct host_path path = { 0 };
			next = h->next_to_ask;
			if ((int)h->state != state)
				continue;
			(void)text_copy(path.host, sizeof path.host, h->name);
			if (path_list_append(hosts, &path) != 0)
				return ERR_NO_MEMORY;
			set_to_ask(w, h, false);
		}
	return 0;
}

bool host_watch_review(struct host_watch *w, const struct cluster_state *state, struct mono_time now)
{
	const struct join_facts facts = { .store = &state->store,
		                              .holders = &state->index.holders,
		                              .attached = &state->index.attached };
	const uint32_t n_before = w->n_dormant;
	if (mono_is_before(now, w->next_review))
		return false;
	w->next_review = mono_add_us(now, LOOK_US);
	for (uint32_t i = 0; i < w->n; i++) {
		struct watched_host *h = w->items[i];
		presume_if_equal(w, h);
		const bool is_lost = h->state != HOST_CONNECTED && sum_paths(w, h).n_reaching == 0;
		const bool is_late = h->is_dormant || mono_elapsed_us(h->reached, now) >= HOST_WATCH_PATIENCE_S * 1000000ULL;
		set_dormant(w, h, is_lost && is_late && tenant_rules_is_unused(&facts, h->name));
	}
	return w->n_dormant != n_before;
}

// ---- steps ----

struct step {
	const struct store *store;
	struct mono_time now;
	uint32_t most; // changes
	struct change_list *changes;
	struct event_list *events;
};

static const struct store_mark *mark_of(const struct store *store, const struct watched_host *h)
{
	struct object_key key = object_key_of_name(OBJECT_HOST_GONE, h->name);
	return store_lookup_mark(store, &key);
}

bool host_watch_needs_words(const struct host_watch *w, const struct store *store, struct mono_time now)
{
	for (int state = HOST_EXPECTED; state <= HOST_MARKED && !w->is_fail_static; state++) {
		uint64_t us;
		if (!stay_us(w, (enum host_watch_state)state, &store->settings, &us))
			continue;
		for (const struct watched_host *h = w->by_state[state].first;
		     h != NULL && !mono_is_before(now, mono_add_us(h->since, us)); h = h->next)
			if (mark_of(store, h) == NULL)
				return true;
	}
	return false;
}

static bool awaits_pod(const struct watched_host *h, const struct store *store)
{
	return h->has_ended && tenant_rules_lookup_host(store, h->name) != NULL;
}

// When its connections are given up, if nobody reaches it until then.
static struct mono_time dead_time(const struct watched_host *h, const struct store *store)
{
	uint32_t dead_s = store->settings.host_dead_s;
	if (dead_s < HOST_WATCH_PATIENCE_S && awaits_pod(h, store))
		dead_s = HOST_WATCH_PATIENCE_S;
	return mono_add_us(h->reached, dead_s * 1000000ULL);
}

// The machine of an agent that ended is there, and the agent may be started anew: its flows wait for it that long.
static bool may_be_restarting(const struct watched_host *h, const struct cluster_settings *settings,
                              struct mono_time now, struct mono_time *ret_until)
{
	*ret_until = mono_add_us(h->heard, (settings->host_gone_ms + HOST_WATCH_RESTART_MS) * 1000ULL);
	return h->has_ended && mono_is_before(now, *ret_until);
}

// What the mark of a host is to say that is not connected.
static enum host_silence silence_of(const struct watched_host *h, const struct store_mark *mark, const struct step *s)
{
	const struct cluster_settings *settings = &s->store->settings;
	const struct path_sum *paths = &h->paths.sum;
	if (store_host_is_revoked(s->store, h->name))
		return HOST_DEAD;
	if (paths->n_reaching > 0)
		return HOST_REACHED;
	struct mono_time until;
	if (may_be_restarting(h, settings, s->now, &until))
		return mark == NULL ? HOST_REACHED : (enum host_silence)mark->info.silence;
	if (paths->n_failing == 0) {
		enum host_silence marked = mark == NULL ? HOST_SILENT : (enum host_silence)mark->info.silence;
		return h->has_ended && marked < HOST_SILENT ? HOST_SILENT : marked;
	}
	if (settings->host_dead_s == 0)
		return HOST_SILENT;
	bool was_dead = mark != NULL && mark->info.silence >= HOST_DEAD; // an earlier leader has counted
	return was_dead || !mono_is_before(s->now, dead_time(h, s->store)) ? HOST_DEAD : HOST_SILENT;
}

// Of whose DIPs the mark of a host is.
static uint32_t family_of(const struct watched_host *h)
{
	static const uint32_t families[] = { [0] = 0, [1 << PATH_IP4] = 4, [1 << PATH_IP6] = 6, [3] = 0 };
	return families[h->unreached];
}

static void format_cause(const struct watched_host *h, enum host_silence silence, const struct step *s, char *buf)
{
	static const char *const over[] = { "", " over IPv4", " over IPv6", "" };
	const struct path_sum *paths = &h->paths.sum;
	char link[64] = "agent is connected";
	const char *muxes = "";
	if (h->state != HOST_CONNECTED)
		(void)text_format(link, sizeof link, "%s for %.1f s",
		                  awaits_pod(h, s->store) ? HOST_STOPPED : "agent not connected",
		                  (double)mono_elapsed_us(h->heard, s->now) / 1000000);
	if (h->unreached != 0 || (paths->n_reaching == 0 && paths->n_failing > 0))
		muxes = "; no mux reaches it";
	else if (paths->n_reaching > 0)
		muxes = "; muxes reach it";
	(void)text_format(buf, CAUSE_BYTES, "%s%s%s%s", link, muxes, over[h->unreached],
	                  silence == HOST_DEAD ? ": connections are given up" : "");
}

static int append_put(const struct watched_host *h, enum host_silence silence, const struct step *s)
{
	struct change c = { .key = object_key_of_name(OBJECT_HOST_GONE, h->name),
		                .mark = { .silence = silence, .family = family_of(h) } };
	if (h->is_dormant)
		(void)text_copy(c.mark.cause, sizeof c.mark.cause, HOST_DORMANT);
	else
		format_cause(h, silence, s, c.mark.cause);
	return change_list_append(s->changes, &c);
}

static int append_mark(struct host_watch *w, struct watched_host *h, enum host_silence silence, const struct step *s)
{
	if (append_put(h, silence, s) != 0)
		return ERR_NO_MEMORY;
	set_to_ask(w, h, true);
	move_host(w, h, HOST_PROPOSED, s->now);
	return 0;
}

// Its mark says what it should. It is looked at again when it may be dead, or later.
static void settle(struct host_watch *w, struct watched_host *h, enum host_silence silence, const struct step *s)
{
	const struct cluster_settings *settings = &s->store->settings;
	struct mono_time next = mono_add_us(s->now, LOOK_US);
	if (silence == HOST_SILENT && settings->host_dead_s > 0) {
		struct mono_time dead = dead_time(h, s->store);
		if (mono_is_before(s->now, dead) && mono_is_before(dead, next))
			next = dead;
	}
	struct mono_time until;
	if (may_be_restarting(h, settings, s->now, &until) && mono_is_before(until, next))
		next = until;
	if (silence != HOST_DEAD) // muxes look at those by themselves, once in a while
		set_to_ask(w, h, true);
	move_host(w, h, HOST_MARKED, next);
}

static void defer_mark(struct host_watch *w, struct watched_host *h, struct mono_time now)
{
	if (h->state != HOST_DEFERRED)
		h->due = now;
	move_host(w, h, HOST_DEFERRED, now);
}

static int begin_fail_static(struct host_watch *w, const struct cluster_settings *settings, struct event_list *events)
{
	struct cluster_event e =
		event_make(EVENT_FAIL_STATIC, "hosts",
	               "%u of %u hosts are not connected, more than %u %%: no more of them are marked as gone",
	               host_watch_n_away(w), w->n - w->n_dormant, settings->fail_static_percent);
	if (event_list_append(events, &e) != 0)
		return ERR_NO_MEMORY;
	w->is_fail_static = true;
	return 0;
}

// Those that are still away and not marked begin anew.
static int end_fail_static(struct host_watch *w, const struct cluster_settings *settings, struct mono_time now,
                           struct event_list *events)
{
	struct cluster_event e = event_make(EVENT_FAIL_STATIC_OVER, "hosts", "%u of %u hosts are not connected",
	                                    host_watch_n_away(w), w->n - w->n_dormant);
	if (event_list_append(events, &e) != 0)
		return ERR_NO_MEMORY;
	w->is_fail_static = false;
	for (struct watched_host *h; (h = w->by_state[HOST_DEFERRED].first) != NULL;)
		move_host(w, h, HOST_AWAY, now);
	for (int state = HOST_EXPECTED; state <= HOST_PROPOSED; state++)
		for (struct watched_host *h; (h = first_due(w, (enum host_watch_state)state, settings, now)) != NULL;)
			move_host(w, h, HOST_AWAY, now);
	return 0;
}

static int look_at(struct host_watch *w, struct watched_host *h, const struct step *s)
{
	const struct cluster_settings *settings = &s->store->settings;
	const struct store_mark *mark = mark_of(s->store, h);
	if (make_explicit(w, h) != 0)
		return ERR_NO_MEMORY;
	enum host_silence silence = silence_of(h, mark, s);
	if (mark != NULL && silence == mark->info.silence && mark->info.family == 0 &&
	    mark_is_dormant(&mark->info) == h->is_dormant) {
		settle(w, h, silence, s);
		return 0;
	}
	bool is_worse = mark == NULL || silence > mark->info.silence || mark->info.family != 0;
	if (is_worse && are_too_many(w, settings, host_watch_n_away(w)))
		return begin_fail_static(w, settings, s->events);
	if (mark == NULL && (may_wait_to_connect(w, h, s->now) || may_others_be_gone(w, h, settings, s->now))) {
		defer_mark(w, h, s->now);
		return 0;
	}
	return append_mark(w, h, silence, s);
}

// ---- connected hosts that no mux reaches ----

static int append_delete(const struct watched_host *h, const struct step *s)
{
	struct change c = { .key = object_key_of_name(OBJECT_HOST_GONE, h->name), .is_delete = true };
	return change_list_append(s->changes, &c);
}

// No mux reaches it. *look becomes the time of its mark if that is earlier.
static int look_at_unreached(struct host_watch *w, struct watched_host *h, const struct step *s, struct mono_time *look)
{
	const struct cluster_settings *settings = &s->store->settings;
	const struct store_mark *mark = mark_of(s->store, h);
	bool is_dead = settings->host_dead_s > 0 && !mono_is_before(s->now, dead_time(h, s->store));
	struct mono_time due = mono_add_us(h->reached, settings->host_gone_ms * 1000ULL);
	if (mono_is_before(s->now, due)) {
		*look = mono_is_before(due, *look) ? due : *look;
		return 0;
	}
	if ((mark != NULL && mark->info.family == family_of(h) &&
	     mark->info.silence >= (is_dead ? HOST_DEAD : HOST_SILENT)) ||
	    are_too_many(w, settings, host_watch_n_away(w) + w->n_unreached))
		return 0;
	set_marked(w, h, true);
	return append_put(h, is_dead ? HOST_DEAD : HOST_SILENT, s);
}

// Looks at all of them, once a second while there are any. Their paths are explicit.
static int step_connected(struct host_watch *w, const struct step *s)
{
	int code = 0;
	struct mono_time look = mono_add_us(s->now, AGAIN_US);
	if (!has_to_look(w, &s->store->settings) || mono_is_before(s->now, w->look))
		return 0;
	struct watched_host *h = w->first_explicit;
	for (; code == 0 && h != NULL && s->changes->n < s->most; h = h->next_explicit) {
		if (h->unreached != 0)
			code = look_at_unreached(w, h, s, &look);
		else if (h->is_marked && mark_of(s->store, h) != NULL)
			code = append_delete(h, s);
		else
			set_marked(w, h, false);
	}
	if (s->changes->n < s->most)
		w->look = look;
	return code;
}

// Goes through those of one state that are due, until there are enough changes or it fails static.
static int step_state(struct host_watch *w, enum host_watch_state state, const struct step *s)
{
	struct watched_host *h;
	int code = 0;
	while (code == 0 && !w->is_fail_static && s->changes->n < s->most &&
	       (h = first_due(w, state, &s->store->settings, s->now)) != NULL)
		code = look_at(w, h, s);
	return code;
}

int host_watch_step(struct host_watch *w, const struct store *store, struct mono_time now, uint32_t max,
                    struct change_list *changes, struct event_list *events)
{
	const struct step s = { store, now, changes->n + max, changes, events };
	const struct cluster_settings *settings = &store->settings;
	int code = 0;
	w->has_silent = false;
	w->ping_ms = ping_pace_ms(store);
	bool is_cut_off = settings->host_gone_ms > 0 && are_too_many(w, settings, host_watch_n_away(w));
	if (w->is_fail_static && !is_cut_off)
		code = end_fail_static(w, settings, now, events);
	for (int i = HOST_EXPECTED; code == 0 && i <= HOST_MARKED; i++)
		code = step_state(w, (enum host_watch_state)i, &s);
	return code == 0 && !w->is_fail_static ? step_connected(w, &s) : code;
}

bool host_watch_next_time(const struct host_watch *w, const struct cluster_settings *settings,
                          struct mono_time *ret_when)
{
	bool has_any = false;
	for (int state = HOST_EXPECTED; state <= HOST_MARKED && !w->is_fail_static; state++) {
		const struct watched_host *h = w->by_state[state].first;
		uint64_t us;
		if (h == NULL || !stay_us(w, (enum host_watch_state)state, settings, &us))
			continue;
		struct mono_time when = mono_add_us(h->since, us);
		if (!has_any || mono_is_before(when, *ret_when))
			*ret_when = when;
		has_any = true;
	}
	if (has_to_look(w, settings) && (!has_any || mono_is_before(w->look, *ret_when))) {
		*ret_when = w->look;
		has_any = true;
	}
	return has_any;
}
