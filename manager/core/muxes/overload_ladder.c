#include "manager/core/muxes/overload_ladder.h"

#include <string.h>

#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/stored_causes.h"
#include "common/model/schema.h"

#define SUMS_MAX 64 // VIPs that are compared: muxes name those that are farthest above their shares first

void overload_ladder_init(struct overload_ladder *l)
{
	memset(l, 0, sizeof *l);
}

// ---- reports ----

static struct ladder_mux *find_mux(struct overload_ladder *l, const char *name)
{
	for (uint32_t i = 0; i < l->n_muxes; i++)
		if (strcmp(l->muxes[i].name, name) == 0)
			return &l->muxes[i];
	return NULL;
}

static struct ladder_mux *add_mux(struct overload_ladder *l, const char *name)
{
	if (l->n_muxes == LIMIT_MUXES)
		return NULL;
	struct ladder_mux *m = &l->muxes[l->n_muxes++];
	memset(m, 0, sizeof *m);
	(void)text_copy(m->name, sizeof m->name, name);
	return m;
}

void overload_ladder_on_report(struct overload_ladder *l, const char *mux, const struct overload_report *report,
                               struct mono_time now)
{
	struct ladder_mux *m = find_mux(l, mux);
	if (!report->is_overloaded) {
		if (m != NULL)
			*m = l->muxes[--l->n_muxes];
		return;
	}
	if (m == NULL)
		m = add_mux(l, mux);
	if (m == NULL)
		return;
	m->heard = now;
	m->n_talkers = report->n_talkers < OVERLOAD_TALKERS_MAX ? report->n_talkers : OVERLOAD_TALKERS_MAX;
	for (uint32_t i = 0; i < m->n_talkers; i++) {
		const struct vip_load *t = &report->talkers[i];
		m->talkers[i] = (struct ladder_talker){
			.vip = t->vip, .offered_pps = t->offered_pps, .share_pps = t->share_pps, .over_share_pps = t->over_share_pps
		};
	}
}

// ---- the topmost talker ----

struct clocks {
	struct mono_time mono;
	uint64_t wall_ms;
};

struct sums {
	uint32_t n;
	struct ladder_talker items[SUMS_MAX];
};

static void add_talker(struct sums *sums, const struct ladder_talker *t)
{
	uint32_t i = 0;
	while (i < sums->n && !ip_addr_equal(&sums->items[i].vip, &t->vip))
		i++;
	if (i == SUMS_MAX)
		return;
	if (i == sums->n)
		sums->items[sums->n++] = (struct ladder_talker){ .vip = t->vip };
	sums->items[i].offered_pps += t->offered_pps;
	sums->items[i].share_pps += t->share_pps;
	sums->items[i].over_share_pps += t->over_share_pps;
}

static void forget_silent(struct overload_ladder *l, struct mono_time now)
{
	for (uint32_t i = l->n_muxes; i-- > 0;)
		if (mono_elapsed_us(l->muxes[i].heard, now) > LADDER_FRESH_MS * 1000ull)
			l->muxes[i] = l->muxes[--l->n_muxes];
}

// Of all overloaded muxes together.
static void sum_up(const struct overload_ladder *l, struct sums *sums)
{
	sums->n = 0;
	for (uint32_t rank = 0; rank < OVERLOAD_TALKERS_MAX; rank++)
		for (uint32_t i = 0; i < l->n_muxes; i++)
			if (rank < l->muxes[i].n_talkers)
				add_talker(sums, &l->muxes[i].talkers[rank]);
}

static bool asks_for_much_more(const struct ladder_talker *t)
{
	return t->over_share_pps > 0 && t->offered_pps >= LADDER_EXCESS * t->share_pps;
}

static const struct ladder_talker *find_talker(const struct sums *sums, const struct ip_addr *vip)
{
	for (uint32_t i = 0; i < sums->n; i++)
		if (ip_addr_equal(&sums->items[i].vip, vip))
			return &sums->items[i];
	return NULL;
}

static bool is_suspect(const struct overload_ladder *l, const struct ip_addr *vip)
{
	for (uint32_t i = 0; i < l->n_suspects; i++)
		if (ip_addr_equal(&l->suspects[i].vip, vip))
			return true;
	return false;
}

static void update_suspects(struct overload_ladder *l, const struct sums *sums, struct mono_time now)
{
	for (uint32_t i = l->n_suspects; i-- > 0;) {
		const struct ladder_talker *t = find_talker(sums, &l->suspects[i].vip);
		if (t == NULL || !asks_for_much_more(t))
			l->suspects[i] = l->suspects[--l->n_suspects];
	}
	for (uint32_t i = 0; i < sums->n && l->n_suspects < LADDER_SUSPECTS_MAX; i++)
		if (asks_for_much_more(&sums->items[i]) && !is_suspect(l, &sums->items[i].vip))
			l->suspects[l->n_suspects++] = (struct ladder_suspect){ .vip = sums->items[i].vip, .since = now };
}

// Of those that have gone on for long enough and of whom nothing was told, the one that is farthest above its share. NULL: there is none.
static struct ladder_suspect *find_topmost(struct overload_ladder *l, const struct sums *sums, struct mono_time now,
                                           const struct ladder_talker **ret_talker)
{
	struct ladder_suspect *topmost = NULL;
	for (uint32_t i = 0; i < l->n_suspects; i++) {
		struct ladder_suspect *s = &l->suspects[i];
		const struct ladder_talker *t = find_talker(sums, &s->vip);
		if (s->is_told || mono_elapsed_us(s->since, now) < LADDER_PATIENCE_MS * 1000ull)
			continue;
		if (topmost != NULL && t->over_share_pps <= (*ret_talker)->over_share_pps)
			continue;
		topmost = s;
		*ret_talker = t;
	}
	return topmost;
}

// ---- away and back ----

static void forget_return(struct overload_ladder *l, uint32_t i)
{
	memmove(l->returns + i, l->returns + i + 1, (--l->n_returns - i) * sizeof *l->returns);
}

static uint32_t find_return(const struct overload_ladder *l, const struct ip_addr *vip)
{
	uint32_t i = 0;
	while (i < l->n_returns && !ip_addr_equal(&l->returns[i].vip, vip))
		i++;
	return i;
}

static void remember_return(struct overload_ladder *l, const struct ladder_return *r)
{
	uint32_t i = find_return(l, &r->vip);
	if (i == LADDER_RETURNS_MAX)
		i = 0;
	if (i < l->n_returns)
		forget_return(l, i);
	l->returns[l->n_returns++] = *r;
}

// For how long the VIP is away this time.
static uint32_t choose_away_s(const struct overload_ladder *l, const struct ip_addr *vip, uint32_t first_s,
                              uint64_t now_ms)
{
	for (uint32_t i = 0; i < l->n_returns; i++) {
		const struct ladder_return *r = &l->returns[i];
		if (!ip_addr_equal(&r->vip, vip) || now_ms > r->back_ms + r->away_s * 1000ull + LADDER_PATIENCE_MS)
			continue;
		uint32_t twice_s = r->away_s > LADDER_AWAY_MAX_S / 2 ? LADDER_AWAY_MAX_S : 2 * r->away_s;
		return twice_s > first_s ? twice_s : first_s;
	}
	return first_s;
}

static int append_returns(struct overload_ladder *l, const struct paged_array *marks, uint64_t now_ms,
                          struct change_list *changes)
{
	for (uint32_t i = 0; i < marks->n; i++) {
		const struct store_mark *m = store_mark_at(marks, i);
		if (m->info.until_ms == 0 || now_ms < m->info.until_ms)
			continue;
		if (change_list_append(changes, &(struct change){ .key = m->key, .is_delete = true }) != 0)
			return ERR_NO_MEMORY;
		remember_return(
			l, &(struct ladder_return){ .vip = m->key.addr,
		                                .away_s = (uint32_t)((m->info.until_ms - m->info.since_ms + 500) / 1000),
		                                .back_ms = now_ms });
	}
	return 0;
}

// ---- what the leaders before have done ----

// Until when the VIP is away, as the event of its mark says. False: the mark is an operator's, or the event is of something else.
static bool read_away(const struct cluster_event *e, uint32_t *ret_away_s)
{
	uint64_t away_s;
	if (!event_is(e, EVENT_VIP_BLACKHOLED) && !event_is(e, EVENT_VIP_DIVERTED))
		return false;
	if (!cause_read_back_in(e->cause, LADDER_AWAY_MAX_S, &away_s))
		return false;
	*ret_away_s = (uint32_t)away_s;
	return true;
}

void overload_ladder_recall(struct overload_ladder *l, const struct event_ring *events)
{
	uint64_t seq = 0;
	for (const struct cluster_event *e; (e = event_ring_after(events, seq)) != NULL; seq = e->seq) {
		const struct event_object o = event_object_of(e);
		if (o.kind != EVENT_OBJECT_ADDRESS)
			continue;
		struct ladder_return r = { .vip = o.addr };
		if (read_away(e, &r.away_s)) {
			r.back_ms = e->time_ms + r.away_s * 1000ull;
			remember_return(l, &r);
		} else if (event_is(e, EVENT_VIP_RESTORED)) {
			uint32_t i = find_return(l, &r.vip);
			if (i < l->n_returns && e->time_ms < l->returns[i].back_ms) // an operator has seen to it
				forget_return(l, i);
		}
	}
}

// ---- steps ----

// The leader's mark of the VIP; NULL: there is none.
static const struct store_mark *find_own_mark(const struct store *store, const struct ip_addr *vip)
{
	struct object_key key = { .kind = OBJECT_VIP_BLACKHOLE, .addr = *vip, .name = VIP_MARK_OF_LEADER };
	const struct store_mark *mark = store_lookup_mark(store, &key);
	key.kind = OBJECT_VIP_DIVERT;
	return mark != NULL ? mark : store_lookup_mark(store, &key);
}

// The only mux that says that the VIP floods it, or at which the VIP is away for that; "": there are several, or no others.
// NULL: no single mux says so.
static const char *find_only_witness(const struct overload_ladder *l, const struct store *store,
                                     const struct ip_addr *vip)
{
	const struct store_mark *mark = find_own_mark(store, vip);
	const char *witness = mark != NULL ? mark->info.mux : NULL;
	if (store->muxes.n <= 1)
		return "";
	for (const struct ladder_mux *m = l->muxes; m < l->muxes + l->n_muxes; m++)
		for (const struct ladder_talker *t = m->talkers; t < m->talkers + m->n_talkers; t++) {
			if (!ip_addr_equal(&t->vip, vip) || !asks_for_much_more(t))
				continue;
			if (witness != NULL && strcmp(witness, m->name) != 0)
				return "";
			witness = m->name;
		}
	return witness;
}

static int append_mark(struct overload_ladder *l, const struct store *store, const struct vip_config *vip,
                       const struct ladder_talker *t, const char *only_mux, uint64_t now_ms,
                       struct change_list *changes)
{
	const struct store_mark *old = find_own_mark(store, &vip->vip);
	char where[32];
	(void)text_format(where, sizeof where, "%u muxes", l->n_muxes);
	if (only_mux[0] != '\0')
		(void)text_format(where, sizeof where, "only at %.20s", only_mux);
	if (old != NULL && change_list_append(changes, &(struct change){ .key = old->key, .is_delete = true }) != 0)
		return ERR_NO_MEMORY;
	enum object_kind kind = vip->on_overload == OVERLOAD_DIVERT ? OBJECT_VIP_DIVERT : OBJECT_VIP_BLACKHOLE;
	struct change put = { .key = object_key_of_addr(kind, &vip->vip) };
	uint32_t away_s = choose_away_s(l, &vip->vip, store->settings.overload_restore_s, now_ms);
	(void)text_copy(put.key.name, sizeof put.key.name, VIP_MARK_OF_LEADER);
	put.mark.until_ms = now_ms + away_s * 1000ull;
	(void)text_format(put.mark.cause, sizeof put.mark.cause, "%llu packets/s, share %llu, %s" VIP_BACK_IN "%u s",
	                  (unsigned long long)t->offered_pps, (unsigned long long)t->share_pps, where, away_s);
	(void)text_copy(put.mark.mux, sizeof put.mark.mux, only_mux);
	return change_list_append(changes, &put);
}

static int tell(const struct overload_ladder *l, struct ladder_suspect *s, const struct ladder_talker *t,
                enum event_type type, const char *why, struct event_list *events)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct cluster_event e = event_make(
		type, ip_addr_format(&t->vip, text), "%llu packets/s arrive at %u overloaded muxes, its share is %llu: %s",
		(unsigned long long)t->offered_pps, l->n_muxes, (unsigned long long)t->share_pps, why);
	s->is_told = true;
	return event_list_append(events, &e);
}

// At this mux; "": at all.
static bool is_away(const struct store *store, const struct ip_addr *vip, const char *mux)
{
	const struct store_mark *marks[] = { store_lookup_vip_mark(store, OBJECT_VIP_BLACKHOLE, vip),
		                                 store_lookup_vip_mark(store, OBJECT_VIP_DIVERT, vip) };
	for (int i = 0; i < 2; i++)
		if (marks[i] != NULL && (marks[i]->info.mux[0] == '\0' || strcmp(marks[i]->info.mux, mux) == 0))
			return true;
	return false;
}

static int act(struct overload_ladder *l, const struct store *store, const struct clocks *now,
               struct change_list *changes, struct event_list *events)
{
	struct sums sums;
	const struct ladder_talker *t = NULL;
	sum_up(l, &sums);
	update_suspects(l, &sums, now->mono);
	struct ladder_suspect *s = find_topmost(l, &sums, now->mono, &t);
	const struct vip_config *vip = s == NULL ? NULL : store_lookup_vip(store, &s->vip);
	const char *only_mux = vip != NULL ? find_only_witness(l, store, &s->vip) : NULL;
	if (only_mux == NULL)
		return 0;
	if (is_away(store, &s->vip, only_mux))
		return tell(l, s, t, EVENT_VIP_STILL_COMES, "routers send it to muxes although it is diverted or withdrawn",
		            events);
	if (vip->on_overload == OVERLOAD_POLICE)
		return tell(l, s, t, EVENT_VIP_POLICED, "muxes drop the excess", events);
	if (mono_is_before(now->mono, l->next) && find_own_mark(store, &s->vip) == NULL)
		return 0;
	int code = append_mark(l, store, vip, t, only_mux, now->wall_ms, changes);
	if (code == 0) {
		l->next = mono_add_us(now->mono, LADDER_INTERVAL_MS * 1000ull);
		l->n_suspects = 0; // what is reported from now on is of what is left
	}
	return code;
}

int overload_ladder_step(struct overload_ladder *l, const struct store *store, struct mono_time now, uint64_t now_ms,
                         struct change_list *changes, struct event_list *events)
{
	int code = append_returns(l, &store->blackholed_vips, now_ms, changes);
	if (code == 0)
		code = append_returns(l, &store->diverted_vips, now_ms, changes);
	forget_silent(l, now);
	return code != 0 ? code : act(l, store, &(struct clocks){ .mono = now, .wall_ms = now_ms }, changes, events);
}
