#include "common/io/node/kernel_watch.h"

#include <signal.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/netlink/kernel_repair.h"
#include "common/io/netlink/link_local.h"
#include "common/io/os/log.h"
#include "common/io/os/periodic.h"
#include "common/model/conditions/conditions.h"
#include "common/model/repair_pace.h"
#include "common/model/shared_names.h"
#include "common/io/os/long_work.h"

#define OBJECT "kernel"
#define LINKS_PER_ITERATION 32

// One round over everything that needs a check.
struct pass {
	uint32_t cursor; // among the claimed links
	uint64_t cpu_us;
	bool has_changed; // something has changed since it began
	uint32_t n_repaired;
	char first_repaired[96];
	struct error failure; // the first one
};

struct kernel_watch {
	struct kernel_watch_parts parts;
	struct netlink *requests;
	struct netlink *notices;
	uint32_t tap_index;
	uint32_t machine_index; // of the kernel's end of SHARED_MACHINE_PORT; 0: there is none
	bool routes_need_check;
	bool uplink_needs_check;
	bool link_locals_need_check;
	bool addresses_need_check;
	uint64_t n_repairs;
	struct repair_pace pace;
	struct pass pass;
	uv_poll_t poll;
	uv_timer_t due;
	uv_idle_t slices;
	uv_timer_t trouble_end;
	uv_timer_t sample_due;
	uv_work_t sample; // counts as an open handle while it runs
	uint32_t n_open_handles;
};

// ---- reporting ----

// The change may have cut the node off, so the trouble lasts until a leader can have heard of it.
static void on_trouble_end(uv_timer_t *timer)
{
	const struct kernel_watch *w = timer->data;
	const struct manager_link *link = *w->parts.troubles->link;
	if (link != nullptr && !manager_link_is_up(link))
		return;
	uv_timer_stop(timer);
	node_trouble_end(w->parts.troubles, TROUBLE_NETWORK_CHANGED, OBJECT);
}

static void report_repair(struct kernel_watch *w)
{
	const bool is_fight = repair_pace_on_repair(&w->pace, uv_now(w->due.loop));
	w->n_repairs++;
	if (!is_fight) // so that this repair has an event of its own
		node_trouble_end(w->parts.troubles, TROUBLE_NETWORK_CHANGED, OBJECT);
	node_trouble_begin(w->parts.troubles, TROUBLE_NETWORK_CHANGED, OBJECT, "restored %s%s, which another program %s",
	                   w->pass.first_repaired, w->pass.n_repaired > 1 ? " and more" : "",
	                   is_fight ? "keeps changing" : "had changed");
	uv_timer_start(&w->trouble_end, on_trouble_end, is_fight ? REPAIR_PEACE_MS : REPAIR_TROUBLE_MS, REPAIR_TROUBLE_MS);
}

// ---- checking ----

// Records the outcome of a check. Only the first kind of repair is named, since a link takes its addresses with it, and
// they take their routes.
static void note_check(struct pass *p, const char *place, uint32_t repaired, const struct error *err)
{
	static const char *const kinds[] = { "link settings", "addresses", "routes", "tc filters", "XDP program" };
	if (repaired != 0 && p->n_repaired++ == 0)
		text_format(p->first_repaired, sizeof p->first_repaired, "the %s of %s", kinds[__builtin_ctz(repaired)], place);
	if (err->code != 0 && p->failure.code == 0)
		(void)error_set(&p->failure, ERR_IO, "%s: %s", place, err->text);
}

static void check_link(struct kernel_watch *w, struct link_claim *claim)
{
	struct error err = {};
	uint32_t repaired = 0;
	if (claim->index == w->tap_index) // it is no trouble, since udev applies the machine's sysctls after each start
		kernel_repair_loosen_rp_filter(w->parts.tap);
	const int code = kernel_repair_link(w->requests, claim, &repaired, &err);
	claim->needs_check = code != 0;
	if (code != ERR_NOT_FOUND) {
		note_check(&w->pass, claim->name, repaired, &err);
		return;
	}
	if (claim->index == w->tap_index) {
		log_error("tap-gone",
		          "interface=%s text=\"it was deleted or renamed; the program stops, and makes it at its next start\"",
		          w->parts.tap);
		(void)raise(SIGTERM);
	}
	kernel_claims_release(claim->index);
}

static void check_routes(struct kernel_watch *w)
{
	struct error err = {};
	char place[32];
	const uint32_t n_changes = w->parts.routes->n_changes;
	w->routes_need_check = w->parts.restore_routes(w->parts.user, &err) != 0;
	text_format(place, sizeof place, "table %u", w->parts.routes->table);
	note_check(&w->pass, place, w->parts.routes->n_changes != n_changes ? REPAIRED_ROUTES : 0, &err);
}

static void check_shared_uplink(struct kernel_watch *w)
{
	struct error err = {};
	uint32_t repaired = 0;
	w->uplink_needs_check = w->parts.restore_uplink(w->parts.shared_uplink, &repaired, &err) != 0;
	note_check(&w->pass, "the shared uplink", repaired, &err);
}

// Checks the next few links, and after the last link everything else. Returns true if the pass is complete.
static bool check_slice(struct kernel_watch *w)
{
	struct kernel_claims *all = kernel_claims_get();
	for (uint32_t n = 0; w->pass.cursor < all->n_links; w->pass.cursor++) {
		struct link_claim *claim = &all->links[w->pass.cursor];
		if (claim->index == 0 || !claim->needs_check)
			continue;
		if (n++ == LINKS_PER_ITERATION)
			return false;
		check_link(w, claim);
	}
	if (w->link_locals_need_check && link_local_collides())
		(void)raise(SIGTERM);
	w->link_locals_need_check = false;
	if (w->addresses_need_check)
		w->parts.on_addresses(w->parts.user);
	w->addresses_need_check = false;
	if (w->uplink_needs_check)
		check_shared_uplink(w);
	if (w->routes_need_check)
		check_routes(w);
	return true;
}

static void schedule_pass(struct kernel_watch *w);

static void end_pass(struct kernel_watch *w)
{
	const struct pass *p = &w->pass;
	const bool has_failed = p->failure.code != 0;
	uv_idle_stop(&w->slices);
	uv_update_time(w->due.loop);
	repair_pace_on_checked(&w->pace, uv_now(w->due.loop), p->cpu_us / 1000, has_failed || p->n_repaired > 0);
	if (p->n_repaired > 0)
		report_repair(w);
	if (has_failed)
		node_trouble_begin(w->parts.troubles, TROUBLE_NETWORK_BROKEN, OBJECT, "%s", p->failure.text);
	else
		node_trouble_end(w->parts.troubles, TROUBLE_NETWORK_BROKEN, OBJECT);
	if (has_failed || p->has_changed)
		schedule_pass(w);
}

static void on_slice(uv_idle_t *idle)
{
	struct kernel_watch *w = idle->data;
	const uint64_t began_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
	long_work_begin();
	const bool is_complete = check_slice(w);
	long_work_end();
	w->pass.cpu_us += clock_us(CLOCK_THREAD_CPUTIME_ID) - began_us;
	if (is_complete)
		end_pass(w);
}

static void on_due(uv_timer_t *timer)
{
	struct kernel_watch *w = timer->data;
	w->pass = (struct pass){};
	uv_idle_start(&w->slices, on_slice);
}

static void schedule_pass(struct kernel_watch *w)
{
	if (uv_is_active((uv_handle_t *)&w->slices))
		w->pass.has_changed = true;
	else
		uv_timer_start(&w->due, on_due, repair_pace_on_change(&w->pace, uv_now(w->due.loop)), 0);
}

// ---- listening ----

// Returns true if the watched routes need a check. IPv4 routes vanish without a notification when their link goes down,
// or loses its last address.
static bool follow_routes(struct watched_routes *r, const struct netlink_notice *n)
{
	if (n->link_index != r->link_index)
		return n->kind == NOTICE_ROUTE_REPLACED && n->table == r->table;
	if (n->kind == NOTICE_LINK_DOWN)
		r->n_lost = UINT32_MAX;
	if (n->kind == NOTICE_ROUTE_GONE && n->table == r->table && r->n_lost < UINT32_MAX)
		r->n_lost++;
	return n->table == r->table || n->kind == NOTICE_LINK_DOWN || n->kind == NOTICE_ADDR_GONE;
}

static void mark_link(struct kernel_watch *w, struct link_claim *claim)
{
	if (claim == nullptr)
		return;
	claim->needs_check = true;
	schedule_pass(w);
}

// Each check rewrites the routes of the machine's port, so only their removal can be a real change.
static bool concerns_shared_uplink(const struct kernel_watch *w, const struct netlink_notice *n)
{
	if (n->table == 0)
		return true;
	if (n->table == SHARED_MUX_TABLE)
		return false;
	return n->kind == NOTICE_ROUTE_GONE || w->machine_index == 0 || n->link_index != w->machine_index;
}

static void on_notice(const struct netlink_notice *n, void *user)
{
	struct kernel_watch *w = user;
	struct kernel_claims *all = kernel_claims_get();
	if (w->parts.on_notice != nullptr)
		w->parts.on_notice(n, w->parts.listener);
	if (n->kind == NOTICE_RULE_GONE || n->kind == NOTICE_SYSCTL)
		mark_link(w, kernel_claims_lookup(w->tap_index));
	for (uint32_t i = 0; n->kind == NOTICE_OVERFLOW && i < all->n_links; i++)
		mark_link(w, &all->links[i]);
	if (n->table == 0 || n->link_index == w->tap_index)
		mark_link(w, kernel_claims_lookup(n->link_index));
	if (n->kind == NOTICE_LINK_DOWN || (n->kind == NOTICE_ROUTE_GONE && n->table == NETLINK_TABLE_MAIN))
		mark_link(w, kernel_claims_lookup(w->tap_index)); // another route may have stood in the place of ours
	const bool is_others = kernel_claims_lookup(n->link_index) == nullptr && n->link_index != w->machine_index;
	if (is_others && (n->table == 0 || n->table == NETLINK_TABLE_MAIN) && link_local_may_collide()) {
		w->link_locals_need_check = true;
		schedule_pass(w);
	}
	if (w->parts.on_addresses != nullptr && (n->is_of_address || n->kind == NOTICE_OVERFLOW)) {
		w->addresses_need_check = true;
		schedule_pass(w);
	}
	if (w->parts.shared_uplink != nullptr && w->parts.guard_link != nullptr && n->is_of_link)
		w->parts.guard_link(w->parts.shared_uplink, n->link_index);
	if (w->parts.shared_uplink != nullptr && concerns_shared_uplink(w, n)) {
		w->uplink_needs_check = true;
		schedule_pass(w);
	}
	if (w->parts.routes != nullptr && (n->kind == NOTICE_OVERFLOW || follow_routes(w->parts.routes, n))) {
		w->routes_need_check = true;
		schedule_pass(w);
	}
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct kernel_watch *w = poll->data;
	netlink_read_notices(w->notices, on_notice, w);
	if (status < 0) // an overflow is an error of the socket, after which libuv no longer polls it
		uv_poll_start(poll, UV_READABLE, on_readable);
}

// ---- polling ----

static void on_closed(uv_handle_t *handle);
static void on_sample_due(uv_timer_t *timer);

static void run_sample(uv_work_t *work)
{
	const struct kernel_watch *w = work->data;
	w->parts.sample_uplink(w->parts.shared_uplink);
}

static void on_sampled(uv_work_t *work, int status)
{
	struct kernel_watch *w = work->data;
	if (uv_is_closing((uv_handle_t *)&w->sample_due)) {
		on_closed((uv_handle_t *)&w->sample_due);
		return;
	}
	w->n_open_handles--;
	if (w->parts.review_uplink(w->parts.shared_uplink, w->parts.troubles)) {
		w->uplink_needs_check = true;
		schedule_pass(w);
	}
	const bool is_urgent = w->parts.has_connections != nullptr && w->parts.has_connections(w->parts.user);
	periodic_schedule(&w->sample_due, on_sample_due, is_urgent ? KERNEL_POLL_MS : KERNEL_IDLE_POLL_MS);
}

static void on_sample_due(uv_timer_t *timer)
{
	struct kernel_watch *w = timer->data;
	w->n_open_handles++;
	CHECK(uv_queue_work(timer->loop, &w->sample, run_sample, on_sampled) == 0); // it fails only without a function
}

// ---- life ----

static int claim_tap(struct kernel_watch *w, struct link_claim *tap, struct error *err)
{
	struct netlink_link link;
	uint32_t ignored = 0;
	TRY(netlink_get_link_at(w->requests, tap->index, &link, err));
	kernel_claim_flag(tap->index, IFF_UP, true);
	kernel_claim_flag(tap->index, IFF_NOARP, (link.flags & IFF_NOARP) != 0);
	tap->mtu = link.mtu;
	memcpy(tap->mac, link.mac, sizeof tap->mac);
	// A step that the kernel has not finished yet is nobody's change. The first pass reports a failure.
	(void)!kernel_repair_link(w->requests, tap, &ignored, nullptr);
	return 0;
}

static void free_watch(struct kernel_watch *w)
{
	netlink_close(w->requests);
	netlink_close(w->notices);
	memory_free(w);
}

SCOPED_PTR_DEFINE(struct kernel_watch *, free_watch)

int kernel_watch_create(uv_loop_t *loop, const struct kernel_watch_parts *parts, struct kernel_watch **ret_watch,
                        struct error *err)
{
	struct link_claim *tap = kernel_claims_lookup(if_nametoindex(parts->tap));
	*ret_watch = nullptr;
	if (tap == nullptr)
		return 0;
	SCOPED_PTR(free_watch)
	struct kernel_watch *w = memory_copy(&(struct kernel_watch){ .parts = *parts, .tap_index = tap->index }, sizeof *w);
	if (w == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	TRY(netlink_open(&w->requests, err));
	TRY(netlink_open(&w->notices, err));
	TRY(netlink_listen(w->notices, parts->routes != nullptr ? parts->routes->writer : 0, err));
	TRY(claim_tap(w, tap, err));
	CHECK(uv_poll_init(loop, &w->poll, netlink_fd(w->notices)) == 0); // a socket can be polled
	uv_timer_init(loop, &w->due);
	uv_timer_init(loop, &w->trouble_end);
	uv_idle_init(loop, &w->slices);
	w->poll.data = w->due.data = w->trouble_end.data = w->slices.data = w;
	w->n_open_handles = 5;
	w->machine_index = if_nametoindex(SHARED_MACHINE_PORT SHARED_PEER_SUFFIX);
	uv_timer_init(loop, &w->sample_due);
	w->sample_due.data = w->sample.data = w;
	if (parts->shared_uplink != nullptr && parts->sample_uplink != nullptr)
		uv_timer_start(&w->sample_due, on_sample_due, KERNEL_POLL_MS, 0);
	w->uplink_needs_check = parts->shared_uplink != nullptr;
	w->link_locals_need_check = link_local_may_collide();
	uv_poll_start(&w->poll, UV_READABLE, on_readable);
	schedule_pass(w);
	*ret_watch = TAKE(w);
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	struct kernel_watch *w = handle->data;
	if (--w->n_open_handles == 0)
		free_watch(w);
}

void kernel_watch_destroy(struct kernel_watch *w)
{
	if (w == nullptr)
		return;
	uv_close((uv_handle_t *)&w->poll, on_closed);
	uv_close((uv_handle_t *)&w->due, on_closed);
	uv_close((uv_handle_t *)&w->trouble_end, on_closed);
	uv_close((uv_handle_t *)&w->slices, on_closed);
	uv_close((uv_handle_t *)&w->sample_due, on_closed);
}

uint64_t kernel_watch_repairs(const struct kernel_watch *w)
{
	return w != nullptr ? w->n_repairs : 0;
}
