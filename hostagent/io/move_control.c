#include "hostagent/io/move_control.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"

#define LINKS_MAX (4 * AGENT_PORTS_MAX)
#define BUSY_BYTES (1u << 20)
#define COMMAND_MS (MOVE_ASK_US / 1000)
#define BLOCKED_US 5000000u // a blocker that lasts this long raises an alarm

struct link {
	struct move_control *control;
	struct conn *conn;
	bool is_closed; // by this side
	struct link *next;
};

struct request {
	struct move_control *control;
	struct dip_info step;
};

struct move_control {
	struct move_control_config config;
	struct moves moves;
	struct conn_listener *listener;
	struct link *links;
	uv_timer_t timer;
	struct ip_addr blocked; // the first DIP that has a blocker; unspecified: none has
	struct mono_time blocked_since;
};

static struct mono_time now(void)
{
	return mono_from_us(clock_us(CLOCK_MONOTONIC));
}

// ---- Blockers ----

static bool has_port(const struct move_control *c, const char *interface)
{
	const struct agent_config *config = data_plane_get_config(c->config.dp);
	for (uint16_t port = 0; config != nullptr && port < config->n_ports; port++)
		if (config->is_standby[port] && strcmp(config->ports[port].interface, interface) == 0)
			return true;
	return false;
}

// Describes the blocker of the DIP's move in `buf`, which has EVENT_CAUSE_BYTES. Returns false if the DIP has no
// blocker, or is not expected here.
static bool format_blocker(const struct move_control *c, const struct dip_info *dip, char *buf)
{
	const char *me = c->moves.host;
	const struct ip_addr *way = dip_info_has_via(dip) ? &dip->via : &dip->dip;
	if (!dip->move.is_incoming || strcmp(dip->move.other_host, me) != 0)
		return false;
	switch (moves_find_blocker(&c->moves, &dip->dip)) {
	case MOVE_BLOCKER_NONE:
		if (has_port(c, dip->move.other_interface))
			return false;
		text_format(buf, EVENT_CAUSE_BYTES, "%s serves as many interfaces as max_vms allows", me);
		break;
	case MOVE_BLOCKER_REVOKED:
		text_format(buf, EVENT_CAUSE_BYTES, "the certificate of %s is revoked", dip->host);
		break;
	case MOVE_BLOCKER_LINK:
		text_format(buf, EVENT_CAUSE_BYTES,
		            "no answer on TCP %d of %s; check the firewalls, and its agent and certificate", MOVE_PORT,
		            dip->host);
		break;
	case MOVE_BLOCKER_FAMILY:
		text_format(buf, EVENT_CAUSE_BYTES, "%s has no IPv%d address that packets could be forwarded to", me,
		            ip_addr_is_v4(way) ? 4 : 6);
		break;
	case MOVE_BLOCKER_TUNNEL:
		text_format(buf, EVENT_CAUSE_BYTES, "IP protocol %d with source %s does not get from %s to %s",
		            ip_addr_is_v4(&dip->dip) ? IP_PROTO_IPIP : IP_PROTO_IP6, IP_ADDR_TEXT(way), dip->host, me);
		break;
	}
	return true;
}

// Finds the first DIP that has a blocker and is expected at the interface, or at any interface if that is NULL.
static const struct dip_info *find_blocked(const struct move_control *c, const char *interface, char *buf)
{
	for (uint32_t i = 0; c->moves.n > 0 && i < c->config.store->dips.n; i++) {
		const struct dip_info *dip = store_dip(c->config.store, i);
		if ((interface == nullptr || strcmp(dip->move.other_interface, interface) == 0) && format_blocker(c, dip, buf))
			return dip;
	}
	return nullptr;
}

void move_control_fill(const struct move_control *c, struct node_status *status)
{
	(void)find_blocked(c, status->interface, status->move_obstacle);
}

const char *move_control_find_trouble(const struct move_control *c, const struct ip_addr *dip, char *buf)
{
	if (!moves_is_unreached(&c->moves, dip))
		return nullptr;
	text_format(buf, CAUSE_BYTES, "no mux reaches it by way of %s",
	            store_lookup_dip(c->config.store, dip)->move.first_host);
	return buf;
}

static void note_blocked(struct move_control *c)
{
	char cause[EVENT_CAUSE_BYTES];
	const struct dip_info *dip = find_blocked(c, nullptr, cause);
	if (dip == nullptr || !ip_addr_equal(&dip->dip, &c->blocked)) {
		c->blocked = dip != nullptr ? dip->dip : (struct ip_addr){};
		c->blocked_since = now();
		node_trouble_end(c->config.troubles, TROUBLE_MOVE_BLOCKED, "moves");
	} else if (mono_elapsed_us(c->blocked_since, now()) >= BLOCKED_US) {
		node_trouble_begin(c->config.troubles, TROUBLE_MOVE_BLOCKED, "moves", "VM %s cannot move here: %s", dip->vm,
		                   cause);
	}
}

// ---- Time ----

static void on_timer(uv_timer_t *timer);
static void poll_listener(struct move_control *c);

static void poll_moves(struct move_control *c)
{
	poll_listener(c);
	const uint64_t us = moves_poll(&c->moves, now());
	note_blocked(c);
	if (us == MOVES_NEVER) {
		uv_timer_stop(&c->timer);
		return;
	}
	uv_update_time(c->config.loop);
	uv_timer_start(&c->timer, on_timer, (us + 999) / 1000, 0);
}

static void on_timer(uv_timer_t *timer)
{
	poll_moves(timer->data);
}

// ---- Links ----

static struct link *add_link(struct move_control *c)
{
	struct link *l = memory_array(1, sizeof *l);
	if (l == nullptr)
		return nullptr;
	*l = (struct link){ .control = c, .next = c->links };
	c->links = l;
	return l;
}

static void remove_link(struct link *l)
{
	struct link **at = &l->control->links;
	while (*at != l)
		at = &(*at)->next;
	*at = l->next;
	memory_free(l);
}

static void close_link(void *link, void *user)
{
	struct link *l = link;
	if (!l->is_closed)
		conn_close(l->conn);
	l->is_closed = true;
}

static void on_open(struct conn *conn, void *user)
{
	struct link *l = user;
	if (l == nullptr || l->is_closed)
		return;
	moves_on_open(&l->control->moves, l);
	poll_moves(l->control);
}

static void on_bytes(struct conn *conn, const uint8_t *bytes, size_t n, void *user)
{
	struct link *l = user;
	const struct identity *peer = &conn_certificate(conn)->identity;
	if (l == nullptr || l->is_closed)
		return;
	moves_on_bytes(&l->control->moves, l, peer->role == IDENTITY_AGENT ? peer->name : "", bytes, n, now());
	poll_moves(l->control);
}

static void on_message(struct conn *conn, struct message *m, void *user)
{
	conn_close(conn);
}

static void on_close(struct conn *conn, const struct error *reason, void *user)
{
	struct link *l = user;
	if (l == nullptr)
		return;
	struct move_control *c = l->control;
	if (!l->is_closed && reason != nullptr && reason->code == ERR_DENIED)
		log_warn("move-link-refused", "peer=%s text=\"%s\"", conn_peer(conn), reason->text);
	moves_on_close(&c->moves, l);
	remove_link(l);
	poll_moves(c);
}

static const struct conn_handler handler = {
	.on_open = on_open, .on_message = on_message, .on_bytes = on_bytes, .on_close = on_close
};

static void on_accept(struct conn *conn, void *user)
{
	struct link *l = conn_certificate(conn)->identity.role == IDENTITY_AGENT ? add_link(user) : nullptr;
	conn_set_user(conn, l);
	if (l != nullptr)
		l->conn = conn;
	else
		conn_close(conn);
}

// The node's address leads into the fabric, even if a login NIC has the default route.
static struct ip_addr choose_source(const struct node_config *node, const struct ip_addr *peer)
{
	const struct ip_prefix *own = node_config_address(node, !ip_addr_is_v4(peer));
	return own != nullptr && !node->uplink_is_shared ? own->addr : (struct ip_addr){ { 0 } };
}

static void *connect_to(const struct node_info *host, void *user)
{
	struct move_control *c = user;
	char address[IP_ENDPOINT_TEXT_BYTES];
	struct credentials *credentials = manager_link_credentials(c->config.link);
	struct link *l = credentials_are_usable(credentials) ? add_link(c) : nullptr;
	const struct conn_config config = { .address = ip_endpoint_format(&host->addr, MOVE_PORT, address),
		                                .credentials = credentials,
		                                .handler = &handler,
		                                .user = l,
		                                .source = choose_source(&c->config.agent->node, &host->addr),
		                                .is_to_agent = true };
	if (l == nullptr || conn_connect(c->config.loop, &config, &l->conn, nullptr) == 0)
		return l;
	remove_link(l);
	return nullptr;
}

static void send_bytes(void *link, const uint8_t *bytes, size_t n, void *user)
{
	uint8_t frame[1 + MOVE_MESSAGE_BYTES_MAX];
	frame[0] = CONN_BYTES_TAG;
	memcpy(frame + 1, bytes, n);
	(void)conn_send_bytes(((struct link *)link)->conn, frame, 1 + n); // else on_close follows
}

static bool is_busy(void *link, void *user)
{
	return conn_queued_bytes(((struct link *)link)->conn) > BUSY_BYTES;
}

static void poll_listener(struct move_control *c)
{
	char address[IP_ENDPOINT_TEXT_BYTES];
	struct error err = {};
	struct credentials *credentials = manager_link_credentials(c->config.link);
	if (c->moves.n == 0) {
		conn_listener_destroy(c->listener);
		c->listener = nullptr;
		node_trouble_end(c->config.troubles, TROUBLE_MOVES_NOT_LISTENING, "moves");
	}
	if (c->moves.n == 0 || c->listener != nullptr || !credentials_are_usable(credentials))
		return;
	const struct conn_listener_config config = {
		.address = ip_endpoint_format(&c->config.agent->node.address.addr, MOVE_PORT, address),
		.credentials = credentials,
		.handler = &handler,
		.max_conns = LINKS_MAX,
		.on_accept = on_accept,
		.user = c,
	};
	if (conn_listener_create(c->config.loop, &config, &c->listener, &err) == 0)
		node_trouble_end(c->config.troubles, TROUBLE_MOVES_NOT_LISTENING, "moves");
	else
		node_trouble_begin(c->config.troubles, TROUBLE_MOVES_NOT_LISTENING, "moves",
		                   "VMs leave without their flows: %s", err.text);
}

// ---- The worker, the store and the managers ----

static bool run_on_worker(struct addr_ref dip, moves_work_fn *work, void *arg, void *user)
{
	struct data_plane *dp = ((struct move_control *)user)->config.dp;
	const uint32_t shard = addr_ref_is_none(dip) ? HOST_SHARD : agent_config_shard_of(data_plane_get_config(dp), dip);
	return data_plane_run(dp, shard, work, arg);
}

static bool place_dip(const struct dip_info *dip, void *user)
{
	const struct move_control *c = user;
	const bool is_placed = c->config.place(dip, c->config.user);
	log_info("dip-switched", "dip=%s vm=%s host=%s placed=%d", IP_ADDR_TEXT(&dip->dip), dip->vm, dip->host, is_placed);
	return is_placed;
}

static void on_arrived(const struct dip_info *dip, void *user)
{
	const struct move_control *c = user;
	data_plane_announce(c->config.dp, &dip->dip);
	data_plane_announce(c->config.dp, &dip->via);
}

static void probe_tunnel(const struct dip_info *dip, const struct ip_addr *host, void *user)
{
	data_plane_probe_tunnel(((struct move_control *)user)->config.dp, dip, host);
}

// Announces the DIP again once its switch is committed, because the first announcement may have been lost.
static void on_reply(struct message *reply, const struct error *err, void *user)
{
	SCOPED_MEMORY struct request *r = user;
	const struct dip_info *dip = store_lookup_dip(r->control->config.store, &r->step.dip);
	if (reply != nullptr) {
		moves_on_answer(&r->control->moves, &r->step);
		if (r->step.move.step == MOVE_SWITCH && dip != nullptr && strcmp(dip->host, r->step.host) == 0)
			on_arrived(dip, r->control);
	} else if (err->code != ERR_TIMEOUT && err->code != ERR_UNAVAILABLE) {
		log_warn("move-not-committed", "text=\"%s\"", err->text);
	}
}

// Submits a step of a move to the managers. If that fails, moves_poll submits the step again.
static void submit_step(const struct dip_info *step, void *user)
{
	struct move_control *c = user;
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &step->dip), .dip = *step };
	const struct message m = { .type = MESSAGE_COMMAND_REQUEST, .changes = { .n = 1, .capacity = 1, .items = &put } };
	struct request *r = memory_array(1, sizeof *r);
	if (r == nullptr)
		return;
	*r = (struct request){ .control = c, .step = *step };
	if (manager_link_request(c->config.link, &m, COMMAND_MS, on_reply, r) != 0)
		memory_free(r);
}

// A VM that starts here may have run on another host, whose MAC the segment still has.
static bool is_start(const struct move_control *c, const struct change *change)
{
	if (change->key.kind != OBJECT_DIP || change->is_delete || strcmp(change->dip.host, c->moves.host) != 0 ||
	    change->dip.interface[0] == '\0' || change->dip.move.other_host[0] != '\0')
		return false;
	const struct dip_info *old = store_lookup_dip(c->config.store, &change->key.addr);
	return old == nullptr || old->interface[0] == '\0' || strcmp(old->host, c->moves.host) != 0;
}

bool move_control_merge(struct move_control *c, struct change_list *changes)
{
	bool has_arrival = false;
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *change = &changes->items[i];
		if (is_start(c, change))
			on_arrived(&change->dip, c);
		has_arrival |= change->key.kind == OBJECT_DIP && !change->is_delete && change->dip.move.other_host[0] != '\0' &&
		               !change->dip.move.is_incoming && strcmp(change->dip.host, c->moves.host) == 0;
	}
	moves_merge(&c->moves, changes);
	return has_arrival;
}

int move_control_on_store(struct move_control *c)
{
	const int code = moves_on_store(&c->moves, now());
	poll_moves(c);
	return code;
}

bool move_control_awaits_leases(const struct move_control *c)
{
	return moves_await_leases(&c->moves);
}

void move_control_on_leases(struct move_control *c)
{
	moves_on_leases(&c->moves, now());
	poll_moves(c);
}

void move_control_on_vm_events(struct move_control *c)
{
	const struct agent_config *config = data_plane_get_config(c->config.dp);
	if (c->moves.n == 0 || config == nullptr)
		return;
	for (uint16_t port = 0; port < config->n_ports; port++)
		if (data_plane_take_first_frame(c->config.dp, port))
			moves_on_frame(&c->moves, config->ports[port].interface, now());
	poll_moves(c);
}

void move_control_read_counters(const struct move_control *c, struct counter ret_values[MOVE_N_COUNTERS])
{
	uint32_t i = 0;
#define X(name, type, help) ret_values[i++] = counter_of_agent(AGENT_##name, "", c->moves.counters.name);
	MOVE_COUNTERS(X)
#undef X
}

// ---- Life ----

int move_control_create(const struct move_control_config *config, struct move_control **ret_control)
{
	const struct agent_file_config *agent = config->agent;
	struct move_control *c = memory_array(1, sizeof *c);
	if (c == nullptr)
		return ERR_NO_MEMORY;
	c->config = *config;
	c->moves = (struct moves){ .host = agent->node.name,
		                       .store = config->store,
		                       .handles = config->handles,
		                       .flow_capacity = data_plane_flow_capacity(config->dp),
		                       .network_follows = agent->node.routes_follow,
		                       .probe_tunnel = probe_tunnel,
		                       .io = { .connect = connect_to,
		                               .send = send_bytes,
		                               .is_busy = is_busy,
		                               .close = close_link,
		                               .run = run_on_worker,
		                               .place = place_dip,
		                               .on_arrived = on_arrived,
		                               .ask = submit_step,
		                               .user = c } };
	uv_timer_init(config->loop, &c->timer);
	c->timer.data = c;
	*ret_control = c;
	return 0;
}

static void on_timer_closed(uv_handle_t *handle)
{
	memory_free(handle->data);
}

void move_control_destroy(struct move_control *c)
{
	if (c == nullptr)
		return;
	moves_fini(&c->moves);
	conn_listener_destroy(c->listener);
	for (struct link *l = c->links, *next; l != nullptr; l = next) {
		next = l->next;
		conn_set_user(l->conn, nullptr);
		close_link(l, c);
		memory_free(l);
	}
	uv_close((uv_handle_t *)&c->timer, on_timer_closed);
}
