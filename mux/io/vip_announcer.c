#include "mux/io/vip_announcer.h"

#include "common/base/memory.h"
#include "common/bgp/export_loader.h"
#include "common/io/os/log.h"
#include "common/io/os/long_work.h"
#include "common/model/objects/covered.h"

enum { OVERFLOW_RETRY_MS = 5000, COVER_SPREAD_MS = 2000 };

struct slot_route {
	struct routed_vip vip;
	bool is_announced;
	bool is_marked;
};

struct vip_announcer {
	struct vip_announcer_parts parts;
	struct export_loader *loader;
	uv_idle_t slices;
	uv_timer_t retry;
	uv_timer_t cover_spread; // runs while the new routes of networks.prefixes may not have reached all routers
	uint32_t n_open_handles;
	bool renews; // until no slot is marked
	bool sets_all; // when no slot is marked any more; slices write nothing until then
	bool relays; // networks.prefixes have routes
	bool has_begun; // the first configuration has been announced
	struct slot_list marked;
	struct slot_route routes[VIP_SLOTS_MAX];
	struct ip_addr known[VIP_SLOTS_MAX]; // segment VIPs that have been in service, even if they are withdrawn now
	struct export_policy policy;
};

static enum vip_way way_of(const struct store *store, const struct ip_addr *vip)
{
	if (store_lookup_vip_mark(store, OBJECT_VIP_BLACKHOLE, vip) != nullptr)
		return VIP_BLACKHOLED;
	return store_lookup_vip_mark(store, OBJECT_VIP_DIVERT, vip) != nullptr ? VIP_DIVERTED : VIP_ROUTED;
}

// Returns the slot's VIP if this mux can forward its packets, and NULL otherwise.
static const struct vip_config *served_vip(const struct vip_announcer_parts *p, uint32_t slot)
{
	const struct vip_slot *owner = &p->tables->slots.slots[slot];
	const struct vip_config *vip =
		owner->is_used && p->tables->live != nullptr ? store_lookup_vip(p->store, &owner->vip) : nullptr;
	if (vip == nullptr || vip->vm.is_direct || mux_tables_lookup_vip(p->tables->live, &vip->vip) == nullptr ||
	    !gateway_watch_serves(p->gateways, p->store, vip))
		return nullptr;
	return vip;
}

static struct vip_service service_of(const struct vip_announcer_parts *p, const struct ip_addr *vip)
{
	const struct mux_tables *live = p->tables->live;
	return live->endpoints[mux_tables_lookup_vip(live, vip)->slot].service;
}

// Updates the slot's VIP in the segment. `vip` is NULL unless the mux is to answer for it. The VIPs of the first
// configuration count as known.
static void update_segment(struct vip_announcer *a, uint32_t slot, const struct ip_addr *vip)
{
	const struct vip_announcer_parts *p = &a->parts;
	const struct vip_slot *owner = &p->tables->slots.slots[slot];
	const struct vip_config *config = owner->is_used ? store_lookup_vip(p->store, &owner->vip) : nullptr;
	const bool is_new = a->has_begun && !ip_addr_equal(&a->known[slot], &owner->vip);
	segment_speaker_set_vip(p->speaker, slot, vip, is_new);
	if (vip != nullptr)
		segment_speaker_set_service(p->speaker, slot, service_of(p, vip));
	if (config == nullptr || !store_is_on_segment(p->store, config))
		a->known[slot] = (struct ip_addr){ { 0 } };
	else if (vip != nullptr || !a->has_begun)
		a->known[slot] = owner->vip;
}

// Returns the length of the prefix of networks.prefixes whose route brings this private VIP, or 0 if it needs its own.
static uint8_t find_cover_bits(const struct vip_announcer *a, uint32_t slot, const struct vip_config *vip)
{
	const struct cluster_settings *s = &a->parts.store->settings;
	const struct ip_prefix *cover = cluster_settings_network_prefix(s, &vip->vip);
	if (!a->relays || !s->has_locators || cover == nullptr)
		return 0;
	const bool has_own_route = a->routes[slot].is_announced && a->routes[slot].vip.cover_bits == 0;
	return has_own_route && uv_is_active((const uv_handle_t *)&a->cover_spread) ? 0 : cover->bits;
}

// Updates the slot's VIP in the segment, and returns its route. A segment VIP has one only to carry the community of a
// diversion or a black hole.
static struct slot_route decide_route(struct vip_announcer *a, uint32_t slot)
{
	const struct vip_announcer_parts *p = &a->parts;
	const struct vip_config *vip = served_vip(p, slot);
	const enum vip_way way = vip != nullptr ? way_of(p->store, &vip->vip) : VIP_ROUTED;
	if (vip != nullptr && way != VIP_BLACKHOLED && service_of(p, &vip->vip).is_withdrawn)
		vip = nullptr; // only a black hole's route stays
	const bool is_on_segment = vip != nullptr && store_is_on_segment(p->store, vip);
	update_segment(a, slot, is_on_segment && way != VIP_BLACKHOLED ? &vip->vip : nullptr);
	if (vip == nullptr || !node_state_has_routes(announcement_state(p->announcement)))
		return (struct slot_route){};
	if (way == VIP_ROUTED && !store_is_routed(p->store, vip))
		return (struct slot_route){};
	const struct rule_set rules = export_policy_hold(&a->policy, &vip->announced);
	if (rule_set_is_empty(&rules))
		return (struct slot_route){};
	const struct routed_vip routed = { .vip = vip->vip,
		                               .way = way,
		                               .bits = vip->vm.prefix_bits,
		                               .cover_bits = find_cover_bits(a, slot, vip),
		                               .rules = rules };
	return (struct slot_route){ .vip = routed, .is_announced = true };
}

// Routers need not bring a VIP that is diverted or black-holed. A segment's border would refuse a private VIP's reply
// that comes by way of a router.
// The pings go to the gateways, which need not be among a pool's peers.
static void update_probes(const struct vip_announcer *a, uint32_t slot, const struct slot_route *route)
{
	const struct vip_announcer_parts *p = &a->parts;
	const struct vip_slot *owner = &p->tables->slots.slots[slot];
	const struct vip_config *vip = owner->is_used ? store_lookup_vip(p->store, &owner->vip) : nullptr;
	const bool is_behind_border = vip != nullptr && vip->is_private && store_has_segment_border(p->store);
	const bool is_routed = vip != nullptr && !is_behind_border && !store_is_on_segment(p->store, vip);
	const bool is_due = route->vip.way == VIP_ROUTED && export_policy_is_for_gateways(&a->policy, route->vip.rules);
	vip_probes_set(p->probes, slot, is_routed ? &vip->vip : nullptr, is_due);
	vip_probes_set_private(p->probes, slot, is_routed && vip->is_private);
}

static bool is_same(const struct routed_vip *a, const struct routed_vip *b)
{
	return ip_addr_equal(&a->vip, &b->vip) && a->way == b->way && a->bits == b->bits &&
	       a->cover_bits == b->cover_bits && rule_set_equal(&a->rules, &b->rules);
}

static int write_slice(struct vip_announcer *a, uint8_t protocol, struct error *err)
{
	struct routed_vip before[VIP_ANNOUNCER_SLICE];
	struct routed_vip after[VIP_ANNOUNCER_SLICE];
	struct routed_change change = { .before = before, .after = after, .protocol = protocol };
	for (uint32_t i = 0; i < VIP_ANNOUNCER_SLICE && a->marked.n > 0; i++) {
		const uint32_t slot = a->marked.items[--a->marked.n];
		const struct slot_route old = a->routes[slot];
		const struct slot_route wanted = a->routes[slot] = decide_route(a, slot);
		export_policy_release(&a->policy, old.vip.rules);
		update_probes(a, slot, &wanted);
		if (!a->renews && is_same(&old.vip, &wanted.vip))
			continue;
		if (old.is_announced)
			before[change.n_before++] = old.vip;
		if (wanted.is_announced)
			after[change.n_after++] = wanted.vip;
	}
	if (change.n_before + change.n_after == 0 && !a->renews)
		return 0;
	// With few VIPs it is cheap to ask the kernel, which repairs what others have done to the table.
	a->sets_all = a->sets_all || a->parts.tables->slots.n_high <= VIP_ANNOUNCER_SLICE;
	if (a->sets_all)
		return 0;
	const int code = routes_change(a->parts.routes, &change, err);
	a->sets_all = code != 0;
	return code == ROUTES_AWAIT_POLICY ? 0 : code;
}

// Writes an entry for each of networks.prefixes that the mux can relay packets for, and returns their number.
static uint32_t list_covers(const struct vip_announcer *a, struct routed_vip *ret_covers)
{
	const struct vip_announcer_parts *p = &a->parts;
	const struct cluster_settings *s = &p->store->settings;
	uint32_t n = 0;
	if (!a->relays || !node_state_has_routes(announcement_state(p->announcement)))
		return 0;
	for (uint32_t i = 0; i < s->n_network_prefixes; i++) {
		const struct ip_prefix *prefix = &s->network_prefixes[i];
		if (node_config_address(&p->config->node, !ip_addr_is_v4(&prefix->addr)) == nullptr)
			continue;
		if (gateway_watch_serves_family(p->gateways, &prefix->addr))
			ret_covers[n++] = (struct routed_vip){ .vip = prefix->addr, .cover_bits = prefix->bits, .is_cover = true };
	}
	return n;
}

static int set_all(struct vip_announcer *a, uint8_t protocol, struct error *err)
{
	const uint32_t n_slots = a->parts.tables->slots.n_high;
	struct routed_vip *vips = memory_array(n_slots + LIMIT_NETWORK_PREFIXES, sizeof *vips);
	if (vips == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	uint32_t n = list_covers(a, vips);
	for (uint32_t slot = 0; slot < n_slots; slot++)
		if (a->routes[slot].is_announced)
			vips[n++] = a->routes[slot].vip;
	const int code = routes_set(a->parts.routes, vips, n, protocol, err);
	memory_free(vips);
	a->sets_all = code != 0;
	if (!a->policy.has_overflowed)
		uv_timer_stop(&a->retry);
	return code == ROUTES_AWAIT_POLICY ? 0 : code;
}

static uint8_t protocol_of(enum node_state state)
{
	return state == NODE_DRAINING ? ROUTES_PROTOCOL_DRAINING : ROUTES_PROTOCOL_SERVING;
}

int vip_announcer_restore(struct vip_announcer *a, struct error *err)
{
	const enum node_state state = announcement_state(a->parts.announcement);
	const int code = state == NODE_WITHDRAWN ? 0 : set_all(a, protocol_of(state), err);
	a->sets_all |= code != 0;
	export_loader_update(a->loader);
	return code;
}

static void announce_slice(struct vip_announcer *a);

static void on_slice(uv_idle_t *idle)
{
	announce_slice(idle->data);
}

static void on_policy_load_ended(void *announcer)
{
	announce_slice(announcer);
}

// Routes that are still to be replaced may need rules that no VIP has any more.
static void sweep_policy(struct vip_announcer *a)
{
	if (!a->sets_all)
		export_policy_sweep(&a->policy, mono_from_us(uv_hrtime() / 1000));
}

static void on_retry(uv_timer_t *timer)
{
	struct vip_announcer *a = timer->data;
	if (!a->policy.has_overflowed) {
		announce_slice(a);
		return;
	}
	sweep_policy(a);
	a->policy.has_overflowed = false;
	a->sets_all = true;
	vip_announcer_renew_all(a);
}

// The kernel may keep a request waiting while another program holds its routing lock.
static void announce_slice(struct vip_announcer *a)
{
	const enum node_state state = announcement_state(a->parts.announcement);
	const uint8_t protocol = protocol_of(state);
	struct error err = {};
	uv_idle_stop(&a->slices);
	if (state == NODE_WITHDRAWN)
		return; // the tun is gone
	sweep_policy(a);
	long_work_begin();
	int code = write_slice(a, protocol, &err);
	if (a->sets_all && a->marked.n == 0)
		code = set_all(a, protocol, &err);
	long_work_end();
	export_loader_update(a->loader);
	if (a->policy.has_overflowed && !uv_is_active((uv_handle_t *)&a->retry))
		uv_timer_start(&a->retry, on_retry, OVERFLOW_RETRY_MS, 0);
	if (a->marked.n > 0) {
		uv_idle_start(&a->slices, on_slice);
	} else {
		a->renews = false;
		a->has_begun = a->parts.tables->live != nullptr;
		segment_speaker_commit(a->parts.speaker);
	}
	if (code == 0)
		return;
	a->sets_all = true;
	log_error("routes-failed", "text=\"%s\" retry_ms=%d", err.text, VIP_ANNOUNCER_RETRY_MS);
	uv_timer_start(&a->retry, on_retry, VIP_ANNOUNCER_RETRY_MS, 0);
}

static void mark_slot(struct vip_announcer *a, uint32_t slot)
{
	if (!a->routes[slot].is_marked)
		a->marked.items[a->marked.n++] = (uint16_t)slot;
	a->routes[slot].is_marked = true;
}

void vip_announcer_renew_all(struct vip_announcer *a)
{
	for (uint32_t slot = a->parts.tables->slots.n_high; slot-- > 0;)
		mark_slot(a, slot);
	a->renews = true;
	a->sets_all |= a->relays;
	announce_slice(a);
}

static void on_cover_spread(uv_timer_t *timer)
{
	vip_announcer_renew_all(timer->data);
}

// Routers pass a withdrawal on sooner than a new route, so the private VIPs' own routes must outlast the cover's start.
void vip_announcer_set_relays(struct vip_announcer *a, bool relays)
{
	if (relays && a->has_begun)
		uv_timer_start(&a->cover_spread, on_cover_spread, COVER_SPREAD_MS, 0);
	a->relays = relays;
	a->sets_all = true;
}

void vip_announcer_on_freed_slots(struct vip_announcer *a)
{
	const struct slot_list *freed = &a->parts.tables->slots.freed;
	for (uint32_t i = 0; i < freed->n; i++)
		mark_slot(a, freed->items[i]);
	if (freed->n > 0)
		announce_slice(a);
}

// A VIP without a route may have lacked a gateway to a DIP that it no longer has.
void vip_announcer_on_change(struct vip_announcer *a, const struct tables_change *change)
{
	for (uint32_t i = 0; i < change->n_vips; i++) {
		const uint32_t slot = vip_slots_lookup(&a->parts.tables->slots, &change->vips[i]);
		if (slot == VIP_SLOT_NONE)
			continue;
		const bool is_on_segment = !ip_addr_is_unspecified(&a->known[slot]); // its election follows the backends
		if (change->announces || is_on_segment || !a->routes[slot].is_announced)
			mark_slot(a, slot);
	}
	if (a->marked.n > 0)
		announce_slice(a);
	else
		segment_speaker_commit(a->parts.speaker); // keys or muxes may have changed
}

bool vip_announcer_is_busy(const struct vip_announcer *a)
{
	return uv_is_active((const uv_handle_t *)&a->slices);
}

// ---- life ----

int vip_announcer_create(uv_loop_t *loop, const struct vip_announcer_parts *parts, struct vip_announcer **ret_announcer)
{
	struct vip_announcer *a = memory_array(1, sizeof *a);
	if (a == nullptr)
		return ERR_NO_MEMORY;
	const struct export_loader_parts loader = { .bgp = &parts->config->bgp,
		                                        .node = &parts->config->node,
		                                        .routes = &parts->config->routes,
		                                        .policy = &a->policy,
		                                        .troubles = parts->troubles,
		                                        .has_daemon = parts->config->routing != ROUTING_NONE,
		                                        .on_load_ended = on_policy_load_ended,
		                                        .user = a };
	a->loader = export_loader_create(loop, &loader);
	if (a->loader == nullptr) {
		memory_free(a);
		return ERR_NO_MEMORY;
	}
	a->parts = *parts;
	a->policy.lacks_filters = parts->config->bgp.mode != BGP_WRITTEN;
	parts->routes->policy = &a->policy;
	uv_idle_init(loop, &a->slices);
	uv_timer_init(loop, &a->retry);
	uv_timer_init(loop, &a->cover_spread);
	a->slices.data = a->retry.data = a->cover_spread.data = a;
	a->n_open_handles = 3;
	*ret_announcer = a;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	struct vip_announcer *a = handle->data;
	if (--a->n_open_handles == 0)
		memory_free(a);
}

void vip_announcer_destroy(struct vip_announcer *a)
{
	if (a == nullptr)
		return;
	a->parts.routes->policy = nullptr;
	export_loader_destroy(a->loader);
	uv_close((uv_handle_t *)&a->slices, on_closed);
	uv_close((uv_handle_t *)&a->retry, on_closed);
	uv_close((uv_handle_t *)&a->cover_spread, on_closed);
}

bool vip_announcer_attracts(const struct vip_config *vip, const void *announcer)
{
	const struct vip_announcer *a = announcer;
	const struct vip_announcer_parts *p = &a->parts;
	const struct segment *segment = &segment_speaker_segments(p->speaker)[!ip_addr_is_v4(&vip->vip)];
	if (store_is_on_segment(p->store, vip) && segment_holds(segment, &vip->vip))
		return true;
	const uint32_t slot = vip_slots_lookup(&p->tables->slots, &vip->vip);
	if (slot == VIP_SLOT_NONE || !store_is_routed(p->store, vip) ||
	    announcement_state(p->announcement) == NODE_ISOLATED)
		return false;
	const struct slot_route *route = &a->routes[slot];
	if (a->policy.lacks_filters && !export_policy_is_unrestricted(&a->policy, route->vip.rules))
		return false;
	return route->is_announced && route->vip.way != VIP_BLACKHOLED;
}
