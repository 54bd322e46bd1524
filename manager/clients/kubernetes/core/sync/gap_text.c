#include "manager/clients/kubernetes/core/sync/gap_text.h"

#include <string.h>

#include "common/model/pools/pool.h"

// If there is an `after`, the name of the pool's value `announce` stands between the two.
static const struct {
	const char *before;
	const char *after;
} repairs[ANNOUNCE_GAPS] = {
	[GAP_UNUSED] = { "compare the chart's value ", " with the Service's labels and its annotation ananta.io/announce" },
	[GAP_NOT_SELECTED] = { "check the nodeSelectors in the chart's value ", ", and those nodes" },
	[GAP_NO_SUBNET] = { "for another NIC or subnet, set the chart's value ", "=segment" },
	[GAP_NO_INTERFACE] = { "check the interfaces in the chart's value ", "" },
	[GAP_NO_BGP] = { "give its nodes a peer in the chart's value bgp.peers, or set ", "=segment" },
	[GAP_NO_PEER] = { "compare the peers in the chart's value ", " with bgp.peers and their nodeSelectors" },
	[GAP_NO_SESSION] = { "compare address, as, password, multihop and ttl_security in the chart's value bgp.peers with "
	                     "the router; `anantactl status` has the errors",
	                     nullptr },
	[GAP_TTL_SECURITY] = { "set the chart's value bgp.peers[N].ttl_security=false", nullptr },
	[GAP_ON_LINK_ACCEPTED] = { "if it has such clients, set the chart's value ", "=segment" },
	[GAP_OFF_LINK] = { "check the pool's addresses, or name the interfaces in the chart's value ", "" },
	[GAP_OFF_LINK_ACCEPTED] = { "for clients on another link, name the interfaces in the chart's value ", "" },
	[GAP_PEER_INTERFACE] = { "name the interfaces in the chart's value ", "" },
};

const char *kube_gap_format(enum announce_gap gap, const struct vip_config *vip, char buf[KUBE_PROBLEM_BYTES])
{
	char value[NAME_BYTES + 16] = "announce";
	const struct announce_gap_row *row = announce_gap_row(gap);
	if (vip->pool[0] != '\0' && strcmp(vip->pool, POOL_DEFAULT) != 0)
		text_format(value, sizeof value, "pools.%s.announce", vip->pool);
	if (gap >= ANNOUNCE_GAPS || repairs[gap].before == nullptr)
		text_format(buf, KUBE_PROBLEM_BYTES, "%s; %s", row->cause, row->repair);
	else if (repairs[gap].after == nullptr)
		text_format(buf, KUBE_PROBLEM_BYTES, "%s; %s", row->cause, repairs[gap].before);
	else
		text_format(buf, KUBE_PROBLEM_BYTES, "%s; %s%s%s", row->cause, repairs[gap].before, value, repairs[gap].after);
	return buf;
}
