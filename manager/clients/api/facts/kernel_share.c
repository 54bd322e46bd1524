#include "manager/clients/api/facts/kernel_share.h"

#include <string.h>

#include "common/bpf/cache/punt_counts.h"
#include "common/packet/headers.h"

enum { PUNT_UNKNOWN = PUNT_REASONS_MAX - 1 }; // stands for all reasons of later versions

static_assert((int)PUNT_END <= (int)PUNT_UNKNOWN, "no reason has that number");

void kernel_share_add(struct kernel_share *s, const struct node_status *node)
{
	if (!node->arrivals.counts_punts) {
		s->n_omitted++;
		return;
	}
	s->n_nodes++;
	for (uint32_t reason = 0; reason < PUNT_REASONS_MAX; reason++) {
		const bool is_known = reason == PUNT_NONE || punt_reason_name(reason) != nullptr;
		s->counts.packets[is_known ? reason : PUNT_UNKNOWN] += node->arrivals.punts.packets[reason];
	}
}

static json_t *make_punt(uint32_t reason, uint64_t n_packets)
{
	const char *name = reason != PUNT_UNKNOWN ? punt_reason_name(reason) : "unknown";
	const char *text = reason != PUNT_UNKNOWN ? punt_reason_text(reason) : "a newer program has counted this reason";
	return json_pack("{s:s, s:I, s:s}", "reason", name, "packets", (json_int_t)n_packets, "text", text);
}

// The most frequent reason comes first.
static json_t *make_punts(struct punt_counts left)
{
	json_t *list = json_array();
	for (;;) {
		uint32_t most = PUNT_NONE + 1;
		for (uint32_t reason = most; reason < PUNT_REASONS_MAX; reason++)
			if (left.packets[reason] > left.packets[most])
				most = reason;
		if (left.packets[most] == 0)
			return list;
		json_array_append_new(list, make_punt(most, left.packets[most]));
		left.packets[most] = 0;
	}
}

json_t *kernel_share_make(const struct kernel_share *s)
{
	if (s->n_nodes == 0)
		return nullptr;
	const uint64_t n_carried = s->counts.packets[PUNT_NONE];
	const uint64_t n_packets = n_carried + punt_counts_punted(&s->counts);
	return json_pack("{s:I, s:I, s:o, s:i, s:i}", "packets", (json_int_t)n_packets, "carried", (json_int_t)n_carried,
	                 "punts", make_punts(s->counts), "nodes", (int)s->n_nodes, "nodes_omitted", (int)s->n_omitted);
}

static bool has_tcp_endpoint(const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (vip->endpoints[i].protocol == IP_PROTO_TCP)
			return true;
	return false;
}

static json_t *explain_path(const struct vip_config *vip, uint32_t n_by_mac, uint32_t n_unanswered)
{
	if (n_unanswered > 0)
		return json_sprintf("%u %s no probe without a tunnel, so the network may be dropping such frames", n_unanswered,
		                    n_unanswered == 1 ? "server answers" : "servers answer");
	if (n_by_mac > 0)
		return json_sprintf("TCP connections go on without a tunnel to %u %s on the mux's segment", n_by_mac,
		                    n_by_mac == 1 ? "server" : "servers");
	if (!has_tcp_endpoint(vip))
		return json_string("only TCP endpoints can do without one");
	return json_string("no mux has lately carried TCP to a server on its own segment that takes packets without one");
}

json_t *kernel_share_make_path(const struct vip_config *vip, const struct node_status *muxes, uint32_t n_muxes)
{
	uint64_t n_packets = 0;
	uint32_t n_by_mac = 0;
	uint32_t n_unanswered = 0;
	for (uint32_t i = 0; i < n_muxes; i++) {
		const struct vip_arrivals *a = &muxes[i].arrivals;
		n_packets += a->counts_punts ? a->n_packets : 0;
		n_by_mac = a->n_mac_servers > n_by_mac ? a->n_mac_servers : n_by_mac;
		n_unanswered = a->n_unanswered_servers > n_unanswered ? a->n_unanswered_servers : n_unanswered;
	}
	if (n_packets == 0)
		return nullptr;
	const char *name = n_unanswered > 0 ? "mixed" : "mac";
	return json_pack("{s:s, s:o}", "name", n_by_mac > 0 ? name : "tunnel", "reason",
	                 explain_path(vip, n_by_mac, n_unanswered));
}

static uint32_t reason_of_name(const char *name)
{
	for (uint32_t reason = 0; reason < PUNT_END; reason++)
		if (punt_reason_name(reason) != nullptr && strcmp(punt_reason_name(reason), name) == 0)
			return reason;
	return PUNT_UNKNOWN;
}

json_t *kernel_share_make_of_node(const struct node_status *node)
{
	struct kernel_share s = {};
	for (uint32_t i = 0; i < node->n_counters; i++) {
		const struct counter *c = &node->counters[i];
		if (strcmp(c->name, "cached_packets") == 0 || strcmp(c->name, "cache_denied") == 0 ||
		    strcmp(c->name, "cache_limited") == 0 || strcmp(c->name, "cache_refused") == 0)
			s.counts.packets[PUNT_NONE] += c->value;
		if (strcmp(c->name, "punts") != 0)
			continue;
		s.n_nodes = 1;
		const uint32_t reason = reason_of_name(c->label);
		if (!punt_is_overhead(reason))
			s.counts.packets[reason] += c->value;
	}
	return kernel_share_make(&s);
}
