#include "manager/io/services/connections_service.h"

#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/model/objects/connection_order.h"
#include "common/model/value_text.h"
#include "manager/core/queries/connection_query.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/reply_filters.h"
#include "manager/io/peers/roster.h"
#include "manager/io/peers/shares.h"
#include "manager/io/services/scatter.h"

struct listing {
	struct scatter scatter;
	struct account *account; // in which it has a slot
	struct connection_query query;
	uint32_t n_tried; // of the query's hosts
};

static void note_missing(struct scatter *r, const char *host, const char *why)
{
	const struct sight sight = peer_sight(r->asker);
	connection_query_note_missing(&((struct listing *)r)->query, &sight, host, why);
}

static void send_list(struct scatter *r)
{
	struct connection_query *q = &((struct listing *)r)->query;
	connection_page_sort(&q->reply);
	struct message m = { .type = MESSAGE_CONNECTIONS_REPLY, .request_id = r->request_id, .connections = q->reply };
	(void)server_send(r->asker, &m);
	scatter_close(r);
}

static void ask_host(struct listing *l, const char *name)
{
	struct scatter *r = &l->scatter;
	const struct sight sight = peer_sight(r->asker);
	struct node *node = roster_lookup(r->server->roster, ROLE_AGENT, name);
	struct message m = { .type = MESSAGE_CONNECTIONS_REQUEST };
	m.connections_request = connection_query_for_host(&l->query, &sight);
	m.connections_request.id = r->id;
	if (node == nullptr || !scatter_ask(r, node, &m))
		note_missing(r, name, "it is not connected");
}

static void ask_next_hosts(struct scatter *r)
{
	struct listing *l = (struct listing *)r;
	while (r->n_active < CONNECTIONS_HOSTS_AT_ONCE && l->n_tried < l->query.n_hosts)
		ask_host(l, l->query.hosts[l->n_tried++].text);
	if (r->n_active == 0)
		send_list(r);
}

static void redirect_requester(struct scatter *r)
{
	server_send_redirect(r->asker, r->request_id);
}

static void release_listing(struct scatter *r)
{
	struct listing *l = (struct listing *)r;
	account_release(l->account, SLOT_STATUS);
	connection_query_fini(&l->query);
}

static const struct scatter_kind listings = { .size = sizeof(struct listing),
	                                          .report_lost = note_missing,
	                                          .advance = ask_next_hosts,
	                                          .finish = send_list,
	                                          .report_no_leader = redirect_requester,
	                                          .release = release_listing };

static struct listing *open_listing(struct peer *p, const struct message *m, struct error *err)
{
	const struct sight sight = peer_sight(p);
	SCOPED(connection_query_fini) struct connection_query query = {};
	if (connection_query_init(&query, &sight, &m->connections_request, err) != 0)
		return nullptr;
	struct listing *l = (struct listing *)scatter_open(&listings, p, m->request_id, query.n_hosts, CONNECTIONS_MS);
	if (l == nullptr) {
		error_set(err, ERR_NO_MEMORY, "out of memory");
		return nullptr;
	}
	l->query = TAKE(query);
	l->account = account_take(p->account, SLOT_STATUS);
	return l;
}

constexpr size_t FILTER_TEXT_BYTES = IP_PREFIX_TEXT_BYTES + sizeof " port 65535";

static const char *format_filter(const struct end_filter *f, char buf[FILTER_TEXT_BYTES])
{
	const char *addrs = f->addrs.is_set ? IP_PREFIX_TEXT(&f->addrs.prefix) : "any";
	if (f->port == 0)
		text_copy(buf, FILTER_TEXT_BYTES, addrs);
	else
		text_format(buf, FILTER_TEXT_BYTES, "%s port %u", addrs, f->port);
	return buf;
}

// The record comes first, since the requester may be gone when the hosts have answered.
static void audit_closing(const struct peer *p, const struct connections_request *r)
{
	static const char *const directions[] = { "any", "inbound", "outbound" };
	char ends[3][FILTER_TEXT_BYTES];
	char protocol[8] = "any";
	char text[sizeof ends + 80];
	if (r->protocol != 0)
		text_format(protocol, sizeof protocol, "%u", r->protocol);
	text_format(text, sizeof text, "vip %s, dip %s, client %s, protocol %s, direction %s",
	            format_filter(&r->vip, ends[0]), format_filter(&r->dip, ends[1]), format_filter(&r->remote, ends[2]),
	            protocol, directions[r->direction]);
	const struct end_filter *subject = r->vip.addrs.is_set ? &r->vip : &r->dip;
	audit_service_peer_note(p, "connections-closed",
	                        subject->addrs.is_set ? IP_ADDR_TEXT(&subject->addrs.prefix.addr) : "cluster", text);
}

void connections_service_on_request(struct peer *p, struct message *m)
{
	struct error err = {};
	struct listing *l = nullptr;
	uint32_t n_running;
	struct connections_request *r = &m->connections_request;
	// The message's type has decided the rights, so it also limits the action.
	if (m->type == MESSAGE_CONNECTIONS_REQUEST)
		r->action = CONNECTIONS_LIST;
	else if (r->action == CONNECTIONS_LIST)
		r->action = CONNECTIONS_COUNT_OPEN;
	if (r->action != CONNECTIONS_LIST)
		r->limit = 0;
	(void)scatter_of_kind(p->server, &listings, &n_running);
	if (n_running >= SERVER_QUERIES_MAX)
		error_because(&err, REASON_BUSY, "%u lists of connections are being made, which is the limit; try again",
		              n_running);
	else
		l = open_listing(p, m, &err);
	if (l != nullptr && r->action == CONNECTIONS_CLOSE)
		audit_closing(p, r);
	if (l != nullptr)
		ask_next_hosts(&l->scatter);
	else
		server_send_error(p, m->request_id, &err);
}

void connections_service_on_reply(struct node *node, struct message *m)
{
	struct scatter_source *source;
	struct listing *l = (struct listing *)scatter_of_reply(node, &listings, m->connections.id, &source);
	if (l == nullptr)
		return; // too late
	const struct mono_time began = server_now();
	const struct sight sight = peer_sight(l->scatter.asker);
	connection_query_merge(&l->query, &sight, node->name, &m->connections);
	account_charge_work(l->account, began);
	scatter_end_source(&l->scatter, source);
}
