#include "hostagent/core/flows/flow_state.h"

#include "common/base/check.h"

// What a packet does to a connection; a flag that ends it goes before one that begins it.
enum event { EVENT_RST, EVENT_SYN, EVENT_SYN_ACK, EVENT_FIN, EVENT_DATA, EVENT_COUNT };

static enum event event_of(uint8_t tcp_flags)
{
	if (tcp_flags & TCP_RST)
		return EVENT_RST;
	if (tcp_flags & TCP_SYN)
		return (tcp_flags & TCP_ACK) ? EVENT_SYN_ACK : EVENT_SYN;
	return (tcp_flags & TCP_FIN) ? EVENT_FIN : EVENT_DATA;
}

// With any packet: UDP has no flags.
#define ALWAYS(state)                                                                                                \
	{                                                                                                                \
		[EVENT_RST] = state, [EVENT_SYN] = state, [EVENT_SYN_ACK] = state, [EVENT_FIN] = state, [EVENT_DATA] = state \
	}

// The legal moves; FLOW_FREE (0) means "stays as it is".
static const uint8_t moves[FLOW_STATE_COUNT][2][EVENT_COUNT] = {
	[FLOW_UDP_IN] = { [FLOW_REPLY] = ALWAYS(FLOW_UDP) },
	[FLOW_QUERY] = { [FLOW_INBOUND] = ALWAYS(FLOW_ANSWERED) },
	[FLOW_ANSWERED] = { [FLOW_REPLY] = ALWAYS(FLOW_QUERY_AGAIN) },
	[FLOW_QUERY_AGAIN] = { [FLOW_REPLY] = ALWAYS(FLOW_UDP) },
	[FLOW_UDP_DOUBTED] = { [FLOW_REPLY] = ALWAYS(FLOW_UDP) },
	[FLOW_UDP_LOST] = { [FLOW_REPLY] = ALWAYS(FLOW_UDP) },
	[FLOW_SYN] = {
		[FLOW_INBOUND] = { [EVENT_RST] = FLOW_RESET },
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_REFUSED, [EVENT_SYN] = FLOW_SYN_ACK, [EVENT_SYN_ACK] = FLOW_SYN_ACK,
		                 [EVENT_FIN] = FLOW_FIN_OUT },
	},
	[FLOW_SYN_ACK] = {
		[FLOW_INBOUND] = { [EVENT_RST] = FLOW_RESET_IN, [EVENT_SYN_ACK] = FLOW_ESTABLISHED, [EVENT_FIN] = FLOW_FIN_IN,
		                   [EVENT_DATA] = FLOW_ESTABLISHED },
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_REFUSED, [EVENT_FIN] = FLOW_FIN_OUT },
	},
	[FLOW_ESTABLISHED] = {
		[FLOW_INBOUND] = { [EVENT_RST] = FLOW_RESET_IN, [EVENT_FIN] = FLOW_FIN_IN },
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_RESET, [EVENT_FIN] = FLOW_FIN_OUT },
	},
	[FLOW_UNCONFIRMED_IN] = {
		[FLOW_INBOUND] = { [EVENT_RST] = FLOW_RESET_IN, [EVENT_FIN] = FLOW_FIN_IN },
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_RESET, [EVENT_SYN_ACK] = FLOW_SYN_ACK, [EVENT_FIN] = FLOW_FIN_OUT,
		                 [EVENT_DATA] = FLOW_ESTABLISHED },
	},
	[FLOW_UNCONFIRMED_OUT] = {
		[FLOW_INBOUND] = { [EVENT_RST] = FLOW_RESET_IN, [EVENT_FIN] = FLOW_FIN_IN, [EVENT_DATA] = FLOW_ESTABLISHED },
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_RESET, [EVENT_SYN_ACK] = FLOW_SYN_ACK, [EVENT_FIN] = FLOW_FIN_OUT },
	},
	[FLOW_FIN_IN] = {
		[FLOW_INBOUND] = { [EVENT_RST] = FLOW_RESET_IN },
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_RESET, [EVENT_FIN] = FLOW_CLOSED },
	},
	[FLOW_FIN_OUT] = {
		[FLOW_INBOUND] = { [EVENT_RST] = FLOW_RESET_IN, [EVENT_FIN] = FLOW_CLOSED },
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_RESET },
	},
	[FLOW_SYN_OUT] = {
		[FLOW_INBOUND] = { [EVENT_RST] = FLOW_RESET, [EVENT_SYN] = FLOW_SYN_ACK_IN,
		                   [EVENT_SYN_ACK] = FLOW_SYN_ACK_IN },
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_RESET, [EVENT_FIN] = FLOW_FIN_OUT },
	},
	[FLOW_SYN_ACK_IN] = {
		[FLOW_INBOUND] = { [EVENT_RST] = FLOW_RESET_IN, [EVENT_FIN] = FLOW_FIN_IN },
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_RESET, [EVENT_SYN_ACK] = FLOW_ESTABLISHED, [EVENT_FIN] = FLOW_FIN_OUT,
		                 [EVENT_DATA] = FLOW_ESTABLISHED },
	},
	[FLOW_RESET] = {
		[FLOW_REPLY] = { [EVENT_SYN_ACK] = FLOW_SYN_ACK, [EVENT_FIN] = FLOW_DISPUTED,
		                 [EVENT_DATA] = FLOW_DISPUTED },
	},
	[FLOW_REFUSED] = {
		[FLOW_REPLY] = { [EVENT_SYN_ACK] = FLOW_SYN_ACK, [EVENT_FIN] = FLOW_DISPUTED,
		                 [EVENT_DATA] = FLOW_DISPUTED },
	},
	[FLOW_RESET_IN] = {
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_RESET, [EVENT_SYN_ACK] = FLOW_SYN_ACK, [EVENT_FIN] = FLOW_DISPUTED,
		                 [EVENT_DATA] = FLOW_DISPUTED },
	},
	[FLOW_DISPUTED] = {
		[FLOW_INBOUND] = { [EVENT_RST] = FLOW_RESET_IN, [EVENT_FIN] = FLOW_FIN_IN, [EVENT_DATA] = FLOW_ESTABLISHED },
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_RESET, [EVENT_SYN_ACK] = FLOW_SYN_ACK },
	},
	[FLOW_ASKED] = {
		[FLOW_INBOUND] = { [EVENT_RST] = FLOW_RESET_IN, [EVENT_FIN] = FLOW_FIN_IN, [EVENT_DATA] = FLOW_ESTABLISHED },
		[FLOW_REPLY] = { [EVENT_RST] = FLOW_RESET, [EVENT_FIN] = FLOW_FIN_OUT, [EVENT_DATA] = FLOW_ESTABLISHED },
	},
};

static const uint32_t timeouts_s[FLOW_STATE_COUNT] = {
	[FLOW_UDP] = 300,
	[FLOW_SYN] = 30,
	[FLOW_SYN_ACK] = 240,
	[FLOW_ESTABLISHED] = 7440,
	[FLOW_UNCONFIRMED_IN] = 240,
	[FLOW_UNCONFIRMED_OUT] = 240,
	[FLOW_FIN_IN] = 240,
	[FLOW_FIN_OUT] = 240,
	[FLOW_CLOSED] = 120,
	[FLOW_RESET] = 10,
	[FLOW_SYN_OUT] = 240,
	[FLOW_SYN_ACK_IN] = 240,
	[FLOW_ICMP] = 60,
	[FLOW_REFUSED] = 10,
	[FLOW_RESET_IN] = 240,
	[FLOW_DISPUTED] = 240,
	[FLOW_UDP_IN] = 300,
	[FLOW_ASKED] = 10,
	[FLOW_QUERY] = 30,
	[FLOW_ANSWERED] = 10,
	[FLOW_QUERY_AGAIN] = 30,
	[FLOW_UDP_DOUBTED] = 300,
	[FLOW_UDP_LOST] = 300,
	[FLOW_PINGED] = 60,
	[FLOW_FORBIDDEN] = 7440,
};

static const char *const names[FLOW_STATE_COUNT] = {
	[FLOW_FREE] = "free",
	[FLOW_UDP] = "udp",
	[FLOW_SYN] = "syn",
	[FLOW_SYN_ACK] = "syn_ack",
	[FLOW_ESTABLISHED] = "established",
	[FLOW_UNCONFIRMED_IN] = "unconfirmed_in",
	[FLOW_UNCONFIRMED_OUT] = "unconfirmed_out",
	[FLOW_FIN_IN] = "fin_in",
	[FLOW_FIN_OUT] = "fin_out",
	[FLOW_CLOSED] = "closed",
	[FLOW_RESET] = "reset",
	[FLOW_SYN_OUT] = "syn_out",
	[FLOW_SYN_ACK_IN] = "syn_ack_in",
	[FLOW_ICMP] = "icmp",
	[FLOW_REFUSED] = "refused",
	[FLOW_RESET_IN] = "reset_in",
	[FLOW_DISPUTED] = "disputed",
	[FLOW_UDP_IN] = "udp_in",
	[FLOW_ASKED] = "asked",
	[FLOW_QUERY] = "query",
	[FLOW_ANSWERED] = "answered",
	[FLOW_QUERY_AGAIN] = "query_again",
	[FLOW_UDP_DOUBTED] = "udp_doubted",
	[FLOW_UDP_LOST] = "udp_lost",
	[FLOW_PINGED] = "pinged",
	[FLOW_FORBIDDEN] = "forbidden",
};

uint32_t flow_state_timeout_s(enum flow_state state)
{
	CHECK(state < FLOW_STATE_COUNT);
	return timeouts_s[state];
}

static const struct flow_idle *idles_find(const struct flow_idles *idles, struct addr_ref vip)
{
	uint32_t low = 0;
	uint32_t high = idles->n;
	while (low < high) {
		uint32_t middle = (low + high) / 2;
		if (addr_ref_equal(idles->list[middle].vip, vip))
			return &idles->list[middle];
		if (idles->list[middle].vip.value < vip.value)
			low = middle + 1;
		else
			high = middle;
	}
	return NULL;
}

uint32_t flow_idles_timeout_s(const struct flow_idles *idles, struct addr_ref vip, enum flow_state state)
{
	uint32_t usual = flow_state_timeout_s(state);
	bool is_udp = flow_state_is_udp(state);
	if (idles == NULL || idles->n == 0 || (state != FLOW_ESTABLISHED && !is_udp))
		return usual;
	const struct flow_idle *idle = idles_find(idles, vip);
	uint32_t own = idle == NULL ? 0 : is_udp ? idle->udp_s : idle->tcp_s;
	bool is_longer_look_up = flow_state_is_query(state) && own > usual;
	return own == 0 || is_longer_look_up ? usual : own;
}

bool flow_idles_want_reset(const struct flow_idles *idles, struct addr_ref vip)
{
	const struct flow_idle *idle = idles->n == 0 ? NULL : idles_find(idles, vip);
	return idle != NULL && idle->wants_reset;
}

enum flow_state flow_state_after(enum flow_state state, enum flow_direction direction, uint8_t tcp_flags)
{
	CHECK(state < FLOW_STATE_COUNT);
	enum flow_state next = (enum flow_state)moves[state][direction][event_of(tcp_flags)];
	return next == FLOW_FREE ? state : next;
}

// Of the well-known ports those whose registered application asks one question and gets one answer.
static bool is_query_port(uint16_t port)
{
	switch (port) {
	case 37: // time
	case 53: // DNS
	case 88: // Kerberos
	case 111: // ONC RPC's portmapper
	case 123: // NTP
	case 161: // SNMP
	case 389: // CLDAP
	case 464: return true; // Kerberos, changes of passwords
	default: return false;
	}
}

enum flow_state flow_state_begun(uint8_t protocol, be16 remote_port)
{
	if (ip_protocol_is_icmp(protocol))
		return FLOW_ICMP;
	if (protocol == IP_PROTO_TCP)
		return FLOW_SYN_OUT;
	return protocol == IP_PROTO_UDP && is_query_port(be16_to(remote_port)) ? FLOW_QUERY : FLOW_UDP;
}

const char *flow_state_name(enum flow_state state)
{
	CHECK(state < FLOW_STATE_COUNT);
	return names[state];
}

bool flow_state_fits(uint32_t protocol, uint32_t state)
{
	switch (protocol) {
	case IP_PROTO_TCP: return !flow_state_is_udp(state) && state != FLOW_ICMP && state != FLOW_PINGED;
	case IP_PROTO_ICMP:
	case IP_PROTO_ICMP6: return state == FLOW_ICMP || state == FLOW_PINGED;
	default: return flow_state_is_udp(state);
	}
}
