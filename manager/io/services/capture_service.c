// Captures (common/wire/capture.h): the leader tells muxes and agents what to look for, and passes on to anantactl what they find. One at a
// time, of the whole cluster.
//
// What passes is bounded: each node sends a message, and the next one when it is told to go on. It is told so while anantactl reads, and
// while less than CAPTURE_BYTES_PER_TICK came in a tick; so a capture takes a part of the leader's time, and what the nodes have no room for
// they count as lost. The capture ends with its time, with anantactl's connection, and with the leadership.
#include "manager/io/services/capture_service.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/io/rpc/status_report.h"
#include "common/model/conditions/conditions.h"
#include "common/model/schema.h"
#include "manager/core/state/addr_list.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/roster.h"

#define CAPTURE_TICK_MS 20
#define CAPTURE_BYTES_PER_TICK (256 << 10)
#define CAPTURE_UNREAD_MAX (1u << 20) // then nobody is told to go on
#define CAPTURE_QUEUE_MAX (16u << 20) // then packets are left out
#define CAPTURE_GRACE_MS 10000 // for what nodes still have when the time is over

struct capture_source {
	struct node *node; // NULL: it has ended
	bool has_begun; // it has said so
	bool waits; // until it is told to go on
	uint64_t n_left_out;
};

// The capture that is being made.
struct capture_service {
	uv_timer_t timer;
	struct peer *asker; // NULL: none is
	uint64_t request_id; // its
	uint64_t id; // of the capture; they rise
	bool has_begun; // at all nodes, and the requester knows it
	struct mono_time until;
	int64_t allowance; // bytes that may come before any node is told to go on
	uint32_t next; // whose turn that is
	uint32_t n_active; // sources that have not ended
	uint32_t n_sources;
	struct capture_source *sources;
};

static bool is_on(const struct capture_service *c)
{
	return c->asker != NULL;
}

static int send_step(struct server *s, struct node *node, enum capture_step step)
{
	struct message m = { .type = MESSAGE_CAPTURE_REQUEST };
	m.capture_request = (struct capture_request){ .id = s->capture->id, .step = step };
	return node_send(node, &m);
}

static void clear(struct server *s)
{
	struct capture_service *c = s->capture;
	uv_timer_stop(&c->timer);
	memory_free(c->sources);
	c->sources = NULL;
	c->n_sources = c->n_active = 0;
	c->asker = NULL;
}

// Nothing more comes: the last word to anantactl.
static void finish(struct server *s)
{
	struct message m = { .type = MESSAGE_CAPTURE_REPLY, .request_id = s->capture->request_id };
	struct peer *asker = s->capture->asker;
	clear(s);
	(void)server_send(asker, &m);
}

static void end_all(struct server *s)
{
	struct capture_service *c = s->capture;
	for (uint32_t i = 0; i < c->n_sources; i++)
		if (c->sources[i].node != NULL)
			(void)send_step(s, c->sources[i].node, CAPTURE_END);
}

// ---- what nodes send ----

// Of a node from which no more comes: that, and why.
static void report_end(struct server *s, const char *node, const char *why)
{
	struct message m = { .type = MESSAGE_CAPTURE_REPLY, .request_id = s->capture->request_id };
	m.capture.more = true;
	(void)text_copy(m.capture.node, sizeof m.capture.node, node);
	(void)text_copy(m.capture.ended, sizeof m.capture.ended, why);
	(void)server_send(s->capture->asker, &m);
}

static struct capture_source *find(struct capture_service *c, const struct node *node)
{
	for (uint32_t i = 0; i < c->n_sources; i++)
		if (c->sources[i].node == node)
			return &c->sources[i];
	return NULL;
}

// All nodes note packets from now on: whoever waits for that can do what is to be seen.
static void report_begun(struct server *s)
{
	struct capture_service *c = s->capture;
	struct message m = { .type = MESSAGE_CAPTURE_REPLY, .request_id = c->request_id, .capture.more = true };
	for (uint32_t i = 0; i < c->n_sources; i++)
		if (c->sources[i].node != NULL && !c->sources[i].has_begun)
			return;
	if (!c->has_begun)
		(void)server_send(c->asker, &m);
	c->has_begun = true;
}

static void forget_source(struct server *s, struct capture_source *source)
{
	source->node = NULL;
	report_begun(s);
	if (--s->capture->n_active == 0)
		finish(s);
}

static int64_t bytes_of(const struct capture_reply *r)
{
	int64_t n = 0;
	for (uint32_t i = 0; i < r->n_packets; i++)
		n += (int64_t)(r->packets[i].n_bytes + sizeof r->packets[i]);
	return n;
}

void capture_service_on_reply(struct node *node, struct message *m)
{
	struct server *s = node->server;
	struct capture_service *c = s->capture;
	struct capture_source *source = is_on(c) && m->capture.id == c->id ? find(c, node) : NULL;
	if (source == NULL || source->waits)
		return; // of a capture that is over, or it was not told to go on
	const uint32_t n_packets = m->capture.n_packets;
	if (conn_queued_bytes(c->asker->conn) > CAPTURE_QUEUE_MAX) {
		source->n_left_out += n_packets;
		m->capture.n_packets = 0;
	}
	c->allowance -= bytes_of(&m->capture);
	source->waits = source->has_begun = true;
	m->request_id = c->request_id;
	m->capture.more = true;
	m->capture.n_lost += source->n_left_out;
	(void)text_copy(m->capture.node, sizeof m->capture.node, node->name);
	(void)server_send(c->asker, m);
	m->capture.n_packets = n_packets; // they are freed with the message
	if (m->capture.ended[0] != '\0')
		forget_source(s, source);
	else
		report_begun(s);
}

// By turns, so that none waits for ever.
static void let_go_on(struct server *s)
{
	struct capture_service *c = s->capture;
	for (uint32_t i = 0; i < c->n_sources; i++) {
		struct capture_source *source = &c->sources[c->next++ % c->n_sources];
		if (source->node == NULL || !source->waits)
			continue;
		source->waits = false;
		(void)send_step(s, source->node, CAPTURE_GO_ON);
	}
}

static void on_timer(uv_timer_t *timer)
{
	struct server *s = timer->data;
	struct capture_service *c = s->capture;
	c->allowance += CAPTURE_BYTES_PER_TICK;
	if (c->allowance > CAPTURE_BYTES_PER_TICK)
		c->allowance = CAPTURE_BYTES_PER_TICK;
	if (!mono_is_before(server_now(), c->until)) {
		end_all(s);
		for (uint32_t i = 0; i < c->n_sources; i++)
			if (c->sources[i].node != NULL)
				report_end(s, c->sources[i].node->name, "it did not finish in time");
		finish(s);
	} else if (c->allowance > 0 && conn_queued_bytes(c->asker->conn) < CAPTURE_UNREAD_MAX) {
		let_go_on(s);
	}
}

// ---- beginning ----

static int check(const struct server *s, const struct capture_request *r, struct error *err)
{
	const struct capture_service *c = s->capture;
	if (is_on(c))
		return error_set(err, ERR_CONFLICT,
		                 "%s is capturing packets, and only one capture runs at a time; try again later",
		                 c->asker->author);
	if (r->step != CAPTURE_BEGIN)
		return error_set(err, ERR_INVALID, "a capture must begin with its filter");
	if (ip_addr_is_unspecified(&r->vip) && ip_addr_is_unspecified(&r->client) && ip_addr_is_unspecified(&r->dip))
		return error_set(err, ERR_INVALID, "a capture needs a VIP, a client or a DIP");
	if (r->duration_ms == 0 || r->duration_ms > CAPTURE_MS_MAX || r->n_packets == 0 ||
	    r->n_packets > CAPTURE_PACKETS_MAX || r->snaplen == 0)
		return error_set(err, ERR_INVALID, "a capture takes up to %d s and %d packets of each node",
		                 CAPTURE_MS_MAX / 1000, CAPTURE_PACKETS_MAX);
	return 0;
}

// Those of 0.1.0 do not know the request, and would close their connection.
static void begin_at(struct server *s, struct node *node, const struct capture_request *request)
{
	struct capture_service *c = s->capture;
	struct message m = { .type = MESSAGE_CAPTURE_REQUEST, .capture_request = *request };
	m.capture_request.id = c->id;
	if (node->schema < SCHEMA_ATTACHED) {
		report_end(s, node->name, "its version, 0.1.0, cannot capture");
		return;
	}
	if (node_send(node, &m) != 0)
		return;
	c->sources[c->n_sources++] = (struct capture_source){ .node = node };
	c->n_active++;
}

// The hosts of a VIP's DIPs as a set, for memory_free. NULL: there is no such VIP, or no memory.
static struct node_name *list_hosts_of(const struct store *store, const struct ip_addr *addr, uint32_t *ret_n)
{
	const struct vip_config *vip = store_match_vip(store, addr);
	struct addr_list dips = { 0 };
	struct node_name *hosts =
		vip != NULL && addr_list_of_dips(vip, &dips) == 0 ? memory_array(dips.n, sizeof *hosts) : NULL;
	uint32_t n = 0;
	for (uint32_t i = 0; hosts != NULL && i < dips.n; i++) {
		const struct dip_info *dip = store_lookup_dip(store, &dips.items[i]);
		if (dip != NULL)
			memcpy(hosts[n++].name, dip->host, NAME_BYTES);
	}
	addr_list_fini(&dips);
	*ret_n = node_names_make_set(hosts, n);
	return hosts;
}

// False: the request means no node that is connected.
static bool begin_at_all(struct server *s, const struct capture_request *request)
{
	uint32_t n_hosts = 0;
	struct node_name *hosts =
		request->skips_other_hosts ? list_hosts_of(&s->machine.state.store, &request->vip, &n_hosts) : NULL;
	bool is_known = false;
	for (uint32_t i = s->roster->n; i > 0; i--) { // sending may close a peer and so take it out
		if (i > s->roster->n)
			continue;
		struct node *node = s->roster->items[i - 1];
		struct node_name key = { 0 };
		(void)text_copy(key.name, sizeof key.name, node->name);
		if (request->node[0] != '\0' && strcmp(request->node, node->name) != 0)
			continue;
		if (hosts != NULL && node->role == ROLE_AGENT &&
		    sorted_lookup(&key, hosts, n_hosts, sizeof key, node_name_compare) == NULL)
			continue;
		is_known = true;
		begin_at(s, node, request);
	}
	memory_free(hosts);
	return is_known;
}

static void add_text(char *buf, size_t size, const char *what, const struct ip_addr *addr)
{
	char text[IP_ADDR_TEXT_BYTES];
	size_t used = strlen(buf);
	if (!ip_addr_is_unspecified(addr))
		(void)text_format(buf + used, size - used, "%s%s %s", used > 0 ? ", " : "", what, ip_addr_format(addr, text));
}

static void report_event(struct server *s, const struct capture_request *r)
{
	const struct ip_addr *first = !ip_addr_is_unspecified(&r->vip)   ? &r->vip
	                              : !ip_addr_is_unspecified(&r->dip) ? &r->dip
	                                                                 : &r->client;
	char object[IP_ADDR_TEXT_BYTES];
	char what[EVENT_CAUSE_BYTES] = "";
	add_text(what, sizeof what, "VIP", &r->vip);
	add_text(what, sizeof what, "client", &r->client);
	add_text(what, sizeof what, "DIP", &r->dip);
	const struct cluster_event e =
		event_make(EVENT_CAPTURE_BEGUN, ip_addr_format(first, object), "by %s: %s; for %u s, at %u muxes and hosts",
	               s->capture->asker->author, what, (r->duration_ms + 999) / 1000, s->capture->n_active);
	event_service_add(s, &e);
	audit_service_note(s, AUDIT_RECORD, s->capture->asker->author, conn_peer(s->capture->asker->conn), e.what, e.object,
	                   e.cause);
}

void capture_service_on_request(struct peer *p, uint64_t request_id, const struct capture_request *request)
{
	struct server *s = p->server;
	struct capture_service *c = s->capture;
	struct error err = { 0 };
	if (p == c->asker && request->step == CAPTURE_END) {
		end_all(s); // what they still have comes
		return;
	}
	struct capture_source *sources = NULL;
	if (check(s, request, &err) == 0 && (sources = memory_array(s->roster->n, sizeof *sources)) == NULL)
		error_set(&err, ERR_NO_MEMORY, "out of memory");
	if (sources == NULL) {
		server_send_error(p, request_id, &err);
		return;
	}
	c->sources = sources;
	c->asker = p;
	c->request_id = request_id;
	c->id++;
	c->has_begun = false;
	c->allowance = CAPTURE_BYTES_PER_TICK;
	c->until = mono_add_us(server_now(), (request->duration_ms + CAPTURE_GRACE_MS) * 1000ull);
	if (!begin_at_all(s, request)) {
		clear(s);
		error_set(&err, ERR_NOT_FOUND, "%s%s is connected",
		          request->node[0] != '\0' ? "no mux or host " : "no mux and no host", request->node);
		server_send_error(p, request_id, &err);
		return;
	}
	report_event(s, request);
	if (c->n_active == 0)
		finish(s);
	else
		uv_timer_start(&c->timer, on_timer, CAPTURE_TICK_MS, CAPTURE_TICK_MS);
}

// ---- life ----

static void forget_peer(struct peer *p)
{
	struct server *s = p->server;
	struct capture_service *c = s->capture;
	if (!is_on(c))
		return;
	if (c->asker == p) {
		end_all(s);
		clear(s);
		return;
	}
	struct capture_source *source = p->node != NULL ? find(c, p->node) : NULL;
	if (source == NULL)
		return;
	report_end(s, p->node->name, "its connection to the leader broke");
	forget_source(s, source);
}

static void end(struct server *s)
{
	struct capture_service *c = s->capture;
	struct error err = { 0 };
	if (!is_on(c))
		return;
	error_set(&err, ERR_UNAVAILABLE, "the managers have another leader: the capture has ended");
	server_send_error(c->asker, c->request_id, &err);
	clear(s); // the nodes end it with their connections
}

static void start(struct server *s)
{
	server_add_timer(s, &s->capture->timer);
}

static void stop(struct server *s)
{
	clear(s);
}

const struct service capture_service_hooks = {
	SERVICE_STATE(capture), .start = start, .stop = stop, .end = end, .forget_peer = forget_peer,
};
