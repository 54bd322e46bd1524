#include "common/bpf/cache/punt_counts.h"

#include <stddef.h>

static_assert(PUNT_END <= PUNT_REASONS_MAX, "each reason has a count");

static const struct {
	const char *name;
	const char *text;
} reasons[PUNT_END] = {
#define X(id, name, text) [PUNT_##id] = { name, text },
	PUNT_REASONS(X)
#undef X
};

const char *punt_reason_name(uint32_t reason)
{
	return reason < PUNT_END ? reasons[reason].name : nullptr;
}

const char *punt_reason_text(uint32_t reason)
{
	return reason < PUNT_END ? reasons[reason].text : nullptr;
}

void punt_counts_add(struct punt_counts *sum, const struct punt_counts *c)
{
	for (uint32_t reason = 0; reason < PUNT_REASONS_MAX; reason++)
		sum->packets[reason] += c->packets[reason];
}

uint64_t punt_counts_punted(const struct punt_counts *c)
{
	uint64_t n = 0;
	for (uint32_t reason = PUNT_NONE + 1; reason < PUNT_REASONS_MAX; reason++)
		n += c->packets[reason];
	return n;
}
