#include "mux/io/health/path_prober.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/os/periodic.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "mux/core/health/role_notices.h"
#include "mux/core/path/host_probe.h"
#include "mux/io/health/prefix_troubles.h"
#include "mux/io/updater.h"

// The rest of the ring.
#define PROBES_PER_STEP (PATH_NOTES_MAX - VIP_PROBES_PER_STEP - DIP_PROBES_PER_STEP - PREFIX_PROBES_PER_STEP)
#define LOSSY_HOSTS_NAMED 8 // leaves room for the mux's other troubles
#define TOO_BIG_ROUTERS 4
#define TOO_BIG_US (2 * PATH_PROBES_IDLE_US) // for which a router's error holds

// A router's last report that a tunnel's packet is too big.
struct too_big {
	struct ip_addr router;
	uint32_t mtu; // 0: there is no report
	struct mono_time at;
};

struct path_prober {
	struct path_prober_parts parts;
	struct path_probes paths;
	uv_timer_t timer;
	bool reports; // the leader has asked
	bool is_whole; // the next report
	struct vip_probes vips;
	struct dip_probes dips;
	struct prefix_probes prefixes;
	struct mono_time prefixes_due; // the next update of their troubles
	struct too_big too_big[TOO_BIG_ROUTERS];
	struct mono_time too_big_due; // the next look at them
	struct role_notices roles;
};

static struct mono_time now_of_clock(void)
{
	return mono_from_us(uv_hrtime() / 1000);
}

// ---- reports ----

static void log_report(const struct path_list *list)
{
	uint32_t n_bad = 0;
	const struct host_path *first = nullptr;
	for (uint32_t i = 0; i < list->n; i++) {
		const struct host_path *path = &list->items[i];
		if (path->ip4 <= PATH_REACHED && path->ip6 <= PATH_REACHED)
			continue;
		first = first != nullptr ? first : path;
		n_bad++;
	}
	if (first != nullptr)
		log_warn("hosts-not-reached", "n=%u first=%s ip4=%s ip6=%s", n_bad, first->host, path_state_name(first->ip4),
		         path_state_name(first->ip6));
}

static uint32_t full_bytes(const struct path_prober *p, const struct host_path *path)
{
	if (path->ip4 <= PATH_REACHED && path->ip6 <= PATH_REACHED)
		return 0;
	return host_probe_full_bytes(p->parts.mtu, host_path_is_about_ip6(path));
}

static void send_report(struct path_prober *p, struct message *m)
{
	for (uint32_t i = 0; i < m->paths.n; i++)
		m->paths.items[i].full_bytes = full_bytes(p, &m->paths.items[i]);
	log_report(&m->paths);
	m->is_whole = p->is_whole;
	if (p->reports)
		p->parts.tell(m, p->parts.user);
	p->is_whole = false;
}

static void report_range(struct path_prober *p)
{
	struct message m = { .type = MESSAGE_PATH_REPORT };
	if (path_probes_next_range(&p->paths, &m.path_range, &m.paths))
		send_report(p, &m);
	message_fini(&m);
}

// Reports the hosts that are due, in as many messages as it takes.
static void report_due_hosts(struct path_prober *p)
{
	struct message m = { .type = MESSAGE_PATH_REPORT };
	struct host_path path;
	bool has_more = path_probes_next_report(&p->paths, &path);
	while (has_more || p->is_whole) {
		int code = 0;
		for (m.paths.n = 0; has_more && code == 0 && m.paths.n < PATHS_PER_REPORT;
		     has_more = path_probes_next_report(&p->paths, &path))
			code = path_list_append(&m.paths, &path);
		send_report(p, &m);
		if (code != 0) { // the next whole report makes up for the loss
			log_warn("hosts-not-reported", "text=\"out of memory\"");
			break;
		}
	}
	message_fini(&m);
}

// Raises alarms for lossy hosts. A host keeps its alarm while it is lossy, and further hosts take the places that
// become free.
static void report_loss(struct path_prober *p)
{
	struct node_troubles *troubles = p->parts.troubles;
	const struct probed_host *hosts = p->paths.hosts.items;
	uint32_t n = 0;
	for (uint32_t i = troubles->list.n; i-- > 0;) {
		const struct trouble t = troubles->list.items[i];
		if (!trouble_is(&t, TROUBLE_PATH_LOSSY))
			continue;
		const struct probed_host *h = path_probes_lookup(&p->paths, t.object);
		if (h != nullptr && path_probes_lossy_family(h) != PATH_FAMILIES)
			n++;
		else
			node_trouble_end(troubles, TROUBLE_PATH_LOSSY, t.object);
	}
	for (uint32_t i = 0; i < p->paths.hosts.n && n < LOSSY_HOSTS_NAMED; i++) {
		const uint32_t family = path_probes_lossy_family(&hosts[i]);
		if (family == PATH_FAMILIES ||
		    trouble_lookup(troubles->list.items, troubles->list.n, TROUBLE_PATH_LOSSY, hosts[i].name) != nullptr)
			continue;
		const struct path_loss *loss = &hosts[i].paths[family].loss;
		const char *more = n + 1 == LOSSY_HOSTS_NAMED ? " (further such hosts may not be listed)" : "";
		node_trouble_begin(troubles, TROUBLE_PATH_LOSSY, hosts[i].name,
		                   "%u of %u probes over IPv%d were lost; check the links on the way for errors and overload%s",
		                   loss->n_lost, loss->n_sent, family == PATH_IP4 ? 4 : 6, more);
		n++;
	}
	p->paths.has_loss_changed = troubles->list.n == TROUBLES_MAX; // one may have found no room
}

// ---- packets that are too big ----

static void note_too_big(struct path_prober *p, const struct path_note *error, struct mono_time now)
{
	struct too_big report = { .mtu = error->mtu, .at = now };
	struct too_big *place = nullptr;
	memcpy(report.router.bytes, error->addr.bytes, sizeof report.router.bytes);
	if (report.mtu == 0 || report.mtu >= host_probe_full_bytes(p->parts.mtu, !ip_addr_is_v4(&report.router)))
		return; // it cannot explain the loss of a probe
	for (struct too_big *t = p->too_big; t < p->too_big + TOO_BIG_ROUTERS; t++)
		if (ip_addr_equal(&t->router, &report.router) || (place == nullptr && t->mtu == 0))
			place = t;
	if (place != nullptr)
		*place = report;
}

static bool loses_large_probes(const struct path_prober *p)
{
	const struct probed_host *hosts = p->paths.hosts.items;
	for (uint32_t i = 0; i < p->paths.hosts.n * PATH_FAMILIES; i++) {
		const struct path *x = &hosts[i / PATH_FAMILIES].paths[i % PATH_FAMILIES];
		if (x->state == PATH_SMALL_ONLY || x->loss.is_lossy)
			return true;
	}
	return false;
}

// Quotes the routers' errors as troubles. Anybody can forge one, so they count only while probes are lost.
static void report_too_big(struct path_prober *p, struct mono_time now)
{
	char object[NAME_BYTES];
	p->too_big_due = mono_add_us(now, PATH_PROBES_USED_US);
	for (struct too_big *t = p->too_big; t < p->too_big + TOO_BIG_ROUTERS; t++) {
		if (t->mtu == 0)
			continue;
		if (mono_elapsed_us(t->at, now) >= TOO_BIG_US)
			t->mtu = 0;
		text_format(object, sizeof object, "router %s", IP_ADDR_TEXT(&t->router));
		if (t->mtu != 0 && loses_large_probes(p))
			node_trouble_begin(p->parts.troubles, TROUBLE_PACKETS_TOO_BIG, object,
			                   "it reports \"packet too big, MTU %u\", but the tunnels need %u bytes", t->mtu,
			                   host_probe_full_bytes(p->parts.mtu, !ip_addr_is_v4(&t->router)));
		else
			node_trouble_end(p->parts.troubles, TROUBLE_PACKETS_TOO_BIG, object);
	}
}

// ---- role notices ----

static enum vip_presence find_presence(const struct vip_config *vip, const void *user)
{
	const struct path_prober *p = user;
	const struct updater *u = p->parts.updater;
	const struct announcement *announcement = p->parts.announcement;
	if (!store_is_on_segment(&u->store, vip)) {
		if (node_state_has_routes(announcement_state(announcement)))
			return PRESENCE_SHARED;
		return announcement->is_marked ? PRESENCE_CEDED : PRESENCE_AWAY;
	}
	const struct segment *segment = &segment_speaker_segments(u->parts.speaker)[!ip_addr_is_v4(&vip->vip)];
	if (segment_holds(segment, &vip->vip))
		return segment_is_active(segment, &vip->vip) ? PRESENCE_SETTLED : PRESENCE_INTERIM;
	return segment_is_passive(segment, &vip->vip) ? PRESENCE_CEDED : PRESENCE_AWAY;
}

static struct role_source role_source_of(const struct path_prober *p)
{
	const struct updater *u = p->parts.updater;
	return (struct role_source){ &u->store, u->tables.live, &u->avoidance.avoided, find_presence, p };
}

// A notice that finds the ring full is repeated like a lost one.
static uint32_t send_notices(struct path_prober *p, struct mono_time now)
{
	struct path_note notes[ROLE_NOTICES_PER_STEP];
	if (p->parts.updater == nullptr)
		return 0;
	const struct role_source from = role_source_of(p);
	const uint32_t n = role_notices_step(&p->roles, &from, now, clock_us(CLOCK_REALTIME), notes);
	for (uint32_t i = 0; i < n; i++)
		(void)path_notes_put(&p->parts.workers->path_probes, &notes[i]);
	return n;
}

static void follow_roles(struct path_prober *p, const struct tables_change *change)
{
	if (p->parts.updater == nullptr)
		return;
	const struct role_source from = role_source_of(p);
	if (role_notices_follow(&p->roles, &from, change) != 0)
		log_warn("roles-not-sent", "text=\"out of memory\"");
}

// ---- probes ----

// Queues the probes and their copies for the worker. A full ring means that the worker hangs, and the probes then count
// as lost.
static void send_probes(struct path_prober *p, const struct path_note *probes, uint32_t n)
{
	struct path_notes *ring = &p->parts.workers->path_probes;
	uint32_t room = PROBES_PER_STEP - n;
	for (uint32_t i = 0; i < n; i++) {
		struct path_note copies[ENCAP_SOURCES_MAX + PATH_TRAIN_MAX];
		uint32_t n_copies = path_probes_source_round(&p->paths, &probes[i], copies, room);
		n_copies += path_probes_train(&p->paths, &probes[i], copies + n_copies, room - n_copies);
		room -= n_copies;
		for (uint32_t k = 0; k < n_copies; k++)
			(void)path_notes_put(ring, &copies[k]);
		(void)path_notes_put(ring, &probes[i]);
	}
}

static uint32_t send_pings(struct path_prober *p, struct mono_time now)
{
	struct path_note pings[VIP_PROBES_PER_STEP];
	if (p->parts.routed_node == nullptr)
		return 0;
	const bool is_in_service = announcement_state(p->parts.announcement) == NODE_ANNOUNCING;
	const uint32_t n = vip_probes_step(&p->vips, is_in_service, now, pings);
	for (uint32_t i = 0; i < n; i++)
		(void)path_notes_put(&p->parts.workers->path_probes, &pings[i]);
	return n;
}

static bool probes_dips(const struct path_prober *p)
{
	return p->parts.updater != nullptr && (p->parts.has_ip4 || p->parts.has_ip6);
}

static uint32_t send_dip_probes(struct path_prober *p, struct mono_time now)
{
	struct path_note probes[DIP_PROBES_PER_STEP];
	const uint32_t n = probes_dips(p) ? dip_probes_step(&p->dips, &p->parts.updater->store, now, probes) : 0;
	for (uint32_t i = 0; i < n; i++)
		(void)path_notes_put(&p->parts.workers->path_probes, &probes[i]);
	return n;
}

static uint32_t send_prefix_probes(struct path_prober *p, struct mono_time now)
{
	struct path_note probes[PREFIX_PROBES_PER_STEP];
	if (!probes_dips(p))
		return 0;
	p->prefixes.may_ping =
		p->parts.routed_node != nullptr && announcement_state(p->parts.announcement) == NODE_ANNOUNCING;
	const uint32_t n = prefix_probes_step(&p->prefixes, &p->parts.updater->store, now, probes);
	for (uint32_t i = 0; i < n; i++)
		(void)path_notes_put(&p->parts.workers->path_probes, &probes[i]);
	if (p->prefixes.has_changed && !mono_is_before(now, p->prefixes_due)) {
		prefix_troubles_update(p->parts.troubles, &p->prefixes);
		p->prefixes.has_changed = p->parts.troubles->list.n == TROUBLES_MAX; // one may have found no room
		p->prefixes_due = mono_add_us(now, PATH_PROBES_USED_US);
	}
	return n;
}

static void take_answers(struct path_prober *p, struct mono_time now)
{
	struct path_note answer;
	while (path_notes_take(&p->parts.workers->path_answers, &answer)) {
		if (answer.cookie == PATH_COOKIE_TOO_BIG)
			note_too_big(p, &answer, now);
		else if ((answer.cookie & PATH_COOKIE_OF_PREFIX) != 0 && answer.cookie >= PATH_COOKIE_OF_DIP)
			prefix_probes_on_answer(&p->prefixes, &answer);
		else if ((answer.cookie & PATH_COOKIE_OF_VIP) != 0)
			vip_probes_on_reply(&p->vips, &answer);
		else if ((answer.cookie & PATH_COOKIE_OF_DIP) != 0)
			dip_probes_on_answer(&p->dips, &answer);
		else
			path_probes_on_answer(&p->paths, &answer, now);
	}
}

static void on_timer(uv_timer_t *timer)
{
	struct path_prober *p = timer->data;
	struct workers *w = p->parts.workers;
	const struct mono_time now = now_of_clock();
	struct path_note notes[PROBES_PER_STEP];
	periodic_schedule(timer, on_timer, PATH_PROBES_STEP_US / 1000);
	take_answers(p, now);
	const uint32_t n = path_probes_step(&p->paths, now, notes, PROBES_PER_STEP);
	send_probes(p, notes, n);
	const uint32_t n_pings = send_pings(p, now);
	const uint32_t n_to_dips = send_dip_probes(p, now) + send_prefix_probes(p, now);
	const uint32_t n_notices = send_notices(p, now);
	if (n + n_pings + n_to_dips + n_notices > 0 && w->n > 0)
		dpdk_poller_wake(&w->loops[0]->poller);
	report_range(p);
	report_due_hosts(p);
	if (p->paths.has_loss_changed || !mono_is_before(now, p->too_big_due))
		report_too_big(p, now);
	if (p->paths.has_loss_changed)
		report_loss(p);
	if (p->parts.on_step != nullptr)
		p->parts.on_step(&p->paths, now, p->parts.user);
}

// ---- messages of the managers ----

void path_prober_on_hosts(struct path_prober *p, const struct store *store, const struct tables_change *change)
{
	if (p->paths.hosts.n == 0) // the first answers, and the pins that come with them, precede the first announcement
		uv_timer_start(&p->timer, on_timer, 0, 0);
	if (path_probes_change(&p->paths, store, change) != 0)
		log_warn("hosts-not-probed", "text=\"out of memory for %u hosts\"", store->hosts.n);
	if (probes_dips(p))
		dip_probes_on_change(&p->dips, store, change);
	follow_roles(p, change);
}

void path_prober_on_ask(struct path_prober *p, const struct path_list *hosts)
{
	if (!p->reports) {
		p->reports = p->is_whole = true;
		path_probes_report_all(&p->paths);
	}
	for (uint32_t i = 0; i < hosts->n; i++)
		path_probes_ask(&p->paths, hosts->items[i].host, now_of_clock());
}

void path_prober_on_link_up(struct path_prober *p)
{
	p->is_whole = p->reports;
	if (p->reports)
		path_probes_report_all(&p->paths);
}

void path_prober_on_link_down(struct path_prober *p)
{
	p->reports = p->is_whole = false;
}

struct path_probes *path_prober_paths(struct path_prober *p)
{
	return &p->paths;
}

struct vip_probes *path_prober_vips(struct path_prober *p)
{
	return &p->vips;
}

const struct dip_probes *path_prober_dips(const struct path_prober *p)
{
	return &p->dips;
}

// ---- life ----

static uint64_t count_client_packets(uint32_t slot, const void *counts)
{
	const struct vip_sums s = vip_counts_sum(counts, slot);
	return s.endpoints.packets + s.snat.packets + s.refused.denied + s.refused.over_limits + s.refused.over_share;
}

static struct vip_probes_config configure_pings(const struct node_config *node, const struct workers *w)
{
	struct vip_probes_config c = { .count_packets = count_client_packets, .user = &w->vips };
	for (int i = 0; i < 2; i++) {
		const struct ip_prefix *address = node_config_address(node, i == 1);
		if (address != nullptr)
			c.subnets[i] = (struct optional_prefix){ .prefix = *address, .is_set = true };
	}
	return c;
}

int path_prober_create(uv_loop_t *loop, const struct path_prober_parts *parts, struct path_prober **ret_prober)
{
	struct path_prober *p = memory_array(1, sizeof *p);
	if (p == nullptr)
		return ERR_NO_MEMORY;
	p->parts = *parts;
	role_notices_init(&p->roles);
	path_probes_init(&p->paths, parts->has_ip4, parts->has_ip6, now_of_clock());
	dip_probes_init(&p->dips, &p->paths, parts->name);
	prefix_probes_init(&p->prefixes, &p->paths, parts->name);
	p->prefixes.are_pings_allowed = parts->are_pings_allowed;
	if (parts->routed_node != nullptr)
		p->vips.config = configure_pings(parts->routed_node, parts->workers);
	p->vips.config.are_pings_allowed = parts->are_pings_allowed;
	uv_timer_init(loop, &p->timer);
	p->timer.data = p;
	periodic_schedule(&p->timer, on_timer, PATH_PROBES_STEP_US / 1000);
	*ret_prober = p;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	struct path_prober *p = handle->data;
	path_probes_fini(&p->paths);
	dip_probes_fini(&p->dips);
	prefix_probes_fini(&p->prefixes);
	role_notices_fini(&p->roles);
	memory_free(p);
}

void path_prober_destroy(struct path_prober *p)
{
	if (p != nullptr)
		uv_close((uv_handle_t *)&p->timer, on_closed);
}
