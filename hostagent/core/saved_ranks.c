#include "hostagent/core/saved_ranks.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/model/value_text.h"

static bool is_new(const struct host_address *a)
{
	return a->rank < RANK_SETTLED;
}

char *saved_ranks_format(const struct host_routes *h, uint64_t boot, struct mono_time now)
{
	uint32_t n_new = 0;
	for (uint32_t i = 0; i < h->n && n_new < SAVED_RANKS_MAX; i++)
		n_new += is_new(&h->addresses[i]);
	char *text = n_new > 0 ? memory_array(n_new + 1, SAVED_RANK_BYTES) : nullptr;
	if (text == nullptr)
		return nullptr;
	// A running agent writes again within restart_s, and the routers keep its routes for another restart_s.
	const struct mono_time expires = mono_add_us(now, h->restart_s * UINT64_C(2000000) + SAVED_RANKS_HOLD_US);
	char *end = text;
	text_format(end, SAVED_RANK_BYTES, "%" PRIu64 ",%" PRIu64, boot, expires.us);
	for (const struct host_address *a = h->addresses; n_new > 0; a++) {
		if (!is_new(a))
			continue;
		end += strlen(end);
		text_format(end, SAVED_RANK_BYTES, ",%s,%u,%" PRIu64, IP_PREFIX_TEXT(&a->dst), a->rank, a->rises_at.us);
		n_new--;
	}
	return text;
}

static bool read_number(struct list_reader *l, uint64_t most, uint64_t *ret_number)
{
	return list_next(l) && text_parse_u64(l->item, 0, most, ret_number);
}

static bool read_route(struct list_reader *l, struct host_address *ret_address)
{
	uint64_t rank;
	if (!list_next(l) || ip_prefix_parse(l->item, &ret_address->dst, nullptr) != 0 ||
	    !read_number(l, RANK_SETTLED - 1, &rank))
		return false;
	ret_address->rank = (uint8_t)rank;
	return read_number(l, UINT64_MAX, &ret_address->rises_at.us);
}

void saved_ranks_restore(struct host_routes *h, const char *text, uint64_t boot, struct mono_time now)
{
	uint64_t saved_boot;
	struct mono_time expires;
	struct list_reader l = { .rest = text };
	if (!read_number(&l, UINT64_MAX, &saved_boot) || !read_number(&l, UINT64_MAX, &expires.us) || saved_boot != boot ||
	    !mono_is_before(now, expires))
		return;
	struct host_address *addresses = memory_array(SAVED_RANKS_MAX, sizeof *addresses);
	if (addresses == nullptr)
		return;
	const struct mono_time earliest = mono_add_us(now, SAVED_RANKS_HOLD_US);
	uint32_t n = 0;
	for (; n < SAVED_RANKS_MAX && read_route(&l, &addresses[n]); n++)
		if (mono_is_before(addresses[n].rises_at, earliest))
			addresses[n].rises_at = earliest;
	host_routes_resume(h, addresses, n);
}
