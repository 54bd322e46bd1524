// What differs between the families, in one place: hashes, sources, who an address is. Threads: the worker.
#pragma once

#include "common/model/flow_hash.h"
#include "common/model/ip_addr.h"
#include "common/packet/addr_handles.h"
#include "common/packet/martian.h"
#include "common/packet/parse.h"
#include "common/packet/signed/pin.h"

// Of control threads, with NULL for programs that know IPv4 only: then IPv6 addresses are 0, which nothing is found under.
static inline struct addr_ref family_give_handle(struct addr_handles *handles, const struct ip_addr *addr)
{
	if (handles != NULL)
		return addr_handles_give(handles, addr->bytes);
	return ip_addr_is_v4(addr) ? addr_ref_of_ip4(ip_addr_to_v4(addr)) : ADDR_REF_NONE;
}

static inline struct addr_ref family_find_handle(const struct addr_handles *handles, const uint8_t *addr)
{
	return handles == NULL ? ADDR_REF_NONE : addr_handles_lookup(handles, addr);
}

// As family_give_handle, on any thread: an IPv6 address without a handle is 0.
static inline struct addr_ref family_lookup(const struct addr_handles *handles, const struct ip_addr *addr)
{
	return ip_addr_is_v4(addr) ? addr_ref_of_ip4(ip_addr_to_v4(addr)) : family_find_handle(handles, addr->bytes);
}

// Of an address in a signed message. 0: not known here. What looks like a handle is none when it comes as an address.
static inline struct addr_ref family_find_ref(const struct addr_handles *handles, const struct pin_addr *addr)
{
	if (!pin_addr_is_ip4(addr))
		return family_find_handle(handles, addr->bytes);
	const struct addr_ref ip4 = addr_ref_of_ip4(pin_addr_to_ip4(addr));
	return addr_ref_is_handle(ip4) ? ADDR_REF_NONE : ip4;
}

// The bucket of a packet's flow follows from it: the same on all muxes and hosts, over whole addresses.
static inline uint64_t family_hash(const uint8_t *frame, const struct parsed *p, const struct flow_hash_key *key)
{
	if (__builtin_expect(p->is_ip6, 0))
		return flow_hash_ip6(parsed_src6(frame, p), parsed_dst6(frame, p), p->src_port, p->dst_port, p->protocol, key);
	return flow_hash_v4(addr_ref_ip4(p->src), addr_ref_ip4(p->dst), p->src_port, p->dst_port, p->protocol, key->seed);
}

// The same without ports and protocol: for all of a client's packets to a VIP.
static inline uint64_t family_client_hash(const uint8_t *frame, const struct parsed *p, const struct flow_hash_key *key)
{
	const struct parsed client = { .l3_off = p->l3_off, .src = p->src, .dst = p->dst, .is_ip6 = p->is_ip6 };
	return family_hash(frame, &client, key);
}

static inline bool family_source_is_martian(const uint8_t *frame, const struct parsed *p)
{
	return __builtin_expect(p->is_ip6, 0) ? ip6_is_martian(parsed_src6(frame, p))
	                                      : ip4_is_martian(addr_ref_ip4(p->src));
}

// A land packet: from where it goes to.
static inline bool family_source_is_destination(const uint8_t *frame, const struct parsed *p)
{
	if (__builtin_expect(p->is_ip6, 0))
		return memcmp(parsed_src6(frame, p), parsed_dst6(frame, p), IP6_ADDR_BYTES) == 0;
	return addr_ref_equal(p->src, p->dst);
}

// Is what a frame carries IPv6? It is known to be one of both.
static inline bool family_frame_is_ip6(const uint8_t *frame)
{
	return frame_ether_type(frame) == be16_from(ETHER_IP6);
}

// Parses anew what has parsed before, by the handle that its destination has (0: not looked for).
static inline void family_parse_again(const uint8_t *frame, uint32_t len, struct parsed *ret_parsed)
{
	if (family_frame_is_ip6(frame))
		(void)parse_ip6(frame, len, ETH_BYTES, ret_parsed);
	else
		(void)parse_ip4(frame, len, ETH_BYTES, ret_parsed);
}
