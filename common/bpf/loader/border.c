#include "common/bpf/loader/border.h"

#include <linux/if_bonding.h>
#include <string.h>

#include "common/base/hash.h"
#include "common/io/netlink/bond.h"
#include "common/model/conditions/conditions.h"
#include "common/model/objects/covered.h"
#include "common/model/value_text.h"

static const struct ip_addr next_hop = { { SHARED_NEXT_HOP } }; // frames between this machine's programs come from it

uint64_t border_own_mac(const struct node_config *node)
{
	struct bond bond;
	uint64_t mac = 0;
	bond_read(node->uplink_interface, &bond);
	const bool varies = bond.mode == BOND_MODE_TLB || bond.mode == BOND_MODE_ALB || bond.changes_mac;
	if (bond.relation == BOND_BELOW && varies)
		return 0;
	for (size_t i = 0; i < sizeof node->shared_mac; i++)
		mac = mac << 8 | node->shared_mac[i];
	return mac;
}

static struct ip_addr key_of_server(const struct node_info *node)
{
	struct ip_addr key = { { 0 } };
	store64(key.bytes, __builtin_bswap64(node->segment_mac << 16));
	return key;
}

// A revoked host keeps the traffic of its VMs until they have left.
static uint32_t bits_of_server(const struct ip_addr *key, const void *store)
{
	const struct node_info *node;
	for (uint32_t i = 0; (node = store_node(store, i)) != nullptr; i++) {
		const struct ip_addr own = key_of_server(node);
		if (node->segment_mac != 0 && ip_addr_equal(&own, key))
			return 128;
	}
	return ip_addr_equal(key, &next_hop) ? 128 : 0;
}

static uint32_t bits_of_prefix(const struct ip_addr *addr, const void *settings)
{
	const struct cluster_settings *s = settings;
	for (uint32_t i = 0; s != nullptr && i < s->n_network_prefixes; i++)
		if (ip_addr_equal(&s->network_prefixes[i].addr, addr))
			return s->network_prefixes[i].bits + (ip_addr_is_v4(addr) ? 96u : 0u);
	return 0;
}

static uint64_t digest_of(const struct store *store)
{
	const struct node_info *node;
	if (!store_has_segment_border(store))
		return 0;
	uint64_t digest = hash_bytes(store->settings.network_prefixes, sizeof store->settings.network_prefixes, 0);
	for (uint32_t i = 0; (node = store_node(store, i)) != nullptr; i++)
		hash_add_number(&digest, node->segment_mac);
	return digest | 1;
}

// The servers come first, so that none of their frames is refused.
static bool close_border(struct filter_set *s, const struct store *store)
{
	const struct cluster_settings *settings = &store->settings;
	const struct node_info *node;
	bool is_done = filter_set_put(s, ADDRESS_SET_SERVERS, &next_hop, 128);
	for (uint32_t i = 0; is_done && (node = store_node(store, i)) != nullptr; i++) {
		const struct ip_addr key = key_of_server(node);
		is_done = node->segment_mac == 0 || filter_set_put(s, ADDRESS_SET_SERVERS, &key, 128);
	}
	is_done = is_done && filter_set_prune(s, ADDRESS_SET_NETWORKS, bits_of_prefix, settings);
	for (uint32_t i = 0; is_done && i < settings->n_network_prefixes; i++) {
		const struct ip_addr *first = &settings->network_prefixes[i].addr;
		is_done = filter_set_put(s, ADDRESS_SET_NETWORKS, first, bits_of_prefix(first, settings));
	}
	return is_done && filter_set_prune(s, ADDRESS_SET_SERVERS, bits_of_server, store);
}

bool border_follow(struct border *b, struct filter_set *s, const struct store *store)
{
	const uint64_t digest = digest_of(store);
	if (digest == b->digest)
		return true;
	b->digest = digest;
	return digest != 0 ? close_border(s, store) : filter_set_prune(s, ADDRESS_SET_NETWORKS, bits_of_prefix, nullptr);
}

void border_poll(struct border *b, const struct filter_set *s, struct node_troubles *troubles, uint64_t now_ms)
{
	const struct shared_impostors seen = filter_set_read_impostors(s);
	const bool was_quiet = b->n_frames == 0 || now_ms - b->refused_ms >= BORDER_ALARM_MS;
	if (seen.n_frames == b->n_frames) {
		if (was_quiet)
			node_trouble_end(troubles, TROUBLE_FOREIGN_MEMBER, "uplink");
		return;
	}
	b->n_frames = seen.n_frames;
	b->refused_ms = now_ms;
	if (was_quiet)
		node_trouble_begin(troubles, TROUBLE_FOREIGN_MEMBER, "uplink",
		                   "%s is not a server of this site, but sends from networks.prefixes",
		                   MAC_TEXT((const uint8_t *)seen.mac));
}
