#include "mux/core/path/encap_sources.h"

#include "common/packet/icmp_error.h"
#include "mux/core/path/verdict.h"

static void init4(struct encap_sources *s, const struct ip_prefix *prefix, be32 own_address)
{
	const be32 before[2] = { own_address, ENCAP_TTL };
	s->n4 = encap_sources_count(prefix);
	for (uint32_t i = 0; i < s->n4; i++) {
		const struct ip_addr addr = encap_source_at(prefix, i);
		s->ip4[i].addr = ip_addr_to_v4(&addr);
		const be32 after[2] = { s->ip4[i].addr, s->ttl };
		s->ip4[i].delta = checksum_delta(before, after, sizeof before);
	}
}

void encap_sources_init(struct encap_sources *s, const struct ip_prefix *prefixes, uint32_t n, be32 own_address,
                        uint8_t ttl)
{
	*s = (struct encap_sources){ .ttl = ttl };
	for (uint32_t i = 0; i < n; i++) {
		if (ip_addr_is_v4(&prefixes[i].addr)) {
			init4(s, &prefixes[i], own_address);
			continue;
		}
		s->n6 = encap_sources_count(&prefixes[i]);
		s->ip6 = prefixes[i].addr;
	}
}

static inline bool has_ports(uint8_t protocol)
{
	return protocol == IP_PROTO_TCP || protocol == IP_PROTO_UDP;
}

static inline uint32_t hash4(const uint8_t *inner)
{
	const uint32_t hash = encap_sources_hash_addrs4(load32(inner + 12), load32(inner + 16));
	if (has_ports(inner[9]) && (load16(inner + 6) & be16_from(IP4_MORE_FRAGMENTS | IP4_OFFSET_MASK)) == 0)
		return encap_sources_hash_ports(hash, load32(inner + (inner[0] & 15) * 4));
	return hash;
}

static inline uint32_t hash6(const uint8_t *inner)
{
	const uint32_t hash = encap_sources_hash6(inner);
	return has_ports(inner[6]) ? encap_sources_hash_ports(hash, load32(inner + IP6_BYTES)) : hash;
}

static inline void set_source4(const struct encap_sources *s, uint8_t *outer, uint32_t hash)
{
	const uint32_t i = hash & (s->n4 - 1);
	outer[8] = s->ttl;
	store16(outer + 10, checksum_apply(load16(outer + 10), s->ip4[i].delta));
	store32(outer + 12, s->ip4[i].addr);
}

static inline void set_source6(const struct encap_sources *s, uint8_t *outer, uint32_t hash)
{
	outer[7] = s->ttl;
	memcpy(outer + 8, s->ip6.bytes, sizeof s->ip6.bytes);
	outer[23] |= (uint8_t)(hash & (s->n6 - 1));
}

void encap_sources_set(const struct encap_sources *s, uint8_t *outer, uint32_t i)
{
	if (outer[0] >> 4 == 6)
		set_source6(s, outer, i);
	else
		set_source4(s, outer, i);
}

void encap_sources_spread(const struct encap_sources *s, const struct mux_frame *f)
{
	uint8_t *outer = f->data + ETH_BYTES;
	if (f->verdict != MUX_TO_UPLINK)
		return;
	const bool is_ip6 = outer[0] >> 4 == 6;
	const uint8_t protocol = outer[is_ip6 ? 6 : 9];
	const uint8_t *inner = outer + (is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES);
	if ((is_ip6 ? s->n6 : s->n4) == 0 || (protocol != IP_PROTO_IPIP && protocol != IP_PROTO_IP6))
		return;
	const size_t source = is_ip6 ? 8 : 12;
	if (protocol == encap_protocol(is_ip6) &&
	    memcmp(outer + source, inner + source, is_ip6 ? IP6_ADDR_BYTES : sizeof(be32)) == 0)
		return; // an answer from a private VIP keeps that as its source (member_tunnel.h)
	const uint32_t hash = protocol == IP_PROTO_IPIP ? hash4(inner) : hash6(inner);
	if (is_ip6)
		set_source6(s, outer, hash);
	else
		set_source4(s, outer, hash);
}

static bool is_source(const struct encap_sources *s, const uint8_t *frame, const struct parsed *p)
{
	if (p->is_ip6) {
		const uint8_t *dst = parsed_dst6(frame, p);
		return s->n6 > 0 && memcmp(dst, s->ip6.bytes, 15) == 0 && (dst[15] ^ s->ip6.bytes[15]) < s->n6;
	}
	return s->n4 > 0 && (be32_to(addr_ref_ip4(p->dst)) ^ be32_to(s->ip4[0].addr)) < s->n4;
}

bool encap_sources_take_error(struct mux_worker *w, struct mux_frame *f, const struct parsed *p)
{
	if (icmp_kind_of(f->data, p) != ICMP_KIND_ERROR || !is_source(&w->settings.encap_sources, f->data, p))
		return false;
	w->counters.encap_errors++;
	f->verdict = MUX_CONSUMED;
	f->reason = DROP_NONE;
	return true;
}
