// Takes the place of common/bpf/loader/shared_uplink.c. It loads the real filters as ordinary C, without a flow cache.
#include "common/base/check.h"
#include "common/model/shared_names.h"
#include "common/bpf/loader/address_sets.h"
#include "common/bpf/loader/border.h"
#include "common/bpf/loader/shared_uplink.h"
#include "tests/pair/lan.h"
#include "tests/pair/programs/replace.h"

static enum node_role own_role;
static struct filter_set filter_set;
static struct native_machine machine;
static struct native_filters *filters;

static int run_filter(enum filter_id filter, struct native_frame *frame)
{
	machine.now_ns = (world_us - ((const struct server *)machine.user)->booted_us) * 1000;
	return native_run(filters, filter, frame);
}

REPLACE(shared_uplink_create, int, struct node_config *node, enum node_role role, const struct filter_builds *builds,
        uint32_t max_flows, struct shared_uplink **ret_uplink, struct error *err)
{
	struct server *s = current_process->server;
	const enum native_role native = role == ROLE_MUX ? NATIVE_MUX : NATIVE_AGENT;
	struct shared_settings settings = { .uplink = LINK_UPLINK, .port_peer = LINK_MUX };
	if (role == ROLE_AGENT) {
		settings.port_peer = LINK_AGENT;
		settings.machine_peer = LINK_SELF;
	}
	memcpy(settings.mac, &s->mac, sizeof settings.mac);
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		settings.own[is_ip6] = shared_addr_of(&s->addrs[is_ip6]);
		node->gateways[node->n_gateways++] = router_addrs[is_ip6];
	}
	own_role = role;
	machine.user = s;
	filters = native_load(&filter_set, native, &settings, max_flows, &machine);
	lan_attach_filters(native, run_filter);
	node->shared_port = role == ROLE_MUX ? SHARED_MUX_PORT : SHARED_AGENT_PORT;
	node->shared_mtu = LAN_MTU;
	memcpy(node->shared_mac, &s->mac, sizeof node->shared_mac);
	node->segment_mac = node->routes_by_bgp ? 0 : border_own_mac(node);
	*ret_uplink = (struct shared_uplink *)&filter_set;
	return 0;
}

REPLACE(shared_uplink_commit, void, struct shared_uplink *u, const struct store *store, bool is_all)
{
	CHECK(address_sets_prune_vips(&filter_set, own_role, store));
	for (uint32_t i = 0; i < store->vips.n; i++)
		CHECK(address_sets_follow_vip(&filter_set, own_role, store, &store_vip(store, i)->vip));
	if (own_role == ROLE_AGENT)
		CHECK(address_sets_follow_muxes(&filter_set, store));
}

REPLACE(shared_uplink_set_addresses, void, struct shared_uplink *u, struct ip_prefix *prefixes, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		CHECK(filter_set_put(&filter_set, ADDRESS_SET_ADDRESSES, &prefixes[i].addr, 128));
}

REPLACE(shared_uplink_set_relayed, void, struct shared_uplink *u, const struct ip_prefix *prefixes, uint32_t n)
{
	CHECK(n == 0); // a pair has no locators
}

REPLACE(shared_uplink_steering, struct filter_set *, struct shared_uplink *u)
{
	return &filter_set;
}

REPLACE(shared_uplink_overlaps, const struct overlaps *, const struct shared_uplink *u)
{
	static struct overlaps none;
	return &none;
}

REPLACE(shared_uplink_pool_links, const struct pool_links *, const struct shared_uplink *u)
{
	return NULL;
}

REPLACE(shared_uplink_xdp, const struct xdp *, const struct shared_uplink *u)
{
	return NULL;
}

REPLACE(shared_uplink_cache, const struct cache_memory *, const struct shared_uplink *u)
{
	return NULL;
}

SKIP(shared_uplink_follow_vip, struct shared_uplink *u, const struct store *store, const struct ip_addr *vip);
SKIP(shared_uplink_watch_links, struct shared_uplink *u, void (*on_change)(void *listener), void *listener);
SKIP(shared_uplink_take_over, struct shared_uplink *u);
SKIP(shared_uplink_fetch_reports, void *uplink);
SKIP(shared_uplink_destroy, struct shared_uplink *u);
SUCCEED(shared_uplink_assign, struct shared_uplink *u, const struct assigned_address *list, uint32_t n,
        struct error *err);
