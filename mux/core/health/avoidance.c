#include "mux/core/health/avoidance.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/history.h"
#include "common/model/vip.h"

struct avoided_host {
	char name[NAME_BYTES];
	uint8_t reach[PATH_FAMILIES][REACH_KINDS];
	uint64_t lost_us[PATH_FAMILIES][REACH_KINDS]; // when it was last found lost
	uint64_t awaited_us[PATH_FAMILIES]; // when it was last found not to have answered yet
};

void avoidance_init(struct avoidance *a)
{
	*a = (struct avoidance){ .avoided = { .dips = KEYED_ARRAY(struct avoided_dip, dip),
		                                  .reports = KEYED_ARRAY(struct backend_report, key),
		                                  .holder_vips = KEYED_ARRAY(struct holder_vip, vip),
		                                  .written_off = KEYED_ARRAY(struct written_off_dip, dip) },
		                     .hosts = KEYED_ARRAY(struct avoided_host, name),
		                     .due_vips = KEYED_ARRAY(struct ip_addr, bytes),
		                     .reports_expire_us = UINT64_MAX };
}

void avoidance_fini(struct avoidance *a)
{
	keyed_array_fini(&a->avoided.dips);
	keyed_array_fini(&a->avoided.reports);
	keyed_array_fini(&a->hosts);
	keyed_array_fini(&a->avoided.holder_vips);
	keyed_array_fini(&a->avoided.written_off);
	keyed_array_fini(&a->due_vips);
}

// ---- reports ----

static bool is_backend(const struct store *store, const struct backend_key *key)
{
	const struct vip_config *vip = store_lookup_vip(store, &key->vip);
	const struct endpoint *e =
		vip != nullptr ? vip_config_lookup_endpoint(vip, (uint8_t)key->protocol, key->port) : nullptr;
	if (e == nullptr)
		return false;
	const struct vip_history *history = store_lookup_history(store, &key->vip);
	return endpoint_lookup_dip(e, &key->dip) != nullptr ||
	       (history != nullptr && vip_history_has_dip(history, &key->dip));
}

// If memory is short, the report is lost, and the host repeats it.
void avoidance_on_report(struct avoidance *a, const struct store *store, const struct path_note *report,
                         struct mono_time now)
{
	static const enum backend_fact facts[] = {
		[PIN_STAND_IN] = BACKEND_STANDS_IN, [PIN_FAILING] = BACKEND_FAILS, [PIN_SERVING] = BACKEND_SERVES
	};
	const enum backend_fact fact = facts[report->backend.kind];
	struct backend_key key = { .port = report->backend.port, .protocol = report->backend.protocol };
	memcpy(key.vip.bytes, report->addr.bytes, sizeof key.vip.bytes);
	memcpy(key.dip.bytes, report->next.bytes, sizeof key.dip.bytes);
	struct backend_report *r = keyed_array_lookup(&a->avoided.reports, &key);
	if (r == nullptr || r->until_us[fact] == 0) {
		if (!is_backend(store, &key) || keyed_array_put(&a->due_vips, &key.vip) == nullptr)
			return;
		r = keyed_array_put(&a->avoided.reports, &key);
	}
	if (r == nullptr)
		return;
	if (fact != BACKEND_STANDS_IN)
		r->until_us[BACKEND_FAILS] = r->until_us[BACKEND_SERVES] = 0;
	r->until_us[fact] = now.us + (fact == BACKEND_STANDS_IN ? AVOIDANCE_STANDS_IN_US : AVOIDANCE_HEALTH_US);
	if (r->until_us[fact] < a->reports_expire_us)
		a->reports_expire_us = r->until_us[fact];
}

// Returns true if the DIP's filters forward, while its agent is away or has only just returned.
static bool lacks_only_agent(const struct avoidance *a, const struct ip_addr *dip)
{
	const struct avoided_dip *avoided = keyed_array_lookup(&a->avoided.dips, dip);
	return avoided != nullptr && avoided->reach[REACH_FOR_SESSIONS] == REACH_WHOLE;
}

// An absent agent cannot repeat its reports, so the last ones hold.
static void expire_reports(struct avoidance *a, struct mono_time now)
{
	a->reports_expire_us = UINT64_MAX;
	for (uint32_t i = a->avoided.reports.n; i-- > 0;) {
		struct backend_report *r = keyed_array_at(&a->avoided.reports, i);
		const struct backend_key key = r->key;
		for (uint64_t *until = r->until_us; until < r->until_us + BACKEND_FACTS; until++) {
			if (*until != 0 && *until <= now.us && lacks_only_agent(a, &key.dip))
				*until = now.us + AVOIDANCE_HEALTH_US;
			if (*until != 0 && *until <= now.us && keyed_array_put(&a->due_vips, &key.vip) != nullptr)
				*until = 0;
			if (*until != 0 && *until < a->reports_expire_us)
				a->reports_expire_us = *until;
		}
		if ((r->until_us[BACKEND_FAILS] | r->until_us[BACKEND_SERVES] | r->until_us[BACKEND_STANDS_IN]) == 0)
			keyed_array_remove(&a->avoided.reports, &key);
	}
	if (a->avoided.reports.n == 0)
		keyed_array_fini(&a->avoided.reports);
}

uint32_t avoidance_count_reports(const struct avoidance *a, enum backend_fact fact)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < a->avoided.reports.n; i++)
		n += ((const struct backend_report *)keyed_array_at(&a->avoided.reports, i))->until_us[fact] != 0;
	return n;
}

// ---- hosts ----

// Notes that a path to the host is lost. A host that is already lost stays lost, even if a leader comes or goes, which
// changes the waits. The loss concerns the first `n_kinds` kinds of reach.
static void note_loss(struct avoidance *a, const char *name, uint32_t family, uint64_t for_us,
                      const uint64_t waits_us[REACH_KINDS], uint32_t n_kinds, struct mono_time now)
{
	struct avoided_host *h = keyed_array_lookup(&a->hosts, name);
	if (h == nullptr && for_us >= waits_us[REACH_FOR_TCP] && a->hosts.n < AVOIDANCE_HOSTS_MAX)
		h = keyed_array_put(&a->hosts, name);
	for (uint32_t kind = 0; h != nullptr && kind < n_kinds; kind++)
		if (for_us >= waits_us[kind] || h->reach[family][kind] != REACH_WHOLE)
			h->lost_us[family][kind] = now.us;
}

static void note_losses(struct avoidance *a, struct path_probes *paths, uint64_t gone_us, struct mono_time now)
{
	const uint64_t waits_us[] = { [REACH_FOR_TCP] = gone_us / 3,
		                          [REACH_FOR_OTHERS] = gone_us + (a->avoided.has_leader ? AVOIDANCE_RESTART_US : 0),
		                          [REACH_FOR_RESETS] = AVOIDANCE_GIVE_UP_US,
		                          [REACH_FOR_SESSIONS] = gone_us / 3 };
	paths->has_lost = false;
	for (uint32_t i = 0; i < paths->hosts.n; i++) {
		const struct probed_host *h = keyed_array_at(&paths->hosts, i);
		for (uint32_t family = 0; family < PATH_FAMILIES; family++) {
			const struct path *x = &h->paths[family];
			if (x->away_since_us != 0)
				note_loss(a, h->name, family, now.us - x->away_since_us, waits_us, REACH_FOR_TCP + 1, now);
			if (x->n_missed >= PATH_PROBES_MISSED)
				note_loss(a, h->name, family, now.us - x->missed_since_us, waits_us, REACH_KINDS, now);
			paths->has_lost |= x->away_since_us != 0 || x->n_missed >= PATH_PROBES_MISSED;
		}
	}
}

// Notes the muxes' hosts that have never answered. A mux can take its VIPs over before the usual wait has ended, and
// its own server's agent may not even have started.
static void note_awaited(struct avoidance *a, const struct store *store, const struct path_probes *paths,
                         struct mono_time now)
{
	for (uint32_t i = 0; i < paths->hosts.n * PATH_FAMILIES; i++) {
		const struct probed_host *probed = keyed_array_at(&paths->hosts, i / PATH_FAMILIES);
		const struct path *x = &probed->paths[i % PATH_FAMILIES];
		const bool is_late = x->n_missed > 0 || (x->awaits && x->sent_us < now.us);
		if (x->answered_us != 0 || !is_late || store_lookup_mux(store, probed->name) == nullptr)
			continue;
		struct avoided_host *h = keyed_array_put(&a->hosts, probed->name);
		if (h != nullptr)
			h->awaited_us[i % PATH_FAMILIES] = now.us;
	}
}

static enum reach reach_at(uint64_t lost_us, struct mono_time now)
{
	if (lost_us == now.us)
		return REACH_LOST;
	return lost_us != 0 && now.us - lost_us < AVOIDANCE_RETURN_US ? REACH_RETURNING : REACH_WHOLE;
}

static void update_hosts(struct avoidance *a, struct mono_time now)
{
	for (uint32_t i = a->hosts.n; i-- > 0;) {
		struct avoided_host *h = keyed_array_at(&a->hosts, i);
		bool is_whole = true;
		for (uint32_t k = 0; k < PATH_FAMILIES * REACH_KINDS; k++) {
			uint8_t *reach = &h->reach[k / REACH_KINDS][k % REACH_KINDS];
			const bool is_of_tcp = k % REACH_KINDS == REACH_FOR_TCP || k % REACH_KINDS == REACH_FOR_SESSIONS;
			const bool is_awaited = is_of_tcp && h->awaited_us[k / REACH_KINDS] == now.us;
			const enum reach next =
				is_awaited ? REACH_LOST : reach_at(h->lost_us[k / REACH_KINDS][k % REACH_KINDS], now);
			a->is_stale |= *reach != next;
			*reach = (uint8_t)next;
			is_whole &= next == REACH_WHOLE;
		}
		const struct avoided_host copy = *h;
		if (is_whole)
			keyed_array_remove(&a->hosts, copy.name);
	}
}

static void expire_holder_vips(struct avoidance *a, struct mono_time now)
{
	for (uint32_t i = a->avoided.holder_vips.n; i-- > 0;) {
		struct holder_vip *held = keyed_array_at(&a->avoided.holder_vips, i);
		const struct ip_addr vip = held->vip;
		if (!held->is_spread)
			continue;
		if (held->until_us == 0)
			held->until_us = now.us + AVOIDANCE_STANDS_IN_US;
		if (held->until_us <= now.us && keyed_array_put(&a->due_vips, &vip) != nullptr)
			keyed_array_remove(&a->avoided.holder_vips, &vip);
	}
}

// Keeps each DIP for as long as it is written off, and then until the probes have had time to find its host again.
static void expire_written_off(struct avoidance *a, const struct store *store, struct mono_time now)
{
	for (uint32_t i = a->avoided.written_off.n; i-- > 0;) {
		struct written_off_dip *w = keyed_array_at(&a->avoided.written_off, i);
		const struct ip_addr dip = w->dip;
		const struct endpoint_view v = { .vip = store_lookup_history(store, &w->vip) };
		if (w->until_us == 0 ||
		    (backend_is_written_off(&v, &dip) && keyed_array_lookup(&a->avoided.dips, &dip) != nullptr))
			w->until_us = now.us + AVOIDANCE_RETURN_US;
		if (w->until_us > now.us)
			continue;
		keyed_array_remove(&a->avoided.written_off, &dip);
		a->is_stale = true;
	}
}

static void follow_site(struct avoidance *a, bool has_leader, bool asks_reports, struct mono_time now)
{
	if (has_leader != a->avoided.has_leader || a->leader_changed_us == 0)
		a->leader_changed_us = now.us;
	if (has_leader != a->avoided.has_leader || asks_reports != a->avoided.asks_reports)
		a->is_stale |= a->hosts.n + a->avoided.reports.n + a->avoided.holder_vips.n > 0;
	a->avoided.has_leader = has_leader;
	a->avoided.asks_reports = asks_reports;
}

// The mux counts from the loss of the leader, since its own clock may differ from the managers'.
const struct object_key *avoidance_find_expired_mark(const struct avoidance *a, const struct store *store,
                                                     struct mono_time now)
{
	const struct paged_array *kinds[] = { &store->blackholed_vips, &store->diverted_vips };
	const uint64_t alone_ms = (now.us - a->leader_changed_us) / 1000;
	for (size_t k = 0; !a->avoided.has_leader && k < countof(kinds); k++) {
		for (uint32_t i = 0; i < kinds[k]->n; i++) {
			const struct store_mark *mark = store_mark_at(kinds[k], i);
			if (mark->info.until_ms != 0 && mark->info.since_ms + alone_ms >= mark->info.until_ms)
				return &mark->key;
		}
	}
	return nullptr;
}

bool avoidance_step(struct avoidance *a, const struct store *store, struct path_probes *paths, bool has_leader,
                    struct mono_time now)
{
	follow_site(a, has_leader, path_probes_are_few(paths), now);
	if (paths->has_lost && store->settings.host_gone_ms > 0)
		note_losses(a, paths, store->settings.host_gone_ms * 1000ULL, now);
	if (paths->hosts.n <= PATH_PROBES_FEW_HOSTS && store->settings.host_gone_ms > 0)
		note_awaited(a, store, paths, now);
	update_hosts(a, now);
	expire_holder_vips(a, now);
	expire_written_off(a, store, now);
	if (now.us >= a->reports_expire_us)
		expire_reports(a, now);
	return a->is_stale || a->due_vips.n > 0;
}

// ---- their DIPs ----

// Returns how the DIP's host is reached over the family of the DIP's tunnel. Returns NULL if the host is not avoided,
// or if the DIP is not attached.
static const uint8_t *reach_of(const struct avoidance *a, const struct dip_info *dip)
{
	char name[NAME_BYTES] = "";
	if (dip == nullptr)
		return nullptr;
	text_copy(name, sizeof name, dip->host);
	const struct avoided_host *h = keyed_array_lookup(&a->hosts, name);
	const struct ip_addr *way = ip_addr_is_unspecified(&dip->via) ? &dip->dip : &dip->via;
	const uint8_t *reach = h != nullptr ? h->reach[ip_addr_is_v4(way) ? PATH_IP4 : PATH_IP6] : nullptr;
	return reach != nullptr && reach[REACH_FOR_TCP] != REACH_WHOLE ? reach : nullptr;
}

// If memory is short, a VIP's table follows a move of its DIP only with the next change of the VIP.
static void follow_holder_vips(struct avoidance *a, const struct store *store, const struct tables_change *change)
{
	for (uint32_t i = 0; i < (change->is_all ? store->vips.n : change->n_vips); i++) {
		const struct vip_config *vip = change->is_all ? store_vip(store, i) : store_lookup_vip(store, &change->vips[i]);
		if (vip != nullptr && vip->stays_at_holder)
			(void)keyed_array_put(&a->avoided.holder_vips, &vip->vip);
	}
	for (uint32_t i = 0; i < a->avoided.holder_vips.n; i++) {
		struct holder_vip *held = keyed_array_at(&a->avoided.holder_vips, i);
		const struct vip_config *vip = store_lookup_vip(store, &held->vip);
		held->is_spread = vip == nullptr || !vip->stays_at_holder;
		if (!held->is_spread)
			held->until_us = 0;
		if (change->has_hosts || change->dips.n > 0)
			(void)keyed_array_put(&a->due_vips, &held->vip);
	}
}

void avoidance_set_active(struct avoidance *a, struct holder_vip *held, bool is_active)
{
	if (held->is_active != is_active && keyed_array_put(&a->due_vips, &held->vip) != nullptr)
		held->is_active = is_active;
}

void avoidance_set_cut_off(struct avoidance *a, bool is_cut_off)
{
	a->is_stale |= a->avoided.is_cut_off != is_cut_off && a->hosts.n > 0;
	a->avoided.is_cut_off = is_cut_off;
}

// Notes the avoided DIPs that a VIP's history writes off. If memory is short, their return waits for the probes.
static void note_written_off(struct avoidance *a, const struct store *store, const struct ip_addr *vip)
{
	const struct vip_history *h = store_lookup_history(store, vip);
	for (uint32_t i = 0; h != nullptr && i < h->n_silent + h->n_gone; i++) {
		const struct ip_addr *dip = i < h->n_silent ? &h->silent[i] : &h->gone[i - h->n_silent];
		if (keyed_array_lookup(&a->avoided.dips, dip) == nullptr)
			continue;
		struct written_off_dip *w = keyed_array_put(&a->avoided.written_off, dip);
		if (w != nullptr)
			w->vip = *vip;
	}
}

void avoidance_on_change(struct avoidance *a, const struct store *store, const struct tables_change *change)
{
	const struct table_dip *dips = change->dips.items;
	follow_holder_vips(a, store, change);
	for (uint32_t i = 0; !change->is_all && a->hosts.n > 0 && i < change->n_vips; i++)
		note_written_off(a, store, &change->vips[i]);
	a->is_stale |= a->hosts.n > 0 && change->is_all;
	for (uint32_t i = 0; a->hosts.n > 0 && i < change->dips.n; i++)
		a->is_stale |= keyed_array_lookup(&a->avoided.dips, &dips[i].dip) != nullptr ||
		               reach_of(a, store_lookup_dip(store, &dips[i].dip)) != nullptr;
}

static int list_dips(const struct avoidance *a, const struct store *store, struct keyed_array *dips)
{
	for (uint32_t i = 0; a->hosts.n > 0 && i < store->dips.n; i++) {
		const uint8_t *reach = reach_of(a, store_dip(store, i));
		if (reach == nullptr)
			continue;
		struct avoided_dip *dip = keyed_array_put(dips, &store_dip(store, i)->dip);
		if (dip == nullptr)
			return ERR_NO_MEMORY;
		memcpy(dip->reach, reach, sizeof dip->reach);
	}
	return 0;
}

static bool has_any_of(const struct store *store, const struct vip_config *vip, const struct keyed_array *dips)
{
	const struct vip_history *history = store_lookup_history(store, &vip->vip);
	struct history_walk w = {};
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t k = 0; k < vip->endpoints[i].n_dips; k++)
			if (keyed_array_lookup(dips, &vip->endpoints[i].dips[k].dip) != nullptr)
				return true;
	for (const struct ip_addr *dip; history != nullptr && (dip = vip_history_next_dip(history, &w)) != nullptr;)
		if (keyed_array_lookup(dips, dip) != nullptr)
			return true;
	return false;
}

static int add_users(const struct store *store, const struct keyed_array *dips, struct tables_change *change)
{
	for (uint32_t i = 0; dips->n > 0 && i < store->vips.n; i++)
		if (has_any_of(store, store_vip(store, i), dips))
			TRY(tables_change_note_vip(change, &store_vip(store, i)->vip));
	return 0;
}

// Lists the avoided DIPs again, and notes the VIPs that may be affected. It may name more VIPs than necessary, since
// tables that come out the same are not built again.
static int renew_dips(struct avoidance *a, const struct store *store, struct tables_change *change)
{
	const struct backend_report *reports = a->avoided.reports.items;
	const int code = add_users(store, &a->avoided.dips, change);
	keyed_array_fini(&a->avoided.dips);
	if (code != 0)
		return code;
	TRY(list_dips(a, store, &a->avoided.dips));
	for (uint32_t i = 0; a->avoided.dips.n > 0 && i < store->vips.n; i++)
		note_written_off(a, store, &store_vip(store, i)->vip);
	TRY(add_users(store, &a->avoided.dips, change));
	for (uint32_t i = 0; i < a->avoided.reports.n; i++)
		TRY(tables_change_note_vip(change, &reports[i].key.vip));
	for (uint32_t i = 0; i < a->avoided.holder_vips.n; i++)
		TRY(tables_change_note_vip(change, keyed_array_at(&a->avoided.holder_vips, i)));
	a->is_stale = false;
	return 0;
}

int avoidance_collect(struct avoidance *a, const struct store *store, struct tables_change *change)
{
	int code = a->is_stale ? renew_dips(a, store, change) : 0;
	change->announces = true; // any of them may be withdrawn now
	for (uint32_t i = 0; code == 0 && i < a->due_vips.n; i++)
		code = tables_change_note_vip(change, keyed_array_at(&a->due_vips, i));
	keyed_array_fini(&a->due_vips);
	tables_change_end(change);
	return code;
}
