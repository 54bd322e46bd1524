#include "hostagent/core/flows/stick_table.h"

#include <string.h>

#include "common/base/hash.h"

constexpr uint64_t STICK_TABLE_MAGIC = 0x314b495453544e41; // "ANTSTIK1"
constexpr size_t HEADER_BYTES = 64;

size_t stick_table_bytes(uint32_t capacity)
{
	return HEADER_BYTES + capacity * sizeof(struct stick_entry);
}

struct stick_table stick_table_attach(void *block, uint32_t capacity, uint64_t seed)
{
	const uint64_t header[] = { STICK_TABLE_MAGIC, capacity, seed };
	if (memcmp(block, header, sizeof header) != 0) {
		memset(block, 0, stick_table_bytes(capacity));
		memcpy(block, header, sizeof header);
	}
	return (struct stick_table){ .entries = (void *)((uint8_t *)block + HEADER_BYTES),
		                         .capacity = capacity - capacity % STICK_WAYS,
		                         .seed = seed };
}

static struct stick_entry *set_of(const struct stick_table *t, const struct stick_key *key)
{
	const size_t set = hash_reduce(hash_bytes(key, sizeof *key, t->seed), t->capacity / STICK_WAYS);
	return &t->entries[set * STICK_WAYS];
}

static bool has_key(const struct stick_entry *e, const struct stick_key *key)
{
	return memcmp(&e->key, key, sizeof *key) == 0;
}

static bool has_key_and_endpoint(const struct stick_entry *e, const struct stick_entry *like)
{
	return has_key(e, &like->key) && e->vip_port == like->vip_port && e->protocol == like->protocol;
}

const struct stick_entry *stick_table_lookup(const struct stick_table *t, const struct stick_key *key, uint32_t now_s)
{
	const struct stick_entry *set = set_of(t, key);
	const struct stick_entry *last = nullptr;
	for (const struct stick_entry *e = set; e < set + STICK_WAYS; e++)
		if (stick_entry_is_live(e, now_s) && has_key(e, key) && (last == nullptr || e->seen_s > last->seen_s))
			last = e;
	return last;
}

be16 stick_table_find_port(const struct stick_table *t, const struct stick_entry *like, uint32_t now_s)
{
	const struct stick_entry *set = set_of(t, &like->key);
	for (const struct stick_entry *e = set; e < set + STICK_WAYS; e++)
		if (stick_entry_is_live(e, now_s) && has_key_and_endpoint(e, like))
			return e->dip_port;
	return 0;
}

// Returns the oldest entry of the VIP that would have the most entries in a full set.
static struct stick_entry *choose_victim(struct stick_entry *set, const struct ip_addr *new_vip)
{
	struct stick_entry *victim = set;
	uint32_t most = 0;
	for (struct stick_entry *e = set; e < set + STICK_WAYS; e++) {
		uint32_t n = ip_addr_equal(&e->key.vip, new_vip);
		for (uint32_t i = 0; i < STICK_WAYS; i++)
			n += ip_addr_equal(&e->key.vip, &set[i].key.vip);
		if (n > most || (n == most && e->seen_s < victim->seen_s)) {
			victim = e;
			most = n;
		}
	}
	return victim;
}

bool stick_table_insert(struct stick_table *t, const struct stick_entry *entry, uint32_t now_s)
{
	struct stick_entry *set = set_of(t, &entry->key);
	struct stick_entry *unused = nullptr;
	if (!stick_entry_is_live(entry, now_s))
		return false;
	for (struct stick_entry *e = set; e < set + STICK_WAYS; e++) {
		if (!stick_entry_is_live(e, now_s)) {
			unused = e;
		} else if (has_key_and_endpoint(e, entry)) {
			if (entry->seen_s >= e->seen_s)
				*e = *entry;
			return false;
		}
	}
	*(unused != nullptr ? unused : choose_victim(set, &entry->key.vip)) = *entry;
	return unused == nullptr;
}

void stick_table_remove(struct stick_table *t, const struct stick_key *key)
{
	struct stick_entry *set = set_of(t, key);
	for (struct stick_entry *e = set; e < set + STICK_WAYS; e++)
		if (has_key(e, key))
			e->timeout_s = 0;
}
