#include "hostagent/core/chain/strays.h"

#include "common/base/hash.h"

enum { SECOND_MS = 1 << 10, MINUTE_MS = 1 << 16 }; // powers of two, so that they survive the wrap of the time

static uint32_t ms_of(struct mono_time now)
{
	return (uint32_t)(now.us / 1000) | 1; // never 0
}

static bool is_quiet(const struct strays *s, uint32_t i, uint32_t now_ms)
{
	return s->slots[i].since_ms == 0 || now_ms - s->slots[i].seen_ms > STRAY_QUIET_US / 1000;
}

// Returns true if another owner may have got the connection back after the slot's last packet, and has let it expire
// since. The pauses between retransmissions only double, so they do not count.
static bool may_have_expired_again(const struct stray_slot *slot, const struct stray *stray, uint32_t now_ms)
{
	const uint32_t pause_ms = now_ms - slot->seen_ms;
	return stray->owners != 0 && pause_ms / 1000 + 1 >= stray->idle_s && pause_ms / 3 > slot->seen_ms - slot->since_ms;
}

// Returns a slot as it is by now.
static struct stray_slot read_slot(const struct strays *s, const struct stray *stray, uint32_t i, uint32_t now_ms)
{
	struct stray_slot slot = s->slots[i];
	if (is_quiet(s, i, now_ms) || may_have_expired_again(&slot, stray, now_ms))
		return (struct stray_slot){ .since_ms = now_ms };
	if (slot.seen_ms / SECOND_MS != now_ms / SECOND_MS) {
		slot.asked |= slot.just_asked;
		slot.just_asked = 0;
	}
	if (slot.seen_ms / MINUTE_MS != now_ms / MINUTE_MS) {
		slot.asked_before = slot.asked;
		slot.asked = 0;
	}
	return slot;
}

uint64_t strays_owner_bits(uint64_t flow_hash, uint32_t owner)
{
	const uint64_t hash = hash_mix64(flow_hash + owner);
	uint64_t bits = 0;
	for (uint32_t shift = 0; shift < 64; shift += 16)
		bits |= 1ull << (shift + (hash >> shift) % 16);
	return bits;
}

void strays_note(struct strays *s, const struct stray *stray, struct mono_time now)
{
	for (uint32_t shift = 0; shift < 64; shift += 16) {
		const uint32_t i = (uint32_t)(stray->hash >> shift) & (STRAY_SLOTS - 1);
		s->slots[i] = read_slot(s, stray, i, ms_of(now));
		s->slots[i].seen_ms = ms_of(now);
		s->slots[i].just_asked |= (uint16_t)(stray->owners >> shift);
	}
}

bool strays_are_due(const struct strays *s, const struct stray *stray, struct mono_time now)
{
	for (uint32_t shift = 0; shift < 64; shift += 16) {
		const struct stray_slot slot =
			read_slot(s, stray, (uint32_t)(stray->hash >> shift) & (STRAY_SLOTS - 1), ms_of(now));
		const uint16_t unasked = (uint16_t)(stray->owners >> shift) & (uint16_t) ~(slot.asked | slot.asked_before);
		if (unasked != 0 || ms_of(now) - slot.since_ms < STRAY_PATIENCE_US / 1000)
			return false;
	}
	return true;
}
