#include "common/bpf/cache/board.h"

#include <string.h>

void board_keep_masked(struct cache_kept kept[2], const void *addr, const void *mask)
{
	struct cache_prefix p;
	memcpy(p.addr, addr, sizeof p.addr);
	memcpy(p.mask, mask, sizeof p.mask);
	struct cache_kept *k = &kept[cache_addr_is_ip6(p.addr)];
	if (k->n < CACHE_KEPT_MAX)
		k->prefixes[k->n++] = p;
	else
		k->prefixes[k->n - 1] = (struct cache_prefix){ 0 };
}

void board_keep(struct cache_kept kept[2], const void *addr, uint32_t bits)
{
	uint8_t mask[IP6_ADDR_BYTES] = { 0 };
	memset(mask, 0xff, bits / 8);
	if (bits % 8 != 0)
		mask[bits / 8] = (uint8_t)(0xff00 >> bits % 8);
	board_keep_masked(kept, addr, mask);
}

void board_begin_kept(struct cache_kept ret_kept[2], const struct capture_filter *capture)
{
	static const struct {
		uint8_t addr[IP6_ADDR_BYTES];
		uint32_t bits;
	} martians[] = {
		// These cover all prefixes of martian.h, and a little more.
		{ { [10] = 0xff, 0xff, 0 }, 96 + 8 },
		{ { [10] = 0xff, 0xff, 127 }, 96 + 8 },
		{ { [10] = 0xff, 0xff, 224 }, 96 + 3 },
		{ { 0 }, 64 },
		{ { 0xfe }, 7 },
	};
	const uint32_t conditions = capture != NULL ? capture->conditions : 0;
	memset(ret_kept, 0, 2 * sizeof *ret_kept);
	for (size_t i = 0; i < sizeof martians / sizeof *martians; i++)
		board_keep(ret_kept, martians[i].addr, martians[i].bits);
	if ((conditions & CAPTURE_VIP) != 0)
		board_keep(ret_kept, capture->vip, 128);
	if ((conditions & CAPTURE_CLIENT) != 0)
		board_keep(ret_kept, capture->client, 128);
	if ((conditions & CAPTURE_DIP) != 0)
		board_keep(ret_kept, capture->dip, 128);
	if ((conditions & CAPTURE_PORT) != 0)
		ret_kept[0].port = ret_kept[1].port = capture->port;
}

static bool may_begin_with(const struct cache_kept *kept, bool is_ip6, uint32_t byte)
{
	for (const struct cache_prefix *p = kept->prefixes; p < kept->prefixes + kept->n; p++)
		if ((byte & cache_first_byte(p->mask, is_ip6)) == cache_first_byte(p->addr, is_ip6))
			return true;
	return false;
}

// A prefix that keeps its position in the list stays in effect during the update. The martians always keep theirs.
void board_put_kept(struct cache_board *b, const struct cache_kept kept[2])
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct cache_kept *k = &b->kept[is_ip6];
		memcpy(k->prefixes, kept[is_ip6].prefixes, kept[is_ip6].n * sizeof *k->prefixes);
		for (uint32_t byte = 0; byte < sizeof k->first_bytes; byte++)
			k->first_bytes[byte] = may_begin_with(&kept[is_ip6], is_ip6, byte);
		k->port = kept[is_ip6].port;
		__atomic_store_n(&k->n, kept[is_ip6].n, __ATOMIC_RELEASE);
	}
}

bool board_keeps(const struct cache_board *b, const struct cache_key *key)
{
	return cache_keeps(&b->kept[cache_addr_is_ip6(key->dst)], key->src, (uint16_t)key->ports);
}
