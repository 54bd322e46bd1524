// anantactl explain: what happens to a packet, step by step, and why.
#include <string.h>

#include "common/base/memory.h"
#include "common/model/objects/machine.h"
#include "common/packet/headers.h"
#include "common/model/typed_addr.h"
#include "manager/cli/views/explain_view.h"
#include "manager/api/facts/vip_arrivals.h"

#define EXAMPLE_PORT 49152 // the first one that clients choose from (RFC 6335 section 6)

// ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT; port 0: none is given.
static enum status parse_place(const char *what, const char *text, struct ip_addr *ret_addr, uint16_t *ret_port)
{
	struct error err = { 0 };
	*ret_port = 0;
	if (typed_addr_parse(text, ret_addr, &err) == 0 || ip_endpoint_parse(text, ret_addr, ret_port, &err) == 0)
		return STATUS_DONE;
	cli_complain("%s: %s", what, err.text);
	return STATUS_USAGE;
}

// 0: it was not given.
static enum status parse_protocol(const struct cli *cli, uint8_t *ret_protocol)
{
	const char *text = options_get(cli->options, OPTION_PROTOCOL);
	uint64_t number = 0;
	*ret_protocol = 0;
	if (text == NULL)
		return STATUS_DONE;
	if (strcmp(text, "icmp") == 0)
		number = IP_PROTO_ICMP;
	else if (strcmp(text, "any") != 0 && (number = protocol_parse(text)) == 0)
		(void)text_parse_u64(text, 1, 254, &number);
	*ret_protocol = (uint8_t)number;
	if (number != 0 && !ip_protocol_is_tunnel(*ret_protocol))
		return STATUS_DONE;
	cli_complain("--protocol: must be tcp, udp, icmp or the number of another protocol, got \"%.20s\"", text);
	return STATUS_USAGE;
}

static bool has_ports(uint8_t protocol)
{
	return protocol == IP_PROTO_TCP || protocol == IP_PROTO_UDP;
}

// TCP, unless only UDP is served at that port.
static uint8_t guess_protocol(const struct explain_trace *t)
{
	const uint16_t port = t->query.dst_port;
	const bool is_udp = t->vip != NULL && port != 0 && vip_config_match_endpoint(t->vip, IP_PROTO_TCP, port) == NULL &&
	                    vip_config_match_endpoint(t->vip, IP_PROTO_UDP, port) != NULL;
	return is_udp ? IP_PROTO_UDP : IP_PROTO_TCP;
}

// The port of the only endpoint of this protocol; 0: there is none, or there are several.
static uint16_t only_port(const struct vip_config *vip, uint8_t protocol)
{
	uint16_t port = 0;
	uint32_t n = 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (vip->endpoints[i].protocol == protocol) {
			port = vip->endpoints[i].port;
			n++;
		}
	return n == 1 ? port : 0;
}

static enum status complete_ports(struct explain_trace *t, const char *const *texts)
{
	struct explain_query *q = &t->query;
	if (q->protocol == 0)
		q->protocol = guess_protocol(t);
	if (!has_ports(q->protocol)) {
		q->src_port = q->dst_port = 0;
		return STATUS_DONE;
	}
	if (q->dst_port == 0 && t->vip != NULL)
		q->dst_port = only_port(t->vip, q->protocol);
	if (q->dst_port == 0) {
		cli_complain("explain: which port of %s? Say %s:PORT", texts[1], texts[1]);
		return STATUS_USAGE;
	}
	t->is_example = q->src_port == 0;
	if (t->is_example)
		q->src_port = EXAMPLE_PORT;
	q->wants_shares = t->is_example && !t->is_outbound;
	return STATUS_DONE;
}

// The trace fetches the other objects as it meets them.
static enum status get_ends(struct cli *cli, struct explain_trace *t)
{
	t->state = &cli->state;
	const enum status status = cli_query_both(cli, query_addr(OBJECT_VIP, QUERY_KEY, &t->query.dst, WITH_HISTORY),
	                                          query_addr(OBJECT_DIP, QUERY_KEY, &t->query.src, 0));
	return status != STATUS_DONE ? status : cli_query_more(cli, query_addr(OBJECT_VIP, QUERY_DIP, &t->query.dst, 0));
}

// From a VM, or to a VIP.
static enum status complete(struct explain_trace *t, const char *const *texts)
{
	const struct dip_info *sender = store_lookup_dip(t->state, &t->query.src);
	const bool is_from_vip = !ip_addr_is_unspecified(&t->query.source);
	if (is_from_vip && (sender == NULL || !ip_addr_is_same_family(&t->query.source, &t->query.src))) {
		cli_complain("--address: needs an attached DIP of the same family as the sender, got %s", texts[0]);
		return STATUS_REFUSED;
	}
	// With its own address, a server is a client like any other.
	t->is_outbound = is_from_vip || (sender != NULL && !dip_info_is_machine(sender));
	t->vip = store_match_vip(t->state, &t->query.dst);
	if (t->vip == NULL && !t->is_outbound) {
		cli_complain("explain: %s is not a VIP, and %s is not a VM's address: such packets do not come here", texts[1],
		             texts[0]);
		return STATUS_REFUSED;
	}
	if (!ip_addr_is_same_family(&t->query.src, &t->query.dst)) {
		cli_complain("explain: %s and %s are of different families", texts[0], texts[1]);
		return STATUS_USAGE;
	}
	return complete_ports(t, texts);
}

static enum status trace(struct cli *cli, struct explain_trace *t)
{
	if (vip_arrivals_ask(cli->client, t->vip != NULL ? &t->vip->vip : &t->query.dst, &cli->nodes, &t->err) != 0)
		return cli_report(&t->err);
	t->muxes = &cli->nodes;
	explain_trace_run(cli, t);
	return STATUS_DONE;
}

static enum status show(struct cli *cli, struct explain_trace *t)
{
	if (cli->options->is_json)
		cli_print_json(explain_view_json(t));
	else
		explain_view_print(t);
	return t->err.code == 0 ? STATUS_DONE : cli_report(&t->err);
}

static enum status explain(struct cli *cli, const char *operand)
{
	const char *const *texts = cli->options->operands + 1;
	struct explain_trace *t = memory_array(1, sizeof *t);
	if (t == NULL)
		return cli_report(&(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
	enum status status = parse_place("CLIENT", texts[0], &t->query.src, &t->query.src_port);
	if (status == STATUS_DONE)
		status = parse_place("VIP", texts[1], &t->query.dst, &t->query.dst_port);
	if (status == STATUS_DONE)
		status = parse_protocol(cli, &t->query.protocol);
	if (status == STATUS_DONE && options_has(cli->options, OPTION_ADDRESS))
		status = cli_parse_addr("--address", options_get(cli->options, OPTION_ADDRESS), &t->query.source);
	if (status == STATUS_DONE)
		status = get_ends(cli, t);
	if (status == STATUS_DONE)
		status = complete(t, texts);
	if (status == STATUS_DONE)
		status = trace(cli, t);
	if (status == STATUS_DONE)
		status = show(cli, t);
	memory_free(t);
	return status;
}

const struct command explain_commands[] = {
	{ "explain", NULL, "CLIENT[:PORT] VIP[:PORT]", 0, OPTION_PROTOCOL | OPTION_ADDRESS,
	  "trace a packet step by step. For a VM's packet, give DIP[:PORT] DESTINATION:PORT",
	  "explain 198.51.100.7:40000 203.0.113.10:80", explain },
	{ 0 },
};
