#include "manager/clients/api/addresses/drain_progress.h"

#include "common/base/scope.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/rpc/leader_time.h"

uint64_t drain_version(const struct api_call *call, const json_t *args)
{
	return json_given(args, "version") != nullptr ? json_get_number(args, "version") : call->state.version;
}

int drain_ask(struct api_call *call, const json_t *args, const char *host, struct drain_facts *ret_facts)
{
	const uint64_t version = drain_version(call, args);
	struct leader_time now;
	TRY(leader_time_fetch(call->client, &now, &call->err));
	struct drain_facts f = { .state = &call->state, .is_settled = true, .now_ms = now.state_ms };
	struct node_list *nodes = &call->nodes;
	TRY(client_list_nodes(call->client, &(struct nodes_request){ .role = ROLE_MUX, .detail = DETAIL_BRIEF }, nodes,
	                      &call->err));
	for (uint32_t i = 0; i < nodes->n; i++)
		f.is_settled &= node_is_unreachable(&nodes->items[i]) || nodes->items[i].version >= version;
	node_list_fini(nodes);
	if (host != nullptr) {
		TRY(client_get_nodes(call->client, ROLE_AGENT, host, nodes, &call->err));
		f.host = node_list_lookup(nodes, ROLE_AGENT, host);
		f.is_settled &= f.host != nullptr && f.host->version >= version;
	}
	*ret_facts = f;
	return 0;
}

const struct store_mark *drain_lookup(const struct store *state, const struct ip_addr *dip, const struct ip_addr *vip)
{
	const struct object_key of_all = object_key_of_addr(OBJECT_DRAIN, dip);
	return ip_addr_is_unspecified(vip) ? store_lookup_mark(state, &of_all) : store_lookup_drain(state, dip, vip);
}

bool drain_is_balanced(const struct store *state, const struct vip_config *vip, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (endpoint_lookup_dip(&vip->endpoints[i], dip) != nullptr)
			return store_lookup_drain(state, dip, &vip->vip) == nullptr && !store_is_disowned(state, &vip->vip, dip);
	return false;
}

const char *drain_end_name(enum drain_end end)
{
	static const char *const names[] = {
		[DRAIN_EMPTY] = "empty", [DRAIN_PASSED] = "drain-time-passed", [DRAIN_GOES_ON] = nullptr
	};
	return names[end];
}

struct holders {
	uint32_t drain_s; // the longest drain time of the VIPs that the drain applies to
	const struct ip_addr *other; // another VIP that still sends new connections to the DIP
};

static struct holders find_holders(const struct store *state, const struct ip_addr *dip, const struct ip_addr *meant)
{
	struct holders h = {};
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		const bool is_meant = ip_addr_is_unspecified(meant) || ip_addr_equal(meant, &vip->vip);
		if (is_meant && vip->drain_s > h.drain_s && vip_config_has_dip(vip, dip))
			h.drain_s = vip->drain_s;
		if (!is_meant && h.other == nullptr && drain_is_balanced(state, vip, dip))
			h.other = &vip->vip;
	}
	return h;
}

json_t *drain_make_progress(const struct drain_facts *f, const struct ip_addr *dip, const struct ip_addr *vip,
                            enum drain_end *ret_end)
{
	const struct store_mark *drain = drain_lookup(f->state, dip, vip);
	const struct dip_info *info = store_lookup_dip(f->state, dip);
	const struct dip_status *status = node_lookup_dip(f->host, dip);
	const struct holders holders = find_holders(f->state, dip, vip);
	const uint64_t since_ms = drain != nullptr ? drain->info.since_ms : 0;
	const uint64_t until_ms = drain != nullptr ? since_ms + (uint64_t)holders.drain_s * 1000 : 0;
	const bool is_known = info == nullptr || status != nullptr;
	const uint32_t n_left = status != nullptr ? status->flows : 0;
	if (is_known && n_left == 0 && f->is_settled)
		*ret_end = DRAIN_EMPTY;
	else
		*ret_end = drain != nullptr && f->now_ms >= until_ms ? DRAIN_PASSED : DRAIN_GOES_ON;
	return json_pack("{s:o, s:o?, s:s?, s:b, s:o, s:o, s:o?, s:o?, s:s?}", "dip", json_from_addr(dip), "vip",
	                 ip_addr_is_unspecified(vip) ? nullptr : json_from_addr(vip), "host",
	                 info != nullptr ? info->host : nullptr, "drained", drain != nullptr, "since",
	                 json_from_time(since_ms), "until", json_from_time(until_ms), "left",
	                 is_known ? json_integer(n_left) : nullptr, "other_vip",
	                 holders.other != nullptr ? json_from_addr(holders.other) : nullptr, "end",
	                 drain != nullptr ? drain_end_name(*ret_end) : nullptr);
}
