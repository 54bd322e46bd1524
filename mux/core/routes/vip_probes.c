#include "mux/core/routes/vip_probes.h"

#define ROUND_LEAST_US 900000u // even if steps come early
#define LATE_US 2000000u // a reply that is older says nothing
#define COUNTED_LOSSES 3 // that must have had another VIP's reply beside them
#define SETTLED_LOSSES 2 // by then, the packets from before the first loss have been counted
#define AWAITED_RETRIES 2

static_assert(VIP_PROBES_PER_ROUND + VIP_PROBES_CONTROLS <= VIP_PROBES_PER_STEP * (VIP_PROBES_ROUND_STEPS - 3),
              "the last reply of a round has time to come");

static uint32_t family_of(const struct ip_addr *addr)
{
	return ip_addr_is_v4(addr) ? 0 : 1;
}

static uint64_t count_packets(const struct vip_probes *p, uint32_t slot)
{
	return p->config.count_packets(slot, p->config.user);
}

static void forget_losses(struct probed_vip *v)
{
	v->n_lost = 0;
	v->n_counted = 0;
	v->n_awaited = 0;
	v->awaits_reply = false;
}

static void renew_vip(struct probed_vip *v)
{
	forget_losses(v);
	v->round = 0;
}

// Neighbors ask for a VIP of the mux's own subnet by ARP or ND, whatever the routers have.
static bool can_ping(const struct vip_probes *p, const struct ip_addr *vip)
{
	const struct optional_prefix *subnet = &p->config.subnets[family_of(vip)];
	return subnet->is_set && !announce_is_on_link(subnet, vip);
}

void vip_probes_set(struct vip_probes *p, uint32_t slot, const struct ip_addr *vip, bool is_announced)
{
	struct probed_vip *v = &p->vips[slot];
	if (vip == nullptr || !can_ping(p, vip)) {
		*v = (struct probed_vip){};
		return;
	}
	if (slot >= p->n_slots)
		p->n_slots = slot + 1;
	if (!ip_addr_equal(&v->addr, vip))
		*v = (struct probed_vip){ .addr = *vip, .n_packets = count_packets(p, slot) };
	if (v->is_announced == is_announced)
		return;
	v->is_announced = is_announced;
	renew_vip(v);
}

void vip_probes_set_private(struct vip_probes *p, uint32_t slot, bool is_private)
{
	p->vips[slot].is_private = is_private;
}

// ---- replies and losses ----

// Returns true if a filter seems to drop the pings to VIPs like this one.
static bool is_behind_filter(const struct vip_probes *p, const struct probed_vip *v)
{
	const struct probed_family *family = &p->families[family_of(&v->addr)];
	return family->is_filtered || (v->is_private && family->is_private_filtered);
}

// The route of a new VIP takes a moment, so early errors mean nothing. They only suggest that a retry will get
// another, since routers limit their errors.
static void note_unroutable(struct vip_probes *p, struct probed_family *family, uint32_t slot)
{
	if (p->vips[slot].n_lost < VIP_PROBES_DECISIVE - 1) {
		p->vips[slot].n_awaited = AWAITED_RETRIES;
		return;
	}
	family->unroutable_slot = slot;
	family->unroutable_until = p->round + VIP_PROBES_ERROR_ROUNDS;
}

void vip_probes_on_reply(struct vip_probes *p, const struct path_note *reply)
{
	const uint32_t slot = reply->cookie & ~PATH_COOKIE_OF_VIP;
	struct ip_addr addr;
	memcpy(addr.bytes, reply->addr.bytes, sizeof addr.bytes);
	if (ip_addr_is_unspecified(&addr) || p->round_began.us - reply->stamp_us > LATE_US)
		return;
	struct probed_family *family = &p->families[family_of(&addr)];
	if (slot >= p->n_slots || !ip_addr_equal(&p->vips[slot].addr, &addr))
		return;
	if (reply->is_unroutable) {
		note_unroutable(p, family, slot);
		return;
	}
	family->has_reply = true;
	family->control_slot = slot;
	forget_losses(&p->vips[slot]);
	p->vips[slot].has_replied = true;
	p->vips[slot].is_filtered = false;
}

static void note_lost_ping(struct vip_probes *p, uint32_t slot)
{
	struct probed_vip *v = &p->vips[slot];
	p->n_lost++;
	v->awaits_reply = false;
	if (v->n_lost < VIP_PROBES_DECISIVE)
		v->n_lost++;
	else if (v->n_awaited > 0)
		v->n_awaited--;
	if (v->n_counted < COUNTED_LOSSES && p->families[family_of(&v->addr)].has_reply)
		v->n_counted++;
	if (v->has_replied && v->n_lost <= SETTLED_LOSSES)
		v->n_packets = count_packets(p, slot);
	if (v->n_lost == VIP_PROBES_DECISIVE && count_packets(p, slot) > v->n_packets)
		v->is_filtered = true;
}

// Losses behind a filter are forgotten, or its removal would make those VIPs undelivered that are pinged last.
static void end_round(struct vip_probes *p, bool is_in_service)
{
	bool is_filtered[2][2] = { { false } }; // by family and is_private
	for (uint32_t slot = 0; slot < p->n_slots; slot++) {
		struct probed_vip *v = &p->vips[slot];
		if (!is_in_service && (v->awaits_reply || v->n_lost > 0))
			renew_vip(v);
		if (v->awaits_reply)
			note_lost_ping(p, slot);
		if (v->n_counted > 0 && is_behind_filter(p, v))
			v->n_counted = 0;
		if (v->is_filtered)
			is_filtered[family_of(&v->addr)][v->is_private] = true;
	}
	for (uint32_t i = 0; i < 2; i++) {
		p->families[i].is_filtered = is_filtered[i][false];
		p->families[i].is_private_filtered = is_filtered[i][true];
		p->families[i].has_reply = false;
	}
}

// ---- the pings of a round ----

static void plan_vip(struct vip_probes *p, uint32_t slot)
{
	struct probed_vip *v = &p->vips[slot];
	if (!v->is_announced || v->awaits_reply)
		return;
	v->round = p->round;
	v->awaits_reply = true;
	p->planned[p->n_planned++] = (struct path_note){ .addr = pin_addr_from_ip6(v->addr.bytes),
		                                             .stamp_us = p->round_began.us,
		                                             .cookie = PATH_COOKIE_OF_VIP | slot };
}

static bool is_suspect(const struct probed_vip *v, uint32_t round)
{
	return v->n_lost > 0 && v->n_lost < VIP_PROBES_DECISIVE;
}

static bool is_new(const struct probed_vip *v, uint32_t round)
{
	return v->round == 0;
}

// Retries share a round: Linux sends no errors at all to a source that causes one every second.
static bool is_due(const struct probed_vip *v, uint32_t round)
{
	if (v->n_lost > 0)
		return round % VIP_PROBES_INTERVAL == 0;
	return round - v->round >= VIP_PROBES_INTERVAL;
}

static bool is_retry_due(const struct probed_vip *v, uint32_t round)
{
	return v->n_lost > 0 && is_due(v, round);
}

// Goes downwards from the cursor, since the newest VIPs mostly have the highest slots. Returns the new cursor.
static inline uint32_t plan_vips(struct vip_probes *p, bool (*is_wanted)(const struct probed_vip *v, uint32_t round),
                                 uint32_t cursor, uint32_t max)
{
	const uint32_t end = p->n_planned + max < VIP_PROBES_PER_ROUND ? p->n_planned + max : VIP_PROBES_PER_ROUND;
	for (uint32_t i = 0; i < p->n_slots && p->n_planned < end; i++) {
		cursor = (cursor > 0 ? cursor : p->n_slots) - 1;
		if (is_wanted(&p->vips[cursor], p->round))
			plan_vip(p, cursor);
	}
	return cursor;
}

static void plan_controls(struct vip_probes *p)
{
	bool is_needed[2] = { false, false };
	for (uint32_t i = 0; i < p->n_planned; i++) {
		const struct probed_vip *v = &p->vips[p->planned[i].cookie & ~PATH_COOKIE_OF_VIP];
		if (v->n_lost > 0 && v->n_counted < COUNTED_LOSSES)
			is_needed[family_of(&v->addr)] = true;
	}
	for (uint32_t i = 0; i < 2; i++)
		if (is_needed[i] && p->vips[p->families[i].control_slot].n_lost == 0)
			plan_vip(p, p->families[i].control_slot);
}

static void begin_round(struct vip_probes *p, struct mono_time now)
{
	p->round++;
	p->round_began = now;
	p->steps_left = VIP_PROBES_ROUND_STEPS;
	p->n_planned = 0;
	p->n_taken = 0;
	(void)plan_vips(p, is_suspect, 0, VIP_PROBES_PER_ROUND);
	(void)plan_vips(p, is_new, 0, VIP_PROBES_PER_ROUND);
	p->retry_cursor = plan_vips(p, is_retry_due, p->retry_cursor, VIP_PROBES_RETRIES);
	p->cursor = plan_vips(p, is_due, p->cursor, VIP_PROBES_PER_ROUND);
	plan_controls(p);
}

uint32_t vip_probes_step(struct vip_probes *p, bool is_in_service, struct mono_time now,
                         struct path_note ret_pings[VIP_PROBES_PER_STEP])
{
	uint32_t n = 0;
	if (p->steps_left == 0 && mono_elapsed_us(p->round_began, now) >= ROUND_LEAST_US) {
		end_round(p, is_in_service);
		begin_round(p, now);
	}
	if (p->steps_left > 0)
		p->steps_left--;
	while (n < VIP_PROBES_PER_STEP && p->n_taken < p->n_planned)
		ret_pings[n++] = p->planned[p->n_taken++];
	p->n_sent += n;
	return n;
}

// ---- verdicts ----

static bool has_routing_error(const struct vip_probes *p, const struct probed_family *family)
{
	return p->round < family->unroutable_until && p->vips[family->unroutable_slot].n_lost == VIP_PROBES_DECISIVE;
}

bool vip_probes_is_undelivered(const struct vip_probes *p, uint32_t slot)
{
	if (slot >= p->n_slots || p->vips[slot].n_lost < VIP_PROBES_DECISIVE)
		return false;
	const struct probed_vip *v = &p->vips[slot];
	const struct probed_family *family = &p->families[family_of(&v->addr)];
	const bool should_reply = v->has_replied || p->config.are_pings_allowed;
	const bool stands_out = should_reply && v->n_counted >= COUNTED_LOSSES;
	if (is_behind_filter(p, v) || (!stands_out && !has_routing_error(p, family)))
		return false;
	return count_packets(p, slot) == v->n_packets;
}

bool vip_probes_is_testing(const struct vip_probes *p, uint32_t slot)
{
	if (slot >= p->n_slots || p->round == 0)
		return false;
	const struct probed_vip *v = &p->vips[slot];
	if (!v->is_announced || v->has_replied || is_behind_filter(p, v))
		return false;
	if (count_packets(p, slot) != v->n_packets)
		return false;
	return v->n_lost < VIP_PROBES_DECISIVE || (v->n_awaited > 0 && !vip_probes_is_undelivered(p, slot));
}

// `list` has n items, and room for `max`.
static void insert_ascending(struct ip_addr *list, uint32_t n, uint32_t max, const struct ip_addr *addr)
{
	for (; n > 0 && ip_addr_compare(addr, &list[n - 1]) < 0; n--)
		if (n < max)
			list[n] = list[n - 1];
	if (n < max)
		list[n] = *addr;
}

uint32_t vip_probes_list(const struct vip_probes *p, struct ip_addr *ret_vips, uint32_t max)
{
	uint32_t n = 0;
	for (uint32_t slot = 0; slot < p->n_slots; slot++) {
		if (!vip_probes_is_undelivered(p, slot))
			continue;
		insert_ascending(ret_vips, n < max ? n : max, max, &p->vips[slot].addr);
		n++;
	}
	return n;
}
