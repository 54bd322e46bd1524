#include "hostagent/core/saved_ranks.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"

static bool is_new(const struct host_address *a)
{
	return a->rank < RANK_SETTLED;
}

char *saved_ranks_format(const struct host_routes *h, uint64_t boot, struct mono_time now)
{
	char dst[IP_PREFIX_TEXT_BYTES];
	uint32_t n_new = 0;
	for (uint32_t i = 0; i < h->n && n_new < SAVED_RANKS_MAX; i++)
		n_new += is_new(&h->addresses[i]);
	char *text = n_new > 0 ? memory_array(n_new + 1, SAVED_RANKS_LINE_BYTES) : NULL;
	if (text == NULL)
		return NULL;
	// A running agent writes again within restart_s, and the routers keep its routes for another restart_s.
	const struct mono_time expires = mono_add_us(now, h->restart_s * UINT64_C(2000000) + SAVED_RANKS_HOLD_US);
	char *end = text;
	(void)text_format(end, SAVED_RANKS_LINE_BYTES, "%" PRIu64 " %" PRIu64 "\n", boot, expires.us);
	for (const struct host_address *a = h->addresses; n_new > 0; a++) {
		if (!is_new(a))
			continue;
		end += strlen(end);
		(void)text_format(end, SAVED_RANKS_LINE_BYTES, "%s %u %" PRIu64 "\n", ip_prefix_format(&a->dst, dst), a->rank,
		                  a->rises_at.us);
		n_new--;
	}
	return text;
}

// Reads a number and the character that must follow it, and moves `*at` behind both.
static bool read_number(const char **at, char separator, uint64_t *ret_number)
{
	char *end;
	*ret_number = strtoull(*at, &end, 10);
	if (end == *at || *end != separator)
		return false;
	*at = end + 1;
	return true;
}

static bool read_route(const char **at, struct host_address *ret_address)
{
	char dst[IP_PREFIX_TEXT_BYTES] = "";
	uint64_t rank;
	const size_t n = strcspn(*at, " ");
	if (n >= sizeof dst || (*at)[n] != ' ')
		return false;
	memcpy(dst, *at, n);
	*at += n + 1;
	if (ip_prefix_parse(dst, &ret_address->dst, NULL) != 0 || !read_number(at, ' ', &rank) || rank >= RANK_SETTLED)
		return false;
	ret_address->rank = (uint8_t)rank;
	return read_number(at, '\n', &ret_address->rises_at.us);
}

void saved_ranks_restore(struct host_routes *h, const char *text, uint64_t boot, struct mono_time now)
{
	uint64_t saved_boot;
	struct mono_time expires;
	if (!read_number(&text, ' ', &saved_boot) || !read_number(&text, '\n', &expires.us) || saved_boot != boot ||
	    !mono_is_before(now, expires))
		return;
	struct host_address *addresses = memory_array(SAVED_RANKS_MAX, sizeof *addresses);
	if (addresses == NULL)
		return;
	const struct mono_time earliest = mono_add_us(now, SAVED_RANKS_HOLD_US);
	uint32_t n = 0;
	for (; n < SAVED_RANKS_MAX && read_route(&text, &addresses[n]); n++)
		if (mono_is_before(addresses[n].rises_at, earliest))
			addresses[n].rises_at = earliest;
	host_routes_resume(h, addresses, n);
}
