#include "common/packet/signed/fastpath.h"

#include <stddef.h>
#include <string.h>

#include "common/packet/checksum.h"
#include "common/packet/encap.h"

#define FASTPATH_MAGIC 0x414e4650u // "ANFP"
#define FASTPATH_VERSION 1

struct fastpath_wire {
	be32 magic;
	uint8_t version;
	uint8_t kind;
	uint8_t protocol;
	uint8_t zero;
	be16 key_id;
	be16 from_port;
	be32 count;
	be32 echo;
	struct pin_addr way;
	uint64_t tag;
} PACKED;

// What the tag is made of.
struct fastpath_signed {
	struct pin_addr from;
	struct pin_addr to;
	be16 to_port;
	uint8_t zero[6];
	uint64_t packet; // hash of the packet that it brings
	uint8_t message[offsetof(struct fastpath_wire, tag)];
} PACKED;

_Static_assert(sizeof(struct fastpath_wire) == FASTPATH_BYTES, "message on the wire");

static uint64_t tag_of(const struct pin_addr *from, const struct pin_addr *to, be16 to_port, const uint8_t *message,
                       uint32_t packet_bytes, const uint8_t key[SIPHASH_KEY_BYTES])
{
	struct fastpath_signed s = { .from = *from, .to = *to, .to_port = to_port };
	s.packet = packet_bytes == 0 ? 0 : siphash24(key, message + FASTPATH_BYTES, packet_bytes);
	memcpy(s.message, message, sizeof s.message);
	return __builtin_bswap64(siphash24(key, &s, sizeof s));
}

// ---- Writing ----

static uint32_t write_ip4(const struct fastpath_message *m, uint8_t *udp, uint32_t udp_bytes)
{
	struct ip4_header ip = {
		.version_ihl = 0x45,
		.total_length = be16_from((uint16_t)(IP4_BYTES + udp_bytes)),
		.fragment = be16_from(IP4_DONT_FRAGMENT),
		.ttl = ENCAP_TTL,
		.protocol = IP_PROTO_UDP,
		.src = pin_addr_to_ip4(&m->from),
		.dst = pin_addr_to_ip4(&m->to),
	};
	ip.checksum = checksum_compute(&ip, sizeof ip);
	memcpy(udp - IP4_BYTES, &ip, sizeof ip);
	return IP4_BYTES; // the UDP checksum stays 0: none (RFC 768). The tag says more
}

static void write_checksum6(const uint8_t *ip, uint8_t *udp, uint32_t udp_bytes)
{
	uint32_t sum = checksum_pseudo_ip6(ip + offsetof(struct ip6_header, src), udp_bytes, IP_PROTO_UDP);
	be16 checksum = (be16)~checksum_fold(checksum_add(udp, udp_bytes, sum));
	((struct udp_header *)udp)->checksum = checksum == 0 ? 0xffff : checksum;
}

static uint32_t write_ip6(const struct fastpath_message *m, uint8_t *udp, uint32_t udp_bytes)
{
	uint8_t *ip = udp - IP6_BYTES;
	encap_write_ip6(ip, m->from.bytes, m->to.bytes, udp_bytes, false, ip6_begin(0, 0));
	((struct ip6_header *)ip)->next_header = IP_PROTO_UDP;
	write_checksum6(ip, udp, udp_bytes);
	return IP6_BYTES;
}

// The UDP header without its checksum, and the message. Returns the bytes of the datagram.
static uint32_t write_datagram(const struct fastpath_message *m, const uint8_t key[SIPHASH_KEY_BYTES], uint8_t *udp,
                               uint32_t packet_bytes)
{
	uint8_t *message = udp + sizeof(struct udp_header);
	uint32_t udp_bytes = (uint32_t)sizeof(struct udp_header) + FASTPATH_BYTES + packet_bytes;
	struct fastpath_wire wire = {
		.magic = be32_from(FASTPATH_MAGIC),
		.version = FASTPATH_VERSION,
		.kind = (uint8_t)m->kind,
		.protocol = m->protocol,
		.key_id = be16_from(m->key_id),
		.from_port = m->from_port,
		.count = be32_from(m->count),
		.echo = be32_from(m->echo),
		.way = m->way,
	};
	memcpy(message, &wire, sizeof wire);
	uint64_t tag = tag_of(&m->from, &m->to, m->to_port, message, packet_bytes, key);
	store64(message + offsetof(struct fastpath_wire, tag), tag);
	struct udp_header header = { .src_port = be16_from(FASTPATH_PORT),
		                         .dst_port = m->to_port,
		                         .length = be16_from((uint16_t)udp_bytes) };
	memcpy(udp, &header, sizeof header);
	return udp_bytes;
}

uint32_t fastpath_write(const struct fastpath_message *m, const uint8_t key[SIPHASH_KEY_BYTES], uint8_t *end,
                        uint32_t packet_bytes)
{
	uint8_t *udp = end - FASTPATH_BYTES - sizeof(struct udp_header);
	const uint32_t udp_bytes = write_datagram(m, key, udp, packet_bytes);
	uint32_t ip_bytes = pin_addr_is_ip4(&m->to) ? write_ip4(m, udp, udp_bytes) : write_ip6(m, udp, udp_bytes);
	return ip_bytes + (uint32_t)sizeof(struct udp_header) + FASTPATH_BYTES;
}

void fastpath_rewrite(uint8_t *frame, const struct parsed *ip, const struct fastpath_message *m,
                      const uint8_t key[SIPHASH_KEY_BYTES])
{
	const uint32_t udp_bytes = write_datagram(m, key, frame + ip->l4_off, fastpath_packet_bytes(ip));
	if (ip->is_ip6)
		write_checksum6(frame + ip->l3_off, frame + ip->l4_off, udp_bytes);
}

uint32_t fastpath_ticket(const struct fastpath_message *offer, const struct pin_addr *way,
                         const uint8_t key[SIPHASH_KEY_BYTES])
{
	const struct {
		struct pin_addr from;
		struct pin_addr to;
		struct pin_addr way;
		be16 from_port;
		be16 to_port;
		be32 count;
		uint8_t protocol;
	} PACKED input = { offer->from,    offer->to, *way, offer->from_port, offer->to_port, be32_from(offer->count),
		               offer->protocol };
	const uint32_t ticket = (uint32_t)siphash24(key, &input, sizeof input);
	return ticket != 0 ? ticket : 1;
}

// ---- Reading ----

static const uint8_t *message_of(const uint8_t *frame, const struct parsed *ip)
{
	return frame + ip->l4_off + sizeof(struct udp_header);
}

bool fastpath_is_message(const uint8_t *frame, const struct parsed *ip)
{
	uint32_t udp_bytes = (uint32_t)ip->l3_off + ip->l3_bytes - ip->l4_off;
	return ip->protocol == IP_PROTO_UDP && ip->src_port == be16_from(FASTPATH_PORT) &&
	       udp_bytes >= sizeof(struct udp_header) + sizeof(be32) &&
	       load32(message_of(frame, ip)) == be32_from(FASTPATH_MAGIC);
}

static struct pin_addr addr_at(const uint8_t *frame, const struct parsed *ip, bool is_source)
{
	if (ip->is_ip6)
		return pin_addr_from_ip6(is_source ? parsed_src6(frame, ip) : parsed_dst6(frame, ip));
	const struct ip4_header *ip4 = (const struct ip4_header *)(frame + ip->l3_off);
	return pin_addr_from_ip4(is_source ? ip4->src : ip4->dst);
}

static bool is_valid(const struct fastpath_wire *w, uint32_t packet_bytes)
{
	return w->version == FASTPATH_VERSION && w->zero == 0 && w->kind >= FASTPATH_OFFER && w->kind <= FASTPATH_REFUSE &&
	       (w->protocol == IP_PROTO_TCP || w->protocol == IP_PROTO_UDP) && w->from_port != 0 &&
	       (packet_bytes == 0 || w->kind == FASTPATH_OFFER);
}

bool fastpath_read(const uint8_t *frame, const struct parsed *ip, struct fastpath_message *ret_message)
{
	struct fastpath_wire w;
	uint32_t udp_bytes = (uint32_t)ip->l3_off + ip->l3_bytes - ip->l4_off;
	const struct udp_header *udp = (const struct udp_header *)(frame + ip->l4_off);
	if (udp_bytes < sizeof *udp + FASTPATH_BYTES || be16_to(udp->length) != udp_bytes)
		return false;
	memcpy(&w, message_of(frame, ip), sizeof w);
	if (!is_valid(&w, fastpath_packet_bytes(ip)))
		return false;
	*ret_message = (struct fastpath_message){
		.kind = (enum fastpath_kind)w.kind,
		.protocol = w.protocol,
		.key_id = be16_to(w.key_id),
		.from_port = w.from_port,
		.to_port = ip->dst_port,
		.from = addr_at(frame, ip, true),
		.to = addr_at(frame, ip, false),
		.count = be32_to(w.count),
		.echo = be32_to(w.echo),
		.way = w.way,
	};
	return true;
}

bool fastpath_is_authentic(const uint8_t *frame, const struct parsed *ip, const uint8_t key[SIPHASH_KEY_BYTES])
{
	const uint8_t *message = message_of(frame, ip);
	struct pin_addr from = addr_at(frame, ip, true);
	struct pin_addr to = addr_at(frame, ip, false);
	uint64_t tag = load64(message + offsetof(struct fastpath_wire, tag));
	return (tag_of(&from, &to, ip->dst_port, message, fastpath_packet_bytes(ip), key) ^ tag) == 0;
}
