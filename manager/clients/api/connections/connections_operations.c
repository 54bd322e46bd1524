// Lists and closes the connections that the hosts track.
#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/connection_order.h"
#include "common/model/typed_addr.h"
#include "common/model/typed_port.h"
#include "common/packet/headers.h"
#include "manager/clients/api/names/vip_find.h"

// ---- the request ----

// Parses HOST[:PORT[/PROTOCOL]] into *ret_host, and gives the request its protocol.
static int read_host(struct api_call *call, const char *field, const char *text, struct connections_request *r,
                     struct typed_host *ret_host)
{
	struct error why = {};
	if (typed_host_parse(text, ret_host, &why) != 0)
		return api_refuse(call, "%s: %s", field, why.text);
	if (ret_host->path[strspn(ret_host->path, "/")] != '\0')
		return api_refuse(call, "%s: must not have a path", field);
	if (ret_host->protocol != 0 && r->protocol != 0 && ret_host->protocol != r->protocol)
		return api_refuse(call, "%s: its protocol contradicts another argument", field);
	if (ret_host->protocol != 0)
		r->protocol = ret_host->protocol;
	return 0;
}

static struct end_filter filter_of_host(const struct typed_host *host)
{
	const struct ip_prefix one = { host->addr, ip_addr_is_v4(&host->addr) ? 32 : 128 };
	return (struct end_filter){ .addrs = { one, true }, .port = typed_host_port(host) };
}

static int read_vip(struct api_call *call, const json_t *args, struct connections_request *r)
{
	struct typed_host host;
	if (json_given(args, "vip") == nullptr)
		return 0;
	TRY(read_host(call, "vip", json_get_text(args, "vip"), r, &host));
	if (!host.has_addr)
		TRY(vip_find_addr(call, host.name, &host.addr));
	r->vip = filter_of_host(&host);
	return 0;
}

static int read_end(struct api_call *call, const json_t *args, const char *field, struct connections_request *r,
                    struct end_filter *ret_filter)
{
	const char *text = json_get_text(args, field);
	struct error why = {};
	struct typed_host host;
	if (json_given(args, field) == nullptr)
		return 0;
	if (typed_host_parse(text, &host, nullptr) == 0 && host.has_addr && typed_host_port(&host) != 0) {
		*ret_filter = filter_of_host(&host);
		return read_host(call, field, text, r, &host);
	}
	ret_filter->addrs.is_set = true;
	if (typed_prefix_parse(text, &ret_filter->addrs.prefix, &why) != 0)
		return api_refuse(call, "%s: %s", field, why.text);
	if (!ip_prefix_is_clean(&ret_filter->addrs.prefix))
		return api_refuse(call, "%s: \"%.60s\" has bits set beyond its length", field, text);
	return 0;
}

static int read_request(struct api_call *call, const json_t *args, struct connections_request *r)
{
	struct error why = {};
	const char *direction = json_get_text(args, "direction");
	r->limit = json_given(args, "limit") != nullptr ? (uint32_t)json_get_number(args, "limit") : CONNECTIONS_DEFAULT;
	if (direction[0] != '\0')
		r->direction = strcmp(direction, "inbound") == 0 ? CONNECTION_INBOUND : CONNECTION_OUTBOUND;
	if (json_given(args, "protocol") != nullptr &&
	    typed_protocol_parse(json_get_text(args, "protocol"), &r->protocol, &why) != 0)
		return api_refuse(call, "protocol: %s", why.text);
	TRY(read_end(call, args, "dip", r, &r->dip));
	TRY(read_end(call, args, "client", r, &r->remote));
	return read_vip(call, args, r);
}

static int read_page(struct api_call *call, const json_t *args, struct connections_request *r)
{
	const char *state = json_get_text(args, "state");
	const char *cursor = json_get_text(args, "cursor");
	if (json_given(args, "state") != nullptr && !connection_state_is_known(state))
		return api_refuse(call, "state: must be open, closed, remembered, or a flow's state such as established");
	const size_t n_digits = strspn(cursor, "0123456789abcdef");
	if (cursor[0] != '\0' && (n_digits != sizeof r->after - 1 || cursor[n_digits] != '\0'))
		return api_refuse(call, "cursor: must be the `next` of the previous page");
	text_copy(r->state, sizeof r->state, state);
	text_copy(r->after, sizeof r->after, cursor);
	return 0;
}

// ---- the result ----

static json_t *make_protocol(uint8_t protocol)
{
	if (ip_protocol_is_icmp(protocol))
		return json_string(protocol == IP_PROTO_ICMP ? "icmp" : "icmp6");
	const char *name = protocol_name(protocol);
	return name != nullptr ? json_string(name) : json_sprintf("%u", protocol);
}

static json_t *make_connection(const struct listed_connection *c)
{
	return json_pack(
		"{s:o, s:s, s:o, s:i, s:o, s:i, s:o, s:i, s:o, s:i, s:b, s:s, s:I, s:I, s:b, s:s?}", "protocol",
		make_protocol(c->protocol), "direction", c->direction == CONNECTION_INBOUND ? "inbound" : "outbound", "remote",
		json_from_addr(&c->remote.addr), "remote_port", c->remote.port, "vip", json_from_addr(&c->vip.addr), "vip_port",
		c->vip.port, "dip", json_from_addr(&c->dip.addr), "dip_port", c->dip.port, "remote_at_vm",
		json_from_addr(&c->remote_at_vm.addr), "remote_port_at_vm", c->remote_at_vm.port, "as_is", c->as_is, "state",
		c->state, "idle_s", (json_int_t)c->idle_s, "age_s", (json_int_t)c->age_s, "age_is_exact", c->is_age_exact,
		"host", c->host[0] != '\0' ? c->host : nullptr);
}

static json_t *make_missing(const struct connections_reply *r)
{
	json_t *missing = json_array();
	for (const struct missing_host *h = r->missing; h != nullptr && h < r->missing + r->n_missing; h++)
		json_array_append_new(missing, json_pack("{s:s, s:s}", "host", h->name, "reason", h->reason));
	return missing;
}

static json_t *make_next(const struct connections_reply *r)
{
	char key[CONNECTION_KEY_BYTES];
	if (!r->is_paged || r->n_left_out == 0 || r->n_items == 0)
		return json_null();
	struct listed_connection last = r->items[r->n_items - 1];
	last.phase = connection_phase_of(last.state);
	return json_string(connection_format_key(&last, key));
}

static json_t *make_list(const struct connections_reply *r)
{
	json_t *connections = json_array();
	for (uint32_t i = 0; i < r->n_items; i++)
		json_array_append_new(connections, make_connection(&r->items[i]));
	return json_pack("{s:o, s:o, s:I, s:I, s:I, s:I, s:o}", "connections", connections, "next", make_next(r),
	                 "left_out", (json_int_t)r->n_left_out, "kernel_only", (json_int_t)r->n_kernel_only,
	                 "hosts_answered", (json_int_t)r->n_answered, "hosts_missing", (json_int_t)r->n_unanswered,
	                 "missing", make_missing(r));
}

static int list_connections(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct message request = { .type = MESSAGE_CONNECTIONS_REQUEST };
	struct connections_request *r = &request.connections_request;
	SCOPED(message_fini) struct message reply = {};
	TRY(read_request(call, args, r));
	TRY(read_page(call, args, r));
	TRY(client_request(call->client, &request, MESSAGE_CONNECTIONS_REPLY, &reply, &call->err));
	if (!reply.connections.is_paged && (r->state[0] != '\0' || r->after[0] != '\0'))
		return error_set(&call->err, ERR_VERSION, "the leader is too old to list connections by state or in pages");
	*ret_result = make_list(&reply.connections);
	return 0;
}

static int close_connections(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct message request = { .type = MESSAGE_CLOSE_REQUEST };
	struct connections_request *r = &request.connections_request;
	struct message reply;
	const bool is_dry_run = json_get_flag(args, "dry_run");
	// A script's unset variable must not widen the filter.
	static const char *const filters[] = { "vip", "dip", "client", "protocol", "direction" };
	for (size_t i = 0; i < countof(filters); i++)
		if (json_is_null(json_object_get(args, filters[i])))
			return api_refuse(call, "%s: must not be null; leave it out to match any", filters[i]);
	TRY(read_request(call, args, r));
	const bool has_address = r->vip.addrs.is_set || r->dip.addrs.is_set || r->remote.addrs.is_set;
	if (!has_address && !json_get_flag(args, "all"))
		return api_refuse(call, "all: is needed to close connections without naming a VIP, a backend or a client");
	if (has_address && json_get_flag(args, "all"))
		return api_refuse(call, "all: cannot be combined with a VIP, a backend or a client");
	r->action = is_dry_run ? CONNECTIONS_COUNT_OPEN : CONNECTIONS_CLOSE;
	TRY(client_request(call->client, &request, MESSAGE_CONNECTIONS_REPLY, &reply, &call->err));
	const struct connections_reply *done = &reply.connections;
	*ret_result = json_pack("{s:s, s:o*, s:I, s:I, s:I, s:o}", "result", done->n_closed > 0 ? "closed" : "unchanged",
	                        "dry_run", is_dry_run ? json_true() : nullptr, "closed", (json_int_t)done->n_closed,
	                        "hosts_answered", (json_int_t)done->n_answered, "hosts_missing",
	                        (json_int_t)done->n_unanswered, "missing", make_missing(done));
	message_fini(&reply);
	return 0;
}

static const struct shape shapes[] = {
	{ "Connection",
	  "{protocol: string, direction: 'inbound'|'outbound', "
	  "remote: address (the client, or the server of an outbound connection), remote_port: integer, "
	  "vip: address (or the host's outside address), vip_port: integer, dip: address, dip_port: integer, "
	  "remote_at_vm: address (the remote as the backend sees it), remote_port_at_vm: integer, "
	  "as_is: boolean (the backend sees the VIP in place of its DIP), state: string (`remembered`: a client that "
	  "affinity keeps), idle_s: integer, age_s: integer, "
	  "age_is_exact: boolean (otherwise it may be older, as after a restart of its agent or a move), "
	  "host: string|null}",
	  "A connection through a VIP." },
	{ "ConnectionList",
	  "{connections: [Connection], next: string|null, left_out: integer (further connections that match), "
	  "kernel_only: integer (single UDP queries of any client, which a shared uplink counts but does not list), "
	  "hosts_answered: integer, hosts_missing: integer (hosts whose connections are neither listed nor counted), "
	  "missing: [{host: string, reason: string}] (up to 32 of them)}",
	  "A page of the connections that match, with the open ones first. It is incomplete unless `hosts_missing` is 0." },
	{ "ClosedConnections",
	  "{result: 'closed'|'unchanged', dry_run?: boolean, closed: integer, hosts_answered: integer, "
	  "hosts_missing: integer (hosts that may have kept their connections), "
	  "missing: [{host: string, reason: string}] (up to 32 of them)}",
	  "The number of connections that were closed, or would be." },
	{ 0 },
};

#define ARGS_FILTER(place)                                                            \
	ARG("vip", ARG_TEXT, place, "A VIP's address or name, with or without :PORT."),   \
		ARG("dip", ARG_TEXT, place, "A backend: ADDRESS, ADDRESS:PORT or a prefix."), \
		ARG("client", ARG_TEXT, place, "The remote end, in the same form."),          \
		ARG("protocol", ARG_TEXT, place, "tcp, udp, icmp, icmp6 or a number."),       \
		ARG("direction", ARG_WORD, place, "Only this direction.", .shape = "'inbound'|'outbound'")

static_assert(PAGE_ITEMS_MAX <= CONNECTIONS_MAX, "a page fits into a reply");

static const struct operation operations[] = {
	{ "connection.list", "GET", "/v1/connections", "List connections",
	  "Asks the hosts for their inbound and SNAT connections. A tenant gets those of its VIPs.",
	  ARGUMENTS(ARGS_FILTER(IN_QUERY),
	            ARG("state", ARG_TEXT, IN_QUERY, "open, closed, remembered, or a flow's state such as established."),
	            ARGS_PAGE),
	  .result = "ConnectionList", .run = list_connections },
	{ "connection.close", "POST", "/v1/connections/close", "Close connections",
	  "Both ends of a TCP connection get a reset, and other flows are removed. The backends forget these clients' "
	  "affinity. A tenant needs the verb `drain`.",
	  ARGUMENTS(ARGS_FILTER(IN_BODY), ARG("all", ARG_FLAG, IN_BODY, "Needed without `vip`, `dip` and `client`."),
	            ARG_DRY_RUN),
	  .result = "ClosedConnections", .run = close_connections },
	{ 0 },
};

const struct api_area connections_area = {
	.title = "Connections", .text = "The connections that the hosts track.", .operations = operations, .shapes = shapes
};
