// A machine calls a VIP of a further interface from its address there. When it serves that call itself, all its
// addresses become the one hairpin address, so this remembers to which of them the replies belong.
#pragma once

#include "common/bpf/lib/addresses.h"
#include "common/bpf/lib/links.h"

struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 1); // the loader sets the size
	__type(key, struct shared_own_call);
	__type(value, struct shared_addr);
} own_calls SEC(".maps");

// Returns true if the machine itself is the packet's client.
static __always_inline bool is_own_call(const struct packet *p)
{
	return is_own(&p->src) || is_link_address(&p->src);
}

static __always_inline void note_caller(const struct shared_own_call *call, const struct shared_addr *caller)
{
	const struct shared_addr *known = bpf_map_lookup_elem(&own_calls, call);
	if (known != nullptr ? !addr_equal(known, caller) : !is_own(caller))
		bpf_map_update_elem(&own_calls, call, caller, BPF_ANY);
}

// Remembers the address from which the machine calls itself with this packet.
static __always_inline void own_calls_note(const struct packet *p)
{
	if (!is_filled(SHARED_ROUTES))
		return;
	note_caller(&(struct shared_own_call){ .is_ip6 = p->is_ip6 }, &p->src);
	if (has_ports(p))
		note_caller(&(struct shared_own_call){ p->l4.src_port, p->l4.dst_port, p->is_ip6 }, &p->src);
}

// Returns the machine's address to which a reply for the hairpin address belongs. By default, that is the uplink's.
static __always_inline struct shared_addr own_calls_find_caller(const struct packet *reply)
{
	struct shared_own_call call = { .is_ip6 = reply->is_ip6 };
	if (has_ports(reply))
		call = (struct shared_own_call){ reply->l4.dst_port, reply->l4.src_port, reply->is_ip6 };
	const struct shared_addr *caller = is_filled(SHARED_ROUTES) ? bpf_map_lookup_elem(&own_calls, &call) : nullptr;
	return caller != nullptr ? *caller : of_family(settings.own, reply->is_ip6);
}
