#include "common/bgp/session_guard.h"

#include <unistd.h>

#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/node/uplink/frame_socket.h"
#include "common/tls/tcp_md5.h"

static_assert(BGP_PEERS_MAX <= BGP_SNOOP_ROUTERS && BGP_PASSWORD_BYTES == BGP_KEY_BYTES, "the book holds every peer");

// The latest graceful restart of an entry of the BGP snoop table.
struct restart {
	struct mono_time deadline; // of the record, so that each record causes only one
	uint32_t link;
	struct bgp_frame admin_down; // until it is sent
	struct mono_time admin_down_at;
};

struct session_guard {
	const struct session_guard_page *page;
	int fd;
	struct restart restarts[BGP_SNOOP_ROUTERS];
};

// NULL: the session is not one of ours.
static const struct bgp_peer *find_peer(const struct session_guard_page *page, const struct bgp_record *r)
{
	struct ip_addr router = page->aliases[r->link];
	if (ip_addr_is_unspecified(&router))
		memcpy(router.bytes, r->router, sizeof router.bytes);
	for (uint32_t i = 0; i < page->bgp.n_peers; i++)
		if (ip_addr_equal(&page->bgp.peers[i].address, &router))
			return &page->bgp.peers[i];
	return nullptr;
}

static bool send_frame(const struct session_guard *g, uint32_t link, const struct bgp_frame *f)
{
	return frame_socket_send(g->fd, g->page->interfaces[link], g->page->vlan, f->bytes, f->n_bytes);
}

// ---- Graceful restarts ----

static void restart_session(struct session_guard *g, uint32_t index, const struct bgp_record *r, const char *cause)
{
	const struct bgp_peer *peer = find_peer(g->page, r);
	const struct mono_time deadline = bgp_record_deadline(&g->page->book, r);
	struct restart *restart = &g->restarts[index];
	struct bgp_frame frames[BGP_RESTART_FRAMES];
	if (peer == nullptr || deadline.us == restart->deadline.us)
		return;
	const uint32_t n = bgp_record_write_restart(&g->page->book, r, tcp_md5_compute, frames);
	uint32_t n_sent = 0;
	for (uint32_t i = 0; i < n; i++)
		n_sent += send_frame(g, r->link, &frames[i]);
	*restart = (struct restart){ .deadline = deadline, .link = r->link };
	if (r->bfd.n_bytes > 0) {
		const uint64_t delay_us = bgp_record_write_admin_down(r, &restart->admin_down);
		restart->admin_down_at = mono_from_us(clock_us(CLOCK_MONOTONIC) + delay_us);
	}
	log_info("bgp-graceful-restart", "peer=%s frames_sent=%u of=%u restart_s=%u text=\"%s\"", peer->name, n_sent, n,
	         g->page->bgp.restart_s, cause);
}

static uint64_t shorter(uint64_t a_us, uint64_t b_us)
{
	return a_us < b_us ? a_us : b_us;
}

// Returns the time until the next one is due, or UINT64_MAX.
static uint64_t send_admin_downs(struct session_guard *g)
{
	const struct mono_time now = mono_from_us(clock_us(CLOCK_MONOTONIC));
	uint64_t wait_us = UINT64_MAX;
	for (struct restart *r = g->restarts; r < g->restarts + BGP_SNOOP_ROUTERS; r++) {
		if (mono_is_before(now, r->admin_down_at)) {
			wait_us = shorter(wait_us, mono_elapsed_us(now, r->admin_down_at));
		} else if (r->admin_down.n_bytes > 0) {
			(void)send_frame(g, r->link, &r->admin_down);
			r->admin_down.n_bytes = 0;
		}
	}
	return wait_us;
}

static void restart_all(struct session_guard *g, const char *cause)
{
	struct bgp_record r;
	for (uint32_t i = 0; i < BGP_SNOOP_ROUTERS; i++) {
		if (!bgp_snoop_read(&g->page->book, i, &r))
			continue;
		if (r.tcp.n_bytes > 0) {
			restart_session(g, i, &r, cause);
		} else if (find_peer(g->page, &r) != nullptr) { // only BFD has come up so far
			g->restarts[i].link = r.link;
			(void)bgp_record_write_admin_down(&r, &g->restarts[i].admin_down);
		}
	}
	for (uint64_t wait_us; (wait_us = send_admin_downs(g)) != UINT64_MAX;)
		usleep((useconds_t)wait_us);
}

static uint64_t restart_overdue(struct mono_time now, void *user)
{
	struct session_guard *g = user;
	uint64_t wait_us = UINT64_MAX;
	struct bgp_record r;
	if (atomic_load(&g->page->book.is_passive))
		return wait_us;
	for (uint32_t i = 0; i < BGP_SNOOP_ROUTERS; i++) {
		if (!bgp_snoop_read(&g->page->book, i, &r) || r.tcp.n_bytes == 0)
			continue;
		const struct mono_time deadline = bgp_record_deadline(&g->page->book, &r);
		if (mono_is_before(now, deadline))
			wait_us = shorter(wait_us, mono_elapsed_us(now, deadline));
		else
			restart_session(g, i, &r, r.has_ended ? "the session has ended" : "BIRD or the agent is silent");
	}
	return shorter(wait_us, send_admin_downs(g));
}

// ---- Without a graceful restart ----

// A reset would start a graceful restart if BIRD has offered one. An operator's own sessions get only the BFD Down.
static void cease_session(const struct session_guard *g, const struct bgp_record *r, struct ended_sessions *ended)
{
	const bool has_bgp = r->tcp.n_bytes > 0 && find_peer(g->page, r) != nullptr;
	const bool has_bfd = r->bfd.n_bytes > 0;
	bool is_sent = false;
	struct bgp_frame f;
	if (has_bgp) {
		bgp_record_write_cease(&g->page->book, r, tcp_md5_compute, &f);
		is_sent = send_frame(g, r->link, &f);
	}
	if (has_bfd) {
		bgp_record_write_down(r, &f);
		is_sent |= send_frame(g, r->link, &f);
	}
	ended->n_routers += has_bgp || has_bfd;
	ended->n_reached += is_sent;
}

static struct ended_sessions end_all(struct session_guard *g, const char *restart_cause)
{
	struct ended_sessions ended = {};
	struct bgp_record r;
	if (!atomic_load(&g->page->book.is_passive)) {
		restart_all(g, restart_cause);
		return ended;
	}
	for (uint32_t i = 0; i < BGP_SNOOP_ROUTERS; i++)
		if (bgp_snoop_read(&g->page->book, i, &r))
			cease_session(g, &r, &ended);
	return ended;
}

// ---- In the program ----

static struct session_guard_page *page_of(const struct watchdog_process *w)
{
	return (struct session_guard_page *)watchdog_process_page(w);
}

struct bgp_book *session_guard_begin(struct watchdog_process *w, const struct node_config *node,
                                     const struct bgp_file_config *bgp)
{
	struct session_guard_page *page = page_of(w);
	if (node->uplink_is_shared) // there, BIRD's packets bypass the worker
		return nullptr;
	if (bgp->is_host && bgp->mode != BGP_WRITTEN) // the operator may have set up a graceful restart
		return nullptr;
	page->guards_sessions = true;
	page->vlan = node->uplink_vlan;
	for (uint32_t i = 0; i == 0 || i < node->n_links; i++) {
		const char *name = node->n_links > 0 ? node->links[i].interface : node->uplink_interface;
		if (name[0] == '\0') { // only the worker can send on a device of DPDK
			name = node->tap;
			page->vlan = 0;
		}
		text_copy(page->interfaces[i], sizeof page->interfaces[i], name);
		if (node->links[i].is_unnumbered)
			page->aliases[i] = node->links[i].gateways[true];
	}
	page->book.is_passive = true; // until a host has routes
	page->book.is_closed = bgp->is_host;
	if (bgp->bgp.restart_s > 0)
		page->book.md5 = tcp_md5_compute;
	page->book.keepalive_s = bgp->bgp.keepalive_s;
	page->book.hold_s = bgp->bgp.hold_s;
	session_guard_set_peers(w, bgp);
	return &page->book;
}

void session_guard_set_peers(struct watchdog_process *w, const struct bgp_file_config *bgp)
{
	if (w == nullptr || !page_of(w)->guards_sessions)
		return;
	struct session_guard_page *page = page_of(w);
	page->bgp = bgp->bgp;
	for (uint32_t i = 0; i < BGP_PEERS_MAX; i++) {
		memcpy(page->book.keys[i].router, page->bgp.peers[i].address.bytes, IP6_ADDR_BYTES);
		memcpy(page->book.keys[i].password, page->bgp.peers[i].password, BGP_KEY_BYTES);
	}
}

void session_guard_stop(struct watchdog_process *w)
{
	watchdog_process_stop(w);
	if (w == nullptr || !page_of(w)->guards_sessions)
		return;
	struct session_guard g = { .page = page_of(w), .fd = frame_socket_open() };
	atomic_store(&page_of(w)->book.is_closed, true);
	(void)end_all(&g, "the agent is stopping");
	if (g.fd >= 0)
		close(g.fd);
}

// ---- In the watchdog ----

struct ended_sessions session_guard_watch(const struct watchdog_program *program, const struct watchdog_page *page)
{
	struct session_guard g = { .page = (const struct session_guard_page *)page, .fd = -1 };
	if (g.page->guards_sessions)
		g.fd = frame_socket_open();
	watchdog_process_watch(program, page, restart_overdue, &g);
	return end_all(&g, "the agent has died");
}
