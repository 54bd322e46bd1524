#include "hostagent/core/path/local/local.h"

#include "hostagent/core/path/local/arp.h"
#include "hostagent/core/path/local/dhcp.h"
#include "hostagent/core/path/local/fastpath.h"
#include "hostagent/core/path/local/gateway_echo.h"
#include "hostagent/core/path/local/health_probe.h"
#include "hostagent/core/path/local/mux_probe.h"
#include "hostagent/core/path/local/nd.h"
#include "hostagent/core/path/local/vrrp.h"

bool local_take(struct agent *a, struct agent_packet *io, struct decision *d)
{
	switch (io->in.kind) {
	case PACKET_ARP: arp_take(a, io, d); break;
	case PACKET_ND: nd_take(a, io, d); break;
	case PACKET_DHCP: dhcp_take(a, io, d); break;
	case PACKET_GATEWAY_ECHO: gateway_echo_take(a, io, d); break;
	case PACKET_HEALTH_PROBE: health_probe_take(a, io, d); break;
	case PACKET_MUX_PROBE: mux_probe_take(a, io, d); break;
	case PACKET_VRRP: vrrp_take(a, io, d); break;
	case PACKET_FASTPATH: return fastpath_take_message(a, &io->in, d);
	case PACKET_FLOW:
	case PACKET_FRAGMENT:
	case PACKET_LATER_FRAGMENT:
	case PACKET_ERROR:
	case PACKET_OTHER:
	case PACKET_HOST:
	case PACKET_MOVED_AWAY:
	case PACKET_MOVED_HERE:
	case PACKET_TOO_BIG:
	case PACKET_UNCUT:
	case PACKET_INVALID:
	default: decide_as_is(d, io->in.origin == FROM_HOST ? AGENT_TO_UPLINK : AGENT_TO_TAP); break;
	}
	return true;
}

enum drop_reason local_peek(const struct agent *a, const struct packet *p)
{
	struct dhcp_answer answer;
	if (p->kind == PACKET_DHCP)
		return dhcp_find_answer(a, p, &answer);
	return p->kind == PACKET_HEALTH_PROBE && !health_probe_is_answer(a, p) ? DROP_PROBE_NOT_ANSWER : DROP_NONE;
}
