#include "common/bpf/loader/mac_peers.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/hash.h"

enum { KEYS_PER_NODE = 2 };

// Describes a node as a peer, without a key. Returns false if it is none.
static bool describe_peer(const struct node_info *node, const struct ip_prefix *const own[2], struct mac_peer *ret_peer)
{
	const struct ip_addr addrs[] = { node->addr, node->addr6 };
	bool is_neighbor = false;
	if (node->forwarding_mac == 0 || node->is_revoked || node->unproven_family != 0)
		return false;
	*ret_peer = (struct mac_peer){ .mac = __builtin_bswap64(node->forwarding_mac << 16) };
	for (size_t i = 0; i < countof(addrs); i++) {
		const bool is_ip6 = !ip_addr_is_v4(&addrs[i]);
		if (ip_addr_is_unspecified(&addrs[i]) || own[is_ip6] == nullptr)
			continue;
		memcpy(&ret_peer->addrs[is_ip6], addrs[i].bytes, sizeof addrs[i].bytes);
		is_neighbor |= ip_prefix_contains(own[is_ip6], &addrs[i]);
	}
	return is_neighbor;
}

// Writes the entries of the store's i-th mux, or of a host from the number of muxes on. Returns their number.
static uint32_t list_entries(const struct store *store, uint32_t i, const struct ip_prefix *const own[2],
                             struct mac_peer ret_entries[KEYS_PER_NODE])
{
	const bool is_mux = i < store->muxes.n;
	struct mac_peer peer;
	uint32_t n = 0;
	if (!describe_peer(is_mux ? store_mux(store, i) : store_host(store, i - store->muxes.n), own, &peer))
		return 0;
	for (int is_ip6 = 0; is_ip6 < 2 && !(is_mux && n == 1); is_ip6++) {
		if (memcmp(&peer.addrs[is_ip6], &(struct shared_addr){}, sizeof *peer.addrs) == 0)
			continue;
		peer.key = is_mux ? mac_key_of_mux(peer.mac) : mac_key_of_server(&peer.addrs[is_ip6]);
		ret_entries[n++] = peer;
	}
	return n;
}

// Returns the way that has this key, or else a free one, or NULL.
static struct mac_peer *find_entry(struct mac_peer_set *peers, uint64_t key)
{
	struct mac_peer_set *set = &peers[mac_peer_set_of(key)];
	struct mac_peer *free_entry = nullptr;
	for (struct mac_peer *way = set->ways; way < set->ways + MAC_WAYS; way++) {
		if (way->key == key)
			return way;
		if (way->key == 0)
			free_entry = way;
	}
	return free_entry;
}

static uint32_t count_nodes(const struct store *store)
{
	return store->hosts.n <= MAC_PEERS_HOSTS_MAX ? store->muxes.n + store->hosts.n : 0;
}

static uint64_t digest_peers(const struct store *store, const struct ip_prefix *const own[2])
{
	struct mac_peer entries[KEYS_PER_NODE];
	uint64_t digest = 0;
	for (uint32_t i = 0; i < count_nodes(store); i++) {
		const uint32_t n = list_entries(store, i, own, entries);
		digest += n > 0 ? hash_bytes(entries, n * sizeof *entries, 0) : 0;
	}
	return digest;
}

// Frees each way whose entry the store no longer has.
static void remove_former_peers(struct mac_peer_set *peers, const struct store *store,
                                const struct ip_prefix *const own[2])
{
	bool stays[MAC_PEER_SETS * MAC_WAYS] = {};
	struct mac_peer entries[KEYS_PER_NODE];
	for (uint32_t i = 0; i < count_nodes(store); i++)
		for (uint32_t n = list_entries(store, i, own, entries); n-- > 0;) {
			const struct mac_peer *way = find_entry(peers, entries[n].key);
			const uint32_t set = mac_peer_set_of(entries[n].key);
			if (way != nullptr && memcmp(way, &entries[n], sizeof *way) == 0)
				stays[set * MAC_WAYS + (uint32_t)(way - peers[set].ways)] = true;
		}
	for (uint32_t i = 0; i < countof(stays); i++)
		if (!stays[i])
			__atomic_store_n(&peers[i / MAC_WAYS].ways[i % MAC_WAYS].key, 0, __ATOMIC_RELEASE);
}

void mac_peers_follow(struct mac_tables *t, const struct store *store, const struct ip_prefix *const own[2])
{
	struct mac_peer entries[KEYS_PER_NODE];
	const uint64_t digest = digest_peers(store, own);
	if (digest == t->digest)
		return;
	t->digest = digest;
	remove_former_peers(t->peers, store, own);
	for (uint32_t i = 0; i < count_nodes(store); i++)
		for (uint32_t n = list_entries(store, i, own, entries); n-- > 0;) {
			struct mac_peer *way = find_entry(t->peers, entries[n].key);
			if (way == nullptr || way->key != 0) // a peer without room gets tunnels
				continue;
			way->mac = entries[n].mac;
			memcpy(way->addrs, entries[n].addrs, sizeof way->addrs);
			__atomic_store_n(&way->key, entries[n].key, __ATOMIC_RELEASE);
		}
}

void mac_peers_count_paths(const struct mac_tables *t, uint64_t now_ns, struct vip_arrivals *a)
{
	uint64_t words[2];
	memcpy(words, a->vip.bytes, sizeof words);
	const uint32_t vip = mac_hash_vip(words);
	const uint32_t now_ms = mac_path_ms(now_ns - t->clock_offset_ns);
	for (uint32_t i = 0; t->paths != nullptr && i < MAC_PATH_SETS * MAC_WAYS; i++) {
		const struct mac_path *path = &t->paths[i / MAC_WAYS].ways[i % MAC_WAYS];
		if (path->vip != vip || (int32_t)(now_ms - path->used_ms) > MAC_IDLE_MS)
			continue;
		if (path->answered_ms != 0)
			a->n_mac_servers++;
		else if (path->n_unanswered > 1) // the echo of a single probe may be on its way
			a->n_unanswered_servers++;
	}
}
