#include "hostagent/core/path/network/self_source.h"

#include "common/packet/address_nat.h"
#include "common/packet/capture/headers.h"
#include "hostagent/core/path/packet/addresses.h"

static struct addr_ref ref_of(const struct agent *a, const uint8_t *bytes)
{
	struct ip_addr addr;
	memcpy(addr.bytes, bytes, sizeof addr.bytes);
	return agent_lookup_ref(a, &addr);
}

static bool has_own_source(const struct agent *a, const uint8_t *frame, uint32_t n_bytes)
{
	if (n_bytes < ETH_BYTES + IP4_BYTES)
		return false;
	const uint8_t *ip = frame + ETH_BYTES;
	if (frame_ether_type(frame) == be16_from(ETHER_IP4))
		return ip[0] >> 4 == 4 && ((const struct ip4_header *)ip)->src == a->settings.address;
	if (frame_ether_type(frame) != be16_from(ETHER_IP6) || n_bytes < ETH_BYTES + IP6_BYTES)
		return false;
	return ip[0] >> 4 == 6 && ip6_addr_equal(((const struct ip6_header *)ip)->src, a->settings.address6);
}

static bool read_own_frame(const struct agent *a, const uint8_t *frame, uint32_t n_bytes, struct capture_headers *h)
{
	if (!has_own_source(a, frame, n_bytes))
		return false;
	capture_read_headers(frame, n_bytes, h);
	return h->n > 0;
}

// The flow of a frame at the machine's port, or of the packet that it quotes; or NULL.
static const struct flow_entry *find_flow_at_port(const struct agent *a, const struct capture_headers *h,
                                                  enum flow_direction direction)
{
	const struct capture_ends *e = &h->ends[h->n - 1];
	const bool is_from_client = (direction == FLOW_INBOUND) != e->is_quoted;
	const uint8_t *client = is_from_client ? e->src : e->dst;
	struct flow_tuple t = { .dip = ref_of(a, is_from_client ? e->dst : e->src),
		                    .remote = ref_of(a, client),
		                    .dip_port = is_from_client ? e->dst_port : e->src_port,
		                    .remote_port = is_from_client ? e->src_port : e->dst_port,
		                    .protocol = e->protocol };
	if (!e->has_ports || addr_ref_is_none(t.dip))
		return nullptr;
	if (addr_ref_is_ip6(t.dip)) {
		t.remote6 = client;
		t.remote = flow_table_addr_hash(&a->flows, client);
	}
	return flow_of_tuple(a, &t, FLOW_REPLY);
}

// If the service calls from its own port, its replies would look like its calls.
static struct addr_ref choose_source(const struct agent *a, const struct flow_entry *flow)
{
	if (flow == nullptr || flow_entry_is_as_is(flow) || flow_entry_port_at_vm(flow) == flow->dip_port)
		return ADDR_REF_NONE;
	return flow->vip;
}

void self_source_to_machine(struct agent *a, uint8_t *frame, uint32_t n_bytes)
{
	struct capture_headers h;
	if (!read_own_frame(a, frame, n_bytes, &h))
		return;
	struct addr_ref *shown = &a->self_source.shown[frame_ether_type(frame) == be16_from(ETHER_IP6)];
	if (!h.ends[0].is_fragment)
		*shown = choose_source(a, find_flow_at_port(a, &h, FLOW_INBOUND));
	if (!agent_config_vip_has(a->config, *shown, VIP_IS_SELF_SOURCE))
		return;
	address_nat_rewrite(frame + ETH_BYTES, n_bytes - ETH_BYTES, NAT_SOURCE, agent_addr_bytes(a, shown));
	// A permit in this place would let the filters translate the replies themselves.
	((struct eth_header *)frame)->src = (struct mac)AGENT_GATEWAY_MAC;
}

// Another server that has the VIP on an interface can be a real client with that address.
void self_source_from_machine(struct agent *a, uint8_t *frame, uint32_t n_bytes)
{
	struct capture_headers h;
	if (!read_own_frame(a, frame, n_bytes, &h))
		return;
	const struct addr_ref to = ref_of(a, h.ends[0].dst);
	if (!agent_config_vip_has(a->config, to, VIP_IS_SELF_SOURCE))
		return;
	if (!h.ends[0].is_fragment)
		a->self_source.is_reply = h.ends[h.n - 1].has_ports && find_flow_at_port(a, &h, FLOW_REPLY) == nullptr;
	const uint8_t *own = agent_own_addr(a, frame_ether_type(frame) == be16_from(ETHER_IP6));
	if (a->self_source.is_reply)
		address_nat_rewrite(frame + ETH_BYTES, n_bytes - ETH_BYTES, NAT_DESTINATION, own);
}
