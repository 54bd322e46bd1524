#include "common/bpf/cache/punt_list.h"

#include <stdcountof.h>
#include <string.h>

void punt_list_add_masked(struct punt_list punt_lists[2], const void *addr, const void *mask)
{
	struct cache_prefix p;
	memcpy(p.addr, addr, sizeof p.addr);
	memcpy(p.mask, mask, sizeof p.mask);
	struct punt_list *k = &punt_lists[cache_addr_is_ip6(p.addr)];
	if (k->n < PUNT_LIST_MAX)
		k->prefixes[k->n++] = p;
	else
		k->prefixes[k->n - 1] = (struct cache_prefix){};
}

void punt_list_add(struct punt_list punt_lists[2], const void *addr, uint32_t bits)
{
	uint8_t mask[IP6_ADDR_BYTES] = {};
	memset(mask, 0xff, bits / 8);
	if (bits % 8 != 0)
		mask[bits / 8] = (uint8_t)(0xff00 >> bits % 8);
	punt_list_add_masked(punt_lists, addr, mask);
}

void punt_list_init(struct punt_list ret_lists[2], const struct capture_filter *capture)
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
	const uint32_t conditions = capture != nullptr ? capture->conditions : 0;
	memset(ret_lists, 0, 2 * sizeof *ret_lists);
	for (size_t i = 0; i < countof(martians); i++)
		punt_list_add(ret_lists, martians[i].addr, martians[i].bits);
	if ((conditions & CAPTURE_VIP) != 0)
		punt_list_add(ret_lists, capture->vip, 128);
	if ((conditions & CAPTURE_CLIENT) != 0)
		punt_list_add(ret_lists, capture->client, 128);
	if ((conditions & CAPTURE_DIP) != 0)
		punt_list_add(ret_lists, capture->dip, 128);
	if ((conditions & CAPTURE_PORT) != 0)
		ret_lists[0].port = ret_lists[1].port = capture->port;
}

static bool may_begin_with(const struct punt_list *punt_lists, bool is_ip6, uint32_t byte)
{
	for (const struct cache_prefix *p = punt_lists->prefixes; p < punt_lists->prefixes + punt_lists->n; p++)
		if ((byte & cache_first_byte(p->mask, is_ip6)) == cache_first_byte(p->addr, is_ip6))
			return true;
	return false;
}

// A prefix that keeps its position in the list stays in effect during the update. The martians always keep theirs.
void punt_list_publish(struct cache_control *b, const struct punt_list punt_lists[2])
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct punt_list *k = &b->punt_lists[is_ip6];
		memcpy(k->prefixes, punt_lists[is_ip6].prefixes, punt_lists[is_ip6].n * sizeof *k->prefixes);
		for (uint32_t byte = 0; byte < sizeof k->first_bytes; byte++)
			k->first_bytes[byte] = may_begin_with(&punt_lists[is_ip6], is_ip6, byte);
		k->port = punt_lists[is_ip6].port;
		__atomic_store_n(&k->n, punt_lists[is_ip6].n, __ATOMIC_RELEASE);
	}
}

bool punt_list_has_source(const struct cache_control *b, const struct cache_key *key)
{
	return punt_list_matches(&b->punt_lists[cache_addr_is_ip6(key->dst)], key->src, (uint16_t)key->ports);
}
