#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/clients/api/explain/explain_json.h"
#include "manager/clients/api/explain/explain_packet.h"
#include "manager/clients/api/facts/caller.h"
#include "manager/clients/rpc/traffic_fetch.h"

static int show_explanation(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED_MEMORY struct explain_trace *t = memory_array(1, sizeof *t);
	if (t == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	TRY(explain_packet_read(call, args, t));
	const struct ip_addr *vip = t->vip != nullptr ? &t->vip->vip : &t->query.dst;
	TRY(vip_arrivals_ask(call->client, vip, &call->nodes, &call->err));
	if (!t->is_outbound && !t->is_to_closed_vm)
		TRY(traffic_fetch_findings(call->client, vip, &call->failing, &call->err));
	t->muxes = &call->nodes;
	t->failing = call->failing;
	explain_trace_run(call->client, t);
	if (caller_is_refused(call, &t->err))
		return error_copy(&call->err, &t->err);
	*ret_result = explain_json_make(t);
	return 0;
}

static const struct shape shapes[] = {
	{ "ExplainVerdict", "'delivered'|'dropped'|'sent'|'answered'|'held'|'own'", "What a node does with a packet." },
	{ "ExplainLine", "{topic: string, text: string}", "One line of `anantactl explain`." },
	{ "ExplainStep",
	  "{place: 'router'|'mux'|'host'|'vm'|'server', name: string|null, "
	  "outcome: 'passed'|'delivered'|'answered'|'held'|'dropped'|'unknown' (`unknown`: the node could not be asked), "
	  "text: string (a summary), warning: string|null (why a connection may fail although the packet passes), "
	  "reply: boolean (the step is about the reply to a packet of a VM), lines: [ExplainLine]}",
	  "A place on the packet's way. The way ends at the first step whose outcome is not `passed`. Later steps show "
	  "what would happen if the packet got there." },
	{ "ExplainMux",
	  "{name: string|null, state: string|null, verdict: ExplainVerdict|null, reason: string|null, overloaded: boolean, "
	  "endpoint: boolean, bucket: integer, buckets: integer, owner: address|null, had_other_owners: boolean, "
	  "pinned: boolean, leased: boolean, whole: boolean, dip: address|null, tunnel_from: address|null, "
	  "tunnel_to: address|null, locator: address|null (at which the fabric reaches that member), "
	  "shares: [{dip: address, buckets: integer}], "
	  "cached: boolean (the kernel carries the flow)}",
	  "The answer of the mux." },
	{ "ExplainHost",
	  "{name: string, verdict: ExplainVerdict|null, reason: string|null, flow: string|null, silent_s: integer|null, "
	  "begins: boolean, direct: boolean, whole: boolean, as_is: boolean, dip: address|null, dip_port: integer, "
	  "interface: string|null, client_port_at_vm: integer, vip: address|null, vip_port: integer, owners: [address], "
	  "sent_to: address|null, answer_verdict: ExplainVerdict|null, answer_reason: string|null, "
	  "locator: address|null (at which the fabric reaches the member that it is sent to), "
	  "next_hop: address|null (the member that a route of the private network leads to), "
	  "cached: boolean (the kernel carries the flow)}",
	  "The answer of a host's agent." },
	{ "Explanation",
	  "{direction: 'inbound'|'outbound', source: address|null, source_port: integer, destination: address|null, "
	  "destination_port: integer, protocol: string, example: boolean (the source port was chosen for you), "
	  "result: ExplainVerdict|null, reason: string|null, error: string|null (why the trace ends early), "
	  "error_code: string|null, announced_by: [string], withdrawn: boolean, over_limits: boolean, "
	  "over_fair_share: boolean, mux: ExplainMux|null, hosts: [ExplainHost], steps: [ExplainStep]}",
	  "The way of one packet." },
	{ 0 },
};

static const struct operation operations[] = {
	{ "explain.show", "GET", "/v1/explain", "Trace a packet",
	  "Asks a mux and the hosts what they would do with a packet to a VIP or from a VM. No packet is sent.",
	  ARGUMENTS(
		  ARG("source", ARG_TEXT, IN_QUERY, "A client or a DIP: ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT.",
	          .is_required = true),
		  ARG("destination", ARG_TEXT, IN_QUERY,
	          "In the same form, or a VIP's name. A VIP with one endpoint needs no port.", .is_required = true),
		  ARG("protocol", ARG_TEXT, IN_QUERY,
	          "tcp, udp, icmp or a number. The default is tcp, or udp if the port serves only that."),
		  ARG("address", ARG_ADDRESS, IN_QUERY, "The VIP from which the DIP sends, or an address that it routes for.")),
	  .result = "Explanation", .run = show_explanation },
	{ 0 },
};

const struct api_area explain_area = {
	.title = "Explain", .text = "What happens to a packet, and why.", .operations = operations, .shapes = shapes
};
