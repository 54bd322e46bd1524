// Of a snapshot (config.h): shares.h.
#include <string.h>

#include "common/base/memory.h"
#include "hostagent/core/config/config_build.h"

static void insert_share(struct config_build *b, struct share_list *list, struct agent_share share)
{
	bool is_listed;
	const uint32_t at = sorted_find(&share.key, list->items, list->n, sizeof share, share_key_compare, &is_listed);
	if (is_listed)
		return;
	struct agent_share *items = memory_grow(list->items, list->n, &list->capacity, sizeof share);
	if (items == nullptr) {
		config_note(b, ERR_NO_MEMORY);
		return;
	}
	memmove(items + at + 1, items + at, (list->n++ - at) * sizeof share);
	items[at] = share;
	list->items = items;
}

static void add_sharer(struct config_build *b, const struct dip_info *shared, const struct ip_addr *sharer)
{
	struct agent_shares *shares = &b->config->shares;
	if (!agent_config_dip_is_local(b->store, b->host, sharer))
		return;
	const uint16_t port = agent_config_lookup_dip(b->config, config_handle(b, sharer));
	if (port == AGENT_NO_PORT)
		return;
	insert_share(b, &shares->addresses, (struct agent_share){ { port, shared->dip }, *sharer });
	for (uint32_t i = 0; i < shared->sharing.n_sharers; i++)
		if (!ip_addr_equal(&shared->sharing.sharers[i], sharer))
			insert_share(b, &shares->peers, (struct agent_share){ { port, shared->sharing.sharers[i] }, *sharer });
}

void config_add_shares(struct config_build *b)
{
	struct agent_shares *shares = &b->config->shares;
	for (uint32_t i = 0; i < b->store->dips.n; i++) {
		const struct dip_info *dip = store_dip(b->store, i);
		for (uint32_t k = 0; k < dip->sharing.n_sharers; k++)
			add_sharer(b, dip, &dip->sharing.sharers[k]);
	}
	if (shares->addresses.n == 0)
		return;
	shares->states = memory_array(shares->addresses.n, sizeof *shares->states);
	if (shares->states == nullptr)
		config_note(b, ERR_NO_MEMORY);
}

bool agent_config_is_yielded(const struct agent_config *c, struct addr_ref dip)
{
	const struct share_list *list = &c->shares.addresses;
	const uint16_t port = list->n > 0 ? agent_config_lookup_dip(c, dip) : AGENT_NO_PORT;
	if (port == AGENT_NO_PORT)
		return false;
	struct ip_addr addr;
	addr_handles_expand(c->handles, dip, addr.bytes);
	const struct agent_share *share = share_list_lookup(list, port, &addr);
	return share != nullptr && __atomic_load_n(&c->shares.states[share - list->items].is_yielded, __ATOMIC_RELAXED);
}

void config_fini_shares(struct agent_config *c)
{
	memory_free(c->shares.addresses.items);
	memory_free(c->shares.states);
	memory_free(c->shares.peers.items);
}
