// Of a snapshot (config.h): VIPs that a VM has as a whole. Those of this host's VMs, and those of others that Fastpath may send to.
#pragma once

#include "common/model/access_list.h"
#include "common/packet/addr_handles.h"

struct whole_ports {
	uint8_t protocol;
	uint16_t first;
	uint16_t last;
};

// What keeps packets to the VIP from its VM.
struct whole_rules {
	struct access_list *access; // NULL: everybody is let in
	uint32_t n_endpoints;
	struct whole_ports endpoints[];
};

// It stands under its VIP; one that is translated here also under its DIP.
struct agent_whole {
	struct addr_ref key; // 0: the slot is free
	struct addr_ref vip;
	struct addr_ref dip;
	uint16_t port; // AGENT_NO_PORT: the VM is on another host
	uint16_t delta; // what a checksum changes by from the VIP to the DIP
	bool as_is;
	bool is_direct;
	bool is_peer; // Fastpath may carry its packets
	uint8_t prefix_bits;
	bool by_dhcp;
	uint8_t announce; // enum announce
	struct whole_rules *rules; // under the VIP of a VM here; NULL: there are none
};

struct whole_map { // open addressing, at most half full
	uint32_t mask;
	uint32_t n;
	struct agent_whole *slots;
	unsigned __int128 lengths; // a bit for each length that a prefix has
	uint16_t n_of_length[128];
};

// Returns the hash at which the search for this key begins.
static inline uint32_t whole_map_start(struct addr_ref key)
{
	return (uint32_t)((key.value * 0x9e3779b97f4a7c15ULL) >> 32);
}

// Returns the whole VIP that is stored under this VIP or DIP, or NULL if there is none.
static inline const struct agent_whole *whole_map_lookup(const struct whole_map *m, struct addr_ref key)
{
	for (uint32_t i = whole_map_start(key) & m->mask; !addr_ref_is_none(m->slots[i].key); i = (i + 1) & m->mask)
		if (addr_ref_equal(m->slots[i].key, key))
			return &m->slots[i];
	return nullptr;
}

// Returns the whole VIP that is this address or whose prefix contains it, or NULL. `addr` may be any address, as a
// packet has it.
const struct agent_whole *whole_map_find_vip(const struct whole_map *m, const struct addr_handles *handles,
                                             const uint8_t *addr, bool is_ip6);

// Returns true if an endpoint of the VIP covers this protocol and port. The port is in host byte order.
bool whole_has_endpoint(const struct agent_whole *w, uint8_t protocol, uint16_t port);

// How a host can attract the packets of a direct VIP.
struct direct_means {
	bool has_bgp;
	struct ip_prefix subnets[2]; // of the uplink, by family; 0 bits: it has none
};

enum direct_method {
	DIRECT_NONE, // the slot holds no direct VIP of a local VM
	DIRECT_BY_BGP,
	DIRECT_ON_SEGMENT, // by ARP or ND
	DIRECT_LACKS_BGP, // nobody announces these two
	DIRECT_OFF_LINK,
};

// Returns how this host attracts the packets of a direct VIP, or why it cannot. `w` may be any slot of the map.
enum direct_method whole_direct_method(const struct agent_whole *w, const struct addr_handles *handles,
                                       const struct direct_means *means);
