#include "mux/core/tables/pin_senders.h"

#include "common/base/memory.h"
#include "mux/core/tables/family.h"

uint32_t pin_senders_lookup(const struct pin_senders *s, struct addr_ref addr)
{
	const struct pin_sender *sender = keyed_array_lookup(&s->items, &addr);
	return sender != NULL ? sender->slot : PIN_SENDER_NONE;
}

bool pin_stamps_advance(struct pin_stamps *s, uint32_t slot, struct addr_ref addr, uint64_t stamp_us)
{
	if (addr_ref_equal(s->items[slot].addr, addr) && stamp_us <= s->items[slot].stamp_us)
		return false;
	s->items[slot].addr = addr;
	s->items[slot].stamp_us = stamp_us;
	return true;
}

void pin_stamps_forget_after(struct pin_stamps *s, uint32_t slot, uint64_t latest_us)
{
	if (s->items[slot].stamp_us > latest_us)
		s->items[slot].stamp_us = 0;
}

// ---- making ----

// Addresses that were senders before are inserted first, so that no new one takes their slots.
enum round { ROUND_KNOWN, ROUND_NEW, ROUNDS };

// `slot`: PIN_SENDER_NONE for any free one.
static int insert(struct pin_senders *s, struct addr_ref addr, uint32_t slot)
{
	struct pin_sender *sender = keyed_array_put(&s->items, &addr);
	if (sender == NULL)
		return ERR_NO_MEMORY;
	if (s->items.n > PIN_SENDERS_MAX)
		return ERR_LIMIT;
	if (sender->n_hosts++ > 0)
		return 0;
	if (slot == PIN_SENDER_NONE)
		for (slot = s->cursor; s->is_taken[slot];)
			slot = s->cursor = (slot + 1) % PIN_SENDERS_MAX;
	sender->slot = slot;
	s->is_taken[slot] = true;
	return 0;
}

static int insert_host(struct pin_senders *s, struct table_host host, struct addr_handles *handles,
                       const struct pin_senders *before, enum round round)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < 2; i++) {
		const struct addr_ref addr = family_give_handle(handles, &host.addrs[i]);
		const uint32_t slot = before != NULL ? pin_senders_lookup(before, addr) : PIN_SENDER_NONE;
		if (!addr_ref_is_none(addr) && (slot == PIN_SENDER_NONE) == (round == ROUND_NEW))
			code = insert(s, addr, slot);
	}
	return code;
}

static void remove_host(struct pin_senders *s, struct table_host host, const struct addr_handles *handles)
{
	for (uint32_t i = 0; i < 2; i++) {
		const struct addr_ref addr = family_lookup(handles, &host.addrs[i]);
		struct pin_sender *sender = keyed_array_lookup(&s->items, &addr);
		if (sender == NULL || --sender->n_hosts > 0)
			continue;
		s->is_taken[sender->slot] = false;
		keyed_array_remove(&s->items, &addr);
	}
}

int pin_senders_update(struct pin_senders *s, const struct tables_change *change, struct addr_handles *handles,
                       const struct pin_senders *before)
{
	const struct changed_host *hosts = change->hosts.items;
	int code = 0;
	s->cursor = before->cursor;
	for (uint32_t i = 0; i < change->hosts.n; i++)
		remove_host(s, hosts[i].before, handles);
	for (enum round round = 0; round < ROUNDS; round++)
		for (uint32_t i = 0; code == 0 && i < change->hosts.n; i++)
			code = insert_host(s, hosts[i].after, handles, before, round);
	return code;
}

int pin_senders_create(const struct store *store, struct addr_handles *handles, const struct pin_senders *before,
                       struct pin_senders **ret_senders)
{
	if (store->hosts.n > LIMIT_HOSTS)
		return ERR_LIMIT;
	struct pin_senders *s = memory_array(1, sizeof *s);
	if (s == NULL)
		return ERR_NO_MEMORY;
	s->items = KEYED_ARRAY(struct pin_sender, addr);
	int code = 0;
	for (enum round round = 0; round < ROUNDS; round++)
		for (uint32_t i = 0; code == 0 && i < store->hosts.n; i++)
			code = insert_host(s, table_host_of(store_host(store, i)), handles, before, round);
	if (code != 0) {
		pin_senders_destroy(s);
		return code;
	}
	*ret_senders = s;
	return 0;
}

void pin_senders_destroy(struct pin_senders *s)
{
	if (s == NULL)
		return;
	keyed_array_fini(&s->items);
	memory_free(s);
}
