#include "hostagent/core/path/output/count.h"

static uint64_t *counter_of(struct agent_counters *c, uint32_t bit)
{
	switch (bit) {
	case __builtin_ctz(NOTE_KEEPALIVE): return &c->wall_keepalives;
	case __builtin_ctz(NOTE_REPLACED): return &c->flows_replaced;
	case __builtin_ctz(NOTE_LEFT_LOST): return &c->flows_left_lost;
	case __builtin_ctz(NOTE_LEFT_SILENT): return &c->flows_left_silent;
	case __builtin_ctz(NOTE_SPLIT): return &c->handshakes_split;
	case __builtin_ctz(NOTE_CHAIN_ADOPTED): return &c->chain_adopted;
	case __builtin_ctz(NOTE_SEARCH): return &c->chain_searches;
	case __builtin_ctz(NOTE_SEARCH_LIMITED): return &c->chain_searches_limited;
	case __builtin_ctz(NOTE_KEPT_WITH_CLIENT): return &c->flows_kept_with_client;
	case __builtin_ctz(NOTE_LATER_FRAGMENT): return &c->fragments;
	case __builtin_ctz(NOTE_OUTSIDE): return &c->outside_inbound_packets;
	case __builtin_ctz(NOTE_MSS_CLAMPED): return &c->mss_clamped;
	case __builtin_ctz(NOTE_FRAGMENTED): return &c->packets_cut;
	case __builtin_ctz(NOTE_MTU_TOLD): return &c->mtu_told;
	case __builtin_ctz(NOTE_LOCAL): return &c->local_packets;
	case __builtin_ctz(NOTE_STAND_IN_SEARCH): return &c->stand_in_searches;
	case __builtin_ctz(NOTE_ROUTED_IN): return &c->routed_in_packets;
	default: return nullptr;
	}
}

void count_notes(struct agent *a, const struct packet *p, const struct decision *d)
{
	if ((d->notes & NOTE_MTU_TOLD) != 0)
		(void)token_bucket_take(&a->error_limit[d->port], a->now);
	for (uint32_t notes = d->notes; notes != 0; notes &= notes - 1) {
		uint64_t *counter = counter_of(&a->counters, (uint32_t)__builtin_ctz(notes));
		if (counter != nullptr)
			counter_add(counter, p->n_packets);
	}
}

uint16_t count_find_meter(struct agent *a, const struct packet *p, const struct decision *d)
{
	if (d->by == BY_WHOLE)
		return metering_meter_of_whole(a, d->vip, d->dip);
	return d->by == BY_FRAGMENT ? metering_meter_of_fragment(a, d->vip, d->dip) : METER_NONE;
}
