#include "manager/clients/api/explain/explain_packet.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/covered.h"
#include "common/model/objects/machine.h"
#include "common/model/typed_addr.h"
#include "common/model/typed_port.h"
#include "common/packet/headers.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/rpc/network_cache.h"

#define EXAMPLE_PORT 49152 // the first one that clients choose from (RFC 6335 section 6)

int explain_place_parse(const char *text, struct ip_addr *ret_addr, uint16_t *ret_port, struct error *err)
{
	struct typed_host host;
	if (typed_host_parse(text, &host, err) != 0)
		return ERR_INVALID;
	*ret_addr = host.addr;
	*ret_port = typed_host_port(&host);
	return host.has_addr ? 0 : typed_addr_parse(host.name, ret_addr, err);
}

const char *explain_place_format(const struct ip_addr *addr, uint16_t port, char buf[IP_ENDPOINT_TEXT_BYTES])
{
	return port != 0 ? ip_endpoint_format(addr, port, buf) : ip_addr_format(addr, buf);
}

// Reads the destination, which is an address with an optional port, or a VIP as NAME[@TENANT][:PORT]. A protocol may
// follow the port.
static int read_destination(struct api_call *call, const char *text, struct explain_query *q)
{
	struct error why = {};
	struct vip_reference reference;
	struct typed_host host;
	if (typed_host_parse(text, &host, &why) != 0)
		return api_refuse(call, "destination: %s", why.text);
	if (host.protocol != 0 && q->protocol != 0 && host.protocol != q->protocol)
		return api_refuse(call, "protocol: contradicts the destination \"%.60s\"", text);
	if (host.protocol != 0)
		q->protocol = host.protocol;
	if (explain_place_parse(text, &q->dst, &q->dst_port, &why) == 0)
		return 0;
	if (vip_reference_parse(host.name, &reference, &(struct error){}) != 0)
		return api_refuse(call, "destination: %s", why.text);
	const int code = vip_find_addr(call, host.name, &q->dst);
	if (code != 0 && strcmp(call->err.field, "vip") == 0)
		error_rename_field(&call->err, "destination");
	return code;
}

// A member's packet to an address of its own subnets goes to its own network, even if the fabric has that address too.
static void keep_in_network(struct api_call *call, struct explain_trace *t)
{
	struct explain_query *q = &t->query;
	struct ip_addr dip;
	const struct network *network = network_cache_match(call->client, &q->src);
	if (network != nullptr && network_find_block(network, &q->dst) < 0 && network_to_dip(network, &q->dst, &dip))
		q->dst = dip;
	if (network != nullptr && network_find_block(network, &q->dst) >= 0)
		t->network = network;
}

// Parses the protocol. If `text` is null, *ret_protocol stays 0.
static int read_protocol(struct api_call *call, const char *text, uint8_t *ret_protocol)
{
	if (text == nullptr ||
	    (typed_protocol_parse(text, ret_protocol, nullptr) == 0 && !ip_protocol_is_tunnel(*ret_protocol)))
		return 0;
	return api_refuse(call, "protocol: must be tcp, udp, icmp or the number of another protocol, got \"%.20s\"", text);
}

static bool has_ports(uint8_t protocol)
{
	return protocol == IP_PROTO_TCP || protocol == IP_PROTO_UDP;
}

// Returns TCP, unless the VIP serves only UDP at the destination port.
static uint8_t guess_protocol(const struct explain_trace *t)
{
	const uint16_t port = t->query.dst_port;
	const bool is_udp = t->vip != nullptr && port != 0 &&
	                    vip_config_match_endpoint(t->vip, IP_PROTO_TCP, port) == nullptr &&
	                    vip_config_match_endpoint(t->vip, IP_PROTO_UDP, port) != nullptr;
	return is_udp ? IP_PROTO_UDP : IP_PROTO_TCP;
}

// Returns the port of the VIP's only endpoint with this protocol, or 0 if there are none or several.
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

static int complete_ports(struct api_call *call, struct explain_trace *t, const char *destination)
{
	struct explain_query *q = &t->query;
	if (q->protocol == 0)
		q->protocol = guess_protocol(t);
	if (!has_ports(q->protocol)) {
		q->src_port = q->dst_port = 0;
		return 0;
	}
	if (q->dst_port == 0 && t->vip != nullptr)
		q->dst_port = only_port(t->vip, q->protocol);
	if (q->dst_port == 0) {
		const bool is_ip6 = strchr(destination, ':') != nullptr && destination[0] != '[';
		return api_refuse(call, "destination: which port of %s? Use %s%s%s:PORT", destination, is_ip6 ? "[" : "",
		                  destination, is_ip6 ? "]" : "");
	}
	t->is_example = q->src_port == 0;
	if (t->is_example)
		q->src_port = EXAMPLE_PORT;
	q->wants_shares = t->is_example && (!t->is_outbound || t->network != nullptr);
	return 0;
}

// Fetches the objects of the packet's source and destination. The trace fetches the other objects as it meets them.
static int get_ends(struct api_call *call, struct explain_trace *t)
{
	const struct explain_query *q = &t->query;
	TRY(api_query(call, query_addr(OBJECT_DIP, QUERY_KEY, &q->src, 0)));
	keep_in_network(call, t);
	TRY(api_query_more(call, query_addr(OBJECT_DIP, QUERY_KEY, &q->dst, WITH_POLICY)));
	TRY(api_query_more(call, query_addr(OBJECT_VIP, QUERY_KEY, &q->dst, WITH_HISTORY)));
	return api_query_more(call, query_addr(OBJECT_VIP, QUERY_DIP, &q->dst, 0));
}

// Decides whether the packet comes from a VM or goes to a VIP.
static int find_direction(struct api_call *call, struct explain_trace *t, const char *source, const char *destination)
{
	const struct dip_info *sender = store_lookup_dip(t->state, &t->query.src);
	const bool is_from_vip = !ip_addr_is_unspecified(&t->query.source);
	if (is_from_vip && (sender == nullptr || !ip_addr_is_same_family(&t->query.source, &t->query.src)))
		return error_set(&call->err, ERR_INVALID,
		                 "address: needs an attached DIP of the same family as the sender, got %s", source);
	// With its own address, a server is a client like any other.
	t->is_outbound = is_from_vip || (sender != nullptr && !dip_info_is_machine(sender));
	if (!t->is_outbound)
		t->network = nullptr;
	t->vip = store_match_vip(t->state, &t->query.dst);
	const bool is_from_stopped_vm = sender == nullptr && store_lookup_address(t->state, &t->query.src) != nullptr;
	t->is_to_closed_vm = !is_from_stopped_vm && store_lookup_dip(t->state, &t->query.dst) != nullptr &&
	                     dip_policy_is_closed(store_lookup_policy(t->state, &t->query.dst)) &&
	                     !network_prefixes_contain(&t->state->settings, &t->query.dst);
	if (t->vip == nullptr && !t->is_outbound && !t->is_to_closed_vm)
		return error_set(&call->err, ERR_NOT_FOUND,
		                 "destination: %s is not a VIP, and no agent handles the packets that %s sends, so there is "
		                 "nothing to trace",
		                 destination, source);
	if (!ip_addr_is_same_family(&t->query.src, &t->query.dst))
		return api_refuse(call, "destination: %s and %s are of different families", source, destination);
	return 0;
}

int explain_packet_read(struct api_call *call, const json_t *args, struct explain_trace *t)
{
	struct explain_query *q = &t->query;
	const char *source = json_get_text(args, "source");
	const char *destination = json_get_text(args, "destination");
	struct error why = {};
	if (explain_place_parse(source, &q->src, &q->src_port, &why) != 0)
		return api_refuse(call, "source: %s", why.text);
	q->source = json_get_addr(args, "address");
	t->state = &call->state;
	TRY(read_protocol(call, json_string_value(json_object_get(args, "protocol")), &q->protocol));
	TRY(read_destination(call, destination, q));
	TRY(get_ends(call, t));
	TRY(find_direction(call, t, source, destination));
	return complete_ports(call, t, destination);
}
