#include "hostagent/core/path/moves/move_wire.h"

#include <string.h>

#include "hostagent/core/flows/flow_state.h"

enum { DIP_AT = 1, NUMBER_AT = 17 };
enum { VIP_AT = 16, PORTS_AT = 32, PROTOCOL_AT = 40, STATE_AT = 41, IDLE_AT = 42, ISN_AT = 46 };
enum { STATE_AS_IS = 0x40 };

static void write_record(const struct flow_record *r, uint8_t *to)
{
	const be16 ports[] = { r->dip_port, r->vip_port, r->remote_port, r->shown_port };
	memcpy(to, r->remote.bytes, sizeof r->remote.bytes);
	memcpy(to + VIP_AT, r->vip.bytes, sizeof r->vip.bytes);
	memcpy(to + PORTS_AT, ports, sizeof ports);
	to[PROTOCOL_AT] = r->protocol;
	to[STATE_AT] = r->as_is ? r->state | STATE_AS_IS : r->state;
	store32(to + IDLE_AT, be32_from(r->idle_s));
	store32(to + ISN_AT, be32_from(r->vm_isn));
}

size_t move_wire_write(const struct move_message *m, uint8_t *bytes)
{
	bytes[0] = (uint8_t)m->kind;
	memcpy(bytes + DIP_AT, m->dip.bytes, sizeof m->dip.bytes);
	store32(bytes + NUMBER_AT, be32_from((uint32_t)(m->number >> 32)));
	store32(bytes + NUMBER_AT + 4, be32_from((uint32_t)m->number));
	for (size_t i = 0; i < m->n_records; i++)
		write_record(&m->records[i], bytes + MOVE_HEAD_BYTES + i * MOVE_RECORD_BYTES);
	return MOVE_HEAD_BYTES + (size_t)m->n_records * MOVE_RECORD_BYTES;
}

// Returns true if the address is set and has the DIP's family. An IPv4 address must not look like a handle or a hash
// (addr_ref.h).
static bool fits_dip(const struct ip_addr *addr, const struct ip_addr *dip)
{
	return !ip_addr_is_unspecified(addr) && ip_addr_is_same_family(addr, dip) &&
	       !(ip_addr_is_v4(addr) && addr_ref_is_ip6(addr_ref_of_ip4(ip_addr_to_v4(addr))));
}

static bool read_record(const uint8_t *from, const struct ip_addr *dip, struct flow_record *r)
{
	*r = (struct flow_record){ .dip_port = load16(from + PORTS_AT),
		                       .vip_port = load16(from + PORTS_AT + 2),
		                       .remote_port = load16(from + PORTS_AT + 4),
		                       .shown_port = load16(from + PORTS_AT + 6),
		                       .protocol = from[PROTOCOL_AT],
		                       .state = from[STATE_AT] & (uint8_t)~STATE_AS_IS,
		                       .as_is = (from[STATE_AT] & STATE_AS_IS) != 0,
		                       .idle_s = be32_to(load32(from + IDLE_AT)),
		                       .vm_isn = be32_to(load32(from + ISN_AT)) };
	memcpy(r->remote.bytes, from, sizeof r->remote.bytes);
	memcpy(r->vip.bytes, from + VIP_AT, sizeof r->vip.bytes);
	const uint32_t state = r->state & ~FLOW_IS_SNAT;
	const bool has_ports = r->protocol == IP_PROTO_TCP || r->protocol == IP_PROTO_UDP;
	const bool may_show = has_ports && (r->state & FLOW_IS_SNAT) == 0;
	// The flow of a VM that calls its own VIP has no remote.
	const struct ip_addr nobody = ip_addr_is_v4(dip) ? ip_addr_from_v4(0) : (struct ip_addr){};
	const bool is_self_call =
		may_show && r->shown_port == 0 && ip_addr_equal(&r->remote, &nobody) && !ip_addr_equal(&r->vip, dip);
	if (r->as_is && (r->shown_port != 0 || is_self_call || ip_addr_equal(&r->vip, dip)))
		return false;
	return state != FLOW_FREE && state < FLOW_STATE_COUNT && flow_state_fits(r->protocol, state) &&
	       !ip_protocol_is_tunnel(r->protocol) && (r->shown_port == 0 || may_show) &&
	       (is_self_call || fits_dip(&r->remote, dip)) && fits_dip(&r->vip, dip);
}

int move_wire_read(const uint8_t *bytes, size_t n, struct move_message *ret_message)
{
	struct move_message *m = ret_message;
	if (n < MOVE_HEAD_BYTES || n > MOVE_MESSAGE_BYTES_MAX || (n - MOVE_HEAD_BYTES) % MOVE_RECORD_BYTES != 0 ||
	    bytes[0] < MOVE_FETCH || bytes[0] > MOVE_YIELDED || (bytes[0] != MOVE_FLOWS && n != MOVE_HEAD_BYTES))
		return ERR_MALFORMED;
	m->kind = (enum move_kind)bytes[0];
	memcpy(m->dip.bytes, bytes + DIP_AT, sizeof m->dip.bytes);
	m->number = (uint64_t)be32_to(load32(bytes + NUMBER_AT)) << 32 | be32_to(load32(bytes + NUMBER_AT + 4));
	m->n_records = (uint32_t)((n - MOVE_HEAD_BYTES) / MOVE_RECORD_BYTES);
	for (size_t i = 0; i < m->n_records; i++)
		if (!read_record(bytes + MOVE_HEAD_BYTES + i * MOVE_RECORD_BYTES, &m->dip, &m->records[i]))
			return ERR_MALFORMED;
	return 0;
}
