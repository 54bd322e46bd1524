#include "hostagent/core/duplicates.h"

// ---- A note as words, each of which is read and written as a whole ----

static uint64_t pack_mac(const struct mac *mac)
{
	uint64_t word = 0;
	memcpy(&word, mac, sizeof *mac);
	return word;
}

static void store(struct duplicates *d, uint32_t i, const struct duplicate *item)
{
	const uint64_t words[DUPLICATE_WORDS] = { load64(item->addr.bytes), load64(item->addr.bytes + 8),
		                                      pack_mac(&item->ours),    pack_mac(&item->other),
		                                      item->first.us,           item->last.us };
	const uint32_t version = d->versions[i];
	__atomic_store_n(&d->versions[i], version + 1, __ATOMIC_RELAXED);
	for (uint32_t k = 0; k < DUPLICATE_WORDS; k++)
		__atomic_store_n(&d->words[i][k], words[k], __ATOMIC_RELEASE);
	__atomic_store_n(&d->versions[i], version + 2, __ATOMIC_RELEASE);
}

// False: there is none, or it is just being written.
static bool load(const struct duplicates *d, uint32_t i, struct duplicate *ret_item)
{
	uint64_t words[DUPLICATE_WORDS];
	const uint32_t version = __atomic_load_n(&d->versions[i], __ATOMIC_ACQUIRE);
	for (uint32_t k = 0; k < DUPLICATE_WORDS; k++)
		words[k] = __atomic_load_n(&d->words[i][k], __ATOMIC_ACQUIRE);
	if (version == 0 || (version & 1) != 0 || __atomic_load_n(&d->versions[i], __ATOMIC_RELAXED) != version)
		return false;
	memcpy(ret_item->addr.bytes, words, sizeof ret_item->addr);
	memcpy(&ret_item->ours, &words[2], sizeof ret_item->ours);
	memcpy(&ret_item->other, &words[3], sizeof ret_item->other);
	ret_item->first = mono_from_us(words[4]);
	ret_item->last = mono_from_us(words[5]);
	return true;
}

// ---- The worker ----

void duplicates_note(struct duplicates *d, const struct ip_addr *addr, const struct mac *ours, const struct mac *other,
                     struct mono_time now)
{
	struct duplicate next = { .addr = *addr, .ours = *ours, .other = *other, .first = now, .last = now };
	uint32_t place = 0;
	uint64_t oldest = UINT64_MAX;
	for (uint32_t i = 0; i < DUPLICATES_MAX; i++) {
		struct duplicate item = { .last = {} };
		if (load(d, i, &item) && ip_addr_equal(&item.addr, addr)) {
			if (mono_elapsed_us(item.last, now) < DUPLICATE_OVER_US) {
				next.first = item.first;
				next.other = item.other;
			}
			place = i;
			break;
		}
		if (item.last.us < oldest) {
			oldest = item.last.us;
			place = i;
		}
	}
	store(d, place, &next);
}

// ---- The control thread ----

uint32_t duplicates_read(const struct duplicates *d, struct mono_time now, struct duplicate *ret_items)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < DUPLICATES_MAX; i++)
		n += load(d, i, &ret_items[n]) && mono_elapsed_us(ret_items[n].last, now) < DUPLICATE_OVER_US;
	return n;
}

bool duplicate_is_certain(const struct duplicate *d, bool is_dip)
{
	return !is_dip || mono_elapsed_us(d->first, d->last) >= DUPLICATE_MOVE_US;
}
