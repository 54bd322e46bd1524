#include "hostagent/core/path/state/fastpath_table.h"

#include <stdcountof.h>

#include "common/base/counter.h"
#include "common/base/hash.h"
#include "common/base/memory.h"

struct fastpath *fastpath_create(uint32_t capacity, uint64_t seed)
{
	struct fastpath *f = memory_array(1, sizeof *f);
	if (f == nullptr)
		return nullptr;
	f->flows = memory_array(capacity, sizeof *f->flows);
	f->ways6 = memory_array(capacity, sizeof *f->ways6);
	if (f->flows == nullptr || f->ways6 == nullptr) {
		fastpath_destroy(f);
		return nullptr;
	}
	f->last_count = (uint32_t)hash_mix64(seed);
	token_bucket_init(&f->offer_limit, FASTPATH_OFFER_PPS, FASTPATH_OFFER_PPS, mono_from_us(0));
	for (uint32_t i = 0; i < countof(f->vip_limits); i++)
		token_bucket_init(&f->vip_limits[i], FASTPATH_VIP_PPS, FASTPATH_VIP_PPS, mono_from_us(0));
	return f;
}

void fastpath_destroy(struct fastpath *f)
{
	if (f == nullptr)
		return;
	memory_free(f->flows);
	memory_free(f->ways6);
	memory_free(f);
}

// ---- VIPs that are counted ----

// The table uses open addressing, and no entry is ever removed.
uint32_t fastpath_vip_place(struct fastpath *f, struct addr_ref vip)
{
	for (uint32_t i = 0; i < FASTPATH_VIPS; i++) {
		uint32_t place = (fastpath_vip_start(vip) + i) % FASTPATH_VIPS;
		struct addr_ref other = { __atomic_load_n(&f->vips[place].vip.value, __ATOMIC_RELAXED) };
		if (place == 0 || (!addr_ref_is_none(other) && !addr_ref_equal(other, vip)))
			continue;
		__atomic_store_n(&f->vips[place].vip.value, vip.value, __ATOMIC_RELAXED);
		return place;
	}
	return 0;
}

uint32_t fastpath_read_vips(const struct fastpath *f, struct fastpath_vip *ret_vips, uint32_t max)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < FASTPATH_VIPS; i++) {
		struct fastpath_vip v = { .vip = { __atomic_load_n(&f->vips[i].vip.value, __ATOMIC_RELAXED) },
			                      .packets = counter_read(&f->vips[i].packets),
			                      .bytes = counter_read(&f->vips[i].bytes) };
		if (v.packets == 0)
			continue;
		if (n < max)
			ret_vips[n] = v;
		n++;
	}
	return n;
}
