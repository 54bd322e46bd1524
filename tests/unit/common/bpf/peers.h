// Stores with the muxes and servers that take part in MAC forwarding.
#pragma once

#include "common/base/check.h"
#include "common/bpf/loader/mac_peers.h"
#include "common/packet/checksum.h"
#include "tests/support/packet_builder.h"
#include "tests/support/vip_builder.h"

// Returns a node whose forwarding_mac is `mac`.
static inline struct node_info peers_node(const char *name, const char *addr, const char *addr6, struct mac mac)
{
	struct node_info node = { .addr = test_addr(addr), .addr6 = test_addr(addr6) };
	CHECK(text_copy(node.name, sizeof node.name, name));
	for (int i = 0; i < MAC_BYTES; i++)
		node.forwarding_mac = node.forwarding_mac << 8 | mac.bytes[i];
	return node;
}

static inline void peers_put(struct store *store, enum object_kind kind, struct node_info node)
{
	struct change c = { .key = object_key_of_name(kind, node.name), .node = node };
	CHECK(store_apply(store, &c) == 0);
}

// Makes these the filters' peers, on a segment that has all addresses.
static inline void peers_follow(struct mac_tables *t, const struct store *store)
{
	const struct ip_prefix all[2] = { { test_addr("0.0.0.0"), 0 }, { test_addr("::"), 0 } };
	mac_peers_follow(t, store, (const struct ip_prefix *[]){ &all[0], &all[1] });
}

// Makes one node, which has both a mux and an agent, the only peer.
static inline void peers_set_one(struct mac_tables *t, struct node_info node)
{
	struct store store;
	store_init(&store);
	peers_put(&store, OBJECT_MUX, node);
	peers_put(&store, OBJECT_HOST, node);
	peers_follow(t, &store);
	store_fini(&store);
}

// Returns the frame as it comes from `sender` to a rig's filters.
static inline struct test_frame peers_sent_by(struct test_frame f, const struct mac *sender)
{
	memset(test_data(&f), 0, MAC_BYTES);
	memcpy(test_data(&f) + MAC_BYTES, sender, MAC_BYTES);
	return f;
}

// Returns the frame with this TTL or hop limit in its outermost header.
static inline struct test_frame peers_with_ttl(struct test_frame f, uint8_t ttl)
{
	uint8_t *ip = test_data(&f) + ETH_BYTES;
	struct ip4_header *ip4 = (struct ip4_header *)ip;
	if (test_is_ip6(&f)) {
		ip[offsetof(struct ip6_header, hop_limit)] = ttl;
		return f;
	}
	ip4->checksum = checksum_update16(ip4->checksum, ip4->ttl, ttl);
	ip4->ttl = ttl;
	return f;
}
