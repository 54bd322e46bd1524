#include "common/packet/signed/path_probe.h"

#include <stddef.h>
#include <string.h>

#include "common/packet/checksum.h"
#include "common/packet/encap.h"
#include "common/packet/icmp_error.h"

#define PATH_VERSION 1

struct path_wire {
	be32 magic;
	uint8_t version;
	uint8_t kind;
	be16 key_id;
	uint64_t cluster_id; // this and the next: network byte order
	uint64_t stamp_us;
	struct pin_addr sender;
	struct pin_addr next;
	be32 cookie;
	be32 load;
	uint64_t tag;
} PACKED;

static_assert(sizeof(struct path_wire) == PATH_MESSAGE_BYTES, "message on the wire");
static_assert(offsetof(struct path_wire, next) == PIN_HEADER_BYTES, "it begins as a message of pins does");
static_assert(sizeof(struct icmp_header) == sizeof(struct udp_header), "a ping has it in the same place");

// ---- writing ----

// The IP header; returns its bytes, and the sum of what the UDP checksum takes from it.
static uint32_t write_ip4(const struct path_probe *p, const struct pin_addr *dst, uint8_t protocol, uint32_t n_bytes,
                          uint8_t *packet, uint32_t *ret_sum)
{
	struct encap_template template;
	encap_template_init(&template, pin_addr_to_ip4(&p->sender), pin_addr_to_ip4(dst));
	encap_write_ip4(packet, &template, ip4_begin(0, n_bytes - IP4_BYTES), 0);
	struct ip4_header *ip = (struct ip4_header *)packet;
	ip->protocol = protocol;
	ip->checksum = checksum_update16(ip->checksum, be16_from(IP_PROTO_IPIP), be16_from(protocol));
	*ret_sum = checksum_add(&ip->src, 8, be16_from(protocol) + be16_from((uint16_t)(n_bytes - IP4_BYTES)));
	return IP4_BYTES;
}

static uint32_t write_ip6(const struct path_probe *p, const struct pin_addr *dst, uint8_t protocol, uint32_t n_bytes,
                          uint8_t *packet, uint32_t *ret_sum)
{
	encap_write_ip6(packet, p->sender.bytes, dst->bytes, n_bytes - IP6_BYTES, false, ip6_begin(0, 0));
	struct ip6_header *ip = (struct ip6_header *)packet;
	ip->next_header = protocol;
	*ret_sum = checksum_pseudo_ip6(ip->src, n_bytes - IP6_BYTES, protocol);
	return IP6_BYTES;
}

static struct path_wire sign_message(const struct path_probe *p, const uint8_t key[SIPHASH_KEY_BYTES])
{
	struct path_wire wire = {
		.magic = be32_from(PATH_MAGIC),
		.version = PATH_VERSION,
		.kind = (uint8_t)p->kind,
		.key_id = be16_from(p->key_id),
		.cluster_id = __builtin_bswap64(p->cluster_id),
		.stamp_us = __builtin_bswap64(p->stamp_us),
		.sender = p->sender,
		.next = p->next,
		.cookie = be32_from(p->cookie),
		.load = be32_from(p->load),
	};
	wire.tag = __builtin_bswap64(siphash24(key, &wire, offsetof(struct path_wire, tag)));
	return wire;
}

void path_probe_write(const struct path_probe *p, const uint8_t key[SIPHASH_KEY_BYTES], const struct pin_addr *dst,
                      uint32_t n_bytes, uint8_t *packet)
{
	const struct path_wire wire = sign_message(p, key);
	uint32_t sum;
	uint32_t at = (pin_addr_is_ip4(&p->sender) ? write_ip4 : write_ip6)(p, dst, IP_PROTO_UDP, n_bytes, packet, &sum);
	struct udp_header udp = { .src_port = be16_from(PATH_PORT),
		                      .dst_port = be16_from(PATH_PORT),
		                      .length = be16_from((uint16_t)(n_bytes - at)) };
	sum = checksum_add(&wire, sizeof wire, checksum_add(&udp, sizeof udp, sum)); // zeros add nothing
	const be16 checksum = (be16)~checksum_fold(sum);
	udp.checksum = checksum == 0 ? 0xffff : checksum; // RFC 768
	memcpy(packet + at, &udp, sizeof udp);
	memcpy(packet + at + sizeof udp, &wire, sizeof wire);
	memset(packet + at + sizeof udp + sizeof wire, 0, n_bytes - at - sizeof udp - sizeof wire);
}

void path_ping_write(const struct path_probe *p, const uint8_t key[SIPHASH_KEY_BYTES], uint8_t *packet)
{
	const struct path_wire wire = sign_message(p, key);
	const bool is_ip6 = !pin_addr_is_ip4(&p->sender);
	const uint32_t n_bytes = path_probe_packet_bytes(is_ip6);
	struct icmp_header icmp = { .type = is_ip6 ? ICMP6_ECHO : ICMP_ECHO, .id = be16_from(PATH_PORT) };
	uint32_t sum;
	if (is_ip6) {
		packet += write_ip6(p, &p->next, IP_PROTO_ICMP6, n_bytes, packet, &sum);
	} else {
		packet += write_ip4(p, &p->next, IP_PROTO_ICMP, n_bytes, packet, &sum);
		sum = 0; // ICMP has no pseudo-header
	}
	icmp.checksum = (be16)~checksum_fold(checksum_add(&wire, sizeof wire, checksum_add(&icmp, sizeof icmp, sum)));
	memcpy(packet, &icmp, sizeof icmp);
	memcpy(packet + sizeof icmp, &wire, sizeof wire);
}

// ---- reading ----

static const uint8_t *message_of(const uint8_t *frame, const struct parsed *ip)
{
	return frame + ip->l4_off + sizeof(struct udp_header);
}

static uint32_t l4_bytes_of(const struct parsed *ip)
{
	return (uint32_t)ip->l3_off + ip->l3_bytes - ip->l4_off;
}

static struct pin_addr source_of(const uint8_t *frame, const struct parsed *ip)
{
	if (ip->is_ip6)
		return pin_addr_from_ip6(parsed_src6(frame, ip));
	return pin_addr_from_ip4(((const struct ip4_header *)(frame + ip->l3_off))->src);
}

static struct pin_addr destination_of(const uint8_t *frame, const struct parsed *ip)
{
	if (ip->is_ip6)
		return pin_addr_from_ip6(parsed_dst6(frame, ip));
	return pin_addr_from_ip4(((const struct ip4_header *)(frame + ip->l3_off))->dst);
}

static bool read_message(const uint8_t *frame, const struct parsed *ip, uint64_t cluster_id,
                         struct path_probe *ret_probe)
{
	struct path_wire w;
	if (l4_bytes_of(ip) < sizeof(struct udp_header) + sizeof w)
		return false;
	memcpy(&w, message_of(frame, ip), sizeof w);
	if (w.magic != be32_from(PATH_MAGIC) || w.version != PATH_VERSION || w.cluster_id != __builtin_bswap64(cluster_id))
		return false;
	*ret_probe = (struct path_probe){
		.kind = (enum path_probe_kind)w.kind,
		.key_id = be16_to(w.key_id),
		.cluster_id = cluster_id,
		.stamp_us = __builtin_bswap64(w.stamp_us),
		.sender = w.sender,
		.next = w.next,
		.cookie = be32_to(w.cookie),
		.load = be32_to(w.load),
	};
	return true;
}

bool path_probe_read(const uint8_t *frame, const struct parsed *ip, uint64_t cluster_id, struct path_probe *ret_probe)
{
	const struct udp_header *udp = (const struct udp_header *)(frame + ip->l4_off);
	if (!read_message(frame, ip, cluster_id, ret_probe) || be16_to(udp->length) != l4_bytes_of(ip))
		return false;
	return ret_probe->kind == PATH_PROBE || ret_probe->kind == PATH_ANSWER;
}

bool path_probe_is_authentic(const uint8_t *frame, const struct parsed *ip, const uint8_t key[SIPHASH_KEY_BYTES])
{
	const struct pin_addr from = source_of(frame, ip);
	return pin_message_is_authentic(message_of(frame, ip), PATH_MESSAGE_BYTES, &from, key);
}

bool path_ping_read(const uint8_t *frame, const struct parsed *ip, uint64_t cluster_id, struct path_probe *ret_probe)
{
	if (ip->l3_bytes != path_probe_packet_bytes(ip->is_ip6))
		return false;
	if (!read_message(frame, ip, cluster_id, ret_probe) || ret_probe->kind != PATH_PING)
		return false;
	const enum icmp_kind kind = icmp_kind_of(frame, ip);
	const struct pin_addr from = source_of(frame, ip);
	const struct pin_addr to = destination_of(frame, ip);
	if (kind == ICMP_KIND_ECHO)
		return pin_addr_equal(&from, &ret_probe->sender) && pin_addr_equal(&to, &ret_probe->next);
	if (kind == ICMP_KIND_ECHO_REPLY)
		return pin_addr_equal(&from, &ret_probe->next) && pin_addr_equal(&to, &ret_probe->sender);
	return false;
}

bool path_ping_is_authentic(const uint8_t *frame, const struct parsed *ip, const struct path_probe *p,
                            const uint8_t key[SIPHASH_KEY_BYTES])
{
	return pin_message_is_authentic(message_of(frame, ip), PATH_MESSAGE_BYTES, &p->sender, key);
}
