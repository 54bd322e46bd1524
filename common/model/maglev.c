#include "common/model/maglev.h"

#include <stdbool.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "common/base/memory.h"

// Two independent hashes of a DIP give its permutation of the buckets; the constants are part of the protocol between
// programs and never change.
#define MAGLEV_OFFSET_SEED 0x6f66667365740001ULL
#define MAGLEV_SKIP_SEED 0x736b697000000001ULL

static const uint32_t table_sizes[] = { 1009, 1009 << 2, 1009 << 4, 1009 << 6, 1009 << 8, 1009 << 9 };

uint32_t maglev_table_size(uint32_t n_members)
{
	CHECK(n_members >= 1 && n_members <= 4096);
	uint32_t i = 0;
	while (table_sizes[i] < n_members * 100u)
		i++;
	return table_sizes[i];
}

struct turn {
	uint32_t next; // bucket that this member tries next
	uint32_t skip;
	uint32_t weight;
	uint32_t inverse; // of skip, modulo the number of buckets; 0: not known yet
	uint64_t credit; // turns saved up, in units of 1 / sum of weights
};

// Most steps would go into the last free buckets, which hardly any step finds. So it is the other way round there: each of them says
// after how many steps the member would come to it.
#define LAST_MAX 512
#define LAST_PART 256 // of the buckets

struct building {
	struct turn *turns;
	uint64_t *taken; // a bit for each bucket: small enough for the nearest cache
	uint16_t *slots;
	uint32_t n_slots;
	uint32_t n_free;
	uint32_t n_last; // from how many on they are in `last`
	uint64_t reciprocal; // 2^64 / n_slots, rounded up
	uint32_t last[LAST_MAX];
};

static uint32_t greatest_common_divisor(uint32_t a, uint32_t b)
{
	while (b != 0) {
		uint32_t rest = a % b;
		a = b;
		b = rest;
	}
	return a;
}

// Euclid's algorithm, extended; a and n have no common divisor.
static uint32_t inverse_of(uint32_t a, uint32_t n)
{
	int64_t x = 1;
	int64_t y = 0;
	for (uint32_t b = n; b != 0;) {
		const uint32_t quotient = a / b;
		const uint32_t rest = a % b;
		const int64_t z = x - (int64_t)quotient * y;
		x = y;
		y = z;
		a = b;
		b = rest;
	}
	return (uint32_t)(x < 0 ? x + n : x);
}

static void turn_init(struct turn *t, const struct maglev_member *m, uint32_t n_slots)
{
	t->next = (uint32_t)(hash_bytes(m->dip.bytes, sizeof m->dip.bytes, MAGLEV_OFFSET_SEED) % n_slots);
	t->skip = (uint32_t)(hash_bytes(m->dip.bytes, sizeof m->dip.bytes, MAGLEV_SKIP_SEED) % (n_slots - 1)) + 1;
	while (greatest_common_divisor(t->skip, n_slots) != 1) // else it would not come to every bucket
		t->skip = t->skip % (n_slots - 1) + 1;
	t->weight = m->weight;
}

static bool is_taken(const struct building *b, uint32_t slot)
{
	return (b->taken[slot / 64] >> slot % 64 & 1) != 0;
}

static uint32_t step_to_free(const struct building *b, const struct turn *t)
{
	uint32_t slot = t->next;
	while (is_taken(b, slot)) {
		slot += t->skip;
		slot = slot >= b->n_slots ? slot - b->n_slots : slot;
	}
	return slot;
}

static void list_last(struct building *b)
{
	uint32_t n = 0;
	for (uint32_t slot = 0; n < b->n_free; slot++)
		if (!is_taken(b, slot))
			b->last[n++] = slot;
}

// The one of `last` to which the member comes first: after (slot - next) / skip steps, modulo the number of buckets.
static uint32_t nearest_of_last(struct building *b, struct turn *t)
{
	uint64_t nearest = UINT64_MAX; // steps, and in the lower half where in `last`
	if (t->inverse == 0)
		t->inverse = inverse_of(t->skip, b->n_slots);
	for (uint32_t i = 0; i < b->n_free; i++) {
		const uint64_t product = (uint64_t)(b->last[i] + b->n_slots - t->next) * t->inverse;
		const uint64_t quotient = (uint64_t)((unsigned __int128)product * b->reciprocal >> 64);
		const uint64_t steps = (product - quotient * b->n_slots) << 32 | i;
		nearest = steps < nearest ? steps : nearest;
	}
	const uint32_t at = (uint32_t)nearest;
	const uint32_t slot = b->last[at];
	b->last[at] = b->last[b->n_free - 1];
	return slot;
}

// Takes the first free bucket of the member's permutation.
static void take_bucket(struct building *b, uint32_t member_idx)
{
	struct turn *t = &b->turns[member_idx];
	if (b->n_free == b->n_last)
		list_last(b);
	t->next = b->n_free > b->n_last ? step_to_free(b, t) : nearest_of_last(b, t);
	b->taken[t->next / 64] |= 1ull << t->next % 64;
	b->slots[t->next] = (uint16_t)member_idx;
	b->n_free--;
}

// In a round each member gains n x weight in credit and pays the sum of weights for each bucket: n buckets a round on
// average, whatever the weights, so that the work is linear in the table.
static void take_all(struct building *b, uint32_t n_members, uint64_t sum_of_weights)
{
	while (b->n_free > 0)
		for (uint32_t i = 0; i < n_members && b->n_free > 0; i++) {
			b->turns[i].credit += (uint64_t)b->turns[i].weight * n_members;
			for (; b->turns[i].credit >= sum_of_weights && b->n_free > 0; b->turns[i].credit -= sum_of_weights)
				take_bucket(b, i);
		}
}

int maglev_build(const struct maglev_member *members, uint32_t n_members, uint16_t *slots, uint32_t n_slots)
{
	CHECK(n_members >= 1 && n_members < UINT16_MAX && n_slots > n_members);
	struct building b = { .turns = memory_array(n_members, sizeof *b.turns),
		                  .taken = memory_array(n_slots / 64 + 1, sizeof *b.taken),
		                  .slots = slots,
		                  .n_slots = n_slots,
		                  .n_free = n_slots,
		                  .n_last = n_slots / LAST_PART < LAST_MAX ? n_slots / LAST_PART : LAST_MAX,
		                  .reciprocal = UINT64_MAX / n_slots + 1 };
	const bool has_memory = b.turns != NULL && b.taken != NULL;
	uint64_t sum_of_weights = 0;
	for (uint32_t i = 0; has_memory && i < n_members; i++) {
		turn_init(&b.turns[i], &members[i], n_slots);
		sum_of_weights += members[i].weight;
	}
	if (has_memory)
		take_all(&b, n_members, sum_of_weights);
	memory_free(b.turns);
	memory_free(b.taken);
	return has_memory ? 0 : ERR_NO_MEMORY;
}

uint16_t maglev_candidate(const uint16_t *slots, uint32_t n_slots, uint32_t n_members, uint32_t slot)
{
	enum { TRIES = 32, STRIDE = 389 }; // in slots of the smallest table, so that candidates nest as owners do
	const uint32_t stride = n_slots / maglev_table_size(1) * STRIDE;
	for (uint32_t i = 1; i <= TRIES; i++) {
		const uint16_t other = slots[(slot + i * stride) % n_slots];
		if (other != slots[slot])
			return other;
	}
	return (uint16_t)((slots[slot] + 1 + slot % (n_members - 1)) % n_members); // one member has nearly all slots
}
