#include "mux/io/segment/segment_speaker.h"

#include <net/if.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/os/boot_id.h"
#include "common/io/os/long_work.h"
#include "common/io/os/periodic.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/bpf/loader/shared_uplink.h"
#include "common/model/value_text.h"
#include "mux/io/segment/link_groups.h"
#include "mux/io/segment/move_reports.h"

#define REVIEW_MS 1000

struct segment_speaker {
	struct segment_speaker_parts parts;
	uv_poll_t arrivals;
	uv_timer_t step;
	uv_timer_t review;
	uint32_t n_open_handles;
	uint32_t overlaps_version; // that the segments know
	struct segment_port port;
	struct link_groups groups;
	struct move_reports moves;
	struct segment segments[2];
};

static struct mono_time now_of_clock(void)
{
	return mono_from_us(uv_hrtime() / 1000);
}

static bool has_vips(const struct segment_speaker *s)
{
	return s->segments[0].claims.n + s->segments[1].claims.n > 0;
}

// Returns the VIP's configuration if a pool decides where it is announced, and NULL otherwise.
static const struct vip_config *lookup_pool_vip(const struct segment_speaker *s, const struct ip_addr *vip)
{
	const struct vip_config *config = store_lookup_vip(s->parts.store, vip);
	return config != nullptr && config->announced.is_by_pool ? config : nullptr;
}

static bool includes_uplink(const struct segment_speaker *s, const struct advertisement *a)
{
	for (uint32_t i = 0; i < a->n_interfaces; i++)
		if (strcmp(a->interfaces[i].name, s->parts.node->uplink_interface) == 0)
			return true;
	return a->n_interfaces == 0;
}

// A dedicated uplink is the mux's only link.
static struct vip_links find_links(const struct segment_speaker *s, const struct vip_config *vip)
{
	if (s->parts.links != nullptr)
		return pool_links_of_vip(s->parts.links, vip);
	const struct segment *segment = &s->segments[!ip_addr_is_v4(&vip->vip)];
	struct vip_links links = { .is_impaired = !announce_is_on_link(&segment->config.subnet, &vip->vip) };
	for (uint32_t i = 0; i < vip->announced.n_own; i++) {
		if (vip->announced.own[i].by != ADVERTISE_SEGMENT)
			continue;
		if (includes_uplink(s, &vip->announced.own[i]))
			links.usable = SEGMENT_UPLINK;
		if (vip->announced.own[i].n_interfaces > 0)
			links.is_impaired = false;
	}
	return links;
}

// ---- frames ----

static void on_step(uv_timer_t *timer);

static void follow_overlaps(struct segment_speaker *s)
{
	const struct overlaps *o = s->parts.overlaps;
	s->overlaps_version = o->version;
	for (int i = 0; i < 2; i++)
		segment_set_local(&s->segments[i], o->vips, o->n);
}

// Frames come first: after a pause of this thread, the peers' hellos are waiting in the ring.
static void step_segments(struct segment_speaker *s)
{
	struct segment_frame frame;
	const struct mono_time now = now_of_clock();
	if (s->parts.overlaps != nullptr && s->parts.overlaps->version != s->overlaps_version)
		follow_overlaps(s);
	for (uint32_t n = 0; n < SEGMENT_RING_FRAMES && segment_ring_take(&s->port.in, &frame); n++)
		for (int i = 0; i < 2; i++)
			segment_on_frame(&s->segments[i], frame.data, frame.len, now);
	if (!has_vips(s))
		return;
	uint64_t wait_us = CLAIM_REFRESH_US;
	for (int i = 0; i < 2; i++) {
		const uint64_t us = mono_elapsed_us(now, segment_step(&s->segments[i], now));
		wait_us = us < wait_us ? us : wait_us;
	}
	if (segment_ring_room(&s->port.out) < SEGMENT_RING_FRAMES)
		dpdk_poller_wake(&s->parts.workers->loops[0]->poller);
	for (int i = 0; i < 2; i++)
		move_reports_collect(&s->moves, &s->segments[i]);
	uv_timer_start(&s->step, on_step, wait_us / 1000 + 1, 0);
}

static void on_step(uv_timer_t *timer)
{
	step_segments(timer->data);
}

static void on_arrivals(uv_poll_t *poll, int status, int events)
{
	struct segment_speaker *s = poll->data;
	eventfd_t n;
	(void)eventfd_read(s->port.wake_fd, &n);
	step_segments(s);
}

// ---- troubles ----

static uint32_t count_conflicts(const struct claims *claims)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < claims->n_high; i++)
		n += claim_has_conflict(&claims->items[i]);
	return n;
}

static void review_conflicts(struct segment_speaker *s)
{
	char objects[SEGMENT_CONFLICTS_SHOWN][NAME_BYTES];
	struct node_troubles *troubles = s->parts.troubles;
	const uint32_t n_all = count_conflicts(&s->segments[0].claims) + count_conflicts(&s->segments[1].claims);
	const char *more = n_all > SEGMENT_CONFLICTS_SHOWN ? " (further such VIPs are not listed)" : "";
	uint32_t n = 0;
	for (int i = 0; n_all > 0 && i < 2; i++) {
		const struct claims *claims = &s->segments[i].claims;
		for (const struct claim *c = claims->items; c < claims->items + claims->n_high && n < SEGMENT_CONFLICTS_SHOWN;
		     c++) {
			if (!claim_has_conflict(c))
				continue;
			event_object_format_addr(EVENT_OBJECT_VIP, &c->vip, objects[n]);
			node_trouble_begin(troubles, TROUBLE_VIP_CONFLICT, objects[n++], "the machine at %s %s%s",
			                   MAC_TEXT(c->other.bytes),
			                   claim_is_yielded(c) ? "had this address first, so the mux does not answer for it"
			                                       : "answers for it, too",
			                   more);
		}
	}
	node_troubles_end_others(troubles, TROUBLE_VIP_CONFLICT, objects, n);
}

// Retries the groups that are missing.
static void review_groups(struct segment_speaker *s)
{
	const struct claims *claims = &s->segments[1].claims;
	bool has_all = true;
	long_work_begin(); // a join waits for the kernel's routing lock
	for (uint32_t slot = 0; has_all && slot < claims->n_high; slot++)
		has_all = link_groups_join(&s->groups, claims->items[slot].links, slot, &claims->items[slot].vip);
	long_work_end();
	if (has_all)
		node_trouble_end(s->parts.troubles, TROUBLE_MLD_FAILED, "uplink");
	else
		node_trouble_begin(s->parts.troubles, TROUBLE_MLD_FAILED, "uplink",
		                   "the IPv6 VIPs need more than %d multicast groups, or the kernel refuses one",
		                   NODE_GROUPS_MAX);
}

// Returns the first interface whose absence leaves a VIP without a link, or NULL.
static const char *find_lacking_interface(const struct segment_speaker *s, const struct claims *claims)
{
	for (const struct claim *c = claims->items; c < claims->items + claims->n_high; c++) {
		const struct vip_config *vip = c->service.is_barred ? lookup_pool_vip(s, &c->vip) : nullptr;
		for (uint32_t i = 0; vip != nullptr && i < vip->announced.n_own; i++)
			if (vip->announced.own[i].n_interfaces > 0)
				return vip->announced.own[i].interfaces[0].name;
	}
	return nullptr;
}

static void review_dedicated_uplink(struct segment_speaker *s)
{
	char objects[2][NAME_BYTES];
	uint32_t n = 0;
	for (int i = 0; i < 2; i++) {
		const char *name = find_lacking_interface(s, &s->segments[i].claims);
		if (name == nullptr)
			continue;
		text_copy(objects[n++], NAME_BYTES, name);
		node_trouble_begin(s->parts.troubles, TROUBLE_INTERFACE_UNUSABLE, name,
		                   "the mux cannot announce a pool there: with a dedicated uplink, it uses no other interface");
	}
	node_troubles_end_others(s->parts.troubles, TROUBLE_INTERFACE_UNUSABLE, objects, n);
}

static void on_review(uv_timer_t *timer)
{
	struct segment_speaker *s = timer->data;
	review_conflicts(s);
	review_groups(s);
	if (s->parts.links == nullptr)
		review_dedicated_uplink(s);
	move_reports_on_second(&s->moves);
	if (has_vips(s))
		periodic_schedule(timer, on_review, REVIEW_MS);
}

// ---- configuration ----

static void follow_links(struct segment_speaker *s)
{
	static_assert(SEGMENT_LINKS == SHARED_LINKS_MAX && SEGMENT_UPLINK == SHARED_UPLINK_BIT, "they count links alike");
	for (uint32_t number = 1; s->parts.links != nullptr && number < SEGMENT_LINKS; number++) {
		const struct pool_link *from = &s->parts.links->published[number];
		const struct shared_link_tag tag = { SHARED_LINK_MARK, from->index + s->parts.links->secret };
		struct segment_link link;
		memcpy(link.name, from->name, sizeof link.name);
		memcpy(&link.mac, from->mac, sizeof link.mac);
		memcpy(&link.tag, &tag, sizeof link.tag);
		for (int i = 0; i < 2; i++)
			segment_set_link(&s->segments[i], number, &link);
		link_groups_set_index(&s->groups, number, from->index);
	}
}

void segment_speaker_set_vip(struct segment_speaker *s, uint32_t slot, const struct ip_addr *vip, bool is_new)
{
	const struct claim *claim6 = &s->segments[1].claims.items[slot];
	const struct claim before = *claim6;
	const struct vip_config *config = vip != nullptr ? lookup_pool_vip(s, vip) : nullptr;
	if (config != nullptr) {
		const uint32_t links = find_links(s, config).usable;
		follow_links(s);
		for (int i = 0; i < 2; i++)
			segment_set_pool_vip(&s->segments[i], slot, vip, is_new, links);
	} else {
		for (int i = 0; i < 2; i++)
			segment_set_vip(&s->segments[i], slot, vip, is_new);
	}
	const uint32_t kept = ip_addr_equal(&before.vip, &claim6->vip) ? before.links & claim6->links : 0;
	link_groups_leave(&s->groups, before.links & ~kept, slot);
	(void)link_groups_join(&s->groups, claim6->links & ~kept, slot, &claim6->vip); // review_groups reports a failure
}

void segment_speaker_set_service(struct segment_speaker *s, uint32_t slot, struct vip_service service)
{
	const struct vip_config *config = lookup_pool_vip(s, &s->parts.slots->slots[slot].vip);
	if (config != nullptr) {
		const struct vip_links links = find_links(s, config);
		service.is_barred |= links.usable == 0;
		if (links.is_impaired)
			service.weight += PRIORITY_OFF_LINK;
	}
	for (int i = 0; i < 2; i++)
		claims_set_service(&s->segments[i].claims, slot, service);
}

void segment_speaker_commit(struct segment_speaker *s)
{
	for (int i = 0; i < 2; i++)
		segment_commit(&s->segments[i], s->parts.store, now_of_clock());
	if (s->parts.overlaps != nullptr && s->parts.overlaps->n > 0)
		follow_overlaps(s);
	workers_set_segment(s->parts.workers, has_vips(s) ? &s->port : nullptr);
	if (has_vips(s) && !uv_is_active((uv_handle_t *)&s->review))
		periodic_schedule(&s->review, on_review, REVIEW_MS);
	step_segments(s);
}

void segment_speaker_set_state(struct segment_speaker *s, enum node_state state)
{
	const enum hello_level level = state == NODE_DRAINING         ? HELLO_DRAINING
	                               : node_state_has_routes(state) ? HELLO_SERVING
	                                                              : HELLO_OUT;
	for (int i = 0; i < 2; i++)
		election_set_level(&s->segments[i].election, level);
	step_segments(s);
}

void segment_speaker_set_leader(struct segment_speaker *s, bool has_leader)
{
	move_reports_set_leader(&s->moves, has_leader);
}

void segment_speaker_list_moves(const struct segment_speaker *s, struct announce_status *status)
{
	status->moves = memory_copy(s->moves.items, sizeof s->moves.items);
	status->n_moves = status->moves != nullptr ? s->moves.n : 0;
}

void segment_speaker_hand_over(struct segment_speaker *s, const struct vip_move *request)
{
	const struct node_info *to = store_lookup_mux(s->parts.store, request->to);
	struct roles *roles = &s->segments[!ip_addr_is_v4(&request->vip)].roles;
	if (to != nullptr && !roles_hand_over(roles, &request->vip, &to->addr, now_of_clock()))
		(void)roles_hand_over(roles, &request->vip, &to->addr6, now_of_clock());
}

bool segment_speaker_needs_drain(const struct segment_speaker *s)
{
	for (int i = 0; i < 2; i++) {
		const struct claims *claims = &s->segments[i].claims;
		for (const struct claim *c = claims->items; c < claims->items + claims->n_high; c++)
			if (c->service.stays_at_holder && claim_is_held(c))
				return false;
	}
	return has_vips(s) && s->segments[0].election.level != HELLO_OUT;
}

const struct segment *segment_speaker_segments(const struct segment_speaker *s)
{
	return s->segments;
}

// ---- life ----

// A container that reboots keeps the kernel's boot ID, but gets another network namespace. Linux 5.14 can tell that.
static uint32_t read_boot_id(void)
{
	enum { NETNS_COOKIE = 71 }; // SO_NETNS_COOKIE, which older headers lack
	uint64_t cookie = 0;
	const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd >= 0) {
		(void)getsockopt(fd, SOL_SOCKET, NETNS_COOKIE, &cookie, &(socklen_t){ sizeof cookie });
		close(fd);
	}
	return (uint32_t)hash_mix64(boot_id_hash() + cookie) | 1;
}

static void init_segment(struct segment_speaker *s, bool is_ip6, uint64_t random)
{
	static const struct mac kernel = { { SHARED_NEXT_HOP } };
	const struct node_config *node = s->parts.node;
	const struct ip_prefix *address = node_config_address(node, is_ip6);
	struct segment_config config = { .mac = s->parts.workers->loops[0]->worker.settings.mac,
		                             .next_hop = node->uplink_is_shared ? &kernel : nullptr,
		                             .random = random,
		                             .boot_id = read_boot_id(),
		                             .sibling = &s->segments[!is_ip6],
		                             .settings = &s->parts.store->settings,
		                             .slots = s->parts.slots,
		                             .out = &s->port.out };
	if (address != nullptr && node->n_links == 0) // routed links have no segment
		config.subnet = (struct optional_prefix){ .prefix = *address, .is_set = true };
	if (node_config_gateway(node, is_ip6) != nullptr)
		config.router = *node_config_gateway(node, is_ip6);
	segment_init(&s->segments[is_ip6], &config, now_of_clock());
	struct segment_link *uplink = s->segments[is_ip6].links;
	text_copy(uplink->name, sizeof uplink->name, node->uplink_interface);
}

int segment_speaker_create(uv_loop_t *loop, const struct segment_speaker_parts *parts,
                           struct segment_speaker **ret_speaker, struct error *err)
{
	uint64_t random = 0;
	struct segment_speaker *s = memory_array(1, sizeof *s);
	if (s == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	s->parts = *parts;
	s->moves.troubles = parts->troubles;
	s->moves.store = parts->store;
	s->port.wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	int code = s->port.wake_fd < 0 ? -errno : uv_random(nullptr, nullptr, &random, sizeof random, 0, nullptr);
	if (code == 0)
		code = uv_poll_init(loop, &s->arrivals, s->port.wake_fd);
	if (code != 0) {
		if (s->port.wake_fd >= 0)
			close(s->port.wake_fd);
		memory_free(s);
		return error_set(err, ERR_IO, "segment: %s", uv_strerror(code));
	}
	init_segment(s, false, random);
	init_segment(s, true, random);
	const char *uplink = parts->node->uplink_is_shared ? parts->node->uplink_interface : parts->node->tap;
	link_groups_set_index(&s->groups, 0, if_nametoindex(uplink));
	uv_timer_init(loop, &s->step);
	uv_timer_init(loop, &s->review);
	s->arrivals.data = s->step.data = s->review.data = s;
	s->n_open_handles = 3;
	uv_poll_start(&s->arrivals, UV_READABLE, on_arrivals);
	*ret_speaker = s;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	struct segment_speaker *s = handle->data;
	if (--s->n_open_handles > 0)
		return;
	close(s->port.wake_fd);
	link_groups_fini(&s->groups);
	memory_free(s);
}

void segment_speaker_destroy(struct segment_speaker *s)
{
	if (s == nullptr)
		return;
	workers_set_segment(s->parts.workers, nullptr);
	uv_close((uv_handle_t *)&s->arrivals, on_closed);
	uv_close((uv_handle_t *)&s->step, on_closed);
	uv_close((uv_handle_t *)&s->review, on_closed);
}
