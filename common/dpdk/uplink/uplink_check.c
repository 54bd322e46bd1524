#include "common/dpdk/uplink/uplink_check.h"

#include <sys/random.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/dpdk/node_ports.h"
#include "common/dpdk/port_io.h"
#include "common/dpdk/uplink/long_pings.h"
#include "common/dpdk/uplink/uplink_facts.h"
#include "common/dpdk/uplink/uplink_watch.h"
#include "common/io/os/log.h"
#include "common/io/os/periodic.h"
#include "common/io/node/uplink/uplink_prober.h"
#include "common/io/node/uplink/uplink_socket.h"
#include "common/model/conditions/conditions.h"

enum {
	ASKED_STEP_MS = 200, // while `doctor` waits
	NEGOTIATION_MS = 3000, // a link may be down for this long before it is reported
};

static_assert(NODE_LINKS == UPLINKS_MAX, "a status has room for both links");

struct checked_link {
	const struct dpdk_port *port;
	struct uplink_status status;
	struct uplink_prober probers[2]; // by is_ip6
	uint64_t up_at_ms; // on the loop's clock: when it last had a link, or the start
	bool has_had_link;
};

struct uplink_check {
	struct uplink_parts parts;
	struct netlink *netlink;
	struct uplink_prober_config probing;
	struct long_pings long_pings;
	uint32_t n_links;
	struct checked_link links[NODE_LINKS];
	uv_timer_t timer;
	uv_poll_t requests;
	uint32_t n_open; // of these two
	int listen_fd; // -1: `doctor` cannot ask
	bool is_asked;
};

// ---- Links ----

static void log_link(const struct uplink_status *u)
{
	log_info("uplink", "name=%s driver=\"%s\" mode=%s link=%s speed_mbps=%u mtu=%u", u->name, u->driver,
	         uplink_mode_name(u->mode), u->has_link ? "up" : "down", u->speed_mbps, u->mtu);
}

static void restart_proofs(struct checked_link *link)
{
	uplink_proof_restart(&link->probers[false].proof);
	uplink_proof_restart(&link->probers[true].proof);
}

// Opening a port resets many NICs, so each restart of the program waits as long as the first link has taken.
static void warn_of_slow_link(const struct checked_link *link, uint64_t down_ms)
{
	if (!link->has_had_link && down_ms >= NEGOTIATION_MS)
		log_warn(
			"uplink-slow",
			"name=%s seconds=%u text=\"each restart can cut the node off for as long: make the switch port an edge "
			"port, and keep health.host_dead_s above this time\"",
			link->status.name, (unsigned)(down_ms / 1000));
}

// Returns true if the link is watched for `uplink-down`. The loss of any other link shows as `no-gateway`.
static bool is_watched(const struct uplink_status *u)
{
	return u->mode == UPLINK_DPDK || u->mode == UPLINK_SHARED;
}

static void update_link(struct uplink_check *c, struct checked_link *link)
{
	const struct uplink_status *u = &link->status;
	const uint64_t now_ms = uv_now(c->timer.loop);
	const uint64_t down_ms = now_ms - link->up_at_ms;
	const bool had_link = u->has_link;
	uplink_facts_update_link(link->port, c->netlink, &link->status);
	if (u->has_link != had_link)
		log_link(u);
	if (u->has_link && !had_link) {
		warn_of_slow_link(link, down_ms);
		restart_proofs(link);
	}
	if (u->has_link) {
		link->up_at_ms = now_ms;
		link->has_had_link = true;
		node_trouble_end(c->parts.troubles, TROUBLE_UPLINK_DOWN, u->name);
	} else if (is_watched(u) && c->n_links == 1 && down_ms >= NEGOTIATION_MS) {
		node_trouble_begin(c->parts.troubles, TROUBLE_UPLINK_DOWN, u->name, "the NIC has no link");
	}
}

static uint32_t read_uplinks(struct uplink_check *c, struct uplink_status *uplinks)
{
	for (uint32_t i = 0; i < c->n_links; i++) {
		update_link(c, &c->links[i]);
		uplink_facts_update_details(c->links[i].port, &c->links[i].status);
		uplinks[i] = c->links[i].status;
	}
	return c->n_links;
}

// Querying the NICs can take milliseconds, so a brief status leaves the uplinks out.
static void fill_status(struct node_status *status, void *user)
{
	struct uplink_check *c = user;
	if (status->detail == DETAIL_BRIEF && !status->live.is_known)
		return;
	status->uplinks = memory_array(c->n_links, sizeof *status->uplinks);
	if (status->uplinks != nullptr)
		status->n_uplinks = read_uplinks(c, status->uplinks);
}

// ---- Proofs ----

static void report_proof(struct uplink_check *c, struct uplink_status *u, bool is_ip6, enum proof_result result)
{
	char object[NAME_BYTES];
	char cause[EVENT_CAUSE_BYTES];
	const bool is_new = result != uplink_result(u, is_ip6);
	*(is_ip6 ? &u->ip6 : &u->ip4) = result;
	if (!is_new && !proof_has_failed(result))
		return;
	if (is_new)
		log_info("uplink-proof", "name=%s family=ipv%d result=%s", u->name, is_ip6 ? 6 : 4, proof_result_name(result));
	text_format(object, sizeof object, "IPv%d on %s", is_ip6 ? 6 : 4, u->name);
	if (proof_has_failed(result))
		node_trouble_begin(c->parts.troubles, TROUBLE_LONG_FRAMES_LOST, object, "%s",
		                   uplink_explain_proof(u, is_ip6, cause));
	else
		node_trouble_end(c->parts.troubles, TROUBLE_LONG_FRAMES_LOST, object);
}

// Advances the proofs of one link. Returns true while a round of pings is under way.
static bool step_link(struct uplink_check *c, struct checked_link *link)
{
	const struct mono_time now = mono_from_us(uv_now(c->timer.loop) * 1000);
	bool is_proving = false;
	if (is_watched(&link->status) || !link->status.has_link)
		update_link(c, link);
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct uplink_prober *p = &link->probers[is_ip6];
		if (uplink_proof_is_due(&p->proof, now) && c->probing.long_bytes < link->status.mtu)
			long_pings_start(&c->long_pings);
		uplink_prober_step(p, now);
		report_proof(c, &link->status, is_ip6, p->proof.result);
		is_proving |= p->proof.n_attempts > 0;
	}
	return is_proving;
}

static void on_request(uv_poll_t *handle, int status, int events);

static void answer_requests(struct uplink_check *c)
{
	struct uplink_status uplinks[UPLINKS_MAX];
	struct node_status status = { .uplinks = uplinks };
	status.n_uplinks = read_uplinks(c, uplinks);
	uplink_socket_answer(c->listen_fd, &status);
	c->is_asked = false;
	uv_poll_start(&c->requests, UV_READABLE, on_request);
}

static void on_timer(uv_timer_t *timer)
{
	struct uplink_check *c = timer->data;
	bool is_proving = false;
	for (uint32_t i = 0; i < c->n_links; i++)
		is_proving |= step_link(c, &c->links[i]);
	if (!is_proving)
		long_pings_stop(&c->long_pings, c->parts.rcu);
	if (c->is_asked && !is_proving)
		answer_requests(c);
	if (c->is_asked)
		uv_timer_start(timer, on_timer, ASKED_STEP_MS, 0);
	else
		periodic_schedule(timer, on_timer, UPLINK_WATCH_MS);
}

// Requests wait in the socket's backlog until the round has ended, which limits both the requests and the pings.
static void on_request(uv_poll_t *handle, int status, int events)
{
	struct uplink_check *c = handle->data;
	uv_poll_stop(handle);
	c->is_asked = true;
	for (uint32_t i = 0; i < c->n_links; i++) {
		update_link(c, &c->links[i]);
		restart_proofs(&c->links[i]);
	}
	uv_timer_start(&c->timer, on_timer, ASKED_STEP_MS / 10, 0);
}

// ---- Life ----

static void init_pings(struct uplink_check *c)
{
	const struct node_config *node = c->parts.node;
	const bool has_narrow_tap =
		!node->uplink_is_shared && node->mtu > LONG_PINGS_TAP_MTU && node->mtu <= MTU_STANDARD_MAX;
	const uint16_t mtu = (uint16_t)node->mtu;
	uint16_t id = 0;
	(void)!getrandom(&id, sizeof id, 0);
	c->probing = (struct uplink_prober_config){ node, id, .long_bytes = has_narrow_tap ? LONG_PINGS_TAP_MTU : mtu };
	c->long_pings = (struct long_pings){ .tap = c->parts.ports->tap.id, .mtu = mtu, .echo_id = id };
}

static void init_link(struct uplink_check *c, uint32_t idx)
{
	const struct node_config *node = c->parts.node;
	struct checked_link *link = &c->links[idx];
	link->port = node->n_links > 0 ? &c->parts.ports->link_ports[idx] : &c->parts.ports->uplink;
	link->up_at_ms = uv_now(c->timer.loop);
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++)
		uplink_prober_init(&link->probers[is_ip6], &c->probing, idx, is_ip6, c->netlink);
	uplink_facts_init(link->port, node, &link->status);
	link->status.ip4 = link->probers[false].proof.result;
	link->status.ip6 = link->probers[true].proof.result;
	update_link(c, link);
	if (!link->status.has_link)
		log_link(&link->status);
}

int uplink_check_create(uv_loop_t *loop, const struct uplink_parts *parts, struct uplink_check **ret_check,
                        struct error *err)
{
	SCOPED_MEMORY struct uplink_check *c = memory_array(1, sizeof *c);
	if (c == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	TRY(netlink_open(&c->netlink, err));
	c->parts = *parts;
	c->n_links = parts->node->n_links > 1 ? NODE_LINKS : 1;
	uv_update_time(loop); // it has stood still while DPDK started
	uv_timer_init(loop, &c->timer);
	c->timer.data = c->requests.data = c;
	c->n_open = 1;
	init_pings(c);
	for (uint32_t i = 0; i < c->n_links; i++)
		init_link(c, i);
	c->listen_fd = uplink_socket_listen(parts->node->tap);
	if (c->listen_fd >= 0 && uv_poll_init(loop, &c->requests, c->listen_fd) == 0) {
		c->n_open++;
		uv_poll_start(&c->requests, UV_READABLE, on_request);
	}
	on_timer(&c->timer);
	*parts->filler = (struct status_filler){ fill_status, c };
	*ret_check = TAKE(c);
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	struct uplink_check *c = handle->data;
	if (--c->n_open > 0)
		return;
	for (uint32_t i = 0; i < 2 * c->n_links; i++)
		uplink_prober_fini(&c->links[i / 2].probers[i % 2]);
	if (c->listen_fd >= 0)
		close(c->listen_fd);
	netlink_close(c->netlink);
	memory_free(c);
}

void uplink_check_destroy(struct uplink_check *c)
{
	if (c == nullptr)
		return;
	*c->parts.filler = (struct status_filler){ .fill = nullptr };
	long_pings_stop(&c->long_pings, c->parts.rcu);
	if (c->n_open == 2)
		uv_close((uv_handle_t *)&c->requests, on_closed);
	uv_close((uv_handle_t *)&c->timer, on_closed);
}
