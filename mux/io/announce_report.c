#include "mux/io/announce_report.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/objects/announce_gap.h"
#include "common/model/routes/bird_sessions.h"
#include "mux/io/interface_report.h"

static void add_segment(struct announce_status *a, const struct segment *s, struct mono_time now)
{
	a->segment_vips += s->claims.n;
	for (const struct claim *c = s->claims.items; c < s->claims.items + s->claims.n_high; c++) {
		a->held_vips += claim_is_held(c);
		if (claim_is_held(c) && a->held != nullptr && a->n_held < ANNOUNCE_HELD_MAX)
			a->held[a->n_held++] = c->vip;
	}
	for (const struct election_peer *p = s->election.peers; p < s->election.peers + s->election.n_peers; p++)
		if (mono_elapsed_us(p->proved, now) >= ELECTION_SILENT_US && a->unheard != nullptr &&
		    a->n_unheard < ANNOUNCE_UNHEARD_MAX)
			a->unheard[a->n_unheard++] = p->addr;
}

static bool has_address(const struct ifaddrs *list, const struct ip_addr *addr)
{
	const bool is_ip4 = ip_addr_is_v4(addr);
	for (; list != nullptr; list = list->ifa_next) {
		const void *own = list->ifa_addr;
		if (own == nullptr || list->ifa_addr->sa_family != (is_ip4 ? AF_INET : AF_INET6))
			continue;
		if (is_ip4 ? ((const struct sockaddr_in *)own)->sin_addr.s_addr == ip_addr_to_v4(addr)
		           : memcmp(&((const struct sockaddr_in6 *)own)->sin6_addr, addr, sizeof *addr) == 0)
			return true;
	}
	return false;
}

// ---- gaps ----

struct report {
	struct node_status *status;
	const struct status_facts *facts;
	struct ifaddrs *addresses; // NULL until they are needed
};

static const struct ifaddrs *read_addresses(struct report *r)
{
	if (r->addresses == nullptr && getifaddrs(&r->addresses) != 0)
		r->addresses = nullptr;
	return r->addresses;
}

static bool has_packets(const struct status_facts *f, uint32_t slot)
{
	if (slot == VIP_SLOT_NONE)
		return false;
	const struct vip_sums sums = vip_counts_sum(&f->workers->vips, slot);
	return memcmp(&sums, &f->bases[slot], sizeof sums) != 0;
}

// Does the operator bring a BGP VIP here in another way? Packets show a static route, and a local address shows a
// program such as keepalived. Without "routes", packets from the subnet show nothing: neighbors remember the MAC of a
// VIP that was on the segment.
static bool is_brought(struct report *r, const struct ip_addr *vip, uint32_t slot)
{
	const struct announce_status *a = &r->status->announce;
	if (slot == VIP_SLOT_NONE)
		return true; // its update is under way
	const bool is_on_link = announce_is_possible(a, vip, true);
	if (has_packets(r->facts, slot) && (a->routing != ROUTING_NONE || !is_on_link))
		return true;
	return is_on_link && has_address(read_addresses(r), vip);
}

// An interface that is up may still be unusable, such as a port of a bridge. The segment knows that for its own VIPs.
static enum announce_gap observe_links(const struct status_facts *f, const struct ip_addr *vip, uint32_t slot,
                                       enum announce_gap gap)
{
	const struct segment *s = &f->segments[!ip_addr_is_v4(vip)];
	if (slot >= s->claims.n_high || !ip_addr_equal(&s->claims.items[slot].vip, vip))
		return gap;
	return segment_links_of(s, vip) != 0 ? GAP_NONE : GAP_NO_INTERFACE;
}

// Returns true if nothing suggests that the routers bring VIPs of this family. A static route could, and the pings
// would show that, but a mux without an address of the family cannot send any.
static bool lacks_family(const struct node_status *s, const struct ip_addr *vip)
{
	for (uint32_t i = 0; i < s->n_sessions; i++)
		if (bgp_session_carries(&s->sessions[i], vip))
			return false;
	return s->n_sessions > 0 && ip_addr_is_unspecified(announce_own_addr(&s->announce, vip));
}

// Corrects what follows from the mux's means by what it observes.
static struct announce_gaps observe_gaps(struct report *r, const struct vip_config *vip)
{
	const struct status_facts *f = r->facts;
	const uint32_t slot = vip_slots_lookup(f->slots, &vip->vip);
	const struct node_status *s = r->status;
	const struct mux_means means = { &s->announce, s->sessions, s->n_sessions, f->state == NODE_ISOLATED };
	struct announce_gaps gaps = announce_gaps_find(&means, f->store, vip);
	if (vip->announced.is_by_pool && (gaps.segment == GAP_NONE || gaps.segment == GAP_NO_INTERFACE))
		gaps.segment = (uint8_t)observe_links(f, &vip->vip, slot, gaps.segment);
	if (gaps.route == GAP_NONE && vip_probes_is_undelivered(f->vip_probes, slot))
		gaps.route = GAP_UNDELIVERED;
	if (gaps.route == GAP_NONE && !vip->vm.is_direct && lacks_family(s, &vip->vip) && !has_packets(f, slot))
		gaps.route = GAP_NO_ADDRESS;
	// Clients behind the routers reach such a VIP, and scripts wait for it before they send any packet.
	if (gaps.route == GAP_ON_LINK)
		gaps.route = GAP_ON_LINK_ACCEPTED;
	if (gaps.route == GAP_NO_BGP && gaps.segment == GAP_UNUSED && is_brought(r, &vip->vip, slot))
		gaps.route = GAP_NONE;
	return gaps;
}

static struct vip_run make_run(const struct vip_config *vip, struct announce_gaps gaps)
{
	return (struct vip_run){ vip->vip, vip->vip, gaps.segment != GAP_UNUSED, gaps.segment, gaps.route };
}

static bool holds(const struct status_facts *f, const struct ip_addr *vip)
{
	return segment_holds(&f->segments[!ip_addr_is_v4(vip)], vip);
}

static bool announces_now(const struct report *r, const struct vip_config *vip, struct announce_gaps gaps)
{
	if (gaps.segment != GAP_UNUSED && holds(r->facts, &vip->vip))
		return true;
	return announce_gap_row(gaps.route)->level >= LEVEL_ANNOUNCED && r->facts->state == NODE_ANNOUNCING;
}

static bool allocate_runs(struct announce_status *a)
{
	a->unannounced = memory_array(ANNOUNCE_RUNS_MAX, sizeof *a->unannounced);
	a->impaired = memory_array(ANNOUNCE_RUNS_MAX, sizeof *a->impaired);
	return a->unannounced != nullptr && a->impaired != nullptr;
}

// Clients' packets for one address show that the network also brings its neighbors that have the same gap.
static void accept_reached(struct announce_status *a, const struct status_facts *f)
{
	for (uint32_t i = 0; i < a->n_impaired; i++) {
		const struct vip_run reached = a->impaired[i];
		const struct ip_prefix near = { reached.first, ip_addr_is_v4(&reached.first) ? 24 : 64 };
		if (reached.segment_gap != GAP_OFF_LINK || !has_packets(f, vip_slots_lookup(f->slots, &reached.first)))
			continue;
		for (struct vip_run *run = a->impaired; run < a->impaired + a->n_impaired; run++) {
			if (run->route_gap != reached.route_gap || !ip_prefix_contains(&near, &run->first))
				continue;
			run->segment_gap = (uint8_t)announce_gap_accept(run->segment_gap);
		}
	}
}

static void list_page(struct report *r, const struct vip_config *first)
{
	static_assert(ANNOUNCE_HELD_MAX <= ANNOUNCE_RUNS_MAX, "each VIP of a page may need a run");
	const struct store *store = r->facts->store;
	struct announce_status *a = &r->status->announce;
	a->held = memory_array(ANNOUNCE_HELD_MAX, sizeof *a->held);
	uint32_t n_left = a->held != nullptr && allocate_runs(a) ? ANNOUNCE_HELD_MAX : 0;
	for (uint32_t i = 0; n_left > 0 && i < store->vips.n; i++) {
		const struct vip_config *vip = store_vip(store, i);
		if (ip_addr_compare(&vip->vip, &first->vip) < 0 || strcmp(vip->tenant, first->tenant) != 0)
			continue;
		n_left--;
		const struct announce_gaps gaps = observe_gaps(r, vip);
		if (announce_gaps_level(gaps) == LEVEL_NO_MEANS) {
			a->unannounced[a->n_unannounced++] = make_run(vip, gaps);
			continue;
		}
		if (announce_gaps_worst(gaps) != GAP_NONE)
			a->impaired[a->n_impaired++] = make_run(vip, gaps);
		if (announces_now(r, vip, gaps))
			a->held[a->n_held++] = vip->vip;
	}
	accept_reached(a, r->facts);
}

// The first VIPs get a run each, so that `status` can name them. Later ones extend the run of the VIP before them, since
// a mux lists all VIPs of other segments. Returns the VIP's run, or NULL if the list is full.
static struct vip_run *add_run(struct vip_run *runs, uint32_t *n, struct vip_run *before, struct vip_run run)
{
	const bool is_alike =
		before != nullptr && before->segment_gap == run.segment_gap && before->route_gap == run.route_gap;
	if (is_alike && *n > ANNOUNCE_RUNS_MAX / 2) {
		before->last = run.last;
		return before;
	}
	if (*n == ANNOUNCE_RUNS_MAX)
		return nullptr;
	runs[*n] = run;
	return &runs[(*n)++];
}

// Returns true if a VIP that the mux has the means to announce needs a run all the same. Without a pool's
// advertisements all routes share the fate of the sessions, which counts once the mux is isolated.
static bool is_impaired(const struct report *r, const struct vip_config *vip, struct announce_gaps gaps)
{
	if (gaps.route == GAP_UNDELIVERED)
		return true;
	if (!vip->announced.is_by_pool && r->facts->state != NODE_ISOLATED)
		return false;
	return announce_gap_row(announce_gaps_worst(gaps))->level < LEVEL_ANNOUNCED;
}

static void list_runs(struct report *r)
{
	const struct store *store = r->facts->store;
	struct announce_status *a = &r->status->announce;
	struct vip_run *run = nullptr;
	if (!allocate_runs(a))
		return;
	for (uint32_t i = 0; i < store->vips.n; i++) {
		const struct vip_config *vip = store_vip(store, i);
		const struct announce_gaps gaps = observe_gaps(r, vip);
		if (announce_gaps_level(gaps) == LEVEL_NO_MEANS)
			run = add_run(a->unannounced, &a->n_unannounced, run, make_run(vip, gaps));
		else if (is_impaired(r, vip, gaps))
			run = add_run(a->impaired, &a->n_impaired, run, make_run(vip, gaps));
		else
			run = nullptr;
	}
}

// ---- the rest ----

static void list_undelivered(struct announce_status *a, const struct vip_probes *probes)
{
	a->undelivered = memory_array(ANNOUNCE_UNDELIVERED_MAX, sizeof *a->undelivered);
	const uint32_t max = a->undelivered != nullptr ? ANNOUNCE_UNDELIVERED_MAX : 0;
	a->undelivered_vips = vip_probes_list(probes, a->undelivered, max);
	a->n_undelivered = a->undelivered_vips < max ? a->undelivered_vips : max;
}

// Lists the lowest VIPs that have unreached DIPs, or only `asked` unless that is NULL.
static void list_unreached(struct announce_status *a, const struct status_facts *f, const struct vip_config *asked)
{
	if (f->dip_probes->unreached.n == 0)
		return;
	const uint32_t n_vips = asked != nullptr ? 1 : f->store->vips.n;
	a->unreached = memory_array(ANNOUNCE_UNREACHED_MAX, sizeof *a->unreached);
	for (uint32_t i = 0; a->unreached != nullptr && i < n_vips && a->n_unreached < ANNOUNCE_UNREACHED_MAX; i++) {
		const struct vip_config *vip = asked != nullptr ? asked : store_vip(f->store, i);
		if (dip_probes_report(f->dip_probes, f->store, vip, &a->unreached[a->n_unreached]))
			a->n_unreached++;
	}
}

static void list_aggregates(struct announce_status *a, const struct routes *routes)
{
	static_assert(ROUTE_PREFIXES_MAX <= ANNOUNCE_AGGREGATES_MAX, "a status has room for all");
	const struct route_prefixes *prefixes = &routes->config->prefixes;
	const struct route_shares *shares = &routes->shares;
	a->aggregates = memory_array(ANNOUNCE_AGGREGATES_MAX, sizeof *a->aggregates);
	if (a->aggregates == nullptr)
		return;
	for (const struct ip_prefix *p = prefixes->items; p < prefixes->items + prefixes->n; p++)
		a->aggregates[a->n_aggregates++] = (struct aggregate){ { *p, true }, route_shares_have(shares, p) };
	for (uint32_t i = 0; i < shares->n && a->n_aggregates < ANNOUNCE_AGGREGATES_MAX; i++) { // those of pools
		bool is_listed = false;
		for (uint32_t k = 0; k < a->n_aggregates; k++)
			is_listed |= ip_prefix_compare(&a->aggregates[k].route.prefix, &shares->items[i].dst) == 0;
		if (!is_listed)
			a->aggregates[a->n_aggregates++] = (struct aggregate){ { shares->items[i].dst, true }, true };
	}
}

static void list_roles(struct announce_status *a, const struct status_facts *f)
{
	a->roles = memory_array(f->segments[0].roles.n + f->segments[1].roles.n, sizeof *a->roles);
	for (const struct segment *s = f->segments; a->roles != nullptr && s < f->segments + 2; s++) {
		for (uint32_t i = 0; i < s->roles.n; i++)
			a->roles[a->n_roles++] = roles_describe(&s->roles, &s->roles.items[i]);
		a->unelected_vips += s->roles.n_beyond;
	}
	for (uint32_t i = 0; i < f->store->vips.n; i++) {
		const struct vip_config *vip = store_vip(f->store, i);
		a->unelected_vips += vip->stays_at_holder && store_is_routed(f->store, vip);
	}
}

void announce_report_fill(struct node_status *status, const struct status_facts *f, const struct node_config *node)
{
	struct announce_status *a = &status->announce;
	const struct vip_config *asked = store_lookup_vip(f->store, &status->arrivals.vip);
	struct report r = { .status = status, .facts = f };
	a->routing = (uint8_t)(status->n_sessions > 0 ? ROUTING_BGP : f->routing);
	a->subnet = f->segments[0].config.subnet;
	a->subnet6 = f->segments[1].config.subnet;
	a->is_cut_off = contact_is_cut_off(&f->segments[0].roles.contact, &f->segments[1].roles.contact, f->now);
	a->n_network_prefixes = f->store->settings.n_network_prefixes;
	memcpy(a->network_prefixes, f->store->settings.network_prefixes, sizeof a->network_prefixes);
	a->unheard = memory_array(ANNOUNCE_UNHEARD_MAX, sizeof *a->unheard);
	if (status->detail != DETAIL_BRIEF)
		a->held = memory_array(ANNOUNCE_HELD_MAX, sizeof *a->held);
	else
		interface_report_fill(a, node, node->uplink_is_shared ? read_addresses(&r) : nullptr);
	for (int i = 0; i < 2; i++)
		add_segment(a, &f->segments[i], f->now);
	if (a->held != nullptr)
		qsort(a->held, a->n_held, sizeof *a->held, ip_addr_compare_items);
	else if (asked != nullptr)
		list_page(&r, asked);
	else
		list_runs(&r);
	if (r.addresses != nullptr)
		freeifaddrs(r.addresses);
	list_undelivered(a, f->vip_probes);
	if (status->detail == DETAIL_BRIEF)
		list_unreached(a, f, asked);
	list_aggregates(a, f->routes);
	list_roles(a, f);
	if (asked == nullptr)
		return;
	const uint32_t slot = vip_slots_lookup(f->slots, &asked->vip);
	const bool awaits_ping = f->state == NODE_ANNOUNCING && vip_probes_is_testing(f->vip_probes, slot);
	status->arrivals.is_undelivered = vip_probes_is_undelivered(f->vip_probes, slot);
	status->arrivals.is_testing = awaits_ping || dip_probes_is_testing(f->dip_probes, f->store, asked);
	status->arrivals.is_on_segment = store_is_on_segment(f->store, asked);
	status->arrivals.is_held = holds(f, &asked->vip);
	status->arrivals.is_probing = segment_is_probing(&f->segments[!ip_addr_is_v4(&asked->vip)], &asked->vip, f->now);
}

void announce_report_tunnels(struct announce_status *a, const struct store *store)
{
	for (uint32_t i = store->vips.n; i-- > 0;) {
		const struct vip_config *vip = store_vip(store, i);
		if (vip->stays_at_holder)
			a->holder_vips++;
		else if (vip->n_endpoints > 0 || vip->n_snat_dips > 0 || vip_config_has_vm(vip))
			a->tunnelled_vip = vip->vip;
	}
}
