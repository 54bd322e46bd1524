#include "mux/io/status.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/counters/counter_info.h"

#define STATUS_VIPS_BYTES (MESSAGE_MAX_BYTES - 128 * 1024) // the room in a message beside the mux's own

// Returns how many counters a status with `n_vips` VIPs can have. It follows the table, so a new row always has room.
static size_t count_room(uint32_t n_vips)
{
	size_t n = DROP_REASON_COUNT + PUNT_END;
	for (const struct counter_info *row = counter_infos(COUNTERS_OF_MUX); row->name != nullptr; row++) {
		if (strncmp(row->name, "vip_", strlen("vip_")) == 0)
			n += n_vips;
		else if (strncmp(row->name, "worker_", strlen("worker_")) == 0)
			n += MUX_WORKERS_MAX;
		else
			n++;
	}
	return n;
}

uint64_t mux_counters_vip_packets(const struct mux_counters *c)
{
	static const enum drop_reason reasons[] = { DROP_NO_ENDPOINT,   DROP_FRAGMENT, DROP_ICMP_IGNORED, DROP_ICMP_UNKNOWN,
		                                        DROP_SNAT_NO_LEASE, DROP_TOO_BIG,  DROP_NO_NEXT_HOP };
	uint64_t n = c->forwarded_packets + c->icmp_echo_replies + c->refused_tcp + c->refused_udp;
	for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
		n += c->drops[reasons[i]];
	for (int reason = DROP_RATE_LIMITED; reason <= DROP_ACCESS_DENIED; reason++) // all that refuse packets for VIPs
		n += c->drops[reason];
	return n;
}

static void put_of(struct node_status *s, enum mux_counter which, const char *label, uint64_t value)
{
	s->counters[s->n_counters++] = counter_of_mux(which, label, value);
}

static void put(struct node_status *s, enum mux_counter which, uint64_t value)
{
	put_of(s, which, "", value);
}

// What it takes of a message at most: its text, numbers, and tags.
static size_t wire_bytes(const struct counter *c)
{
	char text[COUNTER_TEXT_BYTES];
	size_t n_text = strlen(counter_format(c, text));
	size_t n_value = (size_t)(64 - __builtin_clzll(c->value | 1) + 6) / 7;
	return 10 + n_value + n_text;
}

// What the gate refused: only what there is.
static void put_refused(struct node_status *s, const struct vip_refused *base, const struct vip_refused *now,
                        const char *vip)
{
	if (now->over_share != base->over_share)
		put_of(s, MUX_vip_over_fair_share, vip, now->over_share - base->over_share);
	if (now->over_limits != base->over_limits)
		put_of(s, MUX_vip_over_limits, vip, now->over_limits - base->over_limits);
	if (now->denied != base->denied)
		put_of(s, MUX_vip_access_denied, vip, now->denied - base->denied);
}

static void put_vip_punts(struct node_status *s, struct punt_counts punts, const char *vip)
{
	const uint64_t n_punted = punt_counts_punted(&punts);
	if (punts.packets[PUNT_NONE] == 0 && n_punted == 0)
		return;
	put_of(s, MUX_vip_kernel_packets, vip, punts.packets[PUNT_NONE]);
	put_of(s, MUX_vip_punts, vip, n_punted);
}

static void put_vip(const struct status_facts *f, struct node_status *s, const struct vip_config *config)
{
	char vip[IP_ADDR_TEXT_BYTES];
	uint32_t slot = config != NULL ? vip_slots_lookup(f->slots, &config->vip) : VIP_SLOT_NONE;
	if (slot == VIP_SLOT_NONE)
		return; // its update is under way
	const struct vip_sums *base = &f->bases[slot];
	struct vip_sums now = vip_counts_sum(&f->workers->vips, slot);
	ip_addr_format(&config->vip, vip);
	put_of(s, MUX_vip_packets, vip, now.endpoints.packets - base->endpoints.packets);
	put_of(s, MUX_vip_bytes, vip, now.endpoints.bytes - base->endpoints.bytes);
	put_of(s, MUX_vip_icmp_errors_steered, vip, now.icmp_errors_steered - base->icmp_errors_steered);
	put_refused(s, &base->refused, &now.refused, vip);
	const uint64_t n_offered = vip_sums_offered(&now) - vip_sums_offered(base);
	if (f->workers->punts != NULL && s->vip_page > 0) // without pages, they would displace other VIPs
		put_vip_punts(s, mux_punts_of_vip(f->workers->punts, slot, n_offered), vip);
	if (config->n_snat_dips == 0)
		return;
	put_of(s, MUX_vip_snat_packets, vip, now.snat.packets - base->snat.packets);
	put_of(s, MUX_vip_snat_bytes, vip, now.snat.bytes - base->snat.bytes);
}

static void fill_first_vips(const struct status_facts *f, struct node_status *s)
{
	size_t n_bytes = 0;
	for (uint32_t i = 0; i < f->store->vips.n && i < STATUS_FIRST_VIPS; i++) {
		uint32_t n_before = s->n_counters;
		put_vip(f, s, store_vip(f->store, i));
		for (uint32_t k = n_before; k < s->n_counters; k++)
			n_bytes += wire_bytes(&s->counters[k]);
		if (n_bytes > STATUS_VIPS_BYTES) {
			s->n_counters = n_before;
			return;
		}
	}
}

static bool is_reported(const struct status_facts *f, uint32_t slot)
{
	const struct vip_sums now = vip_counts_sum(&f->workers->vips, slot);
	return f->store->vips.n <= STATUS_FIRST_VIPS || memcmp(&now, &f->bases[slot], sizeof now) != 0 ||
	       ip_addr_compare(&f->slots->slots[slot].vip, &store_vip(f->store, STATUS_FIRST_VIPS)->vip) < 0;
}

static void fill_page(const struct status_facts *f, struct node_status *s)
{
	struct ip_addr vips[STATUS_PAGE_SLOTS];
	uint32_t n = 0;
	s->n_vip_pages = (f->slots->n_high + STATUS_PAGE_SLOTS - 1) / STATUS_PAGE_SLOTS;
	if (s->vip_page > s->n_vip_pages)
		return;
	const uint32_t end = s->vip_page * STATUS_PAGE_SLOTS;
	for (uint32_t slot = end - STATUS_PAGE_SLOTS; slot < end && slot < f->slots->n_high; slot++)
		if (f->slots->slots[slot].is_used && is_reported(f, slot))
			vips[n++] = f->slots->slots[slot].vip;
	qsort(vips, n, sizeof *vips, ip_addr_compare_items);
	for (uint32_t i = 0; i < n; i++)
		put_vip(f, s, store_lookup_vip(f->store, &vips[i]));
}

static uint64_t drops_of(const struct mux_counters *c)
{
	uint64_t n = 0;
	for (uint32_t i = DROP_NONE + 1; i < DROP_REASON_COUNT; i++)
		n += c->drops[i];
	return n;
}

// How the port spreads packets over them, and whether one has more than it can do.
static void fill_worker_counters(const struct workers *w, struct node_status *s)
{
	for (uint32_t i = 0; i < w->n && w->n > 1; i++) {
		const struct mux_counters *c = &w->loops[i]->worker.counters;
		char worker[12];
		(void)text_format(worker, sizeof worker, "%u", i);
		put_of(s, MUX_worker_rx_packets, worker, c->rx_packets);
		put_of(s, MUX_worker_forwarded_packets, worker, c->forwarded_packets);
		put_of(s, MUX_worker_handed_over_packets, worker, c->handed_over_packets);
		put_of(s, MUX_worker_dropped_packets, worker, drops_of(c));
		put_of(s, MUX_worker_pins, worker, w->loops[i]->pins.n_pins);
		put_of(s, MUX_worker_overloaded, worker, gate_is_policing(w->loops[i]->gate));
	}
}

static bool is_overloaded(const struct workers *w)
{
	bool is = false;
	for (uint32_t i = 0; i < w->n; i++)
		is = is || gate_is_policing(w->loops[i]->gate);
	return is;
}

static void fill_path_counters(const struct path_probes *p, struct node_status *s)
{
	uint32_t n_in[PATH_STATES];
	s->paths = memory_array(PATHS_SHOWN_MAX, sizeof *s->paths);
	s->n_paths = path_probes_list(p, n_in, s->paths, s->paths != NULL ? PATHS_SHOWN_MAX : 0);
	put(s, MUX_host_probes_sent, p->counters.sent);
	put(s, MUX_host_probes_answered, p->counters.answered);
	put(s, MUX_host_probes_lost, p->counters.lost);
	put(s, MUX_loss_probes_sent, p->counters.copies_sent);
	put(s, MUX_loss_probes_lost, p->counters.copies_lost);
	put(s, MUX_hosts_reached, n_in[PATH_REACHED]);
	put(s, MUX_hosts_small_only, n_in[PATH_SMALL_ONLY]);
	put(s, MUX_hosts_host_only, n_in[PATH_HOST_ONLY]);
	put(s, MUX_hosts_silent, n_in[PATH_SILENT]);
	put(s, MUX_hosts_unknown, n_in[PATH_UNKNOWN]);
}

static void fill_segment_counters(const struct segment *ip4, const struct segment *ip6, struct node_status *s)
{
	put(s, MUX_segment_vips, ip4->claims.n + ip6->claims.n);
	put(s, MUX_segment_vips_unserved, claims_count_unserved(&ip4->claims) + claims_count_unserved(&ip6->claims));
	put(s, MUX_segment_vips_held, claims_count_held(&ip4->claims) + claims_count_held(&ip6->claims));
	put(s, MUX_segment_peers, election_count_alive(&ip4->election) + election_count_alive(&ip6->election));
	put(s, MUX_segment_peers_lost, ip4->election.n_lost + ip6->election.n_lost);
	put(s, MUX_segment_moves, ip4->counters.moves + ip6->counters.moves);
	put(s, MUX_segment_hellos_sent, ip4->counters.hellos_sent + ip6->counters.hellos_sent);
	put(s, MUX_segment_hellos_refused, ip4->counters.hellos_refused + ip6->counters.hellos_refused);
	put(s, MUX_segment_answers, ip4->counters.answers + ip6->counters.answers);
	put(s, MUX_segment_announcements, ip4->counters.announcements + ip6->counters.announcements);
}

static void put_punts(struct node_status *s, struct punt_counts punts)
{
	for (uint32_t reason = 0; reason < PUNT_END; reason++)
		if (punt_reason_name(reason) != NULL)
			put_of(s, MUX_punts, punt_reason_name(reason), punts.packets[reason]);
}

static void fill_mux_counters(const struct status_facts *f, struct node_status *s)
{
	const struct mux_counters counters = workers_counters(f->workers);
#define X(name, type, help) put(s, MUX_##name, counters.name);
	MUX_PATH_COUNTERS(X)
#undef X
	const struct port_io_counters uplink = workers_read_uplink(f->workers);
	put(s, MUX_rx_missed, uplink.rx_missed);
	put(s, MUX_uplink_refused, uplink.tx_refused);
	put(s, MUX_uplink_resets, uplink.resets);
	put(s, MUX_announced_vips, routes_present(f->routes, f->routes->counts.n_announced));
	put(s, MUX_announced_routes, routes_present(f->routes, f->routes->counts.n_routes));
	put(s, MUX_membership_denials, f->membership_denials);
	put(s, MUX_kernel_repairs, f->kernel_repairs);
	put(s, MUX_snat_leased_ports, snat_maps_leased_ports(f->snat));
	put(s, MUX_pins, f->workers->loops[0]->pins.n_pins);
	put(s, MUX_endpoints_with_history, f->tables != NULL ? f->tables->n_with_history : 0);
	put(s, MUX_endpoints_refusing, f->tables != NULL ? f->tables->n_refusing : 0);
	put(s, MUX_buckets_with_history, f->tables != NULL ? f->tables->n_flagged : 0);
	put(s, MUX_saved_version, f->saved_version);
	put(s, MUX_longest_turn_us, f->longest_turn_us);
	put(s, MUX_overloaded, is_overloaded(f->workers));
	put(s, MUX_encap_sources, workers_encap_sources(f->workers));
	put(s, MUX_hosts_filtering_sources, f->n_filtering_hosts);
	put(s, MUX_xdp, f->uses_xdp);
	put(s, MUX_xdp_packets, f->xdp_packets);
	put(s, MUX_segment_wrong_interface, f->wrong_interface);
	put(s, MUX_vips_guarded, f->tables != NULL ? f->tables->vip_policies->n_with_policy : 0);
	put(s, MUX_endpoints_unsettled, f->tables != NULL ? f->tables->n_unsettled : 0);
	put(s, MUX_hosts_avoided, f->avoidance != NULL ? f->avoidance->hosts.n : 0);
	fill_path_counters(f->paths, s);
	put(s, MUX_route_probes_sent, f->vip_probes->n_sent);
	put(s, MUX_route_probes_lost, f->vip_probes->n_lost);
	put(s, MUX_vips_undelivered, vip_probes_list(f->vip_probes, NULL, 0));
	fill_segment_counters(&f->segments[0], &f->segments[1], s);
	for (int i = DROP_NONE + 1; i < DROP_REASON_COUNT; i++)
		put_of(s, MUX_drops, drop_reason_name((enum drop_reason)i), counters.drops[i]);
	if (f->workers->punts != NULL)
		put_punts(s, mux_punts_total(f->workers->punts, counters.rx_packets));
}

void status_fill(struct node_status *s, const struct status_facts *f)
{
	(void)text_copy(s->state, sizeof s->state, node_state_name(f->state));
	s->version = f->store->version;
	const uint32_t n_most = s->detail == DETAIL_BRIEF ? 0 : s->vip_page > 0 ? STATUS_PAGE_SLOTS : STATUS_FIRST_VIPS;
	const uint32_t n_vips = f->store->vips.n < n_most ? f->store->vips.n : n_most;
	s->counters = memory_array(count_room(n_vips), sizeof *s->counters);
	if (s->counters == NULL)
		return;
	if (s->vip_page <= 1) {
		fill_mux_counters(f, s);
		fill_worker_counters(f->workers, s);
	}
	if (s->detail == DETAIL_BRIEF)
		return;
	if (s->vip_page > 0)
		fill_page(f, s);
	else
		fill_first_vips(f, s);
}
