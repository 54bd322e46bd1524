// The self-test of the vector stages.
#include "common/base/memory.h"
#include "common/packet/sample_packet.h"
#include "mux/core/path/burst/stages.h"
#include "mux/core/path/burst/vectors.h"
#include "mux/core/path/encapsulate.h"
#include "mux/core/tables/family.h"

enum { CHECK_BURSTS = 256, CHECK_MTU = 1500, CHECK_SOURCES = 16, CHECK_FRAME_BYTES = ETH_BYTES + SAMPLE_PACKET_BYTES };

struct check {
	struct burst burst;
	struct mux_tables tables;
	uint64_t n_drawn;
	struct mux_frame frames[BURST_FRAMES];
	struct mux_worker worker;
	uint32_t by_client; // a set of frames, as the next two
	uint32_t over4;
	uint32_t over6;
	uint8_t bytes[BURST_FRAMES][CHECK_FRAME_BYTES];
};

static uint64_t draw(struct check *c)
{
	return hash_mix64(++c->n_drawn);
}

static struct ip_addr draw_addr(struct check *c, bool is_ip6)
{
	struct ip_addr addr;
	store64(addr.bytes, draw(c) << 8 | 0x20);
	store64(addr.bytes + 8, draw(c));
	return is_ip6 ? addr : ip_addr_from_v4(load32(addr.bytes));
}

static void make_frame(struct check *c, size_t i, bool is_damaged)
{
	const struct mac *mac = &c->worker.settings.mac;
	const bool is_ip6 = draw(c) % 2 == 0;
	const struct ip_addr src = draw_addr(c, is_ip6);
	const struct ip_addr dst = draw_addr(c, is_ip6);
	const uint64_t r = draw(c);
	const struct sample_packet packet = { .src = src.bytes,
		                                  .dst = dst.bytes,
		                                  .src_port = (uint16_t)(r >> 16),
		                                  .dst_port = (uint16_t)(r >> 32 | 1),
		                                  .protocol = r % 2 == 0 ? IP_PROTO_TCP : IP_PROTO_UDP,
		                                  .is_ip6 = is_ip6 };
	uint8_t *d = c->bytes[i];
	(is_ip6 ? eth_write_ip6 : eth_write_ip4)(d, mac, mac);
	(void)sample_packet_write(d + ETH_BYTES, &packet);
	if (is_damaged)
		d[draw(c) % CHECK_FRAME_BYTES] = (uint8_t)(r >> 48);
	c->frames[i] = (struct mux_frame){ .data = d, .len = CHECK_FRAME_BYTES };
	c->burst.ways[i].value = (uint32_t)draw(c) << 8 | 0x100 | (uint32_t)(r >> 63); // a handle, or an IPv4 address
	c->burst.source_hashes[i] = (uint32_t)draw(c);
}

static bool is_outer_right(const struct check *c, size_t i, const struct parsed *p)
{
	const struct burst *b = &c->burst;
	const uint8_t *inner = c->bytes[i] + ETH_BYTES;
	const bool is_over6 = addr_ref_is_handle(b->ways[i]);
	uint8_t outer[ENCAP6_BYTES];
	struct encap_template to;
	if ((c->over6 >> i & 1) != is_over6 || (c->over4 >> i & 1) == is_over6)
		return false;
	if (is_over6) {
		encap_write_ip6(outer, inner, inner, p->l3_bytes, p->is_ip6, encap_begin_ip6(inner, p->is_ip6, 0));
		return b->heads6[i] == load64(outer);
	}
	encap_template_init(&to, c->worker.settings.address | be32_from(b->source_hashes[i] % CHECK_SOURCES),
	                    addr_ref_ip4(b->ways[i]));
	(p->is_ip6 ? encap_write_ip4_around_ip6 : encap_write_ip4)(outer, &to,
	                                                           encap_begin_ip4(inner, p->is_ip6, p->l3_bytes), 0);
	return b->heads4[i] == load32(outer) && memcmp((const uint8_t *)&b->tails4[i], outer + 4, ENCAP_BYTES - 4) == 0;
}

static bool is_frame_right(const struct check *c, size_t i)
{
	const struct burst *b = &c->burst;
	const struct mux_tables *t = &c->tables;
	const uint8_t *d = c->bytes[i];
	const bool is_ip6 = (b->ip6 >> i & 1) != 0;
	struct parsed p;
	if (mac48(d) != c->worker.mac48 || frame_ether_type(d) != be16_from(is_ip6 ? ETHER_IP6 : ETHER_IP4) ||
	    (is_ip6 ? parse_ip6 : parse_ip4)(d, CHECK_FRAME_BYTES, ETH_BYTES, &p) != DROP_NONE ||
	    family_source_is_martian(d, &p))
		return false;
	const uint64_t key = t->endpoint_ports[endpoint_port_bin(p.dst_port)] != 0 ? vip_key(p.dst, p.dst_port, p.protocol)
	                                                                           : vip_own_key(p.dst);
	const uint64_t of_flow = family_hash(d, &p, &t->hash);
	const uint64_t hash = (c->by_client >> i & 1) != 0 ? family_client_hash(d, &p, &t->hash) : of_flow;
	return b->keys[i] == key && b->line_words[i] == vip_line_at(key, t->line_shift) * sizeof(struct vip_line) / 8 &&
	       b->hashes_high[i] == of_flow >> 32 && b->bucket_hashes[i] == hash >> 32 &&
	       b->hashes_low[i] == (uint32_t)hash && is_outer_right(c, i, &p);
}

static bool is_burst_right(struct check *c, uint32_t n)
{
	struct burst *b = &c->burst;
	const uint32_t damaged = (uint32_t)draw(c);
	c->by_client = (uint32_t)draw(c);
	c->tables.hash = flow_hash_key_of(draw(c), true);
	c->worker.settings.address = be32_from((uint32_t)draw(c) * CHECK_SOURCES);
	for (size_t i = 0; i < n; i++)
		make_frame(c, i, (damaged >> i & 1) != 0);
	burst_parse(b, &c->worker, &c->tables, c->frames, n);
	b->lanes->hash(b, c->tables.hash.seed);
	b->lanes->hash_clients(b, c->tables.hash.seed, c->by_client, c->by_client);
	c->over4 = b->lanes->encap4(b, CHECK_MTU, c->worker.settings.address, CHECK_SOURCES - 1, ENCAP_TTL);
	c->over6 = b->lanes->encap6(b, CHECK_MTU, ENCAP_TTL);
	bool is_right = (b->plain | (damaged & b->all)) == b->all && b->rx_bytes == n * CHECK_FRAME_BYTES;
	BURST_EACH (i, b->plain)
		is_right = is_right && is_frame_right(c, i);
	return is_right;
}

int lanes_check(const struct lanes *lanes)
{
	struct check *c = memory_aligned(alignof(struct check), sizeof *c);
	struct addr_handles *handles = addr_handles_create();
	int code = c == nullptr || handles == nullptr ? ERR_NO_MEMORY : 0;
	if (code == 0) {
		const struct mux_settings settings = { .mac = { { 2, 3, 5, 7, 11, 13 } }, .handles = handles };
		mux_worker_init(&c->worker, &settings, nullptr, mono_from_us(0));
		c->burst.lanes = lanes;
		c->tables.line_shift = 12;
		for (size_t i = 0; i < ENDPOINT_PORT_BINS; i++)
			c->tables.endpoint_ports[i] = draw(c) % 2;
	}
	for (uint32_t i = 0; code == 0 && i < CHECK_BURSTS; i++)
		code = is_burst_right(c, 1 + i % BURST_FRAMES) ? 0 : ERR_INVALID;
	addr_handles_destroy(handles);
	memory_free(c);
	return code;
}

int lanes_check_variant(enum mux_vectors vectors)
{
	return lanes_check(lanes_of(vectors));
}
