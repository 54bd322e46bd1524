// Captures (common/wire/capture.h): the leader sends the filter to muxes and agents, and passes their packets on to
// anantactl. The whole cluster runs one capture at a time.
//
// The traffic is bounded: each node sends one message, and the next only when the leader asks for it. The leader asks
// while anantactl reads, and while less than CAPTURE_BYTES_PER_TICK came in a tick. So a capture takes only a part of
// the leader's time, and the nodes count the packets for which they have no room as lost.
#include "manager/io/services/capture_service.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/io/rpc/status_report.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "manager/core/state/addr_list.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/roster.h"
#include "manager/io/services/scatter.h"

#define CAPTURE_BYTES_PER_TICK (256 << 10)
#define CAPTURE_UNREAD_MAX (1u << 20) // then nobody is told to go on
#define CAPTURE_QUEUE_MAX (16u << 20) // then packets are left out
#define CAPTURE_GRACE_MS 10000 // for the packets that nodes still have when the time is over

struct capture {
	struct scatter scatter;
	bool has_begun; // at all nodes, and the requester knows it
	int64_t allowance; // bytes that may come before any node is told to go on
	uint32_t next; // whose turn that is
};

// Sends the last message to anantactl, and closes the capture.
static void finish_capture(struct scatter *r)
{
	struct message m = { .type = MESSAGE_CAPTURE_REPLY, .request_id = r->request_id };
	(void)server_send(r->asker, &m);
	scatter_close(r);
}

static void report_no_leader(struct scatter *r)
{
	struct error err = {};
	error_set(&err, ERR_UNAVAILABLE, "the managers have another leader: the capture has ended");
	server_send_error(r->asker, r->request_id, &err);
}

// ---- messages of nodes ----

// Reports to anantactl that a node sends no more packets, and why.
static void report_end(struct scatter *r, const char *node, const char *why)
{
	struct message m = { .type = MESSAGE_CAPTURE_REPLY, .request_id = r->request_id };
	m.capture.more = true;
	m.capture.is_cut_off = true;
	text_copy(m.capture.node, sizeof m.capture.node, node);
	text_copy(m.capture.ended, sizeof m.capture.ended, why);
	(void)server_send(r->asker, &m);
}

// Reports to anantactl once all nodes are capturing, so that a user who waits for this can cause the traffic of
// interest.
static void report_begun(struct scatter *r)
{
	struct capture *c = (struct capture *)r;
	struct message m = { .type = MESSAGE_CAPTURE_REPLY, .request_id = r->request_id, .capture.more = true };
	for (uint32_t i = 0; i < r->n_sources; i++)
		if (r->sources[i].node != nullptr && !r->sources[i].has_begun)
			return;
	if (!c->has_begun)
		(void)server_send(r->asker, &m);
	c->has_begun = true;
}

static void advance_capture(struct scatter *r)
{
	report_begun(r);
	if (r->n_active == 0)
		finish_capture(r);
}

// Asks the waiting nodes for their next messages, in round-robin order so that none starves.
static void let_go_on(struct scatter *r)
{
	struct capture *c = (struct capture *)r;
	c->allowance += CAPTURE_BYTES_PER_TICK;
	if (c->allowance > CAPTURE_BYTES_PER_TICK)
		c->allowance = CAPTURE_BYTES_PER_TICK;
	if (c->allowance <= 0 || conn_queued_bytes(r->asker->conn) >= CAPTURE_UNREAD_MAX)
		return;
	for (uint32_t i = 0; i < r->n_sources; i++) {
		struct scatter_source *source = &r->sources[c->next++ % r->n_sources];
		if (source->node == nullptr || !source->waits)
			continue;
		source->waits = false;
		scatter_send_step(r, source, CAPTURE_GO_ON);
	}
}

static const struct scatter_kind captures = { .size = sizeof(struct capture),
	                                          .tick = let_go_on,
	                                          .report_lost = report_end,
	                                          .advance = advance_capture,
	                                          .finish = finish_capture,
	                                          .report_no_leader = report_no_leader };

static int64_t bytes_of(const struct capture_reply *r)
{
	int64_t n = 0;
	for (uint32_t i = 0; i < r->n_packets; i++)
		n += (int64_t)(r->packets[i].n_bytes + sizeof r->packets[i]);
	return n;
}

void capture_service_on_reply(struct node *node, struct message *m)
{
	struct scatter_source *source;
	struct scatter *r = scatter_of_reply(node, &captures, m->capture.id, &source);
	if (r == nullptr || source->waits)
		return; // the capture is over, or the node was not asked for more
	const uint32_t n_packets = m->capture.n_packets;
	if (conn_queued_bytes(r->asker->conn) > CAPTURE_QUEUE_MAX) {
		source->n_left_out += n_packets;
		m->capture.n_packets = 0;
	}
	((struct capture *)r)->allowance -= bytes_of(&m->capture);
	source->waits = source->has_begun = true;
	m->request_id = r->request_id;
	m->capture.more = true;
	m->capture.n_lost += source->n_left_out;
	text_copy(m->capture.node, sizeof m->capture.node, node->name);
	(void)server_send(r->asker, m);
	m->capture.n_packets = n_packets; // they are freed with the message
	if (m->capture.ended[0] != '\0')
		scatter_end_source(r, source);
	else
		report_begun(r);
}

// ---- beginning ----

static int check_request(const struct scatter *running, const struct capture_request *r, struct error *err)
{
	if (running != nullptr)
		return error_set(err, ERR_CONFLICT,
		                 "%s is capturing packets, and only one capture runs at a time; try again later",
		                 running->asker->author);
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

// Returns the hosts of a VIP's DIPs as a set, which the caller frees with memory_free. Returns NULL if there is no such
// VIP, or if out of memory.
static struct node_name *list_hosts_of(const struct store *store, const struct ip_addr *addr, uint32_t *ret_n)
{
	const struct vip_config *vip = store_match_vip(store, addr);
	SCOPED(addr_list_fini) struct addr_list dips = {};
	if (vip == nullptr || addr_list_of_dips(vip, &dips) != 0)
		return nullptr;
	struct node_name *hosts = memory_array(dips.n, sizeof *hosts);
	if (hosts == nullptr)
		return nullptr;
	uint32_t n = 0;
	for (uint32_t i = 0; i < dips.n; i++) {
		const struct dip_info *dip = store_lookup_dip(store, &dips.items[i]);
		if (dip != nullptr)
			memcpy(hosts[n++].name, dip->host, NAME_BYTES);
	}
	*ret_n = node_names_make_set(hosts, n);
	return hosts;
}

// Begins the capture at the nodes that the request selects. Returns false if none of them is connected.
static bool begin_at_all(struct scatter *r, const struct capture_request *request)
{
	struct server *s = r->server;
	uint32_t n_hosts = 0;
	SCOPED_MEMORY struct node_name *hosts =
		request->skips_other_hosts ? list_hosts_of(&s->machine.state.store, &request->vip, &n_hosts) : nullptr;
	bool is_known = false;
	for (uint32_t i = s->roster->n; i > 0; i--) { // sending may close a peer and so take it out
		if (i > s->roster->n)
			continue;
		struct node *node = s->roster->items[i - 1];
		struct node_name key = {};
		text_copy(key.name, sizeof key.name, node->name);
		if (request->node[0] != '\0' && strcmp(request->node, node->name) != 0)
			continue;
		if (hosts != nullptr && node->role == ROLE_AGENT &&
		    sorted_lookup(&key, hosts, n_hosts, sizeof key, node_name_compare) == nullptr)
			continue;
		is_known = true;
		struct message m = { .type = MESSAGE_CAPTURE_REQUEST, .capture_request = *request };
		m.capture_request.id = r->id;
		(void)scatter_ask(r, node, &m);
	}
	return is_known;
}

static void add_text(char *buf, size_t size, const char *what, const struct ip_addr *addr)
{
	size_t used = strlen(buf);
	if (!ip_addr_is_unspecified(addr))
		text_format(buf + used, size - used, "%s%s %s", used > 0 ? ", " : "", what, IP_ADDR_TEXT(addr));
}

static void report_event(const struct scatter *scatter, const struct capture_request *r)
{
	struct server *s = scatter->server;
	const struct ip_addr *first = !ip_addr_is_unspecified(&r->vip)   ? &r->vip
	                              : !ip_addr_is_unspecified(&r->dip) ? &r->dip
	                                                                 : &r->client;
	char what[EVENT_CAUSE_BYTES] = "";
	add_text(what, sizeof what, "VIP", &r->vip);
	add_text(what, sizeof what, "client", &r->client);
	add_text(what, sizeof what, "DIP", &r->dip);
	const struct cluster_event e =
		event_make(EVENT_CAPTURE_BEGUN, IP_ADDR_TEXT(first), "by %s: %s; for %u s, at %u muxes and hosts",
	               scatter->asker->author, what, (r->duration_ms + 999) / 1000, scatter->n_active);
	event_service_add(s, &e);
	audit_service_note(s, AUDIT_RECORD, scatter->asker->author, conn_peer(scatter->asker->conn), e.what, e.object,
	                   e.cause);
}

static int begin_capture(struct peer *p, uint64_t request_id, const struct scatter *running,
                         const struct capture_request *request, struct error *err)
{
	TRY(check_request(running, request, err));
	struct scatter *r =
		scatter_open(&captures, p, request_id, p->server->roster->n, request->duration_ms + CAPTURE_GRACE_MS);
	if (r == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	((struct capture *)r)->allowance = CAPTURE_BYTES_PER_TICK;
	if (!begin_at_all(r, request)) {
		scatter_close(r);
		return error_set(err, ERR_NOT_FOUND, "%s%s is connected",
		                 request->node[0] != '\0' ? "no mux or host " : "no mux and no host", request->node);
	}
	report_event(r, request);
	if (r->n_active == 0)
		finish_capture(r);
	return 0;
}

void capture_service_on_request(struct peer *p, uint64_t request_id, const struct capture_request *request)
{
	struct scatter *running = scatter_of_kind(p->server, &captures, nullptr);
	struct error err = {};
	if (running != nullptr && p == running->asker && request->step == CAPTURE_END) {
		scatter_end_all(running); // the nodes still send their remaining packets
		return;
	}
	if (begin_capture(p, request_id, running, request, &err) != 0)
		server_send_error(p, request_id, &err);
}
