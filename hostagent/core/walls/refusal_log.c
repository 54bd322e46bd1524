#include "hostagent/core/walls/refusal_log.h"

#include <string.h>

#include "common/base/text.h"
#include "common/packet/drop.h"

static bool are_related(const struct refusal_kind *a, const struct refusal_kind *b)
{
	if (a->is_midstream || b->is_midstream)
		return a->is_midstream == b->is_midstream;
	const bool has_same_service = a->protocol == b->protocol && a->port == b->port;
	return a->direction == b->direction && (has_same_service || ip_addr_equal(&a->remote, &b->remote));
}

// Returns the index of the item that a new kind replaces, or log->n if it replaces none.
static uint32_t find_replaced(const struct refusal_log *log, const struct refusal_kind *kind)
{
	uint32_t n_related = 0;
	for (uint32_t i = 0; i < log->n; i++)
		if (are_related(&log->items[i].kind, kind) && ++n_related == REFUSALS_KEPT / 2)
			return i;
	return log->n < REFUSALS_KEPT ? log->n : REFUSALS_KEPT - 1;
}

void refusal_log_note(struct refusal_log *log, const struct refusal_kind *kind, uint32_t n_packets,
                      struct mono_time now)
{
	uint32_t at = 0;
	while (at < log->n && memcmp(&log->items[at].kind, kind, sizeof *kind) != 0)
		at++;
	const uint64_t n_before = at < log->n ? log->items[at].n_packets : 0;
	if (at == log->n)
		at = find_replaced(log, kind);
	if (at == log->n)
		log->n++;
	memmove(log->items + 1, log->items, at * sizeof *log->items);
	log->items[0] = (struct logged_refusal){ *kind, n_before + n_packets, now };
}

uint32_t refusal_log_read(const struct refusal_log *log, struct mono_time now,
                          struct refusal ret_refusals[REFUSALS_KEPT])
{
	for (uint32_t i = 0; i < log->n; i++) {
		const struct logged_refusal *from = &log->items[i];
		struct refusal *r = &ret_refusals[i];
		*r = (struct refusal){ .dip = from->kind.dip,
			                   .remote = from->kind.remote,
			                   .port = from->kind.port,
			                   .protocol = from->kind.protocol,
			                   .direction = from->kind.direction,
			                   .n_packets = from->n_packets,
			                   .age_ms = mono_elapsed_us(from->last, now) / 1000 };
		text_copy(r->reason, sizeof r->reason, drop_reason_name(from->kind.reason));
	}
	return log->n;
}
